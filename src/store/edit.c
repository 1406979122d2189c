/* The compare-and-swap loop over the rows of one process, and the wait for a save: see edit.h. Both run on the caller's
 * thread or coroutine. */
#include "store/edit.h"

#include <stdlib.h>

#include "base/util/array.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/threads/completion.h"
#include "base/util/threads/wait.h"
#include "store/engine.h"

struct store_collector {
    struct store_try loaded;
    uint32_t parts, capacity;
    int error;
};

/* Copies a loaded row, if the edit needs its part. The row's bytes are one allocation, which begins with its name. */
static void store_edit_on_row(void *context, const struct store_row *row)
{
    struct store_collector *t = context;
    t->loaded.has_state |= row->part == STORE_STATE;
    if (row->part >= 32 || (t->parts & 1U << row->part) == 0)
        return;
    const bool has_room = t->loaded.count < t->capacity || ARRAY_GROW(t->loaded.rows, t->capacity, 4);
    uint8_t *to = has_room ? malloc(row->name.len + row->value.len + 1) : NULL;
    if (to == NULL) {
        t->error = MESH_ENOMEM;
        return;
    }
    const mesh_bytes name = bytes_pack(&to, row->name), value = bytes_pack(&to, row->value);
    t->loaded.rows[t->loaded.count++] = (struct store_row){row->part, name, value, row->due_ms};
}

static int store_edit_once(struct store *store, const struct store_edit_plan *edit, uint64_t until_ns)
{
    struct store_collector t = {.loaded = {.store = store, .until_ns = until_ns}, .parts = edit->parts};
    struct store_read read = {.kind = STORE_READ_PROCESS, .of = &edit->of, .row = store_edit_on_row, .context = &t};
    int rc = edit->load != NULL ? edit->load(store, &read) : store_read_now(store, &read);
    const struct store_version next = {read.version.count + 1, store_unique_number()};
    t.loaded.save = (struct store_save){.of = edit->of, .expected = read.version, .version = next};
    if (rc == MESH_OK)
        rc = t.error == MESH_OK ? edit->change(edit->context, &t.loaded) : t.error;
    for (uint32_t i = 0; i < t.loaded.count; i++)
        free((void *)t.loaded.rows[i].name.data);
    free(t.loaded.rows);
    return rc;
}

int store_edit(struct store *store, const struct store_edit_plan *edit)
{
    const uint32_t max_tries = edit->tries != 0 ? edit->tries : STORE_EDIT_TRIES;
    const uint64_t until_ns = edit->until_ns != 0 ? edit->until_ns : UINT64_MAX;
    int rc;
    for (uint32_t tries = 1; (rc = store_edit_once(store, edit, until_ns)) == MESH_ENOTSAVED; tries++) {
        const uint64_t pause_ns = retry_delay_ms(&edit->pause, tries, store_unique_number()) * NS_PER_MS;
        if (tries == max_tries || clock_now_ns() + pause_ns >= until_ns)
            break;
        if (pause_ns > 0)
            wait_ns(pause_ns);
    }
    return rc;
}

/* ---- Awaited saves ----
 *
 * The caller's thread submits and waits, and a thread of the store ends the wait. */

struct awaited_save {
    struct store_watched_save watched; /* must be the first member */
    struct completion ended;
    struct store *store;
    bool is_watched;
    int outcome;
    void (*on_end)(void *context);
    void *context;
    struct store_row rows[]; /* followed by the bytes of all names and values */
};

/* Ends the caller's wait, once. That may free s. */
static void store_awaited_end(struct awaited_save *s, int outcome)
{
    void (*on_end)(void *context) = s->on_end;
    void *context = s->context;
    s->outcome = outcome;
    completion_finish(&s->ended);
    if (on_end != NULL)
        on_end(context);
}

static void store_awaited_on_stall(struct store_watched_save *save)
{
    store_awaited_end((struct awaited_save *)save, MESH_ETIMEOUT);
}

static void store_awaited_on_done(struct store_save *save, int outcome)
{
    struct awaited_save *s = (struct awaited_save *)save;
    if (!s->is_watched || store_unwatch(s->store, &s->watched))
        store_awaited_end(s, outcome);
    completion_release(&s->ended);
}

struct awaited_save *awaited_save_create(struct store *store, const struct store_save *save)
{
    size_t bytes = save->of.capability.len + save->of.module.len + save->of.id.len;
    for (uint32_t i = 0; i < save->row_count; i++)
        bytes += sizeof *save->rows + save->rows[i].name.len + save->rows[i].value.len;
    struct awaited_save *s = malloc(sizeof *s + bytes);
    if (s == NULL)
        return NULL;
    *s = (struct awaited_save){.watched = {.save = *save, .on_stall = store_awaited_on_stall}, .store = store};
    struct store_save *copy = &s->watched.save;
    uint8_t *to = (uint8_t *)(s->rows + save->row_count);
    copy->of = store_pack_id(&to, save->of);
    copy->rows = s->rows;
    copy->done = store_awaited_on_done;
    for (uint32_t i = 0; i < save->row_count; i++)
        s->rows[i] = store_pack_row(&to, save->rows[i]);
    completion_init(&s->ended, 1, free, s);
    return s;
}

void awaited_save_submit(struct awaited_save *s, bool is_watched, void (*on_end)(void *context), void *context)
{
    s->is_watched = is_watched;
    s->on_end = on_end;
    s->context = context;
    completion_hold(&s->ended); /* a reference for the store, which keeps the save even after a stall */
    if (!is_watched) {
        store_put(s->store, &s->watched.save);
    } else if (!store_put_watched(s->store, &s->watched)) {
        completion_release(&s->ended);
        store_awaited_end(s, MESH_ETIMEOUT);
    }
}

int awaited_save_wait(struct awaited_save *s, uint64_t until_ns)
{
    const int outcome = completion_wait(&s->ended, until_ns) ? s->outcome : MESH_ETIMEOUT;
    completion_release(&s->ended);
    return outcome;
}

/* The compare-and-swap loop over the rows of one process: see edit.h. Runs on the caller's thread or coroutine. */
#include "store/edit.h"

#include <stdlib.h>

#include "base/util/array.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/threads/wait.h"
#include "store/engine.h"

struct store_collector {
    struct store_try loaded;
    uint32_t parts, capacity;
    int error;
};

/* A row's bytes are one allocation, which begins with its name. */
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

/* See awaited_save.h. The caller's thread submits and waits, and a thread of the store ends the wait. */
#include "store/awaited_save.h"

#include <stdlib.h>

#include "base/util/bytes.h"
#include "base/util/threads/completion.h"

struct awaited_save {
    struct store_watched_save watched; /* first */
    struct completion ended;
    struct store *store;
    bool is_watched;
    int outcome;
    void (*on_end)(void *context);
    void *context;
    struct store_row rows[]; /* followed by the bytes of all names and values */
};

/* Ends the caller's wait, once. That may free s. */
static void awaited_save_end(struct awaited_save *s, int outcome)
{
    void (*on_end)(void *context) = s->on_end;
    void *context = s->context;
    s->outcome = outcome;
    completion_finish(&s->ended);
    if (on_end != NULL)
        on_end(context);
}

static void awaited_save_on_stall(struct store_watched_save *save)
{
    awaited_save_end((struct awaited_save *)save, MESH_ETIMEOUT);
}

static void awaited_save_on_done(struct store_save *save, int outcome)
{
    struct awaited_save *s = (struct awaited_save *)save;
    if (!s->is_watched || store_unwatch(s->store, &s->watched))
        awaited_save_end(s, outcome);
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
    *s = (struct awaited_save){.watched = {.save = *save, .on_stall = awaited_save_on_stall}, .store = store};
    struct store_save *copy = &s->watched.save;
    uint8_t *to = (uint8_t *)(s->rows + save->row_count);
    copy->of = store_pack_id(&to, save->of);
    copy->rows = s->rows;
    copy->done = awaited_save_on_done;
    for (uint32_t i = 0; i < save->row_count; i++) {
        s->rows[i] = save->rows[i];
        s->rows[i].name = bytes_pack(&to, save->rows[i].name);
        if (save->rows[i].value.data != NULL) /* NULL deletes the row */
            s->rows[i].value = bytes_pack(&to, save->rows[i].value);
    }
    completion_init(&s->ended, 1, free, s);
    return s;
}

void awaited_save_submit(struct awaited_save *s, bool is_watched, void (*on_end)(void *context), void *context)
{
    s->is_watched = is_watched;
    s->on_end = on_end;
    s->context = context;
    completion_hold(&s->ended); /* for the store, which keeps the save after a stall */
    if (!is_watched) {
        store_put(s->store, &s->watched.save);
    } else if (!store_put_watched(s->store, &s->watched)) {
        completion_release(&s->ended);
        awaited_save_end(s, MESH_ETIMEOUT);
    }
}

int awaited_save_wait(struct awaited_save *s, uint64_t until_ns)
{
    const int outcome = completion_wait(&s->ended, until_ns) ? s->outcome : MESH_ETIMEOUT;
    completion_release(&s->ended);
    return outcome;
}

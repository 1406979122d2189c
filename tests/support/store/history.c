/* Record of file changes, and the crash states computed from it (see history.h). */
#include "support/store/history.h"

#include "support/check.h"

enum { SECTOR_BYTES = 512 };

void history_add(struct history *h, struct history_step step, const void *bytes)
{
    if (h->count == h->room) {
        h->room = 2 * h->room + 256;
        h->steps = realloc(h->steps, h->room * sizeof *h->steps);
    }
    step.bytes = step.len > 0 ? memcpy(malloc(step.len), bytes, step.len) : NULL;
    h->steps[h->count++] = step;
}

void history_fini(struct history *h)
{
    for (size_t i = 0; i < h->count; i++)
        free(h->steps[i].bytes);
    free(h->steps);
    *h = (struct history){0};
}

size_t history_promised(const struct history *h, size_t count)
{
    while (count > 0 && h->steps[count - 1].kind != HISTORY_PROMISE)
        count--;
    return count > 0 ? h->steps[count - 1].offset : 0;
}

/* ---- Which changes survive ---- */

struct odds {
    uint64_t random;
    unsigned eighths; /* how many eighths of the unsynced changes survive */
    bool tears;       /* each sector of a write survives or is lost independently */
};

static unsigned odds_draw(struct odds *odds)
{
    odds->random = odds->random * 6364136223846793005 + 1442695040888963407;
    return (unsigned)(odds->random >> 61);
}

static bool odds_keep(struct odds *odds)
{
    return odds_draw(odds) < odds->eighths;
}

static struct odds odds_of(uint64_t crash)
{
    struct odds odds = {.random = crash, .eighths = crash == HISTORY_KILL ? 8 : 0};
    if (crash != HISTORY_KILL && crash != HISTORY_CUT_ALL) {
        odds.eighths = odds_draw(&odds) < 4 ? 4 : 7;
        odds.tears = odds_draw(&odds) < 4;
    }
    return odds;
}

/* Returns whether the change at this index was synced within `count` steps. */
static bool history_is_synced(const struct history *h, size_t index, size_t count)
{
    const struct history_step *change = &h->steps[index];
    for (const struct history_step *s = change; s < h->steps + count; s++) {
        if (change->kind == HISTORY_NAME ? s->kind == HISTORY_FOLDER_SYNC
                                         : s->kind == HISTORY_SYNC && s->file == change->file)
            return true;
        if (change->kind == HISTORY_WRITE && s->kind == HISTORY_FAILED_SYNC && s->file == change->file)
            return false;
    }
    return false;
}

/* ---- The contents of a file ---- */

struct contents {
    uint8_t *bytes;
    size_t size, room;
};

static void contents_resize(struct contents *c, size_t size)
{
    if (size > c->room) { /* grows by doubling, because a sanitizer's realloc always copies */
        c->room = 2 * size;
        c->bytes = realloc(c->bytes, c->room);
    }
    if (size > c->size)
        memset(c->bytes + c->size, 0, size - c->size);
    c->size = size;
}

/* Applies the part of a write from one offset in the file to another. */
static void contents_write(struct contents *c, const struct history_step *write, size_t from, size_t to)
{
    if (to > c->size)
        contents_resize(c, to);
    memcpy(c->bytes + from, write->bytes + (from - write->offset), to - from);
}

static void contents_tear(struct contents *c, const struct history_step *write, struct odds *odds)
{
    const size_t end = write->offset + write->len;
    for (size_t from = write->offset, to; from < end; from = to) {
        to = (from / SECTOR_BYTES + 1) * SECTOR_BYTES;
        to = to < end ? to : end;
        if (odds_keep(odds))
            contents_write(c, write, from, to);
    }
}

static struct contents history_contents(const struct history *h, size_t count, unsigned file, struct odds *odds)
{
    struct contents c = {.bytes = malloc(1)};
    for (size_t i = 0; i < count; i++) {
        const struct history_step *s = &h->steps[i];
        if (s->file != file || (s->kind != HISTORY_WRITE && s->kind != HISTORY_TRUNCATE))
            continue;
        const bool synced = history_is_synced(h, i, count);
        if (s->kind == HISTORY_WRITE && !synced && odds->tears)
            contents_tear(&c, s, odds);
        else if (!synced && !odds_keep(odds))
            continue;
        else if (s->kind == HISTORY_WRITE)
            contents_write(&c, s, s->offset, s->offset + s->len);
        else
            contents_resize(&c, s->offset);
    }
    return c;
}

void history_replay(const struct history *h, size_t count, uint64_t crash, history_file_fn found, void *context)
{
    struct odds odds = odds_of(crash);
    const struct history_step *names[HISTORY_NAMES_MAX];
    size_t name_count = 0;
    for (size_t i = 0; i < count; i++) {
        const struct history_step *s = &h->steps[i];
        if (s->kind != HISTORY_NAME || (!history_is_synced(h, i, count) && !odds_keep(&odds)))
            continue;
        size_t n = 0;
        while (n < name_count && strcmp(names[n]->name, s->name) != 0)
            n++;
        assert_true(n < HISTORY_NAMES_MAX);
        names[n] = s;
        name_count += n == name_count;
    }
    for (size_t n = 0; n < name_count; n++) {
        if (names[n]->file == 0)
            continue;
        const struct contents c = history_contents(h, count, names[n]->file, &odds);
        found(context, names[n]->name, names[n]->file, c.bytes, c.size);
        free(c.bytes);
    }
}

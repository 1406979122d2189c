/* Writing and reading the watermark: see watermark.h. */
#include "actor/durable/delivery/watermark.h"

#include "actor/durable/durable.h"
#include "actor/runtime/runtime.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/load.h"
#include "base/util/threads/simulation.h"
#include "store/system_rows.h"

enum { WATERMARK_WRITE_MS = 1000, WATERMARK_VALUE_BYTES = 16 };

struct watermark_row {
    uint64_t last_set_ms, noticed_ms;
};

static void watermark_on_row(void *context, const struct store_row *row)
{
    const uint8_t *value = row->value.data;
    if (row->part == STORE_CLOCK && row->value.len >= WATERMARK_VALUE_BYTES)
        *(struct watermark_row *)context = (struct watermark_row){load_be64(value), load_be64(value + 8)};
}

int watermark_read(struct store *store, uint64_t *last_set_ms)
{
    struct watermark_row stored = {0, 0};
    const int rc = system_rows_load(store, &(struct store_version){0}, watermark_on_row, &stored);
    if (rc == MESH_OK)
        *last_set_ms = stored.last_set_ms;
    return rc;
}

static int watermark_change(void *context, const struct store_try *loaded)
{
    const struct watermark *w = context;
    const uint64_t now_ms = atomic_load_explicit(&w->noted_ms, memory_order_relaxed);
    struct watermark_row stored = {0, 0};
    for (uint32_t i = 0; i < loaded->count; i++)
        watermark_on_row(&stored, &loaded->rows[i]);
    const bool is_ahead = stored.last_set_ms > now_ms;
    if (is_ahead ? stored.noticed_ms != 0 && now_ms < stored.noticed_ms + WATERMARK_KEPT_MS
                 : now_ms - stored.last_set_ms < WATERMARK_EVERY_MS / 2) /* another node has just renewed it */
        return MESH_OK;
    const bool is_news = is_ahead && stored.noticed_ms == 0;
    uint8_t value[WATERMARK_VALUE_BYTES];
    store_be64(value, is_news ? stored.last_set_ms : now_ms);
    store_be64(value + 8, is_news ? now_ms : 0);
    const struct store_row row = {STORE_CLOCK, mesh_str(""), {value, sizeof value}, 0};
    return system_rows_save(loaded->store, loaded->save.expected, &row, 1, loaded->until_ns);
}

static int watermark_run(struct background *job)
{
    struct durable *durable = job->runtime->durable;
    return system_rows_edit(durable->store, watermark_change, &durable->watermark,
                            clock_now_ns() + WATERMARK_WRITE_MS * NS_PER_MS);
}

void watermark_init(struct watermark *w, struct runtime *rt)
{
    static const struct background_type type = {"watermark", watermark_run,
                                                .retry = {.first_ms = 1000, .max_ms = 60000}};
    w->is_written = simulation_here() == NULL;
    background_init(&w->job, rt, &type);
}

void watermark_note(struct watermark *w)
{
    const uint64_t now_ms = clock_wall_ms();
    uint64_t noted_ms = atomic_load_explicit(&w->noted_ms, memory_order_relaxed);
    if (w->is_written && (now_ms > noted_ms ? now_ms - noted_ms : noted_ms - now_ms) >= WATERMARK_EVERY_MS &&
        atomic_compare_exchange_strong_explicit(&w->noted_ms, &noted_ms, now_ms, memory_order_relaxed,
                                                memory_order_relaxed))
        background_request(&w->job, 0);
}

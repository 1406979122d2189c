/* Writing and reading the clock mark: see clock_mark.h. */
#include "actor/durable/delivery/clock_mark.h"

#include "actor/durable/durable.h"
#include "actor/runtime/runtime.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/load.h"
#include "base/util/threads/simulation.h"
#include "store/system_rows.h"

enum { CLOCK_MARK_WRITE_MS = 1000, CLOCK_MARK_VALUE_BYTES = 16 };

struct clock_mark_row {
    uint64_t mark_ms, noticed_ms;
};

static void clock_mark_on_row(void *context, const struct store_row *row)
{
    const uint8_t *value = row->value.data;
    if (row->part == STORE_CLOCK && row->value.len >= CLOCK_MARK_VALUE_BYTES)
        *(struct clock_mark_row *)context = (struct clock_mark_row){load_be64(value), load_be64(value + 8)};
}

int clock_mark_read(struct store *store, uint64_t *mark_ms)
{
    struct clock_mark_row stored = {0, 0};
    const int rc = system_rows_load(store, &(struct store_version){0}, clock_mark_on_row, &stored);
    if (rc == MESH_OK)
        *mark_ms = stored.mark_ms;
    return rc;
}

static int clock_mark_change(void *context, const struct store_try *loaded)
{
    const struct clock_mark *mark = context;
    const uint64_t now_ms = atomic_load_explicit(&mark->noted_ms, memory_order_relaxed);
    struct clock_mark_row stored = {0, 0};
    for (uint32_t i = 0; i < loaded->count; i++)
        clock_mark_on_row(&stored, &loaded->rows[i]);
    const bool is_ahead = stored.mark_ms > now_ms;
    if (is_ahead ? stored.noticed_ms != 0 && now_ms < stored.noticed_ms + CLOCK_MARK_KEPT_MS
                 : now_ms - stored.mark_ms < CLOCK_MARK_EVERY_MS / 2) /* another node has just renewed it */
        return MESH_OK;
    const bool is_news = is_ahead && stored.noticed_ms == 0;
    uint8_t value[CLOCK_MARK_VALUE_BYTES];
    store_be64(value, is_news ? stored.mark_ms : now_ms);
    store_be64(value + 8, is_news ? now_ms : 0);
    const struct store_row row = {STORE_CLOCK, mesh_str(""), {value, sizeof value}, 0};
    return system_rows_save(loaded->store, loaded->save.expected, &row, 1, loaded->until_ns);
}

static int clock_mark_run(struct background *job)
{
    struct durable *durable = job->runtime->durable;
    return system_rows_edit(durable->store, clock_mark_change, &durable->clock_mark,
                            clock_now_ns() + CLOCK_MARK_WRITE_MS * NS_PER_MS);
}

void clock_mark_init(struct clock_mark *mark, struct runtime *rt)
{
    static const struct background_type type = {"clock mark", clock_mark_run,
                                                .retry = {.first_ms = 1000, .max_ms = 60000}};
    mark->is_written = simulation_here() == NULL;
    background_init(&mark->job, rt, &type);
}

void clock_mark_note(struct clock_mark *mark)
{
    const uint64_t now_ms = clock_wall_ms();
    uint64_t noted_ms = atomic_load_explicit(&mark->noted_ms, memory_order_relaxed);
    if (mark->is_written && (now_ms > noted_ms ? now_ms - noted_ms : noted_ms - now_ms) >= CLOCK_MARK_EVERY_MS &&
        atomic_compare_exchange_strong_explicit(&mark->noted_ms, &noted_ms, now_ms, memory_order_relaxed,
                                                memory_order_relaxed))
        background_request(&mark->job, 0);
}

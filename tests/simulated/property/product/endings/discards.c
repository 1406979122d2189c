/* Reads the discards of the nodes, and matches lost states with them: see discards.h. */
#include "simulated/property/product/endings/discards.h"

#include <mesh_test.h>

#include "base/util/bytes.h"
#include "base/util/minmax.h"
#include "simulated/property/product/endings/observed.h"
#include "simulated/property/product/nodes.h"

static struct discards_model {
    struct discard_counts counts[STARTS_MAX];
    bool is_final[STARTS_MAX];
    uint64_t unconfirmed;
    uint64_t counted, counted_ms; /* the number of discarded states, and when it was last seen to grow */
    uint64_t lost, lost_change_ms;
    char lost_name[16];
} discards;

static bool is_loss(const mesh_discard *d)
{
    static const char *const wanted[] = {"on_purpose", "no_snapshots", "last_node",    "crash",
                                         "no_process", "overdue",      "excused_error"};
    return !bytes_text_is_among(d->cause, wanted, sizeof wanted / sizeof *wanted);
}

static bool fails_stop(const mesh_discard *d)
{
    static const char *const bugs[] = {"behind_crash", "failed_start", "no_handler", "refused"};
    return is_loss(d) && strcmp(d->kind, "info") != 0 &&
           !bytes_text_is_among(d->cause, bugs, sizeof bugs / sizeof *bugs);
}

static void add_count(struct discard_counts *c, const mesh_discard *d)
{
    if (d->count == 0)
        return;
    const bool is_cast = strcmp(d->kind, "cast") == 0, is_state = strcmp(d->kind, "state") == 0;
    EXPECT(d->is_loss == is_loss(d), "a discard for the cause %s is %s loss", d->cause, d->is_loss ? "a" : "no");
    if (fails_stop(d))
        *(is_cast ? &c->lost_casts : is_state ? &c->lost_states : &c->lost_replies) += d->count;
    c->casts += is_cast ? d->count : 0;
    c->conflicts += strcmp(d->cause, "conflict") == 0 ? d->count : 0;
    c->last_states += strcmp(d->cause, "last_node") == 0 ? d->count : 0;
}

static void on_last_count(const mesh_node *handle, const mesh_discard *d)
{
    if (run.phase == PHASE_OVER)
        return;
    const int number = nodes_find(handle)->number;
    nodes.all[number].last_snapshots = observed_snapshots(handle);
    if (!discards.is_final[number])
        discards.counts[number] = (struct discard_counts){0};
    discards.is_final[number] = true;
    if (d->count > 0)
        run_trace("n%d has discarded %d of the kind %s: %s", number, (int)d->count, d->kind, d->cause);
    add_count(&discards.counts[number], d);
}

void discards_begin(void)
{
    discards = (struct discards_model){0};
    observed_on_last_counts(on_last_count);
}

struct discard_counts discards_of(const struct node *node)
{
    struct discard_counts counts = {0};
    mesh_discard d;
    size_t index = 0;
    if (node->life <= NODE_STOPPING && !discards.is_final[node->number] && run.phase != PHASE_OVER)
        for (; mesh_discard_read(node->handle, index, &d) == MESH_OK; index++)
            add_count(&counts, &d);
    if (index > 0)
        discards.counts[node->number] = counts;
    return discards.counts[node->number];
}

struct discard_counts discards_of_all(void)
{
    struct discard_counts all = {0};
    FOR_EACH_NODE (NODE_KILLED) {
        const struct discard_counts c = discards_of(node);
        all.lost_states += c.lost_states;
        all.lost_casts += c.lost_casts;
        all.lost_replies += c.lost_replies;
        all.conflicts += c.conflicts;
        all.last_states += c.last_states;
        all.casts += c.casts;
    }
    if (all.lost_states + all.last_states + discards.unconfirmed > discards.counted) {
        discards.counted = all.lost_states + all.last_states + discards.unconfirmed;
        discards.counted_ms = mesh_test_now_ms();
    }
    return all;
}

void discards_on_report(uint64_t unconfirmed)
{
    discards.unconfirmed += unconfirmed;
}

bool discards_have_lost_states(uint64_t since_ms)
{
    (void)discards_of_all();
    return discards.counted > 0 && discards.counted_ms >= since_ms;
}

void discards_check_states(void)
{
    const bool is_counted = discards_have_lost_states(discards.lost_change_ms) && discards.lost <= discards.counted;
    EXPECT(is_counted || discards.lost == 0 || history.stops > 0,
           "%s has lost a change made at %d ms, and no node has counted that", discards.lost_name,
           (int)discards.lost_change_ms);
}

void discards_on_lost_state(const char *name, uint64_t changed_ms)
{
    run_trace("[%s] has lost a change", name);
    discards.lost++;
    discards.lost_change_ms = max_u64(discards.lost_change_ms, changed_ms);
    snprintf(discards.lost_name, sizeof discards.lost_name, "%s", name);
    discards_check_states();
}

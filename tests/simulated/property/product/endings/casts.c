/* Matches the casts without an effect with the counted discards: see casts.h. */
#include "simulated/property/product/endings/casts.h"

#include <mesh_test.h>

#include "base/util/minmax.h"
#include "simulated/property/product/endings/custody.h"
#include "simulated/property/product/endings/discards.h"
#include "simulated/property/product/plan.h"

enum { CASTS_MAX = 2 * OPS_MAX };
enum { QUICK_WAY_MS = 15000, SCRIPT_WAY_MS = 120000 }; /* the longest wait of a cast that no fault delays */

static struct cast {
    const struct node *from;
    const struct op *op;
    int who;
    uint64_t sent_ms;
    uint64_t counted_before; /* the number of discarded casts that the nodes had counted when this one was sent */
    bool is_accepted, has_run, has_effect, has_failed, may_be_discarded, is_excused, awaits_save;
} casts[CASTS_MAX];

static struct ledger {
    uint32_t count;
    uint64_t counted;
    uint64_t excused_until_ms;
} ledger;

void casts_begin(void)
{
    ledger = (struct ledger){0};
}

uint32_t casts_add(const struct node *from, int who, const struct op *op)
{
    if (ledger.count == CASTS_MAX)
        run_fail("the test has made too many casts");
    casts[ledger.count] = (struct cast){from, op, who, mesh_test_now_ms(), .counted_before = ledger.counted};
    casts[ledger.count].is_excused = nodes.is_cut || mesh_test_now_ms() < ledger.excused_until_ms;
    return ledger.count++;
}

int casts_after_wait(int error)
{
    EXPECT(error != MESH_EBUSY && error != MESH_ELIMIT, "a cast that waits for room fails with %s",
           mesh_error_name(error));
    return error == MESH_ETIMEOUT ? MESH_EBUSY : error;
}

void casts_on_result(uint32_t cast, int error)
{
    casts[cast].is_accepted = error == MESH_OK;
}

void casts_on_handled(uint32_t cast, bool has_effect)
{
    struct cast *c = &casts[cast];
    EXPECT(!c->has_effect || !run.has[USES_ONLY_PLANS], "%s gets a cast twice", custody_name(c->who));
    c->has_run = true;
    c->has_effect |= has_effect;
}

void casts_on_failure(uint32_t cast)
{
    casts[cast].has_failed = true;
}

void casts_allow_discard(uint32_t cast)
{
    casts[cast].may_be_discarded = true;
}

void casts_hold_until_saved(uint32_t cast)
{
    casts[cast].awaits_save = true;
}

static bool may_be_under_way(const struct cast *c)
{
    static const enum trait delays[] = {FAULT_STORE_STALL, FAULT_STORE_ERROR, FAULT_SLOW_PROVIDER, FAULT_SHORTAGE};
    const uint64_t way_ms = c->op != NULL ? SCRIPT_WAY_MS : QUICK_WAY_MS;
    const uint64_t since_ms = mesh_test_now_ms() - min_u64(mesh_test_now_ms(), way_ms);
    for (size_t i = 0; i < sizeof delays / sizeof *delays; i++)
        if (run_was_active(delays[i], since_ms))
            return true;
    return c->sent_ms >= since_ms;
}

void casts_on_last_removal(void)
{
    for (struct cast *c = casts; c < casts + ledger.count; c++)
        c->may_be_discarded |= c->who >= FIRST_MEMBER && may_be_under_way(c);
}

void casts_on_fault(uint64_t until_ms)
{
    ledger.excused_until_ms = max_u64(ledger.excused_until_ms, until_ms);
    for (struct cast *c = casts; c < casts + ledger.count; c++)
        c->is_excused |= may_be_under_way(c);
}

void casts_watch(void)
{
    ledger.counted = discards_of_all().casts;
}

static bool is_open(const struct cast *c)
{
    return c->op != NULL ? op_is_open_cast(c->op) : c->is_accepted && !c->has_effect;
}

/* Whether the cast may be part of a lost state. If a stop gives up the step of a durable process, that counts as one
 * lost state, including the casts that the step has handled or made. */
static bool is_in_lost_state(const struct cast *c)
{
    if (c->awaits_save)
        return discards_of(c->from).lost_states > 0;
    return c->op != NULL && c->op->runs > 0 && discards_of(&nodes.all[c->op->ran_on]).lost_states > 0;
}

/* Returns a cast that has had no effect and that no counted discard accounts for, or NULL. It matches the newest casts
 * first, since fewer discards were counted after them. */
static const struct cast *find_uncounted(void)
{
    uint64_t open = 0;
    for (const struct cast *c = casts + ledger.count; c-- > casts;) {
        const bool must_run = plan_is_smooth();
        if (c->op != NULL && c->op->is_given_up)
            continue;
        if (c->op != NULL && c->op->is_saved && is_open(c) && c->op->deaths == 0)
            return c;
        if (!is_open(c) || c->is_excused || is_in_lost_state(c))
            continue;
        if (++open > ledger.counted - c->counted_before || (must_run && !c->has_run && !c->may_be_discarded))
            return c;
    }
    return NULL;
}

static void check_counts(const struct node *at, uint64_t lost_casts)
{
    uint64_t failed = 0;
    for (const struct cast *c = casts; c < casts + ledger.count; c++)
        failed += is_open(c) || c->has_failed || (c->op != NULL && (c->op->failures > 0 || c->op->runs == 0));
    EXPECT(lost_casts <= failed || !plan_is_smooth(), "the nodes count %d lost casts, but only %d have failed",
           (int)lost_casts, (int)failed);
    EXPECT(discards_of(at).lost_casts >= at->spoiled_casts || at->life == NODE_KILLED,
           "an ending on n%d has spoiled %d queued casts, and counts %d as lost", at->number, (int)at->spoiled_casts,
           (int)discards_of(at).lost_casts);
}

const char *casts_find_mismatch(void)
{
    static char text[128];
    casts_watch();
    const struct cast *c = find_uncounted();
    if (c != NULL) {
        snprintf(text, sizeof text, "the cast that n%d has sent to %s at %d ms has no effect, and is not accounted for",
                 c->from->number, custody_name(c->who), (int)c->sent_ms);
        return text;
    }
    const uint64_t lost_casts = discards_of_all().lost_casts;
    FOR_EACH_NODE (NODE_KILLED)
        check_counts(node, lost_casts);
    return NULL;
}

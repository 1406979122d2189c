/* The state machine of a deadlock probe: see probe.h.
 *
 * A *wait* is a handler suspended in a call, and the *initiator* is the wait that started the probe. A probe ends at a
 * wait that began later than its initiator, because the latest wait closes the cycle and its own probe will find it.
 * So about one probe per node goes all the way round. Waits of one node are compared by their start times. Between
 * nodes, whose clocks may differ, ages are compared: the other wait's now, and the initiator's when the probe began.
 *
 * A probe that starts outside a cycle never returns to its initiator. So its reference point, `tortoise`, moves to the
 * current wait after 64 steps, and then after twice as many each time (Brent's cycle detection). */
#include "actor/runtime/call/probe.h"

#include "base/util/siphash.h"

static bool probe_same(const struct probe_wait *a, const struct probe_wait *b)
{
    return a->pid == b->pid && a->call == b->call;
}

static bool probe_younger(const struct probe_wait *a, const struct probe_wait *b)
{
    if (a->since_us != b->since_us)
        return a->since_us > b->since_us;
    return a->call != b->call ? a->call > b->call : a->pid > b->pid;
}

/* Hashes a wait for the checksum. The hash key is constant, because every node must compute the same checksum. */
static uint64_t probe_hash(const struct probe_wait *wait)
{
    const uint64_t both[2] = {wait->pid, wait->call};
    return siphash24((struct siphash_key){0, 0}, both, sizeof both);
}

void probe_begin(struct probe *q, const struct probe_wait *wait, uint64_t node, uint64_t age_us)
{
    *q = (struct probe){.stage = PROBE_SEARCH,
                        .left = 4 * PROBE_CYCLE_MAX,
                        .span = PROBE_SPAN,
                        .initiator = *wait,
                        .node = node,
                        .age_us = age_us,
                        .at = *wait,
                        .tortoise = *wait};
}

/* Moves the probe to a stage that may take `left` steps, and resets its step count and checksum. */
static void probe_enter(struct probe *q, enum probe_stage stage, uint32_t left)
{
    q->stage = stage;
    q->left = left;
    q->steps = 0;
    q->sum = 0;
}

/* Whether the handler that the probe has reached began waiting later than the handler that started the probe. */
static bool probe_yields_to(const struct probe *q, const struct probe_observation *seen)
{
    return seen->node == q->node ? probe_younger(&seen->wait, &q->initiator) : seen->age_us < q->age_us;
}

static enum probe_next probe_search(struct probe *q, const struct probe_observation *seen)
{
    if (probe_yields_to(q, seen))
        return PROBE_END;
    q->steps++;
    if (probe_same(&seen->wait, &q->tortoise)) {
        probe_enter(q, PROBE_COUNT, PROBE_CYCLE_MAX);
    } else if (q->steps == q->span) {
        q->tortoise = seen->wait;
        q->steps = 0;
        q->span *= 2;
    }
    return PROBE_FORWARD;
}

static enum probe_next probe_count(struct probe *q, const struct probe_observation *seen)
{
    q->steps++;
    q->sum += probe_hash(&q->at);
    if (seen->call == PROBE_QUEUED && (q->victim.pid == 0 || probe_younger(&q->at, &q->victim)))
        q->victim = q->at;
    if (!probe_same(&seen->wait, &q->tortoise))
        return PROBE_FORWARD;
    q->span = q->steps;
    q->counted_sum = q->sum;
    probe_enter(q, PROBE_CONFIRM, 2 * q->span);
    return q->victim.pid != 0 ? PROBE_FORWARD : PROBE_END;
}

bool probe_has_confirmed(const struct probe *q)
{
    return probe_is_in_cycle(q) && probe_same(&q->at, &q->victim) && q->steps == q->span && q->sum == q->counted_sum;
}

static enum probe_next probe_confirm(struct probe *q, const struct probe_observation *seen)
{
    const bool is_victim = probe_same(&q->at, &q->victim);
    if (is_victim && q->steps > 0) { /* the round is complete */
        const bool same = probe_has_confirmed(q) && probe_same(&seen->wait, &q->tortoise);
        return same && seen->call == PROBE_QUEUED ? PROBE_BREAK_CYCLE : PROBE_END;
    }
    if (is_victim)
        q->tortoise = seen->wait;
    if (is_victim || q->steps > 0) {
        q->steps++;
        q->sum += probe_hash(&q->at);
    }
    return PROBE_FORWARD;
}

enum probe_next probe_step(struct probe *q, const struct probe_observation *seen)
{
    enum probe_next next = PROBE_END;
    if (!seen->waits || q->left == 0 || (q->stage != PROBE_SEARCH && seen->call == PROBE_GONE))
        return PROBE_END;
    q->left--;
    if (q->stage == PROBE_SEARCH)
        next = probe_search(q, seen);
    else if (q->stage == PROBE_COUNT)
        next = probe_count(q, seen);
    else
        next = probe_confirm(q, seen);
    if (next == PROBE_FORWARD)
        q->at = seen->wait;
    return next;
}

/* The retry rule for saved messages, as a pure state machine: see attempts.h. */
#include "actor/durable/delivery/attempts.h"

#include <assert.h>

#include "base/util/minmax.h"
#include "base/util/retry_policy.h"

static uint32_t attempts_add(uint32_t a, uint32_t b)
{
    return a <= UINT32_MAX - b ? a + b : UINT32_MAX;
}

static void attempts_delay(struct attempts *a, uint32_t delay_ms, uint64_t now_ms)
{
    a->started = false;
    a->since_ms = a->since_ms != 0 ? a->since_ms : now_ms;
    a->last_ms = now_ms;
    a->delay_ms = delay_ms;
}

uint64_t attempts_remaining_ms(const struct attempts *a, uint64_t now_ms)
{
    if (now_ms >= a->last_ms)
        return now_ms - a->last_ms < a->delay_ms ? a->delay_ms - (now_ms - a->last_ms) : 0;
    /* This clock is behind the one that began the delay. If it is far behind, the times are not comparable. */
    return a->last_ms - now_ms <= a->delay_ms ? a->delay_ms + (a->last_ms - now_ms) : 0;
}

uint64_t attempts_turn_ms(const struct attempts *a, uint64_t due_ms, uint64_t now_ms)
{
    const uint64_t remaining_ms = attempts_remaining_ms(a, now_ms), ended_ms = a->last_ms + a->delay_ms;
    return max_u64(due_ms, remaining_ms > 0 ? now_ms + remaining_ms : ended_ms <= now_ms ? ended_ms : 0);
}

uint32_t attempts_next_number(const struct attempts *a)
{
    return attempts_add(attempts_add(a->failures, a->signals), 1);
}

void attempts_on_failure(struct attempts *a, const struct attempts_policy *policy, uint64_t now_ms)
{
    a->failures = attempts_add(a->failures, 1);
    a->failed_starts = 0;
    const bool last = a->failures >= policy->max;
    const struct retry_policy retry = {.first_ms = policy->delay_ms, .max_ms = ATTEMPTS_DELAY_MAX_MS};
    attempts_delay(a, last ? 0 : (uint32_t)retry_delay_ms(&retry, a->failures, 0), now_ms);
}

void attempts_on_failed_start(struct attempts *a, const struct attempts_policy *policy, uint64_t now_ms)
{
    a->failed_starts = attempts_add(a->failed_starts, 1);
    const struct retry_policy retry = {.first_ms = policy->delay_ms, .max_ms = ATTEMPTS_START_DELAY_MAX_MS};
    attempts_delay(a, (uint32_t)retry_delay_ms(&retry, a->failed_starts, 0), now_ms);
}

void attempts_on_retry_request(struct attempts *a, uint32_t delay_ms, uint64_t now_ms)
{
    a->failed_starts = 0;
    attempts_delay(a, delay_ms, now_ms);
}

/* Whether a stored history still has the marker `marked`. No other attempt begins before a marker is cleared or
 * counted, so the counts identify it. */
static bool attempts_has_marker(const struct attempts *stored, const struct attempts *marked)
{
    assert(marked->started);
    return stored->started && stored->failures == marked->failures && stored->signals == marked->signals;
}

bool attempts_answer(struct attempts *stored, const struct attempts *marked)
{
    if (!attempts_has_marker(stored, marked) || stored->probes == 0)
        return false;
    stored->probes = 0;
    return true;
}

bool attempts_withdraw(struct attempts *stored, const struct attempts *marked)
{
    /* Another node has already counted the marker as a signal if the answers to its probes were late. */
    const bool is_counted = !stored->started && stored->signals == marked->signals + 1;
    if (!is_counted && !attempts_has_marker(stored, marked))
        return false;
    stored->started = false;
    stored->signals = marked->signals;
    stored->failed_starts = marked->failed_starts;
    stored->delay_ms = 0;
    return true;
}

/* Writes the marker, which other nodes leave alone until its next probe is due. */
static void attempts_mark(struct attempts *a, const struct attempts_policy *policy, uint32_t probes, uint64_t now_ms)
{
    assert(a->started && probes <= ATTEMPTS_PROBES);
    a->probes = probes;
    a->last_ms = now_ms;
    a->delay_ms = policy->probe_ms;
}

/* Returns a delay from 1 ms to about 3 % of suspect_ms. */
static uint32_t attempts_jitter_ms(const struct attempts_policy *policy, const struct attempts_situation *s)
{
    return 1 + s->random % (policy->suspect_ms / 32 + 1);
}

/* Counts a marker that was not cleared, or a new crash report, as a signal. A death that has left both counts once.
 * Returns whether there was a signal. */
static bool attempts_count_signals(struct attempts *a, const struct attempts_policy *policy,
                                   const struct attempts_situation *s)
{
    if (!a->started && s->blamed <= a->signals)
        return false;
    /* No further delay is needed after a crash report, since the id is in quarantine, or after probes, which have taken
     * as long. */
    const uint32_t delay_ms = policy->probe_ms > 0 ? 0 : policy->suspect_ms;
    const bool reported = s->blamed > a->signals;
    a->signals = reported ? s->blamed : attempts_add(a->signals, 1);
    a->failed_starts = 0;
    attempts_delay(a, reported ? 0 : attempts_add(delay_ms, attempts_jitter_ms(policy, s)), s->now_ms);
    return true;
}

/* Returns how long a suspect must still wait until no node has died for a while and no other suspect runs, or 0 if it
 * may run. */
static uint32_t attempts_suspect_wait_ms(const struct attempts_policy *policy, const struct attempts_situation *s)
{
    if (s->since_unclean_ms < policy->suspect_ms)
        return attempts_add(policy->suspect_ms - (uint32_t)s->since_unclean_ms, attempts_jitter_ms(policy, s));
    return s->suspect_running ? attempts_jitter_ms(policy, s) : 0;
}

struct attempts_decision attempts_decide(struct attempts *a, const struct attempts_policy *policy,
                                         const struct attempts_situation *s)
{
    assert(policy->max >= 1 && policy->delay_ms >= 1);
    if (a->started && policy->probe_ms > 0 && s->blamed <= a->signals) {
        const uint64_t until_probe_ms = attempts_remaining_ms(a, s->now_ms);
        if (until_probe_ms > 0)
            return (struct attempts_decision){ATTEMPTS_WAIT, false, until_probe_ms};
        if (a->probes < ATTEMPTS_PROBES) {
            attempts_mark(a, policy, a->probes + 1, s->now_ms);
            return (struct attempts_decision){ATTEMPTS_PROBE, true, policy->probe_ms};
        }
    }
    const bool changed = attempts_count_signals(a, policy, s);
    if (a->failures >= policy->max || a->signals >= ATTEMPTS_SIGNALS_MAX)
        return (struct attempts_decision){ATTEMPTS_GIVE_UP, changed, 0};
    const uint64_t remaining_ms = attempts_remaining_ms(a, s->now_ms);
    if (remaining_ms > 0 || s->blocked_ms > 0)
        return (struct attempts_decision){ATTEMPTS_WAIT, changed, remaining_ms > 0 ? remaining_ms : s->blocked_ms};
    const uint32_t suspect_wait_ms = a->signals > 0 ? attempts_suspect_wait_ms(policy, s) : 0;
    if (suspect_wait_ms > 0) {
        /* The delay is saved, so that the process's other messages go first. */
        attempts_delay(a, suspect_wait_ms, s->now_ms);
        return (struct attempts_decision){ATTEMPTS_WAIT, true, suspect_wait_ms};
    }
    a->started = a->signals > 0 || (!s->is_first && attempts_need_markers(s->since_unclean_ms, policy->suspect_ms));
    assert(a->started || !changed);
    if (a->started && policy->probe_ms > 0)
        attempts_mark(a, policy, 0, s->now_ms);
    return (struct attempts_decision){a->started ? ATTEMPTS_RUN_MARKED : ATTEMPTS_RUN, a->started, 0};
}

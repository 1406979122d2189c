/* Load shedding, which refuses the calls that an overloaded process would answer too late: see overload.h. */
#include "actor/runtime/process/overload.h"

#include <stdlib.h>

#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/process/overtake.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/runtime.h"
#include "base/util/alloc.h"
#include "base/util/minmax.h"

enum {
    OVERLOAD_SAMPLES = 8,
    OVERLOAD_LOOK_AHEAD = 32,    /* messages examined at each end of a mailbox */
    OVERLOAD_STEP_NS = 10000000, /* the longest gap between late calls that counts, unless handlers take longer */
};

/* The safety margin is reset this often. Callers that retry at once could otherwise keep it high after an overload. */
#define OVERLOAD_RESET_NS UINT64_C(30000000000)

struct overload_process {
    struct overload overload;
    uint64_t began_ns; /* when the running call began; 0 if none runs, or it is exempt from shedding */
    uint64_t count;    /* the number of handler durations recorded so far */
    uint64_t took_ns[OVERLOAD_SAMPLES];
    struct overtake overtake;
};

/* How likely a call is to be answered in time. OVERLOAD_TIGHT means in time, but with less than the safety margin. */
enum overload_chance { OVERLOAD_LATE, OVERLOAD_TIGHT, OVERLOAD_SAFE };

static uint64_t overload_timeout_ns(const struct message *m)
{
    return m->deadline_ns - min_u64(m->since_ns, m->deadline_ns);
}

/* Records a call that expired or was refused. The safety margin grows by a quarter of the time since the previous such
 * call, up to half of this call's timeout. */
static void overload_note_miss(struct overload *o, const struct message *m, uint64_t handler_ns, uint64_t now_ns)
{
    if (now_ns >= min_u64(o->until_ns, o->reset_ns))
        *o = (struct overload){.missed_ns = now_ns, .reset_ns = now_ns + OVERLOAD_RESET_NS};
    const uint64_t step_ns = min_u64(now_ns - min_u64(o->missed_ns, now_ns), max_u64(handler_ns, OVERLOAD_STEP_NS));
    o->margin_ns = max_u64(o->margin_ns, min_u64(o->margin_ns + step_ns / 4, overload_timeout_ns(m) / 2));
    o->missed_ns = now_ns;
    if (o->timeout_ns == 0 || now_ns >= m->deadline_ns)
        o->timeout_ns = max_u64(o->timeout_ns, overload_timeout_ns(m));
    o->until_ns = max_u64(o->until_ns, now_ns + overload_timeout_ns(m) + OVERLOAD_SAMPLES * handler_ns);
}

/* Whether m is exempt from shedding: its timeout exceeds the expired calls' by over 25 % (slack for transit time). */
static bool overload_spares(const struct overload *o, const struct message *m)
{
    return m->deadline_ns == 0 || overload_timeout_ns(m) > o->timeout_ns + o->timeout_ns / 4;
}

/* Rates the chance that the call m is answered in time, if its handler would end at earliest_ns. */
static enum overload_chance overload_chance_of(const struct overload *o, const struct message *m, uint64_t earliest_ns)
{
    if (overload_spares(o, m) || m->deadline_ns >= earliest_ns + min_u64(o->margin_ns, overload_timeout_ns(m) / 2))
        return OVERLOAD_SAFE;
    return m->deadline_ns >= earliest_ns ? OVERLOAD_TIGHT : OVERLOAD_LATE;
}

/* Whether m may be refused. Posts, retried calls (which have already run) and the gateway's own calls may not. */
static bool overload_may_refuse(const struct runtime *rt, const struct actor *a, const struct message *m)
{
    return (m->once == MESSAGE_ONCE_NONE || m->once == MESSAGE_ONCE_KEY) &&
           (!m->client || rt->clients.tenant(a, m) != 0);
}

/* ---- Starts ---- */

static struct overload_starts *overload_starts_of(struct worker *w, const struct actor *a)
{
    return &worker_stats(w, class_index_of(a->class))->starts;
}

/* Records a call that was too late to start its process. The first such call resets the measured rate of loads, which
 * an earlier stall may have distorted. */
static void overload_note_missed_start(struct overload_starts *s, const struct message *m, uint64_t now_ns)
{
    if (now_ns >= s->overload.until_ns) {
        s->since_ns = now_ns;
        s->loaded = 0;
    }
    overload_note_miss(&s->overload, m, 0, now_ns);
}

/* Loads for live clients are not counted, because they wait in a separate queue that is fair among clients. */
void overload_begin_load(struct worker *w, const struct actor *a, const struct message *m)
{
    struct overload_starts *s = overload_starts_of(w, a);
    if (!m->client && s->loading++ == 0) {
        s->since_ns = w->now_ns;
        s->loaded = 0;
    }
}

void overload_end_load(struct worker *w, const struct actor *a, const struct message *m)
{
    struct overload_starts *s = overload_starts_of(w, a);
    if (m->client)
        return;
    s->loading--;
    s->took_ns = m->kind == MESSAGE_CALL ? w->now_ns - min_u64(m->since_ns, w->now_ns) : s->took_ns;
    if (++s->loaded / OVERLOAD_SAMPLES > s->loading) { /* halve the weight of older loads */
        s->since_ns += (w->now_ns - s->since_ns) / s->loaded * (s->loaded / 2);
        s->loaded -= s->loaded / 2;
    }
    if (m->kind == MESSAGE_CALL && m->deadline_ns != 0 && w->now_ns > m->deadline_ns)
        overload_note_missed_start(s, m, w->now_ns);
}

/* Estimates how long a new load would wait, from the rate at which loads finish. That rate understates the capacity of
 * a store that keeps up, so the estimate is capped at four times the latest measured wait. */
static uint64_t overload_load_wait_ns(const struct overload_starts *s, uint64_t now_ns)
{
    return s->loaded > 0 ? min_u64((now_ns - s->since_ns) / s->loaded * s->loading, 4 * s->took_ns) : 0;
}

static bool overload_refuses_start(struct worker *w, struct actor *a, const struct message *m)
{
    struct overload_starts *s = overload_starts_of(w, a);
    if (w->now_ns >= s->overload.until_ns || (s->loading == 0 && runq_count(&w->queue) == 0))
        return false;
    const uint64_t wait_ns = m->client ? 0 : overload_load_wait_ns(s, w->now_ns);
    if (overload_chance_of(&s->overload, m, w->now_ns + wait_ns) == OVERLOAD_SAFE ||
        !overload_may_refuse(w->runtime, a, m))
        return false;
    overload_note_missed_start(s, m, w->now_ns);
    return true;
}

/* ---- Running processes ---- */

static struct overload_process *overload_process_of(struct actor *a)
{
    struct relations *relations = relations_of(a);
    if (relations->overload == NULL)
        relations->overload = must_calloc(1, sizeof *relations->overload);
    return relations->overload;
}

struct overtake *overload_overtake_of(struct actor *a)
{
    return &overload_process_of(a)->overtake;
}

struct overtake *overload_find_overtake(const struct actor *a)
{
    return a->relations != NULL && a->relations->overload != NULL ? &a->relations->overload->overtake : NULL;
}

/* Returns the second longest of the recent handler times, so that one slow call changes nothing. */
static uint64_t overload_handler_ns(const struct overload_process *p)
{
    uint64_t longest_ns = 0, second_ns = 0;
    for (size_t i = 0; i < OVERLOAD_SAMPLES; i++) {
        second_ns = max_u64(second_ns, min_u64(longest_ns, p->took_ns[i]));
        longest_ns = max_u64(longest_ns, p->took_ns[i]);
    }
    return second_ns;
}

/* Whether one of the first OVERLOAD_LOOK_AHEAD messages from m on is a call with a better chance than `chance`. */
static bool overload_has_better(const struct overload *o, const struct message *m, uint64_t earliest_ns,
                                enum overload_chance chance)
{
    for (int i = 0; i < OVERLOAD_LOOK_AHEAD && !inbox_is_empty(m); i++, m = (const struct message *)m->item.next)
        if (m->kind == MESSAGE_CALL && overload_chance_of(o, m, earliest_ns) > chance)
            return true;
    return false;
}

void overload_note_expired(struct worker *w, struct actor *a, const struct message *m)
{
    if (actor_is_fresh(a)) {
        overload_note_missed_start(overload_starts_of(w, a), m, w->now_ns);
    } else if (process_has_messages(a)) {
        struct overload_process *p = overload_process_of(a);
        atomic_fetch_or_explicit(&a->flags, ACTOR_SLOW, memory_order_relaxed);
        overload_note_miss(&p->overload, m, overload_handler_ns(p), w->now_ns);
    }
}

bool overload_refuses(struct worker *w, struct actor *a, const struct message *m)
{
    if (actor_is_fresh(a))
        return overload_refuses_start(w, a, m);
    struct overload_process *p = a->relations->overload;
    struct overload *o = &p->overload;
    const uint64_t handler_ns = overload_handler_ns(p), earliest_ns = w->now_ns + handler_ns;
    const enum overload_chance chance = overload_chance_of(o, m, earliest_ns);
    /* Acquire: pairs with the release in actor_push. */
    const struct message *newest = atomic_load_explicit(&a->inbox, memory_order_acquire);
    const bool refuses = chance != OVERLOAD_SAFE && w->now_ns < o->until_ns && overload_may_refuse(w->runtime, a, m) &&
                         (overload_has_better(o, newest, earliest_ns, chance) ||
                          overload_has_better(o, a->pending, earliest_ns, chance));
    if (refuses)
        overload_note_miss(o, m, handler_ns, w->now_ns);
    p->began_ns = refuses || overload_spares(o, m) ? 0 : w->now_ns;
    return refuses;
}

void overload_after_message(struct worker *w, struct actor *a)
{
    struct overload_process *p = a->relations->overload;
    if (p->began_ns != 0)
        p->took_ns[p->count++ % OVERLOAD_SAMPLES] = worker_clock(w) - p->began_ns;
    p->began_ns = 0;
    if (overtake_after_message(w, a, &p->overtake) || w->now_ns < p->overload.until_ns)
        return;
    const bool has_shed = p->overload.until_ns != 0;
    free(p);
    a->relations->overload = NULL;
    if (has_shed && !a->class->durable && !a->relations->is_attentive)
        atomic_fetch_and_explicit(&a->flags, (uint16_t)~ACTOR_SLOW, memory_order_relaxed);
}

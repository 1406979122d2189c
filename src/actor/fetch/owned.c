/* The transfers of a process: see owned.h. */
#include "actor/fetch/owned.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <mesh/fetch.h>

#include "actor/runtime/call/deferred_reply.h"
#include "actor/runtime/message/timers.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/routing/closing.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/routing/route_pid.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/state/state.h"
#include "actor/trace/spans.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/defs/drain_times.h"
#include "base/util/minmax.h"

/* ---- Spans ---- */

/* Begins the span of a transfer. If no span is recorded, the server gets the trace context unchanged, so that its spans
 * do not refer to a missing parent. */
static void owned_begin_span(struct transfer *t)
{
    struct spans *spans = atomic_load_explicit(&t->fetches->runtime->spans, memory_order_acquire);
    if (t->record.trace.len == 0)
        return;
    memcpy(&t->trace, t->record.trace.data, sizeof t->trace);
    t->has_span = spans != NULL && spans_records(spans, &t->trace);
    if (!t->has_span)
        return;
    const uint64_t id = spans_random(spans);
    memcpy(t->trace.span_id, &id, sizeof id);
    t->trace.flags |= MESH_TRACE_SAMPLED;
}

/* Records the span of a transfer. It includes neither the path nor the headers, which may be private. */
static void owned_end_span(struct actor *a, const struct transfer *t)
{
    const bool has_failed = t->result.error != FETCH_OK || t->result.status >= 400;
    struct span span = {.capability = a->class->capability->name,
                        .module = a->class->module->ops.name,
                        .start_ns = t->sent_ns,
                        .end_ns = max_u64(t->sent_ns, t->ended_ns),
                        .wait_ns = t->sent_ns - min_u64(t->sent_ns, t->submitted_ns),
                        .kind = SPAN_FETCH,
                        .error = has_failed ? MESH_ESYSTEM : MESH_OK,
                        .id_len = (uint8_t)min_u64(a->id_len, SPAN_ID_BYTES),
                        .status = (uint16_t)t->result.status,
                        .attempt = (uint32_t)t->record.attempts};
    memcpy(&span.parent, t->record.trace.data, sizeof span.parent);
    memcpy(span.span_id, t->trace.span_id, sizeof span.span_id);
    memcpy(span.id, actor_id(a), span.id_len);
    snprintf(span.request, sizeof span.request, "%.*s %.*s", (int)min_u64(t->record.method.len, 15),
             (const char *)t->record.method.data, (int)sizeof span.request - 17, lanes_name(t->open.lane));
    if (has_failed)
        (void)fetch_result_describe(&t->result, span.reason, sizeof span.reason);
    spans_add(atomic_load_explicit(&t->fetches->runtime->spans, memory_order_acquire), &span);
}

/* ---- The table ---- */

static struct owned_transfers *owned_create(struct actor *a)
{
    struct relations *relations = relations_of(a);
    if (relations->transfers == NULL) {
        relations->transfers = must_calloc(1, sizeof *relations->transfers);
        list_init(&relations->transfers->unsubmitted);
    }
    return relations->transfers;
}

void owned_adopt(struct actor *a, struct transfer *t)
{
    if (owned_create(a)->by_name.count == 0)
        owned_of(a)->since_ns = clock_now_ns();
    hash_table_must_add(&owned_of(a)->by_name, &t->hashed);
    transfer_count_in(t, &owned_of(a)->responses);
    actor_set_fact(a, ACTOR_HAS_TRANSFERS, true);
}

void owned_add(struct actor *a, struct transfer *t)
{
    owned_begin_span(t);
    owned_adopt(a, t);
}

void owned_give_up(struct actor *a, struct transfer *t)
{
    hash_table_remove(&owned_of(a)->by_name, &t->hashed);
    transfer_count_in(t, NULL);
    (void)transfer_set_process(t, 0);
}

static void owned_release(struct actor *a, struct transfer *t)
{
    if (transfer_interrupt(t, false) && t->has_span)
        owned_end_span(a, t);
    list_remove(&t->unsubmitted);
    hash_table_remove(&owned_of(a)->by_name, &t->hashed);
    transfer_count_in(t, NULL);
    transfer_release(t);
}

static void owned_resend_requests(struct runtime *rt, struct actor *a)
{
    for (struct message *m; (m = owned_of(a)->requests) != NULL;) {
        owned_of(a)->requests = m->reply_next;
        if (route_to_pid(rt, NULL, actor_number(a), m) != MESH_OK)
            process_refuse(rt, NULL, a->class, m, MESH_EMOVED, (mesh_term){0});
    }
}

void owned_remove(struct actor *a, struct transfer *t)
{
    struct runtime *rt = t->fetches->runtime;
    struct owned_transfers *owned = owned_of(a);
    owned_release(a, t);
    if (owned->by_name.count > 0)
        return;
    hash_table_shrink(&owned->by_name);
    actor_set_fact(a, ACTOR_HAS_TRANSFERS, false);
    owned_resend_requests(rt, a);
}

static struct transfer *owned_transfer_at(struct hash_node *node)
{
    return node != NULL ? container_of(node, struct transfer, hashed) : NULL;
}

struct transfer *owned_find(const struct runtime *rt, const struct actor *a, mesh_bytes name,
                            const struct transfer *after)
{
    if (!actor_has_transfers(a))
        return NULL;
    const uint64_t hash = siphash13(rt->key, name.data, name.len);
    struct hash_node *n =
        after != NULL ? hash_table_find_next(&after->hashed) : hash_table_find(&owned_of(a)->by_name, hash);
    while (n != NULL && !bytes_equal(owned_transfer_at(n)->name, name))
        n = hash_table_find_next(n);
    return owned_transfer_at(n);
}

struct transfer *owned_next(const struct actor *a, const struct transfer *after)
{
    if (!actor_has_transfers(a))
        return NULL;
    return owned_transfer_at(hash_table_iterate(&owned_of(a)->by_name, after != NULL ? &after->hashed : NULL));
}

struct transfer *owned_find_subject(const struct actor *a, const struct message *m)
{
    struct hash_node *n = hash_table_find(&owned_of(a)->by_name, m->subject);
    while (n != NULL && owned_transfer_at(n)->number != m->transfer)
        n = hash_table_find_next(n);
    return owned_transfer_at(n);
}

/* ---- Ticks ---- */

int owned_tick_next(struct runtime *rt, struct actor *a)
{
    if (owned_create(a)->has_tick)
        return MESH_OK;
    struct message *m = message_get(&rt->messages, NULL);
    if (m == NULL)
        return MESH_ENOMEM;
    m->kind = MESSAGE_FETCH;
    m->transfer = 0;
    m->by_pid = true;
    m->pid = actor_number(a);
    m->class_index = class_index_of(a->class);
    actor_put_first(a, m);
    owned_of(a)->has_tick = true;
    return MESH_OK;
}

void owned_tick_at(struct worker *w, struct actor *a, uint64_t at_ns)
{
    struct owned_transfers *owned = owned_of(a);
    if (owned->tick_ns != 0 && owned->tick_ns <= at_ns)
        return;
    owned->tick_ns = at_ns;
    timers_signal_at(w, at_ns, actor_number(a), MESSAGE_FETCH, 0);
}

/* Returns how long an ending process waits for its transfers. After a fatal signal, the node has no time to wait. */
static uint64_t owned_wait_ns(struct runtime *rt, const struct actor *a)
{
    const uint32_t drain_ms = rt->options.drain_ms;
    if (crash_has_happened(rt))
        return 0;
    return a->class->durable ? drain_time_fetch_ns(drain_ms) : drain_time_plain_fetch_ns(drain_ms);
}

static bool owned_owes_reply(const struct actor *a)
{
    return a->class->durable && actor_has_deferred(a);
}

/* Returns the deadline for all transfers of a leaving process. A moving process has none until its node stops. */
static uint64_t owned_last_ns(struct runtime *rt, const struct actor *a)
{
    const uint64_t stop_ns = state_stop_began_ns(rt);
    if (!owned_of(a)->is_moving || crash_has_happened(rt))
        return owned_of(a)->leave_ns;
    return stop_ns != 0 ? max_u64(owned_of(a)->leave_ns, stop_ns + owned_wait_ns(rt, a)) : UINT64_MAX;
}

/* Returns when a transfer that holds the release of a moving process is interrupted. */
static uint64_t owned_move_end_ns(const struct runtime *rt, const struct actor *a)
{
    return owned_of(a)->held_ns + drain_time_moving_fetch_ns(rt->options.drain_ms);
}

/* Begins the wait for the transfers if the last node is stopping. There it begins with the stop, because the handlers
 * of the outcomes have to run while they can still make calls. A drain does not begin it, since a drain may be
 * undone. */
static void owned_notice_stop(struct runtime *rt, struct actor *a)
{
    if (owned_is_leaving(a) || !capability_is_closing(a->class->capability) || state_stop_began_ns(rt) == 0)
        return;
    owned_create(a)->leave_ns = state_stop_began_ns(rt) + owned_wait_ns(rt, a);
    (void)owned_tick_next(rt, a); /* without memory, a withheld fetch waits for the next start */
}

bool owned_may_send(struct runtime *rt, struct actor *a)
{
    owned_notice_stop(rt, a);
    return !atomic_load_explicit(&rt->stopping, memory_order_relaxed) &&
           (!owned_is_leaving(a) || (owned_owes_reply(a) && clock_now_ns() < owned_last_ns(rt, a)));
}

/* Interrupts the transfers of a leaving process that are late or no longer wanted. Each has its outcome, or its retry,
 * when the process handles the notification. Returns whether any transfer holds a release. */
static bool owned_interrupt_late(struct worker *w, struct actor *a, uint64_t now_ns)
{
    const struct owned_transfers *owned = owned_of(a);
    bool is_held = false;
    for (struct transfer *t = NULL; (t = owned_next(a, t)) != NULL;) {
        const bool holds = t->number < owned->held_before;
        const bool is_late =
            now_ns >= owned_last_ns(w->runtime, a) || (holds && now_ns >= owned_move_end_ns(w->runtime, a)) ||
            (t->record.stream != MESH_FETCH_WHOLE && now_ns >= owned->leave_ns && !owned_owes_reply(a));
        is_held = is_held || holds;
        list_remove(&t->unsubmitted);
        if ((is_late || !owned_owes_reply(a)) && (!transfer_interrupt(t, !is_late) || is_late))
            transfer_notify(t, w);
    }
    return is_held;
}

/* Advances the wait of a leaving process, and returns the time of the next tick. Ticks are periodic, since a new call
 * or a stop changes what may be sent. */
static uint64_t owned_continue_leaving(struct worker *w, struct actor *a, uint64_t now_ns)
{
    struct runtime *rt = w->runtime;
    const struct owned_transfers *owned = owned_of(a);
    const bool is_held = owned_interrupt_late(w, a, now_ns);
    const uint64_t next_ns = now_ns + drain_time_fetch_tick_ns(rt->options.drain_ms);
    if (!owned->is_moving)
        return now_ns < owned->leave_ns ? min_u64(next_ns, owned->leave_ns) : UINT64_MAX;
    if (!is_held)
        owned_resend_requests(rt, a);
    else if (owned->requests != NULL && now_ns >= owned->closed_ns && rt->routing.reopened != NULL)
        route_reopen(rt, a);
    return next_ns;
}

void owned_on_tick(struct worker *w, struct actor *a)
{
    struct owned_transfers *owned = owned_of(a);
    const uint64_t now_ns = clock_now_ns();
    uint64_t next_ns = UINT64_MAX;
    owned->has_tick = false;
    if (owned->tick_ns <= now_ns)
        owned->tick_ns = 0;
    owned_notice_stop(w->runtime, a);
    if (owned->leave_ns != 0)
        next_ns = owned_continue_leaving(w, a, now_ns);
    LIST_FOR_EACH_SAFE (struct transfer, t, &owned->unsubmitted, unsubmitted) {
        if (t->start_ns > now_ns) {
            next_ns = min_u64(next_ns, t->start_ns);
            continue;
        }
        list_unlink(&t->unsubmitted);
        transfer_submit(t, w);
    }
    if (next_ns != UINT64_MAX)
        owned_tick_at(w, a, next_ns);
}

/* ---- The end of the process ---- */

bool owned_is_overdue(struct runtime *rt, const struct actor *a)
{
    return owned_is_leaving(a) && clock_now_ns() > owned_of(a)->leave_ns + owned_wait_ns(rt, a);
}

/* Makes the release message m wait for the transfers that exist now. After their deadline, the process gets no new
 * calls. */
static void owned_hold_release(struct runtime *rt, struct actor *a, struct message *m)
{
    struct owned_transfers *owned = owned_of(a);
    owned->held_ns = owned->held_ns != 0 ? owned->held_ns : clock_now_ns();
    owned->held_before = runtime_ref(rt);
    const bool is_late = clock_now_ns() >= owned_move_end_ns(rt, a);
    owned->closed_ns = is_late ? UINT64_MAX : deferred_reply_end_wait(rt, a, m);
}

bool owned_delays_end(struct coroutine *c, struct message *m)
{
    struct runtime *rt = c->self.runtime;
    struct actor *a = c->self.actor;
    struct owned_transfers *owned = owned_of(a);
    assert(m->kind == MESSAGE_RELEASE || m->kind == MESSAGE_SHUTDOWN);
    if (!a->class->durable && !actor_has_transfers(a)) {
        owned->leave_ns = 0; /* the process may still serve calls while it waits for its deferred replies */
        return false;
    }
    const bool may_move = owned->leave_ns == 0 || owned->is_moving;
    owned->is_moving = may_move && a->class->durable && m->kind == MESSAGE_RELEASE;
    if (owned->leave_ns == 0)
        owned->leave_ns = clock_now_ns() + owned_wait_ns(rt, a);
    if (actor_is_overdue(a))
        owned->leave_ns = min_u64(owned->leave_ns, clock_now_ns());
    const bool awaits_replies = owned->is_moving && deferred_reply_delay_release(rt, c->worker, a, m);
    if (!awaits_replies && !actor_has_transfers(a))
        return false;
    if (!awaits_replies) {
        m->reply_next = owned->requests;
        owned->requests = m;
        if (owned->is_moving)
            owned_hold_release(rt, a, m);
    }
    owned_on_tick(c->worker, a);
    return true;
}

void owned_on_exit(struct worker *w, struct actor *a)
{
    struct owned_transfers *owned = owned_of(a);
    for (struct transfer *t, *next = owned_next(a, NULL); (t = next) != NULL;) {
        next = owned_next(a, t);
        owned_release(a, t);
    }
    for (struct message *m; (m = owned->requests) != NULL;) {
        owned->requests = m->reply_next;
        process_refuse(m->runtime, w, a->class, m, MESH_EMOVED, (mesh_term){0});
    }
    actor_set_fact(a, ACTOR_HAS_TRANSFERS, false);
    hash_table_fini(&owned->by_name, NULL);
    free(owned);
    a->relations->transfers = NULL;
}

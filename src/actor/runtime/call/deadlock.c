/* Forwarding of deadlock probes, and breaking of cycles: see deadlock.h, and probe.h for the algorithm. */
#include "actor/runtime/call/deadlock.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <mesh/term.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/call/call.h"
#include "actor/runtime/call/dispatch.h"
#include "actor/runtime/call/lobby.h"
#include "actor/runtime/call/offer.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/classes.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/routing/absent.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/routing/route_pid.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/task.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/durations.h"
#include "base/util/log/limits.h"
#include "base/util/retry_policy.h"

/* ---- Observing a process ---- */

static struct probe_wait deadlock_wait_of(const struct runtime *rt, const struct coroutine *c)
{
    return (struct probe_wait){.pid = c->self.actor != NULL ? actor_number(c->self.actor) : DEADLOCK_TASK,
                               .call = atomic_load_explicit(&c->call_number, memory_order_relaxed) ^ rt->routing.hash,
                               .since_us = (c->since_ns + rt->wall_ns) / 1000};
}

static uint64_t deadlock_age_us(const struct worker *w, const struct coroutine *c)
{
    return w->now_ns > c->since_ns ? (w->now_ns - c->since_ns) / 1000 : 0;
}

/* Whether m is the unanswered call that the probe follows. */
static bool deadlock_is_call(const struct runtime *rt, struct message *m, const struct deadlock_probe *q)
{
    const struct probe_wait *at = &q->probe.at;
    if (m == NULL || (m->kind != MESSAGE_CALL && m->kind != MESSAGE_OFFER) || !ticket_is_open(m))
        return false;
    if (q->ref != 0)
        return m->waiter == WAITER_PID_CALL && m->from == q->from && m->ref == q->ref;
    return m->chain_count > 0 && m->chain[0].pid == at->pid && (m->chain[0].call ^ rt->routing.hash) == at->call;
}

/* Finds the call in a list of the mailbox of a process that is suspended on this worker. The walk is safe: no other
 * thread dequeues, and new messages are only prepended. */
static struct message *deadlock_find_queued(const struct runtime *rt, struct message *m, const struct deadlock_probe *q)
{
    for (; !inbox_is_empty(m); m = message_of_item(m->item.next))
        if (deadlock_is_call(rt, m, q))
            return m;
    return NULL;
}

static bool deadlock_is_offer(struct message *m, const void *q)
{
    return deadlock_is_call(m->runtime, m, q);
}

/* Returns the state of the call that the probe follows. Sets *queued if it is in the mailbox or the lobby; in the
 * second case, the caller gets a reference to it. */
static enum probe_call deadlock_find_call(struct runtime *rt, const struct coroutine *c, const struct deadlock_probe *q,
                                          struct message **queued)
{
    if (q->task != NULL)
        return task_is_awaited(q->task, q->probe.at.call ^ rt->routing.hash) ? PROBE_BEGUN : PROBE_GONE;
    if (q->is_for_credit) /* a suspended process gives no credit */
        return PROBE_QUEUED;
    if (deadlock_is_call(rt, c->current, q))
        return PROBE_BEGUN;
    *queued = deadlock_find_queued(rt, c->self.actor->pending, q);
    if (*queued == NULL) /* acquire: pairs with the release in actor_push */
        *queued = deadlock_find_queued(rt, atomic_load_explicit(&c->self.actor->inbox, memory_order_acquire), q);
    if (*queued == NULL && actor_has_fact(c->self.actor, ACTOR_HAS_OFFERS))
        *queued = lobby_find(rt, c->self.actor, deadlock_is_offer, q);
    return *queued != NULL ? PROBE_QUEUED : PROBE_GONE;
}

static struct probe_observation deadlock_observe(struct worker *w, const struct coroutine *c,
                                                 const struct deadlock_probe *q, struct message **queued)
{
    struct runtime *rt = w->runtime;
    const bool is_suspended = !c->ready && (c->self.actor != NULL || c->task != NULL);
    const bool has_sent_call = c->wait == WAIT_CALL && c->route == NULL;
    struct probe_observation seen = {.waits = is_suspended && (c->wait == WAIT_TASK || has_sent_call)};
    if (!seen.waits)
        return seen;
    seen.wait = deadlock_wait_of(rt, c);
    seen.node = rt->routing.hash;
    seen.age_us = deadlock_age_us(w, c);
    if (q->probe.stage != PROBE_SEARCH)
        seen.call = deadlock_find_call(rt, c, q, queued);
    return seen;
}

/* ---- Describing the cycle ---- */

/* Records the module and truncated id of a process of the cycle, if there is room. a is NULL for a task. */
static void deadlock_name(struct deadlock_probe *q, struct actor *a)
{
    LOCAL_BUF(buf);
    const char *module = a != NULL ? a->class->module->ops.name : "task";
    const size_t len = a == NULL ? 0 : a->id_len < DEADLOCK_ID_MAX ? a->id_len : DEADLOCK_ID_MAX;
    int rc = mesh_build(&buf, "{~s, ~b}", module, ((mesh_bytes){a != NULL ? actor_id(a) : "", len}));
    if (rc == MESH_OK && q->named + 1 == q->probe.steps && buf.len <= sizeof q->names - q->names_len) {
        memcpy(q->names + q->names_len, buf.data, buf.len);
        q->names_len += (uint32_t)buf.len;
        q->named++;
    }
}

/* Encodes the cycle as a list of {Module, Id}. If some names did not fit, the last element is their count. */
static int deadlock_encode_cycle(const struct deadlock_probe *q, mesh_buf *out)
{
    const uint32_t others = q->probe.span - q->named;
    int rc = mesh_put_list(out, q->named + (others > 0));
    rc = rc ? rc : mesh_buf_append(out, q->names, q->names_len);
    if (rc == MESH_OK && others > 0)
        rc = mesh_put_uint(out, others);
    return rc == MESH_OK ? mesh_put_empty(out) : rc;
}

/* Formats the cycle for the log. Each process waits for the next, and the last for the first. */
static void deadlock_print_cycle(mesh_term ring, char *text, size_t size)
{
    struct item_cursor at = items_of(ring);
    mesh_term name;
    text[0] = '\0';
    for (size_t i = 0, len = 0; len < size && items_next(&at, &name); i++) {
        mesh_bytes module, id;
        if (mesh_match(name, "{~b, ~b}", &module, &id) != MESH_OK)
            return;
        len += (size_t)snprintf(text + len, size - len, "%s%.*s%s%.*s", i > 0 ? " -> " : "", (int)module.len,
                                (const char *)module.data, id.len > 0 ? " " : "", (int)id.len, (const char *)id.data);
    }
}

/* Removes m from the mailbox of a process that is suspended on this worker, which owns it. The message cannot stay
 * there, because its link field is needed to deliver the reply. */
static void deadlock_dequeue(struct actor *a, struct message *m)
{
    struct message **at = &a->pending;
    actor_take_all(a);
    while (*at != m) {
        assert(*at != NULL);
        at = (struct message **)&(*at)->item.next;
    }
    *at = message_of_item(m->item.next);
    actor_count_taken(a, 1);
    actor_uncount_late(a, m);
}

/* Fails the call m, which closes a cycle, with MESH_ECYCLE and the cycle as the reason. */
static void deadlock_fail_victim(struct worker *w, struct message *m, const struct deadlock_probe *q)
{
    struct runtime *rt = w->runtime;
    char text[512];
    LOCAL_BUF(ring);
    if (deadlock_encode_cycle(q, &ring) != MESH_OK)
        mesh_buf_clear(&ring);
    const mesh_term reason = ring.len > 0 ? mesh_buf_term(&ring) : (mesh_term){0};
    deadlock_print_cycle(reason, text, sizeof text);
    log_limited(&rt->log, &rt->log_cycles, w->now_ns, MESH_LOG_WARN, "deadlock detected",
                log_number("calls", q->probe.span), log_bytes("ring", mesh_str(text)));
    ticket_fail(rt, w, m, MESH_ECYCLE, reason);
}

/* Breaks a cycle at the call m, which is in the mailbox or the lobby of a. */
static void deadlock_break_cycle(struct worker *w, struct actor *a, struct message *m, const struct deadlock_probe *q)
{
    stats_note_refused(w->runtime, w, a->class, MESH_ECYCLE);
    if (m->kind != MESSAGE_OFFER)
        deadlock_dequeue(a, m);
    deadlock_fail_victim(w, m, q);
    message_unref(w->runtime, w, m); /* drops the mailbox's reference, or the one that lobby_find has returned */
}

/* ---- Forwarding ---- */

static void deadlock_arrive(struct worker *w, struct deferred *p);

static void deadlock_end(struct deadlock_probe *q)
{
    if (q->task != NULL)
        task_drop(q->task);
    free(q);
}

/* Sends the probe to the worker in `where` (see waiting_at). Drops it if `where` is 0 or too many are queued. */
static void deadlock_send(struct runtime *rt, uint32_t where, struct deadlock_probe *q)
{
    if (where == 0 || atomic_load_explicit(&rt->probes, memory_order_relaxed) >= DEADLOCK_PROBES_MAX) {
        if (where != 0)
            limit_reached(rt->limits, LIMIT_DEADLOCK_PROBES);
        deadlock_end(q);
        return;
    }
    atomic_fetch_add_explicit(&rt->probes, 1, memory_order_relaxed);
    q->hops = 0;
    q->item.deliver = deadlock_arrive;
    worker_defer(&rt->workers[where >> WAITING_BITS], &q->item);
}

/* Returns the worker and coroutine on which a process is suspended, encoded as by waiting_at, or 0 if it is not. */
static uint32_t deadlock_where(struct runtime *rt, uint64_t number)
{
    struct process_info info;
    return route_inspect(rt, number, &info, NULL) ? info.waiting : 0;
}

void deadlock_follow_to(struct runtime *rt, uint64_t number, struct deadlock_probe *q)
{
    q->number = number;
    deadlock_send(rt, deadlock_where(rt, number), q);
}

void deadlock_follow(struct runtime *rt, const struct class *class, mesh_bytes id, struct deadlock_probe *q)
{
    const uint64_t number = route_number(rt, class, id);
    if (number != 0) {
        deadlock_follow_to(rt, number, q);
        return;
    }
    if (rt->routing.send_probe != NULL)
        rt->routing.send_probe(rt->routing.context, class, id, q);
    free(q);
}

/* Returns the cast for which c waits for credit, or NULL. */
static const mesh_request *deadlock_find_cast(const struct coroutine *c)
{
    if (c->wait != WAIT_CALL || !dispatch_is_offer(c->on_route))
        return NULL;
    const struct offer_waiter *waiter = c->on_route->server->waiter;
    return waiter->obstacle.needs_credit ? waiter->request : NULL;
}

static void deadlock_follow_cast(struct worker *w, const mesh_request *cast, struct deadlock_probe *q)
{
    struct class *class;
    if (runtime_class(w->runtime, w, cast->module, cast->capability, &class) != MESH_OK) {
        deadlock_end(q);
        return;
    }
    deadlock_follow(w->runtime, class, cast->id, q);
    class_release(class);
}

/* Forwards the probe to the task or process that c waits for. */
static void deadlock_forward(struct worker *w, const struct coroutine *c, struct deadlock_probe *q)
{
    const mesh_request *cast = deadlock_find_cast(c);
    q->is_for_credit = cast != NULL;
    if (cast != NULL) {
        deadlock_follow_cast(w, cast, q);
    } else if (c->wait == WAIT_TASK) {
        task_hold(c->on_task);
        q->task = c->on_task;
        deadlock_send(w->runtime, task_where(q->task), q);
    } else if (c->on_route->class != NULL) {
        deadlock_follow(w->runtime, c->on_route->class, c->on_route->id, q);
    } else if (c->on_route->server->number != 0) {
        deadlock_follow_to(w->runtime, c->on_route->server->number, q);
    } else {
        if (w->runtime->routing.send_server_probe != NULL)
            w->runtime->routing.send_server_probe(w->runtime->routing.context, c->on_route, q);
        deadlock_end(q);
    }
}

/* Advances the probe with the wait of c, a coroutine of this worker. Then forwards it, ends it or breaks the cycle. */
static void deadlock_step(struct worker *w, const struct coroutine *c, struct deadlock_probe *q)
{
    struct message *queued = NULL;
    const struct probe_observation seen = deadlock_observe(w, c, q, &queued);
    const enum probe_next next = probe_step(&q->probe, &seen);
    if (next == PROBE_BREAK_CYCLE && queued != NULL) /* PROBE_BREAK_CYCLE implies that `queued` is set */
        deadlock_break_cycle(w, c->self.actor, queued, q);
    else if (queued != NULL && queued->kind == MESSAGE_OFFER)
        message_unref(w->runtime, w, queued);
    if (next != PROBE_FORWARD) {
        deadlock_end(q);
        return;
    }
    if (probe_is_in_cycle(&q->probe))
        deadlock_name(q, c->self.actor);
    if (probe_has_confirmed(&q->probe) && deadlock_find_cast(c) != NULL) {
        deadlock_fail_victim(w, c->call, q);
        deadlock_end(q);
        return;
    }
    if (q->task != NULL)
        task_drop(q->task);
    q->task = NULL;
    q->from = q->ref = 0;
    deadlock_forward(w, c, q);
}

static void deadlock_arrive(struct worker *w, struct deferred *p)
{
    struct deadlock_probe *q = (struct deadlock_probe *)p;
    struct runtime *rt = w->runtime;
    const uint32_t where = q->task != NULL ? task_where(q->task) : deadlock_where(rt, q->number);
    atomic_fetch_sub_explicit(&rt->probes, 1, memory_order_relaxed);
    coroutine_arm_waits(w); /* this sets each wait's since_ns, which the probe reads */
    /* Continue only if the process waits on this worker. Its coroutine then cannot resume during this function. */
    if (where != 0 && where >> WAITING_BITS == w->index)
        deadlock_step(w, rt->coroutines[waiting_coroutine(where)], q);
    else
        deadlock_end(q);
}

/* ---- Starting probes ---- */

uint64_t deadlock_first_ns(const struct coroutine *c)
{
    const bool probes = (c->wait == WAIT_CALL || c->wait == WAIT_TASK) && (c->self.actor != NULL || c->task != NULL);
    return probes ? c->since_ns + DEADLOCK_PROBE_MS * NS_PER_MS : UINT64_MAX;
}

uint64_t deadlock_start_probe(struct worker *w, struct coroutine *c)
{
    struct runtime *rt = w->runtime;
    if (atomic_load_explicit(&rt->probes, memory_order_relaxed) >= DEADLOCK_PROBES_MAX) {
        limit_reached(rt->limits, LIMIT_DEADLOCK_PROBES);
        return w->now_ns + DEADLOCK_BUSY_MS * NS_PER_MS;
    }
    struct deadlock_probe *q = must_calloc(1, sizeof *q);
    const struct probe_wait wait = deadlock_wait_of(rt, c);
    probe_begin(&q->probe, &wait, rt->routing.hash, deadlock_age_us(w, c));
    deadlock_forward(w, c, q);
    static const struct retry_policy interval = {.first_ms = DEADLOCK_PROBE_MS, .max_ms = UINT32_MAX};
    if (c->probes_sent < UINT8_MAX)
        c->probes_sent++;
    return w->now_ns + retry_delay_ms(&interval, c->probes_sent + 1U, 0) * NS_PER_MS;
}

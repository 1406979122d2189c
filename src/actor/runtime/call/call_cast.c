/* The general path of casts, by id and to servers. It takes those that the fast path (cast.h) leaves, and applies every
 * limit. A durable step delays its casts until it is saved. Any thread. */
#include "actor/runtime/call/call.h"

#include <string.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/call/dispatch.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/routing/closing.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/hot_path.h"

static int call_send_cast(struct runtime *rt, struct worker *w, const mesh_request *request, const mesh_trace *trace,
                          enum send_rank rank, struct route_obstacle *obstacle)
{
    struct route r;
    if (atomic_load_explicit(&rt->stopping, memory_order_relaxed))
        return MESH_ESTOPPING;
    int rc = dispatch_make_request(rt, w, request, MESSAGE_CAST, false, &r);
    if (rc != MESH_OK)
        return rc;
    tracing_attach(r.message, trace);
    r.message->is_accepted = rank != SEND_ONE_WAY;
    r.message->is_of_step = rank == SEND_OF_STEP;
    if (runtime_is_leaving(rt) && capability_is_closing(r.class->capability))
        r.message->code = CAST_FOLLOW_UP;
    r.obstacle = obstacle;
    rc = route_to_id(rt, w, &r);
    if (rc == MESH_OK)
        return rc;
    if (rc == MESH_ELIMIT && rank != SEND_ONE_WAY && rt->routing.take != NULL &&
        (rc = route_to_cluster(rt, w, &r)) == MESH_OK)
        return rc; /* the cast waits in the cluster layer until its process can start */
    if (obstacle != NULL) {
        obstacle->may_pass = rc == MESH_EBUSY || rc == MESH_ELIMIT;
        obstacle->code = (uint8_t)r.message->code;
    }
    if (obstacle == NULL || !obstacle->may_pass || !obstacle->will_wait)
        stats_note_error(rt, w, r.class, stats_note_refused(rt, w, r.class, rc));
    message_put(&rt->messages, worker_messages(w), r.message);
    return rc;
}

int call_cast_traced(struct runtime *rt, struct worker *w, const mesh_request *request, const mesh_trace *trace)
{
    return call_send_cast(rt, w, request, trace, SEND_ACCEPTED, NULL);
}

int call_cast_of_step(struct runtime *rt, struct worker *w, const mesh_request *request, const mesh_trace *trace)
{
    return call_send_cast(rt, w, request, trace, SEND_OF_STEP, NULL);
}

/* Whether the casts of c (may be NULL) are delayed until its durable step is saved. */
static bool call_is_gated(const struct runtime *rt, const struct coroutine *c)
{
    return __builtin_expect(c != NULL && c->step != NULL, 0) && c->self.runtime == rt && !c->step->casts_at_once;
}

/* Handles a refused cast. If a cast's handler was casting to its own process, the current cast is marked as
 * CAST_FOLLOW_UP. It is probably part of an endless loop, so a stop that interrupts it does not count it as lost. */
static OFF_PATH void call_note_refused_cast(const struct coroutine *c, const mesh_request *request)
{
    struct actor *a = c->self.actor;
    if (c->current != NULL && c->current->kind == MESSAGE_CAST &&
        strcmp(request->module, a->class->module->ops.name) == 0 &&
        bytes_equal(request->id, (mesh_bytes){actor_id(a), a->id_len})) {
        message_end_bare(c->current);
        c->current->code = CAST_FOLLOW_UP;
    }
}

int call_cast(struct runtime *rt, const mesh_request *request, struct route_obstacle *obstacle)
{
    /* Refuse new casts here, not in call_send_cast, which must still send the casts that durable steps have queued. */
    const int refusal = runtime_is_leaving(rt) ? closing_refusal(rt, request->capability) : MESH_OK;
    if (refusal != MESH_OK)
        return refusal;
    struct worker *w = worker_enter();
    struct worker *own = w != NULL && w->runtime == rt ? w : NULL;
    struct coroutine *c = w != NULL ? worker_running(w) : coroutine_here();
    int rc = call_is_gated(rt, c) ? coroutine_step_ops(c)->cast(rt, own, c, request)
                                  : call_send_cast(rt, own, request, tracing_here(), SEND_ONE_WAY, obstacle);
    if (rc != MESH_OK && own != NULL && c->self.actor != NULL)
        call_note_refused_cast(c, request);
    worker_leave(w);
    return rc;
}

/* Casts to a server on another node, with the running process as the sender. */
static int call_cast_remote(struct runtime *rt, struct worker *w, const struct call_server *to)
{
    uint64_t from = signal_running(rt), number;
    if (rt->remote.call == NULL)
        return MESH_ENOPROCESS;
    return rt->remote.call(rt->remote.context, w, to, from, NULL, &number);
}

int call_server_cast(struct runtime *rt, const struct call_server *to)
{
    const uint64_t place = closing_delays_timers(rt, to->number) ? CAST_FOLLOW_UP : CAST_PLAIN;
    const struct signal signal = {.kind = MESSAGE_CAST, .code = place, .term = to->message, .trace = to->trace};
    if (atomic_load_explicit(&rt->stopping, memory_order_relaxed) ||
        (place == CAST_FOLLOW_UP && !closing_is_in_handler(rt)))
        return MESH_ESTOPPING;
    if (to->number == 0 && (signal_admit_message(rt, call_server_node(to), to->message, 0, SEND_ONE_WAY) != MESH_OK ||
                            routing_take_credit(&rt->routing, to) != MESH_OK))
        return MESH_EBUSY;
    struct worker *w = worker_enter();
    struct worker *own = w != NULL && w->runtime == rt ? w : NULL;
    struct coroutine *c = coroutine_here();
    int rc = call_is_gated(rt, c) ? coroutine_step_ops(c)->cast_to_server(c, to)
             : to->number != 0    ? signal_push(rt, own, to->number, &signal)
                                  : call_cast_remote(rt, own, to);
    worker_leave(w);
    return rc;
}

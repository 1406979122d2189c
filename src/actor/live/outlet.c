/* A process's end of a stream: see outlet.h. */
#include "actor/live/outlet.h"

#include <stdlib.h>
#include <string.h>

#include "actor/durable/gate.h"
#include "actor/live/audience.h"
#include "actor/live/clients.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/log/limits.h"

/* ---- Opening and closing ---- */

static int outlet_monitor(struct runtime *rt, struct worker *w, const mesh_pid *endpoint, const struct signal *monitor,
                          uint64_t *watched)
{
    if (strcmp(endpoint->node, rt->name) != 0)
        return rt->remote.relate != NULL ? rt->remote.relate(rt->remote.context, endpoint, monitor, watched)
                                         : MESH_ENOPROCESS;
    *watched = runtime_number(rt, endpoint);
    return signal_push(rt, w, *watched, monitor);
}

int outlet_open(struct coroutine *c, struct worker *w, const mesh_pid *endpoint, struct outlet **outlet)
{
    struct runtime *rt = c->self.runtime;
    struct actor *a = c->self.actor;
    const struct signal monitor = {.kind = MESSAGE_MONITOR, .from = actor_number(a), .ref = runtime_ref(rt)};
    uint64_t watched = 0;
    const int rc = outlet_monitor(rt, w, endpoint, &monitor, &watched);
    if (rc != MESH_OK)
        return rc;
    relation_add(&relations_of(a)->watching, watched, monitor.ref);
    const size_t node_size = strlen(endpoint->node) + 1;
    struct outlet *o = must_calloc(1, sizeof *o + node_size);
    o->stream = siphash13(rt->key, &monitor.ref, sizeof monitor.ref) | 1;
    o->watched = watched;
    o->monitor = monitor.ref;
    o->number = endpoint->number;
    o->creation = endpoint->creation;
    memcpy(o->node, endpoint->node, node_size);
    *outlet = o;
    return MESH_OK;
}

void outlet_close(struct coroutine *c, struct worker *w, struct outlet *o)
{
    struct actor *a = c->self.actor;
    const struct signal demonitor = {.kind = MESSAGE_DEMONITOR, .from = actor_number(a), .ref = o->monitor};
    if (relation_remove(&a->relations->watching, o->watched, o->monitor))
        (void)signal_push(c->self.runtime, w, o->watched, &demonitor);
    free(o);
}

bool outlet_leads_to(const struct outlet *o, const mesh_pid *endpoint)
{
    return o->number == endpoint->number && o->creation == endpoint->creation && strcmp(o->node, endpoint->node) == 0;
}

/* ---- Sending ---- */

/* The two ends of a stream. It has no pointers into the process, which may have ended by the time its step is saved. */
struct outlet_route {
    struct runtime *runtime;
    uint64_t process, stream;
    mesh_pid endpoint;
    bool is_droppable; /* a full link may drop the message; false for the notice of such a loss */
};

static bool outlet_report_unsent(struct worker *w, const struct outlet_route *route)
{
    const struct signal unsent = {.kind = MESSAGE_CLIENTS, .code = CLIENTS_UNSENT, .stream = route->stream};
    return signal_push(route->runtime, w, route->process, &unsent) == MESH_OK;
}

/* Sends a message to the endpoint. Returns false if it is lost and the process must be told. */
static bool outlet_transmit(struct worker *w, const struct outlet_route *route, mesh_term message)
{
    struct runtime *rt = route->runtime;
    const struct signal info = {.kind = MESSAGE_INFO, .from = route->process, .is_monitored = true, .term = message};
    if (route->is_droppable && !signal_link_admits(rt, mesh_str(route->endpoint.node), message.len, SEND_ACCEPTED)) {
        limit_reached(rt->limits, LIMIT_ENDPOINT_QUEUE);
        return false;
    }
    const int rc = signal_push_to_pid(rt, w, &route->endpoint, &info);
    if (rc == MESH_OK || rc == MESH_ENOPROCESS) /* the monitor reports the end of the endpoint */
        return true;
    const uint64_t local = runtime_number(rt, &route->endpoint);
    if (local != 0)
        clients_on_dropped(rt, w, local, message);
    return local != 0;
}

struct outlet_output {
    struct pending_output output; /* must be the first member */
    struct outlet_route route;
    size_t len;
    uint8_t bytes[];
};

static int outlet_add_to_gate(struct gate *g, const struct outlet_route *route, mesh_term message);

/* Replaces a message of an undone step, so that its stream has no gap. The end of a join becomes MESH_ELOST, so an
 * ejected client may join again. Any other body becomes nil, which endpoints skip. */
static bool outlet_revoke(struct coroutine *c, const struct outlet_output *o)
{
    uint64_t number, id;
    mesh_term body;
    LOCAL_BUF(message);
    if (mesh_match(((mesh_term){.data = o->bytes, .len = o->len}), "{_, ~u, ~t}", &number, &body) != MESH_OK)
        return false;
    struct audience_client *accepted =
        mesh_match(body, "{:joined, ~u, _, _, _}", &id) == MESH_OK ? audience_find(c->self.actor, id) : NULL;
    /* If the join's reply was deferred, its handler ran in an earlier step, which is not undone. The process then gets
     * {:left, Client}. */
    if (accepted != NULL)
        audience_remove(c, c->worker, accepted,
                        accepted->first_missed != UINT64_MAX ? AUDIENCE_DEPARTED : AUDIENCE_REFUSED);
    const int rc = mesh_match(body, "{:ended, ~u, _}", &id) == MESH_OK
                       ? mesh_build(&message, "{~u, ~u, {:ended, ~u, ~i}}", o->route.stream, number, id, MESH_ELOST)
                       : mesh_build(&message, "{~u, ~u, nil}", o->route.stream, number);
    return rc == MESH_OK && outlet_add_to_gate(c->step->gate, &o->route, mesh_buf_term(&message)) == MESH_OK;
}

/* Sends a message once its step is saved. If the save was refused, CLIENTS_UNSENT makes the process begin a step, and
 * so notice that it must end. */
static void outlet_emit(struct worker *w, struct pending_output *out, int outcome)
{
    struct outlet_output *o = (struct outlet_output *)out;
    const bool is_sent =
        outcome == MESH_OK ? o->len == 0 || outlet_transmit(w, &o->route, (mesh_term){.data = o->bytes, .len = o->len})
                           : outcome == MESH_ECRASHED && outlet_revoke(worker_running(w), o);
    if (!is_sent)
        (void)outlet_report_unsent(w, &o->route);
    free(o);
}

static int outlet_add_to_gate(struct gate *g, const struct outlet_route *route, mesh_term message)
{
    struct outlet_output *o = malloc(sizeof *o + message.len);
    if (o == NULL)
        return MESH_ENOMEM;
    o->output.emit = outlet_emit;
    o->route = *route;
    o->len = message.len;
    memcpy(o->bytes, message.data, message.len);
    gate_add_output(g, &o->output, sizeof *o + message.len);
    return MESH_OK;
}

void outlet_verify(struct coroutine *c, const struct outlet *o)
{
    const struct outlet_route route = {
        .runtime = c->self.runtime, .process = actor_number(c->self.actor), .stream = o->stream};
    (void)outlet_add_to_gate(c->step->gate, &route, (mesh_term){.data = (const uint8_t *)"", .len = 0});
}

static void outlet_send_next(struct coroutine *c, struct worker *w, struct outlet *o, int built, const mesh_buf *body,
                             bool is_droppable)
{
    struct outlet_route route = {
        c->self.runtime, actor_number(c->self.actor), o->stream, {o->number, o->creation, ""}, is_droppable};
    memcpy(route.endpoint.node, o->node, strlen(o->node) + 1);
    LOCAL_BUF(message);
    o->sent++;
    int rc = built;
    if (rc == MESH_OK)
        rc = mesh_build(&message, "{~u, ~u, ~t}", o->stream, o->sent, mesh_buf_term(body));
    if (rc == MESH_OK && c->step != NULL)
        rc = outlet_add_to_gate(c->step->gate, &route, mesh_buf_term(&message));
    else if (rc == MESH_OK && !outlet_transmit(w, &route, mesh_buf_term(&message)))
        rc = MESH_ELOST;
    if (rc != MESH_OK)
        o->has_failed = outlet_report_unsent(w, &route);
}

void outlet_send(struct coroutine *c, struct worker *w, struct outlet *o, int built, const mesh_buf *body)
{
    if (!o->has_failed)
        outlet_send_next(c, w, o, built, body, true);
}

void outlet_send_end(struct coroutine *c, struct worker *w, struct outlet *o, int built, const mesh_buf *body)
{
    outlet_send_next(c, w, o, built, body, false);
}

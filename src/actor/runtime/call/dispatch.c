/* Building and sending a caller's message: see dispatch.h.
 *
 * The target's memory is rarely in this core's cache. So the route is prepared first, which prefetches it, and the
 * message is built meanwhile. */
#include "actor/runtime/call/dispatch.h"

#include "actor/runtime/actor.h"
#include "actor/runtime/call/call.h"
#include "actor/runtime/call/offer.h"
#include "actor/runtime/classes.h"
#include "actor/runtime/routing/absent.h"
#include "actor/runtime/routing/closing.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/routing/route_pid.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/hot_path.h"

/* Creates the route to a request's id, and a message with this body. Consumes the reference to the class. */
static ON_PATH int dispatch_open(struct runtime *rt, struct worker *w, struct class *class, const mesh_request *to,
                                 enum message_kind kind, mesh_term body, mesh_buf *holder, struct route *r)
{
    route_init(r, class, to->id, to->init_arg);
    route_prepare(rt, w, r);
    struct message *m = message_get(&rt->messages, worker_messages(w));
    if (__builtin_expect(m == NULL, 0)) {
        class_release(class);
        return MESH_ENOMEM;
    }
    if (__builtin_expect(class->absent, 0))
        m->class = class;
    m->kind = (uint8_t)kind;
    m->class_index = class_index_of(class);
    r->message = m;
    const int rc = payload_take(&m->body, m->inline_body, body, holder);
    if (__builtin_expect(rc != MESH_OK, 0))
        message_put(&rt->messages, worker_messages(w), m);
    return rc;
}

ON_PATH int dispatch_make_request(struct runtime *rt, struct worker *w, const mesh_request *request,
                                  enum message_kind kind, bool direct, struct route *r)
{
    struct class *class = NULL;
    int rc = kind == MESSAGE_CALL && runtime_is_leaving(rt) ? closing_refusal(rt, request->capability) : MESH_OK;
    if (rc == MESH_OK)
        rc = runtime_class(rt, w, request->module, request->capability, &class);
    if (__builtin_expect(message_needs_durable(message_guarantee_of(request)), 0) && rc == MESH_OK && !class->absent &&
        !class->durable)
        rc = message_not_durable(message_guarantee_of(request));
    if (rc == MESH_OK)
        rc = dispatch_open(rt, w, class, request, kind, request->payload, NULL, r);
    if (rc != MESH_OK)
        return rc;
    if (__builtin_expect(message_guarantee_of(request) != 0, 0))
        message_set_once(r->message, message_guarantee_of(request));
    r->direct = direct;
    if (!direct) /* for a direct call, call_batch.c prefetches later */
        route_fetch(rt, r);
    return MESH_OK;
}

ON_PATH int dispatch_make_call(struct runtime *rt, struct worker *w, const mesh_request *to, const char *module,
                               mesh_term body, mesh_buf *holder, struct route *r)
{
    struct class *class;
    const int rc = runtime_class(rt, w, module, to->capability, &class);
    return __builtin_expect(rc == MESH_OK, 1) ? dispatch_open(rt, w, class, to, MESSAGE_CALL, body, holder, r) : rc;
}

static int dispatch_make_to_server(struct runtime *rt, struct worker *w, const struct call_server *to, struct route *r)
{
    struct message *m = message_get(&rt->messages, worker_messages(w));
    if (m == NULL)
        return MESH_ENOMEM;
    *r = (struct route){.server = to, .message = m, .id = to->name.data != NULL ? to->name : mesh_str("")};
    m->kind = MESSAGE_CALL;
    int rc = payload_set(&m->body, m->inline_body, to->message);
    if (rc == MESH_OK && to->waiter != NULL)
        rc = offer_make(to->waiter, m);
    if (rc != MESH_OK)
        message_put(&rt->messages, worker_messages(w), m);
    return rc;
}

ON_PATH int dispatch_make(struct runtime *rt, struct worker *w, const struct dispatch *d, bool direct, struct route *r)
{
    if (d->request == NULL)
        return dispatch_make_to_server(rt, w, d->server, r);
    if (__builtin_expect(d->kind == MESSAGE_CALL, 1))
        return dispatch_make_request(rt, w, d->request, MESSAGE_CALL, direct, r);
    int rc = dispatch_make_request(rt, w, d->request, d->kind, direct, r);
    if (rc == MESH_OK) {
        r->origin = ROUTE_FROM_NODE;
        r->start_epoch = d->start_epoch;
        r->message->from = d->parent;
    }
    return rc;
}

ON_PATH int dispatch_send(struct runtime *rt, struct worker *w, const struct actor *from, struct route *r)
{
    if (__builtin_expect(r->server == NULL, 1))
        return route_to_id(rt, w, r);
    if (r->server->waiter != NULL)
        return offer_submit(rt, w, r->server->waiter, r->message);
    if (r->server->number != 0)
        return route_to_pid(rt, w, r->server->number, r->message);
    if (rt->remote.call == NULL)
        return MESH_ELOST;
    return rt->remote.call(rt->remote.context, w, r->server, from != NULL ? actor_number(from) : 0, r->message,
                           &r->remote_call);
}

bool dispatch_is_offer(const struct route *r)
{
    return r->server != NULL && r->server->waiter != NULL;
}

void dispatch_abandon(struct runtime *rt, struct worker *w, const struct route *r)
{
    if (r->remote_call != 0)
        rt->remote.abandon(rt->remote.context, w, r->remote_call);
}

ON_PATH uint64_t dispatch_deadline_ns(uint64_t now_ns, uint32_t timeout_ms, uint64_t latest_ns)
{
    if (timeout_ms == MESH_NEVER)
        return latest_ns;
    uint64_t deadline_ns = now_ns + (uint64_t)(timeout_ms != 0 ? timeout_ms : MESH_DEFAULT_TIMEOUT_MS) * 1000000;
    return latest_ns != 0 && latest_ns < deadline_ns ? latest_ns : deadline_ns;
}

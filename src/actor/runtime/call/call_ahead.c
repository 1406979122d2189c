/* Calls that a handler or task sends ahead, and waits for later: see call.h.
 *
 * Until its caller waits for it, such a message has no coroutine, and is_ahead is set. A reply that arrives meanwhile
 * clears that flag (ticket.c). Only the caller's worker accesses the two fields. */
#include "actor/runtime/call/call.h"

#include "actor/runtime/call/call_steps.h"
#include "actor/runtime/call/deferred_reply.h"
#include "actor/runtime/call/dispatch.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/half_quota.h"
#include "base/util/hot_path.h"

/* Sends an admitted call at once. It counts against the quota of durable calls only while c waits for it. */
static int call_send_admitted(struct worker *w, struct coroutine *c, uint64_t deadline_ns, uint64_t number,
                              struct route *r)
{
    struct message *m = r->message;
    call_open(w, c, 0, r);
    r->direct = false;
    m->coroutine = NULL;
    m->is_ahead = true;
    m->since_ns = worker_clock(w);
    m->deadline_ns = deadline_ns;
    int rc = call_begin_wait(w, c, m, number);
    if (rc != MESH_OK || (rc = dispatch_send(w->runtime, w, c->self.actor, r)) != MESH_OK)
        return call_end_wait(c, r, rc).error;
    c->call = NULL;
    c->route = NULL;
    if (call_is_durable(r))
        half_quota_release(&w->runtime->on_durable);
    return MESH_OK;
}

OFF_PATH int call_send_ahead(struct coroutine *c, const struct dispatch *d, uint64_t deadline_ns, uint64_t *number,
                             struct route *r)
{
    struct worker *w = user_end(c);
    if (*number == 0)
        *number = coroutine_next_number(w);
    int rc = call_admit(w->runtime, w, c, d, r);
    if (rc == MESH_OK)
        rc = call_send_admitted(w, c, deadline_ns, *number, r);
    user_begin(w);
    return rc;
}

/* Suspends c until the reply to m, which has not arrived. The limit on suspended callers was checked when m was sent.
 * A refusal now would claim that the call has had no effect, so the wait may use the reserve. */
static int call_suspend_for_sent(struct worker *w, struct coroutine *c, struct message *m, uint64_t number)
{
    m->is_ahead = false; /* m has no coroutine yet, so from here on its caller counts as having given up */
    if (call_must_stop(w->runtime, c) || (c->self.actor != NULL && call_publish_wait(w, c, number) != MESH_OK)) {
        deferred_reply_abandon(w->runtime, m);
        return MESH_ESTOPPING;
    }
    if (m->deadline_ns != 0 && worker_clock(w) >= m->deadline_ns)
        return MESH_ETIMEOUT;
    m->coroutine = c;
    coroutine_arm_by(w, m->deadline_ns);
    coroutine_suspend(w, c, WAIT_CALL);
    coroutine_refill_reserve(w);
    return c->outcome;
}

OFF_PATH int call_await_sent(struct coroutine *c, uint64_t number, const struct route *r, mesh_result *result)
{
    struct worker *w = user_end(c);
    struct message *m = c->call = r->message;
    c->on_route = r;
    c->route = NULL;
    if (call_is_durable(r)) /* call_leave decrements this count */
        atomic_fetch_add_explicit(&w->runtime->on_durable, 1, memory_order_relaxed);
    return call_end_with_result(call_end_wait(c, r, m->is_ahead ? call_suspend_for_sent(w, c, m, number) : MESH_OK),
                                result);
}

/* Retry of calls whose durable step was discarded after a refused save.
 *
 * message->gate_step is the step that handled a call. gate_reply sets it to 0 for a deferred reply. */
#include "actor/durable/retry.h"

#include "actor/durable/gate.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/util/clock.h"

void retry_forbid(const struct coroutine *c)
{
    struct gate *g = c->step->gate;
    g->has_effect = true;
    spin_lock(&g->lock);
    g->effect_step = g->step;
    spin_unlock(&g->lock);
}

bool retry_is_safe(const struct message *m, uint64_t effect_step)
{
    return m->gate_step > effect_step;
}

static bool retry_is_allowed(const struct gate *g, const struct message *m)
{
    return m->once == MESSAGE_ONCE_NONE && !m->by_pid && g->class != NULL &&
           (m->deadline_ns == 0 || clock_now_ns() < m->deadline_ns);
}

bool retry_call(struct gate *g, struct worker *w, struct message *m)
{
    struct runtime *rt = g->runtime;
    if (!retry_is_allowed(g, m))
        return false;
    payload_drop(&m->reply);
    m->once = MESSAGE_ONCE_RETRIED;
    m->error = MESH_OK;
    m->pid = 0;
    if (m->local) /* otherwise the worker that arms an asynchronous call may be reading it */
        m->local = false;
    atomic_fetch_add_explicit(&m->refs, 1, memory_order_relaxed); /* the handling process's reference */
    ticket_open(m);
    struct route r = {.class = g->class, .id = gate_id(g).id, .message = m};
    route_prepare(rt, w, &r);
    if (route_to_id(rt, w, &r) == MESH_OK)
        return true;
    bool owed;
    (void)ticket_close(m, ticket_value(m), &owed);
    message_unref(rt, w, m);
    return false;
}

/* Waiting calls that leave a process: see attention.h. */
#include "actor/runtime/call/attention.h"

#include <assert.h>

#include "actor/runtime/actor_module.h"
#include "actor/runtime/call/deferred_reply.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/process/process_admit.h"
#include "actor/runtime/routing/closing.h"
#include "actor/runtime/routing/lease.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/term/fields/handles.h"

void attention_begin(struct actor *a)
{
    if (attention_has_begun(a))
        return;
    relations_of(a)->is_attentive = true;
    atomic_fetch_or_explicit(&a->flags, ACTOR_SLOW, memory_order_relaxed);
}

/* Searches the state only if it may have a handle that no longer waits. Otherwise each arrival would pay for all the
 * calls that wait. A handle that a search leaves behind may yet be put into a list. And a keyed reply from another
 * thread may reach the process, as a MESSAGE_ANSWER, before its call counts as ended. */
static void attention_prune(struct runtime *rt, struct actor *a, const struct message *m)
{
    const mesh_field *fields = actor_module(a)->declared.fields;
    if (fields == NULL || !(deferred_reply_take_ended(rt, a) || m->kind == MESSAGE_ANSWER))
        return;
    if (handles_prune(fields, actor_module_state(a), ticket_is_waiting))
        deferred_reply_keep_ended(rt, a);
}

static mesh_term attention_term_of(enum leaving_reason reason)
{
    static const char *const atoms[] = {/* the tag of a short atom, its length and its name */
                                        [LEAVING_TIMEOUT] = "w\007timeout",
                                        [LEAVING_CALLER_DOWN] = "w\013caller_down",
                                        [LEAVING_MOVE] = "w\004move",
                                        [LEAVING_RELOAD] = "w\006reload",
                                        [LEAVING_STOP] = "w\004stop"};
    assert(reason != LEAVING_NONE);
    return (mesh_term){.data = (const uint8_t *)atoms[reason], .len = 2 + (size_t)atoms[reason][1]};
}

/* Whether the module has the callback, and the process may run a handler: a move or a stop must not wait for the
 * lease. */
static bool attention_may_tell(const struct coroutine *c, struct actor *a)
{
    return actor_module(a)->declared.handle_leaving != NULL && !actor_has_flag(a, ACTOR_SUPERSEDED) &&
           !lease_has_expired(&c->self.runtime->lease, c->worker->now_ns) && !crash_has_happened(c->self.runtime);
}

/* Puts m back behind a MESSAGE_LEAVING, and returns true. */
static bool attention_tell(struct coroutine *c, struct actor *a, struct message *m, enum leaving_reason reason)
{
    process_put_back(c, a, m);
    /* Without memory, the callback is skipped. */
    (void)process_wake_next(c, MESSAGE_LEAVING, attention_term_of(reason));
    return true;
}

/* Returns why all waiting calls are about to leave, if m or the node's state says so. */
static enum leaving_reason attention_reason_of(struct worker *w, struct actor *a, const struct message *m)
{
    if (m->kind == MESSAGE_SHUTDOWN || capability_is_closing(a->class->capability))
        return LEAVING_STOP;
    if (m->kind == MESSAGE_RELEASE)
        return LEAVING_MOVE;
    return m->kind == MESSAGE_RELOAD && process_must_switch(w, a) ? LEAVING_RELOAD : LEAVING_NONE;
}

bool attention_intercept(struct coroutine *c, struct actor *a, struct message *m)
{
    struct runtime *rt = c->self.runtime;
    enum leaving_reason reason;
    if (m->kind == MESSAGE_LEAVING || !actor_has_started(a))
        return false;
    attention_prune(rt, a, m); /* prune first, so that the callback finds only the calls that it is told about */
    while ((reason = deferred_reply_end_departed(rt, c->worker, a)) != LEAVING_NONE) {
        if (attention_may_tell(c, a))
            return attention_tell(c, a, m, reason);
        attention_prune(rt, a, m);
    }
    reason = actor_has_deferred(a) && attention_may_tell(c, a) ? attention_reason_of(c->worker, a, m) : LEAVING_NONE;
    return deferred_reply_is_news(a, m, reason) && attention_tell(c, a, m, reason);
}

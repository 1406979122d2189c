/* How long a move or a reload waits for deferred replies, and when the mailbox is closed meanwhile: see
 * deferred_reply.h. The since_ns of the waiting request is the start of the wait, and its deadline_ns the next retry.
 * Runs on the process's coroutine. */
#include "actor/runtime/call/deferred_reply.h"

#include <assert.h>

#include "actor/runtime/actor_module.h"
#include "actor/runtime/message/timers.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/routing/overdue.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/typed/method_table.h"
#include "base/util/clock.h"
#include "base/util/defs/drain_times.h"
#include "base/util/minmax.h"

struct deferred_phase {
    uint64_t until_ns;
    bool closed;  /* the mailbox stays closed */
    bool overdue; /* the deferred calls fail */
};

/* Whether the process has a method that replies later, and no work in progress that could lead to a reply. */
static bool deferred_waits_briefly(struct runtime *rt, struct actor *a)
{
    const struct method_table *methods = actor_has_started(a) ? actor_module(a)->methods : NULL;
    return methods != NULL && methods->has_later && !actor_has_transfers(a) &&
           !state_pins_has(rt, actor_module_state(a));
}

static struct deferred_phase deferred_phase_at(struct runtime *rt, struct actor *a, const struct message *m,
                                               uint64_t now_ns)
{
    const uint32_t drain_ms = rt->options.drain_ms;
    const bool is_move = m->kind == MESSAGE_RELEASE;
    const uint64_t closes_ns = m->since_ns + (is_move ? drain_time_open_mailbox_ns(drain_ms) : 0);
    const uint64_t reopens_ns = closes_ns + (is_move ? drain_time_closed_mailbox_ns(drain_ms) : 0);
    const uint64_t overdue_ns = m->since_ns + (deferred_waits_briefly(rt, a) ? drain_time_idle_replies_ns(drain_ms)
                                                                             : drain_time_replies_ns(drain_ms));
    if (now_ns < closes_ns)
        return (struct deferred_phase){.until_ns = closes_ns};
    if (now_ns < min_u64(reopens_ns, overdue_ns) && a->relations->replies_overlap)
        return (struct deferred_phase){.until_ns = reopens_ns, .closed = true};
    if (now_ns < overdue_ns)
        return (struct deferred_phase){.until_ns = overdue_ns};
    /* The deferred calls now fail, so the wait continues only for replies that other threads are sending. */
    return (struct deferred_phase){.until_ns = now_ns + DEFERRED_CHECK_NS, .closed = true, .overdue = true};
}

bool deferred_reply_delay_release(struct runtime *rt, struct worker *w, struct actor *a, struct message *m)
{
    assert(m->kind == MESSAGE_RELEASE || m->kind == MESSAGE_RELOAD);
    if (!deferred_reply_is_owed(rt, a))
        return false;
    const uint64_t now_ns = clock_now_ns();
    if (m->deadline_ns == 0) {
        m->since_ns = now_ns;
        a->relations->replies_overlap = false;
    }
    const struct deferred_phase phase = deferred_phase_at(rt, a, m, now_ns);
    const bool reopens = m->kind == MESSAGE_RELEASE && !phase.closed;
    if (phase.until_ns != m->deadline_ns)
        timers_signal_at(w, phase.until_ns, actor_number(a), MESSAGE_RETRY_RELEASE, 0);
    m->deadline_ns = phase.until_ns;
    if (phase.overdue) {
        overdue_log(rt, a->class, (mesh_bytes){actor_id(a), a->id_len}, m->kind == MESSAGE_RELEASE ? "move" : "reload");
        actor_confirm(a); /* keep the state: these calls fail by a deadline, not by the handler's refusal */
        if (m->kind == MESSAGE_RELEASE && a->relations->links.count > 0)
            return false; /* process_end fails the calls, after it has signalled the linked processes */
        deferred_reply_fail_binding(rt, w, a);
    }
    const bool waits = deferred_reply_keep_release(rt, a, m);
    if (waits && reopens)
        route_reopen(rt, a);
    return waits;
}

uint64_t deferred_reply_end_wait(struct runtime *rt, struct actor *a, struct message *m)
{
    const struct deferred_phase phase = deferred_phase_at(rt, a, m, clock_now_ns());
    const bool is_closed = m->deadline_ns != 0 && phase.closed;
    m->deadline_ns = 0;
    return is_closed ? phase.until_ns : 0;
}

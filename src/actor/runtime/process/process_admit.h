/* The tests that the admission of a message (process_admit.c) shares with the message loop (process.c). */
#ifndef ACTOR_RUNTIME_PROCESS_PROCESS_ADMIT_H
#define ACTOR_RUNTIME_PROCESS_PROCESS_ADMIT_H

#include <stdbool.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/metrics/timing.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/hot_path.h"

/* Flags that take a message off the fast path. */
enum {
    PROCESS_UNUSUAL =
        ACTOR_PHASE | ACTOR_PAUSED | ACTOR_SLOW | ACTOR_COMPARES | ACTOR_SUPERSEDED | ACTOR_ENDING | ACTOR_CLOSED
};

/* Whether a call has expired. Posts never do, since a resent copy would wait behind the same slow handlers.
 *
 * The worker's clock lags by less than twice TIMING_EXACT_NS, unless the whole program was paused. A calling coroutine
 * was then paused too, and cannot tell that pause from one just after this test. So for its calls, the clock is read
 * only if the deadline is near. For any other caller it is always read, since that caller may act for another program,
 * which has given up long ago. */
static ON_PATH bool process_call_has_expired(struct worker *w, const struct message *call)
{
    const uint64_t lag_ns = call->waiter == WAITER_COROUTINE ? UINT64_C(2) * TIMING_EXACT_NS : UINT64_MAX / 2;
    return __builtin_expect(w->now_ns + lag_ns > call->deadline_ns - 1, 0) &&
           worker_fresh_clock(w) > call->deadline_ns && call->once != MESSAGE_ONCE_POST;
}

static ON_PATH bool process_is_overloaded(const struct actor *a)
{
    return a->relations != NULL && a->relations->overload != NULL;
}

/* Whether m must wait for the lease, the cluster's permission to run handlers (lease.h). It must if it would run a
 * handler of an unsupervised process. An unstarted process in another node's shard is exempt: it only forwards. */
bool process_needs_lease(struct actor *a, const struct message *m);

/* Whether a reloadable process must switch to other code before its next message. */
bool process_must_switch(struct worker *w, const struct actor *a);

/* Whether a quick test shows that the timer whose message is m was neither cancelled nor replaced. */
bool process_surely_admits_timer(const struct actor *a, const struct message *m);

/* Copies the caller's init_arg into a call that bypassed the mailbox, in case the call has to restart the process. */
int process_copy_init_arg(const struct worker *w, struct message *m);

/* Skips a call whose caller has already timed out. */
enum fate process_reject_expired(struct runtime *rt, struct worker *w, struct actor *a, struct message *m);

/* Refuses a message whose frame could not be converted to a term for lack of memory. */
enum fate process_reject_for_memory(struct runtime *rt, struct worker *w, struct actor *a, struct message *m);

#endif

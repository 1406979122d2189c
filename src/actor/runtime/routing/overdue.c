/* Overdue processes: the deadlines for a process that delays its move or its reload.
 *
 * An overdue process fails its deferred calls (deferred_reply.h). On a draining node it is also interrupted: its
 * handler's calls return MESH_ESTOPPING, and its queued requests go to the new node. A rebalance interrupts no handler,
 * since a slow one delays only its own id. A handler that computes or is in mesh_blocking cannot be interrupted.
 * The interruption runs on the cluster's runner. */
#include "actor/runtime/routing/overdue.h"

#include "actor/runtime/routing/route_pid.h"
#include "actor/runtime/routing/shard.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/task.h"
#include "base/util/clock.h"

void overdue_log(struct runtime *rt, const struct class *class, mesh_bytes id, const char *delays)
{
    log_limited(&rt->log, &rt->log_overdue, clock_now_ns(), MESH_LOG_WARN, "process is overdue; failing its calls",
                log_name("module", class->module_name), log_name("capability", class->capability_name),
                log_bytes("id", id), log_name("delays", mesh_str(delays)));
}

struct overdue_scan {
    struct runtime *runtime;
    uint64_t patience_ticks;
};

static bool overdue_is_late(const struct overdue_scan *scan, const struct shard_member *p)
{
    return (p->busy || p->has_deferred) && ticks_between(p->last_use, tick_now()) >= scan->patience_ticks;
}

static void overdue_mark(void *context, const struct shard_member *p)
{
    const struct overdue_scan *scan = context;
    char id[MESH_ID_MAX];
    struct process_info info;
    if (overdue_is_late(scan, p) && route_inspect(scan->runtime, p->number, &info, id) &&
        route_mark_overdue(scan->runtime, p->number))
        overdue_log(scan->runtime, info.class, (mesh_bytes){id, info.id_len}, "move");
}

/* Tells an overdue process to give up the deferred replies that delay its move. Every scan sends this signal again, so
 * a full mailbox is skipped: the signals must not pile up behind a blocked handler. */
static void overdue_retry_release(void *context, const struct shard_member *p)
{
    const struct overdue_scan *scan = context;
    struct process_info info;
    if (p->has_deferred && overdue_is_late(scan, p) && route_inspect(scan->runtime, p->number, &info, NULL) &&
        info.messages <= info.class->max_mailbox)
        (void)signal_send(scan->runtime, p->number, &(struct signal){.kind = MESSAGE_RETRY_RELEASE});
}

static void overdue_visit(struct overdue_scan *scan, void (*visit)(void *context, const struct shard_member *p))
{
    const struct routing_hooks *routing = &scan->runtime->routing;
    for (struct capability *cap = scan->runtime->capabilities; cap != NULL; cap = cap->next)
        if (routing->has_capability(routing->context, cap->name)) /* otherwise queued requests have nowhere to go */
            shard_each_remaining(cap, visit, scan);
}

/* Interrupts this worker's waiting overdue handlers. Also interrupts their tasks, since handlers still await those. */
static void overdue_interrupt_waits(struct worker *w, struct deferred *p)
{
    coroutine_arm_waits(w);
    LIST_FOR_EACH (struct coroutine, c, &w->waiting, waiting)
        if ((c->self.actor != NULL && actor_is_overdue(c->self.actor)) || (c->task != NULL && task_is_overdue(c->task)))
            coroutine_stop_waiting(w, c);
    message_unref(w->runtime, w, message_of_item(p));
}

void overdue_interrupt(struct runtime *rt, uint64_t patience_ns)
{
    struct overdue_scan scan = {rt, patience_ns >> TICK_SHIFT};
    overdue_visit(&scan, overdue_mark); /* mark all first, or an interrupted callee would crash an unmarked caller */
    overdue_visit(&scan, overdue_retry_release);
    runtime_defer_to_all(rt, overdue_interrupt_waits);
}

/* The mesh_admin functions look, stop and sleep, which inspect, kill or passivate one live process. The node that
 * serves the id runs them on a helper thread; other nodes redirect to it. */
#include <string.h>

#include "actor/inspect/process_scan.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/message/signals.h"
#include "base/util/clock.h"
#include "base/util/threads/wait.h"
#include "node/admin/jobs.h"
#include "node/admin/live_process.h"
#include "node/admin/view.h"

#define PROCESS_EXIT_TIMEOUT_NS UINT64_C(3000000000) /* time limit for a process to exit */
#define PROCESS_POLL_NS UINT64_C(10000000)

/* seen is NULL if the process is not alive. */
typedef enum spawn_outcome (*process_control_fn)(struct runtime *rt, const struct process_argument *p,
                                                 const struct process_scan_entry *seen, mesh_buf *result);

static enum spawn_outcome process_control_dispatch(struct functions *f, mesh_term args, process_control_fn act,
                                                   mesh_buf *result)
{
    struct runtime *rt = &f->node->runtime;
    struct process_argument p;
    struct process_scan_entry seen;
    char owner[MESH_NAME_SIZE];
    if (!arguments_process(args, &p))
        return outcome_badarg(result);
    const int rc = view_home(f->node, &p, owner);
    if (rc != MESH_OK)
        return outcome_failed(rc, NULL, result);
    if (strcmp(owner, rt->name) != 0)
        return outcome_node(owner, result);
    const uint64_t number = live_number(rt, &(mesh_store_key){p.capability.text, p.module.text, p.id});
    return act(rt, &p, number != 0 && process_scan_inspect(rt, number, &seen) ? &seen : NULL, result);
}

/* ---- look ---- */

static enum spawn_outcome process_control_inspect(struct runtime *rt, const struct process_argument *p,
                                                  const struct process_scan_entry *seen, mesh_buf *result)
{
    (void)p;
    if (seen == NULL)
        return OUTCOME_BUILD(result, "{:ok, %{node: ~s, doing: nil}}", rt->name);
    return OUTCOME_BUILD(result, "{:ok, %{node: ~s, doing: ~a, mailbox: ~u, max_mailbox: ~u}}", rt->name,
                         process_scan_activity(seen), seen->info.messages, seen->info.class->max_mailbox);
}

enum spawn_outcome admin_look(struct functions *f, mesh_term args, mesh_buf *result)
{
    return process_control_dispatch(f, args, process_control_inspect, result);
}

/* ---- stop ---- */

static enum spawn_outcome process_control_stop(struct runtime *rt, const struct process_argument *p,
                                               const struct process_scan_entry *seen, mesh_buf *result)
{
    const uint64_t until_ns = clock_now_ns() + PROCESS_EXIT_TIMEOUT_NS;
    mesh_pid pid;
    if (seen == NULL)
        return outcome_failed(MESH_ENOPROCESS, "the process is not running", result);
    runtime_pid(rt, seen->number, &pid);
    const int rc = signal_exit(rt, &pid, mesh_constant(":kill"));
    if (rc != MESH_OK)
        return outcome_failed(rc, NULL, result);
    live_log_end(rt, p, "stop");
    while (route_is_alive(rt, seen->number) && clock_now_ns() < until_ns)
        wait_ns(PROCESS_POLL_NS);
    return route_is_alive(rt, seen->number)
               ? outcome_failed(MESH_ESTUCK, "the process will stop when its handler returns", result)
               : outcome_node(rt->name, result);
}

enum spawn_outcome admin_stop(struct functions *f, mesh_term args, mesh_buf *result)
{
    return process_control_dispatch(f, args, process_control_stop, result);
}

/* ---- sleep ---- */

/* Passivates like an idle timeout. A process that was used since the inspection declines, and the request is retried.
 * Only an idle process gets a request, so that requests do not pile up in its mailbox. */
static bool process_control_passivate(struct runtime *rt, uint64_t number)
{
    const uint64_t until_ns = clock_now_ns() + PROCESS_EXIT_TIMEOUT_NS;
    struct process_info info;
    while (route_inspect(rt, number, &info, NULL)) {
        if (clock_now_ns() >= until_ns)
            return false;
        if (info.activity == ACTIVITY_IDLE)
            (void)signal_send(rt, number, &(struct signal){.kind = MESSAGE_PASSIVATE, .last_use = info.last_use});
        wait_ns(PROCESS_POLL_NS);
    }
    return true;
}

static enum spawn_outcome process_control_sleep(struct runtime *rt, const struct process_argument *p,
                                                const struct process_scan_entry *seen, mesh_buf *result)
{
    if (seen == NULL)
        return outcome_failed(MESH_ENOPROCESS, "the process is not running", result);
    if (seen->info.class->module->ops.snapshot == NULL)
        return outcome_failed(MESH_EINVAL, "the process has no snapshot function, so its state would be lost", result);
    if (!process_control_passivate(rt, seen->number))
        return outcome_failed(MESH_EBUSY, "the process is busy, has a deferred reply, or is in a group", result);
    live_log_end(rt, p, "sleep");
    return outcome_node(rt->name, result);
}

enum spawn_outcome admin_sleep(struct functions *f, mesh_term args, mesh_buf *result)
{
    return process_control_dispatch(f, args, process_control_sleep, result);
}

/* The mesh_admin functions look, stop, sleep and activate, which inspect, kill, passivate or start one process; a start
 * lets its `restore` set a tag. The node that serves the id runs them on a helper thread; other nodes redirect to it.
 */
#include <string.h>

#include "actor/inspect/process_scan.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/call/call.h"
#include "actor/runtime/call/result.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/routing/route_pid.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/threads/wait.h"
#include "node/admin/jobs.h"
#include "node/admin/live_process.h"
#include "node/admin/view.h"

#define PROCESS_EXIT_TIMEOUT_NS UINT64_C(3000000000) /* time limit for a process to exit */
#define PROCESS_POLL_NS UINT64_C(10000000)

/* Acts on one process. `seen` describes it, and is NULL if the process is not alive. */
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

/* ---- Live processes ---- */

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

/* ---- Activation ---- */

enum { PROCESS_RETRY_MS = 20, PROCESS_PASSIVATE_MS = 100 };

/* Passivates a process. Returns false if it declines, for example because it has got a message or joined a group. */
static bool process_control_try_passivate(struct runtime *rt, uint64_t number)
{
    struct process_info info;
    for (uint64_t pause_ns = NS_PER_MS / 8; route_inspect(rt, number, &info, NULL); pause_ns *= 2) {
        if (pause_ns > PROCESS_PASSIVATE_MS * NS_PER_MS)
            return false;
        (void)signal_send(rt, number, &(struct signal){.kind = MESSAGE_PASSIVATE, .last_use = info.last_use});
        wait_ns(pause_ns);
    }
    return true;
}

/* Starts a process, and waits until its step is saved. Retries while the shard is moving or the activation is stale.
 * MESH_OK with another node in `owner` is a redirect. The caller releases *started. */
static int process_control_start(struct mesh_node *node, const struct process_argument *p, uint32_t timeout_ms,
                                 char owner[MESH_NAME_SIZE], mesh_result *started)
{
    const uint64_t until_ns = clock_now_ns() + timeout_ms * NS_PER_MS;
    mesh_request request = {.module = p->module.text, .capability = p->capability.text, .id = p->id};
    for (uint64_t now_ns = clock_now_ns(); now_ns < until_ns; now_ns = clock_now_ns()) {
        int rc = view_home(node, p, owner);
        if (rc != MESH_OK || strcmp(owner, node->runtime.name) != 0)
            return rc;
        const struct class *class = view_class(node, request.capability, request.module);
        if (class == NULL || !class->durable)
            return class == NULL ? MESH_ENOMODULE : MESH_ENOTDURABLE;
        request.timeout_ms = (uint32_t)((until_ns - now_ns) / NS_PER_MS) + 1;
        rc = call_start(&node->runtime, &request, 0, 0, started);
        if (rc != MESH_EMOVED && rc != MESH_ENOTSAVED)
            return rc;
        result_release(started);
        wait_ns(PROCESS_RETRY_MS * NS_PER_MS);
    }
    return MESH_ETIMEOUT;
}

enum spawn_outcome admin_activate(struct functions *f, mesh_term args, mesh_buf *result)
{
    struct runtime *rt = &f->node->runtime;
    struct process_argument p;
    char owner[MESH_NAME_SIZE];
    uint32_t timeout_ms;
    mesh_result started = {.held = NULL};
    if (!arguments_process_timeout(args, &p, &timeout_ms))
        return outcome_badarg(result);
    const mesh_store_key key = {p.capability.text, p.module.text, p.id};
    const bool was_running = live_number(rt, &key) != 0;
    const int rc = process_control_start(f->node, &p, timeout_ms, owner, &started);
    enum spawn_outcome outcome;
    if (rc != MESH_OK && rc != MESH_ENOPROCESS) { /* it is no failure if the process was just forgotten */
        outcome = outcome_with_reason(rc, NULL, started.value, result);
    } else if (strcmp(owner, rt->name) != 0) {
        outcome = outcome_node(owner, result);
    } else {
        const bool runs = rc == MESH_OK && (was_running || !process_control_try_passivate(rt, live_number(rt, &key)));
        outcome = OUTCOME_BUILD(result, "{:ok, %{node: ~s, runs: ~o}}", owner, runs);
    }
    result_release(&started);
    return outcome;
}

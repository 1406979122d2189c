/* Starting and stopping a supervisor's children, local or remote.
 *
 * A child is monitored while it stops, because it may have unlinked itself. A remote child is started by an RPC that
 * returns its pid. The supervisor then links to it and identifies it by that pid, because a proxy pid is valid only
 * while the link exists. */
#include "actor/supervisor/supervisor_children.h"

#include <stdlib.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/call/call.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/message/timers.h"
#include "actor/runtime/process/registered.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/task.h"
#include "actor/supervisor/spec.h"
#include "actor/supervisor/supervisor.h"
#include "actor/supervisor/supervisor_start.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"

/* ---- Remote children ---- */

static const uint8_t supervisor_kill_atom[] = {119, 4, 'k', 'i', 'l', 'l'};
static const uint8_t supervisor_shutdown_atom[] = {119, 8, 's', 'h', 'u', 't', 'd', 'o', 'w', 'n'};
static const mesh_term supervisor_kill_reason = {.data = supervisor_kill_atom, .len = sizeof supervisor_kill_atom};
static const mesh_term supervisor_shutdown_reason = {.data = supervisor_shutdown_atom,
                                                     .len = sizeof supervisor_shutdown_atom};

/* Parses the result of a remote start function. For anything but {:ok, Pid} or {:ok, Pid, _}, returns MESH_EINIT with
 * the reason in result->value. */
static int supervisor_parse_start_result(mesh_result *result)
{
    mesh_term reason;
    if (mesh_match(result->value, "{:ok, ~p}", &result->pid) == MESH_OK ||
        mesh_match(result->value, "{:ok, ~p, _}", &result->pid) == MESH_OK)
        return MESH_OK;
    if (mesh_match(result->value, "{:error, ~t}", &reason) == MESH_OK)
        result->value = reason;
    return MESH_EINIT;
}

/* Calls the start function through the peer's `rex` process, as OTP's rpc does. The child gets the peer's group leader,
 * so its output appears there. If the link fails, the child is killed, so that it does not run unsupervised. */
static int supervisor_start_remote(struct mesh_process *self, const struct child_spec *entry, mesh_result *result)
{
    struct runtime *rt = self->runtime;
    LOCAL_BUF(request);
    mesh_term args = mesh_buf_term(&entry->init_arg);
    int rc = args.len > 0 ? mesh_build(&request, "{:call, ~a, ~a, ~t, :user}", entry->module, entry->function, args)
                          : mesh_build(&request, "{:call, ~a, ~a, [], :user}", entry->module, entry->function);
    const struct call_server rex = {
        .name = mesh_str("rex"), .node = mesh_str(entry->node), .message = mesh_buf_term(&request)};
    if (rc == MESH_OK)
        rc = call_server_run(rt, &rex, MESH_NEVER, result);
    if (rc == MESH_OK)
        rc = supervisor_parse_start_result(result);
    if (rc != MESH_OK)
        return rc;
    rc = signal_link(self, &result->pid);
    if (rc != MESH_OK)
        signal_exit(rt, &result->pid, supervisor_kill_reason);
    return rc;
}

/* ---- Starting ---- */

/* Sets the exit reason that the supervisor uses if this failure is part of its initial start. */
static void supervisor_set_failure_reason(struct supervisor *s, const char *id, int rc, mesh_term why)
{
    mesh_buf_clear(&s->reason);
    if (rc == MESH_EINIT && why.data != NULL)
        rc = mesh_build(&s->reason, "{:shutdown, {:failed_to_start_child, ~s, ~t}}", id, why);
    else
        rc = mesh_build(&s->reason, "{:shutdown, {:failed_to_start_child, ~s, ~a}}", id, mesh_error_name(rc));
    if (rc != MESH_OK)
        mesh_buf_clear(&s->reason);
}

/* Skips a failed `init` of a local process, which the runtime has already logged. */
static void supervisor_log_failure(struct runtime *rt, const struct child_spec *entry, int rc, mesh_term why)
{
    char reason[512] = "";
    if (rc == MESH_EINIT && entry->function == NULL)
        return;
    if (rc == MESH_EINIT)
        mesh_inspect_text(why, reason, sizeof reason);
    log_write(&rt->log, MESH_LOG_WARN, "supervised child failed to start", log_bytes("child", mesh_str(entry->id)),
              log_name("error", mesh_str(mesh_error_name(rc))), log_bytes("reason", mesh_str(reason)));
}

static int supervisor_launch_child(struct mesh_process *self, const struct supervisor *s,
                                   const struct child_spec *entry, mesh_result *result)
{
    struct runtime *rt = self->runtime;
    const struct supervisor_names *names = s->spec->names;
    if (entry->name != NULL && registered_find(rt, mesh_str(entry->name)) != 0)
        return MESH_EEXISTS;
    if (entry->global.len > 0 && names->find(rt->owner, mesh_buf_term(&entry->global), &result->pid) == MESH_OK)
        return MESH_EEXISTS;
    if (entry->nested != NULL)
        return supervisor_spawn(rt, entry->id, entry->nested, actor_number(self->actor), result);
    if (entry->function != NULL)
        return supervisor_start_remote(self, entry, result);
    return supervisor_start_process(rt, entry->id, entry->module, mesh_buf_term(&entry->init_arg),
                                    actor_number(self->actor), (mesh_term){0}, result);
}

static void supervisor_record_child(struct runtime *rt, struct supervisor_running *r, const mesh_pid *pid)
{
    r->number = runtime_number(rt, pid);
    if (r->number != 0)
        return;
    r->number = runtime_ref(rt);
    r->remote = must_calloc(1, sizeof *pid);
    *r->remote = *pid;
}

/* Registers the child's local and global names. If another process has taken one since the check, the child is
 * killed. A child that has already ended is no error, because its exit signal follows. */
static int supervisor_register_names(struct runtime *rt, const struct supervisor *s, const struct child_spec *entry,
                                     const mesh_pid *pid)
{
    int rc = MESH_OK;
    if (entry->name != NULL)
        rc = registered_add(rt, mesh_str(entry->name), runtime_number(rt, pid));
    if (rc == MESH_OK && entry->global.len > 0)
        rc = s->spec->names->add(rt->owner, mesh_buf_term(&entry->global), pid, MESH_NEVER);
    if (rc == MESH_OK || rc == MESH_ENOPROCESS)
        return MESH_OK;
    signal_exit(rt, pid, supervisor_kill_reason);
    return rc;
}

void supervisor_kill_child(struct runtime *rt, const struct supervisor *s, uint32_t child)
{
    const struct supervisor_running *r = &s->running[child];
    if (r->remote != NULL)
        signal_exit(rt, r->remote, supervisor_kill_reason);
    else
        signal_send(rt, r->number, &(struct signal){.kind = MESSAGE_EXIT, .code = EXIT_KILL});
}

void supervisor_start_child(struct mesh_process *self, struct supervisor *s, uint32_t child)
{
    struct runtime *rt = self->runtime;
    const struct child_spec *entry = &s->spec->children[child];
    mesh_result result = {.held = NULL};
    const enum helper_kind before = task_set_helper_kind(HELPER_SERVICE); /* an overload must not fail the start */
    int rc = supervisor_launch_child(self, s, entry, &result);
    if (rc == MESH_OK)
        rc = supervisor_register_names(rt, s, entry, &result.pid);
    s->halted = rc == MESH_ESTOPPING;
    if (rc == MESH_OK) {
        supervisor_record_child(rt, &s->running[child], &result.pid);
        supervise_started(&s->core, child);
    } else if (!s->halted) {
        supervisor_log_failure(rt, entry, rc, result.value);
        supervisor_set_failure_reason(s, entry->id, rc, result.value);
        supervise_start_failed(&s->core, child);
    }
    mesh_result_release(&result);
    task_set_helper_kind(before);
    struct worker *w = coroutine_enter();
    coroutine_refill_reserve(w);
    user_begin(w);
}

/* ---- Stopping ---- */

void supervisor_shut_down(struct mesh_process *self, const struct supervisor *s, uint32_t child)
{
    const struct supervisor_running *r = &s->running[child];
    bool supervisor = s->spec->children[child].nested != NULL; /* needs time to stop its own children */
    const struct signal signal = {.kind = MESSAGE_EXIT,
                                  .from = actor_number(self->actor),
                                  .code = supervisor ? EXIT_PLAIN : EXIT_PARENT,
                                  .term = supervisor_shutdown_reason};
    if (r->remote != NULL)
        signal_exit(self->runtime, r->remote, supervisor_shutdown_reason);
    else
        signal_send(self->runtime, r->number, &signal);
}

int supervisor_send_self(struct mesh_process *self, uint32_t delay_ms, const char *tag, uint32_t child, uint64_t number,
                         mesh_timer *timer)
{
    LOCAL_BUF(term);
    int rc = mesh_build(&term, "{~a, ~u, ~u}", tag, (uint64_t)child, number);
    if (rc == MESH_OK && timer != NULL)
        rc = timers_send_unlimited(self->runtime, (struct timers_delay){.ms = delay_ms}, actor_number(self->actor),
                                   mesh_buf_term(&term), timer);
    else if (rc == MESH_OK)
        rc = signal_send(self->runtime, actor_number(self->actor),
                         &(struct signal){.kind = MESSAGE_INFO, .term = mesh_buf_term(&term)});
    return rc;
}

int supervisor_stop_child(struct mesh_process *self, struct supervisor *s, uint32_t child)
{
    struct supervisor_running *r = &s->running[child];
    uint32_t shutdown_ms = s->spec->children[child].shutdown_ms;
    mesh_pid pid;
    mesh_ref ref;
    if (r->remote != NULL)
        pid = *r->remote;
    else
        runtime_pid(self->runtime, r->number, &pid);
    int rc = signal_monitor(self, &pid, &ref);
    if (rc != MESH_OK)
        return rc;
    if (shutdown_ms == MESH_SHUTDOWN_KILL) {
        supervisor_kill_child(self->runtime, s, child);
        return MESH_OK;
    }
    supervisor_shut_down(self, s, child);
    if (shutdown_ms == MESH_NEVER)
        return MESH_OK;
    return supervisor_send_self(self, shutdown_ms, "late", child, r->number, &r->timer);
}

void supervisor_clear_child(struct runtime *rt, struct supervisor_running *r)
{
    timers_cancel(rt, r->timer);
    free(r->remote);
    *r = (struct supervisor_running){.number = 0};
}

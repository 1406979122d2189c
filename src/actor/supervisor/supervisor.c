/* The supervisor process. It traps exits; its handlers feed events to the state machine in supervise.c and execute the
 * resulting steps, which start and stop local or remote children and may suspend.
 *
 * A child is monitored while it stops, because it may have unlinked itself. A remote child is started by an RPC that
 * returns its pid. The supervisor then links to it and identifies it by that pid, because a proxy pid is valid only
 * while the link exists. */
#include "actor/supervisor/supervisor.h"

#include <stdlib.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/call/call.h"
#include "actor/runtime/call/result.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/classes.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/message/timers.h"
#include "actor/runtime/modules.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/process/registered.h"
#include "actor/runtime/routing/epochs.h"
#include "actor/runtime/routing/shard.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/task.h"
#include "actor/supervisor/supervise.h"
#include "actor/supervisor/supervisor_start.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/array.h"
#include "base/util/clock.h"

enum { SUPERVISED_SHARDS = 64 };

struct supervisor_running {
    uint64_t number;  /* the process number, or a unique number for a remote child; 0: not running */
    mesh_pid *remote; /* the pid of a remote child; else NULL */
    mesh_timer timer; /* ends the time that the child has to shut down; zero unless the child is stopping */
};

struct supervisor {
    struct supervise core;
    struct spec *spec;
    struct supervisor_running *running;
    uint64_t parent;         /* the process whose exit signal stops the supervisor, or 0 */
    mesh_from start_caller;  /* the caller that waits for the start; `call` is NULL if there is none */
    mesh_from *stop_callers; /* the callers that wait for the supervisor's end */
    size_t stop_count;
    mesh_buf reason; /* the exit reason */
    bool halted;     /* the node is stopping, or an untrappable exit signal is pending */
};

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
    mesh_term args = entry->init_arg;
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

/* ---- Starting children ---- */

/* Sets the exit reason that the supervisor uses if this failure is part of its initial start. */
static void supervisor_set_failure_reason(struct supervisor *s, const char *id, int rc, mesh_term why)
{
    if (rc == MESH_EINIT && why.data != NULL)
        (void)mesh_build(&s->reason, "{:shutdown, {:failed_to_start_child, ~s, ~t}}", id, why);
    else
        (void)mesh_build(&s->reason, "{:shutdown, {:failed_to_start_child, ~s, ~a}}", id, mesh_error_name(rc));
}

/* Logs a child's failed start, except for a failed `init` of a local process, which the runtime has already logged. */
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
    if (entry->global.len > 0 && names->find(rt->owner, entry->global, &result->pid) == MESH_OK)
        return MESH_EEXISTS;
    if (entry->nested != NULL)
        return supervisor_spawn(rt, entry->id, entry->nested, actor_number(self->actor), result);
    if (entry->function != NULL)
        return supervisor_start_remote(self, entry, result);
    return supervisor_start_process(rt, entry->id, entry->module, entry->init_arg, actor_number(self->actor),
                                    (mesh_term){0}, result);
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
        rc = s->spec->names->add(rt->owner, entry->global, pid, MESH_NEVER);
    if (rc == MESH_OK || rc == MESH_ENOPROCESS)
        return MESH_OK;
    signal_exit(rt, pid, supervisor_kill_reason);
    return rc;
}

static void supervisor_kill_child(struct runtime *rt, const struct supervisor *s, uint32_t child)
{
    const struct supervisor_running *r = &s->running[child];
    if (r->remote != NULL)
        signal_exit(rt, r->remote, supervisor_kill_reason);
    else
        signal_send(rt, r->number, &(struct signal){.kind = MESSAGE_EXIT, .code = EXIT_KILL});
}

/* Starts the child and reports the outcome to s->core. */
static void supervisor_start_child(struct mesh_process *self, struct supervisor *s, uint32_t child)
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
    result_release(&result);
    task_set_helper_kind(before);
    struct worker *w = coroutine_enter();
    coroutine_refill_reserve(w);
    user_begin(w);
}

/* ---- Stopping children ---- */

static void supervisor_shut_down(struct mesh_process *self, const struct supervisor *s, uint32_t child)
{
    const struct supervisor_running *r = &s->running[child];
    /* A nested supervisor needs time to stop its own children. */
    bool supervisor = s->spec->children[child].nested != NULL;
    const struct signal signal = {.kind = MESSAGE_EXIT,
                                  .from = actor_number(self->actor),
                                  .code = supervisor ? EXIT_PLAIN : EXIT_PARENT,
                                  .term = supervisor_shutdown_reason};
    if (r->remote != NULL)
        signal_exit(self->runtime, r->remote, supervisor_shutdown_reason);
    else
        signal_send(self->runtime, r->number, &signal);
}

/* Sends {tag, child, number} to the supervisor itself, after delay_ms if `timer` is not NULL. The calling handler must
 * return any error, which crashes the supervisor. */
static int supervisor_send_self(struct mesh_process *self, uint32_t delay_ms, const char *tag, uint32_t child,
                                uint64_t number, mesh_timer *timer)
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

/* Begins to stop the child; its exit arrives as an info message. The calling handler must return any error. */
static int supervisor_stop_child(struct mesh_process *self, struct supervisor *s, uint32_t child)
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

static void supervisor_clear_child(struct runtime *rt, struct supervisor_running *r)
{
    timers_cancel(rt, r->timer);
    free(r->remote);
    *r = (struct supervisor_running){.number = 0};
}

/* ---- Steps ---- */

static void supervisor_reply(mesh_from *from, mesh_term value)
{
    if (from->call != NULL)
        ticket_answer(*from, value);
    from->call = NULL;
}

static int supervisor_finish(struct mesh_process *self, struct supervisor *s)
{
    if (s->core.why == SUPERVISE_RESTART_LIMIT) {
        mesh_buf_clear(&s->reason);
        log_write(&self->runtime->log, MESH_LOG_ERROR, "supervisor shutting down: too many restarts",
                  log_bytes("id", (mesh_bytes){actor_id(self->actor), self->actor->id_len}));
    }
    int rc = s->reason.len == 0 ? mesh_put_atom(&s->reason, mesh_str("shutdown")) : MESH_OK;
    if (rc == MESH_OK)
        rc = payload_set(&self->reason, self->reason_space, mesh_buf_term(&s->reason));
    if (rc != MESH_OK)
        return rc;
    supervisor_reply(&s->start_caller, mesh_buf_term(&s->reason)); /* any reply but :ok means failure */
    for (size_t i = 0; i < s->stop_count; i++)
        supervisor_reply(&s->stop_callers[i], mesh_constant(":ok"));
    self->requests.stop = true;
    return MESH_OK;
}

/* Executes steps until the state machine waits or ends. */
static int supervisor_run_steps(struct mesh_process *self, struct supervisor *s)
{
    uint32_t child = 0;
    int rc = MESH_OK;
    while (rc == MESH_OK && !s->halted) {
        switch (supervise_next(&s->core, clock_now_ms(), &child)) {
        case SUPERVISE_WAIT:
            return MESH_OK;
        case SUPERVISE_START:
            supervisor_start_child(self, s, child);
            break;
        case SUPERVISE_STOP:
            rc = supervisor_stop_child(self, s, child);
            break;
        case SUPERVISE_RETRY:
            rc = supervisor_send_self(self, 0, "again", child, 0, NULL);
            break;
        case SUPERVISE_READY:
            supervisor_reply(&s->start_caller, mesh_constant(":ok"));
            break;
        case SUPERVISE_END:
            return supervisor_finish(self, s);
        }
    }
    return rc;
}

/* Begins to stop the children. A supervisor that is already ending keeps its reason. */
static int supervisor_end_with(struct mesh_process *self, struct supervisor *s, mesh_term reason)
{
    const int rc = s->core.ending ? MESH_OK : mesh_build(&s->reason, "~t", reason);
    supervise_stop(&s->core);
    return rc ? rc : supervisor_run_steps(self, s);
}

/* ---- The process ---- */

static int supervisor_init(mesh_process *self, void *state, mesh_term init_arg)
{
    struct supervisor *s = state;
    uint64_t number = 0;
    mesh_reader r = mesh_reader_of(init_arg);
    if (mesh_read_uint(&r, &number) == MESH_OK)
        s->spec = supervisor_take_spec(self->runtime, number, &s->parent);
    if (s->spec == NULL) /* the starter has given up */
        return MESH_ECRASHED;
    mesh_trap_exits(self, true);
    mesh_buf_init(&s->reason);
    uint32_t count = s->spec->count;
    struct supervise_child *children = must_calloc(count + 1, sizeof *children);
    s->running = must_calloc(count + 1, sizeof *s->running);
    uint64_t *times = must_calloc(s->spec->max_restarts + 1, sizeof *times);
    for (uint32_t i = 0; i < count; i++)
        children[i].restart = s->spec->children[i].restart;
    supervise_init(&s->core, s->spec->strategy, s->spec->max_restarts, s->spec->period_ms, children, count, times);
    return MESH_OK;
}

static int supervisor_handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct supervisor *s = state;
    if (mesh_match(message, ":begin") == MESH_OK && !s->core.started && s->start_caller.call == NULL) {
        s->start_caller = from;
        return supervisor_run_steps(self, s);
    }
    if (mesh_match(message, ":stop") != MESH_OK) {
        ticket_drop(from);
        return MESH_OK;
    }
    s->stop_callers = array_must_resize(s->stop_callers, s->stop_count, s->stop_count + 1, sizeof from);
    s->stop_callers[s->stop_count++] = from;
    return supervisor_end_with(self, s, mesh_constant(":normal"));
}

static bool supervisor_child_matches(const struct supervisor_running *r, const mesh_pid *pid, uint64_t number)
{
    return r->remote != NULL ? mesh_pid_equal(r->remote, pid) : r->number == number && number != 0;
}

/* Handles the exit of a child or of the parent. Other exits are ignored. */
static int supervisor_on_exit(mesh_process *self, struct supervisor *s, const mesh_pid *pid, mesh_term reason)
{
    uint64_t number = runtime_number(self->runtime, pid);
    for (uint32_t i = 0; i < s->spec->count; i++) {
        if (!supervisor_child_matches(&s->running[i], pid, number))
            continue;
        supervisor_clear_child(self->runtime, &s->running[i]);
        supervise_exited(&s->core, i, process_reason_is_normal(reason));
        return supervisor_run_steps(self, s);
    }
    return number != 0 && number == s->parent ? supervisor_end_with(self, s, reason) : MESH_OK;
}

static int supervisor_handle_info(mesh_process *self, void *state, mesh_term message)
{
    struct supervisor *s = state;
    mesh_pid pid;
    mesh_ref ref;
    mesh_term reason;
    uint64_t child, number;
    if (mesh_match(message, "{:EXIT, ~p, ~t}", &pid, &reason) == MESH_OK ||
        mesh_match(message, "{:DOWN, ~r, :process, ~p, ~t}", &ref, &pid, &reason) == MESH_OK)
        return supervisor_on_exit(self, s, &pid, reason);
    if (mesh_match(message, ":mesh_stop") == MESH_OK)
        return supervisor_end_with(self, s, mesh_constant(":normal"));
    if (mesh_match(message, "{:late, ~u, ~u}", &child, &number) == MESH_OK && child < s->spec->count &&
        number == s->running[child].number)
        supervisor_kill_child(self->runtime, s, (uint32_t)child);
    else if (mesh_match(message, "{:again, ~u, ~u}", &child, &number) == MESH_OK && child < s->spec->count)
        supervise_retry(&s->core, (uint32_t)child);
    return supervisor_run_steps(self, s);
}

/* Shuts down the remaining children, for any exit reason. */
static void supervisor_terminate(mesh_process *self, void *state, mesh_term reason)
{
    struct supervisor *s = state;
    (void)reason;
    for (uint32_t i = s->spec->count; i > 0; i--) {
        struct supervisor_running *r = &s->running[i - 1];
        if (r->number != 0)
            supervisor_shut_down(self, s, i - 1);
        supervisor_clear_child(self->runtime, r);
    }
    mesh_buf_fini(&s->reason);
    free(s->core.children);
    free(s->running);
    free(s->core.times);
    free(s->stop_callers);
    spec_release(s->spec);
}

static const mesh_module supervisor_module = {
    .size = sizeof(mesh_module),
    .name = SUPERVISOR_MODULE,
    .state_size = sizeof(struct supervisor),
    .init = supervisor_init,
    .handle_call = supervisor_handle_call,
    .handle_info = supervisor_handle_info,
    .terminate = supervisor_terminate,
    .idle_timeout_ms = MESH_NEVER,
    .max_mailbox = UINT32_MAX, /* the supervisor's messages to itself must never be refused */
};

/* The capability's shards are guarded (struct local_shard), and only supervisor_start_process passes their epoch to a
 * start. So no other message can start a process in them. */
int supervisor_ensure_capability(struct runtime *rt)
{
    struct capability *cap = NULL;
    pthread_mutex_lock(&rt->supervised_lock);
    int rc = MESH_OK;
    if (atomic_load_explicit(&rt->supervised, memory_order_relaxed) == NULL) {
        modules_add_builtin(rt, &supervisor_module);
        rc = runtime_add_capability(rt, SUPERVISED_CAPABILITY, SUPERVISED_SHARDS, &cap);
        if (rc == MESH_OK) {
            uint64_t epoch = epochs_next(rt);
            for (uint32_t i = 0; i < SUPERVISED_SHARDS; i++) {
                shard_set_guarded(cap, i, true);
                shard_hold(cap, i, epoch);
            }
            cap->supervised = true;
            atomic_store_explicit(&rt->supervised, cap, memory_order_release);
        }
    }
    pthread_mutex_unlock(&rt->supervised_lock);
    return rc;
}

int supervisor_start(struct runtime *rt, const mesh_supervisor *options, const struct supervisor_names *names,
                     mesh_pid *pid)
{
    mesh_result result = {.held = NULL};
    int rc = supervisor_ensure_capability(rt);
    if (rc != MESH_OK)
        return rc;
    struct spec *spec = spec_create(options, names);
    if (spec == NULL)
        return MESH_ENOMEM;
    rc = supervisor_spawn(rt, "supervisor", spec, signal_running(rt), &result);
    if (rc == MESH_OK)
        *pid = result.pid;
    result_release(&result);
    spec_release(spec);
    return rc;
}

int supervisor_start_for_remote_parent(struct runtime *rt, const mesh_pid *parent, const char *module,
                                       mesh_term init_arg, mesh_result *result)
{
    int rc = supervisor_ensure_capability(rt);
    LOCAL_BUF(term);
    if (rc == MESH_OK)
        rc = mesh_put_pid(&term, parent);
    return rc ? rc : supervisor_start_process(rt, module, module, init_arg, 0, mesh_buf_term(&term), result);
}

int supervisor_stop(struct runtime *rt, const mesh_pid *pid, uint32_t timeout_ms)
{
    const struct call_server to = {.number = runtime_number(rt, pid), .pid = pid, .message = mesh_constant(":stop")};
    mesh_result result = {.held = NULL};
    if (to.number == 0)
        return MESH_ENOPROCESS;
    int rc = call_server_run(rt, &to, timeout_ms != 0 ? timeout_ms : MESH_NEVER, &result);
    if (rc == MESH_ETIMEOUT) /* the supervisor skips a call that has expired in its mailbox, so send an info */
        signal_send(rt, to.number, &(struct signal){.kind = MESSAGE_INFO, .term = mesh_constant(":mesh_stop")});
    result_release(&result);
    return rc;
}

/* The supervisor process. It traps exits; its handlers feed events to the state machine in supervise.c and execute the
 * resulting steps through supervisor_children.c. */
#include "actor/supervisor/supervisor.h"

#include <stdlib.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/call/call.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/classes.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/modules.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/routing/epochs.h"
#include "actor/runtime/routing/shard.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/supervisor/spec.h"
#include "actor/supervisor/supervise.h"
#include "actor/supervisor/supervisor_children.h"
#include "actor/supervisor/supervisor_start.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/array.h"
#include "base/util/clock.h"

enum { SUPERVISED_SHARDS = 64 };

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
    s->children = must_calloc(count + 1, sizeof *s->children);
    s->running = must_calloc(count + 1, sizeof *s->running);
    s->times = must_calloc(s->spec->max_restarts + 1, sizeof *s->times);
    for (uint32_t i = 0; i < count; i++)
        s->children[i].restart = s->spec->children[i].restart;
    supervise_init(&s->core, s->spec->strategy, s->spec->max_restarts, s->spec->period_ms, s->children, count,
                   s->times);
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
    free(s->children);
    free(s->running);
    free(s->times);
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
    .max_mailbox = UINT32_MAX, /* its messages to itself must never be refused */
};

/* The shards require a start permit, which only supervisor_start_process has. */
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
    mesh_result_release(&result);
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
    if (rc == MESH_ETIMEOUT) /* a call that has expired in the mailbox is skipped */
        signal_send(rt, to.number, &(struct signal){.kind = MESSAGE_INFO, .term = mesh_constant(":mesh_stop")});
    mesh_result_release(&result);
    return rc;
}

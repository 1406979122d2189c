/* System messages of OTP's sys module, {system, {Pid, Tag}, Request}, which a process answers in mailbox order.
 *
 *   get_state            {ok, Snapshot}, or {ok, no_snapshot} if the module has no snapshot function
 *   get_status           {status, Pid, {module, Module}, [[], running, Pid, [], Misc]}, Misc as for a gen_server
 *   {terminate, Reason}  ok, and the process stops with the reason (GenServer.stop)
 *   mesh_look            {ok, Snapshot, Since}, for node/admin. Since: a durable activation's start in Unix ms, or 0
 *   mesh_bonds           {ok, TrapsExits, Links, Watched, Watchers}: at most SYS_RELATIONS_MAX process numbers each
 *   anything else        {error, {unknown_system_msg, Request}}
 *
 * A failed snapshot gives {error, {callback_failed, {Module, snapshot}, {error, Name}}}. Replacing the state and
 * suspending are not supported. A system message does not count as a use, so it does not delay passivation. */
#include "actor/runtime/process/sys.h"

#include "actor/runtime/actor.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/process/callback.h"
#include "actor/runtime/process/ending.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/term/local_buf.h"
#include "base/term/snapshot.h"

static const char *sys_module_of(const struct mesh_process *self)
{
    return self->actor->class->module->ops.name;
}

/* Encodes the process's snapshot into out, or the atom no_snapshot if its module has no snapshot function. */
static int sys_put_state(struct mesh_process *self, mesh_buf *out)
{
    if (self->actor->class->module->ops.snapshot == NULL)
        return mesh_put_atom(out, mesh_str("no_snapshot"));
    const int rc = callback_snapshot(self->coroutine, out);
    return rc == MESH_OK ? term_check_snapshot(mesh_buf_bytes(out)) : rc;
}

/* Builds the reply to get_status in OTP's format, with charlists as headers, for tools such as observer. */
static int sys_build_status(const struct mesh_process *self, mesh_term state, mesh_buf *out)
{
    mesh_pid pid;
    runtime_pid(self->runtime, actor_number(self->actor), &pid);
    return mesh_build(out,
                      "{:status, ~p, {:module, ~a}, [[], :running, ~p, [], [{:header, 'Status for a process of mesh'}, "
                      "{:data, [{'Status', :running}, {'Parent', ~p}, {'Logged events', []}]}, "
                      "{:data, [{'State', ~t}]}]]}",
                      &pid, sys_module_of(self), &pid, &pid, state);
}

enum { SYS_RELATIONS_MAX = 1000 };

static int sys_put_relations(const struct relation_list *list, mesh_buf *out)
{
    const uint32_t count = list->count < SYS_RELATIONS_MAX ? list->count : SYS_RELATIONS_MAX;
    int rc = mesh_put_list(out, count);
    for (uint32_t i = 0; i < count && rc == MESH_OK; i++)
        rc = mesh_put_uint(out, list->relation[i].pid);
    return rc ? rc : mesh_put_empty(out);
}

static int sys_build_relations(const struct mesh_process *self, mesh_buf *out)
{
    static const struct relations none;
    const struct relations *relations = self->actor->relations != NULL ? self->actor->relations : &none;
    int rc = mesh_put_tuple(out, 5);
    rc = rc ? rc : mesh_put_atom(out, mesh_str("ok"));
    rc = rc ? rc : mesh_put_bool(out, actor_has_flag(self->actor, ACTOR_TRAPS));
    rc = rc ? rc : sys_put_relations(&relations->links, out);
    rc = rc ? rc : sys_put_relations(&relations->watching, out);
    return rc ? rc : sys_put_relations(&relations->watchers, out);
}

enum sys_query { SYS_STATE, SYS_STATUS, SYS_INSPECT };

static int sys_build_state(struct mesh_process *self, enum sys_query query, mesh_buf *out)
{
    LOCAL_BUF(seen);
    const int rc = sys_put_state(self, &seen);
    if (rc != MESH_OK)
        return mesh_build(out, "{:error, {:callback_failed, {~a, :snapshot}, {:error, ~a}}}", sys_module_of(self),
                          mesh_error_name(rc));
    if (query == SYS_STATE)
        return mesh_build(out, "{:ok, ~t}", mesh_buf_term(&seen));
    if (query == SYS_STATUS)
        return sys_build_status(self, mesh_buf_term(&seen), out);
    const struct relations *relations = self->actor->relations;
    return mesh_build(out, "{:ok, ~t, ~u}", mesh_buf_term(&seen),
                      relations != NULL && relations->gate != NULL ? relations->since_ms : 0);
}

/* Handles {terminate, Reason}. The caller of GenServer.stop exits unless it gets :ok. */
static int sys_terminate(struct mesh_process *self, mesh_term reason, mesh_buf *reply)
{
    const char *remedy = ending_check_stop(self);
    if (remedy != NULL)
        return mesh_build(reply, "{:error, ~s}", remedy);
    const int rc = process_set_reason(self, reason);
    self->requests.stop = rc == MESH_OK;
    return rc ? rc : mesh_put_atom(reply, mesh_str("ok"));
}

void sys_handle(struct mesh_process *self, mesh_from from, mesh_term request)
{
    mesh_term reason;
    LOCAL_BUF(reply);
    int rc;
    if (mesh_match(request, ":get_state") == MESH_OK) {
        rc = sys_build_state(self, SYS_STATE, &reply);
    } else if (mesh_match(request, ":get_status") == MESH_OK) {
        rc = sys_build_state(self, SYS_STATUS, &reply);
    } else if (mesh_match(request, ":mesh_look") == MESH_OK) {
        rc = sys_build_state(self, SYS_INSPECT, &reply);
    } else if (mesh_match(request, ":mesh_bonds") == MESH_OK) {
        rc = sys_build_relations(self, &reply);
    } else if (mesh_match(request, "{:terminate, ~t}", &reason) == MESH_OK) {
        rc = sys_terminate(self, reason, &reply);
    } else {
        rc = mesh_build(&reply, "{:error, {:unknown_system_msg, ~t}}", request);
    }
    if (rc == MESH_OK)
        ticket_answer_on(self->runtime, self->coroutine->worker, from, mesh_buf_term(&reply));
    else /* there was no memory for the reply */
        ticket_fail(self->runtime, self->coroutine->worker, from.call, MESH_ENOREPLY, (mesh_term){0});
}

/* The ActorOwner functions, which Elixir Mesh 0.1.4 calls by rpc, with a 5 s timeout, on the node that owns an actor:
 *
 *    Elixir.Mesh.Actors.ActorOwner:call(Id, Payload, Module, Capability[, InitArg])  {ok, Pid, Reply} | {error, Reason}
 *    Elixir.Mesh.Actors.ActorOwner:cast(Id, Payload, Module, Capability[, InitArg])  ok
 *
 * The worker that read the request passes it to the process (incoming_send_to_id), or to the membership if it needs
 * routing. The process is activated on demand and replies directly. Module is looked up without "Elixir.". Errors have
 * the forms of that version:
 *
 *    the process crashes    exit with the reason of two nested GenServer calls (to the owner, then to the process)
 *    init fails             {error, Reason}
 *    unknown module         {error, {undef, Stack}}
 *    unsupported id         {error, {badid, Id, Text}}
 *    no reply within 5 s    exit {timeout, {'Elixir.Mesh.Actors.ActorOwner', call, Arity}}
 *    malformed arguments    badarg
 *    other errors           {error, Name}, the error's name in lower case without MESH_E
 *
 * A rejected cast exits with Name, because {error, _} would crash the caller. */
#include <assert.h>
#include <ctype.h>
#include <stdio.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/call/incoming.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/routing/absent.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/placement/phash2.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/clock.h"
#include "base/util/half_quota.h"
#include "base/util/log/limits.h"
#include "net/otp/spawn.h"
#include "node/admin/arguments.h"
#include "node/core/calls/callables.h"
#include "node/core/calls/request_routing.h"
#include "node/core/membership_view.h"
#include "node/core/node.h"
#include "node/core/rights.h"
#include "node/otp/services.h"

enum { CALL_MS = 5000 };

/* A flag beside the shard in a call's second tag. It says that the target is durable. The bits above it hold the
 * call's cell in the requester's quota. */
#define OWNER_DURABLE (UINT64_C(1) << 32)
enum { OWNER_CELL_SHIFT = 33 };

/* ---- replies ----------------------------------------------------------------------------------------------------- */

/* Encodes the error for a missing start_link. */
static int owner_put_undef(mesh_buf *out, const char *module)
{
    char name[sizeof "Elixir." + MESH_NAME_SIZE];
    snprintf(name, sizeof name, "%s%s", isupper((unsigned char)module[0]) ? "Elixir." : "", module);
    return mesh_build(out, "{:error, {:undef, [{~a, :start_link, 2, []}]}}", mesh_str(name));
}

static int owner_put_error(mesh_buf *out, int error, const char *module, mesh_term reason)
{
    char name[SERVICE_ERROR_SIZE];
    if (error == MESH_ENOMODULE)
        return owner_put_undef(out, module);
    if (error == MESH_EINIT)
        return mesh_build(out, "{:error, ~t}", reason);
    if (error == MESH_EBACKOFF && reason.len > 0 && mesh_match(reason, "nil") != MESH_OK) /* a quarantine's signal */
        return mesh_build(out, "{:error, {~a, ~t}}", service_error(error, name), reason);
    return mesh_build(out, "{:error, ~a}", service_error(error, name));
}

static int owner_put_bad_id(mesh_buf *out, mesh_term id, bool cast)
{
    static const char rule[] = "a C node owns this id, and its ids must be binaries of 1 to 4096 bytes";
    return cast ? mesh_build(out, "{:badid, ~t, ~s}", id, rule)
                : mesh_build(out, "{:error, {:badid, ~t, ~s}}", id, rule);
}

/* Encodes the exit reason of two nested GenServer.call invocations whose target crashed. */
static int owner_put_crash(mesh_buf *out, const struct message *m, uint32_t shard, mesh_term reason)
{
    mesh_pid pid;
    const mesh_term payload = payload_term(&m->body); /* the caller's own term, and so never a frame */
    runtime_pid(m->runtime, m->kind == MESSAGE_CALL ? m->pid : 0, &pid); /* 0: a remote process with an unknown pid */
    return mesh_build(out,
                      "{{~t, {GenServer, :call, [~p, ~t, ~u]}}, {GenServer, :call, [{:via, Registry, "
                      "{ActorOwnerRegistry, ~u}}, ~t, ~u]}}",
                      reason, &pid, payload, (uint32_t)CALL_MS, shard, payload, (uint32_t)CALL_MS);
}

/* Encodes the prefix of {ok, Pid, Reply}. */
static int owner_put_ok(mesh_buf *out, const mesh_pid *pid)
{
    int rc = mesh_put_tuple(out, 3);
    rc = rc ? rc : mesh_put_atom(out, mesh_str("ok"));
    return rc ? rc : mesh_put_pid(out, pid);
}

static const char *owner_module_of(const struct message *m)
{
    const struct class *class = m->class != NULL ? m->class : runtime_class_at(m->runtime, m->class_index);
    return class != NULL ? class->module->ops.name : ""; /* NULL: the capability was retired meanwhile */
}

static void owner_on_done(void *context, const uint64_t tags[2], int error, const mesh_result *result)
{
    struct spawn_requester *requester = context;
    const struct message *m = result->held;
    enum spawn_outcome outcome = error == MESH_ECRASHED ? SPAWN_EXIT : SPAWN_RETURN;
    if ((tags[1] & OWNER_DURABLE) != 0)
        share_quota_release(&requester->durable, (uint16_t)(tags[1] >> OWNER_CELL_SHIFT));
    if (error != MESH_OK)
        stats_note_error_of(m->runtime, NULL, m, error);
    int rc;
    LOCAL_BUF(value);
    if (error == MESH_OK)
        rc = owner_put_ok(&value, &result->pid);
    else if (error == MESH_ECRASHED)
        rc = owner_put_crash(&value, m, (uint32_t)tags[1], result->value);
    else
        rc = owner_put_error(&value, error, owner_module_of(m), result->value);
    if (rc != MESH_OK) { /* out of memory */
        outcome = SPAWN_ERROR;
        mesh_buf_clear(&value);
        (void)mesh_put_atom(&value, mesh_str("system_limit")); /* fits the buffer's inline storage */
    }
    if (error == MESH_OK && rc == MESH_OK)
        requester->answer(requester, tags[0], outcome, mesh_buf_bytes(&value), result->value);
    else
        requester->answer(requester, tags[0], outcome, (mesh_bytes){NULL, 0}, mesh_buf_term(&value));
}

/* ---- requests ---------------------------------------------------------------------------------------------------- */

/* Like runtime_class, but refuses a capability that no node has without waiting for the cluster. */
static int owner_find_class(struct mesh_node *node, struct worker *w, const struct owner_arguments *a,
                            struct class **class)
{
    uint32_t shards;
    int rc = runtime_class_here(&node->runtime, a->module.text, a->capability.text, class);
    if (rc == MESH_OK)
        return rc;
    rc = membership_shards(node->membership, a->capability.text, &shards);
    return rc == MESH_OK ? runtime_class(&node->runtime, w, a->module.text, a->capability.text, class) : rc;
}

/* Whether a term is nil, which is the usual init argument and need not be copied. */
static bool owner_is_nil(mesh_term term)
{
    mesh_reader r = mesh_reader_of(term);
    return term.len > 0 && mesh_read_atom_named(&r, "nil") == MESH_OK;
}

static int owner_serve(struct mesh_node *node, const struct spawn_call *call, const struct owner_arguments *a,
                       bool cast)
{
    if (!rights_may_call(node->rights, call->peer, mesh_str(a->capability.text)))
        return MESH_EDENIED;
    struct worker *w = call->worker;
    const uint64_t now_ns = w != NULL ? worker_clock(w) : clock_now_ns();
    struct incoming_request s = {.id = a->id,
                                 .payload = a->payload,
                                 .init_arg = a->init_arg,
                                 .kind = cast ? MESSAGE_CAST : MESSAGE_CALL,
                                 .via_routing = request_needs_cluster(node->membership, now_ns)};
    if (owner_is_nil(s.init_arg))
        s.init_arg = (mesh_term){NULL, 0, NULL};
    int rc = owner_find_class(node, w, a, &s.class);
    if (rc != MESH_OK)
        return rc;
    const bool durable = !cast && s.class->durable;
    const uint16_t cell = durable ? incoming_cell_of(&node->runtime, s.class) : SHARE_NO_CELL;
    if (durable && !share_quota_acquire(&call->requester->durable, cell, half_quota_of(call->requester->max_calls))) {
        limit_reached(node->runtime.limits, LIMIT_INCOMING_CALLS);
        return stats_note_error(&node->runtime, w, s.class, stats_note_refused(&node->runtime, w, s.class, MESH_EBUSY));
    }
    if (!cast) {
        s.deadline_ns = now_ns + (uint64_t)CALL_MS * 1000000;
        s.done = owner_on_done;
        s.context = call->requester;
        s.tags[0] = call->token;
        s.tags[1] = phash2_range(a->id, MESH_DEFAULT_SHARDS) | (durable ? OWNER_DURABLE : 0) |
                    (uint64_t)cell << OWNER_CELL_SHIFT;
        if (call->requester->limit != NULL)
            call->requester->limit(call->requester, call->token, s.deadline_ns);
    }
    rc = incoming_send_to_id(&node->runtime, w, &s);
    if (rc != MESH_OK)
        stats_note_error(&node->runtime, w, s.class, rc);
    class_release(s.class);
    if (rc != MESH_OK && durable)
        share_quota_release(&call->requester->durable, cell);
    return rc;
}

/* Parses the arguments. On failure sets *outcome and result. Elixir accepts any term as an id, C only binaries. */
static bool owner_parse(const struct spawn_call *call, bool cast, struct owner_arguments *a, mesh_buf *result,
                        enum spawn_outcome *outcome)
{
    struct item_cursor args = items_of(call->args);
    mesh_term id;
    mesh_bytes bytes;
    if (arguments_owner(call->args, a))
        return true;
    *outcome = SPAWN_ERROR;
    if (!items_next(&args, &id) ||
        (mesh_match(id, "~b", &bytes) == MESH_OK && bytes.len > 0 && bytes.len <= MESH_ID_MAX))
        (void)mesh_put_atom(result, mesh_str("badarg"));
    else if (owner_put_bad_id(result, id, cast) == MESH_OK)
        *outcome = cast ? SPAWN_EXIT : SPAWN_RETURN;
    return false;
}

static enum spawn_outcome owner_run_call(void *context, const struct spawn_call *call, mesh_buf *result)
{
    struct owner_arguments a;
    enum spawn_outcome outcome;
    if (!owner_parse(call, false, &a, result, &outcome))
        return outcome;
    int rc = owner_serve(context, call, &a, false);
    if (rc == MESH_OK)
        return SPAWN_LATER;
    (void)owner_put_error(result, rc, a.module.text, (mesh_term){0}); /* small, so it cannot fail */
    return SPAWN_RETURN;
}

static enum spawn_outcome owner_run_cast(void *context, const struct spawn_call *call, mesh_buf *result)
{
    struct owner_arguments a;
    enum spawn_outcome outcome;
    char name[SERVICE_ERROR_SIZE];
    if (!owner_parse(call, true, &a, result, &outcome))
        return outcome;
    int rc = owner_serve(context, call, &a, true);
    (void)mesh_put_atom(result, rc == MESH_OK ? mesh_str("ok") : service_error(rc, name));
    return rc == MESH_OK ? SPAWN_RETURN : SPAWN_EXIT;
}

bool owner_denies(struct mesh_node *node, const struct spawn_function *function, const struct spawn_call *call)
{
    struct owner_arguments a;
    return (function->run == owner_run_call || function->run == owner_run_cast) && arguments_owner(call->args, &a) &&
           !rights_may_call(node->rights, call->peer, mesh_str(a.capability.text));
}

void owner_begin(struct mesh_node *node)
{
    static const char module[] = "Elixir.Mesh.Actors.ActorOwner";
    const struct spawn_function functions[] = {{module, "call", 4, owner_run_call, node},
                                               {module, "call", 5, owner_run_call, node},
                                               {module, "cast", 4, owner_run_cast, node},
                                               {module, "cast", 5, owner_run_cast, node}};
    int rc = spawn_table_add(callables_table(node->callables), functions, sizeof functions / sizeof *functions);
    assert(rc == MESH_OK); /* applications cannot export functions of this module */
    (void)rc;
}

/* Decoder of the exit reasons in which an Elixir Mesh node reports the result of a call or cast. Pure functions. */
#include "node/beam/beam_outcome.h"

#include "base/util/bytes.h"

/* Whether an exit reason is that of a failed GenServer.call. If so, returns the inner reason and the callee. */
static bool beam_outcome_is_call_exit(mesh_term reason, mesh_term *inner, mesh_term *callee)
{
    mesh_bytes module;
    return mesh_match(reason, "{~t, {~a, :call, [~t | _]}}", inner, &module, callee) == MESH_OK &&
           (bytes_equal(module, mesh_str("Elixir.GenServer")) || bytes_equal(module, mesh_str("gen_server")));
}

/* Decodes the exit of the erpc process that called the shard owner. */
static void beam_outcome_read_exit(mesh_term reason, struct beam_outcome *o)
{
    mesh_term inner, callee;
    int calls = 0;
    while (calls < 2 && beam_outcome_is_call_exit(reason, &inner, &callee)) {
        reason = inner;
        calls++;
    }
    o->value = reason;
    /* noproc at depth one means that the owner was absent, because GenServer.call monitors before it sends. At depth
     * two it proves nothing: the actor may have handled the request and then exited with that reason. */
    o->retry = calls == 1 && mesh_match(callee, "{:via, _, _}") == MESH_OK && mesh_match(reason, ":noproc") == MESH_OK;
    if (calls > 0 && mesh_match(reason, ":timeout") == MESH_OK)
        o->error = MESH_ETIMEOUT; /* Elixir Mesh's own 5 s timeout */
}

/* Decodes {error, Reason}. */
static void beam_outcome_read_refusal(mesh_term reason, struct beam_outcome *o)
{
    o->value = reason;
    o->error = MESH_EINIT;
    if (mesh_match(reason, "{:rebalancing, _}") == MESH_OK)
        o->retry = true;
    else if (mesh_match(reason, "{:undef, [{_, :start_link, _, _} | _]}") == MESH_OK ||
             mesh_match(reason, "{:EXIT, {:undef, [{_, :start_link, _, _} | _]}}") == MESH_OK)
        o->error = MESH_ENOMODULE;
}

static void beam_outcome_read_value(mesh_term value, struct beam_outcome *o)
{
    mesh_term reason;
    o->error = MESH_OK;
    if (mesh_match(value, "{:ok, ~t, ~t}", &o->pid, &o->value) == MESH_OK || mesh_match(value, ":ok") == MESH_OK)
        return;
    if (mesh_match(value, "{:error, ~t}", &reason) == MESH_OK) {
        beam_outcome_read_refusal(reason, o);
    } else {
        o->error = MESH_ECRASHED;
        o->value = value;
    }
}

static void beam_outcome_read_error(mesh_term reason, mesh_term stack, struct beam_outcome *o, mesh_buf *space)
{
    if (mesh_match(reason, ":undef") == MESH_OK &&
        mesh_match(stack, "[{:\"Elixir.Mesh.Actors.ActorOwner\", _, _, _} | _]") == MESH_OK)
        o->error = MESH_ENOCAPABILITY; /* the node announced the capability but does not run Mesh */
    else if (mesh_build(space, "{~t, ~t}", reason, stack) == MESH_OK)
        o->value = mesh_buf_term(space);
}

void beam_outcome_read(mesh_term down, struct beam_outcome *o, mesh_buf *space)
{
    mesh_term value, stack;
    *o = (struct beam_outcome){.error = MESH_ECRASHED};
    if (mesh_match(down, "{_, :return, ~t}", &value) == MESH_OK) {
        beam_outcome_read_value(value, o);
    } else if (mesh_match(down, "{_, :exit, ~t}", &value) == MESH_OK) {
        beam_outcome_read_exit(value, o);
    } else if (mesh_match(down, "{_, :error, ~t, ~t}", &value, &stack) == MESH_OK) {
        beam_outcome_read_error(value, stack, o, space);
    } else if (mesh_match(down, "{_, :throw, ~t}", &value) == MESH_OK) {
        if (mesh_build(space, "{:nocatch, ~t}", value) == MESH_OK)
            o->value = mesh_buf_term(space);
    } else {
        o->value = down;
    }
}

/* Encoding and sending of requests, monitors and liveness checks to Elixir Mesh nodes (listed in beam.h).
 *
 * A module name that begins with a capital letter gets the prefix "Elixir.", unless it has it already. Other names are
 * Erlang modules and are sent unchanged. */
#include <string.h>

#include "base/term/local_buf.h"
#include "base/term/nil.h"
#include "net/distribution/codec/control.h"
#include "node/beam/beam_state.h"
#include "node/core/calls/requests.h"
#include "node/core/links.h"
#include "node/core/membership.h"

int beam_write_direct(const struct beams *b, const struct request *q, uint64_t number, mesh_buf *out)
{
    const mesh_term payload = term_or_nil(q->payload);
    if (q->cast) {
        int rc = mesh_put_tuple(out, 2);
        rc = rc == MESH_OK ? mesh_put_atom(out, mesh_str("$gen_cast")) : rc;
        return rc == MESH_OK ? mesh_put_term(out, payload) : rc;
    }
    int rc = mesh_put_tuple(out, 3);
    rc = rc == MESH_OK ? mesh_put_atom(out, mesh_str("$gen_call")) : rc;
    rc = rc == MESH_OK ? mesh_put_tuple(out, 2) : rc;
    rc = rc == MESH_OK ? mesh_put_term(out, mesh_buf_term(&b->self)) : rc;
    rc = rc == MESH_OK ? mesh_put_int(out, (int64_t)beam_short_number(number)) : rc;
    return rc == MESH_OK ? mesh_put_term(out, payload) : rc;
}

/* Encodes the reference that matches the owner's result to a request. */
static int beam_put_request_ref(const struct beams *b, uint64_t number, mesh_buf *out)
{
    return ref_tag_put(out, b->m->runtime, REF_TAG_REQUEST, beam_short_number(number));
}

static mesh_bytes beam_module_atom(mesh_bytes module, char space[MESH_NAME_SIZE])
{
    const mesh_bytes prefix = mesh_str("Elixir.");
    const char first = module.len > 0 ? *(const char *)module.data : '\0';
    bool has = module.len > prefix.len && memcmp(module.data, prefix.data, prefix.len) == 0;
    if (first < 'A' || first > 'Z' || has || module.len + prefix.len >= MESH_NAME_SIZE)
        return module;
    memcpy(space, prefix.data, prefix.len);
    memcpy(space + prefix.len, module.data, module.len);
    return (mesh_bytes){space, prefix.len + module.len};
}

int beam_write_owner(const struct beams *b, const struct request *q, uint64_t number, mesh_buf *out)
{
    char space[MESH_NAME_SIZE];
    LOCAL_BUF(tag);
    int rc = beam_put_request_ref(b, number, &tag);
    if (rc == MESH_OK)
        rc = mesh_build(out, "[~t, :\"Elixir.Mesh.Actors.ActorOwner\", ~a, [~b, ~t, ~a, ~a, ~t]]", mesh_buf_term(&tag),
                        q->cast ? "cast" : "call", q->id, term_or_nil(q->payload), beam_module_atom(q->module, space),
                        q->capability, term_or_nil(q->init_arg));
    return rc == MESH_EINVAL ? MESH_EBADNAME : rc; /* names from a C peer are not validated earlier */
}

/* Sends a control message; `rank` is as in struct send_options. The pid cache and the pending-call table bound the
 * number of forced messages. */
static int beam_send_control(const struct beam_actor *a, const struct control *c, uint8_t rank)
{
    return a->beams->m->transport.ops->send_control(a->link->peer, c, (struct send_options){a->order, .rank = rank});
}

int beam_send_direct(const struct beam_actor *a, mesh_term pid, mesh_term message, struct send_options opts)
{
    const struct control c = {.kind = CONTROL_SEND, .to = pid, .message = message};
    return a->beams->m->transport.ops->send_control(a->link->peer, &c, opts);
}

/* Spawns an erpc process on the peer to call a function. Its DOWN carries the result. */
static int beam_spawn(const struct beam_actor *a, mesh_term tag, mesh_term arguments, uint8_t rank)
{
    static const uint8_t monitor[] = {108, 0, 0, 0, 1, 119, 7, 'm', 'o', 'n', 'i', 't', 'o', 'r', 106};
    const struct control c = {.kind = CONTROL_SPAWN,
                              .from = mesh_buf_term(&a->beams->self),
                              .ref = tag,
                              .leader = mesh_buf_term(&a->beams->leader),
                              .module = mesh_str("erpc"),
                              .function = mesh_str("execute_call"),
                              .arity = 4,
                              .options = {monitor, sizeof monitor, MESH_TERM_SOUND},
                              .message = arguments};
    return beam_send_control(a, &c, rank);
}

int beam_send_owner(const struct beam_actor *a, uint64_t number, mesh_term arguments, uint8_t rank)
{
    LOCAL_BUF(tag);
    int rc = beam_put_request_ref(a->beams, number, &tag);
    return rc ? rc : beam_spawn(a, mesh_buf_term(&tag), arguments, rank);
}

int beam_send_lookup(const struct request *q, uint64_t number)
{
    char space[MESH_NAME_SIZE];
    LOCAL_BUF(tag);
    LOCAL_BUF(arguments);
    int rc = ref_tag_put(&tag, q->actor->beams->m->runtime, REF_TAG_CHECK, number);
    if (rc == MESH_OK)
        rc = mesh_build(&arguments, "[~t, :ets, :lookup, [:\"Elixir.Mesh.Actors.ActorTable\", {~a, ~a, ~b}]]",
                        mesh_buf_term(&tag), q->capability, beam_module_atom(q->module, space), q->id);
    return rc ? rc : beam_spawn(q->actor, mesh_buf_term(&tag), mesh_buf_term(&arguments), SEND_FORCED);
}

int beam_send_check(const struct beam_actor *a, mesh_term pid, uint64_t number)
{
    LOCAL_BUF(tag);
    LOCAL_BUF(arguments);
    int rc = ref_tag_put(&tag, a->beams->m->runtime, REF_TAG_CHECK, number);
    if (rc == MESH_OK)
        rc = mesh_build(&arguments, "[~t, :erlang, :is_process_alive, [~t]]", mesh_buf_term(&tag), pid);
    return rc ? rc : beam_spawn(a, mesh_buf_term(&tag), mesh_buf_term(&arguments), SEND_FORCED);
}

void beam_send_monitor(const struct beam_actor *a, mesh_term pid, uint64_t number, bool end)
{
    LOCAL_BUF(tag);
    int rc = ref_tag_put(&tag, a->beams->m->runtime, REF_TAG_MONITOR, number);
    const struct control c = {.kind = end ? CONTROL_DEMONITOR : CONTROL_MONITOR,
                              .from = mesh_buf_term(&a->beams->self),
                              .to = pid,
                              .ref = mesh_buf_term(&tag)};
    if (rc == MESH_OK)
        rc = beam_send_control(a, &c, SEND_FORCED);
    /* Without the monitor, the actor's exit would go unnoticed until the link ends. */
    if (rc != MESH_OK && rc != MESH_ENOPROCESS)
        a->beams->m->transport.ops->close(a->link->peer);
}

/* The functions of mesh/cpp_support.h for live clients. Only mesh.hpp calls them, so they do not check their arguments.
 */
#include <mesh/cpp_support.h>

#include <mesh/clients.h>
#include <mesh/messages.h>

#include "actor/live/clients.h"
#include "actor/runtime/hazards/diagnosis.h"
#include "base/term/head.h"
#include "base/term/local_buf.h"

bool mesh_cpp_read_client_call(mesh_term message, mesh_cpp_client_call *out)
{
    mesh_client ignored;
    mesh_reader r;
    const bool is_event = clients_open_tuple(message, "event", 4, &r);
    if ((is_event || clients_open_tuple(message, "request", 4, &r)) && mesh_read_term(&r, &out->who) == MESH_OK &&
        mesh_read_binary(&r, &out->name) == MESH_OK) {
        out->kind = is_event ? MESH_CPP_EVENT : MESH_CPP_REQUEST;
        out->payload = clients_last_element(&r);
    } else if (mesh_match(message, "{:join, ~t, ~t}", &out->who, &out->payload) == MESH_OK) {
        out->kind = MESH_CPP_JOIN;
        out->name = mesh_str("join");
    } else {
        return false;
    }
    return mesh_client_read(out->who, &ignored) == MESH_OK;
}

bool mesh_cpp_is_left(mesh_term message)
{
    mesh_term who;
    mesh_client ignored;
    return mesh_match(message, "{:left, ~t}", &who) == MESH_OK && mesh_client_read(who, &ignored) == MESH_OK;
}

/* Maps the result of a reply: it is no error that the caller has timed out. */
static int cpp_replied(int rc)
{
    return rc == MESH_EREPLIED ? MESH_OK : rc;
}

/* Replies {:ok, Value}. If the value is known to be valid, the reply is not validated again. */
static int cpp_accept(mesh_from call, mesh_term value)
{
    LOCAL_BUF(reply);
    const int rc = mesh_build(&reply, "{:ok, ~t}", value);
    if (value.owner == MESH_TERM_SOUND && head_is_shallow(value))
        reply.sound = reply.len;
    return rc ? rc : mesh_reply(call, mesh_buf_term(&reply));
}

int mesh_cpp_reply_to_client(mesh_process *self, const mesh_from *call, int status, mesh_term value)
{
    (void)self;
    if (call == NULL)
        return MESH_OK;
    if (value.len == 0)
        value = mesh_constant("nil");
    if (status == MESH_CPP_ACCEPTS)
        return cpp_replied(cpp_accept(*call, value));
    if (status == 0)
        return cpp_replied(mesh_replyf(*call, "{:error, ~t}", value));
    return cpp_replied(mesh_replyf(*call, "{:error, ~i, ~t}", status, value));
}

int mesh_cpp_reject_client(mesh_process *self, const mesh_from *call, const char *problem)
{
    (void)mesh_read_only(self);
    if (call == NULL)
        return MESH_OK;
    if (problem != NULL)
        return cpp_replied(mesh_replyf(*call, "{:error, 400, %{reason: \"bad_argument\", detail: ~s}}", problem));
    diagnosis_log_unknown_method(self->coroutine);
    return cpp_replied(mesh_replyf(*call, "{:error, 404, %{reason: \"unknown_method\"}}"));
}

/* Finds the method of a typed C actor that a term names. A term that names none goes to the module's own handler, or is
 * rejected. The rules are those of mesh/cpp/typed.hpp and public.hpp. */
#include "actor/runtime/typed/methods.h"

#include <mesh/http.h>
#include <mesh/messages.h>

#include "actor/runtime/actor_module.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/typed/typed_state.h"
#include "base/term/fields/method.h"
#include "base/term/frame/frame.h"
#include "base/term/wire.h"
#include "base/util/bytes.h"

enum {
    METHODS_NONE = INT32_MIN, /* returned instead of an error: the message names no method. A method may return -1 */
};

/* ---- Finding the method of a term. These return METHODS_NONE if there is none ---- */

static const mesh_module *methods_module(const mesh_process *self)
{
    return &actor_module(self->actor)->declared;
}

static int methods_dispatch(const struct methods_call *call, bool takes_string)
{
    struct method_message opened;
    const mesh_method *method = method_open_message(call->message, takes_string, &opened)
                                    ? method_find(methods_module(call->self)->methods, opened.name)
                                    : NULL;
    return method != NULL ? methods_invoke(call, method, &opened) : METHODS_NONE;
}

/* Dispatches a live client's call. The method must take a client first; `join` and `left` cannot be called by name. */
static int methods_dispatch_public(const struct methods_call *call)
{
    const mesh_cpp_client_call *client = call->client;
    const mesh_method *method = method_find(methods_module(call->self)->methods, client->name);
    const mesh_field *first = method != NULL ? method_type_of(method)->parameters : NULL;
    const bool is_reserved = bytes_equal_text(client->name, "join") || bytes_equal_text(client->name, "left");
    if (first == NULL || !method_is_client(first) || (is_reserved && client->kind != MESH_CPP_JOIN) ||
        (client->kind == MESH_CPP_REQUEST && first->kind != MESH_FIELD_REQUESTER_))
        return METHODS_NONE;
    return methods_invoke(call, method, NULL);
}

/* Whether a message is a live client's call. Its first bytes rule out most other messages: a client's call is a tuple
 * of 3 or 4 elements that begins with an atom and a map. */
static bool methods_is_of_client(const mesh_process *self, mesh_term message, mesh_cpp_client_call *out)
{
    return message.len > 16 && (message.data[1] == 3 || message.data[1] == 4) && message.data[3] <= 7 &&
           message.data[4 + message.data[3]] == TAG_MAP && self->runtime->clients.read_call(message, out);
}

/* ---- The handlers ---- */

/* Converts *message to a term if it is a frame. Returns false without memory. */
static bool methods_make_term(const mesh_process *self, mesh_term *message)
{
    if (frame_is(*message))
        *message = mesh_cpp_message_term(self);
    return message->len > 0;
}

OFF_PATH int methods_call_with_term(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    if (!methods_make_term(self, &message))
        return MESH_ENOMEM;
    mesh_cpp_client_call client;
    const bool is_public = methods_is_of_client(self, message, &client);
    const struct methods_call call = {self, state, &from, message, is_public ? &client : NULL};
    const int rc = is_public ? methods_dispatch_public(&call) : methods_dispatch(&call, true);
    if (rc != METHODS_NONE)
        return rc;
    if (methods_module(self)->handle_call != NULL)
        return typed_state_handle_call(self, state, from, message);
    return is_public || self->runtime->clients.read_hook_request(message, &(mesh_hook_request){0})
               ? mesh_cpp_reject_client(self, &from, NULL)
               : mesh_cpp_reject(self, &from, message, NULL);
}

OFF_PATH int methods_cast_with_term(mesh_process *self, void *state, mesh_term message)
{
    if (!methods_make_term(self, &message))
        return MESH_ENOMEM;
    const int rc = methods_dispatch(&(struct methods_call){.self = self, .state = state, .message = message}, true);
    return rc != METHODS_NONE                          ? rc
           : methods_module(self)->handle_cast != NULL ? typed_state_handle_cast(self, state, message)
                                                       : mesh_cpp_reject(self, NULL, message, NULL);
}

/* If the module has its own handle_info, a string never names a method: it is data, which a user may have written. */
OFF_PATH int methods_info_with_term(mesh_process *self, void *state, mesh_term info)
{
    if (!methods_make_term(self, &info))
        return MESH_ENOMEM;
    const bool has_handler = methods_module(self)->handle_info != NULL;
    struct methods_call call = {.self = self, .state = state, .message = info};
    const bool is_saved = mesh_attempt(self) != 0;
    const bool is_reminder = is_saved && mesh_match(info, "{:reminder, _, _, _, ~t}", &call.message) == MESH_OK;
    const int rc = is_saved && !is_reminder ? METHODS_NONE : methods_dispatch(&call, !has_handler);
    if (rc != METHODS_NONE)
        return rc;
    if (has_handler)
        return typed_state_handle_info(self, state, info);
    return self->runtime->clients.is_left(info) ? MESH_OK : mesh_cpp_reject(self, NULL, call.message, NULL);
}

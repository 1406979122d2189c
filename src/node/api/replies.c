/* Decides what a reply means to a typed caller, in C and in C++, unless it is simply the method's result.
 *
 * A typed method replies with its bare result, whereas a GenServer wraps it in {:ok, value} and declines in many ways.
 * A caller first reads the reply as the result, so a type that has such a form keeps it, and a usual call never gets
 * here. That leaves two cases which the term alone cannot decide:
 *
 *    the caller expects    a typed method                           a GenServer or a plain module
 *    no result             may have gained one, which is ignored    must reply :ok, nil or {:ok, _}
 *    any term or atom      may return :error as its result          refuses with :error
 *
 * A reply does not say which of them has sent it, and nodes of the previous release could not add that. So the caller
 * asks its own node. This runs in the caller, which may be a completion callback, and never suspends. */
#include <mesh/cpp_support.h>

#include "actor/runtime/actor_module.h"
#include "actor/runtime/call/result.h"
#include "actor/runtime/classes.h"
#include "actor/runtime/message/message.h"
#include "base/term/reply_form.h"
#include "base/util/container_of.h"
#include "node/core/membership.h"
#include "node/core/node.h"

/* Whether a reply is from a BEAM node, or from a module that is plain on this node. A node whose link has just ended
 * counts as a BEAM node, so that the call fails in case of doubt. A module that only other C nodes serve counts as
 * typed. */
static bool replies_is_untyped(const mesh_result *reply)
{
    const struct message *m = result_message(reply);
    if (m == NULL || reply->pid.number == 0) /* the program has made the result from a term */
        return false;
    const struct class *class = runtime_class_at(m->runtime, m->class_index);
    if (class != NULL && !module_has_typed_methods(module_serving(class->module)))
        return true;
    if (runtime_number(m->runtime, &reply->pid) != 0)
        return false;
    struct membership *cluster = container_of(m->runtime, struct mesh_node, runtime)->membership;
    return cluster == NULL || !membership_has_peer(cluster, membership_hash_node(reply->pid.node, reply->pid.creation));
}

int mesh_cpp_open_reply(const mesh_result *reply, int misfit, mesh_term *content)
{
    const struct reply_form form = reply_form_of(reply->value);
    const bool is_error = reply_form_is_error(&form);
    *content = form.content;
    if (misfit == MESH_CPP_FOR_ANY || misfit == MESH_CPP_FOR_C_TERM) {
        if (is_error && ((misfit == MESH_CPP_FOR_C_TERM && form.arity == 2) || replies_is_untyped(reply)))
            return MESH_EREFUSED;
        *content = reply->value;
        return MESH_OK;
    }
    if (is_error)
        return MESH_EREFUSED;
    if (reply_form_has_value(&form))
        return MESH_OK;
    if (misfit != MESH_CPP_FOR_VOID)
        return misfit;
    return reply_form_is_done(&form) || !replies_is_untyped(reply) ? MESH_OK : MESH_ENOMATCH;
}

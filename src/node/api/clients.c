/* The functions for live clients, mainly of mesh/clients.h and mesh/endpoint.h. They validate their arguments and
 * forward to src/actor/live. */
#include <mesh/clients.h>
#include <mesh/cpp_support.h>
#include <mesh/endpoint.h>
#include <mesh/fields.h>
#include <mesh/pattern.h>

#include "actor/durable/keys/keys.h"
#include "actor/live/audience.h"
#include "actor/live/clients.h"
#include "actor/live/endpoint.h"
#include "actor/live/join_data.h"
#include "actor/live/serve.h"
#include "actor/runtime/call/call.h"
#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/process/callback.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/typed/scratch.h"
#include "base/json/convert_typed_read.h"
#include "base/schema/type_graph.h"
#include "base/term/local_buf.h"
#include "base/term/nil.h"
#include "node/api/check.h"
#include "node/core/node.h"

static int api_clients_check_event(struct runtime *rt, const char *function, mesh_bytes name, mesh_term payload)
{
    return clients_is_event_name(name) ? check_term_argument(rt, function, "payload", payload) : MESH_EBADNAME;
}

/* Checks an event that a process sends. */
static int api_clients_check_sent(const mesh_process *self, const char *function, mesh_bytes name, mesh_term payload)
{
    struct runtime *rt = self->runtime;
    const int rc = api_clients_check_event(rt, function, name, payload);
    if (rc == MESH_OK && rt->options.guard_states)
        serve_check_payload(rt, self->actor->class, "event", name, term_or_nil(payload));
    return diagnosis_result(function, rc);
}

/* ---- In handlers ---- */

int mesh_client_read(mesh_term term, mesh_client *client)
{
    return client == NULL ? MESH_EINVAL : term.data == NULL ? MESH_ENOMATCH : clients_read_client(term, client);
}

int mesh_clients(mesh_process *self, mesh_client *clients, size_t max, size_t *count)
{
    if (check_is_foreign(self, __func__))
        return MESH_ECONTEXT;
    if (self == NULL || count == NULL || (clients == NULL && max > 0))
        return MESH_EINVAL;
    *count = audience_list(self, clients, max);
    return MESH_OK;
}

int mesh_client_find(mesh_process *self, uint64_t id, mesh_client *client)
{
    if (check_is_foreign(self, __func__))
        return MESH_ECONTEXT;
    if (self == NULL || client == NULL)
        return MESH_EINVAL;
    const struct audience_client *found = audience_find(self->actor, id);
    return found != NULL ? clients_read_client(audience_term_of(found), client) : MESH_ENOPROCESS;
}

int mesh_broadcast(mesh_process *self, const char *name, mesh_term payload)
{
    if (check_is_foreign(self, __func__))
        return MESH_ECONTEXT;
    if (self == NULL || name == NULL)
        return scratch_note_effect(MESH_EINVAL);
    const int rc = api_clients_check_sent(self, "mesh_broadcast", mesh_str(name), payload);
    return scratch_note_effect(rc == MESH_OK && callback_may(self, OPERATION_SEND_EVENT)
                                   ? audience_broadcast(self, mesh_str(name), term_or_nil(payload))
                                   : rc);
}

int mesh_client_send(mesh_process *self, uint64_t id, const char *name, mesh_term payload)
{
    if (check_is_foreign(self, __func__))
        return MESH_ECONTEXT;
    if (self == NULL || name == NULL)
        return scratch_note_effect(MESH_EINVAL);
    const int rc = api_clients_check_sent(self, "mesh_client_send", mesh_str(name), payload);
    return scratch_note_send(rc == MESH_OK && callback_may(self, OPERATION_SEND_EVENT)
                                 ? audience_send(self, id, mesh_str(name), term_or_nil(payload))
                                 : rc);
}

int mesh_client_eject(mesh_process *self, uint64_t id)
{
    if (check_is_foreign(self, __func__))
        return MESH_ECONTEXT;
    if (self == NULL)
        return MESH_EINVAL;
    return callback_may(self, OPERATION_RELATE) ? audience_eject(self, id) : MESH_OK;
}

static int api_clients_attach(mesh_process *self, uint64_t id, enum join_data_kind kind, mesh_term term)
{
    if (check_is_foreign(self, kind == JOIN_DATA_PRIVATE ? "mesh_client_set_data" : "mesh_client_set_presence"))
        return MESH_ECONTEXT;
    if (self == NULL)
        return MESH_EINVAL;
    return callback_may(self, OPERATION_RELATE) ? join_data_set(self, id, kind, term) : MESH_OK;
}

int mesh_client_set_data(mesh_process *self, uint64_t id, mesh_term data)
{
    return api_clients_attach(self, id, JOIN_DATA_PRIVATE, data);
}

int mesh_client_set_presence(mesh_process *self, uint64_t id, mesh_term metadata)
{
    return api_clients_attach(self, id, JOIN_DATA_PRESENCE, metadata);
}

static int api_clients_read_attached(mesh_process *self, uint64_t id, enum join_data_kind kind, mesh_term *term)
{
    if (check_is_foreign(self, kind == JOIN_DATA_PRIVATE ? "mesh_client_data" : "mesh_client_presence"))
        return MESH_ECONTEXT;
    if (self == NULL || term == NULL)
        return MESH_EINVAL;
    const struct audience_client *found = audience_find_any(self->actor, id);
    if (found == NULL)
        return MESH_ENOPROCESS;
    *term = term_or_nil(join_data_get(found, kind));
    return MESH_OK;
}

int mesh_client_data(mesh_process *self, uint64_t id, mesh_term *data)
{
    return api_clients_read_attached(self, id, JOIN_DATA_PRIVATE, data);
}

int mesh_client_presence(mesh_process *self, uint64_t id, mesh_term *metadata)
{
    return api_clients_read_attached(self, id, JOIN_DATA_PRESENCE, metadata);
}

/* ---- Payloads ----
 *
 * They are read by the mapping of typed routes (base/json/convert_typed_read.h), in a handler.
 *
 * A payload comes here only after the codecs or the field table have refused it as it stands. So most calls pay
 * nothing, and the types are derived each time instead of being cached for each version of a module. */

int mesh_cpp_convert_payload(const mesh_shape *method, mesh_term payload, mesh_buf *out, mesh_reason *why)
{
    return type_graph_convert_payload(TYPE_GRAPH_SHAPE, method, payload, out, why);
}

bool mesh_cpp_unwrap_payload(mesh_term payload, mesh_term *value)
{
    return convert_typed_unwrap(payload, value);
}

int mesh_payload_read(mesh_term payload, mesh_arg value, mesh_reason *why)
{
    mesh_reason ignored;
    mesh_term argument;
    int rc = mesh_struct_read(payload, value, why);
    if (rc != MESH_ENOMATCH || mesh_term_check(payload.data, payload.len, NULL, NULL) != MESH_OK)
        return rc;
    const mesh_method method = MESH_METHOD("", value.as.object.fields, NULL);
    LOCAL_BUF(arguments);
    rc = type_graph_convert_payload(TYPE_GRAPH_METHOD, &method, payload, &arguments, why != NULL ? why : &ignored);
    rc = rc ? rc : mesh_match(mesh_buf_term(&arguments), "{~t}", &argument);
    return rc ? rc : mesh_struct_read(argument, value, why);
}

/* ---- In gateways ---- */

int mesh_endpoint_open(mesh_node *node, const mesh_endpoint_options *options, mesh_endpoint **endpoint)
{
    if (!is_live(node) || options == NULL || endpoint == NULL || options->size != sizeof *options ||
        options->joined == NULL || options->broadcast == NULL || options->message == NULL || options->ended == NULL ||
        options->emptied == NULL)
        return check_error(node);
    return coroutine_here() != NULL ? MESH_ECONTEXT : endpoint_open(&node->runtime, options, NULL, endpoint);
}

void mesh_endpoint_close(mesh_endpoint *endpoint)
{
    if (endpoint != NULL)
        endpoint_close(endpoint);
}

static int api_clients_check_call(mesh_node *node, const char *function, const mesh_request *to,
                                  const mesh_identity *who)
{
    struct term_fault fault;
    int rc = check_request(node, function, to, &fault);
    if (rc != MESH_OK)
        return rc;
    if (who == NULL || (who->subject.data == NULL && who->subject.len > 0))
        return MESH_EINVAL;
    rc = check_term_argument(&node->runtime, function, "claims", who->claims);
    if (rc == MESH_OK && who->claims.data != NULL && mesh_match(who->claims, "%{}") != MESH_OK)
        return MESH_EINVAL;
    rc = rc == MESH_OK ? check_name(to->capability) : rc;
    return rc == MESH_OK ? check_module_name(to->module) : rc;
}

int mesh_endpoint_join(mesh_endpoint *endpoint, const mesh_request *to, const mesh_identity *who, void *client,
                       mesh_join **join)
{
    if (endpoint == NULL || join == NULL)
        return MESH_EINVAL;
    const int rc = api_clients_check_call(endpoint->runtime->owner, "mesh_endpoint_join", to, who);
    return rc == MESH_OK ? endpoint_join(endpoint, to, who, client, join) : rc;
}

void mesh_endpoint_leave(mesh_join *join)
{
    if (join != NULL)
        endpoint_leave(join);
}

int mesh_endpoint_push(mesh_join *join, mesh_bytes name, mesh_term payload, uint32_t timeout_ms, mesh_done_fn done,
                       void *context)
{
    if (join == NULL || done == NULL)
        return MESH_EINVAL;
    const int rc = api_clients_check_event(endpoint_of(join)->runtime, "mesh_endpoint_push", name, payload);
    return rc == MESH_OK ? endpoint_push(join, name, term_or_nil(payload), timeout_ms, done, context) : rc;
}

int mesh_public_request(mesh_node *node, const mesh_request *to, const mesh_identity *who, mesh_bytes name,
                        mesh_bytes key, mesh_done_fn done, void *context)
{
    int rc = api_clients_check_call(node, "mesh_public_request", to, who);
    rc = rc == MESH_OK ? api_clients_check_event(&node->runtime, "mesh_public_request", name, (mesh_term){0}) : rc;
    if (rc != MESH_OK)
        return rc;
    if (done == NULL || (key.len > 0 && key.data == NULL))
        return MESH_EINVAL;
    struct keys_request made;
    rc = clients_make_request(&node->runtime, to, who, name, key, &made);
    if (rc == MESH_OK)
        rc = call_async(&node->runtime, &made.request, done, context);
    mesh_buf_fini(&made.body);
    return rc == MESH_EMOVED ? MESH_ENOCAPABILITY : rc;
}

mesh_outcome mesh_outcome_of(int error, const mesh_result *result)
{
    if (error != MESH_OK || result == NULL)
        return (mesh_outcome){.error = error != MESH_OK ? error : MESH_EINVAL, .value = term_nil()};
    return clients_read_outcome(term_or_nil(result->value));
}

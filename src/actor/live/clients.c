/* A node's state for live clients, and the terms that endpoints and processes share: see clients.h. */
#include "actor/live/clients.h"

#include <string.h>

#include "actor/durable/keys/keys.h"
#include "actor/live/audience.h"
#include "actor/live/endpoint.h"
#include "actor/live/hook_terms.h"
#include "actor/live/join_data.h"
#include "actor/live/presence.h"
#include "actor/live/serve.h"
#include "actor/live/turns.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/runtime.h"
#include "base/term/head.h"
#include "base/term/local_buf.h"
#include "base/term/nil.h"
#include "base/util/bytes.h"
#include "base/util/utf8.h"

enum { CLIENTS_WRAPPING = 8 }; /* the levels and elements that a message adds to a term */

static enum fate clients_handle(struct coroutine *c, struct actor *a, struct message *m)
{
    if (clients_is_endpoint(a->class))
        return endpoint_handle(c, a, m);
    if (m->code == CLIENTS_TICK && actor_has_clients(a))
        presence_on_tick(c);
    return serve_handle(c, a, m);
}

static void clients_on_reload(struct coroutine *c, bool has_switched)
{
    join_data_on_reload(c, has_switched);
    presence_on_reload(c);
}

void clients_init(struct clients *clients, struct runtime *rt)
{
    *clients = (struct clients){.max_clients = CLIENTS_MAX, .max_unanswered = CLIENTS_UNANSWERED_MAX};
    list_init(&clients->endpoints);
    rt->clients = (struct client_hooks){.may_queue = turns_may_queue,
                                        .is_endpoint = clients_is_endpoint,
                                        .tenant = turns_tenant,
                                        .handle = clients_handle,
                                        .on_reload = clients_on_reload,
                                        .read_call = mesh_cpp_read_client_call,
                                        .is_left = mesh_cpp_is_left,
                                        .read_hook_request = hook_terms_read_request,
                                        .on_exit = audience_destroy,
                                        .context = clients};
    serve_install_hooks(rt);
}

struct clients *clients_of(const struct runtime *rt)
{
    return rt->clients.context;
}

void clients_read_stats(const struct clients *clients, mesh_stats *stats)
{
    stats->clients = atomic_load_explicit(&clients->joins, memory_order_relaxed);
    stats->client_messages = atomic_load_explicit(&clients->messages, memory_order_relaxed);
    stats->lost_joins = atomic_load_explicit(&clients->lost, memory_order_relaxed);
}

bool clients_is_endpoint(const struct class *class)
{
    return class->capability->supervised && bytes_equal_text(class->module_name, ENDPOINT_MODULE);
}

uint64_t clients_count_user_processes(struct runtime *rt)
{
    const uint64_t own = atomic_load_explicit(&clients_of(rt)->running_endpoints, memory_order_relaxed);
    const uint64_t live = runtime_live(rt);
    return live > own ? live - own : 0;
}

/* ---- Terms ---- */

int clients_put_client(mesh_buf *out, uint64_t id, const mesh_identity *who)
{
    const mesh_term claims = who->claims.data != NULL ? who->claims : mesh_constant("%{}");
    if (who->subject.len == 0)
        return mesh_build(out, "%{id: ~u, subject: nil, claims: ~t}", id, claims);
    return mesh_build(out, "%{id: ~u, subject: ~b, claims: ~t}", id, who->subject, claims);
}

/* The prefixes "phx_" and "chan_reply_" are reserved by Phoenix's protocol and clients. */
bool clients_is_event_name(mesh_bytes name)
{
    size_t characters;
    return name.data != NULL && name.len > 0 && name.len <= MESH_EVENT_MAX &&
           utf8_count(name.data, name.len, &characters) && !bytes_have_prefix(name, "phx_") &&
           !bytes_have_prefix(name, "chan_reply_");
}

/* Adds an idempotency key to a public request. The stored key is a NUL, the subject's length, the subject and the
 * client's key. No HTTP header can have that form, and no two subjects share a stored key. */
static int clients_add_key(mesh_request request, mesh_bytes subject, mesh_bytes key, struct keys_request *made)
{
    uint8_t scoped[MESH_KEY_MAX] = {0, (uint8_t)subject.len};
    if (subject.len == 0 || key.len > MESH_PUBLIC_KEY_MAX || subject.len > MESH_PUBLIC_KEY_MAX - key.len)
        return MESH_EINVAL;
    key = keys_bare(key);
    memcpy(scoped + 2, subject.data, subject.len);
    memcpy(scoped + 2 + subject.len, key.data, key.len);
    return keys_make_request(&request, (mesh_bytes){scoped, 2 + subject.len + key.len}, made);
}

int clients_make_request(const struct runtime *rt, const mesh_request *to, const mesh_identity *who, mesh_bytes name,
                         mesh_bytes key, struct keys_request *made)
{
    LOCAL_BUF(client);
    LOCAL_BUF(unkeyed);
    mesh_buf *body = key.len > 0 ? &unkeyed : &made->body;
    mesh_buf_init(&made->body);
    int rc = clients_put_client(&client, 0, who);
    if (rc == MESH_OK)
        rc = mesh_build(body, "{:request, ~t, ~b, ~t}", mesh_buf_term(&client), name, term_or_nil(to->payload));
    made->request = *to;
    made->request.payload = mesh_buf_term(body);
    message_set_guarantee(&made->request, MESSAGE_ONCE_NONE);
    if (rc == MESH_OK)
        rc = clients_check_size(rt, made->request.payload);
    if (rc == MESH_OK && key.len > 0)
        rc = clients_add_key(made->request, who->subject, key, made);
    message_mark_from_client(&made->request);
    return rc;
}

int clients_read_client(mesh_term term, mesh_client *client)
{
    mesh_client read = {.subject = {"", 0}};
    mesh_term subject;
    if (mesh_match(term, "%{id: ~u, subject: ~t, claims: ~t}", &read.id, &subject, &read.claims) != MESH_OK ||
        (mesh_match(subject, "~b", &read.subject) != MESH_OK && mesh_match(subject, "nil") != MESH_OK))
        return MESH_ENOMATCH;
    *client = read;
    return MESH_OK;
}

bool clients_open_tuple(mesh_term term, const char *tag, uint32_t arity, mesh_reader *r)
{
    uint32_t found;
    *r = mesh_reader_of(term);
    return mesh_read_tuple(r, &found) == MESH_OK && found == arity && mesh_read_atom_named(r, tag) == MESH_OK;
}

bool clients_is_acceptance(mesh_term reply, mesh_term *value)
{
    mesh_reader r;
    if (!clients_open_tuple(reply, "ok", 2, &r))
        return false;
    *value = clients_last_element(&r);
    return true;
}

mesh_outcome clients_read_outcome(mesh_term reply)
{
    mesh_outcome outcome = {.value = term_nil()};
    mesh_term status;
    uint16_t number = 0;
    if (clients_is_acceptance(reply, &outcome.value) || mesh_match(reply, ":ok") == MESH_OK)
        return outcome;
    if (mesh_match(reply, "{:error, ~t, ~t}", &status, &outcome.value) == MESH_OK) {
        outcome.refused = true;
        if (mesh_match(status, "~u", &number) == MESH_OK && number >= 400 && number <= 599)
            outcome.status = number;
        return outcome;
    }
    outcome.refused =
        mesh_match(reply, "{:error, ~t}", &outcome.value) == MESH_OK || mesh_match(reply, ":error") == MESH_OK;
    if (!outcome.refused)
        outcome.value = reply;
    return outcome;
}

int clients_check_size(const struct runtime *rt, mesh_term term)
{
    const mesh_limits limits = {.bytes = rt->options.max_message,
                                .depth = MESH_TERM_MAX_DEPTH - CLIENTS_WRAPPING,
                                .elements = MESH_TERM_MAX_ELEMENTS - CLIENTS_WRAPPING};
    if (term.len <= limits.bytes &&
        (term.len / 2 < limits.depth /* a level takes two bytes */ || head_is_shallow(term)))
        return MESH_OK;
    return mesh_term_check(term.data, term.len, &limits, NULL);
}

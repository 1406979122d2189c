/* The clients and hooks of mesh_test.h. Each client has an endpoint of its own, and keeps what it hears as text. */
#include <mesh/endpoint.h>
#include <mesh_test.h>

#include <stdlib.h>
#include <string.h>

#include "actor/live/presence.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/defs/defaults.h"
#include "base/util/threads/wait.h"
#include "node/api/check.h"
#include "node/core/node.h"
#include "node/testkit/world.h"

enum { TEST_POLL_NS = 1000000000 };

struct mesh_test_client {
    struct world_cleanup cleanup; /* must be first */
    struct world *world;
    mesh_node *node;
    mesh_endpoint *endpoint;
    char *subject;
    mesh_buf claims;
    mesh_join *join;
    bool is_open; /* the join has not ended */
    bool waits;   /* the client waits for the outcome of a join or a call */
    mesh_buf outcome;
    mesh_buf heard;   /* the events and endings as texts, each with its NUL */
    size_t read;      /* the bytes of `heard` that the test has read */
    mesh_buf present; /* a sequence of {key, meta}, in the order of their keys and then of their arrival */
};

static void test_require(const mesh_test_client *c, int rc)
{
    if (rc != MESH_OK)
        world_fail(c->world, "a test's client", mesh_strerror(rc));
}

/* Appends a term as text. `built` is the result of building the term. */
static void test_append_text(mesh_test_client *c, mesh_buf *to, int built, const mesh_buf *term)
{
    LOCAL_BUF(text);
    test_require(c, built);
    test_require(c, mesh_inspect(mesh_buf_term(term), &text));
    test_require(c, mesh_buf_append(to, text.data, text.len + 1));
}

static void test_set_outcome(mesh_test_client *c, const mesh_outcome *outcome)
{
    const char *error = mesh_error_name(outcome->error);
    LOCAL_BUF(term);
    mesh_buf_clear(&c->outcome);
    c->waits = false;
    if (outcome->error != MESH_OK)
        test_require(c, mesh_buf_append(&c->outcome, error, strlen(error) + 1));
    else if (outcome->status != 0)
        test_append_text(c, &c->outcome, mesh_build(&term, "{:error, ~u, ~t}", outcome->status, outcome->value), &term);
    else
        test_append_text(c, &c->outcome,
                         mesh_build(&term, "{~a, ~t}", outcome->refused ? "error" : "ok", outcome->value), &term);
}

/* ---- Presence ---- */

/* Removes the entry with the phx_ref of meta, and adds meta if it joins. */
static void test_change_presence(mesh_test_client *c, mesh_bytes key, mesh_term meta, bool joins)
{
    mesh_reader r = mesh_reader_of(mesh_buf_term(&c->present));
    mesh_bytes ref, other_key, other_ref;
    mesh_term other;
    LOCAL_BUF(before);
    LOCAL_BUF(entry);
    LOCAL_BUF(after);
    if (mesh_match(meta, "%{phx_ref: ~b}", &ref) != MESH_OK)
        return;
    while (mesh_read_term(&r, &other) == MESH_OK)
        if (mesh_match(other, "{~b, %{phx_ref: ~b}}", &other_key, &other_ref) == MESH_OK &&
            !bytes_equal(ref, other_ref))
            test_require(c, mesh_put_term(bytes_compare(other_key, key) <= 0 ? &before : &after, other));
    if (joins)
        test_require(c, mesh_build(&entry, "{~b, ~t}", key, meta));
    mesh_buf_clear(&c->present);
    test_require(c, mesh_buf_append(&c->present, before.data, before.len));
    test_require(c, mesh_buf_append(&c->present, entry.data, entry.len));
    test_require(c, mesh_buf_append(&c->present, after.data, after.len));
}

/* Applies presence entries. Other forms are ignored: a module without `presence` may use these event names too. */
static void test_apply_presence(mesh_test_client *c, mesh_term entries, bool joins)
{
    mesh_reader r = mesh_reader_of(entries);
    mesh_bytes key;
    mesh_term value, metas, meta;
    uint32_t keys = 0;
    (void)mesh_read_map(&r, &keys);
    while (keys-- > 0 && mesh_read_binary(&r, &key) == MESH_OK && mesh_read_term(&r, &value) == MESH_OK &&
           mesh_match(value, "%{metas: ~t}", &metas) == MESH_OK)
        for (struct item_cursor at = items_of(metas); items_next(&at, &meta);)
            test_change_presence(c, key, meta, joins);
}

static void test_follow_presence(mesh_test_client *c, mesh_bytes name, mesh_term payload)
{
    mesh_term joins, leaves;
    if (bytes_equal_text(name, "presence_state")) {
        mesh_buf_clear(&c->present);
        test_apply_presence(c, payload, true);
    } else if (bytes_equal_text(name, "presence_diff") &&
               mesh_match(payload, "%{joins: ~t, leaves: ~t}", &joins, &leaves) == MESH_OK) {
        test_apply_presence(c, joins, true);
        test_apply_presence(c, leaves, false);
    }
}

/* ---- Callbacks ---- */

static void test_on_joined(void *context, void *client, void **room, mesh_term reply)
{
    *room = client;
    test_set_outcome(context, &(mesh_outcome){.value = reply});
}

static void test_on_event(void *context, void *to, mesh_bytes name, mesh_term payload)
{
    mesh_test_client *c = context;
    LOCAL_BUF(term);
    (void)to;
    test_follow_presence(c, name, payload);
    test_append_text(c, &c->heard, mesh_build(&term, "{~b, ~t}", name, payload), &term);
}

static void test_on_ended(void *context, void *client, mesh_join_end how, const mesh_outcome *outcome)
{
    mesh_test_client *c = context;
    const char *text = how == MESH_JOIN_LOST ? ":lost" : ":ejected";
    (void)client;
    c->is_open = false;
    mesh_buf_clear(&c->present);
    if (how == MESH_JOIN_REFUSED)
        test_set_outcome(c, outcome);
    else if (how != MESH_JOIN_LEFT)
        test_require(c, mesh_buf_append(&c->heard, text, strlen(text) + 1));
}

static void test_on_emptied(void *context, void *room)
{
    (void)context, (void)room;
}

static void test_on_done(void *context, int error, const mesh_result *result)
{
    const mesh_outcome outcome = mesh_outcome_of(error, result);
    test_set_outcome(context, &outcome);
}

/* ---- The functions ---- */

static void test_check_client(const char *function, const mesh_test_client *c)
{
    const struct world *world = world_here(function);
    if (c == NULL || is_stopped(c->node) || world_has_killed(c->node))
        world_fail(world, function, "expected a client whose node is running");
}

/* Initializes `term` with the text, which is %{} if NULL. */
static void test_parse(const char *function, const char *text, mesh_buf *term)
{
    text = text != NULL ? text : "%{}";
    if (mesh_parse(text, strlen(text), term, NULL) != MESH_OK)
        world_fail(world_here(function), function, "expected a term in Elixir syntax");
}

/* Waits for the outcome of a join or a call that has returned rc. */
static const char *test_await(mesh_test_client *c, int rc)
{
    if (rc != MESH_OK)
        test_set_outcome(c, &(mesh_outcome){.error = rc});
    for (c->waits = rc == MESH_OK; c->waits;)
        wait_ns(TEST_POLL_NS);
    return (const char *)c->outcome.data;
}

static mesh_identity test_identity_of(const mesh_test_client *c)
{
    return (mesh_identity){mesh_str(c->subject), mesh_buf_term(&c->claims)};
}

static void test_free_client(struct world_cleanup *cleanup)
{
    mesh_test_client *c = (mesh_test_client *)cleanup;
    mesh_endpoint_close(c->endpoint);
    mesh_buf_fini(&c->claims);
    mesh_buf_fini(&c->outcome);
    mesh_buf_fini(&c->heard);
    mesh_buf_fini(&c->present);
    free(c->subject);
    free(c);
}

mesh_test_client *mesh_test_connect(mesh_node *node, const char *subject, const char *claims)
{
    mesh_test_client *c = must_calloc(1, sizeof *c);
    const mesh_endpoint_options options = {
        sizeof options, c, test_on_joined, test_on_event, test_on_event, test_on_ended, test_on_emptied};
    c->world = world_here(__func__);
    c->node = node;
    if (!is_live(node) || node->runtime.simulation == NULL)
        world_fail(c->world, __func__, "expected a node of this test");
    c->subject = must_strdup(subject != NULL ? subject : "");
    mesh_buf_init(&c->claims);
    test_parse(__func__, claims, &c->claims);
    mesh_buf_init(&c->outcome);
    mesh_buf_init(&c->heard);
    mesh_buf_init(&c->present);
    test_require(c, mesh_endpoint_open(node, &options, &c->endpoint));
    c->cleanup.run = test_free_client;
    world_add_cleanup(c->world, &c->cleanup);
    return c;
}

void mesh_test_client_leave(mesh_test_client *client)
{
    test_check_client(__func__, client);
    mesh_endpoint_leave(client->join);
    client->join = NULL;
    while (client->is_open)
        wait_ns(TEST_POLL_NS);
    mesh_test_settle();
}

const char *mesh_test_client_join(mesh_test_client *client, const char *capability, const char *module, const char *id,
                                  const char *params)
{
    LOCAL_BUF(term);
    test_check_client(__func__, client);
    if (client->join != NULL)
        mesh_test_client_leave(client);
    test_parse(__func__, params, &term);
    const mesh_identity who = test_identity_of(client);
    const mesh_request to = {
        .capability = capability, .module = module, .id = mesh_str(id), .payload = mesh_buf_term(&term)};
    const int rc = mesh_endpoint_join(client->endpoint, &to, &who, client, &client->join);
    client->is_open = rc == MESH_OK;
    return test_await(client, rc);
}

const char *mesh_test_client_push(mesh_test_client *client, const char *name, const char *payload)
{
    LOCAL_BUF(term);
    test_check_client(__func__, client);
    test_parse(__func__, payload, &term);
    const int rc = client->join == NULL ? MESH_ENOPROCESS
                                        : mesh_endpoint_push(client->join, mesh_str(name), mesh_buf_term(&term), 0,
                                                             test_on_done, client);
    return test_await(client, rc);
}

const char *mesh_test_client_request(mesh_test_client *client, const char *capability, const char *module,
                                     const char *id, const char *name, const char *payload, const char *key)
{
    LOCAL_BUF(term);
    test_check_client(__func__, client);
    test_parse(__func__, payload, &term);
    const mesh_identity who = test_identity_of(client);
    const mesh_request to = {
        .capability = capability, .module = module, .id = mesh_str(id), .payload = mesh_buf_term(&term)};
    const int rc = mesh_public_request(client->node, &to, &who, mesh_str(name), mesh_str(key), test_on_done, client);
    return test_await(client, rc);
}

const char *mesh_test_client_presence(mesh_test_client *client)
{
    test_check_client(__func__, client);
    mesh_test_settle();
    mesh_reader r = mesh_reader_of(mesh_buf_term(&client->present));
    mesh_term entry, key, meta;
    uint32_t count = 0;
    LOCAL_BUF(list);
    for (mesh_reader ahead = r; mesh_read_term(&ahead, &entry) == MESH_OK;)
        count++;
    int rc = count > 0 ? mesh_put_list(&list, count) : MESH_OK;
    while (mesh_read_term(&r, &entry) == MESH_OK && mesh_match(entry, "{~t, ~t}", &key, &meta) == MESH_OK) {
        rc = rc ? rc : mesh_put_tuple(&list, 2);
        rc = rc ? rc : mesh_put_term(&list, key);
        rc = rc ? rc : presence_put_metadata(&list, meta, 0);
    }
    mesh_buf_clear(&client->outcome);
    test_append_text(client, &client->outcome, rc ? rc : mesh_put_empty(&list), &list);
    return (const char *)client->outcome.data;
}

const char *mesh_test_client_next(mesh_test_client *client)
{
    test_check_client(__func__, client);
    mesh_test_settle();
    if (client->read == client->heard.len) {
        mesh_buf_clear(&client->heard);
        client->read = 0;
        return NULL;
    }
    const char *text = (const char *)client->heard.data + client->read;
    client->read += strlen(text) + 1;
    return text;
}

/* ---- Hooks ---- */

struct test_hook {
    struct world_cleanup cleanup; /* must be first */
    bool is_done;
    int error;
    mesh_term reply; /* the hook owns this term */
};

static void test_hook_free(struct world_cleanup *cleanup)
{
    struct test_hook *h = (struct test_hook *)cleanup;
    mesh_term_release(&h->reply);
    free(h);
}

static void test_hook_done(void *context, int error, const mesh_result *result)
{
    struct test_hook *h = context;
    h->error = error == MESH_OK ? mesh_term_keep(result->value, &h->reply) : error;
    h->is_done = true;
}

mesh_hook_outcome mesh_test_hook(mesh_node *node, const char *capability, const char *module, const char *id,
                                 const mesh_hook_request *request)
{
    struct world *world = world_here(__func__);
    if (!is_live(node) || node->runtime.simulation == NULL || world_has_killed(node) || request == NULL)
        world_fail(world, __func__, "expected a running node of this test, and a request");
    const mesh_request to = {
        .capability = capability, .module = module, .id = mesh_str(id), .timeout_ms = DEFAULT_PUBLIC_TIMEOUT_MS};
    mesh_hook_request whole = *request;
    whole.method = whole.method.len > 0 ? whole.method : mesh_str("POST");
    whole.path = whole.path.len > 0 ? whole.path : mesh_str("/");
    whole.route = whole.route.len > 0 ? whole.route : whole.path;
    struct test_hook *h = must_calloc(1, sizeof *h);
    h->cleanup.run = test_hook_free;
    world_add_cleanup(world, &h->cleanup);
    const int rc = mesh_hook_call(node, &to, &whole, test_hook_done, h);
    while (rc == MESH_OK && !h->is_done)
        wait_ns(TEST_POLL_NS);
    return mesh_hook_outcome_of(rc ? rc : h->error, h->reply);
}

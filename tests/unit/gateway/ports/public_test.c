/* Tests of the public port over loopback, through mesh/gateway.h: each guard, as a careless or unauthorised client
 * meets it. In the texts, ' stands for ". */
#include "unit/gateway/websocket/client.h"

#include <errno.h>
#include <ftw.h>
#include <semaphore.h>
#include <stdatomic.h>

#include <mesh/gateway.h>

#include "base/json/convert.h"
#include "base/util/threads/wait.h"
#include "support/fixtures/callbacks.h"
#include "support/limits.h"
#include "unit/gateway/ports/forge.h"

#define PAGE "https://app.example.com"
#define LATER "'exp':99999999999"
#define ADA "{'sub':'ada'," LATER ",'topics':['lab:Room:1','lab:Room:ada/*','lab:Probe:*','lab:Vault:*']}"
#define BOB "{'sub':'bob'," LATER ",'topics':['*']}"

static struct {
    mesh_gateway *gateway;
    mesh_store *store; /* If a store is set, the modules are durable. */
    char key_file[32];
    int key_fd;
    sem_t reloaded, warned, has_deferred;
    mesh_from deferred;
    atomic_int handled; /* The number of messages that have reached a handler. */
    atomic_int traced;  /* The number of those messages that had a trace. */
} server;

/* ---- The modules ---- */

struct room {
    int64_t count;
};

static const mesh_field room_fields[] = {MESH_FIELD(struct room, count), {0}};

static int room_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct room *room = state;
    mesh_term who, payload;
    mesh_bytes name;
    mesh_client client;
    mesh_trace trace;
    server.handled++;
    server.traced += mesh_trace_get(&trace);
    if (mesh_match(message, "{:event, _, _, _}") == MESH_OK)
        return mesh_replyf(from, "{:ok, ~o}", mesh_trace_get(&trace));
    if (mesh_match(message, "{:join, ~t, _}", &who) == MESH_OK && mesh_client_read(who, &client) == MESH_OK)
        return mesh_replyf(from, "{:ok, [~b, ~t]}", client.subject, client.claims);
    if (mesh_match(message, "{:request, ~t, ~b, ~t}", &who, &name, &payload) != MESH_OK)
        return MESH_ENOMATCH;
    if (mesh_match(message, "{_, _, \"count\", _}") == MESH_OK)
        return mesh_replyf(from, "{:ok, ~i}", ++room->count);
    if (mesh_match(message, "{_, _, \"crash\", _}") == MESH_OK)
        return mesh_crash(self, payload);
    if (mesh_match(message, "{_, _, \"refuse\", _}") == MESH_OK)
        return mesh_replyf(from, "{:error, ~t}", payload);
    if (mesh_match(message, "{_, _, \"full\", _}") == MESH_OK)
        return mesh_replyf(from, "{:error, 409, ~i}", ++room->count);
    if (mesh_match(message, "{_, _, \"pid\", _}") == MESH_OK)
        return mesh_replyf(from, "{:ok, ~p}", (&(mesh_pid){1, 1, "inner@host"}));
    if (mesh_match(message, "{_, _, \"traced\", _}") == MESH_OK)
        return mesh_replyf(from, "{:ok, ~o}", mesh_trace_get(&trace));
    if (mesh_match(message, "{_, _, \"hold\", _}") == MESH_OK)
        return MESH_OK;
    if (mesh_match(message, "{_, _, \"defer\", _}") == MESH_OK) {
        server.deferred = from;
        return sem_post(&server.has_deferred);
    }
    char text[256];
    return mesh_replyf(from, "{:ok, [~b, ~t, ~s]}", name, who, mesh_inspect_text(payload, text, sizeof text));
}

/* ---- The server and its clients ---- */

static void note(void *context, mesh_log_level level, const char *setting, const char *text)
{
    (void)context;
    if (level == MESH_LOG_WARN && strstr(text, "the limit of 1 was reached; times: ") != NULL &&
        strcmp(setting, "socket-handshake-ms") == 0)
        sem_post(&server.warned);
    if (level == MESH_LOG_INFO && strcmp(setting, "jwt-key-file") == 0)
        sem_post(&server.reloaded);
}

static struct world *begin_public(mesh_gateway_options o)
{
    static const char *const exposed[] = {"lab:Room", "lab:Lobby=any-token", "gone:Room", "lab:Board=anonymous"};
    static const char *const names[] = {"Room", "Lobby", "Board", "Vault"}, *const origins[] = {PAGE};
    struct world *w = begin_node_with(server.store);
    for (size_t i = 0; i < 4; i++) {
        const mesh_module module = {.size = sizeof module,
                                    .name = names[i],
                                    .fields = room_fields,
                                    .durable = server.store != NULL,
                                    .handle_call = room_call,
                                    .handle_info = ignore_term};
        assert_int_equal(mesh_register_module(w->node, &module), MESH_OK);
    }
    snprintf(server.key_file, sizeof server.key_file, "/tmp/mesh-public-XXXXXX");
    server.key_fd = mkstemp(server.key_file);
    server.handled = server.traced = 0;
    assert_int_equal(write(server.key_fd, SECRET "\n", sizeof SECRET), sizeof SECRET);
    o.size = sizeof o;
    o.public_timeout_ms = o.public_timeout_ms != 0 ? o.public_timeout_ms : ANSWER_MS;
    o.socket_handshake_ms = o.socket_handshake_ms != 0 ? o.socket_handshake_ms : ANSWER_MS;
    o.http = o.public_address = "127.0.0.1:0";
    o.public_modules = exposed;
    o.public_module_count = o.public_module_count != 0 ? o.public_module_count : 3;
    o.public_origins = origins;
    o.public_origin_count = 1;
    o.jwt_key_file = server.key_file;
    o.notice = note;
    assert_int_equal(mesh_gateway_start(w->node, &o, &server.gateway, NULL), MESH_OK);
    w->port = mesh_gateway_public_port(server.gateway);
    return w;
}

static void end_public(struct world *w)
{
    assert_int_equal(mesh_gateway_stop(server.gateway), MESH_OK);
    assert_int_equal(mesh_node_stop(w->node), MESH_OK);
    close(server.key_fd);
    unlink(server.key_file);
    free(w);
}

static void assert_answer(struct world *w, int status, const char *wanted)
{
    replace_all(w->answer, '"', '\'');
    if (w->status != status || strstr(w->answer, wanted) == NULL)
        fail_msg("expected %d with %s, got %s", status, wanted, w->answer);
}

static void has_metric(struct world *w, const char *line)
{
    w->port = mesh_gateway_port(server.gateway);
    ask(w, "GET /metrics", LOCAL, "");
    assert_answer(w, 200, line);
    w->port = mesh_gateway_public_port(server.gateway);
}

static const char *token_of(const char *claims)
{
    return forge(HS256, claims, SECRET);
}

/* Posts a request to the public port. The token may be NULL. A header in `more` overrides the standard ones. */
static struct world *post(struct world *w, const char *path, const char *token, const char *more, const char *body)
{
    char line[512], headers[2048], json[512];
    snprintf(line, sizeof line, "POST /request/%s", path);
    snprintf(headers, sizeof headers, "%s" JSON "%s%s%s", more, token != NULL ? "Authorization: Bearer " : "",
             token != NULL ? token : "", token != NULL ? "\r\n" : "");
    snprintf(json, sizeof json, "%s", body);
    replace_all(json, '\'', '"');
    ask(w, line, headers, json);
    return w;
}

static int connect_with(struct world *w, const char *token, const char *headers)
{
    char query[1024];
    snprintf(query, sizeof query, "&token=%s", token != NULL ? token : "");
    return try_socket(w, query, headers);
}

static void joins(struct world *w, int fd, const char *topic, const char *wanted)
{
    say(fd, "['1','1','%s','phx_join',{}]", topic);
    hears(w, fd, wanted);
}

/* ---- Routes ---- */

TEST(nothing_of_the_private_port_is_served)
{
    static const char *const lines[] = {"GET /",
                                        "GET /metrics",
                                        "GET /stats",
                                        "GET /live",
                                        "GET /main.js",
                                        "GET /admin/info",
                                        "GET /openapi.json",
                                        "GET /find/lab/Room/tag",
                                        "POST /call/lab/Room/1",
                                        "POST /call/lab/Room/1/count",
                                        "POST /cast/lab/Room/1",
                                        "POST /request/lab/Room/1",
                                        "POST /request/lab/Room/1/a/b"};
    struct world *w = begin_public((mesh_gateway_options){.starting = true});
    char headers[1024];
    assert_int_equal(ask(w, "GET /health", LOCAL, ""), 503);
    assert_string_equal(w->body, "{\"status\":\"unavailable\"}\n");
    assert_answer(post(w, "lab/Room/1/count", token_of(BOB), "", ""), 503, "HTTP_STARTING");
    assert_true(connect_with(w, token_of(BOB), LOCAL) < 0 && w->status == 503);
    mesh_gateway_ready(server.gateway);
    assert_int_equal(ask(w, "GET /health", "Host: any.example\r\n", ""), 200);
    assert_string_equal(w->body, "{\"status\":\"serving\"}\n");
    snprintf(headers, sizeof headers, JSON "Authorization: Bearer %.512s\r\n", token_of(BOB));
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++)
        assert_int_equal(ask(w, lines[i], headers, "1"), 404);
    ask(w, "GET /request/lab/Room/1/count", headers, "");
    assert_answer(w, 405, "Allow: POST");
    assert_int_equal(server.handled, 0);
    const int fd = connect_with(w, token_of(BOB), LOCAL);
    close(fd);
    mesh_gateway_drain(server.gateway);
    assert_int_equal(ask(w, "GET /health", LOCAL, ""), 503);
    assert_answer(post(w, "lab/Room/1/count", token_of(BOB), "", ""), 200, "\n1\n");
    assert_int_equal(mesh_gateway_close(server.gateway, ANSWER_MS), 0);
    assert_answer(post(w, "lab/Room/1/count", token_of(BOB), "", ""), 503, "MESH_ESTOPPING");
    end_public(w);
}

static int remove_entry(const char *path, const struct stat *s, int type, struct FTW *walk)
{
    (void)s, (void)type, (void)walk;
    return remove(path);
}

static int open_store(void **state)
{
    char path[64];
    *state = strdup("/tmp/mesh-public-XXXXXX");
    assert_non_null(mkdtemp(*state));
    snprintf(path, sizeof path, "%s/store.db", (const char *)*state);
    return mesh_store_open(path, &server.store, NULL);
}

static int remove_store(void **state)
{
    assert_int_equal(mesh_store_close(server.store), MESH_OK);
    server.store = NULL;
    assert_int_equal(nftw(*state, remove_entry, 4, FTW_DEPTH | FTW_PHYS), 0);
    free(*state);
    return 0;
}

TEST(joins_and_pushes_are_sampled_like_requests)
{
    struct world *w = begin_public((mesh_gateway_options){0});
    const int fd = connect_with(w, token_of(BOB), LOCAL);
    char url[32];
    joins(w, fd, "lab:Room:1", "'status':'ok'");
    say(fd, "['1','2','lab:Room:1','say',{}]");
    hears(w, fd, "'response':false");
    assert_int_equal(server.traced, 0);
    /* The gateway stands in for a collector, and refuses the spans. */
    snprintf(url, sizeof url, "http://127.0.0.1:%u", mesh_gateway_port(server.gateway));
    const mesh_trace_options options = {.size = sizeof options, .url = url, .one_in = 1};
    assert_int_equal(mesh_trace_export(w->node, &options, NULL), MESH_OK);
    joins(w, fd, "lab:Room:2", "'status':'ok'");
    assert_int_equal(server.traced, 1);
    say(fd, "['1','3','lab:Room:1','say',{}]");
    hears(w, fd, "'response':true");
    close(fd);
    end_public(w);
}

TEST(a_post_is_a_request_in_plain_json)
{
    struct world *w = begin_public((mesh_gateway_options){0});
    const char *bob = token_of(BOB);
    post(w, "lab/Room/1/s%C3%A4y", bob, "", "[':a',{'$term':':b'},{'$tuple':[1]}]");
    assert_answer(w, 200, "['s\xc3\xa4y',{");
    assert_answer(w, 200, "'subject':'bob'");
    assert_answer(w, 200, "'topics':['*']");
    assert_answer(w, 200, "[\\':a\\', %{\\'$term\\' => \\':b\\'}, %{\\'$tuple\\' => [1]}]");
    assert_null(strstr(w->answer, "Mesh-Node"));
    assert_answer(post(w, "lab/Room/1/full", bob, "", ""), 409, "'HTTP_REFUSED'");
    assert_answer(post(w, "lab/Room/1/refuse", bob, "", "{'a':1}"), 400, "'reason':{'a':1}}");
    assert_answer(post(w, "lab/Room/1/pid", bob, "", ""), 200, "\r\n\r\nnull\n");
    assert_answer(post(w, "lab/Room/1/crash", bob, "", "'inner detail'"), 500, "MESH_ECRASHED");
    assert_null(strstr(w->answer, "inner detail"));
    assert_answer(post(w, "lab/Room/2/traced", bob, "traceparent: 00-" SECRET "-0123456789abcdef-01\r\n", ""), 200,
                  "false");
    assert_answer(post(w, "lab/Room/2/phx_join", bob, "", ""), 400, "MESH_EBADNAME");
    assert_answer(post(w, "lab/Room/2/", bob, "", ""), 400, "MESH_EBADNAME");
    assert_answer(post(w, "lab/Room/%/x", bob, "", ""), 400, "MESH_EINVAL");
    assert_answer(post(w, "lab/Room/2/x", bob, "", "{"), 400, "line 1, column 2");
    assert_answer(post(w, "lab/Room/2/x", bob, "Content-Encoding: gzip\r\n", ""), 415, "HTTP_ENCODING");
    assert_answer(post(w, "gone/Room/2/x", bob, "", ""), 503, "MESH_ENOCAPABILITY");
    has_metric(w, "mesh_public_requests_total{code='409'} 1\n");
    end_public(w);
}

/* The handler counts its refusals in its state, and a second node reads the store. */
TEST_WITH(a_refusal_saves_nothing_for_an_id_without_state, open_store, remove_store)
{
    struct world *w = begin_public((mesh_gateway_options){0});
    const char *bob = token_of(BOB);
    assert_answer(post(w, "lab/Room/unused/full", bob, "Idempotency-Key: k\r\n", ""), 409, "'reason':1}");
    assert_answer(post(w, "lab/Room/used/count", bob, "", ""), 200, "\n1\n");
    assert_answer(post(w, "lab/Room/used/full", bob, "", ""), 409, "'reason':2}");
    end_public(w);
    w = begin_public((mesh_gateway_options){0});
    assert_answer(post(w, "lab/Room/unused/count", bob, "Idempotency-Key: k\r\n", ""), 200, "\n1\n");
    assert_answer(post(w, "lab/Room/used/count", bob, "", ""), 200, "\n3\n");
    end_public(w);
}

TEST_WITH(idempotency_keys_belong_to_a_subject, open_store, remove_store)
{
    static const char key[] = "Idempotency-Key: k\r\n";
    char long_key[300];
    struct world *w = begin_public((mesh_gateway_options){.public_module_count = 4});
    assert_answer(post(w, "lab/Board/1/count", token_of(ADA), key, "{'a':1,'b':[[],{},{'c':0.1,'d':[2]}]}"), 200,
                  "\n1\n");
    assert_answer(post(w, "lab/Board/1/count", token_of(BOB), key, "{'a':1,'b':{'c':0.1,'d':2}}"), 200, "\n2\n");
    assert_answer(
        post(w, "lab/Board/1/count", token_of("{'sub':'ada'," LATER "}"), key, "{'b':[[],{},{'d':[2],'c':0.1}],'a':1}"),
        200, "\n1\n");
    assert_answer(post(w, "lab/Board/1/count", token_of(ADA), key, "{'a':2}"), 422, "Idempotency-Key");
    assert_answer(post(w, "lab/Board/1/count", token_of(ADA), "Idempotency-Key: \"k\" \r\n", "{'a':2}"), 422, "Key");
    assert_answer(post(w, "lab/Board/1/count", NULL, key, ""), 400, "HTTP_KEY");
    snprintf(long_key, sizeof long_key, "Idempotency-Key: %0251d\r\n", 0);
    assert_answer(post(w, "lab/Board/1/count", token_of(ADA), long_key, ""), 400, "HTTP_KEY");
    assert_int_equal(server.handled, 2);
    end_public(w);
}

/* ---- Guards ---- */

static void is_unauthorized(struct world *w, const char *token, const char *wanted)
{
    assert_answer(post(w, "lab/Lobby/1/count", token, "", ""), 401, wanted);
    assert_answer(w, 401, "WWW-Authenticate: Bearer");
    assert_int_equal(connect_with(w, token, LOCAL), -1);
    assert_answer(w, 401, wanted);
}

TEST(a_client_needs_a_valid_token)
{
    struct world *w = begin_public((mesh_gateway_options){0});
    char text[1024];
    is_unauthorized(w, NULL, "expected a token");
    is_unauthorized(w, "undefined", "expected a signed JWT");
    is_unauthorized(w, token_of("{'sub':'ada','exp':1}"), "expired");
    is_unauthorized(w, token_of("{'sub':'ada'}"), "exp");
    is_unauthorized(w, token_of("{'sub':'ada','nbf':9999999999," LATER "}"), "not valid yet");
    is_unauthorized(w, token_of("{'sub':'ada','aud':'shop'," LATER "}"), "aud");
    is_unauthorized(w, forge(HS256, BOB, OTHER_SECRET), "not signed with a key of the server");
    is_unauthorized(w, forge("{'alg':'none'}", BOB, NULL), "algorithm");
    is_unauthorized(w, rs256_token, "algorithm");
    snprintf(text, sizeof text, LOCAL "Cookie: token=%.512s\r\n", token_of(BOB));
    assert_true(try_socket(w, "", text) < 0 && w->status == 401);
    assert_answer(post(w, "lab/Lobby/1/count", NULL, text + strlen(LOCAL), ""), 401, "expected a token");
    snprintf(text, sizeof text, "lab/Lobby/1/count?token=%.256s", token_of(BOB));
    assert_answer(post(w, text, NULL, "", ""), 401, "expected a token");
    assert_int_equal(server.handled, 0);
    has_metric(w, "mesh_public_refused_total{reason='algorithm'} 4\n");
    has_metric(w, "mesh_public_refused_total{reason='no_token'} 5\n");
    end_public(w);
}

/* Waits until the node's vitals contain the text `refusals`, and checks that they also contain `clients`. */
static void reports_refused(struct world *w, const char *refusals, const char *clients)
{
    w->port = mesh_gateway_port(server.gateway);
    for (int left_ms = ANSWER_MS; left_ms > 0; left_ms -= 20) {
        if (ask(w, "GET /admin/vitals", LOCAL, "") == 200 && strstr(w->answer, refusals) != NULL)
            break;
        wait_ns(20000000);
    }
    assert_answer(w, 200, clients);
    w->port = mesh_gateway_public_port(server.gateway);
}

TEST(a_client_that_retries_is_reported_once)
{
    struct world *w = begin_public((mesh_gateway_options){0});
    char claims[64];
    for (int i = 0; i < 30; i++) {
        snprintf(claims, sizeof claims, "{'sub':'user%d','exp':1}", i % 3);
        assert_int_equal(connect_with(w, token_of(claims), LOCAL), -1);
    }
    reports_refused(w, "\"count\":30", "'refused_clients':3,");
    for (int i = 0; i < 20; i++) /* So many refusals raise the estimated number of clients. */
        assert_int_equal(connect_with(w, NULL, LOCAL), -1);
    reports_refused(w, "\"count\":20", "'refused_clients':5,");
    end_public(w);
}

TEST(a_token_opens_only_its_topics_of_exposed_modules)
{
    struct world *w = begin_public((mesh_gateway_options){0});
    const char *ada = token_of(ADA);
    const int fd = connect_with(w, ada, LOCAL);
    assert_answer(post(w, "lab/Room/12/count", ada, "", ""), 403, "HTTP_TOPIC");
    assert_answer(post(w, "lab/Room/1%00/count", ada, "", ""), 403, "HTTP_TOPIC");
    assert_answer(post(w, "lab/Vault/1/count", ada, "", ""), 404, "HTTP_MODULE");
    assert_answer(post(w, "lab/Missing/1/count", ada, "", ""), 404, "HTTP_MODULE");
    assert_answer(post(w, "lab%3ARoom/1/x/count", ada, "", ""), 404, "HTTP_MODULE");
    joins(w, fd, "lab:Room:12", "'reason':'unauthorized'");
    joins(w, fd, "lab:Vault:1", "'reason':'unauthorized'");
    assert_int_equal(server.handled, 0);
    joins(w, fd, "lab:Room:1", "'response':['ada',{'sub':'ada','exp':99999999999,");
    joins(w, fd, "lab:Room:ada/x", "'status':'ok'");
    joins(w, fd, "lab:Lobby:any", "'status':'ok'");
    assert_answer(post(w, "lab/Room/ada%2Fx/count", ada, "", ""), 200, "\n1\n");
    assert_answer(post(w, "lab/Lobby/any/count", ada, "", ""), 200, "\n1\n");
    has_metric(w, "mesh_public_refused_total{reason='topic'} 3\n");
    has_metric(w, "mesh_public_refused_total{reason='module'} 4\n");
    close(fd);
    end_public(w);
}

TEST(anonymous_clients_reach_only_anonymous_modules)
{
    struct world *w = begin_public((mesh_gateway_options){.public_module_count = 4});
    const int fd = connect_with(w, NULL, LOCAL);
    joins(w, fd, "lab:Lobby:1", "unauthorized");
    joins(w, fd, "lab:Room:1", "unauthorized");
    assert_answer(post(w, "lab/Lobby/1/x", NULL, "", ""), 401, "HTTP_TOKEN");
    assert_answer(post(w, "lab/Vault/1/x", NULL, "", ""), 401, "HTTP_TOKEN");
    assert_answer(post(w, "lab/Board/1/x", token_of("{'sub':'ada','exp':1}"), "", ""), 401, "expired");
    assert_answer(post(w, "lab/Lobby/1/x", NULL, "Authorization: Basic YQ==\r\n", ""), 401, "expected a token");
    assert_answer(post(w, "lab/Board/1/x", NULL, "Authorization: a.b.c\r\n", ""), 401, "HTTP_TOKEN");
    assert_answer(post(w, "lab/Board/1/x", "", "", ""), 401, "HTTP_TOKEN");
    assert_int_equal(ask(w, "POST /request/lab/Board/1/x", LOCAL "Content-Type: text/plain\r\n", "1"), 415);
    assert_int_equal(server.handled, 0);
    joins(w, fd, "lab:Board:1", "'response':['',{}]");
    assert_answer(post(w, "lab/Board/1/x", NULL, "", ""), 200, "'subject':null");
    assert_answer(post(w, "lab/Board/1/x", NULL, "Authorization: Basic YQ==\r\n", ""), 200, "'subject':null");
    assert_answer(post(w, "lab/Board/1/x", NULL, "Authorization: Negotiate YQ==\r\n", ""), 200, "'subject':null");
    close(fd);
    end_public(w);
}

TEST(only_allowed_origins_are_served)
{
    static const char *const foreign[] = {"https://app.example.com.example.org", "http://app.example.com", "null",
                                          "http://localhost"};
    struct world *w = begin_public((mesh_gateway_options){0});
    const char *bob = token_of(BOB);
    char headers[256];
    for (size_t i = 0; i < sizeof foreign / sizeof foreign[0]; i++) {
        snprintf(headers, sizeof headers, LOCAL "User-Agent: Mozilla/5.0\r\nOrigin: %s\r\n", foreign[i]);
        assert_true(connect_with(w, bob, headers) < 0 && w->status == 403);
        assert_int_equal(ask(w, "OPTIONS /request/lab/Room/1/x", headers, ""), 403);
        assert_answer(post(w, "lab/Room/1/x", bob, headers + strlen(LOCAL), ""), 403, "HTTP_ORIGIN");
        assert_null(strstr(w->answer, "Access-Control"));
    }
    assert_int_equal(server.handled, 0);
    ask(w, "OPTIONS /request/lab/Room/1/x", LOCAL "Origin: " PAGE "\r\n", "");
    assert_answer(w, 200, "Access-Control-Allow-Headers: Authorization, Content-Type, Idempotency-Key");
    assert_answer(w, 200, ", *\r\n");
    assert_answer(w, 200, "Access-Control-Allow-Origin: " PAGE "\r\n");
    assert_null(strstr(w->answer, "Credentials"));
    assert_answer(post(w, "lab/Room/1/x", bob, "Origin: " PAGE "\r\n", ""), 200, "Allow-Origin: " PAGE "\r\n");
    assert_answer(post(w, "lab/Room/1/x", NULL, "Origin: " PAGE "\r\n", ""), 401, "Allow-Origin: " PAGE "\r\n");
    const int fd = connect_with(w, bob, LOCAL "Origin: " PAGE "\r\n");
    is_quiet(w, fd);
    close(fd);
    has_metric(w, "mesh_public_refused_total{reason='origin'} 12\n");
    end_public(w);
}

TEST(the_habits_of_client_libraries_are_served_or_explained)
{
    struct world *w = begin_public((mesh_gateway_options){0});
    const char *bob = token_of(BOB);
    unsigned char encoded[512];
    char headers[1024];
    close(connect_with(w, bob, LOCAL "Origin: http://localhost\r\n"));
    assert_int_equal(w->status, 101);
    assert_true(connect_with(w, bob, LOCAL "Origin: http://localhost:1\r\n") < 0 && w->status == 403);
    assert_answer(post(w, "lab/Room/1/x", bob, "Origin: http://localhost\r\n", ""), 403, "HTTP_ORIGIN");
    EVP_EncodeBlock(encoded, (const unsigned char *)bob, (int)strlen(bob));
    snprintf(headers, sizeof headers,
             "Sec-WebSocket-Protocol: other\r\n" LOCAL "Sec-WebSocket-Protocol: phoenix\r\nSec-WebSocket-Protocol:\r\n"
             "Origin: " PAGE "\r\nSec-WebSocket-Protocol: base64url.bearer.phx.%s\r\n",
             encoded);
    close(connect_with(w, NULL, headers));
    assert_int_equal(w->status, 101);
    assert_non_null(strstr(w->answer, "Sec-WebSocket-Protocol: phoenix\r\n"));
    assert_true(connect_with(w, NULL, LOCAL) < 0 && strstr(w->body, "ignores authToken") != NULL);
    assert_int_equal(ask(w, "OPTIONS /socket/longpoll", LOCAL "Origin: " PAGE "\r\n", ""), 200);
    ask(w, "GET /socket/longpoll?vsn=2.0.0", LOCAL "Origin: " PAGE "\r\n", "");
    assert_answer(w, 404, "'status':'Mesh has no long polling");
    end_public(w);
}

TEST(sizes_times_and_sockets_are_limited)
{
    struct world *w = begin_public((mesh_gateway_options){
        .socket_message_bytes = 64, .max_subject_sockets = 1, .public_timeout_ms = 1, .public_module_count = 4});
    static const char chunked[] =
        "POST /request/lab/Board/1/x HTTP/1.1\r\nConnection: close\r\n" JSON
        "Transfer-Encoding: chunked\r\n\r\n20\r\n" SECRET "\r\n21\r\n" SECRET "!\r\n0\r\n\r\n";
    const int ada = connect_with(w, token_of(ADA), LOCAL), bob = connect_with(w, token_of(BOB), LOCAL), fd = dial(w);
    assert_true(connect_with(w, token_of(ADA), LOCAL) < 0 && w->status == 429);
    assert_answer(post(w, "lab/Board/1/x", NULL, "", "'" SECRET SECRET "'"), 413, "socket_message_bytes is 64");
    send_bytes(fd, chunked, strlen(chunked));
    receive(w, fd);
    assert_answer(w, 413, "socket_message_bytes");
    assert_answer(post(w, "lab/Board/1/hold", NULL, "Mesh-Timeout-Ms: 3600000\r\n", ""), 504, "MESH_ETIMEOUT");
    assert_answer(post(w, "lab/Board/1/hold", NULL, "Mesh-Timeout-Ms: soon\r\n", ""), 400, "HTTP_TIMEOUT");
    is_quiet(w, ada);
    is_quiet(w, bob);
    has_metric(w, "{limit='socket_message_bytes'} 2\n");
    close(ada);
    close(bob);
    end_public(w);
}

/* Returns JSON arrays that are nested `levels` deep. The result is valid until the next call. */
static const char *nested(size_t levels)
{
    static char text[2 * CONVERT_CLIENT_DEPTH + 3];
    memset(text, '[', levels);
    memset(text + levels, ']', levels);
    text[2 * levels] = '\0';
    return text;
}

/* A payload near the depth limit of terms would crash a handler that puts it into an event. */
TEST(deep_payloads_reach_no_handler)
{
    struct world *w = begin_public((mesh_gateway_options){0});
    const char *bob = token_of(BOB);
    const int fd = connect_with(w, bob, LOCAL);
    assert_answer(post(w, "lab/Room/1/count", bob, "", nested(CONVERT_CLIENT_DEPTH)), 200, "\n1\n");
    assert_answer(post(w, "lab/Room/1/count", bob, "", nested(CONVERT_CLIENT_DEPTH + 1)), 413, "at most 128 levels");
    post(w, "lab/Room/1/count", bob, "Idempotency-Key: k\r\n", nested(CONVERT_CLIENT_DEPTH + 1));
    assert_answer(w, 413, "at most 128 levels");
    say(fd, "['1','1','lab:Room:1','phx_join',%s]", nested(CONVERT_CLIENT_DEPTH - 1));
    hears(w, fd, "'status':'ok'");
    say(fd, "['2','2','lab:Room:2','phx_join',%s]", nested(CONVERT_CLIENT_DEPTH));
    is_closed(w, fd, WS_CLOSE_BAD_DATA, "at most 128 levels");
    assert_int_equal(server.handled, 2);
    end_public(w);
}

static void await_post(sem_t *semaphore)
{
    const struct timespec deadline = {.tv_sec = time(NULL) + ANSWER_MS / 1000};
    assert_int_equal(sem_timedwait(semaphore, &deadline), 0);
}

static bool is_served_in_time(struct world *w)
{
    static const char request[] = "GET /health HTTP/1.1\r\n" LOCAL "\r\n";
    char status[sizeof "HTTP/1.1 200"] = "";
    const int fd = dial(w);
    (void)send(fd, request, strlen(request), MSG_NOSIGNAL);
    const bool has_response = recv(fd, status, sizeof status - 1, MSG_WAITALL) > 0;
    close(fd);
    return has_response && strcmp(status, "HTTP/1.1 200") == 0;
}

/* The short deadline applies only to the public port, since the private port has its own. */
TEST(silent_and_unfinished_handshakes_are_closed)
{
    static const char unfinished[] = "GET /socket/websocket HTTP/1.1\r\n" UPGRADE;
    struct world *w = begin_public((mesh_gateway_options){.socket_handshake_ms = 1});
    const int silent = dial(w), slow = dial(w);
    char byte;
    (void)send(slow, unfinished, strlen(unfinished), MSG_NOSIGNAL); /* The deadline may have passed already. */
    receive(w, silent);
    assert_true(recv(slow, &byte, 1, 0) == 0 || errno == ECONNRESET);
    close(slow);
    has_metric(w, "{limit='socket_handshake_ms'} 2\n");
    await_post(&server.warned);
    for (const time_t end = time(NULL) + ANSWER_MS / 1000; !is_served_in_time(w);)
        assert_true(time(NULL) < end);
    record_recovery("socket_handshake_ms");
    end_public(w);
}

/* Repeats a request for as long as the port has no room for it. */
static struct world *post_when_admitted(struct world *w, const char *path, const char *more)
{
    for (const time_t end = time(NULL) + ANSWER_MS / 1000; post(w, path, NULL, more, "")->status == 503;)
        assert_true(time(NULL) < end);
    return w;
}

/* Returns the connection of an anonymous request, once its handler has deferred the reply. */
static int defer_request(struct world *w, const char *pipelined)
{
    const int fd = dial(w);
    send_bytes(fd, w->answer,
               (size_t)sprintf(w->answer, "POST /request/lab/Board/1/defer HTTP/1.1\r\n" JSON
                                          "Mesh-Timeout-Ms: 3600000\r\nContent-Length: 0\r\n\r\n"));
    await_post(&server.has_deferred);
    send_bytes(fd, pipelined, strlen(pipelined));
    return fd;
}

/* The client closes or resets its connection, with or without further input. The private port has a separate limit. */
TEST(a_pending_request_takes_a_connection_until_its_client_is_gone)
{
    for (int way = 0; way < 4; way++) {
        struct world *w = begin_public((mesh_gateway_options){.public_max_connections = 1, .public_module_count = 4});
        const int first = defer_request(w, way < 2 ? "" : "GET /hea");
        const struct linger linger = {.l_onoff = way % 2};
        assert_answer(post(w, "lab/Room/1/x", token_of(BOB), "", ""), 503, "HTTP_CONNECTIONS");
        assert_int_equal(ask(w, "GET /health", LOCAL, ""), 503);
        has_metric(w, "mesh_public_refused_total{reason='connections'} 1\n");
        assert_int_equal(setsockopt(first, SOL_SOCKET, SO_LINGER, &linger, sizeof linger), 0);
        close(first);
        assert_answer(post_when_admitted(w, "lab/Board/1/count", ""), 200, "\n1\n");
        assert_int_equal(ask(w, "GET /health", LOCAL, ""), 200);
        assert_int_equal(mesh_replyf(server.deferred, ":ok"), MESH_OK);
        end_public(w);
    }
}

/* The /health request runs on the same loop, so that loop has seen the end of the input before the reply is sent. */
TEST(a_half_closed_client_gets_its_responses)
{
    struct world *w = begin_public((mesh_gateway_options){.public_module_count = 4, .max_threads = 1});
    const int fd = defer_request(w, "GET /none HTTP/1.1\r\n" LOCAL "\r\nGET /health HTTP/1.1\r\n" LOCAL "\r\n");
    assert_int_equal(shutdown(fd, SHUT_WR), 0);
    assert_int_equal(ask(w, "GET /health", LOCAL, ""), 200);
    assert_int_equal(mesh_replyf(server.deferred, "{:ok, 42}"), MESH_OK);
    receive(w, fd);
    assert_answer(w, 200, "\n42\nHTTP/1.1 404");
    assert_answer(w, 200, "serving");
    end_public(w);
}

/* A call that still runs after its client's timeout counts half towards the limit, and only against its own tenant. */
TEST(a_short_timeout_ends_only_the_wait)
{
    static const char hasty[] = "Mesh-Timeout-Ms: 1\r\n";
    struct world *w = begin_public((mesh_gateway_options){.public_max_connections = 1, .public_module_count = 4});
    assert_answer(post(w, "lab/Board/1/defer", NULL, hasty, ""), 504, "MESH_ETIMEOUT");
    await_post(&server.has_deferred);
    const mesh_from first = server.deferred;
    assert_answer(post(w, "lab/Board/1/count", NULL, "", ""), 200, "\n1\n");
    assert_answer(post(w, "lab/Board/1/defer", NULL, hasty, ""), 504, "MESH_ETIMEOUT");
    await_post(&server.has_deferred);
    assert_answer(post(w, "lab/Board/1/count", NULL, hasty, ""), 503, "share of pending requests");
    assert_answer(post(w, "lab/Board/1/count", token_of(BOB), "Mesh-Timeout-Ms: 4999\r\n", ""), 200, "\n2\n");
    assert_int_equal(mesh_replyf(first, ":ok"), MESH_OK);
    assert_int_equal(mesh_replyf(server.deferred, "{:ok, ~s}", SECRET SECRET SECRET), MESH_OK);
    assert_answer(post_when_admitted(w, "lab/Board/1/count", "Mesh-Timeout-Ms: 4999\r\n"), 200, "\n3\n");
    end_public(w);
}

static void is_evicted(int fd)
{
    char byte;
    assert_true(recv(fd, &byte, 1, 0) == 0 || errno == ECONNRESET);
    close(fd);
}

/* Sends a request whose body of one byte is missing, and returns once the server has read its head. */
static int begin_request(struct world *w, const char *token, const char *name)
{
    const int fd = dial(w);
    send_bytes(fd, w->answer,
               (size_t)sprintf(w->answer,
                               "POST /request/lab/Board/1/%s HTTP/1.1\r\n" JSON
                               "%s%s\r\nMesh-Timeout-Ms: 3600000\r\nExpect: 100-continue\r\nContent-Length: 1\r\n\r\n",
                               name, token != NULL ? "Authorization: Bearer " : "Anonymous: yes",
                               token != NULL ? token : ""));
    receive_head(w, fd);
    assert_int_equal(w->status, 100);
    return fd;
}

static void is_answered(struct world *w, int fd)
{
    receive_head(w, fd);
    assert_int_equal(w->status, 200);
}

/* The idle and slow connections outnumber the limit together with its spare connections. */
TEST(idle_and_slow_strangers_make_room_for_other_clients)
{
    enum { CROWD = 100 };
    struct world *w = begin_public((mesh_gateway_options){.public_max_connections = 8, .public_module_count = 4});
    const char *bob = token_of(BOB);
    const int member = connect_with(w, bob, LOCAL), upload = begin_request(w, bob, "count");
    const int pending = begin_request(w, NULL, "defer"), anonymous = begin_request(w, NULL, "count");
    int crowd[CROWD];
    send_bytes(pending, "1", 1);
    await_post(&server.has_deferred);
    for (size_t i = 0; i < CROWD; i++) {
        crowd[i] = dial(w);
        (void)send(crowd[i], "GET /health HT", i % 2 * 14, MSG_NOSIGNAL);
    }
    assert_answer(post(w, "lab/Room/1/count", bob, "", ""), 200, "\n1\n");
    has_metric(w, "mesh_public_refused_total{reason='evicted'} 96\n");
    close(connect_with(w, bob, LOCAL));
    assert_int_equal(w->status, 101);
    is_evicted(anonymous);
    for (size_t i = 0; i < CROWD; i++)
        i < CROWD - 5 ? is_evicted(crowd[i]) : (void)close(crowd[i]);
    send_bytes(upload, "1", 1);
    is_answered(w, upload);
    assert_int_equal(mesh_replyf(server.deferred, ":ok"), MESH_OK);
    is_answered(w, pending);
    is_quiet(w, member);
    has_metric(w, "mesh_public_refused_total{reason='connections'} 0\n");
    close(upload);
    close(pending);
    close(member);
    end_public(w);
}

/* The first connection may not be idle yet when its response arrives, but is once the second has had one. */
TEST(the_longest_idle_connection_with_a_token_makes_room)
{
    struct world *w =
        begin_public((mesh_gateway_options){.public_max_connections = 2, .public_module_count = 4, .max_threads = 1});
    const char *bob = token_of(BOB);
    int kept[2];
    for (size_t i = 0; i < 2; i++) {
        send_bytes(kept[i] = begin_request(w, bob, "count"), "1", 1);
        is_answered(w, kept[i]);
        assert_int_equal(recv(kept[i], w->answer, 2, MSG_WAITALL), 2);
    }
    assert_answer(post(w, "lab/Board/1/count", bob, "", ""), 200, "\n3\n");
    is_evicted(kept[0]);
    has_metric(w, "mesh_public_refused_total{reason='evicted'} 1\n");
    close(kept[1]);
    end_public(w);
}

TEST(keys_change_without_a_restart)
{
    struct world *w = begin_public((mesh_gateway_options){0});
    assert_int_equal(post(w, "lab/Lobby/1/x", forge(HS256, BOB, OTHER_SECRET), "", "")->status, 401);
    assert_int_equal(pwrite(server.key_fd, OTHER_SECRET "\n" SECRET "!\n", 2 * sizeof SECRET + 1, 0),
                     2 * sizeof SECRET + 1);
    await_post(&server.reloaded);
    assert_int_equal(post(w, "lab/Lobby/1/x", forge(HS256, BOB, OTHER_SECRET), "", "")->status, 200);
    assert_int_equal(post(w, "lab/Lobby/1/x", forge(HS256, BOB, SECRET "!"), "", "")->status, 200);
    assert_int_equal(post(w, "lab/Lobby/1/x", token_of(BOB), "", "")->status, 401);
    has_metric(w, "mesh_public_keys 2\n");
    end_public(w);
}

/* The token may expire before the handshake on a stalled machine; then the test tries again. */
TEST(a_socket_ends_with_its_token)
{
    struct world *w = begin_public((mesh_gateway_options){0});
    char claims[64];
    int fd = -1;
    for (int tries = 0; fd < 0; tries++) {
        assert_true(tries < 10);
        snprintf(claims, sizeof claims, "{'sub':'ada','exp':%lld}", (long long)time(NULL) + 1 + tries);
        fd = connect_with(w, token_of(claims), LOCAL);
    }
    assert_int_equal(receive_frame(w, fd), WS_CLOSE);
    assert_non_null(strstr(w->answer + 2, "token"));
    close(fd);
    end_public(w);
}

/* ---- Options ---- */

static void is_invalid(struct world *w, mesh_gateway_options options, const char *wanted)
{
    mesh_reason reason;
    options.size = sizeof options;
    assert_int_equal(mesh_gateway_start(w->node, &options, &server.gateway, &reason), MESH_EINVAL);
    assert_contains(reason.text, wanted);
}

TEST(a_program_needs_no_private_port_and_no_keys)
{
    static const char *const exposed[] = {"lab:Probe=anonymous", "lab:Probe=anonymous", "lab:Room"}, *const any[] = {
                                                                                                         "*"};
    struct world *w = begin_node();
    mesh_gateway_options o = {.size = sizeof o, .public_address = "127.0.0.1:0", .public_modules = exposed};
    is_invalid(w, o, "requires public_modules");
    o.public_module_count = 2;
    is_invalid(w, o, "twice");
    o.public_modules = exposed + 1;
    is_invalid(w, o, "requires jwt-key-file");
    o.public_module_count = o.public_origin_count = 1;
    is_invalid(w, o, "public_origins");
    o.public_origins = any;
    o.jwt_key_file = "/nonexistent";
    is_invalid(w, o, "/nonexistent");
    is_invalid(w, (mesh_gateway_options){.http = "127.0.0.1:0", .jwt_key_file = "x"}, "require public_address");
    o.jwt_key_file = NULL;
    assert_int_equal(mesh_gateway_start(w->node, &o, &server.gateway, NULL), MESH_OK);
    assert_int_equal(mesh_gateway_port(server.gateway), 0);
    w->port = mesh_gateway_public_port(server.gateway);
    assert_answer(post(w, "lab/Probe/1/x", NULL, "Origin: " PAGE "\r\n", ""), 500, "Allow-Origin: *\r\n");
    assert_answer(post(w, "lab/Probe/1/x", token_of(BOB), "", ""), 401, "no key");
    assert_answer(post(w, "lab/Narrow/1/x", NULL, "", ""), 404, "HTTP_MODULE");
    assert_int_equal(mesh_gateway_stop(server.gateway), MESH_OK);
    assert_int_equal(mesh_node_stop(w->node), MESH_OK);
    free(w);
}

TEST(a_program_may_have_only_hooks)
{
    static const char *const hooks[] = {"/hooks/{id}=lab:Probe:{id}", "/health=lab:Room:1"};
    struct world *w = begin_node();
    mesh_gateway_options o = {.size = sizeof o, .http = "127.0.0.1:0", .public_hooks = hooks, .public_hook_count = 2};
    is_invalid(w, o, "public_hooks: require public_address");
    is_invalid(w, (mesh_gateway_options){.public_address = "127.0.0.1:0", .http_hooks = true}, "requires http");
    o.public_address = "127.0.0.1:0";
    is_invalid(w, o, "public_hooks: /health=lab:Room:1: conflicts");
    o.public_hook_count = 1;
    assert_int_equal(mesh_gateway_start(w->node, &o, &server.gateway, NULL), MESH_OK);
    w->port = mesh_gateway_public_port(server.gateway);
    ask(w, "PUT /hooks/1", LOCAL, "");
    assert_answer(w, 500, "MESH_ECRASHED"); /* The room crashes, as it does for any unknown message. */
    assert_int_equal(mesh_gateway_stop(server.gateway), MESH_OK);
    assert_int_equal(mesh_node_stop(w->node), MESH_OK);
    free(w);
}

TEST(the_body_of_a_hook_is_limited_with_or_without_a_public_port)
{
    static const char *const hooks[] = {"/hooks/{id}=lab:Missing:{id}"}, *const addresses[] = {"127.0.0.1:0", NULL};
    struct world *w = begin_node();
    for (size_t i = 0; i < 2; i++) {
        const mesh_gateway_options o = {.size = sizeof o,
                                        .http = "127.0.0.1:0",
                                        .public_address = addresses[i],
                                        .public_hooks = hooks,
                                        .public_hook_count = 1,
                                        .http_hooks = true,
                                        .socket_message_bytes = 4};
        assert_int_equal(mesh_gateway_start(w->node, &o, &server.gateway, NULL), MESH_OK);
        w->port = mesh_gateway_port(server.gateway);
        ask(w, "POST /hooks/1", LOCAL, "1234");
        assert_answer(w, 404, "MESH_ENOMODULE");
        ask(w, "POST /hooks/1", LOCAL, "12345");
        assert_answer(w, 413, "socket_message_bytes is 4");
        assert_int_equal(mesh_gateway_stop(server.gateway), MESH_OK);
    }
    assert_int_equal(mesh_node_stop(w->node), MESH_OK);
    free(w);
}

int main(void)
{
    sem_init(&server.reloaded, 0, 0);
    sem_init(&server.warned, 0, 0);
    sem_init(&server.has_deferred, 0, 0);
    return cases_run(NULL, NULL);
}

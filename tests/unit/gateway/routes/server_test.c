/* Tests of the HTTP server with a standalone node, through real loopback sockets. */
#include "unit/gateway/routes/world.h"

#include <errno.h>
#include <poll.h>

#include "base/json/convert.h"
#include "base/util/clock.h"
#include "base/util/os/os_clock.h"
#include "base/util/threads/wait.h"
#include "gateway/routes/exchange.h"
#include "gateway/routes/metrics/metrics.h"
#include "gateway/routes/recent_capabilities.h"
#include "node/core/node.h"
#include "store/file/sqlite/sqlite.h"
#include "store/postgres/postgres.h"
#include "support/fixtures/callbacks.h"
#include "support/limits.h"
#include "support/record.h"
#include "support/store/fake.h"

enum { HELD_MAX = 200 };

TEST(calls_have_replies)
{
    struct world *w = begin(NULL, 0);
    answers(w, "POST /call/lab/Probe/%00%2F", "{\"echo\":[1,\":a\",\"<b>\",null]}", 200, "[1,\":a\",\"<b>\",null]\n");
    assert_non_null(strstr(w->answer, "Content-Type: application/json\r\n"));
    assert_non_null(strstr(w->answer, "Mesh-Node: nonode@nohost\r\n"));
    answers(w, "POST /cast/lab/Probe/1", "\":x\"", 202, "{\"sent\":true}");
    end(w);
}

TEST(errors_have_statuses)
{
    struct world *w = begin(NULL, 0);
    char line[5000] = "POST /call/lab/Probe/";
    answers(w, "POST /call/lab/Probe/1", "[1", 400, "MESH_EBADTERM");
    answers(w, "POST /call/lab/Probe/1", "{\"$what\":1}", 400, "MESH_EBADTERM");
    answers(w, "POST /call/lab/Probe/", "1", 400, "MESH_EBADID");
    answers(w, "POST /call/lab/Probe/%zz", "1", 400, "MESH_EINVAL");
    answers(w, "POST /call/lab%ff/Probe/1", "1", 400, "MESH_EBADNAME");
    answers(w, "POST /cast/lab/Probe/%", "1", 400, "MESH_EINVAL");
    answers(w, "POST /call/labs/Probe/1", "1", 404, "MESH_ENOCAPABILITY");
    answers(w, "POST /call/lab/Probes/1", "1", 404, "MESH_ENOMODULE");
    answers(w, "POST /cast/labs/Probe/1", "1", 404, "MESH_ENOCAPABILITY");
    answers(w, "POST /call/lab/Probe/1", "\":crash\"", 500, "\"MESH_ECRASHED\"");
    assert_non_null(strstr(w->body, "\"reason\":\":crash\""));
    answers(w, "POST /call/lab/Probe/1", "\":drop\"", 500, "MESH_ENOREPLY");
    answers(w, "POST /call/lab/Probe/1", "\":overload\"", 429, "\"reason\":\":overload\"");
    answers(w, "POST /call/lab/Refuses/1", "", 500, "\"reason\":null");
    memset(line + strlen(line), 'x', 4097);
    answers(w, line, "1", 400, "MESH_EBADID");
    assert_int_equal(ask(w, "POST /call/lab/Probe/2", TIMED "20\r\n", "\":hold\""), 504);
    assert_int_equal(ask(w, "POST /call/lab/Probe/2", TIMED "x\r\n", "1"), 400);
    end(w);
}

/* Clients repeat a request after 503, but not after 404. */
TEST(a_capability_that_has_just_left_is_503)
{
    static const char *const names[] = {"lab", "uncalled"};
    static struct recent_capabilities seen;
    struct world *w = begin(NULL, 0);
    assert_int_equal(mesh_register_capability(w->node, "uncalled", NULL), MESH_OK);
    http_sweep(w->http);
    assert_int_equal(mesh_unregister_capabilities(w->node, names, 2), MESH_OK);
    answers(w, "POST /call/uncalled/Probe/1", "1", 503, "MESH_ENOCAPABILITY");
    assert_non_null(strstr(w->answer, "Retry-After: 1\r\n"));
    answers(w, "POST /cast/lab/Probe/1", "1", 503, "MESH_ENOCAPABILITY");
    answers(w, "POST /call/never/Probe/1", "1", 404, "MESH_ENOCAPABILITY");
    end(w);
    recent_capabilities_add(&seen, "lab", 7);
    assert_true(recent_capabilities_has(&seen, "lab", 7 + RECENT_CAPABILITIES_KEEP_S));
    assert_false(recent_capabilities_has(&seen, "lab", 8 + RECENT_CAPABILITIES_KEEP_S));
}

TEST(invalid_requests_have_statuses)
{
    struct world *w = begin(NULL, 0);
    answers(w, "GET /page/", "", 404, "HTTP_PATH");
    answers(w, "GET /../health", "", 404, "HTTP_PATH");
    answers(w, "GET /call/lab/Probe/1", "", 405, "HTTP_METHOD");
    assert_non_null(strstr(w->answer, "Allow: POST\r\n"));
    answers(w, "DELETE /stats", "", 405, "HTTP_METHOD");
    assert_non_null(strstr(w->answer, "Allow: GET, HEAD\r\n"));
    assert_int_equal(ask(w, "POST /call/lab/Probe/1", LOCAL, "1"), 415);
    assert_int_equal(ask(w, "POST /call/lab/Probe/1", LOCAL "Content-Type: text/plain\r\n", "1"), 415);
    assert_int_equal(ask(w, "GET /health", "Host: example.com\r\n", ""), 421);
    assert_int_equal(ask(w, "GET /health", "", ""), 400); /* The request has no Host header. */
    answers(w, "GET /health", "", 200, "ok");
    assert_int_equal(ask(w, "POST /call/lab/Probe/1", JSON "Content-Encoding: gzip\r\n", "1"), 415);
    assert_non_null(strstr(w->body, "HTTP_ENCODING"));
    answers(w, "GET /health?a=%", "", 200, "{\"status\":\"ok\"}");
    assert_int_equal(ask(w, "HEAD /health", LOCAL, ""), 200);
    assert_string_equal(w->body, "");
    assert_int_equal(ask(w, "POST /call/lab/Probe/1", JSON "Transfer-Encoding: chunked\r\n", "zz\r\n"), 400);
    end(w);
}

static void await_health(struct world *w, int status, const char *wanted)
{
    const uint64_t until_ns = clock_now_ns() + (uint64_t)ANSWER_MS * 1000000;
    while (ask(w, "GET /health", LOCAL, "") != status || strstr(w->body, wanted) == NULL) {
        if (clock_now_ns() > until_ns)
            fail_msg("/health: '%s' has not '%s'", w->body, wanted);
        wait_ns(2000000);
    }
}

/* Makes commits fail with `why`, or hang if it is NULL. Checks that /health is 503 and names `state` until the store
 * recovers. */
static void store_trouble_is_reported(const store_reason *why, const char *state)
{
    static const struct store_id of = {{"c", 1}, {"M", 1}, {"a", 1}};
    struct store_save save = {.of = of, .version = {1, 1}, .done = ignore_save};
    struct fake fake;
    char text[512];
    struct world *w = begin(NULL, 0);
    fake_init(&fake);
    fake.why = why;
    struct store *store = fake_open(&fake, false);
    w->node->durable.store = store;
    answers(w, "GET /health", "", 200, "{\"status\":\"ok\"}");
    fake_hold(&fake, why == NULL);
    fake_set(&fake, &fake.fail, UINT32_MAX);
    store_put(store, &save);
    snprintf(text, sizeof text, "{\"status\":\"%s\",\"why\":\"", state);
    await_health(w, 503, text);
    signal_record("health", state);
    snprintf(text, sizeof text, "\"waiting\":1,\"why\":\"%s\",\"oldest_unsaved_ms\":",
             why != NULL ? why->text : "a commit has not returned");
    answers(w, "GET /health", "", 503, text);
    answers(w, "GET /health", "", 503, "\"store\":{\"failing_since_ms\":1");
    answers(w, "GET /live", "", 200, "");
    snprintf(text, sizeof text, "mesh_node_state{state=\"%s\"} 1\n", state);
    answers(w, "GET /metrics", "", 200, text);
    answers(w, "GET /metrics", "", 200, "mesh_store_waiting 1\n");
    answers(w, "GET /metrics", "", 200, "mesh_store_commit_seconds_count 0\n");
    fake_set(&fake, &fake.fail, 0);
    fake_hold(&fake, false);
    await_health(w, 200, "{\"status\":\"ok\"}");
    end(w);
    store_close(store, 60000);
    fake_fini(&fake);
}

TEST(a_failing_store_is_reported)
{
    static struct postgres server = {.name = "PostgreSQL"};
    store_reason why;
    /* The error's cause decides the state, not the words in its text. */
    sqlite_describe("free some space/a.db", SQLITE_READONLY, 0, "", &why);
    store_trouble_is_reported(&why, "store_failing");
    postgres_explain(&server, "P0001", "No space left in the room", &why);
    store_trouble_is_reported(&why, "store_failing");
    sqlite_describe("a.db", SQLITE_IOERR, ENOSPC, "", &why);
    store_trouble_is_reported(&why, "store_full");
    sqlite_describe("a.db", SQLITE_FULL, 0, "", &why);
    store_trouble_is_reported(&why, "store_full");
    sqlite_describe("a.db", SQLITE_IOERR, EFBIG, "", &why);
    store_trouble_is_reported(&why, "store_full");
    postgres_explain(&server, "53100", "could not extend file", &why);
    store_trouble_is_reported(&why, "store_full");
    const uint32_t usual_ms = store_stall_ms;
    store_stall_ms = 20;
    store_trouble_is_reported(NULL, "store_stalled");
    store_stall_ms = usual_ms;
}

/* Nobody calls the node, and only the server's sweeps look at its health. */
TEST(an_unreachable_database_is_reported)
{
    struct fake fake;
    struct world *w = begin(NULL, 0);
    fake_init(&fake);
    fake.is_database = true;
    fake.load_fails = UINT32_MAX;
    struct store *store = fake_open(&fake, true);
    w->node->durable.store = store;
    http_sweep(w->http);
    fake_await(&fake, &fake.loads, 1);
    await_health(w, 503, "{\"status\":\"store_unreachable\",\"why\":\"unreadable\"}\n");
    answers(w, "GET /metrics", "", 200, "mesh_node_state{state=\"store_unreachable\"} 1\n");
    fake_set(&fake, &fake.load_fails, 0);
    await_health(w, 200, "{\"status\":\"ok\"}");
    end(w);
    store_close(store, 60000);
    fake_fini(&fake);
}

/* ---- Idempotency keys ---- */

static int till_add(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    int64_t *sum = state, n;
    (void)self;
    if (mesh_match(message, "~i", &n) != MESH_OK && mesh_match(message, "%{add: ~i}", &n) != MESH_OK)
        return MESH_ENOMATCH;
    *sum += n;
    return mesh_replyf(from, "~i", *sum);
}

static const mesh_module till = {.size = sizeof till,
                                 .name = "Till",
                                 .state_size = sizeof(int64_t),
                                 .handle_call = till_add,
                                 .snapshot = snapshot_int64,
                                 .restore = restore_int64,
                                 .durable = true};

TEST(an_idempotency_key_repeats_the_reply)
{
    static const char line[] = "POST /call/lab/Till/1", key[] = JSON "Idempotency-Key: \"8e03\"\r\n";
    struct fake fake;
    struct world *w = begin(NULL, 0);
    fake_init(&fake);
    struct store *store = fake_open(&fake, false);
    w->node->durable.store = store;
    assert_int_equal(mesh_register_module(w->node, &till), MESH_OK);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(ask(w, line, key, "5"), 200);
        assert_string_equal(w->body, "5\n");
    }
    assert_int_equal(ask(w, line, key, "6"), 422);
    assert_non_null(strstr(w->body, "MESH_EINVAL"));
    answers(w, line, "5", 200, "10\n");
    assert_int_equal(ask(w, "POST /call/lab/Probe/1", key, "{\"echo\":1}"), 400);
    assert_non_null(strstr(w->body, "MESH_ENOTDURABLE"));
    assert_int_equal(ask(w, "POST /cast/lab/Till/1", key, "5"), 400);
    assert_non_null(strstr(w->body, "HTTP_KEY"));
    assert_int_equal(ask(w, line, JSON "Idempotency-Key:\r\n", "5"), 400);
    end(w);
    store_close(store, 60000);
    fake_fini(&fake);
}

static void pays(struct world *w, const char *key, const char *body, const char *wanted)
{
    char headers[256];
    snprintf(headers, sizeof headers, JSON "Idempotency-Key: %s\r\n", key);
    assert_int_equal(ask(w, "POST /call/lab/Till/1", headers, body), 200);
    assert_string_equal(w->body, wanted);
}

static void pays_directly(struct world *w, const char *key, const char *body, const char *wanted)
{
    mesh_buf payload;
    mesh_result result;
    mesh_buf_init(&payload);
    assert_int_equal(convert_read(mesh_str(body), &payload, &(mesh_reason){""}), MESH_OK);
    const mesh_request request = {
        .capability = "lab", .module = "Till", .id = mesh_str("1"), .payload = mesh_buf_term(&payload)};
    assert_int_equal(mesh_call_once(w->node, &request, mesh_str(key), &result), MESH_OK);
    assert_int_equal(mesh_match(result.value, wanted), MESH_OK);
    mesh_result_release(&result);
    mesh_buf_fini(&payload);
}

TEST(equivalent_keys_and_bodies_are_repeats)
{
    struct fake fake;
    struct world *w = begin(NULL, 0);
    fake_init(&fake);
    struct store *store = fake_open(&fake, false);
    w->node->durable.store = store;
    assert_int_equal(mesh_register_module(w->node, &till), MESH_OK);
    pays(w, "a", "1", "1\n");
    pays(w, "a ", "1", "1\n");
    pays(w, "a\t", "1", "1\n");
    pays(w, "\"a\"", "1", "1\n");
    pays(w, "\"b\" ", "1", "2\n");
    pays(w, "b", "1", "2\n");
    pays(w, "\"b \"", "1", "3\n");
    pays(w, "c", "{\"x\":[{\"q\":1,\"p\":2}],\"add\":1}", "4\n");
    pays(w, "c", "{\"add\":1,\"x\":[{\"p\":2,\"q\":1}]}", "4\n");
    assert_int_equal(ask(w, "POST /call/lab/Till/1", JSON "Idempotency-Key: c\r\n", "{\"x\":1,\"add\":1}"), 422);

    /* The payload has the members in sorted order, as in stored keys. */
    pays_directly(w, "d", "{\"add\":1,\"x\":0}", "5");
    pays(w, "d", "{\"x\":0,\"add\":1}", "5\n");

    /* A program's keys are compared byte for byte. Earlier releases stored headers in the same way. */
    pays_directly(w, "e", "1", "6");
    pays_directly(w, "e ", "1", "7");
    pays_directly(w, "\"e\"", "1", "8");
    pays(w, "e ", "1", "7\n");
    pays(w, "\"e\"", "1", "8\n");
    pays_directly(w, "\"b\" ", "1", "2");
    end(w);
    store_close(store, 60000);
    fake_fini(&fake);
}

/* ---- Access ---- */

TEST(tokens_are_required)
{
    struct world *w = begin("secret", 0);
    assert_int_equal(ask(w, "GET /health", "Host: example.com\r\n", ""), 200);
    assert_int_equal(ask(w, "GET /live", "Host: example.com\r\n", ""), 200);
    assert_int_equal(ask(w, "GET /metrics", LOCAL, ""), 401);
    assert_non_null(strstr(w->answer, "WWW-Authenticate: Bearer\r\n"));
    assert_int_equal(ask(w, "GET /other", LOCAL, ""), 401);
    assert_int_equal(ask(w, "POST /call/lab/Probe/1", JSON, "1"), 401);
    assert_int_equal(ask(w, "POST /call/lab/Probe/1", JSON "Authorization: Bearer secre\r\n", "1"), 401);
    assert_int_equal(ask(w, "GET /stats", LOCAL "Authorization: Bearer secret \r\n", ""), 200);
    assert_int_equal(ask(w, "GET /metrics", "Host: a.example\r\nAuthorization: Bearer secret\r\n", ""), 200);
    assert_int_equal(ask(w, "POST /call/lab/Probe/1", JSON "Authorization: Bearer secret\r\n", "{\"echo\":1}"), 200);
    end(w);
}

/* A proxy forwards the public host name; a monitoring system uses the read-only token. */
TEST(named_hosts_and_read_tokens_are_accepted)
{
    static const char *const hosts[] = {"api.example.com"};
    struct world *w = begin_with(0, (struct http_options){.hosts = hosts, .host_count = 1});
    assert_int_equal(ask(w, "GET /health", "Host: API.example.com:443\r\n", ""), 200);
    assert_non_null(strstr(w->answer, "Keep-Alive: timeout=85\r\n"));
    assert_int_equal(ask(w, "GET /health", "Host: api.example.com.evil\r\n", ""), 421);
    end(w);
    w = begin_with(0, (struct http_options){.tokens = tokens_of("secret"), .read_tokens = tokens_of("looks")});
    assert_int_equal(ask(w, "GET /metrics", LOCAL "Authorization: Bearer looks\r\n", ""), 200);
    assert_non_null(strstr(w->body, "\nprocess_open_fds "));
    assert_int_equal(ask(w, "GET /openapi.json", LOCAL, ""), 401);
    assert_int_equal(ask(w, "GET /openapi.json", LOCAL "Authorization: Bearer looks\r\n", ""), 200);
    assert_int_equal(ask(w, "POST /call/lab/Probe/1/echo", JSON "Authorization: Bearer looks\r\n", "1"), 401);
    assert_int_equal(ask(w, "POST /call/lab/Probe/1", JSON "Authorization: Bearer looks\r\n", "1"), 401);
    end(w);
}

TEST(a_node_without_a_cluster_has_a_dashboard)
{
    static const char *const questions[] = {"info",   "stats",     "busy",         "waits",   "moves",   "history/60",
                                            "log/0",  "crashing",  "crashes",      "hot_ids", "modules", "builds",
                                            "health", "largest/0", "capabilities", "ring/lab"};
    struct world *w = begin(NULL, 0);
    char line[64];
    answers(w, "GET /", "", 200, "<title>Mesh</title>");
    assert_non_null(strstr(w->answer, "Content-Security-Policy: default-src 'none';"));
    for (size_t i = 0; i < sizeof questions / sizeof questions[0]; i++) {
        snprintf(line, sizeof line, "GET /admin/%s", questions[i]);
        answers(w, line, "", 200, "\"value\":");
    }
    answers(w, "POST /call/lab/Probe/%2E%2E", "{\"echo\":1}", 200, "1");
    answers(w, "GET /admin/find/=.", "", 200, "\"id\":\"..\"");
    answers(w, "GET /admin/show/lab/Probe/=..", "", 200, "\"alive\":true");
    answers(w, "POST /admin/sleep/lab/Probe/=..", "", 400, "its state would be lost");
    answers(w, "POST /admin/stop/lab/Probe/=..", "", 200, "nonode@nohost");
    answers(w, "GET /admin/show/lab/Probe/=..", "", 200, "\"alive\":false");
    answers(w, "POST /admin/stop/lab/Probe/=..", "", 409, "MESH_ENOPROCESS");
    answers(w, "GET /admin/log/x", "", 404, "expected /admin/log/SECONDS");
    answers(w, "GET /admin/find/%", "", 400, "two hexadecimal digits");
    answers(w, "POST /admin/drain/1", "", 404, "HTTP_PATH");
    http_close(w->http);
    answers(w, "GET /admin/info", "", 503, "MESH_ESTOPPING");
    end(w);
}

TEST(the_dashboard_is_guarded)
{
    static const char stop[] = "POST /admin/stop/lab/Probe/1";
    struct world *w = begin(NULL, 0);
    assert_int_equal(ask(w, "GET /admin/stop/lab/Probe/1", JSON, ""), 405);
    assert_non_null(strstr(w->answer, "Allow: POST\r\n"));
    assert_int_equal(ask(w, stop, LOCAL "Content-Type: text/plain\r\n", ""), 415);
    assert_int_equal(ask(w, stop, JSON "Sec-Fetch-Site: same-site\r\n", ""), 403);
    assert_int_equal(ask(w, "GET /admin/info", LOCAL "Sec-Fetch-Site: cross-site\r\n", ""), 403);
    assert_int_equal(ask(w, "GET /", LOCAL "Sec-Fetch-Site: cross-site\r\n", ""), 200);
    assert_int_equal(ask(w, "GET /admin/info", "Host: rebound.example\r\n", ""), 421);
    end(w);
    w = begin_with(0, (struct http_options){.tokens = tokens_of("secret"), .read_tokens = tokens_of("looks")});
    assert_int_equal(ask(w, "GET /", LOCAL, ""), 200);
    assert_int_equal(ask(w, "GET /admin/info", LOCAL, ""), 401);
    assert_int_equal(ask(w, "GET /admin/info", LOCAL "Authorization: Bearer looks\r\n", ""), 200);
    assert_int_equal(ask(w, stop, JSON "Authorization: Bearer looks\r\n", ""), 401);
    assert_int_equal(ask(w, "POST /admin/sleep/lab/Probe/1", JSON "Authorization: Bearer looks\r\n", ""), 401);
    assert_int_equal(ask(w, "POST /admin/forget/lab/Probe/1", JSON "Authorization: Bearer looks\r\n", ""), 401);
    assert_int_equal(ask(w, stop, JSON "Authorization: Bearer secret\r\n", ""), 409);
    end(w);
    w = begin_with(0, (struct http_options){.no_dashboard = true});
    answers(w, "GET /", "", 404, "HTTP_PATH");
    answers(w, "GET /admin/info", "", 404, "HTTP_PATH");
    answers(w, stop, "", 404, "HTTP_PATH");
    answers(w, "GET /metrics", "", 200, "mesh_calls_total");
    end(w);
}

/* The third connection gets 503, and connections beyond the spare slots are closed. */
TEST(excess_connections_get_503)
{
    enum { ENOUGH = 2, ALL = ENOUGH + HTTP_SPARE_CONNECTIONS };
    struct world *w = begin_with(0, (struct http_options){.max_connections = ENOUGH});
    int fds[ALL];
    char byte;
    for (int i = 0; i < ENOUGH; i++)
        fds[i] = dial(w);
    answers(w, "POST /call/lab/Probe/1", "1", 503, "HTTP_CONNECTIONS");
    answers(w, "GET /health", "", 200, "ok");
    for (int i = ENOUGH; i < ALL; i++)
        fds[i] = dial(w);
    int last = dial(w);
    assert_true(recv(last, &byte, 1, 0) <= 0);
    close(last);
    assert_true(http_rejected_connections(w->http) >= 2);
    for (int i = 0; i < ALL; i++)
        close(fds[i]);
    for (const uint64_t end_ms = os_now_ms() + ANSWER_MS; w->http->connections.count > 0; sched_yield())
        assert_true(os_now_ms() < end_ms);
    answers(w, "POST /call/lab/Probe/1", "{\"echo\":1}", 200, "1");
    record_recovery("connections");
    end(w);
}

TEST(busy_processes_are_429)
{
    struct world *w = begin(NULL, 0);
    int fds[2];
    gate.entered = 0;
    gate.open = false;
    fds[0] = begin_ask(w, "POST /call/lab/Narrow/1", JSON, "0");
    pthread_mutex_lock(&gate.lock);
    while (gate.entered == 0)
        pthread_cond_wait(&gate.changed, &gate.lock);
    pthread_mutex_unlock(&gate.lock);
    /* Either of the two requests waits in the mailbox. */
    fds[1] = begin_ask(w, "POST /call/lab/Narrow/1", JSON, "1");
    int third = begin_ask(w, "POST /call/lab/Narrow/1", JSON, "2");
    struct pollfd polls[] = {{.fd = fds[1], .events = POLLIN}, {.fd = third, .events = POLLIN}};
    assert_int_equal(poll(polls, 2, ANSWER_MS), 1);
    bool second_refused = polls[0].revents != 0;
    receive(w, second_refused ? fds[1] : third);
    assert_int_equal(w->status, 429);
    assert_non_null(strstr(w->body, "MESH_EBUSY"));
    assert_non_null(strstr(w->answer, "Retry-After: 1\r\n"));
    pthread_mutex_lock(&gate.lock);
    gate.open = true;
    pthread_cond_broadcast(&gate.changed);
    pthread_mutex_unlock(&gate.lock);
    receive(w, fds[0]);
    assert_int_equal(w->status, 200);
    receive(w, second_refused ? third : fds[1]);
    assert_int_equal(w->status, 200);
    end(w);
}

/* Far more calls are pending than there are threads, and they complete out of order. */
TEST(waiting_calls_hold_no_thread)
{
    struct world *w = begin(NULL, 0);
    int fds[HELD_MAX];
    char line[64];
    mesh_stats stats = {.size = sizeof stats};
    for (int i = 0; i < HELD_MAX; i++) {
        snprintf(line, sizeof line, "POST /call/lab/Probe/%d", i);
        fds[i] = begin_ask(w, line, JSON, "\":hold\"");
    }
    while (stats.calls < HELD_MAX) /* All calls must reach their processes before the casts. */
        assert_int_equal(mesh_stats_read(w->node, "lab", NULL, &stats), MESH_OK);
    for (int i = HELD_MAX - 1; i >= 0; i--) {
        snprintf(line, sizeof line, "POST /cast/lab/Probe/%d", i);
        answers(w, line, "\":done\"", 202, "sent");
        receive(w, fds[i]);
        assert_int_equal(w->status, 200);
        assert_string_equal(w->body, "\":done\"\n");
    }
    end(w);
}

TEST(large_bodies_are_413)
{
    struct world *w = begin(NULL, 0);
    static const char head[] = "POST /call/lab/Probe/1 HTTP/1.1\r\nConnection: close\r\n" JSON;
    char request[512], long_path[40000];
    int fd = dial(w);
    int len = snprintf(request, sizeof request, "%sContent-Length: 2000000\r\n\r\n", head);
    send_bytes(fd, request, (size_t)len);
    assert_true(pour(fd, 2000000));
    receive(w, fd);
    assert_int_equal(w->status, 413);
    fd = dial(w);
    len = snprintf(request, sizeof request, "%sContent-Length: 99999999999\r\n\r\n", head);
    send_bytes(fd, request, (size_t)len);
    receive(w, fd); /* The response comes before the body is sent. */
    assert_int_equal(w->status, 413);
    fd = dial(w);
    len = snprintf(request, sizeof request, "%sTransfer-Encoding: chunked\r\n\r\n9000000\r\n", head);
    send_bytes(fd, request, (size_t)len);
    assert_false(pour(fd, 32u << 20)); /* The server closes the connection some time after 8 MiB. */
    close(fd);
    memset(long_path, 'x', sizeof long_path);
    fd = dial(w);
    send_bytes(fd, "GET /", 5);
    send_bytes(fd, long_path, sizeof long_path);
    char first[16];
    /* The server sends an error response, or none if it cannot parse the request. */
    ssize_t n = recv(fd, first, sizeof first - 1, 0);
    first[n > 0 ? n : 0] = '\0';
    assert_true(n <= 0 || strstr(first, " 4") != NULL);
    close(fd);
    answers(w, "GET /health", "", 200, "ok");
    answers(w, "POST /call/lab/Probe/1", "{\"echo\":1}", 200, "1");
    assert_int_equal(w->http->bodies_bytes, 0);
    record_recovery("one body");
    record_recovery("request line and headers");
    end(w);
}

TEST(bodies_share_a_limit)
{
    struct world *w = begin(NULL, 0);
    w->http->bodies_bytes += HTTP_MAX_BODIES_BYTES - 10;
    for (int i = 0; i < 2; i++) {
        answers(w, "POST /call/lab/Probe/1", "{\"echo\":12}", 503, "too many large bodies");
        answers(w, "POST /call/lab/Probe/1", "{\"echo\":1}", 200, "1");
    }
    record_recovery("all bodies being received on the private port");
    end(w);
}

TEST(routes_without_a_token_take_no_memory_for_bodies)
{
    struct world *w = begin("secret", 0);
    w->http->bodies_bytes += HTTP_MAX_BODIES_BYTES;
    assert_int_equal(ask(w, "POST /cast/lab/Probe/1", JSON "Authorization: Bearer secret\r\n", "{}"), 503);
    assert_int_equal(ask(w, "GET /live", LOCAL, "{}"), 200);
    assert_int_equal(ask(w, "GET /", LOCAL, "{}"), 200);
    end(w);
}

/* A client that trickles bytes is disconnected, but a client with a pending call is not. */
TEST(slow_clients_are_disconnected)
{
    struct world *w = begin(NULL, 1);
    int slow = dial(w), patient = begin_ask(w, "POST /call/lab/Probe/1", JSON, "\":hold\"");
    struct pollfd poll_slow = {.fd = slow, .events = POLLIN};
    mesh_stats stats = {.size = sizeof stats};
    send_bytes(slow, "GET /hea", 8);
    while (stats.calls < 1)
        assert_int_equal(mesh_stats_read(w->node, "lab", NULL, &stats), MESH_OK);
    while (poll(&poll_slow, 1, 10) == 0) {
        (void)!send(slow, "l", 1, MSG_NOSIGNAL);
        http_sweep(w->http);
    }
    char byte;
    assert_true(recv(slow, &byte, 1, 0) <= 0);
    close(slow);
    mesh_buf message;
    mesh_buf_init(&message);
    assert_int_equal(mesh_build(&message, "1"), MESH_OK);
    const mesh_request release = {
        .capability = "lab", .module = "Probe", .id = mesh_str("1"), .payload = mesh_buf_term(&message)};
    assert_int_equal(mesh_cast(w->node, &release), MESH_OK);
    mesh_buf_fini(&message);
    receive(w, patient);
    assert_int_equal(w->status, 200);
    record_recovery("receiving a request, or sending a response");
    end(w);
}

/* A call completes normally after its client has disconnected. */
TEST(clients_may_disconnect_during_a_call)
{
    struct world *w = begin(NULL, 0);
    mesh_stats stats = {.size = sizeof stats};
    int leaves = begin_ask(w, "POST /call/lab/Probe/1", JSON, "\":hold\"");
    while (stats.calls < 1)
        assert_int_equal(mesh_stats_read(w->node, "lab", NULL, &stats), MESH_OK);
    close(leaves);
    answers(w, "POST /cast/lab/Probe/1", "1", 202, "sent");
    answers(w, "POST /call/lab/Probe/1", "{\"echo\":1}", 200, "1");
    leaves = dial(w);
    send_bytes(leaves, "POST /call/lab/Probe/1 HTTP/1.1\r\nContent-Length: 9\r\n\r\n{", 55);
    close(leaves);
    answers(w, "GET /health", "", 200, "ok");
    end(w);
}

/* Several requests share one connection; the first two are pipelined. */
TEST(connections_are_kept_alive)
{
    struct world *w = begin(NULL, 0);
    static const char both[] = "GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n"
                               "POST /call/lab/Probe/1 HTTP/1.1\r\n" JSON "Connection: close\r\nContent-Length: "
                               "10\r\n\r\n{\"echo\":7}";
    int fd = dial(w);
    send_bytes(fd, both, sizeof both - 1);
    receive(w, fd);
    assert_int_equal(w->status, 200);
    assert_non_null(strstr(w->body, "ok"));
    assert_non_null(strstr(w->body, "\r\n\r\n7\n"));
    end(w);
}

TEST(stopping_fails_pending_calls)
{
    struct world *w = begin(NULL, 0);
    mesh_stats stats = {.size = sizeof stats};
    int held = begin_ask(w, "POST /call/lab/Probe/1", JSON, "\":hold\"");
    while (stats.calls < 1)
        assert_int_equal(mesh_stats_read(w->node, "lab", NULL, &stats), MESH_OK);
    http_drain(w->http);
    answers(w, "GET /health", "", 503, "draining");
    answers(w, "GET /live", "", 200, "{\"status\":\"alive\"}");
    answers(w, "POST /call/lab/Probe/2", "{\"echo\":1}", 200, "1");
    http_close(w->http);
    answers(w, "POST /call/lab/Probe/2", "{\"echo\":1}", 503, "MESH_ESTOPPING");
    answers(w, "POST /cast/lab/Probe/2", "1", 503, "MESH_ESTOPPING");
    answers(w, "GET /metrics", "", 503, "MESH_ESTOPPING");
    assert_int_equal(mesh_node_stop(w->node), MESH_OK);
    receive(w, held);
    assert_int_equal(w->status, 500);
    assert_non_null(strstr(w->body, "MESH_ENOREPLY"));
    answers(w, "GET /health", "", 503, "draining");
    assert_true(http_stop(w->http, ANSWER_MS));
    free(w);
}

/* A restarted server can bind its port again despite connections in TIME_WAIT. */
TEST(a_port_is_reusable_at_once)
{
    struct world *w = begin(NULL, 0);
    const uint16_t port = http_port(w->http);
    answers(w, "GET /health", "", 200, "ok"); /* The server closes first, so its side enters TIME_WAIT. */
    end(w);
    w = begin_with(port, (struct http_options){.tokens = NULL});
    answers(w, "GET /health", "", 200, "ok");
    end(w);
}

/* ---- Metrics ---- */

/* Validates a line of Prometheus text: HELP and TYPE precede a family's samples, and labels are limited. */
static void check_line(const char *line, char family[128])
{
    char name[128], type[16], label[32];
    double value;
    int used = 0;
    if (sscanf(line, "# HELP %127[a-z_] %n", name, &used) == 1) {
        snprintf(family, 128, "%s", name);
        assert_true(line[used] != '\0');
        return;
    }
    if (sscanf(line, "# TYPE %127[a-z_] %15s", name, type) == 2) {
        assert_string_equal(name, family);
        bool counts = strlen(name) > 6 && strcmp(name + strlen(name) - 6, "_total") == 0;
        const bool spreads = strstr(name, "_call_seconds") != NULL || strstr(name, "_handler_seconds") != NULL;
        assert_string_equal(type, counts                                      ? "counter"
                                  : spreads                                   ? "histogram"
                                  : strstr(name, "_duration_seconds") != NULL ? "summary"
                                                                              : "gauge");
        return;
    }
    assert_int_equal(sscanf(line, "%127[a-z_]%n", name, &used), 1);
    static const char *const parts[] = {"_seconds_bucket", "_seconds_sum", "_seconds_count"};
    for (size_t i = 0; i < 3; i++)
        if (strstr(name, parts[i]) != NULL)
            *strrchr(name, '_') = '\0';
    assert_string_equal(name, family);
    if (line[used] == '{') {
        assert_int_equal(sscanf(line + used, "{%31[a-z]=\"", label), 1);
        assert_true(strcmp(label, "capability") == 0 || strcmp(label, "quantile") == 0 || strcmp(label, "code") == 0 ||
                    strcmp(label, "node") == 0 || strcmp(label, "le") == 0 || strcmp(label, "state") == 0 ||
                    strcmp(label, "limit") == 0 ||
                    (strcmp(label, "kind") == 0 && strcmp(name, "mesh_discarded_total") == 0) ||
                    (strcmp(label, "version") == 0 && strcmp(name, "mesh_build_info") == 0));
        used = (int)(strrchr(line, '}') + 1 - line);
    }
    assert_int_equal(sscanf(line + used, " %lf", &value), 1);
    assert_true(value >= 0);
}

TEST(metrics_are_prometheus)
{
    struct world *w = begin(NULL, 0);
    char family[128] = "", *save = NULL, *text;
    assert_int_equal(mesh_register_capability(w->node, "odd\"\\\n", NULL), MESH_OK);
    answers(w, "POST /call/lab/Probe/%22%0Aid", "{\"echo\":1}", 200, "1");
    answers(w, "GET /other", "", 404, "HTTP_PATH");
    answers(w, "GET /metrics", "", 200, "\nmesh_calls_total 1\n");
    answers(w, "GET /metrics", "", 200, "\nmesh_limit_reached_total{limit=\"max_mailbox\"} 0\n");
    assert_non_null(strstr(w->answer, "Content-Type: text/plain; version=0.0.4; charset=utf-8\r\n"));
    assert_non_null(strstr(w->body, "mesh_capability_calls_total{capability=\"lab\"} 1\n"));
    assert_non_null(strstr(w->body, "mesh_capability_calls_total{capability=\"odd\\\"\\\\\\n\"} 0\n"));
    assert_non_null(strstr(w->body, "mesh_http_requests_total{code=\"404\"} 1\n"));
    assert_non_null(strstr(w->body, "mesh_call_duration_seconds{quantile=\"0.99\"} "));
    assert_non_null(strstr(w->body, "mesh_call_seconds_bucket{le=\"68.7194767\"} 1\n"));
    assert_non_null(strstr(w->body, "mesh_call_seconds_count 1\n"));
    assert_null(strstr(w->body, "id\""));
    text = strdup(w->body);
    for (char *line = strtok_r(text, "\n", &save); line != NULL; line = strtok_r(NULL, "\n", &save))
        check_line(line, family);
    assert_non_null(strstr(w->body, "\nprocess_start_time_seconds "));
    /* This is the last family, so the output is complete. */
    assert_string_equal(family, "mesh_catalog_limit_reached_total");
    free(text);
    answers(w, "GET /stats", "", 200, "{\"node\":\"nonode@nohost\",\"stats\":{\"processes\":1,");
    assert_non_null(strstr(w->body, "\"odd\\\"\\\\\\n\":{"));
    end(w);
}

/* If a series appeared only with its first discard, Prometheus's increase() would miss that discard. */
TEST(metrics_have_every_discard_from_the_start)
{
    struct world *w = begin(NULL, 0);
    char line[128];
    mesh_discard d;
    answers(w, "GET /metrics", "", 200, "\nmesh_discarded_total{kind=\"state\",cause=\"not_saved\"} 0\n");
    for (size_t i = 0; mesh_discard_read(w->node, i, &d) == MESH_OK; i++) {
        snprintf(line, sizeof line, "\nmesh_discarded_total{kind=\"%s\",cause=\"%s\"} 0\n", d.kind, d.cause);
        assert_non_null(strstr(w->body, line));
    }
    end(w);
}

TEST(metrics_by_module_are_bounded)
{
    struct world *w = begin(NULL, 0);
    char name[16], line[64];
    answers(w, "POST /call/lab/Probe/1", "\":crash\"", 500, "MESH_ECRASHED");
    answers(w, "GET /metrics", "", 200,
            "\nmesh_module_errors_total{capability=\"lab\",module=\"Probe\",error=\"MESH_ECRASHED\"} 1\n");
    assert_non_null(strstr(w->body, "\nmesh_module_calls_total{capability=\"lab\",module=\"Probe\"} 1\n"));
    assert_non_null(strstr(w->body, "\nmesh_module_crashes_total{capability=\"lab\",module=\"Probe\"} 1\n"));
    assert_non_null(strstr(w->body, "\nmesh_module_handler_seconds_count{capability=\"lab\",module=\"Probe\"} 1\n"));
    for (int i = 1; i <= METRICS_MAX_MODULES + 1; i++) {
        snprintf(name, sizeof name, "M\"%d", i);
        const mesh_module module = {.size = sizeof module, .name = name};
        assert_int_equal(mesh_register_module(w->node, &module), MESH_OK);
        snprintf(line, sizeof line, "POST /call/lab/M%%22%d/1", i);
        answers(w, line, "1", 500, "MESH_ENOREPLY");
    }
    answers(w, "GET /metrics", "", 200, "\nmesh_modules_omitted 2\n");
    assert_non_null(strstr(w->body, "module=\"M\\\"127\",error=\"MESH_ENOREPLY\"} 1\n"));
    assert_null(strstr(w->body, "M\\\"128"));
    end(w);
}

/* Prometheus rejects a whole scrape for one invalid label, and the path of a module file may have any bytes. */
TEST(labels_of_metrics_are_utf8)
{
    char text[64] = "";
    FILE *to = fmemopen(text, sizeof text, "w");
    metrics_put_sample(to, "m", METRICS_LABELS("file", "\xe9/\u00e9\""), 1);
    fclose(to);
    assert_string_equal(text, "mesh_m{file=\"\\\\xE9/\u00e9\\\"\"} 1\n");
}

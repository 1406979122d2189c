/* Tests of mesh/gateway.h, as a user's program calls it. */
#include "unit/gateway/routes/world.h"

#include <semaphore.h>

#include <mesh/gateway.h>
#include <mesh/version.h>

#include "gateway/routes/catalog.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"

static struct world *begin_gateway(mesh_gateway_options options, mesh_gateway **gateway)
{
    struct world *w = begin_node();
    options.size = sizeof options;
    options.http = "127.0.0.1:0";
    assert_int_equal(mesh_gateway_start(w->node, &options, gateway, NULL), MESH_OK);
    w->port = mesh_gateway_port(*gateway);
    return w;
}

static void end_gateway(struct world *w, mesh_gateway *gateway)
{
    assert_int_equal(mesh_gateway_stop(gateway), MESH_OK);
    assert_int_equal(mesh_node_stop(w->node), MESH_OK);
    free(w);
}

TEST(a_program_serves_calls_metrics_and_the_dashboard)
{
    char host[] = "api.example.com";
    const char *hosts[] = {host};
    mesh_gateway *gateway;
    struct world *w = begin_gateway((mesh_gateway_options){.hosts = hosts, .host_count = 1}, &gateway);
    host[0] = 'x';
    assert_int_equal(ask(w, "GET /health", "Host: api.example.com\r\n", ""), 200);
    answers(w, "POST /call/lab/Probe/1", "{\"echo\":7}", 200, "7\n");
    answers(w, "GET /metrics", "", 200, "\nmesh_calls_total 1\n");
    answers(w, "GET /metrics", "", 200, "\nmesh_build_info{version=\"" MESH_VERSION_STRING "\"} 1\n");
    answers(w, "GET /openapi.json", "", 200, "\"" MESH_VERSION_STRING "\"");
    answers(w, "GET /", "", 200, "<title>Mesh</title>");
    answers(w, "GET /admin/info", "", 200, "nonode@nohost");
    end_gateway(w, gateway);
}

TEST(a_gateway_starts_drains_and_closes_in_steps)
{
    mesh_gateway *gateway;
    mesh_stats stats = {.size = sizeof stats};
    struct world *w = begin_gateway((mesh_gateway_options){.starting = true}, &gateway);
    answers(w, "POST /call/lab/Probe/1", "1", 503, "HTTP_STARTING");
    mesh_gateway_ready(gateway);
    const int held = begin_ask(w, "POST /call/lab/Probe/1", JSON, "\":hold\"");
    while (stats.calls < 1)
        assert_int_equal(mesh_stats_read(w->node, "lab", NULL, &stats), MESH_OK);
    mesh_gateway_drain(gateway);
    answers(w, "GET /health", "", 503, "draining");
    answers(w, "POST /call/lab/Probe/2", "{\"echo\":7}", 200, "7\n");
    assert_true(mesh_gateway_close(gateway, 0) >= 1);
    answers(w, "POST /call/lab/Probe/2", "1", 503, "MESH_ESTOPPING");
    assert_int_equal(mesh_gateway_stop(gateway), MESH_ESTUCK);
    assert_int_equal(mesh_node_stop(w->node), MESH_OK);
    assert_int_equal(mesh_gateway_stop(gateway), MESH_OK);
    receive(w, held);
    assert_int_equal(w->status, 500);
    free(w);
}

TEST(a_gateway_that_was_never_ready_serves_no_calls_in_its_drain)
{
    mesh_gateway *gateway;
    struct world *w = begin_gateway((mesh_gateway_options){.starting = true}, &gateway);
    mesh_gateway_drain(gateway);
    answers(w, "GET /health", "", 503, "draining");
    answers(w, "POST /call/lab/Probe/1", "{\"echo\":7}", 503, "MESH_ESTOPPING");
    answers(w, "POST /cast/unregistered/Probe/1", "1", 503, "MESH_ESTOPPING");
    end_gateway(w, gateway);
}

/* Adds a node's reply, padded with `len` bytes, to the catalog. Its one module has a type that is a list of itself. */
static void describe_with_padding(struct catalog *catalog, const char *node, size_t len)
{
    void *padding = calloc(1, len);
    mesh_buf reply;
    mesh_buf_init(&reply);
    assert_int_equal(mesh_build(&reply,
                                "%{capabilities: [], padding: ~b, modules: [%{name: \"M\", durable: false, "
                                "types: [{~u, \"\", 0, 0, [{\"\", 0}]}]}]}",
                                ((mesh_bytes){padding, len}), (unsigned)MESH_SHAPE_LIST_),
                     MESH_OK);
    catalog_on_reply(catalog, node, MESH_OK, mesh_buf_term(&reply));
    mesh_buf_fini(&reply);
    free(padding);
}

TEST(the_limits_of_descriptions_are_named_and_counted)
{
    struct catalog *catalog = catalog_create();
    describe_with_padding(catalog, "a@host", 1000);
    assert_non_null(strstr(catalog->offers->modules[0].problem, "over 32 levels"));
    assert_string_equal(catalog->missing.text, "");
    describe_with_padding(catalog, "b@host", CATALOG_MAX_BYTES - 1000);
    assert_non_null(strstr(catalog->missing.text, "b@host is left out"));
    assert_non_null(strstr(catalog->missing.text, "catalog_bytes"));
    assert_true(catalog->reached[CATALOG_LIMIT_BYTES] == 1 && catalog->reached[CATALOG_LIMIT_NESTING] == 1);
    catalog_release(catalog);
}

static void note_reload(void *reloaded, mesh_log_level level, const char *setting, const char *text)
{
    (void)text;
    if (level == MESH_LOG_INFO && strcmp(setting, "http-token-file") == 0)
        sem_post(reloaded);
}

TEST(tokens_are_reloaded_without_the_program)
{
    char path[] = "/tmp/mesh-gateway-XXXXXX";
    const int fd = mkstemp(path);
    const struct timespec deadline = {.tv_sec = time(NULL) + ANSWER_MS / 1000};
    sem_t reloaded;
    mesh_gateway *gateway;
    sem_init(&reloaded, 0, 0);
    assert_int_equal(write(fd, "one\n", 4), 4);
    struct world *w = begin_gateway(
        (mesh_gateway_options){.token_file = path, .notice = note_reload, .notice_context = &reloaded}, &gateway);
    assert_int_equal(ask(w, "GET /stats", LOCAL "Authorization: Bearer one\r\n", ""), 200);
    assert_int_equal(ask(w, "GET /stats", LOCAL "Authorization: Bearer two\r\n", ""), 401);
    assert_int_equal(write(fd, "two\n", 4), 4);
    assert_int_equal(sem_timedwait(&reloaded, &deadline), 0);
    assert_int_equal(ask(w, "GET /stats", LOCAL "Authorization: Bearer two\r\n", ""), 200);
    end_gateway(w, gateway);
    close(fd);
    unlink(path);
}

TEST(notices_are_events_of_the_nodes_log)
{
    char path[] = "/tmp/mesh-gateway-XXXXXX";
    const int fd = mkstemp(path);
    const mesh_gateway_options options = {.size = sizeof options,
                                          .http = "127.0.0.1:0",
                                          .public_address = "127.0.0.1:0",
                                          .public_modules = (const char *[]){"lab:Probe"},
                                          .public_module_count = 1,
                                          .jwt_key_file = path};
    struct world *w = calloc(1, sizeof *w);
    mesh_gateway *gateway;
    assert_true(dprintf(fd, "%064d\n", 1) > 0);
    w->node = new_node((mesh_node_options){.workers = 1, .log = logged_sink});
    assert_int_equal(mesh_gateway_start(w->node, &options, &gateway, NULL), MESH_OK);
    w->port = mesh_gateway_public_port(gateway);
    assert_int_equal(ask(w, "POST /request/lab/Probe/1/add", LOCAL "Authorization: Bearer a.b.c\r\n", "{}"), 401);
    assert_true(dprintf(fd, "%064d\n", 2) > 0);
    assert_logged("WARN client refused detail=\"refused a *HTTP_TOKEN*; times: 1\"");
    assert_logged("INFO credentials loaded setting=jwt-key-file detail=\"reloaded; keys in use: 2\"");
    assert_int_equal(ftruncate(fd, 0), 0);
    assert_logged("ERROR cannot load credentials setting=jwt-key-file detail=\"keeping the previous keys: *");
    w->port = mesh_gateway_port(gateway);
    answers(w, "GET /admin/log/0", "", 200, "cannot load credentials");
    end_gateway(w, gateway);
    close(fd);
    unlink(path);
}

static void refuses(const struct world *w, mesh_gateway_options options, int error, const char *wanted)
{
    mesh_gateway *gateway = NULL;
    mesh_reason reason;
    options.size += sizeof options;
    assert_int_equal(mesh_gateway_start(w->node, &options, &gateway, &reason), error);
    assert_null(gateway);
    assert_contains(reason.text, wanted);
}

TEST(invalid_options_are_explained)
{
    static const char any[] = "127.0.0.1:0";
    mesh_gateway *gateway;
    struct world *w = begin_gateway((mesh_gateway_options){0}, &gateway);
    char taken[32];
    snprintf(taken, sizeof taken, "127.0.0.1:%u", (unsigned)w->port);
    refuses(w, (mesh_gateway_options){.size = 1, .http = any}, MESH_EINVAL, "size");
    const size_t to_shorter = offsetof(mesh_gateway_options, jwt_scopes) - sizeof(mesh_gateway_options);
    refuses(w, (mesh_gateway_options){.size = to_shorter, .http = any}, MESH_EINVAL, "or rebuild");
    refuses(w, (mesh_gateway_options){0}, MESH_EINVAL, "expected an address");
    refuses(w, (mesh_gateway_options){.http = "127.0.0.1:"}, MESH_EINVAL, "expected an address");
    refuses(w, (mesh_gateway_options){.http = "0.0.0.0:0"}, MESH_EINVAL, "requires token_file");
    refuses(w, (mesh_gateway_options){.http = any, .read_token_file = "a"}, MESH_EINVAL, "requires token_file");
    refuses(w, (mesh_gateway_options){.http = any, .token_file = "no-such-file"}, MESH_EINVAL, "No such file");
    refuses(w, (mesh_gateway_options){.http = any, .host_count = 1}, MESH_EINVAL, "hosts");
    refuses(w, (mesh_gateway_options){.http = taken}, MESH_ESYSTEM, "already in use");
    assert_int_equal(mesh_gateway_start(w->node, NULL, &gateway, NULL), MESH_EINVAL);
    assert_int_equal(mesh_gateway_stop(NULL), MESH_OK);
    end_gateway(w, gateway);
}

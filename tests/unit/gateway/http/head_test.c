/* Tests of the parsers for request paths, headers, /admin/ routes and listen addresses. */
#include "support/check.h"

#include "gateway/http/head.h"
#include "gateway/http/listen_address.h"
#include "gateway/routes/admin_route.h"

static struct target target;

static void parses(const char *path, enum target_kind kind)
{
    assert_int_equal(target_parse(path, &target), MESH_OK);
    assert_int_equal(target.kind, kind);
}

TEST(paths_name_processes)
{
    parses("/call/hall/Greeter/door", TARGET_CALL);
    assert_string_equal(target.capability, "hall");
    assert_string_equal(target.module, "Greeter");
    assert_int_equal(target.id_len, 4);
    assert_memory_equal(target.id, "door", 4);
    parses("/cast/a%20b/My%2eApp/%00%2F%ff+..", TARGET_CAST);
    assert_string_equal(target.capability, "a b");
    assert_string_equal(target.module, "My.App");
    assert_int_equal(target.id_len, 6);
    assert_memory_equal(target.id, "\0/\xff+..", 6);
}

TEST(only_known_paths_match)
{
    parses("/metrics", TARGET_METRICS);
    parses("/stats", TARGET_STATS);
    parses("/health", TARGET_HEALTH);
    parses("/live", TARGET_LIVE);
    static const char *const none[] = {"",
                                       "/",
                                       "*",
                                       "/call",
                                       "/call/",
                                       "/call/a/b",
                                       "/calls",
                                       "/call/a/b/c/d/e",
                                       "/call/a/b/c/",
                                       "/metrics/",
                                       "/../health",
                                       "/%68ealth",
                                       "http://a/health"};
    for (size_t i = 0; i < sizeof none / sizeof none[0]; i++)
        parses(none[i], TARGET_NONE);
}

TEST(invalid_paths_return_specific_errors)
{
    char path[3 * 5000];
    assert_int_equal(target_parse("/call//b/c", &target), MESH_EBADNAME);
    assert_int_equal(target_parse("/call/a//c", &target), MESH_EBADNAME);
    assert_int_equal(target_parse("/call/a%00/b/c", &target), MESH_EBADNAME);
    assert_int_equal(target_parse("/call/a/b/", &target), MESH_EBADID);
    assert_int_equal(target_parse("/call/a/b/%", &target), MESH_EINVAL);
    assert_int_equal(target_parse("/call/a/b/%a", &target), MESH_EINVAL);
    assert_int_equal(target_parse("/call/a/b/%ag", &target), MESH_EINVAL);
    assert_int_equal(target_parse("/call/a%/b/c", &target), MESH_EINVAL);
    memset(path, 'x', sizeof path);
    memcpy(path, "/call/a/b/", 10);
    path[10 + 4096] = '\0';
    assert_int_equal(target_parse(path, &target), MESH_OK);
    assert_int_equal(target.id_len, 4096);
    path[10 + 4096] = 'x';
    path[10 + 4097] = '\0';
    assert_int_equal(target_parse(path, &target), MESH_EBADID);
    memcpy(path + 2000, "/b/c", 5);
    memset(path + 6, 'x', 1994);
    assert_int_equal(target_parse(path, &target), MESH_EBADNAME);
}

TEST(timeouts_are_bounded)
{
    uint32_t ms = 7;
    assert_true(head_timeout(NULL, &ms));
    assert_int_equal(ms, 0);
    assert_true(head_timeout("1", &ms));
    assert_int_equal(ms, 1);
    assert_true(head_timeout("3600000", &ms));
    assert_int_equal(ms, 3600000);
    static const char *const bad[] = {"", "0", "-1", "+1", " 1", "1 ", "1.5", "3600001", "99999999999999999999", "0x1"};
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++)
        assert_false(head_timeout(bad[i], &ms));
}

TEST(content_types_may_have_parameters)
{
    assert_true(head_is_json("application/json"));
    assert_true(head_is_json("Application/JSON ; charset=utf-8"));
    assert_false(head_is_json(NULL));
    assert_false(head_is_json("application/jsonx"));
    assert_false(head_is_json("text/plain"));
}

TEST(dns_names_are_not_local)
{
    static const char *const good[] = {"localhost",   "LOCALHOST:8080", "127.0.0.1",
                                       "10.1.2.3:80", "[::1]",          "[::1]:8080"};
    static const char *const bad[] = {"",          "example.com", "localhost.example.com", "127.0.0.1.example.com",
                                      "[::1",      "::1",         "[localhost]:1",         "localhost:x",
                                      "127.0.0.1]"};
    for (size_t i = 0; i < sizeof good / sizeof good[0]; i++)
        assert_true(head_is_local(good[i]));
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++)
        assert_false(head_is_local(bad[i]));
    assert_false(head_is_local(NULL));
}

TEST(endpoints_must_be_numeric)
{
    static const struct {
        const char *text;
        bool loopback;
    } good[] = {{"127.0.0.1:8080", true},        {"127.8.8.8:1", true}, {"0.0.0.0:65535", false},
                {"10.0.0.1:80", false},          {"[::1]:8080", true},  {"[::]:8080", false},
                {"[::ffff:127.0.0.1]:80", true}, {"localhost:80", true}};
    static const char *const bad[] = {"",
                                      ":8080",
                                      "8080",
                                      "127.0.0.1",
                                      "127.0.0.1:",
                                      "127.0.0.1:0",
                                      "1.1.1.1:65536",
                                      "1.1.1.1:-1",
                                      "example.com:80",
                                      "::1:8080",
                                      "[::1]",
                                      "[::1]:",
                                      "[]:80",
                                      "1.1.1.1:000080",
                                      "[127.0.0.1]:80"};
    struct listen_address e;
    for (size_t i = 0; i < sizeof good / sizeof good[0]; i++) {
        assert_true(listen_address_parse(good[i].text, strlen(good[i].text), &e));
        assert_int_equal(e.loopback, good[i].loopback);
    }
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++)
        assert_false(listen_address_parse(bad[i], strlen(bad[i]), &e));
}

static void asks(const char *path, const char *function, const char *wanted)
{
    char text[256];
    mesh_buf args;
    const struct admin_route *q = admin_route_find(path);
    assert_non_null(q);
    assert_string_equal(q->function, function);
    mesh_buf_init(&args);
    assert_int_equal(admin_route_parse(q, path, &args), MESH_OK);
    assert_string_equal(mesh_inspect_text(mesh_buf_term(&args), text, sizeof text), wanted);
    mesh_buf_fini(&args);
}

static void refuses(const char *path, int error)
{
    mesh_buf args;
    mesh_buf_init(&args);
    assert_int_equal(admin_route_parse(admin_route_find(path), path, &args), error);
    mesh_buf_fini(&args);
}

TEST(admin_routes_parse_arguments)
{
    asks("/admin/info", "info", "[]");
    asks("/admin/ring/a%2Fb", "ring", "[\"a/b\"]");
    asks("/admin/leave/game/a@b", "leave", "[\"game\", \"a@b\"]");
    asks("/admin/show/game/Room/%00%ff", "show", "[\"game\", \"Room\", <<0, 255>>]");
    asks("/admin/table/game/Room/1/log/ascending/50", "table", "[\"game\", \"Room\", \"1\", \"log\", false, 50, nil]");
    asks("/admin/table/game/Room/1/log/descending/1000/%7B1%7D", "table",
         "[\"game\", \"Room\", \"1\", \"log\", true, 1000, \"{1}\"]");
    assert_false(admin_route_find("/admin/table")->mutates);
    refuses("/admin/table/game/Room/1/log/up/50", MESH_ENOMATCH);
    refuses("/admin/table/game/Room/1/log/ascending/1001", MESH_ENOMATCH);
    refuses("/admin/table/game/Room/1/%00/ascending/1", MESH_EBADNAME);
    asks("/admin/tagged/game/Room/status/open/61.62", "tagged",
         "[%{capability: \"game\", cursor: \"61.62\", equal: \"open\", limit: 50, module: \"Room\", tag: \"status\"}]");
    refuses("/admin/tagged/game/Room/status/%7B1,", MESH_EBADTERM);
    asks("/admin/ids/game/", "ids", "[\"game\", \"\", nil]");
    asks("/admin/ids/game/ro/Room/room%201", "ids", "[\"game\", \"ro\", {\"Room\", \"room 1\"}]");
    asks("/admin/forget/game/Room/1", "forget", "[\"game\", \"Room\", \"1\", 5000]");
    assert_true(admin_route_find("/admin/forget/game/Room/1")->mutates);
    static const char *const none[] = {"/admin", "/admin/",     "/admin/drain/a", "/admin/information",
                                       "/info",  "/admin//info"};
    for (size_t i = 0; i < sizeof none / sizeof none[0]; i++)
        assert_null(admin_route_find(none[i]));
    asks("/admin/history/3600", "history", "[3600]");
    static const char *const no_times[] = {"", "0", "3601", "99999999999", "1x", "-1"};
    for (size_t i = 0; i < sizeof no_times / sizeof no_times[0]; i++) {
        char path[64];
        snprintf(path, sizeof path, "/admin/history/%s", no_times[i]);
        refuses(path, MESH_ENOMATCH);
    }
    refuses("/admin/info/", MESH_ENOMATCH);
    refuses("/admin/ring", MESH_ENOMATCH);
    refuses("/admin/ids/game/ro/Room", MESH_ENOMATCH);
    refuses("/admin/show/game/Room/1/2", MESH_ENOMATCH);
    refuses("/admin/show/game//1", MESH_EBADNAME);
    refuses("/admin/show/game/Room/", MESH_EBADID);
    refuses("/admin/ring/%0", MESH_EINVAL);
    refuses("/admin/ring/a%00", MESH_EBADNAME);
}

/* Tests of the conversion of admin replies, written here as terms, to text and JSON tables. */
#include "support/check.h"

#include "cli/client/reports.h"
#include "cli/text/text.h"
#include "support/fixtures/terms.h"

static void expect(struct columns *t, bool json, const char *wanted)
{
    char *text = NULL;
    size_t len = 0;
    FILE *to = open_memstream(&text, &len);
    assert_non_null(t);
    assert_non_null(to);
    if (json)
        columns_print_json(t, to);
    else
        columns_print(t, to, false);
    fclose(to);
    columns_destroy(t);
    assert_string_equal(text, wanted);
    free(text);
}

/* One node of a test's view, with its reply, which is NULL if it gave none. */
struct given {
    const char *name;
    bool beam;
    const char *answer;
};

static void view_of(struct view *view, const struct given *given, size_t count)
{
    view->count = count;
    view->nodes = calloc(count, sizeof *view->nodes);
    assert_non_null(view->nodes);
    for (size_t i = 0; i < count; i++) {
        struct view_node *s = &view->nodes[i];
        snprintf(s->name, sizeof s->name, "%s", given[i].name);
        s->beam = given[i].beam;
        mesh_buf_init(&s->value);
        if (given[i].answer != NULL)
            parse_new(&s->value, given[i].answer);
        s->answered = given[i].answer != NULL && strncmp(given[i].answer, "{:error", 7) != 0;
    }
}

#define INFO(draining, drained, capabilities, links)                                                                   \
    "%{name: \"x\", creation: 1, version: \"1.2.3\", uptime_ms: 61999, workers: 2, processes: 12, draining: " draining \
    ", drained: " drained ", refused: false, capabilities: " capabilities ", links: " links ", later: :added}"

TEST(nodes_have_a_row_each)
{
    static const struct given given[] = {
        {"a@h", false, INFO("false", "false", "[\"game\", \"chat\"]", "[%{name: \"b@h\", creation: 1, kind: :c}]")},
        {"b@h", true, NULL},
        {"c@h", false, INFO("true", "false", "[]", "[]")},
        {"d@h", false, INFO("true", "true", "[\"game\"]", "[]")},
        {"e@h", false, NULL},
    };
    struct view view;
    view_of(&view, given, 5);
    expect(table_nodes(&view, &(struct view){0}, (mesh_term){0}), false,
           "NODE  KIND  STATE      VERSION  UPTIME S  PROCESSES  LINKS  CAPABILITIES\n"
           "a@h   c     up         1.2.3          61         12      1  game chat\n"
           "b@h   beam  connected  -               -          -      -  -\n"
           "c@h   c     draining   1.2.3          61         12      0  \n"
           "d@h   c     drained    1.2.3          61         12      0  game\n"
           "e@h   c     no answer  -               -          -      -  -\n");
    view.count = 2;
    expect(table_nodes(&view, &(struct view){0}, (mesh_term){0}), true,
           "[{\"node\": \"a@h\", \"kind\": \"c\", \"state\": \"up\", \"version\": \"1.2.3\", \"uptime_s\": 61, "
           "\"processes\": 12, \"links\": 1, \"capabilities\": [\"game\", \"chat\"]},\n"
           " {\"node\": \"b@h\", \"kind\": \"beam\", \"state\": \"connected\", \"version\": null, \"uptime_s\": null, "
           "\"processes\": null, \"links\": null, \"capabilities\": null}]\n");
    view.count = 5;
    view_fini(&view);
}

TEST(beam_nodes_show_what_they_have_registered)
{
    static const struct given given[] = {{"b@h", true, NULL}, {"e@h", true, NULL}};
    struct view view;
    mesh_buf current, malformed;
    view_of(&view, given, 2);
    parse_new(&current,
              "[%{name: \"chat\", registered_by: [\"a@h\", \"b@h\"]}, %{name: \"game\", registered_by: [\"a@h\"]}, "
              "%{name: \"web\", registered_by: [\"b@h\"]}]");
    parse_new(&malformed, "[%{name: \"chat\", nodes: 2}]");
    expect(table_nodes(&view, &(struct view){0}, mesh_buf_term(&current)), false,
           "NODE  KIND  STATE      VERSION  UPTIME S  PROCESSES  LINKS  CAPABILITIES\n"
           "b@h   beam  connected  -        -         -          -      chat web\n"
           "e@h   beam  connected  -        -         -          -      \n");
    view.count = 1;
    expect(table_nodes(&view, &(struct view){0}, mesh_buf_term(&malformed)), true,
           "[{\"node\": \"b@h\", \"kind\": \"beam\", \"state\": \"connected\", \"version\": null, \"uptime_s\": null, "
           "\"processes\": null, \"links\": null, \"capabilities\": null}]\n");
    view.count = 2;
    mesh_buf_fini(&malformed);
    mesh_buf_fini(&current);
    view_fini(&view);
}

TEST(the_view_lists_the_target_and_its_peers)
{
    struct view view;
    mesh_buf info;
    parse_new(&info, "%{name: \"b@h\", links: [%{name: \"c@h\", kind: :beam}, %{name: \"a@h\", kind: :c}]}");
    assert_true(view_read(&view, mesh_buf_term(&info)));
    assert_int_equal(view.count, 3);
    assert_string_equal(view.nodes[0].name, "a@h");
    assert_false(view.nodes[0].beam);
    assert_string_equal(view.nodes[1].name, "b@h");
    assert_false(view.nodes[1].beam);
    assert_string_equal(view.nodes[2].name, "c@h");
    assert_true(view.nodes[2].beam);
    view_fini(&view);
    mesh_buf_fini(&info);
    parse_new(&info, "%{name: \"b@h\", links: [%{name: \"c@h\", kind: :beam}, 1]}");
    assert_false(view_read(&view, mesh_buf_term(&info)));
    view_fini(&view);
    mesh_buf_fini(&info);
}

TEST(capabilities_have_a_state)
{
    mesh_buf answer;
    parse_new(&answer, "[%{name: \"chat\", shards: 4096, strategy: :modulo, nodes: 3, held: 5, disagree: true},"
                       " %{name: \"game\", shards: 64, strategy: :capped, nodes: 12, held: 0, disagree: false},"
                       " %{name: \"pay\", shards: 1, strategy: :capped, nodes: 0, held: 0, disagree: false}]");
    expect(table_capabilities(mesh_buf_term(&answer)), false,
           "CAPABILITY  NODES  SHARDS  STRATEGY  STATE\n"
           "chat            3    4096  modulo    nodes disagree\n"
           "game           12      64  capped    ok\n"
           "pay             0       1  capped    leaving\n");
    mesh_buf_fini(&answer);
    parse_new(&answer, "[]");
    expect(table_capabilities(mesh_buf_term(&answer)), true, "[]\n");
    mesh_buf_fini(&answer);
}

#define RING                                                                                                           \
    "%{shards: 64, strategy: :capped, disagree: false, owners: \"\", nodes: [%{name: \"a@h\", weight: 1, owned: 21}, " \
    "%{name: \"b@h\", weight: 2, owned: 43}]}"

TEST(a_ring_shows_shares_and_moves)
{
    static const int64_t moved[] = {23, -1};
    mesh_buf answer;
    parse_new(&answer, RING);
    expect(table_ring(mesh_buf_term(&answer), moved, 2), false,
           "NODE  WEIGHT  SHARDS  PERCENT  MOVED IF IT LEFT\n"
           "a@h        1      21     32.8                23\n"
           "b@h        2      43     67.2                 -\n");
    expect(table_ring(mesh_buf_term(&answer), NULL, 0), true,
           "[{\"node\": \"a@h\", \"weight\": 1, \"shards\": 21, \"percent\": 32.8},\n"
           " {\"node\": \"b@h\", \"weight\": 2, \"shards\": 43, \"percent\": 67.2}]\n");
    mesh_buf_fini(&answer);
    parse_new(&answer, "%{moved: 25, least: 21, nodes: [%{name: \"a@h\", owned: 21, after: 0, gains: 0}, "
                       "%{name: \"b@h\", owned: 43, after: 64, gains: 21}]}");
    expect(table_leave(mesh_buf_term(&answer)), false,
           "NODE  SHARDS  SHARDS AFTER  GETS\n"
           "a@h       21             0     0\n"
           "b@h       43            64    21\n");
    mesh_buf_fini(&answer);
}

TEST(text_output_scales_units)
{
    static const struct given given[] = {
        {"a@h", false, "%{calls: 7, processes: 3, handler_p99_ns: 12999, call_p50_ns: 999, cluster: %{held: 5}}"},
        {"b@h", true, NULL},
        {"c@h", false, NULL},
        {"d@h", false, "{:error, %{error: :MESH_ENOCAPABILITY, text: \"\", reason: nil}}"},
    };
    struct view view;
    view_of(&view, given, 4);
    expect(table_stats(&view, false), false,
           "NODE  HELD  PROCESSES  SUSPENDED  CALLS  CASTS  CRASHES  TIMEOUTS  BUSY  REFUSED  DROPPED  STUCK  "
           "HANDLER P99 US  CALL P50 US  CALL P99 US\n"
           "a@h      5          3  -              7  -      -        -         -     -        -        -      "
           "            12            0  -\n"
           "c@h      -          -  -              -  -      -        -         -     -        -        -      "
           "             -            -  -\n");
    char *text = NULL;
    size_t len = 0;
    FILE *to = open_memstream(&text, &len);
    struct columns *t = table_stats(&view, true);
    columns_print_json(t, to);
    fclose(to);
    columns_destroy(t);
    assert_non_null(strstr(text, "{\"node\": \"a@h\", \"held\": 5, \"processes\": 3, \"shards\": null, "));
    assert_non_null(strstr(text, "\"handler_p99_ns\": 12999, "));
    /* These are absent from the reply. */
    assert_non_null(strstr(text, "\"post_retries\": null, \"quarantined\": null, "));
    assert_null(strstr(text, "b@h"));
    assert_null(strstr(text, "d@h"));
    free(text);
    view_fini(&view);
}

TEST(waits_of_all_nodes_are_merged)
{
    static const struct given given[] = {
        {"a@h", false,
         "%{count: 12, waits: [%{module: \"Room\", id: \"r1\", on: :call, on_module: \"User\", on_id: \"u\\0\", "
         "since_ms: "
         "420}, %{module: nil, id: \"\", on: :await, on_module: nil, on_id: \"\", since_ms: 3}]}"},
        {"b@h", false,
         "%{count: 1, waits: [%{module: \"Room\", id: \"r2\", on: :blocking, on_module: nil, on_id: \"\", since_ms: "
         "90}]}"},
        {"c@h", false, NULL},
    };
    struct view view;
    uint64_t left_out = 0;
    view_of(&view, given, 3);
    expect(table_waits(&view, 0, &left_out), false,
           "NODE  MODULE  ID  SINCE MS  WAITS FOR  OF MODULE  OF ID\n"
           "a@h   Room    r1       420  call       User       u\\x00\n"
           "b@h   Room    r2        90  blocking   -          \n"
           "a@h   -                  3  await      -          \n");
    assert_int_equal(left_out, 10);
    expect(table_waits(&view, 91, &left_out), false,
           "NODE  MODULE  ID  SINCE MS  WAITS FOR  OF MODULE  OF ID\n"
           "a@h   Room    r1       420  call       User       u\\x00\n");
    view_fini(&view);
}

#define SIXTY_ONE "1234567890123456789012345678901234567890123456789012345678901"

/* The id of the callee in a wait is cut after 64 bytes. The table must not show a partial character. */
TEST(truncated_ids_end_on_a_character_boundary)
{
    static const char *const ends[][2] = {
        {"\347\214\253", "\347\214\253"},    {"a\347\214", "a"},   {"ab\347", "ab"},
        {"a\303\274", "a\303\274"},          {"\360\237\220", ""}, {"abc", "abc"},
        {"\214\214\214", "\\x8c\\x8c\\x8c"},
    };
    for (size_t i = 0; i < sizeof ends / sizeof ends[0]; i++) {
        struct view view;
        char answer[256], wanted[256];
        uint64_t left_out;
        const struct given given = {"a@h", false, "%{count: 0, waits: []}"};
        view_of(&view, &given, 1);
        mesh_buf_clear(&view.nodes[0].value);
        snprintf(answer, sizeof answer, SIXTY_ONE "%s", ends[i][0]);
        assert_int_equal(
            mesh_build(&view.nodes[0].value,
                       "%{count: 1, waits: [%{module: \"Room\", id: \"r\", on: :call, on_module: \"User\", "
                       "on_id: ~s, since_ms: 1}]}",
                       (const char *)answer),
            MESH_OK);
        snprintf(wanted, sizeof wanted,
                 "NODE  MODULE  ID  SINCE MS  WAITS FOR  OF MODULE  OF ID\n"
                 "a@h   Room    r          1  call       User       " SIXTY_ONE "%s\n",
                 ends[i][1]);
        expect(table_waits(&view, 0, &left_out), false, wanted);
        view_fini(&view);
    }
}

/* The replies might come from another version, or from another program. */
TEST(malformed_replies_give_no_table)
{
    static const char *const bad[] = {":ok",
                                      "%{}",
                                      "[1]",
                                      "[%{name: \"x\"}]",
                                      "%{nodes: [%{name: 1}], shards: 1}",
                                      "%{nodes: 1, shards: 1}",
                                      "%{nodes: [%{name: \"a\", weight: 1, owned: 1} | :x], shards: -1}",
                                      "%{count: 1, waits: [1]}"};
    struct given given = {"a@h", false, NULL};
    struct view view;
    uint64_t left_out;
    mesh_buf answer;
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        parse_new(&answer, bad[i]);
        assert_null(table_capabilities(mesh_buf_term(&answer)));
        assert_null(table_ring(mesh_buf_term(&answer), NULL, 0));
        assert_null(table_leave(mesh_buf_term(&answer)));
        mesh_buf_fini(&answer);
        given.answer = bad[i];
        view_of(&view, &given, 1);
        assert_null(table_nodes(&view, &(struct view){0}, (mesh_term){0}));
        assert_null(table_waits(&view, 0, &left_out));
        view_fini(&view);
    }
}

int main(void)
{
    text_use_utf8();
    return cases_run(NULL, NULL);
}

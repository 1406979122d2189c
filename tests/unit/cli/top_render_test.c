/* Tests of the `mesh top` renderer: rates from two samples, the order of busy processes, and fitting the window. */
#include "support/check.h"

#include "cli/client/reports.h"
#include "cli/client/top_render.h"
#include "cli/text/text.h"
#include "support/fixtures/terms.h"

#define SECOND ((uint64_t)1000000000)

TEST(rates_are_differences)
{
    /* Rates are in tenths, so this is 10.0 per second. */
    assert_int_equal(render_rate(10, SECOND, 30, 3 * SECOND), 100);
    assert_int_equal(render_rate(0, 0, 1, 3 * SECOND), 3);         /* 0.33 is rounded down. */
    assert_int_equal(render_rate(0, 0, 2, 3 * SECOND), 7);         /* 0.67 is rounded up. */
    assert_int_equal(render_rate(0, 0, 1, 60 * SECOND), 1);        /* A rare event is not shown as none. */
    assert_int_equal(render_rate(5, 0, 5, SECOND), 0);             /* Nothing has happened. */
    assert_int_equal(render_rate(30, SECOND, 10, 2 * SECOND), -1); /* The counter has been reset. */
    assert_int_equal(render_rate(10, SECOND, 30, SECOND), -1);     /* No time has passed between the samples. */
    assert_int_equal(render_rate(10, 2 * SECOND, 30, SECOND), -1);
    assert_int_equal(render_rate(UINT64_MAX - 1, 0, UINT64_MAX, SECOND), 10); /* Large counters do not overflow. */
    assert_int_equal(render_rate(0, 0, UINT64_MAX, SECOND), -1);              /* This rate is impossibly high. */
}

static void check_latency(const char *before, const char *now, unsigned percent, uint64_t wanted)
{
    mesh_buf was, is;
    mesh_buf_init(&was);
    mesh_buf_init(&is);
    parse_into(&was, before);
    parse_into(&is, now);
    assert_int_equal(render_latency(mesh_buf_term(&was), mesh_buf_term(&is), percent), wanted);
    mesh_buf_fini(&is);
    mesh_buf_fini(&was);
}

TEST(latencies_cover_only_new_calls)
{
    check_latency("[]", "[{10, 50}, {20, 50}]", 50, 10);
    check_latency("[]", "[{10, 50}, {20, 50}]", 51, 20);
    check_latency("[{10, 50}]", "[{10, 50}, {20, 98}, {3000, 2}]", 50, 20);
    check_latency("[{10, 50}]", "[{10, 50}, {20, 98}, {3000, 2}]", 99, 3000);
    check_latency("[{10, 50}, {20, 1}]", "[{10, 50}, {20, 1}]", 99, LATENCY_NONE);
    check_latency("[{10, 50}]", "[{10, 2}, {20, 1}]", 50, 20); /* The histogram has been reset unnoticed. */
    check_latency("[]", "[]", 50, LATENCY_NONE);
    check_latency(":x", "[{20, 1}, {1}, {30, 5}]", 99, 20); /* Buckets are read up to the first invalid one. */
    check_latency("1", "[{:a, 1}]", 99, LATENCY_NONE);
}

/* Adds a node to the view. `answer` is NULL if the node gave no reply. */
static void add(struct view *view, const char *name, bool beam, const char *answer, uint64_t at_ns)
{
    struct view_node *s = &view->nodes[view->count++];
    snprintf(s->name, sizeof s->name, "%s", name);
    s->beam = beam;
    s->at_ns = at_ns;
    s->answered = answer != NULL;
    mesh_buf_init(&s->value);
    if (answer != NULL)
        parse_into(&s->value, answer);
}

static void begin(struct top_sample *sample, size_t nodes)
{
    struct view *views[] = {&sample->survey.info, &sample->survey.stats, &sample->survey.waits, &sample->survey.busy,
                            &sample->moves};
    top_sample_init(sample);
    for (size_t i = 0; i < 5; i++) {
        views[i]->nodes = calloc(nodes, sizeof *views[i]->nodes);
        assert_non_null(views[i]->nodes);
    }
    parse_into(&sample->capabilities,
               "[%{name: \"game\", shards: 4096, strategy: :capped, nodes: 2, held: 2048, disagree: false}]");
}

static void add_node(struct top_sample *sample, const char *name, unsigned calls, uint64_t at_ns, const char *waits,
                     const char *busy, const char *moves)
{
    char stats[700];
    snprintf(stats, sizeof stats,
             "%%{processes: 12, suspended: 1, calls: %u, casts: 7, timeouts: 0, busy: 0, refused: 0, crashes: 0, "
             "errors: 0, call_times: [{15999, %u}, {99000, %u}], "
             "cluster: %%{held: 2048, claiming: 5, leaving: 6, parked: 2}}",
             calls, calls, calls / 20);
    add(&sample->survey.info, name, false, "%{draining: true, drained: false, refused: false}", at_ns);
    add(&sample->survey.stats, name, false, stats, at_ns);
    add(&sample->survey.waits, name, false, waits, at_ns);
    add(&sample->survey.busy, name, false, busy, at_ns);
    add(&sample->moves, name, false, moves, at_ns);
}

/* Adds a node that has answered no request. */
static void add_silent(struct top_sample *sample, const char *name, bool beam)
{
    add(&sample->survey.info, name, beam, NULL, 0);
    add(&sample->survey.stats, name, beam, NULL, 0);
    add(&sample->survey.waits, name, beam, NULL, 0);
    add(&sample->survey.busy, name, beam, NULL, 0);
    add(&sample->moves, name, beam, NULL, 0);
}

#define WAIT(id) "%{module: \"Room\", id: \"" id "\", on: :call, on_module: \"Hall\", on_id: \"h\", since_ms: 400}"
#define NO_WAITS "%{count: 0, waits: []}"
#define BUSY(id, core, mailbox, handler_ms, stuck)                                                                     \
    "%{capability: \"game\", module: \"Room\", id: \"" id "\", core_permille: " #core ", mailbox: " #mailbox           \
    ", max_mailbox: 100, handler_ms: " #handler_ms ", stuck: " #stuck "}"
#define MOVE(from, to) "%{capability: \"game\", from: " from ", to: " to ", shards: 7}"

/* Builds two samples, two seconds apart. In between, node a has had 40 calls, and node b has joined. */
static void rounds(struct top_sample *before, struct top_sample *now)
{
    begin(before, 1);
    add_node(before, "a@h", 100, SECOND, NO_WAITS, "[]", "[]");
    begin(now, 4);
    add_node(now, "a@h", 140, 3 * SECOND, "%{count: 3, waits: [" WAIT("1") ", " WAIT("2") ", " WAIT("3") "]}",
             "[" BUSY("hot", 995, 3, 0, false) ", " BUSY("little", 9, 0, 0, false) "]",
             "[" MOVE("\"a@h\"", "\"b@h\"") "]");
    add_node(now, "b@h", 9, 3 * SECOND, NO_WAITS, "[" BUSY("stuck", 0, 100, 5000, true) "]",
             "[" MOVE("\"a@h\"", "\"b@h\"") ", " MOVE("nil", "\"b@h\"") "]");
    add_silent(now, "c@h", false);
    add_silent(now, "d@h", true);
    top_sample_finish(now, before);
}

static char *print(const struct top_sample *before, const struct top_sample *now, struct size size, bool colour,
                   bool json)
{
    char *text = NULL;
    size_t len = 0;
    FILE *to = open_memstream(&text, &len);
    assert_non_null(to);
    if (json)
        render_json(before, now, to);
    else
        render_text(before, now, size, colour, to);
    assert_int_equal(fclose(to), 0);
    return text;
}

static void expect(struct size size, bool colour, bool json, const char *wanted)
{
    struct top_sample before, now;
    rounds(&before, &now);
    mesh_buf_clear(&now.findings); /* The findings have their own test. */
    char *text = print(&before, &now, size, colour, json);
    assert_string_equal(text, wanted);
    free(text);
    top_sample_fini(&before);
    top_sample_fini(&now);
}

#define REST                                                                                                           \
    "\n"                                                                                                               \
    "NODE  MODULE  ID     STATE  CORE %  MAILBOX  HANDLER MS\n"                                                        \
    "b@h   Room    stuck  stuck     0.0      100        5000\n"                                                        \
    "a@h   Room    hot    busy     99.5        3           0\n"                                                        \
    "\n"                                                                                                               \
    "NODE  MODULE  ID  SINCE MS  WAITS FOR  OF MODULE  OF ID\n"                                                        \
    "a@h   Room    1        400  call       Hall       h\n"                                                            \
    "a@h   Room    2        400  call       Hall       h\n"                                                            \
    "a@h   Room    3        400  call       Hall       h\n"                                                            \
    "\n"                                                                                                               \
    "CAPABILITY  FROM  TO   SHARDS UNDER WAY\n"                                                                        \
    "game        a@h   b@h                 7\n"                                                                        \
    "game        -     b@h                 7\n"                                                                        \
    "\n"                                                                                                               \
    "CAPABILITY  NODES  SHARDS  STRATEGY  STATE\n"                                                                     \
    "game            2    4096  capped    ok\n"

TEST(the_findings_follow_the_nodes)
{
    struct top_sample before, now;
    rounds(&before, &now);
    char *text = print(&before, &now, (struct size){80, 24}, false, false);
    assert_non_null(strstr(text, "... 2 more\n\nFINDING      WHO         WHAT\nsilent node  c@h  "));
    assert_non_null(strstr(text, "\nstuck        Room stuck  Has held a thread of b@h for 5 s.\n\nNODE  MODULE"));
    free(text);
    top_sample_fini(&before);
    top_sample_fini(&now);
}

TEST(a_wide_window_has_every_column)
{
    expect((struct size){200, 50}, false, false,
           "NODE  STATE      CALLS/S  P50 US  P99 US  ERRORS/S  PROCS  WAITING  HELD  PARKED  CASTS/S  TIMEOUTS/S  "
           "BUSY/S  REFUSED/S  CRASHES/S  CLAIMING  LEAVING\n"
           "a@h   draining      20.0      15      99       0.0     12        1  2048       2      0.0         0.0  "
           "   0.0        0.0        0.0         5        6\n"
           "b@h   draining         -       -       -         -     12        1  2048       2        -           -  "
           "     -          -          -         5        6\n"
           "c@h   no answer        -       -       -         -      -        -     -       -        -           -  "
           "     -          -          -         -        -\n"
           "d@h   connected        -       -       -         -      -        -     -       -        -           -  "
           "     -          -          -         -        -\n" REST);
}

#define NODES                                                                                                          \
    "NODE  STATE      CALLS/S  P50 US  P99 US  ERRORS/S  PROCS  WAITING  HELD  PARKED\n"                               \
    "a@h   draining      20.0      15      99       0.0     12        1  2048       2\n"

TEST(a_narrow_window_has_the_first_columns)
{
    expect((struct size){80, 24}, false, false,
           NODES "b@h   draining         -       -       -         -     12        1  2048       2\n"
                 "c@h   no answer        -       -       -         -      -        -     -       -\n"
                 "d@h   connected        -       -       -         -      -        -     -       -\n" REST);
}

TEST(a_short_window_has_the_first_tables)
{
    expect((struct size){80, 12}, false, false,
           NODES "b@h   draining         -       -       -         -     12        1  2048       2\n"
                 "... 2 more\n"
                 "\n"
                 "NODE  MODULE  ID     STATE  CORE %  MAILBOX  HANDLER MS\n"
                 "b@h   Room    stuck  stuck     0.0      100        5000\n"
                 "a@h   Room    hot    busy     99.5        3           0\n"
                 "\n"
                 "NODE  MODULE  ID  SINCE MS  WAITS FOR  OF MODULE  OF ID\n"
                 "a@h   Room    1        400  call       Hall       h\n"
                 "... 2 more\n");
    expect((struct size){80, 3}, false, false, NODES "... 3 more\n");
}

TEST(empty_tables_are_omitted)
{
    struct top_sample before, now;
    begin(&before, 1);
    begin(&now, 1);
    add_node(&now, "a@h", 0, SECOND, NO_WAITS, "[]", "[]");
    top_sample_finish(&now, &before);
    char *text = print(&before, &now, (struct size){80, 24}, false, false);
    assert_string_equal(text, "NODE  STATE     CALLS/S  P50 US  P99 US  ERRORS/S  PROCS  WAITING  HELD  PARKED\n"
                              "a@h   draining  -        -       -       -            12        1  2048       2\n"
                              "\n"
                              "CAPABILITY  NODES  SHARDS  STRATEGY  STATE\n"
                              "game            2    4096  capped    ok\n");
    free(text);
    top_sample_fini(&before);
    top_sample_fini(&now);
}

/* Long texts are cut, never numbers, so that every column is on the screen. */
TEST(long_ids_are_truncated)
{
    struct top_sample before, now;
    begin(&before, 1);
    begin(&now, 1);
    add_node(&now, "a@h", 0, SECOND, NO_WAITS,
             "[" BUSY("gr\303\274n-\347\214\253\347\214\253\347\214\253\347\214\253\347\214\253", 995, 3, 0, false) "]",
             "[]");
    top_sample_finish(&now, &before);
    char *text = print(&before, &now, (struct size){62, 50}, false, false);
    assert_non_null(strstr(text, "\nNODE  MODULE  ID            STATE  CORE %  MAILBOX  HANDLER MS\n"
                                 "a@h   Room    gr\303\274n-\347\214\253\347\214\253\347\214\253\342\200\246  busy  "
                                 "   99.5        3           0\n"));
    free(text);
    top_sample_fini(&before);
    top_sample_fini(&now);
}

TEST(errors_are_the_total_that_a_node_reports)
{
    static const char *const counts[] = {"timeouts: 1, errors: 1", "timeouts: 3, errors: 15"};
    struct top_sample samples[2];
    for (size_t s = 0; s < 2; s++) {
        char stats[300];
        snprintf(stats, sizeof stats,
                 "%%{processes: 0, suspended: 0, calls: 0, casts: 0, %s, busy: 0, refused: 0, crashes: 0, "
                 "call_times: [], cluster: %%{held: 0, claiming: 0, leaving: 0, parked: 0}}",
                 counts[s]);
        begin(&samples[s], 1);
        add_node(&samples[s], "a@h", 0, (1 + 2 * s) * SECOND, NO_WAITS, "[]", "[]");
        mesh_buf_fini(&samples[s].survey.stats.nodes[0].value);
        parse_new(&samples[s].survey.stats.nodes[0].value, stats);
    }
    top_sample_finish(&samples[1], &samples[0]);
    char *text = print(&samples[0], &samples[1], (struct size){0, 0}, false, true);
    assert_non_null(strstr(text, "\"errors_per_s\": 7.0,"));
    free(text);
    top_sample_fini(&samples[0]);
    top_sample_fini(&samples[1]);
}

TEST(json_has_all_fields)
{
    struct top_sample before, now;
    rounds(&before, &now);
    char *text = print(&before, &now, (struct size){0, 0}, false, true);
    static const char *const parts[] = {
        "{\"nodes\": [{\"node\": \"a@h\", \"state\": \"draining\", \"calls_per_s\": 20.0, \"call_p50_ns\": 15999, "
        "\"call_p99_ns\": 99000, \"errors_per_s\": 0.0, \"processes\": 12, \"suspended\": 1, \"held\": 2048, "
        "\"parked\": 2, \"casts_per_s\": 0.0, \"timeouts_per_s\": 0.0, \"busy_per_s\": 0.0, \"refused_per_s\": 0.0, "
        "\"crashes_per_s\": 0.0, \"claiming\": 5, \"leaving\": 6},\n"
        " {\"node\": \"b@h\", \"state\": \"draining\", \"calls_per_s\": null, ",
        " {\"node\": \"c@h\", \"state\": \"no answer\", \"calls_per_s\": null, ",
        "}]\n"
        ", \"most_called\": []\n"
        ", \"slowest\": []\n"
        ", \"busy\": [{\"node\": \"b@h\", \"capability\": \"game\", \"module\": \"Room\", \"id\": \"stuck\", "
        "\"state\": \"stuck\", \"core_percent\": 0.0, \"mailbox\": 100, \"max_mailbox\": 100, \"handler_ms\": 5000},\n"
        " {\"node\": \"a@h\", \"capability\": \"game\", \"module\": \"Room\", \"id\": \"hot\", \"state\": \"busy\", "
        "\"core_percent\": 99.5, \"mailbox\": 3, \"max_mailbox\": 100, \"handler_ms\": 0},\n"
        " {\"node\": \"a@h\", \"capability\": \"game\", \"module\": \"Room\", \"id\": \"little\", ",
        "}]\n"
        ", \"waiting\": [{\"node\": \"a@h\", \"module\": \"Room\", \"id\": \"1\", \"since_ms\": 400, "
        "\"waits_for\": \"call\", \"of_module\": \"Hall\", \"of_id\": \"h\"},\n",
        "}]\n"
        ", \"moves\": [{\"capability\": \"game\", \"from\": \"a@h\", \"to\": \"b@h\", \"shards_under_way\": 7},\n"
        " {\"capability\": \"game\", \"from\": null, \"to\": \"b@h\", \"shards_under_way\": 7}]\n"
        ", \"capabilities\": [{\"capability\": \"game\", \"nodes\": 2, \"shards\": 4096, "
        "\"strategy\": \"capped\", \"state\": \"ok\"}]\n"
        ", \"findings\": [{\"kind\":\"silent node\",",
        "},{\"kind\":\"stuck\",",
        "\"of_kind\":1}]\n}\n",
    };
    const char *at = text;
    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
        at = strstr(at, parts[i]);
        if (at == NULL) {
            fail_msg("no %s in its place in %s", parts[i], text);
            return;
        }
        at += strlen(parts[i]);
    }
    assert_int_equal(*at, '\0');
    free(text);
    top_sample_fini(&before);
    top_sample_fini(&now);
}

TEST(the_summary_totals_all_nodes)
{
    struct top_sample before, now;
    char *text = NULL;
    size_t len = 0;
    rounds(&before, &now);
    FILE *to = open_memstream(&text, &len);
    assert_non_null(to);
    render_summary(&before, &now, to);
    assert_int_equal(fclose(to), 0);
    assert_string_equal(text, "4 nodes (1 silent), 20 calls/s, 24 processes");
    free(text);
    top_sample_fini(&before);
    top_sample_fini(&now);
}

/* ---- the order of busy processes ---- */

/* Orders the busy processes in one node's reply, given the previous rows, and compares their one-letter ids with
 * `wanted`. */
static void settle(struct busy_rows *rows, const struct busy_rows *before, struct view *view, const char *answer,
                   const char *wanted)
{
    char order[16] = "";
    *view = (struct view){.nodes = calloc(1, sizeof *view->nodes)};
    assert_non_null(view->nodes);
    add(view, "a@h", false, answer, 0);
    assert_true(busy_read(rows, view));
    busy_stabilize(rows, before);
    for (size_t i = 0; i < rows->count; i++)
        strncat(order, rows->row[i].id.data, 1);
    assert_string_equal(order, wanted);
}

TEST(the_row_order_is_stable)
{
    struct busy_rows rows[5] = {{.row = NULL}};
    struct view views[5];
    settle(&rows[1], &rows[0], &views[1],
           "[" BUSY("a", 500, 0, 0, false) ", " BUSY("b", 450, 0, 0, false) ", " BUSY("c", 300, 0, 0, false) "]",
           "abc");
    /* Process b is only slightly busier than a. Process c is now clearly busier than both, and d is new. */
    settle(&rows[2], &rows[1], &views[2],
           "[" BUSY("a", 480, 0, 0, false) ", " BUSY("b", 520, 0, 0, false) ", " BUSY("c", 900, 0, 0, false) ", " BUSY(
               "d", 100, 0, 0, false) "]",
           "cabd");
    /* A stuck process ranks above all others, and one with a full mailbox above most. An idle process is not listed. */
    settle(&rows[3], &rows[2], &views[3],
           "[" BUSY("a", 480, 0, 0, false) ", " BUSY("b", 0, 98, 0, false) ", " BUSY("c", 9, 0, 0, false) ", " BUSY(
               "d", 0, 0, 2000, true) "]",
           "dba");
    settle(&rows[4], &rows[3], &views[4], "[]", "");
    for (size_t i = 1; i < 5; i++) {
        busy_fini(&rows[i]);
        view_fini(&views[i]);
    }
}

TEST(malformed_replies_are_omitted)
{
    static const char *const bad[] = {":ok", "[1]", "[%{id: \"x\"}]", "[%{} | :x]"};
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        struct top_sample before, now;
        begin(&before, 1);
        begin(&now, 1);
        add_node(&now, "a@h", 0, SECOND, bad[i], bad[i], bad[i]);
        top_sample_finish(&now, &before);
        assert_int_equal(now.busiest.count, 0);
        assert_null(table_moves(&now.moves));
        char *text = print(&before, &now, (struct size){80, 24}, false, false);
        assert_non_null(strstr(text, "a@h   draining"));
        free(text);
        top_sample_fini(&before);
        top_sample_fini(&now);
    }
}

/* For any window size, the output has no more lines and columns than fit. Colour codes take no space, and are always
 * reset. */
TEST(output_fits_every_window)
{
    struct top_sample before, now;
    rounds(&before, &now);
    for (size_t width = 1; width <= 90; width++)
        for (size_t height = 1; height <= 20; height += height / 3 + 1) {
            char *text = print(&before, &now, (struct size){width, height}, true, false);
            size_t lines = 0, places = 0, bold = 0;
            for (const char *c = text; *c != '\0'; c++)
                if (*c == '\033') {
                    bold += c[2] != '0'; /* This also counts the code for red. */
                    bold -= c[2] == '0';
                    c = strchr(c, 'm');
                } else if (*c == '\n') {
                    assert_int_equal(bold, 0);
                    lines++;
                    places = 0;
                } else if ((*c & 0xc0) != 0x80) {
                    assert_true(++places <= width);
                }
            assert_in_range(lines, 1, height);
            free(text);
        }
    top_sample_fini(&before);
    top_sample_fini(&now);
}

#define HOT(id, truncated, messages, mean_ns)                                                                          \
    "%{capability: \"game\", module: \"Room\", id: \"" id "\", truncated: " #truncated ", messages: " #messages        \
    ", mean_ns: " #mean_ns ", max_ns: 9000000}"
#define HOT_IDS(most_called, slowest) "%{window_ms: 5000, most_called: [" most_called "], slowest: [" slowest "]}"

TEST(hot_ids_of_all_nodes_are_ranked_together)
{
    struct top_sample before, now;
    rounds(&before, &now);
    now.survey.hot_ids.nodes = calloc(3, sizeof *now.survey.hot_ids.nodes);
    assert_non_null(now.survey.hot_ids.nodes);
    add(&now.survey.hot_ids, "a@h", false,
        HOT_IDS(HOT("warm", false, 51, 2000) ", " HOT("cool", false, 49, 100), HOT("quick", false, 5, 999999)), 0);
    add(&now.survey.hot_ids, "b@h", false, HOT_IDS(HOT("\\e[2J", false, 500000, 100), HOT("long", true, 2, 5000000)),
        0);
    add(&now.survey.hot_ids, "older@h", false, NULL, 0);
    char *text = print(&before, &now, (struct size){0, 0}, false, false);
    assert_non_null(strstr(text, "\n\n"
                                 "NODE  MODULE  MOST CALLED ID  MESSAGES/S  MEAN US  MAX US\n"
                                 "b@h   Room    \\x1b[2J           100000.0      0.1  9000.0\n"
                                 "a@h   Room    warm                  10.2      2.0  9000.0\n"
                                 "\n"
                                 "NODE  MODULE  SLOWEST ID  MESSAGES/S  MEAN US  MAX US\n"
                                 "b@h   Room    long...            0.4   5000.0  9000.0\n"
                                 "\n"));
    free(text);
    text = print(&before, &now, (struct size){0, 0}, false, true);
    assert_non_null(strstr(text, "\"id\": \"cool\", \"messages_per_s\": 9.8, \"mean_us\": 0.1, \"max_us\": 9000.0}]\n"
                                 ", \"slowest\": [{\"node\": \"b@h\", \"capability\": \"game\""));
    free(text);
    top_sample_fini(&before);
    top_sample_fini(&now);
}

int main(void)
{
    text_use_utf8();
    return cases_run(NULL, NULL);
}

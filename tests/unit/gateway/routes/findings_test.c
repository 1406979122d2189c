/* Tests of the rules that derive findings, on invented replies: each kind on both sides of its threshold, and the
 * safety of the text. */
#include <assert.h>

#include "gateway/routes/findings/findings.h"
#include "gateway/routes/findings/rules.h"
#include "gateway/routes/findings/survey.h"
#include "support/check.h"

#define ROOM "capability: \"chat\", module: \"Room\", "
#define LOBBY ROOM "id: \"lobby\", "
#define INFO(name, links) "%{name: \"" name "\", uptime_ms: 60000, draining: false, links: [" links "]}"
#define LINK(name) "%{name: \"" name "\", kind: :c}"
#define STATE(name) "%{state: :" name ", why: \"no way\"}"
#define STORE(since, unsaved)                                                                                          \
    "%{health: %{store: %{failing_since_ms: " #since ", why: \"I/O\", oldest_unsaved_ms: " #unsaved "}}}"
#define USAGE(memory, files, dropped, limits)                                                                          \
    "%{span_ms: 35000, memory_bytes: " #memory ", memory_limit_bytes: 10240, open_files: " #files ", max_files: 100, " \
    "spans: %{sent: 90, dropped: " #dropped "}, limits: [" limits "]}"
#define SECRETS(expiry, files, plain, old)                                                                             \
    "%{now_ms: 1000000, certificate_expires_ms: " #expiry                                                              \
    ", chain_expires_ms: 0, ca_expires_ms: 0, tls_files_refused: " #files ", plain_allowed: " #plain                   \
    ", plain_links: 2, old_cookie_links: " #old "}"
#define GATEWAY(opened, peak, identified, more)                                                                        \
    "%{reports: [:other, %{span_ms: 35000, opened: " #opened ", peak: " #peak ", identified: " #identified ", " more   \
    "}]}"
#define RARE(count, ago)                                                                                               \
    "%{lost_states: %{count: " #count ", ago_ms: " #ago "}, schema_refusals: %{count: " #count ", ago_ms: " #ago "}}"
#define LOST(kind, cause, count, ago) "%{kind: \"" kind "\", cause: \"" cause "\", count: " #count ", ago_ms: " #ago "}"
#define UNSAVED(failures, lost) "%{lost_states: %{count: " #failures ", ago_ms: 0}, lost_data: [" lost "]}"
#define KEYS_WORK "key_problem: \"\""
#define REFUSED(n) KEYS_WORK ", refused: [%{reason: \"expired\", count: 1}, %{reason: \"signature\", count: " #n "}]"
#define GREEDY(n)                                                                                                      \
    KEYS_WORK ", limits: [%{reason: \"socket_rate\", count: " #n "}], subjects: [%{subject: \"eve\", per_s: 90}]"
#define BUSY(mailbox, max, stuck)                                                                                      \
    "[%{" LOBBY "mailbox: " #mailbox ", max_mailbox: " #max ", handler_ms: 2500, stuck: " #stuck "}]"
#define CRASH(ago) "[%{" LOBBY "pattern: \":oops\", reason: \":oops\", crashes: 2, ago_ms: " #ago "}]"
#define FETCHES(server, attempts, errors, streak)                                                                      \
    "%{fetches: [%{server: \"" server "\", " ROOM "why: \"status 503\", attempts: " #attempts ", errors: " #errors     \
    ", streak: " #streak "}]}"
#define RELOAD(refused, refusal) "{:ok, %{refused: " #refused ", rejected: false, refusal: " refusal "}}"
#define CENSUS(kind, letters) "%{store: \"s\", census: %{" kind ": %{count: 2, more: false}, letters: [" letters "]}}"
#define LETTER(kind, id, age, to)                                                                                      \
    "%{kind: :" kind ", " ROOM "id: \"" id "\", name: \"tidy\", age_ms: " #age ", reason: \"why\", to: " to "}"
#define TABLE(bytes, growing)                                                                                          \
    "%{store: \"s\", tables: [%{" LOBBY "table: \"log\", rows: 9, bytes: " #bytes ", growing: " #growing "}]}"
#define HOT(id, messages, mean_ns)                                                                                     \
    "%{" ROOM "id: \"" id "\", truncated: false, messages: " #messages ", mean_ns: " #mean_ns "}"
#define TIMES_3(x) x ", " x ", " x
#define HOT_IDS(total, list, ids) "%{window_ms: 5000, messages: " #total ", " list ": [" ids "]}"
#define WAIT(id, on, since) "%{" ROOM "id: \"" id "\", since_ms: " #since ", " on "}"
#define ON(id) "on: :call, on_capability: \"chat\", on_module: \"Room\", on_id: \"" id "\""
#define BLOCKING "on: :blocking, on_capability: nil, on_module: nil, on_id: \"\""
#define LOSS(node, creation, ago) "%{node: \"" node "\", creation: " #creation ", ago_ms: " #ago ", is_back: false}"
#define RETURN(node, creation, ago, has_survived)                                                                      \
    "%{node: \"" node "\", creation: " #creation ", ago_ms: " #ago ", is_back: true, has_survived: " #has_survived "}"
#define BUILDS(version, own, room)                                                                                     \
    "%{version: \"" version "\", file: \"/bin/mesh\", build: \"" own "\", modules: [%{name: \"Room\", build: \"" room  \
    "\"}]}"
#define SETTING(scope, value)                                                                                          \
    "%{reports: [%{settings: [%{name: \"stuck-ms\", scope: " #scope ", value: \"" value "\"}]}]}"

#define SPEED(commits, sum, calls, slow)                                                                               \
    "%{span_ms: 35000, commits: %{count: " #commits ", sum_ms: " #sum "}, calls: %{count: " #calls ", slow: " #slow "}}"
#define MISSING(node) "missing: [%{node: \"" node "\", since_ms: 25000, why: \"the cookies differ\"}]"
#define APART(kind, name, detail) "apart: [%{kind: :" kind ", name: \"" name "\", detail: \"" detail "\"}]"
#define WATERMARK(set) "%{store: \"s\", census: %{counted_ms: 1000000, last_set_ms: " #set "}}"
#define LINE(number, message, fields) "%{number: " #number ", message: \"" message "\", fields: \"" fields "\"}"

/* Each example has the replies of the nodes a@h and b@h to one function, and the expected findings, one per line. All
 * other replies are healthy or missing. */
static const struct example {
    const char *function, *a, *b, *findings;
} examples[] = {
    {"health", STATE("serving"), STATE("draining"), ""},
    {"vitals", "%{reports: [%{starting: \"it waits\"}]}", NULL, "not ready|a@h|Is not ready: it waits.\n"},
    {"health", STATE("starting"), STATE("store"), "not ready|a@h|Is not ready: no way. The same holds for b@h.\n"},
    {"health", STATE("store_unreachable"), "%{state: :store_unreachable, why: \"password\"}",
     "store unreachable|a@h|Is not ready: no way.\nstore unreachable|b@h|Is not ready: password.\n"},
    {"vitals", SPEED(2, 9000, 4, 4), SPEED(3, 1499, 50, 5), ""},
    {"vitals", SPEED(3, 1500, 49, 5), SPEED(10, 12000, 10, 10),
     "slow store|a@h|Its 3 commits of the last 35 s took 500 ms on average. The same holds for b@h.\n"
     "calls slow|a@h|5 of its 49 calls of the last 35 s took over a second. The same holds for b@h.\n"},
    {"letter_counts", WATERMARK(1014999), NULL, ""},
    {"letter_counts", WATERMARK(8200000), WATERMARK(8200000),
     "reminders ahead|a@h|Reminders in its store were set at a time still 2 h ahead of its clock, so a clock is "
     "wrong or has jumped back. They fire that much later than intended. The same holds for b@h.\n"},
    {"vitals", "%{" MISSING("c@h") "}", "%{" MISSING("c@h") "}",
     "missing node|c@h|Is listed by discovery, but a@h has failed to connect to it for 25 s: the cookies differ. Also "
     "reported by b@h.\n"},
    {"vitals", "%{" MISSING("c@h") ", losses: [" LOSS("c@h", 1, 30000) "]}", NULL,
     "lost node|c@h|Left 30 s ago without a stop: it has crashed or was killed, or a@h cannot reach it. Attempts to "
     "connect fail: the cookies differ.\n"},
    {"vitals", "%{" APART("twin", "c@h", "10.0.0.3") "}", "%{" APART("twin", "c@h", "10.0.0.3") "}",
     "duplicate name|c@h|Is also the name of a node at 10.0.0.3. Also reported by b@h.\n"},
    {"vitals", "%{" APART("plain", "c@h", "10.0.0.3") "}", "%{" APART("plain", "c@h", "10.0.0.3") "}",
     "plain peer|c@h|Runs at 10.0.0.3 and cannot encrypt, so a@h refuses it without allow-plain. Also reported by "
     "b@h.\n"},
    {"vitals", "%{" APART("no_records", "game.shop", "dns_poll") "}", "%{" APART("newer", "x", "y") "}",
     "empty DNS|game.shop|Has no records, so dns_poll finds no nodes, and each may serve alone.\n"},
    {"vitals", "%{" APART("alone", "c@h", "timed out") "}", NULL,
     "alone|a@h|Serves without a peer, so a process may run twice. c@h: timed out.\n"},
    {"vitals", "%{" MISSING("c@h") ", " APART("alone", "c@h", "timed out") "}", NULL,
     "missing node|c@h|Is listed by discovery, but a@h has failed to connect to it for 25 s: the cookies differ.\n"},
    {"health", STATE("no_majority"), STATE("refused"),
     "refused|b@h|Is not ready: no way.\nno majority|a@h|Is not ready: no way.\n"},
    {"health", STATE("excluded"), STATE("lease_expired"),
     "excluded|a@h|Is not ready: no way.\nlease expired|b@h|Is not ready: no way.\n"},
    {"health", STATE("stalled"), STATE("store_unreachable"),
     "store unreachable|b@h|Is not ready: no way.\nstalled|a@h|Is not ready: no way.\n"},
    {"health", STATE("store_full"), STATE("store_stalled"),
     "store full|a@h|Is not ready: no way.\nstore stalled|b@h|Is not ready: no way.\n"},
    {"health", STATE("store_unproven"), NULL, "store unproven|a@h|Is not ready: no way.\n"},
    {"stats", STORE(0, 1999), STORE(0, 2500), "slow store|b@h|The oldest unsaved change is 2.5 s old.\n"},
    {"stats", STORE(1, 0), NULL, "store failing|a@h|Calls to durable processes wait: I/O.\n"},
    {"vitals", RARE(0, 0), RARE(2, 900000), ""},
    {"vitals", RARE(1, 899999), NULL,
     "states lost|a@h|Has dropped or failed to save 1 snapshot since its start.\n"
     "types changed|a@h|Has refused 1 time since its start to misread saved data.\n"},
    {"vitals", UNSAVED(0, ""), UNSAVED(0, LOST("cast", "no_route", 2, 900000)), ""},
    {"vitals", UNSAVED(0, LOST("cast", "limit", 1, 900000) ", " LOST("cast", "no_route", 2, 899999)),
     UNSAVED(0, LOST("cast", "no_route", 5, 0) ", " LOST("reply", "limit", 1, 2000)),
     "data lost|a@h|Has lost a cast with the cause no_route 2 times since its start, last 15 min ago. The same "
     "holds for b@h.\n"
     "data lost|b@h|Has lost a reply with the cause limit 1 time since its start, last 2 s ago.\n"},
    {"vitals", UNSAVED(2, LOST("state", "not_saved", 2, 0)), UNSAVED(3, LOST("state", "not_saved", 2, 0)),
     "data lost|a@h|Has lost a state with the cause not_saved 2 times since its start, last 0 ms ago. The same "
     "holds for b@h.\n"
     "states lost|b@h|Has dropped or failed to save 3 snapshots since its start.\n"},
    {"vitals", USAGE(8192, 80, 10, ""), USAGE(8193, 81, 11, "%{limit: \"timers\", count: 3}"),
     "memory|b@h|Uses 8.0 KiB of its limit of 10 KiB.\nopen files|b@h|Has 81 of at most 100 files open.\n"
     "limit reached|b@h|Has reached the limit timers 3 times in the last 35 s.\n"
     "spans dropped|b@h|Has dropped 11 spans in the last 35 s, and sent 90.\n"},
    {"health", SECRETS(2420200000, 0, 0, 0), SECRETS(260200000, 1, 1, 1),
     "TLS files|b@h|Has refused its new files, and uses the old ones.\ncertificate|b@h|Its certificate expires in 3 "
     "d.\n"
     "plain allowed|b@h|Accepts connections without TLS, and has 2.\nold cookie|b@h|Has 1 link made with the old "
     "cookie.\n"},
    {"health", SECRETS(0, 0, 0, 0), SECRETS(999000, 0, 0, 0),
     "certificate expired|b@h|Its certificate expired 1 s ago.\n"},

    {"vitals", GATEWAY(0, 0, 0, REFUSED(3)), GATEWAY(0, 0, 40, REFUSED(9)), ""},
    {"vitals", GATEWAY(0, 40, 0, REFUSED(9)), GATEWAY(0, 0, 0, "refused_clients: 4, " REFUSED(99)), ""},
    {"vitals", GATEWAY(0, 19, 0, "refused_clients: 5, " REFUSED(99)), NULL,
     "clients refused|a@h|Has refused clients of its public port 100 times in the last 35 s, 99 with the reason "
     "\"signature\".\n"},
    {"vitals", GATEWAY(0, 0, 39, REFUSED(9)), NULL,
     "clients refused|a@h|Has refused clients of its public port 10 times in the last 35 s, 9 with the reason "
     "\"signature\".\n"},
    {"vitals", GATEWAY(0, 0, 0, "key_problem: \"junk\""), NULL,
     "token keys|a@h|Cannot renew the keys that verify tokens: junk.\n"},
    {"vitals", GATEWAY(49, 1, 0, KEYS_WORK), GATEWAY(2000, 1000, 0, GREEDY(1)), ""},
    {"vitals", GATEWAY(50, 24, 0, KEYS_WORK), GATEWAY(0, 999, 0, GREEDY(1)),
     "socket limit|b@h|Has reached the limit socket_rate 1 time in the last 35 s. The busiest subject is eve, with 90 "
     "requests a second.\n"
     "reconnect storm|a@h|Has accepted 50 sockets in the last 35 s, with at most 24 open at a time.\n"},

    {"busy", BUSY(999, 4096, false), BUSY(4, 10, false), ""},
    {"busy", BUSY(1000, 0, false), BUSY(10, 10, false),
     "mailbox full|Room lobby|Has 10 messages queued on b@h; more are refused.\nlong mailbox|Room lobby|Has 1000 "
     "messages queued on a@h.\n"},
    {"busy", BUSY(10, 10, true),
     "[%{capability: nil, module: nil, id: \"\", mailbox: 0, max_mailbox: 0, handler_ms: 7200000, stuck: true}]",
     "stuck|Room lobby|Has held a thread of a@h for 2.5 s.\nstuck|a task|Has held a thread of b@h for 2 h.\n"},
    {"crashes", CRASH(40), "[%{" ROOM "id: \"hall\", pattern: \":oops\", reason: \":oops\", crashes: 1, ago_ms: 9}]",
     "crash|Room lobby|Failed 40 ms ago with :oops. Its module has had 2 failures like this since the start of a@h. "
     "Also reported by b@h.\n"},
    {"crashes", CRASH(60000), CRASH(40),
     "crash|Room lobby|Failed 40 ms ago with :oops. Its module has had 2 failures like this since the start of b@h.\n"},
    {"vitals", "%{span_ms: 35000, errors: [%{" ROOM "error: :MESH_EBUSY, count: 1}]}",
     "%{span_ms: 35000, errors: [%{capability: \"\", module: \"\", error: :MESH_ENOMODULE, count: 5}]}",
     "calls failing|Room in chat|1 message from a@h failed with MESH_EBUSY in the last 35 s: busy: a mailbox, the "
     "queue for a node or the store, or the room for idempotency keys is full.\n"
     "calls failing|unknown or other modules|5 messages from b@h failed with MESH_ENOMODULE in the last 35 s: no "
     "module of this name is registered.\n"},
    {"vitals", "%{span_ms: 35000, errors: [%{" ROOM "error: :MESH_ENOPROCESS, count: 9}]}", NULL, ""},
    {"vitals", FETCHES("pay", 3, 2, 2),
     "%{span_ms: 1, errors: [%{capability: \"\", module: \"\", error: :x, count: 4}]}", ""},
    {"vitals", FETCHES("pay", 100, 10, 2), FETCHES("pay", 100, 11, 0),
     "fetches failing|pay|11 of the last 100 attempts from b@h failed, the latest of Room: status 503.\n"},
    {"vitals", FETCHES("pay", 100, 3, 3), FETCHES("", 1, 1, 0),
     "fetches failing|pay|3 of the last 100 attempts from a@h failed, the latest of Room: status 503.\n"
     "fetches failing|Room in chat|Has saved fetches that b@h cannot send: status 503.\n"},
    {"reload_status", RELOAD(0, "%{" LOBBY "reason: \":no\"}"), RELOAD(3, "%{" LOBBY "reason: \":no\"}"),
     "reload refused|Room lobby|Has refused the new code: :no. Processes that run old code on b@h, and may not start "
     "after its next restart: 3.\n"},
    {"quarantined", "[%{" LOBBY "signal: \"SIGSEGV\", remaining_ms: 9000}]",
     "[%{" LOBBY "signal: \"SIGSEGV\", remaining_ms: 8000}]",
     "quarantined|Room lobby|Has ended a node with SIGSEGV, and may not run for 9 s. Also reported by b@h.\n"},
    {"letter_counts", "%{store: \"s\", census: nil}",
     CENSUS("post", LETTER("post", "new", 5, "nil") ", " LETTER("post", "old", 9000, "%{" LOBBY "n: 1}")),
     "posts waiting|Room old|Its post to Room lobby in chat has waited 9 s: why. The store has 2 undelivered posts.\n"},
    {"letter_counts", CENSUS("reminder", LETTER("reminder", "x", 9000, "nil")), CENSUS("reminder", ""),
     "reminders late|Room x|Its reminder \"tidy\" is 9 s late: why. The store has 2 overdue reminders. Also reported "
     "by b@h.\n"},
    {"letter_counts", "%{store: \"s\", census: %{reminder: %{count: 0, more: false}, letters: []}}",
     CENSUS("reminder", LETTER("reminder", "x", 9000, "nil")),
     "reminders late|Room x|Its reminder \"tidy\" is 9 s late: why. The store has 2 overdue reminders.\n"},
    {"letter_counts", CENSUS("dead", LETTER("dead", "x", nil, "nil")), NULL,
     "dead letters|Room x|Its message \"tidy\" was given up: why. The store has 2 dead letters.\n"},
    {"largest_tables", TABLE(67108863, true), NULL, ""},
    {"largest_tables", TABLE(67108864, false), NULL, ""},
    {"largest_tables", TABLE(67108864, false), TABLE(67108864, true),
     "growing table|Room lobby|Its table \"log\" has 64 MiB in 9 rows, and is growing.\n"},
    {"largest_tables", TABLE(67108864, true), TABLE(67108864, true),
     "growing table|Room lobby|Its table \"log\" has 64 MiB in 9 rows, and is growing. Also reported by b@h.\n"},

    {"hot_ids", HOT_IDS(50000, "most_called", HOT("lobby", 50000, 49000)),
     HOT_IDS(50000, "most_called", HOT("lobby", 50000, 50000)),
     "hot id|Room lobby|Gets 10000 messages/s, 100 % of all on b@h, and is busy 50 % of the time.\n"},
    {"hot_ids", HOT_IDS(4000, "most_called", HOT("lobby", 1999, 10) ", " TIMES_3(TIMES_3(HOT("x", 100, 10)))),
     HOT_IDS(4000, "most_called", HOT("lobby", 2000, 10) ", " TIMES_3(TIMES_3(HOT("x", 100, 10)))),
     "hot id|Room lobby|Gets 400 messages/s, 50 % of all on b@h, and is busy 0 % of the time.\n"},
    {"hot_ids", HOT_IDS(9, "slowest", HOT("lobby", 4, 100000000)), HOT_IDS(9, "slowest", HOT("lobby", 5, 100000000)),
     "slow handler|Room lobby|Takes 100 ms per message on b@h, waits included.\n"},
    {"waits", "%{waits: [" WAIT("x", BLOCKING, 1999) ", %{module: nil, since_ms: 9000, " BLOCKING "}]}", NULL, ""},
    {"waits", "%{waits: [" WAIT("x", ON("y"), 5000) ", " WAIT("z", BLOCKING, 3000) "]}",
     "%{waits: [" WAIT("y", ON("z"), 4000) ", " WAIT("p", ON("q"), 2000) "]}",
     "long wait|Room z|Has waited 3 s for blocking work, and holds up 2 callers.\nlong wait|Room q|Has not replied for "
     "2 s, and holds up 1 caller.\n"},
    {"waits", "%{waits: [" WAIT("x", ON("y"), 5000) "]}", "%{waits: [" WAIT("y", ON("x"), 5000) "]}",
     "long wait|Room y|Has not replied for 5 s, and holds up 1 caller.\nlong wait|Room x|Has not replied for 5 s, and "
     "holds up 1 caller.\n"},

    {"vitals",
     "%{losses: [" LOSS("b@h", 1, 10) ", " LOSS("b@h", 1, 20) ", " LOSS("b@h", 0, 1800000) ", " LOSS("c@h", 1,
                                                                                                     900000) "]}",
     NULL, ""},
    {"vitals", "%{losses: [" RETURN("b@h", 2, 1000, true) ", " RETURN("b@h", 1, 9000, false) "]}", NULL, ""},
    {"vitals", "%{losses: [" RETURN("b@h", 2, 1000, false) ", " RETURN("b@h", 1, 1800000, false) "]}", NULL, ""},
    {"vitals",
     "%{losses: [" LOSS("c@h", 3, 1000) ", " RETURN("c@h", 2, 5000, false) ", " RETURN("c@h", 1, 9000, false) "]}",
     "%{losses: [" LOSS("c@h", 3, 1000) "]}",
     "restarts|c@h|Has been killed or has crashed 2 times in 30 min, last 5 s ago.\n"
     "lost node|c@h|Left 1 s ago without a stop: it has crashed or was killed, or a@h cannot reach it. Also reported "
     "by b@h.\n"},
    {"vitals", "%{losses: [%{node: \"c@h\", creation: 1, ago_ms: 5, is_back: true}]}", NULL, ""},
    {"info", INFO("a@h", ""), INFO("b@h", ""),
     "missing link|a@h|Is not connected to b@h, so both may run the same process.\n"},
    {"capabilities", "[%{name: \"chat\", differs: false}]", "[%{name: \"chat\", differs: true}]",
     "views differ|chat|An Elixir node lists other nodes for this capability than b@h does.\n"},
    {"builds", BUILDS("0.4.0", "1", "2"), BUILDS("0.4.0", "1", "2"), ""},
    {"builds", BUILDS("0.7.0", "1", "2"), BUILDS("0.6.0", "3", "2"),
     "builds differ|Mesh|Is 0.6.0 on b@h; 0.7.0 on a@h.\n"},
    {"builds", BUILDS("0.4.0", "1", "0123456789abcdef"), BUILDS("0.4.0", "3", "4"),
     "builds differ|Room|Is 01234567 on a@h; 4 on b@h.\nbuilds differ|mesh|Is 1 on a@h; 3 on b@h.\n"},
    {"vitals", SETTING(1, "5"), SETTING(2, "6"), ""},
    {"vitals", SETTING(1, "5"), SETTING(1, "6"), "settings differ|stuck-ms|Is 5 on a@h; 6 on b@h.\n"},
};

static struct survey survey;
static mesh_buf result;
static char kinds_seen[FINDING_KINDS][32];

static struct view_node *node_of(const char *function, size_t node)
{
    const char *name;
    struct view *view;
    for (size_t i = 0; (view = survey_view(&survey, i, &name)) != NULL && strcmp(name, function) != 0;)
        i++;
    assert(view != NULL);
    return &view->nodes[node];
}

static void reply(const char *function, size_t node, const char *text)
{
    struct view_node *n = node_of(function, node);
    size_t column = 0;
    mesh_buf_clear(&n->value);
    n->answered = text != NULL;
    if (text != NULL && mesh_parse(text, strlen(text), &n->value, &column) != MESH_OK)
        fail_msg("column %zu of %s", column, text);
}

static int set_up(void **state)
{
    const char *function;
    struct view *view;
    (void)state;
    for (size_t i = 0; (view = survey_view(&survey, i, &function)) != NULL; i++) {
        *view = (struct view){.nodes = calloc(2, sizeof *view->nodes)};
        view_add(view, mesh_str("a@h"), false);
        view_add(view, mesh_str("b@h"), false);
    }
    reply("info", 0, INFO("a@h", LINK("b@h")));
    reply("info", 1, INFO("b@h", LINK("a@h")));
    survey.clock_offset_ms = 1000000; /* This matches the time in SECRETS. */
    mesh_buf_init(&result);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    survey_fini(&survey);
    mesh_buf_fini(&result);
    return 0;
}

FIXTURE(set_up, tear_down)

static struct item_cursor build(void)
{
    mesh_buf_clear(&result);
    assert_int_equal(findings_build(&survey, &result), MESH_OK);
    return findings_list(mesh_buf_term(&result), "findings");
}

static void expect(const char *findings)
{
    char text[2048] = "", *end = text;
    mesh_bytes kind, who, what;
    struct item_cursor at = build();
    for (mesh_term item; items_next(&at, &item);) {
        assert_int_equal(mesh_match(item, "%{kind: ~b, who: ~b, what: ~b}", &kind, &who, &what), MESH_OK);
        end += snprintf(end, (size_t)(text + sizeof text - end), "%.*s|%.*s|%.*s\n", FINDINGS_TEXT(kind),
                        FINDINGS_TEXT(who), FINDINGS_TEXT(what));
        size_t i = 0;
        while (kinds_seen[i][0] != '\0' && !bytes_equal_text(kind, kinds_seen[i]))
            i++;
        bytes_to_text(kinds_seen[i], kind);
    }
    assert_string_equal(text, findings);
}

TEST_WITH(each_rule_has_its_threshold, NULL, NULL)
{
    for (const struct example *e = examples; e < examples + sizeof examples / sizeof *examples; e++) {
        set_up(state);
        reply(e->function, 0, e->a);
        reply(e->function, 1, e->b);
        expect(e->findings);
        tear_down(state);
    }
}

TEST(a_missing_reply_is_never_taken_for_health)
{
    node_of("vitals", 0)->error = MESH_EINVAL;
    node_of("busy", 1)->error = node_of("waits", 1)->error = MESH_EBUSY;
    node_of("waits", 1)->why = node_of("info", 1)->why = (mesh_reason){"overloaded"};
    expect("check failed|b@h|Has not reported its waits, so findings may be missing: overloaded.\n");
    assert_int_equal(mesh_match(mesh_buf_term(&result), "%{older: [\"a@h\"]}"), MESH_OK);
    reply("health", 1, STATE("draining"));
    expect("");
    reply("info", 1, NULL);
    expect("silent node|b@h|Does not answer: overloaded.\n");
    node_of("info", 1)->beam = true;
    expect("");
}

TEST(a_node_that_stops_is_no_finding)
{
    node_of("busy", 0)->error = MESH_ESTOPPING;
    node_of("builds", 0)->error = MESH_ELOST;
    reply("health", 1, STATE("drained"));
    reply("vitals", 1, "%{stopping: true}");
    expect("");
    reply("vitals", 1, "%{stopping: false}");
    expect("drained|b@h|Has handed its shards over, and serves none until it is restarted or undrained.\n");
}

TEST(a_node_that_the_asked_one_does_not_reach_is_named)
{
    reply("info", 1, INFO("b@h", LINK("a@h") ", " LINK("c@h")));
    reply("vitals", 1, "%{partial_partition: false}");
    expect(""); /* Node c may still be joining. */
    reply("vitals", 1, "%{partial_partition: true}");
    expect("missing link|c@h|Is connected to b@h, but not to every node, so a process may run twice.\n");
}

TEST(a_stuck_handler_is_not_also_a_long_wait)
{
    reply("waits", 0, "%{waits: [" WAIT("x", ON("lobby"), 5000) "]}");
    reply("busy", 1, BUSY(0, 0, true));
    expect("stuck|Room lobby|Has held a thread of b@h for 2.5 s.\n");
}

TEST(the_clock_that_differs_from_most_is_named)
{
    reply("health", 0, "%{now_ms: 1000000}");
    reply("health", 1, "%{now_ms: 1014999}");
    expect("");
    reply("health", 1, "%{now_ms: 1600000}");
    survey.clock_offset_ms = 999000;
    expect("clock differs|b@h|Its clock is 10 min ahead of that of a@h.\n");
    survey.clock_offset_ms = 1601000;
    expect("clock differs|a@h|Its clock is 10 min behind that of b@h.\n");
    reply("health", 0, NULL);
    survey.clock_offset_ms = 1000000;
    expect("clock differs|b@h|Its clock is 10 min ahead of that of the machine that asks.\n");
    survey.clock_offset_ms = 2200000;
    expect("clock differs|b@h|Its clock is 10 min behind that of the machine that asks.\n");
    reply("health", 0, "%{now_ms: 1600000}"); /* Only the clock of the asking machine is wrong. */
    expect("");
}

TEST(a_finding_has_its_reason_and_follows_its_cause)
{
    reply("health", 0, STATE("excluded"));
    reply("vitals", 0,
          "%{logged: [" LINE(7, "capability settings differ between nodes", "text=shards=8") ", " LINE(
              9, "peer rejected", "why=x") ", " LINE(3, "store is not proven to be shared; durable processes wait",
                                                     "") "]}");
    expect(
        "excluded|a@h|Is not ready: no way. Its log says: capability settings differ between nodes, text=shards=8\n");
    reply("health", 0, NULL);
    reply("vitals", 0, "%{span_ms: 35000, errors: [%{" ROOM "error: :MESH_ETIMEOUT, count: 2}]}");
    reply("vitals", 1, "%{span_ms: 35000, errors: [%{" ROOM "error: :MESH_ETIMEOUT, count: 7}]}");
    reply("stats", 1, STORE(0, 6000));
    struct item_cursor at = build();
    mesh_term first = {0}, second = {0};
    assert_true(items_next(&at, &first) && items_next(&at, &second) && at.left == 0);
    assert_int_equal(mesh_match(first, "%{kind: \"slow store\", level: \"warn\", nodes: [\"b@h\"]}"), MESH_OK);
    assert_int_equal(mesh_match(second, "%{kind: \"calls failing\", nodes: [\"a@h\", \"b@h\"], of_kind: 1}"), MESH_OK);
}

TEST(a_missing_node_is_asked_next_and_a_missing_link_has_its_reason)
{
    mesh_term item;
    reply("vitals", 0, "%{" MISSING("c@h") "}");
    struct item_cursor at = build();
    assert_true(items_next(&at, &item));
    assert_int_equal(mesh_match(item, "%{next: \"mesh doctor --node c@h\"}"), MESH_OK);
    reply("health", 0, STATE("refused"));
    expect("refused|a@h|Is not ready: no way.\n");
    reply("health", 0, NULL);
    reply("vitals", 0, "%{" MISSING("b@h") "}");
    reply("info", 0, INFO("a@h", ""));
    expect("missing link|a@h|Is not connected to b@h, so both may run the same process. Attempts to connect fail: the "
           "cookies differ.\n");
}

static void expect_refusal_of(mesh_bytes id, const char *who, const char *next)
{
    mesh_bytes shown, command, raw;
    mesh_term item;
    struct view_node *n = node_of("reload_status", 0);
    n->answered = true;
    mesh_buf_clear(&n->value);
    assert_int_equal(mesh_build(&n->value, RELOAD(1, "%{" ROOM "id: ~b, reason: ~b}"), id, id), MESH_OK);
    struct item_cursor at = build();
    assert_true(items_next(&at, &item));
    assert_int_equal(mesh_match(item,
                                "%{who: ~b, next: ~b, process: %{id: ~b}, alert: \"MeshReloadRefused\", "
                                "runbook: \"docs/runbook.md#meshreloadrefused\"}",
                                &shown, &command, &raw),
                     MESH_OK);
    if (!bytes_equal_text(shown, who) || !bytes_equal_text(command, next) || !bytes_equal(raw, id))
        fail_msg("%.*s: %.*s", FINDINGS_TEXT(shown), FINDINGS_TEXT(command));
}

TEST(an_id_stays_text_in_findings_and_commands)
{
    char id[MESH_ID_MAX + 1] = "", who[512] = "Room ";
    expect_refusal_of(mesh_str("user-1@x"), "Room user-1@x", "mesh show chat Room user-1@x");
    expect_refusal_of(mesh_str("a'; $(b) \"\\é"), "Room a'; $(b) \"\\é", "mesh show chat Room 'a'\\''; $(b) \"\\é'");
    expect_refusal_of(mesh_str("--store"), "Room --store", "mesh log");
    static const uint8_t unprintable[] = {'a', 0, '\n', 0x1b, 0xff, 0xe2, 0x80, 0xae};
    expect_refusal_of((mesh_bytes){unprintable, sizeof unprintable}, "Room a\\u0000\\u000a\\u001b\\xff\\u202e",
                      "mesh log");
    for (size_t i = 0; i < MESH_ID_MAX; i += 2)
        memcpy(id + i, "é", sizeof "é");
    snprintf(who + 5, sizeof who - 5, "%.310s...", id);
    expect_refusal_of(mesh_str(id), who, "mesh log");
}

TEST(each_kind_is_listed_up_to_a_bound)
{
    struct view_node *n = node_of("vitals", 0);
    mesh_term list, first;
    LOCAL_ITEMS(errors);
    for (int i = 0; i < 1000; i++)
        ITEMS_ADD(&errors, "%{capability: ~b, module: \"Room\", error: :MESH_EBUSY, count: 1}",
                  ((mesh_bytes){&i, sizeof i}));
    assert_int_equal(items_list(&errors, &list), MESH_OK);
    n->answered = mesh_build(&n->value, "%{span_ms: 1, errors: ~t}", list) == MESH_OK;
    struct item_cursor at = build();
    assert_int_equal(at.left, FINDINGS_PER_KIND_MAX);
    assert_true(items_next(&at, &first) && mesh_match(first, "%{of_kind: 1000}") == MESH_OK);
}

TEST_WITH(the_tests_have_seen_every_kind, NULL, NULL)
{
    assert_string_not_equal(kinds_seen[FINDING_KINDS - 1], "");
}

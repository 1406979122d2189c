/* Tests of pg scopes on an in-memory network: discovery, membership changes, restarts, and the message variants that a
 * BEAM sends. tests/system/beam/groups_beam_test.c uses a real BEAM. */
#include "net/otp/pg.h"

#include "base/util/bytes.h"
#include "net/otp/pg_state.h"
#include "support/check.h"
#include "support/fixtures/terms.h"
#include "support/limits.h"

enum { NODES = 3, SCOPE = 32, QUEUE = 1 << 14, MAX_MESSAGE = 8192 };

struct node {
    struct service service;
    struct pg *pg; /* The node's scope, or NULL if it is not running. */
    uint64_t lives;
    struct pg_shared shared;
};

struct letter {
    struct node *to;
    char from[16];
    enum control_kind kind;
    mesh_term message; /* A copy of the message, or the reference of a monitor. */
};

static struct node nodes[NODES];
static struct letter queue[QUEUE];
static size_t first, last;

/* ---- The nodes ---- */

static struct node *node_of(mesh_bytes name)
{
    for (size_t i = 0; i < NODES; i++)
        if (bytes_equal(mesh_str(nodes[i].service.self), name))
            return &nodes[i];
    return NULL;
}

static void put(struct node *to, const char *from, enum control_kind kind, mesh_term message)
{
    struct letter *l = &queue[last++ % QUEUE];
    assert_true(last - first <= QUEUE);
    *l = (struct letter){.to = to, .kind = kind};
    snprintf(l->from, sizeof l->from, "%s", from);
    assert_int_equal(mesh_term_keep((mesh_term){message.data, message.len, NULL}, &l->message), MESH_OK);
}

static void on_send(void *context, mesh_bytes peer, const struct control *c)
{
    const struct node *n = context;
    assert_in_range(c->message.len, 0, MAX_MESSAGE + 512); /* A link allows some extra bytes for the envelope. */
    put(node_of(peer), n->service.self, c->kind, c->kind == CONTROL_MONITOR ? c->ref : c->message);
}

static const struct service_actions actions = {.send = on_send};

static void start(struct node *n)
{
    const struct pg_config config = {.service = &n->service,
                                     .name = "pg",
                                     .number = ++n->lives << 32 | SCOPE,
                                     .ref_word = 2,
                                     .shared = &n->shared,
                                     .max_message = MAX_MESSAGE,
                                     .key = {1, 2}};
    n->pg = pg_create(&config);
    for (size_t i = 0; i < NODES; i++)
        if (&nodes[i] != n)
            pg_peer_up(n->pg, mesh_str(nodes[i].service.self), false, NULL);
}

/* Answers a monitor with DOWN if the target node has no scope. */
static void answer_monitor(const struct letter *l)
{
    struct node *asked = node_of(mesh_str(l->from));
    if (l->to->pg == NULL)
        put(asked, l->to->service.self, CONTROL_DOWN, l->message);
}

static void settle(void)
{
    while (first < last) {
        const struct letter l = queue[first++ % QUEUE];
        if (l.kind == CONTROL_MONITOR)
            answer_monitor(&l);
        else if (l.to->pg != NULL && l.kind == CONTROL_DOWN)
            pg_down(l.to->pg, mesh_str(l.from), &(struct control){.kind = CONTROL_DOWN, .ref = l.message});
        else if (l.to->pg != NULL)
            pg_message(l.to->pg, mesh_str(l.from), l.message);
        mesh_term kept = l.message;
        mesh_term_release(&kept);
    }
}

static int set_up(void **state)
{
    (void)state;
    first = last = 0;
    for (size_t i = 0; i < NODES; i++) {
        nodes[i] = (struct node){.service = {.actions = &actions, .context = &nodes[i], .creation = 7}};
        snprintf(nodes[i].service.self, sizeof nodes[i].service.self, "%c@test", 'a' + (int)i);
    }
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    settle();
    for (size_t i = 0; i < NODES; i++)
        if (nodes[i].pg != NULL)
            pg_destroy(nodes[i].pg);
    return 0;
}

FIXTURE(set_up, tear_down)

/* ---- Membership ---- */

static mesh_term term(const char *text)
{
    static mesh_buf buf;
    mesh_buf_fini(&buf);
    return parse_into(&buf, text);
}

/* Formats a group's members as "a 1 2, b 3": sorted by node, with the numbers in the view's order. */
static const char *members(const struct node *n, const char *group)
{
    static char text[256];
    struct pg_view *v = pg_get_members(n->pg, term(group));
    size_t len = 0;
    assert_non_null(v);
    text[0] = '\0';
    for (int node = 'a'; node < 'a' + NODES; node++)
        for (uint32_t i = 0; i < v->count; i++) {
            if (v->parts[i].pid.node[0] != node)
                continue;
            len += (size_t)snprintf(text + len, sizeof text - len, "%s%c", len > 0 ? ", " : "", node);
            for (uint32_t k = 0; k < v->parts[i].count; k++)
                len += (size_t)snprintf(text + len, sizeof text - len, " %d", (int)v->parts[i].numbers[k]);
        }
    free(v);
    return text;
}

static void join(struct node *n, const char *group, uint64_t number)
{
    assert_int_equal(pg_join(n->pg, term(group), number, NULL), MESH_OK);
}

/* ---- Tests ---- */

TEST(connected_scopes_share_all_members)
{
    start(&nodes[0]);
    join(&nodes[0], ":g", 1);
    join(&nodes[0], ":g", 1); /* A second join has no effect. */
    settle();
    assert_true(pg_is_settled(nodes[0].pg)); /* The other nodes have reported that they have no scope. */
    start(&nodes[1]);
    assert_false(pg_is_settled(nodes[1].pg));
    join(&nodes[1], ":g", 2);
    settle();
    start(&nodes[2]);
    settle();
    for (size_t i = 0; i < NODES; i++)
        assert_string_equal(members(&nodes[i], ":g"), "a 1, b 2");
    join(&nodes[2], ":g", 3);
    join(&nodes[2], "{:h, 1}", 3);
    pg_leave(nodes[1].pg, term(":g"), 2);
    pg_leave(nodes[1].pg, term(":g"), 2);
    settle();
    for (size_t i = 0; i < NODES; i++) {
        assert_string_equal(members(&nodes[i], ":g"), "a 1, c 3");
        assert_true(pg_has(nodes[i].pg, term("{:h, 1}")));
    }
    pg_process_exited(nodes[2].pg, 3);
    settle();
    for (size_t i = 0; i < NODES; i++) {
        assert_string_equal(members(&nodes[i], ":g"), "a 1");
        assert_false(pg_has(nodes[i].pg, term("{:h, 1}")));
    }
    assert_false(pg_is_member(nodes[2].pg, 3));
    pg_peer_down(nodes[1].pg, mesh_str("a@test"));
    assert_string_equal(members(&nodes[1], ":g"), "");
}

/* There are so many members that several messages are needed. No member may be sent twice. */
TEST(a_large_scope_sends_all_members)
{
    enum { MANY = 10000 };
    char group[16];
    start(&nodes[0]);
    for (uint64_t i = 1; i <= MANY; i++) {
        snprintf(group, sizeof group, "%d", (int)i);
        join(&nodes[0], ":many", i);
        join(&nodes[0], group, i);
        join(&nodes[0], group, MANY + 1);
    }
    settle();
    start(&nodes[1]);
    settle();
    assert_int_equal(pg_count_remote_members(nodes[1].pg), 3 * MANY);
    pg_process_exited(nodes[0].pg, MANY + 1);
    settle();
    assert_int_equal(pg_count_remote_members(nodes[1].pg), 2 * MANY);
    assert_string_equal(members(&nodes[1], "10000"), "a 10000");
    for (uint64_t i = 1; i <= MANY; i++)
        pg_process_exited(nodes[0].pg, i);
    settle();
    assert_int_equal(pg_count_remote_members(nodes[1].pg), 0);
}

/* ---- Messages from a BEAM ---- */

/* Delivers a message as if from the scope of node b, which the test plays. The first ~p of the pattern is the scope's
 * pid, and the others are a member's pid. */
static void say(uint64_t scope, const char *pattern)
{
    const mesh_pid pid = service_pid(&nodes[1].service, scope), one = service_pid(&nodes[1].service, 1);
    const mesh_arg args[] = {
        {MESH_ARG_PID, {.from = &pid}}, {MESH_ARG_PID, {.from = &one}}, {MESH_ARG_PID, {.from = &one}}};
    size_t count = 0;
    mesh_buf message;
    mesh_buf_init(&message);
    for (const char *at = pattern; (at = strchr(at, '~')) != NULL; at++)
        count++;
    assert_int_equal(mesh_build_args(&message, pattern, args, count, NULL), MESH_OK);
    pg_message(nodes[0].pg, mesh_str("b@test"), mesh_buf_term(&message));
    mesh_buf_fini(&message);
}

/* A list of small integers arrives encoded as a string. */
TEST(group_names_ignore_their_encoding)
{
    static const uint8_t one_two[] = {107, 0, 2, 1, 2};
    const mesh_term string = {one_two, sizeof one_two, NULL};
    const mesh_pid scope = service_pid(&nodes[1].service, 5), one = service_pid(&nodes[1].service, 1);
    mesh_buf message;
    start(&nodes[0]);
    say(5, "{:discover, ~p, 1}"); /* OTP 29 adds a version number. */
    say(5, "{:\"$gen_cast\", {:sync, ~p, [{%{b: 1, a: 2}, [~p]}, {1, [~p]}]}}");
    mesh_buf_init(&message);
    assert_int_equal(mesh_build(&message, "{:join, ~p, ~t, [~p]}", &scope, string, &one), MESH_OK);
    pg_message(nodes[0].pg, mesh_str("b@test"), mesh_buf_term(&message));
    assert_string_equal(members(&nodes[0], "[1, 2]"), "b 1");
    assert_string_equal(members(&nodes[0], "%{a: 2, b: 1}"), "b 1");
    assert_int_equal(mesh_build(&message, "{:leave, ~p, [~p], ~t}", &scope, &one, string), MESH_OK);
    /* In a leave, the same string is a list of the groups 1 and 2. */
    pg_message(nodes[0].pg, mesh_str("b@test"), mesh_buf_term(&message));
    assert_string_equal(members(&nodes[0], "1"), "");
    assert_string_equal(members(&nodes[0], "[1, 2]"), "b 1");
    mesh_buf_fini(&message);
}

TEST(a_restarted_scope_is_empty)
{
    start(&nodes[0]);
    settle();
    say(5, "{:\"$gen_cast\", {:sync, ~p, [{:g, [~p]}]}}");
    say(5, "{:join, ~p, :h, ~p}");
    assert_string_equal(members(&nodes[0], ":g"), "b 1");
    assert_string_equal(members(&nodes[0], ":h"), "b 1");
    settle(); /* The monitor reports that the scope has exited. */
    assert_string_equal(members(&nodes[0], ":g"), "");
    say(5, "{:join, ~p, :g, ~p}"); /* A join from the dead scope is ignored. */
    assert_string_equal(members(&nodes[0], ":g"), "");
    say(6, "{:\"$gen_cast\", {:sync, ~p, [{:g, [~p]}]}}");
    assert_string_equal(members(&nodes[0], ":g"), "b 1");
    say(7, "{:discover, ~p}"); /* A third scope appears before the DOWN of the second. */
    assert_string_equal(members(&nodes[0], ":g"), "");
}

TEST(members_of_peers_are_limited)
{
    struct limits *limits = nodes[0].service.limits = limits_create(limits_ignore_wake, NULL);
    start(&nodes[0]);
    nodes[0].pg->remote_members = PG_MEMBERS_MAX - 1;
    say(5, "{:\"$gen_cast\", {:sync, ~p, [{:g, [~p]}]}}");
    say(5, "{:join, ~p, :h, ~p}");
    assert_string_equal(members(&nodes[0], ":h"), "");
    assert_int_equal(times_reached_in(limits, "group_members"), 1);
    say(5, "{:leave, ~p, ~p, [:g]}");
    say(5, "{:join, ~p, :h, ~p}");
    assert_string_equal(members(&nodes[0], ":h"), "b 1");
    record_recovery("group_members");
    nodes[0].service.limits = NULL;
    free(limits);
}

TEST(the_bytes_of_names_are_limited)
{
    struct limits *limits = nodes[0].service.limits = limits_create(limits_ignore_wake, NULL);
    start(&nodes[0]);
    nodes[0].shared.name_bytes = PG_NAME_BYTES_MAX - term(":g").len;
    say(5, "{:\"$gen_cast\", {:sync, ~p, [{:g, [~p]}]}}");
    say(5, "{:join, ~p, :h, ~p}");
    assert_string_equal(members(&nodes[0], ":h"), "");
    assert_int_equal(pg_join(nodes[0].pg, term(":h"), 1, NULL), MESH_ELIMIT);
    assert_false(pg_has_local_members(nodes[0].pg));
    assert_int_equal(times_reached_in(limits, "group_bytes"), 2);
    assert_int_equal(pg_join(nodes[0].pg, term(":g"), 1, NULL), MESH_OK);
    pg_leave(nodes[0].pg, term(":g"), 1);
    say(5, "{:leave, ~p, ~p, [:g]}");
    say(5, "{:join, ~p, :h, ~p}");
    assert_string_equal(members(&nodes[0], ":h"), "b 1");
    record_recovery("group_bytes");
    nodes[0].service.limits = NULL;
    free(limits);
}

TEST(invalid_messages_are_dropped)
{
    start(&nodes[0]);
    settle();
    const size_t sent = last;
    say(5, "{:join, ~p, :g, ~p}");    /* The sending scope is unknown. */
    say(5, "{:leave, ~p, [~p], :g}"); /* The sending scope is still unknown. */
    say(5, "{:what, ~p}");
    mesh_pid c = service_pid(&nodes[2].service, 5);
    mesh_buf message;
    mesh_buf_init(&message);
    assert_int_equal(mesh_build(&message, "{:discover, ~p}", &c), MESH_OK);
    /* The pid does not belong to the sending node. */
    pg_message(nodes[0].pg, mesh_str("b@test"), mesh_buf_term(&message));
    mesh_buf_fini(&message);
    assert_int_equal(last, sent);
    assert_int_equal(pg_count_remote_members(nodes[0].pg), 0);
}

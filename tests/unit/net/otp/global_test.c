/* Tests of the global name server on a simulated clock: clusters with a seeded delivery order, and scripted peers that
 * violate the protocol or stay silent. */
#include "net/otp/global.h"

#include <stdio.h>
#include <string.h>

#include "support/fixtures/terms.h"
#include "support/limits.h"
#include "support/net/global_count.h"
#include "unit/net/otp/fabric.h"

static const char *const names[] = {"a@h", "b@h", "c@h", "d@h", "e@h"};

static struct global *global_of(struct fabric *f, size_t node)
{
    return f->nodes[node].system.global;
}

static struct global_summary counts(struct fabric *f, size_t node)
{
    return global_count(global_of(f, node));
}

static void give_name(struct fabric *f, size_t node, const char *text)
{
    mesh_buf name, pid;
    assert_int_equal(global_register(global_of(f, node), parse_new(&name, text),
                                     fabric_pid(&f->nodes[node], FABRIC_USER_PID, &pid), 1, f->now_ms),
                     MESH_OK);
    mesh_buf_fini(&name);
    mesh_buf_fini(&pid);
}

/* Returns the name of the node whose process has the global name, as `node` sees it, or "" if it is not registered. */
static const char *incumbent(struct fabric *f, size_t node, const char *text)
{
    static char out[NAME_MAX_BYTES + 1];
    mesh_buf name;
    mesh_term pid;
    out[0] = '\0';
    if (global_whereis(global_of(f, node), parse_new(&name, text), &pid)) {
        const mesh_bytes n = service_node(pid);
        snprintf(out, sizeof out, "%.*s", (int)n.len, (const char *)n.data);
    }
    mesh_buf_fini(&name);
    return out;
}

/* Asserts that all running nodes know each other, agree on the number of names, and hold no lock. */
static void assert_whole(struct fabric *f, uint32_t alive, uint32_t named)
{
    for (size_t i = 0; i < f->count; i++) {
        if (!f->nodes[i].alive || f->nodes[i].scripted)
            continue;
        const struct global_summary c = counts(f, i);
        assert_int_equal(c.known, alive - 1);
        assert_int_equal(c.synced, alive - 1);
        assert_int_equal(c.names, named);
        assert_int_equal(c.locks, 0);
        assert_int_equal(f->nodes[i].timed_out, 0);
        assert_int_equal(c.requests, 0);
    }
}

TEST(two_nodes_synchronize)
{
    struct fabric f;
    fabric_init(&f, 1);
    const size_t a = fabric_start(&f, names[0], false), b = fabric_start(&f, names[1], false);
    give_name(&f, a, ":one");
    give_name(&f, b, "{:two, 2}");
    assert_int_equal(f.nodes[a].done_yes, 1); /* Without peers, the registration succeeds at once. */
    fabric_link(&f, a, b);
    fabric_pass(&f, 1000);
    assert_whole(&f, 2, 2);
    assert_string_equal(incumbent(&f, a, "{:two, 2}"), "b@h");
    assert_string_equal(incumbent(&f, b, ":one"), "a@h");
    assert_int_equal(global_of(&f, a)->last_tag, 1); /* One session was enough to synchronise. */

    give_name(&f, b, ":one"); /* This name is already registered. */
    fabric_pass(&f, 3000);
    assert_int_equal(f.nodes[b].done, 2);
    assert_int_equal(f.nodes[b].done_yes, 1);
    global_process_exited(global_of(&f, a), FABRIC_USER_PID);
    assert_int_equal(counts(&f, a).names, 1);
    fabric_cut(&f, a, b);
    assert_int_equal(counts(&f, a).names, 0);
    assert_int_equal(counts(&f, b).names, 1);
    assert_int_equal(counts(&f, a).known, 0);
    fabric_fini(&f);
}

/* A node that links to any one member is then connected to all of them. */
TEST(a_join_makes_a_full_mesh)
{
    for (uint64_t seed = 0; seed < 50; seed++) {
        struct fabric f;
        fabric_init(&f, seed);
        for (size_t i = 0; i < 5; i++)
            fabric_start(&f, names[(i + seed) % 5], false);
        for (size_t i = 1; i < 5; i++) {
            fabric_link(&f, i, (size_t)(seed >> i) % i);
            if (seed % 2)
                fabric_pass(&f, 200 * i); /* With the other seeds, all nodes join at once. */
        }
        fabric_pass(&f, 60000);
        assert_whole(&f, 5, 0);
        fabric_fini(&f);
    }
}

/* All nodes register the same name as soon as they are linked. One succeeds, and no process is killed later. */
TEST(a_name_is_registered_once)
{
    for (uint64_t seed = 0; seed < 50; seed++) {
        struct fabric f;
        uint64_t given = 0;
        const size_t count = 2 + seed % 4;
        fabric_init(&f, seed);
        for (size_t i = 0; i < count; i++)
            fabric_start(&f, names[i], false);
        for (size_t i = 0; i < count; i++)
            for (size_t j = 0; j < i; j++)
                fabric_link(&f, i, j);
        for (size_t i = 0; i < count; i++)
            give_name(&f, i, ":one");
        fabric_pass(&f, 60000);
        assert_whole(&f, (uint32_t)count, 1);
        for (size_t i = 0; i < count; i++) {
            given += f.nodes[i].done_yes;
            assert_int_equal(f.nodes[i].done, 1);
            assert_int_equal(f.nodes[i].killed, 0);
        }
        assert_int_equal(given, 1);
        fabric_fini(&f);
    }
}

/* Nodes join, leave and crash while names are registered. */
TEST(churn_leaves_no_lock)
{
    for (uint64_t seed = 0; seed < 40; seed++) {
        struct fabric f;
        uint64_t dice = seed * 77 + 5;
        char text[32];
        fabric_init(&f, seed);
        for (size_t i = 0; i < 5; i++) {
            fabric_start(&f, names[i], false);
            if (i > 0)
                fabric_link(&f, 0, i);
        }
        for (int step = 0; step < 30; step++) {
            dice = dice * UINT64_C(6364136223846793005) + 1442695040888963407;
            const size_t node = (size_t)(dice >> 40) % 5;
            if (!f.nodes[node].alive) {
                fabric_start(&f, names[node], false);
                for (size_t i = 0; i < 5; i++)
                    if (i != node && f.nodes[i].alive) {
                        fabric_link(&f, node, i);
                        break;
                    }
            } else if ((dice >> 50) % 3 == 0) {
                fabric_stop(&f, node, (dice >> 55) % 2 == 0);
            } else {
                snprintf(text, sizeof text, "{:name, %d}", step);
                give_name(&f, node, text);
            }
            fabric_pass(&f, (dice >> 45) % 1500);
        }
        for (size_t i = 0; i < 5; i++)
            if (!f.nodes[i].alive)
                fabric_start(&f, names[i], false);
        fabric_pass(&f, 30000);
        for (size_t i = 1; i < 5; i++)
            fabric_link(&f, 0, i);
        fabric_pass(&f, 60000);
        assert_whole(&f, 5, counts(&f, 0).names);
        fabric_fini(&f);
    }
}

TEST(a_name_clash_has_one_winner)
{
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct fabric f;
        fabric_init(&f, seed);
        for (size_t i = 0; i < 4; i++)
            fabric_start(&f, names[i], false);
        fabric_link(&f, 0, 3);
        fabric_link(&f, 1, 2);
        fabric_pass(&f, 3000);
        /* This name is registered in the partition of a and d. Node a will resolve the conflict, and must ask d. */
        give_name(&f, 3, ":x");
        give_name(&f, 2, ":x");
        fabric_pass(&f, 3000);
        fabric_link(&f, seed % 2 ? 0 : 3, seed % 3 ? 1 : 2);
        fabric_pass(&f, 30000);
        assert_whole(&f, 4, 1);
        for (size_t i = 0; i < 4; i++)
            assert_string_equal(incumbent(&f, i, ":x"), "c@h");
        assert_int_equal(f.nodes[3].killed, 1);
        assert_int_equal(f.nodes[2].killed, 0);
        fabric_fini(&f);
    }
}

/* A lost connection splits the cluster into partitions that do not overlap. */
TEST(a_lost_node_is_disconnected_everywhere)
{
    struct fabric f;
    fabric_init(&f, 3);
    for (size_t i = 0; i < 4; i++)
        fabric_start(&f, names[i], false);
    for (size_t i = 1; i < 4; i++)
        fabric_link(&f, 0, i);
    fabric_pass(&f, 30000);
    assert_whole(&f, 4, 0);
    fabric_cut(&f, 0, 1);
    fabric_pass(&f, 2000);
    for (size_t i = 0; i < 4; i++)
        for (size_t j = 0; j < 4; j++)
            assert_int_equal(f.nodes[i].linked[j], i != j && i + j == 5); /* Only c and d stay connected. */
    fabric_fini(&f);
}

/* If partitions may overlap, a lost connection affects only its two ends. */
TEST(partitions_may_overlap)
{
    struct fabric f;
    fabric_init(&f, 3);
    f.overlapping = true;
    for (size_t i = 0; i < 4; i++)
        fabric_start(&f, names[i], false);
    for (size_t i = 1; i < 4; i++)
        fabric_link(&f, 0, i);
    fabric_pass(&f, 30000);
    assert_whole(&f, 4, 0);
    fabric_cut(&f, 0, 1);
    fabric_pass(&f, 2000);
    for (size_t i = 0; i < 4; i++)
        for (size_t j = 0; j < 4; j++)
            assert_int_equal(f.nodes[i].linked[j], i != j && i + j != 1);
    fabric_fini(&f);
}

/* Two C nodes that lose each other keep all other links, and so does a C node that a BEAM node loses. A BEAM node that
 * a C node loses is disconnected. */
TEST(c_nodes_stay_connected)
{
    struct fabric f;
    fabric_init(&f, 3);
    for (size_t i = 0; i < 4; i++)
        f.nodes[fabric_start(&f, names[i], false)].is_mesh = i < 3;
    for (size_t i = 1; i < 4; i++)
        fabric_link(&f, 0, i);
    fabric_pass(&f, 30000);
    assert_whole(&f, 4, 0);
    fabric_cut(&f, 0, 1);
    fabric_pass(&f, 2000);
    for (size_t i = 0; i < 4; i++)
        for (size_t j = 0; j < 4; j++)
            assert_int_equal(f.nodes[i].linked[j], i != j && i + j != 1);
    fabric_cut(&f, 2, 3);
    fabric_pass(&f, 2000);
    for (size_t i = 0; i < 3; i++)
        assert_false(f.nodes[i].linked[3]);
    assert_true(f.nodes[0].linked[2] && f.nodes[1].linked[2]);
    fabric_fini(&f);
}

/* A C node joins and cannot reach one member. It never learns that member's kind, and must not announce a loss. */
TEST(a_failed_dial_disconnects_nobody)
{
    for (uint64_t seed = 0; seed < 10; seed++) {
        struct fabric f;
        fabric_init(&f, seed);
        for (size_t i = 0; i < 4; i++)
            f.nodes[fabric_start(&f, names[i], false)].is_mesh = i != 2;
        fabric_link(&f, 0, 1);
        fabric_link(&f, 0, 2);
        fabric_pass(&f, 10000);
        f.nodes[1].refuses = f.nodes[3].refuses = true;
        fabric_link(&f, 3, 0);
        fabric_link(&f, 3, 2);
        fabric_pass(&f, 30000);
        for (size_t i = 0; i < 4; i++)
            for (size_t j = 0; j < i; j++)
                assert_int_equal(f.nodes[i].linked[j], i != 3 || j != 1);
        fabric_fini(&f);
    }
}

TEST(shutdown_disconnects_no_other_nodes)
{
    struct fabric f;
    fabric_init(&f, 4);
    for (size_t i = 0; i < 3; i++)
        fabric_start(&f, names[i], false);
    fabric_link(&f, 0, 1);
    fabric_link(&f, 1, 2);
    fabric_pass(&f, 10000);
    assert_whole(&f, 3, 0);
    fabric_stop(&f, 1, false);
    fabric_pass(&f, 1000);
    assert_true(f.nodes[0].linked[2]);
    assert_int_equal(counts(&f, 0).known, 1);
    fabric_fini(&f);
}

TEST(locks_are_exclusive)
{
    struct fabric f;
    mesh_buf first, second;
    fabric_init(&f, 5);
    for (size_t i = 0; i < 3; i++)
        fabric_start(&f, names[i], false);
    fabric_link(&f, 0, 1);
    fabric_link(&f, 0, 2);
    fabric_pass(&f, 10000);
    struct global *g = global_of(&f, 1);
    const mesh_term mine = mesh_constant("{:res, :me}"),
                    me = fabric_pid(&f.nodes[0], global_of(&f, 0)->config.registrar, &first);
    const mesh_term yours = mesh_constant("{:res, :you}"),
                    you = fabric_pid(&f.nodes[2], global_of(&f, 2)->config.registrar, &second);
    assert_true(lock_set(g, mine, me));
    fabric_pass(&f, 3000);
    assert_false(lock_set(g, yours, you));
    fabric_stop(&f, 0, true); /* The crash of the node releases its lock. */
    fabric_pass(&f, 10000);
    assert_true(lock_set(g, yours, you));
    lock_del(g, mine, me);
    assert_int_equal(counts(&f, 1).locks, 1);
    lock_del(g, yours, you);
    assert_int_equal(counts(&f, 1).locks, 0);
    mesh_buf_fini(&first);
    mesh_buf_fini(&second);
    fabric_fini(&f);
}

TEST(requests_are_bounded)
{
    struct fabric f;
    mesh_buf buf;
    fabric_init(&f, 6);
    struct global *g = global_of(&f, fabric_start(&f, names[0], false));
    const mesh_term name = mesh_constant(":x"), lock = mesh_constant("{:global, :me}");
    const mesh_term me = fabric_pid(&f.nodes[0], FABRIC_USER_PID, &buf);
    assert_true(lock_set(g, lock, me)); /* This lock blocks every change of a name. */
    for (int i = 0; i < GLOBAL_REQUESTS_MAX; i++)
        assert_int_equal(global_unregister(g, name, 1, f.now_ms), MESH_OK);
    assert_int_equal(counts(&f, 0).requests, GLOBAL_REQUESTS_MAX);
    assert_int_equal(global_unregister(g, name, 1, f.now_ms), MESH_EBUSY);
    assert_int_equal(times_reached_in(f.limits, "global"), 1);
    lock_del(g, lock, me);
    fabric_pass(&f, 1000);
    assert_int_equal(global_unregister(g, name, 1, f.now_ms), MESH_OK);
    assert_int_equal(f.nodes[0].done_yes, GLOBAL_REQUESTS_MAX + 1);
    record_recovery("global");
    mesh_buf_fini(&buf);
    fabric_fini(&f);
}

/* ---- with a scripted peer ---------------------------------------------------------------------------------------- */

struct pair {
    struct fabric f;
    size_t us, script;
    struct fabric_node *peer;
    mesh_buf locker;
    int64_t tag; /* The session tag that the node under test has sent to the peer. */
};

static void cast(struct pair *p, int built, mesh_buf *inner)
{
    mesh_buf message;
    mesh_buf_init(&message);
    assert_int_equal(built, MESH_OK);
    built = mesh_build(&message, "{:\"$gen_cast\", ~t}", mesh_buf_term(inner));
    fabric_say(&p->f, p->script, p->us, "global_name_server", built, &message);
    mesh_buf_fini(inner);
}

static void info(struct pair *p, int built, mesh_buf *message)
{
    fabric_say(&p->f, p->script, p->us, "global_name_server", built, message);
}

static void heard(struct pair *p, const char *text)
{
    const char *said = fabric_heard(p->peer);
    if (strncmp(said, text, strlen(text)) != 0)
        fail_msg("heard %s, not %s", said, text);
    fabric_forget(p->peer);
}

static void pair_make(struct pair *p)
{
    fabric_init(&p->f, 9);
    p->us = fabric_start(&p->f, "b@h", false);
    p->script = fabric_start(&p->f, "a@h", true);
    p->peer = &p->f.nodes[p->script];
    fabric_pid(p->peer, 4, &p->locker);
}

static void pair_link(struct pair *p)
{
    fabric_link(&p->f, p->us, p->script);
    fabric_settle(&p->f);
    heard(p, "send_name {:\"$gen_cast\", {:init_connect, {8, 1}, :b@h, {:locker, :no_longer_a_pid, %{}, #PID<");
    p->tag = 1;
}

static void pair_start(struct pair *p)
{
    pair_make(p);
    pair_link(p);
}

static void pair_stop(struct pair *p)
{
    mesh_buf_fini(&p->locker);
    fabric_fini(&p->f);
}

static void say_init_connect(struct pair *p, int64_t tag)
{
    mesh_buf m;
    mesh_buf_init(&m);
    cast(p,
         mesh_build(&m, "{:init_connect, {8, ~i}, :\"a@h\", {:locker, :no_longer_a_pid, %{}, ~t}}", tag,
                    mesh_buf_term(&p->locker)),
         &m);
}

static void say_lock_set(struct pair *p, bool set)
{
    mesh_buf m;
    mesh_buf_init(&m);
    cast(p, mesh_build(&m, "{:lock_set, ~t, ~o, [], ~i}", mesh_buf_term(&p->locker), set, p->tag), &m);
}

/* Sends a call from the scripted peer's process 3. */
static void call(struct pair *p, int built, mesh_buf *request)
{
    mesh_buf message, pid, ref;
    mesh_buf_init(&message);
    assert_int_equal(built, MESH_OK);
    built = mesh_build(&message, "{:\"$gen_call\", {~t, ~t}, ~t}", fabric_pid(p->peer, 3, &pid),
                       fabric_ref(p->peer, 1, &ref), mesh_buf_term(request));
    fabric_say(&p->f, p->script, p->us, "global_name_server", built, &message);
    mesh_buf_fini(&pid);
    mesh_buf_fini(&ref);
    mesh_buf_fini(request);
}

static void answered(struct pair *p, const char *value)
{
    const char *said = fabric_heard(p->peer);
    const size_t len = strlen(said), n = strlen(value);
    if (strncmp(said, "send {#Reference<", 17) != 0 || len < n + 3 || strncmp(said + len - n - 1, value, n) != 0)
        fail_msg("answered %s, not %s", said, value);
    fabric_forget(p->peer);
}

static void ask(struct pair *p, const char *text, const char *value)
{
    mesh_buf request;
    parse_new(&request, text);
    call(p, MESH_OK, &request);
    answered(p, value);
}

/* The peer starts the session, and is known after the exchange of names. */
TEST(passive_locker_completes_a_session)
{
    struct pair p;
    mesh_buf m, pid;
    pair_make(&p);
    give_name(&p.f, p.us, ":ours");
    pair_link(&p);
    say_init_connect(&p, -5);
    heard(&p, "send_name {:init_connect_ack, :b@h, -5, 1}");
    say_lock_set(&p, true);
    heard(&p, "send_name {:\"$gen_cast\", {:lock_set, #PID<");
    heard(&p, "send_name {:\"$gen_cast\", {:exchange, :b@h, [{:ours, #PID<");
    assert_int_equal(counts(&p.f, p.us).locks, 1);
    mesh_buf_init(&m);
    cast(&p,
         mesh_build(&m, "{:exchange, :\"a@h\", [{:theirs, ~t, :method}], [], ~i}", fabric_pid(p.peer, 9, &pid), p.tag),
         &m);
    heard(&p, "send_name {:\"$gen_cast\", {:resolved, :b@h, [], [], :unused, [], -5}}");
    mesh_buf_init(&m);
    cast(&p, mesh_build(&m, "{:resolved, :\"a@h\", [], [], :unused, [], ~i}", p.tag), &m);
    heard(&p, "monitor");
    assert_string_equal(fabric_heard(p.peer), "");
    assert_int_equal(counts(&p.f, p.us).locks, 0);
    assert_int_equal(counts(&p.f, p.us).known, 1);
    assert_string_equal(incumbent(&p.f, p.us, ":theirs"), "a@h");
    ask(&p, ":get_known", "[:a@h]");
    ask(&p, ":get_synced", "[:a@h]");
    mesh_buf_fini(&pid);
    pair_stop(&p);
}

/* Expects a lock_set message from this node that contains `set`. */
static void heard_lock_set(struct pair *p, const char *set)
{
    const char *said = fabric_heard(p->peer);
    if (strstr(said, "{:lock_set, #PID<") == NULL || strstr(said, set) == NULL)
        fail_msg("heard %s, not lock_set and %s", said, set);
    fabric_forget(p->peer);
}

/* Every known node must be notified of a new one. So no new node is admitted while a known one has no link. */
TEST(locker_waits_for_all_known_nodes)
{
    struct pair p;
    mesh_buf m;
    pair_start(&p);
    struct fabric_node *other = &p.f.nodes[fabric_start(&p.f, "c@h", true)];
    other->slow = true;
    say_init_connect(&p, -5);
    heard(&p, "send_name {:init_connect_ack, :b@h, -5, 1}");
    cast(&p, MESH_OK, (parse_new(&m, "{:new_nodes, :a@h, [], [], [{:c@h, 8}], []}"), &m));
    say_lock_set(&p, true);
    heard_lock_set(&p, ">, false, ");
    assert_int_equal(counts(&p.f, p.us).locks, 0);
    other->slow = false;
    fabric_settle(&p.f);
    fabric_forget_all(other);
    say_lock_set(&p, true);
    assert_non_null(strstr(fabric_heard(other), "{:set_lock, {:global, "));
    pair_stop(&p);
}

TEST(active_locker_completes_a_session)
{
    struct pair p;
    pair_start(&p);
    say_init_connect(&p, 77);
    heard(&p, "send_name {:init_connect_ack, :b@h, 77, 1}");
    fabric_pass(&p.f, 300);
    heard(&p, "send_name {:\"$gen_call\", {#PID<");
    assert_int_equal(counts(&p.f, p.us).locks, 1); /* The locker holds its own lock while it waits for the answer. */
    fabric_pass(&p.f, GLOBAL_STEP_MS);
    heard(&p, "send_name {:\"$gen_call\", {#PID<"); /* The step times out, and the locker sends del_lock. */
    assert_int_equal(counts(&p.f, p.us).locks, 0);
    assert_int_equal(p.f.nodes[p.us].timed_out, 1);
    assert_true(p.f.nodes[p.us].linked[p.script]);
    pair_stop(&p);
}

/* A peer that stays silent after the lock is set is disconnected. */
TEST(stalled_steps_time_out)
{
    struct pair p;
    pair_start(&p);
    say_init_connect(&p, 77);
    say_lock_set(&p, true);
    assert_int_equal(counts(&p.f, p.us).locks, 1);
    fabric_pass(&p.f, GLOBAL_STEP_MS - 200);
    assert_true(p.f.nodes[p.us].linked[p.script]);
    fabric_pass(&p.f, 500);
    assert_false(p.f.nodes[p.us].linked[p.script]);
    assert_int_equal(counts(&p.f, p.us).locks, 0);
    assert_int_equal(p.f.nodes[p.us].timed_out, 1);
    assert_int_equal(times_reached_in(p.f.limits, "global"), 1);
    pair_stop(&p);
}

TEST(mismatched_sessions_restart)
{
    struct pair p;
    mesh_buf m;
    pair_start(&p);
    say_init_connect(&p, 77);
    heard(&p, "send_name {:init_connect_ack, :b@h, 77, 1}");
    say_init_connect(&p, 78); /* A second init_connect cancels the session and starts a new one. */
    heard(&p, "send_name {:cancel_connect, :b@h, 78}");
    heard(&p, "send_name {:\"$gen_cast\", {:init_connect, {8, 2}");
    heard(&p, "send_name {:init_connect_ack, :b@h, 78, 2}");
    mesh_buf_init(&m);
    info(&p, mesh_build(&m, "{:cancel_connect, :\"a@h\", 1}"), &m); /* This tag is outdated. */
    assert_string_equal(fabric_heard(p.peer), "");
    mesh_buf_init(&m);
    info(&p, mesh_build(&m, "{:cancel_connect, :\"a@h\", 2}"), &m);
    heard(&p, "send_name {:\"$gen_cast\", {:init_connect, {8, 3}");
    mesh_buf_init(&m);
    info(&p, mesh_build(&m, "{:init_connect_ack, :\"a@h\", 3, 5}"), &m); /* The peer's tag does not match. */
    heard(&p, "send_name {:cancel_connect, :b@h, 5}");
    heard(&p, "send_name {:\"$gen_cast\", {:init_connect, {8, 4}");
    p.tag = 4;
    say_init_connect(&p, 80);
    heard(&p, "send_name {:init_connect_ack, :b@h, 80, 4}");
    say_lock_set(&p, true);
    assert_int_equal(counts(&p.f, p.us).locks, 1);
    fabric_forget_all(p.peer);
    mesh_buf_init(&m);
    info(&p, mesh_build(&m, "{:cancel_connect, :\"a@h\", 4}"), &m); /* The cancellation also releases the lock. */
    assert_int_equal(counts(&p.f, p.us).locks, 0);
    heard(&p, "send_name {:\"$gen_cast\", {:init_connect, {8, 5}");
    pair_stop(&p);
}

TEST(locks_end_with_their_process)
{
    struct pair p;
    mesh_buf pid, ref, to, reason, request;
    pair_start(&p);
    parse_new(&request, "{:set_lock, {:r, :me}}");
    call(&p, MESH_OK, &request);
    heard(&p, "monitor");
    answered(&p, "true");
    ask(&p, "{:set_lock, {:r, :me}}", "true"); /* The holder may set its lock again. */
    ask(&p, "{:set_lock, {:r, :you}}", "false");
    ask(&p, "{:set_lock, :nonsense}", "false");
    ask(&p, "{:del_lock, {:r, :you}}", "true");
    assert_int_equal(counts(&p.f, p.us).locks, 1);

    mesh_buf_init(&ref);
    mesh_ref monitor = {.creation = p.f.nodes[p.us].creation, .count = 3, .words = {1, 0, 7}, .node = "b@h"};
    assert_int_equal(mesh_put_ref(&ref, &monitor), MESH_OK);
    const struct control down = {.kind = CONTROL_DOWN,
                                 .from = fabric_pid(p.peer, 3, &pid),
                                 .to = fabric_pid(&p.f.nodes[p.us], FABRIC_FIRST_PID + SYSTEM_SERVER, &to),
                                 .ref = mesh_buf_term(&ref),
                                 .message = parse_new(&reason, ":killed")};
    fabric_control(&p.f, p.script, p.us, &down);
    assert_int_equal(counts(&p.f, p.us).locks, 0);
    mesh_buf_fini(&pid);
    mesh_buf_fini(&ref);
    mesh_buf_fini(&to);
    mesh_buf_fini(&reason);
    pair_stop(&p);
}

TEST(a_hidden_node_takes_locks)
{
    struct pair p;
    mesh_buf request;
    pair_make(&p);
    give_name(&p.f, p.us, ":x");
    p.peer->is_hidden = true;
    fabric_link(&p.f, p.us, p.script);
    parse_new(&request, "{:set_lock, {:r, :me}}");
    call(&p, MESH_OK, &request);
    heard(&p, "monitor");
    answered(&p, "true");
    ask(&p, "{:set_lock, {:r, :you}}", "false");
    parse_new(&request, "{:unregister, :x}"); /* A hidden node cannot change names. */
    call(&p, MESH_OK, &request);
    assert_int_equal(counts(&p.f, p.us).names, 1);
    fabric_cut(&p.f, p.us, p.script);
    assert_int_equal(counts(&p.f, p.us).locks, 0);
    pair_stop(&p);
}

/* A lookup waits while the global lock is held, since the names may be changing. */
TEST(whereis_waits_for_the_lock)
{
    struct pair p;
    mesh_buf m, pid, ref;
    pair_start(&p);
    mesh_buf_init(&m);
    fabric_pid(p.peer, 3, &pid);
    fabric_ref(p.peer, 1, &ref);
    info(&p, mesh_build(&m, "{:whereis, :x, {~t, ~t}}", mesh_buf_term(&pid), mesh_buf_term(&ref)), &m);
    answered(&p, ":undefined");
    parse_new(&m, "{:set_lock, {:global, :me}}");
    call(&p, MESH_OK, &m);
    heard(&p, "monitor");
    answered(&p, "true");
    mesh_buf_init(&m);
    info(&p, mesh_build(&m, "{:whereis, :x, {~t, ~t}}", mesh_buf_term(&pid), mesh_buf_term(&ref)), &m);
    assert_string_equal(fabric_heard(p.peer), "");
    mesh_buf_init(&m);
    call(&p, mesh_build(&m, "{:register, :x, ~t, :method}", mesh_buf_term(&pid)), &m);
    heard(&p, "monitor");
    answered(&p, ":yes");
    parse_new(&m, "{:del_lock, {:global, :me}}");
    call(&p, MESH_OK, &m);
    heard(&p, "demonitor");
    const char *said = fabric_heard(p.peer);
    assert_non_null(strstr(said, "#PID<")); /* The answer is the pid of the name's process. */
    fabric_forget(p.peer);
    answered(&p, "true");
    ask(&p, ":get_protocol_version", "8");
    ask(&p, ":get_names_ext", "[]");
    mesh_buf_fini(&pid);
    mesh_buf_fini(&ref);
    pair_stop(&p);
}

TEST(tables_are_bounded)
{
    struct pair p;
    mesh_buf m, ops, pid, op, ref;
    pair_start(&p);
    mesh_buf_init(&m);
    mesh_buf_init(&ops);
    mesh_buf_init(&op);
    fabric_pid(p.peer, 9, &pid);
    assert_int_equal(mesh_put_list(&ops, GLOBAL_NAMES_MAX + 6), MESH_OK);
    for (int i = 0; i < GLOBAL_NAMES_MAX + 6; i++) {
        assert_int_equal(mesh_build(&op, "{:insert, {~i, ~t, :method}}", i * 7919 % 16411, mesh_buf_term(&pid)),
                         MESH_OK);
        assert_int_equal(mesh_put_term(&ops, mesh_buf_term(&op)), MESH_OK);
    }
    assert_int_equal(mesh_put_empty(&ops), MESH_OK);
    cast(&p, mesh_build(&m, "{:new_nodes, :\"a@h\", ~t, [], [], []}", mesh_buf_term(&ops)), &m);
    assert_int_equal(counts(&p.f, p.us).names, GLOBAL_NAMES_MAX);
    assert_int_equal(times_reached_in(p.f.limits, "global"), 6);
    mesh_buf_fini(&ops);
    mesh_buf_fini(&op);
    mesh_buf_fini(&pid);

    fabric_ref(p.peer, 1, &ref);
    for (uint64_t i = 0; i <= GLOBAL_ACQUIRERS_MAX; i++) { /* Many processes take the lock under one requester id. */
        fabric_forget_all(p.peer);
        mesh_buf_init(&m);
        fabric_say(&p.f, p.script, p.us, "global_name_server",
                   mesh_build(&m, "{:\"$gen_call\", {~t, ~t}, {:set_lock, {:r, :me}}}",
                              fabric_pid(p.peer, 100 + i, &pid), mesh_buf_term(&ref)),
                   &m);
        if (i < GLOBAL_ACQUIRERS_MAX)
            heard(&p, "monitor");
        answered(&p, i < GLOBAL_ACQUIRERS_MAX ? "true" : "false");
        mesh_buf_fini(&pid);
    }
    assert_int_equal(times_reached_in(p.f.limits, "global"), 7);
    assert_int_equal(
        global_register(global_of(&p.f, p.us), mesh_constant(":x"), mesh_buf_term(&p.locker), 1, p.f.now_ms),
        MESH_EBUSY);
    mesh_buf_fini(&ref);
    pair_stop(&p);
}

TEST(a_registration_fails_if_the_table_fills_meanwhile)
{
    struct pair p;
    mesh_buf name;
    pair_make(&p);
    struct global *g = global_of(&p.f, p.us);
    const mesh_term lock = mesh_constant("{:global, :other}"), other = mesh_buf_term(&p.locker);
    assert_true(lock_set(g, lock, other));
    give_name(&p.f, p.us, ":x");
    mesh_buf_init(&name);
    for (int i = 0; i < GLOBAL_NAMES_MAX; i++) {
        assert_int_equal(mesh_build(&name, "~i", i), MESH_OK);
        name_insert(g, mesh_buf_term(&name), other, names_default_method());
    }
    mesh_buf_fini(&name);
    lock_del(g, lock, other);
    global_tick(g, p.f.now_ms += 1000);
    assert_int_equal(p.f.nodes[p.us].done, 1);
    assert_int_equal(p.f.nodes[p.us].done_yes, 0);
    pair_stop(&p);
}

/* A local process that has exited, or belongs to an earlier incarnation, gets no name. */
TEST(dead_processes_lose_their_names)
{
    struct pair p;
    mesh_buf m, pid;
    pair_start(&p);
    for (int i = 0; i < 3; i++) {
        struct fabric_node *us = &p.f.nodes[p.us];
        us->creation += i == 2;
        fabric_pid(us, i == 1 ? 99 : FABRIC_USER_PID, &pid);
        us->creation -= i == 2;
        mesh_buf_init(&m);
        call(&p, mesh_build(&m, "{:register, :x, ~t, :method}", mesh_buf_term(&pid)), &m);
        answered(&p, ":yes");
        assert_int_equal(counts(&p.f, p.us).names, i == 0);
        mesh_buf_fini(&pid);
    }
    pair_stop(&p);
}

TEST(a_named_process_of_a_hidden_node_is_monitored)
{
    for (int is_linked = 0; is_linked <= 1; is_linked++) {
        struct pair p;
        pair_make(&p);
        p.peer->is_hidden = true;
        if (is_linked)
            fabric_link(&p.f, p.us, p.script);
        assert_int_equal(
            global_register(global_of(&p.f, p.us), mesh_constant(":x"), mesh_buf_term(&p.locker), 1, p.f.now_ms),
            MESH_OK);
        fabric_pass(&p.f, 200);
        assert_string_equal(incumbent(&p.f, p.us, ":x"), "a@h");
        heard(&p, "monitor");
        assert_string_equal(fabric_heard(p.peer), "");
        pair_stop(&p);
    }
}

/* Resolves a conflict between the peer's process 3 and a local process. Checks the winner and the notifications. */
TEST(otp_resolve_methods_are_supported)
{
    static const struct {
        const char *method;
        const char *winner, *peer_hears, *we_hear;
    } rows[] = {
        {"random_exit_name", "#PID<a@h.3.0>", "", "exit2 :kill"},
        {"random_notify_name", "#PID<a@h.3.0>", "", "send {:global_name_conflict, :x}"},
        {"notify_all_name", ":none", "send {:global_name_conflict, :x, #PID<b@h.8.0>}",
         "send {:global_name_conflict, :x, #PID<a@h.3.0>}"},
        {"another", ":none", "", ""},
    };
    struct pair p;
    mesh_buf name, theirs, ours;
    pair_start(&p);
    parse_new(&name, ":x");
    fabric_pid(p.peer, 3, &theirs);
    fabric_pid(&p.f.nodes[p.us], FABRIC_USER_PID, &ours);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        char text[64];
        mesh_buf method, winner;
        mesh_buf_init(&method);
        mesh_buf_init(&winner);
        assert_int_equal(mesh_buf_append(&method, "\161\167\6global\167", 10), MESH_OK);
        const uint8_t len = (uint8_t)strlen(rows[i].method);
        assert_int_equal(mesh_buf_append(&method, &len, 1), MESH_OK);
        assert_int_equal(mesh_buf_append(&method, rows[i].method, len), MESH_OK);
        assert_int_equal(mesh_put_int(&method, 3), MESH_OK);
        assert_int_equal(global_resolve(global_of(&p.f, p.us), mesh_buf_term(&method), mesh_buf_term(&name),
                                        mesh_buf_term(&ours), mesh_buf_term(&theirs), &winner),
                         MESH_OK);
        fabric_settle(&p.f);
        assert_string_equal(mesh_inspect_text(mesh_buf_term(&winner), text, sizeof text), rows[i].winner);
        assert_string_equal(fabric_heard(p.peer), rows[i].peer_hears);
        assert_string_equal(fabric_heard(&p.f.nodes[p.us]), rows[i].we_hear);
        fabric_forget_all(p.peer);
        fabric_forget_all(&p.f.nodes[p.us]);
        mesh_buf_fini(&method);
        mesh_buf_fini(&winner);
    }
    mesh_buf_fini(&name);
    mesh_buf_fini(&theirs);
    mesh_buf_fini(&ours);
    pair_stop(&p);
}

TEST(only_a_real_clash_ends_a_process)
{
    static const struct {
        bool is_hidden, is_named;
        uint64_t killed;
    } rows[] = {{false, true, 1}, {false, false, 0}, {true, true, 0}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct pair p;
        mesh_buf m, ours;
        pair_make(&p);
        if (rows[i].is_named)
            give_name(&p.f, p.us, ":x");
        p.peer->is_hidden = rows[i].is_hidden;
        fabric_link(&p.f, p.us, p.script);
        const mesh_term theirs = mesh_buf_term(&p.locker);
        mesh_buf_init(&m);
        const int built =
            mesh_build(&m, "{~t, {:call, :global, :resolve_it, [~t, :x, ~t, ~t], :user}}", theirs,
                       names_default_method(), theirs, fabric_pid(&p.f.nodes[p.us], FABRIC_USER_PID, &ours));
        fabric_say(&p.f, p.script, p.us, "rex", built, &m);
        assert_int_equal(p.f.nodes[p.us].killed, rows[i].killed);
        mesh_buf_fini(&ours);
        pair_stop(&p);
    }
}

TEST(invalid_messages_are_dropped)
{
    static const char *const messages[] = {
        ":x",
        "{:\"$gen_cast\", :x}",
        "{:\"$gen_cast\", {:lock_set, 1, 2}}",
        "{:\"$gen_cast\", {:init_connect, 8, :\"a@h\", {:locker, 1, 2, 3}}}",
        "{:\"$gen_cast\", {:new_nodes, :\"a@h\", :x}}",
        "{:lost_connection, :a, 1, 2, :b}",
        "{:lost_connection, :\"a@h\", :x, 2, :\"c@h\"}",
        "{:whereis, :x, :y}",
        "{:\"$gen_call\", {1, 2}, :get_known}",
    };
    struct pair p;
    mesh_buf m;
    pair_start(&p);
    const struct global_summary before = counts(&p.f, p.us);
    for (size_t i = 0; i < sizeof messages / sizeof *messages; i++) {
        parse_new(&m, messages[i]);
        info(&p, MESH_OK, &m);
        assert_string_equal(fabric_heard(p.peer), "");
    }
    parse_new(&m, ":unknown_call");
    call(&p, MESH_OK, &m);
    assert_string_equal(fabric_heard(p.peer), "");
    parse_new(&m, "{:async_del_name, :x, :y}"); /* Old nodes send this message. */
    cast(&p, MESH_OK, &m);
    const struct global_summary after = counts(&p.f, p.us);
    assert_memory_equal(&after, &before, sizeof before);
    assert_string_equal(fabric_heard(p.peer), "");
    assert_true(p.f.nodes[p.us].linked[p.script]);

    mesh_buf_init(&m); /* The next message has an unsupported protocol version. */
    cast(&p, mesh_build(&m, "{:init_connect, {5, 1}, :\"a@h\", {:locker, 1, %{}, ~t}}", mesh_buf_term(&p.locker)), &m);
    assert_false(p.f.nodes[p.us].linked[p.script]);
    pair_stop(&p);
}

/* Both lockers must choose the same lock, so pids sort as in Erlang: by serial, id, node and creation. */
TEST(pids_sort_in_erlang_order)
{
    static const mesh_pid sorted[] = {
        {.number = 1, .creation = 9, .node = "z@h"},
        {.number = 2, .creation = 1, .node = "a@h"},
        {.number = 2, .creation = 2, .node = "a@h"},
        {.number = 2, .creation = 1, .node = "ab@h"},
        {.number = 2, .creation = 1, .node = "b@h"},
        {.number = UINT64_C(1) << 32, .creation = 1, .node = "a@h"},
        {.number = (UINT64_C(1) << 32) + 5, .creation = 1, .node = "a@h"},
    };
    const size_t count = sizeof sorted / sizeof *sorted;
    for (size_t i = 0; i < count; i++)
        for (size_t j = 0; j < count; j++) {
            mesh_buf a, b;
            mesh_buf_init(&a);
            mesh_buf_init(&b);
            mesh_put_pid(&a, &sorted[i]);
            mesh_put_pid(&b, &sorted[j]);
            const int order = mesh_term_compare(mesh_buf_term(&a), mesh_buf_term(&b));
            assert_int_equal((order > 0) - (order < 0), (i > j) - (i < j));
            mesh_buf_fini(&a);
            mesh_buf_fini(&b);
        }
}

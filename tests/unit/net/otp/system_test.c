/* Tests of the control message dispatcher: built-in services, delivery to user processes, and traffic recorded from OTP
 * 25. */
#include "net/otp/system.h"

#include <stdio.h>
#include <string.h>

#include "net/distribution/codec/frame.h"
#include "support/fixtures/terms.h"
#include "unit/net/distribution/recorded.h"
#include "unit/net/otp/fabric.h"

struct pair {
    struct fabric f;
    size_t us, script;
    struct fabric_node *peer, *own;
};

static void pair_start(struct pair *p)
{
    fabric_init(&p->f, 1);
    p->us = fabric_start(&p->f, "b@h", false);
    p->script = fabric_start(&p->f, "a@h", true);
    p->own = &p->f.nodes[p->us];
    p->peer = &p->f.nodes[p->script];
    fabric_link(&p->f, p->us, p->script);
    fabric_settle(&p->f);
    fabric_forget_all(p->peer);
}

/* Checks that the node's oldest received message begins with `start` and ends with `end`, and removes it. */
static void heard(struct fabric_node *node, const char *start, const char *end)
{
    const char *said = fabric_heard(node);
    const size_t len = strlen(said), n = strlen(end);
    if (strncmp(said, start, strlen(start)) != 0 || len < n || strcmp(said + len - n, end) != 0)
        fail_msg("heard %s, not %s...%s", said, start, end);
    fabric_forget(node);
}

static void silent(struct fabric_node *node)
{
    assert_string_equal(fabric_heard(node), "");
}

TEST(net_kernel_accepts_is_auth)
{
    struct pair p;
    mesh_buf m, pid, ref;
    pair_start(&p);
    mesh_buf_init(&m);
    const mesh_term from = fabric_pid(p.peer, 3, &pid), tag = fabric_ref(p.peer, 1, &ref);
    fabric_say(&p.f, p.script, p.us, "net_kernel",
               mesh_build(&m, "{:\"$gen_call\", {~t, [:alias | ~t]}, {:is_auth, :\"a@h\"}}", from, tag), &m);
    heard(p.peer, "send_alias {[:alias | #Reference<", ", :yes}");
    mesh_buf_init(&m);
    fabric_say(&p.f, p.script, p.us, "net_kernel",
               mesh_build(&m, "{:\"$gen_call\", {~t, [[:alias | ~t] | ~t]}, {:is_auth, :\"a@h\"}}", from, tag, tag),
               &m);
    heard(p.peer, "send_alias {[[:alias | #Reference<", ", :yes}");
    mesh_buf_init(&m);
    fabric_say(&p.f, p.script, p.us, "net_kernel",
               mesh_build(&m, "{:\"$gen_call\", {~t, [:alias | 1]}, {:is_auth, :\"a@h\"}}", from), &m);
    heard(p.peer, "send {[:alias | 1], :yes}", "");
    mesh_buf_init(&m);
    fabric_say(&p.f, p.script, p.us, "net_kernel", mesh_build(&m, "{:\"$gen_call\", {~t, ~t}, :other}", from, tag), &m);
    silent(p.peer);
    silent(p.own);
    mesh_buf_fini(&pid);
    mesh_buf_fini(&ref);
    fabric_fini(&p.f);
}

TEST(a_malformed_call_leaves_the_output_unchanged)
{
    const struct service_call empty = {.from = {0}};
    struct service_call call = empty;
    mesh_buf m;
    assert_false(service_is_call(parse_new(&m, "{:\"$gen_call\", {:no_pid, 1}, :ping}"), &call));
    assert_memory_equal(&call, &empty, sizeof call);
    assert_false(service_is_system(parse_into(&m, "{:system, {:no_pid, 1}, :get_state}"), &call));
    assert_memory_equal(&call, &empty, sizeof call);
    mesh_buf_fini(&m);
}

TEST(rex_reports_its_features)
{
    struct pair p;
    mesh_buf m, pid;
    pair_start(&p);
    mesh_buf_init(&m);
    fabric_say(&p.f, p.script, p.us, "rex", mesh_build(&m, "{~t, :features_request}", fabric_pid(p.peer, 3, &pid)), &m);
    heard(p.peer, "send {:features_reply, :b@h, [:erpc]}", "");
    mesh_buf_fini(&pid);
    fabric_fini(&p.f);
}

TEST(rex_confirms_a_broadcast)
{
    struct pair p;
    mesh_buf m, pid;
    pair_start(&p);
    const mesh_term from = fabric_pid(p.peer, 3, &pid);
    mesh_buf_init(&m);
    fabric_say(&p.f, p.script, p.us, "rex", mesh_build(&m, "{~t, {:sbcast, :mesh, :hello}}", from), &m);
    heard(p.own, "send_name :hello", "");
    heard(p.peer, "send {:rex, :b@h, :b@h}", "");
    mesh_buf_init(&m);
    fabric_say(&p.f, p.script, p.us, "rex", mesh_build(&m, "{~t, {:sbcast, :nobody, :hello}}", from), &m);
    heard(p.peer, "send {:rex, :b@h, {:nonexisting_name, :nobody}}", "");
    mesh_buf_fini(&pid);
    fabric_fini(&p.f);
}

TEST(the_group_leader_accepts_output)
{
    static const struct {
        const char *request, *reply;
    } rows[] = {
        {"{:put_chars, :unicode, \"text\"}", ":ok}"}, {"{:put_chars, :unicode, :io_lib, :format, [\"x\", []]}", ":ok}"},
        {"{:put_chars, \"text\"}", ":ok}"},           {"{:get_line, :unicode, \">\"}", "{:error, :enotsup}}"},
        {":getopts", "{:error, :enotsup}}"},
    };
    struct pair p;
    mesh_buf m, pid, to, request;
    pair_start(&p);
    const mesh_term from = fabric_pid(p.peer, 3, &pid);
    struct control c = {
        .kind = CONTROL_SEND, .from = from, .to = fabric_pid(p.own, FABRIC_FIRST_PID + SYSTEM_LEADER, &to)};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        mesh_buf_init(&m);
        assert_int_equal(mesh_build(&m, "{:io_request, ~t, :as, ~t}", from, parse_new(&request, rows[i].request)),
                         MESH_OK);
        c.message = mesh_buf_term(&m);
        fabric_control(&p.f, p.script, p.us, &c);
        heard(p.peer, "send {:io_reply, :as, ", rows[i].reply);
        mesh_buf_fini(&m);
        mesh_buf_fini(&request);
    }
    c.message = parse_new(&m, ":other");
    fabric_control(&p.f, p.script, p.us, &c);
    silent(p.peer);
    mesh_buf_fini(&m);
    mesh_buf_fini(&pid);
    mesh_buf_fini(&to);
    fabric_fini(&p.f);
}

/* Sends a control message from the peer to the registered `name` or, if that is NULL, to the pid `number` of this
 * node. */
static void control(struct pair *p, enum control_kind kind, const char *name, uint64_t number)
{
    mesh_buf from, to, ref, message;
    struct control c = {.kind = kind,
                        .id = 5,
                        .from = fabric_pid(p->peer, 3, &from),
                        .ref = fabric_ref(p->peer, 1, &ref),
                        .message = parse_new(&message, ":m")};
    mesh_buf_init(&to);
    if (name) {
        assert_int_equal(mesh_put_atom(&to, mesh_str(name)), MESH_OK);
        c.to = mesh_buf_term(&to);
    } else {
        c.to = fabric_pid(p->own, number, &to);
    }
    if (kind == CONTROL_SEND_ALIAS)
        c.to = c.ref;
    fabric_control(&p->f, p->script, p->us, &c);
    mesh_buf_fini(&from);
    mesh_buf_fini(&to);
    mesh_buf_fini(&ref);
    mesh_buf_fini(&message);
}

TEST(services_can_be_monitored_and_linked)
{
    static const char *const names[] = {"net_kernel", "rex", "global_name_server"};
    struct pair p;
    pair_start(&p);
    for (size_t i = 0; i < 3; i++)
        control(&p, CONTROL_MONITOR, names[i], 0);
    for (unsigned i = 0; i < SYSTEM_PIDS; i++) {
        control(&p, CONTROL_MONITOR, NULL, FABRIC_FIRST_PID + i);
        control(&p, CONTROL_LINK, NULL, FABRIC_FIRST_PID + i);
        control(&p, CONTROL_EXIT2, NULL, FABRIC_FIRST_PID + i); /* The services ignore exit signals. */
        control(&p, CONTROL_EXIT, NULL, FABRIC_FIRST_PID + i);
        control(&p, CONTROL_DOWN, NULL, FABRIC_FIRST_PID + i); /* This DOWN belongs to no monitor of a service. */
    }
    silent(p.peer);
    silent(p.own);
    for (unsigned i = 0; i < SYSTEM_PIDS; i++) {
        control(&p, CONTROL_UNLINK, NULL, FABRIC_FIRST_PID + i);
        heard(p.peer, "unlink_ack", "");
    }
    fabric_fini(&p.f);
}

TEST(missing_processes_get_noproc)
{
    struct pair p;
    pair_start(&p);
    control(&p, CONTROL_MONITOR, "nobody", 0);
    heard(p.peer, "down :noproc", "");
    control(&p, CONTROL_MONITOR, NULL, 999);
    heard(p.peer, "down :noproc", "");
    control(&p, CONTROL_LINK, NULL, 999);
    heard(p.peer, "exit :noproc", "");
    control(&p, CONTROL_SEND, NULL, 999);
    control(&p, CONTROL_SEND_NAME, "nobody", 0);
    control(&p, CONTROL_SEND_ALIAS, NULL, 999);
    control(&p, CONTROL_EXIT2, NULL, 999);
    silent(p.peer);
    control(&p, CONTROL_UNLINK, NULL, 999);
    heard(p.peer, "unlink_ack", "");
    p.own->creation++; /* The following pids belong to another incarnation of the node. */
    control(&p, CONTROL_MONITOR, NULL, FABRIC_USER_PID);
    heard(p.peer, "down :noproc", "");
    control(&p, CONTROL_LINK, NULL, FABRIC_FIRST_PID);
    heard(p.peer, "exit :noproc", "");
    silent(p.peer);
    assert_true(p.own->linked[p.script]);
    fabric_fini(&p.f);
}

TEST(other_messages_reach_user_processes)
{
    static const enum control_kind kinds[] = {CONTROL_SEND, CONTROL_MONITOR, CONTROL_DEMONITOR,
                                              CONTROL_LINK, CONTROL_UNLINK,  CONTROL_UNLINK_ACK,
                                              CONTROL_EXIT, CONTROL_EXIT2,   CONTROL_DOWN};
    static const char *const texts[] = {"send :m",    "monitor", "demonitor", "link",   "unlink",
                                        "unlink_ack", "exit :m", "exit2 :m",  "down :m"};
    struct pair p;
    pair_start(&p);
    control(&p, CONTROL_SEND_NAME, "mesh", 0);
    heard(p.own, "send_name :m", "");
    control(&p, CONTROL_MONITOR, "mesh", 0);
    heard(p.own, "monitor", "");
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        control(&p, kinds[i], NULL, FABRIC_USER_PID);
        heard(p.own, texts[i], texts[i]);
        if (kinds[i] == CONTROL_UNLINK)
            heard(p.peer, "unlink_ack", "");
    }
    silent(p.peer);
    silent(p.own);
    fabric_fini(&p.f);
}

/* ---- traffic recorded from a BEAM ---- */

struct beam {
    struct system system;
    unsigned sent[CONTROL_SPAWN_REPLY + 1];
    bool yes, features, init_connect, disconnected;
};

static void beam_send(void *context, mesh_bytes peer, const struct control *c)
{
    struct beam *b = context;
    assert_int_equal(peer.len, 12);
    b->sent[c->kind]++;
    b->yes |= mesh_match(c->message, "{_, :yes}") == MESH_OK;
    b->features |= mesh_match(c->message, "{:features_reply, :\"n@127.0.0.1\", [:erpc]}") == MESH_OK;
    b->init_connect |= mesh_match(c->message, "{:init_connect_ack, :\"n@127.0.0.1\", _, 1}") == MESH_OK;
}

static void beam_connect(void *context, mesh_bytes peer)
{
    (void)context;
    (void)peer;
    fail_msg("nobody else is known");
}

static void beam_disconnect(void *context, mesh_bytes peer)
{
    struct beam *b = context;
    (void)peer;
    b->disconnected = true;
}

static uint64_t beam_next_pid(void *context)
{
    (void)context;
    return 1000;
}

static bool beam_deliver(void *context, mesh_bytes peer, const struct control *message)
{
    (void)context;
    (void)peer;
    (void)message;
    return false;
}

static bool beam_alive(void *context, uint64_t number)
{
    (void)context;
    return number == 8;
}

static void beam_done(void *context, uint64_t token, bool yes)
{
    (void)context;
    (void)token;
    (void)yes;
}

TEST(recorded_beam_traffic_is_answered)
{
    static const struct service_actions actions = {beam_send, beam_connect, beam_disconnect};
    struct beam b = {.yes = false};
    const struct system_config config = {.self = mesh_str("n@127.0.0.1"),
                                         .creation = 0x6b05ed77,
                                         .first_pid = 16,
                                         .ref_word = 1,
                                         .actions = &actions,
                                         .next_pid = beam_next_pid,
                                         .deliver = beam_deliver,
                                         .alive = beam_alive,
                                         .done = beam_done,
                                         .context = &b};
    const mesh_bytes peer = mesh_str("va@127.0.0.1");
    struct recording all = recorded_all();
    struct frame_reader reader;
    struct frame frame;
    struct control c;
    enum refusal why;
    system_init(&b.system, &config);
    system_peer_up(&b.system, peer, SYSTEM_BEAM, 1000);
    assert_int_equal(b.sent[CONTROL_SEND_NAME], 1);
    frame_reader_init(&reader, NULL);
    for (size_t i = 0; i < all.count; i++) {
        mesh_bytes in = mesh_buf_bytes(&all.list[i].bytes);
        if (strcmp(all.list[i].who, "<") != 0 || frame_read(&reader, &in, &frame, &why) != FRAME_MESSAGE)
            continue;
        assert_int_equal(control_read(frame.body, peer, NULL, &c), REFUSAL_NONE);
        system_message(&b.system, peer, &c, 1000 + i);
    }
    assert_true(b.yes);
    assert_true(b.features);
    assert_true(b.init_connect);
    assert_false(b.disconnected);
    assert_true(b.sent[CONTROL_SPAWN_REPLY] > 0);
    assert_true(b.sent[CONTROL_DOWN] > 0);
    assert_true(b.sent[CONTROL_UNLINK_ACK] > 0);
    system_tick(&b.system, 20000);
    system_peer_down(&b.system, peer, 20001);
    frame_reader_fini(&reader);
    recorded_free(&all);
    system_fini(&b.system);
}

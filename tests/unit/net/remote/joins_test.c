/* Tests of live clients on a BEAM node: the order of their messages, their ends, limits and rights. */
#include "unit/net/remote/fake_peers.h"

#include <stdio.h>

#include "actor/live/endpoint.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "net/remote/remote_state.h"
#include "support/limits.h"

/* ---- The room ---- */

static struct gate joins, leaves;
static mesh_from deferred;
static atomic_bool link_is_full;

static int room_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    mesh_term payload;
    uint64_t id;
    (void)state;
    if (mesh_match(message, "{:join, _, :defer}") == MESH_OK) {
        deferred = from;
        gate_add(&joins);
        return MESH_OK;
    }
    if (mesh_match(message, ":crash") == MESH_OK || mesh_match(message, "{:join, _, :crash}") == MESH_OK)
        return mesh_crashf(self, ":private");
    if (mesh_match(message, "{:join, _, :refuse}") == MESH_OK)
        return mesh_replyf(from, "{:error, 403, :no}");
    if (mesh_match(message, "{:join, %{id: ~u, subject: ~t}, _}", &id, &payload) == MESH_OK) {
        mesh_replyf(from, "{:ok, ~t}", payload);
        return mesh_client_sendf(self, id, "hello", "nil");
    }
    if (mesh_match(message, "{:event, _, \"echo\", ~t}", &payload) == MESH_OK)
        return mesh_reply(from, payload);

    mesh_replyf(from, ":ok");
    return mesh_broadcast(self, "said", message);
}

static int room_info(mesh_process *self, void *state, mesh_term message)
{
    (void)self;
    (void)state;
    if (mesh_match(message, "{:left, _}") == MESH_OK)
        gate_add(&leaves);
    return MESH_OK;
}

static void tell_room(const char *message)
{
    const mesh_request to = {.capability = "test", .module = "Room", .id = mesh_str("den")};
    mesh_result result;
    (void)mesh_callf(node, &to, &result, "~a", message);
    mesh_result_release(&result);
}

static bool on_admit(void *context, mesh_bytes peer, size_t bytes, enum send_rank rank)
{
    (void)context, (void)peer, (void)bytes, (void)rank;
    return !link_is_full;
}

static int set_up(void **state)
{
    static const mesh_module room = {
        .size = sizeof room, .name = "Room", .handle_call = room_call, .handle_info = room_info};
    remote_set_up(state);
    joins = leaves = (struct gate)GATE_INIT;
    link_is_full = false;
    remote->ops.admit = on_admit;
    return mesh_register_module(node, &room);
}

FIXTURE(set_up, remote_tear_down)

/* ---- The clients. Client n has the pid beam@host/n, and the reference n ---- */

static void call_from(const mesh_pid *from, uint32_t n, const char *op, const char *rest)
{
    const mesh_ref ref = beam_ref(n);
    char text[200];
    uint32_t count;
    mesh_term element;
    LOCAL_BUF(list);
    LOCAL_BUF(request);
    LOCAL_BUF(message);
    snprintf(text, sizeof text, "{%s}", rest);
    assert_int_equal(mesh_parse(text, strlen(text), &list, NULL), MESH_OK);
    mesh_reader r = mesh_reader_of(mesh_buf_term(&list));
    assert_int_equal(mesh_read_tuple(&r, &count), MESH_OK);
    mesh_put_tuple(&request, count + 2);
    mesh_put_atom(&request, mesh_str(op));
    mesh_put_ref(&request, &ref);
    while (count-- > 0 && mesh_read_term(&r, &element) == MESH_OK)
        mesh_put_term(&request, element);
    assert_int_equal(mesh_build(&message, "{:\"$gen_call\", {~p, :tag}, ~t}", from, mesh_buf_term(&request)), MESH_OK);
    const struct control c = {
        .kind = CONTROL_SEND_NAME, .to = mesh_constant(":mesh"), .message = mesh_buf_term(&message)};
    assert_true(remote_deliver(remote, NULL, mesh_str(from->node), &c));
}

static void call(uint32_t n, const char *op, const char *rest)
{
    const mesh_pid pid = beam(n);
    call_from(&pid, n, op, rest);
}

static void expect_signal(const char *kind, uint32_t n)
{
    char pattern[100];
    snprintf(pattern, sizeof pattern, "beam@host %s c@host/* beam@host/%u own", kind, n);
    expect_like(pattern);
}

static void expect_message(uint32_t n, const char *message)
{
    char pattern[200];
    snprintf(pattern, sizeof pattern, "beam@host send c@host/11 beam@host/%u %s", n, message);
    expect_like(pattern);
}

/* Returns the reference of the node's monitor. */
static mesh_ref join(uint32_t n)
{
    call(n, "join", ":test, :Room, \"den\", nil, [as: \"ada\"]");
    expect_signal("monitor", n);
    const mesh_ref monitor = last_ref();
    expect_message(n, "{:tag, {:ok, \"ada\"}}");
    expect_message(n, "{:mesh_event, #Reference<*>, \"hello\", nil}");
    return monitor;
}

static void leave(uint32_t n)
{
    call(n, "leave", "");
    expect_signal("demonitor", n);
    expect_message(n, "{:tag, :ok}");
}

static void exit_client(uint32_t n, const mesh_ref *monitor)
{
    const mesh_pid pid = beam(n);
    assert_true(come_down(&pid, &pid, monitor, ":normal"));
}

/* ---- Tests ---- */

TEST(test_join_push_and_leave)
{
    join(1);
    join(2);
    tell_room("one");
    expect_message(1, "{:mesh_event, *, \"said\", :one}");
    expect_message(2, "{:mesh_event, *, \"said\", :one}");
    call(1, "push", ":echo, 7");
    expect_message(1, "{:tag, {:ok, 7}}");
    call(1, "push", "\"echo\", {:error, :no}, [timeout: 60000]");
    expect_message(1, "{:tag, {:error, {:refused, nil, :no}}}");
    leave(1);
    gate_await(&leaves, 1);
    tell_room("two");
    expect_message(2, "{:mesh_event, *, \"said\", :two}");
    call(1, "push", ":echo, 7");
    expect_message(1, "{:tag, {:error, :noprocess}}");
    call(1, "leave", "");
    expect_message(1, "{:tag, :ok}");
    expect_nothing();
}

TEST(test_invalid_requests)
{
    static const char *const cases[][3] = {
        {"join", ":test, :Room, \"den\", nil", ":exists"},
        {"join", ":test, :Room, \"den\"", ":nomatch"},
        {"join", ":test, :Room, \"\", nil", ":badid"},
        {"join", ":test, :Room, \"den\", nil, [as: :ada]", "{:bad_option, :as}"},
        {"join", ":test, :Room, \"den\", nil, [as: <<255>>]", "{:bad_option, :as}"},
        {"join", ":test, :Room, \"den\", nil, [claims: 1]", "{:bad_option, :claims}"},
        {"join", ":test, :Room, \"den\", nil, [key: \"k\"]", "{:bad_option, :key}"},
        {"push", "\"phx_leave\", nil", ":badname"},
        {"push", ":echo, nil, [as: \"bob\"]", "{:bad_option, :as}"},
        {"leave", "nil", ":nomatch"},
    };
    char reply[100];
    join(1);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        call(1, cases[i][0], cases[i][1]);
        snprintf(reply, sizeof reply, "{:tag, {:error, %s}}", cases[i][2]);
        expect_message(1, reply);
    }
    call(2, "join", ":test, :Room, \"den\", :refuse");
    expect_signal("monitor", 2);
    expect_message(2, "{:tag, {:error, {:refused, 403, :no}}}");
    expect_signal("demonitor", 2);
    expect_nothing();
}

TEST(test_exit_and_link_loss_are_leaves)
{
    const mesh_ref monitor = join(1);
    join(2);
    exit_client(1, &monitor);
    gate_await(&leaves, 1);
    beam_down();
    gate_await(&leaves, 2);
    beam_up();
    tell_room("one");
    join(1);
    expect_nothing();
}

TEST(test_exit_before_the_reply)
{
    join(2);
    call(1, "join", ":test, :Room, \"den\", :defer");
    expect_signal("monitor", 1);
    const mesh_ref monitor = last_ref();
    gate_await(&joins, 1);
    exit_client(1, &monitor);
    expect_message(1, "{:tag, {:error, :lost}}");
    gate_await(&leaves, 1);
    (void)mesh_replyf(deferred, "{:ok, nil}");
    tell_room("one");
    expect_message(2, "{:mesh_event, *, \"said\", :one}");
    expect_nothing();
}

TEST(test_crash_and_stop_lose_joins)
{
    call(1, "join", ":test, :Room, \"other\", :crash");
    expect_signal("monitor", 1);
    expect_message(1, "{:tag, {:error, :crashed}}");
    expect_signal("demonitor", 1);
    join(1);
    tell_room("crash");
    expect_message(1, "{:mesh_ended, *, {:lost, :noprocess}}");
    expect_signal("demonitor", 1);
    join(1);
    assert_int_equal(runtime_stop(&node->runtime), MESH_OK);
    expect_message(1, "{:mesh_ended, *, {:lost, *}}");
    expect_signal("demonitor", 1);
    call(1, "join", ":test, :Room, \"den\", nil");
    expect_message(1, "{:tag, {:error, :stopping}}");
}

TEST(test_killed_endpoint_is_replaced)
{
    const mesh_pid killer = beam(9);
    join(1);
    pthread_mutex_lock(&remote->joins.lock);
    const mesh_pid endpoint = remote->joins.endpoint->pid;
    pthread_mutex_unlock(&remote->joins.lock);
    assert_true(come_exit2(&killer, &endpoint, ":kill"));
    expect_message(1, "{:mesh_ended, *, {:lost, :stopping}}");
    expect_signal("demonitor", 1);
    join(1);
}

TEST(test_full_link)
{
    join(1);
    link_is_full = true;
    tell_room("one");
    expect_message(1, "{:mesh_ended, *, {:lost, :busy}}");
    expect_signal("demonitor", 1);
    gate_await(&leaves, 1);
    call(1, "join", ":test, :Room, \"den\", nil");
    expect_message(1, "{:tag, {:error, :busy}}");
    assert_int_equal(times_reached(node, "endpoint_queue"), 2);
    link_is_full = false;
    join(1);
    expect_nothing();
}

TEST(test_limit)
{
    remote->limits.joins = 2;
    join(1);
    join(2);
    call(3, "join", ":test, :Room, \"den\", nil");
    expect_message(3, "{:tag, {:error, :limit}}");
    assert_int_equal(times_reached(node, "beam_joins"), 1);
    leave(1);
    join(3);
    record_recovery("beam_joins");
}

static bool may_call_unless_far(void *context, mesh_bytes peer, mesh_bytes capability)
{
    (void)context;
    (void)capability;
    return !bytes_equal_text(peer, "far@host");
}

TEST(test_rights)
{
    const mesh_pid stranger = far(1);
    remote->ops.may_call = may_call_unless_far;
    far_up();
    join(1);
    call_from(&stranger, 2, "join", ":test, :Room, \"den\", nil");
    expect("far@host send c@host/11 far@host/1 {:tag, {:error, :denied}}");
    call_from(&stranger, 1, "push", ":echo, 7");
    expect("far@host send c@host/11 far@host/1 {:tag, {:error, :noprocess}}");
    call_from(&stranger, 1, "leave", "");
    expect("far@host send c@host/11 far@host/1 {:tag, :ok}");
    tell_room("one");
    expect_message(1, "{:mesh_event, *, \"said\", :one}");
}

/* Tests that neither the subject Ann nor the anonymous clients can take the other's share of a limit. */
#include "unit/gateway/websocket/stage.h"

enum { WINDOW = 32 /* the calls to one room, if socket_calls is 1 */, CROWD = 2 * WINDOW };

/* Each pair has the query of the greedy tenant, and then that of the other. */
static const char *anonymous_first[] = {"", "&ann"}, *ann_first[] = {"&ann", ""};

#define BOTH_WAYS RUN("", NULL, NULL, anonymous_first), RUN("", NULL, NULL, ann_first)

/* A held call must not time out, however slow the machine is. */
int __real_mesh_endpoint_join(mesh_endpoint *e, const mesh_request *to, const mesh_identity *who, void *client,
                              mesh_join **made);
int __wrap_mesh_endpoint_join(mesh_endpoint *e, const mesh_request *to, const mesh_identity *who, void *client,
                              mesh_join **made);
int __real_mesh_endpoint_push(mesh_join *to, mesh_bytes name, mesh_term payload, uint32_t timeout_ms, mesh_done_fn done,
                              void *context);
int __wrap_mesh_endpoint_push(mesh_join *to, mesh_bytes name, mesh_term payload, uint32_t timeout_ms, mesh_done_fn done,
                              void *context);

int __wrap_mesh_endpoint_join(mesh_endpoint *e, const mesh_request *to, const mesh_identity *who, void *client,
                              mesh_join **made)
{
    mesh_request patient = *to;
    patient.timeout_ms = HOUR_MS;
    return __real_mesh_endpoint_join(e, &patient, who, client, made);
}

int __wrap_mesh_endpoint_push(mesh_join *to, mesh_bytes name, mesh_term payload, uint32_t timeout_ms, mesh_done_fn done,
                              void *context)
{
    (void)timeout_ms;
    return __real_mesh_endpoint_push(to, name, payload, HOUR_MS, done, context);
}

static void close_all(const int *fds, size_t count)
{
    for (size_t i = 0; i < count; i++)
        close(fds[i]);
}

TEST_RUNS(a_newcomer_takes_a_socket_from_the_largest_tenant, BOTH_WAYS)
{
    const char **queries = *state;
    struct world *w = begin_limited(WS_LIMIT_SOCKETS, 5);
    int fds[5];
    for (size_t i = 0; i < 5; i++)
        fds[i] = join_with(w, queries[0]);
    for (size_t i = 4; i >= 3; i--) {
        is_refused(w, queries[0], LOCAL, 503, "max_sockets is 5");
        const int newcomer = join_with(w, queries[1]);
        assert_int_equal(receive_frame(w, fds[i]), WS_CLOSE);
        assert_string_equal(w->answer, "\x03\xf0max_sockets");
        close(fds[i]);
        fds[i] = newcomer;
    }
    for (size_t i = 0; i < 2; i++)
        is_refused(w, queries[i], LOCAL, 503, "max_sockets is 5");
    await_room(w, fds[0], "[5,0]");
    close_all(fds, 5);
    end_sockets(w);
}

/* Starts a server that never sweeps by itself, so a wait for a window ends only when the test moves the clock. */
static struct world *begin_with_calls(uint32_t calls)
{
    return begin_sockets(
        (struct ws_options){{[WS_LIMIT_CALLS] = calls, [WS_LIMIT_SUBJECT] = 2 * CROWD, [WS_LIMIT_RATE] = ANY_RATE}},
        NULL);
}

/* Joins a crowd of sockets, each of which makes a push that the room leaves unanswered. */
static void crowd_holds(struct world *w, const char *query, int crowd[CROWD])
{
    for (size_t i = 0; i < CROWD; i++)
        crowd[i] = join_with(w, query);
    const uint64_t before = counted(WS_RECEIVED);
    for (size_t i = 0; i < CROWD; i++)
        say(crowd[i], "['1','2'," ROOM ",'echo','hold']");
    AWAIT(counted(WS_RECEIVED) == before + CROWD);
}

TEST_RUNS(calls_beyond_a_tenants_window_wait_for_their_turn, BOTH_WAYS)
{
    const char **queries = *state;
    struct world *w = begin_with_calls(1);
    const int other = join_with(w, queries[1]);
    int crowd[CROWD];
    crowd_holds(w, queries[0], crowd);
    for (int i = 0; i < CROWD / WINDOW; i++) {
        await_room(w, other, ",32]");
        say(other, "['1',null," ROOM ",'release',{}]");
    }
    for (size_t i = 0; i < CROWD; i++)
        hears(w, crowd[i], "'released'");
    close_all(crowd, CROWD);
    close(other);
    end_sockets(w);
}

TEST(the_wait_for_a_window_has_a_deadline)
{
    struct world *w = begin_with_calls(1);
    const int other = join(w), late = join_with(w, "&ann");
    int crowd[CROWD];
    crowd_holds(w, "&ann", crowd);
    close_all(crowd, CROWD);
    say(late, "['2','2'," ROOM ",'phx_join',{}]");
    hears(w, late, "'replaced'");
    pass_time(w, 7000);
    hears(w, late, "'reason':'socket_calls'");
    say(other, "['1',null," ROOM ",'release',{}]");
    say(late, "['3','3'," ROOM ",'phx_join',{}]");
    hears(w, late, "'ok'");
    close(late);
    close(other);
    end_sockets(w);
}

TEST(anonymous_clients_that_are_alone_do_not_wait)
{
    struct world *w = begin_with_calls(1);
    int crowd[CROWD];
    ws_note_subjects(sockets, WS_SUBJECTS_POSSIBLE);
    const int other = join(w);
    crowd_holds(w, "", crowd);
    await_room(w, other, ",64]");
    close_all(crowd, CROWD);
    close(other);
    end_sockets(w);
}

/* The tenant's window has room for 64 calls. Beyond it, only 16 pending joins (WS_CHANNEL_LEFT_JOINS_MAX) are freed as
 * soon as their sockets close. */
TEST_RUNS(reconnecting_does_not_free_unanswered_joins, BOTH_WAYS)
{
    const char **queries = *state;
    struct world *w = begin_with_calls(2);
    loops_use(&w->http->loops, 1);
    const int other = join_with(w, queries[1]);
    for (uint64_t i = 0; i < 88; i++) {
        const int fd = open_socket(w, queries[0]);
        say(fd, "['1','1'," ROOM ",'phx_join','hold']");
        close(fd);
        AWAIT(counted(WS_RECEIVED) == i + 2);
        if (i < 80)
            await_sockets(1);
    }
    await_room(w, other, "[1,80]");
    say(other, "['1',null," ROOM ",'release',{}]");
    await_room(w, other, "[1,8]");
    close(other);
    end_sockets(w);
}

/* The other client has been behind for longer, but has little queued. */
TEST_RUNS(the_tenant_with_the_largest_queues_is_shed, BOTH_WAYS)
{
    const char **queries = *state;
    struct world *w = begin_limited(WS_LIMIT_ALL_QUEUES, 4 << 20);
    loops_use(&w->http->loops, 1);
    const int other = open_narrow(w, queries[1]), greedy = open_narrow(w, queries[0]);
    say(other, "['1','1'," ROOM ",'phx_join',[2,400000,true]]");
    AWAIT(counted(WS_SENT) == 3);
    pass_time(w, 60000);
    say(greedy, "['1','1'," ROOM ",'phx_join',[12,400000,true]]");
    AWAIT((pass_time(w, 10), ws_limit_count(sockets, WS_LIMIT_ALL_QUEUES) > 0));
    for (int i = 0; i < 3; i++)
        hears(w, other, ROOM);
    await_room(w, other, "[1,0]");
    close(greedy);
    close(other);
    end_sockets(w);
}

/* The first and the third socket are on the first loop, and the others on the second, which is blocked. */
TEST(a_flooded_room_leaves_backlog_for_others)
{
    struct world *w = begin_limited(WS_LIMIT_BACKLOG, 1 << 20);
    struct loop_task task = {.run = block_loop};
    int fds[4];
    for (int i = 0; i < 4; i++) {
        fds[i] = open_socket(w, i < 2 ? "&ann" : "");
        say(fds[i], "['1','1','lab:Room:%d','phx_join',{}]", 1 + i / 2);
        hears(w, fds[i], "'ok'");
    }
    loop_post(w->http->loops.at[1], &task);
    set_gate(false, 1);
    while (ws_limit_count(sockets, WS_LIMIT_BACKLOG) == 0) {
        say(fds[2], "['1',null,'lab:Room:2','flood',[1,20000,false]]");
        hears(w, fds[2], "'xxx");
    }
    say(fds[0], "['1',null," ROOM ",'flood',[2,30000,false]]");
    for (int i = 0; i < 2; i++)
        hears(w, fds[0], "'xxx");
    set_gate(true, 1);
    hears(w, fds[1], "'xxx");
    close_all(fds, 4);
    end_sockets(w);
}

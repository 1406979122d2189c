/* Tests of clients that read more slowly than the server writes, or write faster than it admits. A test simulates a
 * slow link by reading nothing until the output is queued, and by moving the clock between its reads. */
#include "unit/gateway/websocket/stage.h"

enum { QUEUE_BYTES = 100000, LONG_BYTES = 400000 /* exceeds the kernel's socket buffers */, CALLS = 8 };

static struct world *begin_slow(void)
{
    return begin_sockets((struct ws_options){{[WS_LIMIT_QUEUE] = QUEUE_BYTES, [WS_LIMIT_HEARTBEAT] = 3 * HOUR_MS}},
                         NULL);
}

/* Returns a socket that has joined, and has not read the `count` long events that the join's handler has sent. */
static int join_with_events(struct world *w, int count)
{
    const uint64_t before = counted(WS_SENT);
    const int fd = open_narrow(w, "&ann");
    say(fd, "['1','1'," ROOM ",'phx_join',[%d,%d,true]]", count, LONG_BYTES);
    hears(w, fd, "'ok'");
    AWAIT(counted(WS_SENT) > before + (uint64_t)count || ws_limit_count(sockets, WS_LIMIT_QUEUE) > 0);
    return fd;
}

TEST(replies_wait_for_their_client_and_stop_its_requests)
{
    enum { ROOMS = 20 };
    struct world *w = begin_slow();
    const int fd = open_narrow(w, "");
    for (int i = 0; i < ROOMS; i++)
        say(fd, "['1','1','lab:Room:%d','phx_join',{'reply':%d}]", i, LONG_BYTES);
    AWAIT(counted(WS_JOINED) >= 2);
    pass_time(w, 10000);
    assert_in_range(counted(WS_RECEIVED), 2, CALLS + 1);
    for (int i = 0; i < ROOMS; i++)
        hears(w, fd, "'response':'xxx");
    is_quiet(w, fd);
    close(fd);
    end_sockets(w);
}

TEST(a_join_may_broadcast_a_large_event)
{
    struct world *w = begin_slow();
    const int fd = open_narrow(w, "");
    for (int i = 0; i < 3; i++)
        say(fd, "['1','1','lab:Room:%d','phx_join',[1,%d,false]]", i, LONG_BYTES);
    AWAIT(counted(WS_SENT) >= 4 || ws_limit_count(sockets, WS_LIMIT_QUEUE) > 0);
    for (int i = 0; i < 6; i++)
        hears(w, fd, "lab:Room:");
    is_quiet(w, fd);
    close(fd);
    end_sockets(w);
}

/* The broadcasts add up to more than the limit, but the client reads faster than they come. */
TEST(broadcasts_queue_behind_what_a_client_asked_for)
{
    enum { EVENTS = 6 };
    struct world *w = begin_slow();
    const int speaker = join(w);
    AWAIT(counted(WS_SENT) == 1);
    const int fd = join_with_events(w, EVENTS);
    for (int i = 0; i < EVENTS; i++) {
        pass_time(w, 10000);
        say(speaker, "['1',null," ROOM ",'flood',[1,%d,false]]", QUEUE_BYTES / 3);
        hears(w, speaker, "[null,null,");
        hears(w, fd, "['1',null,");
    }
    for (int i = 0; i < EVENTS; i++)
        hears(w, fd, "[null,null,");
    close(speaker);
    close(fd);
    end_sockets(w);
}

TEST(the_heartbeat_waits_only_for_a_client_that_is_receiving)
{
    enum { HEARTBEAT_MS = HOUR_MS / 20 };
    struct world *w =
        begin_sockets((struct ws_options){{[WS_LIMIT_QUEUE] = QUEUE_BYTES, [WS_LIMIT_HEARTBEAT] = HEARTBEAT_MS}}, NULL);
    const int fd = join_with_events(w, 8);
    for (int i = 0; i < 4; i++) {
        hears(w, fd, "'xxx");
        pass_time(w, HEARTBEAT_MS);
    }
    assert_int_equal(counted(WS_ENDED), 0);
    for (int i = 0; i < 12; i++)
        pass_time(w, HEARTBEAT_MS);
    await_sockets(0);
    assert_int_equal(ws_limit_count(sockets, WS_LIMIT_QUEUE), 1);
    close(fd);
    end_sockets(w);
}

TEST(a_close_waits_for_a_client_that_is_receiving)
{
    struct world *w = begin_slow();
    const int fd = join_with_events(w, 4);
    for (int i = 0; i < 4; i++) {
        pass_time(w, HOUR_MS);
        hears(w, fd, "'xxx");
    }
    is_closed(w, fd, WS_CLOSE_POLICY, "token_expired");
    end_sockets(w);
}

TEST(pushes_that_a_pause_has_held_up_are_within_the_rate)
{
    enum { PUSHES = 30 };
    struct world *w = begin_sockets(
        (struct ws_options){{[WS_LIMIT_QUEUE] = QUEUE_BYTES, [WS_LIMIT_RATE] = 1, [WS_LIMIT_TOPICS] = 1}}, NULL);
    const int fd = join_with_events(w, 2);
    for (int i = 0; i < PUSHES; i++) {
        say(fd, "['1','2'," ROOM ",'echo',1]");
        pass_time(w, 2000);
    }
    for (int i = 0; i < 2 + PUSHES; i++)
        hears(w, fd, i < 2 ? "'xxx" : "'ok'");
    close(fd);
    end_sockets(w);
}

TEST(a_client_over_the_rate_gets_the_rate)
{
    enum { RATE = 10, SECONDS = 12 };
    struct world *w = begin_sockets((struct ws_options){{[WS_LIMIT_RATE] = RATE, [WS_LIMIT_TOPICS] = 1}}, NULL);
    const uint64_t began_ms = os_now_ms();
    const int fd = join(w);
    int accepted = 0;
    for (int i = 0; i < 4 * RATE * SECONDS; i++) {
        ws_advance(sockets, 1000 / (4 * RATE));
        say(fd, "['1','2'," ROOM ",'echo',1]");
        hears(w, fd, "phx_reply");
        accepted += strstr(w->answer, "'ok'") != NULL;
    }
    assert_in_range(accepted, RATE * SECONDS, RATE * (SECONDS + 4 + (os_now_ms() - began_ms) / 1000));
    close(fd);
    end_sockets(w);
}

/* Tests of WebSockets over loopback, with a real node: channels, the guards of the private port, and each limit.
 * Deadlines pass by ws_advance, and are far longer than the test. */
#include "unit/gateway/websocket/stage.h"

/* ---- Channels ---- */

TEST(clients_push_and_hear_on_several_loops)
{
    struct world *w = begin_limited(0, 0);
    const int fds[] = {join(w), join(w), join(w)};
    say(fds[0], "['1','2'," ROOM ",'echo',{'$term':':)'}]");
    hears(w, fds[0], "['1','2'," ROOM ",'phx_reply',{'status':'ok','response':{'$term':':)'}}]");
    say(fds[0], "['1','3'," ROOM ",'echo','refuse']");
    hears(w, fds[0], "{'status':'error','response':{'reason':'refused'}}");
    say(fds[0], "['1',null," ROOM ",'me',7]");
    hears(w, fds[0], "['1',null," ROOM ",'told',7]");
    say(fds[0], "[null,null," ROOM ",'all',null]");
    send_frame(fds[0], 0x80 | WS_BINARY,
               BYTES("\0\1\0\12\3"
                     "1lab:Room:1all\xff"));
    for (size_t i = 0; i < 3; i++) {
        hears(w, fds[i], "[null,null," ROOM ",'said',{}]");
        assert_int_equal(receive_frame(w, fds[i]), WS_BINARY);
        assert_string_equal(w->answer, "\2\12\4lab:Room:1said\xff");
    }
    send_frame(fds[1], 0x80 | WS_BINARY,
               BYTES("\0\1\0\12\2"
                     "1lab:Room:1me\xff"));
    assert_int_equal(receive_frame(w, fds[1]), WS_BINARY);
    assert_memory_equal(w->answer,
                        "\0\1\12\4"
                        "1lab:Room:1told\xff",
                        21);
    answers(w, "GET /metrics", "", 200, "\nmesh_sockets 3\n");
    assert_non_null(strstr(w->body, "\nmesh_socket_joins 3\n"));
    close(fds[1]);
    close(fds[2]);
    await_room(w, fds[0], "[1,0]");
    close(fds[0]);
    end_sockets(w);
}

/* Opens a WebSocket with exactly this query, without the usual vsn=2.0.0. */
static int open_with_query(struct world *w, const char *query)
{
    const int fd = dial(w);
    send_bytes(fd, w->answer,
               (size_t)sprintf(w->answer, "GET /socket/websocket%s HTTP/1.1\r\n" UPGRADE LOCAL "\r\n", query));
    receive_head(w, fd);
    assert_int_equal(w->status, 101);
    return fd;
}

TEST(both_versions_share_a_room)
{
    struct world *w = begin_limited(0, 0);
    const int v1[] = {open_with_query(w, "?vsn=1.0.0"), open_with_query(w, "")}, v2 = open_with_query(w, "");
    say(v2, "['1','1'," ROOM ",'phx_join',{}]");
    hears(w, v2, "['1','1'," ROOM ",'phx_reply',{'status':'ok'");
    for (int ref = 0; ref < 4; ref++) { /* A second join replaces the first without a phx_close. */
        say(v1[ref % 2], "{'topic':" ROOM ",'event':'phx_join','payload':{},'ref':'%d'}", ref);
        hears(w, v1[ref % 2], "'event':'phx_reply','payload':{'status':'ok'");
    }
    say(v1[0], "{'topic':" ROOM ",'event':'all','payload':{'n':0},'join_ref':'0'}");
    say(v1[0], "{'topic':" ROOM ",'event':'all','payload':{'n':1},'join_ref':'2'}");
    hears(w, v2, "[null,null," ROOM ",'said',{'n':1}]");
    send_frame(v2, 0x80 | WS_BINARY, BYTES("\0\0\0\12\3lab:Room:1allabc"));
    for (size_t i = 0; i < 2; i++) {
        hears(w, v1[i], "{'ref':null,'topic':" ROOM ",'event':'said','payload':{'n':1}}");
        hears(w, v1[i], "'payload':{'$base64':'YWJj'}}");
    }
    say(v1[1], "{'topic':" ROOM ",'event':'eject','payload':{}}");
    hears(w, v1[1], "{'ref':'3','topic':" ROOM ",'event':'phx_close','payload':{'reason':'ejected'}}");
    for (size_t i = 0; i < 2; i++) {
        say(v1[i], "[null,'h','phoenix','heartbeat',{}]");
        is_closed(w, v1[i], 1007, "in version 1.0.0");
    }
    close(v2);
    end_sockets(w);
}

TEST(only_an_accepted_join_lets_pushes_through)
{
    struct world *w = begin_limited(0, 0);
    const int member = join(w), fd = open_socket(w, "");
    say(fd, "['1','1'," ROOM ",'phx_join','refuse']");
    hears(w, fd, "{'status':'error','response':{'reason':'refused'}}");
    say(fd, "['1','2'," ROOM ",'all',1]");
    hears(w, fd, "'reason':'unmatched topic'");
    say(fd, "['3','3','room','phx_join',{}]");
    hears(w, fd, "expected CAPABILITY:MODULE:ID");
    say(fd, "['4','4','lab:Absent:1','phx_join',{}]");
    hears(w, fd, "'reason':'MESH_ENOMODULE'");
    say(fd, "['5','5'," ROOM ",'phx_join','hold']");
    say(fd, "['5','6'," ROOM ",'all',1]");
    hears(w, fd, "'reason':'unmatched topic'");
    await_room(w, member, "[1,1]");
    say(member, "['1',null," ROOM ",'release',{}]");
    hears(w, fd, "['5','5'," ROOM ",'phx_reply',{'status':'ok'");
    say(fd, "['5','7'," ROOM ",'phx_reply',{}]");
    hears(w, fd, "'reason':'MESH_EBADNAME'");
    is_quiet(w, member);
    close(member);
    close(fd);
    end_sockets(w);
}

TEST(phx_close_ends_a_replaced_left_or_ejected_join)
{
    struct world *w = begin_limited(0, 0);
    const int other = join(w), fd = join(w);
    say(fd, "['2','2'," ROOM ",'phx_join',{}]");
    hears(w, fd, "['1','1'," ROOM ",'phx_close',{'reason':'replaced'}]");
    hears(w, fd, "['2','2'," ROOM ",'phx_reply',{'status':'ok'");
    say(fd, "['1','3'," ROOM ",'all','outdated']");
    say(fd, "['1','4'," ROOM ",'phx_leave',{}]");
    hears(w, fd, "['1','4'," ROOM ",'phx_reply',{'status':'ok'");
    say(fd, "['2','5'," ROOM ",'phx_leave',{}]");
    hears(w, fd, "['2','5'," ROOM ",'phx_reply',{'status':'ok'");
    hears(w, fd, "['2','2'," ROOM ",'phx_close',{'reason':'left'}]");
    await_room(w, other, "[1,0]");
    say(other, "['1',null," ROOM ",'all',1]");
    say(other, "['1',null," ROOM ",'eject',{}]");
    hears(w, other, "'said',1]");
    hears(w, other, "['1','1'," ROOM ",'phx_close',{'reason':'ejected'}]");
    is_quiet(w, fd);
    close(other);
    close(fd);
    end_sockets(w);
}

TEST(a_crash_gives_phx_error_without_its_reason)
{
    struct world *w = begin_limited(0, 0);
    const int fds[] = {join(w), join(w)};
    say(fds[0], "['1',null," ROOM ",'crash','secret']");
    for (size_t i = 0; i < 2; i++) {
        hears(w, fds[i], "['1','1'," ROOM ",'phx_error',{'reason':'MESH_ENOPROCESS'}]");
        is_quiet(w, fds[i]);
        close(fds[i]);
    }
    answers(w, "GET /metrics", "", 200, "\nmesh_socket_joins_lost_total 2\n");
    end_sockets(w);
}

/* ---- The socket ---- */

TEST(control_frames_and_violations_are_answered)
{
    struct world *w = begin_limited(0, 0);
    int fd = dial(w);
    const mesh_bytes early = BYTES("GET /socket/websocket HTTP/1.1\r\n" LOCAL UPGRADE "\r\n\x01\x81\0\0\0\0[");
    send_bytes(fd, early.data, early.len);
    receive_head(w, fd);
    send_frame(fd, 0x80 | WS_PING, mesh_str("there?"));
    assert_int_equal(receive_frame(w, fd), WS_PONG);
    assert_string_equal(w->answer, "there?");
    send_frame(fd, 0x80 | WS_CONTINUATION, mesh_str("null,1,\"phoenix\",\"heartbeat\",{}]"));
    hears(w, fd, "'ok'");
    send_frame(fd, 0x80 | WS_CLOSE, mesh_str("\x03\xe8goodbye"));
    is_closed(w, fd, 1000, "goodbye");
    send_frame(fd = join(w), 0xC0 | WS_TEXT, mesh_str("[]"));
    is_closed(w, fd, WS_CLOSE_PROTOCOL, "reserved");
    say(fd = join(w), "[1,]");
    is_closed(w, fd, WS_CLOSE_BAD_DATA, "column 4: expected a value");
    answers(w, "GET /socket/websocket", "", 426, "HTTP_UPGRADE");
    assert_non_null(strstr(w->answer, "\r\nSec-WebSocket-Version: 13\r\n"));
    end_sockets(w);
}

TEST(the_private_port_checks_host_and_origin)
{
    struct world *w = begin_limited(0, 0);
    is_refused(w, "", "Host: example.com\r\nOrigin: http://example.com\r\n", 421, "HTTP_HOST");
    is_refused(w, "", LOCAL "Origin: http://example.com\r\n", 403, "HTTP_ORIGIN");
    close(try_socket(w, "", LOCAL "Origin: http://localhost\r\n"));
    assert_int_equal(w->status, 101);
    answers(w, "GET /socket/longpoll?vsn=2.0.0", "", 404, "\"status\":\"Mesh has no long polling");
    http_drain(w->http);
    is_refused(w, "", LOCAL, 503, "MESH_ESTOPPING");
    end_sockets(w);
}

TEST(a_private_socket_needs_the_token_and_ends_with_it)
{
    char path[] = "/tmp/mesh-ws-token-XXXXXX";
    const int file = mkstemp(path);
    mesh_reason reason;
    assert_int_equal(write(file, "one\ntwo\n", 8), 8);
    struct world *w = begin_sockets((struct ws_options){{0}}, tokens_open(path, &reason));
    is_refused(w, "", LOCAL, 401, "HTTP_TOKEN");
    is_refused(w, "&token=three", LOCAL, 401, "HTTP_TOKEN");
    is_refused(w, "&token=one", LOCAL "Origin: http://example.com\r\n", 403, "HTTP_ORIGIN");
    const int one = try_socket(w, "", LOCAL "Sec-WebSocket-Protocol: phoenix, base64url.bearer.phx.b25l\r\n");
    assert_non_null(strstr(w->answer, "\r\nSec-WebSocket-Protocol: phoenix\r\n"));
    const int two = join_with(w, "&token=two");
    assert_int_equal(ftruncate(file, 4), 0);
    assert_int_equal(tokens_refresh(w->tokens, 1, &reason), SECRET_UNCHANGED);
    assert_int_equal(tokens_refresh(w->tokens, 1 + SECRET_SETTLE_MS, &reason), SECRET_RELOADED);
    ws_advance(sockets, WS_RECHECK_MS + 1000);
    is_closed(w, two, WS_CLOSE_POLICY, "token_expired");
    is_quiet(w, one);
    close(one);
    close(file);
    unlink(path);
    end_sockets(w);
}

TEST(an_identity_limits_topics_and_ends_the_socket)
{
    struct world *w = begin_limited(0, 0);
    const int fd = join_with(w, "&ann");
    assert_non_null(strstr(w->answer, "'response':'ann'"));
    say(fd, "['2','2','lab:Room:2','phx_join',{}]");
    hears(w, fd, "'reason':'unauthorized'");
    ws_advance(sockets, HOUR_MS / 2);
    is_quiet(w, fd);
    ws_advance(sockets, HOUR_MS / 2);
    is_closed(w, fd, WS_CLOSE_POLICY, "token_expired");
    answers(w, "GET /metrics", "", 200, "\nmesh_socket_tokens_expired_total 1\n");
    end_sockets(w);
}

/* ---- Limits ---- */

/* Checks that /metrics reports the limit. The count can still rise meanwhile, so it is read before and after. */
static void was_reached(struct world *w, enum ws_limit limit)
{
    char name[128];
    const uint64_t before = ws_limit_count(sockets, limit);
    assert_true(before > 0);
    snprintf(name, sizeof name, "\nmesh_socket_limit_reached_total{limit=\"%s\"} ", ws_limit_name(limit));
    answers(w, "GET /metrics", "", 200, name);
    const uint64_t reported = strtoull(strstr(w->body, name) + strlen(name), NULL, 10);
    assert_in_range(reported, before, ws_limit_count(sockets, limit));
}

/* After a limit has closed a socket, its client can connect again, join, and hear events. */
static void serves_again(struct world *w, enum ws_limit limit)
{
    const int fd = join(w);
    say(fd, "['1',null," ROOM ",'all',1]");
    hears(w, fd, "'said',1]");
    close(fd);
    record_recovery(ws_limit_name(limit));
}

TEST(sockets_are_limited_per_node_and_subject)
{
    struct world *w = begin_sockets((struct ws_options){{[WS_LIMIT_SOCKETS] = 2, [WS_LIMIT_SUBJECT] = 1}}, NULL);
    const int ann = open_socket(w, "&ann");
    is_refused(w, "&ann", LOCAL, 429, "max_subject_sockets is 1");
    const int other = open_socket(w, "");
    is_refused(w, "", LOCAL, 503, "max_sockets is 2");
    was_reached(w, WS_LIMIT_SUBJECT);
    was_reached(w, WS_LIMIT_SOCKETS);
    close(ann);
    await_sockets(1);
    close(open_socket(w, "&ann"));
    record_recovery("max_sockets");
    record_recovery("max_subject_sockets");
    close(other);
    end_sockets(w);
}

TEST(messages_and_topics_are_limited)
{
    struct world *w = begin_sockets((struct ws_options){{[WS_LIMIT_TOPICS] = 1, [WS_LIMIT_MESSAGE] = 64}}, NULL);
    const int fd = join(w);
    say(fd, "['2','2','lab:Room:2','phx_join',{}]");
    hears(w, fd, "'reason':'socket_topics'");
    say(fd, "%-64s", "['1','3'," ROOM ",'echo',1]");
    hears(w, fd, "'ok'");
    say(fd, "['1','3'," ROOM ",'phx_leave',{}]");
    hears(w, fd, "phx_reply");
    hears(w, fd, "phx_close");
    say(fd, "['2','2','lab:Room:2','phx_join',{}]");
    hears(w, fd, "'ok'");
    record_recovery("socket_topics");
    say(fd, "%-65s", "['1','4'," ROOM ",'echo',1]");
    is_closed(w, fd, WS_CLOSE_TOO_BIG, "socket_message_bytes");
    was_reached(w, WS_LIMIT_TOPICS);
    was_reached(w, WS_LIMIT_MESSAGE);
    serves_again(w, WS_LIMIT_MESSAGE);
    end_sockets(w);
}

/* A proxy that saw the end of the output would reset its client, which is still sending. The third socket shares its
 * loop with the first, so its reply follows whatever the server did after that close frame. */
TEST(a_message_that_is_too_large_is_skipped_before_the_output_ends)
{
    static uint8_t rest[100000];
    struct world *w = begin_limited(0, 0);
    const int fd = join(w), far = join(w), near = join(w);
    char byte;
    send_bytes(fd, "\x81\xff\0\0\0\0\0\x03\x0d\x40mask", 14);
    assert_int_equal(receive_frame(w, fd), WS_CLOSE);
    assert_string_equal(w->answer, "\x03\xf1socket_message_bytes");
    memset(rest, 0x80 | WS_CLOSE, sizeof rest);
    for (int half = 0; half < 2; half++) {
        send_bytes(fd, rest, sizeof rest);
        is_quiet(w, near);
        assert_int_equal(recv(fd, &byte, 1, MSG_DONTWAIT), -1);
    }
    send_frame(fd, 0x80 | WS_CLOSE, mesh_str(""));
    assert_int_equal(recv(fd, &byte, 1, 0), 0);
    await_room(w, far, "[2,0]");
    say(far, "['1',null," ROOM ",'all',1]");
    hears(w, near, "'said',1]");
    close(fd);
    close(far);
    close(near);
    end_sockets(w);
}

TEST(pending_calls_stop_the_reading)
{
    struct world *w = begin_limited(WS_LIMIT_CALLS, 2);
    const int other = join(w), fd = join(w), on = 1, off = 0;
    setsockopt(fd, IPPROTO_TCP, TCP_CORK, &on, sizeof on); /* The server is to read all three pushes at once. */
    for (int i = 0; i < 3; i++)
        say(fd, "['1','%d'," ROOM ",'echo','hold']", i);
    setsockopt(fd, IPPROTO_TCP, TCP_CORK, &off, sizeof off);
    await_room(w, other, "[2,2]");
    say(fd, "['1','3'," ROOM ",'echo','later']");
    say(other, "['1',null," ROOM ",'release',{}]");
    hears(w, fd, "'released'");
    hears(w, fd, "'released'");
    hears(w, fd, "'later'");
    await_room(w, other, "[2,1]");
    was_reached(w, WS_LIMIT_CALLS);
    record_recovery("socket_calls");
    close(other);
    close(fd);
    end_sockets(w);
}

TEST(a_fast_client_is_refused_and_then_closed)
{
    struct world *w = begin_sockets((struct ws_options){{[WS_LIMIT_RATE] = 1, [WS_LIMIT_TOPICS] = 1}}, NULL);
    const int other = join(w), fd = join(w);
    int sent = 0;
    do {
        say(fd, "['1','2'," ROOM ",'echo',%d]", ++sent);
        hears(w, fd, "phx_reply");
    } while (strstr(w->answer, "'reason':'socket_rate'") == NULL && sent < 100);
    assert_in_range(sent, 3, 99);
    ws_advance(sockets, 10000);
    say(fd, "['1','2'," ROOM ",'echo',0]");
    hears(w, fd, "'ok'");
    do
        send_frame(fd, 0x80 | WS_PING, mesh_str(""));
    while (receive_frame(w, fd) == WS_PONG && ++sent < 200);
    assert_close_frame(w, fd, WS_CLOSE_POLICY, "socket_rate");
    was_reached(w, WS_LIMIT_RATE);
    is_quiet(w, other);
    serves_again(w, WS_LIMIT_RATE);
    close(other);
    end_sockets(w);
}

TEST(a_client_that_never_reads_is_closed_alone)
{
    struct world *w = begin_limited(WS_LIMIT_QUEUE, 1000);
    const int fd = join(w), deaf = join(w);
    int sent = 0, heard = 0;
    for (; ws_limit_count(sockets, WS_LIMIT_QUEUE) == 0; sent++) {
        assert_true(sent < 200);
        say(fd, "['1',null," ROOM ",'flood',[1,400000,false]]");
        hears(w, fd, "'n',[0,'xxx");
    }
    await_room(w, fd, "[1,0]");
    while (receive_frame(w, deaf) == WS_TEXT)
        heard++;
    assert_in_range(heard, 1, sent - 1);
    assert_close_frame(w, deaf, WS_CLOSE_POLICY, "socket_queue_bytes");
    was_reached(w, WS_LIMIT_QUEUE);
    serves_again(w, WS_LIMIT_QUEUE);
    close(fd);
    end_sockets(w);
}

/* Each round waits for both loops. Otherwise delayed floods could reach the limit again, which cuts off a closing
 * socket before its close frame. */
TEST(clients_that_never_read_share_a_limit)
{
    enum { DEAF = 4 };
    struct world *w =
        begin_sockets((struct ws_options){{[WS_LIMIT_QUEUE] = 1 << 30, [WS_LIMIT_ALL_QUEUES] = 4 << 20}}, NULL);
    const int fd = join(w), on_other_loop = join(w);
    int deaf[DEAF], closed = 0;
    for (size_t i = 0; i < DEAF; i++)
        deaf[i] = join(w);
    floods = 0;
    for (int sent = 0; ws_limit_count(sockets, WS_LIMIT_ALL_QUEUES) == 0; sent++) {
        assert_true(sent < 400);
        say(deaf[sent % DEAF], "['1',null," ROOM ",'flood',[1,200000,true]]");
        const uint64_t end_ms = os_now_ms() + ANSWER_MS; /* The previous round may still close that socket. */
        for (; floods <= 2 * sent && ws_limit_count(sockets, WS_LIMIT_ALL_QUEUES) == 0; sched_yield())
            assert_true(os_now_ms() < end_ms);
        say(fd, "['1',null," ROOM ",'flood',[1,1000,false]]");
        hears(w, fd, "'n',[0,'xxx");
        hears(w, on_other_loop, "'n',[0,'xxx");
        pass_time(w, 10);
    }
    close(on_other_loop);
    was_reached(w, WS_LIMIT_ALL_QUEUES);
    for (size_t i = 0; i < DEAF; i++) {
        say(deaf[i], "[null,'h','phoenix','heartbeat',{}]");
        while (receive_frame(w, deaf[i]) == WS_TEXT && strstr(w->answer, "phoenix") == NULL)
            continue;
        closed += strcmp(w->answer, "\x03\xf0socket_total_queue_bytes") == 0;
        close(deaf[i]);
    }
    assert_true(closed > 0);
    await_room(w, fd, "[1,0]");
    for (const uint64_t end_ms = os_now_ms() + ANSWER_MS; sockets->queued_bytes != 0; ws_sweep(sockets))
        assert_true(os_now_ms() < end_ms);
    serves_again(w, WS_LIMIT_ALL_QUEUES);
    close(fd);
    end_sockets(w);
}

/* ---- A busy loop ---- */

/* The first socket is on the first loop, and the second on the other, which is blocked during the flood. */
TEST(events_beyond_the_backlog_give_phx_error)
{
    struct world *w = begin_limited(WS_LIMIT_BACKLOG, 1 << 20);
    struct loop_task task = {.run = block_loop};
    const int fd = join(w), late = join(w);
    loop_post(w->http->loops.at[1], &task);
    set_gate(false, 1);
    for (int i = 0; i < 5; i++) {
        say(fd, "['1',null," ROOM ",'flood',[1,400000,false]]");
        hears(w, fd, "'n',[0,'xxx");
    }
    set_gate(true, 1);
    hears(w, late, "'n',[0,'xxx");
    hears(w, late, "'n',[0,'xxx");
    hears(w, late, "'phx_error',{'reason':'socket_backlog_bytes'}]");
    say(late, "['2','2'," ROOM ",'phx_join',{}]");
    hears(w, late, "'ok'");
    say(fd, "['1',null," ROOM ",'flood',[3000,1,false]]");
    for (int i = 0; i < 3000; i++) {
        char wanted[32];
        snprintf(wanted, sizeof wanted, "'n',[%d,'x']", i);
        hears(w, late, wanted);
    }
    was_reached(w, WS_LIMIT_BACKLOG);
    record_recovery("socket_backlog_bytes");
    close(fd);
    close(late);
    end_sockets(w);
}

TEST(many_sockets_get_another_loop)
{
    struct world *w = begin_limited(0, 0);
    const int fd = join(w);
    loops_use(&w->http->loops, 1);
    ws_sweep(sockets);
    assert_int_equal(w->http->loops.used, 1);
    sockets->sockets += WS_SOCKETS_PER_LOOP;
    ws_sweep(sockets);
    sockets->sockets -= WS_SOCKETS_PER_LOOP;
    loops_use(&w->http->loops, 1);
    assert_int_equal(w->http->loops.used, 2);
    close(fd);
    end_sockets(w);
}

/* ---- Deadlines ---- */

TEST(a_client_that_never_joins_is_closed)
{
    struct world *w = begin_limited(WS_LIMIT_JOIN, HOUR_MS);
    const int member = join(w), idle = open_socket(w, "");
    is_quiet(w, idle);
    ws_advance(sockets, HOUR_MS);
    assert_int_equal(receive_frame(w, idle), WS_CLOSE);
    assert_string_equal(w->answer + 2, "socket_join_ms");
    ws_advance(sockets, 4000); /* The client ignores the close frame too. */
    await_sockets(1);
    is_quiet(w, member);
    was_reached(w, WS_LIMIT_JOIN);
    serves_again(w, WS_LIMIT_JOIN);
    close(member);
    close(idle);
    end_sockets(w);
}

TEST(a_silent_client_is_pinged_and_then_closed)
{
    struct world *w = begin_limited(WS_LIMIT_HEARTBEAT, 3 * HOUR_MS);
    const int awake = join(w), gone = join(w);
    ws_advance(sockets, 2 * HOUR_MS);
    assert_int_equal(receive_frame(w, awake), WS_PING);
    assert_int_equal(receive_frame(w, gone), WS_PING);
    is_quiet(w, awake);
    ws_advance(sockets, HOUR_MS);
    is_closed(w, gone, WS_CLOSE_POLICY, "socket_heartbeat_ms");
    await_room(w, awake, "[1,0]");
    was_reached(w, WS_LIMIT_HEARTBEAT);
    serves_again(w, WS_LIMIT_HEARTBEAT);
    close(awake);
    end_sockets(w);
}

static void *drain(void *unused)
{
    ws_drain(sockets, ANSWER_MS);
    return unused;
}

TEST(a_drain_answers_pending_calls_and_closes_in_batches)
{
    enum { IDLE = 220 }; /* This is more than one batch on each loop. */
    struct world *w = begin_limited(0, 0);
    const int busy = open_socket(w, "");
    int idle[IDLE];
    pthread_t thread;
    for (size_t i = 0; i < IDLE; i++)
        idle[i] = open_socket(w, "");
    say(busy, "['1','1','lab:Narrow:1','phx_join',{}]");
    set_gate(false, 2);
    const uint64_t began_ms = os_now_ms();
    assert_int_equal(pthread_create(&thread, NULL, drain, NULL), 0);
    for (size_t i = 0; i < IDLE; i++)
        is_closed(w, idle[i], WS_CLOSE_GOING_AWAY, "stopping");
    assert_true(os_now_ms() - began_ms >= 50); /* This is a lower bound, so a busy machine cannot break it. */
    is_refused(w, "", LOCAL, 503, "MESH_ESTOPPING");
    set_gate(true, 2);
    hears(w, busy, "phx_reply");
    is_closed(w, busy, WS_CLOSE_GOING_AWAY, "stopping");
    pthread_join(thread, NULL);
    end_sockets(w);
}

TEST(a_stop_closes_sockets_with_pending_calls)
{
    struct world *w = begin_limited(0, 0);
    const int fd = join(w);
    say(fd, "['1','2'," ROOM ",'echo','hold']");
    await_room(w, fd, "[1,1]");
    ws_close(sockets);
    is_closed(w, fd, WS_CLOSE_GOING_AWAY, "stopping");
    end_sockets(w);
}

/* One handler accepts all joins, so no diff comes between them. Only the shared frame has no join_ref. */
TEST(joiners_share_one_presence_frame)
{
    enum { JOINERS = 40, UNSHARED = 16 + 2 /* the joins while the room is small, and the first on each loop */ };
    static const mesh_module hall = {.size = sizeof hall,
                                     .name = "Hall",
                                     .presence = true,
                                     .state_size = sizeof(struct room),
                                     .handle_call = room_call,
                                     .handle_info = room_info};
    struct world *w = begin_limited(WS_LIMIT_RATE, ANY_RATE);
    int fds[JOINERS], shared = 0;
    assert_int_equal(mesh_register_module(w->node, &hall), MESH_OK);
    const int host = open_socket(w, "");
    say(host, "['1','1','lab:Hall:1','phx_join',{}]");
    hears(w, host, "'ok'");
    hears(w, host, "presence_state");
    hears(w, host, "presence_diff");
    for (int i = 0; i < JOINERS; i++)
        fds[i] = open_socket(w, "");
    for (int i = 0; i < JOINERS; i++)
        say(fds[i], "['1','1','lab:Hall:1','phx_join','hold']");
    AWAIT((say(host, "['1','2','lab:Hall:1','count',{}]"), hears(w, host, "'ok'"), strstr(w->answer, ",40]") != NULL));
    say(host, "['1','3','lab:Hall:1','release',{}]");
    for (int i = 0; i < JOINERS; i++) {
        hears(w, fds[i], "released");
        hears(w, fds[i], "'presence_state',{'~");
        shared += strncmp(w->answer, "[null,", 6) == 0;
    }
    assert_in_range(shared, JOINERS - UNSHARED, JOINERS);
    for (int i = 0; i < JOINERS; i++)
        close(fds[i]);
    close(host);
    end_sockets(w);
}

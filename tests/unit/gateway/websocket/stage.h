/* A node with a room and a WebSocket server on two loops, for the tests of that server. */
#ifndef TESTS_UNIT_WS_STAGE_H
#define TESTS_UNIT_WS_STAGE_H

#include "base/util/bytes.h"
#include "unit/gateway/websocket/client.h"

#include <netinet/tcp.h>
#include <sched.h>
#include <time.h>

#include "base/util/os/os_clock.h"
#include "gateway/routes/exchange.h"
#include "gateway/websocket/private_route.h"
#include "gateway/websocket/state.h"
#include "support/limits.h"

#define ROOM "'lab:Room:1'"
#define BYTES(literal) ((mesh_bytes){literal, sizeof(literal) - 1})

enum { HOUR_MS = 3600000, ANY_RATE = 10000000 };

static struct ws_server *sockets;

/* Moves the sockets' clock ahead, and sweeps. */
static inline void ws_advance(struct ws_server *server, uint32_t ms)
{
    atomic_fetch_add_explicit(&server->ahead_ms, ms, memory_order_relaxed);
    ws_sweep(server);
}

/* ---- The room ---- */

struct room {
    mesh_from held[128];
    size_t holds;
};

static _Atomic int floods; /* The number of flood requests that the room has handled. */

static inline int room_flood(mesh_process *self, const mesh_client *client, mesh_term order)
{
    int64_t count, len;
    bool alone;
    int rc = mesh_match(order, "[~i, ~i, ~o]", &count, &len, &alone);
    char *text = rc == MESH_OK ? memset(malloc((size_t)len), 'x', (size_t)len) : NULL;
    for (int64_t i = 0; i < count && rc == MESH_OK; i++) {
        const mesh_bytes bytes = {text, (size_t)len};
        rc = alone ? mesh_client_sendf(self, client->id, "n", "[~i, ~b]", i, bytes)
                   : mesh_broadcastf(self, "n", "[~i, ~b]", i, bytes);
    }
    free(text);
    floods++;
    return rc;
}

static inline int room_reply_long(mesh_from from, size_t len)
{
    char *text = memset(malloc(len), 'x', len);
    const mesh_bytes bytes = {text, len};
    const int rc = mesh_replyf(from, "{:ok, ~b}", bytes);
    free(text);
    return rc;
}

static inline int room_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct room *room = state;
    mesh_term who, payload;
    mesh_bytes name = mesh_str("join");
    mesh_client client;
    size_t count;
    if (mesh_match(message, "{:join, ~t, ~t}", &who, &payload) != MESH_OK &&
        mesh_match(message, "{:event, ~t, ~b, ~t}", &who, &name, &payload) != MESH_OK)
        return MESH_ENOMATCH;
    int rc = mesh_client_read(who, &client);
    if (mesh_match(payload, "\"refuse\"") == MESH_OK)
        return mesh_replyf(from, "{:error, :refused}");
    if (mesh_match(payload, "\"gate\"") == MESH_OK)
        pass(NULL);
    if (mesh_match(payload, "\"hold\"") == MESH_OK) {
        room->held[room->holds++] = from;
        return MESH_OK;
    }
    if (mesh_match(payload, "%{\"reply\" => ~u}", &count) == MESH_OK)
        return room_reply_long(from, count);
    if (bytes_equal_text(name, "join") && mesh_match(payload, "[_, _, _]") == MESH_OK)
        return mesh_replyf(from, "{:ok, nil}") == MESH_OK ? room_flood(self, &client, payload) : MESH_EINVAL;
    if (bytes_equal_text(name, "join"))
        return mesh_replyf(from, "{:ok, ~b}", client.subject);
    if (bytes_equal_text(name, "count") && mesh_clients(self, NULL, 0, &count) == MESH_OK)
        return mesh_replyf(from, "{:ok, [~i, ~i]}", (int64_t)count, (int64_t)room->holds);
    while (bytes_equal_text(name, "release") && room->holds > 0)
        mesh_replyf(room->held[--room->holds], "{:ok, :released}");
    rc = bytes_equal_text(name, "all")     ? mesh_broadcast(self, "said", payload)
         : bytes_equal_text(name, "me")    ? mesh_client_send(self, client.id, "told", payload)
         : bytes_equal_text(name, "eject") ? mesh_client_eject(self, client.id)
         : bytes_equal_text(name, "flood") ? room_flood(self, &client, payload)
         : bytes_equal_text(name, "crash") ? mesh_crash(self, payload)
                                           : rc;
    return rc == MESH_OK && !bytes_equal_text(name, "crash") ? mesh_replyf(from, "{:ok, ~t}", payload) : rc;
}

static inline int room_info(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)state, (void)message;
    return MESH_OK;
}

/* ---- The server ---- */

static inline bool may_join_room_1(const struct ws_identity *identity, const struct ws_topic *topic)
{
    (void)identity;
    return strcmp(topic->module, "Room") == 0 && bytes_equal_text(topic->id, "1");
}

static inline void free_identity(struct ws_identity *identity)
{
    free(identity);
}

/* Routes like the private port, but gives a query with `ann` the identity of a token that lasts an hour. */
static inline void route(void *context, struct exchange *x)
{
    if (strstr(x->request->query, "&ann") == NULL) {
        ws_private_route(context).run(context, x);
        return;
    }
    struct ws_identity *ann = malloc(sizeof *ann);
    *ann = (struct ws_identity){.who.subject = mesh_str("ann"),
                                .expires_s = time(NULL) + HOUR_MS / 1000,
                                .may_join = may_join_room_1,
                                .release = free_identity};
    if (!ws_accept(context, x->connection, x->request, ann, &x->refusal))
        exchange_respond_refusal(x);
}

static inline struct world *begin_sockets(struct ws_options options, struct tokens *tokens)
{
    static const mesh_module room = {.size = sizeof room,
                                     .name = "Room",
                                     .state_size = sizeof(struct room),
                                     .handle_call = room_call,
                                     .handle_info = room_info};
    struct world *w = begin_node();
    mesh_reason reason;
    assert_int_equal(mesh_register_module(w->node, &room), MESH_OK);
    for (enum ws_limit limit = WS_LIMIT_JOIN; limit <= WS_LIMIT_HEARTBEAT; limit++)
        options.limits[limit] = options.limits[limit] != 0 ? options.limits[limit] : 24 * HOUR_MS;
    sockets = ws_create(w->node, &options);
    struct http_options http = {.tokens = w->tokens = tokens, .max_threads = 2, .sockets = ws_private_route(sockets)};
    http.sockets.run = route;
    assert_true(listen_address_parse_any_port("127.0.0.1:0", 11, &http.endpoint));
    assert_int_equal(http_start(&http, w->node, &w->http, &reason), MESH_OK);
    loops_use(&w->http->loops, 2);
    http_ready(w->http);
    w->port = http_port(w->http);
    return w;
}

static inline struct world *begin_limited(enum ws_limit limit, uint32_t value)
{
    struct ws_options options = {{0}};
    options.limits[limit] = value;
    return begin_sockets(options, NULL);
}

static inline void end_sockets(struct world *w)
{
    ws_close(sockets);
    http_close(w->http);
    assert_int_equal(mesh_node_stop(w->node), MESH_OK);
    assert_int_equal(ws_await_calls(sockets, ANSWER_MS), 0);
    assert_true(http_stop(w->http, ANSWER_MS));
    ws_destroy(sockets);
    tokens_destroy(w->tokens);
    free(w);
}

static inline int join_with(struct world *w, const char *query)
{
    const int fd = open_socket(w, query);
    say(fd, "['1','1'," ROOM ",'phx_join',{}]");
    hears(w, fd, "['1','1'," ROOM ",'phx_reply',{'status':'ok'");
    return fd;
}

static inline int join(struct world *w)
{
    return join_with(w, "");
}

/* Waits until the room reports `counts`, its numbers of clients and of held calls. */
static inline void await_room(struct world *w, int fd, const char *counts)
{
    const uint64_t end_ms = os_now_ms() + ANSWER_MS;
    do {
        assert_true(os_now_ms() < end_ms);
        if (ws_limit_value(sockets, WS_LIMIT_RATE) < ANY_RATE)
            ws_advance(sockets, 10); /* Advances the clock, so that the polling stays within the rate limit. */
        say(fd, "['1','c'," ROOM ",'count',{}]");
        hears(w, fd, "'ok'");
    } while (strstr(w->answer, counts) == NULL);
}

#define AWAIT(condition)                                                                                               \
    for (const uint64_t end_ms = os_now_ms() + ANSWER_MS; !(condition); os_sleep_ns(NS_PER_MS))                        \
    assert_true(os_now_ms() < end_ms)

static inline uint64_t counted(enum ws_counter counter)
{
    uint64_t sum = 0;
    pthread_mutex_lock(&sockets->lock);
    for (const struct ws_hub *hub = sockets->hubs; hub != NULL; hub = hub->next)
        sum += hub->counters[counter];
    pthread_mutex_unlock(&sockets->lock);
    return sum;
}

static _Atomic int turns;

static inline void count_turn(struct loop_task *task)
{
    (void)task;
    turns++;
}

static _Atomic bool is_clock_moving;

static inline void await_clock(struct loop_task *task)
{
    count_turn(task);
    AWAIT(!is_clock_moving);
}

/* Moves the clock, and waits until both loops have checked their deadlines. The loops pause meanwhile, because the
 * server relies on a clock that is constant within a task, as the real one is. */
static inline void pass_time(struct world *w, uint32_t ms)
{
    struct loop_task pauses[] = {{.run = await_clock}, {.run = await_clock}};
    struct loop_task tasks[] = {{.run = count_turn}, {.run = count_turn}};
    turns = 0;
    is_clock_moving = true;
    for (size_t i = 0; i < 2; i++)
        loop_post(w->http->loops.at[i], &pauses[i]);
    AWAIT(turns == 2);
    ws_advance(sockets, ms);
    is_clock_moving = false;
    for (size_t i = 0; i < 2; i++)
        loop_post(w->http->loops.at[i], &tasks[i]);
    AWAIT(turns == 4);
}

/* Opens a WebSocket with small buffers, so that the kernel holds at most 300 KB of its output, as on a slow link. */
static inline int open_narrow(struct world *w, const char *query)
{
    const int bytes = 1 << 16;
    assert_int_equal(setsockopt(w->http->listener.fd, SOL_SOCKET, SO_SNDBUF, &bytes, sizeof bytes), 0);
    const int fd = open_socket(w, query);
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &bytes, sizeof bytes), 0);
    return fd;
}

static inline void await_sockets(size_t count)
{
    for (const uint64_t end_ms = os_now_ms() + ANSWER_MS; ws_count(sockets) != count; sched_yield())
        assert_true(os_now_ms() < end_ms);
}

static inline void is_refused(struct world *w, const char *query, const char *headers, int status, const char *wanted)
{
    assert_int_equal(try_socket(w, query, headers), -1);
    assert_int_equal(w->status, status);
    assert_non_null(strstr(w->body, wanted));
}

static inline void block_loop(struct loop_task *task)
{
    (void)task;
    pass(NULL);
}

static inline void set_gate(bool open, int await_entered)
{
    pthread_mutex_lock(&gate.lock);
    gate.open = open;
    pthread_cond_broadcast(&gate.changed);
    while (gate.entered < await_entered)
        pthread_cond_wait(&gate.changed, &gate.lock);
    pthread_mutex_unlock(&gate.lock);
}

#endif

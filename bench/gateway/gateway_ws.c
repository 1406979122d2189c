/* The WebSocket rows. Each client joins a room; the contenders without rooms echo the join and the pushes. */
#include "gateway_ws.h"

#include <arpa/inet.h>
#include <errno.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "gateway.h"
#include "support/free_port.h"

enum { PATIENCE_MS = 10000, SHORT_BYTES = 125 /* of a payload whose length fits the frame's second byte */ };
enum { CALLERS = 64, WARM_UP_CALLS = 20000, CALLS = 200000 };
enum { HEARERS = 1000, ROUNDS = 200, BURST = 20 };
enum { CHATS = 50, MEMBERS = 20, LINES = 1000 };
enum { JOINERS = 3000, JOINS_AT_ONCE = 500 /* more may time out in the baseline */, MARK_BYTES = 7 };
enum { ROOMS = 100, LONE_CALLS = 2001, SPARE_FILES = 4200, CLIENTS_PER_ADDRESS = 10000 };

static bool has_rooms(const struct gateway_run *run)
{
    return !gateway_is(run, "bare") && !gateway_is(run, "node");
}

/* The server inherits the limit. */
static void need_files(rlim_t count)
{
    struct rlimit files;
    if (getrlimit(RLIMIT_NOFILE, &files) != 0 || files.rlim_max < count)
        bench_die("this row needs a limit of %ju open files (ulimit -Hn)", (uintmax_t)count);
    files.rlim_cur = files.rlim_max;
    (void)setrlimit(RLIMIT_NOFILE, &files);
}

static void start_server(struct gateway_run *run)
{
    char address[32], *port = address + strlen("127.0.0.1:"), store[PATH_MAX + 16];
    const bool is_durable = strcmp(run->module, "Hall") == 0;
    snprintf(address, sizeof address, "127.0.0.1:%u", (unsigned)run->port);
    snprintf(store, sizeof store, "%s/hall.db", run->data);
    if (gateway_is(run, "mesh"))
        gateway_start(run, (const char *const[]){"../mesh", "run", "--http", address, "--module",
                                                 is_durable ? "./gateway_hall.so" : "./gateway_room.so", "--module",
                                                 "./gateway_counter.so", "--capability", "bench", "--socket-rate",
                                                 "1000000", "--socket-heartbeat-ms", "600000",
                                                 is_durable ? "--store" : NULL, store, NULL});
    else if (gateway_is(run, "workerd"))
        gateway_start_workerd(run);
    else if (gateway_is(run, "bun"))
        gateway_start(run, (const char *const[]){"./bun", "bun.mjs", port, NULL});
    else if (gateway_is(run, "bare"))
        gateway_start(run, (const char *const[]){"./ws_floor", port, NULL});
    else
        gateway_start(run, (const char *const[]){"node", "ws_node.cjs", port, NULL});
}

/* ---- A client ---- */

static void send_all(int fd, const void *bytes, size_t len)
{
    if (send(fd, bytes, len, MSG_NOSIGNAL) != (ssize_t)len)
        bench_die("cannot send: %s", strerror(errno));
}

/* Sends up to BURST frames with this text in one write. */
static void send_texts(int fd, const char *text, unsigned count)
{
    const size_t len = strlen(text);
    uint8_t frames[BURST * (6 + SHORT_BYTES)];
    memcpy(frames, (const uint8_t[]){0x81, (uint8_t)(0x80 | len), 1, 2, 3, 4}, 6);
    for (size_t i = 0; i < len; i++)
        frames[6 + i] = (uint8_t)text[i] ^ frames[2 + i % 4];
    for (unsigned i = 1; i < count; i++)
        memcpy(frames + i * (6 + len), frames, 6 + len);
    send_all(fd, frames, count * (6 + len));
}

static void send_text(int fd, const char *text)
{
    send_texts(fd, text, 1);
}

static void expect_bytes(int fd, const void *wanted, size_t len)
{
    char got[BURST * (2 + TICK_BYTES) + 1] = "";
    if (recv(fd, got, len, MSG_WAITALL) != (ssize_t)len || memcmp(got, wanted, len) != 0)
        bench_die("wrong message: %s", got + 2);
}

/* Writes a server's frame, and returns its length. */
__attribute__((format(printf, 2, 3))) static size_t put_frame(char *frame, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    const int len = vsnprintf(frame + 2, SHORT_BYTES + 1, format, args);
    va_end(args);
    frame[0] = (char)0x81;
    frame[1] = (char)len;
    return 2 + (size_t)len;
}

static size_t put_reply(char *frame, const struct gateway_run *run, unsigned room, const char *response)
{
    return put_frame(frame, "[\"1\",\"2\",\"bench:%s:%u\",\"phx_reply\",{\"status\":\"ok\",\"response\":%s}]",
                     run->module, room, response);
}

/* Expects the reply to a message, or its echo from a server without rooms. */
static void expect_reply(const struct gateway_run *run, int fd, unsigned room, const char *sent, const char *response)
{
    char frame[3 + SHORT_BYTES];
    expect_bytes(fd, frame, has_rooms(run) ? put_reply(frame, run, room, response) : put_frame(frame, "%s", sent));
}

static void exchange_http(int fd, const char *request, const char *wanted)
{
    char response[512];
    send_all(fd, request, strlen(request));
    const ssize_t len = recv(fd, response, sizeof response - 1, 0);
    response[len > 0 ? len : 0] = '\0';
    if (strncmp(response, wanted, strlen(wanted)) != 0 || strstr(response, "\r\n\r\n") == NULL)
        bench_die("wrong response: %s", response);
}

static int upgrade(const struct gateway_run *run, int fd, unsigned room)
{
    const struct timeval patience = {.tv_sec = PATIENCE_MS / 1000};
    char query[64] = "", request[320];
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
    if (gateway_is(run, "workerd"))
        snprintf(query, sizeof query, "&topic=bench:%s:%u", run->module, room);
    snprintf(request, sizeof request,
             "GET /socket/websocket?vsn=2.0.0%s HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\n"
             "Upgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n",
             query);
    exchange_http(fd, request, "HTTP/1.1 101 ");
    return fd;
}

int gateway_join(const struct gateway_run *run, int fd, unsigned room)
{
    char text[SHORT_BYTES];
    upgrade(run, fd, room);
    snprintf(text, sizeof text, "[\"1\",\"2\",\"bench:%s:%u\",\"phx_join\",{}]", run->module, room);
    send_text(fd, text);
    expect_reply(run, fd, room, text, "{}");
    return fd;
}

static double cpu_us_each(const struct gateway_run *run, uint64_t before_ns, unsigned operations)
{
    return (double)(gateway_cpu_ns(run) - before_ns) / 1000 / operations;
}

/* ---- ws_call: each of 64 clients pushes to its own counter, and waits for the reply before the next push ---- */

struct caller {
    int fd;
    unsigned room, answered;
    char push[SHORT_BYTES];
};

static void make_pushes(const struct gateway_run *run, int poller, struct caller *callers, unsigned calls)
{
    struct epoll_event events[CALLERS];
    unsigned sent = 0, answered = 0;
    for (; sent < CALLERS; sent++)
        send_text(callers[sent].fd, callers[sent].push);
    while (answered < calls) {
        const int ready = epoll_wait(poller, events, CALLERS, PATIENCE_MS);
        if (ready == 0)
            bench_die("no reply");
        for (int i = 0; i < ready; i++, answered++) {
            struct caller *c = events[i].data.ptr;
            char count[16];
            snprintf(count, sizeof count, "%u", ++c->answered);
            expect_reply(run, c->fd, c->room, c->push, count);
            if (sent++ < calls)
                send_text(c->fd, c->push);
        }
    }
}

void gateway_ws_call(struct gateway_run *run)
{
    static struct caller callers[CALLERS];
    const unsigned divisor = run->quick ? 5 : 1;
    const int poller = epoll_create1(0);
    start_server(run);
    for (unsigned i = 0; i < CALLERS; i++) {
        struct caller *c = &callers[i];
        *c = (struct caller){.fd = gateway_join(run, gateway_connect(run), i), .room = i};
        snprintf(c->push, sizeof c->push, "[\"1\",\"2\",\"bench:Room:%u\",\"add\",{\"add\":1}]", i);
        if (epoll_ctl(poller, EPOLL_CTL_ADD, c->fd, &(struct epoll_event){.events = EPOLLIN, .data.ptr = c}) != 0)
            bench_die("epoll: %s", strerror(errno));
    }
    make_pushes(run, poller, callers, WARM_UP_CALLS / divisor);
    const uint64_t before_ns = gateway_cpu_ns(run);
    make_pushes(run, poller, callers, gateway_share(run, CALLS));
    bench_report_as(run->who, "ws_call", cpu_us_each(run, before_ns, gateway_share(run, CALLS)), "us");
}

/* ---- ws_fanout and ws_pushes: one client's pushes each cause an event, and all hear them before the next ---- */

/* The replies may come anywhere between the events. */
static void expect_events_and_replies(const struct gateway_run *run, int fd, const char *events, unsigned count)
{
    char reply[3 + SHORT_BYTES], got[2 * BURST * (2 + SHORT_BYTES)] = "";
    const size_t reply_len = put_reply(reply, run, 0, "{}"), event_len = 2 + TICK_BYTES;
    const size_t len = count * (event_len + reply_len);
    size_t at = 0, heard = 0;
    const bool is_whole = recv(fd, got, len, MSG_WAITALL) == (ssize_t)len;
    while (is_whole && at < len) {
        const bool is_reply = memcmp(got + at, reply, reply_len) == 0;
        if (!is_reply && (heard == count || memcmp(got + at, events + heard++ * event_len, event_len) != 0))
            break;
        at += is_reply ? reply_len : event_len;
    }
    if (at != len || heard != count)
        bench_die("wrong messages for the pusher: %s", got + at + 2);
}

/* Waking this program costs the server time. So it waits for the first and the last socket, which in any order of
 * sending leaves no other to wait for. A lone push has no reference, and so no reply. */
static void hear_rounds(const struct gateway_run *run, const int *fds, unsigned pushes, unsigned rounds,
                        unsigned *ticks)
{
    char push[SHORT_BYTES], frames[BURST * (2 + TICK_BYTES) + SHORT_BYTES];
    snprintf(push, sizeof push, "[\"1\",%s,\"bench:%s:0\",\"tick\",{}]", pushes > 1 ? "\"2\"" : "null", run->module);
    for (unsigned round = 0; round < rounds; round++) {
        size_t len = 0;
        for (unsigned i = 0; i < pushes; i++)
            len += put_frame(frames + len, TICK_FORMAT, run->module, TICK_FIRST + (*ticks)++);
        send_texts(fds[0], push, pushes);
        if (pushes > 1)
            expect_events_and_replies(run, fds[0], frames, pushes);
        else
            expect_bytes(fds[0], frames, len);
        for (unsigned i = HEARERS - 1; i > 0; i--)
            expect_bytes(fds[i], frames, len);
    }
}

/* Returns the CPU time per delivery of a new server. */
static double measure_rounds(struct gateway_run *run, unsigned pushes, unsigned rounds)
{
    static int fds[HEARERS];
    unsigned ticks = 0;
    need_files((rlim_t)4 * HEARERS);
    run->port = bench_free_port();
    start_server(run);
    for (unsigned i = 0; i < HEARERS; i++)
        fds[i] = gateway_join(run, gateway_connect(run), 0);
    hear_rounds(run, fds, pushes, ROUNDS / (run->quick ? 50u : 10u), &ticks);
    const uint64_t before_ns = gateway_cpu_ns(run);
    hear_rounds(run, fds, pushes, rounds, &ticks);
    const double cpu_us = cpu_us_each(run, before_ns, rounds * pushes * HEARERS);
    gateway_kill(run);
    for (unsigned i = 0; i < HEARERS; i++)
        close(fds[i]);
    return cpu_us;
}

void gateway_ws_fanout(struct gateway_run *run)
{
    bench_report_as(run->who, "ws_fanout", measure_rounds(run, 1, gateway_share(run, ROUNDS)), "us");
}

/* Bun saves nothing in either row. */
void gateway_ws_pushes(struct gateway_run *run)
{
    const unsigned rounds = gateway_share(run, ROUNDS / 2);
    bench_report_as(run->who, "ws_pushes", measure_rounds(run, BURST, rounds), "us");
    run->module = "Hall";
    bench_report_as(run->who, "ws_pushes_durable", measure_rounds(run, BURST, rounds), "us");
}

/* ---- chat: the members of each room speak in turn, and all hear a line before the next ---- */

static void start_chat(struct gateway_run *run)
{
    char address[32], store[PATH_MAX + 16];
    snprintf(address, sizeof address, "127.0.0.1:%u", (unsigned)run->port);
    snprintf(store, sizeof store, "%s/chat.db", run->data);
    if (gateway_is(run, "workerd"))
        gateway_start_workerd(run);
    else
        gateway_start(run, (const char *const[]){"../mesh", "run", "--http", address, "--module", "./gateway_chat.so",
                                                 "--capability", "bench", "--store", store, "--socket-rate", "1000000",
                                                 "--socket-heartbeat-ms", "600000", NULL});
}

/* The speaker gets the reply and the event in either order. */
static void hear_line(const struct gateway_run *run, const int members[MEMBERS], unsigned room, unsigned line)
{
    char number[16], event[3 + SHORT_BYTES], reply[3 + SHORT_BYTES], got[2 * (3 + SHORT_BYTES)] = "";
    snprintf(number, sizeof number, "%u", line);
    const size_t reply_len = put_reply(reply, run, room, number);
    const size_t event_len = put_frame(
        event, "[null,null,\"bench:%s:%u\",\"said\",{\"n\":%u,\"text\":\"" TICK_TEXT "\"}]", run->module, room, line);
    const size_t len = reply_len + event_len;
    if (recv(members[line % MEMBERS], got, len, MSG_WAITALL) != (ssize_t)len ||
        memmem(got, len, reply, reply_len) == NULL || memmem(got, len, event, event_len) == NULL)
        bench_die("wrong messages for the speaker: %s", got + 2);
    for (unsigned i = 1; i < MEMBERS; i++)
        expect_bytes(members[(line + i) % MEMBERS], event, event_len);
}

/* Has each room say the lines from `first` to `last`. All rooms have a line under way at once. */
static void say_lines(const struct gateway_run *run, int (*members)[MEMBERS], unsigned first, unsigned last)
{
    char push[SHORT_BYTES];
    for (unsigned line = first; line <= last + 1; line++)
        for (unsigned room = 0; room < CHATS; room++) {
            if (line > first)
                hear_line(run, members[room], room, line - 1);
            snprintf(push, sizeof push, "[\"1\",\"2\",\"bench:%s:%u\",\"say\",{\"text\":\"" TICK_TEXT "\"}]",
                     run->module, room);
            if (line <= last)
                send_text(members[room][line % MEMBERS], push);
        }
}

/* A durable room must have every line after its server was killed. */
static void check_histories(struct gateway_run *run, unsigned lines)
{
    char push[SHORT_BYTES], count[16];
    if (!gateway_is(run, "in_memory")) {
        gateway_kill(run);
        run->port = bench_free_port();
        start_chat(run);
    }
    snprintf(count, sizeof count, "%u", lines);
    for (unsigned room = 0; room < CHATS; room++) {
        const int fd = gateway_join(run, gateway_connect(run), room);
        snprintf(push, sizeof push, "[\"1\",\"2\",\"bench:%s:%u\",\"history\",{}]", run->module, room);
        send_text(fd, push);
        expect_reply(run, fd, room, push, count);
    }
}

void gateway_chat(struct gateway_run *run)
{
    static int members[CHATS][MEMBERS];
    const unsigned warm_up = LINES / (run->quick ? 50u : 10u), lines = gateway_share(run, LINES);
    run->module = gateway_is(run, "in_memory") ? "MemoryChat" : "SavedChat";
    need_files((rlim_t)4 * CHATS * MEMBERS);
    start_chat(run);
    for (unsigned i = 0; i < CHATS * MEMBERS; i++)
        members[i / MEMBERS][i % MEMBERS] = gateway_join(run, gateway_connect(run), i / MEMBERS);
    say_lines(run, members, 1, warm_up);
    const uint64_t before_ns = gateway_cpu_ns(run), began_ns = bench_now_ns();
    say_lines(run, members, warm_up + 1, warm_up + lines);
    const double rate = lines * CHATS / ((double)(bench_now_ns() - began_ns) * 1e-9);
    const double cpu_us = cpu_us_each(run, before_ns, lines * CHATS);
    check_histories(run, warm_up + lines);
    bench_report_as(run->who, "chat", rate, "1/s");
    bench_report_as(run->who, "chat_cpu", cpu_us, "us");
}

/* ---- presence and presence_burst: clients join one room, until each has heard of all ---- */

struct joiner {
    int fd;
    unsigned heard;
    char tail[MARK_BYTES - 1]; /* of its last read, in which a mark may begin */
};

/* Reads from the sockets that are ready. mark: occurs once for each client that a message names. */
static void hear_joiners(int poller, const char *mark)
{
    static char bytes[1 << 18];
    static struct epoll_event events[JOINERS];
    const int ready = epoll_wait(poller, events, JOINERS, PATIENCE_MS);
    if (ready == 0)
        bench_die("a client has not heard of all others");
    for (int i = 0; i < ready; i++) {
        struct joiner *j = events[i].data.ptr;
        const ssize_t len = recv(j->fd, bytes + sizeof j->tail, sizeof bytes - sizeof j->tail, 0);
        if (len <= 0)
            bench_die("a socket was closed");
        memcpy(bytes, j->tail, sizeof j->tail);
        memcpy(j->tail, bytes + len, sizeof j->tail);
        const char *end = bytes + sizeof j->tail + len;
        for (const char *at = bytes; (at = memmem(at, (size_t)(end - at), mark, MARK_BYTES)) != NULL; at++)
            j->heard++;
    }
}

/* Returns the CPU time per join. at_once: how many clients may wait for their state. */
static double measure_joins(struct gateway_run *run, const char *module, const char *mark, unsigned at_once)
{
    static struct joiner joiners[JOINERS];
    const unsigned count = gateway_share(run, JOINERS);
    const int poller = epoll_create1(0);
    char address[32], store[PATH_MAX + 16];
    run->port = bench_free_port();
    snprintf(address, sizeof address, "127.0.0.1:%u", (unsigned)run->port);
    snprintf(store, sizeof store, "%s/%s.db", run->data, mark);
    gateway_start(run, (const char *const[]){"../mesh", "run", "--http", address, "--module", module, "--capability",
                                             "bench", "--store", store, "--socket-join-ms", "600000",
                                             "--socket-heartbeat-ms", "600000", NULL});
    for (struct joiner *j = joiners; j < joiners + count; j++) {
        *j = (struct joiner){.fd = upgrade(run, gateway_connect(run), 0)};
        if (epoll_ctl(poller, EPOLL_CTL_ADD, j->fd, &(struct epoll_event){.events = EPOLLIN, .data.ptr = j}) != 0)
            bench_die("epoll: %s", strerror(errno));
    }
    const uint64_t before_ns = gateway_cpu_ns(run);
    for (unsigned i = 0; i < count; i++) {
        send_text(joiners[i].fd, "[\"1\",\"2\",\"bench:Room:lobby\",\"phx_join\",{}]");
        while (i + 1 >= at_once && joiners[i + 1 - at_once].heard == 0)
            hear_joiners(poller, mark);
    }
    for (unsigned i = 0; i < count; i++)
        while (joiners[i].heard < count)
            hear_joiners(poller, mark);
    const double cpu_us = cpu_us_each(run, before_ns, count);
    gateway_kill(run);
    for (unsigned i = 0; i < count; i++)
        close(joiners[i].fd);
    close(poller);
    return cpu_us;
}

static void compare_joins(struct gateway_run *run, unsigned at_once, const char *ratio_row, const char *cpu_row)
{
    need_files(JOINERS + 2 * SPARE_FILES);
    const double cpu_us = measure_joins(run, "./gateway_presence.so", "phx_ref", at_once);
    bench_report_as(run->who, cpu_row, cpu_us, "us");
    bench_report_as(run->who, ratio_row, cpu_us / measure_joins(run, "./gateway_listing.so", "subject", at_once), "x");
}

void gateway_presence(struct gateway_run *run)
{
    compare_joins(run, 1, "presence", "presence_cpu");
}

void gateway_presence_burst(struct gateway_run *run)
{
    compare_joins(run, JOINS_AT_ONCE, "presence_burst", "presence_burst_cpu");
}

/* ---- ws_idle: the memory of joined clients, and a lone HTTP call beside them ---- */

static double resident_bytes(const struct gateway_run *run)
{
    char path[64];
    long pages = 0;
    snprintf(path, sizeof path, "/proc/%ld/statm", (long)run->server);
    FILE *file = fopen(path, "r");
    if (file == NULL || fscanf(file, "%*d %ld", &pages) != 1)
        bench_die("cannot read %s", path);
    fclose(file);
    return (double)pages * (double)sysconf(_SC_PAGESIZE);
}

static int compare_times(const void *a, const void *b)
{
    return (*(const uint64_t *)a > *(const uint64_t *)b) - (*(const uint64_t *)a < *(const uint64_t *)b);
}

/* Calls this server and one without sockets in turn. Returns the ratio of their median times. */
static double compare_lone_calls(const struct gateway_run *run)
{
    static uint64_t times[2][LONE_CALLS];
    struct gateway_run empty = *run;
    empty.port = bench_free_port();
    start_server(&empty); /* it ends with this program */
    const int fds[] = {gateway_connect(run), gateway_connect(&empty)};
    for (size_t i = 0; i < (size_t)2 * LONE_CALLS; i++) {
        nanosleep(&(struct timespec){.tv_nsec = 1000000}, NULL); /* lets the other server's workers go to sleep */
        const uint64_t began_ns = bench_now_ns();
        exchange_http(fds[i % 2],
                      "POST /call/bench/Counter/1 HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
                      "Content-Length: 9\r\n\r\n{\"add\":1}",
                      "HTTP/1.1 200 ");
        times[i % 2][i / 2] = bench_now_ns() - began_ns;
    }
    for (size_t i = 0; i < 2; i++)
        qsort(times[i], LONE_CALLS, sizeof times[i][0], compare_times);
    const size_t median = LONE_CALLS / 2;
    return (double)times[0][median] / (double)times[1][median];
}

/* One address has too few ports for 100,000 clients. */
static int connect_from(const struct gateway_run *run, unsigned address)
{
    const struct sockaddr_in from = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK + address)}};
    const struct sockaddr_in to = {
        .sin_family = AF_INET, .sin_port = htons(run->port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    const int on = 1, fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || setsockopt(fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &on, sizeof on) != 0 ||
        bind(fd, (const struct sockaddr *)&from, sizeof from) != 0 ||
        connect(fd, (const struct sockaddr *)&to, sizeof to) != 0)
        bench_die("cannot connect: %s", strerror(errno));
    return fd;
}

/* The first client of each room is not counted, since it also starts the process. */
static void measure_idle(struct gateway_run *run, unsigned clients, const char *bytes_row, const char *call_row)
{
    double before = 0;
    need_files(clients + SPARE_FILES);
    start_server(run);
    for (unsigned i = 0; i < clients; i++) {
        before = i == ROOMS ? resident_bytes(run) : before;
        gateway_join(run, connect_from(run, i / CLIENTS_PER_ADDRESS), i % ROOMS);
    }
    bench_report_as(run->who, bytes_row, (resident_bytes(run) - before) / (clients - ROOMS), "B");
    bench_report_as(run->who, call_row, compare_lone_calls(run), "x");
}

void gateway_ws_idle(struct gateway_run *run)
{
    measure_idle(run, gateway_share(run, 10000), "ws_idle", "ws_idle_call");
}

void gateway_ws_idle_100k(struct gateway_run *run)
{
    measure_idle(run, 100000, "ws_idle_100k", "ws_idle_100k_call");
}

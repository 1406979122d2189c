/* Tests of traffic on a link: ordering, large messages, full queues, peers that are silent, send garbage or do not
 * read, idle unauthenticated connections, and descriptor exhaustion. */
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "actor/runtime/scheduler/worker.h"
#include "base/util/clock.h"
#include "base/util/load.h"
#include "net/distribution/codec/flags.h"
#include "net/distribution/peers.h"
#include "node/core/node.h"
#include "support/check.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/files.h"
#include "support/limits.h"
#include "support/net/link.h"
#include "support/net/party.h"

#ifdef MESH_PERTURB /* Sanitizers slow down the transfer, so less is sent. */
enum { LARGE_BYTES = 20 << 20, NUMBERS = 5000 };
#else
enum { LARGE_BYTES = 100 << 20, NUMBERS = 20000 };
#endif
enum { WAIT_MS = PARTY_TIMEOUT_MS };

static struct party a, b;
static struct net_options options;

/* Starts and connects two nodes without epmd. Node b is given the port of a. */
static void start_both(void)
{
    options.no_epmd = true;
    options.listen = "127.0.0.1";
    options.dial_port = 0;
    party_start(&a, "a@127.0.0.1", &options);
    options.dial_port = net_port(a.net);
    party_start(&b, "b@127.0.0.1", &options);
    party_connect(&b, &a);
}

static void stop_both(void)
{
    party_stop(&b);
    party_stop(&a);
    options = (struct net_options){.name = NULL};
}

/* ---- a raw socket as the peer ---- */

static struct handshake_config raw_config;

/* Completes a handshake with a node as raw@127.0.0.1. */
static struct net_link *log_in(struct link *raw, struct party *at)
{
    const int ups = party_count(at, &at->ups) + 1;
    raw_config = (struct handshake_config){.name = mesh_str("raw@127.0.0.1"),
                                           .cookie = mesh_str("mesh"),
                                           .flags = DIST_OFFERED,
                                           .creation = 7,
                                           .outstanding = no_challenge_outstanding};
    link_connect(raw, net_port(at->net));
    handshake_dial(&raw->handshake, &raw_config, mesh_str(at->name), 0x01020304, party_now_ms());
    assert_int_equal(link_run_handshake(raw), HANDSHAKE_DONE);
    party_await(at, &at->ups, ups);
    return party_link(at, "raw@127.0.0.1");
}

/* ---- order ---- */

struct sender {
    struct party *from;
    struct net_link *link;
    int64_t number;
    int failed;
};

static void *send_numbers(void *arg)
{
    struct sender *s = arg;
    for (int64_t i = 1; i <= NUMBERS; i++)
        if (party_send(s->from, s->link, s->number, i, WAIT_MS) != MESH_OK)
            s->failed++;
    return NULL;
}

static void wait_long(struct party *p)
{
    pthread_mutex_lock(&p->lock);
    p->waits_long = true;
    pthread_mutex_unlock(&p->lock);
}

static void send_both_ways(bool waited_for)
{
    pthread_t threads[2 * PARTY_SENDERS];
    struct sender senders[2 * PARTY_SENDERS];
    start_both();
    if (waited_for) {
        wait_long(&a);
        wait_long(&b);
    }
    for (int i = 0; i < 2 * PARTY_SENDERS; i++) {
        struct party *from = i % 2 ? &a : &b;
        senders[i] = (struct sender){from, party_link(from, i % 2 ? b.name : a.name), i / 2, 0};
        assert_int_equal(pthread_create(&threads[i], NULL, send_numbers, &senders[i]), 0);
    }
    for (int i = 0; i < 2 * PARTY_SENDERS; i++) {
        pthread_join(threads[i], NULL);
        net_link_release(senders[i].link);
        assert_int_equal(senders[i].failed, 0);
    }
    party_await_messages(&a, (uint64_t)PARTY_SENDERS * NUMBERS);
    party_await_messages(&b, (uint64_t)PARTY_SENDERS * NUMBERS);
}

TEST(senders_keep_their_order)
{
    options.send.bytes = 65536; /* The queue is so small that senders must wait. */
    send_both_ways(false);
    stop_both();
    assert_int_equal(a.disorder + b.disorder, 0);
}

/* With delayed reads, all messages still arrive in order, and the disconnect is noticed. */
TEST(a_link_with_read_delay_delivers_everything)
{
    send_both_ways(true);
    struct net_link *link = party_link(&a, b.name);
    net_disconnect(link);
    net_link_release(link);
    party_await(&b, &b.downs, 1);
    stop_both();
    assert_int_equal(a.disorder + b.disorder, 0);
}

/* A worker of node a that sends numbers between its other work. */
struct packer {
    struct poll_callback deferred;
    struct net_link *link;
    int64_t sender, sent;
    _Atomic int *left; /* The number of workers that have not finished. */
};

static void pack_numbers(struct worker *w, struct poll_callback *e)
{
    enum { AT_ONCE = 500 };
    struct packer *p = (struct packer *)e;
    for (int i = 0; i < AT_ONCE && p->sent < NUMBERS; i++) {
        int error = party_send_packed(&a, p->link, w, p->sender, p->sent + 1);
        if (error == MESH_EBUSY)
            break;
        assert_int_equal(error, MESH_OK);
        p->sent++;
    }
    if (p->sent < NUMBERS)
        worker_defer_to_poll(w, e);
    else
        atomic_fetch_sub(p->left, 1);
}

TEST(workers_batch_their_messages)
{
    static struct packer packers[PARTY_SENDERS];
    static _Atomic int left;
    options.send.bytes = 65536; /* The queue is so small that it sometimes fills. */
    start_both();
    struct runtime *rt = &a.node->runtime;
    const uint32_t count = rt->worker_count < PARTY_SENDERS ? rt->worker_count : PARTY_SENDERS;
    struct net_link *link = party_link(&a, b.name);
    left = (int)count;
    for (uint32_t i = 0; i < count; i++) {
        packers[i] = (struct packer){.deferred.run = pack_numbers, .link = link, .sender = i, .left = &left};
        worker_defer_to_poll(&rt->workers[i], &packers[i].deferred);
    }
    party_await_messages(&b, (uint64_t)count * NUMBERS);
    while (left > 0)
        sched_yield();
    assert_int_equal(b.disorder, 0);
    net_link_release(link);
    stop_both();
}

/* ---- large messages ---- */

static size_t large_of(struct party *p)
{
    pthread_mutex_lock(&p->lock);
    size_t large = p->large;
    pthread_mutex_unlock(&p->lock);
    return large;
}

/* While a large message travels from a to b, another sender's small messages make round trips. */
TEST(small_messages_pass_a_large_one)
{
    options.send.max_message = options.receive.max_message = 2 * (size_t)LARGE_BYTES;
    struct block *large = party_binary(LARGE_BYTES); /* Building the binary is slow, so it is done before connecting. */
    start_both();
    struct net_link *to_b = party_link(&a, b.name), *to_a = party_link(&b, a.name);
    assert_int_equal(party_send_bytes(&a, to_b, 1, large, 0), MESH_OK);
    block_release(large);
    uint64_t longest_ns = 0, sent = 0;
    for (int64_t i = 1; large_of(&b) == 0; i++, sent++) {
        const uint64_t before = clock_now_ns();
        assert_int_equal(party_send(&a, to_b, 2, i, 0), MESH_OK);
        party_await_messages(&b, (uint64_t)i);
        assert_int_equal(party_send(&b, to_a, 2, i, 0), MESH_OK);
        party_await_messages(&a, (uint64_t)i);
        const uint64_t took = clock_now_ns() - before;
        longest_ns = took > longest_ns ? took : longest_ns;
    }
    print_message("%u round trips beside it, the longest took %u us\n", (unsigned)sent, (unsigned)(longest_ns / 1000));
    assert_int_equal(large_of(&b), LARGE_BYTES);
    /* A sender's next message does not overtake its own large one. */
    large = party_binary(1 << 20);
    const uint64_t before = sent + 1;
    party_await_messages(&b, before);
    assert_int_equal(party_send_bytes(&a, to_b, 3, large, 0), MESH_OK);
    assert_int_equal(party_send(&a, to_b, 3, 1, 0), MESH_OK);
    block_release(large);
    party_await_messages(&b, before + 1);
    assert_int_equal(large_of(&b), 1 << 20);
    party_await_messages(&b, before + 2);
    large = party_binary(2 * (size_t)LARGE_BYTES);
    assert_int_equal(party_send_bytes(&a, to_b, 3, large, 0), MESH_ETOOBIG);
    block_release(large);
    net_link_release(to_b);
    net_link_release(to_a);
    stop_both();
}

/* A small message is queued behind another sender's large one while the peer does not read. Only the kernel's buffer
 * and a few fragments may precede it: at most AHEAD bytes, or 16 ms at 1 Gbit/s. */
TEST(few_bytes_are_ahead_of_a_small_message)
{
    enum { LARGE = 12 << 20, AHEAD = 2 << 20 };
    static struct link raw;
    struct control control;
    struct block *large = party_binary(LARGE);
    start_both();
    struct net_link *link = log_in(&raw, &a);
    assert_int_equal(party_send_bytes(&a, link, 1, large, 0), MESH_OK);
    assert_int_equal(party_send(&a, link, 2, 1, 0), MESH_OK);
    block_release(large);
    const uint64_t before = raw.received;
    assert_true(link_next(&raw, &control));
    assert_true(raw.frame.body.len < 1000);
    print_message("%u bytes were ahead of it\n", (unsigned)(raw.received - before));
    assert_true(raw.received - before < AHEAD);
    assert_true(link_next(&raw, &control));
    assert_true(raw.frame.body.len > LARGE);
    net_link_release(link);
    link_close(&raw);
    stop_both();
}

/* ---- a full queue ---- */

/* Sends until the queue has stayed full for 50 ms, and returns the number of messages sent. The worker may still move
 * some of them to the kernel afterwards. */
static uint64_t fill(struct net_link *link)
{
    struct block *block = party_binary(1000);
    uint64_t sent = 0;
    int error;
    while ((error = party_send_bytes(&a, link, 1, block, 50)) == MESH_OK)
        assert_true(++sent < 1000000);
    assert_int_equal(error, MESH_EBUSY);
    block_release(block);
    return sent;
}

static int wait_for_room(mesh_node *node, void *link)
{
    (void)node;
    return party_send(&a, link, 2, 1, WAIT_MS);
}

static void *wait_in_thread(void *link)
{
    return (void *)(intptr_t)party_send(&a, link, 3, 1, WAIT_MS);
}

static void *send_until_the_end(void *link)
{
    int error;
    while ((error = party_send(&a, link, 3, 1, WAIT_MS)) == MESH_OK)
        ;
    return (void *)(intptr_t)error;
}

/* Sends with a timeout of 20 ms until one send times out. Returns the number that succeeded. */
static uint64_t wait_in_vain(struct net_link *link)
{
    uint64_t sent = 0, before = party_now_ms();
    int error;
    for (; (error = party_send(&a, link, 2, 1, 20)) == MESH_OK; before = party_now_ms())
        sent++;
    assert_int_equal(error, MESH_EBUSY);
    assert_true(party_now_ms() - before >= 19);
    return sent;
}

TEST(a_peer_that_does_not_read_fills_its_queue_only)
{
    static struct link raw;
    struct control control;
    mesh_task *task;
    pthread_t thread;
    void *result;
    int value = -1;
    options.send.bytes = 1 << 20;
    start_both();
    struct net_link *link = log_in(&raw, &a), *to_b = party_link(&a, b.name);
    uint64_t sent = fill(link);
    assert_true(sent >= 1000);
    sent += wait_in_vain(link);
    assert_true(times_reached(a.node, "send_queue") >= 2);
    assert_int_equal(party_send(&a, to_b, 1, 1, 0), MESH_OK); /* Other links are unaffected. */
    party_await_messages(&b, 1);
    assert_int_equal(mesh_spawn(a.node, wait_for_room, link, &task), MESH_OK);
    assert_int_equal(pthread_create(&thread, NULL, wait_in_thread, link), 0);
    for (uint64_t i = 0; i < sent + 2; i++)
        assert_true(link_next(&raw, &control));
    assert_int_equal(mesh_await(task, WAIT_MS, &value), MESH_OK);
    assert_int_equal(value, MESH_OK);
    pthread_join(thread, &result);
    assert_int_equal((intptr_t)result, MESH_OK);
    record_recovery("send_queue");
    /* A waiting sender fails when the link closes. */
    fill(link);
    assert_int_equal(pthread_create(&thread, NULL, send_until_the_end, link), 0);
    link_close(&raw);
    pthread_join(thread, &result);
    assert_int_equal((intptr_t)result, MESH_ESTOPPED);
    party_await(&a, &a.downs, 1);
    net_link_release(link);
    net_link_release(to_b);
    stop_both();
}

TEST(a_message_without_room_for_its_fragments_is_counted)
{
    options.receive.unfinished_bytes = (size_t)2 * FRAME_PIECE_BYTES;
    start_both();
    struct net_link *link = party_link(&b, a.name);
    for (size_t pieces = 2; pieces > 0; pieces--) { /* Only the second message fits. */
        struct block *block = party_binary(pieces * FRAME_PIECE_BYTES);
        assert_int_equal(party_send_bytes(&b, link, 0, block, WAIT_MS), MESH_OK);
        block_release(block);
    }
    party_await_messages(&a, 1);
    assert_int_equal(party_count(&a, &a.skipped), 1);
    assert_int_equal(times_reached(a.node, "unfinished_messages"), 1);
    record_recovery("unfinished_messages");
    net_link_release(link);
    stop_both();
}

TEST(a_dial_without_room_for_its_handshake_is_counted)
{
    static struct link first, second;
    uint8_t byte;
    party_start(&a, "a@127.0.0.1", &(struct net_options){.no_epmd = true, .listen = "127.0.0.1", .half_open_max = 1});
    link_connect(&first, net_port(a.net));
    link_connect(&second, net_port(a.net));
    /* The first connection has the only slot, so the second is closed. */
    assert_int_equal(recv(second.fd, &byte, 1, 0), 0);
    assert_int_equal(net_dial(a.net, "b@127.0.0.1"), MESH_OK);
    party_await(&a, &a.failures, 1);
    assert_int_equal(party_reason(&a).why, NET_FULL);
    assert_int_equal(times_reached(a.node, "connecting"), 2);
    link_close(&first);
    link_close(&second);
    party_stop(&a);
}

/* ---- silent peers and malformed input ---- */

TEST(a_peer_silent_for_ticktime_is_down)
{
    static struct link raw;
    options.ticktime_ms = 1000;
    start_both();
    struct net_link *link = log_in(&raw, &a);
    const uint64_t before = party_now_ms();
    party_await(&a, &a.downs, 1);
    assert_true(party_now_ms() - before >= 900);
    assert_int_equal(party_reason(&a).why, NET_SILENT);
    assert_int_equal(party_count(&b, &b.downs), 0); /* The link between a and b stays up, since they exchange ticks. */
    struct net_stats stats;
    net_read_stats(b.net, &stats);
    assert_int_equal(stats.messages_in, 0);
    uint8_t ticks[4];
    assert_int_equal(recv(raw.fd, ticks, sizeof ticks, 0), 4); /* Node a has sent ticks to the silent peer. */
    assert_memory_equal(ticks, "\0\0\0\0", 4);
    ssize_t more;
    do {
        more = recv(raw.fd, ticks, sizeof ticks, 0);
    } while (more > 0);
    assert_int_equal(more, -1); /* After the ticks, node a has reset the connection. */
    assert_int_equal(errno, ECONNRESET);
    net_link_release(link);
    link_close(&raw);
    stop_both();
}

/* Counts the ticks that a silent peer gets until its link ends, if it is sent a message in each interval. */
static int count_ticks_among_messages(int downs)
{
    static struct link raw;
    struct net_link *link = log_in(&raw, &a);
    uint8_t packet[256];
    int ticks = 0;
    (void)party_send(&a, link, 0, 1, 0);
    while (recv(raw.fd, packet, 4, MSG_WAITALL) == 4) {
        const uint32_t len = load_be32(packet);
        assert_true(len <= sizeof packet);
        if (len > 0 && recv(raw.fd, packet, len, MSG_WAITALL) <= 0)
            break;
        if (len > 0)
            continue;
        ticks++;
        const int failures = party_count(&a, &a.failures);
        assert_int_equal(net_dial(a.net, a.name), MESH_OK);
        /* The failed dial shows that the only worker has finished writing the tick. */
        party_await(&a, &a.failures, failures + 1);
        (void)party_send(&a, link, 0, 1, 0); /* The result is ignored, since the link may have ended. */
    }
    party_await(&a, &a.downs, downs);
    net_link_release(link);
    link_close(&raw);
    return ticks;
}

/* A program built on OTP's ei library writes only to answer ticks, so it needs them on a busy link too. Under load, the
 * test may need several peers until one gets all ticks. */
TEST(a_busy_link_ticks_at_every_interval)
{
    options.ticktime_ms = 1000;
    party_workers = 1;
    start_both();
    party_workers = 0;
    const uint64_t until_ms = party_now_ms() + PARTY_TIMEOUT_MS;
    for (int peers = 1; count_ticks_among_messages(peers) < 3; peers++)
        assert_true(party_now_ms() < until_ms);
    stop_both();
}

/* Counts the ticks that a silent peer receives before it is disconnected. */
static int count_ticks(int downs)
{
    static struct link raw;
    struct net_link *link = log_in(&raw, &a);
    uint8_t bytes[64];
    ssize_t n, all = 0;
    party_await(&a, &a.downs, downs);
    while ((n = recv(raw.fd, bytes, sizeof bytes, 0)) > 0)
        all += n;
    net_link_release(link);
    link_close(&raw);
    return (int)all / 4;
}

/* The link is checked four times per ticktime, and each check but the last sends a tick. On a busy machine checks run
 * late, so it may take several peers until one gets all ticks. */
TEST(an_idle_link_ticks_at_every_interval)
{
    options.ticktime_ms = 1000;
    start_both();
    const uint64_t until_ms = party_now_ms() + PARTY_TIMEOUT_MS;
    for (int peers = 1; count_ticks(peers) < 3; peers++)
        assert_true(party_now_ms() < until_ms);
    stop_both();
}

/* Sends a number to the name x, in the format of party_send. */
static void send_number(struct link *raw, int64_t number)
{
    mesh_buf from, to, message;
    const mesh_pid pid = {.node = "raw@127.0.0.1", .number = 1, .creation = 7};
    mesh_buf_init(&from);
    mesh_buf_init(&to);
    mesh_buf_init(&message);
    assert_int_equal(mesh_put_pid(&from, &pid), MESH_OK);
    assert_int_equal(mesh_build(&to, ":x"), MESH_OK);
    assert_int_equal(mesh_build(&message, "{0, ~i}", number), MESH_OK);
    link_send(raw, &(struct control){.kind = CONTROL_SEND_NAME,
                                     .from = mesh_buf_term(&from),
                                     .to = mesh_buf_term(&to),
                                     .message = mesh_buf_term(&message)});
    mesh_buf_fini(&from);
    mesh_buf_fini(&to);
    mesh_buf_fini(&message);
}

static void hold_messages(struct party *p, bool holds)
{
    pthread_mutex_lock(&p->lock);
    p->holds = holds;
    pthread_cond_broadcast(&p->changed);
    pthread_mutex_unlock(&p->lock);
}

/* Waits until the peer's kernel has acknowledged all bytes that were written to the socket. */
static void await_all_acknowledged(int fd)
{
    const uint64_t until_ms = party_now_ms() + WAIT_MS;
    int unacknowledged = 0;
    while (ioctl(fd, TIOCOUTQ, &unacknowledged) == 0 && unacknowledged > 0 && party_now_ms() < until_ms)
        sched_yield();
    assert_int_equal(unacknowledged, 0);
}

/* A paused node receives nothing, and its whole machine may be paused. After a pause, each peer gets a whole new
 * ticktime. */
TEST(a_local_pause_does_not_count_as_peer_silence)
{
    enum { STILL_MS = 1500 };
    static struct link raw;
    const struct net_options alone = {.no_epmd = true, .listen = "127.0.0.1", .ticktime_ms = 1000};
    party_start(&a, "a@127.0.0.1", &alone);
    struct net_link *link = log_in(&raw, &a);
    hold_messages(&a, true); /* Blocks the link's worker in the message callback. */
    send_number(&raw, 1);
    party_await_messages(&a, 1);
    const uint64_t still_until_ms = party_now_ms() + STILL_MS;
    while (party_now_ms() < still_until_ms)
        sched_yield();
    hold_messages(&a, false);
    party_await(&a, &a.downs, 1); /* The link still ends, since the peer really is silent. */
    assert_true(party_now_ms() - still_until_ms >= 500);
    assert_int_equal(party_reason(&a).why, NET_SILENT);
    net_link_release(link);
    link_close(&raw);
    party_stop(&a);
}

/* The peer reconnects before this node has noticed that the first connection is lost. */
TEST(a_second_connection_replaces_the_first)
{
    static struct link raw, again;
    uint8_t byte;
    start_both();
    struct net_link *first = log_in(&raw, &a);
    struct net_link *second = log_in(&again, &a);
    assert_ptr_not_equal(first, second);
    assert_int_equal(party_count(&a, &a.downs), 1); /* The first link went down before the second came up. */
    assert_int_equal(party_reason(&a).why, NET_REPLACED);
    assert_int_equal(recv(raw.fd, &byte, 1, 0), 0);
    assert_int_equal(party_send(&a, first, 1, 1, 0), MESH_ESTOPPED);
    struct control control;
    assert_int_equal(party_send(&a, second, 1, 1, 0), MESH_OK);
    assert_true(link_next(&again, &control));
    net_link_release(first);
    net_link_release(second);
    link_close(&raw);
    link_close(&again);
    stop_both();
}

/* The worker is held in the first message while the others arrive, a reply is queued, and the peer resets. */
TEST(a_failed_write_discards_no_input)
{
    enum { COUNT = 200 };
    static struct link raw;
    const struct net_options alone = {.no_epmd = true, .listen = "127.0.0.1"};
    const int on = 1;
    party_start(&a, "a@127.0.0.1", &alone);
    struct net_link *link = log_in(&raw, &a);
    assert_int_equal(setsockopt(raw.fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on), 0);
    assert_int_equal(setsockopt(raw.fd, SOL_SOCKET, SO_LINGER, &(struct linger){1, 0}, sizeof(struct linger)), 0);
    hold_messages(&a, true);
    send_number(&raw, 1);
    party_await_messages(&a, 1);
    for (int64_t number = 2; number <= COUNT; number++)
        send_number(&raw, number);
    await_all_acknowledged(raw.fd);
    assert_int_equal(party_send(&a, link, 0, 1, 0), MESH_OK);
    link_close(&raw);
    hold_messages(&a, false);
    party_await(&a, &a.downs, 1);
    assert_int_equal(a.messages, COUNT);
    net_link_release(link);
    party_stop(&a);
}

TEST(garbage_ends_only_its_own_link)
{
    static struct link raw;
    static const struct {
        const char *bytes;
        size_t len;
        enum refusal refusal;
    } cases[] = {
        {"\xFF\xFF\xFF\xFF", 4, REFUSAL_TOO_BIG},
        {"\0\0\0\4\x83\x44\0\x61", 8, REFUSAL_TERM},
        {"\0\0\0\4\x70\x83\x68\0", 8, REFUSAL_HEADER},
        {"\0\0\0\5\x83\x44\0\x61\1", 9, REFUSAL_SHAPE},
    };
    start_both();
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct net_stats stats;
        struct net_link *link = log_in(&raw, &a);
        assert_int_equal(send(raw.fd, cases[i].bytes, cases[i].len, MSG_NOSIGNAL), (ssize_t)cases[i].len);
        party_await(&a, &a.downs, (int)i + 1);
        assert_int_equal(party_reason(&a).why, NET_REFUSED);
        net_read_stats(a.net, &stats);
        assert_string_equal(refusal_text(party_reason(&a).refusal), refusal_text(cases[i].refusal));
        assert_true(stats.refusals[cases[i].refusal] > 0);
        net_link_release(link);
        link_close(&raw);
    }
    assert_int_equal(party_count(&b, &b.downs), 0);
    stop_both();
}

static void send_packet(struct link *raw, const char *packet, size_t len)
{
    assert_int_equal(send(raw->fd, packet, len, MSG_NOSIGNAL), (ssize_t)len);
}

/* A packet with the expected prefix is parsed neither as a control message nor as a term. The prefix must be complete,
 * and be followed by more bytes. */
TEST(expected_messages_are_delivered_unparsed)
{
    static struct link raw;
    static const struct {
        const char *packet;
        size_t len;
        int expected;
    } bad[] = {
        {"\0\0\0\12\x83\x44\0samebad", 14, 3},
        {"\0\0\0\7\x83\x44\0same", 11, 2},
        {"\0\0\0\7\x83\x44\0samX", 11, 2},
    };
    party_expects = "same";
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        start_both();
        struct net_link *link = log_in(&raw, &a);
        send_packet(&raw, "\0\0\0\13\x83\x44\0samegood", 15);
        party_await(&a, &a.expected, 1);
        assert_string_equal(a.behind, "good");
        send_packet(&raw, "\0\0\0\10\x83\x44\0same1", 12);
        party_await(&a, &a.expected, 2);
        send_packet(&raw, bad[i].packet, bad[i].len);
        party_await(&a, &a.downs, 1);
        assert_int_equal(party_reason(&a).why, NET_REFUSED);
        assert_int_equal(party_count(&a, &a.expected), bad[i].expected);
        assert_int_equal(a.messages, 0);
        net_link_release(link);
        link_close(&raw);
        stop_both();
    }
    party_expects = NULL;
}

/* ---- unauthenticated connections ---- */

static int call(uint16_t port)
{
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(port)};
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd >= 0 && connect(fd, (struct sockaddr *)&to, sizeof to) != 0) {
        close(fd);
        return -1;
    }
    return fd;
}

/* Sends one message in each direction. */
static void echo(struct net_link *to_b, struct net_link *to_a, int64_t number)
{
    assert_int_equal(party_send(&a, to_b, 1, number, 0), MESH_OK);
    party_await_messages(&b, (uint64_t)number);
    assert_int_equal(party_send(&b, to_a, 1, number, 0), MESH_OK);
    party_await_messages(&a, (uint64_t)number);
}

static rlim_t raise_descriptors(rlim_t wanted)
{
    struct rlimit limit;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    const rlim_t before = limit.rlim_cur;
    limit.rlim_cur = wanted < limit.rlim_max ? wanted : limit.rlim_max;
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
    return before;
}

enum { STRANGERS = 3000 };

/* Opens STRANGERS connections while a and b exchange messages. Returns the number of the last message. */
static int64_t call_strangers(int *fds, struct net_link *to_b, struct net_link *to_a)
{
    uint64_t longest_ms = 0;
    int64_t number = 0;
    for (int i = 0; i < STRANGERS; i++) {
        fds[i] = call(net_port(a.net));
        assert_true(fds[i] >= 0);
        if (i % 30 == 0) {
            const uint64_t since = party_now_ms();
            echo(to_b, to_a, ++number);
            longest_ms = party_now_ms() - since > longest_ms ? party_now_ms() - since : longest_ms;
        }
    }
    print_message("the longest round trip meanwhile took %u ms\n", (unsigned)longest_ms);
    return number;
}

TEST(idle_unauthenticated_connections_are_harmless)
{
    static int fds[STRANGERS];
    uint8_t byte;
    const rlim_t before = raise_descriptors(STRANGERS + 2 * PEERS_HALF_OPEN_MAX + 100);
    start_both();
    struct net_link *to_b = party_link(&a, b.name), *to_a = party_link(&b, a.name);
    const uint64_t friends = party_stats(&a).accepted, begin = party_now_ms();
    int64_t number = call_strangers(fds, to_b, to_a);
    while (party_stats(&a).accepted < friends + STRANGERS) {
        assert_true(party_now_ms() - begin < PARTY_TIMEOUT_MS);
        echo(to_b, to_a, ++number);
    }
    /* Connections beyond the half-open limit are rejected, and each handshake timeout frees all slots. The last
     * connection is counted as accepted just before it is counted as rejected. */
    const uint64_t in = PEERS_HALF_OPEN_MAX * (1 + (party_now_ms() - begin) / HANDSHAKE_TIMEOUT_MS);
    while (party_stats(&a).rejected + in < STRANGERS) {
        assert_true(party_now_ms() - begin < PARTY_TIMEOUT_MS);
        echo(to_b, to_a, ++number);
    }
    assert_true(party_stats(&a).rejected + PEERS_HALF_OPEN_MAX <= STRANGERS);
    /* The first connection stays open until the handshake timeout. */
    assert_int_equal(recv(fds[0], &byte, 1, 0), 0);
    assert_true(party_now_ms() - begin >= HANDSHAKE_TIMEOUT_MS - 1);
    assert_true(party_stats(&a).refusals[REFUSAL_TIMEOUT] > 0);
    assert_int_equal(times_reached(a.node, "connecting"), party_stats(&a).rejected);
    echo(to_b, to_a, ++number);
    for (int i = 0; i < STRANGERS; i++)
        close(fds[i]);
    assert_int_equal(party_count(&a, &a.downs) + party_count(&b, &b.downs), 0);
    static struct link raw;
    net_link_release(log_in(&raw, &a));
    link_close(&raw);
    record_recovery("connecting");
    net_link_release(to_b);
    net_link_release(to_a);
    stop_both();
    raise_descriptors(before);
}

TEST(accepting_resumes_after_descriptor_exhaustion)
{
    enum { CALLS = 64 };
    int fds[CALLS], count = 0;
    struct rlimit limit;
    start_both();
    struct net_link *to_b = party_link(&a, b.name), *to_a = party_link(&b, a.name);
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    const rlim_t before = limit.rlim_cur;
    limit.rlim_cur = (rlim_t)count_descriptors() + 20;
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
    while (count < CALLS && (fds[count] = call(net_port(a.net))) >= 0)
        count++; /* Each connection uses two descriptors, one per end. */
    party_await(&a, &a.paused, 1);
    for (int64_t i = 1; i <= 100; i++)
        echo(to_b, to_a, i);
    while (count > 0)
        close(fds[--count]);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){before, limit.rlim_max}), 0);
    static struct link raw;
    struct net_link *link = log_in(&raw, &a); /* The node accepts connections again. */
    net_link_release(link);
    link_close(&raw);
    net_link_release(to_b);
    net_link_release(to_a);
    stop_both();
}

TEST(a_dial_reports_descriptor_exhaustion)
{
    start_both();
    const rlim_t before = raise_descriptors(3);
    assert_int_equal(net_dial(a.net, "c@127.0.0.1"), MESH_OK);
    party_await(&a, &a.failures, 1);
    raise_descriptors(before);
    assert_int_equal(party_reason(&a).why, NET_DESCRIPTORS);
    stop_both();
}

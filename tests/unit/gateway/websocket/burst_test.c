/* Tests that the broadcasts of a burst of pushes take one write for each client, and that no event waits longer than it
 * may. The server's clock moves only when a test advances it. */
#include "unit/gateway/websocket/stage.h"

enum {
    HEARERS = 100 /* spread over two loops */,
    BURST = 20,
    TAIL_MS = 2,
    LONGEST_MS = HEARERS / 2 / 10,
    MAX_FD = 1024
};

static _Atomic int writes[MAX_FD]; /* The number of writes to each descriptor. */
static int pusher, hearers[HEARERS];

uint64_t __wrap_uv_now(const uv_loop_t *loop);
ssize_t __real_send(int fd, const void *bytes, size_t len, int flags);
ssize_t __wrap_send(int fd, const void *bytes, size_t len, int flags);
ssize_t __real_sendmsg(int fd, const struct msghdr *message, int flags);
ssize_t __wrap_sendmsg(int fd, const struct msghdr *message, int flags);

uint64_t __wrap_uv_now(const uv_loop_t *loop)
{
    (void)loop;
    return HOUR_MS;
}

ssize_t __wrap_send(int fd, const void *bytes, size_t len, int flags)
{
    writes[fd % MAX_FD]++;
    return __real_send(fd, bytes, len, flags);
}

ssize_t __wrap_sendmsg(int fd, const struct msghdr *message, int flags)
{
    writes[fd % MAX_FD]++;
    return __real_sendmsg(fd, message, flags);
}

static void forget_writes(void)
{
    for (size_t fd = 0; fd < MAX_FD; fd++)
        writes[fd] = 0;
}

/* Returns how many descriptors have been written that many times since the last burst began. */
static int count_written(int times)
{
    int count = 0;
    for (size_t fd = 0; fd < MAX_FD; fd++)
        count += writes[fd] == times;
    return count;
}

static struct world *begin_room(void)
{
    struct world *w = begin_limited(WS_LIMIT_RATE, ANY_RATE);
    for (size_t i = 0; i < HEARERS; i++)
        hearers[i] = join(w);
    pusher = join(w);
    return w;
}

static void end_room(struct world *w)
{
    close(pusher);
    for (size_t i = 0; i < HEARERS; i++)
        close(hearers[i]);
    end_sockets(w);
}

/* After a call with 1, pushes are held back. A call with 0 then sends them in one TCP segment. */
static void gather_pushes(int on)
{
    assert_int_equal(setsockopt(pusher, IPPROTO_TCP, TCP_CORK, &on, sizeof on), 0);
}

/* The room broadcasts the numbers from 0 on, and leaves `held` more pushes unanswered. Returns when every client has
 * the events in its queue.
 *
 * The server recognises a burst by its second push. The room waits at the gate until then, or the other loop could send
 * the first event alone. */
static void push_burst(struct world *w, int count, int held)
{
    const uint64_t sent = counted(WS_SENT), received = counted(WS_RECEIVED);
    const int entered = gate.entered;
    set_gate(false, entered);
    say(hearers[0], "['1',null," ROOM ",'wait','gate']");
    set_gate(false, entered + 1);
    forget_writes();
    gather_pushes(1);
    for (int i = 0; i < count; i++)
        say(pusher, "['1','%d'," ROOM ",'all',%d]", i, i);
    for (int i = 0; i < held; i++)
        say(pusher, "['1',null," ROOM ",'wait','hold']");
    gather_pushes(0);
    AWAIT(counted(WS_RECEIVED) > received + (count > 1 ? 2 : 1));
    pass_time(w, 0);
    set_gate(true, 0);
    AWAIT(counted(WS_SENT) == sent + (uint64_t)count * (HEARERS + 2));
    pass_time(w, 0);
}

static void hears_numbers(struct world *w, int fd, int count)
{
    char event[32];
    for (int i = 0; i < count; i++) {
        snprintf(event, sizeof event, "'said',%d]", i);
        hears(w, fd, event);
    }
}

static void all_hear_numbers(struct world *w, int count)
{
    for (size_t i = 0; i < HEARERS; i++)
        hears_numbers(w, hearers[i], count);
}

TEST(a_burst_takes_one_write_for_each_client)
{
    struct world *w = begin_room();
    push_burst(w, BURST, 0);
    assert_int_equal(count_written(0), MAX_FD - 2); /* Only the two ends of the pusher's socket have been written. */
    pass_time(w, TAIL_MS);
    all_hear_numbers(w, BURST);
    assert_in_range(count_written(1), HEARERS, HEARERS + 1);
    end_room(w);
}

TEST(a_lone_push_does_not_wait)
{
    struct world *w = begin_room();
    for (int i = 0; i < 2; i++) {
        push_burst(w, 1, 0);
        all_hear_numbers(w, 1);
    }
    end_room(w);
}

TEST(an_unanswered_push_delays_events_only_briefly)
{
    struct world *w = begin_room();
    push_burst(w, 2, 1);
    pass_time(w, LONGEST_MS);
    all_hear_numbers(w, 2);
    end_room(w);
}

TEST(own_output_follows_the_waiting_events_at_once)
{
    struct world *w = begin_room();
    push_burst(w, BURST, 0);
    say(hearers[0], "['1','9'," ROOM ",'echo',1]");
    hears_numbers(w, hearers[0], BURST);
    hears(w, hearers[0], "'9'," ROOM ",'phx_reply'");
    say(hearers[1], "['1','9'," ROOM ",'phx_leave',{}]");
    hears_numbers(w, hearers[1], BURST);
    hears(w, hearers[1], "'9'," ROOM ",'phx_reply'");
    end_room(w); /* The other clients' events are still waiting. */
}

TEST(large_events_do_not_wait)
{
    struct world *w = begin_room();
    push_burst(w, 2, 0);
    say(pusher, "['1',null," ROOM ",'flood',[1,%u,false]]", ws_limit_value(sockets, WS_LIMIT_QUEUE) / 16);
    hears_numbers(w, hearers[0], 2);
    hears_numbers(w, hearers[1], 2);
    end_room(w);
}

/* Tests of connecting to a host with several addresses. */
#include <poll.h>

#include "net/distribution/sockets/connect_io.h"
#include "support/check.h"
#include "support/net/loss.h"

enum { ADDRESSES = 3, DEADLINE_MS = 30000 };

static struct lookup_addresses host = {.count = ADDRESSES};
static union socket_address *const addresses = host.list;

/* Gives the host its addresses, and returns a listener on the first. The others have the same port. */
static int listen_on_first(void)
{
    static const char *const texts[ADDRESSES] = {"127.0.0.2", "127.0.0.3", "127.0.0.4"};
    assert_true(socket_parse(texts[0], 0, &addresses[0]));
    const int fd = socket_listen(&addresses[0]);
    assert_true(fd >= 0);
    for (int i = 0; i < ADDRESSES; i++)
        assert_true(socket_parse(texts[i], socket_port(fd), &addresses[i]));
    return fd;
}

/* Fills the first listener's backlog, so that the kernel ignores further requests. Returns the client that fills it. */
static int silence(int listener)
{
    assert_int_equal(listen(listener, 0), 0);
    const int fd = socket_connect(&addresses[0]);
    assert_true(fd >= 0);
    assert_int_equal(poll(&(struct pollfd){.fd = listener, .events = POLLIN}, 1, DEADLINE_MS), 1);
    return fd;
}

struct dial {
    uv_timer_t deadline, tick;
    struct connector *connector;
    char reached[SOCKET_TEXT_BYTES];
};

static void on_connected(void *context, int fd, const union socket_address *address)
{
    struct dial *d = context;
    uv_timer_stop(&d->deadline);
    if (fd < 0) {
        snprintf(d->reached, sizeof d->reached, "%s", uv_err_name(fd));
        return;
    }
    socket_text(address, d->reached);
    socket_close(fd);
}

static void on_closed(void *context)
{
    struct dial *d = context;
    uv_close((uv_handle_t *)&d->deadline, NULL);
    uv_close((uv_handle_t *)&d->tick, NULL);
}

static void on_deadline(uv_timer_t *timer)
{
    const struct dial *d = timer->data;
    connect_cancel(d->connector);
}

/* If it is set, this function is called every 10 ms for each handle of a dial's loop. */
static uv_walk_cb inspect;

static void on_tick(uv_timer_t *timer)
{
    if (inspect != NULL)
        uv_walk(timer->loop, inspect, NULL);
}

/* Dials the host, and checks the result. `expected` is the address reached or the name of an error, or "" if the dial
 * is still waiting at its deadline. */
static void assert_dial_reaches(const char *expected, uint64_t deadline_ms)
{
    static const struct connect_fns fns = {.connected = on_connected, .closed = on_closed};
    struct dial d = {.connector = NULL};
    uv_loop_t loop;
    assert_int_equal(uv_loop_init(&loop), 0);
    uv_timer_init(&loop, &d.deadline);
    uv_timer_init(&loop, &d.tick);
    uv_timer_start(&d.tick, on_tick, 10, 10);
    d.deadline.data = &d;
    uv_timer_start(&d.deadline, on_deadline, deadline_ms, 0);
    d.connector = connect_start(&loop, &host, socket_port_of(&addresses[0]), &fns, &d);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
    assert_string_equal(d.reached, expected);
}

TEST(a_silent_address_does_not_hide_the_others)
{
    const int first = listen_on_first(), filler = silence(first), last = socket_listen(&addresses[2]);
    assert_true(last >= 0);
    assert_dial_reaches("127.0.0.4", DEADLINE_MS);
    socket_close(last);
    socket_close(filler);
    socket_close(first);
}

/* TCP has no route to a multicast address, just as to an IPv6 address on a network without IPv6. */
TEST(a_refusal_outweighs_a_missing_route)
{
    socket_close(listen_on_first());
    assert_true(socket_parse("224.0.0.1", 1, &addresses[ADDRESSES - 1]));
    assert_dial_reaches("ECONNREFUSED", DEADLINE_MS);
}

TEST(a_silent_address_is_awaited_after_the_others_refuse)
{
    const int first = listen_on_first(), filler = silence(first);
    assert_dial_reaches("", 500);
    socket_close(filler);
    socket_close(first);
}

static struct {
    int listener;
    int first_fd;       /* The dial's first socket, or -1 if it has not been seen yet. */
    bool first_is_lost; /* Whether the first socket loses its packets, or else the later ones. */
} outage;

/* Drops all packets of the sockets that are to be lost, and lets the listener answer once there is a second socket. */
static void stage_outage(uv_handle_t *handle, void *context)
{
    int fd;
    (void)context;
    if (handle->type != UV_POLL || uv_fileno(handle, &fd) != 0)
        return;
    outage.first_fd = outage.first_fd < 0 ? fd : outage.first_fd;
    if ((fd == outage.first_fd) == outage.first_is_lost)
        loss_begin(fd, LOSS_ALL);
    if (fd != outage.first_fd)
        assert_int_equal(listen(outage.listener, 16), 0);
}

static void assert_dial_survives_outage(bool first_is_lost)
{
    loss_require();
    outage.listener = listen_on_first();
    outage.first_fd = -1;
    outage.first_is_lost = first_is_lost;
    const int filler = silence(outage.listener);
    inspect = stage_outage;
    assert_dial_reaches("127.0.0.2", DEADLINE_MS);
    inspect = NULL;
    socket_close(filler);
    socket_close(outage.listener);
}

TEST(an_unanswered_connect_gets_a_fresh_one)
{
    assert_dial_survives_outage(true);
}

TEST(a_slow_connect_continues_beside_the_fresh_one)
{
    assert_dial_survives_outage(false);
}

/* Tests of the classification of local clients, both by sock_diag and by the tables in /proc. */
#include <netinet/in.h>
#include <poll.h>
#include <unistd.h>

#include "gateway/http/listener.h"
#include "gateway/http/peer_user.h"
#include "support/check.h"

enum { OWN = 61001, OTHER = 61002, PATIENCE_MS = 60000 };

struct pair {
    struct listener listener;
    struct peer_users users;
    int client, server;
};

static struct pair *reset_after_reply;

ssize_t __real_recv(int fd, void *to, size_t len, int flags);
ssize_t __wrap_recv(int fd, void *to, size_t len, int flags);

static void await_event(int fd, short event)
{
    assert_int_equal(poll(&(struct pollfd){.fd = fd, .events = event}, 1, PATIENCE_MS), 1);
}

static void reset_client(struct pair *p)
{
    assert_int_equal(setsockopt(p->client, SOL_SOCKET, SO_LINGER, &(struct linger){1, 0}, sizeof(struct linger)), 0);
    close(p->client);
    p->client = -1;
    await_event(p->server, POLLHUP);
}

ssize_t __wrap_recv(int fd, void *to, size_t len, int flags)
{
    const ssize_t received = __real_recv(fd, to, len, flags);
    if (reset_after_reply != NULL)
        reset_client(reset_after_reply);
    reset_after_reply = NULL;
    return received;
}

static struct listen_address address_of(const char *host, unsigned port)
{
    char text[64];
    struct listen_address at;
    assert_true(listen_address_parse_any_port(text, (size_t)snprintf(text, sizeof text, "%s:%u", host, port), &at));
    return at;
}

static void become(uid_t user)
{
    if (seteuid(user) != 0)
        skip();
}

/* Listens at the address `listened`, and connects to it at `dialed` as `user`. Skips the test if the system lacks
 * IPv6. */
static struct pair connect_as(uid_t user, const char *listened, const char *dialed)
{
    struct pair p = {0};
    const uid_t before = geteuid();
    const struct listen_address at = address_of(listened, 0);
    become(user);
    p.client = socket(dialed[0] == '[' ? AF_INET6 : AF_INET, SOCK_STREAM, 0);
    become(before);
    if (p.client < 0 || !listener_open(&p.listener, &at))
        skip();
    peer_users_init(&p.users, p.listener.fd);
    const struct listen_address to = address_of(dialed, p.listener.port);
    assert_int_equal(connect(p.client, &to.address.any, sizeof to.address), 0);
    await_event(p.listener.fd, POLLIN);
    p.server = accept(p.listener.fd, NULL, NULL);
    return p;
}

static struct pair connect_own(void)
{
    return connect_as(geteuid(), "127.0.0.1", "127.0.0.1");
}

static void close_pair(struct pair *p)
{
    if (p->client >= 0)
        close(p->client);
    close(p->server);
    peer_users_fini(&p->users);
    listener_close(&p->listener);
}

/* Classifies the client by sock_diag and by /proc while running as the user `own`, checks both, and closes the pair. */
static void assert_client(struct pair p, uid_t own, enum peer_user expected)
{
    const uid_t before = geteuid();
    const struct peer_users by_proc = {.diag_fd = -1, .unmapped = p.users.unmapped};
    become(own);
    const enum peer_user asked = peer_users_classify(&p.users, p.server),
                         searched = peer_users_classify(&by_proc, p.server);
    become(before);
    close_pair(&p);
    assert_int_equal(asked, expected);
    assert_int_equal(searched, expected);
}

static const char *const routes[][2] = {
    {"127.0.0.1", "127.0.0.1"}, {"127.0.0.2", "127.0.0.2"}, {"127.0.0.1", "[::ffff:127.0.0.1]"}, {"[::1]", "[::1]"}};

TEST(the_own_user_is_admitted)
{
    for (size_t i = 0; i < sizeof routes / sizeof *routes; i++)
        assert_client(connect_as(geteuid(), routes[i][0], routes[i][1]), geteuid(), PEER_USER_ADMITTED);
}

TEST(only_root_is_admitted_besides)
{
    for (size_t i = 0; i < sizeof routes / sizeof *routes; i++) {
        assert_client(connect_as(OWN, routes[i][0], routes[i][1]), OWN, PEER_USER_ADMITTED);
        assert_client(connect_as(0, routes[i][0], routes[i][1]), OWN, PEER_USER_ADMITTED);
        assert_client(connect_as(OTHER, routes[i][0], routes[i][1]), OWN, PEER_USER_OTHER);
        assert_client(connect_as(OTHER, routes[i][0], routes[i][1]), 0, PEER_USER_OTHER);
    }
}

TEST(a_client_that_has_only_ended_its_output_is_known)
{
    const struct pair p = connect_own();
    assert_int_equal(shutdown(p.client, SHUT_WR), 0);
    await_event(p.server, POLLIN);
    assert_client(p, geteuid(), PEER_USER_ADMITTED);
}

TEST(a_closed_socket_does_not_pass_for_one_of_root)
{
    struct pair p = connect_own();
    close(p.client);
    p.client = -1;
    await_event(p.server, POLLIN);
    assert_client(p, geteuid(), PEER_USER_UNKNOWN);
}

TEST(a_client_that_resets_before_or_during_the_query_is_unknown)
{
    struct pair p = connect_own();
    reset_client(&p);
    assert_client(p, geteuid(), PEER_USER_UNKNOWN);
    p = connect_own();
    if (p.users.diag_fd >= 0) {
        reset_after_reply = &p;
        assert_int_equal(peer_users_classify(&p.users, p.server), PEER_USER_UNKNOWN);
    }
    close_pair(&p);
}

/* Tests of how many queries a burst of dials sends to one epmd. The test itself plays that epmd. */
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "support/check.h"
#include "support/net/link.h"
#include "support/net/party.h"

enum { DIALS = 40 };

static struct party dialler;
static int epmd;

/* Dials n0 to n39, and waits until every dial has asked for its port. */
static void dial_all(void)
{
    uint16_t port;
    char name[32];
    epmd = link_listen(&port);
    party_start(&dialler, "a@127.0.0.1",
                &(struct net_options){.epmd_port = port, .unregistered = true, .listen = "127.0.0.1"});
    for (int i = 0; i < DIALS; i++) {
        snprintf(name, sizeof name, "n%d@127.0.0.1", i);
        assert_int_equal(net_dial(dialler.net, name), MESH_OK);
    }
    for (const uint64_t until_ms = party_now_ms() + PARTY_TIMEOUT_MS; party_stats(&dialler).dialled < DIALS;)
        assert_true(poll(NULL, 0, 1) == 0 && party_now_ms() < until_ms);
}

/* Answers a request for all names with `listing`, and denies all others, until every dial has ended. Returns the number
 * of queries. */
static int serve(const char *listing)
{
    int queries = 0;
    const uint64_t until_ms = party_now_ms() + PARTY_TIMEOUT_MS;
    while (party_count(&dialler, &dialler.failures) + party_count(&dialler, &dialler.ups) < DIALS) {
        uint8_t request[64] = {0};
        assert_true(party_now_ms() < until_ms);
        if (poll(&(struct pollfd){epmd, POLLIN, 0}, 1, 1) != 1)
            continue;
        const int fd = accept(epmd, NULL, NULL);
        assert_true(fd >= 0 && read(fd, request, sizeof request) >= 3);
        const char *reply = request[2] == 'n' ? listing : "w\1";
        assert_int_equal(send(fd, reply, strlen(reply), MSG_NOSIGNAL), strlen(reply));
        close(fd);
        queries++;
    }
    return queries;
}

static void stop(void)
{
    party_stop(&dialler);
    close(epmd);
}

TEST(dials_to_one_host_share_a_query)
{
    struct party peer;
    char listing[4096] = "port"; /* The first four bytes stand for epmd's own port, and may be anything. */
    party_start(&peer, "n9@127.0.0.1", &(struct net_options){.no_epmd = true, .listen = "127.0.0.1"});
    const uint16_t closed = free_port();
    for (int i = 0; i < DIALS; i++)
        snprintf(listing + strlen(listing), sizeof listing - strlen(listing), "name n%d at port %u\n", i,
                 i == 9 ? net_port(peer.net) : closed);
    dial_all();
    assert_int_equal(serve(listing), 3); /* The first two dials make their own queries, and the rest share one. */
    assert_int_equal(party_count(&dialler, &dialler.ups), 1);
    stop();
    party_stop(&peer);
}

TEST(a_node_that_the_listing_lacks_or_has_twice_is_looked_up)
{
    dial_all();
    assert_int_equal(serve("portname n9 at port 1\nname n9 at port 2\n"), DIALS + 1);
    assert_int_equal(party_reason(&dialler).why, NET_UNKNOWN);
    stop();
}

TEST(all_dials_fail_with_their_listing)
{
    dial_all();
    assert_int_equal(shutdown(epmd, SHUT_RD), 0); /* This resets the waiting connections, and refuses further ones. */
    party_await(&dialler, &dialler.failures, DIALS);
    assert_int_equal(party_reason(&dialler).why, NET_HOST);
    stop();
}

TEST(a_stop_ends_the_wait_for_a_listing)
{
    dial_all();
    stop();
}

/* The queue of connections whose TLS handshake has yet to begin. Runs on worker 0.
 *
 * A key exchange takes milliseconds of CPU time. If a node with little CPU time served many at once, it would fall
 * silent on its links, and all of the handshakes would time out together and be repeated. So one handshake begins in
 * each turn of the loop, and the links and the handshakes in progress are served in between.
 *
 * The latest connection goes first, because it has the most time left to finish. Under overload the oldest ones then
 * time out before they have cost anything. */
#include <assert.h>

#include "base/util/container_of.h"
#include "net/distribution/net_io.h"

static void turn_on_idle(uv_idle_t *idle)
{
    struct net *net = idle->data;
    if (list_is_empty(&net->turns)) {
        uv_idle_stop(idle);
        return;
    }
    struct attempt *s = container_of(net->turns.prev, struct attempt, in_turns);
    assert(s->stage == ATTEMPT_AWAITS_TURN);
    list_unlink(&s->in_turns);
    s->stage = ATTEMPT_HANDSHAKE;
    attempt_take_turn(s);
}

void turn_await(struct attempt *s)
{
    struct net *net = s->net;
    assert(s->polls && s->channel.tls != NULL);
    s->stage = ATTEMPT_AWAITS_TURN;
    uv_poll_stop(&s->poll);
    list_append(&net->turns, &s->in_turns);
    uv_idle_start(&net->turn_idle, turn_on_idle);
}

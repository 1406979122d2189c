/* Table of peer nodes and their connections. It is small and rarely searched, so it is an unsorted array. */
#include "net/distribution/peers.h"

#include <assert.h>
#include <stdlib.h>

#include "base/util/array.h"
#include "base/util/bytes.h"

enum {
    /* How long an incoming dial waits if a linked node has its name: two ticks, or half a starting node's wait. */
    PEERS_CLAIM_MS = 1500,
    PEERS_RESUME_MS = 250, /* the time that a running peer gets to resume a broken link */
};

static const struct peers_attempt peers_no_attempt = {0, 0};

void peers_init(struct peers *peers, mesh_bytes self, uint32_t half_open_max)
{
    assert(names_valid_node(self));
    *peers = (struct peers){.half_open_max = half_open_max ? half_open_max : PEERS_HALF_OPEN_MAX};
    memcpy(peers->self, self.data, self.len);
}

void peers_fini(struct peers *peers)
{
    free(peers->list);
    peers->list = NULL;
    peers->count = peers->cap = 0;
}

struct net_peer *peers_find(const struct peers *peers, mesh_bytes name)
{
    for (size_t i = 0; i < peers->count; i++)
        if (bytes_equal_text(name, peers->list[i].name))
            return &peers->list[i];
    return NULL;
}

/* Adds an entry for a new name. The number of connections bounds the number of entries. */
static struct net_peer *peers_add(struct peers *peers, mesh_bytes name)
{
    assert(names_valid_node(name));
    if (peers->count == peers->cap)
        ARRAY_MUST_GROW(peers->list, peers->cap, 8);
    struct net_peer *p = &peers->list[peers->count++];
    *p = (struct net_peer){.up = 0};
    memcpy(p->name, name.data, name.len);
    return p;
}

bool peers_outstanding(const struct peers *peers, uint32_t challenge)
{
    for (size_t i = 0; i < peers->count; i++) {
        const struct net_peer *p = &peers->list[i];
        if ((p->out.conn && p->out.challenge == challenge) || (p->in.conn && p->in.challenge == challenge))
            return true;
    }
    return false;
}

enum peers_answer peers_dial(struct peers *peers, mesh_bytes name, uint64_t conn, uint32_t challenge)
{
    assert(conn != 0);
    if (bytes_equal_text(name, peers->self))
        return PEERS_IS_SELF;
    struct net_peer *p = peers_find(peers, name);
    if (p)
        return p->up ? PEERS_IS_UP : PEERS_IS_PENDING;
    if (!peers_admit(peers))
        return PEERS_FULL;
    peers_add(peers, name)->out = (struct peers_attempt){conn, challenge};
    return PEERS_GO;
}

enum peers_answer peers_redial(struct peers *peers, mesh_bytes name, uint64_t conn, uint32_t challenge)
{
    struct net_peer *p = peers_find(peers, name);
    assert(conn != 0 && p != NULL && p->up != 0);
    if (p->out.conn || p->in.conn)
        return PEERS_IS_PENDING;
    p->out = (struct peers_attempt){conn, challenge};
    return PEERS_GO;
}

bool peers_admit(struct peers *peers)
{
    if (peers->half_open >= peers->half_open_max)
        return false;
    peers->half_open++;
    return true;
}

enum handshake_status peers_accept(struct peers *peers, mesh_bytes name, uint64_t conn, uint32_t challenge,
                                   bool out_unconnected, uint64_t *abort)
{
    assert(conn != 0);
    *abort = 0;
    int order = bytes_compare(mesh_str(peers->self), name); /* bytewise, the order that every Erlang node uses */
    if (order == 0)
        return HANDSHAKE_NOT_ALLOWED;
    struct net_peer *p = peers_find(peers, name);
    assert(!p || p->out.conn == 0 || p->in.conn == 0);
    enum handshake_status status = HANDSHAKE_OK;
    if (!p) {
        p = peers_add(peers, name);
    } else if (p->out.conn) {
        if (order > 0 && !out_unconnected)
            return HANDSHAKE_NOK;
        *abort = p->out.conn;
        p->out = peers_no_attempt;
        status = HANDSHAKE_OK_SIMULTANEOUS;
    } else {
        *abort = p->in.conn;
        status = p->up ? HANDSHAKE_ALIVE : HANDSHAKE_OK;
    }
    p->in = (struct peers_attempt){conn, challenge};
    return status;
}

enum peers_verdict peers_judge_claim(const struct peers_claim *claim)
{
    /* An established node replaces a linked node that its own peers refuse. The linked one is then the duplicate: it
     * took the name while the original was away, or it dialled first. */
    if (claim->holder == HANDSHAKE_OUTCAST && claim->serving_state == HANDSHAKE_ESTABLISHED)
        return PEERS_REPLACE;
    /* A broken link is replaced after a short wait. Waiting for a refused redial could take for ever, since a killed
     * peer's address may be gone or unreachable. */
    if (claim->broken)
        return !claim->behind_relay && claim->broken_ms >= PEERS_RESUME_MS ? PEERS_REPLACE : PEERS_WAIT;
    const uint32_t half_ms = claim->silence_limit_ms / 2, wait_ms = half_ms < PEERS_CLAIM_MS ? half_ms : PEERS_CLAIM_MS;
    return claim->waited_ms >= wait_ms && claim->silent_ms < wait_ms ? PEERS_TWIN : PEERS_WAIT;
}

bool peers_is_current(const struct peers *peers, mesh_bytes name, uint64_t conn)
{
    const struct net_peer *p = peers_find(peers, name);
    return p && p->out.conn == conn;
}

bool peers_authenticated(const struct peers *peers, mesh_bytes name, uint64_t conn, uint64_t *old)
{
    const struct net_peer *p = peers_find(peers, name);
    if (!p || (p->out.conn != conn && p->in.conn != conn))
        return false;
    *old = p->up;
    return true;
}

void peers_set_up(struct peers *peers, mesh_bytes name, uint64_t conn)
{
    struct net_peer *p = peers_find(peers, name);
    assert(p && p->up == 0 && (p->out.conn == conn || p->in.conn == conn));
    assert(peers->half_open > 0);
    p->out = peers_no_attempt; /* conn is either `out` or `in`, and the other is already empty */
    p->in = peers_no_attempt;
    p->up = conn;
    peers->half_open--;
}

bool peers_closed(struct peers *peers, mesh_bytes name, uint64_t conn)
{
    struct net_peer *p = peers_find(peers, name);
    bool was_up = p && p->up == conn;
    if (was_up) {
        p->up = 0;
    } else {
        assert(peers->half_open > 0);
        peers->half_open--;
    }
    if (p && p->out.conn == conn)
        p->out = peers_no_attempt;
    if (p && p->in.conn == conn)
        p->in = peers_no_attempt;
    if (p && p->out.conn == 0 && p->in.conn == 0 && p->up == 0)
        *p = peers->list[--peers->count];
    return was_up;
}

/* The proof that this node and one peer use the same database: each reads a stamp that the other has just written.
 *
 * A stored identity cannot distinguish a database from its dump, template or promoted standby, which contain all that
 * was written before the copy. One direction is not enough either, since a logical replica receives the original's
 * writes.
 *
 *    this node                           peer
 *    writes its stamp A
 *                       prove A   ->     reads the stamps, and writes its stamp B in the same compare-and-swap
 *                    <- proof B, saw
 *    reads the stamps
 *
 * A peer that cannot write does not answer, so a database that is down or read-only refutes nothing. A result lasts
 * until either node has a new session or their link ends. One access to the database is in progress at a time, and
 * serves all peers that wait for one. proof_state.c decides which proofs are needed. */
#include <assert.h>

#include "cluster/shards/state.h"

enum {
    STAMPS_MISSES = 2,       /* failed proofs until the databases count as different; one may mean a deleted row */
    STAMPS_REPEAT_MS = 1000, /* the retry delay once the databases count as different; each failure adds this much */
    STAMPS_REPEAT_TIMES = 3, /* the delay between proofs grows to at most this multiple of STAMPS_REPEAT_MS */
    STAMPS_RETRY_MS = 100,   /* the delay after a failed database access; each further failure adds this much */
    STAMPS_RETRY_TIMES = 10,
    STAMPS_STALL_MS = 3000,     /* a node is stalled after this long without an answer from its database */
    STAMPS_OVERDUE_MS = 4000,   /* a peer is stalled after this long without a `proof`; it may be frozen */
    STAMPS_TROUBLED_MS = 10000, /* the least time between two writes that only check the connection */
};

static void stamps_touch(struct cluster *c)
{
    c->proofs.stamps_changed = true;
    c->dirty = true;
}

/* Returns whether the stamp in the database is at least the one that the peer announced. Stamps are counters that start
 * at a random number. */
static bool stamps_is_fresh(uint64_t stored, uint64_t announced)
{
    return stored != 0 && stored - announced <= UINT32_MAX;
}

static void stamps_set_stalled(struct cluster *c, bool stalled)
{
    struct member_proof *own = &c->members[SELF].proof;
    if (stalled == ((own->trouble & TROUBLE_STALLED) != 0))
        return;
    own->trouble ^= TROUBLE_STALLED;
    capabilities_announce_own(c);
}

/* ---- sessions ---- */

static void stamps_forget_result(struct member_proof *p)
{
    p->result = STAMPS_UNKNOWN;
    p->misses = 0;
    p->retry_ms = 0;
}

static void stamps_begin_session(struct cluster *c)
{
    c->proofs.outdated = c->proofs.busy;
    c->proofs.has_written = false;
    c->proofs.retry_ms = 0;
    for (uint16_t slot = 1; slot < c->member_count; slot++) {
        struct member_proof *p = &c->members[slot].proof;
        stamps_forget_result(p);
        p->ask = ASK_NONE;
        p->reply = p->reply != REPLY_NONE ? REPLY_WANTED : REPLY_NONE;
    }
    stamps_touch(c);
    proof_state_reconnected(c);
}

void cluster_store_connected(struct cluster *c, uint64_t session, enum cluster_database database)
{
    struct member_proof *own = &c->members[SELF].proof;
    const uint64_t before = own->session;
    assert(session != 0);
    if (session == before)
        return;
    own->session = session;
    own->trouble |= database == CLUSTER_WENT_BACK ? TROUBLE_WENT_BACK : 0;
    c->proofs.is_replaced |= database != CLUSTER_CONTINUED;
    if (before == 0)
        c->proofs.stamp = (session ^ c->members[SELF].identity) >> 1; /* first stamp; halved, so it never wraps to 0 */
    else
        stamps_begin_session(c);
    capabilities_announce_own(c);
}

void stamps_write(struct cluster *c)
{
    c->proofs.must_write = true;
    stamps_touch(c);
}

void stamps_check_access(struct cluster *c)
{
    if (c->members[SELF].proof.session == 0 || c->peers.ready == 0 || c->now_ms < c->proofs.troubled_ms)
        return;
    c->proofs.troubled_ms = c->now_ms + STAMPS_TROUBLED_MS;
    stamps_write(c);
}

void stamps_put_session(const struct cluster *c, struct writer *w)
{
    const struct member_proof *own = &c->members[SELF].proof;
    if (own->session == 0)
        return;
    writer_number(w, F_SESSION, own->session);
    writer_number(w, F_TROUBLE, own->trouble);
}

/* Records a peer's database connection. If the peer can no longer write, this node tests its own connection at once.
 * Otherwise an idle node would notice a failover only when a peer needs its proof, which doubles that peer's wait. */
void stamps_receive_session(struct cluster *c, uint16_t slot, const struct cluster_message *m)
{
    struct member_proof *p = &c->members[slot].proof;
    const uint8_t trouble = (uint8_t)(message_number(m, F_TROUBLE) & (TROUBLE_STALLED | TROUBLE_WENT_BACK));
    if (trouble & ~p->trouble & TROUBLE_STALLED)
        stamps_check_access(c);
    p->trouble = trouble;
    if (message_number(m, F_SESSION) == p->session)
        return;
    p->session = message_number(m, F_SESSION);
    stamps_forget_result(p);
    if (p->ask == ASK_ANSWERED || p->ask == ASK_READING)
        p->ask = ASK_NONE;
}

/* ---- requests and answers ---- */

enum stamps_result stamps_result_of(const struct cluster *c, uint16_t slot)
{
    const struct member_proof *p = &c->members[slot].proof;
    return p->session == c->members[SELF].proof.session ? STAMPS_SAME : p->result;
}

bool stamps_is_stalled(const struct cluster *c, uint16_t slot)
{
    const struct member_proof *p = &c->members[slot].proof;
    return (p->trouble & TROUBLE_STALLED) != 0 || (p->overdue_ms != 0 && p->overdue_ms <= c->now_ms);
}

void stamps_request(struct cluster *c, uint16_t slot)
{
    struct member_proof *p = &c->members[slot].proof;
    assert(is_ready(c, slot));
    if (p->ask != ASK_NONE || c->now_ms < p->retry_ms || stamps_result_of(c, slot) == STAMPS_SAME)
        return;
    p->ask = ASK_WANTED;
    stamps_touch(c);
}

static void stamps_send_prove(struct cluster *c, uint16_t slot, uint64_t stamp)
{
    struct writer w;
    writer_begin(&w, MESSAGE_VERSION, OP_PROVE);
    writer_number(&w, F_STAMP, stamp);
    action_send(c, slot, &w);
}

/* The peer answers only its latest request, so this one must not replace an open one. The request carries the stamp 0,
 * which is never written, so the answer cannot complete a proof. */
bool stamps_request_write(struct cluster *c, uint16_t slot)
{
    assert(is_ready(c, slot));
    if (c->members[slot].proof.ask == ASK_SENT)
        return false;
    stamps_send_prove(c, slot, 0);
    return true;
}

int stamps_receive_prove(struct cluster *c, uint16_t slot, const struct cluster_message *m)
{
    struct member_proof *p = &c->members[slot].proof;
    if (c->members[SELF].proof.session == 0)
        return MESH_OK;
    p->request = message_number(m, F_STAMP);
    p->reply = REPLY_WANTED; /* needs a new database access: one in progress may miss this stamp */
    stamps_touch(c);
    return MESH_OK;
}

int stamps_receive_proof(struct cluster *c, uint16_t slot, const struct cluster_message *m)
{
    struct member_proof *p = &c->members[slot].proof;
    const bool answers = p->ask == ASK_SENT && message_number(m, F_NONCE) == p->asked;
    outage_note_proof(c, slot);
    if (stamps_is_stalled(c, slot))
        proof_state_touch(c);
    p->overdue_ms = p->ask == ASK_SENT && !answers ? c->now_ms + STAMPS_OVERDUE_MS : 0;
    if (!answers)
        return MESH_OK;
    p->answer = message_number(m, F_STAMP);
    p->answer_saw = message_number(m, F_SAW) == 1;
    p->ask = ASK_ANSWERED;
    stamps_touch(c);
    return MESH_OK;
}

static void stamps_send(struct cluster *c, uint16_t slot)
{
    struct member_proof *p = &c->members[slot].proof;
    struct writer w;
    if (p->ask == ASK_SENDING) {
        p->ask = ASK_SENT;
        p->asked = c->proofs.stamp;
        p->overdue_ms = p->overdue_ms != 0 ? p->overdue_ms : c->now_ms + STAMPS_OVERDUE_MS;
        stamps_send_prove(c, slot, p->asked);
    }
    if (p->reply == REPLY_SENDING) {
        p->reply = REPLY_NONE;
        writer_begin(&w, MESSAGE_VERSION, OP_PROOF);
        writer_number(&w, F_NONCE, p->request);
        writer_number(&w, F_STAMP, c->proofs.stamp);
        writer_number(&w, F_SAW, p->request_saw);
        action_send(c, slot, &w);
    }
}

/* ---- the database ---- */

static void stamps_conclude(struct cluster *c, struct member_proof *p, bool same)
{
    p->ask = ASK_NONE;
    if (same)
        p->misses = 0;
    else if (p->misses < STAMPS_MISSES - 1 + STAMPS_REPEAT_TIMES)
        p->misses++;
    if (same || p->misses >= STAMPS_MISSES)
        p->result = same ? STAMPS_SAME : STAMPS_DIFFERENT;
    if (p->misses >= STAMPS_MISSES)
        p->retry_ms = c->now_ms + (uint64_t)STAMPS_REPEAT_MS * (p->misses - STAMPS_MISSES + 1U);
}

/* Advances a peer's proofs after a database access. `stored` is the peer's stamp in the database, or 0. */
static void stamps_advance(struct cluster *c, struct member_proof *p, uint64_t stored)
{
    if (p->ask == ASK_WRITING)
        p->ask = ASK_SENDING;
    else if (p->ask == ASK_READING)
        stamps_conclude(c, p, p->answer_saw && stamps_is_fresh(stored, p->answer));
    if (p->reply == REPLY_WRITING) {
        p->request_saw = stamps_is_fresh(stored, p->request);
        p->reply = REPLY_SENDING;
    }
}

/* Ends the database access. Returns false if the node has reconnected meanwhile, which makes the result invalid. */
static bool stamps_end_access(struct cluster *c)
{
    const bool current = !c->proofs.outdated;
    assert(c->proofs.busy);
    c->proofs.busy = c->proofs.outdated = false;
    stamps_touch(c);
    return current;
}

void cluster_stamps_read(struct cluster *c, const struct cluster_stamp *stamps, size_t count)
{
    struct proofs *own = &c->proofs;
    if (!stamps_end_access(c)) {
        own->must_write = true;
        return;
    }
    for (size_t i = 0; i < count; i++) {
        const uint16_t slot = member_find(c, stamps[i].node);
        if (is_ready(c, slot))
            stamps_advance(c, &c->members[slot].proof, stamps[i].stamp);
    }
    for (uint16_t slot = 1; slot < c->member_count; slot++)
        stamps_advance(c, &c->members[slot].proof, 0); /* advances the peers that have no stamp in the database */
    if (own->writes) {
        own->has_written = true;
        own->must_write = false;
        outage_note_write(c);
    }
    if (!own->must_write) {
        own->failures = 0;
        own->stall_ms = 0;
        stamps_set_stalled(c, false);
    }
    proof_state_touch(c);
}

void cluster_stamps_failed(struct cluster *c)
{
    struct proofs *own = &c->proofs;
    own->must_write = true;
    if (!stamps_end_access(c))
        return;
    own->failures += own->failures < STAMPS_RETRY_TIMES;
    own->retry_ms = c->now_ms + (uint64_t)STAMPS_RETRY_MS * own->failures;
}

/* Starts one database access for all proofs that need one, including those whose last access has failed. */
static void stamps_begin_access(struct cluster *c)
{
    struct proofs *own = &c->proofs;
    bool reads = false;
    assert(!own->busy && !own->outdated);
    own->writes = own->must_write;
    for (uint16_t slot = 1; slot < c->member_count; slot++) {
        struct member_proof *p = &c->members[slot].proof;
        p->ask = p->ask == ASK_WANTED ? ASK_WRITING : p->ask == ASK_ANSWERED ? ASK_READING : p->ask;
        p->reply = p->reply == REPLY_WANTED ? REPLY_WRITING : p->reply;
        own->writes = own->writes || p->ask == ASK_WRITING || p->reply == REPLY_WRITING;
        reads = reads || p->ask == ASK_READING;
    }
    if (!reads && !own->writes)
        return;
    own->busy = true;
    own->stall_ms = own->stall_ms != 0 ? own->stall_ms : c->now_ms + STAMPS_STALL_MS;
    action_add(c, (struct cluster_action){.kind = CLUSTER_STAMP, .number = own->writes ? ++own->stamp : 0});
}

void stamps_run(struct cluster *c)
{
    struct proofs *own = &c->proofs;
    if (own->stamps_changed && !own->busy && c->now_ms >= own->retry_ms) {
        own->stamps_changed = false;
        for (uint16_t slot = 1; slot < c->member_count; slot++)
            stamps_send(c, slot);
        stamps_begin_access(c);
    } else if (own->stamps_changed && !own->busy) {
        wake_by(c, own->retry_ms);
    }
    if (own->stall_ms > c->now_ms)
        wake_by(c, own->stall_ms);
    else if (own->stall_ms != 0)
        stamps_set_stalled(c, true);
}

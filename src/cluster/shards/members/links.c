/* The comparison of this node's links with those of its peers.
 *
 * Rule 3: a node claims only when it is linked to all of its peers' peers. To avoid exchanging lists at every change,
 * it announces a digest: the sum of the identities (hashes of name and creation) of itself and its C peers. It requests
 * a list only if a digest stays different, and waits join_ms for each unlinked node on it before counting that node as
 * down. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/minmax.h"
#include "cluster/shards/state.h"

enum {
    ANNOUNCE_MS = 20,     /* the least time for which link changes are collected before they are announced */
    ANNOUNCE_PEER_MS = 8, /* while links keep changing, that time grows up to this many ms per peer */
    ANNOUNCE_MAX_MS = 640,
    CHECK_MS = 50,         /* how often `synced` is recomputed while a peer's links differ from ours */
    LIST_DELAY_MS = 100,   /* a peer's links may differ from ours this long before its list is requested */
    LIST_RETRY_MS = 500,   /* the least time between two requests for a peer's list */
    LIST_REQUESTS_MAX = 8, /* one check asks at most this many peers in a row for the same list of links */
    DIAL_DELAY_MS = 500,   /* the delay before dialling a peer's peer; OTP's `global` dials it too, but once */
    DIAL_EVERY_MS = 1000,
};

void members_init_links(struct cluster *c)
{
    c->links.digest = c->links.announced = c->members[SELF].identity;
    c->links.announce_ms = c->links.check_ms = UINT64_MAX;
    c->links.synced = true;
}

void members_fini_links(struct cluster *c)
{
    for (uint16_t slot = 0; slot < c->member_count; slot++)
        free(c->members[slot].links.missing);
    for (uint32_t i = 0; i < c->links.unlinked_count; i++)
        free(c->links.unlinked[i].name);
    free(c->links.unlinked);
    block_release(c->links.list);
}

/* ---- digests ---- */

/* Schedules a recount of the peers whose links differ from ours, after this node's links or peers have changed. */
static void members_recount(struct cluster *c)
{
    c->links.recount = true;
    c->links.check_ms = c->now_ms;
    c->dirty = true;
}

static void members_count_differing(struct cluster *c)
{
    c->links.recount = false;
    c->links.differing = 0;
    for (uint16_t slot = 1; slot < c->member_count; slot++) {
        struct member *m = &c->members[slot];
        if (!is_ready(c, slot))
            continue;
        bool differs = m->links.digest != c->links.digest;
        if (!differs)
            m->links.differs_ms = 0;
        else if (m->links.differs_ms == 0)
            m->links.differs_ms = c->now_ms;
        c->links.differing += differs;
    }
}

static uint64_t members_longest_batch_ms(const struct cluster *c)
{
    return max_u64(ANNOUNCE_MS,
                   min_u64((uint64_t)ANNOUNCE_PEER_MS * (c->peers.open + c->peers.ready), ANNOUNCE_MAX_MS));
}

/* Returns the delay of the last announcement of link changes if it was recent, otherwise 0. "Recent" means within twice
 * the longest delay, since a large cluster is slow to process one announcement per node. */
static uint64_t members_churn_ms(const struct cluster *c)
{
    return c->now_ms < c->links.announced_ms + 2 * members_longest_batch_ms(c) ? c->links.batch_ms : 0;
}

/* Returns how long to collect link changes before announcing them. The delay quadruples while links keep changing,
 * because N starting nodes would otherwise send N^3 updates. */
static uint32_t members_batch_ms(const struct cluster *c)
{
    return (uint32_t)max_u64(ANNOUNCE_MS, min_u64(4 * members_churn_ms(c), members_longest_batch_ms(c)));
}

static void members_schedule_announce(struct cluster *c)
{
    if (c->links.announce_ms != UINT64_MAX)
        return;
    c->links.batch_ms = members_batch_ms(c);
    c->links.announce_ms = c->now_ms + c->links.batch_ms;
}

void members_announce(struct cluster *c)
{
    c->links.announced = 0;
    members_schedule_announce(c);
    c->dirty = true;
}

void members_links_changed(struct cluster *c, uint64_t by)
{
    c->links.digest += by;
    c->links.changed_ms = c->links.topology_ms = c->now_ms;
    members_schedule_announce(c);
    members_recount(c);
}

void members_set_first_digest(struct cluster *c, uint16_t slot, uint64_t digest)
{
    c->members[slot].links.digest = digest;
    c->members[slot].links.digest_ms = c->now_ms;
    members_recount(c);
}

void members_set_digest(struct cluster *c, uint16_t slot, uint64_t digest)
{
    struct member *m = &c->members[slot];
    assert(is_ready(c, slot));
    bool differed = m->links.digest != c->links.digest, differs = digest != c->links.digest;
    if (digest != m->links.digest)
        m->links.digest_ms = c->links.topology_ms = c->now_ms;
    m->links.digest = digest;
    if (c->links.recount)
        return;
    c->links.differing += (uint32_t)differs - (uint32_t)differed;
    m->links.differs_ms = differs ? c->now_ms : 0;
    if (differed != differs) {
        if (c->links.differing == 0 || (differs && c->links.check_ms == UINT64_MAX))
            c->links.check_ms = c->now_ms;
        c->dirty = c->dirty || c->links.check_ms <= c->now_ms;
    }
}

static void members_send_digest(struct cluster *c, uint16_t slot, bool ask)
{
    struct writer w;
    writer_begin(&w, MESSAGE_VERSION, OP_LINKS);
    writer_number(&w, F_DIGEST, c->links.digest);
    writer_number(&w, F_CLOCK, cluster_clock(c));
    origin_put(c, &w, &c->origins.own);
    if (c->partition.lost > 0)
        writer_number(&w, F_LOST, c->partition.lost);
    if (ask)
        writer_number(&w, F_ASK, 1);
    if (c->boot.in_doubt)
        writer_number(&w, F_DOUBT, 1);
    action_send(c, slot, &w);
}

/* Encodes the `list` message: the names and creations of all linked C nodes. */
static struct block *members_encode_list(const struct cluster *c)
{
    struct writer w;
    writer_begin(&w, MESSAGE_VERSION, OP_LIST);
    writer_number(&w, F_DIGEST, c->links.digest);
    for (uint16_t slot = 1; slot < c->member_count; slot++) {
        if (!linked(c, slot) || c->members[slot].kind != CLUSTER_C)
            continue;
        writer_item(&w, F_NODES, 2);
        writer_must(mesh_put_binary(&w.buf, member_name(c, slot)));
        writer_must(mesh_put_uint(&w.buf, c->members[slot].creation));
    }
    writer_end_list(&w, F_NODES);
    return action_message(&w);
}

static void members_send_list(struct cluster *c, uint16_t to)
{
    if (c->links.list == NULL || c->links.list_digest != c->links.digest) {
        block_release(c->links.list);
        c->links.list = members_encode_list(c);
        c->links.list_digest = c->links.digest;
    }
    action_send_block(c, to, block_hold(c->links.list));
}

int members_receive_links(struct cluster *c, uint16_t slot, const struct cluster_message *m)
{
    members_set_digest(c, slot, message_number(m, F_DIGEST));
    origin_receive(c, slot, m);
    boot_receive_doubt(c, slot, message_number(m, F_DOUBT) == 1);
    if (message_number(m, F_ASK) == 1)
        members_send_list(c, slot);
    return MESH_OK;
}

/* ---- unlinked nodes ---- */

const struct unlinked_node *members_find_unlinked(const struct cluster *c, uint64_t identity)
{
    for (uint32_t i = 0; i < c->links.unlinked_count; i++)
        if (c->links.unlinked[i].identity == identity)
            return &c->links.unlinked[i];
    return NULL;
}

static void members_add_unlinked(struct cluster *c, uint64_t hash, uint64_t identity, mesh_bytes name,
                                 uint32_t creation)
{
    if (members_find_unlinked(c, identity) != NULL || c->links.unlinked_count == CLUSTER_MEMBERS_MAX)
        return;
    if (c->links.unlinked == NULL)
        c->links.unlinked = must_calloc(CLUSTER_MEMBERS_MAX, sizeof *c->links.unlinked);
    c->links.unlinked[c->links.unlinked_count++] = (struct unlinked_node){
        hash, identity, must_copy(name.data, name.len), creation, c->now_ms, c->now_ms + DIAL_DELAY_MS, false};
}

/* Forgets the unlinked nodes that are linked by now, or that no peer lists any more. An outdated list counts
 * until the next one arrives; otherwise every change of a peer's links would restart the waits for these nodes. */
static void members_prune_unlinked(struct cluster *c)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < c->links.unlinked_count; i++) {
        bool named = false;
        for (uint16_t slot = 1; slot < c->member_count && !named; slot++) {
            const struct member *m = &c->members[slot];
            for (uint32_t j = 0; is_ready(c, slot) && m->links.digest != c->links.digest && j < m->links.missing_count;
                 j++)
                named = named || m->links.missing[j] == c->links.unlinked[i].identity;
        }
        if (named && !members_is_linked(c, c->links.unlinked[i].name_hash, c->links.unlinked[i].identity))
            c->links.unlinked[kept++] = c->links.unlinked[i];
        else
            free(c->links.unlinked[i].name);
    }
    c->links.unlinked_count = kept;
}

int members_receive_list(struct cluster *c, uint16_t slot, const struct cluster_message *msg)
{
    struct member *m = &c->members[slot];
    struct items it = message_items(msg, F_NODES);
    uint32_t count = 0, arity;
    int error = MESH_OK;
    if (it.remaining > CLUSTER_MEMBERS_MAX)
        return MESH_EBADTERM;
    uint64_t *missing = must_calloc(it.remaining + 1, sizeof *missing);
    while (message_items_next(&it, 2, &arity, &error)) {
        mesh_bytes name = items_bytes(&it, &error);
        uint32_t creation = (uint32_t)items_number(&it, UINT32_MAX, &error);
        items_close(&it, arity, 2, &error);
        if (error || name.len == 0 || name.len > RING_NAME_MAX_BYTES) {
            free(missing);
            return MESH_EBADTERM;
        }
        const uint64_t hash = members_hash_name(name), identity = members_identity_of(hash, creation);
        if (!members_is_linked(c, hash, identity)) {
            missing[count++] = identity;
            members_add_unlinked(c, hash, identity, name, creation);
        }
    }
    free(m->links.missing);
    m->links.missing = missing;
    m->links.missing_count = count;
    m->links.listed = message_number(msg, F_DIGEST);
    m->links.relist = false;
    members_set_digest(c, slot, m->links.listed);
    c->links.check_ms = c->now_ms;
    c->dirty = true;
    return error;
}

void members_forget_list(struct cluster *c, uint16_t peer)
{
    struct member *m = &c->members[peer];
    assert(m->link == LINK_DOWN);
    free(m->links.missing);
    m->links.missing = NULL;
    m->links.missing_count = 0;
    for (uint16_t slot = 1; m->kind == CLUSTER_C && slot < c->member_count; slot++)
        c->members[slot].links.relist = true;
}

void members_extend_timeouts(struct cluster *c, uint64_t gap_ms)
{
    for (uint32_t i = 0; i < c->links.unlinked_count; i++)
        c->links.unlinked[i].since_ms += gap_ms;
}

/* ---- being linked to all of the peers' peers (rule 3) ---- */

/* Copies the list of links from another peer with the same digest (hash of links), which saves a request. */
static bool members_copy_list(struct cluster *c, struct member *m)
{
    for (uint16_t slot = 1; slot < c->member_count; slot++) {
        const struct member *other = &c->members[slot];
        if (other == m || !is_ready(c, slot) || other->links.listed != m->links.digest ||
            other->links.digest != m->links.digest)
            continue;
        free(m->links.missing);
        m->links.missing = must_calloc(other->links.missing_count + 1, sizeof *m->links.missing);
        memcpy(m->links.missing, other->links.missing, other->links.missing_count * sizeof *m->links.missing);
        m->links.missing_count = other->links.missing_count;
        m->links.listed = m->links.digest;
        m->links.relist = other->links.relist;
        return true;
    }
    return false;
}

/* Counts how many peers in a row one check has asked for their list of links, among those with this digest. */
struct member_requests {
    uint64_t digest;
    uint32_t count;
};

/* Asks a peer for its list of links, unless enough peers with the same links were just asked. The next check then asks
 * other peers. */
static void members_request_list(struct cluster *c, uint16_t slot, struct member_requests *requested)
{
    struct member *m = &c->members[slot];
    if (m->links.requested_ms != 0 && c->now_ms < m->links.requested_ms + LIST_RETRY_MS)
        return;
    if (requested->digest != m->links.digest)
        *requested = (struct member_requests){m->links.digest, 0};
    if (requested->count == LIST_REQUESTS_MAX)
        return;
    requested->count++;
    m->links.requested_ms = c->now_ms;
    members_send_digest(c, slot, true);
}

/* Returns whether this node is linked to all of a peer's peers, or has waited join_ms for them. */
static bool members_is_synced_with(struct cluster *c, uint16_t slot, struct member_requests *requested)
{
    struct member *m = &c->members[slot];
    if (m->links.digest == c->links.digest)
        return true;
    /* Most differences are brief, and while this node gains links, nearly all peers differ from it and from each other.
     * N starting nodes would otherwise keep sending N^2 lists of N names. New links add at most join_ms. */
    const uint64_t since_ms =
        max_u64(m->links.differs_ms, min_u64(c->peers.last_link_ms, m->links.differs_ms + c->config.join_ms));
    if (m->links.listed != m->links.digest && c->now_ms < since_ms + LIST_DELAY_MS + 2 * members_churn_ms(c))
        return false;
    if (m->links.listed != m->links.digest && !members_copy_list(c, m)) {
        members_request_list(c, slot, requested);
        return false;
    }
    if (m->links.relist)
        members_request_list(c, slot, requested);
    for (uint32_t i = 0; i < m->links.missing_count; i++) {
        const struct unlinked_node *s = members_find_unlinked(c, m->links.missing[i]);
        if (s != NULL && c->now_ms < s->since_ms + c->config.join_ms &&
            !members_is_linked(c, s->name_hash, s->identity))
            return false;
    }
    return true;
}

static void members_report_unlinked(struct cluster *c)
{
    for (uint32_t i = 0; i < c->links.unlinked_count; i++) {
        struct unlinked_node *s = &c->links.unlinked[i];
        if (c->now_ms >= s->dial_ms) {
            s->dial_ms = c->now_ms + DIAL_EVERY_MS;
            action_add(c,
                       (struct cluster_action){.kind = CLUSTER_DIAL, .number = s->creation, .text = mesh_str(s->name)});
        }
        if (c->now_ms < s->since_ms + c->config.join_ms)
            continue;
        partition_assume(c);
        if (!s->reported)
            action_note(c, CLUSTER_NOTE_UNREACHABLE, 0, NULL, 0, s->name);
        s->reported = true;
    }
}

static void members_check_synced(struct cluster *c)
{
    struct member_requests requested = {0, 0};
    bool synced = c->peers.open == 0;
    if (c->links.recount)
        members_count_differing(c);
    if (c->links.differing > 0 || c->links.unlinked_count > 0)
        members_prune_unlinked(c);
    for (uint16_t slot = 1; c->links.differing > 0 && slot < c->member_count; slot++)
        if (is_ready(c, slot) && !members_is_synced_with(c, slot, &requested))
            synced = false;
    members_report_unlinked(c);
    synced = synced || rule_off(c, RULE_SYNCED);
    if (synced && !c->links.synced)
        plan_review_all(c);
    c->dirty = c->dirty || synced != c->links.synced;
    c->links.synced = synced;
    c->links.check_ms = c->links.differing > 0 ? c->now_ms + CHECK_MS : UINT64_MAX;
}

void members_run_links(struct cluster *c)
{
    if (c->links.announce_ms <= c->now_ms) {
        c->links.announce_ms = UINT64_MAX;
        c->links.announced_ms = c->now_ms;
        if (c->links.announced != c->links.digest) {
            c->links.announced = c->links.digest;
            members_send_digest(c, NO_MEMBER, false);
        }
    }
    if (c->links.check_ms <= c->now_ms)
        members_check_synced(c);
}

/* Cluster membership: the table of peers, and whether this node's links allow it to claim and serve.
 *
 * Rule 3: a node claims only when it is linked to all of its peers' peers. To avoid exchanging lists at every change,
 * it announces a digest: the sum of the identities (hashes of name and creation) of itself and its C peers. It requests
 * a list only if a digest stays different, and waits join_ms for each unlinked node on it before counting that node as
 * down.
 *
 * Flap damping: after two or more link failures within a minute, a member causes no rebalancing for a time that doubles
 * with each failure. A node learns of its own failures from its peers, since it may have been restarted.
 *
 * A node that was paused for suspect_ms probes all links before it serves again. The answers arrive behind all earlier
 * messages, such as claims on its shards. The pause does not count towards timeouts. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/bytes.h"
#include "base/util/log/limits.h"
#include "base/util/retry_policy.h"
#include "base/util/siphash.h"
#include "base/util/utf8.h"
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
    FLAP_MS = 60000, /* link failures older than this are forgotten */
    DAMPING_MAX_MS = 30000,
    INDEX_SIZE = 4096,
};

static const struct siphash_key member_no_key = {0, 0};

static uint64_t members_identity_of(uint64_t name_hash, uint32_t creation)
{
    const uint64_t both[2] = {name_hash, creation};
    uint64_t identity = siphash24(member_no_key, both, sizeof both);
    return identity != 0 ? identity : 1;
}

/* ---- slots ---- */

static uint16_t *members_index_cell(const struct cluster *c, mesh_bytes name, uint64_t hash)
{
    for (uint32_t i = (uint32_t)hash % INDEX_SIZE;; i = (i + 1) % INDEX_SIZE) {
        uint16_t slot = c->peers.index[i];
        if (slot == NO_MEMBER || (c->members[slot].name_hash == hash && bytes_compare(member_name(c, slot), name) == 0))
            return &c->peers.index[i];
    }
}

uint16_t member_find(const struct cluster *c, mesh_bytes name)
{
    return name.len == 0 ? NO_MEMBER : *members_index_cell(c, name, siphash24(member_no_key, name.data, name.len));
}

/* Rebuilds the hash table of member names, after a slot was reused for another node. */
static void members_reindex(struct cluster *c)
{
    memset(c->peers.index, 0xff, INDEX_SIZE * sizeof *c->peers.index);
    for (uint16_t slot = 0; slot < c->member_count; slot++)
        *members_index_cell(c, member_name(c, slot), c->members[slot].name_hash) = slot;
}

/* Frees and returns the slot that has been down longest, or NO_MEMBER if all are linked. */
static uint16_t members_reuse_slot(struct cluster *c)
{
    uint16_t oldest = NO_MEMBER;
    for (uint16_t slot = 1; slot < c->member_count; slot++)
        if (c->members[slot].link == LINK_DOWN &&
            (oldest == NO_MEMBER || c->members[slot].down_ms < c->members[oldest].down_ms))
            oldest = slot;
    if (oldest != NO_MEMBER) {
        c->partition.lost -= c->members[oldest].partition.lost;
        takers_forget(c, oldest);
        free(c->members[oldest].name);
        c->members[oldest] = (struct member){.name = NULL};
    }
    return oldest;
}

static uint16_t members_add_slot(struct cluster *c, mesh_bytes name)
{
    bool reused = c->member_count == CLUSTER_MEMBERS_MAX;
    uint16_t slot = reused ? members_reuse_slot(c) : c->member_count;
    if (slot == NO_MEMBER)
        return NO_MEMBER;
    struct member *m = &c->members[slot];
    m->name = must_copy(name.data, name.len);
    m->len = (uint32_t)name.len;
    m->name_hash = siphash24(member_no_key, name.data, name.len);
    if (reused) {
        members_reindex(c);
    } else {
        *members_index_cell(c, name, m->name_hash) = slot;
        c->member_count++;
    }
    return slot;
}

void members_init(struct cluster *c, mesh_bytes name, uint32_t creation)
{
    c->members = must_calloc(CLUSTER_MEMBERS_MAX, sizeof *c->members);
    c->peers.index = must_calloc(INDEX_SIZE, sizeof *c->peers.index);
    memset(c->peers.index, 0xff, INDEX_SIZE * sizeof *c->peers.index);
    members_add_slot(c, name);
    struct member *self = &c->members[SELF];
    self->creation = creation;
    self->identity = members_identity_of(self->name_hash, creation);
    c->links.digest = c->links.announced = self->identity;
    c->links.announce_ms = c->links.check_ms = UINT64_MAX;
    c->links.synced = true;
    origin_init(c);
}

void members_fini(struct cluster *c)
{
    for (uint16_t slot = 0; slot < c->member_count; slot++) {
        free(c->members[slot].name);
        free(c->members[slot].entries);
        free(c->members[slot].store);
        free(c->members[slot].links.missing);
    }
    for (uint32_t i = 0; i < c->links.unlinked_count; i++)
        free(c->links.unlinked[i].name);
    free(c->links.unlinked);
    block_release(c->links.list);
    free(c->members);
    free(c->peers.index);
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

static void members_links_changed(struct cluster *c, uint64_t by)
{
    c->links.digest += by;
    c->links.changed_ms = c->links.topology_ms = c->now_ms;
    members_schedule_announce(c);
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

/* Returns whether a node is linked. Uses the hash table: scanning all slots for each listed node would be quadratic. */
static bool members_is_linked(const struct cluster *c, uint64_t hash, uint64_t identity)
{
    for (uint32_t i = (uint32_t)hash % INDEX_SIZE; c->peers.index[i] != NO_MEMBER; i = (i + 1) % INDEX_SIZE) {
        const uint16_t slot = c->peers.index[i];
        if (c->members[slot].identity == identity)
            return slot == SELF || c->members[slot].link != LINK_DOWN;
    }
    return false;
}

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
        const uint64_t hash = siphash24(member_no_key, name.data, name.len),
                       identity = members_identity_of(hash, creation);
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

/* Estimates from the two wall clocks how long a message waited unread during this node's pause. */
static int64_t members_unread_ms(const struct cluster *c, uint64_t clock)
{
    const int64_t ms = (int64_t)(c->wall_ms - (clock >> 16));
    const int64_t pause_ms = (int64_t)c->pause.length_ms;
    if (clock == 0 || c->now_ms >= c->pause.resumed_ms + c->pause.length_ms || ms <= 0 || ms > 2 * pause_ms)
        return 0; /* the pause is long past, or the clocks are unknown or differ too much */
    return ms < pause_ms ? ms : pause_ms;
}

/* Estimates how much longer a message took than the link's fastest one. That is added to the ages that it reports. */
void members_update_delay(struct cluster *c, uint16_t slot, uint64_t sent_ms, uint64_t clock)
{
    struct member *m = &c->members[slot];
    const int64_t shift_ms = (int64_t)(c->now_ms - sent_ms);
    const int64_t unread_ms = members_unread_ms(c, clock);
    const bool fresh = clock != 0 && (uint64_t)unread_ms <= c->now_ms - c->pause.resumed_ms; /* sent after we resumed */
    /* An offset guessed from the wall clocks includes their skew, so a message sent after our pause replaces it. */
    if (m->delay.shift_ms == INT64_MAX || (m->delay.shift_guessed && fresh)) {
        m->delay.shift_guessed = !fresh && unread_ms > 0;
        m->delay.shift_ms = shift_ms - (m->delay.shift_guessed ? unread_ms : 0);
    }
    m->delay.shift_ms = shift_ms < m->delay.shift_ms ? shift_ms : m->delay.shift_ms;
    m->delay.late_ms = (uint64_t)(shift_ms - m->delay.shift_ms);
}

/* ---- links ---- */

static uint64_t members_damped_until(const struct cluster *c, uint64_t downs)
{
    const struct retry_policy damping = {.first_ms = c->config.quiet_ms, .max_ms = DAMPING_MAX_MS};
    return downs < 2 ? 0 : c->now_ms + min_u64(retry_delay_ms(&damping, min_u64(downs, 8), 0), DAMPING_MAX_MS);
}

/* A peer with neither a capability nor the policy `majority` is only a client, and does not count towards a majority.
 */
bool members_is_voter(const struct cluster *c, uint16_t slot)
{
    const struct member *m = &c->members[slot];
    return is_ready(c, slot) && (m->entry_count > 0 || m->backs);
}

uint32_t members_count_voters(const struct cluster *c)
{
    uint32_t count = 1;
    for (uint16_t slot = 1; slot < c->member_count; slot++)
        count += members_is_voter(c, slot);
    return count;
}

static void members_check_quorum(struct cluster *c)
{
    bool quorum = c->config.majority_of == 0 || 2 * members_count_voters(c) > c->config.majority_of;
    if (quorum == c->peers.quorum)
        return;
    c->peers.quorum = quorum;
    action_note(c, quorum ? CLUSTER_NOTE_QUORUM : CLUSTER_NOTE_QUORUM_LOST, 0, NULL, c->config.majority_of, "");
    plan_review_all(c);
    for (uint32_t i = 0; !quorum && i < c->capability_count; i++)
        busy_supersede(c, c->capabilities[i], NO_MEMBER);
}

/* Clears a member's state from its previous link, because another program or release may have taken the name. */
static void members_reset(struct member *m)
{
    assert(m->link == LINK_DOWN && m->entries == NULL && m->store == NULL && m->pieces == NULL && m->out.first == NULL);
    *m = (struct member){.name = m->name,
                         .len = m->len,
                         .name_hash = m->name_hash,
                         .downs = m->downs,
                         .down_ms = m->down_ms,
                         .partition.lost = m->partition.lost,
                         .delay.shift_ms = INT64_MAX};
}

int cluster_link_up(struct cluster *c, mesh_bytes name, uint32_t creation, enum cluster_kind kind, uint16_t *peer)
{
    size_t characters;
    if (name.len == 0 || name.len > RING_NAME_MAX_BYTES || !utf8_count(name.data, name.len, &characters))
        return MESH_EBADNAME;
    uint16_t slot = member_find(c, name);
    if (slot == SELF || (slot != NO_MEMBER && c->members[slot].link != LINK_DOWN))
        return MESH_EEXISTS;
    if (slot == NO_MEMBER)
        slot = members_add_slot(c, name);
    if (slot == NO_MEMBER)
        return limit_refuse(c->config.limits, LIMIT_NODES, MESH_ELIMIT);
    struct member *m = &c->members[slot];
    const bool returned = m->downs > 0 && m->creation == creation;
    members_reset(m);
    m->returned = returned;
    m->up_ms = c->now_ms;
    m->creation = creation;
    m->identity = members_identity_of(m->name_hash, creation);
    m->kind = kind;
    m->announces_ms = kind == CLUSTER_BEAM ? c->now_ms + c->config.claim_ms : 0;
    m->link = kind == CLUSTER_C ? LINK_OPEN : LINK_READY;
    m->damped_ms = c->now_ms - m->down_ms < FLAP_MS ? members_damped_until(c, m->downs) : 0;
    if (kind == CLUSTER_C) {
        c->peers.first_link_ms = c->peers.ever_linked ? c->peers.first_link_ms : c->now_ms;
        c->peers.last_link_ms = c->now_ms;
        c->peers.ever_linked = true;
        fencing_link_up(c);
        c->peers.open++;
        members_links_changed(c, m->identity);
        capabilities_send_hello(c, slot);
        claims_link_up(c, slot);
    }
    c->dirty = true;
    *peer = slot;
    return MESH_OK;
}

bool cluster_may_share_capability(const struct cluster *c, uint16_t peer)
{
    const struct member *m = &c->members[peer];
    for (uint32_t i = 0; m->kind == CLUSTER_C && i < m->entry_count; i++)
        if (capability_is_registered(m->entries[i].capability))
            return true;
    return m->link == LINK_OPEN;
}

bool cluster_peer_serves(const struct cluster *c, uint16_t peer)
{
    return c->members[peer].kind == CLUSTER_C && c->members[peer].entry_count > 0;
}

void cluster_link_down(struct cluster *c, uint16_t peer)
{
    struct member *m = &c->members[peer];
    if (!linked(c, peer))
        return;
    assert(m->kind != CLUSTER_C || (m->link == LINK_OPEN ? c->peers.open : c->peers.ready) > 0);
    partition_link_down(c, peer);
    takers_link_down(c, peer);
    if (m->kind == CLUSTER_C)
        *(m->link == LINK_OPEN ? &c->peers.open : &c->peers.ready) -= 1;
    m->link = LINK_DOWN;
    m->downs = c->now_ms - m->down_ms < FLAP_MS && m->downs > 0 ? m->downs + 1 : 1;
    m->down_ms = c->now_ms;
    free(m->links.missing);
    m->links.missing = NULL;
    m->links.missing_count = 0;
    if (m->probed) {
        assert(c->pause.suspect && c->pause.probes > 0);
        m->probed = false;
        c->pause.probes--;
    }
    capabilities_forget(c, peer);
    if (m->kind == CLUSTER_C) {
        for (uint16_t slot = 1; slot < c->member_count; slot++)
            c->members[slot].links.relist = true;
        backing_link_changed(c, peer);
        handoff_link_down(c, peer);
        grants_link_down(c, peer);
        claims_link_down(c, peer);
        heal_link_down(c, peer);
        members_links_changed(c, 0 - m->identity);
        members_check_quorum(c);
    } else if (m->kind == CLUSTER_BEAM) {
        grants_link_down(c, peer);
        yield_end_all(c);
    }
    c->dirty = true;
}

/* Marks a peer as ready, because its hello has arrived. */
void members_set_ready(struct cluster *c, uint16_t slot, uint32_t version, uint64_t digest, uint64_t downs)
{
    struct member *m = &c->members[slot];
    assert(m->link == LINK_OPEN && m->kind == CLUSTER_C && c->peers.open > 0);
    m->link = LINK_READY;
    m->version = version;
    c->peers.open--;
    c->peers.ready++;
    partition_peer_ready(c, slot);
    if (m->returned)
        takers_forget(c, slot);
    m->links.digest = digest;
    m->links.digest_ms = c->now_ms;
    backing_link_changed(c, slot);
    members_recount(c);
    struct member *self = &c->members[SELF];
    if (downs < FLAP_MS)
        self->damped_ms = max_u64(self->damped_ms, members_damped_until(c, downs));
    members_check_quorum(c);
}

/* ---- probes ---- */

static void members_send_probe(struct cluster *c, uint16_t slot, uint64_t ask, uint64_t nonce)
{
    struct writer w;
    writer_begin(&w, MESSAGE_VERSION, OP_PROBE);
    writer_number(&w, F_ASK, ask);
    writer_number(&w, F_NONCE, nonce);
    writer_number(&w, F_NOW, c->now_ms);
    action_send(c, slot, &w);
}

void members_suspect(struct cluster *c, uint64_t gap_ms)
{
    const bool was_suspect = c->pause.suspect;
    c->pause.suspect = true;
    c->pause.length_ms = gap_ms;
    c->pause.resumed_ms = c->now_ms;
    c->pause.nonce++;
    c->pause.probes = 0;
    c->pause.alone_ms = c->now_ms + c->config.boot_ms;
    for (uint16_t slot = 1; slot < c->member_count; slot++) {
        struct member *m = &c->members[slot];
        m->progress_ms += gap_ms;
        m->probed = linked(c, slot) && m->kind == CLUSTER_C;
        c->pause.probes += m->probed;
        if (m->probed)
            members_send_probe(c, slot, 1, c->pause.nonce);
    }
    for (uint32_t i = 0; i < c->links.unlinked_count; i++)
        c->links.unlinked[i].since_ms += gap_ms;
    claims_extend_timeouts(c, gap_ms);
    heal_extend_timeouts(c, gap_ms);
    c->dirty = true;
    c->pause.expected_peers = (uint32_t)max_u64(max_u64(c->pause.probes, c->config.discovery && c->peers.ever_linked),
                                                was_suspect ? c->pause.expected_peers : 0);
    if (c->pause.probes > 0 || c->config.discovery)
        action_note(c, CLUSTER_NOTE_SUSPECT, 0, NULL, gap_ms, "");
}

int members_receive_probe(struct cluster *c, uint16_t slot, const struct cluster_message *msg)
{
    struct member *m = &c->members[slot];
    if (message_number(msg, F_ASK) == 1) {
        members_send_probe(c, slot, 0, message_number(msg, F_NONCE));
    } else if (m->probed && message_number(msg, F_NONCE) == c->pause.nonce) {
        assert(c->pause.suspect && c->pause.probes > 0);
        m->probed = false;
        c->pause.probes--;
        c->dirty = true;
    }
    return MESH_OK;
}

static bool members_awaits_states(const struct cluster *c)
{
    for (uint32_t i = 0; i < c->capability_count; i++)
        if (heal_is_pending(c->capabilities[i]))
            return true;
    return false;
}

/* Lets the node serve again after a pause, once every peer has answered its probe or is down. A lost peer may have
 * taken this node's shards. So the node also waits up to boot_ms to regain its number of peers and to link to all of
 * their peers. It then waits for any snapshots that they have of its shards. */
static void members_check_suspect(struct cluster *c)
{
    if (!c->pause.suspect || c->pause.probes > 0)
        return;
    if ((c->peers.ready < c->pause.expected_peers || c->peers.open > 0 || !c->links.synced) &&
        c->now_ms < c->pause.alone_ms) {
        wake_by(c, c->pause.alone_ms);
        return;
    }
    if (members_awaits_states(c))
        return;
    c->pause.suspect = false;
    action_note(c, CLUSTER_NOTE_SERVING, 0, NULL, 0, "");
    plan_review_all(c);
    for (uint32_t i = 0; i < c->capability_count; i++)
        action_shard(c, CLUSTER_WAKE, c->capabilities[i], CLUSTER_ALL, 0);
}

/* ---- the run ---- */

bool members_may_claim(const struct cluster *c)
{
    return c->links.synced && boot_is_done(c) && c->peers.quorum && !c->pause.suspect && c->drain == DRAIN_NONE;
}

void members_run(struct cluster *c)
{
    boot_run(c);
    members_check_quorum(c); /* a peer's new table may have changed the number of voters */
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
    members_check_suspect(c);
    origin_run(c);
    wake_by(c, c->links.announce_ms);
    wake_by(c, c->links.check_ms);
}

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
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/siphash.h"
#include "base/utf8.h"
#include "cluster/state.h"

enum {
    ANNOUNCE_MS = 20,     /* minimum batching delay for link changes */
    ANNOUNCE_PEER_MS = 8, /* under churn it grows up to this per peer */
    ANNOUNCE_MAX_MS = 640,
    CALM_MS = 100,            /* the first links have settled when none is new for this time */
    CHECK_MS = 50,            /* between checks of rule 3 while digests differ */
    MEMBER_PATIENCE_MS = 100, /* digests may differ this long before a list is requested */
    ASK_MS = 500,             /* between two requests for a peer's list */
    ASKED_MAX = 8,            /* consecutive peers asked for the same list in one check */
    FLAP_MS = 60000,          /* older link failures are forgotten */
    REST_MAX_MS = 30000,
    INDEX_SIZE = 4096,
};

static const struct siphash_key member_no_key = {0, 0};

int compare_names(mesh_bytes a, mesh_bytes b)
{
    int order = memcmp(a.data, b.data, a.len < b.len ? a.len : b.len);
    return order != 0 ? order : (a.len > b.len) - (a.len < b.len);
}

static uint64_t cluster_member_identity_of(uint64_t name_hash, uint32_t creation)
{
    const uint64_t both[2] = {name_hash, creation};
    uint64_t identity = siphash24(member_no_key, both, sizeof both);
    return identity != 0 ? identity : 1;
}

/* ---- slots ---- */

static uint16_t *cluster_member_index_place(const struct cluster *c, mesh_bytes name, uint64_t hash)
{
    for (uint32_t i = (uint32_t)hash % INDEX_SIZE;; i = (i + 1) % INDEX_SIZE) {
        uint16_t slot = c->index[i];
        if (slot == NOBODY || (c->members[slot].name_hash == hash && compare_names(member_name(c, slot), name) == 0))
            return &c->index[i];
    }
}

uint16_t member_find(const struct cluster *c, mesh_bytes name)
{
    return name.len == 0 ? NOBODY : *cluster_member_index_place(c, name, siphash24(member_no_key, name.data, name.len));
}

/* Rebuilds the index after a slot was reused. */
static void cluster_member_reindex(struct cluster *c)
{
    memset(c->index, 0xff, INDEX_SIZE * sizeof *c->index);
    for (uint16_t slot = 0; slot < c->member_count; slot++)
        *cluster_member_index_place(c, member_name(c, slot), c->members[slot].name_hash) = slot;
}

/* Frees and returns the slot that has been down longest, or NOBODY if all are linked. */
static uint16_t cluster_member_reuse_slot(struct cluster *c)
{
    uint16_t oldest = NOBODY;
    for (uint16_t slot = 1; slot < c->member_count; slot++)
        if (c->members[slot].link == LINK_DOWN &&
            (oldest == NOBODY || c->members[slot].down_ms < c->members[oldest].down_ms))
            oldest = slot;
    if (oldest != NOBODY) {
        c->parted -= c->members[oldest].parted;
        free(c->members[oldest].name);
        c->members[oldest] = (struct member){.name = NULL};
    }
    return oldest;
}

static uint16_t cluster_member_add_slot(struct cluster *c, mesh_bytes name)
{
    bool reused = c->member_count == CLUSTER_MEMBERS_MAX;
    uint16_t slot = reused ? cluster_member_reuse_slot(c) : c->member_count;
    if (slot == NOBODY)
        return NOBODY;
    struct member *m = &c->members[slot];
    m->name = must_copy(name.data, name.len);
    m->len = (uint32_t)name.len;
    m->name_hash = siphash24(member_no_key, name.data, name.len);
    if (reused) {
        cluster_member_reindex(c);
    } else {
        *cluster_member_index_place(c, name, m->name_hash) = slot;
        c->member_count++;
    }
    return slot;
}

void members_init(struct cluster *c, mesh_bytes name, uint32_t creation)
{
    c->members = must_calloc(CLUSTER_MEMBERS_MAX, sizeof *c->members);
    c->index = must_calloc(INDEX_SIZE, sizeof *c->index);
    memset(c->index, 0xff, INDEX_SIZE * sizeof *c->index);
    cluster_member_add_slot(c, name);
    struct member *self = &c->members[SELF];
    self->creation = creation;
    self->identity = cluster_member_identity_of(self->name_hash, creation);
    c->digest = c->announced = self->identity;
    c->announce_ms = c->check_ms = UINT64_MAX;
    c->synced = true;
    founded_init(c);
}

void members_fini(struct cluster *c)
{
    for (uint16_t slot = 0; slot < c->member_count; slot++) {
        free(c->members[slot].name);
        free(c->members[slot].entries);
        free(c->members[slot].store);
        free(c->members[slot].missing);
    }
    for (uint32_t i = 0; i < c->stranger_count; i++)
        free(c->strangers[i].name);
    free(c->strangers);
    if (c->links != NULL)
        block_release(c->links);
    free(c->members);
    free(c->index);
}

/* ---- digests ---- */

/* Schedules a recount of c->differing, after a change of this node's digest or peers. */
static void cluster_member_recount(struct cluster *c)
{
    c->recount = true;
    c->check_ms = c->now_ms;
    c->dirty = true;
}

static void cluster_member_count_differing(struct cluster *c)
{
    c->recount = false;
    c->differing = 0;
    for (uint16_t slot = 1; slot < c->member_count; slot++) {
        struct member *m = &c->members[slot];
        if (!met(c, slot))
            continue;
        bool differs = m->digest != c->digest;
        if (!differs)
            m->differs_ms = 0;
        else if (m->differs_ms == 0)
            m->differs_ms = c->now_ms;
        c->differing += differs;
    }
}

/* Returns the last batching delay while link changes keep coming, otherwise 0. */
static uint64_t cluster_member_flood_ms(const struct cluster *c)
{
    return c->now_ms < c->announced_ms + 2 * (uint64_t)c->collect_ms ? c->collect_ms : 0;
}

/* When N nodes start at once, each has N changes to announce to N peers. So the delay doubles under churn. */
static uint32_t cluster_member_collect_ms(const struct cluster *c)
{
    const uint64_t longer_ms = 2 * cluster_member_flood_ms(c),
                   most_ms = (uint64_t)ANNOUNCE_PEER_MS * (c->open + c->met);
    const uint64_t ms = longer_ms < most_ms ? longer_ms : most_ms;
    return ms < ANNOUNCE_MS ? ANNOUNCE_MS : ms < ANNOUNCE_MAX_MS ? (uint32_t)ms : ANNOUNCE_MAX_MS;
}

static void cluster_member_collect(struct cluster *c)
{
    if (c->announce_ms != UINT64_MAX)
        return;
    c->collect_ms = cluster_member_collect_ms(c);
    c->announce_ms = c->now_ms + c->collect_ms;
}

void members_announce(struct cluster *c)
{
    c->announced = 0;
    cluster_member_collect(c);
    c->dirty = true;
}

static void cluster_member_links_changed(struct cluster *c, uint64_t by)
{
    c->digest += by;
    c->links_ms = c->topology_ms = c->now_ms;
    cluster_member_collect(c);
    cluster_member_recount(c);
}

void members_digest(struct cluster *c, uint16_t slot, uint64_t digest)
{
    struct member *m = &c->members[slot];
    bool differed = m->digest != c->digest, differs = digest != c->digest;
    if (digest != m->digest)
        m->digest_ms = c->topology_ms = c->now_ms;
    m->digest = digest;
    if (c->recount)
        return;
    c->differing += (uint32_t)differs - (uint32_t)differed;
    m->differs_ms = differs ? c->now_ms : 0;
    if (differed != differs) {
        if (c->differing == 0 || (differs && c->check_ms == UINT64_MAX))
            c->check_ms = c->now_ms;
        c->dirty = c->dirty || c->check_ms <= c->now_ms;
    }
}

static void cluster_member_send_digest(struct cluster *c, uint16_t slot, bool ask)
{
    struct writer w;
    writer_begin(&w, MESSAGE_VERSION, OP_LINKS);
    writer_number(&w, F_DIGEST, c->digest);
    writer_number(&w, F_CLOCK, cluster_clock(c));
    founded_put(c, &w);
    if (ask)
        writer_number(&w, F_ASK, 1);
    if (slot == NOBODY)
        action_broadcast(c, &w);
    else
        action_send(c, slot, &w);
}

/* Encodes the `list` message: the names and creations of all linked C nodes. */
static struct block *cluster_member_list(const struct cluster *c)
{
    struct writer w;
    uint32_t count = 0;
    for (uint16_t slot = 1; slot < c->member_count; slot++)
        count += linked(c, slot) && c->members[slot].kind == CLUSTER_C;
    writer_begin(&w, MESSAGE_VERSION, OP_LIST);
    writer_number(&w, F_DIGEST, c->digest);
    writer_list(&w, F_NODES, count);
    for (uint16_t slot = 1; slot < c->member_count; slot++) {
        if (!linked(c, slot) || c->members[slot].kind != CLUSTER_C)
            continue;
        writer_must(mesh_put_tuple(&w.buf, 2));
        writer_must(mesh_put_binary(&w.buf, member_name(c, slot)));
        writer_must(mesh_put_uint(&w.buf, c->members[slot].creation));
    }
    if (count > 0)
        writer_must(mesh_put_empty(&w.buf));
    return action_message(&w);
}

static void cluster_member_send_list(struct cluster *c, uint16_t to)
{
    if (c->links == NULL || c->links_digest != c->digest) {
        if (c->links != NULL)
            block_release(c->links);
        c->links = cluster_member_list(c);
        c->links_digest = c->digest;
    }
    action_send_block(c, to, block_hold(c->links));
}

int members_links(struct cluster *c, uint16_t slot, const struct cluster_message *m)
{
    members_digest(c, slot, message_number(m, F_DIGEST));
    founded_hear(c, slot, m);
    if (message_number(m, F_ASK) == 1)
        cluster_member_send_list(c, slot);
    return MESH_OK;
}

/* ---- unlinked nodes ---- */

static bool cluster_member_identity_linked(const struct cluster *c, uint64_t identity)
{
    for (uint16_t slot = 0; slot < c->member_count; slot++)
        if (c->members[slot].identity == identity && (slot == SELF || c->members[slot].link != LINK_DOWN))
            return true;
    return false;
}

/* Uses the index, because scanning the slots for each entry of a list would be quadratic. */
static bool cluster_member_hash_linked(const struct cluster *c, uint64_t hash, uint64_t identity)
{
    for (uint32_t i = (uint32_t)hash % INDEX_SIZE; c->index[i] != NOBODY; i = (i + 1) % INDEX_SIZE) {
        const uint16_t slot = c->index[i];
        if (c->members[slot].identity == identity)
            return slot == SELF || c->members[slot].link != LINK_DOWN;
    }
    return false;
}

const struct stranger *members_stranger(const struct cluster *c, uint64_t identity)
{
    for (uint32_t i = 0; i < c->stranger_count; i++)
        if (c->strangers[i].identity == identity)
            return &c->strangers[i];
    return NULL;
}

static void cluster_member_meet_stranger(struct cluster *c, uint64_t identity, mesh_bytes name)
{
    if (members_stranger(c, identity) != NULL || c->stranger_count == CLUSTER_MEMBERS_MAX)
        return;
    if (c->strangers == NULL)
        c->strangers = must_calloc(CLUSTER_MEMBERS_MAX, sizeof *c->strangers);
    c->strangers[c->stranger_count++] = (struct stranger){identity, must_copy(name.data, name.len), c->now_ms, false};
}

/* Removes the nodes that are linked by now, or that no peer lists any more. */
static void cluster_member_forget_strangers(struct cluster *c)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < c->stranger_count; i++) {
        bool named = false;
        for (uint16_t slot = 1; slot < c->member_count && !named; slot++) {
            const struct member *m = &c->members[slot];
            for (uint32_t j = 0; met(c, slot) && m->listed == m->digest && j < m->missing_count; j++)
                named = named || m->missing[j] == c->strangers[i].identity;
        }
        if (named && !cluster_member_identity_linked(c, c->strangers[i].identity))
            c->strangers[kept++] = c->strangers[i];
        else
            free(c->strangers[i].name);
    }
    c->stranger_count = kept;
}

int members_list(struct cluster *c, uint16_t slot, const struct cluster_message *msg)
{
    struct member *m = &c->members[slot];
    struct items it = message_items(msg, F_NODES);
    uint32_t count = 0, arity;
    int error = MESH_OK;
    if (it.left > CLUSTER_MEMBERS_MAX)
        return MESH_EBADTERM;
    uint64_t *missing = must_calloc(it.left + 1, sizeof *missing);
    while (items_next(&it, 2, &arity, &error)) {
        mesh_bytes name = items_bytes(&it, &error);
        uint32_t creation = (uint32_t)items_number(&it, UINT32_MAX, &error);
        items_close(&it, arity, 2, &error);
        if (error || name.len == 0 || name.len > RING_NAME_MAX_BYTES) {
            free(missing);
            return MESH_EBADTERM;
        }
        const uint64_t hash = siphash24(member_no_key, name.data, name.len),
                       identity = cluster_member_identity_of(hash, creation);
        if (!cluster_member_hash_linked(c, hash, identity)) {
            missing[count++] = identity;
            cluster_member_meet_stranger(c, identity, name);
        }
    }
    free(m->missing);
    m->missing = missing;
    m->missing_count = count;
    m->listed = message_number(msg, F_DIGEST);
    m->relist = false;
    members_digest(c, slot, m->listed);
    c->check_ms = c->now_ms;
    c->dirty = true;
    return error;
}

/* ---- rule 3 ---- */

/* Reuses the list of another peer with the same digest, so that few peers have to be asked. */
static bool cluster_member_copy_list(struct cluster *c, struct member *m)
{
    for (uint16_t slot = 1; slot < c->member_count; slot++) {
        const struct member *other = &c->members[slot];
        if (other == m || !met(c, slot) || other->listed != m->digest || other->digest != m->digest)
            continue;
        free(m->missing);
        m->missing = must_calloc(other->missing_count + 1, sizeof *m->missing);
        memcpy(m->missing, other->missing, other->missing_count * sizeof *m->missing);
        m->missing_count = other->missing_count;
        m->listed = m->digest;
        m->relist = other->relist;
        return true;
    }
    return false;
}

/* The digest whose list was last requested in one check, and from how many peers. */
struct member_asked {
    uint64_t digest;
    uint32_t count;
};

/* Requests a peer's list, unless enough peers were just asked for the same one. The next check tries other peers. */
static void cluster_member_ask(struct cluster *c, uint16_t slot, struct member_asked *asked)
{
    struct member *m = &c->members[slot];
    if (m->asked_ms != 0 && c->now_ms < m->asked_ms + ASK_MS)
        return;
    if (asked->digest != m->digest)
        *asked = (struct member_asked){m->digest, 0};
    if (asked->count == ASKED_MAX)
        return;
    asked->count++;
    m->asked_ms = c->now_ms;
    cluster_member_send_digest(c, slot, true);
}

/* Returns whether this node is linked to all of a peer's peers, or has waited join_ms for them. */
static bool cluster_member_satisfied(struct cluster *c, uint16_t slot, struct member_asked *asked)
{
    struct member *m = &c->members[slot];
    if (m->digest == c->digest)
        return true;
    if (m->listed != m->digest && c->now_ms < m->differs_ms + MEMBER_PATIENCE_MS + 2 * cluster_member_flood_ms(c))
        return false; /* most differences are transient */
    if (m->listed != m->digest && !cluster_member_copy_list(c, m)) {
        cluster_member_ask(c, slot, asked);
        return false;
    }
    if (m->relist)
        cluster_member_ask(c, slot, asked);
    for (uint32_t i = 0; i < m->missing_count; i++) {
        const struct stranger *s = members_stranger(c, m->missing[i]);
        if (s != NULL && c->now_ms < s->since_ms + c->config.join_ms && !cluster_member_identity_linked(c, s->identity))
            return false;
    }
    return true;
}

static void cluster_member_tell_strangers(struct cluster *c)
{
    for (uint32_t i = 0; i < c->stranger_count; i++) {
        struct stranger *s = &c->strangers[i];
        if (s->told || c->now_ms < s->since_ms + c->config.join_ms)
            continue;
        s->told = true;
        action_note(c, CLUSTER_NOTE_UNREACHABLE, 0, NULL, 0, s->name);
    }
}

static void cluster_member_check_synced(struct cluster *c)
{
    struct member_asked asked = {0, 0};
    bool synced = c->open == 0;
    if (c->recount)
        cluster_member_count_differing(c);
    if (c->differing > 0 || c->stranger_count > 0)
        cluster_member_forget_strangers(c);
    for (uint16_t slot = 1; c->differing > 0 && slot < c->member_count; slot++)
        if (met(c, slot) && !cluster_member_satisfied(c, slot, &asked))
            synced = false;
    cluster_member_tell_strangers(c);
    synced = synced || rule_off(c, RULE_SYNCED);
    if (synced && !c->synced)
        for (uint32_t i = 0; i < c->capability_count; i++)
            c->capabilities[i]->replan = true;
    c->dirty = c->dirty || synced != c->synced;
    c->synced = synced;
    c->check_ms = c->differing > 0 ? c->now_ms + CHECK_MS : UINT64_MAX;
}

/* Estimates from the two wall clocks how long a message waited unread during this node's pause. */
static int64_t cluster_member_lain_ms(const struct cluster *c, uint64_t clock)
{
    const int64_t ms = (int64_t)(c->wall_ms - (clock >> 16));
    const int64_t stood_ms = (int64_t)c->stood_ms;
    if (clock == 0 || c->now_ms >= c->resumed_ms + c->stood_ms || ms <= 0 || ms > 2 * stood_ms)
        return 0; /* the clocks differ too much to tell */
    return ms < stood_ms ? ms : stood_ms;
}

/* Estimates a message's delay beyond that of the link's fastest one, by which the ages in it are corrected. */
void members_time(struct cluster *c, uint16_t slot, uint64_t sent_ms, uint64_t clock)
{
    struct member *m = &c->members[slot];
    const int64_t shift_ms = (int64_t)(c->now_ms - sent_ms);
    const int64_t lain_ms = cluster_member_lain_ms(c, clock);
    const bool fresh = clock != 0 && (uint64_t)lain_ms <= c->now_ms - c->resumed_ms; /* sent after the pause */
    /* An estimate from the wall clocks includes their skew, and is used only until a fresh message arrives. */
    if (m->shift_ms == INT64_MAX || (m->shift_guessed && fresh)) {
        m->shift_guessed = !fresh && lain_ms > 0;
        m->shift_ms = shift_ms - (m->shift_guessed ? lain_ms : 0);
    }
    m->shift_ms = shift_ms < m->shift_ms ? shift_ms : m->shift_ms;
    m->late_ms = (uint64_t)(shift_ms - m->shift_ms);
}

/* ---- links ---- */

static uint64_t cluster_member_rest(const struct cluster *c, uint64_t downs)
{
    if (downs < 2)
        return 0;
    uint64_t ms = (uint64_t)c->config.quiet_ms << (downs < 8 ? downs - 1 : 7);
    return c->now_ms + (ms < REST_MAX_MS ? ms : REST_MAX_MS);
}

static void cluster_member_check_quorum(struct cluster *c)
{
    bool quorum = c->config.majority_of == 0 || 2 * (c->met + 1) > c->config.majority_of;
    if (quorum == c->quorum)
        return;
    c->quorum = quorum;
    action_note(c, quorum ? CLUSTER_NOTE_QUORUM : CLUSTER_NOTE_QUORUM_LOST, 0, NULL, c->config.majority_of, "");
    for (uint32_t i = 0; i < c->capability_count; i++) {
        c->capabilities[i]->replan = true;
        if (!quorum)
            busy_supersede(c, c->capabilities[i], NOBODY);
    }
}

int cluster_link_up(struct cluster *c, mesh_bytes name, uint32_t creation, enum cluster_kind kind, uint16_t *peer)
{
    size_t characters;
    if (name.len == 0 || name.len > RING_NAME_MAX_BYTES || !utf8_count(name.data, name.len, &characters))
        return MESH_EBADNAME;
    uint16_t slot = member_find(c, name);
    if (slot == SELF || (slot != NOBODY && c->members[slot].link != LINK_DOWN))
        return MESH_EEXISTS;
    if (slot == NOBODY)
        slot = cluster_member_add_slot(c, name);
    if (slot == NOBODY)
        return MESH_ELIMIT;
    struct member *m = &c->members[slot];
    m->creation = creation;
    m->identity = cluster_member_identity_of(m->name_hash, creation);
    m->kind = kind;
    m->link = kind == CLUSTER_C ? LINK_OPEN : LINK_MET;
    m->counter = m->digest = m->listed = m->asked_ms = 0;
    m->rest_ms = c->now_ms - m->down_ms < FLAP_MS ? cluster_member_rest(c, m->downs) : 0;
    m->probed = false;
    m->elder = false;
    m->shift_ms = INT64_MAX;
    if (kind == CLUSTER_C) {
        c->first_link_ms = c->ever_linked ? c->first_link_ms : c->now_ms;
        c->last_link_ms = c->now_ms;
        c->ever_linked = true;
        fencing_link_up(c);
        c->open++;
        cluster_member_links_changed(c, m->identity);
        tables_hello(c, slot);
        claims_link_up(c, slot);
    }
    c->dirty = true;
    *peer = slot;
    return MESH_OK;
}

void cluster_link_down(struct cluster *c, uint16_t peer)
{
    struct member *m = &c->members[peer];
    if (!linked(c, peer))
        return;
    if (m->kind == CLUSTER_C)
        *(m->link == LINK_OPEN ? &c->open : &c->met) -= 1;
    m->link = LINK_DOWN;
    m->downs = c->now_ms - m->down_ms < FLAP_MS && m->downs > 0 ? m->downs + 1 : 1;
    m->down_ms = c->now_ms;
    m->missing_count = 0;
    if (m->kind == CLUSTER_C && m->entry_count > 0) {
        c->parted += !m->parted;
        m->parted = true;
        c->parted_ms = c->now_ms;
    }
    if (m->probed) {
        m->probed = false;
        c->probes--;
    }
    tables_forget(c, peer);
    if (m->kind == CLUSTER_C) {
        for (uint16_t slot = 1; slot < c->member_count; slot++)
            c->members[slot].relist = true;
        backing_link_changed(c, peer);
        handoff_link_down(c, peer);
        grants_link_down(c, peer);
        claims_link_down(c, peer);
        reunion_link_down(c, peer);
        cluster_member_links_changed(c, 0 - m->identity);
        cluster_member_check_quorum(c);
    } else if (m->kind == CLUSTER_BEAM) {
        grants_link_down(c, peer);
    }
    c->dirty = true;
}

/* The peer's hello has arrived. */
void members_met(struct cluster *c, uint16_t slot, uint32_t version, uint64_t digest, uint64_t downs)
{
    struct member *m = &c->members[slot];
    m->link = LINK_MET;
    m->version = version;
    c->open--;
    c->met++;
    if (m->parted) {
        m->parted = false;
        c->parted--;
        c->reunited_ms = c->now_ms + c->config.claim_ms;
    }
    m->digest = digest;
    m->digest_ms = c->now_ms;
    backing_link_changed(c, slot);
    cluster_member_recount(c);
    struct member *self = &c->members[SELF];
    if (downs < FLAP_MS && cluster_member_rest(c, downs) > self->rest_ms)
        self->rest_ms = cluster_member_rest(c, downs);
    cluster_member_check_quorum(c);
}

uint64_t cluster_apart_ms(const struct cluster *c)
{
    return c->parted > 0 || c->now_ms < c->reunited_ms ? c->parted_ms : 0;
}

/* ---- probes ---- */

static void cluster_member_send_probe(struct cluster *c, uint16_t slot, uint64_t ask, uint64_t nonce)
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
    const bool was_suspect = c->suspect;
    c->suspect = true;
    c->stood_ms = gap_ms;
    c->resumed_ms = c->now_ms;
    c->nonce++;
    c->probes = 0;
    c->alone_ms = c->now_ms + c->config.boot_ms;
    for (uint16_t slot = 1; slot < c->member_count; slot++) {
        struct member *m = &c->members[slot];
        m->probed = linked(c, slot) && m->kind == CLUSTER_C;
        c->probes += m->probed;
        if (m->probed)
            cluster_member_send_probe(c, slot, 1, c->nonce);
    }
    for (uint32_t i = 0; i < c->stranger_count; i++)
        c->strangers[i].since_ms += gap_ms;
    claims_excuse(c, gap_ms);
    c->dirty = true;
    c->expects_peers = c->probes > 0 || (c->config.discovery && c->ever_linked) || (was_suspect && c->expects_peers);
    if (c->probes > 0 || c->config.discovery)
        action_note(c, CLUSTER_NOTE_SUSPECT, 0, NULL, gap_ms, "");
}

int members_probe(struct cluster *c, uint16_t slot, const struct cluster_message *msg)
{
    struct member *m = &c->members[slot];
    if (message_number(msg, F_ASK) == 1) {
        cluster_member_send_probe(c, slot, 0, message_number(msg, F_NONCE));
    } else if (m->probed && message_number(msg, F_NONCE) == c->nonce) {
        m->probed = false;
        c->probes--;
        c->dirty = true;
    }
    return MESH_OK;
}

static bool cluster_member_awaits_states(const struct cluster *c)
{
    for (uint32_t i = 0; i < c->capability_count; i++)
        if (reunion_is_pending(c->capabilities[i]))
            return true;
    return false;
}

/* Suspicion ends when every link has answered or ended. A lost peer may have taken this node's shards, so the node also
 * waits up to boot_ms until it is synced again, and then for the snapshots of pending heals. */
static void cluster_member_check_suspect(struct cluster *c)
{
    if (!c->suspect || c->probes > 0)
        return;
    if (((c->met == 0 && c->expects_peers) || c->open > 0 || !c->synced) && c->now_ms < c->alone_ms) {
        wake_by(c, c->alone_ms);
        return;
    }
    if (cluster_member_awaits_states(c))
        return;
    c->suspect = false;
    action_note(c, CLUSTER_NOTE_SERVING, 0, NULL, 0, "");
    for (uint32_t i = 0; i < c->capability_count; i++) {
        c->capabilities[i]->replan = true;
        action_shard(c, CLUSTER_WAKE, c->capabilities[i], CLUSTER_ALL, 0);
    }
}

/* ---- start-up and the run ---- */

/* Returns when rule 8 allows the first claim, as far as is known now, or UINT64_MAX. */
static uint64_t cluster_member_boots_ms(const struct cluster *c)
{
    const uint64_t calm_ms = c->last_link_ms + CALM_MS, late_ms = c->first_link_ms + c->config.boot_ms;
    if (c->ever_linked)
        return calm_ms < late_ms ? calm_ms : late_ms;
    return c->heard ? c->heard_ms + c->config.boot_ms : UINT64_MAX;
}

static bool cluster_member_booted(const struct cluster *c)
{
    return !c->config.discovery || c->booted;
}

static void cluster_member_boot(struct cluster *c)
{
    const uint64_t boots_ms = cluster_member_boots_ms(c);
    if (cluster_member_booted(c))
        return;
    c->booted = c->now_ms >= boots_ms;
    if (!c->booted)
        wake_by(c, boots_ms);
}

void cluster_introduced(struct cluster *c)
{
    c->booted |= !c->ever_linked;
    c->dirty = true;
}

void cluster_heard(struct cluster *c)
{
    c->heard_ms = c->heard ? c->heard_ms : c->now_ms;
    c->heard = c->dirty = true;
}

bool members_boot(const struct cluster *c)
{
    return !cluster_member_booted(c) && c->members[SELF].entry_count > 0;
}

bool members_may_claim(const struct cluster *c)
{
    return c->synced && cluster_member_booted(c) && c->quorum && !c->suspect && !c->draining;
}

void members_run(struct cluster *c)
{
    cluster_member_boot(c);
    if (c->announce_ms <= c->now_ms) {
        c->announce_ms = UINT64_MAX;
        c->announced_ms = c->now_ms;
        if (c->announced != c->digest) {
            c->announced = c->digest;
            cluster_member_send_digest(c, NOBODY, false);
        }
    }
    if (c->check_ms <= c->now_ms)
        cluster_member_check_synced(c);
    cluster_member_check_suspect(c);
    founded_run(c);
    wake_by(c, c->announce_ms);
    wake_by(c, c->check_ms);
}

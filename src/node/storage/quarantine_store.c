/* Synchronizes a node's quarantine (actor/runtime/crash/quarantine.h) with its store and its C peers: see
 * quarantine_store.h. */
#include "node/storage/quarantine_store.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actor/durable/delivery/attempts.h"
#include "actor/durable/delivery/due.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/crash/quarantine.h"
#include "actor/runtime/scheduler/background.h"
#include "base/term/block.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "node/core/actions.h"
#include "node/core/links.h"
#include "node/core/membership.h"
#include "node/core/node.h"
#include "node/core/rights.h"
#include "node/storage/quarantine_message.h"
#include "node/storage/quarantine_rows.h"

/* The time that one attempt waits for its commit, the delay after a failure, and the interval of polls. */
enum { QUARANTINE_STORE_PERIOD_MS = 1000 };

struct quarantine_store {
    struct background job;  /* must be first */
    struct mesh_node *node; /* constant, like the next field */
    bool keeps_holders;     /* the store is a database */
    bool redates;           /* the stored records are dated in the future, so the next synchronization writes them */

    pthread_mutex_t lock;  /* a leaf lock; guards the fields below */
    uint64_t unsaved_ends; /* the number of unclean ends that this node has found, and not yet saved */
    bool stopped;
    /* The node's hash; set when it first holds a shard, since joining a cluster changes it. */
    uint64_t self;
    /* The capabilities of which this node has held shards; is_deleted marks a retired one. */
    struct quarantine_holders own;
    struct quarantine_holders others; /* the holders that were stored at the node's start, and have not linked since */
};

/* Returns the node's store, or NULL. Not cached, because the test kit takes it from a node that crashes. */
static struct store *quarantine_store_of(const struct quarantine_store *s)
{
    return store_of(&s->node->state.store);
}

/* ---- One synchronization ---- */

/* Merges the stored records into the node's. The time of a signal that the node knows of is kept, because the stored
 * one has passed through two wall clocks. */
static void quarantine_store_learn(struct runtime *rt, const struct quarantine_table *stored)
{
    struct quarantine_table own;
    quarantine_copy(rt, &own);
    for (uint32_t i = 0; i < stored->count; i++) {
        struct quarantine_record record = *stored->records[i];
        const struct quarantine_record *known = quarantine_table_find(&own, &record.key, quarantine_now().now_ms);
        if (known != NULL && known->era == record.era && known->signals == record.signals)
            record.since_ms = known->since_ms;
        quarantine_learn(rt, &record, NULL);
    }
    quarantine_table_fini(&own);
}

/* Merges the stored time of the last unclean end. Returns whether it is in the future. Such a time counts as the
 * present, and must be written again, so that it does not count as the present at every later load. */
static bool quarantine_store_learn_unclean(struct runtime *rt, uint64_t wall_ms)
{
    const uint64_t now_ms = clock_wall_ms();
    if (wall_ms != 0)
        quarantine_learn_unclean(rt, wall_ms < now_ms ? now_ms - wall_ms : 0);
    return wall_ms > now_ms;
}

/* Returns the Unix time of the last unclean end, or 0 if none affects saved messages any more. */
static uint64_t quarantine_store_unclean_wall_ms(struct runtime *rt)
{
    const uint64_t age_ms = quarantine_since_unclean_ms(rt), now_ms = clock_wall_ms();
    return attempts_need_markers(age_ms, rt->options.quarantine_ms) && age_ms < now_ms ? now_ms - age_ms : 0;
}

/* Whether the stored records differ from the node's in more than their times. */
static bool quarantine_store_is_behind(const struct quarantine_rows *rows, const struct quarantine_table *own)
{
    bool behind = rows->has_leftovers;
    for (uint32_t i = 0; i < own->count && !behind; i++) {
        const struct quarantine_record *r = own->records[i];
        const struct quarantine_record *stored = quarantine_table_find(&rows->table, &r->key, quarantine_now().now_ms);
        behind = stored == NULL || stored->era != r->era || stored->signals != r->signals ||
                 stored->blame_count != r->blame_count ||
                 memcmp(stored->blames, r->blames, r->blame_count * sizeof *r->blames) != 0;
    }
    return behind;
}

/* Returns the holder of a capability with the hash *node, or any holder of it if `node` is NULL. Returns NULL if there
 * is none. */
static struct quarantine_holder *quarantine_store_find(const struct quarantine_holders *list, const char *capability,
                                                       const uint64_t *node)
{
    for (uint32_t i = 0; i < list->count; i++)
        if ((node == NULL || list->at[i].node == *node) && strcmp(list->at[i].capability, capability) == 0)
            return &list->at[i];
    return NULL;
}

/* Lists the holder rows to add and to delete. Those of other capabilities are left to the nodes that serve them. */
static void quarantine_store_compare_holders(struct quarantine_store *s, const struct quarantine_holders *stored,
                                             struct quarantine_holders *changed)
{
    struct quarantine_holders own = {0};
    pthread_mutex_lock(&s->lock);
    const bool stopped = s->stopped;
    const uint64_t self = s->self;
    for (uint32_t i = s->own.count; i-- > 0;) {
        struct quarantine_holder *at = &s->own.at[i];
        if (at->is_deleted && quarantine_store_find(stored, at->capability, &self) == NULL)
            *at = s->own.at[--s->own.count];
        else
            quarantine_holders_add(&own, self, mesh_str(at->capability), at->is_deleted);
    }
    pthread_mutex_unlock(&s->lock);
    for (uint32_t i = 0; i < own.count && !stopped; i++)
        if (quarantine_store_find(stored, own.at[i].capability, &self) == NULL)
            quarantine_holders_add(changed, self, mesh_str(own.at[i].capability), false);
    for (uint32_t i = 0; i < stored->count; i++) {
        const struct quarantine_holder *holder = &stored->at[i];
        const struct quarantine_holder *here = quarantine_store_find(&own, holder->capability, NULL);
        if (here == NULL)
            continue;
        const bool has_left = stopped || here->is_deleted;
        struct membership *m = s->node->membership; /* constant, since the node has held a shard */
        if (holder->node == self ? has_left : !has_left && (m == NULL || !membership_has_peer(m, holder->node)))
            quarantine_holders_add(changed, holder->node, mesh_str(holder->capability), true);
    }
    free(own.at);
}

/* Saves what the loaded rows lack, if anything. records: NULL if the stored ones are current. */
static int quarantine_store_save(struct quarantine_store *s, struct store *store, const struct quarantine_rows *rows,
                                 const struct quarantine_table *records, uint64_t until_ns)
{
    struct runtime *rt = &s->node->runtime;
    struct quarantine_holders changed = {0};
    quarantine_store_compare_holders(s, &rows->holders, &changed);
    pthread_mutex_lock(&s->lock);
    /* Read after the holders, so that the count includes the ends of those holders that are about to be deleted. */
    const uint64_t ends = s->unsaved_ends;
    pthread_mutex_unlock(&s->lock);
    const bool is_postdated = quarantine_store_learn_unclean(rt, rows->unclean_wall_ms);
    const uint64_t unclean_wall_ms = ends > 0 || is_postdated ? quarantine_store_unclean_wall_ms(rt) : 0;
    int rc = MESH_OK;
    if (records != NULL || unclean_wall_ms != 0 || changed.count > 0)
        rc = quarantine_rows_save(store, rows->version, records, unclean_wall_ms, &changed, until_ns);
    free(changed.at);
    pthread_mutex_lock(&s->lock);
    assert(s->unsaved_ends >= ends); /* synchronizations do not overlap */
    s->unsaved_ends -= rc == MESH_OK ? ends : 0;
    pthread_mutex_unlock(&s->lock);
    return rc;
}

static int quarantine_store_change(void *context, const struct store_try *loaded)
{
    struct quarantine_store *s = context;
    struct quarantine_rows *rows = must_calloc(1, sizeof *rows);
    struct quarantine_table own;
    quarantine_rows_read(loaded, rows);
    quarantine_store_learn(&s->node->runtime, &rows->table);
    quarantine_copy(&s->node->runtime, &own);
    const bool writes = s->redates || quarantine_store_is_behind(rows, &own);
    const int rc = quarantine_store_save(s, loaded->store, rows, writes ? &own : NULL, loaded->until_ns);
    s->redates = s->redates && rc != MESH_OK;
    quarantine_table_fini(&own);
    quarantine_rows_fini(rows);
    free(rows);
    return rc;
}

static int quarantine_store_synchronize(struct quarantine_store *s, struct store *store)
{
    return system_rows_edit(store, quarantine_store_change, s, clock_now_ns() + QUARANTINE_STORE_PERIOD_MS * NS_PER_MS);
}

/* ---- The background job ---- */

static bool quarantine_store_should_poll(struct quarantine_store *s, struct store *store)
{
    mesh_stats stats;
    quarantine_read_stats(&s->node->runtime, &stats);
    return stats.quarantined > 0 && store_is_shared(store);
}

static int quarantine_store_run(struct background *job)
{
    struct quarantine_store *s = (struct quarantine_store *)job;
    struct store *store = quarantine_store_of(s);
    const int rc = store != NULL ? quarantine_store_synchronize(s, store) : MESH_OK;
    if (store != NULL && quarantine_store_should_poll(s, store))
        background_request(job, clock_now_ns() + QUARANTINE_STORE_PERIOD_MS * NS_PER_MS);
    return rc;
}

/* Requests a synchronization. Does not block. */
static void quarantine_store_request(struct quarantine_store *s)
{
    if (quarantine_store_of(s) != NULL)
        background_request(&s->job, 0);
}

bool quarantine_store_await(struct quarantine_store *s, uint64_t until_ns)
{
    return background_await(&s->job, until_ns);
}

/* ---- Start and stop ---- */

void quarantine_store_destroy(struct quarantine_store *s)
{
    pthread_mutex_destroy(&s->lock);
    free(s->own.at);
    free(s->others.at);
    free(s);
}

void quarantine_store_start(struct quarantine_store *s)
{
    struct runtime *rt = &s->node->runtime;
    struct store *store = quarantine_store_of(s);
    if (store == NULL)
        return;
    if (store_was_left_open(store)) {
        quarantine_note_unclean(rt);
        s->unsaved_ends++;
    }
    struct quarantine_rows rows;
    const int rc = quarantine_rows_load(store, &rows);
    if (rc == MESH_OK) {
        rows.is_postdated |= quarantine_store_learn_unclean(rt, rows.unclean_wall_ms);
        s->redates = rows.is_postdated;
        s->others = rows.holders;
        rows.holders.at = NULL;
        quarantine_store_learn(rt, &rows.table);
        if (rows.is_invalid)
            log_text(&rt->log, MESH_LOG_WARN, "ignoring invalid quarantine records in the store");
    }
    if (rc != MESH_OK || rows.is_postdated || rows.has_leftovers || quarantine_store_should_poll(s, store))
        quarantine_store_request(s);
    quarantine_rows_fini(&rows);
}

void quarantine_store_stop(struct quarantine_store *s)
{
    background_stop(&s->job);
    const bool is_current = background_await(&s->job, 0);
    pthread_mutex_lock(&s->lock);
    s->stopped = true;
    const bool has_work = s->own.count > 0 || s->unsaved_ends > 0 || !is_current;
    pthread_mutex_unlock(&s->lock);
    struct store *store = quarantine_store_of(s);
    struct store_health health;
    if (!has_work || store == NULL)
        return;
    store_read_health(store, &health);
    /* A failing store is skipped; its failure is already logged. A holder row that stays behind only makes the next
     * node assume an unclean end. */
    if (health.failing_since_ms == 0)
        (void)quarantine_store_synchronize(s, store);
}

/* ---- Unclean ends ---- */

void quarantine_store_on_hold(struct quarantine_store *s, const struct capability *cap, bool follows_loss)
{
    bool first = false;
    pthread_mutex_lock(&s->lock);
    if (s->keeps_holders) {
        struct quarantine_holder *own = quarantine_store_find(&s->own, cap->name, NULL);
        first = own == NULL || own->is_deleted;
        if (own != NULL) {
            own->is_deleted = false;
        } else {
            s->self = membership_hash_node(s->node->runtime.name, s->node->runtime.creation);
            quarantine_holders_add(&s->own, s->self, mesh_str(cap->name), false);
        }
        follows_loss = follows_loss || (first && quarantine_store_find(&s->others, cap->name, NULL) != NULL);
    }
    if (follows_loss) {
        quarantine_note_unclean(&s->node->runtime);
        s->unsaved_ends += s->keeps_holders;
    }
    pthread_mutex_unlock(&s->lock);
    if (s->keeps_holders && (first || follows_loss))
        quarantine_store_request(s);
}

void quarantine_store_on_loss(struct quarantine_store *s)
{
    assert(quarantine_since_unclean_ms(&s->node->runtime) != UINT64_MAX);
    if (!s->keeps_holders)
        return;
    pthread_mutex_lock(&s->lock);
    s->unsaved_ends++;
    pthread_mutex_unlock(&s->lock);
    quarantine_store_request(s);
}

void quarantine_store_on_retire(struct quarantine_store *s, const struct capability *cap)
{
    pthread_mutex_lock(&s->lock);
    struct quarantine_holder *own = quarantine_store_find(&s->own, cap->name, NULL);
    if (own != NULL)
        own->is_deleted = true;
    pthread_mutex_unlock(&s->lock);
    if (own != NULL)
        quarantine_store_request(s);
}

/* Notes that a C node with this hash (membership_hash_node) has linked. Does not block. */
static void quarantine_store_on_peer(struct quarantine_store *s, uint64_t peer)
{
    pthread_mutex_lock(&s->lock);
    for (uint32_t i = s->others.count; i-- > 0;)
        if (s->others.at[i].node == peer)
            s->others.at[i] = s->others.at[--s->others.count];
    const bool has_rows = s->own.count > 0;
    pthread_mutex_unlock(&s->lock);
    if (has_rows) /* the peer may have deleted this node's holder rows during a partition */
        quarantine_store_request(s);
}

/* ---- Peers ----
 *
 * A node sends a record to all peers when it imposes or lifts a quarantine, or first learns of that from a peer, and
 * sends all its records on a new link. They travel in the order of the cluster's messages and are merged on arrival, so
 * a peer has them before any shard that is granted to it afterwards. */

/* A peer that has no rights to the capability does not learn its ids. A link that cannot carry the record is closed,
 * as for a message of the cluster: the next link gets all records. */
static void quarantine_spread_send(struct node_link *const *links, size_t count, const struct quarantine_record *r)
{
    LOCAL_BUF(message);
    const int rc = quarantine_message_write(r, quarantine_now().now_ms, &message);
    struct block *block = rc == MESH_OK ? block_copy(message.data, message.len) : NULL;
    for (size_t i = 0; i < count; i++) {
        const struct membership *m = links[i]->m;
        const mesh_bytes peer = mesh_str(links[i]->self.node);
        if (!rights_may_serve(m->node->rights, peer, r->key.capability) &&
            !rights_may_call(m->node->rights, peer, r->key.capability))
            continue;
        if (block != NULL)
            action_send_message(links[i], block);
        else
            m->transport.ops->close(links[i]->peer);
    }
    block_release(block);
}

void quarantine_spread_on_link_up(struct node_link *link)
{
    struct mesh_node *node = link->m->node;
    struct quarantine_table copy;
    if (link->kind != CLUSTER_C)
        return;
    quarantine_copy(&node->runtime, &copy);
    for (uint32_t i = 0; i < copy.count; i++)
        quarantine_spread_send(&link, 1, copy.records[i]);
    quarantine_table_fini(&copy);
    quarantine_store_on_peer(node->quarantine_store, link->hash);
}

int quarantine_spread_receive(struct node_link *link, mesh_bytes message)
{
    struct mesh_node *node = link->m->node;
    struct quarantine_record r;
    const int rc = quarantine_message_read(message, quarantine_now().now_ms, &r);
    /* A peer that may only call the capability also forwards its records. They are ignored, but are no violation. */
    if (rc == MESH_OK && rights_may_serve(node->rights, mesh_str(link->self.node), r.key.capability))
        quarantine_learn(&node->runtime, &r, link->self.node);
    return rc;
}

/* ---- The runtime's hooks ---- */

/* Wakes a durable process whose quarantine is lifted. Its saved messages would otherwise wait until their next
 * check. */
static void quarantine_spread_wake(struct runtime *rt, const struct quarantine_key *key)
{
    char capability[MESH_NAME_SIZE], module[MESH_NAME_SIZE];
    struct class *class;
    bytes_to_text(capability, key->capability);
    bytes_to_text(module, key->module);
    if (runtime_class_here(rt, module, capability, &class) == MESH_OK && class->durable)
        due_add(rt, class, key->id, 0);
}

static void quarantine_spread_on_change(void *context, const struct quarantine_record *r, enum quarantine_change change,
                                        enum quarantine_source source)
{
    struct mesh_node *node = context;
    const bool is_news = source == QUARANTINE_HERE || (source == QUARANTINE_PEER && change != QUARANTINE_UPDATED);
    if (is_news && node->membership != NULL) {
        size_t count;
        struct node_link **links = membership_hold_peers(node->membership, &count);
        quarantine_spread_send(links, count, r);
        membership_drop_peers(links, count);
    }
    if (source != QUARANTINE_STORE)
        quarantine_store_request(node->quarantine_store);
    if (change == QUARANTINE_LIFTED)
        quarantine_spread_wake(&node->runtime, &r->key);
}

static bool quarantine_spread_await(void *context, uint64_t until_ns)
{
    struct mesh_node *node = context;
    const bool told = node->membership == NULL || membership_confirm(node->membership, until_ns);
    return quarantine_store_await(node->quarantine_store, until_ns) && told;
}

void quarantine_spread_init(struct mesh_node *node)
{
    static const struct background_type type = {
        "quarantine", quarantine_store_run, {.first_ms = QUARANTINE_STORE_PERIOD_MS}, .serves_stop = true};
    struct quarantine_store *s = must_calloc(1, sizeof *s);
    s->node = node;
    s->keeps_holders = quarantine_store_of(s) != NULL && store_is_database(quarantine_store_of(s));
    pthread_mutex_init(&s->lock, NULL);
    background_init(&s->job, &node->runtime, &type);
    node->quarantine_store = s;
    quarantine_set_hooks(&node->runtime, (struct quarantine_hooks){.context = node,
                                                                   .changed = quarantine_spread_on_change,
                                                                   .await = quarantine_spread_await});
}

int quarantine_spread_lift(struct mesh_node *node, const struct quarantine_key *key)
{
    if (node->membership != NULL && !rights_may_serve_here(node->rights, key->capability))
        return MESH_EDENIED;
    return quarantine_lift(&node->runtime, key, node->runtime.options.drain_ms);
}

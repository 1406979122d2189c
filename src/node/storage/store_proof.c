/* Runs the cluster's proofs against the store, and withholds the outcomes of saves meanwhile: see store_proof.h. */
#include "node/storage/store_proof.h"

#include <stdlib.h>

#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/load.h"
#include "node/core/membership.h"
#include "node/core/node.h"
#include "store/store.h"
#include "store/system_rows.h"

#define STORE_PROOF_ACCESS_NS UINT64_C(2000000000) /* how long an access to the stamps waits for its commit */
#define STORE_PROOF_PROBE_NS UINT64_C(1000000000)  /* the interval between two probes of the database */

enum {
    STORE_PROOF_STALL_MS = 3000, /* a store that is unproven for longer counts as failing */
    STORE_PROOF_ROW_MS = 60000,  /* for this long, a proof may still need the row of an unlinked node */
};

/* ---- sessions; with the lock ---- */

/* Reports a reconnect to the cluster. Returns whether there was one. */
static bool store_proof_poll(struct membership *m)
{
    struct store_proof *p = &m->proof;
    const uint64_t session = store_session(p->store);
    if (session == p->session)
        return false;
    const uint64_t setbacks = store_setbacks(p->store), replacements = store_replacements(p->store);
    while (p->withheld != NULL) { /* the saves of the ended session are lost */
        struct store_save *save = p->withheld;
        p->withheld = save->next;
        save->next = p->lost;
        p->lost = save;
    }
    cluster_store_connected(m->cluster, session,
                            setbacks != p->setbacks           ? CLUSTER_WENT_BACK
                            : replacements != p->replacements ? CLUSTER_REPLACED
                                                              : CLUSTER_CONTINUED);
    p->session = session;
    p->setbacks = setbacks;
    p->replacements = replacements;
    return true;
}

/* Probes the database periodically while this node has peers and holds shards. An idle node would otherwise notice an
 * outage only by failing a call, which a peer could have served. */
static void store_proof_watch(struct membership *m)
{
    struct cluster_stats stats;
    if (m->closed || m->updated_ns < m->proof.probe_ns)
        return;
    m->proof.probe_ns = m->updated_ns + STORE_PROOF_PROBE_NS;
    cluster_read_stats(m->cluster, &stats);
    if (stats.linked > 0 && stats.held > 0)
        background_request(&m->node->probe, 0);
}

void store_proof_before_run(struct membership *m)
{
    if (m->proof.store == NULL)
        return;
    (void)store_proof_poll(m);
    store_proof_watch(m);
    cluster_set_store_failing(m->cluster, store_may_fail_alone(m->proof.store));
}

void store_proof_after_run(struct membership *m)
{
    struct store_proof *p = &m->proof;
    const bool trusts = cluster_trusts_all(m->cluster);
    const uint64_t trusted = trusts ? p->session : 0;
    if (atomic_load_explicit(&p->trusted_session, memory_order_relaxed) != trusted)
        atomic_store_explicit(&p->trusted_session, trusted, memory_order_relaxed);
    if (trusts != (atomic_load_explicit(&p->doubted_ns, memory_order_relaxed) == 0))
        atomic_store_explicit(&p->doubted_ns, trusts ? 0 : clock_now_ns(), memory_order_relaxed);
}

/* ---- withheld saves ---- */

/* Returns whether a capability's saves can be trusted. Once the membership is closed, no proof can complete, but none
 * is needed if no peer has the capability. The processes of a ceded capability must end, so they do not wait for a
 * proof. Requires the lock. */
static enum cluster_trust store_proof_trust(struct membership *m, mesh_bytes capability)
{
    const enum cluster_trust trust = cluster_trust_of(m->cluster, capability);
    if (trust == CLUSTER_PENDING && cluster_has_ceded(m->cluster, capability))
        return CLUSTER_REFUTED;
    if (trust != CLUSTER_PENDING || !m->closed)
        return trust;
    for (uint16_t peer = 1; peer < CLUSTER_MEMBERS_MAX; peer++)
        if (cluster_peer_has(m->cluster, capability, peer))
            return CLUSTER_REFUTED;
    return CLUSTER_TRUSTED;
}

/* Implements durable->withholds. */
static bool store_proof_withholds(void *context, struct store_save *save, int *outcome)
{
    struct membership *m = context;
    struct store_proof *p = &m->proof;
    if (atomic_load_explicit(&p->trusted_session, memory_order_relaxed) == store_session(p->store))
        return false;
    pthread_mutex_lock(&m->lock);
    if (store_proof_poll(m))
        runner_wake_for_cluster(m);
    const enum cluster_trust trust = store_proof_trust(m, save->of.capability);
    if (trust == CLUSTER_PENDING) {
        if (atomic_load_explicit(&p->since_ns, memory_order_relaxed) == 0)
            atomic_store_explicit(&p->since_ns, clock_now_ns(), memory_order_relaxed);
        save->outcome = *outcome;
        save->next = p->withheld;
        p->withheld = save;
    } else if (trust == CLUSTER_REFUTED) {
        *outcome = MESH_ELOST;
    }
    pthread_mutex_unlock(&m->lock);
    return trust == CLUSTER_PENDING;
}

/* Each callback consults store_proof_withholds again, which decides for the save's capability. */
static void store_proof_complete(struct store *store, struct store_save *saves, uint64_t session)
{
    for (struct store_save *next; saves != NULL; saves = next) {
        next = saves->next;
        saves->done(saves, session == store_session(store) ? saves->outcome : MESH_ELOST);
    }
}

void store_proof_release(struct membership *m)
{
    struct store_proof *p = &m->proof;
    pthread_mutex_lock(&m->lock);
    struct store_save *withheld = p->withheld, *lost = p->lost;
    const uint64_t session = p->session;
    p->withheld = p->lost = NULL;
    pthread_mutex_unlock(&m->lock);
    store_proof_complete(p->store, lost, 0);
    store_proof_complete(p->store, withheld, session);
    pthread_mutex_lock(&m->lock);
    if (p->withheld == NULL)
        atomic_store_explicit(&p->since_ns, 0, memory_order_relaxed);
    pthread_mutex_unlock(&m->lock);
}

void store_proof_give_up(struct membership *m, mesh_bytes capability)
{
    store_give_up(m->proof.store, capability);
    store_proof_release(m);
}

static uint64_t store_proof_age_ms(const _Atomic uint64_t *time_ns)
{
    const uint64_t since_ns = atomic_load_explicit(time_ns, memory_order_relaxed);
    return since_ns != 0 ? (clock_now_ns() - since_ns) / 1000000 : 0;
}

void store_proof_add_health(struct membership *m, struct store_health *health)
{
    const uint64_t unsaved_ms = store_proof_age_ms(&m->proof.since_ns);
    const uint64_t age_ms = store_proof_age_ms(&m->proof.doubted_ns);
    health->oldest_unsaved_ms = unsaved_ms > health->oldest_unsaved_ms ? unsaved_ms : health->oldest_unsaved_ms;
    if (age_ms < STORE_PROOF_STALL_MS || health->failing_since_ms != 0)
        return;
    health->failing_since_ms = clock_wall_ms() - age_ms;
    health->why = (mesh_reason){"the database is not proven to be that of the other nodes: give all nodes "
                                "access to the same database, or stop those without it; the log names one"};
}

/* ---- stamps ----
 *
 * The stamps with which nodes prove that they share a database (shards/database/stamps.c) are system rows of part
 * STORE_STAMP.
 *
 * A node has one row, under its name. The value has three big-endian numbers: the stamp (64 bits), the Unix time of the
 * write in milliseconds (64), and the node's creation (32). Each write also deletes the old rows of unlinked nodes. */

enum { STAMP_ROWS_MAX = 4096 }; /* further rows are ignored; this is several times the largest cluster */
enum { STAMP_ROWS_TIME_AT = 8, STAMP_ROWS_CREATION_AT = 16, STAMP_ROWS_VALUE_BYTES = 20 };

/* Returns the number at offset `at` of a stamp row's value, or 0 if the row is malformed. */
static uint64_t store_proof_number_at(const struct store_row *row, size_t at)
{
    return row->value.len >= STAMP_ROWS_VALUE_BYTES ? load_be64((const uint8_t *)row->value.data + at) : 0;
}

/* Whether a stamp row is old, and belongs to an unlinked node. A lost peer's recent row stays: the peer may be beyond a
 * partition, and without its row it would fail the proofs with the nodes on its side. Requires the lock. */
static bool store_proof_is_obsolete(struct membership *m, const struct store_row *row, uint64_t now_ms)
{
    const uint64_t written_ms = store_proof_number_at(row, STAMP_ROWS_TIME_AT);
    const uint64_t age_ms = now_ms > written_ms ? now_ms - written_ms : written_ms - now_ms;
    return age_ms > STORE_PROOF_ROW_MS && !bytes_equal_text(row->name, m->runtime->name) &&
           !cluster_peer(m->cluster, row->name, &(uint16_t){0});
}

static int store_proof_save_stamp(struct membership *m, const struct store_try *loaded)
{
    const uint64_t now_ms = clock_wall_ms();
    uint8_t value[STAMP_ROWS_VALUE_BYTES];
    store_be64(value, m->proof.stamp);
    store_be64(value + STAMP_ROWS_TIME_AT, now_ms);
    store_be32(value + STAMP_ROWS_CREATION_AT, m->runtime->creation);
    struct store_row *changes = must_calloc(loaded->count + 1, sizeof *changes);
    uint32_t count = 0;
    changes[count++] = (struct store_row){STORE_STAMP, mesh_str(m->runtime->name), {value, sizeof value}, 0};
    pthread_mutex_lock(&m->lock);
    for (uint32_t i = 0; i < loaded->count && count <= STAMP_ROWS_MAX; i++)
        if (loaded->rows[i].part == STORE_STAMP && store_proof_is_obsolete(m, &loaded->rows[i], now_ms))
            changes[count++] = (struct store_row){.part = STORE_STAMP, .name = loaded->rows[i].name};
    pthread_mutex_unlock(&m->lock);
    const int rc = system_rows_save(loaded->store, loaded->save.expected, changes, count, loaded->until_ns);
    free(changes);
    return rc;
}

/* Reports the stamps that an access has read to the cluster. `stamps` is NULL if the access has failed. */
static void store_proof_report(struct membership *m, const struct cluster_stamp *stamps, uint32_t count)
{
    pthread_mutex_lock(&m->lock);
    if (!m->closed) {
        membership_refresh(m);
        (void)store_proof_poll(m);
        if (stamps != NULL)
            cluster_stamps_read(m->cluster, stamps, count);
        else
            cluster_stamps_failed(m->cluster);
        runner_wake_for_cluster(m);
    }
    pthread_mutex_unlock(&m->lock);
}

static int store_proof_change(void *context, const struct store_try *loaded)
{
    struct membership *m = context;
    const int rc = m->proof.stamp != 0 ? store_proof_save_stamp(m, loaded) : MESH_OK;
    if (rc != MESH_OK)
        return rc;
    struct cluster_stamp *stamps = must_calloc(loaded->count + 1, sizeof *stamps);
    uint32_t count = 0;
    for (uint32_t i = 0; i < loaded->count && count < STAMP_ROWS_MAX; i++)
        if (loaded->rows[i].part == STORE_STAMP)
            stamps[count++] = (struct cluster_stamp){loaded->rows[i].name, store_proof_number_at(&loaded->rows[i], 0)};
    store_proof_report(m, stamps, count);
    free(stamps);
    return MESH_OK;
}

/* The job never fails, because the cluster repeats a failed access itself, with a new stamp. */
static int store_proof_run(struct background *job)
{
    struct membership *m = container_of(job, struct membership, proof.job);
    if (system_rows_edit(m->proof.store, store_proof_change, m, clock_now_ns() + STORE_PROOF_ACCESS_NS) != MESH_OK)
        store_proof_report(m, NULL, 0);
    return MESH_OK;
}

void store_proof_access(struct membership *m, uint64_t stamp)
{
    m->proof.stamp = stamp;
    background_request(&m->proof.job, 0);
}

void store_proof_init(struct membership *m)
{
    static const struct background_type type = {"store proof", store_proof_run, {.first_ms = 100}, .serves_stop = true};
    struct durable *durable = &m->node->durable;
    if (durable->store == NULL || !store_is_database(durable->store))
        return;
    background_init(&m->proof.job, m->runtime, &type);
    m->proof.store = durable->store;
    m->proof.setbacks = store_setbacks(durable->store);
    m->proof.replacements = store_replacements(durable->store);
    (void)store_proof_poll(m);
    durable->withholds = store_proof_withholds;
}

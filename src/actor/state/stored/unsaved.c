/* The table of snapshots that the store has failed to save, and their retries: see unsaved.h.
 *
 * One task probes the store, with a growing delay. Each success starts a further task, so that a backlog shares
 * commits, and each failure ends one. A failed entry goes to the back of the queue, where it cannot block the others.
 */
#include "actor/state/stored/unsaved.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/task.h"
#include "actor/runtime/scheduler/worker.h"
#include "actor/state/merge.h"
#include "actor/state/state.h"
#include "base/placement/phash2.h"
#include "base/term/local_buf.h"
#include "base/term/nil.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/durations.h"
#include "base/util/log/limits.h"
#include "base/util/retry_policy.h"
#include "store/store.h"

#define UNSAVED_TICK_NS (100 * NS_PER_MS) /* the alarm's interval; also the delay of a retry in a stop */
#define UNSAVED_LOG_NS (60000 * NS_PER_MS)

enum { UNSAVED_WRITERS = 64, UNSAVED_STRIPE_BITS = 12, UNSAVED_STRIPES = 1 << UNSAVED_STRIPE_BITS };

static const struct retry_policy unsaved_retry = {.first_ms = 100, .max_ms = 800};

/* The table of entries. As in snapshots.c, the stripes follow the shards. Their own locks are not used. */
struct unsaved_index {
    struct slab_pool arrays;
    struct id_table table;
};

struct unsaved_entry {
    struct id_table_entry entry; /* must be first */
    struct list queued, aged;    /* the links in `queue`, unless the entry is being written, and in `by_age` */
    uint64_t hash, since_ns;
    struct usage *user;         /* the usage of the entry's capability; constant */
    struct unsaved_write write; /* owns its snapshot, which its ties follow in the same allocation */
    bool rewritten;             /* `write` was replaced while it was being written */
    bool moved;                 /* the entry was removed during its write, and only keeps later writes in order */
    mesh_store_key key;         /* constant views of `names` */
    uint8_t names[];
};

/* ---- The table. These functions need the lock ---- */

static uint64_t unsaved_hash(const struct runtime *rt, const mesh_store_key *key)
{
    return (uint64_t)(phash2_binary(key->id) % UNSAVED_STRIPES) << (64 - UNSAVED_STRIPE_BITS) |
           siphash13(rt->key, key->id.data, key->id.len) >> UNSAVED_STRIPE_BITS;
}

static bool unsaved_key_matches(const struct id_table_entry *entry, const void *wanted)
{
    const mesh_store_key *a = &((const struct unsaved_entry *)entry)->key, *b = wanted;
    return bytes_equal(a->id, b->id) && strcmp(a->module, b->module) == 0 && strcmp(a->capability, b->capability) == 0;
}

static struct unsaved_entry *unsaved_find(struct runtime *rt, const mesh_store_key *key)
{
    const struct unsaved *u = &rt->state->unsaved;
    if (u->index == NULL)
        return NULL;
    const uint64_t hash = unsaved_hash(rt, key);
    return (struct unsaved_entry *)id_table_find(id_table_stripe_of(&u->index->table, hash), hash, unsaved_key_matches,
                                                 key);
}

static size_t unsaved_entry_bytes(const mesh_store_key *key)
{
    return sizeof(struct unsaved_entry) + strlen(key->capability) + 1 + strlen(key->module) + 1 + key->id.len;
}

/* Adds to the bytes of the table and of the entry's user. For a decrease, `bytes` is negative and wraps around. */
static void unsaved_count_bytes(struct unsaved *u, const struct unsaved_entry *e, uint64_t bytes)
{
    atomic_fetch_add_explicit(&u->bytes, bytes, memory_order_relaxed);
    atomic_fetch_add_explicit(&e->user->snapshot_bytes, bytes, memory_order_relaxed);
}

bool unsaved_is_full(const struct runtime *rt, const struct usage *user)
{
    const struct unsaved *u = &rt->state->unsaved;
    return usage_is_exhausted(&rt->usages, atomic_load_explicit(&user->snapshot_bytes, memory_order_relaxed),
                              atomic_load_explicit(&u->bytes, memory_order_relaxed), u->max_bytes);
}

/* Returns an entry that has only its key. */
static struct unsaved_entry *unsaved_create_entry(const mesh_store_key *key)
{
    struct unsaved_entry *e = must_calloc(1, unsaved_entry_bytes(key));
    uint8_t *to = e->names;
    e->key.capability = bytes_pack(&to, (mesh_bytes){key->capability, strlen(key->capability) + 1}).data;
    e->key.module = bytes_pack(&to, (mesh_bytes){key->module, strlen(key->module) + 1}).data;
    e->key.id = bytes_pack(&to, key->id);
    return e;
}

static int unsaved_insert(struct runtime *rt, const mesh_store_key *key, struct usage *user, uint64_t since_ns,
                          struct unsaved_entry **added)
{
    struct unsaved *u = &rt->state->unsaved;
    if (u->index == NULL) {
        struct unsaved_index *index = must_calloc(1, sizeof *index);
        slab_init(&index->arrays, 0, sizeof(void *));
        if (id_table_init(&index->table, UNSAVED_STRIPES, &index->arrays) != MESH_OK) {
            slab_fini(&index->arrays);
            free(index);
            return MESH_ENOMEM;
        }
        u->index = index;
    }
    struct unsaved_entry *e = unsaved_create_entry(key);
    e->hash = unsaved_hash(rt, key);
    e->since_ns = since_ns;
    e->user = user;
    const int rc = id_table_insert(&u->index->table, id_table_stripe_of(&u->index->table, e->hash), e->hash, &e->entry);
    if (rc != MESH_OK) {
        free(e);
        return rc;
    }
    list_append(&u->queue, &e->queued);
    list_append(&u->by_age, &e->aged);
    atomic_fetch_add_explicit(&u->count, 1, memory_order_relaxed);
    unsaved_count_bytes(u, e, unsaved_entry_bytes(key));
    *added = e;
    return MESH_OK;
}

/* Takes an entry out of the table, for unsaved_free_entry. */
static void unsaved_unlink(struct unsaved *u, struct unsaved_entry *e)
{
    assert(atomic_load_explicit(&u->count, memory_order_relaxed) > 0);
    id_table_remove(&u->index->table, id_table_stripe_of(&u->index->table, e->hash), &e->entry);
    list_remove(&e->queued);
    list_unlink(&e->aged);
    atomic_fetch_sub_explicit(&u->count, 1, memory_order_relaxed);
    unsaved_count_bytes(u, e, -(uint64_t)(unsaved_entry_bytes(&e->key) + e->write.snapshot.len + e->write.ties.len));
}

/* Frees an entry and its snapshot. e may be NULL. */
static void unsaved_free_entry(struct unsaved_entry *e)
{
    if (e != NULL)
        free((void *)(uintptr_t)e->write.snapshot.data);
    free(e);
}

static bool unsaved_is_being_written(const struct unsaved_entry *e)
{
    return e->queued.next == NULL;
}

static void unsaved_remove(struct unsaved *u, struct unsaved_entry *e)
{
    e->moved = true;
    if (unsaved_is_being_written(e))
        return;
    unsaved_unlink(u, e);
    unsaved_free_entry(e);
}

/* ---- Retries ---- */

static bool unsaved_is_empty(const struct unsaved *u)
{
    return atomic_load_explicit(&u->count, memory_order_relaxed) == 0;
}

/* Returns since when a stop has waited without progress; 0 outside a stop. The lock must be held. */
static uint64_t unsaved_waiting_since_ns(const struct runtime *rt)
{
    const uint64_t stop_ns = state_stop_began_ns(rt), progress_ns = rt->state->unsaved.progress_ns;
    return stop_ns == 0 || stop_ns > progress_ns ? stop_ns : progress_ns;
}

/* Records that the store has answered a retry, which resets the back-off. The lock must be held. */
static void unsaved_record_progress(struct runtime *rt)
{
    struct unsaved *u = &rt->state->unsaved;
    const uint64_t since_ns = unsaved_waiting_since_ns(rt), now_ns = clock_now_ns();
    if (u->failing && since_ns != 0 && now_ns > since_ns)
        u->failed_ns += now_ns - since_ns;
    u->failing = false;
    u->progress_ns = now_ns;
    u->rounds = u->retry_ns = 0;
}

/* Writes an entry that the caller has taken from the queue. The lock is held, and released meanwhile. */
static int unsaved_write_entry(struct runtime *rt, struct unsaved_entry *e)
{
    struct unsaved *u = &rt->state->unsaved;
    struct unsaved_write write = e->write;
    LOCAL_BUF(copy);
    int rc = mesh_buf_append(&copy, write.snapshot.data, write.snapshot.len + write.ties.len);
    if (write.snapshot.data != NULL) {
        write.snapshot.data = copy.data;
        write.ties.data = rc == MESH_OK ? copy.data + write.snapshot.len : NULL;
    }
    assert(unsaved_is_being_written(e) && !e->moved);
    e->rewritten = false;
    pthread_mutex_unlock(&u->lock);
    if (rc == MESH_OK)
        rc = state_store_retry(rt, &e->key, &write);
    const uint64_t written_hash = rc == MESH_OK ? merge_hash(rt, write.snapshot) : 0;
    pthread_mutex_lock(&u->lock);
    assert(unsaved_is_being_written(e));
    const bool answered = rc == MESH_OK || rc == MESH_EMOVED;
    if (answered) {
        unsaved_record_progress(rt);
        u->saved += rc == MESH_OK;
    } else {
        u->failing = true;
        u->error = rc;
    }
    if (rc == MESH_OK)
        e->write.ancestor_hash = written_hash;
    if (e->moved || (answered && !e->rewritten)) {
        unsaved_unlink(u, e);
        unsaved_free_entry(e);
    } else {
        list_append(&u->queue, &e->queued);
    }
    return answered ? MESH_OK : rc;
}

static int unsaved_run_writer(mesh_node *node, void *arg)
{
    struct runtime *rt = arg;
    struct unsaved *u = &rt->state->unsaved;
    (void)node;
    pthread_mutex_lock(&u->lock);
    while (!list_is_empty(&u->queue)) {
        struct unsaved_entry *e = container_of(u->queue.next, struct unsaved_entry, queued);
        list_unlink(&e->queued);
        assert(u->queue.next != &e->queued && !e->moved);
        if (unsaved_write_entry(rt, e) != MESH_OK)
            break;
        if (list_is_empty(&u->queue) || u->writers >= UNSAVED_WRITERS || u->writers > rt->options.max_suspended / 4)
            continue;
        u->writers++;
        pthread_mutex_unlock(&u->lock);
        task_start(rt, unsaved_run_writer, rt);
        pthread_mutex_lock(&u->lock);
    }
    assert(u->writers > 0 && u->writers <= UNSAVED_WRITERS);
    if (--u->writers == 0)
        u->retry_ns = clock_now_ns() + retry_delay_ms(&unsaved_retry, u->rounds++, 0) * NS_PER_MS;
    pthread_mutex_unlock(&u->lock);
    return MESH_OK;
}

/* Returns the time at which a stop gives up, or UINT64_MAX. The time spent on the stop's earlier failures counts
 * towards it. The lock must be held. */
static uint64_t unsaved_deadline_ns(const struct runtime *rt)
{
    const struct unsaved *u = &rt->state->unsaved;
    const uint64_t since_ns = unsaved_waiting_since_ns(rt), patience_ns = rt->options.drain_ms * NS_PER_MS;
    const uint64_t spent_ns = u->failing ? u->failed_ns : 0;
    return since_ns == 0 ? UINT64_MAX : since_ns + (spent_ns < patience_ns ? patience_ns - spent_ns : 0);
}

/* Drops and reports the queued entries if the stop has given up. While the node still drains, they may move. */
static void unsaved_give_up_if_due(struct runtime *rt, uint64_t now_ns)
{
    struct unsaved *u = &rt->state->unsaved;
    struct store *store = store_of(&rt->state->store);
    if (!atomic_load_explicit(&rt->stopping, memory_order_relaxed))
        return;
    const bool given_up = store != NULL && store_has_given_up(store);
    for (;;) {
        struct unsaved_entry *e = NULL;
        pthread_mutex_lock(&u->lock);
        if ((given_up || now_ns >= unsaved_deadline_ns(rt)) && !list_is_empty(&u->queue)) {
            e = container_of(u->queue.next, struct unsaved_entry, queued);
            unsaved_unlink(u, e);
            u->saved = 0; /* there is no recovery to log */
        }
        pthread_mutex_unlock(&u->lock);
        if (e == NULL)
            return;
        state_count_failure(rt, &e->key);
        discard_state(rt, DISCARD_NOT_SAVED, &e->key);
        unsaved_free_entry(e);
    }
}

static void unsaved_log_retrying(struct runtime *rt)
{
    int error = MESH_OK;
    const uint64_t oldest_ms = unsaved_oldest_ms(rt, &error);
    log_write(&rt->log, MESH_LOG_ERROR, "snapshots are not saved; keeping them and retrying",
              log_name("error", mesh_str(mesh_error_name(error))),
              log_number("snapshots", (int64_t)atomic_load_explicit(&rt->state->unsaved.count, memory_order_relaxed)),
              log_number("oldest_unsaved_ms", (int64_t)oldest_ms));
}

static void unsaved_on_alarm(struct worker *w, struct alarm *alarm)
{
    struct runtime *rt = w->runtime;
    struct unsaved *u = container_of(alarm, struct unsaved, alarm);
    const uint64_t now_ns = worker_clock(w);
    unsaved_give_up_if_due(rt, now_ns);
    pthread_mutex_lock(&u->lock);
    assert(u->active);
    const bool retries =
        u->writers == 0 && !list_is_empty(&u->queue) && (now_ns >= u->retry_ns || state_stop_began_ns(rt) != 0);
    const bool active = u->active = !unsaved_is_empty(u);
    const bool logs = active && now_ns >= u->logged_ns + UNSAVED_LOG_NS;
    const uint64_t saved = u->saved, after_ms = (now_ns - u->began_ns) / NS_PER_MS;
    u->writers += retries;
    if (logs)
        u->logged_ns = now_ns;
    pthread_mutex_unlock(&u->lock);
    if (retries)
        task_start_on(rt, w, unsaved_run_writer, rt);
    if (logs)
        unsaved_log_retrying(rt);
    if (active) {
        alarm_set(rt, alarm, now_ns + UNSAVED_TICK_NS);
        return;
    }
    if (saved > 0)
        log_write(&rt->log, MESH_LOG_INFO, "kept snapshots are saved", log_number("snapshots", (int64_t)saved),
                  log_number("after_ms", (int64_t)after_ms));
    atomic_fetch_sub_explicit(&rt->tasks, 1, memory_order_release); /* pairs with runtime_is_quiet */
}

bool unsaved_delays_stop(struct runtime *rt)
{
    struct unsaved *u = &rt->state->unsaved;
    pthread_mutex_lock(&u->lock);
    /* Without a writer, the next alarm makes progress. A writer may hang in the program's own store. */
    const uint64_t deadline_ns = unsaved_deadline_ns(rt);
    const bool delays = u->active && deadline_ns != UINT64_MAX &&
                        (u->writers == 0 || clock_now_ns() < deadline_ns + STORE_GRACE_MS * NS_PER_MS);
    pthread_mutex_unlock(&u->lock);
    return delays;
}

int unsaved_settle(struct runtime *rt, const mesh_store_key *key)
{
    struct unsaved *u = &rt->state->unsaved;
    struct store *store = store_of(&rt->state->store);
    if (unsaved_is_empty(u))
        return MESH_OK;
    const bool stalled = store != NULL && store_is_stalled(store);
    int rc = MESH_OK;
    pthread_mutex_lock(&u->lock);
    struct unsaved_entry *e = unsaved_find(rt, key);
    if (e != NULL && !e->moved && (stalled || unsaved_is_being_written(e))) {
        rc = u->error;
    } else if (e != NULL && !e->moved) {
        list_unlink(&e->queued);
        rc = unsaved_write_entry(rt, e);
        if (rc == MESH_OK && unsaved_find(rt, key) != NULL) /* a state from another node has replaced it */
            rc = u->error;
    }
    pthread_mutex_unlock(&u->lock);
    return rc;
}

/* ---- Keeping and reading ---- */

void unsaved_init(struct unsaved *u)
{
    *u = (struct unsaved){.max_bytes = UNSAVED_MAX_BYTES};
    alarm_init(&u->alarm, unsaved_on_alarm);
    pthread_mutex_init(&u->lock, NULL);
    list_init(&u->queue);
    list_init(&u->by_age);
}

void unsaved_fini(struct unsaved *u)
{
    LIST_FOR_EACH_SAFE (struct unsaved_entry, e, &u->by_age, aged)
        unsaved_free_entry(e);
    if (u->index != NULL) {
        id_table_fini(&u->index->table);
        slab_fini(&u->index->arrays);
    }
    free(u->index);
    pthread_mutex_destroy(&u->lock);
}

/* Stores a copy of `write` in the entry e, or in a new one of `user` if e is NULL. The lock must be held. */
static int unsaved_set(struct runtime *rt, struct unsaved_entry *e, const mesh_store_key *key, struct usage *user,
                       const struct unsaved_write *write, uint64_t since_ns)
{
    struct unsaved *u = &rt->state->unsaved;
    const mesh_term snapshot = write->snapshot;
    const mesh_bytes ties = snapshot.data != NULL ? write->ties : (mesh_bytes){0};
    if (e != NULL && !e->moved && e->write.epoch > write->epoch)
        return MESH_EMOVED;
    if (e == NULL && snapshot.data == NULL && unsaved_is_full(rt, user))
        return limit_refuse(rt->limits, LIMIT_UNSAVED_SNAPSHOTS, MESH_ELIMIT);
    uint8_t *copy = snapshot.data != NULL ? malloc(snapshot.len + ties.len) : NULL;
    if (snapshot.data != NULL && copy == NULL)
        return MESH_ENOMEM;
    const uint64_t ancestor_hash = e == NULL || e->moved ? write->ancestor_hash : e->write.ancestor_hash;
    const int rc = e == NULL ? unsaved_insert(rt, key, user, since_ns, &e) : MESH_OK;
    if (rc != MESH_OK) {
        free(copy);
        return rc;
    }
    if (copy != NULL) {
        memcpy(copy, snapshot.data, snapshot.len);
        bytes_put(copy + snapshot.len, ties.data, ties.len);
    }
    unsaved_count_bytes(u, e, (uint64_t)snapshot.len + ties.len - e->write.snapshot.len - e->write.ties.len);
    free((void *)(uintptr_t)e->write.snapshot.data);
    e->write = (struct unsaved_write){write->epoch,
                                      ancestor_hash,
                                      {.data = copy, .len = snapshot.len},
                                      write->has_checkpoint,
                                      {copy != NULL ? copy + snapshot.len : NULL, ties.len}};
    e->rewritten = true;
    e->moved = false;
    return MESH_OK;
}

int unsaved_keep(struct runtime *rt, const mesh_store_key *key, const struct unsaved_write *write, int error,
                 uint64_t began_ns)
{
    struct unsaved *u = &rt->state->unsaved;
    assert(error != MESH_OK && error != MESH_EMOVED);
    const struct capability *capability = runtime_capability(rt, key->capability);
    struct usage *user = capability != NULL ? capability->usage : &rt->usages.outside;
    pthread_mutex_lock(&u->lock);
    const int rc = unsaved_set(rt, unsaved_find(rt, key), key, user, write, began_ns);
    const bool activates = rc == MESH_OK && !u->active;
    u->error = error;
    u->failing = true;
    if (activates) {
        u->active = true;
        u->began_ns = u->progress_ns = began_ns;
        u->logged_ns = clock_now_ns();
        u->saved = u->retry_ns = u->rounds = 0;
        atomic_fetch_add_explicit(&rt->tasks, 1, memory_order_relaxed); /* the caller keeps the node from stopping */
    }
    pthread_mutex_unlock(&u->lock);
    if (activates) {
        unsaved_log_retrying(rt);
        alarm_set(rt, &u->alarm, clock_now_ns() + UNSAVED_TICK_NS);
    }
    return rc;
}

int unsaved_replace(struct runtime *rt, const mesh_store_key *key, const struct unsaved_write *write)
{
    struct unsaved *u = &rt->state->unsaved;
    if (unsaved_is_empty(u))
        return MESH_ENOPROCESS;
    pthread_mutex_lock(&u->lock);
    struct unsaved_entry *e = unsaved_find(rt, key);
    const int rc = e != NULL ? unsaved_set(rt, e, key, e->user, write, 0) : MESH_ENOPROCESS;
    pthread_mutex_unlock(&u->lock);
    return rc;
}

/* Returns the key's entry with the lock held, or NULL without it. */
static struct unsaved_entry *unsaved_lock_entry(struct runtime *rt, const mesh_store_key *key)
{
    struct unsaved *u = &rt->state->unsaved;
    if (unsaved_is_empty(u))
        return NULL;
    pthread_mutex_lock(&u->lock);
    struct unsaved_entry *e = unsaved_find(rt, key);
    if (e != NULL && !e->moved)
        return e;
    pthread_mutex_unlock(&u->lock);
    return NULL;
}

bool unsaved_has(struct runtime *rt, const mesh_store_key *key)
{
    const bool has = unsaved_lock_entry(rt, key) != NULL;
    if (has)
        pthread_mutex_unlock(&rt->state->unsaved.lock);
    return has;
}

bool unsaved_has_any(struct runtime *rt)
{
    struct unsaved *u = &rt->state->unsaved;
    bool has = false;
    pthread_mutex_lock(&u->lock);
    for (struct list *link = u->by_age.next; link != &u->by_age && !has; link = link->next) {
        const struct unsaved_entry *e = container_of(link, struct unsaved_entry, aged);
        has = !e->moved;
    }
    pthread_mutex_unlock(&u->lock);
    return has;
}

bool unsaved_has_module(struct runtime *rt, const char *capability, const char *module)
{
    struct unsaved *u = &rt->state->unsaved;
    bool has = false;
    pthread_mutex_lock(&u->lock);
    LIST_FOR_EACH (const struct unsaved_entry, e, &u->by_age, aged)
        has = has || (e->write.snapshot.data != NULL && strcmp(e->key.module, module) == 0 &&
                      strcmp(e->key.capability, capability) == 0);
    pthread_mutex_unlock(&u->lock);
    return has;
}

bool unsaved_read(struct runtime *rt, const mesh_store_key *key, mesh_buf *out, mesh_buf *ties,
                  struct unsaved_write *write, int *rc)
{
    const struct unsaved_entry *e = unsaved_lock_entry(rt, key);
    if (e == NULL)
        return false;
    const mesh_term snapshot = e->write.snapshot;
    *write = e->write;
    write->snapshot = (mesh_term){0};
    write->ties = (mesh_bytes){0};
    *rc = snapshot.data != NULL ? mesh_buf_append(out, snapshot.data, snapshot.len) : MESH_ENOPROCESS;
    if (*rc == MESH_OK && ties != NULL)
        *rc = mesh_buf_append(ties, e->write.ties.data, e->write.ties.len);
    pthread_mutex_unlock(&rt->state->unsaved.lock);
    return true;
}

uint64_t unsaved_oldest_ms(struct runtime *rt, int *error)
{
    struct unsaved *u = &rt->state->unsaved;
    uint64_t age_ms = 0;
    pthread_mutex_lock(&u->lock);
    if (!list_is_empty(&u->by_age)) {
        const uint64_t since_ns = container_of(u->by_age.next, struct unsaved_entry, aged)->since_ns;
        age_ms = (clock_now_ns() - since_ns) / NS_PER_MS + 1; /* rounded up, so that it is not 0 */
        *error = u->error;
    }
    pthread_mutex_unlock(&u->lock);
    return age_ms;
}

/* ---- Moving to another node ---- */

bool unsaved_take(struct runtime *rt, const mesh_store_key *key, mesh_buf *out, struct saved_state *state)
{
    struct unsaved *u = &rt->state->unsaved;
    struct unsaved_entry *e = unsaved_lock_entry(rt, key);
    if (e == NULL)
        return false;
    const struct unsaved_write write = e->write;
    const bool deleted = write.snapshot.data == NULL;
    const mesh_term snapshot = deleted ? term_nil() : write.snapshot;
    const bool taken = mesh_buf_append(out, snapshot.data, snapshot.len + write.ties.len) == MESH_OK;
    if (taken)
        unsaved_remove(u, e);
    pthread_mutex_unlock(&u->lock);
    if (!taken)
        return false;
    const uint32_t changed =
        write.epoch > STATE_LOWEST_EPOCH ? state_changed_of_epoch(rt, write.epoch) : STATE_UNCHANGED;
    *state = (struct saved_state){.version = {.epoch = write.epoch, .changed = changed, .exact = true},
                                  .snapshot = {.data = out->data, .len = snapshot.len},
                                  .ties = {out->data + snapshot.len, write.ties.len},
                                  .deleted = deleted,
                                  .has_checkpoint = write.has_checkpoint};
    return true;
}

void unsaved_discard(struct runtime *rt, const mesh_store_key *key)
{
    struct unsaved_entry *e = unsaved_lock_entry(rt, key);
    if (e == NULL)
        return;
    unsaved_remove(&rt->state->unsaved, e);
    pthread_mutex_unlock(&rt->state->unsaved.lock);
}

/* Appends entries that have only the keys of a shard's entries to `keys`. */
static void unsaved_list_shard(struct unsaved *u, const char *capability, uint32_t shard, uint32_t shards,
                               struct list *keys)
{
    /* The step is the greatest common divisor of the two counts. */
    const uint32_t step = UINT32_C(1) << __builtin_ctz(shards | UNSAVED_STRIPES);
    pthread_mutex_lock(&u->lock);
    for (uint32_t i = shard % step; u->index != NULL && i < UNSAVED_STRIPES; i += step) {
        uint32_t cursor = 0;
        for (const struct id_table_entry *found;
             (found = id_table_next(&u->index->table.stripes[i], &cursor)) != NULL;) {
            const mesh_store_key *key = &((const struct unsaved_entry *)found)->key;
            if (strcmp(key->capability, capability) == 0 && phash2_range(key->id, shards) == shard)
                list_append(keys, &unsaved_create_entry(key)->queued);
        }
    }
    pthread_mutex_unlock(&u->lock);
}

void unsaved_take_shard(struct runtime *rt, const char *capability, uint32_t shard, uint32_t shards,
                        const struct snapshots_visitor *taker)
{
    struct list keys;
    if (unsaved_is_empty(&rt->state->unsaved))
        return;
    list_init(&keys);
    unsaved_list_shard(&rt->state->unsaved, capability, shard, shards, &keys);
    LIST_FOR_EACH_SAFE (struct unsaved_entry, listed, &keys, queued) {
        struct saved_state state;
        LOCAL_BUF(snapshot);
        if (taker->filter(taker->context, &listed->key) && unsaved_take(rt, &listed->key, &snapshot, &state))
            taker->take(taker->context, &listed->key, &state);
        unsaved_free_entry(listed);
    }
}

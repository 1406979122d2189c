/* Registration and lookup of the capabilities (named groups of shards) that this node serves. Thread-safe. */
#include "node/core/capabilities.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include <mesh/cluster.h>

#include "actor/durable/delivery/due.h"
#include "actor/runtime/routing/closing.h"
#include "actor/runtime/routing/epochs.h"
#include "actor/runtime/routing/shard.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/log/limits.h"
#include "base/util/log/log.h"
#include "node/core/membership.h"
#include "node/core/membership_view.h"
#include "node/core/name_list.h"
#include "node/core/node.h"
#include "node/core/rights.h"
#include "node/storage/quarantine_store.h"

struct capability_entry {
    struct capability_entry *next;
    struct capability *capability;
    mesh_capability_options options;
    struct ring *ring; /* NULL after the capability was removed */
    uint64_t removal;  /* orders the removed entries: the value of caps->removals after this removal */
};

void capabilities_init(struct capabilities *caps, struct runtime *rt)
{
    *caps = (struct capabilities){.runtime = rt};
    pthread_mutex_init(&caps->lock, NULL);
}

void capabilities_fini(struct capabilities *caps)
{
    while (caps->entries != NULL) {
        struct capability_entry *e = caps->entries;
        caps->entries = e->next;
        ring_release(e->ring);
        free(e);
    }
    pthread_mutex_destroy(&caps->lock);
}

/* Finds `name` in the sorted list. Returns the link to its entry, or else the insertion point. Requires the lock. */
static struct capability_entry **capabilities_find(struct capabilities *caps, const char *name, bool *found)
{
    struct capability_entry **at = &caps->entries;
    int order = 1;
    while (*at != NULL && (order = strcmp((*at)->capability->name, name)) < 0)
        at = &(*at)->next;
    *found = *at != NULL && order == 0;
    return at;
}

/* Returns a capability's entry, or NULL if the capability is unknown or removed. Requires the lock. */
static struct capability_entry *capabilities_find_live(struct capabilities *caps, const char *name)
{
    bool found;
    struct capability_entry **at = capabilities_find(caps, name, &found);
    return found && (*at)->ring != NULL ? *at : NULL;
}

static bool capabilities_same_options(const mesh_capability_options *a, const mesh_capability_options *b)
{
    return a->strategy == b->strategy && a->shards == b->shards && a->weight == b->weight && a->place == b->place &&
           a->place_context == b->place_context;
}

static void capabilities_hold_all(struct capabilities *caps, struct capability *capability)
{
    struct mesh_node *node = caps->runtime->owner;
    uint64_t epoch = epochs_next(caps->runtime);
    closing_set(capability, false); /* the capability may have been removed before */
    missing_modules_on_hold(&node->missing);
    quarantine_store_on_hold(node->quarantine_store, capability, false);
    for (uint32_t shard = 0; shard < capability->shards; shard++)
        shard_hold(capability, shard, epoch);
    due_poll_soon(caps->runtime);
}

/* Adds a capability that capabilities_may_add has accepted, unless it exists. Requires the lock. */
static int capabilities_add_one(struct capabilities *caps, const char *name, const mesh_capability_options *options,
                                struct ring *ring)
{
    bool found;
    struct capability_entry **at = capabilities_find(caps, name, &found), *e = found ? *at : NULL;
    if (e != NULL && e->ring != NULL)
        return MESH_OK;
    int rc = MESH_OK;
    if (e == NULL) {
        struct capability *capability;
        assert(*at == NULL || strcmp((*at)->capability->name, name) > 0);
        rc = runtime_add_capability(caps->runtime, name, options->shards, &capability);
        if (rc != MESH_OK)
            return rc;
        e = must_calloc(1, sizeof *e);
        e->capability = capability;
        e->next = *at;
        *at = e;
    }
    if (caps->membership != NULL)
        rc = membership_register(caps->membership, name, options);
    else
        capabilities_hold_all(caps, e->capability);
    if (rc != MESH_OK)
        return rc;
    e->options = *options;
    e->ring = ring_hold(ring);
    usage_count_capability(&caps->runtime->usages, 1);
    return MESH_OK;
}

/* Returns the error with which adding a capability is refused, or MESH_OK. Requires the lock. */
static int capabilities_may_add(struct capabilities *caps, const char *name, const mesh_capability_options *options,
                                bool keep)
{
    if (caps->membership != NULL && !rights_may_serve_here(caps->membership->node->rights, mesh_str(name)))
        return MESH_EDENIED;
    const struct capability_entry *live = capabilities_find_live(caps, name);
    if (live != NULL)
        return keep || capabilities_same_options(&live->options, options) ? MESH_OK : MESH_EEXISTS;
    const struct capability *earlier = runtime_capability(caps->runtime, name);
    return earlier == NULL || earlier->shards == options->shards ? MESH_OK : MESH_EEXISTS;
}

/* Frees removed capabilities, except for the latest few. If the class table is over half full, it frees those too. A
 * capability that still has processes, or that another node has, is left for a later call. Requires the lock. */
static void capabilities_retire_removed(struct capabilities *caps)
{
    const struct mesh_node *node = caps->runtime->owner;
    const uint64_t kept = runtime_classes_listed(caps->runtime) <= CLASSES_MAX / 2 ? CAPABILITIES_REMOVED_KEPT : 0;
    for (struct capability_entry *e, **at = &caps->entries; (e = *at) != NULL;) {
        if (e->ring == NULL && caps->removals - e->removal >= kept &&
            (caps->membership == NULL || !membership_has_capability(caps->membership, e->capability->name)) &&
            runtime_retire_capability(caps->runtime, e->capability)) {
            quarantine_store_on_retire(node->quarantine_store, e->capability);
            *at = e->next;
            free(e);
        } else {
            at = &e->next;
        }
    }
}

/* Checks that all capabilities would still fit into the one message that announces them. Requires the lock. */
static int capabilities_have_room(struct capabilities *caps, const char *const *names, size_t count)
{
    _Static_assert(MESH_CLUSTER_CAPABILITIES_MAX == CLUSTER_ENTRIES_MAX, "the public limit must match the protocol");
    size_t all = 0;
    if (caps->membership == NULL)
        return MESH_OK;
    for (const struct capability_entry *e = caps->entries; e != NULL; e = e->next)
        all += e->ring != NULL;
    for (size_t i = 0; i < count; i++)
        all += capabilities_find_live(caps, names[i]) == NULL;
    if (all <= MESH_CLUSTER_CAPABILITIES_MAX)
        return MESH_OK;
    log_write(&caps->runtime->log, MESH_LOG_ERROR, "too many capabilities for a cluster node",
              log_name("capability", mesh_str(names[count - 1])), log_number("capabilities", (int64_t)all),
              log_number("limit", MESH_CLUSTER_CAPABILITIES_MAX));
    return limit_refuse(caps->runtime->limits, LIMIT_CAPABILITIES, MESH_ELIMIT);
}

int capabilities_add(struct capabilities *caps, const char *const *names, size_t count,
                     const mesh_capability_options *options, bool keep)
{
    /* All the capabilities share one ring. It is built without the lock, since it may call the user's placement. */
    struct ring *ring = NULL;
    const mesh_bytes self = mesh_str(caps->runtime->name);
    int rc = ring_create(options->strategy, &self, &options->weight, 1, options->shards, options->place,
                         options->place_context, &ring);
    pthread_mutex_lock(&caps->lock);
    capabilities_retire_removed(caps);
    for (size_t i = 0; i < count && rc == MESH_OK; i++)
        rc = capabilities_may_add(caps, names[i], options, keep);
    rc = rc == MESH_OK ? capabilities_have_room(caps, names, count) : rc;
    for (size_t i = 0; i < count && rc == MESH_OK; i++)
        rc = capabilities_add_one(caps, names[i], options, ring);
    pthread_mutex_unlock(&caps->lock);
    ring_release(ring);
    return rc;
}

void capabilities_announce_store(struct capabilities *caps)
{
    pthread_mutex_lock(&caps->lock);
    for (struct capability_entry *e = caps->entries; e != NULL && caps->membership != NULL; e = e->next)
        if (e->ring != NULL) /* registering fails only during a drain, and membership_undrain repeats it */
            (void)membership_register(caps->membership, e->capability->name, &e->options);
    pthread_mutex_unlock(&caps->lock);
}

/* Releases a removed capability's shards, and waits for its idle processes to end. */
static void capabilities_close(struct capabilities *caps, struct capability *capability)
{
    if (caps->membership != NULL) {
        membership_unregister(caps->membership, capability->name, caps->runtime->options.drain_ms);
        return;
    }
    struct wait_group *idle = wait_group_create();
    closing_set(capability, true);
    for (uint32_t shard = 0; shard < capability->shards; shard++)
        shard_close(caps->runtime, capability, shard, idle);
    wait_group_wait(idle, caps->runtime->options.drain_ms);
    wait_group_unref(idle);
}

int capabilities_remove(struct capabilities *caps, const char *name)
{
    struct capability *capability = NULL;
    pthread_mutex_lock(&caps->lock);
    struct capability_entry *e = capabilities_find_live(caps, name);
    if (e != NULL) {
        capability = e->capability;
        ring_release(e->ring);
        e->ring = NULL;
        e->removal = ++caps->removals;
    }
    pthread_mutex_unlock(&caps->lock);
    if (capability == NULL)
        return MESH_OK;
    runtime_count_leaving(caps->runtime, 1);
    capabilities_close(caps, capability);
    runtime_count_leaving(caps->runtime, -1);
    usage_count_capability(&caps->runtime->usages, -1);
    pthread_mutex_lock(&caps->lock);
    capabilities_retire_removed(caps);
    pthread_mutex_unlock(&caps->lock);
    return MESH_OK;
}

bool capabilities_has(struct capabilities *caps, const char *name)
{
    uint32_t shards;
    return capabilities_shards(caps, name, &shards) == MESH_OK;
}

int capabilities_names(struct capabilities *caps, mesh_names **out)
{
    pthread_mutex_lock(&caps->lock);
    size_t count = 0, at = 0;
    for (struct capability_entry *e = caps->entries; e != NULL; e = e->next)
        count += e->ring != NULL;
    const char **names = must_calloc(count + 1, sizeof *names);
    for (struct capability_entry *e = caps->entries; e != NULL; e = e->next)
        if (e->ring != NULL)
            names[at++] = e->capability->name;
    int rc = name_list_create(names, count, out);
    free(names);
    pthread_mutex_unlock(&caps->lock);
    return rc;
}

int capabilities_shards(struct capabilities *caps, const char *name, uint32_t *shards)
{
    pthread_mutex_lock(&caps->lock);
    struct capability_entry *e = capabilities_find_live(caps, name);
    if (e != NULL)
        *shards = e->capability->shards;
    pthread_mutex_unlock(&caps->lock);
    return e != NULL ? MESH_OK : MESH_ENOCAPABILITY;
}

struct ring *capabilities_ring(struct capabilities *caps, const char *name, enum mesh_strategy *strategy)
{
    pthread_mutex_lock(&caps->lock);
    struct capability_entry *e = capabilities_find_live(caps, name);
    struct ring *ring = e != NULL ? ring_hold(e->ring) : NULL;
    if (e != NULL)
        *strategy = e->options.strategy;
    pthread_mutex_unlock(&caps->lock);
    return ring;
}

int capabilities_owner(struct capabilities *caps, const char *name, uint32_t shard, char *owner, size_t size)
{
    enum mesh_strategy strategy;
    struct ring *ring = capabilities_ring(caps, name, &strategy);
    if (ring == NULL)
        return MESH_ENOCAPABILITY;
    int rc = MESH_EINVAL;
    if (shard < ring_shards(ring)) {
        mesh_bytes found = ring_name(ring, ring_owner(ring, shard));
        rc = found.len < size ? MESH_OK : MESH_ETOOBIG;
        if (rc == MESH_OK)
            bytes_to_text(owner, found);
    }
    ring_release(ring);
    return rc;
}

static uint64_t capabilities_live(struct capability *capability)
{
    uint64_t live = 0;
    for (uint32_t shard = 0; shard < capability->shards; shard++)
        live += shard_count(capability, shard);
    return live;
}

int capabilities_passivate(struct capabilities *caps, const char *name, uint32_t idle_ms, uint64_t *count)
{
    pthread_mutex_lock(&caps->lock);
    const struct capability_entry *e = capabilities_find_live(caps, name);
    struct capability *capability = e != NULL ? e->capability : NULL;
    pthread_mutex_unlock(&caps->lock);
    if (capability == NULL)
        return MESH_ENOCAPABILITY;
    struct wait_group *d = wait_group_create();
    for (uint32_t shard = 0; shard < capability->shards; shard++)
        shard_passivate(caps->runtime, capability, shard, idle_ms, d);
    const bool stuck = !wait_group_wait(d, caps->runtime->options.drain_ms) && wait_group_is_stuck(d);
    *count = d->ended;
    if (stuck)
        log_write(&caps->runtime->log, MESH_LOG_WARN, "passivation timed out", log_name("capability", mesh_str(name)),
                  log_number("asleep", (int64_t)d->ended), log_number("left", (int64_t)capabilities_live(capability)),
                  log_number("drain_ms", caps->runtime->options.drain_ms));
    wait_group_unref(d);
    return stuck ? MESH_ETIMEOUT : MESH_OK;
}

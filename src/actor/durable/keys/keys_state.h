/* The in-memory state of a process's idempotency keys, shared by the files of this folder. Everything needs ownership
 * of the process, unless noted. */
#ifndef ACTOR_DURABLE_KEYS_KEYS_STATE_H
#define ACTOR_DURABLE_KEYS_KEYS_STATE_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/term.h>

#include "actor/durable/durable.h"
#include "actor/durable/keys/keys.h"
#include "actor/durable/keys/keys_filter.h"
#include "base/util/hash_table.h"
#include "store/store.h"

struct actor;
struct message;
struct runtime;
struct worker;

/* ---- keys_waiters.c ----
 *
 * The keyed calls of one process that wait for a deferred reply: for each key the first call, and its repeats. Keys are
 * identified by a keyed hash. All functions take constant amortized time. A zeroed struct is an empty table. */

/* The limit on first calls, and separately on repeats. Tests lower it. */
extern uint32_t keys_waiters_max;

struct keys_waiters {
    struct hash_table keys;
    uint32_t repeats;
    uint32_t prune_at;  /* twice the number of calls after the last pruning; at about this many, prune again */
    uint64_t pruned_ns; /* the time of the last pruning */
};

void keys_waiters_fini(struct keys_waiters *waiters);

/* Whether another first call may be added. Here and below, w is the running worker. */
bool keys_waiters_have_room(struct keys_waiters *waiters, struct worker *w);

/* Adds a key whose first call has a deferred reply. due_ms is the key's expiry time. `payload` is NULL if the key has a
 * row. Otherwise the call is repeatable, and *payload is the canonical hash of its payload. */
void keys_waiters_add_first(struct keys_waiters *waiters, struct worker *w, uint64_t key, uint64_t due_ms,
                            const uint64_t *payload);

/* Returns the canonical hash of the payload of a key's first call, or NULL unless that call is repeatable. The pointer
 * is valid until the table changes. */
const uint64_t *keys_waiters_payload_of(const struct keys_waiters *waiters, uint64_t key);

/* Removes the key of a repeatable call that has no reply, and gives its repeats back to the process a. */
void keys_waiters_give_back(struct keys_waiters *waiters, struct worker *w, struct actor *a, uint64_t key);

/* Removes a key, and leaves its repeats as they are. */
void keys_waiters_remove(struct keys_waiters *waiters, uint64_t key);

/* Adds m, a repeat. MESH_ENOREPLY: the first call can get no reply. MESH_EBUSY: the limit is reached. MESH_ENOMEM. */
int keys_waiters_add_repeat(struct keys_waiters *waiters, struct worker *w, uint64_t key, struct message *m);

/* Sends the reply to the repeats of a key, and removes the key. reply.data NULL: they get MESH_ENOREPLY. w may be NULL.
 */
void keys_waiters_reply(struct keys_waiters *waiters, struct runtime *rt, struct worker *w, uint64_t key,
                        mesh_term reply);

/* ---- The keys of a process ---- */

/* The state that a process needs only if it has more keys than it keeps in memory. */
struct keys_uncached {
    /* While `filtering`, evicted keys are added to the filter. It has all uncached keys once no scan is pending. */
    bool filtering;
    struct keys_filter filter;
    struct keys_scan *scan;
    int64_t lookups; /* the number of lookups made without a filter; negative after a failed scan */

    struct store_cursor cursor; /* where the search for expired keys continues; no stored key precedes it */
    uint64_t query_ms;          /* the earliest time of the next query for expired keys */
};

struct keys {
    uint64_t batch_version; /* the sweep continues when this version is committed; 0 if no sweep is running */
    uint32_t kept_count;    /* the number of keys that the last eviction kept, because they were unsaved */
    uint64_t kept_bytes;
    struct keys_waiters waiters;
    struct keys_uncached *uncached; /* NULL until it is needed */
    struct rows *tentative;         /* the names of the keys stored while the process was tentative, or NULL */
};

/* Returns the process's keys, which the first use creates. */
struct keys *keys_of(struct gate *g);

/* ---- keys_cache.c ---- */

struct keys_uncached *keys_uncached_of(struct gate *g);
void keys_free_uncached(struct keys *keys);

/* Sets *row to the key's row, which may have expired, or to NULL. May suspend c. `ahead` and errors are as
 * for durable_find. */
int keys_find(struct coroutine *c, mesh_bytes key, durable_names_fn ahead, const struct store_row **row);

/* Adds a key to a lookup, unless the filter shows that the store lacks it. */
void keys_add_name(struct gate *g, mesh_bytes key, struct durable_names *names);

/* Returns the expiry time of a key that is written now. */
uint64_t keys_expiry_ms(const struct gate *g);

#endif

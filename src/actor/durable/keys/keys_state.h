/* The in-memory state of a process's idempotency keys, shared by keys.c, keys_cache.c and keys_expiry.c. Everything
 * needs ownership of the process, unless noted. */
#ifndef ACTOR_DURABLE_KEYS_KEYS_STATE_H
#define ACTOR_DURABLE_KEYS_KEYS_STATE_H

#include "actor/durable/durable.h"
#include "actor/durable/keys/keys.h"
#include "actor/durable/keys/keys_filter.h"
#include "actor/durable/keys/keys_waiters.h"
#include "store/store.h"

/* The part that only a process with more keys than it caches needs. */
struct keys_uncached {
    /* While `filtering`, evicted keys are added to the filter. It has all uncached keys once no scan is pending. */
    bool filtering;
    struct keys_filter filter;
    struct keys_scan *scan;
    int64_t lookups; /* made without a filter; negative after a failed scan */

    struct store_cursor cursor; /* no stored key precedes it */
    uint64_t query_ms;          /* the store is not asked for expired keys before then */

    bool limited;        /* KEYS_BYTES_MAX applies */
    uint64_t recheck_ns; /* when `limited` is next updated */
    bool measured;       /* `bytes` is valid */
    uint64_t bytes;      /* of all keys, as KEYS_BYTES_MAX counts them */
};

struct keys {
    uint64_t batch_version; /* the sweep continues when this version is committed; 0: there is none */
    uint32_t kept_count;    /* the keys that the last eviction left, because they were unsaved */
    uint64_t kept_bytes;
    struct keys_waiters waiters;
    struct keys_uncached *uncached; /* or NULL */
    struct rows *tentative;         /* the names of the keys that it has stored while it was tentative, or NULL */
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

/* Whether the process may have another key. May suspend c. MESH_EBUSY: KEYS_BYTES_MAX applies. MESH_ESYSTEM. */
int keys_check_room(struct coroutine *c);

/* Writes a key's row. Errors: MESH_ENOMEM. */
int keys_put_row(struct gate *g, const struct store_row *row);

/* store_measure_keys for the process on c, which it may suspend. */
int keys_measure(struct coroutine *c, uint32_t limit, struct store_size *size);

/* ---- keys_expiry.c ---- */

/* Returns the expiry time of a key that is written now. */
uint64_t keys_expiry_ms(const struct gate *g);

/* ---- keys_refusals.c. request: the payload of a client's keyed call ---- */

/* Whether m, which has its outcome, is a client's call that was refused or dropped. */
bool keys_is_refusal(const struct message *m);

/* Whether the running step has done more than reply to m. May take a snapshot. */
bool keys_step_has_effect(struct coroutine *c, const struct message *m);

/* Whether the request's subject may use a new key. */
bool keys_has_allowance(const struct gate *g, mesh_term request);

/* Counts a stored outcome: a refusal uses the subject's allowance, and an acceptance renews it. */
void keys_count_outcome(const struct gate *g, mesh_term request, bool is_refusal);

/* Records a key for keys_drop_tentative. */
void keys_note_tentative(struct gate *g, mesh_bytes key);

#endif

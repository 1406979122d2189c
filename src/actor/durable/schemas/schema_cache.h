/* A node's copy of each module's records, and its verdicts on the parts that the module's versions use. Private to this
 * folder. The functions are thread-safe, and run as user code. */
#ifndef ACTOR_DURABLE_SCHEMAS_SCHEMA_CACHE_H
#define ACTOR_DURABLE_SCHEMAS_SCHEMA_CACHE_H

#include <stdatomic.h>

#include "actor/durable/schemas/schema_rows.h"
#include "actor/durable/schemas/schemas.h"
#include "actor/runtime/scheduler/background.h"
#include "base/containers/fair_queue.h"
#include "base/util/hash_table.h"
#include "base/util/log/log.h"
#include "base/util/threads/lock.h"

/* SCHEMA_CACHE_TABLES_MAX limits the checked tables of each version that MESH_TABLES does not declare. */
enum { SCHEMA_CACHE_MS = 1000, SCHEMA_CACHE_TABLES_MAX = 256 };

/* The cache of one module, which its versions share. Only one caller at a time has the *turn*, which is the right to
 * use the store and to change the verdicts. */
struct schema_cache {
    struct schema_cache *next;
    const char *name;                    /* the name of the module */
    struct schema_build *_Atomic builds; /* the module's versions, newest first; synchronized like durable->schemas */
    /* A leaf lock. The caller that has the turn may read `rows`, `generation` and the `uses` of the builds without
     * it. */
    struct spin lock;
    bool has_turn;
    struct fair_queue waiters;
    struct schema_rows rows;
    bool is_ahead; /* `rows` includes a save that may still be queued */
    uint64_t
        generation; /* increases when verdicts become outdated, as by a change of `rows`; 0 before the first load */
    uint64_t expires_ns;
    struct background renewal;
    uint32_t idle_renewals;    /* the number of renewals since the last access */
    atomic_bool is_renewing;   /* `renewal` is requested or running */
    atomic_bool is_introduced; /* schema_cache_introduce has run */
    struct log_limit log_refusals;
};

extern const struct background_type schema_cache_renewal;

/* One version of a module. The members up to is_typed are constant. */
struct schema_build {
    struct schema_build *next;
    struct runtime *runtime;
    const struct module *module;
    /* The module's own init and restore, which the wrappers in schemas.c call. */
    int (*init)(mesh_process *, void *, mesh_term), (*restore)(mesh_process *, void *, mesh_term);
    struct schema_cache *cache;
    bool is_typed;            /* the module's state has types; its tables may have some even without this */
    mesh_buf schema;          /* the version's schema; empty until the first access. Needs the turn */
    uint32_t tables;          /* the number of uses that count towards SCHEMA_CACHE_TABLES_MAX. Needs the turn */
    bool has_served;          /* the version's methods have been recorded. Needs the turn */
    struct hash_table uses;   /* the parts that the version uses; guarded by cache->lock, like the next member */
    bool has_all_methods;     /* `uses` has the state and all methods of `schema` */
    atomic_bool owes_record;  /* the record of the state is still to be saved, because the store has failed */
    struct background report; /* the job that logs how the version's types differ from the records */
};

struct schema_access {
    struct schema_id id;
    const mesh_shape *key, *value; /* the types of a table's keys and values */
    bool writes, adds_key;
    bool never_waits; /* the access returns MESH_EBUSY instead of waiting */
    bool is_repeat;   /* the message is already saved, so an earlier refusal still holds */
};

/* Compares a part with the records, and records it if the access writes. May suspend. MESH_ENOMATCH sets *why. Other
 * errors are the store's. */
int schema_cache_admit(struct schema_build *b, const struct schema_access *access, struct schemas_refusal *why);

/* Creates the module's reserved process without a record, unless it exists. The store must not be shared. */
void schema_cache_introduce(struct schema_cache *cache);

/* Whether the cache has later records than those just loaded. Needs the lock or the turn. */
static inline bool schema_cache_is_ahead(const struct schema_cache *cache, const struct schema_rows *loaded)
{
    return cache->is_ahead && loaded->version.count < cache->rows.version.count;
}

#endif

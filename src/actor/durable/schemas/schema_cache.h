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

enum { SCHEMA_CACHE_MS = 1000, SCHEMA_CACHE_TABLES_MAX = 256 /* outside MESH_TABLES, for each version */ };

/* Shared by the versions of a module. Only the caller that has the turn uses the store and changes the verdicts. */
struct schema_cache {
    struct schema_cache *next;
    const char *name;                    /* of the module */
    struct schema_build *_Atomic builds; /* newest first; like durable->schemas */
    struct spin lock; /* a leaf. The turn suffices to read `rows`, `generation`, and the uses of its builds */
    bool has_turn;
    struct fair_queue waiters;
    struct schema_rows rows;
    bool is_ahead;       /* `rows` includes a save that may still be queued */
    uint64_t generation; /* of `rows`; 0: never loaded */
    uint64_t expires_ns;
    struct background renewal;
    uint32_t idle_renewals;    /* since the last access */
    atomic_bool is_renewing;   /* `renewal` is requested or runs */
    atomic_bool is_introduced; /* schema_cache_introduce has run */
    struct log_limit log_refusals;
};

extern const struct background_type schema_cache_renewal;

/* One version of a module. Constant, apart from the last fields. */
struct schema_build {
    struct schema_build *next;
    struct runtime *runtime;
    const struct module *module;
    int (*init)(mesh_process *, void *, mesh_term), (*restore)(mesh_process *, void *, mesh_term); /* unwrapped */
    struct schema_cache *cache;
    bool is_typed;            /* apart from its tables */
    mesh_buf schema;          /* empty until the first access; for the caller that has the turn */
    uint32_t tables;          /* likewise: the uses that count towards SCHEMA_CACHE_TABLES_MAX */
    bool has_served;          /* likewise: its methods were recorded */
    struct hash_table uses;   /* under cache->lock, like the next field */
    bool has_all_methods;     /* `uses` has those of `schema`, and the state */
    atomic_bool owes_record;  /* the store has failed at the record of the state */
    struct background report; /* logs how its types differ from the records */
};

struct schema_access {
    struct schema_id id;
    const mesh_shape *key, *value; /* of a table */
    bool writes, adds_key;
    bool never_waits; /* MESH_EBUSY instead */
    bool is_repeat;   /* of a saved message, so an earlier refusal still holds */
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

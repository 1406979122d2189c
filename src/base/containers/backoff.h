/* Exponential restart back-off for processes (actors) that keep crashing, tracked per id. Thread-safe.
 *
 * After BACKOFF_FREE crashes, each within BACKOFF_WINDOW_NS of the previous one, the id may not start for a delay that
 * doubles with each further crash. At most BACKOFF_ENTRIES recently crashed ids are tracked. */
#ifndef BASE_CONTAINERS_BACKOFF_H
#define BASE_CONTAINERS_BACKOFF_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/node.h>

#include "base/util/siphash.h"
#include "base/util/threads/lock.h"

enum { BACKOFF_ENTRIES = 1 << 14, BACKOFF_WAYS = 4, BACKOFF_FREE = 3, BACKOFF_CULPRITS = 32 };

#define BACKOFF_FIRST_NS UINT64_C(100000000)
#define BACKOFF_MAX_NS UINT64_C(30000000000)
#define BACKOFF_WINDOW_NS UINT64_C(5000000000)

struct backoff_entry {
    uint64_t hash;    /* hash of the id and its class (module and capability); 0 if the entry is unused */
    uint64_t last_ns; /* time of the last crash */
    uint32_t crashes; /* the number of consecutive crashes */
    uint32_t class_index;
};

/* One of the last BACKOFF_CULPRITS ids that have crashed. The ids themselves are kept, to show them to operators. */
struct backoff_culprit {
    uint64_t hash, last_ns;
    uint64_t crashes; /* the number of crashes since the id entered the list; 0 if the entry is unused */
    uint32_t class_index;
    size_t id_len;
};

/* The crash records of a node: a set-associative cache with BACKOFF_WAYS entries per set, which evicts the oldest. */
struct backoff {
    struct siphash_key key;    /* the SipHash key for hashing ids; constant */
    _Atomic uint64_t noted;    /* the total number of recorded crashes */
    _Atomic uint64_t until_ns; /* when all delays have ended, so lookups can skip the lock; written under the lock */
    struct spin lock;
    struct backoff_entry *entries;
    struct backoff_culprit culprits[BACKOFF_CULPRITS];
    char (*culprit_ids)[MESH_ID_MAX]; /* the id of each entry of `culprits` */
};

void backoff_init(struct backoff *b, struct siphash_key key);
void backoff_fini(struct backoff *b);

void backoff_note(struct backoff *b, uint32_t class_index, mesh_bytes id, uint64_t now_ns);

/* Counts a failure to load a process's state as a crash. The delay stays short, for a quick restart after an outage. */
void backoff_note_unloaded(struct backoff *b, uint32_t class_index, mesh_bytes id, uint64_t now_ns);

/* Whether the id may not start yet, because its delay is still running. */
bool backoff_refuses(struct backoff *b, uint32_t class_index, mesh_bytes id, uint64_t now_ns);

/* Clears the id's delay and crash count. */
void backoff_forget(struct backoff *b, uint32_t class_index, mesh_bytes id);

/* Forgets all crashes of a class (a module and a capability), so that its index can be reused. */
void backoff_forget_class(struct backoff *b, uint32_t class_index);

/* Copies an entry of the unordered list of recent crashes, and its id. Returns false if index is past the end. */
bool backoff_culprit_at(struct backoff *b, size_t index, struct backoff_culprit *culprit, char id[MESH_ID_MAX]);

#endif

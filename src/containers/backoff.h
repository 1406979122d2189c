/* Back-off: an id that keeps crashing may not start again at once. That id only.
 *
 * After BACKOFF_FREE crashes, each within BACKOFF_WINDOW_NS of the one before, the id is refused for a time that
 * doubles with every further crash. Kept for the ids that crashed last, at most BACKOFF_ENTRIES of them. */
#ifndef CONTAINERS_BACKOFF_H
#define CONTAINERS_BACKOFF_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/node.h>

#include "base/lock.h"
#include "base/siphash.h"

enum { BACKOFF_ENTRIES = 1 << 14, BACKOFF_WAYS = 4, BACKOFF_FREE = 3, BACKOFF_CULPRITS = 32 };

#define BACKOFF_FIRST_NS UINT64_C(100000000)
#define BACKOFF_MOST_NS UINT64_C(30000000000)
#define BACKOFF_WINDOW_NS UINT64_C(5000000000)

struct backoff_entry {
    uint64_t hash;    /* of class and id; 0: unused */
    uint64_t last_ns; /* the last crash */
    uint32_t crashes; /* in a row */
};

/* One of the last BACKOFF_CULPRITS ids that crashed. Of these the id itself is kept, for operators. */
struct backoff_culprit {
    uint64_t hash, last_ns;
    uint64_t crashes; /* since it came among them; 0: unused */
    uint32_t class_index;
    size_t id_len;
};

/* Sets of BACKOFF_WAYS entries; the oldest of a set makes way. */
struct backoff {
    struct siphash_key key; /* constant */
    _Atomic uint64_t noted; /* crashes so far: while 0, nothing is refused */
    struct spin lock;
    struct backoff_entry *entries;
    struct backoff_culprit culprits[BACKOFF_CULPRITS];
    char (*culprit_ids)[MESH_ID_MAX]; /* in the same order */
};

void backoff_init(struct backoff *b, struct siphash_key key);
void backoff_fini(struct backoff *b);

/* A process with this id crashed. Any thread. */
void backoff_note(struct backoff *b, uint32_t class_index, mesh_bytes id, uint64_t now_ns);

/* The same for a process whose state could not be loaded. Its delay stays short, so that an outage of the store does
 * not outlast the store's return. */
void backoff_note_unloaded(struct backoff *b, uint32_t class_index, mesh_bytes id, uint64_t now_ns);

/* Whether the id may not start yet. Any thread. */
bool backoff_refuses(struct backoff *b, uint32_t class_index, mesh_bytes id, uint64_t now_ns);

/* It may start at once, however often it has crashed. Any thread. */
void backoff_forget(struct backoff *b, uint32_t class_index, mesh_bytes id);

/* Copies a culprit, and its id. They are numbered from 0, in no order; false: there are not so many. Any thread. */
bool backoff_culprit_at(struct backoff *b, size_t index, struct backoff_culprit *culprit, char id[MESH_ID_MAX]);

#endif

/* The keyed calls of one process that wait for a deferred reply: for each key the first call, and its repeats.
 *
 * Keys are identified by a keyed hash. All functions need ownership of the process, and take constant amortized time. A
 * zeroed struct is an empty table. */
#ifndef ACTOR_DURABLE_KEYS_KEYS_WAITERS_H
#define ACTOR_DURABLE_KEYS_KEYS_WAITERS_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/term.h>

#include "base/util/hash_table.h"

struct message;
struct runtime;
struct worker;

/* The limit on first calls, and separately on repeats. Tests lower it. */
extern uint32_t keys_waiters_max;

struct keys_waiters {
    struct hash_table keys;
    uint32_t repeats;
    uint32_t prune_at;  /* the number of calls at which those that no longer wait are removed */
    uint64_t pruned_ns; /* when that last happened */
};

void keys_waiters_fini(struct keys_waiters *waiters);

/* Whether another first call may be added. w: the running worker, as below. */
bool keys_waiters_have_room(struct keys_waiters *waiters, struct worker *w);

/* Adds a key whose first call has a deferred reply. due_ms: when it expires. */
void keys_waiters_add_first(struct keys_waiters *waiters, struct worker *w, uint64_t key, uint64_t due_ms);

/* Adds m, a repeat. MESH_ENOREPLY: the first call can get no reply. MESH_EBUSY: the limit is reached. MESH_ENOMEM. */
int keys_waiters_add_repeat(struct keys_waiters *waiters, struct worker *w, uint64_t key, struct message *m);

/* Sends the reply to the repeats of a key, and removes the key. reply.data NULL: they get MESH_ENOREPLY. w may be NULL.
 */
void keys_waiters_reply(struct keys_waiters *waiters, struct runtime *rt, struct worker *w, uint64_t key,
                        mesh_term reply);

#endif

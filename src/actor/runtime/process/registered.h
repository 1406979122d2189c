/* Registered names of local processes, and the hook that removes ended processes from groups and topics.
 *
 * Names are removed lazily: a lookup checks that the process is alive, and the dead ones are purged when the
 * table has doubled or is full.
 *
 * A sender looks a name up for each message, so short names that were found lately are read without the lock. */
#ifndef ACTOR_RUNTIME_PROCESS_REGISTERED_H
#define ACTOR_RUNTIME_PROCESS_REGISTERED_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

#include <mesh/bytes.h>

#include "base/util/hash_table.h"
#include "base/util/log/log.h"

struct runtime;
struct worker;

enum { REGISTERED_MAX = 65536, REGISTERED_RECENT = 64, REGISTERED_RECENT_WORDS = 6 };

/* A hook that runs, without a lock, when a member of a group or topic has ended. w is the running worker or NULL. */
struct registered_watcher {
    void (*gone)(void *context, struct worker *w, uint64_t number);
    void *context;
};

/* A copy of an entry of the table, written under the lock. The stores release and the loads acquire, so a reader that
 * sees any part of a change also sees a different `version` afterwards. */
struct registered_recent {
    _Atomic uint64_t version;                        /* odd during a change */
    _Atomic uint64_t number;                         /* 0: the copy is empty */
    _Atomic uint64_t words[REGISTERED_RECENT_WORDS]; /* the name, padded with zeros, and in the last byte its length */
};

struct registered {
    struct registered_recent recent[REGISTERED_RECENT]; /* indexed by a hash of the name */
    struct registered_watcher watcher;                  /* set before any process joins a group or topic */
    pthread_mutex_t lock;                               /* guards the fields below; taken before a stripe lock */
    struct hash_table table;
    uint32_t purged_count;   /* the table's size after the last purge */
    struct log_limit purges; /* limits how often a full table is purged, so that refusals stay cheap */
};

void registered_init(struct registered *names);
void registered_fini(struct registered *names);

/* Registers a name for the process `number`. Any thread. Fails with MESH_EEXISTS, MESH_ENOPROCESS or MESH_ELIMIT. */
int registered_add(struct runtime *rt, mesh_bytes name, uint64_t number);
/* Unregisters a name. MESH_ENOPROCESS: no live process has it. Any thread. */
int registered_remove(struct runtime *rt, mesh_bytes name);
/* Returns the number of the live process with this name, or 0. Any thread. It takes a lock of the id table,
 * and may take `lock`. */
uint64_t registered_find(struct runtime *rt, mesh_bytes name);

/* Calls visit, under the lock, for each name, including those of processes that have ended. Any thread. */
void registered_each(struct runtime *rt, void (*visit)(void *context, mesh_bytes name, uint64_t number), void *context);

#endif

/* Where processes of this node are listed: under names here, in groups and topics by the layer above.
 *
 * A name is its process's until that ends. Nobody tells the table of an end: when a name is looked up it asks whether
 * the process lives, and when it is full it forgets the names of the dead. The layer above is told of the ends of those
 * that have the flag ACTOR_MEMBER. */
#ifndef RUNTIME_REGISTERED_H
#define RUNTIME_REGISTERED_H

#include <pthread.h>
#include <stdint.h>

#include <mesh/bytes.h>

#include "base/hash_table.h"

struct runtime;
struct worker;

enum { REGISTERED_MAX = 65536 };

/* A process with that flag has ended: it has left all its lists. w: the running worker or NULL. Without a lock. */
struct registered_watcher {
    void (*gone)(void *context, struct worker *w, uint64_t number);
    void *context;
};

struct registered {
    struct registered_watcher watcher; /* set before the first process has the flag */
    pthread_mutex_t lock;              /* outside of a stripe's; what is below */
    struct hash_table table;
};

void registered_init(struct registered *names);
void registered_fini(struct registered *names);

/* MESH_EEXISTS, MESH_ENOPROCESS (no such process), MESH_ELIMIT. Any thread. */
int registered_add(struct runtime *rt, mesh_bytes name, uint64_t number);
/* MESH_ENOPROCESS. Any thread. */
int registered_remove(struct runtime *rt, mesh_bytes name);
/* The number of the process, or 0. Any thread; takes a lock of its own and a stripe's. */
uint64_t registered_find(struct runtime *rt, mesh_bytes name);

/* Calls tell for each registered name, including those of processes that have ended, with the lock of the names held.
 * Any thread. */
void registered_each(struct runtime *rt, void (*visit)(void *context, mesh_bytes name, uint64_t number), void *context);

#endif

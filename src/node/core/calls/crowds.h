/* Crowds: the receivers on this node for which a peer sends more than they take, and the credit that it gets for them.
 *
 * A peer's cast or info is accepted even at a full mailbox (backlog.h), and so is a cast that must wait for its shard,
 * for a place, or to be forwarded. Its receiver is then recorded as a *crowd* of that link, and the peer is told that
 * it needs credit (credits.h). If too many casts wait for different ids, or the table is full, the crowd is the whole
 * link.
 *
 * An alarm looks at each crowd until it is gone, so the end of a process or a move needs no notice and cannot be
 * missed. It gives one credit per message that the process has taken, but less while the mailbox is over three
 * quarters full. So the mailbox shrinks until it has room for calls, and waiting senders never stand still while the
 * process works. A process that stands still gives credit for all its room.
 *
 * All functions are thread-safe, and must be called without a lock. Only the alarm sends, which keeps the order. */
#ifndef NODE_CORE_CALLS_CROWDS_H
#define NODE_CORE_CALLS_CROWDS_H

#include <pthread.h>
#include <stdint.h>

#include <mesh/bytes.h>

#include "actor/runtime/scheduler/alarm.h"
#include "base/util/hash_table.h"
#include "base/util/list.h"
#include "base/util/threads/lock.h"

struct envelope;
struct node_link;

struct crowds {
    struct spin lock;        /* a leaf lock; guards the next two fields */
    struct hash_table table; /* all crowds, by receiver */
    struct list fresh;       /* the crowds that the alarm has not looked at yet */

    /* Held while the alarm runs, so that crowds_close can wait for it. Guards the next two fields. */
    pthread_mutex_t alarm_lock;
    struct list seen; /* the crowds that the alarm has looked at before */
    uint64_t due_ns;  /* when the alarm next looks at the crowds in `seen` */
    struct alarm alarm;
};

void crowds_init(struct crowds *crowds);

/* Frees the crowds, and drops their links. Call it once the transport has stopped. */
void crowds_close(struct crowds *crowds);

/* Call it after crowds_close and runtime_fini. */
void crowds_fini(struct crowds *crowds);

/* Records the receiver of a peer's cast, or the whole link, if it is crowded now. */
void crowds_check_cast(struct node_link *from, const struct envelope *cast);

/* Implements routing.check_crowd: like crowds_check_cast, for a process that is addressed by pid or by name. */
void crowds_check_process(void *context, mesh_bytes peer, uint64_t number, mesh_bytes name);

#endif

/* The limit on concurrent loads from the node's store, and on the stacks that wait for them.
 *
 * While the store is stalled, each load keeps its stack, and one that the store does not queue also blocks a thread. So
 * a load needs a slot, and otherwise waits in a queue. Once half of the stacks wait for the store, or as many as
 * an rlimit can spare, further processes wait without one, before they start. Processes that need no store thus always
 * find threads and stacks.
 *
 * On a shared node (usage.h), one capability may hold all those slots. So there are a few *extra* ones, which the
 * capabilities share by base/containers/share.h, and which are never passed to a waiter. Capabilities take turns in
 * both queues, and the start of a process is delayed or refused only if its own capability has a waiter.
 *
 * All functions are thread-safe. */
#ifndef ACTOR_STATE_STORED_LOAD_SLOTS_H
#define ACTOR_STATE_STORED_LOAD_SLOTS_H

#include <stdbool.h>
#include <stdint.h>

#include "actor/runtime/process/fate.h"
#include "base/containers/fair_queue.h"
#include "base/util/threads/lock.h"

struct actor;
struct class;
struct coroutine;
struct message;
struct runtime;
struct store;
struct store_read;
struct usage;

struct load_slots {
    struct spin lock;
    uint32_t count;  /* the number of loads in regular and borrowed slots */
    uint32_t queued; /* the number of those loads that the store queues */
    /* The number of slots beyond those for threads, which is at most `queued`. They count among the stacks that
     * wait. */
    uint32_t borrowed;
    uint32_t extra[2]; /* the number of loads in extra slots, indexed by is_queued */
    uint64_t ended;    /* loads that have ended since the node's start */
    struct fair_queue waiters;
    uint64_t advanced_ns;       /* when the first waiter came, or the last one got a slot */
    struct fair_queue deferred; /* processes that wait without a stack; emptied after the last waiter */
};

/* The slot of one load. */
struct load_slot {
    struct runtime *runtime;
    const struct store *store;
    struct usage *user; /* the capability's usage for which the load counts (usage.h), or NULL */
    bool is_queued;     /* the store queues the read, which then needs no thread, so there are more slots */
    bool is_extra;
    bool is_minor; /* set when the slot is taken, if its user has a small part of the running loads */
};

/* Loads count as stalled when their queue has not advanced for this long. Tests change it. */
extern uint32_t load_slots_stall_ms;

/* Returns the slot for a load by the running coroutine c, which may be NULL. It is not yet taken. */
struct load_slot load_slots_prepare(struct runtime *rt, const struct coroutine *c, const struct store *store,
                                    bool is_queued);

/* These take and release a slot. If load_slots_try finds none free, load_slots_await waits for one in user code, or
 * exceeds the limit if the caller cannot suspend. */
bool load_slots_try(struct load_slot *slot);
void load_slots_await(struct load_slot *slot);
void load_slots_release(const struct load_slot *slot);

/* Returns the key by which the running coroutine's load takes turns with those of other users and clients. */
uint64_t load_slots_tenant(const struct load_slot *slot);

struct load_slots_progress {
    uint64_t waiting; /* loads that run or wait, with or without a stack */
    uint64_t ended;
};

struct load_slots_progress load_slots_read_progress(struct runtime *rt);

struct load_slots_reading {
    struct store *store;
    struct store_read *read;
};

/* Calls store_read_now for a struct load_slots_reading, as a job for a helper thread. */
void load_slots_read_now(void *arg);

/* These implement the operations may_start and defer_start of struct state_ops. A call may not start a process while
 * loads are stalled and half of the stacks wait. */
bool load_slots_may_start(struct runtime *rt, const struct class *class);
bool load_slots_defer_start(struct coroutine *c, struct actor *a, struct message *m, enum fate *fate);

#endif

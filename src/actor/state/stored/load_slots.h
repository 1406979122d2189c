/* The limit on concurrent loads from the node's store, and on the stacks that wait for them.
 *
 * While the store is stalled, each load keeps its stack, and one that the store does not queue also blocks a thread. So
 * a load needs a slot, and otherwise waits in a queue. Once half of the stacks wait for the store, or as many as
 * an rlimit can spare, further processes wait without one, before they start. Processes that need no store thus always
 * find threads and stacks. All functions are thread-safe. */
#ifndef ACTOR_STATE_STORED_LOAD_SLOTS_H
#define ACTOR_STATE_STORED_LOAD_SLOTS_H

#include <stdbool.h>
#include <stdint.h>

#include "actor/runtime/process/fate.h"
#include "base/containers/fair_queue.h"
#include "base/util/threads/lock.h"

struct actor;
struct coroutine;
struct message;
struct runtime;
struct store;
struct store_read;

struct load_slots {
    struct spin lock;
    uint32_t count;    /* loads in progress */
    uint32_t queued;   /* the loads in progress that the store queues */
    uint32_t borrowed; /* slots beyond those for threads, at most `queued`; they count among the stacks that wait */
    uint32_t deferred; /* processes that wait without a stack */
    uint64_t ended;    /* loads that have ended since the node's start */
    struct fair_queue waiters;
    uint64_t advanced_ns; /* when the first waiter came, or the last one got a slot */
    struct load_slots_deferred *first_deferred, *last_deferred; /* empty unless there are waiters */
};

/* Loads count as stalled when their queue has not advanced for this long. Tests change it. */
extern uint32_t load_slots_stall_ms;

/* Take and release a slot for a load from `store`. If load_slots_try finds none free, load_slots_await waits for one in
 * user code, or exceeds the limit if the caller cannot suspend. is_queued: the store queues the read, which then needs
 * no thread, so there are more slots. */
bool load_slots_try(struct runtime *rt, const struct store *store, bool is_queued);
void load_slots_await(struct runtime *rt, const struct store *store, bool is_queued);
void load_slots_release(struct runtime *rt, bool is_queued);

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

/* Members of struct state_ops. A call may not start a process while loads are stalled and half of the stacks wait. */
bool load_slots_may_start(struct runtime *rt);
bool load_slots_defer_start(struct coroutine *c, struct actor *a, struct message *m, enum fate *fate);

#endif

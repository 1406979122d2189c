/* Hooks for fetches: the only interface of the runtime and the durable layer to src/actor/fetch.
 *
 * A hook that takes a coroutine c runs on c, inside the runtime, and owns its process. A *transfer* is one attempt of a
 * fetch. A *waiter* is a durable process whose saved fetches wait for a free slot (actor/fetch/waiters.h). */
#ifndef ACTOR_RUNTIME_FETCH_HOOKS_H
#define ACTOR_RUNTIME_FETCH_HOOKS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <mesh/term.h>

#include "actor/runtime/process/fate.h"

struct actor;
struct class;
struct coroutine;
struct fetches;
struct gate;
struct message;
struct runtime;
struct store_row;
struct worker;

struct fetch_hooks {
    /* Handles and consumes a MESSAGE_DUE, for the saved row of a fetch that is due. */
    enum fate (*fire)(struct coroutine *c, struct message *m, const struct store_row *row);
    /* Called when a typed handler has refused the message m, which is not a call and may be NULL. */
    void (*on_refusal)(struct coroutine *c, const struct message *m);

    /* Handles and consumes a MESSAGE_FETCH. This hook and the next three need relations->transfers. */
    enum fate (*handle)(struct coroutine *c, struct message *m);
    /* Whether m, a request to end the process, must wait for its transfers. If so, the hook keeps m and resends it. */
    bool (*delays_end)(struct coroutine *c, struct message *m);
    /* If a durable process is about to end, marks the rows of its unsent fetches as not attempted. For any other
     * process, runs as user code and cancels the fetches that a failed restore (c->speculation) has started. */
    void (*withdraw)(struct coroutine *c);
    /* Called, on any thread, when the process has ended. w: the running worker or NULL. */
    void (*on_exit)(struct runtime *rt, struct worker *w, struct actor *a, mesh_term reason);

    /* Gives a newly loaded durable process the fetch slots and transfers that the node has kept for it, before its due
     * work runs. Returns whether it waits for a slot. This hook and the next two run only if has_waiters is set. */
    bool (*resume)(struct coroutine *c);
    /* Records the Unix time of the process's next work. is_idle means that the process will not use the slots that it
     * was offered so far. */
    void (*on_agenda)(struct gate *g, uint64_t next_ms, bool is_idle);
    /* If the process waits for a fetch slot, returns the time of its next work; otherwise 0. Any thread. */
    uint64_t (*next_ms)(struct runtime *rt, const struct class *class, mesh_bytes id);

    struct fetches *context;
    /* Whether any process waits for a fetch slot. Relaxed: a process sets the flag itself when it begins to wait, and a
     * poll may safely miss it. */
    _Atomic bool has_waiters;
};

static inline bool fetch_hooks_have_waiters(const struct fetch_hooks *hooks)
{
    return atomic_load_explicit(&hooks->has_waiters, memory_order_relaxed);
}

#endif

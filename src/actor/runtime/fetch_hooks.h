/* Hooks for fetches: the only interface of the runtime and the durable layer to src/actor/fetch.
 *
 * A function that takes a coroutine c runs on it, inside the runtime, and owns its process. */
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

    /* Handles and consumes a MESSAGE_FETCH. This hook and the next three need relations->transfers. */
    enum fate (*handle)(struct coroutine *c, struct message *m);
    /* Whether the hook keeps m, a request to end, to send it again when the process has no transfer left. */
    bool (*delays_end)(struct coroutine *c, struct message *m);
    /* A durable activation is about to end: withdraws the claims that were not sent, by changes to its rows.
     * For any other process, in user code: cancels the new fetches of c->speculation, whose restore has failed. */
    void (*withdraw)(struct coroutine *c);
    /* The process has ended. Any thread; w: the running worker or NULL. */
    void (*on_exit)(struct runtime *rt, struct worker *w, struct actor *a, mesh_term reason);

    /* Runs after a durable process is loaded, before its due work. Takes up what the node holds for it, and returns
     * whether it is a waiter (actor/fetch/waiters.h). This hook and the next two run only if has_waiters is set. */
    bool (*resume)(struct coroutine *c);
    /* Notes the Unix time of the process's next work. is_idle: it will not use any offer that it has seen. */
    void (*on_agenda)(struct gate *g, uint64_t next_ms, bool is_idle);
    /* Returns the time of a waiter's next work, or 0 if the process is no waiter. Any thread. */
    uint64_t (*next_ms)(struct runtime *rt, const struct class *class, mesh_bytes id);

    struct fetches *context;
    _Atomic bool has_waiters; /* relaxed: a process makes only itself a waiter, and a poll may miss that */
};

static inline bool fetch_hooks_have_waiters(const struct fetch_hooks *hooks)
{
    return atomic_load_explicit(&hooks->has_waiters, memory_order_relaxed);
}

#endif

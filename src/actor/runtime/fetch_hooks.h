/* Hooks for fetches: the only interface of the runtime and the durable layer to src/actor/fetch.
 *
 * A function that takes a coroutine c runs on it, inside the runtime, and owns its process. Except for `fire`, they are
 * called only for a process that has relations->transfers. */
#ifndef ACTOR_RUNTIME_FETCH_HOOKS_H
#define ACTOR_RUNTIME_FETCH_HOOKS_H

#include <stdbool.h>

#include "actor/runtime/process/fate.h"

struct actor;
struct coroutine;
struct fetches;
struct message;
struct store_row;
struct worker;

struct fetch_hooks {
    /* Handles and consumes a MESSAGE_FETCH. */
    enum fate (*handle)(struct coroutine *c, struct message *m);
    /* Likewise a MESSAGE_DUE, for the saved row of a fetch that is due. */
    enum fate (*fire)(struct coroutine *c, struct message *m, const struct store_row *row);
    /* Whether it keeps m, a request to end, and sends it again when the process has no transfer. */
    bool (*delays_end)(struct coroutine *c, struct message *m);
    /* A durable activation is about to end: withdraws the claims that were not sent, by changes to its rows.
     * For any other process, in user code: cancels the new fetches of c->trial, whose restore has failed. */
    void (*withdraw)(struct coroutine *c);
    /* The process has ended. Any thread; w: the running worker or NULL. */
    void (*on_exit)(struct worker *w, struct actor *a);
    struct fetches *context;
};

#endif

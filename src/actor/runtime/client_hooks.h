/* Hooks for live clients: the runtime's only interface to src/actor/live.
 *
 * The runtime calls them only for a message that is marked `client` or `watched`, for MESSAGE_CLIENTS, and for an actor
 * that has clients. A function that takes a coroutine c runs on it, inside the runtime, and owns the process a. */
#ifndef ACTOR_RUNTIME_CLIENT_HOOKS_H
#define ACTOR_RUNTIME_CLIENT_HOOKS_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/term.h>

#include "actor/runtime/process/fate.h"

struct actor;
struct coroutine;
struct message;
struct runtime;
struct worker;

/* The meaning of a MESSAGE_CLIENTS, in its `code`. `from` is the id of the client or the stream. */
enum client_signal {
    CLIENTS_TICK,     /* a timer, or a batch of presence changes, may be due */
    CLIENTS_COMMANDS, /* to an endpoint: its queue of commands is not empty */
    CLIENTS_GAP,      /* to an endpoint: a message of the stream was dropped; 0: of any stream */
    CLIENTS_ACCEPTED, /* a watched call was accepted outside the process's handlers; the body is the reply's value */
    CLIENTS_REFUSED,  /* like CLIENTS_ACCEPTED, but the call was refused */
    CLIENTS_EXPIRED,  /* a watched call has timed out */
    CLIENTS_FAILED,   /* a watched call has ended without a reply in another way */
    CLIENTS_DEPARTED, /* deliver the next {:left, Client} */
    CLIENTS_UNSENT,   /* a message of the stream could not be sent */
    CLIENTS_RESET,    /* all clients must join again */
};

struct client_hooks {
    /* Whether a client's call may enter the last quarter of a mailbox. Any thread, while a cannot be freed. */
    bool (*may_queue)(const struct actor *a, const struct message *m);
    /* Returns the *tenant* of a client's call, which is a hash of its subject, or 0 if unknown. The caller owns a. */
    uint64_t (*tenant)(const struct actor *a, const struct message *m);
    /* Checks a client's call before it starts the process or a durable step. False: m is answered and consumed. */
    bool (*admit)(struct coroutine *c, struct actor *a, struct message *m);
    /* Runs the handler for a client's call, whose payload is `term`, and returns its result. */
    int (*run)(struct coroutine *c, struct actor *a, struct message *m, mesh_term term);
    /* Sees, and may change, the outcome of a watched call before it is delivered. Runs on the replying thread. w: the
     * running worker or NULL. */
    void (*on_reply)(struct runtime *rt, struct worker *w, struct message *m);
    /* Handles and consumes a MESSAGE_CLIENTS. */
    enum fate (*handle)(struct coroutine *c, struct actor *a, struct message *m);
    /* Whether the MESSAGE_DOWN m is about an endpoint, and so is not for the handler. Does not consume m. */
    bool (*on_down)(struct coroutine *c, struct actor *a, const struct message *m);
    /* Tells all clients to join again. They receive no later event. */
    void (*reset)(struct coroutine *c);
    /* A reload has switched the process to another version of its module, or that version has refused its state. */
    void (*on_reload)(struct coroutine *c, bool has_switched);
    /* The running durable step is being undone, and its events with it. restores: the state will be replaced. */
    void (*on_undo)(struct coroutine *c, bool restores);
    /* Whether the running handler is handling {:left, Client}. */
    bool (*handles_leave)(struct actor *a);
    /* Whether this reply refuses a request. Any thread. */
    bool (*is_refusal)(mesh_term reply);
    /* The process has ended. Any thread. */
    void (*on_exit)(struct runtime *rt, struct actor *a);
    void *context;
};

#endif

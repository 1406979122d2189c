/* Hooks for live clients: the runtime's only interface to src/actor/live.
 *
 * The runtime calls them only for a MESSAGE_CLIENTS, a message with the flag `client` or `watched`, or an actor with
 * clients. A hook that takes a coroutine c runs on c, inside the runtime, and owns the process a. An *endpoint* is the
 * process that represents a gateway's clients. It gets another process's events through a *stream*. */
#ifndef ACTOR_RUNTIME_CLIENT_HOOKS_H
#define ACTOR_RUNTIME_CLIENT_HOOKS_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/cpp_support.h>
#include <mesh/http.h>
#include <mesh/term.h>

#include "actor/runtime/process/fate.h"

struct actor;
struct class;
struct coroutine;
struct message;
struct runtime;
struct worker;

/* The meaning of a MESSAGE_CLIENTS, in its `code`. Some have a `joining_id` or a `stream`. */
enum client_signal {
    CLIENTS_TICK,     /* a timer, or a batch of presence changes, may be due */
    CLIENTS_COMMANDS, /* tells an endpoint that its queue of commands is not empty */
    CLIENTS_GAP,      /* tells an endpoint that a message of its `stream` (0: any stream) was dropped */
    CLIENTS_ACCEPTED, /* a reply sent outside a handler accepted a `watched` call (message.h); body: a join's value */
    CLIENTS_REFUSED,  /* a reply sent outside a handler refused a `watched` call */
    CLIENTS_EXPIRED,  /* a client's call with the flag `watched` has timed out */
    CLIENTS_FAILED,   /* a `watched` call has ended without a reply, other than by a timeout */
    CLIENTS_DEPARTED, /* a client has left, so the process must handle the next {:left, Client} */
    CLIENTS_UNSENT,   /* a message of the stream could not be sent */
    CLIENTS_RESET,    /* all clients must join again */
};

struct client_hooks {
    /* Whether a client's call may enter the last quarter of a mailbox. Any thread, while a cannot be freed. */
    bool (*may_queue)(const struct actor *a, const struct message *m);
    /* Whether this is the class of the endpoints. Called only for a supervised class, on any thread. */
    bool (*is_endpoint)(const struct class *class);
    /* Returns a hash that identifies the user who made a client's call, or 0 if unknown. The caller owns a. */
    uint64_t (*tenant)(const struct actor *a, const struct message *m);
    /* Checks a client's call before it starts a process or a durable step. False: the hook has refused and freed m. */
    bool (*admit)(struct coroutine *c, struct actor *a, struct message *m);
    /* Runs the handler for a client's call, whose payload is `term`, and returns its result. */
    int (*run)(struct coroutine *c, struct actor *a, struct message *m, mesh_term term);
    /* Sees, and may change, the outcome of a watched call before it is delivered. Runs on the replying thread. w: the
     * running worker or NULL. */
    void (*on_reply)(struct runtime *rt, struct worker *w, struct message *m);
    /* Handles a MESSAGE_CLIENTS, which tells the process news about its live clients, and consumes m. */
    enum fate (*handle)(struct coroutine *c, struct actor *a, struct message *m);
    /* Whether the MESSAGE_DOWN m is about a gateway's process, so the handler must not get it. Does not consume m. */
    bool (*on_down)(struct coroutine *c, struct actor *a, const struct message *m);
    /* Tells all clients to join again. They receive no later event. */
    void (*reset)(struct coroutine *c);
    /* Called when a reload has switched the process to a new version of its module, or when that version has refused
     * the process's state (has_switched is false). */
    void (*on_reload)(struct coroutine *c, bool has_switched);
    /* Called when the running durable step and its events are undone. If `restores`, the state will be replaced too. */
    void (*on_undo)(struct coroutine *c, bool restores);
    /* Whether the running handler is handling {:left, Client}. */
    bool (*handles_leave)(struct actor *a);
    /* These recognise the terms that a typed actor gets from clients: a call, which is then read into *out;
     * {:left, Client}; and the request of a hook, which is read into *request. Any thread. */
    bool (*read_call)(mesh_term message, mesh_cpp_client_call *out);
    bool (*is_left)(mesh_term message);
    bool (*read_hook_request)(mesh_term message, mesh_hook_request *request);
    /* Whether this reply refuses a request. Any thread. */
    bool (*is_refusal)(mesh_term reply);
    /* Whether the call m is the request of a hook, and its reply refuses it. */
    bool (*refuses_hook)(const struct message *m);
    /* Called, on any thread, when a process that has clients has ended. */
    void (*on_exit)(struct runtime *rt, struct actor *a);
    void *context;
};

#endif

/* Endpoints (mesh/endpoint.h). An endpoint is a hidden, supervised process: it has a pid to which processes send and
 * which they monitor, and it runs the callbacks one at a time.
 *
 * Other threads pass it *commands* through a list that needs no memory and has no limit of its own, so that a leave
 * cannot fail. Events need no command: the pushing thread calls the process itself.
 *
 * endpoint.c has the process and its commands, joins.c the joins, and rooms.c the calls to their processes. */
#ifndef ACTOR_LIVE_ENDPOINT_H
#define ACTOR_LIVE_ENDPOINT_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <mesh/endpoint.h>

#include "actor/runtime/process/fate.h"
#include "base/util/hash_table.h"
#include "base/util/list.h"
#include "base/util/threads/lock.h"

struct actor;
struct coroutine;
struct message;
struct runtime;
struct worker;

/* A command for an endpoint. `run` is called once in the endpoint's handler, even if the endpoint closes first. */
struct endpoint_command {
    struct endpoint_command *next;
    void (*run)(mesh_endpoint *e, struct endpoint_command *command);
};

/* Reports the DOWN of a monitor that a command has created, by the number of its reference. Runs like a callback. */
typedef void (*endpoint_down_fn)(void *context, uint64_t monitor);

struct mesh_endpoint {
    /* These fields are constant once the endpoint is open. */
    struct runtime *runtime;
    mesh_endpoint_options options;
    endpoint_down_fn on_down; /* may be NULL */
    mesh_pid pid;

    _Atomic uint32_t refs;       /* held by the user, by the endpoint's process, and by each call in flight */
    _Atomic uint64_t last_id;    /* the last id that was given to a client; relaxed */
    _Atomic uint32_t unanswered; /* the number of joins that are not yet answered; relaxed */
    /* Set when no more callbacks will run. Its release pairs with the acquire in endpoint_close. */
    _Atomic bool has_ended;

    struct spin lock; /* a leaf lock; guards the next four fields */
    struct endpoint_command *first, **last;
    bool is_woken; /* a CLIENTS_COMMANDS is in the mailbox */
    bool is_closed;

    /* Guarded by the lock of struct clients. */
    struct list in_node;
    uint64_t number; /* the number of the endpoint's process */
    uint32_t gaps;   /* the number of CLIENTS_GAP signals in the mailbox */
    bool more_gaps;  /* further CLIENTS_GAP signals were not sent, because there are too many */

    /* Only the endpoint's process uses these fields. */
    mesh_process *self; /* the context of the running handler */
    struct endpoint_command close;
    struct hash_table joins; /* the joins that have not ended, by client id */
    /* `rooms` has all rooms by address. Those with accepted joins are also in the other two, by stream and by
     * monitor. */
    struct hash_table rooms, streams, monitors;
    struct list pending, ended; /* the joins that await their answer, and those that have ended but are not left yet */
    struct list leaving, retrying; /* the rooms with leaves to send: `leaving` now, `retrying` at the next tick */
    size_t leaves;                 /* the number of unconfirmed leaves, in all rooms and calls in flight */
    bool is_ticking, is_closing;
};

/* These implement the functions of mesh/endpoint.h. They run as user code, and expect validated arguments. */
int endpoint_open(struct runtime *rt, const mesh_endpoint_options *options, endpoint_down_fn on_down,
                  mesh_endpoint **endpoint);
void endpoint_close(mesh_endpoint *e);
int endpoint_join(mesh_endpoint *e, const mesh_request *to, const mesh_identity *who, void *client, mesh_join **join);
void endpoint_leave(mesh_join *join);
int endpoint_push(mesh_join *join, mesh_bytes name, mesh_term payload, uint32_t timeout_ms, mesh_done_fn done,
                  void *context);

mesh_endpoint *endpoint_of(const mesh_join *join);

/* Queues a command, in user code on any thread. Returns false if the endpoint is closed; `run` is then not called. */
bool endpoint_submit(mesh_endpoint *e, struct endpoint_command *command);

/* Like endpoint_submit, but inside the runtime. `w` is the running worker, which the caller has entered, or NULL. */
bool endpoint_submit_on(mesh_endpoint *e, struct worker *w, struct endpoint_command *command);

/* Implements client_hooks.handle for the process of an endpoint. */
enum fate endpoint_handle(struct coroutine *c, struct actor *a, struct message *m);

/* ---- Shared by endpoint.c and joins.c ---- */

void endpoint_release(mesh_endpoint *e);

#endif

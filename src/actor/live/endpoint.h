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

/* `run` is called once in the endpoint's handler, even if the endpoint closes first. */
struct endpoint_command {
    struct endpoint_command *next;
    void (*run)(mesh_endpoint *e, struct endpoint_command *command);
};

/* Reports the DOWN of a monitor that a command has created, by the number of its reference. Runs like a callback. */
typedef void (*endpoint_down_fn)(void *context, uint64_t monitor);

struct mesh_endpoint {
    /* Constant once it is open. */
    struct runtime *runtime;
    mesh_endpoint_options options;
    endpoint_down_fn on_down; /* may be NULL */
    mesh_pid pid;

    _Atomic uint32_t refs;       /* the user, the process, and each call in flight */
    _Atomic uint64_t last_id;    /* of a client; relaxed */
    _Atomic uint32_t unanswered; /* joins; relaxed */
    _Atomic bool has_ended;      /* no callback follows. Release; pairs with the acquire in endpoint_close */

    struct spin lock; /* a leaf; guards the next four fields */
    struct endpoint_command *first, **last;
    bool is_woken; /* a CLIENTS_COMMANDS is in the mailbox */
    bool is_closed;

    /* Guarded by the lock of struct clients. */
    struct list in_node;
    uint64_t number; /* of the process */
    uint32_t gaps;   /* CLIENTS_GAP signals in the mailbox */
    bool more_gaps;  /* some were not sent */

    /* The process only. */
    mesh_process *self; /* of the running handler */
    struct endpoint_command close;
    struct hash_table joins;                    /* those that have not ended, by id */
    struct hash_table rooms, streams, monitors; /* rooms by address; those with joins also by the other two */
    struct list pending, ended;                 /* joins */
    struct list leaving, retrying;              /* rooms with leaves to send now; at the next tick */
    size_t leaves;                              /* ids in all rooms and calls */
    bool is_ticking, is_closing;
};

/* Implement the functions of mesh/endpoint.h, with validated arguments, in user code. */
int endpoint_open(struct runtime *rt, const mesh_endpoint_options *options, endpoint_down_fn on_down,
                  mesh_endpoint **endpoint);
void endpoint_close(mesh_endpoint *e);
int endpoint_join(mesh_endpoint *e, const mesh_request *to, const mesh_identity *who, void *client, mesh_join **join);
void endpoint_leave(mesh_join *join);
int endpoint_push(mesh_join *join, mesh_bytes name, mesh_term payload, uint32_t timeout_ms, mesh_done_fn done,
                  void *context);

mesh_endpoint *endpoint_of(const mesh_join *join);

/* Queues a command, in user code on any thread. False: the endpoint is closed, and `run` is not called. */
bool endpoint_submit(mesh_endpoint *e, struct endpoint_command *command);

/* The same inside the runtime. w: the running worker, entered, or NULL. */
bool endpoint_submit_on(mesh_endpoint *e, struct worker *w, struct endpoint_command *command);

/* client_hooks.handle for an endpoint. */
enum fate endpoint_handle(struct coroutine *c, struct actor *a, struct message *m);

/* ---- Between endpoint.c and joins.c ---- */

void endpoint_release(mesh_endpoint *e);

#endif

/* From an id to its process: messages on their way. By pid: route_pid.h. */
#ifndef RUNTIME_ROUTE_H
#define RUNTIME_ROUTE_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/term.h>

struct actor;
struct call_server;
struct class;
struct message;
struct local_shard;
struct runtime;
struct worker;

/* A message on its way to a process by id. */
struct route {
    struct class *class;
    mesh_bytes id;
    mesh_term init_arg;
    struct message *message;
    bool direct;         /* in: take the run right rather than push, where possible. Only with a worker */
    uint64_t permit;     /* not 0: elsewhere.take has been asked, and is not asked again. It has allowed a start, under
                            this epoch; 1: the shard has none */
    uint32_t timeout_ms; /* as in a request; for sending.h */
    struct actor *actor; /* out: whose run right was taken; the message was not pushed then */

    /* Set by route_prepare. */
    uint64_t hash, hint;       /* hash: 0 while the table is not needed */
    struct actor *known;       /* where a hint leads, or NULL */
    struct local_shard *local; /* of its shard, once route_row has found that; else NULL */

    const struct call_server *server; /* not NULL: it goes there, and the class is NULL */
    uint64_t remote_call;             /* what abroad.call gave; 0: it has not gone abroad */
};

/* A route that is not direct, before route_prepare. For the path of a call: it clears no more than it must. */
static inline void route_init(struct route *r, struct class *class, mesh_bytes id, mesh_term init_arg, uint64_t permit)
{
    r->class = class;
    r->id.data = id.data; /* one by one, as they have just been written: cmake/flags.cmake */
    r->id.len = id.len;
    r->init_arg = init_arg;
    r->direct = false;
    r->permit = permit;
    r->server = NULL;
    r->remote_call = 0;
}

/* Computes the hash of class and id, and asks for the memory that it leads to. Before route_to_id. w: the running
 * worker or NULL, as in all of these. After this, direct may still be taken back, but not be set. */
void route_prepare(struct runtime *rt, struct worker *w, struct route *r);

/* Asks for more of that memory, when what route_prepare has asked for can be there. */
void route_fetch(struct runtime *rt, struct route *r);

/* Finds or starts the process and pushes the message, or takes its run right. The message is the process's afterwards;
 * after an error it is still the caller's. */
int route_to_id(struct runtime *rt, struct worker *w, struct route *r);

/* The same without a look at what is here: elsewhere.take gets the message. MESH_EMOVED: there is no other node. */
int route_to_cluster(struct runtime *rt, struct worker *w, struct route *r);

/* The number of the process of an id, if it lives here; else 0. Any thread. */
uint64_t route_number(struct runtime *rt, const struct class *class, mesh_bytes id);

/* ---- For route_start.c and route_pid.c ---- */

/* Reopens a mailbox that a release had closed, so that the process accepts requests again. Run right. */
void route_reopen(struct runtime *rt, struct actor *a);

/* May m be pushed to a? MESH_ECYCLE, MESH_EBUSY; MESH_EMOVED: the mailbox is closed. Stripe lock. */
int route_admit(struct runtime *rt, struct actor *a, const struct message *m);

/* Hands the message to a found actor: takes its run right, or pushes. *queue: the caller is to queue the actor, without
 * the lock. Errors as above. Stripe lock. */
int route_deliver(struct runtime *rt, struct actor *a, struct route *r, bool *queue);

#endif

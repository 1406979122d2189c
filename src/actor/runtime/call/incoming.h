/* Incoming requests: calls and casts that upper layers inject, mostly from other nodes, to local processes or to their
 * own functions.
 *
 * The outcome of a call is reported once, by a callback that the replying thread runs at once, maybe in a handler. */
#ifndef ACTOR_RUNTIME_CALL_INCOMING_H
#define ACTOR_RUNTIME_CALL_INCOMING_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/call.h>

#include "actor/runtime/message/message.h"

struct class;
struct runtime;
struct signal;
struct worker;

/* A request to an id. All pointers are borrowed. */
struct incoming_request {
    struct class *class;
    mesh_bytes id;
    mesh_term payload, init_arg; /* validated; data NULL: nil */
    uint64_t deadline_ns;        /* 0: none */
    uint64_t permit;             /* as in struct route */
    const mesh_trace *trace;     /* NULL: none */
    const struct chain_entry *chain;
    uint64_t chain_hash;  /* XORed into each element's `call` */
    uint32_t chain_count; /* at most MESSAGE_CHAIN_MAX */
    peer_done_fn done;    /* NULL: a cast */
    bool conflict;        /* a cast for state_ops.merge */
    bool has_waited;      /* the cast has waited for its shard, as in struct message */
    uint8_t signal;       /* MESSAGE_WAKE or MESSAGE_DUE to send that instead of a cast; or 0 */
    uint8_t once;         /* a call's enum message_once */
    bool via_routing;     /* routing.take decides, even if the process runs here; permit is 0 */
    void *context;
    uint64_t tags[2];
};

/* Delivers a request to its process. w: the running worker, entered, or NULL. If and only if it returns MESH_OK, done
 * is called once, possibly before the return. The origin node enforces the deadline; done is called only when the
 * process replies or ends. MESH_EMOVED: the shard is not held. */
int incoming_send_to_id(struct runtime *rt, struct worker *w, const struct incoming_request *s);
int incoming_send_inline(struct runtime *rt, struct worker *w, const struct incoming_request *s); /* the same, inline */

/* Delivers a remote MESSAGE_CALL or MESSAGE_SYSTEM to a process by number, without a deadline. call->from and call->ref
 * are the caller's monitor (0: none), whose removal ends the call. The replying thread calls done once, with
 * call->context, before the process does anything else. done runs inside the runtime, so it must not call public
 * functions or take a lock that is held here. MESH_ENOPROCESS, MESH_EBUSY (MESSAGE_CALL only), MESH_ENOMEM,
 * MESH_ESTOPPING. */
int incoming_send_to_pid(struct runtime *rt, struct worker *w, uint64_t number, const struct signal *call,
                         mesh_done_fn done);

/* Opens a call that an upper layer handles itself. Until incoming_returned, it may reply or pass *from on. done is
 * called once, at the reply or drop. The runtime does not count the call, so it must end before the runtime.
 * MESH_ENOMEM. */
int incoming_open(struct runtime *rt, struct worker *w, peer_done_fn done, void *context, mesh_from *from);

/* Cancels an open call whose handle was never passed on. done is not called. */
void incoming_cancel(struct runtime *rt, struct worker *w, mesh_from from);

/* Ends the handling of an open call. An error fails it unless it is answered; otherwise it stays open for a deferred
 * reply. Call it once, on any thread outside the runtime. */
void incoming_returned(mesh_from from, int error);

/* Runs the callback of an incoming call whose reply has been written. w: the running worker or NULL. */
void incoming_on_reply(struct runtime *rt, struct worker *w, struct message *m);

#endif

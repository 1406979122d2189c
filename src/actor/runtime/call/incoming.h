/* Incoming requests: calls and casts that upper layers pass to the runtime, mostly from other nodes. A local process
 * handles them, or else the upper layer itself.
 *
 * A callback reports each call's outcome exactly once. The replying thread runs it directly, possibly in a handler. */
#ifndef ACTOR_RUNTIME_CALL_INCOMING_H
#define ACTOR_RUNTIME_CALL_INCOMING_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/call.h>

#include "actor/runtime/message/message.h"
#include "actor/runtime/routing/route.h"

struct class;
struct runtime;
struct signal;
struct worker;

/* A request to an id. All pointers are borrowed. */
struct incoming_request {
    struct class *class;
    mesh_bytes id;
    mesh_term payload, init_arg; /* already validated; NULL data means nil */
    uint64_t deadline_ns;        /* 0 means no deadline */
    uint64_t start_epoch;        /* as in struct route */
    const mesh_trace *trace;     /* the caller's trace context, or NULL */
    const struct chain_entry *chain;
    uint64_t chain_hash;  /* a node's hash, which is XORed into each call number in `chain` on delivery */
    uint32_t chain_count; /* at most MESSAGE_CHAIN_MAX */
    peer_done_fn done;    /* gets the outcome of a call; if NULL, routing_hooks.reply gets it */
    uint8_t kind;     /* MESSAGE_CALL, the default; or MESSAGE_CAST, MESSAGE_WAKE, MESSAGE_DUE or MESSAGE_CONFLICT */
    bool is_accepted; /* the sender of this cast can no longer be told of a refusal (backlog.h) */
    uint8_t once;     /* the call's delivery guarantee: an enum message_once */
    uint8_t origin;   /* enum route_origin */
    bool via_routing; /* for ROUTE_FROM_SENDER: route it through the cluster even if the process runs here */
    void *context;
    uint64_t tags[2];
};

/* Delivers a request to its process. w is the running worker (after worker_enter), or NULL. If and only if it returns
 * MESH_OK, done is called once, possibly before the return. The origin node enforces the deadline, so done is called
 * only when the process replies or ends. Fails with MESH_EMOVED if this node does not hold the shard. */
int incoming_send_to_id(struct runtime *rt, struct worker *w, const struct incoming_request *s);
/* The inlined form of incoming_send_to_id. */
int incoming_send_inline(struct runtime *rt, struct worker *w, const struct incoming_request *s);

/* Delivers a remote MESSAGE_CALL or MESSAGE_SYSTEM to a process by number, without a deadline. call->from and call->ref
 * are the caller's monitor (0: none), whose removal ends the call. The replying thread calls done once, with
 * call->context, before the process does anything else. done runs inside the runtime, so it must not call public
 * functions or take a lock that is held here. Fails with MESH_ENOPROCESS, MESH_ENOMEM, MESH_ESTOPPING or, for a
 * MESSAGE_CALL, MESH_EBUSY. */
int incoming_send_to_pid(struct runtime *rt, struct worker *w, uint64_t number, const struct signal *call,
                         mesh_done_fn done);

/* Opens a call that an upper layer handles itself. Until incoming_returned, that layer may reply or pass *from on. done
 * is called once, when the call is answered or dropped. A stop does not wait for the call, so the layer must end it
 * before the runtime ends. Fails with MESH_ENOMEM. */
int incoming_open(struct runtime *rt, struct worker *w, peer_done_fn done, void *context, mesh_from *from);

/* Cancels an open call whose handle was never passed on. done is not called. */
void incoming_cancel(struct runtime *rt, struct worker *w, mesh_from from);

/* Reports that the handler of a call from incoming_open has returned. An error fails an unanswered call, and MESH_OK
 * leaves it open for a deferred reply. Call it once, on any thread outside the runtime. */
void incoming_returned(mesh_from from, int error);

/* Runs the callback of an incoming call whose reply has been written. w: the running worker or NULL. */
void incoming_on_reply(struct runtime *rt, struct worker *w, struct message *m);

/* Returns the cell of a local class's capability in a peer's quota of calls (base/containers/share_tally.h), or
 * SHARE_NO_CELL if the node is not shared. */
uint16_t incoming_cell_of(const struct runtime *rt, const struct class *class);

#endif

/* Calls that come from outside of the runtime's own callers: from other nodes, to processes here; and to functions of
 * the layer above, which no process takes.
 *
 * The layer above waits for each outcome by a function. It is called once, at once, by whoever answers: on any thread,
 * maybe in the midst of a handler. */
#ifndef RUNTIME_INCOMING_H
#define RUNTIME_INCOMING_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/call.h>

#include "runtime/message.h"

struct class;
struct runtime;
struct signal;
struct worker;

/* A message from another node. Everything is the caller's. */
struct incoming_request {
    struct class *class;
    mesh_bytes id;
    mesh_term payload, init_arg; /* checked; data NULL: nil */
    uint64_t deadline_ns;        /* 0: none */
    uint64_t permit;             /* as in struct route */
    const mesh_trace *trace;     /* NULL: none */
    const struct chain_entry *chain;
    uint32_t chain_count; /* at most MESSAGE_CHAIN_MAX */
    peer_done_fn done;    /* NULL: a cast */
    bool conflict;        /* a cast for state_ops.merge */
    uint8_t signal;       /* a message of this kind, in the place of a cast: MESSAGE_WAKE, MESSAGE_DUE; or 0 */
    uint8_t once;         /* enum message_once, of a call */
    bool via_routing;     /* elsewhere.take decides, also where the process lives here; permit is 0 */
    void *context;
    uint64_t tags[2];
};

/* Hands it to its process on this node. w: the running worker, entered, or NULL. After MESH_OK done is called exactly
 * once, maybe before this returns; else never. A process that gives no answer by the deadline is not told: the node
 * that has sent the call watches the time itself, and done is called when the process answers or ends. MESH_EMOVED: the
 * shard is not held. */
int incoming_send_to_id(struct runtime *rt, struct worker *w, const struct incoming_request *s);

/* A call of another node to a process by number, without a deadline: kind is MESSAGE_CALL or MESSAGE_SYSTEM, from and
 * ref tell under which monitor the caller waits (0: none), whose end ends the call. done is called once, with context,
 * by whoever answers, before that goes on: what the process does next comes after its answer, its end too. It is in the
 * runtime then, so that it calls no public function, and it takes no lock that is held here. MESH_ENOPROCESS,
 * MESH_EBUSY (not of a MESSAGE_SYSTEM), MESH_ENOMEM, MESH_ESTOPPING. */
int incoming_send_to_pid(struct runtime *rt, struct worker *w, uint64_t number, const struct signal *call,
                         mesh_done_fn done);

/* A call that no process takes, but somebody of the layer above, who has until served_returned to answer it, or to give
 * *from away. done is called once, when it is answered or dropped, by whoever does; see peer_done_fn. It is counted
 * nowhere: whoever has opened it sees to its end before the runtime's. MESH_ENOMEM. */
int incoming_open(struct runtime *rt, struct worker *w, peer_done_fn done, void *context, mesh_from *from);

/* Takes it back, when nobody has had the handle: done is not called. */
void incoming_cancel(struct runtime *rt, struct worker *w, mesh_from from);

/* Whoever has taken it is done with it: with an error it ends with that, unless it is answered; else it stays open for
 * whoever has the handle. Once, in any thread that is not inside the runtime. */
void incoming_returned(mesh_from from, int error);

/* The answer to one of these has been written: tells whoever waits for it. w: the running worker or NULL. */
void incoming_on_reply(struct runtime *rt, struct worker *w, struct message *m);

#endif

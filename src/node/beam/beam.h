/* Client for actors whose shard is on a BEAM node running Elixir Mesh 0.1.4. Numbers are control message types:
 *
 *    out   29 spawn {erpc, execute_call, 4}     [Ref, 'Elixir.Mesh.Actors.ActorOwner', call | cast,
 *                                                [Id, Payload, Module, Capability, InitArg]]
 *    in    31 Pid, then 28 DOWN                 {Ref, return, {ok, Pid, Reply} | ok | {error, Reason}}
 *    out   29 spawn {erpc, execute_call, 4}     [Ref, ets, lookup, ['Elixir.Mesh.Actors.ActorTable', Key]], after `ok`
 *    in    31, then 28 DOWN                     {Ref, return, [{Key, Pid, Node}]}
 *    out   19 monitor Pid
 *          29 spawn {erpc, execute_call, 4}     [Ref, erlang, is_process_alive, [Pid]]
 *    in    31, then 28 DOWN                     {Ref, return, true}
 *    out   2 to Pid                             {'$gen_call', {Self, Number}, Payload} or {'$gen_cast', Payload}
 *    in    2 or 22                              {Number, Reply}
 *
 * The tag in {Self, Number} is a plain integer, because decoding and encoding on the BEAM dominate a call's cost.
 *
 * An actor's first request goes to the shard's owner process, which starts or finds the actor. The owner handles one
 * request at a time, so once a reply reveals the pid, this node caches and monitors it and sends directly. The reply to
 * a cast has no pid, which is therefore looked up if more requests wait. The pid is evicted when the actor exits, the
 * link ends, beam_forget is called or the cache is full.
 *
 * Order: while the owner has a request for an actor, later ones wait here, and none goes directly ahead of them. They
 * stay in that queue unless the actor's shard moves.
 *
 * Limits apply when a request arrives. One that has waited keeps its table entry, and ignores the link's backlog.
 *
 * At most once: a request is retried only if it was never sent, or the owner was absent (GenServer.call exited with
 * noproc). Any other unknown outcome is an error. When an actor exits, its direct requests fail with MESH_ECRASHED even
 * for noproc, since an actor can exit with that reason. Nothing is therefore sent directly until a liveness check after
 * the monitor has succeeded, which catches an actor that replies once and exits.
 *
 * Every unfinished request is in the peer's pending-call table, which handles timeouts and link loss. An actor's entry
 * is guarded by its table stripe's lock, which is never held while sending. */
#ifndef NODE_BEAM_BEAM_H
#define NODE_BEAM_BEAM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>

#include "node/beam/yields.h" /* the core includes only this header of the folder */

struct beams;
struct control;
struct reservation;
struct membership;
struct node_link;
struct request;
struct worker;

enum {
    BEAM_KNOWN_MAX = 65536, /* the default for the most pids that are cached */
    /* Back-off while a shard's owner is absent: doubles from the first value to the second. */
    BEAM_RETRY_MS = 10,
    BEAM_RETRY_MAX_MS = 320,
    BEAM_WINDOW_CASTS = 128, /* the most unconfirmed casts at one peer's shard owners (beam_requests.c) */
    /* How long a cast waits behind the actor's earlier requests, each of which may take the shard's owner 5 s. */
    BEAM_CAST_WAIT_MS = 60000,
};

/* Creates the client. known_max is the size of the pid cache, or 0 for BEAM_KNOWN_MAX. */
struct beams *beams_create(struct membership *m, uint32_t known_max);

/* Call after all requests and links have ended, before runtime_fini. NULL is allowed. */
void beams_destroy(struct beams *b);

/* Sends a request, or queues it behind earlier ones. res has an entry in the peer's table, and the caller still calls
 * pending_release. MESH_OK takes ownership of q. MESH_EMOVED: the link is down. On any other error, the caller fails q.
 * Call without a lock. */
int beam_send(struct membership *m, struct worker *w, struct request *q, const struct reservation *res);

/* Detaches a request that ends or is rerouted from its BEAM actor, if any, and sends the next. Call without a lock. */
void beam_detach(struct request *q);

/* Whether a request that the caller took from the pending-call table was never sent. */
bool beam_is_unsent(const struct request *q);

/* Returns the number of casts that wait here, or that a shard's owner has not confirmed. membership->changed is
 * signalled when it reaches 0. Any thread. */
uint32_t beam_count_casts(const struct membership *m);

/* Evicts the actors of a link that went down. Call without a lock, before failing its requests. */
void beam_link_down(struct membership *m, const struct node_link *link);

/* Evicts all actors of a capability, which their node is about to move or stop. Any thread, without a lock. */
void beam_forget(struct membership *m, mesh_bytes capability);

/* Retries requests whose back-off has expired. Returns the next expiry, or UINT64_MAX. Runner only; no lock. */
uint64_t beam_resume(struct membership *m, uint64_t now_ns);

/* Handles a BEAM node's message or signal to PIDS_REQUESTS. Runs on the link's thread. */
void beam_receive(struct node_link *link, struct worker *w, const struct control *c);

/* Handles an actor's reply on the worker that made the call (reply_batch.h). */
void beam_handle_reply(struct node_link *link, struct worker *w, mesh_bytes reply);

#endif

/* Cluster-wide process groups (Erlang's pg) and publish/subscribe topics (Phoenix.PubSub).
 *
 * A pg *scope* (net/otp/pg.h) starts on its first local use, never at a peer's request. Without local members it only
 * caches those of the peers, so at GROUPS_SCOPES_MAX the least recently used of these is evicted. Peers see a scope as
 * a process with a name and a pid, but no local process exists: its messages go to groups_deliver, on the link's
 * worker. One lock guards all scopes.
 *
 * For topics, one pid per node receives {forward_to_local, Topic, Message, Dispatcher} and delivers it to the local
 * subscribers, so a message crosses to each node once. Here that pid is PIDS_TOPICS. It has the name of the PubSub's
 * adapter and joins the groups of that name in the scope Phoenix.PubSub, where Phoenix looks for it. C nodes always
 * send to each other, without consulting those groups.
 *
 * Memberships and subscriptions end with the process's activation, and prevent its passivation (ACTOR_MEMBER). The next
 * activation of a typed process renews them (actor/runtime/ties/ties.h).
 *
 * Access rules (net/otp/access.h) apply on the node of a protected process. Its publications skip the peers that may
 * not call its capability, and theirs skip it. In groups, it and those peers' members are hidden from each other. Its
 * tasks, callbacks and blocking functions count as the process.
 *
 * Functions that take `self` must be called by that process's handler; the others are thread-safe. `w` is the current
 * worker if the caller has entered the runtime, and otherwise NULL. */
#ifndef NET_GROUPS_GROUPS_H
#define NET_GROUPS_GROUPS_H

#include "net/otp/pg.h"

struct groups;
struct mesh_process;
struct runtime;
struct typed_signal;
struct worker;

enum {
    GROUPS_SCOPES_MAX = 1024,
    GROUPS_PUBSUB_MAX = 200, /* the longest PubSub name; it leaves room in an atom for Phoenix's suffixes */
    GROUPS_SETTLE_MS = 1000  /* maximum wait of a scope's first query for the peers' members */
};

/* Call before the first process starts. */
struct groups *groups_create(struct runtime *rt);

/* Call after the last process has ended and deliveries have stopped. NULL is allowed. */
void groups_destroy(struct groups *g);

/* Transport callbacks. They may run under groups->lock, and must not call this module. */
struct groups_transport {
    /* `send` and `send_typed` have the same contracts as in struct remote_ops. */
    int (*send)(void *context, mesh_bytes peer, const struct control *message, uint64_t sender);
    bool (*send_typed)(void *context, mesh_bytes peer, uint32_t creation, const struct typed_signal *signal,
                       uint64_t sender);
    /* Ends the link asynchronously. May be NULL. */
    void (*disconnect)(void *context, mesh_bytes peer);
    /* Returns the access of a connected peer. NULL on a node without access rules. */
    struct access *(*access_of)(void *context, mesh_bytes peer);
    void *context;
};

/* Whether `name` is a valid PubSub name: an Elixir module name, or an atom with a leading colon, of at most
 * GROUPS_PUBSUB_MAX letters, digits, underscores and dots. */
bool groups_is_pubsub(const char *name);

/* Attaches the transport, before the node's first link as a visible cluster member. pubsub names the PubSub that the
 * topics belong to, and is joined at once. If NULL, Mesh.PubSub is joined on first use. */
void groups_connect(struct groups *g, const struct groups_transport *transport, const char *pubsub);

/* Report that the link to a visible node is up or down. */
void groups_peer_up(struct groups *g, mesh_bytes peer, uint32_t creation, bool is_c_node);
void groups_peer_down(struct groups *g, mesh_bytes peer);

/* Handles a peer's control message if it is for a scope or the topics, and returns whether it was. `number` is that of
 * the local target pid, or 0. */
bool groups_deliver(struct groups *g, struct worker *w, mesh_bytes peer, uint64_t number, const struct control *c);

/* Hands a peer's publication, a valid term or frame, to the topic's local subscribers. */
void groups_deliver_publication(struct groups *g, struct worker *w, mesh_bytes peer, mesh_bytes topic,
                                mesh_term message);

/* ---- Groups. `scope` is an atom's text. Errors: MESH_ELIMIT (GROUPS_SCOPES_MAX), MESH_ENOMEM. ---- */

int groups_join(struct groups *g, struct mesh_process *self, const char *scope, mesh_term group);
int groups_leave(struct groups *g, struct mesh_process *self, const char *scope, mesh_term group);

/* Returns in *view, which the caller frees, those members of a group that the caller may see. A scope's first query
 * waits up to GROUPS_SETTLE_MS for the peers to report their members; a handler suspends meanwhile. Also returns the
 * errors of task_blocking. */
int groups_members(struct groups *g, const char *scope, mesh_term group, struct pg_view **view);

/* Implements mesh_group_send. Errors: those of groups_members, fanout_admit and signal_admit. */
int groups_send(struct groups *g, const char *scope, mesh_term group, mesh_term message);

/* ---- Topics ---- */

int groups_subscribe(struct groups *g, struct mesh_process *self, mesh_bytes topic);
void groups_unsubscribe(struct groups *g, struct mesh_process *self, mesh_bytes topic);

/* Sends a message to the subscribers on all nodes, without waiting. A durable process's message is sent once its step
 * is committed. Errors: MESH_ENOMEM, and those of fanout_admit and signal_admit, after which nothing was sent. */
int groups_publish(struct groups *g, mesh_bytes topic, mesh_term message);

#endif

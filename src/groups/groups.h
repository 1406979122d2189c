/* Groups and topics: processes that others reach together, on all nodes.
 *
 * A *scope* of groups is one of Erlang's pg (otp/pg.h): it begins when this node uses it for the first time, and lives
 * as long as the node. Its state is under the lock of all groups. To other nodes it is a process with a name and a pid;
 * here it is none: what is sent there comes to groups_take, on the worker of the link.
 *
 * Topics are those of Phoenix.PubSub. Of each node one process hears all that is published, and tells its own
 * subscribers: {forward_to_local, Topic, Message, Dispatcher}. So a message crosses to each node once, however many
 * have subscribed. Here that is PIDS_TOPICS, which has the name of the PubSub's adapter and is in the groups of that
 * name, in the scope Phoenix.PubSub: Phoenix sends to whom it finds there. C nodes among themselves need no groups for
 * it: they send to each other in any case.
 *
 * What a process has joined ends with that life of it. As long as it is in a group or has subscribed it is not
 * passivated (ACTOR_MEMBER).
 *
 * Functions may be called on any thread, but for those with a process: by its handler. w: the running worker, entered,
 * or NULL. */
#ifndef GROUPS_GROUPS_H
#define GROUPS_GROUPS_H

#include "otp/pg.h"

struct groups;
struct mesh_process;
struct runtime;
struct worker;

enum {
    GROUPS_SCOPES_MAX = 1024,
    GROUPS_PUBSUB_MAX = 200, /* leaves room in an atom for what Phoenix adds */
    GROUPS_SETTLE_MS = 1000  /* how long a first question waits for what other nodes have */
};

/* Before the first process of the runtime. */
struct groups *groups_create(struct runtime *rt);

/* After the last one, and when nobody delivers to it any more. NULL is allowed. */
void groups_destroy(struct groups *g);

/* How messages get to other nodes. Called with the lock of the groups held: neither calls back. */
struct groups_line {
    /* As of struct abroad_ops. */
    int (*send)(void *context, mesh_bytes peer, const struct control *message, uint64_t sender);
    /* Ends the link, soon; or NULL. */
    void (*disconnect)(void *context, mesh_bytes peer);
    void *context;
};

/* Whether a PubSub can have this name: as Elixir writes that of a module or, with a colon, an atom; GROUPS_PUBSUB_MAX
 * letters, digits, _ and dots at most. */
bool groups_is_pubsub(const char *name);

/* The node becomes a visible member of a cluster: before its first link. pubsub: the name of the PubSub whose topics
 * these are; NULL: Mesh.PubSub. One that is given is heard from now on. */
void groups_connect(struct groups *g, const struct groups_line *line, const char *pubsub);

/* A visible node is linked; kin: it is a C node. */
void groups_peer_up(struct groups *g, mesh_bytes peer, uint32_t creation, bool kin);
void groups_peer_down(struct groups *g, mesh_bytes peer);

/* A control message of a peer. number: of the pid of this node that it is for, or 0. True: it was for a scope or for
 * the topics, and is dealt with. */
bool groups_take(struct groups *g, struct worker *w, mesh_bytes peer, uint64_t number, const struct control *c);

/* ---- Groups. scope: the name of an atom. Errors: MESH_ELIMIT (GROUPS_SCOPES_MAX), MESH_ENOMEM. ---- */

int groups_join(struct groups *g, struct mesh_process *self, const char *scope, mesh_term group);
int groups_leave(struct groups *g, struct mesh_process *self, const char *scope, mesh_term group);

/* The members, to be given to free. The first question in a scope waits until the peers have said what they have, for
 * GROUPS_SETTLE_MS at most: in a handler that suspends. Also the errors of task_blocking. */
int groups_look(struct groups *g, const char *scope, mesh_term group, struct pg_view **view);

/* ---- Topics ---- */

int groups_subscribe(struct groups *g, struct mesh_process *self, mesh_bytes topic);
void groups_unsubscribe(struct groups *g, struct mesh_process *self, mesh_bytes topic);

/* Sends a message to all subscribers on all nodes. It waits for nobody; of a durable process it leaves when the state
 * behind it is saved. MESH_ENOMEM. */
int groups_publish(struct groups *g, mesh_bytes topic, mesh_term message);

#endif

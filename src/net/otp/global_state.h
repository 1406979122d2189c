/* Internal state and functions shared by the files of the global name server:
 *
 *    global.c            events, peers, lost connections, message dispatch
 *    global_locks.c      the lock table
 *    global_multilock.c  acquiring a lock on several nodes
 *    global_names.c      the name table and name clashes
 *    global_session.c    the name exchange between two nodes, and the locker
 *    global_request.c    local requests (the registrar) */
#ifndef NET_OTP_GLOBAL_STATE_H
#define NET_OTP_GLOBAL_STATE_H

#include "base/term/items.h"
#include "base/util/bytes.h"
#include "base/util/hash_table.h"
#include "net/otp/global.h"

/* ---- peers ------------------------------------------------------------------------------------------------------- */

struct global_queued_signal; /* a signal that waits for its node to connect (global_names.c) */

enum peer_lock { PEER_LOCK_NONE, PEER_LOCK_SET, PEER_LOCK_FAILED };

struct peer_state {
    struct peer_state *next;
    struct hash_node by_name;
    bool up;
    uint64_t up_ms;
    bool is_mesh;      /* the peer is a C node, and stays connected when a third node loses it */
    bool known;        /* this node has the peer's names */
    bool synced;       /* the names have been exchanged, in a session or as confirmed by in_sync */
    bool removing;     /* the peer is being disconnected on purpose, so other nodes are not told of it */
    bool sync_pending; /* in_sync is to be sent once the peer is connected */
    struct global_queued_signal *queued; /* the signals to send once the peer is connected, newest first */
    uint32_t version;

    /* The next fields describe the session in which both nodes exchange names. The tags identify it; 0: no session. */
    int64_t my_tag, peer_tag;
    bool pending;                  /* both sides have sent init_connect */
    mesh_term peer_locker;         /* the pid of the peer's locker; owned */
    enum peer_lock lock_set;       /* the peer's last lock_set message, until the locker has handled it */
    bool locked;                   /* both lockers hold the lock */
    mesh_term names;               /* the peer's names; owned */
    struct item_cursor uncompared; /* the peer's names that are not compared yet */
    bool comparing;
    uint64_t clash_ref; /* the reference of the open request to resolve a name clash, or 0 */
    uint64_t clash_ms;
    char clash_node[NAME_MAX_BYTES + 1];
    struct item_list ops; /* the changes of names that this node must apply */
    struct item_list res; /* the changes of names that the peer must apply */
    bool ops_ready;
    /* Owned copies of the name changes and known nodes in the peer's `resolved` message. */
    mesh_term peer_ops, peer_known;

    char name[NAME_MAX_BYTES + 1];
};

/* ---- a lock on several nodes ------------------------------------------------------------------------------------- */

enum multilock_step {
    MULTILOCK_IDLE,
    MULTILOCK_BOSS,
    MULTILOCK_PAIR,
    MULTILOCK_REST,
    MULTILOCK_HELD,
    MULTILOCK_BROADCAST
};
enum multilock_reply { MULTILOCK_NEW, MULTILOCK_REQUESTED, MULTILOCK_YES, MULTILOCK_NO, MULTILOCK_GONE };

struct multilock_node {
    enum multilock_step step; /* the step in which the named node is locked */
    enum multilock_reply answer;
    char name[NAME_MAX_BYTES + 1];
};

/* A lock that a local process takes on several nodes. The node with the greatest name, called the boss, is locked
 * first, so that competing processes take turns. A failed attempt holds no locks. */
struct multilock {
    uint64_t pid;
    enum multilock_step step;
    mesh_term id; /* the lock's id, {Resource, Requester}; owned */
    uint64_t ref; /* the number of the reference in the requests that await replies */
    uint64_t since_ms;
    struct multilock_node *nodes;
    size_t count, cap;
};

enum multilock_result { MULTILOCK_PENDING, MULTILOCK_DONE, MULTILOCK_FAILED };

enum locker_step { LOCKER_IDLE, LOCKER_ACTIVE, LOCKER_PASSIVE, LOCKER_WAITS_PEER, LOCKER_WAITS_END };

struct global_request {
    struct global_request *next;
    uint64_t token;
    uint32_t tries;
    uint64_t wake_ms; /* when the request is next tried; 0 while an attempt is in progress */
    bool ended, yes;
    mesh_term name, pid; /* owned copies; if pid is empty, the request unregisters the name */
    struct multilock multilock;
};

struct global_lock; /* an entry of the lock table (global_locks.c) */
struct global_name; /* an entry of the name table (global_names.c) */
struct lock_whereis_query;
struct lost;

struct global {
    struct global_config config;
    const struct service *service;
    struct peer_state *peers;
    struct hash_table by_name; /* the same peers, hashed by name */
    uint64_t now_ms;
    uint64_t random;
    uint64_t last_ref;
    int64_t last_tag;
    int64_t last_op; /* the sequence number of the last lost_connection that this node sent */
    int64_t incarnation;
    bool closing;
    bool idle; /* no timeouts or sessions are pending, so global_tick does nothing */

    struct global_lock *locks;
    uint32_t lock_count;
    bool lock_down; /* the lock `global` was last released because its holder died or disconnected */
    struct lock_whereis_query *whereis;
    uint32_t whereis_count;

    struct global_name **names; /* the name table, sorted by name */
    size_t name_count, name_cap;

    struct peer_state *locking; /* the peer for whose session the locker takes the lock; NULL while it is idle */
    enum locker_step locker;
    bool has_lock_sets; /* some peer may have sent a lock_set that is not handled yet */
    struct multilock locker_lock;
    uint64_t locker_since_ms;
    uint64_t locker_due_ms; /* when the locker next picks a peer */

    struct global_request *requests; /* the local requests, oldest first */
    uint32_t request_count;
    struct lost *lost; /* the notices of lost connections, newest first */
};

/* Peers, and the messages that the server sends to them (global.c). */
struct peer_state *peer_find(const struct global *g, mesh_bytes name);
/* Finds or adds a peer. Returns NULL if the name is invalid or this node's own, or if there are too many peers. */
struct peer_state *peer_get(struct global *g, mesh_bytes name);
bool global_is_self(const struct global *g, mesh_bytes name);
uint64_t global_random(struct global *g, uint64_t below);
int global_put_ref(struct global *g, mesh_buf *buf, uint64_t ref);
void global_cast(struct global *g, const struct peer_state *p, int built, const mesh_buf *message);
void global_info(struct global *g, const struct peer_state *p, int built, const mesh_buf *message);
void global_send_call(struct global *g, mesh_bytes node, const char *name, uint64_t from, uint64_t ref,
                      mesh_term request);
bool global_read_known(mesh_term element, mesh_bytes *node, uint32_t *version);
void global_add_known(struct global *g, mesh_term nodes);

/* Appends the known or the synced nodes as [Node, ...], or the known ones as [{Node, Version}, ...]. */
enum global_nodes { NODES_KNOWN, NODES_SYNCED, NODES_KNOWN_VERSIONS };
int global_put_nodes(const struct global *g, mesh_buf *out, enum global_nodes which);

/* Updates the server's time, and makes global_tick look for work again. Call it on every event or request. */
static inline void global_begin(struct global *g, uint64_t now_ms)
{
    g->now_ms = now_ms;
    g->idle = false;
}

/* This node's table of locks, and monitors on remote processes (global_locks.c). */
bool lock_set(struct global *g, mesh_term id, mesh_term pid);
bool lock_can_set(const struct global *g, mesh_term id);
void lock_del(struct global *g, mesh_term id, mesh_term pid);
bool lock_monitor_down(struct global *g, uint64_t ref);
void lock_node_down(struct global *g, mesh_bytes node);
bool lock_global_is_set(const struct global *g);
bool lock_is_still_set(const struct global *g, mesh_term acquirer, mesh_term requester);
void lock_whereis(struct global *g, mesh_bytes peer, mesh_term query);
void locks_fini(struct global *g);
uint64_t monitor_put(struct global *g, mesh_term pid);
void monitor_drop(struct global *g, mesh_term pid, uint64_t ref);

/* Acquiring one lock on several nodes (global_multilock.c). */
int multilock_start(struct global *g, struct multilock *multilock, mesh_term requester, enum multilock_step own_step,
                    const struct peer_state *partner);
enum multilock_result multilock_run(struct global *g, struct multilock *multilock);
enum multilock_result multilock_broadcast(struct global *g, struct multilock *multilock, mesh_term request);
enum multilock_result multilock_on_reply(struct global *g, struct multilock *multilock, mesh_bytes node, bool yes);
enum multilock_result multilock_node_down(struct global *g, struct multilock *multilock, mesh_bytes node);
struct multilock_node *multilock_find(const struct multilock *multilock, mesh_bytes node);
void multilock_release(struct global *g, struct multilock *multilock);
void multilock_fini(struct multilock *multilock);

/* The table of names, and the resolution of name clashes (global_names.c). */
void name_insert(struct global *g, mesh_term name, mesh_term pid, mesh_term method);
void name_delete(struct global *g, mesh_term name);
bool name_of_pid(const struct global *g, mesh_term pid);
void name_monitor_down(struct global *g, uint64_t ref);
void name_node_up(struct global *g, struct peer_state *p);
void name_node_down(struct global *g, mesh_bytes node);
void names_apply(struct global *g, mesh_term ops, mesh_term requester);
int names_put(const struct global *g, mesh_buf *out);
void names_fini(struct global *g);
void names_clear_signals(struct peer_state *p);
bool names_compare(struct global *g, struct peer_state *p);
bool names_on_clash_reply(struct global *g, struct peer_state *p, mesh_term winner);
mesh_term names_default_method(void);

/* The session in which two newly connected nodes exchange their names (global_session.c). */
void session_start(struct global *g, struct peer_state *p);
void session_end(struct global *g, struct peer_state *p);
void session_clear(struct peer_state *p);
void session_cast(struct global *g, struct peer_state *p, mesh_term message);
bool session_info(struct global *g, struct peer_state *p, mesh_term message);
bool session_on_reply(struct global *g, struct peer_state *p, uint64_t ref, mesh_term value);
void session_node_down(struct global *g, mesh_bytes node);
void session_tick(struct global *g);
bool global_locker_reaches_all(const struct global *g);

/* This node's own requests to register and unregister names (global_request.c). */
void request_on_reply(struct global *g, mesh_bytes node, uint64_t ref, mesh_term value);
void request_node_down(struct global *g, mesh_bytes node);
void request_tick(struct global *g);
void requests_fini(struct global *g);

#endif

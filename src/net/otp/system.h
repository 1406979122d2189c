/* Dispatcher for the control messages that a visible node receives, by pid and by registered name. It serves:
 *
 *    net_kernel          {is_auth, Node} with yes; a BEAM disconnects if its ping gets another reply
 *    rex                 features_request, sbcast and function calls (spawn.h)
 *    global_name_server  cluster-wide names and locks (global.h)
 *    a group leader      for processes that this node spawns remotely; their output is discarded
 *    spawn requests      function calls (spawn.h)
 *
 * Other messages go to the `deliver` callback. If the target does not exist, monitors and links get noproc, as on a
 * BEAM, and messages are dropped. See service.h for events, actions and threading. */
#ifndef NET_OTP_SYSTEM_H
#define NET_OTP_SYSTEM_H

#include "net/otp/global.h"
#include "net/otp/service.h"
#include "net/otp/spawn.h"

/* The services. Each one's local pid has the number first_pid plus this value. */
enum { SYSTEM_NET_KERNEL, SYSTEM_REX, SYSTEM_LEADER, SYSTEM_SERVER, SYSTEM_LOCKER, SYSTEM_REGISTRAR, SYSTEM_PIDS };

struct system_config {
    mesh_bytes self; /* the node's full name, which must satisfy names_valid_node */
    uint32_t creation;
    uint64_t first_pid; /* the first of SYSTEM_PIDS consecutive numbers that are reserved for the services' pids */
    uint32_t ref_word;  /* the third id word of the services' references, which sets them apart from all others */
    uint64_t seed;      /* seeds the random delays of the global name server */
    bool overlapping;   /* OTP's prevent_overlapping_partitions is off; all nodes must agree on this */

    const struct service_actions *actions;
    const struct spawn_function *functions; /* functions that other nodes may call */
    size_t function_count;
    struct spawn_table *unlocked_table; /* functions that run outside the lock, added at any time; may be NULL */

    /* Returns an unused number for the local pid that represents a call. */
    uint64_t (*next_pid)(void *context);

    /* Arranges for a function of unlocked_table to run outside the lock. It may be NULL if unlocked_table is. */
    enum spawn_outcome (*defer)(void *context, const struct spawn_function *function, const struct spawn_call *call,
                                mesh_buf *result);

    /* Delivers any control message except CONTROL_SPAWN and CONTROL_GROUP_LEADER to a user process. The terms are
     * views. peer is the local node for signals caused by a name clash. Returns true if the process or alias exists, in
     * which case the callback is responsible for replies. The result does not matter for DEMONITOR, UNLINK, DOWN, EXIT
     * and similar signals. The dispatcher acknowledges UNLINK afterwards. */
    bool (*deliver)(void *context, mesh_bytes peer, const struct control *message);

    /* Returns whether the user process with this number is alive. */
    bool (*alive)(void *context, uint64_t number);

    /* Returns whether access rules protect a local process from the node `rival`, as in struct global_config. */
    bool (*is_protected)(void *context, uint64_t number, mesh_bytes rival);

    /* Called when a global_register or global_unregister completes; `yes` says whether it succeeded. */
    void (*done)(void *context, uint64_t token, bool yes);
    void *context;         /* passed to the callbacks and the actions */
    struct limits *limits; /* counts the requests that a limit refuses; may be NULL */
};

struct system {
    struct service service;
    struct system_config config;
    struct spawn spawn;
    struct global *global; /* the global name server, which the owner may call directly */
};

/* Copies the config and its functions, which must be distinct; other referenced objects must outlive sys. sys must not
 * move afterwards. Call global_process_exited(sys->global, ...) whenever a user process exits. */
void system_init(struct system *sys, const struct system_config *config);
void system_fini(struct system *sys);

enum system_peer {
    SYSTEM_HIDDEN, /* a hidden node, which does not share global names */
    SYSTEM_BEAM,
    SYSTEM_MESH, /* a C node */
};

/* Call system_peer_up before any message from the connection. For each peer the two calls alternate, except that
 * system_peer_down also reports a failed attempt to connect. */
void system_peer_up(struct system *sys, mesh_bytes peer, enum system_peer kind, uint64_t now_ms);
void system_peer_down(struct system *sys, mesh_bytes peer, uint64_t now_ms);

/* Handles a control message, as parsed by control_read, from a connected peer. */
void system_message(struct system *sys, mesh_bytes peer, const struct control *c, uint64_t now_ms);

/* Runs the services' timeouts and retries. Call about every 100 ms. */
void system_tick(struct system *sys, uint64_t now_ms);

#endif

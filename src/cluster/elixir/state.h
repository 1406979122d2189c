/* Internal data and functions of the capability exchange with Elixir Mesh nodes (peers.h). */
#ifndef CLUSTER_ELIXIR_STATE_H
#define CLUSTER_ELIXIR_STATE_H

#include "cluster/elixir/peers.h"

enum {
    PROBE_MIN_MS = 50,
    PROBE_MAX_MS = 5000,
    ELIXIR_CALL_MS = 5000,   /* timeout of a call */
    ELIXIR_RETRY_MS = 1000,  /* the delay before a failed update is sent again */
    UNUSUAL_MS = 500,        /* delays the first update to a peer with non-default settings */
    MEET_MS = 150,           /* the wait after a new peer before preparing, so that its own peers connect first */
    PREPARE_MS = 700,        /* the longest time that an announcement waits for the peers to be prepared */
    PREPARE_LEAVE_MS = 2500, /* replaces PREPARE_MS when the node has nothing left to serve, and can afford to wait */
    /* The delay between two attempts to take a peer's lock. A blocking wait on the peer would sleep far longer. */
    LOCK_POLL_MS = 20,
    /* The bounds of the interval between two check-ups of a peer, which is a quarter of the time since the last
     * change. */
    CHECKUP_MIN_MS = 50,
    CHECKUP_MAX_MS = 7000,
    CONFIRM_MS = 150,      /* a difference that lasts this long is not caused by an update in flight */
    STANDBY_MS = 1000,     /* how long the other C nodes leave a repair to the capability's first C node */
    SETTLE_QUIET_MS = 300, /* misplaced actors are stopped once nothing has changed for this long */
    SETTLE_CALL_MS = 1000, /* check-ups resume after this time, although a stop or a sync has not returned */
    REPORT_MS = 3000,      /* a difference that lasts this long is logged */
    NOTES_MAX = 16,
};

#define ANNOUNCED_NOTHING 0u
#define ANNOUNCED_WRONG UINT64_MAX /* a check-up has found a wrong entry for this node */

/* A capability that this node has, or has given up without announcing that yet. */
struct elixir_own {
    struct elixir_own *next; /* the next capability in the list, which has the newest first */
    char *name;
    char **nodes; /* the names of the capability's nodes, sorted */
    size_t count;
    bool active;     /* this node is among `nodes` */
    bool unprepared; /* `active` has changed, and the peers have not been prepared for that */
};

enum call_kind {
    CALL_NONE,
    CALL_PROBE,
    CALL_SETTINGS,
    CALL_ANNOUNCE,
    /* The steps that prepare a peer for an announcement. When the peer passes over all its shards, it stops the new
     * owner processes, so the preparation first waits for such passes to end. */
    CALL_AWAIT_LINKS, /* waits for the passes that follow new and lost links */
    CALL_AWAIT_LOCK,  /* waits for any other pass that is running */
    CALL_START_OWNERS,
    /* The steps of a check-up. */
    CALL_NAMES,     /* reads the names of all capabilities in the peer's table */
    CALL_MODES,     /* asks whether each capability is rebalancing; the peer answers only between registrations */
    CALL_ROWS,      /* reads the nodes of each capability */
    CALL_CONNECTED, /* reads the nodes that the peer is connected to, before a repair */
    CALL_STOP,      /* stops misplaced actors */
    CALL_SYNC,      /* starts and stops owners */
};

struct elixir_checkup {
    enum call_kind step;         /* the step that is running or comes next; CALL_NONE between two check-ups */
    uint64_t began_ms;           /* when the latest check-up began */
    uint64_t read_ms;            /* the start of the latest check-up that read the whole table; or 0 */
    mesh_buf names, modes, rows; /* the peer's answers in the current check-up */

    /* The results of the latest check-up that read the whole table. */
    uint64_t digest;                /* a hash of the differences from this node's views; 0: there are none */
    uint64_t digest_ms;             /* when the digest last changed */
    uint64_t differs_ms;            /* since when the views have differed without interruption */
    struct elixir_names *differing; /* the capabilities whose views differ, or NULL */
    bool unannounced;               /* the peer's own entry is not the one that it has announced */
    bool reported;                  /* ELIXIR_NOTE_DIFFERS has been queued */
    /* Since when the peer's table has lacked this node; 0: the table may list this node. */
    uint64_t unlisted_ms;

    bool unsettled; /* the peer may have misplaced actors, or lack owner processes */
    /* The peer has given up a capability since its misplaced actors were last stopped. The actors of that capability
     * are still running. */
    bool shrunk;
};

struct elixir_peer {
    struct elixir_peer *next;
    char name[ELIXIR_NAME_MAX_BYTES + 1];
    bool runs;       /* the peer runs Elixir Mesh */
    bool first_hand; /* the peer has sent or confirmed its own capabilities on this connection */

    bool configured;          /* the peer's `config :mesh` has been read */
    uint32_t shards;          /* the peer's shard count, as returned by elixir_read_settings */
    struct elixir_names *has; /* the peer's capabilities, or NULL */
    uint64_t registered_ms;   /* when the peer began a registration that it has not announced; or 0 */

    enum call_kind call; /* the call whose answer is awaited */
    uint32_t number;
    uint64_t until_ms;

    uint64_t announced;  /* the version of our capabilities that the peer has accepted, or ANNOUNCED_* */
    uint64_t announcing; /* the version in the update that is in flight */
    uint64_t retry_ms;
    uint64_t probe_ms;
    uint32_t failed_probes;

    struct elixir_checkup checkup;
};

struct elixir {
    struct elixir_ops ops;
    void *context;
    char self[ELIXIR_NAME_MAX_BYTES + 1];
    struct elixir_peer *peers;
    struct elixir_own *own;
    size_t present;      /* the number of active entries in `own` */
    uint64_t version;    /* the version of this node's list of active capabilities; starts at 1 */
    uint64_t met_ms;     /* when a peer last connected, or was found to run Elixir Mesh */
    uint64_t delayed_ms; /* since when an announcement has waited for its preparation; or 0 */
    uint32_t c_peers;    /* the number of linked C nodes; see elixir_set_own */
    bool knows_any;      /* some node has a capability; see elixir_set_own */
    bool preparing;      /* the calls of the preparation have begun */
    uint64_t changed_ms; /* when any node, view or difference between views last changed */
    uint32_t last_number;
    struct elixir_counts counts;
    struct elixir_note notes[NOTES_MAX];
    size_t note_count;
};

/* peers.c */

/* Both return NULL if there is no such peer or active capability. */
struct elixir_peer *elixir_peer_find(const struct elixir *e, mesh_bytes name);
const struct elixir_own *elixir_own_find(const struct elixir *e, mesh_bytes name);

/* Returns the index of a node in own->nodes, or own->count. */
size_t elixir_own_index(const struct elixir_own *own, const char *node);

/* Returns a copy in one allocation, or NULL if there are no names. */
struct elixir_names *elixir_names_copy(const struct elixir_names *names);
bool elixir_names_contain(const struct elixir_names *names, mesh_bytes name); /* NULL contains nothing */

/* Queues an event for the log, and returns it. Returns NULL if the queue is full. */
struct elixir_note *elixir_queue_note(struct elixir *e, const struct elixir_peer *p, enum elixir_note_kind kind,
                                      mesh_bytes text);
void elixir_queue_failure(struct elixir *e, const struct elixir_peer *p, enum call_kind kind, mesh_term value);

/* calls.c */

/* Starts a call to the peer. It replaces any unanswered call, whose answer is then ignored. */
void elixir_call_start(struct elixir *e, struct elixir_peer *p, enum call_kind kind, uint64_t now_ms);
const char *elixir_call_name(enum call_kind kind);

/* The next functions repair a peer's table. Their answers are not awaited; the next check-up shows their effect. */

/* Sets a node's entry in the peer's table. NULL stands for no capabilities. */
void elixir_call_correct(struct elixir *e, const struct elixir_peer *p, mesh_bytes node,
                         const struct elixir_names *has);
/* Makes the peer announce its capabilities to a list of nodes. */
void elixir_call_republish(struct elixir *e, const struct elixir_peer *p, mesh_term nodes,
                           const struct elixir_names *has);
/* Ends the rebalancing mode of these capabilities. */
void elixir_call_release(struct elixir *e, const struct elixir_peer *p, const struct elixir_names *names);

/* checkup.c */

/* Records a change in the cluster. All peers are then checked often, and finally *settled*: their misplaced actors are
 * stopped, and their missing owners are started. */
void checkup_plan(struct elixir *e, uint64_t now_ms);
/* Starts the peer's next check-up call if one is due. The peer has no open call. */
void checkup_run(struct elixir *e, struct elixir_peer *p, uint64_t now_ms);
/* Handles the result of a check-up's call; value is empty after a timeout. Returns false if the answer shows that
 * Elixir Mesh may have stopped. */
bool checkup_handle_reply(struct elixir *e, struct elixir_peer *p, bool ok, mesh_term value, uint64_t now_ms);
/* Abandons the current check-up; checkup_reset also forgets the results of earlier ones. */
void checkup_abandon(struct elixir_peer *p);
void checkup_reset(struct elixir *e, struct elixir_peer *p);
/* Returns whether this node is the one to stop the peer's misplaced actors of a capability. */
bool checkup_settles(const struct elixir *e, const struct elixir_peer *p, const struct elixir_own *own);

#endif

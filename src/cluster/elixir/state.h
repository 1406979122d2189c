/* Internal data and functions of the capability exchange with Elixir Mesh nodes (peers.h). */
#ifndef CLUSTER_ELIXIR_STATE_H
#define CLUSTER_ELIXIR_STATE_H

#include "cluster/elixir/peers.h"

enum {
    PROBE_MIN_MS = 50,
    PROBE_MAX_MS = 5000,
    ELIXIR_CALL_MS = 5000,   /* timeout of a call */
    ELIXIR_RETRY_MS = 1000,  /* after a failed update */
    UNUSUAL_MS = 500,        /* delays the first update to a peer with non-default settings */
    MEET_MS = 150,           /* from a new peer to the preparation, so that the peer's own peers connect first */
    PREPARE_MS = 700,        /* the longest delay of an announcement by its preparation */
    PREPARE_LEAVE_MS = 2500, /* the same when the node has nothing left to serve, and can afford to wait */
    LOCK_POLL_MS = 20,       /* between two tries of a peer's lock; waiting for it there would sleep far longer */
    CHECKUP_MIN_MS = 50,     /* between two check-ups of a peer: a quarter of the time since the last change */
    CHECKUP_MAX_MS = 7000,
    CONFIRM_MS = 150,      /* a difference that lasts this long is no update in flight */
    STANDBY_MS = 1000,     /* how long the other C nodes leave a repair to the first one */
    SETTLE_QUIET_MS = 300, /* from the last change to the stop of misplaced actors */
    SETTLE_CALL_MS = 1000, /* check-ups resume after this time, although a stop or a sync has not returned */
    REPORT_MS = 3000,      /* a difference that lasts this long is logged */
    NOTES_MAX = 16,
};

#define ANNOUNCED_NOTHING 0u
#define ANNOUNCED_WRONG UINT64_MAX /* a check-up has found a wrong entry for this node */

/* A capability that this node has, or has given up without announcing that yet. */
struct elixir_own {
    struct elixir_own *next; /* the newest first */
    char *name;
    char **nodes; /* sorted by name */
    size_t count;
    bool active;     /* this node is among them */
    bool unprepared; /* `active` has changed, and the peers have not been prepared for that */
};

enum call_kind {
    CALL_NONE,
    CALL_PROBE,
    CALL_SETTINGS,
    CALL_ANNOUNCE,
    /* The preparation. A pass over all shards would stop the new owners, so it first waits for those. */
    CALL_AWAIT_LINKS, /* the passes that follow new and lost links */
    CALL_AWAIT_LOCK,  /* any other that is running */
    CALL_START_OWNERS,
    /* The steps of a check-up. */
    CALL_NAMES,     /* all capabilities in the peer's table */
    CALL_MODES,     /* whether each is rebalancing; the peer answers only between its registrations */
    CALL_ROWS,      /* the nodes of each */
    CALL_CONNECTED, /* the peer's peers, before a repair */
    CALL_STOP,      /* stops misplaced actors */
    CALL_SYNC,      /* starts and stops owners */
};

struct elixir_checkup {
    enum call_kind step;         /* the next or open one; CALL_NONE between two check-ups */
    uint64_t began_ms;           /* of the latest */
    uint64_t read_ms;            /* when the latest one began that has read the whole table; or 0 */
    mesh_buf names, modes, rows; /* the answers of the current one */

    /* The result of the latest complete read. */
    uint64_t digest;                /* of its differences; 0: there are none */
    uint64_t digest_ms;             /* when the digest last changed */
    uint64_t differs_ms;            /* since when there have been any */
    struct elixir_names *differing; /* their capabilities, or NULL */
    bool unannounced;               /* the peer's own entry is not the one that it has announced */
    bool reported;                  /* ELIXIR_NOTE_DIFFERS has been queued */
    uint64_t unlisted_ms;           /* since when its table has lacked this node; 0: it may list it */

    bool unsettled; /* it may have misplaced actors, or lack owners */
    bool shrunk;    /* it has given up a capability since it was last settled, which leaves those actors running */
};

struct elixir_peer {
    struct elixir_peer *next;
    char name[ELIXIR_NAME_MAX_BYTES + 1];
    bool runs;       /* it runs Elixir Mesh */
    bool first_hand; /* it has sent or confirmed its own capabilities on this connection */

    bool configured;          /* its settings are known */
    uint32_t shards;          /* see elixir_read_settings */
    struct elixir_names *has; /* its capabilities, or NULL */
    uint64_t registered_ms;   /* when it began a registration that it has not announced; or 0 */

    enum call_kind call; /* the open call */
    uint32_t number;
    uint64_t until_ms;

    uint64_t announced;  /* the version that it has accepted, or ANNOUNCED_* */
    uint64_t announcing; /* the version in flight */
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
    size_t present;      /* entries of `own` that are active */
    uint64_t version;    /* of the list of active names; from 1 */
    uint64_t met_ms;     /* when a peer last connected, or was found to run Elixir Mesh */
    uint64_t delayed_ms; /* since when an announcement has waited for its preparation; or 0 */
    uint32_t c_peers;    /* see elixir_set_own */
    bool knows_any;      /* likewise */
    bool preparing;      /* the calls of the preparation have begun */
    uint64_t changed_ms; /* the last change of any node, view or difference */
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

/* Returns NULL if the queue is full. */
struct elixir_note *elixir_queue_note(struct elixir *e, const struct elixir_peer *p, enum elixir_note_kind kind,
                                      mesh_bytes text);
void elixir_queue_failure(struct elixir *e, const struct elixir_peer *p, enum call_kind kind, mesh_term value);

/* calls.c */

/* Starts a call. It replaces the peer's open one, whose answer is then ignored. */
void elixir_call_start(struct elixir *e, struct elixir_peer *p, enum call_kind kind, uint64_t now_ms);
const char *elixir_call_name(enum call_kind kind);

/* Repairs, whose answers are not awaited: the next check-up shows their effect. */

/* Sets a node's entry in the peer's table. NULL stands for no capabilities. */
void elixir_call_correct(struct elixir *e, const struct elixir_peer *p, mesh_bytes node,
                         const struct elixir_names *has);
/* Makes the peer announce its capabilities to a list of nodes. */
void elixir_call_republish(struct elixir *e, const struct elixir_peer *p, mesh_term nodes,
                           const struct elixir_names *has);
/* Ends the rebalancing mode of these capabilities. */
void elixir_call_release(struct elixir *e, const struct elixir_peer *p, const struct elixir_names *names);

/* checkup.c */

/* Notes a change, after which all peers are checked often and then settled. */
void checkup_plan(struct elixir *e, uint64_t now_ms);
/* Starts the peer's next check-up call if one is due. The peer has no open call. */
void checkup_run(struct elixir *e, struct elixir_peer *p, uint64_t now_ms);
/* value is empty after a timeout. Returns false if the answer shows that Elixir Mesh may have stopped. */
bool checkup_handle_reply(struct elixir *e, struct elixir_peer *p, bool ok, mesh_term value, uint64_t now_ms);
/* Abandons the current check-up; checkup_reset also forgets the results of earlier ones. */
void checkup_abandon(struct elixir_peer *p);
void checkup_reset(struct elixir *e, struct elixir_peer *p);
/* Returns whether this node is the one to stop the peer's misplaced actors of a capability. */
bool checkup_settles(const struct elixir *e, const struct elixir_peer *p, const struct elixir_own *own);

#endif

/* What the files of this folder share: see peers.h for what it is about. peers.c has the events and what follows,
 * calls.c the calls, moves.c the shards that a node loses, checkup.c what a change leaves behind. */
#ifndef ELIXIR_STATE_H
#define ELIXIR_STATE_H

#include "elixir/peers.h"

enum {
    PROBE_MIN_MS = 50,
    PROBE_MAX_MS = 5000,
    STEP_MS = 5000,         /* a call to a peer */
    STOP_MS = 10000,        /* … that stops actors */
    ELIXIR_RETRY_MS = 1000, /* an update that was not taken */
    UNUSUAL_MS = 500,       /* before a peer with other settings than the default is told anything */
    AUDIT_NEW_MS = 1000,
    AUDIT_MS = 7000,
    NEW_MS = 10000,      /* so long a peer counts as new */
    REGISTER_MS = 10000, /* so long ago a peer may have begun a registration that it tells of now */
    CHECKUP_MS = 600,    /* from the last change to a check-up, and between its tries */
    CHECKUP_TRIES = 8,
    CHECKUP_REPAIRS = 64, /* of a table in one try */
    NOTES_MAX = 16,
};

#define TOLD_NOTHING 0u
#define TOLD_WRONG UINT64_MAX /* it has been told, and has something else */

/* A capability that this node has, or had. Kept as long as the node lives, as the runtime does. */
struct elixir_own {
    struct elixir_own *next; /* the newest first */
    char *name;
    char **nodes; /* that have it */
    size_t count; /* 0: this node does not have it any more */
    bool fresh;   /* registered, and not yet seen to */
    bool round;   /* in the round that is under way */
};

/* Shards that a peer has to stop the actors of. */
struct elixir_moved {
    struct elixir_moved *next;
    const struct elixir_own *own;
    uint64_t bits[ELIXIR_WORDS];
};

enum call_kind { CALL_NONE, CALL_PROBE, CALL_SETTINGS, CALL_TELL, CALL_STOP, CALL_AUDIT, CALL_CHECKUP, CALL_STEP };

/* Of a round. */
enum elixir_step { STEP_IDLE, STEP_ENTER, STEP_STOP, STEP_SYNC, STEP_EXIT, STEP_END };

enum checkup_step {
    CHECKUP_COMPARE,   /* who has the capability? */
    CHECKUP_CONNECTED, /* is the odd node connected? */
    CHECKUP_STRIKE,    /* it has nothing */
    CHECKUP_VOUCH,     /* it has what it told this node */
    CHECKUP_RELEASE,   /* leave the rebalancing mode */
};

struct elixir_checkup {
    uint32_t tries; /* that are left; 0: none is due */
    uint64_t due_ms;
    enum checkup_step step;
    const struct elixir_own *own;        /* whose turn it is; NULL: all have had theirs */
    bool differs;                        /* in this try */
    bool lost;                           /* a node has gone, perhaps in the middle of a registration */
    uint32_t repairs;                    /* in this try */
    char odd[ELIXIR_NAME_MAX_BYTES + 1]; /* has `own` in one of the two tables only */
    bool missing;                        /* … which is that of this node */
};

struct elixir_peer {
    struct elixir_peer *next;
    char name[ELIXIR_NAME_MAX_BYTES + 1];
    bool runs;  /* Mesh */
    bool spoke; /* for itself, in this connection */

    bool configured;          /* its settings are known … */
    uint32_t shards;          /* … and are these: see elixir_read_settings */
    struct elixir_names *has; /* one block with the names; NULL: nothing */
    bool vouched;             /* this node has told others what it has */

    enum call_kind call; /* the one that is open */
    uint32_t number;
    uint64_t until_ms;

    uint64_t told;    /* the version that it was told; see above */
    uint64_t telling; /* … is being told */
    uint64_t told_ms; /* when it had heard that */
    uint64_t retry_ms;
    uint64_t probe_ms;
    uint32_t backoff_ms;
    uint64_t since_ms; /* it runs Mesh */
    uint64_t audit_ms;
    const struct elixir_own *audited; /* last, or is being */

    struct elixir_checkup checkup;
    struct elixir_moved *moved;
    bool in_round;
    bool slow; /* did not answer in this round in time: later steps do not wait for it */
};

struct elixir {
    struct elixir_ops ops;
    void *context;
    char self[ELIXIR_NAME_MAX_BYTES + 1];
    struct elixir_peer *peers;
    struct elixir_own *own;
    size_t present;   /* own ones that this node has */
    uint64_t version; /* of their names; from 1 */
    uint64_t epoch;   /* of rounds and stops */
    enum elixir_step step;
    uint32_t last_number;
    struct elixir_counts counts;
    struct elixir_note notes[NOTES_MAX];
    size_t note_count;
};

/* NULL: no such peer is connected. */
struct elixir_peer *elixir_peer_find(const struct elixir *e, mesh_bytes name);

/* ---- calls.c: each opens a call to a peer that has none open ---- */

void call_probe(struct elixir *e, struct elixir_peer *p, uint64_t now_ms);
void call_settings(struct elixir *e, struct elixir_peer *p, uint64_t now_ms);
void call_tell(struct elixir *e, struct elixir_peer *p, uint64_t now_ms);
void call_audit(struct elixir *e, struct elixir_peer *p, const struct elixir_own *own, uint64_t now_ms);
void call_stop(struct elixir *e, struct elixir_peer *p, enum call_kind kind, uint64_t now_ms); /* if moves_are_due */
void call_step(struct elixir *e, struct elixir_peer *p, uint64_t now_ms);    /* e->step, which is not STEP_STOP */
void call_checkup(struct elixir *e, struct elixir_peer *p, uint64_t now_ms); /* p->checkup.step */
const char *call_name(enum call_kind kind, enum elixir_step step);

/* ---- checkup.c ---- */

/* Something has changed, so that all check-ups begin anew. lost: a node has gone. */
void checkup_plan(struct elixir *e, bool lost, uint64_t now_ms);
/* Opens its next call, if one is due. */
bool checkup_go_on(struct elixir *e, struct elixir_peer *p, uint64_t now_ms);
void checkup_answered(const struct elixir *e, struct elixir_peer *p, bool ok, mesh_term value);

/* ---- moves.c ---- */

/* The index of a node among those of a view; count: it is not there. */
size_t moves_find(char *const *nodes, size_t count, const char *name);

/* What p has to stop now that `own` has its new nodes; before: those that it had, none if it is fresh, or if p counts
 * as one that has just appeared. */
void moves_plan(const struct elixir *e, struct elixir_peer *p, const struct elixir_own *own, char *const *before,
                size_t count, uint64_t now_ms);
/* It has worked with a table that was wrong: whatever is not its own now. */
void moves_plan_all(struct elixir_peer *p, const struct elixir_own *own);
void moves_drop(struct elixir_peer *p, const struct elixir_own *own); /* NULL: of all */

/* Whether it has something to stop now: not for a capability whose own round is still to come. */
static inline bool move_is_due(const struct elixir_moved *m)
{
    return !m->own->fresh;
}
bool moves_are_due(const struct elixir_peer *p);
void moves_drop_due(struct elixir_peer *p);

#endif

/* The version of a process's state, and the rule that decides which of two states wins.
 *
 * A process can have two states after a partition, or when a snapshot arrives late. The state that was changed later
 * wins, and a state always beats its ancestors, whatever the clocks say. state_version_wins is the only comparison.
 *
 * A store that nodes share cannot use that function, and keeps the snapshot with the highest epoch.
 * state_version_store_epoch therefore maps a version to an epoch that sorts the same way. Between nodes, the time of a
 * change travels as an age, because ticks are local to a machine. Durable processes never have two states: their store
 * refuses a save that does not follow its own version (actor/durable/gate.h).
 *
 * All functions are thread-safe. tests/unit/actor/state/winner_test.c tabulates the outcomes. */
#ifndef ACTOR_STATE_VERSION_H
#define ACTOR_STATE_VERSION_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include <mesh/term.h>

struct runtime;

/* Special values of state_version.changed. */
enum {
    STATE_UNCHANGED = 0, /* the state is as `init` left it */
    STATE_LONG_AGO = 1,  /* the state has changed at an unknown time, or before every other change */
};

/* The lowest epoch. A state is saved under it if it must not replace any saved change. */
enum { STATE_LOWEST_EPOCH = 1 };

/* The ages with which STATE_UNCHANGED and STATE_LONG_AGO are sent to other nodes. */
#define STATE_AGE_UNCHANGED ((uint64_t)INT64_MAX)
#define STATE_AGE_LONG_AGO ((uint64_t)INT64_MAX / 2)

struct state_version {
    uint64_t epoch;   /* the epoch of the shard when the process ran, unless `exact` is set */
    uint32_t changed; /* time of the last change, in ticks (TICK_SHIFT) */
    bool exact;       /* `epoch` is the state's own epoch in a store, higher than those of the states it derives from */

    /* The remaining fields are set only for the state of a running process. */
    bool is_running;
    bool equals_ancestor;    /* the state is the snapshot that the process loaded or saved last */
    uint64_t ancestor_epoch; /* the epoch under which a store has that last snapshot; 0 if unknown */
};

/* Whether the state `incoming` replaces the state `present`. A tie keeps `present`. */
bool state_version_wins(const struct state_version *incoming, const struct state_version *present);

/* ---- Conversions for a store ---- */

/* Returns the epoch under which a store saves a state. */
uint64_t state_version_store_epoch(const struct runtime *rt, const struct state_version *version);

/* Returns the time of the last change of a snapshot that a store has under this epoch. */
uint32_t state_changed_of_epoch(const struct runtime *rt, uint64_t epoch);

/* ---- Conversions for messages between nodes ---- */

uint64_t state_age_ms(uint32_t changed);
uint32_t state_changed_of_age(uint64_t age_ms);

/* ---- A state with its version ---- */

/* A process's snapshot with its version, as it is saved or sent to another node. */
struct saved_state {
    struct state_version version;
    mesh_term snapshot; /* the encoded state, which is not owned; its data is NULL if there is none */
    mesh_bytes ties;    /* the series of the process's ties (tie_record.h), which is not owned; may be empty */
    uint64_t wake_ns; /* With `awake`, the earliest time of that start; 0 for at once. It is not sent to other nodes. */
    bool awake;       /* the process was running when its shard moved, and starts at the new holder: awake.c */
    bool deleted;     /* the state is a deletion that a store has not confirmed; the snapshot is an unused nil */
    bool has_checkpoint; /* the id has made a checkpoint, so mesh_stop does not delete its snapshot */
    bool adopted;        /* the snapshot in memory came from another node, and no process has started from it */
};

/* Whether the state has no snapshot, and only says that the process was running. */
static inline bool saved_is_beacon(const struct saved_state *state)
{
    return state->awake && state->snapshot.data == NULL;
}

static inline struct saved_state saved_beacon(uint64_t epoch)
{
    return (struct saved_state){.version.epoch = epoch, .awake = true};
}

static inline bool saved_snapshots_equal(const struct saved_state *a, const struct saved_state *b)
{
    return a->snapshot.len == b->snapshot.len &&
           (a->snapshot.data == NULL || memcmp(a->snapshot.data, b->snapshot.data, a->snapshot.len) == 0);
}

#endif

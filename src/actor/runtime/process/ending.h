/* The causes for which an activation ends, and the rule for the errors that an ending causes.
 *
 * A table gives each cause its outcome, and docs/lifecycle.md shows it. The functions run on c, the coroutine of the
 * process, inside the runtime. */
#ifndef ACTOR_RUNTIME_PROCESS_ENDING_H
#define ACTOR_RUNTIME_PROCESS_ENDING_H

#include <stdbool.h>

#include "actor/runtime/process/discard.h"
#include "base/util/defs/stat_defs.h"

struct actor;
struct coroutine;
struct message;
struct runtime;

enum ending_cause {
    ENDING_STOP, /* mesh_stop or mesh_forget */
    ENDING_EXIT, /* an exit signal, unless it is from a link of a process that no supervisor has started */
    ENDING_PASSIVATION,
    ENDING_MOVE,
    ENDING_SHUTDOWN,   /* the node stops, or a node outside a cluster removes the capability */
    ENDING_LINK_ENDED, /* a linked process has ended in order */
    ENDING_LINK_FAILED,
    ENDING_CRASH,
    ENDING_FAILED_START,
    ENDING_REFUSED_START,  /* it may not start here now, or need not */
    ENDING_FAILED_ATTEMPT, /* or a refused snapshot: the saved state is sound, so other callers are not affected */
    ENDING_ROLL_BACK,      /* or a bad value, in a process that was running */
    ENDING_DISCARDED_STEP, /* a void or stale step, or one that has failed over a client's value */
    ENDING_INTERRUPTED_STEP,
    ENDING_CAUSES
};

enum ending_state {
    ENDING_DROPS,     /* on purpose */
    ENDING_HAS_SAVED, /* before the process decided to end */
    ENDING_SAVES,
    ENDING_HANDS_OVER,
    ENDING_LOSES, /* the next activation starts from the last save */
};

/* When a process of an `.awake` module starts again without a message. */
enum ending_restart { RESTART_NEVER, RESTART_AT_ONCE, RESTART_ON_NEXT_HOLDER, RESTART_AFTER_CRASH };

struct ending_rule {
    int error; /* for the queued messages; MESH_OK: they wait for the next activation */
    enum counter counter;
    enum ending_state state;
    enum ending_restart restart;
    const char *occasion; /* for hazards, if the id is expected to continue as it was; otherwise NULL */
};

extern const struct ending_rule ending_rules[ENDING_CAUSES];

/* Whether the shard of a process has left, or its node refuses calls. */
bool ending_has_begun(const struct runtime *rt, const struct actor *a);

/* Likewise, or its capability is closing, or a link has ended in order. It is then *marked*: its crash is a loss. */
bool ending_is_near(const struct runtime *rt, struct actor *a);

/* Marks m as CAST_TOO_LATE if it is a plain cast whose handler is about to run after the ending has begun. */
void ending_note_cast(const struct runtime *rt, const struct actor *a, struct message *m);

/* Whether a callback's result rc may only pass on an error that an ending has caused, and so is no crash. */
bool ending_excuses(const struct coroutine *c, int rc);

/* Counts the state of the process as discarded. The caller has logged why it was not saved. */
void ending_discard_state(struct coroutine *c, enum discard_cause cause);

/* Counts the state of a process that was running, if its ending does not keep it. A durable one is in the store. */
void ending_account_state(struct coroutine *c, enum ending_cause cause);

/* Returns why the mailbox of an ending process is discarded, if its messages fail with `error`. */
enum discard_cause ending_mailbox_cause(const struct coroutine *c, enum ending_cause cause, int error);

#endif

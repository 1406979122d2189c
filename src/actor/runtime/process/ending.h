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
    ENDING_STOP, /* the process has called mesh_stop or mesh_forget */
    ENDING_EXIT, /* an exit signal, sent directly or by a link of a supervised process */
    ENDING_PASSIVATION,
    ENDING_MOVE,
    ENDING_SHUTDOWN,   /* the node stops, or a node outside a cluster removes the capability */
    ENDING_LINK_ENDED, /* a linked process has ended in an orderly way (see process_exit_cause) */
    ENDING_LINK_FAILED,
    ENDING_CRASH,
    ENDING_FAILED_START,
    ENDING_REFUSED_START, /* the process may not start here now, or no longer needs to */
    /* An attempt at saved work has failed, or a snapshot was refused. The saved state and other callers are fine. */
    ENDING_FAILED_ATTEMPT,
    ENDING_ROLL_BACK,      /* a running process has called mesh_roll_back, or failed on a client's value */
    ENDING_DISCARDED_STEP, /* a durable step is void or stale, or has failed because of a client's value */
    ENDING_INTERRUPTED_STEP,
    ENDING_CAUSES
};

enum ending_state {
    ENDING_DROPS,     /* the state is discarded on purpose */
    ENDING_HAS_SAVED, /* the state was saved before the process decided to end */
    ENDING_SAVES,
    ENDING_HANDS_OVER,
    ENDING_LOSES, /* the next activation starts from the last save */
};

/* When a process of an `.awake` module starts again without a message. */
enum ending_restart { RESTART_NEVER, RESTART_AT_ONCE, RESTART_ON_NEXT_HOLDER, RESTART_AFTER_CRASH };

struct ending_rule {
    int error; /* fails the queued messages; with MESH_OK, they wait for the next activation */
    enum counter counter;
    enum ending_state state;
    enum ending_restart restart;
    const char *occasion; /* the ending's name in hazard reports; NULL unless the state should survive it */
};

extern const struct ending_rule ending_rules[ENDING_CAUSES];

/* Whether the process's shard has left this node, or the node is stopping. */
bool ending_has_begun(const struct runtime *rt, const struct actor *a);

/* Marks m as CAST_TOO_LATE if it is a plain cast whose handler is about to run after the ending has begun. */
void ending_note_cast(const struct runtime *rt, const struct actor *a, struct message *m);

/* Whether a callback's error rc may be due to the ending of its process or node, and so does not count as a crash. */
bool ending_excuses(const struct coroutine *c, int rc);

/* Counts the state of the process as discarded. The caller has logged why it was not saved. */
void ending_discard_state(struct coroutine *c, enum discard_cause cause);

/* Counts an ending process's state as discarded, unless the ending keeps it. Durable states are safe in the store. */
void ending_account_state(struct coroutine *c, enum ending_cause cause);

/* Returns the discard cause for the queued messages of an ending process, which fail with `error`. */
enum discard_cause ending_mailbox_cause(const struct coroutine *c, enum ending_cause cause, int error);

#endif

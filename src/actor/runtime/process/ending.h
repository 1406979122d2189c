/* Why an activation ends, and which errors are side effects of its end rather than crashes.
 *
 * ending_rules gives the outcome of each cause, as docs/reference/processes.md does. The functions run on c, the
 * coroutine of the process, inside the runtime. */
#ifndef ACTOR_RUNTIME_PROCESS_ENDING_H
#define ACTOR_RUNTIME_PROCESS_ENDING_H

#include <stdbool.h>

#include "actor/runtime/process/discard.h"
#include "base/util/defs/stat_defs.h"

struct actor;
struct coroutine;
struct message;
struct mesh_process;
struct runtime;

enum ending_cause {
    ENDING_STOP, /* the process has called mesh_stop or mesh_forget */
    ENDING_EXIT, /* an exit signal: one sent directly, or one that a supervised process gets over a link */
    ENDING_PASSIVATION,
    ENDING_MOVE,
    ENDING_SHUTDOWN,   /* the node stops, or a node outside a cluster removes the capability */
    ENDING_LINK_ENDED, /* a linked process has ended in an orderly way, or this process is typed (process_exit_cause) */
    ENDING_LINK_FAILED,
    ENDING_CRASH,
    ENDING_TYPED_CRASH, /* the crash of a typed process that has no supervisor (failure.h) */
    ENDING_FAILED_START,
    ENDING_REFUSED_START, /* the process may not start here now, or no longer needs to */
    /* Delivering a saved message has failed, or a snapshot was refused. The saved state and other callers are fine. */
    ENDING_FAILED_ATTEMPT,
    ENDING_ROLL_BACK,      /* a running process has called mesh_roll_back, or failed on a client's value */
    ENDING_DISCARDED_STEP, /* a durable step was doomed by an error, outdated, or failed on a client's value */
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

/* When the runtime restarts an ended process that has ties or an `.awake` module, without waiting for a message. */
enum ending_restart { RESTART_NEVER, RESTART_AT_ONCE, RESTART_ON_NEXT_HOLDER, RESTART_AFTER_CRASH };

struct ending_rule {
    int error; /* the error for the queued messages; if MESH_OK, they wait for the next activation */
    enum counter counter;
    enum ending_state state;
    enum ending_restart restart;
    const char *occasion; /* the cause's name in hazard reports; NULL unless the state should survive this end */
};

extern const struct ending_rule ending_rules[ENDING_CAUSES];

/* Whether the process's shard has left this node, or the node is stopping. */
bool ending_has_begun(const struct runtime *rt, const struct actor *a);

/* Marks an ordinary cast as CAST_TOO_LATE if ending_has_begun. A failure of its handler then counts as a loss. */
void ending_note_cast(const struct runtime *rt, const struct actor *a, struct message *m);

/* Whether a callback's error rc may only mean that its process or node is ending. It then does not count as a crash. */
bool ending_excuses(const struct coroutine *c, int rc);

/* Counts the state of the process as discarded. The caller has logged why it was not saved. */
void ending_discard_state(struct coroutine *c, enum discard_cause cause);

/* Returns the discard cause for the state of a process that crashes, and for the message that it was handling. */
enum discard_cause ending_crash_cause(const struct coroutine *c);

/* Counts an ending process's state as discarded, unless this cause preserves it or the process is durable. */
void ending_account_state(struct coroutine *c, enum ending_cause cause);

/* Returns the discard cause for the queued messages of an ending process, which fail with `error`. */
enum discard_cause ending_mailbox_cause(const struct coroutine *c, enum ending_cause cause, int error);

/* Returns NULL if the process may be stopped, or else logs a refusal and returns a text with the remedy. A stop is
 * refused if the process is durable only because its node has a store, and the running message has asked neither to
 * forget nor to save the state. Such a stop would keep a state that the program may rely on dropping, as at a
 * logout. */
const char *ending_check_stop(const struct mesh_process *self);

#endif

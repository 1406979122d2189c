/* The matrix of callbacks: what happens if a process acts in a callback, and that callback then succeeds or fails.
 *
 *   matrix_test.c   enumerates the cases, and compares their outcomes with table.txt
 *   play.c          plays one case on a new node
 *   stored.c        describes the stored rows of a process
 *
 * The process under test is the *subject*. Its count shows what has taken effect: earlier steps have added 1, the
 * trigger's handler adds 10 unless it runs the action, an action adds 100, and another node writes 5000. Earlier steps
 * have named their rows, tags, reminders and fetches "old", and an action names its own "new". */
#ifndef TESTS_KIT_MATRIX_H
#define TESTS_KIT_MATRIX_H

#include "support/scripted.h"

/* The traits of a kind of state. */
enum { HAS_SNAPSHOTS = 1, IS_DURABLE = 2, IS_AWAKE = 4, IS_TYPED = 8, IS_SHARED = 16 /* its store */ };

enum trigger {
    BY_CALL,
    BY_KEY,
    BY_CAST,
    BY_REQUEST, /* of a client; with a key if the subject is durable */
    BY_EVENT,   /* of a client that has joined */
    BY_JOIN,
    BY_TIMER,
    BY_POST,
    BY_REMINDER,
    BY_FETCH,
    BY_WAKE,
    BY_RELOAD,
    BY_MERGE,
    BY_PASSIVATION
};

/* The subject before the trigger. */
enum situation {
    WHEN_NEW,
    WHEN_SAVED, /* it does not run */
    WHEN_RUNNING,
    WHEN_BUSY,      /* it also has an open fetch and, if it is durable, a post whose receiver is absent */
    WHEN_DEFERRING, /* a client's request has created it, has fetched, and is not answered yet */
    WHEN_SAVING     /* the message before the trigger fetches and posts, and its save is not yet confirmed */
};

/* What follows the action. If that is in `terminate` after a message, the handler ends like this, or else stops. */
enum ending {
    END_OK,
    END_CRASH,     /* for a saved message, a failed attempt */
    END_POISON,    /* a crash in each attempt */
    END_OVERSIZE,  /* the snapshot is refused */
    END_STALE,     /* another node has saved the process */
    END_LOAD,      /* a load of a table fails */
    END_OUTDATED,  /* such a load finds that another node has saved the process */
    END_BAD_VALUE, /* MESH_EBADID */
    END_ROLL_BACK, /* mesh_roll_back, with 409 and :no */
    ENDINGS
};

struct action {
    const char *name;
    const char *script;         /* runs once, so a repeat of a failed step does not hide what that has left */
    const char *durable_script; /* follows it in a durable subject */
    const char *start_script;   /* runs in every `init` and `restore` */
    /* A further call. One from mesh_blocking also pins the state, which then cannot be restored in place. */
    enum { QUEUE_NOTHING, QUEUE_BEHIND_TRIGGER, QUEUE_WHILE_BLOCKING } queues;
};

struct matrix_case {
    unsigned traits;
    enum trigger trigger;
    enum situation situation;
    enum scripted_callback callback;
    enum ending ending;
    const struct action *action;
};

/* The first phase lasts until the trigger has had its immediate effects, and the second for ten more seconds. */
enum field {
    FIELD_RAN,     /* first phase: the subject's callbacks but `snapshot`, and its output; * marks the action */
    FIELD_REFUSED, /* the parts of the action that returned errors */
    FIELD_REPLY,   /* to the trigger */
    FIELD_QUEUED,  /* the replies to the further call, and to an earlier one that was still open */
    FIELD_SAVED,   /* first phase: the subject's rows that were added (+), changed (~) and deleted (-) */
    FIELD_LATER,   /* like FIELD_RAN for the second phase; @N precedes the events of second N */
    FIELD_THEN,    /* like FIELD_SAVED for the second phase */
    FIELD_FINAL,   /* the reply to a last call, and whether the pid has changed */
    FIELD_COMMITS, /* of each phase */
    FIELD_SNAPSHOTS,
    FIELD_COUNTERS, /* of the subject's capability */
    FIELD_LOG,      /* the beginnings of warnings and errors */
    FIELD_BROKEN,   /* violated rules, which no table may accept */
    FIELDS
};

enum { FIELD_SIZE = 400 };

struct outcome {
    char field[FIELDS][FIELD_SIZE];
};

/* Whether the trigger runs a handler. */
static inline bool trigger_is_message(enum trigger trigger)
{
    return trigger <= BY_FETCH;
}

/* ---- play.c ---- */

/* is_verbose: prints each event and the node's log. */
void play_case(const struct matrix_case *c, bool is_verbose, struct outcome *outcome);

/* Appends a word to a field, after a space unless it is the first. */
__attribute__((format(printf, 2, 3))) void field_add(char field[FIELD_SIZE], const char *format, ...);

/* ---- stored.c ---- */

enum { STORED_ROWS_MAX = 32 };

struct stored {
    int64_t count; /* of the state; -1: there is none */
    size_t row_count;
    struct stored_row {
        char label[32];
        uint64_t name_hash, value_hash;
    } rows[STORED_ROWS_MAX];
};

/* Reads a process from the store of the scripted module, without a query that the node could notice. */
void stored_read(const char *module, const char *id, struct stored *stored);

/* Appends the changes since `before` to a field. */
void stored_describe_changes(const char *module, const char *id, const struct stored *before, char field[FIELD_SIZE]);

/* Saves a count as another node would. */
void stored_overwrite(const char *module, const char *id, int64_t count);

#endif

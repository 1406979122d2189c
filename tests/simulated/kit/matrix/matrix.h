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
enum {
    HAS_SNAPSHOTS = 1,
    IS_DURABLE = 2,
    IS_AWAKE = 4,
    IS_TYPED = 8,
    IS_SHARED = 16 /* The store is shared with other nodes. */
};

enum trigger {
    BY_CALL,
    BY_KEY,
    BY_CAST,
    BY_REQUEST, /* a client's request, which has a key if the subject is durable */
    BY_EVENT,   /* an event from a client that has joined */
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

/* The situation of the subject before the trigger. */
enum situation {
    WHEN_NEW,
    WHEN_SAVED, /* The subject is saved, and is not running. */
    WHEN_RUNNING,
    /* The subject runs and has an open fetch. If it is durable, it also has a post whose receiver is absent. */
    WHEN_BUSY,
    WHEN_DEFERRING, /* A client's request has created the subject and started a fetch, and is not answered yet. */
    WHEN_SAVING     /* The message before the trigger has fetched and posted, and its save is not confirmed yet. */
};

/* How the callback ends after the action. If the action is in `terminate` and the trigger is a message, the trigger's
 * handler ends in this way instead, or stops the process for END_OK. */
enum ending {
    END_OK,
    END_CRASH,     /* The callback crashes. For a saved message, that is one failed attempt. */
    END_POISON,    /* The callback crashes in every attempt. */
    END_OVERSIZE,  /* The snapshot is too large, and is refused. */
    END_STALE,     /* Another node has saved the process. */
    END_LOAD,      /* A load of a table fails. */
    END_OUTDATED,  /* A load of a table finds that another node has saved the process. */
    END_BAD_VALUE, /* The callback returns MESH_EBADID. */
    END_ROLL_BACK, /* The callback calls mesh_roll_back with 409 and :no. */
    ENDINGS
};

struct action {
    const char *name;
    /* The action's script. It runs only once, so that the repeat of a failed step cannot hide what that step has left
     * behind. */
    const char *script;
    const char *durable_script; /* a script that follows `script` in a durable subject */
    const char *start_script;   /* a script that runs in every `init` and `restore` */
    /* Whether and when a further call to the subject is queued. A call from mesh_blocking also pins the state, which
     * then cannot be restored in place. */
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

/* The fields of an outcome. The first phase lasts until the trigger has had its immediate effects, and the second for
 * ten more seconds. */
enum field {
    /* The subject's callbacks except `snapshot`, and its output, in the first phase. An asterisk marks the action. */
    FIELD_RAN,
    FIELD_REFUSED, /* the parts of the action that returned errors */
    FIELD_REPLY,   /* the reply to the trigger */
    FIELD_QUEUED,  /* the replies to the further call, and to an earlier one that was still open */
    FIELD_SAVED,   /* the subject's rows that were added (+), changed (~) and deleted (-) in the first phase */
    FIELD_LATER,   /* like FIELD_RAN for the second phase; @N precedes the events of second N */
    FIELD_THEN,    /* like FIELD_SAVED for the second phase */
    FIELD_FINAL,   /* the reply to a last call, and whether the pid has changed */
    FIELD_COMMITS, /* the number of commits in each phase */
    FIELD_SNAPSHOTS,
    FIELD_COUNTERS, /* the counters of the subject's capability */
    FIELD_LOG,      /* the beginnings of the logged warnings and errors */
    FIELD_BROKEN,   /* the violated rules; a case with any fails, whatever the table says */
    FIELDS
};

enum { FIELD_SIZE = 400 };

struct outcome {
    char field[FIELDS][FIELD_SIZE];
};

/* Returns whether the trigger runs a handler. */
static inline bool trigger_is_message(enum trigger trigger)
{
    return trigger <= BY_FETCH;
}

/* ---- play.c ---- */

/* Plays a case and fills in its outcome. If is_verbose is set, prints each event and the node's log. */
void play_case(const struct matrix_case *c, bool is_verbose, struct outcome *outcome);

/* Appends a word to a field, after a space unless it is the first. */
__attribute__((format(printf, 2, 3))) void field_add(char field[FIELD_SIZE], const char *format, ...);

/* ---- stored.c ---- */

enum { STORED_ROWS_MAX = 32 };

struct stored {
    int64_t count; /* the count in the saved state, or -1 if there is no state */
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

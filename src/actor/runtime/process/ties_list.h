/* The list of a process's ties, which ties.c and ties_saved.c share. */
#ifndef ACTOR_RUNTIME_PROCESS_TIES_LIST_H
#define ACTOR_RUNTIME_PROCESS_TIES_LIST_H

#include "actor/runtime/process/ties.h"
#include "base/util/hash_table.h"
#include "base/util/list.h"

/* A restart may repeat a timer with a shorter delay, or fire it early, so that its ticks need no commit. */
enum { TIES_SHORT_MS = 5000 };

struct tie {
    struct hash_node hashed; /* must be first. A timer's hash is that of its handle, and another's of its subject */
    struct list listed;      /* in ties->all, unless it has ended */
    struct list changed;     /* in ties->changes, or in no list */
    uint64_t row;            /* the number of its stored row, or 0 */
    mesh_timer timer;        /* zero unless it is a running timer */
    uint64_t at_ms, delay_ms;
    uint32_t len; /* of the subject */
    uint8_t type; /* enum tie_type */
    bool is_of_start : 1;
    bool is_waiting : 1;   /* it is loaded, but not renewed yet */
    bool is_inherited : 1; /* it was loaded */
    bool is_new : 1;       /* the running init or restore has set the timer */
    bool is_held : 1;
    bool has_fired : 1;
    bool has_ended : 1;  /* it remains only as a change */
    bool is_touched : 1; /* the running durable handler has made or ended it */
    bool existed : 1;    /* before that handler */
    uint8_t subject[];
};

struct ties {
    struct runtime *runtime;
    struct actor *actor;
    struct hash_table table;       /* the running timers, and all other ties */
    struct list all;               /* oldest first */
    struct list changes;           /* if durable: the ties whose rows are outdated */
    uint64_t last_row;             /* the highest number of a row */
    uint64_t saved_ns;             /* when the changes were last written */
    uint64_t crashed_method;       /* see ties_note_crash; or 0 */
    uint32_t residents;            /* the ties that prevent a passivation */
    uint32_t held, prunes_at;      /* the number of held timers, and the number at which ended ones are looked for */
    uint32_t outdated, unreadable; /* the loaded records that are lost */
    uint32_t first_tick;
    bool is_inherited;
    bool has_inherited_interval;
};

/* Returns the list of a process, and creates it on first use. */
struct ties *ties_of(struct runtime *rt, struct actor *a);

static inline mesh_term ties_subject_of(const struct tie *tie)
{
    return (mesh_term){.data = tie->subject, .len = tie->len};
}

/* Adds a tie, whose timer is not running yet. A tie of another type must not exist. That is no change. */
struct tie *ties_add(struct ties *t, const struct tie_record *record);

/* Finds a tie other than a timer, even if it has ended; or returns NULL. */
struct tie *ties_find(const struct ties *t, enum tie_type type, mesh_term subject);

/* Starts the timer of a tie, inside the runtime on w. Returns false without memory. */
bool ties_start_timer(struct ties *t, struct worker *w, struct tie *tie, uint64_t due_ns, bool is_chained);

/* Notes that a tie's row is outdated. */
void ties_mark(struct ties *t, struct tie *tie);

/* Ends a tie without cancelling its timer. That frees it, unless a row or an undo still needs it. ties_settle follows
 * the write of a change, and frees a tie that has ended. */
void ties_end(struct ties *t, struct tie *tie);
void ties_settle(struct ties *t, struct tie *tie);

/* Ends the tie of the type TIE_HANDLE if no timer is held. With `looks`, first finds those that others have cancelled.
 */
void ties_prune(struct ties *t, bool looks);

/* Cancels the timer of a tie, as user code. drops_message: one that has fired leaves the mailbox. */
void ties_cancel(struct ties *t, const struct tie *tie, bool drops_message);

/* Identifies the method of a timer's message, or else the whole message; never 0. */
uint64_t ties_method_of(const struct ties *t, mesh_term message);

/* Counts and logs ties that are lost. */
void ties_report_loss(const struct ties *t, uint32_t count, const char *type, const char *why);

#endif

/* The list of a process's ties, which the files that implement ties.h share. */
#ifndef ACTOR_RUNTIME_TIES_TIES_LIST_H
#define ACTOR_RUNTIME_TIES_TIES_LIST_H

#include "actor/runtime/ties/ties.h"
#include "base/util/bytes.h"
#include "base/util/hash_table.h"
#include "base/util/list.h"

/* After a restart, a timer with a delay below this may be repeated, or fire early. In return, its ticks need no
 * commit. */
enum { TIES_SHORT_MS = 5000 };

struct tie {
    /* The entry in ties->table; must be first. A timer is hashed by its handle, and any other tie by its subject. */
    struct hash_node hashed;
    struct list listed;  /* the link in ties->all, unless the tie has ended */
    struct list changed; /* the link in ties->changes, if the tie is in that list */
    uint64_t row;        /* the number of the tie's stored row, or 0 */
    mesh_timer timer;    /* zero unless the tie is a running timer */
    uint64_t at_ms, delay_ms;
    struct tie_chain chain;
    uint32_t len; /* the length of `subject` */
    uint8_t type; /* enum tie_type */
    bool is_of_start : 1;
    bool is_waiting : 1;  /* the tie is loaded, but not renewed yet */
    bool is_compared : 1; /* ties_chains.c has looked for duplicates of this timer's chain */
    bool is_new : 1;      /* the running init or restore has set the timer */
    bool is_held : 1;
    bool has_fired : 1;
    bool has_ended : 1;  /* the tie has ended, and remains only in ties->changes */
    bool is_touched : 1; /* the running durable handler has made or ended the tie */
    bool existed : 1;    /* if is_touched: the tie existed before that handler */
    _Alignas(uint64_t) uint8_t subject[];
};

struct ties {
    struct runtime *runtime;
    struct actor *actor;
    struct hash_table table; /* the running timers, and all ties that are not timers */
    struct list all;         /* the ties that have not ended, oldest first */
    struct list changes;     /* if durable: the ties whose rows are outdated */
    uint64_t last_row;       /* the highest row number so far */
    uint64_t saved_ns;       /* when the changes were last written */
    uint64_t crashed_method; /* identifies the method of a timer whose handler has crashed (ties_note_crash), or is 0 */
    uint32_t residents;      /* the number of ties that prevent a passivation */
    /* The number of held timers, and the number at which ties_prune next looks for ended ones. */
    uint32_t held, prunes_at;
    uint32_t outdated, unreadable; /* the numbers of loaded records that are lost, by reason */
    uint32_t first_tick;
    uint32_t generation;       /* the generation of the chains that begin now; above 0 */
    uint32_t first_generation; /* the generation of the first timer that was started, or 0 */
    struct {
        uint64_t serial; /* the serial of the timer's message */
        struct tie_chain chain;
        bool is_compared;
    } fired; /* the one-shot timer that was handled last */
    bool is_inherited;
    bool has_generations;  /* a timer was started whose generation differs from first_generation */
    bool has_new_interval; /* a repeating timer has not been checked for duplicates yet */
};

/* Returns the list of a process's ties, and creates it on first use. */
struct ties *ties_of(struct runtime *rt, struct actor *a);

static inline mesh_term ties_subject_of(const struct tie *tie)
{
    return (mesh_term){.data = tie->subject, .len = tie->len};
}

static inline bool ties_has_subject(const struct tie *tie, mesh_term subject)
{
    return bytes_equal((mesh_bytes){tie->subject, tie->len}, (mesh_bytes){subject.data, subject.len});
}

/* Adds a tie without starting its timer, and without marking it as changed. A tie that is not a timer must not exist
 * yet. */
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

/* ties_prune ends the ties that other threads have ended: cancelled timers, and unregistered names. Then it does what
 * ties_prune_handle does: it ends the tie of the type TIE_HANDLE if no timer is held. */
void ties_prune(struct ties *t);
void ties_prune_handle(struct ties *t);

/* Cancels the timer of a tie, as user code. If drops_message is set and the timer has already fired, its message is
 * removed from the mailbox. */
void ties_cancel(struct ties *t, const struct tie *tie, bool drops_message);

/* Returns a hash of the method of a timer's message, or of the whole message if that names no method. It is never 0. */
uint64_t ties_method_of(const struct ties *t, mesh_term message);

/* Returns when a loaded or running timer is due, as a time of clock_now_ns; 0 if it has fired or is cancelled. */
uint64_t ties_due_ns(const struct ties *t, const struct tie *tie);

/* Whether the module can tell a restored state from the one that was saved, and so repeat its setup. */
bool ties_module_notices_restore(const struct ties *t);

/* Counts and logs ties that are lost. */
void ties_report_loss(const struct ties *t, uint32_t count, const char *type, const char *why);

/* ---- ties_chains.c: as user code ---- */

/* Ends any chain that duplicates another. Call it when the handler of the timer with the message `fired` has set the
 * timer `next`. It may end `next` itself. */
void ties_join_chains(struct ties *t, mesh_term fired, struct tie *next);

/* Ends the repeating timers that duplicate others. */
void ties_join_intervals(struct ties *t);

#endif

/* History of a chaos run (every call with its outcome, every activation with its lifetime), and its consistency checks.
 *
 * Callers record the calls, and processes record their own activations. Nothing is checked during the run: the checks
 * read the complete history afterwards, so they also cover unanticipated events.
 *
 * Not thread-safe, except for calls: history_call and a call's fields belong to the load generator until end_ns is
 * set. */
#ifndef CHAOS_HISTORY_H
#define CHAOS_HISTORY_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/error.h>

#include "lifetimes.h"

enum { NO_NODE = 255, NO_WATCH = 65535 };

enum call_kind {
    CALL_ADD,
    CALL_ADD_SAVED,    /* an update that also makes a checkpoint */
    CALL_ADD_DEFERRED, /* an update that is answered in a later step of the process */
    CALL_ADD_KEYED,    /* an update that uses its token as an idempotency key */
    CALL_REPEAT,       /* A repeat of a CALL_ADD_KEYED. The checks see it only through history_merge_repeats. */
    CALL_READ,
    CALL_AUDIT, /* a read after all other calls have ended */
};

struct call_record {
    uint64_t start_ns;
    /* The time of the outcome, or 0 while there is none. It is stored last, with release order, so a reader must
     * acquire it before it reads the other fields. */
    _Atomic uint64_t end_ns;
    uint64_t activation, epoch;
    int64_t value;
    uint32_t previous; /* the token of the process's last update before this call, or 0 */
    uint32_t repeats;  /* for a CALL_REPEAT, the token of the first call with the same key */
    uint32_t id;
    uint16_t error;
    uint16_t watch; /* the index of the watch that made the call, or NO_WATCH */
    uint8_t from;   /* the node that made the call */
    uint8_t node;   /* the node that answered, or NO_NODE */
    uint8_t kind;
    bool node_left; /* set for a direct call whose node was stopped or killed before the outcome */
};

/* Returns the time of the outcome, or 0 if there is none. After a nonzero result, the whole record may be read. */
static inline uint64_t call_end_ns(const struct call_record *r)
{
    /* Acquire: pairs with the release in load_record_outcome. */
    return atomic_load_explicit(&r->end_ns, memory_order_acquire);
}

static inline bool call_succeeded(const struct call_record *r)
{
    return call_end_ns(r) != 0 && r->error == MESH_OK && r->kind != CALL_REPEAT;
}

static inline bool call_adds(const struct call_record *r)
{
    return r->kind != CALL_READ && r->kind != CALL_AUDIT && r->kind != CALL_REPEAT;
}

static inline bool call_has_key(const struct call_record *r)
{
    return r->kind == CALL_ADD_KEYED || r->kind == CALL_REPEAT;
}

/* Returns whether the call failed with an error that docs/reference/errors.md lists as "not handled". */
bool call_was_refused(const struct call_record *r);

/* A cast that was handled. A single sender numbers the casts from 1. */
struct cast_record {
    uint64_t at_ns;
    uint32_t id, number;
};

/* The lifetime of a process. If its node was killed, the process was certainly alive until end_ns, and certainly gone
 * at gone_ns. Otherwise the two times are equal. They are UINT64_MAX while the process is alive. */
struct lifetime {
    uint64_t start_ns, end_ns, gone_ns;
    uint64_t activation, epoch;
    uint32_t id;
    uint8_t node;
};

/* A node's program that has ended. Its end was requested at asked_ns, and observed at gone_ns. */
struct death {
    uint32_t pid;
    uint64_t asked_ns, gone_ns;
};

/* The counts of an account's tally (tally.c) after the load has ended. */
struct tally_record {
    bool read;
    int64_t updates;                 /* the account's updates, if it posts them */
    int64_t posts, misplaced;        /* all posts received, and those that did not follow the previous one */
    int64_t repeated;                /* posts with the token of an earlier one */
    int64_t reminders, reminder_sum; /* the n-th post sets a reminder that carries n */
};

/* A period in which the machine did not schedule the callers. */
struct stall {
    uint64_t from_ns, until_ns;
};

struct history {
    uint32_t ids; /* the number of ids, which are numbered from 0 */

    struct call_record *calls;
    size_t call_count, calls_max;

    struct stall *stalls;
    size_t stall_count, stalls_max;
    uint64_t tick_ns; /* the time of the last history_tick */

    struct tally_record *tallies; /* one tally for each id */

    struct cast_record *casts;
    size_t cast_count, casts_max;

    struct lifetime *lifetimes; /* sorted by history_close: by id, then by start */
    size_t lifetime_count;
    size_t lifetimes_max;      /* the capacity of `lifetimes` */
    size_t *first;             /* for each id, the index of its first lifetime; has ids + 1 entries */
    struct lifetime **by_name; /* the same lifetimes, sorted by activation */
    /* Counts invalid records, such as a stop without a start, or two starts of one activation. */
    size_t broken;
};

/* Creates an empty history with room for calls_max calls. */
void history_init(struct history *h, uint32_t ids, size_t calls_max);
void history_fini(struct history *h);

/* Adds a call that starts at now_ns, which must not precede the previous call. Returns NULL if the history is full. */
struct call_record *history_call(struct history *h, uint64_t now_ns);

/* Records that the callers are running. Their thread calls this every millisecond, so a long gap is a stall. */
void history_tick(struct history *h, uint64_t now_ns);

/* Returns the nonzero number that identifies a call to the process. A repeat has the token of the first call. */
static inline uint32_t history_token(const struct history *h, const struct call_record *r)
{
    return r->kind == CALL_REPEAT ? r->repeats : (uint32_t)(r - h->calls) + 1;
}

/* Returns the INDEX of an id that is named PREFIX/INDEX or PREFIX/INDEX/..., or UINT32_MAX for any other name. */
uint32_t history_id(const char *name, size_t len);

/* Adds the records of a node's activation log. */
void history_add_lifetimes(struct history *h, uint8_t node, const struct lifetime_event *events, size_t count);

/* Determines the end of each lifetime. Call it before any of the checks. */
void history_close(struct history *h, const struct death *deaths, size_t count);

/* Merges all calls with the same key into the first one. That call gets the earliest answer of any of them, and counts
 * as refused only if all were refused. Returns the number of repeats whose answer differed. */
uint64_t history_merge_repeats(struct history *h);

/* Returns the lifetime of an activation, or NULL. Requires history_close. */
const struct lifetime *history_find_lifetime(const struct history *h, uint64_t activation);

/* ---- the checks -------------------------------------------------------------------------------------------------- */

/* Counts the processes that were active together with another of the same id, between from_ns and until_ns
 * (exclusive). */
uint64_t history_doubled(const struct history *h, uint64_t from_ns, uint64_t until_ns);

/* Returns the last moment in the interval at which two processes of one id were active, or 0. */
uint64_t history_doubled_until(const struct history *h, uint64_t from_ns, uint64_t until_ns);

/* Counts the processes that started in the interval with a lower epoch than an earlier process of the same id. */
uint64_t history_stale(const struct history *h, uint64_t from_ns, uint64_t until_ns);

/* Counts the answers that came from an unknown process, or from outside its recorded lifetime. Such an answer would
 * mean that the lifetimes are incomplete, and so could hide duplicate processes. */
uint64_t history_contradictions(const struct history *h);

/* Counts the calls without an outcome. */
uint64_t history_unanswered(const struct history *h);

/* Returns whether the outcome came later than timeout_ms + 100 ms + the longest stall during the call, in which the
 * caller could not see its deadline pass. The callers' nice value does not prevent stalls: it has no effect against
 * PostgreSQL, whose processes each have an autogroup, and they wait for the locks that a preempted fork holds. */
bool history_is_late(const struct history *h, const struct call_record *r, uint32_t timeout_ms);

/* Counts the calls for which history_is_late holds. */
uint64_t history_late(const struct history *h, uint32_t timeout_ms);

/* Counts the calls that began in the interval and were neither served nor refused within limit_ms. Calls from the last
 * limit_ms of the interval are skipped. */
uint64_t history_stuck(const struct history *h, uint64_t from_ns, uint64_t until_ns, uint32_t limit_ms);

/* Counts the audits (CALL_AUDIT) that were not served. */
uint64_t history_failed_audits(const struct history *h);

/* Counts the acknowledged updates that the value of the last audit lacks. Ids without an audit are skipped. */
uint64_t history_missing(const struct history *h);

/* Counts the updates that were acknowledged, although another answer shows a different update in their place. Unlike
 * history_missing, this also finds a loss that updates with an unknown outcome make up for. */
uint64_t history_replaced(const struct history *h);

/* Counts the updates that the audited value contains beyond those requested, which means that one ran twice. */
uint64_t history_excess(const struct history *h);

/* Counts the ids for which the two calling nodes audited different processes that were alive at the same time. */
uint64_t history_disagreements(const struct history *h);

/* Counts the answers that no single counter could have given. Either their value is older than one that was answered
 * before the call began, or another update has returned the same value. */
uint64_t history_unlinearizable(const struct history *h);

/* Counts the answers with a value older than a checkpoint that was answered before the call began. */
uint64_t history_below_saved(const struct history *h);

/* Counts the answers from an old process whose successor had already answered an update when the call began. */
uint64_t history_superseded(const struct history *h);

/* Counts the updates that were refused, but that a later answer shows to have taken effect. */
uint64_t history_false_refusals(const struct history *h);

/* Counts the casts that were handled twice, or after a later cast to the same id. Sorts h->casts. */
uint64_t history_overtaken(struct history *h);

struct tally_faults {
    uint64_t unread;           /* tallies that could not be read */
    uint64_t updates_twice;    /* updates that were posted with two different values */
    uint64_t posts, reminders; /* those lost or handled twice; `posts` also counts those out of order */
};

struct tally_faults history_tally_faults(const struct history *h);

/* ---- what is measured -------------------------------------------------------------------------------------------- */

enum change_kind {
    CHANGE_LOSS,  /* the node is gone or cut off, which affects its processes */
    CHANGE_LEAVE, /* the node leaves, which affects the processes that move */
    CHANGE_JOIN,  /* the node joins, which affects the processes that move */
    CHANGE_SPLIT, /* all processes are affected */
};

/* A change of the cluster. Its period lasts until the next change, or until the cluster has settled. */
struct change {
    uint64_t from_ns, until_ns;
    enum change_kind kind;
    uint8_t node;
};

struct moves {
    uint64_t moved; /* processes that started on another node than their predecessor */
    uint64_t least; /* the minimum of moves: the node's processes before it left, or after it joined */
};

/* Adds the moves during a change to *moves. A CHANGE_SPLIT adds nothing. */
void history_moves(const struct history *h, const struct change *c, struct moves *moves);

/* For each watch whose process is affected by the change, writes its longest time without an answer to `outages`, in
 * ns. Returns the number written. `watch_ids` has the id of each watch. Both arrays have `watches` elements. */
size_t history_outages(const struct history *h, const struct change *c, const uint32_t *watch_ids, size_t watches,
                       uint64_t *outages);

#endif

/* Internal state of the stores' front end, shared by its sources:
 *
 *   store.c           the queue of saves
 *   store_commit.c    the store thread and its commits
 *   lanes.c           the turns of the capabilities
 *   store_queries.c   loads and listings
 *   store_reads.c     the queue of a database's reads
 *   store_health.c    counters, failures, stalls and the log
 *   store_stop.c      the deadline of a stop
 *   store_give_up.c   giving up the saves of one capability
 *   store_open.c      opening and closing */
#ifndef STORE_FRONT_H
#define STORE_FRONT_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/util/list.h"
#include "base/util/log/log.h"
#include "base/util/threads/threads.h"
#include "store/engine.h"
#include "store/lanes.h"
#include "store/subqueues.h"

/* A query in progress. It lives on the stack of the thread that runs it. */
struct store_query {
    struct list link; /* in store->queries.loads or store->queries.listings */
    uint64_t began_ns;
    bool is_load; /* the query reads one process, and so must be quick */
    int error;
    store_reason why;
};

/* The deadline of stopping nodes. Engines read the atomic fields without the lock; they order no other data. */
struct store_stop {
    _Atomic uint64_t give_up_ns;   /* queries then fail, and saves without an outcome get MESH_ELOST */
    _Atomic uint64_t began_ns;     /* when the latest stop began; 0 if no node is stopping */
    _Atomic uint64_t patience_ns;  /* the latest stop's time budget (store_stop.c), which is kept after it ends */
    _Atomic bool is_final;         /* the store is being flushed for its close */
    unsigned nodes;                /* the number of nodes that are stopping */
    uint64_t flush_ns;             /* the deadline of store_flush, or UINT64_MAX */
    uint64_t spent_ns, counted_ns; /* the total time of the latest stop's failures and stalls, up to counted_ns */
    uint64_t expired_ns;           /* when spent_ns reached the patience; 0 if it has not, or no node is stopping */
};

/* The number of reader threads. It is below that of a database's connections, which listings need too. */
enum { STORE_READERS = 6 };
/* One queue for each kind of read, and a second for its minor reads (reads.h). */
enum { STORE_READ_QUEUES = 2 * STORE_READ_KINDS };

/* The queued reads of a database (store_reads.c). The store's lock guards all fields except `threads`. */
struct store_reads {
    struct store_read_queue {
        struct fair_queue waiting;
        unsigned readers; /* the number of readers that have a batch from this queue */
        uint32_t limit;   /* the size limit of its next batch; 0 for the initial limit */
    } queues[STORE_READ_QUEUES];
    uint64_t minor_until_ns; /* until then, the other reads leave one reader to the minor ones */
    unsigned turn;           /* selects the queue that is tried first */
    unsigned completing;     /* the number of readers that are calling `done` */
    unsigned jobs;           /* in a simulation, the number of readers that are running or scheduled */
    pthread_cond_t work;     /* signaled when a queue needs a reader, and on closing */
    struct threads threads;
};

/* The store's lock guards the structs from here to struct store. Each names the file that writes most of it. */

/* The saves that wait for the store thread (store.c). */
struct store_queue {
    struct store_save *first, **last; /* the list, oldest first, and its last link */
    uint64_t since_ns;                /* when the oldest save of the list was enqueued */
    uint64_t in_flight;               /* the number of saves that were taken from the list and are not complete */
    uint64_t open_mask;               /* a bit for each open subqueue */
    struct list watches;              /* the waiting saves that a stall must notify, as struct store_watched_save */
    bool has_notified;                /* on_stall was called since the queue was last added to the lanes */
};

/* The commit that the store thread is running (store_commit.c). */
struct store_running_commit {
    struct store_save *batch; /* the saves of the commit */
    struct store_save *rest;  /* the other saves of its turn, from which store_give_up may remove some */
    bool has_batch;           /* `batch` and `rest` are valid, from the first attempt until store_record_commit */
    bool is_in_engine;        /* the store thread is in engine->commit */
    bool is_released;         /* the engine does not access the batch at present: see store_release_batch */
    bool is_abandoned;        /* a stop has completed the saves of the batch while it was released */
    uint64_t taken_ns;        /* when the oldest save that the store thread has taken was enqueued */
};

/* The queries in progress (store_stop.c). */
struct store_queries {
    struct list loads, listings; /* lists of struct store_query, oldest first */
    uint64_t load_progress_ns;   /* when a load last succeeded, or when the current wait for loads began */
    uint64_t load_failed_ns;     /* when the last load ended, if it failed; else 0 */
};

/* A time in which saves or loads have made no progress. */
struct store_stall {
    uint64_t since_ns;  /* when the stall began */
    uint64_t logged_ns; /* when it was last logged; 0: no stall has been logged */
};

/* The failure of the last probe or load of the system rows. */
struct store_unreadable {
    uint64_t logged_ns; /* when the failure was last logged; 0: that read has succeeded */
    store_reason why;
};

/* The failures and stalls that struct store_health does not describe (store_health.c). */
struct store_failures {
    struct store_stall save_stall, load_stall;
    struct store_unreadable unreadable;
    enum store_cause cause;      /* the cause of the failure in health.why */
    uint64_t common_until_ns;    /* until this time, a failure counts as one that all nodes have */
    mesh_reason permanent_error; /* the reason of the latest permanent error of a save */
};

/* The sleep of the monitor thread, which has no deadline while the store is idle (store_health.c). */
struct store_monitor_state {
    pthread_cond_t wake; /* signaled by store_note_activity, and on closing */
    bool active;         /* a save or load has begun since the monitor's last turn */
    bool parked;         /* the monitor waits without a deadline */
};

/* The nodes that are attached to the store (store_health.c). */
struct store_users {
    unsigned count;        /* their number */
    struct logger *logger; /* the logger of the node that has attached last, until that detaches; else NULL */
    unsigned logging;      /* the number of threads that are writing to `logger` */
    bool left_open;        /* the previous program did not close the store, and no node has detached since */
};

struct store {
    /* Constant while the store is open (store_open.c). Most are copied from the engine's struct store_info. */
    const struct store_engine *engine;
    void *context;           /* the first argument of the engine's functions */
    uint64_t identity;       /* nonzero, and equal for all programs that open the same store */
    char *name;              /* the store's name in messages; owned */
    const char *warning;     /* why the server's settings can lose acknowledged saves, or "" */
    const char *no_tables;   /* why the store cannot have tables, or NULL: see store_lacks_tables */
    bool reads_tables;       /* tables can be read even if no_tables is set */
    char *created_path;      /* the absolute path of a file store that this open created at a relative one, or NULL */
    uint32_t upgraded_from;  /* the earlier format of a file store that this open has upgraded, or 0 */
    bool is_exposed;         /* the open could not close the store's files to other users */
    bool simulated;          /* the store belongs to the test kit, and runs jobs instead of threads */
    bool has_thread;         /* the store thread has started, and will close the engine */
    struct threads threads;  /* runs the store thread */
    struct threads monitors; /* runs store_monitor */

    /* Set by the second user, and cleared when the last one leaves, since that may have copies which another has
     * outdated. Written under the lock, and read relaxed: a node that just attached has not changed any state yet. */
    _Atomic bool has_several_users;
    _Atomic uint64_t batch_bytes; /* a batch ends with the save that reaches this size. Relaxed: it orders no data */
    _Atomic uint32_t groups;      /* the number of calls of store_new_group; relaxed */
    struct log_limit read_errors; /* limits the logging of read errors */
    struct log_limit save_errors; /* limits the logging of permanent errors of saves */
    _Atomic bool was_used;        /* the store has been given a process since it was opened; relaxed */
    _Atomic bool list_failed;     /* the last due listing failed, so retries are not logged; relaxed */

    /* Counts the calls of store_note_progress; relaxed. It begins a new cache line, because a merge writes it for each
     * row, and each durable step reads the fields above. */
    _Alignas(64) _Atomic uint64_t progress;

    /* Set while a save of the system rows, or of the nodes' rows, is in flight. Each may have only one at a time. The
     * accesses are sequentially consistent. */
    _Atomic bool saves_system_rows, saves_node_rows;

    /* Set by store_give_up under the lock. Engines poll them, relaxed: they order no other data. */
    _Atomic bool gives_up_batch;        /* the running commit gets no further attempt */
    _Atomic uint64_t gives_up_loads_ns; /* loads that began before this time fail */

    /* Only the store thread uses these. */
    uint64_t logged_ns;  /* when a commit failure was last logged */
    uint64_t allowed_ns; /* a large save may keep the engine busy until this time, or 0 */

    /* The store thread uses these without the lock. While commit.has_batch is set, they belong to the lock's holder. */
    struct store_lanes lanes;
    unsigned batch_saves; /* the limit of a batch for the saves in the lanes */

    pthread_mutex_t lock; /* guards the fields below; a leaf lock, except for subqueues and in store_check */
    pthread_cond_t work;  /* signaled on the first queued save, a new give_up_ns, or closing */
    pthread_cond_t idle;  /* signaled when health.waiting, users.logging or reads.completing reaches 0; on `closed` */
    struct store_queue queue;
    struct store_running_commit commit;
    /* The time from which a stall of saves is measured: that of the last successful commit, of the first save since
     * none waited, or allowed_ns. */
    uint64_t progress_ns;
    struct store_queries queries;
    struct store_failures failures;
    struct store_stop stop;
    struct store_monitor_state monitor;
    struct store_users users;
    struct store_health health; /* `waiting` lacks the saves in subqueues, but is 0 only if no save waits */

    /* The state of the store's close. */
    bool closing;       /* store_close has begun, so the threads end when their work is done */
    bool closed;        /* the store thread has closed the engine */
    bool is_incomplete; /* a file store's close has left commits outside its main file; set before `closed` */

    /* Only a simulation uses these. */
    bool working;     /* a commit job is running or scheduled */
    bool is_orphaned; /* the store was closed while it was held */
    unsigned holds;   /* the calls of store_hold that store_release has not undone */

    /* See store_session. Its increment releases the two counters, and store_session acquires them. */
    _Atomic uint64_t session, setbacks, replacements;

    struct store_reads reads;
    struct store_subqueue subqueues[STORE_SUBQUEUES];
};

/* ---- store.c ---- */

/* Moves the saves of all subqueues to the queue, and returns the exact health.waiting. The lock must be held. */
uint64_t store_close_subqueues(struct store *store);

/* Takes all saves out of the queue without visiting them, and counts them as in flight. The lock must be held. */
struct store_save *store_take_queue(struct store *store);

/* Like store_take_queue, for the saves that match. */
struct store_save *store_take_queued(struct store *store, store_save_filter matches, const void *context);

/* Fails the watched saves that are queued, and notifies the others. */
void store_expire_watches(struct store *store);

/* ---- store_commit.c ---- */

/* The store thread. It closes the engine when it ends. */
void store_run(void *arg);

/* In a simulation, schedules a job that commits the queued saves. */
void store_schedule_simulated(struct store *store);

/* Calls each save's callback with its outcome, or with `error` if that is set. The saves must count as in flight. */
void store_complete(struct store *store, struct store_save *batch, int error);

/* After the deadline of a stop, fails the saves that wait for a commit that cannot be interrupted. */
void store_abandon_commit(struct store *store);

/* ---- store_queries.c ---- */

/* Runs one query for the first *count reads, which are of one kind. If query->error is MESH_OK, *count is the number of
 * reads that the query has served. A read whose kind has changed must run again. */
void store_query_reads(struct store *store, struct store_read *const *reads, uint32_t *count,
                       struct store_query *query);

/* Sets the error of a read after its query, and logs it. */
void store_report_read(struct store *store, struct store_read *read, const struct store_query *query);

/* ---- store_reads.c ---- */

/* Starts the readers, if the engine needs them. They end when the store is closing. */
int store_start_readers(struct store *store);

/* Checks the invariants of the read queues for store_check. The lock must be held. */
const char *store_check_reads(const struct store *store);

/* ---- store_health.c ---- */

/* store_monitor is the monitor thread, and store_inspect one of its turns. A simulation has no such thread, and calls
 * store_inspect after each failed commit. */
void store_monitor(void *arg);
void store_inspect(struct store *store);

/* Keeps the monitor running. The lock must be held. */
static inline void store_note_activity(struct store *store)
{
    store->monitor.active = true;
    if (store->monitor.parked)
        pthread_cond_signal(&store->monitor.wake);
}

/* Whether saves have waited for store_stall_ms without a successful commit. The lock must be held. */
bool store_saves_are_stalled(const struct store *store, uint64_t now_ns);

/* Returns the oldest query of a list, or NULL. The lock must be held. */
const struct store_query *store_oldest_query(const struct list *queries);

/* Records and logs a failed attempt to commit. */
void store_record_failure(struct store *store, const store_reason *why);

/* Records and logs the permanent error of a save. */
void store_record_permanent_error(struct store *store, const struct store_id *of, const store_reason *why);

/* Records the outcome of a probe or a load of the system rows, and logs a failure. */
void store_record_system_load(struct store *store, int error, const store_reason *why);

/* Records the end of a commit that succeeded or was given up, and logs a recovery. This must precede the callbacks,
 * after which a stopping node detaches its logger. */
void store_record_commit(struct store *store, int error, uint64_t began_ns);

/* Logs the recovery from a stall of loads, after a successful query. */
void store_record_load_recovery(struct store *store);

/* ---- store_stop.c ---- */

/* Recomputes stop.give_up_ns. The lock must be held. */
void store_update_deadline(struct store *store);

/* In a stop, counts the time for which the store has not responded, and gives up if that spends the patience. The lock
 * must be held. */
void store_spend_patience(struct store *store, uint64_t now_ns);

/* Returns the part of its patience that the latest stop has not spent. The lock must be held. */
uint64_t store_remaining_patience_ns(const struct store *store);

/* These two enclose a query, and set its error. If store_begin_query returns false, a stop has refused the query, which
 * must then neither run nor be ended. */
bool store_begin_query(struct store *store, struct store_query *query);
void store_end_query(struct store *store, struct store_query *query, int error);

/* Like store_open or store_open_existing, for a file store. `why` also gets the cause of a failure. */
int store_open_file(const char *where, bool existing, struct store **store, store_reason *why);

#endif

/* Persistent storage for process (actor) state: a local file, or a PostgreSQL database that nodes share.
 *
 * store_put enqueues a save, and its callback reports when the save is durable. A dedicated thread commits queued saves
 * together, and never waits for a handler. A save may overtake those of other capabilities (lanes.h).
 *
 * Every save is a compare-and-swap on the version of its process, and clocks play no part. If two nodes both believe
 * that they own a process, the saves of one are rejected. */
#ifndef STORE_STORE_H
#define STORE_STORE_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/error.h>
#include <mesh/module.h>
#include <mesh/stats.h>

#include "base/util/bytes.h"
#include "base/util/list.h"

struct logger;
struct store;

/* Identifies one saved state of a process. {0, 0}: no state. */
struct store_version {
    uint64_t count;      /* increases with each save */
    uint64_t activation; /* random; distinguishes two nodes that write the same count. Its column is "life" */
};

static inline bool store_version_same(struct store_version a, struct store_version b)
{
    return a.count == b.count && a.activation == b.activation;
}

/* Identifies a process. Each name may contain any bytes. */
struct store_id {
    mesh_bytes capability, module, id;
};

static inline int store_compare_ids(const struct store_id *a, const struct store_id *b)
{
    int order = bytes_compare(a->capability, b->capability);
    order = order != 0 ? order : bytes_compare(a->module, b->module);
    return order != 0 ? order : bytes_compare(a->id, b->id);
}

/* Like bytes_pack, for the three names. The capability comes first. */
static inline struct store_id store_pack_id(uint8_t **cursor, struct store_id of)
{
    of.capability = bytes_pack(cursor, of.capability);
    of.module = bytes_pack(cursor, of.module);
    of.id = bytes_pack(cursor, of.id);
    return of;
}

/* Whether a capability is Mesh's own, whose rows describe the store and its nodes: store/system_rows.h. */
static inline bool store_is_reserved(mesh_bytes capability)
{
    return capability.len > 0 && *(const char *)capability.data == '\0';
}

/* The kinds of rows that a process has in a store. */
enum store_part {
    STORE_STATE,          /* the state: one row with an empty name */
    STORE_POST,           /* an outgoing post (exactly-once cast) that is not yet acknowledged */
    STORE_MARK,           /* a sender's mark: its highest post number received */
    STORE_REMINDER,       /* a scheduled message to the process itself */
    STORE_KEY,            /* an idempotency key and its reply */
    STORE_ATTEMPT,        /* the failed attempts of a post or reminder: actor/durable/delivery/letter_rows.h */
    STORE_DEAD_LETTER,    /* a reminder or returned post that was given up */
    STORE_QUARANTINE = 7, /* system rows: node/storage/quarantine_rows.h */
    STORE_HOLDER = 8,
    STORE_AWAKE = 9,  /* the process is running, and is to be restarted: actor/state/stored/awake_beacon.h */
    STORE_STAMP = 10, /* system rows: node/storage/store_proof.c */
    /* Changes to tables and tags, which store_load does not deliver: store/tables.h */
    STORE_TABLE_RANGE = 11,
    STORE_TABLE_ROW = 12,
    STORE_TAG = 13,
    STORE_SCHEMA = 14,    /* system rows: actor/durable/schemas/schema_rows.h */
    STORE_CRON = 15,      /* a reminder that repeats by the calendar */
    STORE_FETCH = 16,     /* an HTTP request of the process, or its outcome: fetch_record.h */
    STORE_CLOCK = 17,     /* a system row: actor/durable/delivery/watermark.h */
    STORE_TIE = 18,       /* a timer, subscription, group or name of the process: actor/runtime/ties/tie_record.h */
    STORE_NODE = 19,      /* system rows: node/storage/node_rows.h */
    STORE_ELSEWHERE = 20, /* system rows: node/storage/elsewhere.h */
    STORE_PART_MAX = 127,
    STORE_MORE_MARKS, /* pseudo-rows from store_load: further marks or keys may exist, which store_find can fetch */
    STORE_MORE_KEYS,
    STORE_GENERATION, /* a pseudo-row from store_load, if the process has a generation: store/tables.h */
};

/* A process can have millions of marks and keys, so a load delivers at most about this many. It always delivers the
 * mark with an empty name, and all rows of other parts. A mark is never due, and a key always is. */
enum { STORE_MARKS_LOADED = 1000, STORE_KEYS_LOADED = 1000, STORE_KEY_BYTES_LOADED = 4 << 20 };

struct store_row {
    uint8_t part;     /* enum store_part */
    mesh_bytes name;  /* unique within the part */
    mesh_bytes value; /* data NULL deletes the row */
    /* Unix time, below 2^63, at which the row needs processing; 0: never. A state row is never due, and only stores
     * this value, such as the time of its save. */
    uint64_t due_ms;
};

/* qsort's comparison for the rows of one process, in the order of their keys. */
static inline int store_compare_rows(const void *one, const void *other)
{
    const struct store_row *a = one, *b = other;
    return a->part != b->part ? a->part - b->part : bytes_compare(a->name, b->name);
}

enum { STORE_DUE_AT_ONCE = 1 }; /* a due_ms that has passed on every clock */

/* The state row of a process that is not durable has this due_ms if its id has made a checkpoint, and otherwise 0. */
enum { STORE_CHECKPOINT_NOTE = 2 };

/* This is added to the due_ms of a state row that is saved with rows of the part STORE_TIE. Release 0.6 skips those
 * rows, and saves a state without this note. So they are valid only as long as the state has it. */
#define STORE_TIES_NOTE (UINT64_C(1) << 52)

enum { STORE_SHARDS = 4096 };

/* An atomic change to one process. The store owns it, and all it points to, from store_put until `done` is called. A
 * process may have only one save in flight.
 *
 * Rows that are not listed are unchanged. To forget a process but keep its marks or posts, save a new version that
 * deletes the state and each reminder. */
struct store_save {
    struct store_save *next; /* private to the store. On entry to `done`: the save that completes next, or NULL */
    struct store_id of;
    struct store_version expected; /* the save is accepted only if this is the stored version */
    struct store_version version;  /* the new version; {0, 0} with row_count 0 deletes the process and all its rows */
    uint16_t shard;                /* the process's shard, below STORE_SHARDS */
    uint16_t group;                /* 0, or from store_new_group */
    bool is_uncounted;             /* store_health counts it neither as saved nor as not saved */
    bool is_watched;               /* private to the store, like the next field */
    uint16_t origin;
    const struct store_row *rows; /* with no rows and an unchanged version, the save is only a version check */
    uint32_t row_count;
    uint32_t bytes; /* private to the store: the size of the id and rows, at most UINT32_MAX */
    /* The generation of the process's tables and tags (store/tables.h). With 0 it is unchanged, or ends if the save
     * deletes the state. */
    uint64_t generation;
    const void *prefetch; /* 256 bytes that `done` will write, to prefetch; or NULL */
    int outcome;          /* set by the store */
    /* Completion callback. MESH_OK: the save is durable. MESH_ENOTSAVED: it was rejected, because the stored version
     * differs. MESH_ESYSTEM: it is not saved, because of a permanent error, which has been logged. MESH_ELOST: the
     * store gave up, and the outcome is unknown. It runs on a thread of the store and delays the next commit, so it
     * must not block. It may call store_put. */
    void (*done)(struct store_save *save, int outcome);
};

/* Opens a file path or a PostgreSQL URL. MESH_EINVAL and MESH_ESYSTEM fill why with the problem and a remedy. */
int store_open(const char *where, struct store **store, mesh_reason *why);

/* Like store_open, but a store that does not exist is MESH_EINVAL. */
int store_open_existing(const char *where, struct store **store, mesh_reason *why);

/* Flushes the store like store_flush, closes it however long that takes, and frees it. No other thread may still use
 * it. store may be NULL. */
void store_close(struct store *store, uint32_t timeout_ms);

/* Like store_close, but waits only for the time that the last stop has left of its patience, or else timeout_ms.
 * MESH_ETIMEOUT means that the engine has made no progress for that long, and at least a second. The store then closes
 * and frees itself in the background. MESH_ESYSTEM means that a file store is closed, but its main file is not complete
 * alone. */
int store_close_or_abandon(struct store *store, uint32_t timeout_ms);

/* Waits until the callbacks of all saves have returned. After timeout_ms the remaining saves get MESH_ELOST. If the
 * engine cannot be interrupted, this returns STORE_GRACE_MS later without them. One thread at a time. */
void store_flush(struct store *store, uint32_t timeout_ms);
enum { STORE_GRACE_MS = 1000 };

/* These two enclose the stop of a node. Meanwhile the store gives up all saves and queries once its failures, its
 * stalls and the current wait for a response add up to patience_ms. Further ones then fail at once. Thread-safe. */
void store_begin_stop(struct store *store, uint32_t patience_ms);
void store_end_stop(struct store *store);

/* In a stop, waits for the remaining saves, unless other nodes are attached. Thread-safe. */
void store_await_stop(struct store *store);

/* Ends the waits of a capability's processes: their saves get MESH_ELOST, as do those in a commit with one of them, and
 * all running loads of a database fail. Later ones wait as usual. Callbacks may run before it returns. Thread-safe. */
void store_give_up(struct store *store, mesh_bytes capability);

/* Whether store_give_up has been called since this time of clock_now_ns. Thread-safe. */
bool store_gave_up_since(const struct store *store, uint64_t since_ns);

/* Whether the current stop has given up. Thread-safe. */
bool store_has_given_up(struct store *store);

/* Returns the time of clock_now_ns at which a stop gives up unless the store responds, or UINT64_MAX. In a query, it is
 * that query's deadline. Thread-safe. */
uint64_t store_give_up_ns(const struct store *store);

/* Whether a stop is waiting for the store, with a deadline that lies ahead or passed less than STORE_GRACE_MS ago.
 * Thread-safe. */
bool store_delays_stop(struct store *store);

/* Enqueues a save. Thread-safe, non-blocking, and callable with locks held. */
void store_put(struct store *store, struct store_save *save);

/* Reads the cause of the latest save that has ended with MESH_ESYSTEM. Thread-safe. */
void store_read_permanent_error(struct store *store, mesh_reason *why);

/* A store is stalled while saves have waited this long without a successful commit, or a load has run this long.
 * Tests lower it before they open a store. */
extern uint32_t store_stall_ms;

/* A save whose owner does not wait through a stall. */
struct store_watched_save {
    struct store_save save; /* `done` gets MESH_ETIMEOUT if a stall finds it in the queue; it is then not written */
    struct list watch;      /* private to the store */
    /* Called once at a stall, on a thread of the store, unless store_unwatch has returned true. It may run during or
     * after `done`, which is still called. */
    void (*on_stall)(struct store_watched_save *save);
};

/* Like store_put. Returns false, and does not enqueue the save, if saves are stalled. */
bool store_put_watched(struct store *store, struct store_watched_save *save);

/* Cancels on_stall. The save's `done` must call it. Returns false if on_stall has been or will be called. */
bool store_unwatch(struct store *store, struct store_watched_save *save);

/* Whether saves are stalled, or loads have stalled and no query has succeeded since. Thread-safe. */
bool store_is_stalled(struct store *store);

/* Returns a group for the saves of a writer that is not the process itself. Saves of different groups never share a
 * commit, so the process may have one in flight in each. Thread-safe. */
uint16_t store_new_group(struct store *store);

/* Calls `row` for the committed rows of a process, and sets *version, which is {0, 0} if the process has none. A row is
 * valid during the callback only, and `row` may be NULL. Thread-safe and blocking. MESH_ESYSTEM: a read error, which
 * has been logged. */
typedef void (*store_row_fn)(void *context, const struct store_row *row);
int store_load(struct store *store, const struct store_id *of, struct store_version *version, store_row_fn row,
               void *context);

/* Whether store_find, store_list_expired and store_measure_keys are supported. If not, store_load delivers all rows. */
bool store_can_find(const struct store *store);

/* Like store_load, for one row. A database also sets *version as of the same moment, and a file store does not. version
 * may be NULL. */
int store_find(struct store *store, const struct store_id *of, enum store_part part, mesh_bytes name,
               struct store_version *version, store_row_fn row, void *context);

/* A position among the keys of a process, in order of expiry time and name. Zeroed, it is the beginning. */
struct store_cursor {
    uint64_t due_ms;
    uint8_t name_len;
    uint8_t name[UINT8_MAX];
};

/* Lists up to `limit` keys of a process that are due by until_ms, without their values and in no order. The cost does
 * not depend on its other keys. The caller must delete the listed keys before it calls again, and asserts with *cursor
 * that no key precedes it. The store may advance the cursor, to avoid reading deleted rows again. `row` must not call
 * into the store. Threads and errors are as for store_load. */
int store_list_expired(struct store *store, const struct store_id *of, uint64_t until_ms, uint32_t limit,
                       struct store_cursor *cursor, store_row_fn row, void *context);

struct store_size {
    uint64_t count;
    uint64_t bytes; /* the total size of the names and values */
};

/* Measures up to `limit` keys of a process. Threads and errors are as for store_load. */
int store_measure_keys(struct store *store, const struct store_id *of, uint32_t limit, struct store_size *size);

/* Passes the store_digest and the expiry time of up to `limit` keys of a process to `digest`, as of one moment. Only
 * stores whose store_find is a round trip support it. Threads and errors are as for store_load. */
typedef void (*store_digest_fn)(void *context, uint64_t digest, uint64_t due_ms);
int store_digest_keys(struct store *store, const struct store_id *of, uint32_t limit, store_digest_fn digest,
                      void *context);
bool store_can_digest(const struct store *store);

/* A hash that a database can compute too: the first 8 bytes of the name's SHA-256, little-endian. */
uint64_t store_digest(mesh_bytes name);

/* Lists up to STORE_DUE_MAX processes of a capability that have a row due by until_ms, soonest first, each once per
 * call. shards is a bitmap filter, lowest bit first, or NULL for all. `after` continues a listing from its last result.
 * A new scan must start with NULL, because later saves may be due sooner. All acknowledged saves are visible. `due`
 * must not call into the store. Threads and errors are as for store_load. */
struct store_due {
    struct store_id of;
    uint64_t due_ms; /* the due time of the process's earliest row */
};

enum { STORE_DUE_MAX = 4096, STORE_SHARD_WORDS = STORE_SHARDS / 64 };

typedef void (*store_due_fn)(void *context, const struct store_due *due);
int store_list_due(struct store *store, mesh_bytes capability, const uint64_t shards[STORE_SHARD_WORDS],
                   uint64_t until_ms, const struct store_due *after, store_due_fn due, void *context);

/* Like store_list_due, for the first process only, and at any time. */
int store_find_next_due(struct store *store, mesh_bytes capability, const uint64_t shards[STORE_SHARD_WORDS],
                        store_due_fn due, void *context);

/* Calls `name` for each capability that has a process, or had one recently, in byte order. `name` must not call into
 * the store. Threads and errors are as for store_load. */
typedef void (*store_name_fn)(void *context, mesh_bytes name);
int store_list_capabilities(struct store *store, store_name_fn name, void *context);

/* Whether the store has been given a process since it was opened: by a save, or by store_mark_used. Thread-safe. */
bool store_was_used(const struct store *store);
void store_mark_used(struct store *store);

/* Like store_list_due, for posts that are due later than STORE_DUE_AT_ONCE. Older versions saved a post with the time
 * of their own clock, which may be far ahead. Slow: it reads all rows that are due in the future. */
int store_list_dated_posts(struct store *store, mesh_bytes capability, const uint64_t shards[STORE_SHARD_WORDS],
                           const struct store_due *after, store_due_fn due, void *context);

/* Lists up to `limit` processes that have a state, in byte order of module and id. `like` has the capability, the
 * module (data NULL for any) and an id prefix. `after`, visibility, threads and errors are as for store_list_due. */
typedef void (*store_id_fn)(void *context, const struct store_id *of);
int store_list_ids(struct store *store, const struct store_id *like, const struct store_id *after, uint32_t limit,
                   store_id_fn id, void *context);

/* Backs up an open store to a new, self-contained file: a consistent snapshot that includes every save acknowledged
 * before the call. Thread-safe and blocking. MESH_EINVAL: the file exists, or the store is not a file store. After
 * MESH_ESYSTEM no file is left. */
int store_copy(struct store *store, const char *to, mesh_reason *why);

/* Counts of intact and damaged data found by store_rescue. */
struct store_rescued {
    uint64_t rows, damaged_rows;       /* rows of the table */
    uint64_t commits, damaged_commits; /* unmerged commits in the journal */
};

/* Copies the intact data of a damaged or refused file store to a new store. The source is unchanged. A process whose
 * newest save is damaged gets its previous one. If nothing counts as damaged, nothing was lost. On success, why names
 * the file that is missing, stale or foreign, or is "". MESH_EINVAL: `from` has no files, or `to` exists. MESH_ESYSTEM:
 * it is open or unreadable, or a write failed. */
int store_rescue(const char *from, const char *to, struct store_rescued *found, mesh_reason *why);

/* These attach and detach a node. A store in use must not be closed. Several nodes of one program may attach, which
 * makes the store shared. Each node's logger gets any durability warning, and the last one attached also gets commit
 * and read errors. After detaching, the logger is not used again. */
void store_attach(struct store *store, struct logger *logger);
void store_detach(struct store *store, struct logger *logger);
bool store_is_used(struct store *store);

/* The test kit holds the store of a killed node, which stops only at the end of the test. Closing a held store closes
 * its engine, and leaves an empty one in memory until the last release. For the test's thread. */
void store_hold(struct store *store);
void store_release(struct store *store);

/* Opens an empty store in memory, in a simulation. */
struct store *store_open_in_memory(void);
bool store_is_in_memory(const struct store *store);

/* Returns the store behind a mesh_store from mesh_store_open, or NULL for a user-defined store or NULL. */
struct store *store_of(const mesh_store *given);

/* The `restored` callback of such a mesh_store. It does nothing: a state stays until it is overwritten. */
void store_restored(void *context, const mesh_store_key *key);

struct store_health {
    uint64_t waiting;           /* saves that are queued or in flight */
    uint64_t saved, not_saved;  /* the numbers of saves with each outcome since the store was opened */
    uint64_t commits, failures; /* the numbers of successful commits, and of failed attempts */
    uint64_t failing_since_ms;  /* Unix time of the current commit's first failure or of a stall's beginning, or 0 */
    mesh_reason why;            /* the current commit's last error, or the kind of stall, or "" */
    uint64_t oldest_unsaved_ms; /* the age of the oldest waiting save, or 0 */
    uint64_t oldest_load_ms;    /* the age of the oldest running load, or 0 */
    mesh_times commit_times;    /* the durations of successful commits, including their failed attempts */
};

/* Reads a consistent set of counters. Thread-safe. */
void store_read_health(struct store *store, struct store_health *health);

/* The condition that keeps a store from working, if any. */
enum store_condition {
    STORE_UNTROUBLED,
    STORE_UNREACHABLE, /* the last probe or load of the system rows has failed, and so has the last load */
    STORE_FULL,        /* the current commit has failed for lack of space */
    STORE_FAILING,     /* the current commit has failed for another reason */
    STORE_STALLED,     /* a commit or load has not returned */
};

/* Returns the first of these conditions that applies, and fills `why` if there is one. Thread-safe. */
enum store_condition store_read_condition(struct store *store, mesh_reason *why);

/* Whether the store has a condition that another node's connection may not have. A full disk, a lock or a damaged table
 * does not count, since any node would meet it with the same saves. Only store_probe finds a lock before its timeout.
 * Thread-safe. */
bool store_may_fail_alone(struct store *store);

/* Loads an absent process, since nothing else would reveal the outage of an idle database. A continuing failure is
 * logged once a minute. If the store is stalled, it also looks for a lock. Thread-safe and blocking. */
int store_probe(struct store *store);

/* Returns a nonzero number that is equal for all users of one database, and unique for each open file. */
uint64_t store_identity(const struct store *store);

/* Returns a nonzero number that differs between two opened databases, and changes with each reconnect. Thread-safe. */
uint64_t store_session(const struct store *store);

/* Returns how often a reconnect has found a database without this store's earlier commits. Thread-safe. */
uint64_t store_setbacks(const struct store *store);

/* Returns how often a reconnect has found a database that may be a restored dump or another logical copy, and not the
 * previous one or its standby. Thread-safe. */
uint64_t store_replacements(const struct store *store);

/* Returns the path, or the server and database without a password. Valid as long as the store. */
const char *store_name(const struct store *store);

/* Whether the store is a database server. */
bool store_is_database(const struct store *store);

/* Whether the previous program did not close the store, and no node has stopped cleanly since. A database cannot tell.
 * Thread-safe. */
bool store_was_left_open(struct store *store);

/* Sets the limit on the memory of a file store's unmerged changes. Does nothing for another kind. Thread-safe. */
void store_limit_memory(struct store *store, uint64_t bytes);

/* Makes a commit end with the save that reaches `bytes`, instead of STORE_BATCH_BYTES. A commit needs several copies of
 * its saves in memory, and one that cannot get them is retried for ever. Thread-safe. */
enum { STORE_BATCH_BYTES = 16 << 20 };
void store_limit_batches(struct store *store, uint64_t bytes);

/* Whether other nodes may write to the store. If so, a reply to a read must wait for a version check. */
bool store_is_shared(const struct store *store);

/* For tests: verifies the bookkeeping of the store and its engine, and returns the first violated invariant or NULL.
 * Thread-safe. It does no I/O, and skips recounts of more than STORE_CHECK_MAX items, so it can run after every step.
 */
enum { STORE_CHECK_MAX = 1024 };
const char *store_check(struct store *store);

/* For tests: whether the process has another version, or was deleted. False if the engine needs I/O to tell. */
bool store_has_other_version(struct store *store, const struct store_id *of, struct store_version version);

#endif

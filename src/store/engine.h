/* Interface between the store's front end (front.h: queue, store thread, retries) and its storage engines, the file
 * store and PostgreSQL. */
#ifndef STORE_ENGINE_H
#define STORE_ENGINE_H

#include <signal.h>

#include "base/util/bytes.h"
#include "base/util/log/log.h"
#include "store/reads.h"
#include "store/reason.h"
#include "store/scan.h"
#include "store/store.h"
#include "store/tables.h"

struct store_entry;
struct store_page;

/* Whether row is the state row, which also stores the version of the process. */
static inline bool store_is_state(const struct store_row *row)
{
    return row->part == STORE_STATE && row->name.len == 0;
}

/* A dead letter that is not due is stored with this due time, which never comes. The index of due rows then finds it,
 * so no second index must be built in existing stores or maintained by commits. The front end hides this from users. */
#define STORE_DUE_PARKED ((uint64_t)INT64_MAX)

/* Whether the rows of a part get STORE_DUE_PARKED. Besides dead letters, that holds for the beacon of an `.awake`
 * process. */
static inline bool store_parks_part(uint8_t part)
{
    return part == STORE_DEAD_LETTER || part == STORE_AWAKE;
}

static inline uint64_t store_stored_due_ms(const struct store_row *row)
{
    return store_parks_part(row->part) && row->due_ms == 0 ? STORE_DUE_PARKED : row->due_ms;
}

/* Like bytes_pack, for the name and the value. A value whose data is NULL stays so. */
static inline struct store_row store_pack_row(uint8_t **cursor, struct store_row row)
{
    row.name = bytes_pack(cursor, row.name);
    if (row.value.data != NULL)
        row.value = bytes_pack(cursor, row.value);
    return row;
}

/* Returns a stored row as it was saved. */
static inline struct store_row store_unpark(const struct store_row *row)
{
    const bool parked = store_parks_part(row->part) && row->due_ms == STORE_DUE_PARKED;
    return (struct store_row){row->part, row->name, row->value, parked ? 0 : row->due_ms};
}

static inline uint64_t store_before_parked(uint64_t until_ms)
{
    return until_ms < STORE_DUE_PARKED ? until_ms : STORE_DUE_PARKED - 1;
}

/* A store_row_fn that adds the row to a struct store_size. */
static inline void store_measure_row(void *context, const struct store_row *row)
{
    struct store_size *size = context;
    size->count++;
    size->bytes += row->name.len + row->value.len;
}

/* Counts the marks and idempotency keys that a load has delivered. */
struct store_loaded {
    uint32_t marks_max; /* constant */
    uint32_t marks, keys;
    size_t key_bytes;
    bool more_marks, more_keys;
};

static inline uint32_t store_marks_max(const struct store_read *load)
{
    return load->marks_max != 0 ? load->marks_max : STORE_MARKS_LOADED;
}

/* Counts a row, and returns whether the load delivers it. If not, the load can omit the rest of that part too. */
bool store_admit_row(struct store_loaded *loaded, const struct store_row *row);

void store_deliver_generation(uint64_t generation, store_row_fn row, void *context);

/* Delivers the pseudo-rows for the parts that the load has cut short. */
void store_report_omitted(const struct store_loaded *loaded, store_row_fn row, void *context);

/* Like store_explain, for an address or a path that cannot be used. Returns MESH_EINVAL. */
#define store_refuse(why, ...) (store_explain(why, __VA_ARGS__), MESH_EINVAL)

/* A store_row_fn that passes a stored row to a struct store_read. */
void store_deliver_row(void *context, const struct store_row *stored);

/* Arguments of store_list_due. */
struct store_due_query {
    mesh_bytes capability;
    const uint64_t *shards;
    uint64_t until_ms;
    const struct store_due *after;
    uint32_t limit; /* the most processes to list */
    bool posts;     /* match only STORE_POST rows */
};

static inline bool store_query_has_part(const struct store_due_query *query, uint8_t part)
{
    return !query->posts || part == STORE_POST;
}

/* Arguments of store_list_expired. */
struct store_expired_query {
    const struct store_id *of;
    uint64_t until_ms;
    uint32_t limit;
    struct store_cursor *cursor;
};

/* Arguments of store_list_ids. */
struct store_ids_query {
    const struct store_id *like, *after;
    uint32_t limit;
};

/* One range of a listing of rows. Its times are the stored ones (see STORE_DUE_PARKED), and both bounds are
 * inclusive. */
struct store_range {
    struct store_id like; /* has a capability; module and id as in struct store_rows_query */
    uint8_t part;
    uint64_t from_ms, until_ms;
    const struct store_entry *after; /* a row of this capability that is due at from_ms, or NULL */
};

static inline bool store_has_shard(const uint64_t *shards, uint16_t shard)
{
    return shards == NULL || (shards[shard / 64] >> shard % 64 & 1) != 0;
}

struct store_info {
    uint64_t identity;      /* equal for all programs that open the same store; random without `describe` */
    const char *name;       /* for messages; default: `where` */
    const char *warning;    /* why the server's settings can lose acknowledged saves, valid until close; default: "" */
    uint32_t upgraded_from; /* the format of a file store that this open has upgraded; default: 0 */
    const char *no_tables;  /* see store_lacks_tables; valid until close; default: NULL */
    bool reads_tables;      /* tables can be read even if no_tables is set; default: false */
    bool is_exposed;        /* the open could not close its files to other users; default: false */
    bool left_open;         /* the previous user did not close the store; default: false */
};

struct store_engine {
    bool shared;      /* other nodes may write to the store */
    bool is_database; /* the store outlives the programs that use it, and cannot tell whether they closed it */

    int (*open)(const char *where, void **context, store_reason *why);
    /* Optional: like open, but returns MESH_EINVAL instead of creating the store. */
    int (*open_existing)(const char *where, void **context, store_reason *why);
    void (*close)(void *context);

    /* Optional: passes the front end, for the hooks below. Called once, after open and before any other operation. The
     * hooks may be used until close returns. */
    void (*bind)(void *context, struct store *store);
    /* Optional: overrides the defaults in *info. */
    void (*describe)(const void *context, struct store_info *info);
    /* Commits a list of saves, each for a different process, and sets each outcome to MESH_OK or MESH_ENOTSAVED. On an
     * error (full disk, lost connection) all outcomes are unknown, and why is filled. The same list is then passed with
     * `retry` until it succeeds, which must be idempotent: a save that an earlier attempt committed is MESH_OK. A call
     * without `retry` abandons the previous list. Called by one thread at a time.
     *
     * A permanent error does not fail the commit. Its reason, with STORE_CAUSE_CONTENT, goes into why, and each save
     * that may have caused it gets the outcome MESH_ESYSTEM. No attempt may have committed such a save. */
    int (*commit)(void *context, struct store_save *batch, bool retry, store_reason *why);

    /* Optional: returns the bytes that commits may add before `commit` delays them, or UINT64_MAX if nothing limits
     * them at present. Called by the thread that commits. */
    uint64_t (*room)(void *context);

    /* Optional, for a database. It replaces `load`, `find`, `read_table` and `count_table`. Serves the first one or
     * more of *count reads of one kind, and sets *count to their number. It sets their results except `error`, and
     * passes their rows to store_deliver_row or `table_row`. After an error it has delivered nothing. Thread-safe. */
    int (*read)(void *context, struct store_read *const *reads, uint32_t *count, store_reason *why);

    /* Implements store_load. Thread-safe, also during a commit. After an error, discard the rows delivered. */
    int (*load)(void *context, const struct store_id *of, uint32_t marks_max, struct store_version *version,
                store_row_fn row, void *row_context, store_reason *why);

    /* Optional, all three or none. Without them, load must deliver all rows. */
    int (*find)(void *context, const struct store_id *of, enum store_part part, mesh_bytes name,
                struct store_version *version, store_row_fn row, void *row_context, store_reason *why);
    int (*list_expired)(void *context, const struct store_expired_query *query, store_row_fn row, void *row_context,
                        store_reason *why);
    int (*measure_keys)(void *context, const struct store_id *of, uint32_t limit, struct store_size *size,
                        store_reason *why);

    /* Optional: implement store_digest_keys and store_list_capabilities. */
    int (*digest_keys)(void *context, const struct store_id *of, uint32_t limit, store_digest_fn digest,
                       void *digest_context, store_reason *why);
    int (*list_capabilities)(void *context, store_name_fn name, void *name_context, store_reason *why);

    int (*list_due)(void *context, const struct store_due_query *query, store_due_fn due, void *due_context,
                    store_reason *why);
    int (*list_ids)(void *context, const struct store_ids_query *query, store_id_fn id, void *id_context,
                    store_reason *why);

    /* Optional: implement the functions of store/tables.h. */
    int (*read_table)(void *context, const struct store_table_query *query, struct store_version *version,
                      store_table_fn row, void *row_context, store_reason *why);
    int (*count_table)(void *context, const struct store_count_query *query, struct store_version *version,
                       uint64_t *count, store_reason *why);
    int (*list_tables)(void *context, const struct store_id *of, store_summary_fn item, void *item_context,
                       store_reason *why);
    int (*size_tables)(void *context, struct store_sizes_query *query, store_size_fn found, void *found_context,
                       store_reason *why);
    int (*find_tagged)(void *context, const struct store_tag_query *query, store_tagged_fn found, void *found_context,
                       store_reason *why);

    /* Optional: implements store_list_rows. Appends to a page until it is full. */
    int (*list_rows)(void *context, const struct store_range *range, struct store_page *page, store_reason *why);

    /* Optional: implement store_scan, store_settle and store_count_clients. */
    int (*scan)(void *context, const struct store_scan_query *query, store_scan_fn visit, void *visit_context,
                store_reason *why);
    int (*settle)(void *context, store_reason *why);
    int (*count_clients)(void *context, struct store_clients *clients, store_reason *why);

    /* Optional: finds out whether a commit waits for a lock on the server. Thread-safe. */
    int (*find_lock_wait)(void *context, bool *found, store_reason *why);

    /* Optional: implements store_copy. */
    int (*copy)(void *context, const char *to, store_reason *why);
    /* Optional: implements store_check. With `idle`, no commit runs during the call, so its state may be read too. */
    const char *(*check)(void *context, bool idle);
    /* Optional: implements store_has_other_version. Returns the version of a process, without I/O. Thread-safe. */
    struct store_version (*peek)(void *context, const struct store_id *of);
};

extern const struct store_engine file_engine, postgres_engine;

/* Runs a read with an engine's operations for single reads (`load`, `find` and so on). Of several names, it looks up
 * only the first. */
int store_read_singly(const struct store_engine *engine, void *context, struct store_read *read, store_reason *why);

/* Hooks for an engine. They are thread-safe. Those that log must not be called with a lock of the engine held. */

/* Whether the calling thread's commit or query must end with an error, for a stop or for store_give_up. */
bool store_ends_wait(const struct store *store, uint64_t now_ns);

/* An engine that waits calls store_ends_wait at this interval. */
enum { STORE_GIVE_UP_POLL_MS = 100 };

/* These two enclose a part of `commit` that cannot be interrupted, such as a sync, and that does not access the batch.
 * A stop may complete and free the saves meanwhile. store_reclaim_batch then returns false, and `commit` must return an
 * error without accessing them. */
void store_release_batch(struct store *store);
bool store_reclaim_batch(struct store *store);

/* Called in `commit`. Returns the approximate size to which commits like this one are limited so that other
 * capabilities wait little, or UINT64_MAX if there is no limit. With a limit, work that the engine saves up over many
 * commits should be done in small pieces too. */
uint64_t store_quantum_bytes(const struct store *store);

/* Whether a node is stopping or the store is closing, so that a save that fails now is lost. */
bool store_is_ending(const struct store *store);

/* Reports that long work advances, so that a close keeps waiting for it. Takes no lock. */
void store_note_progress(struct store *store);

/* Reports that a commit has just met an obstacle on the server that any node would meet, such as a lock. */
void store_note_common_failure(struct store *store);

/* Returns the logger, which stays valid until store_log_end. After NULL, do not call store_log_end. */
struct logger *store_log_begin(struct store *store);
void store_log_end(struct store *store);

/* Calls log_write with that logger, if there is one. The store may be NULL. */
#define store_log(from, level, message, ...)                                                                           \
    do {                                                                                                               \
        struct store *store_logged = (from);                                                                           \
        struct logger *store_logger = store_logged != NULL ? store_log_begin(store_logged) : NULL;                     \
        if (store_logger != NULL) {                                                                                    \
            log_write(store_logger, level, message, __VA_ARGS__);                                                      \
            store_log_end(store_logged);                                                                               \
        }                                                                                                              \
    } while (0)

/* Changes store_session. Call it after connecting anew, possibly to another server, and before the first commit. */
void store_count_reconnect(struct store *store);

/* Counts in store_setbacks that the database lacks a commit that it has confirmed, and changes store_session. */
void store_count_setback(struct store *store);

/* Like store_count_reconnect, and also counts in store_replacements. */
void store_count_replacement(struct store *store);

/* These two enclose file writes by the calling thread and the threads it starts. They block SIGXFSZ, so that exceeding
 * `ulimit -f` is an error like a full disk and does not kill the program. */
void store_block_sigxfsz(sigset_t *before);
void store_restore_sigxfsz(const sigset_t *before);

/* Returns a random number, or the time if the system has none. */
uint64_t store_unique_number(void);

/* Like store_open, with a given engine. */
int store_open_as(const struct store_engine *engine, const char *where, struct store **result, mesh_reason *why);

#endif

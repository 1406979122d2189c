/* Internal state of the file store, shared by the file_*.c sources. file.c describes the design and stored format. */
#ifndef STORE_FILE_FILE_H
#define STORE_FILE_FILE_H

#include <sys/stat.h>

#include "base/term/key_order.h"
#include "base/util/siphash.h"
#include "base/util/threads/threads.h"
#include "store/engine.h"
#include "store/file/database/database.h"
#include "store/file/journal.h"
#include "store/file/unmerged.h"

enum { FILE_PATHS = 4 }; /* the table, the journal, and the -wal file of each */
enum { FILE_PASSES = 64 };

#define FILE_NO_TABLES "the store has the format of an earlier version: start a node with it, which upgrades it"

/* The cached result of a *pass*, a scan of the times in a tag's values: all values from `head` up to `until` are known
 * to have one of these units. A query for other units can therefore skip that range (struct store_known_tags). */
struct file_pass {
    struct file_pass_key {
        uint64_t tag; /* the tag's hash, from tag_key_hash */
        size_t head_len;
        uint8_t head[STORE_TABLE_KEY_MAX], units[STORE_KNOWN_UNITS][STORE_UNIT_MAX];
    } key;
    struct key_bound until;
    uint64_t used, changes;
};

enum { FILE_CACHE_SETS = 65536, FILE_CACHE_WAYS = 4 };

struct file_cached {
    uint64_t hash; /* a keyed hash of the process's names, which is assumed to be collision-free; 0: unused */
    struct store_version version;
};

struct file {
    struct journal journal;                       /* only the store thread uses this field and the next four */
    uint64_t next;                                /* number of the next commit */
    struct file_cached (*cache)[FILE_CACHE_WAYS]; /* the sets of the version cache (file_commit.c) */
    uint64_t *hashes;                             /* process hash of each save in the current commit */
    size_t hash_capacity;
    struct database database;
    struct siphash_key key;        /* immutable */
    struct threads threads;        /* runs the merges */
    struct stat paths[FILE_PATHS]; /* identity of the open files; immutable */
    bool has_path[FILE_PATHS];
    bool is_exposed;      /* other users can still access the files; immutable */
    uint64_t verified_ns; /* when file_verify_paths last checked the files; store thread only */
    uint64_t fits_until;  /* the disk has room until `written` reaches this; store thread only */
    bool was_appended;    /* A failed attempt may have written the current batch to the journal. Store thread only. */

    /* Guards the sorted arrays (struct unmerged_order) of all unmerged changes. It is taken before `lock`. */
    pthread_mutex_t order_lock;

    pthread_mutex_t lock;     /* guards the fields below; a leaf lock */
    pthread_cond_t changed;   /* signaled when a merge ends or `closing` is set */
    struct unmerged *active;  /* the unmerged changes to which new commits are added */
    struct unmerged *merging; /* the older commits that are being merged, or NULL */
    uint64_t merged;          /* number of the last merged commit */
    uint64_t wanted;          /* commits up to this number are to be merged without delay, as for file_settle */
    bool busy;                /* the merge thread is running or starting */
    bool watching;            /* a thread waits for the store to become idle */
    bool sweeps;              /* the table has holes (table_rows.h), and no sweep has failed since the last merge */
    bool closing;
    size_t max_memory;                      /* the limit on the memory of the unmerged changes */
    size_t growth;                          /* the memory that the last commit added to the unmerged changes */
    uint64_t merge_began_ns, merge_took_ns; /* the start and the duration of the last merge */
    size_t quarter_bytes; /* the size of the commits in `active` when it took up a quarter of max_memory */
    uint64_t written;     /* total size of the commits since the store was opened */
    store_reason why;     /* error of the last merge, or "" */
    uint64_t pass_uses;
    struct file_pass passes[FILE_PASSES]; /* the cached passes; the least recently used one is replaced */
};

/* References to the unmerged changes as of one moment, which keep them in memory from file_pin until file_unpin. */
struct file_pinned {
    struct unmerged *of[2]; /* the sets of changes, newest first; the second may be NULL */
    struct unmerged_lists lists[2];
};

/* Resolves symbolic links, so that a file has one journal name. The file need not exist. May return MESH_EINVAL. */
int file_resolve(const char *where, char path[PATH_MAX], store_reason *why);

/* Whether `name` resolves to the path `source`. A copy must not use such a name, because creating a database removes
 * the files of its name. */
bool file_is_source(const char *name, const char *source);

/* Removes an empty journal that lies beside `to`, the unused name for a copy. A command leaves such a journal after
 * reading a backup, and it would not match the copy. Returns MESH_EINVAL if the journal may have commits. May return
 * MESH_ESYSTEM. */
int file_clear_journal(const char *to, store_reason *why);

void file_pin(struct file *f, struct file_pinned *pinned);
void file_unpin(struct file *f, struct file_pinned *pinned);

/* Returns the newest unmerged version of a row, or NULL if the table has the current one. A deleted row, or a row of a
 * deleted process, has no value. file->lock must be held. */
const struct store_row *file_find_pinned(const struct file_pinned *pinned, const struct store_id *of, uint8_t part,
                                         mesh_bytes name);

/* Whether no unmerged change has deleted a row or changed its due time. Other changes must not hide the row from a
 * listing, which may have walked the unmerged changes before they were made. file->lock must be held. */
bool file_is_still_due(const struct file_pinned *pinned, const struct store_id *of, const struct store_row *row);

/* Whether an unmerged change overrides this row of the table. Takes file->lock. */
bool file_is_overridden(struct file *f, const struct file_pinned *pinned, const struct store_id *of,
                        const struct store_row *row);

/* A merge begins after file_merge_bytes of commits even if they take little memory, which bounds the replay after a
 * crash. That size is multiplied by max_memory / DEFAULT_MAX_STORE_MEMORY, if this is above 1. file_idle_ms is the time
 * after which a store counts as idle. Tests lower both. */
extern size_t file_merge_bytes;
extern uint32_t file_idle_ms;

/* This many deleted idempotency keys also trigger a merge, because queries of the table must skip them until then. */
enum { FILE_MERGE_DELETIONS = 65536 };

/* These implement the operations of struct store_engine. */
void file_bind(void *context, struct store *store);
int file_commit(void *context, struct store_save *batch, bool retry, store_reason *why);
uint64_t file_room_at_full_speed(void *context);
int file_load(void *context, const struct store_id *of, uint32_t marks_max, struct store_version *version,
              store_row_fn row, void *row_context, store_reason *why);
int file_find(void *context, const struct store_id *of, enum store_part part, mesh_bytes name,
              struct store_version *version, store_row_fn row, void *row_context, store_reason *why);
int file_list_expired(void *context, const struct store_expired_query *query, store_row_fn row, void *row_context,
                      store_reason *why);
int file_measure_keys(void *context, const struct store_id *of, uint32_t limit, struct store_size *size,
                      store_reason *why);
int file_list_capabilities(void *context, store_name_fn name, void *name_context, store_reason *why);
int file_list_due(void *context, const struct store_due_query *query, store_due_fn due, void *due_context,
                  store_reason *why);
int file_list_ids(void *context, const struct store_ids_query *query, store_id_fn id, void *id_context,
                  store_reason *why);
int file_list_rows(void *context, const struct store_range *range, struct store_page *page, store_reason *why);
int file_read_table(void *context, const struct store_table_query *query, struct store_version *version,
                    store_table_fn row, void *row_context, store_reason *why);
int file_count_table(void *context, const struct store_count_query *query, struct store_version *version,
                     uint64_t *count, store_reason *why);
int file_list_tables(void *context, const struct store_id *of, store_summary_fn item, void *item_context,
                     store_reason *why);
int file_size_tables(void *context, struct store_sizes_query *query, store_size_fn found, void *found_context,
                     store_reason *why);
int file_find_tagged(void *context, const struct store_tag_query *query, store_tagged_fn found, void *found_context,
                     store_reason *why);
int file_copy(void *context, const char *to, store_reason *why);
const char *file_check(void *context, bool idle);

/* Returns MESH_ESYSTEM if a file of the store was deleted or replaced. The store thread checks at most once per
 * file_verify_ms (0 in tests), which is safe for a moved file because it still receives the writes. */
extern uint32_t file_verify_ms;
int file_verify_paths(struct file *f, store_reason *why);

/* Shortens the cached passes (struct file_pass) into whose range a save puts a tag with another unit. file->lock must
 * be held. */
void file_revise_passes(struct file *f, const struct store_save *save);

/* Returns an empty set of changes with one reference. */
struct unmerged *file_new_unmerged(const struct file *f);

/* Starts the merge thread if enough commits have accumulated. */
void file_begin_merge(struct file *f);

/* Whether the node is stopping or the store is closing. The limits on memory and disk space then refuse no commit. */
bool file_is_ending(const struct file *f);

/* Applies back-pressure before a commit: waits while the merge is behind. Returns MESH_ESYSTEM if there is still no
 * room for the commit after that. */
int file_throttle(struct file *f, store_reason *why);

/* Merges all commits, and waits up to timeout_ms for that. Returns MESH_ESYSTEM if the merge has failed or is still
 * running. */
int file_settle_within(struct file *f, uint32_t timeout_ms, store_reason *why);

/* Stops the merge thread, and merges the remaining commits. Call it after the last commit. May return MESH_ESYSTEM. */
int file_end_merge(struct file *f, store_reason *why);

/* Makes `copy` a cleanly closed store with the contents of the one at the resolved `path`, which another program may
 * have open. The caller removes `copy`, also after MESH_EINVAL or MESH_ESYSTEM. */
int file_replicate(const char *path, const char *copy, store_reason *why);

#endif

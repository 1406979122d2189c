/* Interface between the store's front end (store.c: queue, store thread, retries) and its storage engines, the file
 * store and PostgreSQL. */
#ifndef STORE_ENGINE_H
#define STORE_ENGINE_H

#include <signal.h>

#include "store/store.h"

/* Whether row is the state row, which also stores the version of the process. */
static inline bool store_is_state(const struct store_row *row)
{
    return row->part == STORE_STATE && row->name.len == 0;
}

/* Arguments of store_list_due. */
struct store_due_query {
    mesh_bytes capability;
    const uint64_t *shards;
    uint64_t until_ms;
    const struct store_due *after;
    bool posts; /* match only STORE_POST rows */
};

static inline bool store_query_has_part(const struct store_due_query *query, uint8_t part)
{
    return !query->posts || part == STORE_POST;
}

/* Arguments of store_list_ids. */
struct store_ids_query {
    const struct store_id *like, *after;
    uint32_t limit;
};

static inline bool store_has_shard(const uint64_t *shards, uint16_t shard)
{
    return shards == NULL || (shards[shard / 64] >> shard % 64 & 1) != 0;
}

struct store_info {
    uint64_t identity;   /* equal for all programs that open the same store; random without `describe` */
    const char *name;    /* for messages; default: `where` */
    const char *warning; /* why the server's settings can lose acknowledged saves, valid until close; default: "" */
};

struct store_engine {
    bool shared; /* other nodes may write to it */

    int (*open)(const char *where, void **context, mesh_reason *why);
    void (*close)(void *context);

    /* Optional: overrides the defaults in *info. */
    void (*describe)(const void *context, struct store_info *info);
    /* Commits a list of saves, each for a different process, and sets each outcome to MESH_OK or MESH_ENOTSAVED. On an
     * error (full disk, lost connection) all outcomes are unknown, and why is filled. The same list is then passed with
     * `retry` until it succeeds, which must be idempotent: a save that an earlier attempt committed is MESH_OK. A call
     * without `retry` abandons the previous list. Called by one thread at a time. */
    int (*commit)(void *context, struct store_save *batch, bool retry, mesh_reason *why);

    /* Implements store_load. Thread-safe, also during a commit. After an error, discard the rows delivered. */
    int (*load)(void *context, const struct store_id *of, struct store_version *version, store_row_fn row,
                void *row_context, mesh_reason *why);

    /* Optional: implements store_find. Without it, load must deliver all marks. */
    int (*find)(void *context, const struct store_id *of, enum store_part part, mesh_bytes name, store_row_fn row,
                void *row_context, mesh_reason *why);

    int (*list_due)(void *context, const struct store_due_query *query, store_due_fn due, void *due_context,
                    mesh_reason *why);
    int (*list_ids)(void *context, const struct store_ids_query *query, store_id_fn id, void *id_context,
                    mesh_reason *why);

    /* Optional: implements store_copy. */
    int (*copy)(void *context, const char *to, mesh_reason *why);
    /* Optional: implements store_check. With `idle`, no commit runs during the call, so its state may be read too. */
    const char *(*check)(void *context, bool idle);
};

extern const struct store_engine file_engine, postgres_engine;

/* Formats an error message into why: the object, the problem and the remedy. Returns MESH_ESYSTEM. */
int store_explain(mesh_reason *why, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Bracket file writes by the calling thread and the threads it starts. They block SIGXFSZ, so that exceeding `ulimit
 * -f` is an error like a full disk and does not kill the program. */
void store_block_sigxfsz(sigset_t *before);
void store_restore_sigxfsz(const sigset_t *before);

/* store_open with a given engine. */
int store_open_as(const struct store_engine *engine, const char *where, struct store **result, mesh_reason *why);

#endif

/* What a kind of store does; store.c has the thread, the queue and what they have in common. */
#ifndef STORE_ENGINE_H
#define STORE_ENGINE_H

#include <signal.h>

#include "store/store.h"

/* The order of bytes: below, equal to or above 0. */
int store_compare(mesh_bytes a, mesh_bytes b);

/* Whether a row is that of the state, beside which the version of the process is kept. */
static inline bool store_is_state(const struct store_row *row)
{
    return row->part == STORE_STATE && row->name.len == 0;
}

/* What store_list_due looks for. */
struct store_due_query {
    mesh_bytes capability;
    const uint64_t *shards;
    uint64_t until_ms;
    const struct store_due *after;
    bool posts; /* only rows of STORE_POST count */
};

static inline bool store_asks_for_part(const struct store_due_query *query, uint8_t part)
{
    return !query->posts || part == STORE_POST;
}

/* … and store_list_ids. */
struct store_ids_query {
    const struct store_id *like, *after;
    uint32_t limit;
};

static inline bool store_has_shard(const uint64_t *shards, uint16_t shard)
{
    return shards == NULL || (shards[shard / 64] >> shard % 64 & 1) != 0;
}

struct store_engine {
    const char *scheme; /* what its addresses begin with; NULL: paths */
    bool shared;        /* as store_is_shared says */

    /* As store_open. */
    int (*open)(const char *where, void **context, mesh_reason *why);
    void (*close)(void *context);

    /* Which store it is, for those that several programs may have open; NULL: of the others. */
    uint64_t (*identity)(const void *context);

    /* As store_name; NULL: what it was opened with. */
    const char *(*name)(const void *context);

    /* Why what is confirmed may get lost nevertheless, as the store was set up when it was opened; "": it may not.
     * NULL: of no such store. */
    const char *(*warning)(const void *context);

    /* Commits a list of saves, each of another process, and sets the outcome of each: MESH_OK or MESH_ENOTSAVED. Any
     * other result than MESH_OK: nothing is known of any of them (a full disk, a lost connection), and why says what is
     * wrong. Then the same list is given again, as often as it takes, and that must be harmless: what was committed
     * the first time is MESH_OK. `again` says so; if a new list comes instead, nobody waits for the old one any more.
     * One thread at a time. */
    int (*commit)(void *context, struct store_save *batch, bool again, mesh_reason *why);

    /* As store_load. Any thread, also during a commit. Rows that were given before an error mean nothing. */
    int (*load)(void *context, const struct store_id *of, struct store_version *version, store_row_fn row,
                void *row_context, mesh_reason *why);

    /* As store_find; NULL: load gives all marks. */
    int (*find)(void *context, const struct store_id *of, enum store_part part, mesh_bytes name, store_row_fn row,
                void *row_context, mesh_reason *why);

    /* As store_list_due and store_list_ids. */
    int (*list_due)(void *context, const struct store_due_query *query, store_due_fn due, void *due_context,
                    mesh_reason *why);
    int (*list_ids)(void *context, const struct store_ids_query *query, store_id_fn id, void *id_context,
                    mesh_reason *why);

    /* As store_copy; NULL: there are other tools for that. */
    int (*copy)(void *context, const char *to, mesh_reason *why);
};

extern const struct store_engine file_engine, postgres_engine; /* file.c, postgres.c */

/* Writes why something failed: what it was, what is wrong, and the way out. Returns MESH_ESYSTEM. */
int store_explain(mesh_reason *why, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Between the two the calling thread, and those that it starts, may write to files. Where these may not become longer
 * (`ulimit -f`), the system ends the program by a signal; blocked, that is an error like a full disk. */
void store_begin_writing(sigset_t *before);
void store_end_writing(const sigset_t *before);

/* Opens a store of this kind; store_open finds the kind by what `where` begins with. */
int store_open_as(const struct store_engine *engine, const char *where, struct store **result, mesh_reason *why);

#endif

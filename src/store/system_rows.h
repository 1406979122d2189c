/* System rows: what Mesh itself keeps in a store, apart from the rows of any process.
 *
 * They are the rows of one reserved process, which has no state and is never due, so no listing shows it, and older
 * versions ignore it. Its capability begins with a NUL, as no real name can. Like any process it is saved by
 * compare-and-swap: load, change, save, and repeat after MESH_ENOTSAVED. Thread-safe and blocking.
 *
 * The records of schemas have further processes of that capability: actor/durable/schemas/schema_rows.h. */
#ifndef STORE_SYSTEM_ROWS_H
#define STORE_SYSTEM_ROWS_H

#include <pthread.h>

#include "store/store.h"

/* The part of a store that lets only one save of the reserved process be in flight. */
struct system_rows {
    pthread_mutex_t lock; /* a leaf */
    pthread_cond_t ended;
    bool is_saving;
};

extern const struct store_id system_rows_id;

/* For store_open.c. No save may be in flight at the end. */
void system_rows_init(struct system_rows *s);
void system_rows_fini(struct system_rows *s);
struct system_rows *store_system_rows(struct store *store);

/* Like store_load. Callers retry, so a continuing failure is logged only once a minute. */
int system_rows_load(struct store *store, struct store_version *version, store_row_fn row, void *context);

/* Saves copies of rows, and waits for the commit. MESH_ENOTSAVED: the stored version is not the expected one.
 * MESH_ETIMEOUT: until_ns (of clock_now_ns) has passed or the store gave up, and the outcome is unknown. MESH_ENOMEM.
 */
int system_rows_save(struct store *store, struct store_version expected, const struct store_row *rows, uint32_t count,
                     uint64_t until_ns);

#endif

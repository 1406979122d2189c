/* Store operations for exports and imports: scans of all rows, and the count of connected clients. All functions block,
 * and are for a store that no node of this program uses. */
#ifndef STORE_SCAN_H
#define STORE_SCAN_H

#include "base/util/bytes.h"
#include "store/reason.h"
#include "store/store.h"

/* The state of a process that is imported in several saves, until the last. It is not a term, so no module restores
 * it, and store_load refuses the process. */
#define STORE_IMPORTING "\0mesh: the import of this process is unfinished"

static inline mesh_bytes store_importing_state(void)
{
    return (mesh_bytes){STORE_IMPORTING, sizeof STORE_IMPORTING - 1};
}

/* Selects the processes of a scan: those that are listed, or else those that match `like`. */
struct store_scan_query {
    struct store_id like; /* a name with data NULL matches any */
    const struct store_id *listed;
    uint32_t listed_count;
};

static inline bool store_id_matches(const struct store_id *of, const struct store_id *like)
{
    return (like->capability.data == NULL || bytes_equal(of->capability, like->capability)) &&
           (like->module.data == NULL || bytes_equal(of->module, like->module)) &&
           (like->id.data == NULL || bytes_equal(of->id, like->id));
}

/* One row of a scan. Every process has a state row, which has the version. That row's value.data is NULL if the process
 * has no state. */
struct store_scanned {
    struct store_id of;
    uint32_t index; /* the process's index in the query's `listed` */
    struct store_version version;
    struct store_row row;
};

/* Returns MESH_OK to continue. The row is valid during the call, which may save to the store and settle it. */
typedef int (*store_scan_fn)(void *context, const struct store_scanned *found);

/* Visits every row of the selected processes as of one moment, which follows all acknowledged saves. Without a list,
 * the rows come in byte order of capability, module, id, part and name; with one, in any order. Memory use does not
 * depend on their number. Returns the first error of `visit`, or MESH_ESYSTEM with why. */
int store_scan(struct store *store, const struct store_scan_query *query, store_scan_fn visit, void *context,
               mesh_reason *why);

/* Waits until the store holds no acknowledged save in memory, as a file store does until it merges them. A bulk writer
 * calls it to bound its memory. May return MESH_ESYSTEM. */
int store_settle(struct store *store, mesh_reason *why);

/* The connections to a database, without those from store_open_for_transfer. A file store has none. */
struct store_clients {
    uint64_t all;
    uint64_t nodes; /* the connections that are recognizably from Mesh */
    bool pooled;    /* this program is behind a pooler, which may hide other clients */
    bool hidden;    /* the server does not list its connections, so the counts are 0 */
};

int store_count_clients(struct store *store, struct store_clients *clients, mesh_reason *why);

/* Like store_open, or with `existing` store_open_existing, but store_count_clients omits its connections. */
int store_open_for_transfer(const char *where, bool existing, struct store **store, mesh_reason *why);

/* Opens an existing store for store_scan and store_count_clients only. It does not write to a file store that was
 * closed cleanly, unless it has format 1. Any other is opened as by store_open_for_transfer. If its disk is too full
 * for that, a copy in TMPDIR is opened instead. */
int store_open_for_export(const char *where, struct store **store, mesh_reason *why);

/* Like store_open_for_export, but never writes to the store. A file store that another program has open, or that needs
 * recovery, is copied to TMPDIR. Signals are blocked meanwhile, so that none leaves the copy behind. */
int store_open_unchanged(const char *where, struct store **store, mesh_reason *why);

/* ---- For the engines ---- */

struct store_engine;

/* A read-only engine for a cleanly closed file store. Its `open` returns MESH_EINVAL, without filling why, for a store
 * that needs recovery or has format 1. */
extern const struct store_engine file_closed_engine;

/* The application_name of the connections of an export or import. */
#define STORE_TRANSFER_NAME "mesh-transfer"

int file_scan(void *context, const struct store_scan_query *query, store_scan_fn visit, void *visit_context,
              store_reason *why);
int file_settle(void *context, store_reason *why);
int postgres_scan(void *context, const struct store_scan_query *query, store_scan_fn visit, void *visit_context,
                  store_reason *why);
int postgres_count_clients(void *context, struct store_clients *clients, store_reason *why);

#endif

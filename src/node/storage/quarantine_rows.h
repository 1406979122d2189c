/* The stored format of the quarantine, in a store's system rows (store/system_rows.h). These need no node, and block.
 *
 *   part               name                                  value
 *   STORE_QUARANTINE   "records"                             {WallMs, [Record]}, with the records' ages at that Unix
 *                                                            time: quarantine_message.c
 *   STORE_QUARANTINE   "unclean"                             the Unix time in ms at which a node last found an unclean
 *                                                            end (8 bytes, big-endian)
 *   STORE_HOLDER       a node's hash (8 bytes, big-endian)   one byte, 1
 *                      and then a capability
 *
 * The wall clock tells only how long ago the records were written, and never less than 0. So a wrong clock can end a
 * quarantine early, or make it start again, but cannot lengthen it beyond that. */
#ifndef NODE_STORAGE_QUARANTINE_ROWS_H
#define NODE_STORAGE_QUARANTINE_ROWS_H

#include <mesh/quarantine.h>
#include <mesh/term.h>

#include "actor/runtime/crash/quarantine_table.h"
#include "store/system_rows.h"

enum { QUARANTINE_HOLDERS_MAX = 65536 }; /* further rows are not loaded */

/* The note that a node has held shards of a capability, and has not stopped cleanly since. */
struct quarantine_holder {
    uint64_t node; /* the node's hash, from membership_hash_node */
    char capability[MESH_NAME_SIZE];
    bool is_deleted; /* tells quarantine_rows_save to delete the row */
};

/* A list of holders. A zeroed list is empty. The owner frees `at`. */
struct quarantine_holders {
    struct quarantine_holder *at;
    uint32_t count, capacity;
};

struct quarantine_rows {
    struct store_version version;
    struct quarantine_table table;
    struct quarantine_holders holders;
    uint64_t unclean_wall_ms; /* the Unix time of the last unclean end, or 0 if none is stored */
    bool has_leftovers;       /* the row has records that are forgotten or invalid, and therefore not in the table */
    bool is_invalid;          /* the stored records could not all be decoded */
    bool is_postdated;        /* by this node's clock, the records were written in the future */
};

/* Appends a holder. capability is shorter than MESH_NAME_SIZE. */
void quarantine_holders_add(struct quarantine_holders *list, uint64_t node, mesh_bytes capability, bool is_deleted);

/* quarantine_rows_load loads the rows, and quarantine_rows_read takes them from an edit of the system rows. Call
 * quarantine_rows_fini even after an error of store_load. */
int quarantine_rows_load(struct store *store, struct quarantine_rows *rows);
void quarantine_rows_read(const struct store_try *loaded, struct quarantine_rows *rows);
void quarantine_rows_fini(struct quarantine_rows *rows);

/* Adds the records of the stored value to rows. It accepts any bytes. */
void quarantine_rows_decode(mesh_bytes value, struct quarantine_time time, struct quarantine_rows *rows);

/* Replaces the records with `table` (NULL: keeps them) and the time of the last unclean end (0: keeps it), and adds or
 * deletes the listed holders. The errors are those of system_rows_save. */
int quarantine_rows_save(struct store *store, struct store_version expected, const struct quarantine_table *table,
                         uint64_t unclean_wall_ms, const struct quarantine_holders *changed, uint64_t until_ns);

/* Implement mesh_store_quarantine_list and mesh_store_quarantine_lift. key->build is ignored. */
int quarantine_rows_list(struct store *store, mesh_quarantined_ids **ids);
int quarantine_rows_lift(struct store *store, const struct quarantine_key *key, uint32_t timeout_ms);

#endif

/* What a durable process has in the store beside its state: rows of other parts, such as posts, reminders and keys.
 *
 * They are loaded with the process and stay in its memory, but for marks if there are many. A step puts and drops them;
 * its changes are saved together with its state, also when that is the same as before, or are gone with the step if it
 * fails. The gate has them (gate_rows); a process without any has a NULL pointer there.
 *
 * A row does not change once it is made. Another value is another row, so that one which is on its way to the store
 * stays as it was. The table belongs to whoever has the run right; the changes that wait for a save, to whoever has the
 * lock of the gate; those that are in one, to the save. */
#ifndef DURABLE_ROWS_H
#define DURABLE_ROWS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/hash_table.h"
#include "base/siphash.h"
#include "store/store.h"

enum { ROWS_PARTS = STORE_KEY + 1 };

struct kept_row;

/* Rows that are to be saved, the oldest first. */
struct rows_changes {
    struct kept_row *first, **last;
};

struct rows {
    struct siphash_key key;
    struct hash_table table[ROWS_PARTS]; /* the rows of each part, by name */
    struct rows_changes open;            /* of the step that runs */
    struct rows_changes next;            /* of those that wait for a save */
    struct rows_changes sent;            /* of the save that is under way */
    struct store_row *list;              /* … as the store gets them */
    bool others; /* the store has more: marks that are not here, or parts that this version does not know */
};

struct rows *rows_create(struct siphash_key key);
void rows_free(struct rows *rows);

/* ---- For the handler's step. rows may be NULL but in rows_put ---- */

/* The row of a part and name, or NULL. It stays until the step puts or drops another one of that name. */
const struct store_row *rows_find(const struct rows *rows, enum store_part part, mesh_bytes name);

/* How many rows a part has, and the one after `row` (NULL: the first), in no order; NULL: that was the last. None may
 * be put in between; the row that was given last may be dropped after the next one was asked for. */
uint32_t rows_count(const struct rows *rows, enum store_part part);
const struct store_row *rows_next(const struct rows *rows, enum store_part part, const struct store_row *row);

/* Copies a row, in the place of one that has this part and name. Its value has data. MESH_ENOMEM. */
int rows_put(struct rows *rows, const struct store_row *row);

/* Drops a row; one that is not there is no error. MESH_ENOMEM: it is still there. */
int rows_drop(struct rows *rows, enum store_part part, mesh_bytes name);

/* Forgets the rows of a part that are saved, but for the one without a name: whoever looks for another one has it
 * loaded again (durable_find). */
void rows_thin(struct rows *rows, enum store_part part);

/* ---- For durable.c and the gate ---- */

/* Notes a row that the store has, of any part but the state. MESH_ENOMEM. */
int rows_loaded(struct rows *rows, const struct store_row *row);

/* Whether the running step has changed any, and whether there are any at all. rows may be NULL. */
bool rows_are_changed(const struct rows *rows);
bool rows_are_none(const struct rows *rows);

/* The step ends: its changes wait for the next save. With the gate's lock. */
void rows_end_step(struct rows *rows);

/* What waits is in the save that begins. With the gate's lock. */
void rows_begin_save(struct rows *rows);

/* The rows of that save, behind `state` (NULL: none), each name once. They stay until rows_end_save. */
const struct store_row *rows_list(struct rows *rows, const struct store_row *state, uint32_t *count);
void rows_end_save(struct rows *rows);

#endif

/* The rows that a durable process stores beside its state: posts, marks, reminders, fetches, idempotency keys,
 * attempts, dead letters and ties.
 *
 * They are loaded with the process and stay in memory, except marks and keys if there are many. A step's
 * changes are saved atomically with its state, even if that is unchanged, or discarded if the step fails. The gate owns
 * the rows (gate_rows), and has NULL if there are none.
 *
 * Reminders and cron reminders share their names, so the functions that find, count or drop rows take STORE_REMINDER
 * for both.
 *
 * A process with rows of the parts STORE_CRON or STORE_FETCH also has an *anchor*: a reminder that is never due, under
 * a name that no program can use. Rows without their anchor belong to a process that release 0.3 has forgotten, since
 * it deleted only the reminders. A node of 0.6 deletes such rows too, so the anchor must be written. rows_put and
 * rows_drop maintain it, and no other function shows it.
 *
 * Rows are immutable: an update makes a new row, so a save in flight is not affected. The table needs ownership of the
 * process, the queued changes need the gate's lock, and the changes in flight belong to their save. */
#ifndef ACTOR_DURABLE_ROWS_H
#define ACTOR_DURABLE_ROWS_H

#include <stdbool.h>
#include <stdint.h>

#include "actor/durable/delivery/reminders_order.h"
#include "base/util/hash_table.h"
#include "base/util/siphash.h"
#include "store/store.h"

/* ---- Rows ---- */

/* The indexes of rows.table. A store_part up to STORE_AWAKE is its own index. */
enum { ROWS_FETCHES = STORE_AWAKE + 1, ROWS_TIES, ROWS_ANCHOR, ROWS_PARTS };

/* The anchor, as it is stored. */
extern const struct store_row rows_anchor;
bool rows_is_anchor(const struct store_row *row);
bool rows_needs_anchor(const struct store_row *row);

/* Whether a row is a program's reminder or cron reminder. */
static inline bool rows_is_reminder(const struct store_row *row)
{
    return row->part == STORE_CRON || (row->part == STORE_REMINDER && !rows_is_anchor(row));
}

struct rows_entry;

/* Unsaved changes, oldest first. */
struct rows_changes {
    struct rows_entry *first, **last;
    size_t bytes; /* the memory of the changes; kept only in rows->current */
};

/* A position in the running step's list of changes, which is valid until they are saved. A zeroed one is the position
 * before the first change. */
struct rows_position {
    struct rows_entry **changes; /* the end of rows->current */
    struct hash_node *removed;   /* the head of rows->removed */
};

struct rows {
    struct siphash_key key;
    struct hash_table table[ROWS_PARTS]; /* the rows of each part, by name */
    /* The reminders and fetches in the order of their due times, except the fetches that this activation is sending. */
    struct reminders_order reminders;
    struct rows_changes current;   /* the changes of the running step */
    struct rows_changes queued;    /* the changes of the queued save */
    struct rows_changes in_flight; /* the changes of the save in flight */
    struct store_row *list;        /* the changes in flight as an array, for the store */
    struct hash_node *removed;     /* the rows that `current` replaces or deletes, newest first */
    /* For each sender, the posts that may have been running when a node died (posts/posts_receive.c). Each hash node is
     * an allocation of its own. */
    struct hash_table exposures;
    struct rows *looked_up; /* the names that rows_note_looked_up has recorded, or NULL */
    bool incomplete;        /* the store has more rows: evicted marks, or parts unknown to this release */
    bool keys_incomplete;   /* the store may have keys that are not in memory */
    bool affects_agenda;    /* a due time may have changed since agenda_settle */
    uint32_t turns;         /* the counter by which the agenda rotates among its kinds of work */
    uint32_t due_letters;   /* the number of dead letters whose retry is requested */
    uint32_t waiting;       /* the number of fetches that rows_set_waiting has marked */
    uint32_t reservations;  /* the number of attempt rows that are reservations of posts */
    uint32_t anchored;      /* the number of rows that need the anchor */
    /* The number of marks that the last eviction kept, because they were unsaved. */
    uint32_t kept_marks;
    uint64_t expiry_ms; /* no key in the table expires earlier; keys_expire raises it */
    /* While the gate's version has this count, due work may run without waiting for the earlier saves
     * (delivery/agenda.c). 0: it always waits. */
    uint64_t ahead_version;
    uint64_t key_bytes; /* the total size of the keys in the table, names and values */
};

struct rows *rows_create(struct siphash_key key);
void rows_free(struct rows *rows);

/* ---- For the running step. rows may be NULL, except in rows_put ---- */

/* Returns the row with this part and name, or NULL. It is valid until it is evicted, or until the gate_save
 * that replaces or deletes it. */
const struct store_row *rows_find(const struct rows *rows, enum store_part part, mesh_bytes name);

/* Count and iterate over a part's rows, in no order. rows_next starts with NULL, and returns NULL at the end. No row
 * may be put during an iteration; a row may be dropped once its successor has been fetched. */
uint32_t rows_count(const struct rows *rows, enum store_part part);
const struct store_row *rows_next(const struct rows *rows, enum store_part part, const struct store_row *row);

/* Whether the process has so many rows that loading it is costly. Marks and keys do not count, because a load reads
 * only some of them. */
bool rows_are_many(const struct rows *rows);
extern uint32_t rows_many; /* the threshold of rows_are_many; tests lower it */

/* Whether the running step has put this row. It takes time in proportion to the step's changes. */
bool rows_is_of_step(const struct rows *rows, const struct store_row *row);

/* Whether a row of the table belongs to a save that has not ended yet. */
bool rows_is_unsaved(const struct store_row *row);

/* Whether this activation has written a row of the table, as opposed to loading it. */
bool rows_is_own(const struct store_row *row);

/* Inserts or replaces a row, by copy. Its value.data must not be NULL. Errors: MESH_ENOMEM. */
int rows_put(struct rows *rows, const struct store_row *row);

/* Like rows_put, for the *claim* of a fetch that this activation is sending. The row's due time matters only to other
 * activations, so it is not in rows->reminders. */
int rows_put_claim(struct rows *rows, const struct store_row *row);
bool rows_is_own_claim(const struct store_row *row);

/* Makes a loaded claim this activation's own, as if rows_put_claim had written it. Nothing is saved for that. */
void rows_adopt_claim(struct rows *rows, const struct store_row *row);

/* Marks a fetch that is due but cannot be sent yet, so that the agenda skips it; or removes the mark. The mark is only
 * in memory: it is neither saved nor rolled back. */
void rows_set_waiting(struct rows *rows, const struct store_row *row, bool is_waiting);
bool rows_is_waiting(const struct store_row *row);

/* Marks a row as having a turn in the current round of reminders (reminders.h), or removes the mark. This mark too is
 * only in memory. */
void rows_set_turn(const struct store_row *row, bool has_turn);
bool rows_has_turn(const struct store_row *row);

/* Deletes a row, if it exists. MESH_ENOMEM: the row remains. */
int rows_drop(struct rows *rows, enum store_part part, mesh_bytes name);

/* Deletes a row that is in the store but not in memory. Errors: MESH_ENOMEM. */
int rows_drop_uncached(struct rows *rows, enum store_part part, mesh_bytes name);

/* Releases the memory that a part's table no longer needs. An iteration over that part cannot continue afterwards. */
void rows_shrink(struct rows *rows, enum store_part part);

/* Evicts a part's saved rows from memory, except the one with an empty name. durable_find loads them again.
 * Each is first passed to `evicted`, unless that is NULL. */
void rows_evict(struct rows *rows, enum store_part part, store_row_fn evicted, void *context);

/* Records that this name has been looked up in the store, so that a row that is not in memory does not exist. That
 * holds until the part's next eviction, or until rows_forget_looked_up. Returns a copy of the name that is valid as
 * long; its data is NULL if out of memory. */
mesh_bytes rows_note_looked_up(struct rows *rows, enum store_part part, mesh_bytes name);
bool rows_was_looked_up(const struct rows *rows, enum store_part part, mesh_bytes name);

/* Forgets that a name has been looked up, or all names of a part if name.data is NULL. */
void rows_forget_looked_up(struct rows *rows, enum store_part part, mesh_bytes name);

/* ---- For durable.c and the gate ---- */

/* Adds a row that was loaded from the store, of any part except the state. Errors: MESH_ENOMEM. */
int rows_add_loaded(struct rows *rows, const struct store_row *row);

/* Deletes the loaded rows that an earlier release has made obsolete. These are the rows that have lost their anchor,
 * whose number is added to *orphans, and the cron reminders whose name a plain reminder has taken. rows may be NULL.
 * Errors: MESH_ENOMEM. */
int rows_drop_outdated(struct rows *rows, uint32_t *orphans);

/* Return whether the running step has changed a row, and whether the process has no rows at all. rows may be NULL. */
bool rows_are_changed(const struct rows *rows);
bool rows_are_empty(const struct rows *rows);

/* The memory of the running step's changes. rows may be NULL. */
size_t rows_changed_bytes(const struct rows *rows);

/* rows_roll_back restores the table and the step's changes to an earlier position, with the same addresses of rows.
 * rows may be NULL. */
struct rows_position rows_position_of(const struct rows *rows);
void rows_roll_back(struct rows *rows, struct rows_position to);

/* Moves the running step's changes to the queued save, with the gate's lock held. rows_release_removed follows without
 * the lock, and accepts NULL. */
void rows_end_step(struct rows *rows);
void rows_release_removed(struct rows *rows);

/* Like rows_end_step, but moves the changes of a separate table. `rows` saves them, but its own table does not get
 * them. */
void rows_queue(struct rows *rows, struct rows *changed);

/* Moves the queued changes to the save in flight. Gate's lock held. */
void rows_begin_save(struct rows *rows);

/* Returns the rows of the save in flight: first `state`, unless that is NULL, and then the last change of each name.
 * They are valid until rows_end_save. */
const struct store_row *rows_list(struct rows *rows, const struct store_row *state, uint32_t *count);
void rows_end_save(struct rows *rows);

#endif

/* The in-memory table of a durable process's rows, and its lists of unsaved changes. */
#include "actor/durable/rows.h"

#include <stdatomic.h>
#include <stddef.h>
#include <stdlib.h>

#include "actor/durable/delivery/letter_rows.h"
#include "actor/durable/delivery/reminders_order.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/container_of.h"

uint32_t rows_many = 32;

enum rows_origin { ROWS_LOADED, ROWS_OWN, ROWS_OWN_CLAIM };

struct rows_entry {
    struct store_row row;    /* must be the first member. A value.data of NULL stands for a deletion */
    _Atomic uint16_t refs;   /* held by the table and by a list of changes */
    bool is_undone : 1;      /* the row was added by changes that rows_roll_back is taking back */
    bool is_waiting : 1;     /* set by rows_set_waiting */
    bool has_turn : 1;       /* set by rows_set_turn */
    uint8_t origin;          /* enum rows_origin */
    uint32_t order;          /* the position among the changes of its save */
    struct hash_node hashed; /* the link in the table, or else in rows->removed */
    struct rows_entry *in_changes;
    uint8_t bytes[]; /* name, value and one more byte, so that an empty value has a valid pointer */
};

/* ---- Rows ---- */

static const char rows_anchor_name[] = "\0anchor";
static const uint8_t rows_anchor_value[] = {104, 2, 97, 0, 119, 3, 'n', 'i', 'l'}; /* the encoded term {0, nil} */

/* The anchor is due in the last millisecond of the year 9999. */
const struct store_row rows_anchor = {STORE_REMINDER,
                                      {rows_anchor_name, sizeof rows_anchor_name - 1},
                                      {rows_anchor_value, sizeof rows_anchor_value},
                                      UINT64_C(253402300799999)};

bool rows_is_anchor(const struct store_row *row)
{
    return row->part == STORE_REMINDER && bytes_equal(row->name, rows_anchor.name);
}

bool rows_needs_anchor(const struct store_row *row)
{
    return row->part == STORE_CRON || row->part == STORE_FETCH;
}

/* Returns the index of a part's table, or ROWS_PARTS for a part that is not kept in memory. */
static unsigned rows_table_of_part(unsigned part)
{
    if (part <= STORE_AWAKE)
        return part;
    if (part == STORE_TIE)
        return ROWS_TIES;
    return part == STORE_CRON ? STORE_REMINDER : part == STORE_FETCH ? ROWS_FETCHES : ROWS_PARTS;
}

static unsigned rows_table_of(const struct store_row *row)
{
    return rows_is_anchor(row) ? ROWS_ANCHOR : rows_table_of_part(row->part);
}

static struct rows_entry *rows_copy(const struct rows *rows, const struct store_row *row)
{
    struct rows_entry *k = malloc(sizeof *k + row->name.len + row->value.len + 1);
    if (k == NULL)
        return NULL;
    *k = (struct rows_entry){.row = *row, .hashed.hash = siphash13(rows->key, row->name.data, row->name.len)};
    atomic_init(&k->refs, 1);
    bytes_put(k->bytes, row->name.data, row->name.len);
    bytes_put(k->bytes + row->name.len, row->value.data, row->value.len);
    k->row.name.data = k->bytes;
    if (row->value.data != NULL)
        k->row.value.data = k->bytes + row->name.len;
    return k;
}

static void rows_release(struct rows_entry *k)
{
    if (atomic_fetch_sub_explicit(&k->refs, 1, memory_order_acq_rel) == 1)
        free(k);
}

/* ---- The table ---- */

/* Continues a search for a name at the node n, which may be NULL. */
static struct rows_entry *rows_search(struct hash_node *n, mesh_bytes name)
{
    for (; n != NULL; n = hash_table_find_next(n)) {
        struct rows_entry *k = container_of(n, struct rows_entry, hashed);
        if (bytes_equal(k->row.name, name))
            return k;
    }
    return NULL;
}

static struct rows_entry *rows_lookup(const struct rows *rows, enum store_part part, mesh_bytes name)
{
    const unsigned table = rows_table_of(&(struct store_row){.part = (uint8_t)part, .name = name});
    if (rows == NULL || table == ROWS_PARTS || rows->table[table].count == 0)
        return NULL;
    return rows_search(hash_table_find(&rows->table[table], siphash13(rows->key, name.data, name.len)), name);
}

/* Whether a row is in rows->reminders. */
static bool rows_is_ordered(const struct rows_entry *k)
{
    return k->row.part == STORE_FETCH ? k->origin != ROWS_OWN_CLAIM : rows_table_of(&k->row) == STORE_REMINDER;
}

static bool rows_is_due_letter(const struct store_row *row)
{
    return row->part == STORE_DEAD_LETTER && row->due_ms != 0;
}

static bool rows_expires_first(const struct rows *rows, const struct store_row *row)
{
    return row->part == STORE_KEY && row->due_ms != 0 && row->due_ms < rows->expiry_ms;
}

/* Whether a new row may change the process's next due time. A deletion causes a needless wake-up at most. */
static bool rows_affects_agenda(const struct rows *rows, const struct rows_entry *k)
{
    if (k->row.part == STORE_ATTEMPT)
        return rows->reminders.count > 0 || rows->due_letters > 0;
    return rows_is_ordered(k) || rows_is_due_letter(&k->row) || rows_expires_first(rows, &k->row);
}

static uint64_t rows_key_bytes(const struct store_row *row)
{
    return row->part == STORE_KEY ? row->name.len + row->value.len : 0;
}

/* Takes a row out of the table. The caller gets the table's reference. */
static void rows_unlink(struct rows *rows, struct rows_entry *k)
{
    hash_table_remove(&rows->table[rows_table_of(&k->row)], &k->hashed);
    rows->anchored -= rows_needs_anchor(&k->row);
    if (rows_is_ordered(k))
        reminders_order_remove(&rows->reminders, &k->row);
    rows->key_bytes -= rows_key_bytes(&k->row);
    rows->reservations -= letter_is_reservation(&k->row);
    rows->due_letters -= rows_is_due_letter(&k->row);
    rows->waiting -= k->is_waiting;
}

/* Removes a row that the running step has replaced or deleted, and keeps it for a rollback. */
static void rows_remove(struct rows *rows, struct rows_entry *k)
{
    rows_unlink(rows, k);
    k->hashed.next = rows->removed;
    rows->removed = &k->hashed;
}

/* Removes a row from memory, but not from the store. */
static void rows_uncache(struct rows *rows, struct rows_entry *k)
{
    rows_unlink(rows, k);
    rows_release(k);
}

/* Completes the insertion of a row that is in its hash table. */
static void rows_index(struct rows *rows, struct rows_entry *k)
{
    rows->anchored += rows_needs_anchor(&k->row);
    if (rows_is_ordered(k))
        reminders_order_add(&rows->reminders, &k->row);
    rows->key_bytes += rows_key_bytes(&k->row);
    rows->reservations += letter_is_reservation(&k->row);
    rows->due_letters += rows_is_due_letter(&k->row);
    rows->waiting += k->is_waiting;
    if (k->origin == ROWS_OWN && rows_affects_agenda(rows, k))
        rows->affects_agenda = true;
    if (rows_expires_first(rows, &k->row))
        rows->expiry_ms = k->row.due_ms;
}

/* Adds a copy of a row, even if its name exists. Returns NULL if out of memory. */
static struct rows_entry *rows_add(struct rows *rows, const struct store_row *row, enum rows_origin origin)
{
    struct rows_entry *k = rows_copy(rows, row);
    if (k == NULL || !hash_table_add(&rows->table[rows_table_of(row)], &k->hashed)) {
        free(k);
        return NULL;
    }
    k->origin = (uint8_t)origin;
    rows_index(rows, k);
    return k;
}

int rows_add_loaded(struct rows *rows, const struct store_row *row)
{
    if (rows_table_of(row) < ROWS_PARTS)
        return rows_add(rows, row, ROWS_LOADED) != NULL ? MESH_OK : MESH_ENOMEM;
    if (row->part == STORE_MORE_KEYS)
        rows->keys_incomplete = true;
    else if (row->part != STORE_GENERATION) /* a generation is deleted with the state, so it is not an extra row */
        rows->incomplete = true;
    return MESH_OK;
}

void rows_shrink(struct rows *rows, enum store_part part)
{
    hash_table_shrink(&rows->table[rows_table_of_part(part)]);
}

const struct store_row *rows_find(const struct rows *rows, enum store_part part, mesh_bytes name)
{
    const struct rows_entry *k = rows_lookup(rows, part, name);
    return k != NULL ? &k->row : NULL;
}

uint32_t rows_count(const struct rows *rows, enum store_part part)
{
    const unsigned table = rows_table_of_part(part);
    return rows != NULL && table < ROWS_PARTS ? rows->table[table].count : 0;
}

bool rows_are_many(const struct rows *rows)
{
    const uint32_t messages = rows_count(rows, STORE_POST) + rows_count(rows, STORE_REMINDER);
    return messages + rows_count(rows, STORE_ATTEMPT) + rows_count(rows, STORE_DEAD_LETTER) >= rows_many;
}

const struct store_row *rows_next(const struct rows *rows, enum store_part part, const struct store_row *row)
{
    if (rows_count(rows, part) == 0)
        return NULL;
    const struct hash_node *n =
        hash_table_iterate(&rows->table[rows_table_of_part(part)],
                           row != NULL ? &container_of(row, struct rows_entry, row)->hashed : NULL);
    return n != NULL ? &container_of(n, struct rows_entry, hashed)->row : NULL;
}

/* ---- Changes ---- */

static void rows_clear(struct rows_changes *changes)
{
    *changes = (struct rows_changes){.last = &changes->first};
}

static size_t rows_entry_bytes(const struct rows_entry *k)
{
    return sizeof *k + k->row.name.len + k->row.value.len;
}

static void rows_append(struct rows_changes *changes, struct rows_entry *k)
{
    k->in_changes = NULL;
    *changes->last = k;
    changes->last = &k->in_changes;
    changes->bytes += rows_entry_bytes(k);
}

static void rows_move(struct rows_changes *to, struct rows_changes *from)
{
    if (from->first == NULL)
        return;
    *to->last = from->first;
    to->last = from->last;
    rows_clear(from);
}

static void rows_release_all(struct rows_changes *changes)
{
    for (struct rows_entry *next, *k = changes->first; k != NULL; k = next) {
        next = k->in_changes;
        rows_release(k);
    }
    rows_clear(changes);
}

int rows_drop_uncached(struct rows *rows, enum store_part part, mesh_bytes name)
{
    struct rows_entry *deletion = rows_copy(rows, &(struct store_row){.part = (uint8_t)part, .name = name});
    if (deletion == NULL)
        return MESH_ENOMEM;
    rows_append(&rows->current, deletion);
    return MESH_OK;
}

/* Deletes a row as a change of the running step. Does nothing if k is NULL. */
static int rows_delete(struct rows *rows, struct rows_entry *k)
{
    const int rc = k != NULL ? rows_drop_uncached(rows, k->row.part, k->row.name) : MESH_OK;
    if (k != NULL && rc == MESH_OK)
        rows_remove(rows, k);
    return rc;
}

/* Deletes the anchor once no row needs it. Without memory the anchor stays, which is harmless. */
static void rows_drop_unused_anchor(struct rows *rows)
{
    if (rows->anchored == 0 && rows->table[ROWS_ANCHOR].count > 0)
        (void)rows_delete(rows, rows_lookup(rows, rows_anchor.part, rows_anchor.name));
}

static int rows_replace(struct rows *rows, const struct store_row *row, enum rows_origin origin)
{
    struct rows_entry *old = rows_lookup(rows, row->part, row->name);
    struct rows_entry *k = rows_add(rows, row, origin);
    if (k == NULL)
        return MESH_ENOMEM;
    if (old != NULL && old->row.part != row->part && rows_drop_uncached(rows, old->row.part, row->name) != MESH_OK) {
        rows_uncache(rows, k);
        return MESH_ENOMEM;
    }
    if (old != NULL)
        rows_remove(rows, old);
    atomic_fetch_add_explicit(&k->refs, 1, memory_order_relaxed);
    rows_append(&rows->current, k);
    return MESH_OK;
}

static int rows_put_as(struct rows *rows, const struct store_row *row, enum rows_origin origin)
{
    if (row->part == STORE_POST)
        rows_shrink(rows, STORE_POST); /* a backlog of posts may have left the table large */
    const bool lacks_anchor = rows_needs_anchor(row) && rows->table[ROWS_ANCHOR].count == 0;
    int rc = lacks_anchor ? rows_replace(rows, &rows_anchor, ROWS_OWN) : MESH_OK;
    if (rc == MESH_OK)
        rc = rows_replace(rows, row, origin);
    rows_drop_unused_anchor(rows);
    return rc;
}

int rows_put(struct rows *rows, const struct store_row *row)
{
    return rows_put_as(rows, row, ROWS_OWN);
}

int rows_put_claim(struct rows *rows, const struct store_row *row)
{
    return rows_put_as(rows, row, ROWS_OWN_CLAIM);
}

void rows_adopt_claim(struct rows *rows, const struct store_row *row)
{
    reminders_order_remove(&rows->reminders, row);
    container_of(row, struct rows_entry, row)->origin = ROWS_OWN_CLAIM;
}

void rows_set_waiting(struct rows *rows, const struct store_row *row, bool is_waiting)
{
    struct rows_entry *k = container_of(row, struct rows_entry, row);
    rows->waiting += (uint32_t)is_waiting - k->is_waiting;
    rows->affects_agenda = true;
    k->is_waiting = is_waiting;
}

bool rows_is_waiting(const struct store_row *row)
{
    return ((const struct rows_entry *)row)->is_waiting;
}

void rows_set_turn(const struct store_row *row, bool has_turn)
{
    container_of(row, struct rows_entry, row)->has_turn = has_turn;
}

bool rows_has_turn(const struct store_row *row)
{
    return ((const struct rows_entry *)row)->has_turn;
}

int rows_drop(struct rows *rows, enum store_part part, mesh_bytes name)
{
    struct rows_entry *k = rows_lookup(rows, part, name);
    if (k == NULL)
        return MESH_OK;
    const int rc = rows_delete(rows, k);
    rows_drop_unused_anchor(rows);
    return rc;
}

/* Whether a loaded row has the name of another in its table. */
static bool rows_has_namesake(const struct rows *rows, struct rows_entry *k)
{
    return rows_lookup(rows, k->row.part, k->row.name) != k ||
           rows_search(hash_table_find_next(&k->hashed), k->row.name) != NULL;
}

int rows_drop_outdated(struct rows *rows, uint32_t *orphans)
{
    static const enum store_part parts[] = {STORE_REMINDER, STORE_FETCH};
    if (rows == NULL)
        return MESH_OK;
    const bool has_anchor = rows->table[ROWS_ANCHOR].count > 0;
    int rc = MESH_OK;
    for (size_t i = 0; i < sizeof parts / sizeof *parts && rows->anchored > 0; i++)
        for (const struct store_row *row, *next = rows_next(rows, parts[i], NULL);
             rc == MESH_OK && (row = next) != NULL;) {
            struct rows_entry *k = container_of(row, struct rows_entry, row);
            next = rows_next(rows, parts[i], row);
            if (!rows_needs_anchor(row) || (has_anchor && !rows_has_namesake(rows, k)))
                continue;
            *orphans += !has_anchor;
            rc = rows_delete(rows, k);
        }
    rows_drop_unused_anchor(rows);
    return rc;
}

void rows_evict(struct rows *rows, enum store_part part, store_row_fn evicted, void *context)
{
    for (struct hash_node *next, *n = hash_table_iterate(&rows->table[part], NULL); n != NULL; n = next) {
        struct rows_entry *k = container_of(n, struct rows_entry, hashed);
        next = hash_table_iterate(&rows->table[part], n);
        /* Acquire: pairs with rows_release by the store's thread, which is done with the row. */
        if (k->row.name.len == 0 || atomic_load_explicit(&k->refs, memory_order_acquire) > 1)
            continue;
        if (evicted != NULL)
            evicted(context, &k->row);
        rows_uncache(rows, k);
        *(part == STORE_KEY ? &rows->keys_incomplete : &rows->incomplete) = true;
    }
    rows_shrink(rows, part);
    rows_forget_looked_up(rows, part, (mesh_bytes){0});
}

mesh_bytes rows_note_looked_up(struct rows *rows, enum store_part part, mesh_bytes name)
{
    if (rows->looked_up == NULL)
        rows->looked_up = rows_create(rows->key);
    const struct rows_entry *k =
        rows_add(rows->looked_up, &(struct store_row){.part = (uint8_t)part, .name = name}, ROWS_LOADED);
    return k != NULL ? k->row.name : (mesh_bytes){0};
}

bool rows_was_looked_up(const struct rows *rows, enum store_part part, mesh_bytes name)
{
    return rows_lookup(rows->looked_up, part, name) != NULL;
}

void rows_forget_looked_up(struct rows *rows, enum store_part part, mesh_bytes name)
{
    struct rows_entry *k = name.data != NULL ? rows_lookup(rows->looked_up, part, name) : NULL;
    if (k != NULL)
        rows_uncache(rows->looked_up, k);
    else if (name.data == NULL && rows->looked_up != NULL)
        rows_evict(rows->looked_up, part, NULL, NULL);
}

bool rows_is_of_step(const struct rows *rows, const struct store_row *row)
{
    const struct rows_entry *e = rows->current.first;
    while (e != NULL && &e->row != row)
        e = e->in_changes;
    return e != NULL;
}

/* Acquire: pairs with rows_release. If the save was refused, the gate has recorded that before the release. */
bool rows_is_unsaved(const struct store_row *row)
{
    return atomic_load_explicit(&((const struct rows_entry *)row)->refs, memory_order_acquire) > 1;
}

bool rows_is_own(const struct store_row *row)
{
    return ((const struct rows_entry *)row)->origin != ROWS_LOADED;
}

bool rows_is_own_claim(const struct store_row *row)
{
    return ((const struct rows_entry *)row)->origin == ROWS_OWN_CLAIM;
}

bool rows_are_changed(const struct rows *rows)
{
    return rows != NULL && rows->current.first != NULL;
}

size_t rows_changed_bytes(const struct rows *rows)
{
    return rows != NULL ? rows->current.bytes : 0;
}

bool rows_are_empty(const struct rows *rows)
{
    for (int part = 0; rows != NULL && part < ROWS_PARTS; part++)
        if (rows->table[part].count > 0)
            return false;
    return rows == NULL || (!rows->incomplete && !rows->keys_incomplete);
}

/* ---- Rolling back ---- */

static struct rows_entry *rows_pop_removed(struct rows *rows)
{
    struct hash_node *newest = rows->removed;
    rows->removed = newest->next;
    return container_of(newest, struct rows_entry, hashed);
}

struct rows_position rows_position_of(const struct rows *rows)
{
    return rows_are_changed(rows) ? (struct rows_position){rows->current.last, rows->removed}
                                  : (struct rows_position){0};
}

void rows_roll_back(struct rows *rows, struct rows_position to)
{
    if (rows == NULL)
        return;
    rows->current.last = to.changes != NULL ? to.changes : &rows->current.first;
    struct rows_changes undone = {.first = *rows->current.last};
    *rows->current.last = NULL;
    for (struct rows_entry *k = undone.first; k != NULL; k = k->in_changes) {
        k->is_undone = true;
        rows->current.bytes -= rows_entry_bytes(k);
        if (rows_lookup(rows, k->row.part, k->row.name) != k)
            continue;
        rows_unlink(rows, k);
        /* Drop the table's reference. The list of changes still holds one. */
        atomic_fetch_sub_explicit(&k->refs, 1, memory_order_relaxed);
        if (k->row.part == STORE_KEY && k->row.due_ms == rows->expiry_ms && rows_count(rows, STORE_KEY) == 0)
            rows->expiry_ms = UINT64_MAX; /* the next key must schedule its expiry again */
    }
    while (rows->removed != to.removed) {
        struct rows_entry *k = rows_pop_removed(rows);
        if (k->is_undone) {
            rows_release(k);
            continue;
        }
        hash_table_must_add(&rows->table[rows_table_of(&k->row)], &k->hashed);
        rows_index(rows, k);
    }
    rows_release_all(&undone);
}

void rows_release_removed(struct rows *rows)
{
    while (rows != NULL && rows->removed != NULL)
        rows_release(rows_pop_removed(rows));
}

/* ---- Saving ---- */

void rows_end_step(struct rows *rows)
{
    rows_move(&rows->queued, &rows->current);
}

void rows_queue(struct rows *rows, struct rows *changed)
{
    rows_move(&rows->queued, &changed->current);
}

void rows_begin_save(struct rows *rows)
{
    rows_move(&rows->in_flight, &rows->queued);
}

static int rows_compare(const void *a, const void *b)
{
    const struct rows_entry *x = *(struct rows_entry *const *)a, *y = *(struct rows_entry *const *)b;
    const int names = store_compare_rows(&x->row, &y->row);
    return names != 0 ? names : x->order < y->order ? -1 : 1;
}

const struct store_row *rows_list(struct rows *rows, const struct store_row *state, uint32_t *count)
{
    uint32_t changes = 0, end = 0;
    for (struct rows_entry *k = rows->in_flight.first; k != NULL; k = k->in_changes)
        k->order = changes++;
    rows->list = must_calloc(changes + 1, sizeof *rows->list + sizeof(struct rows_entry *));
    struct rows_entry **sorted = (void *)(rows->list + changes + 1);
    for (struct rows_entry *k = rows->in_flight.first; k != NULL; k = k->in_changes)
        sorted[k->order] = k;
    if (changes > 1)
        qsort(sorted, changes, sizeof(struct rows_entry *), rows_compare);
    if (state != NULL)
        rows->list[end++] = *state;
    for (uint32_t i = 0; i < changes; i++) /* the last change of a name wins */
        if (i + 1 == changes || store_compare_rows(&sorted[i]->row, &sorted[i + 1]->row) != 0)
            rows->list[end++] = sorted[i]->row;
    *count = end;
    return rows->list;
}

void rows_end_save(struct rows *rows)
{
    rows_release_all(&rows->in_flight);
    free(rows->list);
    rows->list = NULL;
}

/* ---- Creation ---- */

struct rows *rows_create(struct siphash_key key)
{
    struct rows *rows = must_calloc(1, sizeof *rows);
    rows->key = key;
    rows->expiry_ms = UINT64_MAX;
    rows_clear(&rows->current);
    rows_clear(&rows->queued);
    rows_clear(&rows->in_flight);
    return rows;
}

static void rows_release_node(struct hash_node *node)
{
    rows_release(container_of(node, struct rows_entry, hashed));
}

static void rows_free_node(struct hash_node *node)
{
    free(node);
}

void rows_free(struct rows *rows)
{
    if (rows == NULL)
        return;
    for (int part = 0; part < ROWS_PARTS; part++)
        hash_table_fini(&rows->table[part], rows_release_node);
    reminders_order_fini(&rows->reminders);
    hash_table_fini(&rows->exposures, rows_free_node);
    rows_free(rows->looked_up);
    rows_release_removed(rows);
    rows_release_all(&rows->current);
    rows_release_all(&rows->queued);
    rows_end_save(rows);
    free(rows);
}

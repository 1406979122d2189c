/* Rows beside the state: see rows.h. */
#include "durable/rows.h"

#include <stdatomic.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"

enum { ROWS_FIRST = 4 };

struct kept_row {
    struct store_row row;  /* first. value.data NULL: this says that it goes */
    _Atomic uint32_t refs; /* the table, and a list of changes */
    uint32_t order;        /* in its save */
    uint64_t hash;
    struct kept_row *in_chain, *in_changes;
    uint8_t bytes[]; /* name, value, and a byte more: an empty value has data, too */
};

/* ---- Rows ---- */

static struct kept_row *rows_copy(const struct rows *rows, const struct store_row *row)
{
    struct kept_row *k = malloc(sizeof *k + row->name.len + row->value.len + 1);
    if (k == NULL)
        return NULL;
    *k = (struct kept_row){.row = *row, .hash = siphash13(rows->key, row->name.data, row->name.len)};
    atomic_init(&k->refs, 1);
    if (row->name.len > 0)
        memcpy(k->bytes, row->name.data, row->name.len);
    if (row->value.len > 0)
        memcpy(k->bytes + row->name.len, row->value.data, row->value.len);
    k->row.name.data = k->bytes;
    if (row->value.data != NULL)
        k->row.value.data = k->bytes + row->name.len;
    return k;
}

static void rows_release(struct kept_row *k)
{
    if (atomic_fetch_sub_explicit(&k->refs, 1, memory_order_acq_rel) == 1)
        free(k);
}

static int rows_compare_names(const struct kept_row *a, const struct kept_row *b)
{
    if (a->row.part != b->row.part)
        return a->row.part < b->row.part ? -1 : 1;
    if (a->row.name.len != b->row.name.len)
        return a->row.name.len < b->row.name.len ? -1 : 1;
    return memcmp(a->row.name.data, b->row.name.data, a->row.name.len);
}

/* ---- The table ---- */

static struct kept_row **rows_chain(const struct rows_table *t, uint64_t hash)
{
    return &t->chains[hash & (t->room - 1)];
}

/* An empty name may have no data. */
static bool rows_is_named(const struct kept_row *k, mesh_bytes name)
{
    return k->row.name.len == name.len && (name.len == 0 || memcmp(k->bytes, name.data, name.len) == 0);
}

/* Where the pointer to a row is, or to the end of its chain; NULL: the part has none. */
static struct kept_row **rows_place(const struct rows *rows, enum store_part part, mesh_bytes name)
{
    const struct rows_table *t = &rows->table[part];
    if (t->room == 0)
        return NULL;
    struct kept_row **at = rows_chain(t, siphash13(rows->key, name.data, name.len));
    while (*at != NULL && !rows_is_named(*at, name))
        at = &(*at)->in_chain;
    return at;
}

static int rows_grow(struct rows_table *t)
{
    const uint32_t room = t->room == 0 ? ROWS_FIRST : 2 * t->room;
    struct kept_row **chains = calloc(room, sizeof *chains);
    if (chains == NULL)
        return MESH_ENOMEM;
    const struct rows_table old = *t;
    t->chains = chains;
    t->room = room;
    for (uint32_t i = 0; i < old.room; i++)
        for (struct kept_row *next, *k = old.chains[i]; k != NULL; k = next) {
            next = k->in_chain;
            struct kept_row **chain = rows_chain(t, k->hash);
            k->in_chain = *chain;
            *chain = k;
        }
    free(old.chains);
    return MESH_OK;
}

/* Takes the row in a place out of the table. */
static void rows_take_out(struct rows_table *t, struct kept_row **place)
{
    struct kept_row *k = *place;
    *place = k->in_chain;
    t->count--;
    rows_release(k);
}

/* Adds a copy of a row, in front of one that has its name. NULL: there is no memory. */
static struct kept_row *rows_add(struct rows *rows, const struct store_row *row)
{
    struct rows_table *t = &rows->table[row->part];
    struct kept_row *k = t->count < t->room || rows_grow(t) == MESH_OK ? rows_copy(rows, row) : NULL;
    if (k == NULL)
        return NULL;
    struct kept_row **chain = rows_chain(t, k->hash);
    k->in_chain = *chain;
    *chain = k;
    t->count++;
    return k;
}

int rows_loaded(struct rows *rows, const struct store_row *row)
{
    if (row->part >= ROWS_PARTS) {
        rows->others = true;
        return MESH_OK;
    }
    return rows_add(rows, row) != NULL ? MESH_OK : MESH_ENOMEM;
}

const struct store_row *rows_find(const struct rows *rows, enum store_part part, mesh_bytes name)
{
    struct kept_row **place = rows != NULL ? rows_place(rows, part, name) : NULL;
    return place != NULL && *place != NULL ? &(*place)->row : NULL;
}

uint32_t rows_count(const struct rows *rows, enum store_part part)
{
    return rows != NULL ? rows->table[part].count : 0;
}

const struct store_row *rows_next(const struct rows *rows, enum store_part part, const struct store_row *row)
{
    const struct kept_row *k = (const struct kept_row *)row;
    if (rows_count(rows, part) == 0)
        return NULL;
    if (k != NULL && k->in_chain != NULL)
        return &k->in_chain->row;
    const struct rows_table *t = &rows->table[part];
    uint32_t i = k != NULL ? (uint32_t)(k->hash & (t->room - 1)) + 1 : 0;
    while (i < t->room && t->chains[i] == NULL)
        i++;
    return i < t->room ? &t->chains[i]->row : NULL;
}

/* ---- Changes ---- */

static void rows_clear(struct rows_changes *changes)
{
    *changes = (struct rows_changes){.last = &changes->first};
}

static void rows_append(struct rows_changes *changes, struct kept_row *k)
{
    k->in_changes = NULL;
    *changes->last = k;
    changes->last = &k->in_changes;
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
    for (struct kept_row *next, *k = changes->first; k != NULL; k = next) {
        next = k->in_changes;
        rows_release(k);
    }
    rows_clear(changes);
}

int rows_put(struct rows *rows, const struct store_row *row)
{
    struct kept_row **place = rows_place(rows, row->part, row->name);
    const struct kept_row *old = place != NULL ? *place : NULL;
    struct kept_row *k = rows_add(rows, row);
    if (k == NULL)
        return MESH_ENOMEM;
    if (old != NULL) {
        for (place = &k->in_chain; *place != old;)
            place = &(*place)->in_chain;
        rows_take_out(&rows->table[row->part], place);
    }
    atomic_fetch_add_explicit(&k->refs, 1, memory_order_relaxed);
    rows_append(&rows->open, k);
    return MESH_OK;
}

int rows_drop(struct rows *rows, enum store_part part, mesh_bytes name)
{
    struct kept_row **place = rows != NULL ? rows_place(rows, part, name) : NULL;
    if (place == NULL || *place == NULL)
        return MESH_OK;
    struct kept_row *gone = rows_copy(rows, &(struct store_row){.part = (uint8_t)part, .name = name});
    if (gone == NULL)
        return MESH_ENOMEM;
    rows_take_out(&rows->table[part], place);
    rows_append(&rows->open, gone);
    return MESH_OK;
}

void rows_thin(struct rows *rows, enum store_part part)
{
    struct rows_table *t = &rows->table[part];
    for (uint32_t i = 0; i < t->room; i++)
        for (struct kept_row **place = &t->chains[i], *k = *place; k != NULL; k = *place) {
            /* Acquire: pairs with rows_release by the store's thread, which is done with the row. */
            if (k->row.name.len > 0 && atomic_load_explicit(&k->refs, memory_order_acquire) == 1) {
                rows_take_out(t, place);
                rows->others = true;
            } else {
                place = &k->in_chain;
            }
        }
}

bool rows_are_changed(const struct rows *rows)
{
    return rows != NULL && rows->open.first != NULL;
}

bool rows_are_none(const struct rows *rows)
{
    for (int part = 0; rows != NULL && part < ROWS_PARTS; part++)
        if (rows->table[part].count > 0)
            return false;
    return rows == NULL || !rows->others;
}

/* ---- Saving ---- */

void rows_end_step(struct rows *rows)
{
    rows_move(&rows->next, &rows->open);
}

void rows_begin_save(struct rows *rows)
{
    rows_move(&rows->sent, &rows->next);
}

static int rows_compare(const void *a, const void *b)
{
    const struct kept_row *x = *(struct kept_row *const *)a, *y = *(struct kept_row *const *)b;
    const int names = rows_compare_names(x, y);
    return names != 0 ? names : x->order < y->order ? -1 : 1;
}

const struct store_row *rows_list(struct rows *rows, const struct store_row *state, uint32_t *count)
{
    uint32_t changes = 0, end = 0;
    for (struct kept_row *k = rows->sent.first; k != NULL; k = k->in_changes)
        k->order = changes++;
    struct kept_row **sorted = must_calloc(changes + 1, sizeof(struct kept_row *));
    rows->list = must_calloc(changes + 1, sizeof *rows->list);
    for (struct kept_row *k = rows->sent.first; k != NULL; k = k->in_changes)
        sorted[k->order] = k;
    if (changes > 1)
        qsort(sorted, changes, sizeof(struct kept_row *), rows_compare);
    if (state != NULL)
        rows->list[end++] = *state;
    for (uint32_t i = 0; i < changes; i++) /* the last one of a name counts */
        if (i + 1 == changes || rows_compare_names(sorted[i], sorted[i + 1]) != 0)
            rows->list[end++] = sorted[i]->row;
    free((void *)sorted);
    *count = end;
    return rows->list;
}

void rows_end_save(struct rows *rows)
{
    rows_release_all(&rows->sent);
    free(rows->list);
    rows->list = NULL;
}

/* ---- Life ---- */

struct rows *rows_create(struct siphash_key key)
{
    struct rows *rows = must_calloc(1, sizeof *rows);
    rows->key = key;
    rows_clear(&rows->open);
    rows_clear(&rows->next);
    rows_clear(&rows->sent);
    return rows;
}

void rows_free(struct rows *rows)
{
    if (rows == NULL)
        return;
    for (int part = 0; part < ROWS_PARTS; part++) {
        struct rows_table *t = &rows->table[part];
        for (uint32_t i = 0; i < t->room; i++)
            while (t->chains[i] != NULL)
                rows_take_out(t, &t->chains[i]);
        free(t->chains);
    }
    rows_release_all(&rows->open);
    rows_release_all(&rows->next);
    rows_end_save(rows);
    free(rows);
}

/* The table of pieces, their scopes, and the queue of abandoned ones: see pieces.h.
 *
 * The small pieces of a series are cut from *batches*, which double in size up to a limit. A batch is freed with its
 * last piece, so that limit bounds the memory that one piece keeps. Any other piece is alone in its batch. */
#include "base/term/fields/pieces.h"

#include <assert.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>

#include "base/util/alloc.h"
#include "base/util/container_of.h"
#include "base/util/hash_table.h"
#include "base/util/hot_path.h"
#include "base/util/minmax.h"
#include "base/util/threads/lock.h"

enum {
    PIECES_ABANDONED_BYTES = 1 << 20,
    PIECES_BATCH_COUNT = 64,
    PIECES_SMALL_BYTES = 256,
    PIECES_ALIGN = _Alignof(max_align_t),
    PIECES_RECENT = 64 /* how many pieces are searched for the list that contains another list */
};

struct piece {
    struct hash_node hashed; /* the node in the table, with the hash of the piece's address; must be the first field */
    struct list link;        /* the link in a scope or in the queue of abandoned pieces, if the piece is in either */
    /* The piece's address. It is NULL while only a struct refers to the piece, so that a leak checker can find a
     * leak. */
    void *value;
    uintptr_t hidden; /* the bitwise complement of the address, which hides it from a leak checker */
    size_t size;
    struct pieces_batch *batch;
    uintptr_t owner, root; /* the bitwise complements of the owner and the root of the piece's place */
    uint64_t serial;       /* distinguishes the piece from a later one at the same address */
    struct piece *earlier; /* the list's previous memory, which has left the table and ends with this piece */
    struct {
        /* The piece from which a copy of a list has taken its elements; serial is 0 if there is none. */
        uint64_t hash, serial;
    } source;
    bool is_local, is_left, is_abandoned;
    uint8_t copies; /* the number of lists that have this piece as their source, counted only up to 2 */
};

/* A batch of pieces. Their values lie in a separate allocation, whose address is hidden like that of a piece. */
struct pieces_batch {
    /* The number of pieces that are not freed yet. Each decrement has release and acquire order, so all uses of the
     * pieces precede the free. */
    _Atomic size_t live;
    size_t count, capacity;
    size_t used, size; /* the used and the total bytes of the values' allocation */
    uintptr_t hidden;  /* the bitwise complement of that allocation's address */
    struct piece pieces[];
};

static struct {
    struct spin lock; /* a leaf lock, which guards these fields, all pieces in the table, and all scopes */
    struct hash_table table;
    uint64_t serial;
    struct list abandoned; /* the queue of abandoned pieces, oldest first */
    size_t abandoned_bytes;
    /* The result of pieces_measure_left. It is relaxed, since it is read without the lock only for a warning. */
    _Atomic size_t left_bytes;
} pieces_all = {.abandoned = {&pieces_all.abandoned, &pieces_all.abandoned}};

/* ---- With the lock held ---- */

static struct piece *pieces_find(uint64_t hash)
{
    return (struct piece *)hash_table_find(&pieces_all.table, hash);
}

static struct piece *pieces_first(struct list *list)
{
    return list_is_empty(list) ? NULL : container_of(list->next, struct piece, link);
}

static size_t pieces_cost(const struct piece *piece)
{
    return sizeof *piece + piece->size;
}

/* Removes a piece from its list, and subtracts it from the totals of left and abandoned bytes. */
static ON_PATH void pieces_unlink(struct piece *piece)
{
    if (__builtin_expect(piece->is_left, 0))
        atomic_fetch_sub_explicit(&pieces_all.left_bytes, pieces_cost(piece), memory_order_relaxed);
    if (__builtin_expect(piece->is_abandoned, 0))
        pieces_all.abandoned_bytes -= pieces_cost(piece);
    piece->is_left = piece->is_abandoned = false;
    piece->value = NULL;
    list_remove(&piece->link);
}

/* Appends a piece that is in no list to `list`, unless that is NULL. */
static ON_PATH void pieces_link(struct piece *piece, struct list *list)
{
    if (list == NULL)
        return;
    piece->value = (void *)~piece->hidden;
    list_append(list, &piece->link);
}

/* Moves a piece to the end of `list`. If that is NULL, it only removes the piece from its current list. */
static void pieces_relink(struct piece *piece, struct list *list)
{
    pieces_unlink(piece);
    piece->is_abandoned = list == &pieces_all.abandoned;
    pieces_all.abandoned_bytes += piece->is_abandoned ? pieces_cost(piece) : 0;
    pieces_link(piece, list);
}

/* Removes a piece from the table, and abandons its source. A source that several lists have copied is evidently in use,
 * and is not abandoned. */
static ON_PATH void pieces_remove(struct piece *piece)
{
    struct piece *source = piece->source.serial != 0 ? pieces_find(piece->source.hash) : NULL;
    if (source != NULL && source->serial == piece->source.serial && source->copies == 1)
        pieces_relink(source, &pieces_all.abandoned);
    pieces_unlink(piece);
    hash_table_remove(&pieces_all.table, &piece->hashed);
}

/* Removes a piece from the table, and prepends it to `chain`, a list to be freed that is linked through `earlier`.
 * Returns the new chain. */
static ON_PATH struct piece *pieces_collect(struct piece *piece, struct piece *chain)
{
    struct piece *last = piece;
    pieces_remove(piece);
    while (last->earlier != NULL)
        last = last->earlier;
    last->earlier = chain;
    return piece;
}

/* Adds to `chain` each abandoned piece after which more than PIECES_ABANDONED_BYTES have been abandoned. */
static struct piece *pieces_collect_expired(struct piece *chain)
{
    for (struct piece *oldest; (oldest = pieces_first(&pieces_all.abandoned)) != NULL &&
                               pieces_all.abandoned_bytes - pieces_cost(oldest) > PIECES_ABANDONED_BYTES;)
        chain = pieces_collect(oldest, chain);
    return chain;
}

/* ---- Pieces ---- */

void pieces_free(struct piece *piece)
{
    while (piece != NULL) {
        struct pieces_batch *batch = piece->batch;
        size_t count = 0;
        for (; piece != NULL && piece->batch == batch; piece = piece->earlier)
            count++;
        if (atomic_fetch_sub_explicit(&batch->live, count, memory_order_acq_rel) == count) {
            free((void *)~batch->hidden);
            free(batch);
        }
    }
}

/* Allocates a batch with room for `capacity` pieces of this size. */
static struct pieces_batch *pieces_create_batch(size_t capacity, size_t size)
{
    struct pieces_batch *batch = must_malloc(sizeof *batch + capacity * sizeof *batch->pieces);
    *batch = (struct pieces_batch){
        .capacity = capacity, .size = capacity * size, .hidden = ~(uintptr_t)must_malloc(capacity * size)};
    return batch;
}

static ON_PATH void *pieces_cut(struct pieces_batch *batch, size_t size, const struct pieces_place *place)
{
    assert(size > 0 && size <= batch->size - batch->used && batch->count < batch->capacity);
    void *value = (void *)(~batch->hidden + batch->used);
    batch->pieces[batch->count++] = (struct piece){.hashed.hash = hash_table_hash_address(value),
                                                   .hidden = ~(uintptr_t)value,
                                                   .size = size,
                                                   .batch = batch,
                                                   .owner = ~(uintptr_t)place->owner,
                                                   .root = ~(uintptr_t)place->root,
                                                   .is_local = place->is_local};
    batch->used += size;
    return value;
}

/* Adds the pieces of a batch to the table, and to the scope unless that is NULL. */
static void pieces_close_batch(struct pieces_batch *batch, struct list *scope)
{
    atomic_store_explicit(&batch->live, batch->count, memory_order_relaxed); /* the lock publishes it */
    spin_lock(&pieces_all.lock);
    for (struct piece *piece = batch->pieces; piece < batch->pieces + batch->count; piece++) {
        piece->serial = ++pieces_all.serial;
        hash_table_must_add(&pieces_all.table, &piece->hashed);
        pieces_link(piece, scope);
    }
    spin_unlock(&pieces_all.lock);
}

void *pieces_allocate(size_t size, struct pieces_place place)
{
    struct pieces_batch *batch = pieces_create_batch(1, size);
    void *value = pieces_cut(batch, size, &place);
    pieces_close_batch(batch, place.scope);
    return value;
}

/* Replaces the open batch of a series with one that has room for a piece of this size. */
static OFF_PATH void *pieces_cut_from_next(struct pieces_series *series, size_t size)
{
    const struct pieces_batch *open = series->open;
    const size_t capacity = open != NULL ? min_u64(2 * open->count, PIECES_BATCH_COUNT) : 1;
    const size_t usual = open != NULL ? open->used / open->count : 0;
    pieces_end_series(series);
    series->open = pieces_create_batch(capacity, max_u64(size, usual));
    return pieces_cut(series->open, size, &series->place);
}

void *pieces_allocate_next(struct pieces_series *series, size_t size)
{
    struct pieces_batch *open = series->open;
    if (size > PIECES_SMALL_BYTES)
        return pieces_allocate(size, series->place);
    size = (size + PIECES_ALIGN - 1) / PIECES_ALIGN * PIECES_ALIGN;
    if (open == NULL || open->count == open->capacity || size > open->size - open->used)
        return pieces_cut_from_next(series, size);
    return pieces_cut(open, size, &series->place);
}

void pieces_end_series(struct pieces_series *series)
{
    if (series->open != NULL)
        pieces_close_batch(series->open, series->place.scope);
    series->open = NULL;
}

void pieces_note_move(const void *old, const void *value, bool owned_old)
{
    spin_lock(&pieces_all.lock);
    struct piece *from = pieces_find(hash_table_hash_address(old)), *to = pieces_find(hash_table_hash_address(value));
    assert(to != NULL && to->earlier == NULL);
    if (from != NULL && owned_old) {
        to->source = from->source;
        to->earlier = from;
        from->source.serial = 0;
        pieces_remove(from);
        from->value = (void *)old;
    } else if (from != NULL) {
        to->source.hash = from->hashed.hash;
        to->source.serial = from->serial;
        from->copies = from->copies == 0 ? 1 : 2;
        if (from->is_abandoned)
            pieces_relink(from, NULL);
    }
    spin_unlock(&pieces_all.lock);
}

struct piece *pieces_take(const void *address)
{
    spin_lock(&pieces_all.lock);
    struct piece *piece = pieces_find(hash_table_hash_address(address));
    if (piece != NULL)
        pieces_remove(piece);
    struct piece *expired = pieces_collect_expired(NULL);
    spin_unlock(&pieces_all.lock);
    pieces_free(expired);
    return piece;
}

void pieces_release(const void *const *addresses, size_t count)
{
    struct piece *chain = NULL;
    spin_lock(&pieces_all.lock);
    for (size_t i = 0; i < count; i++) {
        struct piece *piece = pieces_find(hash_table_hash_address(addresses[i]));
        if (piece != NULL)
            chain = pieces_collect(piece, chain);
    }
    chain = pieces_collect_expired(chain);
    spin_unlock(&pieces_all.lock);
    pieces_free(chain);
}

/* ---- Scopes ---- */

bool pieces_give_to(struct list *scope, const void *address, mesh_bytes owners)
{
    spin_lock(&pieces_all.lock);
    struct piece *piece = pieces_find(hash_table_hash_address(address));
    const bool is_given = piece != NULL && ~piece->owner - (uintptr_t)owners.data < owners.len;
    if (is_given) {
        piece->is_local = true;
        pieces_relink(piece, scope);
    }
    spin_unlock(&pieces_all.lock);
    return is_given;
}

static bool pieces_has_address(const struct piece *piece, const void *address)
{
    while (piece != NULL && (uintptr_t)address - ~piece->hidden >= piece->size)
        piece = piece->earlier;
    return piece != NULL;
}

/* Searches the latest `most` pieces of a scope for one that contains an address, and moves it to the scope's end, where
 * the next search begins. The caller holds the lock. */
static const struct piece *pieces_search(struct list *scope, const void *address, size_t most)
{
    for (struct list *at = scope->prev; at != scope && most > 0; at = at->prev, most--) {
        struct piece *piece = container_of(at, struct piece, link);
        if (pieces_has_address(piece, address)) {
            pieces_relink(piece, scope);
            return piece;
        }
    }
    return NULL;
}

/* Does the work of pieces_find_root. The caller holds the lock. */
static bool pieces_take_root(struct pieces_place *place)
{
    const struct piece *outer = place->scope != NULL ? pieces_search(place->scope, place->root, PIECES_RECENT) : NULL;
    if (outer != NULL) {
        place->root = (const void *)~outer->root;
        place->is_local = outer->is_local;
    }
    return outer != NULL;
}

bool pieces_find_root(struct pieces_place *place)
{
    spin_lock(&pieces_all.lock);
    const bool is_found = pieces_take_root(place);
    spin_unlock(&pieces_all.lock);
    return is_found;
}

/* The pieces of one struct usually follow each other, so the place of the previous root is remembered. */
void pieces_claim(struct list *scope, struct list *outer, pieces_is_local_fn *is_local, const void *context)
{
    struct pieces_place place = {0};
    assert(scope != outer);
    spin_lock(&pieces_all.lock);
    for (struct list *at = scope->next; at != scope; at = at->next) {
        struct piece *piece = container_of(at, struct piece, link);
        const void *root = (const void *)~piece->root;
        if (piece->is_local)
            continue;
        if (root != place.owner) {
            place = (struct pieces_place){outer, root, root, is_local(context, root)};
            if (!place.is_local)
                (void)pieces_take_root(&place);
        }
        piece->root = ~(uintptr_t)place.root;
        piece->is_local = place.is_local;
    }
    spin_unlock(&pieces_all.lock);
}

bool pieces_is_in(struct list *scope, const void *address)
{
    spin_lock(&pieces_all.lock);
    const bool is_in = pieces_search(scope, address, SIZE_MAX) != NULL;
    spin_unlock(&pieces_all.lock);
    return is_in;
}

size_t pieces_measure(struct list *scope)
{
    size_t size = 0;
    spin_lock(&pieces_all.lock);
    for (struct list *at = scope->next; at != scope; at = at->next)
        size += pieces_cost(container_of(at, struct piece, link));
    spin_unlock(&pieces_all.lock);
    return size;
}

void pieces_end_scope(struct list *scope, bool at_once)
{
    struct piece *chain = NULL;
    spin_lock(&pieces_all.lock);
    for (struct piece *piece; (piece = pieces_first(scope)) != NULL;) {
        if (!piece->is_local) {
            pieces_relink(piece, NULL);
            piece->is_left = true;
            atomic_fetch_add_explicit(&pieces_all.left_bytes, pieces_cost(piece), memory_order_relaxed);
            continue;
        }
        piece->source.serial = 0; /* the source is in this scope, or is not the scope's to free */
        if (at_once)
            chain = pieces_collect(piece, chain);
        else
            pieces_relink(piece, &pieces_all.abandoned);
    }
    chain = pieces_collect_expired(chain);
    spin_unlock(&pieces_all.lock);
    pieces_free(chain);
}

size_t pieces_measure_left(void)
{
    return atomic_load_explicit(&pieces_all.left_bytes, memory_order_relaxed);
}

/* The table of pieces, their scopes, and the queue of abandoned ones: see owned.h. */
#include "base/term/fields/owned.h"

#include <assert.h>
#include <stdint.h>
#include <stdlib.h>

#include "base/util/alloc.h"
#include "base/util/container_of.h"
#include "base/util/hash_table.h"
#include "base/util/threads/lock.h"

enum { OWNED_ABANDONED_BYTES = 1 << 20 };

struct owned_piece {
    struct hash_node hashed; /* must be first; it has the hash of the address */
    struct list link;        /* in a scope, in the queue of abandoned pieces, or in no list */
    void *value;             /* the address; NULL while only a struct has it, so that a leak checker finds a leak */
    uintptr_t hidden;        /* the complement of the address */
    size_t size;
    uintptr_t owner;             /* the complement of the struct's address */
    uint64_t serial;             /* tells the piece from a later one at the same address */
    struct owned_piece *earlier; /* the list's previous memory, which has left the table and ends with this piece */
    struct {
        uint64_t hash, serial; /* the piece from which a copy of a list has taken its elements; serial 0: none */
    } source;
    bool is_local, is_abandoned;
    uint8_t copies; /* how many lists have it as their source, counted up to 2 */
};

static struct {
    struct spin lock; /* a leaf lock, which guards these fields, all pieces in the table, and all scopes */
    struct hash_table table;
    uint64_t serial;
    struct list abandoned; /* oldest first */
    size_t abandoned_bytes;
} owned_all = {.abandoned = {&owned_all.abandoned, &owned_all.abandoned}};

/* ---- With the lock held ---- */

static struct owned_piece *owned_find(uint64_t hash)
{
    return (struct owned_piece *)hash_table_find(&owned_all.table, hash);
}

static struct owned_piece *owned_first(struct list *list)
{
    return list_is_empty(list) ? NULL : container_of(list->next, struct owned_piece, link);
}

static size_t owned_cost(const struct owned_piece *piece)
{
    return sizeof *piece + piece->size;
}

static bool owned_is_of(const struct owned_piece *piece, mesh_bytes owners)
{
    return ~piece->owner - (uintptr_t)owners.data < owners.len;
}

/* Moves a piece to the end of a list, or out of any if that is NULL. */
static void owned_relink(struct owned_piece *piece, struct list *list)
{
    owned_all.abandoned_bytes -= piece->is_abandoned ? owned_cost(piece) : 0;
    piece->is_abandoned = list == &owned_all.abandoned;
    owned_all.abandoned_bytes += piece->is_abandoned ? owned_cost(piece) : 0;
    piece->value = list != NULL ? (void *)~piece->hidden : NULL;
    list_remove(&piece->link);
    if (list != NULL)
        list_append(list, &piece->link);
}

/* Takes a piece out of the table. A source that several lists have copied is evidently in use, and is not abandoned. */
static void owned_remove(struct owned_piece *piece)
{
    struct owned_piece *source = piece->source.serial != 0 ? owned_find(piece->source.hash) : NULL;
    if (source != NULL && source->serial == piece->source.serial && source->copies == 1)
        owned_relink(source, &owned_all.abandoned);
    owned_relink(piece, NULL);
    hash_table_remove(&owned_all.table, &piece->hashed);
}

/* Removes a piece, and returns it at the front of `chain`, which `earlier` links. */
static struct owned_piece *owned_collect(struct owned_piece *piece, struct owned_piece *chain)
{
    struct owned_piece *last = piece;
    owned_remove(piece);
    while (last->earlier != NULL)
        last = last->earlier;
    last->earlier = chain;
    return piece;
}

/* Collects the abandoned pieces that enough newer ones follow. */
static struct owned_piece *owned_collect_expired(struct owned_piece *chain)
{
    for (struct owned_piece *oldest; (oldest = owned_first(&owned_all.abandoned)) != NULL &&
                                     owned_all.abandoned_bytes - owned_cost(oldest) > OWNED_ABANDONED_BYTES;)
        chain = owned_collect(oldest, chain);
    return chain;
}

/* ---- Pieces ---- */

void owned_free(struct owned_piece *piece)
{
    for (struct owned_piece *next; piece != NULL; piece = next) {
        next = piece->earlier;
        free((void *)~piece->hidden);
        free(piece);
    }
}

void *owned_allocate(size_t size, struct owned_place place)
{
    void *value = must_malloc(size);
    struct owned_piece *piece = must_malloc(sizeof *piece);
    *piece = (struct owned_piece){.hashed.hash = hash_table_hash_address(value),
                                  .hidden = ~(uintptr_t)value,
                                  .size = size,
                                  .owner = ~(uintptr_t)place.owner,
                                  .is_local = place.is_local};
    spin_lock(&owned_all.lock);
    piece->serial = ++owned_all.serial;
    hash_table_must_add(&owned_all.table, &piece->hashed);
    owned_relink(piece, place.scope);
    spin_unlock(&owned_all.lock);
    return value;
}

void owned_note_move(const void *old, const void *value, bool owned_old)
{
    spin_lock(&owned_all.lock);
    struct owned_piece *from = owned_find(hash_table_hash_address(old)),
                       *to = owned_find(hash_table_hash_address(value));
    assert(to != NULL && to->earlier == NULL);
    if (from != NULL && owned_old) {
        to->source = from->source;
        to->earlier = from;
        from->source.serial = 0;
        owned_remove(from);
        from->value = (void *)old;
    } else if (from != NULL) {
        to->source.hash = from->hashed.hash;
        to->source.serial = from->serial;
        from->copies = from->copies == 0 ? 1 : 2;
        if (from->is_abandoned)
            owned_relink(from, NULL);
    }
    spin_unlock(&owned_all.lock);
}

struct owned_piece *owned_take(const void *address)
{
    spin_lock(&owned_all.lock);
    struct owned_piece *piece = owned_find(hash_table_hash_address(address));
    if (piece != NULL)
        owned_remove(piece);
    struct owned_piece *expired = owned_collect_expired(NULL);
    spin_unlock(&owned_all.lock);
    owned_free(expired);
    return piece;
}

/* ---- Scopes ---- */

void owned_claim(struct list *scope, mesh_bytes spared)
{
    spin_lock(&owned_all.lock);
    for (struct list *next, *at = scope->next; at != scope; at = next) {
        struct owned_piece *piece = container_of(at, struct owned_piece, link);
        next = at->next;
        if (!piece->is_local && owned_is_of(piece, spared))
            owned_relink(piece, NULL);
        else
            piece->is_local = true;
    }
    spin_unlock(&owned_all.lock);
}

bool owned_give_to(struct list *scope, const void *address, mesh_bytes owners)
{
    spin_lock(&owned_all.lock);
    struct owned_piece *piece = owned_find(hash_table_hash_address(address));
    const bool is_given = piece != NULL && owned_is_of(piece, owners);
    if (is_given) {
        piece->is_local = true;
        owned_relink(piece, scope);
    }
    spin_unlock(&owned_all.lock);
    return is_given;
}

bool owned_is_in(struct list *scope, const void *address, size_t most, bool only_local)
{
    struct owned_piece *found = NULL;
    spin_lock(&owned_all.lock);
    for (struct list *at = scope->prev; at != scope && most > 0 && found == NULL; at = at->prev, most--) {
        struct owned_piece *piece = container_of(at, struct owned_piece, link);
        for (const struct owned_piece *p = piece; p != NULL && (piece->is_local || !only_local); p = p->earlier)
            found = (uintptr_t)address - (uintptr_t)p->value < p->size ? piece : found;
    }
    if (found != NULL)
        owned_relink(found, scope);
    spin_unlock(&owned_all.lock);
    return found != NULL;
}

size_t owned_measure(struct list *scope)
{
    size_t size = 0;
    spin_lock(&owned_all.lock);
    for (struct list *at = scope->next; at != scope; at = at->next)
        size += owned_cost(container_of(at, struct owned_piece, link));
    spin_unlock(&owned_all.lock);
    return size;
}

void owned_free_all(struct list *scope)
{
    struct owned_piece *chain = NULL;
    spin_lock(&owned_all.lock);
    for (struct owned_piece *piece; (piece = owned_first(scope)) != NULL;) {
        piece->source.serial = 0; /* the source is in this scope, or is not the scope's to free */
        chain = owned_collect(piece, chain);
    }
    spin_unlock(&owned_all.lock);
    owned_free(chain);
}

void owned_abandon(struct list *scope)
{
    spin_lock(&owned_all.lock);
    for (struct owned_piece *piece; (piece = owned_first(scope)) != NULL;) {
        piece->source.serial = piece->is_local ? 0 : piece->source.serial;
        owned_relink(piece, piece->is_local ? &owned_all.abandoned : NULL);
    }
    struct owned_piece *expired = owned_collect_expired(NULL);
    spin_unlock(&owned_all.lock);
    owned_free(expired);
}

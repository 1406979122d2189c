/* The strings and lists that the library allocates one by one, outside a handler. Such a *piece* belongs to the struct
 * that points to it, and mesh_struct_free frees it. A piece that a task has made is also in that task's *scope*, so
 * that it can end with the task, or with the handler that awaits it. It does so only if its struct is known to end then
 * too. Nobody can tell when a struct from malloc ends, so the scope *leaves* the piece to such a struct.
 *
 * A hash table records all pieces, because a member may also point elsewhere, such as to a literal. Any thread may call
 * these functions. They abort if memory is exhausted. */
#ifndef BASE_TERM_FIELDS_PIECES_H
#define BASE_TERM_FIELDS_PIECES_H

#include <stdbool.h>
#include <stddef.h>

#include <mesh/bytes.h>

#include "base/util/list.h"

struct piece;
struct pieces_batch;

/* The place of a struct that owns pieces, which says who else may free them. */
struct pieces_place {
    struct list *scope; /* the pieces of a task, which only the functions below may touch; NULL outside a task */
    const void *owner;  /* the struct that owns the pieces */
    const void *root;   /* the owner, or the outermost struct whose lists contain it */
    bool is_local;      /* the root's lifetime ends with the scope */
};

/* Says whether an address lies in memory that ends with a scope, other than a piece. It must take no lock. */
typedef bool pieces_is_local_fn(const void *context, const void *address);

void *pieces_allocate(size_t size, struct pieces_place place);

/* Allocates many pieces for one place, with few calls of malloc. Each is freed like any other, but only after
 * pieces_end_series. */
struct pieces_series {
    struct pieces_place place;
    struct pieces_batch *open; /* the batch from which the next pieces are cut; NULL at first */
};

void *pieces_allocate_next(struct pieces_series *series, size_t size);
void pieces_end_series(struct pieces_series *series);

/* Notes that a list has moved from `old`, which may be any address, to the piece `value`. Copies of the list may still
 * use `old`, so it is not freed. If the list owned `old`, both are freed together. Otherwise the list was itself a
 * copy, and its original may be alive or not: freeing `value` then only abandons `old`. */
void pieces_note_move(const void *old, const void *value, bool owned_old);

/* Removes the piece at an address from the table and from its scope, and returns it, or NULL if there is none.
 * pieces_free accepts either result. */
struct piece *pieces_take(const void *address);
void pieces_free(struct piece *piece);

/* Removes and frees the pieces at these addresses, taking the lock only once. Addresses of no piece are ignored. */
void pieces_release(const void *const *addresses, size_t count);

/* Makes the piece at an address end with a scope, since its struct no longer points to it. Returns false if there is no
 * piece, or if its owner is outside `owners`: a stale pointer may meet the piece of another struct. */
bool pieces_give_to(struct list *scope, const void *address, mesh_bytes owners);

/* Prepares a scope to be taken over by other code: marks as local those of its pieces whose roots end with that code.
 * `outer` is that code's own scope, or NULL. */
void pieces_claim(struct list *scope, struct list *outer, pieces_is_local_fn *is_local, const void *context);

/* Checks whether the root of a place lies in one of its scope's most recently made or found pieces. If so, it gives the
 * place the root of that piece, and returns true. */
bool pieces_find_root(struct pieces_place *place);

/* Whether an address lies in a piece of a scope. It takes linear time. */
bool pieces_is_in(struct list *scope, const void *address);

/* Returns the size of a scope's pieces in bytes. */
size_t pieces_measure(struct list *scope);

/* Empties a scope. Its local pieces are freed if `at_once`, and otherwise abandoned. An *abandoned* piece is probably
 * unused, but the program may have passed a copy of its struct on. It is freed once another MiB has been abandoned,
 * unless mesh_struct_free comes first. */
void pieces_end_scope(struct list *scope, bool at_once);

/* Returns the total size in bytes of the pieces that ended scopes have left to their structs, and that are not freed
 * yet. It takes no lock. */
size_t pieces_measure_left(void);

#endif

/* Manages the memory of the struct members that a program assigns but never frees: const char *, mesh_bytes, lists, and
 * a mesh_term declared with MESH_FIELDS.
 *
 * While a handler runs, these members may point anywhere, and new values are allocated in the handler's arena. When it
 * returns, the data that the process's state points to is copied into one block, unless it is there already. So a state
 * needs one allocation, and each handler costs a walk over the pointers and a copy of what changed. Outside a handler,
 * a struct owns its new values (pieces.h).
 *
 * An unsaved member is copied too, but only if it points to memory that ends with the handler. Any other pointer stays
 * as it is, since the program may have allocated it, and may free it. */
#ifndef BASE_TERM_FIELDS_MEMORY_H
#define BASE_TERM_FIELDS_MEMORY_H

#include "base/term/fields/fields.h"

/* ---- Values that a struct owns; any thread may call these functions ---- */

/* Replaces each value that a struct or a list points to with a copy that it owns. Aborts if out of memory. */
void fields_own(const mesh_field *fields, void *object, struct pieces_place place);

/* Frees the values that a struct owns, without clearing its members. With a scope, they end with that instead. */
void fields_release_owned(const mesh_field *fields, void *object, struct list *scope);

/* ---- Walking the pointers of a value ---- */

struct fields_visitor {
    /* Called for each list, string, bytes, term or unsaved member. For a list, it returns whether to visit the elements
     * too. */
    bool (*visit)(struct fields_visitor *v, const mesh_field *row, void *at);
    unsigned wanted;    /* the kinds of pointers to visit, such as FIELDS_COPIED */
    mesh_bytes skipped; /* strings and terms that begin in this range are not visited */
    const char *member; /* the name of the struct member being visited; set by fields_visit */
};

void fields_visit_value(const mesh_field *row, void *at, struct fields_visitor *v);
void fields_visit(const mesh_field *fields, void *object, struct fields_visitor *v);

/* Visits the pointers inside the unsaved member that `row` describes. */
void fields_visit_unsaved(const mesh_field *row, void *at, struct fields_visitor *v);

static inline bool fields_is_within(mesh_bytes range, const void *address)
{
    return (uintptr_t)address - (uintptr_t)range.data < range.len;
}

/* ---- Copying; the field table must have passed fields_check ---- */

/* A struct's *tail* is an extra pointer that is stored right after it. fields_size_with_tail returns the size of the
 * struct including that pointer, and fields_tail returns the pointer's address. */
size_t fields_size_with_tail(size_t size);
void *fields_tail(const mesh_field *fields, void *object);

/* Copies the data that a state points to into the state's own block, whose address is stored after the struct. `dead`
 * is memory that is no longer valid: a member that points into it is emptied, and *dangling is set to that member's
 * name. On MESH_ENOMEM, all members in the field table are cleared. */
int fields_keep_state(const mesh_field *fields, void *state, mesh_bytes dead, const char **dangling);

/* Empties the members of a state, also the unsaved ones that a block would hold, without following their pointers. */
void fields_empty_state(const mesh_field *fields, void *state);

/* Returns the memory of a state's block, which may be NULL. */
mesh_bytes fields_block_bytes(const void *block);

/* Frees the memory that a state owns, including its block of copied data if it has one. */
void fields_release_state(const mesh_field *fields, void *state);

/* fields_measure returns the size of all data that a value points to. fields_relocate copies it to aligned memory. */
size_t fields_measure(const mesh_field *row, void *at);
void fields_relocate(const mesh_field *row, void *at, uint8_t *memory, size_t size);

#endif

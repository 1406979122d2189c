/* The memory behind the members that a program assigns and never frees: a const char *, mesh_bytes, a list, and a
 * mesh_term of MESH_FIELDS.
 *
 * While a handler runs, these members may point anywhere, and new values go to the handler's arena. Afterwards,
 * whatever the state points to is copied into one block, unless it is there already. So a state takes one allocation,
 * and a handler costs a walk over the pointers and a copy of what changed. Outside a handler, a struct owns its new
 * values, until mesh_struct_free. */
#ifndef BASE_TERM_FIELDS_MEMORY_H
#define BASE_TERM_FIELDS_MEMORY_H

#include "base/term/fields/fields.h"

/* ---- Values that a struct owns; any thread may call these functions ---- */

/* Replaces each value that a struct or a list points to with a copy that it owns. Aborts if out of memory. */
void fields_own(const mesh_field *fields, void *object);

/* Frees the values that a struct owns, without clearing its members. */
void fields_release_owned(const mesh_field *fields, void *object);

/* ---- Walking the pointers of a value ---- */

struct fields_visitor {
    /* Is called for each list, and each other value with a pointer. Returns whether to visit a list's elements. */
    bool (*visit)(struct fields_visitor *v, const mesh_field *row, void *at);
    unsigned wanted;    /* the kinds of pointers to visit, such as FIELDS_COPIED */
    mesh_bytes skipped; /* strings and terms that begin in this range are not visited */
    const char *member; /* the name of the member being visited; unchanged outside a struct */
};

void fields_visit_value(const mesh_field *row, void *at, struct fields_visitor *v);
void fields_visit(const mesh_field *fields, void *object, struct fields_visitor *v);

static inline bool fields_is_within(mesh_bytes range, const void *address)
{
    return (uintptr_t)address - (uintptr_t)range.data < range.len;
}

/* ---- Copying; the field table must have passed fields_check ---- */

/* A struct's *tail* is a pointer that is stored after it. These return the size of both, and the tail's address. */
size_t fields_size_with_tail(size_t size);
void *fields_tail(const mesh_field *fields, void *object);

/* Copies the data that a state points to into the state's own block, which the pointer after the struct refers to. A
 * member that points into the invalid memory `dead` is emptied instead, and *dangling is set to its name. On
 * MESH_ENOMEM, all listed members are cleared. */
int fields_keep_state(const mesh_field *fields, void *state, mesh_bytes dead, const char **dangling);

/* Frees the memory that a state owns, including its block of copied data if it has one. */
void fields_release_state(const mesh_field *fields, void *state);

/* fields_measure returns the size of all data that a value points to. fields_relocate copies it to aligned memory. */
size_t fields_measure(const mesh_field *row, void *at);
void fields_relocate(const mesh_field *row, void *at, uint8_t *memory, size_t size);

#endif

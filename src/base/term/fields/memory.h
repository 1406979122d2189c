/* Manages the memory of the struct members that a program assigns but never frees: const char *, mesh_bytes, lists, and
 * a mesh_term declared with MESH_FIELDS.
 *
 * In a handler, new values are allocated in its arena, and those of the state are copied when it returns (kept.h).
 * Outside a handler, a struct owns its new values (pieces.h). */
#ifndef BASE_TERM_FIELDS_MEMORY_H
#define BASE_TERM_FIELDS_MEMORY_H

#include "base/term/fields/fields.h"

/* ---- Values that a struct owns; any thread may call these functions ---- */

/* Replaces each value that a struct or a list points to with a copy that it owns. Aborts if out of memory. */
void fields_own(const mesh_field *fields, void *object, struct pieces_place place);

/* Frees the values that a struct owns, without clearing its members. If a scope is given (pieces.h), they are freed
 * only when it ends. */
void fields_release_owned(const mesh_field *fields, void *object, struct list *scope);

/* ---- Walking the pointers of a value ---- */

struct fields_visitor {
    /* Called for each list, string, bytes, term or unsaved member. For a list, it returns whether to visit the elements
     * too. A list comes before its elements, and otherwise the order is unspecified. */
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
 * struct including that pointer, and the other two return the pointer's place. */
size_t fields_size_with_tail(size_t size);
size_t fields_tail_offset(const mesh_field *fields);
void *fields_tail(const mesh_field *fields, void *object);

/* fields_measure returns the size of all data that a value points to, which is 0 for a number. fields_relocate copies
 * that data to aligned memory. */
size_t fields_measure(const mesh_field *row, void *at);
void fields_relocate(const mesh_field *row, void *at, uint8_t *memory, size_t size);

#endif

/* The layout of a struct's pointers: where its strings, terms and lists are, computed once from its field table.
 *
 * Nested structs are flattened, and members without such pointers are left out. So a walk interprets no table, and
 * tests one member of all elements of a list in a single loop. A layout is constant, so any thread may use it. */
#ifndef BASE_TERM_FIELDS_LAYOUT_H
#define BASE_TERM_FIELDS_LAYOUT_H

#include "base/term/fields/fields.h"

enum layout_kind {
    LAYOUT_VALUE,   /* a const char *, a mesh_bytes or a mesh_term */
    LAYOUT_LIST,    /* a MESH_LIST */
    LAYOUT_ARRAY,   /* an array with pointers; the offset is that of the struct that has it, and may have its count */
    LAYOUT_UNSAVED, /* an unsaved member with pointers */
};

struct layout_slot {
    uint32_t offset;
    uint8_t kind;            /* enum layout_kind */
    bool is_flat;            /* it is a list whose elements have only slots of LAYOUT_VALUE, or none */
    const mesh_field *row;   /* of the value, or of the elements */
    const char *member;      /* its name in reports */
    struct layout *elements; /* owned; NULL if they have no pointers */
};

struct layout {
    const mesh_field *fields; /* the table; NULL in the layout of elements */
    uint32_t tail_offset;     /* of the struct's tail (memory.h) */
    uint32_t count;
    bool exposes_unsaved; /* it has unsaved lists, or unsaved pointers in a list. These stay writable if it is const */
    struct layout_slot slots[];
};

/* Returns the layout of a table that has passed fields_check, and must outlive it. Returns NULL if the struct has no
 * pointers of FIELDS_KEPT. Aborts without memory. */
struct layout *layout_create(const mesh_field *fields);
void layout_destroy(struct layout *layout); /* NULL is ignored */

enum { LAYOUT_GROUP = 32 };

/* Tests pointers that are `stride` bytes apart, in groups of LAYOUT_GROUP. Returns the number of those before the first
 * group that is incomplete, or may have one outside the range. It takes under three instructions for each. */
size_t layout_count_within(const char *first, size_t count, size_t stride, mesh_bytes range);

#endif

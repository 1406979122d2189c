/* The layout of a struct's pointers: where its strings, terms and lists are, computed once from its field table.
 *
 * Nested structs are flattened, and members without such pointers are left out. So a walk interprets no table, and
 * tests one member of all elements of a list in a single loop. A layout is constant, so any thread may use it. */
#ifndef BASE_TERM_FIELDS_LAYOUT_H
#define BASE_TERM_FIELDS_LAYOUT_H

#include "base/term/fields/fields.h"

enum layout_kind {
    LAYOUT_VALUE, /* a const char *, a mesh_bytes or a mesh_term */
    LAYOUT_LIST,  /* a MESH_LIST */
    /* An array whose elements have pointers. The slot's offset is that of the enclosing struct, which may also hold the
     * array's count. */
    LAYOUT_ARRAY,
    LAYOUT_UNSAVED, /* an unsaved member with pointers */
};

struct layout_slot {
    uint32_t offset;
    uint8_t kind;            /* enum layout_kind */
    bool is_flat;            /* the slot is a list whose elements have only slots of LAYOUT_VALUE, or none */
    const mesh_field *row;   /* the row that describes the value, or the elements of a list or an array */
    const char *member;      /* the member's name, for reports */
    struct layout *elements; /* the layout of one element, owned by this slot; NULL if the elements have no pointers */
};

struct layout {
    const mesh_field *fields; /* the table; NULL in the layout of elements */
    uint32_t tail_offset;     /* the offset of the struct's tail (memory.h) */
    uint32_t count;
    /* The struct has unsaved lists, or unsaved pointers in a list. These stay writable even if the struct is const. */
    bool exposes_unsaved;
    struct layout_slot slots[];
};

/* Returns the layout of a table that has passed fields_check, and must outlive it. Returns NULL if the struct has no
 * pointers of FIELDS_KEPT. Aborts if memory is exhausted. */
struct layout *layout_create(const mesh_field *fields);
void layout_destroy(struct layout *layout); /* NULL is ignored */

enum { LAYOUT_GROUP = 32 };

/* Tests whether pointers that are `stride` bytes apart point into a range, in groups of LAYOUT_GROUP. It stops at the
 * first group that is incomplete, or may have a pointer outside the range, and returns the number of pointers before
 * that group. It takes under three instructions for each pointer. */
size_t layout_count_within(const char *first, size_t count, size_t stride, mesh_bytes range);

#endif

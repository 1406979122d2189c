/* Joins the general reader (read.c) with the one that follows a plan (plan_read.c). Each hands single values and pairs
 * to the other, so nothing is read twice, and every error comes from the general reader. */
#ifndef BASE_TERM_FIELDS_READ_H
#define BASE_TERM_FIELDS_READ_H

#include "base/term/fields/plan.h"

/* The state of reading one map. */
struct fields_map {
    const mesh_field *fields;
    const struct fields_plan *plan; /* may be NULL */
    void *object;
    mesh_term *rest; /* receives the unknown fields; if it is NULL, they are refused */
    struct fields_input *in;
    bool copies_rest; /* if true, *rest points into the arena; if false, *rest owns its bytes */
    bool has_conversions;
    bool needs_second_pass;
    const mesh_field *next; /* the row that the next key probably names */
    uint64_t seen[MESH_FIELDS_MAX_ROWS / 64];
};

static inline bool fields_has_seen(const struct fields_map *map, size_t row)
{
    return (map->seen[row / 64] >> row % 64 & 1) != 0;
}

static inline void fields_note_seen(struct fields_map *map, size_t row)
{
    map->seen[row / 64] |= UINT64_C(1) << row % 64;
}

static inline bool fields_is_typed(const struct fields_input *in)
{
    return in->source >= FIELDS_ARGUMENT;
}

/* ---- read.c ---- */

/* Reads a term into a struct that already has its defaults. plan may be NULL. `rest` receives the unknown fields as in
 * struct fields_map, unless the table has a MESH_REST. */
int fields_read_struct(const struct fields_plan *plan, const mesh_field *fields, void *object, mesh_reader *r,
                       mesh_term *rest, struct fields_input *in, struct fields_fault *fault);

/* Continues to read the map at `header`, from which the plan's first `done` steps have been read. */
int fields_resume_struct(const struct fields_plan *plan, void *object, const uint8_t *header, uint32_t done,
                         mesh_reader *r, mesh_term *rest, struct fields_input *in, struct fields_fault *fault);

/* Reads the list for an array of `object`, whose table is `fields`. step may be NULL. */
int fields_read_array(const struct fields_step *step, const mesh_field *fields, const mesh_field *row, void *object,
                      mesh_reader *r, struct fields_input *in, struct fields_fault *fault);

#endif

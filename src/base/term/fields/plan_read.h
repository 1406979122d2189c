/* Reads the usual terms of a struct by its plan (plan.h). The bytes may be malformed. */
#ifndef BASE_TERM_FIELDS_PLAN_READ_H
#define BASE_TERM_FIELDS_PLAN_READ_H

#include <stddef.h>
#include <stdint.h>

#include <mesh/fields.h>
#include <mesh/term.h>

#include "base/term/fields/plan.h"
#include "base/term/fields/read.h"

struct fields_fault;
struct fields_input;

/* Reads a struct like fields_read_struct. */
int fields_plan_read(const struct fields_plan *plan, void *object, mesh_reader *r, mesh_term *rest,
                     struct fields_input *in, struct fields_fault *fault);

/* Reads `count` adjacent structs of this size, which are the elements of an array. */
int fields_plan_read_structs(const struct fields_plan *plan, void *first, size_t size, size_t count, mesh_reader *r,
                             struct fields_input *in, struct fields_fault *fault);

/* Reads a map's pairs in any order, and decrements *left for each. Stops when *left is 0, or at an unusual pair. */
int fields_plan_read_pairs(struct fields_map *map, mesh_reader *r, uint32_t *left, struct fields_fault *fault);

/* Reads up to `count` adjacent scalars, until one is unusual. Returns how many it has read. */
size_t fields_plan_read_scalars(enum fields_op op, const mesh_field *row, char *at, size_t count, mesh_reader *r,
                                struct fields_input *in);

/* Reads a struct by its plan, or by its table if the plan is NULL. */
static inline int fields_read_table(const struct fields_plan *plan, const mesh_field *fields, void *object,
                                    mesh_reader *r, mesh_term *rest, struct fields_input *in,
                                    struct fields_fault *fault)
{
    return plan != NULL ? fields_plan_read(plan, object, r, rest, in, fault)
                        : fields_read_struct(NULL, fields, object, r, rest, in, fault);
}

#endif

/* The C structs of the matrix of changes, with their field tables. type.hpp explains meanings. */
#ifndef MESH_TEST_CHANGES_C_TYPES_H
#define MESH_TEST_CHANGES_C_TYPES_H

#include <mesh.h>

#ifdef __cplusplus
extern "C" {
#endif

enum { C_TYPE_BYTES = 128 }; /* the maximum size of a struct, and of a meaning */

struct c_type {
    const mesh_field *fields;
    /* The field tables of the states that contain the struct as `value` and as `inner.value`. */
    const mesh_field *in_field, *in_nested;
    const mesh_method *methods; /* the method `take`, whose argument is the struct */
    const void *samples;
    size_t size, count;
    void (*meaning)(const void *value, char *words);
};

/* Returns mesh_struct(type->fields, value). That macro is not available in C++. */
mesh_arg c_type_arg(const struct c_type *type, void *value);

extern const struct c_type c_wallet, c_reordered, c_wider, c_natural, c_fractional, c_single, c_short_name, c_long_name,
    c_with_level, c_gold, c_gold_renamed, c_dropped, c_with_rest, c_with_rest_and_level, c_converted, c_order,
    c_order_renumbered, c_order_with_lost, c_order_settled, c_two_scores, c_three_scores;

#ifdef __cplusplus
}
#endif

#endif

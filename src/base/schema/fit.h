/* Decides whether one type can read the terms of another. Arguments must not be optional types. */
#ifndef BASE_SCHEMA_FIT_H
#define BASE_SCHEMA_FIT_H

#include <stdbool.h>

#include <mesh/error.h>

#include "base/json/catalog_type.h"

/* Whether one type can read none, some or all of the values that another type writes. */
enum fit { FIT_NONE, FIT_SOME, FIT_ALL };

enum fit fit_of(const struct catalog_type *writer, const struct catalog_type *reader);

/* Returns whether equal values of the two types have the same bytes in a table's key. */
bool fit_as_key(const struct catalog_type *a, const struct catalog_type *b);

/* Returns the type in which a value is saved: a number type for a duration or time in milliseconds, or else `type`. */
const struct catalog_type *fit_plain(const struct catalog_type *type);

/* Writes a description of a type, such as "a list", to *out for use in a message. Returns that text. */
const char *fit_describe(const struct catalog_type *type, mesh_reason *out);

/* FIT_IS(type, LIST, SET): the type has one of these kinds. */
#define FIT_IS(type, a, b) ((type)->kind == MESH_SHAPE_##a##_ || (type)->kind == MESH_SHAPE_##b##_)

#endif

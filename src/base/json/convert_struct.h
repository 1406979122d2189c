/* Writes a C struct as JSON by its plan, without the term between them. Thread-safe. */
#ifndef BASE_JSON_CONVERT_STRUCT_H
#define BASE_JSON_CONVERT_STRUCT_H

#include <mesh/term.h>

struct fields_plan;

/* Replaces the content of out with the text that fields_write and then convert_write_plain would give, followed by a
 * NUL that out->len does not count. It reports no errors: it returns false, with any content in out, if those functions
 * must do the work. */
bool convert_struct_write(const struct fields_plan *plan, const void *object, mesh_buf *out);

#endif

/* Fast paths for converting common JSON. They make one pass, and keep the input and output positions in registers.
 *
 * They report no errors. Each either gives exactly the result of the general code (convert_plain.c,
 * convert_typed_read.c, convert_write.c), or returns false, and the caller then runs that code. They can also pass a
 * single unusual value to the general code, and then continue. They recurse at most CONVERT_QUICK_DEPTH deep, and are
 * thread-safe. */
#ifndef BASE_JSON_CONVERT_QUICK_H
#define BASE_JSON_CONVERT_QUICK_H

#include <mesh/term.h>

#include "base/json/catalog_type.h"

enum { CONVERT_QUICK_DEPTH = 24 };

struct convert_limits {
    size_t bytes, depth, elements;
    bool is_strict; /* also rejects integers beyond int64_t, lone surrogates and NUL in keys */
};

/* The next byte to read, which is NULL after a failure, and the next byte to write. */
struct convert_position {
    const uint8_t *at;
    uint8_t *to;
};

/* Parses a JSON array or object with the plain mapping, and replaces the content of out with its term. */
bool convert_quick_read(mesh_bytes json, const struct convert_limits *max, mesh_buf *out);

/* Does the work of convert_read_plain and convert_typed_message together, for an array, an object or a string. */
bool convert_quick_message(const struct catalog_part *method, mesh_bytes json, mesh_buf *out);

/* Does the work of convert_read_document and convert_typed_document together, for an array or an object. */
bool convert_quick_document(const struct catalog_type *type, mesh_bytes json, mesh_buf *out);

/* Appends a term like convert_write_typed. If it returns false, the content of out is unchanged. */
bool convert_quick_write(const struct catalog_type *type, mesh_term term, mesh_buf *out);

/* ---- The general code, which the fast paths call ---- */

/* Parses JSON with the plain mapping, with the contract of convert_read. */
int convert_plain_read_all(mesh_bytes json, const struct convert_limits *max, mesh_buf *out, mesh_reason *reason);

/* Converts the string, number or literal at the start of json, and appends its term. Returns the position after that
 * value, or NULL for any error. */
const uint8_t *convert_plain_read_scalar(mesh_bytes json, bool is_strict, mesh_buf *out);

/* Converts one value within a method's message or a document to its type, and appends it. The value lies `depth`
 * containers deep. Sets *needs_check if the result still needs mesh_term_check. */
bool convert_typed_part(const struct catalog_type *type, mesh_term value, bool is_document, uint32_t depth,
                        mesh_buf *out, bool *needs_check);

/* Whether a member of a document is skipped. is_null says whether its value is null, and field is NULL if the type has
 * no such field. */
bool convert_typed_skips(const struct catalog_type *type, const struct catalog_part *field, bool is_null);

/* These append, by the typed mapping, the reader's next term, or the next key and value of a map of the given type. */
int convert_write_next(const struct catalog_type *type, mesh_reader *r, mesh_buf *out);
int convert_write_next_pair(const struct catalog_type *type, mesh_reader *r, mesh_buf *out);

#endif

/* Fast conversions of usual JSON, in one pass with both positions in registers.
 *
 * They report no errors. Each either gives exactly the result of the general code (convert_plain.c,
 * convert_typed_read.c, convert_write.c), or returns false, and the caller then runs that code. They hand a single
 * unusual value to it without starting again. They recurse at most CONVERT_QUICK_DEPTH deep, and are thread-safe. */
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

/* Replaces the content of out with the term of an array or an object, by the plain mapping. */
bool convert_quick_read(mesh_bytes json, const struct convert_limits *max, mesh_buf *out);

/* Does the work of convert_read_plain and convert_typed_message together, for an array, an object or a string. */
bool convert_quick_message(const struct catalog_part *method, mesh_bytes json, mesh_buf *out);

/* Does the work of convert_read_document and convert_typed_document together, for an array or an object. */
bool convert_quick_document(const struct catalog_type *type, mesh_bytes json, mesh_buf *out);

/* Appends a term like convert_write_typed. If it returns false, the content of out is unchanged. */
bool convert_quick_write(const struct catalog_type *type, mesh_term term, mesh_buf *out);

/* ---- The general code ---- */

/* Parses JSON with the plain mapping, with the contract of convert_read. */
int convert_plain_read_all(mesh_bytes json, const struct convert_limits *max, mesh_buf *out, mesh_reason *reason);

/* Appends the term of the string, number or literal with which json begins. Returns its end, or NULL for any error. */
const uint8_t *convert_plain_read_scalar(mesh_bytes json, bool is_strict, mesh_buf *out);

/* Appends a part of a method's message, or of a document, that lies `depth` containers deep. Sets *needs_check if it
 * still needs mesh_term_check. */
bool convert_typed_part(const struct catalog_type *type, mesh_term value, bool is_document, uint32_t depth,
                        mesh_buf *out, bool *needs_check);

/* Whether a document's member is skipped, if its value is null or not. field is NULL if the member is unknown. */
bool convert_typed_skips(const struct catalog_type *type, const struct catalog_part *field, bool is_null);

/* These append the reader's next term, or next key and value of a map of this type, by the typed mapping. */
int convert_write_next(const struct catalog_type *type, mesh_reader *r, mesh_buf *out);
int convert_write_next_pair(const struct catalog_type *type, mesh_reader *r, mesh_buf *out);

#endif

/* JSON for modules and programs, by the mapping of typed routes (docs/reference/json.md).
 *
 *     mesh_from_json(body, mesh_struct(event_fields, &event), &why);
 *     mesh_to_json(&buf, mesh_struct(bill_fields, &bill), 0, &why);
 *     mesh_jsonf(&buf, "%{id: ~s, cents: ~i}", id, cents);
 *
 * A function that takes a buffer replaces its content, and leaves it empty after an error. No other argument may point
 * into that buffer. Written JSON is compact UTF-8; mesh_buf_bytes returns it, and a NUL follows it. `why` may be NULL;
 * after an error it receives the reason. The functions need no node, and are thread-safe. */
#ifndef MESH_JSON_H
#define MESH_JSON_H

#include <mesh/describe.h>
#include <mesh/format.h>

#ifdef __cplusplus
extern "C" {
#endif

#define MESH_JSON_MAX_BYTES (8u << 20)    /* maximum size of a document that is read */
#define MESH_JSON_MAX_ELEMENTS (1u << 19) /* maximum number of values and keys in a document that is read */
#define MESH_JSON_MAX_DEPTH 128           /* maximum nesting of a document that is read or written */

#define MESH_JSON_OMIT_NULL 1u /* a flag of mesh_to_json: leaves out the members of structs that would be null */

/* Reads a document into a struct, as mesh_struct_read reads a map. Unknown members are skipped, unless the table has a
 * MESH_REST. A member that is missing, or null against its type, gets its default. After an error the struct is
 * unchanged.
 * value: from mesh_struct.
 * Errors: MESH_EBADJSON (not JSON, beyond a limit, or a mismatch; the reason names the place), MESH_EINVAL (the table
 * does not fit the struct, or the struct is const), MESH_ENOMEM. */
MESH_API int mesh_from_json(mesh_bytes json, mesh_arg value, mesh_reason *why);

/* Writes a struct as an object.
 * value: from mesh_struct.
 * flags: 0 or MESH_JSON_OMIT_NULL.
 * Errors: those of mesh_struct_build and mesh_term_to_json; MESH_EINVAL also for an unknown flag. */
MESH_API int mesh_to_json(mesh_buf *buf, mesh_arg value, unsigned flags, mesh_reason *why);

/* Reads any document as a term, in which strings and keys are binaries, and null is nil.
 * Errors: MESH_EBADJSON (not JSON, or beyond a limit; the reason has the line and column), MESH_ENOMEM. */
MESH_API int mesh_term_from_json(mesh_bytes json, mesh_buf *buf, mesh_reason *why);

/* Writes any term as plain JSON (docs/reference/http.md#plain-json). An empty term is null.
 * Errors: MESH_EBADTERM (the term is malformed), MESH_ETOOBIG (it is nested too deeply, or the text exceeds
 * MESH_BUF_MAX_BYTES), MESH_ENOMEM. */
MESH_API int mesh_term_to_json(mesh_buf *buf, mesh_term term, mesh_reason *why);

/* The function behind mesh_jsonf. site may be NULL. */
MESH_API int mesh_jsonf_args(struct mesh_pattern *site, mesh_buf *buf, const char *pattern, const mesh_arg *args,
                             size_t count);

/* ---- For mesh/cpp/json.hpp. Internal ---- */

/* The library's cache for one C++ type. It is a zeroed static variable beside the shape, so both end with their plugin,
 * and nothing has to be freed. Pages that a type does not need are never touched. */
typedef struct mesh_json_site {
    uint64_t words[2048];
} mesh_json_site;

/* Replaces the content of buf with the term that the type's codec reads. Errors: MESH_EBADJSON (not JSON),
 * MESH_ENOMATCH (a mismatch, or beyond a limit), MESH_EINVAL (the type is too large to describe), MESH_ENOMEM. */
MESH_API int mesh_cpp_from_json(mesh_json_site *site, const mesh_shape *shape, mesh_bytes json, mesh_buf *buf,
                                mesh_reason *why);

/* Like mesh_to_json, for the term that the type's codec has written. */
MESH_API int mesh_cpp_to_json(mesh_json_site *site, const mesh_shape *shape, mesh_term term, unsigned flags,
                              mesh_buf *buf, mesh_reason *why);

#ifdef __cplusplus
}
#endif

#pragma GCC system_header /* see mesh/format.h */

/* int mesh_jsonf(mesh_buf *buf, const char *pattern, …)
 * Writes the term of a pattern, with the errors of mesh_build and mesh_term_to_json. */
#define mesh_jsonf(buf, ...) MESH_FORMAT_SHORT_(mesh_jsonf_args, mesh_buf *, buf, __VA_ARGS__)

#endif

/* Conversion between JSON and Erlang terms, for the bodies of HTTP requests and responses.
 *
 *    JSON                          term
 *    null, true, false             nil, true, false
 *    12, 1.5                       64-bit integer, float
 *    ":ok"                         the atom ok; its name must not begin with ':', and one that is too long for an
 *                                  atom makes the string a binary
 *    "::text"                      the binary ":text"; the first colon is an escape
 *    "text"                        a UTF-8 binary
 *    [1, 2]                        a list
 *    {"by": 1}                     a map with atom keys
 *    {"$$ref": 1}                  a map with the key :"$ref"; the first '$' is an escape
 *    {"$base64": "_-8="}           any binary (both RFC 4648 alphabets are read; the standard one is written)
 *    {"$tuple": [":ok", 1]}        a tuple
 *    {"$term": "%{1 => 2}"}        any other term, in Elixir syntax (mesh_parse, mesh_inspect)
 *
 * Encoding is lossy in two cases: a tuple becomes an array, and a map with only binary keys becomes an object. Terms
 * without a JSON form are encoded as $term: integers beyond 64 bits, bitstrings, improper lists, maps with other or
 * mixed key types, and atoms that begin with ':'. Pids, ports, references and funs are encoded as $term too, but cannot
 * be decoded.
 *
 * The *exact* mapping, for `mesh export`, reproduces the bytes of every term, also after a tool such as jq has read the
 * numbers as doubles. It writes tuples as $tuple, integers beyond 2^53 and whole floats as $term, and has two more
 * forms, which HTTP does not accept:
 *
 *    {"$map": [["a", 1]]}          a map with any keys, in this order
 *    {"$etf": "awACAQI="}          any term, in the external term format without its version byte, as base64
 *
 * The *plain* mapping is for JSON that was not written for Mesh. Every string and key is a binary, and no character has
 * a special meaning, so the only atoms are nil, true and false. An integer beyond 64 bits is read as a float. Atoms are
 * written as strings, tuples and improper lists as arrays, other keys as strings with their JSON, a binary that is not
 * UTF-8 as $base64, and pids, ports, references, funs and bitstrings as null.
 *
 * All functions are thread-safe. */
#ifndef BASE_JSON_CONVERT_H
#define BASE_JSON_CONVERT_H

#include <mesh/term.h>

#include "base/util/quote.h"

struct catalog_type;

enum {
    CONVERT_MAX_BYTES = 1 << 20,    /* the limit on the size of a JSON text */
    CONVERT_MAX_ELEMENTS = 1 << 16, /* the limit on the number of values and keys */
    CONVERT_MAX_DEPTH = MESH_TERM_MAX_DEPTH,
    CONVERT_CLIENT_DEPTH = 128, /* the depth limit for clients, which lets a handler nest a payload in its state */
    CONVERT_EXACT_MAX_BYTES = MESH_SNAPSHOT_MAX_BYTES / 2 * 3, /* large enough for the largest snapshot as base64 */
    CONVERT_EXACT_MAX_ELEMENTS = 1 << 18,
};

/* Parses JSON and replaces the content of out with the term. The term is marked as validated (out->sound), so that
 * calls do not check it again, unless it has an object such as {"$term": …}. On failure, out is empty and reason
 * describes the error and its position, in ASCII. Errors: MESH_EBADTERM (invalid JSON or UTF-8, duplicate or unknown
 * key, number too large), MESH_ETOOBIG, MESH_ENOMEM. */
int convert_read(mesh_bytes json, mesh_buf *out, mesh_reason *reason);

/* Parses JSON like convert_read, and sorts each object's members by name. */
int convert_read_sorted(mesh_bytes json, mesh_buf *out, mesh_reason *reason);

/* Appends a valid term as compact JSON. Recurses to the depth of the term.
 * Returns the errors of mesh_inspect; out then contains partial output. */
int convert_write(mesh_term term, mesh_buf *out);

/* Expands to "line N, ", the start of a parse error's text. number is a string literal such as "1" or "%zu". */
#define CONVERT_LINE(number) "line " number ", "

/* These read and write JSON with the exact mapping, which preserves a term's bytes. Whatever is written can be read: if
 * the text would exceed a limit, the term's elements are written as $etf, or else the result is MESH_ETOOBIG. */
int convert_read_exact(mesh_bytes json, mesh_buf *out, mesh_reason *reason);
int convert_write_exact(mesh_term term, mesh_buf *out);

/* These read and write ordinary JSON (the plain mapping), with the contracts of convert_read and convert_write. */
int convert_read_plain(mesh_bytes json, mesh_buf *out, mesh_reason *reason);
int convert_write_plain(mesh_term term, mesh_buf *out);

/* Appends a term as JSON, directed by its type (the typed mapping of convert_typed_read.h). Parts that do not fit the
 * type, such as the fields of a later version, are written with the plain mapping. */
int convert_write_typed(const struct catalog_type *type, mesh_term term, mesh_buf *out);

/* Appends a term as JSON like convert_write_typed, but omits the struct fields whose value is nil. */
int convert_write_without_nulls(const struct catalog_type *type, mesh_term term, mesh_buf *out);

/* Appends the term of a JSON_PUT or JSON_PRINT pattern as JSON. Its tuples are instructions, which print.h lists. */
int convert_write_template(mesh_term term, enum quote_style style, mesh_buf *out);

/* Parses JSON with the plain mapping, and sorts each object's members by name. Recurses to the depth of the JSON. */
int convert_read_plain_sorted(mesh_bytes json, mesh_buf *out, mesh_reason *reason);

/* Parses a live client's JSON with the plain mapping. The depth limit is CONVERT_CLIENT_DEPTH minus `outer`. */
int convert_read_client(mesh_bytes json, size_t outer, mesh_buf *out, mesh_reason *reason);

/* Parses a live client's JSON, up to CONVERT_CLIENT_DEPTH deep, and sorts each object's members by name. */
int convert_read_client_sorted(mesh_bytes json, mesh_buf *out, mesh_reason *reason);

/* Parses JSON with the plain mapping, within the limits that mesh/json.h sets for documents. */
int convert_read_document(mesh_bytes json, mesh_buf *out, mesh_reason *reason);

/* Parses JSON with the plain mapping, as the first step of convert_read and convert_read_exact. It also rejects
 * integers beyond int64_t, lone surrogates and NUL in keys. */
int convert_read_strict(mesh_bytes json, size_t max_bytes, size_t max_elements, mesh_buf *out, mesh_reason *reason);

/* Appends a term of the plain mapping, with the members of each object sorted by name. Recurses to its depth. */
int convert_sort_plain(mesh_term term, mesh_buf *out);

/* Pops the hashes (cursor_hash_key) of an object's `count` (> 0) keys. Returns false if two may be equal. */
bool convert_pop_distinct_hashes(mesh_buf *hashes, uint32_t count);

/* Returns the first duplicate key in the map at the reader's position, or NULL if there is none or memory runs out. */
const uint8_t *convert_find_repeated_key(mesh_reader map);

static inline bool convert_starts(mesh_bytes text, char c)
{
    return text.len > 0 && *(const char *)text.data == c;
}

bool convert_is_utf8(mesh_bytes text);

/* Decodes either alphabet of RFC 4648, with or without padding, into at most text.len * 3 / 4 bytes. */
bool convert_decode_base64(mesh_bytes text, uint8_t *out, size_t *len);

/* Whether a JSON text is within the limits of convert_read_exact on size, depth and elements. */
bool convert_fits_exact(mesh_bytes json);

/* convert_put_prefixed appends prefix and text as one JSON string, and fails like convert_text. convert_put_base64
 * appends {"FORM":"BASE64"}, and convert_put_inspected appends {"$term":"TEXT"}. */
int convert_put_prefixed(mesh_buf *out, const char *prefix, mesh_bytes text);
int convert_put_base64(mesh_buf *out, const char *form, mesh_bytes bytes);
int convert_put_inspected(mesh_buf *out, mesh_bytes text);

/* Appends a JSON string. Returns MESH_EINVAL, with out unchanged, if text is not UTF-8, or MESH_ENOMEM. */
int convert_text(mesh_bytes text, mesh_buf *out);

/* Appends text verbatim, such as JSON punctuation. Returns the errors of mesh_buf_append. */
static inline int convert_put_raw(mesh_buf *out, const char *text)
{
    return mesh_buf_append(out, text, strlen(text));
}

#endif

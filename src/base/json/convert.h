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
    CONVERT_MAX_BYTES = 1 << 20,    /* the size of the JSON text */
    CONVERT_MAX_ELEMENTS = 1 << 16, /* the number of values and keys */
    CONVERT_MAX_DEPTH = MESH_TERM_MAX_DEPTH,
    CONVERT_CLIENT_DEPTH = 128, /* leaves a handler room to put a payload into its events and state */
    CONVERT_EXACT_MAX_BYTES = MESH_SNAPSHOT_MAX_BYTES / 2 * 3, /* holds the largest snapshot as base64 */
    CONVERT_EXACT_MAX_ELEMENTS = 1 << 18,
};

/* Parses JSON and replaces the content of out with the term. The term is marked as validated (out->sound), so that
 * calls do not check it again, unless it has an object such as {"$term": …}. On failure, out is empty and reason
 * describes the error and its position, in ASCII. Errors: MESH_EBADTERM (invalid JSON or UTF-8, duplicate or unknown
 * key, number too large), MESH_ETOOBIG, MESH_ENOMEM. */
int convert_read(mesh_bytes json, mesh_buf *out, mesh_reason *reason);

/* Like convert_read, with the members of each object sorted by name. Sets *reordered if that changed the term. */
int convert_read_sorted(mesh_bytes json, mesh_buf *out, bool *reordered, mesh_reason *reason);

/* Appends a valid term as compact JSON. Recurses to the depth of the term.
 * Returns the errors of mesh_inspect; out then contains partial output. */
int convert_write(mesh_term term, mesh_buf *out);

/* The start of a reason that has a position. number: a string literal, or a printf conversion. */
#define CONVERT_LINE(number) "line " number ", "

/* Like convert_read and convert_write, with the exact mapping and its limits. Whatever is written can be read: if the
 * text would exceed a limit, the elements of the term are written as $etf, or else the result is MESH_ETOOBIG. */
int convert_read_exact(mesh_bytes json, mesh_buf *out, mesh_reason *reason);
int convert_write_exact(mesh_term term, mesh_buf *out);

/* Like convert_read and convert_write, with the plain mapping. */
int convert_read_plain(mesh_bytes json, mesh_buf *out, mesh_reason *reason);
int convert_write_plain(mesh_term term, mesh_buf *out);

/* Like convert_write_plain, with the typed mapping of convert_typed_read.h. Parts that do not fit the type, such as the
 * fields of a later version, are written with the plain mapping. */
int convert_write_typed(const struct catalog_type *type, mesh_term term, mesh_buf *out);

/* Like convert_write_typed, without the fields of structs that are nil. */
int convert_write_without_nulls(const struct catalog_type *type, mesh_term term, mesh_buf *out);

/* Appends a duration {count, unit} as a term in milliseconds. Any other term is appended unchanged. */
int convert_put_milliseconds(mesh_term duration, mesh_buf *out);

/* Like convert_write_plain, with the instructions, spacing and errors that print.h describes. */
int convert_write_template(mesh_term term, enum quote_style style, mesh_buf *out);

/* Like convert_read_plain, with the members of each object sorted by name. Recurses to the depth of the JSON. */
int convert_read_plain_sorted(mesh_bytes json, mesh_buf *out, mesh_reason *reason);

/* Like convert_read_plain, for a live client: `outer` levels around the JSON count toward CONVERT_CLIENT_DEPTH. */
int convert_read_client(mesh_bytes json, size_t outer, mesh_buf *out, mesh_reason *reason);

/* Like convert_read_client without outer levels, with the members of each object sorted by name. */
int convert_read_client_sorted(mesh_bytes json, mesh_buf *out, mesh_reason *reason);

/* Like convert_read_plain, with the limits of mesh/json.h. */
int convert_read_document(mesh_bytes json, mesh_buf *out, mesh_reason *reason);

/* The first step of the mappings other than the plain one. Like convert_read_plain, but rejects integers beyond
 * int64_t, lone surrogates and NUL in keys. The caller limits the size, and writes the reason for MESH_ETOOBIG. Other
 * reasons name the offending token, and have hints for common mistakes. */
int convert_read_strict(mesh_bytes json, size_t max_elements, mesh_buf *out, mesh_reason *reason);

/* Appends a term of the plain mapping, with the members of each object sorted by name. Recurses to its depth. */
int convert_sort_plain(mesh_term term, mesh_buf *out);

/* Returns the hash of an object's key, for convert_pop_distinct_hashes. It is never 0. */
uint64_t convert_hash_key(const uint8_t *key, size_t len);

/* Removes the last count (> 0) hashes from the buffer. Returns true if they are distinct, and false if in doubt. */
bool convert_pop_distinct_hashes(mesh_buf *hashes, uint32_t count);

/* Returns the first key of the next map that equals an earlier one. NULL: there is none, or memory is exhausted. */
const uint8_t *convert_find_repeated_key(mesh_reader map);

static inline bool convert_starts(mesh_bytes text, char c)
{
    return text.len > 0 && *(const char *)text.data == c;
}

bool convert_is_utf8(mesh_bytes text);

/* Decodes either alphabet of RFC 4648, with or without padding, into at most text.len * 3 / 4 bytes. */
bool convert_decode_base64(mesh_bytes text, uint8_t *out, size_t *len);

/* Whether convert_read_exact's limits admit this text. */
bool convert_fits_exact(mesh_bytes json);

/* These append, in order: prefix and text as one JSON string, with the errors of convert_text; {"FORM":"BASE64"}; and
 * {"$term":"TEXT"}. */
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

/* Compiled patterns of mesh_build and mesh_match: an encoded term with one byte per *hole* (a placeholder like ~i). */
#ifndef BASE_TERM_PATTERN_H
#define BASE_TERM_PATTERN_H

#include <mesh/term.h>

#include "base/term/text/parse.h"

/* The deepest nesting of a pattern. It is lower than the limit for terms, because matching recurses over a pattern. */
#define PATTERN_MAX_DEPTH 64

/* The flags of a compiled pattern. */
enum {
    PATTERN_HAS_ANY = 1,      /* the pattern contains `_`, so mesh_build rejects it */
    PATTERN_HAS_KEY_HOLE = 2, /* the pattern has a placeholder in a map key, so mesh_match rejects it */
    PATTERN_HAS_STRUCT = 4,   /* the pattern contains ~m, so no fast path applies */
    PATTERN_HAS_TAIL = 8,     /* the pattern contains `|`, so mesh_build flattens [1 | [2]] to [1, 2] */
};

enum { PATTERN_EMPTY, PATTERN_FILLING, PATTERN_READY, PATTERN_TOO_LONG };

/* A compiled pattern for one call: the call site's cached one, or a private copy. */
struct program {
    const struct mesh_pattern *pattern;
    const uint8_t *code; /* the encoded pattern; the 16 bytes after its end may be read too */
    size_t len;
    struct mesh_pattern local; /* the private copy, used if the call site has no cache or the code is too long for it */
    mesh_buf long_code;
};

/* Whether the call site's cache holds the compiled form of this text. */
static inline bool pattern_is_ready(const struct mesh_pattern *site, const char *text)
{
    /* Acquire: pairs with the release in pattern_publish, and makes the compiled code visible. */
    return site && __atomic_load_n(&site->state, __ATOMIC_ACQUIRE) == PATTERN_READY && site->text == text;
}

/* Returns the argument type that mesh_match fills for a placeholder, or MESH_ARG_NONE. All integers count as int64. */
static inline enum mesh_arg_type pattern_target_of(uint8_t hole)
{
    static const uint8_t targets[HOLE_END] = {
        [HOLE_INT] = MESH_ARG_TO_INT64,     [HOLE_UINT] = MESH_ARG_TO_INT64, [HOLE_FLOAT] = MESH_ARG_TO_DOUBLE,
        [HOLE_BINARY] = MESH_ARG_TO_BYTES,  [HOLE_ATOM] = MESH_ARG_TO_BYTES, [HOLE_BOOL] = MESH_ARG_TO_BOOL,
        [HOLE_TERM] = MESH_ARG_TO_TERM,     [HOLE_PID] = MESH_ARG_TO_PID,    [HOLE_REF] = MESH_ARG_TO_REF,
        [HOLE_STRUCT] = MESH_ARG_TO_STRUCT,
    };
    return (enum mesh_arg_type)targets[hole];
}

/* Gets the compiled pattern from the call site's cache `site`, which may be NULL. Otherwise compiles text, and caches
 * it if the cache is empty. Call pattern_close even after a failure. Returns the errors of parse_text. On MESH_EINVAL,
 * *column is the position of the error; column may be NULL. */
int pattern_open(struct program *program, struct mesh_pattern *site, const char *text, size_t *column);
void pattern_close(struct program *program);

/* Whether an address is in the term of a mesh_constant. Takes time linear in the number of constants. */
bool pattern_is_constant(const void *address);

/* Stores `at` in *column (may be NULL), and returns MESH_EINVAL. */
int pattern_reject(size_t *column, uint32_t at);

/* Reports an argument that is invalid for the placeholder with the index `hole`. Returns MESH_EINVAL. */
int pattern_reject_argument(const struct mesh_pattern *p, size_t *column, uint32_t hole);

/* A malformed pattern or a wrong argument is a bug that would look like a failed match, so it is reported to a
 * callback. Each call site is reported once, for up to PATTERN_ERRORS_MAX sites. */
enum { PATTERN_ERRORS_MAX = 64 };
void pattern_report_error(const struct mesh_pattern *site, const char *literal, size_t column);

/* Receives the report of a malformed pattern or a wrong argument. It may run on any thread, and inside a handler. */
typedef void (*pattern_error_fn)(const char *literal, size_t column);
void pattern_set_error_callback(pattern_error_fn fn);

/* Reports a malformed pattern or a wrong argument count at column `at`. site and column may be NULL. */
static inline void pattern_reject_call(const struct mesh_pattern *site, const char *text, size_t *column, size_t at)
{
    if (site != NULL) /* only literal patterns have a site; an error in run-time input is not a bug to report */
        pattern_report_error(site, text, at);
    if (column != NULL)
        *column = at;
}

#endif

/* Parser of terms in Elixir syntax, shared by mesh_parse and the pattern compiler. */
#ifndef BASE_TERM_TEXT_PARSE_H
#define BASE_TERM_TEXT_PARSE_H

#include <mesh/term.h>

/* A hole is a placeholder such as ~i. In a compiled pattern it is one of these bytes; none of them is an ETF tag. */
enum hole {
    HOLE_INT = 1, /* the placeholder ~i; must equal MESH_HOLE_INT_ of mesh/pattern.h */
    HOLE_UINT,
    HOLE_FLOAT,
    HOLE_BINARY,
    HOLE_TEXT,
    HOLE_ATOM,
    HOLE_BOOL,
    HOLE_TERM,
    HOLE_PID,
    HOLE_REF,
    HOLE_STRUCT,
    HOLE_ANY, /* the wildcard `_`, which takes no argument */
    HOLE_END,
};

/* The placeholders (holes) of a pattern in order, excluding `_`. Columns start at 1. */
struct holes {
    uint32_t count;
    uint32_t in_key;     /* column of the first hole in a map key, or 0 */
    uint32_t any_column; /* column of the first `_`, or 0 */
    uint32_t at[MESH_PATTERN_MAX_HOLES];
    uint32_t column[MESH_PATTERN_MAX_HOLES];
};

/* Parses text and appends the term, which may nest max_depth deep (at most MESH_TERM_MAX_DEPTH). Placeholders are
 * recorded in `holes`, or rejected if `holes` is NULL. Errors are as for mesh_parse, but column must not be NULL. */
int parse_text(const char *text, size_t len, uint32_t max_depth, struct holes *holes, mesh_buf *out, size_t *column);

#endif

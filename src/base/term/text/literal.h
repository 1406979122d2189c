/* Elixir structs that have a literal syntax: 1..10//2, ~D[2026-02-28], ~r/a+/i. MapSet contains arbitrary terms, and is
 * handled with the containers in inspect.c and parse.c.
 *
 * A struct prints as a literal only if it has exactly Elixir's fields with valid values, so parsing restores it. */
#ifndef BASE_TERM_TEXT_LITERAL_H
#define BASE_TERM_TEXT_LITERAL_H

#include "base/term/text/print.h"
#include "base/term/text/scan.h"

/* Maximum nesting depth of the terms that the literal_scan functions append. */
#define LITERAL_DEPTH 2

/* Prints a validated map of `count` fields whose __struct__ is `name`. Returns false, having printed nothing, if the
 * struct has no literal syntax. */
bool literal_print(struct print *p, mesh_bytes name, mesh_term map, uint32_t count);

/* Whether the input continues with an integer and "..". */
bool literal_is_range(const struct scan *s);

/* Each of these parses one literal and appends its term. On MESH_EINVAL, the scanner is left at the error. */
int literal_scan_range(struct scan *s, mesh_buf *out);
int literal_scan_sigil(struct scan *s, mesh_buf *out); /* the input is at ~D, ~T, ~N or ~U */

#endif

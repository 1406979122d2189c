/* Readers for Elixir's own kinds of values: keyword lists, sets, dates and times.
 *
 * These pure functions accept any bytes, and advance the reader only on success. They return MESH_ENOMATCH if the term
 * is of another kind, or is malformed. For a malformed one they also set `why`, which may be NULL. */
#ifndef BASE_TERM_ELIXIR_VALUES_H
#define BASE_TERM_ELIXIR_VALUES_H

#include <mesh/term.h>

/* Advances past the tuple header of an {atom, value} element of a keyword list, so that its key is next. */
int elixir_values_enter_keyword(mesh_reader *r, mesh_reason *why);

/* Reads a keyword list without repeated keys, and replaces the content of out with the map of its pairs.
 * Other errors: those of mesh_term_check and mesh_buf_reserve. */
int elixir_values_read_keywords(mesh_reader *r, mesh_buf *out, mesh_reason *why);

/* Reads a MapSet. If takes_bare is true, it also reads an Erlang set (:sets, version 2), which is a map whose values
 * are all []. Sets *members to a reader at the first of *count pairs, whose keys are the set's elements. */
int elixir_values_read_set(mesh_reader *r, bool takes_bare, mesh_reader *members, uint32_t *count);

/* Reads a time or a duration in microseconds. If is_point is true, it reads a DateTime, or a NaiveDateTime or Date in
 * UTC, as the time since 1970. Otherwise it reads a Time (since midnight), or a Duration without months and years. */
int elixir_values_read_time(mesh_reader *r, bool is_point, int64_t *time_us, mesh_reason *why);

#endif

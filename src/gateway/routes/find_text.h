/* The conditions of a query by tag, from the text of a URL or a command line (mesh_key_parse). No I/O. */
#ifndef GATEWAY_ROUTES_FIND_TEXT_H
#define GATEWAY_ROUTES_FIND_TEXT_H

#include <mesh/find.h>

enum { FIND_TEXT_CONDITIONS = 4 };

#define FIND_TEXT_EXPECTED "expected a value of at most 1,024 bytes: a string, a number, an atom, or a tuple of those"
#define FIND_TEXT_BACKWARD "the range runs backward: `from` is its lower end, and in reverse its upper end"

/* The names of the conditions: "equal", "from", "to" and "prefix". */
extern const char *const find_text_names[FIND_TEXT_CONDITIONS];

/* A query with the storage for its conditions. It must not be moved in memory. */
struct find_text {
    mesh_query query;
    mesh_buf values[FIND_TEXT_CONDITIONS]; /* the values of the query's conditions */
};

void find_text_init(struct find_text *f);
void find_text_fini(struct find_text *f);

/* Sets the condition with this index in find_text_names. Returns the errors of mesh_key_parse. */
int find_text_set(struct find_text *f, size_t condition, mesh_bytes text);

/* Whether `to` precedes `from` in the query's direction. Nothing could then match, so such a range is a user's
 * mistake. */
bool find_text_is_backward(const struct find_text *f);

#endif

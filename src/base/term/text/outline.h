/* Describes a term without its data, for the log. Thread-safe. */
#ifndef BASE_TERM_TEXT_OUTLINE_H
#define BASE_TERM_TEXT_OUTLINE_H

#include <mesh/term.h>

/* Returns the type of the reader's next term as a static placeholder, such as "<string>". nil and [] stand for
 * themselves. */
const char *outline_type(mesh_reader r);

/* Formats a term like mesh_inspect_text, but shows only its atoms, outer tuples and maps: {:login, <string>}. */
const char *outline_text(mesh_term term, char *text, size_t size);

#endif

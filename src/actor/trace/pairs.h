/* Reads the lists of key=value pairs in OpenTelemetry's variables. */
#ifndef ACTOR_TRACE_PAIRS_H
#define ACTOR_TRACE_PAIRS_H

#include <stddef.h>

/* Both strings point into the list. A NULL key marks an entry without a key or "=", or with an invalid escape. */
struct trace_pair {
    const char *key, *value;
};

/* Decodes a list in place, and skips its empty entries. Stores the first `max` entries, and returns the number of all.
 * An escaped NUL is invalid. */
size_t trace_pairs_split(char *list, struct trace_pair *pairs, size_t max);

/* Removes the white space around a string in place, and returns its new beginning. */
char *trace_trim(char *text);

#endif

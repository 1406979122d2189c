/* Detection of string literals and other constants, whose address can serve as a cache key. */
#ifndef BASE_UTIL_LITERALS_H
#define BASE_UTIL_LITERALS_H

#include <stdbool.h>

/* Whether an address is that of a constant which lasts as long as the program: one of the executable, or of a shared
 * object that literals_add_object has noted. Constants that have pointers count too. Thread-safe. */
bool literals_are_permanent(const void *address);

/* Returns the text itself if it is permanent, and otherwise a permanent copy, which equal texts share. Returns NULL if
 * the space for copies is full. Thread-safe. */
const char *literals_keep(const char *text);

/* Notes that the shared object which contains this address is never unloaded. Objects beyond a limit are ignored. */
void literals_add_object(const void *address);

#endif

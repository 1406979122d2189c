/* Texts that can be recognised by their address. */
#ifndef BASE_LITERALS_H
#define BASE_LITERALS_H

#include <stdbool.h>

/* Whether text lies in the read-only memory of the program's executable, where it never changes. Not that of a shared
 * object: another one may be loaded at the same address. Any thread. */
bool literals_contain(const char *text);

#endif

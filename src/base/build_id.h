/* Identifies the build of the executable or shared object that contains some code. */
#ifndef BASE_BUILD_ID_H
#define BASE_BUILD_ID_H

#include <stdint.h>

/* Returns a hash of the GNU build id of the loaded object that contains address. If it was linked without one, its code
 * and constants are hashed instead, which takes about a millisecond per megabyte. The result is the same in every
 * program that loads the object, and 0 if there is no such object. Thread-safe. */
uint64_t build_id_at(uintptr_t address);

#endif

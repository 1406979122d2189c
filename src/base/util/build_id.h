/* Identifies the build of the executable or shared object that contains some code. */
#ifndef BASE_UTIL_BUILD_ID_H
#define BASE_UTIL_BUILD_ID_H

#include <stdint.h>

enum { BUILD_ID_MAX = 32 }; /* the most bytes of a build id that are printed */

/* Identifies an executable or shared object. hash and id are the same in every program that loads the object. */
struct build {
    uint64_t hash;                 /* hash of the GNU build id or, without one, of the object's code and constants */
    char id[2 * BUILD_ID_MAX + 1]; /* the build id in hexadecimal, as `readelf -n` prints it, or else `hash` */
    char *file;                    /* the path by which the object was loaded */
};

/* Describes the loaded object that contains address. If there is none, hash is 0 and both texts are empty. Hashing an
 * object without a build id takes about a millisecond per megabyte. Thread-safe. */
void build_init(struct build *build, uintptr_t address);
void build_fini(struct build *build);

#endif

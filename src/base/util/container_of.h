/* Conversion from a member to the struct that embeds it, for intrusive lists, timers and callbacks. */
#ifndef BASE_UTIL_CONTAINER_OF_H
#define BASE_UTIL_CONTAINER_OF_H

#include <stddef.h>

/* Returns the `type` whose `member` is at `pointer`. The ?: expression makes the compiler check the pointer's type. */
#define container_of(pointer, type, member)                                                                            \
    ((type *)((char *)(1 ? (pointer) : &((type *)NULL)->member) - offsetof(type, member)))

#endif

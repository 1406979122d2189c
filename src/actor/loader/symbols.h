/* Names the code at an address, for stack traces.
 *
 * dladdr knows only exported functions, which a module's handlers rarely are. The other names are in a part of the
 * file that is not loaded, so each search maps the file. It allocates nothing and waits only for the lock of dladdr,
 * so a crashed thread may search. C++ names stay mangled, because demangling allocates. */
#ifndef ACTOR_LOADER_SYMBOLS_H
#define ACTOR_LOADER_SYMBOLS_H

#include <stdint.h>

enum symbols_source {
    SYMBOLS_OF_COPIES, /* only the private copies of modules */
    SYMBOLS_OF_FILES,  /* other files too, which may block, and raise SIGBUS if one is truncated meanwhile */
};

struct symbols_place {
    const char *file;   /* the name of the loaded object, or NULL if none has the address */
    uintptr_t in_file;  /* the address as addr2line expects it */
    char function[400]; /* empty if unknown; a longer name loses its end */
    uintptr_t offset;   /* the offset from the function's start; equal to in_file if the function is unknown */
};

/* Fills *place with the file and the function that contain an address. Thread-safe. */
void symbols_find(uintptr_t address, enum symbols_source source, struct symbols_place *place);

#endif

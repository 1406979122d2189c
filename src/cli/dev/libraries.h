/* The shared libraries that the node of `mesh dev` has loaded. A reload replaces none of them, so a change needs a
 * restart. They are taken from the node's memory map, which includes indirect dependencies and those of dlopen. */
#ifndef CLI_DEV_LIBRARIES_H
#define CLI_DEV_LIBRARIES_H

#include <mesh/error.h>

#include "cli/dev/child.h"

struct dev_library {
    char *path;
    uint64_t stamp; /* the file's stamp at the last scan */
    uint64_t hash;  /* the hash of the loaded contents; 0 if unknown, so that any new file counts as a change */
    bool has_changed;
};

/* A list of libraries. It starts zeroed. */
struct dev_libraries {
    struct dev_library *at;
    size_t count, capacity;
    mesh_reason binding; /* which library uses which symbol of a module, or "" */
};

/* Adds the libraries that a process has loaded since the last call. Does nothing if there is no such process. */
void dev_libraries_learn(struct dev_libraries *l, pid_t node);

/* Returns true if any file differs from the previous scan. A missing one does not count until it is back. */
bool dev_libraries_scan(struct dev_libraries *l);

/* Returns the path of the first library that differed from the loaded one at the last scan, or NULL. */
const char *dev_libraries_first_change(const struct dev_libraries *l);

/* Returns true and sets l->binding if a library uses a symbol of these module files, or did at an earlier call. After a
 * reload, it would still use the old version. */
bool dev_libraries_find_binding(struct dev_libraries *l, const struct dev_words *modules);

void dev_libraries_clear(struct dev_libraries *l);

#endif

/* Reads a shared object before dlopen does: whether it is complete, what it was built for, and how it is linked.
 *
 * dlopen maps segments without checking the file's length, so a partly copied plugin would kill the program with
 * SIGBUS. These pure functions reject it first, and accept any bytes as input. All other defects are left to dlopen,
 * which runs the file's code anyway. */
#ifndef ACTOR_LOADER_ELF_H
#define ACTOR_LOADER_ELF_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/plugin.h>

enum { ELF_SEGMENTS_MAX = 256, ELF_NEEDED_MAX = 128 };

/* The facts that elf_read finds about a shared object. The texts point into the file. A file without section headers
 * has only the first three fields. */
struct elf_object {
    size_t loaded_bytes; /* the length of the part of the file that contains all loadable segments */
    /* The MESH_PLUGIN_VERSION in the file's notes, or 0; if the notes differ, one that is not this library's. */
    uint32_t version;
    bool uses_origin;   /* $ORIGIN is in a search path, or in a text that the file may pass to dlopen */
    bool is_library;    /* the file's symbols declare no modules */
    bool unfinished;    /* the section headers, which a linker writes last, are present but invalid */
    const char *soname; /* DT_SONAME, or NULL */
    size_t needed_count;
    const char *needed[ELF_NEEDED_MAX]; /* the first DT_NEEDED entries */
    const char *unique;                 /* the first STB_GNU_UNIQUE definition that is unsafe to share, or NULL */
    mesh_bytes symbols, symbol_names;   /* the dynamic symbol table, and its strings */
};

/* Returns MESH_PLUGIN_FINE and sets *object, or returns MESH_PLUGIN_NOT_ELF, _NOT_SHARED or _TRUNCATED. */
mesh_plugin_problem elf_read(mesh_bytes file, struct elf_object *object);

/* Returns the next symbol of a MESH_ACTOR in C, or NULL. The search begins at *index, which must be 0 at first. */
const char *elf_next_actor(const struct elf_object *object, size_t *index);

/* Returns the name of a definition in `module` that `library` needs or has a weak default for, or NULL. */
const char *elf_find_binding(const struct elf_object *library, const struct elf_object *module);

/* Returns the name that the full symbol table of a program or shared object has for the function at an address, and
 * sets *offset to the distance from its start. NULL: there is none, as in a stripped file. */
const char *elf_find_function(mesh_bytes file, uint64_t address, uint64_t *offset);

#endif

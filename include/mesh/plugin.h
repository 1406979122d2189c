/* Plugins: packaging modules as a shared object, and loading one into a node.
 *
 * A plugin exports each MESH_ACTOR, in C and in C++. It lists any other modules once:
 *
 *   MESH_PLUGIN(&room, &lobby);
 *
 * Build it as a shared object that is not linked with this library. The loading program provides the library's
 * functions, so it must be linked with libmesh.so, or with libmesh.a and -rdynamic.
 *
 *   cc -std=c11 -shared -fPIC $(pkg-config --cflags mesh) room.c -o room.so
 *
 * Build it with the headers of the release that loads it. MESH_PLUGIN and MESH_ACTOR mark the file with their
 * MESH_PLUGIN_VERSION. A file with another number, or with none, is rejected before it or its libraries are loaded.
 *
 * A plugin stays loaded until the program exits, even after the node stops, because processes, timers and threads may
 * still be running its code. All nodes of the program that load the same file share its static variables.
 *
 * The program runs a private copy of the file, so the file may be overwritten, and mesh_reload_files then loads the new
 * build. A file is loaded in place, with a warning in the log, if it uses $ORIGIN, if the program has already loaded it
 * as a library, or if the system allows no executable copy. Such a file must not be overwritten, and cannot be
 * reloaded.
 *
 * Loading a plugin runs its code with the program's full privileges, so load only trusted files. */
#ifndef MESH_PLUGIN_H
#define MESH_PLUGIN_H

#include <stddef.h>
#include <stdint.h>

#include <mesh/module.h>
#include <mesh/node.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The version of the binary interface between a plugin and the library, which accepts only its own. It is raised by
 * every change that compiled code would notice: that of a struct's layout, a constant's value or a function's signature
 * in any header, of what inline code expects of the library, or the removal of a function. A patch release keeps it. */
#define MESH_PLUGIN_VERSION 2

#define MESH_PLUGIN_MAGIC 0x4e4947554c50484du /* "MHPLUGIN" as a little-endian integer */
#define MESH_PLUGIN_SYMBOL "mesh_plugin_entry"
#define MESH_PLUGIN_ACTORS_SYMBOL                                                                                      \
    "mesh_plugin_actors" /* a function that returns the mesh_plugin of MESH_ACTOR in C++ */
#define MESH_PLUGIN_ACTOR_PREFIX_ "mesh_plugin_actor_" /* name prefix of the module pointer of each MESH_ACTOR in C */
#define MESH_PLUGIN_MODULES_MAX 1024u                  /* maximum number of modules in one plugin */

/* Marks an object file with an ELF note that has the owner "Mesh", MESH_PLUGIN_VERSION as its type, and no contents.
 * Linkers and strip keep notes, whichever symbols they hide. Every release must read this form. Internal. */
#define MESH_PLUGIN_NOTE_OWNER_ "Mesh"
#define MESH_PLUGIN_NOTE_ MESH_PLUGIN_NOTE_OF_(MESH_PLUGIN_VERSION)
#define MESH_PLUGIN_NOTE_OF_(version) MESH_PLUGIN_NOTE_QUOTE_(version)
#define MESH_PLUGIN_NOTE_QUOTE_(version)                                                                               \
    __asm__(".pushsection .note.mesh, \"a\", %note\n.balign 4\n.long 5, 0, " #version "\n"                             \
            ".asciz \"" MESH_PLUGIN_NOTE_OWNER_ "\"\n.balign 4\n.popsection")

/* The table of modules that a plugin exports. MESH_PLUGIN defines it. */
typedef struct mesh_plugin {
    uint64_t magic;   /* must be MESH_PLUGIN_MAGIC */
    uint32_t version; /* the MESH_PLUGIN_VERSION with which the plugin was built */
    uint32_t size;    /* sizeof(mesh_plugin) when the plugin was built */
    const mesh_module *const *modules;
    uint64_t count; /* number of entries in modules, 1 to MESH_PLUGIN_MODULES_MAX */
} mesh_plugin;

/* The symbol that MESH_PLUGIN defines in a plugin and mesh_load_modules looks up. The library does not define it. */
extern MESH_API const mesh_plugin mesh_plugin_entry;

/* Declares the modules of a plugin, given as pointers to mesh_module. Use it once per shared object, at file scope,
 * followed by a semicolon. */
#define MESH_PLUGIN(...)                                                                                               \
    MESH_PLUGIN_NOTE_;                                                                                                 \
    static const mesh_module *const mesh_plugin_modules[] = {__VA_ARGS__};                                             \
    const mesh_plugin mesh_plugin_entry = {MESH_PLUGIN_MAGIC, MESH_PLUGIN_VERSION, (uint32_t)sizeof(mesh_plugin),      \
                                           mesh_plugin_modules,                                                        \
                                           sizeof mesh_plugin_modules / sizeof mesh_plugin_modules[0]}

/* The reason why mesh_load_modules rejected a file. The numbers are part of the ABI. */
typedef enum mesh_plugin_problem {
    MESH_PLUGIN_FINE = 0,
    MESH_PLUGIN_NOT_FOUND,     /* the file does not exist or cannot be read */
    MESH_PLUGIN_NOT_ELF,       /* the file is not in ELF format */
    MESH_PLUGIN_NOT_SHARED,    /* the ELF file is not a shared object for this architecture */
    MESH_PLUGIN_TRUNCATED,     /* the file is shorter than its headers say */
    MESH_PLUGIN_NOT_LOADABLE,  /* dlopen failed, usually because a library or symbol is missing */
    MESH_PLUGIN_NO_SYMBOL,     /* the shared object does not use MESH_PLUGIN */
    MESH_PLUGIN_OTHER_VERSION, /* the plugin has another MESH_PLUGIN_VERSION, and must be rebuilt */
    MESH_PLUGIN_OTHER_SIZE,    /* the plugin's mesh_plugin has the wrong size or magic number */
    MESH_PLUGIN_BAD_MODULE,    /* the plugin's list of modules is invalid, or the node rejected one of them */
} mesh_plugin_problem;

/* Loads a plugin (a shared object) and registers its modules with a node: either all of them or none. Any number of
 * nodes can load any number of plugins. Loading a path again succeeds and changes nothing, even if the file has
 * changed. Thread-safe, but it blocks on file I/O, so do not call it from a handler.
 * path: the file to load. A name without a '/' refers to the working directory; the library path is not searched.
 * problem: may be NULL; receives the reason for a rejection as a code.
 * reason: may be NULL; receives it as text. Both are always set, unless node or path is invalid.
 * Errors: MESH_EINVAL (node or path is NULL, or path is empty), MESH_EPLUGIN (see problem), and the errors of
 * mesh_register_module, for which problem is MESH_PLUGIN_BAD_MODULE. */
MESH_API int mesh_load_modules(mesh_node *node, const char *path, mesh_plugin_problem *problem, mesh_reason *reason);

/* Reads every file of mesh_load_modules again, from the same path, and replaces the modules of those that have changed:
 * either all of them or none. Modules that a file has gained are registered. The node must be reloadable. Use
 * mesh_await_reload (mesh/reload.h) afterwards to learn whether the processes have switched.
 *
 * The new files are first loaded in a child process, which is a fork of this one without its descriptors. So their
 * constructors run more than once, and the program gets a SIGCHLD. No handler of pthread_atfork runs. Thread-safe, but
 * it blocks, so do not call it from a handler.
 * timeout_ms: for loading in the child; 0 selects 10 s. A file that hangs is tried again, for 30 % more in all.
 * changed: may be NULL; receives the number of files that have changed.
 * reason: may be NULL; receives the reason for a failure, after the path if it concerns one file.
 * Errors: MESH_EPLUGIN (a file is invalid, or it crashes, exits or hangs while loading), MESH_EINVAL (node is NULL or
 * not reloadable; or the change needs a restart: a module is missing, the file cannot be reloaded, or see
 * mesh_replace_modules), MESH_ELIMIT (MESH_RELOADS_MAX is reached), MESH_EBUSY (another reload of this node is
 * running), MESH_ESYSTEM (fork failed), and the others of mesh_replace_modules. */
MESH_API int mesh_reload_files(mesh_node *node, uint32_t timeout_ms, size_t *changed, mesh_reason *reason);

/* A file that a node has loaded. Set size to sizeof(mesh_plugin_info). The texts are valid until the node stops. */
typedef struct mesh_plugin_info {
    size_t size;
    const char *path;  /* the file's absolute path */
    const char *build; /* the current version's build id in hexadecimal, or a hash of its code */
    /* The mangled name of a C++ static that all versions of the file share (STB_GNU_UNIQUE), or "". */
    const char *shared_symbol;
    uint64_t failed_reloads; /* calls of mesh_reload_files that failed while this file was unreadable or had changed */
} mesh_plugin_info;

/* Describes the index-th file that a node has loaded, counting from 0. Thread-safe, and does not block.
 * Errors: MESH_EINVAL (NULL, or wrong size field), MESH_ENOMATCH (the node has no more files). */
MESH_API int mesh_plugin_read(mesh_node *node, size_t index, mesh_plugin_info *info);

#ifdef __cplusplus
}
#endif

#endif

/* The shared objects that this program has loaded as plugins.
 *
 * The kernel maps a shared object's file, so overwriting it changes or truncates running code. An image is therefore
 * loaded from a private copy, and then given the name of the original in the dynamic linker's list. dladdr, stack
 * traces, sanitizers and debuggers take the name from there.
 *
 * An image that a node has accepted is never unloaded, because processes, timers and threads may still run its code. */
#ifndef ACTOR_LOADER_PLUGIN_IMAGE_H
#define ACTOR_LOADER_PLUGIN_IMAGE_H

#include <sys/stat.h>

#include "actor/loader/module_file.h"
#include "base/util/build_id.h"

/* A loaded plugin. plugin_image_lock guards the fields, apart from `fd` and the constant `earlier_copy`, `name`,
 * `build` and `shared_symbol`. */
struct plugin_image {
    struct plugin_image *next;
    const struct plugin_image *earlier_copy;
    void *handle; /* from dlopen */
    char *path;   /* the absolute path of the file */
    char *name;   /* the file's name as the program gave it */
    char *copy;   /* the name under which the copy was loaded; NULL if the file is loaded in place */
    char *alias;  /* the image's soname, or the name by which another plugin needs it, or NULL */
    char *pinned; /* why the image cannot be reloaded, or NULL */
    struct module_file_id id;
    struct build build;
    char *shared_symbol;        /* the first STB_GNU_UNIQUE symbol, or "" */
    const mesh_module **actors; /* the modules that MESH_ACTOR declares in C */
    size_t actor_count;
    bool accepted;      /* a node has registered the image's modules */
    _Atomic int fd;     /* the descriptor of the copy until the image is retired; otherwise -1 */
    struct stat status; /* the result of fstat on `fd` */
    /* The length of the loaded part; the rest of the copy is only for debuggers and stack traces. */
    size_t loaded_bytes;
};

enum plugin_image_purpose {
    PLUGIN_IMAGE_LOAD,   /* nodes share an image, and a file is loaded in place if it must be */
    PLUGIN_IMAGE_RELOAD, /* static variables start afresh, so the file must be loaded from a copy */
};

/* Returns the descriptor of the copy for which dladdr gave this very pointer as dli_fname, or -1. It stays open until
 * plugin_image_return_copy, which must follow in either case. Both are async-signal-safe. */
int plugin_image_borrow_copy(const char *name);
void plugin_image_return_copy(void);

/* One recursive lock for the program. All functions below need it. */
void plugin_image_lock(void);
void plugin_image_unlock(void);

/* Finds or loads the image of a file. The caller then accepts or discards it. Fails with MESH_EPLUGIN. A file for
 * another MESH_PLUGIN_VERSION never reaches dlopen, which would run its constructors and load the libmesh that it
 * needs. */
int plugin_image_open(const char *path, const char *name, const struct module_file *file,
                      enum plugin_image_purpose purpose, struct plugin_image **image, struct plugin_fault *fault);

/* Notes that a node has registered the modules of an image. */
void plugin_image_accept(struct plugin_image *image);

/* Unloads an image, or retires it if it was loaded from a copy. Does nothing if a node has accepted the image. */
void plugin_image_discard(struct plugin_image *image);

/* Frees the descriptor and the debug information of a replaced image, unless a report is reading symbols. */
void plugin_image_retire(struct plugin_image *image);

#endif

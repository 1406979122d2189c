/* The files that one node has loaded, in order, each with the image that it runs. They are the only paths that a reload
 * reads. The list only grows. It changes under plugin_image_lock, and any thread may read it without. */
#ifndef ACTOR_LOADER_PLUGIN_SET_H
#define ACTOR_LOADER_PLUGIN_SET_H

#include <stdatomic.h>

#include "actor/loader/plugin_image.h"

/* The atomics are sequentially consistent: a reader sees an entry or image only when it is complete. */
struct plugin_entry {
    struct plugin_entry *_Atomic next;
    struct plugin_image *_Atomic image;
    char *path, *name; /* the absolute path, and the name as the program gave it */
    _Atomic uint64_t failed_reloads;
};

struct plugin_set {
    struct plugin_entry *_Atomic first;
    size_t count;           /* under plugin_image_lock, like `versions` */
    uint32_t versions;      /* reloads that have loaded an image, even if it was then refused */
    _Atomic bool reloading; /* set during mesh_reload_files */
};

struct plugin_set *plugin_set_create(void);
void plugin_set_destroy(struct plugin_set *set);

bool plugin_set_has(const struct plugin_set *set, const char *path);
void plugin_set_add(struct plugin_set *set, const char *path, const char *name, struct plugin_image *image);

#endif

/* The steps that loading and reloading a plugin have in common. */
#ifndef NODE_API_PLUGIN_TABLE_H
#define NODE_API_PLUGIN_TABLE_H

#include "actor/loader/plugin_image.h"

/* The modules of MESH_PLUGIN and those of MESH_ACTOR, as one list. */
struct plugin_table {
    size_t count;
    const mesh_module *modules[3 * MESH_PLUGIN_MODULES_MAX];
};

/* Reads an image's modules and validates each. Takes no lock of the node, which may be NULL. Errors: MESH_EPLUGIN, and
 * those of check_module. */
int plugin_table_read(const mesh_node *node, const struct plugin_image *image, struct plugin_table *table,
                      struct plugin_fault *fault);

bool plugin_lists(const mesh_module *const *modules, size_t count, const mesh_module *module);

/* Sets *fault for the error of the module at an index, and returns that error. */
int plugin_reject_module(const mesh_node *node, const struct plugin_table *p, size_t at, int error,
                         struct plugin_fault *fault);

/* Logs the hazards of an image that the node has accepted. */
void plugin_warn(mesh_node *node, const struct plugin_image *image);

#endif

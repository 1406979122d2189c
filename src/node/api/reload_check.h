/* The comparison of types that precedes a reload. */
#ifndef NODE_API_RELOAD_CHECK_H
#define NODE_API_RELOAD_CHECK_H

#include <mesh/reload.h>

/* Compares valid modules with the saved data of a reloadable node, and reports and logs the differences. Runs as user
 * code, and may wait for the store. Sets *why on failure. Errors: MESH_ENOMATCH (a difference refuses the reload), and
 * those of schemas_read and task_blocking. */
int reload_check_types(mesh_node *node, const mesh_module *const *modules, size_t count,
                       const mesh_reload_options *options, mesh_reason *why);

#endif

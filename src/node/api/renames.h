/* Refuses a registration that would leave saved data behind under a former name, and serve defaults instead.
 *
 * Data looks renamed if a field, a table or a module is gone, and one that the store has never recorded is new. So a
 * mere removal passes, and so does a return to an earlier build. The functions block. They refuse
 * nothing if the store cannot be read. Their error is MESH_ENOMATCH, and *why says how to go on. */
#ifndef NODE_API_RENAMES_H
#define NODE_API_RENAMES_H

#include <mesh/node.h>

/* Checks a valid module that is about to be registered together with the `count` modules of `batch`. */
int renames_check_module(mesh_node *node, const mesh_module *module, const mesh_module *const *batch, size_t count,
                         mesh_reason *why);

/* Checks that no module with states in a capability that is about to be registered has got another name. */
int renames_check_capabilities(mesh_node *node, const char *const *names, size_t count, mesh_reason *why);

/* Call this after modules were registered. Once they have passed both checks, the store records their names, so that a
 * module which has never run is not taken for a new one later. */
void renames_note_modules(mesh_node *node);

#endif

/* Builder of the mesh_names lists that public functions return. */
#ifndef NODE_CORE_NAME_LIST_H
#define NODE_CORE_NAME_LIST_H

#include <stddef.h>

#include <mesh/node.h>

/* Copies the names into a list that the caller frees with mesh_names_free. Errors: MESH_ENOMEM. */
int name_list_create(const char *const *names, size_t count, mesh_names **out);

/* Like name_list_create, but sorts the names. Always frees them and their array. */
int name_list_take_sorted(char **names, size_t count, mesh_names **out);

#endif

/* Lists of names, in the form that the public functions give them in. */
#ifndef NODE_SERVICES_NAME_LIST_H
#define NODE_SERVICES_NAME_LIST_H

#include <stddef.h>

#include <mesh/node.h>

/* Copies count names, in their order, into one allocation, which the caller frees with mesh_names_free. MESH_ENOMEM. */
int name_list_create(const char *const *names, size_t count, mesh_names **out);

#endif

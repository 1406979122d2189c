/* List of this machine's host names and addresses, used to guess the part of a local node's name after the @. */
#ifndef CLI_CONFIG_HOSTS_H
#define CLI_CONFIG_HOSTS_H

#include <stddef.h>

#include <mesh/node.h>

enum { HOSTS_LOCAL_MAX = 32 };

/* Fills `hosts`, most likely first and without duplicates. Returns their number. */
size_t hosts_list_local(char hosts[HOSTS_LOCAL_MAX][MESH_NAME_SIZE]);

#endif

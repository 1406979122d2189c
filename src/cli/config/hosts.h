/* Where nodes of this machine may listen: mostly also what they have behind the @ of their names. */
#ifndef CLI_CONFIG_HOSTS_H
#define CLI_CONFIG_HOSTS_H

#include <stddef.h>

#include <mesh/node.h>

enum { HOSTS_HERE_MAX = 32 };

/* The machine's names, localhost, and its addresses; the likeliest first, none twice. How many there are. */
size_t hosts_here(char hosts[HOSTS_HERE_MAX][MESH_NAME_SIZE]);

#endif

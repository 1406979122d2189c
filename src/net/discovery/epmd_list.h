/* Discovery source (source.h) of libcluster's Epmd strategy: a fixed list of nodes. */
#ifndef NET_DISCOVERY_EPMD_LIST_H
#define NET_DISCOVERY_EPMD_LIST_H

#include "net/discovery/strategy.h"

/* Creates a source from validated options, with all names due immediately. Duplicates and this node's name are ignored.
 * Free it with source_destroy. */
struct source *epmd_list_create(struct roster *roster, const mesh_epmd_list_options *options, uint64_t now_ms);

#endif

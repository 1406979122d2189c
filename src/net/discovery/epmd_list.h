/* Discovery source (source.h) of libcluster's Epmd strategy: a fixed list of nodes. */
#ifndef NET_DISCOVERY_EPMD_LIST_H
#define NET_DISCOVERY_EPMD_LIST_H

#include "net/discovery/options.h"
#include "net/discovery/source.h"

/* Validates the options. On MESH_EINVAL, *reason names the option and the expected value. */
int epmd_list_check(const mesh_epmd_list_options *options, mesh_reason *reason);

/* Creates a source from validated options, with all names due immediately. Duplicates and this node's name are ignored.
 * Free it with source_destroy. */
struct source *epmd_list_create(struct roster *roster, const mesh_epmd_list_options *options, uint64_t now_ms);

#endif

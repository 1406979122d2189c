/* Reads the matches of a query by tag in the order of their values (base/term/key_order.h), from an index that is in
 * the order of their bytes. */
#ifndef NODE_STORAGE_FIND_MERGE_H
#define NODE_STORAGE_FIND_MERGE_H

#include "node/storage/find_query.h"

/* Delivers up to query->limit + 1 matches, and blocks. Sets *has_other_kind if the tag was seen with a kind of value
 * that the query's bounds lack, such as a string beside an atom.
 * MESH_ESYSTEM, MESH_ETIMEOUT, MESH_ELIMIT (the values have too many forms). */
int find_merge_page(struct store *store, const struct find_query *query, store_tagged_fn found, void *context,
                    bool *has_other_kind);

#endif

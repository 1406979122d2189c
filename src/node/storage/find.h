/* Queries by tag (mesh/find.h). A query is a term (find_query.h), and so is its page:
 *
 *     %{node: Name, matches: [{Id, Value}], next: nil | Cursor}      Value: as from mesh_key_to_term
 *
 * A page also has `warning: Text` if the tag has values of another kind than the query.
 *
 * Only a node that holds shards of the capability reads its store, because another may have the wrong one. The others
 * ask the nodes of the capability in turn, by a call to their name `mesh`. Thread-safe. */
#ifndef NODE_STORAGE_FIND_H
#define NODE_STORAGE_FIND_H

#include <mesh/call.h>

#include "node/storage/find_query.h"

#define FIND_WARNING "a tag has values of another kind than its query: " FIND_REMEDY
#define FIND_REMEDY                                                                                                    \
    "\"7\" is not 7, \"off\" is not :off, and a time is {1, :hour}; if the tag's type has changed, set it in restore " \
    "and run `mesh activate`"

struct mesh_node;
struct runtime;

/* Runs a query from user code on any thread, and waits for it until its timeout. Replaces the content of `page`.
 * Errors: those of mesh_find. */
int find_run(struct mesh_node *node, mesh_term query, mesh_buf *page);

/* Implements the member `find` of struct remote_ops. */
int find_serve(struct runtime *rt, mesh_term query, bool forwards, mesh_done_fn done, void *context);

/* Reads a page of matches from a store, and blocks. `name` becomes the page's `node`. The limits of `node`, which may
 * be NULL, bound the page's size. Errors: MESH_ENOSTORE (the store cannot have tags), MESH_ENOMEM, and those of
 * find_merge_page. */
int find_read_page(struct store *store, const struct find_query *query, struct mesh_node *node, const char *name,
                   mesh_buf *page);

/* Delivers up to query->limit + 1 matches in the order of their values (base/term/key_order.h), and blocks. Sets
 * *has_other_kind if the tag was seen with a kind of value that the bounds lack, such as a string beside an atom.
 * Errors: MESH_ESYSTEM, MESH_ETIMEOUT, MESH_ELIMIT (the values have too many forms). */
int find_merge_page(struct store *store, const struct find_query *query, store_tagged_fn found, void *context,
                    bool *has_other_kind);

#endif

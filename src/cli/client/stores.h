/* The stores of a cluster, each with a node through which it is read. Nodes may share one, or have one each. With
 * --store there is only that one. Unless noted, functions print errors and return an exit code. */
#ifndef CLI_CLIENT_STORES_H
#define CLI_CLIENT_STORES_H

#include "cli/client/client.h"

struct stores_store {
    const char *node; /* the first node that has this store */
    mesh_bytes label;
    bool has_module; /* one of its nodes has the capability and module that stores_find was given */
};

struct stores {
    struct view view; /* the replies of mesh_admin:store */
    struct stores_store *all;
    size_t count;
    const char *any_node; /* any node that has replied */
    size_t silent;        /* the number of C nodes that have failed to reply */
};

/* Asks all nodes. capability and module may both be NULL. Fails only if no node replies; stores_report names the
 * others. Call stores_fini even on failure. */
int stores_find(struct stores *stores, struct client *c, const char *capability, const char *module);
void stores_fini(struct stores *stores);

/* Names the nodes whose stores are unknown. Returns EXIT_FAILED if one is silent. */
int stores_report(const struct stores *stores, const struct client *c);

/* Returns the node's name, valid until stores_fini, if it has this store; else NULL. */
const char *stores_member(const struct stores *stores, const struct stores_store *store, mesh_bytes node);

/* Like client_call to the target, but follows redirects (client_try_holder). If no node has the capability, it also
 * tries a node of each store, which may have its data. */
int stores_call_holder(struct client *c, const char *function, mesh_term args, mesh_buf *value);

/* Selects letters. NULL matches anything. */
struct stores_filter {
    const char *capability, *module, *id, *kind;
    bool in_transit;
};

/* Passes each letter of a store (mesh/admin.h) to `found`, until that returns false. The term is valid during the call.
 */
int stores_list_letters(struct client *c, const struct stores_store *store, const struct stores_filter *filter,
                        bool (*found)(void *context, mesh_term letter), void *context);

#endif

/* The descriptions of a cluster's modules, as its nodes report them (mesh_admin:describe). During an upgrade, nodes may
 * describe a module differently, so the catalog keeps every distinct reply. A finished catalog is immutable. */
#ifndef GATEWAY_ROUTES_CATALOG_H
#define GATEWAY_ROUTES_CATALOG_H

#include <stdatomic.h>

#include <mesh/node.h>

#include "base/json/catalog_type.h"
#include "gateway/routes/reply.h"

enum {
    CATALOG_MAX_BYTES = 16 << 20, /* the total size of the distinct replies; further nodes are reported as missing */
    CATALOG_MAX_DEPTH = 32,       /* the deepest nesting of a type, not counting the contents of structs */
    CATALOG_MAX_WEIGHT = 4096,    /* the most parts of a type at all depths, not counting the contents of structs */
};

enum catalog_limit {
    CATALOG_LIMIT_BYTES,   /* a node's reply exceeds CATALOG_MAX_BYTES */
    CATALOG_LIMIT_MODULE,  /* a node reports that it cannot describe a module (node/admin/describe.c) */
    CATALOG_LIMIT_NESTING, /* a module's type exceeds CATALOG_MAX_DEPTH or CATALOG_MAX_WEIGHT */
    CATALOG_LIMITS
};

struct catalog_module {
    const char *name;    /* first, so that modules sort like names */
    const char *problem; /* the reason why the module has no types, or NULL */
    bool durable;
    bool is_repeated; /* an earlier offer has the same description */
    uint32_t version; /* counts the distinct descriptions of this name, from 1 */
    uint32_t type_count, method_count;
    struct catalog_type *types;
    const struct catalog_part *methods;
    const struct catalog_type *state; /* the type of the module's state, or NULL if the state has no fields */
    mesh_term term;
};

/* The reply of one or more nodes. They serve each module under each capability. Both lists are sorted by name. */
struct catalog_offer {
    struct catalog_offer *next;
    mesh_term term;
    uint32_t capability_count, module_count;
    const char **capabilities;
    struct catalog_module *modules;
};

struct catalog {
    atomic_uint refs;
    uint64_t finished_ms;
    uint64_t reloads; /* the result of catalog_cache_count_reloads before the catalog was gathered */
    struct catalog_offer *offers;
    mesh_names *capabilities; /* the capabilities of all nodes, or NULL if the gathering node is no cluster member */
    uint32_t undescribed;     /* the number of nodes that describe no modules, such as BEAM nodes */
    mesh_reason missing;      /* names a node whose modules are missing, and why; or "" */
    uint32_t reached[CATALOG_LIMITS];
    size_t bytes;
    struct catalog_block *blocks;
};

/* Returns an empty catalog with one reference. A failed allocation aborts, here and below. */
struct catalog *catalog_create(void);
struct catalog *catalog_retain(struct catalog *c);
void catalog_release(struct catalog *c); /* accepts NULL */

/* Adds a copy of a node's reply, which is a valid term. Errors: MESH_ENOMATCH, MESH_ETOOBIG (CATALOG_MAX_BYTES). */
int catalog_add(struct catalog *c, mesh_term reply);

/* Records the outcome of asking a node. It is a gather_each_fn, whose context is the catalog. */
void catalog_on_reply(void *context, const char *node, int error, mesh_term reply);

/* Adds the replies of the node `target` and its peers. Blocks, for at most two seconds per eight nodes. */
int catalog_gather(struct catalog *c, mesh_node *node, const char *target, struct http_refusal *refusal);

/* Returns the module of this name in an offer, or NULL if there is none. A NULL capability matches any. */
const struct catalog_module *catalog_find_module(const struct catalog_offer *offer, const char *capability,
                                                 const char *name);

#endif

/* The descriptions of a cluster's modules, as its nodes report them (mesh_admin:describe). During an upgrade, nodes may
 * describe a module differently, so the catalog keeps every distinct reply. A finished catalog is immutable. */
#ifndef GATEWAY_ROUTES_CATALOG_H
#define GATEWAY_ROUTES_CATALOG_H

#include <stdatomic.h>

#include <mesh/node.h>

#include "base/json/catalog_type.h"
#include "gateway/routes/reply.h"

enum {
    CATALOG_MAX_BYTES = 16 << 20, /* of the distinct replies; further nodes are missing */
    CATALOG_MAX_DEPTH = 32,       /* of a type, down to the structs in it */
    CATALOG_MAX_WEIGHT = 4096,    /* the parts of a type at all depths, down to the structs in it */
};

enum catalog_limit {
    CATALOG_LIMIT_BYTES,   /* a node's reply exceeds CATALOG_MAX_BYTES */
    CATALOG_LIMIT_MODULE,  /* a node reports that it cannot describe a module (node/admin/describe.c) */
    CATALOG_LIMIT_NESTING, /* a module's type exceeds CATALOG_MAX_DEPTH or CATALOG_MAX_WEIGHT */
    CATALOG_LIMITS
};

struct catalog_module {
    const char *name;    /* first, so that modules sort like names */
    const char *problem; /* why it has no types, or NULL */
    bool durable;
    bool is_repeated; /* an earlier offer has the same description */
    uint32_t version; /* counts the distinct descriptions of this name, from 1 */
    uint32_t type_count, method_count;
    struct catalog_type *types;
    const struct catalog_part *methods;
    const struct catalog_type *state; /* NULL unless it has fields */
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
    uint64_t reloads; /* catalog_cache_count_reloads, before it was gathered */
    struct catalog_offer *offers;
    mesh_names *capabilities; /* of all nodes, if `node` is a member of the cluster; or NULL */
    uint32_t undescribed;     /* such as BEAM nodes */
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

/* Returns NULL if there is none. capability: NULL for any. */
const struct catalog_module *catalog_find_module(const struct catalog_offer *offer, const char *capability,
                                                 const char *name);

#endif

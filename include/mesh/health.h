/* Health: whether a node can serve calls, and why not. `GET /health` and the metric mesh_node_state report the same. */
#ifndef MESH_HEALTH_H
#define MESH_HEALTH_H

#include <mesh/error.h>
#include <mesh/node.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The numbers are ABI. Later versions may add states, so treat every one but MESH_HEALTH_SERVING as not ready.
 * docs/reference/health.md has the causes, and docs/runbook.md the remedies. */
enum mesh_health_state {
    MESH_HEALTH_SERVING,
    MESH_HEALTH_STARTING,          /* the node waits for discovery to find its peers */
    MESH_HEALTH_DRAINING,          /* mesh_drain or a stop has begun */
    MESH_HEALTH_DRAINED,           /* the node has handed everything over */
    MESH_HEALTH_CRASHED,           /* user code has caused a fatal signal, and the node drains before it ends */
    MESH_HEALTH_NO_MAJORITY,       /* the node is not connected to a majority of majority_of nodes */
    MESH_HEALTH_LEASE_EXPIRED,     /* the node was paused, and runs no handler until its peers have answered */
    MESH_HEALTH_EXCLUDED,          /* the node's store, shard count or strategy for a capability is not the cluster's */
    MESH_HEALTH_STORE_UNPROVEN,    /* for 3 s, the node's database has not been proven to be that of its peers */
    MESH_HEALTH_STORE_STALLED,     /* a commit or load has not returned for 3 s */
    MESH_HEALTH_STORE_UNREACHABLE, /* the node's database refuses connections or reads */
    MESH_HEALTH_STORE_FULL,        /* commits fail for lack of space */
    MESH_HEALTH_STORE_FAILING,     /* saves fail for another reason, or peers still have the node's shards after that */
    MESH_HEALTH_REFUSED,           /* the node's configured peers have refused its cookie or TLS since it started */
    MESH_HEALTH_STALLED,           /* a worker or a background activity has made no progress for 30 s */
};

typedef struct mesh_health {
    size_t size; /* the caller sets this to sizeof(mesh_health) */
    enum mesh_health_state state;
    mesh_reason why; /* an explanation for people; "" while the node serves */
} mesh_health;

/* Reads a node's health, for a readiness probe. It is no reason to restart the node: a database outage or a partition
 * affects many nodes at once, and ends by itself. Thread-safe, and never waits for the store or a peer.
 *
 * On a node with a database, this function starts a read in the background at most once a second, whose outcome a
 * later call reports. So call it every second or two to notice an outage while the node is idle.
 * Errors: MESH_EINVAL (NULL, or wrong size field), MESH_ESTOPPED. */
MESH_API int mesh_health_read(mesh_node *node, mesh_health *health);

/* Returns a state's name, such as "no_majority", as a static string; NULL for a number that is no state. */
MESH_API const char *mesh_health_name(enum mesh_health_state state);

#ifdef __cplusplus
}
#endif

#endif

/* Routing table for HTTP paths under /admin/. Each route calls a function of mesh_admin, the rpc module that every C
 * node provides, with the path segments as arguments. Functions outside the table are unreachable. Thread-safe. */
#ifndef GATEWAY_ROUTES_ADMIN_ROUTE_H
#define GATEWAY_ROUTES_ADMIN_ROUTE_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/term.h>

/* The nodes that a route queries. */
enum admin_route_scope {
    ADMIN_ROUTE_ALL,     /* every node */
    ADMIN_ROUTE_WALK,    /* every node, with a longer timeout, because each scans its processes or store */
    ADMIN_ROUTE_SURVEY,  /* every node, with the functions from which the findings are derived */
    ADMIN_ROUTE_ONE,     /* any one node, which answers for the cluster */
    ADMIN_ROUTE_SERVING, /* the node that serves the process; other nodes redirect */
    ADMIN_ROUTE_HOME,    /* like SERVING, unless the process still runs on another node */
};

struct admin_route {
    const char *function;
    const char *path; /* usage text for error messages */
    /* One letter per segment: c capability, m module, n node, i id, p id prefix, s seconds (1 to 3600), u number,
     * t table or tag, o order ("ascending" or "descending"), l limit (1 to 1000), k key or cursor as text. */
    const char *segments;
    uint32_t min_segments; /* a path has either this many segments or all of them */
    enum admin_route_scope scope;
    bool mutates; /* modifies the cluster; requires POST and the full token */
};

/* Returns the route for a path, or NULL. */
const struct admin_route *admin_route_find(const char *path);

/* Percent-decodes the segments after the function name and writes them as a list into the empty buffer args. "=." and
 * "=.." are escapes for "." and "..", which browsers remove from a path in any encoding.
 * Errors: MESH_EINVAL (bad percent escape), MESH_EBADNAME, MESH_EBADID, MESH_ENOMATCH (wrong segment count or invalid
 * number), MESH_EBADTERM (invalid value of a tag), MESH_ENOMEM. */
int admin_route_parse(const struct admin_route *route, const char *path, mesh_buf *args);

#endif

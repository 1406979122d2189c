/* Converts replies of mesh_admin functions (src/node/admin/functions.h) to displayable tables. Does no I/O.
 *
 * The caller destroys each table. Functions return NULL if a reply is malformed. */
#ifndef CLI_CLIENT_REPORTS_H
#define CLI_CLIENT_REPORTS_H

#include "cli/client/client.h"

/* Returns a node's state from its replies: "up", or the state of /health. health is nil if none has come. */
const char *table_state_of(mesh_term info, mesh_term health);

/* Formats `info` replies: one row per node, including unresponsive nodes. health has the same nodes or none. BEAM nodes
 * get their capabilities from a `capabilities` reply, which may be empty. */
struct columns *table_nodes(const struct view *view, const struct view *health, mesh_term capabilities);

struct columns *table_capabilities(mesh_term capabilities);

/* Formats a `ring` reply. if_left[i], for i < count, is the number of shards that would move if node i left, or -1 if
 * unknown. NULL omits that column. */
struct columns *table_ring(mesh_term ring, const int64_t *if_left, size_t count);

struct columns *table_leave(mesh_term leave);

/* Formats `stats` replies: one row per node that has the capability. `full`: include all columns, for JSON. */
struct columns *table_stats(const struct view *view, bool full);

/* Formats `waits` replies, longest first, omitting waits below min_ms. *omitted counts those that nodes did not
 * send. */
struct columns *table_waits(const struct view *view, uint64_t min_ms, uint64_t *omitted);

/* Formats `moves` replies. A move reported by both of its nodes appears once. */
struct columns *table_moves(const struct view *view);

/* Formats the result of findings_build. */
struct columns *table_findings(mesh_term result);

#endif

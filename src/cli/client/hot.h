/* Tables of a cluster's most called and slowest ids, built from each node's reply to mesh_admin:hot_ids. Does no I/O.
 */
#ifndef CLI_CLIENT_HOT_H
#define CLI_CLIENT_HOT_H

#include "cli/client/view.h"
#include "cli/text/columns.h"

enum hot_list { HOT_MOST_CALLED, HOT_SLOWEST };

/* Returns a table that the caller destroys, highest first, or NULL if a reply is malformed. Nodes without a reply are
 * skipped. `full`: include all rows and columns, for JSON. Otherwise it has at most five rows, with at least ten
 * messages a second or a mean of a millisecond. */
struct columns *hot_table(const struct view *view, enum hot_list list, bool full);

#endif

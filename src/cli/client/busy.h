/* Tables of the busiest processes and ids of a cluster, from the replies to mesh_admin:busy and hot_ids. No I/O. */
#ifndef CLI_CLIENT_BUSY_H
#define CLI_CLIENT_BUSY_H

#include "cli/client/client.h"

/* One process, or all tasks of a node. The fields point into the reply. */
struct busy_row {
    const char *node;
    mesh_bytes capability, module; /* their data is NULL in the row of tasks */
    mesh_bytes id;
    uint64_t core_permille, mailbox, max_mailbox, handler_ms;
    bool stuck;
};

/* A list of rows. A zeroed struct is an empty list. */
struct busy_rows {
    struct busy_row *row;
    size_t count, capacity;
};

/* Decodes and sorts all rows: stuck processes first, longest first, then by CPU share or mailbox fill level. Returns
 * false if a reply is malformed. Call busy_fini even on failure. */
bool busy_read(struct busy_rows *rows, const struct view *view);
void busy_fini(struct busy_rows *rows);

/* Drops insignificant rows and keeps the order of `before`, so that the display does not flicker: a row overtakes
 * another only if it is clearly busier. */
void busy_stabilize(struct busy_rows *rows, const struct busy_rows *before);

/* Returns the rows as a table. With `full`, it includes all columns, for JSON. */
struct columns *busy_table(const struct busy_rows *rows, bool full);

enum hot_list { HOT_MOST_CALLED, HOT_SLOWEST };

/* Returns a table that the caller destroys, highest first, or NULL if a reply is malformed. Nodes without a reply are
 * skipped. `full`: include all rows and columns, for JSON. Otherwise it has at most five rows, with at least ten
 * messages a second or a mean of a millisecond. */
struct columns *hot_table(const struct view *view, enum hot_list list, bool full);

#endif

/* The busiest processes of all nodes: from the answers to `busy` to rows in an order, and to a table. Pure. */
#ifndef CLI_CLIENT_BUSY_H
#define CLI_CLIENT_BUSY_H

#include "cli/client/view.h"
#include "cli/text/columns.h"

/* A process, or all tasks of a node. Views of the answer. */
struct busy_row {
    const char *node;
    mesh_bytes capability, module; /* no bytes: tasks */
    mesh_bytes id;
    uint64_t core_permille, mailbox, max_mailbox, handler_ms;
    bool stuck;
};

/* All zero: none. */
struct busy_rows {
    struct busy_row *row;
    size_t count;
};

/* All rows, first those that are stuck, the longest first, then by the share of a processor or of the mailbox that is
 * used. False: an answer is not understood. The caller ends them by busy_fini, in any case. */
bool busy_read(struct busy_rows *rows, const struct view *view);
void busy_fini(struct busy_rows *rows);

/* Leaves of them what is worth a place on a screen, and puts those that were there before into the order of then: a row
 * passes another only if it is clearly busier. So rows do not change places all the time. */
void busy_settle(struct busy_rows *rows, const struct busy_rows *before);

/* full: everything, for programs. */
struct columns *busy_table(const struct busy_rows *rows, bool full);

#endif

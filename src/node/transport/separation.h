/* Reports why this node is cut off from other nodes, in the log and in the record that `mesh doctor` reads
 * (node/assembly/vitals.h). It only observes. Runs on worker 0. */
#ifndef NODE_TRANSPORT_SEPARATION_H
#define NODE_TRANSPORT_SEPARATION_H

#include <stdint.h>

struct junction;

enum separation_kind {
    SEPARATION_NO_RECORDS, /* a DNS strategy lists no node, not even this one */
    SEPARATION_TWIN,       /* another machine announces this node's name */
    SEPARATION_ALONE,      /* the node serves alone, although a listed node may be running */
    SEPARATION_KINDS
};

/* The times of the next report and log messages on why the node is cut off. A zeroed struct is valid. */
struct separation {
    uint64_t due_ms;                   /* when the next report is due */
    uint64_t log_ms[SEPARATION_KINDS]; /* when each kind may next be logged */
};

/* Reports why the node is cut off from others, at most once a second. Call it at every tick of the transport. */
void separation_tick(struct junction *j);

#endif

/* The discovery source for nodes that share a database: each has a row in its *node table*, and dials the others.
 *
 * A row proves nothing by being there. It may be that of a killed node, or come from a restored copy of another
 * cluster's database. So a node is listed only after this one has seen its row *change*, and for a few seconds. No time
 * is stored, and the clocks of two machines are never compared.
 *
 * A node works in *rounds*: it reads all rows, and perhaps *renews* its own in the same compare-and-swap. It renews
 * - if its row is missing;
 * - to *answer* a node that it is not linked to, whose row is new or has changed. So two such nodes keep each other
 *   listed, and a cluster that is fully linked hardly writes;
 * - every NODE_TABLE_HEARTBEAT_MS, and to delete the rows that have not changed for NODE_TABLE_EXPIRY_MS. A running
 *   node whose row is deleted writes it again.
 *
 * A *passive* node has other sources. It keeps a row and answers, but lists no node. So a cluster can give up its
 * strategies, or return to them, one node at a time.
 *
 * Of two nodes that start together, the later to write sees the other's row. A starting node gives the rows that it
 * finds NODE_TABLE_WATCH_MS to answer. Then it knows that no other node is running, and needs no further wait.
 *
 * No I/O and no clock, as for every source (source.h). Its action asks for the round in node_table_options.round. */
#ifndef NET_DISCOVERY_NODE_TABLE_H
#define NET_DISCOVERY_NODE_TABLE_H

#include "net/discovery/source.h"

enum {
    NODE_TABLE_ROWS_MAX = 2048,  /* further rows are ignored until others have been deleted */
    NODE_TABLE_CROWD = 256,      /* with more rows, that of an unlinked node expires after NODE_TABLE_WATCH_MS */
    NODE_TABLE_DELETE_MAX = 512, /* the most rows that one round deletes */
    NODE_TABLE_POLL_MS = 1000,   /* the longest delay between two rounds in a small cluster */
    NODE_TABLE_GATHER_MS = 1200, /* even the first node waits this long, for nodes that start with it or list it */
    NODE_TABLE_WATCH_MS = 3000,
    NODE_TABLE_LISTED_MS = 5000, /* how long a node stays listed after its row has changed, in a small cluster */
    NODE_TABLE_HEARTBEAT_MS = 15000,
    NODE_TABLE_EXPIRY_MS = 60000,
    NODE_TABLE_FOREIGN_MS = 600000, /* a node that has refused the cookie is ignored for this long */
};

/* The row of one run of a node. */
struct node_row {
    uint64_t key;     /* a random number that identifies the row */
    uint64_t renewal; /* a number that changes with each write of the row */
    /* Where the node listens; port 0: it is not to be dialled, and only asks for answers. */
    struct net_endpoint endpoint;
    bool is_passive; /* the node dials no node from the table, so it needs no answers */
    char name[NAME_MAX_BYTES + 1];
};

struct node_table_round {
    /* The request, which the source fills in. A round deletes rows only if it also renews this node's row. */
    bool renews;
    struct node_row own;
    uint64_t expired[NODE_TABLE_DELETE_MAX]; /* the keys of the rows to delete */
    uint32_t expired_count;

    /* The result. MESH_OK: the rows were read, and this node's write, if any, has succeeded with no other write in
     * between. MESH_ENOTSAVED: they were read, and another node has written first. After any other error, they are
     * unknown. */
    int outcome;
    struct node_row *rows; /* the rows that were read, in any order; their names are valid */
    uint32_t count;        /* the length of `rows`, at most NODE_TABLE_ROWS_MAX */
};

struct node_table_options {
    struct net_endpoint own;
    bool is_passive;
    bool ignores_ports;             /* the node dials every peer at a configured port */
    struct node_table_round *round; /* must outlive the source */
};

/* Creates the source. Free it with source_destroy. */
struct source *node_table_create(struct roster *roster, const struct node_table_options *options);

/* Takes the result of the round that the source's last action has asked for. */
void node_table_end_round(struct source *source, uint64_t now_ms);

#endif

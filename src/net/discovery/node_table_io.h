/* The strategy that finds nodes through their database (node_table.h). No setting names it: the owner of a node starts
 * it, and supplies the access to the database. */
#ifndef NET_DISCOVERY_NODE_TABLE_IO_H
#define NET_DISCOVERY_NODE_TABLE_IO_H

#include "net/discovery/node_table.h"
#include "net/discovery/strategy.h"

/* The functions through which the strategy reads and writes the node table. This struct outlives the strategy, which
 * may stop during a round. */
struct node_table_access {
    /* Starts `round` on another thread, which owns it until has_ended returns true. Neither function blocks. */
    void (*begin)(struct node_table_access *access);
    bool (*has_ended)(const struct node_table_access *access);
    struct node_table_round round;
};

/* The options of discovery_node_table, which has no `check`. */
struct node_table_io_options {
    struct node_table_access *access;
    const char *listen;             /* the address on which the node listens; NULL: all */
    uint16_t port;                  /* 0 if other nodes are not to dial this one */
    bool is_passive, ignores_ports; /* as in node_table_options */
};

extern const struct discovery_strategy discovery_node_table;

#endif

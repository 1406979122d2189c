/* The example's cluster: three servers, each in a child of this program, and a node that only calls them. */
#ifndef ROUTING_NODES_H
#define ROUTING_NODES_H

#include <sys/types.h>

#include <mesh/actor.h>

/* The actor that the servers run. Its method returns the number of calls so far. */
MESH_METHODS(counter, "Counter", (uint64_t, count, (void)));

enum {
    SERVERS = 3,
    PATIENCE_MS = 60000, /* the deadline of every wait; long, because the machine may be busy */
};

struct server {
    const char *name;
    const char *capabilities[3]; /* ends with NULL */
    pid_t pid;                   /* 0 unless it runs */
};

/* Starts the servers, and then a node without capabilities in this program, which must not have threads yet. The
 * servers end with the program at the latest. Returns the node, or NULL with a message on stderr. */
mesh_node *nodes_start(struct server servers[SERVERS]);

/* Sends a signal to a server, if it runs, and waits for its end. Returns whether it has exited with 0. */
bool nodes_stop(struct server *server, int signal_number);

#endif

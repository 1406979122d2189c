/* The nodes of a run, and the operator who changes them. No node is killed or cut off.
 *
 * Each stop must succeed, and no node may count a discard or log an error. */
#ifndef TESTS_PROPERTY_DELIVERY_NODES_H
#define TESTS_PROPERTY_DELIVERY_NODES_H

#include <mesh.h>

enum { NODES_MAX = 3 };

/* Begins a test of the kit with at most this many nodes at a time, and a placement that the seed chooses. */
void nodes_begin(int most);

/* Stops all nodes, and ends the test. */
void nodes_end(void);

/* Makes one of the changes that the program's traits allow, or none. */
void nodes_maybe_change(void);

/* Stops the drained nodes and starts the missing ones. Then waits until no actor has moved for a while. */
void nodes_await_calm(void);

/* Returns a running node for the client. It is the same one most of the time. */
mesh_node *nodes_pick(void);

int nodes_number(const mesh_node *node);

/* Finds a registered name on any node. */
bool nodes_find_name(const char *name, mesh_pid *pid);

/* Whether all nodes are being stopped, so that a cast may find none. */
bool nodes_are_stopping(void);

#endif

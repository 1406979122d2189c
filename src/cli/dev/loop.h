/* The loop of `mesh dev`: builds when a source changes, reloads when a module changes, and restarts a node that ends.
 */
#ifndef CLI_DEV_LOOP_H
#define CLI_DEV_LOOP_H

#include "cli/dev/build.h"
#include "cli/dev/node.h"

/* Runs until SIGINT, SIGTERM or SIGHUP, and stops the node. Requires the lock of the folder, and a configured node.
 * Returns EXIT_FAILED if the last node had to be killed, or the folder was deleted and cannot be locked again. */
int dev_loop_run(struct dev_watch *watch, struct dev_build *build, struct dev_node *node);

#endif

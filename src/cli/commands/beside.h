/* The epmd of this machine, where none runs: a process of its own beside the node.
 *
 * A node can serve epmd itself, and does so where this fails. But what is registered there ends with it, and nodes of
 * the BEAM before OTP 29 do not register anew: nobody would find them any more. So a `mesh epmd` is started that goes
 * on for as long as it knows a node, as the epmd that `erl` starts goes on. */
#ifndef CLI_COMMANDS_BESIDE_H
#define CLI_COMMANDS_BESIDE_H

#include "cli/config/settings.h"

/* Starts one, unless there is one or the settings want none, and waits until it answers. Before the node joins. */
void beside_start(const struct settings *s);

#endif

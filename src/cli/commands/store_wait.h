/* The opening of the store of `mesh run`, which with --wait-for-store waits for a database that is unavailable. */
#ifndef CLI_COMMANDS_STORE_WAIT_H
#define CLI_COMMANDS_STORE_WAIT_H

#include <mesh/store.h>

#include "cli/config/settings.h"

/* Opens the configured store, and returns an exit code. Requires shutdown_watch_signals. If one arrives first, or
 * the HTTP port cannot be opened, this function ends the program. */
int store_wait_open(const struct settings *s, mesh_store **store);

#endif

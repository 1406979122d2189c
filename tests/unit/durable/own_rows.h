/* The rows of the durable process whose handler runs. In a file of its own, since the gates of agent.h are others. */
#ifndef TESTS_UNIT_RUNTIME_OWN_ROWS_H
#define TESTS_UNIT_RUNTIME_OWN_ROWS_H

#include <mesh/module.h>

struct rows *own_rows(mesh_process *self);

#endif

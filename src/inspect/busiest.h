/* Who has most to do: the processes that use the processors, have long mailboxes, or do not return from a handler. */
#ifndef INSPECT_BUSIEST_H
#define INSPECT_BUSIEST_H

#include <mesh/stats.h>

struct runtime;

/* Lists them in one allocation, to be freed by free. Blocks the thread, as waiting_list does, which has its errors. */
int busiest_list(struct runtime *rt, mesh_busy_processes **busy);

#endif

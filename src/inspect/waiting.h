/* Who waits for whom: the suspended coroutines of all workers, asked of each worker. */
#ifndef INSPECT_WAITING_H
#define INSPECT_WAITING_H

#include <mesh/stats.h>

struct runtime;

/* How long a worker may take to answer. One whose handler is late gets another thread within some 10 ms, unless there
 * are as many threads as there may be. */
enum { WAITING_TIMEOUT_MS = 5000 };

/* Lists the suspended handlers and tasks of a node in one allocation, to be freed by free. Blocks the thread, so not on
 * a worker's: a handler asks through task_blocking. MESH_ENOMEM, MESH_ETIMEOUT. */
int waiting_list(struct runtime *rt, mesh_waits **waits);

/* The capability that goes with the `module` or `on_module` of a wait in such a list; NULL for NULL. */
const char *waiting_capability_of(const char *module);

/* Calls tell for each suspended process that messages wait for, with their number. Otherwise the same. */
int waiting_mailboxes(struct runtime *rt, void (*tell)(void *context, uint64_t number, uint32_t messages),
                      void *context);

#endif

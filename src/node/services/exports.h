/* Exports: functions of the program that other nodes may call (mesh_export and mesh_unexport of mesh/cluster.h).
 *
 * Each call runs in a task of its own, so that the function may call and wait like a handler. It is answered through a
 * mesh_from, before the function returns or later. A name that was exported once stays in the table as long as the node
 * lives; while no function is exported under it, callers are told undef. So no call in progress can find its name gone.
 *
 * Any thread may call these functions, unless they say otherwise. */
#ifndef NODE_SERVICES_EXPORTS_H
#define NODE_SERVICES_EXPORTS_H

#include <mesh/cluster.h>

#include "otp/spawn_table.h"

enum { EXPORTS_MAX = 4096, EXPORTS_OPEN_MAX = 65536 };

struct exports;
struct runtime;

/* rt: of a mesh_node, which is its owner. */
struct exports *exports_create(struct runtime *rt);

/* All that other nodes can call: the exports, and functions that layers above this one add. They are free ones in the
 * sense of otp/spawn.h. */
struct spawn_table *exports_table(struct exports *e);

/* As mesh_export; the names are copied. */
int exports_add(struct exports *e, const char *module, const char *function, uint32_t arity, mesh_export_fn fn,
                void *context);

/* As mesh_unexport. On a thread that may block. */
int exports_remove(struct exports *e, const char *module, const char *function, uint32_t arity, uint32_t timeout_ms);

/* Whether a function is exported now; without a name, any of the module. */
bool exports_has(struct exports *e, mesh_bytes module, mesh_bytes function, uint32_t arity);

/* Ends the calls that have not been answered. After the runtime has stopped, and before the transport has, so that the
 * callers are still told. On an ordinary thread. */
void exports_close(struct exports *e);

/* After the transport has stopped. NULL is allowed. */
void exports_destroy(struct exports *e);

#endif

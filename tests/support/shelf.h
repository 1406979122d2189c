/* A durable module for tests of tables, and a node that runs it on a fake store. Each message names a function, which
 * the handler runs. */
#ifndef TESTS_UNIT_DURABLE_SHELF_H
#define TESTS_UNIT_DURABLE_SHELF_H

#include <mesh.h>

#include "support/store/fake.h"

/* A function that the handler runs, and whose result it returns. After MESH_OK, the handler answers a call unless the
 * function has done so. */
typedef int (*shelf_fn)(mesh_process *self);

struct shelf {
    struct fake fake;
    mesh_store store;
    mesh_node *node;
    shelf_fn on_init, on_restore, on_snapshot, on_terminate; /* may be NULL */
    _Atomic uint32_t terminated;
};

extern struct shelf shelf;

/* Starts the node with the durable module "Shelf" and the non-durable "Plain", both in the capability "c". */
void shelf_start(bool shared, uint64_t max_table_cache, uint32_t workers);
void shelf_stop(void);

/* Returns a request to the Shelf with this id, without a payload. */
mesh_request shelf_at(const char *id);

/* Returns the message that runs fn, as an argument for the pattern "~u". */
uint64_t shelf_message(shelf_fn fn);

int shelf_call(const char *id, shelf_fn fn);
void shelf_cast(const char *id, shelf_fn fn);

/* The caller of the running handler, on the test kit. */
extern _Thread_local mesh_from shelf_from;

/* Ends all idle processes. */
void shelf_passivate(void);

mesh_stats shelf_stats(void);

/* Waits in the simulated time, while everything else runs. */
void shelf_wait_ms(uint64_t ms);

#endif

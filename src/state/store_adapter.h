/* The mesh_store interface of a built-in store (SQLite or PostgreSQL). */
#ifndef STATE_STORE_ADAPTER_H
#define STATE_STORE_ADAPTER_H

#include <mesh/module.h>

struct store;

/* The result borrows the store, and store_of returns it again. */
mesh_store store_adapter_of(struct store *store);

#endif

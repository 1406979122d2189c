/* Functions by module, name and arity: what other nodes may call (spawn.h). A table grows, and never shrinks; a
 * function that is not to be called any more says SPAWN_UNDEF.
 *
 * Any thread may use one: it has a lock of its own, a leaf, which is held for a look. */
#ifndef OTP_SPAWN_TABLE_H
#define OTP_SPAWN_TABLE_H

#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>

#include "base/hash_table.h"
#include "base/lock.h"

struct spawn_function;

struct spawn_table {
    struct spin lock;
    struct hash_table entries;
};

/* A struct of zeros is an empty table. */
void spawn_table_fini(struct spawn_table *table);

/* Adds functions, all or none; they are copied, but not the names in them. MESH_EEXISTS: one is there already, or twice
 * among them. */
int spawn_table_add(struct spawn_table *table, const struct spawn_function *functions, size_t count);

/* False: there is none; out is then unchanged. */
bool spawn_table_find(struct spawn_table *table, mesh_bytes module, mesh_bytes function, uint32_t arity,
                      struct spawn_function *out);

#endif

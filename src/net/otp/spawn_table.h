/* Table of the functions that other nodes may call, keyed by module, name and arity. A thread that has looked a
 * function up may still run it after its removal. Thread-safe: the table has its own leaf lock. */
#ifndef NET_OTP_SPAWN_TABLE_H
#define NET_OTP_SPAWN_TABLE_H

#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>

#include "base/util/hash_table.h"
#include "base/util/threads/lock.h"

struct spawn_function;

struct spawn_table {
    struct spin lock;
    struct hash_table entries;
};

/* Frees the entries. A table needs no initialization, since a zeroed struct is an empty one. */
void spawn_table_fini(struct spawn_table *table);

/* Adds all functions or none. Copies the structs but not their strings. MESH_EEXISTS: a function is a duplicate. */
int spawn_table_add(struct spawn_table *table, const struct spawn_function *functions, size_t count);

/* Removes a function, which must be in the table. Its strings may be freed afterwards. */
void spawn_table_remove(struct spawn_table *table, mesh_bytes module, mesh_bytes function, uint32_t arity);

/* Copies a function to *out, or returns false if there is none. The names in *out last until it is removed. */
bool spawn_table_find(struct spawn_table *table, mesh_bytes module, mesh_bytes function, uint32_t arity,
                      struct spawn_function *out);

#endif

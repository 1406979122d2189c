/* A typed module whose public methods pass a client's values to Mesh unchecked: public_room.cpp. */
#ifndef TESTS_SUPPORT_PUBLIC_ROOM_H
#define TESTS_SUPPORT_PUBLIC_ROOM_H

#include <mesh.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Starts a node of the test kit with the capability "app", the durable module Room, and the same class as the
 * non-durable Lobby. The call :dump returns all that a Room has. */
mesh_node *public_room_start(const mesh_store *store, bool reloadable);

/* Counts since public_room_start: the crashes of processes, and the runs of the methods `charge` and `tick`. */
extern unsigned public_room_crashes, public_room_charges, public_room_ticks;

#ifdef __cplusplus
}
#else

#include "store/store.h"

static inline void public_room_count_row(void *count, const struct store_row *row)
{
    (void)row;
    ++*(size_t *)count;
}

/* Returns the number of a process's rows in the store, without those of tables. */
static inline size_t public_room_rows(const mesh_store *store, const char *module, mesh_bytes id)
{
    const struct store_id of = {mesh_str("app"), mesh_str(module), id};
    struct store_version version;
    size_t count = 0;
    return store_load(store_of(store), &of, &version, public_room_count_row, &count) == MESH_OK ? count : SIZE_MAX;
}

#endif

#endif

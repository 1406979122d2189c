/* Table that maps handles to pointers. A handle's low 31 bits are a slot's index, from 1. Its high 32 bits are a serial
 * number, which changes when the slot is reused, so a stale handle is detected even after the table has shrunk. A
 * zeroed struct is empty. Not thread-safe. */
#ifndef BASE_CONTAINERS_HANDLE_TABLE_H
#define BASE_CONTAINERS_HANDLE_TABLE_H

#include <stdint.h>

enum { HANDLE_TABLE_KEPT = 1024 }; /* a table never shrinks below this many slots */

struct handle_slot {
    void *item; /* NULL if free */
    uint32_t serial;
    uint32_t next; /* the next slot in the free list */
};

struct handle_table {
    struct handle_slot *slots;
    uint32_t capacity, used;
    uint32_t free;         /* the first free slot, or 0 */
    uint32_t last_serial;  /* the highest serial of the slots removed by shrinking; new slots continue from it */
    uint32_t shrink_used;  /* the table next tries to shrink when `used` has fallen to this number */
    uint32_t shrink_after; /* the number of removals after which the table tries to shrink in any case */
};

/* Returns a handle for item, or 0 if out of memory. The caller keeps the number of items far below 2^31. */
uint64_t handle_table_add(struct handle_table *table, void *item);

/* Returns the item of a handle, or NULL for a stale or invalid handle. Bit 31 of the handle is ignored. */
void *handle_table_at(const struct handle_table *table, uint64_t handle);

/* Removes the item of a valid handle. A mostly empty table drops the free slots at its end; no item moves. */
void handle_table_remove(struct handle_table *table, uint64_t handle);

void handle_table_fini(struct handle_table *table);

#endif

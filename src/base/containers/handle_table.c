/* Maps 64-bit handles to pointers, through an array of slots with a free list. */
#include "base/containers/handle_table.h"

#include <assert.h>
#include <stdbool.h>
#include <stdlib.h>

#include "base/util/array.h"

static uint32_t handle_table_index(uint64_t handle)
{
    return (uint32_t)(handle & INT32_MAX);
}

/* Rebuilds the free list with the lowest slot first, so that high slots tend to stay free and the table can shrink. */
static void handle_table_relink(struct handle_table *table)
{
    table->free = 0;
    for (uint32_t i = table->capacity - 1; i > 0; i--) /* slot 0 stays unused */
        if (table->slots[i].item == NULL) {
            table->slots[i].next = table->free;
            table->free = i;
        }
}

static bool handle_table_grow(struct handle_table *table)
{
    const uint32_t old = table->capacity;
    if (!ARRAY_GROW(table->slots, table->capacity, 64))
        return false;
    for (uint32_t i = old; i < table->capacity; i++)
        table->slots[i].serial = table->last_serial;
    handle_table_relink(table);
    table->shrink_after = 0;
    return true;
}

/* Tries to shrink the table; one item in a high slot can prevent it. Attempts are rare, as each scans the table. */
static void handle_table_shrink(struct handle_table *table)
{
    uint32_t end = table->capacity, capacity = table->capacity;
    while (end > 0 && table->slots[end - 1].item == NULL)
        end--;
    while (capacity > HANDLE_TABLE_KEPT && capacity / 2 >= end && capacity / 4 >= table->used)
        capacity /= 2;
    for (uint32_t i = capacity; i < table->capacity; i++)
        if (table->slots[i].serial > table->last_serial)
            table->last_serial = table->slots[i].serial;
    struct handle_slot *slots = capacity < table->capacity ? realloc(table->slots, capacity * sizeof *slots) : NULL;
    if (slots != NULL) {
        table->slots = slots;
        table->capacity = capacity;
    }
    handle_table_relink(table);
    table->shrink_used = table->used / 8;
    table->shrink_after = table->capacity / 4;
}

uint64_t handle_table_add(struct handle_table *table, void *item)
{
    assert(item != NULL);
    if (table->free == 0 && !handle_table_grow(table))
        return 0;
    const uint32_t index = table->free;
    struct handle_slot *slot = &table->slots[index];
    table->free = slot->next;
    table->used++;
    slot->item = item;
    return (uint64_t)++slot->serial << 32 | index;
}

void *handle_table_at(const struct handle_table *table, uint64_t handle)
{
    const uint32_t index = handle_table_index(handle);
    return index < table->capacity && table->slots[index].serial == handle >> 32 ? table->slots[index].item : NULL;
}

void handle_table_remove(struct handle_table *table, uint64_t handle)
{
    const uint32_t index = handle_table_index(handle);
    assert(index < table->capacity && table->slots[index].item != NULL);
    table->slots[index].item = NULL;
    table->slots[index].next = table->free;
    table->free = index;
    table->used--;
    if (table->capacity <= HANDLE_TABLE_KEPT)
        return;
    table->shrink_after -= table->shrink_after > 0;
    if (table->used <= table->capacity / 8 && (table->used <= table->shrink_used || table->shrink_after == 0))
        handle_table_shrink(table);
}

void handle_table_fini(struct handle_table *table)
{
    free(table->slots);
    *table = (struct handle_table){0};
}

/* Striped hash table with tagged slots, linear probing and backward-shift deletion: see id_table.h.
 *
 * Capacities are 8, 12, 16, 24, 32, 48 … 65,536. These steps keep a growing stripe between 1/2 and 3/4 full, about 13
 * bytes per entry, where doubling would leave it 3/8 full. At the maximum capacity the load may reach 7/8. A stripe
 * that falls below 1/4 shrinks by half.
 *
 * An entry's home slot depends only on its tag, so resizing and removal never touch the entries. */
#include "base/containers/id_table.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include <mesh/error.h>

enum { MIN_SLOTS = 8, ID_TABLE_ALIGNMENT = 64 };

static size_t id_table_array_bytes(uint32_t capacity)
{
    return capacity * sizeof(uint64_t);
}

int id_table_init(struct id_table *table, size_t stripe_count, struct slab_pool *arrays)
{
    size_t count = stripe_count != 0 ? stripe_count : ID_TABLE_DEFAULT_STRIPES;
    if (count > ID_TABLE_MAX_STRIPES || (count & (count - 1)) != 0)
        return MESH_EINVAL;
    size_t size = count * sizeof *table->stripes;
    struct id_table_stripe *stripes =
        aligned_alloc(ID_TABLE_ALIGNMENT, (size + ID_TABLE_ALIGNMENT - 1) / ID_TABLE_ALIGNMENT * ID_TABLE_ALIGNMENT);
    if (stripes == NULL)
        return MESH_ENOMEM;
    memset(stripes, 0, size);
    *table = (struct id_table){
        .arrays = arrays, .stripes = stripes, .stripe_count = count, .shift = (unsigned)__builtin_clzll(count)};
    return MESH_OK;
}

void id_table_fini(struct id_table *table)
{
    for (size_t i = 0; i < table->stripe_count; i++)
        slab_array_put(table->arrays, table->stripes[i].slots, id_table_array_bytes(table->stripes[i].capacity));
    free(table->stripes);
}

static uint32_t id_table_count_of(const struct id_table_stripe *stripe)
{
    return atomic_load_explicit(&stripe->count, memory_order_relaxed);
}

static void id_table_set_count(struct id_table_stripe *stripe, uint32_t count)
{
    atomic_store_explicit(&stripe->count, count, memory_order_relaxed);
}

static uint32_t id_table_home_of(uint64_t slot, uint32_t capacity)
{
    return id_table_home(slot >> ID_TABLE_POINTER_BITS, capacity);
}

static uint32_t id_table_after(uint32_t i, uint32_t capacity)
{
    return i + 1 < capacity ? i + 1 : 0;
}

/* Returns the forward distance between two slots, with wrap-around. */
static uint32_t id_table_distance(uint32_t from, uint32_t to, uint32_t capacity)
{
    return to >= from ? to - from : to + capacity - from;
}

static uint32_t id_table_next_capacity(uint32_t capacity)
{
    if (capacity == 0)
        return MIN_SLOTS;
    const bool is_power_of_two = (capacity & (capacity - 1)) == 0;
    return is_power_of_two ? capacity / 2 * 3 : capacity / 3 * 4;
}

/* Stores `slot` at the first free position of its linear probe sequence. The array must not be full. */
static void id_table_place(uint64_t *slots, uint32_t capacity, uint64_t slot)
{
    uint32_t i = id_table_home_of(slot, capacity);
    while (slots[i] != 0)
        i = id_table_after(i, capacity);
    slots[i] = slot;
}

/* Rehashes a stripe into a new array. Returns false if memory is exhausted. */
static bool id_table_resize(struct id_table *table, struct id_table_stripe *stripe, uint32_t capacity)
{
    uint64_t *slots = slab_array_get(table->arrays, id_table_array_bytes(capacity));
    if (slots == NULL)
        return false;
    for (uint32_t i = 0; i < stripe->capacity; i++)
        if (stripe->slots[i] != 0)
            id_table_place(slots, capacity, stripe->slots[i]);
    slab_array_put(table->arrays, stripe->slots, id_table_array_bytes(stripe->capacity));
    __atomic_store_n(&stripe->slots, slots, __ATOMIC_RELAXED);
    __atomic_store_n(&stripe->capacity, capacity, __ATOMIC_RELAXED);
    return true;
}

int id_table_insert(struct id_table *table, struct id_table_stripe *stripe, uint64_t hash, struct id_table_entry *entry)
{
    uint64_t address = (uint64_t)(uintptr_t)entry;
    assert(address != 0 && address >> ID_TABLE_POINTER_BITS == 0);
    uint32_t count = id_table_count_of(stripe);
    if (stripe->capacity == ID_TABLE_MAX_SLOTS) {
        if (count >= ID_TABLE_MAX_SLOTS / 8 * 7)
            return MESH_ELIMIT;
    } else if (count >= stripe->capacity / 4 * 3) {
        if (!id_table_resize(table, stripe, id_table_next_capacity(stripe->capacity)))
            return MESH_ENOMEM;
    }
    entry->check = id_table_check(hash);
    id_table_place(stripe->slots, stripe->capacity, hash << ID_TABLE_POINTER_BITS | address);
    id_table_set_count(stripe, count + 1);
    return MESH_OK;
}

/* Empties the slot `gap`, and shifts later entries of the probe sequence back, but never before their home slot. */
static void id_table_close_gap(struct id_table_stripe *stripe, uint32_t gap)
{
    uint32_t capacity = stripe->capacity;
    uint64_t *slots = stripe->slots;
    for (uint32_t i = id_table_after(gap, capacity); slots[i] != 0; i = id_table_after(i, capacity)) {
        if (id_table_distance(id_table_home_of(slots[i], capacity), i, capacity) >=
            id_table_distance(gap, i, capacity)) {
            slots[gap] = slots[i];
            gap = i;
        }
    }
    slots[gap] = 0;
}

bool id_table_remove(struct id_table *table, struct id_table_stripe *stripe, const struct id_table_entry *entry)
{
    if (stripe->capacity == 0)
        return false;
    uint64_t slot = (uint64_t)entry->check << ID_TABLE_POINTER_BITS | (uint64_t)(uintptr_t)entry;
    uint32_t i = id_table_home_of(slot, stripe->capacity);
    while (stripe->slots[i] != slot) {
        if (stripe->slots[i] == 0)
            return false;
        i = id_table_after(i, stripe->capacity);
    }
    id_table_close_gap(stripe, i);
    uint32_t count = id_table_count_of(stripe) - 1;
    id_table_set_count(stripe, count);
    if (count < stripe->capacity / 4 && stripe->capacity / 2 >= MIN_SLOTS)
        (void)id_table_resize(table, stripe, stripe->capacity / 2); /* a failure is harmless: the stripe stays larger */
    return true;
}

struct id_table_entry *id_table_next(const struct id_table_stripe *stripe, uint32_t *cursor)
{
    while (*cursor < stripe->capacity) {
        uint64_t slot = stripe->slots[(*cursor)++];
        if (slot != 0)
            return (struct id_table_entry *)(uintptr_t)(slot & ((UINT64_C(1) << ID_TABLE_POINTER_BITS) - 1));
    }
    return NULL;
}

/* Intrusive hash table with chaining. The caller hashes the keys, compares them, and owns the elements:
 *
 *     for (struct hash_node *n = hash_table_find(table, hash); n != NULL; n = hash_table_find_next(n))
 *         if (… the element of n has the key …)
 *
 * The table doubles when it has as many elements as buckets, and shrinks only on request. A zeroed struct is an empty
 * table. Not thread-safe. */
#ifndef BASE_UTIL_HASH_TABLE_H
#define BASE_UTIL_HASH_TABLE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Embedded in each element. The caller sets hash before it adds the element to a table. */
struct hash_node {
    struct hash_node *next;
    uint64_t hash;
};

struct hash_table {
    struct hash_node **buckets;
    uint32_t size, count; /* the numbers of buckets (0 or a power of two) and of nodes */
};

/* These add a node ahead of others with its hash. If memory is exhausted, the first returns false and the second
 * aborts. */
bool hash_table_add(struct hash_table *table, struct hash_node *node);
void hash_table_must_add(struct hash_table *table, struct hash_node *node);

/* Removes a node, which must be in the table. */
void hash_table_remove(struct hash_table *table, struct hash_node *node);

/* Returns the node after `node` in bucket order, the first for NULL, or NULL at the end. */
struct hash_node *hash_table_iterate(const struct hash_table *table, const struct hash_node *node);

/* Moves the nodes to `size` zeroed buckets from calloc, and returns the old buckets for the caller to free. It serves
 * callers that must not allocate while they hold their lock. */
struct hash_node **hash_table_rehash(struct hash_table *table, struct hash_node **buckets, uint32_t size);

/* Returns a smaller number of buckets if the table has far more buckets than nodes, and otherwise its current size. */
uint32_t hash_table_fitting_size(const struct hash_table *table);

/* Shrinks a mostly empty table, unless memory is exhausted. An iteration in progress cannot continue afterwards. */
void hash_table_shrink(struct hash_table *table);

/* Passes each node to destroy, unless that is NULL, and leaves an empty table. */
void hash_table_fini(struct hash_table *table, void (*destroy)(struct hash_node *node));

/* Hashes an address. The function is a bijection, so equal hashes mean equal addresses. */
static inline uint64_t hash_table_hash_address(const void *address)
{
    return __builtin_bswap64((uintptr_t)address * UINT64_C(0x9e3779b97f4a7c15));
}

/* Returns the bucket for a hash. The table's size must not be 0. */
static inline struct hash_node **hash_table_bucket(const struct hash_table *table, uint64_t hash)
{
    return &table->buckets[hash & (table->size - 1)];
}

static inline struct hash_node *hash_table_skip_to(struct hash_node *entry, uint64_t hash)
{
    while (entry != NULL && entry->hash != hash)
        entry = entry->next;
    return entry;
}

static inline struct hash_node *hash_table_find(const struct hash_table *table, uint64_t hash)
{
    return table->count > 0 ? hash_table_skip_to(*hash_table_bucket(table, hash), hash) : NULL;
}

static inline struct hash_node *hash_table_find_next(const struct hash_node *entry)
{
    return hash_table_skip_to(entry->next, entry->hash);
}

#endif

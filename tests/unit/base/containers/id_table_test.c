/* Tests of the id table: edge cases, random operations against a plain array, concurrency, and the stripe limit. */
#include <pthread.h>

#include <mesh/error.h>

#include "base/containers/id_table.h"
#include "support/check.h"
#include "support/id_count.h"

struct item {
    struct id_table_entry entry;
    uint64_t hash;
    uint32_t key;
    bool present;
};

static struct slab_pool arrays;

static int set_up(void **state)
{
    (void)state;
    slab_init(&arrays, 0, sizeof(void *));
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    slab_fini(&arrays);
    return 0;
}

static uint64_t mix(uint64_t z)
{
    z += UINT64_C(0x9E3779B97F4A7C15);
    z = (z ^ (z >> 30)) * UINT64_C(0xBF58476D1CE4E5B9);
    z = (z ^ (z >> 27)) * UINT64_C(0x94D049BB133111EB);
    return z ^ (z >> 31);
}

static const struct item *item_of(const struct id_table_entry *entry)
{
    return (const struct item *)entry;
}

static bool same_key(const struct id_table_entry *entry, const void *key)
{
    return item_of(entry)->key == *(const uint32_t *)key;
}

static const struct item *find(const struct id_table *table, const struct item *item)
{
    struct id_table_stripe *stripe = id_table_stripe_of(table, item->hash);
    id_table_lock(stripe);
    const struct id_table_entry *entry = id_table_find(stripe, item->hash, same_key, &item->key);
    id_table_unlock(stripe);
    return entry != NULL ? item_of(entry) : NULL;
}

static int insert(struct id_table *table, struct item *item)
{
    struct id_table_stripe *stripe = id_table_stripe_of(table, item->hash);
    id_table_lock(stripe);
    int error = id_table_insert(table, stripe, item->hash, &item->entry);
    id_table_unlock(stripe);
    return error;
}

static bool take_out(struct id_table *table, const struct item *item)
{
    struct id_table_stripe *stripe = id_table_stripe_of(table, item->hash);
    id_table_lock(stripe);
    bool removed = id_table_remove(table, stripe, &item->entry);
    id_table_unlock(stripe);
    return removed;
}

TEST(an_empty_table_has_no_entries)
{
    struct id_table table;
    assert_int_equal(id_table_init(&table, 0, &arrays), MESH_OK);
    assert_int_equal(table.stripe_count, ID_TABLE_DEFAULT_STRIPES);
    struct item item = {.hash = UINT64_MAX, .key = 1};
    assert_null(find(&table, &item));
    assert_false(take_out(&table, &item));
    assert_int_equal(count_ids(&table), 0);
    for (size_t i = 0; i < table.stripe_count; i++)
        assert_null(table.stripes[i].slots); /* an empty table has allocated no slots */
    uint32_t cursor = 0;
    assert_null(id_table_next(&table.stripes[0], &cursor));
    id_table_fini(&table);
}

TEST(stripe_counts_are_powers_of_two)
{
    struct id_table table;
    assert_int_equal(id_table_init(&table, 3, &arrays), MESH_EINVAL);
    assert_int_equal(id_table_init(&table, (size_t)ID_TABLE_MAX_STRIPES * 2, &arrays), MESH_EINVAL);
    for (size_t count = 1; count <= ID_TABLE_MAX_STRIPES; count *= 4) {
        assert_int_equal(id_table_init(&table, count, &arrays), MESH_OK);
        assert_ptr_equal(id_table_stripe_of(&table, 0), &table.stripes[0]);
        assert_ptr_equal(id_table_stripe_of(&table, UINT64_MAX), &table.stripes[count - 1]);
        assert_int_equal((uintptr_t)table.stripes % 64, 0);
        id_table_fini(&table);
    }
}

/* Equal hashes, equal tags, and equal (tag, check) in the same stripe must all be told apart by the key. */
TEST(colliding_entries_are_distinguished)
{
    struct id_table table;
    assert_int_equal(id_table_init(&table, 1, &arrays), MESH_OK);
    struct item items[64];
    for (uint32_t i = 0; i < 64; i++) {
        items[i] = (struct item){.hash = UINT64_C(0xFFFF) | (uint64_t)(i % 4) << 20, .key = i};
        assert_null(find(&table, &items[i]));
        assert_int_equal(insert(&table, &items[i]), MESH_OK);
    }
    for (uint32_t i = 0; i < 64; i++)
        assert_ptr_equal(find(&table, &items[i]), &items[i]);
    for (uint32_t i = 0; i < 64; i += 2) {
        assert_true(take_out(&table, &items[i]));
        assert_false(take_out(&table, &items[i]));
    }
    for (uint32_t i = 0; i < 64; i++)
        assert_ptr_equal(find(&table, &items[i]), i % 2 == 0 ? NULL : &items[i]);
    assert_int_equal(count_ids(&table), 32);
    id_table_fini(&table);
}

static void check_load(const struct id_table_stripe *stripe)
{
    uint32_t used = 0;
    for (uint32_t i = 0; i < stripe->capacity; i++)
        used += stripe->slots[i] != 0;
    assert_int_equal(used, atomic_load(&stripe->count));
    assert_true(stripe->capacity == 0 || used <= stripe->capacity / 4 * 3);
    assert_true(stripe->capacity <= 12 || used >= stripe->capacity / 4);
}

static void check_iteration(const struct id_table *table, struct item *items, size_t count)
{
    size_t seen = 0;
    for (size_t s = 0; s < table->stripe_count; s++) {
        struct id_table_stripe *stripe = &table->stripes[s];
        uint32_t cursor = 0;
        id_table_lock(stripe);
        for (const struct id_table_entry *entry; (entry = id_table_next(stripe, &cursor)) != NULL; seen++) {
            const struct item *item = item_of(entry);
            assert_true(item >= items && item < items + count && item->present);
            assert_ptr_equal(id_table_stripe_of(table, item->hash), stripe);
        }
        check_load(stripe);
        id_table_unlock(stripe);
    }
    assert_int_equal(seen, count_ids(table));
}

/*
 * Compares random operations on a table with a plain array. hash_mask clears bits of the hashes, which causes
 * collisions and long probe sequences.
 */
static void agree_with_array(uint64_t seed, size_t stripes, uint64_t hash_mask)
{
    enum { ITEMS = 1500, STEPS = 20000 };
    struct id_table table;
    assert_int_equal(id_table_init(&table, stripes, &arrays), MESH_OK);
    struct item *items = calloc(ITEMS, sizeof *items);
    assert_non_null(items);
    for (uint32_t i = 0; i < ITEMS; i++)
        items[i] = (struct item){.hash = mix(seed << 32 | i) & hash_mask, .key = i};
    size_t present = 0;
    for (uint64_t step = 0; step < STEPS; step++) {
        uint64_t r = mix(seed * 977 + step);
        struct item *item = &items[r % ITEMS];
        bool growing = step / 4000 % 2 == 0; /* the table grows and shrinks in turn */
        assert_ptr_equal(find(&table, item), item->present ? item : NULL);
        if (!item->present && (growing || r >> 60 == 0)) {
            assert_int_equal(insert(&table, item), MESH_OK);
            item->present = true;
            present++;
        } else if (item->present && (!growing || r >> 60 == 0)) {
            assert_true(take_out(&table, item));
            item->present = false;
            present--;
        }
        if (step % 1000 == 0)
            check_iteration(&table, items, ITEMS);
    }
    assert_int_equal(count_ids(&table), present);
    for (uint32_t i = 0; i < ITEMS; i++)
        assert_ptr_equal(find(&table, &items[i]), items[i].present ? &items[i] : NULL);
    id_table_fini(&table);
    free(items);
}

TEST(random_use_agrees_with_a_plain_array)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        agree_with_array(seed, 16, UINT64_MAX);
        agree_with_array(seed, 1, UINT64_MAX);
        /* Few tags, at both ends of the slots, so that probe sequences wrap around. */
        agree_with_array(seed, 4, UINT64_C(0xC00000000000F801));
        agree_with_array(seed, 64, UINT64_C(0xFC0000000000FF00));
    }
}

TEST(a_stripe_has_a_limit)
{
    enum { LIMIT = ID_TABLE_MAX_SLOTS / 8 * 7 };
    struct id_table table;
    assert_int_equal(id_table_init(&table, 1, &arrays), MESH_OK);
    struct item *items = calloc(LIMIT + 1, sizeof *items);
    assert_non_null(items);
    for (uint32_t i = 0; i < LIMIT + 1; i++) {
        items[i] = (struct item){.hash = mix(i), .key = i};
        assert_int_equal(insert(&table, &items[i]), i < LIMIT ? MESH_OK : MESH_ELIMIT);
    }
    assert_null(find(&table, &items[LIMIT]));
    for (uint32_t i = 0; i < LIMIT; i += 97)
        assert_ptr_equal(find(&table, &items[i]), &items[i]);
    assert_true(take_out(&table, &items[5]));
    assert_int_equal(insert(&table, &items[LIMIT]), MESH_OK);
    for (uint32_t i = 0; i <= LIMIT; i++)
        assert_int_equal(take_out(&table, &items[i]), i != 5);
    assert_int_equal(count_ids(&table), 0);
    assert_true(table.stripes[0].capacity <= 12); /* the stripe has shrunk */
    id_table_fini(&table);
    free(items);
}

TEST(memory_is_about_13_bytes_an_entry)
{
    enum { ITEMS = 100000 };
    struct id_table table;
    assert_int_equal(id_table_init(&table, 256, &arrays), MESH_OK);
    struct item *items = calloc(ITEMS, sizeof *items);
    assert_non_null(items);
    size_t slots = 0;
    for (uint32_t i = 0; i < ITEMS; i++) {
        items[i] = (struct item){.hash = mix(i), .key = i};
        assert_int_equal(insert(&table, &items[i]), MESH_OK);
    }
    for (size_t s = 0; s < table.stripe_count; s++)
        slots += table.stripes[s].capacity;
    assert_in_range(slots * 8, ITEMS * 8 * 4 / 3, ITEMS * 8 * 2);
    id_table_fini(&table);
    free(items);
}

struct worker {
    struct id_table *table;
    /* Shared by all threads; each looks up all items, but changes only those with i % 4 == number. */
    struct item *items;
    uint32_t number;
    size_t found;
};

enum { SHARED_ITEMS = 2000 };

static void *work(void *arg)
{
    struct worker *w = arg;
    for (uint64_t step = 0; step < 20000; step++) {
        uint64_t r = mix((uint64_t)w->number << 40 | step);
        struct item *item = &w->items[r % SHARED_ITEMS];
        if (r % 4 != w->number) {
            w->found += find(w->table, item) != NULL;
        } else if (item->present) {
            item->present = !take_out(w->table, item);
        } else {
            item->present = insert(w->table, item) == MESH_OK;
        }
    }
    return NULL;
}

TEST(threads_share_a_table)
{
    struct id_table table;
    assert_int_equal(id_table_init(&table, 8, &arrays), MESH_OK);
    struct item *items = calloc(SHARED_ITEMS, sizeof *items);
    assert_non_null(items);
    for (uint32_t i = 0; i < SHARED_ITEMS; i++)
        items[i] = (struct item){.hash = mix(i), .key = i};
    pthread_t threads[4];
    struct worker workers[4];
    for (uint32_t i = 0; i < 4; i++) {
        workers[i] = (struct worker){.table = &table, .items = items, .number = i};
        assert_int_equal(pthread_create(&threads[i], NULL, work, &workers[i]), 0);
    }
    size_t present = 0;
    for (uint32_t i = 0; i < 4; i++)
        pthread_join(threads[i], NULL);
    for (uint32_t i = 0; i < SHARED_ITEMS; i++) {
        present += items[i].present;
        assert_ptr_equal(find(&table, &items[i]), items[i].present ? &items[i] : NULL);
    }
    assert_int_equal(count_ids(&table), present);
    check_iteration(&table, items, SHARED_ITEMS);
    id_table_fini(&table);
    free(items);
}

int main(void)
{
    return cases_run(set_up, tear_down);
}

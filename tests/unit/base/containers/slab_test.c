/* Tests of the slab allocator: sizes, reuse, caches, and that a free cell's state word always reads 0. */

#include "base/containers/slab.h"
#include "support/check.h"

/* The layout of a cell in these tests. The free-list link follows the state word. */
struct cell {
    uint64_t number;
    uintptr_t word;
    void *link;
};

enum { CELLS = 20000, BYTES = 96 };

static struct slab_pool pool;

static int set_up(void **state)
{
    (void)state;
    slab_init(&pool, offsetof(struct cell, word), offsetof(struct cell, link));
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    slab_fini(&pool);
    return 0;
}

FIXTURE(set_up, tear_down)

/* Allocates a cell, checks that its state word marks it as free, and overwrites all its bytes. */
static struct cell *take(struct slab_cache *cache, size_t bytes, uint64_t number)
{
    struct cell *cell = slab_get(&pool, cache, bytes);
    assert_non_null(cell);
    assert_int_equal((uintptr_t)cell % SLAB_GRAIN_BYTES, 0);
    assert_int_equal(cell->word, 0);
    memset(cell, 0xff, bytes);
    cell->number = number;
    return cell;
}

TEST(cells_do_not_overlap)
{
    struct slab_cache cache = {0};
    for (size_t bytes = sizeof(struct cell); bytes <= SLAB_MAX_BYTES; bytes += 37) {
        struct cell *cells[200];
        for (uint64_t i = 0; i < 200; i++)
            cells[i] = take(i % 3 == 0 ? NULL : &cache, bytes, i);
        for (uint64_t i = 0; i < 200; i++) {
            assert_int_equal(cells[i]->number, i);
            slab_put(&pool, i % 2 == 0 ? NULL : &cache, cells[i], bytes);
        }
    }
    slab_cache_flush(&pool, &cache);
}

TEST(cells_are_reused)
{
    struct slab_cache cache = {0};
    static struct cell *cells[CELLS];
    size_t after_first = 0;
    for (int round = 0; round < 5; round++) {
        for (uint64_t i = 0; i < CELLS; i++)
            cells[i] = take(&cache, BYTES, i);
        if (round == 0)
            after_first = slab_chunk_bytes(&pool);
        for (uint64_t i = 0; i < CELLS; i++)
            slab_put(&pool, &cache, cells[i], BYTES);
    }
    assert_in_range(slab_chunk_bytes(&pool), 1, after_first + pool.chunk_bytes);
    slab_cache_flush(&pool, &cache);
}

/*
 * A worker's cached pointer may lead to any cell at any time. So the state word must stay readable, and be 0 while the
 * cell is free.
 */
TEST(the_state_word_of_a_free_cell_stays_0)
{
    struct slab_cache cache = {0};
    static struct cell *cells[CELLS];
    for (uint64_t i = 0; i < CELLS; i++)
        cells[i] = take(&cache, BYTES, i);
    for (uint64_t i = 0; i < CELLS; i++)
        slab_put(&pool, &cache, cells[i], BYTES);
    slab_cache_flush(&pool, &cache); /* most chunks have now returned their pages to the system */
    for (uint64_t i = 0; i < CELLS; i++)
        assert_int_equal(cells[i]->word, 0);
    for (uint64_t i = 0; i < CELLS / 2; i++)
        take(&cache, BYTES, i);
    size_t used = 0;
    for (uint64_t i = 0; i < CELLS; i++)
        used += cells[i]->word != 0;
    assert_int_equal(used, CELLS / 2); /* the new allocations have reused the earlier cells, and no others */
    slab_cache_flush(&pool, &cache);
}

/* Tests of the allocation of pid slots, with and without the caches of workers. */
#include "base/containers/pids.h"

#include <mesh/error.h>

#include "support/check.h"

enum { CACHES = 3, LIVE = 1000, SLOTS_MAX = PIDS_RESERVED + LIVE + CACHES * 3 * PIDS_BATCH };

struct holder {
    struct pids pids;
    uint32_t slots[LIVE];
    bool taken[SLOTS_MAX];
};

static void acquire(struct holder *h, uint32_t at, struct pids_cache *cache)
{
    assert_int_equal(pids_acquire_slot(&h->pids, cache, &h->slots[at]), MESH_OK);
    assert_in_range(h->slots[at], PIDS_RESERVED, SLOTS_MAX - 1);
    assert_false(h->taken[h->slots[at]]);
    h->taken[h->slots[at]] = true;
}

static void release(struct holder *h, uint32_t at, struct pids_cache *cache)
{
    h->taken[h->slots[at]] = false;
    pids_release_slot(&h->pids, cache, h->slots[at]);
}

/*
 * Tries every pair of a cache that acquires slots and a cache that releases them. NULL stands for a thread without a
 * cache.
 */
TEST(slots_are_unique_and_reused_whoever_frees_them)
{
    static struct holder h;
    struct pids_cache caches[CACHES] = {{0}};
    pids_init(&h.pids);
    for (uint32_t pair = 0; pair < (CACHES + 1) * (CACHES + 1); pair++) {
        const uint32_t starts = pair / (CACHES + 1), ends = pair % (CACHES + 1);
        for (uint32_t i = 0; i < LIVE; i++)
            acquire(&h, i, starts < CACHES ? &caches[starts] : NULL);
        for (uint32_t i = 0; i < LIVE; i++)
            release(&h, i, ends < CACHES ? &caches[ends] : NULL);
    }
    pids_fini(&h.pids);
}

TEST(a_worker_that_starts_and_ends_processes_leaves_the_shared_list_alone)
{
    static struct holder h;
    struct pids_cache cache = {0};
    pids_init(&h.pids);
    for (uint32_t i = 0; i < LIVE; i++) {
        acquire(&h, 0, &cache);
        release(&h, 0, &cache);
        assert_int_equal(h.pids.free, 0);
    }
    assert_int_equal(h.pids.used, PIDS_RESERVED + PIDS_BATCH);
    pids_fini(&h.pids);
}

TEST(holds_end_with_their_pid)
{
    struct pids table;
    uint32_t slot = 0;
    pids_init(&table);
    assert_int_equal(pids_acquire_slot(&table, NULL, &slot), MESH_OK);
    const uint64_t first = slot, second = first + (UINT64_C(1) << 32), invalid = (uint64_t)5 * PIDS_SEGMENT;
    pids_hold(&table, first);
    pids_hold(&table, first);
    pids_unhold(&table, first);
    assert_true(pids_is_held(&table, first));
    pids_slot(&table, slot)->serial++;
    assert_false(pids_is_held(&table, second));
    pids_hold(&table, second);
    pids_hold(&table, first);
    pids_unhold(&table, first);
    assert_true(pids_is_held(&table, second));
    pids_unhold(&table, second);
    assert_false(pids_is_held(&table, second));
    pids_hold(&table, invalid);
    assert_false(pids_is_held(&table, invalid));
    pids_fini(&table);
}

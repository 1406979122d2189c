/* Tests of the run queue: FIFO order during growth, positions, the turns of descendants, and lanes. */

#include "base/containers/runq.h"
#include "support/check.h"
#include "support/random.h"

enum { MANY = 1000 };

static char things[MANY];

static void push(struct runq *q, int i)
{
    runq_push(q, (struct work){.task = (struct mesh_task *)&things[i]});
}

static void take(struct runq *q, int expected)
{
    struct work work;
    assert_true(runq_take_held(q, &work));
    assert_ptr_equal(work.task, &things[expected]);
}

TEST(a_position_is_passed_once_earlier_work_is_dequeued)
{
    const uint32_t beginnings[] = {0, 60, UINT32_MAX - 10};
    for (size_t b = 0; b < sizeof beginnings / sizeof *beginnings; b++) {
        struct runq q = {.fifo = {.head = beginnings[b], .tail = beginnings[b]}};
        assert_true(runq_has_passed(&q, runq_position(&q)));
        for (int i = 0; i < 20; i++)
            push(&q, i);
        const uint32_t position = runq_position(&q);
        for (int i = 20; i < MANY; i++) /* the queue grows four times */
            push(&q, i);
        for (int i = 0; i < MANY; i++) {
            assert_int_equal(runq_has_passed(&q, position), i >= 20);
            take(&q, i);
        }
        assert_int_equal(runq_count(&q), 0);
        runq_fini(&q);
    }
}

static void push_child(struct runq *q, int i, uintptr_t sender_depth)
{
    runq_push_child(q, (struct actor *)&things[i], sender_depth);
}

static void take_child(struct runq *q, int expected, uintptr_t depth)
{
    struct work work;
    assert_true(runq_take_held(q, &work));
    assert_ptr_equal(work.actor, &things[expected]);
    assert_int_equal(work.depth, depth);
}

TEST(only_descendants_change_places)
{
    struct runq q = {0};
    push_child(&q, 0, 0);
    push_child(&q, 1, 1);
    push(&q, 2);
    push_child(&q, 3, 5);
    push_child(&q, 4, RUNQ_MAX_DEPTH);
    take_child(&q, 0, 1);
    take_child(&q, 3, 6);
    take(&q, 2);
    take_child(&q, 1, 2);
    take_child(&q, 4, 1);
    assert_int_equal(runq_count(&q), 0);
    runq_fini(&q);
}

TEST(the_newest_descendant_runs_first_and_the_oldest_is_stolen)
{
    struct runq q = {0};
    struct work work[MANY];
    for (int i = 0; i < 200; i++)
        push_child(&q, i, 1);
    take_child(&q, 199, 2);
    assert_int_equal(runq_steal(&q, work, MANY), 199);
    for (int i = 0; i < 199; i++)
        assert_ptr_equal(work[i].actor, &things[i]);
    assert_false(runq_take_held(&q, work));
    runq_trim(&q);
    runq_fini(&q);
}

/* A new descendant arrives in every turn, but the work that was already waiting must still run. */
TEST(new_descendants_starve_nobody)
{
    enum { WAITING = 10, NEW = MANY - 1 };
    struct runq q = {0};
    int tasks = 0, descendants = 0;
    for (int i = 0; i < WAITING; i++) {
        push(&q, i);
        push_child(&q, i, 1);
    }
    push_child(&q, NEW, 1);
    for (int turn = 1; turn <= WAITING * (RUNQ_OLDEST_TURNS + 1); turn++) {
        struct work work;
        assert_true(runq_take_held(&q, &work));
        if (work.actor == NULL)
            assert_ptr_equal(work.task, &things[tasks++]);
        else if (work.actor != (struct actor *)&things[NEW])
            assert_ptr_equal(work.actor, &things[descendants++]);
        else
            push_child(&q, NEW, 1);
        assert_true(turn < 2 * WAITING || tasks == WAITING);
    }
    assert_int_equal(descendants, WAITING);
    runq_fini(&q);
}

enum { LANES = 3 };

static struct runq_lane *lane_of(void *lanes, struct work work)
{
    const char *thing = work.actor != NULL ? (const char *)work.actor : (const char *)work.task;
    return (struct runq_lane *)lanes + (thing - things) % LANES;
}

static void free_lanes(struct runq *q, struct runq_lane *lanes)
{
    for (int i = 0; i < LANES; i++)
        runq_lane_fini(&lanes[i]);
    runq_fini(q);
}

TEST(a_lane_keeps_the_turns_of_its_descendants)
{
    struct runq q = {0};
    struct runq_lane lanes[LANES] = {0};
    struct work work;
    for (int i = 0; i < 3 * LANES; i++)
        push_child(&q, i, i >= LANES);
    runq_sort_held(&q, lane_of, lanes);
    const int order[] = {1, 1 + 2 * LANES, 1 + LANES};
    for (int i = 0; i < 3; i++) {
        assert_true(runq_take_from_lane(&q, &lanes[1], &work));
        assert_ptr_equal(work.actor, &things[order[i]]);
    }
    assert_false(runq_take_from_lane(&q, &lanes[1], &work));
    assert_int_equal(runq_count(&q), 6);
    free_lanes(&q, lanes);
}

/* Asserts that an inspection finds each queued actor once. */
static void assert_inspected(const struct runq *q, const bool *is_queued)
{
    bool is_seen[MANY] = {false}, is_beyond = false;
    for (uint32_t at = 0; !is_beyond; at++) {
        const char *thing = (const char *)runq_inspect(q, at, &is_beyond);
        assert_true(thing == NULL || !is_seen[thing - things]);
        if (thing != NULL)
            is_seen[thing - things] = true;
    }
    assert_memory_equal(is_seen, is_queued, sizeof is_seen);
}

TEST(sorted_work_is_counted_inspected_and_taken_once)
{
    for (uint64_t seed = 0; seed < random_seeds(20); seed++) {
        struct runq q = {0};
        struct runq_lane lanes[LANES] = {0};
        bool is_queued[MANY] = {false};
        uint64_t random = seed;
        uint32_t count = 0;
        for (int pushed = 0; pushed < MANY || count > 0;) {
            struct work work[4];
            uint32_t taken = 0;
            const size_t choice = random_below(&random, 16);
            if (choice < 9 && pushed < MANY) {
                push_child(&q, pushed, random_below(&random, 3));
                is_queued[pushed++] = true;
                count++;
            } else if (choice == 9) {
                runq_sort_held(&q, lane_of, lanes);
                assert_false(runq_has_unsorted(&q));
            } else if (choice == 10) {
                assert_inspected(&q, is_queued);
                taken = runq_steal(&q, work, 4);
                assert_int_equal(taken, count < 4 ? count : 4);
            } else if ((taken = runq_take_from_lane(&q, &lanes[choice % LANES], work)) > 0) {
                assert_ptr_equal(lane_of(lanes, work[0]), &lanes[choice % LANES]);
            }
            for (; taken > 0; count--) {
                bool *mark = &is_queued[(char *)work[--taken].actor - things];
                assert_true(*mark);
                *mark = false;
            }
            assert_int_equal(runq_count(&q), count);
        }
        free_lanes(&q, lanes);
    }
}

/* Uses the queue as its owner until it becomes private. Returns whether it has done so. */
static bool make_private(struct runq *q)
{
    struct work work;
    for (int turn = 0; turn < MANY; turn++) {
        if (runq_enter(q)) {
            runq_leave(q);
            return true;
        }
        runq_lock_own(q);
        assert_false(runq_take_held(q, &work));
        runq_unlock(q);
    }
    return false;
}

static void push_own(struct runq *q, int i)
{
    runq_push_own(q, (struct work){.task = (struct mesh_task *)&things[i]});
}

TEST(a_private_queue_keeps_the_order_of_arrival)
{
    struct runq q = {0};
    assert_false(make_private(&q));
    runq_allow_private(&q, 1);
    push_own(&q, 0); /* the first push allocates the ring, which makes the queue shared */
    take(&q, 0);
    assert_true(make_private(&q));
    push_own(&q, 0);
    for (int i = 1; i < 100; i++)
        push(&q, i);
    const uint32_t position = runq_position(&q);
    assert_int_equal(runq_count(&q), 100);
    assert_false(runq_has_passed(&q, position));
    push_own(&q, 100);
    for (int i = 0; i <= 100; i++) {
        assert_int_equal(runq_has_passed(&q, position), i == 100);
        take(&q, i);
    }
    runq_fini(&q);
}

TEST(a_private_queue_is_quiet_only_after_it_was_unused)
{
    struct runq q = {0};
    runq_allow_private(&q, 1);
    assert_true(runq_is_quiet(&q));
    push_own(&q, 0);
    take(&q, 0);
    assert_true(make_private(&q));
    runq_share_if_unused(&q);
    assert_false(runq_is_quiet(&q));
    runq_share_if_unused(&q);
    assert_true(runq_is_quiet(&q));
    runq_fini(&q);
}

/* This program has not called barrier_register, so the system refuses the barrier, as after a late seccomp filter. */
TEST(a_refused_barrier_prevents_no_theft_and_keeps_the_queue_shared)
{
    struct runq q = {0};
    struct work work;
    runq_allow_private(&q, 1);
    push_own(&q, 0);
    take(&q, 0);
    assert_true(make_private(&q));
    push_own(&q, 1);
    assert_int_equal(runq_steal(&q, &work, 1), 1);
    assert_ptr_equal(work.task, &things[1]);
    assert_false(make_private(&q));
    runq_fini(&q);
}

/*
 * Tests of the store's lanes, the queues of saves for each capability (a *tenant* here). They use a model of an engine,
 * whose logical clock advances by the cost of each commit.
 */
#include "store/lanes.h"

#include "base/util/durations.h"
#include "base/util/minmax.h"
#include "support/check.h"
#include "support/random.h"

enum { CALLERS_MAX = 6000, TENANTS = 9, BATCH = 4096 };

/* A simulated caller, which saves again its tenant's pause_ns after each of its saves is committed. */
struct caller {
    struct store_save save; /* must be the first field, so that a save can be cast to its caller */
    struct tenant *tenant;
    uint64_t due_ns; /* when its next save is due, or when its waiting save was */
    uint64_t number; /* the position of that save among its tenant's saves */
    bool waits;
};

struct tenant {
    const char *name;
    struct store_row row;
    uint64_t pause_ns;
    uint64_t sent, saved, longest_ns;
};

static struct model {
    struct store_lanes lanes;
    struct store_turn_limits limits;
    uint64_t now_ns, commit_ns, save_ns, byte_ns;
    uint64_t jitter_ns, random; /* a commit takes up to jitter_ns longer */
    uint64_t hiccups;           /* the percentage of commits that take ten times as long, as on a busy machine */
    struct tenant tenants[TENANTS];
    struct caller callers[CALLERS_MAX];
    size_t count;
} m;

static void begin(uint64_t commit_ns, uint64_t save_ns, uint64_t byte_ns)
{
    memset(&m, 0, sizeof m);
    m.limits = (struct store_turn_limits){BATCH, STORE_BATCH_BYTES, UINT64_MAX};
    m.now_ns = 1;
    m.commit_ns = commit_ns;
    m.save_ns = save_ns;
    m.byte_ns = byte_ns;
    store_lanes_init(&m.lanes);
}

static void end(void)
{
    struct store_save *left = NULL;
    store_lanes_extract(&m.lanes, NULL, NULL, &left);
    assert_null(store_lanes_check(&m.lanes));
    store_lanes_fini(&m.lanes);
}

/*
 * Adds a tenant and its callers. Tenant 3 stands for Mesh's own rows. The values have only a length, since the lanes
 * never read their bytes.
 */
static struct tenant *add_tenant(int index, size_t callers, size_t bytes, uint64_t pause_ns)
{
    static const char *const names[TENANTS] = {"aa", "bb", "cc", "\0m", "dd", "ee", "ff", "gg", "hh"};
    struct tenant *t = &m.tenants[index];
    *t = (struct tenant){.name = names[index], .row.value = {"", bytes}, .pause_ns = pause_ns};
    for (size_t i = 0; i < callers; i++)
        m.callers[m.count++] = (struct caller){
            {.of.capability = {t->name, 2}, .rows = &t->row, .row_count = 1}, .tenant = t, .due_ns = m.now_ns};
    return t;
}

static void add_due_saves(void)
{
    struct store_save *first = NULL, **last = &first;
    uint64_t queued_ns = m.now_ns, oldest_ns = UINT64_MAX;
    for (struct caller *c = m.callers; c < m.callers + m.count; c++) {
        if (c->due_ns > m.now_ns)
            continue;
        oldest_ns = min_u64(oldest_ns, c->due_ns);
        if (c->waits)
            continue;
        c->waits = true;
        c->number = c->tenant->sent++;
        queued_ns = min_u64(queued_ns, c->due_ns);
        *last = &c->save;
        last = &c->save.next;
    }
    *last = NULL;
    store_lanes_add(&m.lanes, first, queued_ns, m.now_ns);
    assert_true(store_lanes_oldest_ns(&m.lanes) <= oldest_ns);
}

/* Simulates one commit, and returns the number of its saves. Each tenant's saves must keep their order. */
static uint64_t play_turn(void)
{
    uint64_t count = 0;
    add_due_saves();
    struct store_save *turn = store_lanes_begin_turn(&m.lanes, &m.limits, m.now_ns);
    assert_null(store_lanes_check(&m.lanes));
    m.now_ns += m.commit_ns + random_below(&m.random, m.jitter_ns + 1);
    if (m.hiccups > 0 && random_below(&m.random, 100) < m.hiccups)
        m.now_ns += 9 * m.commit_ns;
    for (const struct store_save *save = turn; save != NULL; save = save->next, count++)
        m.now_ns += m.save_ns + save->rows->value.len * m.byte_ns;
    for (struct store_save *save = turn; save != NULL; save = save->next) {
        struct caller *c = (struct caller *)save;
        assert_int_equal(c->number, c->tenant->saved++);
        c->tenant->longest_ns = max_u64(c->tenant->longest_ns, m.now_ns - c->due_ns);
        c->due_ns = m.now_ns + c->tenant->pause_ns;
        c->waits = false;
        if (m.limits.room != UINT64_MAX)
            m.limits.room -= min_u64(m.limits.room, save->rows->value.len + STORE_SAVE_WEIGHT);
    }
    store_lanes_end_turn(&m.lanes, m.now_ns);
    return count;
}

static void play(int turns)
{
    for (int i = 0; i < turns; i++)
        (void)play_turn();
}

TEST(a_lone_capability_gets_full_batches_beside_system_rows)
{
    begin(100000, 1000, 1);
    const struct tenant *noisy = add_tenant(0, BATCH + 100, 16, 0), *own = add_tenant(3, 1, 16, 0);
    play(10);
    assert_int_equal(noisy->saved, 5 * BATCH);
    assert_int_equal(own->saved, 5);
    end();
}

TEST(full_batches_return_once_the_other_capability_is_idle)
{
    begin(NS_PER_MS, 10000, 1);
    add_tenant(0, BATCH + 100, 16, 0);
    add_tenant(1, 1, 16, UINT64_MAX / 2);
    assert_int_equal(play_turn(), 1);
    assert_in_range(play_turn(), 1, BATCH / 16);
    m.now_ns += STORE_LANE_IDLE_MS * NS_PER_MS;
    assert_in_range(play_turn(), BATCH / 8, BATCH / 2);
    m.now_ns += STORE_LANE_KEPT_MS * NS_PER_MS;
    assert_int_equal(play_turn(), BATCH);
    end();
}

TEST(capabilities_that_are_equally_busy_share_full_commits)
{
    begin(100000, 1000, 1);
    add_tenant(0, 1000, 16, 0);
    add_tenant(1, 1000, 16, 0);
    for (int i = 0; i < 10; i++)
        assert_int_equal(play_turn(), 2000);
    end();
}

/* Returns the saves per second of callers that choose one of `tenants` at random for each save. They begin in the
 * first four, as if those had fallen behind. */
static uint64_t rate_with_wandering_callers(uint64_t tenants)
{
    static const int indexes[] = {0, 1, 2, 4, 5, 6, 7, 8};
    uint64_t saved = 0, began_ns = 0;
    begin(NS_PER_MS, 1000, 3);
    m.hiccups = 30;
    for (int i = 0; i < (int)tenants; i++)
        add_tenant(indexes[i], i < 4 ? 400 / min_u64(tenants, 4) : 1, 10000, 0);
    for (int i = 0; i < 600; i++) {
        if (i == 300) { /* measures only the second half, when the lanes have caught up */
            saved = 0;
            began_ns = m.now_ns;
        }
        saved += play_turn();
        for (struct caller *c = m.callers; c < m.callers + m.count; c++) {
            if (c->waits || c->due_ns != m.now_ns) /* this caller's save was not in this commit */
                continue;
            c->tenant = &m.tenants[indexes[random_below(&m.random, tenants)]];
            c->save.of.capability.data = c->tenant->name;
            c->due_ns = m.now_ns + random_below(&m.random, 2 * m.commit_ns);
        }
    }
    end();
    return saved * NS_PER_S / (m.now_ns - began_ns);
}

/* A lane that falls behind by chance must catch up. Otherwise it collects all callers, and the others look quiet. */
TEST(capabilities_that_share_their_callers_are_as_fast_as_one)
{
    const uint64_t alone = rate_with_wandering_callers(1);
    assert_in_range(rate_with_wandering_callers(2), alone * 9 / 10, 2 * alone);
    assert_in_range(rate_with_wandering_callers(8), alone * 9 / 10, 2 * alone);
}

/* The engines range from a fast disk to a distant database. The noisy tenant must keep a part of its speed too. */
TEST(a_quiet_save_takes_at_most_three_times_as_long_as_alone)
{
    for (uint64_t seed = 0; seed < random_seeds(12); seed++) {
        uint64_t random = seed;
        begin(UINT64_C(50000) << random_below(&random, 7), 0, 1);
        m.save_ns = m.commit_ns / (40 + random_below(&random, 400));
        const size_t bytes = random_below(&random, 2) == 0 ? 16 : 1 + random_below(&random, m.commit_ns / 8);
        const size_t callers = 1 + random_below(&random, 20);
        struct tenant *noisy = add_tenant(0, 1000, bytes, 0);
        struct tenant *quiet = add_tenant(1, callers, 16, m.commit_ns * random_below(&random, 100) / 10);
        play(200);
        const uint64_t began_ns = m.now_ns, saved = noisy->saved;
        quiet->longest_ns = 0;
        play(100);
        assert_in_range(quiet->longest_ns, 1, 3 * (m.commit_ns + callers * (m.save_ns + 16)));
        assert_true((noisy->saved - saved) * (m.save_ns + bytes) >= (m.now_ns - began_ns) / 8);
        end();
    }
}

TEST(commits_whose_time_varies_do_not_shrink_the_budget)
{
    begin(100000, 1000, 1);
    m.jitter_ns = 4 * NS_PER_MS;
    const struct tenant *noisy = add_tenant(0, 2000, 16, 0);
    add_tenant(1, 1, 16, 10 * NS_PER_MS);
    play(600);
    assert_true(noisy->saved > UINT64_C(600) * 100);
    end();
}

TEST(hiccups_of_a_busy_machine_do_not_shrink_the_budget)
{
    begin(NS_PER_MS, 1000, 1);
    add_tenant(0, 2000, 16, 0);
    add_tenant(1, 1, 16, 0);
    play(200);
    const uint64_t budget = m.lanes.budget;
    m.hiccups = 25;
    play(400);
    assert_in_range(m.lanes.budget, budget / 2, 2 * budget);
    end();
}

TEST(heavy_lanes_get_equal_weight_whatever_the_size_of_their_saves)
{
    enum { LARGE = 1 << 20 };
    begin(100000, 1000, 1);
    const struct tenant *large = add_tenant(0, 10, LARGE, 0), *small = add_tenant(1, 1000, 0, 0);
    add_tenant(2, 1, 16, 10 * NS_PER_MS);
    while (large->saved < 5)
        (void)play_turn();
    assert_in_range(small->saved * STORE_SAVE_WEIGHT, 3 * LARGE, 5 * LARGE);
    end();
}

TEST(a_noisy_lane_leaves_some_of_the_engines_room)
{
    enum { ROOM = 1 << 20 };
    begin(100000, 1000, 1);
    const struct tenant *noisy = add_tenant(0, 100, 1000, 0), *quiet = add_tenant(1, 1, 16, NS_PER_MS);
    m.limits.room = ROOM;
    play(500);
    assert_in_range(m.limits.room, ROOM / 16, ROOM / 7);
    const uint64_t saved = noisy->saved, answered = quiet->saved;
    play(100);
    assert_int_equal(noisy->saved, saved);
    assert_true(quiet->saved > answered);

    m.now_ns += STORE_LANE_HOLD_MS * NS_PER_MS;
    play(2);
    const uint64_t leaked = noisy->saved;
    assert_int_equal(leaked, saved + 1);
    m.limits.room = ROOM;
    play(2);
    assert_true(noisy->saved > leaked);
    end();
}

TEST(capabilities_beyond_the_limit_share_a_lane_and_keep_their_order)
{
    static uint32_t names[STORE_LANES_MAX];
    static struct store_save saves[STORE_LANES_MAX];
    begin(100000, 1000, 1);
    for (uint32_t i = 0; i < STORE_LANES_MAX; i++) {
        names[i] = i << 8 | 0x01000001;
        saves[i] = (struct store_save){.of.capability = {&names[i], sizeof *names}};
        store_lanes_add(&m.lanes, &saves[i], m.now_ns, m.now_ns);
    }
    const struct tenant *late = add_tenant(0, 1000, 16, 0);
    assert_ptr_equal(store_lanes_begin_turn(&m.lanes, &m.limits, m.now_ns), &saves[0]);
    play(2);
    assert_int_equal(m.lanes.by_name.count, STORE_LANES_MAX);
    m.now_ns += STORE_LANE_KEPT_MS * NS_PER_MS;
    play(4);
    assert_int_equal(m.lanes.by_name.count, 1);
    assert_true(late->saved > 2000);
    end();
}

TEST(wrong_bookkeeping_is_caught)
{
    begin(100000, 1000, 1);
    add_tenant(0, 3, 16, 0);
    add_due_saves();
    m.lanes.count++;
    assert_non_null(strstr(store_lanes_check(&m.lanes), "`count`"));
    m.lanes.count--;
    m.callers[1].save.bytes++;
    assert_non_null(strstr(store_lanes_check(&m.lanes), "bytes and tail"));
    m.callers[1].save.bytes--;
    m.callers[1].save.of.capability = mesh_str("other");
    assert_non_null(strstr(store_lanes_check(&m.lanes), "its capability"));
    end();
}

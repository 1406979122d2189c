/* Tests of the coroutine stack pool: layout, both kinds of guard page, reuse and limits. */
#include <pthread.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <mesh/error.h>

#include "base/containers/stack.h"
#include "base/util/defs/defaults.h"
#include "support/check.h"

enum { PAGE_MAX = 65536 };

static void check_layout(struct stack_pool *pool, size_t count)
{
    struct stack **stacks = calloc(count, sizeof *stacks);
    assert_non_null(stacks);
    for (size_t i = 0; i < count; i++) {
        struct stack *s = stacks[i] = stack_pool_get(pool);
        assert_non_null(s);
        assert_int_equal(s->index, i);
        assert_int_equal((uintptr_t)s->top % 64, 0);
        assert_int_equal((uintptr_t)s->low % pool->page_bytes, 0);
        assert_in_range(s->top - s->low, pool->size_bytes - 2048 + 1, pool->size_bytes);
        s->low[0] = (char)i; /* the first and the last byte are writable */
        s->top[-1] = (char)i;
    }
    for (size_t i = 0; i < count; i++) {
        struct stack *s = stacks[i];
        assert_int_equal(s->low[0], (char)i);
        assert_int_equal(s->top[-1], (char)i);
        assert_ptr_equal(stack_guard_owner(pool, s->low - 1), s);
        assert_ptr_equal(stack_guard_owner(pool, s->low - pool->page_bytes), s);
        assert_null(stack_guard_owner(pool, s->low));
        assert_null(stack_guard_owner(pool, s->top - 1));
    }
    for (size_t i = 0; i < count; i++)
        stack_pool_put(pool, stacks[i]);
    free(stacks);
}

TEST(stacks_are_disjoint_and_guarded_by_madvise)
{
    struct stack_pool pool;
    assert_int_equal(stack_pool_init(&pool, NULL), MESH_OK);
    check_layout(&pool, 200);
    assert_null(stack_guard_owner(&pool, NULL));
    assert_null(stack_guard_owner(&pool, &pool));
    stack_pool_fini(&pool);
}

TEST(stacks_are_disjoint_and_guarded_by_mprotect)
{
    struct stack_pool pool;
    struct stack_options options = {.size_bytes = STACK_MIN_BYTES + 1, .max = 130, .no_advice = true};
    assert_int_equal(stack_pool_init(&pool, &options), MESH_OK);
    assert_true(pool.size_bytes > STACK_MIN_BYTES && pool.size_bytes <= STACK_MIN_BYTES + PAGE_MAX);
    check_layout(&pool, 130);
    stack_pool_fini(&pool);
}

TEST(neighbours_have_different_colours)
{
    struct stack_pool pool;
    assert_int_equal(stack_pool_init(&pool, NULL), MESH_OK);
    struct stack *stacks[16];
    for (size_t i = 0; i < 16; i++) {
        stacks[i] = stack_pool_get(&pool);
        assert_non_null(stacks[i]);
        for (size_t j = 0; j < i; j++)
            assert_int_not_equal((uintptr_t)stacks[i]->top % 4096, (uintptr_t)stacks[j]->top % 4096);
    }
    for (size_t i = 0; i < 16; i++)
        stack_pool_put(&pool, stacks[i]);
    stack_pool_fini(&pool);
}

TEST(sizes_out_of_range_are_refused)
{
    struct stack_pool pool;
    struct stack_options small = {.size_bytes = STACK_MIN_BYTES - 1};
    struct stack_options large = {.size_bytes = (size_t)STACK_MAX_BYTES + 1};
    struct stack_options many = {.max = (size_t)STACK_LIMIT_MAX + 1};
    assert_int_equal(stack_pool_init(&pool, &small), MESH_EINVAL);
    assert_int_equal(stack_pool_init(&pool, &large), MESH_EINVAL);
    assert_int_equal(stack_pool_init(&pool, &many), MESH_EINVAL);
}

TEST(the_maximum_is_enforced_and_stacks_are_reused)
{
    struct stack_pool pool;
    struct stack_options options = {.max = 70, .max_cached = 10};
    assert_int_equal(stack_pool_init(&pool, &options), MESH_OK);
    struct stack *stacks[70];
    for (size_t i = 0; i < 70; i++)
        assert_non_null(stacks[i] = stack_pool_get(&pool));
    assert_null(stack_pool_get(&pool));
    for (size_t i = 0; i < 70; i++)
        stacks[i]->top[-1] = 7;
    for (size_t i = 0; i < 70; i++)
        stack_pool_put(&pool, stacks[i]);

    struct stack_stats stats;
    stack_pool_stats(&pool, &stats);
    assert_int_equal(stats.live, 0);
    assert_int_equal(stats.cached, 10);
    assert_int_equal(stats.carved, 70);

    /*
     * The 10 cached stacks are reused first, and keep their contents. The others have returned their pages, and read as
     * zero.
     */
    for (size_t i = 0; i < 70; i++) {
        assert_non_null(stacks[i] = stack_pool_get(&pool));
        assert_int_equal(stacks[i]->top[-1], i < 10 ? 7 : 0);
    }
    assert_null(stack_pool_get(&pool));
    stack_pool_stats(&pool, &stats);
    assert_int_equal(stats.live, 70);
    assert_int_equal(stats.carved, 70);
    for (size_t i = 0; i < 70; i++) {
        /* The guard page survives when the stack's pages are returned to the system. */
        assert_ptr_equal(stack_guard_owner(&pool, stacks[i]->low - 1), stacks[i]);
        stack_pool_put(&pool, stacks[i]);
    }
    stack_pool_fini(&pool);
}

static struct stack_pool crash_pool; /* global, because the signal handler has no other way to find the pool */

static void on_crash(int sig, siginfo_t *info, void *context)
{
    (void)sig;
    (void)context;
    const struct stack *owner = stack_guard_owner(&crash_pool, info->si_addr);
    _exit(owner != NULL ? (int)owner->index : 200);
}

/* Writes below stack number 5 in a child and returns how the child's handler explained the crash. */
static int crash_in_guard(bool no_advice, ptrdiff_t below_bytes)
{
    struct stack_options options = {.no_advice = no_advice, .max_cached = 1};
    assert_int_equal(stack_pool_init(&crash_pool, &options), MESH_OK);
    struct stack *stacks[6];
    for (int i = 0; i < 6; i++)
        assert_non_null(stacks[i] = stack_pool_get(&crash_pool));
    for (int i = 0; i < 6; i++) /* the guard must survive reuse */
        stack_pool_put(&crash_pool, stacks[i]);
    pid_t child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        struct sigaction action = {.sa_sigaction = on_crash, .sa_flags = SA_SIGINFO};
        sigaction(SIGSEGV, &action, NULL);
        ((volatile char *)stacks[5]->low)[-below_bytes] = 1;
        _exit(201);
    }
    int status = 0;
    assert_int_equal(waitpid(child, &status, 0), child);
    stack_pool_fini(&crash_pool);
    return WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

TEST(an_overflow_is_distinguished_from_other_faults)
{
    assert_int_equal(crash_in_guard(false, 8), 5);
    assert_int_equal(crash_in_guard(true, 8), 5);
}

TEST(a_large_frame_does_not_step_over_the_guard)
{
    for (ptrdiff_t bytes = 16 << 10; bytes <= 1 << 20; bytes *= 4) {
        assert_int_equal(crash_in_guard(false, bytes), 5);
        assert_int_equal(crash_in_guard(true, bytes), 5);
    }
}

TEST(a_trim_releases_a_cached_stack)
{
    struct stack_pool pool;
    assert_int_equal(stack_pool_init(&pool, NULL), MESH_OK);
    for (int round = 0; round < 2; round++) {
        struct stack *s = stack_pool_get(&pool);
        assert_non_null(s);
        s->low[0] = s->top[-1] = 7;
        stack_pool_trim(&pool);
        assert_int_equal(s->low[0], 7); /* a trim spares a stack that is in use */
        stack_pool_put(&pool, s);
        stack_pool_trim(&pool);
        assert_true(stack_pool_get(&pool) == s);
        assert_int_equal(s->low[0], 0);
        assert_int_equal(s->top[-1], 0);
        stack_pool_put(&pool, s);
    }
    stack_pool_fini(&pool);
}

static bool is_mapped_writable(const void *address)
{
    FILE *maps = fopen("/proc/self/maps", "re");
    assert_non_null(maps);
    bool writable = false;
    for (char line[8192]; fgets(line, sizeof line, maps) != NULL;) {
        char *rest;
        const uintptr_t from = strtoul(line, &rest, 16);
        const uintptr_t to = strtoul(rest + 1, &rest, 16);
        if (from <= (uintptr_t)address && (uintptr_t)address < to)
            writable = rest[2] == 'w';
    }
    fclose(maps);
    return writable;
}

TEST(clean_stacks_do_not_count_towards_a_data_limit)
{
    struct rlimit before, limited;
    assert_int_equal(getrlimit(RLIMIT_DATA, &before), 0);
    limited = before;
    limited.rlim_cur /= 4;
    assert_int_equal(setrlimit(RLIMIT_DATA, &limited), 0);
    assert_int_equal(getrlimit(RLIMIT_DATA, &limited), 0);
    if (limited.rlim_cur == RLIM_INFINITY)
        skip(); /* qemu-user ignores the limit */
    struct stack_pool pool;
    assert_int_equal(stack_pool_init(&pool, &(struct stack_options){.max = 6, .max_cached = 1}), MESH_OK);
    assert_int_equal(setrlimit(RLIMIT_DATA, &before), 0);
    int ends[2];
    assert_int_equal(pipe(ends), 0);
    for (int round = 0; round < 2; round++) {
        struct stack *stacks[6];
        for (int i = 0; i < 6; i++) {
            assert_non_null(stacks[i] = stack_pool_get(&pool));
            stacks[i]->low[0] = stacks[i]->top[-1] = 7;
            assert_int_equal(write(ends[1], stacks[i]->low - 1, 1), -1); /* the guard page cannot be read */
        }
        for (int i = 0; i < 6; i++)
            stack_pool_put(&pool, stacks[i]);
        for (int i = 1; i < 6; i++)
            assert_false(is_mapped_writable(stacks[i]->low) || is_mapped_writable(stacks[i]->low - 1));
        assert_true(is_mapped_writable(stacks[0]->low));
    }
    close(ends[0]);
    close(ends[1]);
    stack_pool_fini(&pool);
}

static void *churn(void *arg)
{
    struct stack_pool *pool = arg;
    struct stack *held[8] = {NULL};
    for (unsigned i = 0; i < 4000; i++) {
        struct stack **slot = &held[i * 7 % 8];
        if (*slot != NULL) {
            stack_pool_put(pool, *slot);
            *slot = NULL;
        } else {
            *slot = stack_pool_get(pool);
            if (*slot != NULL)
                (*slot)->top[-1] = (char)i; /* this write is a data race if two threads were given the same stack */
        }
    }
    for (unsigned i = 0; i < 8; i++)
        if (held[i] != NULL)
            stack_pool_put(pool, held[i]);
    return NULL;
}

TEST(threads_share_a_pool)
{
    struct stack_pool pool;
    struct stack_options options = {.max = 20, .max_cached = 4};
    assert_int_equal(stack_pool_init(&pool, &options), MESH_OK);
    pthread_t threads[4];
    for (int i = 0; i < 4; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, churn, &pool), 0);
    for (int i = 0; i < 4; i++)
        pthread_join(threads[i], NULL);
    struct stack_stats stats;
    stack_pool_stats(&pool, &stats);
    assert_int_equal(stats.live, 0);
    assert_true(stats.carved <= 20 && stats.cached <= 4);
    stack_pool_fini(&pool);
}

TEST(many_stacks_fit)
{
    enum { MANY = DEFAULT_MAX_SUSPENDED };
    struct stack_pool pool;
    struct stack_options options = {.no_advice = true};
    assert_int_equal(stack_pool_init(&pool, &options), MESH_OK);
    struct stack **stacks = calloc(MANY, sizeof *stacks);
    assert_non_null(stacks);
    for (size_t i = 0; i < MANY; i++)
        assert_non_null(stacks[i] = stack_pool_get(&pool));
    assert_ptr_equal(stack_guard_owner(&pool, stacks[MANY - 1]->low - 1), stacks[MANY - 1]);
    for (size_t i = 0; i < MANY; i++)
        stack_pool_put(&pool, stacks[i]);
    free(stacks);
    stack_pool_fini(&pool);
}

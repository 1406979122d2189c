/* Stress test in which a run queue's owner pushes and takes, while other threads push and steal. All work must run
 * exactly once, and each thread must get the work of each sender in order. The queue changes between shared and private
 * all the time. */
#include "support/check.h"

#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>

#include "base/containers/runq.h"
#include "base/util/threads/barrier.h"
#include "base/util/threads/perturb.h"
#include "support/rounds.h"

enum { OTHERS = 2, SENDERS = OTHERS + 1, EACH_MAX = 1 << 20, STEAL = 3, BURST = 100 };

static struct runq queue;
static char runs[SENDERS][EACH_MAX]; /* not atomic, so that ThreadSanitizer checks the ordering */
static atomic_int finished, private_turns;

static struct party {
    pthread_t thread;
    size_t index, sent, rounds;
    size_t next[SENDERS]; /* the lowest number that may still come from each sender */
    int errors;
} parties[SENDERS];

static struct work make_work(struct party *p)
{
    char *at = &runs[p->index][p->sent++];
    *at = 1;
    return (struct work){.actor = (struct actor *)at};
}

static void run_work(struct party *p, struct work work)
{
    char *at = (char *)work.actor;
    const size_t sender = (size_t)(at - runs[0]) / EACH_MAX, number = (size_t)(at - runs[sender]);
    p->errors += ++*at != 2 || number < p->next[sender];
    p->next[sender] = number + 1;
}

static void *push_and_steal(void *arg)
{
    struct party *p = arg;
    struct work work[STEAL];
    for (size_t round = 0; round < p->rounds; round++) {
        for (const int seen = atomic_load(&private_turns); atomic_load(&private_turns) == seen;)
            sched_yield();
        if (round % 3 != 0)
            runq_push(&queue, make_work(p));
        for (uint32_t i = 0, count = round % 2 == 0 ? runq_steal(&queue, work, STEAL) : 0; i < count; i++)
            run_work(p, work[i]);
        (void)runq_has_passed(&queue, runq_position(&queue));
    }
    atomic_fetch_add(&finished, 1);
    return NULL;
}

static bool take_own(struct party *p)
{
    struct work work;
    const bool is_private = runq_enter(&queue);
    if (!is_private)
        runq_lock_own(&queue);
    const bool is_taken = runq_take_held(&queue, &work);
    if (is_private)
        runq_leave(&queue);
    else
        runq_unlock(&queue);
    atomic_fetch_add_explicit(&private_turns, is_private, memory_order_relaxed);
    if (is_taken)
        run_work(p, work);
    return is_taken;
}

/* Plays the queue's owner. A refused barrier leaves the queue shared, so the owner repeatedly lets it become
 * private. */
static void play(size_t rounds)
{
    struct party *owner = &parties[OTHERS];
    queue = (struct runq){0};
    *owner = (struct party){0};
    finished = 0;
    perturb_seed(1);
    owner->index = OTHERS;
    for (size_t i = 0; i < OTHERS; i++) {
        parties[i] = (struct party){.index = i, .rounds = rounds};
        assert_int_equal(pthread_create(&parties[i].thread, NULL, push_and_steal, &parties[i]), 0);
    }
    for (size_t round = 0; atomic_load(&finished) < OTHERS; round++) {
        for (size_t i = 0; i < round % BURST && owner->sent < EACH_MAX; i++)
            runq_push_own(&queue, make_work(owner));
        while (take_own(owner))
            continue;
        if (round % BURST == 0) {
            runq_trim(&queue);
            runq_allow_private(&queue, 2);
        }
        if (round % 8 == 0)
            sched_yield();
    }
    for (size_t i = 0; i < OTHERS; i++)
        assert_int_equal(pthread_join(parties[i].thread, NULL), 0);
    perturb_seed(0);
    while (take_own(owner))
        continue;
    for (size_t i = 0; i < SENDERS; i++) {
        assert_int_equal(parties[i].errors, 0);
        for (size_t k = 0; k < parties[i].sent; k++)
            assert_int_equal(runs[i][k], 2);
    }
    runq_fini(&queue);
}

/* The system refuses the barrier before barrier_register, as it does after a late seccomp filter. */
TEST(all_work_runs_once_and_in_order_without_the_barrier)
{
    if (barrier_everywhere())
        skip();
    play((size_t)rounds_of(12, 500));
}

TEST(all_work_runs_once_and_in_order)
{
    if (!barrier_register())
        skip();
    play((size_t)rounds_scaled(200, 5000, 2));
}

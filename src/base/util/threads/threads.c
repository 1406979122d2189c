/* Thread pool: see threads.h.
 *
 * Each idle thread waits on its own condition variable, so a job wakes only the thread assigned to it. An exiting
 * thread joins the one that exited before it, and threads_fini joins the last. Thus no thread is detached, which could
 * let it outlive the pool, and at most one awaits joining. */
#include "base/util/threads/threads.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

#include <mesh/error.h>

#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/os/os_thread.h"
#include "base/util/threads/simulation.h"
#include "base/util/threads/wait.h"

struct threads_thread {
    struct threads *pool;
    pthread_t id;
    pthread_cond_t wake;
    void (*fn)(void *arg); /* the current job, or NULL while idle */
    void *arg;
    struct threads_thread *next; /* the next thread in the pool's idle list */
};

/* The size of a stack's guard. A large frame could step over the default of one page, into another thread's stack. */
enum { THREADS_GUARD_BYTES = (1024 + 64) * 1024 };

static _Thread_local bool threads_runs_worker, threads_is_retiring;
static _Atomic int threads_lowered_nice = THREADS_LOWEST_NICE; /* the value that threads_lower has set last */

/* Not inlined: a coroutine may resume on another thread, so the address of a thread-local must not be cached. */
__attribute__((noinline)) bool threads_is_worker(void)
{
    return threads_runs_worker;
}

__attribute__((noinline)) void threads_set_worker(bool is_worker)
{
    threads_runs_worker = is_worker;
}

/* The step is moderate on purpose. Under a CPU quota, a crowd of threads with a step of 19, or with SCHED_IDLE, makes
 * Linux leave normal threads waiting for up to 10 s. Errors are ignored, because a sandbox may refuse the calls. */
void threads_lower(pid_t tid)
{
    const int nice = getpriority(PRIO_PROCESS, (id_t)tid) + THREADS_NICE_STEP;
    threads_lowered_nice = nice < THREADS_LOWEST_NICE ? nice : THREADS_LOWEST_NICE;
    (void)setpriority(PRIO_PROCESS, (id_t)tid, nice); /* Linux caps the value */
}

void threads_retire(void)
{
    threads_is_retiring = true;
}

int threads_init(struct threads *pool, const struct threads_options *options)
{
    if (options->max == 0)
        return MESH_EINVAL;
    *pool = (struct threads){
        .max = options->max,
        .keep = options->keep,
        .idle_ms = options->idle_ms != 0 ? options->idle_ms : THREADS_DEFAULT_IDLE_MS,
        .nice = getpriority(PRIO_PROCESS, 0),
    };
    os_thread_init_attr(&pool->attr);
    pthread_attr_setguardsize(&pool->attr, THREADS_GUARD_BYTES);
    if (options->stack_bytes != 0 && pthread_attr_setstacksize(&pool->attr, options->stack_bytes) != 0) {
        pthread_attr_destroy(&pool->attr);
        return MESH_EINVAL;
    }
    if (options->name != NULL)
        memcpy(pool->name, options->name, strnlen(options->name, sizeof pool->name - 1));
    wait_init_cond(&pool->all_exited);
    pthread_mutex_init(&pool->lock, NULL);
    return MESH_OK;
}

/* Joins and frees a thread, which may be NULL. */
static void threads_join(struct threads_thread *thread)
{
    if (thread == NULL)
        return;
    pthread_join(thread->id, NULL);
    pthread_cond_destroy(&thread->wake);
    free(thread);
}

void threads_fini(struct threads *pool)
{
    pthread_mutex_lock(&pool->lock);
    pool->stopping = true;
    for (struct threads_thread *t = pool->idle; t != NULL; t = t->next)
        pthread_cond_signal(&t->wake);
    while (pool->simulated_count > 0)
        (void)wait_for_change(&pool->all_exited, &pool->lock, UINT64_MAX);
    while (pool->count > 0)
        pthread_cond_wait(&pool->all_exited, &pool->lock);
    struct threads_thread *last = pool->ended;
    pthread_mutex_unlock(&pool->lock);

    threads_join(last);
    pthread_mutex_destroy(&pool->lock);
    pthread_cond_destroy(&pool->all_exited);
    pthread_attr_destroy(&pool->attr);
}

static void threads_remove_idle(struct threads *pool, const struct threads_thread *thread)
{
    struct threads_thread **at = &pool->idle;
    while (*at != thread)
        at = &(*at)->next;
    *at = thread->next;
    pool->idle_count--;
}

/* Waits for a job. Returns false if the thread should exit. The caller holds the lock. */
static bool threads_park(struct threads *pool, struct threads_thread *self)
{
    self->next = pool->idle;
    pool->idle = self;
    pool->idle_count++;
    const uint64_t idle_ns = (uint64_t)pool->idle_ms * 1000000;
    uint64_t until_ns = clock_now_ns() + idle_ns;
    while (self->fn == NULL && !pool->stopping) {
        if (wait_for_change(&self->wake, &pool->lock, until_ns) != ETIMEDOUT)
            continue;
        if (self->fn == NULL && pool->count > pool->keep)
            break;
        until_ns = clock_now_ns() + idle_ns;
    }
    if (self->fn != NULL)
        return true; /* threads_run has removed self from the idle list */
    threads_remove_idle(pool, self);
    return false;
}

static void *threads_main(void *arg)
{
    struct threads_thread *self = arg;
    struct threads *pool = self->pool;
    self->id = pthread_self();
    if (pool->name[0] != '\0')
        pthread_setname_np(self->id, pool->name);
    if (pool->nice < threads_lowered_nice && getpriority(PRIO_PROCESS, 0) >= threads_lowered_nice)
        threads_retire(); /* this thread has inherited a lowered priority from its creator, so it is not reused */

    pthread_mutex_lock(&pool->lock);
    do {
        pthread_mutex_unlock(&pool->lock);
        self->fn(self->arg);
        self->fn = NULL;
        pthread_mutex_lock(&pool->lock);
    } while (!threads_is_retiring && threads_park(pool, self));

    struct threads_thread *before = pool->ended;
    pool->ended = self;
    pool->count--;
    if (pool->count == 0)
        pthread_cond_signal(&pool->all_exited);
    pthread_mutex_unlock(&pool->lock);
    threads_join(before);
    return NULL;
}

bool threads_start(pthread_t *id, const pthread_attr_t *attr, void *(*run)(void *arg), void *arg)
{
    return !shortage_strikes(SHORTAGE_THREAD) && os_thread_start(id, attr, NULL, run, arg);
}

/* Creates a thread for a job. The caller has already incremented pool->count. */
static int threads_run_on_new(struct threads *pool, void (*fn)(void *arg), void *arg)
{
    struct threads_thread *thread = malloc(sizeof *thread);
    if (thread != NULL) {
        *thread = (struct threads_thread){.pool = pool, .fn = fn, .arg = arg};
        wait_init_cond(&thread->wake);
        pthread_t id; /* not thread->id: the thread may be joined and freed before pthread_create returns */
        if (threads_start(&id, &pool->attr, threads_main, thread))
            return MESH_OK;
        pthread_cond_destroy(&thread->wake);
        free(thread);
    }
    pthread_mutex_lock(&pool->lock);
    pool->count--;
    if (pool->count == 0)
        pthread_cond_signal(&pool->all_exited);
    pthread_mutex_unlock(&pool->lock);
    return MESH_ESYSTEM;
}

static void threads_main_simulated(void *arg)
{
    struct threads_thread *self = arg;
    self->fn(self->arg);
    self->pool->simulated_count--;
    free(self);
}

/* Schedules a job in a simulation. A simulation has only one thread, so the pool's lock is not needed. */
static int threads_run_simulated(struct simulation *s, struct threads *pool, void (*fn)(void *arg), void *arg)
{
    if (!s->bounds_pools) {
        s->run(s, fn, arg);
        return MESH_OK;
    }
    if (pool->simulated_count >= pool->max || shortage_strikes(SHORTAGE_THREAD))
        return MESH_ESYSTEM;
    struct threads_thread *thread = must_calloc(1, sizeof *thread);
    *thread = (struct threads_thread){.pool = pool, .fn = fn, .arg = arg};
    pool->simulated_count++;
    const uint16_t origin = s->origin;
    s->origin = pool->simulated_origin != 0 ? pool->simulated_origin : origin;
    s->run(s, threads_main_simulated, thread);
    s->origin = origin;
    return MESH_OK;
}

int threads_run(struct threads *pool, void (*fn)(void *arg), void *arg)
{
    struct simulation *s = simulation_here();
    if (s != NULL)
        return threads_run_simulated(s, pool, fn, arg);
    int result = MESH_OK;
    bool create = false;
    pthread_mutex_lock(&pool->lock);
    if (pool->stopping) {
        result = MESH_ESTOPPED;
    } else if (pool->idle != NULL) {
        struct threads_thread *thread = pool->idle;
        threads_remove_idle(pool, thread);
        thread->arg = arg;
        thread->fn = fn;
        pthread_cond_signal(&thread->wake);
    } else if (pool->count < pool->max) {
        pool->count++;
        create = true;
    } else {
        result = MESH_ESYSTEM;
    }
    pthread_mutex_unlock(&pool->lock);
    return create ? threads_run_on_new(pool, fn, arg) : result;
}

static void *threads_run_once(void *arg)
{
    const struct threads_thread *job = arg;
    job->fn(job->arg);
    return NULL;
}

void threads_call(void (*fn)(void *arg), void *arg)
{
    struct threads_thread job = {.fn = fn, .arg = arg};
    if (threads_start(&job.id, NULL, threads_run_once, &job))
        pthread_join(job.id, NULL);
    else
        fn(arg);
}

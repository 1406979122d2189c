/* Background jobs: see background.h. Each event updates the job under the lock, and then calls background_advance. */
#include "actor/runtime/scheduler/background.h"

#include <assert.h>

#include "actor/runtime/runtime.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/durations.h"
#include "base/util/threads/wait.h"

/* Starts a run that is due, or sets the alarm for a later one. */
static void background_advance(struct background *job)
{
    struct runtime *rt = job->runtime;
    pthread_mutex_lock(&rt->backgrounds.lock);
    if (job->is_stopped || (!job->type->serves_stop && atomic_load(&rt->stopping)))
        job->wanted_ns = UINT64_MAX;
    const uint64_t now_ns = clock_now_ns(), at_ns = job->is_running ? UINT64_MAX : job->wanted_ns;
    if (at_ns <= now_ns) {
        job->is_running = true;
        job->wanted_ns = UINT64_MAX;
        job->begun = job->requested;
        job->began_ns = now_ns;
        job->behind_ns = min_u64(job->behind_ns, now_ns);
    }
    pthread_cond_broadcast(&rt->backgrounds.changed);
    pthread_mutex_unlock(&rt->backgrounds.lock);
    if (at_ns <= now_ns)
        helpers_submit(rt, HELPER_BACKGROUND, &job->helper);
    else
        alarm_set(rt, &job->alarm, at_ns);
}

static void background_end_run(struct background *job, int rc)
{
    pthread_mutex_lock(&job->runtime->backgrounds.lock);
    assert(job->is_running);
    job->ended_ns = clock_now_ns();
    job->is_running = false;
    job->failures = rc == MESH_OK ? 0 : job->failures + 1;
    if (rc == MESH_OK) {
        job->served = job->begun;
        job->behind_ns = UINT64_MAX;
    } else if (job->type->retry.first_ms > 0) {
        const uint64_t delay_ms = retry_delay_ms(&job->type->retry, job->failures, job->ended_ns);
        job->wanted_ns = min_u64(job->wanted_ns, job->ended_ns + delay_ms * NS_PER_MS);
    }
    pthread_mutex_unlock(&job->runtime->backgrounds.lock);
    background_advance(job); /* the job is still valid: a stop joins this thread before freeing it */
}

static void background_run(void *arg)
{
    struct background *job = arg;
    background_end_run(job, job->type->run(job));
}

static void background_on_refusal(void *job)
{
    background_end_run(job, MESH_ESYSTEM);
}

static void background_on_alarm(struct worker *w, struct alarm *alarm)
{
    (void)w;
    background_advance(container_of(alarm, struct background, alarm));
}

void background_init(struct background *job, struct runtime *rt, const struct background_type *type)
{
    *job = (struct background){.type = type, .runtime = rt, .wanted_ns = UINT64_MAX, .behind_ns = UINT64_MAX};
    job->helper = (struct helper_job){.run = background_run, .refuse = background_on_refusal, .arg = job};
    alarm_init(&job->alarm, background_on_alarm);
    while (!atomic_compare_exchange_weak(&rt->backgrounds.first, &job->next, job))
        ;
}

void background_request(struct background *job, uint64_t at_ns)
{
    pthread_mutex_lock(&job->runtime->backgrounds.lock);
    job->requested += at_ns == 0;
    job->wanted_ns = min_u64(job->wanted_ns, at_ns);
    pthread_mutex_unlock(&job->runtime->backgrounds.lock);
    background_advance(job);
}

bool background_refresh(struct background *job, uint32_t max_rest_ms)
{
    pthread_mutex_lock(&job->runtime->backgrounds.lock);
    const uint64_t earned_ns = job->failures == 0 ? (job->ended_ns - job->began_ns) * BACKGROUND_REST_FACTOR : 0;
    const uint64_t rest_ns = min_u64(max_u64(earned_ns, BACKGROUND_REST_MS * NS_PER_MS), max_rest_ms * NS_PER_MS);
    const bool is_due = !job->is_running && (job->ended_ns == 0 || clock_now_ns() >= job->ended_ns + rest_ns);
    job->requested += is_due;
    job->wanted_ns = is_due ? 0 : job->wanted_ns;
    pthread_mutex_unlock(&job->runtime->backgrounds.lock);
    background_advance(job);
    return is_due;
}

bool background_await(struct background *job, uint64_t until_ns)
{
    struct backgrounds *all = &job->runtime->backgrounds;
    pthread_mutex_lock(&all->lock);
    const uint64_t request = job->requested;
    while (job->served < request && (job->is_running || job->wanted_ns != UINT64_MAX) && clock_now_ns() < until_ns)
        wait_for_change(&all->changed, &all->lock, until_ns);
    const bool is_served = job->served >= request;
    pthread_mutex_unlock(&all->lock);
    return is_served;
}

void background_stop(struct background *job)
{
    struct backgrounds *all = &job->runtime->backgrounds;
    pthread_mutex_lock(&all->lock);
    job->is_stopped = true;
    while (job->is_running) /* this wait is bounded: the store's calls and the wait for a thread both time out */
        wait_for_change(&all->changed, &all->lock, UINT64_MAX);
    pthread_mutex_unlock(&all->lock);
    background_advance(job);
}

bool background_delays_stop(struct runtime *rt)
{
    pthread_mutex_lock(&rt->backgrounds.lock);
    const struct background *job = rt->backgrounds.first;
    while (job != NULL && (!job->is_running || job->type->serves_stop))
        job = job->next;
    pthread_mutex_unlock(&rt->backgrounds.lock);
    return job != NULL;
}

/* Sampling profiler that finds the processes that use the most CPU time: see samples.h. */
#include "actor/runtime/metrics/samples.h"

#include <stdlib.h>
#include <string.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/scheduler/thread_slot.h"
#include "base/util/alloc.h"
#include "base/util/minmax.h"
#include "base/util/os/os_clock.h"

void samples_init(struct samples *s)
{
    pthread_mutex_init(&s->lock, NULL);
}

void samples_fini(struct samples *s)
{
    free(s->last.sample);
    free(s->now.sample);
    pthread_mutex_destroy(&s->lock);
}

/* ---- The windows; under the lock ---- */

static void samples_begin(struct sample_window *w, uint64_t now_ns)
{
    if (w->sample == NULL)
        w->sample = must_calloc(SAMPLES_MAX, sizeof *w->sample);
    w->began_ns = now_ns;
    w->count = 0;
}

static void samples_end_if_due(struct samples *s, uint64_t now_ns)
{
    if (s->now.count < SAMPLES_MAX && now_ns < s->now.began_ns + SAMPLES_WINDOW_NS)
        return;
    struct sample_window last = s->last;
    s->last = s->now;
    s->now = last;
    samples_begin(&s->now, now_ns);
}

static void samples_add(struct samples *s, uint64_t number, uint64_t ns, uint64_t now_ns)
{
    pthread_mutex_lock(&s->lock);
    samples_end_if_due(s, now_ns);
    s->now.sample[s->now.count++] = (struct sample){number, ns};
    pthread_mutex_unlock(&s->lock);
}

/* ---- Readers ---- */

uint64_t samples_request(struct samples *s, uint64_t now_ns)
{
    pthread_mutex_lock(&s->lock);
    if (!samples_are_requested(s, now_ns)) {
        samples_begin(&s->last, now_ns);
        samples_begin(&s->now, now_ns);
    }
    atomic_store_explicit(&s->until_ns, now_ns + SAMPLES_DURATION_NS, memory_order_relaxed);
    const uint64_t since_ns = min_u64(s->last.began_ns, now_ns); /* another reader may have passed a later now_ns */
    pthread_mutex_unlock(&s->lock);
    return since_ns;
}

bool samples_read(struct samples *s, uint64_t now_ns, struct sample **samples, size_t *count, uint64_t *since_ns)
{
    struct sample *all = malloc(sizeof *all * SAMPLES_MAX * 2);
    if (all == NULL)
        return false;
    pthread_mutex_lock(&s->lock);
    memcpy(all, s->last.sample, s->last.count * sizeof *all);
    memcpy(all + s->last.count, s->now.sample, s->now.count * sizeof *all);
    *count = (size_t)s->last.count + s->now.count;
    *since_ns = s->last.began_ns;
    samples_end_if_due(s, now_ns); /* rotate even if nothing has run */
    pthread_mutex_unlock(&s->lock);
    *samples = all;
    return true;
}

/* ---- The watchdog ---- */

/* Returns the CPU time that an overrunning handler's thread has used since the last sample. */
static uint64_t samples_used_ns(struct thread_slot *thread, uint64_t passed_ns)
{
    const uint64_t now = os_clock_ns(atomic_load_explicit(&thread->cpu_clock, memory_order_relaxed));
    const uint64_t before = thread->cpu_ns;
    if (now == 0)
        return 0; /* the thread has ended */
    thread->cpu_ns = now;
    if (before == 0 || now < before)
        return 0;
    return now - before < passed_ns ? now - before : passed_ns;
}

static void samples_take_overrunning(struct samples *s, struct thread_slot *thread, uint64_t now_ns, uint64_t passed_ns)
{
    uint64_t ns = thread->sampled_ns + samples_used_ns(thread, passed_ns);
    thread->sampled_ns = 0;
    if (ns > 0)
        samples_add(s, atomic_load_explicit(&thread->late_number, memory_order_relaxed), ns, now_ns);
}

void samples_take(struct samples *s, struct thread_slot *thread, uint64_t now_ns, uint64_t passed_ns)
{
    if (!atomic_load_explicit(&thread->occupied, memory_order_acquire)) {
        thread->sampled_ns = 0;
        return;
    }
    /* Acquire: pairs with the release in samples_report. */
    uint32_t taken = atomic_load_explicit(&thread->taken, memory_order_acquire);
    if (taken == SLOT_TAKEN) {
        samples_take_overrunning(s, thread, now_ns, passed_ns);
        return;
    }
    thread->cpu_ns = 0;
    bool works = __atomic_load_n(&thread->running, __ATOMIC_RELAXED) != NULL;
    if (taken == SLOT_SAMPLING) { /* no report yet: the same code is still running, or the worker is idle */
        thread->sampled_ns = works ? thread->sampled_ns + passed_ns : 0;
        return;
    }
    uint64_t found = atomic_load_explicit(&thread->found, memory_order_relaxed);
    if (found != 0 && thread->sampled_ns > 0) {
        samples_add(s, found - 1, thread->sampled_ns, now_ns);
        thread->sampled_ns = 0;
    }
    if (!works)
        return;
    thread->sampled_ns += passed_ns;
    atomic_store_explicit(&thread->found, 0, memory_order_relaxed);
    /* Release: pairs with the acquire in samples_report. */
    atomic_compare_exchange_strong_explicit(&thread->taken, &taken, SLOT_SAMPLING, memory_order_release,
                                            memory_order_relaxed);
}

void samples_report(struct thread_slot *thread, const struct actor *a)
{
    uint32_t expected = SLOT_SAMPLING;
    if (atomic_load_explicit(&thread->taken, memory_order_acquire) != SLOT_SAMPLING)
        return;
    atomic_store_explicit(&thread->found, 1 + (a != NULL ? actor_number(a) : 0), memory_order_relaxed);
    /* The exchange fails if the watchdog is moving the worker to another thread right now. */
    atomic_compare_exchange_strong_explicit(&thread->taken, &expected, SLOT_OWNED, memory_order_release,
                                            memory_order_relaxed);
}

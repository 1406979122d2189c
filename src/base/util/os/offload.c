/* A blocking call on the thread "mesh-files": see offload.h. */
#include "base/util/os/offload.h"

#include <errno.h>

#include "base/util/os/os_clock.h"
#include "base/util/os/os_thread.h"

enum { OFFLOAD_ABANDON_MS = 1000 }; /* how long offload_abandon lets a call run, so that it normally ends first */

static void offload_discard(struct offload *call)
{
    sem_destroy(&call->ended);
    call->discard(call);
}

static void *offload_run(void *arg)
{
    struct offload *call = arg;
    pthread_setname_np(pthread_self(), "mesh-files");
    call->run(call);
    sem_post(&call->ended);
    /* offload_abandon does the same exchange. Whichever comes second sees the other's writes, and frees the call. */
    if (atomic_exchange(&call->is_released, true))
        offload_discard(call);
    return NULL;
}

void offload_start(struct offload *call)
{
    call->started_ns = os_now_ns();
    atomic_init(&call->is_released, false);
    sem_init(&call->ended, 0, 0);
    call->has_thread = os_thread_start(&call->thread, NULL, NULL, offload_run, call);
    if (!call->has_thread)
        call->run(call);
}

bool offload_await(struct offload *call, uint32_t timeout_ms)
{
    const struct timespec until = os_timespec(call->started_ns + timeout_ms * NS_PER_MS);
    if (call->has_thread) {
        while (sem_clockwait(&call->ended, CLOCK_MONOTONIC, &until) != 0)
            if (errno != EINTR)
                return false;
        pthread_join(call->thread, NULL);
    }
    sem_destroy(&call->ended);
    return true;
}

bool offload_is_stalled(const struct offload *call)
{
    return duration_ms_between(call->started_ns, os_now_ns()) >= OFFLOAD_STALLED_MS;
}

void offload_abandon(struct offload *call)
{
    if (offload_await(call, OFFLOAD_ABANDON_MS)) {
        call->discard(call);
        return;
    }
    pthread_detach(call->thread);
    if (atomic_exchange(&call->is_released, true))
        offload_discard(call);
}

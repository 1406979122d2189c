/* Fixture for the discovery system tests: an event loop with a deadline, and a recorder of the strategies' reports. */
#ifndef TESTS_SYSTEM_DISCOVERY_STAGE_H
#define TESTS_SYSTEM_DISCOVERY_STAGE_H

#include <dirent.h>

#include <uv.h>

#include "net/discovery/driver_io.h"
#include "net/discovery/poller.h"
#include "net/discovery/strategy.h"
#include "support/check.h"
#include "unit/net/discovery/world.h"

/* The deadline of a whole test, and so of each of its waits. */
enum { STAGE_DEADLINE_MS = 60000 };

struct stage {
    uv_loop_t loop;
    uv_timer_t deadline;
    struct world world;
    unsigned deadline_ms;
    bool late;
    unsigned stopped;
    int descriptors; /* open before */
};

static inline int stage_descriptors(void)
{
    int n = 0;
    DIR *dir = opendir("/proc/self/fd");
    assert_non_null(dir);
    while (readdir(dir) != NULL)
        n++;
    closedir(dir);
    return n;
}

static inline void stage_on_deadline(uv_timer_t *timer)
{
    ((struct stage *)timer->data)->late = true;
    uv_stop(timer->loop); /* or UV_RUN_ONCE goes on to wait for another event */
}

static inline void stage_on_stopped(void *context)
{
    ((struct stage *)context)->stopped++;
}

static inline void stage_set_deadline(struct stage *s, unsigned from_now_ms)
{
    s->deadline_ms = from_now_ms;
    assert_int_equal(uv_timer_start(&s->deadline, stage_on_deadline, from_now_ms, 0), 0);
}

static inline void stage_open(struct stage *s)
{
    memset(s, 0, sizeof *s);
    /* The first loop of a process opens descriptors that libuv keeps for all others. */
    assert_int_equal(uv_loop_init(&s->loop), 0);
    assert_int_equal(uv_loop_close(&s->loop), 0);
    s->descriptors = stage_descriptors();
    s->world.random = 11;
    assert_int_equal(uv_loop_init(&s->loop), 0);
    assert_int_equal(uv_timer_init(&s->loop, &s->deadline), 0);
    s->deadline.data = s;
    stage_set_deadline(s, STAGE_DEADLINE_MS);
}

static inline struct discovery_env stage_env(struct stage *s, const char *node)
{
    struct discovery_env env = world_env(&s->world, node);
    env.loop = &s->loop;
    return env;
}

/* Runs the loop for one more event; the deadline ends the test. */
static inline void stage_step(struct stage *s)
{
    uv_run(&s->loop, UV_RUN_ONCE);
    if (s->late)
        fail_msg("%u ms have passed", s->deadline_ms);
}

/* Ends the loop: nothing may be left on it, nor any descriptor. */
static inline void stage_close(struct stage *s)
{
    uv_close((uv_handle_t *)&s->deadline, NULL);
    assert_int_equal(uv_run(&s->loop, UV_RUN_DEFAULT), 0);
    assert_int_equal(uv_loop_close(&s->loop), 0);
    assert_int_equal(stage_descriptors(), s->descriptors);
}

/* The value of a counter of a running strategy that polls epmd or DNS. */
static inline uint64_t stage_count(const struct discovery *d, enum poller_counter counter)
{
    return ((const struct poller *)d->source)->counts[counter];
}

#endif

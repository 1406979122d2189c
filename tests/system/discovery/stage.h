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

/* Runs until each query of a strategy that polls epmd or DNS has ended so many more times, with or without success. */
static inline void stage_await_rounds(struct stage *s, const struct discovery *d, unsigned rounds)
{
    const struct poller *p = (const struct poller *)d->source;
    for (size_t i = 0; i < rounds * p->count; i++) {
        const struct poller_query *query = &p->queries[i % p->count];
        for (const uint64_t due_ms = query->due_ms; query->due_ms == due_ms;)
            stage_step(s);
    }
}

enum { STAGE_STALE = WORLD_NAMES - 1 };

/* Lists and watches a name, as if an earlier answer to the first query had had it. Only a valid answer removes it. */
static inline void stage_list_stale(struct stage *s, struct discovery *d)
{
    world_watch(&s->world, STAGE_STALE, "stale@127.0.0.1");
    assert_int_equal(roster_list(&d->source->roster, mesh_str("stale@127.0.0.1"), 0, driver_now_ms(d), ROSTER_FOREVER),
                     ROSTER_LISTED);
}

/* Runs until the first query has had a valid answer. The world keeps no report of the stale name. */
static inline void stage_await_valid_answer(struct stage *s, struct discovery *d)
{
    struct world *w = &s->world;
    stage_list_stale(s, d);
    while (w->gone[STAGE_STALE] == 0)
        stage_step(s);
    w->all_seen -= w->seen[STAGE_STALE];
    w->all_gone -= w->gone[STAGE_STALE];
    w->seen[STAGE_STALE] = w->gone[STAGE_STALE] = 0;
}

#endif

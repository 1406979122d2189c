/* Fixture for the discovery system tests: an event loop with a deadline, and owners of the strategies (world.h). */
#ifndef TESTS_SYSTEM_DISCOVERY_STAGE_H
#define TESTS_SYSTEM_DISCOVERY_STAGE_H

#include <dirent.h>

#include <uv.h>

#include "base/term/local_buf.h"
#include "net/discovery/driver_io.h"
#include "net/discovery/poller.h"
#include "net/discovery/strategy.h"
#include "support/check.h"
#include "support/fixtures/files.h"
#include "unit/net/discovery/world.h"

/* The deadline of a whole test, and so of each of its waits. */
enum { STAGE_DEADLINE_MS = 60000 };

/* Runs a world (world.h) on the event loop, with a timer for its next step. */
struct stage_owner {
    struct world *world;
    uv_timer_t timer;
};

enum { STAGE_OWNERS = 8 };

struct stage {
    uv_loop_t loop;
    uv_timer_t deadline;
    struct world world;
    struct stage_owner owners[STAGE_OWNERS];
    unsigned deadline_ms;
    bool late;
    unsigned stopped;
    int descriptors; /* the number of descriptors that were open before the test */
};

static inline void stage_on_deadline(uv_timer_t *timer)
{
    ((struct stage *)timer->data)->late = true;
    uv_stop(timer->loop); /* otherwise UV_RUN_ONCE would wait for another event */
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
    s->descriptors = count_descriptors();
    s->world.random = 11;
    assert_int_equal(uv_loop_init(&s->loop), 0);
    assert_int_equal(uv_timer_init(&s->loop, &s->deadline), 0);
    s->deadline.data = s;
    stage_set_deadline(s, STAGE_DEADLINE_MS);
}

static inline void stage_on_timer(uv_timer_t *timer);

static inline void stage_on_changed(void *context)
{
    struct stage_owner *o = context;
    const uint64_t now_ms = clock_now_ms();
    world_run(o->world, now_ms);
    if (o->world->roster.next_ms != ROSTER_FOREVER)
        assert_int_equal(uv_timer_start(&o->timer, stage_on_timer, o->world->roster.next_ms - now_ms, 0), 0);
    uv_stop(o->timer.loop); /* so that the test sees the result before the loop waits again */
}

static inline void stage_on_timer(uv_timer_t *timer)
{
    stage_on_changed(timer->data);
}

/* Returns the environment for a strategy of a world, which must live until stage_close. */
static inline struct discovery_env stage_env_of(struct stage *s, struct world *w, const char *node)
{
    struct stage_owner *o = s->owners;
    while (o->world != NULL && o->world != w)
        assert_true(++o < s->owners + STAGE_OWNERS);
    if (o->world == NULL)
        assert_int_equal(uv_timer_init(&s->loop, &o->timer), 0);
    o->world = w;
    o->timer.data = o;
    return (struct discovery_env){
        .loop = &s->loop, .roster = world_open(w, node), .context = o, .changed = stage_on_changed};
}

static inline struct discovery_env stage_env(struct stage *s, const char *node)
{
    return stage_env_of(s, &s->world, node);
}

/* Checks a strategy's options, loads its file if it has one, and starts it. */
static inline int stage_start(const struct discovery_strategy *strategy, struct discovery_env env, const void *options,
                              struct discovery **out, mesh_reason *reason)
{
    LOCAL_BUF(file);
    int error = strategy->check(options, reason);
    if (error == MESH_OK && strategy->load != NULL)
        error = strategy->load(options, &file, reason);
    env.file = mesh_buf_bytes(&file);
    return error == MESH_OK ? strategy->start(&env, options, out, reason) : error;
}

/* Starts a strategy for the node of this name, and fails the test with the reason if it cannot. */
static inline struct discovery *stage_start_as(struct stage *s, const char *node,
                                               const struct discovery_strategy *strategy, const void *options)
{
    mesh_reason reason = {""};
    struct discovery *d = NULL;
    if (stage_start(strategy, stage_env(s, node), options, &d, &reason) != MESH_OK)
        fail_msg("%s", reason.text);
    return d;
}

/* Runs the loop for one more event, and fails the test if the deadline has passed. */
static inline void stage_step(struct stage *s)
{
    uv_run(&s->loop, UV_RUN_ONCE);
    if (s->late)
        fail_msg("%u ms have passed", s->deadline_ms);
}

/* Closes the loop, and asserts that no handle and no descriptor has leaked. */
static inline void stage_close(struct stage *s)
{
    for (struct stage_owner *o = s->owners; o < s->owners + STAGE_OWNERS && o->world != NULL; o++) {
        roster_fini(&o->world->roster);
        uv_close((uv_handle_t *)&o->timer, NULL);
    }
    uv_close((uv_handle_t *)&s->deadline, NULL);
    assert_int_equal(uv_run(&s->loop, UV_RUN_DEFAULT), 0);
    assert_int_equal(uv_loop_close(&s->loop), 0);
    assert_int_equal(count_descriptors(), s->descriptors);
}

/* Runs until each query of a strategy that polls epmd or DNS has ended `rounds` more times, with or without success. */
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

/* Lists and watches a name, as if an earlier answer to the first query had contained it. Only a valid answer removes
 * it. */
static inline void stage_list_stale(struct stage *s, struct discovery *d)
{
    world_watch(&s->world, STAGE_STALE, "stale@127.0.0.1");
    const struct roster_listing listing = {.source = d->source->status.source, .until_ms = ROSTER_FOREVER};
    assert_false(roster_list(&s->world.roster, mesh_str("stale@127.0.0.1"), &listing, clock_now_ms()));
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

/* Tests of a worker's poll: callbacks run in order and outside handlers, even under load; handles on the loop wake the
 * worker; and a registered reply stream is polled and attracts a lone task. */
#include "support/agent.h"

#include <uv.h>

#include "base/util/clock.h"
#include "node/core/node.h"

#include "unit/actor/runtime/hold.h"

enum { ERRANDS = 1000 };

struct note {
    struct poll_callback deferred;
    struct gate *done;
    int number;
    int *last;
    bool disorder;
    bool inside_handler;
    struct worker *ran_by;
};

static void run_note(struct worker *w, struct poll_callback *e)
{
    struct note *n = (struct note *)e;
    n->disorder = n->number != *n->last + 1;
    *n->last = n->number;
    struct thread_slot *thread = thread_slot_current();
    n->inside_handler =
        thread == NULL || atomic_load_explicit(&thread->inside, memory_order_relaxed) != SLOT_IN_RUNTIME;
    n->ran_by = w;
    gate_add(n->done);
}

static int keep_busy(mesh_node *node, void *arg)
{
    struct gate *done = arg;
    return gate_count(done) < ERRANDS ? mesh_spawn(node, keep_busy, arg, NULL) : MESH_OK;
}

TEST(poll_callbacks_run_in_order)
{
    static struct note notes[ERRANDS];
    struct gate done = GATE_INIT;
    int last = 0;
    mesh_node *node = agent_node(NULL);
    struct worker *w = &node->runtime.workers[1];
    for (int busy = 0; busy < 2; busy++) {
        last = 0;
        done.count = 0;
        if (busy)
            for (int i = 0; i < 4; i++)
                keep_busy(node, &done);
        for (int i = 0; i < ERRANDS; i++) {
            notes[i] = (struct note){.deferred.run = run_note, .done = &done, .number = i + 1, .last = &last};
            worker_defer_to_poll(w, &notes[i].deferred);
        }
        gate_await(&done, ERRANDS);
        for (int i = 0; i < ERRANDS; i++) {
            assert_false(notes[i].disorder);
            assert_false(notes[i].inside_handler);
            assert_ptr_equal(notes[i].ran_by, w);
        }
    }
    agent_stop(node);
}

/* ---- A handle on the loop ---- */

struct bell {
    struct poll_callback deferred;
    uv_timer_t timer;
    struct gate rung;
    struct gate closed;
};

static void on_closed(uv_handle_t *handle)
{
    struct bell *b = handle->data;
    gate_add(&b->closed);
}

static void on_ring(uv_timer_t *timer)
{
    struct bell *b = timer->data;
    gate_add(&b->rung);
    if (gate_count(&b->rung) == 3)
        uv_close((uv_handle_t *)timer, on_closed);
}

static void hang_up(struct worker *w, struct poll_callback *e)
{
    struct bell *b = (struct bell *)e;
    uv_timer_init(&w->loop, &b->timer);
    b->timer.data = b;
    uv_update_time(&w->loop);
    uv_timer_start(&b->timer, on_ring, 1, 1);
}

TEST(a_timer_on_an_otherwise_empty_loop_fires)
{
    static struct bell bell = {.deferred.run = hang_up, .rung = GATE_INIT, .closed = GATE_INIT};
    mesh_node *node = agent_node(NULL);
    worker_defer_to_poll(&node->runtime.workers[0], &bell.deferred);
    gate_await(&bell.closed, 1);
    assert_int_equal(gate_count(&bell.rung), 3);
    agent_stop(node);
}

/* ---- A worker that is about to sleep in its loop ---- */

/*
 * Sets a deadline just before a worker sleeps. The libuv handle `check` runs at the end of the worker's last poll, and
 * keeps the loop alive without waking it.
 */
struct sleeper {
    struct poll_callback deferred; /* must be the first field, since the callback casts it to this struct */
    struct worker *worker;
    bool by_timer; /* the deadline is set by a timer of the loop that is due when the sleep begins */
    bool checked;
    uv_check_t check;
    uv_timer_t timer;
    struct deadline deadline;
    struct gate closed;
};

static void sleeper_closed(uv_handle_t *handle)
{
    gate_add(&((struct sleeper *)handle->data)->closed);
}

static void sleeper_expired(struct worker *w, struct deadline *d)
{
    struct sleeper *s = (struct sleeper *)((char *)d - offsetof(struct sleeper, deadline));
    (void)w;
    uv_close((uv_handle_t *)&s->check, sleeper_closed);
    uv_close((uv_handle_t *)&s->timer, sleeper_closed);
}

/* Sets the sleeper's deadline to now, and spins until that deadline has passed. */
static void sleeper_set_deadline(uv_timer_t *timer)
{
    struct sleeper *s = timer->data;
    wheel_add(&s->worker->deadlines, &s->deadline.timer, worker_clock(s->worker));
    while (worker_clock(s->worker) < wheel_next_ns(&s->worker->deadlines))
        continue;
}

static void sleeper_check(uv_check_t *check)
{
    struct sleeper *s = check->data;
    if (s->checked)
        return;
    s->checked = true;
    if (s->by_timer)
        uv_timer_start(&s->timer, sleeper_set_deadline, 0, 0);
    else
        sleeper_set_deadline(&s->timer);
}

static void sleeper_begin(struct worker *w, struct poll_callback *e)
{
    struct sleeper *s = (struct sleeper *)e;
    s->worker = w;
    s->deadline.expired = sleeper_expired;
    uv_check_init(&w->loop, &s->check);
    uv_timer_init(&w->loop, &s->timer);
    s->check.data = s->timer.data = s;
    uv_check_start(&s->check, sleeper_check);
}

static void check_sleeper(bool by_timer)
{
    struct sleeper s = {.deferred.run = sleeper_begin, .by_timer = by_timer, .closed = GATE_INIT};
    mesh_node *node = agent_node(&(mesh_node_options){.no_spin = true});
    worker_defer_to_poll(&node->runtime.workers[1], &s.deferred);
    gate_await(&s.closed, 2);
    agent_stop(node);
}

TEST(a_deadline_that_is_due_ends_the_sleep)
{
    check_sleeper(false);
}

TEST(a_deadline_from_a_timer_of_the_loop_ends_the_sleep)
{
    check_sleeper(true);
}

/* ---- A reply stream ---- */

struct line {
    struct poll_callback begin, end;
    struct reply_stream stream;
    struct gate begun, ended, read;
};

static void read_line(struct reply_stream *s)
{
    gate_add(&((struct line *)((char *)s - offsetof(struct line, stream)))->read);
}

static void begin_line(struct worker *w, struct poll_callback *e)
{
    struct line *line = (struct line *)((char *)e - offsetof(struct line, begin));
    worker_add_stream(w, &line->stream);
    gate_add(&line->begun);
}

static void end_line(struct worker *w, struct poll_callback *e)
{
    struct line *line = (struct line *)((char *)e - offsetof(struct line, end));
    worker_remove_stream(w, &line->stream);
    gate_add(&line->ended);
}

static int nothing(mesh_node *node, void *arg)
{
    (void)node;
    (void)arg;
    return MESH_OK;
}

/* The task is queued at the worker that reads the stream, and is briefly protected from stealing. */
TEST(a_lone_task_goes_to_the_stream_reader)
{
    static struct line line = {.begin.run = begin_line,
                               .end.run = end_line,
                               .stream.read = read_line,
                               .begun = GATE_INIT,
                               .ended = GATE_INIT,
                               .read = GATE_INIT};
    mesh_node *node = agent_node(NULL);
    struct worker *w = &node->runtime.workers[1];
    worker_defer_to_poll(w, &line.begin);
    gate_await(&line.begun, 1);
    for (int i = 0; i < 8; i++) {
        static struct hold holds[2] = {HOLD_INIT, HOLD_INIT};
        mesh_task *task;
        for (int k = 0; k < 2; k++)
            hold_begin(&holds[k], &node->runtime.workers[k]);
        const uint64_t before_ns = clock_now_ns();
        assert_int_equal(mesh_spawn(node, nothing, NULL, &task), MESH_OK);
        assert_int_equal(runq_count(&w->queue), 1);
        assert_true(atomic_load(&w->busy_ns) >= before_ns + STEAL_NS);
        for (int k = 0; k < 2; k++)
            hold_end(&holds[k]);
        assert_int_equal(mesh_await(task, PATIENCE_MS, NULL), MESH_OK);
    }
    gate_await(&line.read, 1); /* the worker reads the stream before it sleeps */
    worker_defer_to_poll(w, &line.end);
    gate_await(&line.ended, 1);
    agent_stop(node);
}

/* The supervisor's state machine. The order of events and the handling of failed starts follow OTP's supervisor.erl;
 * tests/system/beam/supervisor_beam_test.c compares the two. */
#include "actor/supervisor/supervise.h"

enum supervise_state {
    CHILD_DOWN, /* the child is not running, and starts with the next restart that covers it */
    CHILD_RUNNING,
    CHILD_STOPPING,
    CHILD_RESTARTING, /* the child's start has failed, and will be retried */
    CHILD_GONE,       /* a temporary child that has exited; never restarted */
};

enum supervise_event { EVENT_NONE, EVENT_NORMAL, EVENT_CRASH, EVENT_RETRY };

enum supervise_phase { PHASE_IDLE, PHASE_STOPPING, PHASE_STARTING, PHASE_ENDED };

void supervise_init(struct supervise *s, mesh_restart_strategy strategy, uint32_t max_restarts, uint64_t period_ms,
                    struct supervise_child *children, uint32_t count, uint64_t *times)
{
    *s = (struct supervise){.strategy = strategy,
                            .children = children,
                            .period_ms = period_ms,
                            .count = count,
                            .max_restarts = max_restarts,
                            .high = count,
                            .phase = PHASE_STARTING};
    s->times = times;
    for (uint32_t i = 0; i < count; i++)
        children[i] = (struct supervise_child){.restart = children[i].restart, .state = CHILD_DOWN};
}

/* ---- Event queue ---- */

static void supervise_enqueue_event(struct supervise *s, uint32_t child, enum supervise_event event)
{
    struct supervise_child *c = &s->children[child];
    c->event = (uint8_t)event;
    c->next = 0;
    if (s->last_event != 0)
        s->children[s->last_event - 1].next = child + 1;
    else
        s->first_event = child + 1;
    s->last_event = child + 1;
}

/* Removes the child's event from the queue. It must have one. */
static void supervise_drop_event(struct supervise *s, uint32_t child)
{
    uint32_t before = 0, at = s->first_event;
    while (at != child + 1) {
        before = at;
        at = s->children[at - 1].next;
    }
    uint32_t next = s->children[child].next;
    if (before != 0)
        s->children[before - 1].next = next;
    else
        s->first_event = next;
    if (next == 0)
        s->last_event = before;
    s->children[child].event = EVENT_NONE;
}

/* Dequeues the oldest event that still applies, skipping stale ones. Returns EVENT_NONE if there is none. */
static enum supervise_event supervise_dequeue_event(struct supervise *s, uint32_t *child)
{
    while (s->first_event != 0) {
        struct supervise_child *c = &s->children[s->first_event - 1];
        enum supervise_event event = (enum supervise_event)c->event;
        *child = s->first_event - 1;
        supervise_drop_event(s, *child);
        if (event == EVENT_RETRY ? c->state == CHILD_RESTARTING : c->state == CHILD_RUNNING)
            return event;
    }
    return EVENT_NONE;
}

static void supervise_set_down(struct supervise *s, uint32_t child)
{
    struct supervise_child *c = &s->children[child];
    c->state = c->restart == MESH_TEMPORARY ? CHILD_GONE : CHILD_DOWN;
}

/* ---- Decisions ---- */

/* Begins to stop the children in [low, high) in reverse order, and then to restart them. */
static void supervise_restart_range(struct supervise *s, uint32_t low, uint32_t high)
{
    s->low = low;
    s->high = s->at = high;
    s->phase = PHASE_STOPPING;
}

static void supervise_finish(struct supervise *s, enum supervise_end why)
{
    if (s->ending)
        return;
    s->ending = true;
    s->why = why;
    s->retry = 0;
    supervise_restart_range(s, 0, s->count);
}

/* Records a restart. Returns false if it exceeds max_restarts within the period. */
static bool supervise_may_restart(struct supervise *s, uint64_t now_ms)
{
    if (s->max_restarts == 0)
        return false;
    s->newest = (s->newest + 1) % s->max_restarts; /* this entry is the oldest, and is overwritten below */
    if (s->restarts == s->max_restarts && now_ms - s->times[s->newest] <= s->period_ms)
        return false;
    if (s->restarts < s->max_restarts)
        s->restarts++;
    s->times[s->newest] = now_ms;
    return true;
}

static void supervise_restart(struct supervise *s, uint32_t child, uint64_t now_ms)
{
    s->children[child].state = CHILD_DOWN;
    if (!supervise_may_restart(s, now_ms))
        supervise_finish(s, SUPERVISE_RESTART_LIMIT);
    else if (s->strategy == MESH_ONE_FOR_ONE)
        supervise_restart_range(s, child, child + 1);
    else
        supervise_restart_range(s, s->strategy == MESH_REST_FOR_ONE ? child : 0, s->count);
}

static void supervise_handle_event(struct supervise *s, enum supervise_event event, uint32_t child, uint64_t now_ms)
{
    mesh_restart rule = s->children[child].restart;
    if (event == EVENT_RETRY || rule == MESH_PERMANENT || (rule == MESH_TRANSIENT && event == EVENT_CRASH))
        supervise_restart(s, child, now_ms);
    else
        supervise_set_down(s, child);
}

/* ---- Steps ---- */

static enum supervise_step supervise_next_stop(struct supervise *s, uint32_t *child)
{
    for (; s->at > s->low; s->at--) {
        struct supervise_child *c = &s->children[s->at - 1];
        *child = s->at - 1;
        if (c->state == CHILD_STOPPING)
            return SUPERVISE_WAIT;
        if (c->state == CHILD_RUNNING && c->event == EVENT_NONE) {
            c->state = CHILD_STOPPING;
            return SUPERVISE_STOP;
        }
        if (c->state == CHILD_RUNNING) { /* the child has already exited */
            supervise_drop_event(s, s->at - 1);
            supervise_set_down(s, s->at - 1);
        } else if (c->state == CHILD_RESTARTING) {
            c->state = CHILD_DOWN;
        }
    }
    s->phase = s->ending ? PHASE_ENDED : PHASE_STARTING;
    return SUPERVISE_RETRY; /* here this only tells supervise_next to continue */
}

static enum supervise_step supervise_next_start(struct supervise *s, uint32_t *child)
{
    while (s->at < s->high && s->children[s->at].state != CHILD_DOWN)
        s->at++;
    *child = s->at;
    if (s->at < s->high)
        return SUPERVISE_START;
    s->phase = PHASE_IDLE;
    if (s->started)
        return SUPERVISE_RETRY; /* here this only tells supervise_next to continue */
    s->started = true;
    return SUPERVISE_READY;
}

enum supervise_step supervise_next(struct supervise *s, uint64_t now_ms, uint32_t *child)
{
    for (;;) {
        enum supervise_step step = SUPERVISE_RETRY;
        enum supervise_event event;
        if (s->phase == PHASE_ENDED)
            return SUPERVISE_END;
        if (s->phase == PHASE_STOPPING)
            step = supervise_next_stop(s, child);
        else if (s->phase == PHASE_STARTING)
            step = supervise_next_start(s, child);
        else if (s->retry != 0) {
            *child = s->retry - 1;
            s->retry = 0;
            return SUPERVISE_RETRY;
        } else if ((event = supervise_dequeue_event(s, child)) != EVENT_NONE)
            supervise_handle_event(s, event, *child, now_ms);
        else
            return SUPERVISE_WAIT;
        if (step != SUPERVISE_RETRY)
            return step;
    }
}

/* ---- Inputs ---- */

void supervise_started(struct supervise *s, uint32_t child)
{
    s->children[child].state = CHILD_RUNNING;
    s->at = child + 1;
}

void supervise_start_failed(struct supervise *s, uint32_t child)
{
    if (!s->started) {
        supervise_finish(s, SUPERVISE_FAILED);
        return;
    }
    s->children[child].state = CHILD_RESTARTING;
    s->retry = child + 1;
    s->phase = PHASE_IDLE;
}

void supervise_exited(struct supervise *s, uint32_t child, bool normal)
{
    struct supervise_child *c = &s->children[child];
    if (c->state == CHILD_STOPPING)
        supervise_set_down(s, child);
    else if (c->state == CHILD_RUNNING && c->event == EVENT_NONE)
        supervise_enqueue_event(s, child, normal ? EVENT_NORMAL : EVENT_CRASH);
}

void supervise_retry(struct supervise *s, uint32_t child)
{
    struct supervise_child *c = &s->children[child];
    if (c->state == CHILD_RESTARTING && c->event == EVENT_NONE)
        supervise_enqueue_event(s, child, EVENT_RETRY);
}

void supervise_stop(struct supervise *s)
{
    supervise_finish(s, SUPERVISE_STOPPED);
}

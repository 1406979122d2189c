/* The models of cron reminders, flushes and repeating timers: see schedules.h. */
#include "simulated/property/product/schedules.h"

#include <mesh_test.h>

enum { MINUTE_MS = 60000, FLUSH_MS = 2000, TIMERS_BUDGET = 40, TICKS_MAX = 6, RESOLUTION_MS = 2 };

static struct repeating_timer {
    mesh_timer handle;
    int process;
    uint32_t interval_ms;
    uint32_t ticks_left; /* the number of ticks until the timer is cancelled */
    uint64_t next_ms;    /* the earliest time for its next tick */
} timers[TIMERS_BUDGET];

static uint32_t timer_count;

void schedules_begin(void)
{
    timer_count = 0;
}

/* ---- Cron reminders ---- */

int schedules_change_cron(struct script_step *s)
{
    struct version *v = version_at(*s->state);
    const bool cancels = run_one_in(3);
    const int rc =
        cancels ? mesh_cancel_reminder(s->self, "cron") : mesh_remind_cronf(s->self, "cron", "* * * * *", "UTC", "nil");
    if (rc == MESH_OK && (cancels || v->cron_ms == 0))
        v->cron_ms = cancels ? 0 : (mesh_now_ms() / MINUTE_MS + 1) * MINUTE_MS;
    return rc;
}

bool schedules_may_give_up(void)
{
    return history.deaths >= 2;
}

void schedules_on_cron(const struct script_step *s, uint64_t at_ms, uint64_t missed)
{
    struct version *v = version_at(*s->state);
    const char id = letter_of(s->process);
    EXPECT(at_ms == v->cron_ms || (v->cron_ms != 0 && schedules_may_give_up()),
           "%c gets its cron reminder %lld ms from the time that v%u expects", id, (long long)(at_ms - v->cron_ms),
           v->number);
    EXPECT(at_ms + missed * MINUTE_MS <= mesh_now_ms() || run.occurred[FAULT_CLOCK], "%c gets its cron reminder early",
           id);
    run_note(USES_CRON);
    v->cron_ms = at_ms + (missed + 1) * MINUTE_MS;
}

/* ---- Flushes ---- */

int schedules_set_flush(struct script_step *s)
{
    static const char *const names[FLUSH_NAMES] = {"flush0", "flush1"};
    const uint64_t now_ms = mesh_now_ms(), past_ms = now_ms - now_ms % FLUSH_MS;
    const uint64_t times_ms[] = {0, 0, 0, past_ms, past_ms + FLUSH_MS, now_ms};
    const uint32_t name = run_one_in(4) ? run_below(FLUSH_NAMES) : 0;
    const uint64_t at_ms = times_ms[run_below(sizeof times_ms / sizeof *times_ms)];
    const int rc = mesh_remindf(s->self, names[name], at_ms, 0, "{:flush, ~u}", name);
    if (rc == MESH_OK)
        version_at(*s->state)->flushes[name] = *s->state;
    return rc;
}

/* A flush that an init or restore has set may run before that is saved: a start does not replace a flush that is due,
 * and the next start would set it again. */
void schedules_on_flush(const struct script_step *s, uint32_t name)
{
    struct version *v = version_at(*s->state);
    const struct version *setter = version_at(v->flushes[name]);
    EXPECT(setter->number == 0 || setter->rank != 0 || setter->is_start, "%c gets the flush of v%u, which is not saved",
           letter_of(s->process), setter->number);
    v->flushes[name] = 0;
}

/* ---- Repeating timers ---- */

int schedules_start_timer(struct script_step *s)
{
    if (timer_count == TIMERS_BUDGET)
        return MESH_OK;
    struct repeating_timer *t = &timers[timer_count];
    mesh_pid me;
    mesh_self(s->self, &me);
    *t = (struct repeating_timer){.process = s->process, .interval_ms = 20 + run_duration(400)};
    t->ticks_left = 1 + run_below(TICKS_MAX);
    t->next_ms = mesh_test_now_ms() + t->interval_ms;
    return mesh_send_everyf(s->node, t->interval_ms, &me, &t->handle, "{:every, ~u}", timer_count++);
}

static void overrun(void *arg)
{
    run_sleep(run_below(3 * ((const struct repeating_timer *)arg)->interval_ms));
}

/* A tick that was queued during the previous one would arrive before the next multiple of the interval. */
void schedules_on_tick(mesh_node *node, uint32_t number)
{
    struct repeating_timer *t = &timers[number];
    const char id = letter_of(t->process);
    run_trace("[%c] gets a tick of timer%u", id, number);
    run_note(USES_REPEATING_TIMERS);
    EXPECT(t->ticks_left > 0, "%c gets a tick of the cancelled timer%u", id, number);
    EXPECT(mesh_test_now_ms() >= t->next_ms, "%c gets an early or queued tick of timer%u", id, number);
    if (run_one_in(2))
        (void)mesh_blocking(node, overrun, t);
    do
        t->next_ms += t->interval_ms;
    while (t->next_ms + RESOLUTION_MS < mesh_test_now_ms());
    if (--t->ticks_left == 0)
        EXPECT_OK(mesh_cancel_timer(node, t->handle));
}

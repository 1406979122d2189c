/* The simulator's event queue: a calendar queue with one FIFO list for each of the next HORIZON milliseconds. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/alloc.h"
#include "simulated/sim/sim.h"

enum { HORIZON = 1 << 17 };

void calendar_init(struct calendar *calendar)
{
    calendar->last = must_calloc(HORIZON, sizeof(struct event *));
}

struct event *plan(struct sim *sim, uint64_t ms, enum event_kind kind, uint16_t node)
{
    struct calendar *calendar = &sim->calendar;
    assert(ms >= sim->now_ms && ms < sim->now_ms + HORIZON);
    struct event *e = calendar->free;
    if (e != NULL)
        calendar->free = e->next;
    else
        e = must_calloc(1, sizeof *e);
    __builtin_prefetch(calendar->free);
    *e = (struct event){.kind = kind, .node = node};
    struct event **last = &calendar->last[ms % HORIZON];
    e->next = *last != NULL ? (*last)->next : e;
    if (*last != NULL)
        (*last)->next = e;
    *last = e;
    calendar->count++;
    return e;
}

/* Removes and returns the first event of a millisecond's queue, which must not be empty. */
static struct event *take_first(struct calendar *calendar, uint64_t ms)
{
    struct event **last = &calendar->last[ms % HORIZON], *e = (*last)->next;
    if (e == *last)
        *last = NULL;
    else
        (*last)->next = e->next;
    calendar->count--;
    return e;
}

/* Prefetches the data of the next event while the current one is handled. With a thousand nodes, that data would
 * otherwise never be in the CPU's cache. */
static void fetch_ahead(struct sim *sim, const struct event *e)
{
    __builtin_prefetch(e->next);
    if (e->kind != EVENT_DELIVER)
        return;
    const struct node *n = &sim->nodes[e->node];
    __builtin_prefetch(e->packet);
    __builtin_prefetch(wire_of(sim, e->node, e->other));
    if (n->peer_of != NULL)
        __builtin_prefetch(&n->peer_of[e->other]);
}

/* Returns the next event before sim->end_ms, or NULL if there is none, and advances the clock to it. */
struct event *calendar_next(struct sim *sim)
{
    struct calendar *calendar = &sim->calendar;
    while (calendar->last[sim->now_ms % HORIZON] == NULL) {
        if (sim->now_ms >= sim->end_ms)
            return NULL;
        sim->now_ms++;
    }
    struct event *e = take_first(calendar, sim->now_ms);
    if (e->next != e)
        fetch_ahead(sim, e->next);
    e->next = NULL;
    return e;
}

void sim_event_free(struct sim *sim, struct event *e)
{
    if (e->packet != NULL)
        packet_free(sim, e->packet);
    e->packet = NULL;
    e->next = sim->calendar.free;
    sim->calendar.free = e;
}

void calendar_fini(struct sim *sim)
{
    struct calendar *calendar = &sim->calendar;
    for (uint64_t ms = sim->now_ms; calendar->count > 0; ms++)
        while (calendar->last[ms % HORIZON] != NULL)
            sim_event_free(sim, take_first(calendar, ms));
    while (calendar->free != NULL) {
        struct event *next = calendar->free->next;
        free(calendar->free);
        calendar->free = next;
    }
    free(calendar->last);
}

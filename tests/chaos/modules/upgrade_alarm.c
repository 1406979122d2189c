/* A typed module with timers, for restarts/alarms.py and upgrade/timers.sh. `set` starts a timer with a number, and
 * `read` lists how often each has fired.
 *
 * With ALARM_RENEWS it is written for release 0.6, where only `restore` and `.awake` carry a timer over a move. */
#include <mesh/actor.h>

struct bell {
    int64_t number;
    uint64_t at_ms;
    int rings;
};
MESH_FIELDS(bell, number, at_ms, rings);
MESH_LIST(bells, struct bell);

struct alarm_clock {
    struct bells bells;
};
MESH_FIELDS(alarm_clock, (struct bells, bells));
MESH_METHODS(alarm_clock, "Alarm", (void, set, (mesh_process *, int64_t, uint64_t)), (void, ring, (int64_t)),
             (void, drop, (mesh_process *)), (struct bells, read, (void), const));

static int alarm_clock_start(mesh_process *self, const struct bell *bell)
{
    const uint64_t now_ms = mesh_now_ms();
    mesh_pid own;
    mesh_self(self, &own);
    return mesh_send_afterf(mesh_process_node(self), bell->at_ms > now_ms ? bell->at_ms - now_ms : 0, &own, NULL,
                            mesh_message(alarm_clock_ring, bell->number));
}

int alarm_clock_set(struct alarm_clock *c, mesh_process *self, int64_t number, uint64_t delay_ms)
{
    const struct bell bell = {number, mesh_now_ms() + delay_ms, 0};
    mesh_push(&c->bells, bell);
    return alarm_clock_start(self, &bell);
}

/* Counts a timer that has fired, even one that the state does not list. */
int alarm_clock_ring(struct alarm_clock *c, int64_t number)
{
    size_t i = 0;
    while (i < c->bells.count && c->bells.items[i].number != number)
        i++;
    if (i == c->bells.count)
        mesh_push(&c->bells, (struct bell){.number = number});
    c->bells.items[i].rings++;
    return MESH_OK;
}

int alarm_clock_drop(struct alarm_clock *c, mesh_process *self)
{
    (void)c;
    return mesh_forget(self);
}

int alarm_clock_read(const struct alarm_clock *c, struct bells *bells)
{
    *bells = c->bells;
    return MESH_OK;
}

#if defined(ALARM_RENEWS)
static int alarm_clock_restore(mesh_process *self, struct alarm_clock *c, mesh_term snapshot)
{
    int rc = MESH_OK;
    (void)snapshot;
    for (size_t i = 0; rc == MESH_OK && i < c->bells.count; i++)
        rc = c->bells.items[i].rings == 0 ? alarm_clock_start(self, &c->bells.items[i]) : MESH_OK;
    return rc;
}

MESH_ACTOR(alarm_clock, .restore = alarm_clock_restore, .awake = true, .durable = true);
#elif defined(ALARM_IN_MEMORY)
MESH_ACTOR(alarm_clock, .durable = false);
#else
MESH_ACTOR(alarm_clock, .durable = true);
#endif

/* The Savina workloads that only pass messages. A message names its sender by number. */
#include "savina.h"

/* ---- pingpong: two processes make N round trips ---- */

struct pinger {
    int64_t pongs;
};
MESH_FIELDS(pinger, pongs);
MESH_METHODS(pinger, "Pinger", (void, start, (void)), (void, pong, (void)));

struct ponger {
    int64_t pings;
};
MESH_FIELDS(ponger, pings);
MESH_METHODS(ponger, "Ponger", (void, ping, (int64_t)));

int pinger_start(struct pinger *p)
{
    return p->pongs < savina_n ? SAVINA_CAST(0, ponger_ping, 0) : savina_done(p->pongs);
}

int pinger_pong(struct pinger *p)
{
    p->pongs++;
    return pinger_start(p);
}

int ponger_ping(struct ponger *p, int64_t sender)
{
    p->pings++;
    return SAVINA_CAST(sender, pinger_pong);
}

MESH_ACTOR(pinger);
MESH_ACTOR(ponger);

static void pingpong_start(void)
{
    SAVINA_CAST(0, pinger_start);
}

/* ---- ring: a token makes N hops, and its last holder works out their number ---- */

struct holder {
    int64_t position, laps;
};
MESH_FIELDS(holder, position, laps);
MESH_METHODS(holder, "Holder", (void, token, (int64_t)));

static int holder_init(mesh_process *self, struct holder *h, mesh_term init_arg)
{
    (void)init_arg;
    h->position = savina_number(self);
    return MESH_OK;
}

int holder_token(struct holder *h, int64_t hops_left)
{
    if (hops_left == 0)
        return savina_done(h->laps * RING_MEMBERS + h->position);
    h->laps++;
    return SAVINA_CAST((h->position + 1) % RING_MEMBERS, holder_token, hops_left - 1);
}

MESH_ACTOR(holder, .init = holder_init);

static void ring_start(void)
{
    SAVINA_CAST(0, holder_token, savina_n);
}

/* ---- counting: a sender sends N increments, and then asks for the count ---- */

struct tally {
    int64_t count;
};
MESH_FIELDS(tally, count);
MESH_METHODS(tally, "Tally", (void, increment, (void)), (void, retrieve, (int64_t)));

struct sender {
    int64_t sent;
};
MESH_FIELDS(sender, sent);
MESH_METHODS(sender, "Sender", (void, start, (void)), (void, count, (int64_t), const));

int tally_increment(struct tally *t)
{
    t->count++;
    return MESH_OK;
}

int tally_retrieve(struct tally *t, int64_t sender)
{
    return SAVINA_CAST(sender, sender_count, t->count);
}

int sender_start(struct sender *s)
{
    for (; s->sent < savina_n; s->sent++)
        SAVINA_CAST_WAIT(0, tally_increment);
    return SAVINA_CAST_WAIT(0, tally_retrieve, 0);
}

int sender_count(const struct sender *s, int64_t count)
{
    (void)s;
    return savina_done(count);
}

MESH_ACTOR(tally);
MESH_ACTOR(sender);

static void counting_start(void)
{
    SAVINA_CAST(0, sender_start);
}

/* ---- fjthroughput: a dealer sends N messages to each worker, in turn ---- */

struct worker {
    int64_t handled;
};
MESH_FIELDS(worker, handled);
MESH_METHODS(worker, "Worker", (void, work, (void)));

struct dealer {
    int64_t rounds;
};
MESH_FIELDS(dealer, rounds);
MESH_METHODS(dealer, "Dealer", (void, start, (void)));

int worker_work(struct worker *w)
{
    savina_sine();
    return ++w->handled == savina_n ? savina_done(w->handled) : MESH_OK;
}

int dealer_start(struct dealer *d)
{
    for (; d->rounds < savina_n; d->rounds++)
        for (int64_t worker = 0; worker < FORK_WORKERS; worker++)
            SAVINA_CAST_WAIT(worker, worker_work);
    return MESH_OK;
}

MESH_ACTOR(worker);
MESH_ACTOR(dealer);

static void fjthroughput_start(void)
{
    savina_expect(FORK_WORKERS);
    SAVINA_CAST(0, dealer_start);
}

/* ---- chameneos: a mall pairs creatures for N meetings, and each creature counts its own ---- */

struct mall {
    int64_t meetings, waiting;
    bool has_waiting;
};
MESH_FIELDS(mall, meetings, waiting, has_waiting);
MESH_METHODS(mall, "Mall", (void, meet, (int64_t, int64_t)));

struct creature {
    int64_t number, colour, meetings;
};
MESH_FIELDS(creature, number, colour, meetings);
MESH_METHODS(creature, "Creature", (void, start, (int64_t)), (void, meet, (int64_t, int64_t)),
             (void, change, (int64_t)), (void, leave, (mesh_process *)));

int mall_meet(struct mall *m, int64_t colour, int64_t creature)
{
    if (m->meetings == savina_n)
        return SAVINA_CAST(creature, creature_leave);
    m->has_waiting = !m->has_waiting;
    if (m->has_waiting) {
        m->waiting = creature;
        return MESH_OK;
    }
    m->meetings++;
    return SAVINA_CAST(m->waiting, creature_meet, colour, creature);
}

int creature_start(struct creature *c, int64_t number)
{
    *c = (struct creature){.number = number, .colour = number % 3};
    return SAVINA_CAST(0, mall_meet, c->colour, c->number);
}

int creature_meet(struct creature *c, int64_t colour, int64_t partner)
{
    const int64_t changed = savina_complement(c->colour, colour);
    SAVINA_CAST(partner, creature_change, changed);
    return creature_change(c, changed);
}

int creature_change(struct creature *c, int64_t colour)
{
    c->colour = colour;
    c->meetings++;
    return SAVINA_CAST(0, mall_meet, c->colour, c->number);
}

int creature_leave(struct creature *c, mesh_process *self)
{
    savina_report(c->meetings);
    return mesh_stop(self, (mesh_term){0});
}

MESH_ACTOR(mall);
MESH_ACTOR(creature);

static void chameneos_start(void)
{
    savina_expect(CHAMENEOS);
    for (int64_t creature = 0; creature < CHAMENEOS; creature++)
        SAVINA_CAST(creature, creature_start, creature);
}

/* ---- big: each member pings N random members, one at a time, and adds up the numbers of those that answer ---- */

struct member {
    int64_t number, seed, pongs, sum;
};
MESH_FIELDS(member, number, seed, pongs, sum);
MESH_METHODS(member, "Member", (void, next, (void)), (void, ping, (int64_t)), (void, pong, (int64_t)));

static int member_init(mesh_process *self, struct member *m, mesh_term init_arg)
{
    (void)init_arg;
    m->number = m->seed = savina_number(self);
    return MESH_OK;
}

int member_next(struct member *m)
{
    const int64_t partner = savina_random(&m->seed) % BIG_MEMBERS;
    return SAVINA_CAST(partner, member_ping, m->number);
}

int member_ping(struct member *m, int64_t sender)
{
    return SAVINA_CAST(sender, member_pong, m->number);
}

int member_pong(struct member *m, int64_t sender)
{
    m->sum += sender;
    return ++m->pongs == savina_n ? savina_done(m->sum) : member_next(m);
}

MESH_ACTOR(member, .init = member_init);

static void big_start(void)
{
    savina_expect(BIG_MEMBERS);
    for (int64_t member = 0; member < BIG_MEMBERS; member++)
        SAVINA_CAST(member, member_next);
}

const struct savina_workload savina_messages[] = {
    {"pingpong", pingpong_start, {&pinger_module, &ponger_module}},
    {"ring", ring_start, {&holder_module}},
    {"counting", counting_start, {&sender_module, &tally_module}},
    {"fjthroughput", fjthroughput_start, {&dealer_module, &worker_module}},
    {"chameneos", chameneos_start, {&mall_module, &creature_module}},
    {"big", big_start, {&member_module}},
    {0},
};

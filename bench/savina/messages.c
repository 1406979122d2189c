/* The Savina workloads that only pass messages. A handler's last clause must match, or the program ends. */
#include "savina.h"

/* ---- pingpong: two processes make N round trips ---- */

static int ping_cast(mesh_process *self, void *state, mesh_term message)
{
    int64_t *pongs = state;
    if (mesh_match(message, ":pong") == MESH_OK)
        ++*pongs;
    else
        savina_must(mesh_match(message, ":start"));
    if (*pongs < savina_n)
        return SAVINA_CAST("Pong", 0, "{:ping, ~i}", savina_id(self));
    savina_report(*pongs);
    return MESH_OK;
}

static int pong_cast(mesh_process *self, void *state, mesh_term message)
{
    int64_t sender;
    (void)self, (void)state;
    savina_must(mesh_match(message, "{:ping, ~i}", &sender));
    return SAVINA_CAST("Ping", sender, ":pong");
}

static const mesh_module pingpong_ping = {.name = "Ping", .state_size = sizeof(int64_t), .handle_cast = ping_cast};
static const mesh_module pingpong_pong = {.name = "Pong", .handle_cast = pong_cast};

static void pingpong_start(void)
{
    SAVINA_CAST("Ping", 0, ":start");
}

/* ---- ring: a token makes N hops, and its last holder works out their number ---- */

static int ring_cast(mesh_process *self, void *state, mesh_term message)
{
    int64_t *laps = state, hops_left;
    const int64_t position = savina_id(self);
    savina_must(mesh_match(message, "{:token, ~i}", &hops_left));
    if (hops_left == 0) {
        savina_report(*laps * RING_MEMBERS + position);
        return MESH_OK;
    }
    ++*laps;
    return SAVINA_CAST("Member", (position + 1) % RING_MEMBERS, "{:token, ~i}", hops_left - 1);
}

static const mesh_module ring_member = {.name = "Member", .state_size = sizeof(int64_t), .handle_cast = ring_cast};

static void ring_start(void)
{
    SAVINA_CAST("Member", 0, "{:token, ~i}", savina_n);
}

/* ---- counting: a producer sends N increments, and then asks for the count ---- */

static int counter_cast(mesh_process *self, void *state, mesh_term message)
{
    int64_t *count = state, sender;
    (void)self;
    if (mesh_match(message, ":increment") == MESH_OK) {
        ++*count;
        return MESH_OK;
    }
    savina_must(mesh_match(message, "{:retrieve, ~i}", &sender));
    return SAVINA_CAST("Producer", sender, "{:count, ~i}", *count);
}

static int producer_cast(mesh_process *self, void *state, mesh_term message)
{
    int64_t count;
    (void)state;
    if (mesh_match(message, "{:count, ~i}", &count) == MESH_OK) {
        savina_report(count);
        return MESH_OK;
    }
    savina_must(mesh_match(message, ":start"));
    for (int64_t i = 0; i < savina_n; i++)
        SAVINA_CAST_WAIT("Counter", 0, ":increment");
    return SAVINA_CAST_WAIT("Counter", 0, "{:retrieve, ~i}", savina_id(self));
}

static const mesh_module counting_producer = {.name = "Producer", .handle_cast = producer_cast};
static const mesh_module counting_counter = {
    .name = "Counter", .state_size = sizeof(int64_t), .handle_cast = counter_cast};

static void counting_start(void)
{
    SAVINA_CAST("Producer", 0, ":start");
}

/* ---- fjthroughput: a dealer sends N messages to each worker, in turn ---- */

static int worker_cast(mesh_process *self, void *state, mesh_term message)
{
    int64_t *handled = state;
    (void)self;
    savina_must(mesh_match(message, ":work"));
    savina_sine();
    if (++*handled == savina_n)
        savina_report(*handled);
    return MESH_OK;
}

static int dealer_cast(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)state;
    savina_must(mesh_match(message, ":start"));
    for (int64_t i = 0; i < savina_n; i++)
        for (int64_t worker = 0; worker < FORK_WORKERS; worker++)
            SAVINA_CAST_WAIT("Worker", worker, ":work");
    return MESH_OK;
}

static const mesh_module fjthroughput_dealer = {.name = "Dealer", .handle_cast = dealer_cast};
static const mesh_module fjthroughput_worker = {
    .name = "Worker", .state_size = sizeof(int64_t), .handle_cast = worker_cast};

static void fjthroughput_start(void)
{
    savina_expect(FORK_WORKERS);
    SAVINA_CAST("Dealer", 0, ":start");
}

/* ---- chameneos: a mall pairs creatures for N meetings, and each creature counts its own ---- */

struct mall {
    int64_t meetings, waiting;
    bool has_waiting;
};

struct creature {
    int64_t colour, meetings;
};

static int mall_cast(mesh_process *self, void *state, mesh_term message)
{
    struct mall *mall = state;
    int64_t colour, creature;
    (void)self;
    savina_must(mesh_match(message, "{:meet, ~i, ~i}", &colour, &creature));
    if (mall->meetings == savina_n)
        return SAVINA_CAST("Creature", creature, ":closed");
    mall->has_waiting = !mall->has_waiting;
    if (mall->has_waiting) {
        mall->waiting = creature;
        return MESH_OK;
    }
    mall->meetings++;
    return SAVINA_CAST("Creature", mall->waiting, "{:meet, ~i, ~i}", colour, creature);
}

static int creature_cast(mesh_process *self, void *state, mesh_term message)
{
    struct creature *creature = state;
    int64_t colour, partner;
    if (mesh_match(message, "{:meet, ~i, ~i}", &colour, &partner) == MESH_OK) {
        creature->colour = savina_complement(creature->colour, colour);
        creature->meetings++;
        SAVINA_CAST("Creature", partner, "{:change, ~i}", creature->colour);
    } else if (mesh_match(message, "{:change, ~i}", &creature->colour) == MESH_OK) {
        creature->meetings++;
    } else if (mesh_match(message, "{:start, ~i}", &creature->colour) != MESH_OK) {
        savina_must(mesh_match(message, ":closed"));
        savina_report(creature->meetings);
        return mesh_stop(self, (mesh_term){0});
    }
    return SAVINA_CAST("Mall", 0, "{:meet, ~i, ~i}", creature->colour, savina_id(self));
}

static const mesh_module chameneos_mall = {.name = "Mall", .state_size = sizeof(struct mall), .handle_cast = mall_cast};
static const mesh_module chameneos_creature = {
    .name = "Creature", .state_size = sizeof(struct creature), .handle_cast = creature_cast};

static void chameneos_start(void)
{
    savina_expect(CHAMENEOS);
    for (int64_t creature = 0; creature < CHAMENEOS; creature++)
        SAVINA_CAST("Creature", creature, "{:start, ~i}", creature % 3);
}

/* ---- big: each member pings N random members, one at a time, and adds up the ids of those that answer ---- */

struct big_member {
    int64_t seed, pongs, sum;
};

static int big_cast(mesh_process *self, void *state, mesh_term message)
{
    struct big_member *member = state;
    int64_t sender;
    if (mesh_match(message, "{:ping, ~i}", &sender) == MESH_OK)
        return SAVINA_CAST("Member", sender, "{:pong, ~i}", savina_id(self));
    if (mesh_match(message, "{:pong, ~i}", &sender) == MESH_OK) {
        member->pongs++;
        member->sum += sender;
    } else {
        savina_must(mesh_match(message, "{:start, ~i}", &member->seed));
    }
    if (member->pongs == savina_n) {
        savina_report(member->sum);
        return MESH_OK;
    }
    const int64_t partner = savina_random(&member->seed) % BIG_MEMBERS;
    return SAVINA_CAST("Member", partner, "{:ping, ~i}", savina_id(self));
}

static const mesh_module big_member = {
    .name = "Member", .state_size = sizeof(struct big_member), .handle_cast = big_cast};

static void big_start(void)
{
    savina_expect(BIG_MEMBERS);
    for (int64_t member = 0; member < BIG_MEMBERS; member++)
        SAVINA_CAST("Member", member, "{:start, ~i}", member);
}

const struct savina_workload savina_messages[] = {
    {"pingpong", pingpong_start, {&pingpong_ping, &pingpong_pong}},
    {"ring", ring_start, {&ring_member}},
    {"counting", counting_start, {&counting_producer, &counting_counter}},
    {"fjthroughput", fjthroughput_start, {&fjthroughput_dealer, &fjthroughput_worker}},
    {"chameneos", chameneos_start, {&chameneos_mall, &chameneos_creature}},
    {"big", big_start, {&big_member}},
    {0},
};

/* The module, the builds and the model of the counters: see counters.h. A message {Hops, Ballast} adds one, and is
 * passed on that many times in the same way. */
#include "simulated/property/product/counters.h"

#include <mesh_test.h>

#include "base/util/minmax.h"
#include "simulated/property/product/plan.h"

#define COUNTERS "counters"

/* The ids below TICKERS tick, and get no other load, which would wake them. Those from ACTIVE on only have a state. */
enum { TICKERS = 3, ACTIVE = 12, MANY = 200, FEW_SHARDS = 8, MANY_SHARDS = 256, HOPS_MAX = 2, STREAM_LENGTH = 30 };
enum { SLOW_CHAINS_MAX = 2 }; /* open chains of calls in a run with many states */

struct counter {
    uint32_t count;
    mesh_term ballast;
    uint32_t added;
    uint32_t ticks; /* since started_ms; neither is saved */
    uint64_t started_ms;
};

enum layout { NO_FIELDS, FIRST_FIELDS, MORE_FIELDS };

struct build {
    enum layout layout;
    bool is_durable, is_awake, is_absent;
};

struct model {
    uint32_t count, answered;
    int open_casts;
    uint64_t ticked_ms;
    bool is_known; /* its count, which a build without fields does not keep */
    bool must_tick;
};

static struct counters {
    struct build current, builds[STARTS_MAX];
    struct model models[MANY];
    uint32_t ids, tick_ms, open_chains;
    bool repeats;                              /* the timer; otherwise each tick sets the next one */
    bool was_absent, was_volatile, was_asleep; /* some build */
} counters;

static uint32_t id_of(const mesh_process *self)
{
    return *(const uint8_t *)mesh_id(self).data;
}

static const struct build *build_of(const mesh_process *self)
{
    return &counters.builds[nodes_find(mesh_process_node(self))->number];
}

static mesh_request request_to_counter(uint32_t id)
{
    static uint8_t names[MANY];
    names[id] = (uint8_t)id;
    return (mesh_request){.capability = COUNTERS, .module = "Counter", .id = {&names[id], 1}};
}

/* ---- Callers ---- */

static void check_outcome(const struct node *from, uint32_t id, int error)
{
    run_trace("[#%u] n%d gets %s", id, from->number, mesh_error_name(error));
    EXPECT(plan_allows_error(from, error) || counters.was_absent, "a request to #%u fails with %s", id,
           mesh_error_name(error));
}

static void on_answer(const struct node *from, uint32_t id, int error, const mesh_result *result)
{
    uint32_t count = 0;
    check_outcome(from, id, error);
    if (error == MESH_OK)
        EXPECT_OK(mesh_match(result->value, "{~u, _}", &count));
    counters.models[id].answered = (uint32_t)max_u64(counters.models[id].answered, count);
}

static int call_counter(mesh_node *node, uint32_t id, uint32_t hops)
{
    const mesh_request to = request_to_counter(id);
    mesh_result result;
    const int rc = mesh_callf(node, &to, &result, "{~u, ~t}", hops, run_draw_ballast());
    on_answer(nodes_find(node), id, rc, &result);
    return rc;
}

static int cast_to_counter(mesh_node *node, uint32_t id, uint32_t hops)
{
    const mesh_request to = request_to_counter(id);
    const int rc = mesh_castf(node, &to, "{~u, ~t}", hops, run_draw_ballast());
    run_trace("[#%u] n%d casts", id, nodes_find(node)->number);
    check_outcome(nodes_find(node), id, rc);
    counters.models[id].open_casts += rc == MESH_OK;
    return rc;
}

/* A chain of large calls needs more bandwidth than a long handover leaves. Even a small hop blocks its counter while a
 * window of states crosses the link, so many chains at once would overload the counters. */
static int call_from_task(mesh_node *node, void *model)
{
    uint32_t hops = run.has[USES_MANY_STATES] && run.has[USES_LARGE_MESSAGES] ? 0 : run_below(HOPS_MAX + 1);
    if (run.has[USES_MANY_STATES] && counters.open_chains == SLOW_CHAINS_MAX)
        hops = 0;
    counters.open_chains += hops > 0;
    const int rc = call_counter(node, (uint32_t)((struct model *)model - counters.models), hops);
    counters.open_chains -= hops > 0;
    return rc;
}

static void stream_to_counters(void *arg)
{
    const uint32_t interval_ms = run.has[USES_MANY_STATES] ? 200 : run_duration(100);
    (void)arg;
    for (int i = 0; i < STREAM_LENGTH && run.phase != PHASE_OVER; i++, run_sleep(interval_ms)) {
        const struct node *node = nodes_pick(NODE_DRAINING);
        const uint32_t id = TICKERS + run_below(ACTIVE - TICKERS - HOPS_MAX);
        if (node != NULL && run_one_in(2))
            (void)cast_to_counter(node->handle, id, run_below(HOPS_MAX + 1));
        else if (node != NULL)
            (void)mesh_spawn(node->handle, call_from_task, &counters.models[id], NULL);
    }
}

void counters_start_stream(void)
{
    if (run.has[USES_COUNTERS])
        run_spawn(stream_to_counters, NULL);
}

/* ---- Handlers ---- */

static bool all_builds_are_awake(void)
{
    FOR_EACH_NODE (NODE_STOPPING)
        if (!counters.builds[node->number].is_awake || counters.builds[node->number].is_absent)
            return false;
    return true;
}

/* After an outage, only the store knows which processes ran, and only if they have fields. */
static bool store_knows_tickers(void)
{
    return counters.builds[0].layout != NO_FIELDS;
}

/* Checks the state with which a handler has run, and adds to it. */
static void add(mesh_process *self, struct counter *c, uint32_t amount)
{
    const uint32_t id = id_of(self);
    struct model *m = &counters.models[id];
    run_trace("[#%u] n%d adds %u to %u", id, nodes_find(mesh_process_node(self))->number, amount, c->count);
    if (m->is_known && c->count != m->count)
        plan_on_loss("#%u has the count %u instead of %u", id, c->count, m->count);
    m->count = c->count += amount;
    m->is_known = build_of(self)->layout != NO_FIELDS;
}

/* An error that the plan does not explain is the program's to handle. */
static int pass_on(int error)
{
    return counters.was_absent || (run.has[USES_ONLY_PLANS] && !plan_is_smooth()) ? MESH_OK : error;
}

static int set_counter_timer(mesh_process *self)
{
    mesh_node *node = mesh_process_node(self);
    mesh_pid me;
    mesh_self(self, &me);
    return counters.repeats ? mesh_send_everyf(node, counters.tick_ms, &me, NULL, ":tick")
                            : mesh_send_afterf(node, counters.tick_ms, &me, NULL, ":tick");
}

static bool is_ticker(const mesh_process *self)
{
    return id_of(self) < TICKERS && build_of(self)->is_awake;
}

static int on_counter_start(mesh_process *self, void *state, mesh_term term)
{
    struct counter *c = state;
    struct model *m = &counters.models[id_of(self)];
    (void)term;
    run_trace("[#%u] n%d starts it with %u", id_of(self), nodes_find(mesh_process_node(self))->number, c->count);
    run_note(USES_COUNTERS);
    c->started_ms = mesh_test_now_ms();
    m->is_known &= build_of(self)->layout != NO_FIELDS;
    m->must_tick = is_ticker(self) && all_builds_are_awake();
    if (id_of(self) >= ACTIVE && c->ballast.data == NULL && build_of(self)->layout != NO_FIELDS) {
        run_note(USES_MANY_STATES);
        return mesh_term_keep(run_ballast(), &c->ballast);
    }
    return is_ticker(self) ? set_counter_timer(self) : MESH_OK;
}

static int on_counter_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct counter *c = state;
    uint32_t hops = 0;
    EXPECT_OK(mesh_match(message, "{~u, _}", &hops));
    const int rc = hops > 0 ? pass_on(call_counter(mesh_process_node(self), id_of(self) + 1, hops - 1)) : MESH_OK;
    if (rc != MESH_OK)
        return rc;
    add(self, c, 1);
    return mesh_replyf(from, "{~u, ~t}", c->count, run_draw_ballast());
}

static int on_counter_cast(mesh_process *self, void *state, mesh_term message)
{
    uint32_t hops = 0;
    EXPECT_OK(mesh_match(message, "{~u, _}", &hops));
    run_trace("[#%u] gets a cast", id_of(self));
    counters.models[id_of(self)].open_casts--;
    const int rc = hops > 0 ? pass_on(cast_to_counter(mesh_process_node(self), id_of(self) + 1, hops - 1)) : MESH_OK;
    if (rc == MESH_OK)
        add(self, state, 1);
    return rc;
}

/* A state that a merge has restored may inherit a queued tick and the timer's phase, but no second timer. */
static void count_tick(uint32_t id, struct counter *c)
{
    counters.models[id].ticked_ms = mesh_test_now_ms();
    EXPECT(++c->ticks <= 2 + (mesh_test_now_ms() - c->started_ms) / counters.tick_ms, "#%u ticks too often", id);
}

static int on_counter_tick(mesh_process *self, void *state, mesh_term message)
{
    const int rc = counters.repeats ? MESH_OK : set_counter_timer(self);
    (void)message;
    count_tick(id_of(self), state);
    if (run.phase == PHASE_FAULTS && run.has[FAULT_BUGS] && run_one_in(16))
        return MESH_EINVAL;
    if (rc == MESH_OK)
        add(self, state, id_of(self) == 0); /* the others only poll */
    return rc;
}

static void on_counter_end(mesh_process *self, void *state, mesh_term reason)
{
    const struct node *node = nodes_find(mesh_process_node(self));
    const uint32_t id = id_of(self);
    char text[64];
    mesh_inspect_text(reason, text, sizeof text);
    run_trace("[#%u] n%d terminates it with %u: %s", id, node->number, ((struct counter *)state)->count, text);
    EXPECT(plan_allows_exit(reason), "#%u has crashed with %s", id, text);
    EXPECT(!is_ticker(self) || !plan_is_smooth() || mesh_match(reason, ":passivate") != MESH_OK,
           "#%u is passivated, although it ticks", id);
    if (!run.has[USES_ONLY_PLANS] && mesh_match(reason, ":passivate") == MESH_OK) /* a fault has delayed its tick */
        counters.models[id].must_tick = false;
}

/* ---- Builds ---- */

static void register_build(const struct node *node)
{
    static const mesh_field fields[] = {
        MESH_FIELD(struct counter, added), MESH_FIELD(struct counter, count), MESH_FIELD(struct counter, ballast), {0}};
    static const mesh_field *const layouts[] = {[FIRST_FIELDS] = fields + 1, [MORE_FIELDS] = fields};
    const struct build *b = &counters.builds[node->number];
    const mesh_module module = {.size = sizeof module,
                                .name = "Counter",
                                .state_size = sizeof(struct counter),
                                .fields = layouts[b->layout],
                                .init = on_counter_start,
                                .restore = b->layout != NO_FIELDS ? on_counter_start : NULL,
                                .handle_call = on_counter_call,
                                .handle_cast = on_counter_cast,
                                .handle_info = on_counter_tick,
                                .terminate = on_counter_end,
                                .idle_timeout_ms = run.has[USES_PASSIVATION] ? 2 * counters.tick_ms : 0,
                                .durable = b->is_durable,
                                .awake = b->is_awake};
    EXPECT_OK(mesh_register_module(node->handle, &module));
}

static bool may_be_durable(const struct build *b)
{
    return b->layout != NO_FIELDS && !run.has[USES_MEMORY];
}

void counters_begin(void)
{
    struct build *b = &counters.current;
    counters = (struct counters){.ids = run.has[USES_MANY_STATES] ? MANY : run.has[USES_COUNTERS] ? ACTIVE : 0};
    counters.tick_ms = 4000 + run_below(8000);
    counters.repeats = run_one_in(2);
    b->layout = !run.has[USES_MANY_STATES] && run_one_in(3) ? NO_FIELDS : FIRST_FIELDS;
    b->is_durable = !run.has[USES_MANY_STATES] && may_be_durable(b) && run_one_in(2);
    b->is_awake = !run_one_in(4);
}

/* A change of a setting may also be a roll-back. */
static void upgrade(struct build *b)
{
    const uint32_t choice = run_below(8);
    run_note(USES_UPGRADES);
    if (choice < 2 && b->layout != MORE_FIELDS)
        b->layout++;
    else if (choice < 4 && may_be_durable(b))
        b->is_durable = !b->is_durable;
    else if (choice == 4)
        b->is_awake = !b->is_awake;
    b->is_absent = choice == 5 && run.phase == PHASE_FAULTS;
}

void counters_deploy(const struct node *node)
{
    struct build *b = &counters.current;
    const bool forgets_tickers = nodes_count(NODE_SERVING) == 0 && !store_knows_tickers();
    if (!run.has[USES_COUNTERS])
        return;
    if (run.has[USES_UPGRADES] && node->number >= nodes.wanted)
        upgrade(b);
    run_trace("n%d has the layout %d%s%s%s", node->number, (int)b->layout, b->is_durable ? ", durable" : "",
              b->is_awake ? ", awake" : "", b->is_absent ? ", absent" : "");
    counters.builds[node->number] = *b;
    counters.was_absent |= b->is_absent;
    counters.was_asleep |= !b->is_awake;
    counters.was_volatile |= !b->is_durable;
    for (uint32_t id = 0; id < TICKERS; id++)
        counters.models[id].must_tick &= b->is_awake && !b->is_absent && !forgets_tickers;
    if (!b->is_absent)
        register_build(node);
}

void counters_serve(const struct node *node)
{
    const mesh_capability_options options = {.size = sizeof options,
                                             .shards = run.has[USES_MANY_STATES] ? MANY_SHARDS : FEW_SHARDS};
    if (run.has[USES_COUNTERS])
        EXPECT_OK(mesh_register_capability(node->handle, COUNTERS, &options));
}

void counters_complete_builds(void)
{
    FOR_EACH_NODE (NODE_DRAINING) {
        if (counters.builds[node->number].is_absent)
            register_build(node);
        counters.builds[node->number].is_absent = false;
    }
}

/* ---- Checks at rest ---- */

int counters_probe(uint32_t *id)
{
    for (*id = 0; *id < counters.ids; ++*id) {
        const struct node *node = nodes_pick(NODE_SERVING);
        const mesh_request to = request_to_counter(*id);
        const uint32_t before = counters.models[*id].answered;
        mesh_result result;
        const int rc = mesh_callf(node->handle, &to, &result, "{0, nil}");
        on_answer(node, *id, rc, &result);
        mesh_result_release(&result);
        if (rc != MESH_OK)
            return rc;
        EXPECT(counters.models[*id].answered > before || counters.was_volatile, "#%u has lost the answered count %u",
               *id, before);
    }
    return MESH_OK;
}

bool counters_find_silent(uint64_t since_ms, uint32_t *id)
{
    const bool survives_faults = !counters.was_volatile && !counters.was_asleep && !counters.was_absent;
    for (*id = 0; *id < TICKERS && (survives_faults || plan_is_lossless()); ++*id)
        if (counters.models[*id].must_tick && counters.models[*id].ticked_ms <= since_ms)
            return true;
    return false;
}

bool counters_find_open_cast(uint32_t *id)
{
    for (*id = 0; *id < ACTIVE && !counters.was_absent; ++*id)
        if (counters.models[*id].open_casts != 0)
            return true;
    return false;
}

/* The module, the builds and the model of the counters: see counters.h. A message {Hops, Ballast} adds one, and is
 * passed on that many times in the same way. A cast also has its number. */
#include "simulated/property/product/applications/counters.h"

#include <mesh_test.h>

#include "base/util/minmax.h"
#include "simulated/property/product/endings/casts.h"
#include "simulated/property/product/endings/custody.h"
#include "simulated/property/product/plan.h"

/* The ids below TICKERS tick, and get no other load, which would wake them. Those from ACTIVE on only have a state. */
enum {
    TICKERS = 3,
    ACTIVE = 12,
    MANY = COUNTERS_MAX,
    FEW_SHARDS = 8,
    MANY_SHARDS = 256,
    HOPS_MAX = 2,
    STREAM_LENGTH = 30
};
enum { SLOW_CHAINS_MAX = 2 }; /* the maximum number of open chains of calls in a run with many states */

struct counter {
    uint32_t count;
    mesh_term ballast;
    uint32_t added;
    uint32_t ticks; /* the number of ticks since started_ms. Neither field is saved. */
    uint64_t started_ms;
};

enum layout { NO_FIELDS, FIRST_FIELDS, MORE_FIELDS };

struct build {
    enum layout layout;
    bool is_durable, is_awake, is_absent;
};

struct model {
    uint32_t count, answered;
    uint64_t changed_ms, ticked_ms, seen_ms; /* seen_ms is the time of the last start or tick. */
    bool is_known;                           /* The model knows the count. A build without fields does not keep it. */
    bool must_tick;
};

static struct counters {
    struct build current, builds[STARTS_MAX];
    struct model models[MANY];
    uint32_t ids, tick_ms, open_chains;
    bool repeats; /* The tickers use a repeating timer. Otherwise each tick sets the next timer. */
    /* Whether any build so far was absent, not durable, durable, or not awake. */
    bool was_absent, was_volatile, was_durable, was_asleep;
} counters;

static uint32_t id_of(const mesh_process *self)
{
    return *(const uint8_t *)mesh_id(self).data;
}

static int identity_of_counter(const mesh_process *self)
{
    return FIRST_COUNTER + (int)id_of(self);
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

/* Sends a cast to a counter. `self` is the sending counter, or NULL if the test sends it. */
static int cast_to_counter(mesh_node *node, uint32_t id, uint32_t hops, const mesh_process *self)
{
    const bool is_from_step = self != NULL && build_of(self)->is_durable, may_wait = self != NULL && !is_from_step;
    const mesh_request to = request_to_counter(id);
    const uint32_t cast = casts_add(nodes_find(node), FIRST_COUNTER + (int)id, NULL);
    const mesh_term ballast = run_draw_ballast();
    const int rc = may_wait && cast % 2 == 0
                       ? casts_after_wait(mesh_cast_waitf(node, &to, "{~u, ~t, ~u}", hops, ballast, cast))
                       : mesh_castf(node, &to, "{~u, ~t, ~u}", hops, ballast, cast);
    run_trace("[#%u] n%d casts", id, nodes_find(node)->number);
    check_outcome(nodes_find(node), id, rc);
    casts_on_result(cast, rc);
    if (is_from_step)
        casts_hold_until_saved(cast);
    if (run.has[USES_UPGRADES]) /* The next build may lack the module. */
        casts_allow_discard(cast);
    return rc;
}

/* Calls a counter, which may pass the call on. With many states, these chains are limited. A chain of large calls needs
 * more bandwidth than a long hand-off leaves. And even a small hop blocks its counter while a window of states crosses
 * the link, so many chains at once would overload the counters. */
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
            (void)cast_to_counter(node->handle, id, run_below(HOPS_MAX + 1), NULL);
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

/* Whether the module is awake on every node. The current build stands for a node that is still starting. */
static bool all_builds_are_awake(void)
{
    if (!counters.current.is_awake || counters.current.is_absent)
        return false;
    FOR_EACH_NODE (NODE_STOPPING)
        if (!counters.builds[node->number].is_awake || counters.builds[node->number].is_absent)
            return false;
    return true;
}

/* After an outage, only the store knows which processes ran, and only if they have fields. */
static bool store_knows_tickers(void)
{
    return counters.builds[0].layout != NO_FIELDS && run_has_built_in_store();
}

/* Checks the state with which a handler has run, and adds to it. A fault may discard a durable step that has not
 * answered, so counters_probe checks those. */
static void add(mesh_process *self, struct counter *c, uint32_t amount)
{
    const uint32_t id = id_of(self);
    struct model *m = &counters.models[id];
    run_trace("[#%u] n%d adds %u to %u", id, nodes_find(mesh_process_node(self))->number, amount, c->count);
    if (m->is_known && c->count != m->count && (run.has[USES_ONLY_PLANS] || !counters.was_durable))
        custody_on_loss(identity_of_counter(self), m->changed_ms);
    if (c->count != m->count || amount > 0)
        m->changed_ms = mesh_test_now_ms();
    m->count = c->count += amount;
    m->is_known = build_of(self)->layout != NO_FIELDS;
}

/* Returns the result for a handler whose call or cast ended with `error`. Errors that the seed explains are ignored,
 * and others fail the handler. */
static int pass_on(const mesh_process *self, int error)
{
    if (error == MESH_OK || counters.was_absent || plan_is_refusal(error) || run.has[FAULT_HASTE])
        return MESH_OK;
    const enum verdict verdict = verdict_on_error(self, error, false);
    custody_on_error(identity_of_counter(self), self, error, verdict);
    if (verdict != VERDICT_SURVIVES)
        run_note(FAULT_BUGS);
    return error;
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
    custody_on_start(identity_of_counter(self), self);
    c->started_ms = m->seen_ms = mesh_test_now_ms();
    m->is_known &= build_of(self)->layout != NO_FIELDS;
    m->must_tick = is_ticker(self) && all_builds_are_awake();
    int rc = is_ticker(self) ? set_counter_timer(self) : MESH_OK;
    if (id_of(self) >= ACTIVE && c->ballast.data == NULL && build_of(self)->layout != NO_FIELDS) {
        run_note(USES_MANY_STATES);
        rc = mesh_term_keep(run_ballast(), &c->ballast);
    }
    if (rc != MESH_OK)
        custody_on_failed_start(identity_of_counter(self), self);
    return rc;
}

static int on_counter_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct counter *c = state;
    uint32_t hops = 0;
    EXPECT_OK(mesh_match(message, "{~u, _}", &hops));
    custody_on_message(identity_of_counter(self), self);
    const int rc = hops > 0 ? pass_on(self, call_counter(mesh_process_node(self), id_of(self) + 1, hops - 1)) : MESH_OK;
    if (rc != MESH_OK)
        return rc;
    add(self, c, 1);
    return mesh_replyf(from, "{~u, ~t}", c->count, run_draw_ballast());
}

static int on_counter_cast(mesh_process *self, void *state, mesh_term message)
{
    uint32_t hops = 0;
    uint32_t cast = 0;
    EXPECT_OK(mesh_match(message, "{~u, _, ~u}", &hops, &cast));
    run_trace("[#%u] gets a cast", id_of(self));
    casts_on_handled(cast, true);
    custody_on_message(identity_of_counter(self), self);
    const int rc =
        hops > 0 ? pass_on(self, cast_to_counter(mesh_process_node(self), id_of(self) + 1, hops - 1, self)) : MESH_OK;
    if (rc == MESH_OK)
        add(self, state, 1);
    return rc;
}

/* Checks that a counter does not tick too often. A state that a merge has restored may inherit a queued tick and the
 * timer's phase, but no second timer. */
static void count_tick(uint32_t id, struct counter *c)
{
    counters.models[id].ticked_ms = counters.models[id].seen_ms = mesh_test_now_ms();
    EXPECT(++c->ticks <= 2 + (mesh_test_now_ms() - c->started_ms) / counters.tick_ms, "#%u ticks too often", id);
}

static int on_counter_tick(mesh_process *self, void *state, mesh_term message)
{
    const int rc = counters.repeats ? MESH_OK : set_counter_timer(self);
    (void)message;
    count_tick(id_of(self), state);
    custody_on_message(identity_of_counter(self), self);
    if (run.phase == PHASE_FAULTS && run.has[FAULT_BUGS] && run_one_in(16))
        return pass_on(self, MESH_EINVAL);
    if (rc == MESH_OK)
        add(self, state, id_of(self) == 0); /* Only counter 0 changes its state when it ticks. */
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
    custody_on_terminate(identity_of_counter(self), self, reason);
    const bool is_unused = !build_of(self)->is_awake &&
                           custody_used_ms(identity_of_counter(self), self) < ((struct counter *)state)->started_ms;
    EXPECT(mesh_match(reason, ":passivate") != MESH_OK || is_unused ||
               custody_was_idle(identity_of_counter(self), self, 2 * counters.tick_ms),
           "#%u is passivated, although it is not idle", id);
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
                                .awake = b->is_awake,
                                .on_purpose = "unlisted_member"}; /* the builds share one struct */
    EXPECT_OK(mesh_register_module(node->handle, &module));
}

static bool may_be_durable(const struct build *b)
{
    return b->layout != NO_FIELDS && run_has_built_in_store();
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

/* Changes the build at random: adds fields, toggles a setting, which may undo an earlier upgrade, or omits the
 * module. */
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
    counters.was_durable |= b->is_durable;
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
    counters.current.is_absent = false;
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
    for (*id = 0; *id < TICKERS; ++*id) {
        const struct model *m = &counters.models[*id];
        if (m->must_tick && m->ticked_ms <= since_ms &&
            (survives_faults || !custody_was_disturbed(FIRST_COUNTER + (int)*id, m->seen_ms)))
            return true;
    }
    return false;
}

/* Pairs of workloads that differ in one cost: that of a long mailbox, and that of a clause that does not match. */
#include "savina.h"

enum { SHORT_BURST = 1000 };

#define TO(name) (&(const mesh_request){.capability = "savina", .module = (name), .id = savina_ids[0]})
#define CAST(name, ...) savina_must(mesh_castf(savina_node, TO(name), __VA_ARGS__))

/* ---- one_burst, short_bursts: a counter receives N casts. It orders each burst with a call, so that the whole burst
 * waits in its mailbox, whatever the schedule ---- */

struct counter {
    int64_t count, ordered, burst;
};

static int source_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    int64_t casts;
    (void)self, (void)state;
    savina_must(mesh_match(message, "{:send, ~i}", &casts));
    for (int64_t i = 0; i < casts; i++)
        CAST("Counter", ":increment");
    return mesh_replyf(from, ":ok");
}

static int counter_cast(mesh_process *self, void *state, mesh_term message)
{
    struct counter *counter = state;
    mesh_result result;
    (void)self;
    if (mesh_match(message, ":increment") == MESH_OK)
        counter->count++;
    else
        savina_must(mesh_match(message, "{:start, ~i}", &counter->burst));
    if (counter->count == savina_n) {
        savina_report(counter->count);
    } else if (counter->count == counter->ordered) {
        const int64_t left = savina_n - counter->count, casts = left < counter->burst ? left : counter->burst;
        counter->ordered += casts;
        savina_must(mesh_callf(savina_node, TO("Source"), &result, "{:send, ~i}", casts));
    }
    return MESH_OK;
}

static const mesh_module burst_source = {.size = sizeof(mesh_module), .name = "Source", .handle_call = source_call};
static const mesh_module burst_counter = {.size = sizeof(mesh_module),
                                          .name = "Counter",
                                          .state_size = sizeof(struct counter),
                                          .handle_cast = counter_cast,
                                          .on_purpose = "discarded_state",
                                          .max_mailbox = SAVINA_LARGE_MAILBOX};

static void one_burst_start(void)
{
    CAST("Counter", "{:start, ~i}", savina_n);
}

static void short_bursts_start(void)
{
    CAST("Counter", "{:start, ~i}", SHORT_BURST);
}

/* ---- first_clause, fifth_clause: an account sends itself a message N times, which matches that clause. The
 * four clauses before the fifth are a tuple with another atom, an atom, a longer tuple and a map ---- */

static int account_cast(mesh_process *self, void *state, mesh_term message)
{
    int64_t *handled = state, amount, payee;
    (void)self;
    if (mesh_match(message, "{:deposit, ~i}", &amount) != MESH_OK && mesh_match(message, ":close") != MESH_OK &&
        mesh_match(message, "{:transfer, ~i, ~i}", &amount, &payee) != MESH_OK &&
        mesh_match(message, "%{limit: ~i}", &amount) != MESH_OK)
        savina_must(mesh_match(message, "{:reserve, ~i}", &amount));
    if (++*handled < savina_n)
        return CAST("Account", "~t", message);
    savina_report(*handled);
    return MESH_OK;
}

static const mesh_module clause_account = {.size = sizeof(mesh_module),
                                           .name = "Account",
                                           .state_size = sizeof(int64_t),
                                           .handle_cast = account_cast,
                                           .on_purpose = "discarded_state"};

static void first_clause_start(void)
{
    CAST("Account", "{:deposit, 1}");
}

static void fifth_clause_start(void)
{
    CAST("Account", "{:reserve, 1}");
}

const struct savina_workload savina_costs[] = {
    {"one_burst", one_burst_start, {&burst_source, &burst_counter}},
    {"short_bursts", short_bursts_start, {&burst_source, &burst_counter}},
    {"first_clause", first_clause_start, {&clause_account}},
    {"fifth_clause", fifth_clause_start, {&clause_account}},
    {0},
};

/* The modules of the test. Their callbacks run on any worker, and write the ledger.
 *
 * Subject, Target and Partner are the processes of a group. They differ only in their traits. Helper is everything
 * else: the gates at which handlers wait, each node's supervised server, endless work and new ids. */
#include "simulated/endings/endings.h"

#include <stdio.h>
#include <string.h>

#define IS(...) (mesh_match(message, __VA_ARGS__) == MESH_OK)

enum { LARGE_MAILBOX = 1 << 16 };

struct state {
    struct tally tally;
    /* The remaining fields are not saved. */
    enum role role;
    mesh_pid target;
    bool knows_target, is_original;
};

static const char *const module_names[ROLES] = {"Subject", "Target", "Partner"};

/* A target that moves to another node shares its subject's shard, because Mesh does not protect a subject whose own
 * shard is still held. Any other target has a different shard, so that either process may end first. */
mesh_request process_address(size_t group, enum role role, char id[ID_SIZE])
{
    const bool stays = role == PARTNER || (role == SUBJECT && run.is[LINK] == THROUGH_LINK);
    snprintf(id, ID_SIZE, "%zu%s", group, role == TARGET && !has_taker() ? "t" : "");
    return (mesh_request){.capability = stays ? "stays" : "ends",
                          .module = module_names[role],
                          .id = mesh_str(id),
                          .timeout_ms = PATIENCE_MS};
}

static size_t group_of(const mesh_process *self)
{
    const mesh_bytes id = mesh_id(self);
    size_t group = 0;
    for (const char *c = id.data; c < (const char *)id.data + id.len && *c != 't'; c++)
        group = group * 10 + (size_t)(*c - '0');
    return group;
}

static struct record *record_of(const mesh_process *self, const struct state *s)
{
    return &run.groups[group_of(self)].of[s->role];
}

/* ---- Waiting ---- */

int process_wait(mesh_node *node, size_t group, uint32_t ms)
{
    char id[ID_SIZE];
    mesh_result result;
    snprintf(id, sizeof id, "gate%zu", group % 16);
    const mesh_request gate = {
        .capability = "stays", .module = "Helper", .id = mesh_str(id), .timeout_ms = PATIENCE_MS};
    const int rc = mesh_callf(node, &gate, &result, "{:wait, ~i}", ms);
    mesh_result_release(&result);
    return rc;
}

/* Defers the reply to {:wait, ms}, and answers anything else at once. */
static int helper_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    mesh_pid own;
    uint32_t ms = 0;
    (void)state;
    mesh_self(self, &own);
    if (!IS("{:wait, ~i}", &ms) || ms == 0)
        return mesh_replyf(from, "~p", &own);
    const mesh_bytes call = {&from, sizeof from};
    return mesh_send_afterf(mesh_process_node(self), ms, &own, NULL, "{:answer, ~b}", call);
}

static int helper_info(mesh_process *self, void *state, mesh_term message)
{
    mesh_bytes call;
    mesh_from from;
    (void)self, (void)state;
    if (!IS("{:answer, ~b}", &call))
        return MESH_OK;
    memcpy(&from, call.data, sizeof from);
    return mesh_replyf(from, ":ok");
}

static int helper_cast(mesh_process *self, void *state, mesh_term message)
{
    mesh_node *node = mesh_process_node(self);
    const mesh_request own = {.capability = "ends", .module = "Helper", .id = mesh_id(self)};
    (void)state;
    run.starts_handled += IS(":start");
    if (!IS(":endless") || run.is_over)
        return MESH_OK;
    const int rc = process_wait(node, 0, run.world->tick_ms);
    return rc != MESH_OK ? rc : mesh_castf(node, &own, ":endless");
}

const mesh_module *processes_helper_module(void)
{
    static const mesh_module helper = {.size = sizeof helper,
                                       .name = "Helper",
                                       .handle_call = helper_call,
                                       .handle_cast = helper_cast,
                                       .handle_info = helper_info,
                                       .max_mailbox = LARGE_MAILBOX};
    return &helper;
}

/* ---- The use of the function ---- */

/* Learns the pid of a subject's target, or of a partner's subject, and links to it if the case says so. */
static int meet(mesh_process *self, struct state *s)
{
    char id[ID_SIZE];
    mesh_result result;
    const mesh_request other = process_address(group_of(self), s->role == SUBJECT ? TARGET : SUBJECT, id);
    if (s->knows_target || s->role == TARGET)
        return MESH_OK;
    s->is_original = !run.has_begun;
    int rc = mesh_callf(mesh_process_node(self), &other, &result, ":pid");
    if (rc == MESH_OK)
        rc = mesh_match(result.value, "~p", &s->target);
    if (rc == MESH_OK && (s->role == PARTNER || run.is[LINK] == THROUGH_LINK))
        rc = mesh_link(self, &s->target);
    s->knows_target = rc == MESH_OK;
    return rc;
}

static void wait_for_ending(mesh_process *self, struct group *group, uint32_t hold_ms)
{
    if (process_wait(mesh_process_node(self), group_of(self), hold_ms) == MESH_ESTOPPING)
        group->was_interrupted = true;
    for (int i = 0; i < 3; i++) /* These waits let the other processes end. */
        (void)mesh_blocking(mesh_process_node(self), run.world->block, &(uint32_t){0});
}

/* Calls the group's function. Only the first call in a group waits. `from` is NULL unless the message is a call. */
static int use_function(mesh_process *self, struct state *s, const mesh_from *from)
{
    char id[ID_SIZE];
    struct group *group = &run.groups[group_of(self)];
    const enum phase began = oracle_phase(group, s->is_original);
    group->running++;
    const bool is_first = group->begun++ == 0;
    const uint32_t hold_ms = is_first ? run.world->hold_ms[run.is[HOLD]] : 0;
    if (is_first && run.is[MOMENT] == BEFORE)
        wait_for_ending(self, group, hold_ms);
    int rc = meet(self, s);
    if (rc == MESH_OK && (is_first || (group->function->traits & (CRASHES | STOPS)) == 0)) {
        const struct use use = {.self = self,
                                .from = from != NULL ? *from : (mesh_from){0},
                                .target = process_address(group_of(self), TARGET, id),
                                .target_pid = s->target,
                                .hold_ms = run.is[MOMENT] == BEFORE ? 0 : hold_ms};
        rc = function_use(group->function, &use);
        group->uses++;
        s->tally.sent += rc == MESH_OK && (group->function->traits & CASTS) != 0;
        /* A link to a process that has ended fails later, by an exit signal. */
        if ((group->function->traits & LINKS) != 0 && group->of[TARGET].endings > 0)
            oracle_note_failure(group, MESH_ENOPROCESS, s->is_original, false, began);
    }
    if (rc != MESH_OK)
        oracle_note_failure(group, rc, s->is_original, from == NULL, began);
    group->running--;
    return rc;
}

/* ---- The processes of a group ---- */

static int count_effect(mesh_process *self, struct state *s, int rc)
{
    s->tally.handled += rc == MESH_OK;
    record_of(self, s)->handled += rc == MESH_OK;
    return rc;
}

static int member_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct state *s = state;
    int rc = MESH_OK;
    if (IS("{:join, _, _}"))
        return mesh_replyf(from, "{:ok, nil}");
    if (IS(":change"))
        rc = meet(self, s);
    else if (IS(":use"))
        rc = use_function(self, s, &from);
    else if (IS(":remind"))
        rc = mesh_remindf(self, "use", 0, 0, ":use");
    else if (!IS(":read"))
        return helper_call(self, state, from, message);
    if (IS(":use") && (run.groups[group_of(self)].function->traits & NEEDS_CALL) != 0)
        return rc;
    s->tally.changes += rc == MESH_OK && !IS(":read");
    return rc != MESH_OK ? rc : mesh_replyf(from, "{~i, ~i, ~i}", s->tally.changes, s->tally.handled, s->tally.sent);
}

static int member_cast(mesh_process *self, void *state, mesh_term message)
{
    return IS(":ignore") ? MESH_OK : count_effect(self, state, IS(":use") ? use_function(self, state, NULL) : MESH_OK);
}

static int member_info(mesh_process *self, void *state, mesh_term message)
{
    if (IS("{:reminder, _, _, _, :use}"))
        return count_effect(self, state, use_function(self, state, NULL));
    record_of(self, state)->ticks += IS(":tick");
    return helper_info(self, state, message);
}

static void member_terminate(mesh_process *self, void *state, mesh_term message)
{
    struct record *record = record_of(self, state);
    if (IS(":passivate") && !run.may_passivate)
        run.violation = "a process was passivated that had not been idle for long enough";
    if (IS(":passivate"))
        record->is_passivated = true;
    record->endings++;
}

static int member_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    const struct tally *tally = state;
    (void)self;
    return mesh_build(out, "{~i, ~i, ~i}", tally->changes, tally->handled, tally->sent);
}

static bool is_awake(enum role role)
{
    return role == PARTNER || (role == SUBJECT && (run.is[PROCESS] == AWAKE || run.is[PROCESS] == DURABLE_AWAKE));
}

/* Serves as init, whose argument is nil, and as restore. */
static int member_start(mesh_process *self, struct state *s, mesh_term message, enum role role)
{
    mesh_pid own;
    s->role = role;
    if (!IS("nil") && !IS("{~i, ~i, ~i}", &s->tally.changes, &s->tally.handled, &s->tally.sent))
        return MESH_ENOMATCH;
    mesh_self(self, &own);
    /* The result is ignored, because a failed start would excuse the loss of casts. Only a stopping node refuses the
     * timer. */
    if (is_awake(role))
        (void)mesh_send_everyf(mesh_process_node(self), run.world->tick_ms, &own, NULL, ":tick");
    return MESH_OK;
}

static int subject_start(mesh_process *self, void *state, mesh_term message)
{
    return member_start(self, state, message, SUBJECT);
}

static int target_start(mesh_process *self, void *state, mesh_term message)
{
    return member_start(self, state, message, TARGET);
}

static int partner_start(mesh_process *self, void *state, mesh_term message)
{
    return member_start(self, state, message, PARTNER);
}

void processes_register(mesh_node *node)
{
    int (*const starts[ROLES])(mesh_process *, void *, mesh_term) = {subject_start, target_start, partner_start};
    for (enum role role = 0; role < ROLES; role++) {
        const mesh_module module = {.size = sizeof module,
                                    .name = module_names[role],
                                    .state_size = sizeof(struct state),
                                    .init = starts[role],
                                    .restore = starts[role],
                                    .snapshot = member_snapshot,
                                    .handle_call = member_call,
                                    .handle_cast = member_cast,
                                    .handle_info = member_info,
                                    .terminate = member_terminate,
                                    .max_mailbox = role == SUBJECT ? 0 : LARGE_MAILBOX,
                                    .durable = role != PARTNER && is_durable(),
                                    .awake = is_awake(role)};
        MUST(mesh_register_module(node, &module));
    }
    MUST(mesh_register_module(node, processes_helper_module()));
}

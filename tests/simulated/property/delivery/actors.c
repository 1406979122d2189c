/* The modules of the delivery test: see actors.h. */
#include "simulated/property/delivery/actors.h"

#include <inttypes.h>
#include <mesh/actor.h>

#include "base/term/local_buf.h"
#include "simulated/property/delivery/ledger.h"
#include "simulated/property/delivery/nodes.h"
#include "simulated/property/slow_store.h"
#include "support/check.h"
#include "support/random.h"

enum { DEADLOCK_MS = 1000 };

MESH_FIELDS(outcome, sum, sends, last_news, changes);

struct member {
    struct outcome outcome;
    int64_t ticks;
};
MESH_FIELDS(member, (struct outcome, outcome), ticks);
MESH_METHODS(member, "Member", (int, work, (mesh_process *, int)), (void, tick, (mesh_process *)),
             (struct outcome, read, (void), const), (void, nudge, (int), const));

/* An id consists of a letter for the actor, followed by the seed, so that the shards vary between seeds. */
struct address {
    char id[24];
    mesh_request request;
};

static mesh_request *address_of(int actor, struct address *a)
{
    snprintf(a->id, sizeof a->id, "%c%" PRIu64, 'A' + actor, program.seed);
    a->request = (mesh_request){.capability = ACTORS_CAPABILITY,
                                .module = program.role[actor].opts_out ? "Cache" : "Member",
                                .id = mesh_str(a->id),
                                .timeout_ms = ACTORS_PATIENCE_MS};
    return &a->request;
}

static int actor_of(const mesh_process *self)
{
    return *(const char *)mesh_id(self).data - 'A';
}

/* ---- Channels ---- */

static const char *name_of(int channel)
{
    static const char *const names[CHANNELS] = {"news", "prices", "red",   "blue",  "ada",
                                                "bob",  "cleo",   "dylan", "edith", "femi"};
    return names[channel];
}

static mesh_term group_of(int channel)
{
    return channel == FIRST_GROUP ? mesh_constant(":red") : mesh_constant("{:blue, 1}");
}

static int listen_to(mesh_process *self, int channel, bool listens)
{
    mesh_node *node = mesh_process_node(self);
    mesh_pid me;
    mesh_self(self, &me);
    ledger_on_listening(actor_of(self), channel, listens);
    if (channel >= FIRST_NAME)
        return listens ? mesh_register_name(node, name_of(channel), &me) : mesh_unregister_name(node, name_of(channel));
    if (channel >= FIRST_GROUP)
        return (listens ? mesh_group_join : mesh_group_leave)(self, NULL, group_of(channel));
    return (listens ? mesh_subscribe : mesh_unsubscribe)(self, mesh_str(name_of(channel)));
}

static int send_to_channel(mesh_node *node, int channel, mesh_term message)
{
    if (channel < FIRST_GROUP)
        return mesh_publish(node, mesh_str(name_of(channel)), message);
    if (channel < FIRST_NAME)
        return mesh_group_send(node, NULL, group_of(channel), message);
    mesh_pid pid = {0};
    const mesh_server server = mesh_server_pid(&pid);
    return nodes_find_name(name_of(channel), &pid) ? mesh_gen_cast(node, &server, message) : MESH_ENOPROCESS;
}

/* ---- Sending ---- */

static int call(mesh_node *node, const mesh_request *request, int job)
{
    mesh_result result;
    int64_t answer = NO_JOB;
    const int rc = mesh_call(node, request, &result);
    EXPECT(rc != MESH_OK || (mesh_match(result.value, "~i", &answer) == MESH_OK && answer == job),
           "a call has a wrong answer");
    mesh_result_release(&result);
    return rc;
}

/* Sends a job, and reports it to the ledger. `self` is NULL for the client and for a task. */
static int send_job(mesh_node *node, mesh_process *self, struct sender sender, int number, enum means means,
                    bool is_saved)
{
    const struct job *job = &program.job[number];
    const int letter = ledger_on_send(number, means, sender, is_saved);
    struct address address;
    mesh_request *to = address_of(job->to, &address);
    mesh_pid me;
    LOCAL_BUF(message);
    assert_int_equal(mesh_build(&message, mesh_message(member_work, letter)), MESH_OK);
    to->payload = mesh_buf_term(&message);
    if (job->may_deadlock && sender.actor != CLIENT)
        to->timeout_ms = DEADLOCK_MS;
    if (self != NULL)
        mesh_self(self, &me);
    const int rc = means == BY_CAST           ? mesh_cast(node, to)
                   : means == BY_WAITING_CAST ? mesh_cast_wait(node, to)
                   : means == BY_CALL         ? call(node, to, number)
                   : means == BY_TIMER        ? mesh_send_after(node, job->delay_ms, &me, to->payload, NULL)
                                              : send_to_channel(node, job->channel, to->payload);
    ledger_on_result(letter, rc);
    return rc;
}

int actors_send(mesh_node *node, int job, enum means means)
{
    return send_job(node, NULL, (struct sender){.actor = CLIENT, .node = nodes_number(node)}, job, means, false);
}

void actors_make_room(mesh_node *node, int actor)
{
    struct address address;
    if (program.max_shard == 0)
        return;
    ledger_on_nudge(actor, false);
    const int rc = mesh_cast_waitf(node, address_of(actor, &address), mesh_message(member_nudge, actor));
    EXPECT(rc == MESH_OK, "[%d] gets no place: %s", actor, mesh_error_name(rc));
}

int actors_read(mesh_node *node, int actor, struct outcome *outcome)
{
    struct address address;
    mesh_result result;
    int rc = mesh_callf(node, address_of(actor, &address), &result, mesh_message(member_read));
    if (rc == MESH_OK)
        rc = mesh_match(result.value, "%{sum: ~i, sends: ~i, last_news: ~i, changes: ~i}", &outcome->sum,
                        &outcome->sends, &outcome->last_news, &outcome->changes);
    mesh_result_release(&result);
    return rc;
}

/* ---- The methods ---- */

static int start_ticks(mesh_process *self)
{
    mesh_pid me;
    mesh_self(self, &me);
    ledger_on_ticks_started(actor_of(self));
    return mesh_send_everyf(mesh_process_node(self), program.role[actor_of(self)].tick_ms, &me, NULL,
                            mesh_message(member_tick));
}

static int apply(struct outcome *outcome, mesh_process *self, int number)
{
    const struct job *job = &program.job[number];
    uint64_t hash = (uint64_t)number;
    if (job->effect == TOGGLES)
        return listen_to(self, job->channel, !ledger_is_listening(actor_of(self), job->channel));
    if (job->effect == STARTS_TICKS)
        return start_ticks(self);
    if (job->effect == READS)
        return MESH_OK;
    outcome->changes++;
    if (job->means != BY_CHANNEL)
        outcome->sum += (int64_t)(random_next(&hash) >> 32);
    if (job->is_last_news)
        outcome->last_news |= INT64_C(1) << job->channel;
    return MESH_OK;
}

struct errand {
    struct sender sender;
    const struct job *job;
};

static int run_errand(mesh_node *node, void *arg)
{
    const struct errand *e = arg;
    for (int child = e->job->first_child; child != NO_JOB; child = program.job[child].next_sibling)
        if (program.job[child].means != BY_TIMER)
            (void)send_job(node, NULL, e->sender, child, program.job[child].means, false);
    return MESH_OK;
}

/* Lets a task send the job's children, and awaits it. Returns false if there is no room for a task. */
static bool send_by_task(mesh_node *node, struct sender sender, const struct job *job)
{
    static int tasks;
    struct errand errand = {.sender = {sender.actor, sender.node, ++tasks}, .job = job};
    mesh_task *task;
    int rc = mesh_spawn(node, run_errand, &errand, &task);
    if (rc == MESH_ESUSPENDED && program.has[FEW_STACKS])
        return false;
    if (rc == MESH_OK)
        rc = mesh_await(task, MESH_NEVER, NULL);
    assert_int_equal(rc, MESH_OK);
    return true;
}

/* A durable method must commit before it calls an actor to which it has sent something. */
static int send_children(struct outcome *outcome, mesh_process *self, const struct job *job)
{
    mesh_node *node = mesh_process_node(self);
    const struct sender sender = {.actor = actor_of(self), .node = nodes_number(node)};
    const bool has_used_task = job->uses_task && job->first_child != NO_JOB && send_by_task(node, sender, job);
    bool has_unsent = false;
    for (int child = job->first_child; child != NO_JOB; child = program.job[child].next_sibling) {
        const enum means means = program.job[child].means;
        outcome->sends += job->effect == ADDS;
        if (has_used_task && means != BY_TIMER)
            continue;
        const int rc = means == BY_CALL && has_unsent ? mesh_commit(self) : MESH_OK;
        if (rc != MESH_OK)
            return rc;
        has_unsent = means == BY_CAST || means == BY_CHANNEL || (means == BY_TIMER && has_unsent);
        const bool are_durable = program_is_durable(sender.actor) && program_is_durable(program.job[child].to);
        (void)send_job(node, self, sender, child, means, means == BY_CAST && job->effect == ADDS && are_durable);
    }
    return MESH_OK;
}

static void cast_unless_none(mesh_process *self, int job)
{
    mesh_node *node = mesh_process_node(self);
    if (job != NO_JOB)
        (void)send_job(node, self, (struct sender){.actor = actor_of(self), .node = nodes_number(node)}, job, BY_CAST,
                       false);
}

static void greet(mesh_process *self)
{
    cast_unless_none(self, ledger_take_greeting(actor_of(self), nodes_number(mesh_process_node(self))));
}

int member_work(struct member *m, mesh_process *self, int letter, int *number)
{
    *number = ledger_on_handler(letter, actor_of(self), nodes_number(mesh_process_node(self)));
    const struct job *job = &program.job[*number];
    if (job->first_child == NO_JOB)
        greet(self);
    slow_store_wait(job->stay_ms);
    int rc = apply(&m->outcome, self, *number);
    if (rc == MESH_OK)
        rc = send_children(&m->outcome, self, job);
    EXPECT(rc == MESH_OK, "the handler of #%d has failed with %s", letter, mesh_error_name(rc));
    ledger_on_return(letter, actor_of(self));
    return rc;
}

int member_tick(struct member *m, mesh_process *self)
{
    m->ticks++;
    ledger_on_tick(actor_of(self), nodes_number(mesh_process_node(self)));
    return MESH_OK;
}

int member_read(const struct member *m, struct outcome *outcome)
{
    *outcome = m->outcome;
    return MESH_OK;
}

int member_nudge(const struct member *m, int actor)
{
    (void)m;
    ledger_on_nudge(actor, true);
    return MESH_OK;
}

static int start(mesh_process *self, struct member *m, mesh_term unused)
{
    const struct role *role = &program.role[actor_of(self)];
    (void)m;
    (void)unused;
    ledger_on_start(actor_of(self));
    greet(self);
    int rc = role->tick_ms > 0 && role->ticks_at_start ? start_ticks(self) : MESH_OK;
    for (int channel = 0; rc == MESH_OK && channel < CHANNELS; channel++)
        if ((role->channels >> channel & 1) != 0)
            rc = listen_to(self, channel, true);
    EXPECT(rc == MESH_OK, "the start of [%d] has failed with %s", actor_of(self), mesh_error_name(rc));
    return rc;
}

static void end(mesh_process *self, void *m, mesh_term reason)
{
    (void)m;
    if (mesh_match(reason, ":shutdown") != MESH_OK)
        return;
    if (!nodes_are_stopping())
        cast_unless_none(self, ledger_take_farewell(actor_of(self)));
    ledger_on_departure(actor_of(self));
}

MESH_ACTOR(member, .init = start, .restore = start, .terminate = end);

void actors_register(mesh_node *node)
{
    mesh_module module = member_module;
    if (!program.has[RESTORES])
        module.restore = NULL;
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    module.name = "Cache";
    module.durable = false;
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
}

/* Connects remote processes and the OTP services (net/otp/system.h) to the node and its links. The services run under
 * services_lock. */
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/routing/route_pid.h"
#include "actor/runtime/scheduler/thread_slot.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/random.h"
#include "net/groups/groups.h"
#include "net/remote/remote.h"
#include "node/admin/functions.h"
#include "node/admin/jobs.h"
#include "node/beam_tools/tools.h"
#include "node/core/calls/callables.h"
#include "node/core/calls/relay.h"
#include "node/core/leaving.h"
#include "node/core/links.h"
#include "node/core/rights.h"
#include "node/otp/services.h"
#include "node/storage/find.h"

/* ---- remote processes (net/remote/remote.h) ----
 *
 * A plain message to a pid bypasses the services and their lock. Messages to names, and signals that may need a noproc
 * reply, go through the services. */

static uint64_t services_sender_of(uint64_t sender)
{
    return sender != 0 ? sender : SENDER_SERVICES;
}

static int services_on_remote_send(void *context, mesh_bytes peer, const struct control *message, uint64_t sender)
{
    return link_send_or_close(context, peer, message, services_sender_of(sender),
                              sender == PIDS_GROUPS || control_is_relation(message->kind));
}

static bool services_on_send_typed(void *context, mesh_bytes peer, uint32_t creation, const struct typed_signal *signal,
                                   uint64_t sender)
{
    struct node_link *link = link_member(context, peer);
    const bool is_sent = link != NULL && relay_send_signal(link, creation, signal, services_sender_of(sender));
    link_drop(link);
    return is_sent;
}

static bool services_on_admit(void *context, mesh_bytes peer, size_t bytes, enum send_rank rank)
{
    struct net_link *link = net_find(((struct junction *)context)->net, peer);
    if (link == NULL)
        return true;
    const bool is_admitted = net_admit(link, bytes, rank);
    net_link_release(link);
    return is_admitted;
}

static bool services_on_may_call(void *context, mesh_bytes peer, mesh_bytes capability)
{
    const struct junction *j = context;
    return rights_may_call(j->node->rights, peer, capability);
}

static struct access *services_on_access_of(void *context, mesh_bytes peer)
{
    const struct junction *j = context;
    return rights_access_of(j->node->rights, peer);
}

static bool services_on_enter_call(void *context)
{
    return leaving_begin_rpc(((struct junction *)context)->node);
}

static void services_on_leave_call(void *context)
{
    leaving_end_rpc(((struct junction *)context)->node);
}

/* Called when a process with a global name has exited. */
static void services_on_exit(void *context, uint64_t number)
{
    struct junction *j = context;
    pthread_mutex_lock(&j->services_lock);
    global_process_exited(j->system.global, number);
    pthread_mutex_unlock(&j->services_lock);
}

void services_begin_remote(struct junction *j)
{
    const struct remote_ops ops = {.send = services_on_remote_send,
                                   .send_typed = services_on_send_typed,
                                   .admit = services_on_admit,
                                   .connect = link_dial,
                                   .on_exit = services_on_exit,
                                   .may_call = services_on_may_call,
                                   .access_of = j->node->rights != NULL ? services_on_access_of : NULL,
                                   .find = find_serve,
                                   .enter_call = services_on_enter_call,
                                   .leave_call = services_on_leave_call};
    j->node->remote = remote_create(&j->node->runtime, &ops, j, NULL);
}

void services_become_visible(struct junction *j, const char *pubsub)
{
    const struct groups_transport transport = {.send = services_on_remote_send,
                                               .send_typed = services_on_send_typed,
                                               .disconnect = link_disconnect,
                                               .access_of = j->node->rights != NULL ? services_on_access_of : NULL,
                                               .context = j};
    groups_connect(j->node->groups, &transport, pubsub);
}

/* Delivers a message to a user process by pid or registered name. Returns whether the process exists. */
static bool services_deliver(struct junction *j, mesh_bytes peer, const struct control *message)
{
    uint64_t number = 0;
    const bool is_own = service_is_own(&j->system.service, message->to, &number);
    if ((!is_own || (uint32_t)number == PIDS_GROUPS || number == PIDS_TOPICS) &&
        groups_deliver(j->node->groups, thread_slot_current()->worker, peer, is_own ? number : 0, message))
        return true;
    if (message->kind == CONTROL_SEND && is_own) {
        if ((uint32_t)number == PIDS_CALLERS)
            rpc_on_reply(j, peer, number, message->message);
        else if ((uint32_t)number == PIDS_ELIXIR)
            elixir_message(j, number, message->message);
        if ((uint32_t)number == PIDS_CALLERS || (uint32_t)number == PIDS_ELIXIR)
            return true;
    }
    return remote_deliver(j->node->remote, thread_slot_current()->worker, peer, message);
}

bool services_try_deliver(struct junction *j, mesh_bytes peer, const struct control *message)
{
    uint64_t number;
    return message->kind == CONTROL_SEND && service_is_own(&j->system.service, message->to, &number) &&
           ((uint32_t)number >= PIDS_GROUPS || number == PIDS_CLIENT) && services_deliver(j, peer, message);
}

/* ---- actions: called under the lock; must not reenter the services ----------------------------------------------- */

/* Sends a service's message; the only ones to the local node are replies to its own calls (rpc.c). Everything except
 * replies to calls is housekeeping, which has its own order so that it overtakes large replies. */
static void services_on_send(void *context, mesh_bytes peer, const struct control *message)
{
    struct junction *j = context;
    uint64_t number;
    const bool housekeeping = service_is_own(&j->system.service, message->from, &number) &&
                              (uint32_t)number != PIDS_CALLS && number != PIDS_SERVICES + SYSTEM_REX;
    if (!bytes_equal(peer, mesh_str(j->node->runtime.name)))
        (void)link_send_or_close(j, peer, message, housekeeping ? SENDER_HOUSEKEEPING : SENDER_SERVICES, housekeeping);
    else if (service_is_own(&j->system.service, message->to, &number))
        rpc_on_reply(j, peer, number, message->message);
}

static const struct service_actions services_actions = {services_on_send, link_dial, link_disconnect};

/* ---- service callbacks ------------------------------------------------------------------------------------------- */

static uint64_t services_on_next_pid(void *context)
{
    struct junction *j = context;
    return ++j->last_call_pid << 32 | PIDS_CALLS;
}

/* A message to a call's pid goes to the tool functions that run until they receive one. */
static bool services_on_deliver(void *context, mesh_bytes peer, const struct control *message)
{
    struct junction *j = context;
    uint64_t number;
    if ((message->kind == CONTROL_SEND || message->kind == CONTROL_EXIT || message->kind == CONTROL_EXIT2) &&
        service_is_own(&j->system.service, message->to, &number) && (uint32_t)number == PIDS_CALLS)
        tools_on_message(j->tools, peer, number,
                         message->kind == CONTROL_SEND ? message->message : (mesh_term){NULL, 0, NULL});
    return services_deliver(j, peer, message);
}

/* Called when a process is given a name. Also arranges for services_on_exit when the process exits. */
static bool services_on_alive(void *context, uint64_t number)
{
    const struct junction *j = context;
    const struct thread_slot *thread = thread_slot_current();
    return remote_watch(j->node->remote, thread != NULL ? thread->worker : NULL, number);
}

/* Whether a local process is protected from the node `rival`, because that node may not call its capability. The rights
 * of a node that is not connected are unknown, so then any rule protects the process. */
static bool services_on_is_protected(void *context, uint64_t number, mesh_bytes rival)
{
    struct junction *j = context;
    struct process_info info;
    if (j->node->rights == NULL || !route_inspect(&j->node->runtime, number, &info, NULL))
        return false;
    const mesh_bytes capability = mesh_str(info.class->capability->name);
    return global_is_member(j->system.global, rival) ? !rights_may_call(j->node->rights, rival, capability)
                                                     : !rights_is_open(j->node->rights, capability);
}

void services_answer(void *context, uint64_t token, enum spawn_outcome outcome, mesh_term result)
{
    struct junction *j = context;
    pthread_mutex_lock(&j->services_lock);
    (void)spawn_answer(&j->system.spawn, token, outcome, result); /* the caller may be gone */
    pthread_mutex_unlock(&j->services_lock);
}

/* Only tries to take the lock, since the caller holds one that comes later in the lock order. If that fails, the call
 * counts as awaited, and the caller asks again soon. */
static bool services_is_awaited(void *context, uint64_t token)
{
    struct junction *j = context;
    if (pthread_mutex_trylock(&j->services_lock) != 0)
        return true;
    const bool is_awaited = spawn_is_awaited(&j->system.spawn, token);
    pthread_mutex_unlock(&j->services_lock);
    return is_awaited;
}

/* Runs an unlocked function in a job. Rights are checked first, since they are forgotten when the peer's link ends. */
static enum spawn_outcome services_on_defer(void *context, const struct spawn_function *function,
                                            const struct spawn_call *call, mesh_buf *result)
{
    struct junction *j = context;
    if (callables_denies(j->node->rights, function, call->peer, result))
        return SPAWN_EXIT;
    if (owner_denies(j->node, function, call))
        return function->run(function->context, call, result);
    return job_defer(j->functions, function, call, result);
}

/* ---- data sources for tools -------------------------------------------------------------------------------------- */

static int services_on_nodes(void *context, bool hidden, mesh_names **names)
{
    return junction_nodes(context, hidden, names);
}

static void services_on_traffic(void *context, uint64_t *in, uint64_t *out)
{
    const struct junction *j = context;
    struct net_stats n;
    net_read_stats(j->net, &n);
    *in = n.bytes_in;
    *out = n.bytes_out;
}

/* The current call has the last pid from services_on_next_pid, because a call runs as soon as it has its pid. */
static uint64_t services_on_self(void *context)
{
    const struct junction *j = context;
    return j->last_call_pid << 32 | PIDS_CALLS;
}

/* ---- events ------------------------------------------------------------------------------------------------------ */

/* Access check for a function that can reach every capability. Only unrestricted peers may call it. */
struct services_guard {
    struct junction *junction;
    struct spawn_function function;
};

static enum spawn_outcome services_run_guarded(void *context, const struct spawn_call *call, mesh_buf *result)
{
    const struct services_guard *g = context;
    if (rights_may_call(g->junction->node->rights, call->peer, (mesh_bytes){NULL, 0}))
        return g->function.run(g->function.context, call, result);
    const int rc = mesh_build(result, "{:error, %{error: :MESH_EDENIED, text: ~s, reason: nil}}",
                              "this function needs a certificate with access to all capabilities");
    return outcome_of(rc, result);
}

static void services_put_guards(struct junction *j, struct spawn_function *functions, size_t count)
{
    j->guards = must_calloc(count, sizeof *j->guards);
    for (size_t i = 0; i < count; i++) {
        j->guards[i] = (struct services_guard){j, functions[i]};
        functions[i].run = services_run_guarded;
        functions[i].context = &j->guards[i];
    }
}

/* Concatenates the tables of remotely callable functions. A hidden node has only the tool functions. */
static struct spawn_function *services_merge_tables(struct junction *j, size_t *count)
{
    struct spawn_function elixir[ELIXIR_FUNCTIONS], children[CHILDREN_FUNCTIONS];
    size_t counts[4] = {0, j->hidden ? 0 : ELIXIR_FUNCTIONS, j->hidden ? 0 : CHILDREN_FUNCTIONS, 0};
    const struct spawn_function *const tables[4] = {j->hidden ? NULL : functions_table(j->functions, &counts[0]),
                                                    elixir, children, tools_table(j->tools, &counts[3])};
    struct spawn_function *all = must_calloc(counts[0] + counts[1] + counts[2] + counts[3], sizeof *all);
    elixir_functions(j, elixir);
    children_functions(j->functions, children);
    *count = 0;
    for (size_t i = 0; i < 4; i++) {
        if (tables[i] != NULL)
            memcpy(all + *count, tables[i], counts[i] * sizeof *all);
        *count += counts[i];
    }
    if (j->node->rights != NULL && counts[0] > 0)
        services_put_guards(j, all, counts[0]);
    return all;
}

static void services_on_cluster_stats(void *context, mesh_cluster_stats *stats)
{
    junction_stats(context, stats);
}

void services_begin(struct junction *j, uint32_t creation)
{
    uint64_t seed = creation;
    (void)random_bytes(&seed, sizeof seed); /* seeds back-off; the creation is an adequate fallback */
    size_t count = 0;
    const struct tools_sources sources = {j, services_on_nodes, services_on_traffic, services_on_self};
    j->functions = functions_create(j->node, services_answer, j);
    functions_set_cluster(j->functions, services_on_cluster_stats, services_is_awaited);
    j->tools = tools_create(j->functions, &sources);
    if (!j->hidden)
        elixir_begin(j);
    struct spawn_function *table = services_merge_tables(j, &count);
    if (!j->hidden)
        owner_begin(j->node);
    const struct system_config config = {.self = mesh_str(j->node->runtime.name),
                                         .creation = creation,
                                         .limits = j->node->runtime.limits,
                                         .first_pid = PIDS_SERVICES,
                                         .ref_word = JUNCTION_REF_SERVICES,
                                         .seed = seed,
                                         .overlapping = j->overlapping,
                                         .actions = &services_actions,
                                         .functions = table,
                                         .function_count = count,
                                         .unlocked_table = callables_table(j->node->callables),
                                         .defer = services_on_defer,
                                         .next_pid = services_on_next_pid,
                                         .deliver = services_on_deliver,
                                         .alive = services_on_alive,
                                         .is_protected = services_on_is_protected,
                                         .done = names_done,
                                         .context = j};
    system_init(&j->system, &config);
    free(table);
}

void services_end(struct junction *j)
{
    system_fini(&j->system);
    elixir_end(j);
    tools_destroy(j->tools);
    functions_destroy(j->functions);
    free(j->guards);
}

void services_shutdown(struct junction *j)
{
    pthread_mutex_lock(&j->services_lock);
    global_shutdown(j->system.global);
    pthread_mutex_unlock(&j->services_lock);
}

void services_up(struct junction_peer *p)
{
    struct junction *j = p->junction;
    const enum system_peer kind = !p->visible ? SYSTEM_HIDDEN : p->kind == CLUSTER_C ? SYSTEM_MESH : SYSTEM_BEAM;
    pthread_mutex_lock(&j->services_lock);
    system_peer_up(&j->system, mesh_str(net_link_peer(p->link)), kind, clock_now_ms());
    if (p->kind == CLUSTER_BEAM)
        elixir_up(p);
    pthread_mutex_unlock(&j->services_lock);
}

void services_down(struct junction *j, const char *name)
{
    pthread_mutex_lock(&j->services_lock);
    system_peer_down(&j->system, mesh_str(name), clock_now_ms());
    tools_peer_down(j->tools, mesh_str(name));
    elixir_down(j, name);
    pthread_mutex_unlock(&j->services_lock);
}

void services_message(struct junction *j, mesh_bytes peer, const struct control *message)
{
    pthread_mutex_lock(&j->services_lock);
    system_message(&j->system, peer, message, clock_now_ms());
    pthread_mutex_unlock(&j->services_lock);
}

void services_tick(struct junction *j)
{
    pthread_mutex_lock(&j->services_lock);
    system_tick(&j->system, clock_now_ms());
    elixir_poll(j);
    pthread_mutex_unlock(&j->services_lock);
    elixir_log(j);
}

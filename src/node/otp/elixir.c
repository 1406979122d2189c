/* Compatibility with nodes that run the Elixir library Mesh 0.1.4: the functions that they call on this node, and the
 * connection of cluster/elixir/peers.h to the network links.
 *
 * To those nodes this node looks like another Mesh 0.1.4 node, but it rebalances differently. It has no rebalancing
 * mode, because only requests for moving shards wait, and no per-shard owner process. A request to stop actors yields
 * their shards (yields_begin) and is answered when the actors have exited.
 *
 * Everything runs under the services' lock and does no more than read the membership. */
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/scheduler/task.h"
#include "base/placement/phash2.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "cluster/elixir/peers.h"
#include "node/admin/jobs.h"
#include "node/beam/beam.h"
#include "node/beam/yields.h"
#include "node/beam_tools/tools.h"
#include "node/core/capabilities.h"
#include "node/core/links.h"
#include "node/core/membership.h"
#include "node/core/membership_view.h"
#include "node/core/rights.h"
#include "node/otp/services.h"

enum { STOP_TIMEOUT_MS = 9500 /* the caller times out after 10 s */ };

#define ELIXIR_CAPABILITIES "Elixir.Mesh.Cluster.Capabilities"
#define ELIXIR_REBALANCING "Elixir.Mesh.Cluster.Rebalancing"
#define ELIXIR_OWNERS "Elixir.Mesh.Actors.ActorOwnerSupervisor"

/* ---- node detection ---------------------------------------------------------------------------------------------- */

/* Implements Process.whereis/1. The names that Mesh 0.1.4 registers have no process here, so they resolve to the pid of
 * rex, which lives as long as the node. Other names are looked up normally. */
static enum spawn_outcome otp_elixir_whereis(void *context, const struct spawn_call *call, mesh_buf *result)
{
    struct junction *j = context;
    static const char *const registered[] = {ELIXIR_CAPABILITIES, ELIXIR_REBALANCING, ELIXIR_OWNERS};
    mesh_bytes name;
    if (!elixir_read_name(call->args, &name))
        return outcome_badarg(result);
    for (size_t i = 0; i < sizeof registered / sizeof *registered; i++) {
        if (!bytes_equal(name, mesh_str(registered[i])))
            continue;
        elixir_handle_lookup(j->elixir, call->peer, clock_now_ms());
        return outcome_of(service_put_pid(&j->system.service, result, PIDS_SERVICES + SYSTEM_REX), result);
    }
    return tools_whereis(j->tools, call, result);
}

/* ---- capabilities ------------------------------------------------------------------------------------------------ */

static enum spawn_outcome otp_elixir_update(void *context, const struct spawn_call *call, mesh_buf *result)
{
    struct junction *j = context;
    struct elixir_names names;
    mesh_bytes origin;
    if (!elixir_read_update(call->args, &origin, &names))
        return outcome_badarg(result);
    elixir_update(j->elixir, call->peer, origin, &names, clock_now_ms());
    return OUTCOME_BUILD(result, ":ok");
}

/* Encodes the names as a list of atoms, and frees them. */
static int otp_elixir_put_atoms(mesh_buf *out, mesh_names *names)
{
    int rc = mesh_put_list(out, (uint32_t)names->count);
    for (size_t i = 0; i < names->count && rc == MESH_OK; i++)
        rc = mesh_put_atom(out, mesh_str(names->name[i]));
    free(names);
    return rc == MESH_OK ? mesh_put_empty(out) : rc;
}

static enum spawn_outcome otp_elixir_nodes_for(void *context, const struct spawn_call *call, mesh_buf *result)
{
    const struct junction *j = context;
    char capability[MESH_NAME_SIZE];
    mesh_bytes name;
    mesh_names *names;
    if (!elixir_read_name(call->args, &name))
        return outcome_badarg(result);
    bytes_to_text(capability, name);
    int rc = membership_nodes_for(j->node->membership, capability, &names);
    return outcome_of(rc ? rc : otp_elixir_put_atoms(result, names), result);
}

static enum spawn_outcome otp_elixir_all_capabilities(void *context, const struct spawn_call *call, mesh_buf *result)
{
    const struct junction *j = context;
    mesh_names *names;
    (void)call;
    int rc = membership_names(j->node->membership, &names);
    return outcome_of(rc ? rc : otp_elixir_put_atoms(result, names), result);
}

static enum spawn_outcome otp_elixir_owner_node(void *context, const struct spawn_call *call, mesh_buf *result)
{
    const struct junction *j = context;
    char capability[MESH_NAME_SIZE], owner[MESH_NAME_SIZE];
    uint32_t shard;
    mesh_bytes name;
    if (mesh_match(call->args, "[~u, ~a]", &shard, &name) != MESH_OK || name.len == 0 || name.len >= MESH_NAME_SIZE)
        return outcome_badarg(result);
    bytes_to_text(capability, name);
    int rc = membership_owner(j->node->membership, capability, shard, owner, sizeof owner);
    if (rc == MESH_EINVAL)
        return outcome_badarg(result);
    return rc == MESH_OK ? OUTCOME_BUILD(result, "{:ok, ~a}", mesh_str(owner))
                         : OUTCOME_BUILD(result, "{:error, :no_nodes}");
}

static enum spawn_outcome otp_elixir_shard_for(void *context, const struct spawn_call *call, mesh_buf *result)
{
    const struct junction *j = context;
    mesh_bytes id;
    if (mesh_match(call->args, "[~b]", &id) != MESH_OK)
        return outcome_badarg(result);
    return outcome_of(mesh_put_uint(result, phash2_binary(id) % elixir_shards_of(j->elixir, call->peer)), result);
}

/* ---- rebalancing ------------------------------------------------------------------------------------------------- */

/* A capability whose processes are about to move. */
struct otp_elixir_moving {
    struct membership *m;
    size_t len;
    char name[];
};

static int otp_elixir_invalidate(mesh_node *node, void *arg)
{
    struct otp_elixir_moving *moving = arg;
    (void)node;
    beam_forget(moving->m, (mesh_bytes){moving->name, moving->len});
    free(moving);
    return MESH_OK;
}

/* Invalidates the cached pids of remote processes that may move. This runs in a task because it can complete calls,
 * whose application callbacks must not run under the services' lock. */
static void otp_elixir_forget(void *context, const struct elixir_names *names)
{
    struct junction *j = context;
    for (size_t i = 0; i < names->count; i++) {
        struct otp_elixir_moving *moving = must_calloc(1, sizeof *moving + names->at[i].len + 1);
        moving->m = j->node->membership;
        moving->len = names->at[i].len;
        memcpy(moving->name, names->at[i].data, names->at[i].len);
        if (!task_start_unless_stopping(&j->node->runtime, NULL, otp_elixir_invalidate, moving))
            free(moving);
    }
}

static enum spawn_outcome otp_elixir_enter(void *context, const struct spawn_call *call, mesh_buf *result)
{
    struct junction *j = context;
    struct elixir_names names;
    if (!elixir_read_mode(call->args, &names))
        return outcome_badarg(result);
    elixir_handle_registration(j->elixir, call->peer, clock_now_ms());
    otp_elixir_forget(j, &names);
    return OUTCOME_BUILD(result, ":ok");
}

static enum spawn_outcome otp_elixir_leave(void *context, const struct spawn_call *call, mesh_buf *result)
{
    struct elixir_names names;
    (void)context;
    return elixir_read_mode(call->args, &names) ? OUTCOME_BUILD(result, ":ok") : outcome_badarg(result);
}

static enum spawn_outcome otp_elixir_sync_shards(void *context, const struct spawn_call *call, mesh_buf *result)
{
    (void)context;
    (void)call;
    return OUTCOME_BUILD(result, ":ok");
}

/* A pending request to stop actors. */
struct otp_elixir_stopping {
    struct junction *junction;
    uint64_t token;
};

static void otp_elixir_stopped(void *context, bool vacant)
{
    struct otp_elixir_stopping *s = context;
    LOCAL_BUF(result);
    const enum spawn_outcome outcome =
        vacant ? OUTCOME_BUILD(&result, ":ok") : OUTCOME_BUILD(&result, "{:error, :timeout}");
    services_answer(s->junction, s->token, outcome, mesh_buf_term(&result));
    free(s);
}

/* Yields shards, and replies with an error if handlers still run after STOP_TIMEOUT_MS. The shards stay yielded for
 * YIELD_MS afterwards, unless the caller announces itself or is lost. */
static enum spawn_outcome otp_elixir_stop_actors(void *context, const struct spawn_call *call, mesh_buf *result)
{
    struct junction *j = context;
    struct elixir_shards *sets = NULL;
    size_t count = 0;
    if (!elixir_read_stop(call->args, &sets, &count))
        return outcome_badarg(result);
    for (size_t i = 0; i < count; i++) {
        if (!rights_may_serve(j->node->rights, call->peer, sets[i].capability)) {
            free(sets);
            return OUTCOME_BUILD(result, "{:error, :denied}");
        }
    }
    struct otp_elixir_stopping *s = must_calloc(1, sizeof *s);
    struct yield_shards *shards = must_calloc(count + 1, sizeof *shards);
    *s = (struct otp_elixir_stopping){.junction = j, .token = call->token};
    for (size_t i = 0; i < count; i++)
        shards[i] = (struct yield_shards){sets[i].capability, sets[i].bits, elixir_shards_of(j->elixir, call->peer)};
    int rc = yields_begin(j->node->membership, shards, count, STOP_TIMEOUT_MS, otp_elixir_stopped, s);
    free(shards);
    free(sets);
    if (rc == MESH_OK)
        return SPAWN_LATER; // NOLINT(clang-analyzer-unix.Malloc): the membership owns s until the callback
    free(s);
    return OUTCOME_BUILD(result, ":ok"); /* the node is stopping, and so are its actors */
}

/* ---- the table --------------------------------------------------------------------------------------------------- */

static const struct spawn_function otp_elixir_all[] = {
    {"Elixir.Process", "whereis", 1, otp_elixir_whereis, NULL},
    {ELIXIR_CAPABILITIES, "update_capabilities_from_remote", 2, otp_elixir_update, NULL},
    {ELIXIR_CAPABILITIES, "nodes_for", 1, otp_elixir_nodes_for, NULL},
    {ELIXIR_CAPABILITIES, "all_capabilities", 0, otp_elixir_all_capabilities, NULL},
    {ELIXIR_REBALANCING, "enter_rebalancing_mode_local", 1, otp_elixir_enter, NULL},
    {ELIXIR_REBALANCING, "stop_actors_for_shards_local", 1, otp_elixir_stop_actors, NULL},
    {ELIXIR_REBALANCING, "stop_actors_for_shards_local", 2, otp_elixir_stop_actors, NULL},
    {ELIXIR_REBALANCING, "exit_rebalancing_mode_local", 1, otp_elixir_leave, NULL},
    {ELIXIR_OWNERS, "sync_shards", 0, otp_elixir_sync_shards, NULL},
    {"Elixir.Mesh", "nodes_for", 1, otp_elixir_nodes_for, NULL},
    {"Elixir.Mesh", "all_capabilities", 0, otp_elixir_all_capabilities, NULL},
    {"Elixir.Mesh", "owner_node", 2, otp_elixir_owner_node, NULL},
    {"Elixir.Mesh", "shard_for", 1, otp_elixir_shard_for, NULL},
};

_Static_assert(sizeof otp_elixir_all / sizeof *otp_elixir_all == ELIXIR_FUNCTIONS, "the count must match");

void elixir_functions(struct junction *j, struct spawn_function table[ELIXIR_FUNCTIONS])
{
    for (size_t i = 0; i < ELIXIR_FUNCTIONS; i++) {
        table[i] = otp_elixir_all[i];
        table[i].context = j;
    }
}

/* ---- outgoing calls ---------------------------------------------------------------------------------------------- */

static void otp_elixir_on_call(void *context, const struct elixir_call *call)
{
    struct junction *j = context;
    const uint64_t pid = (uint64_t)call->number << 32 | PIDS_ELIXIR;
    LOCAL_BUF(message);
    int built = rpc_write(j, pid, call->module, call->function, call->args, &message);
    service_send_name(&j->system.service, call->peer, pid, "rex", built, &message);
}

static void otp_elixir_on_capabilities(void *context, mesh_bytes peer, const struct elixir_names *names,
                                       uint32_t shards)
{
    struct junction *j = context;
    struct node_link *member = link_member(j, peer);
    if (member == NULL)
        return; /* the peer has just disconnected */
    if (node_link_capabilities(member, names->at, names->count, shards) != MESH_OK)
        j->node->transport.ops->close(member->peer);
    link_drop(member);
}

/* Fills in the view of a local capability and returns 1. Returns 0 if this node does not serve it, for example because
 * its shard count differs or the node is leaving. */
static size_t otp_elixir_get_view(struct junction *j, const char *capability, struct elixir_view *view,
                                  mesh_names **nodes)
{
    if (membership_nodes_for(j->node->membership, capability, nodes) != MESH_OK)
        return 0;
    *view = (struct elixir_view){capability, (*nodes)->name, (*nodes)->count};
    if (bytes_text_is_among(j->node->runtime.name, view->nodes, view->count))
        return 1;
    free(*nodes);
    return 0;
}

static void otp_elixir_refresh(struct junction *j)
{
    mesh_names *names;
    size_t count = 0;
    if (!membership_has_changed(j->node->membership, &j->elixir_seen) ||
        capabilities_names(&j->node->capabilities, &names) != MESH_OK)
        return;
    struct elixir_view *views = must_calloc(names->count + 1, sizeof *views);
    mesh_names **nodes = must_calloc(names->count + 1, sizeof(mesh_names *));
    for (size_t i = 0; i < names->count; i++)
        count += otp_elixir_get_view(j, names->name[i], &views[count], &nodes[count]);
    struct membership_stats stats;
    membership_read_stats(j->node->membership, &stats);
    elixir_set_own(j->elixir, views, count, stats.cluster.capabilities > 0, stats.cluster.linked, clock_now_ms());
    while (count > 0)
        free(nodes[--count]);
    free(nodes);
    free(views);
    free(names);
}

/* ---- events ------------------------------------------------------------------------------------------------------ */

void elixir_begin(struct junction *j)
{
    const struct elixir_ops ops = {otp_elixir_on_call, otp_elixir_on_capabilities, otp_elixir_forget};
    j->elixir = elixir_create(j->node->runtime.name, &ops, j);
}

void elixir_end(struct junction *j)
{
    elixir_destroy(j->elixir);
}

void elixir_up(struct junction_peer *p)
{
    struct junction *j = p->junction;
    if (j->elixir == NULL || j->node->membership == NULL)
        return;
    otp_elixir_refresh(j);
    elixir_peer_up(j->elixir, mesh_str(net_link_peer(p->link)), clock_now_ms());
}

void elixir_down(struct junction *j, const char *name)
{
    if (j->elixir != NULL)
        elixir_peer_down(j->elixir, mesh_str(name), clock_now_ms());
}

void elixir_message(struct junction *j, uint64_t pid, mesh_term message)
{
    mesh_term value;
    bool ok;
    if (j->elixir == NULL || !rpc_read(pid, message, &ok, &value))
        return;
    otp_elixir_refresh(j); /* the answer is compared with the current views */
    elixir_handle_reply(j->elixir, (uint32_t)(pid >> 32), ok, value, clock_now_ms());
}

void elixir_poll(struct junction *j)
{
    if (j->elixir == NULL || !elixir_has_peers(j->elixir))
        return;
    otp_elixir_refresh(j);
    elixir_tick(j->elixir, clock_now_ms());
}

static void otp_elixir_log_note(struct junction *j, const struct elixir_note *note)
{
    struct logger *log = &j->node->runtime.log;
    const mesh_bytes peer = mesh_str(note->peer), text = mesh_str(note->text);
    switch (note->kind) {
    case ELIXIR_NOTE_FAILED:
        log_limited(log, &j->log_elixir, clock_now_ns(), MESH_LOG_WARN, "request to Elixir Mesh node failed",
                    log_name("peer", peer), log_name("function", mesh_str(note->function)),
                    log_bytes("answer", text.len > 0 ? text : mesh_str("none")));
        break;
    case ELIXIR_NOTE_UNANNOUNCED:
        log_limited(log, &j->log_elixir, clock_now_ns(), MESH_LOG_WARN,
                    "Elixir Mesh node has not announced its registration", log_name("peer", peer),
                    log_name("capability", text));
        break;
    case ELIXIR_NOTE_DIFFERS:
        log_write(log, MESH_LOG_WARN, "view of Elixir Mesh node differs", log_name("peer", peer),
                  log_name("capability", text));
        break;
    case ELIXIR_NOTE_AGREES:
        log_write(log, MESH_LOG_INFO, "view of Elixir Mesh node agrees again", log_name("peer", peer));
        break;
    }
}

void elixir_log(struct junction *j)
{
    struct elixir_note note;
    bool any = true;
    while (j->elixir != NULL && any) {
        pthread_mutex_lock(&j->services_lock);
        any = elixir_take_note(j->elixir, &note);
        pthread_mutex_unlock(&j->services_lock);
        if (any)
            otp_elixir_log_note(j, &note);
    }
}

bool elixir_view_differs(void *context, const char *capability)
{
    struct junction *j = context;
    pthread_mutex_lock(&j->services_lock);
    const bool differs = j->elixir != NULL && elixir_differs(j->elixir, mesh_str(capability));
    pthread_mutex_unlock(&j->services_lock);
    return differs;
}

bool elixir_has_dependent(void *context, char peer[MESH_NAME_SIZE])
{
    struct junction *j = context;
    pthread_mutex_lock(&j->services_lock);
    elixir_poll(j); /* update now, without waiting for the next tick */
    const char *name = j->elixir != NULL ? elixir_find_dependent(j->elixir) : NULL;
    if (name != NULL)
        bytes_to_text(peer, mesh_str(name));
    pthread_mutex_unlock(&j->services_lock);
    return name != NULL || incoming_find_caller(j, peer);
}

void elixir_read_stats(struct junction *j, mesh_cluster_stats *stats)
{
    pthread_mutex_lock(&j->services_lock);
    if (j->elixir != NULL) {
        const struct elixir_counts *counts = elixir_count(j->elixir);
        stats->unheeded = counts->failed;
        stats->retold = counts->corrections;
        stats->differing_views = counts->differing;
    }
    pthread_mutex_unlock(&j->services_lock);
}

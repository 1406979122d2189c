/* The function table of mesh_admin, and the functions that reply immediately. */
#include "node/admin/functions.h"

#include <mesh/version.h>
#include <stdlib.h>
#include <string.h>

#include "actor/inspect/reports.h"
#include "actor/runtime/metrics/stats.h"
#include "base/placement/ring.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/os/os_usage.h"
#include "node/admin/arguments.h"
#include "node/admin/jobs.h"
#include "node/admin/view.h"
#include "node/assembly/node.h"
#include "node/core/capabilities.h"
#include "node/core/membership.h"
#include "node/core/membership_view.h"
#include "store/store.h"

/* ---- info -------------------------------------------------------------------------------------------------------- */

/* Appends a list of names to `out`, and frees it. rc is the result of the function that has made the list. */
static int functions_put_names(mesh_buf *out, int rc, mesh_names *names)
{
    LOCAL_ITEMS(items);
    for (size_t i = 0; rc == MESH_OK && i < names->count; i++)
        ITEMS_ADD(&items, "~s", names->name[i]);
    free(names);
    return rc ? rc : items_finish(&items, out);
}

int functions_put_own_capabilities(mesh_buf *out, struct mesh_node *node)
{
    mesh_names *names = NULL;
    int rc = capabilities_names(&node->capabilities, &names);
    return functions_put_names(out, rc, names);
}

static int functions_put_links(mesh_buf *out, struct mesh_node *node)
{
    size_t count = 0;
    struct membership_link *links = node->membership != NULL ? membership_links(node->membership, &count) : NULL;
    LOCAL_ITEMS(items);
    for (size_t i = 0; i < count; i++)
        ITEMS_ADD(&items, "%{name: ~s, creation: ~u, kind: ~a}", links[i].node, links[i].creation,
                  links[i].kind == CLUSTER_C ? "c" : "beam"); /* the membership has no hidden nodes */
    free(links);
    return items_finish(&items, out);
}

/* Writes the peers whose links have a trait (no TLS, or the old cookie), or nil if the node does not allow such
 * links. */
static int functions_put_peers_with(mesh_buf *out, const struct mesh_node *node, enum transport_trait trait)
{
    const struct transport *t = &node->transport;
    mesh_names *names = NULL;
    int rc =
        t->ops != NULL && t->ops->list_peers != NULL ? t->ops->list_peers(t->context, trait, &names) : MESH_ENOMATCH;
    if (rc == MESH_ENOMATCH)
        return mesh_put_atom(out, mesh_str("nil"));
    return functions_put_names(out, rc, names);
}

static enum spawn_outcome functions_info(struct functions *f, mesh_term args, mesh_buf *result)
{
    struct runtime *rt = &f->node->runtime;
    const struct membership_stats stats = view_stats(f->node);
    (void)args;
    LOCAL_BUF(own);
    LOCAL_BUF(links);
    LOCAL_BUF(plain);
    LOCAL_BUF(old_cookie);
    const bool refused = f->node->membership != NULL && membership_read_refusal(f->node->membership).peers > 0;
    int rc = functions_put_own_capabilities(&own, f->node);
    rc = rc ? rc : functions_put_links(&links, f->node);
    rc = rc ? rc : functions_put_peers_with(&plain, f->node, TRANSPORT_PLAIN);
    rc = rc ? rc : functions_put_peers_with(&old_cookie, f->node, TRANSPORT_OLD_COOKIE);
    rc =
        rc ? rc
           : mesh_build(
                 result,
                 "%{name: ~s, creation: ~u, version: ~s, uptime_ms: ~u, workers: ~u, processes: ~u, "
                 "draining: ~o, drained: ~o, refused: ~o, capabilities: ~t, links: ~t, plain: ~t, old_cookie: ~t}",
                 (const char *)rt->name, rt->creation, MESH_VERSION_STRING, (clock_now_ns() - rt->started_ns) / 1000000,
                 rt->worker_count, clients_count_user_processes(rt), stats.draining, stats.drained, refused,
                 mesh_buf_term(&own), mesh_buf_term(&links), mesh_buf_term(&plain), mesh_buf_term(&old_cookie));
    return outcome_of(rc, result);
}

/* ---- capabilities ------------------------------------------------------------------------------------------------ */

static bool functions_view_differs(const struct mesh_node *node, const char *capability)
{
    const struct transport *t = &node->transport;
    return t->ops != NULL && t->ops->view_differs != NULL && t->ops->view_differs(t->context, capability);
}

static enum spawn_outcome functions_capabilities(struct functions *f, mesh_term args, mesh_buf *result)
{
    mesh_names *names = NULL;
    struct cluster_view s;
    (void)args;
    LOCAL_ITEMS(items);
    int rc = view_names(f->node, &names);
    for (size_t i = 0; rc == MESH_OK && i < names->count; i++) {
        LOCAL_BUF(registrants);
        mesh_names *nodes = NULL;
        rc = view_registrants(f->node, names->name[i], &nodes);
        rc = functions_put_names(&registrants, rc, nodes);
        /* view_placement fails if the capability has been removed meanwhile. */
        if (rc == MESH_OK && view_placement(f->node, names->name[i], &s, NULL))
            ITEMS_ADD(&items,
                      "%{name: ~s, shards: ~u, strategy: ~a, nodes: ~u, held: ~u, disagree: ~o, registered_by: ~t, "
                      "view: ~u, differs: ~o}",
                      names->name[i], s.shards, ring_strategy_name(s.strategy), s.nodes, s.held, s.disagree,
                      mesh_buf_term(&registrants), s.digest >> 32, functions_view_differs(f->node, names->name[i]));
    }
    free(names);
    return outcome_of(rc ? rc : items_finish(&items, result), result);
}

/* ---- moves ------------------------------------------------------------------------------------------------------- */

int functions_put_optional(mesh_buf *out, const char *name)
{
    return name != NULL && name[0] != '\0' ? mesh_put_binary(out, mesh_str(name)) : mesh_put_nil(out);
}

static int functions_build_move(const struct membership_move *move, mesh_buf *out)
{
    LOCAL_BUF(from);
    LOCAL_BUF(to);
    int rc = functions_put_optional(&from, move->from);
    rc = rc ? rc : functions_put_optional(&to, move->to);
    return rc ? rc
              : mesh_build(out, "%{capability: ~s, from: ~t, to: ~t, shards: ~u}", move->capability,
                           mesh_buf_term(&from), mesh_buf_term(&to), move->shards);
}

static enum spawn_outcome functions_moves(struct functions *f, mesh_term args, mesh_buf *result)
{
    size_t count = 0;
    struct membership_move *all = f->node->membership != NULL ? membership_moves(f->node->membership, &count) : NULL;
    (void)args;
    LOCAL_ITEMS(moves);
    for (size_t i = 0; i < count; i++)
        items_add_built(&moves, functions_build_move(&all[i], &moves.one));
    free(all);
    return outcome_of(items_finish(&moves, result), result);
}

/* ---- statistics -------------------------------------------------------------------------------------------------- */

static int functions_put_cluster(mesh_buf *out, struct mesh_node *node)
{
    const struct membership_stats s = view_stats(node);
    LOCAL_BUF(value);
    int rc = mesh_put_atom(out, mesh_str("cluster"));
    rc = rc ? rc
            : mesh_build(&value,
                         "%{links: ~u, held: ~u, claiming: ~u, leaving: ~u, requests: ~u, parked: ~u, sent: ~u, "
                         "served: ~u, moved: ~u, lost: ~u, dropped: ~u, conflicts: ~u, malformed: ~u, forced: ~u}",
                         s.links, s.cluster.held, s.cluster.claiming, s.cluster.releasing, s.requests, s.parked, s.sent,
                         s.served, s.moved, s.lost, s.dropped, s.conflicts, s.malformed, s.cluster.claims_forced);
    return rc ? rc : mesh_put_term(out, mesh_buf_term(&value));
}

/* Appends a latency histogram as [{Ns, Count}], with the midpoint of each nonempty bucket. */
static int functions_put_times(mesh_buf *out, const char *key, const struct histogram_snapshot *times)
{
    LOCAL_ITEMS(buckets);
    for (size_t i = 0; i < HISTOGRAM_BUCKETS; i++)
        if (times->counts[i] > 0)
            ITEMS_ADD(&buckets, "{~u, ~u}", (histogram_floor_ns(i) + histogram_floor_ns(i + 1)) / 2, times->counts[i]);
    const int rc = mesh_put_atom(out, mesh_str(key));
    return rc ? rc : items_finish(&buckets, out);
}

/* Builds the store's health, or nil without a store. */
static int functions_build_store(mesh_buf *out, struct mesh_node *node)
{
    struct store_health health;
    if (node->durable.store == NULL)
        return mesh_put_nil(out);
    state_read_health(&node->runtime, node->durable.store, &health);
    return mesh_build(out,
                      "%{waiting: ~u, saved: ~u, failing_since_ms: ~u, why: ~s, oldest_unsaved_ms: ~u, "
                      "oldest_load_ms: ~u}",
                      health.waiting, health.saved, health.failing_since_ms, (const char *)health.why.text,
                      health.oldest_unsaved_ms, health.oldest_load_ms);
}

static int functions_put_health(mesh_buf *out, struct mesh_node *node)
{
    const struct membership_stats s = view_stats(node);
    LOCAL_BUF(store);
    LOCAL_BUF(health);
    int rc = functions_build_store(&store, node);
    rc = rc ? rc
            : mesh_build(&health, "%{uptime_ms: ~u, memory_bytes: ~u, draining: ~o, drained: ~o, store: ~t}",
                         (clock_now_ns() - node->runtime.started_ns) / 1000000, os_resident_bytes(), s.draining,
                         s.drained, mesh_buf_term(&store));
    rc = rc ? rc : mesh_put_atom(out, mesh_str("health"));
    return rc ? rc : mesh_put_term(out, mesh_buf_term(&health));
}

enum { FUNCTIONS_NODE_FIELDS = 5 };

static int functions_put_node_fields(mesh_buf *out, struct mesh_node *node)
{
    struct stats_histograms *times = stats_read_histograms(&node->runtime);
    uint64_t errors = 0;
    int rc = module_stats_total_errors(&node->runtime, &errors);
    rc = rc ? rc : mesh_put_atom(out, mesh_str("errors"));
    rc = rc ? rc : mesh_put_uint(out, errors);
    rc = rc ? rc : functions_put_cluster(out, node);
    rc = rc ? rc : functions_put_times(out, "call_times", &times->calls);
    rc = rc ? rc : functions_put_times(out, "handler_times", &times->handlers);
    free(times);
    return rc ? rc : functions_put_health(out, node);
}

/* Writes statistics as a map. If `node` is NULL, the node-wide fields are omitted. */
static int functions_put_stats(mesh_buf *result, const mesh_stats *stats, struct mesh_node *node)
{
    int rc = mesh_put_map(result, STAT_DEFS_COUNT + (node != NULL ? FUNCTIONS_NODE_FIELDS : 0));
    for (size_t i = 0; i < STAT_DEFS_COUNT && rc == MESH_OK; i++) {
        rc = mesh_put_atom(result, mesh_str(stat_defs[i].key));
        rc = rc ? rc : mesh_put_uint(result, stat_value(stats, &stat_defs[i]));
    }
    return rc == MESH_OK && node != NULL ? functions_put_node_fields(result, node) : rc;
}

static enum spawn_outcome functions_stats_all(struct functions *f, mesh_term args, mesh_buf *result)
{
    mesh_stats stats;
    (void)args;
    int rc = node_read_stats(f->node, NULL, NULL, &stats);
    return outcome_of(rc ? rc : functions_put_stats(result, &stats, f->node), result);
}

static enum spawn_outcome functions_stats_of(struct functions *f, mesh_term args, mesh_buf *result)
{
    struct name_argument name;
    mesh_stats stats;
    if (!arguments_name(args, &name))
        return outcome_badarg(result);
    int rc = stats_read(&f->node->runtime, name.text, NULL, &stats);
    if (rc != MESH_OK)
        return outcome_failed(rc, NULL, result);
    return outcome_of(functions_put_stats(result, &stats, NULL), result);
}

static enum spawn_outcome functions_progress(struct functions *f, mesh_term args, mesh_buf *result)
{
    const struct membership_stats s = view_stats(f->node);
    (void)args;
    return OUTCOME_BUILD(result, "%{held: ~u, claiming: ~u, leaving: ~u, draining: ~o, drained: ~o}", s.cluster.held,
                         s.cluster.claiming, s.cluster.releasing, s.draining, s.drained);
}

static enum spawn_outcome functions_undrain(struct functions *f, mesh_term args, mesh_buf *result)
{
    (void)args;
    const bool was_draining = view_stats(f->node).draining;
    const int rc = membership_undrain(f->node->membership);
    if (rc != MESH_OK)
        return outcome_failed(rc, NULL, result);
    if (was_draining)
        log_text(&f->node->runtime.log, MESH_LOG_INFO, "drain cancelled by operator");
    return OUTCOME_BUILD(result, ":ok");
}

/* ---- the table --------------------------------------------------------------------------------------------------- */

static const struct functions_row {
    const char *name;
    uint32_t arity;
    admin_fn *run;
    unsigned flags; /* bits of enum admin_flag */
} functions_all[] = {
    {"info", 0, functions_info, ADMIN_QUICK},
    {"capabilities", 0, functions_capabilities, ADMIN_BLOCKS},
    {"ring", 1, admin_ring, ADMIN_BLOCKS},
    {"leave", 2, admin_leave, ADMIN_BLOCKS},
    {"call", 6, admin_send_call, ADMIN_IN_TASK | ADMIN_NEEDS_CLUSTER},
    {"call", 7, admin_send_call, ADMIN_IN_TASK | ADMIN_NEEDS_CLUSTER},
    {"cast", 5, admin_send_cast, ADMIN_IN_TASK | ADMIN_NEEDS_CLUSTER},
    {"stats", 0, functions_stats_all, ADMIN_QUICK},
    {"stats", 1, functions_stats_of, ADMIN_QUICK},
    {"waits", 0, admin_waits, ADMIN_BLOCKS},
    {"busy", 0, admin_busy, ADMIN_BLOCKS},
    {"moves", 0, functions_moves, ADMIN_QUICK},
    {"drain", 1, admin_drain, ADMIN_BLOCKS | ADMIN_NEEDS_CLUSTER},
    {"drain", 2, admin_drain, ADMIN_BLOCKS | ADMIN_NEEDS_CLUSTER},
    {"undrain", 0, functions_undrain, ADMIN_QUICK | ADMIN_NEEDS_CLUSTER},
    {"progress", 0, functions_progress, ADMIN_QUICK},
    {"backup", 1, admin_backup, ADMIN_USES_STORE},
    {"show", 3, admin_show, ADMIN_USES_STORE | ADMIN_OFFLINE},
    {"table", 7, admin_table, ADMIN_USES_STORE | ADMIN_OFFLINE},
    {"largest_tables", 0, admin_largest_tables, ADMIN_BLOCKS | ADMIN_OFFLINE},
    {"forget", 4, admin_forget, ADMIN_USES_STORE | ADMIN_OFFLINE},
    {"ids", 3, admin_ids, ADMIN_USES_STORE | ADMIN_OFFLINE},
    {"tagged", 1, admin_tagged, ADMIN_USES_STORE | ADMIN_OFFLINE},
    {"activate", 4, admin_activate, ADMIN_USES_STORE},
    {"store", 0, admin_store, ADMIN_BLOCKS | ADMIN_OFFLINE},
    {"store", 2, admin_store, ADMIN_BLOCKS | ADMIN_OFFLINE},
    {"letters", 2, admin_letters, ADMIN_USES_STORE | ADMIN_OFFLINE},
    {"letter_counts", 0, admin_letter_counts, ADMIN_USES_STORE},
    {"edit", 6, admin_edit, ADMIN_USES_STORE | ADMIN_OFFLINE},
    {"saved", 3, admin_saved, ADMIN_USES_STORE | ADMIN_OFFLINE},
    {"accept", 2, admin_accept, ADMIN_USES_STORE | ADMIN_OFFLINE},
    {"purge", 4, admin_purge, ADMIN_USES_STORE | ADMIN_OFFLINE},
    {"health", 0, admin_health, ADMIN_BLOCKS},
    {"vitals", 0, admin_vitals, ADMIN_BLOCKS},
    {"ask", 4, admin_ask, ADMIN_BLOCKS | ADMIN_NEEDS_CLUSTER},
    {"history", 1, admin_history, ADMIN_BLOCKS},
    {"log", 1, admin_log, ADMIN_BLOCKS},
    {"crashing", 0, admin_crashing, ADMIN_BLOCKS},
    {"crashes", 0, admin_crashes, ADMIN_BLOCKS},
    {"hot_ids", 0, admin_hot_ids, ADMIN_BLOCKS},
    {"modules", 0, admin_modules, ADMIN_BLOCKS},
    {"builds", 0, admin_builds, ADMIN_BLOCKS},
    {"reload", 2, admin_reload, ADMIN_BLOCKS},
    {"reload", 3, admin_reload, ADMIN_BLOCKS},
    {"reload_status", 0, admin_reload_status, ADMIN_BLOCKS},
    {"describe", 0, admin_describe, ADMIN_BLOCKS},
    {"quarantined", 0, admin_quarantined, ADMIN_BLOCKS | ADMIN_OFFLINE},
    {"lift", 3, admin_lift, ADMIN_USES_STORE | ADMIN_OFFLINE},
    {"find", 1, admin_find, ADMIN_BLOCKS},
    {"running", 3, admin_running, ADMIN_BLOCKS},
    {"largest", 1, admin_largest, ADMIN_BLOCKS},
    {"look", 3, admin_look, ADMIN_BLOCKS},
    {"stop", 3, admin_stop, ADMIN_BLOCKS},
    {"sleep", 3, admin_sleep, ADMIN_BLOCKS},
};

enum { FUNCTIONS_COUNT = sizeof functions_all / sizeof functions_all[0] };

/* The context that the OTP services pass to functions_dispatch for one row of the table. */
struct functions_binding {
    struct functions *f;
    const struct functions_row *row;
};

static enum spawn_outcome functions_dispatch(void *context, const struct spawn_call *call, mesh_buf *result)
{
    const struct functions_binding *b = context;
    return (b->row->flags & ADMIN_QUICK) != 0 ? b->row->run(b->f, call->args, result)
                                              : job_start(b->f, call, b->row->flags, b->row->run, result);
}

/* Completes a deferred call to an unlocked function. */
static void functions_on_answer(struct spawn_requester *requester, uint64_t token, enum spawn_outcome outcome,
                                mesh_bytes head, mesh_term result)
{
    const struct functions *f = (const struct functions *)requester;
    LOCAL_BUF(whole);
    int rc = mesh_buf_append(&whole, head.data, head.len);
    rc = rc ? rc : mesh_buf_append(&whole, result.data, result.len);
    if (rc != MESH_OK)
        outcome = outcome_of(rc, &whole);
    f->answer(f->context, token, outcome, mesh_buf_term(&whole));
}

struct functions *functions_create(struct mesh_node *node, functions_answer_fn answer, void *context)
{
    struct functions *f = must_calloc(1, sizeof *f);
    f->node = node;
    f->store = node->durable.store;
    f->requester = (struct spawn_requester){.answer = functions_on_answer, .max_calls = SPAWN_PER_PEER_MAX};
    f->answer = answer;
    f->context = context;
    f->table = must_calloc(FUNCTIONS_COUNT, sizeof *f->table);
    f->bindings = must_calloc(FUNCTIONS_COUNT, sizeof *f->bindings);
    for (size_t i = 0; i < FUNCTIONS_COUNT; i++) {
        const struct functions_row *row = &functions_all[i];
        f->bindings[i] = (struct functions_binding){f, row};
        f->table[i] = (struct spawn_function){"mesh_admin", row->name, row->arity, functions_dispatch, &f->bindings[i]};
    }
    return f;
}

static bool functions_is_awaited(struct spawn_requester *requester, uint64_t token)
{
    const struct functions *f = (const struct functions *)requester;
    return f->is_awaited(f->context, token);
}

void functions_set_cluster(struct functions *f, functions_cluster_fn read, functions_awaited_fn is_awaited)
{
    f->requester.is_awaited = functions_is_awaited;
    f->is_awaited = is_awaited;
    f->read_cluster = read;
}

const struct spawn_function *functions_table(const struct functions *f, size_t *count)
{
    *count = FUNCTIONS_COUNT;
    return f->table;
}

void functions_destroy(struct functions *f)
{
    if (f == NULL)
        return;
    free(f->bindings);
    free(f->table);
    free(f);
}

/* ---- without a cluster ------------------------------------------------------------------------------------------- */

const char *functions_name(const struct functions *f)
{
    return f->node != NULL ? f->node->runtime.name : store_name(f->store);
}

/* Runs a function on the calling thread. */
static int functions_call(struct functions *f, const char *function, mesh_term args, mesh_buf *result)
{
    const struct item_cursor list = items_of(args);
    if (list.rc != MESH_OK)
        return MESH_EBADTERM;
    for (const struct functions_row *row = functions_all; row < functions_all + FUNCTIONS_COUNT; row++) {
        const bool available =
            f->node != NULL ? !(row->flags & ADMIN_NEEDS_CLUSTER) : (row->flags & ADMIN_OFFLINE) != 0;
        if (available && row->arity == list.left && strcmp(row->name, function) == 0)
            return row->run(f, args, result) == SPAWN_RETURN ? MESH_OK : MESH_ECRASHED;
    }
    return MESH_EINVAL;
}

int functions_call_standalone(struct mesh_node *node, const char *function, mesh_term args, mesh_buf *result)
{
    return functions_call(&(struct functions){.node = node, .store = node->durable.store}, function, args, result);
}

int functions_call_offline(const mesh_store *store, const char *function, mesh_term args, mesh_buf *result)
{
    return functions_call(&(struct functions){.store = store_of(store)}, function, args, result);
}

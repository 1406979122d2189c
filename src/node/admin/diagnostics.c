/* The mesh_admin functions health, vitals, history, log and crashing, which report a node's condition and its recent
 * statistics, log lines and crashes; and ask, by which a tool reaches the node's peers. */
#include "actor/runtime/actor.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/term/nil.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/log/log_tail.h"
#include "node/admin/jobs.h"
#include "node/assembly/node.h"
#include "node/assembly/stats_history.h"
#include "node/assembly/vitals.h"

/* ---- health ---- */

enum spawn_outcome admin_health(struct functions *f, mesh_term args, mesh_buf *result)
{
    mesh_reason why = {.text = ""};
    mesh_cluster_stats s = {.size = sizeof s};
    (void)args;
    const enum mesh_health_state state = health_decide(f->node, &why);
    if (f->read_cluster != NULL)
        f->read_cluster(f->context, &s);
    return OUTCOME_BUILD(result,
                         "%{state: ~a, why: ~s, now_ms: ~u, certificate_expires_ms: ~u, chain_expires_ms: ~u, "
                         "ca_expires_ms: ~u, tls_files_refused: ~u, plain_allowed: ~u, plain_links: ~u, "
                         "old_cookie_links: ~u}",
                         health_name(state), (const char *)why.text, clock_wall_ms(), s.certificate_expires_ms,
                         s.chain_expires_ms, s.ca_expires_ms, s.tls_files_refused, s.plain_allowed, s.plain_links,
                         s.old_cookie_links);
}

/* ---- vitals and history ---- */

enum spawn_outcome admin_vitals(struct functions *f, mesh_term args, mesh_buf *result)
{
    (void)args;
    return outcome_of(vitals_build(f->node->vitals, clock_now_ns(), result), result);
}

enum spawn_outcome admin_history(struct functions *f, mesh_term args, mesh_buf *result)
{
    uint32_t seconds;
    if (mesh_match(args, "[~u]", &seconds) != MESH_OK || seconds == 0 ||
        seconds > STATS_HISTORY_SAMPLES * STATS_HISTORY_EVERY_MS / 1000)
        return outcome_badarg(result);
    stats_history_tick(f->node->history, clock_now_ns()); /* a standalone node has no periodic tick */
    vitals_tick(f->node->vitals, clock_now_ns());
    return outcome_of(stats_history_put(f->node->history, seconds, result), result);
}

/* ---- log ---- */

static void diagnostics_add_line(void *context, const struct log_tail_line *line)
{
    static const char *const levels[] = {
        [MESH_LOG_ERROR] = "error", [MESH_LOG_WARN] = "warn", [MESH_LOG_INFO] = "info", [MESH_LOG_DEBUG] = "debug"};
    struct item_list *lines = context;
    ITEMS_ADD(lines, "%{number: ~u, at_ms: ~u, level: ~a, message: ~b, fields: ~b}", line->number, line->wall_ms,
              levels[line->level], line->message, line->fields);
}

enum spawn_outcome admin_log(struct functions *f, mesh_term args, mesh_buf *result)
{
    uint32_t seconds;
    if (mesh_match(args, "[~u]", &seconds) != MESH_OK)
        return outcome_badarg(result);
    const uint64_t now_ms = clock_wall_ms(), span_ms = (uint64_t)seconds * 1000;
    LOCAL_ITEMS(lines);
    log_tail_each(f->node->runtime.log.tail, seconds > 0 && span_ms < now_ms ? now_ms - span_ms : 0,
                  diagnostics_add_line, &lines);
    return outcome_of(items_finish(&lines, result), result);
}

/* ---- crashing ---- */

enum spawn_outcome admin_crashing(struct functions *f, mesh_term args, mesh_buf *result)
{
    struct runtime *rt = &f->node->runtime;
    const uint64_t now_ns = clock_now_ns();
    struct backoff_culprit culprit;
    char id[MESH_ID_MAX];
    (void)args;
    LOCAL_ITEMS(crashes);
    for (size_t i = 0; backoff_culprit_at(&rt->backoff, i, &culprit, id); i++) {
        const struct class *class = runtime_class_at(rt, culprit.class_index);
        if (class == NULL)
            continue;
        const mesh_bytes name = {id, culprit.id_len};
        const uint64_t ago_ms = now_ns > culprit.last_ns ? (now_ns - culprit.last_ns) / 1000000 : 0;
        ITEMS_ADD(&crashes, "%{capability: ~s, module: ~s, id: ~b, crashes: ~u, ago_ms: ~u, backs_off: ~o}",
                  (const char *)class->capability->name, class->module->ops.name, name, culprit.crashes, ago_ms,
                  backoff_refuses(&rt->backoff, culprit.class_index, name, now_ns));
    }
    return outcome_of(items_finish(&crashes, result), result);
}

/* ---- ask ---- */

enum spawn_outcome admin_ask(struct functions *f, mesh_term args, mesh_buf *result)
{
    const struct transport *t = &f->node->transport;
    char peer[MESH_NAME_SIZE], function[MESH_NAME_SIZE];
    mesh_bytes peer_name, function_name;
    mesh_term peer_args;
    uint32_t timeout_ms;
    if (mesh_match(args, "[~b, ~b, ~t, ~u]", &peer_name, &function_name, &peer_args, &timeout_ms) != MESH_OK ||
        peer_name.len >= sizeof peer || function_name.len >= sizeof function || timeout_ms == 0)
        return outcome_badarg(result);
    bytes_to_text(peer, peer_name);
    bytes_to_text(function, function_name);
    LOCAL_BUF(value);
    const int rc =
        t->ops->ask != NULL ? t->ops->ask(t->context, peer, function, peer_args, timeout_ms, &value) : MESH_ENOPROCESS;
    if (rc == MESH_ENOPROCESS)
        return OUTCOME_BUILD(result, ":unlinked");
    return OUTCOME_BUILD(result, "{~i, ~t}", rc, value.len > 0 ? mesh_buf_term(&value) : term_nil());
}

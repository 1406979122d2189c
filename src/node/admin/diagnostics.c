/* The mesh_admin functions that report a node's condition and its recent statistics, log lines and crashes, and that
 * attribute its load and failures to ids, modules and builds; and ask, by which a tool gets such reports of the node's
 * peers. They run as jobs on helper threads. */
#include <stdlib.h>

#include <mesh/version.h>

#include "actor/inspect/hot_ids.h"
#include "actor/inspect/reports.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/crash/crash_groups.h"
#include "actor/runtime/modules.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/term/nil.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/log/log_tail.h"
#include "node/admin/jobs.h"
#include "node/assembly/health.h"
#include "node/assembly/stats_history.h"
#include "node/assembly/vitals.h"

/* ---- Condition and statistics ---- */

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

/* ---- Recent log lines and crashes ---- */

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
        const uint64_t ago_ms = duration_ms_between(culprit.last_ns, now_ns);
        ITEMS_ADD(&crashes, "%{capability: ~s, module: ~s, id: ~b, crashes: ~u, ago_ms: ~u, backs_off: ~o}",
                  (const char *)class->capability->name, class->module->ops.name, name, culprit.crashes, ago_ms,
                  backoff_refuses(&rt->backoff, culprit.class_index, name, now_ns));
    }
    return outcome_of(items_finish(&crashes, result), result);
}

/* ---- Reports of peers ---- */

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

/* ---- Load by process ---- */

static int diagnostics_compare_waits(const void *a, const void *b)
{
    uint64_t x = ((const mesh_wait *)a)->since_ms, y = ((const mesh_wait *)b)->since_ms;
    return (x < y) - (x > y);
}

static int diagnostics_build_wait(mesh_buf *out, const mesh_wait *w)
{
    LOCAL_BUF(capability);
    LOCAL_BUF(module);
    LOCAL_BUF(on_capability);
    LOCAL_BUF(on_module);
    int rc = functions_put_optional(&capability, waiting_capability_of(w->module));
    rc = rc ? rc : functions_put_optional(&module, w->module);
    rc = rc ? rc : functions_put_optional(&on_capability, waiting_capability_of(w->on_module));
    rc = rc ? rc : functions_put_optional(&on_module, w->on_module);
    return rc ? rc
              : mesh_build(out,
                           "%{capability: ~t, module: ~t, id: ~b, on: ~a, on_capability: ~t, on_module: ~t, on_id: ~b, "
                           "since_ms: ~u}",
                           mesh_buf_term(&capability), mesh_buf_term(&module), w->id, w->on,
                           mesh_buf_term(&on_capability), mesh_buf_term(&on_module), w->on_id, w->since_ms);
}

enum spawn_outcome admin_waits(struct functions *f, mesh_term args, mesh_buf *result)
{
    mesh_waits *waits;
    mesh_term list;
    (void)args;
    int rc = waiting_list(&f->node->runtime, &waits);
    if (rc != MESH_OK)
        return outcome_failed(rc, NULL, result);
    if (waits->count > 1)
        qsort(waits->wait, waits->count, sizeof *waits->wait, diagnostics_compare_waits);
    LOCAL_ITEMS(items);
    for (size_t i = 0; i < waits->count && i < FUNCTIONS_WAITS_MAX; i++)
        items_add_built(&items, diagnostics_build_wait(&items.one, &waits->wait[i]));
    rc = items_list(&items, &list);
    rc = rc ? rc : mesh_build(result, "%{count: ~u, waits: ~t}", waits->count, list);
    free(waits);
    return outcome_of(rc, result);
}

static int diagnostics_build_busy(mesh_buf *out, const mesh_busy_process *p)
{
    LOCAL_BUF(capability);
    LOCAL_BUF(module);
    int rc = functions_put_optional(&capability, p->capability);
    rc = rc ? rc : functions_put_optional(&module, p->module);
    return rc ? rc
              : mesh_build(out,
                           "%{capability: ~t, module: ~t, id: ~b, core_permille: ~u, mailbox: ~u, max_mailbox: ~u, "
                           "handler_ms: ~u, stuck: ~o}",
                           mesh_buf_term(&capability), mesh_buf_term(&module), p->id, p->core_permille, p->mailbox,
                           p->max_mailbox, p->handler_ms, p->stuck);
}

enum spawn_outcome admin_busy(struct functions *f, mesh_term args, mesh_buf *result)
{
    mesh_busy_processes *busy;
    (void)args;
    int rc = busiest_list(&f->node->runtime, &busy);
    if (rc != MESH_OK)
        return outcome_failed(rc, NULL, result);
    LOCAL_ITEMS(items);
    for (size_t i = 0; i < busy->count; i++)
        items_add_built(&items, diagnostics_build_busy(&items.one, &busy->process[i]));
    free(busy);
    return outcome_of(items_finish(&items, result), result);
}

static int diagnostics_put_ids(struct runtime *rt, const struct hot_id_list *list, mesh_buf *out)
{
    char space[MESH_ID_MAX];
    LOCAL_ITEMS(items);
    for (const struct hot_id *hot = list->at; hot < list->at + list->count; hot++) {
        const struct class *class = hot->newest.class;
        const mesh_bytes id = hot_id_text(rt, hot, space);
        const bool truncated = id.len < hot->newest.id_len;
        ITEMS_ADD(&items, "%{capability: ~b, module: ~b, id: ~b, truncated: ~o, messages: ~u, mean_ns: ~u, max_ns: ~u}",
                  class->capability_name, class->module_name, id, truncated, hot->messages, hot->mean_ns, hot->max_ns);
    }
    return items_finish(&items, out);
}

enum spawn_outcome admin_hot_ids(struct functions *f, mesh_term args, mesh_buf *result)
{
    struct runtime *rt = &f->node->runtime;
    struct hot_ids hot;
    (void)args;
    LOCAL_BUF(most_called);
    LOCAL_BUF(slowest);
    int rc = hot_ids_read(rt, &hot);
    rc = rc ? rc : diagnostics_put_ids(rt, &hot.most_called, &most_called);
    rc = rc ? rc : diagnostics_put_ids(rt, &hot.slowest, &slowest);
    rc = rc ? rc
            : mesh_build(result, "%{window_ms: ~u, messages: ~u, most_called: ~t, slowest: ~t}",
                         HANDLER_SAMPLES_WINDOW_NS / 1000000, hot.messages, mesh_buf_term(&most_called),
                         mesh_buf_term(&slowest));
    return outcome_of(rc, result);
}

/* ---- Load and failures by module ---- */

static int diagnostics_put_errors(const mesh_module_stats *s, mesh_buf *out)
{
    LOCAL_ITEMS(items);
    for (int error = 1; error < MESH_ERROR_SLOTS; error++)
        if (s->errors[error] > 0)
            ITEMS_ADD(&items, "{~a, ~u}", mesh_error_name(error), s->errors[error]);
    return items_finish(&items, out);
}

/* Appends a histogram as [{BelowNs, Count}]. The last bucket has no upper bound, so it gets the next bound of the
 * series. */
static int diagnostics_put_times(const mesh_times *times, mesh_buf *out)
{
    uint64_t below = 0;
    LOCAL_ITEMS(items);
    for (unsigned i = 0; i <= MESH_TIMES_BOUNDS; i++) {
        const uint64_t under = i < MESH_TIMES_BOUNDS ? times->under[i] : times->count;
        if (under > below)
            ITEMS_ADD(&items, "{~u, ~u}", mesh_times_bound_ns(i), under - below);
        below = under;
    }
    return items_finish(&items, out);
}

static int diagnostics_build_module(const mesh_module_stats *s, mesh_buf *out)
{
    LOCAL_BUF(errors);
    LOCAL_BUF(times);
    int rc = diagnostics_put_errors(s, &errors);
    rc = rc ? rc : diagnostics_put_times(&s->handlers, &times);
    return rc ? rc
              : mesh_build(out,
                           "%{capability: ~s, module: ~s, calls: ~u, casts: ~u, infos: ~u, crashes: ~u, dropped: ~u, "
                           "failed_attempts: ~u, errors: ~t, handler_ns: ~u, handler_times: ~t}",
                           s->capability != NULL ? s->capability : "", s->module != NULL ? s->module : "", s->calls,
                           s->casts, s->infos, s->crashes, s->dropped, s->failed_attempts, mesh_buf_term(&errors),
                           s->handlers.sum_ns, mesh_buf_term(&times));
}

static uint64_t diagnostics_events_of(const mesh_module_stats *s)
{
    uint64_t events = s->handlers.count;
    for (size_t i = 0; i < MESH_ERROR_SLOTS; i++)
        events += s->errors[i];
    return events;
}

static int diagnostics_compare_events(const void *a, const void *b)
{
    const uint64_t x = diagnostics_events_of(a), y = diagnostics_events_of(b);
    return (x < y) - (x > y);
}

enum spawn_outcome admin_modules(struct functions *f, mesh_term args, mesh_buf *result)
{
    mesh_module_stats_list *all;
    mesh_term list;
    (void)args;
    int rc = module_stats_list(&f->node->runtime, &all);
    if (rc != MESH_OK)
        return outcome_of(rc, result);
    qsort(all->entry, all->count, sizeof *all->entry, diagnostics_compare_events);
    LOCAL_ITEMS(items);
    for (size_t i = 0; i < all->count && i < FUNCTIONS_MODULES_MAX; i++)
        items_add_built(&items, diagnostics_build_module(&all->entry[i], &items.one));
    rc = items_list(&items, &list);
    rc = rc ? rc : mesh_build(result, "%{count: ~u, modules: ~t}", (uint64_t)all->count, list);
    free(all);
    return outcome_of(rc, result);
}

/* ---- Crash groups and builds ---- */

static void diagnostics_add_crashes(void *context, const struct crash_group *g)
{
    struct item_list *items = context;
    ITEMS_ADD(items, "%{module: ~b, pattern: ~s, crashes: ~u, capability: ~b, id: ~b, reason: ~s, ago_ms: ~u}",
              g->class->module_name, (const char *)g->pattern, g->crashes, g->class->capability_name, g->id,
              (const char *)g->reason, duration_ms_between(g->last_ns, clock_now_ns()));
}

enum spawn_outcome admin_crashes(struct functions *f, mesh_term args, mesh_buf *result)
{
    (void)args;
    LOCAL_ITEMS(items);
    crash_groups_each(f->node->runtime.crash_groups, diagnostics_add_crashes, &items);
    return outcome_of(items_finish(&items, result), result);
}

enum spawn_outcome admin_builds(struct functions *f, mesh_term args, mesh_buf *result)
{
    struct build own;
    mesh_term list;
    (void)args;
    LOCAL_ITEMS(items);
    for (const struct module *m = modules_newest(&f->node->runtime); m != NULL; m = m->next) {
        const struct build *build = &module_serving(m)->build;
        ITEMS_ADD(&items, "%{name: ~s, build: ~s, file: ~s}", m->ops.name, (const char *)build->id,
                  (const char *)build->file);
    }
    build_init(&own, (uintptr_t)admin_builds);
    int rc = items_list(&items, &list);
    rc = rc ? rc
            : mesh_build(result, "%{version: ~s, build: ~s, file: ~s, modules: ~t}", MESH_VERSION_STRING,
                         (const char *)own.id, (const char *)own.file, list);
    build_fini(&own);
    return outcome_of(rc, result);
}

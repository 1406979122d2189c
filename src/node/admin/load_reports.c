/* The mesh_admin functions waits, busy, hot_ids, modules, crashes and builds, which attribute a node's load and
 * failures to ids, modules and builds. They run as jobs on helper threads. */
#include <mesh/version.h>
#include <stdlib.h>

#include "actor/inspect/hot_ids.h"
#include "actor/inspect/reports.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/crash/crash_groups.h"
#include "actor/runtime/modules.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/clock.h"
#include "node/admin/jobs.h"

/* ---- waits ---- */

static int load_reports_compare_waits(const void *a, const void *b)
{
    uint64_t x = ((const mesh_wait *)a)->since_ms, y = ((const mesh_wait *)b)->since_ms;
    return (x < y) - (x > y);
}

static int load_reports_build_wait(mesh_buf *out, const mesh_wait *w)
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
        qsort(waits->wait, waits->count, sizeof *waits->wait, load_reports_compare_waits);
    LOCAL_ITEMS(items);
    for (size_t i = 0; i < waits->count && i < FUNCTIONS_WAITS_MAX; i++)
        items_add_built(&items, load_reports_build_wait(&items.one, &waits->wait[i]));
    rc = items_list(&items, &list);
    rc = rc ? rc : mesh_build(result, "%{count: ~u, waits: ~t}", waits->count, list);
    free(waits);
    return outcome_of(rc, result);
}

/* ---- busy ---- */

static int load_reports_build_busy(mesh_buf *out, const mesh_busy_process *p)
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
        items_add_built(&items, load_reports_build_busy(&items.one, &busy->process[i]));
    free(busy);
    return outcome_of(items_finish(&items, result), result);
}

/* ---- hot_ids ---- */

static int load_reports_put_ids(struct runtime *rt, const struct hot_id_list *list, mesh_buf *out)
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
    rc = rc ? rc : load_reports_put_ids(rt, &hot.most_called, &most_called);
    rc = rc ? rc : load_reports_put_ids(rt, &hot.slowest, &slowest);
    rc = rc ? rc
            : mesh_build(result, "%{window_ms: ~u, messages: ~u, most_called: ~t, slowest: ~t}",
                         HANDLER_SAMPLES_WINDOW_NS / 1000000, hot.messages, mesh_buf_term(&most_called),
                         mesh_buf_term(&slowest));
    return outcome_of(rc, result);
}

/* ---- modules ---- */

static int load_reports_put_errors(const mesh_module_stats *s, mesh_buf *out)
{
    LOCAL_ITEMS(items);
    for (int error = 1; error < MESH_ERROR_SLOTS; error++)
        if (s->errors[error] > 0)
            ITEMS_ADD(&items, "{~a, ~u}", mesh_error_name(error), s->errors[error]);
    return items_finish(&items, out);
}

/* The last bucket has no bound, and gets the one that would follow. */
static int load_reports_put_times(const mesh_times *times, mesh_buf *out)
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

static int load_reports_build_module(const mesh_module_stats *s, mesh_buf *out)
{
    LOCAL_BUF(errors);
    LOCAL_BUF(times);
    int rc = load_reports_put_errors(s, &errors);
    rc = rc ? rc : load_reports_put_times(&s->handlers, &times);
    return rc ? rc
              : mesh_build(out,
                           "%{capability: ~s, module: ~s, calls: ~u, casts: ~u, infos: ~u, crashes: ~u, dropped: ~u, "
                           "failed_attempts: ~u, errors: ~t, handler_ns: ~u, handler_times: ~t}",
                           s->capability != NULL ? s->capability : "", s->module != NULL ? s->module : "", s->calls,
                           s->casts, s->infos, s->crashes, s->dropped, s->failed_attempts, mesh_buf_term(&errors),
                           s->handlers.sum_ns, mesh_buf_term(&times));
}

static uint64_t load_reports_events_of(const mesh_module_stats *s)
{
    uint64_t events = s->handlers.count;
    for (size_t i = 0; i < MESH_ERROR_SLOTS; i++)
        events += s->errors[i];
    return events;
}

static int load_reports_compare_events(const void *a, const void *b)
{
    const uint64_t x = load_reports_events_of(a), y = load_reports_events_of(b);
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
    qsort(all->entry, all->count, sizeof *all->entry, load_reports_compare_events);
    LOCAL_ITEMS(items);
    for (size_t i = 0; i < all->count && i < FUNCTIONS_MODULES_MAX; i++)
        items_add_built(&items, load_reports_build_module(&all->entry[i], &items.one));
    rc = items_list(&items, &list);
    rc = rc ? rc : mesh_build(result, "%{count: ~u, modules: ~t}", (uint64_t)all->count, list);
    free(all);
    return outcome_of(rc, result);
}

/* ---- crashes ---- */

static void load_reports_add_crashes(void *context, const struct crash_group *g)
{
    struct item_list *items = context;
    const uint64_t now_ns = clock_now_ns();
    ITEMS_ADD(items, "%{module: ~b, pattern: ~s, crashes: ~u, capability: ~b, id: ~b, reason: ~s, ago_ms: ~u}",
              g->class->module_name, (const char *)g->pattern, g->crashes, g->class->capability_name, g->id,
              (const char *)g->reason, now_ns > g->last_ns ? (now_ns - g->last_ns) / 1000000 : 0);
}

enum spawn_outcome admin_crashes(struct functions *f, mesh_term args, mesh_buf *result)
{
    (void)args;
    LOCAL_ITEMS(items);
    crash_groups_each(f->node->runtime.crash_groups, load_reports_add_crashes, &items);
    return outcome_of(items_finish(&items, result), result);
}

/* ---- builds ---- */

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

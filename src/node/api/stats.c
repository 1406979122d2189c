/* The functions of mesh/stats.h, mesh/health.h and mesh/admin.h that report on a node. They validate their arguments
 * and forward to the runtime, src/actor/inspect and src/node. */
#include <mesh/admin.h>
#include <mesh/health.h>
#include <mesh/stats.h>

#include <stdlib.h>
#include <string.h>

#include "actor/inspect/reports.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/scheduler/task.h"
#include "base/util/log/limits.h"
#include "node/admin/letters.h"
#include "node/admin/saved.h"
#include "node/api/check.h"
#include "node/assembly/health.h"
#include "node/assembly/node.h"
#include "node/assembly/vitals.h"

int mesh_stats_read(mesh_node *node, const char *capability, const char *module, mesh_stats *stats)
{
    if (!is_live(node) || stats == NULL || stats->size != sizeof *stats)
        return check_error(node);
    mesh_stats all = {.size = sizeof all};
    const int rc = node_read_stats(node, capability, module, &all);
    if (rc == MESH_OK)
        *stats = all;
    return rc;
}

int mesh_limit_read(mesh_node *node, size_t index, const char **name, uint64_t *reached)
{
    if (!is_live(node) || index >= LIMITS_COUNT || name == NULL || reached == NULL)
        return check_error(node);
    *name = limit_name((enum limit)index);
    *reached = limit_count(node->runtime.limits, (enum limit)index);
    return MESH_OK;
}

int mesh_discard_read(mesh_node *node, size_t index, mesh_discard *out)
{
    return is_live(node) && out != NULL && discard_read(&node->runtime, index, out) ? MESH_OK : check_error(node);
}

int mesh_times_read(mesh_node *node, const char *capability, const char *module, mesh_times *handlers,
                    mesh_times *calls)
{
    if (!is_live(node) || handlers == NULL || calls == NULL)
        return check_error(node);
    return stats_read_times(&node->runtime, capability, module, handlers, calls);
}

int mesh_module_stats_read(mesh_node *node, mesh_module_stats_list **list)
{
    if (!is_live(node) || list == NULL)
        return check_error(node);
    return module_stats_list(&node->runtime, list);
}

void mesh_module_stats_free(mesh_module_stats_list *list)
{
    free(list);
}

int mesh_letter_stats_read(mesh_node *node, mesh_letter_stats *stats)
{
    if (!is_live(node) || stats == NULL || stats->size != sizeof *stats)
        return check_error(node);
    if (node->durable.store == NULL)
        return MESH_ENOSTORE;
    letters_read_stats(node, stats);
    return MESH_OK;
}

int mesh_table_stats_read(mesh_node *node, mesh_table_stats *stats)
{
    if (!is_live(node) || stats == NULL || stats->size != sizeof *stats)
        return check_error(node);
    if (node->durable.store == NULL)
        return MESH_ENOSTORE;
    saved_tables_read_stats(node, stats);
    return MESH_OK;
}

int mesh_report_set(mesh_node *node, const char *name, mesh_term report)
{
    int rc = is_live(node) ? check_name(name) : check_error(node);
    rc = rc ? rc : check_term(report, MESH_REPORT_MAX_BYTES, NULL);
    return rc ? rc : vitals_set_report(node->vitals, name, report);
}

int mesh_health_read(mesh_node *node, mesh_health *health)
{
    if (!is_live(node) || health == NULL || health->size != sizeof *health)
        return check_error(node);
    health->why = (mesh_reason){""};
    health->state = health_decide(node, &health->why);
    return MESH_OK;
}

const char *mesh_health_name(enum mesh_health_state state)
{
    return health_name(state);
}

/* A query of all workers. It blocks, so a handler runs it on a helper thread. */
struct api_stats_query {
    mesh_node *node;
    mesh_waits **waits; /* exactly one of waits and busy is set */
    mesh_busy_processes **busy;
    int rc;
};

static void api_stats_run_query(void *arg)
{
    struct api_stats_query *q = arg;
    q->rc = q->waits != NULL ? waiting_list(&q->node->runtime, q->waits) : busiest_list(&q->node->runtime, q->busy);
}

static int api_stats_query_blocking(struct api_stats_query q)
{
    if (!is_live(q.node) || (q.waits == NULL && q.busy == NULL))
        return check_error(q.node);
    const int rc = task_blocking(&q.node->runtime, api_stats_run_query, &q);
    return rc == MESH_OK ? q.rc : rc;
}

int mesh_waiting(mesh_node *node, mesh_waits **waits)
{
    return api_stats_query_blocking((struct api_stats_query){.node = node, .waits = waits});
}

void mesh_waits_free(mesh_waits *waits)
{
    free(waits);
}

int mesh_busiest(mesh_node *node, mesh_busy_processes **busy)
{
    return api_stats_query_blocking((struct api_stats_query){.node = node, .busy = busy});
}

void mesh_busiest_free(mesh_busy_processes *busy)
{
    free(busy);
}

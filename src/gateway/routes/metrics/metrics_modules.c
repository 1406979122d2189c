/* The metrics of modules, with the labels capability and module, and those of module files and their reloads. */
#include "gateway/routes/metrics/metrics.h"

#include "base/util/defs/stat_defs.h"

static const struct stat_def metrics_module_counters[] = {
    STAT_DEF(mesh_module_stats, calls, "module_calls_total", "Calls delivered to a process of a module."),
    STAT_DEF(mesh_module_stats, casts, "module_casts_total", "Casts delivered to a process of a module."),
    STAT_DEF(mesh_module_stats, infos, "module_infos_total", "Info messages delivered to a process of a module."),
    STAT_DEF(mesh_module_stats, crashes, "module_crashes_total", "Crashes and failed messages of a module."),
    STAT_DEF(mesh_module_stats, dropped, "module_dropped_total", "Messages to a module that were dropped."),
    STAT_DEF(mesh_module_stats, failed_attempts, "module_failed_attempts_total",
             "Handlers of a module that failed on a post, returned post, reminder or outcome of a fetch."),
};

/* Whether an entry is within the limit on modules. The entry without names is always written. */
static bool metrics_module_is_written(const mesh_module_stats_list *list, size_t i)
{
    return i < METRICS_MAX_MODULES || list->entry[i].module == NULL;
}

static const char *metrics_name_or_empty(const char *name)
{
    return name != NULL ? name : "";
}

/* Writes one sample of a module's metric. The label `error` is left out if it is NULL. */
static void metrics_put_module(FILE *to, const char *metric, const mesh_module_stats *s, const char *error,
                               uint64_t value)
{
    const char *capability = metrics_name_or_empty(s->capability), *module = metrics_name_or_empty(s->module);
    metrics_put_sample(to, metric, METRICS_LABELS("capability", capability, "module", module, "error", error), value);
}

void metrics_write_modules(const mesh_module_stats_list *list, FILE *to)
{
    size_t omitted = 0;
    for (size_t c = 0; c < sizeof metrics_module_counters / sizeof *metrics_module_counters; c++) {
        const struct stat_def *def = &metrics_module_counters[c];
        metrics_put_head(to, def->metric, def->help, "counter");
        for (size_t i = 0; i < list->count; i++)
            if (metrics_module_is_written(list, i))
                metrics_put_module(to, def->metric, &list->entry[i], NULL, stat_value(&list->entry[i], def));
    }
    metrics_put_head(to, "module_errors_total", "Calls and casts of this node that failed, by target and error.",
                     "counter");
    for (size_t i = 0; i < list->count; i++) {
        const mesh_module_stats *s = &list->entry[i];
        for (int error = 1; error < MESH_ERROR_SLOTS && metrics_module_is_written(list, i); error++)
            if (s->errors[error] > 0)
                metrics_put_module(to, "module_errors_total", s, mesh_error_name(error), s->errors[error]);
    }
    metrics_put_head(to, "module_handler_seconds", "Handler duration by module, including suspensions.", "histogram");
    for (size_t i = 0; i < list->count; i++) {
        const mesh_module_stats *s = &list->entry[i];
        omitted += !metrics_module_is_written(list, i);
        if (metrics_module_is_written(list, i) && s->handlers.count > 0)
            metrics_put_buckets(to, "module_handler_seconds", metrics_name_or_empty(s->capability),
                                metrics_name_or_empty(s->module), &s->handlers);
    }
    metrics_put_number(to, "modules_omitted", "Pairs of capability and module beyond the limit of labels.", omitted);
}

/* ---- Files and reloads. Reading them does not block. ---- */

void metrics_read_reloads(mesh_node *node, struct metrics_reloads *out)
{
    out->report.size = sizeof out->report;
    const int rc = mesh_await_reload(node, MESH_NO_WAIT, &out->report);
    out->reloadable = rc == MESH_OK || rc == MESH_ETIMEOUT;
    for (; out->file_count < METRICS_MAX_FILES; out->file_count++) {
        out->files[out->file_count].size = sizeof(mesh_plugin_info);
        if (mesh_plugin_read(node, out->file_count, &out->files[out->file_count]) != MESH_OK)
            return;
    }
}

void metrics_write_reloads(const struct metrics_reloads *r, FILE *to)
{
    const mesh_plugin_info *files = r->files;
    if (r->file_count > 0)
        metrics_put_head(to, "module_file_info", "The build of each module file that the node runs.", "gauge");
    for (size_t i = 0; i < r->file_count; i++)
        metrics_put_sample(to, "module_file_info", METRICS_LABELS("file", files[i].path, "build", files[i].build), 1);
    if (!r->reloadable)
        return;
    metrics_put_number(to, "reloads_total", "Reloads that have replaced a module.", r->report.reloads);
    metrics_put_head(to, "reloads_failed_total", "Reloads that have failed, by changed file.", "counter");
    for (size_t i = 0; i < r->file_count; i++)
        metrics_put_sample(to, "reloads_failed_total", METRICS_LABELS("file", files[i].path), files[i].failed_reloads);
    metrics_put_head(to, "old_code_processes", "Processes that run a replaced version, by reason.", "gauge");
    metrics_put_sample(to, "old_code_processes", METRICS_LABELS("reason", "waiting"), r->report.waiting);
    metrics_put_sample(to, "old_code_processes", METRICS_LABELS("reason", "refused"), r->report.refused);
    metrics_put_sample(to, "old_code_processes", METRICS_LABELS("reason", "next_start"), r->report.next_start);
}

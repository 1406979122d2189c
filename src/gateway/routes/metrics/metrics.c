/* Formatting of a node's statistics for /metrics (Prometheus) and /stats (JSON). */
#include "gateway/routes/metrics/metrics.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include <mesh/version.h>

#include "base/json/print.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/defs/stat_defs.h"
#include "base/util/os/os_clock.h"
#include "base/util/os/os_usage.h"
#include "base/util/utf8.h"

#define METRICS_COUNT(array) (sizeof(array) / sizeof(array)[0])

#define METRICS_STAT(...) STAT_DEF(mesh_stats, __VA_ARGS__)
#define METRICS_CLUSTER(...) STAT_DEF(mesh_cluster_stats, __VA_ARGS__)
#define METRICS_STORE(...) STAT_DEF(mesh_store_stats, __VA_ARGS__)
#define METRICS_SPANS(...) STAT_DEF(mesh_trace_stats, __VA_ARGS__)

static const struct stat_def metrics_of_capability[] = {
    METRICS_STAT(processes, "capability_processes", "Live processes of a capability."),
    METRICS_STAT(calls, "capability_calls_total", "Calls delivered to a process of a capability."),
    METRICS_STAT(casts, "capability_casts_total", "Casts delivered to a process of a capability."),
    METRICS_STAT(crashes, "capability_crashes_total", "Crashes and failed messages in a capability."),
    METRICS_STAT(timeouts, "capability_call_timeouts_total", "Calls to a capability that timed out."),
};

static const struct stat_def metrics_of_cluster[] = {
    METRICS_CLUSTER(nodes, "cluster_nodes", "Connected visible nodes."),
    METRICS_CLUSTER(held, "cluster_shards_held", "Shards that this node holds."),
    METRICS_CLUSTER(claiming, "cluster_shards_claiming", "Shards that this node is claiming."),
    METRICS_CLUSTER(leaving, "cluster_shards_leaving", "Shards that this node is handing over."),
    METRICS_CLUSTER(drained, "cluster_drained", "Drain state: 0 serving, 1 draining, 2 drained."),
    METRICS_CLUSTER(waiting, "cluster_requests_waiting", "Requests that wait for a shard or for another node."),
    METRICS_CLUSTER(sent, "cluster_requests_sent_total", "Requests sent to other nodes."),
    METRICS_CLUSTER(served, "cluster_requests_served_total", "Requests from other nodes delivered locally."),
    METRICS_CLUSTER(moved, "cluster_moved_total", "Redirects to another node."),
    METRICS_CLUSTER(lost, "cluster_lost_calls_total", "Calls whose connection broke."),
    METRICS_CLUSTER(dropped, "cluster_dropped_casts_total", "Casts dropped on timeout or overflow."),
    METRICS_CLUSTER(forced, "cluster_claims_forced_total", "Shards taken after a claim timed out."),
    METRICS_CLUSTER(conflicts, "cluster_conflicts_total",
                    "Conflicting states received for a shard that this node holds."),
    METRICS_CLUSTER(bytes_in, "cluster_received_bytes_total", "Bytes received on all connections."),
    METRICS_CLUSTER(bytes_out, "cluster_sent_bytes_total", "Bytes sent on all connections."),
    METRICS_CLUSTER(connections, "cluster_connections_total", "Connections established."),
    METRICS_CLUSTER(refused, "cluster_connections_refused_total", "Connections rejected, or closed for invalid data."),
    METRICS_CLUSTER(refusing_peers, "cluster_refusing_peers", "Peers whose refusal keeps this node from serving."),
    METRICS_CLUSTER(old_cookie_links, "cluster_old_cookie_links", "Links that were made with the old cookie."),
    METRICS_CLUSTER(old_cookie_connections, "cluster_old_cookie_connections_total",
                    "Connections established with the old cookie."),
    METRICS_CLUSTER(plain_links, "cluster_plain_links", "Links that only allow-plain admits."),
    METRICS_CLUSTER(plain_allowed, "cluster_plain_allowed", "1 if allow-plain is set."),
    METRICS_CLUSTER(differing_views, "cluster_differing_views",
                    "Elixir Mesh nodes whose view differs from this node's."),
    METRICS_CLUSTER(unheeded, "cluster_unheeded_total", "Requests that Elixir Mesh nodes did not carry out."),
    METRICS_CLUSTER(retold, "cluster_retold_total", "Capability lists resent to Elixir Mesh nodes."),
    METRICS_CLUSTER(certificate_expires_ms, NULL, NULL),
    METRICS_CLUSTER(chain_expires_ms, NULL, NULL),
    METRICS_CLUSTER(ca_expires_ms, NULL, NULL),
    METRICS_CLUSTER(tls_files_refused, NULL, NULL),
};

static const struct stat_def metrics_of_store[] = {
    METRICS_STORE(waiting, "store_waiting", "States that are not saved yet."),
    METRICS_STORE(saved, "store_saved_total", "States that were saved."),
    METRICS_STORE(not_saved, "store_not_saved_total", "States rejected after a conflict or a permanent error."),
    METRICS_STORE(commits, "store_commits_total", "Commits of the store."),
    METRICS_STORE(failures, "store_failures_total", "Commits that failed and were retried."),
    METRICS_STORE(failing_since_ms, NULL, NULL),
    METRICS_STORE(oldest_unsaved_ms, NULL, NULL),
    METRICS_STORE(oldest_load_ms, NULL, NULL),
};

static const struct stat_def metrics_of_spans[] = {
    METRICS_SPANS(waiting, "trace_spans_waiting", "Spans that are not sent yet."),
    METRICS_SPANS(sent, "trace_spans_sent_total", "Spans accepted by the collector."),
    METRICS_SPANS(dropped, "trace_spans_dropped_total", "Spans dropped on export failure, rejection or overflow."),
    METRICS_SPANS(rejected, "trace_spans_rejected_total", "Dropped spans that the collector rejected individually."),
    METRICS_SPANS(retries, "trace_retries_total", "Requests that repeated a batch of spans."),
};

static void metrics_read_limits(mesh_node *node, struct metrics *out)
{
    for (; out->limit_count < METRICS_MAX_LIMITS; out->limit_count++) {
        struct metrics_limit *limit = &out->limits[out->limit_count];
        if (mesh_limit_read(node, out->limit_count, &limit->name, &limit->reached) != MESH_OK)
            return;
    }
}

int metrics_read(mesh_node *node, struct metrics *out)
{
    *out = (struct metrics){.node = mesh_node_name(node), .all.size = sizeof(mesh_stats)};
    out->cluster.size = sizeof out->cluster;
    out->in_cluster = mesh_cluster_stats_read(node, &out->cluster) == MESH_OK;
    out->store.size = sizeof out->store;
    out->has_store = mesh_store_stats_read(node, &out->store) == MESH_OK;
    out->letters.size = sizeof out->letters;
    (void)mesh_letter_stats_read(node, &out->letters);
    out->tables.size = sizeof out->tables;
    (void)mesh_table_stats_read(node, &out->tables);
    out->spans.size = sizeof out->spans;
    metrics_read_limits(node, out);
    while (out->discard_count < METRICS_MAX_DISCARDS &&
           mesh_discard_read(node, out->discard_count, &out->discards[out->discard_count]) == MESH_OK)
        out->discard_count++;
    metrics_read_reloads(node, &out->reloads);
    int rc = mesh_stats_read(node, NULL, NULL, &out->all);
    if (rc == MESH_OK)
        rc = mesh_trace_stats_read(node, &out->spans);
    if (rc == MESH_OK)
        rc = mesh_times_read(node, NULL, NULL, &out->handlers, &out->calls);
    if (rc == MESH_OK)
        rc = mesh_module_stats_read(node, &out->modules);
    if (rc == MESH_OK)
        rc = mesh_all_capabilities(node, &out->names);
    for (size_t i = 0; rc == MESH_OK && i < out->names->count && i < METRICS_MAX_CAPABILITIES; i++) {
        struct metrics_times *t = &out->times[i];
        t->known = mesh_times_read(node, out->names->name[i], NULL, &t->handlers, &t->calls) == MESH_OK;
        out->capabilities[i].size = sizeof(mesh_stats);
        out->known[i] = mesh_stats_read(node, out->names->name[i], NULL, &out->capabilities[i]) == MESH_OK;
    }
    return rc;
}

void metrics_fini(struct metrics *metrics)
{
    mesh_names_free(metrics->names);
    mesh_module_stats_free(metrics->modules);
}

static size_t metrics_capability_count(const struct metrics *n)
{
    return n->names->count < METRICS_MAX_CAPABILITIES ? n->names->count : METRICS_MAX_CAPABILITIES;
}

/* ---- Prometheus ---- */

/* An invalid byte becomes the text \xHH, because Prometheus would reject the whole response. */
static void metrics_put_label(FILE *to, const char *text)
{
    for (const char *end = text + strlen(text); text < end;) {
        const size_t len = utf8_read((const uint8_t *)text, (size_t)(end - text), &(uint32_t){0});
        if (len == 0)
            fprintf(to, "\\\\x%02X", (unsigned)(uint8_t)*text);
        else if (*text == '\n')
            fputs("\\n", to);
        else if (*text == '"' || *text == '\\')
            fprintf(to, "\\%c", *text);
        else
            fwrite(text, 1, len, to);
        text += len > 0 ? len : 1;
    }
}

void metrics_put_head(FILE *to, const char *metric, const char *help, const char *type)
{
    fprintf(to, "# HELP mesh_%s %s\n# TYPE mesh_%s %s\n", metric, help, metric, type);
}

/* Writes a sample up to its value. */
static void metrics_put_series(FILE *to, const char *metric, const char *suffix, const char *const *labels)
{
    size_t count = 0;
    fprintf(to, "mesh_%s%s", metric, suffix);
    for (; labels[0] != NULL; labels += 2)
        if (labels[1] != NULL) {
            fprintf(to, "%s%s=\"", count++ > 0 ? "\"," : "{", labels[0]);
            metrics_put_label(to, labels[1]);
        }
    fputs(count > 0 ? "\"} " : " ", to);
}

void metrics_put_sample(FILE *to, const char *metric, const char *const *labels, uint64_t value)
{
    metrics_put_series(to, metric, "", labels);
    fprintf(to, "%" PRIu64 "\n", value);
}

static const char *metrics_type_of(const char *metric)
{
    const size_t len = strlen(metric);
    return len > 6 && strcmp(metric + len - 6, "_total") == 0 ? "counter" : "gauge";
}

void metrics_put_number(FILE *to, const char *metric, const char *help, uint64_t value)
{
    metrics_put_head(to, metric, help, metrics_type_of(metric));
    fprintf(to, "mesh_%s %" PRIu64 "\n", metric, value);
}

static void metrics_put_all(FILE *to, const struct stat_def *metrics, size_t count, const void *of)
{
    for (size_t i = 0; i < count; i++)
        if (metrics[i].metric != NULL)
            metrics_put_number(to, metrics[i].metric, metrics[i].help, stat_value(of, &metrics[i]));
}

static void metrics_put_capabilities(FILE *to, const struct metrics *n)
{
    for (size_t i = 0; i < METRICS_COUNT(metrics_of_capability); i++) {
        const struct stat_def *def = &metrics_of_capability[i];
        metrics_put_head(to, def->metric, def->help, metrics_type_of(def->metric));
        for (size_t c = 0; c < metrics_capability_count(n); c++)
            if (n->known[c])
                metrics_put_sample(to, def->metric, METRICS_LABELS("capability", n->names->name[c]),
                                   stat_value(&n->capabilities[c], def));
    }
}

static double metrics_seconds(uint64_t ns)
{
    return (double)ns / 1e9;
}

/* Writes a summary of the quantiles since the node started. mesh_stats provides no sum. */
static void metrics_put_summary(FILE *to, const char *what, const char *help, const uint64_t ns[5])
{
    static const char *const quantiles[] = {"0.5", "0.9", "0.99", "0.999"};
    char name[64];
    snprintf(name, sizeof name, "%s_duration_seconds", what);
    metrics_put_head(to, name, help, "summary");
    for (size_t i = 0; i < METRICS_COUNT(quantiles); i++)
        fprintf(to, "mesh_%s{quantile=\"%s\"} %.9g\n", name, quantiles[i], metrics_seconds(ns[i]));
    snprintf(name, sizeof name, "%s_duration_max_seconds", what);
    metrics_put_head(to, name, "Maximum duration since the node started.", "gauge");
    fprintf(to, "mesh_%s %.9g\n", name, metrics_seconds(ns[4]));
}

void metrics_put_buckets(FILE *to, const char *metric, const char *capability, const char *module, const mesh_times *t)
{
    for (unsigned i = 0; i <= MESH_TIMES_BOUNDS; i++) {
        char le[32] = "+Inf";
        if (i < MESH_TIMES_BOUNDS)
            snprintf(le, sizeof le, "%.9g", metrics_seconds(mesh_times_bound_ns(i)));
        metrics_put_series(to, metric, "_bucket", METRICS_LABELS("capability", capability, "module", module, "le", le));
        fprintf(to, "%" PRIu64 "\n", i < MESH_TIMES_BOUNDS ? t->under[i] : t->count);
    }
    metrics_put_series(to, metric, "_sum", METRICS_LABELS("capability", capability, "module", module));
    fprintf(to, "%.9g\n", metrics_seconds(t->sum_ns));
    metrics_put_series(to, metric, "_count", METRICS_LABELS("capability", capability, "module", module));
    fprintf(to, "%" PRIu64 "\n", t->count);
}

/* Unlike summaries, histograms can be aggregated over any time range and set of nodes. */
static void metrics_put_histogram(FILE *to, const char *name, const char *help, const mesh_times *t)
{
    metrics_put_head(to, name, help, "histogram");
    metrics_put_buckets(to, name, NULL, NULL, t);
}

static void metrics_put_capability_times(FILE *to, const struct metrics *n)
{
    static const char handlers[] = "capability_handler_seconds", calls[] = "capability_call_seconds";
    metrics_put_head(to, handlers, "Handler duration by capability, including suspensions.", "histogram");
    for (size_t c = 0; c < metrics_capability_count(n); c++)
        if (n->known[c])
            metrics_put_buckets(to, handlers, n->names->name[c], NULL, &n->times[c].handlers);
    metrics_put_head(to, calls, "Call latency by capability, for callers on this node.", "histogram");
    for (size_t c = 0; c < metrics_capability_count(n); c++)
        if (n->times[c].known)
            metrics_put_buckets(to, calls, n->names->name[c], NULL, &n->times[c].calls);
}

static void metrics_put_state(FILE *to, enum mesh_health_state current)
{
    metrics_put_head(to, "node_state", "1 for the state that the node is in, 0 for the others.", "gauge");
    for (enum mesh_health_state state = MESH_HEALTH_SERVING; mesh_health_name(state) != NULL; state++)
        fprintf(to, "mesh_node_state{state=\"%s\"} %d\n", mesh_health_name(state), state == current);
}

static void metrics_put_limits(FILE *to, const struct metrics *n)
{
    metrics_put_head(to, "limit_reached_total", "Refusals, drops and evictions, by the limit that caused them.",
                     "counter");
    for (size_t i = 0; i < n->limit_count; i++)
        fprintf(to, "mesh_limit_reached_total{limit=\"%s\"} %" PRIu64 "\n", n->limits[i].name, n->limits[i].reached);
}

static void metrics_put_discards(FILE *to, const struct metrics *n)
{
    metrics_put_head(to, "discarded_total", "Discarded states and accepted messages, by kind and cause.", "counter");
    for (const mesh_discard *d = n->discards; d < n->discards + n->discard_count; d++)
        metrics_put_sample(to, "discarded_total", METRICS_LABELS("kind", d->kind, "cause", d->cause), d->count);
}

static void metrics_put_store(FILE *to, const mesh_store_stats *s)
{
    metrics_put_all(to, metrics_of_store, METRICS_COUNT(metrics_of_store), s);
    metrics_put_head(to, "store_failing_since_seconds", "Unix time at which the store began to fail or stall, or 0.",
                     "gauge");
    fprintf(to, "mesh_store_failing_since_seconds %.3f\n", (double)s->failing_since_ms / 1000);
    metrics_put_head(to, "store_oldest_unsaved_seconds", "Age of the oldest change that is not saved, or 0.", "gauge");
    fprintf(to, "mesh_store_oldest_unsaved_seconds %.3f\n", (double)s->oldest_unsaved_ms / 1000);
    metrics_put_head(to, "store_oldest_load_seconds", "Age of the oldest load that is running, or 0.", "gauge");
    fprintf(to, "mesh_store_oldest_load_seconds %.3f\n", (double)s->oldest_load_ms / 1000);
    metrics_put_histogram(to, "store_commit_seconds", "Commit duration, including failed attempts.", &s->commit_times);
}

static void metrics_put_tls(FILE *to, const mesh_cluster_stats *s)
{
    static const char *const parts[] = {"certificate", "chain", "ca"};
    const uint64_t expires_ms[] = {s->certificate_expires_ms, s->chain_expires_ms, s->ca_expires_ms};
    metrics_put_head(to, "tls_expiry_timestamp_seconds", "Unix time at which a TLS certificate in use expires.",
                     "gauge");
    for (size_t i = 0; i < METRICS_COUNT(parts); i++)
        if (expires_ms[i] != 0)
            fprintf(to, "mesh_tls_expiry_timestamp_seconds{part=\"%s\"} %" PRIu64 "\n", parts[i], expires_ms[i] / 1000);
    metrics_put_number(to, "tls_files_refused", "1 while changed TLS files are refused, else 0.", s->tls_files_refused);
}

/* Nodes that share a store report the same letters, under the same label. */
static void metrics_put_letters(FILE *to, const mesh_letter_stats *s)
{
    static const char *const names[] = {"post", "reminder", "dead"};
    const mesh_letter_count kinds[] = {s->posts, s->reminders, s->dead};
    metrics_put_head(to, "letters", "Waiting posts, overdue reminders and dead letters in the store.", "gauge");
    for (size_t i = 0; i < METRICS_COUNT(kinds); i++)
        fprintf(to, "mesh_letters{store=\"%s\",kind=\"%s\"} %" PRIu64 "\n", s->store, names[i], kinds[i].count);
    metrics_put_head(to, "letters_oldest_seconds", "Age of the oldest of these letters, or 0.", "gauge");
    for (size_t i = 0; i < METRICS_COUNT(kinds); i++)
        fprintf(to, "mesh_letters_oldest_seconds{store=\"%s\",kind=\"%s\"} %.3f\n", s->store, names[i],
                (double)kinds[i].oldest_ms / 1000);
    metrics_put_head(to, "letters_counted_timestamp_seconds", "Unix time at which the letters were counted.", "gauge");
    fprintf(to, "mesh_letters_counted_timestamp_seconds %.3f\n", (double)s->counted_ms / 1000);
}

static void metrics_put_process(FILE *to, const char *name, const char *help, const char *type, double value)
{
    fprintf(to, "# HELP process_%s %s\n# TYPE process_%s %s\nprocess_%s %.15g\n", name, help, name, type, name, value);
}

/* Converts the clock ticks between boot and the start to Unix time in seconds. The first result is kept, because alerts
 * take any change for a restart. */
static double metrics_start(double ticks)
{
    static _Atomic uint64_t boot_ns; /* relaxed, since it orders nothing */
    (void)atomic_compare_exchange_strong_explicit(&boot_ns, &(uint64_t){0},
                                                  os_clock_ns(CLOCK_REALTIME) - os_clock_ns(CLOCK_BOOTTIME),
                                                  memory_order_relaxed, memory_order_relaxed);
    return (double)atomic_load_explicit(&boot_ns, memory_order_relaxed) / 1e9 + ticks / (double)sysconf(_SC_CLK_TCK);
}

/* Writes the metrics of the OS process, under the standard names of the Prometheus client libraries. */
static void metrics_write_process(FILE *to)
{
    const struct os_memory memory = os_memory_read();
    struct rusage usage;
    struct rlimit files;
    if (getrusage(RUSAGE_SELF, &usage) == 0)
        metrics_put_process(to, "cpu_seconds_total", "User and system CPU time.", "counter",
                            (double)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
                                (double)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1e6);
    metrics_put_process(to, "resident_memory_bytes", "Resident memory.", "gauge", (double)memory.resident_bytes);
    metrics_put_number(to, "memory_limit_bytes", "Memory limit of the control group, or memory of the machine.",
                       os_memory_limit());
    metrics_put_process(to, "virtual_memory_bytes", "Address space in use.", "gauge", (double)memory.mapped_bytes);
    metrics_put_process(to, "open_fds", "Open files and sockets.", "gauge", (double)os_open_files());
    if (getrlimit(RLIMIT_NOFILE, &files) == 0)
        metrics_put_process(to, "max_fds", "Maximum number of open descriptors.", "gauge", (double)files.rlim_cur);
    metrics_put_process(to, "start_time_seconds", "Unix time at which the program started.", "gauge",
                        metrics_start((double)os_start_ticks()));
}

void metrics_write_metrics(const struct metrics *metrics, const uint64_t requests[METRICS_STATUSES], uint64_t rejected,
                           FILE *to)
{
    const mesh_stats *s = &metrics->all;
    const uint64_t handler[] = {s->handler_p50_ns, s->handler_p90_ns, s->handler_p99_ns, s->handler_p999_ns,
                                s->handler_max_ns};
    const uint64_t call[] = {s->call_p50_ns, s->call_p90_ns, s->call_p99_ns, s->call_p999_ns, s->call_max_ns};
    metrics_put_head(to, "node_info", "The name of the node.", "gauge");
    metrics_put_sample(to, "node_info", METRICS_LABELS("node", metrics->node), 1);
    metrics_put_head(to, "build_info", "The release of Mesh that the node runs.", "gauge");
    metrics_put_sample(to, "build_info", METRICS_LABELS("version", mesh_version()), 1);
    metrics_put_state(to, metrics->health.state);
    metrics_put_all(to, stat_defs, STAT_DEFS_COUNT, s);
    metrics_put_summary(to, "handler", "Handler duration, including suspensions, since the node started.", handler);
    metrics_put_summary(to, "call", "Call latency for callers on this node, since it started.", call);
    metrics_put_histogram(to, "handler_seconds", "Handler duration, including suspensions.", &metrics->handlers);
    metrics_put_histogram(to, "call_seconds", "Call latency for callers on this node.", &metrics->calls);
    metrics_put_limits(to, metrics);
    metrics_put_discards(to, metrics);
    metrics_put_capabilities(to, metrics);
    metrics_put_capability_times(to, metrics);
    metrics_write_modules(metrics->modules, to);
    metrics_write_reloads(&metrics->reloads, to);
    if (metrics->in_cluster)
        metrics_put_all(to, metrics_of_cluster, METRICS_COUNT(metrics_of_cluster), &metrics->cluster);
    if (metrics->cluster.certificate_expires_ms != 0)
        metrics_put_tls(to, &metrics->cluster);
    if (metrics->has_store)
        metrics_put_store(to, &metrics->store);
    if (metrics->letters.counted_ms != 0)
        metrics_put_letters(to, &metrics->letters);
    if (metrics->tables.counted_ms != 0) {
        metrics_put_head(to, "largest_table_bytes", "Estimated size of the largest table in the store.", "gauge");
        metrics_put_sample(to, "largest_table_bytes", METRICS_LABELS("store", metrics->tables.store),
                           metrics->tables.largest_bytes);
    }
    metrics_put_all(to, metrics_of_spans, METRICS_COUNT(metrics_of_spans), &metrics->spans);
    metrics_put_head(to, "http_requests_total", "HTTP responses, by status.", "counter");
    for (unsigned i = 0; i < METRICS_STATUSES; i++)
        if (requests[i] > 0)
            fprintf(to, "mesh_http_requests_total{code=\"%u\"} %" PRIu64 "\n", i, requests[i]);
    metrics_put_number(to, "http_turned_away_total", "HTTP connections rejected at the connection limit.", rejected);
    metrics_write_process(to);
}

/* ---- JSON ---- */

/* Adds a member to a list for {:object, ~t}: an object with the fields of a struct, or null if `of` is NULL. */
static int metrics_add_object(struct item_list *members, const char *key, const struct stat_def *defs, size_t count,
                              const void *of)
{
    mesh_term list;
    LOCAL_ITEMS(fields);
    for (size_t i = 0; of != NULL && i < count; i++)
        ITEMS_ADD(&fields, "{~s, ~u}", defs[i].key, stat_value(of, &defs[i]));
    const int rc = items_list(&fields, &list);
    if (of == NULL)
        ITEMS_ADD(members, "{~s, nil}", key);
    else if (rc == MESH_OK)
        ITEMS_ADD(members, "{~s, {:object, ~t}}", json_text_or_empty(key), list);
    return rc;
}

int metrics_write_json(const struct metrics *m, FILE *to)
{
    mesh_term list;
    LOCAL_ITEMS(all);
    LOCAL_ITEMS(capabilities);
    LOCAL_BUF(json);
    ITEMS_ADD(&all, "{:node, ~s}", json_text_or_empty(m->node));
    int rc = metrics_add_object(&all, "stats", stat_defs, STAT_DEFS_COUNT, &m->all);
    for (size_t i = 0; i < metrics_capability_count(m) && rc == MESH_OK; i++)
        if (m->known[i])
            rc = metrics_add_object(&capabilities, m->names->name[i], stat_defs, STAT_DEFS_COUNT, &m->capabilities[i]);
    rc = rc ? rc : items_list(&capabilities, &list);
    if (rc != MESH_OK)
        return rc;
    ITEMS_ADD(&all, "{:capabilities, {:object, ~t}}", list);
    rc = metrics_add_object(&all, "cluster", metrics_of_cluster, METRICS_COUNT(metrics_of_cluster),
                            m->in_cluster ? &m->cluster : NULL);
    rc = rc ? rc
            : metrics_add_object(&all, "store", metrics_of_store, METRICS_COUNT(metrics_of_store),
                                 m->has_store ? &m->store : NULL);
    rc = rc ? rc : items_list(&all, &list);
    rc = rc ? rc : JSON_PUT_LINE(&json, "{:object, ~t}", list);
    if (rc == MESH_OK)
        fwrite(json.data, 1, json.len, to);
    return rc;
}

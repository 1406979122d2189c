/* Counting and logging the attempts of fetches: see report.h. */
#include "actor/fetch/report.h"

#include "actor/fetch/transfer.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/clock.h"

#define FETCH_LOG_FIELDS(a, name)                                                                                      \
    log_name("module", (a)->class->module_name), log_name("capability", (a)->class->capability_name),                  \
        log_bytes("id", (mesh_bytes){actor_id(a), (a)->id_len}), log_bytes("fetch", name)

void fetch_report_attempt(struct coroutine *c, mesh_bytes name, const struct fetch_record *record,
                          const struct fetch_result *result, bool is_last)
{
    struct runtime *rt = c->self.runtime;
    struct actor *a = c->self.actor;
    struct class_stats *stats = worker_stats(c->worker, class_index_of(a->class));
    stats_count(stats, COUNT_FETCH_ATTEMPTS);
    if (result->error == FETCH_OK && !fetch_result_is_transient(result))
        return;
    mesh_reason text;
    const mesh_bytes server = fetch_record_server(record, &(struct web_url){0});
    const mesh_bytes why = mesh_str(fetch_result_describe(result, text.text, sizeof text.text));
    stats_count(stats, COUNT_FETCH_ERRORS);
    if (is_last) {
        stats_count(stats, COUNT_FAILED_FETCHES);
        log_limited(&rt->log, &rt->fetches.context->log_failed, clock_now_ns(), MESH_LOG_WARN, "fetch failed",
                    FETCH_LOG_FIELDS(a, name), log_bytes("server", server),
                    log_number("attempts", (int64_t)record->attempts), log_bytes("why", why));
    } else {
        log_limited(&rt->log, &rt->fetches.context->log_retry, clock_now_ns(), MESH_LOG_INFO,
                    "attempt of a fetch failed; retrying", FETCH_LOG_FIELDS(a, name), log_bytes("server", server),
                    log_number("attempts", (int64_t)record->attempts), log_bytes("why", why));
    }
}

void fetch_report_held(struct coroutine *c, mesh_bytes name, const char *why)
{
    struct runtime *rt = c->self.runtime;
    log_limited(&rt->log, &rt->fetches.context->log_held, clock_now_ns(), MESH_LOG_WARN,
                "cannot send a saved fetch; it waits", FETCH_LOG_FIELDS(c->self.actor, name),
                log_bytes("why", mesh_str(why)));
}

void fetch_report_refused(struct coroutine *c, mesh_bytes name, const char *why)
{
    struct runtime *rt = c->self.runtime;
    log_limited(&rt->log, &rt->fetches.context->log_dropped, clock_now_ns(), MESH_LOG_WARN, "fetch refused",
                FETCH_LOG_FIELDS(c->self.actor, name), log_bytes("why", mesh_str(why)));
}

void fetch_report_dropped(struct coroutine *c, mesh_bytes name)
{
    struct runtime *rt = c->self.runtime;
    log_limited(&rt->log, &rt->fetches.context->log_dropped, clock_now_ns(), MESH_LOG_WARN,
                "fetch dropped; its process is ending", FETCH_LOG_FIELDS(c->self.actor, name));
}

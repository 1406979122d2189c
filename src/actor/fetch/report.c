/* Counting and logging the attempts of fetches: see report.h. */
#include "actor/fetch/report.h"

#include <stdio.h>

#include "actor/fetch/transfer.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/term/items.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/durations.h"

#define FETCH_LOG_FIELDS(a, name)                                                                                      \
    log_name("module", (a)->class->module_name), log_name("capability", (a)->class->capability_name),                  \
        log_bytes("id", (mesh_bytes){actor_id(a), (a)->id_len}), log_bytes("fetch", name)

enum { FETCH_LISTED_MS = 60000, FETCH_STREAK_LISTED_MS = 900000, FETCH_STREAK = 3, FETCH_HALVED_AT = 256 };

static bool fetch_server_is_listed(const struct fetch_server *s, uint64_t now_ns)
{
    const uint64_t for_ms = s->streak >= FETCH_STREAK ? FETCH_STREAK_LISTED_MS : FETCH_LISTED_MS;
    return s->class != NULL && now_ns < s->failed_ns + for_ms * NS_PER_MS;
}

/* Counts an attempt in the entry of the server `name`. `why` is the error, or NULL for a success. */
static void fetch_server_count(struct coroutine *c, mesh_bytes name, const char *why)
{
    struct fetches *f = c->self.runtime->fetches.context;
    struct fetch_server *s = NULL, *oldest = f->servers;
    const uint64_t now_ns = clock_now_ns();
    name.len = name.len < sizeof s->name ? name.len : sizeof s->name - 1;
    pthread_mutex_lock(&f->servers_lock);
    for (struct fetch_server *at = f->servers; at < f->servers + TRANSFER_FAILING_MAX; at++) {
        s = fetch_server_is_listed(at, now_ns) && bytes_equal_text(name, at->name) ? at : s;
        oldest = at->failed_ns < oldest->failed_ns ? at : oldest;
    }
    if (s == NULL && why != NULL) {
        *(s = oldest) = (struct fetch_server){.class = NULL};
        bytes_to_text(s->name, name);
    }
    if (s != NULL && ++s->attempts == FETCH_HALVED_AT)
        s->attempts /= 2, s->errors /= 2;
    /* The entry "", for fetches that cannot be attempted, has no streak, since no success would ever end it. */
    if (s != NULL)
        s->streak = why != NULL && name.len > 0 ? s->streak + 1 : 0;
    if (why != NULL) {
        s->class = c->self.actor->class;
        s->errors++;
        s->failed_ns = now_ns;
        snprintf(s->why, sizeof s->why, "%s", why);
        atomic_store_explicit(&f->servers_until_ns, now_ns + FETCH_STREAK_LISTED_MS * NS_PER_MS, memory_order_relaxed);
    }
    pthread_mutex_unlock(&f->servers_lock);
}

int fetch_report_servers(struct fetches *fetches, uint64_t now_ns, mesh_buf *out)
{
    LOCAL_ITEMS(items);
    pthread_mutex_lock(&fetches->servers_lock);
    for (const struct fetch_server *s = fetches->servers; s < fetches->servers + TRANSFER_FAILING_MAX; s++)
        if (fetch_server_is_listed(s, now_ns))
            ITEMS_ADD(&items,
                      "%{server: ~s, capability: ~b, module: ~b, why: ~s, attempts: ~u, errors: ~u, streak: ~u}",
                      (const char *)s->name, s->class->capability_name, s->class->module_name, (const char *)s->why,
                      s->attempts, s->errors, s->streak);
    pthread_mutex_unlock(&fetches->servers_lock);
    return items_finish(&items, out);
}

void fetch_report_attempt(struct coroutine *c, mesh_bytes name, const struct fetch_record *record,
                          const struct fetch_result *result, bool is_last)
{
    struct runtime *rt = c->self.runtime;
    struct actor *a = c->self.actor;
    struct class_stats *stats = worker_stats(c->worker, class_index_of(a->class));
    stats_count(stats, COUNT_FETCH_ATTEMPTS);
    /* A service or its proxy has refused the node's credentials, which only the operator can repair. An absolute URL
     * gets none of them, so there such a status is the answer of somebody else's server. */
    const bool is_denied =
        record->service.len > 0 && (result->status == 401 || result->status == 403 || result->status == 407);
    const bool failed = result->error != FETCH_OK || fetch_result_is_transient(result) || is_denied;
    if (!failed && clock_now_ns() >= atomic_load_explicit(&rt->fetches.context->servers_until_ns, memory_order_relaxed))
        return;
    mesh_reason text;
    const mesh_bytes server = fetch_record_server(record, &(struct web_url){0});
    const char *problem = failed ? fetch_result_describe(result, text.text, sizeof text.text) : NULL;
    fetch_server_count(c, server, problem);
    if (!failed)
        return;
    const mesh_bytes why = mesh_str(problem);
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
    fetch_server_count(c, mesh_str(""), why);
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

void fetch_report_dropped(struct runtime *rt, struct actor *a, mesh_bytes name)
{
    log_limited(&rt->log, &rt->fetches.context->log_dropped, clock_now_ns(), MESH_LOG_WARN,
                "fetch dropped; its process is ending", FETCH_LOG_FIELDS(a, name));
}

/* The thread that exports spans. It sends one batch at a time, and retries it as OTLP/HTTP prescribes.
 *
 * A batch stays in the queue until it is accepted or dropped, so retries need no memory beyond one request body, and
 * new spans are dropped once the queue is full. The back-off belongs to the collector and not to the batch: after a
 * batch is given up, the next one waits its turn. A stop allows one more retry, within its deadline. */
#include "actor/trace/exporter.h"

#include <assert.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <mesh/version.h>

#include "actor/trace/config.h"
#include "actor/trace/otlp.h"
#include "actor/trace/redact.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/log/log.h"
#include "base/util/minmax.h"
#include "base/util/reason.h"
#include "base/util/retry_policy.h"
#include "base/util/threads/threads.h"
#include "base/util/threads/wait.h"
#include "base/web/web_client.h"
#include "base/web/web_curl.h"

enum {
    EXPORTER_FLUSH_MS = 2000,
    EXPORTER_RETRY_AFTER_MAX_MS = 600000,
    EXPORTER_REPEAT_MS = 60000,        /* an unchanged message of the collector is logged at this interval */
    EXPORTER_RESPONSE_BYTES = 1 << 20, /* the rest of a longer response is not read */
};

struct exporter {
    /* These fields are immutable. */
    struct trace_config config;
    const char *node;
    struct logger *log;
    struct spans *spans;
    struct web_client *client; /* NULL: there is nothing to export to */
    struct threads thread;

    /* The clock_now_ns time at which posts fail; UINT64_MAX before a stop. A post in flight notices within a second.
     * Relaxed, as it orders no other data. */
    _Atomic uint64_t deadline_ns;

    /* Used by the exporter thread only. */
    unsigned failures;         /* the number of attempts that have failed in a row */
    mesh_reason failure;       /* the reason why the last of them failed */
    uint64_t backoff_ns;       /* no attempt before this time, except in a stop */
    uint64_t throttled_ns;     /* the end of the collector's Retry-After, which applies during a stop too */
    unsigned stop_failures;    /* attempts that have failed since the stop began */
    struct otlp_response said; /* the last partial success that was logged */
    uint64_t said_ns;
    struct log_limit said_limit;
};

uint64_t exporter_backoff_ms(unsigned failures, uint64_t random)
{
    assert(failures > 0);
    static const struct retry_policy mean = {.first_ms = 500, .max_ms = 8000};
    const uint64_t mean_ms = retry_delay_ms(&mean, failures, 0);
    return mean_ms / 2 + random % mean_ms;
}

static uint64_t exporter_deadline_ns(struct exporter *e)
{
    return atomic_load_explicit(&e->deadline_ns, memory_order_relaxed);
}

static bool exporter_is_stopping(struct exporter *e)
{
    return exporter_deadline_ns(e) != UINT64_MAX;
}

static bool exporter_is_late(void *exporter)
{
    return clock_now_ns() >= exporter_deadline_ns(exporter);
}

/* ---- Compression ---- */

enum { GZIP_WINDOW_BITS = MAX_WBITS + 16, GZIP_MEMORY_LEVEL = 8 }; /* adding 16 selects the gzip format */

/* Replaces the content of a buffer by its gzip form. Errors: MESH_ENOMEM. */
static int exporter_compress(mesh_buf *buf)
{
    z_stream z = {.next_in = buf->data, .avail_in = (uInt)buf->len};
    if (libz.deflateInit2(&z, Z_BEST_SPEED, Z_DEFLATED, GZIP_WINDOW_BITS, GZIP_MEMORY_LEVEL, Z_DEFAULT_STRATEGY) !=
        Z_OK)
        return MESH_ENOMEM;
    z.avail_out = (uInt)libz.deflateBound(&z, buf->len);
    uint8_t *packed = z.next_out = malloc(z.avail_out);
    int rc = packed != NULL && libz.deflate(&z, Z_FINISH) == Z_STREAM_END ? MESH_OK : MESH_ENOMEM;
    if (rc == MESH_OK) {
        mesh_buf_clear(buf);
        rc = mesh_buf_append(buf, packed, z.total_out);
    }
    (void)libz.deflateEnd(&z);
    free(packed);
    return rc;
}

/* ---- Preparing the requests ---- */

/* Returns the URL with its path completed. The caller frees it. */
static char *exporter_complete_url(const char *url, enum trace_path rule)
{
    const char *host = url + strcspn(url, "/");
    host += strspn(host, "/");
    const char *path = host + strcspn(host, "/?#"), *end = path + strcspn(path, "?#");
    if (rule == TRACE_PATH_EXACT || (rule == TRACE_PATH_DEFAULT && end - path > 1))
        return must_strdup(url);
    const size_t size = strlen(url) + sizeof "/v1/traces";
    char *whole = must_malloc(size);
    snprintf(whole, size, "%.*s%sv1/traces%s", (int)(end - url), url, end > path && end[-1] == '/' ? "" : "/", end);
    return whole;
}

static bool exporter_set_headers(struct exporter *e)
{
    const struct trace_config *config = &e->config;
    const char *type = config->protocol == MESH_TRACE_PROTOBUF ? "application/x-protobuf" : "application/json";
    bool added =
        web_client_add_header(e->client, "Content-Type", type) &&
        (config->compression != MESH_TRACE_GZIP || web_client_add_header(e->client, "Content-Encoding", "gzip"));
    for (size_t i = 0; added && i < config->header_count; i++)
        added = web_client_add_header(e->client, config->headers[i].key, config->headers[i].value);
    return added;
}

/* Prepares the requests, without connecting. MESH_EINVAL (the URL) and MESH_ESYSTEM (libcurl is missing) fill why;
 * MESH_ENOMEM does not. */
static int exporter_create_client(struct exporter *e, mesh_reason *why)
{
    const struct trace_config *config = &e->config;
    if (!web_client_load())
        return reason_set(why, MESH_ESYSTEM, "traces need " WEB_CLIENT_LIBRARY);
    char *url = exporter_complete_url(config->url, config->path);
    const struct web_options options = {.url = url,
                                        .agent =
                                            "mesh/" MESH_VERSION_STRING " OTel-OTLP-Exporter-C/" MESH_VERSION_STRING,
                                        .ca_file = config->ca_file,
                                        .cert_file = config->cert_file,
                                        .key_file = config->key_file,
                                        .timeout_ms = config->timeout_ms,
                                        .max_body_bytes = EXPORTER_RESPONSE_BYTES,
                                        .is_cancelled = exporter_is_late,
                                        .context = e};
    const int rc = web_client_create(&options, &e->client);
    free(url);
    if (rc == MESH_EINVAL)
        return reason_set(why, rc, "expected a URL such as http://127.0.0.1:4318");
    return rc == MESH_OK && exporter_set_headers(e) ? MESH_OK : MESH_ENOMEM;
}

/* ---- Posting ---- */

struct collector_result {
    enum {
        COLLECTOR_ACCEPTED,
        COLLECTOR_TRANSIENT, /* the protocol asks for a retry */
        COLLECTOR_PERMANENT, /* the protocol forbids a retry */
    } outcome;
    struct otlp_response response; /* valid if the batch was accepted */
    uint64_t retry_after_ms;       /* for a transient failure: the collector's Retry-After, or 0 */
    mesh_reason why; /* the reason for a failure; it contains no text from the collector or the settings */
};

/* Parses a response. It should have the encoding of the request, but its own Content-Type takes precedence. */
static struct otlp_response exporter_read_response(bool sends_protobuf, const struct web_response *r)
{
    const bool says_json = strcasestr(r->type, "json") != NULL, says_protobuf = strcasestr(r->type, "protobuf") != NULL;
    return says_protobuf || (sends_protobuf && !says_json) ? otlp_read_protobuf(r->body) : otlp_read_json(r->body);
}

/* Posts a body, encoded and compressed as configured, and waits for the response. The status decides the outcome, even
 * if the response's body is incomplete. */
static void exporter_post(struct exporter *e, mesh_bytes body, struct collector_result *result)
{
    const bool sends_protobuf = e->config.protocol == MESH_TRACE_PROTOBUF;
    const struct web_response r = web_client_post(e->client, body);
    *result = (struct collector_result){.outcome = COLLECTOR_ACCEPTED};
    if (r.status / 100 == 2) {
        result->response = exporter_read_response(sends_protobuf, &r);
    } else if (r.status == 415) {
        result->outcome = COLLECTOR_PERMANENT;
        reason_fail(&result->why, "status 415; try --otlp-protocol %s, without compression",
                    sends_protobuf ? "http/json" : "http/protobuf");
    } else if (r.outcome == WEB_COMPLETE || r.status >= 200) {
        const bool is_transient = r.status == 429 || r.status == 502 || r.status == 503 || r.status == 504;
        result->outcome = is_transient ? COLLECTOR_TRANSIENT : COLLECTOR_PERMANENT;
        result->retry_after_ms = is_transient ? r.retry_after_ms : 0;
        reason_fail(&result->why, "status %u", r.status);
    } else {
        result->outcome = r.outcome == WEB_FAILED ? COLLECTOR_PERMANENT : COLLECTOR_TRANSIENT;
        reason_fail(&result->why, "%s", r.outcome == WEB_CANCELLED ? "no response before the node stopped" : r.failure);
    }
}

/* ---- Outcomes ---- */

static void exporter_note_failure(struct exporter *e, const struct collector_result *result)
{
    if (e->failures == 0 || strcmp(e->failure.text, result->why.text) != 0)
        log_write(e->log, MESH_LOG_WARN, "span export failed", log_bytes("why", mesh_str(result->why.text)));
    e->failure = result->why;
    e->failures++;
    e->stop_failures += exporter_is_stopping(e);
    const uint64_t now_ns = clock_now_ns();
    const uint64_t throttled_ms = min_u64(result->retry_after_ms, EXPORTER_RETRY_AFTER_MAX_MS);
    const uint64_t backoff_ms =
        result->outcome == COLLECTOR_PERMANENT
            ? e->config.delay_ms
            : exporter_backoff_ms(e->stop_failures > 0 ? 1 : e->failures, spans_random(e->spans));
    e->throttled_ns = now_ns + throttled_ms * NS_PER_MS;
    e->backoff_ns = now_ns + max_u64(backoff_ms, throttled_ms) * NS_PER_MS;
}

static void exporter_log_partial_success(struct exporter *e, struct otlp_response response)
{
    const uint64_t now_ns = clock_now_ns();
    const bool repeats = (response.rejected > 0) == (e->said.rejected > 0) &&
                         response.message_len == e->said.message_len &&
                         memcmp(response.message, e->said.message, response.message_len) == 0;
    if (repeats && now_ns < e->said_ns + EXPORTER_REPEAT_MS * NS_PER_MS)
        return;
    e->said = response;
    e->said_ns = now_ns;
    redact_secrets(&e->config, response.message, response.message_len);
    const mesh_bytes why = {response.message, response.message_len};
    if (response.rejected > 0)
        log_limited(e->log, &e->said_limit, now_ns, MESH_LOG_WARN, "collector rejected spans",
                    log_number("rejected", (int64_t)response.rejected), log_bytes("why", why));
    else
        log_limited(e->log, &e->said_limit, now_ns, MESH_LOG_WARN, "collector accepted spans with a warning",
                    log_bytes("why", why));
}

static void exporter_note_success(struct exporter *e, uint32_t count, struct otlp_response response)
{
    if (e->failures > 0)
        log_write(e->log, MESH_LOG_INFO, "span export recovered",
                  log_number("dropped", (int64_t)spans_stats(e->spans).dropped));
    e->failures = 0;
    e->backoff_ns = e->throttled_ns = 0;
    response.rejected = response.rejected < count ? response.rejected : count;
    if (response.rejected > 0 || response.message_len > 0)
        exporter_log_partial_success(e, response);
    spans_done(e->spans, count, count - (uint32_t)response.rejected, (uint32_t)response.rejected);
}

/* ---- Sending ---- */

/* Waits until the next attempt may begin. False: a stop leaves no time for it. */
static bool exporter_await_turn(struct exporter *e)
{
    spans_pause(e->spans, e->backoff_ns);
    if (!exporter_is_stopping(e))
        return true;
    const uint64_t turn_ns = e->stop_failures > 0 ? e->backoff_ns : e->throttled_ns, now_ns = clock_now_ns();
    const uint64_t deadline_ns = exporter_deadline_ns(e);
    if (e->stop_failures > 1 || turn_ns >= deadline_ns || now_ns >= deadline_ns)
        return false;
    if (turn_ns > now_ns)
        wait_ns(turn_ns - now_ns);
    return true;
}

static int exporter_encode(const struct exporter *e, const struct span *batch, uint32_t count, mesh_buf *body)
{
    const struct otlp_source source = {e->node, e->config.attributes, e->config.attribute_count};
    const int rc = e->config.protocol == MESH_TRACE_PROTOBUF ? otlp_write_protobuf(&source, batch, count, body)
                                                             : otlp_write_json(&source, batch, count, body);
    return rc == MESH_OK && e->config.compression == MESH_TRACE_GZIP ? exporter_compress(body) : rc;
}

/* Sends a batch until it is accepted or given up, and dequeues it. Returns false if a stop has ended the attempts; the
 * batch then stays queued. */
static bool exporter_deliver(struct exporter *e, mesh_bytes body, uint32_t count)
{
    const uint64_t retry_ns = e->config.retry_ms * NS_PER_MS, until_ns = clock_now_ns() + retry_ns;
    for (;;) {
        struct collector_result result;
        exporter_post(e, body, &result);
        if (result.outcome == COLLECTOR_ACCEPTED) {
            exporter_note_success(e, count, result.response);
            return true;
        }
        exporter_note_failure(e, &result);
        if (result.outcome == COLLECTOR_PERMANENT || e->backoff_ns >= until_ns) {
            spans_done(e->spans, count, 0, 0);
            return true;
        }
        if (!exporter_await_turn(e))
            return false;
        spans_count_retry(e->spans);
    }
}

static bool exporter_send(struct exporter *e, const struct span *batch, uint32_t count)
{
    LOCAL_BUF(body);
    if (exporter_encode(e, batch, count, &body) == MESH_OK)
        return exporter_deliver(e, mesh_buf_bytes(&body), count);
    exporter_note_failure(e, &(struct collector_result){.outcome = COLLECTOR_PERMANENT, .why = {"no memory"}});
    spans_done(e->spans, count, 0, 0);
    return true;
}

static void exporter_run(void *arg)
{
    struct exporter *e = arg;
    const struct span *batch;
    uint32_t count;
    while ((count = spans_await(e->spans, e->config.delay_ms, &batch)) > 0 && exporter_await_turn(e) &&
           exporter_send(e, batch, count))
        ;
    const uint64_t left = spans_stats(e->spans).waiting;
    if (left > 0)
        log_write(e->log, MESH_LOG_WARN, "stopping with spans not exported", log_number("spans", (int64_t)left));
}

/* ---- Starting and stopping ---- */

/* Joins the thread and frees e, which may be partly initialized. */
static void exporter_free(struct exporter *e)
{
    if (e->thread.max != 0)
        threads_fini(&e->thread);
    if (e->spans != NULL)
        spans_destroy(e->spans);
    web_client_destroy(e->client);
    trace_config_fini(&e->config);
    free(e);
}

static void exporter_warn(void *log, const char *variable, const char *why)
{
    log_write(log, MESH_LOG_WARN, "ignoring an OpenTelemetry variable", log_name("variable", mesh_str(variable)),
              log_bytes("why", mesh_str(why)));
}

/* Reads the settings and creates the client. Leaves e->client NULL if there is nothing to export to. A variable alone
 * never causes an error. */
static int exporter_configure(struct exporter *e, const mesh_trace_options *options, mesh_reason *why)
{
    int rc = trace_config_read(options, e->node, &(struct trace_warnings){exporter_warn, e->log}, &e->config, why);
    if (rc != MESH_OK || e->config.url == NULL)
        return rc;
    rc = exporter_create_client(e, why);
    if (rc == MESH_OK || rc == MESH_ENOMEM || e->config.url_variable == NULL || !options->optional)
        return rc;
    exporter_warn(e->log, e->config.url_variable, why->text);
    return MESH_OK;
}

static int exporter_start_thread(struct exporter *e)
{
    int rc = spans_create(e->config.max_waiting, &e->spans);
    if (rc != MESH_OK)
        return rc;
    spans_configure(e->spans, e->config.max_batch, e->config.sampler);
    rc = threads_init(&e->thread, &(struct threads_options){.name = "mesh-traces", .max = 1});
    return rc == MESH_OK ? threads_run(&e->thread, exporter_run, e) : rc;
}

int exporter_start(const mesh_trace_options *options, const char *node, struct logger *log, struct exporter **exporter,
                   mesh_reason *why)
{
    struct exporter *e = must_calloc(1, sizeof *e);
    e->node = node;
    e->log = log;
    e->said_limit.per_second = 5;
    atomic_init(&e->deadline_ns, UINT64_MAX);
    int rc = exporter_configure(e, options, why);
    const bool exports = rc == MESH_OK && e->client != NULL;
    if (exports)
        rc = exporter_start_thread(e);
    if (rc == MESH_OK)
        *exporter = exports ? e : NULL;
    if (rc != MESH_OK || !exports)
        exporter_free(e);
    return rc;
}

void exporter_stop(struct exporter *exporter)
{
    if (exporter == NULL)
        return;
    atomic_store_explicit(&exporter->deadline_ns, clock_now_ns() + EXPORTER_FLUSH_MS * NS_PER_MS, memory_order_relaxed);
    spans_close(exporter->spans);
    exporter_free(exporter);
}

struct spans *exporter_spans(const struct exporter *exporter)
{
    return exporter->spans;
}

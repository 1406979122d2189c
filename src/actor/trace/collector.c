/* Posts spans to an OpenTelemetry collector, and judges its responses as the OTLP specification demands. */
#include "actor/trace/collector.h"

#include <mesh/version.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actor/trace/gzip.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/reason.h"
#include "base/web/web_client.h"

enum { COLLECTOR_RESPONSE_BYTES = 1 << 20 }; /* the rest of a longer response is not read */

struct collector {
    struct web_client *client;
    bool sends_protobuf;
    _Atomic uint64_t deadline_ns; /* deadline of all posts; relaxed, as it orders no other data */
};

static bool collector_is_late(void *collector)
{
    return clock_now_ns() >= collector_deadline_ns(collector);
}

/* ---- Preparing the requests ---- */

/* Returns the URL with its path completed. The caller frees it. */
static char *collector_complete_url(const char *url, enum trace_path rule)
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

static bool collector_set_headers(struct collector *c, const struct trace_config *config)
{
    const char *type = c->sends_protobuf ? "application/x-protobuf" : "application/json";
    bool added =
        web_client_add_header(c->client, "Content-Type", type) &&
        (config->compression != MESH_TRACE_GZIP || web_client_add_header(c->client, "Content-Encoding", "gzip"));
    for (size_t i = 0; added && i < config->header_count; i++)
        added = web_client_add_header(c->client, config->headers[i].key, config->headers[i].value);
    return added;
}

static int collector_create_client(struct collector *c, const struct trace_config *config, mesh_reason *why)
{
    char *url = collector_complete_url(config->url, config->path);
    const struct web_options options = {.url = url,
                                        .agent =
                                            "mesh/" MESH_VERSION_STRING " OTel-OTLP-Exporter-C/" MESH_VERSION_STRING,
                                        .ca_file = config->ca_file,
                                        .cert_file = config->cert_file,
                                        .key_file = config->key_file,
                                        .timeout_ms = config->timeout_ms,
                                        .max_body_bytes = COLLECTOR_RESPONSE_BYTES,
                                        .is_cancelled = collector_is_late,
                                        .context = c};
    const int rc = web_client_create(&options, &c->client);
    free(url);
    if (rc == MESH_EINVAL)
        return reason_set(why, rc, "expected a URL such as http://127.0.0.1:4318");
    return rc == MESH_OK && collector_set_headers(c, config) ? MESH_OK : MESH_ENOMEM;
}

int collector_create(const struct trace_config *config, struct collector **collector, mesh_reason *why)
{
    if (!web_client_load())
        return reason_set(why, MESH_ESYSTEM, "traces need " WEB_CLIENT_LIBRARY);
    if (config->compression == MESH_TRACE_GZIP && !gzip_load())
        return reason_set(why, MESH_ESYSTEM, "gzip needs libz.so.1: install Debian's zlib1g or its equivalent");
    struct collector *c = must_calloc(1, sizeof *c);
    atomic_init(&c->deadline_ns, UINT64_MAX);
    c->sends_protobuf = config->protocol == MESH_TRACE_PROTOBUF;
    const int rc = collector_create_client(c, config, why);
    if (rc == MESH_OK)
        *collector = c;
    else
        collector_destroy(c);
    return rc;
}

void collector_destroy(struct collector *collector)
{
    web_client_destroy(collector->client);
    free(collector);
}

/* ---- Posting ---- */

/* A response should have the encoding of the request, but its own label is the better evidence. */
static struct otlp_response collector_read_response(const struct collector *c, const struct web_response *r)
{
    const bool says_json = strcasestr(r->type, "json") != NULL, says_protobuf = strcasestr(r->type, "protobuf") != NULL;
    return says_protobuf || (c->sends_protobuf && !says_json) ? otlp_read_protobuf(r->body) : otlp_read_json(r->body);
}

/* The status decides, also if the body after it is incomplete. */
void collector_post(struct collector *collector, mesh_bytes body, struct collector_result *result)
{
    const struct web_response r = web_client_post(collector->client, body);
    *result = (struct collector_result){.outcome = COLLECTOR_ACCEPTED};
    if (r.status / 100 == 2) {
        result->response = collector_read_response(collector, &r);
    } else if (r.status == 415) {
        result->outcome = COLLECTOR_PERMANENT;
        reason_fail(&result->why, "status 415; try --otlp-protocol %s, without compression",
                    collector->sends_protobuf ? "http/json" : "http/protobuf");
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

void collector_set_deadline(struct collector *collector, uint64_t deadline_ns)
{
    atomic_store_explicit(&collector->deadline_ns, deadline_ns, memory_order_relaxed);
}

uint64_t collector_deadline_ns(struct collector *collector)
{
    return atomic_load_explicit(&collector->deadline_ns, memory_order_relaxed);
}

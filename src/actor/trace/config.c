/* The options and defaults of span export: see config.h. */
#include "actor/trace/config.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "actor/trace/otel.h"
#include "actor/trace/pairs.h"
#include "base/util/alloc.h"
#include "base/util/defs/defaults.h"
#include "base/util/os/os_file.h"
#include "base/util/os/secret_file.h"
#include "base/util/reason.h"
#include "base/web/web_url.h"

enum { TRACE_WAITING = 8192, TRACE_DELAY_MS = 1000, TRACE_RETRY_MS = 30000 };

bool trace_url_is_valid(const char *url)
{
    const size_t scheme = strncasecmp(url, "http://", 7) == 0 ? 7 : strncasecmp(url, "https://", 8) == 0 ? 8 : 0;
    return scheme != 0 && strcspn(url + scheme, ":/?#") > 0 && strpbrk(url, " \t") == NULL &&
           web_is_header_value(mesh_str(url));
}

static bool trace_header_describes_body(const char *name)
{
    static const char *const names[] = {"Content-Type", "Content-Encoding", "Content-Length", "Transfer-Encoding"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (strcasecmp(name, names[i]) == 0)
            return true;
    return false;
}

/* Checks a header's name and value, because libcurl sends whatever it is given, even a line break. */
static bool trace_header_is_well_formed(struct trace_pair header)
{
    return web_is_token(mesh_str(header.key)) && web_is_header_value(mesh_str(header.value));
}

bool trace_header_is_valid(struct trace_pair header)
{
    return trace_header_is_well_formed(header) && !trace_header_describes_body(header.key);
}

static struct trace_pair trace_pair_copy(struct trace_pair pair)
{
    return (struct trace_pair){must_strdup(pair.key), must_strdup(pair.value)};
}

static bool trace_config_append_header(struct trace_config *config, struct trace_pair header)
{
    if (config->header_count == TRACE_HEADERS_MAX)
        return false;
    config->headers[config->header_count++] = trace_pair_copy(header);
    return true;
}

bool trace_config_add_header(struct trace_config *config, struct trace_pair header)
{
    for (size_t i = 0; i < config->header_count; i++)
        if (strcasecmp(config->headers[i].key, header.key) == 0)
            return true;
    return trace_config_append_header(config, header);
}

static bool trace_config_add_attribute_below(struct trace_config *config, struct trace_pair attribute, size_t max)
{
    for (size_t i = 0; i < config->attribute_count; i++)
        if (strcmp(config->attributes[i].key, attribute.key) == 0)
            return true;
    if (config->attribute_count >= max)
        return false;
    config->attributes[config->attribute_count++] = trace_pair_copy(attribute);
    return true;
}

bool trace_config_add_attribute(struct trace_config *config, struct trace_pair attribute)
{
    return trace_config_add_attribute_below(config, attribute, TRACE_ATTRIBUTES_MAX);
}

/* ---- The options. Each function returns what is wrong, or NULL. ---- */

/* Splits a copy of `text` at its first separator, and passes it to `take`. */
static bool trace_config_take_split(struct trace_config *config, const char *text, char separator,
                                    bool (*take)(struct trace_config *, struct trace_pair))
{
    if (text == NULL || strchr(text, separator) == NULL || strpbrk(text, "\r\n") != NULL)
        return false;
    char *key = must_strdup(text), *value = strchr(key, separator);
    *value++ = '\0';
    const bool taken = take(config, (struct trace_pair){key, trace_trim(value)});
    free(key);
    return taken;
}

/* Adds a header from the options, whose name may be repeated. A header that describes the body is ignored, because the
 * exporter sets those itself. */
static bool trace_config_take_header(struct trace_config *config, struct trace_pair header)
{
    return trace_header_is_well_formed(header) &&
           (trace_header_describes_body(header.key) || trace_config_append_header(config, header));
}

static bool trace_config_take_attribute(struct trace_config *config, struct trace_pair attribute)
{
    return attribute.key[0] != '\0' && strlen(attribute.key) <= TRACE_ATTRIBUTE_BYTES &&
           strlen(attribute.value) <= TRACE_ATTRIBUTE_BYTES && trace_config_add_attribute(config, attribute);
}

static const char *trace_config_take_lists(const mesh_trace_options *o, struct trace_config *config)
{
    if (o->header_count > TRACE_HEADERS_MAX)
        return "expected at most 32 headers";
    for (size_t i = 0; i < o->header_count; i++)
        if (o->headers == NULL || !trace_config_take_split(config, o->headers[i], ':', trace_config_take_header))
            return "expected each header as NAME: VALUE, on one line";
    if (o->service != NULL && (o->service[0] == '\0' || strlen(o->service) >= MESH_NAME_SIZE))
        return "expected 1 to 255 bytes as the name of the service";
    if (o->service != NULL)
        (void)trace_config_add_attribute(config, (struct trace_pair){"service.name", o->service});
    for (size_t i = 0; i < o->attribute_count; i++)
        if (o->attributes == NULL ||
            !trace_config_take_split(config, o->attributes[i], '=', trace_config_take_attribute))
            return "expected at most 128 attributes as KEY=VALUE, with at most 2048 bytes in each part";
    return NULL;
}

static const char *trace_config_take_options(const mesh_trace_options *o, struct trace_config *config)
{
    *config = (struct trace_config){.url = must_strdup(o->url),
                                    .ca_file = must_strdup(o->ca_file),
                                    .cert_file = must_strdup(o->cert_file),
                                    .key_file = must_strdup(o->key_file),
                                    .protocol = o->protocol,
                                    .compression = o->compression,
                                    .sampler = spans_one_in(o->one_in != 0 ? o->one_in : o->default_one_in),
                                    .max_waiting = o->max_waiting,
                                    .max_batch = o->max_batch,
                                    .delay_ms = o->delay_ms,
                                    .timeout_ms = o->timeout_ms,
                                    .retry_ms = o->retry_ms};
    if (o->url != NULL && !trace_url_is_valid(o->url))
        return "expected a URL such as http://127.0.0.1:4318";
    if (o->max_waiting > TRACE_WAITING_MAX)
        return "expected at most 1048576 as max_waiting";
    if (o->max_batch > TRACE_BATCH_MAX)
        return "expected at most 8192 as max_batch";
    if ((unsigned)o->protocol > MESH_TRACE_PROTOBUF || (unsigned)o->compression > MESH_TRACE_GZIP)
        return "expected a protocol and a compression of mesh/trace.h";
    if (o->key_file != NULL && o->cert_file == NULL)
        return "expected a client certificate for the key";
    return trace_config_take_lists(o, config);
}

static bool trace_config_can_read_files(const mesh_trace_options *o, mesh_reason *why)
{
    const char *const files[] = {o->ca_file, o->cert_file, o->key_file};
    mesh_reason problem;
    for (size_t i = 0; i < sizeof files / sizeof *files; i++)
        if (files[i] != NULL &&
            !os_file_check_text(files[i], files[i] != o->ca_file ? secret_shown_path(files[i]) : files[i], &problem))
            return reason_fail(why, "expected a readable file at %s", problem.text);
    return true;
}

static void trace_config_apply_defaults(struct trace_config *c, const char *node)
{
    const size_t all = sizeof c->attributes / sizeof *c->attributes;
    (void)trace_config_add_attribute_below(c, (struct trace_pair){"service.name", DEFAULT_OTLP_SERVICE}, all);
    (void)trace_config_add_attribute_below(c, (struct trace_pair){"service.instance.id", node}, all);
    c->max_waiting = c->max_waiting != 0 ? c->max_waiting : TRACE_WAITING;
    c->max_batch = c->max_batch != 0 ? c->max_batch : SPANS_BATCH;
    c->delay_ms = c->delay_ms != 0 ? c->delay_ms : TRACE_DELAY_MS;
    c->timeout_ms = c->timeout_ms != 0 ? c->timeout_ms : DEFAULT_OTLP_TIMEOUT_MS;
    if (c->retry_ms == 0)
        c->retry_ms = c->timeout_ms > TRACE_RETRY_MS ? c->timeout_ms : TRACE_RETRY_MS;
    if (c->timeout_ms > c->retry_ms)
        c->timeout_ms = c->retry_ms;
}

int trace_config_read(const mesh_trace_options *options, const char *node, const struct trace_warnings *warnings,
                      struct trace_config *config, mesh_reason *why)
{
    const char *wrong = trace_config_take_options(options, config);
    if (wrong == NULL && !trace_config_can_read_files(options, why))
        return MESH_EINVAL;
    if (wrong == NULL) {
        if (options->url == NULL || options->read_environment)
            trace_environment_read(options, warnings, config);
        trace_config_apply_defaults(config, node);
    }
    if (wrong == NULL && config->url == NULL && !config->is_disabled && !options->optional)
        wrong = "expected a URL such as http://127.0.0.1:4318, in the options or in OTEL_EXPORTER_OTLP_ENDPOINT";
    return wrong == NULL ? MESH_OK : reason_set(why, MESH_EINVAL, "%s", wrong);
}

static void trace_pairs_free(const struct trace_pair *pairs, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        free((void *)(uintptr_t)pairs[i].key);
        free((void *)(uintptr_t)pairs[i].value);
    }
}

void trace_config_fini(struct trace_config *config)
{
    trace_pairs_free(config->headers, config->header_count);
    trace_pairs_free(config->attributes, config->attribute_count);
    free(config->url);
    free(config->ca_file);
    free(config->cert_file);
    free(config->key_file);
}

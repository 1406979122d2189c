/* Reads OpenTelemetry's environment variables into the settings that the options have left open: see config.h.
 *
 * Sources: "Environment Variable Specification" and "OpenTelemetry Protocol Exporter" of the OpenTelemetry
 * specification. Unlike there, the endpoint has no default, and without one no other variable is read. */
#include "actor/trace/otel.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "actor/trace/config.h"
#include "actor/trace/pairs.h"
#include "base/util/alloc.h"
#include "base/util/os/os_file.h"

struct otel {
    const mesh_trace_options *options;
    const struct trace_warnings *warnings;
    struct trace_config *config;
    const char *variable;       /* the name of the variable that is being read */
    double ratio;               /* the value of OTEL_TRACES_SAMPLER_ARG */
    bool names_other_collector; /* the variables name a different collector than the URL in the options */
};

/* Takes a variable's value, which is not empty and may be modified. False: it has warned, and changed nothing. */
typedef bool (*otel_take_fn)(struct otel *o, char *value);

static bool otel_warn(const struct otel *o, const char *why)
{
    o->warnings->report(o->warnings->context, o->variable, why);
    return false;
}

/* Passes a variable's value to `take`. Returns whether the variable is set and valid. */
static bool otel_read(struct otel *o, const char *variable, otel_take_fn take)
{
    const char *text = getenv(variable);
    if (text == NULL)
        return false;
    char *copy = must_strdup(text), *value = trace_trim(copy);
    o->variable = variable;
    const bool taken = value[0] != '\0' && take(o, value);
    free(copy);
    return taken;
}

/* Reads an exporter's variable. The one for traces overrides the one for all signals. */
#define OTEL_READ_EXPORTER(o, name, take)                                                                              \
    (void)(otel_read((o), "OTEL_EXPORTER_OTLP_TRACES_" name, (take)) ||                                                \
           otel_read((o), "OTEL_EXPORTER_OTLP_" name, (take)))

/* ---- Whether and where to export ---- */

static bool otel_take_endpoint(struct otel *o, char *value)
{
    if (!trace_url_is_valid(value))
        return otel_warn(o, "expected a URL such as http://127.0.0.1:4318");
    o->config->url = must_strdup(value);
    o->config->url_variable = o->variable;
    o->config->path = strstr(o->variable, "_TRACES_") != NULL ? TRACE_PATH_EXACT : TRACE_PATH_APPENDED;
    return true;
}

static bool otel_disable(struct otel *o)
{
    if (o->options->url != NULL)
        return otel_warn(o, "the node's own setting of a collector takes precedence");
    o->config->is_disabled = true;
    return true;
}

static bool otel_take_disabled(struct otel *o, char *value)
{
    if (strcasecmp(value, "true") == 0)
        return otel_disable(o);
    return strcasecmp(value, "false") == 0 || otel_warn(o, "expected true or false");
}

static bool otel_take_exporters(struct otel *o, char *value)
{
    bool has_otlp = false, has_none = false, has_other = false;
    for (char *name; (name = strsep(&value, ",")) != NULL;) {
        name = trace_trim(name);
        *(strcasecmp(name, "otlp") == 0 ? &has_otlp : strcasecmp(name, "none") == 0 ? &has_none : &has_other) = true;
    }
    if (has_other)
        (void)otel_warn(o, "only otlp and none are supported");
    return has_none && !has_otlp ? otel_disable(o) : has_otlp;
}

/* ---- The request ---- */

static bool otel_take_protocol(struct otel *o, char *value)
{
    const bool is_json = strcasecmp(value, "http/json") == 0;
    if (!is_json && strcasecmp(value, "http/protobuf") != 0)
        return otel_warn(o, "only http/json and http/protobuf are supported, at the collector's HTTP port (4318)");
    o->config->protocol = is_json ? MESH_TRACE_JSON : MESH_TRACE_PROTOBUF;
    return true;
}

static bool otel_take_compression(struct otel *o, char *value)
{
    const bool is_gzip = strcasecmp(value, "gzip") == 0;
    if (!is_gzip && strcasecmp(value, "none") != 0)
        return otel_warn(o, "expected gzip or none");
    o->config->compression = is_gzip ? MESH_TRACE_GZIP : MESH_TRACE_UNCOMPRESSED;
    return true;
}

/* A malformed entry may be a bare secret, so a warning gives only its position. Entries are taken from the end, because
 * the last one of a name wins. */
static bool otel_take_headers(struct otel *o, char *value)
{
    struct trace_pair headers[TRACE_HEADERS_MAX];
    const size_t count = trace_pairs_split(value, headers, TRACE_HEADERS_MAX);
    bool taken = false;
    if (count > TRACE_HEADERS_MAX)
        return otel_warn(o, "expected at most 32 headers");
    for (size_t i = count; i-- > 0;) {
        const bool is_valid = trace_header_is_valid(headers[i]);
        if (is_valid && trace_config_add_header(o->config, headers[i])) {
            taken = true;
            continue;
        }
        char why[160];
        snprintf(why, sizeof why, "entry %zu is left out: expected %s", i + 1,
                 is_valid ? "at most 32 headers"
                          : "NAME=VALUE, percent-encoded, without control characters, and not about the body");
        (void)otel_warn(o, why);
    }
    return taken;
}

static bool otel_take_file(struct otel *o, const char *path, char **file)
{
    mesh_reason why;
    if (!os_file_check_text(path, "the file", &why)) /* the path is not shown, because the value may be a key */
        return otel_warn(o, why.text);
    *file = must_strdup(path);
    return true;
}

static bool otel_take_ca(struct otel *o, char *value)
{
    return otel_take_file(o, value, &o->config->ca_file);
}

static bool otel_take_cert(struct otel *o, char *value)
{
    return otel_take_file(o, value, &o->config->cert_file);
}

static bool otel_take_key(struct otel *o, char *value)
{
    return o->config->cert_file != NULL ? otel_take_file(o, value, &o->config->key_file)
                                        : otel_warn(o, "there is no client certificate for the key");
}

/* ---- The resource ---- */

static bool otel_take_service(struct otel *o, char *value)
{
    if (strlen(value) >= MESH_NAME_SIZE)
        return otel_warn(o, "expected at most 255 bytes");
    return trace_config_add_attribute(o->config, (struct trace_pair){"service.name", value}) ||
           otel_warn(o, "expected at most 128 attributes");
}

/* Takes a list of resource attributes. One invalid entry discards the whole list. */
static bool otel_take_attributes(struct otel *o, char *value)
{
    struct trace_pair pairs[TRACE_ATTRIBUTES_MAX];
    const size_t count = trace_pairs_split(value, pairs, TRACE_ATTRIBUTES_MAX);
    if (o->config->attribute_count + count > TRACE_ATTRIBUTES_MAX)
        return otel_warn(o, "expected at most 128 attributes");
    for (size_t i = 0; i < count; i++)
        if (pairs[i].key == NULL || strlen(pairs[i].key) > TRACE_ATTRIBUTE_BYTES ||
            strlen(pairs[i].value) > TRACE_ATTRIBUTE_BYTES)
            return otel_warn(o, "expected KEY=VALUE,..., percent-encoded, with at most 2048 bytes in each part");
    for (size_t i = count; i-- > 0;)
        (void)trace_config_add_attribute(o->config, pairs[i]);
    return true;
}

/* ---- Numbers ---- */

/* Stores a number from 1 to max. The value 0 is stored as `zero`, or is invalid if `zero` is 0. */
static bool otel_take_number(struct otel *o, const char *value, uint32_t max, uint32_t zero, uint32_t *number)
{
    char why[64];
    const unsigned long long given = value[strspn(value, "0123456789")] == '\0' ? strtoull(value, NULL, 10) : ~0ULL;
    if (given <= max && (given != 0 || zero != 0)) {
        *number = given != 0 ? (uint32_t)given : zero;
        return true;
    }
    snprintf(why, sizeof why, "expected an integer from %d to %lu", zero == 0, (unsigned long)max);
    return otel_warn(o, why);
}

static bool otel_take_timeout(struct otel *o, char *value)
{
    return otel_take_number(o, value, INT32_MAX, MESH_NEVER, &o->config->timeout_ms);
}

static bool otel_take_export_timeout(struct otel *o, char *value)
{
    if (!otel_take_number(o, value, INT32_MAX, MESH_NEVER, &o->config->retry_ms))
        return false;
    /* The variable must not shorten the timeout that an option has set. */
    if (o->config->retry_ms < o->options->timeout_ms)
        o->config->retry_ms = o->options->timeout_ms;
    return true;
}

static bool otel_take_delay(struct otel *o, char *value)
{
    return otel_take_number(o, value, INT32_MAX, 1, &o->config->delay_ms);
}

static bool otel_take_queue_size(struct otel *o, char *value)
{
    return otel_take_number(o, value, TRACE_WAITING_MAX, 0, &o->config->max_waiting);
}

static bool otel_take_batch_size(struct otel *o, char *value)
{
    const uint32_t queue = o->config->max_waiting;
    return otel_take_number(o, value, queue != 0 && queue < TRACE_BATCH_MAX ? queue : TRACE_BATCH_MAX, 0,
                            &o->config->max_batch);
}

/* ---- The sampler ---- */

/* Parses the sampling ratio. It avoids strtod, whose decimal point depends on the program's locale. */
static bool otel_take_ratio(struct otel *o, char *value)
{
    double ratio = 0;
    long exponent = 0, digits = 0;
    for (bool is_fraction = false; (*value >= '0' && *value <= '9') || (*value == '.' && !is_fraction); value++) {
        if (*value != '.') {
            ratio = 10 * ratio + (*value - '0');
            exponent -= is_fraction;
            digits++;
        }
        is_fraction |= *value == '.';
    }
    if (*value == 'e' || *value == 'E') {
        const long given = strtol(value + 1, &value, 10);
        digits = given >= -99 && given <= 99 && value[-1] >= '0' && value[-1] <= '9' ? digits : 0;
        exponent += digits > 0 ? given : 0;
    }
    double scale = 1;
    for (long i = labs(exponent); i > 0; i--)
        scale *= 10;
    ratio = exponent < 0 ? ratio / scale : ratio * scale;
    if (digits == 0 || digits > 99 || *value != '\0' || ratio > 1)
        return otel_warn(o, "expected a number from 0 to 1");
    o->ratio = ratio;
    return true;
}

static bool otel_take_sampler(struct otel *o, char *value)
{
    static const char prefix[] = "parentbased_";
    const bool follows_parent = strncasecmp(value, prefix, strlen(prefix)) == 0;
    const char *root = follows_parent ? value + strlen(prefix) : value;
    o->ratio = strcasecmp(root, "always_off") == 0 ? 0 : 1;
    if (strcasecmp(root, "traceidratio") == 0)
        (void)otel_read(o, "OTEL_TRACES_SAMPLER_ARG", otel_take_ratio);
    else if (strcasecmp(root, "always_on") != 0 && strcasecmp(root, "always_off") != 0)
        return otel_warn(o, "only always_on, always_off and traceidratio are supported, also after parentbased_");
    o->config->sampler =
        (struct spans_sampler){.share = (uint64_t)(o->ratio * (double)SPANS_ALL), .ignores_parent = !follows_parent};
    return true;
}

/* ---- All together ---- */

/* The length of a URL's scheme, host and port. */
static size_t otel_origin_len(const char *url)
{
    const size_t scheme = (size_t)(strstr(url, "://") - url) + strlen("://");
    return scheme + strcspn(url + scheme, "/?#");
}

static bool otel_take_other_endpoint(struct otel *o, char *value)
{
    const char *own = o->options->url;
    const size_t len = otel_origin_len(own);
    o->names_other_collector =
        !trace_url_is_valid(value) || otel_origin_len(value) != len || strncasecmp(value, own, len) != 0;
    if (o->names_other_collector)
        (void)otel_warn(o, "the node's own setting names another collector, so no OTEL_EXPORTER_OTLP variable applies");
    return true;
}

static void otel_read_request(struct otel *o)
{
    const mesh_trace_options *given = o->options;
    OTEL_READ_EXPORTER(o, "HEADERS", otel_take_headers);
    if (given->protocol == 0)
        OTEL_READ_EXPORTER(o, "PROTOCOL", otel_take_protocol);
    if (given->compression == 0)
        OTEL_READ_EXPORTER(o, "COMPRESSION", otel_take_compression);
    if (given->timeout_ms == 0)
        OTEL_READ_EXPORTER(o, "TIMEOUT", otel_take_timeout);
    if (given->ca_file == NULL)
        OTEL_READ_EXPORTER(o, "CERTIFICATE", otel_take_ca);
    if (given->cert_file == NULL) {
        OTEL_READ_EXPORTER(o, "CLIENT_CERTIFICATE", otel_take_cert);
        OTEL_READ_EXPORTER(o, "CLIENT_KEY", otel_take_key);
    }
}

static void otel_read_batching(struct otel *o)
{
    const mesh_trace_options *given = o->options;
    if (given->delay_ms == 0)
        (void)otel_read(o, "OTEL_BSP_SCHEDULE_DELAY", otel_take_delay);
    if (given->retry_ms == 0)
        (void)otel_read(o, "OTEL_BSP_EXPORT_TIMEOUT", otel_take_export_timeout);
    if (given->max_waiting == 0)
        (void)otel_read(o, "OTEL_BSP_MAX_QUEUE_SIZE", otel_take_queue_size);
    if (given->max_batch == 0)
        (void)otel_read(o, "OTEL_BSP_MAX_EXPORT_BATCH_SIZE", otel_take_batch_size);
}

void trace_environment_read(const mesh_trace_options *options, const struct trace_warnings *warnings,
                            struct trace_config *config)
{
    struct otel o = {.options = options, .warnings = warnings, .config = config};
    (void)otel_read(&o, "OTEL_SDK_DISABLED", otel_take_disabled);
    (void)otel_read(&o, "OTEL_TRACES_EXPORTER", otel_take_exporters);
    if (config->url == NULL && !config->is_disabled)
        OTEL_READ_EXPORTER(&o, "ENDPOINT", otel_take_endpoint);
    if (config->url == NULL)
        return;
    /* Another collector's credentials must not be sent to this one, and its CA would make every request fail. */
    if (options->url != NULL)
        OTEL_READ_EXPORTER(&o, "ENDPOINT", otel_take_other_endpoint);
    if (!o.names_other_collector)
        otel_read_request(&o);
    otel_read_batching(&o);
    if (options->service == NULL)
        (void)otel_read(&o, "OTEL_SERVICE_NAME", otel_take_service);
    (void)otel_read(&o, "OTEL_RESOURCE_ATTRIBUTES", otel_take_attributes);
    if (options->one_in == 0)
        (void)otel_read(&o, "OTEL_TRACES_SAMPLER", otel_take_sampler);
}

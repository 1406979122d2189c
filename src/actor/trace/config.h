/* The settings of span export. Each comes from mesh_trace_options if it is set there, else from OpenTelemetry's
 * environment variables if the options allow that, else from a default.
 *
 * An invalid option is an error. An invalid variable is reported and treated as unset, as the specification of the
 * variables demands: they are often set for a whole machine or pod, and must not keep a node from starting.
 *
 *    config.c   the options and the defaults
 *    otel.c     the variables */
#ifndef ACTOR_TRACE_CONFIG_H
#define ACTOR_TRACE_CONFIG_H

#include <mesh/trace.h>

#include "actor/trace/pairs.h"
#include "actor/trace/spans.h"

enum {
    TRACE_HEADERS_MAX = 32,
    TRACE_ATTRIBUTES_MAX = 128,
    TRACE_ATTRIBUTE_BYTES = 2048, /* the most bytes of an attribute's key or value */
    TRACE_WAITING_MAX = 1 << 20,
    TRACE_BATCH_MAX = 8192, /* keeps a request below the 20 MiB that collectors accept */
};

/* ---- The settings ---- */

/* How the path of the URL is completed. */
enum trace_path {
    TRACE_PATH_DEFAULT,  /* an empty path becomes /v1/traces */
    TRACE_PATH_EXACT,    /* the path stays as it is */
    TRACE_PATH_APPENDED, /* v1/traces is appended */
};

/* The settings of span export. The struct owns all its strings. */
struct trace_config {
    char *url; /* NULL: nothing is exported */
    enum trace_path path;
    const char *url_variable; /* the static name of the variable that gave the URL; NULL if an option gave it */
    bool is_disabled;         /* a variable has turned the export off */

    struct trace_pair headers[TRACE_HEADERS_MAX];
    size_t header_count;
    /* The attributes of the resource, with room for the two default ones. */
    struct trace_pair attributes[TRACE_ATTRIBUTES_MAX + 2];
    size_t attribute_count;

    char *ca_file, *cert_file, *key_file; /* each may be NULL */
    enum mesh_trace_protocol protocol;
    enum mesh_trace_compression compression;
    struct spans_sampler sampler;
    uint32_t max_waiting, max_batch, delay_ms, timeout_ms, retry_ms;
};

/* Receives a problem with a variable. `why` quotes no value that may be secret. */
struct trace_warnings {
    void (*report)(void *context, const char *variable, const char *why);
    void *context;
};

/* Fills *config, which needs trace_config_fini in any case. `node` is the default service.instance.id. Returns
 * MESH_EINVAL, with why filled, for an invalid option. Checks that the files are readable. */
int trace_config_read(const mesh_trace_options *options, const char *node, const struct trace_warnings *warnings,
                      struct trace_config *config, mesh_reason *why);
void trace_config_fini(struct trace_config *config);

/* ---- Shared by config.c and otel.c ---- */

/* Whether a URL has the scheme http or https, and a host. */
bool trace_url_is_valid(const char *url);

/* Whether a header is well-formed, and is none of those that describe the body. */
bool trace_header_is_valid(struct trace_pair header);

/* These add a copy of a header or an attribute, unless one with this key exists. They return false if there are too
 * many. */
bool trace_config_add_header(struct trace_config *config, struct trace_pair header);
bool trace_config_add_attribute(struct trace_config *config, struct trace_pair attribute);

#endif

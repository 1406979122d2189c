/* The name, kind, attributes and status of a span in OpenTelemetry's terms: see otlp.h. */
#include "actor/trace/otlp.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "base/term/traceparent.h"

enum { OTLP_KIND_SERVER = 2, OTLP_KIND_CLIENT = 3, OTLP_KIND_CONSUMER = 5 };

static void otlp_add(struct otlp_span *out, struct otlp_attribute attribute)
{
    assert(out->attribute_count < OTLP_SPAN_ATTRIBUTES);
    out->attributes[out->attribute_count++] = attribute;
}

static void otlp_add_text(struct otlp_span *out, const char *key, mesh_bytes text)
{
    otlp_add(out, (struct otlp_attribute){.key = key, .type = OTLP_STRING, .text = text});
}

/* The reason of a failed attempt is "status CODE" or "ERROR: DETAIL", and its type that code or error. */
static void otlp_describe_fetch(const struct span *span, struct otlp_span *out)
{
    const char *type = span->reason + (strncmp(span->reason, "status ", 7) == 0 ? 7 : 0);
    const size_t method_len = strcspn(span->request, " ");
    snprintf(out->name, sizeof out->name, "%s", span->request);
    out->kind = OTLP_KIND_CLIENT;
    otlp_add_text(out, "http.request.method", (mesh_bytes){span->request, method_len});
    otlp_add_text(out, "peer.service", mesh_str(span->request + method_len + 1));
    if (span->status != 0)
        otlp_add(out,
                 (struct otlp_attribute){.key = "http.response.status_code", .type = OTLP_INT, .number = span->status});
    if (span->error != MESH_OK)
        otlp_add_text(out, "error.type", (mesh_bytes){type, strcspn(type, ":")});
    if (span->attempt > 1)
        otlp_add(out, (struct otlp_attribute){
                          .key = "http.request.resend_count", .type = OTLP_INT, .number = span->attempt - 1});
}

void otlp_describe(const struct otlp_source *source, const struct span *span, struct otlp_span *out)
{
    static const char *const verbs[] = {
        [SPAN_CALL] = "call",         [SPAN_CAST] = "cast",   [SPAN_POST] = "post",      [SPAN_REMINDER] = "reminder",
        [SPAN_RETURNED] = "returned", [SPAN_FETCH] = "fetch", [SPAN_FETCHED] = "fetched"};
    snprintf(out->name, sizeof out->name, "%s %s/%s", verbs[span->kind], span->capability, span->module);
    out->kind = span->kind == SPAN_CALL ? OTLP_KIND_SERVER : OTLP_KIND_CONSUMER;
    out->has_parent = traceparent_is_id(span->parent.span_id, sizeof span->parent.span_id);
    out->error = span->error == MESH_OK ? NULL : span->reason[0] != '\0' ? span->reason : mesh_strerror(span->error);
    out->attribute_count = 0;
    otlp_add_text(out, "mesh.capability", mesh_str(span->capability));
    otlp_add_text(out, "mesh.module", mesh_str(span->module));
    otlp_add_text(out, "mesh.id", (mesh_bytes){span->id, span->id_len});
    otlp_add_text(out, "mesh.node", mesh_str(source->node));
    otlp_add(out, (struct otlp_attribute){.key = "mesh.wait_ns", .type = OTLP_INT, .number = span->wait_ns});
    if (span->started)
        otlp_add(out, (struct otlp_attribute){.key = "mesh.started", .type = OTLP_TRUE});
    if (span->repeat)
        otlp_add(out, (struct otlp_attribute){.key = "mesh.repeat", .type = OTLP_TRUE});
    if (span->kind == SPAN_FETCH)
        otlp_describe_fetch(span, out);
    else if (span->error != MESH_OK)
        otlp_add_text(out, "error.type", mesh_str(mesh_error_name(span->error)));
}

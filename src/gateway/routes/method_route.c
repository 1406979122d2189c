/* The routes that need the catalog: the typed part of POST /call/CAPABILITY/MODULE/ID/METHOD and /cast/..., which
 * call_route.c sends, and GET /openapi.json.
 *
 * A request that fits the cached catalog is sent at once. Before one is refused, it waits for a newer catalog, so a
 * module is reachable as soon as a node has it. The process checks the arguments again, since it may run another
 * version. */
#include <stdio.h>

#include <mesh/endpoint.h>
#include <mesh/pattern.h>
#include <mesh/process.h>

#include "base/json/annotation.h"
#include "base/json/convert.h"
#include "base/json/convert_quick.h"
#include "base/json/convert_typed_read.h"
#include "base/term/reply_form.h"
#include "base/util/bytes.h"
#include "base/util/container_of.h"
#include "base/util/os/os_clock.h"
#include "base/util/reason.h"
#include "gateway/routes/catalog.h"
#include "gateway/routes/exchange.h"
#include "gateway/routes/openapi.h"

enum {
    METHOD_ROUTE_FRESH_MS = 1000, /* a catalog up to this age may refuse a request to a module that it lists */
    METHOD_ROUTE_STALE_MS = 10000 /* a catalog above this age is renewed in the background */
};

/* ---- The catalog ---- */

/* Runs on any thread. */
static void method_route_on_catalog(struct catalog_waiter *waiter, int error)
{
    exchange_resume_with(container_of(waiter, struct exchange, catalog_waiter), error);
}

/* Asks for a new catalog. If `waits` is set, suspends the exchange until it is there. */
static void method_route_renew(struct exchange *x, bool waits)
{
    struct http_server *server = x->server;
    if (waits) {
        x->catalog_waiter.done = method_route_on_catalog;
        exchange_suspend(x);
    }
    const bool serves = http_serves(http_lock(server));
    if (serves)
        catalog_cache_renew(server->catalogs, waits ? &x->catalog_waiter : NULL);
    http_unlock(server);
    if (waits && !serves)
        exchange_resume_with(x, MESH_ESTOPPING);
}

static bool method_route_has_waited(const struct exchange *x)
{
    return x->catalog_waiter.done != NULL;
}

/* Whether the node has reloaded its modules since x->catalog was gathered. */
static bool method_route_is_outdated(struct exchange *x)
{
    if (x->catalog == NULL || x->catalog->reloads == 0 || method_route_has_waited(x))
        return false;
    const bool is_outdated =
        http_serves(http_lock(x->server)) && catalog_cache_count_reloads(x->server->node) != x->catalog->reloads;
    http_unlock(x->server);
    return is_outdated;
}

/* Sets x->catalog to the latest one, or to NULL if that is outdated, and returns its age. */
static uint64_t method_route_take_catalog(struct exchange *x)
{
    catalog_release(x->catalog);
    x->catalog = catalog_cache_get(x->server->catalogs);
    if (method_route_is_outdated(x)) {
        catalog_release(x->catalog);
        x->catalog = NULL;
    }
    return x->catalog != NULL ? os_now_ms() - x->catalog->finished_ms : UINT64_MAX;
}

static void method_route_respond_missing(struct exchange *x)
{
    exchange_reject(x, 503, "HTTP_CATALOG", x->catalog->missing.text);
    exchange_respond_refusal(x);
}

/* Responds that no catalog could be gathered. No message was sent, so the response must not look like the failure of a
 * call. */
static void method_route_respond_failed(struct exchange *x)
{
    const int error = x->error;
    x->error = MESH_OK;
    exchange_reject(x, 503, error == MESH_ESTOPPING ? mesh_error_name(error) : "HTTP_CATALOG", mesh_strerror(error));
    exchange_respond_refusal(x);
}

/* ---- Requests ---- */

enum method_route_fit { METHOD_ROUTE_NO_MODULE, METHOD_ROUTE_NO_METHOD, METHOD_ROUTE_MISMATCH, METHOD_ROUTE_FITS };

/* Returns the method that the request names, or NULL. Sets *module to its module in this offer, or to NULL. */
static const struct catalog_part *method_route_find(const struct exchange *x, const struct catalog_offer *offer,
                                                    const struct catalog_module **module)
{
    const struct catalog_module *m = *module = catalog_find_module(offer, x->target.capability, x->target.module);
    return m != NULL && m->method_count > 0 ? catalog_find_part(m->types, mesh_str(x->target.method)) : NULL;
}

/* Completes the message for a method that accepts the body. It may annotate the method's name, so that the HTTP status
 * of a refusal reaches this route (base/json/annotation.h). */
static int method_route_finish(const struct exchange *x, const struct catalog_part *method, mesh_buf *message)
{
    return method->type->max != 0 && x->key.len == 0 ? annotation_set(message)
                                                     : MESH_OK; /* C has the status in its reply */
}

static void method_route_accept(struct exchange *x, uint64_t catalog_age_ms)
{
    x->refusal.status = 0;
    if (catalog_age_ms > METHOD_ROUTE_STALE_MS)
        method_route_renew(x, false);
}

/* Builds the message for the first version of the module that accepts the body. Otherwise sets x->refusal, from the
 * version that came closest. */
static enum method_route_fit method_route_match(struct exchange *x, mesh_term body, mesh_buf *message)
{
    enum method_route_fit best = METHOD_ROUTE_NO_MODULE;
    for (const struct catalog_offer *o = x->catalog != NULL ? x->catalog->offers : NULL; o != NULL; o = o->next) {
        const struct catalog_module *m;
        const struct catalog_part *method = method_route_find(x, o, &m);
        mesh_reason reason;
        if (method != NULL && method->type->kind == MESH_SHAPE_METHOD_) {
            int rc = convert_typed_message(method, body, message, &reason);
            rc = rc ? rc : method_route_finish(x, method, message);
            x->result = method->type->parts[0].type;
            if (rc == MESH_OK)
                return METHOD_ROUTE_FITS;
            best = METHOD_ROUTE_MISMATCH;
            if (rc == MESH_ENOMATCH)
                exchange_reject(x, 400, "HTTP_ARGUMENT", reason.text);
            else
                refusal_set(&x->refusal, rc, NULL);
        } else if (m != NULL && best <= METHOD_ROUTE_NO_METHOD) {
            best = METHOD_ROUTE_NO_METHOD;
            if (m->problem != NULL)
                reason_fail(&reason, "the module cannot be described: %s", m->problem);
            exchange_reject(x, 404, "HTTP_PATH",
                            method != NULL        ? "only live clients can invoke this method"
                            : m->method_count > 0 ? "the module has no such method: see mesh describe"
                            : m->problem != NULL  ? reason.text
                                                  : "the module has no typed methods; write a / in an id as %2F");
        }
    }
    return best;
}

static void method_route_respond_no_module(struct exchange *x)
{
    const mesh_names *names = x->catalog->capabilities;
    if (!bytes_text_is_among(x->target.capability, names->name, names->count))
        exchange_respond_error(x, MESH_ENOCAPABILITY, NULL);
    else if (x->catalog->missing.text[0] != '\0')
        method_route_respond_missing(x);
    else
        exchange_respond_error(
            x, MESH_ENOMODULE,
            x->catalog->undescribed == 0 ? NULL : "no node describes this module; BEAM nodes describe none");
}

bool method_route_build(struct exchange *x, mesh_term body, mesh_buf *message)
{
    if (x->error != MESH_OK) {
        method_route_respond_failed(x);
        return false;
    }
    const uint64_t age_ms = method_route_take_catalog(x);
    const enum method_route_fit match = method_route_match(x, body, message);
    if (match == METHOD_ROUTE_FITS) {
        method_route_accept(x, age_ms);
    } else if (!method_route_has_waited(x) && (match == METHOD_ROUTE_NO_MODULE || age_ms > METHOD_ROUTE_FRESH_MS)) {
        x->refusal.status = 0;
        method_route_renew(x, true);
    } else if (match == METHOD_ROUTE_NO_MODULE) {
        method_route_respond_no_module(x);
    } else {
        exchange_respond_refusal(x);
    }
    return match == METHOD_ROUTE_FITS;
}

bool method_route_build_quickly(struct exchange *x, mesh_bytes json, mesh_buf *message)
{
    const struct catalog_module *m;
    const struct catalog_part *method = NULL;
    if (x->error != MESH_OK || x->key.len > 0 ||
        !(convert_starts(json, '{') || convert_starts(json, '[') || convert_starts(json, '"')))
        return false;
    const uint64_t age_ms = method_route_take_catalog(x);
    for (const struct catalog_offer *o = x->catalog != NULL ? x->catalog->offers : NULL; o != NULL && method == NULL;
         o = o->next)
        method = method_route_find(x, o, &m);
    if (method == NULL || method->type->kind != MESH_SHAPE_METHOD_ || !convert_quick_message(method, json, message) ||
        method_route_finish(x, method, message) != MESH_OK)
        return false;
    x->result = method->type->parts[0].type;
    method_route_accept(x, age_ms);
    return true;
}

/* ---- Replies ---- */

/* Whether a reply of this form can be a value of the type. Where the type allows any term, the result is takes_any. */
static bool method_route_may_have(const struct catalog_type *type, const struct reply_form *form, bool takes_any)
{
    type = catalog_unwrap(type);
    if (type->kind == MESH_SHAPE_VARIANT_)
        return form->arity == 2 && catalog_find_part(type, form->tag) != NULL;
    if (form->is_tuple && type->kind != MESH_SHAPE_ANY_) {
        if (type->kind != MESH_SHAPE_TUPLE_ || type->count != form->arity)
            return false;
        type = catalog_unwrap(type->parts[0].type);
    }
    return type->kind == MESH_SHAPE_ATOM_ || (type->kind == MESH_SHAPE_ANY_ && takes_any) ||
           (type->kind == MESH_SHAPE_ENUM_ && catalog_find_part(type, form->tag) != NULL);
}

bool method_route_is_refused(struct exchange *x)
{
    const mesh_term reply = mesh_buf_term(&x->reply);
    const struct reply_form form = reply_form_of(reply);
    char text[sizeof(mesh_reason)];
    mesh_bytes problem;
    if (!reply_form_is_error(&form))
        return false;
    const bool is_usual = form.arity == 2 || form.arity == 3; /* the forms in which Mesh's own handlers refuse */
    const mesh_outcome outcome =
        is_usual ? mesh_outcome_of(MESH_OK, &(mesh_result){.value = reply}) : (mesh_outcome){.value = reply};
    if (mesh_match(outcome.value, "{:bad_argument, _, ~b}", &problem) == MESH_OK && problem.len < sizeof text &&
        convert_is_utf8(problem)) {
        snprintf(text, sizeof text, "%.*s", (int)problem.len, (const char *)problem.data);
        exchange_reject(x, 400, "HTTP_ARGUMENT", text);
    } else if (mesh_match(outcome.value, "{:unknown_method, _}") == MESH_OK) {
        exchange_reject(x, 404, "HTTP_PATH", "the process runs a version of the module without this method");
    } else if ((is_usual && annotation_is_set(reply)) || !method_route_may_have(x->result, &form, !is_usual)) {
        exchange_reject(x, outcome.status != 0 ? outcome.status : 400, "HTTP_REFUSED", "the method refused the call");
        x->refusal_reason = outcome.value;
    }
    return x->refusal.status != 0;
}

mesh_term method_route_result(const struct exchange *x)
{
    const mesh_term reply = mesh_buf_term(&x->reply);
    const struct reply_form form = reply_form_of(reply);
    return reply_form_has_value(&form) && !method_route_may_have(x->result, &form, true) ? form.content : reply;
}

/* ---- OpenAPI ---- */

static void method_route_write_openapi(void *arg)
{
    struct exchange *x = arg;
    x->error = openapi_write(x->catalog, false, &x->json);
}

/* A large document takes long, so it is not written on the loop thread. */
static int method_route_openapi_task(mesh_node *node, void *arg)
{
    struct exchange *x = arg;
    const int rc = mesh_blocking(node, method_route_write_openapi, x);
    exchange_resume_with(x, rc ? rc : x->error);
    return MESH_OK;
}

/* A client generated from a part of the cluster would lack methods, so a missing node is an error. */
void method_route_run_openapi(struct exchange *x)
{
    if (!method_route_has_waited(x)) {
        method_route_renew(x, true);
    } else if (x->error != MESH_OK) {
        method_route_respond_failed(x);
    } else if (x->json.len > 0) {
        exchange_respond_json(x, 200);
    } else {
        (void)method_route_take_catalog(x);
        if (x->catalog->missing.text[0] != '\0')
            method_route_respond_missing(x);
        else
            exchange_spawn(x, method_route_openapi_task);
    }
}

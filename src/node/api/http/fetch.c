/* The functions of mesh/fetch.h and mesh/services.h. Most validate their arguments, apply the defaults, and forward to
 * src/actor/fetch. */
#include <mesh/fetch.h>

#include <string.h>

#include <mesh/services.h>

#include "actor/durable/schemas/schemas.h"
#include "actor/fetch/fetch.h"
#include "actor/fetch/report.h"
#include "actor/fetch/services.h"
#include "actor/runtime/actor_module.h"
#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/process/callback.h"
#include "actor/runtime/runtime.h"
#include "base/term/items.h"
#include "base/util/minmax.h"
#include "base/util/reason.h"
#include "base/util/utf8.h"
#include "node/api/check.h"
#include "node/core/node.h"

static int api_fetch_check(const mesh_process *self, const char *name)
{
    if (check_is_foreign(self, "mesh_fetch"))
        return MESH_ECONTEXT;
    if (self == NULL || self->actor == NULL)
        return MESH_EINVAL;
    const bool is_in_step = !self->actor->class->durable || self->coroutine->step != NULL;
    const bool is_refused =
        callback_rule_for(self->callback, OPERATION_FETCH) == REFUSE || self->coroutine->ending != NULL;
    return is_in_step && !is_refused ? check_name(name) : MESH_ECONTEXT;
}

static int api_fetch_check_request(const mesh_process *self, const mesh_fetch_request *r, mesh_reason *why)
{
    struct runtime *rt = self->runtime;
    if (r == NULL)
        return reason_set(why, MESH_EINVAL, "the request is NULL");
    if (r->size != sizeof *r)
        return reason_set(why, MESH_EINVAL, REASON_WRONG_SIZE(mesh_fetch_request));
    if (r->attempt_message.data != NULL && !self->actor->class->durable)
        return reason_set(why, MESH_ENOTDURABLE, "only a durable process can add headers to each attempt");
    if (r->url == NULL || (r->body.data == NULL && r->body.len > 0) || (unsigned)r->stream > MESH_FETCH_CHUNKS)
        return reason_set(why, MESH_EINVAL, "the request has no url, or an invalid body or stream");
    if (r->body.len > 0 && r->method != NULL && strcmp(r->method, "HEAD") == 0)
        return reason_set(why, MESH_EINVAL, "a HEAD request has no body");
    if (r->service != NULL && r->service[0] == '\0')
        return reason_set(why, MESH_ENOSERVICE, "the name of the service is empty");
    if (r->max_body > rt->options.max_message / 2)
        return reason_set(why, MESH_EINVAL, "max_body exceeds half of the node's max_message");
    if (r->body.len > rt->options.max_message)
        return reason_set(why, MESH_ETOOBIG, "the body exceeds the node's max_message");
    int rc = check_term_argument(rt, "mesh_fetch", "message", r->message);
    rc = rc ? rc : check_term_argument(rt, "mesh_fetch", "start_message", r->start_message);
    rc = rc ? rc : check_term_argument(rt, "mesh_fetch", "event_message", r->event_message);
    return rc ? rc : check_term_argument(rt, "mesh_fetch", "attempt_message", r->attempt_message);
}

static int api_fetch_list_headers(const mesh_fetch_request *r, struct item_list *headers, mesh_term *list)
{
    for (const mesh_fetch_header *h = r->headers; h != NULL && h->name != NULL; h++) {
        if (h->value == NULL)
            return MESH_EBADHEADER;
        ITEMS_ADD(headers, "{~s, ~s}", h->name, h->value);
    }
    if (r->content_type != NULL)
        ITEMS_ADD(headers, "{\"Content-Type\", ~s}", r->content_type);
    return items_list(headers, list);
}

static uint64_t api_fetch_or(uint32_t given, uint64_t otherwise)
{
    return given != 0 ? given : otherwise;
}

static struct fetch_record api_fetch_record(const struct coroutine *c, const mesh_fetch_request *r)
{
    const mesh_term message = r->message.data != NULL ? r->message : term_nil();
    const mesh_term start_message = r->start_message.data != NULL ? r->start_message : message;
    const mesh_term event_message = r->event_message.data != NULL ? r->event_message : message;
    const bool is_stream = r->stream != MESH_FETCH_WHOLE;
    const uint64_t timeout_ms = api_fetch_or(r->timeout_ms, is_stream ? FETCH_STREAM_TIMEOUT_MS : FETCH_TIMEOUT_MS);
    const char *method = r->body.data != NULL ? "POST" : "GET";
    return (struct fetch_record){
        .reason = mesh_str(""),
        .response = term_nil(),
        .service = mesh_str(r->service != NULL ? r->service : ""),
        .method = mesh_str(r->method != NULL ? r->method : method),
        .url = mesh_str(r->url),
        .body = r->body.data != NULL ? r->body : mesh_str(""),
        .trace = tracing_of(c) != NULL ? (mesh_bytes){tracing_of(c), sizeof(mesh_trace)} : mesh_str(""),
        .message = message,
        .start_message = is_stream ? start_message : term_nil(),
        .event_message = is_stream ? event_message : term_nil(),
        .attempt_message = r->attempt_message,
        .stream = r->stream,
        .max_attempts = api_fetch_or(r->attempts, FETCH_ATTEMPTS),
        .retry_ms = api_fetch_or(r->retry_ms, FETCH_RETRY_MS),
        .timeout_ms = timeout_ms,
        .silence_ms = api_fetch_or(r->silence_ms, is_stream ? FETCH_TIMEOUT_MS : timeout_ms),
        .max_body =
            api_fetch_or(r->max_body, min_u64(FETCH_BODY_BYTES, (c->self.runtime->options.max_message + 1) / 2))};
}

/* Whether a start repeats a fetch that is still pending. Code that runs at every start would otherwise fail. */
static bool api_fetch_continues(const struct coroutine *c, const char *name, const mesh_fetch_request *r)
{
    return callback_is_start(&c->self) && !r->replace && fetch_is_pending(c, mesh_str(name));
}

static int api_fetch_start(mesh_process *self, const char *name, const mesh_fetch_request *r, mesh_reason *why)
{
    struct coroutine *c = self->coroutine;
    struct fetch_record record = api_fetch_record(c, r);
    LOCAL_ITEMS(headers);
    int rc = api_fetch_list_headers(r, &headers, &record.headers);
    for (int i = 0; i < (r->stream != MESH_FETCH_WHOLE ? 3 : 1) && rc == MESH_OK && c->step != NULL; i++)
        rc = schemas_admit_saving(c, NULL, FETCH_MESSAGES(&record)[i], false);
    if (rc == MESH_OK && record.attempt_message.len > 0)
        rc = schemas_admit_saving(c, NULL, record.attempt_message, false);
    return rc == MESH_OK ? fetch_start(c, mesh_str(name), record, r->replace, why) : rc;
}

int mesh_fetch(mesh_process *self, const char *name, const mesh_fetch_request *request, mesh_reason *why)
{
    mesh_reason own;
    own.text[0] = '\0';
    int rc = diagnosis_result(__func__, api_fetch_check(self, name));
    if (rc == MESH_OK && self->callback == IN_HANDLER && self->requests.forget && actor_is_typed(self->actor))
        rc = diagnosis_refuse_unsent_fetch(__func__);
    if (rc == MESH_OK && callback_may(self, OPERATION_FETCH)) {
        rc = api_fetch_check_request(self, request, &own);
        if (rc == MESH_OK)
            diagnosis_check_bytes(self->coroutine, "body", request->body);
        if (rc == MESH_OK && !api_fetch_continues(self->coroutine, name, request))
            rc = api_fetch_start(self, name, request, &own);
        if (rc != MESH_OK && rc != MESH_EEXISTS && own.text[0] != '\0')
            fetch_report_refused(self->coroutine, mesh_str(name), own.text);
        if (rc != MESH_OK)
            (void)diagnosis_explain(__func__, rc, "%s", own.text);
        else if (self->callback == IN_HANDLER)
            self->requests.notes |= NOTED_FETCH;
    }
    return reason_set(why, rc, "%s", rc == MESH_OK || own.text[0] != '\0' ? own.text : mesh_strerror(rc));
}

int mesh_attempt_header(mesh_process *self, const char *name, const char *value)
{
    mesh_reason why;
    if (self == NULL || self->actor == NULL || name == NULL || value == NULL)
        return MESH_EINVAL;
    return fetch_set_header(self->coroutine, mesh_str(name), mesh_str(value), &why);
}

int mesh_cancel_fetch(mesh_process *self, const char *name)
{
    const int rc = api_fetch_check(self, name);
    if (rc != MESH_OK || !callback_may(self, OPERATION_FETCH))
        return rc;
    if (fetch_is_pending(self->coroutine, mesh_str(name)))
        self->requests.notes &= (uint8_t)~NOTED_FETCH;
    return fetch_cancel(self->coroutine, mesh_str(name));
}

bool mesh_is_fetching(mesh_process *self, const char *name)
{
    return api_fetch_check(self, name) == MESH_OK && fetch_is_pending(self->coroutine, mesh_str(name));
}

/* ---- Secrets, services and URLs ---- */

static int api_services_check(const mesh_node *node, bool has_arguments, mesh_reason *why)
{
    const int rc = is_stopped(node) ? MESH_ESTOPPED : node == NULL || !has_arguments ? MESH_EINVAL : MESH_OK;
    return rc == MESH_OK ? rc : reason_set(why, rc, "%s", mesh_strerror(rc));
}

int mesh_add_secret_file(mesh_node *node, const char *name, const char *path, mesh_reason *why)
{
    const int rc = api_services_check(node, name != NULL && path != NULL, why);
    return rc == MESH_OK ? services_add_secret(node->services, name, path, mesh_str(NULL), why) : rc;
}

int mesh_set_secret(mesh_node *node, const char *name, mesh_bytes value, mesh_reason *why)
{
    const int rc = api_services_check(node, name != NULL && (value.data != NULL || value.len == 0), why);
    return rc == MESH_OK ? services_add_secret(node->services, name, NULL, value, why) : rc;
}

int mesh_secret(const mesh_process *self, const char *name, mesh_buf *value)
{
    if (self == NULL || name == NULL || value == NULL)
        return MESH_EINVAL;
    const int rc = services_read_secret(mesh_process_node(self)->services, name, value);
    if (rc == MESH_ENOSECRET)
        return diagnosis_explain(__func__, rc, "this node has no secret %.64s: add it with --secret NAME=FILE", name);
    return diagnosis_result(__func__, rc);
}

int mesh_add_service(mesh_node *node, const char *name, const mesh_service_options *options, mesh_reason *why)
{
    const int rc = api_services_check(node, name != NULL && options != NULL && options->size == sizeof *options, why);
    return rc == MESH_OK ? services_add(node->services, name, options, why) : rc;
}

int mesh_allow_fetch_ranges(mesh_node *node, const char *const *ranges, size_t count, mesh_reason *why)
{
    const int rc = api_services_check(node, ranges != NULL || count == 0, why);
    return rc == MESH_OK ? services_allow(node->services, ranges, count, why) : rc;
}

int mesh_url_check(const char *url, mesh_reason *why)
{
    const char *problem = url != NULL ? web_url_parse(mesh_str(url), &(struct web_url){0}) : "the URL is NULL";
    return problem == NULL ? MESH_OK : reason_set(why, url != NULL ? MESH_EBADURL : MESH_EINVAL, "%s", problem);
}

int mesh_url_encode(mesh_bytes text, mesh_buf *out)
{
    static const char digits[] = "0123456789ABCDEF";
    if (out == NULL || (text.data == NULL && text.len > 0))
        return MESH_EINVAL;
    int rc = text.len <= MESH_BUF_MAX_BYTES ? mesh_buf_reserve(out, 3 * text.len + 1) : MESH_ETOOBIG;
    for (size_t i = 0; i < text.len && rc == MESH_OK; i++) {
        const char c = ((const char *)text.data)[i], escape[] = {'%', digits[(uint8_t)c >> 4], digits[c & 15]};
        const bool is_plain = utf8_is_ascii_alnum(c) || (c != '\0' && strchr("-._~", c) != NULL);
        rc = is_plain ? mesh_buf_append(out, &c, 1) : mesh_buf_append(out, escape, sizeof escape);
    }
    if (rc == MESH_OK)
        out->data[out->len] = '\0';
    return rc;
}

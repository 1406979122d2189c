/* Typed calls to many processes at once: mesh_invoke_all, and call_all of C++. They run in the caller, on any thread.
 *
 * In C, each reply is read into one arena and then released. The arena is finally given to the calling handler or task,
 * or copied into the one reply that a plain thread keeps. So no result ends before another. */
#include "node/api/invoke/invoke.h"

#include <string.h>

#include <mesh/cpp_support.h>

#include "actor/runtime/call/call_all.h"
#include "actor/runtime/call/result.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/containers/arena.h"
#include "base/term/fields/memory.h"
#include "base/term/local_buf.h"
#include "base/util/container_of.h"
#include "base/util/log/limits.h"
#include "node/api/call.h"
#include "node/api/check.h"
#include "node/core/node.h"

static int invoke_check_count(mesh_node *node, size_t count)
{
    if (count <= CALL_ASYNC_MAX)
        return MESH_OK;
    return is_live(node) ? limit_refuse(node->runtime.limits, LIMIT_ASYNC_CALLS, MESH_EBUSY) : check_error(node);
}

/* Makes the calls, or ends each with the error rc. */
static void invoke_run_all(mesh_node *node, struct call_all *calls, int rc)
{
    if (rc == MESH_OK && is_live(node))
        call_all_run(&node->runtime, calls);
    else
        call_all_fail(calls, rc != MESH_OK ? rc : check_error(node));
}

/* ---- C ---- */

struct invoke_many {
    struct call_all calls;
    mesh_node *node;
    const mesh_request *to; /* the requests; if NULL, every call fails */
    const mesh_typed_method_ *method;
    mesh_term payload;
    uint8_t *results;              /* may be NULL */
    mesh_invoke_outcome *outcomes; /* may be NULL */
    bool keeps_reasons;
    struct arena *memory;
    mesh_invoke_outcome first; /* the outcome of the first call that has failed */
    size_t first_at;
};

static int invoke_describe(struct call_all *calls, size_t i, mesh_request *request)
{
    const struct invoke_many *many = container_of(calls, struct invoke_many, calls);
    const int rc = invoke_address(many->node, &many->to[i], many->method, many->payload, request);
    return rc == MESH_OK ? api_call_check_request(many->node, "mesh_invoke_all", request, NULL) : rc;
}

/* Returns the public form of a call's error, and records it for the failure of the calling handler. */
static int invoke_explain(const struct invoke_many *many, size_t i, int error)
{
    if (many->to == NULL)
        return error;
    const mesh_request *to = &many->to[i];
    const mesh_request named = {.module = to->module != NULL ? to->module : many->method->module,
                                .capability = to->capability};
    return api_call_public_error("mesh_invoke_all", &named, error);
}

/* Copies a reply's reason into the arena. Returns nil if reasons are not kept, or if out of memory. */
static mesh_term invoke_copy_reason(struct invoke_many *many, const mesh_result *reply)
{
    const mesh_term reason = reply->value;
    uint8_t *copy = many->keeps_reasons && reply->held != NULL ? arena_allocate(&many->memory, reason.len) : NULL;
    return copy != NULL ? (mesh_term){.data = memcpy(copy, reason.data, reason.len), .len = reason.len} : term_nil();
}

static void invoke_take(struct call_all *calls, size_t i, int error, mesh_result *reply)
{
    struct invoke_many *many = container_of(calls, struct invoke_many, calls);
    const mesh_field *row = &many->method->result;
    void *out = many->results != NULL ? many->results + i * row->size : NULL;
    mesh_invoke_outcome outcome = {error == MESH_OK ? invoke_read_into(many->method, reply, out, &many->memory)
                                                    : invoke_explain(many, i, error),
                                   term_nil()};
    const bool is_first = outcome.error != MESH_OK && many->first.error == MESH_OK;
    if (outcome.error != MESH_OK && out != NULL)
        invoke_set_default(row, out);
    if (outcome.error != MESH_OK && (is_first || many->outcomes != NULL))
        outcome.reason = invoke_copy_reason(many, reply);
    if (many->outcomes != NULL)
        many->outcomes[i] = outcome;
    if (is_first) {
        many->first = outcome;
        many->first_at = i;
    }
}

/* Copies a reason to `at`, unless `room` is NULL. Returns the offset after it. */
static size_t invoke_move_reason(mesh_term *reason, uint8_t *room, size_t at)
{
    if (room != NULL)
        reason->data = memcpy(room + at, reason->data, reason->len);
    return at + reason->len;
}

/* Copies all strings, lists and reasons to `room`, or only measures them if that is NULL. Returns their size. */
static size_t invoke_move_all(struct invoke_many *many, uint8_t *room)
{
    const mesh_field *row = &many->method->result;
    size_t at = 0;
    for (size_t i = 0; many->results != NULL && i < many->calls.count; i++) {
        const size_t size = fields_measure(row, many->results + i * row->size);
        if (room != NULL)
            fields_relocate(row, many->results + i * row->size, room + at, size);
        at += invoke_align(size);
    }
    for (size_t i = 0; many->outcomes != NULL && i < many->calls.count; i++)
        if (many->outcomes[i].error != MESH_OK)
            at = invoke_move_reason(&many->outcomes[i].reason, room, at);
    return invoke_move_reason(&many->first.reason, room, at);
}

/* Makes the arena last as long as the caller's results, and consumes it. If that fails, so does every call. */
static void invoke_keep_all(struct invoke_many *many, mesh_result *reply)
{
    if (many->memory == NULL || invoke_give_to_caller(many->memory, reply))
        return;
    uint8_t *room = reply != NULL ? result_extend(reply, invoke_move_all(many, NULL)) : NULL;
    if (room != NULL) {
        (void)invoke_move_all(many, room);
    } else if (reply != NULL) { /* without a reply, no result points into the arena (invoke_lacks_memory) */
        many->first = (mesh_invoke_outcome){MESH_OK, term_nil()};
        for (size_t i = 0; i < many->calls.count; i++) /* MESH_ENOMEM would mean that the calls had no effect */
            invoke_take(&many->calls, i, MESH_ENOREPLY, &(mesh_result){.value = term_nil()});
    }
    arena_free(many->memory);
}

/* Whether anything will keep and read the reasons. A task's memory would otherwise grow with each failed fan-out. */
static bool invoke_needs_reasons(const mesh_result *reply, const mesh_invoke_outcome *outcomes)
{
    const struct coroutine *c = state_pins_caller(); /* a handler may pass a refusal on: invoke_note_refusal */
    return reply != NULL || (c != NULL && (outcomes != NULL || c->self.actor != NULL));
}

int invoke_all(mesh_node *node, const mesh_request *to, mesh_result *reply, mesh_frame_ *frame, const mesh_form_ *form)
{
    struct invoke_many many = {.calls = {form->count_, invoke_describe, invoke_take, reply},
                               .node = node,
                               .to = to,
                               .method = frame->method,
                               .results = frame->result,
                               .outcomes = form->outcomes_,
                               .keeps_reasons = invoke_needs_reasons(reply, form->outcomes_),
                               .first.reason = term_nil()};
    LOCAL_BUF(message);
    int rc = check_reject_call(invoke_check_count(node, form->count_), reply, 0, false); /* also empties the reply */
    if (rc != MESH_OK || form->count_ == 0)
        return rc;
    rc = to == NULL || invoke_lacks_memory(node, frame, reply)
             ? MESH_EINVAL
             : invoke_write(node, frame, INVOKE_IN_PLACE, &message, &many.payload);
    invoke_run_all(node, &many.calls, rc);
    invoke_keep_all(&many, reply);
    if (reply != NULL)
        reply->value = many.first.reason;
    if (many.first.error == MESH_EREFUSED) /* record it again: a later call may have replaced the record */
        return invoke_note_refusal(many.method, many.first.reason);
    return many.first.error != MESH_OK ? invoke_explain(&many, many.first_at, many.first.error) : MESH_OK;
}

/* ---- C++ ---- */

struct invoke_many_of_cpp {
    struct call_all calls;
    mesh_node *node;
    const mesh_request *requests;
    mesh_cpp_take_fn take;
    void *context;
};

static int invoke_describe_of_cpp(struct call_all *calls, size_t i, mesh_request *request)
{
    const struct invoke_many_of_cpp *many = container_of(calls, struct invoke_many_of_cpp, calls);
    *request = many->requests[i];
    return api_call_check_request(many->node, "call_all", request, NULL);
}

static void invoke_take_of_cpp(struct call_all *calls, size_t i, int error, mesh_result *reply)
{
    const struct invoke_many_of_cpp *many = container_of(calls, struct invoke_many_of_cpp, calls);
    many->take(many->context, error != MESH_OK ? api_call_public_error("call_all", &many->requests[i], error) : error,
               reply);
}

int mesh_cpp_call_all(mesh_node *node, const mesh_request *requests, size_t count, mesh_cpp_take_fn take, void *context)
{
    struct invoke_many_of_cpp many = {
        {count, invoke_describe_of_cpp, invoke_take_of_cpp, NULL}, node, requests, take, context};
    const int rc = invoke_check_count(node, count);
    if (rc == MESH_OK)
        invoke_run_all(node, &many.calls, MESH_OK);
    return rc;
}

/* Turns the refusals, rejections and exceptions of typed methods into replies or crashes. C++ actors call these
 * functions of mesh/cpp_support.h, and C actors share them (methods.c). They run as user code. */
#include <mesh/cpp_support.h>

#include <string.h>

#include <mesh/durable.h>
#include <mesh/messages.h>
#include <mesh/pattern.h>
#include <mesh/process.h>

#include "actor/runtime/call/ticket.h"
#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/process/discard.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/json/annotation.h"
#include "base/term/head.h"
#include "base/term/local_buf.h"
#include "base/term/nil.h"
#include "base/term/text/outline.h"

enum { REFUSAL_EXCERPT_BYTES = 64, REFUSAL_CRASH_TEXT_BYTES = 1024 };

/* Replaces the content of buf with {tag, detail}. An empty detail is nil. */
static int refusal_build_tagged(mesh_buf *buf, const char *tag, mesh_term detail)
{
    return detail.len > 0 ? mesh_build(buf, "{~a, ~t}", tag, detail) : mesh_build(buf, "{~a, nil}", tag);
}

static int refusal_crash(mesh_process *self, const char *tag, const mesh_term *detail, const char *text)
{
    if (self == NULL || (self->requests.notes & NOTED_CRASH) != 0) /* keep the reason that mesh_crash has given */
        return MESH_ECRASHED;
    LOCAL_BUF(reason);
    const mesh_bytes cut = {text, detail == NULL ? strnlen(text, REFUSAL_CRASH_TEXT_BYTES) : 0};
    const int rc = detail == NULL ? mesh_build(&reason, "{~a, ~b}", tag, cut)
                   : tag == NULL  ? mesh_put_term(&reason, *detail)
                                  : refusal_build_tagged(&reason, tag, *detail);
    return rc ? rc : process_fail_with(self, mesh_buf_term(&reason));
}

/* Maps the result of a reply. A caller that has timed out is not an error. */
static int refusal_replied(int rc)
{
    return rc == MESH_EREPLIED ? MESH_OK : rc;
}

static int refusal_send(mesh_process *self, const mesh_from *call, mesh_term reason)
{
    if (call == NULL && mesh_attempt(self) != 0)
        return refusal_crash(self, "refused", &reason, NULL);
    if (call == NULL) {
        diagnosis_log(self->coroutine, &self->runtime->log_refusals, "typed actor refused a message", reason);
        self->requests.notes |= NOTED_REFUSAL;
        self->runtime->fetches.on_refusal(self->coroutine, self->coroutine->current);
        return MESH_OK;
    }
    LOCAL_BUF(reply);
    const int rc = refusal_build_tagged(&reply, "error", reason);
    return rc ? rc : refusal_replied(mesh_reply(*call, mesh_buf_term(&reply)));
}

/* Whether the refusal of the method that self runs must undo its step now. If self is NULL, the refusal comes from a
 * mesh::deferred. The running method then continues, and its step may be undone when it returns. */
static bool refusal_rolls_back(const mesh_process *self, const mesh_from *call)
{
    if (self != NULL) {
        const struct coroutine *c = self->coroutine;
        return c->step != NULL && coroutine_step_ops(c)->refusal_needs_undo(c->step);
    }
    const struct coroutine *here = coroutine_here();
    if (call != NULL && call->ticket == ticket_value(call->call) && here != NULL && here->step != NULL)
        coroutine_step_ops(here)->note_refusal(here, call->call);
    return false;
}

int mesh_cpp_refuse_with_status(mesh_process *self, const mesh_from *call, int status, mesh_term reason)
{
    if (refusal_rolls_back(self, call))
        return mesh_roll_back(self, status, reason);
    if (call == NULL || status == 0)
        return refusal_send(self, call, reason);
    const mesh_limits limits = {.bytes = message_runtime(call->call)->options.max_message,
                                .depth = MESH_TERM_MAX_DEPTH,
                                .elements = MESH_TERM_MAX_ELEMENTS};
    LOCAL_BUF(reply);
    int rc = mesh_build(&reply, "{:error, ~i, ~t}", status, reason.len > 0 ? reason : term_nil());
    rc = rc ? rc : annotation_set(&reply);
    rc = rc ? rc : mesh_term_check(reply.data, reply.len, &limits, NULL);
    if (rc != MESH_OK)
        return refusal_send(self, call, reason); /* refusal_send reports an invalid reason */
    ticket_answer_with_status(*call, mesh_buf_term(&reply));
    return MESH_OK;
}

/* Returns the part of a message that should name a method: the first element of a tuple or list, or else all of it. */
static mesh_term refusal_method_of(mesh_term message)
{
    mesh_reader r = mesh_reader_of(message);
    uint32_t count = 0;
    if ((mesh_read_tuple(&r, &count) == MESH_OK || mesh_read_list(&r, &count) == MESH_OK) && count > 0)
        (void)mesh_read_term(&r, &message);
    return message;
}

static int refusal_build_rejection(mesh_buf *reason, mesh_term method, const char *problem, bool has_caller)
{
    mesh_reader r = mesh_reader_of(method);
    mesh_bytes name;
    char text[REFUSAL_EXCERPT_BYTES];
    if (problem != NULL && (mesh_read_atom(&r, &name) == MESH_OK || mesh_read_binary(&r, &name) == MESH_OK))
        return mesh_build(reason, "{:bad_argument, ~a, ~s}", name, problem);
    if (!has_caller && mesh_read_type(&r) != MESH_TYPE_ATOM) /* the reason is logged, and the term may be data */
        return mesh_build(reason, "{:unknown_method, ~s}", outline_type(r));
    if (method.len > sizeof(mesh_reason)) /* the reason must be within the limits of a reply */
        return mesh_build(reason, "{:unknown_method, ~s}", mesh_inspect_text(method, text, sizeof text));
    return refusal_build_tagged(reason, "unknown_method", method);
}

int mesh_cpp_reject(mesh_process *self, const mesh_from *call, mesh_term message, const char *problem)
{
    LOCAL_BUF(reason);
    (void)mesh_read_only(self);
    int rc = refusal_build_rejection(&reason, refusal_method_of(message), problem, call != NULL);
    if (rc == MESH_OK && call != NULL && problem == NULL)
        diagnosis_log_unknown_method(self->coroutine);
    if (call == NULL && mesh_attempt(self) == 0) /* a saved message is tried again, and then kept as a dead letter */
        discard(self->runtime, NULL, self->coroutine->current->kind == MESSAGE_CAST ? DISCARD_CAST : DISCARD_INFO,
                DISCARD_NO_HANDLER);
    return rc ? rc : refusal_send(self, call, mesh_buf_term(&reason));
}

/* A callee's refusal of an argument quotes the value, which only this process should see. A crash reason reaches the
 * log and other callers, so it keeps only the argument's location, and drops the problem and any map key. If a message
 * names an unknown method, the reason keeps only that name. */
int mesh_cpp_crash(mesh_process *self, const char *tag, const mesh_term *detail, const char *text)
{
    mesh_bytes method, problem;
    if (tag != NULL && detail != NULL && strcmp(tag, "unknown_method") == 0) {
        const mesh_term name = refusal_method_of(*detail);
        return refusal_crash(self, tag, &name, text);
    }
    if (detail == NULL || mesh_match(*detail, "{:bad_argument, ~a, ~b}", &method, &problem) != MESH_OK)
        return refusal_crash(self, tag, detail, text);
    mesh_bytes place = {problem.data, 0};
    while (place.len < problem.len && strchr(":[", ((const char *)problem.data)[place.len]) == NULL)
        place.len++;
    LOCAL_BUF(shortened);
    const int rc = mesh_build(&shortened, "{:bad_argument, ~a, ~b}", method, place);
    const mesh_term refusal = mesh_buf_term(&shortened);
    return rc ? rc : refusal_crash(self, tag, &refusal, text);
}

/* ---- Live clients ---- */

/* Replies {:ok, Value}. If the value is known to be valid, the reply is not validated again. */
static int refusal_accept(mesh_from call, mesh_term value)
{
    LOCAL_BUF(reply);
    const int rc = mesh_build(&reply, "{:ok, ~t}", value);
    if (value.owner == MESH_TERM_SOUND && head_is_shallow(value))
        reply.sound = reply.len;
    return rc ? rc : mesh_reply(call, mesh_buf_term(&reply));
}

int mesh_cpp_reply_to_client(mesh_process *self, const mesh_from *call, int status, mesh_term value)
{
    if (status != MESH_CPP_ACCEPTS && refusal_rolls_back(self, call))
        return mesh_roll_back(self, status, value);
    if (call == NULL)
        return MESH_OK;
    if (value.len == 0)
        value = mesh_constant("nil");
    if (status == MESH_CPP_ACCEPTS)
        return refusal_replied(refusal_accept(*call, value));
    if (status == 0)
        return refusal_replied(mesh_replyf(*call, "{:error, ~t}", value));
    return refusal_replied(mesh_replyf(*call, "{:error, ~i, ~t}", status, value));
}

int mesh_cpp_reject_client(mesh_process *self, const mesh_from *call, const char *problem)
{
    (void)mesh_read_only(self);
    if (call == NULL)
        return MESH_OK;
    if (problem != NULL)
        return refusal_replied(mesh_replyf(*call, "{:error, 400, %{reason: \"bad_argument\", detail: ~s}}", problem));
    diagnosis_log_unknown_method(self->coroutine);
    return refusal_replied(mesh_replyf(*call, "{:error, 404, %{reason: \"unknown_method\"}}"));
}

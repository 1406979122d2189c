/* The functions of mesh/cpp_support.h for frames (base/term/frame/frame.h). Only mesh.hpp calls them, so they do not
 * check their arguments. */
#include <mesh/cpp_support.h>

#include <stdio.h>
#include <string.h>

#include "actor/runtime/call/call.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/term/block.h"
#include "base/term/frame/frame.h"
#include "base/term/local_buf.h"
#include "base/util/hot_path.h"
#include "node/api/call.h"
#include "node/api/cast.h"
#include "node/api/check.h"
#include "node/core/node.h"

_Static_assert((int)MESH_CPP_FRAME_MESSAGE == FRAME_TAG_MESSAGE && (int)MESH_CPP_FRAME_RESULT == FRAME_TAG_RESULT &&
                   (int)MESH_CPP_FRAME_CALL == FRAME_TAG_CALL &&
                   (int)MESH_CPP_SIGNATURE_MAX_BYTES == FRAME_SIGNATURE_MAX_BYTES,
               "mesh.hpp writes the frames of the library");

/* Whether a typed class could mistake the term of this method's message for a client's call, a hook or a fetch's
 * result. */
static bool cpp_frames_may_be_envelope(const char *name, size_t arity)
{
    return name[0] == '$' || (arity == 2 && strcmp(name, "join") == 0) ||
           (arity == 3 &&
            (strcmp(name, "event") == 0 || strcmp(name, "request") == 0 || strncmp(name, "fetch", 5) == 0));
}

uint32_t mesh_cpp_frame_type(const char *name, size_t arity, const char *types)
{
    char text[FRAME_SIGNATURE_MAX_BYTES + 1];
    if (types == NULL || strchr(name, '\'') != NULL || cpp_frames_may_be_envelope(name, arity))
        return MESH_CPP_NO_FRAME;
    const size_t len = (size_t)snprintf(text, sizeof text, "'%s'%s", name, types);
    const uint32_t number = len < sizeof text ? frame_intern((mesh_bytes){text, len}) : 0;
    return number != 0 ? number : MESH_CPP_NO_FRAME;
}

static ON_PATH mesh_term cpp_frames_view(const mesh_buf *frame)
{
    return (mesh_term){frame->data, frame->len, MESH_TERM_SOUND};
}

mesh_term mesh_cpp_frame_to_send(const mesh_node *node, const mesh_buf *frame)
{
    const bool fits = is_live(node) && frame_fits(cpp_frames_view(frame), node->runtime.options.max_message);
    return fits ? block_lend(frame) : (mesh_term){0};
}

/* Each element takes at least one byte, so a term of at most MESH_TERM_MAX_ELEMENTS bytes is within the limits of a
 * message, and is marked as valid. */
int mesh_cpp_put_frame_term(mesh_buf *buf, mesh_term frame)
{
    const int rc = mesh_buf_reserve(buf, frame_term_room(frame));
    if (rc != MESH_OK)
        return rc;
    const bool is_alone = buf->len == 0;
    buf->len = (size_t)(frame_write_term(frame, buf->data + buf->len) - buf->data);
    buf->sound = is_alone && buf->len <= MESH_TERM_MAX_ELEMENTS ? buf->len : 0;
    return MESH_OK;
}

/* ---- Casts, calls and replies. They join the paths of typed C ---- */

/* Whether a buf holds a frame that fits, or a term that needs no validation. */
static ON_PATH bool cpp_frames_is_ready(const struct runtime *rt, const mesh_buf *message)
{
    const mesh_term value = mesh_buf_term(message);
    if (__builtin_expect(value.owner != MESH_TERM_SOUND, 0))
        return false;
    return frame_is(value) ? frame_fits(value, rt->options.max_message) : check_is_sound(rt, value);
}

/* Sets *request to `to` with the message, which is a term unless it is a frame that fits. Errors: MESH_ENOMEM. */
static int cpp_frames_complete(const mesh_node *node, const mesh_request *to, const mesh_buf *message, mesh_buf *space,
                               mesh_request *request)
{
    *request = *to;
    request->payload = mesh_buf_term(message);
    if (message->sound != message->len || !frame_is(request->payload))
        return MESH_OK;
    if ((request->payload = mesh_cpp_frame_to_send(node, message)).len > 0)
        return MESH_OK;
    const int rc = mesh_cpp_put_frame_term(space, cpp_frames_view(message));
    request->payload = mesh_buf_term(space);
    return rc;
}

static OFF_PATH int cpp_frames_cast_slow(mesh_node *node, const mesh_request *to, const mesh_buf *message, bool waits)
{
    mesh_request request;
    LOCAL_BUF(term);
    const int rc = cpp_frames_complete(node, to, message, &term, &request);
    return rc ? rc : waits ? mesh_cast_wait(node, &request) : mesh_cast(node, &request);
}

int mesh_cpp_cast(mesh_node *node, const mesh_request *to, mesh_buf *message, bool waits)
{
    return __builtin_expect(
               is_live(node) && !(waits && api_cast_cannot_wait()) && cpp_frames_is_ready(&node->runtime, message), 1)
               ? api_cast_built(node, to, to->module, message, waits)
               : cpp_frames_cast_slow(node, to, message, waits);
}

static OFF_PATH int cpp_frames_call_slow(mesh_node *node, const mesh_request *to, const mesh_buf *message,
                                         mesh_result *result)
{
    mesh_request request;
    LOCAL_BUF(term);
    const int rc = cpp_frames_complete(node, to, message, &term, &request);
    return rc == MESH_OK ? mesh_call(node, &request, result) : check_reject_call(rc, result, 0, false);
}

static OFF_PATH int cpp_frames_end_call(struct call_outcome outcome, const mesh_request *to, mesh_result *result)
{
    result->fault_at = 0;
    result->fault_in_init_arg = false;
    const int rc = call_end_with_result(outcome, result);
    return rc == MESH_OK ? rc : api_call_explain(to, to->module, rc);
}

/* The fast path needs no check that the node is live, since the node of a running coroutine is (see
 * mesh_invoke_frame). */
PATH_ENTRY int mesh_cpp_call(mesh_node *node, const mesh_request *to, mesh_buf *message, uint32_t plain_head,
                             mesh_result *result)
{
    _Static_assert(sizeof message->local >= MESSAGE_INLINE, "a buf has room for a reply that is inline");
    struct coroutine *c = node != NULL ? call_find_caller(&node->runtime) : NULL;
    if (__builtin_expect(c == NULL || to->module == NULL || !check_is_valid_address(to) || to->init_arg.data != NULL ||
                             !cpp_frames_is_ready(&node->runtime, message) || worker_enter() == NULL,
                         0))
        return cpp_frames_call_slow(node, to, message, result);
    const struct call_outcome outcome = call_exchange(c, to, to->module, cpp_frames_view(message), message);
    const struct message *m = outcome.answer;
    if (outcome.error != MESH_OK || m->reply.data != m->inline_reply || load_le32(m->inline_reply) != plain_head)
        return cpp_frames_end_call(outcome, to, result);
    __builtin_memcpy(message->data, m->inline_reply, MESSAGE_INLINE);
    message->len = m->reply.len;
    call_end_without_result(outcome);
    result->held = NULL;
    return MESH_CPP_PLAIN_REPLY;
}

static OFF_PATH int cpp_frames_reply_slow(mesh_from call, const mesh_buf *result)
{
    const mesh_term frame = cpp_frames_view(result);
    if (frame_fits(frame, message_runtime(call.call)->options.max_message))
        return mesh_reply(call, block_lend(result));
    LOCAL_BUF(term);
    const int rc = mesh_cpp_put_frame_term(&term, frame);
    return rc ? rc : mesh_reply(call, mesh_buf_term(&term));
}

PATH_ENTRY int mesh_cpp_reply_with_frame(mesh_from call, const mesh_buf *result)
{
    const bool is_short =
        result->len <= MESSAGE_INLINE &&
        frame_surely_fits(load_le32(result->data), result->len, message_runtime(call.call)->options.max_message);
    PATH_ASSUME(result->len >= FRAME_HEAD_BYTES);
    return __builtin_expect(is_short && ticket_answer_fast(call, result->data, result->len) == MESH_OK, 1)
               ? MESH_OK
               : cpp_frames_reply_slow(call, result);
}

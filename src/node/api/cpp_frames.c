/* The functions of mesh/cpp_support.h for frames (base/term/frame/frame.h). Only mesh.hpp calls them, so they do not
 * check their arguments. */
#include <mesh/cpp_support.h>

#include <stdio.h>
#include <string.h>

#include "actor/runtime/message/message.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/term/frame/frame.h"
#include "base/term/local_buf.h"
#include "base/util/hot_path.h"
#include "node/api/check.h"
#include "node/core/node.h"

_Static_assert((int)MESH_CPP_FRAME_MESSAGE == FRAME_TAG_MESSAGE && (int)MESH_CPP_FRAME_RESULT == FRAME_TAG_RESULT &&
                   (int)MESH_CPP_FRAME_CALL == FRAME_TAG_CALL &&
                   (int)MESH_CPP_SIGNATURE_MAX_BYTES == FRAME_SIGNATURE_MAX_BYTES,
               "mesh.hpp writes the frames of the library");

/* Whether a typed class may take the term of this method's message for a client's call, a hook or a fetch's result. */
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

bool mesh_cpp_frame_fits(const mesh_node *node, const mesh_buf *frame)
{
    return is_live(node) && frame_fits(cpp_frames_view(frame), node->runtime.options.max_message);
}

/* An element takes at least one byte, so a short term is within the limits of a message. */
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

mesh_term mesh_cpp_message_term(const mesh_process *self)
{
    struct message *m = self->coroutine->current;
    return message_make_term(m) ? message_term(m) : (mesh_term){0};
}

static OFF_PATH int cpp_frames_reply_with_term(mesh_from call, const mesh_buf *result)
{
    LOCAL_BUF(term);
    const int rc = mesh_cpp_put_frame_term(&term, cpp_frames_view(result));
    return rc ? rc : mesh_reply(call, mesh_buf_term(&term));
}

int mesh_cpp_reply_with_frame(mesh_from call, const mesh_buf *result)
{
    const mesh_term frame = cpp_frames_view(result);
    return frame_fits(frame, message_runtime(call.call)->options.max_message)
               ? mesh_reply(call, frame)
               : cpp_frames_reply_with_term(call, result);
}

/* The steps of a typed call that all its forms share (mesh/invoke.h). They run in user code, on any thread. */
#ifndef NODE_API_INVOKE_INVOKE_H
#define NODE_API_INVOKE_INVOKE_H

#include <mesh/invoke.h>

struct arena;

/* Rounds a size up, so that what follows it is aligned for any type. */
static inline size_t invoke_align(size_t size)
{
    return (size + _Alignof(max_align_t) - 1) / _Alignof(max_align_t) * _Alignof(max_align_t);
}

/* ---- invoke.c ---- */

/* Whether a waiting caller's result has strings or lists, and nothing would keep their memory. Logs a warning if so. */
bool invoke_lacks_memory(mesh_node *node, const mesh_frame_ *frame, const mesh_result *reply);

enum invoke_writing {
    INVOKE_IN_PLACE, /* the message may lie in the arguments, whose head is then set */
    INVOKE_COPIED,   /* the arguments are only read */
    INVOKE_AS_TERM,  /* for a call with a key, whose message is compared with saved ones */
};

/* Sets *payload to the message, which lies in the arguments or in `space`. It is also a term if no frame can hold the
 * arguments. Errors: those of method_write_message. */
int invoke_write(mesh_node *node, mesh_frame_ *frame, enum invoke_writing how, mesh_buf *space, mesh_term *payload);

/* Sets *request to `to` with this payload and the method's module. Errors: MESH_EINVAL (`to` names another module). */
int invoke_address(mesh_node *node, const mesh_request *to, const mesh_typed_method_ *method, mesh_term payload,
                   mesh_request *request);

/* Reads the reply of a call that has succeeded, and sets *out, which may be NULL, only on success. Its strings and
 * lists go to *memory. The reply must hold its message. After an error, its value is a term: the reason, or the reply
 * that does not fit. Errors: MESH_EREFUSED, MESH_ENOMATCH, MESH_ENOMEM. */
int invoke_read_into(const mesh_typed_method_ *method, mesh_result *reply, void *out, struct arena **memory);

/* Records that a method has refused, for the failure of the calling handler. Returns MESH_EREFUSED. */
int invoke_note_refusal(const mesh_typed_method_ *method, mesh_term reason);

/* Gives the memory of a result to the calling handler or task. A task may free it earlier by releasing kept_reply,
 * unless that is NULL. Returns false, and does nothing, on a plain thread. */
bool invoke_give_to_caller(struct arena *memory, const mesh_result *kept_reply);

/* Gives a result the default of its type, which owns no memory. */
void invoke_set_default(const mesh_field *row, void *value);

/* Implements mesh_invoke for any caller and request, or mesh_invoke_once if `key` is not NULL. */
int invoke_run(mesh_node *node, const mesh_request *to, const mesh_bytes *key, mesh_result *reply, mesh_frame_ *frame);

/* ---- all.c ---- */

/* Implements mesh_invoke_all. */
int invoke_all(mesh_node *node, const mesh_request *to, mesh_result *reply, mesh_frame_ *frame, const mesh_form_ *form);

/* ---- forms.c ---- */

/* If a completion that was just taken from its queue belongs to mesh_invoke_queued, sets its typed outcome. */
void invoke_open_completion(mesh_completion *completion);

#endif

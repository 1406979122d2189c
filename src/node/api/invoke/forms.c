/* The entry of the other forms of a typed call (mesh/invoke.h), and those forms that do not wait.
 *
 * The library keeps their results, so that the program passes no pointer that could dangle. A callback's result is read
 * on its worker, and freed when it returns. A completion's result is read by the thread that takes it, into the memory
 * of its reply. */
#include "node/api/invoke/invoke.h"

#include <stdlib.h>
#include <string.h>

#include "actor/runtime/call/result.h"
#include "actor/runtime/message/message.h"
#include "base/containers/arena.h"
#include "base/term/fields/memory.h"
#include "base/term/frame/native.h"
#include "base/term/local_buf.h"
#include "node/api/call.h"

/* ---- With a callback ---- */

struct invoke_pending {
    const mesh_typed_method_ *method;
    mesh_form_ form; /* a copy of the caller's form; its key must not be used */
    max_align_t value[];
};

/* A callback's result only borrows the call's message. The reader of the result may still change that message, since
 * the call has been answered. */
static void invoke_on_done(void *context, int error, const mesh_result *result)
{
    struct invoke_pending *pending = context;
    struct arena *memory = NULL;
    mesh_result reply = *result;
    if (error == MESH_OK) {
        reply.held = (struct message *)result_message(result);
        error = invoke_read_into(pending->method, &reply, pending->value, &memory);
        reply.held = NULL;
    }
    if (error == MESH_OK)
        reply.value = term_nil();
    else
        invoke_set_default(&pending->method->result, pending->value);
    pending->form.deliver_(pending->form.done_, pending->form.context_, error, &reply, pending->value);
    arena_free(memory);
    free(pending);
}

static int invoke_with_callback(mesh_node *node, const mesh_request *request, const mesh_typed_method_ *method,
                                const mesh_form_ *form)
{
    if (form->done_ == NULL)
        return MESH_EINVAL;
    struct invoke_pending *pending = malloc(sizeof *pending + method->result.size);
    if (pending == NULL)
        return MESH_ENOMEM;
    pending->method = method;
    pending->form = *form;
    const int rc = form->has_key_ ? mesh_call_once_async(node, request, form->key_, invoke_on_done, pending)
                                  : mesh_call_async(node, request, invoke_on_done, pending);
    if (rc != MESH_OK)
        free(pending);
    return rc;
}

/* ---- Through a queue ---- */

/* Reads a result into the reply's own memory: first the value, and then its strings and lists. */
static int invoke_read_into_reply(const mesh_typed_method_ *method, mesh_result *reply, struct arena **memory)
{
    const mesh_field *row = &method->result;
    max_align_t space[4];
    void *value = row->size <= sizeof space ? space : arena_allocate(memory, row->size);
    const int rc = value != NULL ? invoke_read_into(method, reply, value, memory) : MESH_ENOMEM;
    if (rc == MESH_OK || value == NULL)
        reply->value = term_nil();
    if (rc != MESH_OK || row->kind == MESH_FIELD_END_)
        return rc;
    const size_t at = invoke_align(row->size), size = fields_measure(row, value);
    uint8_t *room = result_extend(reply, at + size);
    if (room == NULL)
        return MESH_ENOMEM;
    fields_relocate(row, memcpy(room, value, row->size), room + at, size);
    return MESH_OK;
}

void invoke_open_completion(mesh_completion *completion)
{
    const struct message *m = completion->result.held;
    struct arena *memory = NULL;
    if (m->method == NULL || completion->error != MESH_OK)
        return;
    completion->error = invoke_read_into_reply(m->method, &completion->result, &memory);
    arena_free(memory);
}

/* Whether two descriptions are of the same method with the same types. Each file that declares a method has its own
 * description of it, and a reload may have changed its types. */
static bool invoke_is_same_method(const mesh_typed_method_ *a, const mesh_typed_method_ *b)
{
    return a == b ||
           (strcmp(a->name, b->name) == 0 && strcmp(a->module, b->module) == 0 && a->result.kind == b->result.kind &&
            a->result.size == b->result.size && native_plan_of(a)->number == native_plan_of(b)->number);
}

int mesh_invoke_completed(const mesh_completion *completion, const mesh_typed_method_ *method, void *out)
{
    const struct message *m = completion != NULL ? completion->result.held : NULL;
    if (m == NULL || out == NULL || m->method == NULL || !invoke_is_same_method(m->method, method))
        return MESH_EINVAL;
    if (completion->error == MESH_OK)
        memcpy(out, m->reply.block->bytes, method->result.size);
    return completion->error;
}

/* ---- The entry ---- */

static int invoke_without_waiting(mesh_node *node, const mesh_request *to, mesh_frame_ *frame, const mesh_form_ *form)
{
    mesh_request request;
    mesh_term payload;
    LOCAL_BUF(message);
    const enum invoke_writing how = form->has_key_ ? INVOKE_AS_TERM : INVOKE_COPIED;
    int rc = to != NULL ? invoke_write(node, frame, how, &message, &payload) : MESH_EINVAL;
    if (rc != MESH_OK || (rc = invoke_address(node, to, frame->method, payload, &request)) != MESH_OK)
        return rc;
    return form->kind_ == MESH_FORM_QUEUED_
               ? api_call_queue(node, &request, form->queue_, form->context_, frame->method)
               : invoke_with_callback(node, &request, frame->method, form);
}

int mesh_invoke_form(mesh_node *node, const mesh_request *to, mesh_result *reply, mesh_frame_ *frame,
                     const mesh_form_ *form)
{
    switch (form->kind_) {
    case MESH_FORM_WAITS_:
        return invoke_run(node, to, form->has_key_ ? &form->key_ : NULL, reply, frame);
    case MESH_FORM_ALL_:
        return invoke_all(node, to, reply, frame, form);
    case MESH_FORM_ASYNC_:
    case MESH_FORM_QUEUED_:
        return invoke_without_waiting(node, to, frame, form);
    }
    return MESH_EINVAL;
}

/* The function behind mesh_invoke, and the steps that its other forms share: see invoke.h. */
#include "node/api/invoke/invoke.h"

#include <assert.h>
#include <string.h>

#include <mesh/cpp_support.h>

#include "actor/runtime/call/call.h"
#include "actor/runtime/call/result.h"
#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/modules.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/worker.h"
#include "actor/runtime/typed/scratch.h"
#include "base/containers/arena.h"
#include "base/containers/buffers.h"
#include "base/term/block.h"
#include "base/term/fields/memory.h"
#include "base/term/fields/method.h"
#include "base/term/frame/native.h"
#include "base/term/local_buf.h"
#include "base/term/text/outline.h"
#include "base/term/wire.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "node/api/call.h"
#include "node/api/check.h"
#include "node/core/node.h"

/* ---- Reading a reply ---- */

/* Where a result goes. Without `memory`, its strings and lists last as mesh_invoke promises. */
struct invoke_target {
    const mesh_typed_method_ *method;
    void *out; /* may be NULL */
    struct arena **memory;
    bool is_kept; /* the caller gets the reply, which must therefore be a term */
};

bool invoke_give_to_caller(struct arena *memory, const mesh_result *kept_reply)
{
    struct coroutine *c = (struct coroutine *)state_pins_caller();
    if (c == NULL)
        return false;
    if (kept_reply == NULL || c->self.actor != NULL)
        arena_join(scratch_memory_for(NULL), memory);
    else
        scratch_lend(c, kept_reply, memory);
    return true;
}

/* Makes the memory behind a result last as long as the handler. Elsewhere it ends with the reply if the caller keeps
 * one, so that a loop can free it. Consumes the arena that the result was read into. */
static int invoke_keep(const mesh_field *row, void *value, struct arena *memory, mesh_result *kept_reply)
{
    if (invoke_give_to_caller(memory, kept_reply))
        return MESH_OK;
    assert(kept_reply != NULL); /* invoke_lacks_memory has refused the call otherwise */
    const size_t size = fields_measure(row, value);
    uint8_t *room = result_extend(kept_reply, size);
    if (room != NULL)
        fields_relocate(row, value, room, size);
    arena_free(memory);
    return room != NULL ? MESH_OK : MESH_ENOMEM;
}

void invoke_set_default(const mesh_field *row, void *value)
{
    (void)fields_set_value_default(row, memset(value, 0, row->size));
}

/* Reads a term, or the frame that is the reply's value, into a result. The reply is converted to a term if the caller
 * keeps it, or if its frame cannot be read into the result. */
static int invoke_decode(const mesh_typed_method_ *method, void *value, const mesh_term *term, mesh_result *reply,
                         bool is_kept, struct fields_input *in, struct fields_fault *fault)
{
    const bool is_read =
        frame_is(*term) && native_read(&native_plan_of(method)->result, (mesh_bytes){term->data, term->len}, value,
                                       &(struct native_memory){in->memory, .copies = true});
    if ((is_kept || !is_read) && result_make_term(reply) != MESH_OK)
        return fields_fail(fault, MESH_ENOMEM, "%s", mesh_strerror(MESH_ENOMEM));
    if (is_read)
        return MESH_OK;
    mesh_reader r = mesh_reader_of(*term);
    invoke_set_default(&method->result, value);
    return fields_read_value(&method->result, value, &r, in, fault);
}

/* Reads a result that is not void from the reply's value, or from a term in it. Sets the caller's variable, if there is
 * one, only on success. */
static int invoke_read(const struct invoke_target *t, const mesh_term *term, mesh_result *reply,
                       struct fields_fault *fault)
{
    const mesh_field *row = &t->method->result;
    void *out = t->out;
    struct arena *memory = NULL;
    struct fields_input in = {.source = FIELDS_REPLY, .memory = t->memory != NULL && out != NULL ? t->memory : &memory};
    max_align_t space[4];
    void *value = row->size <= sizeof space ? space : buffers_get(row->size);
    if (value == NULL)
        return fields_fail(fault, MESH_ENOMEM, "%s", mesh_strerror(MESH_ENOMEM));
    int rc = invoke_decode(t->method, value, term, reply, t->is_kept, &in, fault);
    if (rc != MESH_OK || out == NULL)
        arena_free(memory);
    else if (memory != NULL && (rc = invoke_keep(row, value, memory, t->is_kept ? reply : NULL)) != MESH_OK)
        (void)fields_fail(fault, rc, "%s", mesh_strerror(rc));
    if (rc == MESH_OK && out != NULL)
        copy_bytes(out, value, row->size);
    if (value != space)
        buffers_put(value, row->size);
    return rc;
}

int invoke_note_refusal(const mesh_typed_method_ *method, mesh_term reason)
{
    struct coroutine *c = coroutine_here();
    if (c != NULL && c->self.actor != NULL)
        scratch_of(c)->callee_refusal = scratch_copy(c, reason);
    return diagnosis_explain("mesh_invoke", MESH_EREFUSED, "%s has refused", method->name);
}

/* Ends a call whose reply is not simply the result. `misfit` is as for mesh_cpp_open_reply. If it is an error, *fault
 * describes it. */
static OFF_PATH int invoke_open_reply(const struct invoke_target *t, mesh_result *reply, int misfit,
                                      struct fields_fault *fault)
{
    const mesh_field *row = &t->method->result;
    mesh_term content;
    mesh_reason why;
    int rc = misfit != MESH_ENOMEM ? mesh_cpp_open_reply(reply, misfit, &content) : misfit;
    if (rc == MESH_OK && row->kind != MESH_FIELD_END_)
        rc = invoke_read(t, &content, reply, fault);
    if (rc == MESH_OK)
        return rc;
    if (rc == MESH_EREFUSED) {
        reply->value = content;
        return invoke_note_refusal(t->method, content);
    }
    if (row->kind == MESH_FIELD_END_)
        (void)fields_fail(fault, rc, "expected :ok, got %s", outline_text(reply->value, why.text, sizeof why.text));
    (void)fields_explain(fault, rc, &why);
    return diagnosis_explain("mesh_invoke", rc, "the result of %s: %.120s", t->method->name, why.text);
}

/* Reads a method's reply, unless it is one that invoke_read_plain reads. */
static OFF_PATH int invoke_take_reply(const struct invoke_target *t, mesh_result *reply)
{
    const mesh_field *row = &t->method->result;
    struct fields_fault fault;
    const int misfit = row->kind == MESH_FIELD_END_ ? MESH_CPP_FOR_VOID
                       : row->kind == MESH_FIELD_VIEW_ && mesh_cpp_may_be_error(reply->value)
                           ? MESH_CPP_FOR_C_TERM
                           : invoke_read(t, &reply->value, reply, &fault);
    return misfit == MESH_OK ? MESH_OK : invoke_open_reply(t, reply, misfit, &fault);
}

/* Reads a reply that is :ok in its usual encoding, or the frame of a result of numbers. Returns false for any other. A
 * reply that is shorter than a head lies in its message's inline_reply, so four bytes can always be read. */
static ON_PATH bool invoke_read_plain(const mesh_frame_ *frame, const struct native_plan *plan, mesh_bytes reply)
{
    static const uint8_t ok[] = {TAG_SMALL_ATOM_UTF8, 2, 'o', 'k'};
    const uint8_t *values = (const uint8_t *)reply.data + FRAME_HEAD_BYTES;
    if (load_le32(reply.data) != frame_head(FRAME_TAG_RESULT, plan->number))
        return load_le32(reply.data) == load_le32(ok) && frame->method->result.kind == MESH_FIELD_END_;
    if (native_is_flat(&plan->result)) {
        if (frame->result != NULL)
            copy_bytes(frame->result, values, reply.len - FRAME_HEAD_BYTES);
        return true;
    }
    if (plan->result.is_short && frame->result != NULL)
        native_read_short(&plan->result, values, frame->result);
    return plan->result.is_short;
}

/* Reads the frame of any other small result, for a handler or task that keeps no reply. Its strings and lists go to the
 * scratch. Returns false, without setting the caller's variable, if the reply needs invoke_take_reply. */
static OFF_PATH bool invoke_read_frame(const mesh_frame_ *frame, const struct native_plan *plan, mesh_bytes reply)
{
    const struct native_part *part = &plan->result;
    max_align_t value[8];
    if (load_le32(reply.data) != frame_head(FRAME_TAG_RESULT, plan->number) || frame->result == NULL ||
        part->size > sizeof value)
        return false;
    struct native_memory memory = {part->has_pointers ? scratch_memory_for(NULL) : NULL, .copies = true};
    if (!native_read(part, reply, value, &memory))
        return false;
    copy_bytes(frame->result, value, part->size);
    return true;
}

/* Reads the reply of a call that has succeeded. A reply that the caller keeps becomes a term. */
static int invoke_finish(const mesh_frame_ *frame, mesh_result *reply, bool is_kept, struct arena **memory)
{
    const struct native_plan *plan = native_plan_of(frame->method);
    const mesh_term value = reply->value;
    if (invoke_read_plain(frame, plan, (mesh_bytes){value.data, value.len}))
        return is_kept ? result_make_term(reply) : MESH_OK;
    const bool has_type = frame_is(value) && load_le32(value.data) == frame_head(FRAME_TAG_RESULT, plan->number);
    const int rc = has_type ? MESH_OK : result_make_term(reply); /* a peer may have sent a frame of another type */
    const struct invoke_target target = {frame->method, frame->result, memory, is_kept};
    return rc == MESH_OK ? invoke_take_reply(&target, reply) : rc;
}

int invoke_read_into(const mesh_typed_method_ *method, mesh_result *reply, void *out, struct arena **memory)
{
    const int rc = invoke_finish(&(mesh_frame_){.method = method, .result = out}, reply, false, memory);
    if (rc != MESH_OK && frame_is(reply->value)) /* there was no memory to convert the frame */
        reply->value = term_nil();
    return rc;
}

/* ---- Writing a request ---- */

bool invoke_lacks_memory(mesh_node *node, const mesh_frame_ *frame, const mesh_result *reply)
{
    const mesh_field *row = &frame->method->result;
    if (row->kind < MESH_FIELD_STRUCT_ || reply != NULL || frame->result == NULL || state_pins_caller() != NULL ||
        !is_live(node) || (fields_row_pointers(row) & FIELDS_COPIED) == 0)
        return false;
    log_write(&node->runtime.log, MESH_LOG_WARN, "typed call needs a reply to keep its result",
              log_name("module", mesh_str(frame->method->module)), log_name("method", mesh_str(frame->method->name)),
              log_bytes("hint", mesh_str("pass a mesh_result to mesh_invoke, and release it after the last use")));
    return true;
}

/* Whether a request for the module `name` may invoke a method: the name is that of the method's module, or this node
 * has registered that module under it. Otherwise a method of the same name would run, on a state of another type. */
static OFF_PATH bool invoke_may_address(mesh_node *node, const char *name, const mesh_typed_method_ *method)
{
    if (strcmp(name, method->module) == 0 || !is_live(node))
        return true;
    const struct module *m = runtime_module(&node->runtime, name);
    const mesh_module *named = m != NULL ? &module_serving(m)->declared : NULL;
    if (named != NULL && module_is_typed_c(named) && named->methods->name != NULL &&
        strcmp(method_type_of(named->methods)->module, method->module) == 0)
        return true;
    (void)diagnosis_explain("mesh_invoke", MESH_EINVAL, "%.40s is a method of %.40s, not of %.40s", method->name,
                            method->module, name);
    log_limited(&node->runtime.log, &node->runtime.log_bad_values, clock_now_ns(), MESH_LOG_WARN,
                "typed call names another module", log_name("module", mesh_str(method->module)),
                log_name("method", mesh_str(method->name)), log_name("to_module", mesh_str(name)),
                log_bytes("hint", mesh_str("omit .module, or declare that module's methods with MESH_METHODS")));
    return false;
}

/* Writes the message of a call that has no frame. Returns the error of the call. */
static OFF_PATH int invoke_write_term(const mesh_frame_ *frame, mesh_buf *space)
{
    struct fields_fault fault;
    const int rc = method_write_message(frame, space, &fault);
    return rc == MESH_OK ? rc
                         : diagnosis_explain("mesh_invoke", rc, "%s: %.40s%s%.80s", frame->method->name, fault.path,
                                             fault.path[0] != '\0' ? ": " : "", fault.text);
}

/* Returns the frame of a call's arguments, which lies in them or in `space`. Its data is NULL if they need a term. */
static ON_PATH mesh_term invoke_write_frame(const struct runtime *rt, mesh_frame_ *frame,
                                            const struct native_plan *plan, bool may_change, mesh_buf *space)
{
    const uint32_t head = frame_head(FRAME_TAG_CALL, plan->number);
    if (__builtin_expect(frame->is_unfit, 0))
        return (mesh_term){0};
    if (may_change && plan->arguments.flat_limit <= rt->options.max_message) {
        frame->head = head;
        return native_in_place(&plan->arguments, frame + 1);
    }
    if (!native_write(&plan->arguments, head, frame + 1, rt->options.max_message, space))
        return (mesh_term){0};
    PATH_ASSUME(space->data != NULL);
    return (mesh_term){space->data, space->len, MESH_TERM_SOUND};
}

int invoke_write(mesh_node *node, mesh_frame_ *frame, enum invoke_writing how, mesh_buf *space, mesh_term *payload)
{
    const mesh_term framed =
        is_live(node) && how != INVOKE_AS_TERM
            ? invoke_write_frame(&node->runtime, frame, native_plan_of(frame->method), how == INVOKE_IN_PLACE, space)
            : (mesh_term){0};
    const int rc = framed.data != NULL ? MESH_OK : invoke_write_term(frame, space);
    if (rc == MESH_OK)
        *payload = framed.data == NULL ? mesh_buf_term(space) : framed.data == space->data ? block_lend(space) : framed;
    return rc;
}

int invoke_address(mesh_node *node, const mesh_request *to, const mesh_typed_method_ *method, mesh_term payload,
                   mesh_request *request)
{
    if (to->module != NULL && to->module != method->module && !invoke_may_address(node, to->module, method))
        return MESH_EINVAL;
    *request = *to;
    request->module = to->module != NULL ? to->module : method->module;
    request->payload = payload;
    return MESH_OK;
}

/* ---- Calls that wait for one process ---- */

OFF_PATH int invoke_run(mesh_node *node, const mesh_request *to, const mesh_bytes *key, mesh_result *reply,
                        mesh_frame_ *frame)
{
    mesh_result own, *result = reply != NULL ? reply : &own;
    mesh_request request;
    mesh_term payload;
    LOCAL_BUF(message);
    if (to == NULL || invoke_lacks_memory(node, frame, reply))
        return check_reject_call(MESH_EINVAL, reply, 0, false);
    int rc = invoke_write(node, frame, key != NULL ? INVOKE_AS_TERM : INVOKE_IN_PLACE, &message, &payload);
    if (rc != MESH_OK || (rc = invoke_address(node, to, frame->method, payload, &request)) != MESH_OK)
        return check_reject_call(rc, reply, 0, false);
    rc = key != NULL ? mesh_call_once(node, &request, *key, result) : api_call_run(node, &request, &message, result);
    if (rc == MESH_OK)
        rc = invoke_finish(frame, result, reply != NULL, NULL);
    if (reply == NULL)
        result_discard(&own);
    return rc;
}

/* Ends a call of the fast path that has failed, or whose reply needs a mesh_result. `reply` may be NULL. */
static OFF_PATH int invoke_end_call(struct call_outcome outcome, const mesh_request *to, mesh_result *reply,
                                    const mesh_frame_ *frame)
{
    mesh_result own, *result = reply != NULL ? reply : &own;
    result->fault_at = 0;
    result->fault_in_init_arg = false;
    int rc = call_end_with_result(outcome, result);
    rc = rc == MESH_OK ? invoke_finish(frame, result, reply != NULL, NULL)
                       : api_call_explain(to, to->module != NULL ? to->module : frame->method->module, rc);
    if (reply == NULL)
        result_discard(&own);
    return rc;
}

/* The fast path: a handler or task of the node sends a frame, and reads most replies without a mesh_result. The node of
 * a running coroutine is live, unless it is stopping, which call_find_caller tests. */
PATH_ENTRY int mesh_invoke_frame(mesh_node *node, const mesh_request *to, mesh_result *reply, mesh_frame_ *frame)
{
    const char *module = frame->method->module;
    const struct native_plan *plan = native_plan_of(frame->method);
    struct coroutine *c = node != NULL ? call_find_caller(&node->runtime) : NULL;
    if (__builtin_expect(c == NULL || to == NULL || (to->module != NULL && to->module != module) ||
                             !check_is_valid_address(to) || ((uintptr_t)to->init_arg.data | to->init_arg.len) != 0,
                         0))
        return invoke_run(node, to, NULL, reply, frame);
    LOCAL_BUF(space);
    const mesh_term body = invoke_write_frame(&node->runtime, frame, plan, true, &space);
    if (__builtin_expect(body.data == NULL || worker_enter() == NULL, 0))
        return invoke_run(node, to, NULL, reply, frame);
    const struct call_outcome outcome = call_exchange(c, to, module, body, &space);
    if (outcome.error != MESH_OK || reply != NULL || outcome.answer->reply.data == NULL)
        return invoke_end_call(outcome, to, reply, frame);
    const mesh_bytes answer = {outcome.answer->reply.data, outcome.answer->reply.len};
    if (!invoke_read_plain(frame, plan, answer) && !invoke_read_frame(frame, plan, answer))
        return invoke_end_call(outcome, to, NULL, frame);
    call_end_without_result(outcome);
    return MESH_OK;
}

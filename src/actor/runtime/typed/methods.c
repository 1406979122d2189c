/* The handlers of a typed C actor (mesh/actor.h). They follow the rules of mesh/cpp/typed.hpp and public.hpp, and share
 * its refusals (mesh/cpp_support.h). They run as user code.
 *
 * A message is a frame or a term. A frame of one of the module's types is copied to the method's arguments, and any
 * other is read as its term (methods_terms.c). The result is a frame if the caller has asked for one.
 *
 * A method's result is encoded before the state is copied, since it may point into the block that the copy replaces.
 * The reply follows the copy, which may still fail the message. */
#include "actor/runtime/typed/methods.h"

#include <mesh/cpp_support.h>
#include <mesh/messages.h>

#include "actor/runtime/actor_module.h"
#include "actor/runtime/call/deferred_reply.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/hazards/hazards.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/typed/method_table.h"
#include "actor/runtime/typed/pointers.h"
#include "actor/runtime/typed/scratch.h"
#include "actor/runtime/typed/typed_state.h"
#include "base/containers/arena.h"
#include "base/json/convert_typed_read.h"
#include "base/schema/type_graph.h"
#include "base/term/fields/method.h"
#include "base/term/frame/native.h"
#include "base/term/local_buf.h"
#include "base/term/wire.h"

enum {
    METHODS_RESULT_BYTES = 96, /* a larger result is kept in the scratch */
    /* The room for a frame's head before a result, so that a flat result can be sent in place. */
    METHODS_HEAD_ROOM = _Alignof(max_align_t),
    METHODS_UNSET = 0xa5, /* with guard_states, a result is first filled with this byte, to detect that it is not set */
    METHODS_NEAR = 2048   /* an int32 this close to the fill counts as unset (false positives: 1 in a million) */
};

/* The memory of a method's arguments and result. It lies above the stack pointer of methods_run, so it is not in the
 * dead part of the stack (pointers.h). */
struct methods_space {
    union {
        mesh_frame_ head;
        max_align_t align;
        uint8_t bytes[sizeof(mesh_frame_) + METHOD_TABLE_ARGUMENT_BYTES];
    } arguments;
    _Alignas(max_align_t) uint8_t result[METHODS_HEAD_ROOM + METHODS_RESULT_BYTES];
};

static OFF_PATH void *methods_allocate(mesh_process *self, size_t size)
{
    return arena_must_allocate(&scratch_of(self->coroutine)->memory, size);
}

static OFF_PATH void *methods_create_result(mesh_process *self, const struct method_entry *entry, uint8_t *at)
{
    const size_t size = entry->type->result.size;
    if (size > METHODS_RESULT_BYTES)
        at = (uint8_t *)methods_allocate(self, METHODS_HEAD_ROOM + size) + METHODS_HEAD_ROOM;
    return entry->defaults != NULL ? memcpy(at, entry->defaults, size) : memset(at, 0, size);
}

/* Returns a frame with room for `size` bytes of arguments, and with a result that has its defaults. */
static ON_PATH mesh_frame_ *methods_open(mesh_process *self, const struct method_entry *entry, size_t size,
                                         struct methods_space *space)
{
    mesh_frame_ *frame = __builtin_expect(size <= METHOD_TABLE_ARGUMENT_BYTES, 1)
                             ? &space->arguments.head
                             : methods_allocate(self, sizeof *frame + size);
    uint8_t *result = space->result + METHODS_HEAD_ROOM;
    frame->method = entry->type;
    frame->result = __builtin_expect(entry->type->result.size <= NATIVE_SHORT_BYTES && entry->defaults == NULL, 1)
                        ? __builtin_memset(result, 0, NATIVE_SHORT_BYTES)
                        : methods_create_result(self, entry, result);
    return frame;
}

/* ---- The end of a method ---- */

/* Returns MESH_OK, MESH_EREFUSED if the method itself has refused, or the error that fails its message. A refusal by
 * a process that the method has called is not passed on, because its reason may be private. */
static OFF_PATH int methods_outcome(mesh_process *self, int rc)
{
    const struct scratch *s = scratch_of(self->coroutine);
    if ((self->requests.notes & NOTED_CRASH) != 0)
        return MESH_ECRASHED;
    if (rc == MESH_EREFUSED && s->refusal.len == 0)
        return mesh_cpp_crash(self, "refused", &s->callee_refusal, NULL);
    if (rc != MESH_OK || self->requests.roll_back)
        return rc == MESH_EREPLIED ? MESH_ECRASHED : rc;
    return s->refusal.len > 0 ? mesh_cpp_crash(self, "refusal_not_returned", &s->refusal, NULL) : s->failure;
}

/* Answers a message after its method has returned MESH_OK, with this result, or MESH_EREFUSED. */
static int methods_answer(const struct methods_call *call, int rc, mesh_term result)
{
    const struct scratch *s = call->self->coroutine->scratch;
    if (rc == MESH_EREFUSED)
        return (call->client != NULL ? mesh_cpp_reply_to_client : mesh_cpp_refuse_with_status)(call->self, call->from,
                                                                                               s->status, s->refusal);
    if (call->client != NULL)
        return mesh_cpp_reply_to_client(call->self, call->from, MESH_CPP_ACCEPTS, result);
    return call->from != NULL ? mesh_reply(*call->from, result.len > 0 ? result : mesh_constant(":ok")) : MESH_OK;
}

/* Whether to fill the result with METHODS_UNSET. Excludes small integers, which could validly equal the pattern, and
 * structs, which have default values. */
static bool methods_may_mark(const struct methods_call *call, const mesh_field *result)
{
    return call->self->actor->class->is_checked && result->kind != MESH_FIELD_STRUCT_ &&
           (result->size >= sizeof(int32_t) || result->kind == MESH_FIELD_BOOL_);
}

/* Whether a result still holds METHODS_UNSET. An integer near that value counts too, as after `+=` on an unset one. */
static bool methods_has_mark(const mesh_field *row, const uint8_t *result)
{
    uint8_t mark[sizeof(mesh_term)];
    memset(mark, METHODS_UNSET, sizeof mark);
    if (row->kind > MESH_FIELD_UINT_)
        return memcmp(result, mark, row->size) == 0;
    const uint64_t reach = row->size == sizeof(int32_t) ? METHODS_NEAR : UINT32_MAX;
    return fields_load(result, row->size, false) - fields_load(mark, row->size, false) + reach <= 2 * reach;
}

static void methods_check_mark(const struct methods_call *call, const mesh_field *row, uint8_t *result)
{
    if (!methods_has_mark(row, result))
        return;
    hazard_report(call->self->coroutine, HAZARD_UNSET_RESULT, NULL);
    (void)fields_set_value_default(row, memset(result, 0, row->size));
}

/* Sets *reply to the frame of a result that is not void, if the caller accepts one. It may lie in `space`. Returns
 * false if the result needs a term, or points into `dead`. */
static ON_PATH bool methods_write_frame(const struct methods_call *call, const struct method_entry *entry, void *result,
                                        mesh_bytes dead, mesh_buf *space, mesh_term *reply)
{
    const struct native_part *part = &entry->plan.result;
    const uint32_t head = frame_head(FRAME_TAG_RESULT, entry->plan.number);
    const size_t max_bytes = call->self->runtime->options.max_message;
    if (call->message.data[0] != FRAME_TAG_CALL)
        return false;
    if (part->flat_limit <= max_bytes) {
        __builtin_memcpy((uint8_t *)result - sizeof head, &head, sizeof head);
        *reply = native_in_place(part, result);
        return true;
    }
    if (!native_write_around(part, head, result, max_bytes, space, &(struct native_ranges){.dead = dead}))
        return false;
    *reply = (mesh_term){space->data, space->len, MESH_TERM_SOUND};
    return true;
}

static OFF_PATH int methods_write_term(mesh_process *self, const mesh_field *row, void *result, mesh_buf *space)
{
    struct fields_fault fault;
    mesh_reason why;
    const int rc = fields_write_value(row, result, space, &fault);
    if (rc == MESH_OK) {
        space->sound = fields_is_sound(row, space->len) ? space->len : 0;
        return rc;
    }
    (void)fields_explain(&fault, rc, &why);
    return diagnosis_explain("", mesh_cpp_crash(self, "bad_result", NULL, mesh_error_name(rc)), "%s", why.text);
}

/* Checks the pointers of a result that is not void, and sets *reply to its frame or term. That may lie in `space`. The
 * writer of a frame tests for the dead stack itself. */
static ON_PATH int methods_write_result(const struct methods_call *call, const struct method_entry *entry, void *result,
                                        mesh_bytes dead, mesh_buf *space, mesh_term *reply)
{
    struct coroutine *c = call->self->coroutine;
    const struct scratch *s = c->scratch;
    const bool has_views = entry->result_has_pointers && s != NULL && (s->tracks_views || s->rows.rings != NULL);
    if (!has_views && methods_write_frame(call, entry, result, dead, space, reply))
        return MESH_OK;
    int rc = entry->result_has_pointers ? pointers_check_result(c, &entry->type->result, result, dead) : MESH_OK;
    if (rc != MESH_OK || (has_views && methods_write_frame(call, entry, result, (mesh_bytes){0}, space, reply)))
        return rc;
    rc = methods_write_term(call->self, &entry->type->result, result, space);
    *reply = mesh_buf_term(space);
    return rc;
}

/* Answers a call with what methods_write_result has written. The reply takes over the memory of `space`. */
static ON_PATH int methods_send(const struct methods_call *call, mesh_term reply, mesh_buf *space)
{
    if (call->client != NULL || reply.owner != MESH_TERM_SOUND || reply.len > call->self->runtime->options.max_message)
        return methods_answer(call, MESH_OK, reply);
    if (reply.len <= MESSAGE_INLINE && ticket_answer_fast(*call->from, reply.data, reply.len) == MESH_OK)
        return MESH_OK;
    return ticket_answer_from(*call->from, reply, space);
}

/* Answers the message of a method that has returned MESH_OK, and whose result does not point into the state. */
static OFF_PATH int methods_reply(const struct methods_call *call, const struct method_entry *entry, void *result)
{
    mesh_term reply = {0};
    if (call->from == NULL || entry->type->result.kind == MESH_FIELD_END_)
        return methods_answer(call, MESH_OK, reply);
    LOCAL_BUF(space);
    const int rc = methods_write_result(call, entry, result, (mesh_bytes){0}, &space, &reply);
    return rc == MESH_OK ? methods_send(call, reply, &space) : rc;
}

/* Whether a message that begins with this byte may get the method's short reply. */
static ON_PATH bool methods_has_short_reply(const struct method_entry *entry, uint8_t tag)
{
    return tag == FRAME_TAG_CALL ? entry->reply_bytes != 0 : entry->reply_bytes == sizeof entry->reply_head;
}

/* Sends the short reply, or returns false if that needs methods_reply. */
static ON_PATH bool methods_reply_short(mesh_from from, const struct method_entry *entry, uint8_t *result)
{
    uint8_t packed[FRAME_HEAD_BYTES + NATIVE_SHORT_BYTES], *reply = result - FRAME_HEAD_BYTES;
    if (entry->plan.result.is_short && !native_is_flat(&entry->plan.result))
        native_write_short(&entry->plan.result, result, (reply = packed) + FRAME_HEAD_BYTES);
    __builtin_memcpy(reply, &entry->reply_head, sizeof entry->reply_head);
    PATH_ASSUME(entry->reply_bytes >= FRAME_HEAD_BYTES && entry->reply_bytes <= sizeof packed);
    return ticket_answer_fast(from, reply, entry->reply_bytes) == MESH_OK;
}

/* ---- Running a method whose arguments have been read. These also answer its message ---- */

/* A method skips the checks and copies if neither its state nor its result has pointers. */
static ON_PATH int methods_serve_unchecked(mesh_process *self, void *state, const struct method_entry *entry,
                                           const void *arguments, void *result)
{
    if (entry->is_const && self->requests.access == ACCESS_UNDECLARED)
        self->requests.access = ACCESS_READS;
    const int rc = entry->serve(self, state, arguments, result);
    return __builtin_expect(rc == MESH_OK && self->coroutine->scratch == NULL, 1) ? rc : methods_outcome(self, rc);
}

/* Returns the stack pointer of its caller: a frame's address is that of its saved frame pointer and return address. */
static OFF_PATH const void *methods_stack_pointer(void)
{
    return (const void *const *)__builtin_frame_address(0) + 2;
}

/* Runs a method between typed_state_begin_method and typed_state_end_method, and sets *dead for the latter. */
static ON_PATH int methods_serve(mesh_process *self, void *state, const struct method_entry *entry,
                                 const void *arguments, void *result, mesh_bytes *dead)
{
    const int rc = entry->serve(self, state, arguments, result);
    const struct coroutine *c = self->coroutine;
    *dead = pointers_dead_stack(c, methods_stack_pointer());
    return __builtin_expect(rc == MESH_OK && c->scratch == NULL, 1) ? rc : methods_outcome(self, rc);
}

/* Runs a direct method (method_table.h) whose state has pointers. */
static ON_PATH int methods_serve_and_keep(mesh_process *self, void *state, const struct method_entry *entry,
                                          const void *arguments, void *result)
{
    mesh_bytes dead;
    typed_state_begin_method(self, state, entry, NULL);
    const int rc = methods_serve(self, state, entry, arguments, result, &dead);
    return typed_state_end_method(self, state, entry, dead, rc);
}

/* Runs a method with the checks of its pointers and its result. Unless `space` is NULL, sets *reply to the result
 * before the state is copied. */
static ON_PATH int methods_serve_checked(const struct methods_call *call, const struct method_entry *entry,
                                         const void *arguments, void *result, mesh_buf *space, mesh_term *reply)
{
    mesh_process *self = call->self;
    const mesh_field *row = &entry->type->result;
    const bool is_marked = __builtin_expect(methods_may_mark(call, row), 0);
    mesh_bytes dead;
    if (is_marked)
        memset(result, METHODS_UNSET, row->size);
    typed_state_begin_method(self, call->state, entry, &call->message);
    int rc = methods_serve(self, call->state, entry, arguments, result, &dead);
    if (rc == MESH_OK && is_marked)
        methods_check_mark(call, row, result);
    if (rc == MESH_OK && space != NULL)
        rc = methods_write_result(call, entry, result, dead, space, reply);
    return typed_state_end_method(self, call->state, entry, dead, rc);
}

/* Runs a method that replies later. It gets the beginning of its handle in place of a result. */
static OFF_PATH int methods_run_later(const struct methods_call *call, const struct method_entry *entry,
                                      const void *arguments)
{
    mesh_handle_ handle = {call->from != NULL ? *call->from : (mesh_from){0},
                           call->client != NULL ? MESH_CALLER_CLIENT_ : MESH_CALLER_OTHER_};
    mesh_bytes dead;
    deferred_reply_note_handle(call->self->actor);
    typed_state_begin_method(call->self, call->state, entry, &call->message);
    int rc = methods_serve(call->self, call->state, entry, arguments, &handle, &dead);
    rc = typed_state_end_method(call->self, call->state, entry, dead, rc);
    return rc == MESH_EREFUSED ? methods_answer(call, rc, (mesh_term){0}) : rc;
}

/* Runs a method, and answers its message. `arguments` points to just after `frame`, unless the arguments are flat. */
static ON_PATH int methods_run(const struct methods_call *call, const struct method_entry *entry, mesh_frame_ *frame,
                               const void *arguments)
{
    if (__builtin_expect(entry->type->is_later, 0))
        return methods_run_later(call, entry, arguments);
    const mesh_from *from = call->from;
    const bool is_checked = !entry->is_plain || entry->result_has_pointers;
    const bool is_short = from != NULL && call->client == NULL && methods_has_short_reply(entry, call->message.data[0]);
    const bool writes_early = is_checked && from != NULL && !is_short && entry->type->result.kind != MESH_FIELD_END_;
    mesh_term reply = {0};
    LOCAL_BUF(space);
    const int rc =
        is_checked ? methods_serve_checked(call, entry, arguments, frame->result, writes_early ? &space : NULL, &reply)
                   : methods_serve_unchecked(call->self, call->state, entry, arguments, frame->result);
    if (rc == MESH_EREFUSED)
        return methods_answer(call, rc, reply);
    if (rc == MESH_OK && writes_early)
        return methods_send(call, reply, &space);
    if (rc != MESH_OK || from == NULL || (is_short && methods_reply_short(*from, entry, frame->result)))
        return rc;
    return methods_reply(call, entry, frame->result);
}

/* ---- The arguments in a term ---- */

static int methods_read(const struct methods_call *call, const mesh_field *first, struct method_message *arguments,
                        mesh_frame_ *frame, mesh_reason *why)
{
    struct arena *memory = NULL;
    struct fields_input in = {.source = call->client != NULL ? FIELDS_PAYLOAD : FIELDS_ARGUMENT, .memory = &memory};
    const int rc = method_read_arguments(first, arguments, &in, frame, why);
    if (memory != NULL)
        arena_join(&scratch_of(call->self->coroutine)->memory, memory);
    return rc;
}

/* Reads a client's payload: the one argument after the client, or a list of several. It is ignored if the method takes
 * no further argument. If its types do not match, it is converted by the rules of a typed HTTP route. */
static int methods_read_payload(const struct methods_call *call, const mesh_method *method, mesh_frame_ *frame,
                                mesh_reason *why)
{
    const mesh_field *who = frame->method->parameters, *first = who + 1;
    struct method_message given = {.arguments = mesh_reader_of(call->client->who), .count = 1};
    mesh_term payload = call->client->payload;
    (void)fields_read_value(who, (char *)frame + who->offset, &given.arguments, &(struct fields_input){0},
                            /* This cannot fail, since mesh_cpp_read_client_call has validated the client. */
                            &(struct fields_fault){0});
    if (first->kind == MESH_FIELD_END_)
        return MESH_OK;
    if (first->kind != MESH_FIELD_VIEW_ && (first->kind != MESH_FIELD_STRUCT_ || fields_is_list(first->details)))
        (void)convert_typed_unwrap(payload, &payload); /* only an optimization */
    given.arguments = mesh_reader_of(payload);
    given.is_list = first[1].kind != MESH_FIELD_END_;
    if ((!given.is_list || mesh_read_list(&given.arguments, &given.count) == MESH_OK) &&
        methods_read(call, first, &given, frame, why) == MESH_OK)
        return MESH_OK;
    LOCAL_BUF(converted);
    int rc = type_graph_convert_payload(TYPE_GRAPH_METHOD, method, call->client->payload, &converted, why);
    if (rc != MESH_OK)
        return rc;
    given = (struct method_message){.arguments =
                                        mesh_reader_of(scratch_copy(call->self->coroutine, mesh_buf_term(&converted)))};
    rc = mesh_read_tuple(&given.arguments, &given.count);
    return rc ? rc : methods_read(call, first, &given, frame, why);
}

int methods_invoke(const struct methods_call *call, const mesh_method *method, struct method_message *arguments)
{
    const struct module *module = actor_module(call->self->actor);
    const struct method_entry *entry = &module->methods->entries[method - module->declared.methods];
    struct methods_space space;
    mesh_reason why;
    mesh_frame_ *frame = methods_open(call->self, entry, entry->type->frame_size - sizeof *frame, &space);
    const int rc = arguments != NULL ? methods_read(call, entry->type->parameters, arguments, frame, &why)
                                     : methods_read_payload(call, method, frame, &why);
    if (rc != MESH_ENOMATCH)
        return rc == MESH_OK ? methods_run(call, entry, frame, frame + 1) : rc;
    return arguments != NULL ? mesh_cpp_reject(call->self, call->from, call->message, why.text)
                             : mesh_cpp_reject_client(call->self, call->from, why.text);
}

/* ---- Messages as frames ---- */

static ON_PATH mesh_term methods_frame_of(const mesh_process *self)
{
    return payload_value(&self->coroutine->current->body);
}

/* Handles the current message, whose frame its method could not read, as a term. */
static OFF_PATH int methods_take_term(mesh_process *self, void *state, const mesh_from *from)
{
    const mesh_term frame = methods_frame_of(self);
    return from != NULL                                     ? methods_call_with_term(self, state, *from, frame)
           : self->coroutine->current->kind == MESSAGE_CAST ? methods_cast_with_term(self, state, frame)
                                                            : methods_info_with_term(self, state, frame);
}

/* Reads the current message's frame. */
static ON_PATH bool methods_read_frame(struct coroutine *c, const struct native_part *part, void *arguments)
{
    const struct message *m = c->current;
    struct native_memory memory = {.arena = part->has_lists ? &scratch_of(c)->memory : NULL};
    if (message_has_inset(m)) {
        memory.inset = m->body.data + m->inset_at;
        memory.inset_content = m->reply.data;
    }
    return native_read(part, (mesh_bytes){m->body.data, m->body.len}, arguments, &memory);
}

/* Runs the method of the current message. caller.call is NULL unless that is a call. */
static OFF_PATH PATH_ENTRY int methods_take_frame(mesh_process *self, void *state, mesh_from caller,
                                                  const struct method_entry *entry)
{
    const mesh_from *from = caller.call != NULL ? &caller : NULL;
    const struct payload *body = &self->coroutine->current->body;
    const struct methods_call call = {self, state, from, {body->data, body->len, MESH_TERM_SOUND}, NULL};
    const struct native_part *part = &entry->plan.arguments;
    struct methods_space space;
    const bool is_flat = native_is_flat(part);
    mesh_frame_ *frame = methods_open(self, entry, is_flat ? 0 : part->size, &space);
    if (!is_flat && !methods_read_frame(self->coroutine, part, frame + 1))
        return methods_take_term(self, state, from);
    return methods_run(&call, entry, frame, is_flat ? (const void *)(call.message.data + FRAME_HEAD_BYTES) : frame + 1);
}

/* Ends a direct method that has failed or refused, or whose reply is not the short one. */
static OFF_PATH int methods_end_direct(mesh_process *self, const mesh_from *from, const struct method_entry *entry,
                                       void *result, int rc)
{
    const struct methods_call call = {self, NULL, from, methods_frame_of(self), NULL};
    return rc == MESH_OK         ? methods_reply(&call, entry, result)
           : rc == MESH_EREFUSED ? methods_answer(&call, rc, (mesh_term){0})
                                 : rc;
}

/* Like methods_take_frame, for a direct method. */
static ON_PATH int methods_take_direct(mesh_process *self, void *state, const mesh_from *from,
                                       const struct method_entry *entry)
{
    const struct payload *body = &self->coroutine->current->body;
    const bool is_short = from != NULL && methods_has_short_reply(entry, body->data[0]);
    const void *arguments = body->data + FRAME_HEAD_BYTES;
    struct methods_space space;
    if (!native_is_flat(&entry->plan.arguments)) {
        if (from == NULL && body->block != NULL && message_has_inset(self->coroutine->current))
            return methods_take_frame(self, state, (mesh_from){0}, entry);
        arguments = &space.arguments.head + 1;
        if (!native_read(&entry->plan.arguments, (mesh_bytes){body->data, body->len}, &space.arguments.head + 1, NULL))
            return methods_take_term(self, state, from);
    }
    uint8_t *result = __builtin_memset(space.result + METHODS_HEAD_ROOM, 0, NATIVE_SHORT_BYTES);
    const int rc = entry->is_plain ? methods_serve_unchecked(self, state, entry, arguments, result)
                                   : methods_serve_and_keep(self, state, entry, arguments, result);
    if (__builtin_expect(rc == MESH_OK && (from == NULL || (is_short && methods_reply_short(*from, entry, result))), 1))
        return MESH_OK;
    return methods_end_direct(self, from, entry, result, rc);
}

/* This and the next function are not inlined, so that the message loop has no memory on its stack to protect. */
static OFF_PATH PATH_ENTRY int methods_take_direct_call(mesh_process *self, void *state, mesh_from from,
                                                        const struct method_entry *entry)
{
    return methods_take_direct(self, state, &from, entry);
}

static OFF_PATH PATH_ENTRY int methods_take_direct_one_way(mesh_process *self, void *state,
                                                           const struct method_entry *entry)
{
    return methods_take_direct(self, state, NULL, entry);
}

ON_PATH int methods_take_call(mesh_process *self, void *state, mesh_from from, const struct method_entry *entry)
{
    return __builtin_expect(entry->is_direct, 1) ? methods_take_direct_call(self, state, from, entry)
                                                 : methods_take_frame(self, state, from, entry);
}

ON_PATH int methods_take_one_way(mesh_process *self, void *state, const struct method_entry *entry,
                                 const uint8_t *frame)
{
    if (!entry->needs_no_memory)
        return entry->is_direct ? methods_take_direct_one_way(self, state, entry)
                                : methods_take_frame(self, state, (mesh_from){0}, entry);
    const int rc = methods_serve_unchecked(self, state, entry, frame + FRAME_HEAD_BYTES, NULL);
    return __builtin_expect(rc == MESH_OK, 1) ? rc : methods_end_direct(self, NULL, entry, NULL, rc);
}

static const struct method_entry *methods_find(const mesh_process *self, mesh_term message)
{
    return method_table_find(actor_module(self->actor)->methods, message.data);
}

int methods_handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    const struct method_entry *entry = methods_find(self, message);
    return entry != NULL ? methods_take_call(self, state, from, entry)
                         : methods_call_with_term(self, state, from, message);
}

int methods_handle_cast(mesh_process *self, void *state, mesh_term message)
{
    const struct method_entry *entry = methods_find(self, message);
    return entry != NULL ? methods_take_one_way(self, state, entry, message.data)
                         : methods_cast_with_term(self, state, message);
}

int methods_handle_info(mesh_process *self, void *state, mesh_term info)
{
    const struct method_entry *entry = methods_find(self, info);
    return entry != NULL ? methods_take_one_way(self, state, entry, info.data)
                         : methods_info_with_term(self, state, info);
}

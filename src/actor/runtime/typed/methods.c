/* The handlers of a typed C actor (mesh/actor.h). They follow the rules of mesh/cpp/typed.hpp and public.hpp, and share
 * its refusals (mesh/cpp_support.h). They run as user code.
 *
 * A message is a frame or a term. A frame of one of the module's types is copied to the method's arguments, and any
 * other is read as its term. The result is a frame if the caller has asked for one.
 *
 * A method's result is encoded before the state is copied, since it may point into the block that the copy replaces.
 * The reply follows the copy, which may still fail the message. */
#include "actor/runtime/typed/typed_state.h"

#include <mesh/cpp_support.h>
#include <mesh/http.h>
#include <mesh/messages.h>

#include "actor/runtime/actor_module.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/hazards/hazards.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/typed/method_table.h"
#include "actor/runtime/typed/scratch.h"
#include "base/containers/arena.h"
#include "base/json/convert_typed_read.h"
#include "base/schema/type_graph.h"
#include "base/term/fields/method.h"
#include "base/term/frame/native.h"
#include "base/term/local_buf.h"
#include "base/term/wire.h"

enum {
    METHODS_NONE = INT32_MIN, /* returned instead of an error: the message names no method. A method may return -1 */
    METHODS_ARGUMENT_BYTES = 192, /* larger arguments, with their mesh_frame_, are kept in the scratch */
    METHODS_RESULT_BYTES = 96,    /* likewise for the result */
    METHODS_ZEROED_BYTES = 32,    /* of a result, whatever its size */
    METHODS_UNSET = 0xa5, /* with guard_states, a result is first filled with this byte, to detect that it is not set */
    METHODS_NEAR = 2048   /* an int32 this close to the fill counts as unset (false positives: 1 in a million) */
};

/* A call, cast or info that is being dispatched to a method. */
struct methods_call {
    mesh_process *self;
    void *state;
    const mesh_from *from; /* NULL unless it is a call */
    mesh_term message;
    const mesh_cpp_client_call *client; /* NULL unless the message is a live client's call */
};

/* The memory of a method's arguments and result. It belongs to a caller of methods_run, so that it is no dead stack. */
struct methods_space {
    union {
        mesh_frame_ head;
        max_align_t align;
        uint8_t bytes[METHODS_ARGUMENT_BYTES];
    } arguments;
    _Alignas(max_align_t) uint8_t result[_Alignof(max_align_t) + METHODS_RESULT_BYTES]; /* after room for a head */
};

static OFF_PATH void *methods_allocate(mesh_process *self, size_t size)
{
    return arena_must_allocate(&scratch_of(self->coroutine)->memory, size);
}

static OFF_PATH void *methods_create_result(mesh_process *self, const struct method_entry *entry, uint8_t *at)
{
    const size_t size = entry->type->result.size;
    if (size > METHODS_RESULT_BYTES)
        at = (uint8_t *)methods_allocate(self, _Alignof(max_align_t) + size) + _Alignof(max_align_t);
    return entry->defaults != NULL ? memcpy(at, entry->defaults, size) : memset(at, 0, size);
}

/* Returns a place for a method's arguments. Its result has its defaults, and room for a frame's head before it. */
static ON_PATH mesh_frame_ *methods_open(mesh_process *self, const struct method_entry *entry,
                                         struct methods_space *space)
{
    const mesh_typed_method_ *type = entry->type;
    mesh_frame_ *frame = __builtin_expect(type->frame_size <= sizeof space->arguments, 1)
                             ? &space->arguments.head
                             : methods_allocate(self, type->frame_size);
    uint8_t *result = space->result + _Alignof(max_align_t);
    frame->method = type;
    frame->result = __builtin_expect(type->result.size <= METHODS_ZEROED_BYTES && entry->defaults == NULL, 1)
                        ? __builtin_memset(result, 0, METHODS_ZEROED_BYTES)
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

/* Whether the caller accepts a frame as the reply. */
static ON_PATH bool methods_may_return_frame(const struct methods_call *call)
{
    return call->message.data[0] == FRAME_TAG_CALL;
}

/* Returns the frame of a flat result that fits a reply, or else an empty term. */
static ON_PATH mesh_term methods_flat_reply(const struct methods_call *call, const struct method_entry *entry,
                                            void *result)
{
    const uint32_t head = frame_head(FRAME_TAG_RESULT, entry->plan.number);
    if (!methods_may_return_frame(call) || entry->plan.result.flat_limit > call->self->runtime->options.max_message)
        return (mesh_term){0};
    __builtin_memcpy((uint8_t *)result - sizeof head, &head, sizeof head);
    return native_in_place(&entry->plan.result, result);
}

/* Sets *reply to a result that is not void, as a frame or a term. That may lie in `space`. */
static int methods_write_result(const struct methods_call *call, const struct method_entry *entry, void *result,
                                mesh_buf *space, mesh_term *reply)
{
    const mesh_field *row = &entry->type->result;
    struct fields_fault fault;
    if ((*reply = methods_flat_reply(call, entry, result)).len > 0)
        return MESH_OK;
    if (!methods_may_return_frame(call) ||
        !native_write(&entry->plan.result, frame_head(FRAME_TAG_RESULT, entry->plan.number), result,
                      call->self->runtime->options.max_message, space)) {
        const int rc = fields_write_value(row, result, space, &fault);
        if (rc != MESH_OK) {
            mesh_reason why;
            (void)fields_explain(&fault, rc, &why);
            return diagnosis_explain("", mesh_cpp_crash(call->self, "bad_result", NULL, mesh_error_name(rc)), "%s",
                                     why.text);
        }
        space->sound = method_is_sound(row) ? space->len : 0;
    }
    *reply = mesh_buf_term(space);
    return MESH_OK;
}

/* ---- Running a method whose arguments are in its frame. These also answer its message ---- */

static OFF_PATH int methods_run_checked(const struct methods_call *call, const struct method_entry *entry,
                                        mesh_frame_ *frame)
{
    struct coroutine *c = call->self->coroutine;
    const mesh_field *row = &entry->type->result;
    const mesh_bytes dead = pointers_dead_stack(c, __builtin_frame_address(0));
    const bool is_marked = methods_may_mark(call, row), has_reply = call->from != NULL && row->kind != MESH_FIELD_END_;
    mesh_term reply = {0};
    LOCAL_BUF(space);
    if (is_marked)
        memset(frame->result, METHODS_UNSET, row->size);
    typed_state_begin_method(call->self, call->state, entry->method, frame, &call->message);
    int rc = entry->serve(call->self, call->state, frame);
    if (rc != MESH_OK || c->scratch != NULL)
        rc = methods_outcome(call->self, rc);
    if (rc == MESH_OK && is_marked)
        methods_check_mark(call, row, frame->result);
    if (rc == MESH_OK && has_reply && entry->result_has_pointers)
        rc = pointers_check_result(c, row, frame->result, dead);
    if (rc == MESH_OK && has_reply)
        rc = methods_write_result(call, entry, frame->result, &space, &reply);
    rc = typed_state_end_method(call->self, call->state, entry->method, dead, rc);
    return rc == MESH_OK || rc == MESH_EREFUSED ? methods_answer(call, rc, reply) : rc;
}

/* Ends a method that has skipped the checks, unless that is only a matter of a short reply. */
static OFF_PATH int methods_end_unchecked(struct methods_call call, const struct method_entry *entry, void *result,
                                          int rc)
{
    mesh_term reply = {0};
    LOCAL_BUF(space);
    rc = rc != MESH_OK || call.self->coroutine->scratch != NULL ? methods_outcome(call.self, rc) : rc;
    if (rc == MESH_OK && call.from != NULL && entry->type->result.kind != MESH_FIELD_END_)
        rc = methods_write_result(&call, entry, result, &space, &reply);
    return rc == MESH_OK || rc == MESH_EREFUSED ? methods_answer(&call, rc, reply) : rc;
}

/* Replies with :ok or a short flat result, or returns false. */
static ON_PATH bool methods_reply_at_once(const struct methods_call *call, const struct method_entry *entry,
                                          void *result)
{
    static const uint8_t ok[] = {TAG_SMALL_ATOM_UTF8, 2, 'o', 'k'};
    const mesh_term reply = entry->type->result.kind == MESH_FIELD_END_ ? (mesh_term){ok, sizeof ok, NULL}
                                                                        : methods_flat_reply(call, entry, result);
    return call->client == NULL && reply.len - 1 < MESSAGE_INLINE &&
           ticket_answer_fast(*call->from, reply.data, reply.len) == MESH_OK;
}

/* A method skips the checks and copies if neither its state nor its result has pointers. */
static ON_PATH int methods_run(const struct methods_call *call, const struct module *module,
                               const struct method_entry *entry, mesh_frame_ *frame)
{
    mesh_process *self = call->self;
    if (!module->is_plain || entry->result_has_pointers)
        return methods_run_checked(&(struct methods_call){self, call->state, call->from, call->message, call->client},
                                   entry, frame);
    if (entry->type->is_const && self->requests.access == ACCESS_UNDECLARED)
        self->requests.access = ACCESS_READS;
    const int rc = entry->serve(self, call->state, frame);
    if (__builtin_expect(rc == MESH_OK && self->coroutine->scratch == NULL, 1) &&
        (call->from == NULL || methods_reply_at_once(call, entry, frame->result)))
        return MESH_OK;
    return methods_end_unchecked(*call, entry, frame->result, rc);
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
                            &(struct fields_fault){0}); /* mesh_cpp_read_client_call has validated it */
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

/* Reads a method's arguments, then runs it or refuses the message. `arguments` is NULL for a live client's call. */
static int methods_invoke(const struct methods_call *call, const mesh_method *method, struct method_message *arguments)
{
    const struct module *module = actor_module(call->self->actor);
    const struct method_entry *entry = &module->methods->entries[method - module->declared.methods];
    struct methods_space space;
    mesh_reason why;
    mesh_frame_ *frame = methods_open(call->self, entry, &space);
    const int rc = arguments != NULL ? methods_read(call, entry->type->parameters, arguments, frame, &why)
                                     : methods_read_payload(call, method, frame, &why);
    if (rc != MESH_ENOMATCH)
        return rc == MESH_OK ? methods_run(call, module, entry, frame) : rc;
    return arguments != NULL ? mesh_cpp_reject(call->self, call->from, call->message, why.text)
                             : mesh_cpp_reject_client(call->self, call->from, why.text);
}

/* ---- Finding the method of a term. These return METHODS_NONE if there is none ---- */

static const mesh_module *methods_module(const mesh_process *self)
{
    return &actor_module(self->actor)->declared;
}

static int methods_dispatch(const struct methods_call *call, bool takes_string)
{
    struct method_message opened;
    const mesh_method *method = method_open_message(call->message, takes_string, &opened)
                                    ? method_find(methods_module(call->self)->methods, opened.name)
                                    : NULL;
    return method != NULL ? methods_invoke(call, method, &opened) : METHODS_NONE;
}

/* Dispatches a live client's call. The method must take a client first; `join` and `left` cannot be called by name. */
static int methods_dispatch_public(const struct methods_call *call)
{
    const mesh_cpp_client_call *client = call->client;
    const mesh_method *method = method_find(methods_module(call->self)->methods, client->name);
    const mesh_field *first = method != NULL ? method_type_of(method)->parameters : NULL;
    const bool is_reserved = bytes_equal_text(client->name, "join") || bytes_equal_text(client->name, "left");
    if (first == NULL || !method_is_client(first) || (is_reserved && client->kind != MESH_CPP_JOIN) ||
        (client->kind == MESH_CPP_REQUEST && first->kind != MESH_FIELD_REQUESTER_))
        return METHODS_NONE;
    return methods_invoke(call, method, NULL);
}

/* Whether a message is a live client's call. Its first bytes rule out most other messages: a client's call is a tuple
 * of 3 or 4 elements that begins with an atom and a map. */
static bool methods_is_of_client(mesh_term message, mesh_cpp_client_call *out)
{
    return message.len > 16 && (message.data[1] == 3 || message.data[1] == 4) && message.data[3] <= 7 &&
           message.data[4 + message.data[3]] == TAG_MAP && mesh_cpp_read_client_call(message, out);
}

/* ---- Messages as terms. If a message is a frame, its term is that of the running message ---- */

static mesh_term methods_term_of(const mesh_process *self, mesh_term message)
{
    return frame_is(message) ? message_term(self->coroutine->current) : message;
}

static OFF_PATH int methods_call_with_term(mesh_process *self, void *state, mesh_from from, mesh_term given)
{
    const mesh_term message = methods_term_of(self, given);
    mesh_cpp_client_call client;
    const bool is_public = methods_is_of_client(message, &client);
    const struct methods_call call = {self, state, &from, message, is_public ? &client : NULL};
    const int rc = is_public ? methods_dispatch_public(&call) : methods_dispatch(&call, true);
    if (rc != METHODS_NONE)
        return rc;
    if (methods_module(self)->handle_call != NULL)
        return typed_state_handle_call(self, state, from, message);
    return is_public || mesh_hook_read(message, &(mesh_hook_request){0}) == MESH_OK
               ? mesh_cpp_reject_client(self, &from, NULL)
               : mesh_cpp_reject(self, &from, message, NULL);
}

static OFF_PATH int methods_cast_with_term(mesh_process *self, void *state, mesh_term given)
{
    const mesh_term message = methods_term_of(self, given);
    const int rc = methods_dispatch(&(struct methods_call){.self = self, .state = state, .message = message}, true);
    return rc != METHODS_NONE                          ? rc
           : methods_module(self)->handle_cast != NULL ? typed_state_handle_cast(self, state, message)
                                                       : mesh_cpp_reject(self, NULL, message, NULL);
}

/* If the module has its own handle_info, a string never names a method: it is data, which a user may have written. */
static OFF_PATH int methods_info_with_term(mesh_process *self, void *state, mesh_term given)
{
    const mesh_term info = methods_term_of(self, given);
    const bool has_handler = methods_module(self)->handle_info != NULL;
    struct methods_call call = {.self = self, .state = state, .message = info};
    const bool is_saved = mesh_attempt(self) != 0;
    const bool is_reminder = is_saved && mesh_match(info, "{:reminder, _, _, _, ~t}", &call.message) == MESH_OK;
    const int rc = is_saved && !is_reminder ? METHODS_NONE : methods_dispatch(&call, !has_handler);
    if (rc != METHODS_NONE)
        return rc;
    if (has_handler)
        return typed_state_handle_info(self, state, info);
    return mesh_cpp_is_left(info) ? MESH_OK : mesh_cpp_reject(self, NULL, call.message, NULL);
}

/* ---- Messages as frames ---- */

static OFF_PATH bool methods_read_frame(mesh_process *self, const struct native_part *part, mesh_term message,
                                        void *arguments)
{
    struct arena **memory = part->has_lists ? &scratch_of(self->coroutine)->memory : NULL;
    return native_read(part, message, arguments, (struct native_memory){.arena = memory});
}

/* Runs the method of a frame. Returns METHODS_NONE if the message must be read as a term. */
static ON_PATH int methods_take_frame(const struct methods_call *call)
{
    const struct module *module = actor_module(call->self->actor);
    const mesh_term message = call->message;
    const struct method_entry *entry =
        __builtin_expect(frame_is(message), 1) ? method_table_find(module->methods, frame_number(message)) : NULL;
    struct methods_space space;
    if (__builtin_expect(entry == NULL, 0))
        return METHODS_NONE;
    mesh_frame_ *frame = methods_open(call->self, entry, &space);
    if (native_is_flat(&entry->plan.arguments))
        copy_bytes((uint8_t *)frame + offsetof(mesh_frame_, head), message.data, message.len);
    else if (!methods_read_frame(call->self, &entry->plan.arguments, message, frame + 1))
        return METHODS_NONE;
    return methods_run(call, module, entry, frame);
}

int methods_handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    const int rc = methods_take_frame(&(struct methods_call){self, state, &from, message, NULL});
    return __builtin_expect(rc != METHODS_NONE, 1) ? rc : methods_call_with_term(self, state, from, message);
}

int methods_handle_cast(mesh_process *self, void *state, mesh_term message)
{
    const int rc = methods_take_frame(&(struct methods_call){self, state, NULL, message, NULL});
    return __builtin_expect(rc != METHODS_NONE, 1) ? rc : methods_cast_with_term(self, state, message);
}

int methods_handle_info(mesh_process *self, void *state, mesh_term info)
{
    const int rc = methods_take_frame(&(struct methods_call){self, state, NULL, info, NULL});
    return __builtin_expect(rc != METHODS_NONE, 1) ? rc : methods_info_with_term(self, state, info);
}

/* The handlers of a typed C actor (mesh/actor.h). They follow the rules of mesh/cpp/typed.hpp and public.hpp, and share
 * its refusals (mesh/cpp_support.h). They run as user code.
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
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/typed/scratch.h"
#include "base/containers/arena.h"
#include "base/json/convert_typed_read.h"
#include "base/schema/type_graph.h"
#include "base/term/fields/method.h"
#include "base/term/local_buf.h"

enum {
    METHODS_NONE = INT32_MIN,  /* returned instead of an error: the message names no method. A method may return -1 */
    METHODS_FRAME_BYTES = 192, /* the largest frame of arguments, with their strings, that is kept on the stack */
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

union methods_frame {
    mesh_frame_ head;
    max_align_t align;
    uint8_t bytes[METHODS_FRAME_BYTES];
};

static ON_PATH int methods_serve(const mesh_method *method, mesh_process *self, void *state, mesh_frame_ *frame)
{
    return method->dispatcher->serve(self, state, frame);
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
    if (!method_is_word(row))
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

static int methods_write_result(const struct methods_call *call, const mesh_field *row, void *result, mesh_bytes dead,
                                mesh_buf *out)
{
    struct fields_fault fault;
    if (methods_may_mark(call, row))
        methods_check_mark(call, row, result);
    if (call->from == NULL)
        return MESH_OK;
    int rc =
        row->kind >= MESH_FIELD_STRUCT_ ? pointers_check_result(call->self->coroutine, row, result, dead) : MESH_OK;
    if (rc == MESH_OK && (rc = fields_write_value(row, result, out, &fault)) != MESH_OK) {
        mesh_reason why;
        (void)fields_explain(&fault, rc, &why);
        return diagnosis_explain("", mesh_cpp_crash(call->self, "bad_result", NULL, mesh_error_name(rc)), "%s",
                                 why.text);
    }
    out->sound = method_is_sound(row) ? out->len : 0;
    return rc;
}

/* Calls a method whose arguments are in the frame, and answers its message. */
static OFF_PATH int methods_run(const struct methods_call *call, const mesh_method *method, mesh_frame_ *frame)
{
    struct coroutine *c = call->self->coroutine;
    const mesh_field *row = &frame->method->result;
    const mesh_bytes dead = pointers_dead_stack(c, __builtin_frame_address(0));
    mesh_term scalar = {0};
    LOCAL_BUF(result);
    frame->result = &scalar;
    if (row->kind == MESH_FIELD_STRUCT_) /* not on the stack, where pointers between its members would look dangling */
        frame->result = memset(arena_must_allocate(&scratch_of(c)->memory, row->size), 0, row->size);
    if (row->kind >= MESH_FIELD_STRUCT_)
        (void)fields_set_value_default(row, frame->result); /* a default owns no memory */
    if (methods_may_mark(call, row))
        memset(frame->result, METHODS_UNSET, row->size);
    typed_state_begin_method(call->self, call->state, method, frame, &call->message);
    int rc = methods_serve(method, call->self, call->state, frame);
    if (rc != MESH_OK || c->scratch != NULL)
        rc = methods_outcome(call->self, rc);
    if (rc == MESH_OK && row->kind != MESH_FIELD_END_)
        rc = methods_write_result(call, row, frame->result, dead, &result);
    rc = typed_state_end_method(call->self, call->state, method, dead, rc);
    return rc == MESH_OK || rc == MESH_EREFUSED ? methods_answer(call, rc, mesh_buf_term(&result)) : rc;
}

/* ---- Arguments ---- */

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
    const mesh_typed_method_ *type = method_type_of(method);
    union methods_frame space;
    mesh_reason why;
    mesh_frame_ *frame = type->frame_size <= sizeof space
                             ? &space.head
                             : arena_must_allocate(&scratch_of(call->self->coroutine)->memory, type->frame_size);
    frame->method = type;
    const int rc = arguments != NULL ? methods_read(call, type->parameters, arguments, frame, &why)
                                     : methods_read_payload(call, method, frame, &why);
    if (rc != MESH_ENOMATCH)
        return rc == MESH_OK ? methods_run(call, method, frame) : rc;
    return arguments != NULL ? mesh_cpp_reject(call->self, call->from, call->message, why.text)
                             : mesh_cpp_reject_client(call->self, call->from, why.text);
}

/* ---- Finding the method. These return METHODS_NONE if there is none ---- */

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

static OFF_PATH int methods_handle_any_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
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

/* ---- The fast path: the usual encoding of a method that takes only integers, bytes and short strings ---- */

/* Reads an argument, and returns its end, or NULL for the slow path. Copies a string to *text, and advances *text. A
 * string takes the slow path if it is empty or guard_states is on, as hazard checks expect it in scratch memory. */
static ON_PATH const uint8_t *methods_read_usual(const mesh_process *self, const mesh_field *row, const uint8_t *term,
                                                 union methods_frame *frame, uint8_t **text)
{
    void *at = frame->bytes + row->offset;
    if (method_is_word(row))
        return method_read_word(row, term, at);
    if (!method_is_binary(row) || term[0] != TAG_BINARY)
        return NULL;
    const mesh_bytes bytes = {term + METHOD_BINARY_HEAD, load_be32(term + 1)};
    if (row->kind == MESH_FIELD_BYTES_) {
        __builtin_memcpy(at, &bytes, sizeof bytes);
    } else {
        const size_t room = (size_t)(frame->bytes + sizeof frame->bytes - *text);
        if (bytes.len == 0 || bytes.len >= room || self->actor->class->is_checked || memchr(bytes.data, 0, bytes.len))
            return NULL;
        __builtin_memcpy(at, text, sizeof *text);
        *text = bytes_put(*text, bytes.data, bytes.len);
        *(*text)++ = '\0';
    }
    return term + METHOD_BINARY_HEAD + bytes.len;
}

/* Returns the method that a message names, and fills the frame with its arguments. NULL: the slow path must do that. */
static ON_PATH const mesh_method *methods_open_usual(mesh_process *self, mesh_term message, union methods_frame *frame)
{
    const size_t skipped = message.data[0] == TAG_SMALL_TUPLE ? 0 : 2; /* a bare name has no tuple header */
    for (const mesh_method *method = methods_module(self)->methods; method->name != NULL; method++) {
        const mesh_typed_method_ *type = method_type_of(method);
        const size_t len = sizeof type->prefix + type->prefix[3] - skipped;
        if (len > message.len || !bytes_equal_few((const uint8_t *)type + skipped, message.data, len))
            continue;
        if (type->frame_size > sizeof frame->bytes)
            return NULL;
        const uint8_t *at = message.data + len;
        uint8_t *text = frame->bytes + type->frame_size;
        for (const mesh_field *row = type->parameters; row->kind != MESH_FIELD_END_; row++)
            if (skipped > 0 || (at = methods_read_usual(self, row, at, frame, &text)) == NULL)
                return NULL;
        frame->head.method = type;
        return method;
    }
    return NULL;
}

/* Whether a method can skip methods_run, since its state and result need no checks or copies. If so, begins it. */
static ON_PATH bool methods_begin_plain(mesh_process *self, const mesh_typed_method_ *type)
{
    if (!actor_module(self->actor)->is_plain ||
        (!method_is_word(&type->result) && type->result.kind != MESH_FIELD_END_))
        return false;
    if (type->is_const && self->requests.access == ACCESS_UNDECLARED)
        self->requests.access = ACCESS_READS;
    return true;
}

/* Ends a method that skipped methods_run, if it has failed, refused or used its scratch, or the fast reply failed. */
static OFF_PATH int methods_end_plain(mesh_process *self, const mesh_from *from, int rc, mesh_term result)
{
    rc = methods_outcome(self, rc);
    const struct methods_call call = {.self = self, .from = from};
    return rc == MESH_OK || rc == MESH_EREFUSED ? methods_answer(&call, rc, result) : rc;
}

int methods_handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    union methods_frame frame;
    uint64_t result = 0;
    uint8_t reply[WIRE_INT_MAX] = {TAG_SMALL_ATOM_UTF8, 2, 'o', 'k'};
    const mesh_method *method = methods_open_usual(self, message, &frame);
    if (method == NULL)
        return methods_handle_any_call(self, state, from, message);
    if (!methods_begin_plain(self, frame.head.method))
        return methods_run(&(struct methods_call){self, state, &(mesh_from){from.call, from.ticket}, message, NULL},
                           method, &frame.head);
    const mesh_field *row = &frame.head.method->result;
    frame.head.result = &result;
    const int rc = methods_serve(method, self, state, &frame.head);
    const size_t len = row->kind == MESH_FIELD_END_ ? 4 : (size_t)(method_write_word(row, &result, reply) - reply);
    PATH_ASSUME(len <= sizeof reply);
    if (__builtin_expect(rc == MESH_OK && self->coroutine->scratch == NULL, 1) &&
        ticket_answer_fast(from, reply, len) == MESH_OK)
        return MESH_OK;
    return methods_end_plain(self, &(mesh_from){from.call, from.ticket}, rc, (mesh_term){reply, len, MESH_TERM_SOUND});
}

int methods_handle_cast(mesh_process *self, void *state, mesh_term message)
{
    union methods_frame frame;
    const mesh_method *method = methods_open_usual(self, message, &frame);
    if (method != NULL && methods_begin_plain(self, frame.head.method)) {
        frame.head.result = &(uint64_t){0};
        const int rc = methods_serve(method, self, state, &frame.head);
        return rc == MESH_OK && self->coroutine->scratch == NULL ? rc
                                                                 : methods_end_plain(self, NULL, rc, (mesh_term){0});
    }
    const struct methods_call call = {.self = self, .state = state, .message = message};
    const int rc = method != NULL ? methods_run(&call, method, &frame.head) : methods_dispatch(&call, true);
    return rc != METHODS_NONE                          ? rc
           : methods_module(self)->handle_cast != NULL ? typed_state_handle_cast(self, state, message)
                                                       : mesh_cpp_reject(self, NULL, message, NULL);
}

/* If the module has its own handle_info, a string never names a method: it is data, which a user may have written. */
int methods_handle_info(mesh_process *self, void *state, mesh_term info)
{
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

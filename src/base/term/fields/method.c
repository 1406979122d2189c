/* Encodes and decodes the messages that call typed methods. Error texts match those of mesh/cpp/dispatch.hpp. */
#include "base/term/fields/method.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/term/fields/handles.h"
#include "base/util/bytes.h"
#include "base/util/hot_path.h"
#include "base/util/reason.h"

/* Prepends the position of an argument to a fault's path. */
static OFF_PATH int method_fail_in(struct fields_fault *fault, int error, size_t index)
{
    char step[32];
    (void)snprintf(step, sizeof step, "argument %zu", index + 1);
    return fields_fail_in(fault, error, step);
}

static int method_check_value(const mesh_field *row, struct fields_fault *fault)
{
    const int error = fields_check_value(row, fault);
    return error == MESH_OK && handles_are_in(row)
               ? fields_fail(fault, MESH_EINVAL, "the handle of a waiting call cannot be an argument or a result")
               : error;
}

int method_check(const mesh_typed_method_ *type, struct fields_fault *fault)
{
    const mesh_field *first = type->parameters;
    int error = method_is_client(&type->result) ? fields_fail(fault, MESH_EINVAL, "a client cannot be the result")
                                                : method_check_value(&type->result, fault);
    for (const mesh_field *row = first; row->kind != MESH_FIELD_END_ && error == MESH_OK; row++) {
        error =
            method_is_client(row) && row != first
                ? fields_fail(fault, MESH_EINVAL, "a client must be the first argument, and makes its method public")
                : method_check_value(row, fault);
        if (error != MESH_OK)
            (void)method_fail_in(fault, error, (size_t)(row - first));
    }
    return error == MESH_OK ? error : fields_fail_in(fault, error, type->name);
}

int method_write_message(const mesh_frame_ *frame, mesh_buf *out, struct fields_fault *fault)
{
    const mesh_typed_method_ *type = frame->method;
    const mesh_field *row = type->parameters;
    const size_t skipped = row->kind == MESH_FIELD_END_ ? 2 : 0, len = sizeof type->prefix + type->prefix[3] - skipped;
    bool is_sound = true;
    _Static_assert(sizeof type->prefix + sizeof type->name <= sizeof out->local, "the name fits every buffer");
    if (frame->is_unfit)
        return fields_fail(fault, MESH_EINVAL, "an integer does not fit its parameter");
    copy_bytes(out->data, (const uint8_t *)type + skipped, len);
    for (out->len = len; row->kind != MESH_FIELD_END_; row++) {
        const int error = fields_write_value(row, (const char *)frame + row->offset, out, fault);
        if (error != MESH_OK)
            return method_fail_in(fault, error, (size_t)(row - type->parameters));
    }
    for (row = type->parameters; row->kind != MESH_FIELD_END_; row++)
        is_sound = is_sound && fields_is_sound(row, out->len);
    out->sound = is_sound ? out->len : 0;
    return MESH_OK;
}

bool method_open_message(mesh_term message, bool takes_string, struct method_message *out)
{
    mesh_reader *r = &out->arguments;
    *out = (struct method_message){.arguments = mesh_reader_of(message), .count = 1};
    if (mesh_read_tuple(r, &out->count) != MESH_OK)
        out->is_list = mesh_read_list(r, &out->count) == MESH_OK;
    return out->count-- > 0 &&
           (mesh_read_atom(r, &out->name) == MESH_OK || (takes_string && mesh_read_binary(r, &out->name) == MESH_OK));
}

const mesh_method *method_find(const mesh_method *methods, mesh_bytes name)
{
    while (methods->name != NULL && !bytes_equal(name, (mesh_bytes){methods->name, method_type_of(methods)->prefix[3]}))
        methods++;
    return methods->name != NULL ? methods : NULL;
}

/* Reads one argument. Bytes and terms are not copied, since the message lasts as long as the handler runs. */
static int method_read_argument(const mesh_field *row, void *at, mesh_reader *r, struct fields_input *in,
                                struct fields_fault *fault)
{
    if ((row->kind == MESH_FIELD_BYTES_ && mesh_read_binary(r, at) == MESH_OK) ||
        (row->kind == MESH_FIELD_VIEW_ && mesh_read_element(r, at) == MESH_OK))
        return MESH_OK;
    if (row->kind == MESH_FIELD_STRUCT_) /* the struct owns no memory, so setting its defaults cannot fail */
        (void)fields_set_defaults(row->details, memset(at, 0, row->size));
    return fields_read_value(row, at, r, in, fault);
}

int method_read_arguments(const mesh_field *first, struct method_message *message, struct fields_input *in,
                          mesh_frame_ *frame, mesh_reason *why)
{
    struct fields_fault fault;
    uint32_t wanted = 0;
    while (first[wanted].kind != MESH_FIELD_END_)
        wanted++;
    if (message->count > wanted)
        return reason_set(why, MESH_ENOMATCH, "expected %" PRIu32 " arguments, got %" PRIu32, wanted, message->count);
    for (uint32_t i = 0; i < message->count; i++) {
        int error = method_read_argument(&first[i], (char *)frame + first[i].offset, &message->arguments, in, &fault);
        if (error != MESH_OK)
            error = method_fail_in(&fault, error, i);
        if (error != MESH_OK)
            return reason_set(why, error, "%s: %s", fault.path, fault.text);
    }
    if (message->count < wanted)
        return reason_set(why, MESH_ENOMATCH, "argument %" PRIu32 " is missing", message->count + 1);
    if (message->is_list && mesh_read_empty(&message->arguments) != MESH_OK)
        return reason_set(why, MESH_ENOMATCH, "the arguments are an improper list");
    return MESH_OK;
}

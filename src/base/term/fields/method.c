/* Encodes and decodes the messages that call typed methods. Error texts match those of mesh/cpp/dispatch.hpp. */
#include "base/term/fields/method.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/util/bytes.h"
#include "base/util/reason.h"

/* Prepends the position of an argument to a fault's path. */
static OFF_PATH int method_fail_in(struct fields_fault *fault, int error, size_t index)
{
    char step[32];
    (void)snprintf(step, sizeof step, "argument %zu", index + 1);
    return fields_fail_in(fault, error, step);
}

int method_check(const mesh_typed_method_ *type, struct fields_fault *fault)
{
    const mesh_field *first = type->parameters;
    int error = method_is_client(&type->result) ? fields_fail(fault, MESH_EINVAL, "a client cannot be the result")
                                                : fields_check_value(&type->result, fault);
    for (const mesh_field *row = first; row->kind != MESH_FIELD_END_ && error == MESH_OK; row++) {
        error =
            method_is_client(row) && row != first
                ? fields_fail(fault, MESH_EINVAL, "a client must be the first argument, and makes its method public")
                : fields_check_value(row, fault);
        if (error != MESH_OK)
            (void)method_fail_in(fault, error, (size_t)(row - first));
    }
    return error == MESH_OK ? error : fields_fail_in(fault, error, type->name);
}

/* Appends a const char * or a mesh_bytes as a binary. Returns false unless it is short and the buffer has room. */
static ON_PATH bool method_write_short(const mesh_field *row, const void *at, mesh_buf *out)
{
    const mesh_bytes bytes =
        row->kind == MESH_FIELD_TEXT_ ? mesh_str(*(const char *const *)at) : *(const mesh_bytes *)at;
    if (bytes.data == NULL || bytes.len > COPY_FEW_MAX || out->cap - out->len < METHOD_BINARY_HEAD + bytes.len)
        return false;
    uint8_t *to = out->data + out->len;
    to[0] = TAG_BINARY;
    store_be32(to + 1, (uint32_t)bytes.len);
    copy_few(to + METHOD_BINARY_HEAD, bytes.data, bytes.len);
    out->len += METHOD_BINARY_HEAD + bytes.len;
    return true;
}

ON_PATH int method_write_message(const mesh_frame_ *frame, mesh_buf *out, struct fields_fault *fault)
{
    enum { METHOD_SHORT_BYTES = 32 };
    const mesh_typed_method_ *type = frame->method;
    const mesh_field *row = type->parameters;
    const size_t skipped = row->kind == MESH_FIELD_END_ ? 2 : 0, len = sizeof type->prefix + type->prefix[3] - skipped;
    bool is_sound = true;
    _Static_assert(sizeof type->prefix + sizeof type->name <= sizeof out->local, "the name fits every buffer");
    if (__builtin_expect(frame->is_unfit, 0))
        return fields_fail(fault, MESH_EINVAL, "an integer does not fit its parameter");
    __builtin_memcpy(out->data, (const uint8_t *)type + skipped, METHOD_SHORT_BYTES);
    if (__builtin_expect(len > METHOD_SHORT_BYTES, 0))
        memcpy(out->data, (const uint8_t *)type + skipped, len);
    for (out->len = len; row->kind != MESH_FIELD_END_; row++) {
        const void *at = (const char *)frame + row->offset;
        if (__builtin_expect(method_is_word(row) && out->cap - out->len >= WIRE_INT_MAX, 1)) {
            out->len = (size_t)(method_write_word(row, at, out->data + out->len) - out->data);
            continue;
        }
        if (method_is_binary(row) && method_write_short(row, at, out))
            continue;
        const int error = fields_write_value(row, at, out, fault);
        if (error != MESH_OK)
            return method_fail_in(fault, error, (size_t)(row - type->parameters));
        is_sound = is_sound && method_is_sound(row);
    }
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

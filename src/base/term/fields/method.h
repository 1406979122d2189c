/* Encodes and decodes the messages that call typed methods (mesh/actor.h), such as {:add, Item}, or :total for a method
 * without arguments. JSON has no tuples or atoms, so a list and a string are accepted too. The arguments are stored in
 * a struct, the *frame*, and are converted like the members of any struct.
 *
 * Most arguments and results are small integers or short strings, which have inline fast paths. */
#ifndef BASE_TERM_FIELDS_METHOD_H
#define BASE_TERM_FIELDS_METHOD_H

#include <mesh/describe.h>
#include <mesh/module.h>

#include "base/term/fields/fields.h"
#include "base/term/wire.h"
#include "base/util/hot_path.h"

static inline bool module_is_typed_c(const mesh_module *module)
{
    return (module->traits & MESH_MODULE_TYPED_) != 0;
}

/* Returns the description of a typed method's parameters and result, or NULL for a method declared with MESH_METHOD. */
static inline const mesh_typed_method_ *method_type_of(const mesh_method *method)
{
    return method->typed;
}

/* Whether a parameter has the type of a live client. Clients may call a method only if its first parameter has it. */
static inline bool method_is_client(const mesh_field *parameter)
{
    return parameter->kind >= MESH_FIELD_CLIENT_;
}

/* Validates the types of a method's parameters and result. Returns MESH_EINVAL if one is invalid. */
int method_check(const mesh_typed_method_ *type, struct fields_fault *fault);

/* Replaces the content of out with the message for a typed method's arguments. Errors: those of fields_write. */
int method_write_message(const mesh_frame_ *frame, mesh_buf *out, struct fields_fault *fault);

/* A typed method's message, of which the name has been read and the arguments are next. */
struct method_message {
    mesh_bytes name;
    mesh_reader arguments;
    uint32_t count;
    bool is_list;
};

/* Reads the method's name from a message, and stops at the arguments. Returns false if there is no name. */
bool method_open_message(mesh_term message, bool takes_string, struct method_message *out);

/* Returns the method with this name, or NULL. */
const mesh_method *method_find(const mesh_method *methods, mesh_bytes name);

/* Reads a message's arguments into their struct (the frame), starting at the parameter `first`. Returns MESH_ENOMATCH,
 * with the problem in *why, or MESH_ENOMEM on failure. */
int method_read_arguments(const mesh_field *first, struct method_message *message, struct fields_input *in,
                          mesh_frame_ *frame, mesh_reason *why);

/* Whether a row is for an integer of 4 or 8 bytes. */
static ON_PATH bool method_is_word(const mesh_field *row)
{
    return (uint8_t)(row->kind - MESH_FIELD_INT_) <= MESH_FIELD_UINT_ - MESH_FIELD_INT_ && row->size >= 4;
}

/* Reads a valid term into a 4- or 8-byte integer, and returns the term's end. Returns NULL unless the term is an
 * integer from 0 to INT32_MAX. */
static ON_PATH const uint8_t *method_read_word(const mesh_field *row, const uint8_t *term, void *at)
{
    uint32_t value = 0;
    if (term[0] == TAG_SMALL_INTEGER)
        value = term[1];
    else if (term[0] != TAG_INTEGER || (value = load_be32(term + 1)) > INT32_MAX)
        return NULL;
    if (row->size == sizeof value) /* the builtin is used because the fortified memcpy would not be inlined */
        __builtin_memcpy(at, &value, sizeof value);
    else
        __builtin_memcpy(at, &(uint64_t){value}, sizeof(uint64_t));
    return term + (term[0] == TAG_SMALL_INTEGER ? 2 : 5);
}

/* Encodes a 4- or 8-byte integer at `to`, which has room for WIRE_INT_MAX bytes. Returns the end of the term. */
static ON_PATH uint8_t *method_write_word(const mesh_field *row, const void *at, uint8_t *to)
{
    uint32_t half;
    uint64_t whole;
    if (row->size == sizeof half) {
        memcpy(&half, at, sizeof half);
        return wire_put_int(to, row->kind == MESH_FIELD_INT_ ? (int64_t)(int32_t)half : (int64_t)half);
    }
    memcpy(&whole, at, sizeof whole);
    return row->kind == MESH_FIELD_INT_ ? wire_put_int(to, (int64_t)whole) : wire_put_uint(to, whole);
}

enum { METHOD_BINARY_HEAD = 5 }; /* the size of a binary's tag and length */

/* Whether a row is for a const char * or a mesh_bytes. */
static ON_PATH bool method_is_binary(const mesh_field *row)
{
    return row->kind == MESH_FIELD_TEXT_ || row->kind == MESH_FIELD_BYTES_;
}

/* Whether a value of this type always encodes to a valid term, so that the result needs no validation. */
static inline bool method_is_sound(const mesh_field *row)
{
    return row->kind != MESH_FIELD_STRUCT_ && row->kind != MESH_FIELD_VIEW_;
}

#endif

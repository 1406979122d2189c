/* Encodes and decodes the messages that call typed methods (mesh/actor.h), such as {:add, Item}, or :total for a method
 * without arguments. JSON has no tuples or atoms, so a list and a string are accepted too. The arguments are stored in
 * a struct after a mesh_frame_, and are converted like the members of any struct. Local messages are frames instead of
 * these terms (base/term/frame/native.h). */
#ifndef BASE_TERM_FIELDS_METHOD_H
#define BASE_TERM_FIELDS_METHOD_H

#include <mesh/describe.h>
#include <mesh/module.h>

#include "base/term/fields/fields.h"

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

#endif

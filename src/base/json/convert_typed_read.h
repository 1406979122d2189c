/* The *typed* mapping between JSON and terms: the plain mapping of convert.h, directed by the type of a method.
 *
 *    type                 JSON
 *    struct               an object; its keys become atoms
 *    enum, atom           a string
 *    integer              a number; a string of digits is read too for 64 bits, which JavaScript would round
 *    duration, time       a number of milliseconds, with a fraction if the type is finer; [count, unit] is read too
 *    map                  an object; a key that is not a string is the text of its JSON
 *    variant              [tag, value]; a scalar is read without its tag too
 *    void                 null
 *
 * Typed routes, sockets and public requests all read arguments here. A *body*, from convert_read_plain, is the argument
 * if the method has one, and otherwise the list of them. A body {"value": x} that does not fit stands for x.
 *
 * All functions are thread-safe, and recurse to the depth of the term. */
#ifndef BASE_JSON_CONVERT_TYPED_READ_H
#define BASE_JSON_CONVERT_TYPED_READ_H

#include <mesh/term.h>

#include "base/json/catalog_type.h"

/* Replaces the content of out with the message of a method. It is marked as validated (out->sound), unless its keys or
 * its size still need mesh_term_check. Errors: MESH_ENOMATCH, with a reason in UTF-8 that names the argument and field;
 * MESH_ENOMEM. */
int convert_typed_message(const struct catalog_part *method, mesh_term body, mesh_buf *out, mesh_reason *reason);

/* Replaces the content of out with the tuple of a method's arguments, from a live client's body, which may be any valid
 * term. A client's strings become atoms only if the type lists them. Errors: MESH_ENOMATCH, MESH_ENOMEM. */
int convert_typed_arguments(const struct catalog_type *method, mesh_term body, mesh_buf *out, mesh_reason *reason);

/* Replaces the content of out with the document converted to `type`, which must come from a schema, since its flags are
 * used. The document was written for another program (docs/reference/json.md): unknown members are skipped, as are
 * nulls that their type does not allow, and no variant needs a tag. Errors: MESH_ENOMATCH, with a reason in UTF-8 that
 * names the place; MESH_ENOMEM. With hides_values, the reason names a value's type instead of showing the value. */
int convert_typed_document(const struct catalog_type *type, mesh_term document, bool hides_values, mesh_buf *out,
                           mesh_reason *reason);

/* Whether a body is {"value": x}. If so, sets *value to a view of x. */
bool convert_typed_unwrap(mesh_term body, mesh_term *value);

#endif

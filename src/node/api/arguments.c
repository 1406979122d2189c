/* Reads the payloads of live clients by the mapping of typed routes (base/json/convert_typed_read.h), in a handler.
 *
 * A payload comes here only after the codecs or the field table have refused it as it stands. So most calls pay
 * nothing, and the types are derived each time instead of being cached for each version of a module. */
#include <mesh/cpp_support.h>
#include <mesh/fields.h>
#include <mesh/pattern.h>

#include "base/json/convert_typed_read.h"
#include "base/schema/type_graph.h"
#include "base/term/local_buf.h"

int mesh_cpp_convert_payload(const mesh_shape *method, mesh_term payload, mesh_buf *out, mesh_reason *why)
{
    return type_graph_convert_payload(TYPE_GRAPH_SHAPE, method, payload, out, why);
}

bool mesh_cpp_unwrap_payload(mesh_term payload, mesh_term *value)
{
    return convert_typed_unwrap(payload, value);
}

int mesh_payload_read(mesh_term payload, mesh_arg value, mesh_reason *why)
{
    mesh_reason ignored;
    mesh_term argument;
    int rc = mesh_struct_read(payload, value, why);
    if (rc != MESH_ENOMATCH || mesh_term_check(payload.data, payload.len, NULL, NULL) != MESH_OK)
        return rc;
    const mesh_method method = MESH_METHOD("", value.as.object.fields, NULL);
    LOCAL_BUF(arguments);
    rc = type_graph_convert_payload(TYPE_GRAPH_METHOD, &method, payload, &arguments, why != NULL ? why : &ignored);
    rc = rc ? rc : mesh_match(mesh_buf_term(&arguments), "{~t}", &argument);
    return rc ? rc : mesh_struct_read(argument, value, why);
}

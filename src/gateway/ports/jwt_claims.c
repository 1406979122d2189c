/* Lookups in the JSON objects of tokens and keys: see jwt_claims.h. */
#include "gateway/ports/jwt_claims.h"

#include <mesh/pattern.h>

#include "base/util/bytes.h"

static bool jwt_claims_member(mesh_term object, mesh_bytes name, mesh_term *value)
{
    mesh_reader r = mesh_reader_of(object);
    uint32_t pairs = 0;
    (void)mesh_read_map(&r, &pairs);
    for (mesh_bytes key; pairs > 0 && mesh_read_binary(&r, &key) == MESH_OK; pairs--) {
        if (bytes_equal(key, name))
            return mesh_read_term(&r, value) == MESH_OK;
        (void)mesh_read_skip(&r);
    }
    return false;
}

/* The recursion is bounded by the dots in the name, which is a setting or a constant. */
bool jwt_claims_find(mesh_term object, mesh_bytes name, mesh_term *value)
{
    const char *text = name.data;
    mesh_term inner;
    bool found = jwt_claims_member(object, name, value);
    for (size_t at = 0; !found && at < name.len; at++)
        found = text[at] == '.' && jwt_claims_member(object, (mesh_bytes){text, at}, &inner) &&
                jwt_claims_find(inner, (mesh_bytes){text + at + 1, name.len - at - 1}, value);
    return found;
}

mesh_bytes jwt_claims_text(mesh_term object, const char *name)
{
    mesh_term value;
    mesh_bytes text;
    return jwt_claims_member(object, mesh_str(name), &value) && mesh_match(value, "~b", &text) == MESH_OK
               ? text
               : mesh_str("");
}

int jwt_claims_search(mesh_term claim, bool (*matches)(mesh_bytes item, mesh_bytes wanted), mesh_bytes wanted)
{
    mesh_reader r = mesh_reader_of(claim);
    uint32_t count = 1;
    bool found = false;
    if (mesh_read_empty(&r) == MESH_OK)
        return 0;
    (void)mesh_read_list(&r, &count);
    for (mesh_bytes item; count > 0; count--) {
        if (mesh_read_binary(&r, &item) != MESH_OK)
            return -1;
        found = found || matches(item, wanted);
    }
    return found;
}

bool jwt_claims_lists(mesh_term claim, mesh_bytes wanted)
{
    return jwt_claims_search(claim, bytes_equal, wanted) == 1;
}

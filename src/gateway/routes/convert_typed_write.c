/* Writes the result of a method as JSON. Only durations and void differ from the plain mapping, so the term is copied
 * with those replaced, and then passed to the plain encoder. */
#include <math.h>

#include <mesh/pattern.h>

#include "base/json/convert.h"
#include "base/term/local_buf.h"
#include "gateway/routes/convert_typed.h"

/* The units of mesh/cpp/durations.hpp, in seconds. */
static const struct {
    const char *name;
    int64_t num, den;
} convert_result_units[] = {{"nanosecond", 1, 1000000000},
                            {"microsecond", 1, 1000000},
                            {"millisecond", 1, 1000},
                            {"second", 1, 1},
                            {"minute", 60, 1},
                            {"hour", 3600, 1},
                            {"day", 86400, 1}};

static bool convert_result_unit(mesh_term unit, int64_t *num, int64_t *den)
{
    for (size_t i = 0; i < sizeof convert_result_units / sizeof convert_result_units[0]; i++) {
        mesh_reader r = mesh_reader_of(unit);
        *num = convert_result_units[i].num;
        *den = convert_result_units[i].den;
        if (mesh_read_atom_named(&r, convert_result_units[i].name) == MESH_OK)
            return true;
    }
    return mesh_match(unit, "{~i, ~i}", num, den) == MESH_OK && *den > 0;
}

static int convert_result_duration(mesh_term term, mesh_buf *out)
{
    mesh_term count, unit;
    int64_t whole = 0, num, den;
    double real = 0;
    if (mesh_match(term, "{~t, ~t}", &count, &unit) != MESH_OK || !convert_result_unit(unit, &num, &den) ||
        (mesh_match(count, "~i", &whole) != MESH_OK && mesh_match(count, "~f", &real) != MESH_OK))
        return mesh_put_term(out, term);
    const long double ms = ((long double)whole + (long double)real) * (long double)num * 1000 / (long double)den;
    const bool is_whole = fabsl(ms) < 0x1p63L && !islessgreater(ms, roundl(ms));
    return is_whole ? mesh_put_int(out, (int64_t)ms) : mesh_put_float(out, (double)ms);
}

static int convert_result_value(const struct catalog_type *type, mesh_reader *r, mesh_buf *out);

/* Returns the field or alternative that the next term names, or NULL. */
static const struct catalog_type *convert_result_named(const struct catalog_type *type, mesh_reader r)
{
    const struct catalog_part *part = NULL;
    mesh_bytes name;
    int64_t number;
    if (mesh_read_atom(&r, &name) == MESH_OK || mesh_read_binary(&r, &name) == MESH_OK)
        part = catalog_find_part(type, name);
    else if (mesh_read_int(&r, &number) == MESH_OK)
        part = catalog_find_numbered(type, number);
    return part != NULL ? part->type : NULL;
}

static int convert_result_named_pair(const struct catalog_type *type, mesh_reader *r, mesh_buf *out)
{
    const struct catalog_type *value = convert_result_named(type, *r);
    const int rc = convert_result_value(NULL, r, out);
    return rc ? rc : convert_result_value(value, r, out);
}

static int convert_result_map(const struct catalog_type *type, mesh_reader *r, mesh_buf *out)
{
    uint32_t pairs = 0;
    int rc = mesh_read_map(r, &pairs);
    rc = rc ? rc : mesh_put_map(out, pairs);
    for (uint32_t i = 0; i < pairs && rc == MESH_OK; i++) {
        if (type->kind == MESH_SHAPE_STRUCT_)
            rc = convert_result_named_pair(type, r, out);
        else if ((rc = convert_result_value(type->parts[0].type, r, out)) == MESH_OK)
            rc = convert_result_value(type->parts[1].type, r, out);
    }
    return rc;
}

static int convert_result_tuple(const struct catalog_type *type, mesh_reader *r, mesh_buf *out)
{
    uint32_t arity = 0;
    int rc = mesh_read_tuple(r, &arity);
    rc = rc ? rc : mesh_put_tuple(out, arity);
    if (rc == MESH_OK && type->kind == MESH_SHAPE_VARIANT_ && arity == 2)
        return convert_result_named_pair(type, r, out);
    for (uint32_t i = 0; i < arity && rc == MESH_OK; i++)
        rc = convert_result_value(i < type->count ? type->parts[i].type : NULL, r, out);
    return rc;
}

static int convert_result_list(const struct catalog_type *type, mesh_reader *r, mesh_buf *out)
{
    uint32_t count = 0;
    int rc = MESH_OK;
    while (rc == MESH_OK && mesh_read_type(r) == MESH_TYPE_LIST) {
        rc = mesh_read_list(r, &count);
        rc = rc ? rc : mesh_put_list(out, count);
        for (uint32_t i = 0; i < count && rc == MESH_OK; i++)
            rc = convert_result_value(type->parts[0].type, r, out);
    }
    return rc ? rc : convert_result_value(NULL, r, out);
}

/* type: NULL copies the term. */
static int convert_result_value(const struct catalog_type *type, mesh_reader *r, mesh_buf *out)
{
    type = type != NULL ? catalog_unwrap(type) : NULL;
    const enum mesh_shape_kind kind = type != NULL ? type->kind : MESH_SHAPE_ANY_;
    const enum mesh_type found = mesh_read_type(r);
    mesh_term term;
    if (found == MESH_TYPE_MAP && (kind == MESH_SHAPE_STRUCT_ || kind == MESH_SHAPE_MAP_))
        return convert_result_map(type, r, out);
    if (found == MESH_TYPE_TUPLE && (kind == MESH_SHAPE_TUPLE_ || kind == MESH_SHAPE_VARIANT_))
        return convert_result_tuple(type, r, out);
    if (found == MESH_TYPE_LIST && (kind == MESH_SHAPE_LIST_ || kind == MESH_SHAPE_SET_))
        return convert_result_list(type, r, out);
    if (kind == MESH_SHAPE_VOID_ && mesh_read_atom_named(r, "ok") == MESH_OK)
        return mesh_put_nil(out);
    const int rc = mesh_read_term(r, &term);
    if (rc == MESH_OK && (kind == MESH_SHAPE_DURATION_ || kind == MESH_SHAPE_TIME_))
        return convert_result_duration(term, out);
    return rc ? rc : mesh_put_term(out, term);
}

int convert_typed_write(const struct catalog_type *type, mesh_term term, mesh_buf *out)
{
    mesh_reader r = mesh_reader_of(term);
    LOCAL_BUF(plain);
    int rc = convert_result_value(type, &r, &plain);
    return rc ? rc : convert_write_plain(mesh_buf_term(&plain), out);
}

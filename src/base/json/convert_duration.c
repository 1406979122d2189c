/* Converts a duration or a time in the result of a method to the milliseconds that the typed mapping writes. */
#include <math.h>

#include <mesh/pattern.h>

#include "base/json/convert.h"

/* The units of mesh/cpp/durations.hpp, in seconds. */
static const struct {
    const char *name;
    int64_t num, den;
} convert_duration_units[] = {{"nanosecond", 1, 1000000000},
                              {"microsecond", 1, 1000000},
                              {"millisecond", 1, 1000},
                              {"second", 1, 1},
                              {"minute", 60, 1},
                              {"hour", 3600, 1},
                              {"day", 86400, 1}};

static bool convert_duration_unit(mesh_term unit, int64_t *num, int64_t *den)
{
    for (size_t i = 0; i < sizeof convert_duration_units / sizeof convert_duration_units[0]; i++) {
        mesh_reader r = mesh_reader_of(unit);
        *num = convert_duration_units[i].num;
        *den = convert_duration_units[i].den;
        if (mesh_read_atom_named(&r, convert_duration_units[i].name) == MESH_OK)
            return true;
    }
    return mesh_match(unit, "{~i, ~i}", num, den) == MESH_OK && *den > 0;
}

int convert_put_milliseconds(mesh_term duration, mesh_buf *out)
{
    mesh_term count, unit;
    int64_t whole = 0, num, den;
    double real = 0;
    if (mesh_match(duration, "{~t, ~t}", &count, &unit) != MESH_OK || !convert_duration_unit(unit, &num, &den) ||
        (mesh_match(count, "~i", &whole) != MESH_OK && mesh_match(count, "~f", &real) != MESH_OK))
        return mesh_put_term(out, duration);
    const long double ms = ((long double)whole + (long double)real) * (long double)num * 1000 / (long double)den;
    const bool is_whole = fabsl(ms) < 0x1p63L && !islessgreater(ms, roundl(ms));
    return is_whole ? mesh_put_int(out, (int64_t)ms) : mesh_put_float(out, (double)ms);
}

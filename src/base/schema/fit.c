/* Decides whether one type can read the terms that another has written, ignoring their elements and fields. These rules
 * mirror the codecs of mesh/cpp/, base/term/fields/read.c and base/term/key.c.
 *
 * Elixir's forms, such as a keyword list for a struct, do not count, because saved data is not read in them. */
#include "base/schema/fit.h"

#include <float.h>
#include <inttypes.h>

#include "base/schema/type_graph.h"
#include "base/util/durations.h"
#include "base/util/reason.h"

static enum fit fit_if(bool some, bool all)
{
    return !some ? FIT_NONE : all ? FIT_ALL : FIT_SOME;
}

static bool fit_is_atom(const struct catalog_type *type)
{
    return FIT_IS(type, ATOM, ENUM) || FIT_IS(type, BOOL, NIL);
}

const struct catalog_type *fit_plain(const struct catalog_type *type)
{
    return FIT_IS(type, DURATION, TIME) && type->min == 1 && type->max == 1000 ? type->parts[0].type : type;
}

static enum fit fit_number(const struct catalog_type *w, const struct catalog_type *r)
{
    const bool is_single = r->flags & MESH_SHAPE_SINGLE_;
    if (r->kind == MESH_SHAPE_INTEGER_)
        return fit_if(w->kind == r->kind, w->min >= r->min && w->max <= r->max);
    if (w->kind == MESH_SHAPE_INTEGER_)
        return fit_if(true, w->max <= UINT64_C(1) << (is_single ? FLT_MANT_DIG : DBL_MANT_DIG));
    return fit_if(w->kind == r->kind, !is_single || w->flags & MESH_SHAPE_SINGLE_);
}

/* Returns how well a duration or time reads another type. A 64-bit count is assumed to be wide enough, since it spans
 * 584 years in nanoseconds. */
static enum fit fit_time(const struct catalog_type *w, const struct catalog_type *r)
{
    const bool has_unit = FIT_IS(w, DURATION, TIME);
    const struct catalog_type *from = has_unit ? w->parts[0].type : w, *to = r->parts[0].type;
    const enum fit count = fit_number(from, to);
    uint64_t num, den;
    if (count == FIT_NONE || __builtin_mul_overflow(has_unit ? (uint64_t)w->min : 1, r->max, &num) ||
        __builtin_mul_overflow(has_unit ? w->max : 1000, (uint64_t)r->min, &den) || den == 0)
        return FIT_NONE;
    if (to->kind == MESH_SHAPE_FLOAT_) /* a double cannot hold a time in nanoseconds exactly */
        return to->flags & MESH_SHAPE_SINGLE_ || (w->kind == MESH_SHAPE_TIME_ && w->max > 1000000) ? count : FIT_ALL;
    return num == den || (num % den == 0 && to->max >= INT64_MAX) ? count : FIT_SOME;
}

enum fit fit_of(const struct catalog_type *writer, const struct catalog_type *reader)
{
    const struct catalog_type *w = fit_plain(writer), *r = reader;
    const bool is_same = w->kind == r->kind, has_room = r->max == 0 || (w->max != 0 && w->max <= r->max);
    switch (r->kind) {
    case MESH_SHAPE_ANY_:
        return FIT_ALL;
    case MESH_SHAPE_INTEGER_:
    case MESH_SHAPE_FLOAT_:
        return fit_number(w, r);
    case MESH_SHAPE_DURATION_:
    case MESH_SHAPE_TIME_:
        return fit_time(writer, r);
    case MESH_SHAPE_STRING_:
        return fit_if(is_same, has_room);
    case MESH_SHAPE_ATOM_:
        return fit_if(fit_is_atom(w), true);
    case MESH_SHAPE_ENUM_:
        return fit_if(is_same || FIT_IS(w, ATOM, STRING), is_same);
    case MESH_SHAPE_LIST_:
        return fit_if(FIT_IS(w, LIST, SET), has_room);
    case MESH_SHAPE_SET_:
        return fit_if(FIT_IS(w, LIST, SET),
                      r->flags & MESH_SHAPE_REPEATS_ || (is_same && !(w->flags & MESH_SHAPE_REPEATS_)));
    case MESH_SHAPE_TUPLE_:
        return is_same ? fit_if(w->count == r->count, true)
                       : fit_if(FIT_IS(w, LIST, SET), w->min == r->count && w->max == r->count);
    case MESH_SHAPE_STRUCT_:
        return fit_if(FIT_IS(w, STRUCT, MAP), is_same);
    case MESH_SHAPE_MAP_:
        return fit_if(FIT_IS(w, STRUCT, MAP), is_same || FIT_IS(r->parts[0].type, STRING, ATOM));
    case MESH_SHAPE_METHOD_:
        for (uint32_t i = w->count; i < r->count; i++)
            if (r->parts[i].type->kind != MESH_SHAPE_OPTIONAL_)
                return FIT_NONE;
        return fit_if(is_same && w->count <= r->count, true);
    default:
        return fit_if(is_same, true);
    }
}

bool fit_as_key(const struct catalog_type *a, const struct catalog_type *b)
{
    a = fit_plain(a);
    b = fit_plain(b);
    if (FIT_IS(a, DURATION, TIME) && FIT_IS(b, DURATION, TIME))
        return a->min == b->min && a->max == b->max && a->parts[0].type->kind == b->parts[0].type->kind;
    return (a->kind == b->kind || (fit_is_atom(a) && fit_is_atom(b))) &&
           (fit_of(a, b) != FIT_NONE || fit_of(b, a) != FIT_NONE);
}

static void fit_describe_time(const struct catalog_type *type, mesh_reason *out)
{
    char unit[64];
    (void)snprintf(unit, sizeof unit, "periods of %" PRId64 "/%" PRIu64 " s", type->min, type->max);
    for (size_t i = 0; i < DURATION_UNITS; i++)
        if (duration_units[i].num == type->min && duration_units[i].den == type->max)
            (void)snprintf(unit, sizeof unit, "%ss", duration_units[i].name);
    reason_write(out, "%s %s%s", out->text, unit, type->kind == MESH_SHAPE_TIME_ ? " since 1970" : "");
}

const char *fit_describe(const struct catalog_type *type, mesh_reason *out)
{
    static const char *const kinds[MESH_SHAPE_METHOD_ + 1] = {
        "a term",          "void",        "nil",    "bool",  "",        "double", "a string",  "an atom", "an enum",
        "a struct",        "an optional", "a list", "a set", "a tuple", "a map",  "a variant", "",        "",
        "an argument list"};
    const struct catalog_type *t = FIT_IS(type, DURATION, TIME) ? type->parts[0].type : type;
    if (t->kind == MESH_SHAPE_INTEGER_)
        reason_write(out, "%sint%d_t", t->min < 0 ? "" : "u", __builtin_popcountll(t->max) + (t->min < 0));
    else if (FIT_IS(t, TUPLE, METHOD))
        reason_write(out, "%s of length %" PRIu32, kinds[t->kind], t->count);
    else if (FIT_IS(t, STRING, LIST) && t->max != 0)
        reason_write(out, "%s of %slength %" PRIu64, kinds[t->kind], t->min == 0 ? "maximum " : "", t->max);
    else if (t->flags & TYPE_GRAPH_BYTES)
        reason_write(out, "mesh_bytes");
    else
        reason_write(out, "%s", t->flags & MESH_SHAPE_SINGLE_ ? "float" : kinds[t->kind]);
    if (t != type)
        fit_describe_time(type, out);
    return out->text;
}

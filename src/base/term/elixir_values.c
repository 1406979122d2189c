/* Reads Elixir's keyword lists, sets, dates and times. A struct's keys may be in any order; extra keys are ignored. */
#include "base/term/elixir_values.h"

#include <string.h>

#include "base/calendar/civil.h"
#include "base/term/items.h"
#include "base/util/bytes.h"
#include "base/util/reason.h"

enum { ELIXIR_VALUES_YEAR_MAX = 99999, ELIXIR_VALUES_SECOND_US = 1000000 };

int elixir_values_enter_keyword(mesh_reader *r, mesh_reason *why)
{
    mesh_reader ahead = *r;
    uint32_t arity;
    if (mesh_read_tuple(&ahead, &arity) != MESH_OK || arity != 2 || mesh_read_type(&ahead) != MESH_TYPE_ATOM)
        return reason_set(why, MESH_ENOMATCH, "an element of the keyword list is not {atom, value}");
    *r = ahead;
    return MESH_OK;
}

int elixir_values_read_keywords(mesh_reader *r, mesh_buf *out, mesh_reason *why)
{
    mesh_reader ahead = *r;
    uint32_t count;
    if (mesh_read_list(&ahead, &count) != MESH_OK)
        return MESH_ENOMATCH;
    mesh_buf_clear(out);
    int rc = mesh_put_map(out, count);
    for (uint32_t i = 0; i < count && rc == MESH_OK; i++) {
        rc = elixir_values_enter_keyword(&ahead, i > 0 ? why : NULL);
        const uint8_t *pair = ahead.at;
        rc = rc ? rc : mesh_read_skip(&ahead);
        rc = rc ? rc : mesh_read_skip(&ahead);
        rc = rc ? rc : mesh_buf_append(out, pair, (size_t)(ahead.at - pair));
    }
    if (rc == MESH_OK && mesh_read_empty(&ahead) != MESH_OK)
        return reason_set(why, MESH_ENOMATCH, "the keyword list is improper");
    const mesh_limits limits = {.bytes = MESH_BUF_MAX_BYTES, .elements = UINT32_MAX};
    if (rc == MESH_OK && (rc = mesh_term_check(out->data, out->len, &limits, NULL)) == MESH_EBADTERM)
        return reason_set(why, MESH_ENOMATCH, "the keyword list has a key twice");
    if (rc == MESH_OK)
        *r = ahead;
    return rc;
}

/* Returns the value of an atom key in a map, or an empty term. */
static mesh_term elixir_values_field(mesh_term map, const char *name)
{
    mesh_term value;
    return items_find(map, name, &value) ? value : (mesh_term){0};
}

static bool elixir_values_has_atom(mesh_term map, const char *name, const char *atom)
{
    mesh_reader r = mesh_reader_of(elixir_values_field(map, name));
    return mesh_read_atom_named(&r, atom) == MESH_OK;
}

/* ---- Sets. In older Elixir versions, a MapSet may have a key `version`, or `true` instead of [] as values ---- */

int elixir_values_read_set(mesh_reader *r, bool takes_bare, mesh_reader *members, uint32_t *count)
{
    mesh_reader ahead = *r;
    mesh_term whole;
    uint32_t pairs;
    if (mesh_read_type(r) != MESH_TYPE_MAP || mesh_read_term(&ahead, &whole) != MESH_OK)
        return MESH_ENOMATCH;
    const bool is_struct = elixir_values_has_atom(whole, "__struct__", "Elixir.MapSet");
    mesh_reader first = mesh_reader_of(is_struct ? elixir_values_field(whole, "map") : whole);
    if ((!is_struct && !takes_bare) || mesh_read_map(&first, &pairs) != MESH_OK)
        return MESH_ENOMATCH;
    mesh_reader at = first;
    for (uint32_t i = 0; i < pairs; i++)
        if (mesh_read_skip(&at) != MESH_OK ||
            (mesh_read_empty(&at) != MESH_OK && (!is_struct || mesh_read_atom_named(&at, "true") != MESH_OK)))
            return MESH_ENOMATCH;
    *r = ahead;
    *members = first;
    *count = pairs;
    return MESH_OK;
}

/* The state of reading an Elixir date, time or duration struct as a number of microseconds. */
struct elixir_values_time {
    mesh_term map;
    int64_t sum_us;
    const char *invalid; /* the name of the first member that is missing or out of range, or NULL */
};

static void elixir_values_require(struct elixir_values_time *t, const char *name, bool is_valid)
{
    if (!is_valid && t->invalid == NULL)
        t->invalid = name;
}

/* Returns an integer member of the struct, or `min` if it is invalid. `microsecond` has the form {Value, Precision}. */
static int64_t elixir_values_number(struct elixir_values_time *t, const char *name, int64_t min, int64_t max)
{
    mesh_reader r = mesh_reader_of(elixir_values_field(t->map, name));
    uint32_t arity;
    int64_t value = min;
    const bool is_valid =
        (strcmp(name, "microsecond") != 0 || (mesh_read_tuple(&r, &arity) == MESH_OK && arity == 2)) &&
        mesh_read_int(&r, &value) == MESH_OK && value >= min && value <= max;
    elixir_values_require(t, name, is_valid);
    return is_valid ? value : min;
}

static void elixir_values_add(struct elixir_values_time *t, const char *name, int64_t min, int64_t max, int64_t unit_us)
{
    int64_t part_us;
    elixir_values_require(t, name,
                          !__builtin_mul_overflow(elixir_values_number(t, name, min, max), unit_us, &part_us) &&
                              !__builtin_add_overflow(t->sum_us, part_us, &t->sum_us));
}

/* Adds the struct's date to t->sum_us, as the time since 1970 in the proleptic Gregorian calendar. The calculation
 * needs a positive year, so it adds whole 400-year cycles and subtracts their days afterwards. */
static void elixir_values_add_date(struct elixir_values_time *t)
{
    enum { CYCLES = ELIXIR_VALUES_YEAR_MAX / 400 + 1, CYCLE_DAYS = 146097 };
    const int year =
        (int)elixir_values_number(t, "year", -ELIXIR_VALUES_YEAR_MAX, ELIXIR_VALUES_YEAR_MAX) + 400 * CYCLES;
    const int month = (int)elixir_values_number(t, "month", 1, 12);
    const int64_t first = civil_first_day(year, month);
    const int64_t day = first + elixir_values_number(t, "day", 1, civil_first_day(year, month + 1) - first) - 1;
    t->sum_us += (day - (int64_t)CYCLES * CYCLE_DAYS) * CIVIL_DAY_S * ELIXIR_VALUES_SECOND_US;
}

/* Adds the struct's hour, minute, second and microsecond to t->sum_us. They must form a valid time of day, unless
 * is_free is set, as it is for a Duration. */
static void elixir_values_add_clock(struct elixir_values_time *t, bool is_free)
{
    const int64_t min = is_free ? INT64_MIN : 0, second_us = ELIXIR_VALUES_SECOND_US;
    elixir_values_add(t, "hour", min, is_free ? INT64_MAX : 23, 3600 * second_us);
    elixir_values_add(t, "minute", min, is_free ? INT64_MAX : 59, 60 * second_us);
    elixir_values_add(t, "second", min, is_free ? INT64_MAX : 59, second_us);
    elixir_values_add(t, "microsecond", min, is_free ? INT64_MAX : second_us - 1, 1);
}

int elixir_values_read_time(mesh_reader *r, bool is_point, int64_t *time_us, mesh_reason *why)
{
    const int64_t day_s = CIVIL_DAY_S, second_us = ELIXIR_VALUES_SECOND_US;
    struct elixir_values_time t = {.invalid = NULL};
    mesh_reader ahead = *r;
    mesh_bytes name;
    if (mesh_read_type(r) != MESH_TYPE_MAP || mesh_read_term(&ahead, &t.map) != MESH_OK)
        return MESH_ENOMATCH;
    mesh_reader at_name = mesh_reader_of(elixir_values_field(t.map, "__struct__"));
    if (mesh_read_atom(&at_name, &name) != MESH_OK)
        return MESH_ENOMATCH;
    const bool has_zone = bytes_equal_text(name, "Elixir.DateTime"), is_date = bytes_equal_text(name, "Elixir.Date");
    const bool is_duration = bytes_equal_text(name, "Elixir.Duration");
    const bool has_date = has_zone || is_date || bytes_equal_text(name, "Elixir.NaiveDateTime");
    if (!has_date && !is_duration && !bytes_equal_text(name, "Elixir.Time"))
        return MESH_ENOMATCH;
    const int len = (int)(name.len - strlen("Elixir."));
    const char *kind = (const char *)name.data + strlen("Elixir.");
    if (has_date != is_point)
        return reason_set(why, MESH_ENOMATCH, "expected %s, got a %.*s", is_point ? "time" : "duration", len, kind);
    if (!is_duration && !elixir_values_has_atom(t.map, "calendar", "Elixir.Calendar.ISO"))
        return reason_set(why, MESH_ENOMATCH, "the calendar of the %.*s is not Calendar.ISO", len, kind);
    if (has_date)
        elixir_values_add_date(&t);
    if (!is_date)
        elixir_values_add_clock(&t, is_duration);
    if (has_zone) {
        elixir_values_add(&t, "utc_offset", -day_s, day_s, -second_us);
        elixir_values_add(&t, "std_offset", -day_s, day_s, -second_us);
    }
    if (is_duration) {
        elixir_values_add(&t, "day", INT64_MIN, INT64_MAX, day_s * second_us);
        elixir_values_add(&t, "week", INT64_MIN, INT64_MAX, 7 * day_s * second_us);
        if ((elixir_values_number(&t, "month", INT64_MIN, INT64_MAX) != 0 ||
             elixir_values_number(&t, "year", INT64_MIN, INT64_MAX) != 0) &&
            t.invalid == NULL)
            return reason_set(why, MESH_ENOMATCH, "a Duration with months or years has no exact length");
    }
    if (t.invalid != NULL)
        return reason_set(why, MESH_ENOMATCH, "the %s of the %.*s is missing or out of range", t.invalid, len, kind);
    *r = ahead;
    *time_us = t.sum_us;
    return MESH_OK;
}

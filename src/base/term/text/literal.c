/* Printing and parsing of Elixir's literals for ranges, dates, times and regular expressions. */
#include "base/term/text/literal.h"

#include <stdlib.h>

#include <mesh/pattern.h>

#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "base/util/utf8.h"

static bool literal_is_integer(mesh_term term)
{
    const mesh_reader r = mesh_reader_of(term);
    return mesh_read_type(&r) == MESH_TYPE_INT;
}

static bool literal_print_range(struct print *p, mesh_term map)
{
    mesh_term first, last, step;
    if (mesh_match(map, "%{first: ~t, last: ~t, step: ~t}", &first, &last, &step) != MESH_OK ||
        !literal_is_integer(first) || !literal_is_integer(last) || !literal_is_integer(step))
        return false;
    print_next(p, first.data, first.data + first.len);
    print_text(p, "..");
    print_next(p, last.data, last.data + last.len);
    if (mesh_match(step, "1") == MESH_OK && mesh_term_compare(first, last) <= 0)
        return true;
    print_text(p, "//");
    print_next(p, step.data, step.data + step.len);
    return true;
}

bool literal_is_range(const struct scan *s)
{
    size_t n = scan_peek(s, 0) == '-';
    while (scan_peek(s, n) != '\0' && strchr("0123456789abcdefABCDEFx_", scan_peek(s, n)) != NULL)
        n++;
    return scan_peek(s, n) == '.' && scan_peek(s, n + 1) == '.';
}

/* Parses an integer into buf, replacing its content. */
static int literal_scan_integer(struct scan *s, mesh_buf *buf)
{
    const char c = scan_peek(s, 0);
    const size_t start = s->at;
    mesh_buf_clear(buf);
    int error = c == '-' || (c >= '0' && c <= '9') ? scan_number(s, buf) : MESH_EINVAL;
    if (error || literal_is_integer(mesh_buf_term(buf)))
        return error;
    s->at = start;
    return MESH_EINVAL;
}

/* Parses first..last or first..last//step. The default step is 1, or -1 for a descending range, as in Elixir 1.14. */
int literal_scan_range(struct scan *s, mesh_buf *out)
{
    LOCAL_BUF(first);
    LOCAL_BUF(last);
    LOCAL_BUF(step);
    LOCAL_BUF(range);
    int error = literal_scan_integer(s, &first);
    if (!error)
        error = scan_word(s, "..") ? literal_scan_integer(s, &last) : MESH_EINVAL;
    if (error)
        return error;
    if (scan_word(s, "//"))
        error = literal_scan_integer(s, &step);
    else
        error = mesh_build(&step, "~i", mesh_term_compare(mesh_buf_term(&first), mesh_buf_term(&last)) <= 0 ? 1 : -1);
    if (!error)
        error = mesh_build(&range, "%{__struct__: Range, first: ~t, last: ~t, step: ~t}", mesh_buf_term(&first),
                           mesh_buf_term(&last), mesh_buf_term(&step));
    return error ? error : mesh_buf_append(out, range.data, range.len);
}

/* ---- dates and times --------------------------------------------------------------------------------------------- */

/* The fields of a date and a time in Elixir's Calendar.ISO. */
struct literal_datetime {
    int year, month, day;
    int hour, minute, second;
    int micros, digits; /* digits: precision of micros, 0 to 6 */
};

/* The microseconds in one unit of the last digit, for each precision. */
static const int literal_micros_per_unit[] = {1000000, 100000, 10000, 1000, 100, 10, 1};

static bool literal_is_date(const struct literal_datetime *m)
{
    return m->year >= -9999 && m->year <= 9999 && m->month >= 1 && m->month <= 12 && m->day >= 1 && m->day <= 31;
}

static bool literal_is_time(const struct literal_datetime *m)
{
    return m->hour >= 0 && m->hour <= 23 && m->minute >= 0 && m->minute <= 59 && m->second >= 0 && m->second <= 59 &&
           m->digits >= 0 && m->digits <= 6 && m->micros >= 0 && m->micros <= 999999 &&
           m->micros % literal_micros_per_unit[m->digits] == 0;
}

static bool literal_match_date(mesh_term map, struct literal_datetime *m)
{
    return mesh_match(map, "%{calendar: Calendar.ISO, day: ~i, month: ~i, year: ~i}", &m->day, &m->month, &m->year) ==
               MESH_OK &&
           literal_is_date(m);
}

static bool literal_match_time(mesh_term map, struct literal_datetime *m)
{
    return mesh_match(map, "%{calendar: Calendar.ISO, hour: ~i, microsecond: {~i, ~i}, minute: ~i, second: ~i}",
                      &m->hour, &m->micros, &m->digits, &m->minute, &m->second) == MESH_OK &&
           literal_is_time(m);
}

/* Prints the date (letter 'D'), the time ('T') or both (any other letter), as they appear inside a sigil. */
static void literal_put_datetime(struct print *p, char letter, const struct literal_datetime *m)
{
    if (letter != 'T')
        print_format(p, "%s%04d-%02d-%02d%s", m->year < 0 ? "-" : "", abs(m->year), m->month, m->day,
                     letter != 'D' ? " " : "");
    if (letter != 'D')
        print_format(p, "%02d:%02d:%02d", m->hour, m->minute, m->second);
    if (letter != 'D' && m->digits > 0)
        print_format(p, ".%0*d", m->digits, m->micros / literal_micros_per_unit[m->digits]);
}

static bool literal_print_sigil(struct print *p, char letter, mesh_term map)
{
    struct literal_datetime m = {0};
    if ((letter != 'T' && !literal_match_date(map, &m)) || (letter != 'D' && !literal_match_time(map, &m)))
        return false;
    print_bytes(p, (char[]){'~', letter, '['}, 3);
    literal_put_datetime(p, letter, &m);
    print_text(p, letter == 'U' ? "Z]" : "]");
    return true;
}

static bool literal_is_zone_name(mesh_bytes text)
{
    const uint8_t *bytes = text.data;
    for (size_t i = 0; i < text.len; i++)
        if (bytes[i] <= ' ' || bytes[i] > '~')
            return false;
    return text.len > 0;
}

/* Prints a DateTime. In UTC it becomes a ~U sigil; other zones print as #DateTime<…>, which cannot be parsed. */
static bool literal_print_datetime(struct print *p, mesh_term map)
{
    struct literal_datetime m;
    mesh_bytes zone, abbreviation;
    int offset, dst_offset;
    if (mesh_match(map, "%{std_offset: 0, time_zone: \"Etc/UTC\", utc_offset: 0, zone_abbr: \"UTC\"}") == MESH_OK)
        return literal_print_sigil(p, 'U', map);
    if (!literal_match_date(map, &m) || !literal_match_time(map, &m))
        return false;
    if (mesh_match(map, "%{std_offset: ~i, time_zone: ~b, utc_offset: ~i, zone_abbr: ~b}", &dst_offset, &zone, &offset,
                   &abbreviation) != MESH_OK ||
        labs((long)dst_offset) > 86400 || labs((long)offset) > 86400 || !literal_is_zone_name(zone) ||
        !literal_is_zone_name(abbreviation) || bytes_equal_text(zone, "Etc/UTC"))
        return false;
    print_text(p, "#DateTime<");
    literal_put_datetime(p, 'N', &m);
    offset += dst_offset;
    print_format(p, "%c%02d:%02d ", offset < 0 ? '-' : '+', abs(offset) / 3600, abs(offset) / 60 % 60);
    print_bytes(p, abbreviation.data, abbreviation.len);
    print_text(p, " ");
    print_bytes(p, zone.data, zone.len);
    print_text(p, ">");
    return true;
}

/* Parses exactly `digits` decimal digits. */
static bool literal_scan_digits(struct scan *s, int digits, int *value)
{
    *value = 0;
    for (int i = 0; i < digits; i++, s->at++) {
        const char c = scan_peek(s, 0);
        if (c < '0' || c > '9')
            return false;
        *value = *value * 10 + c - '0';
    }
    return true;
}

static bool literal_scan_date(struct scan *s, struct literal_datetime *m)
{
    const bool before = scan_word(s, "-");
    if (!literal_scan_digits(s, 4, &m->year) || !scan_word(s, "-") || !literal_scan_digits(s, 2, &m->month) ||
        !scan_word(s, "-") || !literal_scan_digits(s, 2, &m->day))
        return false;
    m->year = before ? -m->year : m->year;
    return literal_is_date(m);
}

static bool literal_scan_time(struct scan *s, struct literal_datetime *m)
{
    if (!literal_scan_digits(s, 2, &m->hour) || !scan_word(s, ":") || !literal_scan_digits(s, 2, &m->minute) ||
        !scan_word(s, ":") || !literal_scan_digits(s, 2, &m->second))
        return false;
    m->micros = m->digits = 0;
    if (scan_word(s, ".")) {
        while (m->digits < 6 && scan_peek(s, (size_t)m->digits) >= '0' && scan_peek(s, (size_t)m->digits) <= '9')
            m->digits++;
        if (m->digits == 0 || !literal_scan_digits(s, m->digits, &m->micros))
            return false;
        m->micros *= literal_micros_per_unit[m->digits];
    }
    return literal_is_time(m);
}

static int literal_build_sigil(char letter, const struct literal_datetime *m, mesh_buf *out)
{
    switch (letter) {
    case 'D':
        return mesh_build(out, "%{__struct__: Date, calendar: Calendar.ISO, day: ~i, month: ~i, year: ~i}", m->day,
                          m->month, m->year);
    case 'T':
        return mesh_build(out,
                          "%{__struct__: Time, calendar: Calendar.ISO, hour: ~i, microsecond: {~i, ~i}, minute: ~i, "
                          "second: ~i}",
                          m->hour, m->micros, m->digits, m->minute, m->second);
    case 'N':
        return mesh_build(out,
                          "%{__struct__: NaiveDateTime, calendar: Calendar.ISO, day: ~i, hour: ~i, microsecond: {~i, "
                          "~i}, minute: ~i, month: ~i, second: ~i, year: ~i}",
                          m->day, m->hour, m->micros, m->digits, m->minute, m->month, m->second, m->year);
    default:
        return mesh_build(out,
                          "%{__struct__: DateTime, calendar: Calendar.ISO, day: ~i, hour: ~i, microsecond: {~i, ~i}, "
                          "minute: ~i, month: ~i, second: ~i, std_offset: 0, time_zone: \"Etc/UTC\", utc_offset: 0, "
                          "year: ~i, zone_abbr: \"UTC\"}",
                          m->day, m->hour, m->micros, m->digits, m->minute, m->month, m->second, m->year);
    }
}

int literal_scan_sigil(struct scan *s, mesh_buf *out)
{
    struct literal_datetime m = {0};
    const char letter = scan_peek(s, 1);
    s->at += 2;
    if (!scan_word(s, "[") || (letter != 'T' && !literal_scan_date(s, &m)) ||
        (letter != 'T' && letter != 'D' && !scan_word(s, " ")) || (letter != 'D' && !literal_scan_time(s, &m)) ||
        !scan_word(s, letter == 'U' ? "Z]" : "]"))
        return MESH_EINVAL;
    LOCAL_BUF(term);
    const int error = literal_build_sigil(letter, &m, &term);
    return error ? error : mesh_buf_append(out, term.data, term.len);
}

/* ---- regular expressions ----------------------------------------------------------------------------------------- */

/* Returns the escape letter of a control character, or 0. */
static char literal_space_letter(uint32_t c)
{
    static const char letters[] = "a\0tnvfr"; /* the letters of the codes 7 to 13 */
    return c >= 7 && c <= 13 ? letters[c - 7] : '\0';
}

static bool literal_is_source(mesh_bytes text)
{
    const uint8_t *bytes = text.data;
    for (size_t i = 0; i < text.len;) {
        uint32_t c;
        const size_t n = utf8_read(bytes + i, text.len - i, &c);
        if (n == 0 || (!print_is_plain(c) && literal_space_letter(c) == '\0'))
            return false;
        i += n;
    }
    return true;
}

/* Prints a regular expression's source. Unescaped slashes get a backslash; existing escapes are preserved. */
static void literal_print_source(struct print *p, mesh_bytes text)
{
    const char *bytes = text.data;
    for (size_t i = 0; i < text.len; i++) {
        const char next = i + 1 < text.len ? bytes[i + 1] : '\0';
        const char escaped[] = {'\\', literal_space_letter((uint8_t)bytes[i])};
        if (bytes[i] == '\\' && (next == '\\' || next == '/')) {
            print_bytes(p, bytes + i++, 2);
        } else if (escaped[1] != '\0') {
            print_bytes(p, escaped, 2);
        } else {
            if (bytes[i] == '/' || (bytes[i] == '#' && next == '{'))
                print_text(p, "\\");
            print_bytes(p, bytes + i, 1);
        }
    }
}

/* Prints a Regex as ~r/…/. The compiled pattern is omitted, so the output cannot be parsed back. */
static bool literal_print_regex(struct print *p, mesh_term map)
{
    mesh_bytes options = {"", 0}, source;
    if (mesh_match(map, "%{opts: ~b, re_pattern: _, re_version: _, source: ~b}", &options, &source) != MESH_OK &&
        mesh_match(map, "%{opts: [], re_pattern: _, re_version: _, source: ~b}", &source) != MESH_OK)
        return false;
    for (size_t i = 0; i < options.len; i++)
        if (((const char *)options.data)[i] < 'A' || ((const char *)options.data)[i] > 'z')
            return false;
    if (!literal_is_source(source))
        return false;
    print_text(p, "~r/");
    literal_print_source(p, source);
    print_text(p, "/");
    print_bytes(p, options.data, options.len);
    return true;
}

bool literal_print(struct print *p, mesh_bytes name, mesh_term map, uint32_t count)
{
    if (bytes_equal_text(name, "Elixir.Range"))
        return count == 4 && literal_print_range(p, map); /* each count includes __struct__ */
    if (bytes_equal_text(name, "Elixir.Date"))
        return count == 5 && literal_print_sigil(p, 'D', map);
    if (bytes_equal_text(name, "Elixir.Time"))
        return count == 6 && literal_print_sigil(p, 'T', map);
    if (bytes_equal_text(name, "Elixir.NaiveDateTime"))
        return count == 9 && literal_print_sigil(p, 'N', map);
    if (bytes_equal_text(name, "Elixir.DateTime"))
        return count == 13 && literal_print_datetime(p, map);
    return bytes_equal_text(name, "Elixir.Regex") && count == 5 && literal_print_regex(p, map);
}

/* Generator of random terms: every scalar type, values at the boundaries of their encodings, and small containers. */
#include "support/random_term.h"

#include <assert.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

uint64_t random_next(struct random *r)
{
    uint64_t z = r->state += 0x9E3779B97F4A7C15;
    z = (z ^ (z >> 30)) * 0xBF58476D1CE4E5B9;
    z = (z ^ (z >> 27)) * 0x94D049BB133111EB;
    return z ^ (z >> 31);
}

uint32_t random_below(struct random *r, uint32_t n)
{
    return (uint32_t)(random_next(r) % n);
}

static void must(int error)
{
    if (error)
        abort();
}

static void integer(struct random *r, mesh_buf *out)
{
    uint8_t magnitude[300];
    switch (random_below(r, 4)) {
    case 0:
        must(mesh_put_int(out, random_below(r, 300)));
        return;
    case 1:
        must(mesh_put_int(out, (int64_t)random_next(r) >> random_below(r, 64)));
        return;
    case 2:
        must(mesh_put_uint(out, random_next(r)));
        return;
    default: {
        size_t len = random_below(r, 20) ? random_below(r, 20) : random_below(r, sizeof magnitude);
        for (size_t i = 0; i < len; i++)
            magnitude[i] = (uint8_t)random_next(r);
        must(mesh_put_bigint(out, random_below(r, 2), (mesh_bytes){magnitude, len}));
    }
    }
}

static void number(struct random *r, mesh_buf *out)
{
    static const double plain[] = {0.0, 1.0, -1.5, 0.1, 100000.0, 1e-5, 123456.789, 1e22, 9007199254740993.0};
    double value = plain[random_below(r, sizeof plain / sizeof *plain)];
    uint64_t bits = random_next(r);
    if (random_below(r, 2))
        memcpy(&value, &bits, sizeof value);
    must(mesh_put_float(out, isfinite(value) ? value : 2.5));
}

/* Writes a few random characters: mostly letters, and some that need quoting or several bytes. */
static size_t text(struct random *r, char out[64])
{
    static const char *const pieces[] = {
        "a",  "b",    "Z", "_",    "9",  "é", "✓", "😀",       " ",        "\"",           "\\", "#{",
        "\n", "\x1B", "'", "\x01", "ok", "?", "!", "Elixir.", "\xC2\x85", "\xEF\xBB\xBF", "=>", ": "};
    size_t n = 0;
    for (uint32_t left = random_below(r, 6); left > 0; left--) {
        mesh_bytes piece = mesh_str(pieces[random_below(r, random_below(r, 3) ? 5 : sizeof pieces / sizeof *pieces)]);
        memcpy(out + n, piece.data, piece.len);
        n += piece.len;
    }
    return n;
}

static void atom(struct random *r, mesh_buf *out)
{
    static const char *const known[] = {"ok", "nil", "true", "false", "error", "Elixir.Foo.Bar", "+", "%{}", "a b", ""};
    char name[64];
    if (random_below(r, 2))
        must(mesh_put_atom(out, mesh_str(known[random_below(r, sizeof known / sizeof *known)])));
    else
        must(mesh_put_atom(out, (mesh_bytes){name, text(r, name)}));
}

static void bits(struct random *r, mesh_buf *out)
{
    uint8_t bytes[64];
    size_t len = random_below(r, 5);
    for (size_t i = 0; i < len; i++)
        bytes[i] = (uint8_t)random_next(r);
    if (len > 0 && random_below(r, 2))
        must(mesh_put_bits(out, (mesh_bytes){bytes, len}, 1 + random_below(r, 7)));
    else if (random_below(r, 2))
        must(mesh_put_binary(out, (mesh_bytes){bytes, len}));
    else
        must(mesh_put_binary(out, (mesh_bytes){bytes, text(r, (char *)bytes)}));
}

/* Appends a port. There are only a few nodes and numbers, so that ports often agree in part, which tests their
 * order. */
static void port(struct random *r, mesh_buf *out)
{
    uint8_t bytes[] = {120, 119, 3, 'n', '@', 'h', 0, 0, 0, 1, 0, 0, 0, 7, 0, 0, 0, 9};
    bytes[3] = (uint8_t)("nm"[random_below(r, 2)]);
    bytes[9] = (uint8_t)(1 + random_below(r, 2)); /* nonzero, or a BEAM would write a shorter form */
    bytes[13] = (uint8_t)random_below(r, 3);
    bytes[17] = (uint8_t)(1 + random_below(r, 2));
    must(mesh_buf_append(out, bytes, sizeof bytes));
}

static void identifier(struct random *r, mesh_buf *out)
{
    static const char *const nodes[] = {"node@host", "other@host"};
    mesh_pid pid = {random_next(r), 1 + (uint32_t)random_next(r) / 2, "node@host"};
    mesh_ref ref = {1 + (uint32_t)random_next(r) / 2, 1 + random_below(r, 5), {0}, "other@host"};
    for (uint32_t i = 0; i < ref.count; i++)
        ref.words[i] = random_below(r, 2) ? (uint32_t)random_next(r) : random_below(r, 2);
    if (random_below(r, 2)) {
        pid.number = random_below(r, 4) | (uint64_t)random_below(r, 4) << 32;
        pid.creation = ref.creation = 1 + random_below(r, 2);
    }
    snprintf(pid.node, sizeof pid.node, "%s", nodes[random_below(r, 2)]);
    snprintf(ref.node, sizeof ref.node, "%s", nodes[random_below(r, 2)]);
    static const uint8_t fun[] = {113, 119, 5, 'l', 'i', 's', 't', 's', 119, 3, 'm', 'a', 'p', 97, 2};
    switch (random_below(r, 4)) {
    case 0:
        must(mesh_put_pid(out, &pid));
        return;
    case 1:
        must(mesh_put_ref(out, &ref));
        return;
    case 2:
        port(r, out);
        return;
    default:
        must(mesh_buf_append(out, fun, sizeof fun));
    }
}

static void scalar(struct random *r, mesh_buf *out)
{
    switch (random_below(r, r->text_only ? 5 : 6)) {
    case 0:
        integer(r, out);
        return;
    case 1:
        number(r, out);
        return;
    case 2:
    case 3:
        atom(r, out);
        return;
    case 4:
        bits(r, out);
        return;
    default:
        identifier(r, out);
    }
}

/* Appends a list, usually a proper one. A canonical list starts with a non-byte, or a BEAM would send it as a
 * string. */
static void list(struct random *r, unsigned depth, mesh_buf *out)
{
    uint32_t n = random_below(r, 5);
    if (r->canonical)
        n++;
    must(mesh_put_list(out, n));
    if (r->canonical) {
        n--;
        must(mesh_put_atom(out, mesh_str("list")));
    }
    for (uint32_t i = 0; i < n; i++)
        random_term(r, depth - 1, out);
    if (random_below(r, 8) || n == 0)
        must(mesh_put_empty(out));
    else
        must(mesh_put_int(out, random_below(r, 9)));
}

/* Appends a keyword list. */
static void keywords(struct random *r, unsigned depth, mesh_buf *out)
{
    uint32_t n = 1 + random_below(r, 3);
    must(mesh_put_list(out, n));
    for (uint32_t i = 0; i < n; i++) {
        must(mesh_put_tuple(out, 2));
        atom(r, out);
        random_term(r, depth - 1, out);
    }
    must(mesh_put_empty(out));
}

/* Appends a map. Its keys are made distinct by a number, and are in ascending or descending order. */
static void map(struct random *r, unsigned depth, mesh_buf *out)
{
    static const char *const names[] = {"a", "b", "c", "d"};
    uint32_t n = random_below(r, 4);
    bool atoms = random_below(r, 2);
    bool turned = !r->canonical && random_below(r, 2);
    must(mesh_put_map(out, n));
    for (uint32_t i = 0; i < n; i++) {
        uint32_t key = turned ? n - 1 - i : i;
        if (atoms) {
            must(mesh_put_atom(out, mesh_str(names[key])));
        } else {
            must(mesh_put_tuple(out, 2));
            must(mesh_put_int(out, key));
            random_term(r, depth - 1 < 2 ? depth - 1 : 2, out);
        }
        random_term(r, depth - 1, out);
    }
}

/* Appends a MapSet, which holds a map of its elements. The elements are made distinct by a number. */
static void set(struct random *r, unsigned depth, mesh_buf *out)
{
    const uint32_t n = random_below(r, 4);
    const bool pairs = random_below(r, 2);
    must(mesh_put_map(out, 3));
    must(mesh_put_atom(out, mesh_str("__struct__")));
    must(mesh_put_atom(out, mesh_str("Elixir.MapSet")));
    must(mesh_put_atom(out, mesh_str("map")));
    must(mesh_put_map(out, n));
    for (uint32_t i = 0; i < n; i++) {
        must(mesh_put_tuple(out, 2));
        must(pairs ? mesh_put_atom(out, mesh_str(i == 0 ? "a" : i == 1 ? "b c" : "d")) : mesh_put_int(out, i));
        random_term(r, depth - 1 < 2 ? depth - 1 : 2, out);
        must(mesh_put_empty(out));
    }
    must(mesh_put_atom(out, mesh_str("version")));
    must(mesh_put_int(out, 2));
}

/* Appends a range, a date or a time. */
static void moment(struct random *r, mesh_buf *out)
{
    static const int unit[] = {1000000, 100000, 10000, 1000, 100, 10, 1};
    const int day = 1 + (int)random_below(r, 31), month = 1 + (int)random_below(r, 12),
              year = (int)random_below(r, 19999) - 9999, hour = (int)random_below(r, 24),
              minute = (int)random_below(r, 60), second = (int)random_below(r, 60), digits = (int)random_below(r, 7),
              micros = (int)random_below(r, 1000000) / unit[digits] * unit[digits];
    mesh_buf buf;
    mesh_buf_init(&buf);
    switch (random_below(r, 5)) {
    case 0:
        must(mesh_build(&buf, "%{__struct__: Range, first: ~i, last: ~i, step: ~i}", (int)random_below(r, 9) - 4,
                        (int)random_below(r, 9) - 4, (int)random_below(r, 5) - 2));
        break;
    case 1:
        must(mesh_build(&buf, "%{__struct__: Date, calendar: Calendar.ISO, day: ~i, month: ~i, year: ~i}", day, month,
                        year));
        break;
    case 2:
        must(mesh_build(
            &buf,
            "%{__struct__: Time, calendar: Calendar.ISO, hour: ~i, microsecond: {~i, ~i}, minute: ~i, second: ~i}",
            hour, micros, digits, minute, second));
        break;
    case 3:
        must(mesh_build(&buf,
                        "%{__struct__: NaiveDateTime, calendar: Calendar.ISO, day: ~i, hour: ~i, microsecond: {~i, "
                        "~i}, minute: ~i, month: ~i, second: ~i, year: ~i}",
                        day, hour, micros, digits, minute, month, second, year));
        break;
    default:
        must(mesh_build(&buf,
                        "%{__struct__: DateTime, calendar: Calendar.ISO, day: ~i, hour: ~i, microsecond: {~i, ~i}, "
                        "minute: ~i, month: ~i, second: ~i, std_offset: 0, time_zone: \"Etc/UTC\", utc_offset: 0, "
                        "year: ~i, zone_abbr: \"UTC\"}",
                        day, hour, micros, digits, minute, month, second, year));
    }
    must(mesh_buf_append(out, buf.data, buf.len));
    mesh_buf_fini(&buf);
}

void random_term(struct random *r, unsigned depth, mesh_buf *out)
{
    uint32_t kind = depth ? random_below(r, 8) : 7;
    if (kind == 0 || kind == 1) {
        uint32_t arity = random_below(r, 300) ? random_below(r, 4) : 256;
        must(mesh_put_tuple(out, arity));
        for (uint32_t i = 0; i < arity; i++)
            random_term(r, arity < 10 ? depth - 1 : 0, out);
    } else if (kind == 2) {
        list(r, depth, out);
    } else if (kind == 3) {
        keywords(r, depth, out);
    } else if (kind == 4) {
        map(r, depth, out);
    } else if (kind == 5 && random_below(r, 3) == 0) {
        if (random_below(r, 3) == 0)
            set(r, depth, out);
        else
            moment(r, out);
    } else {
        scalar(r, out);
    }
}

/* Rows to records and back, by the table of kinds: see records.h. */
#include "node/dump/records.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include <mesh/call.h>
#include <mesh/node.h>
#include <mesh/table.h>

#include "actor/durable/delivery/reminders.h"
#include "actor/durable/posts/posts_rows.h"
#include "base/calendar/cron.h"
#include "base/term/snapshot.h"
#include "base/util/bytes.h"
#include "base/util/quote.h"
#include "base/util/utf8.h"
#include "store/engine.h"

/* The limits of a whole record. It has one snapshot or a few other terms, each of which is also checked against its own
 * limits. */
static const mesh_limits records_limits = {.bytes = MESH_SNAPSHOT_MAX_BYTES + MESH_TERM_MAX_BYTES,
                                           .elements = UINT32_MAX};

/* The members that every record has, in their order. */
enum { RECORDS_KIND, RECORDS_CAPABILITY, RECORDS_MODULE, RECORDS_ID, RECORDS_COMMON };

static const struct records_member records_common[RECORDS_COMMON] = {
    {"kind", RECORDS_BYTES, .min = 1},
    {"capability", RECORDS_BYTES, .min = 1, .max = MESH_NAME_SIZE - 1, .is_text = true},
    {"module", RECORDS_BYTES, .min = 1, .max = MESH_NAME_SIZE - 1, .is_text = true},
    {"id", RECORDS_BYTES, .min = 1, .max = MESH_ID_MAX}};

void records_space_init(struct records_space *space)
{
    mesh_buf_init(&space->name);
    mesh_buf_init(&space->value);
    mesh_buf_init(&space->members);
    mesh_buf_init(&space->key);
}

void records_space_fini(struct records_space *space)
{
    mesh_buf_fini(&space->name);
    mesh_buf_fini(&space->value);
    mesh_buf_fini(&space->members);
    mesh_buf_fini(&space->key);
}

enum { RECORDS_QUOTE_SIZE = 84 };

static const char *records_quote(mesh_bytes text, char out[RECORDS_QUOTE_SIZE])
{
    out[quote_json(text, out, RECORDS_QUOTE_SIZE - 1)] = '\0';
    return out;
}

const char *records_describe(const struct store_id *of, mesh_reason *text)
{
    char quotes[3][RECORDS_QUOTE_SIZE];
    snprintf(text->text, sizeof text->text, "the process %s (module %s, capability %s)",
             records_quote(of->id, quotes[0]), records_quote(of->module, quotes[1]),
             records_quote(of->capability, quotes[2]));
    return text->text;
}

/* ---- Records to rows ---- */

/* Appends to why, and returns MESH_EBADTERM. */
__attribute__((format(printf, 2, 3))) static int records_fail(mesh_reason *why, const char *format, ...)
{
    const size_t len = strlen(why->text);
    va_list args;
    va_start(args, format);
    vsnprintf(why->text + len, sizeof why->text - len, format, args);
    va_end(args);
    return MESH_EBADTERM;
}

/* The value of a member, in the field for its type. */
struct records_value {
    uint64_t number; /* a number or a bool */
    mesh_bytes bytes;
    mesh_term term; /* the member's term in the record; empty if it is missing */
};

static int records_read_bytes(const struct records_member *m, struct records_value *v, mesh_reason *why)
{
    mesh_reader r = mesh_reader_of(v->term);
    if (mesh_read_binary(&r, &v->bytes) != MESH_OK)
        return records_fail(why, "\"%s\": expected a string%s", m->name,
                            mesh_read_type(&r) == MESH_TYPE_ATOM ? "; if it begins with a colon, double that" : "");
    const size_t len = v->bytes.len;
    if (m->len > 0 && len != m->len && (len > 0 || m->presence != RECORDS_DEFAULTED))
        return records_fail(why, "\"%s\": expected %u bytes, got %zu", m->name, (unsigned)m->len, len);
    if (len < m->min)
        return records_fail(why, "\"%s\" is empty", m->name);
    if (m->max > 0 && len > m->max)
        return records_fail(why, "\"%s\": expected at most %" PRIu64 " bytes, got %zu", m->name, m->max, len);
    if ((m->is_text || m->is_utf8) && memchr(v->bytes.data, '\0', len) != NULL)
        return records_fail(why, "\"%s\": a name cannot contain a NUL", m->name);
    if (m->is_utf8 && !utf8_count(v->bytes.data, len, &(size_t){0}))
        return records_fail(why, "\"%s\": expected UTF-8", m->name);
    return MESH_OK;
}

static int records_read_key(const struct records_member *m, struct records_value *v, mesh_buf *key, mesh_reason *why)
{
    const int rc = mesh_key_from_term(v->term, key);
    v->bytes = mesh_buf_bytes(key);
    if (rc == MESH_ETOOBIG)
        return records_fail(why, "\"%s\": expected at most %d bytes as a key, within the limits of mesh/table.h",
                            m->name, MESH_TABLE_KEY_MAX);
    if (rc != MESH_OK && rc != MESH_ENOMEM)
        return records_fail(why, "\"%s\": expected a string, a number, an atom, or a $tuple of those", m->name);
    return rc;
}

/* Validates v->term, and sets the other fields. The bytes of a key are kept in `key`. */
static int records_read_value(const struct records_member *m, struct records_value *v, mesh_buf *key, mesh_reason *why)
{
    const uint64_t max = m->max > 0 ? m->max : UINT64_MAX;
    mesh_reader r = mesh_reader_of(v->term);
    bool flag = false;
    v->number = m->otherwise;
    if (v->term.len == 0)
        return m->presence != RECORDS_REQUIRED ? MESH_OK : records_fail(why, "\"%s\" is missing", m->name);
    switch (m->type) {
    case RECORDS_NUMBER:
        if (mesh_read_uint(&r, &v->number) != MESH_OK || v->number < m->min || v->number > max)
            return records_fail(why, "\"%s\": expected a whole number from %" PRIu64 " to %" PRIu64, m->name, m->min,
                                max);
        return MESH_OK;
    case RECORDS_BOOL:
        if (mesh_read_bool(&r, &flag) != MESH_OK)
            return records_fail(why, "\"%s\": expected true or false", m->name);
        v->number = flag;
        return MESH_OK;
    case RECORDS_BYTES:
        return records_read_bytes(m, v, why);
    case RECORDS_KEY:
        return records_read_key(m, v, key, why);
    case RECORDS_SNAPSHOT:
        if (term_check_snapshot((mesh_bytes){v->term.data, v->term.len}) != MESH_OK)
            return records_fail(why, "\"%s\": expected a term of at most %u bytes", m->name, MESH_SNAPSHOT_MAX_BYTES);
        return MESH_OK;
    default:
        if (mesh_term_check(v->term.data, v->term.len, NULL, NULL) != MESH_OK)
            return records_fail(why, "\"%s\": expected a term of at most %u bytes and %u elements", m->name,
                                MESH_TERM_MAX_BYTES, MESH_TERM_MAX_ELEMENTS);
        return MESH_OK;
    }
}

static int records_put_element(const struct records_member *m, const struct records_value *v, mesh_buf *to)
{
    if (v->term.len > 0)
        return mesh_put_term(to, v->term);
    return m->type == RECORDS_NUMBER  ? mesh_put_uint(to, v->number)
           : m->type == RECORDS_BOOL  ? mesh_put_bool(to, false)
           : m->type == RECORDS_BYTES ? mesh_put_binary(to, mesh_str(""))
                                      : mesh_put_nil(to);
}

static int records_put_plain(const struct records_member *m, const struct records_value *v, mesh_buf *to)
{
    uint8_t number[POSTS_NUMBER_BYTES];
    (void)posts_number_name(v->number, number);
    if (m->type == RECORDS_NUMBER)
        return mesh_buf_append(to, number, sizeof number);
    if (m->type == RECORDS_BOOL)
        return mesh_buf_append(to, &number[sizeof number - 1], 1);
    if (m->type == RECORDS_TERM || m->type == RECORDS_SNAPSHOT)
        return mesh_buf_append(to, v->term.data, v->term.len);
    const int rc = mesh_buf_append(to, v->bytes.data, v->bytes.len);
    return rc == MESH_OK && m->is_text ? mesh_buf_append(to, "", 1) : rc;
}

static bool records_is_stored(const struct records_member *m, const struct records_value *v)
{
    return v->term.len > 0 || m->presence != RECORDS_OPTIONAL;
}

static int records_build_row(const struct records_kind *kind, const struct records_value *values,
                             struct records_space *space, struct records_row *row)
{
    uint32_t arity = 0;
    for (size_t i = 0; kind->members[i].name != NULL; i++)
        arity += kind->members[i].place == RECORDS_IN_TUPLE && records_is_stored(&kind->members[i], &values[i]);
    mesh_buf_clear(&space->name);
    mesh_buf_clear(&space->value);
    int rc = arity > 0 ? mesh_put_tuple(&space->value, arity) : MESH_OK;
    row->row.part = kind->part;
    for (const struct records_member *m = kind->members; m->name != NULL && rc == MESH_OK; m++) {
        const struct records_value *v = &values[m - kind->members];
        if (!records_is_stored(m, v))
            continue;
        if (m->place == RECORDS_IN_DUE)
            row->row.due_ms = v->number;
        else if (m->place == RECORDS_IN_PART)
            row->row.part = (uint8_t)v->number;
        else if (m->place == RECORDS_IN_VERSION)
            row->version = v->number;
        else if (m->place == RECORDS_IN_TUPLE)
            rc = records_put_element(m, v, &space->value);
        else
            rc = records_put_plain(m, v, m->place == RECORDS_IN_NAME ? &space->name : &space->value);
    }
    row->row.name = mesh_buf_bytes(&space->name);
    row->row.value = kind->has_no_value ? (mesh_bytes){NULL, 0} : mesh_buf_bytes(&space->value);
    if (kind->only_row != NULL)
        row->row = *kind->only_row;
    row->is_raw = kind->is_raw;
    return rc;
}

/* Refuses the table rows that no handler could have saved, and raw rows that the store would take for changes to tables
 * or tags. */
static int records_check_tables(const struct records_kind *kind, const struct store_row *row, mesh_reason *why)
{
    if (row->part >= STORE_TABLE_RANGE && row->part <= STORE_TAG && kind->part != row->part)
        return records_fail(why, "part %d is reserved for tables and tags: use the kind \"table_row\" or \"tag\"",
                            row->part);
    if (row->part == STORE_TABLE_ROW && row->value.len > MESH_TABLE_VALUE_MAX)
        return records_fail(why, "\"value\": expected a term of at most %d bytes, got %zu", MESH_TABLE_VALUE_MAX,
                            row->value.len);
    if (row->part == STORE_TABLE_ROW && kind->is_raw &&
        mesh_term_check(row->value.data, row->value.len, NULL, NULL) != MESH_OK)
        return records_fail(why, "\"value\": expected the bytes of a term");
    return MESH_OK;
}

/* Refuses the raw rows that break a rule on which the stores rely, and bad cron expressions. */
static int records_check_row(const struct records_row *r, mesh_reason *why)
{
    const struct store_row *row = &r->row;
    if (store_is_state(row) && r->version == 0)
        return records_fail(why, "the row of part 0 without a name is a state: use the kind \"raw_state\"");
    if (store_is_state(row) && bytes_equal(row->value, store_importing_state()))
        return records_fail(why, "\"value\" is the placeholder of an unfinished import");
    if (row->part == STORE_STATE && row->name.len > 0)
        return records_fail(why, "part 0 has only the state");
    if (row->part == STORE_MARK && row->due_ms != 0)
        return records_fail(why, "a row of part %d is a mark, which has no \"due_ms\"", STORE_MARK);
    if (row->part == STORE_KEY && (row->due_ms == 0 || row->name.len > MESH_KEY_MAX))
        return records_fail(why, "a row of part %d is a key, which needs \"due_ms\" and a name of at most %d bytes",
                            STORE_KEY, MESH_KEY_MAX);
    if (row->part != STORE_CRON || r->is_raw)
        return MESH_OK;
    mesh_bytes cron, zone; /* the zone is not checked, since the nodes may know other time zones than this machine */
    if (mesh_match(((mesh_term){.data = row->value.data, .len = row->value.len}), "{" REMINDERS_CRON ", _}", &cron,
                   &zone) != MESH_OK)
        return records_fail(why, "\"schedule\": expected the texts \"cron\" and \"zone\"");
    return cron_parse(cron, &(struct cron){0}, why) == MESH_OK ? MESH_OK : MESH_EBADTERM;
}

/* Returns the place for the value of a member, or NULL if the kind lacks it. kind may be NULL. */
static struct records_value *records_find_member(const struct records_kind *kind, mesh_bytes name,
                                                 struct records_value *values)
{
    for (size_t i = 0; i < RECORDS_COMMON; i++)
        if (bytes_equal_text(name, records_common[i].name))
            return &values[i];
    for (size_t i = 0; kind != NULL && kind->members[i].name != NULL; i++)
        if (bytes_equal_text(name, kind->members[i].name))
            return &values[RECORDS_COMMON + i];
    return NULL;
}

static int records_refuse_member(const struct records_kind *kind, mesh_bytes name, mesh_reason *why)
{
    char quote[RECORDS_QUOTE_SIZE];
    records_fail(why, "unknown member %s: the kind \"%s\" has capability, module, id", records_quote(name, quote),
                 kind->name);
    for (const struct records_member *m = kind->members; m->name != NULL; m++)
        records_fail(why, ", %s", m->name);
    return MESH_EBADTERM;
}

/* Sets the terms of `values`. Without a kind, it skips all members but the common ones. */
static int records_collect(mesh_term record, const struct records_kind *kind, struct records_value *values,
                           mesh_reason *why)
{
    mesh_reader r = mesh_reader_of(record);
    uint32_t pairs;
    if (mesh_read_map(&r, &pairs) != MESH_OK)
        return records_fail(why, "expected a record, which is an object with a \"kind\"");
    for (uint32_t i = 0; i < pairs; i++) {
        mesh_bytes name;
        mesh_term term;
        if (mesh_read_atom(&r, &name) != MESH_OK || mesh_read_term(&r, &term) != MESH_OK)
            return records_fail(why, "the keys of a record must be atoms");
        struct records_value *v = records_find_member(kind, name, values);
        if (v != NULL)
            v->term = term;
        else if (kind != NULL)
            return records_refuse_member(kind, name, why);
    }
    return MESH_OK;
}

static const struct records_kind *records_find_kind(mesh_bytes name, mesh_reason *why)
{
    char quote[RECORDS_QUOTE_SIZE];
    for (size_t i = 0; i < records_kind_count; i++)
        if (bytes_equal_text(name, records_kinds[i].name))
            return &records_kinds[i];
    records_fail(why, "unknown kind %s: expected one of", records_quote(name, quote));
    for (size_t i = 0; i < records_kind_count; i++)
        records_fail(why, "%s %s", i > 0 ? "," : "", records_kinds[i].name);
    return NULL;
}

int records_decode(mesh_term record, struct records_space *space, struct records_row *row, mesh_reason *why)
{
    struct records_value values[RECORDS_COMMON + RECORDS_MEMBERS_MAX] = {{0}};
    why->text[0] = '\0';
    int rc = mesh_term_check(record.data, record.len, &records_limits, NULL);
    if (rc != MESH_OK)
        return records_fail(why, "%s",
                            rc == MESH_EBADTERM ? "malformed term, or a map has a key twice" : mesh_strerror(rc));
    rc = records_collect(record, NULL, values, why);
    rc = rc ? rc : records_read_value(&records_common[RECORDS_KIND], &values[RECORDS_KIND], &space->key, why);
    const struct records_kind *kind = rc ? NULL : records_find_kind(values[RECORDS_KIND].bytes, why);
    if (kind == NULL)
        return MESH_EBADTERM;
    rc = records_collect(record, kind, values, why);
    for (size_t i = RECORDS_CAPABILITY; i < RECORDS_COMMON && rc == MESH_OK; i++)
        rc = records_read_value(&records_common[i], &values[i], &space->key, why);
    for (size_t i = 0; kind->members[i].name != NULL && rc == MESH_OK; i++)
        rc = records_read_value(&kind->members[i], &values[RECORDS_COMMON + i], &space->key, why);
    struct records_row read = {
        .of = {values[RECORDS_CAPABILITY].bytes, values[RECORDS_MODULE].bytes, values[RECORDS_ID].bytes}};
    rc = rc ? rc : records_build_row(kind, values + RECORDS_COMMON, space, &read);
    rc = rc ? rc : records_check_row(&read, why);
    rc = rc ? rc : records_check_tables(kind, &read.row, why);
    if (rc == MESH_OK)
        *row = read;
    return rc;
}

/* ---- Rows to records ----
 *
 * These functions split a row into members without validating it. Decoding the result shows whether the kind fits. */

/* The unread parts of a row. */
struct records_cursor {
    mesh_bytes name, value;
    mesh_reader tuple;
    mesh_buf *key; /* scratch space */
};

/* Takes up to len bytes. */
static mesh_bytes records_take(mesh_bytes *rest, size_t len)
{
    const mesh_bytes taken = {rest->data, len < rest->len ? len : rest->len};
    if (taken.len > 0)
        *rest = (mesh_bytes){(const uint8_t *)rest->data + taken.len, rest->len - taken.len};
    return taken;
}

/* Converts a member that is stored in the row's name or value. A term is copied only if it is complete, so that it
 * cannot run into the next member. */
static int records_take_plain(const struct records_member *m, mesh_bytes *rest, mesh_buf *out)
{
    if (m->type == RECORDS_NUMBER)
        return mesh_put_uint(out, posts_number_of(records_take(rest, POSTS_NUMBER_BYTES)));
    if (m->type == RECORDS_BOOL)
        return mesh_put_bool(out, bytes_equal_text(records_take(rest, 1), "\1"));
    const size_t len = m->len > 0 ? m->len : m->is_text && rest->len > 0 ? strnlen(rest->data, rest->len) : rest->len;
    const mesh_bytes taken = records_take(rest, len);
    (void)records_take(rest, m->is_text);
    if (m->type == RECORDS_BYTES)
        return mesh_put_binary(out, taken);
    if ((m->type == RECORDS_SNAPSHOT ? term_check_snapshot(taken)
                                     : mesh_term_check(taken.data, taken.len, NULL, NULL)) != MESH_OK)
        return MESH_ENOMATCH;
    return mesh_buf_append(out, taken.data, taken.len);
}

static int records_take_key(mesh_bytes *rest, mesh_buf *term, mesh_buf *out)
{
    const mesh_bytes key = records_take(rest, rest->len);
    const int rc = mesh_key_to_term(key, term);
    return rc == MESH_OK ? mesh_put_term(out, mesh_buf_term(term)) : rc == MESH_ENOMEM ? rc : mesh_put_binary(out, key);
}

static int records_take_member(const struct records_member *m, const struct records_row *row, struct records_cursor *at,
                               mesh_buf *out)
{
    mesh_bytes *rest = m->place == RECORDS_IN_NAME ? &at->name : &at->value;
    mesh_term term;
    switch (m->place) {
    case RECORDS_IN_DUE:
        return mesh_put_uint(out, row->row.due_ms);
    case RECORDS_IN_PART:
        return mesh_put_uint(out, row->row.part);
    case RECORDS_IN_VERSION:
        return mesh_put_uint(out, row->version);
    case RECORDS_IN_TUPLE:
        return mesh_read_term(&at->tuple, &term) == MESH_OK ? mesh_put_term(out, term) : MESH_ENOMATCH;
    default:
        return m->type == RECORDS_KEY ? records_take_key(rest, at->key, out) : records_take_plain(m, rest, out);
    }
}

/* A due time is omitted if it has its default, and an optional member if the row ends before it. */
static bool records_is_omitted(const struct records_member *m, const struct records_row *row,
                               const struct records_cursor *at)
{
    if (m->place == RECORDS_IN_DUE)
        return m->presence == RECORDS_DEFAULTED && row->row.due_ms == m->otherwise;
    return m->presence == RECORDS_OPTIONAL &&
           (m->place == RECORDS_IN_TUPLE ? mesh_read_type(&at->tuple) == MESH_TYPE_END : at->value.len == 0);
}

static bool records_has_tuple(const struct records_kind *kind)
{
    const struct records_member *m = kind->members;
    while (m->name != NULL && m->place != RECORDS_IN_TUPLE)
        m++;
    return m->name != NULL;
}

/* Writes the record that a row would have as this kind. MESH_ENOMATCH: the row has no record of this kind. */
static int records_write(const struct records_kind *kind, const struct records_row *row, struct records_space *space,
                         mesh_buf *record)
{
    mesh_buf *members = &space->members;
    const mesh_bytes value = row->row.value;
    const mesh_bytes common[RECORDS_COMMON] = {mesh_str(kind->name), row->of.capability, row->of.module, row->of.id};
    struct records_cursor at = {row->row.name, value, mesh_reader_of((mesh_term){value.data, value.len, NULL}),
                                &space->key};
    uint32_t arity, pairs = RECORDS_COMMON;
    int rc = MESH_OK;
    if (records_has_tuple(kind) && (mesh_term_check(value.data, value.len, &records_limits, NULL) != MESH_OK ||
                                    mesh_read_tuple(&at.tuple, &arity) != MESH_OK))
        return MESH_ENOMATCH;
    mesh_buf_clear(members);
    for (const struct records_member *m = kind->members; m->name != NULL && rc == MESH_OK; m++) {
        if (records_is_omitted(m, row, &at))
            continue;
        pairs++;
        rc = mesh_put_atom(members, mesh_str(m->name));
        rc = rc ? rc : records_take_member(m, row, &at, members);
    }
    mesh_buf_clear(record);
    rc = rc ? rc : mesh_put_map(record, pairs);
    for (size_t i = 0; i < RECORDS_COMMON && rc == MESH_OK; i++) {
        rc = mesh_put_atom(record, mesh_str(records_common[i].name));
        rc = rc ? rc : mesh_put_binary(record, common[i]);
    }
    return rc ? rc : mesh_buf_append(record, members->data, members->len);
}

static bool records_reproduces(mesh_term record, const struct store_row *row, struct records_space *space)
{
    struct records_row read = {.version = 0};
    mesh_reason why;
    return records_decode(record, space, &read, &why) == MESH_OK && bytes_equal(read.row.name, row->name) &&
           bytes_equal(read.row.value, row->value) && read.row.due_ms == row->due_ms;
}

int records_encode(const struct records_row *row, struct records_space *space, mesh_buf *record)
{
    const struct records_kind *kind = records_kinds, *last = &records_kinds[records_kind_count - 1];
    for (; kind < last; kind++) {
        if (kind->part != row->row.part || kind->has_no_value != (row->row.value.data == NULL) ||
            (kind->part == STORE_STATE && row->row.name.len > 0))
            continue;
        if (kind->is_raw || kind->has_no_value)
            break;
        const int rc = records_write(kind, row, space, record);
        if (rc == MESH_OK ? records_reproduces(mesh_buf_term(record), &row->row, space) : rc != MESH_ENOMATCH)
            return rc;
    }
    return records_write(kind, row, space, record);
}

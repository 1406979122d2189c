/* Encoder and decoder of queries by tag: see find_query.h. */
#include "node/storage/find_query.h"

#include <mesh/table.h>

#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "base/util/quote.h"
#include "base/util/utf8.h"

/* ---- Encoding ---- */

int find_query_write(const mesh_query *query, mesh_buf *out)
{
    const struct {
        const char *key;
        mesh_bytes value;
    } binaries[] = {{"capability", mesh_str(query->capability)},
                    {"module", mesh_str(query->module)},
                    {"tag", mesh_str(query->tag)},
                    {"equal", query->equal},
                    {"from", query->from},
                    {"to", query->to},
                    {"prefix", query->prefix},
                    {"cursor", query->cursor}};
    const size_t count = sizeof binaries / sizeof binaries[0];
    uint32_t pairs = 3;
    for (size_t i = 0; i < count; i++)
        pairs += binaries[i].value.data != NULL;
    int rc = mesh_put_map(out, pairs);
    for (size_t i = 0; i < count && rc == MESH_OK; i++) {
        if (binaries[i].value.data == NULL)
            continue;
        rc = mesh_put_atom(out, mesh_str(binaries[i].key));
        rc = rc ? rc : mesh_put_binary(out, binaries[i].value);
    }
    rc = rc ? rc : mesh_put_atom(out, mesh_str("reverse"));
    rc = rc ? rc : mesh_put_atom(out, mesh_str(query->reverse ? "true" : "false"));
    rc = rc ? rc : mesh_put_atom(out, mesh_str("limit"));
    rc = rc ? rc : mesh_put_uint(out, query->limit);
    rc = rc ? rc : mesh_put_atom(out, mesh_str("timeout"));
    return rc ? rc : mesh_put_uint(out, query->timeout_ms);
}

static void find_query_put_hex(mesh_buf *out, mesh_bytes bytes)
{
    out->len += quote_hex(bytes.data, bytes.len, (char *)out->data + out->len).len;
}

int find_query_write_cursor(const struct store_tagged *last, mesh_buf *cursor)
{
    mesh_buf_clear(cursor);
    const int rc = mesh_buf_reserve(cursor, 2 * (last->value.len + last->id.len) + 1);
    if (rc != MESH_OK)
        return rc;
    find_query_put_hex(cursor, last->value);
    cursor->data[cursor->len++] = '.';
    find_query_put_hex(cursor, last->id);
    return MESH_OK;
}

/* ---- Conditions ---- */

mesh_bytes find_query_condition(const struct find_query *query, int condition)
{
    return query->has[condition] ? key_bound_bytes(&query->conditions[condition]) : (mesh_bytes){NULL, 0};
}

/* Reads one condition. query->reverse must be set already, since it decides which of `from` and `to` is the lower
 * bound. */
static int find_query_read_condition(mesh_bytes name, mesh_term value, struct find_query *query)
{
    const char *const names[] = {"equal", query->reverse ? "to" : "from", query->reverse ? "from" : "to", "prefix"};
    int c = 0;
    while (c < FIND_CONDITIONS && !bytes_equal_text(name, names[c]))
        c++;
    if (c == FIND_CONDITIONS)
        return MESH_EINVAL;
    LOCAL_BUF(key);
    const int rc = mesh_key_from_term(value, &key);
    key_bound_set(&query->conditions[c], mesh_buf_bytes(&key));
    query->has[c] = true;
    query->by_value |= c != FIND_PREFIX && key_has_quantity(mesh_buf_bytes(&key));
    return rc;
}

static bool find_query_is_met(int condition, int order)
{
    return condition == FIND_LOWER ? order >= 0 : condition == FIND_UPPER ? order < 0 : order == 0;
}

/* ---- Decoding ---- */

static int find_query_read_name(mesh_term term, const char *atom_prefix, char text[MESH_NAME_SIZE])
{
    const mesh_bytes prefix = mesh_str(atom_prefix);
    mesh_bytes name;
    if (mesh_match(term, "~a", &name) == MESH_OK) {
        if (name.len > prefix.len && bytes_equal((mesh_bytes){name.data, prefix.len}, prefix))
            name = (mesh_bytes){(const char *)name.data + prefix.len, name.len - prefix.len};
    } else if (mesh_match(term, "~b", &name) != MESH_OK) {
        return MESH_EINVAL;
    }
    if (name.len == 0 || name.len >= MESH_NAME_SIZE || memchr(name.data, '\0', name.len) != NULL ||
        !utf8_count(name.data, name.len, &(size_t){0}))
        return MESH_EBADNAME;
    bytes_to_text(text, name);
    return MESH_OK;
}

static bool find_query_read_hex(const char *text, size_t len, uint8_t *out, size_t size, size_t *out_len)
{
    if (len % 2 != 0 || len / 2 > size)
        return false;
    for (size_t i = 0; i < len; i++) {
        const int digit = utf8_hex_value(text[i]);
        if (digit < 0)
            return false;
        out[i / 2] = (uint8_t)((i % 2 != 0 ? out[i / 2] << 4 : 0) | digit);
    }
    *out_len = len / 2;
    return true;
}

static int find_query_read_cursor(mesh_term term, struct find_query *query)
{
    mesh_bytes cursor = {"", 0};
    if (mesh_match(term, "nil") != MESH_OK && mesh_match(term, "~b", &cursor) != MESH_OK)
        return MESH_EINVAL;
    if (cursor.len == 0)
        return MESH_OK;
    const char *text = cursor.data, *dot = memchr(text, '.', cursor.len);
    const size_t at = dot != NULL ? (size_t)(dot - text) : 0;
    const bool is_valid =
        dot != NULL &&
        find_query_read_hex(text, at, query->after_value.bytes, STORE_TABLE_KEY_MAX, &query->after_value.len) &&
        find_query_read_hex(dot + 1, cursor.len - at - 1, query->after_id, MESH_ID_MAX, &query->after_id_len);
    return is_valid && query->after_id_len > 0 ? MESH_OK : MESH_EINVAL;
}

static int find_query_read_pair(mesh_bytes key, mesh_term value, struct find_query *query)
{
    if (bytes_equal_text(key, "capability")) /* no second one: rights were checked for only one capability */
        return query->capability[0] == '\0' ? find_query_read_name(value, "", query->capability) : MESH_EINVAL;
    if (bytes_equal_text(key, "module"))
        return find_query_read_name(value, "Elixir.", query->module);
    if (bytes_equal_text(key, "tag"))
        return find_query_read_name(value, "", query->tag);
    if (bytes_equal_text(key, "cursor"))
        return find_query_read_cursor(value, query);
    if (bytes_equal_text(key, "reverse"))
        return mesh_match(value, "~o", &query->reverse);
    if (bytes_equal_text(key, "limit"))
        return mesh_match(value, "~u", &query->limit);
    if (bytes_equal_text(key, "timeout"))
        return mesh_match(value, "~u", &query->timeout_ms);
    return find_query_read_condition(key, value, query);
}

/* Whether a decoded query is valid as a whole. A cursor outside the query's range is not, since it belongs to another
 * query. */
static bool find_query_is_complete(const struct find_query *query)
{
    for (int c = 0; c < FIND_CONDITIONS && query->after_id_len > 0; c++) {
        const mesh_bytes given = find_query_condition(query, c);
        mesh_bytes after = key_bound_bytes(&query->after_value);
        after.len = c == FIND_PREFIX && given.len < after.len ? given.len : after.len;
        if (query->has[c] && !find_query_is_met(c, bytes_compare(after, given)) &&
            !find_query_is_met(c, key_compare(after, given)))
            return false;
    }
    return query->capability[0] != '\0' && query->module[0] != '\0' && query->tag[0] != '\0' &&
           query->limit <= MESH_FIND_LIMIT_MAX;
}

int find_query_read(mesh_term term, struct find_query *query)
{
    mesh_reader reader = mesh_reader_of(term);
    uint32_t pairs = 0;
    memset(query, 0, sizeof *query);
    query->reverse = mesh_match(term, "%{reverse: true}") == MESH_OK;
    int rc = mesh_read_map(&reader, &pairs);
    for (uint32_t i = 0; i < pairs && rc == MESH_OK; i++) {
        mesh_bytes key;
        mesh_term value;
        rc = mesh_read_atom(&reader, &key);
        rc = rc ? rc : mesh_read_term(&reader, &value);
        rc = rc ? rc : find_query_read_pair(key, value, query);
    }
    if (rc == MESH_EBADNAME || rc == MESH_ETOOBIG || rc == MESH_ENOMEM)
        return rc;
    query->by_value |= memchr(query->has, true, sizeof query->has) == NULL;
    query->limit = query->limit != 0 ? query->limit : MESH_FIND_DEFAULT_LIMIT;
    query->timeout_ms = query->timeout_ms != 0 ? query->timeout_ms : MESH_DEFAULT_TIMEOUT_MS;
    return rc == MESH_OK && find_query_is_complete(query) ? MESH_OK : MESH_EINVAL;
}

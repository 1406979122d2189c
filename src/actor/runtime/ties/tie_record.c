/* The saved form of a tie: see tie_record.h. */
#include "actor/runtime/ties/tie_record.h"

#include <mesh/module.h>
#include <mesh/pattern.h>

#include "base/term/snapshot.h"
#include "base/util/bytes.h"
#include "base/util/load.h"

enum { TIE_LENGTH_BYTES = 4 };

const char *tie_type_name(enum tie_type type)
{
    static const char *const names[TIE_TYPES] = {"timer", "interval", "topic", "group", "name", "global", "handle"};
    return names[type];
}

int tie_record_encode(const struct tie_record *record, mesh_buf *out)
{
    int rc = mesh_put_tuple(out, 7);
    rc = rc ? rc : mesh_put_atom(out, mesh_str(tie_type_name(record->type)));
    rc = rc ? rc : mesh_put_term(out, record->subject);
    rc = rc ? rc : mesh_put_uint(out, record->at_ms);
    rc = rc ? rc : mesh_put_uint(out, record->delay_ms);
    rc = rc ? rc : mesh_put_bool(out, record->is_of_start);
    rc = rc ? rc : mesh_put_uint(out, record->chain.generation);
    return rc ? rc : mesh_put_uint(out, record->chain.root);
}

int tie_record_decode(mesh_bytes value, struct tie_record *record)
{
    struct tie_record r = {0};
    const mesh_term term = {.data = value.data, .len = value.len};
    mesh_bytes type;
    if (term_check_snapshot(value) != MESH_OK ||
        mesh_match(term, "{~a, ~t, ~u, ~u, ~o, ~u, ~u}", &type, &r.subject, &r.at_ms, &r.delay_ms, &r.is_of_start,
                   &r.chain.generation, &r.chain.root) != MESH_OK)
        return MESH_EBADTERM;
    while (r.type < TIE_TYPES && !bytes_equal_text(type, tie_type_name(r.type)))
        r.type++;
    if (r.type == TIE_TYPES || r.delay_ms > TIE_DELAY_MAX_MS || (r.type == TIE_INTERVAL && r.delay_ms == 0))
        return MESH_EBADTERM;
    *record = r;
    return MESH_OK;
}

int tie_series_append(mesh_buf *series, mesh_bytes value)
{
    uint8_t length[TIE_LENGTH_BYTES];
    if (series->len + sizeof length + value.len > MESH_SNAPSHOT_MAX_BYTES)
        return MESH_ETOOBIG;
    store_be32(length, (uint32_t)value.len);
    const int rc = mesh_buf_append(series, length, sizeof length);
    return rc ? rc : mesh_buf_append(series, value.data, value.len);
}

bool tie_series_next(mesh_bytes *series, mesh_bytes *value)
{
    const uint8_t *at = series->data;
    if (series->len == 0)
        return false;
    const bool is_whole = series->len >= TIE_LENGTH_BYTES && load_be32(at) <= series->len - TIE_LENGTH_BYTES;
    *value = is_whole ? (mesh_bytes){at + TIE_LENGTH_BYTES, load_be32(at)} : *series;
    const size_t taken = is_whole ? TIE_LENGTH_BYTES + value->len : series->len;
    *series = (mesh_bytes){at + taken, series->len - taken};
    return true;
}

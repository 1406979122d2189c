/* The encoding of a quarantine record, between C nodes (the `quarantine` message of docs/internals/protocol.md) and in
 * a store. */
#include "node/storage/quarantine_message.h"

#include <mesh/node.h>
#include <mesh/pattern.h>

#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/term/wire_header.h"
#include "base/util/bytes.h"
#include "node/storage/quarantine_rows.h"

/* A record of this age has long expired, and the value is far from overflowing. */
#define QUARANTINE_AGE_MAX_MS (UINT64_C(1) << 40)

int quarantine_message_write_record(const struct quarantine_record *r, int64_t now_ms, mesh_buf *out)
{
    const uint64_t age_ms = now_ms > r->since_ms ? (uint64_t)(now_ms - r->since_ms) : 0;
    LOCAL_ITEMS(blames);
    mesh_term list;
    for (uint32_t i = 0; i < r->blame_count; i++)
        ITEMS_ADD(&blames, "{~u, ~u, ~u}", r->blames[i].message, r->blames[i].signals, r->blames[i].latest);
    const int rc = items_list(&blames, &list);
    return rc ? rc
              : mesh_build(
                    out,
                    "%{capability: ~b, module: ~b, id: ~b, build: ~u, era: ~u, age: ~u, length: ~u, signals: ~u, "
                    "signal: ~b, messages: ~t}",
                    r->key.capability, r->key.module, r->key.id, r->key.build, r->era, age_ms, r->length_ms, r->signals,
                    mesh_str(r->signal), list);
}

int quarantine_message_write(const struct quarantine_record *r, int64_t now_ms, mesh_buf *out)
{
    LOCAL_BUF(record);
    int rc = quarantine_message_write_record(r, now_ms, &record);
    return rc ? rc : mesh_build(out, "{:mesh, 1, :quarantine, ~t}", mesh_buf_term(&record));
}

/* Whether a signal's name is short and printable, which it must be because it becomes an atom and appears in logs. */
static bool quarantine_message_is_signal(mesh_bytes name)
{
    const uint8_t *text = name.data;
    size_t len = 0;
    while (len < name.len && text[len] >= ' ' && text[len] <= '~')
        len++;
    return len == name.len && len < QUARANTINE_SIGNAL_SIZE;
}

static bool quarantine_message_read_blames(mesh_term list, struct quarantine_record *r)
{
    struct item_cursor at = items_of(list);
    for (mesh_term item; r->blame_count < QUARANTINE_MESSAGES_MAX && items_next(&at, &item);) {
        struct quarantine_suspect *s = &r->blames[r->blame_count++];
        if (mesh_match(item, "{~u, ~u, ~u}", &s->message, &s->signals, &s->latest) != MESH_OK)
            return false;
        if (s->message == 0 || s->signals == 0 || s->signals > s->latest || s->latest > r->signals)
            return false;
    }
    return items_ended(at);
}

int quarantine_message_read_record(mesh_term term, int64_t now_ms, struct quarantine_record *r)
{
    struct quarantine_record read = {0};
    struct quarantine_key *key = &read.key;
    uint64_t age_ms = 0;
    mesh_bytes signal;
    mesh_term blames;
    if (mesh_match(term,
                   "%{capability: ~b, module: ~b, id: ~b, build: ~u, era: ~u, age: ~u, length: ~u, signals: ~u, "
                   "signal: ~b, messages: ~t}",
                   &key->capability, &key->module, &key->id, &key->build, &read.era, &age_ms, &read.length_ms,
                   &read.signals, &signal, &blames) != MESH_OK)
        return MESH_EBADTERM;
    if (!wire_is_name(key->capability) || !wire_is_name(key->module) || key->id.len == 0 || key->id.len > MESH_ID_MAX ||
        read.era == 0 || read.length_ms > MESH_NEVER || !quarantine_message_is_signal(signal) ||
        !quarantine_message_read_blames(blames, &read))
        return MESH_EBADTERM;
    bytes_to_text(read.signal, signal);
    read.since_ms = now_ms - (int64_t)(age_ms < QUARANTINE_AGE_MAX_MS ? age_ms : QUARANTINE_AGE_MAX_MS);
    *r = read;
    return MESH_OK;
}

int quarantine_message_read(mesh_bytes bytes, int64_t now_ms, struct quarantine_record *r)
{
    struct wire_header h;
    mesh_term record;
    if (!wire_header_read(bytes, &h) || !bytes_equal_text(h.op, "quarantine"))
        return MESH_ENOMATCH;
    const mesh_limits limits = {.bytes = QUARANTINE_MESSAGE_MAX};
    const int rc = mesh_term_check(bytes.data, bytes.len, &limits, NULL);
    if (rc != MESH_OK)
        return rc;
    return mesh_read_term(&h.map, &record) == MESH_OK ? quarantine_message_read_record(record, now_ms, r)
                                                      : MESH_EBADTERM;
}

/* Encoder and bounds-checked decoder of the file store's journal records. record.h has the byte format. */
#include "store/file/record.h"

#include "base/util/bytes.h"
#include "base/util/hot_path.h"
#include "base/util/load.h"
#include "base/util/siphash.h"
#include "store/engine.h"

enum { RECORD_DUE = 128 };

static const uint8_t record_generation_prefix[] = {128, 0};

static uint64_t record_due_of(const struct store_row *row)
{
    return row->value.data != NULL ? store_stored_due_ms(row) : 0;
}

static size_t record_number_size(uint64_t n)
{
    return n < 0x80 ? 1 : (70 - (unsigned)__builtin_clzll(n)) * 37 >> 8; /* multiplying by 37/256 divides by 7 */
}

static size_t record_bytes_size(mesh_bytes bytes)
{
    return record_number_size(bytes.len) + bytes.len;
}

static uint8_t *record_put_number(uint8_t *to, uint64_t n)
{
    for (; n >= 0x80; n >>= 7)
        *to++ = (uint8_t)(n | 0x80);
    *to++ = (uint8_t)n;
    return to;
}

static ON_PATH uint8_t *record_put_bytes(uint8_t *to, mesh_bytes bytes)
{
    to = record_put_number(to, bytes.len);
    copy_bytes(to, bytes.data, bytes.len);
    return to + bytes.len;
}

size_t record_size(const struct store_save *save)
{
    size_t size = record_bytes_size(save->of.capability) + record_bytes_size(save->of.module) +
                  record_bytes_size(save->of.id) + 8 + record_number_size(save->version.count) +
                  record_number_size(save->row_count);
    size += save->generation != 0 ? sizeof record_generation_prefix + 8 : 0;
    for (uint32_t i = 0; i < save->row_count; i++) {
        const struct store_row *row = &save->rows[i];
        const uint64_t due_ms = record_due_of(row);
        size += 1 + record_bytes_size(row->name);
        if (due_ms != 0)
            size += record_number_size(due_ms) + record_number_size(save->shard);
        size += row->value.data == NULL ? 1 : record_number_size((uint64_t)row->value.len + 1) + row->value.len;
    }
    return size;
}

uint8_t *record_write(uint8_t *to, const struct store_save *save)
{
    to = record_put_bytes(to, save->of.capability);
    to = record_put_bytes(to, save->of.module);
    to = record_put_bytes(to, save->of.id);
    store_le64(to, save->version.activation);
    to = record_put_number(to + 8, save->version.count);
    if (save->generation != 0) {
        to = bytes_put(to, record_generation_prefix, sizeof record_generation_prefix);
        store_le64(to, save->generation);
        to += 8;
    }
    to = record_put_number(to, save->row_count);
    for (uint32_t i = 0; i < save->row_count; i++) {
        const struct store_row *row = &save->rows[i];
        const uint64_t due_ms = record_due_of(row);
        *to++ = (uint8_t)(row->part | (due_ms != 0 ? RECORD_DUE : 0));
        if (due_ms != 0)
            to = record_put_number(record_put_number(to, due_ms), save->shard);
        to = record_put_bytes(to, row->name);
        if (row->value.data == NULL)
            *to++ = 0;
        else
            to = bytes_put(record_put_number(to, (uint64_t)row->value.len + 1), row->value.data, row->value.len);
    }
    return to;
}

static uint64_t record_checksum(mesh_bytes commit, uint64_t number)
{
    const struct siphash_key key = {number, 0x6d6573682d6a6f75};
    return siphash13_long(key, (const uint8_t *)commit.data + RECORD_HEAD_BYTES, commit.len - RECORD_HEAD_BYTES);
}

void record_seal(uint8_t *commit, size_t len, uint64_t number)
{
    store_le64(commit, record_checksum((mesh_bytes){commit, len}, number));
}

bool record_verify_checksum(mesh_bytes commit, uint64_t number)
{
    return commit.len >= RECORD_HEAD_BYTES && load_le64(commit.data) == record_checksum(commit, number);
}

/* Marks the reader as bad, and moves it to its end, so that no later read needs to test the flag. */
static ON_PATH void record_fail(struct record_reader *r)
{
    r->bad = true;
    r->at = r->end;
}

/* Consumes len bytes. Returns NULL, and marks the reader bad, if fewer remain. */
static ON_PATH const uint8_t *record_get(struct record_reader *r, uint64_t len)
{
    if (__builtin_expect(len > (size_t)(r->end - r->at), 0)) {
        record_fail(r);
        return NULL;
    }
    const uint8_t *found = r->at;
    r->at += len;
    return found;
}

static ON_PATH uint64_t record_get_number(struct record_reader *r)
{
    if (__builtin_expect(r->at != r->end && *r->at < 0x80, 1))
        return *r->at++;
    const uint64_t word = r->end - r->at >= 8 ? load_le64(r->at) : UINT64_MAX, ends = ~word & 0x8080808080808080;
    uint64_t n = 0;
    /* The varint ends within this word. Join its groups of seven bits in pairs, then in fours, then in eights. */
    if (ends != 0) {
        r->at += (unsigned)__builtin_ctzll(ends) / 8 + 1;
        n = word & (ends ^ (ends - 1));
        n = (n & 0x007f007f007f007f) | (n >> 1 & 0x3f803f803f803f80);
        n = (n & 0x00003fff00003fff) | (n >> 2 & 0x0fffc0000fffc000);
        return (n & 0x0fffffff) | n >> 32 << 28;
    }
    for (unsigned shift = 0; shift < 64 && r->at != r->end; shift += 7) {
        const uint8_t byte = *r->at++;
        n |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80)
            return n;
    }
    record_fail(r);
    return 0;
}

static ON_PATH mesh_bytes record_get_bytes(struct record_reader *r)
{
    const uint64_t len = record_get_number(r);
    const uint8_t *data = record_get(r, len);
    return (mesh_bytes){data, data != NULL ? (size_t)len : 0};
}

static ON_PATH uint64_t record_get_generation(struct record_reader *r)
{
    const size_t len = sizeof record_generation_prefix;
    if ((size_t)(r->end - r->at) < len || memcmp(r->at, record_generation_prefix, len) != 0)
        return 0;
    const uint8_t *found = record_get(r, len + 8);
    return found != NULL ? load_le64(found + len) : 0;
}

struct record_reader record_begin(mesh_bytes commit)
{
    struct record_reader r = {.at = commit.data, .end = (const uint8_t *)commit.data + commit.len};
    record_get(&r, RECORD_HEAD_BYTES);
    return r;
}

/* This and the next function work on a copy of the reader, which the compiler keeps in registers. */
bool record_next(struct record_reader *reader, struct record_save *save)
{
    struct record_reader copy = *reader, *r = &copy;
    if (r->bad || r->at == r->end)
        return false;
    save->of.capability = record_get_bytes(r);
    save->of.module = record_get_bytes(r);
    save->of.id = record_get_bytes(r);
    const uint8_t *activation = record_get(r, 8);
    save->version.activation = activation != NULL ? load_le64(activation) : 0;
    save->version.count = record_get_number(r);
    save->generation = record_get_generation(r);
    save->row_count = record_get_number(r);
    *reader = copy;
    return !r->bad;
}

struct store_row record_next_row(struct record_reader *reader)
{
    struct record_reader copy = *reader, *r = &copy;
    const uint8_t *part = record_get(r, 1);
    struct store_row row = {.part = part != NULL ? *part : 0};
    if (row.part >= RECORD_DUE) {
        row.part -= RECORD_DUE;
        row.due_ms = record_get_number(r);
        const uint64_t shard = record_get_number(r);
        if (row.due_ms == 0 || row.due_ms > INT64_MAX || shard >= STORE_SHARDS)
            record_fail(r);
        r->shard = (uint16_t)shard;
    }
    row.name = record_get_bytes(r);
    const uint64_t len = record_get_number(r);
    if (len > 0)
        row.value = (mesh_bytes){record_get(r, len - 1), (size_t)len - 1};
    else if (row.due_ms != 0)
        record_fail(r);
    *reader = copy;
    if (__builtin_expect(r->bad, 0))
        return (struct store_row){0};
    return row;
}

bool record_check(mesh_bytes commit)
{
    struct record_reader r = record_begin(commit);
    struct record_save save;
    while (record_next(&r, &save))
        for (uint64_t i = 0; i < save.row_count && !r.bad; i++)
            record_next_row(&r);
    return !r.bad;
}

/* Encoder and decoder of the cluster messages between C nodes. See message.h. */
#include "cluster/shards/message.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <mesh/error.h>

#include "base/term/local_buf.h"
#include "base/term/wire_header.h"
#include "base/util/bytes.h"
#include "base/util/load.h"
#include "base/util/os/journal.h"

enum message_field_kind { KIND_NUMBER, KIND_BYTES, KIND_LIST };

static const char *const message_op_names[OP_COUNT] = {
#define OP_NAME(name, text) text,
    MESSAGE_OPS(OP_NAME)
#undef OP_NAME
};

static const struct {
    const char *name;
    uint8_t len, kind;
} message_fields[F_COUNT] = {
#define MESSAGE_FIELD(name, text, kind) {text, sizeof(text) - 1, KIND_##kind},
    MESSAGE_FIELDS(MESSAGE_FIELD)
#undef MESSAGE_FIELD
};

#define REQUIRE(f) (UINT64_C(1) << F_##f)
#define REQUIRE_SET (REQUIRE(CAP) | REQUIRE(SHARDS) | REQUIRE(SET))

/* The required fields of each operation. */
static const uint64_t message_required[OP_COUNT] = {
    [OP_HELLO] =
        REQUIRE(CLOCK) | REQUIRE(VERSIONS) | REQUIRE(COUNTER) | REQUIRE(ENTRIES) | REQUIRE(DIGEST) | REQUIRE(HOLDS),
    [OP_TABLE] = REQUIRE(COUNTER) | REQUIRE(ENTRIES),
    [OP_LINKS] = REQUIRE(DIGEST),
    [OP_LIST] = REQUIRE(DIGEST) | REQUIRE(NODES),
    [OP_CLAIM] = REQUIRE(CLOCK) | REQUIRE(CAP) | REQUIRE(SHARDS) | REQUIRE(SEQ) | REQUIRE(SET),
    [OP_GRANT] = REQUIRE(CLOCK) | REQUIRE(CAP) | REQUIRE(SHARDS) | REQUIRE(SEQ) | REQUIRE(MINE),
    [OP_AGAIN] = REQUIRE(CAP),
    [OP_YIELD] = REQUIRE(CLOCK) | REQUIRE_SET,
    [OP_HOLD] = REQUIRE_SET | REQUIRE(CLOCK),
    [OP_BACKS] = REQUIRE_SET,
    [OP_KEEP] = REQUIRE_SET,
    [OP_HURRY] = REQUIRE_SET,
    [OP_LEFT] = REQUIRE_SET,
    [OP_PARCEL] = REQUIRE(CAP) | REQUIRE(SHARDS) | REQUIRE(SEQ) | REQUIRE(ITEMS),
    [OP_FETCH] = REQUIRE(CAP) | REQUIRE(SHARDS) | REQUIRE(BUSY),
    [OP_STILL] = REQUIRE(CAP) | REQUIRE(SHARDS) | REQUIRE(BUSY),
    [OP_ACK] = REQUIRE(SEQ),
    [OP_PROBE] = REQUIRE(ASK) | REQUIRE(NONCE),
    [OP_PROVE] = REQUIRE(STAMP),
    [OP_PROOF] = REQUIRE(NONCE) | REQUIRE(STAMP) | REQUIRE(SAW),
    [OP_PIECE] = REQUIRE(CAP) | REQUIRE(DATA),
};

static enum cluster_field message_field_of(mesh_bytes name)
{
    for (enum cluster_field f = 0; f < F_COUNT; f++)
        if (message_fields[f].len == name.len && memcmp(message_fields[f].name, name.data, name.len) == 0)
            return f;
    return F_COUNT;
}

static bool message_proper_list(mesh_term list)
{
    mesh_reader r = mesh_reader_of(list);
    uint32_t count;
    if (mesh_read_list(&r, &count) != MESH_OK || count > MESSAGE_ITEMS_MAX)
        return false;
    for (; count > 0; count--)
        if (mesh_read_skip(&r) != MESH_OK)
            return false;
    return mesh_read_empty(&r) == MESH_OK;
}

static int message_read_value(mesh_reader *r, enum cluster_field f, struct cluster_message *m)
{
    int error;
    if (message_fields[f].kind == KIND_NUMBER)
        error = mesh_read_uint(r, &m->field[f].number);
    else if (message_fields[f].kind == KIND_BYTES)
        error = mesh_read_binary(r, &m->field[f].bytes);
    else
        error = mesh_read_term(r, &m->field[f].list);
    if (!error && message_fields[f].kind == KIND_LIST && !message_proper_list(m->field[f].list))
        error = MESH_EBADTERM;
    if (!error)
        m->have |= UINT64_C(1) << f;
    return error;
}

static int message_read_fields(mesh_reader *r, struct cluster_message *m)
{
    uint32_t pairs;
    int error = mesh_read_map(r, &pairs);
    for (; !error && pairs > 0; pairs--) {
        mesh_bytes name;
        enum cluster_field f = F_COUNT;
        if (mesh_read_atom(r, &name) == MESH_OK)
            f = message_field_of(name);
        else
            error = mesh_read_skip(r);
        if (!error)
            error = f < F_COUNT ? message_read_value(r, f, m) : mesh_read_skip(r);
    }
    return error;
}

static enum op message_op_of(mesh_bytes name)
{
    for (enum op op = 0; op < OP_COUNT; op++)
        if (bytes_equal_text(name, message_op_names[op]))
            return op;
    return OP_COUNT;
}

int message_read(mesh_bytes bytes, struct cluster_message *m)
{
    struct cluster_message read = {.have = 0};
    struct wire_header h;
    int error = mesh_term_check(bytes.data, bytes.len, NULL, NULL);
    if (error)
        return error == MESH_ENOMEM ? MESH_ENOMEM : error == MESH_ETOOBIG ? MESH_ETOOBIG : MESH_EBADTERM;
    if (!wire_header_read(bytes, &h) || h.version == 0 || h.version > UINT32_MAX)
        return MESH_EBADTERM;
    read.version = (uint32_t)h.version;
    read.op = message_op_of(h.op);
    if (read.op == OP_COUNT)
        return MESH_ENOMATCH;
    if (message_read_fields(&h.map, &read) != MESH_OK ||
        (read.have & message_required[read.op]) != message_required[read.op])
        return MESH_EBADTERM;
    *m = read;
    return MESH_OK;
}

struct items message_items(const struct cluster_message *m, enum cluster_field f)
{
    struct items it = {mesh_reader_of(m->field[f].list), 0};
    if (message_has(m, f) && mesh_read_list(&it.reader, &it.remaining) != MESH_OK)
        it.remaining = 0;
    return it;
}

bool message_items_next(struct items *it, uint32_t min, uint32_t *arity, int *error)
{
    uint32_t n;
    if (*error != MESH_OK || it->remaining == 0)
        return false;
    it->remaining--;
    if (mesh_read_tuple(&it->reader, &n) != MESH_OK || n < min) {
        *error = MESH_EBADTERM;
        return false;
    }
    *arity = n;
    return true;
}

void items_close(struct items *it, uint32_t arity, uint32_t read, int *error)
{
    for (; *error == MESH_OK && read < arity; read++)
        *error = mesh_read_skip(&it->reader);
}

mesh_bytes items_bytes(struct items *it, int *error)
{
    mesh_bytes bytes = {NULL, 0};
    if (*error == MESH_OK && mesh_read_binary(&it->reader, &bytes) != MESH_OK)
        *error = MESH_EBADTERM;
    return bytes;
}

mesh_bytes items_atom(struct items *it, int *error)
{
    mesh_bytes bytes = {NULL, 0};
    if (*error == MESH_OK && mesh_read_atom(&it->reader, &bytes) != MESH_OK)
        *error = MESH_EBADTERM;
    return bytes;
}

uint64_t items_number(struct items *it, uint64_t max, int *error)
{
    uint64_t number = 0;
    if (*error == MESH_OK && (mesh_read_uint(&it->reader, &number) != MESH_OK || number > max)) {
        *error = MESH_EBADTERM;
        number = 0;
    }
    return number;
}

bool message_next_set_item(struct items *it, uint32_t max, struct set_item *item, int *error)
{
    uint32_t arity;
    if (!message_items_next(it, 3, &arity, error))
        return false;
    item->name = items_bytes(it, error);
    item->number = (uint32_t)items_number(it, max, error);
    item->set = items_bytes(it, error);
    items_close(it, arity, 3, error);
    return *error == MESH_OK;
}

void writer_must(int error)
{
    if (error == MESH_OK)
        return;
    fprintf(stderr, "%smesh: no memory for a message\n", journal_prefix(MESH_LOG_ERROR));
    abort();
}

void writer_begin(struct writer *w, uint32_t version, enum op op)
{
    mesh_buf_init(&w->buf);
    writer_must(mesh_put_tuple(&w->buf, 4));
    writer_must(mesh_put_atom(&w->buf, mesh_str("mesh")));
    writer_must(mesh_put_uint(&w->buf, version));
    writer_must(mesh_put_atom(&w->buf, mesh_str(message_op_names[op])));
    w->map_at = w->buf.len;
    w->pairs = w->items = 0;
    writer_must(mesh_put_map(&w->buf, 0));
}

static void message_close_list(struct writer *w)
{
    if (w->items == 0)
        return;
    store_be32(w->buf.data + w->list_at + 1, w->items); /* the list's length follows its tag byte */
    writer_must(mesh_put_empty(&w->buf));
    w->items = 0;
}

static void message_key(struct writer *w, enum cluster_field f)
{
    message_close_list(w);
    w->pairs++;
    writer_must(mesh_put_atom(&w->buf, mesh_str(message_fields[f].name)));
}

void writer_number(struct writer *w, enum cluster_field f, uint64_t number)
{
    assert(message_fields[f].kind == KIND_NUMBER);
    message_key(w, f);
    writer_must(mesh_put_uint(&w->buf, number));
}

void writer_bytes(struct writer *w, enum cluster_field f, mesh_bytes bytes)
{
    assert(message_fields[f].kind == KIND_BYTES);
    message_key(w, f);
    writer_must(mesh_put_binary(&w->buf, bytes));
}

static void message_put_set(struct writer *w, const struct shards *set, uint32_t total)
{
    LOCAL_BUF(bytes);
    writer_must(shards_put(set, total, &bytes));
    writer_must(mesh_put_binary(&w->buf, mesh_buf_bytes(&bytes)));
}

void writer_set(struct writer *w, enum cluster_field f, const struct shards *set, uint32_t total)
{
    message_key(w, f);
    message_put_set(w, set, total);
}

void writer_item(struct writer *w, enum cluster_field f, uint32_t arity)
{
    assert(message_fields[f].kind == KIND_LIST);
    if (w->items == 0 || w->list != f) {
        message_key(w, f);
        w->list = f;
        w->list_at = w->buf.len;
        writer_must(mesh_put_list(&w->buf, 1));
    }
    w->items++;
    writer_must(mesh_put_tuple(&w->buf, arity));
}

void writer_set_item(struct writer *w, enum cluster_field f, mesh_bytes name, uint64_t number, const struct shards *set,
                     uint32_t total)
{
    writer_item(w, f, 3);
    writer_must(mesh_put_binary(&w->buf, name));
    writer_must(mesh_put_uint(&w->buf, number));
    message_put_set(w, set, total);
}

void writer_end_list(struct writer *w, enum cluster_field f)
{
    if (w->items == 0 || w->list != f)
        writer_list(w, f, 0);
}

void writer_list(struct writer *w, enum cluster_field f, uint32_t count)
{
    assert(message_fields[f].kind == KIND_LIST);
    message_key(w, f);
    writer_must(count > 0 ? mesh_put_list(&w->buf, count) : mesh_put_empty(&w->buf));
}

mesh_bytes writer_end(struct writer *w)
{
    message_close_list(w);
    store_be32(w->buf.data + w->map_at + 1, w->pairs); /* the map's size follows its tag byte */
    return mesh_buf_bytes(&w->buf);
}

/* Decoder of SQLite's b-tree pages, cells and records (see btree.h). */
#include "store/file/rescue/btree.h"

#include <assert.h>
#include <string.h>

#include "base/util/load.h"

enum { BTREE_INDEX_INTERIOR = 2, BTREE_TABLE_INTERIOR = 5, BTREE_INDEX_LEAF = 10, BTREE_TABLE_LEAF = 13 };

struct btree_reader {
    const uint8_t *at, *end;
    bool bad; /* the input is too short; further reads return 0 */
};

static mesh_bytes btree_get(struct btree_reader *r, uint64_t len)
{
    r->bad = r->bad || len > (size_t)(r->end - r->at);
    if (r->bad)
        return (mesh_bytes){NULL, 0};
    r->at += len;
    return (mesh_bytes){r->at - len, (size_t)len};
}

/* Reads a big-endian number of up to 8 bytes. */
static uint64_t btree_get_number(struct btree_reader *r, size_t len)
{
    const mesh_bytes found = btree_get(r, len);
    uint64_t n = 0;
    for (size_t i = 0; i < found.len; i++)
        n = n << 8 | ((const uint8_t *)found.data)[i];
    return n;
}

static uint64_t btree_get_varint(struct btree_reader *r)
{
    uint64_t n = 0;
    for (int i = 0; i < 8; i++) {
        const uint64_t byte = btree_get_number(r, 1);
        n = n << 7 | (byte & 0x7f);
        if (byte < 0x80)
            return n;
    }
    return n << 8 | btree_get_number(r, 1);
}

static size_t btree_head_bytes(const struct btree_page *page)
{
    return page->is_leaf ? 8 : 12;
}

bool btree_read_page(const uint8_t *bytes, struct btree_page *page)
{
    const uint8_t kind = bytes[0];
    struct btree_page found = {.bytes = bytes,
                               .is_leaf = kind == BTREE_INDEX_LEAF || kind == BTREE_TABLE_LEAF,
                               .is_index = kind == BTREE_INDEX_LEAF || kind == BTREE_INDEX_INTERIOR,
                               .cell_count = load_be16(bytes + 3)};
    if (!found.is_leaf && !found.is_index && kind != BTREE_TABLE_INTERIOR)
        return false;
    const uint32_t most = (uint32_t)(BTREE_USABLE_BYTES - btree_head_bytes(&found)) / 2;
    found.cell_count = found.cell_count < most ? found.cell_count : most;
    found.right = found.is_leaf ? 0 : load_be32(bytes + 8);
    *page = found;
    return true;
}

/* Returns how many bytes of a record of `len` bytes are stored in the page itself. */
static uint64_t btree_local_bytes(bool is_index, uint64_t len)
{
    const uint64_t most = is_index ? (BTREE_USABLE_BYTES - 12) * 64 / 255 - 23 : BTREE_USABLE_BYTES - 35;
    const uint64_t least = (BTREE_USABLE_BYTES - 12) * 32 / 255 - 23;
    if (len <= most)
        return len;
    const uint64_t rest = least + (len - least) % (BTREE_USABLE_BYTES - 4);
    return rest <= most ? rest : least;
}

bool btree_read_cell(const struct btree_page *page, uint32_t index, struct btree_cell *cell)
{
    assert(index < page->cell_count);
    struct btree_reader r = {page->bytes, page->bytes + BTREE_USABLE_BYTES, false};
    struct btree_cell found = {0};
    btree_get(&r, load_be16(page->bytes + btree_head_bytes(page) + 2 * (size_t)index));
    if (!page->is_leaf)
        found.child = (uint32_t)btree_get_number(&r, 4);
    if (page->is_leaf || page->is_index)
        found.len = btree_get_varint(&r);
    if (!page->is_index)
        found.rowid = btree_get_varint(&r);
    found.local = btree_get(&r, btree_local_bytes(page->is_index, found.len));
    if (found.local.len < found.len)
        found.overflow = (uint32_t)btree_get_number(&r, 4);
    if (!r.bad)
        *cell = found;
    return !r.bad;
}

static struct btree_value btree_get_value(struct btree_reader *body, uint64_t type)
{
    static const uint8_t number_bytes[] = {0, 1, 2, 3, 4, 6, 8};
    if (type >= 12)
        return (struct btree_value){.bytes = btree_get(body, (type - 12) / 2)};
    if (type == 8 || type == 9)
        return (struct btree_value){.number = type - 8};
    body->bad = body->bad || type >= sizeof number_bytes; /* a store has no floats */
    if (type == 0 || body->bad)
        return (struct btree_value){0};
    const uint64_t sign = UINT64_C(1) << (8 * number_bytes[type] - 1);
    return (struct btree_value){.number = (btree_get_number(body, number_bytes[type]) ^ sign) - sign};
}

size_t btree_read_record(mesh_bytes record, struct btree_value *values, size_t max)
{
    memset(values, 0, max * sizeof *values);
    if (record.len == 0)
        return 0;
    struct btree_reader body = {record.data, (const uint8_t *)record.data + record.len, false}, head = body;
    btree_get(&body, btree_get_varint(&head));
    head.end = body.at;
    size_t count = 0;
    while (count < max && head.at < head.end && !head.bad && !body.bad)
        values[count++] = btree_get_value(&body, btree_get_varint(&head));
    return head.bad || body.bad ? 0 : count;
}

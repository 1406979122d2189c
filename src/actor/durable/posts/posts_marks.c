/* The sequence numbers of posts (exactly-once casts), and their high-water marks: encoding, eviction and lookup. */
#include "actor/durable/posts/posts_marks.h"

#include <string.h>

#include "actor/durable/durable.h"
#include "actor/durable/gate.h"
#include "actor/durable/posts/posts.h"
#include "actor/durable/rows.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"

enum { POSTS_MARK_BYTES = POSTS_NUMBER_BYTES + 1 };

size_t posts_key(char key[POSTS_KEY_BYTES], mesh_bytes capability, mesh_bytes module, mesh_bytes id)
{
    const mesh_bytes part[] = {capability, module, id};
    size_t len = 0;
    for (int i = 0; i < 3; i++) {
        memcpy(key + len, part[i].data, part[i].len);
        len += part[i].len;
        if (i < 2)
            key[len++] = '\0';
    }
    return len;
}

mesh_bytes posts_reservation_name(char name[POSTS_KEY_BYTES], mesh_bytes sender, uint64_t tag)
{
    const size_t head = 1 + POSTS_NUMBER_BYTES, room = POSTS_KEY_BYTES - head;
    const size_t len = sender.len < room ? sender.len : room;
    name[0] = '\0';
    (void)posts_number_name(tag, (uint8_t *)name + 1);
    memcpy(name + head, sender.data, len);
    return (mesh_bytes){name, head + len};
}

/* Big-endian, so that a store that sorts by name has the oldest post first. */
mesh_bytes posts_number_name(uint64_t number, uint8_t name[POSTS_NUMBER_BYTES])
{
    for (int i = 0; i < POSTS_NUMBER_BYTES; i++)
        name[i] = (uint8_t)(number >> (8 * (POSTS_NUMBER_BYTES - 1 - i)));
    return (mesh_bytes){name, POSTS_NUMBER_BYTES};
}

uint64_t posts_number_of(mesh_bytes name)
{
    const uint8_t *data = name.data;
    uint64_t number = 0;
    for (size_t i = 0; name.len == POSTS_NUMBER_BYTES && i < name.len; i++)
        number = number << 8 | data[i];
    return number;
}

struct posts_mark posts_mark_of(const struct rows *rows, mesh_bytes sender)
{
    const struct store_row *row = rows_find(rows, STORE_MARK, sender);
    if (row == NULL || row->value.len != POSTS_MARK_BYTES)
        return (struct posts_mark){0};
    const uint8_t *data = row->value.data;
    return (struct posts_mark){posts_number_of((mesh_bytes){data, POSTS_NUMBER_BYTES}), data[POSTS_NUMBER_BYTES] != 0};
}

int posts_load_mark(struct coroutine *c, mesh_bytes sender, struct posts_mark *mark)
{
    struct rows *rows = c->gate->rows;
    int rc = MESH_OK;
    /* A post adds at most one mark, so the count cannot skip a multiple of the limit. */
    if (rows != NULL && rows_count(rows, STORE_MARK) % posts_marks_cached == 0 &&
        store_can_find(c->gate->runtime->durable->store))
        rows_evict(rows, STORE_MARK);
    if (rows != NULL && rows->incomplete && rows_find(rows, STORE_MARK, sender) == NULL)
        rc = durable_find(c, STORE_MARK, sender);
    *mark = posts_mark_of(rows, sender);
    return rc;
}

int posts_put_mark(struct rows *rows, mesh_bytes sender, struct posts_mark mark)
{
    uint8_t value[POSTS_MARK_BYTES];
    (void)posts_number_name(mark.number, value);
    value[POSTS_NUMBER_BYTES] = mark.refused;
    const struct store_row row = {.part = STORE_MARK, .name = sender, .value = {value, sizeof value}};
    return rows_put(rows, &row);
}

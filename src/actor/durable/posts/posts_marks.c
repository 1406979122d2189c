/* The sequence numbers of posts (exactly-once casts), and their marks: encoding, eviction and lookup. */
#include "actor/durable/posts/posts_marks.h"

#include <string.h>

#include "actor/durable/durable.h"
#include "actor/durable/gate.h"
#include "actor/durable/posts/posts.h"
#include "actor/durable/rows.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/util/bytes.h"
#include "base/util/load.h"

enum { POSTS_MARK_BYTES = POSTS_NUMBER_BYTES + 1 };

size_t posts_key(char key[POSTS_KEY_BYTES], mesh_bytes capability, mesh_bytes module, mesh_bytes id)
{
    uint8_t *end = bytes_put((uint8_t *)key, capability.data, capability.len);
    *end++ = '\0';
    end = bytes_put(end, module.data, module.len);
    *end++ = '\0';
    return (size_t)(bytes_put(end, id.data, id.len) - (uint8_t *)key);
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
    store_be64(name, number);
    return (mesh_bytes){name, POSTS_NUMBER_BYTES};
}

uint64_t posts_number_of(mesh_bytes name)
{
    return name.len == POSTS_NUMBER_BYTES ? load_be64(name.data) : 0;
}

struct posts_mark posts_mark_of(const struct rows *rows, mesh_bytes sender)
{
    const struct store_row *row = rows_find(rows, STORE_MARK, sender);
    if (row == NULL || row->value.len != POSTS_MARK_BYTES)
        return (struct posts_mark){0};
    const uint8_t *data = row->value.data;
    return (struct posts_mark){posts_number_of((mesh_bytes){data, POSTS_NUMBER_BYTES}), data[POSTS_NUMBER_BYTES] != 0};
}

/* A durable_names_fn. The message of a post begins with its sender: posts_receive.c. */
static void posts_name_ahead(struct gate *g, const struct message *m, struct durable_names *names)
{
    char key[POSTS_KEY_BYTES];
    mesh_bytes capability, module, id;
    uint32_t arity;
    (void)g;
    if (m->once != MESSAGE_ONCE_POST)
        return;
    mesh_reader r = mesh_reader_of(payload_term(&m->body));
    if (mesh_read_tuple(&r, &arity) == MESH_OK && mesh_read_binary(&r, &capability) == MESH_OK &&
        mesh_read_binary(&r, &module) == MESH_OK && mesh_read_binary(&r, &id) == MESH_OK &&
        capability.len + module.len + id.len + 2 <= sizeof key)
        durable_add_name(names, (mesh_bytes){key, posts_key(key, capability, module, id)});
}

int posts_load_mark(struct coroutine *c, mesh_bytes sender, struct posts_mark *mark)
{
    struct rows *rows = c->step->gate->rows;
    *mark = posts_mark_of(rows, sender);
    if (rows == NULL || mark->number != 0 || rows_find(rows, STORE_MARK, sender) != NULL ||
        rows_was_looked_up(rows, STORE_MARK, sender))
        return MESH_OK;
    if (rows_count(rows, STORE_MARK) >= posts_marks_cached + rows->kept_marks &&
        store_can_find(c->step->gate->runtime->durable->store)) {
        rows_evict(rows, STORE_MARK, NULL, NULL);
        rows->kept_marks = rows_count(rows, STORE_MARK);
    }
    const int rc = rows->incomplete ? durable_find(c, STORE_MARK, sender, posts_name_ahead) : MESH_OK;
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

/* The rows of posts and of their marks: encoding, and the eviction and lookup of marks. See posts_rows.h. */
#include "actor/durable/posts/posts_rows.h"

#include <string.h>

#include <mesh/pattern.h>

#include "actor/durable/delivery/letter_rows.h"
#include "actor/durable/durable.h"
#include "actor/durable/gate.h"
#include "actor/durable/posts/posts.h"
#include "actor/durable/rows.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/term/local_buf.h"
#include "base/term/nil.h"
#include "base/term/traceparent.h"
#include "base/util/bytes.h"
#include "base/util/load.h"

struct posts_view posts_view_of(const mesh_request *request, const mesh_trace *trace)
{
    return (struct posts_view){.capability = mesh_str(request->capability),
                               .module = mesh_str(request->module),
                               .id = request->id,
                               .trace = trace,
                               .payload = request->payload.data != NULL ? request->payload : term_nil(),
                               .init_arg = request->init_arg.data != NULL ? request->init_arg : term_nil()};
}

static int posts_read_cast(mesh_term term, bool is_traced, struct posts_view *v, mesh_bytes *trace)
{
    const int rc = is_traced ? mesh_match(term, "{~u, ~b, ~b, ~b, ~t, ~t, ~b}", &v->stream, &v->capability, &v->module,
                                          &v->id, &v->payload, &v->init_arg, trace)
                             : mesh_match(term, "{~u, ~b, ~b, ~b, ~t, ~t}", &v->stream, &v->capability, &v->module,
                                          &v->id, &v->payload, &v->init_arg);
    return rc == MESH_OK && v->stream == 0 ? MESH_EBADTERM : rc;
}

static int posts_read_reserved(mesh_term term, bool is_traced, struct posts_view *v, mesh_bytes *trace)
{
    const int rc =
        is_traced ? mesh_match(term, "{~b, ~b, ~b, ~u, ~t, ~t, ~u, ~u, ~u, ~b}", &v->capability, &v->module, &v->id,
                               &v->crashes, &v->payload, &v->init_arg, &v->tag, &v->nonce, &v->returned, trace)
                  : mesh_match(term, "{~b, ~b, ~b, ~u, ~t, ~t, ~u, ~u, ~u}", &v->capability, &v->module, &v->id,
                               &v->crashes, &v->payload, &v->init_arg, &v->tag, &v->nonce, &v->returned);
    return rc == MESH_OK && (v->tag == 0 || v->returned > LETTER_DROPPED) ? MESH_EBADTERM : rc;
}

static int posts_read_marked(mesh_term term, bool is_traced, struct posts_view *v, mesh_bytes *trace)
{
    return is_traced ? mesh_match(term, "{~b, ~b, ~b, ~u, ~t, ~t, ~b}", &v->capability, &v->module, &v->id, &v->crashes,
                                  &v->payload, &v->init_arg, trace)
                     : mesh_match(term, "{~b, ~b, ~b, ~u, ~t, ~t}", &v->capability, &v->module, &v->id, &v->crashes,
                                  &v->payload, &v->init_arg);
}

/* The arity selects the form, because a match that fails is slow, and a row is read in each phase of its post. */
int posts_read(const struct store_row *row, struct posts_view *v)
{
    enum { POSTS_ARITY = 6, POSTS_RESERVED_ARITY = 9 }; /* the arities of rows without a trace */
    const mesh_term term = {.data = row->value.data, .len = row->value.len};
    mesh_reader reader = mesh_reader_of(term);
    mesh_bytes trace = {NULL, 0};
    uint32_t arity = 0;
    *v = (struct posts_view){.returned = LETTER_NOT_RETURNED};
    (void)mesh_read_tuple(&reader, &arity); /* if the term is no tuple, the match below reports that */
    int rc = arity >= POSTS_RESERVED_ARITY ? posts_read_reserved(term, arity > POSTS_RESERVED_ARITY, v, &trace)
                                           : posts_read_marked(term, arity > POSTS_ARITY, v, &trace);
    if (rc != MESH_OK && posts_is_cast_number(posts_number_of(row->name)))
        rc = posts_read_cast(term, arity > POSTS_ARITY, v, &trace);
    v->trace = traceparent_view(trace);
    return rc;
}

static int posts_build(const struct posts_view *v, mesh_buf *value)
{
    if (v->stream != 0 && v->trace == NULL)
        return mesh_build(value, "{~u, ~b, ~b, ~b, ~t, ~t}", v->stream, v->capability, v->module, v->id, v->payload,
                          v->init_arg);
    if (v->stream != 0)
        return mesh_build(value, "{~u, ~b, ~b, ~b, ~t, ~t, ~b}", v->stream, v->capability, v->module, v->id, v->payload,
                          v->init_arg, traceparent_bytes(v->trace));
    if (v->tag != 0 && v->trace == NULL)
        return mesh_build(value, "{~b, ~b, ~b, ~u, ~t, ~t, ~u, ~u, ~u}", v->capability, v->module, v->id, v->crashes,
                          v->payload, v->init_arg, v->tag, v->nonce, v->returned);
    if (v->tag != 0)
        return mesh_build(value, "{~b, ~b, ~b, ~u, ~t, ~t, ~u, ~u, ~u, ~b}", v->capability, v->module, v->id,
                          v->crashes, v->payload, v->init_arg, v->tag, v->nonce, v->returned,
                          traceparent_bytes(v->trace));
    if (v->trace == NULL)
        return mesh_build(value, "{~b, ~b, ~b, ~u, ~t, ~t}", v->capability, v->module, v->id, v->crashes, v->payload,
                          v->init_arg);
    return mesh_build(value, "{~b, ~b, ~b, ~u, ~t, ~t, ~b}", v->capability, v->module, v->id, v->crashes, v->payload,
                      v->init_arg, traceparent_bytes(v->trace));
}

int posts_write(struct rows *rows, uint64_t number, const struct posts_view *v)
{
    uint8_t name[POSTS_NUMBER_BYTES];
    LOCAL_BUF(value);
    int rc = posts_build(v, &value);
    const struct store_row row = {.part = STORE_POST,
                                  .name = posts_number_name(number, name),
                                  .value = mesh_buf_bytes(&value),
                                  .due_ms = STORE_DUE_AT_ONCE};
    return rc ? rc : rows_put(rows, &row);
}

/* ---- Sequence numbers and marks ---- */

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

mesh_bytes posts_stream_name(char name[MESH_ID_MAX], uint64_t tag, mesh_bytes module, mesh_bytes id)
{
    (void)posts_number_name(tag, (uint8_t *)name);
    uint8_t *end = bytes_put((uint8_t *)name + POSTS_NUMBER_BYTES, module.data, module.len);
    *end++ = '\0';
    const size_t room = MESH_ID_MAX - (size_t)(end - (uint8_t *)name);
    return (mesh_bytes){name, (size_t)(bytes_put(end, id.data, id.len < room ? id.len : room) - (uint8_t *)name)};
}

bool posts_read_stream_key(mesh_bytes key, mesh_bytes capability, mesh_bytes module, uint64_t *tag, mesh_bytes *id)
{
    char name[MESH_ID_MAX], prefix[POSTS_KEY_BYTES];
    const size_t name_at = capability.len + 2;
    if (key.len < name_at + POSTS_NUMBER_BYTES || key.len >= name_at + MESH_ID_MAX)
        return false;
    const uint64_t found = load_be64((const uint8_t *)key.data + name_at);
    const size_t len =
        posts_key(prefix, capability, mesh_str(""), posts_stream_name(name, found, module, mesh_str("")));
    if (key.len <= len || memcmp(key.data, prefix, len) != 0)
        return false;
    *tag = found;
    *id = (mesh_bytes){(const char *)key.data + len, key.len - len};
    return true;
}

/* The name is big-endian, so that a store that sorts by name has the oldest post first. */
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

/* A durable_names_fn that names the mark which a queued post will need. A post's message begins with its sender
 * (posts_receive.c). */
static void posts_name_ahead(struct gate *g, const struct message *m, struct durable_names *names)
{
    char key[POSTS_KEY_BYTES];
    mesh_bytes capability, module, id;
    uint32_t arity;
    (void)g;
    if (m->once != MESSAGE_ONCE_POST)
        return;
    mesh_reader r = mesh_reader_of(message_term(m));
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

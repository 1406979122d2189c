/* Encoding and decoding of the rows of posts. posts_rows.h has their format. */
#include "actor/durable/posts/posts_rows.h"

#include <mesh/pattern.h>

#include "actor/durable/delivery/letter_rows.h"
#include "actor/durable/posts/posts_marks.h"
#include "actor/durable/rows.h"
#include "base/term/local_buf.h"
#include "base/term/traceparent.h"

static int posts_read_reserved(mesh_term term, struct posts_view *v, mesh_bytes *trace)
{
    int rc = mesh_match(term, "{~b, ~b, ~b, ~u, ~t, ~t, ~u, ~u, ~u}", &v->capability, &v->module, &v->id, &v->crashes,
                        &v->payload, &v->init_arg, &v->tag, &v->nonce, &v->returned);
    if (rc != MESH_OK)
        rc = mesh_match(term, "{~b, ~b, ~b, ~u, ~t, ~t, ~u, ~u, ~u, ~b}", &v->capability, &v->module, &v->id,
                        &v->crashes, &v->payload, &v->init_arg, &v->tag, &v->nonce, &v->returned, trace);
    return rc == MESH_OK && (v->tag == 0 || v->returned > LETTER_DROPPED) ? MESH_EBADTERM : rc;
}

int posts_read(const struct store_row *row, struct posts_view *v)
{
    const mesh_term term = {.data = row->value.data, .len = row->value.len};
    mesh_bytes trace = {NULL, 0};
    v->tag = v->nonce = 0;
    v->returned = LETTER_NOT_RETURNED;
    int rc = mesh_match(term, "{~b, ~b, ~b, ~u, ~t, ~t}", &v->capability, &v->module, &v->id, &v->crashes, &v->payload,
                        &v->init_arg);
    if (rc != MESH_OK)
        rc = mesh_match(term, "{~b, ~b, ~b, ~u, ~t, ~t, ~b}", &v->capability, &v->module, &v->id, &v->crashes,
                        &v->payload, &v->init_arg, &trace);
    if (rc != MESH_OK)
        rc = posts_read_reserved(term, v, &trace);
    v->trace = traceparent_view(trace);
    return rc;
}

static int posts_build_reserved(const struct posts_view *v, mesh_buf *value)
{
    if (v->trace == NULL)
        return mesh_build(value, "{~b, ~b, ~b, ~u, ~t, ~t, ~u, ~u, ~u}", v->capability, v->module, v->id, v->crashes,
                          v->payload, v->init_arg, v->tag, v->nonce, v->returned);
    return mesh_build(value, "{~b, ~b, ~b, ~u, ~t, ~t, ~u, ~u, ~u, ~b}", v->capability, v->module, v->id, v->crashes,
                      v->payload, v->init_arg, v->tag, v->nonce, v->returned, traceparent_bytes(v->trace));
}

static int posts_build(const struct posts_view *v, mesh_buf *value)
{
    if (v->tag != 0)
        return posts_build_reserved(v, value);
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

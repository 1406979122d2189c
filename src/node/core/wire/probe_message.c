/* Encoder and decoder of deadlock probes between C nodes: the `chase` message of docs/internals/protocol.md. */
#include "node/core/wire/probe_message.h"

#include <string.h>

#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/term/wire_header.h"
#include "base/util/bytes.h"

static int probe_message_put_waits(mesh_buf *out, const struct probe *c)
{
    return mesh_build(out, "{{~u, ~u, ~u}, {~u, ~u, ~u}, {~u, ~u, ~u}, {~u, ~u, ~u}}", c->at.pid, c->at.call,
                      c->at.since_us, c->tortoise.pid, c->tortoise.call, c->tortoise.since_us, c->victim.pid,
                      c->victim.call, c->victim.since_us, c->initiator.pid, c->initiator.call, c->initiator.since_us);
}

static int probe_message_put_to(mesh_buf *out, const struct probe_message *message)
{
    if (message->server != 0)
        return mesh_build(out, "{~u, ~t}", message->server, message->call_id);
    return mesh_build(out, "{~b, ~b, ~b}", message->capability, message->module, message->id);
}

int probe_message_write(const struct probe_message *message, mesh_buf *out)
{
    const struct deadlock_probe *q = &message->probe;
    const struct probe *c = &q->probe;
    LOCAL_BUF(to);
    LOCAL_BUF(waits);
    LOCAL_BUF(ring);
    int rc = probe_message_put_to(&to, message);
    rc = rc ? rc : probe_message_put_waits(&waits, c);
    rc = rc ? rc : mesh_put_list(&ring, q->named);
    rc = rc ? rc : mesh_buf_append(&ring, q->names, q->names_len);
    rc = rc ? rc : mesh_put_empty(&ring);
    return rc ? rc
              : mesh_build(out,
                           "{:mesh, 1, :chase, %{to: ~t, hops: ~u, stage: ~u, left: ~u, steps: ~u, span: ~u, node: ~u, "
                           "age: ~u, sum: ~u, counted: ~u, waits: ~t, ring: ~t, credit: ~u}}",
                           mesh_buf_term(&to), q->hops, (uint32_t)c->stage, c->left, c->steps, c->span, c->node,
                           c->age_us, c->sum, c->counted_sum, mesh_buf_term(&waits), mesh_buf_term(&ring),
                           (uint32_t)q->is_for_credit);
}

static bool probe_message_read_waits(mesh_term term, struct probe *c)
{
    return mesh_match(term, "{{~u, ~u, ~u}, {~u, ~u, ~u}, {~u, ~u, ~u}, {~u, ~u, ~u}}", &c->at.pid, &c->at.call,
                      &c->at.since_us, &c->tortoise.pid, &c->tortoise.call, &c->tortoise.since_us, &c->victim.pid,
                      &c->victim.call, &c->victim.since_us, &c->initiator.pid, &c->initiator.call,
                      &c->initiator.since_us) == MESH_OK;
}

/* Copies the cycle's {Module, Id} terms verbatim, for the error reason. Fails if they are too long or malformed. */
static bool probe_message_read_ring(mesh_term ring, struct deadlock_probe *q)
{
    struct item_cursor at = items_of(ring);
    q->named = q->names_len = 0;
    for (mesh_term name; items_next(&at, &name); q->named++) {
        mesh_bytes module, id;
        if (mesh_match(name, "{~b, ~b}", &module, &id) != MESH_OK || name.len > sizeof q->names - q->names_len)
            return false;
        memcpy(q->names + q->names_len, name.data, name.len);
        q->names_len += (uint32_t)name.len;
    }
    return items_ended(at);
}

static bool probe_message_read_to(mesh_term to, struct probe_message *message)
{
    if (mesh_match(to, "{~u, ~t}", &message->server, &message->call_id) == MESH_OK)
        return message->server != 0;
    return mesh_match(to, "{~b, ~b, ~b}", &message->capability, &message->module, &message->id) == MESH_OK &&
           wire_is_name(message->capability) && wire_is_name(message->module) && message->id.len > 0 &&
           message->id.len <= MESH_ID_MAX;
}

static bool probe_message_read_all(mesh_term term, struct probe_message *message)
{
    struct deadlock_probe *q = &message->probe;
    struct probe *c = &q->probe;
    uint32_t stage = 0;
    mesh_term to, waits, ring;
    if (mesh_match(term,
                   "{:mesh, _, _, %{to: ~t, hops: ~u, stage: ~u, left: ~u, steps: ~u, span: ~u, node: ~u, age: ~u, "
                   "sum: ~u, counted: ~u, waits: ~t, ring: ~t}}",
                   &to, &q->hops, &stage, &c->left, &c->steps, &c->span, &c->node, &c->age_us, &c->sum, &c->counted_sum,
                   &waits, &ring) != MESH_OK)
        return false;
    c->stage = (enum probe_stage)stage;
    q->is_for_credit = mesh_match(term, "{_, _, _, %{credit: 1}}") == MESH_OK;
    return stage <= PROBE_CONFIRM && c->left <= 4 * PROBE_CYCLE_MAX && probe_message_read_to(to, message) &&
           probe_message_read_waits(waits, c) && probe_message_read_ring(ring, q);
}

int probe_message_read(mesh_bytes bytes, struct probe_message *message)
{
    struct wire_header h;
    if (!wire_header_read(bytes, &h) || !bytes_equal_text(h.op, "chase"))
        return MESH_ENOMATCH;
    const mesh_limits limits = {.bytes = PROBE_MESSAGE_MAX};
    int rc = mesh_term_check(bytes.data, bytes.len, &limits, NULL);
    if (rc != MESH_OK)
        return rc;
    *message = (struct probe_message){.probe.task = NULL}; /* zeroes the fields that are not on the wire */
    return probe_message_read_all((mesh_term){.data = bytes.data, .len = bytes.len}, message) ? MESH_OK : MESH_EBADTERM;
}

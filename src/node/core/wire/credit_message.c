/* The encoding of the `credit` message: see credit_message.h. */
#include "node/core/wire/credit_message.h"

#include <mesh/pattern.h>

#include "base/term/wire_header.h"
#include "base/util/bytes.h"
#include "base/util/siphash.h"

enum { CREDIT_OF_PID = 1, CREDIT_OF_NAME = 2 };

static uint64_t credit_hash_bytes(mesh_bytes bytes)
{
    return siphash24((struct siphash_key){0, 0}, bytes.data, bytes.len);
}

static uint64_t credit_hash_pair(uint64_t a, uint64_t b)
{
    const uint64_t both[2] = {a, b};
    return credit_hash_bytes((mesh_bytes){both, sizeof both});
}

uint64_t credit_key_of_id(mesh_bytes module, mesh_bytes id)
{
    return credit_hash_pair(credit_hash_bytes(module), credit_hash_bytes(id));
}

uint64_t credit_key_of_pid(uint64_t number)
{
    return credit_hash_pair(CREDIT_OF_PID, number);
}

uint64_t credit_key_of_name(mesh_bytes name)
{
    return credit_hash_pair(CREDIT_OF_NAME, credit_hash_bytes(name));
}

int credit_message_write(const struct credit_message *message, mesh_buf *out)
{
    return mesh_build(out, "{:mesh, 1, :credit, %{capability: ~b, key: ~u, more: ~u, max: ~u}}", message->capability,
                      message->key, message->more, message->max);
}

int credit_message_read(mesh_bytes bytes, struct credit_message *message)
{
    struct wire_header h;
    struct credit_message read;
    mesh_term map;
    if (!wire_header_read(bytes, &h) || !bytes_equal_text(h.op, "credit"))
        return MESH_ENOMATCH;
    const mesh_limits limits = {.bytes = CREDIT_MESSAGE_MAX};
    const int rc = mesh_term_check(bytes.data, bytes.len, &limits, NULL);
    if (rc != MESH_OK)
        return rc;
    if (mesh_read_term(&h.map, &map) != MESH_OK ||
        mesh_match(map, "%{capability: ~b, key: ~u, more: ~u, max: ~u}", &read.capability, &read.key, &read.more,
                   &read.max) != MESH_OK ||
        (read.capability.len > 0 && !wire_is_name(read.capability)))
        return MESH_EBADTERM;
    *message = read;
    return MESH_OK;
}

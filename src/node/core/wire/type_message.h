/* The `type` message, with which a C node announces its number for a type (calls/peer_types.h, and "Typed values" in
 * docs/internals/protocol.md). All functions are pure. */
#ifndef NODE_CORE_WIRE_TYPE_MESSAGE_H
#define NODE_CORE_WIRE_TYPE_MESSAGE_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/term.h>

enum { TYPE_MESSAGE_MAX_BYTES = 8192 };

struct type_message {
    mesh_bytes signature; /* the type's signature; it need not be valid, since it is only compared */
    uint64_t number;      /* the sender's number for the type; not 0 */
    uint64_t max_bytes;   /* the sender's max_message; not 0 */
    bool asks;            /* the sender asks the receiver to announce its own number for the type */
};

/* Appends the message to `out`. Errors: MESH_ENOMEM. */
int type_message_write(const struct type_message *message, mesh_buf *out);

/* Decodes a peer's message; *message points into `bytes`. Errors: MESH_ENOMATCH (it is another message), MESH_EBADTERM,
 * MESH_ETOOBIG, MESH_ENOMEM. */
int type_message_read(mesh_bytes bytes, struct type_message *message);

#endif

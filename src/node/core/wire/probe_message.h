/* Wire format of the deadlock probes that C nodes exchange: the `chase` message of docs/internals/protocol.md. Pure
 * functions. */
#ifndef NODE_CORE_WIRE_PROBE_MESSAGE_H
#define NODE_CORE_WIRE_PROBE_MESSAGE_H

#include <mesh/term.h>

#include "actor/runtime/call/deadlock.h"

enum { PROBE_MESSAGE_MAX = 16384 }; /* the most bytes of an encoded probe */

/* A probe, addressed to the next callee in a chain of waiting calls. */
struct probe_message {
    mesh_bytes capability, module, id; /* the callee's address, if it was called by id */
    uint64_t server;                   /* the number in the callee's pid, if it was called by pid */
    mesh_term call_id;                 /* if `server` is set, the {Pid, Tag} that identifies the call */
    struct deadlock_probe probe;       /* the probe; only the fields that go on the wire are set */
};

/* Replaces the content of `out` with the encoded message. Errors: MESH_ENOMEM. */
int probe_message_write(const struct probe_message *message, mesh_buf *out);

/* Decodes a peer's message; the names point into `bytes`. Returns MESH_ENOMATCH, without validating it, if it is not a
 * probe. Other errors: MESH_EBADTERM, MESH_ETOOBIG, MESH_ENOMEM. */
int probe_message_read(mesh_bytes bytes, struct probe_message *message);

#endif

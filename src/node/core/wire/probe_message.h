/* Wire format of the deadlock probes that C nodes exchange: the `chase` message of docs/internals/protocol.md. Pure
 * functions. */
#ifndef NODE_CORE_WIRE_PROBE_MESSAGE_H
#define NODE_CORE_WIRE_PROBE_MESSAGE_H

#include <mesh/term.h>

#include "actor/runtime/call/deadlock.h"

enum { PROBE_MESSAGE_MAX = 16384 }; /* bytes */

/* A probe, addressed to the next callee in a chain of waiting calls. */
struct probe_message {
    mesh_bytes capability, module, id; /* if the callee was called by id */
    uint64_t server;                   /* the callee's pid number, if called by pid */
    mesh_term call_id;                 /* with `server`: the {Pid, Tag} that identifies the call */
    struct deadlock_probe probe;       /* only the fields that are on the wire */
};

/* Replaces the content of `out` with the encoded message. Errors: MESH_ENOMEM. */
int probe_message_write(const struct probe_message *message, mesh_buf *out);

/* Decodes a peer's message; the names point into `bytes`. Returns MESH_ENOMATCH, without validating it, if it is not a
 * probe. Other errors: MESH_EBADTERM, MESH_ETOOBIG, MESH_ENOMEM. */
int probe_message_read(mesh_bytes bytes, struct probe_message *message);

#endif

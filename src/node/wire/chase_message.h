/* Questions about rings of calls, as C nodes send them to each other: the message `chase` of docs/wire.md.
 *
 * This reads and writes, and knows no thread and no clock. */
#ifndef NODE_WIRE_CHASE_MESSAGE_H
#define NODE_WIRE_CHASE_MESSAGE_H

#include <mesh/term.h>

#include "runtime/deadlock.h"

enum { CHASE_MESSAGE_MAX = 16384 }; /* bytes */

/* A question on its way to the process that was called last. */
struct chase_message {
    mesh_bytes capability, module, id; /* of one that was called by id */
    uint64_t server;                   /* the number of one that was called by pid, … */
    mesh_term asked;                   /* … and what tells the call: find_asked of struct abroad_hooks */
    struct deadlock_question question; /* without what is the runtime's own */
};

/* Replaces the content of out by the message. MESH_ENOMEM. */
int chase_message_write(const struct chase_message *message, mesh_buf *out);

/* Reads a message of a peer; what has a name is a view of its bytes. MESH_ENOMATCH: it is not `chase`, and was not
 * checked. MESH_EBADTERM, MESH_ETOOBIG, MESH_ENOMEM. */
int chase_message_read(mesh_bytes bytes, struct chase_message *message);

#endif

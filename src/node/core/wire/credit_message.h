/* Wire format of the `credit` message of docs/internals/protocol.md, with which a node slows down a peer's casts and
 * infos to one receiver. Pure functions. */
#ifndef NODE_CORE_WIRE_CREDIT_MESSAGE_H
#define NODE_CORE_WIRE_CREDIT_MESSAGE_H

#include <stdint.h>

#include <mesh/term.h>

enum { CREDIT_MESSAGE_MAX = 4096 }; /* the most bytes of an encoded message */

#define CREDIT_KEY_ALL UINT64_C(0) /* the key that stands for all receivers on the node that sends the message */

struct credit_message {
    mesh_bytes capability; /* the receiver's capability if it is addressed by id; otherwise empty */
    uint64_t key;          /* identifies the receiver: from a credit_key_of_ function, or CREDIT_KEY_ALL */
    uint32_t more;         /* how many more messages the peer may send to the receiver */
    uint32_t max;          /* the most credit that the peer may save up; 0 if it no longer needs credit */
};

/* These return the key of a receiver that is addressed by id, by the number in its pid, or by a registered name. */
uint64_t credit_key_of_id(mesh_bytes module, mesh_bytes id);
uint64_t credit_key_of_pid(uint64_t number);
uint64_t credit_key_of_name(mesh_bytes name);

/* Replaces the content of `out` with the encoded message. Errors: MESH_ENOMEM. */
int credit_message_write(const struct credit_message *message, mesh_buf *out);

/* Decodes a peer's message; the capability points into `bytes`. Returns MESH_ENOMATCH, without validating it, if it is
 * no `credit`. Other errors: MESH_EBADTERM, MESH_ETOOBIG, MESH_ENOMEM. */
int credit_message_read(mesh_bytes bytes, struct credit_message *message);

#endif

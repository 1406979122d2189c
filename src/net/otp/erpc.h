/* The fast path for the usual encoding of erpc and rpc requests. Stateless and thread-safe. */
#ifndef NET_OTP_ERPC_H
#define NET_OTP_ERPC_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/term.h>

#include "net/otp/spawn.h"

struct control;

/* A parsed request. The fields point into the message. */
struct erpc_call {
    bool cast;
    mesh_term res; /* the term that the caller of a call expects as the first element of the outcome */
    mesh_bytes module, function;
    mesh_term args; /* the function's arguments, as a proper list */
    uint32_t arity;
};

/* Parses a CONTROL_SPAWN from control_read. Returns false and leaves out unchanged if the request has another form or
 * is malformed; spawn_request handles those. */
bool erpc_read(const struct control *request, struct erpc_call *out);

/* Appends the exit reason that carries a call's outcome. stack is unused for SPAWN_RETURN, SPAWN_THROW and SPAWN_EXIT.
 * Returns the errors of mesh_buf_reserve. */
int erpc_encode_outcome(mesh_buf *out, mesh_term res, enum spawn_outcome outcome, mesh_term result, mesh_term stack);

#endif

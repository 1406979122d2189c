/* The fast path of casts and infos to a local process, by id or by pid.
 *
 * It takes a valid term or frame of any size, without init_arg or trace, outside a durable step. It needs no struct
 * route, and no message if the body joins a pack. It refuses nothing: whenever a limit, a move or a stop may matter, it
 * returns false without effect, and leaves the message to the general path.
 *
 * An idle process that has a hint (hints.h) costs one compare-exchange, which acquires it. The message then bypasses
 * the inbox. A busy one is locked, unless it is the sender itself. User code on any thread may call these functions. */
#ifndef ACTOR_RUNTIME_CALL_CAST_H
#define ACTOR_RUNTIME_CALL_CAST_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/call.h>

#include "actor/runtime/message/message.h"

struct runtime;

/* Casts to the capability and the id of a valid request, whose other fields it ignores. The body, here and below, is
 * not empty. If `block` is not NULL, it holds the body, and a sent message takes over the caller's reference. It is
 * inlined, so it has few callers. */
bool cast_to_id(struct runtime *rt, const mesh_request *to, const char *module, mesh_bytes body, struct block *block);

/* Like cast_to_id, for a block that is a frame with an inset (inset.h). */
bool cast_with_inset(struct runtime *rt, const mesh_request *to, const char *module, struct block *block,
                     const struct inset *inset);

/* Sends a MESSAGE_CAST or MESSAGE_INFO to the local process with this number, which may be 0. */
bool cast_to_pid(struct runtime *rt, uint64_t number, enum message_kind kind, mesh_bytes body);

#endif

/* Briefs: the usual requests and replies between two nodes, in a form with fixed places (docs/wire.md).
 *
 * A brief says what an envelope says (envelope.h), in a third of the bytes, and is read into one. It is no term and has
 * no control message before it, so it goes only over links whose two ends have said that they know it. What does not
 * fit goes as a term: a request that is passed on, traced or handled once, an error, and all that is long.
 *
 *   request  u8 1 (call) or 2 (cast), u8 c, u8 m, u8 links, u16 i, u16 a, u32 left, u64 number, u64 clock,
 *            links × (u64 pid, u64 call), c bytes capability, m module, i id, a init_arg, the rest payload
 *   reply    u8 3, u64 number, u64 clock, u64 pid, the rest value
 *
 * Numbers are big-endian. A term of no bytes is nil. No thread, no clock. */
#ifndef NODE_WIRE_BRIEF_H
#define NODE_WIRE_BRIEF_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/term.h>

#include "node/wire/envelope.h"

enum brief_kind { BRIEF_CALL = 1, BRIEF_CAST, BRIEF_REPLY };

enum { BRIEF_MAX_BYTES = LETTER_FEW_BYTES };

/* Whether a message is a brief, and not a term. */
static inline bool brief_is(mesh_bytes bytes)
{
    return bytes.len > 0 && *(const uint8_t *)bytes.data - (unsigned)BRIEF_CALL <= BRIEF_REPLY - BRIEF_CALL;
}

/* A request as its first node sends it. Fields as in struct envelope. */
struct brief_request {
    bool call;
    uint64_t clock, left_ms;
    mesh_bytes capability, module, id;
    mesh_bytes payload, init_arg; /* len 0: nil */
    const struct link_of_chain *chain;
    uint32_t chain_count;
    uint64_t chain_hash; /* `call` of each element is written exclusive-or this */
};

/* Writes a request without its number, and returns how many bytes it has; 0: it does not fit. */
size_t brief_put_request(uint8_t to[BRIEF_MAX_BYTES], const struct brief_request *r);

/* Gives a request that has been written its number. */
void brief_put_number(uint8_t *request, uint64_t number);

/* The same as the first for the reply of a process of the sending node. pid: its number. */
size_t brief_put_reply(uint8_t to[BRIEF_MAX_BYTES], uint64_t number, uint64_t clock, uint64_t pid, mesh_bytes value);

/* Reads a brief, as envelope_read does a term. The pid of a reply has its number alone: it is of the sending node.
 * MESH_EBADTERM, MESH_ETOOBIG, MESH_ENOMEM. */
int brief_read(mesh_bytes bytes, struct envelope *e);

/* The number of the call that a brief answers; 0: it is no reply. */
uint64_t brief_answers(mesh_bytes bytes);

#endif

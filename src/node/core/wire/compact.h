/* Compact frames: a fixed-layout encoding of common requests and replies between C nodes (docs/internals/protocol.md).
 *
 * A frame takes a third of the bytes of the equivalent term, and decodes into the same struct envelope. It is not an
 * Erlang term and has no control message, so both ends must have announced support. Forwarded, traced and exactly-once
 * requests and errors are sent as terms. So are messages over COMPACT_MAX_BYTES, unless both ends have *full* compact
 * frames. Everything before the payload or value, which is the *head*, is within that length even then.
 *
 *    request  u8 1 (call) or 2 (cast), u8 c, u8 m, u8 links, u16 i, u16 a, u32 left, u64 number, u64 clock,
 *             links × (u64 pid, u64 call), c bytes capability, m module, i id, a init_arg, the rest payload
 *    reply    u8 3, u64 number, u64 clock, u64 pid, the rest value
 *    signal   u8 4 (cast) or 5 (info), u8 n, u64 pid, n bytes name, the rest typed values
 *
 * A *signal* goes to a process by the number in its pid, or else by its registered name; the other is 0 or empty. An
 * info to PIDS_TOPICS is a publication, and its name is the topic. A signal stands for a control message, needs full
 * compact frames, and has no envelope.
 *
 * Integers are big-endian, and an empty term is nil. With full compact frames, a payload or a value may be typed
 * (base/term/frame/frame.h). It then bears the receiver's number for its type, and is decoded as it is. All functions
 * are pure. */
#ifndef NODE_CORE_WIRE_COMPACT_H
#define NODE_CORE_WIRE_COMPACT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/core/wire/envelope.h"

struct typed_signal;

enum compact_kind { COMPACT_CALL = 1, COMPACT_CAST, COMPACT_REPLY, COMPACT_SIGNAL_CAST, COMPACT_SIGNAL_INFO };

enum { COMPACT_MAX_BYTES = ENCODED_INLINE_BYTES, COMPACT_REPLY_BYTES = 25, COMPACT_SIGNAL_BYTES = 10 };

static inline bool compact_is_signal(mesh_bytes bytes)
{
    return bytes.len > 0 && (*(const uint8_t *)bytes.data | 1) == COMPACT_SIGNAL_INFO;
}

/* Whether bytes are a request or a reply in compact form. */
static inline bool compact_is_frame(mesh_bytes bytes)
{
    return bytes.len > 0 && *(const uint8_t *)bytes.data - (unsigned)COMPACT_CALL <= COMPACT_REPLY - COMPACT_CALL;
}

/* Whether a frame is a reply, and not a request. */
static inline bool compact_is_reply(mesh_bytes frame)
{
    return *(const uint8_t *)frame.data == COMPACT_REPLY;
}

/* A request that goes straight from its origin to a peer. The fields mean the same as in struct envelope. */
struct compact_request {
    bool call;
    uint64_t number, clock, left_ms;
    mesh_bytes capability, module, id;
    mesh_bytes init_arg; /* an encoded term; empty stands for nil */
    const struct chain_entry *chain;
    uint32_t chain_count;
    uint64_t chain_hash; /* XORed into each element's `call` when encoding */
};

/* Returns the length of a request's head. */
size_t compact_request_bytes(const struct compact_request *r);

/* Encodes the head of a request, which must have at most COMPACT_MAX_BYTES. */
void compact_put_request(uint8_t to[COMPACT_MAX_BYTES], const struct compact_request *r);

/* Encodes the head of a reply from the local process with number `pid`. */
void compact_put_reply(uint8_t to[COMPACT_REPLY_BYTES], uint64_t number, uint64_t clock, uint64_t pid);

/* Decodes a frame into an envelope, which points into `bytes`. A reply's pid has only its number set, since its node is
 * the sender. max_bytes is as for envelope_read, or 0 if the peer lacks full compact frames. Errors: MESH_EBADTERM,
 * MESH_ETOOBIG, MESH_ENOMEM. */
int compact_read(mesh_bytes bytes, size_t max_bytes, struct envelope *e);

/* Decodes only the head of a frame, so `bytes` may end anywhere after it. The terms in *e are not validated. Errors:
 * MESH_EBADTERM. */
int compact_read_head(mesh_bytes bytes, struct envelope *e);

/* Encodes the head of a signal, which takes COMPACT_SIGNAL_BYTES plus the length of its name. */
void compact_put_signal(uint8_t *to, const struct typed_signal *s);

/* Decodes and validates a signal, which points into `bytes`. max_bytes and the errors are as for compact_read. */
int compact_read_signal(mesh_bytes bytes, size_t max_bytes, struct typed_signal *s);

/* ---- The steps of compact_read, for the fast paths, which need no envelope ---- */

struct compact_reply {
    uint64_t number, clock, pid;
    mesh_term value;
};

/* Returns validated bytes as a term. Empty bytes become nil. */
static inline mesh_term compact_term_of(mesh_bytes bytes)
{
    return (mesh_term){.data = bytes.len > 0 ? bytes.data : NULL, .len = bytes.len, .owner = MESH_TERM_SOUND};
}

/* These decode a frame whose first byte says that it is a request or a reply. They return false if it is malformed, but
 * validate neither its terms, nor that its names are free of NULs. The request's chain is stored in `chain`. */
bool compact_open_request(mesh_bytes bytes, struct compact_request *r, struct chain_entry chain[MESSAGE_CHAIN_MAX],
                          mesh_term *payload);
bool compact_open_reply(mesh_bytes bytes, struct compact_reply *r);

/* Validates the length of a frame, its init_arg, and `rest`, which is its payload or value. max_bytes and the errors
 * are as for compact_read. */
int compact_check(mesh_bytes bytes, mesh_bytes init_arg, mesh_term rest, size_t max_bytes);

/* Makes a reply's envelope. */
void compact_reply_envelope(const struct compact_reply *r, struct envelope *e);

/* Returns the call number in a reply frame, or 0 for any other message. */
uint64_t compact_reply_number(mesh_bytes bytes);

#endif

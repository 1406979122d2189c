/* Wire format of the `stragglers` message of docs/internals/protocol.md, which lists receivers with undelivered casts.
 *
 * The keys `part`, `stamp` and `items` are all required. `stamp` is below 2^63. `items` is a binary with the key and
 * the stamp of each entry, as big-endian numbers of 64 bits. All functions are pure. */
#ifndef NODE_CORE_WIRE_STRAGGLER_MESSAGE_H
#define NODE_CORE_WIRE_STRAGGLER_MESSAGE_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/term.h>

enum {
    STRAGGLER_MESSAGE_ITEMS = 128, /* the most entries in one message */
    STRAGGLER_MESSAGE_MAX = 4096,  /* the most bytes of an encoded message */
};

struct straggler {
    uint64_t key;   /* identifies the receiver; the low half is the phash2 of its id */
    uint64_t stamp; /* the stamp of the oldest undelivered cast to the receiver */
};

enum straggler_part {
    STRAGGLERS_PARKED, /* a report of the recipient's casts that are parked at the message's sender */
    STRAGGLERS_MORE,   /* a part of the list of the sender's own stragglers; more parts follow */
    STRAGGLERS_LAST,   /* the last part of that list, which then replaces the previous list */
};

struct straggler_message {
    enum straggler_part part;
    uint64_t stamp; /* a stamp that is higher than that of every entry */
    uint32_t count;
    struct straggler items[STRAGGLER_MESSAGE_ITEMS];
};

/* Returns a receiver's key. Its low half is id_hash. Its high half is the low 32 bits of a SipHash-2-4 of the module,
 * keyed with the hash of the capability. */
uint64_t straggler_key(mesh_bytes capability, mesh_bytes module, uint32_t id_hash);

/* Replaces the content of `out` with the encoded message. Errors: MESH_ENOMEM. */
int straggler_message_write(const struct straggler_message *message, mesh_buf *out);

/* Whether a peer's message is a `stragglers` message. It is not validated. */
bool straggler_message_is(mesh_bytes bytes);

/* Decodes a peer's message. Errors: MESH_EBADTERM, MESH_ETOOBIG, MESH_ENOMEM. */
int straggler_message_read(mesh_bytes bytes, struct straggler_message *message);

#endif

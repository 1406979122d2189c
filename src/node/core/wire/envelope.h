/* Envelopes: calls, casts and replies between C nodes, encoded as {mesh, Version, Op, #{Key => Value}}
 * (docs/internals/protocol.md).
 *
 * A decoded envelope points into the received bytes, and its terms are validated. Only in one from a compact frame
 * may the payload or the value be typed instead (base/term/frame/frame.h). Unknown keys are skipped; a known key
 * with a value of the wrong type is malformed. Messages exactly as envelope_write produces them take a fast path
 * (envelope.c), and all others a general decoder (envelope_any.c). Common requests and replies also have a shorter
 * encoding (compact.h). All functions are pure. */
#ifndef NODE_CORE_WIRE_ENVELOPE_H
#define NODE_CORE_WIRE_ENVELOPE_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/term.h>

#include "actor/runtime/message/message.h"
#include "base/term/block.h"
#include "base/util/hot_path.h"

#define ENVELOPE_VERSION 1u
#define ENVELOPE_LEFT_MAX_MS UINT64_C(0x7ffffffe) /* a longer timeout means no deadline */
#define ENVELOPE_OVERHEAD_BYTES 16384u            /* the most bytes that an envelope adds to its terms */
#define ENVELOPE_LEVELS 2u                        /* the levels of nesting that an envelope adds to its terms */

enum envelope_op {
    ENVELOPE_CALL,
    ENVELOPE_CAST,
    ENVELOPE_REPLY,
    ENVELOPE_MOVED,
    ENVELOPE_SYNC, /* requests a SYNCED once all earlier messages on this link have taken effect */
    ENVELOPE_SYNCED,
    ENVELOPE_POST,     /* an exactly-once cast; decodes as ENVELOPE_CALL */
    ENVELOPE_ONCE,     /* a call with an idempotency key; it too decodes as ENVELOPE_CALL, with `once` set */
    ENVELOPE_REDIRECT, /* this op and the next two are the messages of a recall (recalls.h) */
    ENVELOPE_RECALL,
    ENVELOPE_RECALLED,
    ENVELOPE_CLIENT,      /* a call of a live client; decodes as ENVELOPE_CALL */
    ENVELOPE_CLIENT_ONCE, /* a call of a live client with an idempotency key; decodes as ENVELOPE_CALL */
    ENVELOPE_OTHER,       /* a cluster message, or an op of a later version */
};

/* How the receiver treats a request, between nodes that support recalls. */
enum envelope_way {
    ENVELOPE_DEFAULT,
    ENVELOPE_RELAYED,  /* the origin will not recall the request, so the receiver forwards it or replies `moved` */
    ENVELOPE_RETURNED, /* a recalled cast on its way back to its origin; `node` is where to send it next */
};

struct envelope {
    enum envelope_op op;
    uint64_t number; /* the number that the sender has given to a call; 0 for a cast */
    uint64_t clock;

    /* Set for calls and casts. */
    uint64_t left_ms; /* remaining time; 0 for no deadline */
    uint32_t hops;
    bool followed;
    uint8_t once; /* enum message_once: a post, a call with a key, or a client's call; 0 for a cast */
    uint8_t way;  /* enum envelope_way */
    mesh_bytes capability, module, id;
    mesh_term payload, init_arg;   /* encoded terms; data NULL stands for nil */
    const mesh_trace *traceparent; /* the trace context, or NULL */
    uint32_t chain_count;
    /* The calls that led to this one. Each call number is XORed with the hash of the node that issued it. */
    struct chain_entry chain[MESSAGE_CHAIN_MAX];

    /* Set for replies. */
    int error;       /* the call's error; with MESH_OK, `value` is the reply */
    mesh_term value; /* the reply or the error reason; NULL data for nil */
    mesh_pid pid;    /* the process that replied; number 0 if none */

    /* Set for `moved`, and for returned casts. */
    mesh_bytes node; /* the node to try instead */

    /* Set for redirect, recall and recalled, as is `capability`. */
    uint32_t shard;
};

/* Resets an envelope. The large arrays of the chain and the node name are only marked as empty, not cleared. */
static ON_PATH void envelope_clear(struct envelope *e, enum envelope_op op)
{
    e->op = op;
    e->number = e->clock = e->left_ms = 0;
    e->hops = e->chain_count = 0;
    e->followed = false;
    e->traceparent = NULL;
    e->once = MESSAGE_ONCE_NONE;
    e->way = ENVELOPE_DEFAULT;
    e->capability = (mesh_bytes){NULL, 0};
    e->module = (mesh_bytes){NULL, 0};
    e->id = (mesh_bytes){NULL, 0};
    e->node = (mesh_bytes){NULL, 0};
    e->payload = (mesh_term){0};
    e->init_arg = (mesh_term){0};
    e->value = (mesh_term){0};
    e->error = MESH_OK;
    e->pid.number = 0;
    e->pid.creation = 0;
    e->pid.node[0] = '\0';
}

/* Decodes a peer's message. max_bytes limits each term in it. For ENVELOPE_OTHER only e->op is set, and the rest of the
 * message is not validated. Errors: MESH_EBADTERM, MESH_ETOOBIG, MESH_ENOMEM. */
int envelope_read(mesh_bytes bytes, size_t max_bytes, struct envelope *e);

/* Returns the call number of a short reply that is encoded exactly as envelope_write does it, and otherwise 0. */
uint64_t envelope_reply_number(mesh_bytes bytes);

enum { ENCODED_INLINE_BYTES = 768 };

/* A message ready to be sent. Do not copy it: `bytes` may point into the struct. */
struct encoded_message {
    mesh_bytes bytes;
    struct block *block; /* holds the bytes; NULL if they are in `space` */
    uint8_t space[ENCODED_INLINE_BYTES];
};

/* Encodes a message. On success the caller must call encoded_fini. Errors: MESH_ENOMEM, MESH_ETOOBIG. */
int envelope_write(const struct envelope *e, struct encoded_message *encoded);

static inline void encoded_fini(struct encoded_message *encoded)
{
    if (encoded->block != NULL)
        block_release(encoded->block);
}

#endif

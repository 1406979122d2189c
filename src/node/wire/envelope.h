/* Envelopes: calls, casts and their answers in the form in which C nodes send them, {mesh, Version, Op, #{Key =>
 * Value}} (docs/wire.md).
 *
 * This reads and writes, and knows no thread and no clock. An envelope that was read has views of the bytes that it
 * came in; their terms have been checked. Unknown keys are skipped; a known key with a value of the wrong type is
 * malformed.
 *
 * The usual requests and replies go in a shorter form where both nodes know it: brief.h.
 *
 * Nearly all messages come from nodes of this version. Those that have exactly the form that envelope_write gives them
 * are read by comparison (envelope.c), all others as terms (envelope_any.c). */
#ifndef NODE_WIRE_ENVELOPE_H
#define NODE_WIRE_ENVELOPE_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/term.h>

#include "base/path.h"
#include "runtime/message.h"
#include "term/block.h"

#define ENVELOPE_VERSION 1u
#define ENVELOPE_LEFT_MAX_MS UINT64_C(0x7ffffffe) /* a call with more time than this has no end */
#define ENVELOPE_ROOM_BYTES 16384u                /* that an envelope adds to its terms, at most */

enum envelope_op {
    ENVELOPE_CALL,
    ENVELOPE_CAST,
    ENVELOPE_REPLY,
    ENVELOPE_MOVED,
    ENVELOPE_SYNC,     /* asks for a SYNCED when all that came before it on this link has taken effect */
    ENVELOPE_SYNCED,   /* the answer to that */
    ENVELOPE_POST,     /* calls that are to be handled once, which … */
    ENVELOPE_ONCE,     /* … nodes that cannot do that ignore: read as ENVELOPE_CALL, with `once` */
    ENVELOPE_REDIRECT, /* these three are about a shard: recalls.h */
    ENVELOPE_RECALL,
    ENVELOPE_RECALLED,
    ENVELOPE_OTHER, /* none of these: for cluster_receive, or of a later version */
};

/* How the receiver of a request treats it, between nodes that know recalls. */
enum envelope_way {
    ENVELOPE_USUAL,
    ENVELOPE_RELAYED,  /* its origin will not recall it: the receiver forwards it, or answers `moved` */
    ENVELOPE_RETURNED, /* a cast of the receiver, in answer to a recall; `node` is to be asked */
};

struct envelope {
    enum envelope_op op;
    uint64_t number; /* that the sender has given the call; of a cast 0 */
    uint64_t clock;
    uint64_t trace; /* of the request: the same at all nodes that it comes by */

    /* call, cast */
    uint64_t left_ms; /* what is left of its time; 0: it has no end */
    uint32_t hops;
    bool followed;
    uint8_t once; /* of a call: enum message_once */
    uint8_t way;  /* enum envelope_way */
    mesh_bytes capability, module, id;
    mesh_term payload, init_arg;   /* data NULL: nil */
    const mesh_trace *traceparent; /* NULL: none */
    uint32_t chain_count;
    struct link_of_chain chain[MESSAGE_CHAIN_MAX]; /* `call` of each: exclusive-or the hash of its node */

    /* reply */
    int error;       /* of mesh/error.h; MESH_OK: value is the reply */
    mesh_term value; /* the reply or the reason; data NULL: nil */
    mesh_pid pid;    /* the process that answered; number 0: none */

    /* moved, and a returned cast */
    mesh_bytes node; /* to be asked instead */

    /* redirect, recall, recalled; these have a capability, too */
    uint32_t shard;
};

/* Makes an empty envelope. The elements of the chain and the bytes of the node's name stay as they are: they are many,
 * and nobody reads them while chain_count is 0 and the name is empty. */
static ON_PATH void envelope_clear(struct envelope *e, enum envelope_op op)
{
    e->op = op;
    e->number = e->clock = e->trace = e->left_ms = 0;
    e->hops = e->chain_count = 0;
    e->followed = false;
    e->traceparent = NULL;
    e->once = MESSAGE_ONCE_NOT;
    e->way = ENVELOPE_USUAL;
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

/* Reads the bytes of a message from a peer. max_bytes: the limit of a term in it. If e->op is ENVELOPE_OTHER then,
 * nothing else of *e is set, and the rest of the message has not been checked. MESH_EBADTERM, MESH_ETOOBIG,
 * MESH_ENOMEM. */
int envelope_read(mesh_bytes bytes, size_t max_bytes, struct envelope *e);

/* The number of the call that a message answers; 0: it is no reply, or a large one, or has not the form that
 * envelope_write gives it. */
uint64_t envelope_answers(mesh_bytes bytes);

enum { LETTER_FEW_BYTES = 768 };

/* A message that has been written, ready to be sent. Not to be copied, since `bytes` may point into it. */
struct letter {
    mesh_bytes bytes;
    struct block *block; /* that the bytes are in; NULL: they are in `few` */
    uint8_t few[LETTER_FEW_BYTES];
};

/* Writes a message; letter_fini has to follow. MESH_ENOMEM, MESH_ETOOBIG: nothing has to follow. */
int envelope_write(const struct envelope *e, struct letter *letter);

static inline void letter_fini(struct letter *letter)
{
    if (letter->block != NULL)
        block_release(letter->block);
}

#endif

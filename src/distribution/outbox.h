/* What waits to be written to a peer: one ordered stream of packets for each sender, all of them on one connection.
 *
 * A message that fits into one packet (64 KiB) is framed and copied into a chunk at once, behind what is there already:
 * many small messages become a few stretches of memory, and one writev. A larger one is *cut*: it stays where it is,
 * and gives a fragment for every batch of the others, so that nothing waits for it to end. At most OUTBOX_CUTTING are
 * on their way at a time, each in its turn; the receiver keeps what is unfinished, and limits it.
 *
 * Order. No sender overtakes itself: what it puts while a message of its own is being cut waits behind that one, and a
 * message that is cut begins only after every packet that was ready before it. Others go past it, except for a *fence*:
 * a small message that follows everything that was put before it. Later messages may pass a fence.
 *
 * Bounds. Small messages and cut ones are bounded apart, or else one large message would shut out all small ones. A
 * bound is on what is there before: one more message always fits into what is not full.
 *
 * Atoms. Where the peer has a cache for them (atoms_out.h) a batch is made anew between filling and writing: only then
 * it is known what is written after what.
 *
 * Connections. Where a link outlives them (net.h), what has been written stays until the peer says that it has taken
 * it, and is written again on the next one if it does not: outbox_sent.c.
 *
 * No I/O and no locks: whoever owns an outbox guards it. A batch that has been filled can be made anew and written
 * without the guard: what it points to is no longer touched by those who put. */
#ifndef DISTRIBUTION_OUTBOX_H
#define DISTRIBUTION_OUTBOX_H

#include "distribution/atoms_out.h"
#include "distribution/frame.h"

#define OUTBOX_BYTES (4u << 20)      /* default of outbox_limits.bytes */
#define OUTBOX_CUT_BYTES (64u << 20) /* default of outbox_limits.cut_bytes */
#define OUTBOX_CUT_MAX 64u           /* messages that are cut, at a time */
#define OUTBOX_CUTTING 8u            /* of these, with fragments under way: half of what frame.h lets a peer have */
#define OUTBOX_STRETCHES 32u         /* of a batch */
#define OUTBOX_UNDER_WAY_BYTES (1u << 20) /* that the peer need not have taken: what is beyond counts as waiting */
#define OUTBOX_BATCH_BYTES 262144u        /* of small messages in a batch; one chunk more at most */

struct outbox_limits {
    size_t bytes;       /* of packets that wait; 0: OUTBOX_BYTES */
    size_t cut_bytes;   /* of messages that are cut; 0: OUTBOX_CUT_BYTES */
    size_t max_message; /* control and message of one; 0: FRAME_MAX_MESSAGE */
};

struct outbox_item; /* a chunk of packets, or a message that is cut: outbox.c */

struct outbox_list {
    struct outbox_item *first;
    struct outbox_item **tail;
};

struct outbox {
    struct outbox_limits limits;
    struct outbox_list ready;   /* chunks */
    struct outbox_list cutting; /* whose turn it is first */
    struct outbox_list uncut;   /* wait until one of those has ended */
    struct outbox_list fences;  /* wait until the messages that were cut before them have ended */
    uint32_t cutting_count, cut_count;
    uint64_t put, taken;      /* bytes that have come into ready, and that have left it */
    size_t bytes, cut_bytes;  /* what the limits are about, batches included */
    uint64_t sequence;        /* of the last message */
    struct outbox_item *over; /* messages of which the last piece is in the batch */
    struct spares *spares;    /* where blocks go that are done with; or NULL */

    bool plain;              /* the peer has no fragments: nothing is cut. Set by the owner before anything is put in */
    bool keeps;              /* what has been written, until it has arrived */
    struct outbox_list sent; /* that: chunks and fragments, in the order on the wire */
    struct outbox_list again; /* what stands behind it there, and is to be written again */
    size_t sent_bytes;        /* of the chunks in both */
    uint64_t sent_from;       /* where the first of them begins, in the bytes of all packets */
    uint64_t arrived;         /* of these bytes, as far as the peer has said */
};

struct outbox_message {
    mesh_bytes control;  /* the tuple of control_put; empty before a brief */
    mesh_bytes message;  /* may be empty */
    struct block *block; /* which message is in, or NULL: a message that is cut is copied then */
    uint64_t sender;     /* whose order is kept: any number; 0 is a sender like others */
    bool must;           /* taken however much waits: its sender bounds it otherwise */
    bool fence;          /* overtakes no message of any sender; too small to be cut */
};

/* What is written next: stretches at..count-1, of which the first may be written in part. All zero: empty. */
struct outbox_batch {
    mesh_bytes stretches[OUTBOX_STRETCHES];
    uint32_t at, count;
    struct outbox_list chunks; /* which the first stretches are in, one each; where o->keeps, also the fragment */
    size_t chunk_bytes;
    struct frame_packet packet; /* of a fragment: the last stretches */
    struct outbox_item *cut;    /* which that is of; NULL: there is none */
    uint32_t cut_at;            /* its first stretch */
    uint8_t *made;              /* with cached atoms: what follows its header; or NULL */
};

#define OUTBOX_SCRATCH_BYTES (FRAME_PIECE_BYTES + 16u)

/* An empty outbox; limits may be NULL. */
void outbox_init(struct outbox *o, const struct outbox_limits *limits);

/* Frees what is in it. A batch is ended by outbox_finish before. */
void outbox_fini(struct outbox *o);

/* Puts a message in. Nothing of *m is needed afterwards: the block is held as long as it takes. MESH_EBUSY: as much
 * waits as may; MESH_ETOOBIG: over max_message; MESH_ENOMEM. Nothing has changed then. */
int outbox_put(struct outbox *o, const struct outbox_message *m);

/* Messages that are put together without the outbox, and go into it all at once. All zero: none. They keep their own
 * order, but what their senders put meanwhile would pass them. */
struct outbox_pack {
    struct outbox_item *chunk;
};

/* Adds a message. False: it is large, or there is no room for it. */
bool outbox_pack_add(struct outbox_pack *pack, const struct outbox_message *m);

/* Whether a pack may come: there is room, and nothing is cut that it could pass. */
bool outbox_takes_packs(const struct outbox *o);

/* Puts all in that a pack has, which is empty then. It is not limited. */
void outbox_put_pack(struct outbox *o, struct outbox_pack *pack);

/* Frees what a pack has. */
void outbox_pack_fini(struct outbox_pack *pack);

/* Puts bytes in that are packets, or what stands before the first packet, as they are; they are not limited. */
void outbox_put_raw(struct outbox *o, mesh_bytes bytes);

/* Fills an empty batch; false when there is nothing to be written. */
bool outbox_fill(struct outbox *o, struct outbox_batch *batch);

/* Puts bytes into an empty batch that stand before everything else on a new connection; they last until it ends. */
static inline void outbox_begin(struct outbox_batch *batch, mesh_bytes bytes)
{
    batch->stretches[0] = bytes;
    batch->at = 0;
    batch->count = 1;
}

/* Makes a batch that has just been filled anew, with cached atoms: every one of the connection, in turn. scratch has
 * OUTBOX_SCRATCH_BYTES. What memory is refused for stays as it is. */
void outbox_cache_atoms(struct outbox_batch *batch, struct atoms_out *atoms, uint8_t *scratch);

/* n bytes of a batch have been written. True: that was all, call outbox_finish. */
bool outbox_wrote(struct outbox_batch *batch, size_t n);

/* Ends a batch, written or not, and makes room for what it had. */
void outbox_finish(struct outbox *o, struct outbox_batch *batch);

/* From now on, before anything is put in, what is written is kept until it has arrived. Bytes of outbox_put_raw are
 * not, nor do they count. */
void outbox_keep(struct outbox *o);

/* The peer has taken so many bytes of packets since the link began. */
void outbox_arrived(struct outbox *o, uint64_t bytes);

/* There is a new connection, on which the peer goes on behind so many bytes: what follows them is written (again).
 * After outbox_finish. False: it cannot have got so many, or has said that it had more. */
bool outbox_rewind(struct outbox *o, uint64_t bytes);

/* Whether nothing waits; what is in a batch does not count. */
static inline bool outbox_is_empty(const struct outbox *o)
{
    return o->again.first == NULL && o->ready.first == NULL && o->cutting.first == NULL && o->uncut.first == NULL;
}

/* Whether a message with a body of so many bytes would find room. */
bool outbox_has_room(const struct outbox *o, size_t body_bytes);

#endif

/* Outbox: the send queue of a link to another node. It multiplexes all senders onto one connection.
 *
 * A small message (one packet, up to 64 KiB) is framed and appended to a chunk immediately, so many of them need only a
 * few segments and one writev. A large message stays in place and adds one fragment per batch, so it blocks nothing. At
 * most OUTBOX_ACTIVE_MAX large messages are in flight, round-robin, because the receiver limits unfinished ones.
 * Further senders take turns with those, a message at a time.
 *
 * Order: each sender's messages stay in order. They wait behind its own large message, and a large message starts only
 * after all packets that were ready before it. Other senders overtake it, except with a *fence*: a small message that
 * follows everything enqueued earlier. Later messages may overtake a fence.
 *
 * *Urgent* messages have their own queue, and overtake all others, even those of their sender. A large one is in flight
 * beside the OUTBOX_ACTIVE_MAX others, leaves them one batch in OUTBOX_URGENT_TURNS, and takes none of their room.
 *
 * Limits: small and large messages have separate limits, so that a large one cannot shut out the small ones. A limit
 * applies to the bytes already queued, so one more message always fits unless the queue is full. Higher ranks
 * (send_rank.h) may exceed the limits, but do not overtake:
 *
 *      rank            small messages                                      large messages
 *      SEND_ONE_WAY    the limit                                           the limit
 *      SEND_OF_HANDLER twice the limit                                     1.25 times the limit
 *      SEND_ACCEPTED   OUTBOX_ACCEPTED_FACTOR times the limit              1.5 times the limit
 *      SEND_OF_STEP    none                                                none
 *      SEND_CALL       the limit again, behind the messages of those four  twice the limit
 *
 * If the peer has an atom cache (atoms_out.h), a batch is encoded again between filling and writing, when the wire
 * order is known. On a resumable link, written data is retained until the peer acknowledges it (outbox_sent.c).
 *
 * No I/O and no locks: the owner serializes access. A filled batch can be encoded and written without the owner's lock,
 * because senders no longer touch its data. */
#ifndef NET_DISTRIBUTION_OUTBOX_H
#define NET_DISTRIBUTION_OUTBOX_H

#include "base/util/defs/send_rank.h"
#include "net/distribution/codec/atoms_out.h"
#include "net/distribution/codec/frame.h"

#define OUTBOX_BYTES (4u << 20)        /* the default of outbox_limits.bytes */
#define OUTBOX_LARGE_BYTES (64u << 20) /* the default of outbox_limits.large_bytes */
#define OUTBOX_ACCEPTED_FACTOR 8u      /* SEND_ACCEPTED may queue this many times the limit: 3 s at 100 Mbit/s */
#define OUTBOX_ENVELOPE_BYTES 4096u    /* the most that a control tuple and tags add to a payload */
#define OUTBOX_ACTIVE_MAX 8u           /* the most large messages in flight: half of what a receiver allows */
#define OUTBOX_URGENT_TURNS 8u /* while a large urgent message is sent, other messages get one batch in this many */
#define OUTBOX_SEGMENTS 32u    /* the most segments in one batch */
#define OUTBOX_IN_FLIGHT_BYTES (1u << 20) /* unacknowledged bytes beyond this count towards the queue's limit */
#define OUTBOX_BATCH_BYTES 262144u        /* the bytes of small messages that fill a batch; one chunk may exceed it */

struct outbox_limits {
    size_t bytes;       /* the limit on queued small messages; 0: OUTBOX_BYTES */
    size_t large_bytes; /* the limit on queued large messages; 0: OUTBOX_LARGE_BYTES */
    size_t max_message; /* the limit on a message's size, except for SEND_FORCED; 0: FRAME_MAX_MESSAGE */
};

struct outbox_item; /* a chunk of small packets, or one large message (outbox_item.h) */

struct outbox_list {
    struct outbox_item *first;
    struct outbox_item **tail;
};

/* An upper bound, `bytes`, on the written message bytes that TCP has not acknowledged. All lie before offset `end`. */
struct outbox_span {
    uint64_t bytes, end;
};

/* Counts *owed* bytes: those of messages that have left the queues, but that the peer's TCP has not acknowledged. */
struct outbox_owed {
    size_t batch;
    bool batch_marked;
    bool queues_one_way; /* a message that is not `awaited` may be in the queues or the batch */
    /* Three bounds on the written bytes: for all messages, for the marked ones, and for those that are not `awaited`.
     * The last span ends behind all such messages that have been written. */
    struct outbox_span written, marked, one_way;
};

struct outbox {
    struct outbox_limits limits;
    struct outbox_list ready;        /* chunks of small messages that may be written now */
    struct outbox_list active;       /* large messages in flight, in round-robin order */
    struct outbox_list queued;       /* large messages that wait to become active */
    struct outbox_list fences;       /* small messages that must follow all earlier large ones, and wait for them */
    struct outbox_list urgent;       /* urgent chunks and large messages, which overtake all others */
    struct outbox_item *last_urgent; /* the last large message in `urgent`, or NULL */
    size_t urgent_bytes;             /* the total size of the large messages in `urgent` */
    uint32_t urgent_turn;
    uint32_t active_count, large_count;
    uint64_t enqueued, dequeued; /* the total bytes that have entered `ready`, and that have left it */
    uint64_t accepted_end; /* the position in `ready` (as for `dequeued`) of the last one-way message over the limit */
    size_t bytes, large_bytes;    /* the queued bytes of small and of large messages, including the current batch */
    uint64_t sequence;            /* the sequence number of the last message enqueued */
    struct outbox_item *finished; /* large messages whose last fragment is in the batch */
    struct outbox_owed owed;

    bool plain;                /* the peer does not support fragments; set before the first message */
    bool retains;              /* written data is retained until acknowledged */
    struct outbox_list sent;   /* the chunks and fragments that await an acknowledgement, in wire order */
    struct outbox_list resend; /* the unacknowledged items that must be written again, on a new connection */
    size_t sent_bytes;         /* the total size of the chunks in `sent` and `resend` */
    uint64_t sent_from;        /* the stream offset of the first item that is kept for resending */
    uint64_t acked;            /* the stream offset that the peer has acknowledged */
};

struct outbox_message {
    mesh_bytes control;  /* the control tuple from control_put, or the head of a compact frame */
    mesh_bytes message;  /* the term that follows the control tuple; may be empty */
    struct block *block; /* the block that contains `message`; if it is NULL, a large message is copied */
    uint64_t sender;     /* messages with the same sender stay in order; any number, including 0 */
    uint8_t rank;        /* an enum send_rank, which says how full the queue may be for this message */
    bool fence;          /* the message overtakes no earlier message of any sender; it must be small */
    bool urgent;         /* the message overtakes all others; all urgent messages must have the same sender */
    bool housekeeping;   /* the link's end makes the message obsolete, so it never counts as lost */
    /* The receiver awaits the message, so a failure of the link tells it that the message is missing. The flag is
     * ignored for a large message. */
    bool awaited;
    uint32_t modulus; /* a fence waits only for senders with the same (uint32_t)sender % modulus; 0: for all */
};

/* The next bytes to write: segments at..count-1, of which the first may be partly written. All zero means empty. */
struct outbox_batch {
    mesh_bytes segments[OUTBOX_SEGMENTS];
    uint32_t at, count;
    /* The chunks that the first segments point into; with o->retains, also a fragment's record. */
    struct outbox_list chunks;
    size_t chunk_bytes;
    struct frame_packet packet; /* the batch's fragment of a large message, which fills the last segments */
    struct outbox_item *large;  /* the fragment's message, or NULL */
    uint32_t fragment_at;       /* the index of the fragment's first segment */
    uint8_t *encoded;           /* the fragment's payload with cached atoms, or NULL */
};

#define OUTBOX_SCRATCH_BYTES (FRAME_PIECE_BYTES + 16u)

/* Initializes an empty outbox. limits may be NULL for the defaults. */
void outbox_init(struct outbox *o, const struct outbox_limits *limits);

/* Frees all items. Call outbox_finish on any batch first. */
void outbox_fini(struct outbox *o);

/* Enqueues a message. *m is not retained, but its block is referenced as long as needed. Errors change nothing:
 * MESH_EBUSY (the queue is full), MESH_ETOOBIG (over max_message), MESH_ENOMEM. */
int outbox_put(struct outbox *o, const struct outbox_message *m);

/* Enqueues a compact frame of len bytes if it fits into the last chunk, which is the common case. Returns where the
 * caller must write it, or NULL. */
uint8_t *outbox_reserve_frame(struct outbox *o, size_t len);

/* Small messages collected outside the outbox and enqueued together. All zero means empty. They keep their order, but
 * messages enqueued directly in the meantime overtake them. */
struct outbox_pack {
    struct outbox_item *chunk;
};

/* Adds a message to the pack. Returns false if the message is too large for a pack, or the pack is full. */
bool outbox_pack_add(struct outbox_pack *pack, const struct outbox_message *m);

/* Like outbox_reserve_frame, for a pack. It fails if the pack is empty. */
uint8_t *outbox_pack_reserve(struct outbox_pack *pack, size_t len);

/* Whether a pack may be enqueued now: there is room, and no large message is pending that it could overtake. */
bool outbox_takes_packs(const struct outbox *o);

/* Enqueues the pack's messages regardless of the limits, and empties it. */
void outbox_put_pack(struct outbox *o, struct outbox_pack *pack);

void outbox_pack_fini(struct outbox_pack *pack);

/* Enqueues framed packets or handshake bytes unchanged, ahead of everything and regardless of the limits. */
void outbox_put_raw(struct outbox *o, mesh_bytes bytes);

/* Fills an empty batch. Returns false if there is nothing to write. */
bool outbox_fill(struct outbox *o, struct outbox_batch *batch);

/* Fills an empty batch with the first bytes of a new connection, which must stay valid until the batch is finished. */
static inline void outbox_begin(struct outbox_batch *batch, mesh_bytes bytes)
{
    batch->segments[0] = bytes;
    batch->at = 0;
    batch->count = 1;
}

/* Encodes a newly filled batch with cached atoms; batches must be encoded in wire order. scratch has
 * OUTBOX_SCRATCH_BYTES. If memory runs out, the affected parts stay unchanged. */
void outbox_cache_atoms(struct outbox_batch *batch, struct atoms_out *atoms, uint8_t *scratch);

/* Advances the batch by n written bytes. Returns true if it is complete; then call outbox_finish. */
bool outbox_advance(struct outbox_batch *batch, size_t n);

/* Ends a batch, written or not, and frees its room in the queue. */
void outbox_finish(struct outbox *o, struct outbox_batch *batch);

/* Retains written data until it is acknowledged. Call before the first message. Bytes from outbox_put_raw are neither
 * retained nor counted in stream offsets. */
void outbox_retain(struct outbox *o);

/* Records that the peer has received this many bytes of packets since the link began. */
void outbox_acknowledge(struct outbox *o, uint64_t bytes);

/* Resends from stream offset `bytes` on a new connection. Call after outbox_finish. Returns false if the offset is
 * beyond the written data, or below an earlier acknowledgement. */
bool outbox_rewind(struct outbox *o, uint64_t bytes);

/* Returns the bytes of marked messages that the peer's host has not acknowledged. With `mark`, it first marks all
 * messages so far. A message that shares a chunk or the socket's queue with a marked one may count too. */
uint64_t outbox_count_owed(struct outbox *o, bool mark);

/* Returns whether all owed bytes are known to belong to `awaited` messages. */
bool outbox_owes_only_awaited(const struct outbox *o);

/* outbox_note_written records that a batch of messages has been written up to this offset of the connection.
 * outbox_note_taken records that TCP has acknowledged all bytes before an offset. Offsets restart at outbox_rewind. */
void outbox_note_written(struct outbox *o, uint64_t offset);
void outbox_note_taken(struct outbox *o, uint64_t offset);

/* Returns whether the limits allow a message of this rank, which the caller may then enqueue as SEND_FORCED. bytes need
 * not include the control tuple. One-way messages admitted beyond the limit do not reduce the room for later calls. */
bool outbox_admit(struct outbox *o, size_t bytes, enum send_rank rank);

#endif

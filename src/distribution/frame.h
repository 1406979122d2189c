/* Packets, as they follow the handshake: erl_dist_protocol(3), "Protocol between Connected Nodes", and erl_ext_dist(3),
 * "Distribution Header". All numbers big-endian.
 *
 *   u32 0                                                         a tick: the peer lives
 *   u32 n, 131, 68, 0, body                                       a whole message
 *   u32 n, 131, 69, u64 sequence, u64 count, 0, first piece       the first of count fragments
 *   u32 n, 131, 70, u64 sequence, u64 count, piece                the next, count one less each time, down to 1
 *
 * from and to a node without fragments, such as a program with OTP's library ei (flags.h), all messages being whole:
 *
 *   u32 n, 112, 131, control term, 131, message term              or without the last two
 *
 * and between C nodes whose links outlive their connections (flags.h):
 *
 *   u32 9, 1, u64 bytes                                           the sender has taken so many bytes of packets
 *   u32 1, 2                                                      the sender has ended the link
 *
 * The body is a control term and perhaps a message term, both without 131. A body of more than FRAME_PIECE_BYTES is cut
 * into pieces of that size, without regard to terms. Fragments of different sequences, whole messages and ticks may
 * stand between each other, so nothing waits for a large message to end.
 *
 * The 0 before a body is its number of atom cache references. Another one, and the references behind it, come only
 * where the cache has been negotiated (flags.h); the reader then gives bodies with the texts of their atoms
 * (atoms_in.h).
 *
 * The reader keeps what is incomplete. Its memory grows with the bytes that have come, never with a length that is only
 * announced. A message that is larger than may be, or has no room beside others, is skipped alone: the reader gives
 * what it began with, so that whoever waits for it can be told. No I/O, no clock; one thread uses a reader or a writer
 * at a time. */
#ifndef DISTRIBUTION_FRAME_H
#define DISTRIBUTION_FRAME_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>

#include "distribution/atoms_in.h"
#include "distribution/refusal.h"
#include "term/block.h"

#define FRAME_PIECE_BYTES 65536u
#define FRAME_MAX_MESSAGE (16u << 20) /* default of frame_limits.max_message */
#define FRAME_MAX_UNFINISHED 1024u    /* default of frame_limits.unfinished: processes that send at the same time */
#define FRAME_UNFINISHED_MESSAGES 16u /* default of frame_limits.unfinished_bytes, in messages of max_message */
#define FRAME_OVERHEAD_BYTES 19u      /* the longest header, without the u32 and references */
#define FRAME_WHOLE_BYTES 7u          /* before the body of a message that is not cut, without references */
#define FRAME_TAKEN_BYTES 13u         /* of the packet that says how much was taken */
#define FRAME_STUMP_BYTES 4096u       /* that are kept of a message that is skipped: more than a control term has */

/* What a peer may cost. Fields that are 0 stand for the defaults. */
struct frame_limits {
    size_t max_message;      /* of a body, in bytes, with the texts of its atoms; at most 1 GiB */
    uint32_t unfinished;     /* messages of which some fragments are still to come */
    size_t unfinished_bytes; /* all of them together, with the texts that their headers refer to */
};

/* ---- reading ----------------------------------------------------------------------------------------------------- */

enum frame_event {
    FRAME_MORE, /* bytes are needed */
    FRAME_TICK,
    FRAME_MESSAGE,
    FRAME_SKIPPED, /* a message was too large, for the reason in *why; out->body is what it began with */
    FRAME_TAKEN,   /* the peer has taken out->taken bytes */
    FRAME_END,     /* the peer has ended the link */
    FRAME_REFUSED, /* close the connection; the reason is in *why */
};

/* The body of a message, in which 131 may stand before the message term: a view, valid until the next call for this
 * reader, and only as long as the bytes that were fed unless block is set. Then the body is in that block, and
 * block_hold makes it last. */
struct frame {
    mesh_bytes body;
    struct block *block; /* or NULL */
    uint64_t taken;      /* of FRAME_TAKEN only */
    size_t size;         /* of FRAME_SKIPPED only: bytes of the whole body, as it came */
};

struct frame_unfinished; /* a message of which fragments are still to come: frame.c */

struct frame_reader {
    struct frame_limits limits;
    uint8_t length[4]; /* of the packet that has begun */
    uint8_t length_len;
    size_t packet_len;
    size_t filled;           /* bytes of the packet that have come: in `packet`, as far as they are kept */
    size_t dropped;          /* bytes of the packet that is being taken which were not kept */
    struct block *packet;    /* one that has come in part; NULL until there is one */
    struct block *delivered; /* what the last frame was in; released by the next call */
    struct frame_unfinished *unfinished;
    uint32_t unfinished_count;
    size_t unfinished_cap;
    size_t unfinished_bytes;
    struct atoms_in *atoms; /* NULL: the cache is not negotiated */
    struct spares *spares;  /* where large blocks come from and go to, set by the owner of the reader; or NULL */
    enum refusal refused;   /* once refused, always refused */
    enum refusal skipped;   /* why the last message was skipped */
    bool plain;             /* the peer has no fragments: set likewise */
    bool lasts;             /* the link outlives its connections: set by the owner before anything is read */
    uint64_t taken;         /* bytes of the packets that were read as a whole, but for ticks and those two */
};

/* limits may be NULL: the defaults. Nothing is allocated. */
void frame_reader_init(struct frame_reader *reader, const struct frame_limits *limits);

/* The atom cache is negotiated: for a reader that has read nothing yet. False when memory is refused. */
bool frame_reader_take_atoms(struct frame_reader *reader);

/* Frees what is incomplete, and the atoms. */
void frame_reader_fini(struct frame_reader *reader);

/* The connection is another one: forgets the packet that has begun, which comes again from its start. */
void frame_reader_rewind(struct frame_reader *reader);

/* Takes the next packet from *in and says what it is; FRAME_MORE leaves *in empty. *out is set by FRAME_MESSAGE,
 * FRAME_SKIPPED and FRAME_TAKEN, *why by FRAME_REFUSED and FRAME_SKIPPED. Fragments that complete nothing are taken on
 * the way. A body within *in is not copied, unless its header has atoms. */
enum frame_event frame_read(struct frame_reader *reader, mesh_bytes *in, struct frame *out, enum refusal *why);

/* ---- writing ----------------------------------------------------------------------------------------------------- */

#define FRAME_TICK_BYTES "\0\0\0\0"  /* what is sent as a tick, without the NUL that C adds */
#define FRAME_END_BYTES "\0\0\0\1\2" /* likewise when a link ends */

void frame_put_taken(uint8_t to[FRAME_TAKEN_BYTES], uint64_t taken);

/* The packet of a message that is not cut into fragments. It has FRAME_WHOLE_BYTES more than its two parts. */
void frame_put_whole(uint8_t *to, mesh_bytes control, mesh_bytes message);

/* A message for a node without fragments: how long its packet is, and the packet. */
size_t frame_plain_bytes(mesh_bytes control, mesh_bytes message);
void frame_put_plain(uint8_t *to, mesh_bytes control, mesh_bytes message);

/* A message on its way out, one packet at a time: whoever writes may send other packets between two of them. control
 * and message are views, which have to last until the last packet has been written. */
struct frame_writer {
    mesh_bytes control;
    mesh_bytes message;
    uint64_t sequence;
    uint64_t left; /* packets to come */
    size_t at;     /* bytes of control and message that are out */
    bool cut;      /* into fragments */
};

/* One packet, as three stretches of bytes for writev: the header (in this struct), and what it takes of control and
 * message, either of which may be empty. */
struct frame_packet {
    uint8_t header[4 + FRAME_OVERHEAD_BYTES];
    size_t header_len;
    mesh_bytes control;
    mesh_bytes message;
};

/* Starts a message; message may be empty. sequence tells it from the others that are being sent on the connection: a
 * counter. MESH_ETOOBIG beyond what a packet of the receiver can announce (1 GiB). */
int frame_writer_init(struct frame_writer *writer, mesh_bytes control, mesh_bytes message, uint64_t sequence);

/* The next packet. False when all have been given. */
bool frame_writer_next(struct frame_writer *writer, struct frame_packet *packet);

#endif

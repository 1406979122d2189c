/* Packet framing after the handshake: erl_dist_protocol(3), "Protocol between Connected Nodes", and erl_ext_dist(3),
 * "Distribution Header". All numbers are big-endian.
 *
 *    u32 0                                                         tick (keep-alive)
 *    u32 n, 131, 68, 0, body                                       unfragmented message
 *    u32 n, 131, 69, u64 sequence, u64 count, 0, first piece       first of count fragments
 *    u32 n, 131, 70, u64 sequence, u64 count, piece                next fragment; count decreases to 1
 *
 * With a node that lacks fragments, such as a program built on OTP's ei library (flags.h):
 *
 *    u32 n, 112, 131, control term, 131, message term              the last two are optional
 *
 * On a resumable link between C nodes (DIST_RESUME):
 *
 *    u32 11, 1, u64 bytes, u16 port                                acknowledges this many bytes
 *    u32 2, 2, u8 cause                                            the sender has ended the link
 *
 * `port` is the TCP port of the connection's dialling end, as the sender sees it. The two nodes see different ports if
 * a proxy is between them. A missing port or cause reads as 0, so that a node of any release gets as far as its hello,
 * which decides whether it is refused.
 *
 * A body is a control term and an optional message term, both without the version byte 131. A body longer than
 * FRAME_PIECE_BYTES is split into pieces of that size, regardless of term boundaries. Fragments of different messages
 * interleave with other packets, so a large message blocks nothing.
 *
 * The 0 before a body is the number of atom cache references. It can be nonzero only if the cache was negotiated
 * (flags.h); the reader then expands the references (atoms_in.h).
 *
 * The reader buffers incomplete data. Its memory grows with the bytes received, never with an announced length. A
 * message over a limit is skipped without closing the connection, and its prefix is returned so that a waiting caller
 * can be notified. No I/O and no clock; not thread-safe. */
#ifndef NET_DISTRIBUTION_CODEC_FRAME_H
#define NET_DISTRIBUTION_CODEC_FRAME_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>

#include "net/distribution/codec/atoms_in.h"
#include "net/distribution/codec/refusal.h"

#define FRAME_PIECE_BYTES 65536u
#define FRAME_MAX_MESSAGE (16u << 20) /* the default of frame_limits.max_message */
#define FRAME_MAX_UNFINISHED 1024u    /* the default of frame_limits.unfinished */
#define FRAME_UNFINISHED_MESSAGES 16u /* frame_limits.unfinished_bytes defaults to this many times max_message */
#define FRAME_OVERHEAD_BYTES 19u      /* the longest header, without the length field and atom references */
#define FRAME_WHOLE_BYTES 7u          /* the framing of an unfragmented message without atom references */
#define FRAME_ACK_BYTES 15u           /* the size of an acknowledgement packet */
#define FRAME_PREFIX_BYTES 8192u      /* how much of a skipped message is kept: enough for a control term and an id */

/* Limits on the memory used for one peer. 0 selects the default. */
struct frame_limits {
    size_t max_message;      /* the most bytes in a message, with its atoms expanded; at most 1 GiB */
    uint32_t unfinished;     /* the most messages that may be partly received at once */
    size_t unfinished_bytes; /* the most bytes in all partly received messages, including their cached atoms */
};

/* ---- reading ----------------------------------------------------------------------------------------------------- */

enum frame_event {
    FRAME_MORE, /* more input is needed */
    FRAME_TICK,
    FRAME_MESSAGE,
    FRAME_SKIPPED, /* a message exceeded the limit in *why; out->body is its prefix */
    FRAME_ACK,     /* the peer has acknowledged out->received bytes */
    FRAME_END,     /* the peer has ended the link; out->cause says why */
    FRAME_REFUSED, /* close the connection; the reason is in *why */
};

/* Why the peer has ended a link. The values are those on the wire. */
enum frame_cause {
    FRAME_UNSTATED, /* the peer has stated no cause, or its cause is unknown here */
    FRAME_LOST,     /* the peer has had a timeout or an error */
    FRAME_INTENDED, /* the peer was asked to disconnect, or is stopping */
};

/* A message body, which may have the version byte 131 before its second term. The view is valid until the next call on
 * the reader. If block is set, it contains the body, and block_hold keeps that alive; otherwise the body points into
 * the input. */
struct frame {
    mesh_bytes body;
    struct block *block;    /* the block that contains the body, or NULL */
    uint64_t received;      /* for FRAME_ACK, the bytes that the peer has received */
    uint16_t port;          /* for FRAME_ACK, the TCP port of the dialling end as the peer sees it; 0: not stated */
    size_t size;            /* for FRAME_SKIPPED, the body's size on the wire, or an estimate of it */
    enum frame_cause cause; /* for FRAME_END, why the peer has ended the link */
};

struct frame_unfinished; /* a partially received fragmented message */

struct frame_reader {
    struct frame_limits limits;
    uint8_t length[4]; /* the length field of the current packet */
    uint8_t length_len;
    size_t packet_len;
    size_t filled;           /* the bytes of the current packet that have arrived, whether stored or not */
    size_t dropped;          /* the bytes that were discarded from the end of the packet being parsed */
    struct block *packet;    /* the buffer for a partial packet, or NULL */
    struct block *delivered; /* the block of the last frame, which the next read releases */
    struct frame_unfinished *unfinished;
    uint32_t unfinished_count;
    size_t unfinished_cap;
    size_t unfinished_bytes;
    uint64_t untracked;     /* the fragmented messages that are being discarded because of limits.unfinished */
    struct atoms_in *atoms; /* the cache of received atoms; NULL if it was not negotiated */
    enum refusal refused;   /* why the input was refused; once it is set, every read fails */
    enum refusal skipped;   /* why the last message was skipped */
    bool plain;             /* the peer does not support fragments; set before the first read */
    bool resumable;         /* the link is resumable; set by the owner before the first read */
    uint64_t received;      /* the bytes of all complete packets, except tick, ack and end packets */
};

/* Initializes a reader without allocating. limits may be NULL for the defaults. */
void frame_reader_init(struct frame_reader *reader, const struct frame_limits *limits);

/* Enables the atom cache, before the first read. Returns false if out of memory. */
bool frame_reader_enable_atoms(struct frame_reader *reader);

void frame_reader_fini(struct frame_reader *reader);

/* Discards the partial packet after a reconnection; the peer sends it again from its start. */
void frame_reader_rewind(struct frame_reader *reader);

/* Consumes input up to the next event; FRAME_MORE leaves *in empty. Sets *out for FRAME_MESSAGE, FRAME_SKIPPED and
 * FRAME_ACK, and *why for FRAME_REFUSED and FRAME_SKIPPED. Non-final fragments cause no event. A body that lies
 * entirely within *in is not copied, unless it uses cached atoms. */
enum frame_event frame_read(struct frame_reader *reader, mesh_bytes *in, struct frame *out, enum refusal *why);

/* Whether the reader is between two packets, and supports fragments. The reader is still idle after
 * frame_read_whole. */
bool frame_reader_is_idle(const struct frame_reader *reader);

/* The fast path of frame_read, for an idle reader. It reads a complete and unfragmented message without cached atoms,
 * whose first byte is below `first_end`. For any other input it returns false, and consumes nothing. */
bool frame_read_whole(struct frame_reader *reader, mesh_bytes *in, unsigned first_end, mesh_bytes *body);

/* ---- writing ----------------------------------------------------------------------------------------------------- */

#define FRAME_TICK_BYTES "\0\0\0\0" /* a keep-alive packet, sent without the literal's terminating NUL */

/* Returns the end packet, in static memory. */
mesh_bytes frame_end_packet(bool intended);

void frame_put_ack(uint8_t to[FRAME_ACK_BYTES], uint64_t received, uint16_t port);

/* Encodes an unfragmented packet, which is FRAME_WHOLE_BYTES longer than control and message together. */
void frame_put_whole(uint8_t *to, mesh_bytes control, mesh_bytes message);

/* Encodes the header of an unfragmented packet, and returns where its body of len bytes must be written. */
uint8_t *frame_put_whole_header(uint8_t *to, size_t len);

/* For a peer that does not support fragments: frame_plain_bytes returns a packet's size, and frame_put_plain encodes
 * the packet. */
size_t frame_plain_bytes(mesh_bytes control, mesh_bytes message);
void frame_put_plain(uint8_t *to, mesh_bytes control, mesh_bytes message);

/* Iterator over the packets of an outgoing message; the caller may send other packets in between. control and message
 * are views, and must stay valid until the last packet is written. */
struct frame_writer {
    mesh_bytes control;
    mesh_bytes message;
    uint64_t sequence;
    uint64_t left; /* the packets that remain to be produced */
    size_t at;     /* the bytes of control and message that are already in packets */
    bool fragmented;
};

/* One packet as three segments for writev: the header, and parts of control and message, which may be empty. */
struct frame_packet {
    uint8_t header[4 + FRAME_OVERHEAD_BYTES];
    size_t header_len;
    mesh_bytes control;
    mesh_bytes message;
};

/* Starts splitting a message into packets. message may be empty, and sequence must be unique among the connection's
 * messages in flight. Returns MESH_ETOOBIG above 1 GiB, the most that a receiver accepts. */
int frame_writer_init(struct frame_writer *writer, mesh_bytes control, mesh_bytes message, uint64_t sequence);

/* Produces the next packet; returns false if none remains. */
bool frame_writer_next(struct frame_writer *writer, struct frame_packet *packet);

#endif

/* The Erlang distribution handshake, version 6, both roles: erl_dist_protocol(3), "Distribution Handshake". Each
 * message has a u16 length prefix, and all numbers are big-endian:
 *
 *    A dials                                          B accepts
 *    'N' u64 flags, u32 creation, u16 n, name    →
 *                                                ←    's' status: ok, ok_simultaneous, nok, alive, not_allowed, or
 *                                                     's' "named:" u16 n, name, u32 creation
 *    's' true or false, after alive only         →
 *                                                ←    'N' u64 flags, u32 challenge, u32 creation, u16 n, name
 *    'r' u32 challenge, 16 digest                →
 *                                                ←    'a' 16 digest
 *
 * A digest is the MD5 of the cookie and the other side's challenge in decimal, so both prove that they have the cookie.
 * Later traffic is not authenticated: without TLS, the network must be trusted. Inside TLS (tls_io.h) the only
 * difference is that the lengths are u32.
 *
 * A proves first, and B closes the connection without a word if the digest is wrong. While the cookie is being changed,
 * B accepts a digest of either cookie and answers with the same one. A can offer only one per connection.
 *
 * B rejects an A that should use TLS with not_allowed, and then the status "tls" for a certificate or "key" for the
 * cookie key. The message 'm' u8 serving_state follows. It also follows a TLS alert that answers A's hello.
 *
 * A node whose name is in use gets not_allowed, the status "in_use" and that message.
 *
 * Names are UTF-8 between C nodes and Latin-1 with a BEAM. The dialler cannot know which it has reached, and always
 * sends UTF-8. A node without a name (`erl -sname undefined`) sets NAME_ME, sends only its host, and is assigned a
 * random name by "named:". C nodes never request one.
 *
 * The state machine has no I/O, clock or allocation, and is not thread-safe. Decisions that depend on other connections
 * are left to the caller (peers.h): which status to send, and when the connection may come up. */
#ifndef NET_DISTRIBUTION_CODEC_HANDSHAKE_H
#define NET_DISTRIBUTION_CODEC_HANDSHAKE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>

#include "net/distribution/codec/names.h"
#include "net/distribution/codec/refusal.h"

#define HANDSHAKE_TIMEOUT_MS 7000        /* the timeout of the whole handshake; a BEAM allows this per step */
#define HANDSHAKE_MESSAGE_MAX_BYTES 1024 /* the limit on a received message, without its length field */
#define HANDSHAKE_OUTPUT_MAX_BYTES 640
#define HANDSHAKE_DIGEST_BYTES 16

#define HANDSHAKE_SERVING_STATE_BYTES 4

/* The values by which the first two bytes of a TLS record are recognized. */
enum { HANDSHAKE_TLS_ALERT = 21, HANDSHAKE_TLS_HELLO = 22, HANDSHAKE_TLS_VERSION = 3 };

/* A node's *serving state*: whether it serves requests and has ever had peers. A node states it before authentication.
 * When it refuses a peer, that peer can thus tell which of them is misconfigured (node/transport/admission.c). */
enum serving_state {
    HANDSHAKE_UNSTATED,    /* the node has stated no serving state; a BEAM node never states one */
    HANDSHAKE_NEWCOMER,    /* the node is starting, or has never had a peer */
    HANDSHAKE_OUTCAST,     /* the node does not serve, because its own peers refuse it */
    HANDSHAKE_ESTABLISHED, /* the node serves, and has had peers */
};

enum handshake_transport {
    HANDSHAKE_PLAIN,     /* no TLS; a listener rejects the peer if config.tls_flags show that both can do better */
    HANDSHAKE_TLS,       /* the handshake runs inside TLS */
    HANDSHAKE_NOT_PLAIN, /* no TLS, but this node requires TLS and rejects the peer's first message */
};

/* A node's settings for handshakes. They must outlive every handshake that uses them. */
struct handshake_config {
    mesh_bytes name; /* this node's alive@host; must satisfy names_valid_node */
    mesh_bytes cookie;
    mesh_bytes old_cookie; /* a second cookie that is accepted too; empty if there is none */
    uint64_t flags;        /* the distribution flags that this node offers */
    uint32_t creation;     /* identifies this incarnation of the node; never 0 */

    /* Whether this node has issued this challenge in any handshake, even this one, and still awaits the answer.
     * Answering such a challenge would allow a reflection attack. */
    bool (*outstanding)(void *context, uint32_t challenge);
    void *context;

    enum handshake_transport transport;
    uint64_t tls_flags; /* without TLS: this node's DIST_HAS_TLS, DIST_HAS_KEY and DIST_IS_REMOTE */
    enum serving_state serving_state;
    bool is_joining; /* this node sets DIST_IS_JOINING in its flags */
};

enum handshake_status {
    HANDSHAKE_OK,
    HANDSHAKE_OK_SIMULTANEOUS, /* this node abandons its own attempt in favour of the peer's */
    HANDSHAKE_NOK,             /* this node's own attempt takes precedence */
    HANDSHAKE_ALIVE,           /* a connection is already up; the peer must confirm the new one */
    HANDSHAKE_NOT_ALLOWED,
    HANDSHAKE_NAME_IN_USE, /* not_allowed, with the reason that another running node has the peer's name */
};

enum handshake_event {
    HANDSHAKE_MORE,          /* more input is needed */
    HANDSHAKE_NAMED,         /* the dialling peer has sent its name; call handshake_answer */
    HANDSHAKE_MUST_CONFIRM,  /* the dialled peer already has a connection; call handshake_confirm */
    HANDSHAKE_AUTHENTICATED, /* the cookie matches: end any old connection, then call handshake_finish */
    HANDSHAKE_DONE,          /* all further input is packets (frame.h) */
    HANDSHAKE_FAILED,        /* write any output, then close; the reason is h->why */
};

enum handshake_state {
    HANDSHAKE_AWAITS_NAME,
    HANDSHAKE_AWAITS_ANSWER, /* waits for the caller's handshake_answer */
    HANDSHAKE_AWAITS_CONFIRMATION,
    HANDSHAKE_AWAITS_REPLY,
    HANDSHAKE_AWAITS_STATUS,
    HANDSHAKE_AWAITS_DECISION, /* waits for the caller's handshake_confirm */
    HANDSHAKE_AWAITS_CHALLENGE,
    HANDSHAKE_AWAITS_ACK,
    HANDSHAKE_AWAITS_FINISH, /* waits for the caller's handshake_finish */
    HANDSHAKE_ENDED,
    HANDSHAKE_BROKEN,
};

struct handshake {
    const struct handshake_config *config;
    enum handshake_state state;
    enum refusal why; /* the reason for HANDSHAKE_FAILED */
    bool dialling;
    bool assigns_name;            /* the dialling peer has asked this node to assign it a name */
    bool any_name;                /* a dial accepts a peer with any name; set it after handshake_dial */
    bool old_cookie;              /* the digests use the old cookie; when dialling, set it after handshake_dial */
    uint32_t old_cookie_creation; /* a dial uses the old cookie only with this incarnation of the peer; 0: any */
    uint32_t challenge;           /* the challenge that this side has issued */
    uint64_t deadline_ms;

    /* The peer's name is valid after dialling or HANDSHAKE_NAMED; the other fields after HANDSHAKE_AUTHENTICATED. After
     * REFUSAL_OTHER_NAME, `peer` and peer_creation describe the node that answered instead of the dialled one. */
    char peer[NAME_MAX_BYTES + 1]; /* the peer's name, terminated by NUL */
    uint64_t peer_flags;           /* the flags as the peer sent them */
    uint64_t flags;                /* the negotiated flags */
    uint32_t peer_creation;
    enum serving_state peer_serving_state; /* whether the peer says that it serves; also set after a refusal */

    uint8_t ack[HANDSHAKE_DIGEST_BYTES]; /* the digest with which the accepting side answers the challenge */
    size_t in_len;
    size_t out_len;
    uint8_t in[4 + HANDSHAKE_MESSAGE_MAX_BYTES];
    uint8_t out[HANDSHAKE_OUTPUT_MAX_BYTES];
};

/* Start a handshake on an accepted connection, or on one dialled to `peer`. challenge must come from the system's
 * random source, and the caller treats it as outstanding until the handshake ends. Dialling produces output at once, or
 * returns HANDSHAKE_FAILED without output if the name is invalid. */
void handshake_accept(struct handshake *h, const struct handshake_config *config, uint32_t challenge, uint64_t now_ms);
enum handshake_event handshake_dial(struct handshake *h, const struct handshake_config *config, mesh_bytes peer,
                                    uint32_t challenge, uint64_t now_ms);

/* Consumes up to one message from *in. Call it again while input remains and it returns HANDSHAKE_MORE. An event that
 * the caller has not answered is repeated, and consumes nothing. After HANDSHAKE_DONE, the rest of *in is packets. */
enum handshake_event handshake_feed(struct handshake *h, mesh_bytes *in, uint64_t now_ms);

/* Answers HANDSHAKE_NAMED. Returns HANDSHAKE_MORE, or HANDSHAKE_FAILED if the status rejects the peer. */
enum handshake_event handshake_answer(struct handshake *h, enum handshake_status status);

/* Answers HANDSHAKE_MUST_CONFIRM with whether the attempt is still current. Returns HANDSHAKE_MORE or _FAILED. */
enum handshake_event handshake_confirm(struct handshake *h, bool current);

/* Answers HANDSHAKE_AUTHENTICATED: the connection may come up. Returns HANDSHAKE_DONE. */
enum handshake_event handshake_finish(struct handshake *h);

/* Returns HANDSHAKE_FAILED (REFUSAL_TIMEOUT) if an unfinished handshake is past its deadline, else HANDSHAKE_MORE. */
enum handshake_event handshake_tick(struct handshake *h, uint64_t now_ms);

/* Writes the message that a C node appends to a rejection. */
void handshake_write_serving_state(uint8_t out[HANDSHAKE_SERVING_STATE_BYTES], enum serving_state serving_state);

/* Returns the enum serving_state that a C node has appended to its rejection, or HANDSHAKE_UNSTATED if there is
 * none. `rejection` may contain arbitrary bytes. */
enum serving_state handshake_read_serving_state(mesh_bytes rejection);

/* Takes the pending output. The view is valid until the next call on this handshake. */
mesh_bytes handshake_output(struct handshake *h);

#endif

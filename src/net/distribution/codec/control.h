/* Control messages between connected nodes: erl_dist_protocol(3), "Protocol between Connected Nodes". A packet's body
 * (frame.h) is a control tuple that starts with the operation number, followed for some operations by a message (m):
 *
 *    1 {From, To}             link                     21 {ProcOrName, To, Ref, Reason}   monitored process is down
 *    2 {_, To} m              send                     22 {From, To} m                    send, with the sender
 *    3 {From, To, Reason}     exit by a link           24 {From, To} m                    3, the reason as message
 *    4 {From, To}             unlink, before OTP 26    26 {From, To} m                    8, likewise
 *    6 {From, _, Name} m      send to a name           28 {ProcOrName, To, Ref} m         21, likewise
 *    7 {From, To}             group leader             29 {Ref, From, Leader, {M,F,A}, Options} m   spawn
 *    8 {From, To, Reason}     exit/2                   31 {Ref, To, Flags, PidOrReason}   spawn reply
 *    19 {From, To, Ref}       monitor                  33 {From, Alias} m                 send to an alias
 *    20 {From, To, Ref}       demonitor                35 {Id, From, To}                  unlink; 36 is its ack
 *                                                      37 {Flags, From, To} m             send or exit/2, by flags
 *
 * 12, 13, 16, 18, 23, 25, 27, 30, 32 and 34 are 2, 3, 6, 8, 22, 24, 26, 29, 31 and 33 with a trace token, which
 * precedes the reason in 13 and 18 and is last in the others. Tokens are ignored, except that C nodes send each other a
 * mesh_trace as a binary in 16 and 23. BEAM nodes are never sent a token.
 *
 * struct control serves both directions. Variants that a receiver handles alike (with or without token, reason inside
 * or after the tuple) share one kind. Terms are views into the packet. The functions are pure and thread-safe. */
#ifndef NET_DISTRIBUTION_CODEC_CONTROL_H
#define NET_DISTRIBUTION_CODEC_CONTROL_H

#include <mesh/term.h>
#include <mesh/trace.h>

#include "net/distribution/codec/refusal.h"

enum control_kind {
    CONTROL_SEND,         /* uses the fields `to`, `message` and, if known, `from`; each kind below lists its own */
    CONTROL_SEND_NAME,    /* from, to (an atom), message */
    CONTROL_SEND_ALIAS,   /* from, to (a reference), message */
    CONTROL_LINK,         /* from, to */
    CONTROL_UNLINK_OLD,   /* from, to: never sent by Mesh, or by OTP 26 and later */
    CONTROL_UNLINK,       /* id, from, to: must be acknowledged before any other signal to that process */
    CONTROL_UNLINK_ACK,   /* id, from, to */
    CONTROL_EXIT,         /* from, to, message (the reason): a linked process exited */
    CONTROL_EXIT2,        /* from, to (a pid; from OTP 28 also an atom or a reference), message (the reason) */
    CONTROL_GROUP_LEADER, /* from (the leader), to: harmless; never sent by Mesh */
    CONTROL_MONITOR,      /* from, to (a pid or an atom), ref */
    CONTROL_DEMONITOR,    /* from, to (a pid or an atom), ref */
    CONTROL_DOWN,         /* from (a pid, or an atom if that was monitored), to, ref, message (the reason) */
    CONTROL_SPAWN,        /* ref, from, leader, module, function, arity, options, message (the arguments) */
    CONTROL_SPAWN_REPLY,  /* ref, to, flags, result (a pid, or an atom: the reason) */
};

/* Whether this kind of message creates, removes or fires a monitor or a process link. A disconnect fires them all. */
static inline bool control_is_relation(enum control_kind kind)
{
    return (kind >= CONTROL_LINK && kind <= CONTROL_EXIT) || (kind >= CONTROL_MONITOR && kind <= CONTROL_DOWN);
}

#define CONTROL_SPAWN_LINKED 1u /* the flags of a CONTROL_SPAWN_REPLY */
#define CONTROL_SPAWN_MONITORED 2u

struct control {
    enum control_kind kind;
    mesh_term from;    /* the sender's pid; empty if it is unknown */
    mesh_term to;      /* the recipient: a pid, an atom or a reference */
    mesh_term ref;     /* the reference of a monitor or a spawn request */
    mesh_term message; /* the payload or the exit reason; its `owner` is the block that contains it, or NULL */
    mesh_bytes head;   /* the first bytes of an outgoing message, passed separately so that `message` is not copied */
    uint64_t id;       /* the number that pairs an unlink with its acknowledgement; never 0 */

    const mesh_trace *trace; /* the trace context, or NULL; only a send from a pid to a pid or name has one */

    mesh_term leader;  /* the pid of a spawned process's group leader */
    mesh_bytes module; /* the names of the module and the function to spawn */
    mesh_bytes function;
    uint32_t arity;    /* the number of arguments as received; it may exceed any real function's arity */
    mesh_term options; /* the options of a spawn, which may be any term; a BEAM answers unknown ones with badopt */
    uint32_t flags;
    mesh_term result;
    bool is_monitored; /* has the same meaning as in struct signal, and is not sent */
};

/* Parses a packet body from the node `peer`, and validates every term against limits (NULL: the defaults of
 * mesh/term.h). Returns REFUSAL_NONE or the reason for rejecting it.
 *
 * Rejects a link, unlink, monitor, demonitor or spawn from a process of another node than `peer`. The caller checks
 * whether processes and references still exist. */
enum refusal control_read(mesh_bytes body, mesh_bytes peer, const mesh_limits *limits, struct control *out);

/* Appends c's control tuple to out, in the form that the negotiated flags select, and sets *message to the bytes that
 * follow it (a view of c->message, or empty). Terms are copied without validation; message, from, to and result must
 * not point into out. Errors leave out unchanged: those of mesh_buf_reserve, and MESH_EINVAL for a missing term, a kind
 * that is never sent, an alias that the peer does not support, or an exit/2 to anything but a pid (which needs
 * operation 37). */
int control_put(mesh_buf *out, const struct control *c, uint64_t flags, mesh_bytes *message);

#endif

/* Protocol of epmd, the Erlang port mapper, which maps the node names of a machine to TCP ports. Has the codecs for
 * client and server (epmd_server.h): erl_dist_protocol(3), "EPMD Protocol". All numbers are big-endian.
 *
 *    requests   u16 length, then
 *      register   120, u16 port, u8 type, u8 protocol (0: TCP), u16 highest, u16 lowest, u16 n, name, u16 n, extra
 *      lookup     122, name
 *      names      110
 *      kill       107
 *    replies, without a length
 *      register   118, u8 result, u32 creation      (epmd before OTP 23: 121, u8 result, u16 creation)
 *      lookup     119, u8 result (not 0: end), u16 port, u8 type, u8 protocol, u16 highest, u16 lowest,
 *                 u16 n, name, u16 n, extra; then the connection ends
 *      names      u32 port of epmd, lines of text "name N at port P\n"; then the connection ends
 *
 * The functions are pure and thread-safe. */
#ifndef NET_DISTRIBUTION_EPMD_EPMD_H
#define NET_DISTRIBUTION_EPMD_EPMD_H

#include <mesh/term.h>

#include "net/distribution/codec/refusal.h"

#define EPMD_PORT 4369
#define EPMD_EXTRA_MAX_BYTES 255
#define EPMD_REQUEST_MAX_BYTES (13 + 255 + EPMD_EXTRA_MAX_BYTES) /* the longest request, without its length field */
#define EPMD_NAMES_MAX_BYTES (1u << 20)                          /* the maximum size of a reply to a names request */

enum epmd_type { EPMD_VISIBLE = 77, EPMD_HIDDEN = 72 };

/* A node's registration. name and extra are views. */
struct epmd_node {
    mesh_bytes name; /* the part of the node's name before the @ */
    mesh_bytes extra;
    uint16_t port;
    uint8_t type;     /* usually an enum epmd_type; whether a node is hidden depends only on its handshake */
    uint8_t protocol; /* the transport protocol; 0 means TCP over IPv4 */
    uint16_t highest; /* the range of handshake versions that the node supports; Mesh has only 6 */
    uint16_t lowest;
};

/* Sets *port to `option` unless that is 0, else to ERL_EPMD_PORT, else to 4369. Returns false if the variable, whose
 * value is in *text, is invalid. */
bool epmd_port(uint16_t option, uint16_t *port, const char **text);

/* ---- client ------------------------------------------------------------------------------------------------------ */

/* Each appends a request with its length. Errors: those of mesh_buf_reserve, MESH_EBADNAME for an invalid name
 * (names.h), and MESH_EINVAL if extra is too long. */
int epmd_put_register(mesh_buf *out, const struct epmd_node *node);
int epmd_put_lookup(mesh_buf *out, mesh_bytes name);
int epmd_put_names(mesh_buf *out);

enum epmd_read {
    EPMD_MORE,     /* the reply is incomplete: call again with more bytes, from its start */
    EPMD_COMPLETE, /* the result is set */
    EPMD_DENIED,   /* the name to register is in use, or the node that was looked up is unknown */
    EPMD_REFUSED,  /* the reply is invalid, and *why says how */
};

/* Parses the reply to a registration, given all bytes so far. The registration lasts as long as the connection. */
enum epmd_read epmd_read_register(mesh_bytes reply, uint32_t *creation, enum refusal *why);

/* Parses the reply to a lookup; *node points into it. A reply for a different name gives REFUSAL_OTHER_NAME. */
enum epmd_read epmd_read_lookup(mesh_bytes reply, mesh_bytes name, struct epmd_node *node, enum refusal *why);

/* Sets *text to the lines of a complete reply (read until EOF), for epmd_next_name. Never returns EPMD_MORE. Rejects a
 * reply over EPMD_NAMES_MAX_BYTES, where a client should stop reading (REFUSAL_LENGTH), and one that is truncated in
 * the port or the last line (REFUSAL_MALFORMED). */
enum epmd_read epmd_read_names(mesh_bytes reply, mesh_bytes *text, enum refusal *why);

/* Parses the next "name N at port P" line; returns false at the end. Any local client can inject lines by registering
 * an odd name, so malformed lines are skipped. */
bool epmd_next_name(mesh_bytes *text, mesh_bytes *name, uint16_t *port);

/* Returns a node's port from a complete reply with all names. Returns 0 if the reply is invalid, lacks the name, or has
 * it twice, which means that one of the lines was injected. */
uint16_t epmd_find_port(mesh_bytes reply, mesh_bytes name);

/* ---- server ------------------------------------------------------------------------------------------------------ */

enum epmd_op { EPMD_REGISTER = 120, EPMD_LOOKUP = 122, EPMD_NAMES = 110, EPMD_KILL = 107 };

struct epmd_request {
    enum epmd_op op;
    struct epmd_node node; /* the node, whose strings point into the request; a lookup sets only the name */
};

/* Parses a request without its length field. */
enum refusal epmd_read_request(mesh_bytes body, struct epmd_request *out);

/* Each function appends a reply to out, and can fail like mesh_buf_reserve. */
int epmd_put_registered(mesh_buf *out, bool in_use, uint32_t creation, uint16_t highest);
int epmd_put_found(mesh_buf *out, const struct epmd_node *node); /* a NULL node means that none was found */
int epmd_put_name_line(mesh_buf *out, const struct epmd_node *node);

#endif

/* The messages of Phoenix Channels 1.0.0 and 2.0.0. It does no I/O.
 *
 * In 1.0.0, a message is a JSON object with ref, topic, event and payload. A client may add join_ref, and may send the
 * JSON in a binary frame, as Godot does. The server omits join_ref, since the clients for Godot and Java fail on it.
 *
 * In 2.0.0, a text message is the JSON array [join_ref, ref, topic, event, payload]. A binary message has a byte for
 * its kind, a byte for the length of each field, the fields, and the payload:
 *
 *    kind             fields
 *    0, from a client join_ref, ref, topic, event
 *    0, to a client   join_ref, topic, event
 *    1, a reply       join_ref, ref, topic, status
 *    2, a broadcast   topic, event
 *
 * As a term, a payload is plain JSON (base/json/convert.h), or {:binary, bytes} in a binary message. Version
 * 1.0.0 has no such messages, so the bytes are written as {"$base64": ...}. */
#ifndef GATEWAY_WEBSOCKET_MESSAGE_H
#define GATEWAY_WEBSOCKET_MESSAGE_H

#include <mesh/term.h>

#include "gateway/websocket/frame.h"

enum { WS_REF_MAX_BYTES = 64, WS_NAME_MAX_BYTES = 255 /* the limit for a topic or event in a binary message */ };

enum ws_version { WS_VERSION_UNKNOWN, WS_VERSION_1, WS_VERSION_2 };

/* The client's identifier of a join or a push. A zeroed struct is null. */
struct ws_ref {
    uint8_t len;
    bool is_number; /* the client has sent these digits without quotes */
    char text[WS_REF_MAX_BYTES];
};

struct ws_message {
    struct ws_ref join_ref, ref;
    mesh_bytes topic, event; /* UTF-8 */
    mesh_term payload;
};

/* The process that a topic names. */
struct ws_topic {
    mesh_bytes text;
    const char *capability, *module;
    mesh_bytes id;
    char names[WS_NAME_MAX_BYTES + 1];
};

/* Returns the version that a client's first message suggests: 1 if it begins as a JSON object, and otherwise 2. */
enum ws_version ws_message_version_of(mesh_bytes bytes);

/* Decodes a client's WS_TEXT or WS_BINARY message. The views point into `bytes` and into `term`, whose content is
 * replaced. Errors, with a reason in ASCII: those of convert_read_plain. */
int ws_message_read(enum ws_version version, enum ws_opcode opcode, mesh_bytes bytes, mesh_buf *term,
                    struct ws_message *message, mesh_reason *reason);

/* Both functions replace the content of `out` with a message for a client, and set *opcode. An event's ref may be NULL,
 * and its join_ref is NULL in a broadcast. An empty or nil payload becomes {}, since clients cannot read null. A
 * refusal that is neither a map nor binary becomes {"reason": ...}. They recurse to the depth of the payload. Errors:
 * those of convert_write_plain, and MESH_ETOOBIG (a name is too long for a binary message). */
int ws_message_write_event(enum ws_version version, const struct ws_ref *join_ref, const struct ws_ref *ref,
                           mesh_bytes topic, mesh_bytes event, mesh_term payload, mesh_buf *out,
                           enum ws_opcode *opcode);
int ws_message_write_reply(enum ws_version version, const struct ws_ref *join_ref, const struct ws_ref *ref,
                           mesh_bytes topic, bool ok, mesh_term response, mesh_buf *out, enum ws_opcode *opcode);

bool ws_ref_equal(const struct ws_ref *a, const struct ws_ref *b);

/* Splits CAPABILITY:MODULE:ID at its first two colons. The result borrows the text, and must not be moved. Returns
 * false if a part is empty, a name contains NUL, or the topic is over WS_NAME_MAX_BYTES. */
bool ws_topic_parse(mesh_bytes text, struct ws_topic *topic);

#endif

/* Link request: the packet by which a dialling C node starts or resumes a resumable link (DIST_RESUME). It directly
 * follows the challenge reply (handshake.h):
 *
 *    u32 n, 3, u32 link, u64 received, u16 port       start a link with this number, replacing any existing link
 *    u32 n, 4, u32 link, u64 received, u16 port       resume this link
 *
 * received counts the bytes of packets that the sender has received on the link, and port is its listening port. n is
 * 15; later versions may append fields. All numbers are big-endian. The functions are pure and thread-safe. */
#ifndef NET_DISTRIBUTION_CODEC_LINK_REQUEST_H
#define NET_DISTRIBUTION_CODEC_LINK_REQUEST_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>

#define LINK_REQUEST_BYTES 19u
#define LINK_REQUEST_MAX_BYTES 256u /* the longest request accepted, since later versions may add fields */

struct link_request {
    bool is_new;
    uint32_t link;
    uint64_t received;
    uint16_t port;
};

enum link_request_state {
    LINK_REQUEST_MORE, /* more input is needed */
    LINK_REQUEST_READ,
    LINK_REQUEST_BAD,
};

void link_request_put(uint8_t to[LINK_REQUEST_BYTES], const struct link_request *link_request);

/* Parses a request at the start of *in, and on success advances *in past it. */
enum link_request_state link_request_read(mesh_bytes *in, struct link_request *out);

#endif

/* Link request: the packet by which a dialling C node starts or resumes a resumable link (DIST_RESUME). It directly
 * follows the challenge reply (handshake.h):
 *
 *    u32 n, 3, u32 link, u64 received, u16 port       start a link with this number, replacing any existing link
 *    u32 n, 4, u32 link, u64 received, u16 port       resume this link
 *
 * received counts the bytes of packets that the sender has received on the link, and port is its listening port. n is
 * 15; later versions may append fields. All numbers are big-endian. The functions are pure and thread-safe. */
#ifndef DISTRIBUTION_OPENING_H
#define DISTRIBUTION_OPENING_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>

#define OPENING_BYTES 19u
#define OPENING_MAX_BYTES 256u /* allows for later versions */

struct opening {
    bool begins;
    uint32_t link;
    uint64_t taken;
    uint16_t port;
};

enum opening_state {
    OPENING_MORE, /* more input is needed */
    OPENING_READ,
    OPENING_BAD,
};

void opening_put(uint8_t to[OPENING_BYTES], const struct opening *opening);

/* Parses a request at the start of *in, and on success advances *in past it. */
enum opening_state opening_read(mesh_bytes *in, struct opening *out);

#endif

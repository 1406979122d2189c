/* Minimal connection to a BEAM node for tests: src/net/distribution on one blocking socket, with a deadline for each
 * step. */
#ifndef TESTS_SYSTEM_DISTRIBUTION_LINK_H
#define TESTS_SYSTEM_DISTRIBUTION_LINK_H

#include <mesh.h>

#include "net/distribution/codec/control.h"
#include "net/distribution/codec/frame.h"
#include "net/distribution/codec/handshake.h"
#include "net/distribution/epmd/epmd.h"

struct link {
    int fd;
    struct handshake handshake;
    struct frame_reader reader;
    struct frame frame; /* the frame of the last message */
    mesh_bytes left;    /* the bytes that were read but not yet parsed */
    uint64_t sequence;
    uint64_t received; /* the number of bytes received, including those in `left` */
    uint8_t bytes[65536];
};

/* Sends a request to an epmd on loopback, and collects the reply until epmd closes or `enough` bytes have arrived.
 * Returns the connection if `keep` is set, and otherwise -1. */
int link_query_epmd(uint16_t port, const mesh_buf *request, mesh_buf *reply, size_t enough, bool keep);

/* Registers a node with the epmd on that port; the registration lasts as long as the connection that is returned. */
int link_register(uint16_t epmd_port, const char *name, uint16_t port, uint32_t *creation);

/* Returns the port of a node, or 0 if epmd does not know the node. */
uint16_t link_look_up(uint16_t epmd_port, const char *name);

/* Returns a socket that listens on a free loopback port, and sets *port. */
int link_listen(uint16_t *port);

/* link_connect connects to a loopback port. link_accept takes the listener's next connection. */
void link_connect(struct link *link, uint16_t port);
void link_accept(struct link *link, int listener);

/* Runs the link's handshake to its end. An incoming handshake is answered with `ok`. Returns HANDSHAKE_DONE or
 * HANDSHAKE_FAILED. If it failed because the peer closed, handshake.why is REFUSAL_NONE. */
enum handshake_event link_run_handshake(struct link *link);

/* Reads the next message, skipping ticks. *out is valid until the next call. Returns false if the peer has closed. */
bool link_next(struct link *link, struct control *out);

void link_send(struct link *link, const struct control *control);
void link_close(struct link *link);

#endif

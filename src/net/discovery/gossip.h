/* Discovery source (source.h) of the Gossip strategy: schedules UDP heartbeats, and lists the nodes that send them. */
#ifndef NET_DISCOVERY_GOSSIP_H
#define NET_DISCOVERY_GOSSIP_H

#include "net/discovery/gossip_codec.h"
#include "net/discovery/strategy.h"

/* The delay between heartbeats is random, from 1 ms to a bound. The bound doubles from GOSSIP_FIRST_MS to
 * GOSSIP_EVERY_MS, so that a starting node is heard before it serves, even if some packets are lost. */
#define GOSSIP_FIRST_MS 250u
#define GOSSIP_EVERY_MS 5000u

/* A node is unlisted after this much silence: about twelve lost heartbeats in a row. */
#define GOSSIP_SILENCE_MS 30000u

/* Validated options with defaults filled in. Addresses are in network byte order. */
struct gossip_addresses {
    uint16_t port;
    uint8_t ttl;
    uint8_t if_addr[4], multicast_addr[4];
};

/* Validates the options, and stores their addresses in *out unless it is NULL. On MESH_EINVAL, *reason names the option
 * and the expected value. */
int gossip_options_check(const mesh_gossip_options *options, struct gossip_addresses *out, mesh_reason *reason);

/* Creates a source whose first packet is due immediately. Free it with source_destroy. Errors: MESH_ENOMEM, or
 * MESH_ESYSTEM if OpenSSL fails. */
int gossip_create(struct roster *roster, const mesh_gossip_options *options, struct source **out);

/* Handles a received packet, which may be any bytes. An invalid one is ignored, since other programs may share the
 * port. Returns whether the packet has this node's name, as this node's own do when they are looped back. */
bool gossip_receive(struct source *s, mesh_bytes packet, uint64_t now_ms);

/* Records that a packet with this node's name has come from another machine, at this IPv4 address. */
void gossip_note_twin(struct source *s, const char *address, uint64_t now_ms);

/* Records that the last packet could not be sent, so that the next follows within ROSTER_RETRY_MS. */
void gossip_note_failure(struct source *s, uint64_t now_ms);

#endif

/* Packet format of libcluster's Gossip discovery strategy. No I/O.
 *
 *    plain   "heartbeat::" 131 116 0,0,0,1 ATOM("node") ATOM(name)      term_to_binary(#{node => Name})
 *    secret  16 bytes IV, AES-256-CBC(key SHA-256(secret), PKCS#7 padding) of the plain packet
 *    ATOM    119 u8 n, UTF-8 | 118 u16 n, UTF-8 | 115 u8 n, Latin-1 | 100 u16 n, Latin-1
 *
 * OTP 25 and older send atoms with tag 100, and later releases with 119. Mesh sends 119, which all accept. libcluster
 * crashes on an invalid term after "heartbeat::", so Mesh must never send one.
 *
 * Packets are not authenticated: CBC without a MAC allows bit flips and replays. A received name is only a suggestion
 * of a node to dial, and the handshake verifies it. */
#ifndef NET_DISCOVERY_GOSSIP_CODEC_H
#define NET_DISCOVERY_GOSSIP_CODEC_H

#include <stdint.h>

#include <mesh/bytes.h>

#include "net/distribution/codec/names.h"

#define GOSSIP_IV_BYTES 16

/* The longest valid packet: a name of NAME_MAX_BYTES, both atoms in their longest form, padding and an IV. */
#define GOSSIP_PLAIN_MAX_BYTES (11 + 6 + 7 + 3 + NAME_MAX_BYTES)
#define GOSSIP_PACKET_MAX_BYTES (GOSSIP_IV_BYTES + (GOSSIP_PLAIN_MAX_BYTES / 16 + 1) * 16)

/* Classification of a received packet. All but GOOD are ignored. */
enum gossip_verdict {
    GOSSIP_GOOD,         /* the packet has a valid node name */
    GOSSIP_LONG,         /* the packet is longer than any valid one */
    GOSSIP_FOREIGN,      /* the packet lacks "heartbeat::", so it has another protocol or secret */
    GOSSIP_UNDECIPHERED, /* the encrypted packet has an invalid length or padding */
    GOSSIP_BADTERM,      /* the term is not a map of the key `node` to an atom */
    GOSSIP_BADNAME,      /* the atom is not a node name */
};

struct gossip_codec {
    void *encrypt, *decrypt; /* OpenSSL cipher contexts; NULL without a secret */
};

/* Sets up a codec, which does not encrypt if secret is NULL. After MESH_ENOMEM or MESH_ESYSTEM (OpenSSL failed) there
 * is nothing to free. */
int gossip_codec_init(struct gossip_codec *c, const char *secret);

/* Frees the contexts and wipes the key. */
void gossip_codec_fini(struct gossip_codec *c);

/* Encodes the heartbeat of a valid node name, and returns its length, or 0 if OpenSSL fails. iv must be random, and is
 * ignored without a secret. */
size_t gossip_encode(struct gossip_codec *c, const char *name, const uint8_t iv[GOSSIP_IV_BYTES],
                     uint8_t out[GOSSIP_PACKET_MAX_BYTES]);

/* Decodes any bytes, without allocating. On GOSSIP_GOOD, name is a valid, NUL-terminated node name; otherwise it is
 * undefined. */
enum gossip_verdict gossip_decode(struct gossip_codec *c, mesh_bytes packet, char name[NAME_MAX_BYTES + 1]);

#endif

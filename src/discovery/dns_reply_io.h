/* What a DNS server has answered: the addresses or host names of its records. Read by c-ares; no I/O, but its header is
 * one of sockets. Any thread. */
#ifndef DISCOVERY_DNS_REPLY_IO_H
#define DISCOVERY_DNS_REPLY_IO_H

#include <mesh/term.h>

#include "discovery/dns.h"

enum dns_reply_kind {
    DNS_REPLY_WHOLE,
    DNS_REPLY_CUT, /* the server had more records than there is room for in a message (64 KiB, some 4,000 of them) */
    DNS_REPLY_BAD, /* no sound message, or nothing of this type in it; or there is no memory for it */
};

/* Appends to hosts what the records of this type name, in the order of the message, each ended by a NUL: addresses as
 * numbers, host names without a dot at their end, their odd characters as \DDD. Aliases (CNAME) are followed inside the
 * message. hosts is as it was when the reply is bad. */
enum dns_reply_kind dns_reply_read(mesh_bytes reply, enum dns_type type, mesh_buf *hosts);

/* Whether the header says that the server has left records out. reply may be empty, or any bytes. */
bool dns_reply_is_truncated(mesh_bytes reply);

#endif

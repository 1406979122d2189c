/* Reads the records of a DNS reply. Thread-safe and without I/O. */
#ifndef NET_DISCOVERY_DNS_DNS_REPLY_IO_H
#define NET_DISCOVERY_DNS_DNS_REPLY_IO_H

#include <stdbool.h>

#include <mesh/bytes.h>
#include <mesh/term.h>

#include "net/discovery/dns/dns.h"

enum dns_reply_kind {
    DNS_REPLY_COMPLETE,
    DNS_REPLY_TRUNCATED, /* the records exceed one message (64 KiB, about 4,000 records) */
    DNS_REPLY_EMPTY,     /* the reply has no record of this type, but may have an alias (RFC 2308, 2.2) */
    DNS_REPLY_BAD,       /* the reply is malformed, or memory ran out */
};

/* Appends a NUL-terminated string to hosts for each record of this type, in message order: a numeric address, or a host
 * name without the final dot and with special characters as \DDD. Follows CNAMEs within the message. Leaves hosts
 * unchanged on DNS_REPLY_BAD. */
enum dns_reply_kind dns_reply_read(mesh_bytes reply, enum dns_type type, mesh_buf *hosts);

/* Whether the header's truncation flag is set. reply may be empty or malformed. */
bool dns_reply_is_truncated(mesh_bytes reply);

/* Whether a reply without records is a referral to other servers, and so says nothing about the name. Its server is
 * neither authoritative nor recursive. reply may be empty or malformed. */
bool dns_reply_is_referral(mesh_bytes reply);

#endif

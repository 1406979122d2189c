/* Extracts the addresses or host names from a DNS reply, with the per-type parsers of c-ares, which all of its versions
 * have. The file has the _io suffix only because c-ares includes socket headers. */
#include "net/discovery/dns/dns_reply_io.h"

#include <stdlib.h>
#include <string.h>

#include <ares.h>
#include <mesh/error.h>

enum {
    MESSAGE_MAX_BYTES = 65535,
    RECORD_MIN_BYTES = 16, /* the size of an A record: name pointer, type, class, ttl, length and address */
    RECORDS_MAX = MESSAGE_MAX_BYTES / RECORD_MIN_BYTES,
    FLAGS_AT = 2, /* the offset of the first byte of flags in the header */
    FLAG_TRUNCATED = 2,
    FLAG_AUTHORITATIVE = 4,
    FLAG_RECURSIVE = 0x80, /* this flag is in the second byte of flags */
    AUTHORITIES_AT = 8,
    HEADER_BYTES = 12,
};

static bool dns_reply_put(mesh_buf *hosts, const char *host)
{
    return mesh_buf_append(hosts, host, strlen(host) + 1) == MESH_OK;
}

static bool dns_reply_put_address(mesh_buf *hosts, int family, const void *address)
{
    char text[64];
    return ares_inet_ntop(family, address, text, sizeof text) != NULL && dns_reply_put(hosts, text);
}

/* Whether c-ares has parsed a reply. For a valid reply without records of the type, some of its versions return
 * ARES_SUCCESS and others ARES_ENODATA. */
static bool dns_reply_is_parsed(int status, int *count)
{
    if (status == ARES_ENODATA)
        *count = 0;
    return status == ARES_SUCCESS || status == ARES_ENODATA;
}

static bool dns_reply_read_ipv4(mesh_bytes reply, mesh_buf *hosts)
{
    int count = RECORDS_MAX;
    struct ares_addrttl *addresses = calloc(RECORDS_MAX, sizeof *addresses);
    bool ok = addresses != NULL &&
              dns_reply_is_parsed(ares_parse_a_reply(reply.data, (int)reply.len, NULL, addresses, &count), &count);
    for (int i = 0; ok && i < count; i++)
        ok = dns_reply_put_address(hosts, AF_INET, &addresses[i].ipaddr);
    free(addresses);
    return ok;
}

static bool dns_reply_read_ipv6(mesh_bytes reply, mesh_buf *hosts)
{
    int count = RECORDS_MAX;
    struct ares_addr6ttl *addresses = calloc(RECORDS_MAX, sizeof *addresses);
    bool ok = addresses != NULL &&
              dns_reply_is_parsed(ares_parse_aaaa_reply(reply.data, (int)reply.len, NULL, addresses, &count), &count);
    for (int i = 0; ok && i < count; i++)
        ok = dns_reply_put_address(hosts, AF_INET6, &addresses[i].ip6addr);
    free(addresses);
    return ok;
}

static bool dns_reply_read_services(mesh_bytes reply, mesh_buf *hosts)
{
    struct ares_srv_reply *first = NULL;
    const int status = ares_parse_srv_reply(reply.data, (int)reply.len, &first);
    if (status != ARES_SUCCESS)
        return status == ARES_ENODATA;
    bool ok = true;
    for (const struct ares_srv_reply *r = first; ok && r != NULL; r = r->next)
        ok = dns_reply_put(hosts, r->host);
    ares_free_data(first);
    return ok;
}

bool dns_reply_is_truncated(mesh_bytes reply)
{
    return reply.len > FLAGS_AT && (((const uint8_t *)reply.data)[FLAGS_AT] & FLAG_TRUNCATED) != 0;
}

bool dns_reply_is_referral(mesh_bytes reply)
{
    const uint8_t *header = reply.data;
    return reply.len >= HEADER_BYTES && (header[FLAGS_AT] & FLAG_AUTHORITATIVE) == 0 &&
           (header[FLAGS_AT + 1] & FLAG_RECURSIVE) == 0 && (header[AUTHORITIES_AT] | header[AUTHORITIES_AT + 1]) != 0;
}

enum dns_reply_kind dns_reply_read(mesh_bytes reply, enum dns_type type, mesh_buf *hosts)
{
    const size_t before = hosts->len;
    if (reply.len <= FLAGS_AT || reply.len > MESSAGE_MAX_BYTES)
        return DNS_REPLY_BAD;
    bool ok = type == DNS_A      ? dns_reply_read_ipv4(reply, hosts)
              : type == DNS_AAAA ? dns_reply_read_ipv6(reply, hosts)
                                 : dns_reply_read_services(reply, hosts);
    if (!ok) {
        hosts->len = before;
        return DNS_REPLY_BAD;
    }
    if (hosts->len == before)
        return DNS_REPLY_EMPTY;
    return dns_reply_is_truncated(reply) ? DNS_REPLY_TRUNCATED : DNS_REPLY_COMPLETE;
}

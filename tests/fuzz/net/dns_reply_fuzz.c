/* Fuzz target for DNS replies. The input is parsed as each record type and fed to the DNS discovery source, which lists
 * the valid node names. */
#include <stdlib.h>
#include <string.h>

#include "fuzz/fuzz.h"
#include "net/discovery/dns/dns_query_io.h"
#include "net/discovery/dns/dns_reply_io.h"
#include "unit/net/discovery/world.h"

enum { LEAST_BYTES_A_RECORD = 12 };

static void check(mesh_bytes reply, enum dns_type type)
{
    static const char before[] = "before";
    struct world world = {.random = 1};
    struct source *s = dns_create(world_open(&world, "game@127.0.0.1"), &(struct dns_options){.base = "game"}, 1);
    struct source_action action;
    mesh_buf hosts;
    mesh_buf_init(&hosts);
    if (mesh_buf_append(&hosts, before, sizeof before) != MESH_OK || !source_next(s, 1, &action))
        abort();
    enum dns_reply_kind kind = dns_reply_read(reply, type, &hosts);
    size_t count = 0;
    for (size_t at = 0; at < hosts.len; at += strlen((const char *)hosts.data + at) + 1)
        count++;
    if (strcmp((const char *)hosts.data, before) != 0 || hosts.data[hosts.len - 1] != 0 ||
        count > 1 + reply.len / LEAST_BYTES_A_RECORD ||
        (kind == DNS_REPLY_BAD || kind == DNS_REPLY_EMPTY) != (count == 1))
        abort();
    if (kind == DNS_REPLY_BAD)
        dns_failed(s, 0, 1);
    else
        dns_answer(s, 0, mesh_buf_bytes(&hosts), kind == DNS_REPLY_COMPLETE, 1);
    for (size_t i = 0; i < world.roster.count; i++)
        if (strncmp(world.roster.peers[i].name, "game@", 5) != 0)
            abort();
    source_destroy(s);
    roster_fini(&world.roster);
    mesh_buf_fini(&hosts);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const mesh_bytes reply = {data, size};
    check(reply, DNS_A);
    check(reply, DNS_AAAA);
    check(reply, DNS_SRV);
    return 0;
}

/* Validation of the Gossip discovery options, before any socket is opened, so that errors name the option. The
 * file has the _io suffix only because it parses addresses with inet_pton. */
#include <arpa/inet.h>
#include <string.h>

#include <mesh/error.h>

#include "base/util/defs/defaults.h"
#include "base/util/reason.h"
#include "net/discovery/gossip.h"

/* Parses a dotted IPv4 address without leading zeros. */
static bool gossip_options_parse_ipv4(const char *text, uint8_t out[4])
{
    return inet_pton(AF_INET, text, out) == 1;
}

static bool gossip_options_is_group(const uint8_t address[4])
{
    return address[0] >= 224 && address[0] <= 239;
}

static int gossip_options_refuse_address(const char *option, const char *text, const char *expected,
                                         mesh_reason *reason)
{
    return reason_set(reason, MESH_EINVAL, "gossip: %s: expected %s, got \"%s\"", option, expected, text);
}

static int gossip_options_check_interface(const mesh_gossip_options *o, struct gossip_addresses *a, mesh_reason *reason)
{
    const char *if_addr = o->if_addr != NULL ? o->if_addr : DEFAULT_GOSSIP_IF_ADDR;
    uint8_t multicast_if[4];
    if (!gossip_options_parse_ipv4(if_addr, a->if_addr))
        return gossip_options_refuse_address("if_addr", if_addr, "an IPv4 address such as 0.0.0.0", reason);
    if (o->multicast_if != NULL &&
        (!gossip_options_parse_ipv4(o->multicast_if, multicast_if) || gossip_options_is_group(multicast_if)))
        return gossip_options_refuse_address("multicast_if", o->multicast_if, "the IPv4 address of an interface",
                                             reason);
    static const uint8_t any[4] = {0, 0, 0, 0};
    if (!o->broadcast_only && memcmp(a->if_addr, any, 4) != 0 && memcmp(a->if_addr, a->multicast_addr, 4) != 0)
        return gossip_options_refuse_address(
            "if_addr", if_addr,
            "0.0.0.0 (a socket bound to one interface gets no multicast; multicast_if chooses the "
            "interface)",
            reason);
    return MESH_OK;
}

static int gossip_options_check_target(const mesh_gossip_options *o, struct gossip_addresses *a, mesh_reason *reason)
{
    const char *target = o->multicast_addr != NULL ? o->multicast_addr : DEFAULT_GOSSIP_MULTICAST_ADDR;
    bool valid = gossip_options_parse_ipv4(target, a->multicast_addr);
    if (!o->broadcast_only && (!valid || !gossip_options_is_group(a->multicast_addr)))
        return gossip_options_refuse_address("multicast_addr", target, "a group, 224.0.0.0 to 239.255.255.255", reason);
    if (o->broadcast_only && (!valid || gossip_options_is_group(a->multicast_addr)))
        return gossip_options_refuse_address("multicast_addr", target,
                                             "with broadcast_only a broadcast address such as 255.255.255.255", reason);
    return MESH_OK;
}

int gossip_options_check(const mesh_gossip_options *o, struct gossip_addresses *out, mesh_reason *reason)
{
    struct gossip_addresses a = {
        .port = (uint16_t)(o->port != 0 ? o->port : DEFAULT_GOSSIP_PORT),
        .ttl = (uint8_t)(o->multicast_ttl != 0 ? o->multicast_ttl : DEFAULT_GOSSIP_MULTICAST_TTL)};
    int error = discovery_check_port("gossip", "port", o->port, reason);
    if (error == MESH_OK && o->multicast_ttl > 255)
        error = reason_set(reason, MESH_EINVAL, "gossip: multicast_ttl: expected 1 to 255, got %u", o->multicast_ttl);
    if (error == MESH_OK && o->secret != NULL && o->secret[0] == 0)
        error =
            reason_set(reason, MESH_EINVAL,
                       "gossip: secret: expected at least one character, got none (leave it out for plain packets)");
    if (error == MESH_OK)
        error = gossip_options_check_target(o, &a, reason);
    if (error == MESH_OK)
        error = gossip_options_check_interface(o, &a, reason);
    if (error == MESH_OK)
        error = discovery_check_timing("gossip", "", 0, o->per_second, reason);
    if (error == MESH_OK && out != NULL)
        *out = a;
    return error;
}

/* Classifies IP addresses: see web_address.h. An address is public unless it is multicast, unassigned, or in one of
 * IANA's registries of special-purpose addresses (RFC 6890). A NAT64 address counts as the IPv4 address in it, because
 * an IPv6-only network needs NAT64. Azure's 168.63.129.16 is in no registry, but is refused because it leads to the
 * services of a virtual machine's host. */
#include "base/web/web_address.h"

#include <arpa/inet.h>
#include <stdlib.h>

#include "base/util/bytes.h"

#define WEB_IPV4(a, b, c, bits)                                                                                        \
    {                                                                                                                  \
        {{[10] = 0xff, 0xff, a, b, c}}, 96 + (bits)                                                                    \
    }

/* clang-format off */
static const struct web_range web_address_ipv4 = WEB_IPV4(0, 0, 0, 0), web_address_unicast = {{{0x20}}, 3},
                              web_address_nat64 = {{{0, 0x64, 0xff, 0x9b}}, 96};
static const struct web_range web_address_special[] = {
    WEB_IPV4(0, 0, 0, 8), WEB_IPV4(10, 0, 0, 8), WEB_IPV4(100, 64, 0, 10), WEB_IPV4(127, 0, 0, 8),
    WEB_IPV4(169, 254, 0, 16), WEB_IPV4(172, 16, 0, 12), WEB_IPV4(192, 0, 0, 24), WEB_IPV4(192, 0, 2, 24),
    WEB_IPV4(192, 31, 196, 24), WEB_IPV4(192, 52, 193, 24), WEB_IPV4(192, 88, 99, 24), WEB_IPV4(192, 168, 0, 16),
    WEB_IPV4(192, 175, 48, 24), WEB_IPV4(198, 18, 0, 15), WEB_IPV4(198, 51, 100, 24), WEB_IPV4(203, 0, 113, 24),
    WEB_IPV4(224, 0, 0, 3), {{{[10] = 0xff, 0xff, 168, 63, 129, 16}}, 128},
    {{{0x20, 0x01}}, 23} /* includes Teredo */, {{{0x20, 0x01, 0x0d, 0xb8}}, 32}, {{{0x20, 0x02}}, 16} /* 6to4 */,
    {{{0x26, 0x20, 0, 0x4f, 0x80}}, 48}, {{{0x3f, 0xff}}, 20},
};
/* clang-format on */

bool web_range_parse(mesh_bytes text, struct web_range *range)
{
    char copy[INET6_ADDRSTRLEN + sizeof "/128"];
    if (text.len == 0 || text.len >= sizeof copy || memchr(text.data, '\0', text.len) != NULL)
        return false;
    bytes_to_text(copy, text);
    char *prefix = copy;
    const char *address = strsep(&prefix, "/");
    struct web_range parsed = web_address_ipv4;
    const unsigned long width = inet_pton(AF_INET, address, parsed.first.bytes + 12) == 1 ? 32 : 128;
    const unsigned long bits = prefix != NULL ? strtoul(prefix, NULL, 10) : width;
    if ((width == 128 && inet_pton(AF_INET6, address, parsed.first.bytes) != 1) || bits > width ||
        (prefix != NULL && (prefix[0] == '\0' || prefix[strspn(prefix, "0123456789")] != '\0')))
        return false;
    *range = (struct web_range){parsed.first, (uint8_t)(128 - width + bits)};
    return true;
}

static bool web_address_is_in(const struct web_address *address, const struct web_range *ranges, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const unsigned whole = ranges[i].prefix_bits / 8U, rest = ranges[i].prefix_bits % 8U;
        if (memcmp(address->bytes, ranges[i].first.bytes, whole) == 0 &&
            (rest == 0 || (address->bytes[whole] ^ ranges[i].first.bytes[whole]) >> (8 - rest) == 0))
            return true;
    }
    return false;
}

bool web_address_is_allowed(const struct web_address *address, const struct web_ranges *allowed)
{
    if (allowed != NULL && web_address_is_in(address, allowed->range, allowed->count))
        return true;
    struct web_address target = *address;
    if (web_address_is_in(address, &web_address_nat64, 1))
        memcpy(target.bytes, web_address_ipv4.first.bytes, 12);
    return (web_address_is_in(&target, &web_address_ipv4, 1) || web_address_is_in(&target, &web_address_unicast, 1)) &&
           !web_address_is_in(&target, web_address_special, sizeof web_address_special / sizeof *web_address_special);
}

/* Classification of the IP addresses that an untrusted URL may lead to. Pure. */
#ifndef BASE_WEB_WEB_ADDRESS_H
#define BASE_WEB_WEB_ADDRESS_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>

enum { WEB_RANGES_MAX = 64 };

/* An IPv6 address, in network order. An IPv4 address is mapped to ::ffff:0:0/96. */
struct web_address {
    uint8_t bytes[16];
};

struct web_range {
    struct web_address first;
    uint8_t prefix_bits; /* the prefix length within the 128 bits, so 96 more than usual for IPv4 */
};

struct web_ranges {
    uint32_t count;
    struct web_range range[WEB_RANGES_MAX];
};

/* Parses an address with an optional prefix length, such as "10.0.0.0/8" or "::1". */
bool web_range_parse(mesh_bytes text, struct web_range *range);

/* Whether an address is public, or in one of the ranges `allowed`, which may be NULL. */
bool web_address_is_allowed(const struct web_address *address, const struct web_ranges *allowed);

#endif

/* The classification of addresses, without sockets. */
#include "base/web/web_address.h"

#include "support/check.h"

static struct web_range range_of(mesh_bytes text)
{
    struct web_range range;
    assert_true(web_range_parse(text, &range));
    return range;
}

/* Asserts whether each of the space-separated `addresses` is allowed. */
static void expect(const char *addresses, const struct web_ranges *allowed, bool is_allowed)
{
    for (const char *at = addresses; *at != '\0'; at += strspn(at, " ")) {
        const size_t len = strcspn(at, " ");
        const struct web_range range = range_of((mesh_bytes){at, len});
        if (web_address_is_allowed(&range.first, allowed) != is_allowed)
            fail_msg("%.*s", (int)len, at);
        at += len;
    }
}

TEST(refuses_both_ends_of_special_ranges)
{
    expect("0.0.0.0 0.255.255.255 10.0.0.0 10.255.255.255 100.64.0.0 100.127.255.255 127.0.0.0 127.255.255.255 "
           "169.254.0.0 169.254.255.255 172.16.0.0 172.31.255.255 192.0.0.0 192.0.0.255 192.0.2.0 192.0.2.255 "
           "192.31.196.1 192.52.193.1 192.88.99.1 192.168.0.0 192.168.255.255 192.175.48.1 198.18.0.0 198.19.255.255 "
           "198.51.100.1 203.0.113.1 224.0.0.0 240.0.0.0 255.255.255.255 :: ::1 100::1 64:ff9b:1::1 2001:1ff:ffff:: "
           "2001:db8::1 2620:4f:8000::1 3fff:fff:: 4000:: 5f00::1 fc00:: fdff::1 fe80::1 fec0::1 ff02::1",
           NULL, false);
}

TEST(accepts_their_public_neighbours)
{
    expect("1.0.0.0 9.255.255.255 11.0.0.0 100.63.255.255 100.128.0.0 126.255.255.255 128.0.0.0 169.253.255.255 "
           "169.255.0.0 172.15.255.255 172.32.0.0 192.0.1.0 192.0.3.0 192.167.255.255 192.169.0.0 198.17.255.255 "
           "198.20.0.0 223.255.255.255 2001:200:: 2001:db7:: 2001:db9:: 2003:: 2620:4f:8001:: 2a00::1",
           NULL, true);
}

TEST(refuses_the_public_address_of_a_cloud_host)
{
    expect("168.63.129.16 ::ffff:168.63.129.16 64:ff9b::168.63.129.16", NULL, false);
    expect("168.63.129.15 168.63.129.17", NULL, true);
}

TEST(sees_through_embedded_addresses)
{
    expect("::ffff:127.0.0.1 ::127.0.0.1 ::ffff:0:10.0.0.1 64:ff9b::10.0.0.1 64:ff9b::127.0.0.1 2002:7f00:1:: "
           "2002:b00:1:: 2001:0:b00:1::80ff:fffe",
           NULL, false);
    expect("::ffff:11.0.0.1 64:ff9b::11.0.0.1", NULL, true);
}

TEST(allows_further_ranges)
{
    const struct web_ranges allowed = {
        3, {range_of(mesh_str("10.1.2.3/15")), range_of(mesh_str("::1")), range_of(mesh_str("fd00::/9"))}};
    expect("10.0.0.0 10.1.255.255 ::ffff:10.0.0.1 ::1 fd7f::1 11.0.0.1", &allowed, true);
    expect("10.2.0.0 ::2 127.0.0.1 fd80::", &allowed, false);
    expect("::1", &(struct web_ranges){1, {range_of(mesh_str("0.0.0.0/0"))}}, false);
}

TEST(refuses_malformed_ranges)
{
    static const char *const texts[] = {"",
                                        "/8",
                                        "10/8",
                                        "10.0.0.0/",
                                        "10.0.0.0/33",
                                        "10.0.0.0/-1",
                                        "10.0.0.0/ 8",
                                        "10.0.0.0/8/8",
                                        "host",
                                        "010.0.0.1",
                                        "10.0.0.256",
                                        "::/129",
                                        "[::1]",
                                        "fe80::1%lo",
                                        "::/99999999999999999999999"};
    struct web_range range;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        assert_false(web_range_parse(mesh_str(texts[i]), &range));
    assert_false(web_range_parse((mesh_bytes){"::1\0x", 5}, &range));
}

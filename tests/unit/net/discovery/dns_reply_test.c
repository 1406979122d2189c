/* Tests of the DNS reply parser, with intact and corrupted replies recorded from dnsmasq (also the fuzzer's seeds). */

#include <mesh/error.h>

#include "net/discovery/dns/dns_query_io.h"
#include "net/discovery/dns/dns_reply_io.h"
#include "support/check.h"

struct reply {
    uint8_t bytes[1024];
    size_t len;
};

static struct reply recorded(const char *name)
{
    struct reply r = {.len = 0};
    char path[256];
    snprintf(path, sizeof path, MESH_TESTS "/fuzz/corpus/dns_reply/%s", name);
    FILE *file = fopen(path, "rb");
    assert_non_null(file);
    r.len = fread(r.bytes, 1, sizeof r.bytes, file);
    fclose(file);
    assert_in_range(r.len, 12, sizeof r.bytes - 1);
    return r;
}

/* Parses the reply, and checks its kind and its hosts. `expected` has the hosts, separated by spaces. */
static void reads(const struct reply *r, enum dns_type type, enum dns_reply_kind kind, const char *expected)
{
    mesh_buf hosts;
    mesh_buf_init(&hosts);
    assert_int_equal(dns_reply_read((mesh_bytes){r->bytes, r->len}, type, &hosts), kind);
    for (size_t i = 0; i + 1 < hosts.len; i++)
        if (hosts.data[i] == 0)
            hosts.data[i] = ' ';
    if (expected[0] == 0)
        assert_int_equal(hosts.len, 0);
    else
        assert_string_equal((const char *)hosts.data, expected);
    mesh_buf_fini(&hosts);
}

TEST(extracts_addresses_and_services)
{
    struct reply a = recorded("a"), aaaa = recorded("aaaa"), alias = recorded("alias"), srv = recorded("srv");
    reads(&a, DNS_A, DNS_REPLY_COMPLETE, "127.0.0.2 127.0.0.3");
    reads(&aaaa, DNS_AAAA, DNS_REPLY_COMPLETE, "fd00::2");
    reads(&alias, DNS_A, DNS_REPLY_COMPLETE, "127.0.0.3 127.0.0.2");
    reads(&srv, DNS_SRV, DNS_REPLY_COMPLETE, "game-1.game.prod.svc.cluster.local game-0.game.prod.svc.cluster.local");
}

TEST(reports_truncation)
{
    struct reply cut = recorded("cut");
    reads(&cut, DNS_A, DNS_REPLY_TRUNCATED, "127.0.0.2 127.0.0.3");
}

TEST(ignores_records_of_another_type)
{
    struct reply a = recorded("a"), none = recorded("none"), nodata = recorded("nodata");
    struct reply alias = recorded("alias");
    reads(&a, DNS_AAAA, DNS_REPLY_EMPTY, "");
    reads(&a, DNS_SRV, DNS_REPLY_EMPTY, "");
    reads(&alias, DNS_AAAA, DNS_REPLY_EMPTY, "");
    reads(&none, DNS_A, DNS_REPLY_EMPTY, "");
    reads(&nodata, DNS_SRV, DNS_REPLY_EMPTY, "");
}

/* Every truncation of a valid reply is refused, and no changed byte crashes the parser. */
TEST(a_broken_reply_is_refused)
{
    static const char *const names[] = {"a", "aaaa", "alias", "srv"};
    static const enum dns_type types[] = {DNS_A, DNS_AAAA, DNS_A, DNS_SRV};
    for (size_t i = 0; i < 4; i++) {
        struct reply whole = recorded(names[i]), broken = whole;
        for (broken.len = 0; broken.len < whole.len; broken.len++)
            reads(&broken, types[i], DNS_REPLY_BAD, "");
        for (size_t at = 0; at < whole.len; at++) {
            mesh_buf hosts;
            mesh_buf_init(&hosts);
            broken = whole;
            broken.bytes[at] ^= 0xFF;
            enum dns_reply_kind kind = dns_reply_read((mesh_bytes){broken.bytes, broken.len}, types[i], &hosts);
            assert_true(kind == DNS_REPLY_BAD ? hosts.len == 0 : hosts.len < sizeof broken.bytes);
            mesh_buf_fini(&hosts);
        }
    }
}

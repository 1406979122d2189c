/* Tests of the search list: its sources, their precedence, and the order of the names. */

#include "net/discovery/dns/dns.h"
#include "support/check.h"

/* Checks that `name` expands to the names in `expected`, which are separated by spaces. */
static void assert_expands(struct dns_search_sources sources, const char *name, const char *expected)
{
    struct dns_search_names out;
    char joined[1024] = "";
    size_t len = 0;
    dns_search_expand(&sources, name, &out);
    for (size_t i = 0; i < out.count; i++)
        len += (size_t)snprintf(joined + len, sizeof joined - len, "%s%s", i > 0 ? " " : "", out.names[i]);
    assert_string_equal(joined, expected);
}

static void assert_file(const char *file, const char *name, const char *expected)
{
    assert_expands((struct dns_search_sources){.file = file}, name, expected);
}

TEST(ndots_decides_the_order)
{
    assert_file("search a b.c\n", "x", "x.a x.b.c x");
    assert_file("search a b.c\n", "x.y", "x.y x.y.a x.y.b.c");
    assert_file("search a\noptions rotate ndots:2 edns0\n", "x.y", "x.y.a x.y");
    assert_file("search a\noptions ndots:0", "x", "x x.a");
    assert_file("search a\noptions ndots:5", "x.", "x.");
    assert_file("search z\noptions ndots:99", "a.b.c.d.e.f.g.h.i.j.k.l.m.n.o.p",
                "a.b.c.d.e.f.g.h.i.j.k.l.m.n.o.p a.b.c.d.e.f.g.h.i.j.k.l.m.n.o.p.z");
}

TEST(the_last_list_of_the_file_counts)
{
    assert_file("search a\ndomain b\n", "x", "x.b x");
    assert_file("domain b\nsearch\ta.  c # d\r\n;search e\n#search f\nsearch\nsearches g", "x", "x.a x.c x");
    assert_file("search . a a\r\n", "x", "x x.a");
    assert_file("", "x", "x");
    assert_file(NULL, "x", "x");
}

TEST(the_environment_overrides_the_file_which_overrides_the_host)
{
    assert_expands((struct dns_search_sources){.host = "box.h.org"}, "x", "x.h.org x");
    assert_expands((struct dns_search_sources){.host = "box"}, "x", "x");
    assert_expands((struct dns_search_sources){.file = "search a", .host = "box.h"}, "x", "x.a x");
    assert_expands((struct dns_search_sources){"search a\noptions ndots:1", "b c", "ndots:2", "box.h", false}, "x.y",
                   "x.y.b x.y.c x.y");
    assert_expands((struct dns_search_sources){.file = "search a", .local_domain = ""}, "x", "x");
}

TEST(long_lists_and_names_are_bounded)
{
    char text[1024] = "";
    struct dns_search_names out;
    for (unsigned i = 0; i < 2 * DNS_SEARCH_DOMAINS_MAX; i++)
        snprintf(text + strlen(text), sizeof text - strlen(text), "d%u ", i);
    dns_search_expand(&(struct dns_search_sources){.local_domain = text}, "x", &out);
    assert_int_equal(out.count, DNS_SEARCH_DOMAINS_MAX + 1);
    assert_string_equal(out.names[DNS_SEARCH_DOMAINS_MAX], "x");
    memset(text, 0, sizeof text);
    memset(text, 'd', DNS_NAME_MAX_BYTES - 2);
    dns_search_expand(&(struct dns_search_sources){.local_domain = text}, "x", &out);
    assert_int_equal(strlen(out.names[0]), DNS_NAME_MAX_BYTES);
    assert_expands((struct dns_search_sources){.local_domain = text}, "xy", "xy");
}

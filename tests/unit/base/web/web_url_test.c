/* Tests of the validation of URLs, paths, methods and headers. */
#include "support/check.h"

#include "base/web/web_url.h"

#define EACH(...) for (const char *const *at = (const char *const[]){__VA_ARGS__, NULL}; *at != NULL; at++)

static void expect_problem(const char *input, const char *problem, const char *word)
{
    if (word == NULL ? problem != NULL : problem == NULL || strstr(problem, word) == NULL)
        fail_msg("%s: %s", input, problem != NULL ? problem : "accepted");
}

#define PATHS(word, ...) EACH(__VA_ARGS__) expect_problem(*at, web_url_check_path(mesh_str(*at)), word)
#define URLS(word, ...) EACH(__VA_ARGS__) expect_problem(*at, web_url_parse(mesh_str(*at), &(struct web_url){0}), word)

TEST(a_path_stays_below_its_base)
{
    PATHS(NULL, "", "/", "/v1/chat?a=b&c=../..", "/users/@me", "/a//b", "/.well-known/a..b/.../..c", "/a%2Fb%25");
    PATHS("single /", "v1", "//other.test/", "@other.test", ".other.test", ":81/", "http://other.test/", "?a");
    PATHS("segment", "/..", "/.", "/a/../b", "/./", "/..?a", "/%2e%2E/", "/.%2e", "/%252e%252e/", "/%25%32%65/",
          "/..%2fa", "/a%2F..", "/a%5c..%5cb", "/..;a/", "/..%00", "/a%3f/../b");
    PATHS("percent-encode", "/a b", "/a\\b", "/a\r\nHost: b", "/\t", "/\177", "/\303\251", "/?a b");
    PATHS("fragment", "/a#b");
    PATHS("hexadecimal", "/%", "/%2", "/?%zz");
    assert_non_null(web_url_check_path((mesh_bytes){"/a\0b", 4}));
}

TEST(a_url_has_a_maximum_length)
{
    char path[WEB_URL_MAX + 1] = "/";
    memset(path + 1, 'a', WEB_URL_MAX);
    assert_null(web_url_check_path((mesh_bytes){path, WEB_URL_MAX}));
    expect_problem("a long path", web_url_check_path((mesh_bytes){path, WEB_URL_MAX + 1}), "8192");
}

static void expect_origin(const char *text, const char *expected)
{
    struct web_url url;
    char found[400];
    assert_null(web_url_parse(mesh_str(text), &url));
    snprintf(found, sizeof found, "%s %s %u %.*s", url.scheme, url.host, (unsigned)url.port, (int)url.target.len,
             (const char *)url.target.data);
    assert_string_equal(found, expected);
}

TEST(an_absolute_url_has_one_reading)
{
    expect_origin("HTTPS://Api.Example.test", "https api.example.test 443 ");
    expect_origin("http://a_b.test.:8080?to=a@b", "http a_b.test. 8080 ?to=a@b");
    expect_origin("http://[0:0::1]/a", "http [::1] 80 /a");
    expect_origin("http://127.0.0.1:65535/", "http 127.0.0.1 65535 /");
    URLS("http://", "", "/a", "a.test", "ftp://a.test", "file:///a", "http:/a.test", " http://a.test");
    URLS("credentials", "http://u:p@a.test/", "http://a.test@b.test", "http://@a.test");
    URLS("host", "http://", "http:///a", "http://:80", "http://a..test", "http://.a", "http://%61.test", "http://127.1",
         "http://0x7f.0.0.1", "http://0x7f000001", "http://2130706433", "http://0177.0.0.1", "http://127.0.0.1.",
         "http://[::1", "http://[]", "http://[::1%25lo]", "http://::1", "http://[::1]a", "http://a*b");
    URLS("port", "http://a:", "http://a:0", "http://a:65536", "http://a:4294967376", "http://a:+1", "http://a:1b");
    URLS("backslash", "http://a.test\\@b.test");
    URLS("fragment", "http://a.test#@b.test");
}

TEST(methods_and_headers_are_tokens)
{
    EACH("GET", "PATCH", "M-SEARCH")
    {
        assert_null(web_check_method(mesh_str(*at)));
    }
    EACH("", "GET /", "GET\r\n", "CONNECT", "connect", "TRACE", "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA")
    {
        assert_non_null(web_check_method(mesh_str(*at)));
    }
    EACH("Idempotency-Key", "traceparent", "Authorization", "x_1.a")
    {
        assert_null(web_check_header_name(mesh_str(*at)));
    }
    EACH("", "a b", "a:", "a;", ":path", "HOST", "Content-Length", "Transfer-Encoding", "connection", "Upgrade")
    {
        assert_non_null(web_check_header_name(mesh_str(*at)));
    }
    EACH("", "a\tb, \"c\"", "\303\251")
    {
        assert_true(web_is_header_value(mesh_str(*at)));
    }
    EACH("a\r", "\na", "\033")
    {
        assert_false(web_is_header_value(mesh_str(*at)));
    }
    assert_false(web_is_header_value((mesh_bytes){"a\0", 2}));
}

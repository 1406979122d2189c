/* Tests of services and secrets, and of the requests that they complete, on the test kit's clock. */
#include "support/check.h"

#include <unistd.h>

#include <mesh_test.h>

#include "actor/fetch/services.h"
#include "base/term/local_buf.h"
#include "base/web/web_address.h"
#include "node/core/node.h"
#include "support/fixtures/files.h"
#include "support/fixtures/setup.h"
#include "support/fixtures/terms.h"
#include "support/logged.h"
#include "support/record.h"
#include "support/store/folder.h"

static mesh_node *node;
static mesh_reason why;
static struct services_lane lane;

#define ADD(name, ...)                                                                                                 \
    mesh_add_service(node, name, &(mesh_service_options){.size = sizeof(mesh_service_options), __VA_ARGS__}, &why)
#define HEADER(...) .headers = &(mesh_service_header){__VA_ARGS__}, .header_count = 1

static int set_up(void **state)
{
    logged_clear();
    mesh_test_begin(0);
    node = new_node((mesh_node_options){.log = logged_sink});
    assert_int_equal(mesh_set_secret(node, "key", mesh_str("s3cret"), &why), MESH_OK);
    return folder_make(state);
}

static int tear_down(void **state)
{
    assert_int_equal(logged_count("*s3cret*"), 0);
    mesh_test_end();
    return folder_remove(state);
}

FIXTURE(set_up, tear_down)

static void expect_reason(const char *part)
{
    if (strstr(why.text, part) == NULL || strstr(why.text, "s3cret") != NULL)
        fail_msg("%s", why.text);
}

static void expect_secret(const char *name, const char *expected)
{
    LOCAL_BUF(value);
    assert_int_equal(services_read_secret(node->services, name, &value), MESH_OK);
    assert_string_equal((const char *)value.data, expected);
    assert_int_equal(value.len, strlen(expected));
}

static int check(const char *service, const char *method, const char *url, const char *headers)
{
    LOCAL_BUF(list);
    parse_into(&list, headers);
    const struct services_request request = {mesh_str(service), mesh_str(method), mesh_str(url), mesh_buf_term(&list)};
    return services_check(node->services, &request, &lane, &why);
}

static struct web_route expect_sent(const char *service, const char *url, const char *headers, const char *sent_url,
                                    const char *sent_headers)
{
    struct services_prepared prepared;
    LOCAL_BUF(given);
    LOCAL_BUF(expected);
    parse_into(&given, headers);
    parse_into(&expected, sent_headers);
    const struct services_request request = {mesh_str(service), mesh_str("PUT"), mesh_str(url), mesh_buf_term(&given)};
    assert_int_equal(check(service, "PUT", url, headers), MESH_OK);
    assert_int_equal(services_prepare(node->services, &request, &prepared, &why), MESH_OK);
    assert_string_equal(prepared.method, "PUT");
    assert_string_equal(prepared.url, sent_url);
    assert_true(mesh_term_equal(mesh_buf_term(&prepared.headers), mesh_buf_term(&expected)));
    services_release(&prepared);
    return prepared.route;
}

TEST(a_service_adds_its_address_and_credentials)
{
    assert_int_equal(ADD("a", .url = "https://a.test/v1/", .bearer = "key", .max_transfers = 7), MESH_OK);
    assert_int_equal(ADD("b", .url = "http://b.test/v1", .basic = "key", HEADER("X-Version", "2", NULL)), MESH_OK);
    assert_int_equal(ADD("c", .url = "http://c.test", HEADER("x-api-key", "Token ", "key")), MESH_OK);
    assert_false(expect_sent("a", "/chat?x=1", "[{\"authorization\", \"mine\"}, {\"A\", \"\"}]",
                             "https://a.test/v1/chat?x=1", "[{\"A\", \"\"}, {\"Authorization\", \"Bearer s3cret\"}]")
                     .is_untrusted);
    assert_true(strcmp(lane.name, "a") == 0 && lane.max_transfers == 7);
    expect_sent("a", "", "[]", "https://a.test/v1/", "[{\"Authorization\", \"Bearer s3cret\"}]");
    expect_sent("b", "/", "[]", "http://b.test/v1/",
                "[{\"Authorization\", \"Basic czNjcmV0\"}, {\"X-Version\", \"2\"}]");
    assert_int_equal(lane.max_transfers, 256);
    assert_int_equal(mesh_set_secret(node, "key", mesh_str("next"), &why), MESH_OK);
    assert_error(mesh_set_secret(node, "key", mesh_str("s3cret\n"), &why), MESH_EBADHEADER);
    expect_reason("line break");
    expect_sent("c", "/x", "[]", "http://c.test/x", "[{\"x-api-key\", \"Token next\"}]");
}

TEST(a_service_has_its_own_tls_files)
{
    assert_int_equal(ADD("a", .url = "https://a.test", .ca_file = folder_path("ca.pem")), MESH_EINVAL);
    expect_reason("ca.pem: No such file");
    write_text_to(folder_path("ca.pem"), "");
    assert_int_equal(ADD("a", .url = "http://a.test", .ca_file = folder_path("ca.pem")), MESH_EINVAL);
    assert_int_equal(ADD("a", .url = "https://a.test", .key_file = folder_path("ca.pem")), MESH_EINVAL);
    assert_int_equal(ADD("a", .url = "https://a.test", .ca_file = folder_path("ca.pem")), MESH_OK);
    const struct web_route route = expect_sent("a", "/", "[]", "https://a.test/", "[]");
    assert_string_equal(route.ca_file, folder_path("ca.pem"));
    assert_null(route.cert_file);
}

TEST(an_absolute_url_is_untrusted)
{
    const char *const ranges[] = {"127.0.0.0/8", "::1", "10/8/8"};
    struct web_route route = expect_sent(NULL, "HTTPS://Hook.test/a", "[]", "HTTPS://Hook.test/a", "[]");
    assert_true(route.is_untrusted && route.allowed == NULL && lane.max_transfers == 0);
    assert_string_equal(lane.name, "https://hook.test:443");
    assert_int_equal(mesh_allow_fetch_ranges(node, ranges, 3, &why), MESH_EINVAL);
    expect_reason("range 3");
    assert_int_equal(mesh_allow_fetch_ranges(node, ranges, 2, &why), MESH_OK);
    assert_int_equal(mesh_allow_fetch_ranges(node, ranges, 1, &why), MESH_EEXISTS);
    route = expect_sent(NULL, "http://127.0.0.1/", "[]", "http://127.0.0.1/", "[]");
    assert_true(route.is_untrusted && route.allowed->count == 2);
}

TEST(a_bad_request_gets_a_named_error)
{
    assert_int_equal(ADD("a", .url = "https://a.test/v1"), MESH_OK);
    assert_int_equal(check("b", "GET", "/", "[]"), MESH_ENOSERVICE);
    expect_reason("no service b");
    assert_int_equal(check("https://u:s3cret@a.test", "GET", "/", "[]"), MESH_ENOSERVICE);
    expect_reason("no service");
    assert_int_equal(check("a", "CONNECT", "/", "[]"), MESH_EINVAL);
    assert_int_equal(check("a", "GET", "/../s3cret", "[]"), MESH_EBADURL);
    expect_reason("segment");
    assert_int_equal(check("a", "GET", "https://b.test/", "[]"), MESH_EBADURL);
    assert_int_equal(check(NULL, "GET", "/", "[]"), MESH_EBADURL);
    assert_int_equal(check("a", "GET", "/", "[{\"A\", \"s3cret\\r\\nB: c\"}]"), MESH_EBADHEADER);
    expect_reason("the header A: its value has a line break");
    assert_int_equal(check("a", "GET", "/", "[{\"Key: s3cret\", \"\"}]"), MESH_EBADHEADER);
    expect_reason("its name");
    assert_int_equal(check("a", "GET", "/", "[{\"Host\", \"b\"}]"), MESH_EBADHEADER);
    assert_int_equal(check("a", "GET", "/", "[{:a, 1}]"), MESH_EBADHEADER);
    assert_int_equal(check("a", "GET", "/", "%{}"), MESH_EBADHEADER);
    static char large[SERVICES_HEADERS_BYTES_MAX + 16];
    snprintf(large, sizeof large, "[{\"A\", \"%*s\"}]", SERVICES_HEADERS_BYTES_MAX, "");
    assert_int_equal(check("a", "GET", "/", large), MESH_EBADHEADER);
    expect_reason("exceed 32768 bytes");
}

TEST(a_bad_service_is_refused)
{
    assert_error(ADD("a", .url = "https://u:s3cret@a.test"), MESH_EBADURL);
    expect_reason("credentials");
    assert_error(ADD("a", .url = "https://a.test/?key=s3cret"), MESH_EBADURL);
    assert_error(ADD("a", .url = NULL), MESH_EBADURL);
    assert_error(ADD("a b", .url = "https://a.test"), MESH_EBADNAME);
    assert_error(ADD("a", .url = "https://a.test", .bearer = "kye"), MESH_ENOSECRET);
    expect_reason("unknown secret kye");
    assert_error(ADD("a", .url = "https://a.test", .bearer = "sk-s3cret-0123456789abcdef"), MESH_ENOSECRET);
    expect_reason("(not shown)");
    assert_error(ADD("a", .url = "https://a.test", .bearer = "key", .basic = "key"), MESH_EBADHEADER);
    assert_error(ADD("a", .url = "https://a.test", HEADER("Host", "b", NULL)), MESH_EBADHEADER);
    assert_error(ADD("a", .url = "https://a.test", HEADER("A", NULL, NULL)), MESH_EBADHEADER);
    assert_error(ADD("a", .url = "https://a.test", HEADER(NULL, "a", NULL)), MESH_EBADHEADER);
    assert_int_equal(mesh_set_secret(node, "pem", mesh_str("s3cret\ns3cret"), &why), MESH_OK);
    assert_error(ADD("a", .url = "https://a.test", .bearer = "pem"), MESH_EBADHEADER);
    expect_reason("the secret pem has a line break");
    assert_int_equal(mesh_add_service(node, "a", &(mesh_service_options){.url = "http://a"}, NULL), MESH_EINVAL);
    assert_int_equal(ADD("a", .url = "https://a.test"), MESH_OK);
    assert_error(ADD("a", .url = "https://b.test"), MESH_EEXISTS);
}

TEST(a_file_must_be_usable_at_first)
{
    assert_error(mesh_add_secret_file(node, "f", folder_path("f"), &why), MESH_ENOSECRET);
    expect_reason("/f: No such file");
    write_text_to(folder_path("f"), "\357\273\277\r\n");
    assert_error(mesh_add_secret_file(node, "f", folder_path("f"), &why), MESH_ENOSECRET);
    expect_reason("/f is empty");
    write_text_to(folder_path("f"), "\377\376a");
    assert_error(mesh_add_secret_file(node, "f", folder_path("f"), &why), MESH_ENOSECRET);
    expect_reason("UTF-16");
    write_text_to(folder_path("f"), "\357\273\277 a\nb \r\n\n");
    assert_int_equal(mesh_add_secret_file(node, "key", folder_path("f"), &why), MESH_EEXISTS);
    assert_int_equal(mesh_add_secret_file(node, "f", folder_path("f"), &why), MESH_OK);
    assert_int_equal(mesh_set_secret(node, "f", mesh_str("other"), &why), MESH_EEXISTS);
    expect_secret("f", " a\nb ");
}

TEST(a_file_is_reread_after_a_second)
{
    write_text_to(folder_path("one"), "1\n");
    write_text_to(folder_path("two"), "2");
    assert_int_equal(symlink("one", folder_path("f")), 0);
    assert_int_equal(mesh_add_secret_file(node, "f", folder_path("f"), &why), MESH_OK);
    assert_int_equal(symlink("two", folder_path("next")), 0);
    assert_int_equal(rename(folder_path("next"), folder_path("f")), 0);
    mesh_test_advance(999);
    expect_secret("f", "1");
    mesh_test_advance(1);
    expect_secret("f", "2");
    write_text_to(folder_path("two"), "3");
    mesh_test_advance(1000);
    expect_secret("f", "3");
}

TEST(the_last_good_value_stays)
{
    write_text_to(folder_path("f"), "good");
    assert_int_equal(mesh_add_secret_file(node, "f", folder_path("f"), &why), MESH_OK);
    assert_int_equal(ADD("a", .url = "http://a.test", .bearer = "f"), MESH_OK);
    assert_int_equal(unlink(folder_path("f")), 0);
    for (int i = 0; i < 60; i++) {
        mesh_test_advance(1000);
        expect_secret("f", "good");
    }
    assert_logged("WARN keeping the last value of a secret secret=f reason=*No such file*");
    assert_int_equal(logged_count("WARN keeping*"), 0);
    write_text_to(folder_path("f"), "s3cret\nB: c");
    mesh_test_advance(1000);
    expect_sent("a", "/", "[]", "http://a.test/", "[{\"Authorization\", \"Bearer good\"}]");
    assert_int_equal(logged_count("WARN keeping*line break*"), 1);
    write_text_to(folder_path("f"), "better");
    mesh_test_advance(1000);
    expect_sent("a", "/", "[]", "http://a.test/", "[{\"Authorization\", \"Bearer better\"}]");
}

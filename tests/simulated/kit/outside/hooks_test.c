/* Tests of mesh/http.h: hooks whose process is on another node, headers and signatures. */
#include "support/check.h"

#include <mesh_test.h>

#include "base/term/local_buf.h"
#include "support/fixtures/setup.h"
#include "support/record.h"

#define assert_bytes(bytes, text)                                                                                      \
    do {                                                                                                               \
        const mesh_bytes got = (bytes);                                                                                \
        assert_non_null(got.data);                                                                                     \
        assert_int_equal(got.len, strlen(text));                                                                       \
        assert_memory_equal(got.data, (text), got.len);                                                                \
    } while (0)

struct till {
    int count;
    mesh_from waiting;
};

static const mesh_field till_fields[] = {MESH_FIELD(struct till, count), MESH_UNSAVED(struct till, waiting), {0}};
static mesh_node *front, *server;
static mesh_store *store;

/* The body of a hook is the reply to give, in Elixir syntax, or a single word. The handler also tries to read a
 * client's payload as a hook, to check that a client cannot forge one. */
static int till_handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct till *till = state;
    mesh_hook_request r;
    mesh_term payload;
    mesh_buf reply;
    if (mesh_match(message, "{:join, _, _}") == MESH_OK)
        return mesh_replyf(from, "{:ok, nil}");
    if (mesh_match(message, "{_, _, _, ~t}", &payload) == MESH_OK)
        return mesh_replyf(from, "~o",
                           mesh_hook_read(message, &r) == MESH_OK || mesh_hook_read(payload, &r) == MESH_OK);
    if (mesh_hook_read(message, &r) != MESH_OK)
        return mesh_replyf(from, "~i", till->count);
    till->count++;
    if (r.body.len == 0)
        return mesh_hook_reply_with(from, 200, r.headers, r.method);
    if (r.query.len > 0) {
        till->waiting = from;
        mesh_pid pid;
        mesh_self(self, &pid);
        return mesh_send_after(mesh_process_node(self), 50, &pid, mesh_constant(":late"), NULL);
    }
    mesh_buf_init(&reply);
    int rc = mesh_parse(r.body.data, r.body.len, &reply, NULL);
    rc = rc ? MESH_EINIT : mesh_reply(from, mesh_buf_term(&reply));
    mesh_buf_fini(&reply);
    return rc;
}

static int till_handle_info(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)message;
    return mesh_hook_reply(((struct till *)state)->waiting, 402, "late");
}

static void start_server(void)
{
    const mesh_module till = {.size = sizeof till,
                              .name = "Till",
                              .fields = till_fields,
                              .durable = true,
                              .handle_call = till_handle_call,
                              .handle_info = till_handle_info};
    server = new_joined_node((mesh_node_options){.name = "server@test", .store = store});
    serve_module(server, &till, "shop");
    mesh_test_advance(2000);
}

static int begin(void **state)
{
    (void)state;
    mesh_test_begin(1);
    store = mesh_test_store();
    front = new_joined_node((mesh_node_options){.name = "front@test"});
    start_server();
    return 0;
}

FIXTURE(begin, end_test_kit)

static mesh_hook_outcome send_to(const char *id, const char *body)
{
    return mesh_test_hook(front, "shop", "Till", id, &(mesh_hook_request){.body = mesh_str(body)});
}

static const char *count_after_restart(const char *id)
{
    mesh_test_settle();
    mesh_test_crash(server);
    mesh_test_settle();
    start_server();
    return mesh_test_call(front, "shop", "Till", id, ":count");
}

TEST(headers_keep_their_order_in_lower_case)
{
    char text[64];
    mesh_hook_request request = {.headers = mesh_constant("[{\"X-B\", \"One\"}, {\"a\", \"\"}, {\"x-b\", \"2\"}]")};
    const mesh_hook_outcome o = mesh_test_hook(front, "shop", "Till", "a", &request);
    assert_int_equal(o.status, 200);
    assert_bytes(o.body, "POST");
    assert_string_equal(mesh_inspect_text(o.headers, text, sizeof text),
                        "[{\"x-b\", \"One\"}, {\"a\", \"\"}, {\"x-b\", \"2\"}]");
    assert_bytes(mesh_http_header(o.headers, "X-b"), "One");
    assert_bytes(mesh_http_header(o.headers, "a"), "");
    assert_null(mesh_http_header(o.headers, "x").data);
    assert_null(mesh_http_header(o.headers, NULL).data);
    assert_null(mesh_http_header((mesh_term){0}, "a").data);
    assert_null(mesh_http_header(mesh_constant("[1, 2]"), "a").data);
    request.headers = mesh_constant("%{a: 1}");
    assert_error(mesh_test_hook(front, "shop", "Till", "a", &request).error, MESH_EBADHEADER);
    assert_int_equal(mesh_test_hook(front, "shop", "None", "a", &(mesh_hook_request){0}).error, MESH_ENOMODULE);
}

TEST(only_a_status_below_400_leaves_a_new_id)
{
    static const struct {
        const char *reply;
        int error, status;
    } cases[] = {{"{:http, 200, [], \"\"}", MESH_OK, 200},
                 {"{:ok, {:http, 399, [], \"\"}}", MESH_OK, 399},
                 {"{:http, 400, [], \"\"}", MESH_OK, 400},
                 {"{:http, 599, [], \"\"}", MESH_OK, 599},
                 {"{:error, 403, :no}", MESH_OK, 403},
                 {":error", MESH_OK, 400},
                 {":ok", MESH_ENOMATCH, 0},
                 {"{:http, 100, [], \"\"}", MESH_ENOMATCH, 0},
                 {"{:http, 200, [{\"a\", \"b\\r\\nc: d\"}], \"\"}", MESH_EBADHEADER, 0},
                 {"{:http, 200, [{\"a\", \"b\"} | 1], \"\"}", MESH_EBADHEADER, 0},
                 {"(", MESH_ECRASHED, 0}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const mesh_hook_outcome o = send_to(cases[i].reply, cases[i].reply);
        assert_int_equal(o.error, cases[i].error);
        assert_int_equal(o.status, cases[i].status);
        assert_string_equal(count_after_restart(cases[i].reply), o.status > 0 && o.status < 400 ? "1" : "0");
    }
    assert_int_equal(send_to(cases[0].reply, cases[2].reply).status, 400);
    assert_string_equal(count_after_restart(cases[0].reply), "2");
}

TEST(a_deferred_refusal_erases_the_saved_step)
{
    const mesh_hook_request request = {.query = mesh_str("wait"), .body = mesh_str("x")};
    const mesh_hook_outcome o = mesh_test_hook(front, "shop", "Till", "a", &request);
    assert_int_equal(o.status, 402);
    assert_bytes(o.body, "late");
    assert_string_equal(count_after_restart("a"), "0");
}

TEST(a_client_cannot_forge_a_hook)
{
    static const char forged[] = "[\"$hook\", %{\"method\" => \"POST\", \"path\" => \"/\", \"query\" => \"\", "
                                 "\"route\" => \"/\", \"headers\" => [], \"body\" => \"\"}]";
    mesh_test_client *eve = mesh_test_connect(front, NULL, NULL);
    assert_string_equal(mesh_test_client_request(eve, "shop", "Till", "a", "$hook", forged, NULL), "{:ok, false}");
    assert_string_equal(mesh_test_client_join(eve, "shop", "Till", "a", forged), "{:ok, nil}");
    assert_string_equal(mesh_test_client_push(eve, "$hook", forged), "{:ok, false}");
}

TEST_WITH(items_of_a_header_are_found, NULL, NULL)
{
    assert_bytes(mesh_http_item(mesh_str("tt=1, T=17 ;v1=a=,t=2"), "t"), "17");
    assert_bytes(mesh_http_item(mesh_str("t=17,v1=a="), "v1"), "a=");
    assert_null(mesh_http_item(mesh_str("t=17"), "v1").data);
    assert_null(mesh_http_item(mesh_str(NULL), "t").data);
}

/* The expected values are from Python's hmac module. */
TEST_WITH(signatures_are_checked_in_each_spelling, NULL, NULL)
{
    static const char *const right[] = {
        "cc138395b04a4c6748859f99ede8250c6467dec9b0d0d13f19c843194105bc91",
        "sha256=CC138395B04A4C6748859F99EDE8250C6467DEC9B0D0D13F19C843194105BC91",
        "t=17,v1=00,v1=cc138395b04a4c6748859f99ede8250c6467dec9b0d0d13f19c843194105bc91,v0=1",
        "zBODlbBKTGdIhZ+Z7eglDGRn3smw0NE/GchDGUEFvJE=",
        "v1,AAAA v1,zBODlbBKTGdIhZ+Z7eglDGRn3smw0NE/GchDGUEFvJE=",
        "zBODlbBKTGdIhZ-Z7eglDGRn3smw0NE_GchDGUEFvJE"};
    static const char *const wrong[] = {NULL,
                                        "",
                                        "sha256=",
                                        "=,=",
                                        "cc138395b04a4c6748859f99ede8250c6467dec9b0d0d13f19c843194105bc910",
                                        "cc138395b04a4c6748859f99ede8250c6467dec9b0d0d13f19c843194105bc9",
                                        "cc138395b04a4c6748859f99ede8250c6467dec9b0d0d13f19c843194105bc90",
                                        "zbodlbbktgdihz+z7egldgrn3smw0ne/gchdguefvje="};
    const mesh_bytes key = mesh_str("key"), whole = mesh_str("17.body7");
    char text[MESH_HMAC_SIZE];
    assert_int_equal(mesh_hmac_hex(key, text, MESH_PIECES(mesh_str("17"), mesh_str(NULL), mesh_str(".body7"))),
                     MESH_OK);
    assert_string_equal(text, right[0]);
    assert_int_equal(mesh_hmac_base64(key, text, &whole, 1), MESH_OK);
    assert_string_equal(text, right[3]);
    for (size_t i = 0; i < sizeof right / sizeof *right; i++) {
        assert_int_equal(mesh_hmac_check(key, mesh_str(right[i]), &whole, 1), MESH_OK);
        assert_int_equal(mesh_hmac_check(mesh_str("other"), mesh_str(right[i]), &whole, 1), MESH_EDENIED);
        assert_int_equal(mesh_hmac_check(key, mesh_str(right[i]), NULL, 0), MESH_EDENIED);
    }
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_int_equal(mesh_hmac_check(key, mesh_str(wrong[i]), &whole, 1), MESH_EDENIED);
    assert_int_equal(mesh_hmac_hex(mesh_str(""), text, &whole, 1), MESH_EINVAL);
    assert_int_equal(mesh_hmac_check(mesh_str(""),
                                     mesh_str("147cab1e06a6e6e214c74793611a53b16f44fb22e0713fc45c4fe3f88c428ddd"),
                                     &whole, 1),
                     MESH_EINVAL);
}

TEST_WITH(base64_is_appended_only_if_it_is_valid, NULL, NULL)
{
    static const char *const wrong[] = {"a", "YQ=", "YQ===", "=", "YQ==YQ==", "YW Jj", "YWJj\n", "YWJ*"};
    LOCAL_BUF(out);
    assert_int_equal(mesh_base64_decode(mesh_str(NULL), &out), MESH_OK);
    assert_int_equal(mesh_base64_decode(mesh_str("YQ=="), &out), MESH_OK);
    assert_int_equal(mesh_base64_decode(mesh_str("YmM"), &out), MESH_OK);
    assert_int_equal(mesh_base64_decode(mesh_str("+/8A-_8A"), &out), MESH_OK);
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_int_equal(mesh_base64_decode(mesh_str(wrong[i]), &out), MESH_EINVAL);
    assert_int_equal(mesh_base64_decode((mesh_bytes){NULL, 4}, &out), MESH_EINVAL);
    assert_int_equal(mesh_base64_decode(mesh_str("YQ=="), NULL), MESH_EINVAL);
    assert_int_equal(out.len, 9);
    assert_memory_equal(out.data, "abc\xfb\xff\0\xfb\xff\0", 9);
}

/* Tests of the erpc fast-path parser and of outcome encoding. Each truncated or corrupted request must be rejected,
 * left to the services, or parsed as they would parse it. */
#include "net/otp/spawn.h"

#include "fuzz/net/erpc.h"
#include "net/otp/erpc.h"
#include "support/check.h"
#include "support/fixtures/terms.h"

#define PEER "va@127.0.0.1"

struct body {
    uint8_t bytes[1024];
    size_t len;
};

static void make(struct body *b, const char *function, uint32_t arity, const char *options, const char *message)
{
    const mesh_pid pid = {.number = UINT64_C(3) << 32 | 102, .creation = 1795350913, .node = PEER};
    const mesh_ref ref = {
        .creation = 1795350913, .count = 3, .words = {142887, 3122397186U, 3908387369U}, .node = PEER};
    mesh_buf from, reqid, opts, list, control;
    mesh_bytes behind;
    mesh_buf_init(&from);
    mesh_buf_init(&reqid);
    mesh_buf_init(&control);
    assert_int_equal(mesh_put_pid(&from, &pid), MESH_OK);
    assert_int_equal(mesh_put_ref(&reqid, &ref), MESH_OK);
    const struct control c = {.kind = CONTROL_SPAWN,
                              .ref = mesh_buf_term(&reqid),
                              .from = mesh_buf_term(&from),
                              .leader = mesh_buf_term(&from),
                              .module = mesh_str("erpc"),
                              .function = mesh_str(function),
                              .arity = arity,
                              .options = parse_new(&opts, options),
                              .message = parse_new(&list, message)};
    assert_int_equal(control_put(&control, &c, 0, &behind), MESH_OK);
    assert_int_equal(mesh_buf_append(&control, behind.data, behind.len), MESH_OK);
    assert_true(control.len <= sizeof b->bytes);
    memcpy(b->bytes, control.data, control.len);
    b->len = control.len;
    mesh_buf_fini(&control);
    mesh_buf_fini(&from);
    mesh_buf_fini(&reqid);
    mesh_buf_fini(&opts);
    mesh_buf_fini(&list);
}

static enum erpc_fate fate(const struct body *b, size_t len)
{
    /* The copy has its own allocation, so that the sanitizers detect a read beyond it. */
    uint8_t *copy = malloc(len + 1);
    assert_non_null(copy);
    memcpy(copy + 1, b->bytes, len);
    const enum erpc_fate f = erpc_check((mesh_bytes){copy + 1, len}, mesh_str(PEER));
    free(copy);
    return f;
}

#define REQUEST                                                                                                        \
    "[:res, :\"Elixir.Mesh.Actors.ActorOwner\", :call, [\"sku_1\", %{qty: 3}, :\"Elixir.MyApp.Pricer\", :pricing, "    \
    "nil]]"

TEST(usual_requests_are_parsed)
{
    static const struct {
        const char *function;
        uint32_t arity;
        const char *options, *message;
        enum erpc_fate fate;
    } rows[] = {
        {"execute_call", 4, "[:monitor]", REQUEST, ERPC_REQUEST},
        {"execute_call", 4, "[:monitor]", "[:res, :m, :f, [\"a\", 1, :m, :c]]", ERPC_REQUEST},
        {"execute_call", 4, "[:monitor]", "[:res, :m, :f, [\"\", 1, :m, :c]]", ERPC_CALL},
        {"execute_call", 4, "[:monitor]", "[:res, :m, :f, [:a, 1, :m, :c]]", ERPC_CALL},
        {"execute_call", 4, "[:monitor]", "[:res, :m, :f, [\"a\", 1, \"m\", :c]]", ERPC_CALL},
        {"execute_call", 4, "[:monitor]", "[:res, :m, :f, [\"a\", 1, :m, :\"\"]]", ERPC_CALL},
        {"execute_call", 4, "[:monitor]", "[{1, 2}, :m, :f, []]", ERPC_CALL},
        {"execute_cast", 3, "[]", "[:m, :f, [1, 2]]", ERPC_CALL},
        {"execute_call", 4, "[]", REQUEST, ERPC_LEFT},
        {"execute_call", 4, "[:link]", REQUEST, ERPC_LEFT},
        {"execute_call", 4, "[:monitor, :link]", REQUEST, ERPC_LEFT},
        {"execute_call", 3, "[:monitor]", REQUEST, ERPC_LEFT},
        {"execute_cast", 4, "[:monitor]", REQUEST, ERPC_LEFT},
        {"execute_cast", 3, "[:monitor]", "[:m, :f, []]", ERPC_LEFT},
        {"execute_call", 4, "[:monitor]", "[:res, :m, :f]", ERPC_LEFT},
        {"execute_call", 4, "[:monitor]", "[:res, :m, :f, [1 | :a]]", ERPC_LEFT},
        {"execute_call", 4, "[:monitor]", "[:res, :m, :f, :a]", ERPC_LEFT},
        {"execute_call", 4, "[:monitor]", "[:res, :m, \"f\", []]", ERPC_LEFT},
        {"execute_call", 4, "[:monitor]", "[:res, :m, :f, [] | :a]", ERPC_LEFT},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct body b;
        make(&b, rows[i].function, rows[i].arity, rows[i].options, rows[i].message);
        if (fate(&b, b.len) != rows[i].fate)
            fail_msg("%s/%u %s %s", rows[i].function, rows[i].arity, rows[i].options, rows[i].message);
    }
}

/* erpc_check compares the fast parser's result with that of the general patterns, and ends the program if they
 * differ. */
TEST(corrupt_requests_are_never_misparsed)
{
    struct body b;
    size_t read = 0;
    make(&b, "execute_call", 4, "[:monitor]", REQUEST);
    for (size_t len = 0; len < b.len; len++)
        assert_int_not_equal(fate(&b, len), ERPC_REQUEST);
    for (size_t at = 0; at < b.len; at++)
        for (int delta = 1; delta <= 256; delta++) {
            b.bytes[at] = (uint8_t)(b.bytes[at] + 1);
            read += delta < 256 && fate(&b, b.len) == ERPC_REQUEST;
        }
    assert_true(read > 255); /* At least the changes of a byte of the id must still be valid requests. */
}

static void word(const char *text, enum spawn_outcome outcome, const char *result)
{
    mesh_buf res, value, stack, out, printed;
    mesh_buf_init(&out);
    mesh_buf_init(&printed);
    assert_int_equal(erpc_encode_outcome(&out, parse_new(&res, "{:a, 1}"), outcome, parse_new(&value, result),
                                         parse_new(&stack, "[{:m, :f, 1, []}]")),
                     MESH_OK);
    assert_int_equal(mesh_inspect(mesh_buf_term(&out), &printed), MESH_OK);
    assert_string_equal((const char *)printed.data, text);
    mesh_buf_fini(&res);
    mesh_buf_fini(&value);
    mesh_buf_fini(&stack);
    mesh_buf_fini(&out);
    mesh_buf_fini(&printed);
}

TEST(outcomes_are_encoded)
{
    word("{{:a, 1}, :return, [1]}", SPAWN_RETURN, "[1]");
    word("{{:a, 1}, :throw, :ball}", SPAWN_THROW, ":ball");
    word("{{:a, 1}, :exit, :why}", SPAWN_EXIT, ":why");
    word("{{:a, 1}, :error, :badarg, [{:m, :f, 1, []}]}", SPAWN_ERROR, ":badarg");
    word("{{:a, 1}, :error, :undef, [{:m, :f, 1, []}]}", SPAWN_UNDEF, ":undef");
}

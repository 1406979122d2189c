/* Tests of parsing epmd's names reply: a recorded reply, every truncation and one-byte change of it, and malformed
 * lines. */

#include "net/distribution/epmd/epmd.h"
#include "support/check.h"

/* A reply that was recorded from the epmd of OTP 25, on port 4370, with two registered nodes. */
static const char recorded[] = "\0\0\x11\x12"
                               "name beta at port 36051\n"
                               "name alpha at port 41839\n";
enum { RECORDED_BYTES = sizeof recorded - 1 };

static mesh_bytes bytes_of(const char *text, size_t len)
{
    return (mesh_bytes){text, len};
}

/* Returns the names in a reply, each followed by a space, or NULL if it is refused. `*bad` counts the skipped lines. */
static const char *names_in(mesh_bytes reply, char *out, size_t size, uint32_t *bad)
{
    mesh_bytes text, name;
    enum refusal why;
    uint16_t port;
    size_t len = 0;
    if (epmd_read_names(reply, &text, &why) != EPMD_COMPLETE) {
        assert_int_equal(why, REFUSAL_MALFORMED);
        return NULL;
    }
    out[0] = 0;
    *bad = 0;
    for (size_t i = 0; i < text.len; i++)
        *bad += ((const char *)text.data)[i] == '\n';
    while (epmd_next_name(&text, &name, &port)) {
        --*bad;
        assert_true(port > 0 && name.len > 0);
        assert_true((const char *)name.data >= (const char *)reply.data + 4 &&
                    (const char *)name.data + name.len < (const char *)reply.data + reply.len);
        len += (size_t)snprintf(out + len, size - len, "%.*s ", (int)name.len, (const char *)name.data);
        assert_true(len < size);
    }
    return out;
}

TEST(a_recorded_answer_is_read)
{
    mesh_bytes text, name;
    enum refusal why;
    uint16_t port;
    assert_int_equal(epmd_read_names(bytes_of(recorded, RECORDED_BYTES), &text, &why), EPMD_COMPLETE);
    assert_true(epmd_next_name(&text, &name, &port));
    assert_int_equal(name.len, 4);
    assert_memory_equal(name.data, "beta", 4);
    assert_int_equal(port, 36051);
    assert_true(epmd_next_name(&text, &name, &port));
    assert_memory_equal(name.data, "alpha", 5);
    assert_int_equal(port, 41839);
    assert_int_equal(text.len, 0);
    assert_false(epmd_next_name(&text, &name, &port));
    assert_false(epmd_next_name(&text, &name, &port));
}

TEST(an_epmd_without_nodes_sends_its_port_only)
{
    char out[64];
    uint32_t bad;
    assert_string_equal(names_in(bytes_of("\0\0\x11\x11", 4), out, sizeof out, &bad), "");
    assert_int_equal(bad, 0);
}

TEST(every_truncation_is_refused_or_ends_with_a_line)
{
    char out[128];
    uint32_t bad;
    for (size_t len = 0; len < RECORDED_BYTES; len++) {
        /* The copy has the exact size, so that the sanitizers detect a read beyond its end. */
        char *exact = malloc(len > 0 ? len : 1);
        assert_non_null(exact);
        memcpy(exact, recorded, len);
        const char *names = names_in(bytes_of(exact, len), out, sizeof out, &bad);
        if (len == 4)
            assert_string_equal(names, "");
        else if (len == 28)
            assert_string_equal(names, "beta ");
        else
            assert_null(names);
        free(exact);
    }
}

TEST(every_one_byte_change_leaves_the_other_lines)
{
    char changed[RECORDED_BYTES], out[128];
    uint32_t bad = 0;
    for (size_t i = 0; i < RECORDED_BYTES; i++) {
        for (unsigned v = 0; v < 256; v++) {
            memcpy(changed, recorded, RECORDED_BYTES);
            changed[i] = (char)v;
            const char *names = names_in(bytes_of(changed, RECORDED_BYTES), out, sizeof out, &bad);
            bool end_lost = i == RECORDED_BYTES - 1 && v != '\n';
            assert_int_equal(names == NULL, end_lost);
            if (names == NULL)
                continue;
            assert_true(bad <= 2);
            if (i < 28)
                assert_non_null(strstr(i == 27 && v != '\n' ? "alpha " : names, "alpha "));
            else
                assert_non_null(strstr(names, "beta "));
        }
    }
}

TEST(malformed_lines_are_skipped)
{
    static const char *const lines[] = {
        "\n",
        "name\n",
        "name \n",
        "name  at port\n",
        "name a at port \n",
        "name a at port 0\n",
        "name a at port 65536\n",
        "name a at port 99999999999999999999\n",
        "name a at port -1\n",
        "name a at port 1 \n",
        "name a at port 1\r\n",
        "name a@b at port 1\n",
        "name a\tb at port 1\n",
        "name a\x7F at port 1\n",
        "Name a at port 1\n",
        "active name a at port 1\n",
        " name a at port 1\n",
    };
    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
        char reply[128] = {0}, out[64];
        uint32_t bad = 0;
        int len = snprintf(reply + 4, sizeof reply - 4, "%sname good at port 1\n", lines[i]);
        assert_string_equal(names_in(bytes_of(reply, 4 + (size_t)len), out, sizeof out, &bad), "good ");
        assert_int_equal(bad, 1);
    }
}

TEST(an_answer_that_is_too_long_is_refused)
{
    char *reply = malloc(EPMD_NAMES_MAX_BYTES + 1);
    mesh_bytes text, name;
    enum refusal why;
    uint16_t port;
    assert_non_null(reply);
    memset(reply, '\n', EPMD_NAMES_MAX_BYTES + 1);
    assert_int_equal(epmd_read_names(bytes_of(reply, EPMD_NAMES_MAX_BYTES + 1), &text, &why), EPMD_REFUSED);
    assert_int_equal(why, REFUSAL_LENGTH);
    assert_int_equal(epmd_read_names(bytes_of(reply, EPMD_NAMES_MAX_BYTES), &text, &why), EPMD_COMPLETE);
    assert_false(epmd_next_name(&text, &name, &port));
    assert_int_equal(text.len, 0);
    free(reply);
}

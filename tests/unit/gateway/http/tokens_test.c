/* Tests of bearer tokens: the forms of a file, comparison, and reloading on a logical clock. */
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "gateway/http/tokens.h"
#include "support/check.h"
#include "support/shortage.h"

#define BYTES(literal)                                                                                                 \
    {                                                                                                                  \
        literal, sizeof(literal) - 1                                                                                   \
    }

static uint64_t now_ms;
static mesh_reason reason;

static bool accepts(struct tokens *tokens, const char *token)
{
    char header[512];
    snprintf(header, sizeof header, "Bearer %s", token);
    return tokens_accept(tokens, header);
}

static void save(const char *path, const char *text)
{
    const int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0600);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, text, strlen(text)), strlen(text));
    close(fd);
}

/* Advances the clock until a change of the file has settled, and checks that it has no effect before that. */
static enum secret_change settle(struct tokens *tokens)
{
    assert_int_equal(tokens_refresh(tokens, now_ms, &reason), SECRET_UNCHANGED);
    assert_int_equal(tokens_refresh(tokens, now_ms + SECRET_SETTLE_MS - 1, &reason), SECRET_UNCHANGED);
    now_ms += SECRET_SETTLE_MS;
    return tokens_refresh(tokens, now_ms, &reason);
}

TEST(tokens_must_match_exactly)
{
    static const char *const bad[] = {
        "Bearer",       "Bearer ", "Bearer secre",  "Bearer secrets",       "Bearer  secret",
        "Basic secret", "secret",  "Bearer Secret", "Bearer secret\nother", NULL};
    struct tokens *tokens = tokens_parse(mesh_str("secret\nother"), &reason);
    assert_true(tokens_accept(tokens, "Bearer secret"));
    assert_true(tokens_accept(tokens, "bearer secret"));
    assert_true(tokens_accept(tokens, "Bearer other \t"));
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++)
        assert_false(tokens_accept(tokens, bad[i]));
    tokens_destroy(tokens);
}

TEST(files_are_read_as_people_save_them)
{
    static const mesh_bytes files[] = {
        BYTES("a b\nc\n"),
        BYTES("a b\nc"),
        BYTES("a b\r\nc\r\n"),
        BYTES("a b\rc\r"),
        BYTES("\xef\xbb\xbf"
              "a b\r\nc"),
        BYTES("\n \n\ta b \n\n  c\t\n \n"),
    };
    for (size_t i = 0; i < sizeof files / sizeof files[0]; i++) {
        struct tokens *tokens = tokens_parse(files[i], &reason);
        assert_non_null(tokens);
        assert_int_equal(tokens_count(tokens), 2);
        assert_true(accepts(tokens, "a b") && accepts(tokens, "c"));
        assert_false(accepts(tokens, "a") || accepts(tokens, ""));
        tokens_destroy(tokens);
    }
}

/* A client may send the line as it is in the file. */
TEST(any_printable_line_is_a_token)
{
    char longest[TOKENS_LENGTH_MAX + 2] = "";
    memset(longest, 'x', TOKENS_LENGTH_MAX);
    const char *const lines[] = {"#one", "  two", "three ", "\"four\", five=", longest};
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        struct tokens *tokens = tokens_parse(mesh_str(lines[i]), &reason);
        assert_true(tokens != NULL && accepts(tokens, lines[i]));
        longest[TOKENS_LENGTH_MAX] = lines[i] == longest ? 'x' : '\0';
        assert_false(accepts(tokens, longest));
        tokens_destroy(tokens);
    }
    assert_null(tokens_parse(mesh_str(longest), &reason));
}

TEST(errors_name_the_line_but_no_token)
{
    char many[2 * TOKENS_MAX + 3] = "";
    for (size_t i = 0; i + 1 < sizeof many; i++)
        many[i] = i % 2 == 0 ? 'x' : '\n';
    const char *const cases[][2] = {
        {" \r\n", "file:1: expected a token, got an empty file"},
        {"one\r\ntwo\xc2\xa0\n", "file:2: expected printable ASCII as the token, got another character in column 4"},
        {"one\ntw\xf6\n", "file:2: the text is not UTF-8"},
        {"# for the shop\none\n", "file:1: expected only tokens, got a line that begins with #; delete it"},
        {"one\n#two\nthree\n", "file:2: expected only tokens, got a line that begins with #; delete it"},
        {many, "file:65: expected at most 64 tokens"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        save("file", cases[i][0]);
        assert_null(tokens_open("file", &reason));
        assert_string_equal(reason.text, cases[i][1]);
    }
    assert_int_equal(truncate("file", SECRET_FILE_MAX_BYTES + 1), 0);
    assert_null(tokens_open("file", &reason));
    assert_string_equal(reason.text, "file: expected at most 65536 bytes");
    assert_int_equal(chmod("file", 0640), 0);
    assert_null(tokens_open("file", &reason));
    assert_non_null(strstr(reason.text, "chmod 400"));
    assert_null(tokens_open(".", &reason));
    assert_string_equal(reason.text, ".: expected a regular file");
    unlink("file");
}

static void assert_replaced(struct tokens *tokens, const char *before, const char *after)
{
    assert_int_equal(settle(tokens), SECRET_RELOADED);
    assert_true(accepts(tokens, after));
    assert_false(accepts(tokens, before));
    assert_int_equal(settle(tokens), SECRET_UNCHANGED);
}

TEST(every_kind_of_change_is_noticed)
{
    save("file", "one\n");
    assert_int_equal(symlink("file", "link"), 0);
    struct tokens *tokens = tokens_open("link", &reason);
    save("file", "two\n");
    assert_replaced(tokens, "one", "two");
    save("next", "six");
    assert_int_equal(rename("next", "file"), 0);
    assert_replaced(tokens, "two", "six");
    save("other", "ten\n");
    assert_int_equal(symlink("other", "next"), 0);
    assert_int_equal(rename("next", "link"), 0);
    assert_replaced(tokens, "six", "ten");
    tokens_destroy(tokens);
    assert_int_equal(unlink("file") | unlink("other") | unlink("link"), 0);
}

static void assert_kept(struct tokens *tokens, const char *why)
{
    assert_int_equal(settle(tokens), SECRET_KEPT);
    assert_non_null(strstr(reason.text, why));
    assert_true(accepts(tokens, "first") && accepts(tokens, "second"));
    assert_false(accepts(tokens, "") || accepts(tokens, "sec") || accepts(tokens, "th"));
    assert_int_equal(tokens_refresh(tokens, now_ms + SECRET_REMIND_MS - 1, &reason), SECRET_UNCHANGED);
    now_ms += SECRET_REMIND_MS;
    assert_int_equal(tokens_refresh(tokens, now_ms, &reason), SECRET_KEPT);
}

TEST(an_unusable_file_leaves_the_tokens_in_use)
{
    save("file", "first\nsecond\n");
    struct tokens *tokens = tokens_open("file", &reason);
    save("file", "");
    assert_kept(tokens, "empty");
    save("file", "first\nsec");
    assert_kept(tokens, "in the middle of a token");
    save("file", "first\nsecond\nth");
    assert_kept(tokens, "in the middle of a token");
    unlink("file");
    assert_kept(tokens, "No such file");
    const rlim_t usual = shortage_leave_descriptors(0);
    assert_kept(tokens, "Too many open files");
    shortage_limit_descriptors(usual);
    save("file", "thir"); /* A slow writer has written only part of the token. */
    assert_int_equal(tokens_refresh(tokens, now_ms, &reason), SECRET_UNCHANGED);
    assert_false(accepts(tokens, "thir"));
    now_ms += SECRET_SETTLE_MS;
    save("file", "third\n");
    assert_replaced(tokens, "first", "third");
    tokens_destroy(tokens);
    unlink("file");
}

/* Kubernetes mounts a secret with root as the owner, and gives the pod access through the group. */
TEST(the_group_may_read_a_file_of_root)
{
    save("file", "one\n");
    assert_int_equal(chmod(".", 0711) | chmod("file", 0440), 0);
    if (geteuid() == 0 && seteuid(65534) == 0) {
        struct tokens *tokens = tokens_open("file", &reason);
        assert_int_equal(seteuid(0), 0);
        assert_non_null(tokens);
        tokens_destroy(tokens);
    } else {
        puts("skipped: reading a file of root as another user needs root");
    }
    unlink("file");
}

int main(void)
{
    char folder[] = "/tmp/mesh-tokens-XXXXXX";
    if (mkdtemp(folder) == NULL || chdir(folder) != 0)
        return 1;
    const int failed = cases_run(NULL, NULL);
    rmdir(folder);
    return failed;
}

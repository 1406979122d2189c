/* Tests of quoting, word wrapping, spelling suggestions and command-line tokenizing. */
#include "support/check.h"

#include "cli/text/args.h"
#include "cli/text/text.h"

TEST(help_wraps_on_a_narrow_screen)
{
    static const char help[] = "usage: mesh x\n\nSome words that go on for\na while.\n\n"
                               "  --flag     what it means, and more than\n"
                               "             fits\n"
                               "  --a-long-one\n"
                               "             of others\n";
    static const struct {
        size_t width;
        const char *text;
    } rows[] = {
        {80, help},
        {37, "usage: mesh x\n\nSome words that go on for a while.\n\n"
             "  --flag     what it means, and more\n"
             "             than fits\n"
             "  --a-long-one\n"
             "             of others\n"},
        {24, "usage: mesh x\n\nSome words that go on\nfor a while.\n\n"
             "  --flag\n      what it means, and\n      more than fits\n"
             "  --a-long-one\n      of others\n"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        char *text = NULL;
        size_t len = 0;
        FILE *to = open_memstream(&text, &len);
        assert_non_null(to);
        text_wrap(help, rows[i].width, to);
        fclose(to);
        assert_string_equal(text, rows[i].text);
        free(text);
    }
}

static void quotes(const char *text, size_t len, const char *wanted)
{
    char out[QUOTE_SIZE];
    assert_string_equal(text_quote(text, len, out, sizeof out), wanted);
}

TEST(quoting_escapes_unsafe_bytes)
{
    quotes("", 0, "\"\"");
    quotes("plain", 5, "\"plain\"");
    quotes("a\"b\\c", 5, "\"a\\\"b\\\\c\"");
    quotes("a\0b", 3, "\"a\\x00b\"");
    quotes("\033[1m", 4, "\"\\x1b[1m\"");
    quotes("gr\303\274n", 5, "\"gr\303\274n\"");
    quotes("\377x", 2, "\"\\xffx\"");
    quotes("\302\233x", 3, "\"\\xc2\\x9bx\""); /* a C1 control character */
    quotes("\303", 1, "\"\\xc3\"");            /* a truncated UTF-8 sequence */
}

TEST(quoting_truncates_to_any_size)
{
    char text[300], out[QUOTE_SIZE];
    for (int c = 0; c < 3; c++) {
        memset(text, "a\x01\""[c], sizeof text);
        for (size_t size = 16; size <= sizeof out; size++) {
            out[size - 1] = '~';
            size_t len = strlen(text_quote(text, sizeof text, out, size));
            assert_true(len < size);
            assert_string_equal(out + len - 4, "...\"");
        }
    }
}

static const char *suggestion(const char *word)
{
    struct suggestion g;
    suggestion_init(&g, word);
    suggestion_consider(&g, "check-config");
    suggestion_consider(&g, "epmd");
    suggestion_consider(&g, "nodes");
    return g.best;
}

TEST(only_close_matches_are_suggested)
{
    assert_string_equal(suggestion("epdm"), "epmd");
    assert_string_equal(suggestion("empd"), "epmd");
    assert_string_equal(suggestion("node"), "nodes");
    assert_string_equal(suggestion("chek-config"), "check-config");
    assert_string_equal(suggestion("checkconfig"), "check-config");
    assert_null(suggestion("start"));
    assert_null(suggestion(""));
    char text[100];
    memset(text, 'e', sizeof text - 1);
    text[sizeof text - 1] = '\0';
    assert_null(suggestion(text));
}

TEST(command_lines_are_tokenized)
{
    char *words[] = {"--port", "1", "file", "--json=yes", "-", "--x", "--", "--y"};
    struct args args;
    struct arg arg;
    args_init(&args, 8, words);
    assert_true(args_next(&args, &arg));
    assert_string_equal(arg.flag, "port");
    assert_string_equal(args_value(&args, &arg), "1");
    assert_true(args_next(&args, &arg));
    assert_string_equal(arg.flag, "");
    assert_string_equal(arg.word, "file");
    assert_true(args_next(&args, &arg));
    assert_string_equal(arg.flag, "json");
    assert_string_equal(args_value(&args, &arg), "yes");
    assert_true(args_next(&args, &arg));
    assert_string_equal(arg.flag, "");
    assert_string_equal(arg.word, "-");
    assert_true(args_next(&args, &arg));
    assert_string_equal(arg.flag, "x");
    assert_true(args_next(&args, &arg)); /* After "--", a word is never a flag. */
    assert_string_equal(arg.flag, "");
    assert_string_equal(arg.word, "--y");
    assert_false(args_next(&args, &arg));
    assert_null(args_value(&args, &(struct arg){.word = "--z"}));
}

TEST(long_flags_are_truncated)
{
    char word[200];
    memset(word, 'a', sizeof word - 1);
    memcpy(word, "--", 2);
    word[sizeof word - 1] = '\0';
    char *words[] = {word};
    struct args args;
    struct arg arg;
    args_init(&args, 1, words);
    assert_true(args_next(&args, &arg));
    assert_int_equal(strlen(arg.flag), ARG_NAME_MAX_BYTES);
}

int main(void)
{
    text_use_utf8();
    return cases_run(NULL, NULL);
}

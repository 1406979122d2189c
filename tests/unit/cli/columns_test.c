/* Tests of table output as text and JSON, and of the progress bar on a non-terminal. */
#include "support/check.h"

#include "cli/text/columns.h"
#include "cli/text/terminal.h"
#include "cli/text/text.h"

static const char *const headings[] = {"node", "calls", "last_seen"};

static void add(struct columns *t, const char *node, int64_t calls, const char *seen)
{
    columns_text(t, mesh_str(node));
    columns_number(t, calls);
    columns_text(t, mesh_str(seen));
}

enum syntax { PLAIN, COLOUR, JSON };

static void expect(const struct columns *t, enum syntax syntax, const char *wanted)
{
    char *text = NULL;
    size_t len = 0;
    FILE *to = open_memstream(&text, &len);
    assert_non_null(to);
    if (syntax == JSON)
        columns_print_json(t, to);
    else
        columns_print(t, to, syntax == COLOUR);
    fclose(to);
    assert_string_equal(text, wanted);
    free(text);
}

TEST(columns_align_by_display_width)
{
    struct columns *t = columns_create(headings, 3);
    add(t, "a@h", 7, "now");
    add(t, "gr\303\274n@h", 12345, "1 s"); /* An accented letter has two bytes and takes one column. */
    add(t, "\347\214\253@h", -1, "2 s");   /* A wide character has three bytes and takes two columns. */
    add(t, "e\314\201@h", 0, "\033[2J\n"); /* These have a combining accent, and terminal commands. */
    columns_text(t, mesh_str("an incomplete row is not shown, nor does it widen a column"));
    expect(t, PLAIN,
           "NODE    CALLS  LAST SEEN\n"
           "a@h         7  now\n"
           "gr\303\274n@h  12345  1 s\n"
           "\347\214\253@h       -1  2 s\n"
           "e\314\201@h         0  \\x1b[2J\\x0a\n");
    expect(t, JSON,
           "[{\"node\": \"a@h\", \"calls\": 7, \"last_seen\": \"now\"},\n"
           " {\"node\": \"gr\303\274n@h\", \"calls\": 12345, \"last_seen\": \"1 s\"},\n"
           " {\"node\": \"\347\214\253@h\", \"calls\": -1, \"last_seen\": \"2 s\"},\n"
           " {\"node\": \"e\314\201@h\", \"calls\": 0, \"last_seen\": \"\\u001b[2J\\u000a\"}]\n");
    columns_destroy(t);
}

TEST(invisible_characters_are_escaped)
{
    struct columns *t = columns_create(headings, 1);
    columns_text(t, mesh_str("a\342\200\256\342\200\254")); /* U+202E, U+202C */
    columns_text(t, mesh_str("b\342\200\213"));             /* U+200B */
    columns_text(t, mesh_str("c\363\240\201\201"));         /* U+E0041 */
    expect(t, PLAIN, "NODE\na\\xe2\\x80\\xae\\xe2\\x80\\xac\nb\\xe2\\x80\\x8b\nc\\xf3\\xa0\\x81\\x81\n");
    expect(t, JSON,
           "[{\"node\": \"a\\u202e\\u202c\"},\n {\"node\": \"b\\u200b\"},\n {\"node\": \"c\\udb40\\udc41\"}]\n");
    columns_destroy(t);
}

TEST(a_table_without_rows_has_headings)
{
    struct columns *t = columns_create(headings, 3);
    expect(t, PLAIN, "NODE  CALLS  LAST SEEN\n");
    expect(t, COLOUR, "\033[1mNODE  CALLS  LAST SEEN\033[0m\n");
    expect(t, JSON, "[]\n");
    columns_destroy(t);
    columns_destroy(NULL);
}

TEST(a_wide_table_is_split)
{
    static const char *const wide[] = {"node", "calls", "casts", "last_seen"};
    static const struct {
        size_t places;
        const char *text;
    } rows[] = {
        {29, "NODE  CALLS  CASTS  LAST SEEN\na@h       1      2  now\n"},
        {20, "NODE  CALLS  CASTS\na@h       1      2\n\nNODE  LAST SEEN\na@h   now\n"},
        {15, "NODE  CALLS\na@h       1\n\nNODE  CASTS\na@h       2\n\nNODE  LAST SEEN\na@h   now\n"},
        /* The last table is wider than the window. */
        {14, "NODE  CALLS\na@h       1\n\nNODE  CASTS\na@h       2\n\nNODE  LAST SEEN\na@h   now\n"},
    };
    struct columns *t = columns_create(wide, 4);
    columns_text(t, mesh_str("a@h"));
    columns_number(t, 1);
    columns_number(t, 2);
    columns_text(t, mesh_str("now"));
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        char *text = NULL;
        size_t len = 0;
        FILE *to = open_memstream(&text, &len);
        assert_non_null(to);
        columns_print_parts(t, to, false, rows[i].places);
        fclose(to);
        assert_string_equal(text, rows[i].text);
        free(text);
    }
    columns_destroy(t);
}

/* A column that is wider than the window is not cut, because ids may be long. */
TEST(an_oversized_column_is_printed_whole)
{
    static const char *const two[] = {"node", "id", "calls"};
    struct columns *t = columns_create(two, 3);
    char *text = NULL;
    size_t len = 0;
    columns_text(t, mesh_str("a@h"));
    columns_text(t, mesh_str("0123456789012345678901234567890123456789"));
    columns_number(t, 1);
    FILE *to = open_memstream(&text, &len);
    assert_non_null(to);
    columns_print_parts(t, to, false, 30);
    fclose(to);
    assert_string_equal(text, "NODE  ID\na@h   0123456789012345678901234567890123456789\n\nNODE  CALLS\na@h       1\n");
    free(text);
    columns_destroy(t);
}

TEST(decimals_and_nulls_are_right_aligned)
{
    static const char *const two[] = {"id", "percent"};
    static const int64_t tenths[] = {336, 5, -5, -125, 0};
    struct columns *t = columns_create(two, 2);
    columns_none(t);
    columns_none(t);
    for (size_t i = 0; i < 5; i++) {
        columns_text(t, mesh_str("x"));
        columns_tenths(t, tenths[i]);
    }
    expect(t, PLAIN, "ID  PERCENT\n-         -\nx      33.6\nx       0.5\nx      -0.5\nx     -12.5\nx       0.0\n");
    expect(t, JSON,
           "[{\"id\": null, \"percent\": null},\n"
           " {\"id\": \"x\", \"percent\": 33.6},\n"
           " {\"id\": \"x\", \"percent\": 0.5},\n"
           " {\"id\": \"x\", \"percent\": -0.5},\n"
           " {\"id\": \"x\", \"percent\": -12.5},\n"
           " {\"id\": \"x\", \"percent\": 0.0}]\n");
    columns_destroy(t);
}

TEST(string_lists_are_json_arrays)
{
    static const char *const two[] = {"node", "has"};
    const mesh_bytes texts[] = {mesh_str("a b"), mesh_str("\""), mesh_str("")};
    struct columns *t = columns_create(two, 2);
    columns_text(t, mesh_str("x"));
    columns_texts(t, texts, 3);
    columns_text(t, mesh_str("y"));
    columns_texts(t, NULL, 0);
    expect(t, PLAIN, "NODE  HAS\nx     a b \" \ny     \n");
    expect(t, JSON, "[{\"node\": \"x\", \"has\": [\"a b\", \"\\\"\", \"\"]},\n {\"node\": \"y\", \"has\": []}]\n");
    columns_destroy(t);
}

TEST(invalid_bytes_are_escaped)
{
    static const char *const one[] = {"id"};
    struct columns *t = columns_create(one, 1);
    columns_text(t, (mesh_bytes){"a\0\377\"\\", 5});
    columns_text(t, (mesh_bytes){NULL, 0});
    columns_text(t, mesh_str("\302\2332J")); /* The C1 control CSI means the same to a terminal as ESC [. */
    expect(t, PLAIN, "ID\na\\x00\\xff\"\\\n\n\\xc2\\x9b2J\n");
    expect(t, JSON, "[{\"id\": \"a\\u0000\\ufffd\\\"\\\\\"},\n {\"id\": \"\"},\n {\"id\": \"\\u009b2J\"}]\n");
    columns_destroy(t);
}

TEST(progress_is_not_written_to_files)
{
    char *text = NULL;
    size_t len = 0;
    FILE *file = tmpfile();
    struct progress p;
    assert_non_null(file);
    progress_init(&p, file);
    progress_show(&p, 1, 2, "half");
    progress_clear(&p);
    assert_int_equal(ftell(file), 0);
    assert_false(terminal_colours(file));
    fclose(file);

    FILE *to = open_memstream(&text, &len); /* This stream stands in for a terminal. */
    p = (struct progress){.to = to, .shown = true};
    progress_show(&p, 1, 3, "%d of 3", 1);
    progress_show(&p, 9, 3, "too many");
    progress_show(&p, 5, 0, "no end");
    progress_clear(&p);
    progress_clear(&p); /* The second clear writes nothing. */
    fclose(to);
    assert_string_equal(text, "\r\033[K[##########....................]  33 %  1 of 3"
                              "\r\033[K[##############################] 100 %  too many"
                              "\r\033[Kno end\r\033[K");
    free(text);
}

/* If each cell caused a scan of its column, this test would take minutes. */
TEST(unknown_values_take_linear_time)
{
    const size_t rows = 200000;
    struct columns *t = columns_create(headings, 1);
    char *text = NULL;
    size_t len = 0;
    FILE *to = open_memstream(&text, &len);
    assert_non_null(to);
    for (size_t i = 0; i < rows; i++)
        columns_none(t);
    columns_print(t, to, false);
    fclose(to);
    assert_int_equal(len, strlen("NODE\n") + rows * strlen("-\n"));
    free(text);
    columns_destroy(t);
}

int main(void)
{
    text_use_utf8();
    return cases_run(NULL, NULL);
}

/* Fuzz target for the nodes' replies to `mesh top`, `ps`, `stats` and similar commands. Any term is displayed or
 * rejected, and the output can neither control the terminal nor exceed the window. An input that is a pair stands for
 * two rounds of replies. */
#include <stdio.h>
#include <stdlib.h>

#include "cli/client/reports.h"
#include "cli/client/top_render.h"
#include "cli/text/text.h"
#include "fuzz/fuzz.h"
#include "gateway/routes/findings/survey.h"

enum { NODES = 2, WIDTH = 80, HEIGHT = 24 };

static void must(bool ok)
{
    if (!ok)
        abort();
}

/* ---- text -------------------------------------------------------------------------------------------------------- */

/* Returns whether the text begins with a control character other than a newline, including U+0080 to U+009F in
 * UTF-8. */
static bool steers(const char *text)
{
    const unsigned char c = (unsigned char)text[0], next = (unsigned char)text[c != '\0'];
    return (c < ' ' && c != '\n') || c == 0x7f || (c == 0xc2 && next < 0xa0);
}

static void check_text(const char *text, size_t len)
{
    for (size_t i = 0; i < len; i++)
        must(!steers(text + i));
}

static void check_window(const char *text, size_t len)
{
    size_t lines = 0, places = 0, n;
    int width;
    for (size_t at = 0; at < len; at += n) {
        n = text_next_char(text + at, len - at, &width);
        if (text[at] == '\n') {
            lines++;
            places = 0;
            continue;
        }
        must(width >= 0);
        places += (size_t)width;
        must(places <= WIDTH);
    }
    must(lines <= HEIGHT);
}

/* Prints a table as text and as JSON, checks the output, and destroys the table. */
static void check_table(struct columns *t)
{
    char *text = NULL;
    size_t len = 0;
    if (t == NULL)
        return;
    FILE *to = open_memstream(&text, &len);
    must(to != NULL);
    columns_print_parts(t, to, false, WIDTH);
    columns_print_json(t, to);
    fclose(to);
    check_text(text, len);
    free(text);
    columns_destroy(t);
}

/* ---- answers ----------------------------------------------------------------------------------------------------- */

/* Fills a view in which all nodes have given the same answer. */
static void answer(struct view *view, mesh_term term, uint64_t at_ns)
{
    *view = (struct view){.nodes = calloc(NODES, sizeof *view->nodes), .count = NODES};
    must(view->nodes != NULL);
    for (size_t i = 0; i < NODES; i++) {
        struct view_node *s = &view->nodes[i];
        snprintf(s->name, sizeof s->name, "%c@h", (char)('a' + i));
        s->answered = true;
        s->at_ns = at_ns;
        mesh_buf_init(&s->value);
        must(mesh_buf_append(&s->value, term.data, term.len) == MESH_OK);
    }
}

static void answer_all(struct top_sample *sample, mesh_term term, uint64_t at_ns)
{
    const char *function;
    struct view *view;
    top_sample_init(sample);
    for (size_t i = 0; (view = survey_view(&sample->survey, i, &function)) != NULL; i++)
        answer(view, term, at_ns);
    answer(&sample->moves, term, at_ns);
    must(mesh_buf_append(&sample->capabilities, term.data, term.len) == MESH_OK);
}

static void check_picture(const struct top_sample *before, const struct top_sample *now)
{
    char *text = NULL;
    size_t len = 0;
    FILE *to = open_memstream(&text, &len);
    must(to != NULL);
    render_text(before, now, (struct size){WIDTH, HEIGHT}, false, to);
    fflush(to);
    check_window(text, len);
    render_summary(before, now, to);
    render_json(before, now, to);
    fclose(to);
    check_text(text, len);
    free(text);
}

/* Checks the tables that only the other commands print. */
static void check_tables(const struct view *view, mesh_term term)
{
    static const int64_t moved[] = {3, -1};
    struct view nodes;
    check_table(table_nodes(view, view, term));
    check_table(table_stats(view, false));
    check_table(table_ring(term, moved, 2));
    check_table(table_leave(term));
    if (view_read(&nodes, term))
        must(nodes.count > 0);
    view_fini(&nodes);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const mesh_term term = {data, size, NULL};
    mesh_term first = term, second = term;
    struct top_sample before, now;
    if (mesh_term_check(data, size, NULL, NULL) != MESH_OK)
        return 0;
    text_use_utf8();
    (void)mesh_match(term, "{~t, ~t}", &first, &second);
    answer_all(&before, first, 1000000000);
    answer_all(&now, second, 3000000000);
    top_sample_finish(&before, &now);
    top_sample_finish(&now, &before);
    check_picture(&before, &now);
    check_tables(&now.survey.info, second);
    top_sample_fini(&before);
    top_sample_fini(&now);
    return 0;
}

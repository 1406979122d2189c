/* mesh shell: expressions of Elixir, evaluated in a node of this program: the IEx of this world.
 *
 * Each expression is a line, or several while brackets are open. Its value is printed as inspect prints it; what is
 * wrong goes to stderr, with the place. A person has a prompt, an editor and a history. */
#include <ctype.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/commands/interrupt.h"
#include "cli/commands/known.h"
#include "cli/commands/manual.h"
#include "cli/commands/start.h"
#include "cli/config/flags.h"
#include "cli/text/editor.h"
#include "cli/text/history.h"
#include "cli/text/screen.h"
#include "cli/text/terminal.h"
#include "cli/text/words.h"
#include "shell/eval.h"
#include "shell/modules.h"

enum { LEVEL_ERROR = 1, SHOWN_BYTES = 4096 };

static void cli_shell_help(FILE *to)
{
    fputs(
        "\nReads expressions as Elixir has them from stdin, evaluates them in a node of its own, and prints their "
        "values:\n"
        "literals, variables, one match a line, and the functions that the line \"help\" lists. The modules Counter, "
        "Game\n"
        "and Chat are there to play with. With a name the node is part of a cluster. When the input ends the exit\n"
        "code is 1 if an expression failed.\n\n"
        "On a terminal Tab completes functions, modules, capabilities, nodes and variables. Ctrl-R searches the\n"
        "history, which is kept in $XDG_STATE_HOME/mesh/shell_history (default: ~/.local/state). Ctrl-C drops a line\n"
        "or ends the wait for a call, Ctrl-D ends the shell. ~/.editrc can change the keys, see editrc(5).\n\n"
        "  --config FILE                      YAML with settings; flags take their place (mesh check-config)\n",
        to);
    flags_help(to, false);
}

struct cli_shell {
    struct shell_session session;
    struct shell_tree *tree;
    bool person;                      /* a person types, and watches */
    bool named;                       /* the node can be part of a cluster */
    struct editor *editor;            /* what they type with; NULL: nothing but the terminal */
    char history[4096];               /* the file; "": none is kept */
    const char *cookie;               /* of the node; "": it has none */
    struct known known;               /* names for completion */
    bool failed;                      /* an expression has */
    unsigned line, expression, first; /* the lines that were read, expressions that were, where this one began */
    bool copied;                      /* its first line has a prompt before it */
    char text[SHELL_MAX_TEXT + 1];    /* the expression so far */
    size_t len;
    size_t prompt; /* places that it took */
    char *read;    /* what getline has read */
    size_t room;
};

static int cli_shell_fail(const char *what, const char *why)
{
    return start_fail(&verb_shell, what, why);
}

/* ---- What is printed --------------------------------------------------------------------------------------------- */

/* One line, as it may be written to a terminal. */
static void cli_shell_put_line(const char *text, size_t len)
{
    for (size_t i = 0; i < len;) {
        int width;
        size_t n = words_character(text + i, len - i, &width);
        if (width >= 0)
            fwrite(text + i, 1, n, stderr);
        else
            fputs(text[i] == '\t' ? " " : "?", stderr);
        i += n;
    }
}

static size_t cli_shell_places_of(const char *text, size_t len)
{
    size_t places = 0;
    for (size_t i = 0; i < len;) {
        int width;
        i += words_character(text + i, len - i, &width);
        places += width >= 0 ? (size_t)width : 1;
    }
    return places;
}

/* Whether a byte is one of a character that has begun before. */
static bool cli_shell_is_inside(char c)
{
    return (c & 0xC0) == 0x80;
}

/* The part of a line, from *from to *to, that fits into so many columns with the byte at in it; *from is not 0 and *to
 * not len where something is left out, and a column for a mark is. */
static void cli_shell_cut_around(const char *line, size_t len, size_t at, size_t columns, size_t *from, size_t *to)
{
    *from = 0;
    *to = len;
    if (cli_shell_places_of(line, len) <= columns)
        return;
    while (*from < at &&
           (cli_shell_is_inside(line[*from]) || cli_shell_places_of(line + *from, at - *from) > columns * 2 / 3))
        ++*from;
    while (*to > at && (cli_shell_is_inside(line[*to]) || cli_shell_places_of(line + *from, *to - *from) + 2 > columns))
        --*to;
}

static size_t cli_shell_characters_of(const char *text, size_t len)
{
    size_t count = 0;
    for (size_t i = 0; i < len; i++)
        count += !cli_shell_is_inside(text[i]);
    return count;
}

/* Where a fault is, and what: a mark under the place, and for programs the numbers of line and column. Somebody who has
 * just typed the line sees it above, unless it took more than a row. */
static void cli_shell_tell(struct cli_shell *s, const struct shell_fault *fault)
{
    size_t at = fault->at < s->len ? fault->at : s->len, begin = at, indent = 4, screen, height;
    unsigned line = s->first;
    while (begin > 0 && s->text[begin - 1] != '\n')
        begin--;
    for (size_t i = 0; i < begin; i++)
        line += s->text[i] == '\n';
    const size_t len = strcspn(s->text + begin, "\n");
    screen_size(&screen, &height);
    const bool above =
        s->person && begin + len + 1 >= s->len && s->prompt + cli_shell_places_of(s->text + begin, len) < screen;
    fflush(stdout);
    if (!s->person) {
        fprintf(stderr, "shell:%u:%zu: ", line, cli_shell_characters_of(s->text + begin, at - begin) + 1);
        cli_shell_put_line(fault->why, strlen(fault->why));
        fputc('\n', stderr);
    }
    size_t from = 0, to = len;
    if (above) {
        indent = s->prompt;
    } else {
        if (s->person)
            cli_shell_cut_around(s->text + begin, len, at - begin, screen > 2 * indent ? screen - indent : indent,
                                 &from, &to);
        fprintf(stderr, "%*s%s", (int)indent, "", from > 0 ? "…" : "");
        cli_shell_put_line(s->text + begin + from, to - from);
        fputs(to < len ? "…\n" : "\n", stderr);
        indent += from > 0;
    }
    fprintf(stderr, "%*s^\n", (int)(indent + cli_shell_places_of(s->text + begin + from, at - begin - from)), "");
    if (s->person) {
        cli_shell_put_line(fault->why, strlen(fault->why));
        fputc('\n', stderr);
    }
    s->failed = true;
}

/* Somebody who watches gets the beginning of what would take more than their terminal. */
static void cli_shell_print(struct cli_shell *s, const mesh_buf *value)
{
    mesh_buf text;
    mesh_buf_init(&text);
    int error = mesh_inspect(mesh_buf_term(value), &text);
    if (error) {
        fprintf(stderr, "shell:%u: %s\n", s->first, mesh_strerror(error));
        s->failed = true;
    } else if (s->person && text.len > SHOWN_BYTES) {
        size_t len = SHOWN_BYTES;
        while (cli_shell_is_inside((char)text.data[len]))
            len--;
        printf("%.*s…\n(%zu bytes more; all of it is printed where the output is no terminal)\n", (int)len,
               (const char *)text.data, text.len - len);
    } else {
        printf("%s\n", (const char *)text.data);
    }
    fflush(stdout);
    mesh_buf_fini(&text);
}

/* ---- Expressions ------------------------------------------------------------------------------------------------- */

/* h NAME */
static void cli_shell_explain(struct cli_shell *s, const char *name)
{
    struct shell_fault fault = {.at = 2};
    if (manual_explain(name))
        return;
    snprintf(fault.why, sizeof fault.why, "there is no function %s", name);
    cli_shell_tell(s, &fault);
}

/* Whether a line asks for help, and on what ("": on what there is): help, h, h Mesh.call, h(Mesh.call) */
static bool cli_shell_asks_help(const char *line, char topic[80])
{
    char word[80] = "", rest[2];
    int end = 0;
    topic[0] = '\0';
    const int words = sscanf(line, "%79s %79s %1s", word, topic, rest);
    if ((words == 1 && strcmp(word, "help") == 0) || (words <= 2 && strcmp(word, "h") == 0 && topic[0] != '='))
        return true;
    if (sscanf(line, " h(%79[^() \n]) %n", topic, &end) < 1)
        sscanf(line, " h() %n", &end);
    return end > 0 && line[end] == '\0';
}

/* A line that is no expression; *end: it is the last. */
static bool cli_shell_command(struct cli_shell *s, bool *end)
{
    char word[8] = "", topic[80], rest[2];
    *end = s->first == s->line && sscanf(s->text, "%7s %1s", word, rest) == 1 && strcmp(word, "exit") == 0;
    if (*end || s->first != s->line || !cli_shell_asks_help(s->text, topic))
        return *end;
    if (topic[0] == '\0')
        manual_list();
    else
        cli_shell_explain(s, topic);
    fflush(stdout);
    return true;
}

/* Evaluates the text; false: it needs a further line. last: there is none. */
static bool cli_shell_evaluate(struct cli_shell *s, bool last)
{
    struct shell_fault fault = {.at = 0};
    mesh_buf value;
    mesh_buf_init(&value);
    int error = shell_parse(s->tree, s->text, s->len, &fault);
    bool more = error == MESH_EINVAL && fault.incomplete && !last;
    if (error == MESH_ENOMEM)
        snprintf(fault.why, sizeof fault.why, "%s", mesh_strerror(error));
    if (!error && s->tree->value != 0) {
        s->expression++;
        error = shell_eval(&s->session, s->tree, &value, &fault);
        if (!error)
            cli_shell_print(s, &value);
    }
    if (error == MESH_ETIMEOUT) {
        fprintf(stderr, "\n%s\n", fault.why); /* behind the ^C of the terminal; nothing is wrong with the line */
        s->failed = true;
    } else if (error && !more) {
        cli_shell_tell(s, &fault);
    }
    shell_tree_fini(s->tree);
    mesh_buf_fini(&value);
    return !more;
}

/* The length of a prompt that a line begins with, which documents have and what is copied from a session:
 * "iex> ", "mesh(a@host)2> ", "...(2)> ". 0: there is none. */
static size_t cli_shell_prompt_of(const char *line)
{
    static const char *const words[] = {"iex", "mesh", "..."};
    const size_t begin = strspn(line, " ");
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        const size_t len = strlen(words[i]);
        const char *at = line + begin + len;
        if (strncmp(line + begin, words[i], len) != 0)
            continue;
        if (*at == '(')
            at += strcspn(at, ")\n");
        at += strspn(at, ")0123456789");
        return *at == '>' ? (size_t)(at + 1 - line) : 0;
    }
    return 0;
}

/* Adds a line to the text; false: it is too long, which is told, and the text dropped. */
static bool cli_shell_append(struct cli_shell *s, const char *line, size_t len)
{
    if (s->len == 0)
        s->first = s->line;
    if (len > SHELL_MAX_TEXT - s->len) {
        fprintf(stderr, "shell:%u: expected at most %d bytes\n", s->line, SHELL_MAX_TEXT);
        s->failed = true;
        s->len = 0;
        return false;
    }
    char *added = s->text + s->len;
    memcpy(added, line, len);
    added[len] = '\0';
    if (s->len == 0 || s->copied) { /* else it could be in a string */
        const size_t prompt = cli_shell_prompt_of(added);
        memset(added, ' ', prompt); /* so that a fault is marked where it was typed */
        s->copied = prompt > 0;
    }
    s->len += len;
    return true;
}

/* ---- Lines ------------------------------------------------------------------------------------------------------- */

/* Whether a word is in a text, and not a part of another. */
static bool cli_shell_has_word(const char *text, const char *word)
{
    const size_t len = strlen(word);
    for (const char *at = text; len > 0 && (at = strstr(at, word)) != NULL; at++)
        if ((at == text || !isalnum((unsigned char)at[-1])) && !isalnum((unsigned char)at[len]))
            return true;
    return false;
}

/* Keeps an expression for the keys that bring it back, and for later sessions unless a cookie may be in it. */
static void cli_shell_remember(struct cli_shell *s)
{
    mesh_reason reason;
    const size_t blank = strspn(s->text, " ");
    char *line = s->editor != NULL ? malloc(2 * s->len + 1) : NULL;
    if (line != NULL && history_fold(s->text + blank, s->len - blank, line) > 0) {
        editor_remember(s->editor, line);
        if (s->history[0] != '\0' && strstr(line, "cookie") == NULL && !cli_shell_has_word(line, s->cookie) &&
            !history_add(s->history, line, &reason)) {
            cli_shell_fail("history", reason.text);
            s->history[0] = '\0';
        }
    }
    free(line);
}

/* A line of an earlier session. */
static void cli_shell_bring_back(void *editor, const char *line)
{
    editor_remember(editor, line);
}

/* What could stand before the cursor. The lines of the expression that have been read count, too. */
static void cli_shell_complete(void *context, const char *text, size_t len, struct shell_candidates *out)
{
    struct cli_shell *s = context;
    len = len < SHELL_MAX_TEXT - s->len ? len : SHELL_MAX_TEXT - s->len;
    memcpy(s->text + s->len, text, len);
    known_complete(&s->known, &s->session, s->tree, s->text, s->len + len, out);
    out->at -= s->len;
}

/* The next line, with its end: its length; 0: what was typed is dropped; -1: there is none any more. */
static ssize_t cli_shell_next_line(struct cli_shell *s, const char **line)
{
    char prompt[MESH_NAME_SIZE + 32], count[16];
    snprintf(count, sizeof count, "%u", s->expression + 1);
    const int width = s->named ? snprintf(prompt, sizeof prompt, "mesh(%s)%s> ", mesh_node_name(s->session.node), count)
                               : snprintf(prompt, sizeof prompt, "mesh(%s)> ", count);
    if (s->len > 0)
        snprintf(prompt, sizeof prompt, "%*s", width, "...> ");
    s->prompt = (size_t)width;
    if (s->editor != NULL) {
        const enum editor_event event = editor_read(s->editor, prompt, line);
        return event == EDITOR_LINE ? (ssize_t)strlen(*line) : event == EDITOR_DROPPED ? 0 : -1;
    }
    if (s->person) {
        fputs(prompt, stdout);
        fflush(stdout);
    }
    const ssize_t n = getline(&s->read, &s->room, stdin);
    *line = s->read;
    return n;
}

/* Until the input ends, or somebody says so. */
static int cli_shell_converse(struct cli_shell *s)
{
    const char *line;
    ssize_t n;
    bool end = false;
    while (!end && (n = cli_shell_next_line(s, &line)) >= 0) {
        s->line++;
        if (n == 0) {
            s->len = 0;
        } else if (cli_shell_append(s, line, (size_t)n) &&
                   (cli_shell_command(s, &end) || cli_shell_evaluate(s, false))) {
            cli_shell_remember(s);
            s->len = 0;
        }
    }
    const int error = ferror(stdin) ? errno : 0;
    if (s->person && !end)
        putchar('\n');
    if (s->len > 0 && !s->person) /* somebody who leaves knows that it has not ended */
        cli_shell_evaluate(s, true);
    if (error)
        return cli_shell_fail("standard input", strerror(error));
    return s->failed && !s->person ? EXIT_FAILED : EXIT_DONE;
}

/* ---- The node ---------------------------------------------------------------------------------------------------- */

/* What a person types with, and what they have typed before. */
static void cli_shell_begin_editing(struct cli_shell *s)
{
    mesh_reason reason;
    s->editor = editor_create(cli_shell_complete, s);
    if (s->editor != NULL) /* which has the signals */
        s->session.run = interrupt_run;
    if (s->editor == NULL || !history_path(s->history, sizeof s->history)) {
        s->history[0] = '\0';
    } else if (!history_load(s->history, cli_shell_bring_back, s->editor, &reason)) {
        cli_shell_fail("history", reason.text);
        s->history[0] = '\0';
    }
}

static int cli_shell_talk(mesh_node *node, const struct resolved *r)
{
    struct cli_shell *s = calloc(1, sizeof *s);
    int code = EXIT_FAILED;
    if (s != NULL)
        s->tree = malloc(sizeof *s->tree);
    if (s == NULL || s->tree == NULL) {
        cli_shell_fail("shell", mesh_strerror(MESH_ENOMEM));
    } else {
        shell_session_init(&s->session, node);
        s->cookie = r->cookie;
        s->named = r->node[0] != '\0';
        s->person = terminal_is(stdin) && terminal_is(stdout);
        known_init(&s->known, node, r);
        if (s->person) {
            puts("Expressions of Elixir; help lists functions, Ctrl-D leaves");
            cli_shell_begin_editing(s);
        }
        code = cli_shell_converse(s);
        editor_destroy(s->editor);
        shell_session_fini(&s->session);
        known_fini(&s->known);
        free(s->read);
        free(s->tree);
    }
    free(s);
    return code;
}

static int cli_shell_serve(mesh_node *node, const struct resolved *r)
{
    const struct settings *s = &r->settings;
    int rc = shell_modules_register(node);
    int code = rc == MESH_OK ? start_modules(node, s, &verb_shell) : cli_shell_fail("modules", mesh_strerror(rc));
    if (code == EXIT_DONE)
        code = start_traces(node, s, &verb_shell);
    if (code == EXIT_DONE && r->node[0] != '\0')
        code = start_join(node, r, &verb_shell);
    if (code == EXIT_DONE && r->node[0] != '\0') {
        uint32_t others = (uint32_t)settings_number(s, SETTING_WAIT_FOR);
        if (others > 0)
            mesh_wait_for(node, others + 1, MESH_NEVER);
    }
    if (code == EXIT_DONE)
        code = start_capabilities(node, s, &verb_shell);
    return code == EXIT_DONE ? cli_shell_talk(node, r) : code;
}

/* In a file the store is for mesh run, which may have it open. */
static int cli_shell_open_store(const struct resolved *r, mesh_store **store)
{
    *store = NULL;
    return r->settings.values[SETTING_STORE].origin == FROM_FLAG ? start_store(r, &verb_shell, store) : EXIT_DONE;
}

static int cli_shell_run(const struct resolved *r)
{
    mesh_node *node;
    mesh_store *store;
    if (r->settings.values[SETTING_HTTP].origin == FROM_FLAG) /* in a file it is for mesh run, which may share it */
        return verb_misuse(&verb_shell, "--http: only mesh run answers by HTTP");
    int code = cli_shell_open_store(r, &store);
    if (code != EXIT_DONE)
        return verb_end(&verb_shell, code);
    mesh_node_options options = start_options(r, store);
    if (r->settings.values[SETTING_LOG_LEVEL].origin == FROM_DEFAULT)
        options.log_level = (mesh_log_level)LEVEL_ERROR; /* what the shell answers is not to be drowned */
    signal(SIGPIPE, SIG_IGN);                            /* stdout may be a pipe whose reader has gone */
    int rc = mesh_node_start(&options, &node);
    if (rc != MESH_OK)
        return start_close_store(store, &verb_shell, cli_shell_fail("the node does not start", mesh_strerror(rc)));
    code = cli_shell_serve(node, r);
    rc = mesh_node_stop(node);
    if (rc != MESH_OK)
        code = cli_shell_fail("the node does not stop", mesh_strerror(rc));
    return verb_end(&verb_shell, start_close_store(store, &verb_shell, code));
}

static int cli_shell_verb(struct args *args)
{
    return start_verb(args, &verb_shell, cli_shell_run);
}

const struct verb verb_shell = {"shell", "[FLAGS]", "Evaluate expressions of Elixir in a node", cli_shell_help,
                                cli_shell_verb};

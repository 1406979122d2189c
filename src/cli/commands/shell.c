/* mesh shell: an IEx-like read-eval-print loop for Elixir expressions, running on a node in this program.
 *
 * An expression spans several lines while brackets are open. Values are printed as by inspect, and errors go to stderr
 * with their position. On a terminal there is a prompt, line editing and history. */
#include <ctype.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/os/address_kind.h"
#include "base/util/os/os_file.h"
#include "base/util/utf8.h"
#include "cli/commands/commands.h"
#include "cli/commands/shell.h"
#include "cli/commands/start.h"
#include "cli/config/options.h"
#include "cli/os/shutdown.h"
#include "cli/shell/eval.h"
#include "cli/shell/modules.h"
#include "cli/text/editor.h"
#include "cli/text/history.h"
#include "cli/text/notice.h"
#include "cli/text/screen.h"
#include "cli/text/terminal.h"
#include "cli/text/text.h"

/* After a signal, the exit code is CLI_SHELL_EXIT_SIGNAL plus the signal's number, as in sh. */
enum { SHOWN_BYTES = 4096, CLI_SHELL_PEER_MS = 3000, CLI_SHELL_EXIT_SIGNAL = 128 };

static const char cli_shell_description[] =
    "Starts a node, reads Elixir expressions from stdin and prints their values. Supports literals,\n"
    "variables, one match per line, and the functions listed by \"help\". The demo modules Counter, Game and\n"
    "Chat are built in. A node with a name can join a cluster. With piped input, the exit code is 1 if any\n"
    "expression failed. SIGTERM ends the input, and the node hands its processes over.\n\n"
    "On a terminal, Tab completes functions, modules, capabilities, nodes and variables. Ctrl-R searches the\n"
    "history, which is saved in $XDG_STATE_HOME/mesh/shell_history (default: ~/.local/state). Ctrl-C discards\n"
    "the line or interrupts a call, and Ctrl-D exits. Key bindings can be changed in ~/.editrc; see\n"
    "editrc(5).\n";

struct cli_shell {
    struct shell_session session;
    struct shell_tree *tree;
    bool interactive;                 /* stdin and stdout are terminals */
    bool named;                       /* the node has a name and can join a cluster */
    struct editor *editor;            /* NULL without line editing */
    char history[4096];               /* path of the history file; "" to disable it */
    const char *cookie, *old_cookie;  /* the node's cookies, or "" */
    struct completer completer;       /* names for completion */
    bool failed;                      /* an expression has failed */
    unsigned line, expression, first; /* lines read, expressions evaluated, first line of this expression */
    bool pasted;                      /* the expression was pasted with its prompts */
    char text[SHELL_MAX_TEXT + 1];    /* the expression so far */
    size_t len;
    size_t prompt; /* width of the prompt */
    FILE *input;   /* stdin without line editing; a shutdown signal ends it */
    char *read;    /* getline's buffer */
    size_t capacity;
};

/* ---- Output ---- */

/* Writes text to stderr, replacing control characters. */
static void cli_shell_put_line(const char *text, size_t len)
{
    for (size_t i = 0; i < len;) {
        int width;
        size_t n = text_next_char(text + i, len - i, &width);
        if (width >= 0)
            fwrite(text + i, 1, n, stderr);
        else
            fputs(text[i] == '\t' ? " " : "?", stderr);
        i += n;
    }
}

static bool cli_shell_is_continuation(char c)
{
    return (c & 0xC0) == 0x80;
}

/* Selects the byte range [*from, *to) of a line that contains offset `at` and fits in `columns`, leaving room for an
 * ellipsis at each truncated end. */
static void cli_shell_cut_around(const char *line, size_t len, size_t at, size_t columns, size_t *from, size_t *to)
{
    *from = 0;
    *to = len;
    if (text_width(line, len) <= columns)
        return;
    while (*from < at &&
           (cli_shell_is_continuation(line[*from]) || text_width(line + *from, at - *from) > columns * 2 / 3))
        ++*from;
    while (*to > at && (cli_shell_is_continuation(line[*to]) || text_width(line + *from, *to - *from) + 2 > columns))
        --*to;
}

/* Prints an error with a caret under its position; for scripts, also the line and column numbers. The source line is
 * repeated unless it was just typed and fits on one row. */
static void cli_shell_print_error(struct cli_shell *s, const struct shell_diagnostic *diag)
{
    size_t at = diag->at < s->len ? diag->at : s->len, begin = at, indent = 4;
    unsigned line = s->first;
    while (begin > 0 && s->text[begin - 1] != '\n')
        begin--;
    for (size_t i = 0; i < begin; i++)
        line += s->text[i] == '\n';
    const size_t len = strcspn(s->text + begin, "\n"), screen = screen_size().width;
    const bool above =
        s->interactive && begin + len + 1 >= s->len && s->prompt + text_width(s->text + begin, len) < screen;
    fflush(stdout);
    if (!s->interactive) {
        fprintf(stderr, "shell:%u:%zu: ", line, text_count_chars(s->text + begin, at - begin) + 1);
        cli_shell_put_line(diag->why, strlen(diag->why));
        fputc('\n', stderr);
    }
    size_t from = 0, to = len;
    if (above) {
        indent = s->prompt;
    } else {
        if (s->interactive)
            cli_shell_cut_around(s->text + begin, len, at - begin, screen > 2 * indent ? screen - indent : indent,
                                 &from, &to);
        fprintf(stderr, "%*s%s", (int)indent, "", from > 0 ? "…" : "");
        cli_shell_put_line(s->text + begin + from, to - from);
        fputs(to < len ? "…\n" : "\n", stderr);
        indent += from > 0;
    }
    fprintf(stderr, "%*s^\n", (int)(indent + text_width(s->text + begin + from, at - begin - from)), "");
    if (s->interactive) {
        cli_shell_put_line(diag->why, strlen(diag->why));
        fputc('\n', stderr);
    }
    s->failed = true;
}

/* Prints a value. On a terminal, truncates it to SHOWN_BYTES. */
static void cli_shell_print(struct cli_shell *s, const mesh_buf *value)
{
    LOCAL_BUF(text);
    int error = mesh_inspect(mesh_buf_term(value), &text);
    if (error) {
        fprintf(stderr, "shell:%u: %s\n", s->first, mesh_strerror(error));
        s->failed = true;
    } else if (s->interactive && text.len > SHOWN_BYTES) {
        size_t len = SHOWN_BYTES;
        while (cli_shell_is_continuation((char)text.data[len]))
            len--;
        text_write(stdout, (mesh_bytes){text.data, len});
        printf("…\n(%zu more bytes; redirect the output to see all of it)\n", text.len - len);
    } else {
        client_write_between(stdout, "", mesh_buf_bytes(&text), "\n");
    }
    fflush(stdout);
}

/* ---- Expressions ---- */

/* Recognizes help, h, h Mesh.call and h(Mesh.call). Stores the topic, or "" for the overview. */
static bool cli_shell_parse_help(const char *line, char topic[80])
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

/* Handles help and exit (which sets *end). Returns false if the line is neither. */
static bool cli_shell_handle_builtin(struct cli_shell *s, bool *end)
{
    char word[8] = "", topic[80], rest[2];
    *end = s->first == s->line && sscanf(s->text, "%7s %1s", word, rest) == 1 && strcmp(word, "exit") == 0;
    if (*end || s->first != s->line || !cli_shell_parse_help(s->text, topic))
        return *end;
    if (topic[0] == '\0') {
        help_list();
    } else if (!help_explain(topic)) {
        struct shell_diagnostic diag = {.at = 2};
        snprintf(diag.why, sizeof diag.why, "unknown function %s", topic);
        cli_shell_print_error(s, &diag);
    }
    fflush(stdout);
    return true;
}

/* Evaluates the buffered text. Returns false if it needs another line. `last`: the input has ended. */
static bool cli_shell_evaluate(struct cli_shell *s, bool last)
{
    struct shell_diagnostic diag = {.at = 0};
    LOCAL_BUF(value);
    int error = shell_parse(s->tree, s->text, s->len, &diag);
    bool more = error == MESH_EINVAL && diag.incomplete && !last;
    if (error == MESH_ENOMEM)
        snprintf(diag.why, sizeof diag.why, "%s", mesh_strerror(error));
    if (!error && s->tree->value != 0) {
        s->expression++;
        error = shell_eval(&s->session, s->tree, &value, &diag);
        if (!error)
            cli_shell_print(s, &value);
    }
    if (error == MESH_ETIMEOUT) {
        fprintf(stderr, "\n%s\n", diag.why); /* an interrupt, not a syntax error; the newline follows ^C */
        s->failed = true;
    } else if (error && !more) {
        cli_shell_print_error(s, &diag);
    }
    shell_tree_fini(s->tree);
    return !more;
}

/* Returns the length of a pasted prompt at the start of a line ("iex> ", "mesh(a@host)2> ", "...(2)> "), or 0. */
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

/* Appends a line to the expression. If it is too long, prints an error, discards the expression and returns false. */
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
    if (s->len == 0 || s->pasted) { /* otherwise the line could be inside a string */
        const size_t prompt = cli_shell_prompt_of(added);
        memset(added, ' ', prompt); /* keeps error columns correct */
        s->pasted = prompt > 0;
    }
    s->len += len;
    return true;
}

/* ---- Input ---- */

static bool cli_shell_has_word(const char *text, const char *word)
{
    const size_t len = strlen(word);
    for (const char *at = text; len > 0 && (at = strstr(at, word)) != NULL; at++)
        if ((at == text || !isalnum((unsigned char)at[-1])) && !isalnum((unsigned char)at[len]))
            return true;
    return false;
}

/* Adds the expression to the editor's history, and to the history file unless it may contain a cookie. */
static void cli_shell_save_history(struct cli_shell *s)
{
    mesh_reason reason;
    const size_t blank = strspn(s->text, " ");
    char *line = s->editor != NULL ? malloc(2 * s->len + 1) : NULL;
    if (line != NULL && history_join_lines(s->text + blank, s->len - blank, line) > 0) {
        editor_add_history(s->editor, line);
        if (s->history[0] != '\0' && strstr(line, "cookie") == NULL && !cli_shell_has_word(line, s->cookie) &&
            !cli_shell_has_word(line, s->old_cookie) && !history_add(s->history, line, &reason)) {
            start_fail(&command_shell, "history", reason.text);
            s->history[0] = '\0';
        }
    }
    free(line);
}

static void cli_shell_on_history_line(void *editor, const char *line)
{
    editor_add_history(editor, line);
}

/* Completion callback. Includes the earlier lines of the current expression. */
static void cli_shell_complete(void *context, const char *text, size_t len, struct shell_candidates *out)
{
    struct cli_shell *s = context;
    len = len < SHELL_MAX_TEXT - s->len ? len : SHELL_MAX_TEXT - s->len;
    memcpy(s->text + s->len, text, len);
    completer_complete(&s->completer, &s->session, s->tree, s->text, s->len + len, out);
    out->at -= s->len;
}

static ssize_t cli_shell_read_input(void *context, char *bytes, size_t size)
{
    (void)context;
    return signals_await_readable(STDIN_FILENO) ? read(STDIN_FILENO, bytes, size) : 0;
}

/* Reads a line with its newline. Returns its length, 0 if Ctrl-C discarded it, or -1 at the end of input. */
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
    if (s->interactive) {
        fputs(prompt, stdout);
        fflush(stdout);
    }
    const ssize_t n = getline(&s->read, &s->capacity, s->input);
    *line = s->read;
    return n;
}

/* Runs until `exit`, the end of input or a shutdown signal. */
static int cli_shell_loop(struct cli_shell *s)
{
    const char *line = "";
    ssize_t n;
    bool end = false;
    while (!end && (n = cli_shell_next_line(s, &line)) >= 0 && shutdown_signal() == 0) {
        mesh_bytes text = {line, (size_t)n};
        s->line++;
        if (!s->interactive && !utf8_take_text(&text, NULL))
            return command_fail(&command_shell, "standard input:%u: " UTF8_REFUSAL, s->line);
        if (n == 0) {
            s->len = 0;
        } else if (cli_shell_append(s, text.data, text.len) &&
                   (cli_shell_handle_builtin(s, &end) || cli_shell_evaluate(s, false))) {
            cli_shell_save_history(s);
            s->len = 0;
        }
    }
    const int error = ferror(s->input) ? errno : 0;
    if (s->interactive && !end)
        putchar('\n');
    if (shutdown_signal() != 0 && !s->interactive)
        return CLI_SHELL_EXIT_SIGNAL + shutdown_signal();
    if (s->len > 0 && !s->interactive) /* report an unfinished expression to scripts only */
        cli_shell_evaluate(s, true);
    if (error)
        return start_fail(&command_shell, "standard input", strerror(error));
    return s->failed && !s->interactive ? EXIT_FAILED : EXIT_DONE;
}

/* ---- Setup ---- */

/* Creates the line editor and loads the history. */
static void cli_shell_begin_editing(struct cli_shell *s)
{
    mesh_reason reason;
    s->editor = editor_create(cli_shell_complete, s);
    if (s->editor != NULL) /* a script finishes its call, and leaves all of max_threads to the modules */
        s->session.run = interrupt_run;
    if (s->editor == NULL || !history_path(s->history, sizeof s->history)) {
        s->history[0] = '\0';
    } else if (!history_load(s->history, cli_shell_on_history_line, s->editor, &reason)) {
        start_fail(&command_shell, "history", reason.text);
        s->history[0] = '\0';
    }
}

static int cli_shell_run_session(mesh_node *node, const struct resolved *r)
{
    struct cli_shell *s = must_calloc(1, sizeof *s);
    s->tree = must_calloc(1, sizeof *s->tree);
    shell_session_init(&s->session, node);
    s->input = text_check_alloc(fopencookie(NULL, "r", (cookie_io_functions_t){.read = cli_shell_read_input}));
    s->cookie = r->cookie;
    s->old_cookie = r->old_cookie;
    s->named = r->node[0] != '\0';
    s->interactive = terminal_is(stdin) && terminal_is(stdout);
    completer_init(&s->completer, node, r);
    if (s->interactive) {
        puts("Enter Elixir expressions. Type help for help, Ctrl-D to exit.");
        cli_shell_begin_editing(s);
    }
    const int code = cli_shell_loop(s);
    editor_destroy(s->editor);
    shell_session_fini(&s->session);
    completer_fini(&s->completer);
    fclose(s->input);
    free(s->read);
    free(s->tree);
    free(s);
    return code;
}

/* Whether another node serves the capability with something that the shell lacks: a store, or any module. */
static bool cli_shell_is_unequal(mesh_node *node, const struct settings *s, const char *capability)
{
    mesh_names *peers = NULL;
    mesh_bytes store = {NULL, 0};
    LOCAL_BUF(reply);
    const bool is_served = mesh_nodes_for(node, capability, &peers) == MESH_OK && peers->count > 0;
    if (is_served &&
        mesh_rpc(node, peers->name[0], ADMIN_MODULE, "store", client_no_args(), CLIENT_TIMEOUT_MS, &reply) == MESH_OK)
        (void)mesh_match(mesh_buf_term(&reply), "{:ok, %{store: ~b}}", &store);
    mesh_names_free(peers);
    return is_served && (store.len > 0 || (s->values[SETTING_MODULES].count == 0 &&
                                           s->values[SETTING_CAPABILITIES].origin == FROM_FILE));
}

/* Whether the shell has a name, and can find its peers only through a database. */
static bool cli_shell_needs_database(const struct settings *s)
{
    const char *store = settings_text(s, SETTING_STORE);
    const enum address_kind kind = store != NULL ? address_classify(store, &(mesh_reason){""}) : ADDRESS_FILE;
    const bool has_name = settings_text(s, SETTING_NAME) != NULL || settings_text(s, SETTING_SNAME) != NULL;
    struct settings_options options;
    options_init(&options, s);
    return has_name && (kind == ADDRESS_URL || kind == ADDRESS_KEYWORDS) && options.cluster.discovery_count == 0;
}

/* Joins the cluster. A shell that has a node's file, but no store or modules of its own, must not take the ids of its
 * peers, so *serves may become false. A script waits for a first peer, or its first lines would find none. */
static int cli_shell_join(mesh_node *node, const struct resolved *r, bool must_serve, bool *serves)
{
    const struct settings *s = &r->settings;
    const uint32_t others = settings_u32(s, SETTING_WAIT_FOR);
    const bool seeks_peers = settings_find_cluster_only(s) != SETTING_COUNT || cli_shell_needs_database(s);
    const bool has_store = settings_text(s, SETTING_STORE) != NULL;
    const bool borrows_store = has_store && s->values[SETTING_STORE].origin != FROM_FLAG;
    const bool may_decline =
        seeks_peers && *serves && !must_serve && s->capability_count > 0 && (!has_store || borrows_store);
    const int code = start_join(node, r, &command_shell);
    if (code != EXIT_DONE)
        return code;
    if (others > 0)
        (void)mesh_wait_for(node, others + 1, MESH_NEVER);
    else if (may_decline || (seeks_peers && !terminal_is(stdin)))
        (void)mesh_wait_for(node, 2, CLI_SHELL_PEER_MS);
    for (size_t i = 0; may_decline && *serves && i < s->capability_count; i++)
        *serves = !r->has_unused_store && !borrows_store && !cli_shell_is_unequal(node, s, s->capabilities[i].name);
    if (may_decline && !*serves)
        notice_print(MESH_LOG_WARN, command_shell.name, "this shell %s, so it serves no configured capability",
                     borrows_store ? "only finds its peers through the store"
                                   : "lacks the store or modules of the nodes");
    return EXIT_DONE;
}

/* Loads the user's modules, then the demo modules whose names remain free. The durable modules of a node's file cannot
 * run without that node's store. The shell then must not take any of their ids, so *serves is false. */
static int cli_shell_load_modules(mesh_node *node, const struct settings *s, bool must_serve, bool *serves)
{
    const char *skipped = NULL;
    const int code = start_modules(node, s, &command_shell, must_serve ? NULL : &skipped);
    if (code != EXIT_DONE)
        return code;
    if (skipped != NULL)
        notice_print(MESH_LOG_WARN, command_shell.name,
                     "%s needs --store, so this shell does not load it, and serves no configured capability", skipped);
    *serves = skipped == NULL;
    const int rc = shell_modules_register(node);
    return rc == MESH_OK ? EXIT_DONE : start_fail(&command_shell, "modules", mesh_strerror(rc));
}

static int cli_shell_serve(mesh_node *node, const struct resolved *r)
{
    const struct settings *s = &r->settings;
    const bool must_serve =
        s->values[SETTING_MODULES].origin == FROM_FLAG || s->values[SETTING_CAPABILITIES].origin == FROM_FLAG;
    bool serves = false;
    int code = start_services(node, r, &command_shell);
    if (code == EXIT_DONE)
        code = cli_shell_load_modules(node, s, must_serve, &serves);
    if (code == EXIT_DONE)
        code = start_traces(node, s, &command_shell);
    if (code == EXIT_DONE && r->node[0] != '\0')
        code = cli_shell_join(node, r, must_serve, &serves);
    if (code == EXIT_DONE && !signals_begin()) /* this must precede the node's holding any shards */
        code = start_fail(&command_shell, "cannot handle signals", strerror(errno));
    if (code == EXIT_DONE && serves)
        code = start_capabilities(node, s, &command_shell);
    return code == EXIT_DONE ? cli_shell_run_session(node, r) : code;
}

/* A shell serves no HTTP. It ignores a store from the file or the environment, because `mesh run` may have it open,
 * unless that is its only way to the cluster. */
static bool cli_shell_uses_setting(const struct settings *s, enum setting which)
{
    const enum setting_subject subject = setting_defs[which].subject;
    if (which == SETTING_STORE)
        return cli_shell_needs_database(s);
    return which != SETTING_HTTP && subject != SUBJECT_HTTP && subject != SUBJECT_PUBLIC && subject != SUBJECT_SOCKETS;
}

static int cli_shell_check(struct invocation *in)
{
    struct resolved *r = &in->client->resolved;
    if (r->settings.values[SETTING_HTTP].origin == FROM_FLAG)
        return command_usage_error(&command_shell, "--http: supported only by mesh run");
    if (r->settings.values[SETTING_PUBLIC].origin == FROM_FLAG)
        return command_usage_error(&command_shell, "--public: supported only by mesh run");
    r->uses = cli_shell_uses_setting;
    return start_check(in);
}

static int cli_shell_run(struct invocation *in)
{
    const struct resolved *r = &in->client->resolved;
    mesh_node *node;
    mesh_store *store = NULL;
    mesh_reason reason;
    const char *where = settings_text(&r->settings, SETTING_STORE);
    if (!os_file_check_text_fd(STDIN_FILENO, "standard input", &reason)) /* before any line of a script has run */
        return command_fail(&command_shell, "%s", reason.text);
    if (where != NULL && mesh_store_open(where, &store, &reason) != MESH_OK)
        return start_fail(&command_shell, "--store", reason.text);
    mesh_node_options options = start_options(r, store);
    /* The log must not bury the results, but with a store or in a cluster, warnings concern more than the shell. */
    const bool is_isolated = store == NULL && options.name == NULL;
    if (r->settings.values[SETTING_LOG_LEVEL].origin == FROM_DEFAULT)
        options.log_level = is_isolated ? MESH_LOG_ERROR : MESH_LOG_WARN;
    signal(SIGPIPE, SIG_IGN); /* stdout may be a closed pipe */
    int rc = mesh_node_start(&options, &node);
    if (rc != MESH_OK)
        return start_close_store(store, &command_shell,
                                 start_fail(&command_shell, "cannot start the node", mesh_strerror(rc)));
    int code = cli_shell_serve(node, r);
    uint64_t lost = 0;
    rc = mesh_node_finish_stop(node, &lost);
    if (start_report_stop(&command_shell, rc, lost) != EXIT_DONE)
        code = EXIT_FAILED;
    return start_close_store(store, &command_shell, code);
}

const struct command command_shell = {"shell",
                                      "[FLAGS]",
                                      "Start a node with an interactive Elixir-style shell",
                                      cli_shell_description,
                                      .traits = COMMAND_SETTINGS | COMMAND_LISTS_SETTINGS,
                                      .words.surplus = "expected flags, got %s",
                                      .flags = start_flags,
                                      .check = cli_shell_check,
                                      .run = cli_shell_run};

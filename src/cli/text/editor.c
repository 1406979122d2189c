/* libedit with a custom input callback that polls both keys and signals. This makes Ctrl-C an ordinary key, handles
 * window resizing, and restores the terminal on a termination signal. */
#include "cli/text/editor.h"

#include <errno.h>
#include <histedit.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/util/alloc.h"
#include "cli/os/shutdown.h"
#include "cli/text/screen.h"
#include "cli/text/terminal.h"
#include "cli/text/text.h"

#define BRACKETED_PASTE_ON "\033[?2004h" /* bracketed paste mode */
#define BRACKETED_PASTE_OFF "\033[?2004l"
#define EDITOR_UP "\033[%zuA"
#define EDITOR_CLEAR_BELOW "\r\033[J"

enum { EDITOR_CTRL_C = 3, EDITOR_HISTORY_MAX = 1000, EDITOR_LIST_MAX = 200 };

struct editor {
    EditLine *line;
    History *history;
    const char *prompt;
    editor_complete_fn complete;
    void *context;
    bool dropped, pasting;
};

static struct editor *editor_of(EditLine *line)
{
    struct editor *e = NULL;
    el_get(line, EL_CLIENTDATA, &e);
    return e;
}

static char *editor_prompt_of(EditLine *line)
{
    static char text[512];
    snprintf(text, sizeof text, "%s", editor_of(line)->prompt);
    return text;
}

/* ---- Keys ---- */

/* Redraws the line from its start after a resize, because the terminal has rewrapped it. */
static void editor_redraw(EditLine *line)
{
    const char *prompt = editor_of(line)->prompt;
    const LineInfo *typed = el_line(line);
    const size_t before =
        text_width(prompt, strlen(prompt)) + text_width(typed->buffer, (size_t)(typed->cursor - typed->buffer));
    const size_t width = screen_size().width;
    if (before >= width)
        printf(EDITOR_UP, before / width);
    fputs(EDITOR_CLEAR_BELOW, stdout);
    el_resize(line);
    el_set(line, EL_REFRESH);
}

/* Handles pending signals. Returns a key to inject, 0 to end the input, or -1 for neither. */
static int editor_handle_signals(EditLine *line)
{
    for (int number; (number = signals_next()) != 0;) {
        if (number == SIGINT && shutdown_signal() == 0)
            return EDITOR_CTRL_C;
        if (number != SIGWINCH)
            return 0;
        editor_redraw(line);
    }
    return -1;
}

/* libedit's input callback. Returns 1 with a character, or 0 at the end of input. */
static int editor_read_key(EditLine *line, wchar_t *key)
{
    struct pollfd fds[2] = {{.fd = STDIN_FILENO, .events = POLLIN}, {.fd = signals_fd(), .events = POLLIN}};
    char bytes[4];
    size_t have = 0;
    for (;;) {
        const int injected = editor_handle_signals(line);
        if (injected >= 0) {
            *key = (wchar_t)injected; /* wchar_t is unsigned on some platforms */
            return injected > 0;
        }
        if (poll(fds, 2, -1) < 0 && errno != EINTR)
            return 0;
        if (fds[0].revents == 0)
            continue;
        if (read(STDIN_FILENO, bytes + have, 1) != 1)
            return 0;
        mbstate_t state = {0};
        const size_t n = mbrtowc(key, bytes, ++have, &state);
        if (n <= have)
            return 1;
        if (n == (size_t)-1 || have == sizeof bytes)
            have = 0; /* discard invalid UTF-8 */
    }
}

/* Ctrl-C: ends and discards the line. */
static unsigned char editor_drop(EditLine *line, int key)
{
    const LineInfo *typed = el_line(line);
    (void)key;
    editor_of(line)->dropped = true;
    el_cursor(line, (int)(typed->lastchar - typed->cursor)); /* a count of bytes, so it reaches the end of the line */
    el_insertstr(line, "^C");
    el_push(line, "\n");
    return CC_REFRESH;
}

/* Ctrl-Z: restores the terminal while the program is suspended. */
static unsigned char editor_suspend(EditLine *line, int key)
{
    (void)key;
    fputs(BRACKETED_PASTE_OFF "\n", stdout);
    fflush(stdout);
    el_set(line, EL_PREP_TERM, 0);
    raise(SIGTSTP);
    el_set(line, EL_PREP_TERM, 1);
    fputs(BRACKETED_PASTE_ON, stdout);
    return CC_REDISPLAY;
}

static unsigned char editor_begin_paste(EditLine *line, int key)
{
    (void)key;
    editor_of(line)->pasting = true;
    return CC_NORM;
}

static unsigned char editor_end_paste(EditLine *line, int key)
{
    (void)key;
    editor_of(line)->pasting = false;
    return CC_NORM;
}

/* ---- Completion ---- */

/* Prints the candidates below the line, in column-major order. */
static void editor_list(const struct shell_candidates *found)
{
    size_t widest = 0, shown = found->count < EDITOR_LIST_MAX ? found->count : EDITOR_LIST_MAX;
    const size_t screen = screen_size().width;
    for (size_t i = 0; i < shown; i++) {
        const size_t width = text_width(found->list[i].label, strlen(found->list[i].label));
        widest = width > widest ? width : widest;
    }
    const size_t columns = screen > widest + 2 ? screen / (widest + 2) : 1, rows = (shown + columns - 1) / columns;
    putchar('\n');
    for (size_t row = 0; row < rows; row++) {
        for (size_t i = row; i < shown; i += rows) {
            const char *text = found->list[i].label;
            fputs(text, stdout);
            if (i + rows < shown)
                printf("%*s", (int)(widest + 2 - text_width(text, strlen(text))), "");
        }
        putchar('\n');
    }
    if (found->count > shown)
        printf("and %zu more\n", found->count - shown);
}

/* Tab: inserts the common prefix, or lists the candidates if it adds nothing. */
static unsigned char editor_complete(EditLine *line, int key)
{
    struct editor *e = editor_of(line);
    const LineInfo *typed = el_line(line);
    const size_t len = (size_t)(typed->cursor - typed->buffer);
    struct shell_candidates found;
    unsigned char result = CC_REFRESH;
    (void)key;
    if (e->pasting)
        return el_insertstr(line, " ") == 0 ? CC_REFRESH : CC_ERROR;
    e->complete(e->context, typed->buffer, len, &found);
    const size_t word = len - found.at;
    if (found.count == 0) {
        result = CC_ERROR;
    } else if (found.common > word ||
               (found.common == word && memcmp(found.list[0].text, typed->buffer + found.at, word) != 0)) {
        char *text = strndup(found.list[0].text, found.common);
        if (word > 0)
            el_deletestr(line, (int)text_count_chars(typed->buffer + found.at, word));
        if (text == NULL || el_insertstr(line, text) != 0)
            result = CC_ERROR;
        free(text);
    } else if (found.count > 1) {
        editor_list(&found);
        result = CC_REDISPLAY;
    }
    shell_candidates_fini(&found);
    return result;
}

/* ---- Lifecycle ---- */

/* Uses the wide-character API, because the narrow one leaks its copies of the names. */
static void editor_bind_keys(EditLine *line)
{
    static const struct {
        const wchar_t *key, *name, *what;
        unsigned char (*function)(EditLine *, int);
    } own[] = {{L"^I", L"mesh-complete", L"Complete the word", editor_complete},
               {L"^C", L"mesh-discard", L"Discard the line", editor_drop},
               {L"^Z", L"mesh-suspend", L"Suspend the program", editor_suspend},
               {L"\\e[200~", L"mesh-begin-paste", L"Start a bracketed paste", editor_begin_paste},
               {L"\\e[201~", L"mesh-end-paste", L"End a bracketed paste", editor_end_paste}};
    static const wchar_t *const others[][2] = {{L"^R", L"em-inc-search-prev"},
                                               {L"^S", L"em-inc-search-next"},
                                               {L"\\e[1;5C", L"em-next-word"},
                                               {L"\\e[1;5D", L"ed-prev-word"},
                                               /* Home, End and Delete in tmux and the console, for any TERM */
                                               {L"\\e[1~", L"ed-move-to-beg"},
                                               {L"\\e[4~", L"ed-move-to-end"},
                                               {L"\\e[3~", L"ed-delete-next-char"}};
    for (size_t i = 0; i < sizeof own / sizeof own[0]; i++) {
        el_wset(line, EL_ADDFN, own[i].name, own[i].what, own[i].function);
        el_wset(line, EL_BIND, own[i].key, own[i].name, NULL);
    }
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++)
        el_wset(line, EL_BIND, others[i][0], others[i][1], NULL);
}

struct editor *editor_create(editor_complete_fn complete_fn, void *context)
{
    const char *terminal = getenv("TERM");
    if (!terminal_is(stdin) || !terminal_is(stdout) || terminal == NULL || strcmp(terminal, "dumb") == 0)
        return NULL;
    struct editor *e = must_calloc(1, sizeof *e);
    HistEvent event;
    signals_set_interactive(true);
    e->complete = complete_fn;
    e->context = context;
    e->line = el_init("mesh", stdin, stdout, stderr);
    e->history = history_init();
    if (e->line == NULL || e->history == NULL) {
        editor_destroy(e);
        return NULL;
    }
    history(e->history, &event, H_SETSIZE, EDITOR_HISTORY_MAX);
    history(e->history, &event, H_SETUNIQUE, 1);
    el_set(e->line, EL_CLIENTDATA, e);
    el_set(e->line, EL_PROMPT, editor_prompt_of);
    el_set(e->line, EL_GETCFN, editor_read_key);
    el_set(e->line, EL_HIST, history, e->history);
    el_set(e->line, EL_EDITOR, "emacs");
    el_set(e->line, EL_SETTY, "-d", "-isig", "-ixon", NULL);
    el_source(e->line, NULL);
    editor_bind_keys(e->line);
    return e;
}

void editor_destroy(struct editor *e)
{
    if (e == NULL)
        return;
    if (e->line != NULL)
        el_end(e->line);
    if (e->history != NULL)
        history_end(e->history);
    signals_set_interactive(false);
    free(e);
}

void editor_add_history(struct editor *e, const char *line)
{
    HistEvent event;
    history(e->history, &event, H_ENTER, line);
}

enum editor_event editor_read(struct editor *e, const char *prompt, const char **line)
{
    int len;
    e->prompt = prompt;
    e->dropped = false;
    fputs(BRACKETED_PASTE_ON, stdout);
    const char *typed = el_gets(e->line, &len);
    fputs(BRACKETED_PASTE_OFF, stdout);
    fflush(stdout);
    if (typed == NULL)
        return EDITOR_END;
    if (e->dropped)
        return EDITOR_DROPPED;
    *line = typed;
    return EDITOR_LINE;
}

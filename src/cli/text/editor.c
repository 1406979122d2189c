/* libedit, with its input read here: keys and signals in one place. So Ctrl-C is a key like others, the window may
 * change, and a signal that ends programs leaves the terminal as it was. */
#include "cli/text/editor.h"

#include <errno.h>
#include <histedit.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/text/screen.h"
#include "cli/text/signals.h"
#include "cli/text/terminal.h"
#include "cli/text/words.h"

#define PASTES_MARKED "\033[?2004h" /* what is pasted comes between two keys of its own */
#define PASTES_PLAIN "\033[?2004l"
#define EDITOR_UP "\033[%zuA"
#define EDITOR_CLEAR_BELOW "\r\033[J"

enum { EDITOR_CTRL_C = 3, EDITOR_REMEMBERED = 1000, EDITOR_LISTED = 200 };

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

static size_t editor_width_of(const char *text, size_t len)
{
    size_t places = 0;
    for (size_t at = 0; at < len;) {
        int width;
        at += words_character(text + at, len - at, &width);
        places += width > 0 ? (size_t)width : 0;
    }
    return places;
}

/* The window has another size: the terminal has broken the line anew, and it is drawn again from where it begins. */
static void editor_redraw(EditLine *line)
{
    const char *prompt = editor_of(line)->prompt;
    const LineInfo *typed = el_line(line);
    const size_t before = editor_width_of(prompt, strlen(prompt)) +
                          editor_width_of(typed->buffer, (size_t)(typed->cursor - typed->buffer));
    size_t width, height;
    screen_size(&width, &height);
    if (before >= width)
        printf(EDITOR_UP, before / width);
    fputs(EDITOR_CLEAR_BELOW, stdout);
    el_resize(line);
    el_set(line, EL_REFRESH);
}

/* What signals ask for: a key, 0 for the end, or -1 for nothing. */
static int editor_answer_signals(EditLine *line)
{
    for (int number; (number = signals_next()) != 0;) {
        if (number == SIGINT)
            return EDITOR_CTRL_C;
        if (number != SIGWINCH)
            return 0;
        editor_redraw(line);
    }
    return -1;
}

/* The next character that is typed: 1; 0: there is none any more. */
static int editor_read_key(EditLine *line, wchar_t *key)
{
    struct pollfd fds[2] = {{.fd = STDIN_FILENO, .events = POLLIN}, {.fd = signals_fd(), .events = POLLIN}};
    char bytes[4];
    size_t have = 0;
    for (;;) {
        const int asked = editor_answer_signals(line);
        if (asked >= 0) {
            *key = (wchar_t)asked; /* which has no sign on some machines */
            return asked > 0;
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
            have = 0; /* no UTF-8: as if it had not been typed */
    }
}

/* Ctrl-C: the line is ended where it is, and not used. */
static unsigned char editor_drop(EditLine *line, int key)
{
    const LineInfo *typed = el_line(line);
    (void)key;
    editor_of(line)->dropped = true;
    el_cursor(line, (int)(typed->lastchar - typed->cursor)); /* no less than there are characters */
    el_insertstr(line, "^C");
    el_push(line, "\n");
    return CC_REFRESH;
}

/* Ctrl-Z: the terminal is the other programs' until this one goes on. */
static unsigned char editor_stand_aside(EditLine *line, int key)
{
    (void)key;
    fputs(PASTES_PLAIN "\n", stdout);
    fflush(stdout);
    el_set(line, EL_PREP_TERM, 0);
    raise(SIGTSTP);
    el_set(line, EL_PREP_TERM, 1);
    fputs(PASTES_MARKED, stdout);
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

/* Below the line, in columns that are read downwards. */
static void editor_list(const struct shell_candidates *found)
{
    size_t screen, height, widest = 0, shown = found->count < EDITOR_LISTED ? found->count : EDITOR_LISTED;
    screen_size(&screen, &height);
    for (size_t i = 0; i < shown; i++) {
        const size_t width = editor_width_of(found->list[i].shown, strlen(found->list[i].shown));
        widest = width > widest ? width : widest;
    }
    const size_t columns = screen > widest + 2 ? screen / (widest + 2) : 1, rows = (shown + columns - 1) / columns;
    putchar('\n');
    for (size_t row = 0; row < rows; row++) {
        for (size_t i = row; i < shown; i += rows) {
            const char *text = found->list[i].shown;
            fputs(text, stdout);
            if (i + rows < shown)
                printf("%*s", (int)(widest + 2 - editor_width_of(text, strlen(text))), "");
        }
        putchar('\n');
    }
    if (found->count > shown)
        printf("and %zu more\n", found->count - shown);
}

static size_t editor_characters(const char *text, size_t len)
{
    size_t count = 0;
    for (size_t i = 0; i < len; i++)
        count += ((unsigned char)text[i] & 0xc0) != 0x80;
    return count;
}

/* Tab: as much as is certain, or else the list of what is possible. */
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
            el_deletestr(line, (int)editor_characters(typed->buffer + found.at, word));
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

/* ---- The editor ---- */

/* By the functions for wide characters: the others copy names that nobody frees. */
static void editor_bind_keys(EditLine *line)
{
    static const struct {
        const wchar_t *key, *name, *what;
        unsigned char (*function)(EditLine *, int);
    } own[] = {{L"^I", L"mesh-complete", L"Complete the word", editor_complete},
               {L"^C", L"mesh-drop", L"Drop the line", editor_drop},
               {L"^Z", L"mesh-stand-aside", L"Suspend the program", editor_stand_aside},
               {L"\\e[200~", L"mesh-begin-paste", L"Take a Tab as a space", editor_begin_paste},
               {L"\\e[201~", L"mesh-end-paste", L"Take a Tab as a key", editor_end_paste}};
    static const wchar_t *const others[][2] = {{L"^R", L"em-inc-search-prev"},
                                               {L"^S", L"em-inc-search-next"},
                                               {L"\\e[1;5C", L"em-next-word"},
                                               {L"\\e[1;5D", L"ed-prev-word"},
                                               /* Home, End and Delete of tmux and the console, whatever TERM says */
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
    struct editor *e = calloc(1, sizeof *e);
    HistEvent event;
    if (e == NULL || !signals_begin()) {
        free(e);
        return NULL;
    }
    e->complete = complete_fn;
    e->context = context;
    e->line = el_init("mesh", stdin, stdout, stderr);
    e->history = history_init();
    if (e->line == NULL || e->history == NULL) {
        editor_destroy(e);
        return NULL;
    }
    history(e->history, &event, H_SETSIZE, EDITOR_REMEMBERED);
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
    signals_end();
    free(e);
}

void editor_remember(struct editor *e, const char *line)
{
    HistEvent event;
    history(e->history, &event, H_ENTER, line);
}

enum editor_event editor_read(struct editor *e, const char *prompt, const char **line)
{
    int len;
    e->prompt = prompt;
    e->dropped = false;
    fputs(PASTES_MARKED, stdout);
    const char *typed = el_gets(e->line, &len);
    fputs(PASTES_PLAIN, stdout);
    fflush(stdout);
    if (typed == NULL)
        return EDITOR_END;
    if (e->dropped)
        return EDITOR_DROPPED;
    *line = typed;
    return EDITOR_LINE;
}

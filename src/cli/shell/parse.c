/* Recursive-descent parser, limited to SHELL_MAX_DEPTH levels. It finds where a literal ends; mesh_parse decodes it. */
#include "cli/shell/parse.h"

#include <string.h>

#include "base/term/local_buf.h"
#include "base/util/reason.h"
#include "base/util/utf8.h"

struct shell_parser {
    struct shell_tree *tree;
    struct shell_diagnostic *diag;
    size_t at;
    unsigned depth;
};

static int shell_parse_value(struct shell_parser *p, uint32_t *out);

static char shell_parse_peek(const struct shell_parser *p, size_t ahead)
{
    return p->at + ahead < p->tree->len ? p->tree->text[p->at + ahead] : '\0';
}

int shell_fail(struct shell_diagnostic *diag, int error, size_t at, const char *format, ...)
{
    REASON_FORMAT(diag->why, format);
    diag->at = at;
    diag->incomplete = false;
    return error;
}

/* Reports "expected X, got Y" at the current position. */
static int shell_parse_expected(struct shell_parser *p, const char *what)
{
    if (p->at >= p->tree->len) {
        size_t at = p->tree->len; /* point after the last token, not after the newline */
        while (at > 0 && strchr(" \t\r\n", p->tree->text[at - 1]) && p->tree->text[at - 1] != '\0')
            at--;
        shell_fail(p->diag, MESH_EINVAL, at, "expected %s, got the end of the line", what);
        p->diag->incomplete = true;
        return MESH_EINVAL;
    }
    unsigned char c = (unsigned char)shell_parse_peek(p, 0);
    if (c < ' ' || c > '~')
        return shell_fail(p->diag, MESH_EINVAL, p->at, "expected %s, got the byte 0x%02x", what, c);
    return shell_fail(p->diag, MESH_EINVAL, p->at, "expected %s, got \"%c\"", what, c);
}

static void shell_parse_space(struct shell_parser *p)
{
    for (;;) {
        char c = shell_parse_peek(p, 0);
        if (c == '#')
            while (p->at < p->tree->len && shell_parse_peek(p, 0) != '\n')
                p->at++;
        else if (c == ' ' || c == '\t' || c == '\r' || c == '\n')
            p->at++;
        else
            return;
    }
}

/* Skips white space, then consumes `word` if it follows. */
static bool shell_parse_accept(struct shell_parser *p, const char *word)
{
    size_t n = strlen(word);
    shell_parse_space(p);
    if (p->tree->len - p->at < n || memcmp(p->tree->text + p->at, word, n) != 0)
        return false;
    p->at += n;
    return true;
}

static int shell_parse_add(struct shell_parser *p, enum shell_kind kind, size_t at, uint32_t *out)
{
    struct shell_tree *t = p->tree;
    if (t->count == SHELL_MAX_NODES)
        return shell_fail(p->diag, MESH_ETOOBIG, at, "expected at most %d values", SHELL_MAX_NODES - 1);
    t->nodes[t->count] = (struct shell_node){.kind = kind, .at = (uint32_t)at};
    *out = t->count++;
    return MESH_OK;
}

static void shell_parse_link(struct shell_parser *p, uint32_t parent, uint32_t child)
{
    struct shell_node *nodes = p->tree->nodes;
    if (nodes[parent].last == 0)
        nodes[parent].first = child;
    else
        nodes[nodes[parent].last].next = child;
    nodes[parent].count++;
    nodes[parent].last = child;
}

/* ---- Tokens. Each scanner returns a length in bytes, or 0 if the token is absent or unterminated. ---- */

static bool shell_parse_is_letter(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_' || (unsigned char)c >= 0x80;
}

/* Scans a name. It may contain "@", since Elixir allows :b@host without quotes. */
static size_t shell_parse_identifier(const struct shell_parser *p, size_t ahead)
{
    size_t n = 0;
    if (!shell_parse_is_letter(shell_parse_peek(p, ahead)))
        return 0;
    while (shell_parse_is_letter(shell_parse_peek(p, ahead + n)) || utf8_is_digit(shell_parse_peek(p, ahead + n)) ||
           shell_parse_peek(p, ahead + n) == '@')
        n++;
    char end = shell_parse_peek(p, ahead + n);
    return n + (end == '?' || end == '!');
}

/* Scans an alias such as "MyApp.Counter", excluding a trailing function name. */
static size_t shell_parse_alias(const struct shell_parser *p)
{
    size_t n = shell_parse_identifier(p, 0);
    while (shell_parse_peek(p, n) == '.' && shell_parse_peek(p, n + 1) >= 'A' && shell_parse_peek(p, n + 1) <= 'Z')
        n += 1 + shell_parse_identifier(p, n + 1);
    return n;
}

/* Scans a quoted string, including the quotes. */
static size_t shell_parse_quoted(const struct shell_parser *p, size_t ahead)
{
    char quote = shell_parse_peek(p, ahead);
    size_t n = ahead + 1;
    for (; p->at + n < p->tree->len; n++) {
        if (shell_parse_peek(p, n) == quote)
            return n + 1 - ahead;
        if (shell_parse_peek(p, n) == '\\')
            n++;
    }
    return 0;
}

static size_t shell_parse_number(const struct shell_parser *p, size_t ahead)
{
    size_t n = ahead + (shell_parse_peek(p, ahead) == '-');
    while (utf8_is_digit(shell_parse_peek(p, n)) || shell_parse_is_letter(shell_parse_peek(p, n)) ||
           (shell_parse_peek(p, n) == '.' && utf8_is_digit(shell_parse_peek(p, n + 1))) ||
           (n > ahead + 1 && (shell_parse_peek(p, n) == '-' || shell_parse_peek(p, n) == '+') &&
            (shell_parse_peek(p, n - 1) | 32) == 'e'))
        n++;
    return n - ahead;
}

/* Scans a number or a range: 1..10, 1..10//2. */
static size_t shell_parse_number_or_range(const struct shell_parser *p)
{
    size_t n = shell_parse_number(p, 0);
    if (shell_parse_peek(p, n) == '.' && shell_parse_peek(p, n + 1) == '.')
        n += 2 + shell_parse_number(p, n + 2);
    if (shell_parse_peek(p, n) == '/' && shell_parse_peek(p, n + 1) == '/')
        n += 2 + shell_parse_number(p, n + 2);
    return n;
}

/* Scans a character literal: ?a, ?\n. */
static size_t shell_parse_character(const struct shell_parser *p)
{
    size_t n = shell_parse_peek(p, 1) == '\\' ? 3 : 2;
    while (shell_parse_is_letter(shell_parse_peek(p, n)) || utf8_is_digit(shell_parse_peek(p, n)))
        n++;
    return p->at + n <= p->tree->len ? n : p->tree->len - p->at;
}

/* Scans a sigil: ~c"text", ~D[2026-02-28]. */
static size_t shell_parse_sigil(const struct shell_parser *p)
{
    if (shell_parse_peek(p, 2) == '"') {
        const size_t n = shell_parse_quoted(p, 2);
        return n > 0 ? n + 2 : 0;
    }
    for (size_t n = 2; p->at + n < p->tree->len; n++)
        if (shell_parse_peek(p, n) == ']')
            return n + 1;
    return 0;
}

/* Scans a bitstring: <<…>>. */
static size_t shell_parse_bits(const struct shell_parser *p)
{
    for (size_t n = 2; p->at + n < p->tree->len; n++) {
        if (shell_parse_peek(p, n) == '"') {
            size_t text = shell_parse_quoted(p, n);
            if (text == 0)
                return 0;
            n += text - 1;
        } else if (shell_parse_peek(p, n) == '>' && shell_parse_peek(p, n + 1) == '>') {
            return n + 2;
        }
    }
    return 0;
}

/* Decodes the next len bytes with mesh_parse. If `key` is set, they are a keyword key, and a colon is prepended to get
 * an atom. */
static int shell_parse_literal(struct shell_parser *p, size_t len, bool key, uint32_t *out)
{
    struct shell_tree *t = p->tree;
    char text[1 + MESH_ATOM_MAX_CHARS * 4 + 3];
    const char *word = t->text + p->at;
    size_t column = 1, n = len;
    if (key) {
        if (len >= sizeof text)
            return shell_fail(p->diag, MESH_ETOOBIG, p->at, "expected a key of at most %u characters",
                              MESH_ATOM_MAX_CHARS);
        text[0] = ':';
        memcpy(text + 1, word, len);
        word = text;
        n++;
    }
    LOCAL_BUF(term);
    int error = mesh_parse(word, n, &term, &column);
    if (error == MESH_EINVAL) {
        size_t into = column - 1 > (size_t)key ? column - 1 - key : 0;
        shell_fail(p->diag, error, p->at + (into < len ? into : len ? len - 1 : 0), "expected an Elixir literal");
    } else if (error) {
        shell_fail(p->diag, error, p->at, "%s", mesh_strerror(error));
    } else {
        error = shell_parse_add(p, SHELL_LITERAL, p->at, out);
    }
    if (!error) {
        struct shell_node *node = &t->nodes[*out];
        node->len = (uint32_t)len;
        node->term = (uint32_t)t->terms.len;
        node->bytes = (uint32_t)term.len;
        error = mesh_put_term(&t->terms, mesh_buf_term(&term));
        p->at += len;
    }
    return error;
}

/* Parses a literal of len bytes that has a closing delimiter. len 0: the text ends before `closing`. */
static int shell_parse_delimited(struct shell_parser *p, size_t len, const char *closing, uint32_t *out)
{
    if (len > 0)
        return shell_parse_literal(p, len, false, out);
    p->at = p->tree->len;
    return shell_parse_expected(p, closing);
}

/* ---- Containers ---- */

/* Returns the length of the keyword key ("key: ") at the cursor, without its colon; 0 if there is none. */
static size_t shell_parse_keyword_len(const struct shell_parser *p)
{
    size_t n = shell_parse_peek(p, 0) == '"' ? shell_parse_quoted(p, 0) : shell_parse_identifier(p, 0);
    char after = shell_parse_peek(p, n + 1);
    bool ends = after == ' ' || after == '\n' || after == '\t' || after == '\r' || p->at + n + 1 >= p->tree->len;
    return n > 0 && shell_parse_peek(p, n) == ':' && ends ? n : 0;
}

static int shell_parse_keyword_key(struct shell_parser *p, size_t len, uint32_t *out)
{
    int error = shell_parse_literal(p, len, true, out);
    p->at += !error;
    return error;
}

/* Parses a list element. A keyword pair becomes {key, value}. */
static int shell_parse_list_element(struct shell_parser *p, uint32_t *out)
{
    uint32_t key = 0, given = 0;
    shell_parse_space(p);
    size_t n = shell_parse_keyword_len(p);
    if (n == 0)
        return shell_parse_value(p, out);
    int error = shell_parse_add(p, SHELL_TUPLE, p->at, out);
    if (!error)
        error = shell_parse_keyword_key(p, n, &key);
    if (!error)
        error = shell_parse_value(p, &given);
    if (!error) {
        shell_parse_link(p, *out, key);
        shell_parse_link(p, *out, given);
    }
    return error;
}

/* Parses a map's pair: links its key, and sets *out to its value. */
static int shell_parse_pair(struct shell_parser *p, uint32_t map, uint32_t *out)
{
    uint32_t key = 0;
    shell_parse_space(p);
    size_t n = shell_parse_keyword_len(p);
    int error = n > 0 ? shell_parse_keyword_key(p, n, &key) : shell_parse_value(p, &key);
    if (error)
        return error;
    shell_parse_link(p, map, key);
    if (n == 0 && !shell_parse_accept(p, "=>"))
        return shell_parse_expected(p, "\"=>\"");
    return shell_parse_value(p, out);
}

/* Parses the elements of a tuple, list, map or call, and consumes the closing bracket. */
static int shell_parse_elements(struct shell_parser *p, uint32_t parent, const char *close)
{
    const bool is_list = close[0] == ']', is_map = p->tree->nodes[parent].kind == SHELL_MAP;
    if (shell_parse_accept(p, close))
        return MESH_OK;
    for (;;) {
        uint32_t child = 0;
        int error = is_list  ? shell_parse_list_element(p, &child)
                    : is_map ? shell_parse_pair(p, parent, &child)
                             : shell_parse_value(p, &child);
        if (error)
            return error;
        shell_parse_link(p, parent, child);
        if (shell_parse_accept(p, close))
            return MESH_OK;
        if (is_list && !p->tree->nodes[parent].has_tail && shell_parse_accept(p, "|")) {
            p->tree->nodes[parent].has_tail = true;
            error = shell_parse_value(p, &child);
            if (error)
                return error;
            shell_parse_link(p, parent, child);
            return shell_parse_accept(p, close) ? MESH_OK : shell_parse_expected(p, "\"]\"");
        }
        if (!shell_parse_accept(p, ","))
            return shell_parse_expected(p, is_list         ? "\",\", \"|\" or \"]\""
                                           : *close == '}' ? "\",\" or \"}\""
                                                           : "\",\" or \")\"");
    }
}

/* Calls shell_parse_elements with tree->open set to parent. On error it stays set, for completion. */
static int shell_parse_inside(struct shell_parser *p, uint32_t parent, const char *close)
{
    const uint32_t outer = p->tree->open;
    p->tree->open = parent;
    int error = shell_parse_elements(p, parent, close);
    if (!error)
        p->tree->open = outer;
    return error;
}

/* Adds the implicit key :__struct__ as a literal. */
static int shell_parse_struct_key(struct shell_parser *p, uint32_t *out)
{
    struct shell_tree *t = p->tree;
    int error = shell_parse_add(p, SHELL_LITERAL, p->at, out);
    if (error)
        return error;
    t->nodes[*out].term = (uint32_t)t->terms.len;
    error = mesh_put_atom(&t->terms, mesh_str("__struct__"));
    t->nodes[*out].bytes = (uint32_t)t->terms.len - t->nodes[*out].term;
    return error;
}

/* Parses %{…} or %Name{…}. The percent sign is already consumed. */
static int shell_parse_map(struct shell_parser *p, uint32_t *out)
{
    uint32_t child = 0;
    int error = shell_parse_add(p, SHELL_MAP, p->at - 1, out);
    if (!error && shell_parse_peek(p, 0) >= 'A' && shell_parse_peek(p, 0) <= 'Z') {
        error = shell_parse_struct_key(p, &child);
        if (!error) {
            shell_parse_link(p, *out, child);
            error = shell_parse_literal(p, shell_parse_alias(p), false, &child);
        }
        if (!error)
            shell_parse_link(p, *out, child);
    }
    if (error)
        return error;
    if (shell_parse_peek(p, 0) != '{')
        return shell_parse_expected(p, "\"{\"");
    p->at++;
    return shell_parse_inside(p, *out, "}");
}

/* ---- Values ---- */

/* If ".function" follows the module in *out, replaces *out with the call. */
static int shell_parse_maybe_call(struct shell_parser *p, uint32_t *out)
{
    uint32_t module = *out;
    if (shell_parse_peek(p, 0) != '.')
        return MESH_OK;
    p->at++;
    size_t n = shell_parse_identifier(p, 0), at = p->at;
    if (n == 0)
        return shell_parse_expected(p, "the name of a function");
    int error = shell_parse_add(p, SHELL_CALL, at, out);
    if (error)
        return error;
    p->tree->nodes[*out].len = (uint32_t)n;
    shell_parse_link(p, *out, module);
    p->at += n;
    if (shell_parse_peek(p, 0) != '(')
        return MESH_OK; /* Elixir allows Node.list without parentheses */
    p->at++;
    return shell_parse_inside(p, *out, ")");
}

static int shell_parse_atom(struct shell_parser *p, uint32_t *out)
{
    const bool is_quoted = shell_parse_peek(p, 1) == '"';
    const size_t n = is_quoted ? shell_parse_quoted(p, 1) : shell_parse_identifier(p, 1);
    if (n == 0 && !is_quoted) {
        p->at++;
        return shell_parse_expected(p, "the name of an atom");
    }
    int error = shell_parse_delimited(p, n > 0 ? n + 1 : 0, "a closing quote", out);
    return error ? error : shell_parse_maybe_call(p, out);
}

static int shell_parse_word(struct shell_parser *p, uint32_t *out)
{
    const char *text = p->tree->text + p->at;
    size_t n = shell_parse_identifier(p, 0), at = p->at;
    if (text[0] >= 'A' && text[0] <= 'Z') {
        int error = shell_parse_literal(p, shell_parse_alias(p), false, out);
        return error ? error : shell_parse_maybe_call(p, out);
    }
    if ((n == 3 && memcmp(text, "nil", 3) == 0) || (n == 4 && memcmp(text, "true", 4) == 0) ||
        (n == 5 && memcmp(text, "false", 5) == 0))
        return shell_parse_literal(p, n, false, out);
    if (shell_parse_peek(p, n) == '(')
        return shell_fail(p->diag, MESH_EINVAL, at, "expected a function with its module, such as Node.list()");
    int error = shell_parse_add(p, SHELL_VARIABLE, at, out);
    if (error)
        return error;
    p->tree->nodes[*out].len = (uint32_t)n;
    p->at += n;
    return MESH_OK;
}

static int shell_parse_container(struct shell_parser *p, enum shell_kind kind, const char *close, uint32_t *out)
{
    int error = shell_parse_add(p, kind, p->at, out);
    p->at++;
    return error ? error : shell_parse_inside(p, *out, close);
}

static int shell_parse_value_here(struct shell_parser *p, uint32_t *out)
{
    char c = shell_parse_peek(p, 0);
    if (utf8_is_digit(c) || (c == '-' && utf8_is_digit(shell_parse_peek(p, 1))))
        return shell_parse_literal(p, shell_parse_number_or_range(p), false, out);
    if (shell_parse_is_letter(c))
        return shell_parse_word(p, out);
    if (c == '<' && shell_parse_peek(p, 1) == '<')
        return shell_parse_delimited(p, shell_parse_bits(p), "\">>\"", out);
    switch (c) {
    case '"':
    case '\'':
        return shell_parse_delimited(p, shell_parse_quoted(p, 0), "a closing quote", out);
    case '?':
        return shell_parse_literal(p, shell_parse_character(p), false, out);
    case '~':
        return shell_parse_delimited(p, shell_parse_sigil(p), "the end of the sigil", out);
    case ':':
        return shell_parse_atom(p, out);
    case '{':
        return shell_parse_container(p, SHELL_TUPLE, "}", out);
    case '[':
        return shell_parse_container(p, SHELL_LIST, "]", out);
    case '%':
        p->at++;
        return shell_parse_map(p, out);
    default:
        p->tree->expects_value = p->at == p->tree->len;
        return shell_parse_expected(p, "a value");
    }
}

static int shell_parse_value(struct shell_parser *p, uint32_t *out)
{
    shell_parse_space(p);
    if (p->depth == SHELL_MAX_DEPTH)
        return shell_fail(p->diag, MESH_ETOOBIG, p->at, "expected at most %d levels of nesting", SHELL_MAX_DEPTH);
    p->depth++;
    int error = shell_parse_value_here(p, out);
    p->depth--;
    return error;
}

static int shell_parse_line(struct shell_parser *p)
{
    struct shell_tree *t = p->tree;
    shell_parse_space(p);
    if (p->at == t->len)
        return MESH_OK;
    int error = shell_parse_value(p, &t->value);
    if (!error && shell_parse_accept(p, "=")) {
        t->pattern = t->value;
        error = shell_parse_value(p, &t->value);
        shell_parse_space(p);
        if (!error && shell_parse_peek(p, 0) == '=')
            return shell_fail(p->diag, MESH_EINVAL, p->at, "expected at most one match per line");
    }
    shell_parse_space(p);
    if (!error && p->at < t->len)
        return shell_parse_expected(p, t->pattern ? "the end of the line" : "\"=\" or the end of the line");
    return error;
}

int shell_parse(struct shell_tree *tree, const char *text, size_t len, struct shell_diagnostic *diag)
{
    struct shell_parser p = {.tree = tree, .diag = diag};
    tree->text = text;
    tree->len = len;
    tree->value = tree->pattern = 0;
    tree->count = 1;
    tree->open = 0;
    tree->expects_value = false;
    mesh_buf_init(&tree->terms);
    if (len > SHELL_MAX_TEXT)
        return shell_fail(p.diag, MESH_ETOOBIG, SHELL_MAX_TEXT, "expected at most %d bytes", SHELL_MAX_TEXT);
    return shell_parse_line(&p);
}

void shell_tree_fini(struct shell_tree *tree)
{
    mesh_buf_fini(&tree->terms);
}

mesh_term shell_literal(const struct shell_tree *tree, const struct shell_node *node)
{
    return (mesh_term){tree->terms.data + node->term, node->bytes, NULL};
}

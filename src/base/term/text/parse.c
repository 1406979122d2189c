/* Parser of terms and patterns in Elixir syntax, with an explicit stack of open brackets instead of recursion.
 *
 * A container's header is written at its opening bracket, and its count is patched in at the closing one. A tuple's
 * 256th element needs the longer header, so the earlier elements are then moved. */
#include "base/term/text/parse.h"

#include <stdlib.h>

#include "base/term/local_buf.h"
#include "base/term/order.h"
#include "base/term/sort.h"
#include "base/term/text/literal.h"
#include "base/term/text/name.h"
#include "base/term/text/scan.h"
#include "base/term/wire.h"

enum parse_frame_kind {
    PARSE_FRAME_TUPLE,
    PARSE_FRAME_LIST,
    PARSE_FRAME_MAP,
    PARSE_FRAME_SET /* the map inside a MapSet */
};

enum parse_expected {
    EXPECT_FIRST, /* an element, a key or the closing bracket */
    EXPECT_NEXT,  /* an element or a key */
    EXPECT_VALUE, /* a key's value */
    EXPECT_TAIL,  /* the tail after | */
    EXPECT_CLOSE, /* the closing bracket after a tail */
};

struct parse_frame {
    uint8_t kind;
    uint8_t expected;
    char bracket; /* the closing bracket */
    bool in_key;
    uint8_t key_maps; /* nesting depth of maps within a map key */
    uint32_t count;
    size_t header;
};

struct term_parser {
    struct scan s;
    struct holes *holes; /* NULL unless parsing a pattern */
    mesh_buf *out;
    bool needs_value; /* the last token was an opening bracket or a key */
    uint32_t depth, max_depth;
    struct parse_frame frames[MESH_TERM_MAX_DEPTH];
};

static struct parse_frame *parse_top(struct term_parser *p)
{
    return p->depth ? &p->frames[p->depth - 1] : NULL;
}

/* Whether the current position is in a map key. */
static bool parse_in_key(struct term_parser *p)
{
    struct parse_frame *f = parse_top(p);
    return f && (f->in_key || (f->kind == PARSE_FRAME_MAP && f->expected <= EXPECT_NEXT) || f->kind == PARSE_FRAME_SET);
}

static int parse_open(struct term_parser *p, enum parse_frame_kind kind)
{
    if (p->depth == p->max_depth)
        return MESH_ETOOBIG;
    struct parse_frame *parent = parse_top(p);
    struct parse_frame *f = &p->frames[p->depth];
    *f = (struct parse_frame){
        .kind = (uint8_t)kind, .expected = EXPECT_FIRST, .in_key = parse_in_key(p), .header = p->out->len};
    f->bracket = kind == PARSE_FRAME_LIST || kind == PARSE_FRAME_SET ? ']' : '}';
    f->key_maps = parent ? parent->key_maps : 0;
    if (f->in_key && kind >= PARSE_FRAME_MAP && ++f->key_maps > MESH_TERM_MAX_KEY_MAPS)
        return MESH_ETOOBIG;
    p->depth++;
    p->needs_value = true;
    switch (kind) {
    case PARSE_FRAME_TUPLE:
        return mesh_put_tuple(p->out, 0);
    case PARSE_FRAME_LIST:
        return mesh_put_list(p->out, 1);
    default:
        return mesh_put_map(p->out, 0);
    }
}

/* Converts a tuple's header to the long form, for its 256th element. */
static int parse_widen_tuple(struct term_parser *p, struct parse_frame *f)
{
    const size_t more = 3;
    int error = mesh_buf_reserve(p->out, more);
    if (error)
        return error;
    uint8_t *body = p->out->data + f->header + 2;
    memmove(body + more, body, p->out->len - f->header - 2);
    p->out->len += more;
    p->out->data[f->header] = TAG_LARGE_TUPLE;
    for (uint32_t i = 0; p->holes && i < p->holes->count; i++)
        if (p->holes->at[i] > f->header)
            p->holes->at[i] += (uint32_t)more;
    return MESH_OK;
}

/* Skips one term of a compiled pattern, and returns its end. Sets *hole if the term contains a placeholder. */
static const uint8_t *parse_skip_code(const uint8_t *at, const uint8_t *end, bool *hole)
{
    for (uint64_t left = 1; left > 0; left--) {
        struct head h;
        if (at < end && *at < HOLE_END) {
            at++;
            *hole = true;
        } else if (head_read(at, end, &h) == MESH_OK) {
            at = h.next;
            left += head_children(&h);
        } else {
            return end;
        }
    }
    return at;
}

/* Rejects a map with duplicate keys. Keys that contain placeholders are checked by mesh_build. */
static int parse_check_keys(struct term_parser *p, const struct parse_frame *f)
{
    const uint8_t *data = p->out->data;
    const uint8_t *end = data + p->out->len;
    const uint8_t *at = data + f->header + 5;
    struct order o = order_for_keys(p->out->len);
    struct entry local[16];
    uint32_t n = 0;
    if (f->count < 2)
        return MESH_OK;
    struct entry *list = f->count <= 16 ? local : malloc(f->count * sizeof *list);
    if (!list)
        return MESH_ENOMEM;
    for (uint32_t i = 0; i < f->count; i++) {
        bool hole = false;
        list[n].key = (uint32_t)(at - data);
        at = parse_skip_code(at, end, &hole);
        n += !hole;
        at = parse_skip_code(at, end, &hole);
    }
    bool unique = order_unique(&o, data, end, list, n);
    if (list != local)
        free(list);
    return o.error ? o.error : unique ? MESH_OK : MESH_EINVAL;
}

static int parse_close(struct term_parser *p)
{
    struct parse_frame *f = parse_top(p);
    uint8_t *header = p->out->data + f->header;
    int error = MESH_OK;
    if (f->kind == PARSE_FRAME_LIST && f->count == 0) {
        p->out->len = f->header;
        error = mesh_put_empty(p->out);
    } else if (f->kind == PARSE_FRAME_TUPLE && f->count <= 255) {
        header[1] = (uint8_t)f->count;
    } else {
        store_be32(header + 1, f->count);
        if (f->kind >= PARSE_FRAME_MAP)
            error = parse_check_keys(p, f);
        else if (f->kind == PARSE_FRAME_LIST && f->expected != EXPECT_CLOSE)
            error = mesh_put_empty(p->out);
    }
    if (!error)
        p->depth--;
    return error;
}

static int parse_put_alias(struct term_parser *p, size_t len)
{
    char name[7 + MESH_ATOM_MAX_CHARS] = "Elixir.";
    const char *text = p->s.text + p->s.at;
    if (len > MESH_ATOM_MAX_CHARS - 7)
        return MESH_EINVAL;
    memcpy(name + 7, text, len);
    bool elixir = len == 6 && memcmp(text, "Elixir", 6) == 0;
    bool prefixed = len > 7 && memcmp(text, "Elixir.", 7) == 0;
    mesh_bytes atom = elixir || prefixed ? (mesh_bytes){text, len} : (mesh_bytes){name, len + 7};
    int error = mesh_put_atom(p->out, atom);
    if (!error)
        p->s.at += len;
    return error;
}

static int parse_put_quoted(struct term_parser *p, bool atom)
{
    LOCAL_BUF(raw);
    int error = scan_quoted(&p->s, atom, &raw);
    if (!error)
        error = atom ? mesh_put_atom(p->out, mesh_buf_bytes(&raw)) : mesh_put_binary(p->out, mesh_buf_bytes(&raw));
    return error;
}

/* Parses an atom after its colon. */
static int parse_put_atom(struct term_parser *p)
{
    const char *text = p->s.text + p->s.at;
    size_t len = p->s.len - p->s.at;
    if (scan_peek(&p->s, 0) == '"')
        return parse_put_quoted(p, true);
    size_t n = name_identifier(text, len);
    n = n ? n : name_operator(text, len);
    int error = n ? mesh_put_atom(p->out, (mesh_bytes){text, n}) : MESH_EINVAL;
    if (!error)
        p->s.at += n;
    return error;
}

/* Whether a colon and white space follow, which end a key in keyword syntax. */
static bool parse_is_key_end(const struct scan *s, size_t ahead)
{
    char next = scan_peek(s, ahead + 1);
    return scan_peek(s, ahead) == ':' && (next == ' ' || next == '\n' || next == '\t' || next == '\r');
}

/* Returns the length of the next `key: `, without the colon, or 0 if none follows. */
static size_t parse_key_length(struct term_parser *p)
{
    const char *text = p->s.text + p->s.at;
    size_t len = p->s.len - p->s.at;
    if (scan_peek(&p->s, 0) == '"') {
        size_t n = 1;
        while (n < len && text[n] != '"')
            n += text[n] == '\\' ? 2 : 1;
        return n < len && parse_is_key_end(&p->s, n + 1) ? n + 1 : 0;
    }
    size_t n = name_identifier(text, len);
    n = n ? n : name_operator(text, len);
    return n > 0 && parse_is_key_end(&p->s, n) ? n : 0;
}

/* Parses `key:`. In a list or a set, it also begins the pair's tuple. */
static int parse_put_key(struct term_parser *p, struct parse_frame *f)
{
    int error = f->kind != PARSE_FRAME_MAP ? mesh_put_tuple(p->out, 2) : MESH_OK;
    if (!error)
        error = parse_put_atom(p);
    if (!error) {
        p->s.at++;
        f->expected = EXPECT_VALUE;
        p->needs_value = true;
    }
    return error;
}

/* Appends the byte of a placeholder or of `_`, whose text has len characters. */
static int parse_put_hole_byte(struct term_parser *p, uint8_t byte, size_t len)
{
    if (!p->holes->in_key && parse_in_key(p))
        p->holes->in_key = (uint32_t)p->s.at + 1;
    p->s.at += len;
    return mesh_buf_append(p->out, &byte, 1);
}

static int parse_put_hole(struct term_parser *p)
{
    static const char letters[] = "iufbsaotprm";
    char letter = scan_peek(&p->s, 1);
    const char *known = letter ? strchr(letters, letter) : NULL;
    struct holes *h = p->holes;
    if (!h || !known || h->count == MESH_PATTERN_MAX_HOLES)
        return MESH_EINVAL;
    h->column[h->count] = (uint32_t)p->s.at + 1;
    h->at[h->count++] = (uint32_t)p->out->len;
    return parse_put_hole_byte(p, (uint8_t)(known - letters + HOLE_INT), 2);
}

static int parse_put_any(struct term_parser *p)
{
    if (!p->holes->any_column)
        p->holes->any_column = (uint32_t)p->s.at + 1;
    return parse_put_hole_byte(p, HOLE_ANY, 1);
}

/* Called after `MapSet.new([`. A MapSet is a struct that holds a map of its elements, so this opens both maps. */
static int parse_open_set(struct term_parser *p)
{
    int error = parse_open(p, PARSE_FRAME_MAP);
    if (error)
        return error;
    parse_top(p)->bracket = ')';
    parse_top(p)->count = 3;
    parse_top(p)->expected = EXPECT_TAIL; /* the map of the elements is the struct's last value */
    error = mesh_put_atom(p->out, mesh_str("__struct__"));
    error = error ? error : mesh_put_atom(p->out, mesh_str("Elixir.MapSet"));
    error = error ? error : mesh_put_atom(p->out, mesh_str("version"));
    error = error ? error : mesh_put_int(p->out, 2);
    error = error ? error : mesh_put_atom(p->out, mesh_str("map"));
    return error ? error : parse_open(p, PARSE_FRAME_SET);
}

/* Parses nil, true, false, an alias, a MapSet or `_`. */
static int parse_put_word(struct term_parser *p)
{
    if (scan_word(&p->s, "MapSet.new(["))
        return parse_open_set(p);
    const char *text = p->s.text + p->s.at;
    size_t n = name_identifier(text, p->s.len - p->s.at);
    size_t alias = name_alias(text, p->s.len - p->s.at);
    if (alias > 0)
        return parse_put_alias(p, alias);
    if (p->holes && n == 1 && text[0] == '_')
        return parse_put_any(p);
    if (!(n == 3 && memcmp(text, "nil", 3) == 0) && !(n == 4 && memcmp(text, "true", 4) == 0) &&
        !(n == 5 && memcmp(text, "false", 5) == 0))
        return MESH_EINVAL;
    p->s.at += n;
    return mesh_put_atom(p->out, (mesh_bytes){text, n});
}

/* Opens the map or struct at a percent sign. */
static int parse_open_map(struct term_parser *p)
{
    size_t start = p->s.at++;
    size_t alias = name_alias(p->s.text + p->s.at, p->s.len - p->s.at);
    if (scan_peek(&p->s, alias) != '{') {
        p->s.at = start;
        return MESH_EINVAL;
    }
    int error = parse_open(p, PARSE_FRAME_MAP);
    if (!error && alias > 0) {
        parse_top(p)->count = 1;
        error = mesh_put_atom(p->out, mesh_str("__struct__"));
        if (!error)
            error = parse_put_alias(p, alias);
    }
    if (!error)
        p->s.at++;
    return error;
}

/* Parses a range, date or time. */
static int parse_put_literal(struct term_parser *p)
{
    if (p->depth + LITERAL_DEPTH > p->max_depth ||
        (parse_in_key(p) && p->depth && parse_top(p)->key_maps == MESH_TERM_MAX_KEY_MAPS))
        return MESH_ETOOBIG;
    return scan_peek(&p->s, 0) == '~' ? literal_scan_sigil(&p->s, p->out) : literal_scan_range(&p->s, p->out);
}

/* Parses a scalar or opens a container, depending on the first character. */
static int parse_put_value(struct term_parser *p)
{
    char c = scan_peek(&p->s, 0);
    if (c == '-' || (c >= '0' && c <= '9'))
        return literal_is_range(&p->s) ? parse_put_literal(p) : scan_number(&p->s, p->out);
    if (scan_word(&p->s, "<<"))
        return scan_bits(&p->s, p->out);
    switch (c) {
    case '"':
        return parse_put_quoted(p, false);
    case '\'':
        return scan_characters(&p->s, p->out);
    case '?':
        return scan_character(&p->s, p->out);
    case ':':
        p->s.at++;
        return parse_put_atom(p);
    case '~':
        c = scan_peek(&p->s, 1);
        if (c == 'c' && scan_peek(&p->s, 2) == '"') {
            p->s.at += 2;
            return scan_characters(&p->s, p->out);
        }
        return c == 'D' || c == 'T' || c == 'N' || c == 'U' ? parse_put_literal(p) : parse_put_hole(p);
    case '%':
        return parse_open_map(p);
    case '{':
    case '[':
        p->s.at++;
        return parse_open(p, c == '{' ? PARSE_FRAME_TUPLE : PARSE_FRAME_LIST);
    default:
        return parse_put_word(p);
    }
}

/* Parses the element, key, value or tail that the innermost container expects. */
static int parse_put_element(struct term_parser *p)
{
    struct parse_frame *f = parse_top(p);
    if (!f || f->expected > EXPECT_NEXT)
        return parse_put_value(p);
    f->count++;
    if (f->kind != PARSE_FRAME_TUPLE && parse_key_length(p) > 0)
        return parse_put_key(p, f);
    int error = f->kind == PARSE_FRAME_TUPLE && f->count == 256 ? parse_widen_tuple(p, f) : MESH_OK;
    return error ? error : parse_put_value(p);
}

/* Consumes the commas, arrows, bars and closing brackets after a value. */
static int parse_separators(struct term_parser *p)
{
    for (;;) {
        struct parse_frame *f = parse_top(p);
        scan_space(&p->s);
        if (!f)
            return MESH_OK;
        if (f->kind == PARSE_FRAME_SET &&
            mesh_put_empty(p->out) != MESH_OK) /* a set element is a key with the value [] */
            return MESH_ENOMEM;
        if (f->kind == PARSE_FRAME_MAP && f->expected <= EXPECT_NEXT) { /* the value was a key */
            if (!scan_word(&p->s, "=>"))
                return MESH_EINVAL;
            f->expected = EXPECT_VALUE;
            return MESH_OK;
        }
        if (f->expected != EXPECT_TAIL && scan_word(&p->s, ",")) {
            f->expected = EXPECT_NEXT;
            return MESH_OK;
        }
        if (f->kind == PARSE_FRAME_LIST && f->expected != EXPECT_TAIL && scan_word(&p->s, "|")) {
            f->expected = EXPECT_TAIL;
            return MESH_OK;
        }
        if (f->expected == EXPECT_TAIL)
            f->expected = EXPECT_CLOSE;
        if (scan_peek(&p->s, 0) != f->bracket)
            return MESH_EINVAL;
        int error = parse_close(p);
        if (error)
            return error;
        p->s.at++;
    }
}

/* Whether the closing bracket follows the opening one directly, as in [] or %Name{}. */
static bool parse_is_empty_container(struct term_parser *p)
{
    struct parse_frame *f = parse_top(p);
    return f && f->expected == EXPECT_FIRST && scan_peek(&p->s, 0) == f->bracket;
}

static int parse_term(struct term_parser *p)
{
    do {
        int error;
        scan_space(&p->s);
        p->needs_value = false;
        if (parse_is_empty_container(p)) {
            p->s.at++;
            error = parse_close(p);
        } else {
            error = parse_put_element(p);
        }
        if (!error && !p->needs_value)
            error = parse_separators(p);
        if (error)
            return error;
    } while (p->depth > 0);
    return p->s.at == p->s.len ? MESH_OK : MESH_EINVAL;
}

int parse_text(const char *text, size_t len, uint32_t max_depth, struct holes *holes, mesh_buf *out, size_t *column)
{
    struct term_parser p;
    p.s = (struct scan){text, len, 0};
    p.holes = holes;
    p.out = out;
    p.depth = 0;
    p.max_depth = max_depth;
    int error = parse_term(&p);
    if (error)
        *column = p.s.at + 1;
    return error;
}

int mesh_parse(const char *text, size_t len, mesh_buf *out, size_t *column)
{
    size_t fault = 1;
    mesh_buf_clear(out);
    int error =
        len > MESH_TERM_MAX_BYTES ? MESH_ETOOBIG : parse_text(text, len, MESH_TERM_MAX_DEPTH, NULL, out, &fault);
    if (!error && memchr(text, '|', len) != NULL)
        error = list_join(out);
    if (error)
        mesh_buf_clear(out);
    if (error == MESH_EINVAL && column)
        *column = fault;
    return error;
}

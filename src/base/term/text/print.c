/* Formatting of scalar terms, identical to Elixir's inspect. */
#include "base/term/text/print.h"

#include "base/term/text/name.h"
#include "base/term/text/number.h"
#include "base/term/wire.h"
#include "base/util/bytes.h"
#include "base/util/reason.h"
#include "base/util/utf8.h"

void print_bytes(struct print *p, const void *data, size_t len)
{
    if (!p->error)
        p->error = mesh_buf_append(p->out, data, len);
}

void print_text(struct print *p, const char *text)
{
    print_bytes(p, text, strlen(text));
}

void print_format(struct print *p, const char *format, ...)
{
    char text[64];
    REASON_FORMAT(text, format);
    print_text(p, text);
}

/* Returns the escape letter of a control character, or 0. */
static char print_escape_letter(uint32_t c)
{
    static const char letters[] = "abtnvfr"; /* the letters of the codes 7 to 13 */
    if (c >= 7 && c <= 13)
        return letters[c - 7];
    return c == 27 ? 'e' : c == 127 ? 'd' : 0;
}

/* Whether a character is printable by the rules of Elixir's String.printable?. */
static bool print_is_printable(uint32_t c)
{
    if (c < 0xA0)
        return (c >= 0x20 && c <= 0x7E) || print_escape_letter(c) != 0;
    return c <= 0xFFFD || c >= 0x10000;
}

bool print_is_plain(uint32_t c)
{
    return print_is_printable(c) && print_escape_letter(c) == 0 && c != 0xFEFF;
}

/* Whether the first `max` bytes of the text are printable. */
static bool print_is_printable_text(const uint8_t *text, size_t len, size_t max)
{
    for (size_t i = 0; i < len && i < max;) {
        uint32_t c;
        size_t n = utf8_read(text + i, len - i, &c);
        if (n == 0 || !print_is_printable(c))
            return false;
        i += n;
    }
    return true;
}

static void print_escaped(struct print *p, uint32_t c)
{
    char letter = print_escape_letter(c);
    if (c == 0)
        print_format(p, "\\0");
    else if (letter)
        print_format(p, "\\%c", letter);
    else if (c == 0xFEFF)
        print_format(p, "\\uFEFF");
    else if (c < 0x100)
        print_format(p, "\\x%02X", (unsigned)c);
    else
        print_format(p, "\\x{%X}", (unsigned)c);
}

void print_quoted(struct print *p, mesh_bytes text, char quote)
{
    const uint8_t *bytes = text.data;
    print_bytes(p, &quote, 1);
    for (size_t i = 0; i < text.len && !p->error && print_room(p) > 0;) {
        uint32_t c = 0;
        size_t n = utf8_read(bytes + i, text.len - i, &c);
        if (n == 0) {
            p->error = MESH_EBADTERM;
            return;
        }
        bool opens = c == '#' && i + 1 < text.len && bytes[i + 1] == '{';
        if (c == (uint8_t)quote || c == '\\' || opens)
            print_bytes(p, "\\", 1);
        if (print_is_plain(c))
            print_bytes(p, bytes + i, n);
        else
            print_escaped(p, c);
        i += n;
    }
    print_bytes(p, &quote, 1);
}

void print_atom(struct print *p, mesh_bytes name)
{
    switch (name_kind_of(name)) {
    case NAME_ALIAS:
        /* Omit "Elixir.", unless the remainder would parse as a different atom. */
        if (bytes_equal_text(name, "Elixir") || bytes_equal_text(name, "Elixir.Elixir") ||
            (name.len > 14 && memcmp(name.data, "Elixir.Elixir.", 14) == 0))
            print_bytes(p, name.data, name.len);
        else
            print_bytes(p, (const char *)name.data + 7, name.len - 7);
        return;
    case NAME_PLAIN:
        if (!bytes_equal_text(name, "nil") && !bytes_equal_text(name, "true") && !bytes_equal_text(name, "false"))
            print_text(p, ":");
        print_bytes(p, name.data, name.len);
        return;
    default:
        print_text(p, ":");
        print_quoted(p, name, '"');
    }
}

/* Prints an atom's name as a key or a function, without a colon. */
static void print_name(struct print *p, mesh_bytes name)
{
    if (name_kind_of(name) == NAME_PLAIN)
        print_bytes(p, name.data, name.len);
    else
        print_quoted(p, name, '"');
}

void print_key(struct print *p, mesh_bytes name)
{
    print_name(p, name);
    print_text(p, ": ");
}

static void print_integer(struct print *p, const struct head *h)
{
    struct integer n;
    int64_t value;
    if (head_int64(h, &value)) {
        print_format(p, "%lld", (long long)value);
        return;
    }
    head_integer(h, &n);
    if (!p->error)
        p->error = number_integer_text(n.negative, (mesh_bytes){n.magnitude, n.len}, p->out);
}

static void print_float(struct print *p, const struct head *h)
{
    char text[NUMBER_FLOAT_MAX];
    double value;
    if (head_double(h, &value))
        print_bytes(p, text, number_float_text(value, text));
    else
        p->error = MESH_EBADTERM;
}

static void print_bits(struct print *p, const struct head *h)
{
    bool whole = h->type == MESH_TYPE_BINARY;
    if (whole && print_is_printable_text(h->data, h->count, print_room(p))) {
        print_quoted(p, (mesh_bytes){h->data, h->count}, '"');
        return;
    }
    print_text(p, "<<");
    for (uint32_t i = 0; i < h->count && !p->error && print_room(p) > 0; i++) {
        const char *comma = i ? ", " : "";
        if (whole || i + 1 < h->count)
            print_format(p, "%s%u", comma, h->data[i]);
        else
            print_format(p, "%s%u::size(%u)", comma, (unsigned)h->data[i] >> (8 - h->bits), h->bits);
    }
    print_text(p, ">>");
}

static void print_pid_or_port(struct print *p, const struct head *h)
{
    mesh_pid pid;
    print_text(p, h->type == MESH_TYPE_PID ? "#PID<" : "#Port<");
    if (head_pid(h, &pid) == MESH_OK) {
        print_text(p, pid.node);
        if (h->type == MESH_TYPE_PID)
            print_format(p, ".%u.%u", (unsigned)pid.number, (unsigned)(pid.number >> 32));
        else
            print_format(p, ".%llu", (unsigned long long)pid.number);
    }
    print_text(p, ">");
}

static void print_ref(struct print *p, const struct head *h)
{
    mesh_ref ref;
    print_text(p, "#Reference<");
    if (head_ref(h, &ref) == MESH_OK) {
        print_text(p, ref.node);
        for (uint32_t i = ref.count; i > 0; i--)
            print_format(p, ".%u", (unsigned)ref.words[i - 1]);
    }
    print_text(p, ">");
}

const uint8_t *print_next(struct print *p, const uint8_t *at, const uint8_t *end)
{
    struct head h;
    if (head_read(at, end, &h) != MESH_OK || head_children(&h) > 0 || head_is_string(&h) || h.type == MESH_TYPE_FUN) {
        p->error = MESH_EBADTERM;
        return end;
    }
    print_scalar(p, &h);
    return h.next;
}

static void print_fun(struct print *p, const struct head *h)
{
    const uint8_t *at = h->data;
    if (h->tag == TAG_EXPORT) {
        struct head name;
        char scratch[HEAD_ATOM_SCRATCH];
        print_text(p, "&");
        at = print_next(p, at, h->next);
        print_text(p, ".");
        if (head_read(at, h->next, &name) != MESH_OK)
            return;
        print_name(p, head_atom(&name, scratch));
        print_format(p, "/%u", h->next[-1]);
        return;
    }
    struct head module;
    unsigned arguments = h->data[4];
    at += 4 + 1 + 16 + 4 + 4;
    if (head_read(at, h->next, &module) != MESH_OK || module.type != MESH_TYPE_ATOM) {
        p->error = MESH_EBADTERM;
        return;
    }
    print_text(p, "#Function<");
    at = print_next(p, module.next, h->next);
    print_text(p, ".");
    print_next(p, at, h->next);
    print_format(p, "/%u in ", arguments);
    print_scalar(p, &module);
    print_text(p, ">");
}

void print_scalar(struct print *p, const struct head *h)
{
    char scratch[HEAD_ATOM_SCRATCH];
    switch (h->type) {
    case MESH_TYPE_INT:
        print_integer(p, h);
        return;
    case MESH_TYPE_FLOAT:
        print_float(p, h);
        return;
    case MESH_TYPE_ATOM:
        print_atom(p, head_atom(h, scratch));
        return;
    case MESH_TYPE_EMPTY:
        print_text(p, "[]");
        return;
    case MESH_TYPE_BINARY:
    case MESH_TYPE_BITS:
        print_bits(p, h);
        return;
    case MESH_TYPE_PID:
    case MESH_TYPE_PORT:
        print_pid_or_port(p, h);
        return;
    case MESH_TYPE_REF:
        print_ref(p, h);
        return;
    case MESH_TYPE_FUN:
        print_fun(p, h);
        return;
    default:
        p->error = MESH_EBADTERM;
    }
}

/* Formatting of scalar terms in Elixir syntax. inspect.c prints the containers. */
#ifndef BASE_TERM_TEXT_PRINT_H
#define BASE_TERM_TEXT_PRINT_H

#include "base/term/head.h"

/* Output of a printer. The first error is sticky, and stops all output. Text beyond stop_at bytes may be omitted. */
struct print {
    mesh_buf *out;
    int error;
    size_t stop_at;
};

/* Returns the bytes left before stop_at. */
static inline size_t print_room(const struct print *p)
{
    return p->out->len < p->stop_at ? p->stop_at - p->out->len : 0;
}

void print_bytes(struct print *p, const void *data, size_t len);
void print_text(struct print *p, const char *text);

/* Prints a formatted text of fewer than 64 bytes. */
__attribute__((format(printf, 2, 3))) void print_format(struct print *p, const char *format, ...);

/* Whether a character needs no escape in quoted text. The caller handles quotes, backslashes and #{. */
bool print_is_plain(uint32_t c);

/* Prints quoted text with Elixir's escapes. */
void print_quoted(struct print *p, mesh_bytes text, char quote);

/* These print an atom as a term (":ok", "Foo", "nil"), or as a key in keyword syntax ("ok: "). */
void print_atom(struct print *p, mesh_bytes name);
void print_key(struct print *p, mesh_bytes name);

/* Prints any term but a tuple, map, record or non-empty list. */
void print_scalar(struct print *p, const struct head *h);

/* Prints the scalar at `at`, and returns its end. A fun is an error, to rule out recursion. */
const uint8_t *print_next(struct print *p, const uint8_t *at, const uint8_t *end);

#endif

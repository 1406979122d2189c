/* Tokenizer for terms in Elixir syntax: numbers, quoted text and bit strings. The grammar is in parse.c. */
#ifndef BASE_TERM_TEXT_SCAN_H
#define BASE_TERM_TEXT_SCAN_H

#include <mesh/term.h>

struct scan {
    const char *text;
    size_t len;
    size_t at;
};

/* Returns the character `ahead` positions on, or NUL beyond the end. */
static inline char scan_peek(const struct scan *s, size_t ahead)
{
    return s->at + ahead < s->len ? s->text[s->at + ahead] : '\0';
}

void scan_space(struct scan *s);

/* Consumes word and returns true if the input continues with it. */
bool scan_word(struct scan *s, const char *word);

/* Each of these parses one token and appends its term. On MESH_EINVAL, the scanner is left at the error. */
int scan_number(struct scan *s, mesh_buf *out);     /* the input is at a digit or a minus sign */
int scan_bits(struct scan *s, mesh_buf *out);       /* the input is just after << */
int scan_characters(struct scan *s, mesh_buf *out); /* the input is at the opening quote of a charlist */
int scan_character(struct scan *s, mesh_buf *out);  /* the input is at a question mark: ?a is 97 */

/* Appends the quoted text at s to raw as UTF-8. \xHH is a byte, or a code point if `characters` is set. */
int scan_quoted(struct scan *s, bool characters, mesh_buf *raw);

#endif

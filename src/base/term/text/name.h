/* Syntax of atoms in Elixir source: plain (:ok, :+), alias (Foo.Bar) or quoted. */
#ifndef BASE_TERM_TEXT_NAME_H
#define BASE_TERM_TEXT_NAME_H

#include <mesh/term.h>

enum name_kind { NAME_QUOTED, NAME_PLAIN, NAME_ALIAS };

/* Returns how Elixir 1.14 prints the atom; nil, true and false are plain. Unlike in Elixir, scripts other than Latin,
 * Greek, Cyrillic, Chinese, Japanese and Korean are always quoted. The parser accepts both forms. */
enum name_kind name_kind_of(mesh_bytes name);

/* Each of these returns the length of the identifier, dotted alias or operator at the start of text, or 0 if there is
 * none. Non-ASCII characters count as letters. */
size_t name_identifier(const char *text, size_t len);
size_t name_alias(const char *text, size_t len);
size_t name_operator(const char *text, size_t len);

/* Whether the atom starts with "Elixir.", and so cannot be a key in keyword syntax (`a: 1`). */
bool name_is_module(mesh_bytes name);

/* Strips the "Elixir." that Elixir adds to the atom of a module's name, unless nothing would remain. */
mesh_bytes name_without_elixir(mesh_bytes name);

#endif

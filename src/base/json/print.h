/* Writing JSON from a pattern, for the output of commands and routes.
 *
 *     JSON_PRINT(stdout, "%{node: ~s, shards: ~u}", name, shards);     {"node": "a@host", "shards": 3}
 *     JSON_PUT(&body, "%{node: ~s, shards: ~u}", name, shards);        {"node":"a@host","shards":3}
 *
 * The macros take the pattern and arguments of mesh_build, and write that term with the plain mapping (convert.h).
 * Members keep their order. A list of unknown length comes from LOCAL_ITEMS, through ~t. Tuples are instructions:
 *
 *     {:if, ~o, VALUE}     as the value of a member, which is left out if the condition is false
 *     {:object, ~t}        an object, from a list of {key, value}
 *     {:term, ~t}          any term, as convert_write writes it
 *     {:plain, ~t}         any term, as convert_write_plain writes it
 *     {:json, ~b}          finished JSON, verbatim
 *
 * A term from a process or a peer may contain tuples, so wrap it in :term or :plain. The macros are thread-safe. */
#ifndef BASE_JSON_PRINT_H
#define BASE_JSON_PRINT_H

#include <stdio.h>

#include "base/json/convert.h"

/* JSON_PRINT(FILE *to, pattern, arguments...) prints a line for a terminal: with a space after each comma and colon,
 * and with U+FFFD for invalid UTF-8. JSON_PRINT_PART omits the newline. The caller checks the stream for errors. Both
 * abort if memory is exhausted, or if an argument does not fit the pattern. */
#define JSON_PRINT(to, ...) json_print_pattern(to, "\n", JSON_PATTERN(__VA_ARGS__))
#define JSON_PRINT_PART(to, ...) json_print_pattern(to, "", JSON_PATTERN(__VA_ARGS__))

/* JSON_PUT(mesh_buf *out, pattern, arguments...) appends compact JSON. JSON_PUT_LINE adds a newline.
 * Errors, which leave out unchanged: MESH_EINVAL (a string is not UTF-8), and those of mesh_build and convert_write. */
#define JSON_PUT(out, ...) json_put_pattern(out, QUOTE_MINIMAL, "", JSON_PATTERN(__VA_ARGS__))
#define JSON_PUT_LINE(out, ...) json_put_pattern(out, QUOTE_MINIMAL, "\n", JSON_PATTERN(__VA_ARGS__))

/* Returns the text, or "" if it is not UTF-8. */
const char *json_text_or_empty(const char *text);

/* These implement the macros above, and are not called directly. */
#define JSON_PATTERN(...) MESH_SITE_(MESH_FIRST_(__VA_ARGS__, 0)), MESH_PATTERN_AND_ARGS_(__VA_ARGS__)
int json_put_pattern(mesh_buf *out, enum quote_style style, const char *end, struct mesh_pattern *site,
                     const char *pattern, const mesh_arg *args, size_t count);
void json_print_pattern(FILE *to, const char *end, struct mesh_pattern *site, const char *pattern, const mesh_arg *args,
                        size_t count);

#endif

/* Parses a table's key, or the value of a tag, from text that a person has typed. The functions are pure. */
#include <mesh/find.h>
#include <mesh/table.h>

#include <string.h>

#include "base/term/local_buf.h"

/* Whether the text begins like a term, with one of " < { or a colon. If so, a syntax error is reported; other text that
 * does not parse is taken as a plain string. */
static bool key_parse_is_term(mesh_bytes text)
{
    const char *first = text.data;
    return text.len > 0 && *first != '\0' && strchr("\"<{:", *first) != NULL;
}

/* Whether to take the text as a plain string without parsing it. Elixir would read Alice as a module name and 007 as 7,
 * which is rarely what the user means. */
static bool key_parse_is_word(mesh_bytes text)
{
    const char *c = text.data;
    return text.len == 0 || (c[0] >= 'A' && c[0] <= 'Z') || (text.len > 1 && c[0] == '0' && c[1] != '.');
}

int mesh_key_parse(mesh_bytes text, mesh_buf *key)
{
    if (key == NULL || (text.data == NULL && text.len > 0))
        return MESH_EINVAL;
    LOCAL_BUF(term);
    mesh_buf_clear(key);
    int rc = key_parse_is_word(text) ? MESH_EINVAL : mesh_parse(text.data, text.len, &term, NULL);
    rc = rc ? rc : mesh_key_from_term(mesh_buf_term(&term), key);
    if (rc == MESH_EINVAL && !key_parse_is_term(text))
        rc = text.len > MESH_TABLE_KEY_MAX ? MESH_ETOOBIG : mesh_buf_append(key, text.data, text.len);
    return rc;
}

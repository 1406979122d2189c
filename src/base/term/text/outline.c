/* Outlines of terms: see outline.h. Atoms are a program's own words, whereas any other term may hold a user's data. */
#include "base/term/text/outline.h"

#include <stdio.h>
#include <string.h>

enum { OUTLINE_MAX_DEPTH = 3 };

const char *outline_type(mesh_reader r)
{
    static const char *const names[] = {
        [MESH_TYPE_END] = "nothing",     [MESH_TYPE_INT] = "<integer>",    [MESH_TYPE_FLOAT] = "<float>",
        [MESH_TYPE_ATOM] = "<atom>",     [MESH_TYPE_REF] = "<reference>",  [MESH_TYPE_FUN] = "<function>",
        [MESH_TYPE_PORT] = "<port>",     [MESH_TYPE_PID] = "<pid>",        [MESH_TYPE_TUPLE] = "<tuple>",
        [MESH_TYPE_MAP] = "<map>",       [MESH_TYPE_EMPTY] = "[]",         [MESH_TYPE_LIST] = "<list>",
        [MESH_TYPE_BINARY] = "<string>", [MESH_TYPE_BITS] = "<bitstring>", [MESH_TYPE_RECORD] = "<record>"};
    return mesh_read_atom_named(&r, "nil") == MESH_OK ? "nil" : names[mesh_read_type(&r)];
}

static void outline_append(char *text, size_t size, const char *more)
{
    const size_t len = strlen(text);
    snprintf(text + len, size - len, "%s", more);
}

static void outline_add(mesh_term term, unsigned depth, char *text, size_t size)
{
    mesh_reader r = mesh_reader_of(term);
    const bool is_map = mesh_read_type(&r) == MESH_TYPE_MAP;
    uint32_t count;
    if (mesh_read_type(&r) == MESH_TYPE_ATOM) {
        const size_t len = strlen(text);
        mesh_inspect_text(term, text + len, size - len);
    } else if (depth < OUTLINE_MAX_DEPTH && (is_map ? mesh_read_map : mesh_read_tuple)(&r, &count) == MESH_OK) {
        outline_append(text, size, is_map ? "%{" : "{");
        for (size_t i = 0; strlen(text) + 1 < size && mesh_read_term(&r, &term) == MESH_OK; i++) {
            outline_append(text, size, i == 0 ? "" : is_map && i % 2 == 1 ? " => " : ", ");
            outline_add(term, depth + 1, text, size);
        }
        outline_append(text, size, "}");
    } else {
        outline_append(text, size, outline_type(r));
    }
}

const char *outline_text(mesh_term term, char *text, size_t size)
{
    text[0] = '\0';
    outline_add(term, 0, text, size);
    return text;
}

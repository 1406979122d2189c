/* Fuzz target for term printing. Every term that has a text form must parse back to an equal term. */
#include <stdlib.h>

#include "fuzz/fuzz.h"

/* Returns whether the term's text can be parsed back. That of pids, references, ports, funs and some structs cannot,
 * and the text of an exception is incomplete. */
static bool has_text_form(mesh_term term, const char *text)
{
    mesh_reader r = mesh_reader_of(term);
    mesh_bytes name;
    uint32_t n;
    if (strstr(text, "~r/") != NULL || strstr(text, "#DateTime<") != NULL)
        return false;
    for (;;) {
        switch (mesh_read_type(&r)) {
        case MESH_TYPE_END:
            return true;
        case MESH_TYPE_PID:
        case MESH_TYPE_REF:
        case MESH_TYPE_PORT:
        case MESH_TYPE_FUN:
        case MESH_TYPE_RECORD:
            return false;
        case MESH_TYPE_ATOM:
            if (mesh_read_atom(&r, &name) != MESH_OK)
                mesh_read_skip(&r);
            else if (name.len == 13 && memcmp(name.data, "__exception__", 13) == 0)
                return false;
            break;
        case MESH_TYPE_TUPLE:
            mesh_read_tuple(&r, &n);
            break;
        case MESH_TYPE_MAP:
            mesh_read_map(&r, &n);
            break;
        case MESH_TYPE_LIST:
            mesh_read_list(&r, &n);
            break;
        default:
            mesh_read_skip(&r);
        }
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    mesh_buf text, back;
    char line[40];
    const mesh_term term = {data, size, NULL};
    if (mesh_term_check(data, size, NULL, NULL) != MESH_OK)
        return 0;
    mesh_buf_init(&text);
    mesh_buf_init(&back);
    if (mesh_inspect(term, &text) != MESH_OK || strlen(mesh_inspect_text(term, line, sizeof line)) >= sizeof line)
        abort();
    if (has_text_form(term, (char *)text.data) &&
        (mesh_parse((char *)text.data, text.len, &back, NULL) != MESH_OK ||
         !mesh_term_equal(term, mesh_buf_term(&back)) || mesh_term_check(back.data, back.len, NULL, NULL) != MESH_OK))
        abort();
    mesh_buf_fini(&text);
    mesh_buf_fini(&back);
    return 0;
}

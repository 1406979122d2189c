/* Writing JSON from a pattern: see print.h. */
#include "base/json/print.h"

#include <stdlib.h>

#include "base/term/local_buf.h"

int json_put_pattern(mesh_buf *out, enum quote_style style, const char *end, struct mesh_pattern *site,
                     const char *pattern, const mesh_arg *args, size_t count)
{
    const size_t begin = out->len;
    LOCAL_BUF(term);
    int rc = mesh_build_compiled(site, NULL, &term, pattern, args, count);
    rc = rc ? rc : convert_write_template(mesh_buf_term(&term), style, out);
    rc = rc ? rc : convert_put_raw(out, end);
    if (rc != MESH_OK)
        out->len = begin;
    return rc;
}

void json_print_pattern(FILE *to, const char *end, struct mesh_pattern *site, const char *pattern, const mesh_arg *args,
                        size_t count)
{
    LOCAL_BUF(json);
    const int rc = json_put_pattern(&json, QUOTE_TERMINAL, end, site, pattern, args, count);
    if (rc != MESH_OK) {
        fprintf(stderr, "mesh: cannot write JSON: %s\n", mesh_strerror(rc));
        abort();
    }
    /* Escapes non-ASCII characters that are unsafe for a terminal, since embedded terms and JSON were written without
     * those escapes. Bytes above '~' occur only within strings, so no parsing is needed. */
    char escape[QUOTE_ESCAPE_SIZE];
    for (mesh_bytes rest = mesh_buf_bytes(&json); rest.len > 0;) {
        const uint8_t *at = rest.data;
        size_t plain = 0;
        while (plain < rest.len && at[plain] <= '~')
            plain++;
        rest = (mesh_bytes){at + plain, rest.len - plain};
        const mesh_bytes piece = plain > 0 ? (mesh_bytes){at, plain} : quote_next(QUOTE_TERMINAL, &rest, escape);
        fwrite(piece.data, 1, piece.len, to);
    }
}

const char *json_text_or_empty(const char *text)
{
    return text != NULL && convert_is_utf8(mesh_str(text)) ? text : "";
}

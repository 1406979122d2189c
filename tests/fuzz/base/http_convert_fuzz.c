/* Fuzz target for the conversion of JSON to terms. It must return an error message or a valid term whose JSON
 * round-trips. The fast conversions must agree with the general ones. */
#include <stdlib.h>

#include "base/json/convert.h"
#include "fuzz/fuzz.h"
#include "unit/base/json/agree_json.h"

/* The plain decoder accepts all JSON that convert_read accepts, and its terms survive a round trip. */
static void check_plain(mesh_bytes input, mesh_buf *term, mesh_buf *json, mesh_buf *again)
{
    mesh_reason reason;
    const int rc = convert_read_plain(input, term, &reason);
    if (rc != MESH_OK) {
        if (reason.text[0] == '\0' || term->len != 0 ||
            (rc == MESH_EBADTERM && convert_read(input, term, &reason) == MESH_OK))
            abort();
    } else if (mesh_term_check(term->data, term->len, NULL, NULL) != MESH_OK ||
               convert_write_plain(mesh_buf_term(term), json) != MESH_OK ||
               convert_read_plain(mesh_buf_bytes(json), again, &reason) != MESH_OK || again->len != term->len ||
               memcmp(again->data, term->data, term->len) != 0) {
        abort();
    }
    mesh_buf_clear(json);
    mesh_buf_clear(again);
}

/* Checks the fast conversions against the general ones, with the input as JSON and as a term. */
static void check_quick(mesh_bytes input)
{
    const struct convert_limits usual = {CONVERT_MAX_BYTES, CONVERT_MAX_DEPTH, CONVERT_MAX_ELEMENTS, false};
    const struct convert_limits tight = {100, 3, 12, true};
    size_t taken = 0;
    if (!agree_on_plain(input, &usual, &taken) || !agree_on_plain(input, &tight, &taken) ||
        (mesh_term_check(input.data, input.len, NULL, NULL) == MESH_OK &&
         !agree_on_json(NULL, (mesh_term){input.data, input.len, NULL}, &taken)))
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    mesh_buf term, json, again;
    mesh_reason reason;
    mesh_buf_init(&term);
    mesh_buf_init(&json);
    mesh_buf_init(&again);
    check_quick((mesh_bytes){data, size});
    check_plain((mesh_bytes){data, size}, &term, &json, &again);
    if (convert_read((mesh_bytes){data, size}, &term, &reason) != MESH_OK) {
        if (reason.text[0] == '\0' || term.len != 0)
            abort();
    } else if (mesh_term_check(term.data, term.len, NULL, NULL) == MESH_OK) { /* a $term may nest too deeply */
        if (convert_write(mesh_buf_term(&term), &json) != MESH_OK)
            abort();
        if (convert_read(mesh_buf_bytes(&json), &term, &reason) == MESH_OK) {
            if (convert_write(mesh_buf_term(&term), &again) != MESH_OK || again.len != json.len ||
                memcmp(again.data, json.data, json.len) != 0)
                abort();
        } else if (json.len <= size) {
            abort(); /* only output that has grown may exceed a limit */
        }
    } else if (mesh_buf_term(&term).owner == MESH_TERM_SOUND) {
        abort();
    }
    mesh_buf_fini(&again);
    mesh_buf_fini(&json);
    mesh_buf_fini(&term);
    return 0;
}

/* Fuzz target for the conversion of JSON to terms. It must return an error message or a valid term whose JSON
 * round-trips. */
#include <stdlib.h>

#include "fuzz/fuzz.h"
#include "http/convert.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    mesh_buf term, json, again;
    mesh_reason reason;
    mesh_buf_init(&term);
    mesh_buf_init(&json);
    mesh_buf_init(&again);
    if (convert_read((mesh_bytes){data, size}, &term, &reason) != MESH_OK) {
        if (reason.text[0] == '\0' || term.len != 0)
            abort();
    } else if (mesh_term_check(term.data, term.len, NULL, NULL) == MESH_OK) { /* $term may go deeper than terms can */
        if (convert_write(mesh_buf_term(&term), &json) != MESH_OK)
            abort();
        if (convert_read(mesh_buf_bytes(&json), &term, &reason) == MESH_OK) {
            if (convert_write(mesh_buf_term(&term), &again) != MESH_OK || again.len != json.len ||
                memcmp(again.data, json.data, json.len) != 0)
                abort();
        } else if (json.len <= size) {
            abort(); /* what has grown may be over a bound */
        }
    }
    mesh_buf_fini(&again);
    mesh_buf_fini(&json);
    mesh_buf_fini(&term);
    return 0;
}

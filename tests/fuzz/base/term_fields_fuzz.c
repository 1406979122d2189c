/* Fuzz target for the reader of field tables. The input is read as a term, even if it is malformed, and as text. A
 * refusal must change nothing, and whatever is read from a valid term must be written and read again unchanged. */
#include <stdlib.h>

#include "fuzz/fuzz.h"
#include "simulated/property/term/sample.h"

static void read_and_write(mesh_term term, bool is_valid)
{
    static const uint8_t zero[sizeof(struct sample)];
    struct sample s;
    mesh_reason why = {""};
    mesh_buf first, second;
    memset(&s, 0, sizeof s);
    mesh_buf_init(&first);
    mesh_buf_init(&second);
    if (mesh_struct_read(term, SAMPLE(&s), &why) != MESH_OK) {
        if (why.text[0] == '\0' || memcmp((const uint8_t *)&s, zero, sizeof s) != 0)
            abort();
    } else if (is_valid && (mesh_struct_build(&first, SAMPLE(&s), NULL) != MESH_OK ||
                            mesh_term_check(first.data, first.len, NULL, NULL) != MESH_OK ||
                            mesh_match(mesh_buf_term(&first), "~m", SAMPLE(&s)) != MESH_OK ||
                            mesh_build(&second, "~m", SAMPLE(&s)) != MESH_OK ||
                            !mesh_term_equal(mesh_buf_term(&first), mesh_buf_term(&second)))) {
        abort();
    }
    mesh_struct_free(SAMPLE(&s));
    mesh_buf_fini(&first);
    mesh_buf_fini(&second);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    mesh_buf parsed;
    mesh_buf_init(&parsed);
    read_and_write((mesh_term){data, size, NULL}, mesh_term_check(data, size, NULL, NULL) == MESH_OK);
    if (mesh_parse((const char *)data, size, &parsed, NULL) == MESH_OK)
        read_and_write(mesh_buf_term(&parsed), true);
    mesh_buf_fini(&parsed);
    return 0;
}

/* Fuzz target for the keys of tables. Any key decodes to a valid term that encodes to the same bytes, and any bytes are
 * safe to encode as a term, and to compare by value. */
#include "fuzz/fuzz.h"

#include <stdlib.h>

#include <mesh/table.h>

#include "base/term/key_order.h"
#include "base/util/bytes.h"

static void check_order(mesh_bytes a, mesh_bytes b)
{
    struct key_bound bound;
    (void)key_convert(a, b, &bound);
    if ((key_compare(a, b) < 0) != (key_compare(b, a) > 0) || !key_same_form(a, a) || !key_same_kinds(a, a))
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const mesh_bytes input = {data, size};
    mesh_buf term, key;
    int64_t number;
    mesh_buf_init(&term);
    mesh_buf_init(&key);
    if (size <= MESH_TABLE_KEY_MAX && (mesh_key_to_term(input, &term) != MESH_OK ||
                                       mesh_key_from_term((mesh_term){term.data, term.len, NULL}, &key) != MESH_OK ||
                                       !bytes_equal(mesh_buf_bytes(&key), input)))
        abort();
    if (mesh_key_to_int(input, &number) == MESH_OK && !bytes_equal(mesh_key_int(number), input))
        abort();
    if (size > 0 && data[0] < size)
        check_order((mesh_bytes){data + 1, data[0]}, (mesh_bytes){data + 1 + data[0], size - 1 - data[0]});
    (void)mesh_key_from_term((mesh_term){data, size, NULL}, &key);
    mesh_buf_fini(&term);
    mesh_buf_fini(&key);
    return 0;
}

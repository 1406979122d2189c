/* Fuzz target for the stored parts of schemas. The input is two schemas, one after the other. Any bytes are safe to
 * compare, and a part never subsumes another one that it cannot read. */
#include "fuzz/fuzz.h"

#include <stdlib.h>

#include "base/schema/schema.h"
#include "base/term/items.h"

static void note(void *context, const struct schema_difference *difference)
{
    enum schema_verdict *worst = context;
    char line[SCHEMA_TEXT_BYTES];
    schema_format("Module", difference, line, sizeof line);
    *worst = difference->verdict > *worst ? difference->verdict : *worst;
}

static void compare(mesh_term saved, mesh_term next)
{
    enum schema_verdict reported = SCHEMA_SAFE;
    const enum schema_verdict returned = schema_compare(saved, next, note, &reported);
    if (returned != reported || schema_advise(next, note, &reported) > SCHEMA_ADVICE)
        abort();
    struct item_cursor olds = items_of(saved), news = items_of(next);
    for (mesh_term was, is; items_next(&olds, &was) && items_next(&news, &is);)
        if (schema_subsumes(is, was) && schema_compare_parts(was, is, NULL, NULL) > SCHEMA_ONE_WAY &&
            schema_compare_parts(is, is, NULL, NULL) <= SCHEMA_ONE_WAY)
            abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const mesh_term whole = {data, size, NULL};
    mesh_reader r = mesh_reader_of(whole);
    mesh_term first;
    (void)schema_compare_parts(whole, whole, NULL, NULL);
    if (mesh_read_term(&r, &first) == MESH_OK) {
        const mesh_term second = {data + first.len, size - first.len, NULL};
        compare(first, second);
        compare(second, first);
    }
    return 0;
}

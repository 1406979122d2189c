/* Fuzz target for a BEAM node's replies: the outcome that the shard's owner reports, and the references that identify
 * replies. Each part of a parsed outcome must be a complete term or empty. */
#include "fuzz/fuzz.h"

#include <stdlib.h>

#include "net/remote/ref_tag.h"
#include "node/beam/beam_outcome.h"

static void must(bool ok)
{
    if (!ok)
        abort();
}

static bool is_term(mesh_term term)
{
    return mesh_term_check(term.data, term.len, NULL, NULL) == MESH_OK;
}

static struct runtime runtime = {.name = "c@127.0.0.1", .name_size = sizeof "c@127.0.0.1", .creation = 7};

/* Reads unvalidated bytes as a tagged reference. An accepted one must round-trip. */
static void read_mark(mesh_term bytes)
{
    mesh_reader r = mesh_reader_of(bytes);
    uint64_t number = 0, retry = 0;
    enum ref_tag_kind kind = ref_tag_read(&r, &runtime, &number);
    if (kind == REF_TAG_NONE) {
        must(r.at == bytes.data);
        return;
    }
    mesh_buf buf;
    mesh_buf_init(&buf);
    must(number >> REF_TAG_BITS == 0 && ref_tag_put(&buf, &runtime, kind, number) == MESH_OK);
    r = mesh_reader_of(mesh_buf_term(&buf));
    must(ref_tag_read(&r, &runtime, &retry) == kind && retry == number);
    mesh_buf_fini(&buf);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const mesh_term bytes = {data, size, NULL};
    struct beam_outcome o;
    mesh_buf space;
    read_mark(bytes);
    if (!is_term(bytes))
        return 0;
    mesh_buf_init(&space);
    beam_outcome_read(bytes, &o, &space);
    must(o.value.len == 0 || is_term(o.value));
    must(o.pid.len == 0 || (is_term(o.pid) && o.error == MESH_OK));
    must(!o.retry || o.error != MESH_OK);
    mesh_buf_fini(&space);
    return 0;
}

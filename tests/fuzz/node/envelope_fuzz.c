/* Fuzz target for the envelopes of remote calls, casts and replies. An accepted envelope must round-trip. */
#include "fuzz/fuzz.h"

#include <stdlib.h>

#include "node/core/wire/envelope_layout.h"

enum { MAX_BYTES = 1 << 20 };

static void must(bool ok)
{
    if (!ok)
        abort();
}

static bool same(mesh_bytes a, mesh_bytes b)
{
    return a.len == b.len && (a.len == 0 || memcmp(a.data, b.data, a.len) == 0);
}

static bool same_term(mesh_term a, mesh_term b)
{
    return same((mesh_bytes){a.data, a.len}, (mesh_bytes){b.data, b.len});
}

static bool same_trace(const mesh_trace *a, const mesh_trace *b)
{
    return a == NULL || b == NULL ? a == b : memcmp(a, b, sizeof *a) == 0;
}

static void must_be_same(const struct envelope *e, const struct envelope *again)
{
    must(e->op == again->op);
    if (e->op == ENVELOPE_OTHER)
        return;
    must(e->number == again->number && e->clock == again->clock);
    if (e->op <= ENVELOPE_CAST) {
        must(e->hops == again->hops && e->left_ms == again->left_ms && e->followed == again->followed);
        must(same(e->capability, again->capability) && same(e->module, again->module) && same(e->id, again->id));
        must(same_term(e->payload, again->payload) && same_term(e->init_arg, again->init_arg));
        must(e->chain_count == again->chain_count && e->way == again->way);
        must(same_trace(e->traceparent, again->traceparent));
    } else if (e->op == ENVELOPE_REPLY) {
        must(e->error == again->error && same_term(e->value, again->value) && e->pid.number == again->pid.number);
    } else if (e->op >= ENVELOPE_REDIRECT) {
        must(same(e->capability, again->capability) && e->shard == again->shard);
    } else {
        must(same(e->node, again->node));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct envelope e, again;
    struct encoded_message encoded;
    int rc = envelope_read((mesh_bytes){data, size}, MAX_BYTES, &e);
    must(envelope_read_any((mesh_bytes){data, size}, MAX_BYTES, &again) == rc);
    if (rc != MESH_OK)
        return 0;
    must_be_same(&e, &again);
    if (e.op == ENVELOPE_OTHER)
        return 0;
    must(envelope_write(&e, &encoded) == MESH_OK);
    must(envelope_read(encoded.bytes, MAX_BYTES, &again) == MESH_OK);
    must_be_same(&e, &again);
    encoded_fini(&encoded);
    return 0;
}

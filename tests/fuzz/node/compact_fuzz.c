/* Fuzz target for compact frames. An accepted frame must encode to the same bytes again. It must also parse in its term
 * form, because a node may forward it. */
#include "fuzz/fuzz.h"

#include <stdlib.h>
#include <string.h>

#include "base/util/load.h"
#include "node/core/wire/compact.h"

enum { NUMBER_AT = 12 };

/* A decoded cast has no number, so it comes from the original frame. */
static size_t write_again(const struct envelope *e, const uint8_t *frame, uint8_t *to)
{
    if (e->op == ENVELOPE_REPLY)
        return compact_put_reply(to, e->number, e->clock, e->pid.number, (mesh_bytes){e->value.data, e->value.len});
    const struct compact_request r = {.call = e->op == ENVELOPE_CALL,
                                      .clock = e->clock,
                                      .left_ms = e->left_ms,
                                      .capability = e->capability,
                                      .module = e->module,
                                      .id = e->id,
                                      .payload = {e->payload.data, e->payload.len},
                                      .init_arg = {e->init_arg.data, e->init_arg.len},
                                      .chain = e->chain,
                                      .chain_count = e->chain_count};
    const size_t len = compact_put_request(to, &r);
    compact_put_number(to, e->op == ENVELOPE_CALL ? e->number : load_be64(frame + NUMBER_AT));
    return len;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t again[COMPACT_MAX_BYTES];
    struct envelope e, as_term;
    struct encoded_message encoded;
    const uint64_t answers = compact_reply_number((mesh_bytes){data, size});
    if (compact_read((mesh_bytes){data, size}, &e) != MESH_OK)
        return 0;
    if (answers != (e.op == ENVELOPE_REPLY ? e.number : 0) || write_again(&e, data, again) != size ||
        (e.left_ms <= ENVELOPE_LEFT_MAX_MS && memcmp(again, data, size) != 0))
        abort();
    if (envelope_write(&e, &encoded) != MESH_OK ||
        envelope_read(encoded.bytes, MESH_TERM_MAX_BYTES, &as_term) != MESH_OK)
        abort();
    encoded_fini(&encoded);
    return 0;
}

/* Fuzz target for compact frames. An accepted frame must encode to the same bytes again. It must also parse in its term
 * form, because a node may forward it. Typed values may have one of a few types, and must have a valid term. */
#include "fuzz/fuzz.h"

#include <stdlib.h>
#include <string.h>

#include "base/term/frame/frame.h"
#include "base/term/local_buf.h"
#include "base/util/load.h"
#include "net/remote/remote.h"
#include "node/core/wire/compact.h"

enum { NUMBER_AT = 12 };

/* Encodes the head, and returns its length. A decoded cast has no number, so it comes from the original frame. */
static size_t write_again(const struct envelope *e, const uint8_t *frame, uint8_t *to)
{
    if (e->op == ENVELOPE_REPLY) {
        compact_put_reply(to, e->number, e->clock, e->pid.number);
        return COMPACT_REPLY_BYTES;
    }
    const struct compact_request r = {.call = e->op == ENVELOPE_CALL,
                                      .number = e->op == ENVELOPE_CALL ? e->number : load_be64(frame + NUMBER_AT),
                                      .clock = e->clock,
                                      .left_ms = e->left_ms,
                                      .capability = e->capability,
                                      .module = e->module,
                                      .id = e->id,
                                      .init_arg = {e->init_arg.data, e->init_arg.len},
                                      .chain = e->chain,
                                      .chain_count = e->chain_count};
    compact_put_request(to, &r);
    return compact_request_bytes(&r);
}

/* Returns what follows the head of a frame, or nothing. */
static mesh_term find_values(const uint8_t *data, size_t size)
{
    struct envelope e;
    if (compact_is_signal((mesh_bytes){data, size}) && size > 1 && size > (size_t)COMPACT_SIGNAL_BYTES + data[1])
        return (mesh_term){data + COMPACT_SIGNAL_BYTES + data[1], size - COMPACT_SIGNAL_BYTES - data[1], NULL};
    if (compact_read_head((mesh_bytes){data, size}, &e) != MESH_OK)
        return (mesh_term){0};
    return e.op == ENVELOPE_REPLY ? e.value : e.payload;
}

/* Replaces a small number in the head of typed values with that of a type, which the fuzzer could not guess. */
static void choose_type(uint8_t *data, size_t size)
{
    static const char *const signatures[] = {"'add'(l)l", "'put'({'sku'b'n'*2d}?)[{'at'(Cf)}]",
                                             "'any'(te('a'-'b')ob[[s]])t"};
    const mesh_term rest = find_values(data, size);
    if (!frame_is(rest) || frame_number(rest) >= sizeof signatures / sizeof *signatures)
        return;
    const uint32_t number = frame_intern(mesh_str(signatures[frame_number(rest)]));
    if (number == 0)
        abort();
    data[size - rest.len + 1] = (uint8_t)number;
    data[size - rest.len + 2] = (uint8_t)(number >> 8);
}

static void check_frame(const uint8_t *data, size_t size)
{
    LOCAL_BUF(space);
    uint8_t again[COMPACT_MAX_BYTES];
    struct envelope e, as_term;
    struct encoded_message encoded;
    const uint64_t answers = compact_reply_number((mesh_bytes){data, size});
    if (compact_read((mesh_bytes){data, size}, MESH_TERM_MAX_BYTES, &e) != MESH_OK)
        return;
    const size_t head_len = write_again(&e, data, again);
    if (answers != (e.op == ENVELOPE_REPLY ? e.number : 0) || head_len + e.payload.len + e.value.len != size ||
        (e.left_ms <= ENVELOPE_LEFT_MAX_MS && memcmp(again, data, head_len) != 0))
        abort();
    if (frame_to_term(e.op == ENVELOPE_REPLY ? &e.value : &e.payload, &space) != MESH_OK ||
        envelope_write(&e, &encoded) != MESH_OK ||
        envelope_read(encoded.bytes, MESH_TERM_MAX_BYTES, &as_term) != MESH_OK)
        abort();
    encoded_fini(&encoded);
}

static void check_signal(const uint8_t *data, size_t size)
{
    LOCAL_BUF(space);
    uint8_t again[COMPACT_MAX_BYTES];
    struct typed_signal signal;
    if (compact_read_signal((mesh_bytes){data, size}, MESH_TERM_MAX_BYTES, &signal) != MESH_OK)
        return;
    const size_t head_len = COMPACT_SIGNAL_BYTES + signal.name.len;
    compact_put_signal(again, &signal);
    if (head_len + signal.values.len != size || memcmp(again, data, head_len) != 0 || !frame_is(signal.values) ||
        frame_to_term(&signal.values, &space) != MESH_OK ||
        mesh_term_check(signal.values.data, signal.values.len, NULL, NULL) != MESH_OK)
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t *copy = size > 0 ? malloc(size) : NULL;
    if (copy == NULL)
        return 0;
    choose_type(memcpy(copy, data, size), size);
    check_frame(copy, size);
    check_signal(copy, size);
    free(copy);
    return 0;
}

/* Fuzz target for the handshake. The first byte selects this node's role and decisions; the rest is the peer's input,
 * fed in two parts. Name and challenge match the recorded exchanges, so the corpus reaches the end. */
#include <stdlib.h>

#include "fuzz/fuzz.h"
#include "net/distribution/codec/flags.h"
#include "net/distribution/codec/handshake.h"

static bool outstanding(void *context, uint32_t challenge)
{
    (void)context;
    return challenge == 77;
}

static enum handshake_event answer(struct handshake *h, enum handshake_event event, uint8_t choice)
{
    switch (event) {
    case HANDSHAKE_NAMED:
        return handshake_answer(h, choice & 128 ? HANDSHAKE_NAME_IN_USE : (enum handshake_status)(choice >> 1 & 3));
    case HANDSHAKE_MUST_CONFIRM:
        return handshake_confirm(h, !(choice & 8));
    case HANDSHAKE_AUTHENTICATED:
        return handshake_finish(h);
    default:
        return event;
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size < 2)
        return 0;
    static const enum handshake_transport transports[] = {HANDSHAKE_PLAIN, HANDSHAKE_TLS, HANDSHAKE_PLAIN,
                                                          HANDSHAKE_NOT_PLAIN};
    (void)handshake_read_serving_state((mesh_bytes){data, size});
    const struct handshake_config config = {.name = {"n@127.0.0.1", 11},
                                            .cookie = {"mesh", 4},
                                            .flags = DIST_OFFERED,
                                            .creation = 1795550583,
                                            .outstanding = outstanding,
                                            .old_cookie = {"old", 3},
                                            .serving_state = HANDSHAKE_NEWCOMER,
                                            .tls_flags = data[0] & 64 ? DIST_HAS_TLS | DIST_HAS_KEY : DIST_HAS_KEY,
                                            .transport = transports[data[0] >> 5 & 3]};
    uint8_t choice = data[0];
    size_t first = data[1] < size - 2 ? data[1] : size - 2;
    const mesh_bytes portions[2] = {{data + 2, first}, {data + 2 + first, size - 2 - first}};
    struct handshake h;
    enum handshake_event event = HANDSHAKE_MORE;
    if (choice & 1)
        event = handshake_dial(&h, &config, mesh_str("va@127.0.0.1"), choice & 16 ? 0x456789AB : 0x3456789A, 0);
    else
        handshake_accept(&h, &config, 0xFEDCBA98, 0);
    for (int i = 0; i < 2; i++)
        for (mesh_bytes in = portions[i]; in.len > 0 && event == HANDSHAKE_MORE;) {
            size_t before = in.len;
            event = answer(&h, handshake_feed(&h, &in, 1), choice);
            mesh_bytes out = handshake_output(&h);
            if (out.len > HANDSHAKE_OUTPUT_MAX_BYTES || in.len > before)
                abort();
            if (event == HANDSHAKE_MORE && in.len == before)
                abort();
        }
    if ((event == HANDSHAKE_FAILED) != (h.why != REFUSAL_NONE))
        abort();
    if (event == HANDSHAKE_DONE && !names_valid_node(mesh_str(h.peer)))
        abort();
    return 0;
}

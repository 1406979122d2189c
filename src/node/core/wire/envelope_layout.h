/* The operation and key atoms of envelopes (requests and replies between C nodes), shared by encoder and decoders. */
#ifndef NODE_CORE_WIRE_ENVELOPE_LAYOUT_H
#define NODE_CORE_WIRE_ENVELOPE_LAYOUT_H

#include <stdint.h>

#include "base/term/wire.h"
#include "node/core/wire/envelope.h"

/* An encoded atom, padded to 16 bytes so that it is copied and compared inline. */
struct envelope_name {
    uint8_t tag, len;
    char text[14];
};

#define ENVELOPE_NAME(name)                                                                                            \
    {                                                                                                                  \
        TAG_SMALL_ATOM_UTF8, sizeof(name) - 1, name                                                                    \
    }

/* The atom of each operation, indexed by enum envelope_op. */
static const struct envelope_name envelope_ops[ENVELOPE_OTHER] = {
    ENVELOPE_NAME("call"),        ENVELOPE_NAME("cast"),   ENVELOPE_NAME("reply"),    ENVELOPE_NAME("moved"),
    ENVELOPE_NAME("sync"),        ENVELOPE_NAME("synced"), ENVELOPE_NAME("post"),     ENVELOPE_NAME("once"),
    ENVELOPE_NAME("redirect"),    ENVELOPE_NAME("recall"), ENVELOPE_NAME("recalled"), ENVELOPE_NAME("client"),
    ENVELOPE_NAME("client_once"),
};

/* The `once` value for each op. These special calls have their own ops on the wire, but are ENVELOPE_CALL in memory. */
static const uint8_t envelope_once_of_op[ENVELOPE_OTHER + 1] = {
    [ENVELOPE_POST] = MESSAGE_ONCE_POST,
    [ENVELOPE_ONCE] = MESSAGE_ONCE_KEY,
    [ENVELOPE_CLIENT] = MESSAGE_FROM_CLIENT,
    [ENVELOPE_CLIENT_ONCE] = MESSAGE_FROM_CLIENT + MESSAGE_ONCE_KEY,
};

static inline enum envelope_op envelope_written_op(const struct envelope *e)
{
    for (enum envelope_op op = ENVELOPE_POST; e->once != MESSAGE_ONCE_NONE && op < ENVELOPE_OTHER; op++)
        if (envelope_once_of_op[op] == e->once)
            return op;
    return e->op;
}

static inline void envelope_clear_for_op(struct envelope *e, enum envelope_op op)
{
    envelope_clear(e, envelope_once_of_op[op] != MESSAGE_ONCE_NONE ? ENVELOPE_CALL : op);
    e->once = envelope_once_of_op[op];
}

/* The keys of an envelope's map, in encoding order. */
enum envelope_key {
    KEY_NUMBER,
    KEY_CLOCK,
    KEY_LEFT,
    KEY_HOPS,
    KEY_FOLLOWED,
    KEY_CAPABILITY,
    KEY_MODULE,
    KEY_ID,
    KEY_PAYLOAD,
    KEY_INIT,
    KEY_CHAIN,
    KEY_TRACEPARENT,
    KEY_ERROR,
    KEY_VALUE,
    KEY_PID,
    KEY_NODE,
    KEY_WAY,
    KEY_SHARD,
    KEY_COUNT,
};

static const struct envelope_name envelope_keys[KEY_COUNT] = {
    ENVELOPE_NAME("number"),   ENVELOPE_NAME("clock"),      ENVELOPE_NAME("left"),   ENVELOPE_NAME("hops"),
    ENVELOPE_NAME("followed"), ENVELOPE_NAME("capability"), ENVELOPE_NAME("module"), ENVELOPE_NAME("id"),
    ENVELOPE_NAME("payload"),  ENVELOPE_NAME("init"),       ENVELOPE_NAME("chain"),  ENVELOPE_NAME("traceparent"),
    ENVELOPE_NAME("error"),    ENVELOPE_NAME("value"),      ENVELOPE_NAME("pid"),    ENVELOPE_NAME("node"),
    ENVELOPE_NAME("way"),      ENVELOPE_NAME("shard"),
};

/* Whether a message has all keys that its op requires. `have` has a bit for each key read. */
static inline bool envelope_is_complete(const struct envelope *e, uint32_t have)
{
#define ENVELOPE_BIT(key) (1U << KEY_##key)
    enum { ABOUT_SHARD = ENVELOPE_BIT(NUMBER) | ENVELOPE_BIT(CLOCK) | ENVELOPE_BIT(CAPABILITY) | ENVELOPE_BIT(SHARD) };
    static const uint32_t needed[ENVELOPE_OTHER] = {
        [ENVELOPE_CALL] = ENVELOPE_BIT(NUMBER) | ENVELOPE_BIT(CLOCK) | ENVELOPE_BIT(HOPS) | ENVELOPE_BIT(CAPABILITY) |
                          ENVELOPE_BIT(MODULE) | ENVELOPE_BIT(ID),
        [ENVELOPE_CAST] = ENVELOPE_BIT(CLOCK) | ENVELOPE_BIT(HOPS) | ENVELOPE_BIT(CAPABILITY) | ENVELOPE_BIT(MODULE) |
                          ENVELOPE_BIT(ID),
        [ENVELOPE_REPLY] = ENVELOPE_BIT(NUMBER) | ENVELOPE_BIT(CLOCK),
        [ENVELOPE_MOVED] = ENVELOPE_BIT(NUMBER) | ENVELOPE_BIT(CLOCK) | ENVELOPE_BIT(NODE),
        [ENVELOPE_SYNC] = ENVELOPE_BIT(NUMBER) | ENVELOPE_BIT(CLOCK),
        [ENVELOPE_SYNCED] = ENVELOPE_BIT(NUMBER) | ENVELOPE_BIT(CLOCK),
        [ENVELOPE_REDIRECT] = ABOUT_SHARD,
        [ENVELOPE_RECALL] = ABOUT_SHARD,
        [ENVELOPE_RECALLED] = ABOUT_SHARD,
    };
#undef ENVELOPE_BIT
    return (have & needed[e->op]) == needed[e->op] && (e->number != 0 || e->op == ENVELOPE_CAST);
}

/* The general decoder, to which envelope_read falls back. It has the same arguments and errors. */
int envelope_read_any(mesh_bytes bytes, size_t max_bytes, struct envelope *e);

#endif

/* The exchange and the table of a peer's numbers for types: see peer_types.h. */
#include "node/core/calls/peer_types.h"

#include <assert.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "actor/runtime/runtime.h"
#include "base/term/block.h"
#include "base/term/frame/frame.h"
#include "base/term/local_buf.h"
#include "base/util/hot_path.h"
#include "base/util/load.h"
#include "node/core/links.h"
#include "node/core/membership.h"
#include "node/core/wire/type_message.h"

enum { PEER_TYPES_KNOWN = 0x8000 };

_Static_assert((int)FRAME_NUMBER_MAX < (int)PEER_TYPES_KNOWN, "an entry holds any number");

struct peer_types {
    _Atomic uint32_t max_bytes; /* the peer's max_message if it is below this node's, or else 0 */
    /* Indexed by this program's number for a type. An entry is PEER_TYPES_KNOWN plus the peer's number, or else a count
     * of the messages that were sent as terms. Release and acquire: a known entry publishes max_bytes. */
    _Atomic uint16_t entries[FRAME_NUMBER_MAX + 1];
};

ON_PATH uint32_t peer_types_head(const struct node_link *link, mesh_term frame)
{
    struct peer_types *types = atomic_load_explicit(&link->types, memory_order_acquire);
    const uint32_t entry =
        types != NULL ? atomic_load_explicit(&types->entries[frame_number(frame)], memory_order_acquire) : 0;
    if (entry < PEER_TYPES_KNOWN)
        return 0;
    const uint32_t max_bytes = atomic_load_explicit(&types->max_bytes, memory_order_relaxed);
    if (__builtin_expect(max_bytes != 0, 0) && !frame_surely_fits(load_le32(frame.data), frame.len, max_bytes))
        return 0;
    return frame_head(frame.data[0], entry - PEER_TYPES_KNOWN);
}

/* Returns the link's table, and creates it if necessary. Returns NULL if out of memory, or on a big-endian machine,
 * since frames are little-endian on the wire. Such a link carries terms. */
static struct peer_types *peer_types_of(struct node_link *link)
{
    struct peer_types *types = atomic_load_explicit(&link->types, memory_order_acquire);
    if (types != NULL || __BYTE_ORDER__ != __ORDER_LITTLE_ENDIAN__)
        return types;
    struct peer_types *made = calloc(1, sizeof *made);
    /* Release: pairs with the acquire loads of link->types, which then see a zeroed table. */
    if (atomic_compare_exchange_strong_explicit(&link->types, &types, made, memory_order_acq_rel, memory_order_acquire))
        return made;
    free(made);
    return types;
}

/* Sends the peer this node's number for a type. Errors are ignored: messages then go as terms, and the peer is asked
 * again later. */
static void peer_types_announce(const struct node_link *link, uint32_t number, bool asks)
{
    const struct type_message message = {.signature = frame_signature(number),
                                         .number = number,
                                         .max_bytes = link->m->runtime->options.max_message,
                                         .asks = asks};
    LOCAL_BUF(buf);
    struct block *block = type_message_write(&message, &buf) == MESH_OK ? block_take_from(&buf) : NULL;
    if (block != NULL)
        (void)link->m->transport.ops->send(link->peer, (mesh_bytes){block->bytes, block->len}, block,
                                           (struct send_options){.rank = SEND_FORCED, .urgent = true});
    block_release(block);
}

void peer_types_ask(struct node_link *link, uint32_t number)
{
    assert(link->full_compact);
    struct peer_types *types = peer_types_of(link);
    if (types == NULL)
        return;
    uint16_t count = atomic_load_explicit(&types->entries[number], memory_order_relaxed);
    if (count < PEER_TYPES_KNOWN &&
        atomic_compare_exchange_strong_explicit(&types->entries[number], &count,
                                                (uint16_t)((count + 1) % PEER_TYPES_ASK_EVERY), memory_order_relaxed,
                                                memory_order_relaxed) &&
        count == 0)
        peer_types_announce(link, number, true);
}

int peer_types_receive(struct node_link *link, mesh_bytes bytes)
{
    struct type_message message;
    const int rc = link->full_compact ? type_message_read(bytes, &message) : MESH_ENOMATCH;
    const uint32_t number = rc == MESH_OK ? frame_lookup(message.signature) : 0;
    struct peer_types *types = number != 0 && message.number <= FRAME_NUMBER_MAX ? peer_types_of(link) : NULL;
    if (types == NULL)
        return rc;
    const bool is_lower = message.max_bytes < link->m->runtime->options.max_message;
    atomic_store_explicit(&types->max_bytes, is_lower ? (uint32_t)message.max_bytes : 0, memory_order_relaxed);
    atomic_store_explicit(&types->entries[number], (uint16_t)(PEER_TYPES_KNOWN + message.number), memory_order_release);
    if (message.asks)
        peer_types_announce(link, number, false);
    return MESH_OK;
}

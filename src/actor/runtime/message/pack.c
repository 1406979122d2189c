/* Packs of small casts and infos: see pack.h. */
#include "actor/runtime/message/pack.h"

#include <assert.h>
#include <stddef.h>
#include <string.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/routing/route_table.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/hot_path.h"

enum { PACK_AT = offsetof(struct message, inline_body), PACK_BYTES = sizeof(struct message) - PACK_AT };

_Static_assert(sizeof(struct message_pack) <= offsetof(struct payload, block), "a pack's body has no block");

static ON_PATH uint8_t *pack_bytes(const struct message *pack)
{
    return (uint8_t *)pack + PACK_AT;
}

/* ---- Appending; under the stripe lock ---- */

/* Whether m holds no reference except to the class for whose capability it is counted. A pack takes over that count. */
static OFF_PATH bool pack_has_only_count(const struct message *m)
{
    return m->class != NULL && !m->class->absent && !m->is_counted_timer && m->counted_bytes == sizeof *m &&
           m->body.block == NULL && m->init_arg.block == NULL && m->reply.block == NULL && m->term == NULL;
}

/* Whether m can be an entry: it has only a short term, and the fields that a pack's entries share. */
static ON_PATH bool pack_may_hold(const struct message *m)
{
    return (m->kind == MESSAGE_CAST || m->kind == MESSAGE_INFO) && !m->traced && m->once == MESSAGE_ONCE_NONE &&
           m->body.len <= MESSAGE_INLINE && m->ref == 0 && m->init_arg.data == NULL &&
           (!message_has_references(m) || pack_has_only_count(m));
}

/* Returns the newest message if it is a pack with room for len bytes, or NULL. Relaxed: the stripe lock is held. */
static ON_PATH struct message *pack_with_room(struct actor *a, size_t len)
{
    struct message *pack = atomic_load_explicit(&a->inbox, memory_order_relaxed);
    const bool is_open = actor_has_fact(a, ACTOR_HAS_OPEN_PACK) && !inbox_is_empty(pack);
    return is_open && pack->pack.filled + 1 + len <= PACK_BYTES ? pack : NULL;
}

static ON_PATH void pack_append(struct actor *a, struct message *pack, mesh_bytes term)
{
    uint8_t *entry = pack_bytes(pack) + pack->pack.filled;
    pack->pack.filled = (uint16_t)(pack->pack.filled + 1 + term.len);
    pack->pack.count++;
    entry[0] = (uint8_t)term.len;
    copy_few(entry + 1, term.data, term.len);
    actor_count_pushed(a);
}

OFF_PATH struct message *pack_begin(struct message *m)
{
    const mesh_term term = payload_value(&m->body);
    memmove(pack_bytes(m) + 1, term.data, term.len);
    pack_bytes(m)[0] = (uint8_t)term.len;
    m->pack =
        (struct message_pack){.filled = (uint16_t)(1 + term.len), .count = 1, .kind = m->kind, .counted = m->class};
    m->class = NULL;
    m->kind = MESSAGE_PACK;
    return m;
}

ON_PATH bool pack_append_body(struct actor *a, unsigned kind, uint64_t number, mesh_bytes term)
{
    struct message *pack = pack_with_room(a, term.len);
    if (pack == NULL || pack->pack.kind != kind || pack->by_pid != (number != 0) || pack->pid != number ||
        pack->allowed)
        return false;
    pack_append(a, pack, term);
    return true;
}

ON_PATH bool pack_push(struct worker *w, struct actor *a, struct message *m)
{
    if (actor_queued(a) < PACK_MIN_QUEUED || !pack_may_hold(m))
        return actor_push(a, m);
    const mesh_term term = payload_value(&m->body);
    struct message *pack = pack_with_room(a, term.len);
    if (pack == NULL || pack->pack.kind != m->kind || pack->by_pid != m->by_pid || pack->pid != m->pid ||
        pack->allowed != m->allowed)
        return actor_push(a, pack_begin(m));
    pack_append(a, pack, (mesh_bytes){term.data, term.len});
    message_finish(m->runtime, w, m);
    return false;
}

/* ---- Reading ---- */

ON_PATH mesh_term pack_read(const struct message *pack, uint16_t *offset)
{
    const uint8_t *entry = pack_bytes(pack) + *offset;
    const mesh_term term = {entry + 1, entry[0], MESH_TERM_SOUND};
    *offset = (uint16_t)(*offset + 1 + term.len);
    return term;
}

/* Waits until no sender is appending to the pack that the owner has taken. Senders append under the stripe lock. */
static OFF_PATH void pack_close(struct runtime *rt, const struct actor *a)
{
    struct id_table_stripe *stripe = route_stripe_of(rt, a);
    id_table_lock(stripe);
    id_table_unlock(stripe);
}

/* Frees a drained pack. Its entries have overwritten fields that must be zero in a free message. */
static OFF_PATH void pack_free(struct worker *w, struct message *pack)
{
    assert(pack->pack.taken == pack->pack.filled);
    if (pack->pack.counted != NULL)
        backlog_uncount(pack->runtime, pack->pack.counted, sizeof *pack, false);
    memset(pack_bytes(pack), 0, PACK_BYTES);
    pack->body = (struct payload){0};
    message_put(&pack->runtime->messages, worker_messages(w), pack);
}

ON_PATH struct message *pack_take(struct worker *w, struct actor *a)
{
    struct message *pack = a->pending;
    struct runtime *rt = pack->runtime;
    if (pack->pack.taken == 0)
        pack_close(rt, a);
    const mesh_term term = pack_read(pack, &pack->pack.taken);
    struct message *m = message_get_bare(&rt->messages, worker_messages(w));
    if (__builtin_expect(m != NULL, 1)) {
        m->kind = pack->pack.kind;
        m->class_index = pack->class_index;
        m->by_pid = pack->by_pid;
        m->pid = pack->pid;
        if (__builtin_expect(pack->allowed, 0)) {
            m->is_bare = false;
            m->allowed = true;
        }
        payload_set_short(&m->body, m->inline_body, (mesh_bytes){term.data, term.len});
    } else {
        discard_message(rt, w, pack->class_index, pack->pack.kind == MESSAGE_CAST ? DISCARD_CAST : DISCARD_INFO,
                        DISCARD_LIMIT);
    }
    if (--pack->pack.count == 0) {
        a->pending = message_of_item(pack->item.next);
        pack_free(w, pack);
    }
    return m;
}

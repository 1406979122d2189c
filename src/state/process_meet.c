/* Two states of one process, where nodes that were apart meet: the later change stays, and a read is no change.
 *
 * `last_use` says when the process had a message. So while another node may be changing what is here, the first message
 * to a process has a mark taken before: a hash of its snapshot. If it is the same in the end, all messages since were
 * reads. */
#include "state/process_meet.h"

#include <string.h>

#include "runtime/actor.h"
#include "runtime/bonds.h"
#include "runtime/coroutine.h"
#include "runtime/message.h"
#include "runtime/process.h"
#include "runtime/process_life.h"
#include "runtime/runtime.h"
#include "runtime/shard.h"
#include "state/kept.h"
#include "state/process_state.h"
#include "state/snapshots.h"
#include "state/snapshots_shard.h"

static uint64_t process_hash(struct runtime *rt, mesh_bytes snapshot)
{
    uint64_t hash = siphash13(rt->key, snapshot.data, snapshot.len);
    return hash != 0 ? hash : 1;
}

uint32_t process_changed(struct runtime *rt, const struct actor *a, mesh_bytes snapshot)
{
    const struct bonds *bonds = a->bonds;
    if (bonds != NULL && bonds->mark != 0 && bonds->mark == process_hash(rt, snapshot))
        return bonds->unchanged;
    return atomic_load_explicit(&a->last_use, memory_order_relaxed);
}

__attribute__((noinline, cold)) void process_mark(struct runtime *rt, struct coroutine *c, struct actor *a)
{
    mesh_buf now;
    if (a->class->module->ops.snapshot == NULL || a->class->capability->supervised || a->class->durable)
        return;
    mesh_buf_init(&now);
    if (process_take_snapshot(c->worker, c, a, &now) == MESH_OK) {
        uint32_t changed = process_changed(rt, a, mesh_buf_bytes(&now));
        struct bonds *bonds = bonds_of(a);
        bonds->unchanged = changed;
        bonds->mark = process_hash(rt, mesh_buf_bytes(&now));
    }
    mesh_buf_fini(&now);
}

void process_outdate(struct runtime *rt, struct capability *cap, uint32_t shard)
{
    struct row *row = &cap->rows[shard];
    spin_lock(&row->lock);
    for (uint32_t i = 0; i < row->count; i++)
        atomic_store_explicit(&row->actors[i]->last_use, PROCESS_LONG_AGO, memory_order_relaxed);
    spin_unlock(&row->lock);
    snapshots_set_changed(&rt->snapshots, cap->name, shard, cap->shards, PROCESS_LONG_AGO);
}

/* Puts another state in the place of the process's own. The process goes on, with its pid, monitors and timers. */
static int process_become(struct worker *w, struct coroutine *c, struct actor *a, mesh_term snapshot)
{
    const mesh_module *ops = &a->class->module->ops;
    uint8_t space[MESSAGE_INLINE];
    c->current = NULL;
    c->deadline_ns = 0;
    user_begin(w);
    if (ops->terminate != NULL)
        ops->terminate(&c->self, actor_state(a), process_atom_term("shutdown", space));
    memset(actor_state(a), 0, ops->state_size);
    int rc = ops->restore(&c->self, actor_state(a), snapshot);
    process_after_user(c);
    return rc;
}

/* Another node had a process of this id too: the state that was changed later stays. What this returns is as from a
 * handler. */
static int process_meet_other(struct runtime *rt, struct coroutine *c, struct actor *a, struct message *m,
                              const struct remains *mine, const struct remains *theirs, mesh_bytes peer)
{
    const mesh_module *ops = &a->class->module->ops;
    const bool takes = ops->restore != NULL && kept_loses_to(rt, a, mine, theirs);
    const struct remains *lost = takes ? mine : theirs;
    const mesh_store_key key = process_key_of(a);
    int rc = MESH_OK;
    user_begin(c->worker);
    kept_met(rt, a, theirs->snapshot);
    process_after_user(c);
    if (takes) {
        rc = process_become(c->worker, c, a, theirs->snapshot);
        atomic_store_explicit(&a->last_use, theirs->changed, memory_order_relaxed);
    }
    if (takes && rc == MESH_OK && rt->store.context == &rt->snapshots)
        (void)snapshots_keep(&rt->snapshots, &key, theirs); /* as if it had started from that: process_began_under */
    if (rc != MESH_OK || lost->changed == 0)
        return rc;
    if (ops->conflict != NULL)
        return process_run_handler(c->worker, c, a, m, lost->snapshot);
    shard_log_meeting(rt, &key, peer, takes);
    return MESH_OK;
}

/* A message as shard_meet sends it. */
static int process_tell_other(struct runtime *rt, struct worker *w, const struct remains *theirs, struct message **out)
{
    mesh_buf both;
    struct message *m = message_get(&rt->messages, worker_messages(w));
    if (m == NULL)
        return MESH_ENOMEM;
    m->kind = MESSAGE_CAST;
    m->conflict = true;
    m->ref = theirs->changed;
    mesh_buf_init(&both);
    int rc = mesh_build(&both, "{~b, ~t}", mesh_str("the store"), theirs->snapshot);
    if (rc == MESH_OK)
        rc = payload_set(&m->body, m->inline_body, mesh_buf_term(&both));
    mesh_buf_fini(&both);
    if (rc == MESH_OK)
        *out = m;
    else
        message_put(&rt->messages, worker_messages(w), m);
    return rc;
}

__attribute__((noinline, cold)) int process_compare(struct runtime *rt, struct coroutine *c, struct actor *a,
                                                    struct message **other)
{
    const uint16_t flags = atomic_fetch_and_explicit(&a->flags, (uint16_t)~ACTOR_COMPARES, memory_order_relaxed);
    if ((flags & (ACTOR_FRESH | ACTOR_DURABLE)) != 0 || a->class->note_bytes == 0 ||
        a->class->module->ops.restore == NULL || a->class->capability->supervised)
        return MESH_ENOPROCESS;
    mesh_buf own, there;
    mesh_buf_init(&own);
    mesh_buf_init(&there);
    int rc = process_take_snapshot(c->worker, c, a, &own);
    if (rc == MESH_OK) {
        const struct remains mine = {.changed = process_changed(rt, a, mesh_buf_bytes(&own)),
                                     .snapshot = mesh_buf_term(&own)};
        struct remains theirs;
        user_begin(c->worker);
        rc = kept_compare(rt, a, &mine, &there, &theirs);
        process_after_user(c);
        rc = rc == MESH_OK ? process_tell_other(rt, c->worker, &theirs, other) : rc;
    }
    if (rc != MESH_OK && rc != MESH_ENOPROCESS)
        atomic_fetch_or_explicit(&a->flags, ACTOR_COMPARES, memory_order_relaxed);
    mesh_buf_fini(&there);
    mesh_buf_fini(&own);
    return rc;
}

/* The epoch of the snapshot that the process has started from, if it is this one; else 0. */
static uint64_t process_began_under(struct runtime *rt, struct actor *a, mesh_term snapshot)
{
    const mesh_store_key key = process_key_of(a);
    if (rt->store.context != &rt->snapshots || atomic_load_explicit(&a->flags, memory_order_relaxed) & ACTOR_SAVED)
        return 0;
    return snapshots_epoch_of(&rt->snapshots, &key, snapshot);
}

/* What shard_meet has sent. */
static int process_read_other(const struct message *m, struct remains *theirs, mesh_bytes *peer)
{
    *theirs = (struct remains){.epoch = m->from, .changed = (uint32_t)m->ref, .exact = (m->ref & REMAINS_EXACT) != 0};
    return mesh_match(payload_term(&m->body), "{~b, ~t}", peer, &theirs->snapshot);
}

void process_meet_later(struct runtime *rt, struct worker *w, const struct class *class, mesh_bytes id,
                        struct message *m, int error)
{
    struct remains theirs;
    mesh_bytes peer;
    if (error != MESH_ESTOPPING && process_read_other(m, &theirs, &peer) == MESH_OK)
        rt->elsewhere.unmet(rt->elsewhere.context, class, id, &theirs);
    message_unref(rt, w, m);
}

__attribute__((noinline, cold)) bool process_meet(struct runtime *rt, struct coroutine *c, struct actor *a,
                                                  struct message *m)
{
    struct remains mine, theirs;
    mesh_bytes peer;
    mesh_buf own;
    mesh_buf_init(&own);
    int rc = process_read_other(m, &theirs, &peer);
    if (rc == MESH_OK && a->class->module->ops.snapshot != NULL)
        rc = process_take_snapshot(c->worker, c, a, &own);
    /* Its own past comes again if the link ended before its giver had the acknowledgement. */
    if (rc == MESH_OK && (theirs.epoch == 0 || process_began_under(rt, a, theirs.snapshot) != theirs.epoch)) {
        const uint64_t epoch = process_began_under(rt, a, mesh_buf_term(&own));
        /* The epoch of a shard grows whatever a process does. So once it has been changed, the time alone decides. */
        mine = (struct remains){.epoch = epoch != 0 ? epoch : theirs.epoch,
                                .changed = process_changed(rt, a, mesh_buf_bytes(&own)),
                                .snapshot = mesh_buf_term(&own)};
        const bool slept = mine.changed == PROCESS_LONG_AGO && kept_is_loaded(rt, a, mine.snapshot);
        if (slept)
            mine.changed = kept_changed(rt, a);
        if (!slept || !remains_same(&mine, &theirs)) /* else it came by way of the store, too */
            rc = process_meet_other(rt, c, a, m, &mine, &theirs, peer);
    }
    mesh_buf_fini(&own);
    return process_after_handler(rt, c, a, m, rc);
}

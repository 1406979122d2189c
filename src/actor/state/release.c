/* Releasing a shard: see release.h.
 *
 * Each process gets a MESSAGE_RELEASE. It carries the id, so that the end can be reported even when the actor is gone.
 * It also carries one of two wait groups: the one for the idle processes, or the one for all. */
#include "actor/state/release.h"

#include <assert.h>
#include <stdlib.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/routing/route_pid.h"
#include "actor/runtime/routing/shard.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/task.h"
#include "actor/runtime/ties/ties.h"
#include "actor/state/merge.h"
#include "actor/state/snapshots.h"
#include "actor/state/state.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"

#define RELEASE_SLOW_NS UINT64_C(500000000) /* how long the end of one idle process may delay its shard */

/* The release of one shard. It never changes, and is freed when the last process has ended. */
struct release {
    const struct release_ops *ops;
    void *context;
    struct runtime *runtime;
    struct capability *capability;
    uint32_t shard;
    uint64_t epoch;         /* the epoch of the hold that has ended */
    struct wait_group *all; /* waits for all processes; the group of the idle ones counts as one member */
};

static const struct release *release_of(const struct message *request)
{
    assert(request->kind == MESSAGE_RELEASE && request->done_context != NULL);
    return ((const struct wait_group *)request->done_context)->context;
}

/* ---- Spare copies ---- */

enum { SPARES_TASKS = 1024 }; /* the most tasks that save at a time, and so share the store's commits */

struct spare {
    struct spare *next;
    mesh_store_key key;
    struct saved_state state;
    uint8_t bytes[]; /* the id, the snapshot and the ties */
};

/* Removes and returns the next copy. If there is none, returns NULL and counts the calling task as ended. */
static struct spare *release_take_spare(struct spares *all)
{
    spin_lock(&all->lock);
    assert(all->saving && all->tasks > 0);
    struct spare *s = all->first;
    if (s != NULL)
        all->first = s->next;
    else
        all->tasks--;
    spin_unlock(&all->lock);
    return s;
}

/* A task that saves copies. The store refuses one if the next holder has saved a later state. */
static int release_save_spares(mesh_node *node, void *arg)
{
    struct runtime *rt = arg;
    (void)node;
    for (struct spare *s; (s = release_take_spare(&rt->state->spares)) != NULL; free(s))
        (void)state_adopt(rt, &s->key, &s->state, &(bool){false});
    return MESH_OK;
}

/* Starts another task if copies are being saved and there is room for one. Returns whether it did. */
static bool release_add_spares_task(struct runtime *rt)
{
    struct spares *all = &rt->state->spares;
    spin_lock(&all->lock);
    const bool add =
        all->saving && all->first != NULL && all->tasks < SPARES_TASKS && all->tasks <= rt->options.max_suspended / 2;
    all->tasks += add;
    spin_unlock(&all->lock);
    if (add)
        task_start(rt, release_save_spares, rt);
    return add;
}

/* Keeps a copy of a released state for spares_save, if the node has crashed and has a store. Thread-safe. */
static void release_keep_spare(struct runtime *rt, const struct class *class, mesh_bytes id,
                               const struct saved_state *state)
{
    if (!crash_has_happened(rt) || class->state_ops->in_memory || state->snapshot.data == NULL)
        return;
    struct spare *s = malloc(sizeof *s + id.len + state->snapshot.len + state->ties.len);
    if (s == NULL) /* no copy is kept; the hand-off may still succeed */
        return;
    uint8_t *to = s->bytes;
    s->key = (mesh_store_key){.capability = class->capability->name, .module = class->module->ops.name};
    s->key.id = bytes_pack(&to, id);
    const mesh_bytes snapshot = bytes_pack(&to, (mesh_bytes){state->snapshot.data, state->snapshot.len});
    s->state = (struct saved_state){.version = state->version,
                                    .snapshot = {.data = snapshot.data, .len = snapshot.len},
                                    .ties = bytes_pack(&to, state->ties),
                                    .has_checkpoint = state->has_checkpoint};
    struct spares *all = &rt->state->spares;
    spin_lock(&all->lock);
    s->next = all->first;
    all->first = s;
    spin_unlock(&all->lock);
    (void)release_add_spares_task(rt);
}

void spares_save(struct runtime *rt)
{
    struct spares *all = &rt->state->spares;
    spin_lock(&all->lock);
    all->saving = true;
    spin_unlock(&all->lock);
    while (release_add_spares_task(rt))
        ;
}

/* ---- One process ---- */

/* Passes on the state of a process that has ended. If `own` has no snapshot, the one saved on this node is passed. */
static void release_emit(const struct release *r, const struct class *class, mesh_bytes id, struct saved_state own)
{
    struct runtime *rt = r->runtime;
    const mesh_store_key key = {.capability = class->capability->name, .module = class->module->ops.name, .id = id};
    struct saved_state saved = {0};
    LOCAL_BUF(kept);
    if (own.snapshot.data != NULL)
        unsaved_discard(rt, &key);
    else if (!shard_is_held(r->capability, r->shard))
        (void)unsaved_take(rt, &key, &kept, &own);
    const bool has_own = own.snapshot.data != NULL;
    if (!own.version.exact)
        own.version.epoch = r->epoch;
    /* If this node holds the shard again, leave the saved snapshot: the next activation may be about to load it. */
    struct snapshot_entry *entry =
        has_own || !shard_is_held(r->capability, r->shard) ? snapshots_take(&rt->state->snapshots, &key, &saved) : NULL;
    /* A snapshot that the process has saved is older than `own`, but one that a peer has sent since may be newer. */
    const bool two = has_own && saved.adopted && class->state_ops->in_memory && class->module->ops.restore != NULL;
    const bool saved_wins =
        saved.snapshot.data != NULL && (!has_own || (two && state_version_wins(&saved.version, &own.version)));
    struct saved_state winner = saved_wins ? saved : own, loser = saved_wins ? own : saved;
    winner.awake = own.awake || saved.awake;
    if (winner.snapshot.data == NULL && winner.ties.len == 0)
        winner.ties = saved.ties;
    loser.awake = false;
    r->ops->snapshot(r->context, &key, &winner);
    if (two)
        merge_defer(rt, class, id, &winner, &loser);
    snapshots_free(&rt->state->snapshots, entry);
}

void release_refuse(struct runtime *rt, struct worker *w, const struct class *class, struct message *m)
{
    (void)rt, (void)w;
    release_emit(release_of(m), class, (mesh_bytes){m->body.data, m->body.len}, (struct saved_state){0});
    wait_group_done(m->done_context, false);
}

struct release_ending {
    struct process_ending ending;
    const struct class *class;
    struct message *request;
    struct saved_state state, rival; /* the state that moves, and any stored state that it may replace */
    struct process_alarm alarm;
};

void release_report_busy(const struct class *class, struct message *request)
{
    const struct release *r = release_of(request);
    struct wait_group *group = request->done_context;
    const mesh_store_key key = {r->capability->name, class->module->ops.name, {request->body.data, request->body.len}};
    if (group == r->all || crash_has_happened(r->runtime)) /* after a crash, another thread may end the release */
        return;
    r->ops->busy(r->context, &key);
    wait_group_add(r->all);
    request->done_context = r->all;
    wait_group_done(group, false);
}

/* Reports a process that is slow to end as busy, so that its shard can move: `terminate` may be waiting for that. */
static void release_on_slow_end(struct process_alarm *alarm)
{
    struct release_ending *e = container_of(alarm, struct release_ending, alarm);
    release_report_busy(e->class, e->request);
    e->ending.group = e->request->done_context;
}

/* Passes on the state before the actor leaves the id table. After that, a scan would report that it has no state. */
static void release_before_removal(const struct process_ending *ending)
{
    const struct release_ending *e = container_of(ending, const struct release_ending, ending);
    const mesh_bytes id = {e->request->body.data, e->request->body.len};
    ending->alarm->at_ns = 0;
    release_keep_spare(release_of(e->request)->runtime, e->class, id, &e->state);
    release_emit(release_of(e->request), e->class, id, e->state);
    merge_defer(release_of(e->request)->runtime, e->class, id, &e->state, &e->rival);
}

enum fate release_process(struct coroutine *c, struct actor *a, struct message *m, const struct process_ending *e)
{
    const struct state_ops *kind = a->class->state_ops;
    const mesh_module *module = &a->class->module->ops;
    struct release_ending end = {.ending = *e, .class = a->class, .request = m};
    LOCAL_BUF(snapshot);
    LOCAL_BUF(rival);
    assert(a->class->capability == release_of(m)->capability && a->shard == release_of(m)->shard);
    end.ending.before_removal = release_before_removal;
    end.ending.group = m->done_context;
    end.alarm = (struct process_alarm){clock_now_ns() + RELEASE_SLOW_NS, release_on_slow_end};
    end.ending.alarm = &end.alarm;
    c->ending = &end.ending;
    const bool taken = state_take_for_move(c, a, &snapshot, &end.state);
    c->self.is_settled |= taken; /* release_before_removal sends the state */
    end.state.version.epoch = release_of(m)->epoch;
    if (taken && kind->prepare_move != NULL) {
        user_begin(c->worker);
        kind->prepare_move(c->self.runtime, a, &end.state, &rival);
        process_after_user(c);
    }
    if (rival.len > 0)
        end.rival = merge_loser_of(mesh_buf_term(&rival));
    /* A process whose snapshot has failed is not restarted: it would begin with an empty state. */
    end.state.awake = (module->awake || ties_exist(a)) && !actor_is_dormant(a) &&
                      (taken || module->restore == NULL || kind->load == NULL);
    if (end.state.awake && kind->load == NULL && state_add_ties(a, &snapshot, &end.state) != MESH_OK)
        ending_discard_state(c, DISCARD_NOT_HANDED_OVER);
    return process_end(c, &end.ending);
}

/* ---- The shard ---- */

static bool release_visit(struct runtime *rt, struct worker *w, const struct shard_scan *scan,
                          const struct shard_member *p)
{
    const struct release *r = scan->group->context;
    char id[MESH_ID_MAX];
    struct process_info info;
    if (!route_inspect(rt, p->number, &info, id))
        return false;
    const mesh_store_key key = {
        .capability = r->capability->name, .module = info.class->module->ops.name, .id = {id, info.id_len}};
    const struct signal request = {.kind = MESSAGE_RELEASE, .term = {.data = (const uint8_t *)id, .len = key.id.len}};
    const bool busy = p->busy || p->has_deferred || p->has_transfers;
    if (busy)
        r->ops->busy(r->context, &key);
    const bool is_sent = shard_request_end(rt, w, p->number, request, busy ? scan->group : scan->second);
    if (!is_sent && busy)
        release_emit(r, info.class, key.id, (struct saved_state){0});
    return is_sent;
}

/* Whether a saved snapshot may be handed over now. If its process still runs, it stays until the process ends. */
static bool release_is_passivated(void *context, const mesh_store_key *key)
{
    const struct release *r = context;
    return !shard_has_process(r->capability, r->shard, key);
}

static void release_emit_passivated(void *context, const mesh_store_key *key, const struct saved_state *state)
{
    const struct release *r = context;
    r->ops->snapshot(r->context, key, state);
}

static void release_on_idle_ended(void *context)
{
    const struct release *r = context;
    const struct snapshots_visitor taker = {release_is_passivated, release_emit_passivated, context};
    snapshots_take_shard(&r->runtime->state->snapshots, r->capability->name, r->shard, r->capability->shards, &taker);
    unsaved_take_shard(r->runtime, r->capability->name, r->shard, r->capability->shards, &taker);
    if (r->ops->idle != NULL)
        r->ops->idle(r->context);
    wait_group_done(r->all, false);
}

static void release_on_all_ended(void *context)
{
    struct release *r = context;
    r->ops->finished(r->context);
    free(r);
}

static void release_on_arrivals_saved(void *idle)
{
    wait_group_done(idle, false);
}

void release_shard(struct runtime *rt, struct capability *cap, uint32_t shard, const struct release_ops *ops,
                   void *context)
{
    assert(shard < cap->shards);
    struct wait_group *all = wait_group_create(), *idle = wait_group_create();
    struct release *r = must_calloc(1, sizeof *r);
    *r = (struct release){ops, context, rt, cap, shard, .epoch = shard_end_hold(rt, cap, shard), .all = all};
    all->context = idle->context = r;
    all->on_empty = release_on_all_ended;
    idle->on_empty = release_on_idle_ended;
    wait_group_add(all);  /* done when the idle processes have ended */
    wait_group_add(idle); /* done when the scan of the shard ends */
    wait_group_add(idle); /* done when the snapshots from other nodes are saved, or queued for a retry */
    arrivals_call_after(rt, cap->name, release_on_arrivals_saved, idle);
    const struct shard_scan scan = {
        .job.urgent = true, .capability = cap, .shard = shard, .group = all, .visit = release_visit, .second = idle};
    shard_scan_start(rt, &scan);
    wait_group_unref(all);
    wait_group_unref(idle);
}

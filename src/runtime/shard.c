/* Holding, closing, releasing and adopting shards: see shard.h. */
#include "runtime/shard.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/wait.h"
#include "placement/phash2.h"
#include "runtime/actor.h"
#include "runtime/message.h"
#include "runtime/route_pid.h"
#include "runtime/runtime.h"
#include "runtime/served.h"
#include "runtime/signals.h"
#include "runtime/stats.h"
#include "runtime/sweep.h"
#include "runtime/worker.h"
#include "state/kept.h"
#include "state/snapshots.h"
#include "state/snapshots_shard.h"
#include "term/nil.h"

enum { SHARD_CHUNK = 8 };

struct drain *drain_create(void)
{
    struct drain *d = must_calloc(1, sizeof *d);
    pthread_condattr_t attr;
    pthread_condattr_init(&attr);
    pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
    pthread_cond_init(&d->changed, &attr);
    pthread_condattr_destroy(&attr);
    pthread_mutex_init(&d->lock, NULL);
    d->refs = 1;
    return d;
}

static void shard_unref_locked(struct drain *d)
{
    bool last = --d->refs == 0;
    pthread_mutex_unlock(&d->lock);
    if (!last)
        return;
    pthread_mutex_destroy(&d->lock);
    pthread_cond_destroy(&d->changed);
    free(d);
}

void drain_unref(struct drain *d)
{
    pthread_mutex_lock(&d->lock);
    shard_unref_locked(d);
}

static void shard_add(struct drain *d)
{
    pthread_mutex_lock(&d->lock);
    d->pending++;
    d->refs++;
    pthread_mutex_unlock(&d->lock);
}

static void shard_end_release(struct drain *d);

/* Under lock, which it leaves and takes again to tell that a release has ended. */
static void shard_count_down(struct drain *d, bool ended)
{
    d->ended += ended;
    d->ending -= ended && d->ending > 0;
    d->settled++;
    bool last = --d->pending == 0;
    if (last)
        pthread_cond_broadcast(&d->changed);
    if (last && d->ops != NULL) {
        pthread_mutex_unlock(&d->lock);
        shard_end_release(d);
        pthread_mutex_lock(&d->lock);
    }
}

void drain_done(struct drain *d, bool ended)
{
    if (d == NULL)
        return;
    pthread_mutex_lock(&d->lock);
    shard_count_down(d, ended);
    shard_unref_locked(d);
}

void drain_begin(struct drain *d)
{
    if (d == NULL)
        return;
    pthread_mutex_lock(&d->lock);
    d->ending++;
    pthread_mutex_unlock(&d->lock);
}

bool drain_is_stuck(struct drain *d)
{
    pthread_mutex_lock(&d->lock);
    bool stuck = d->jobs > 0 || d->ending > 0;
    pthread_mutex_unlock(&d->lock);
    return stuck;
}

/* drain_done for a caller of add that holds a reference of its own, so that this is never the last. */
static void shard_take_back(struct drain *d)
{
    pthread_mutex_lock(&d->lock);
    shard_count_down(d, false);
    assert(d->refs > 1);
    d->refs--;
    pthread_mutex_unlock(&d->lock);
}

bool drain_wait(struct drain *d, uint32_t timeout_ms)
{
    pthread_mutex_lock(&d->lock);
    for (uint64_t settled = d->settled - 1; d->pending > 0 && settled != d->settled;) {
        const uint64_t until_ns = clock_now_ns() + (uint64_t)timeout_ms * 1000000;
        settled = d->settled;
        for (int rc = 0; d->pending > 0 && rc == 0;)
            rc = wait_for_change(&d->changed, &d->lock, until_ns);
    }
    bool empty = d->pending == 0;
    pthread_mutex_unlock(&d->lock);
    return empty;
}

/* ---- Going through a shard ---- */

/* One process as a row showed it. */
struct shard_seen {
    uint64_t number;
    uint32_t last_use;
    bool busy, owes;
};

/* Up to SHARD_CHUNK processes of a row from place on. The row may change between two chunks: a process that ends moves
 * the last one to its place, so that whoever needs all of them goes from the end to the beginning. */
static uint32_t shard_look(struct row *row, uint32_t *place, struct shard_seen *seen)
{
    uint32_t n = 0;
    spin_lock(&row->lock);
    if (*place > row->count)
        *place = row->count;
    for (; *place > 0 && n < SHARD_CHUNK; n++) {
        struct actor *a = row->actors[--*place];
        seen[n].number = actor_number(a);
        seen[n].last_use = atomic_load_explicit(&a->last_use, memory_order_relaxed);
        seen[n].busy = atomic_load_explicit(&a->inbox, memory_order_relaxed) != INBOX_IDLE;
        seen[n].owes = atomic_load_explicit(&a->owed, memory_order_relaxed) > 0;
    }
    spin_unlock(&row->lock);
    return n;
}

void shard_hold(struct capability *cap, uint32_t shard, uint64_t epoch)
{
    struct row *row = &cap->rows[shard];
    spin_lock(&row->lock);
    row->held = true;
    row->epoch = epoch;
    for (uint32_t i = 0; row->paused && i < row->count; i++) /* another node has held it, too */
        atomic_fetch_or_explicit(&row->actors[i]->flags, ACTOR_COMPARES, memory_order_relaxed);
    spin_unlock(&row->lock);
}

void shard_ask(struct capability *cap, uint32_t shard, bool asks)
{
    struct row *row = &cap->rows[shard];
    spin_lock(&row->lock);
    row->asks = asks;
    for (uint32_t i = 0; !asks && row->paused && i < row->count; i++)
        atomic_fetch_and_explicit(&row->actors[i]->flags, (uint16_t)~ACTOR_PAUSED, memory_order_relaxed);
    row->paused = row->paused && asks;
    spin_unlock(&row->lock);
}

void shard_pause(struct capability *cap, uint32_t shard)
{
    struct row *row = &cap->rows[shard];
    spin_lock(&row->lock);
    row->asks = row->paused = true;
    for (uint32_t i = 0; i < row->count; i++)
        atomic_fetch_or_explicit(&row->actors[i]->flags, ACTOR_PAUSED, memory_order_relaxed);
    spin_unlock(&row->lock);
}

uint32_t shard_count(struct capability *cap, uint32_t shard)
{
    struct row *row = &cap->rows[shard];
    spin_lock(&row->lock);
    uint32_t count = row->count;
    spin_unlock(&row->lock);
    return count;
}

/* What a row was when its hold ended. */
struct shard_held {
    uint64_t epoch;
    uint32_t count; /* of processes that live there */
};

static struct shard_held shard_stop_starting(struct runtime *rt, struct row *row)
{
    spin_lock(&row->lock);
    row->held = false;
    if (row->count > 0 && lease_has_expired(&rt->lease, clock_now_ns()))
        lease_supersede(rt, row);
    const struct shard_held held = {row->epoch, row->count};
    spin_unlock(&row->lock);
    return held;
}

/* ---- Asking all processes of a shard ---- */

/* The memory of a sweep_job; each step asks the next SHARD_CHUNK processes of the row. */
struct shard_job {
    struct sweep_job job; /* first */
    struct capability *capability;
    uint32_t shard, place;
    uint32_t now_tick, idle_ticks; /* to passivate */
    struct drain *drain;           /* whose share this has; or NULL */
    struct drain *idle;            /* likewise, of a release */
};

/* A job has a share in its drain, as the processes have that it asks. */
static void shard_add_jobs(struct drain *d, int change)
{
    if (change > 0)
        shard_add(d);
    pthread_mutex_lock(&d->lock);
    d->jobs += (uint64_t)(int64_t)change;
    pthread_mutex_unlock(&d->lock);
}

static void shard_start_job(struct runtime *rt, const struct shard_job *what,
                            bool (*step)(struct runtime *rt, struct worker *w, struct sweep_job *job))
{
    struct shard_job *job = must_calloc(1, sizeof *job);
    *job = *what;
    job->job.step = step;
    job->job.here = true;
    job->place = UINT32_MAX;
    if (job->drain != NULL)
        shard_add_jobs(job->drain, 1);
    sweep_start(rt, &job->job);
}

static bool shard_end_job(struct shard_job *job)
{
    if (job->drain != NULL)
        shard_add_jobs(job->drain, -1);
    drain_done(job->drain, false);
    free(job);
    return true;
}

static uint32_t shard_look_on(struct shard_job *job, struct shard_seen *seen)
{
    return shard_look(&job->capability->rows[job->shard], &job->place, seen);
}

/* w: the calling worker, on its own stack; NULL: any other place. */
static int shard_signal(struct runtime *rt, struct worker *w, uint64_t number, const struct signal *signal)
{
    return w != NULL ? signal_push(rt, w, number, signal) : signal_send(rt, number, signal);
}

static void shard_ask_process(struct runtime *rt, struct worker *w, uint64_t number, struct signal signal,
                              struct drain *d)
{
    signal.context = d;
    if (d != NULL)
        shard_add(d);
    if (shard_signal(rt, w, number, &signal) != MESH_OK && d != NULL)
        shard_take_back(d);
}

static bool shard_close_step(struct runtime *rt, struct worker *w, struct sweep_job *at)
{
    struct shard_job *job = (struct shard_job *)at;
    struct shard_seen seen[SHARD_CHUNK];
    uint32_t n = shard_look_on(job, seen);
    for (uint32_t i = 0; i < n; i++)
        shard_ask_process(rt, w, seen[i].number, (struct signal){.kind = MESSAGE_SHUTDOWN},
                          seen[i].busy ? NULL : job->drain);
    return n < SHARD_CHUNK && shard_end_job(job);
}

void shard_close(struct runtime *rt, struct capability *cap, uint32_t shard, struct drain *idle)
{
    if (shard_stop_starting(rt, &cap->rows[shard]).count > 0)
        shard_start_job(rt, &(struct shard_job){.capability = cap, .shard = shard, .drain = idle}, shard_close_step);
}

void shard_supersede(struct runtime *rt, struct capability *cap, uint32_t shard)
{
    struct row *row = &cap->rows[shard];
    struct shard_seen seen[SHARD_CHUNK];
    spin_lock(&row->lock);
    const bool held = row->held;
    if (!held)
        lease_supersede(rt, row);
    spin_unlock(&row->lock);
    for (uint32_t place = UINT32_MAX, n; !held && (n = shard_look(row, &place, seen)) > 0;)
        for (uint32_t i = 0; i < n; i++)
            if (seen[i].owes) /* its release waits for deferred replies, which it will not send any more */
                (void)signal_send(rt, seen[i].number, &(struct signal){.kind = MESSAGE_DEBTS});
}

static bool shard_passivate_step(struct runtime *rt, struct worker *w, struct sweep_job *at)
{
    struct shard_job *job = (struct shard_job *)at;
    struct shard_seen seen[SHARD_CHUNK];
    uint32_t n = shard_look_on(job, seen);
    for (uint32_t i = 0; i < n; i++)
        if (!seen[i].busy && job->now_tick - seen[i].last_use >= job->idle_ticks)
            shard_ask_process(rt, w, seen[i].number,
                              (struct signal){.kind = MESSAGE_PASSIVATE, .ref = seen[i].last_use}, job->drain);
    return n < SHARD_CHUNK && shard_end_job(job);
}

void shard_passivate(struct runtime *rt, struct capability *cap, uint32_t shard, uint32_t idle_ms, struct drain *d)
{
    const struct shard_job job = {.capability = cap,
                                  .shard = shard,
                                  .now_tick = (uint32_t)(clock_now_ns() >> TICK_SHIFT),
                                  .idle_ticks = (uint32_t)((uint64_t)idle_ms * 1000000 >> TICK_SHIFT),
                                  .drain = d};
    if (shard_count(cap, shard) > 0)
        shard_start_job(rt, &job, shard_passivate_step);
}

/* ---- Release and adopt ----
 *
 * Two drains: one of the processes that were idle, whose end is told apart, and one of all, in which the first has a
 * share. A request to end carries the id, so that an end is told also where the process itself is gone. */

bool shard_lives(struct capability *cap, uint32_t shard, const mesh_store_key *key)
{
    struct row *row = &cap->rows[shard];
    bool found = false;
    spin_lock(&row->lock);
    for (uint32_t i = 0; i < row->count && !found; i++) {
        struct actor *a = row->actors[i];
        found = a->id_len == key->id.len && memcmp(actor_id(a), key->id.data, a->id_len) == 0 &&
                strcmp(a->class->module->ops.name, key->module) == 0;
    }
    spin_unlock(&row->lock);
    return found;
}

/* Of the snapshots in the node's memory: one of a process that still lives stays for its end. */
static bool shard_is_left(void *context, const mesh_store_key *key)
{
    const struct drain *d = context;
    return !shard_lives(d->capability, d->shard, key);
}

static void shard_tell_left(void *context, const mesh_store_key *key, const struct remains *left)
{
    const struct drain *d = context;
    d->ops->snapshot(d->context, key, left);
}

static void shard_end_release(struct drain *d)
{
    if (!d->of_idle) {
        d->ops->finished(d->context);
        return;
    }
    const struct snapshots_taker taker = {.wants = shard_is_left, .take = shard_tell_left, .context = d};
    snapshots_take_shard(&d->runtime->snapshots, d->capability->name, d->shard, d->capability->shards, &taker);
    if (d->ops->idle != NULL)
        d->ops->idle(d->context);
    drain_done(d->parent, false);
}

bool shard_is_held(struct capability *cap, uint32_t shard)
{
    struct row *row = &cap->rows[shard];
    spin_lock(&row->lock);
    const bool held = row->held;
    spin_unlock(&row->lock);
    return held;
}

void release_tell(struct runtime *rt, const struct drain *d, const struct class *class, mesh_bytes id,
                  const struct remains *own)
{
    const mesh_store_key key = {.capability = class->capability->name, .module = class->module->ops.name, .id = id};
    const bool has_own = own->snapshot.data != NULL;
    struct remains left = *own, other = {.changed = 0};
    left.epoch = own->exact ? own->epoch : d->epoch;
    /* In a shard that has come back, the next process may be about to start from what is saved. */
    struct snapshot_kept *kept =
        has_own || !shard_is_held(d->capability, d->shard) ? snapshots_take(&rt->snapshots, &key, &other) : NULL;
    /* What the process had saved before is older. What has come from another node since it began may be later. */
    const bool both =
        has_own && other.came && rt->store.context == &rt->snapshots && class->module->ops.restore != NULL;
    if (kept != NULL && (!has_own || (both && remains_later(&other, &left)))) {
        const struct remains lost = left;
        left = other;
        other = lost;
    }
    left.awake = own->awake;
    if (left.awake && left.snapshot.data == NULL)
        left.snapshot = term_nil(); /* what a module without `restore` is never given */
    d->ops->snapshot(d->context, &key, &left);
    other.awake = false;
    if (both && other.changed != 0 && !remains_same(&left, &other) && rt->elsewhere.unmet != NULL)
        rt->elsewhere.unmet(rt->elsewhere.context, class, id, &other);
    snapshots_free(&rt->snapshots, kept);
}

static struct drain *shard_drain_of_release(struct runtime *rt, struct capability *cap, uint32_t shard, uint64_t epoch,
                                            const struct release_ops *ops, void *context)
{
    struct drain *d = drain_create();
    d->ops = ops;
    d->context = context;
    d->epoch = epoch;
    d->runtime = rt;
    d->capability = cap;
    d->shard = shard;
    shard_add(d); /* so that its end is not told before all were asked */
    return d;
}

/* Asks one process to end. A busy one is named first; if it is gone by now, that is told. */
static void shard_release_one(struct runtime *rt, struct worker *w, const struct shard_seen *seen, struct drain *all,
                              struct drain *idle)
{
    char id[MESH_ID_MAX];
    struct look look;
    if (!route_look(rt, seen->number, &look, id))
        return;
    const mesh_store_key key = {
        .capability = all->capability->name, .module = look.class->module->ops.name, .id = {id, look.id_len}};
    bool stays = seen->busy || seen->owes;
    struct drain *d = stays ? all : idle;
    if (stays)
        all->ops->busy(all->context, &key);
    const struct signal signal = {
        .kind = MESSAGE_RELEASE, .context = d, .term = {.data = (const uint8_t *)id, .len = key.id.len}};
    shard_add(d);
    if (shard_signal(rt, w, seen->number, &signal) == MESH_OK)
        return;
    if (stays)
        release_tell(rt, all, look.class, key.id, &(struct remains){.changed = 0});
    shard_take_back(d);
}

static bool shard_release_step(struct runtime *rt, struct worker *w, struct sweep_job *at)
{
    struct shard_job *job = (struct shard_job *)at;
    struct shard_seen seen[SHARD_CHUNK];
    uint32_t n = shard_look_on(job, seen);
    for (uint32_t i = 0; i < n; i++)
        shard_release_one(rt, w, &seen[i], job->drain, job->idle);
    if (n == SHARD_CHUNK)
        return false;
    drain_done(job->idle, false);
    return shard_end_job(job);
}

void shard_release(struct runtime *rt, struct capability *cap, uint32_t shard, const struct release_ops *ops,
                   void *context)
{
    uint64_t epoch = shard_stop_starting(rt, &cap->rows[shard]).epoch;
    struct drain *all = shard_drain_of_release(rt, cap, shard, epoch, ops, context);
    struct drain *idle = shard_drain_of_release(rt, cap, shard, epoch, ops, context);
    idle->of_idle = true;
    idle->parent = all;
    shard_add(all);
    const struct shard_job job = {.job.urgent = true, .capability = cap, .shard = shard, .drain = all, .idle = idle};
    shard_start_job(rt, &job, shard_release_step);
    shard_take_back(all); /* the job has a share of its own */
    drain_unref(all);
    drain_unref(idle);
}

bool shard_may_have_other(struct runtime *rt, const mesh_store_key *key, const struct remains *left)
{
    return rt->store.context != &rt->snapshots || snapshots_has_other(&rt->snapshots, key, left);
}

bool shard_has_rival(struct runtime *rt, const mesh_store_key *key, const struct remains *left)
{
    if (rt->store.context != &rt->snapshots || left->changed == 0)
        return false;
    const struct module *module = runtime_module(rt, key->module);
    return module != NULL && module->ops.conflict != NULL && !module->ops.durable &&
           snapshots_has_other(&rt->snapshots, key, left);
}

int shard_adopt(struct runtime *rt, const mesh_store_key *key, const struct remains *left, bool *both)
{
    *both = false;
    if (rt->store.context == &rt->snapshots) {
        const int rc = snapshots_adopt(&rt->snapshots, key, left, both);
        return rc == MESH_EMOVED && !*both ? MESH_OK : rc; /* a copy, or unchanged since init */
    }
    bool old;
    if (left->awake) /* until it has started */
        (void)snapshots_adopt(&rt->snapshots, key, left, &old);
    const struct module *module = runtime_module(rt, key->module);
    if (left->awake && (module == NULL || module->ops.restore == NULL || module->ops.durable))
        return MESH_OK;
    const int rc = kept_adopt(rt, key, left);
    struct class *class;
    if (rc != MESH_OK && runtime_class_here(rt, key->module, key->capability, &class) == MESH_OK)
        stats_note_shared(rt, class->index, COUNT_SAVE_FAILURES);
    return rc;
}

/* The shard is held, and may wait for this very state: the message is allowed to start the process. */
static uint64_t shard_permit(const struct class *class, mesh_bytes id)
{
    struct row *row = &class->capability->rows[phash2_range(id, class->capability->shards)];
    spin_lock(&row->lock);
    uint64_t epoch = row->held ? row->epoch : 0;
    spin_unlock(&row->lock);
    return epoch != 0 ? epoch : 1;
}

int shard_meet(struct runtime *rt, const mesh_store_key *key, const struct remains *left, mesh_bytes peer)
{
    struct served s = {.id = key->id, .conflict = left};
    mesh_buf both;
    int rc = runtime_class_here(rt, key->module, key->capability, &s.class);
    if (rc != MESH_OK)
        return rc;
    mesh_buf_init(&both);
    rc = mesh_build(&both, "{~b, ~t}", peer, left->snapshot);
    if (rc == MESH_OK) {
        s.payload = mesh_buf_term(&both);
        s.permit = shard_permit(s.class, key->id);
        rc = served_send(rt, NULL, &s);
    }
    mesh_buf_fini(&both);
    return rc;
}

void shard_log_meeting(struct runtime *rt, const mesh_store_key *key, mesh_bytes peer, bool theirs)
{
    const mesh_bytes self = mesh_str(rt->name);
    log_limited(&rt->log, &rt->meetings, clock_now_ns(), MESH_LOG_WARN,
                "two nodes have changed a process; the later change stays", log_name("stays", theirs ? peer : self),
                log_name("dropped", theirs ? self : peer), log_name("capability", mesh_str(key->capability)),
                log_name("module", mesh_str(key->module)), log_bytes("id", key->id));
}

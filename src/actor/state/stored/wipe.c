/* Wiping a shard: see wipe.h. Each run of the job lists one page of ids, and the next waits for its deletions. */
#include "actor/state/wipe.h"

#include <stdlib.h>

#include "actor/runtime/actor_module.h"
#include "actor/runtime/modules.h"
#include "actor/runtime/process/discard.h"
#include "actor/runtime/routing/shard.h"
#include "actor/runtime/runtime.h"
#include "actor/state/state.h"
#include "base/placement/phash2.h"
#include "base/term/nil.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/container_of.h"
#include "store/store.h"

enum { WIPE_PAGE_IDS = 1024 };

struct wipe_waiter {
    struct list in;
    struct runtime *runtime;
    struct wipe_request request;
};

struct wipe_pass {
    struct runtime *runtime;
    struct list waiters;
    struct capability *capability;
    const struct module *module; /* the module that is being listed; NULL when the pass is complete */
    struct list page;            /* the deletions of the current page */
    uint32_t listed;             /* the number of ids in that page */
    uint8_t last[MESH_ID_MAX];   /* the module's last id so far, if has_last */
    size_t last_len;
    bool has_last;
    atomic_bool awaits_page; /* the current page's deletions are under way; sequentially consistent */
    uint32_t shards;
    uint64_t epochs[]; /* for each shard, the epoch of its request; 0 if the shard is not wiped */
};

struct wipe_deletion {
    struct arrival arrival; /* must be first */
    struct list in;
    struct runtime *runtime;
    uint8_t id[];
};

/* ---- Memory ---- */

/* Whether a key's process has ended. One that is still busy reports its state when it ends, and the cluster then wipes
 * the shard again. */
static bool wipe_has_ended(void *context, const mesh_store_key *key)
{
    struct capability *cap = ((const struct wipe_waiter *)context)->request.capability;
    return !shard_has_process(cap, phash2_range(key->id, cap->shards), key);
}

static void wipe_discard(void *context, const mesh_store_key *key, const struct saved_state *state)
{
    (void)key;
    if (state->snapshot.data != NULL && !state->deleted)
        discard(((const struct wipe_waiter *)context)->runtime, NULL, DISCARD_STATE, DISCARD_ON_PURPOSE);
}

static void wipe_finish(struct wipe_waiter *w)
{
    w->request.done(&w->request);
    free(w);
}

/* Runs once earlier arrivals are saved, so that none of them brings a snapshot back. */
static void wipe_begin(void *arg)
{
    struct wipe_waiter *w = arg;
    const struct wipe_request *r = &w->request;
    struct state *state = w->runtime->state;
    const struct snapshots_visitor taker = {wipe_has_ended, wipe_discard, w};
    snapshots_take_shard(&state->snapshots, r->capability->name, r->shard, r->shards, &taker);
    unsaved_take_shard(w->runtime, r->capability->name, r->shard, r->shards, &taker);
    if (store_of(&state->store) == NULL) {
        wipe_finish(w);
        return;
    }
    spin_lock(&state->wipes.lock);
    list_append(&state->wipes.waiting, &w->in);
    spin_unlock(&state->wipes.lock);
    background_request(&state->wipes.job, 0);
}

void wipe_shard(struct runtime *rt, const struct wipe_request *request)
{
    struct wipe_waiter *w = must_calloc(1, sizeof *w);
    *w = (struct wipe_waiter){.runtime = rt, .request = *request};
    arrivals_call_after(rt, request->capability->name, wipe_begin, w);
}

/* ---- The store ---- */

/* A deletion that the store fails to save is kept for a retry, and hides the snapshot meanwhile. */
static void wipe_delete(struct arrival *arrival)
{
    struct runtime *rt = ((struct wipe_deletion *)arrival)->runtime;
    if (state_store_adopt(rt, &arrival->key, &arrival->state) == MESH_OK)
        discard(rt, NULL, DISCARD_STATE, DISCARD_ON_PURPOSE);
    else
        state_count_failure(rt, &arrival->key);
}

static void wipe_free_deletion(struct arrival *arrival)
{
    free(arrival);
}

static void wipe_on_id(void *context, const struct store_id *of)
{
    struct wipe_pass *pass = context;
    if (of->id.len > sizeof pass->last) /* no process has such an id */
        return;
    pass->listed++;
    pass->has_last = true;
    pass->last_len = bytes_pack(&(uint8_t *){pass->last}, of->id).len;
    const uint64_t epoch = pass->epochs[phash2_range(of->id, pass->shards)];
    if (epoch == 0)
        return;
    struct wipe_deletion *d = must_calloc(1, sizeof *d + of->id.len);
    d->runtime = pass->runtime;
    d->arrival = (struct arrival){
        .key = {pass->capability->name, pass->module->ops.name, bytes_pack(&(uint8_t *){d->id}, of->id)},
        .state = {.version = {.epoch = epoch, .exact = true}, .snapshot = term_nil(), .deleted = true},
        .save = wipe_delete,
        .done = wipe_free_deletion};
    list_append(&pass->page, &d->in);
}

/* Returns the first module from `module` on whose processes save snapshots, or NULL. */
static const struct module *wipe_find_module(const struct module *module)
{
    while (module != NULL && (module->ops.durable || module->ops.snapshot == NULL))
        module = module->next;
    return module;
}

/* Takes the oldest request, and all others of its capability. Returns NULL if none waits. */
static struct wipe_pass *wipe_begin_pass(struct wipes *p)
{
    struct list taken;
    const struct wipe_request *first = NULL;
    list_init(&taken);
    spin_lock(&p->lock);
    LIST_FOR_EACH_SAFE (struct wipe_waiter, w, &p->waiting, in) {
        first = first != NULL ? first : &w->request;
        if (w->request.capability != first->capability || w->request.shards != first->shards)
            continue;
        list_remove(&w->in);
        list_append(&taken, &w->in);
    }
    spin_unlock(&p->lock);
    if (first == NULL)
        return NULL;
    struct wipe_pass *pass = must_calloc(1, sizeof *pass + first->shards * sizeof *pass->epochs);
    pass->runtime = p->job.runtime;
    pass->capability = first->capability;
    pass->shards = first->shards;
    pass->module = wipe_find_module(modules_newest(pass->runtime));
    list_init(&pass->waiters);
    list_init(&pass->page);
    LIST_FOR_EACH_SAFE (struct wipe_waiter, w, &taken, in) {
        pass->epochs[w->request.shard] = w->request.epoch;
        list_append(&pass->waiters, &w->in);
    }
    return pass;
}

static void wipe_on_page_deleted(void *arg)
{
    struct wipe_pass *pass = arg;
    struct background *job = &pass->runtime->state->wipes.job;
    atomic_store(&pass->awaits_page, false); /* the job may free the pass from here on */
    background_request(job, 0);
}

static int wipe_delete_page(struct wipe_pass *pass, struct store *store)
{
    uint8_t last[sizeof pass->last];
    const struct store_id like = {mesh_str(pass->capability->name), mesh_str(pass->module->ops.name), mesh_str("")};
    const struct store_id after = {like.capability, like.module,
                                   bytes_pack(&(uint8_t *){last}, (mesh_bytes){pass->last, pass->last_len})};
    pass->listed = 0;
    const int rc = store_list_ids(store, &like, pass->has_last ? &after : NULL, WIPE_PAGE_IDS, wipe_on_id, pass);
    if (rc != MESH_OK)
        return rc;
    LIST_FOR_EACH_SAFE (struct wipe_deletion, d, &pass->page, in)
        arrivals_save(pass->runtime, &d->arrival);
    list_init(&pass->page);
    if (pass->listed == 0) {
        pass->module = wipe_find_module(pass->module->next);
        pass->has_last = false;
    }
    atomic_store(&pass->awaits_page, true);
    arrivals_call_after(pass->runtime, pass->capability->name, wipe_on_page_deleted, pass);
    return MESH_OK;
}

static int wipe_run(struct background *job)
{
    struct wipes *p = container_of(job, struct wipes, job);
    struct store *store = store_of(&job->runtime->state->store); /* NULL once the test kit has killed the node */
    struct wipe_pass *pass = p->pass = p->pass != NULL ? p->pass : wipe_begin_pass(p);
    if (pass == NULL || store == NULL || atomic_load(&pass->awaits_page))
        return MESH_OK;
    if (pass->module != NULL)
        return wipe_delete_page(pass, store);
    LIST_FOR_EACH_SAFE (struct wipe_waiter, w, &pass->waiters, in)
        wipe_finish(w);
    free(pass);
    p->pass = NULL;
    background_request(job, 0); /* further requests may be waiting */
    return MESH_OK;
}

void wipes_init(struct wipes *p, struct runtime *rt)
{
    static const struct background_type type = {
        "wipe", wipe_run, {.first_ms = 100, .max_ms = 2000}, .serves_stop = true};
    list_init(&p->waiting);
    background_init(&p->job, rt, &type);
}

void wipes_fini(struct wipes *p)
{
    LIST_FOR_EACH_SAFE (struct wipe_waiter, w, &p->waiting, in)
        free(w);
    if (p->pass == NULL)
        return;
    LIST_FOR_EACH_SAFE (struct wipe_waiter, w, &p->pass->waiters, in)
        free(w);
    LIST_FOR_EACH_SAFE (struct wipe_deletion, d, &p->pass->page, in)
        free(d);
    free(p->pass);
}

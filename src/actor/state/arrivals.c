/* Saving the snapshots of other nodes in the background: see arrivals.h.
 *
 * A process may have only one save in flight, so its id selects a strand, whose task saves its snapshots in order. */
#include "actor/state/arrivals.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/process/process.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/task.h"
#include "actor/runtime/scheduler/worker.h"
#include "actor/state/state.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/container_of.h"
#include "base/util/siphash.h"

enum { ARRIVALS_STRANDS = 512 }; /* the number of save queues; capped at a quarter of max_suspended */

/* A queue of arrivals. A task saves them, and runs exactly as long as the queue is not empty. */
struct arrivals_strand {
    struct runtime *runtime;
    struct arrival *first, *last;
};

struct arrivals_capability {
    struct list link;
    uint64_t count; /* the number of pending arrivals; never 0 */
    char name[];
};

struct arrivals_barrier {
    struct list link;
    void (*fn)(void *arg);
    void *arg;
};

void arrivals_init(struct arrivals *s)
{
    *s = (struct arrivals){0};
    pthread_mutex_init(&s->lock, NULL);
    list_init(&s->pending);
    list_init(&s->capabilities);
}

void arrivals_fini(struct arrivals *s)
{
    assert(list_is_empty(&s->pending) && list_is_empty(&s->capabilities));
    free(s->strands);
    pthread_mutex_destroy(&s->lock);
}

/* ---- Bookkeeping. These functions need the lock ---- */

static struct arrivals_strand *arrivals_strand_of(struct runtime *rt, const mesh_store_key *key)
{
    struct arrivals *s = &rt->state->arrivals;
    if (s->strands == NULL) {
        const uint32_t allowed = rt->options.max_suspended / 4 + 1;
        s->strand_count = allowed < ARRIVALS_STRANDS ? allowed : ARRIVALS_STRANDS;
        s->strands = must_calloc(s->strand_count, sizeof *s->strands);
        for (uint32_t i = 0; i < s->strand_count; i++)
            s->strands[i].runtime = rt;
    }
    assert(s->strand_count > 0);
    return &s->strands[siphash13(rt->key, key->id.data, key->id.len) % s->strand_count];
}

/* Returns the latest arrival of a process, or NULL. */
static struct arrival *arrivals_find(struct runtime *rt, const mesh_store_key *key)
{
    struct arrival *latest = NULL;
    for (struct arrival *a = arrivals_strand_of(rt, key)->first; a != NULL; a = a->next)
        if (bytes_equal(a->key.id, key->id) && strcmp(a->key.module, key->module) == 0 &&
            strcmp(a->key.capability, key->capability) == 0)
            latest = a;
    return latest;
}

static struct arrivals_capability *arrivals_find_capability(const struct arrivals *s, const char *name)
{
    LIST_FOR_EACH (struct arrivals_capability, capability, &s->capabilities, link)
        if (strcmp(capability->name, name) == 0)
            return capability;
    return NULL;
}

static void arrivals_add(struct arrivals *s, struct arrival *a)
{
    a->capability = arrivals_find_capability(s, a->key.capability);
    if (a->capability == NULL) {
        const size_t bytes = strlen(a->key.capability) + 1;
        a->capability = must_calloc(1, sizeof *a->capability + bytes);
        memcpy(a->capability->name, a->key.capability, bytes);
        list_append(&s->capabilities, &a->capability->link);
    }
    a->capability->count++;
    a->starting = NULL;
    list_init(&a->barriers);
    list_append(&s->pending, &a->pending);
    atomic_fetch_add_explicit(&s->count, 1, memory_order_relaxed);
}

/* Removes an arrival that has been saved. Its callbacks move to the previous arrival, or else to `passed`. */
static void arrivals_remove(struct arrivals *s, struct arrival *a, struct list *passed)
{
    struct list *previous = a->pending.prev;
    assert(a->capability->count > 0);
    list_prepend_all(previous != &s->pending ? &container_of(previous, struct arrival, pending)->barriers : passed,
                     &a->barriers);
    list_unlink(&a->pending);
    if (--a->capability->count == 0) {
        list_unlink(&a->capability->link);
        free(a->capability);
    }
    atomic_fetch_sub_explicit(&s->count, 1, memory_order_release); /* pairs with arrivals_are_pending */
}

/* ---- Saving ---- */

/* Runs and frees the callbacks of arrivals_call_after, oldest first. The list has the newest first. */
static void arrivals_pass(struct list *barriers)
{
    for (struct list *link = barriers->prev, *previous; link != barriers; link = previous) {
        struct arrivals_barrier *barrier = container_of(link, struct arrivals_barrier, link);
        previous = link->prev;
        barrier->fn(barrier->arg);
        free(barrier);
    }
}

/* Saves the strand's first arrival, and returns the next. */
static struct arrival *arrivals_complete(struct arrivals_strand *strand, struct arrival *a)
{
    struct arrivals *s = &strand->runtime->state->arrivals;
    a->save(a);
    struct list passed;
    list_init(&passed);
    pthread_mutex_lock(&s->lock);
    assert(strand->first == a && (a->next != NULL || strand->last == a));
    struct arrival *next = strand->first = a->next;
    arrivals_remove(s, a, &passed);
    pthread_mutex_unlock(&s->lock);
    if (a->starting != NULL)
        worker_queue(strand->runtime, NULL, (struct work){.actor = a->starting});
    a->done(a);
    arrivals_pass(&passed);
    return next;
}

static int arrivals_run_strand(mesh_node *node, void *arg)
{
    struct arrivals_strand *strand = arg;
    (void)node;
    for (struct arrival *a = strand->first; a != NULL;) /* only this task changes `first` of a non-empty strand */
        a = arrivals_complete(strand, a);
    return MESH_OK;
}

void arrivals_save(struct runtime *rt, struct arrival *arrival)
{
    struct arrivals *s = &rt->state->arrivals;
    if (!state_store_beacon(rt, &arrival->key, &arrival->state)) {
        arrival->done(arrival);
        return;
    }
    pthread_mutex_lock(&s->lock);
    struct arrivals_strand *strand = arrivals_strand_of(rt, &arrival->key);
    const bool starts = strand->first == NULL;
    arrivals_add(s, arrival);
    arrival->next = NULL;
    assert(strand->first == NULL || strand->last->next == NULL);
    *(strand->first != NULL ? &strand->last->next : &strand->first) = arrival;
    strand->last = arrival;
    pthread_mutex_unlock(&s->lock);
    if (starts)
        task_start(rt, arrivals_run_strand, strand);
}

/* ---- Waiting ---- */

void arrivals_call_after(struct runtime *rt, const char *capability, void (*fn)(void *arg), void *arg)
{
    struct arrivals *s = &rt->state->arrivals;
    pthread_mutex_lock(&s->lock);
    const bool waits =
        capability != NULL ? arrivals_find_capability(s, capability) != NULL : !list_is_empty(&s->pending);
    if (waits) {
        struct arrivals_barrier *barrier = must_calloc(1, sizeof *barrier);
        *barrier = (struct arrivals_barrier){.fn = fn, .arg = arg};
        struct list *barriers = &container_of(s->pending.prev, struct arrival, pending)->barriers;
        list_append(barriers->next, &barrier->link); /* inserts the barrier at the front of the list */
    }
    pthread_mutex_unlock(&s->lock);
    if (!waits)
        fn(arg);
}

bool arrivals_has(struct runtime *rt, const mesh_store_key *key)
{
    struct arrivals *s = &rt->state->arrivals;
    if (!arrivals_are_pending(s))
        return false;
    pthread_mutex_lock(&s->lock);
    const bool has = arrivals_find(rt, key) != NULL;
    pthread_mutex_unlock(&s->lock);
    return has;
}

bool arrivals_has_module(struct runtime *rt, const char *capability, const char *module)
{
    struct arrivals *s = &rt->state->arrivals;
    bool has = false;
    pthread_mutex_lock(&s->lock);
    LIST_FOR_EACH (const struct arrival, a, &s->pending, pending)
        has = has || (strcmp(a->key.module, module) == 0 && strcmp(a->key.capability, capability) == 0);
    pthread_mutex_unlock(&s->lock);
    return has;
}

bool arrivals_defer_start(struct coroutine *c, struct actor *a, struct message *m, enum fate *fate)
{
    struct runtime *rt = c->self.runtime;
    struct arrivals *s = &rt->state->arrivals;
    const mesh_store_key key = state_key_of(a);
    if (!arrivals_has(rt, &key))
        return false;
    process_put_back(c, a, m);
    pthread_mutex_lock(&s->lock);
    struct arrival *latest = arrivals_find(rt, &key);
    *fate = latest == NULL ? ACTOR_KEPT : ACTOR_GONE; /* the arrival may have been saved meanwhile */
    if (latest != NULL) {
        assert(latest->starting == NULL);
        latest->starting = a;
    }
    pthread_mutex_unlock(&s->lock);
    return true;
}

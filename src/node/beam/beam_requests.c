/* Ordering of requests to actors on Elixir Mesh nodes: each is sent directly, sent to the shard's owner, or queued.
 * beam_decide chooses under the actor's lock, and beam_execute acts without it.
 *
 * A request is both in its actor's list and in the peer's pending-call table. The thread that removes it from the table
 * owns it, and a timeout can do so at any moment. Through the list, only its number may be read, under the lock:
 * beam_detach unlinks it before it is freed. The sender must not touch a request after inserting it into the table, so
 * the decision carries the fields that are needed later. */

#include <assert.h>

#include "base/placement/phash2.h"
#include "base/placement/ring.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "node/beam/beam_state.h"
#include "node/core/calls/relay.h"
#include "node/core/calls/requests.h"
#include "node/core/links.h"
#include "node/core/membership.h"

/* Unlinks a list's first request, and returns its number in the table. Requires the lock. */
static uint64_t beam_pop(const struct list *list)
{
    struct request *q = container_of(list->next, struct request, of_actor);
    list_remove(&q->of_actor);
    return q->number;
}

void beam_take_all(const struct beam_actor *a, const struct list *from, struct list *out)
{
    while (!list_is_empty(from)) {
        struct request *q = pending_take(link_pending(a->link), beam_pop(from));
        if (q != NULL)
            list_append(out, &q->item.in);
    }
}

/* Whether an actor's next request must wait for an answer, the end of a back-off, or room in the window of casts.
 * Requires the lock. */
static bool beam_is_blocked(const struct beam_actor *a)
{
    return a->at_owner != NULL || a->checking || a->pausing || a->throttled;
}

/* Whether the first queued request may be sent. Requires the lock. */
static bool beam_may_advance(const struct beam_actor *a)
{
    return !a->sending && !beam_is_blocked(a) && !list_is_empty(&a->waiting);
}

/* Acquire: pairs with the release in beam_uncount_cast, so a cast that is not counted is in the link's backlog. */
uint32_t beam_count_casts(const struct membership *m)
{
    return atomic_load_explicit(&m->beams->casts, memory_order_acquire);
}

static void beam_uncount_cast(struct beams *b)
{
    if (atomic_fetch_sub_explicit(&b->casts, 1, memory_order_release) > 1)
        return;
    pthread_mutex_lock(&b->m->lock);
    pthread_cond_broadcast(&b->m->changed);
    pthread_mutex_unlock(&b->m->lock);
}

void beam_detach(struct request *q)
{
    struct beam_actor *a = q->actor;
    if (a == NULL)
        return;
    const bool in_window = q->cast && q->stage == BEAM_STAGE_OWNER;
    if (q->cast && q->stage != BEAM_STAGE_NONE) {
        /* A new deadline, in case the cast is rerouted. */
        q->deadline_ns = clock_now_ns() + (uint64_t)CAST_WAIT_MS * 1000000;
        beam_uncount_cast(a->beams);
    }
    beam_lock(a);
    list_remove(&q->of_actor);
    if (a->at_owner == q)
        a->at_owner = NULL;
    q->actor = NULL;
    q->stage = BEAM_STAGE_NONE;
    const bool more = beam_may_advance(a);
    beam_unlock_changed(a);
    if (more)
        beam_advance(a, NULL);
    if (in_window)
        beam_window_leave(a->beams, a->window);
    beam_drop(a);
}

bool beam_is_unsent(const struct request *q)
{
    return q->stage == BEAM_STAGE_QUEUED;
}

/* ---- flow control for casts that go through the shard owners; any thread ----
 *
 * The sender of a cast does not wait, so a burst to many ids would have the peer start all their actors at once. Its
 * owners would then exceed their 5 s, for everybody's calls too. So a peer gets a window of unconfirmed casts, and
 * further actors are throttled: they wait in a queue, and are admitted as casts are confirmed. */

/* Counts a cast that is about to go to the owner, or else throttles its actor and returns false. A cast that has waited
 * always enters. Requires the actor's lock. */
static bool beam_window_enter(struct beam_actor *a, bool has_waited)
{
    struct beam_window *window = a->window;
    assert(!a->throttled);
    spin_lock(&a->beams->lock);
    a->throttled = !has_waited && (window->casts >= BEAM_WINDOW_CASTS || !list_is_empty(&window->throttled));
    if (a->throttled)
        list_append(&window->throttled, &beam_hold(a)->in_window);
    else
        window->casts++;
    spin_unlock(&a->beams->lock);
    return !a->throttled;
}

/* Moves a throttled actor to the front, because a caller waits for it. Requires the actor's lock. */
static void beam_window_prefer(struct beam_actor *a)
{
    spin_lock(&a->beams->lock);
    if (a->in_window.next != NULL) { /* otherwise the actor is already being admitted */
        list_remove(&a->in_window);
        list_append(a->window->throttled.next, &a->in_window);
    }
    spin_unlock(&a->beams->lock);
}

/* Dequeues the next throttled actor if the window has room, and returns it with the queue's reference. Otherwise clears
 * window->admitting and returns NULL. */
static struct beam_actor *beam_window_next(struct beams *b, struct beam_window *window)
{
    struct beam_actor *a = NULL;
    spin_lock(&b->lock);
    window->admitting = window->casts < BEAM_WINDOW_CASTS && !list_is_empty(&window->throttled);
    if (window->admitting) {
        a = container_of(window->throttled.next, struct beam_actor, in_window);
        list_remove(&a->in_window);
    }
    spin_unlock(&b->lock);
    return a;
}

/* A cast that fails here re-enters this function. That call sees window->admitting and returns. */
void beam_window_leave(struct beams *b, struct beam_window *window)
{
    spin_lock(&b->lock);
    assert(window->casts > 0);
    window->casts--;
    const bool admits = !window->admitting;
    window->admitting = true;
    spin_unlock(&b->lock);
    for (struct beam_actor *a; admits && (a = beam_window_next(b, window)) != NULL; beam_drop(a)) {
        beam_lock(a);
        a->throttled = false;
        beam_unlock(a);
        beam_advance_or_reroute(a);
    }
}

/* ---- deciding; with the lock ---- */

struct beam_decision {
    enum beam_stage stage;
    int error; /* MESH_EMOVED if the link is down, or MESH_EBUSY */
    bool cast;
    struct send_options opts;
    struct block *pid; /* for BEAM_STAGE_DIRECT: the actor's encoded pid; holds a reference */
    uint64_t due_ns;   /* the time to pass to runner_wake_at */
};

/* Chooses whether a request is queued, sent to the owner or sent directly. `first` means that the request was at the
 * head of the queue, and that the calling thread is in beam_advance. */
static enum beam_stage beam_choose_stage(const struct beam_actor *a, bool first)
{
    bool turn = first || (list_is_empty(&a->waiting) && !a->sending);
    if (!turn || beam_is_blocked(a))
        return BEAM_STAGE_QUEUED;
    return a->known ? BEAM_STAGE_DIRECT : BEAM_STAGE_OWNER;
}

/* Counts a cast that does not go directly, and sets its deadline. Changes its stage if the window is full. */
static void beam_accept_cast(struct beam_actor *a, struct request *q, bool has_waited, struct beam_decision *d)
{
    if (d->stage == BEAM_STAGE_OWNER && !beam_window_enter(a, has_waited))
        d->stage = BEAM_STAGE_QUEUED;
    if (!has_waited)
        atomic_fetch_add_explicit(&a->beams->casts, 1, memory_order_relaxed);
    if (a->throttled) /* the wait is bounded by the deadlines of the casts in the window */
        q->deadline_ns = 0;
    else if (!has_waited || q->deadline_ns == 0)
        q->deadline_ns = clock_now_ns() + (uint64_t)BEAM_CAST_WAIT_MS * 1000000;
}

/* Inserts a request into its stage's list and the pending-call table. Skips the table for a request to the owner, which
 * must be encoded first, and for a direct cast, which has no reply. Returns the error of the decision. */
static int beam_insert(struct beam_actor *a, struct request *q, const struct reservation *res, struct beam_decision *d)
{
    if (d->stage == BEAM_STAGE_DIRECT && q->cast)
        return MESH_OK;
    if (d->stage != BEAM_STAGE_DIRECT && d->opts.rank != SEND_FORCED && relay_check_room(a->link, q) != MESH_OK) {
        pending_cancel(res);
        return MESH_EBUSY;
    }
    const bool has_waited = q->stage != BEAM_STAGE_NONE;
    if (q->cast)
        beam_accept_cast(a, q, has_waited, d);
    else if (a->throttled)
        beam_window_prefer(a);
    q->stage = (uint8_t)d->stage;
    if (d->stage == BEAM_STAGE_OWNER) {
        a->at_owner = q;
        return MESH_OK;
    }
    if (d->stage == BEAM_STAGE_DIRECT)
        list_append(&a->direct, &q->of_actor);
    else
        list_append(has_waited ? a->waiting.next : &a->waiting, &q->of_actor);
    if (pending_insert(res, q, &d->due_ns))
        return MESH_OK;
    list_remove(&q->of_actor);
    return MESH_EMOVED;
}

/* Decides how a request is sent, and sets *d. Takes a reference to `a`, which beam_execute drops. */
static void beam_decide(struct beam_actor *a, struct worker *w, struct request *q, const struct reservation *res,
                        bool first, struct beam_decision *d)
{
    const enum beam_stage stage = beam_choose_stage(a, first);
    *d = (struct beam_decision){.stage = stage, .cast = q->cast, .due_ns = UINT64_MAX};
    d->opts = (struct send_options){a->order, .rank = (uint8_t)(first ? SEND_FORCED : relay_rank(q))};
    if (!q->cast && q->message != NULL && !first)
        d->opts.batch = relay_batch_worker(q->message, w);
    q->callee = stage == BEAM_STAGE_DIRECT ? a->number : 0;
    beam_hold(a);
    d->error = beam_insert(a, q, res, d);
    if (d->error == MESH_OK && stage == BEAM_STAGE_DIRECT)
        d->pid = block_hold(a->monitor.pid);
}

/* ---- executing; without the lock ---- */

/* Takes a request back from the table if sending failed with rc. On MESH_OK the caller does not own the request: it was
 * sent, or another thread took it. */
static int beam_take_back(const struct reservation *res, int rc)
{
    if (rc == MESH_OK || pending_take(res->calls, res->number) == NULL)
        return MESH_OK;
    return rc == MESH_ENOPROCESS ? MESH_EMOVED : rc;
}

static int beam_send_via_owner(struct beam_actor *a, struct request *q, const struct reservation *res, uint8_t rank)
{
    uint64_t due_ns = UINT64_MAX;
    LOCAL_BUF(arguments);
    int rc = beam_write_owner(a->beams, q, res->number, &arguments);
    if (rc != MESH_OK)
        pending_cancel(res);
    else if (!pending_insert(res, q, &due_ns))
        rc = MESH_EMOVED;
    else /* q may end at any moment from here on */
        rc = beam_take_back(res, beam_send_owner(a, res->number, mesh_buf_term(&arguments), rank));
    runner_wake_at(a->beams->m, due_ns);
    return rc;
}

static int beam_send_to_actor(struct beam_actor *a, struct worker *w, struct request *q, const struct reservation *res,
                              const struct beam_decision *d, mesh_term message)
{
    int rc = beam_send_direct(a, (mesh_term){d->pid->bytes, d->pid->len, MESH_TERM_SOUND}, message, d->opts);
    block_release(d->pid);
    if (!d->cast)
        return beam_take_back(res, rc);
    pending_cancel(res);
    if (rc != MESH_OK)
        return rc == MESH_ENOPROCESS ? MESH_EMOVED : rc;
    request_finish_cast(a->beams->m, w, q);
    return MESH_OK;
}

/* Executes a decision. `message` is from beam_write_direct. MESH_OK takes ownership of q; after an error, q is detached
 * from the actor. */
static int beam_execute(struct beam_actor *a, struct worker *w, struct request *q, const struct reservation *res,
                        const struct beam_decision *d, mesh_term message)
{
    int rc = d->error;
    runner_wake_at(a->beams->m, d->due_ns);
    if (rc == MESH_OK && d->stage == BEAM_STAGE_DIRECT)
        rc = beam_send_to_actor(a, w, q, res, d, message);
    else if (rc == MESH_OK && d->stage == BEAM_STAGE_OWNER)
        rc = beam_send_via_owner(a, q, res, d->opts.rank);
    if (rc != MESH_OK)
        beam_detach(q);
    beam_drop(a);
    return rc;
}

/* ---- new requests ---- */

/* Finds a request's actor and decides how to send it. Returns NULL if out of memory. */
static struct beam_actor *beam_submit(struct beams *b, struct worker *w, struct request *q,
                                      const struct reservation *res, struct beam_decision *d)
{
    const struct beam_key key = beam_key_of(b, q, res->link);
    struct id_table_stripe *stripe = id_table_stripe_of(&b->actors, key.hash);
    id_table_lock(stripe);
    struct beam_actor *a = beam_find(b, &key, relay_order(q->hash));
    if (a == NULL) {
        id_table_unlock(stripe);
        return NULL;
    }
    if (!atomic_load_explicit(&a->used, memory_order_relaxed))
        atomic_store_explicit(&a->used, true, memory_order_relaxed);
    q->actor = a;
    beam_decide(a, w, q, res, false, d);
    beam_unlock_changed(a);
    return a;
}

int beam_send(struct membership *m, struct worker *w, struct request *q, const struct reservation *res)
{
    struct beam_decision d;
    LOCAL_BUF(message);
    /* Most requests go directly. Encode now, outside the lock and while q cannot end. */
    int rc = beam_write_direct(m->beams, q, res->number, &message);
    struct beam_actor *a = rc == MESH_OK ? beam_submit(m->beams, w, q, res, &d) : NULL;
    if (a != NULL)
        return beam_execute(a, w, q, res, &d, mesh_buf_term(&message));
    pending_cancel(res);
    return rc == MESH_OK ? MESH_ENOMEM : rc;
}

/* ---- queued requests ---- */

/* Like beam_send, for a request from beam_next_waiting. */
static int beam_send_first(struct beam_actor *a, struct worker *w, struct request *q, const struct reservation *res)
{
    struct beam_decision d;
    LOCAL_BUF(message);
    const int rc = beam_write_direct(a->beams, q, res->number, &message);
    if (rc != MESH_OK) {
        pending_cancel(res);
        return rc;
    }
    beam_lock(a);
    beam_decide(a, w, q, res, true, &d);
    beam_unlock(a);
    return beam_execute(a, w, q, res, &d, mesh_buf_term(&message));
}

/* Dequeues the next request if it may be sent, or returns NULL. Other threads then send nothing to this actor until the
 * caller calls again with `sent`. *res: as in pending_reclaim. */
static struct request *beam_next_waiting(struct beam_actor *a, bool sent, struct reservation *res)
{
    struct request *q = NULL;
    beam_lock(a);
    a->sending &= !sent;
    while (q == NULL && beam_may_advance(a))
        q = pending_reclaim(link_pending(a->link), beam_pop(&a->waiting), res);
    a->sending |= q != NULL;
    beam_unlock_changed(a);
    return q;
}

void beam_reroute_or_end(struct membership *m, struct worker *w, struct request *q, int rc)
{
    if (rc == MESH_EMOVED) {
        beam_detach(q);
        q->tries = 0; /* time has passed, or the route has changed */
        rc = request_reroute(m, q) ? MESH_OK : MESH_ESTOPPING;
    }
    if (rc != MESH_OK)
        request_end(m, w, q, rc);
}

/* Ending a request here re-enters this function through beam_detach. That call sees a->sending and returns. */
void beam_advance(struct beam_actor *a, struct worker *w)
{
    struct reservation res;
    for (struct request *q = beam_next_waiting(a, false, &res); q != NULL; q = beam_next_waiting(a, true, &res)) {
        const int rc = beam_send_first(a, w, q, &res);
        pending_release(&res);
        beam_reroute_or_end(a->beams->m, w, q, rc);
    }
}

static bool beam_has_moved(const struct beam_actor *a)
{
    struct membership *m = a->beams->m;
    pthread_mutex_lock(&m->lock);
    const struct ring *ring = cluster_ring(m->cluster, a->capability);
    const bool stays =
        ring != NULL && bytes_equal_text(ring_name(ring, ring_owner(ring, phash2_binary(a->id) % ring_shards(ring))),
                                         a->link->self.node);
    pthread_mutex_unlock(&m->lock);
    return !stays;
}

/* The requests stay in this queue unless the shard has moved, because new requests could overtake one that is rerouted
 * to the same peer. */
void beam_advance_or_reroute(struct beam_actor *a)
{
    struct list moved;
    list_init(&moved);
    beam_lock(a);
    const bool any = !list_is_empty(&a->waiting);
    beam_unlock(a);
    if (any && beam_has_moved(a)) {
        beam_lock(a);
        beam_take_all(a, &a->waiting, &moved);
        beam_unlock(a);
    }
    LIST_FOR_EACH_SAFE (struct request, q, &moved, item.in) {
        list_remove(&q->item.in);
        beam_reroute_or_end(a->beams->m, NULL, q, MESH_EMOVED);
    }
    beam_advance(a, NULL);
}

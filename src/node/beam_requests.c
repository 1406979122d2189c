/* Ordering of requests to actors on Elixir Mesh nodes: each is sent directly, sent to the shard's owner, or queued.
 * beam_decide chooses under the actor's lock, and beam_execute acts without it.
 *
 * A request is both in its actor's list and in the peer's pending-call table. The thread that removes it from the table
 * owns it, and a timeout can do so at any moment. Through the list, only its number may be read, under the lock:
 * beam_detach unlinks it before it is freed. The sender must not touch a request after inserting it into the table, so
 * the decision carries the fields that are needed later. */
#include <stdlib.h>

#include "base/container_of.h"
#include "node/beam_state.h"
#include "node/links.h"
#include "node/membership.h"
#include "node/relay.h"
#include "node/requests.h"
#include "runtime/runtime.h"

/* Takes a list's first request. Returns NULL if another thread took it from the table first. Requires the lock. */
static struct request *beam_take_first(const struct beam_actor *a, const struct list *list)
{
    struct request *q = container_of(list->next, struct request, of_actor);
    const uint64_t number = q->number;
    list_remove(&q->of_actor);
    return lane_take(link_lane(a->link), number);
}

static void beam_take_all(const struct beam_actor *a, const struct list *from, struct list *out)
{
    while (!list_is_empty(from)) {
        struct request *q = beam_take_first(a, from);
        if (q != NULL)
            list_append(out, &q->item.in);
    }
}

void beam_take_waiting(struct beam_actor *a, struct list *out)
{
    beam_take_all(a, &a->waiting, out);
}

void beam_take_direct(struct beam_actor *a, struct list *out)
{
    beam_take_all(a, &a->direct, out);
}

void beam_route_again(struct membership *m, struct list *requests)
{
    while (!list_is_empty(requests)) {
        struct request *q = (struct request *)requests->next;
        list_remove(&q->item.in);
        beam_leave(q);
        q->tries = 0; /* time has passed, or the route has changed */
        if (!request_again(m, q))
            request_end(m, NULL, q, MESH_ESTOPPING);
    }
}

/* Whether the first queued request may be sent. Requires the lock. */
static bool beam_may_advance(const struct beam_actor *a)
{
    return a->listed && !a->sending && !a->pausing && !list_is_empty(&a->waiting) &&
           (a->known || (a->asking == NULL && !a->checking));
}

void beam_leave(struct request *q)
{
    struct beam_actor *a = q->actor;
    if (a == NULL)
        return;
    beam_lock(a);
    list_remove(&q->of_actor);
    if (a->asking == q)
        a->asking = NULL;
    q->actor = NULL;
    q->part = BEAM_PART_NONE;
    const bool more = beam_may_advance(a);
    const struct beam_monitor over = beam_tidy(a);
    beam_unlock(a);
    beam_end_monitor(a, over);
    if (more)
        beam_advance(a, NULL);
    beam_drop(a);
}

bool beam_is_unsent(const struct request *q)
{
    return q->part == BEAM_PART_WAITS;
}

/* ---- deciding; with the lock ---- */

struct beam_decision {
    enum beam_part part;
    int error; /* MESH_EMOVED if the link is down */
    bool cast;
    struct worker *waits; /* for struct send_options */
    struct block *pid;    /* BEAM_STAGE_DIRECT: holds a reference */
    uint64_t due_ns;      /* for runner_schedule */
};

/* first: the request was at the head of the queue, and the calling thread is in beam_advance. */
static enum beam_part beam_choose_part(const struct beam_actor *a, bool first)
{
    bool turn = first || (list_is_empty(&a->waiting) && !a->sending);
    if (turn && a->known)
        return BEAM_PART_DIRECT;
    if (turn && a->asking == NULL && !a->pausing && !a->checking)
        return BEAM_PART_ASKS;
    return BEAM_PART_WAITS;
}

/* Inserts a request into its stage's list and the pending-call table. Skips the table for a request to the owner, which
 * must be encoded first, and for a direct cast, which has no reply. Returns false if the link is down. */
static bool beam_keep(struct beam_actor *a, struct request *q, const struct lane_pass *pass, uint64_t *due_ns)
{
    if (q->part == BEAM_PART_ASKS) {
        a->asking = q;
        return true;
    }
    if (q->part == BEAM_PART_DIRECT && q->cast)
        return true;
    list_append(q->part == BEAM_PART_DIRECT ? &a->direct : &a->waiting, &q->of_actor);
    bool kept = lane_keep(pass, q, due_ns);
    if (!kept)
        list_remove(&q->of_actor);
    return kept;
}

/* Takes a reference to `a`, which beam_execute drops. */
static void beam_decide(struct beam_actor *a, struct worker *w, struct request *q, const struct lane_pass *pass,
                        bool first, struct beam_decision *d)
{
    const enum beam_part part = beam_choose_part(a, first);
    *d = (struct beam_decision){.part = part, .cast = q->cast, .due_ns = UINT64_MAX};
    if (!q->cast && q->message != NULL)
        d->waits = relay_waits(q->message, w);
    q->part = (uint8_t)part;
    q->callee = part == BEAM_PART_DIRECT ? a->number : 0;
    beam_hold(a);
    if (!beam_keep(a, q, pass, &d->due_ns))
        d->error = MESH_EMOVED;
    else if (part == BEAM_PART_DIRECT)
        d->pid = block_hold(a->monitor.pid);
}

/* ---- executing; without the lock ---- */

/* Takes a request back from the table if sending failed with rc. On MESH_OK the caller does not own the request: it was
 * sent, or another thread took it. */
static int beam_take_back(const struct lane_pass *pass, int rc)
{
    if (rc == MESH_OK || lane_take(pass->lane, pass->number) == NULL)
        return MESH_OK;
    return rc == MESH_ENOPROCESS ? MESH_EMOVED : rc;
}

static int beam_ask_owner(struct beam_actor *a, struct request *q, const struct lane_pass *pass)
{
    uint64_t due_ns = UINT64_MAX;
    mesh_buf arguments;
    mesh_buf_init(&arguments);
    int rc = beam_write_owner(a->beams, q, pass->number, &arguments);
    if (rc != MESH_OK)
        lane_leave(pass);
    else if (!lane_keep(pass, q, &due_ns))
        rc = MESH_EMOVED;
    else /* q may end at any moment from here on */
        rc = beam_take_back(pass, beam_send_owner(a, pass->number, mesh_buf_term(&arguments)));
    runner_remind(a->beams->m, due_ns);
    mesh_buf_fini(&arguments);
    return rc;
}

static int beam_ask_process(struct beam_actor *a, struct worker *w, struct request *q, const struct lane_pass *pass,
                            const struct beam_decision *d, mesh_term message)
{
    int rc = beam_send_direct(a, d->waits, (mesh_term){d->pid->bytes, d->pid->len, MESH_TERM_SOUND}, message);
    block_release(d->pid);
    if (!d->cast)
        return beam_take_back(pass, rc);
    lane_leave(pass);
    if (rc != MESH_OK)
        return rc == MESH_ENOPROCESS ? MESH_EMOVED : rc;
    if (q->message != NULL)
        message_unref(a->beams->m->runtime, w, q->message);
    request_free(q);
    return MESH_OK;
}

/* message is from beam_write_direct. MESH_OK takes ownership of q; after an error, q is detached from the actor. */
static int beam_carry_out(struct beam_actor *a, struct worker *w, struct request *q, const struct lane_pass *pass,
                          const struct beam_decision *d, mesh_term message)
{
    int rc = d->error;
    runner_remind(a->beams->m, d->due_ns);
    if (rc == MESH_OK && d->part == BEAM_PART_DIRECT)
        rc = beam_ask_process(a, w, q, pass, d, message);
    else if (rc == MESH_OK && d->part == BEAM_PART_ASKS)
        rc = beam_ask_owner(a, q, pass);
    if (rc != MESH_OK)
        beam_leave(q);
    beam_drop(a);
    return rc;
}

/* ---- new requests ---- */

/* Finds a request's actor and decides how to send it. Returns NULL if out of memory. */
static struct beam_actor *beam_enter(struct beams *b, struct worker *w, struct request *q, const struct lane_pass *pass,
                                     struct beam_decision *d)
{
    const struct beam_key key = beam_key_of(b, q, pass->link);
    struct table_stripe *stripe = table_stripe_of(&b->actors, key.hash);
    struct beam_monitor over = {0};
    table_lock(stripe);
    struct beam_actor *a = beam_find(b, &key, relay_order(q->hash));
    if (a != NULL) {
        if (!atomic_load_explicit(&a->used, memory_order_relaxed))
            atomic_store_explicit(&a->used, true, memory_order_relaxed);
        q->actor = a;
        beam_decide(a, w, q, pass, false, d);
        over = beam_tidy(a);
    }
    table_unlock(stripe);
    if (a != NULL)
        beam_end_monitor(a, over);
    return a;
}

int beam_send(struct membership *m, struct worker *w, struct request *q, const struct lane_pass *pass)
{
    struct beam_decision d;
    mesh_buf message;
    mesh_buf_init(&message);
    /* Most requests go directly. Encode now, outside the lock and while q cannot end. */
    int rc = beam_write_direct(m->beams, q, pass->number, &message);
    struct beam_actor *a = rc == MESH_OK ? beam_enter(m->beams, w, q, pass, &d) : NULL;
    if (a != NULL) {
        rc = beam_carry_out(a, w, q, pass, &d, mesh_buf_term(&message));
    } else {
        lane_leave(pass);
        rc = rc == MESH_OK ? MESH_ENOMEM : rc;
    }
    mesh_buf_fini(&message);
    return rc;
}

/* ---- queued requests ---- */

/* Decides how to send a dequeued request. Returns false if its actor was evicted. */
static bool beam_enter_first(struct beam_actor *a, struct worker *w, struct request *q, const struct lane_pass *pass,
                             struct beam_decision *d)
{
    beam_lock(a);
    const bool listed = a->listed;
    if (listed)
        beam_decide(a, w, q, pass, true, d);
    const struct beam_monitor over = beam_tidy(a);
    beam_unlock(a);
    beam_end_monitor(a, over);
    return listed;
}

/* Like beam_send, for a request from beam_next_waiting. */
static int beam_send_first(struct beam_actor *a, struct worker *w, struct request *q)
{
    struct lane_pass pass;
    struct beam_decision d;
    mesh_buf message;
    int rc = lane_enter(link_lane(a->link), NULL, true, LANE_CALLS_MAX, &pass);
    if (rc != MESH_OK)
        return rc;
    mesh_buf_init(&message);
    rc = pass.link == a->link ? beam_write_direct(a->beams, q, pass.number, &message) : MESH_EMOVED;
    if (rc == MESH_OK && !beam_enter_first(a, w, q, &pass, &d))
        rc = MESH_EMOVED;
    if (rc == MESH_OK)
        rc = beam_carry_out(a, w, q, &pass, &d, mesh_buf_term(&message));
    else
        lane_leave(&pass);
    mesh_buf_fini(&message);
    lane_done(&pass);
    return rc;
}

/* Dequeues the next request if it may be sent, or returns NULL. Other threads then send nothing to this actor until the
 * caller calls again with `sent`. */
static struct request *beam_next_waiting(struct beam_actor *a, bool sent)
{
    struct request *q = NULL;
    beam_lock(a);
    a->sending &= !sent;
    while (q == NULL && beam_may_advance(a))
        q = beam_take_first(a, &a->waiting);
    a->sending |= q != NULL;
    const struct beam_monitor over = beam_tidy(a);
    beam_unlock(a);
    beam_end_monitor(a, over);
    return q;
}

/* Ending a request here re-enters this function through beam_detach. That call sees a->sending and returns. */
void beam_advance(struct beam_actor *a, struct worker *w)
{
    struct membership *m = a->beams->m;
    for (struct request *q = beam_next_waiting(a, false); q != NULL; q = beam_next_waiting(a, true)) {
        int rc = beam_send_first(a, w, q);
        if (rc == MESH_EMOVED) {
            beam_leave(q);
            rc = request_again(m, q) ? MESH_OK : MESH_ESTOPPING;
        }
        if (rc != MESH_OK)
            request_end(m, w, q, rc);
    }
}

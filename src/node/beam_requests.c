/* The requests for processes of BEAM nodes: which is sent now, by which way, and which waits. See beam.h.
 *
 * Where a request goes is decided with the lock of its process (beam_decide), and carried out without it
 * (beam_carry_out).
 *
 * A request is in a list of its process, and in the lane of the peer. It belongs to whoever takes it out of the lane,
 * and that may be another thread at any moment, for instance when the request is late. So the list alone is no right
 * to look into a request, but for its number, and that with the lock: the request is not freed before beam_leave has
 * taken it out of the list. And after a request was put into the lane nothing is read from it; what is needed later
 * stands in the decision. */
#include <stdlib.h>

#include "base/container_of.h"
#include "node/beam_state.h"
#include "node/links.h"
#include "node/membership.h"
#include "node/relay.h"
#include "node/requests.h"
#include "runtime/runtime.h"

/* ---- taking out ---- */

/* Takes the first request out of a list and of its lane. NULL: another thread has taken it out of the lane before. With
 * the lock. */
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
        q->tries = 0; /* time has passed, or something has changed */
        if (!request_again(m, q))
            request_end(m, NULL, q, MESH_ESTOPPING);
    }
}

/* Whether the first request that waits may be sent. With the lock. */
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

/* What is to be done with a request. */
struct beam_decision {
    enum beam_part part;
    int error;            /* MESH_EMOVED: the link has ended */
    bool cast;            /* the request is one */
    struct worker *waits; /* for its postage */
    struct block *pid;    /* BEAM_PART_DIRECT: of the process, counted */
    uint64_t due_ns;      /* for runner_remind */
};

/* first: the request was the first of those that waited, and the calling thread is the one that sends them. */
static enum beam_part beam_choose_part(const struct beam_actor *a, bool first)
{
    bool turn = first || (list_is_empty(&a->waiting) && !a->sending);
    if (turn && a->known)
        return BEAM_PART_DIRECT;
    if (turn && a->asking == NULL && !a->pausing && !a->checking)
        return BEAM_PART_ASKS;
    return BEAM_PART_WAITS;
}

/* Puts a request into the list that its part says, and into its lane. Two kinds are not put into the lane here: a
 * request for the owner, which has to be written first (beam_ask_owner), and a cast that goes to the process, which has
 * no answer. False: the link has ended. */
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

/* The decision has a ref of a until beam_carry_out. */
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

/* ---- carrying out; without the lock ---- */

/* After a request in the lane was sent, with this result. If it was not sent, it is taken out of the lane again.
 * MESH_OK: it was sent, or another thread has taken it meanwhile: it is not the caller's any more. */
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

/* message: for the process, from beam_write_direct. MESH_OK: q is not the caller's any more; else it is, and has left
 * the process. */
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

/* ---- a new request ---- */

/* Finds the process of a request, and decides about it. NULL: no memory. */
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
    /* Most requests go to the process. The message is written before the lock is taken, and before q may end. */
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

/* ---- requests that have waited ---- */

/* Decides about a request that was the first of those that waited. False: its process has been forgotten. */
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

/* Sends a request that beam_next_waiting has given. As beam_send. */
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

/* Takes out the first request that waits, if it may be sent. Then no other thread sends for this process until the
 * caller calls this again, with sent. NULL: none waits, or none may go on. */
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

/* A request that ends here leaves its process, which calls this function again for the same process: that call finds
 * a->sending and returns, and the loop here goes on. */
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

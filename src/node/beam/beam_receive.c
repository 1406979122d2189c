/* Handling of replies and DOWN signals from Elixir Mesh nodes, for the requests that this node has sent them.
 *
 * Messages are handled in order on the link's thread, except for actors' replies, which go to the worker that made the
 * call (reply_batch.h). Those batches are flushed before an actor's DOWN is handled. */
#include <string.h>

#include "base/term/local_buf.h"
#include "base/util/clock.h"
#include "base/util/retry_policy.h"
#include "net/distribution/codec/control.h"
#include "net/distribution/read_delay.h"
#include "node/beam/beam_outcome.h"
#include "node/beam/beam_state.h"
#include "node/core/calls/relay.h"
#include "node/core/calls/requests.h"
#include "node/core/links.h"
#include "node/core/membership.h"

/* ---- completing a request ---- */

/* Completes a request with its outcome. `number` and `place` identify the actor that replied, as in ticket_end. */
static void beam_finish(struct membership *m, struct worker *w, struct request *q, const struct beam_outcome *o,
                        uint64_t number, struct block *place)
{
    if (!q->cast) {
        relay_end(m, w, q, o->error, o->value, place != NULL ? number : 0, place);
        return;
    }
    block_release(place);
    if (o->error != MESH_OK)
        request_end(m, w, q, o->error);
    else
        request_finish_cast(m, w, q);
}

/* Requeues a request at the front after the owner was absent, and backs off. MESH_EMOVED: the link is down. */
static int beam_wait_for_owner(struct membership *m, struct request *q, const struct reservation *res)
{
    struct beam_actor *a = q->actor;
    static const struct retry_policy retry = {.first_ms = BEAM_RETRY_MS, .max_ms = BEAM_RETRY_MAX_MS};
    uint64_t due_ns = UINT64_MAX, wait_ms = retry_delay_ms(&retry, q->pauses + 1U, 0);
    const bool in_window = q->cast;
    int rc = MESH_OK;
    if (wait_ms < BEAM_RETRY_MAX_MS)
        q->pauses++;
    beam_hold(a); /* once q is in the pending-call table, it may end and drop its reference */
    beam_lock(a);
    a->at_owner = NULL;
    q->stage = BEAM_STAGE_QUEUED;
    list_append(a->waiting.next, &q->of_actor);
    if (!pending_insert(res, q, &due_ns)) {
        list_remove(&q->of_actor);
        rc = MESH_EMOVED;
    } else if (!a->pausing) {
        const uint64_t resume_ns = clock_now_ns() + wait_ms * 1000000;
        due_ns = resume_ns < due_ns ? resume_ns : due_ns;
        beam_pause(a, resume_ns);
    }
    beam_unlock_changed(a);
    runner_wake_at(m, due_ns);
    if (in_window)
        beam_window_leave(a->beams, a->window);
    beam_drop(a);
    return rc;
}

/* ---- results from the owner ---- */

/* Replaces an actor's monitor. If its lookup or liveness check was sent, requests wait for beam_on_check. */
static void beam_await_check(struct beam_actor *a, struct beam_monitor monitor, uint64_t pid_number, bool sent)
{
    beam_lock(a);
    const struct beam_monitor lookup = a->monitor;
    a->checking = sent && a->listed;
    a->monitor = monitor;
    a->number = pid_number;
    beam_unlock_changed(a);
    beam_end_monitor(a, lookup);
}

/* Monitors an actor, and sends a liveness check. Returns false if term is no pid of that peer, or memory is short. */
static bool beam_cache_pid(struct beam_actor *a, mesh_term term)
{
    mesh_pid pid;
    if (mesh_match(term, "~p", &pid) != MESH_OK || pid.creation != a->link->self.creation ||
        strcmp(pid.node, a->link->self.node) != 0)
        return false;
    struct block *copy = block_copy(term.data, term.len);
    uint64_t monitor = copy != NULL ? beam_slot_take(a->beams, a) : 0;
    if (monitor == 0) {
        block_release(copy);
        return false;
    }
    beam_send_monitor(a, term, monitor, false);
    beam_await_check(a, (struct beam_monitor){monitor, copy}, pid.number, beam_send_check(a, term, monitor) == MESH_OK);
    return true;
}

/* Caches the pid of the actor to which the owner has passed q. After a cast, pid is empty. */
static void beam_learn_pid(const struct request *q, mesh_term pid)
{
    struct beam_actor *a = q->actor;
    beam_lock(a);
    const bool is_wanted = a->monitor.number == 0 && (pid.len > 0 || !list_is_empty(&a->waiting));
    beam_unlock(a);
    if (is_wanted && pid.len > 0) {
        (void)beam_cache_pid(a, pid);
    } else if (is_wanted) {
        const uint64_t number = beam_slot_take(a->beams, a);
        beam_await_check(a, (struct beam_monitor){number, NULL}, 0,
                         number != 0 && beam_send_lookup(q, number) == MESH_OK);
    }
}

/* Handles the result of a request to a shard's owner. `down` is the exit reason of the erpc process that called the
 * owner, and `res` is from pending_reclaim. */
static void beam_on_owner(struct worker *w, struct request *q, const struct reservation *res, mesh_term down)
{
    struct membership *m = res->link->m;
    struct beam_outcome o = {.error = MESH_OK};
    struct block *place = NULL;
    mesh_pid pid = {.number = 0};
    LOCAL_BUF(space);
    beam_outcome_read(down, &o, &space);
    if (o.retry) {
        beam_reroute_or_end(m, w, q, beam_wait_for_owner(m, q, res));
        return;
    }
    pending_cancel(res);
    mesh_reader r = mesh_reader_of(o.pid);
    if (o.pid.len > 0 && mesh_read_pid(&r, &pid) == MESH_OK)
        place = link_place_of(res->link, &pid);
    if (o.error == MESH_OK)
        beam_learn_pid(q, o.pid);
    beam_finish(m, w, q, &o, pid.number, place);
}

/* ---- incoming messages ---- */

/* Takes a request from the pending-call table by its short number, with pending_reclaim unless res is NULL. Returns
 * NULL if it has ended. */
static struct request *beam_take_request(struct node_link *link, uint64_t number, struct reservation *res)
{
    struct pending_calls *calls = link_pending(link);
    if (calls == NULL)
        return NULL;
    number |= (uint64_t)calls->slot << PENDING_SLOT_SHIFT;
    return res != NULL ? pending_reclaim(calls, number, res) : pending_take(calls, number);
}

/* Decodes {Number, Value}. Returns the number, or 0 for any other message. */
static uint64_t beam_read_reply(mesh_term reply, mesh_term *value)
{
    mesh_reader r = mesh_reader_of(reply);
    uint32_t arity;
    int64_t number;
    bool matches = mesh_read_tuple(&r, &arity) == MESH_OK && arity == 2 && mesh_read_int(&r, &number) == MESH_OK &&
                   number > 0 && mesh_read_term(&r, value) == MESH_OK;
    return matches ? beam_short_number((uint64_t)number) : 0;
}

static void beam_report_slow_reply(const struct node_link *link, const struct worker *w, const struct message *m)
{
    const struct transport_ops *ops = link->m->transport.ops;
    if (m != NULL && w != NULL && w->now_ns >= m->since_ns + READ_DELAY_SLOW_NS && ops->waited_long != NULL)
        ops->waited_long(link->peer);
}

/* Completes a request that was sent directly to the actor. */
static void beam_end_direct(struct node_link *link, struct worker *w, uint64_t number, mesh_term value)
{
    const struct beam_outcome o = {.error = MESH_OK, .value = value};
    struct request *q = beam_take_request(link, number, NULL);
    if (q == NULL)
        return;
    beam_report_slow_reply(link, w, q->message);
    struct block *place = q->callee != 0 && link->place != NULL ? block_hold(link->place) : NULL;
    beam_finish(link->m, w, q, &o, q->callee, place);
}

static void beam_on_reply(struct node_link *link, struct worker *w, mesh_term reply)
{
    mesh_term value;
    const uint64_t number = beam_read_reply(reply, &value);
    if (number != 0 && !reply_batches_add(link, w, number, (mesh_bytes){reply.data, reply.len}))
        beam_end_direct(link, w, number, value);
}

void beam_handle_reply(struct node_link *link, struct worker *w, mesh_bytes reply)
{
    mesh_term value;
    const uint64_t number = beam_read_reply((mesh_term){reply.data, reply.len, MESH_TERM_SOUND}, &value);
    if (number != 0)
        beam_end_direct(link, w, number, value);
}

/* Returns a new reference to the actor with this monitor, or NULL unless it is on this link. */
static struct beam_actor *beam_find_monitored(const struct node_link *link, uint64_t number)
{
    struct beam_actor *a = beam_slot_find(link->m->beams, number);
    if (a == NULL || a->link == link)
        return a;
    beam_drop(a);
    return NULL;
}

/* Handles the result of a lookup or a liveness check. If the actor was alive, its monitor will report the exit. After
 * any failure, the next request goes to the owner. */
static void beam_on_check(struct node_link *link, struct worker *w, uint64_t number, mesh_term result)
{
    struct beam_actor *a = beam_find_monitored(link, number);
    mesh_term pid;
    if (a == NULL) /* the actor's DOWN arrived first, or the actor was evicted */
        return;
    if (mesh_match(result, "{_, :return, [{_, ~t, _}]}", &pid) != MESH_OK || !beam_cache_pid(a, pid)) {
        const bool lives = mesh_match(result, "{_, :return, :true}") == MESH_OK;
        beam_lock(a);
        a->known = lives && a->checking && a->monitor.pid != NULL;
        a->checking = false;
        beam_unlock_changed(a);
    }
    beam_advance(a, w);
    beam_drop(a);
}

/* Handles an actor's exit. Its direct requests may have been handled, so they fail and are not retried. */
static void beam_on_exit(struct node_link *link, struct worker *w, uint64_t number, mesh_term reason)
{
    struct beam_actor *a = beam_find_monitored(link, number);
    const struct beam_outcome o = {.error = MESH_ECRASHED, .value = reason};
    struct list sent;
    if (a == NULL)
        return;
    reply_batches_flush(&link->m->replies, w); /* deliver the actor's last replies first */
    list_init(&sent);
    beam_lock(a);
    beam_take_all(a, &a->direct, &sent);
    beam_unlock_gone(a);
    LIST_FOR_EACH_SAFE (struct request, q, &sent, item.in) {
        list_remove(&q->item.in);
        beam_finish(link->m, w, q, &o, 0, NULL);
    }
    beam_advance(a, w);
    beam_drop(a);
}

static void beam_on_down(struct node_link *link, struct worker *w, const struct control *c)
{
    mesh_reader r = mesh_reader_of(c->ref);
    uint64_t number = 0;
    enum ref_tag_kind kind = ref_tag_read(&r, link->m->runtime, &number);
    struct reservation res;
    struct request *q = kind == REF_TAG_REQUEST ? beam_take_request(link, number, &res) : NULL;
    if (q != NULL) {
        beam_on_owner(w, q, &res, c->message);
        pending_release(&res);
    } else if (kind == REF_TAG_MONITOR) {
        beam_on_exit(link, w, number, c->message);
    } else if (kind == REF_TAG_CHECK) {
        beam_on_check(link, w, number, c->message);
    }
}

/* Handles a failed spawn of an erpc process. After a successful one, the DOWN carries the result. */
static void beam_on_spawned(struct node_link *link, struct worker *w, const struct control *c)
{
    mesh_reader r = mesh_reader_of(c->ref), result = mesh_reader_of(c->result);
    uint64_t number = 0;
    if (mesh_read_type(&result) == MESH_TYPE_PID)
        return;
    enum ref_tag_kind kind = ref_tag_read(&r, link->m->runtime, &number);
    struct request *q = kind == REF_TAG_REQUEST ? beam_take_request(link, number, NULL) : NULL;
    if (q != NULL)
        request_end(link->m, w, q, MESH_EBUSY); /* system_limit: the peer's process table is full */
    else if (kind == REF_TAG_CHECK)
        beam_on_check(link, w, number, c->result);
}

void beam_receive(struct node_link *link, struct worker *w, const struct control *c)
{
    if (c->kind == CONTROL_SEND)
        beam_on_reply(link, w, c->message);
    else if (c->kind == CONTROL_DOWN)
        beam_on_down(link, w, c);
    else if (c->kind == CONTROL_SPAWN_REPLY)
        beam_on_spawned(link, w, c);
}

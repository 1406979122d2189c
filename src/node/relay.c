/* Sending requests, serving them, and both kinds of answers: see relay.h. */
#include "node/relay.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/half.h"
#include "base/path.h"
#include "node/beam.h"
#include "node/links.h"
#include "node/membership.h"
#include "node/request_routing.h"
#include "node/requests.h"
#include "runtime/result.h"
#include "runtime/route.h"
#include "runtime/route_table.h"
#include "runtime/runtime.h"
#include "runtime/served.h"
#include "runtime/stats.h"
#include "runtime/ticket.h"
#include "runtime/tracing.h"

/* ---- sending requests ---- */

/* Nothing is sent by a pass. */
static void relay_give_up(const struct lane_pass *pass)
{
    free(pass->spare);
    lane_leave(pass);
    lane_done(pass);
}

/* Whether the peer can be sent a call that is to be handled once, and which others would handle as often as it comes. A
 * BEAM node never can: its processes are not durable. */
static int relay_can_once(struct membership *m, const struct node_link *link, uint8_t once)
{
    if (once == MESSAGE_ONCE_NOT || once == MESSAGE_ONCE_AGAIN)
        return MESH_OK;
    if (link->kind == CLUSTER_BEAM)
        return message_not_durable(once);
    const bool is_post = once == MESSAGE_ONCE_POST;
    pthread_mutex_lock(&m->lock);
    const bool knows = link->slot != 0 && cluster_knows(m->cluster, link->slot, is_post ? CLUSTER_POSTS : CLUSTER_KEYS);
    pthread_mutex_unlock(&m->lock);
    return knows ? MESH_OK : is_post ? MESH_ENOCAPABILITY : MESH_ENOTDURABLE;
}

/* What is left of the time of a request, rounded up; 0: it has no end. */
static uint64_t relay_left_ms(uint64_t deadline_ns, uint64_t now_ns)
{
    if (deadline_ns == 0)
        return 0;
    return deadline_ns > now_ns ? (deadline_ns - now_ns + 999999) / 1000000 : 1;
}

/* Copies a chain between a message of this node and an envelope, in either direction. `call` of each element is
 * exclusive-or the hash of its node: in messages here, calls of this node have their plain numbers, and those of other
 * nodes have numbers that do not occur here. */
static void relay_copy_chain(const struct membership *m, const struct link_of_chain *from, uint32_t count,
                             struct link_of_chain *to)
{
    for (uint32_t i = 0; i < count; i++)
        to[i] = (struct link_of_chain){from[i].pid, from[i].call ^ m->self_hash};
}

/* must: as in struct postage. What is sent so has waited here, and request_may_wait bounds that. */
static int relay_send_cast(struct membership *m, const struct lane_pass *pass, uint32_t hash,
                           const struct letter *letter, bool must)
{
    return m->transport.ops->send(pass->link->peer, letter->bytes, letter->block,
                                  (struct postage){.order = relay_order(hash), .must = must});
}

struct worker *relay_waits(const struct message *message, struct worker *w)
{
    return message->waiter == WAITER_COROUTINE && message->home == w ? w : NULL;
}

/* waits: for its postage. MESH_OK: q is not the caller's any more. After any error it was not sent. */
static ON_PATH int relay_send_call(struct membership *m, struct request *q, const struct lane_pass *pass,
                                   const struct letter *letter, struct worker *waits)
{
    uint64_t due_ns = UINT64_MAX;
    /* Before q is in the lane, where it may end at any moment. */
    const struct postage postage = {relay_order(q->hash), .waits = waits};
    if (!lane_keep(pass, q, &due_ns))
        return MESH_EMOVED;
    runner_remind(m, due_ns);
    int rc = m->transport.ops->send(pass->link->peer, letter->bytes, letter->block, postage);
    if (rc == MESH_OK || lane_take(pass->lane, pass->number) == NULL) /* another thread has ended it */
        return MESH_OK;
    return rc;
}

/* Writes a message of this node as it is sent for the first time. */
static int relay_write_message(struct membership *m, struct worker *w, const struct route *r,
                               const struct lane_pass *pass, struct letter *letter)
{
    const struct message *message = r->message;
    uint64_t now_ns = w != NULL ? w->now_ns : clock_now_ns();
    struct envelope e;
    envelope_clear(&e, pass->call ? ENVELOPE_CALL : ENVELOPE_CAST);
    e.number = pass->call ? pass->number : 0;
    e.clock = membership_clock(m);
    e.trace = m->self_hash + pass->number;
    e.once = message->once;
    e.traceparent = tracing_of_message(message);
    e.left_ms = pass->call ? relay_left_ms(message->deadline_ns, now_ns) : CAST_WAIT_MS;
    e.hops = 1;
    e.capability = r->class->capability_name;
    e.module = r->class->module_name;
    e.id = r->id;
    e.payload = payload_term(&message->body);
    if (message->init_arg.data != NULL)
        e.init_arg = payload_term(&message->init_arg);
    e.chain_count = message->chain_count;
    relay_copy_chain(m, message->chain, message->chain_count, e.chain);
    return envelope_write(&e, letter);
}

static int relay_begin_call(struct membership *m, struct worker *w, const struct route *r, uint32_t hash,
                            const struct lane_pass *pass, const struct letter *letter)
{
    struct request *q = request_from_message(r, hash, pass->spare);
    if (q == NULL) {
        lane_leave(pass);
        return MESH_ENOMEM;
    }
    q->trace = m->self_hash + pass->number;
    int rc = relay_send_call(m, q, pass, letter, relay_waits(r->message, w));
    if (rc != MESH_OK)
        request_free(q); /* the message is the caller's again */
    return rc;
}

/* Casts to a BEAM node have a place in the lane, too, since they may have to wait. */
static OFF_PATH int relay_begin_beam(struct membership *m, struct worker *w, const struct route *r, uint32_t hash,
                                     const struct lane_pass *pass)
{
    struct request *q = request_from_message(r, hash, pass->spare);
    if (q == NULL) {
        lane_leave(pass);
        return MESH_ENOMEM;
    }
    q->trace = m->self_hash + pass->number;
    int rc = beam_send(m, w, q, pass);
    if (rc != MESH_OK)
        request_free(q); /* the message is the caller's again */
    return rc;
}

int relay_begin(struct membership *m, struct worker *w, const struct route *r, uint32_t hash, struct lane *lane)
{
    struct lane_pass pass;
    struct letter letter;
    const bool call = r->message->kind == MESSAGE_CALL;
    int rc = lane_enter(lane, call ? r->message->home : w, call, m->max_requests, &pass);
    if (rc != MESH_OK)
        return rc;
    rc = relay_can_once(m, pass.link, r->message->once);
    if (rc != MESH_OK) {
        relay_give_up(&pass);
        return rc;
    }
    if (pass.link->kind == CLUSTER_BEAM) {
        rc = relay_begin_beam(m, w, r, hash, &pass);
        lane_done(&pass);
        return rc;
    }
    rc = relay_write_message(m, w, r, &pass, &letter);
    if (rc != MESH_OK) {
        relay_give_up(&pass);
        return rc;
    }
    rc = pass.call ? relay_begin_call(m, w, r, hash, &pass, &letter) : relay_send_cast(m, &pass, hash, &letter, false);
    if (rc == MESH_OK && !pass.call)
        message_unref(m->runtime, w, r->message);
    lane_done(&pass);
    letter_fini(&letter);
    return rc == MESH_ENOPROCESS ? MESH_EMOVED : rc;
}

static int relay_write_request(struct membership *m, const struct request *q, const struct lane_pass *pass, bool follow,
                               struct letter *letter)
{
    struct envelope e;
    envelope_clear(&e, q->cast ? ENVELOPE_CAST : ENVELOPE_CALL);
    e.number = pass->call ? pass->number : 0;
    e.clock = membership_clock(m);
    e.trace = q->trace;
    e.once = q->once;
    e.traceparent = q->traceparent;
    e.left_ms = relay_left_ms(q->deadline_ns, clock_now_ns());
    e.hops = q->hops + 1U;
    e.followed = follow;
    e.capability = q->capability;
    e.module = q->module;
    e.id = q->id;
    e.payload = q->payload;
    e.init_arg = q->init_arg;
    e.chain_count = q->chain_count;
    if (q->message != NULL)
        relay_copy_chain(m, q->chain, q->chain_count, e.chain);
    else
        memcpy(e.chain, q->chain, q->chain_count * sizeof *q->chain);
    return envelope_write(&e, letter);
}

int relay_forward(struct membership *m, struct request *q, const struct lane_pass *pass, bool follow)
{
    struct letter letter;
    int rc = relay_can_once(m, pass->link, q->once);
    if (rc != MESH_OK) {
        relay_give_up(pass);
        return rc;
    }
    free(pass->spare);
    if (pass->link->kind == CLUSTER_BEAM) {
        int sent = beam_send(m, NULL, q, pass);
        lane_done(pass);
        return sent;
    }
    rc = relay_write_request(m, q, pass, follow, &letter);
    if (rc != MESH_OK) {
        lane_leave(pass);
        lane_done(pass);
        return rc;
    }
    rc = pass->call ? relay_send_call(m, q, pass, &letter, NULL)
                    : relay_send_cast(m, pass, q->hash, &letter, q->accepted && q->from == NULL);
    if (rc == MESH_OK && !pass->call) {
        if (q->message != NULL)
            message_unref(m->runtime, NULL, q->message);
        request_free(q);
    }
    lane_done(pass);
    letter_fini(&letter);
    return rc == MESH_ENOPROCESS ? MESH_EMOVED : rc;
}

/* ---- answering peers ---- */

static void relay_send_answer(struct membership *m, struct node_link *to, struct envelope *e)
{
    struct letter letter;
    e->clock = membership_clock(m);
    if (atomic_load_explicit(&to->told_down, memory_order_relaxed)) /* `send` would find that, too */
        return;
    if (envelope_write(e, &letter) != MESH_OK) {
        e->error = MESH_ENOMEM;
        e->value = (mesh_term){0};
        if (envelope_write(e, &letter) != MESH_OK) {
            m->transport.ops->close(to->peer); /* so the caller learns that the outcome is unknown */
            return;
        }
    }
    /* Each reply has an order of its own, so that a large one delays no other. */
    const uint64_t order = e->op == ENVELOPE_REPLY ? UINT64_C(2) << 32 | (uint32_t)e->number : 0;
    if (m->transport.ops->send(to->peer, letter.bytes, letter.block, (struct postage){order, .must = true}) != MESH_OK)
        m->transport.ops->close(to->peer);
    letter_fini(&letter);
}

static void relay_answer(struct membership *m, struct node_link *to, enum envelope_op op, uint64_t number,
                         uint64_t trace, int error)
{
    struct envelope e;
    envelope_clear(&e, op);
    e.number = number;
    e.trace = trace;
    e.error = error;
    relay_send_answer(m, to, &e);
}

/* A node that stops has not handled the call. If everything was handed over, the peer was told so before, on the same
 * link: it only has to look again who has the process. That is what MOVED with the peer's own name means. */
void relay_refuse(struct membership *m, struct node_link *to, uint64_t number, uint64_t trace, int error)
{
    if (error == MESH_ESTOPPING && atomic_load_explicit(&m->drained, memory_order_relaxed))
        relay_moved(m, to, number, trace, mesh_str(to->self.node));
    else
        relay_answer(m, to, ENVELOPE_REPLY, number, trace, error);
}

void relay_moved(struct membership *m, struct node_link *to, uint64_t number, uint64_t trace, mesh_bytes node)
{
    struct envelope e;
    envelope_clear(&e, ENVELOPE_MOVED);
    e.number = number;
    e.trace = trace;
    e.node = node;
    relay_send_answer(m, to, &e);
}

void relay_sync(struct membership *m, struct node_link *to, uint64_t number, bool reply)
{
    relay_answer(m, to, reply ? ENVELOPE_SYNCED : ENVELOPE_SYNC, number, 0, MESH_OK);
}

/* ---- serving requests of peers ---- */

/* A process here has answered a call of a peer, or ended without. tags: the call's number and trace. */
static void relay_on_answer(void *context, const uint64_t tags[2], int error, const mesh_result *result)
{
    struct node_link *to = context;
    struct envelope e;
    if (error == MESH_ESTOPPING) {
        relay_refuse(to->m, to, tags[0], tags[1], error);
        link_drop(to);
        return;
    }
    envelope_clear(&e, ENVELOPE_REPLY);
    e.number = tags[0];
    e.trace = tags[1];
    e.error = error;
    if (error == MESH_OK || error == MESH_ECRASHED || error == MESH_EINIT || error == MESH_ECYCLE)
        e.value = result->value;
    e.pid.number = result->pid.number;
    e.pid.creation = result->pid.creation;
    memcpy(e.pid.node, result->pid.node, strlen(result->pid.node) + 1);
    relay_send_answer(to->m, to, &e);
    link_drop(to);
}

/* Until then the call has kept a place of the peer's lane. */
static void relay_on_durable_answer(void *context, const uint64_t tags[2], int error, const mesh_result *result)
{
    struct node_link *to = context;
    half_leave(&to->durable);
    relay_on_answer(context, tags, error, result);
}

/* Where a request came from, and what its answer is to have. */
struct relay_sender {
    struct node_link *from;
    uint64_t number, trace; /* number 0: a cast, which has no answer */
};

/* chain: as in the envelope. Sets the chain of s, and what it needs for the answer. */
static ON_PATH int relay_serve_message(struct membership *m, struct worker *w, struct served *s,
                                       const struct relay_sender *sender, const struct link_of_chain *chain)
{
    struct link_of_chain own[MESSAGE_CHAIN_MAX];
    const bool durable = s->class->durable && sender->number != 0;
    if (durable && !half_enter(&sender->from->durable, m->max_requests))
        return stats_note_refused(m->runtime, w, s->class, MESH_EBUSY);
    relay_copy_chain(m, chain, s->chain_count, own);
    s->chain = own;
    if (sender->number != 0) {
        s->done = durable ? relay_on_durable_answer : relay_on_answer;
        s->context = link_hold(sender->from);
        s->tags[0] = sender->number;
        s->tags[1] = sender->trace;
    }
    int rc = served_send(m->runtime, w, s);
    if (rc != MESH_OK && durable)
        half_leave(&sender->from->durable);
    if (rc != MESH_OK && sender->number != 0)
        link_drop(sender->from);
    return rc;
}

static void relay_copy_name(char out[MESH_NAME_SIZE], mesh_bytes name)
{
    memcpy(out, name.data, name.len); /* the reader of the envelope has checked the length */
    out[name.len] = '\0';
}

static OFF_PATH int relay_find_class(struct membership *m, mesh_bytes module, mesh_bytes capability,
                                     struct class **class)
{
    char module_name[MESH_NAME_SIZE], capability_name[MESH_NAME_SIZE];
    relay_copy_name(module_name, module);
    relay_copy_name(capability_name, capability);
    return runtime_class_here(m->runtime, module_name, capability_name, class);
}

int relay_serve(struct membership *m, struct worker *w, struct request *q, uint64_t permit)
{
    struct served s = {.id = q->id,
                       .payload = q->payload,
                       .init_arg = q->init_arg,
                       .deadline_ns = q->cast ? 0 : q->deadline_ns,
                       .permit = permit,
                       .once = q->once,
                       .trace = q->traceparent,
                       .chain_count = q->chain_count};
    const struct relay_sender sender = {q->from, q->from_number, q->trace};
    int rc = relay_find_class(m, q->module, q->capability, &s.class);
    return rc == MESH_OK ? relay_serve_message(m, w, &s, &sender, q->chain) : rc;
}

static ON_PATH bool relay_is_named(mesh_bytes name, mesh_bytes bytes)
{
    return name.len == bytes.len && route_same_id(name.data, bytes.data, name.len);
}

/* The class of a request that was read. Nearly always it is one that came from this peer before. */
static ON_PATH int relay_find_usual_class(struct node_link *from, const struct envelope *e, struct class **class)
{
    const uint8_t *last = (const uint8_t *)e->module.data + e->module.len - 1;
    struct class **usual = &from->usual[(*last + e->module.len + e->capability.len) % LINK_CLASSES];
    if (*usual != NULL && relay_is_named((*usual)->module_name, e->module) &&
        relay_is_named((*usual)->capability_name, e->capability)) {
        *class = *usual;
        return MESH_OK;
    }
    int rc = relay_find_class(from->m, e->module, e->capability, class);
    if (rc == MESH_OK)
        *usual = *class;
    return rc;
}

ON_PATH int relay_serve_read(struct node_link *from, struct worker *w, const struct envelope *e, uint64_t deadline_ns)
{
    struct served s = {.id = e->id,
                       .payload = e->payload,
                       .init_arg = e->init_arg,
                       .deadline_ns = deadline_ns,
                       .permit = 1,
                       .once = e->once,
                       .trace = e->traceparent,
                       .chain_count = e->chain_count};
    const struct relay_sender sender = {from, e->op == ENVELOPE_CALL ? e->number : 0, e->trace};
    /* If this node lacks the class, the cluster decides what becomes of the request. */
    if (relay_find_usual_class(from, e, &s.class) != MESH_OK)
        return MESH_EMOVED;
    return relay_serve_message(from->m, w, &s, &sender, e->chain);
}

/* ---- answers of peers ---- */

/* After an error that a later version has added the outcome is unknown. */
static int relay_known_error(int error)
{
    return error > MESH_EDENIED ? MESH_ELOST : error;
}

void relay_end(struct membership *m, struct worker *w, struct request *q, int error, mesh_term value, uint64_t number,
               struct block *place)
{
    if (q->from == NULL) {
        ticket_end(m->runtime, w, q->message, error, value, number, place);
        request_free(q);
        return;
    }
    struct envelope reply;
    envelope_clear(&reply, ENVELOPE_REPLY);
    reply.number = q->from_number;
    reply.trace = q->trace;
    reply.error = error;
    reply.value = value;
    if (place != NULL) {
        const struct message answered = {.pid = number, .init_arg.block = place};
        result_pid_elsewhere(&answered, &reply.pid);
        block_release(place);
    }
    relay_send_answer(m, q->from, &reply);
    request_free(q);
}

/* Passes the reply to a call of another peer on to that peer. */
static OFF_PATH void relay_pass_reply_on(struct membership *m, struct request *q, const struct envelope *e)
{
    struct envelope reply;
    envelope_clear(&reply, ENVELOPE_REPLY);
    reply.number = q->from_number;
    reply.trace = q->trace;
    reply.error = e->error;
    reply.value = e->value;
    reply.pid = e->pid;
    relay_send_answer(m, q->from, &reply);
    request_free(q);
}

/* Ends a call of this node with the reply to it. */
static void relay_end_own(struct membership *m, struct node_link *from, struct worker *w, struct message *message,
                          const struct envelope *e)
{
    struct block *place = link_note_node(from, &e->pid);
    ticket_end(m->runtime, w, message, relay_known_error(e->error), e->value, place != NULL ? e->pid.number : 0, place);
}

/* The peer has not handled the call: another node is to be asked. */
static OFF_PATH void relay_on_moved(struct membership *m, struct worker *w, struct request *q, const struct envelope *e)
{
    uint16_t peer = 0;
    struct request_decision d;
    if (q->from != NULL) {
        relay_moved(m, q->from, q->from_number, q->trace, e->node);
        request_free(q);
        return;
    }
    pthread_mutex_lock(&m->lock);
    q->hint = cluster_peer(m->cluster, e->node, &peer) ? peer : 0;
    q->woken = false;
    q->followed = false;
    q->hops++;
    request_enter(m, q, &d);
    pthread_mutex_unlock(&m->lock);
    int rc = request_carry_out(m, w, q, &d);
    if (rc != MESH_OK)
        request_end(m, w, q, rc);
}

ON_PATH void relay_answered(struct node_link *from, struct worker *w, const struct envelope *e)
{
    struct lane *lane = link_lane(from);
    struct membership *m = from->m;
    struct message *message = NULL;
    struct request *q = NULL;
    membership_clock_seen(m, e->clock);
    if (lane != NULL)
        q = e->op == ENVELOPE_MOVED ? lane_take(lane, e->number) : lane_answered(lane, e->number, &message);
    if (message != NULL)
        relay_end_own(m, from, w, message, e);
    else if (q != NULL && e->op == ENVELOPE_MOVED)
        relay_on_moved(m, w, q, e);
    else if (q != NULL)
        relay_pass_reply_on(m, q, e);
}

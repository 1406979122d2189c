/* The receiving side of posts (exactly-once casts between durable processes): drops duplicates and acknowledges.
 *
 * A post travels as a call, to reuse routing and replies, but the handler sees a cast. The payload is
 *
 *     {Capability, Module, Id, Number, Withdrawn, Payload, Phase, Predecessor, First}
 *
 * with the sender, the post's number, and whether the sender is taking it back. Predecessor is 0 except in a follower
 * (posts_queues.h), which is answered with :skipped if it is not the next post. First says that no earlier copy can
 * have reached a handler. The acknowledgement is sent when the step is saved. It is :refused if the post will never be
 * handled, else :more, which widens the sender's window, or nil for a reserved post.
 *
 * Phase is 0, except in a reserved post, which has its tag for a number: :reserve is answered with {:reserved, Nonce},
 * that nonce delivers the post, and :release is answered with :refused. The payloads of :reserve and :release end after
 * Phase. A node of 0.6 also omits a Predecessor of 0 with a First of false, and then a Phase of 0.
 *
 * A saved cast (saved_casts.h) has its stream for a sender, whose Module is empty. The Phase :retire deletes that
 * sender's rows. The handler was written for a cast, so it gets one attempt, no round, and a dead letter here if it
 * fails.
 *
 * Posts can be sent again, so they must not hold up callers. The posts that are in the mailbox together form a *round*,
 * and may take POSTS_ROUND_NS more than its other messages have taken. The rest is refused with MESH_EBUSY, or skipped.
 * A call therefore waits for the posts of two rounds at most, and each round handles a post however busy the process
 * is.
 *
 * The receiver counts the attempts (delivery.h), because only it knows of its signals and its module's settings. After
 * the last one it records the post as refused, exactly as if the sender had taken it back. */
#include "actor/durable/posts/posts.h"

#include "actor/durable/delivery/dead_letters.h"
#include "actor/durable/delivery/delivery.h"
#include "actor/durable/durable.h"
#include "actor/durable/posts/posts_queues.h"
#include "actor/durable/posts/posts_rows.h"
#include "actor/durable/rows.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/crash/quarantine.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"

#define POSTS_ROUND_NS UINT64_C(100000000)

/* A post's delay must outlast a node's death by this margin, since different clocks have measured the two. */
enum { POSTS_SKEW_MS = 250 };

uint32_t posts_marks_cached = 4096;
uint32_t posts_reservations_max = POSTS_MAX;

struct posts_incoming {
    struct message *call;
    mesh_bytes sender; /* the sender's posts_key, or the name of the post's reservation */
    uint64_t number;
    uint64_t predecessor; /* the number of the previous post if this one is a follower, else 0 */
    bool withdrawn, is_first, is_cast;
    mesh_term payload;
    mesh_term phase; /* the phase of a reserved post; otherwise its data is NULL */
};

static int posts_decode_incoming(struct message *m, char key[POSTS_KEY_BYTES], struct posts_incoming *post)
{
    mesh_bytes capability, module, id;
    const mesh_term term = message_term(m);
    *post = (struct posts_incoming){.call = m};
    mesh_reader reader = mesh_reader_of(term);
    uint32_t arity = 0;
    (void)mesh_read_tuple(&reader, &arity); /* if the term is no tuple, the match below reports that */
    const int rc = arity == 6   ? mesh_match(term, "{~b, ~b, ~b, ~u, ~o, ~t}", &capability, &module, &id, &post->number,
                                             &post->withdrawn, &post->payload)
                   : arity == 7 ? mesh_match(term, "{~b, ~b, ~b, ~u, ~o, ~t, ~t}", &capability, &module, &id,
                                             &post->number, &post->withdrawn, &post->payload, &post->phase)
                                : mesh_match(term, "{~b, ~b, ~b, ~u, ~o, ~t, ~t, ~u, ~o}", &capability, &module, &id,
                                             &post->number, &post->withdrawn, &post->payload, &post->phase,
                                             &post->predecessor, &post->is_first);
    if (rc == MESH_OK && arity == 9 && mesh_match(post->phase, "0") == MESH_OK)
        post->phase = (mesh_term){0};
    if (rc != MESH_OK || capability.len > 255 || module.len > 255 || id.len > MESH_ID_MAX)
        return MESH_EBADTERM;
    post->sender = (mesh_bytes){key, posts_key(key, capability, module, id)};
    post->is_cast = module.len == 0;
    return MESH_OK;
}

static void posts_reply(struct coroutine *c, struct message *m, mesh_term reply)
{
    ticket_answer_on(c->self.runtime, c->worker, (mesh_from){m, ticket_value(m)}, reply);
}

static void posts_acknowledge(struct coroutine *c, const struct posts_incoming *post, bool refused)
{
    uint8_t space[MESSAGE_INLINE];
    const bool has_window = post->phase.data == NULL;
    posts_reply(c, post->call, process_atom_term(refused ? "refused" : has_window ? "more" : "nil", space));
}

static int posts_advance_mark(struct rows *rows, const struct posts_incoming *post, bool refused)
{
    const int rc = posts_put_mark(rows, post->sender, (struct posts_mark){post->number, refused});
    return rc == MESH_OK && refused ? delivery_drop_row(rows, LETTER_INCOMING, post->sender) : rc;
}

static int posts_refuse_reservation(struct rows *rows, const struct posts_incoming *post)
{
    struct letter_attempt reservation;
    (void)delivery_read_row(rows, LETTER_INCOMING, post->sender, post->number, &reservation);
    reservation.returned = LETTER_CRASHED;
    return delivery_put_row(rows, LETTER_INCOMING, post->sender, &reservation);
}

/* Records and acknowledges a post that was handled. A reserved post needs no mark, and `deliver` has deleted its
 * reservation. */
static int posts_accept(struct step *s, void *letter)
{
    const struct posts_incoming *post = letter;
    const int rc = post->phase.data == NULL ? posts_advance_mark(gate_rows(s->gate), post, false) : MESH_OK;
    if (rc == MESH_OK)
        posts_acknowledge(s->coroutine, post, false);
    return rc;
}

static int posts_refuse(struct step *s, const struct posts_incoming *post)
{
    struct rows *rows = gate_rows(s->gate);
    const int rc =
        post->phase.data == NULL ? posts_advance_mark(rows, post, true) : posts_refuse_reservation(rows, post);
    tracing_note_repeat(s->coroutine);
    if (rc == MESH_OK)
        posts_acknowledge(s->coroutine, post, true);
    return rc;
}

static int posts_postpone(struct step *s, void *letter, uint64_t wait_ms)
{
    (void)wait_ms;
    delivery_ask_to_resend(s->coroutine, ((struct posts_incoming *)letter)->call);
    return MESH_OK;
}

static int posts_give_up_cast(struct step *s, struct posts_incoming *post)
{
    const struct class *class = s->gate->class;
    const mesh_request cast = {.capability = class->capability->name,
                               .module = class->module->ops.name,
                               .id = gate_id(s->gate).id,
                               .payload = post->payload,
                               .init_arg = payload_term(&post->call->init_arg)};
    dead_letters_add_cast(s->coroutine, &cast, s->delivery->attempt.reason);
    const int rc = delivery_drop_row(s->gate->rows, LETTER_INCOMING, post->sender);
    return rc == MESH_OK ? posts_accept(s, post) : rc;
}

static int posts_give_up(struct step *s, void *letter)
{
    const struct gate *g = s->gate;
    if (((struct posts_incoming *)letter)->is_cast)
        return posts_give_up_cast(s, letter);
    log_limited(&g->runtime->log, &g->runtime->durable->log_posts, clock_now_ns(), MESH_LOG_WARN,
                "post given up; it returns to its sender", GATE_LOG_FIELDS(g),
                log_bytes("reason", mesh_str(s->delivery->attempt.reason)));
    return posts_refuse(s, letter);
}

/* Consumes a post that no handler gets. After an error, its sender retries. */
static enum fate posts_finish(struct coroutine *c, struct message *m, int rc)
{
    if (rc != MESH_OK) {
        tracing_fail(c, rc, (mesh_term){0});
        ticket_fail(c->self.runtime, c->worker, m, rc, (mesh_term){0});
    }
    return process_after_handler(c->self.runtime, c, c->self.actor, m, MESH_OK);
}

/* ---- Exposed posts ----
 *
 * A post is *exposed* if its handler may have been running when a node died. Any other post is treated like a first
 * copy, which needs no marker (attempts.h): if it kills this node, it becomes exposed. So a wrong guess here never
 * blames an innocent post.
 *
 * A post is sent only when all but a window of those before it are saved. So only the first post that an activation
 * gets from a sender, and the window behind it, can be exposed. That window was closed if no post of the sender has
 * been handled, or if the first had been delayed before the death. And no post runs during its own delay. */

struct posts_exposure {
    struct hash_node hashed; /* must be the first member. The hash identifies the sender */
    uint64_t number;         /* the number of the latest exposed post */
    uint32_t left;           /* how many more posts behind it may be exposed */
};

/* Whether a post may be exposed. While no markers are written, the answer does not matter, and is true without a
 * check. */
static bool posts_may_be_exposed(struct gate *g, const struct posts_incoming *post)
{
    const uint64_t since_ms = quarantine_since_unclean_ms(g->runtime);
    if (!attempts_need_markers(since_ms, g->runtime->options.quarantine_ms))
        return true;
    const struct store_row *mark = rows_find(gate_rows(g), STORE_MARK, post->sender);
    const uint64_t hash = siphash13(g->runtime->key, post->sender.data, post->sender.len);
    struct posts_exposure *e = (struct posts_exposure *)hash_table_find(&g->rows->exposures, hash);
    if (mark != NULL && rows_is_own(mark)) {
        if (e != NULL && e->left > 0 && e->number != post->number)
            *e = (struct posts_exposure){e->hashed, post->number, e->left - 1};
        return e != NULL && e->number == post->number;
    }
    struct letter_attempt attempt;
    (void)delivery_read_row(g->rows, LETTER_INCOMING, post->sender, post->number, &attempt);
    const struct attempts *h = &attempt.history;
    const uint64_t died_ms = clock_wall_ms() - since_ms;
    const bool was_delayed = h->since_ms != 0 && h->since_ms < died_ms && h->signals == 0 && !h->started;
    if (mark != NULL && !was_delayed && e == NULL) {
        e = must_calloc(1, sizeof *e);
        *e = (struct posts_exposure){{.hash = hash}, post->number, POSTS_WINDOW_MAX};
        hash_table_must_add(&g->rows->exposures, &e->hashed);
    }
    return !was_delayed || h->last_ms >= died_ms || attempts_remaining_ms(h, died_ms) < POSTS_SKEW_MS;
}

/* ---- Rounds ---- */

/* A failed attempt ends its activation, which loses the record of how long posts have taken. So the whole time that m
 * has waited counts as time for posts. */
void posts_inherit_round(struct gate *g, const struct message *m, uint64_t now_ns)
{
    g->process.round_ns = now_ns;
    g->process.round_posts_ns = now_ns - min_u64(m->since_ns, now_ns);
}

/* Whether the round of the post m has time left. A post that has arrived during a round begins the next. */
static bool posts_round_has_time(struct coroutine *c, const struct message *m)
{
    struct gate *g = c->step->gate;
    const uint64_t now_ns = worker_clock(c->worker);
    if (m->since_ns > g->process.round_ns) {
        g->process.round_ns = now_ns;
        g->process.round_posts_ns = 0;
    }
    const uint64_t others_ns = now_ns - min_u64(g->process.round_ns + g->process.round_posts_ns, now_ns);
    return g->process.round_posts_ns < POSTS_ROUND_NS + others_ns;
}

/* Consumes a post that its sender must send again. A follower is answered with :skipped. The head of a queue fails with
 * MESH_EBUSY, so that its sender backs off. */
static enum fate posts_skip(struct coroutine *c, struct message *m, const struct posts_incoming *post)
{
    tracing_postpone(c);
    if (post->predecessor != 0)
        posts_reply(c, m, process_atom_term("skipped", (uint8_t[MESSAGE_INLINE]){0}));
    else
        ticket_fail(c->self.runtime, c->worker, m, MESH_EBUSY, (mesh_term){0});
    return posts_finish(c, m, MESH_OK);
}

/* Handles a post that is no duplicate. */
static enum fate posts_receive_new(struct coroutine *c, struct message *m, struct posts_incoming *post)
{
    static const struct letter_ops ops = {
        .handled = posts_accept, .postponed = posts_postpone, .given_up = posts_give_up};
    const struct delivery_message message = {.kind = LETTER_INCOMING,
                                             .name = post->sender,
                                             .subject = post->number,
                                             .term = post->payload,
                                             .is_cast = post->is_cast,
                                             .is_first = post->is_first || !posts_may_be_exposed(c->step->gate, post)};
    if (post->withdrawn)
        return posts_finish(c, m, posts_refuse(c->step, post));
    return post->is_cast || posts_round_has_time(c, m) ? deliver(c->step, m, &message, &ops, post)
                                                       : posts_skip(c, m, post);
}

/* ---- Reserved posts ---- */

static int posts_reserve(struct coroutine *c, struct message *m, mesh_bytes name, struct letter_attempt *reservation)
{
    struct gate *g = c->step->gate;
    int rc = MESH_OK;
    if (reservation->nonce == 0) {
        if (g->rows != NULL && g->rows->reservations >= posts_reservations_max)
            return limit_refuse(c->self.runtime->limits, LIMIT_POSTS, MESH_EBUSY);
        reservation->nonce = posts_random_id(g->version.activation + g->step);
        rc = delivery_put_row(gate_rows(g), LETTER_INCOMING, name, reservation);
    }
    LOCAL_BUF(reply);
    if (rc == MESH_OK)
        rc = mesh_build(&reply, "{:reserved, ~u}", reservation->nonce);
    if (rc == MESH_OK)
        posts_reply(c, m, mesh_buf_term(&reply));
    return rc;
}

/* Handles a reserved post in any phase. Not inlined, because the buffer for the name would enlarge the stack frame for
 * every other post. */
__attribute__((noinline)) static enum fate posts_receive_reserved(struct coroutine *c, struct message *m,
                                                                  struct posts_incoming post)
{
    char name[POSTS_KEY_BYTES];
    struct letter_attempt reservation;
    uint64_t nonce;
    int rc = MESH_OK;
    post.sender = posts_reservation_name(name, post.sender, post.number);
    (void)delivery_read_row(c->step->gate->rows, LETTER_INCOMING, post.sender, post.number, &reservation);
    if (mesh_match(post.phase, ":reserve") == MESH_OK) {
        rc = posts_reserve(c, m, post.sender, &reservation);
    } else if (mesh_match(post.phase, ":release") == MESH_OK) {
        rc = delivery_drop_row(c->step->gate->rows, LETTER_INCOMING, post.sender);
        if (rc == MESH_OK)
            posts_acknowledge(c, &post, true);
    } else if (mesh_match(post.phase, "~u", &nonce) != MESH_OK || nonce == 0) {
        rc = MESH_EBADTERM;
    } else if (nonce == reservation.nonce && reservation.returned == LETTER_NOT_RETURNED) {
        return posts_receive_new(c, m, &post);
    } else {
        tracing_note_repeat(c);
        posts_acknowledge(c, &post, nonce == reservation.nonce);
    }
    return posts_finish(c, m, rc);
}

/* ---- Marked posts ---- */

/* Deletes the rows of a stream of saved casts. */
static int posts_retire(struct coroutine *c, const struct posts_incoming *post)
{
    struct rows *rows = c->step->gate->rows;
    int rc = delivery_drop_row(rows, LETTER_INCOMING, post->sender);
    if (rc == MESH_OK)
        rc = rows_drop(rows, STORE_MARK, post->sender);
    if (rc == MESH_OK)
        posts_acknowledge(c, post, false);
    return rc;
}

enum fate posts_receive(struct runtime *rt, struct coroutine *c, struct actor *a, struct message *m)
{
    char key[POSTS_KEY_BYTES];
    struct posts_incoming post;
    struct posts_mark mark;
    int rc = posts_decode_incoming(m, key, &post);
    if (rc == MESH_OK && post.phase.data != NULL && !post.is_cast)
        return posts_receive_reserved(c, m, post);
    if (rc == MESH_OK)
        rc = posts_load_mark(c, post.sender, &mark);
    if (rc != MESH_OK)
        return posts_finish(c, m, rc);
    if (post.phase.data != NULL)
        return posts_finish(c, m,
                            mesh_match(post.phase, ":retire") == MESH_OK ? posts_retire(c, &post) : MESH_EBADTERM);
    /* A mark that records a refusal must stay until the sender has saved the return. Only a post that is sent as the
     * head of its queue proves that it has. */
    const bool is_next = post.predecessor == 0 || (mark.number == post.predecessor && !mark.refused);
    if (post.number > mark.number)
        return is_next ? posts_receive_new(c, m, &post) : posts_skip(c, m, &post);
    tracing_note_repeat(c);
    posts_acknowledge(c, &post, mark.refused && mark.number == post.number);
    return process_after_handler(rt, c, a, m, MESH_OK);
}

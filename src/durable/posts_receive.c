/* The receiving side of posts (exactly-once casts between durable processes): drops duplicates and acknowledges.
 *
 * A post travels as a call, to reuse routing and replies, but the handler sees a cast. The payload is {Capability,
 * Module, Id, Number, Withdrawn, Payload}: the sender, the post's number, and whether the sender is taking it back. The
 * acknowledgement is sent when the step is saved. It is :refused if the post will never be handled, else nil. */
#include "durable/posts.h"

#include "durable/durable.h"
#include "durable/posts_marks.h"
#include "durable/rows.h"
#include "runtime/actor.h"
#include "runtime/coroutine.h"
#include "runtime/message.h"
#include "runtime/process.h"
#include "runtime/process_activation.h"
#include "runtime/runtime.h"
#include "runtime/ticket.h"
#include "runtime/tracing.h"
#include "runtime/worker.h"

uint32_t posts_marks_cached = 4096;

struct posts_incoming {
    mesh_bytes sender; /* posts_key */
    uint64_t number;
    bool withdrawn;
    mesh_term payload;
};

static int posts_decode_incoming(mesh_term term, char key[POSTS_KEY_BYTES], struct posts_incoming *post)
{
    mesh_bytes capability, module, id;
    int rc = mesh_match(term, "{~b, ~b, ~b, ~u, ~o, ~t}", &capability, &module, &id, &post->number, &post->withdrawn,
                        &post->payload);
    if (rc != MESH_OK || capability.len > 255 || module.len > 255 || id.len > MESH_ID_MAX)
        return MESH_EBADTERM;
    post->sender = (mesh_bytes){key, posts_key(key, capability, module, id)};
    return MESH_OK;
}

/* Runs the handler with the post as a cast. */
static int posts_run(struct coroutine *c, struct actor *a, struct message *m, mesh_term payload)
{
    c->gate->indivisible = true;
    m->kind = MESSAGE_CAST;
    const int rc = process_run_handler(c->worker, c, a, m, payload);
    m->kind = MESSAGE_CALL;
    return rc == MESH_EREPLIED ? MESH_OK : rc;
}

static void posts_acknowledge(struct coroutine *c, struct message *m, bool refused)
{
    static const uint8_t atom[] = {119, 7, 'r', 'e', 'f', 'u', 's', 'e', 'd'};
    const mesh_from from = {m, atomic_load_explicit(&m->ticket, memory_order_relaxed)};
    user_begin(c->worker);
    (void)ticket_answer(from, refused ? (mesh_term){.data = atom, .len = sizeof atom} : (mesh_term){0});
    (void)user_end(c);
}

/* Handles a new post, or refuses a withdrawn one, and advances the sender's mark. */
static int posts_apply(struct coroutine *c, struct actor *a, struct message *m, const struct posts_incoming *post)
{
    int rc = post->withdrawn ? MESH_OK : posts_run(c, a, m, post->payload);
    if (rc == MESH_OK)
        rc = posts_put_mark(gate_rows(c->gate), post->sender, (struct posts_mark){post->number, post->withdrawn});
    return rc;
}

/* Gets a sender's mark, from the store if it was evicted from memory. */
static int posts_find_mark(struct coroutine *c, mesh_bytes sender, struct posts_mark *mark)
{
    struct rows *rows = c->gate->rows;
    int rc = MESH_OK;
    /* A post adds at most one mark, so the count cannot skip a multiple of the limit. */
    if (rows != NULL && rows_count(rows, STORE_MARK) % posts_marks_cached == 0 &&
        store_can_find(c->gate->runtime->durable->store))
        rows_evict(rows, STORE_MARK);
    if (rows != NULL && rows->incomplete && rows_find(rows, STORE_MARK, sender) == NULL)
        rc = durable_find(c, STORE_MARK, sender);
    *mark = posts_mark_of(rows, sender);
    return rc;
}

bool posts_receive(struct runtime *rt, struct coroutine *c, struct actor *a, struct message *m)
{
    char key[POSTS_KEY_BYTES];
    struct posts_incoming post;
    struct posts_mark mark;
    int rc = posts_decode_incoming(payload_term(&m->body), key, &post);
    if (rc == MESH_OK)
        rc = posts_find_mark(c, post.sender, &mark);
    if (rc != MESH_OK) { /* not handled; the sender retries */
        tracing_fail(c, rc, (mesh_term){0});
        ticket_fail(rt, c->worker, m, rc, (mesh_term){0});
        return process_after_handler(rt, c, a, m, MESH_OK);
    }
    if (post.number <= mark.number || post.withdrawn)
        tracing_note_repeat(c);
    if (post.number > mark.number) {
        rc = posts_apply(c, a, m, &post);
        mark = (struct posts_mark){post.number, post.withdrawn};
    }
    if (rc != MESH_OK)
        return !process_crash(rt, c->worker, c, a, m, rc);
    posts_acknowledge(c, m, mark.refused && mark.number == post.number);
    return process_after_handler(rt, c, a, m, MESH_OK);
}

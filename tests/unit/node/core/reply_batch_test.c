/* Tests of the batches that pass replies between workers. Single-threaded: the test acts as both workers. */
#include "support/check.h"

#include "actor/runtime/runtime.h"
#include "base/util/alloc.h"
#include "node/core/calls/pending_calls.h"
#include "node/core/calls/requests.h"
#include "node/core/links.h"
#include "node/core/membership.h"
#include "support/fixtures/callbacks.h"

enum { WORKERS = 3, MOST = 1000 };

static int sent;

/* Completed calls forward their replies here, where they are counted. */
static int count_sent(void *peer, mesh_bytes message, struct block *block, struct send_options opts)
{
    (void)peer, (void)message, (void)block, (void)opts;
    sent++;
    return MESH_OK;
}

static const struct transport_ops ops = {.send = count_sent, .close = do_nothing, .release = do_nothing};

struct fixture {
    struct runtime *rt;
    struct membership *m;
    struct node_link *link;
    struct pending_calls *table;
};

static struct fixture begin(void)
{
    struct fixture f = {must_calloc(1, sizeof *f.rt), must_calloc(1, sizeof *f.m), must_calloc(1, sizeof *f.link),
                        pending_create(1, WORKERS)};
    f.rt->options.max_message = MESH_BUF_MAX_BYTES;
    f.rt->workers = must_align(_Alignof(struct worker), WORKERS * sizeof *f.rt->workers);
    for (uint32_t i = 0; i < WORKERS; i++) {
        f.rt->workers[i].runtime = f.rt;
        f.rt->workers[i].index = i;
    }
    f.m->runtime = f.rt;
    f.m->transport.ops = &ops;
    reply_batches_init(&f.m->replies, WORKERS);
    f.link->m = f.m;
    atomic_init(&f.link->refs, 1);
    atomic_init(&f.link->calls, f.table);
    pending_open(f.table, f.link);
    sent = 0;
    return f;
}

static void end(struct fixture *f)
{
    struct list rest;
    list_init(&rest);
    pending_close(f->table, &rest);
    assert_true(list_is_empty(&rest));
    link_drop(f->link);
    pending_destroy(f->table);
    reply_batches_fini(&f->m->replies);
    free(f->rt->workers);
    free(f->rt);
    free(f->m);
}

/* Adds a pending call of worker w (NULL: of no worker), and returns its number. */
static uint64_t call(struct fixture *f, const struct worker *w)
{
    struct reservation res;
    uint64_t due_ns = UINT64_MAX;
    struct request *q = must_calloc(1, sizeof *q);
    q->from = link_hold(f->link);
    assert_int_equal(pending_reserve(f->table, w, true, mesh_str("test"), MOST, &res), MESH_OK);
    assert_true(pending_insert(&res, q, &due_ns));
    pending_release(&res);
    return res.number;
}

static bool leave(struct fixture *f, struct worker *reader, uint64_t number, enum envelope_op op)
{
    struct envelope e;
    struct encoded_message encoded;
    envelope_clear(&e, op);
    e.number = number;
    assert_int_equal(envelope_write(&e, &encoded), MESH_OK);
    bool left = reply_batches_add(f->link, reader, envelope_reply_number(encoded.bytes), encoded.bytes);
    encoded_fini(&encoded);
    return left;
}

TEST(test_replies_go_to_calling_worker)
{
    struct fixture f = begin();
    struct worker *w = f.rt->workers;
    uint64_t own = call(&f, &w[0]), other = call(&f, &w[2]), nobodys = call(&f, NULL);
    assert_false(leave(&f, &w[0], own, ENVELOPE_REPLY));
    assert_false(leave(&f, &w[0], nobodys, ENVELOPE_REPLY));
    assert_false(leave(&f, NULL, other, ENVELOPE_REPLY));
    assert_false(leave(&f, &w[0], other, ENVELOPE_MOVED));
    assert_true(leave(&f, &w[0], other, ENVELOPE_REPLY));
    assert_true(leave(&f, &w[1], own, ENVELOPE_REPLY));
    assert_int_equal(sent, 0);
    worker_deliver(&w[2]);
    assert_int_equal(sent, 0); /* The batch is held while the reader is still reading. */
    worker_deliver(&w[0]);
    assert_int_equal(sent, 0);
    worker_deliver(&w[2]);
    assert_int_equal(sent, 1);
    worker_deliver(&w[1]);
    assert_int_equal(sent, 1);
    worker_deliver(&w[0]);
    assert_int_equal(sent, 2);
    request_free(pending_take(f.table, nobodys));
    end(&f);
}

/* Replies received before a link goes down are delivered, however late the caller's worker runs. */
TEST(test_a_link_that_ends)
{
    struct fixture f = begin();
    struct worker *w = f.rt->workers;
    assert_true(leave(&f, &w[0], call(&f, &w[1]), ENVELOPE_REPLY));
    assert_true(leave(&f, &w[0], call(&f, &w[1]), ENVELOPE_REPLY));
    assert_true(leave(&f, &w[0], call(&f, &w[2]), ENVELOPE_REPLY));
    reply_batches_flush(&f.m->replies, &w[0]);
    assert_int_equal(sent, 3);
    /* The batch's wake-up is still pending, and also delivers the replies added since. */
    assert_true(leave(&f, &w[0], call(&f, &w[1]), ENVELOPE_REPLY));
    worker_deliver(&w[0]);
    worker_deliver(&w[1]);
    assert_int_equal(sent, 4);
    worker_deliver(&w[2]);
    assert_int_equal(sent, 4);
    end(&f);
}

/* A full batch refuses further replies. */
TEST(test_full_batch)
{
    struct fixture f = begin();
    struct worker *w = f.rt->workers;
    uint64_t numbers[MOST];
    int left = 0, more = 0;
    for (numbers[0] = call(&f, &w[1]); leave(&f, &w[0], numbers[left], ENVELOPE_REPLY); numbers[left] = call(&f, &w[1]))
        assert_true(++left < MOST);
    assert_true(left > 100);
    worker_deliver(&w[0]);
    worker_deliver(&w[1]);
    assert_int_equal(sent, left);
    more = leave(&f, &w[0], numbers[left], ENVELOPE_REPLY);
    worker_deliver(&w[0]);
    worker_deliver(&w[1]);
    assert_int_equal(more, 1);
    assert_int_equal(sent, left + 1);
    end(&f);
}

/* Tests of the table of calls that await a peer's reply, and of the route cache. */
#include "support/check.h"

#include <mesh/pattern.h>

#include "actor/runtime/routing/route.h"
#include "actor/runtime/runtime.h"
#include "base/placement/phash2.h"
#include "base/term/frame/frame.h"
#include "base/util/alloc.h"
#include "node/core/calls/pending_calls.h"
#include "node/core/calls/requests.h"
#include "node/core/links.h"
#include "node/core/membership.h"
#include "support/fixtures/callbacks.h"
#include "support/limits.h"
#include "support/refuse.h"

enum { SLOT = 7, MOST = 1000 };

static int released;

static void release(void *peer)
{
    (void)peer;
    released++;
}

static const struct transport_ops ops = {.release = release};

/* A pending-call table whose link is up. */
struct fixture {
    struct membership *m;
    struct node_link *link;
    struct pending_calls *table;
};

static struct fixture begin(void)
{
    struct fixture f = {must_calloc(1, sizeof *f.m), must_calloc(1, sizeof *f.link), pending_create(SLOT, 2)};
    f.m->transport.ops = &ops;
    f.m->runtime = must_calloc(1, sizeof *f.m->runtime);
    f.m->runtime->limits = limits_create(do_nothing, NULL);
    f.link->m = f.m;
    atomic_init(&f.link->refs, 1);
    pending_open(f.table, f.link);
    released = 0;
    return f;
}

static void end(struct fixture *f)
{
    struct list rest;
    list_init(&rest);
    pending_close(f->table, &rest);
    link_drop(f->link);
    assert_true(list_is_empty(&rest));
    assert_int_equal(released, 1);
    for (uint32_t i = 0; i < f->table->part_count; i++) /* The table of a peer that has left keeps no entries. */
        assert_null(f->table->parts[i].entries);
    pending_destroy(f->table);
    free(f->m->runtime->limits);
    free(f->m->runtime);
    free(f->m);
}

static struct reservation enter(struct fixture *f, bool call)
{
    struct reservation res;
    assert_int_equal(pending_reserve(f->table, NULL, call, mesh_str("test"), MOST, &res), MESH_OK);
    assert_ptr_equal(res.link, f->link);
    pending_release(&res);
    return res;
}

static struct request *a_request(uint64_t deadline_ns)
{
    struct request *q = must_calloc(1, sizeof *q);
    q->deadline_ns = deadline_ns;
    return q;
}

static struct reservation keep(struct fixture *f, struct request *q)
{
    uint64_t due_ns = UINT64_MAX;
    struct reservation res = enter(f, true);
    assert_true(pending_insert(&res, q, &due_ns));
    return res;
}

static uint64_t waiting(struct fixture *f)
{
    struct membership_stats stats = {0};
    pending_add_stats(f->table, &stats);
    return stats.requests;
}

TEST(test_a_call_is_taken_once)
{
    struct fixture f = begin();
    struct request *one = a_request(0), *two = a_request(0);
    struct reservation first = keep(&f, one), second = keep(&f, two), cast = enter(&f, false);
    assert_true(first.number != 0 && first.number != second.number && second.number != cast.number);
    assert_int_equal(waiting(&f), 2);
    assert_ptr_equal(pending_take(f.table, second.number), two);
    assert_null(pending_take(f.table, second.number));
    assert_ptr_equal(pending_take(f.table, first.number), one);
    assert_null(pending_take(f.table, cast.number));
    assert_null(pending_take(f.table, 0));
    assert_null(pending_take(f.table, UINT64_MAX));
    assert_int_equal(waiting(&f), 0);
    /* An entry is reused, but under another call number. */
    struct reservation third = keep(&f, one);
    assert_true(third.number != first.number && third.number != second.number);
    assert_null(pending_take(f.table, first.number));
    assert_ptr_equal(pending_take(f.table, third.number), one);
    free(one);
    free(two);
    end(&f);
}

TEST(test_cancelled_reservation)
{
    struct fixture f = begin();
    struct reservation res = enter(&f, true);
    assert_null(pending_take(f.table, res.number)); /* A reply to a call that has not been sent finds nothing. */
    assert_int_equal(waiting(&f), 1);
    pending_cancel(&res);
    assert_int_equal(waiting(&f), 0);
    end(&f);
}

TEST(test_the_limit)
{
    struct fixture f = begin();
    static struct reservation passes[MOST];
    struct reservation more;
    for (int i = 0; i < MOST; i++)
        passes[i] = enter(&f, true);
    assert_int_equal(pending_reserve(f.table, NULL, true, mesh_str("test"), MOST, &more), MESH_EBUSY);
    assert_int_equal(times_reached_in(f.m->runtime->limits, "peer_calls"), 1);
    (void)enter(&f, false); /* Casts do not count, since they await no reply. */
    for (int i = 0; i < MOST; i++)
        pending_cancel(&passes[i]);
    more = enter(&f, true);
    pending_cancel(&more);
    /* The supply of call numbers is limited too. */
    static struct reservation all[PENDING_CALLS_MAX];
    for (int i = 0; i < PENDING_CALLS_MAX; i++) {
        assert_int_equal(pending_reserve(f.table, NULL, true, mesh_str("test"), UINT32_MAX, &all[i]), MESH_OK);
        pending_release(&all[i]);
    }
    assert_int_equal(pending_reserve(f.table, NULL, true, mesh_str("test"), UINT32_MAX, &more), MESH_EBUSY);
    for (int i = 0; i < PENDING_CALLS_MAX; i++)
        pending_cancel(&all[i]);
    end(&f);
}

TEST(test_a_link_that_ends)
{
    struct fixture f = begin();
    struct request *q = a_request(5);
    struct reservation kept = keep(&f, q), written = enter(&f, true), more;
    struct list lost;
    uint64_t due_ns = UINT64_MAX;
    list_init(&lost);
    pending_close(f.table, &lost);
    assert_ptr_equal(lost.next, &q->item.in);
    list_remove(lost.next);
    assert_true(list_is_empty(&lost));
    assert_null(pending_take(f.table, kept.number));
    assert_false(pending_insert(&written, q, &due_ns));
    pending_cancel(&written);
    assert_int_equal(pending_reserve(f.table, NULL, true, mesh_str("test"), MOST, &more), MESH_EMOVED);
    assert_int_equal(pending_reserve(f.table, NULL, false, mesh_str("test"), MOST, &more), MESH_EMOVED);
    pending_close(f.table, &lost);
    assert_true(pending_due_ns(f.table) == UINT64_MAX);
    /* The peer comes back. */
    pending_open(f.table, f.link);
    struct reservation again = keep(&f, q);
    assert_null(pending_take(f.table, kept.number));
    assert_ptr_equal(pending_take(f.table, again.number), q);
    free(q);
    end(&f);
}

TEST(test_expired_calls)
{
    struct fixture f = begin();
    struct request *never = a_request(0), *soon = a_request(1000), *later = a_request(UINT64_C(1) << 40);
    struct reservation n = keep(&f, never), s = enter(&f, true), l;
    struct list late;
    uint64_t due_ns = UINT64_MAX;
    list_init(&late);
    assert_true(pending_due_ns(f.table) == UINT64_MAX);
    assert_true(pending_insert(&s, soon, &due_ns) && due_ns == 1000);
    due_ns = UINT64_MAX;
    l = enter(&f, true);
    assert_true(pending_insert(&l, later, &due_ns) && due_ns == UINT64_MAX);
    pending_collect_expired(f.table, 999, &late);
    assert_true(list_is_empty(&late));
    pending_collect_expired(f.table, 1000, &late);
    assert_ptr_equal(late.next, &soon->item.in);
    assert_ptr_equal(late.prev, late.next);
    assert_true(pending_due_ns(f.table) == later->deadline_ns);
    assert_null(pending_take(f.table, s.number));
    assert_ptr_equal(pending_take(f.table, l.number), later);
    assert_ptr_equal(pending_take(f.table, n.number), never);
    free(never);
    free(soon);
    free(later);
    end(&f);
}

/* For a call that began on this node, a reply yields its message. For a forwarded call, it yields the whole request. */
TEST(test_replies)
{
    struct fixture f = begin();
    struct message message = {0}, *answered;
    struct request *own = a_request(0), *passed = a_request(0);
    own->message = &message;
    passed->from = f.link;
    struct reservation o = keep(&f, own), p = keep(&f, passed);
    assert_ptr_equal(pending_take_replied(f.table, p.number, &answered), passed);
    assert_null(answered);
    assert_null(pending_take_replied(f.table, o.number, &answered));
    assert_ptr_equal(answered, &message);
    assert_null(pending_take_replied(f.table, o.number, &answered));
    assert_null(answered);
    free(passed);
    end(&f);
}

/* Adds a call to the table. The id's memory is gone when this returns, as that of a real caller may be. */
static int put(struct fixture *f, struct class *class, struct message *message, uint64_t *number)
{
    char id[PENDING_ID_MAX];
    const struct route r = {.class = class, .id = {id, sizeof id}, .message = message};
    uint64_t due_ns = UINT64_MAX;
    memset(id, 'x', sizeof id);
    message->kind = MESSAGE_CALL;
    struct pending_part *part = pending_lock(f->table, NULL);
    const int rc = pending_put(f->table, part, &r, NULL, 4, number, &due_ns);
    pending_unlock(part);
    memset(id, 0, sizeof id);
    return rc;
}

static void assert_is_request_of(struct request *q, const struct class *class, const struct message *message)
{
    assert_non_null(q);
    assert_true(q->message == message && q->class == class && !q->cast && q->deadline_ns == message->deadline_ns);
    assert_true(q->id.len == PENDING_ID_MAX && q->space[0] == 'x' && q->space[PENDING_ID_MAX - 1] == 'x');
    assert_int_equal(q->hash, phash2_binary(q->id));
    request_free(q);
}

TEST(test_a_typed_call_ends_without_memory_for_its_term)
{
    struct fixture f = begin();
    struct class class = {.index = 1};
    const uint32_t head = frame_head(FRAME_TAG_CALL, frame_intern(mesh_str("'add'(c)c")));
    const uint8_t frame[] = {(uint8_t)head, (uint8_t)(head >> 8), (uint8_t)(head >> 16), (uint8_t)(head >> 24), 5};
    struct message call = {.body = {frame, sizeof frame, NULL}};
    uint64_t number = 0;
    assert_int_equal(put(&f, &class, &call, &number), MESH_OK);
    refuse_spare_calloc();
    refuse_after(0);
    struct request *q = pending_take(f.table, number);
    assert_non_null(q);
    assert_int_equal(request_make_term(q), MESH_ENOMEM);
    assert_false(refuse_end());
    assert_int_equal(request_make_term(q), MESH_OK);
    assert_int_equal(mesh_match(q->payload, "{:add, 5}"), MESH_OK);
    request_free(q);
    block_release(call.term);
    end(&f);
}

/* Of four calls, one is answered, one is redirected, one expires, and the last loses its link. */
TEST(test_calls_without_a_request)
{
    struct fixture f = begin();
    struct class class = {.index = 1};
    struct message calls[] = {{.deadline_ns = 0}, {.deadline_ns = 90}, {.deadline_ns = 50}, {.waiter = WAITER_PEER}},
                   *answered;
    uint64_t numbers[4] = {0}, none;
    struct list out;
    for (int i = 0; i < 4; i++) {
        assert_int_equal(pending_count_forwarded(f.table), 0);
        assert_int_equal(put(&f, &class, &calls[i], &numbers[i]), MESH_OK);
    }
    assert_int_equal(pending_count_forwarded(f.table), 1);
    assert_int_equal(put(&f, &class, &calls[0], &none), MESH_EBUSY);
    assert_int_equal(pending_due_ns(f.table), 50);
    assert_null(pending_take_replied(f.table, numbers[0], &answered));
    assert_ptr_equal(answered, &calls[0]);
    assert_is_request_of(pending_take(f.table, numbers[1]), &class, &calls[1]);
    list_init(&out);
    pending_collect_expired(f.table, 50, &out);
    assert_is_request_of((struct request *)out.next, &class, &calls[2]);
    list_init(&out);
    pending_close(f.table, &out);
    assert_is_request_of((struct request *)out.next, &class, &calls[3]);
    assert_int_equal(waiting(&f), 0);
    assert_int_equal(put(&f, &class, &calls[0], &none), MESH_EMOVED);
    pending_open(f.table, f.link);
    end(&f);
}

/* ---- Routes ---- */

TEST(test_reservations_are_awaited)
{
    struct fixture f = begin();
    struct reservation res;
    assert_true(link_await_reservations(f.link));
    assert_int_equal(pending_reserve(f.table, NULL, false, mesh_str("test"), MOST, &res), MESH_OK);
    assert_false(link_await_reservations(f.link));
    pending_release(&res);
    assert_true(link_await_reservations(f.link));
    end(&f);
}

TEST(test_routes)
{
    struct route_cache *routes = must_calloc(1, sizeof *routes);
    struct class a = {.index = 0}, b = {.index = 3}, last = {.index = CLASS_INDEXES - 1};
    route_cache_store(routes, &a, 10, 4, 1); /* This is ignored, because no view is open. */
    route_cache_open(routes, false, true);
    assert_int_equal(route_cache_find(routes, &a, 4), 0);
    route_cache_store(routes, &a, 10, 4, 1);
    route_cache_store(routes, &b, 65536, 65535, 1023);
    route_cache_store(routes, &last, 65536, 20000, 512);
    assert_int_equal(route_cache_find(routes, &a, 4), 1);
    assert_int_equal(route_cache_find(routes, &a, 1234567894), 1);
    assert_int_equal(route_cache_find(routes, &a, 5), 0);
    assert_int_equal(route_cache_find(routes, &b, 65535), 1023);
    assert_int_equal(route_cache_find(routes, &b, 4), 0);
    assert_int_equal(route_cache_find(routes, &last, 20000), 512);
    /* This shard maps to the same cell. */
    assert_int_equal(route_cache_find(routes, &last, 20000 - (1 << ROUTE_CACHE_CELL_BITS)), 0);

    route_cache_close(routes);
    assert_int_equal(route_cache_find(routes, &a, 4), 0);
    route_cache_open(routes, false, false); /* The view has not changed. */
    assert_int_equal(route_cache_find(routes, &a, 4), 1);
    route_cache_close(routes);
    route_cache_open(routes, true, true);
    assert_int_equal(route_cache_find(routes, &a, 4), 0);
    route_cache_store(routes, &a, 11, 4, 2);
    assert_int_equal(route_cache_find(routes, &a, 15), 2);
    free(routes);
}

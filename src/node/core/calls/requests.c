/* Lifecycle of calls and casts that wait for a route or a peer: allocation, queueing, parking, expiry, failure. */
#include "node/core/calls/requests.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/call/ticket.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/runtime.h"
#include "base/placement/phash2.h"
#include "base/term/frame/frame.h"
#include "base/term/traceparent.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/minmax.h"
#include "node/beam/beam.h"
#include "node/core/calls/pending_calls.h"
#include "node/core/calls/recalls.h"
#include "node/core/calls/relay.h"
#include "node/core/links.h"
#include "node/core/membership.h"
#include "node/core/node.h"

/* The most consecutive reroutes of a request. After that, it waits until its shard changes. */
enum { REQUEST_TRIES_MAX = 4 };

void requests_init(struct requests *requests)
{
    for (size_t i = 0; i < REQUEST_BUCKETS; i++)
        list_init(&requests->parked[i]);
    wheel_init(&requests->deadlines, WHEEL_COARSE, clock_now_ns());
}

static struct request *request_alloc(size_t room)
{
    struct request *q = malloc(sizeof *q + room);
    if (q != NULL)
        *q = (struct request){.item.kind = RUNNER_REQUEST};
    return q;
}

void request_free(struct request *q)
{
    assert(!q->cast || !q->accepted);
    beam_detach(q);
    link_drop(q->from);
    block_release(q->block);
    free(q);
}

/* Fills q from a local message. q must be zeroed, with space for the id. */
static struct request *request_fill(struct request *q, const struct route *r, uint32_t hash)
{
    struct message *message = r->message;
    q->item.kind = RUNNER_REQUEST;
    q->message = message;
    q->class = r->class;
    q->cast = message->kind == MESSAGE_CAST;
    q->once = message_once_of(message);
    q->deadline_ns = q->cast ? clock_now_ns() + (uint64_t)CAST_WAIT_MS * 1000000 : message->deadline_ns;
    q->capability = r->class->capability_name;
    q->module = r->class->module_name;
    copy_bytes(q->space, r->id.data, r->id.len);
    q->id = (mesh_bytes){q->space, r->id.len};
    q->payload = payload_value(&message->body);
    if (message->init_arg.data != NULL)
        q->init_arg = payload_term(&message->init_arg);
    q->traceparent = tracing_of_message(message);
    q->hash = hash;
    q->chain_count = message->chain_count;
    q->chain = message->chain;
    return q;
}

struct request *request_from_message(const struct route *r, uint32_t hash)
{
    struct request *q = request_alloc(r->id.len);
    if (q == NULL || request_make_term(request_fill(q, r, hash)) == MESH_OK)
        return q;
    free(q);
    return NULL;
}

int request_make_term(struct request *q)
{
    if (!frame_is(q->payload))
        return MESH_OK;
    if (!message_make_term(q->message))
        return MESH_ENOMEM;
    q->payload = message_term(q->message);
    return MESH_OK;
}

struct request *request_from_call(const struct route *r, uint32_t hash)
{
    return request_fill(must_calloc(1, sizeof(struct request) + r->id.len), r, hash);
}

/* Returns the part of `copy` that corresponds to `view`, a part of `bytes`. */
static mesh_bytes request_in_copy(mesh_bytes view, mesh_bytes bytes, const struct block *copy)
{
    if (view.data != NULL)
        view.data = copy->bytes + ((const uint8_t *)view.data - (const uint8_t *)bytes.data);
    return view;
}

static mesh_term request_term_in_copy(mesh_term term, mesh_bytes bytes, const struct block *copy)
{
    term.data = request_in_copy((mesh_bytes){term.data, term.len}, bytes, copy).data;
    /* The original's owner may be the block in which it arrived. */
    term.owner = term.data != NULL ? MESH_TERM_SOUND : NULL;
    return term;
}

static uint64_t request_deadline_ns(const struct envelope *e, uint64_t now_ns)
{
    bool waits_less = e->op == ENVELOPE_CAST && (e->left_ms == 0 || e->left_ms > CAST_WAIT_MS);
    return request_deadline_in(waits_less ? CAST_WAIT_MS : e->left_ms, now_ns);
}

/* Copies a peer's request, and sets *payload to its term in the copy. Typed arguments, which are the last bytes of a
 * request, are converted to a term, since a request that waits may be forwarded to any node. Returns NULL if out of
 * memory. */
static struct block *request_copy(mesh_bytes bytes, const struct envelope *e, mesh_term *payload)
{
    const bool is_typed = frame_is(e->payload);
    const size_t kept = is_typed ? bytes.len - e->payload.len : bytes.len;
    struct block *copy = block_create(kept + (is_typed ? frame_term_room(e->payload) : 0));
    if (copy == NULL)
        return NULL;
    memcpy(copy->bytes, bytes.data, kept);
    *payload = request_term_in_copy(e->payload, bytes, copy);
    if (!is_typed)
        return copy;
    payload->len = (size_t)(frame_write_term(e->payload, copy->bytes + kept) - payload->data);
    copy = block_shorten(copy, kept + payload->len);
    payload->data = copy->bytes + kept;
    return copy;
}

struct request *request_from_peer(struct node_link *from, mesh_bytes bytes, const struct envelope *e)
{
    mesh_term payload;
    struct block *copy = request_copy(bytes, e, &payload);
    struct request *q = copy != NULL ? request_alloc(e->chain_count * sizeof *e->chain) : NULL;
    if (q == NULL) {
        block_release(copy);
        return NULL;
    }
    q->block = copy;
    q->from = link_hold(from);
    q->from_number = e->op == ENVELOPE_CALL ? e->number : 0;
    q->cast = e->op == ENVELOPE_CAST;
    q->once = e->once;
    q->stamp = e->clock;
    q->hops = (uint8_t)e->hops;
    q->followed = e->followed;
    q->direct = e->hops == 1 && e->way == ENVELOPE_DEFAULT;
    q->woken = e->way == ENVELOPE_RETURNED; /* a returned cast gets another hop, even back to the peer */
    q->deadline_ns = request_deadline_ns(e, clock_now_ns());
    q->parked_ns = q->cast && e->left_ms < CAST_WAIT_MS ? clock_now_ns() : 0;
    q->capability = request_in_copy(e->capability, bytes, copy);
    q->module = request_in_copy(e->module, bytes, copy);
    q->id = request_in_copy(e->id, bytes, copy);
    q->payload = payload;
    q->init_arg = request_term_in_copy(e->init_arg, bytes, copy);
    q->traceparent = request_in_copy(traceparent_bytes(e->traceparent), bytes, copy).data;
    q->hash = phash2_binary(q->id);
    q->chain_count = e->chain_count;
    memcpy(q->space, e->chain, e->chain_count * sizeof *e->chain);
    q->chain = (const struct chain_entry *)q->space;
    return q;
}

/* ---- ending ---- */

void request_report_dropped(struct membership *m, mesh_bytes capability, mesh_bytes module, int error,
                            enum discard_cause cause)
{
    pthread_mutex_lock(&m->lock);
    m->stats.dropped++;
    pthread_mutex_unlock(&m->lock);
    discard(m->runtime, NULL, DISCARD_CAST, cause);
    discard_log_cast(m->runtime, cause, capability, module, error);
}

bool request_is_remote_call(const struct message *call)
{
    return call->waiter == WAITER_PEER && call->once != MESSAGE_ONCE_POST;
}

bool request_has_remote_caller(const struct request *q)
{
    return !q->cast && (q->from != NULL || request_is_remote_call(q->message));
}

void request_finish_cast(struct membership *m, struct worker *w, struct request *q)
{
    assert(q->cast);
    if (q->message != NULL)
        message_finish(m->runtime, w, q->message);
    q->accepted = false;
    request_free(q);
}

void request_end(struct membership *m, struct worker *w, struct request *q, int error)
{
    assert(q->state == REQUEST_FREE);
    if (q->cast) {
        request_report_dropped(m, q->capability, q->module, error, discard_cause_of(error));
        if (q->message != NULL)
            stats_note(m->runtime, w, class_index_of(q->class), COUNT_DROPPED);
        request_finish_cast(m, w, q);
        return;
    }
    if (q->from != NULL)
        relay_reject(m, q->from, q->from_number, error);
    if (q->message != NULL)
        ticket_end(m->runtime, w, q->message, error, (mesh_term){0}, 0, NULL);
    request_free(q);
}

void request_end_all(struct membership *m, struct list *requests, int error)
{
    LIST_FOR_EACH_SAFE (struct request, q, requests, item.in)
        request_end(m, NULL, q, error);
    list_init(requests);
}

/* ---- requests that must not be overtaken ---- */

/* Release: pairs with the acquire in request_count_ahead and routing_has_waiting. A sender that reads a count of 0 can
 * therefore rely on its earlier requests being in the mailbox. */
void request_count_waiting(struct membership *m, uint32_t key, bool waits)
{
    const uint32_t change = waits ? 1 : UINT32_MAX;
    atomic_fetch_add_explicit(&m->requests.waiting[key % REQUEST_CELLS], change, memory_order_release);
    atomic_fetch_add_explicit(&m->runtime->routing.waiting, change, memory_order_release);
}

uint32_t request_count_ahead(struct membership *m, uint32_t key)
{
    return atomic_load_explicit(&m->requests.waiting[key % REQUEST_CELLS], memory_order_acquire);
}

uint32_t request_places_max(const struct membership *m)
{
    return (m->max_requests + 3) / 4;
}

/* Read the shard's counter first: a recalled request enters its id's counter before the shard's counter drops. */
bool request_has_waiting(void *context, const struct class *class, mesh_bytes id)
{
    const uint32_t hash = phash2_binary(id);
    return request_count_ahead(context, hash % class->capability->shards) > 0 || request_count_ahead(context, hash) > 0;
}

void request_on_reopened(void *context, const struct class *class, uint32_t shard)
{
    struct membership *m = context;
    pthread_mutex_lock(&m->lock);
    m->requests.reopenings++;
    request_wake(m, class->capability_name, shard);
    runner_wake(m);
    pthread_mutex_unlock(&m->lock);
}

/* ---- queueing and parking; with the lock ---- */

uint32_t request_find_shard(struct membership *m, struct request *q)
{
    struct cluster_view sight; /* gives the shard count even if this node cannot build the ring */
    const bool known = cluster_get_view(m->cluster, q->capability, &sight);
    uint32_t shards = known ? sight.shards : 1;
    if (!known && q->message != NULL && q->class->capability->shards != 0)
        shards = q->class->capability->shards;
    q->shard = q->hash % shards;
    return shards;
}

void request_make_local(struct request *q)
{
    assert(q->cast && q->from != NULL);
    if (q->state != REQUEST_FREE) {
        q->from->waiting_casts--;
        q->from->m->requests.own_casts++;
    }
    link_drop(q->from);
    q->from = NULL;
    q->hops = 0;
    q->direct = q->followed = false;
}

uint16_t request_cell_of(mesh_bytes capability)
{
    return share_cell_of(phash2_binary(capability));
}

struct list *request_bucket(struct membership *m, mesh_bytes capability, uint32_t shard)
{
    uint32_t hash = phash2_binary(capability) + shard;
    return &m->requests.parked[hash % REQUEST_BUCKETS];
}

static uint64_t request_foreign_bytes(const struct request *q)
{
    return sizeof *q + q->block->len;
}

static void request_count_foreign(struct membership *m, struct request *q)
{
    m->requests.foreign++;
    backlog_charge(m->runtime, request_foreign_bytes(q));
    q->is_spread = request_count_ahead(m, q->hash) < request_places_max(m);
    atomic_fetch_add_explicit(&m->requests.spread, q->is_spread, memory_order_relaxed);
}

static void request_uncount_foreign(struct membership *m, const struct request *q)
{
    assert(m->requests.foreign > 0);
    m->requests.foreign--;
    backlog_refund(m->runtime, request_foreign_bytes(q));
    atomic_fetch_sub_explicit(&m->requests.spread, q->is_spread, memory_order_relaxed);
}

static uint32_t *request_cast_counter(struct membership *m, const struct request *q)
{
    return q->from != NULL ? &q->from->waiting_casts : &m->requests.own_casts;
}

void request_enlist(struct membership *m, struct request *q, enum request_state state)
{
    struct list *list = &m->runner.queue;
    assert(q->state == REQUEST_FREE && state != REQUEST_FREE);
    if (state == REQUEST_PARKED)
        list = request_bucket(m, q->capability, q->shard);
    if (state == REQUEST_PARKED && q->parked_ns == 0)
        q->parked_ns = clock_now_ns();
    q->state = state;
    q->accepted = true;
    list_append(list, &q->item.in);
    m->requests.count++;
    *request_cast_counter(m, q) += q->cast;
    m->requests.deferred += q->is_deferred;
    if (request_is_foreign_cast(q))
        request_count_foreign(m, q);
    else
        share_tally_add(&m->requests.by_capability, request_cell_of(q->capability), 1);
    m->requests.parked_count += state == REQUEST_PARKED;
    m->requests.parked_by_hash[q->hash % REQUEST_CELLS] += state == REQUEST_PARKED;
    /* A peer's queued request needs no count: the fast path for peers is off while the runner has a queue. */
    q->counted = q->from == NULL || state == REQUEST_PARKED;
    if (q->counted)
        request_count_waiting(m, q->hash, true);
    if (q->deadline_ns != 0) {
        wheel_add(&m->requests.deadlines, &q->timer, q->deadline_ns);
        runner_wake_at(m, q->deadline_ns);
    }
}

void request_delist(struct membership *m, struct request *q)
{
    assert(q->state != REQUEST_FREE && m->requests.count > 0);
    list_remove(&q->item.in);
    m->requests.count--;
    assert(*request_cast_counter(m, q) >= q->cast);
    *request_cast_counter(m, q) -= q->cast;
    m->requests.deferred -= q->is_deferred;
    q->is_deferred = false;
    if (request_is_foreign_cast(q))
        request_uncount_foreign(m, q);
    else
        share_tally_add(&m->requests.by_capability, request_cell_of(q->capability), -1);
    assert(q->state != REQUEST_PARKED || m->requests.parked_by_hash[q->hash % REQUEST_CELLS] > 0);
    m->requests.parked_count -= q->state == REQUEST_PARKED;
    m->requests.parked_by_hash[q->hash % REQUEST_CELLS] -= q->state == REQUEST_PARKED;
    if (q->counted)
        request_count_waiting(m, q->hash, false);
    wheel_remove(&m->requests.deadlines, &q->timer);
    q->state = REQUEST_FREE;
}

void request_requeue(struct membership *m, struct request *q)
{
    assert(!m->closed);
    if (++q->tries > REQUEST_TRIES_MAX) {
        q->tries = 0;
        request_enlist(m, q, REQUEST_PARKED);
    } else {
        request_enlist(m, q, REQUEST_QUEUED);
        runner_wake(m);
    }
}

bool request_reroute(struct membership *m, struct request *q)
{
    pthread_mutex_lock(&m->lock);
    const bool open = !m->closed;
    if (open)
        request_requeue(m, q);
    pthread_mutex_unlock(&m->lock);
    return open;
}

bool request_is_in(const struct request *q, mesh_bytes capability, uint32_t shard)
{
    return (shard == CLUSTER_ALL || q->shard == shard) && bytes_equal(q->capability, capability);
}

bool request_has_same_receiver(const struct request *a, const struct request *b)
{
    return a->hash == b->hash && bytes_equal(a->id, b->id) && bytes_equal(a->module, b->module) &&
           bytes_equal(a->capability, b->capability);
}

/* Whether q must stay behind `before`, a parked request to the same receiver. That excludes a request that may itself
 * be deferred until q is delivered: a younger one from another origin, or any deferred one if q has been in a
 * mailbox. */
static bool request_has_same_source(const struct request *q, const struct request *before)
{
    const bool is_older = before->stamp <= q->stamp;
    const bool leads_all = before->from_mailbox || (before->is_straggler && before->behind_release && is_older);
    return before->ordered == q->ordered && (before->from == q->from || (q->ordered && leads_all)) &&
           (!before->is_deferred || (q->is_straggler ? is_older : q->stamp != 0));
}

const struct request *request_parked_before(struct membership *m, const struct request *q)
{
    if (m->requests.parked_by_hash[q->hash % REQUEST_CELLS] == 0 || (!q->ordered && q->from == NULL))
        return NULL;
    const struct list *bucket = request_bucket(m, q->capability, q->shard);
    for (const struct list *at = bucket->prev; at != bucket; at = at->prev) {
        const struct request *before = (const struct request *)at;
        if (request_has_same_source(q, before) && request_has_same_receiver(q, before))
            return q->ordered || before->behind_release ? before : NULL;
    }
    return NULL;
}

void request_visit_list(struct list *items, request_visitor *visit, void *context)
{
    LIST_FOR_EACH (struct runner_item, item, items, in)
        if (item->kind == RUNNER_REQUEST)
            visit(context, (struct request *)item);
}

void request_visit_waiting(struct membership *m, request_visitor *visit, void *context)
{
    for (size_t i = 0; m->requests.parked_count > 0 && i < REQUEST_BUCKETS; i++)
        request_visit_list(&m->requests.parked[i], visit, context);
    request_visit_list(&m->runner.queue, visit, context);
    recalls_visit_returned(m, visit, context);
}

uint64_t request_count_unsettled(struct membership *m)
{
    const bool awaits_runner = node_has_reached(m->node, NODE_SENDING_CASTS) && m->runner.running;
    uint64_t count = m->recalls.suspended + beam_count_casts(m) + awaits_runner;
    for (const struct list *bucket = m->requests.parked; bucket < m->requests.parked + REQUEST_BUCKETS; bucket++)
        LIST_FOR_EACH (struct request, q, bucket, item.in)
            /* A redirected request counts only while its origin is still linked, and so can recall it. */
            count += q->cast || (q->redirected && recalls_is_recallable(m, q));
    return count;
}

/* Appends a shard's requests from a bucket to `woken`, in order. */
static void request_wake_bucket(struct membership *m, struct list *bucket, mesh_bytes capability, uint32_t shard,
                                struct list *woken)
{
    LIST_FOR_EACH_SAFE (struct request, q, bucket, item.in) {
        if (capability.data != NULL && !request_is_in(q, capability, shard))
            continue;
        assert(q->state == REQUEST_PARKED && m->requests.parked_count > 0);
        list_remove(&q->item.in);
        list_append(woken, &q->item.in);
        m->requests.parked_count--;
        m->requests.parked_by_hash[q->hash % REQUEST_CELLS]--;
        if (q->cast && q->behind_release)
            q->deadline_ns = clock_now_ns() + (uint64_t)CAST_WAIT_MS * 1000000;
        q->behind_release = false;
        q->state = REQUEST_QUEUED;
        q->woken = true;
        q->hint = 0;
    }
}

void request_wake(struct membership *m, mesh_bytes capability, uint32_t shard)
{
    struct list woken;
    if (m->requests.parked_count == 0)
        return;
    list_init(&woken);
    if (shard != CLUSTER_ALL)
        request_wake_bucket(m, request_bucket(m, capability, shard), capability, shard, &woken);
    for (size_t i = 0; shard == CLUSTER_ALL && i < REQUEST_BUCKETS; i++)
        request_wake_bucket(m, &m->requests.parked[i], capability, shard, &woken);
    list_prepend_all(&m->runner.queue, &woken);
}

uint32_t request_extension_ms(const struct membership *m, uint32_t wait_ms)
{
    const uint64_t progress_ms = cluster_progress_ms(m->cluster), idle_ms = clock_boot_ms() - progress_ms;
    return progress_ms != 0 && idle_ms < wait_ms ? wait_ms - (uint32_t)idle_ms : 0;
}

void request_extend_cast(const struct membership *m, struct request *q, uint64_t now_ns)
{
    assert(!timer_pending(&q->timer));
    if (q->cast && q->deadline_ns != 0)
        q->deadline_ns = max_u64(q->deadline_ns, now_ns + request_extension_ms(m, CAST_WAIT_MS) * UINT64_C(1000000));
}

void request_collect_expired(struct membership *m, uint64_t now_ns, struct list *out)
{
    uint16_t slot = 0;
    for (struct pending_calls *calls; (calls = pending_tables_next(&m->pending, &slot)) != NULL;)
        pending_collect_expired(calls, now_ns, out);
    wheel_advance(&m->requests.deadlines, now_ns);
    for (struct timer *t; (t = wheel_pop(&m->requests.deadlines)) != NULL;) {
        struct request *q = container_of(t, struct request, timer);
        if (q->deadline_ns == 0) /* the timer was for a retry; waking gives the cast a deadline again */
            request_wake(m, q->capability, q->shard);
        request_extend_cast(m, q, now_ns);
        const uint64_t since_ns = q->parked_ns != 0 ? q->parked_ns : now_ns;
        if (q->cast && !recalls_is_repeating(m, q))
            q->deadline_ns = max_u64(q->deadline_ns, recalls_backlog_deadline_ns(m, since_ns, CAST_WAIT_MS));
        if (q->cast && q->deadline_ns > now_ns) {
            wheel_add(&m->requests.deadlines, t, q->deadline_ns);
            continue;
        }
        request_delist(m, q);
        list_append(out, &q->item.in);
    }
}

static void request_collect_from(struct membership *m, struct list *list, struct list *out)
{
    LIST_FOR_EACH_SAFE (struct request, q, list, item.in) {
        if (q->item.kind != RUNNER_REQUEST)
            continue;
        request_delist(m, q);
        list_append(out, &q->item.in);
    }
}

void request_collect_all(struct membership *m, struct list *waiting, struct list *sent)
{
    uint16_t slot = 0;
    for (struct pending_calls *calls; (calls = pending_tables_next(&m->pending, &slot)) != NULL;)
        pending_close(calls, sent); /* pending_close needs a reference to the link, which m->links holds */
    for (size_t i = 0; i < REQUEST_BUCKETS; i++)
        request_collect_from(m, &m->requests.parked[i], waiting);
    request_collect_from(m, &m->runner.queue, waiting);
}

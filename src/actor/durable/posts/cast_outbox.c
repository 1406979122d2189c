/* The streams of saved casts, and the sending of their copies: see cast_outbox.h. Answers arrive on any thread. */
#include "actor/durable/posts/cast_outbox.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actor/durable/delivery/due.h"
#include "actor/durable/posts/posts.h"
#include "actor/runtime/call/incoming.h"
#include "actor/runtime/message/signals.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/durations.h"
#include "base/util/minmax.h"

enum {
    CAST_OUTBOX_IN_FLIGHT_MAX = 1024, /* the most copies that a process has in flight */
    CAST_OUTBOX_WINDOW_GROWTH = 4,    /* the growth for each answer, after a failure has closed the window */
    CAST_OUTBOX_PAUSE_MS = 10,        /* the length of the first back-off */
    CAST_OUTBOX_DOUBLINGS_SHORT = 6,  /* the most doublings of the back-off, unless the receiver is absent */
    CAST_OUTBOX_PAUSE_MAX_MS = 30000, /* the longest pause, whatever delay the receiver asks for */
};

#define CAST_OUTBOX_RETIRE UINT64_MAX /* in place of a cast's number, the request to delete the mark */

/* ---- Lifetime ---- */

struct cast_outbox *cast_outbox_create(struct runtime *rt, struct store_id of, uint64_t process)
{
    struct cast_outbox *o = must_calloc(1, sizeof *o + of.capability.len + of.module.len + of.id.len);
    uint8_t *at = (uint8_t *)o->names;
    o->refs = 1;
    list_init(&o->woken);
    o->runtime = rt;
    o->process = process;
    o->resume_ns = o->timer_ns = UINT64_MAX;
    o->of.capability = bytes_pack(&at, of.capability);
    o->of.module = bytes_pack(&at, of.module);
    o->of.id = bytes_pack(&at, of.id);
    for (int state = 0; state < CAST_OUTBOX_STATES; state++)
        list_init(&o->in_state[state]);
    return o;
}

void cast_outbox_hold(struct cast_outbox *o)
{
    atomic_fetch_add_explicit(&o->refs, 1, memory_order_relaxed);
}

static void cast_outbox_free_items(struct cast_outbox_item *item)
{
    for (struct cast_outbox_item *next; item != NULL; item = next) {
        next = item->next;
        free(item);
    }
}

static void cast_outbox_free_stream(struct hash_node *node)
{
    struct cast_outbox_stream *s = container_of(node, struct cast_outbox_stream, hashed);
    cast_outbox_free_items(s->first);
    free(s);
}

/* Acquire and release: the last holder sees all that the others have written. */
void cast_outbox_release(struct cast_outbox *o)
{
    if (o == NULL || atomic_fetch_sub_explicit(&o->refs, 1, memory_order_acq_rel) > 1)
        return;
    assert(o->in_flight == 0 && o->calls == 0);
    hash_table_fini(&o->streams, cast_outbox_free_stream);
    cast_outbox_free_items(o->done);
    free(o);
}

/* ---- Streams. Lock held ---- */

static void cast_outbox_wake_waits(struct cast_outbox_stream *s)
{
    list_prepend_all(&s->outbox->woken, &s->waits);
    s->wake_at = UINT64_MAX;
}

static void cast_outbox_set_state(struct cast_outbox_stream *s, enum cast_outbox_state state)
{
    if (s->state == state)
        return;
    list_unlink(&s->link);
    list_append(&s->outbox->in_state[state], &s->link);
    s->state = (uint8_t)state;
    if (state == CAST_OUTBOX_READY || state == CAST_OUTBOX_PLAIN)
        cast_outbox_wake_waits(s);
}

static bool cast_outbox_is_empty(const struct cast_outbox_stream *s)
{
    return s->first == NULL && s->expected == 0 && s->in_flight == 0;
}

/* Returns the first stream from `node` on, among those with the same hash, that is not retiring; or NULL. */
static struct cast_outbox_stream *cast_outbox_skip_retiring(struct hash_node *node)
{
    while (node != NULL && container_of(node, struct cast_outbox_stream, hashed)->is_retiring)
        node = hash_table_find_next(node);
    return node != NULL ? container_of(node, struct cast_outbox_stream, hashed) : NULL;
}

static struct cast_outbox_stream *cast_outbox_find(const struct cast_outbox *o, uint64_t address)
{
    return cast_outbox_skip_retiring(hash_table_find(&o->streams, address));
}

static bool cast_outbox_is_absence(int error)
{
    return error == MESH_ENOCAPABILITY || error == MESH_ENOMODULE || error == MESH_EDENIED;
}

void cast_outbox_pause(struct cast_outbox_stream *s)
{
    struct cast_outbox *o = s->outbox;
    const uint32_t doublings = cast_outbox_is_absence(s->error) ? CAST_OUTBOX_DOUBLINGS : CAST_OUTBOX_DOUBLINGS_SHORT;
    const uint64_t back_off_ms = due_jitter_ms(o->runtime, s->error, (mesh_bytes){&s->tag, sizeof s->tag},
                                               (uint64_t)CAST_OUTBOX_PAUSE_MS << min_u64(s->failures, doublings));
    const uint64_t delay_ms = s->hint_ms != UINT32_MAX ? s->hint_ms : back_off_ms;
    s->failures += s->failures < CAST_OUTBOX_DOUBLINGS;
    /* The end of the pause is rounded up, so that pauses end in batches. The process searches all paused streams each
     * time. */
    s->retry_ns = (clock_now_ns() / NS_PER_MS + delay_ms) / CAST_OUTBOX_PAUSE_MS * CAST_OUTBOX_PAUSE_MS * NS_PER_MS +
                  CAST_OUTBOX_PAUSE_MS * NS_PER_MS;
    o->resume_ns = min_u64(o->resume_ns, s->retry_ns);
    cast_outbox_set_state(s, CAST_OUTBOX_PAUSED);
}

static void cast_outbox_begin_again(struct cast_outbox_stream *s)
{
    s->unsent = s->first;
    s->predecessor = s->failed = 0;
    s->window = 1;
}

/* Acts on a failed copy, once all copies are answered. Only a failure of the oldest cast counts, because any other cast
 * has followed one that was not handled yet. */
static void cast_outbox_settle_failure(struct cast_outbox_stream *s)
{
    const bool is_of_oldest = s->is_retiring || (s->first != NULL && s->first->number == s->failed);
    cast_outbox_begin_again(s);
    if (!is_of_oldest || s->error == MESH_OK || s->hint_ms == 0)
        return;
    if (s->error == MESH_EINVAL)
        cast_outbox_set_state(s, CAST_OUTBOX_PLAIN);
    else if (s->error == MESH_EREFUSED || s->error == MESH_ETOOBIG || s->error == MESH_EBADNAME)
        cast_outbox_set_state(s, CAST_OUTBOX_REJECTED);
    else
        cast_outbox_pause(s);
}

static bool cast_outbox_can_send(const struct cast_outbox_stream *s)
{
    if (s->is_retiring)
        return cast_outbox_is_empty(s) && s->has_mark;
    if (s->unsent == NULL || s->failed != 0)
        return false;
    return s->unsent->is_cast ? s->in_flight < s->window : s->unsent == s->first;
}

static void cast_outbox_drop_stream(struct cast_outbox_stream *s)
{
    assert(cast_outbox_is_empty(s) && list_is_empty(&s->waits));
    list_unlink(&s->link);
    hash_table_remove(&s->outbox->streams, &s->hashed);
    free(s);
}

void cast_outbox_review(struct cast_outbox_stream *s)
{
    if (s->failed != 0 && s->in_flight == 0)
        cast_outbox_settle_failure(s);
    if (s->state == CAST_OUTBOX_PAUSED || s->state == CAST_OUTBOX_PLAIN || s->state == CAST_OUTBOX_REJECTED)
        return;
    if (s->is_retiring && !s->has_mark && cast_outbox_is_empty(s))
        cast_outbox_drop_stream(s);
    else
        cast_outbox_set_state(s, cast_outbox_can_send(s)   ? CAST_OUTBOX_READY
                                 : cast_outbox_is_empty(s) ? CAST_OUTBOX_DRAINED
                                                           : CAST_OUTBOX_OPEN);
}

void cast_outbox_resume(struct cast_outbox_stream *s)
{
    assert(s->in_flight == 0);
    cast_outbox_set_state(s, CAST_OUTBOX_OPEN);
    cast_outbox_begin_again(s);
    cast_outbox_review(s);
}

void cast_outbox_pop(struct cast_outbox_stream *s)
{
    struct cast_outbox_item *item = s->first;
    assert(item->call == NULL);
    s->first = item->next;
    s->unsent = s->unsent == item ? item->next : s->unsent;
    s->last = s->first != NULL ? s->last : &s->first;
    if (++s->finished >= s->wake_at)
        cast_outbox_wake_waits(s);
    item->next = s->outbox->done;
    item->stream = NULL;
    s->outbox->done = item;
}

/* Unlocks, wakes the waits that are due, and signals the process if it has something to do. */
static void cast_outbox_unlock(struct cast_outbox *o)
{
    while (!list_is_empty(&o->woken)) {
        struct cast_outbox_wait *wait = container_of(o->woken.next, struct cast_outbox_wait, link);
        list_unlink(&wait->link);
        wait->is_watching = false;
        wait->was_woken = true;
        spin_unlock(&o->lock);
        wait->wake(wait);
        spin_lock(&o->lock);
    }
    bool has_work =
        o->done != NULL || (o->is_watched && o->streams.count == 0) ||
        (!list_is_empty(&o->in_state[CAST_OUTBOX_READY]) && !o->is_sending && o->in_flight < CAST_OUTBOX_IN_FLIGHT_MAX);
    for (int state = CAST_OUTBOX_PLAIN; state < CAST_OUTBOX_STATES; state++)
        has_work = has_work || !list_is_empty(&o->in_state[state]);
    const bool signals = (has_work || o->resume_ns < o->timer_ns) && !o->is_signalled;
    const uint64_t process = o->process;
    o->is_signalled = o->is_signalled || signals;
    o->is_watched = o->is_watched && o->streams.count > 0;
    spin_unlock(&o->lock);
    if (signals) /* if the process has ended, its next activation looks at the outbox */
        (void)signal_push_reliably(o->runtime, NULL, process, (struct signal){.kind = MESSAGE_POSTS});
}

/* ---- Questions ---- */

bool cast_outbox_has_streams(struct cast_outbox *o, bool watches)
{
    if (o == NULL)
        return false;
    spin_lock(&o->lock);
    const bool has_streams = o->streams.count > 0;
    o->is_watched = has_streams && (o->is_watched || watches);
    spin_unlock(&o->lock);
    return has_streams;
}

bool cast_outbox_is_in_flight(struct cast_outbox *o)
{
    if (o == NULL)
        return false;
    spin_lock(&o->lock);
    const bool is_in_flight = o->in_flight > 0;
    spin_unlock(&o->lock);
    return is_in_flight;
}

bool cast_outbox_is_busy_for(struct cast_outbox *o, uint64_t address)
{
    if (o == NULL)
        return false;
    spin_lock(&o->lock);
    const struct cast_outbox_stream *s = cast_outbox_find(o, address);
    const bool is_busy = s != NULL && !cast_outbox_is_empty(s);
    spin_unlock(&o->lock);
    return is_busy;
}

/* ---- Answers ---- */

/* Whether a copy with this outcome is gone for good. After any other, it may yet reach the receiver. */
static bool cast_outbox_is_answer(int error)
{
    return error == MESH_OK || error == MESH_EBACKOFF || error == MESH_EINVAL || error == MESH_ETOOBIG ||
           error == MESH_ENOTSAVED || error == MESH_ECRASHED || posts_is_not_taken(POSTS_COMPLETED + (uint64_t)error);
}

/* Handles the answer to the request to delete a mark. The request is repeated without a limit only while the receiver
 * is overloaded. After other errors, the mark may have to stay. Lock held. */
static void cast_outbox_end_retirement(struct cast_outbox_stream *s, int error)
{
    const bool may_pass = error != MESH_OK && error != MESH_EINVAL && error != MESH_EBADTERM;
    s->has_mark = error == MESH_EBUSY || (may_pass && s->failures < CAST_OUTBOX_DOUBLINGS);
    s->failed = s->has_mark ? CAST_OUTBOX_RETIRE : 0;
    s->error = s->has_mark ? MESH_EBUSY : MESH_OK;
    s->hint_ms = UINT32_MAX;
}

/* Records that the copy with this number was not handled. `error` is MESH_OK if it was skipped. Lock held. */
static void cast_outbox_note_failure(struct cast_outbox_stream *s, uint64_t number, int error, uint32_t hint_ms)
{
    const bool was_taken = error != MESH_OK && !posts_is_not_taken(POSTS_COMPLETED + (uint64_t)error);
    for (struct cast_outbox_item *item = s->first; was_taken && item != s->unsent; item = item->next)
        item->is_untried = item->is_untried && item->number != number;
    s->has_mark = s->has_mark || (was_taken && error != MESH_EINVAL);
    if (s->failed != 0 && s->failed < number)
        return;
    s->failed = number;
    s->error = error;
    s->hint_ms = hint_ms;
}

static void cast_outbox_end_copy(struct cast_outbox_stream *s, uint64_t number, int error, mesh_term reply,
                                 bool is_gone)
{
    struct cast_outbox *o = s->outbox;
    uint64_t hint_ms = 0;
    const bool is_handled = error == MESH_OK && mesh_match(reply, ":more") == MESH_OK;
    if (error == MESH_OK && !is_handled && mesh_match(reply, ":refused") == MESH_OK)
        error = MESH_EREFUSED;
    const bool has_hint = error == MESH_EBACKOFF && mesh_match(reply, "{:retry_in, ~u, _}", &hint_ms) == MESH_OK;
    spin_lock(&o->lock);
    s->in_flight--;
    o->in_flight--;
    s->is_in_doubt = s->is_in_doubt || !is_gone;
    if (number == CAST_OUTBOX_RETIRE) {
        cast_outbox_end_retirement(s, error);
    } else if (is_handled) {
        /* The receiver handles casts in order, so all earlier ones are handled too. */
        while (s->first != s->unsent && s->first->number <= number)
            cast_outbox_pop(s);
        s->has_mark = true;
        s->failures = 0;
        s->window = (uint32_t)min_u64(s->window + CAST_OUTBOX_WINDOW_GROWTH, CAST_OUTBOX_WINDOW);
    } else {
        cast_outbox_note_failure(s, number, error,
                                 has_hint ? (uint32_t)min_u64(hint_ms, CAST_OUTBOX_PAUSE_MAX_MS) : UINT32_MAX);
    }
    cast_outbox_review(s);
    cast_outbox_unlock(o);
    cast_outbox_release(o);
}

static void cast_outbox_on_answer(void *context, const uint64_t tags[2], int error, const mesh_result *result)
{
    cast_outbox_end_copy(context, tags[0], error, result->value, cast_outbox_is_answer(error));
}

/* ---- Sending ---- */

static int cast_outbox_build_copy(const struct cast_outbox_stream *s, const struct cast_outbox_item *item,
                                  struct posts_copy copy, mesh_buf *out)
{
    char space[MESH_ID_MAX];
    const struct store_id *of = &s->outbox->of;
    const mesh_bytes name = posts_stream_name(space, s->tag, of->module, of->id);
    if (item == NULL)
        return mesh_build(out, "{~b, \"\", ~b, 0, false, nil, :retire}", of->capability, name);
    return mesh_build(out, "{~b, \"\", ~b, ~u, false, ~t, 0, ~u, ~o}", of->capability, name, copy.number, item->payload,
                      copy.predecessor, copy.is_first);
}

/* Sends a copy of the item, or if that is NULL the request to delete the mark. The answer may free the item. Not
 * inlined, because of the buffers. */
__attribute__((noinline)) static void cast_outbox_send_copy(struct worker *w, struct cast_outbox_stream *s,
                                                            const struct cast_outbox_item *item, struct posts_copy copy,
                                                            bool is_awaited)
{
    struct incoming_request request = {.id = s->id, .done = cast_outbox_on_answer, .context = s, .tags = {copy.number}};
    LOCAL_BUF(payload);
    if (item != NULL) {
        request.trace = tracing_from_copy(&item->trace);
        request.init_arg = item->init_arg;
    }
    cast_outbox_hold(s->outbox);
    int rc = cast_outbox_build_copy(s, item, copy, &payload);
    request.payload = mesh_buf_term(&payload);
    if (rc == MESH_OK)
        rc = posts_send_request(s->outbox->runtime, w, s->capability, s->module, is_awaited, &request);
    if (rc != MESH_OK)
        cast_outbox_end_copy(s, copy.number, rc, mesh_constant("nil"), true);
}

/* Sends the next cast or call of a ready stream, or its request to delete the mark. The caller holds the lock, which is
 * released during the send. */
static void cast_outbox_send_next(struct worker *w, struct cast_outbox_stream *s)
{
    struct cast_outbox *o = s->outbox;
    struct cast_outbox_item *item = s->unsent;
    struct posts_copy copy = {.number = CAST_OUTBOX_RETIRE};
    struct cast_outbox_call *call = item != NULL ? item->call : NULL;
    const bool is_copy = item == NULL || item->is_cast, is_awaited = s->is_awaited || o->calls > 0 || s->is_retiring;
    if (item != NULL && is_copy) {
        copy = (struct posts_copy){item->number, item != s->first ? s->predecessor : 0, item->is_untried};
        s->predecessor = item->number;
        s->unsent = item->next;
    } else if (call != NULL) {
        item->call = NULL;
        o->calls--;
    }
    s->in_flight += 1 + is_copy;
    o->in_flight += is_copy;
    cast_outbox_set_state(s, CAST_OUTBOX_OPEN);
    spin_unlock(&o->lock);
    if (is_copy)
        cast_outbox_send_copy(w, s, item, copy, is_awaited);
    else if (call != NULL)
        call->send(w, call, MESH_OK);
    spin_lock(&o->lock);
    if (!is_copy)
        cast_outbox_pop(s);
    s->in_flight--;
    cast_outbox_review(s);
}

/* Sends what is ready, unless another thread is sending. The caller holds the lock, which this function releases. */
static void cast_outbox_send_and_unlock(struct cast_outbox *o, struct worker *w)
{
    const struct list *ready = &o->in_state[CAST_OUTBOX_READY];
    if (!o->is_sending) {
        o->is_sending = true;
        while (!list_is_empty(ready) && !o->is_sealed && o->in_flight < CAST_OUTBOX_IN_FLIGHT_MAX)
            cast_outbox_send_next(w, container_of(ready->next, struct cast_outbox_stream, link));
        o->is_sending = false;
    }
    cast_outbox_unlock(o);
}

void cast_outbox_send(struct cast_outbox *o, struct worker *w)
{
    spin_lock(&o->lock);
    cast_outbox_send_and_unlock(o, w);
}

/* ---- Adding ---- */

/* Adds a stream for the receiver that v names. Lock held. */
static struct cast_outbox_stream *cast_outbox_add_stream(struct cast_outbox *o, uint64_t address, uint64_t tag,
                                                         const struct posts_view *v)
{
    struct cast_outbox_stream *s = must_calloc(1, sizeof *s + v->capability.len + v->module.len + v->id.len + 2);
    *s = (struct cast_outbox_stream){
        .hashed.hash = address, .outbox = o, .last = &s->first, .tag = tag, .window = CAST_OUTBOX_WINDOW};
    list_init(&s->waits);
    s->wake_at = UINT64_MAX;
    s->capability = memcpy(s->names, v->capability.data, v->capability.len);
    s->module = memcpy(s->capability + v->capability.len + 1, v->module.data, v->module.len);
    s->id = (mesh_bytes){memcpy(s->module + v->module.len + 1, v->id.data, v->id.len), v->id.len};
    hash_table_must_add(&o->streams, &s->hashed);
    list_append(&o->in_state[CAST_OUTBOX_OPEN], &s->link);
    return s;
}

/* Returns the stream to the receiver that v names, or NULL. If v->stream is not 0, the stream must also have that tag.
 * Lock held. */
static struct cast_outbox_stream *cast_outbox_find_exactly(const struct cast_outbox *o, uint64_t address,
                                                           const struct posts_view *v)
{
    struct cast_outbox_stream *s = cast_outbox_find(o, address);
    while (s != NULL && (!bytes_equal(s->id, v->id) || !bytes_equal_text(v->module, s->module) ||
                         !bytes_equal_text(v->capability, s->capability) || (v->stream != 0 && v->stream != s->tag)))
        s = cast_outbox_skip_retiring(hash_table_find_next(&s->hashed));
    return s;
}

struct cast_outbox_item *cast_outbox_prepare(struct cast_outbox *o, uint64_t address, uint64_t tag, uint64_t number,
                                             struct posts_view *v)
{
    const bool is_loaded = v->stream != 0, has_init_arg = mesh_match(v->init_arg, "nil") != MESH_OK;
    struct cast_outbox_item *item = malloc(sizeof *item + v->payload.len + v->init_arg.len);
    if (item == NULL)
        return NULL;
    *item = (struct cast_outbox_item){
        .number = number, .is_cast = true, .is_untried = !is_loaded, .trace = tracing_keep(v->trace)};
    item->payload = (mesh_term){.data = memcpy(item->bytes, v->payload.data, v->payload.len), .len = v->payload.len};
    if (has_init_arg)
        item->init_arg = (mesh_term){.data = memcpy(item->bytes + v->payload.len, v->init_arg.data, v->init_arg.len),
                                     .len = v->init_arg.len};
    cast_outbox_hold(o);
    spin_lock(&o->lock);
    struct cast_outbox_stream *s = item->stream = cast_outbox_find_exactly(o, address, v);
    if (s == NULL)
        s = item->stream = cast_outbox_add_stream(o, address, is_loaded ? v->stream : tag, v);
    s->is_in_doubt = s->is_in_doubt || is_loaded;
    s->expected++;
    v->stream = s->tag;
    cast_outbox_review(s);
    spin_unlock(&o->lock);
    return item;
}

struct cast_outbox_stream *cast_outbox_unseal(struct cast_outbox *o, uint64_t address, const struct posts_view *v)
{
    spin_lock(&o->lock);
    struct cast_outbox_stream *s = cast_outbox_find_exactly(o, address, v);
    const bool retires = s == NULL;
    if (retires) {
        s = cast_outbox_add_stream(o, address, v->stream, v);
        s->is_retiring = true;
        s->expected = 1;
    }
    s->is_in_doubt = false;
    s->has_mark = true;
    spin_unlock(&o->lock);
    return retires ? s : NULL;
}

/* Appends an item to a stream. Lock held. */
static void cast_outbox_append(struct cast_outbox_stream *s, struct cast_outbox_item *item)
{
    *s->last = item;
    s->last = &item->next;
    s->unsent = s->unsent != NULL ? s->unsent : item;
    s->added++;
}

void cast_outbox_commit(struct worker *w, struct cast_outbox_item *item, bool is_saved)
{
    struct cast_outbox_stream *s = item->stream;
    struct cast_outbox *o = s->outbox;
    spin_lock(&o->lock);
    s->expected--;
    if (is_saved)
        cast_outbox_append(s, item);
    cast_outbox_review(s);
    if (is_saved) {
        cast_outbox_send_and_unlock(o, w);
    } else {
        cast_outbox_unlock(o);
        free(item);
    }
    cast_outbox_release(o);
}

bool cast_outbox_add_call(struct cast_outbox *o, uint64_t address, struct cast_outbox_call *call)
{
    if (o == NULL)
        return false;
    spin_lock(&o->lock);
    struct cast_outbox_stream *s = cast_outbox_find(o, address);
    const bool is_behind = s != NULL && s->first != NULL;
    if (is_behind) {
        struct cast_outbox_item *item = must_calloc(1, sizeof *item);
        item->call = call;
        o->calls++;
        cast_outbox_append(s, item);
    }
    spin_unlock(&o->lock);
    return is_behind;
}

/* ---- Waiting ---- */

/* Whether a wait is over. s is the current stream of its address, or NULL. Lock held. */
static bool cast_outbox_is_over(const struct cast_outbox_stream *s, const struct cast_outbox_wait *wait)
{
    return s == NULL || s->tag != wait->tag || s->finished + wait->tolerated >= wait->until;
}

int cast_outbox_poll(struct cast_outbox *o, struct worker *w, struct cast_outbox_wait *wait)
{
    spin_lock(&o->lock);
    struct cast_outbox_stream *s = cast_outbox_find(o, wait->address);
    if (s != NULL && wait->tag == 0) {
        wait->tag = s->tag;
        wait->until = s->added;
    }
    int rc = cast_outbox_is_over(s, wait) ? MESH_OK : MESH_EBUSY;
    if (rc == MESH_EBUSY && s->state == CAST_OUTBOX_PAUSED && wait->has_retried && cast_outbox_is_absence(s->error)) {
        rc = s->error;
    } else if (rc == MESH_EBUSY && s->state == CAST_OUTBOX_PAUSED && !(wait->has_retried && wait->was_woken)) {
        wait->has_retried = true;
        cast_outbox_resume(s);
    }
    wait->was_woken = false;
    if (rc == MESH_EBUSY && o->is_sealed && s->state == CAST_OUTBOX_READY && s->in_flight == 0)
        rc = MESH_ESTOPPING; /* the next activation sends the rest, and this outbox will not learn of it */
    if (s != NULL)
        s->is_awaited = rc == MESH_EBUSY;
    wait->is_plain = rc == MESH_EBUSY && s->state == CAST_OUTBOX_PLAIN;
    cast_outbox_send_and_unlock(o, w);
    return rc;
}

bool cast_outbox_watch(struct cast_outbox *o, struct cast_outbox_wait *wait)
{
    spin_lock(&o->lock);
    struct cast_outbox_stream *s = cast_outbox_find(o, wait->address);
    const bool may_send = !o->is_sending && !o->is_sealed && o->in_flight < CAST_OUTBOX_IN_FLIGHT_MAX;
    const bool is_due = cast_outbox_is_over(s, wait) || (s->state == CAST_OUTBOX_READY && may_send) ||
                        (s->state == CAST_OUTBOX_PLAIN && !wait->is_plain);
    wait->is_watching = !is_due;
    if (!is_due) {
        list_append(&s->waits, &wait->link);
        s->wake_at = min_u64(s->wake_at, wait->until - wait->tolerated);
    }
    spin_unlock(&o->lock);
    return !is_due;
}

bool cast_outbox_unwatch(struct cast_outbox *o, struct cast_outbox_wait *wait)
{
    spin_lock(&o->lock);
    const bool was_watching = wait->is_watching;
    if (was_watching)
        list_unlink(&wait->link);
    wait->is_watching = false;
    spin_unlock(&o->lock);
    return was_watching;
}

void cast_outbox_release_calls(struct cast_outbox *o, struct worker *w)
{
    struct cast_outbox_released {
        struct cast_outbox_call *call;
        int error;
    } *released = NULL;
    uint32_t count = 0;
    spin_lock(&o->lock);
    if (o->calls > 0)
        released = must_calloc(o->calls, sizeof *released);
    for (struct hash_node *node = NULL; count < o->calls && (node = hash_table_iterate(&o->streams, node)) != NULL;) {
        struct cast_outbox_stream *s = container_of(node, struct cast_outbox_stream, hashed);
        bool is_unsent = false, is_overtaking = s->failed != 0;
        for (struct cast_outbox_item *item = s->first; item != NULL; item = item->next) {
            is_unsent = is_unsent || item == s->unsent;
            is_overtaking = is_overtaking || (is_unsent && item->is_cast);
            if (item->call != NULL)
                released[count++] = (struct cast_outbox_released){item->call, is_overtaking ? MESH_EBUSY : MESH_OK};
            item->call = NULL;
        }
    }
    o->calls = 0;
    spin_unlock(&o->lock);
    for (uint32_t i = 0; i < count; i++)
        released[i].call->send(w, released[i].call, released[i].error);
    free(released);
}

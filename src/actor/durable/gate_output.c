/* The pending output of a durable process: a step or any replying thread adds it, and a worker emits or discards it. */
#include "actor/durable/gate_output.h"

#include <stdlib.h>

#include "actor/durable/durable.h"
#include "actor/durable/gate.h"
#include "actor/durable/keys/keys.h"
#include "actor/durable/tables/overlay.h"
#include "actor/durable/undo.h"
#include "actor/runtime/call/dispatch.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/process/callback.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/hot_path.h"
#include "base/util/threads/wait.h"

/* ---- The limit on unsaved output ----
 *
 * Output counts from the end of its step until it is emitted, and a change to a table until it is saved. The reply to a
 * read of a saved state never counts. Each worker collects small amounts in its own share, so the shared counter is off
 * by less than 1/256 of the limit. Relaxed: the counters order no other data.
 *
 * On a shared node, each capability has a share of the limit (usage.h). */

bool gate_is_full(const struct runtime *rt, const struct class *class)
{
    const int64_t total = atomic_load_explicit(&rt->durable->unsaved, memory_order_relaxed);
    /* No capability can have used up its share below half of the limit. */
    if (total < rt->durable->unsaved_max / 2)
        return false;
    const uint64_t held = atomic_load_explicit(&class->capability->usage->unsaved_bytes, memory_order_relaxed);
    return usage_is_exhausted(&rt->usages, held, (uint64_t)total, (uint64_t)rt->durable->unsaved_max);
}

/* Adds `bytes`, which may be negative, to the usage of the gate's capability. It subtracts no more than it has added,
 * because bytes from before the node became shared count for no capability. Lock held. */
static OFF_PATH void gate_count_for_capability(struct gate *g, int64_t bytes)
{
    const int64_t counted = bytes < -g->shared_bytes ? -g->shared_bytes : bytes;
    g->shared_bytes += counted;
    atomic_fetch_add_explicit(&g->class->capability->usage->unsaved_bytes, (uint64_t)counted, memory_order_relaxed);
}

void gate_count_unsaved(struct gate *g, int64_t bytes)
{
    if (bytes == 0)
        return;
    if (bytes > 0 ? usage_is_shared(&g->runtime->usages) : g->shared_bytes > 0)
        gate_count_for_capability(g, bytes);
    struct durable *durable = g->runtime->durable;
    _Atomic int64_t *share = &durable->shares[g->worker % DURABLE_SHARES].bytes;
    const int64_t collected = atomic_fetch_add_explicit(share, bytes, memory_order_relaxed) + bytes;
    if (llabs(collected) < durable->unsaved_max / 256 / DURABLE_SHARES)
        return;
    const int64_t taken = atomic_exchange_explicit(share, 0, memory_order_relaxed);
    atomic_fetch_add_explicit(&durable->unsaved, taken, memory_order_relaxed);
}

/* ---- Emitting output ---- */

static void gate_emit_reply(struct worker *w, struct deferred *p)
{
    struct message *m = message_of_item(p);
    ticket_deliver(m->runtime, w, m);
}

static void gate_emit_output(struct worker *w, struct deferred *p)
{
    struct pending_output *out = (struct pending_output *)p;
    out->emit(w, out, MESH_OK);
}

static void gate_set_error(struct message *m, int error)
{
    payload_drop(&m->reply);
    m->error = (int16_t)error;
}

/* The error for a call whose reply is discarded because a save has failed with `refused`. m->gate_step is the step that
 * handled it, or 0 if the reply was deferred. */
static int gate_error_for(const struct message *m, int refused, uint64_t effect_step)
{
    return refused == MESH_ENOTSAVED && m->gate_step > effect_step ? MESH_ENOTSAVED : MESH_ELOST;
}

/* Sets the error of a call whose save has failed. After a permanent error that is MESH_ECRASHED with the cause, since a
 * caller would repeat its call after MESH_ENOTSAVED. A post keeps `error`, because its sender must repeat it and count
 * no crash. */
static void gate_set_save_error(const struct gate *g, struct message *m, int error)
{
    const bool has_cause = g->permanent_error != NULL && !message_is_post(m);
    LOCAL_BUF(reason);
    gate_set_error(m, has_cause ? MESH_ECRASHED : error);
    /* Without memory, the reason is nil. */
    if (has_cause && mesh_build(&reason, "{:not_saved, ~s}", (const char *)g->permanent_error) == MESH_OK)
        (void)payload_set(&m->reply, m->inline_reply, mesh_buf_term(&reason));
}

/* Sends a call that has had no effect to its process again, at most once and within its deadline. Returns false if it
 * was not sent; the caller must then deliver m. */
static bool gate_retry_call(struct gate *g, struct worker *w, struct message *m)
{
    struct runtime *rt = g->runtime;
    const bool is_late = m->deadline_ns != 0 && clock_now_ns() >= m->deadline_ns;
    if (m->once != MESSAGE_ONCE_NONE || m->by_pid || g->class == NULL || is_late)
        return false;
    payload_drop(&m->reply);
    m->once = MESSAGE_ONCE_RETRIED;
    m->error = MESH_OK;
    m->pid = 0;
    /* The flag is written only if it is set, because the worker that arms an asynchronous call may be reading it. */
    if (m->local)
        m->local = false;
    /* This reference belongs to the process that handles the call. */
    atomic_fetch_add_explicit(&m->refs, 1, memory_order_relaxed);
    ticket_open(m);
    struct route r = {.class = g->class, .id = gate_id(g).id, .message = m};
    route_prepare(rt, w, &r);
    if (route_to_id(rt, w, &r) == MESH_OK)
        return true;
    bool owed;
    (void)ticket_close(m, ticket_value(m), &owed);
    message_unref(rt, w, m);
    return false;
}

void gate_discard_list(struct gate *g, struct worker *w, struct gate_list *list, int refused, uint64_t effect_step)
{
    struct deferred *next;
    for (struct deferred *p = list->first; p != NULL; p = next) {
        next = p->next;
        if (p->deliver == gate_emit_reply) {
            struct message *m = message_of_item(p);
            const int error = refused != MESH_OK ? gate_error_for(m, refused, effect_step) : MESH_OK;
            if (error == MESH_ENOTSAVED && w != NULL && gate_retry_call(g, w, m))
                continue;
            if (error != MESH_OK)
                gate_set_save_error(g, m, error);
            p->deliver(w, p);
        } else {
            struct pending_output *out = (struct pending_output *)p;
            out->emit(w, out, MESH_ENOTSAVED);
        }
    }
    gate_list_init(list);
}

/* Emits the ready output and discards the failed output, including any that is added meanwhile. The gate's
 * deferred callback may then be scheduled again. */
static void gate_emit_all(struct gate *g, struct worker *w)
{
    struct gate_list ready, failed;
    gate_list_init(&ready);
    gate_list_init(&failed);
    for (;;) {
        spin_lock(&g->lock);
        gate_move(&ready, &g->ready);
        gate_move(&failed, &g->failed);
        const int refused = g->refused;
        const uint64_t effect_step = g->effect_step;
        const bool done = ready.first == NULL && failed.first == NULL;
        if (done)
            g->emit_scheduled = false;
        gate_count_unsaved(g, -(int64_t)(ready.bytes + failed.bytes));
        spin_unlock(&g->lock);
        if (done)
            return;
        gate_emit_list(w, &ready);
        if (failed.first != NULL)
            gate_discard_list(g, w, &failed, refused, effect_step);
    }
}

void gate_on_ready(struct worker *w, struct deferred *p)
{
    struct gate_save_request *s = container_of(p, struct gate_save_request, callback);
    struct gate *g = s->gate;
    path_fetch_lines(g, 5);
    gate_free_save(s);
    gate_emit_all(g, w);
    gate_release(g);
}

/* ---- Adding output ---- */

static void gate_append(struct gate_list *list, struct deferred *p, size_t bytes)
{
    p->next = NULL;
    *list->last = p;
    list->last = &p->next;
    list->bytes += bytes;
}

static size_t gate_reply_bytes(const struct message *m)
{
    return sizeof *m + m->body.len + m->reply.len;
}

void gate_reply(struct runtime *rt, struct worker *w, struct message *m)
{
    struct gate *g = m->gate;
    struct coroutine *c = coroutine_here();
    const bool own = c != NULL && c->step != NULL && c->step->gate == g;
    if (__builtin_expect(rt->options.guard_states, 0) && own && c->current == m &&
        !frame_is(payload_value(&m->reply)) && rt->clients.is_refusal(payload_term(&m->reply)))
        c->self.requests.notes |= NOTED_REFUSAL;
    if (own && m->client && m->error == MESH_OK && rt->clients.refuses_hook(m))
        undo_note_refusal(c, m);
    m->gated = false;
    m->item.deliver = gate_emit_reply;
    spin_lock(&g->lock);
    const bool is_late = !own || callback_is_last(&c->self);
    if (g->is_aborted && m->gate_step == g->step && is_late && (m->error == MESH_OK || m->error == MESH_ENOREPLY))
        gate_set_error(m, MESH_ECRASHED); /* both results would tell the caller that the call was handled */
    if (m->once == MESSAGE_ONCE_DEFERRED && m->error != MESH_OK) {
        spin_unlock(&g->lock);
        keys_forward_failure(g, w, m);
        spin_lock(&g->lock);
    }
    const bool keyed = m->once == MESSAGE_ONCE_DEFERRED && m->error == MESH_OK;
    if (keyed || !g->running || m->gate_step != g->step)
        m->gate_step = 0; /* the reply is deferred, so the step that handled the call may be saved */
    if (keyed && !own) {
        spin_unlock(&g->lock);
        keys_forward_reply(rt, w, m);
        gate_release(g);
        return;
    }
    /* A deferred reply from another thread waits for the finished steps, but not for the running handler. The same
     * holds for a deferred reply that an undo drops, because an abort would give it the error of the failed step. */
    const bool is_of_step = own && (c->step->phase != STEP_UNDOING || m->error != MESH_ENOREPLY);
    const int refused = g->refused;
    struct gate_list *tail = refused == MESH_OK ? gate_tail_list(g) : NULL;
    struct gate_list *list = g->running && (is_of_step || m->gate_step != 0) ? &g->current : tail;
    if (list != NULL)
        gate_append(list, &m->item, gate_reply_bytes(m));
    if (list == &g->current)
        atomic_store_explicit(&g->has_replied, true, memory_order_relaxed);
    else if (list != NULL)
        gate_count_unsaved(g, (int64_t)gate_reply_bytes(m));
    spin_unlock(&g->lock);
    if (list == NULL) {
        if (refused != MESH_OK)
            gate_set_save_error(g, m, MESH_ELOST);
        ticket_deliver(rt, w, m);
    }
    if (keyed)
        keys_store_reply(g, w, m);
    gate_release(g);
}

bool gate_has_reply(struct gate *g, struct message *m)
{
    spin_lock(&g->lock);
    const struct deferred *p = g->current.first;
    while (p != NULL && p != &m->item)
        p = p->next;
    if (p == NULL)
        m->once = MESSAGE_ONCE_DEFERRED;
    spin_unlock(&g->lock);
    return p != NULL;
}

void gate_add_reply(struct gate *g, struct message *m)
{
    spin_lock(&g->lock);
    gate_append(&g->current, &m->item, gate_reply_bytes(m));
    spin_unlock(&g->lock);
}

void gate_add_output(struct gate *g, struct pending_output *out, size_t bytes)
{
    out->item.deliver = gate_emit_output;
    spin_lock(&g->lock);
    gate_append(&g->current, &out->item, bytes);
    spin_unlock(&g->lock);
}

bool gate_add_behind(struct gate *g, struct pending_output *out)
{
    out->item.deliver = gate_emit_output;
    spin_lock(&g->lock);
    struct gate_list *tail = gate_tail_list(g);
    if (tail != NULL)
        gate_append(tail, &out->item, 0);
    spin_unlock(&g->lock);
    return tail != NULL;
}

void gate_note_effect(const struct coroutine *c)
{
    struct gate *g = c->step->gate;
    g->process.has_effect = true;
    spin_lock(&g->lock);
    g->effect_step = g->step;
    spin_unlock(&g->lock);
}

bool gate_has_output(struct gate *g)
{
    spin_lock(&g->lock);
    bool has_output = g->current.first != NULL;
    spin_unlock(&g->lock);
    return has_output;
}

size_t gate_output_bytes(struct gate *g)
{
    spin_lock(&g->lock);
    const size_t bytes = g->current.bytes;
    spin_unlock(&g->lock);
    return bytes;
}

/* The list is walked without the lock. Other threads only append to it, so all links but the last one are constant. */
void gate_visit_output(struct gate *g, bool (*visit)(struct pending_output *out, void *context), void *context)
{
    spin_lock(&g->lock);
    const struct gate_list list = g->current;
    spin_unlock(&g->lock);
    for (struct deferred *p = list.first; p != NULL; p = &p->next != list.last ? p->next : NULL)
        if (p->deliver == gate_emit_output && !visit((struct pending_output *)p, context))
            return;
}

/* ---- Aborted steps ---- */

void gate_abort(struct gate *g, int error, mesh_term reason, struct gate_list *output)
{
    if (g->overlay != NULL)
        g->overlay->batch_bytes = 0; /* this batch of changes never ends, and nobody reads the tables again */
    spin_lock(&g->lock);
    for (struct deferred *p = g->current.first; p != NULL; p = p->next)
        if (p->deliver == gate_emit_reply) {
            struct message *m = message_of_item(p);
            /* A post does not get MESH_ECRASHED, because its sender would then count the attempts too, against a limit
             * of its own. */
            const bool is_repeatable = error == MESH_ENOTSAVED || message_is_post(m);
            gate_set_error(m, is_repeatable ? gate_error_for(m, error, g->effect_step) : error);
            /* Without memory, the reason is nil. */
            (void)payload_set(&m->reply, m->inline_reply, reason);
        }
    gate_move(output, &g->current);
    g->running = false;
    g->is_aborted = true;
    spin_unlock(&g->lock);
}

void gate_discard_output_after(struct gate *g, struct worker *w, const struct gate_list *kept)
{
    spin_lock(&g->lock);
    struct gate_list later = {.first = *kept->last};
    *kept->last = NULL;
    g->current.last = kept->last;
    g->current.bytes = kept->bytes;
    spin_unlock(&g->lock);
    gate_discard_list(g, w, &later, MESH_ELOST, 0);
}

void gate_undo_output(struct gate *g, struct worker *w)
{
    spin_lock(&g->lock);
    struct deferred *p = g->current.first;
    gate_list_init(&g->current);
    spin_unlock(&g->lock);
    for (struct deferred *next; p != NULL; p = next) {
        next = p->next;
        if (p->deliver == gate_emit_reply) {
            gate_set_error(message_of_item(p), MESH_ECRASHED);
            gate_add_reply(g, message_of_item(p));
        } else {
            struct pending_output *out = (struct pending_output *)p;
            out->emit(w, out, MESH_ECRASHED);
        }
    }
}

struct message *gate_take_reply(struct gate *g)
{
    spin_lock(&g->lock);
    struct deferred **at = &g->current.first;
    while (*at != NULL && ((*at)->deliver != gate_emit_reply || message_of_item(*at)->gate_step != g->step))
        at = &(*at)->next;
    struct message *m = *at != NULL ? message_of_item(*at) : NULL;
    if (m != NULL) {
        *at = m->item.next;
        g->current.last = *at != NULL ? g->current.last : at;
        g->current.bytes -= gate_reply_bytes(m);
    }
    spin_unlock(&g->lock);
    return m;
}

/* ---- Waiting ---- */

struct gate_waiter {
    struct pending_output output; /* must be the first member */
    struct coroutine *coroutine;
    struct worker *home;
};

static void gate_resume_waiter(struct worker *w, struct deferred *p)
{
    coroutine_resume(w, ((struct gate_waiter *)p)->coroutine, MESH_OK);
}

static void gate_wake_waiter(struct worker *w, struct pending_output *out, int outcome)
{
    struct gate_waiter *waiter = (struct gate_waiter *)out;
    (void)outcome;
    if (waiter->home == w) {
        coroutine_resume(w, waiter->coroutine, MESH_OK);
    } else {
        out->item.deliver = gate_resume_waiter;
        worker_defer(waiter->home, &out->item);
    }
}

/* Whether the running step has output that matches the query. The gate's lock is held. */
static bool gate_has_match(const struct gate *g, const struct gate_query *query)
{
    for (const struct deferred *p = g->current.first; p != NULL; p = p->next)
        if (p->deliver == gate_emit_output && query->matches((const struct pending_output *)p, query->context))
            return true;
    return false;
}

/* Queues a waiter behind the output that it waits for, if there is any. Returns false if the query forbids the wait. */
static bool gate_add_waiter(struct gate *g, struct pending_output *out, size_t bytes, const struct gate_query *query,
                            bool *is_added)
{
    out->item.deliver = gate_emit_output;
    spin_lock(&g->lock);
    const bool has_match = query != NULL && gate_has_match(g, query);
    struct gate_list *list = !has_match ? gate_tail_list(g) : query->may_wait ? &g->current : NULL;
    if (list != NULL)
        gate_append(list, &out->item, bytes);
    if (list != NULL && list != &g->current)
        gate_count_unsaved(g, (int64_t)bytes);
    spin_unlock(&g->lock);
    *is_added = list != NULL;
    return !has_match || list != NULL;
}

bool gate_wait_behind(struct gate *g, struct worker *w, struct coroutine *c, const struct gate_query *query)
{
    struct gate_waiter waiter = {.output.emit = gate_wake_waiter, .coroutine = c, .home = w};
    bool is_added;
    const bool is_allowed = gate_add_waiter(g, &waiter.output, 0, query, &is_added);
    if (is_added)
        coroutine_suspend_unreserved(w, c);
    return is_allowed;
}

void gate_wait(struct gate *g, struct worker *w, struct coroutine *c)
{
    (void)gate_wait_behind(g, w, c, NULL);
}

/* A thread that waits for a gate's output. The struct stays queued after a timeout, so the thread or the gate frees it,
 * whichever finishes last. */
struct gate_sleeper {
    struct pending_output output; /* must be the first member */
    /* The futex word. Its atomic exchanges order the emitted output before the call that the thread makes next. */
    _Atomic uint32_t is_finished;
};

static void gate_wake_sleeper(struct worker *w, struct pending_output *out, int outcome)
{
    struct gate_sleeper *sleeper = (struct gate_sleeper *)out;
    (void)w, (void)outcome;
    if (atomic_exchange_explicit(&sleeper->is_finished, true, memory_order_acq_rel))
        free(sleeper);
    else
        wait_wake_all(&sleeper->is_finished); /* the sleeper may be gone, but a spurious wake-up is harmless */
}

int gate_wait_in_thread(struct gate *g, const struct gate_query *query, uint32_t timeout_ms)
{
    const uint64_t deadline_ns = dispatch_deadline_ns(clock_now_ns(), timeout_ms, 0);
    const uint64_t until_ns = deadline_ns != 0 ? deadline_ns : UINT64_MAX;
    struct gate_sleeper *sleeper = must_calloc(1, sizeof *sleeper);
    bool is_added;
    sleeper->output.emit = gate_wake_sleeper;
    const bool is_allowed = gate_add_waiter(g, &sleeper->output, sizeof *sleeper, query, &is_added);
    while (is_added && !atomic_load_explicit(&sleeper->is_finished, memory_order_relaxed) && clock_now_ns() < until_ns)
        wait_on_word(&sleeper->is_finished, false, until_ns);
    if (is_added && !atomic_exchange_explicit(&sleeper->is_finished, true, memory_order_acq_rel))
        return MESH_ETIMEOUT;
    free(sleeper);
    return is_allowed ? MESH_OK : MESH_ECONTEXT;
}

/* Reading, tracking and releasing the results of calls (mesh_result): see result.h. */
#include "actor/runtime/call/result.h"

#include <string.h>

#include "actor/runtime/message/message.h"
#include "actor/runtime/modules.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/worker.h"
#include "actor/runtime/typed/leftovers.h"
#include "actor/runtime/typed/pointers.h"
#include "actor/runtime/typed/scratch.h"
#include "base/term/fields/memory.h"
#include "base/term/local_buf.h"
#include "base/util/hot_path.h"

/* A handler keeps at most one released result above this size, and none after it. */
enum { RESULT_SPARED_BYTES = 16 << 10 };

/* ---- Remote processes ---- */

/* The encoding is the node's 32-bit `creation`, which tells its restarts apart, followed by its name and a NUL. */
struct block *result_encode_node(mesh_bytes node, uint32_t creation)
{
    mesh_pid pid;
    size_t len = node.len < sizeof pid.node ? node.len : sizeof pid.node - 1;
    struct block *place = block_create(sizeof creation + len + 1);
    if (place == NULL)
        return NULL;
    memcpy(place->bytes, &creation, sizeof creation);
    memcpy(place->bytes + sizeof creation, node.data, len);
    place->bytes[sizeof creation + len] = '\0';
    return place;
}

void result_set_node(struct message *m, struct block *place)
{
    payload_drop(&m->init_arg);
    m->init_arg = (struct payload){.data = place->bytes, .len = place->len, .block = place};
}

ON_PATH void result_pid_at(mesh_bytes place, uint64_t number, mesh_pid *pid)
{
    pid->number = number;
    memcpy(&pid->creation, place.data, sizeof pid->creation);
    copy_bytes(pid->node, (const uint8_t *)place.data + sizeof pid->creation, place.len - sizeof pid->creation);
}

void result_remote_pid(const struct message *m, mesh_pid *pid)
{
    result_pid_at(payload_bytes(&m->init_arg), m->pid, pid);
}

const struct message *result_message(const mesh_result *result)
{
    const struct coroutine *c = coroutine_here();
    return result->held != NULL ? result->held : c != NULL ? c->completed : NULL;
}

/* ---- Reading ---- */

ON_PATH void result_read(struct runtime *rt, struct message *m, mesh_result *result)
{
    result->value = payload_value(&m->reply);
    result->held = m;
    if (__builtin_expect(m->kind == MESSAGE_ANSWERED, 0))
        result_remote_pid(m, &result->pid);
    else
        runtime_pid(rt, m->error == MESH_OK ? m->pid : 0, &result->pid);
}

void result_clear(mesh_result *result)
{
    result->value = term_nil();
    result->held = NULL;
    result->pid.number = 0;
    result->pid.creation = 0;
    result->pid.node[0] = '\0';
}

uint8_t *result_extend(mesh_result *result, size_t size)
{
    struct message *m = result->held;
    struct block *block = block_create(size + result->value.len);
    if (block == NULL)
        return NULL;
    const mesh_bytes value = {memcpy(block->bytes + size, result->value.data, result->value.len), result->value.len};
    payload_drop(&m->reply);
    m->reply = (struct payload){value.data, value.len, block};
    result->value = payload_term(&m->reply);
    return block->bytes;
}

int result_make_term(mesh_result *result)
{
    struct message *m = result->held;
    LOCAL_BUF(space);
    if (!frame_is(result->value))
        return MESH_OK;
    int rc = frame_to_term(&result->value, &space);
    payload_drop(&m->reply);
    rc = rc ? rc : payload_take(&m->reply, m->inline_reply, result->value, &space);
    result->value = payload_term(&m->reply);
    return rc;
}

/* ---- Releasing ---- */

void result_track(struct coroutine *c, struct message *m)
{
    m->list_next = c->results;
    c->results = m;
}

void result_release_tracked(struct worker *w, struct coroutine *c)
{
    scratch_release(c);
    while (c->results != NULL) {
        struct message *m = c->results;
        c->results = m->list_next;
        message_unref(m->runtime, m->runtime == w->runtime ? w : NULL, m);
    }
}

struct message *result_take_tracked(struct coroutine *c)
{
    struct message *results = c->results;
    c->results = NULL;
    for (struct message *m = results; m != NULL; m = m->list_next) {
        if (m->local) /* the callee may still be running on this worker, so the reference count must become atomic */
            m->local = false;
        /* The result is from another runtime; mesh_result_release must ignore it too. */
        if (m->waiter != WAITER_COROUTINE)
            m->waiter = WAITER_COROUTINE;
    }
    return results;
}

bool result_list_contains(const struct message *results, const void *address)
{
    const struct message *m = results;
    while (m != NULL &&
           !fields_is_within(m->reply.block != NULL ? (mesh_bytes){m->reply.block->bytes, m->reply.block->len}
                                                    : payload_bytes(&m->reply),
                             address))
        m = m->list_next;
    return m != NULL;
}

/* Removes m from c's unreleased results, and returns whether it was there. The search reverses the entries that it
 * passes, so that releasing many results from the oldest on takes linear time. */
static bool result_untrack(struct coroutine *c, const struct message *m)
{
    struct message *const first = c->results, *passed = NULL, *at = first;
    for (struct message *next; at != NULL && at != m; at = next) {
        next = at->list_next;
        at->list_next = passed;
        passed = at;
    }
    c->results = passed;
    *(passed != NULL ? &first->list_next : &c->results) = at != NULL ? at->list_next : NULL;
    return at != NULL;
}

void result_hold(struct runtime *rt, struct message *m, const struct class *class)
{
    _Atomic uint64_t *count =
        class != NULL && !class->absent ? &((struct module *)class->module)->held_results : &rt->hazards.held_results;
    m->done_context = rt->options.guard_states ? (void *)count : NULL;
    if (m->done_context != NULL)
        atomic_fetch_add_explicit(count, 1, memory_order_relaxed);
}

void result_check_released(struct runtime *rt)
{
    const mesh_log_field place = log_name("node", mesh_str(rt->name));
    for (const struct module *m = modules_newest(rt); m != NULL; m = m->next)
        if (atomic_load_explicit(&m->held_results, memory_order_relaxed) > 0)
            hazard_report_at(rt, HAZARD_UNRELEASED_RESULT,
                             &(struct hazard_site){&module_serving(m)->declared, .place = place});
    if (atomic_load_explicit(&rt->hazards.held_results, memory_order_relaxed) > 0)
        hazard_report_named(rt, HAZARD_UNRELEASED_RESULT, "", place, (mesh_bytes){0});
}

/* Overwrites the memory from result_extend, so that a string used after the release reads "(released result)". */
static void result_spoil_extension(const struct payload *reply)
{
    static const char mark[] = "(released result)";
    if (reply->block == NULL || atomic_load_explicit(&reply->block->refs, memory_order_acquire) != 1)
        return;
    const size_t size = (size_t)((const uint8_t *)reply->data - reply->block->bytes);
    for (size_t i = 0; i < size; i++)
        reply->block->bytes[i] = i + 1 < size ? (uint8_t)mark[i % sizeof mark] : 0;
}

static void result_release_at_home(struct worker *w, struct deferred *p)
{
    message_unref(w->runtime, w, message_of_item(p));
}

/* A program may still point into a result that it has released, but a long loop relies on releasing results to bound
 * its memory. To allow for both, a handler whose state or result is copied keeps its first results until it returns,
 * and a task keeps the strings and lists of its latest ones, including those that its blocking function releases.
 * Returns whether m must stay tracked. */
static bool result_spare(const struct message *m)
{
    struct coroutine *c = (struct coroutine *)state_pins_caller();
    if (c == NULL || c->spare_releases == 0)
        return false;
    if (c->self.actor == NULL) {
        leftovers_release(c->scratch->leftovers, m);
        return false;
    }
    if (m->waiter != WAITER_COROUTINE || c != coroutine_here())
        return false;
    c->spare_releases = m->reply.len + m->body.len <= RESULT_SPARED_BYTES ? (uint8_t)(c->spare_releases - 1) : 0;
    pointers_retire(c, payload_bytes(&m->reply));
    return true;
}

/* Releases a result. c is NULL outside a handler or task. w is also NULL if the handler ran too long and lost its
 * worker. That handler may hold a lock, so it must not change threads. Instead it sends the message to its worker, the
 * only one that may change the non-atomic reference count. */
static OFF_PATH void result_release_slow(struct worker *w, struct coroutine *c, struct message *m, bool was_seen)
{
    if (was_seen && result_spare(m))
        return;
    const bool is_own = c != NULL && result_untrack(c, m), is_row = m->kind == MESSAGE_INFO;
    if (m->waiter == WAITER_THREAD && m->done_context != NULL) {
        atomic_fetch_sub_explicit((_Atomic uint64_t *)m->done_context, 1, memory_order_relaxed);
        result_spoil_extension(&m->reply);
    }
    if (m->waiter == WAITER_COROUTINE && !is_own) /* another handler's result: released when that handler returns */
        return;
    if (m->waiter == WAITER_COROUTINE && w == NULL && !is_row) {
        m->item.deliver = result_release_at_home;
        worker_defer(m->home, &m->item);
    } else {
        message_unref(m->runtime, w != NULL && w->runtime == m->runtime ? w : NULL, m);
    }
}

/* The fast path applies if the result is the latest one of the running handler or task. */
static ON_PATH void result_release_as(mesh_result *result, bool was_seen)
{
    struct message *m = result->held;
    result->held = NULL;
    result->value = term_nil();
    if (m == NULL)
        return;
    struct thread_slot *thread = thread_slot_current();
    struct coroutine *c = thread != NULL ? thread->running : NULL;
    struct worker *w =
        c != NULL && (thread_slot_enter_runtime(thread) || thread_slot_enter_slow(thread)) ? thread->worker : NULL;
    if (__builtin_expect(w != NULL && c->results == m && m->runtime == c->self.runtime &&
                             (!was_seen || c->spare_releases == 0),
                         1)) {
        c->results = m->list_next;
        message_unref(m->runtime, w, m);
    } else {
        result_release_slow(w, c, m, was_seen);
    }
    worker_leave(w);
}

ON_PATH void result_release(mesh_result *result)
{
    result_release_as(result, true);
}

ON_PATH void result_discard(mesh_result *result)
{
    result_release_as(result, false);
}

/* The fast path of casts and infos: see cast.h. */
#include "actor/runtime/call/cast.h"

#include "actor/runtime/actor.h"
#include "actor/runtime/classes.h"
#include "actor/runtime/message/backlog.h"
#include "actor/runtime/message/pack.h"
#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/routing/hints.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/routing/route_table.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/thread_slot.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/hot_path.h"

/* A cast or info that is being sent. In the functions below, w is the running worker of rt, after worker_enter, or
 * NULL. */
struct cast {
    const struct class *class; /* identifies the receiver together with `id`; NULL if `number` identifies it */
    mesh_bytes id;
    uint64_t number; /* 0 for a cast by id */
    enum message_kind kind;
    struct payload body;
    const struct inset *inset; /* the body's inset, or NULL */
};

static ON_PATH bool cast_is_for(const struct cast *cast, const struct actor *a)
{
    return (cast->class != NULL ? route_has_key(a, cast->class, cast->id) : actor_number(a) == cast->number) &&
           !actor_has_flag(a, ACTOR_CLOSED);
}

/* ---- The message ---- */

/* Returns a message with the cast's body, or NULL without memory. Under a lock, the body must be short. */
static ON_PATH struct message *cast_make(struct runtime *rt, struct worker *w, const struct cast *cast)
{
    const struct payload *body = &cast->body;
    struct message *m = message_get_bare(&rt->messages, worker_messages(w));
    if (__builtin_expect(m == NULL, 0))
        return NULL;
    m->kind = (uint8_t)cast->kind;
    m->by_pid = cast->class == NULL;
    m->pid = cast->number;
    if (body->len <= MESSAGE_INLINE && body->block == NULL) {
        payload_set_short(&m->body, m->inline_body, (mesh_bytes){body->data, body->len});
        return m;
    }
    m->body = *body;
    if (cast->inset != NULL)
        inset_attach(m, cast->inset);
    if (body->len <= MESSAGE_CAST_INLINE && body->block == NULL) {
        const size_t last = body->len - MESSAGE_INLINE;
        m->body.data = __builtin_memcpy(m->inline_cast, body->data, MESSAGE_INLINE);
        __builtin_memcpy(m->inline_cast + last, body->data + last, MESSAGE_INLINE);
        return m;
    }
    if (body->block != NULL || payload_set_slow(&m->body, payload_value(body)) == MESH_OK)
        return m;
    message_put(&rt->messages, worker_messages(w), m);
    return NULL;
}

/* Frees a message that was not sent, but not the sender's block. */
static OFF_PATH void cast_unmake(struct runtime *rt, struct worker *w, struct message *m, const struct block *given)
{
    if (given != NULL)
        m->body.block = NULL;
    message_put(&rt->messages, worker_messages(w), m);
}

/* Makes m the next message of an actor that the caller owns, and whose mailbox is empty. */
static ON_PATH void cast_hand_over(struct actor *a, struct message *m)
{
    m->class_index = class_index_of(a->class);
    actor_put_first(a, m);
}

/* ---- Idle processes ---- */

/* Sends to the actor that the caller has just acquired, and enqueues it. On failure, releases the actor. */
static ON_PATH bool cast_to_idle(struct runtime *rt, struct worker *w, struct actor *a, const struct cast *cast)
{
    struct message *m = __builtin_expect(cast_is_for(cast, a), 1) ? cast_make(rt, w, cast) : NULL;
    if (__builtin_expect(m == NULL, 0)) {
        route_put_back(rt, w, a);
        return false;
    }
    cast_hand_over(a, m);
    worker_queue_inline(rt, w, a);
    return true;
}

/* ---- Busy processes ---- */

/* Whether a is the process whose handler is sending, and nothing is queued that the message could overtake. */
static ON_PATH bool cast_is_to_self(struct worker *w, const struct actor *a)
{
    const struct coroutine *c = w != NULL ? worker_running(w) : NULL;
    return c != NULL && c->self.actor == a && c->self.callback == IN_HANDLER && a->pending == NULL &&
           atomic_load_explicit(&a->inbox, memory_order_relaxed) == INBOX_RUNNING;
}

/* Pushes the cast, or returns false if there is no room. made: its message if the body is long, or else NULL. Under the
 * stripe lock. Sets *queue like route_deliver. */
static ON_PATH bool cast_push(struct runtime *rt, struct worker *w, struct actor *a, const struct cast *cast,
                              struct message *made, bool *queue)
{
    const uint32_t queued = actor_queued(a);
    if (queued >= atomic_load_explicit(&a->class->max_mailbox, memory_order_relaxed) ||
        (queued >= BACKLOG_SHORT && !backlog_has_room(rt)))
        return false;
    const bool packs = made == NULL && queued >= PACK_MIN_QUEUED;
    if (packs && pack_append_body(a, cast->kind, cast->number, (mesh_bytes){cast->body.data, cast->body.len}))
        return true;
    if (made != NULL && queued >= BACKLOG_SHORT)
        backlog_charge_payload(rt, made);
    struct message *m = made != NULL ? made : cast_make(rt, w, cast);
    if (m == NULL)
        return false;
    m->class_index = class_index_of(a->class);
    *queue = actor_push(a, packs ? pack_begin(m) : m);
    return true;
}

/* Sends to the process in a slot of the pid table, if it is the receiver. Returns its address, or NULL on failure. */
static ON_PATH const struct actor *cast_to_slot(struct runtime *rt, struct worker *w, uint32_t slot,
                                                const struct cast *cast, struct message *made, bool *may_hint)
{
    struct id_table_stripe *stripe;
    struct actor *a = route_lock_slot(rt, slot, &stripe);
    bool queue = false;
    if (a == NULL)
        return NULL;
    const bool is_sent = cast_is_for(cast, a) && cast_push(rt, w, a, cast, made, &queue);
    *may_hint = route_may_hint(a->class, a->id_len);
    id_table_unlock(stripe);
    if (queue)
        worker_queue(rt, w, (struct work){.actor = a});
    return is_sent ? a : NULL;
}

/* Sends to a process that was not found idle. Only a message by pid may come without a hint, and one is then
 * recorded. */
static ON_PATH bool cast_to_busy(struct runtime *rt, struct worker *w, struct actor *hinted, const struct cast *cast)
{
    const bool is_to_self = hinted != NULL && cast_is_to_self(w, hinted) && cast_is_for(cast, hinted);
    struct message *made = NULL;
    if ((is_to_self || cast->body.len > MESSAGE_INLINE || cast->body.block != NULL) &&
        (made = cast_make(rt, w, cast)) == NULL)
        return false;
    if (is_to_self) {
        cast_hand_over(hinted, made);
        return true;
    }
    const uint32_t slot =
        cast->class != NULL ? __atomic_load_n(&hinted->slot, __ATOMIC_RELAXED) : (uint32_t)cast->number;
    bool may_hint;
    const struct actor *a = cast_to_slot(rt, w, slot, cast, made, &may_hint);
    if (a == NULL && made != NULL)
        cast_unmake(rt, w, made, cast->body.block);
    if (cast->class == NULL && a != NULL && a != hinted && may_hint)
        hints_note(route_hints_of(rt, w), hint_hash_pid(cast->number), a);
    return a != NULL;
}

/* Sends to a process, whether it is idle or busy. For a message by pid, `hinted` may be NULL. */
static ON_PATH bool cast_to_actor(struct runtime *rt, struct worker *w, struct actor *hinted, const struct cast *cast)
{
    return hinted != NULL && actor_acquire_if_idle(hinted) ? cast_to_idle(rt, w, hinted, cast)
                                                           : cast_to_busy(rt, w, hinted, cast);
}

/* ---- Finding the process ---- */

/* Whether the node is in a state that only the general path handles. */
static ON_PATH bool cast_is_obstructed(struct runtime *rt)
{
    return __builtin_expect((atomic_load_explicit(&rt->stopping, memory_order_relaxed) |
                             atomic_load_explicit(&rt->leaving, memory_order_relaxed) |
                             atomic_load_explicit(&rt->routing.waiting, memory_order_acquire)) !=
                                0, /* the acquire has the same purpose as in routing_has_waiting */
                            0);
}

static ON_PATH bool cast_is_restricted(const struct coroutine *c)
{
    return __builtin_expect(c->step != NULL || c->traced, 0);
}

/* Sends a cast by id that is not short, or whose receiver is not idle. This is a separate function, whose arguments all
 * fit in registers, so that the other casts need no stack frame for it. */
static OFF_PATH PATH_ENTRY bool cast_to_hinted(struct worker *w, struct actor *a, const struct class *class,
                                               const mesh_request *to, mesh_bytes body)
{
    PATH_ASSUME(w != NULL && class != NULL);
    const struct cast cast = {.class = class, .id = to->id, .kind = MESSAGE_CAST, .body = {body.data, body.len, NULL}};
    return cast_to_actor(w->runtime, w, a, &cast);
}

/* Returns the hint for a request, or NULL, and sets *class. An absent class has no processes, so no hint leads to one.
 */
static ON_PATH struct actor *cast_find_hint(struct runtime *rt, struct worker *w, const mesh_request *to,
                                            const char *module, const struct class **class)
{
    *class = runtime_cached_class(rt, w, module, to->capability);
    if (__builtin_expect(*class == NULL, 0))
        return NULL;
    return hints_find(route_hints_of(rt, w), hint_hash_id((*class)->salt, to->id));
}

/* ---- Entry points ---- */

/* Whether the calling code may take the fast path. Code of another runtime may not, because it runs on the wrong
 * worker. */
static ON_PATH bool cast_may_begin(struct runtime *rt)
{
    const struct thread_slot *thread = thread_slot_current();
    const struct coroutine *c = thread != NULL ? thread->running : NULL;
    const bool is_plain =
        c != NULL ? c->self.runtime == rt && !cast_is_restricted(c) : thread == NULL && tracing_here() == NULL;
    return is_plain && !cast_is_obstructed(rt);
}

static OFF_PATH bool cast_on_any_thread(struct runtime *rt, const mesh_request *to, const char *module, mesh_bytes body,
                                        struct block *block, const struct inset *inset)
{
    struct worker *w = worker_enter();
    struct cast cast = {.id = to->id, .kind = MESSAGE_CAST, .body = {body.data, body.len, block}, .inset = inset};
    struct actor *a = cast_find_hint(rt, w, to, module, &cast.class);
    const bool is_sent = a != NULL && cast_to_actor(rt, w, a, &cast);
    worker_leave(w);
    return is_sent;
}

static OFF_PATH bool cast_if_allowed(struct runtime *rt, const mesh_request *to, const char *module, mesh_bytes body,
                                     struct block *block)
{
    return cast_may_begin(rt) && cast_on_any_thread(rt, to, module, body, block, NULL);
}

ON_PATH bool cast_to_id(struct runtime *rt, const mesh_request *to, const char *module, mesh_bytes body,
                        struct block *block)
{
    struct thread_slot *thread = thread_slot_current();
    const struct coroutine *c = thread != NULL ? thread->running : NULL;
    if (__builtin_expect(c == NULL || c->self.runtime != rt || cast_is_restricted(c) || cast_is_obstructed(rt), 0))
        return cast_if_allowed(rt, to, module, body, block);
    if (!thread_slot_enter_runtime(thread))
        return cast_on_any_thread(rt, to, module, body, block, NULL);
    struct worker *w = thread->worker;
    PATH_ASSUME(w != NULL);
    struct cast cast = {.id = to->id, .kind = MESSAGE_CAST, .body = {body.data, body.len, block}};
    struct actor *a = cast_find_hint(rt, w, to, module, &cast.class);
    const bool is_sent = a != NULL && (block != NULL ? cast_to_actor(rt, w, a, &cast)
                                       : __builtin_expect(body.len <= MESSAGE_INLINE && actor_acquire_if_idle(a), 1)
                                           ? cast_to_idle(rt, w, a, &cast)
                                           : cast_to_hinted(w, a, cast.class, to, body));
    thread_slot_leave_runtime(thread);
    return is_sent;
}

bool cast_with_inset(struct runtime *rt, const mesh_request *to, const char *module, struct block *block,
                     const struct inset *inset)
{
    return cast_may_begin(rt) &&
           cast_on_any_thread(rt, to, module, (mesh_bytes){block->bytes, block->len}, block, inset);
}

PATH_ENTRY bool cast_to_pid(struct runtime *rt, uint64_t number, enum message_kind kind, mesh_bytes body)
{
    if (number == 0 || !cast_may_begin(rt))
        return false;
    const struct cast cast = {.number = number, .kind = kind, .body = {body.data, body.len, NULL}};
    struct worker *w = worker_enter();
    const bool is_sent = cast_to_actor(rt, w, hints_find(route_hints_of(rt, w), hint_hash_pid(number)), &cast);
    worker_leave(w);
    return is_sent;
}

/* A process's list of deferred replies: see deferred_reply.h.
 *
 * The thread that answers a call removes it from the list. If the reply races with the handler's return, the handler's
 * thread adds the call, finds that it is already answered, and removes it again.
 *
 * Expired calls are removed DEFERRED_CHECK_NS after their deadline, so that the caller's own timeout fires first. An
 * attentive process (attention.h) removes them at their deadline. */
#include "actor/runtime/call/deferred_reply.h"

#include <assert.h>
#include <string.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/actor_module.h"
#include "actor/runtime/call/attention.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/hazards/losses.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/message/timers.h"
#include "actor/runtime/process/lru.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/routing/route_pid.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/hot_path.h"
#include "base/util/minmax.h"

#define DEFERRED_KEY_NS UINT64_C(10000000000)       /* the least extra time for a call with an idempotency key */
#define DEFERRED_CHECK_MAX_NS UINT64_C(10000000000) /* the most time for which a check is scheduled ahead */
#define DEFERRED_POLL_NS UINT64_C(1000000000)       /* the most time between checks for a module with handle_leaving */
#define DEFERRED_PEER_NS UINT64_C(2000000)          /* by how much a peer's deadline may be late, since it is rounded */

enum { DEFERRED_SCAN_MAX = 64 }; /* a removed monitor triggers an immediate search only of lists up to this length */

uint32_t deferred_reply_key_ms = 15 * 60 * 1000;

/* Only the process's owner uses these, except for `releases`, `binding` and `has_ended`, which are under the lock of
 * the list. */
struct deferred_notes {
    struct message *releases; /* the move and reload requests that wait for the binding calls */
    mesh_from repeatable;     /* the running call, if its handler has allowed a repeat */
    uint64_t check_ns;        /* the time and the subject of the MESSAGE_EXPIRE_REPLIES that counts; 0: there is none */
    uint64_t due_ns;          /* no call expires before this */
    uint32_t binding;         /* the number of binding calls */
    uint32_t departures;      /* runtime->departures at the last search for callers that have left */
    bool has_departure;       /* a caller may have left since, without a change of that count */
    bool has_ended;           /* a call has left the list since deferred_reply_take_ended */
    bool has_loose_handle;    /* a method has got a handle since, and has deferred no reply */
    const struct message *occasion; /* the message before which it is being told, until that is handled; or NULL */
    enum leaving_reason told;       /* what the process has been told since it last deferred a reply */
};

static struct deferred_notes *deferred_notes_of(struct actor *a)
{
    struct relations *relations = relations_of(a);
    if (relations->notes == NULL) {
        relations->notes = must_calloc(1, sizeof *relations->notes);
        relations->notes->due_ns = UINT64_MAX;
    }
    return relations->notes;
}

static struct spin *deferred_reply_lock(struct runtime *rt, const struct actor *a)
{
    return &rt->deferred_replies[(uintptr_t)a / 64 % DEFERRED_REPLY_LOCKS];
}

/* Removes m from the list, under the caller's lock. If no binding call is left, returns the move and reload requests
 * that were waiting for that. The caller passes them to deferred_resend_releases after unlocking. */
static struct message *deferred_reply_unlink(struct actor *a, struct message *m)
{
    assert(m->replier == a && (m->reply_prev != NULL || a->relations->deferred_replies == m));
    if (m->reply_prev != NULL)
        m->reply_prev->reply_next = m->reply_next;
    else
        a->relations->deferred_replies = m->reply_next;
    if (m->reply_next != NULL)
        m->reply_next->reply_prev = m->reply_prev;
    m->replier = NULL;
    a->relations->notes->has_ended = true;
    /* Sequentially consistent, so that an eviction and this thread cannot miss each other's change: see lru.h. */
    if (a->relations->deferred_replies == NULL)
        atomic_fetch_and_explicit(&a->facts, (uint16_t)~ACTOR_HAS_DEFERRED, memory_order_seq_cst);
    assert(m->may_repeat || a->relations->notes->binding > 0);
    a->relations->notes->binding -= !m->may_repeat;
    struct message *releases = a->relations->notes->binding == 0 ? a->relations->notes->releases : NULL;
    if (releases != NULL)
        a->relations->notes->releases = NULL;
    return releases;
}

/* Sends the waiting move and reload requests (may be NULL) to their process again, or refuses them if it has ended. */
static void deferred_resend_releases(struct runtime *rt, struct worker *w, const struct class *class, uint64_t number,
                                     struct message *releases)
{
    while (releases != NULL) {
        struct message *m = releases;
        releases = m->reply_next;
        if (route_to_pid(rt, w, number, m) != MESH_OK)
            process_refuse(rt, w, class, m, MESH_EMOVED, (mesh_term){0});
    }
}

/* Returns when a deferred call expires. This must be before its idempotency key does, or a retry would run it twice. */
static uint64_t deferred_expiry_ns(const struct message *m)
{
    const bool awaits_retry = m->once == MESSAGE_ONCE_DEFERRED && !m->may_repeat;
    if (!awaits_retry && attention_has_begun(m->replier))
        return m->deadline_ns - (m->waiter == WAITER_PEER ? DEFERRED_PEER_NS : 0);
    if (!awaits_retry)
        return m->deadline_ns + DEFERRED_CHECK_NS;
    const uint64_t key_ms = actor_module(m->replier)->ops.key_ms;
    const uint64_t extra_ms = min_u64(deferred_reply_key_ms, key_ms != 0 ? key_ms / 2 : UINT64_MAX);
    return m->deadline_ns + DEFERRED_CHECK_NS + max_u64(extra_ms * NS_PER_MS, DEFERRED_KEY_NS);
}

/* Schedules a check, unless one comes first or soon afterwards. at_ns UINT64_MAX: no call has a deadline. */
static void deferred_schedule_check(struct worker *w, struct actor *a, uint64_t at_ns)
{
    struct deferred_notes *notes = a->relations->notes;
    if (actor_module(a)->declared.handle_leaving != NULL && actor_has_deferred(a))
        at_ns = min_u64(at_ns, w->now_ns + DEFERRED_POLL_NS); /* nothing wakes a process whose caller has left */
    if (at_ns == UINT64_MAX)
        return;
    at_ns = min_u64(at_ns, w->now_ns + DEFERRED_CHECK_MAX_NS);
    if (notes->check_ns != 0 && notes->check_ns <= at_ns + DEFERRED_CHECK_NS)
        return;
    notes->check_ns = at_ns;
    timers_signal_at(w, at_ns, actor_number(a), MESSAGE_EXPIRE_REPLIES, at_ns);
}

/* Whether the caller of a listed call was interrupted, or has lost its link. A call that has used its key stays, since
 * its caller may be back with a repeat. An open call holds its link until it has left the list, or its process has
 * stored its reply (ticket_write). Relaxed: runtime->departures orders the load. */
static bool deferred_caller_is_down(struct message *m)
{
    if ((m->once == MESSAGE_ONCE_DEFERRED && !m->may_repeat) || !ticket_is_open(m))
        return false;
    if (m->waiter == WAITER_PEER)
        return m->peer_done == NULL && m->runtime->routing.is_caller_down(m);
    return m->waiter == WAITER_COROUTINE && atomic_load_explicit(&m->is_abandoned, memory_order_relaxed) != 0;
}

/* ---- Deferring and replying ---- */

/* Adds the unanswered call m to the process's deferred replies. The list takes over the handler's reference. */
static void deferred_reply_add(struct runtime *rt, struct worker *w, struct actor *a, struct message *m)
{
    struct relations *relations = relations_of(a);
    struct deferred_notes *notes = deferred_notes_of(a);
    struct spin *lock = deferred_reply_lock(rt, a);
    if (actor_has_started(a) && actor_module(a)->declared.handle_leaving != NULL)
        attention_begin(a);
    m->may_repeat = deferred_reply_may_repeat(a, m);
    m->reply_lock = (uint8_t)(lock - rt->deferred_replies);
    if (m->local) /* any thread may reply from now on, so the reference count must be atomic */
        m->local = false;
    relations->replies_overlap = relations->replies_overlap || !m->may_repeat;
    if (!m->may_repeat || notes->occasion == NULL) /* otherwise an undo of handle_leaving has given m back */
        notes->told = LEAVING_NONE;
    notes->has_loose_handle = false;
    m->replier = a;
    m->reply_prev = NULL;
    uint64_t ticket = ticket_value(m);
    spin_lock(lock);
    m->reply_next = relations->deferred_replies;
    if (relations->deferred_replies != NULL)
        relations->deferred_replies->reply_prev = m;
    relations->deferred_replies = m;
    notes->binding += !m->may_repeat;
    actor_set_fact(a, ACTOR_HAS_DEFERRED, true);
    bool deferred = ticket_return(m, ticket);
    struct message *releases = NULL;
    if (!deferred) /* another thread has answered the call meanwhile */
        releases = deferred_reply_unlink(a, m);
    const uint64_t late_ns = deferred && m->deadline_ns != 0 ? deferred_expiry_ns(m) : UINT64_MAX;
    notes->has_departure = notes->has_departure || (deferred && deferred_caller_is_down(m));
    spin_unlock(lock);
    notes->due_ns = min_u64(notes->due_ns, late_ns);
    if (deferred)
        deferred_schedule_check(w, a, late_ns);
    deferred_resend_releases(rt, w, a->class, actor_number(a), releases);
    if (!deferred)
        message_unref(rt, w, m);
}

ON_PATH void deferred_reply_on_return(struct runtime *rt, struct worker *w, struct actor *a, struct message *m)
{
    if (m->kind == MESSAGE_CALL && ticket_is_open(m))
        deferred_reply_add(rt, w, a, m);
    else
        message_unref(rt, w, m);
}

void deferred_reply_on_sent(struct runtime *rt, struct worker *w, struct message *m)
{
    struct spin *lock = &rt->deferred_replies[m->reply_lock];
    struct message *releases = NULL;
    const struct class *class = NULL;
    uint64_t number = 0;
    spin_lock(lock);
    if (m->replier != NULL) { /* NULL if the process has ended */
        class = m->replier->class;
        number = actor_number(m->replier);
        releases = deferred_reply_unlink(m->replier, m);
    }
    spin_unlock(lock);
    if (class != NULL)
        lru_note_rest(&rt->lru, (uint32_t)number);
    deferred_resend_releases(rt, w, class, number, releases);
}

void deferred_reply_allow_repeat(struct actor *a, struct message *m)
{
    deferred_notes_of(a)->repeatable = (mesh_from){m, m != NULL ? ticket_value(m) : 0};
    attention_begin(a);
}

bool deferred_reply_may_repeat(const struct actor *a, struct message *m)
{
    const struct deferred_notes *notes = a->relations != NULL ? a->relations->notes : NULL;
    return notes != NULL && notes->repeatable.call == m && notes->repeatable.ticket == ticket_value(m);
}

void deferred_reply_note_handle(struct actor *a)
{
    deferred_notes_of(a)->has_loose_handle = true;
    attention_begin(a);
}

bool deferred_reply_take_ended(struct runtime *rt, struct actor *a)
{
    struct deferred_notes *notes = a->relations->notes;
    struct spin *lock = deferred_reply_lock(rt, a);
    spin_lock(lock);
    const bool has_ended = notes->has_ended || notes->has_loose_handle;
    notes->has_ended = notes->has_loose_handle = false;
    spin_unlock(lock);
    return has_ended;
}

void deferred_reply_keep_ended(struct runtime *rt, struct actor *a)
{
    struct spin *lock = deferred_reply_lock(rt, a);
    spin_lock(lock);
    a->relations->notes->has_ended = true;
    spin_unlock(lock);
}

bool deferred_reply_is_owed(struct runtime *rt, const struct actor *a)
{
    if (!actor_has_deferred(a))
        return false;
    struct spin *lock = deferred_reply_lock(rt, a);
    spin_lock(lock);
    const bool is_owed = actor_has_deferred(a) && a->relations->notes->binding > 0;
    spin_unlock(lock);
    return is_owed;
}

/* ---- Failing ---- */

/* Fails a list of calls whose tickets are closed, and drops the list's references. */
static void deferred_reply_refuse(struct runtime *rt, struct worker *w, struct message *calls, int error)
{
    while (calls != NULL) {
        struct message *m = calls;
        calls = m->reply_next;
        ticket_refuse(rt, w, m, error);
        message_unref(rt, w, m);
    }
}

void deferred_reply_fail_all(struct runtime *rt, struct worker *w, struct actor *a)
{
    if (a->relations == NULL || a->relations->notes == NULL)
        return;
    struct message *ended = NULL;
    struct spin *lock = deferred_reply_lock(rt, a);
    spin_lock(lock);
    struct message *releases = a->relations->notes->releases;
    a->relations->notes->releases = NULL;
    while (a->relations->deferred_replies != NULL) {
        struct message *m = a->relations->deferred_replies;
        bool deferred;
        (void)deferred_reply_unlink(a, m);
        if (ticket_close(m, ticket_value(m), &deferred)) { /* fails if another thread is replying */
            m->reply_next = ended;
            ended = m;
        }
    }
    spin_unlock(lock);
    while (releases != NULL) {
        struct message *m = releases;
        releases = m->reply_next;
        process_refuse(rt, w, a->class, m, MESH_EMOVED, (mesh_term){0});
    }
    deferred_reply_refuse(rt, w, ended, MESH_ENOREPLY);
}

void deferred_reply_count_given_up(struct runtime *rt, struct actor *a)
{
    if (a->relations == NULL)
        return;
    const bool stops = atomic_load_explicit(&rt->discards.has_stop, memory_order_relaxed);
    const uint64_t now_ns = clock_now_ns();
    struct spin *lock = deferred_reply_lock(rt, a);
    spin_lock(lock);
    for (const struct message *m = a->relations->deferred_replies; m != NULL; m = m->reply_next)
        if ((m->waiter == WAITER_PEER || m->waiter == WAITER_PID_CALL) && (!m->may_repeat || m->watched) &&
            (m->deadline_ns == 0 || m->deadline_ns > now_ns))
            discard(rt, NULL, DISCARD_REPLY, stops ? DISCARD_INTERRUPTED : DISCARD_OVERDUE);
    spin_unlock(lock);
}

bool deferred_reply_is_in(const struct message *m, mesh_term term)
{
    const uintptr_t address = (uintptr_t)m;
    return memmem(term.data, term.len, &address, sizeof address) != NULL;
}

bool deferred_reply_is_any_in(struct runtime *rt, struct actor *a, mesh_term term)
{
    if (a->relations == NULL)
        return false;
    struct spin *lock = deferred_reply_lock(rt, a);
    spin_lock(lock);
    const struct message *m = a->relations->deferred_replies;
    while (m != NULL && !deferred_reply_is_in(m, term))
        m = m->reply_next;
    spin_unlock(lock);
    return m != NULL;
}

/* Selects calls. */
struct deferred_filter {
    uint64_t now_ns;  /* select the calls that have expired by this time */
    uint64_t next_ns; /* output: the earliest expiry among the remaining calls */
    bool unmonitored; /* select calls by pid whose caller has removed its monitor */
    bool down;        /* with `unmonitored`, also those for which deferred_caller_is_down */
    bool binding;     /* select every binding call, because the process cannot wait for them */
    bool repeatable;  /* select every repeatable call */
};

static bool deferred_is_abandoned(struct message *m, struct deferred_filter *search)
{
    if (m->may_repeat ? search->repeatable : search->binding)
        return true;
    if (search->down && deferred_caller_is_down(m))
        return true;
    if (m->waiter == WAITER_PID_CALL)
        return search->unmonitored && m->from != 0 && !relation_has(&m->replier->relations->watchers, m->from, m->ref);
    if (m->deadline_ns == 0)
        return false;
    const uint64_t late_ns = deferred_expiry_ns(m);
    if (late_ns > search->now_ns && late_ns < search->next_ns)
        search->next_ns = late_ns;
    return late_ns <= search->now_ns;
}

/* Closes the tickets of the selected calls, and returns them as a list, oldest first. */
static struct message *deferred_take(struct runtime *rt, struct worker *w, struct actor *a,
                                     struct deferred_filter *search)
{
    struct message *ended = NULL, *releases = NULL;
    struct spin *lock = deferred_reply_lock(rt, a);
    spin_lock(lock);
    for (struct message *m = a->relations->deferred_replies, *next; m != NULL; m = next) {
        bool deferred;
        next = m->reply_next;
        if (!deferred_is_abandoned(m, search) ||
            !ticket_close(m, ticket_value(m), &deferred)) /* fails if another thread is replying */
            continue;
        struct message *released = deferred_reply_unlink(a, m);
        releases = released != NULL ? released : releases;
        m->reply_next = ended;
        ended = m;
    }
    spin_unlock(lock);
    deferred_resend_releases(rt, w, a->class, actor_number(a), releases);
    return ended;
}

/* Returns whether it has failed a call. */
static bool deferred_fail_abandoned(struct runtime *rt, struct worker *w, struct actor *a,
                                    struct deferred_filter *search)
{
    struct message *ended = deferred_take(rt, w, a, search);
    if (ended != NULL && search->now_ns != 0 && !attention_has_begun(a))
        losses_check_expired(worker_running(w), ended);
    deferred_reply_refuse(rt, w, ended, search->binding ? MESH_ENOREPLY : MESH_ETIMEOUT);
    return ended != NULL;
}

static bool deferred_fail_expired(struct runtime *rt, struct worker *w, struct actor *a)
{
    struct deferred_filter late = {.now_ns = w->now_ns, .next_ns = UINT64_MAX};
    const bool has_failed = deferred_fail_abandoned(rt, w, a, &late);
    a->relations->notes->due_ns = late.next_ns;
    return has_failed;
}

/* The acquire pairs with deferred_reply_note_departure. */
enum leaving_reason deferred_reply_end_departed(struct runtime *rt, struct worker *w, struct actor *a)
{
    struct deferred_notes *notes = a->relations->notes;
    if (!actor_has_deferred(a))
        return LEAVING_NONE;
    if (w->now_ns >= notes->due_ns && deferred_fail_expired(rt, w, a))
        return LEAVING_TIMEOUT;
    const uint32_t departures = atomic_load_explicit(&rt->departures, memory_order_acquire);
    const bool may_have_left = notes->has_departure || notes->departures != departures;
    notes->has_departure = false;
    notes->departures = departures;
    return may_have_left &&
                   deferred_fail_abandoned(rt, w, a, &(struct deferred_filter){.unmonitored = true, .down = true})
               ? LEAVING_CALLER_DOWN
               : LEAVING_NONE;
}

bool deferred_reply_is_news(struct actor *a, const struct message *m, enum leaving_reason reason)
{
    struct deferred_notes *notes = a->relations->notes;
    if (notes->occasion == m) {
        notes->occasion = NULL;
        notes->told = reason == notes->told ? reason : LEAVING_NONE; /* a reload may have happened meanwhile */
    }
    if (reason == LEAVING_NONE || reason == notes->told)
        return false;
    notes->told = reason;
    notes->occasion = m;
    return true;
}

void deferred_reply_note_departure(struct runtime *rt)
{
    atomic_fetch_add_explicit(&rt->departures, 1, memory_order_release);
}

void deferred_reply_abandon(struct runtime *rt, struct message *m)
{
    atomic_store_explicit(&m->is_abandoned, true, memory_order_relaxed);
    deferred_reply_note_departure(rt);
}

void deferred_reply_expire(struct runtime *rt, struct worker *w, struct actor *a, const struct message *m)
{
    struct deferred_notes *notes = deferred_notes_of(a);
    if (m->subject != 0 && m->subject != notes->check_ns)
        return; /* an earlier check has replaced this one */
    if (m->subject != 0)
        notes->check_ns = 0;
    if (actor_has_flag(a, ACTOR_SUPERSEDED))
        deferred_reply_fail_binding(rt, w, a);
    if (!attention_has_begun(a)) { /* otherwise attention_intercept has done this */
        (void)deferred_fail_expired(rt, w, a);
        (void)deferred_fail_abandoned(rt, w, a, &(struct deferred_filter){.unmonitored = true});
    }
    if (actor_has_deferred(a))
        deferred_schedule_check(w, a, max_u64(notes->due_ns, w->now_ns + DEFERRED_CHECK_NS));
}

static bool deferred_are_few(struct runtime *rt, const struct actor *a)
{
    struct spin *lock = deferred_reply_lock(rt, a);
    spin_lock(lock);
    const struct message *m = a->relations->deferred_replies;
    for (int i = 0; m != NULL && i < DEFERRED_SCAN_MAX; i++)
        m = m->reply_next;
    spin_unlock(lock);
    return m == NULL;
}

void deferred_reply_on_demonitor(struct runtime *rt, struct worker *w, struct actor *a)
{
    if (!actor_has_deferred(a))
        return;
    a->relations->notes->has_departure = true;
    if (!attention_has_begun(a) && deferred_are_few(rt, a))
        (void)deferred_fail_abandoned(rt, w, a, &(struct deferred_filter){.unmonitored = true});
    else
        deferred_schedule_check(w, a, w->now_ns + DEFERRED_CHECK_NS);
}

/* ---- Giving back ---- */

/* Delivers a call again, whose ticket is closed. A live client's call that may yet confirm the process or end a join
 * belongs to this state, and fails instead. */
static void deferred_deliver_again(struct runtime *rt, struct worker *w, struct actor *a, struct message *m, bool ends)
{
    if (m->gated && !m->watched)
        a->class->state_ops->withdraw_call(m);
    if (m->watched || (ends && m->by_pid)) {
        ticket_refuse(rt, w, m, m->watched ? MESH_ENOREPLY : MESH_ENOPROCESS);
        message_unref(rt, w, m);
        return;
    }
    if (ends && m->waiter == WAITER_PEER && m->peer_done == NULL) {
        rt->routing.return_call(m);
        message_unref(rt, w, m); /* the peer's reference */
        message_unref(rt, w, m);
        return;
    }
    ticket_open(m);
    actor_put_first(a, m);
}

void deferred_reply_give_back(struct runtime *rt, struct worker *w, struct actor *a, bool ends)
{
    if (!attention_has_begun(a) || !actor_has_deferred(a))
        return;
    struct message *newest = NULL, *next;
    for (struct message *m = deferred_take(rt, w, a, &(struct deferred_filter){.repeatable = true}); m != NULL;
         m = next) {
        next = m->reply_next;
        m->reply_next = newest;
        newest = m;
    }
    for (struct message *m = newest; m != NULL; m = next) {
        next = m->reply_next;
        deferred_deliver_again(rt, w, a, m, ends);
    }
}

void deferred_reply_give_back_one(struct runtime *rt, struct worker *w, struct actor *a, mesh_from call)
{
    bool deferred = false;
    if (!ticket_close(call.call, call.ticket, &deferred))
        return;
    assert(deferred);
    deferred_reply_on_sent(rt, w, call.call);
    deferred_deliver_again(rt, w, a, call.call, false);
}

/* ---- Releases and reloads that wait (deferred_wait.c) ---- */

enum { DEFERRED_RETRY_CROWDED = 1 }; /* marks a MESSAGE_RETRY_RELEASE that asks to reopen the mailbox */

void deferred_reply_fail_binding(struct runtime *rt, struct worker *w, struct actor *a)
{
    (void)deferred_fail_abandoned(rt, w, a, &(struct deferred_filter){.binding = true});
}

bool deferred_reply_keep_release(struct runtime *rt, struct actor *a, struct message *m)
{
    struct spin *lock = deferred_reply_lock(rt, a);
    spin_lock(lock);
    const bool has_deferred = a->relations->notes->binding > 0;
    assert(has_deferred || a->relations->notes->releases == NULL);
    if (has_deferred) { /* several may wait, if the shard left this node, came back and left again */
        m->reply_next = a->relations->notes->releases;
        a->relations->notes->releases = m;
    }
    spin_unlock(lock);
    return has_deferred;
}

void deferred_reply_retry_releases(struct runtime *rt, struct worker *w, struct actor *a, const struct message *m)
{
    struct spin *lock = deferred_reply_lock(rt, a);
    assert(a->relations != NULL && a->relations->notes != NULL); /* the activation has had a deferred reply */
    if (m != NULL && m->code == DEFERRED_RETRY_CROWDED)
        a->relations->replies_overlap = false;
    spin_lock(lock);
    struct message *releases = a->relations->notes->releases;
    a->relations->notes->releases = NULL;
    spin_unlock(lock);
    deferred_resend_releases(rt, w, a->class, actor_number(a), releases);
}

void deferred_reply_reopen(struct runtime *rt, const struct class *class, mesh_bytes id)
{
    const struct signal retry = {.kind = MESSAGE_RETRY_RELEASE, .code = DEFERRED_RETRY_CROWDED};
    const uint64_t number = route_number(rt, class, id);
    struct process_info info;
    if (route_inspect(rt, number, &info, NULL) && info.has_deferred && info.activity == ACTIVITY_IDLE)
        (void)signal_push(rt, NULL, number, &retry);
}

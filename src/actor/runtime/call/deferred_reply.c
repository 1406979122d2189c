/* A process's list of deferred replies: see deferred_reply.h.
 *
 * The thread that answers a call removes it from the list. If the reply races with the handler's return, the handler's
 * thread adds the call, finds that it is already answered, and removes it again. */
#include "actor/runtime/call/deferred_reply.h"

#include <assert.h>
#include <string.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/actor_module.h"
#include "actor/runtime/call/attention.h"
#include "actor/runtime/call/deferred_list.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/process/lru.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/routing/route_pid.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/hot_path.h"
#include "base/util/minmax.h"

struct deferred_notes *deferred_notes_of(struct actor *a)
{
    struct relations *relations = relations_of(a);
    if (relations->notes == NULL) {
        relations->notes = must_calloc(1, sizeof *relations->notes);
        relations->notes->due_ns = UINT64_MAX;
    }
    return relations->notes;
}

struct message *deferred_reply_unlink(struct actor *a, struct message *m)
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

void deferred_resend_releases(struct runtime *rt, struct worker *w, const struct class *class, uint64_t number,
                              struct message *releases)
{
    while (releases != NULL) {
        struct message *m = releases;
        releases = m->reply_next;
        if (route_to_pid(rt, w, number, m) != MESH_OK)
            process_refuse(rt, w, class, m, MESH_EMOVED, (mesh_term){0});
    }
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

void deferred_reply_refuse(struct runtime *rt, struct worker *w, struct message *calls, int error)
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

/* ---- Releases and reloads that wait (deferred_wait.c) ---- */

enum { DEFERRED_RETRY_CROWDED = 1 }; /* marks a MESSAGE_RETRY_RELEASE that asks to reopen the mailbox */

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

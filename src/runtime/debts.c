/* The list of calls that a process owes an answer: see debts.h.
 *
 * Whoever closes the ticket of a call that is listed takes it off the list. A call that is answered while its handler
 * returns may be listed first: then the handler's thread finds the ticket closed, and takes it off itself.
 *
 * A process that looks for callers that have given up does so DEBTS_LOOK_NS after a deadline, so that whoever watches
 * the time of a call itself comes first, and at most ten times a second. */
#include "runtime/debts.h"

#include "base/hot_path.h"
#include "runtime/actor.h"
#include "runtime/bonds.h"
#include "runtime/message.h"
#include "runtime/process_life.h"
#include "runtime/route_pid.h"
#include "runtime/runtime.h"
#include "runtime/ticket.h"
#include "runtime/timers.h"
#include "runtime/worker.h"

#define DEBTS_LOOK_NS UINT64_C(100000000)  /* after a deadline, and between two looks */
#define DEBTS_KEY_NS UINT64_C(10000000000) /* longer under a key: the caller may call again for the same answer */

static struct spin *debts_lock(struct runtime *rt, const struct actor *a)
{
    return &rt->debts[(uintptr_t)a / 64 % DEBT_LOCKS];
}

/* Takes m off the list, under its lock. If that was the last, returns the requests of releases that have waited for it:
 * the caller then passes them to debts_let_leave, without the lock. */
static struct message *debts_unlink(struct actor *a, struct message *m)
{
    if (m->debt_prev != NULL)
        m->debt_prev->debt_next = m->debt_next;
    else
        a->bonds->debts = m->debt_next;
    if (m->debt_next != NULL)
        m->debt_next->debt_prev = m->debt_prev;
    m->debtor = NULL;
    atomic_fetch_sub_explicit(&a->owed, 1, memory_order_release);
    struct message *leaving = a->bonds->debts == NULL ? a->bonds->leaving : NULL;
    if (leaving != NULL)
        a->bonds->leaving = NULL;
    return leaving;
}

/* The process of this number owes nothing any more: it gets the requests again, unless it has ended. leaving may be
 * NULL. */
static void debts_let_leave(struct runtime *rt, struct worker *w, const struct class *class, uint64_t number,
                            struct message *leaving)
{
    while (leaving != NULL) {
        struct message *m = leaving;
        leaving = m->debt_next;
        if (route_to_pid(rt, w, number, m) != MESH_OK)
            process_refuse(rt, w, class, m, MESH_EMOVED, (mesh_term){0});
    }
}

bool debts_await(struct runtime *rt, struct actor *a, struct message *leaving)
{
    if (a->bonds == NULL)
        return false;
    struct spin *lock = debts_lock(rt, a);
    spin_lock(lock);
    bool owes = a->bonds->debts != NULL;
    if (owes) { /* a shard may have come back, and be released again, before the process could leave */
        leaving->debt_next = a->bonds->leaving;
        a->bonds->leaving = leaving;
    }
    spin_unlock(lock);
    return owes;
}

/* When the caller of m has given up for good. */
static uint64_t debts_late_ns(const struct message *m)
{
    return m->deadline_ns + DEBTS_LOOK_NS + (m->once == MESSAGE_ONCE_OWED ? DEBTS_KEY_NS : 0);
}

/* ---- Owing and paying ---- */

/* Lists m, whose ticket was open a moment ago. The handler's share of it becomes the debt's. */
static void debts_add(struct runtime *rt, struct worker *w, struct actor *a, struct message *m)
{
    struct bonds *bonds = bonds_of(a);
    struct spin *lock = debts_lock(rt, a);
    m->debt_lock = (uint8_t)(lock - rt->debts);
    if (m->local) /* from here on any thread may answer */
        m->local = false;
    m->debtor = a;
    m->debt_prev = NULL;
    uint64_t ticket = ticket_value(m);
    spin_lock(lock);
    m->debt_next = bonds->debts;
    if (bonds->debts != NULL)
        bonds->debts->debt_prev = m;
    bonds->debts = m;
    atomic_fetch_add_explicit(&a->owed, 1, memory_order_relaxed);
    bool owed = ticket_return(m, ticket);
    struct message *leaving = NULL;
    if (!owed) /* answered meanwhile */
        leaving = debts_unlink(a, m);
    uint64_t late_ns = owed && m->deadline_ns != 0 ? debts_late_ns(m) : 0;
    spin_unlock(lock);
    if (late_ns != 0 && !bonds->looks)
        bonds->looks = timers_signal_at(w, late_ns, actor_number(a), MESSAGE_DEBTS);
    debts_let_leave(rt, w, a->class, actor_number(a), leaving);
    if (!owed)
        message_unref(rt, w, m);
}

ON_PATH void debts_note(struct runtime *rt, struct worker *w, struct actor *a, struct message *m)
{
    if (m->kind == MESSAGE_CALL && ticket_is_open(m))
        debts_add(rt, w, a, m);
    else
        message_unref(rt, w, m);
}

void debts_paid(struct runtime *rt, struct worker *w, struct message *m)
{
    struct spin *lock = &rt->debts[m->debt_lock];
    struct message *leaving = NULL;
    const struct class *class = NULL;
    uint64_t number = 0;
    spin_lock(lock);
    if (m->debtor != NULL) { /* else the process has ended */
        class = m->debtor->class;
        number = actor_number(m->debtor);
        leaving = debts_unlink(m->debtor, m);
    }
    spin_unlock(lock);
    debts_let_leave(rt, w, class, number, leaving);
}

/* ---- Ending ---- */

/* Refuses calls whose tickets are closed, linked by debt_next, and ends the debts' shares of them. */
static void debts_refuse(struct runtime *rt, struct worker *w, struct message *calls, int error)
{
    while (calls != NULL) {
        struct message *m = calls;
        calls = m->debt_next;
        ticket_refuse(rt, w, m, error);
        message_unref(rt, w, m);
    }
}

void debts_end_all(struct runtime *rt, struct worker *w, struct actor *a)
{
    if (a->bonds == NULL)
        return;
    struct message *ended = NULL;
    struct spin *lock = debts_lock(rt, a);
    spin_lock(lock);
    struct message *leaving = a->bonds->leaving;
    a->bonds->leaving = NULL;
    while (a->bonds->debts != NULL) {
        struct message *m = a->bonds->debts;
        bool owed;
        (void)debts_unlink(a, m);
        if (ticket_close(m, ticket_value(m), &owed)) { /* else it is being answered */
            m->debt_next = ended;
            ended = m;
        }
    }
    spin_unlock(lock);
    while (leaving != NULL) {
        struct message *m = leaving;
        leaving = m->debt_next;
        process_refuse(rt, w, a->class, m, MESH_EMOVED, (mesh_term){0});
    }
    debts_refuse(rt, w, ended, MESH_ENOREPLY);
}

/* Which callers have given up. */
struct debts_search {
    uint64_t now_ns;    /* those for whom it is late by now */
    uint64_t next_ns;   /* out: when that will be true of the next one */
    uint64_t from, ref; /* … or, if from is not 0, those of this monitor alone */
    bool all;           /* … or every one, because the process is superseded */
};

static bool debts_given_up(const struct message *m, struct debts_search *search)
{
    if (search->all)
        return true;
    if (m->waiter == WAITER_NOW)
        return search->from != 0 && m->from == search->from && m->ref == search->ref;
    if (m->deadline_ns == 0)
        return false;
    const uint64_t late_ns = debts_late_ns(m);
    if (late_ns > search->now_ns && late_ns < search->next_ns)
        search->next_ns = late_ns;
    return late_ns <= search->now_ns;
}

static void debts_end_given_up(struct runtime *rt, struct worker *w, struct actor *a, struct debts_search *search)
{
    struct message *ended = NULL, *leaving = NULL;
    struct spin *lock = debts_lock(rt, a);
    spin_lock(lock);
    for (struct message *m = a->bonds->debts, *next; m != NULL; m = next) {
        bool owed;
        next = m->debt_next;
        if (!debts_given_up(m, search) || !ticket_close(m, ticket_value(m), &owed)) /* or it is being answered */
            continue;
        leaving = debts_unlink(a, m);
        m->debt_next = ended;
        ended = m;
    }
    spin_unlock(lock);
    debts_let_leave(rt, w, a->class, actor_number(a), leaving);
    debts_refuse(rt, w, ended, search->all ? MESH_ENOREPLY : MESH_ETIMEOUT);
}

void debts_end_late(struct runtime *rt, struct worker *w, struct actor *a)
{
    struct debts_search late = {.now_ns = w->now_ns, .next_ns = UINT64_MAX};
    late.all = (atomic_load_explicit(&a->flags, memory_order_relaxed) & ACTOR_SUPERSEDED) != 0;
    debts_end_given_up(rt, w, a, &late);
    if (late.next_ns < late.now_ns + DEBTS_LOOK_NS)
        late.next_ns = late.now_ns + DEBTS_LOOK_NS;
    a->bonds->looks = late.next_ns != UINT64_MAX && timers_signal_at(w, late.next_ns, actor_number(a), MESSAGE_DEBTS);
}

void debts_end_to(struct runtime *rt, struct worker *w, struct actor *a, uint64_t from, uint64_t ref)
{
    if (atomic_load_explicit(&a->owed, memory_order_relaxed) > 0)
        debts_end_given_up(rt, w, a, &(struct debts_search){.next_ns = UINT64_MAX, .from = from, .ref = ref});
}

/* Routing by pid: see route_pid.h. A pid's slot in the pid table says which stripe of the id table has the actor, and
 * that stripe's lock keeps the actor from being freed. */
#include "actor/runtime/routing/route_pid.h"

#include <string.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/process/overtake.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/routing/route_table.h"
#include "actor/runtime/routing/shard.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/containers/id_table.h"

/* Like route_lock_slot, but by pid number: returns NULL if the slot now belongs to another activation. */
static ON_PATH struct actor *route_lock_actor(struct runtime *rt, uint64_t number, struct id_table_stripe **stripe)
{
    struct actor *a = route_lock_slot(rt, (uint32_t)number, stripe);
    if (a == NULL || actor_number(a) == number)
        return a;
    id_table_unlock(*stripe);
    return NULL;
}

bool route_is_alive(struct runtime *rt, uint64_t number)
{
    struct id_table_stripe *stripe;
    const struct actor *a = route_lock_actor(rt, number, &stripe);
    if (a == NULL)
        return false;
    const bool ended = actor_has_flag(a, ACTOR_ENDED);
    id_table_unlock(stripe);
    return !ended;
}

bool route_inspect(struct runtime *rt, uint64_t number, struct process_info *info, char *id)
{
    struct id_table_stripe *stripe;
    struct actor *a = route_lock_actor(rt, number, &stripe);
    if (a == NULL)
        return false;
    *info = (struct process_info){.class = a->class,
                                  .messages = actor_queued(a),
                                  .taken = atomic_load_explicit(&a->taken, memory_order_relaxed),
                                  .waiting = atomic_load_explicit(&a->waiting, memory_order_acquire),
                                  .id_len = a->id_len,
                                  .last_use = atomic_load_explicit(&a->last_use, memory_order_relaxed),
                                  .has_deferred = actor_has_deferred(a)};
    if (info->waiting != 0)
        info->activity = ACTIVITY_SUSPENDED;
    else if (atomic_load_explicit(&a->inbox, memory_order_relaxed) != INBOX_IDLE)
        info->activity = ACTIVITY_RUNNING;
    if (id != NULL)
        memcpy(id, actor_id(a), a->id_len);
    id_table_unlock(stripe);
    return true;
}

static bool route_is_interrupting(const struct message *m)
{
    return m->kind == MESSAGE_SHUTDOWN || (m->kind == MESSAGE_EXIT && m->interrupts);
}

static bool route_exit_interrupts(const struct actor *a, const struct message *m)
{
    const bool traps = actor_has_flag(a, ACTOR_TRAPS);
    return m->code == EXIT_PLAIN ? !traps && !process_exit_is_orderly(a, m) : m->code != EXIT_NORMAL;
}

/* Interrupts the suspended handler of a process that must end. Under the stripe lock. This sets the flag and then reads
 * `waiting`; a suspending handler does the reverse. Both are sequentially consistent, so one sees the other. */
static void route_interrupt_if_ending(struct runtime *rt, struct actor *a, struct message *m)
{
    if (m->kind == MESSAGE_EXIT)
        m->interrupts = route_exit_interrupts(a, m);
    if (!route_is_interrupting(m))
        return;
    atomic_fetch_or_explicit(&a->flags, ACTOR_ENDING, memory_order_seq_cst);
    perturb();
    uint32_t waiting = atomic_load_explicit(&a->waiting, memory_order_seq_cst);
    if (waiting != 0)
        coroutine_interrupt(rt, waiting, actor_number(a));
}

/* Whether the list m has a signal that still interrupts the process. An exit signal no longer does if the process has
 * since unlinked the sender or begun to trap exits. Owner only. */
static bool route_any_is_interrupting(const struct actor *a, const struct message *m)
{
    for (; !inbox_is_empty(m); m = (const struct message *)m->item.next)
        if (m->kind == MESSAGE_SHUTDOWN ||
            (route_is_interrupting(m) && route_exit_interrupts(a, m) && (!m->by_link || process_exit_is_linked(a, m))))
            return true;
    return false;
}

/* Relaxed accesses suffice: a sender sets ACTOR_ENDING and pushes its signal under the stripe lock. */
void route_end_interruption(struct runtime *rt, struct actor *a)
{
    struct id_table_stripe *stripe;
    if (!actor_has_flag(a, ACTOR_ENDING) || coroutine_here()->ending != NULL ||
        route_any_is_interrupting(a, a->pending) || route_lock_actor(rt, actor_number(a), &stripe) == NULL)
        return;
    if (!actor_is_overdue(a) && !route_any_is_interrupting(a, atomic_load_explicit(&a->inbox, memory_order_relaxed)))
        atomic_fetch_and_explicit(&a->flags, (uint16_t)~ACTOR_ENDING, memory_order_relaxed);
    id_table_unlock(stripe);
}

bool route_mark_overdue(struct runtime *rt, uint64_t number)
{
    struct id_table_stripe *stripe;
    struct actor *a = route_lock_actor(rt, number, &stripe);
    if (a == NULL)
        return false;
    /* Skip a process that has not started or has ended: it may never get the MESSAGE_RELEASE that would end it. */
    const bool marks = !actor_has_flag(a, ACTOR_FRESH | ACTOR_ENDED) && !actor_is_overdue(a) &&
                       !shard_is_held(a->class->capability, a->shard);
    if (marks) /* the flags are relaxed: worker_defer publishes them to the workers that interrupt the waits */
        atomic_fetch_or_explicit(&a->flags, ACTOR_OVERDUE, memory_order_relaxed);
    id_table_unlock(stripe);
    return marks;
}

int route_timer(struct runtime *rt, struct worker *w, struct message *m)
{
    struct id_table_stripe *stripe;
    struct actor *a = route_lock_actor(rt, m->pid, &stripe);
    if (a == NULL)
        return MESH_ENOPROCESS;
    m->by_pid = true;
    m->class_index = class_index_of(a->class);
    if (actor_queued(a) >= atomic_load_explicit(&a->class->max_mailbox, memory_order_relaxed))
        backlog_charge_timer(rt, m);
    const bool queue = m->is_own ? overtake_push(a, m) : actor_push(a, m);
    id_table_unlock(stripe);
    if (queue)
        worker_queue(rt, w, (struct work){.actor = a});
    return MESH_OK;
}

int route_to_pid(struct runtime *rt, struct worker *w, uint64_t number, struct message *m)
{
    struct id_table_stripe *stripe;
    struct actor *a = route_lock_actor(rt, number, &stripe);
    if (a == NULL)
        return MESH_ENOPROCESS;
    const bool is_awaited = message_has_trait(m, HAS_TICKET);
    bool queue = false;
    m->by_pid = true;
    m->pid = number;
    m->class_index = class_index_of(a->class);
    int rc = route_admit(rt, a, m);
    if (rc == MESH_OK) {
        if (m->kind == MESSAGE_RELEASE && rt->routing.reopened != NULL)
            atomic_fetch_or_explicit(&a->flags, ACTOR_CLOSED, memory_order_release);
        if (m->kind == MESSAGE_LINK || m->kind == MESSAGE_UNLINK || m->kind == MESSAGE_MONITOR ||
            m->kind == MESSAGE_DEMONITOR || is_awaited)
            actor_set_fact(a, ACTOR_MAY_RELATE, true);
        route_interrupt_if_ending(rt, a, m);
        queue = pack_push(w, a, m);
    }
    id_table_unlock(stripe);
    if (queue)
        worker_queue(rt, w, (struct work){.actor = a});
    if (is_awaited)
        worker_end_pauses(rt);
    return rc;
}

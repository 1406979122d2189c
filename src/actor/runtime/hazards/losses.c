/* The hazards of a process's life cycle: see losses.h. */
#include "actor/runtime/hazards/losses.h"

#include "actor/runtime/actor_module.h"
#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/hazards/hazards.h"
#include "actor/runtime/message/timers.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/routing/closing.h"
#include "actor/runtime/routing/shard.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/ties/ties.h"
#include "base/util/array.h"
#include "base/util/threads/simulation.h"

/* ---- Modules ---- */

static bool losses_has_snapshots(const struct actor *a)
{
    const mesh_module *ops = &a->class->module->ops;
    return ops->snapshot != NULL && ops->restore != NULL && !a->class->capability->supervised;
}

static bool losses_has_state(const struct actor *a)
{
    const mesh_module *module = &actor_module(a)->declared;
    return hazard_is_of_class(module) ? (module->traits & MESH_MODULE_HAS_STATE_) != 0 : module->state_size > 0;
}

bool losses_has_plain_restore(const struct actor *a)
{
    const mesh_module *module = &actor_module(a)->declared;
    return losses_has_snapshots(a) && (module->restore == NULL || (module->traits & MESH_MODULE_PLAIN_RESTORE_) != 0);
}

void losses_note_setup(const struct coroutine *c, const char *subject)
{
    if (c->self.callback == IN_START && losses_has_plain_restore(c->self.actor) && !ties_apply_to(c->self.actor))
        hazard_report_in(c, HAZARD_ONLY_IN_INIT, log_name("method", mesh_str("init")), subject);
}

/* ---- Timers. The wheels cannot be searched by process, so each keeps a list of its timers, even ended ones ---- */

struct losses_timers {
    size_t count, capacity;
    char method[DIAGNOSIS_METHOD_BYTES + 1]; /* the method that set the latest timer */
    mesh_timer at[];
};

/* Removes the timers that have ended, and returns the number of the others. */
static size_t losses_count_timers(const struct coroutine *c)
{
    const struct relations *relations = c->self.actor->relations;
    struct losses_timers *list =
        relations != NULL && c->self.actor->class->is_checked ? relations->own_timers[0] : NULL;
    for (size_t i = list != NULL ? list->count : 0; i-- > 0;)
        if (timers_due_ns(c->self.runtime, list->at[i]) == 0)
            list->at[i] = list->at[--list->count];
    return list != NULL ? list->count : 0;
}

/* Timers under a second are not reported as unsaved, since they often just batch events. A timer without a delay only
 * continues the callback's work, so it is not reported when init sets it either. */
void losses_note_timer(struct coroutine *c, mesh_timer timer, uint64_t delay_ms)
{
    enum { LOSSES_LONG_TIMER_MS = 1000 };
    if (delay_ms > 0)
        losses_note_setup(c, "a timer");
    if (!c->self.actor->class->is_checked)
        return;
    if (!ties_apply_to(c->self.actor) && delay_ms >= LOSSES_LONG_TIMER_MS && losses_has_plain_restore(c->self.actor))
        c->self.requests.notes |= NOTED_TIMER;
    struct losses_timers *list = relations_of(c->self.actor)->own_timers[0];
    if (list == NULL || (list->count == list->capacity && losses_count_timers(c) > list->capacity / 2)) {
        const size_t capacity = list != NULL ? list->capacity : 0, grown = ARRAY_DOUBLED(capacity, 2);
        list = array_must_resize(list, list != NULL ? sizeof *list + capacity * sizeof timer : 0,
                                 sizeof *list + grown * sizeof timer, 1);
        list->capacity = grown;
        c->self.actor->relations->own_timers[0] = list;
    }
    const mesh_bytes method = diagnosis_method(c);
    memcpy(list->method, method.data, method.len);
    list->method[method.len] = '\0';
    list->at[list->count++] = timer;
}

/* ---- The end of an activation ---- */

/* The ties of a typed process are lost only if the last node stops with a custom store. */
static void losses_check_ties(struct coroutine *c, bool is_last)
{
    const struct actor *a = c->self.actor;
    if (is_last && losses_has_plain_restore(a) && ties_exist(a) && !ties_can_be_saved(c->self.runtime, a))
        hazard_report_in(c, HAZARD_NOT_RENEWED, log_name("cause", mesh_str("stop")), "a custom store cannot save it");
}

void losses_check_end(struct coroutine *c, const struct process_ending *e)
{
    const struct actor *a = c->self.actor;
    const struct process_requests *requests = &c->self.requests;
    const char *occasion = ending_rules[e->cause].occasion;
    const bool has_checkpoint = actor_has_flag(a, ACTOR_SAVED);
    /* In a test, check a timed-out call now: the test usually ends before the call expires, and no other thread can
     * reply to it. */
    const struct message *call =
        c->self.runtime->simulation != NULL && a->relations != NULL ? a->relations->deferred_replies : NULL;
    if (call != NULL && call->deadline_ns != 0 && call->deadline_ns <= c->worker->now_ns)
        losses_check_expired(c, call);
    if (e->cause == ENDING_LINK_FAILED && !a->class->durable && a->class->module->ops.snapshot != NULL &&
        !has_checkpoint)
        hazard_report_in(c, HAZARD_LINKED_EXIT, log_name("cause", mesh_str("link")), NULL);
    /* Without a store, losing the state is no hazard when the last node of a capability stops. */
    const bool is_last = e->cause == ENDING_SHUTDOWN || capability_is_closing(a->class->capability);
    if (is_last && (e->cause == ENDING_MOVE || ending_rules[e->cause].state == ENDING_SAVES))
        occasion = c->self.runtime->kinds.snapshots->in_memory ? NULL : "stop";
    if ((requests->notes & (NOTED_FETCH | NOTED_FAILURE)) == NOTED_FETCH && !actor_is_tentative(a) &&
        (a->class->durable ? requests->forget : requests->stop))
        hazard_report(c, HAZARD_UNSENT_FETCH, NULL);
    if (occasion == NULL || a->class->capability->supervised)
        return;
    if (!losses_has_snapshots(a) && losses_has_state(a))
        hazard_report_in(c, HAZARD_DISCARDED_STATE, log_name("cause", mesh_str(occasion)), NULL);
    else if (ties_apply_to(c->self.actor))
        losses_check_ties(c, is_last);
    else if (losses_has_plain_restore(a) && losses_count_timers(c) > 0)
        hazard_report_in(c, HAZARD_NOT_RENEWED, log_name("method", mesh_str(a->relations->own_timers[0]->method)),
                         occasion);
    /* A process with live clients is exempt, because they join again, and a join may subscribe anew. */
    else if (losses_has_plain_restore(a) && actor_is_member(a) && !actor_has_clients(a))
        hazard_report_in(c, HAZARD_NOT_RENEWED, log_name("cause", mesh_str(occasion)), "a topic or a group");
}

/* ---- Idle processes ---- */

/* Whether a passivation would end a timer, a link, a monitor or a task, on which correct code may rely. */
static bool losses_has_dependants(const struct coroutine *c)
{
    struct actor *a = c->self.actor;
    const struct relations *r = a->relations;
    return (r != NULL && r->links.count + r->watchers.count + r->watching.count > 0) || losses_count_timers(c) > 0 ||
           ties_exist(a) || state_pins_has(c->self.runtime, actor_module_state(a));
}

/* Skips the report if the process may have kept the call's mesh_from: its state contains the call's address, or it has
 * a terminate that may free a copy. Also skips C++ classes, which drop such calls themselves, and repeated calls with
 * an idempotency key, which ran no handler. */
void losses_check_expired(struct coroutine *c, const struct message *call)
{
    struct actor *a = c->self.actor;
    const struct module *module = actor_module(a);
    const uintptr_t address = (uintptr_t)call;
    if (!a->class->is_checked || hazard_is_of_class(&module->declared) || module->declared.terminate != NULL ||
        call->once == MESSAGE_ONCE_KEY || actor_has_transfers(a) || losses_has_dependants(c) ||
        memmem(actor_module_state(a), module->ops.state_size, &address, sizeof address) != NULL)
        return;
    diagnosis_note_method(c, "handle_call", payload_value(&call->body));
    hazard_report(c, HAZARD_NO_REPLY, NULL);
}

OFF_PATH bool losses_provoke(struct coroutine *c, struct message *m, enum fate *fate)
{
    struct runtime *rt = c->self.runtime;
    struct actor *a = c->self.actor;
    const struct state_ops *kind = a->class->state_ops;
    const bool starts_process = message_is_routable(m) || (m->kind == MESSAGE_DUE && !m->by_pid);
    if (!rt->simulation->is_strict || !starts_process || actor_phase_of(a) != PHASE_RUNNING ||
        !losses_has_snapshots(a) || !process_is_idle(rt, a, false) || losses_has_dependants(c) ||
        runtime_is_leaving(rt) || !shard_is_held(a->class->capability, a->shard))
        return false;
    if (kind->rehearse == NULL)
        process_put_back(c, a, m);
    *fate = kind->rehearse != NULL ? kind->rehearse(c, a, m) : process_end_passivated(c);
    return true;
}

/* Withdraws, resumes and replaces the timers of a process when a step is undone or a state replaced: see reload.h. */
#include "actor/runtime/reload/reload.h"

#include <stdlib.h>

#include "actor/runtime/actor_module.h"
#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/hazards/hazards.h"
#include "actor/runtime/hazards/losses.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/message/timers.h"
#include "actor/runtime/process/callback.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/ties/ties.h"
#include "base/term/fields/method.h"
#include "base/term/frame/frame.h"
#include "base/term/local_buf.h"
#include "base/term/nil.h"
#include "base/util/array.h"
#include "base/util/hot_path.h"
#include "base/util/log/limits.h"

/* The key by which timers are compared. Its hashes use the node's secret key, and include the receiver. */
struct reload_key {
    /* The hash of the method, if a typed actor sends the message to itself; otherwise equal to `message`. */
    uint64_t method;
    uint64_t message; /* the hash of the message */
    uint64_t delay_ms;
};

/* An entry of a list of timers. In the lists of cancelled and of held timers, only `timer` is set. */
struct reload_timer {
    struct reload_key key;
    mesh_timer timer;
    uint64_t first_serial; /* timers with lower serials are older than this timer's speculation */
    /* In a process's list: when the timer's first message is due; 0 once an earlier timer has sent that message. */
    uint64_t first_ns;
    bool repeats, is_own;
};

/* A list of timers. Only a process's `replacing` list is sorted. There, entries with the same method are from the same
 * speculation. */
struct reload_timers {
    size_t count, capacity;
    struct reload_timer at[];
};

/* ---- Lists ---- */

static struct relations_timers *reload_timers_if_any(const struct actor *a)
{
    return a->relations != NULL ? a->relations->timers : NULL;
}

static struct reload_key reload_timers_key(const struct coroutine *c, uint64_t number, mesh_term message,
                                           uint64_t delay_ms)
{
    const struct runtime *rt = c->self.runtime;
    mesh_bytes method = {0};
    message = term_or_nil(message);
    if (number == actor_number(c->self.actor) && actor_is_typed(c->self.actor))
        diagnosis_find_method(message, false, &method);
    const uint64_t hash = siphash13(rt->key, message.data, message.len) ^ number;
    return (struct reload_key){method.len > 0 ? siphash13(rt->key, method.data, method.len) : hash, hash, delay_ms};
}

/* Computes the key of the timer whose message is m. Returns false without memory. */
static bool reload_timers_key_of(const struct coroutine *c, const struct message *m, struct reload_key *key)
{
    mesh_term message = payload_value(&m->body);
    LOCAL_BUF(term);
    if (frame_to_term(&message, &term) != MESH_OK)
        return false;
    *key = reload_timers_key(c, m->pid, message, m->delay_ms);
    return true;
}

static int reload_timers_compare_methods(const void *a, const void *b)
{
    const struct reload_timer *x = a, *y = b;
    return (x->key.method > y->key.method) - (x->key.method < y->key.method);
}

static int reload_timers_compare(const void *a, const void *b)
{
    const struct reload_key *x = &((const struct reload_timer *)a)->key, *y = &((const struct reload_timer *)b)->key;
    if (x->method != y->method)
        return reload_timers_compare_methods(a, b);
    if (x->message != y->message)
        return x->message > y->message ? 1 : -1;
    return (x->delay_ms > y->delay_ms) - (x->delay_ms < y->delay_ms);
}

static bool reload_timers_has_key(const struct reload_timer *t, struct reload_key key)
{
    return t->key.message == key.message && t->key.delay_ms == key.delay_ms;
}

/* Returns a timer with the key's method, if possible one with the whole key; or NULL. */
static struct reload_timer *reload_timers_find(struct reload_timer *sorted, size_t count, struct reload_key key)
{
    const struct reload_timer wanted = {.key = key};
    struct reload_timer *same = bsearch(&wanted, sorted, count, sizeof wanted, reload_timers_compare);
    return same != NULL ? same : bsearch(&wanted, sorted, count, sizeof wanted, reload_timers_compare_methods);
}

/* Returns a timer's entry in a list, or NULL if it has none. The list may be NULL. */
static struct reload_timer *reload_timers_entry(struct reload_timers *list, mesh_timer timer)
{
    for (size_t i = list != NULL ? list->count : 0; i-- > 0;)
        if (list->at[i].timer.timer == timer.timer && list->at[i].timer.ticket == timer.ticket)
            return &list->at[i];
    return NULL;
}

static void reload_timers_grow(struct reload_timers **list)
{
    const size_t capacity = *list != NULL ? (*list)->capacity : 0, grown = ARRAY_DOUBLED(capacity, 1);
    const size_t bytes = *list != NULL ? sizeof **list + capacity * sizeof *(*list)->at : 0;
    *list = array_must_resize(*list, bytes, sizeof **list + grown * sizeof *(*list)->at, 1);
    (*list)->capacity = grown;
}

static void reload_timers_append(struct reload_timers **list, struct reload_timer timer)
{
    if (*list == NULL || (*list)->count == (*list)->capacity)
        reload_timers_grow(list);
    (*list)->at[(*list)->count++] = timer;
}

/* ---- Steps and speculations ---- */

/* Whether the running step or speculation lists a timer that the process on c sets. */
static bool reload_timers_lists(const struct coroutine *c, bool is_own)
{
    return (c->speculation != NULL || c->step != NULL) && (is_own || actor_is_typed(c->self.actor));
}

/* Starts and records a timer of the process on c. Keys and ties outlast the program's code, so they are made from terms
 * and not from frames. All memory whose size the message decides is allocated before the timer starts. */
static OFF_PATH int reload_timers_send_noted(struct coroutine *c, struct timers_delay delay, uint64_t number,
                                             mesh_term message, mesh_timer *timer)
{
    struct reload_speculation *spec = c->speculation;
    const bool is_own = number == actor_number(c->self.actor);
    struct tie *tie = NULL;
    mesh_term term = message;
    LOCAL_BUF(space);
    int rc = frame_to_term(&term, &space);
    if (rc == MESH_OK && is_own)
        rc = ties_prepare_timer(c, term, &tie);
    if (rc == MESH_OK)
        rc = timers_send_after(c->self.runtime, delay, number, message, timer);
    if (rc != MESH_OK) {
        free(tie);
        return rc;
    }
    if (reload_timers_lists(c, is_own))
        reload_timers_append(spec != NULL ? &spec->timers : &c->step->timers,
                             (struct reload_timer){.key = reload_timers_key(c, number, term, delay.ms),
                                                   .timer = *timer,
                                                   .first_serial = spec != NULL ? spec->first_serial : 0,
                                                   .repeats = delay.repeats,
                                                   .is_own = is_own});
    if (tie != NULL)
        ties_note_timer(c, tie, *timer, delay);
    if (is_own)
        losses_note_timer(c, *timer, delay.ms);
    return MESH_OK;
}

int reload_timers_send_after(struct runtime *rt, struct timers_delay delay, uint64_t number, mesh_term message,
                             mesh_timer *timer)
{
    const uint64_t running = signal_running(rt);
    struct coroutine *c = running != 0 ? coroutine_here() : NULL;
    *timer = (mesh_timer){0};
    if (callback_rule_for(callback_of(rt, number), OPERATION_RELATE) != ALLOW)
        return MESH_OK;
    return c != NULL && (number == running || reload_timers_lists(c, false))
               ? reload_timers_send_noted(c, delay, number, message, timer)
               : timers_send_after(rt, delay, number, message, timer);
}

/* A repeating timer that is just sending a tick cannot be kept, and stays cancelled. */
int reload_timers_cancel(struct runtime *rt, mesh_timer timer)
{
    const struct coroutine *c = signal_running(rt) != 0 ? coroutine_here() : NULL;
    const bool may_undo = c != NULL && c->step != NULL && c->self.callback == IN_HANDLER;
    struct message *kept = NULL;
    const int rc = timers_suspend(rt, timer, may_undo ? &kept : NULL);
    if (rc == MESH_OK && c != NULL)
        ties_note_cancelled(c->self.actor, timer);
    if (rc != MESH_OK || !may_undo)
        return rc;
    struct reload_speculation *spec = c->speculation;
    struct reload_timers *set = spec != NULL ? spec->timers : c->step->timers;
    struct reload_timer *entry = reload_timers_entry(set, timer);
    if (entry != NULL)
        *entry = set->at[--set->count];
    if (kept != NULL && entry == NULL && spec != NULL && actor_is_typed(c->self.actor))
        reload_timers_append(&spec->cancelled, (struct reload_timer){.timer = timer});
    else if (kept != NULL)
        message_unref(rt, NULL, kept);
    return MESH_OK;
}

void reload_timers_free(struct runtime *rt, struct reload_speculation *spec)
{
    for (size_t i = 0; spec->cancelled != NULL && i < spec->cancelled->count; i++)
        message_unref(rt, NULL, spec->cancelled->at[i].timer.timer);
    free(spec->cancelled);
    free(spec->timers);
}

bool reload_timers_has_own(const struct reload_speculation *spec)
{
    for (size_t i = 0; spec->timers != NULL && i < spec->timers->count; i++)
        if (spec->timers->at[i].is_own)
            return true;
    return false;
}

bool reload_timers_find_next(const struct coroutine *c, const struct message *m, uint64_t *delay_ms)
{
    const struct reload_timers *list = c->speculation != NULL ? c->speculation->timers : NULL;
    struct reload_key key;
    if (list == NULL)
        return false;
    if (!reload_timers_key_of(c, m, &key)) {
        limit_reached(c->self.runtime->limits, LIMIT_TIMERS);
        return false;
    }
    for (size_t i = 0; i < list->count; i++) {
        if (list->at[i].key.message == key.message && !list->at[i].repeats) {
            *delay_ms = list->at[i].key.delay_ms;
            return true;
        }
    }
    return false;
}

bool reload_timers_withdraw(struct coroutine *c, struct reload_speculation *spec)
{
    bool has_all = true;
    for (size_t i = 0; spec->timers != NULL && i < spec->timers->count; i++) {
        const struct reload_timer *t = &spec->timers->at[i];
        ties_note_cancelled(c->self.actor, t->timer);
        if (timers_cancel(c->self.runtime, t->timer) != MESH_OK && t->is_own &&
            !timers_drop_fired(c->self.runtime, c->self.actor, t->timer))
            has_all = false;
    }
    return has_all;
}

void reload_timers_resume(struct runtime *rt, struct reload_speculation *spec)
{
    while (spec->cancelled != NULL && spec->cancelled->count > 0)
        timers_resume(rt, spec->cancelled->at[--spec->cancelled->count].timer);
}

/* ---- Timers that replace earlier ones ---- */

/* The timers of earlier switches are cancelled, so that many reloads do not fill the limit on timers. */
void reload_timers_replace(struct runtime *rt, struct actor *a, struct reload_speculation *spec)
{
    struct reload_timers *list = spec->timers;
    if (list == NULL)
        return;
    struct reload_timers *old = relations_timers_of(a)->replacing;
    const size_t count = list->count;
    qsort(list->at, count, sizeof *list->at, reload_timers_compare);
    for (size_t i = 0; old != NULL && i < old->count; i++) {
        const struct reload_timer *earlier = &old->at[i];
        const struct reload_timer *later = reload_timers_find(list->at, count, earlier->key);
        const uint64_t due_ns = timers_due_ns(rt, earlier->timer);
        if (later == NULL)
            reload_timers_append(&list, *earlier);
        else if (timers_cancel(rt, earlier->timer) == MESH_OK && due_ns != 0 &&
                 reload_timers_has_key(later, earlier->key))
            (void)timers_move(rt, later->timer, due_ns);
    }
    for (size_t i = 0; i < count; i++)
        list->at[i].first_ns = timers_due_ns(rt, list->at[i].timer);
    qsort(list->at, list->count, sizeof *list->at, reload_timers_compare);
    free(old);
    spec->timers = NULL;
    relations_timers_of(a)->replacing = list;
}

/* Makes m, from a replaced timer, count as the first message of `later`. Returns false if `later` has already fired, or
 * is cancelled. */
static bool reload_timers_adopt(struct coroutine *c, struct reload_timer *later, struct message *m)
{
    if (timers_due_ns(c->self.runtime, later->timer) != later->first_ns)
        return false;
    later->first_ns = 0;
    m->serial = later->first_serial;
    payload_drop(&m->init_arg); /* m is no longer a tick of the ended series */
    if (later->repeats)
        return timers_move(c->self.runtime, later->timer, timers_next_tick_ns(m, c->worker->now_ns));
    user_begin(c->worker);
    const int rc = timers_cancel(c->self.runtime, later->timer);
    (void)user_end(c);
    if (rc == MESH_OK)
        ties_note_cancelled(c->self.actor, later->timer);
    return rc == MESH_OK;
}

static struct reload_timers *reload_timers_replacing(const struct actor *a)
{
    const struct relations_timers *lists = reload_timers_if_any(a);
    return lists != NULL ? lists->replacing : NULL;
}

/* Sets *later to a timer that has replaced the one of the message m, or NULL. Sets *is_same if both have the same
 * message and delay. Returns false if there is no memory to find out. */
static bool reload_timers_find_successor(const struct coroutine *c, const struct message *m,
                                         struct reload_timer **later, bool *is_same)
{
    struct reload_timers *list = reload_timers_replacing(c->self.actor);
    struct reload_key key;
    *later = NULL;
    if (list == NULL)
        return true;
    if (!reload_timers_key_of(c, m, &key))
        return false;
    struct reload_timer *found = reload_timers_find(list->at, list->count, key);
    *is_same = found != NULL && reload_timers_has_key(found, key);
    *later = found != NULL && m->serial < found->first_serial ? found : NULL;
    return true;
}

bool reload_timers_surely_admit(const struct actor *a, const struct message *m)
{
    return reload_timers_replacing(a) == NULL && !timers_series_has_ended(m);
}

int reload_timers_admit(struct coroutine *c, struct message *m)
{
    bool is_same = false;
    struct reload_timer *later;
    if (!reload_timers_find_successor(c, m, &later, &is_same))
        return MESH_ENOMEM;
    if (later == NULL)
        return timers_series_has_ended(m) ? MESH_ENOPROCESS : MESH_OK;
    timers_end_series(m);
    return is_same && reload_timers_adopt(c, later, m) ? MESH_OK : MESH_ENOPROCESS;
}

/* ---- Held timers ---- */

/* Whether the process owes a reply, or the running handler can defer its reply. In C, only handle_call and a method
 * that replies later can. In C++, the library knows only whether some method of the class can. */
static bool reload_timers_may_defer(const struct coroutine *c)
{
    const mesh_module *module = &actor_module(c->self.actor)->declared;
    if (actor_has_deferred(c->self.actor))
        return true;
    if (c->self.callback != IN_HANDLER || c->current == NULL || c->current->kind != MESSAGE_CALL)
        return false;
    if (!module_is_typed_c(module))
        return (module->traits & MESH_MODULE_DEFERS_) != 0;
    mesh_bytes name = mesh_str("");
    diagnosis_find_method(payload_value(&c->current->body), true, &name);
    const mesh_method *method = method_find(module->methods, name);
    return method != NULL ? method_type_of(method)->is_later : module->handle_call != NULL;
}

/* Removes the timers that have ended from a full list, apart from those that an undo may resume. If that frees little,
 * the list grows, so that it is not searched again soon. */
static void reload_timers_prune(const struct coroutine *c, struct reload_timers **held)
{
    struct reload_timers *list = *held, *cancelled = c->speculation != NULL ? c->speculation->cancelled : NULL;
    for (size_t i = list->count; i-- > 0;)
        if (timers_due_ns(c->self.runtime, list->at[i].timer) == 0 &&
            reload_timers_entry(cancelled, list->at[i].timer) == NULL)
            list->at[i] = list->at[--list->count];
    if (list->count > list->capacity / 2)
        reload_timers_grow(held);
}

bool reload_timers_hold(struct runtime *rt, mesh_timer timer)
{
    const struct coroutine *c = signal_running(rt) != 0 ? coroutine_here() : NULL;
    if (c == NULL || !actor_is_typed(c->self.actor) || (c->self.callback != IN_HANDLER && !callback_is_start(&c->self)))
        return true;
    if (losses_has_plain_restore(c->self.actor) && !reload_timers_may_defer(c)) {
        (void)reload_timers_cancel(rt, timer);
        return false;
    }
    ties_note_handle(c, timer, !losses_has_plain_restore(c->self.actor));
    struct reload_timers **held = &relations_timers_of(c->self.actor)->held;
    if (*held != NULL && (*held)->count == (*held)->capacity)
        reload_timers_prune(c, held);
    reload_timers_append(held, (struct reload_timer){.timer = timer});
    return true;
}

struct reload_timers *reload_timers_detach_held(struct actor *a)
{
    struct relations_timers *lists = reload_timers_if_any(a);
    struct reload_timers *held = lists != NULL ? lists->held : NULL;
    if (held != NULL)
        lists->held = NULL;
    return held;
}

/* Any held timers that the failed restore has set are withdrawn already, so their list is only freed. */
void reload_timers_attach_held(struct actor *a, struct reload_timers *held)
{
    free(reload_timers_detach_held(a));
    if (held != NULL)
        relations_timers_of(a)->held = held;
}

/* Cancels a held timer, and passes its phase on to the same timer of the new state. */
static void reload_timers_end_one(struct coroutine *c, mesh_timer timer, bool expects_renewal)
{
    struct runtime *rt = c->self.runtime;
    const uint64_t due_ns = timers_due_ns(rt, timer);
    struct message *m = NULL;
    if (timers_suspend(rt, timer, &m) != MESH_OK || m == NULL)
        return;
    ties_note_cancelled(c->self.actor, timer);
    bool is_same = false;
    struct reload_timer *later;
    const bool is_known = reload_timers_find_successor(c, m, &later, &is_same);
    if (later != NULL && is_same && timers_move(rt, later->timer, due_ns))
        later->first_ns = due_ns;
    if (is_known && later == NULL && expects_renewal) {
        mesh_bytes method = mesh_str("handle_info");
        diagnosis_find_method(payload_value(&m->body), false, &method);
        hazard_report_in(c, HAZARD_NOT_RENEWED, log_name("method", method),
                         "its handle was lost with a replaced state");
    }
    message_unref(rt, NULL, m);
}

void reload_timers_end_held(struct coroutine *c, struct reload_timers *held, bool expects_renewal)
{
    if (held == NULL)
        return;
    user_begin(c->worker);
    for (size_t i = 0; i < held->count; i++)
        reload_timers_end_one(c, held->at[i].timer, expects_renewal);
    (void)user_end(c);
    free(held);
}

/* The list of a process's ties, and the changes that its callbacks make: see ties.h. */
#include "actor/runtime/ties/ties_list.h"

#include <assert.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/actor_module.h"
#include "actor/runtime/call/deferred_reply.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/process/callback.h"
#include "actor/runtime/process/failure.h"
#include "actor/runtime/runtime.h"
#include "base/placement/phash2.h"
#include "base/term/frame/frame.h"
#include "base/term/local_buf.h"
#include "base/term/nil.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/log/limits.h"

enum { TIES_PRUNE_MIN = 16 };

/* ---- The process ---- */

bool ties_apply_to(struct actor *a)
{
    return failure_is_isolated(a);
}

bool ties_can_be_saved(const struct runtime *rt, const struct actor *a)
{
    const struct state_ops *kind = a->class->state_ops;
    return a->class->durable || (kind->put != NULL && (kind->in_memory || rt->kinds.may_be_durable));
}

bool ties_exist(const struct actor *a)
{
    return ties_if_any(a) != NULL && !list_is_empty(&ties_if_any(a)->all);
}

bool ties_prevent_passivation(const struct actor *a)
{
    return ties_if_any(a) != NULL && ties_if_any(a)->residents > 0;
}

struct ties *ties_of(struct runtime *rt, struct actor *a)
{
    struct relations_timers *lists = relations_timers_of(a);
    if (lists->ties == NULL) {
        lists->ties = must_malloc(sizeof *lists->ties);
        *lists->ties = (struct ties){
            .runtime = rt, .actor = a, .prunes_at = TIES_PRUNE_MIN, .first_tick = tick_now(), .generation = 1};
        list_init(&lists->ties->all);
        list_init(&lists->ties->changes);
    }
    return lists->ties;
}

/* Frees all ties of the list. `residents` is not reset, so that ACTOR_MEMBER stays set until the groups have learned of
 * the process's end. */
static void ties_empty(struct ties *t)
{
    hash_table_fini(&t->table, NULL);
    LIST_FOR_EACH_SAFE (struct tie, tie, &t->changes, changed)
        if (tie->has_ended)
            free(tie);
    LIST_FOR_EACH_SAFE (struct tie, tie, &t->all, listed)
        free(tie);
    list_init(&t->all);
    list_init(&t->changes);
    t->held = 0;
}

void ties_free(struct ties *ties)
{
    if (ties != NULL)
        ties_empty(ties);
    free(ties);
}

uint64_t ties_method_of(const struct ties *t, mesh_term message)
{
    mesh_bytes method = {0};
    diagnosis_find_method(message, false, &method);
    if (method.len == 0)
        method = (mesh_bytes){message.data, message.len};
    return siphash13(t->runtime->key, method.data, method.len) | 1;
}

void ties_report_loss(const struct ties *t, uint32_t count, const char *type, const char *why)
{
    struct runtime *rt = t->runtime;
    struct actor *a = t->actor;
    for (uint32_t i = 0; i < count; i++)
        discard(rt, NULL, DISCARD_INFO, DISCARD_NOT_SAVED);
    if (count > 0)
        log_limited(&rt->log, &rt->log_errors, clock_now_ns(), MESH_LOG_WARN,
                    "cannot renew a saved timer, subscription or name", log_name("module", a->class->module_name),
                    log_name("capability", a->class->capability_name),
                    log_bytes("id", (mesh_bytes){actor_id(a), a->id_len}), log_name("type", mesh_str(type)),
                    log_number("count", count), log_bytes("why", mesh_str(why)));
}

/* ---- The list ---- */

/* Counts a tie that begins (change is 1) or ends (-1), if it keeps the process in memory. */
static void ties_count(struct ties *t, const struct tie *tie, int change)
{
    const bool may_sleep = tie_type_is_timer(tie->type) && !tie->is_held && ties_can_be_saved(t->runtime, t->actor);
    t->held += tie->is_held ? (uint32_t)change : 0;
    if (may_sleep || tie->type == TIE_HANDLE || tie->is_waiting)
        return;
    t->residents += (uint32_t)change;
    if (t->residents > 0)
        atomic_fetch_or_explicit(&t->actor->flags, ACTOR_MEMBER, memory_order_relaxed);
    else
        atomic_fetch_and_explicit(&t->actor->flags, (uint16_t)~ACTOR_MEMBER, memory_order_relaxed);
}

static uint64_t ties_hash(const struct ties *t, enum tie_type type, mesh_term subject)
{
    return siphash13(t->runtime->key, subject.data, subject.len) + type;
}

struct tie *ties_find(const struct ties *t, enum tie_type type, mesh_term subject)
{
    struct hash_node *n = hash_table_find(&t->table, ties_hash(t, type, subject));
    while (n != NULL && (((struct tie *)n)->type != type || !ties_has_subject((struct tie *)n, subject)))
        n = hash_table_find_next(n);
    return (struct tie *)n;
}

/* Returns the tie of a timer, or NULL. t may be NULL. The ticket of a one-shot timer closes when the timer fires, so
 * `ticket` may be open or closed. */
static struct tie *ties_find_timer(const struct ties *t, const void *timer, uint64_t ticket)
{
    struct hash_node *n = t != NULL ? hash_table_find(&t->table, hash_table_hash_address(timer)) : NULL;
    while (n != NULL &&
           (((struct tie *)n)->timer.timer != timer || ((struct tie *)n)->timer.ticket != (ticket | TICKET_OPEN)))
        n = hash_table_find_next(n);
    return (struct tie *)n;
}

/* Allocates a tie, of which only the subject is set. Returns NULL without memory. */
static struct tie *ties_allocate(mesh_term subject)
{
    struct tie *tie = malloc(sizeof *tie + subject.len);
    if (tie == NULL)
        return NULL;
    tie->len = (uint32_t)subject.len;
    copy_bytes(tie->subject, subject.data, subject.len);
    return tie;
}

/* Initializes a tie from a record, and adds it to the list. The tie is from ties_allocate, and already has the record's
 * subject. */
static void ties_insert(struct ties *t, struct tie *tie, const struct tie_record *record)
{
    _Static_assert(offsetof(struct tie, subject) == sizeof(struct tie), "the assignment leaves the subject intact");
    *tie = (struct tie){.at_ms = record->at_ms,
                        .delay_ms = record->delay_ms,
                        .chain = record->chain,
                        .len = (uint32_t)record->subject.len,
                        .type = (uint8_t)record->type,
                        .is_of_start = record->is_of_start,
                        .is_waiting = true};
    list_append(&t->all, &tie->listed);
    if (!tie_type_is_timer(record->type)) {
        tie->hashed.hash = ties_hash(t, record->type, record->subject);
        hash_table_must_add(&t->table, &tie->hashed);
    }
}

struct tie *ties_add(struct ties *t, const struct tie_record *record)
{
    struct tie *tie = alloc_must(ties_allocate(record->subject), 1, record->subject.len);
    ties_insert(t, tie, record);
    return tie;
}

static void ties_activate(struct ties *t, struct tie *tie)
{
    tie->is_waiting = false;
    ties_count(t, tie, 1);
}

static void ties_set_timer(struct ties *t, struct tie *tie, mesh_timer timer)
{
    tie->timer = timer;
    tie->hashed.hash = hash_table_hash_address(timer.timer);
    hash_table_must_add(&t->table, &tie->hashed);
    ties_activate(t, tie);
    if (t->first_generation == 0)
        t->first_generation = tie->chain.generation;
    t->has_generations = t->has_generations || tie->chain.generation != t->first_generation;
    t->has_new_interval = t->has_new_interval || tie->type == TIE_INTERVAL;
}

bool ties_start_timer(struct ties *t, struct worker *w, struct tie *tie, uint64_t due_ns, bool is_chained)
{
    const struct timers_again again = {.number = actor_number(t->actor),
                                       .message = ties_subject_of(tie),
                                       .delay = {tie->delay_ms, tie->type == TIE_INTERVAL},
                                       .due_ns = due_ns,
                                       .is_chained = is_chained,
                                       .is_of_start = tie->is_of_start,
                                       .is_own = true};
    mesh_timer timer;
    if (!timers_resend(w, &again, &timer))
        return false;
    ties_set_timer(t, tie, timer);
    return true;
}

void ties_mark(struct ties *t, struct tie *tie)
{
    if (t->actor->class->durable && tie->changed.next == NULL)
        list_append(&t->changes, &tie->changed);
}

void ties_settle(struct ties *t, struct tie *tie)
{
    list_remove(&tie->changed);
    tie->is_touched = false;
    if (!tie->has_ended)
        return;
    if (!tie_type_is_timer(tie->type))
        hash_table_remove(&t->table, &tie->hashed);
    free(tie);
    hash_table_shrink(&t->table);
}

void ties_end(struct ties *t, struct tie *tie)
{
    assert(!tie->has_ended);
    ties_count(t, tie, -1);
    list_unlink(&tie->listed);
    tie->has_ended = true;
    if (tie->timer.timer != NULL)
        hash_table_remove(&t->table, &tie->hashed);
    if (tie->row != 0 || tie->is_touched)
        ties_mark(t, tie);
    else
        ties_settle(t, tie);
}

static bool ties_has_ended_elsewhere(const struct ties *t, const struct tie *tie)
{
    if (tie->is_held)
        return !tie->is_new && timers_due_ns(t->runtime, tie->timer) == 0;
    return (tie->type == TIE_NAME || tie->type == TIE_GLOBAL) && !tie->is_waiting &&
           t->runtime->ties.has_lost_name(t->runtime, actor_number(t->actor), tie->type, ties_subject_of(tie));
}

void ties_prune(struct ties *t)
{
    if (t->residents > 0)
        LIST_FOR_EACH_SAFE (struct tie, tie, &t->all, listed)
            if (ties_has_ended_elsewhere(t, tie))
                ties_end(t, tie);
    t->prunes_at = t->held + t->table.count + TIES_PRUNE_MIN;
    ties_prune_handle(t);
}

void ties_prune_handle(struct ties *t)
{
    struct tie *handle = t->held == 0 ? ties_find(t, TIE_HANDLE, term_nil()) : NULL;
    if (handle != NULL && !handle->has_ended && !handle->is_waiting)
        ties_end(t, handle);
}

/* ---- Subscriptions, groups and names ---- */

static void ties_change(struct ties *t, enum tie_type type, mesh_term subject, bool is_made, bool may_undo)
{
    struct tie *tie = ties_find(t, type, subject);
    const bool exists = tie != NULL && !tie->has_ended;
    if (exists && is_made && tie->is_waiting)
        ties_activate(t, tie);
    if (exists == is_made)
        return;
    if (tie == NULL)
        tie = ties_add(t, &(struct tie_record){.type = type, .subject = subject});
    else if (is_made)
        list_append(&t->all, &tie->listed);
    if (may_undo && !tie->is_touched) {
        tie->is_touched = true;
        tie->existed = exists;
    }
    if (!is_made) {
        ties_end(t, tie);
        return;
    }
    tie->has_ended = false;
    ties_activate(t, tie);
    ties_mark(t, tie);
}

void ties_note(struct coroutine *c, enum tie_type type, mesh_term subject, bool is_made)
{
    struct actor *a = c->self.actor;
    if (ties_apply_to(a) && (is_made || ties_if_any(a) != NULL))
        ties_change(ties_of(c->self.runtime, a), type, subject, is_made,
                    c->step != NULL && c->self.callback == IN_HANDLER);
}

/* Returns the first tie that the running handler has changed, or NULL. */
static struct tie *ties_find_touched(const struct ties *t)
{
    if (t != NULL)
        LIST_FOR_EACH (struct tie, tie, &t->changes, changed)
            if (tie->is_touched && tie->existed == tie->has_ended)
                return tie;
    return NULL;
}

bool ties_have_changed(const struct actor *a)
{
    return ties_find_touched(ties_if_any(a)) != NULL;
}

/* The loop is safe, because a tie with is_touched stays in the list of changes, whatever `apply` does to it. */
void ties_undo(struct coroutine *c)
{
    struct ties *t = ties_if_any(c->self.actor);
    if (t == NULL)
        return;
    const uint8_t outer = c->self.callback;
    callback_enter(c->worker, c, IN_REPLACING_RESTORE);
    LIST_FOR_EACH_SAFE (struct tie, tie, &t->changes, changed) {
        if (!tie->is_touched)
            continue;
        const int rc = tie->existed == tie->has_ended
                           ? t->runtime->ties.apply(&c->self, tie->type, ties_subject_of(tie), tie->existed)
                           : MESH_OK;
        if (rc != MESH_OK && tie->existed)
            ties_report_loss(t, 1, tie_type_name(tie->type), mesh_error_name(rc));
        tie->is_touched = false;
        if (tie->has_ended == (tie->row == 0)) /* the store matches the tie again */
            ties_settle(t, tie);
    }
    (void)user_end(c);
    c->self.callback = outer;
}

/* ---- Timers ---- */

void ties_cancel(struct ties *t, const struct tie *tie, bool drops_message)
{
    if (tie->timer.timer != NULL && timers_cancel(t->runtime, tie->timer) != MESH_OK && drops_message)
        (void)timers_drop_fired(t->runtime, t->actor, tie->timer);
}

static struct tie_chain ties_begin_chain(const struct ties *t, mesh_term message)
{
    return (struct tie_chain){t->generation, phash2_binary((mesh_bytes){message.data, message.len})};
}

/* Whether the running callback handles a one-shot timer that was a tie. t may be NULL. */
static bool ties_is_in_chain(const struct ties *t, const struct coroutine *c)
{
    const struct message *m = c->current;
    return t != NULL && c->self.callback == IN_HANDLER && m != NULL && message_is_timer(m) &&
           m->serial == t->fired.serial;
}

/* Whether a timer's message contains the mesh_from of the running call, or has got one from an earlier timer. */
static bool ties_carries_call(const struct coroutine *c, mesh_term message)
{
    const struct message *m = c->current;
    if (m == NULL || message.len < sizeof(mesh_from))
        return false;
    if (m->kind == MESSAGE_CALL)
        return deferred_reply_is_in(m, message);
    return message_is_timer(m) && !timers_is_tick(m) && !ties_is_in_chain(ties_if_any(c->self.actor), c) &&
           deferred_reply_is_any_in(c->self.runtime, c->self.actor, message);
}

/* A timer whose purpose is to answer a call is not a tie, and ends with that call. In another program, its mesh_from
 * would be a wild pointer. */
int ties_prepare_timer(const struct coroutine *c, mesh_term message, struct tie **tie)
{
    const bool is_tie = ties_apply_to(c->self.actor) && !ties_carries_call(c, message);
    *tie = is_tie ? ties_allocate(term_or_nil(message)) : NULL;
    return is_tie && *tie == NULL ? MESH_ENOMEM : MESH_OK;
}

void ties_note_timer(struct coroutine *c, struct tie *tie, mesh_timer timer, struct timers_delay delay)
{
    struct message *m = c->current;
    struct ties *t = ties_of(c->self.runtime, c->self.actor);
    const bool is_start = callback_is_start(&c->self), follows = m != NULL && message_is_timer(m);
    const bool continues = !delay.repeats && ties_is_in_chain(t, c);
    struct tie_record record = {.type = delay.repeats ? TIE_INTERVAL : TIE_TIMER,
                                .subject = ties_subject_of(tie),
                                .delay_ms = delay.ms,
                                .is_of_start = follows ? m->is_of_start : is_start};
    record.chain = continues ? t->fired.chain : ties_begin_chain(t, record.subject);
    ties_insert(t, tie, &record);
    tie->is_new = is_start;
    tie->is_compared = continues && t->fired.is_compared;
    ties_set_timer(t, tie, timer);
    ties_mark(t, tie);
    /* Without memory for the term, a later timer of the chain is compared. */
    if (continues && t->has_generations && message_make_term(m))
        ties_join_chains(t, message_term(m), tie);
}

void ties_note_handle(const struct coroutine *c, mesh_timer timer, bool is_renewed)
{
    struct ties *t = ties_if_any(c->self.actor);
    struct tie *tie = ties_find_timer(t, timer.timer, timer.ticket);
    if (tie == NULL || tie->is_held)
        return;
    if (!is_renewed) {
        ties_end(t, tie);
        return;
    }
    ties_count(t, tie, -1);
    tie->is_held = true;
    ties_count(t, tie, 1);
    if (tie->row != 0)
        ties_mark(t, tie);
    else
        ties_settle(t, tie);
    ties_change(t, TIE_HANDLE, term_nil(), true, false);
    if (t->held >= t->prunes_at)
        ties_prune(t);
}

void ties_note_cancelled(struct actor *a, mesh_timer timer)
{
    struct tie *tie = ties_find_timer(ties_if_any(a), timer.timer, timer.ticket);
    if (tie != NULL)
        ties_end(ties_if_any(a), tie);
}

/* Notes the tick of a repeating timer. A tick is a copy of its timer, so the tie cannot be looked up by it. But ticks
 * with long intervals are rare enough to search all ties. */
static void ties_note_tick(struct coroutine *c, struct ties *t, const struct message *m)
{
    if (t->has_new_interval && t->has_generations) {
        user_begin(c->worker);
        ties_join_intervals(t);
        (void)user_end(c);
    }
    if (m->delay_ms < TIES_SHORT_MS || !t->actor->class->durable)
        return;
    mesh_term message = payload_value(&m->body);
    LOCAL_BUF(term);
    const bool marks_all = frame_to_term(&message, &term) != MESH_OK;
    LIST_FOR_EACH (struct tie, tie, &t->all, listed)
        if (tie->type == TIE_INTERVAL && !tie->is_held && (marks_all || ties_has_subject(tie, message)))
            ties_mark(t, tie);
}

void ties_note_fired(struct coroutine *c, const struct message *m)
{
    struct ties *t = ties_if_any(c->self.actor);
    struct tie *tie = ties_find_timer(t, m, atomic_load_explicit(&m->ticket, memory_order_relaxed));
    if (t != NULL && timers_is_tick(m))
        ties_note_tick(c, t, m);
    if (tie == NULL)
        return;
    t->fired.serial = m->serial;
    t->fired.chain = tie->chain;
    t->fired.is_compared = tie->is_compared;
    tie->has_fired = true;
    ties_end(t, tie);
}

bool ties_repeat_timer(struct coroutine *c, const struct message *fired, uint64_t delay_ms)
{
    struct actor *a = c->self.actor;
    const struct timers_again again = {.number = actor_number(a),
                                       .message = payload_value(&fired->body),
                                       .delay.ms = delay_ms,
                                       .due_ns = clock_now_ns() + delay_ms * NS_PER_MS,
                                       .is_chained = fired->is_chained,
                                       .is_of_start = fired->is_of_start,
                                       .is_own = fired->is_own};
    const bool is_tie = ties_apply_to(a) && fired->is_own;
    mesh_term message = again.message;
    mesh_timer timer;
    LOCAL_BUF(term);
    struct tie *tie = is_tie && frame_to_term(&message, &term) == MESH_OK ? ties_allocate(message) : NULL;
    if (is_tie && tie == NULL) {
        limit_reached(c->self.runtime->limits, LIMIT_TIMERS);
        return false;
    }
    if (!timers_resend(c->worker, &again, &timer)) {
        free(tie);
        return false;
    }
    if (!is_tie)
        return true;
    struct ties *t = ties_of(c->self.runtime, a);
    ties_note_fired(c, fired);
    const struct tie_chain chain = fired->serial == t->fired.serial ? t->fired.chain : ties_begin_chain(t, message);
    ties_insert(t, tie, &(struct tie_record){TIE_TIMER, message, 0, delay_ms, again.is_of_start, chain});
    ties_set_timer(t, tie, timer);
    ties_mark(t, tie);
    return true;
}

void ties_stop(struct coroutine *c, bool is_saved)
{
    struct ties *t = ties_if_any(c->self.actor);
    if (t == NULL)
        return;
    user_begin(c->worker);
    LIST_FOR_EACH (const struct tie, tie, &t->all, listed)
        ties_cancel(t, tie, is_saved && !tie->is_held);
    (void)user_end(c);
    ties_empty(t);
}

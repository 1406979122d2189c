/* The timers that a durable step, or the restore of a running process, sets and cancels: see reload.h. */
#include "actor/runtime/reload/reload.h"

#include <stdlib.h>
#include <string.h>

#include "actor/runtime/actor_module.h"
#include "actor/runtime/hazards/losses.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/message/timers.h"
#include "actor/runtime/process/callback.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/runtime.h"
#include "base/term/nil.h"
#include "base/util/array.h"

struct reload_timer {
    uint64_t hash;         /* the hash of its message, under the node's secret key */
    uint64_t first_serial; /* timers with lower serials are older than its speculation */
    struct timers_delay delay;
    mesh_timer timer;
    uint64_t first_ns; /* in a process's list: when its first message is due; 0 once an earlier timer has sent that */
    size_t handle_end; /* the offset at which its handle ends in the state's struct; 0: none or unknown */
};

/* A speculation's list has no order, and a process's is sorted. There, entries with the same hash are
 * from the same speculation. */
struct reload_timers {
    size_t count, capacity;
    struct reload_timer at[];
};

static uint64_t reload_timers_hash(const struct runtime *rt, mesh_term message)
{
    message = term_or_nil(message);
    return siphash13(rt->key, message.data, message.len);
}

static int reload_timers_compare_hashes(const void *a, const void *b)
{
    const uint64_t x = ((const struct reload_timer *)a)->hash, y = ((const struct reload_timer *)b)->hash;
    return (x > y) - (x < y);
}

static int reload_timers_compare(const void *a, const void *b)
{
    const struct reload_timer *x = a, *y = b;
    return x->hash != y->hash ? reload_timers_compare_hashes(a, b)
                              : (x->delay.ms > y->delay.ms) - (x->delay.ms < y->delay.ms);
}

/* Returns a timer with this hash, if possible one with this delay; or NULL. */
static struct reload_timer *reload_timers_find(struct reload_timer *sorted, size_t count, uint64_t hash,
                                               uint64_t delay_ms)
{
    const struct reload_timer key = {.hash = hash, .delay.ms = delay_ms};
    struct reload_timer *same = bsearch(&key, sorted, count, sizeof key, reload_timers_compare);
    return same != NULL ? same : bsearch(&key, sorted, count, sizeof key, reload_timers_compare_hashes);
}

static void reload_timers_append(struct reload_timers **list, struct reload_timer timer)
{
    const size_t capacity = *list != NULL ? (*list)->capacity : 0;
    if (*list == NULL || (*list)->count == capacity) {
        const size_t grown = ARRAY_DOUBLED(capacity, 1), bytes = sizeof **list + capacity * sizeof timer;
        *list = array_must_resize(*list, *list != NULL ? bytes : 0, sizeof **list + grown * sizeof timer, 1);
        (*list)->capacity = grown;
    }
    (*list)->at[(*list)->count++] = timer;
}

/* Records a timer that a process has set for itself. */
static void reload_timers_note_own(struct coroutine *c, struct timers_delay delay, mesh_term message, mesh_timer set)
{
    if (c->speculation != NULL || c->step != NULL)
        reload_timers_append(c->speculation != NULL ? &c->speculation->timers : &c->step->timers,
                             (struct reload_timer){reload_timers_hash(c->self.runtime, message),
                                                   c->speculation ? c->speculation->first_serial : 0, delay, set, 0,
                                                   0});
    losses_note_timer(c, set, delay.ms);
}

int reload_timers_send_after(struct runtime *rt, struct timers_delay delay, uint64_t number, mesh_term message,
                             mesh_timer *timer)
{
    struct coroutine *c = coroutine_here();
    mesh_timer set = {0};
    int rc = MESH_OK;
    if (callback_rule_for(callback_of(rt, number), OPERATION_RELATE) == ALLOW)
        rc = timers_send_after(rt, delay, number, message, &set);
    if (rc != MESH_OK)
        return rc;
    if (set.timer != NULL && c != NULL && signal_running(rt) == number)
        reload_timers_note_own(c, delay, message, set);
    if (timer != NULL)
        *timer = set;
    return MESH_OK;
}

/* Removes a timer from a list, which may be NULL, and returns whether it was there. */
static bool reload_timers_remove(struct reload_timers *list, mesh_timer timer)
{
    for (size_t i = list != NULL ? list->count : 0; i-- > 0;) {
        if (list->at[i].timer.timer == timer.timer && list->at[i].timer.ticket == timer.ticket) {
            list->at[i] = list->at[--list->count];
            return true;
        }
    }
    return false;
}

/* Reads the bytes of the state's struct that end at this offset. */
static mesh_timer reload_timers_read_handle(struct actor *a, size_t end)
{
    mesh_timer bytes;
    memcpy(&bytes, (const char *)actor_module_state(a) + end - sizeof bytes, sizeof bytes);
    return bytes;
}

static void reload_timers_write_handle(struct actor *a, const struct reload_timer *t)
{
    memcpy((char *)actor_module_state(a) + t->handle_end - sizeof t->timer, &t->timer, sizeof t->timer);
}

/* Returns the handle_end of a timer. In a class that is unknown, since the bytes may belong to an optional. */
static size_t reload_timers_locate(struct actor *a, mesh_timer timer)
{
    const struct module *module = actor_module(a);
    const size_t size = module_is_typed_c(&module->declared) ? module->ops.state_size : 0;
    for (size_t end = sizeof timer; end <= size; end += _Alignof(mesh_timer)) {
        const mesh_timer bytes = reload_timers_read_handle(a, end);
        if (bytes.timer == timer.timer && bytes.ticket == timer.ticket)
            return end;
    }
    return 0;
}

struct reload_timers *reload_timers_find_handles(struct coroutine *c)
{
    struct actor *a = c->self.actor;
    struct reload_timers *list = NULL;
    for (size_t end = sizeof(mesh_timer); end <= actor_module(a)->ops.state_size; end += _Alignof(mesh_timer)) {
        const mesh_timer bytes = reload_timers_read_handle(a, end);
        if (timers_is_handle(c->self.runtime, bytes))
            reload_timers_append(&list, (struct reload_timer){.timer = bytes, .handle_end = end});
    }
    return list;
}

void reload_timers_put_handles(struct actor *a, const struct reload_timers *handles)
{
    for (size_t i = 0; handles != NULL && i < handles->count; i++) {
        const mesh_timer present = reload_timers_read_handle(a, handles->at[i].handle_end);
        if (present.timer == NULL && present.ticket == 0 && present.worker == 0)
            reload_timers_write_handle(a, &handles->at[i]);
    }
}

/* A repeating timer that is just sending a tick cannot be kept, and stays cancelled. */
int reload_timers_cancel(struct runtime *rt, mesh_timer timer)
{
    const struct coroutine *c = coroutine_here();
    if (c == NULL || c->step == NULL || c->self.callback != IN_HANDLER || c->self.runtime != rt)
        return timers_cancel(rt, timer);
    struct reload_speculation *spec = c->speculation;
    struct message *kept = NULL;
    const int rc = timers_suspend(rt, timer, &kept);
    if (rc != MESH_OK)
        return rc;
    const bool is_earlier = !reload_timers_remove(spec != NULL ? spec->timers : c->step->timers, timer);
    struct actor *a = c->self.actor;
    if (is_earlier && kept != NULL && kept->pid == actor_number(a) && spec != NULL && actor_is_typed(a))
        reload_timers_append(&spec->cancelled,
                             (struct reload_timer){.timer = timer, .handle_end = reload_timers_locate(a, timer)});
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

bool reload_timers_find_next(const struct coroutine *c, const struct message *m, uint64_t *delay_ms)
{
    const struct reload_timers *list = c->speculation != NULL ? c->speculation->timers : NULL;
    const uint64_t hash = reload_timers_hash(c->self.runtime, payload_term(&m->body));
    for (size_t i = 0; list != NULL && i < list->count; i++) {
        if (list->at[i].hash == hash && !list->at[i].delay.repeats) {
            *delay_ms = list->at[i].delay.ms;
            return true;
        }
    }
    return false;
}

/* Drops the message of a single timer that has fired, and returns whether it was in the mailbox. That message is the
 * timer itself. If it was refused, its memory may serve another timer by now, so the hash must match too. */
static bool reload_timers_drop_fired(struct coroutine *c, const struct reload_timer *fired)
{
    struct actor *a = c->self.actor;
    struct message **at = &a->pending;
    actor_take_all(a);
    while (*at != NULL && *at != fired->timer.timer)
        at = (struct message **)&(*at)->item.next;
    struct message *m = *at;
    if (m == NULL || m->kind != MESSAGE_INFO || !m->from_timer ||
        reload_timers_hash(c->self.runtime, payload_term(&m->body)) != fired->hash)
        return false;
    *at = (struct message *)m->item.next;
    actor_count_taken(a, 1);
    message_unref(c->self.runtime, NULL, m);
    return true;
}

bool reload_timers_withdraw(struct coroutine *c, struct reload_speculation *spec)
{
    bool has_all = true;
    for (size_t i = 0; spec->timers != NULL && i < spec->timers->count; i++) {
        const struct reload_timer *t = &spec->timers->at[i];
        has_all = (timers_cancel(c->self.runtime, t->timer) == MESH_OK || reload_timers_drop_fired(c, t)) && has_all;
    }
    return has_all;
}

void reload_timers_resume(struct coroutine *c, struct reload_speculation *spec, bool replaces_state)
{
    while (spec->cancelled != NULL && spec->cancelled->count > 0) {
        const struct reload_timer *t = &spec->cancelled->at[--spec->cancelled->count];
        if (replaces_state && t->handle_end == 0) {
            message_unref(c->self.runtime, NULL, t->timer.timer);
            continue;
        }
        if (replaces_state)
            reload_timers_write_handle(c->self.actor, t);
        timers_resume(c->self.runtime, t->timer);
    }
}

/* The timers of earlier switches are cancelled, so that many reloads do not fill the limit on timers. */
void reload_timers_replace(struct runtime *rt, struct actor *a, struct reload_speculation *spec)
{
    struct reload_timers *list = spec->timers;
    if (list == NULL)
        return;
    struct reload_timers *old = relations_of(a)->timers;
    const size_t count = list->count;
    qsort(list->at, count, sizeof *list->at, reload_timers_compare);
    for (size_t i = 0; old != NULL && i < old->count; i++) {
        const struct reload_timer *earlier = &old->at[i];
        const struct reload_timer *later = reload_timers_find(list->at, count, earlier->hash, earlier->delay.ms);
        const uint64_t due_ns = timers_due_ns(rt, earlier->timer);
        if (later == NULL)
            reload_timers_append(&list, *earlier);
        else if (timers_cancel(rt, earlier->timer) == MESH_OK && due_ns != 0 && later->delay.ms == earlier->delay.ms)
            (void)timers_move(rt, later->timer, due_ns);
    }
    for (size_t i = 0; i < count; i++)
        list->at[i].first_ns = timers_due_ns(rt, list->at[i].timer);
    qsort(list->at, list->count, sizeof *list->at, reload_timers_compare);
    free(old);
    spec->timers = NULL;
    a->relations->timers = list;
}

/* Makes m, from a replaced timer, count as the first message of `later`. False: that has fired, or is cancelled. */
static bool reload_timers_adopt(struct coroutine *c, struct reload_timer *later, struct message *m)
{
    if (timers_due_ns(c->self.runtime, later->timer) != later->first_ns)
        return false;
    later->first_ns = 0;
    m->serial = later->first_serial;
    payload_drop(&m->init_arg); /* m is no longer a tick of the ended series */
    if (later->delay.repeats)
        return timers_move(c->self.runtime, later->timer, timers_next_tick_ns(m, c->worker->now_ns));
    user_begin(c->worker);
    const int rc = timers_cancel(c->self.runtime, later->timer);
    (void)user_end(c);
    return rc == MESH_OK;
}

bool reload_timers_admit(struct coroutine *c, struct message *m)
{
    const struct relations *relations = c->self.actor->relations;
    struct reload_timers *list = relations != NULL ? relations->timers : NULL;
    struct reload_timer *later = NULL;
    if (list != NULL)
        later = reload_timers_find(list->at, list->count, reload_timers_hash(c->self.runtime, payload_term(&m->body)),
                                   m->delay_ms);
    if (later == NULL || m->serial >= later->first_serial)
        return !timers_series_has_ended(m);
    timers_end_series(m);
    return later->delay.ms == m->delay_ms && reload_timers_adopt(c, later, m);
}

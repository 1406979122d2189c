/* Starting and cancelling fetches, and turning the news of their transfers into messages: see fetch.h. Runs on the
 * coroutine of the process. */
#include "actor/fetch/fetch.h"

#include "actor/durable/rows.h"
#include "actor/durable/step.h"
#include "actor/fetch/owned.h"
#include "actor/fetch/report.h"
#include "actor/fetch/saved.h"
#include "actor/fetch/transfers.h"
#include "actor/fetch/waiters.h"
#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/reload/reload.h"
#include "actor/runtime/runtime.h"
#include "base/term/local_buf.h"
#include "base/term/traceparent.h"
#include "base/util/clock.h"
#include "base/util/log/limits.h"
#include "base/util/random.h"
#include "base/util/reason.h"

/* ---- Starting and cancelling ---- */

bool fetch_is_pending(const struct coroutine *c, mesh_bytes name)
{
    return c->step != NULL ? rows_find(c->step->gate->rows, STORE_FETCH, name) != NULL
                           : owned_find(c->self.runtime, c->self.actor, name, NULL) != NULL;
}

static uint32_t fetch_count(const struct coroutine *c)
{
    if (c->step != NULL)
        return rows_count(c->step->gate->rows, STORE_FETCH);
    return owned_of(c->self.actor) != NULL ? owned_of(c->self.actor)->by_name.count : 0;
}

int fetch_cancel(struct coroutine *c, mesh_bytes name)
{
    if (c->step != NULL)
        return fetch_saved_cancel(c, name);
    struct transfer *t = owned_find(c->self.runtime, c->self.actor, name, NULL);
    if (t != NULL)
        owned_remove(c->self.actor, t);
    return MESH_OK;
}

/* Adds the next attempt of a non-durable process's fetch; a tick (owned.h) submits it. The new transfer replaces
 * `previous`, unless that is NULL. */
static int fetch_add_attempt(struct coroutine *c, mesh_bytes name, struct fetch_record record,
                             const struct services_lane *lane, struct transfer *previous, uint64_t start_ns)
{
    struct actor *a = c->self.actor;
    struct transfer *t;
    record.attempts++;
    const int rc = transfer_create(c->self.runtime->fetches.context, lane, actor_number(a), name, &record,
                                   record.attempts > 1 ? TRANSFER_RETRY : TRANSFER_FIRST, &t);
    if (rc != MESH_OK)
        return rc;
    owned_add(a, t);
    t->start_ns = start_ns;
    t->step = previous != NULL ? previous->step : t->number;
    list_append(&owned_of(a)->unsubmitted, &t->unsubmitted);
    if (previous != NULL)
        owned_remove(a, previous);
    return MESH_OK;
}

/* Starts a fetch of a non-durable process. If the process is ending, the fetch is dropped when it answers an
 * interruption or the process is overdue: a process that answered each interruption with a new fetch could never
 * end. */
static int fetch_start_unsaved(struct coroutine *c, mesh_bytes name, const struct fetch_record *record,
                               const struct services_lane *lane)
{
    struct runtime *rt = c->self.runtime;
    struct actor *a = c->self.actor;
    if (owned_is_leaving(a) && (owned_of(a)->handles_interruption || owned_is_overdue(rt, a))) {
        fetch_report_dropped(rt, a, name);
        return fetch_cancel(c, name);
    }
    const int rc = owned_tick_next(rt, a);
    return rc == MESH_OK ? fetch_add_attempt(c, name, *record, lane, owned_find(rt, a, name, NULL), 0) : rc;
}

int fetch_start(struct coroutine *c, mesh_bytes name, struct fetch_record record, bool replaces, mesh_reason *why)
{
    struct runtime *rt = c->self.runtime;
    struct services_lane lane;
    uint8_t key[FETCH_KEY_BYTES];
    int rc = transfer_check(rt->fetches.context, &record, &lane, why);
    if (rc != MESH_OK)
        return rc;
    const bool is_pending = fetch_is_pending(c, name);
    if (is_pending && !replaces)
        return reason_set(why, MESH_EEXISTS, "a fetch of this name is pending");
    if (!is_pending && fetch_count(c) >= rt->fetches.context->process_max)
        return reason_set(why, limit_refuse(rt->limits, LIMIT_FETCHES, MESH_ELIMIT),
                          "the process has %u fetches (the limit \"fetches\")", fetch_count(c));
    if (random_bytes(key, sizeof key) != MESH_OK)
        return MESH_ESYSTEM;
    record.key = (mesh_bytes){key, sizeof key};
    record.since_ms = clock_wall_ms();
    rc = c->step != NULL ? fetch_saved_start(c, name, &record, &lane) : fetch_start_unsaved(c, name, &record, &lane);
    if (rc == MESH_ELIMIT)
        return reason_set(why, rc, "too many requests wait for %s (the limit \"fetch_bytes\")", lane.name);
    return rc;
}

int fetch_set_header(struct coroutine *c, mesh_bytes name, mesh_bytes value, mesh_reason *why)
{
    const struct owned_transfers *owned = owned_of(c->self.actor);
    if (owned == NULL || owned->unclaimed == NULL || c->self.callback != IN_HANDLER)
        return MESH_ECONTEXT;
    const int rc = transfer_set_header(owned->unclaimed, name, value, why);
    if (rc == MESH_EBADHEADER)
        fetch_report_refused(c, owned->unclaimed->name, why->text);
    return rc;
}

/* ---- Delivering the news of transfers ---- */

/* Notes that the handler has refused m, which may be NULL. If m is an event of a stream, the stream is incomplete. */
static void fetch_note_refusal(struct coroutine *c, const struct message *m)
{
    const bool is_news = m != NULL && m->kind == MESSAGE_FETCH && actor_has_transfers(c->self.actor);
    struct transfer *t = is_news ? owned_find_subject(c->self.actor, m) : NULL;
    if (t != NULL)
        t->has_skipped = true;
}

/* Runs handle_info, unless `info` could not be built, and consumes m. A durable process that fails loses only its
 * attempts, not the messages that are queued for it. */
static enum fate fetch_run_handler(struct coroutine *c, struct message *m, const mesh_buf *info, int rc)
{
    struct actor *a = c->self.actor;
    if (rc == MESH_OK)
        rc = process_run_handler(c->worker, c, a, m, mesh_buf_term(info));
    owned_of(a)->handles_interruption = false;
    if (rc != MESH_OK && rc != MESH_EREPLIED) /* a process with live clients may survive the error */
        fetch_note_refusal(c, m);
    if (c->step != NULL && rc != MESH_OK && rc != MESH_EREPLIED)
        return step_fail(c->step, STEP_FAILED_ATTEMPT, m, rc);
    return process_after_handler(c->self.runtime, c, a, m, rc);
}

/* Delivers an event of a stream to the handler or, if `event` is NULL, the start of the attempt. */
static enum fate fetch_deliver_news(struct coroutine *c, struct message *m, const struct transfer *t,
                                    const struct web_event *event)
{
    LOCAL_BUF(info);
    const int rc = event != NULL ? mesh_build(&info, "{:fetch_event, ~b, %{data: ~b, name: ~b, id: ~b}, ~t}", t->name,
                                              event->data, event->name, event->id, t->record.event_message)
                                 : mesh_build(&info, "{:fetch_started, ~b, ~u, ~t}", t->name, t->record.attempts,
                                              t->record.start_message);
    tracing_set(c, t->record.trace.len > 0 ? &t->trace : NULL);
    return fetch_run_handler(c, m, &info, rc);
}

static bool fetch_retry_unsaved(struct coroutine *c, struct transfer *t)
{
    struct actor *a = c->self.actor;
    struct services_lane lane;
    struct fetch_record record = t->record;
    if (!fetch_record_retries(&record, &t->result, clock_wall_ms()))
        return false;
    const uint64_t delay_ms = fetch_record_schedule_retry(&record, &t->result, clock_wall_ms());
    const uint64_t start_ns = clock_now_ns() + (owned_is_leaving(a) ? 0 : delay_ms * 1000000);
    if (transfer_check(t->fetches, &record, &lane, NULL) != MESH_OK ||
        fetch_add_attempt(c, t->name, record, &lane, t, start_ns) != MESH_OK)
        return false;
    owned_tick_at(c->worker, a, start_ns);
    return true;
}

/* Retries the fetch of a non-durable process, or delivers its outcome. The caller holds a reference to t. */
static enum fate fetch_end_unsaved(struct coroutine *c, struct message *m, struct transfer *t)
{
    struct actor *a = c->self.actor;
    const bool is_interrupted = t->result.error == FETCH_INTERRUPTED;
    const bool retries = !is_interrupted && fetch_retry_unsaved(c, t);
    fetch_report_attempt(c, t->name, &t->record, &t->result, !retries);
    if (retries)
        return process_after_handler(c->self.runtime, c, a, m, MESH_OK);
    LOCAL_BUF(response);
    LOCAL_BUF(info);
    int rc = fetch_result_build(&t->result, t->record.attempts - (is_interrupted && !t->is_sent), &response);
    if (rc == MESH_OK)
        rc = mesh_build(&info, "{:fetched, ~b, ~t, ~t}", t->name, mesh_buf_term(&response), t->record.message);
    owned_remove(a, t);
    owned_of(a)->handles_interruption = is_interrupted;
    return fetch_run_handler(c, m, &info, rc);
}

/* Handles the end of a transfer. It is not inlined, since its span would enlarge the stack frame for every event. */
__attribute__((noinline)) static enum fate fetch_end(struct coroutine *c, struct message *m, struct transfer *t)
{
    struct span span;
    if (c->step != NULL)
        return fetch_saved_end(c, m, t);
    if (t->record.trace.len > 0)
        tracing_begin_saved(c, traceparent_view(t->record.trace), SPAN_FETCHED, &span);
    const enum fate fate = fetch_end_unsaved(c, m, t);
    tracing_end(c);
    return fate;
}

/* Handles the message m about the transfer t. The transfer then gets m back for its next notification, so that no
 * notification can be lost for lack of memory. */
static enum fate fetch_handle_news(struct coroutine *c, struct message *m, struct transfer *t)
{
    struct web_event event;
    /* When too much is unsaved, a call is refused. An event cannot be refused, so the process waits for its saves. */
    if (c->step != NULL && gate_is_full(c->self.runtime, c->step->gate->class))
        gate_wait(c->step->gate, c->worker, c);
    transfer_hold(t);
    atomic_fetch_add_explicit(&m->refs, 1, memory_order_relaxed);
    const enum transfer_news news = transfer_poll(t, &event);
    const bool is_stale =
        news != TRANSFER_UNSAVED && c->step != NULL && !fetch_saved_is_current(c->step->gate->rows, t);
    enum fate fate = ACTOR_KEPT;
    if (is_stale)
        owned_remove(c->self.actor, t);
    if (is_stale || news == TRANSFER_UNSAVED || news == TRANSFER_NOTHING)
        message_unref(c->self.runtime, c->worker, m);
    else if (news == TRANSFER_ENDED)
        fate = fetch_end(c, m, t);
    else
        fate = fetch_deliver_news(c, m, t, news == TRANSFER_EVENT ? &event : NULL);
    transfer_continue(t, c->worker, m);
    transfer_release(t);
    return fate;
}

/* Whether the process's fetches get no outcomes, because it is superseded and runs no more handlers. The exception is a
 * non-durable process that is only overdue: its state still moves, and needs the outcomes. After a pause of the node,
 * however, that state may be outdated, and must not change. */
static bool fetch_is_abandoned(struct coroutine *c)
{
    const struct actor *a = c->self.actor;
    if ((atomic_load_explicit(&a->flags, memory_order_relaxed) & ACTOR_SUPERSEDED) == 0)
        return false;
    return a->class->durable || !actor_is_overdue(a) ||
           lease_has_lapsed(&c->self.runtime->lease, owned_of(a)->since_ns, clock_now_ns());
}

static void fetch_abandon_all(struct coroutine *c)
{
    struct actor *a = c->self.actor;
    if (c->step != NULL)
        fetch_saved_withdraw(c);
    for (struct transfer *t, *next = owned_next(a, NULL); (t = next) != NULL;) {
        next = owned_next(a, t);
        if (!a->class->durable)
            fetch_report_dropped(c->self.runtime, a, t->name);
        owned_remove(a, t);
    }
}

static bool fetch_delays_end(struct coroutine *c, struct message *m)
{
    if (!fetch_is_abandoned(c))
        return owned_delays_end(c, m);
    if (!c->self.actor->class->durable)
        fetch_abandon_all(c);
    return false;
}

static enum fate fetch_handle(struct coroutine *c, struct message *m)
{
    struct actor *a = c->self.actor;
    struct transfer *t = m->transfer != 0 ? owned_find_subject(a, m) : NULL;
    if (m->transfer == 0 && c->step != NULL)
        fetch_saved_on_tick(c);
    if (fetch_is_abandoned(c))
        fetch_abandon_all(c);
    else if (m->transfer == 0)
        owned_on_tick(c->worker, a);
    else if (t != NULL)
        return fetch_handle_news(c, m, t);
    message_unref(c->self.runtime, c->worker, m);
    return ACTOR_KEPT;
}

/* Implements the hook `withdraw`. After a failed restore (c->speculation), a fetch that has replaced an older one
 * stays, because the earlier state expects an outcome of that name. */
static void fetch_withdraw(struct coroutine *c)
{
    if (c->step != NULL) {
        fetch_saved_withdraw(c);
        return;
    }
    struct actor *a = c->self.actor;
    for (struct transfer *t, *next = owned_next(a, NULL); (t = next) != NULL;) {
        next = owned_next(a, t);
        if (t->step > c->speculation->first_serial)
            owned_remove(a, t);
    }
}

/* Ends or keeps the transfers of an exiting process. A non-durable process that has crashed or stopped itself expects
 * no outcome. One that is shut down or passivated does, since its state is saved, so its dropped fetches are logged. */
static void fetch_on_exit(struct runtime *rt, struct worker *w, struct actor *a, mesh_term reason)
{
    if (a->class->durable)
        fetch_saved_keep_transfers(rt, a);
    else if (mesh_match(reason, ":shutdown") == MESH_OK || mesh_match(reason, ":passivate") == MESH_OK)
        for (const struct transfer *t = NULL; (t = owned_next(a, t)) != NULL;)
            fetch_report_dropped(rt, a, t->name);
    owned_on_exit(w, a);
}

void fetch_init(struct runtime *rt, struct services *services)
{
    rt->fetches = (struct fetch_hooks){.handle = fetch_handle,
                                       .fire = fetch_saved_fire,
                                       .on_refusal = fetch_note_refusal,
                                       .resume = fetch_saved_resume,
                                       .on_agenda = waiters_on_agenda,
                                       .next_ms = waiters_next_ms,
                                       .delays_end = fetch_delays_end,
                                       .withdraw = fetch_withdraw,
                                       .on_exit = fetch_on_exit,
                                       .context = transfers_create(rt, services)};
}

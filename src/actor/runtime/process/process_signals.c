/* Handling of signals by a process: exits, monitors, links, and the runtime's own requests, such as passivation. Runs
 * on the coroutine of the process. */
#include "actor/runtime/process/process.h"

#include "actor/runtime/actor.h"
#include "actor/runtime/call/deferred_reply.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/process/failure.h"
#include "actor/runtime/process/lru.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/process/sys.h"
#include "actor/runtime/reload/reload.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/routing/route_pid.h"
#include "actor/runtime/routing/shard.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/worker.h"
#include "actor/runtime/ties/ties.h"
#include "base/term/local_buf.h"
#include "base/util/clock.h"
#include "base/util/defs/drain_times.h"

/* ---- Signals that become infos ---- */

static int process_build_info(struct runtime *rt, const struct message *m, mesh_term reason, mesh_buf *out)
{
    mesh_pid from; /* the process that the DOWN or EXIT is about */
    mesh_ref ref;
    mesh_reader r = mesh_reader_of(payload_term(&m->init_arg));
    if (m->init_arg.data == NULL || mesh_read_pid(&r, &from) != MESH_OK)
        runtime_pid(rt, m->from, &from);
    if (m->kind == MESSAGE_EXIT)
        return mesh_build(out, "{:EXIT, ~p, ~t}", &from, reason);
    runtime_make_ref(rt, m->ref, &ref);
    return mesh_build(out, "{:DOWN, ~r, :process, ~p, ~t}", &ref, &from, reason);
}

static int process_run_info(struct worker *w, struct coroutine *c, struct actor *a, struct message *m)
{
    if (m->kind == MESSAGE_DOWN && (a->relations == NULL || !relation_remove(&a->relations->watching, 0, m->ref)))
        return MESH_OK; /* the monitor was removed */
    LOCAL_BUF(info);
    int rc = process_build_info(w->runtime, m, message_term(m), &info);
    if (rc == MESH_ENOMEM)
        rc = process_build_info(w->runtime, m, term_nil(), &info);
    if (rc == MESH_OK)
        rc = process_run_handler(w, c, a, m, mesh_buf_term(&info));
    return rc; /* the error must be reported, since the process may wait forever for this DOWN or EXIT */
}

/* ---- Requests to end ---- */

enum { PROCESS_RESAVE_TICKS = 448 }; /* about a minute: the delay before a failed save is repeated */

/* Saves an idle process for its passivation. Returns false if the process must stay, for one of three reasons:
 * - The save has failed. Until the process handles a message, the next attempt would probably fail too, and is delayed.
 * - Requests have arrived during the save, and the shard is moving. No new activation could take them over.
 * - It is passivated for memory, and has got a message, a timer or a name during the save, which need its pid. */
static bool process_save_idle(struct coroutine *c, struct actor *a, struct wait_group *group)
{
    const struct state_ops *kind = a->class->state_ops;
    const uint32_t failed = a->relations != NULL ? a->relations->unsaved_tick : 0;
    if (failed > atomic_load_explicit(&a->last_use, memory_order_relaxed) && tick_now() - failed < PROCESS_RESAVE_TICKS)
        return false;
    wait_group_count_ending(group, 1);
    const bool saved = kind->save == NULL || kind->save(c, a, false);
    const bool is_needed = relief_spares(c->self.runtime, a, group);
    if (saved && !is_needed &&
        (!route_has_ordered_requests(a) || shard_is_free_to_start(a->class->capability, a->shard)))
        return true;
    wait_group_count_ending(group, -1);
    if (!saved)
        relations_of(a)->unsaved_tick = tick_now();
    return false;
}

bool process_is_idle(struct runtime *rt, struct actor *a, bool has_timed_out)
{
    const struct state_ops *kind = a->class->state_ops;
    return !process_has_messages(a) && !actor_has_listeners(a) && !actor_has_deferred(a) &&
           (kind->is_busy == NULL || !kind->is_busy(rt, a, has_timed_out));
}

static enum fate process_passivate(struct runtime *rt, struct worker *w, struct coroutine *c, struct actor *a,
                                   struct message *m)
{
    struct wait_group *d = m->done_context;
    bool used = atomic_load_explicit(&a->last_use, memory_order_relaxed) != (uint32_t)m->last_use;
    /* Ties can restart a process without a message, and the scan for idle timeouts cannot read when that happened. */
    used = used || (m->idle_tick != 0 && ties_have_begun_since(a, (uint32_t)m->idle_tick));
    message_unref(rt, w, m);
    const bool has_timed_out = d == NULL && !actor_has_flag(a, ACTOR_EVICTING);
    if (used || relief_spares(rt, a, d) || !process_is_idle(rt, a, has_timed_out) || !process_save_idle(c, a, d)) {
        if ((atomic_fetch_and_explicit(&a->flags, (uint16_t)~ACTOR_EVICTING, memory_order_relaxed) & ACTOR_EVICTING) !=
            0)
            lru_cancel_eviction(rt);
        wait_group_done(d, false);
        return ACTOR_KEPT;
    }
    const enum fate fate = process_end_passivated(c);
    wait_group_done(d, true);
    return fate;
}

/* Postpones the move request m until the deferred replies and queued requests are done. Returns whether it did. */
static bool process_postpones_release(struct runtime *rt, struct worker *w, struct actor *a, struct message *m)
{
    if (actor_has_flag(a, ACTOR_SUPERSEDED))
        return false; /* no handler will run to send the replies */
    if (deferred_reply_delay_release(rt, w, a, m))
        return true;
    /* If the mailbox was reopened after m entered it, requests may be behind m, so queue m again. The acquire pairs
     * with route_to_pid: once the mailbox is closed, every request that it has admitted is visible. */
    const bool closed = (atomic_load_explicit(&a->flags, memory_order_acquire) & ACTOR_CLOSED) != 0;
    return rt->routing.reopened != NULL && (!closed || route_has_ordered_requests(a)) &&
           route_to_pid(rt, w, actor_number(a), m) == MESH_OK;
}

/* Whether m is a message to the pid that a move would drop or reorder. Timers do not count, since they are saved or
 * end, and neither do calls, whose callers get an error. */
static bool process_needs_pid(const struct message *m)
{
    return message_has_trait(m, IS_ORDINARY) && m->kind != MESSAGE_CALL && m->by_pid && !message_is_timer(m);
}

/* Returns the link to the first queued message that needs the pid, or else the NULL at the end of the mailbox. */
static struct message **process_find_for_pid(struct actor *a)
{
    struct message **at = &a->pending;
    while ((*at != NULL || (*at = actor_take(a)) != NULL) && !process_needs_pid(*at))
        at = (struct message **)&(*at)->item.next;
    return at;
}

enum catch_up { CATCH_UP_DONE, CATCH_UP_CONTINUES, CATCH_UP_FAILED };

/* Lets the next message that needs the pid overtake the move request m. This is allowed only for a limited time,
 * because requests wait meanwhile. The message's handler may call into the shard, so the shard's move must not wait for
 * this process. */
static enum catch_up process_catch_up(struct coroutine *c, struct actor *a, struct message *m)
{
    struct runtime *rt = c->self.runtime;
    struct message **at = process_find_for_pid(a), *passing = *at;
    if (passing == NULL) {
        m->last_pass_ns = 0;
        return CATCH_UP_DONE;
    }
    const uint64_t now_ns = clock_now_ns();
    if (m->last_pass_ns == 0)
        m->last_pass_ns = now_ns + drain_time_catch_up_ns(rt->options.drain_ms);
    if (now_ns >= m->last_pass_ns || actor_has_flag(a, ACTOR_SUPERSEDED) || crash_has_happened(rt))
        return CATCH_UP_FAILED;
    rt->kinds.report_busy(a->class, m);
    *at = message_of_item(passing->item.next);
    process_put_back(c, a, m);
    passing->item.next = &m->item;
    a->pending = passing;
    return CATCH_UP_CONTINUES;
}

__attribute__((noinline)) static enum fate process_release(struct runtime *rt, struct worker *w, struct coroutine *c,
                                                           struct actor *a, struct message *m)
{
    uint8_t space[MESSAGE_INLINE];
    bool shutdown = m->kind == MESSAGE_SHUTDOWN;
    const bool has_transfers = a->relations != NULL && a->relations->transfers != NULL;
    if (has_transfers && rt->fetches.delays_end(c, m))
        return ACTOR_KEPT;
    const enum catch_up catch_up = shutdown ? CATCH_UP_FAILED : process_catch_up(c, a, m);
    if (catch_up == CATCH_UP_CONTINUES || (!shutdown && process_postpones_release(rt, w, a, m)))
        return ACTOR_KEPT;
    deferred_reply_count_given_up(rt, a);
    const struct process_ending e = {.cause = shutdown ? ENDING_SHUTDOWN : ENDING_MOVE,
                                     .reason = process_atom_term("shutdown", space),
                                     .started = true,
                                     .has_caught_up = catch_up == CATCH_UP_DONE};
    const enum fate fate = shutdown ? process_end(c, &e) : a->class->state_ops->release(c, a, m, &e);
    wait_group_done(m->done_context, true);
    message_unref(rt, c->worker, m);
    return fate;
}

/* Whether an exit signal is from the remote supervisor. As in a GenServer, it ends even a process that traps exits. */
static bool process_is_of_parent(const struct actor *a, const struct message *m)
{
    const struct block *parent = a->relations != NULL && !actor_has_clients(a) ? a->relations->parent : NULL;
    return parent != NULL && m->init_arg.data != NULL &&
           mesh_term_equal(payload_term(&m->init_arg), (mesh_term){parent->bytes, parent->len, NULL});
}

bool process_exit_is_orderly(const struct actor *a, const struct message *m)
{
    mesh_reader r = mesh_reader_of(message_term(m));
    return m->by_link && !a->class->capability->supervised &&
           (mesh_read_atom_named(&r, "shutdown") == MESH_OK || mesh_read_atom_named(&r, "passivate") == MESH_OK ||
            mesh_read_atom_named(&r, "rolled_back") == MESH_OK || mesh_read_atom_named(&r, "noproc") == MESH_OK);
}

enum ending_cause process_exit_cause(struct actor *a, const struct message *m)
{
    if (!m->by_link || a->class->capability->supervised)
        return ENDING_EXIT;
    return process_exit_is_orderly(a, m) || failure_is_isolated(a) ? ENDING_LINK_ENDED : ENDING_LINK_FAILED;
}

bool process_exit_is_linked(const struct actor *a, const struct message *m)
{
    return m->by_link && (m->from == 0 || (a->relations != NULL && relation_has(&a->relations->links, m->from, 0)));
}

static bool process_ends_by(const struct actor *a, const struct message *signal)
{
    return signal->interrupts ||
           (!actor_has_flag(a, ACTOR_TRAPS) && process_exit_is_linked(a, signal) && process_exit_is_orderly(a, signal));
}

const struct message *process_find_exit(struct actor *a)
{
    struct message **at = &a->pending;
    while ((*at != NULL || (*at = actor_take(a)) != NULL) &&
           !((*at)->kind == MESSAGE_EXIT && (*at)->pid == actor_number(a) && process_ends_by(a, *at)))
        at = (struct message **)&(*at)->item.next;
    return *at;
}

mesh_term process_exit_reason(const struct message *m, uint8_t space[MESSAGE_INLINE])
{
    return m->code == EXIT_KILL ? process_atom_term("killed", space) : message_term(m);
}

/* Ends the process for an exit signal, unless that is trapped or ignored. */
static enum fate process_exit_signal(struct runtime *rt, struct worker *w, struct coroutine *c, struct actor *a,
                                     struct message *m)
{
    bool linked =
        !m->by_link || m->from == 0 || (a->relations != NULL && relation_remove(&a->relations->links, m->from, 0));
    bool traps = linked && actor_has_flag(a, ACTOR_TRAPS), obeys = traps && process_is_of_parent(a, m);
    bool is_info = traps && !obeys && m->code != EXIT_KILL && m->code != EXIT_PARENT;
    bool ends = linked && !is_info && (obeys || m->code != EXIT_NORMAL);
    if (m->interrupts && m->code != EXIT_KILL) /* clear the interruption, so that the process can make calls again */
        route_end_interruption(rt, a);
    if (is_info)
        return process_after_handler(rt, c, a, m, process_run_info(w, c, a, m));
    if (!ends) {
        message_unref(rt, w, m);
        return ACTOR_KEPT;
    }
    uint8_t space[MESSAGE_INLINE];
    const struct process_ending e = {
        .cause = process_exit_cause(a, m), .reason = process_exit_reason(m, space), .started = true};
    const enum fate fate = process_end(c, &e);
    message_unref(rt, c->worker, m);
    return fate;
}

/* ---- Relations and system requests ---- */

static void process_update_relation(struct actor *a, const struct message *m)
{
    struct relations *relations = relations_of(a);
    switch (m->kind) {
    case MESSAGE_MONITOR:
        relation_add(&relations->watchers, m->from, m->ref);
        break;
    case MESSAGE_DEMONITOR:
        relation_remove(&relations->watchers, m->from, m->ref);
        break;
    case MESSAGE_LINK:
        if (!relation_has(&relations->links, m->from, 0))
            relation_add(&relations->links, m->from, 0);
        break;
    default:
        relation_remove(&relations->links, m->from, 0);
        break;
    }
}

/* Applies m if it changes a link or monitor of this activation, and returns whether it did. If m is a remote call by
 * pid and fails_calls is false, it sends :noproc to the caller's monitor, so that the caller may repeat the call. */
static bool process_apply_queued(struct runtime *rt, struct worker *w, struct actor *a, const struct message *m,
                                 bool fails_calls)
{
    const bool relates = m->kind == MESSAGE_MONITOR || m->kind == MESSAGE_DEMONITOR || m->kind == MESSAGE_LINK ||
                         m->kind == MESSAGE_UNLINK;
    const bool is_pid_call = !fails_calls && message_has_trait(m, HAS_TICKET) && m->waiter == WAITER_PID_CALL;
    if ((!relates && !is_pid_call) || m->pid != actor_number(a))
        return false;
    uint8_t space[MESSAGE_INLINE];
    if (relates)
        process_update_relation(a, m);
    else if (m->ref != 0 && a->relations != NULL && relation_remove(&a->relations->watchers, m->from, m->ref))
        signal_push_reliably(
            rt, w, m->from,
            (struct signal){
                .kind = MESSAGE_DOWN, .from = m->pid, .ref = m->ref, .term = process_atom_term("noproc", space)});
    return relates;
}

void process_take_relations(struct runtime *rt, struct worker *w, struct actor *a, bool fails_calls)
{
    /* Scan only if a link or monitor change may be queued. Otherwise frequent stops would take quadratic time. */
    if (!actor_has_fact(a, ACTOR_MAY_RELATE))
        return;
    actor_set_fact(a, ACTOR_MAY_RELATE, false);
    actor_take_all(a);
    for (struct message **at = &a->pending; *at != NULL;) {
        struct message *m = *at;
        if (!process_apply_queued(rt, w, a, m, fails_calls)) {
            at = (struct message **)&m->item.next;
            continue;
        }
        *at = (struct message *)m->item.next;
        actor_count_taken(a, 1);
        signal_settled(rt, m);
        message_unref(rt, w, m);
    }
}

/* Links to a remote supervisor, whose pid is the body of m. */
static int process_link_remote_parent(struct coroutine *c, struct actor *a, const struct message *m)
{
    const mesh_term term = message_term(m);
    mesh_reader r = mesh_reader_of(term);
    mesh_pid parent;
    struct block *block = mesh_read_pid(&r, &parent) == MESH_OK ? block_copy(term.data, term.len) : NULL;
    if (block == NULL)
        return MESH_ENOMEM;
    relations_of(a)->parent = block;
    return signal_link(&c->self, &parent);
}

static int process_link_to_parent(struct runtime *rt, struct coroutine *c, struct actor *a, const struct message *m)
{
    mesh_pid parent;
    if (m->body.data != NULL)
        return process_link_remote_parent(c, a, m);
    if (m->from == 0)
        return MESH_OK;
    runtime_pid(rt, m->from, &parent);
    return signal_link(&c->self, &parent);
}

/* Links a started process to its supervisor and replies. The supervisor gets the link before any other signal. */
static enum fate process_run_start(struct runtime *rt, struct worker *w, struct coroutine *c, struct actor *a,
                                   struct message *m)
{
    const mesh_from from = {m, atomic_load_explicit(&m->ticket, memory_order_relaxed)};
    m->pid = actor_number(a);
    user_begin(w);
    int rc = process_link_to_parent(rt, c, a, m);
    if (rc == MESH_OK)
        ticket_answer(from, (mesh_term){0});
    else
        ticket_drop(from);
    c->self.requests.stop = c->self.requests.stop || rc != MESH_OK;
    process_after_user(c);
    return process_after_handler(rt, c, a, m, MESH_OK);
}

static enum fate process_run_system(struct runtime *rt, struct worker *w, struct coroutine *c, struct actor *a,
                                    struct message *m)
{
    const mesh_from from = {m, atomic_load_explicit(&m->ticket, memory_order_relaxed)};
    stats_count(worker_stats(w, class_index_of(a->class)), COUNT_CALLS);
    m->pid = actor_number(a);
    sys_handle(&c->self, from, message_term(m));
    return process_after_handler(rt, c, a, m, MESH_OK);
}

__attribute__((noinline)) enum fate process_handle_signal(struct runtime *rt, struct worker *w, struct coroutine *c,
                                                          struct actor *a, struct message *m)
{
    signal_settled(rt, m);
    switch (m->kind) {
    case MESSAGE_PASSIVATE:
        return process_passivate(rt, w, c, a, m);
    case MESSAGE_EXPIRE_REPLIES:
        deferred_reply_expire(rt, w, a, m);
        break;
    case MESSAGE_LEAVING:
        return process_after_handler(rt, c, a, m, process_run_handler(w, c, a, m, payload_term(&m->body)));
    case MESSAGE_RETRY_RELEASE:
        deferred_reply_retry_releases(rt, w, a, m);
        break;
    case MESSAGE_RELEASE:
    case MESSAGE_SHUTDOWN:
        return process_release(rt, w, c, a, m);
    case MESSAGE_EXIT:
        return process_exit_signal(rt, w, c, a, m);
    case MESSAGE_DOWN:
        if (actor_has_clients(a) && rt->clients.on_down(c, a, m))
            return process_after_handler(rt, c, a, m, MESH_OK);
        return process_after_handler(rt, c, a, m, process_run_info(w, c, a, m));
    case MESSAGE_CLIENTS:
        return rt->clients.handle(c, a, m);
    case MESSAGE_FETCH:
        return rt->fetches.handle(c, m);
    case MESSAGE_SYSTEM:
        return process_run_system(rt, w, c, a, m);
    case MESSAGE_START:
        return process_run_start(rt, w, c, a, m);
    case MESSAGE_FORGET:
        return process_end_forgotten(rt, c, a, m);
    case MESSAGE_EDIT:
    case MESSAGE_ANSWER:
    case MESSAGE_POSTS:
    case MESSAGE_DUE:
        return a->class->state_ops->handle(c, a, m);
    case MESSAGE_RELOAD:
        return reload_switch(c, a, m);
    case MESSAGE_WAKE:
        break;
    default:
        process_update_relation(a, m);
        if (m->kind == MESSAGE_DEMONITOR)
            deferred_reply_on_demonitor(rt, w, a);
        break;
    }
    message_unref(rt, w, m);
    return ACTOR_KEPT;
}

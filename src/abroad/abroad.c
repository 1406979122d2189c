/* Incoming signals from processes on other nodes: dispatches messages, monitors, links and exits to local processes,
 * and fires a peer's monitors and links when its connection ends. Runs on the thread that delivers them. */
#include "abroad/abroad.h"

#include <stdlib.h>
#include <string.h>

#include "abroad/abroad_state.h"
#include "base/alloc.h"
#include "runtime/actor.h"
#include "runtime/route_pid.h"
#include "runtime/signals.h"
#include "runtime/worker.h"

enum { TIES_MAX = 1 << 20, CALLS_MAX = 1 << 16, WAITING_MAX = 1 << 14, WAITING_BYTES_MAX = 64 << 20 };

static const uint8_t abroad_noconnection[] = {119, 12, 'n', 'o', 'c', 'o', 'n', 'n', 'e', 'c', 't', 'i', 'o', 'n'};
static const uint8_t abroad_system_limit[] = {119, 12, 's', 'y', 's', 't', 'e', 'm', '_', 'l', 'i', 'm', 'i', 't'};

static const mesh_term abroad_no_connection = {abroad_noconnection, sizeof abroad_noconnection, MESH_TERM_SOUND};
static const mesh_term abroad_limit_reached = {abroad_system_limit, sizeof abroad_system_limit, MESH_TERM_SOUND};

struct abroad *abroad_create(struct runtime *rt, const struct abroad_ops *ops, void *context,
                             const struct abroad_limits *limits)
{
    struct abroad *f = must_calloc(1, sizeof *f);
    f->runtime = rt;
    f->ops = *ops;
    f->context = context;
    if (limits != NULL)
        f->limits = *limits;
    if (f->limits.ties == 0)
        f->limits.ties = TIES_MAX;
    if (f->limits.calls == 0)
        f->limits.calls = CALLS_MAX;
    if (f->limits.waiting == 0)
        f->limits.waiting = WAITING_MAX;
    if (f->limits.waiting_bytes == 0)
        f->limits.waiting_bytes = WAITING_BYTES_MAX;
    pthread_mutex_init(&f->lock, NULL);
    abroad_ties_init(f);
    abroad_call_init(f);
    abroad_send_init(f);
    return f;
}

void abroad_destroy(struct abroad *f)
{
    if (f == NULL)
        return;
    f->runtime->abroad = (struct abroad_hooks){0};
    abroad_ask_fini(f);
    abroad_ties_fini(f);
    pthread_mutex_destroy(&f->lock);
    free(f);
}

void abroad_count(struct abroad *f, struct abroad_counts *counts)
{
    spin_lock(&f->asks.lock);
    uint32_t asks = f->asks.count;
    spin_unlock(&f->asks.lock);
    pthread_mutex_lock(&f->lock);
    *counts = (struct abroad_counts){.ties = f->tie_count,
                                     .stand_ins = f->stand_in_count,
                                     .calls = atomic_load_explicit(&f->calls, memory_order_relaxed),
                                     .asks = asks,
                                     .waiting = atomic_load_explicit(&f->waiting, memory_order_relaxed),
                                     .dropped = atomic_load_explicit(&f->dropped, memory_order_relaxed)};
    pthread_mutex_unlock(&f->lock);
}

/* ---- resolving addresses ---- */

/* Returns the number of a local pid, or 0 for any other term. */
static uint64_t abroad_own_number(const struct abroad *f, mesh_term term)
{
    mesh_reader r = mesh_reader_of(term);
    mesh_pid pid;
    return mesh_read_pid(&r, &pid) == MESH_OK ? runtime_number(f->runtime, &pid) : 0;
}

static bool abroad_is_mesh(mesh_term name)
{
    mesh_reader r = mesh_reader_of(name);
    return mesh_read_atom_named(&r, "mesh") == MESH_OK;
}

static uint64_t abroad_named_number(struct abroad *f, mesh_term name)
{
    mesh_reader r = mesh_reader_of(name);
    mesh_bytes text;
    return mesh_read_atom(&r, &text) == MESH_OK ? registered_find(f->runtime, text) : 0;
}

/* Returns the proxy of a pid that belongs to `peer`, or NULL. */
static struct stand_in *abroad_stand_in_of(struct abroad *f, mesh_bytes peer, mesh_term term)
{
    mesh_reader r = mesh_reader_of(term);
    mesh_pid pid;
    if (mesh_read_pid(&r, &pid) != MESH_OK || !service_same(mesh_str(pid.node), peer))
        return NULL;
    return stand_in_find(f, &pid);
}

/* ---- monitors and links; with the lock ----
 *
 * A link signal keeps a reference to the proxy until it is handled, because the receiver may still unlink before
 * then. */

static void abroad_push_by_link(struct abroad *f, struct worker *w, const struct tie *tie, enum message_kind kind,
                                mesh_term reason)
{
    struct stand_in *s = tie->stand_in;
    const struct signal signal = {
        .kind = kind, .from = s->number, .by_link = kind == MESSAGE_EXIT, .who = s->pid, .term = reason};
    s->holds++;
    if (signal_push_surely(f->runtime, w, tie->local, signal) != MESH_OK)
        stand_in_release(f, s); /* not the last reference: the relation has one */
}

static void abroad_push_down(struct abroad *f, struct worker *w, const struct tie *tie, mesh_term reason)
{
    const struct signal signal = {.kind = MESSAGE_DOWN,
                                  .from = tie->stand_in->number,
                                  .ref = tie->ref,
                                  .who = tie->stand_in->pid,
                                  .term = reason};
    signal_push_surely(f->runtime, w, tie->local, signal);
}

static int abroad_add_watcher(struct abroad *f, struct worker *w, struct stand_in *s, uint64_t local, mesh_term ref,
                              mesh_term name)
{
    const struct tie like = {.kind = TIE_WATCHER, .local = local, .remote_ref = ref, .name = name, .stand_in = s};
    if (tie_find(f, &like) != NULL)
        return MESH_OK;
    struct tie *tie;
    int rc = tie_add(f, &like, &tie);
    if (rc != MESH_OK)
        return rc;
    const struct signal signal = {.kind = MESSAGE_MONITOR, .from = s->number, .ref = tie->ref};
    rc = signal_push(f->runtime, w, local, &signal);
    if (rc != MESH_OK)
        tie_remove(f, tie);
    return rc;
}

/* The link may exist already: both sides linked at once, or this node's unlink is in flight. */
static int abroad_add_link(struct abroad *f, struct worker *w, struct stand_in *s, uint64_t local)
{
    const struct tie like = {.kind = TIE_LINK, .active = true, .local = local, .stand_in = s};
    if (tie_find(f, &like) != NULL)
        return MESH_OK;
    struct tie *tie;
    int rc = tie_add(f, &like, &tie);
    if (rc != MESH_OK)
        return rc;
    const struct signal signal = {.kind = MESSAGE_LINK, .from = s->number};
    rc = signal_push(f->runtime, w, local, &signal);
    if (rc != MESH_OK)
        tie_remove(f, tie);
    return rc;
}

/* Handles an incoming MONITOR or LINK. Takes the lock. */
static bool abroad_on_tie(struct abroad *f, struct worker *w, mesh_bytes peer, const struct control *c)
{
    mesh_reader r = mesh_reader_of(c->from);
    mesh_pid pid;
    uint64_t local = abroad_own_number(f, c->to);
    if (local == PIDS_MESH || local == PIDS_REQUESTS || local == PIDS_ASKING ||
        (c->kind == CONTROL_MONITOR && abroad_is_mesh(c->to)))
        return true; /* these live as long as the node, and the peer sees its link end */
    mesh_term name = {NULL, 0, NULL};
    if (local == 0 && c->kind == CONTROL_MONITOR) {
        local = abroad_named_number(f, c->to);
        name = c->to;
    }
    if (local == 0 || mesh_read_pid(&r, &pid) != MESH_OK || !service_same(mesh_str(pid.node), peer))
        return false;
    bool monitor = c->kind == CONTROL_MONITOR;
    struct stand_in *s;
    pthread_mutex_lock(&f->lock);
    int rc = stand_in_get(f, &pid, &s);
    if (rc == MESH_OK) {
        rc = monitor ? abroad_add_watcher(f, w, s, local, c->ref, name) : abroad_add_link(f, w, s, local);
        stand_in_release(f, s);
    }
    if (rc != MESH_OK && rc != MESH_ENOPROCESS)
        abroad_send_ended(
            f, peer,
            &(struct ended){monitor ? CONTROL_DOWN : CONTROL_EXIT, local, c->from, c->ref, abroad_limit_reached, name});
    pthread_mutex_unlock(&f->lock);
    return rc != MESH_ENOPROCESS;
}

static struct tie *abroad_watcher_at(struct abroad *f, mesh_bytes peer, mesh_term from, mesh_term ref)
{
    struct stand_in *s = abroad_stand_in_of(f, peer, from);
    return s != NULL ? tie_find(f, &(struct tie){.kind = TIE_WATCHER, .remote_ref = ref, .stand_in = s}) : NULL;
}

void abroad_find_watcher(struct abroad *f, const struct service_call *call, struct signal *signal)
{
    const mesh_term ref = service_watch(call);
    if (ref.len == 0)
        return;
    pthread_mutex_lock(&f->lock);
    const struct tie *tie = abroad_watcher_at(f, service_node(call->from), call->from, ref);
    if (tie != NULL) {
        signal->from = tie->stand_in->number;
        signal->ref = tie->ref;
    }
    pthread_mutex_unlock(&f->lock);
}

bool abroad_find_asked(void *context, mesh_term asked, uint64_t *from, uint64_t *ref)
{
    struct abroad *f = context;
    struct service_call call = {.from = {0}};
    struct signal signal = {.from = 0};
    if (mesh_match(asked, "{~t, ~t}", &call.from, &call.tag) != MESH_OK || service_node(call.from).len == 0)
        return false;
    abroad_find_watcher(f, &call, &signal);
    *from = signal.from;
    *ref = signal.ref;
    return signal.ref != 0;
}

static void abroad_end_watch(struct abroad *f, struct worker *w, struct tie *tie)
{
    const struct signal signal = {.kind = MESSAGE_DEMONITOR, .from = tie->stand_in->number, .ref = tie->ref};
    signal_push(f->runtime, w, tie->local, &signal);
    tie_remove(f, tie);
}

static void abroad_on_demonitor(struct abroad *f, struct worker *w, mesh_bytes peer, const struct control *c)
{
    struct tie *tie = abroad_watcher_at(f, peer, c->from, c->ref);
    if (tie != NULL)
        abroad_end_watch(f, w, tie);
}

void abroad_refuse_call(struct abroad *f, struct worker *w, const struct service_call *call)
{
    const mesh_bytes peer = service_node(call->from);
    const mesh_term ref = service_watch(call);
    if (ref.len == 0)
        return;
    pthread_mutex_lock(&f->lock);
    struct tie *tie = abroad_watcher_at(f, peer, call->from, ref);
    if (tie != NULL) {
        abroad_send_ended(f, peer,
                          &(struct ended){CONTROL_DOWN, tie->local, call->from, ref, abroad_limit_reached, tie->name});
        abroad_end_watch(f, w, tie);
    }
    pthread_mutex_unlock(&f->lock);
}

static void abroad_on_down(struct abroad *f, struct worker *w, mesh_bytes peer, const struct control *c)
{
    mesh_reader r = mesh_reader_of(c->ref);
    mesh_ref ref;
    uint64_t number = mesh_read_ref(&r, &ref) == MESH_OK ? runtime_ref_number(f->runtime, &ref) : 0;
    struct tie *tie = tie_find(f, &(struct tie){.kind = TIE_WATCHED, .ref = number});
    if (tie == NULL || !service_same(abroad_peer_name(tie->stand_in->peer), peer))
        return;
    abroad_push_down(f, w, tie, c->message);
    tie_remove(f, tie);
}

static struct tie *abroad_find_link(struct abroad *f, mesh_bytes peer, const struct control *c)
{
    struct stand_in *s = abroad_stand_in_of(f, peer, c->from);
    if (s == NULL)
        return NULL;
    return tie_find(f, &(struct tie){.kind = TIE_LINK, .local = abroad_own_number(f, c->to), .stand_in = s});
}

/* Handles EXIT or UNLINK. Both are ignored while this node's own unlink is in flight. */
static void abroad_on_link_gone(struct abroad *f, struct worker *w, mesh_bytes peer, const struct control *c)
{
    struct tie *tie = abroad_find_link(f, peer, c);
    if (tie == NULL || !tie->active)
        return;
    if (c->kind == CONTROL_EXIT)
        abroad_push_by_link(f, w, tie, MESSAGE_EXIT, c->message);
    else
        abroad_push_by_link(f, w, tie, MESSAGE_UNLINK, (mesh_term){0});
    tie_remove(f, tie);
}

static void abroad_on_unlink_ack(struct abroad *f, mesh_bytes peer, const struct control *c)
{
    struct tie *tie = abroad_find_link(f, peer, c);
    if (tie != NULL && !tie->active && tie->ref == c->id)
        tie_remove(f, tie);
}

/* ---- messages and exit signals; without the lock ---- */

static bool abroad_on_message(struct abroad *f, struct worker *w, mesh_bytes peer, const struct control *c)
{
    uint64_t number = c->kind == CONTROL_SEND ? abroad_own_number(f, c->to) : abroad_named_number(f, c->to);
    if (number == PIDS_MESH || (c->kind == CONTROL_SEND_NAME && abroad_is_mesh(c->to))) {
        abroad_call_mesh(f, w, peer, c->message);
        return true;
    }
    return number != 0 && abroad_call_process(f, w, number, c->message, c->trace);
}

static bool abroad_on_exit_signal(struct abroad *f, struct worker *w, const struct control *c)
{
    uint64_t number = abroad_own_number(f, c->to);
    struct signal signal = {.kind = MESSAGE_EXIT, .term = c->message};
    mesh_reader r = mesh_reader_of(c->message);
    if (number == 0)
        return false;
    if (mesh_read_atom_named(&r, "kill") == MESH_OK)
        signal.ref = EXIT_KILL;
    if (c->from.len > 0)
        signal.who = block_of_term(c->from);
    int rc = signal_push_surely(f->runtime, w, number, signal);
    if (signal.who != NULL)
        block_release(signal.who);
    return rc == MESH_OK || number == PIDS_MESH;
}

/* ---- dispatch ---- */

static void abroad_on_signal(struct abroad *f, struct worker *w, mesh_bytes peer, const struct control *c)
{
    pthread_mutex_lock(&f->lock);
    switch (c->kind) {
    case CONTROL_DEMONITOR:
        abroad_on_demonitor(f, w, peer, c);
        break;
    case CONTROL_DOWN:
        abroad_on_down(f, w, peer, c);
        break;
    case CONTROL_EXIT:
    case CONTROL_UNLINK:
    case CONTROL_UNLINK_OLD:
        abroad_on_link_gone(f, w, peer, c);
        break;
    case CONTROL_UNLINK_ACK:
        abroad_on_unlink_ack(f, peer, c);
        break;
    default:
        break;
    }
    pthread_mutex_unlock(&f->lock);
}

/* Whether the target belongs to a capability that the peer may not call. Such a process appears not to exist. */
static bool abroad_keeps_out(struct abroad *f, mesh_bytes peer, const struct control *c)
{
    const bool is_signal = c->kind == CONTROL_SEND || c->kind == CONTROL_SEND_NAME || c->kind == CONTROL_EXIT2 ||
                           c->kind == CONTROL_MONITOR || c->kind == CONTROL_LINK;
    struct look look;
    if (!is_signal || f->ops.may_call == NULL || f->ops.may_call(f->context, peer, (mesh_bytes){NULL, 0}))
        return false;
    uint64_t number = c->kind != CONTROL_SEND_NAME ? abroad_own_number(f, c->to) : 0;
    if (number == 0)
        number = abroad_named_number(f, c->to);
    return number != 0 && route_look(f->runtime, number, &look, NULL) &&
           !f->ops.may_call(f->context, peer, mesh_str(look.class->capability->name));
}

bool abroad_deliver(struct abroad *f, struct worker *w, mesh_bytes peer, const struct control *message)
{
    if (message->kind == CONTROL_SEND && abroad_ask_answered(f, w, peer, message))
        return true;
    if (abroad_keeps_out(f, peer, message))
        return false;
    switch (message->kind) {
    case CONTROL_SEND:
    case CONTROL_SEND_NAME:
        return abroad_on_message(f, w, peer, message);
    case CONTROL_EXIT2:
        return abroad_on_exit_signal(f, w, message);
    case CONTROL_MONITOR:
    case CONTROL_LINK:
        return abroad_on_tie(f, w, peer, message);
    case CONTROL_DOWN:
        if (abroad_ask_down(f, w, peer, message))
            return true;
        abroad_on_signal(f, w, peer, message);
        return true;
    case CONTROL_DEMONITOR:
    case CONTROL_EXIT:
    case CONTROL_UNLINK:
    case CONTROL_UNLINK_OLD:
    case CONTROL_UNLINK_ACK:
        abroad_on_signal(f, w, peer, message);
        return true;
    default:
        return false; /* this node has no aliases and sends no spawn requests */
    }
}

/* ---- node links ---- */

void abroad_peer_up(struct abroad *f, struct worker *w, mesh_bytes peer)
{
    (void)w;
    pthread_mutex_lock(&f->lock);
    struct abroad_peer *p = abroad_peer_find(f, peer);
    if (p != NULL) {
        abroad_send_waiting(f, p);
        abroad_peer_let_go(f, p);
    }
    pthread_mutex_unlock(&f->lock);
}

/* Removes a relation whose remote side is unreachable, and signals the local side as if the remote one had exited. */
static void abroad_cut(struct abroad *f, struct worker *w, struct tie *tie)
{
    switch (tie->kind) {
    case TIE_WATCHED:
        abroad_push_down(f, w, tie, abroad_no_connection);
        break;
    case TIE_WATCHER:
        signal_push(f->runtime, w, tie->local,
                    &(struct signal){.kind = MESSAGE_DEMONITOR, .from = tie->stand_in->number, .ref = tie->ref});
        break;
    case TIE_LINK:
        if (tie->active)
            abroad_push_by_link(f, w, tie, MESSAGE_EXIT, abroad_no_connection);
        break;
    case TIE_WATCH:
        break;
    }
    tie_remove(f, tie);
}

void abroad_peer_down(struct abroad *f, struct worker *w, mesh_bytes peer)
{
    pthread_mutex_lock(&f->lock);
    struct abroad_peer *p = abroad_peer_find(f, peer);
    /* Take the calls before signalling any process, so that a retry waits for the next link and is not failed here. */
    struct abroad_question *lost = abroad_ask_take(f, peer);
    if (p != NULL) {
        p->connecting = true; /* keeps p allocated during the loop */
        for (struct list *at = p->stand_ins.next, *next; at != &p->stand_ins; at = next) {
            struct stand_in *s = (struct stand_in *)((char *)at - offsetof(struct stand_in, in));
            s->holds++;
            while (!list_is_empty(&s->ties))
                abroad_cut(f, w, (struct tie *)((char *)s->ties.next - offsetof(struct tie, in)));
            next = at->next;
            stand_in_release(f, s);
        }
        abroad_drop_waiting(f, p);
        abroad_peer_let_go(f, p);
    }
    pthread_mutex_unlock(&f->lock);
    abroad_ask_fail(f, w, lost, MESH_ELOST);
}

/* ---- local processes ---- */

bool abroad_alive(struct abroad *f, uint64_t number)
{
    return route_lives(f->runtime, number);
}

bool abroad_watch(struct abroad *f, struct worker *w, uint64_t number)
{
    const struct tie like = {.kind = TIE_WATCH, .local = number};
    struct tie *tie;
    pthread_mutex_lock(&f->lock);
    bool watched = tie_find(f, &like) != NULL;
    if (!watched && tie_add(f, &like, &tie) == MESH_OK) {
        const struct signal signal = {.kind = MESSAGE_MONITOR, .from = PIDS_ABROAD, .ref = tie->ref};
        watched = !pids_is_abroad(number) && signal_push(f->runtime, w, number, &signal) == MESH_OK;
        if (!watched)
            tie_remove(f, tie);
    }
    pthread_mutex_unlock(&f->lock);
    return watched;
}

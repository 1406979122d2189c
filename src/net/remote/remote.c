/* Incoming signals from processes on other nodes: dispatches messages, monitors, links and exits to local processes,
 * and fires a peer's monitors and links when its connection ends. Runs on the thread that delivers them. */
#include "net/remote/remote.h"

#include <assert.h>
#include <stdlib.h>

#include "actor/live/clients.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/routing/route_pid.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/container_of.h"
#include "net/remote/remote_state.h"

enum { REMOTE_RELATIONS_MAX = 1 << 20, CALLS_MAX = 1 << 16, WAITING_MAX = 1 << 14, WAITING_BYTES_MAX = 64 << 20 };
enum { REMOTE_JOINS_MAX = 1 << 18 };

static const uint8_t remote_noconnection_atom[] = {119, 12, 'n', 'o', 'c', 'o', 'n', 'n', 'e', 'c', 't', 'i', 'o', 'n'};
static const uint8_t remote_system_limit_atom[] = {119, 12, 's', 'y', 's', 't', 'e', 'm', '_', 'l', 'i', 'm', 'i', 't'};

static const mesh_term remote_no_connection = {remote_noconnection_atom, sizeof remote_noconnection_atom,
                                               MESH_TERM_SOUND};
static const mesh_term remote_limit_reached = {remote_system_limit_atom, sizeof remote_system_limit_atom,
                                               MESH_TERM_SOUND};

struct remote *remote_create(struct runtime *rt, const struct remote_ops *ops, void *context,
                             const struct remote_limits *limits)
{
    struct remote *f = must_calloc(1, sizeof *f);
    f->runtime = rt;
    f->ops = *ops;
    f->context = context;
    if (limits != NULL)
        f->limits = *limits;
    if (f->limits.relations == 0)
        f->limits.relations = REMOTE_RELATIONS_MAX;
    if (f->limits.calls == 0)
        f->limits.calls = CALLS_MAX;
    if (f->limits.waiting == 0)
        f->limits.waiting = WAITING_MAX;
    if (f->limits.waiting_bytes == 0)
        f->limits.waiting_bytes = WAITING_BYTES_MAX;
    if (f->limits.joins == 0)
        f->limits.joins = REMOTE_JOINS_MAX;
    pthread_mutex_init(&f->lock, NULL);
    remote_relations_init(f);
    remote_server_init(f);
    remote_joins_init(f);
    remote_send_init(f);
    return f;
}

void remote_destroy(struct remote *f)
{
    if (f == NULL)
        return;
    remote_joins_fini(f);
    f->runtime->remote = (struct remote_hooks){0};
    remote_close(f);
    handle_table_fini(&f->outgoing.numbers);
    remote_relations_fini(f);
    pthread_mutex_destroy(&f->lock);
    free(f);
}

/* ---- resolving addresses ---- */

/* Returns the number of a local pid, or 0 for any other term. */
static uint64_t remote_local_number(const struct remote *f, mesh_term term)
{
    mesh_reader r = mesh_reader_of(term);
    mesh_pid pid;
    return mesh_read_pid(&r, &pid) == MESH_OK ? runtime_number(f->runtime, &pid) : 0;
}

static bool remote_is_mesh(mesh_term name)
{
    mesh_reader r = mesh_reader_of(name);
    return mesh_read_atom_named(&r, "mesh") == MESH_OK;
}

static uint64_t remote_named_number(struct remote *f, mesh_term name)
{
    mesh_reader r = mesh_reader_of(name);
    mesh_bytes text;
    return mesh_read_atom(&r, &text) == MESH_OK ? registered_find(f->runtime, text) : 0;
}

/* Returns the proxy of a pid that belongs to `peer`, or NULL. */
static struct proxy *remote_proxy_of(struct remote *f, mesh_bytes peer, mesh_term term)
{
    mesh_reader r = mesh_reader_of(term);
    mesh_pid pid;
    if (mesh_read_pid(&r, &pid) != MESH_OK || !bytes_equal(mesh_str(pid.node), peer))
        return NULL;
    return remote_proxy_find(f, &pid);
}

/* ---- monitors and links; with the lock ----
 *
 * A link signal keeps a reference to the proxy until it is handled, because the receiver may still unlink before
 * then. */

static void remote_push_by_link(struct remote *f, struct worker *w, const struct remote_relation *rel,
                                enum message_kind kind, mesh_term reason)
{
    assert(rel->kind == RELATION_LINK && rel->active);
    struct proxy *s = rel->proxy;
    const struct signal signal = {
        .kind = kind, .from = s->number, .by_link = kind == MESSAGE_EXIT, .who = s->pid, .term = reason};
    s->refs++;
    if (signal_push_reliably(f->runtime, w, rel->local, signal) != MESH_OK)
        remote_proxy_release(f, s); /* this cannot free the proxy, because `rel` still references it */
}

static void remote_push_down(struct remote *f, struct worker *w, const struct remote_relation *rel, mesh_term reason)
{
    assert(rel->kind == RELATION_MONITOR_OUT);
    const struct signal signal = {
        .kind = MESSAGE_DOWN, .from = rel->proxy->number, .ref = rel->ref, .who = rel->proxy->pid, .term = reason};
    signal_push_reliably(f->runtime, w, rel->local, signal);
}

/* Records a monitor or link that a remote process has requested. A link may exist already, if both sides have linked at
 * once or this node's unlink is in flight. */
static int remote_accept_relation(struct remote *f, struct worker *w, const struct remote_relation *key)
{
    if (remote_relation_find(f, key) != NULL)
        return MESH_OK;
    struct remote_relation *rel;
    int rc = remote_relation_add(f, key, &rel);
    if (rc != MESH_OK)
        return rc;
    const struct signal signal = {.kind = rel->kind == RELATION_LINK ? MESSAGE_LINK : MESSAGE_MONITOR,
                                  .from = key->proxy->number,
                                  .ref = rel->ref};
    rc = signal_push(f->runtime, w, rel->local, &signal);
    if (rc != MESH_OK)
        remote_relation_remove(f, rel);
    return rc;
}

/* Handles an incoming MONITOR or LINK. Takes the lock. */
static bool remote_on_monitor_or_link(struct remote *f, struct worker *w, mesh_bytes peer, const struct control *c)
{
    mesh_reader r = mesh_reader_of(c->from);
    mesh_pid pid;
    uint64_t local = remote_local_number(f, c->to);
    if (local == PIDS_MESH || local == PIDS_REQUESTS || local == PIDS_CLIENT ||
        (c->kind == CONTROL_MONITOR && remote_is_mesh(c->to)))
        return true; /* no record is needed: these pids exit only with the node, and the peer sees that */
    mesh_term name = {NULL, 0, NULL};
    if (local == 0 && c->kind == CONTROL_MONITOR) {
        local = remote_named_number(f, c->to);
        name = c->to;
    }
    if (local == 0 || mesh_read_pid(&r, &pid) != MESH_OK || !bytes_equal(mesh_str(pid.node), peer))
        return false;
    bool monitor = c->kind == CONTROL_MONITOR;
    struct proxy *s;
    pthread_mutex_lock(&f->lock);
    int rc = remote_proxy_get(f, &pid, &s);
    if (rc == MESH_OK) {
        const struct remote_relation as_monitor = {
            .kind = RELATION_MONITOR_IN, .local = local, .remote_ref = c->ref, .name = name, .proxy = s};
        const struct remote_relation as_link = {.kind = RELATION_LINK, .active = true, .local = local, .proxy = s};
        rc = remote_accept_relation(f, w, monitor ? &as_monitor : &as_link);
        remote_proxy_release(f, s);
    }
    if (rc != MESH_OK && rc != MESH_ENOPROCESS)
        remote_send_exit(f, peer,
                         &(struct exit_notice){monitor ? CONTROL_DOWN : CONTROL_EXIT, local, c->from, c->ref,
                                               remote_limit_reached, name});
    pthread_mutex_unlock(&f->lock);
    return rc != MESH_ENOPROCESS;
}

static struct remote_relation *remote_find_monitor(struct remote *f, mesh_bytes peer, mesh_term from, mesh_term ref)
{
    struct proxy *s = remote_proxy_of(f, peer, from);
    return s != NULL ? remote_relation_find(
                           f, &(struct remote_relation){.kind = RELATION_MONITOR_IN, .remote_ref = ref, .proxy = s})
                     : NULL;
}

void remote_attach_monitor(struct remote *f, const struct service_call *call, struct signal *signal)
{
    const mesh_term ref = service_monitor_ref(call);
    if (ref.len == 0)
        return;
    pthread_mutex_lock(&f->lock);
    const struct remote_relation *rel = remote_find_monitor(f, service_node(call->from), call->from, ref);
    if (rel != NULL) {
        signal->from = rel->proxy->number;
        signal->ref = rel->ref;
    }
    pthread_mutex_unlock(&f->lock);
}

bool remote_find_call_monitor(void *context, mesh_term call_id, uint64_t *from, uint64_t *ref)
{
    struct remote *f = context;
    struct service_call call = {.from = {0}};
    struct signal signal = {.from = 0};
    if (mesh_match(call_id, "{~t, ~t}", &call.from, &call.tag) != MESH_OK || service_node(call.from).len == 0)
        return false;
    remote_attach_monitor(f, &call, &signal);
    *from = signal.from;
    *ref = signal.ref;
    return signal.ref != 0;
}

static void remote_remove_monitor(struct remote *f, struct worker *w, struct remote_relation *rel)
{
    const struct signal signal = {.kind = MESSAGE_DEMONITOR, .from = rel->proxy->number, .ref = rel->ref};
    signal_push(f->runtime, w, rel->local, &signal);
    remote_relation_remove(f, rel);
}

static void remote_on_demonitor(struct remote *f, struct worker *w, mesh_bytes peer, const struct control *c)
{
    struct remote_relation *rel = remote_find_monitor(f, peer, c->from, c->ref);
    if (rel != NULL)
        remote_remove_monitor(f, w, rel);
}

void remote_reject_call(struct remote *f, struct worker *w, const struct service_call *call, mesh_term reason)
{
    const mesh_bytes peer = service_node(call->from);
    const mesh_term ref = service_monitor_ref(call);
    if (ref.len == 0)
        return;
    pthread_mutex_lock(&f->lock);
    struct remote_relation *rel = remote_find_monitor(f, peer, call->from, ref);
    if (rel != NULL) {
        remote_send_exit(f, peer, &(struct exit_notice){CONTROL_DOWN, rel->local, call->from, ref, reason, rel->name});
        remote_remove_monitor(f, w, rel);
    }
    pthread_mutex_unlock(&f->lock);
}

static void remote_on_down(struct remote *f, struct worker *w, mesh_bytes peer, const struct control *c)
{
    mesh_reader r = mesh_reader_of(c->ref);
    mesh_ref ref;
    uint64_t number = mesh_read_ref(&r, &ref) == MESH_OK ? runtime_ref_number(f->runtime, &ref) : 0;
    struct remote_relation *rel =
        remote_relation_find(f, &(struct remote_relation){.kind = RELATION_MONITOR_OUT, .ref = number});
    if (rel == NULL || !bytes_equal(remote_peer_name(rel->proxy->peer), peer))
        return;
    remote_push_down(f, w, rel, c->message);
    remote_relation_remove(f, rel);
}

static struct remote_relation *remote_find_link(struct remote *f, mesh_bytes peer, const struct control *c)
{
    struct proxy *s = remote_proxy_of(f, peer, c->from);
    if (s == NULL)
        return NULL;
    return remote_relation_find(
        f, &(struct remote_relation){.kind = RELATION_LINK, .local = remote_local_number(f, c->to), .proxy = s});
}

/* Handles EXIT or UNLINK. Both are ignored while this node's own unlink is in flight. */
static void remote_on_link_gone(struct remote *f, struct worker *w, mesh_bytes peer, const struct control *c)
{
    struct remote_relation *rel = remote_find_link(f, peer, c);
    if (rel == NULL || !rel->active)
        return;
    if (c->kind == CONTROL_EXIT)
        remote_push_by_link(f, w, rel, MESSAGE_EXIT, c->message);
    else
        remote_push_by_link(f, w, rel, MESSAGE_UNLINK, (mesh_term){0});
    remote_relation_remove(f, rel);
}

static void remote_on_unlink_ack(struct remote *f, mesh_bytes peer, const struct control *c)
{
    struct remote_relation *rel = remote_find_link(f, peer, c);
    if (rel != NULL && !rel->active && rel->ref == c->id)
        remote_relation_remove(f, rel);
}

/* ---- messages and exit signals; without the lock ---- */

/* Asks the peer to slow down, if it is a member and the receiver is crowded. name is the registered name that the peer
 * has sent to, or has NULL data. */
static void remote_check_crowd(struct remote *f, mesh_bytes peer, uint64_t number, mesh_bytes name)
{
    const struct routing_hooks *routing = &f->runtime->routing;
    if (routing->check_crowd != NULL)
        routing->check_crowd(routing->context, peer, number, name);
}

static bool remote_on_message(struct remote *f, struct worker *w, mesh_bytes peer, const struct control *c)
{
    uint64_t number = c->kind == CONTROL_SEND ? remote_local_number(f, c->to) : remote_named_number(f, c->to);
    if (number == PIDS_MESH || (c->kind == CONTROL_SEND_NAME && remote_is_mesh(c->to))) {
        remote_serve_mesh(f, w, peer, c->message);
        return true;
    }
    const uint32_t crowdings = backlog_count_crowdings(&f->runtime->backlog);
    const bool exists = number != 0 && remote_serve_process(f, w, number, c->message, c->trace);
    if (exists && backlog_count_crowdings(&f->runtime->backlog) != crowdings) {
        mesh_bytes name = {NULL, 0};
        (void)mesh_match(c->to, "~a", &name); /* a pid does not match */
        remote_check_crowd(f, peer, number, name);
    }
    if (!exists && remote_is_one_way(c))
        remote_discard(f->runtime, c->message, DISCARD_NO_PROCESS);
    return exists;
}

static bool remote_on_exit_signal(struct remote *f, struct worker *w, const struct control *c)
{
    uint64_t number = remote_local_number(f, c->to);
    struct signal signal = {.kind = MESSAGE_EXIT, .term = c->message};
    mesh_reader r = mesh_reader_of(c->message);
    if (number == 0)
        return false;
    if (mesh_read_atom_named(&r, "kill") == MESH_OK)
        signal.code = EXIT_KILL;
    if (c->from.len > 0)
        signal.who = block_copy(c->from.data, c->from.len);
    int rc = signal_push_reliably(f->runtime, w, number, signal);
    block_release(signal.who);
    return rc == MESH_OK || number == PIDS_MESH;
}

/* ---- dispatch ---- */

/* Handles a signal that ends a monitor or a link. Returns false for any other signal. */
static bool remote_on_signal(struct remote *f, struct worker *w, mesh_bytes peer, const struct control *c)
{
    bool is_known = true;
    pthread_mutex_lock(&f->lock);
    switch (c->kind) {
    case CONTROL_DEMONITOR:
        remote_on_demonitor(f, w, peer, c);
        break;
    case CONTROL_DOWN:
        remote_on_down(f, w, peer, c);
        break;
    case CONTROL_EXIT:
    case CONTROL_UNLINK:
    case CONTROL_UNLINK_OLD:
        remote_on_link_gone(f, w, peer, c);
        break;
    case CONTROL_UNLINK_ACK:
        remote_on_unlink_ack(f, peer, c);
        break;
    default:
        is_known = false; /* this node has no aliases and sends no spawn requests */
    }
    pthread_mutex_unlock(&f->lock);
    return is_known;
}

/* Whether a message is a call whose reply would go to another node than the peer, with the rights of this node. */
static bool remote_is_foreign_call(mesh_bytes peer, const struct control *c)
{
    struct service_call call;
    return (c->kind == CONTROL_SEND || c->kind == CONTROL_SEND_NAME) &&
           (service_is_call(c->message, &call) || service_is_system(c->message, &call)) &&
           !bytes_equal(service_node(call.from), peer);
}

/* Whether `access` bars a peer from a process. may_reach_endpoint: the signal is one that a gateway's endpoint must
 * get from the processes that it has joined. */
static bool remote_denies_process(struct remote *f, struct access *access, mesh_bytes peer, uint64_t number,
                                  bool may_reach_endpoint)
{
    struct process_info info;
    if (number == 0 || !route_inspect(f->runtime, number, &info, NULL))
        return false;
    return !(may_reach_endpoint && clients_is_endpoint(info.class)) &&
           !access_admits(access, peer, info.class->capability->name, ACCESS_MESSAGE);
}

/* Whether a restricted peer may not send a signal. A process whose capability it may not call appears not to exist. */
static bool remote_is_denied(struct remote *f, mesh_bytes peer, const struct control *c)
{
    const bool is_signal = c->kind == CONTROL_SEND || c->kind == CONTROL_SEND_NAME || c->kind == CONTROL_EXIT2 ||
                           c->kind == CONTROL_MONITOR || c->kind == CONTROL_LINK;
    struct access *access = is_signal && f->ops.access_of != NULL ? f->ops.access_of(f->context, peer) : NULL;
    if (access == NULL)
        return false;
    if (remote_is_foreign_call(peer, c)) {
        access->report(access, peer, NULL, ACCESS_FOREIGN_CALL);
        return true;
    }
    uint64_t number = c->kind != CONTROL_SEND_NAME ? remote_local_number(f, c->to) : 0;
    if (number == 0)
        number = remote_named_number(f, c->to);
    return remote_denies_process(f, access, peer, number, c->kind == CONTROL_SEND || c->kind == CONTROL_MONITOR);
}

void remote_deliver_typed(struct remote *f, struct worker *w, mesh_bytes peer, const struct typed_signal *typed)
{
    struct runtime *rt = f->runtime;
    const enum discard_kind kind = typed->is_cast ? DISCARD_CAST : DISCARD_INFO;
    const uint64_t number = typed->name.len > 0 ? registered_find(rt, typed->name) : typed->number;
    const bool may_exist = number != 0 && !pids_is_remote(number);
    struct access *access = may_exist && f->ops.access_of != NULL ? f->ops.access_of(f->context, peer) : NULL;
    if (access != NULL && remote_denies_process(f, access, peer, number, typed->name.len == 0)) {
        remote_count_discard(rt, kind, DISCARD_REFUSED);
        return;
    }
    const uint32_t crowdings = backlog_count_crowdings(&rt->backlog);
    const struct signal signal = {
        .kind = typed->is_cast ? MESSAGE_CAST : MESSAGE_INFO, .is_accepted = true, .term = typed->values};
    const int rc = may_exist ? signal_push(rt, w, number, &signal) : MESH_ENOPROCESS;
    if (rc != MESH_OK)
        remote_count_discard(rt, kind, rc == MESH_ENOPROCESS ? DISCARD_NO_PROCESS : discard_cause_of(rc));
    if (rc != MESH_ENOPROCESS && backlog_count_crowdings(&rt->backlog) != crowdings)
        remote_check_crowd(f, peer, number, typed->name.len > 0 ? typed->name : (mesh_bytes){0});
}

bool remote_deliver(struct remote *f, struct worker *w, mesh_bytes peer, const struct control *message)
{
    if (message->kind == CONTROL_SEND && remote_client_on_reply(f, w, peer, message))
        return true;
    if (remote_is_denied(f, peer, message)) {
        if (remote_is_one_way(message))
            remote_discard(f->runtime, message->message, DISCARD_REFUSED);
        return false;
    }
    switch (message->kind) {
    case CONTROL_SEND:
    case CONTROL_SEND_NAME:
        return remote_on_message(f, w, peer, message);
    case CONTROL_EXIT2:
        return remote_on_exit_signal(f, w, message);
    case CONTROL_MONITOR:
    case CONTROL_LINK:
        return remote_on_monitor_or_link(f, w, peer, message);
    case CONTROL_DOWN:
        return remote_client_on_down(f, w, peer, message) || remote_on_signal(f, w, peer, message);
    default:
        return remote_on_signal(f, w, peer, message);
    }
}

/* ---- node links ---- */

void remote_peer_up(struct remote *f, struct worker *w, mesh_bytes peer)
{
    (void)w;
    pthread_mutex_lock(&f->lock);
    struct remote_peer *p = remote_peer_find(f, peer);
    if (p != NULL) {
        remote_empty_queue(f, p, true);
        remote_peer_free_if_unused(f, p);
    }
    pthread_mutex_unlock(&f->lock);
}

/* Removes a monitor or link whose remote process is unreachable. The local process gets a signal as if the remote one
 * had exited. */
static void remote_break_relation(struct remote *f, struct worker *w, struct remote_relation *rel)
{
    if (rel->kind == RELATION_MONITOR_IN) {
        remote_remove_monitor(f, w, rel);
        return;
    }
    if (rel->kind == RELATION_MONITOR_OUT)
        remote_push_down(f, w, rel, remote_no_connection);
    else if (rel->kind == RELATION_LINK && rel->active)
        remote_push_by_link(f, w, rel, MESSAGE_EXIT, remote_no_connection);
    remote_relation_remove(f, rel);
}

void remote_peer_down(struct remote *f, struct worker *w, mesh_bytes peer)
{
    pthread_mutex_lock(&f->lock);
    struct remote_peer *p = remote_peer_find(f, peer);
    /* Remove the peer's pending calls before signalling any process. A process may react with a new call, which must
     * wait for the next link instead of failing here. */
    struct outgoing_call *lost = remote_client_take(f, peer);
    if (p != NULL) {
        p->connecting = true; /* keeps the peer from being freed with its last proxy */
        for (struct list *at = p->proxies.next, *next; at != &p->proxies; at = next) {
            struct proxy *s = container_of(at, struct proxy, in);
            assert(s->peer == p && s->refs > 0);
            s->refs++;
            while (!list_is_empty(&s->relations))
                remote_break_relation(f, w, container_of(s->relations.next, struct remote_relation, in));
            next = at->next;
            remote_proxy_release(f, s);
        }
        remote_empty_queue(f, p, false);
        remote_peer_free_if_unused(f, p);
    }
    pthread_mutex_unlock(&f->lock);
    remote_client_fail(f, w, lost, MESH_ELOST);
}

/* ---- local processes ---- */

bool remote_watch(struct remote *f, struct worker *w, uint64_t number)
{
    const struct remote_relation key = {.kind = RELATION_WATCH, .local = number};
    struct remote_relation *rel;
    pthread_mutex_lock(&f->lock);
    bool watched = remote_relation_find(f, &key) != NULL;
    if (!watched && remote_relation_add(f, &key, &rel) == MESH_OK) {
        const struct signal signal = {.kind = MESSAGE_MONITOR, .from = PIDS_REMOTE, .ref = rel->ref};
        watched = !pids_is_remote(number) && signal_push(f->runtime, w, number, &signal) == MESH_OK;
        if (!watched)
            remote_relation_remove(f, rel);
    }
    pthread_mutex_unlock(&f->lock);
    return watched;
}

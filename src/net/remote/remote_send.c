/* Outgoing signals to processes on other nodes: the runtime's hooks for remote pids, and the queues of messages that
 * wait for a connection. Runs on the sender's thread.
 *
 * A message to a connected node skips the lock, but only while all queues are empty. Otherwise it could overtake a
 * queued message from the same sender. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/call/call.h"
#include "actor/runtime/message/signals.h"
#include "base/term/frame/frame.h"
#include "base/term/local_buf.h"
#include "base/term/nil.h"
#include "base/util/bytes.h"
#include "base/util/log/limits.h"
#include "net/remote/remote_state.h"

int remote_put_local_pid(const struct remote *f, mesh_buf *out, uint64_t number)
{
    mesh_pid pid;
    runtime_pid(f->runtime, number, &pid);
    return mesh_put_pid(out, &pid);
}

static int remote_put_local_ref(const struct remote *f, mesh_buf *out, uint64_t number)
{
    mesh_ref ref;
    runtime_make_ref(f->runtime, number, &ref);
    return mesh_put_ref(out, &ref);
}

/* ---- queueing until connected ---- */

static mesh_term remote_copy_term(struct queued_control *w, mesh_term term)
{
    if (term.len == 0)
        return (mesh_term){0};
    uint8_t *at = w->bytes + w->len;
    memcpy(at, term.data, term.len);
    w->len += term.len;
    return (mesh_term){at, term.len, NULL};
}

/* Queues a copy of a control message. `force` ignores the limits. That is safe for follow-ups such as DEMONITOR,
 * because each follows a signal that was subject to the limits. */
static int remote_enqueue(struct remote *f, struct remote_peer *peer, const struct control *c, uint64_t sender,
                          bool force)
{
    const mesh_term trace = {.data = (const uint8_t *)c->trace, .len = c->trace != NULL ? sizeof *c->trace : 0};
    size_t len = c->from.len + c->to.len + c->ref.len + c->message.len + trace.len;
    uint32_t waiting = atomic_load_explicit(&f->waiting, memory_order_relaxed);
    if (!force && (waiting >= f->limits.waiting || len > f->limits.waiting_bytes ||
                   f->waiting_bytes > f->limits.waiting_bytes - len))
        return limit_refuse(f->runtime->limits, LIMIT_CONNECT_QUEUE, MESH_EBUSY);
    struct queued_control *w = malloc(sizeof *w + len);
    if (w == NULL)
        return MESH_ENOMEM;
    *w = (struct queued_control){.control = {.kind = c->kind, .id = c->id, .is_monitored = c->is_monitored},
                                 .sender = sender};
    w->control.from = remote_copy_term(w, c->from);
    w->control.to = remote_copy_term(w, c->to);
    w->control.ref = remote_copy_term(w, c->ref);
    w->control.message = remote_copy_term(w, c->message);
    w->control.trace = (const mesh_trace *)remote_copy_term(w, trace).data;
    assert(w->len == len && *peer->tail == NULL);
    *peer->tail = w;
    peer->tail = &w->next;
    f->waiting_bytes += len;
    atomic_store_explicit(&f->waiting, waiting + 1, memory_order_relaxed);
    return MESH_OK;
}

bool remote_is_one_way(const struct control *c)
{
    struct service_call call;
    return (c->kind == CONTROL_SEND || c->kind == CONTROL_SEND_NAME || c->kind == CONTROL_EXIT2) &&
           !service_is_call(c->message, &call);
}

void remote_count_discard(struct runtime *rt, enum discard_kind kind, enum discard_cause cause)
{
    /* BEAM nodes routinely send to names that a node lacks, so such a message does not count as `dropped`. */
    if (cause == DISCARD_NO_PROCESS)
        discard(rt, NULL, kind, cause);
    else
        discard_message(rt, NULL, CLASS_UNLISTED, kind, cause);
}

void remote_discard(struct runtime *rt, mesh_term message, enum discard_cause cause)
{
    const bool is_cast = message.data != NULL && mesh_match(message, "{:\"$gen_cast\", _}") == MESH_OK;
    remote_count_discard(rt, is_cast ? DISCARD_CAST : DISCARD_INFO, cause);
}

void remote_empty_queue(struct remote *f, struct remote_peer *peer, bool send)
{
    assert(peer->connecting || peer->waiting == NULL);
    uint32_t waiting = atomic_load_explicit(&f->waiting, memory_order_relaxed);
    for (struct queued_control *next, *w = peer->waiting; w != NULL; w = next) {
        next = w->next;
        if (send)
            send = f->ops.send(f->context, remote_peer_name(peer), &w->control, w->sender) != MESH_ENOPROCESS;
        if (!send && remote_is_one_way(&w->control))
            remote_discard(f->runtime, w->control.message,
                           w->control.is_monitored ? DISCARD_NO_PROCESS : DISCARD_NO_ROUTE);
        assert(waiting > 0 && f->waiting_bytes >= w->len);
        waiting--;
        f->waiting_bytes -= w->len;
        free(w);
    }
    peer->waiting = NULL;
    peer->tail = &peer->waiting;
    peer->connecting = false;
    /* Release: pairs with the acquire in remote_send_or_connect. */
    atomic_store_explicit(&f->waiting, waiting, memory_order_release);
}

static size_t remote_count_queue(const struct remote_peer *peer)
{
    size_t bytes = 0;
    for (const struct queued_control *w = peer->waiting; w != NULL; w = w->next)
        if (remote_is_one_way(&w->control))
            bytes += w->len;
    return bytes;
}

size_t remote_count_queued(struct remote *f, mesh_bytes peer)
{
    size_t bytes = 0;
    pthread_mutex_lock(&f->lock);
    for (struct hash_node *n = NULL; (n = hash_table_iterate(&f->peers, n)) != NULL;)
        if (peer.data == NULL || bytes_equal(remote_peer_name((struct remote_peer *)n), peer))
            bytes += remote_count_queue((struct remote_peer *)n);
    pthread_mutex_unlock(&f->lock);
    return bytes;
}

/* Sends a control message, or queues it and requests a connection. Requires the lock. */
static int remote_send_locked(struct remote *f, mesh_bytes name, const struct control *c, uint64_t sender)
{
    struct remote_peer *peer = remote_peer_find(f, name);
    if (peer != NULL && peer->connecting)
        return remote_enqueue(f, peer, c, sender, false);
    if (f->ops.send(f->context, name, c, sender) != MESH_ENOPROCESS)
        return MESH_OK; /* any other error ends the link, which is reported separately */
    peer = remote_peer_get(f, name);
    if (peer == NULL)
        return MESH_ENOMEM;
    int rc = remote_enqueue(f, peer, c, sender, false);
    peer->connecting = rc == MESH_OK;
    if (rc == MESH_OK)
        f->ops.connect(f->context, remote_peer_name(peer));
    else
        remote_peer_free_if_unused(f, peer);
    return rc;
}

/* Sends a follow-up such as DEMONITOR after any queued messages, and never connects. If queueing runs out of memory,
 * the peer keeps a stale monitor or link until its process exits. */
static void remote_send_behind(struct remote *f, mesh_bytes name, const struct control *c, uint64_t sender)
{
    struct remote_peer *peer = remote_peer_find(f, name);
    if (peer != NULL && peer->connecting)
        remote_enqueue(f, peer, c, sender, true);
    else
        f->ops.send(f->context, name, c, sender);
}

void remote_send_exit(struct remote *f, mesh_bytes peer, const struct exit_notice *e)
{
    assert(e->kind == CONTROL_DOWN || e->kind == CONTROL_EXIT);
    LOCAL_BUF(from);
    remote_put_local_pid(f, &from, e->local);
    const struct control c = {.kind = e->kind,
                              .from = e->name.len > 0 ? e->name : mesh_buf_term(&from),
                              .to = e->to,
                              .ref = e->ref,
                              .message = term_or_nil(e->reason)};
    remote_send_behind(f, peer, &c, e->local);
}

/* ---- runtime hooks: messages ---- */

int remote_send_or_connect(struct remote *f, mesh_bytes peer, const struct control *c, uint64_t sender)
{
    int rc = MESH_ENOPROCESS;
    /* Acquire: pairs with the release in remote_empty_queue, so 0 means that this sender's queued messages are sent. */
    if (atomic_load_explicit(&f->waiting, memory_order_acquire) == 0)
        rc = f->ops.send(f->context, peer, c, sender);
    if (rc != MESH_ENOPROCESS) {
        rc = MESH_OK;
    } else {
        pthread_mutex_lock(&f->lock);
        rc = remote_send_locked(f, peer, c, sender);
        pthread_mutex_unlock(&f->lock);
    }
    routing_note_sent(&f->runtime->routing);
    return rc;
}

/* Returns whether a signal can only reach an ordinary process, which takes its term unchanged. An info whose method has
 * the name of an OTP request does not qualify, because the receiving node would read it as that request. */
static bool remote_is_plain(const struct typed_signal *signal)
{
    if (signal->name.len > 0)
        return signal->name.len <= UINT8_MAX && !bytes_equal_text(signal->name, "mesh");
    if ((uint32_t)signal->number < PIDS_RESERVED)
        return false;
    const mesh_bytes method = signal->is_cast ? (mesh_bytes){0} : frame_method_name(frame_number(signal->values));
    return method.len == 0 || (*(const char *)method.data != '$' && !bytes_equal_text(method, "system"));
}

bool remote_send_typed(struct remote *f, const struct call_server *to, bool is_cast, uint64_t sender)
{
    const struct typed_signal signal = {.is_cast = is_cast,
                                        .number = to->pid != NULL ? to->pid->number : 0,
                                        .name = to->pid != NULL ? (mesh_bytes){0} : to->name,
                                        .values = to->message};
    /* Acquire: as in remote_send_or_connect. */
    if (!frame_is(signal.values) || to->trace != NULL || f->ops.send_typed == NULL || !remote_is_plain(&signal) ||
        atomic_load_explicit(&f->waiting, memory_order_acquire) != 0 ||
        !f->ops.send_typed(f->context, call_server_node(to), to->pid != NULL ? to->pid->creation : 0, &signal, sender))
        return false;
    routing_note_sent(&f->runtime->routing);
    return true;
}

void remote_send_follow_up(struct remote *f, mesh_bytes peer, const struct control *c, uint64_t sender)
{
    pthread_mutex_lock(&f->lock);
    remote_send_behind(f, peer, c, sender);
    pthread_mutex_unlock(&f->lock);
}

static bool remote_hook_admit(void *context, mesh_bytes peer, size_t bytes, enum send_rank rank)
{
    const struct remote *f = context;
    return f->ops.admit == NULL || f->ops.admit(f->context, peer, bytes, rank);
}

static int remote_hook_send(void *context, const mesh_pid *pid, const struct signal *signal)
{
    struct remote *f = context;
    if (signal->kind == MESSAGE_INFO &&
        remote_send_typed(f, &(struct call_server){.pid = pid, .message = signal->term}, false, signal->from))
        return MESH_OK;
    struct control c = {.kind = signal->kind == MESSAGE_INFO ? CONTROL_SEND : CONTROL_EXIT2,
                        .is_monitored = signal->is_monitored};
    uint64_t from_number = signal->from;
    LOCAL_BUF(to);
    LOCAL_BUF(from);
    LOCAL_BUF(term);
    if (from_number == 0 && c.kind == CONTROL_EXIT2)
        from_number = PIDS_ANONYMOUS;
    int rc = mesh_put_pid(&to, pid);
    if (rc == MESH_OK && from_number != 0)
        rc = remote_put_local_pid(f, &from, from_number);
    c.to = mesh_buf_term(&to);
    c.from = mesh_buf_term(&from);
    c.message = term_or_nil(signal->term);
    rc = rc ? rc : frame_to_term(&c.message, &term);
    return rc ? rc : remote_send_or_connect(f, mesh_str(pid->node), &c, signal->from);
}

/* ---- runtime hooks: monitors and links ---- */

static uint64_t remote_hook_find(void *context, const mesh_pid *pid)
{
    struct remote *f = context;
    pthread_mutex_lock(&f->lock);
    struct proxy *s = remote_proxy_find(f, pid);
    uint64_t number = s != NULL ? s->number : 0;
    pthread_mutex_unlock(&f->lock);
    return number;
}

/* Sends a control message about a monitor or a link. `begin` means that the message creates one; it may then request a
 * connection, and may fail. */
static int remote_send_relation(struct remote *f, enum control_kind kind, const struct remote_relation *rel, bool begin)
{
    assert(rel->kind == RELATION_MONITOR_OUT || rel->kind == RELATION_LINK);
    LOCAL_BUF(from);
    LOCAL_BUF(ref);
    int rc = remote_put_local_pid(f, &from, rel->local);
    if (rc == MESH_OK && rel->kind == RELATION_MONITOR_OUT)
        rc = remote_put_local_ref(f, &ref, rel->ref);
    struct control c = {
        .kind = kind, .from = mesh_buf_term(&from), .to = block_term(rel->proxy->pid), .ref = mesh_buf_term(&ref)};
    if (kind == CONTROL_UNLINK)
        c.id = rel->ref;
    if (rc == MESH_OK && begin)
        rc = remote_send_locked(f, remote_peer_name(rel->proxy->peer), &c, rel->local);
    else if (rc == MESH_OK)
        remote_send_behind(f, remote_peer_name(rel->proxy->peer), &c, rel->local);
    return rc;
}

/* Records a new monitor or link, and sends the control message that creates it. */
static int remote_start_relation(struct remote *f, enum control_kind kind, const struct remote_relation *key)
{
    struct remote_relation *rel;
    int rc = remote_relation_add(f, key, &rel);
    if (rc != MESH_OK)
        return rc;
    rc = remote_send_relation(f, kind, rel, true);
    if (rc != MESH_OK)
        remote_relation_remove(f, rel);
    return rc;
}

/* Links a local process to a remote one. An existing inactive link, whose unlink is not yet acknowledged, is
 * reactivated. An existing active link was made by the peer, and the local process has not seen that yet. */
static int remote_start_link(struct remote *f, struct proxy *s, const struct signal *signal)
{
    const struct remote_relation key = {.kind = RELATION_LINK, .active = true, .local = signal->from, .proxy = s};
    struct remote_relation *rel = remote_relation_find(f, &key);
    if (rel == NULL)
        return remote_start_relation(f, CONTROL_LINK, &key);
    const int rc = rel->active ? MESH_OK : remote_send_relation(f, CONTROL_LINK, rel, true);
    rel->active = rc == MESH_OK;
    return rc;
}

static int remote_hook_relate(void *context, const mesh_pid *pid, const struct signal *signal, uint64_t *number)
{
    struct remote *f = context;
    struct proxy *s;
    pthread_mutex_lock(&f->lock);
    int rc = remote_proxy_get(f, pid, &s);
    if (rc == MESH_OK) {
        const struct remote_relation monitor = {
            .kind = RELATION_MONITOR_OUT, .local = signal->from, .ref = signal->ref, .proxy = s};
        rc = signal->kind == MESSAGE_LINK ? remote_start_link(f, s, signal)
                                          : remote_start_relation(f, CONTROL_MONITOR, &monitor);
        if (rc == MESH_OK)
            *number = s->number;
        remote_proxy_release(f, s);
    }
    pthread_mutex_unlock(&f->lock);
    return rc;
}

static void remote_send_on_demonitor(struct remote *f, struct proxy *s, const struct signal *signal)
{
    struct remote_relation *rel =
        remote_relation_find(f, &(struct remote_relation){.kind = RELATION_MONITOR_OUT, .ref = signal->ref});
    if (rel == NULL || rel->proxy != s)
        return;
    remote_send_relation(f, CONTROL_DEMONITOR, rel, false);
    remote_relation_remove(f, rel);
}

/* Sends DOWN to a remote process, after the exit of a local process that it monitors. */
static void remote_send_on_down(struct remote *f, struct proxy *s, const struct signal *signal)
{
    struct remote_relation *rel = remote_relation_by_ref(f, signal->ref);
    if (rel == NULL || rel->proxy != s)
        return;
    assert(rel->kind == RELATION_MONITOR_IN);
    remote_send_exit(
        f, remote_peer_name(s->peer),
        &(struct exit_notice){CONTROL_DOWN, rel->local, block_term(s->pid), rel->remote_ref, signal->term, rel->name});
    remote_relation_remove(f, rel);
}

/* Sends UNLINK or EXIT to a remote process, after a local process linked to it has unlinked or exited. */
static void remote_send_on_link_end(struct remote *f, struct proxy *s, const struct signal *signal)
{
    struct remote_relation *rel =
        remote_relation_find(f, &(struct remote_relation){.kind = RELATION_LINK, .local = signal->from, .proxy = s});
    if (rel == NULL || !rel->active)
        return;
    if (signal->kind == MESSAGE_UNLINK) {
        rel->active = false;
        rel->ref = ++f->unlink_id;
        remote_send_relation(f, CONTROL_UNLINK, rel, false);
        return;
    }
    remote_send_exit(f, remote_peer_name(s->peer),
                     &(struct exit_notice){
                         .kind = CONTROL_EXIT, .local = rel->local, .to = block_term(s->pid), .reason = signal->term});
    remote_relation_remove(f, rel);
}

/* Handles the DOWN of a process passed to remote_watch. A reserved number stands in for the monitoring process. */
static void remote_notify_exit(struct remote *f, const struct signal *signal)
{
    pthread_mutex_lock(&f->lock);
    struct remote_relation *rel = remote_relation_by_ref(f, signal->ref);
    bool exited = rel != NULL && rel->kind == RELATION_WATCH && signal->kind == MESSAGE_DOWN;
    uint64_t number = exited ? rel->local : 0;
    if (exited)
        remote_relation_remove(f, rel);
    pthread_mutex_unlock(&f->lock);
    if (exited)
        f->ops.on_exit(f->context, number);
}

static int remote_hook_signal(void *context, uint64_t number, const struct signal *signal)
{
    struct remote *f = context;
    if (number == PIDS_REMOTE) {
        remote_notify_exit(f, signal);
        return MESH_OK;
    }
    pthread_mutex_lock(&f->lock);
    struct proxy *s = remote_proxy_at(f, number);
    if (s != NULL && signal->kind == MESSAGE_DEMONITOR)
        remote_send_on_demonitor(f, s, signal);
    else if (s != NULL && signal->kind == MESSAGE_DOWN)
        remote_send_on_down(f, s, signal);
    else if (s != NULL && (signal->kind == MESSAGE_UNLINK || signal->kind == MESSAGE_EXIT))
        remote_send_on_link_end(f, s, signal);
    pthread_mutex_unlock(&f->lock);
    return MESH_OK;
}

static void remote_hook_settled(void *context, uint64_t number)
{
    struct remote *f = context;
    pthread_mutex_lock(&f->lock);
    struct proxy *s = remote_proxy_at(f, number);
    if (s != NULL)
        remote_proxy_release(f, s);
    pthread_mutex_unlock(&f->lock);
}

void remote_send_init(struct remote *f)
{
    f->runtime->remote = (struct remote_hooks){.context = f,
                                               .admit = remote_hook_admit,
                                               .send = remote_hook_send,
                                               .find = remote_hook_find,
                                               .relate = remote_hook_relate,
                                               .signal = remote_hook_signal,
                                               .settled = remote_hook_settled};
    remote_client_init(f);
}

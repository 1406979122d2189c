/* Outgoing signals to processes on other nodes: the runtime's hooks for remote pids, and the queues of messages that
 * wait for a connection. Runs on the sender's thread.
 *
 * A message to a connected node skips the lock, but only while all queues are empty. Otherwise it could overtake a
 * queued message from the same sender. */
#include <stdlib.h>
#include <string.h>

#include "abroad/abroad_state.h"

#include "runtime/signals.h"

static mesh_term abroad_send_term_or_nil(mesh_term term)
{
    return payload_term(&(struct payload){.data = term.data, .len = term.len});
}

static int abroad_send_put_own(const struct abroad *f, mesh_buf *out, uint64_t number)
{
    mesh_pid pid;
    runtime_pid(f->runtime, number, &pid);
    return mesh_put_pid(out, &pid);
}

static int abroad_send_put_own_ref(const struct abroad *f, mesh_buf *out, uint64_t number)
{
    mesh_ref ref;
    runtime_make_ref(f->runtime, number, &ref);
    return mesh_put_ref(out, &ref);
}

/* ---- queueing until connected ---- */

static mesh_term abroad_send_keep(struct waiting *w, mesh_term term)
{
    if (term.len == 0)
        return (mesh_term){0};
    uint8_t *at = w->bytes + w->len;
    memcpy(at, term.data, term.len);
    w->len += term.len;
    return (mesh_term){at, term.len, NULL};
}

/* force: ignore the limits. Used for follow-ups, whose number is bounded by the signals that they follow. */
static int abroad_send_wait_for(struct abroad *f, struct abroad_peer *peer, const struct control *c, uint64_t sender,
                                bool must)
{
    const mesh_term trace = {.data = (const uint8_t *)c->trace, .len = c->trace != NULL ? sizeof *c->trace : 0};
    size_t len = c->from.len + c->to.len + c->ref.len + c->message.len + trace.len;
    uint32_t waiting = atomic_load_explicit(&f->waiting, memory_order_relaxed);
    if (!must && (waiting >= f->limits.waiting || len > f->limits.waiting_bytes ||
                  f->waiting_bytes > f->limits.waiting_bytes - len))
        return MESH_EBUSY;
    struct waiting *w = malloc(sizeof *w + len);
    if (w == NULL)
        return MESH_ENOMEM;
    *w = (struct waiting){.control = {.kind = c->kind, .id = c->id}, .sender = sender};
    w->control.from = abroad_send_keep(w, c->from);
    w->control.to = abroad_send_keep(w, c->to);
    w->control.ref = abroad_send_keep(w, c->ref);
    w->control.message = abroad_send_keep(w, c->message);
    w->control.trace = (const mesh_trace *)abroad_send_keep(w, trace).data;
    *peer->tail = w;
    peer->tail = &w->next;
    f->waiting_bytes += len;
    atomic_store_explicit(&f->waiting, waiting + 1, memory_order_relaxed);
    return MESH_OK;
}

static bool abroad_send_is_message(enum control_kind kind)
{
    return kind == CONTROL_SEND || kind == CONTROL_EXIT2;
}

/* Ends a connection attempt: sends or drops the queued messages. */
static void abroad_send_end_waiting(struct abroad *f, struct abroad_peer *peer, bool send)
{
    uint32_t waiting = atomic_load_explicit(&f->waiting, memory_order_relaxed);
    for (struct waiting *next, *w = peer->waiting; w != NULL; w = next) {
        next = w->next;
        if (send)
            send = f->ops.send(f->context, abroad_peer_name(peer), &w->control, w->sender) != MESH_ENOPROCESS;
        if (!send && abroad_send_is_message(w->control.kind))
            count_dropped(f);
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

void abroad_send_waiting(struct abroad *f, struct abroad_peer *peer)
{
    abroad_send_end_waiting(f, peer, true);
}

void abroad_drop_waiting(struct abroad *f, struct abroad_peer *peer)
{
    abroad_send_end_waiting(f, peer, false);
}

/* Sends c, or queues it and requests a connection. */
static int abroad_send_or_connect(struct abroad *f, mesh_bytes name, const struct control *c, uint64_t sender)
{
    struct abroad_peer *peer = abroad_peer_find(f, name);
    if (peer != NULL && peer->connecting)
        return abroad_send_wait_for(f, peer, c, sender, false);
    if (f->ops.send(f->context, name, c, sender) != MESH_ENOPROCESS)
        return MESH_OK; /* any other error ends the link, which is reported separately */
    peer = abroad_peer_get(f, name);
    if (peer == NULL)
        return MESH_ENOMEM;
    int rc = abroad_send_wait_for(f, peer, c, sender, false);
    peer->connecting = rc == MESH_OK;
    if (rc == MESH_OK)
        f->ops.connect(f->context, abroad_peer_name(peer));
    else
        abroad_peer_let_go(f, peer);
    return rc;
}

/* Sends a follow-up such as DEMONITOR behind any queued messages, and never connects. If queueing runs out of memory,
 * the peer keeps a stale relation until its process exits. */
static void abroad_send_behind(struct abroad *f, mesh_bytes name, const struct control *c, uint64_t sender)
{
    struct abroad_peer *peer = abroad_peer_find(f, name);
    if (peer != NULL && peer->connecting)
        abroad_send_wait_for(f, peer, c, sender, true);
    else
        f->ops.send(f->context, name, c, sender);
}

void abroad_send_answer(struct abroad *f, mesh_bytes peer, const struct control *message, uint64_t sender)
{
    if (f->ops.send(f->context, peer, message, sender) != MESH_OK)
        count_dropped(f);
}

void abroad_send_ended(struct abroad *f, mesh_bytes peer, const struct ended *e)
{
    mesh_buf from;
    mesh_buf_init(&from);
    abroad_send_put_own(f, &from, e->local);
    const struct control c = {.kind = e->kind,
                              .from = e->name.len > 0 ? e->name : mesh_buf_term(&from),
                              .to = e->to,
                              .ref = e->ref,
                              .message = abroad_send_term_or_nil(e->reason)};
    abroad_send_behind(f, peer, &c, e->local);
    mesh_buf_fini(&from);
}

/* ---- runtime hooks: messages ---- */

static int abroad_send_message(struct abroad *f, mesh_bytes name, const struct control *c, uint64_t sender)
{
    int rc = MESH_ENOPROCESS;
    /* Acquire: pairs with the release in remote_empty_queue, so 0 means that this sender's queued messages are sent. */
    if (atomic_load_explicit(&f->waiting, memory_order_acquire) == 0)
        rc = f->ops.send(f->context, name, c, sender);
    if (rc != MESH_ENOPROCESS)
        return MESH_OK;
    pthread_mutex_lock(&f->lock);
    rc = abroad_send_or_connect(f, name, c, sender);
    pthread_mutex_unlock(&f->lock);
    if (rc != MESH_OK)
        count_dropped(f);
    return rc;
}

int abroad_send_begin(struct abroad *f, mesh_bytes peer, const struct control *c, uint64_t sender)
{
    return abroad_send_message(f, peer, c, sender);
}

void abroad_send_end(struct abroad *f, mesh_bytes peer, const struct control *c, uint64_t sender)
{
    pthread_mutex_lock(&f->lock);
    abroad_send_behind(f, peer, c, sender);
    pthread_mutex_unlock(&f->lock);
}

static int abroad_send_term(void *context, const mesh_pid *pid, const struct signal *signal)
{
    struct abroad *f = context;
    struct control c = {.kind = signal->kind == MESSAGE_INFO ? CONTROL_SEND : CONTROL_EXIT2};
    uint64_t from_number = signal->from;
    mesh_buf to, from;
    mesh_buf_init(&to);
    mesh_buf_init(&from);
    if (from_number == 0 && c.kind == CONTROL_EXIT2)
        from_number = PIDS_NOBODY;
    int rc = mesh_put_pid(&to, pid);
    if (rc == MESH_OK && from_number != 0)
        rc = abroad_send_put_own(f, &from, from_number);
    c.to = mesh_buf_term(&to);
    c.from = mesh_buf_term(&from);
    c.message = abroad_send_term_or_nil(signal->term);
    if (rc == MESH_OK)
        rc = abroad_send_message(f, mesh_str(pid->node), &c, signal->from);
    mesh_buf_fini(&to);
    mesh_buf_fini(&from);
    return rc;
}

/* ---- runtime hooks: monitors and links ---- */

static uint64_t abroad_send_abroad_find(void *context, const mesh_pid *pid)
{
    struct abroad *f = context;
    pthread_mutex_lock(&f->lock);
    struct stand_in *s = stand_in_find(f, pid);
    uint64_t number = s != NULL ? s->number : 0;
    pthread_mutex_unlock(&f->lock);
    return number;
}

/* Sends a control message about a relation. With `begin`, it may request a connection, and may fail. */
static int abroad_send_say(struct abroad *f, enum control_kind kind, const struct tie *tie, bool begin)
{
    mesh_buf from, ref;
    mesh_buf_init(&from);
    mesh_buf_init(&ref);
    int rc = abroad_send_put_own(f, &from, tie->local);
    if (rc == MESH_OK && tie->kind == TIE_WATCHED)
        rc = abroad_send_put_own_ref(f, &ref, tie->ref);
    struct control c = {
        .kind = kind, .from = mesh_buf_term(&from), .to = block_term(tie->stand_in->pid), .ref = mesh_buf_term(&ref)};
    if (kind == CONTROL_UNLINK)
        c.id = tie->ref;
    if (rc == MESH_OK && begin)
        rc = abroad_send_or_connect(f, abroad_peer_name(tie->stand_in->peer), &c, tie->local);
    else if (rc == MESH_OK)
        abroad_send_behind(f, abroad_peer_name(tie->stand_in->peer), &c, tie->local);
    mesh_buf_fini(&from);
    mesh_buf_fini(&ref);
    return rc;
}

static int abroad_send_begin_monitor(struct abroad *f, struct stand_in *s, const struct signal *signal)
{
    const struct tie like = {.kind = TIE_WATCHED, .local = signal->from, .ref = signal->ref, .stand_in = s};
    struct tie *tie;
    int rc = tie_add(f, &like, &tie);
    if (rc != MESH_OK)
        return rc;
    rc = abroad_send_say(f, CONTROL_MONITOR, tie, true);
    if (rc != MESH_OK)
        tie_remove(f, tie);
    return rc;
}

/* An existing inactive link awaits the acknowledgement of an unlink, and is reactivated. An existing active link was
 * made by the peer, and its signal is not handled yet. */
static int abroad_send_begin_link(struct abroad *f, struct stand_in *s, const struct signal *signal)
{
    const struct tie like = {.kind = TIE_LINK, .active = true, .local = signal->from, .stand_in = s};
    struct tie *tie = tie_find(f, &like);
    bool made = tie == NULL;
    if (!made && tie->active)
        return MESH_OK;
    int rc = made ? tie_add(f, &like, &tie) : MESH_OK;
    if (rc != MESH_OK)
        return rc;
    rc = abroad_send_say(f, CONTROL_LINK, tie, true);
    if (rc == MESH_OK)
        tie->active = true;
    else if (made)
        tie_remove(f, tie);
    return rc;
}

static int abroad_send_abroad_tie(void *context, const mesh_pid *pid, const struct signal *signal, uint64_t *number)
{
    struct abroad *f = context;
    struct stand_in *s;
    pthread_mutex_lock(&f->lock);
    int rc = stand_in_get(f, pid, &s);
    if (rc == MESH_OK) {
        rc = signal->kind == MESSAGE_LINK ? abroad_send_begin_link(f, s, signal)
                                          : abroad_send_begin_monitor(f, s, signal);
        if (rc == MESH_OK)
            *number = s->number;
        stand_in_release(f, s);
    }
    pthread_mutex_unlock(&f->lock);
    return rc;
}

static void abroad_send_on_demonitor(struct abroad *f, struct stand_in *s, const struct signal *signal)
{
    struct tie *tie = tie_find(f, &(struct tie){.kind = TIE_WATCHED, .ref = signal->ref});
    if (tie == NULL || tie->stand_in != s)
        return;
    abroad_send_say(f, CONTROL_DEMONITOR, tie, false);
    tie_remove(f, tie);
}

static void abroad_send_on_unlink(struct abroad *f, struct stand_in *s, const struct signal *signal)
{
    struct tie *tie = tie_find(f, &(struct tie){.kind = TIE_LINK, .local = signal->from, .stand_in = s});
    if (tie == NULL || !tie->active)
        return;
    tie->active = false;
    tie->ref = ++f->unlink_id;
    abroad_send_say(f, CONTROL_UNLINK, tie, false);
}

/* A local process that the remote process monitors has exited. */
static void abroad_send_on_down(struct abroad *f, struct stand_in *s, const struct signal *signal)
{
    struct tie *tie = tie_by_ref(f, signal->ref);
    if (tie == NULL || tie->stand_in != s)
        return;
    abroad_send_ended(
        f, abroad_peer_name(s->peer),
        &(struct ended){CONTROL_DOWN, tie->local, block_term(s->pid), tie->remote_ref, signal->term, tie->name});
    tie_remove(f, tie);
}

/* A local process that is linked to the remote process has exited. */
static void abroad_send_on_exit_of(struct abroad *f, struct stand_in *s, const struct signal *signal)
{
    struct tie *tie = tie_find(f, &(struct tie){.kind = TIE_LINK, .local = signal->from, .stand_in = s});
    if (tie == NULL || !tie->active)
        return;
    abroad_send_ended(
        f, abroad_peer_name(s->peer),
        &(struct ended){.kind = CONTROL_EXIT, .local = tie->local, .to = block_term(s->pid), .reason = signal->term});
    tie_remove(f, tie);
}

static void abroad_send_to_stand_in(struct abroad *f, struct stand_in *s, const struct signal *signal)
{
    switch (signal->kind) {
    case MESSAGE_DEMONITOR:
        abroad_send_on_demonitor(f, s, signal);
        break;
    case MESSAGE_UNLINK:
        abroad_send_on_unlink(f, s, signal);
        break;
    case MESSAGE_DOWN:
        abroad_send_on_down(f, s, signal);
        break;
    case MESSAGE_EXIT:
        abroad_send_on_exit_of(f, s, signal);
        break;
    default:
        break;
    }
}

/* Handles the DOWN of a process passed to remote_watch. Those monitors use a reserved number that no proxy has. */
static void abroad_send_tell_gone(struct abroad *f, const struct signal *signal)
{
    pthread_mutex_lock(&f->lock);
    struct tie *tie = tie_by_ref(f, signal->ref);
    bool gone = tie != NULL && tie->kind == TIE_WATCH && signal->kind == MESSAGE_DOWN;
    uint64_t number = gone ? tie->local : 0;
    if (gone)
        tie_remove(f, tie);
    pthread_mutex_unlock(&f->lock);
    if (gone)
        f->ops.gone(f->context, number);
}

static int abroad_send_abroad_signal(void *context, uint64_t number, const struct signal *signal)
{
    struct abroad *f = context;
    if (number == PIDS_ABROAD) {
        abroad_send_tell_gone(f, signal);
        return MESH_OK;
    }
    pthread_mutex_lock(&f->lock);
    struct stand_in *s = stand_in_at(f, number);
    if (s != NULL)
        abroad_send_to_stand_in(f, s, signal);
    pthread_mutex_unlock(&f->lock);
    return MESH_OK;
}

static void abroad_send_abroad_settled(void *context, uint64_t number)
{
    struct abroad *f = context;
    pthread_mutex_lock(&f->lock);
    struct stand_in *s = stand_in_at(f, number);
    if (s != NULL)
        stand_in_release(f, s);
    pthread_mutex_unlock(&f->lock);
}

void abroad_send_init(struct abroad *f)
{
    f->runtime->abroad = (struct abroad_hooks){.context = f,
                                               .send = abroad_send_term,
                                               .find = abroad_send_abroad_find,
                                               .tie = abroad_send_abroad_tie,
                                               .signal = abroad_send_abroad_signal,
                                               .settled = abroad_send_abroad_settled};
    abroad_ask_init(f);
}

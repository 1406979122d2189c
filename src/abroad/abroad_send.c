/* To other nodes: what the runtime has for processes abroad, and what waits for connections. See abroad_state.h.
 *
 * A message to a node that has a link takes no lock. It may do so only while nothing waits anywhere: else it could
 * overtake what its own sender has waiting. Whoever reads 0 in abroad->waiting finds what has waited sent before. */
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

/* ---- waiting ---- */

static mesh_term abroad_send_keep(struct waiting *w, mesh_term term)
{
    if (term.len == 0)
        return (mesh_term){0};
    uint8_t *at = w->bytes + w->len;
    memcpy(at, term.data, term.len);
    w->len += term.len;
    return (mesh_term){at, term.len, NULL};
}

/* must: it follows on something that waits already, so that it is bounded by that. */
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

/* The connection was awaited; what waits is sent, or not. */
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
    /* Release: pairs with the acquire in abroad_send_term. */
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

/* Sends what begins something; asks for a connection if there is none, and lets it wait for that. */
static int abroad_send_or_connect(struct abroad *f, mesh_bytes name, const struct control *c, uint64_t sender)
{
    struct abroad_peer *peer = abroad_peer_find(f, name);
    if (peer != NULL && peer->connecting)
        return abroad_send_wait_for(f, peer, c, sender, false);
    if (f->ops.send(f->context, name, c, sender) != MESH_ENOPROCESS)
        return MESH_OK; /* if anything was wrong, the link ends, and that will be told */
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

/* Sends what follows on something that may wait. Where there is no memory to let it wait, the other side will have a
 * tie that is none here any more, until it ends. */
static void abroad_send_behind(struct abroad *f, mesh_bytes name, const struct control *c, uint64_t sender)
{
    struct abroad_peer *peer = abroad_peer_find(f, name);
    if (peer != NULL && peer->connecting)
        abroad_send_wait_for(f, peer, c, sender, true);
    else
        f->ops.send(f->context, name, c, sender);
}

/* ---- answers ---- */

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

/* ---- struct abroad_hooks: messages ---- */

/* The lock is taken only if something waits, or has to. */
static int abroad_send_message(struct abroad *f, mesh_bytes name, const struct control *c, uint64_t sender)
{
    int rc = MESH_ENOPROCESS;
    /* Acquire: pairs with the release in abroad_send_end_waiting. What this sender has let wait was counted before, by
     * itself. */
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

/* ---- struct abroad_hooks: ties ---- */

static uint64_t abroad_send_abroad_find(void *context, const mesh_pid *pid)
{
    struct abroad *f = context;
    pthread_mutex_lock(&f->lock);
    struct stand_in *s = stand_in_find(f, pid);
    uint64_t number = s != NULL ? s->number : 0;
    pthread_mutex_unlock(&f->lock);
    return number;
}

/* Says what concerns a tie to the other node. begin: it may ask for a connection, and fail. */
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

/* One that is there and not active: an unlink of ours is not acknowledged yet. The link holds all the same. One that
 * is active came from the other side, and has not been handled here. */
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

/* A process of this node has ended that somebody there watches. */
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

/* … that is linked to somebody there. */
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

/* The number that no stand-in has is this node's own: a process that abroad_watch was given has ended. */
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

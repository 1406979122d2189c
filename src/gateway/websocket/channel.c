/* The channels of a socket: joins, pushes and leaves, and the messages that answer or end them. Runs on the thread of
 * the socket's hub, except for the completion of a push.
 *
 * A client joins again after phx_error, and never after phx_close. Any send may close the socket, which detaches all
 * its channels. */
#include <assert.h>
#include <search.h>
#include <string.h>

#include <mesh/trace.h>

#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/container_of.h"
#include "gateway/websocket/state.h"

enum { WS_CHANNEL_LEFT_JOINS_MAX = 16 /* the unanswered joins that a hub leaves at once between two sweeps */ };

struct ws_push {
    struct loop_task task;
    struct ws_channel *channel;
    mesh_outcome outcome; /* its value points into `value` */
    mesh_buf value;
    struct ws_ref ref;
    bool is_burst;
};

/* ---- Windows, which keep one tenant's joins and pushes from crowding out those of others ----
 *
 * A tenant with thousands of calls would fill a room's mailbox or the endpoint, which would then refuse everybody.
 * Its further calls wait in their sockets instead, which costs it no throughput. A call keeps its window after its
 * socket has closed, so reconnecting gains nothing. Each hub has an equal part of a window, and needs no lock. */

/* The sizes of the windows, as multiples of WS_LIMIT_CALLS. The wide windows apply until the first client with a
 * subject connects. With the default limits, they still leave that client room in a mailbox and in the endpoint. */
enum { WS_WINDOW_ROOM = 32, WS_WINDOW_ALL = 512, WS_WINDOW_WIDE_ROOM = 256, WS_WINDOW_WIDE_ALL = 4096 };

static int ws_window_compare(const void *a, const void *b)
{
    return bytes_compare(((const struct ws_window *)a)->name, ((const struct ws_window *)b)->name);
}

static struct ws_window *ws_window_hold(struct ws_hub *hub, struct ws_window *tenant, mesh_bytes name)
{
    struct ws_window *w = must_malloc(sizeof *w + name.len);
    *w = (struct ws_window){.name = {memcpy(w + 1, name.data, name.len), name.len}, .tenant = tenant};
    list_init(&w->waiters);
    struct ws_window **found = tsearch(w, tenant != NULL ? &tenant->rooms : &hub->tenants, ws_window_compare);
    if (found == NULL)
        abort();
    if (*found != w)
        free(w);
    (*found)->refs++;
    return *found;
}

struct ws_window *ws_window_of_tenant(struct ws_hub *hub, mesh_bytes subject)
{
    return ws_window_hold(hub, NULL, subject.len > 0 ? subject : mesh_str(""));
}

/* Returns a reference to the tenant's window for a room. It must be released before the socket. */
static struct ws_window *ws_window_of_room(struct ws_socket *s, const struct ws_topic *topic)
{
    return ws_window_hold(s->hub, s->tenant, topic->text);
}

void ws_window_release(struct ws_hub *hub, struct ws_window *w)
{
    if (--w->refs > 0)
        return;
    assert(w->calls == 0 && w->rooms == NULL && list_is_empty(&w->waiters));
    tdelete(w, w->tenant != NULL ? &w->tenant->rooms : &hub->tenants, ws_window_compare);
    free(w);
}

static bool ws_window_is_full(const struct ws_server *server, const struct ws_window *w)
{
    const size_t unit = server->limits[WS_LIMIT_CALLS];
    if (w->calls < unit || ws_server_subjects(server) == WS_SUBJECTS_NONE)
        return false;
    const size_t calls = w->calls * atomic_load_explicit(&server->hub_count, memory_order_relaxed);
    if (ws_server_subjects(server) == WS_SUBJECTS_POSSIBLE)
        return calls >= unit * (w->tenant != NULL ? WS_WINDOW_WIDE_ROOM : WS_WINDOW_WIDE_ALL);
    return calls >= unit * (w->tenant != NULL ? WS_WINDOW_ROOM : WS_WINDOW_ALL);
}

/* Returns true if the socket may call the room. Otherwise its current message waits for ws_socket_retry. */
static bool ws_window_admit(struct ws_socket *s, struct ws_window *room)
{
    struct ws_window *w = ws_window_is_full(s->server, room)        ? room
                          : ws_window_is_full(s->server, s->tenant) ? s->tenant
                                                                    : NULL;
    if (w != NULL)
        list_append(&w->waiters, &s->waiting);
    return w == NULL;
}

/* Counts a join or push in its windows and its socket. */
static void ws_window_begin_call(struct ws_channel *c)
{
    c->window->calls++;
    c->window->tenant->calls++;
    c->socket->calls++;
}

/* Counts a call as answered. The sockets that wait for its windows continue first, and then the channel's own socket,
 * through ws_socket_end_call. */
static void ws_window_end_call(struct ws_channel *c)
{
    struct ws_window *const windows[] = {c->window->tenant, c->window};
    windows[0]->calls--;
    windows[1]->calls--;
    for (size_t i = 0; i < 2; i++)
        while (!list_is_empty(&windows[i]->waiters) && !ws_window_is_full(c->hub->server, windows[i]))
            ws_socket_retry(container_of(windows[i]->waiters.next, struct ws_socket, waiting), WS_ADMIT);
    ws_socket_end_call(c->socket);
}

/* ---- Channels ---- */

static void ws_channel_release(struct ws_channel *c)
{
    if (--c->refs > 0)
        return;
    ws_window_release(c->hub, c->window);
    ws_socket_release(c->socket);
    free(c);
}

/* Leaving an unanswered join frees its place in the windows, while its call may still be in a mailbox. So only a few
 * such joins are left immediately, and the others once they are answered. */
void ws_channel_detach(struct ws_channel *c)
{
    struct ws_channel **link = &c->socket->channels;
    if (c->join == NULL)
        return;
    while (*link != c)
        link = &(*link)->next;
    *link = c->next;
    c->socket->topics--;
    if (c->is_member)
        ws_room_remove(c);
    if (c->is_pending && ws_server_subjects(c->hub->server) != WS_SUBJECTS_NONE &&
        c->hub->left_joins++ >= WS_CHANNEL_LEFT_JOINS_MAX)
        c->leaving = c->join;
    else
        mesh_endpoint_leave(c->join);
    c->join = NULL;
}

/* Samples a join or a push like a request. If it returns true, the caller clears the thread's trace after sending. */
static bool ws_channel_begin_trace(const struct ws_channel *c)
{
    mesh_trace trace;
    const bool is_traced = mesh_trace_sample(c->socket->server->node, &trace);
    if (is_traced)
        mesh_trace_set(&trace);
    return is_traced;
}

/* ---- Messages to the client ---- */

/* The message that a reply answers. */
struct ws_reply_to {
    struct ws_socket *socket;
    const struct ws_ref *join_ref, *ref;
    mesh_bytes topic;
};

static struct ws_reply_to ws_channel_reply_to(const struct ws_channel *c, const struct ws_ref *ref)
{
    return (struct ws_reply_to){c->socket, &c->join_ref, ref, ws_channel_topic(c)};
}

static void ws_channel_reply(struct ws_reply_to to, bool ok, mesh_term response)
{
    struct ws_hub *hub = to.socket->hub;
    enum ws_opcode opcode;
    const int rc =
        ws_message_write_reply(to.socket->version, to.join_ref, to.ref, to.topic, ok, response, &hub->output, &opcode);
    ws_socket_give(to.socket, ws_hub_take_output(hub, rc, opcode));
}

static void ws_channel_refuse(struct ws_reply_to to, const char *reason, const char *message)
{
    refusal_log_note(&to.socket->server->refusals, "join or push", reason, message, NULL);
    LOCAL_BUF(response);
    /* If this fails, the reply has only its status, which suffices. */
    (void)mesh_build(&response, "%{reason: ~s, message: ~s}", reason, message);
    ws_channel_reply(to, false, mesh_buf_term(&response));
}

static void ws_channel_refuse_at(struct ws_reply_to to, enum ws_limit limit, const char *message)
{
    ws_limit_reached(to.socket->server, limit);
    ws_channel_refuse(to, ws_limit_name(limit), message);
}

static void ws_channel_fail(struct ws_reply_to to, int error)
{
    ws_channel_refuse(to, mesh_error_name(error), mesh_strerror(error));
}

static void ws_channel_answer(struct ws_reply_to to, const mesh_outcome *outcome)
{
    if (outcome->error != MESH_OK)
        ws_channel_fail(to, outcome->error);
    else
        ws_channel_reply(to, !outcome->refused, outcome->value);
}

static void ws_channel_put_event(struct ws_channel *c, const struct ws_ref *ref, mesh_bytes name, mesh_term payload)
{
    enum ws_opcode opcode;
    const int rc = ws_message_write_event(c->socket->version, &c->join_ref, ref, ws_channel_topic(c), name, payload,
                                          &c->hub->output, &opcode);
    ws_socket_give(c->socket, ws_hub_take_output(c->hub, rc, opcode));
}

/* Ends a join with phx_close or phx_error. */
static void ws_channel_end(struct ws_channel *c, const char *event, const char *reason)
{
    ws_channel_detach(c);
    LOCAL_BUF(payload);
    (void)mesh_build(&payload, "%{reason: ~s}", reason); /* if this fails, the event without a payload suffices */
    ws_channel_put_event(c, &c->join_ref, mesh_str(event), mesh_buf_term(&payload));
}

void ws_channel_lose(struct ws_channel *c, const char *reason)
{
    if (c->join == NULL)
        return;
    ws_hub_count(c->hub, WS_LOST);
    ws_channel_end(c, "phx_error", reason);
}

void ws_channel_send(struct ws_channel *c, mesh_bytes name, mesh_term payload)
{
    if (c->join != NULL)
        ws_channel_put_event(c, NULL, name, payload);
}

/* ---- Joins ---- */

static void ws_channel_end_pending(struct ws_channel *c)
{
    c->is_pending = false;
    if (!c->hub->is_closed)
        mesh_endpoint_leave(c->leaving);
    c->leaving = NULL;
}

void ws_channel_joined(struct ws_channel *c, mesh_term reply)
{
    assert(c->is_pending);
    ws_channel_end_pending(c);
    if (c->join != NULL) {
        ws_socket_note_join(c->socket);
        ws_room_add(c);
        ws_channel_reply(ws_channel_reply_to(c, &c->ref), true, reply);
    }
    ws_window_end_call(c);
}

void ws_channel_ended(struct ws_channel *c, mesh_join_end how, const mesh_outcome *outcome)
{
    const bool was_pending = c->is_pending;
    ws_channel_end_pending(c);
    if (c->join != NULL && how == MESH_JOIN_EJECTED) {
        ws_channel_end(c, "phx_close", "ejected");
    } else if (c->join != NULL && was_pending) {
        ws_channel_detach(c);
        ws_channel_answer(ws_channel_reply_to(c, &c->ref), outcome);
    } else {
        ws_channel_lose(c, mesh_error_name(outcome->error));
    }
    if (was_pending)
        ws_window_end_call(c);
    ws_channel_release(c);
}

static int ws_channel_open(struct ws_socket *s, const struct ws_message *m, const struct ws_topic *topic)
{
    const mesh_request request = {
        .capability = topic->capability, .module = topic->module, .id = topic->id, .payload = m->payload};
    struct ws_window *window = ws_window_of_room(s, topic);
    if (!ws_window_admit(s, window)) {
        ws_window_release(s->hub, window);
        return MESH_OK;
    }
    struct ws_channel *c = must_malloc(sizeof *c + m->topic.len);
    *c = (struct ws_channel){.socket = s,
                             .hub = s->hub,
                             .next = s->channels,
                             .refs = 1,
                             .is_pending = true,
                             .window = window,
                             .join_ref = m->join_ref,
                             .ref = m->ref,
                             .topic_len = (uint8_t)m->topic.len};
    memcpy(c->topic, m->topic.data, m->topic.len);
    const bool is_traced = ws_channel_begin_trace(c);
    const int rc = mesh_endpoint_join(s->server->endpoint, &request, &s->identity->who, c, &c->join);
    if (is_traced)
        mesh_trace_set(NULL);
    if (rc != MESH_OK) {
        ws_window_release(s->hub, window);
        free(c);
        return rc;
    }
    s->channels = c;
    s->topics++;
    s->refs++;
    ws_window_begin_call(c);
    return MESH_OK;
}

/* Handles a join, which may replace an `old` one of the same topic. A client cannot tell phx_close for the old join
 * from one for the new join, unless it sees different join_refs. */
static void ws_channel_join(struct ws_reply_to to, const struct ws_message *m, struct ws_channel *old)
{
    struct ws_socket *s = to.socket;
    struct ws_topic topic;
    int rc = MESH_OK;
    if (old != NULL && s->version == WS_VERSION_2 && old->join_ref.len > 0 &&
        !ws_ref_equal(&old->join_ref, &m->join_ref))
        ws_channel_end(old, "phx_close", "replaced");
    else if (old != NULL)
        ws_channel_detach(old);
    if (!ws_topic_parse(m->topic, &topic))
        ws_channel_refuse(to, "unmatched topic", "expected CAPABILITY:MODULE:ID, in at most 255 bytes");
    else if (s->identity->may_join != NULL && !s->identity->may_join(s->identity, &topic))
        ws_channel_refuse(to, "unauthorized", "this client may not join the topic");
    else if (s->topics >= s->server->limits[WS_LIMIT_TOPICS])
        ws_channel_refuse_at(to, WS_LIMIT_TOPICS, "the socket has joined too many topics");
    else if (s->phase == WS_OPEN)
        rc = ws_channel_open(s, m, &topic);
    if (rc != MESH_OK)
        ws_channel_fail(to, rc);
}

/* ---- Pushes ---- */

static void ws_push_finish(struct loop_task *task)
{
    struct ws_push *push = (struct ws_push *)task;
    struct ws_channel *c = push->channel;
    if (push->ref.len > 0)
        ws_channel_answer(ws_channel_reply_to(c, &push->ref), &push->outcome);
    c->pushes--;
    if (push->is_burst && --c->burst_pushes == 0)
        ws_room_note_burst(c, true);
    mesh_buf_fini(&push->value);
    free(push);
    ws_window_end_call(c);
    ws_channel_release(c);
}

/* Runs on a worker, whose stack may be too small to encode the reply. */
static void ws_push_done(void *context, int error, const mesh_result *result)
{
    struct ws_push *push = context;
    struct ws_hub *hub = push->channel->hub;
    const mesh_outcome outcome = mesh_outcome_of(error, result);
    push->outcome = (mesh_outcome){.error = outcome.error, .refused = outcome.refused};
    mesh_buf_init(&push->value);
    if (mesh_buf_append(&push->value, outcome.value.data, outcome.value.len) != MESH_OK)
        push->outcome.error = MESH_ENOREPLY;
    push->outcome.value = mesh_buf_term(&push->value);
    loop_post(hub->loop, &push->task);
    atomic_fetch_sub_explicit(&hub->calls, 1, memory_order_release);
}

/* A push continues a burst if it was sent with the one before, or has waited in the socket behind others. */
static void ws_push_begin(struct ws_push *push, struct ws_channel *c)
{
    const uint64_t now_ms = ws_hub_now_ms(c->hub);
    push->is_burst = (c->pushes > 0 && now_ms <= c->pushed_ms + 1) || c->socket->unread != NULL;
    c->pushed_ms = now_ms;
    c->pushes++;
    c->burst_pushes += push->is_burst;
    if (push->is_burst)
        ws_room_note_burst(c, false);
    c->refs++;
    ws_window_begin_call(c);
}

static void ws_channel_push(struct ws_reply_to to, const struct ws_message *m, struct ws_channel *c)
{
    struct ws_push *push = must_malloc(sizeof *push);
    push->task.run = ws_push_finish;
    push->channel = c;
    push->ref = m->ref;
    atomic_fetch_add_explicit(&c->hub->calls, 1, memory_order_relaxed);
    const bool is_traced = ws_channel_begin_trace(c);
    const int rc = mesh_endpoint_push(c->join, m->event, m->payload, 0, ws_push_done, push);
    if (is_traced)
        mesh_trace_set(NULL);
    if (rc == MESH_OK) {
        ws_push_begin(push, c);
        return;
    }
    atomic_fetch_sub_explicit(&c->hub->calls, 1, memory_order_relaxed);
    free(push);
    if (rc == MESH_EBADNAME)
        ws_channel_refuse(to, mesh_error_name(rc), "expected an event of 1 to 255 bytes, without phx_ or chan_reply_");
    else
        ws_channel_fail(to, rc);
}

/* ---- Messages from the client ---- */

static struct ws_channel *ws_channel_find(const struct ws_socket *s, mesh_bytes topic)
{
    struct ws_channel *c = s->channels;
    while (c != NULL && !bytes_equal(ws_channel_topic(c), topic))
        c = c->next;
    return c;
}

void ws_channel_receive(struct ws_socket *s, const struct ws_message *m, enum ws_verdict verdict)
{
    const struct ws_reply_to to = {s, &m->join_ref, &m->ref, m->topic};
    const mesh_term none = {NULL, 0, NULL};
    struct ws_channel *c = ws_channel_find(s, m->topic);
    const bool is_outdated = c != NULL && m->join_ref.len > 0 && !ws_ref_equal(&m->join_ref, &c->join_ref);
    if (bytes_equal_text(m->topic, "phoenix") && bytes_equal_text(m->event, "heartbeat")) {
        ws_channel_reply(to, true, none);
    } else if (bytes_equal_text(m->event, "phx_leave")) {
        ws_channel_reply(to, true, none);
        if (c != NULL && !is_outdated)
            ws_channel_end(c, "phx_close", "left");
    } else if (verdict == WS_REFUSE_WAIT) {
        ws_channel_refuse_at(to, WS_LIMIT_CALLS, "too many joins and pushes of this subject are unanswered");
    } else if (verdict == WS_REFUSE_RATE) {
        ws_channel_refuse_at(to, WS_LIMIT_RATE, "the socket sends too many messages");
    } else if (bytes_equal_text(m->event, "phx_join")) {
        ws_channel_join(to, m, c);
    } else if (c == NULL || (c->is_pending && !is_outdated)) {
        ws_channel_refuse(to, "unmatched topic", "the socket has not joined this topic");
    } else if (!is_outdated && ws_window_admit(s, c->window)) {
        ws_channel_push(to, m, c);
    }
}

/* Outgoing gen_server calls and casts to other nodes (mesh_gen_call). Numbers are control message types:
 *
 *      out     19 monitor Server, then 22 or 6    {'$gen_call', {Pid, Tag}, Request}
 *      in      2 or 22 to Pid                     {Tag, Reply}; this node then sends 20, demonitor
 *      or in   28 DOWN                            the reason for the failure
 *
 * A call enters the handle table before it is sent. The reply, the DOWN, the end of the link and the caller's timeout
 * race to remove it, on any thread, and the winner completes it.
 *
 * A hidden node *forwards* its requests by id in the same way, to the server `mesh` of a member (named_request.h). The
 * caller's timeout does not remove such a call; the member has the same timeout, and reports it. */
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/call/call.h"
#include "actor/runtime/call/result.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/term/frame/frame.h"
#include "base/term/local_buf.h"
#include "base/term/nil.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"
#include "net/remote/named_request.h"
#include "net/remote/ref_tag.h"
#include "net/remote/remote_state.h"

struct outgoing_call {
    struct outgoing_call *next; /* links the calls that remote_client_take returns */
    struct message *message;    /* the call's message; this struct holds the reference that a local callee would */
    uint64_t from; /* the number of the calling process; 0 if there is none, which is sent as PIDS_CLIENT */
    uint64_t number;
    bool is_forwarded; /* the reply is that of the server `mesh`, and contains the outcome of a call by id */
    size_t peer_len, to_len;
    uint8_t bytes[]; /* the name of the server's node, followed by the server's encoded pid or name */
};

static mesh_bytes remote_call_peer(const struct outgoing_call *a)
{
    return (mesh_bytes){a->bytes, a->peer_len};
}

static mesh_term remote_call_target(const struct outgoing_call *a)
{
    return (mesh_term){a->bytes + a->peer_len, a->to_len, MESH_TERM_SOUND};
}

/* Registers a call. From here on another thread may remove and free it at any moment. */
static int remote_client_add(struct remote *f, struct outgoing_call *a, uint64_t *number)
{
    int rc = MESH_OK;
    spin_lock(&f->outgoing.lock);
    if (f->outgoing.closed)
        rc = MESH_ESTOPPING;
    else if (f->outgoing.numbers.used >= f->limits.calls)
        rc = limit_refuse(f->runtime->limits, LIMIT_PEER_CALLS, MESH_EBUSY);
    if (rc == MESH_OK) {
        *number = a->number = handle_table_add(&f->outgoing.numbers, a);
        rc = a->number != 0 ? MESH_OK : MESH_ENOMEM;
    }
    spin_unlock(&f->outgoing.lock);
    return rc;
}

/* Removes a call and returns it, or NULL if it has ended. Unless `peer` is empty, the call must be to that peer. */
static struct outgoing_call *remote_client_remove(struct remote *f, uint64_t number, mesh_bytes peer)
{
    spin_lock(&f->outgoing.lock);
    struct outgoing_call *a = handle_table_at(&f->outgoing.numbers, number);
    if (a != NULL && peer.len > 0 && !bytes_equal(peer, remote_call_peer(a)))
        a = NULL;
    if (a != NULL)
        handle_table_remove(&f->outgoing.numbers, number);
    spin_unlock(&f->outgoing.lock);
    return a;
}

/* ---- completing a call ---- */

static void remote_client_complete(struct remote *f, struct worker *w, struct outgoing_call *a, int error,
                                   mesh_term value)
{
    mesh_reader r = mesh_reader_of(remote_call_target(a));
    mesh_pid pid;
    if (error == MESH_OK && a->is_forwarded)
        error = named_request_read_reply(value, &pid, &value);
    const bool has_pid = error == MESH_OK && (a->is_forwarded || mesh_read_pid(&r, &pid) == MESH_OK);
    ticket_end(f->runtime, w, a->message, error, value, has_pid ? pid.number : 0,
               has_pid ? result_encode_node(mesh_str(pid.node), pid.creation) : NULL);
    free(a);
}

/* Encodes the caller's pid and the call's tagged reference. */
static int remote_encode_caller(struct remote *f, const struct outgoing_call *a, mesh_buf *from, mesh_buf *tag)
{
    int rc = remote_put_local_pid(f, from, a->from != 0 ? a->from : PIDS_CLIENT);
    return rc == MESH_OK ? ref_tag_put(tag, f->runtime, REF_TAG_CALL, ref_tag_from_handle(a->number)) : rc;
}

static void remote_client_demonitor(struct remote *f, const struct outgoing_call *a)
{
    LOCAL_BUF(from);
    LOCAL_BUF(tag);
    const bool put = remote_encode_caller(f, a, &from, &tag) == MESH_OK;
    const struct control c = {.kind = CONTROL_DEMONITOR,
                              .from = mesh_buf_term(&from),
                              .to = remote_call_target(a),
                              .ref = mesh_buf_term(&tag)};
    if (put) /* if encoding failed for lack of memory, the monitor stays, and its DOWN is later ignored */
        remote_send_follow_up(f, remote_call_peer(a), &c, a->from);
}

bool remote_client_on_reply(struct remote *f, struct worker *w, mesh_bytes peer, const struct control *c)
{
    mesh_reader r = mesh_reader_of(c->message);
    mesh_term value;
    uint32_t arity;
    uint64_t tag;
    if (mesh_read_tuple(&r, &arity) != MESH_OK || arity != 2 || ref_tag_read(&r, f->runtime, &tag) != REF_TAG_CALL ||
        mesh_read_term(&r, &value) != MESH_OK)
        return false;
    struct outgoing_call *a = remote_client_remove(f, ref_tag_to_handle(tag), peer);
    if (a == NULL)
        return true; /* the call has already ended, so the reply is dropped */
    remote_client_demonitor(f, a);
    remote_client_complete(f, w, a, MESH_OK, value);
    return true;
}

bool remote_client_on_down(struct remote *f, struct worker *w, mesh_bytes peer, const struct control *c)
{
    mesh_reader r = mesh_reader_of(c->ref);
    uint64_t tag;
    if (ref_tag_read(&r, f->runtime, &tag) != REF_TAG_CALL)
        return false;
    struct outgoing_call *a = remote_client_remove(f, ref_tag_to_handle(tag), peer);
    if (a == NULL)
        return true;
    mesh_term ring;
    if (mesh_match(c->message, "{:mesh_cycle, ~t}", &ring) == MESH_OK) {
        remote_client_demonitor(f, a); /* the server still runs: its node sent this DOWN to break a deadlock */
        remote_client_complete(f, w, a, MESH_ECYCLE, ring);
    } else if (mesh_match(c->message, ":noproc") == MESH_OK)
        remote_client_complete(f, w, a, MESH_ENOPROCESS, (mesh_term){0});
    else if (mesh_match(c->message, ":system_limit") == MESH_OK)
        remote_client_complete(f, w, a, MESH_EBUSY, (mesh_term){0});
    else if (mesh_match(c->message, ":noreply") == MESH_OK)
        remote_client_complete(f, w, a, MESH_ENOREPLY, (mesh_term){0});
    else if (mesh_match(c->message, ":noconnection") == MESH_OK)
        remote_client_complete(f, w, a, MESH_ELOST, (mesh_term){0});
    else
        remote_client_complete(f, w, a, MESH_ECRASHED, c->message);
    return true;
}

struct outgoing_call *remote_client_take(struct remote *f, mesh_bytes peer)
{
    struct outgoing_call *taken = NULL, **tail = &taken;
    spin_lock(&f->outgoing.lock);
    for (uint32_t i = 0; i < f->outgoing.numbers.capacity; i++) {
        struct outgoing_call *a = f->outgoing.numbers.slots[i].item;
        if (a == NULL || (peer.len > 0 && !bytes_equal(peer, remote_call_peer(a))))
            continue;
        handle_table_remove(&f->outgoing.numbers, a->number);
        *tail = a;
        tail = &a->next;
    }
    *tail = NULL;
    spin_unlock(&f->outgoing.lock);
    return taken;
}

void remote_client_fail(struct remote *f, struct worker *w, struct outgoing_call *taken, int error)
{
    while (taken != NULL) {
        struct outgoing_call *a = taken;
        taken = a->next;
        remote_client_complete(f, w, a, error, (mesh_term){0});
    }
}

/* ---- starting a call ---- */

static struct outgoing_call *remote_create_outgoing(const struct outgoing_call *values, mesh_bytes peer, mesh_term name)
{
    struct outgoing_call *a = malloc(sizeof *a + peer.len + name.len);
    if (a == NULL)
        return NULL;
    *a = *values;
    a->peer_len = peer.len;
    a->to_len = name.len;
    memcpy(a->bytes, peer.data, peer.len);
    memcpy(a->bytes + peer.len, name.data, name.len);
    return a;
}

/* Sends the monitor, then the call. The call may complete meanwhile, so this does not read a->message. */
static int remote_client_send_call(struct remote *f, const struct outgoing_call *a, const struct call_server *server)
{
    LOCAL_BUF(from);
    LOCAL_BUF(tag);
    LOCAL_BUF(message);
    const mesh_term to = remote_call_target(a);
    int rc = remote_encode_caller(f, a, &from, &tag);
    if (rc == MESH_OK)
        rc = mesh_build(&message, "{:\"$gen_call\", {~t, ~t}, ~t}", mesh_buf_term(&from), mesh_buf_term(&tag),
                        server->message);
    struct control c = {.kind = CONTROL_MONITOR, .from = mesh_buf_term(&from), .to = to, .ref = mesh_buf_term(&tag)};
    if (rc == MESH_OK)
        rc = remote_send_or_connect(f, remote_call_peer(a), &c, a->from);
    c.kind = service_type(to) == MESH_TYPE_ATOM ? CONTROL_SEND_NAME : CONTROL_SEND;
    c.ref = (mesh_term){0};
    c.message = mesh_buf_term(&message);
    c.trace = server->trace;
    if (rc == MESH_OK) {
        rc = remote_send_or_connect(f, remote_call_peer(a), &c, a->from);
        if (rc != MESH_OK)
            remote_client_demonitor(f, a);
    }
    return rc;
}

static int remote_client_send_cast(struct remote *f, const struct call_server *to, uint64_t from, mesh_term name)
{
    LOCAL_BUF(self);
    LOCAL_BUF(message);
    int rc = remote_put_local_pid(f, &self, from != 0 ? from : PIDS_CLIENT);
    const mesh_term payload = term_or_nil(to->message);
    rc = rc == MESH_OK ? mesh_build(&message, "{:\"$gen_cast\", ~t}", payload) : rc;
    const struct control c = {.kind = to->pid == NULL ? CONTROL_SEND_NAME : CONTROL_SEND,
                              .from = mesh_buf_term(&self),
                              .to = name,
                              .trace = to->trace,
                              .message = mesh_buf_term(&message)};
    return rc ? rc : remote_send_or_connect(f, call_server_node(to), &c, from);
}

/* Registers a call and sends it. It is sent from the private copy `sent`, because another thread may free the
 * registered call at any moment. */
static int remote_start_call(struct remote *f, const struct call_server *to, const struct outgoing_call *values,
                             mesh_term name, uint64_t *number)
{
    const mesh_bytes peer = call_server_node(to);
    if (signal_admit(f->runtime, peer, to->message.len, SEND_CALL) != MESH_OK)
        return MESH_EBUSY;
    struct outgoing_call *a = remote_create_outgoing(values, peer, name),
                         *sent = remote_create_outgoing(values, peer, name);
    int rc = a != NULL && sent != NULL ? remote_client_add(f, a, &sent->number) : MESH_ENOMEM;
    if (rc == MESH_OK) {
        rc = remote_client_send_call(f, sent, to);
        if (rc == MESH_OK)
            *number = sent->number;
        else if (remote_client_remove(f, sent->number, (mesh_bytes){NULL, 0}) == NULL)
            rc = MESH_OK; /* another thread has already completed the call */
    }
    if (rc != MESH_OK)
        free(a);
    free(sent);
    return rc;
}

static int remote_hook_call(void *context, struct worker *w, const struct call_server *to, uint64_t from,
                            struct message *m, uint64_t *number)
{
    struct remote *f = context;
    if (m == NULL && remote_send_typed(f, to, true, from))
        return MESH_OK;
    LOCAL_BUF(name);
    LOCAL_BUF(term);
    (void)w;
    int rc = to->pid != NULL ? mesh_put_pid(&name, to->pid) : mesh_put_atom(&name, to->name);
    struct call_server server = *to; /* m stays valid meanwhile, because the caller has not begun to wait */
    if (m != NULL)
        server.message = payload_value(&m->body);
    rc = rc ? rc : frame_to_term(&server.message, &term);
    if (rc != MESH_OK || m == NULL)
        return rc ? rc : remote_client_send_cast(f, &server, from, mesh_buf_term(&name));
    server.trace = tracing_of_message(m);
    return remote_start_call(f, &server, &(struct outgoing_call){.message = m, .from = from}, mesh_buf_term(&name),
                             number);
}

/* Encodes a call or a cast by id as a request to the server `mesh`. */
static int remote_put_forwarded(mesh_buf *out, const struct route *r)
{
    const struct message *m = r->message;
    const uint64_t now_ns = clock_now_ns(), left_ms = (max_u64(m->deadline_ns, now_ns) - now_ns) / NS_PER_MS + 1;
    struct named_request request = {
        .op = m->kind == MESSAGE_CALL ? NAMED_CALL : NAMED_CAST,
        .request = {.module = r->class->module->ops.name,
                    .capability = r->class->capability->name,
                    .id = r->id,
                    .payload = message_term(m),
                    .init_arg = m->init_arg.data != NULL ? payload_term(&m->init_arg) : term_nil(),
                    .timeout_ms = m->deadline_ns != 0 ? (uint32_t)min_u64(left_ms, MESH_NEVER) : MESH_NEVER},
        .trace = tracing_of_message(m)};
    const int rc = m->once == MESSAGE_ONCE_KEY
                       ? mesh_match(message_term(m), "{~b, ~t}", &request.key, &request.request.payload)
                       : MESH_OK;
    return rc ? rc : named_request_put(out, &request);
}

int remote_forward(struct remote *f, struct worker *w, mesh_bytes peer, const struct route *r)
{
    struct message *m = r->message;
    const mesh_term name = mesh_constant(":mesh");
    uint64_t number;
    if (m->client)
        return MESH_ENOCLIENTS;
    if ((m->kind != MESSAGE_CALL && m->kind != MESSAGE_CAST) || m->once == MESSAGE_ONCE_POST)
        return MESH_EMOVED;
    LOCAL_BUF(request);
    int rc = message_make_term(m) ? remote_put_forwarded(&request, r) : MESH_ENOMEM;
    if (rc != MESH_OK)
        return rc;
    const struct call_server to = {.node = peer, .message = mesh_buf_term(&request)};
    if (m->kind == MESSAGE_CALL)
        return remote_start_call(f, &to, &(struct outgoing_call){.message = m, .is_forwarded = true}, name, &number);
    rc = signal_admit(f->runtime, peer, request.len, SEND_ONE_WAY);
    rc = rc ? rc : remote_client_send_cast(f, &to, 0, name);
    if (rc == MESH_OK)
        message_finish(f->runtime, w, m);
    return rc;
}

static void remote_hook_abandon(void *context, struct worker *w, uint64_t number)
{
    struct remote *f = context;
    struct outgoing_call *a = remote_client_remove(f, number, (mesh_bytes){NULL, 0});
    if (a == NULL)
        return;
    remote_client_demonitor(f, a);
    remote_client_complete(f, w, a, MESH_ETIMEOUT, (mesh_term){0});
}

/* Encodes the {Pid, Tag} that identifies a call on the server's node. */
static int remote_hook_put_call_id(void *context, uint64_t number, mesh_buf *out)
{
    struct remote *f = context;
    struct outgoing_call call_id = {.number = number};
    spin_lock(&f->outgoing.lock);
    const struct outgoing_call *a = handle_table_at(&f->outgoing.numbers, number);
    call_id.from = a != NULL ? a->from : 0;
    spin_unlock(&f->outgoing.lock);
    if (a == NULL)
        return MESH_ENOPROCESS;
    LOCAL_BUF(from);
    LOCAL_BUF(tag);
    int rc = remote_encode_caller(f, &call_id, &from, &tag);
    return rc == MESH_OK ? mesh_build(out, "{~t, ~t}", mesh_buf_term(&from), mesh_buf_term(&tag)) : rc;
}

void remote_client_init(struct remote *f)
{
    f->runtime->remote.put_call_id = remote_hook_put_call_id;
    f->runtime->remote.find_call_monitor = remote_find_call_monitor;
    f->runtime->remote.call = remote_hook_call;
    f->runtime->remote.abandon = remote_hook_abandon;
}

void remote_close(struct remote *f)
{
    if (f == NULL)
        return;
    spin_lock(&f->outgoing.lock);
    f->outgoing.closed = true;
    spin_unlock(&f->outgoing.lock);
    remote_client_fail(f, NULL, remote_client_take(f, (mesh_bytes){NULL, 0}), MESH_ESTOPPING);
}

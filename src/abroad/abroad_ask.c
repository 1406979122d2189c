/* Outgoing gen_server calls and casts to other nodes (mesh_gen_call). Numbers are control message types:
 *
 *      out     19 monitor Server, then 22 or 6    {'$gen_call', {Pid, Tag}, Request}
 *      in      2 or 22 to Pid                     {Tag, Reply}; this node then sends 20, demonitor
 *      or in   28 DOWN                            the reason for the failure
 *
 * A call enters the handle table before it is sent. The reply, the DOWN, the end of the link and the caller's timeout
 * race to remove it, on any thread, and the winner completes it. */
#include <stdlib.h>
#include <string.h>

#include "abroad/abroad_state.h"
#include "abroad/marks.h"
#include "runtime/call.h"
#include "runtime/result.h"
#include "runtime/ticket.h"
#include "runtime/tracing.h"
#include "runtime/worker.h"

struct abroad_question {
    struct abroad_question *next; /* list returned by remote_client_take */
    struct message *message;      /* the callee's reference to the call */
    uint64_t from;                /* calling process; if 0, the server sees PIDS_ASKING */
    uint64_t number;
    size_t peer_len, to_len;
    uint8_t bytes[]; /* node name, then the server's pid or atom */
};

enum { ABROAD_ASK_INDEX_BITS = 24 }; /* low bits of a tag's number; the serial is above them */

/* A handle reserves 32 bits for its index but uses few. Compress it to fit a tagged reference. */
static uint64_t abroad_ask_mark_of(uint64_t number)
{
    return (number >> 32) << ABROAD_ASK_INDEX_BITS | (number & ((1U << ABROAD_ASK_INDEX_BITS) - 1));
}

static uint64_t abroad_ask_number_of(uint64_t mark)
{
    return (mark >> ABROAD_ASK_INDEX_BITS) << 32 | (mark & ((1U << ABROAD_ASK_INDEX_BITS) - 1));
}

static mesh_bytes abroad_ask_peer_of(const struct abroad_question *a)
{
    return (mesh_bytes){a->bytes, a->peer_len};
}

static mesh_term abroad_ask_server_of(const struct abroad_question *a)
{
    return (mesh_term){a->bytes + a->peer_len, a->to_len, MESH_TERM_SOUND};
}

/* Registers a call. From here on another thread may remove and free it at any moment. */
static int abroad_ask_add(struct abroad *f, struct abroad_question *a, uint64_t *number)
{
    int rc = MESH_OK;
    spin_lock(&f->asks.lock);
    if (f->asks.closed)
        rc = MESH_ESTOPPING;
    else if (f->asks.count >= f->limits.calls)
        rc = MESH_EBUSY;
    if (rc == MESH_OK) {
        *number = a->number = abroad_numbered_add(&f->asks.numbers, a);
        rc = a->number != 0 ? MESH_OK : MESH_ENOMEM;
    }
    f->asks.count += rc == MESH_OK;
    spin_unlock(&f->asks.lock);
    return rc;
}

/* Removes a call and returns it, or NULL if it has ended. Unless `peer` is empty, the call must be to that peer. */
static struct abroad_question *abroad_ask_take_out(struct abroad *f, uint64_t number, mesh_bytes peer)
{
    spin_lock(&f->asks.lock);
    struct abroad_question *a = abroad_numbered_at(&f->asks.numbers, number);
    if (a != NULL && peer.len > 0 && !service_same(peer, abroad_ask_peer_of(a)))
        a = NULL;
    if (a != NULL) {
        abroad_numbered_remove(&f->asks.numbers, number);
        f->asks.count--;
    }
    spin_unlock(&f->asks.lock);
    return a;
}

/* ---- completing a call ---- */

/* Returns the server's node and sets *number, for the result's pid. NULL if the server was called by name. */
static struct block *abroad_ask_place_of(const struct abroad_question *a, uint64_t *number)
{
    mesh_reader r = mesh_reader_of(abroad_ask_server_of(a));
    mesh_pid pid;
    if (mesh_read_pid(&r, &pid) != MESH_OK)
        return NULL;
    *number = pid.number;
    return result_place(mesh_str(pid.node), pid.creation);
}

static void abroad_ask_end(struct abroad *f, struct worker *w, struct abroad_question *a, int error, mesh_term value)
{
    uint64_t number = 0;
    struct block *place = error == MESH_OK ? abroad_ask_place_of(a, &number) : NULL;
    ticket_end(f->runtime, w, a->message, error, value, number, place);
    free(a);
}

/* Encodes the caller's pid and the call's tagged reference. */
static int abroad_ask_put_names(struct abroad *f, const struct abroad_question *a, mesh_buf *from, mesh_buf *mark)
{
    mesh_pid pid;
    runtime_pid(f->runtime, a->from != 0 ? a->from : PIDS_ASKING, &pid);
    int rc = mesh_put_pid(from, &pid);
    return rc == MESH_OK ? mark_put(mark, f->runtime, MARK_ASK, abroad_ask_mark_of(a->number)) : rc;
}

static void abroad_ask_demonitor(struct abroad *f, const struct abroad_question *a)
{
    mesh_buf from, mark;
    mesh_buf_init(&from);
    mesh_buf_init(&mark);
    const bool put = abroad_ask_put_names(f, a, &from, &mark) == MESH_OK;
    const struct control c = {.kind = CONTROL_DEMONITOR,
                              .from = mesh_buf_term(&from),
                              .to = abroad_ask_server_of(a),
                              .ref = mesh_buf_term(&mark)};
    if (put) /* otherwise the DOWN is ignored when it arrives */
        abroad_send_end(f, abroad_ask_peer_of(a), &c, a->from);
    mesh_buf_fini(&from);
    mesh_buf_fini(&mark);
}

bool abroad_ask_answered(struct abroad *f, struct worker *w, mesh_bytes peer, const struct control *c)
{
    mesh_reader r = mesh_reader_of(c->message);
    mesh_term value;
    uint32_t arity;
    uint64_t mark;
    if (mesh_read_tuple(&r, &arity) != MESH_OK || arity != 2 || mark_read(&r, f->runtime, &mark) != MARK_ASK ||
        mesh_read_term(&r, &value) != MESH_OK)
        return false;
    struct abroad_question *a = abroad_ask_take_out(f, abroad_ask_number_of(mark), peer);
    if (a == NULL) {
        count_dropped(f); /* late reply */
        return true;
    }
    abroad_ask_demonitor(f, a);
    abroad_ask_end(f, w, a, MESH_OK, value);
    return true;
}

bool abroad_ask_down(struct abroad *f, struct worker *w, mesh_bytes peer, const struct control *c)
{
    mesh_reader r = mesh_reader_of(c->ref);
    uint64_t mark;
    if (mark_read(&r, f->runtime, &mark) != MARK_ASK)
        return false;
    struct abroad_question *a = abroad_ask_take_out(f, abroad_ask_number_of(mark), peer);
    if (a == NULL)
        return true;
    mesh_term ring;
    if (mesh_match(c->message, "{:mesh_cycle, ~t}", &ring) == MESH_OK) {
        abroad_ask_demonitor(f, a); /* the server is alive: its node cancelled the call */
        abroad_ask_end(f, w, a, MESH_ECYCLE, ring);
    } else if (mesh_match(c->message, ":noproc") == MESH_OK)
        abroad_ask_end(f, w, a, MESH_ENOPROCESS, (mesh_term){0});
    else if (mesh_match(c->message, ":system_limit") == MESH_OK)
        abroad_ask_end(f, w, a, MESH_EBUSY, (mesh_term){0});
    else if (mesh_match(c->message, ":noconnection") == MESH_OK)
        abroad_ask_end(f, w, a, MESH_ELOST, (mesh_term){0});
    else
        abroad_ask_end(f, w, a, MESH_ECRASHED, c->message);
    return true;
}

struct abroad_question *abroad_ask_take(struct abroad *f, mesh_bytes peer)
{
    struct abroad_question *taken = NULL, **tail = &taken;
    spin_lock(&f->asks.lock);
    for (uint32_t i = 0; i < f->asks.numbers.count; i++) {
        struct abroad_question *a = f->asks.numbers.slots[i].thing;
        if (a == NULL || (peer.len > 0 && !service_same(peer, abroad_ask_peer_of(a))))
            continue;
        abroad_numbered_remove(&f->asks.numbers, a->number);
        f->asks.count--;
        *tail = a;
        tail = &a->next;
    }
    *tail = NULL;
    spin_unlock(&f->asks.lock);
    return taken;
}

void abroad_ask_fail(struct abroad *f, struct worker *w, struct abroad_question *taken, int error)
{
    while (taken != NULL) {
        struct abroad_question *a = taken;
        taken = a->next;
        abroad_ask_end(f, w, a, error, (mesh_term){0});
    }
}

/* ---- starting a call ---- */

static mesh_bytes abroad_ask_node_of(const struct call_server *to)
{
    return to->pid != NULL ? mesh_str(to->pid->node) : to->node;
}

static struct abroad_question *abroad_ask_make(uint64_t from, struct message *m, mesh_bytes peer, mesh_term name)
{
    struct abroad_question *a = malloc(sizeof *a + peer.len + name.len);
    if (a == NULL)
        return NULL;
    *a = (struct abroad_question){.message = m, .from = from, .peer_len = peer.len, .to_len = name.len};
    memcpy(a->bytes, peer.data, peer.len);
    memcpy(a->bytes + peer.len, name.data, name.len);
    return a;
}

static int abroad_ask_build_call(const struct abroad_question *a, mesh_term from, mesh_term mark, mesh_buf *out)
{
    return mesh_build(out, "{:\"$gen_call\", {~t, ~t}, ~t}", from, mark, payload_term(&a->message->body));
}

/* Sends the monitor, then the call. The call may complete meanwhile, but a->message stays valid because the caller has
 * not begun to wait. */
static int abroad_ask_send_call(struct abroad *f, const struct abroad_question *a)
{
    mesh_buf from, mark, message;
    mesh_buf_init(&from);
    mesh_buf_init(&mark);
    mesh_buf_init(&message);
    const mesh_term to = abroad_ask_server_of(a);
    int rc = abroad_ask_put_names(f, a, &from, &mark);
    rc = rc == MESH_OK ? abroad_ask_build_call(a, mesh_buf_term(&from), mesh_buf_term(&mark), &message) : rc;
    struct control c = {.kind = CONTROL_MONITOR, .from = mesh_buf_term(&from), .to = to, .ref = mesh_buf_term(&mark)};
    if (rc == MESH_OK)
        rc = abroad_send_begin(f, abroad_ask_peer_of(a), &c, a->from);
    c.kind = service_type(to) == MESH_TYPE_ATOM ? CONTROL_SEND_NAME : CONTROL_SEND;
    c.ref = (mesh_term){0};
    c.message = mesh_buf_term(&message);
    c.trace = tracing_of_message(a->message);
    if (rc == MESH_OK) {
        rc = abroad_send_begin(f, abroad_ask_peer_of(a), &c, a->from);
        if (rc != MESH_OK)
            abroad_ask_demonitor(f, a);
    }
    mesh_buf_fini(&from);
    mesh_buf_fini(&mark);
    mesh_buf_fini(&message);
    return rc;
}

static int abroad_ask_send_cast(struct abroad *f, const struct call_server *to, uint64_t from, mesh_term name)
{
    mesh_pid pid;
    mesh_buf self, message;
    mesh_buf_init(&self);
    mesh_buf_init(&message);
    runtime_pid(f->runtime, from != 0 ? from : PIDS_ASKING, &pid);
    int rc = mesh_put_pid(&self, &pid);
    const mesh_term payload = payload_term(&(struct payload){.data = to->message.data, .len = to->message.len});
    rc = rc == MESH_OK ? mesh_build(&message, "{:\"$gen_cast\", ~t}", payload) : rc;
    const struct control c = {.kind = to->pid == NULL ? CONTROL_SEND_NAME : CONTROL_SEND,
                              .from = mesh_buf_term(&self),
                              .to = name,
                              .trace = to->trace,
                              .message = mesh_buf_term(&message)};
    if (rc == MESH_OK)
        rc = abroad_send_begin(f, abroad_ask_node_of(to), &c, from);
    mesh_buf_fini(&self);
    mesh_buf_fini(&message);
    return rc;
}

/* Registers `a` and sends the call from `sent`, a private copy, because another thread may free `a`. */
static int abroad_ask_for(struct abroad *f, struct abroad_question *a, struct abroad_question *sent, uint64_t *number)
{
    int rc = abroad_ask_add(f, a, &sent->number);
    if (rc != MESH_OK) {
        free(a);
        return rc;
    }
    rc = abroad_ask_send_call(f, sent);
    if (rc == MESH_OK) {
        *number = sent->number;
        return MESH_OK;
    }
    a = abroad_ask_take_out(f, sent->number, (mesh_bytes){NULL, 0});
    if (a == NULL) /* already completed */
        return MESH_OK;
    free(a);
    return rc;
}

static int abroad_ask_begin(struct abroad *f, const struct call_server *to, uint64_t from, struct message *m,
                            mesh_term name, uint64_t *number)
{
    const mesh_bytes peer = abroad_ask_node_of(to);
    struct abroad_question *a = abroad_ask_make(from, m, peer, name), *sent = abroad_ask_make(from, m, peer, name);
    int rc = MESH_ENOMEM;
    if (a != NULL && sent != NULL)
        rc = abroad_ask_for(f, a, sent, number);
    else
        free(a);
    free(sent);
    return rc;
}

static int abroad_ask_server(void *context, struct worker *w, const struct call_server *to, uint64_t from,
                             struct message *m, uint64_t *number)
{
    struct abroad *f = context;
    mesh_buf name;
    mesh_buf_init(&name);
    (void)w;
    int rc = to->pid != NULL ? mesh_put_pid(&name, to->pid) : mesh_put_atom(&name, to->name);
    if (rc == MESH_OK && m == NULL)
        rc = abroad_ask_send_cast(f, to, from, mesh_buf_term(&name));
    else if (rc == MESH_OK)
        rc = abroad_ask_begin(f, to, from, m, mesh_buf_term(&name), number);
    mesh_buf_fini(&name);
    return rc;
}

static void abroad_ask_abroad_leave(void *context, struct worker *w, uint64_t number)
{
    struct abroad *f = context;
    struct abroad_question *a = abroad_ask_take_out(f, number, (mesh_bytes){NULL, 0});
    if (a == NULL)
        return;
    abroad_ask_demonitor(f, a);
    abroad_ask_end(f, w, a, MESH_ETIMEOUT, (mesh_term){0});
}

/* Encodes the {Pid, Tag} that identifies a call on the server's node. */
static int abroad_ask_put_asked(void *context, uint64_t number, mesh_buf *out)
{
    struct abroad *f = context;
    struct abroad_question asked = {.number = number};
    mesh_buf from, mark;
    spin_lock(&f->asks.lock);
    const struct abroad_question *a = abroad_numbered_at(&f->asks.numbers, number);
    asked.from = a != NULL ? a->from : 0;
    spin_unlock(&f->asks.lock);
    if (a == NULL)
        return MESH_ENOPROCESS;
    mesh_buf_init(&from);
    mesh_buf_init(&mark);
    int rc = abroad_ask_put_names(f, &asked, &from, &mark);
    rc = rc == MESH_OK ? mesh_build(out, "{~t, ~t}", mesh_buf_term(&from), mesh_buf_term(&mark)) : rc;
    mesh_buf_fini(&from);
    mesh_buf_fini(&mark);
    return rc;
}

void abroad_ask_init(struct abroad *f)
{
    f->runtime->abroad.put_asked = abroad_ask_put_asked;
    f->runtime->abroad.find_asked = abroad_find_asked;
    f->runtime->abroad.ask = abroad_ask_server;
    f->runtime->abroad.leave = abroad_ask_abroad_leave;
}

void abroad_ask_fini(struct abroad *f)
{
    abroad_ask_fail(f, NULL, abroad_ask_take(f, (mesh_bytes){NULL, 0}), MESH_ESTOPPING);
    free(f->asks.numbers.slots);
}

void abroad_close(struct abroad *f)
{
    if (f == NULL)
        return;
    spin_lock(&f->asks.lock);
    f->asks.closed = true;
    spin_unlock(&f->asks.lock);
    abroad_ask_fail(f, NULL, abroad_ask_take(f, (mesh_bytes){NULL, 0}), MESH_ESTOPPING);
}

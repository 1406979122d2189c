/* Table of the erpc calls that a peer has in flight on this node.
 *
 * A call's token holds its slot in the low 16 bits and a sequence number above them. Tokens are unique per link, so a
 * late outcome never matches another call. The low 32 bits are the serial of the pid sent to the caller. That serial
 * can repeat, so a demonitor must also match the reference. */
#include "node/transport/incoming_calls.h"

#include <stdlib.h>

#include "actor/runtime/scheduler/worker.h"
#include "base/term/local_buf.h"
#include "base/util/array.h"
#include "base/util/bytes.h"
#include "base/util/container_of.h"
#include "base/util/log/limits.h"
#include "net/distribution/codec/frame.h"
#include "net/otp/erpc.h"
#include "node/core/calls/callables.h"
#include "node/transport/junction.h"

enum { INCOMING_CAP_MIN = 64, SLOT_BITS = 16 };

_Static_assert(INCOMING_CALLS_MAX == 1 << SLOT_BITS, "a token must hold the slot index");

/* A call in flight. */
struct incoming_entry {
    struct list in;             /* links the call into the table's `timed` list, if it has a deadline */
    uint64_t due_ns;            /* the deadline, if any */
    struct junction_peer *peer; /* a counted reference, set when the call expires */
    uint64_t token;
    uint32_t arity;
    mesh_bytes module, function; /* these point into `bytes` */
    uint16_t from_len, ref_len;
    uint32_t res_len;
    uint8_t bytes[]; /* the encoded caller, request reference and erpc result tag, then the two names */
};

static mesh_term incoming_from_of(const struct incoming_entry *a)
{
    return (mesh_term){a->bytes, a->from_len, NULL};
}

static mesh_term incoming_ref_of(const struct incoming_entry *a)
{
    return (mesh_term){a->bytes + a->from_len, a->ref_len, NULL};
}

static mesh_term incoming_res_of(const struct incoming_entry *a)
{
    return (mesh_term){a->bytes + a->from_len + a->ref_len, a->res_len, NULL};
}

struct incoming_outcome {
    enum spawn_outcome kind; /* never SPAWN_LATER */
    mesh_bytes head;         /* for SPAWN_RETURN: bytes to put before `result` to complete the term; usually empty */
    mesh_term result;
    mesh_term args; /* for SPAWN_UNDEF: the arguments, which the stack trace shows */
};

/* ---- the table --------------------------------------------------------------------------------------------------- */

static struct junction_peer *incoming_peer_of(struct incoming_calls *incoming)
{
    return container_of(incoming, struct junction_peer, incoming);
}

/* Makes sure that a slot is free. Returns false if the table cannot grow. Requires the lock. */
static bool incoming_reserve_slot(struct incoming_calls *incoming)
{
    if (incoming->count < incoming->cap)
        return true;
    const uint32_t old = incoming->cap;
    if (old >= INCOMING_CALLS_MAX || !ARRAY_GROW(incoming->slots, incoming->cap, INCOMING_CAP_MIN))
        return false;
    for (uint32_t i = old; i < incoming->cap; i++)
        incoming->slots[i] = (struct incoming_slot){.next = i + 1};
    incoming->unused = old;
    return true;
}

static bool incoming_insert(struct incoming_calls *incoming, struct incoming_entry *a)
{
    spin_lock(&incoming->lock);
    const bool room = incoming_reserve_slot(incoming);
    if (room) {
        const uint32_t at = incoming->unused;
        incoming->unused = incoming->slots[at].next;
        incoming->slots[at].call = a;
        incoming->count++;
        a->token = ++incoming->last << SLOT_BITS | at;
    }
    spin_unlock(&incoming->lock);
    return room;
}

/* Frees a call's slot and cancels its deadline. Requires the lock. */
static void incoming_remove(struct incoming_calls *incoming, struct incoming_entry *a)
{
    const uint32_t at = a->token % INCOMING_CALLS_MAX;
    incoming->slots[at] = (struct incoming_slot){.next = incoming->unused};
    incoming->unused = at;
    incoming->count--;
    list_remove(&a->in);
}

/* Returns the call in a token's slot, or NULL if the slot is empty. Requires the lock. */
static struct incoming_entry *incoming_at_slot(const struct incoming_calls *incoming, uint64_t token)
{
    const uint32_t at = token % INCOMING_CALLS_MAX;
    return at < incoming->cap ? incoming->slots[at].call : NULL;
}

/* Returns the call with this token, or NULL if it has ended. Requires the lock. */
static struct incoming_entry *incoming_find(const struct incoming_calls *incoming, uint64_t token)
{
    struct incoming_entry *a = incoming_at_slot(incoming, token);
    return a != NULL && a->token == token ? a : NULL;
}

/* ---- replies ----------------------------------------------------------------------------------------------------- */

static uint64_t incoming_pid_of(uint64_t token)
{
    return token << 32 | PIDS_FAST_CALLS;
}

static int incoming_put_pid(const struct junction_peer *p, mesh_buf *out, uint64_t token)
{
    return service_put_pid(&p->junction->system.service, out, incoming_pid_of(token));
}

/* Sends a reply, unless encoding it failed (`built` is that result). Any failure closes the link, since the caller has
 * no timeout. Each call uses its own sender id, so that a large result does not delay the others. */
static void incoming_send(const struct junction_peer *p, const struct control *c, uint64_t token, int built)
{
    if (built == MESH_OK)
        built = link_send_control(p->link, c, incoming_pid_of(token), SEND_FORCED, false, 0);
    if (built != MESH_OK && built != MESH_ENOPROCESS)
        net_abort(p->link);
}

/* Sends the reply to a spawn request. result is the new pid or an error atom. */
static void incoming_send_spawn_reply(const struct junction_peer *p, const struct control *request, uint64_t token,
                                      uint32_t flags, int built, mesh_buf *result)
{
    struct control c = {.kind = CONTROL_SPAWN_REPLY,
                        .ref = request->ref,
                        .to = request->from,
                        .flags = flags,
                        .result = mesh_buf_term(result)};
    incoming_send(p, &c, token, built);
}

/* Encodes {Res, return, Value}. A large result goes into a block, which is sent without another copy. */
static int incoming_encode_return(mesh_buf *out, struct block **block, const struct incoming_entry *a,
                                  const struct incoming_outcome *o)
{
    static const uint8_t tuple[] = {104, 3}, name[] = {119, 6, 'r', 'e', 't', 'u', 'r', 'n'};
    const mesh_term res = incoming_res_of(a);
    const size_t len = sizeof tuple + res.len + sizeof name + o->head.len + o->result.len;
    int rc = MESH_OK;
    if (len > FRAME_PIECE_BYTES)
        *block = block_create(len);
    else
        rc = mesh_buf_reserve(out, len);
    if (rc != MESH_OK || (len > FRAME_PIECE_BYTES && *block == NULL))
        return MESH_ENOMEM;
    uint8_t *to = *block != NULL ? (*block)->bytes : out->data;
    to = bytes_put(to, tuple, sizeof tuple);
    to = bytes_put(to, res.data, res.len);
    to = bytes_put(to, name, sizeof name);
    to = bytes_put(to, o->head.data, o->head.len);
    bytes_put(to, o->result.data, o->result.len);
    out->len = *block != NULL ? 0 : len;
    return MESH_OK;
}

static int incoming_encode_failure(mesh_buf *out, const struct incoming_entry *a, const struct incoming_outcome *o)
{
    static const uint8_t undef[] = {119, 5, 'u', 'n', 'd', 'e', 'f'};
    const mesh_bytes module = a->module, function = a->function;
    mesh_term result = o->result;
    LOCAL_BUF(stack);
    int rc = MESH_OK;
    if (o->kind == SPAWN_UNDEF) {
        result = (mesh_term){undef, sizeof undef, NULL};
        rc = mesh_build(&stack, "[{~a, ~a, ~t, []}]", module, function, o->args);
    } else if (o->kind == SPAWN_ERROR) {
        rc = mesh_build(&stack, "[{~a, ~a, ~u, []}]", module, function, a->arity);
    }
    return rc ? rc : erpc_encode_outcome(out, incoming_res_of(a), o->kind, result, mesh_buf_term(&stack));
}

static void incoming_send_outcome(const struct junction_peer *p, const struct incoming_entry *a,
                                  const struct incoming_outcome *o)
{
    struct block *block = NULL;
    LOCAL_BUF(pid);
    LOCAL_BUF(reason);
    int rc = incoming_put_pid(p, &pid, a->token);
    if (rc == MESH_OK)
        rc = o->kind == SPAWN_RETURN ? incoming_encode_return(&reason, &block, a, o)
                                     : incoming_encode_failure(&reason, a, o);
    struct control c = {.kind = CONTROL_DOWN,
                        .from = mesh_buf_term(&pid),
                        .to = incoming_from_of(a),
                        .ref = incoming_ref_of(a),
                        .message =
                            block != NULL ? (mesh_term){block->bytes, block->len, block} : mesh_buf_term(&reason)};
    incoming_send(p, &c, a->token, rc);
    block_release(block);
}

/* ---- calls ------------------------------------------------------------------------------------------------------- */

/* Ends a call and sends its outcome, unless the caller has abandoned it. */
static void incoming_end(struct junction_peer *p, uint64_t token, const struct incoming_outcome *o)
{
    spin_lock(&p->incoming.lock);
    struct incoming_entry *a = incoming_find(&p->incoming, token);
    if (a != NULL)
        incoming_remove(&p->incoming, a);
    spin_unlock(&p->incoming.lock);
    if (a != NULL)
        incoming_send_outcome(p, a, o);
    free(a);
}

static void incoming_on_outcome(struct spawn_requester *requester, uint64_t token, enum spawn_outcome outcome,
                                mesh_bytes head, mesh_term result)
{
    struct junction_peer *p = incoming_peer_of(container_of(requester, struct incoming_calls, requester));
    if (token != 0) /* casts have token 0 */
        incoming_end(p, token, &(struct incoming_outcome){.kind = outcome, .head = head, .result = result});
    peer_release(p);
}

static bool incoming_is_awaited(struct spawn_requester *requester, uint64_t token)
{
    struct incoming_calls *incoming = container_of(requester, struct incoming_calls, requester);
    spin_lock(&incoming->lock);
    const bool is_awaited = token == 0 || incoming_find(incoming, token) != NULL; /* a cast must always be handled */
    spin_unlock(&incoming->lock);
    return is_awaited;
}

static struct incoming_entry *incoming_create(const struct control *request, const struct erpc_call *call)
{
    const size_t len = request->from.len + request->ref.len + call->res.len;
    struct incoming_entry *a = malloc(sizeof *a + len + call->module.len + call->function.len);
    if (a == NULL || call->res.len > UINT32_MAX) {
        free(a);
        return NULL;
    }
    *a = (struct incoming_entry){.arity = call->arity,
                                 .from_len = (uint16_t)request->from.len, /* pids and references are short */
                                 .ref_len = (uint16_t)request->ref.len,
                                 .res_len = (uint32_t)call->res.len};
    memcpy(a->bytes, request->from.data, request->from.len);
    memcpy(a->bytes + a->from_len, request->ref.data, request->ref.len);
    bytes_put(a->bytes + a->from_len + a->ref_len, call->res.data, call->res.len);
    uint8_t *names = a->bytes + len;
    a->module = bytes_pack(&names, call->module);
    a->function = bytes_pack(&names, call->function);
    return a;
}

/* Sets a call's deadline. All timeouts have the same length, so appending keeps the list approximately sorted. */
static void incoming_set_deadline(struct spawn_requester *requester, uint64_t token, uint64_t due_ns)
{
    struct incoming_calls *incoming = container_of(requester, struct incoming_calls, requester);
    spin_lock(&incoming->lock);
    struct incoming_entry *a = incoming_find(incoming, token);
    if (a != NULL) {
        a->due_ns = due_ns;
        list_append(&incoming->timed, &a->in);
        /* Relaxed: incoming_expire reads the list under the lock. If it misses the flag, the next tick sees it. */
        atomic_store_explicit(&incoming_peer_of(incoming)->junction->has_deadlines, true, memory_order_relaxed);
    }
    spin_unlock(&incoming->lock);
}

/* Runs the function of a call, or of a cast (token 0). */
static void incoming_run(struct junction_peer *p, struct worker *w, const struct spawn_function *f,
                         const struct erpc_call *call, uint64_t token)
{
    const struct spawn_call c = {.peer = mesh_str(net_link_peer(p->link)),
                                 .module = call->module,
                                 .function = call->function,
                                 .args = call->args,
                                 .arity = call->arity,
                                 .token = token,
                                 .requester = &p->incoming.requester,
                                 .worker = w};
    LOCAL_BUF(result);
    peer_hold(p);
    const bool is_denied = callables_denies(p->junction->node->rights, f, c.peer, &result);
    const enum spawn_outcome outcome = is_denied ? SPAWN_EXIT : f->run(f->context, &c, &result);
    if (outcome != SPAWN_LATER && token != 0)
        incoming_end(p, token,
                     &(struct incoming_outcome){.kind = outcome, .result = mesh_buf_term(&result), .args = call->args});
    if (outcome != SPAWN_LATER)
        peer_release(p);
}

/* Enters a call in the table, and sets *token. If there is no room, refuses the call and returns false. */
static bool incoming_admit(struct junction_peer *p, const struct control *request, const struct erpc_call *call,
                           uint64_t *token)
{
    struct incoming_entry *a = incoming_create(request, call);
    if (a != NULL && incoming_insert(&p->incoming, a)) {
        *token = a->token;
        return true;
    }
    if (a != NULL)
        limit_reached(p->junction->node->runtime.limits, LIMIT_INCOMING_CALLS);
    free(a);
    LOCAL_BUF(atom);
    incoming_send_spawn_reply(p, request, 0, 0, mesh_put_atom(&atom, mesh_str("system_limit")), &atom);
    return false;
}

/* ---- incoming control messages ----------------------------------------------------------------------------------- */

static bool incoming_handle_spawn(struct junction_peer *p, struct worker *w, const struct control *request)
{
    struct erpc_call call;
    struct spawn_function f;
    if (!erpc_read(request, &call) ||
        !spawn_table_find(callables_table(p->junction->node->callables), call.module, call.function, call.arity, &f))
        return false;
    uint64_t token = 0;
    if (!call.cast && !incoming_admit(p, request, &call, &token))
        return true;
    LOCAL_BUF(pid);
    const int built = incoming_put_pid(p, &pid, token);
    incoming_send_spawn_reply(p, request, token, call.cast ? 0 : CONTROL_SPAWN_MONITORED, built, &pid);
    incoming_run(p, w, &f, &call, token);
    return true;
}

/* Drops a call that its caller has abandoned. */
static bool incoming_handle_demonitor(struct junction_peer *p, const struct control *c)
{
    uint64_t number;
    if (!service_is_own(&p->junction->system.service, c->to, &number) || (uint32_t)number != PIDS_FAST_CALLS)
        return false;
    spin_lock(&p->incoming.lock);
    struct incoming_entry *a = incoming_at_slot(&p->incoming, number >> 32);
    if (a != NULL && !mesh_term_equal(incoming_ref_of(a), c->ref))
        a = NULL; /* the slot was reused */
    if (a != NULL)
        incoming_remove(&p->incoming, a);
    spin_unlock(&p->incoming.lock);
    free(a);
    return true;
}

bool incoming_handle(struct junction_peer *p, struct worker *w, const struct control *c)
{
    if (c->kind == CONTROL_SPAWN)
        return incoming_handle_spawn(p, w, c);
    return c->kind == CONTROL_DEMONITOR && incoming_handle_demonitor(p, c);
}

/* ---- timeouts and teardown --------------------------------------------------------------------------------------- */

/* Moves expired calls to `late`. Returns whether calls with a deadline remain. */
static bool incoming_collect_expired(struct junction_peer *p, uint64_t now_ns, struct list *late)
{
    struct incoming_calls *incoming = &p->incoming;
    spin_lock(&incoming->lock);
    LIST_FOR_EACH_SAFE (struct incoming_entry, a, &incoming->timed, in) {
        if (a->due_ns > now_ns)
            break;
        incoming_remove(incoming, a);
        a->peer = peer_hold(p);
        list_append(late, &a->in);
    }
    const bool more = !list_is_empty(&incoming->timed);
    spin_unlock(&incoming->lock);
    return more;
}

void incoming_expire(struct junction *j, uint64_t now_ns)
{
    struct list late;
    bool more = false;
    if (!atomic_exchange_explicit(&j->has_deadlines, false, memory_order_relaxed))
        return;
    list_init(&late);
    pthread_mutex_lock(&j->lock);
    for (struct junction_peer *p = j->peers; p != NULL; p = p->next)
        more = incoming_collect_expired(p, now_ns, &late) || more;
    pthread_mutex_unlock(&j->lock);
    if (more)
        atomic_store_explicit(&j->has_deadlines, true, memory_order_relaxed);
    LIST_FOR_EACH_SAFE (struct incoming_entry, a, &late, in) {
        LOCAL_BUF(reason);
        if (mesh_build(&reason, "{:timeout, {~a, ~a, ~u}}", a->module, a->function, a->arity) == MESH_OK)
            incoming_send_outcome(a->peer, a,
                                  &(struct incoming_outcome){.kind = SPAWN_EXIT, .result = mesh_buf_term(&reason)});
        peer_release(a->peer);
        free(a);
    }
}

bool incoming_find_caller(struct junction *j, char peer[MESH_NAME_SIZE])
{
    bool found = false;
    pthread_mutex_lock(&j->lock);
    for (struct junction_peer *p = j->peers; p != NULL && !found; p = p->next) {
        spin_lock(&p->incoming.lock);
        found = !list_is_empty(&p->incoming.timed);
        spin_unlock(&p->incoming.lock);
        if (found)
            bytes_to_text(peer, mesh_str(net_link_peer(p->link)));
    }
    pthread_mutex_unlock(&j->lock);
    return found;
}

void incoming_close(struct junction_peer *p)
{
    struct incoming_calls *incoming = &p->incoming;
    spin_lock(&incoming->lock);
    for (uint32_t i = 0; i < incoming->cap; i++)
        free(incoming->slots[i].call);
    free(incoming->slots);
    incoming->slots = NULL;
    incoming->cap = incoming->count = incoming->unused = 0;
    list_init(&incoming->timed);
    spin_unlock(&incoming->lock);
}

void incoming_init(struct incoming_calls *incoming)
{
    *incoming = (struct incoming_calls){.requester = {.answer = incoming_on_outcome,
                                                      .limit = incoming_set_deadline,
                                                      .is_awaited = incoming_is_awaited,
                                                      .max_calls = INCOMING_CALLS_MAX}};
    list_init(&incoming->timed);
}

/* Table of the erpc calls that a peer has in flight on this node.
 *
 * A call's token holds its slot in the low 16 bits and a sequence number above them. Tokens are unique per link, so a
 * late outcome never matches another call. The low 32 bits are the serial of the pid sent to the caller. That serial
 * can repeat, so a demonitor must also match the reference. */
#include "join/asks.h"

#include <stdlib.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/container_of.h"
#include "distribution/frame.h"
#include "join/join.h"
#include "node/services/exports.h"
#include "otp/erpc.h"
#include "runtime/worker.h"

enum { ASKS_CAP_MIN = 64, PLACE_BITS = 16 };

_Static_assert(ASKS_MAX == 1 << PLACE_BITS, "a token tells the place");

/* A call in flight. */
struct asks_call {
    struct list in;         /* in the table's `timed` list if it has a deadline */
    uint64_t due_ns;        /* the deadline, if any */
    struct join_peer *peer; /* a counted reference, set when the call expires */
    uint64_t token;
    uint32_t arity;
    const char *module, *function; /* borrowed from the function table */
    uint16_t from_len, ref_len;
    uint32_t res_len;
    uint8_t bytes[]; /* From, ReqId, Res */
};

static mesh_term asks_from_of(const struct asks_call *a)
{
    return (mesh_term){a->bytes, a->from_len, NULL};
}

static mesh_term asks_ref_of(const struct asks_call *a)
{
    return (mesh_term){a->bytes + a->from_len, a->ref_len, NULL};
}

static mesh_term asks_res_of(const struct asks_call *a)
{
    return (mesh_term){a->bytes + a->from_len + a->ref_len, a->res_len, NULL};
}

struct asks_outcome {
    enum spawn_outcome kind; /* never SPAWN_LATER */
    mesh_bytes head;         /* SPAWN_RETURN only; see struct spawn_requester */
    mesh_term result;
    mesh_term args; /* SPAWN_UNDEF only */
};

/* ---- the table --------------------------------------------------------------------------------------------------- */

static struct join_peer *asks_peer_of(struct asks *asks)
{
    return container_of(asks, struct join_peer, asks);
}

/* Requires the lock. Returns false if the table cannot grow. */
static bool asks_make_room(struct asks *asks)
{
    if (asks->count < asks->cap)
        return true;
    const uint32_t old = asks->cap;
    if (old >= ASKS_MAX || !ARRAY_GROW(asks->places, asks->cap, ASKS_CAP_MIN))
        return false;
    for (uint32_t i = old; i < asks->cap; i++)
        asks->places[i] = (struct asks_place){.next = i + 1};
    asks->unused = old;
    return true;
}

static bool asks_enter(struct asks *asks, struct asks_call *a)
{
    spin_lock(&asks->lock);
    const bool room = asks_make_room(asks);
    if (room) {
        const uint32_t at = asks->unused;
        asks->unused = asks->places[at].next;
        asks->places[at].ask = a;
        asks->count++;
        a->token = ++asks->last << PLACE_BITS | at;
    }
    spin_unlock(&asks->lock);
    return room;
}

/* Requires the lock. */
static void asks_take_out(struct asks *asks, struct asks_call *a)
{
    const uint32_t at = a->token % ASKS_MAX;
    asks->places[at] = (struct asks_place){.next = asks->unused};
    asks->unused = at;
    asks->count--;
    list_remove(&a->in);
}

/* Requires the lock. Returns NULL for an empty slot. */
static struct asks_call *asks_at_place(const struct asks *asks, uint64_t token)
{
    const uint32_t at = token % ASKS_MAX;
    return at < asks->cap ? asks->places[at].ask : NULL;
}

/* Requires the lock. Returns NULL if the call has ended. */
static struct asks_call *asks_find(const struct asks *asks, uint64_t token)
{
    struct asks_call *a = asks_at_place(asks, token);
    return a != NULL && a->token == token ? a : NULL;
}

/* ---- replies ----------------------------------------------------------------------------------------------------- */

static uint64_t asks_pid_of(uint64_t token)
{
    return token << 32 | PIDS_ASKS;
}

static int asks_put_pid(const struct join_peer *p, mesh_buf *out, uint64_t token)
{
    return service_put_pid(&p->join->system.service, out, asks_pid_of(token));
}

/* The caller waits without a timeout, so a failed send closes the link. Each call is its own sender, so a large outcome
 * does not delay the others. */
static void asks_say(const struct join_peer *p, struct control *c, struct block *block, uint64_t token, int built)
{
    if (built == MESH_OK)
        built = link_tell_block(p->link, c, block, asks_pid_of(token));
    if (built != MESH_OK && built != MESH_ENOPROCESS)
        net_disconnect(p->link);
}

/* result is the new pid or an error atom. */
static void asks_say_begun(const struct join_peer *p, const struct control *request, uint64_t token, uint32_t flags,
                           int built, mesh_buf *result)
{
    struct control c = {.kind = CONTROL_SPAWN_REPLY,
                        .ref = request->ref,
                        .to = request->from,
                        .flags = flags,
                        .result = mesh_buf_term(result)};
    asks_say(p, &c, NULL, token, built);
    mesh_buf_fini(result);
}

static void asks_refuse(const struct join_peer *p, const struct control *request)
{
    mesh_buf atom;
    mesh_buf_init(&atom);
    asks_say_begun(p, request, 0, 0, mesh_put_atom(&atom, mesh_str("system_limit")), &atom);
}

/* Encodes {Res, return, Value}. A large result goes into a block, which is sent without another copy. */
static int asks_word_return(mesh_buf *out, struct block **block, const struct asks_call *a,
                            const struct asks_outcome *o)
{
    static const uint8_t tuple[] = {104, 3}, name[] = {119, 6, 'r', 'e', 't', 'u', 'r', 'n'};
    const mesh_term res = asks_res_of(a);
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

static int asks_word(mesh_buf *out, const struct asks_call *a, const struct asks_outcome *o)
{
    static const uint8_t undef[] = {119, 5, 'u', 'n', 'd', 'e', 'f'};
    const mesh_bytes module = mesh_str(a->module), function = mesh_str(a->function);
    mesh_term result = o->result;
    mesh_buf stack;
    mesh_buf_init(&stack);
    int rc = MESH_OK;
    if (o->kind == SPAWN_UNDEF) {
        result = (mesh_term){undef, sizeof undef, NULL};
        rc = mesh_build(&stack, "[{~a, ~a, ~t, []}]", module, function, o->args);
    } else if (o->kind == SPAWN_ERROR) {
        rc = mesh_build(&stack, "[{~a, ~a, ~u, []}]", module, function, a->arity);
    }
    if (rc == MESH_OK)
        rc = erpc_word(out, asks_res_of(a), o->kind, result, mesh_buf_term(&stack));
    mesh_buf_fini(&stack);
    return rc;
}

static void asks_say_end(const struct join_peer *p, const struct asks_call *a, const struct asks_outcome *o)
{
    struct block *block = NULL;
    mesh_buf pid, reason;
    mesh_buf_init(&pid);
    mesh_buf_init(&reason);
    int rc = asks_put_pid(p, &pid, a->token);
    if (rc == MESH_OK)
        rc = o->kind == SPAWN_RETURN ? asks_word_return(&reason, &block, a, o) : asks_word(&reason, a, o);
    struct control c = {.kind = CONTROL_DOWN,
                        .from = mesh_buf_term(&pid),
                        .to = asks_from_of(a),
                        .ref = asks_ref_of(a),
                        .message =
                            block != NULL ? (mesh_term){block->bytes, block->len, NULL} : mesh_buf_term(&reason)};
    asks_say(p, &c, block, a->token, rc);
    if (block != NULL)
        block_release(block);
    mesh_buf_fini(&reason);
    mesh_buf_fini(&pid);
}

/* ---- calls ------------------------------------------------------------------------------------------------------- */

/* Sends the outcome, unless the caller has abandoned the call. */
static void asks_end(struct join_peer *p, uint64_t token, const struct asks_outcome *o)
{
    spin_lock(&p->asks.lock);
    struct asks_call *a = asks_find(&p->asks, token);
    if (a != NULL)
        asks_take_out(&p->asks, a);
    spin_unlock(&p->asks.lock);
    if (a != NULL)
        asks_say_end(p, a, o);
    free(a);
}

static void asks_on_answer(struct spawn_asker *asker, uint64_t token, enum spawn_outcome outcome, mesh_bytes head,
                           mesh_term result)
{
    struct join_peer *p = asks_peer_of(container_of(asker, struct asks, asker));
    if (token != 0) /* casts have token 0 */
        asks_end(p, token, &(struct asks_outcome){.kind = outcome, .head = head, .result = result});
    peer_release(p);
}

static struct asks_call *asks_make(const struct control *request, const struct erpc_call *call,
                                   const struct spawn_function *f)
{
    const size_t len = request->from.len + request->ref.len + call->res.len;
    struct asks_call *a = malloc(sizeof *a + len);
    if (a == NULL || call->res.len > UINT32_MAX) {
        free(a);
        return NULL;
    }
    *a = (struct asks_call){.module = f->module,
                            .function = f->function,
                            .arity = f->arity,
                            .from_len = (uint16_t)request->from.len, /* pids and references are short */
                            .ref_len = (uint16_t)request->ref.len,
                            .res_len = (uint32_t)call->res.len};
    memcpy(a->bytes, request->from.data, request->from.len);
    memcpy(a->bytes + a->from_len, request->ref.data, request->ref.len);
    if (call->res.len > 0)
        memcpy(a->bytes + a->from_len + a->ref_len, call->res.data, call->res.len);
    return a;
}

/* All timeouts have the same length, so appending keeps the list approximately sorted. */
static void asks_on_limit(struct spawn_asker *asker, uint64_t token, uint64_t due_ns)
{
    struct asks *asks = container_of(asker, struct asks, asker);
    spin_lock(&asks->lock);
    struct asks_call *a = asks_find(asks, token);
    if (a != NULL) {
        a->due_ns = due_ns;
        list_append(&asks->timed, &a->in);
        /* Relaxed: the reader takes the lock, or checks again at the next tick. */
        atomic_store_explicit(&asks_peer_of(asks)->join->limited, true, memory_order_relaxed);
    }
    spin_unlock(&asks->lock);
}

/* Runs the function of a call, or of a cast (token 0). */
static void asks_run(struct join_peer *p, struct worker *w, const struct spawn_function *f,
                     const struct erpc_call *call, uint64_t token)
{
    mesh_buf result;
    const struct spawn_call c = {.peer = mesh_str(net_link_peer(p->link)),
                                 .module = call->module,
                                 .function = call->function,
                                 .args = call->args,
                                 .arity = call->arity,
                                 .token = token,
                                 .asker = &p->asks.asker,
                                 .worker = w};
    mesh_buf_init(&result);
    peer_hold(p);
    enum spawn_outcome outcome = f->run(f->context, &c, &result);
    if (outcome != SPAWN_LATER && token != 0)
        asks_end(p, token,
                 &(struct asks_outcome){.kind = outcome, .result = mesh_buf_term(&result), .args = call->args});
    if (outcome != SPAWN_LATER)
        peer_release(p);
    mesh_buf_fini(&result);
}

static void asks_begin(struct join_peer *p, struct worker *w, const struct control *request,
                       const struct erpc_call *call, const struct spawn_function *f)
{
    struct asks_call *a = asks_make(request, call, f);
    mesh_buf pid;
    if (a == NULL || !asks_enter(&p->asks, a)) {
        free(a);
        asks_refuse(p, request);
        return;
    }
    const uint64_t token = a->token; /* the call may be freed as soon as it runs */
    mesh_buf_init(&pid);
    asks_say_begun(p, request, token, CONTROL_SPAWN_MONITORED, asks_put_pid(p, &pid, token), &pid);
    asks_run(p, w, f, call, token);
}

static void asks_begin_cast(struct join_peer *p, struct worker *w, const struct control *request,
                            const struct erpc_call *call, const struct spawn_function *f)
{
    mesh_buf pid;
    mesh_buf_init(&pid);
    asks_say_begun(p, request, 0, 0, asks_put_pid(p, &pid, 0), &pid);
    asks_run(p, w, f, call, 0);
}

/* ---- incoming control messages ----------------------------------------------------------------------------------- */

static bool asks_take_spawn(struct join_peer *p, struct worker *w, const struct control *request)
{
    struct erpc_call call;
    struct spawn_function f;
    if (!erpc_read(request, &call) ||
        !spawn_table_find(exports_table(p->join->node->exports), call.module, call.function, call.arity, &f))
        return false;
    if (call.cast)
        asks_begin_cast(p, w, request, &call, &f);
    else
        asks_begin(p, w, request, &call, &f);
    return true;
}

/* Drops a call that its caller has abandoned. */
static bool asks_take_demonitor(struct join_peer *p, const struct control *c)
{
    uint64_t number;
    if (!service_is_own(&p->join->system.service, c->to, &number) || (uint32_t)number != PIDS_ASKS)
        return false;
    spin_lock(&p->asks.lock);
    struct asks_call *a = asks_at_place(&p->asks, number >> 32);
    if (a != NULL && !mesh_term_equal(asks_ref_of(a), c->ref))
        a = NULL; /* the slot was reused */
    if (a != NULL)
        asks_take_out(&p->asks, a);
    spin_unlock(&p->asks.lock);
    free(a);
    return true;
}

bool asks_take(struct join_peer *p, struct worker *w, const struct control *c)
{
    if (c->kind == CONTROL_SPAWN)
        return asks_take_spawn(p, w, c);
    return c->kind == CONTROL_DEMONITOR && asks_take_demonitor(p, c);
}

/* ---- timeouts and teardown --------------------------------------------------------------------------------------- */

/* Moves expired calls to `late`. Returns whether calls with a deadline remain. */
static bool asks_collect_late(struct join_peer *p, uint64_t now_ns, struct list *late)
{
    struct asks *asks = &p->asks;
    spin_lock(&asks->lock);
    while (!list_is_empty(&asks->timed)) {
        struct asks_call *a = (struct asks_call *)asks->timed.next;
        if (a->due_ns > now_ns)
            break;
        asks_take_out(asks, a);
        a->peer = peer_hold(p);
        list_append(late, &a->in);
    }
    const bool more = !list_is_empty(&asks->timed);
    spin_unlock(&asks->lock);
    return more;
}

static void asks_say_late(const struct asks_call *a)
{
    mesh_buf reason;
    mesh_buf_init(&reason);
    if (mesh_build(&reason, "{:timeout, {~a, ~a, ~u}}", mesh_str(a->module), mesh_str(a->function), a->arity) ==
        MESH_OK)
        asks_say_end(a->peer, a, &(struct asks_outcome){.kind = SPAWN_EXIT, .result = mesh_buf_term(&reason)});
    mesh_buf_fini(&reason);
}

void asks_expire(struct join *j, uint64_t now_ns)
{
    struct list late;
    bool more = false;
    if (!atomic_exchange_explicit(&j->limited, false, memory_order_relaxed))
        return;
    list_init(&late);
    pthread_mutex_lock(&j->lock);
    for (struct join_peer *p = j->peers; p != NULL; p = p->next)
        more = asks_collect_late(p, now_ns, &late) || more;
    pthread_mutex_unlock(&j->lock);
    if (more)
        atomic_store_explicit(&j->limited, true, memory_order_relaxed);
    while (!list_is_empty(&late)) {
        struct asks_call *a = (struct asks_call *)late.next;
        list_remove(&a->in);
        asks_say_late(a);
        peer_release(a->peer);
        free(a);
    }
}

void asks_close(struct join_peer *p)
{
    struct asks *asks = &p->asks;
    spin_lock(&asks->lock);
    for (uint32_t i = 0; i < asks->cap; i++)
        free(asks->places[i].ask);
    free(asks->places);
    asks->places = NULL;
    asks->cap = asks->count = asks->unused = 0;
    list_init(&asks->timed);
    spin_unlock(&asks->lock);
}

void asks_init(struct asks *asks)
{
    *asks = (struct asks){.asker = {.answer = asks_on_answer, .limit = asks_on_limit, .most = ASKS_MAX}};
    list_init(&asks->timed);
}

/* Pending output of a durable process: its casts and signals are copied into its gate (gate.h), and sent when their
 * step is saved. They are dropped silently if the receiver is gone by then, and with a count if its mailbox or link is
 * full. Each copy is one allocation that ends with its variable-length data. */
#include "actor/durable/step.h"

#include <stdlib.h>
#include <string.h>

#include "actor/durable/gate.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/call/call.h"
#include "actor/runtime/call/dispatch.h"
#include "actor/runtime/classes.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/routing/absent.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/util/bytes.h"
#include "base/util/siphash.h"

/* Copies bytes to *at and advances it. Returns the copy, or NULL if data is NULL. */
static const void *output_copy(uint8_t **at, const void *data, size_t len)
{
    const void *copy = bytes_pack(at, (mesh_bytes){data, len}).data;
    return data != NULL ? copy : NULL;
}

static mesh_term output_copy_term(uint8_t **at, mesh_term term)
{
    return (mesh_term){.data = output_copy(at, term.data, term.len), .len = term.len};
}

/* rc: the result of a send, which the handler can no longer get. */
static void output_count_drop(struct worker *w, enum discard_kind kind, int rc)
{
    if (rc != MESH_OK && rc != MESH_ENOPROCESS)
        discard_message(w->runtime, w, CLASS_UNLISTED, kind, discard_cause_of_refusal(rc));
}

/* Whether the link to a node has room for the output. If not, that is discarded. */
static bool output_is_admitted(struct worker *w, enum discard_kind kind, mesh_bytes node, size_t bytes,
                               enum send_rank rank)
{
    const bool is_admitted = signal_admit(w->runtime, node, bytes, rank) == MESH_OK;
    if (!is_admitted)
        discard_message(w->runtime, w, CLASS_UNLISTED, kind, DISCARD_LIMIT);
    return is_admitted;
}

/* ---- Receivers ----
 *
 * A gate has the receivers of its output in a Bloom filter of one word. So a call to any other process seldom waits for
 * a commit, and the steps that make such calls still share theirs. */

static uint64_t output_receiver_bits(uint64_t seed, mesh_bytes name)
{
    const uint64_t hash = siphash13((struct siphash_key){seed, 0}, name.data, name.len);
    return UINT64_C(1) << hash % 64 | UINT64_C(1) << hash / 64 % 64;
}

static uint64_t output_id_bits(const mesh_request *to)
{
    return output_receiver_bits(output_receiver_bits(0, mesh_str(to->module)), to->id);
}

static uint64_t output_server_bits(const struct call_server *to)
{
    return to->pid != NULL ? output_receiver_bits(to->pid->number, mesh_str("")) : output_receiver_bits(0, to->name);
}

bool output_may_precede(const struct gate *g, const struct dispatch *call)
{
    const uint64_t bits = call->request != NULL ? output_id_bits(call->request) : output_server_bits(call->server);
    return (g->receivers & bits) == bits;
}

static void output_add(struct gate *g, struct pending_output *out, size_t bytes, uint64_t receiver_bits)
{
    g->has_effect = true;
    g->current_receivers |= receiver_bits;
    gate_add_output(g, out, bytes);
}

/* ---- Casts ---- */

struct output_cast_copy {
    struct pending_output output; /* first */
    mesh_request request;
    struct tracing_copy trace;
    uint8_t bytes[];
};

static void output_emit_cast(struct worker *w, struct pending_output *out, int outcome)
{
    struct output_cast_copy *cast = (struct output_cast_copy *)out;
    const mesh_request *r = &cast->request;
    const int rc = outcome == MESH_OK ? call_cast_traced(w->runtime, w, r, tracing_from_copy(&cast->trace)) : MESH_OK;
    if (rc != MESH_OK) { /* the statistics have it as a refusal */
        discard(w->runtime, w, DISCARD_CAST, discard_cause_of_refusal(rc));
        discard_log_cast(w->runtime, discard_cause_of_refusal(rc), mesh_str(r->capability), mesh_str(r->module), rc);
    }
    free(cast);
}

int output_cast(struct runtime *rt, struct worker *w, struct coroutine *c, const mesh_request *request)
{
    const size_t module = strlen(request->module) + 1, capability = strlen(request->capability) + 1;
    struct class *class;
    gate_note_send(c);
    int rc = runtime_class(rt, w, request->module, request->capability, &class);
    if (rc != MESH_OK)
        return rc;
    if (class->durable)
        c->self.requests.notes |= NOTED_CAST;
    class_release(class);
    const size_t bytes = sizeof(struct output_cast_copy) + module + capability + request->id.len +
                         request->payload.len + request->init_arg.len;
    struct output_cast_copy *cast = malloc(bytes);
    if (cast == NULL)
        return MESH_ENOMEM;
    uint8_t *at = cast->bytes;
    cast->output.emit = output_emit_cast;
    cast->trace = tracing_keep(tracing_of(c));
    cast->request = *request;
    cast->request.module = output_copy(&at, request->module, module);
    cast->request.capability = output_copy(&at, request->capability, capability);
    cast->request.id.data = output_copy(&at, request->id.data, request->id.len);
    cast->request.payload = output_copy_term(&at, request->payload);
    cast->request.init_arg = output_copy_term(&at, request->init_arg);
    output_add(c->step->gate, &cast->output, bytes, output_id_bits(request));
    return MESH_OK;
}

/* ---- Casts to servers ---- */

struct output_server_copy {
    struct pending_output output; /* first */
    struct call_server to;
    mesh_pid pid;
    uint64_t from;
    struct tracing_copy trace;
    uint8_t bytes[];
};

static void output_send_server_cast(struct worker *w, const struct output_server_copy *s)
{
    struct runtime *rt = w->runtime;
    const struct signal cast = {.kind = MESSAGE_CAST, .term = s->to.message, .trace = s->to.trace};
    if (s->to.number != 0)
        output_count_drop(w, DISCARD_CAST, signal_push(rt, w, s->to.number, &cast));
    else if (rt->remote.call != NULL &&
             output_is_admitted(w, DISCARD_CAST, call_server_node(&s->to), cast.term.len, SEND_ACCEPTED))
        output_count_drop(w, DISCARD_CAST,
                          rt->remote.call(rt->remote.context, w, &s->to, s->from, NULL, &(uint64_t){0}));
}

static void output_emit_server_cast(struct worker *w, struct pending_output *out, int outcome)
{
    if (outcome == MESH_OK)
        output_send_server_cast(w, (struct output_server_copy *)out);
    free(out);
}

int output_server_cast(struct coroutine *c, const struct call_server *to)
{
    const size_t bytes = sizeof(struct output_server_copy) + to->name.len + to->node.len + to->message.len;
    struct output_server_copy *s = malloc(bytes);
    if (s == NULL)
        return MESH_ENOMEM;
    uint8_t *at = s->bytes;
    s->output.emit = output_emit_server_cast;
    s->from = actor_number(c->self.actor);
    s->to = *to;
    s->trace = tracing_keep(to->trace);
    s->to.trace = tracing_from_copy(&s->trace);
    if (to->pid != NULL) {
        s->pid = *to->pid;
        s->to.pid = &s->pid;
    }
    s->to.name.data = output_copy(&at, to->name.data, to->name.len);
    s->to.node.data = output_copy(&at, to->node.data, to->node.len);
    s->to.message = output_copy_term(&at, to->message);
    output_add(c->step->gate, &s->output, bytes, output_server_bits(to));
    return MESH_OK;
}

/* ---- Messages and exit signals ---- */

struct output_signal_copy {
    struct pending_output output; /* first */
    mesh_pid pid;
    struct signal signal;
    uint8_t bytes[];
};

static void output_emit_signal(struct worker *w, struct pending_output *out, int outcome)
{
    struct output_signal_copy *s = (struct output_signal_copy *)out;
    const enum send_rank rank = s->signal.kind == MESSAGE_INFO ? SEND_ACCEPTED : SEND_FORCED;
    if (outcome == MESH_OK && output_is_admitted(w, DISCARD_INFO, mesh_str(s->pid.node), s->signal.term.len, rank))
        output_count_drop(w, DISCARD_INFO, signal_push_to_pid(w->runtime, w, &s->pid, &s->signal));
    free(s);
}

int output_signal(struct coroutine *c, const mesh_pid *pid, const struct signal *signal)
{
    const size_t bytes = sizeof(struct output_signal_copy) + signal->term.len;
    struct output_signal_copy *s = malloc(bytes);
    if (s == NULL)
        return MESH_ENOMEM;
    uint8_t *at = s->bytes;
    s->output.emit = output_emit_signal;
    s->pid = *pid;
    s->signal = *signal;
    s->signal.from = actor_number(c->self.actor);
    s->signal.term = output_copy_term(&at, signal->term);
    output_add(c->step->gate, &s->output, bytes, output_server_bits(&(struct call_server){.pid = pid}));
    return MESH_OK;
}

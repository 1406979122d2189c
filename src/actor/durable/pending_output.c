/* Pending output of a durable process: its casts and signals are copied into its gate (gate.h), and sent when their
 * step is saved. They are discarded if the receiver is gone by then, or if its node or its link is full.
 * A typed step may also save its casts (saved_casts.h).
 * Each copy is one allocation that ends with its variable-length data. */
#include "actor/durable/step.h"

#include <stdlib.h>
#include <string.h>

#include "actor/durable/gate.h"
#include "actor/durable/posts/cast_outbox.h"
#include "actor/durable/posts/saved_casts.h"
#include "actor/runtime/actor_module.h"
#include "actor/runtime/call/call.h"
#include "actor/runtime/call/dispatch.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/classes.h"
#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/routing/absent.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/routing/route_pid.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/typed/scratch.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/log/limits.h"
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
    if (rc == MESH_ENOPROCESS)
        discard(w->runtime, w, kind, DISCARD_NO_PROCESS);
    else if (rc != MESH_OK)
        discard_message(w->runtime, w, CLASS_UNLISTED, kind, discard_cause_of(rc));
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

static uint64_t output_hash(uint64_t seed, mesh_bytes name)
{
    return siphash13((struct siphash_key){seed, 0}, name.data, name.len) | UINT64_C(1) << 63;
}

uint64_t output_address_of_id(mesh_bytes capability, mesh_bytes module, mesh_bytes id)
{
    return output_hash(output_hash(output_hash(0, capability), module), id);
}

uint64_t output_address_of_request(const mesh_request *to)
{
    return output_address_of_id(mesh_str(to->capability), mesh_str(to->module), to->id);
}

static uint64_t output_address_of_server(const struct call_server *to)
{
    if (to->number != 0)
        return output_hash(to->number, mesh_str(""));
    return output_hash(to->pid != NULL ? to->pid->number : output_hash(0, to->name), call_server_node(to));
}

static uint64_t output_filter_bits(uint64_t address)
{
    return UINT64_C(1) << address % 64 | UINT64_C(1) << address / 64 % 64;
}

static bool output_filter_has(uint64_t filter, uint64_t address)
{
    return address != 0 && (filter & output_filter_bits(address)) == output_filter_bits(address);
}

bool output_may_precede(const struct gate *g, const struct dispatch *call)
{
    return g->receivers != 0 &&
           output_filter_has(g->receivers, call->request != NULL ? output_address_of_request(call->request)
                                                                 : output_address_of_server(call->server));
}

/* The process that a call is for, by each address that this node knows for it. */
struct output_receiver {
    uint64_t by_id, by_server; /* hashes of the addresses; 0: unknown */
    uint64_t number;           /* of a running local process, or 0 */
};

/* A local process has two addresses, its id and its pid. Not inlined, because of the buffer. */
__attribute__((noinline)) static struct output_receiver output_receiver_of(struct runtime *rt,
                                                                           const struct dispatch *call)
{
    struct output_receiver to = {0};
    struct process_info info;
    struct class *class;
    char id[MESH_ID_MAX];
    if (call->request != NULL) {
        to.by_id = output_address_of_request(call->request);
        if (runtime_class_here(rt, call->request->module, call->request->capability, &class) == MESH_OK)
            to.number = route_number(rt, class, call->request->id);
        to.by_server = to.number != 0 ? output_address_of_server(&(struct call_server){.number = to.number}) : 0;
        return to;
    }
    to.by_server = output_address_of_server(call->server);
    to.number = call->server->number;
    if (to.number != 0 && route_inspect(rt, to.number, &info, id))
        to.by_id =
            output_address_of_id(info.class->capability_name, info.class->module_name, (mesh_bytes){id, info.id_len});
    return to;
}

static bool output_reaches(const struct pending_message *m, const struct output_receiver *receiver)
{
    if (m->reaches != NULL)
        return receiver->number != 0 && m->reaches(m, receiver->number);
    return m->address.hash == receiver->by_id || m->address.hash == receiver->by_server;
}

/* ---- Holding ---- */

static void output_emit(struct worker *w, struct pending_output *out, int outcome)
{
    struct pending_message *m = (struct pending_message *)out;
    if (m->saved != NULL)
        cast_outbox_commit(w, m->saved, outcome == MESH_OK);
    else if (outcome == MESH_OK && !m->is_sent)
        m->send(w, m);
    free(m);
}

int output_check_room(const struct step *s)
{
    if (gate_output_bytes(s->gate) < step_rows_max_bytes)
        return MESH_OK;
    limit_reached(s->gate->runtime->limits, LIMIT_STEP_BYTES);
    return scratch_note_effect(
        diagnosis_explain("", MESH_ELIMIT, "%s", "the step holds too many unsent messages; call mesh_commit"));
}

static void output_hold(struct step *s, struct pending_message *m, uint64_t address, size_t bytes)
{
    m->output.emit = output_emit;
    m->address = (struct hash_node){.next = s->unsent.unindexed, .hash = address};
    m->is_of_handler = s->coroutine->self.callback == IN_HANDLER;
    m->is_sent = false;
    m->saved = NULL;
    m->number = s->held_count++;
    if (m->is_of_handler)
        s->unsent.unindexed = &m->address;
    else
        s->unsent.of_start++;
    s->gate->has_effect = true;
    if (m->reaches == NULL)
        s->gate->current_receivers |= output_filter_bits(address);
    gate_add_output(s->gate, &m->output, bytes);
}

void output_hold_publication(struct step *s, struct pending_message *m, mesh_bytes topic, size_t bytes)
{
    m->is_savable = false;
    output_hold(s, m, output_hash(UINT64_MAX, topic), bytes);
}

bool output_is_held(const struct step *s)
{
    return s->unsent.of_start > 0 || s->unsent.unindexed != NULL || s->unsent.by_address.count > 0;
}

void output_clear(struct step *s)
{
    if (s->unsent.by_address.size > 0)
        hash_table_fini(&s->unsent.by_address, NULL);
    s->unsent = (struct step_unsent){0};
}

/* ---- Messages ahead of a call ---- */

struct output_search {
    struct worker *worker;                  /* NULL: nothing can be sent now */
    const struct output_receiver *receiver; /* NULL: any */
    uint32_t unvisited, unsent;
    bool is_overtaken;
};

static bool output_visit_start(struct pending_output *out, void *context)
{
    struct output_search *search = context;
    struct pending_message *m = (struct pending_message *)out;
    if (out->emit != output_emit || m->is_of_handler || m->is_sent || m->saved != NULL)
        return true;
    const bool is_ahead = search->receiver == NULL || output_reaches(m, search->receiver);
    m->is_sent = is_ahead && search->worker != NULL;
    if (m->is_sent)
        m->send(search->worker, m);
    search->is_overtaken = search->is_overtaken || (is_ahead && !m->is_sent);
    search->unsent += !m->is_sent;
    return --search->unvisited > 0;
}

/* Sends what init and restore have for the receiver. False: some of it remains, since w is NULL. */
static bool output_send_start(struct step *s, struct worker *w, const struct output_receiver *receiver)
{
    struct output_search search = {.worker = w, .receiver = receiver, .unvisited = s->unsent.of_start};
    if (search.unvisited > 0)
        gate_visit_output(s->gate, output_visit_start, &search);
    s->unsent.of_start = search.unsent;
    return !search.is_overtaken;
}

void output_send_early(struct step *s)
{
    gate_note_effect(s->coroutine);
    gate_wait(s->gate, s->coroutine->worker, s->coroutine); /* they follow the output of finished steps */
    (void)output_send_start(s, s->coroutine->worker, NULL);
}

/* Only a call builds the index, so a step that just sends allocates nothing for it. */
static void output_index(struct step_unsent *unsent)
{
    for (struct hash_node *node; (node = unsent->unindexed) != NULL;) {
        struct pending_message *m = container_of(node, struct pending_message, address);
        unsent->unindexed = node->next;
        if (hash_table_find(&unsent->by_address, node->hash) != NULL)
            continue;
        hash_table_must_add(&unsent->by_address, node);
        if (m->reaches != NULL) {
            m->next_publication = unsent->publications;
            unsent->publications = m;
        }
    }
}

/* Whether the handler has an unsent message for the receiver. */
static bool output_is_held_for(struct step_unsent *unsent, const struct output_receiver *receiver)
{
    output_index(unsent);
    for (const struct pending_message *m = unsent->publications; m != NULL; m = m->next_publication)
        if (output_reaches(m, receiver))
            return true;
    return hash_table_find(&unsent->by_address, receiver->by_id) != NULL ||
           hash_table_find(&unsent->by_address, receiver->by_server) != NULL;
}

/* A process that waited for its casts to itself would wait for ever. */
int output_await_casts(struct gate *g, struct worker *w, struct coroutine *c, const struct dispatch *call,
                       uint32_t tolerated)
{
    if (call->request == NULL || !cast_outbox_has_streams(g->outbox, false))
        return MESH_OK;
    const struct store_id own = gate_id(g);
    if (c->step != NULL &&
        output_address_of_request(call->request) == output_address_of_id(own.capability, own.module, own.id))
        return MESH_OK;
    const uint32_t timeout_ms = call->timeout_ms != 0 ? call->timeout_ms : call->request->timeout_ms;
    return saved_casts_await(g, w, c, call->request, tolerated,
                             dispatch_deadline_ns(clock_now_ns(), timeout_ms, c->deadline_ns));
}

int output_admit_call(struct worker *w, struct coroutine *c, const struct dispatch *call)
{
    struct step *s = c->step;
    const bool is_blocking = c != coroutine_here();
    if (!actor_is_typed(c->self.actor))
        return MESH_OK;
    if (is_blocking && output_may_precede(s->gate, call) &&
        gate_wait_in_thread(s->gate, NULL, call->timeout_ms) != MESH_OK)
        return MESH_ETIMEOUT;
    const int rc = is_blocking ? output_await_casts(s->gate, NULL, c, call, 0) : MESH_OK;
    if (rc != MESH_OK || !output_is_held(s))
        return rc;
    const struct output_receiver receiver = output_receiver_of(c->self.runtime, call);
    if (output_send_start(s, w, &receiver) && !output_is_held_for(&s->unsent, &receiver))
        return MESH_OK;
    step_warn_of_overtaking(s->gate, is_blocking ? mesh_str("blocking") : step_method(s));
    return diagnosis_explain(
        "", MESH_ECONTEXT, "%s",
        "the call would overtake a message that waits for the step's save; call mesh_commit first");
}

/* ---- Messages ahead of a task's call ---- */

void output_mark(const struct step *s, struct step_mark *mark)
{
    struct gate *g = s->gate;
    const uint64_t receivers = g->receivers | (s->has_sent ? g->current_receivers : 0);
    if ((receivers != 0 || cast_outbox_has_streams(g->outbox, false)) && actor_is_typed(s->coroutine->self.actor))
        *mark = (struct step_mark){g->class->state_ops, g, g->step, receivers, s->held_count, true};
}

struct output_task_call {
    const struct step_mark *mark;
    struct output_receiver receiver;
};

/* Runs under the gate's lock, so it cannot look up the subscribers of a publication. */
static bool output_is_ahead_of_task(const struct pending_output *out, const void *context)
{
    const struct output_task_call *call = context;
    const struct pending_message *m = (const struct pending_message *)out;
    return out->emit == output_emit && call->mark->gate->step == call->mark->step && m->number < call->mark->count &&
           m->is_of_handler && m->reaches == NULL && output_reaches(m, &call->receiver);
}

int output_admit_task_call(struct worker *w, struct coroutine *c, struct step_mark *mark, const struct dispatch *call)
{
    const struct output_task_call own = {mark, output_receiver_of(c->self.runtime, call)};
    if (!output_filter_has(mark->receivers, own.receiver.by_id) &&
        !output_filter_has(mark->receivers, own.receiver.by_server))
        return output_await_casts(mark->gate, w, c, call, 0);
    const struct gate_query query = {output_is_ahead_of_task, &own, !mark->may_be_awaited};
    const bool is_last_wait = !gate_runs_step(mark->gate, mark->step);
    const int refusal = w == NULL ? gate_wait_in_thread(mark->gate, &query, call->timeout_ms)
                        : gate_wait_behind(mark->gate, w, c, &query) ? MESH_OK
                                                                     : MESH_ECONTEXT;
    if (refusal == MESH_ECONTEXT)
        step_warn_of_overtaking(mark->gate, mesh_str("task"));
    if (refusal != MESH_OK)
        return refusal;
    const int rc = output_await_casts(mark->gate, w, c, call, 0);
    if (is_last_wait && !cast_outbox_has_streams(mark->gate->outbox, false)) {
        gate_release(mark->gate);
        mark->gate = NULL;
    }
    return rc;
}

/* ---- Asynchronous calls ----
 *
 * A handler cannot wait in mesh_call_async. So its call follows the output of the finished steps through the gate, and
 * then their saved casts through the outbox. Its deadline runs meanwhile. */

struct output_call_copy {
    struct pending_output output; /* first */
    struct cast_outbox_call call;
    struct gate *gate; /* which emits it */
    struct class *class;
    struct message *message;
    uint64_t address;
    mesh_bytes id;
    uint8_t bytes[];
};

static void output_send_call(struct worker *w, struct cast_outbox_call *call, int error)
{
    struct output_call_copy *held = container_of(call, struct output_call_copy, call);
    struct message *m = held->message;
    struct runtime *rt = m->runtime;
    struct route r;
    route_init(&r, held->class, held->id, (mesh_term){0}, 0);
    r.message = m;
    route_prepare(rt, w, &r);
    if (error != MESH_OK || (error = route_to_id(rt, w, &r)) != MESH_OK)
        ticket_end(rt, w, m, error, (mesh_term){0}, 0, NULL);
    free(held);
}

static void output_emit_call(struct worker *w, struct pending_output *out, int outcome)
{
    struct output_call_copy *held = (struct output_call_copy *)out;
    if (outcome != MESH_OK || !cast_outbox_add_call(held->gate->outbox, held->address, &held->call))
        output_send_call(w, &held->call, outcome == MESH_OK ? MESH_OK : MESH_ENOTSAVED);
}

bool output_hold_call(struct coroutine *c, const struct route *r)
{
    struct gate *g = c->step->gate;
    if ((g->receivers == 0 && g->outbox == NULL) || !actor_is_typed(c->self.actor))
        return false;
    const uint64_t address = output_address_of_id(r->class->capability_name, r->class->module_name, r->id);
    if (!output_filter_has(g->receivers, address) && !cast_outbox_is_busy_for(g->outbox, address))
        return false;
    struct output_call_copy *held = must_calloc(1, sizeof *held + r->id.len);
    *held = (struct output_call_copy){
        {.emit = output_emit_call}, {output_send_call}, g, r->class, r->message, address, r->id};
    held->id.data = memcpy(held->bytes, r->id.data, r->id.len);
    if (r->init_arg.data != NULL && payload_set_slow(&r->message->init_arg, r->init_arg) != MESH_OK)
        output_send_call(NULL, &held->call, MESH_ENOMEM);
    else if (!gate_add_behind(g, &held->output))
        output_emit_call(NULL, &held->output, MESH_OK);
    return true;
}

/* ---- Casts ---- */

struct output_cast_copy {
    struct pending_message message; /* first */
    mesh_request request;
    struct tracing_copy trace;
    uint8_t bytes[];
};

void output_send_request(struct worker *w, const mesh_request *r, const mesh_trace *trace)
{
    const int rc = call_cast_traced(w->runtime, w, r, trace);
    if (rc != MESH_OK) { /* the statistics have it as a refusal */
        discard(w->runtime, w, DISCARD_CAST, discard_cause_of(rc));
        discard_log_cast(w->runtime, discard_cause_of(rc), mesh_str(r->capability), mesh_str(r->module), rc);
    }
}

static void output_send_cast(struct worker *w, struct pending_message *m)
{
    const struct output_cast_copy *cast = (struct output_cast_copy *)m;
    output_send_request(w, &cast->request, tracing_from_copy(&cast->trace));
}

/* A row gains nothing for a receiver that is known not to be durable: it would be deleted before the cast is sent. */
bool output_may_save(const struct step *s, const struct class *class)
{
    return (class->durable || class->absent) && actor_is_typed(s->coroutine->self.actor);
}

struct output_saving {
    struct step *step;
    bool changes;
    int rc;
};

static bool output_save_cast(struct pending_output *out, void *context)
{
    struct output_saving *saving = context;
    struct pending_message *m = (struct pending_message *)out;
    if (out->emit != output_emit || !m->is_savable || m->is_sent || m->saved != NULL ||
        (!saving->changes && !cast_outbox_is_busy_for(saving->step->gate->outbox, m->address.hash)))
        return true;
    const struct output_cast_copy *cast = (struct output_cast_copy *)m;
    saving->rc = saved_casts_add(saving->step, &cast->request, tracing_from_copy(&cast->trace), &m->saved);
    return saving->rc == MESH_OK;
}

int output_save_casts(struct step *s, bool changes)
{
    struct output_saving saving = {s, changes, MESH_OK};
    if (changes || cast_outbox_has_streams(s->gate->outbox, false))
        gate_visit_output(s->gate, output_save_cast, &saving);
    if (saving.rc != MESH_OK || s->waiting_cast == NULL || (!changes && !s->saves_waiting_cast))
        return saving.rc;
    const int rc = saved_casts_add_last(s, s->waiting_cast, tracing_of(s->coroutine));
    s->waiting_cast = rc == MESH_OK ? NULL : s->waiting_cast;
    return rc;
}

int output_cast(struct runtime *rt, struct worker *w, struct coroutine *c, const mesh_request *request)
{
    const size_t module = strlen(request->module) + 1, capability = strlen(request->capability) + 1;
    struct class *class;
    step_on_send(c);
    int rc = output_check_room(c->step);
    if (rc != MESH_OK || (rc = runtime_class(rt, w, request->module, request->capability, &class)) != MESH_OK)
        return rc;
    const bool is_savable = output_may_save(c->step, class);
    if (class->durable && !is_savable)
        c->self.requests.notes |= NOTED_CAST;
    class_release(class);
    if (is_savable && (rc = saved_casts_check_room(c->step)) != MESH_OK)
        return rc;
    const size_t bytes = sizeof(struct output_cast_copy) + module + capability + request->id.len +
                         request->payload.len + request->init_arg.len;
    struct output_cast_copy *cast = malloc(bytes);
    if (cast == NULL)
        return MESH_ENOMEM;
    uint8_t *at = cast->bytes;
    cast->message = (struct pending_message){.send = output_send_cast, .is_savable = is_savable};
    c->step->unsent.savable += is_savable;
    cast->trace = tracing_keep(tracing_of(c));
    cast->request = *request;
    cast->request.module = output_copy(&at, request->module, module);
    cast->request.capability = output_copy(&at, request->capability, capability);
    cast->request.id.data = output_copy(&at, request->id.data, request->id.len);
    cast->request.payload = output_copy_term(&at, request->payload);
    cast->request.init_arg = output_copy_term(&at, request->init_arg);
    output_hold(c->step, &cast->message, output_address_of_request(request), bytes);
    return MESH_OK;
}

/* ---- Casts to servers ---- */

struct output_server_copy {
    struct pending_message message; /* first */
    struct call_server to;
    mesh_pid pid;
    uint64_t from;
    struct tracing_copy trace;
    uint8_t bytes[];
};

static void output_send_server_cast(struct worker *w, struct pending_message *m)
{
    const struct output_server_copy *s = (struct output_server_copy *)m;
    struct runtime *rt = w->runtime;
    const struct signal cast = {.kind = MESSAGE_CAST, .is_accepted = true, .term = s->to.message, .trace = s->to.trace};
    if (s->to.number != 0)
        output_count_drop(w, DISCARD_CAST, signal_push(rt, w, s->to.number, &cast));
    else if (rt->remote.call != NULL &&
             output_is_admitted(w, DISCARD_CAST, call_server_node(&s->to), cast.term.len, SEND_ACCEPTED))
        output_count_drop(w, DISCARD_CAST,
                          rt->remote.call(rt->remote.context, w, &s->to, s->from, NULL, &(uint64_t){0}));
}

int output_server_cast(struct coroutine *c, const struct call_server *to)
{
    const size_t bytes = sizeof(struct output_server_copy) + to->name.len + to->node.len + to->message.len;
    if (output_check_room(c->step) != MESH_OK)
        return MESH_ELIMIT;
    struct output_server_copy *s = malloc(bytes);
    if (s == NULL)
        return MESH_ENOMEM;
    uint8_t *at = s->bytes;
    s->message = (struct pending_message){.send = output_send_server_cast};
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
    output_hold(c->step, &s->message, output_address_of_server(to), bytes);
    return MESH_OK;
}

/* ---- Messages and exit signals ---- */

struct output_signal_copy {
    struct pending_message message; /* first */
    mesh_pid pid;
    struct signal signal;
    uint8_t bytes[];
};

static void output_send_signal(struct worker *w, struct pending_message *m)
{
    const struct output_signal_copy *s = (struct output_signal_copy *)m;
    const enum send_rank rank = s->signal.kind == MESSAGE_INFO ? SEND_ACCEPTED : SEND_FORCED;
    if (output_is_admitted(w, DISCARD_INFO, mesh_str(s->pid.node), s->signal.term.len, rank))
        output_count_drop(w, DISCARD_INFO, signal_push_to_pid(w->runtime, w, &s->pid, &s->signal));
}

int output_signal(struct coroutine *c, const mesh_pid *pid, const struct signal *signal)
{
    const size_t bytes = sizeof(struct output_signal_copy) + signal->term.len;
    const struct call_server to = {.number = runtime_number(c->self.runtime, pid), .pid = pid};
    if (output_check_room(c->step) != MESH_OK)
        return MESH_ELIMIT;
    struct output_signal_copy *s = malloc(bytes);
    if (s == NULL)
        return MESH_ENOMEM;
    uint8_t *at = s->bytes;
    s->message = (struct pending_message){.send = output_send_signal};
    s->pid = *pid;
    s->signal = *signal;
    s->signal.is_accepted = signal->kind == MESSAGE_INFO;
    s->signal.from = actor_number(c->self.actor);
    s->signal.term = output_copy_term(&at, signal->term);
    output_hold(c->step, &s->message, output_address_of_server(&to), bytes);
    return MESH_OK;
}

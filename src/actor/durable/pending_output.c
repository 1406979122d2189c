/* Pending output of a durable process: its casts and signals are copied into its gate (gate.h), and sent when their
 * step is saved. A link to another node then accepts them however full it is, since it had room when the handler sent
 * them. The limit on unsaved bytes bounds that excess. A typed step may also save its casts as rows (saved_casts.h),
 * and does so instead of refusing one. Each copy is one allocation that ends with its variable-length data. */
#include "actor/durable/pending_output.h"

#include <stdlib.h>
#include <string.h>

#include "actor/durable/delivery/delivery.h"
#include "actor/durable/gate.h"
#include "actor/durable/posts/cast_outbox.h"
#include "actor/durable/posts/saved_casts.h"
#include "actor/durable/step.h"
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
#include "base/term/frame/frame.h"
#include "base/term/local_buf.h"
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

/* Counts a message as discarded if its send has failed with rc. The handler has returned, and so cannot get the
 * error. */
static void output_count_drop(struct runtime *rt, struct worker *w, enum discard_kind kind, int rc)
{
    if (rc == MESH_ENOPROCESS)
        discard(rt, w, kind, DISCARD_NO_PROCESS);
    else if (rc != MESH_OK)
        discard_message(rt, w, CLASS_UNLISTED, kind, discard_cause_of(rc));
}

/* ---- Receivers ----
 *
 * A gate records the receivers of its pending output in a Bloom filter of one word. So a call to any other process
 * seldom waits for a commit, and the steps that make such calls can still share their commits. */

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
    return g->process.receivers != 0 &&
           output_filter_has(g->process.receivers, call->request != NULL ? output_address_of_request(call->request)
                                                                         : output_address_of_server(call->server));
}

/* The receiver of a call, with each address that this node knows for it. */
struct output_receiver {
    uint64_t by_id, by_server; /* the hashes of the two addresses; 0 if an address is unknown */
    uint64_t number;           /* the process number if the receiver runs on this node, or 0 */
};

/* Finds the addresses of a call's receiver. A local process has two: its id and its pid. Not inlined, because of the
 * buffer for the id. */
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
        m->send(w->runtime, w, m);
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
    s->gate->process.has_effect = true;
    if (m->reaches == NULL)
        s->gate->process.current_receivers |= output_filter_bits(address);
    else if (!m->is_of_handler) /* a task must send such a publication early if its callee subscribes */
        s->gate->process.current_receivers = UINT64_MAX;
    gate_add_output(s->gate, &m->output, bytes);
}

void output_hold_publication(struct step *s, struct pending_message *m, mesh_bytes topic, size_t bytes)
{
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
    struct gate *gate;
    struct worker *worker;                  /* the running worker, or NULL */
    const struct output_receiver *receiver; /* the receiver whose messages are sent; NULL: all receivers */
    uint32_t unvisited, unsent;
    bool is_behind; /* a message must wait behind saved casts, so all later ones wait too */
};

static bool output_visit_start(struct pending_output *out, void *context)
{
    struct output_search *search = context;
    struct pending_message *m = (struct pending_message *)out;
    if (out->emit != output_emit || m->is_of_handler || m->is_sent || m->saved != NULL)
        return true;
    if (search->receiver == NULL)
        search->is_behind = search->is_behind || cast_outbox_is_busy_for(search->gate->outbox, m->address.hash);
    m->is_sent = search->receiver != NULL ? output_reaches(m, search->receiver) : !search->is_behind;
    if (m->is_sent)
        m->send(search->gate->runtime, search->worker, m);
    search->unsent += !m->is_sent;
    return --search->unvisited > 0;
}

/* Sends the messages that init and restore have for the receiver. */
static void output_send_start(struct step *s, struct worker *w, const struct output_receiver *receiver)
{
    struct output_search search = {s->gate, w, receiver, .unvisited = s->unsent.of_start};
    if (search.unvisited > 0)
        gate_visit_output(s->gate, output_visit_start, &search);
    s->unsent.of_start = search.unsent;
}

void output_send_early(struct step *s)
{
    gate_note_effect(s->coroutine);
    /* The early messages must not overtake the output of finished steps. */
    gate_wait(s->gate, s->coroutine->worker, s->coroutine);
    output_send_start(s, s->coroutine->worker, NULL);
}

/* Adds the handler's new messages to the index by address. Only a call needs the index, so a step that just sends
 * messages allocates nothing for it. */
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

/* A step does not wait for the casts to its own process, because they cannot arrive while it runs. */
int output_await_casts(struct gate *g, struct worker *w, struct coroutine *c, const struct dispatch *call,
                       uint32_t tolerated)
{
    if (!cast_outbox_has_streams(g->outbox, false))
        return MESH_OK;
    const mesh_request *to = call->request;
    const uint64_t address = to != NULL ? output_address_of_request(to) : output_receiver_of(g->runtime, call).by_id;
    const struct store_id own = gate_id(g);
    if (address == 0 || (c->step != NULL && address == output_address_of_id(own.capability, own.module, own.id)))
        return MESH_OK;
    const uint32_t timeout_ms = call->timeout_ms != 0 || to == NULL ? call->timeout_ms : to->timeout_ms;
    return saved_casts_await(g, w, c, address, tolerated,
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
    output_send_start(s, w, &receiver);
    if (!output_is_held_for(&s->unsent, &receiver))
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
    const bool follows_start = s->unsent.of_start > 0;
    const uint64_t receivers = g->process.receivers | (s->has_sent || follows_start ? g->process.current_receivers : 0);
    if ((receivers != 0 || cast_outbox_has_streams(g->outbox, false)) && actor_is_typed(s->coroutine->self.actor))
        *mark = (struct step_mark){g->class->state_ops, g, g->step, receivers, s->held_count, follows_start, true};
}

struct output_task_call {
    const struct step_mark *mark;
    struct output_receiver receiver;
};

/* Whether `out` is a message that must be sent before the task's call. It runs under the gate's lock, so it cannot look
 * up the subscribers of a publication. */
static bool output_is_ahead_of_task(const struct pending_output *out, const void *context)
{
    const struct output_task_call *call = context;
    const struct pending_message *m = (const struct pending_message *)out;
    return out->emit == output_emit && call->mark->gate->step == call->mark->step && m->number < call->mark->count &&
           (m->is_of_handler || !call->mark->may_be_awaited) && m->reaches == NULL &&
           output_reaches(m, &call->receiver);
}

/* Waits until the messages of finished steps have been sent, and also those that precede the task's step_mark and need
 * not be sent early. */
static int output_await_marked(struct worker *w, struct coroutine *c, const struct output_task_call *own,
                               const struct dispatch *call)
{
    struct gate *g = own->mark->gate;
    const struct gate_query query = {output_is_ahead_of_task, own, !own->mark->may_be_awaited};
    const int rc = w == NULL                           ? gate_wait_in_thread(g, &query, call->timeout_ms)
                   : gate_wait_behind(g, w, c, &query) ? MESH_OK
                                                       : MESH_ECONTEXT;
    if (rc == MESH_ECONTEXT)
        step_warn_of_overtaking(g, mesh_str("task"));
    return rc == MESH_OK ? output_await_casts(g, w, c, call, 0) : rc;
}

/* Sends the messages of init and restore ahead of a task's call, as soon as their step awaits a task. If the step ends
 * first, it sends them itself. */
static int output_send_start_for_task(struct worker *w, struct coroutine *c, const struct output_task_call *own,
                                      const struct dispatch *call)
{
    struct gate *g = own->mark->gate;
    const uint64_t until_ns = dispatch_deadline_ns(clock_now_ns(), call->timeout_ms, 0);
    int rc = MESH_OK;
    for (uint64_t pause_ns = 0; rc == MESH_OK; rc = step_pause(w, c, NULL, &pause_ns)) {
        if (!gate_runs_step(g, own->mark->step))
            return output_await_marked(w, c, own, call);
        struct step *s = step_borrow(g);
        if (s != NULL && g->step == own->mark->step) {
            output_send_start(s, w, &own->receiver);
            step_lend(s);
            return MESH_OK;
        }
        if (s != NULL)
            step_lend(s);
        if (until_ns != 0 && clock_now_ns() >= until_ns)
            return MESH_ETIMEOUT;
    }
    return rc;
}

int output_admit_task_call(struct worker *w, struct coroutine *c, struct step_mark *mark, const struct dispatch *call)
{
    const struct output_task_call own = {mark, output_receiver_of(c->self.runtime, call)};
    if (!output_filter_has(mark->receivers, own.receiver.by_id) &&
        !output_filter_has(mark->receivers, own.receiver.by_server))
        return output_await_casts(mark->gate, w, c, call, 0);
    const bool is_last_wait = !gate_runs_step(mark->gate, mark->step);
    int rc = output_await_marked(w, c, &own, call);
    if (rc == MESH_OK && !is_last_wait && mark->follows_start && mark->may_be_awaited)
        rc = output_send_start_for_task(w, c, &own, call);
    if (rc == MESH_OK && is_last_wait && !cast_outbox_has_streams(mark->gate->outbox, false)) {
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
    struct pending_output output; /* must be the first member */
    struct cast_outbox_call call;
    struct gate *gate; /* the gate that emits this call */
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
    route_init(&r, held->class, held->id, (mesh_term){0});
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
    if ((g->process.receivers == 0 && g->outbox == NULL) || !actor_is_typed(c->self.actor))
        return false;
    const uint64_t address = output_address_of_id(r->class->capability_name, r->class->module_name, r->id);
    if (!output_filter_has(g->process.receivers, address) && !cast_outbox_is_busy_for(g->outbox, address))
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
    struct pending_message message; /* must be the first member */
    mesh_request request;
    struct tracing_copy trace;
    bool saves_with_change;
    uint8_t bytes[];
};

void output_send_request(struct runtime *rt, struct worker *w, const mesh_request *r, const mesh_trace *trace)
{
    const int rc = call_cast_of_step(rt, w, r, trace);
    /* The statistics already count a failed send as a refusal. */
    if (rc != MESH_OK) {
        discard(rt, w, DISCARD_CAST, discard_cause_of(rc));
        discard_log_cast(rt, discard_cause_of(rc), mesh_str(r->capability), mesh_str(r->module), rc);
    }
}

static void output_send_cast(struct runtime *rt, struct worker *w, struct pending_message *m)
{
    const struct output_cast_copy *cast = (struct output_cast_copy *)m;
    output_send_request(rt, w, &cast->request, tracing_from_copy(&cast->trace));
}

/* A local mailbox takes accepted casts even beyond its own limit, so for a local receiver only the limit on all
 * mailboxes together matters. */
bool output_has_room_for(struct runtime *rt, struct worker *w, const mesh_request *cast)
{
    struct process_info info;
    struct class *class;
    if (runtime_class(rt, w, cast->module, cast->capability, &class) != MESH_OK)
        return true; /* the send will report this error */
    const uint64_t number = class->absent ? 0 : route_number(rt, class, cast->id);
    bool has_room = true;
    if (number != 0 && backlog_is_nearly_full(rt, class))
        has_room = !route_inspect(rt, number, &info, NULL) || info.messages < BACKLOG_SHORT;
    else if (number == 0 && rt->routing.admit_cast != NULL)
        has_room = rt->routing.admit_cast(rt->routing.context, class, cast->id, cast->payload.len);
    class_release(class);
    return has_room;
}

bool output_saves_with_change(const struct class *class)
{
    return class->durable || class->absent;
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
    if (out->emit != output_emit || m->send != output_send_cast || m->is_sent || m->saved != NULL)
        return true;
    const struct output_cast_copy *cast = (struct output_cast_copy *)m;
    struct step *s = saving->step;
    if ((saving->changes && cast->saves_with_change) || cast_outbox_is_busy_for(s->gate->outbox, m->address.hash) ||
        !output_has_room_for(s->gate->runtime, s->coroutine->worker, &cast->request))
        saving->rc = saved_casts_add(s, &cast->request, m->address.hash, tracing_from_copy(&cast->trace), &m->saved);
    return saving->rc == MESH_OK;
}

int output_save_casts(struct step *s, bool changes)
{
    struct output_saving saving = {s, changes, MESH_OK};
    if (s->unsent.has_typed_cast)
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
    const bool is_typed = actor_is_typed(c->self.actor), saves_with_change = output_saves_with_change(class);
    if (class->durable && !is_typed)
        c->self.requests.notes |= NOTED_CAST;
    class_release(class);
    if (is_typed && (rc = saved_casts_check_room(c->step)) != MESH_OK)
        return rc;
    if (!is_typed && !output_has_room_for(rt, w, request)) {
        delivery_excuse_failure(c);
        return MESH_EBUSY;
    }
    LOCAL_BUF(term);
    mesh_term payload = request->payload;
    /* The cast may be saved as a row, so its payload must be a term. */
    if (frame_to_term(&payload, &term) != MESH_OK)
        return MESH_ENOMEM;
    const size_t bytes =
        sizeof(struct output_cast_copy) + module + capability + request->id.len + payload.len + request->init_arg.len;
    struct output_cast_copy *cast = malloc(bytes);
    if (cast == NULL)
        return MESH_ENOMEM;
    uint8_t *at = cast->bytes;
    cast->message = (struct pending_message){.send = output_send_cast};
    cast->saves_with_change = saves_with_change;
    c->step->unsent.has_typed_cast = is_typed;
    cast->trace = tracing_keep(tracing_of(c));
    cast->request = *request;
    cast->request.module = output_copy(&at, request->module, module);
    cast->request.capability = output_copy(&at, request->capability, capability);
    cast->request.id.data = output_copy(&at, request->id.data, request->id.len);
    cast->request.payload = output_copy_term(&at, payload);
    cast->request.init_arg = output_copy_term(&at, request->init_arg);
    output_hold(c->step, &cast->message, output_address_of_request(request), bytes);
    return MESH_OK;
}

/* ---- Casts to servers ---- */

struct output_server_copy {
    struct pending_message message; /* must be the first member */
    struct call_server to;
    mesh_pid pid;
    uint64_t from;
    struct tracing_copy trace;
    uint8_t bytes[];
};

static void output_send_server_cast(struct runtime *rt, struct worker *w, struct pending_message *m)
{
    const struct output_server_copy *s = (struct output_server_copy *)m;
    const struct signal cast = {.kind = MESSAGE_CAST, .is_accepted = true, .term = s->to.message, .trace = s->to.trace};
    if (s->to.number != 0)
        output_count_drop(rt, w, DISCARD_CAST, signal_push(rt, w, s->to.number, &cast));
    else if (rt->remote.call != NULL && signal_link_admits(rt, call_server_node(&s->to), cast.term.len, SEND_OF_STEP))
        output_count_drop(rt, w, DISCARD_CAST,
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
    struct pending_message message; /* must be the first member */
    mesh_pid pid;
    struct signal signal;
    uint8_t bytes[];
};

static void output_send_signal(struct runtime *rt, struct worker *w, struct pending_message *m)
{
    const struct output_signal_copy *s = (struct output_signal_copy *)m;
    if (signal_link_admits(rt, mesh_str(s->pid.node), s->signal.term.len, SEND_OF_STEP))
        output_count_drop(rt, w, DISCARD_INFO, signal_push_to_pid(rt, w, &s->pid, &s->signal));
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

/* Serving the calls of live clients: see serve.h.
 *
 * The outcome of a join is *watched*. If one of the process's own handlers replies, the audience changes at once,
 * between the events that this handler sends. Any other outcome reaches the process as a signal.
 *
 * A process that a client has started without a saved state is *tentative*, and its requests are watched too. It is
 * confirmed when it accepts a join or a request, or gets a call or cast that is not a client's. If instead all watched
 * calls have ended, it ends as by mesh_stop or mesh_forget. Only the process itself counts those calls, so it cannot
 * end between another thread's reply and the signal that reports it.
 *
 * A call without a reply is no refusal: its handler may have done its work. So that call confirms the process too, if
 * the work has had an effect that erasing the state would not undo. A failed step erases nothing that is saved. */
#include "actor/live/serve.h"

#include <assert.h>

#include <mesh/pattern.h>

#include "actor/durable/durable.h"
#include "actor/durable/gate.h"
#include "actor/durable/rows.h"
#include "actor/live/audience.h"
#include "actor/live/clients.h"
#include "actor/live/hook_terms.h"
#include "actor/live/join_data.h"
#include "actor/live/outlet.h"
#include "actor/live/turns.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/message/timers.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/reload/versions.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/term/local_buf.h"
#include "base/term/nil.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/load.h"

/* ---- Calls that run no handler ---- */

static void serve_leaves(struct coroutine *c, struct actor *a, mesh_bytes ids)
{
    for (size_t at = 0; at + sizeof(uint64_t) <= ids.len; at += sizeof(uint64_t)) {
        struct audience_client *client = audience_find(a, load_le64((const uint8_t *)ids.data + at));
        if (client != NULL)
            audience_remove(c, c->worker, client, AUDIENCE_DEPARTED);
    }
}

static struct audience_client *serve_find_joined(const struct actor *a, uint64_t id)
{
    struct audience_client *client = audience_find(a, id);
    return client != NULL && client->state == AUDIENCE_JOINED ? client : NULL;
}

/* Returns whether a client's call must go on to a step, and otherwise sets *error to its outcome. A :check that fails
 * in a durable process takes a step, so that its reply follows the stream's last messages through the gate. */
static bool serve_needs_step(struct coroutine *c, struct actor *a, mesh_term body, int *error)
{
    mesh_reader event; /* events are frequent, and a reader is cheaper than a pattern */
    uint64_t number;
    mesh_bytes ids;
    *error = MESH_ENOPROCESS;
    if (a->class->capability->supervised)
        return false;
    if (clients_open_tuple(body, "event", 4, &event) && mesh_read_uint(&event, &number) == MESH_OK)
        return serve_find_joined(a, number) != NULL;
    if (mesh_match(body, "{:check, ~u}", &number) == MESH_OK) {
        *error =
            audience_find_stream(a, number) != NULL || audience_find(a, number) != NULL ? MESH_OK : MESH_ENOPROCESS;
        return *error != MESH_OK && a->class->durable && actor_has_started(a);
    }
    if (mesh_match(body, "{:leave, ~b}", &ids) != MESH_OK)
        return true;
    serve_leaves(c, a, ids);
    *error = MESH_OK;
    return false;
}

static bool serve_admit(struct coroutine *c, struct actor *a, struct message *m)
{
    struct runtime *rt = c->self.runtime;
    int error;
    turns_arrange(c->worker, a, m);
    if (serve_needs_step(c, a, message_term(m), &error))
        return true;
    m->pid = actor_number(a);
    if (error == MESH_OK)
        ticket_answer_on(rt, c->worker, (mesh_from){m, ticket_value(m)}, term_nil());
    else
        ticket_fail(rt, c->worker, m, error, (mesh_term){0});
    message_unref(rt, c->worker, m);
    return false;
}

/* ---- Version checks ----
 *
 * In a partition, another node may run a durable process and save steps that the clients here do not hear. Only the
 * store can tell, so a process with clients asks it regularly. It does so even if no node is lost, because the
 * other node may never have had a link to this one. */

enum { SERVE_VERIFY_MS = 5000 };

static bool serve_needs_checks(const struct coroutine *c, const struct actor *a)
{
    return a->class->durable && store_is_shared(c->self.runtime->durable->store);
}

static void serve_schedule_tick(struct coroutine *c, struct actor *a)
{
    const uint64_t at_ns = c->worker->now_ns + SERVE_VERIFY_MS * UINT64_C(1000000);
    audience_of(a)->tick_ns = at_ns;
    timers_signal_at(c->worker, at_ns, actor_number(a), MESSAGE_CLIENTS, 0);
}

/* Checks the stored version if that is due. A tick before tick_ns is for presence, or was scheduled by an earlier
 * audience. */
static void serve_on_tick(struct coroutine *c, struct actor *a)
{
    struct audience *r = audience_of(a);
    if (r->tick_ns == 0 || clock_now_ns() < r->tick_ns)
        return;
    assert(c->step != NULL);
    serve_schedule_tick(c, a);
    /* A save in flight checks the version too. More checks would only pile up behind a store that does not answer. */
    if (list_is_empty(&r->outlets) || gate_is_busy(c->step->gate) || store_is_stalled(c->self.runtime->durable->store))
        return;
    outlet_verify(c, container_of(r->outlets.next, struct outlet, link));
}

/* ---- Calls that run the handler ---- */

/* Marks a call as watched. The effects of `init` are set aside, so that they do not confirm a tentative process.
 * Otherwise a timer or reminder set in `init` would let any user create a state. */
static void serve_watch(struct coroutine *c, struct actor *a, struct message *m)
{
    if (audience_of(a)->watched++ == 0 && c->step != NULL) {
        c->step->gate->process.has_effect = false;
        audience_of(a)->init_reminders = rows_count(c->step->gate->rows, STORE_REMINDER);
        audience_of(a)->init_fetches = rows_count(c->step->gate->rows, STORE_FETCH);
    }
    m->watched = true;
}

/* Returns the id of the client that a call asks to join, or 0. */
static uint64_t serve_joining_id(const struct message *m)
{
    uint64_t id = 0;
    (void)mesh_match(message_term(m), "{:join, %{id: ~u}, _, _}", &id);
    return id;
}

/* Checks the call m, and builds its message for the handler, unless that is `term` itself. */
static int serve_prepare(struct coroutine *c, struct actor *a, struct message *m, mesh_term term, mesh_buf *message)
{
    mesh_term client, payload;
    mesh_client read;
    mesh_bytes name;
    mesh_pid endpoint;
    uint64_t id;
    mesh_reader r;
    if (clients_open_tuple(term, "event", 4, &r) && mesh_read_uint(&r, &id) == MESH_OK &&
        mesh_read_binary(&r, &name) == MESH_OK) {
        const struct audience_client *joined = serve_find_joined(a, id);
        payload = clients_last_element(&r);
        return joined != NULL ? mesh_build(message, "{:event, ~t, ~b, ~t}", audience_term_of(joined), name, payload)
                              : MESH_ENOPROCESS;
    }
    if (mesh_match(term, "{:check, _}") == MESH_OK)
        return MESH_ENOPROCESS;
    const bool joins =
        m->once != MESSAGE_ONCE_KEY && mesh_match(term, "{:join, ~t, ~t, ~p}", &client, &payload, &endpoint) == MESH_OK;
    if (joins || actor_is_tentative(a))
        serve_watch(c, a, m);
    if (hook_terms_read_request(term, &(mesh_hook_request){0}))
        return MESH_OK;
    if ((!joins && mesh_match(term, "{:request, ~t, ~b, _}", &client, &name) != MESH_OK) ||
        clients_read_client(client, &read) != MESH_OK)
        return MESH_EBADTERM;
    if (read.subject.len > 0)
        turns_note_subject(c->self.runtime);
    if (!joins)
        return MESH_OK;
    const int rc = mesh_build(message, "{:join, ~t, ~t}", client, payload);
    if (serve_needs_checks(c, a) && audience_of(a)->tick_ns == 0)
        serve_schedule_tick(c, a);
    return rc == MESH_OK ? audience_add(c, c->worker, read.id, client, &endpoint) : rc;
}

static int serve_run(struct coroutine *c, struct actor *a, struct message *m, mesh_term term)
{
    const uint64_t id = serve_joining_id(m);
    LOCAL_BUF(message);
    const int error = serve_prepare(c, a, m, term, &message);
    int rc = MESH_OK;
    if (error != MESH_OK)
        ticket_fail(c->self.runtime, c->worker, m, error, (mesh_term){0});
    else
        rc = process_run_client_call(c, a, m, message.len > 0 ? mesh_buf_term(&message) : term);
    struct audience_client *deferred = error == MESH_OK && id != 0 ? audience_find(a, id) : NULL;
    if (deferred != NULL && deferred->state == AUDIENCE_PENDING)
        deferred->first_missed = audience_of(a)->next_held;
    return rc;
}

/* ---- Outcomes ---- */

/* Whether this outcome of a watched call confirms a tentative process. A handler may drop a call to turn a stranger
 * away, after it has asked another process about them. So only saved work outweighs a drop. */
static bool serve_confirms(const struct coroutine *c, uint64_t outcome)
{
    if (outcome == CLIENTS_ACCEPTED || outcome == CLIENTS_REFUSED)
        return outcome == CLIENTS_ACCEPTED;
    assert((c->step != NULL) == c->self.actor->class->durable);
    const struct gate *g = c->step != NULL ? c->step->gate : NULL;
    const struct audience *r = audience_of(c->self.actor);
    return g != NULL && (g->process.posts != NULL || rows_count(g->rows, STORE_REMINDER) > r->init_reminders ||
                         rows_count(g->rows, STORE_FETCH) > r->init_fetches ||
                         (outcome == CLIENTS_EXPIRED && g->process.has_effect));
}

/* Acts on the outcome of a watched call. outcome->joining_id is the id of the joining client, or 0 if the call is no
 * join. is_late says that the outcome has come as a signal. */
static void serve_settle(struct coroutine *c, struct worker *w, const struct signal *outcome, bool is_late)
{
    struct actor *a = c->self.actor;
    struct audience *r = audience_of(a);
    struct audience_client *client = audience_find(a, outcome->joining_id);
    assert(r->watched > 0);
    r->watched--;
    if (serve_confirms(c, outcome->code))
        actor_confirm(a);
    if (client != NULL && client->state == AUDIENCE_PENDING) {
        if (outcome->code == CLIENTS_ACCEPTED)
            audience_accept(c, w, client, outcome->term, is_late);
        else
            audience_remove(c, w, client, outcome->code == CLIENTS_REFUSED ? AUDIENCE_REFUSED : AUDIENCE_DEPARTED);
    }
    if (r->watched == 0 && actor_is_tentative(a) && c->ending == NULL) {
        c->self.requests.stop = true;
        c->self.requests.forget = a->class->durable;
        c->self.requests.checkpoint = c->self.requests.checkpoint && outcome->code != CLIENTS_REFUSED;
    } else {
        audience_schedule(c, w);
    }
}

/* Whether m is a hook's request, and its reply refuses it. An invalid reply counts as a refusal, since the sender then
 * gets the status 500. */
static bool serve_refuses_hook(const struct message *m)
{
    if (!hook_terms_read_request(message_term(m), &(mesh_hook_request){0}))
        return false;
    const mesh_hook_outcome outcome = hook_terms_read_reply(payload_term(&m->reply));
    return outcome.error != MESH_OK || outcome.status >= 400;
}

/* Returns the signal that describes the outcome of the watched call m. Its term is a view into the reply. */
static struct signal serve_describe(const struct message *m)
{
    struct signal outcome = {.kind = MESSAGE_CLIENTS,
                             .code = m->error == MESH_ETIMEOUT ? CLIENTS_EXPIRED : CLIENTS_FAILED,
                             .joining_id = serve_joining_id(m)};
    /* A crash counts as a refusal: a typed process survives it, and must get no leave for a join that has failed. */
    if (m->error == MESH_ECRASHED)
        outcome.code = CLIENTS_REFUSED;
    if (m->error != MESH_OK)
        return outcome;
    const mesh_term reply = payload_term(&m->reply);
    const bool accepts = outcome.joining_id != 0 ? clients_is_acceptance(reply, &outcome.term)
                                                 : !clients_read_outcome(reply).refused && !serve_refuses_hook(m);
    outcome.code = accepts ? CLIENTS_ACCEPTED : CLIENTS_REFUSED;
    return outcome;
}

/* Settles a watched call when it is answered. The value of an acceptance travels in the stream, so the call's reply is
 * replaced. It says only whether the acceptance is sent (:sent), or the process may still end before that (:late). */
static void serve_on_reply(struct runtime *rt, struct worker *w, struct message *m)
{
    /* After an error, the actor of the running coroutine may be gone. */
    struct coroutine *c = m->error == MESH_OK ? coroutine_here() : NULL;
    const bool is_own =
        c != NULL && c->self.runtime == rt && c->self.actor != NULL && actor_number(c->self.actor) == m->pid;
    const struct signal outcome = serve_describe(m);
    m->watched = false;
    if (is_own)
        serve_settle(c, w, &outcome, false);
    else
        (void)signal_push(rt, w, m->pid, &outcome); /* if memory runs out, a join fails at its deadline */
    if (outcome.joining_id != 0 && outcome.code == CLIENTS_ACCEPTED) {
        payload_drop(&m->reply);
        (void)payload_set(&m->reply, m->inline_reply,
                          is_own ? mesh_constant("{:ok, :sent}") : mesh_constant("{:ok, :late}"));
    }
}

/* ---- Signals ---- */

static void serve_signal(struct coroutine *c, struct actor *a, const struct message *m)
{
    struct outlet *unsent = m->code == CLIENTS_UNSENT ? audience_find_stream(a, m->stream) : NULL;
    const struct signal outcome = {.code = m->code, .joining_id = m->joining_id, .term = message_term(m)};
    if (m->code == CLIENTS_DEPARTED)
        audience_deliver_left(c, c->worker);
    else if (m->code == CLIENTS_TICK)
        serve_on_tick(c, a);
    else if (m->code == CLIENTS_RESET || unsent != NULL)
        audience_close(c, c->worker, unsent, true);
    else if (m->code >= CLIENTS_ACCEPTED && m->code <= CLIENTS_FAILED)
        serve_settle(c, c->worker, &outcome, true);
}

enum fate serve_handle(struct coroutine *c, struct actor *a, struct message *m)
{
    if (actor_has_clients(a))
        serve_signal(c, a, m);
    return process_after_handler(c->self.runtime, c, a, m, MESH_OK);
}

static bool serve_on_down(struct coroutine *c, struct actor *a, const struct message *m)
{
    struct outlet *o = audience_find_monitor(a, m->ref);
    if (o == NULL)
        return false;
    (void)relation_remove(&a->relations->watching, 0, m->ref);
    audience_close(c, c->worker, o, mesh_match(message_term(m), ":system_limit") == MESH_OK);
    return true;
}

static void serve_reset(struct coroutine *c)
{
    assert(actor_has_clients(c->self.actor));
    audience_close(c, c->worker, NULL, true);
}

/* Makes the clients of a list join again: all, or those whose data the running step has set. */
static void serve_lose_changed(struct coroutine *c, struct list *clients, bool all)
{
    LIST_FOR_EACH_SAFE (struct audience_client, client, clients, link)
        if (all || join_data_is_of_step(client, c->step->gate->step))
            audience_end(c, c->worker, client, MESH_ELOST);
}

/* Handles an undone step. The held events may come from that step, and so may the presence state that was last sent to
 * a gateway, so neither is used again. */
static void serve_on_undo(struct coroutine *c, bool restores)
{
    struct audience *r = audience_of(c->self.actor);
    if (restores || r->watched == 0) /* the failure ends the other watched calls, or has ended them */
        actor_confirm(c->self.actor);
    audience_schedule(c, c->worker);
    serve_lose_changed(c, &r->pending, !list_is_empty(&r->held));
    serve_lose_changed(c, &r->joined, false);
    LIST_FOR_EACH (struct outlet, o, &r->outlets, link)
        o->has_presence = false;
}

static bool serve_handles_leave(struct actor *a)
{
    return audience_of(a)->leaving != NULL;
}

static bool serve_is_refusal(mesh_term reply)
{
    return clients_read_outcome(reply).refused;
}

/* ---- Payloads that are not objects ----
 *
 * Many clients cannot read such an event or reply. The hazard is checked on a reloadable node that checks its handlers,
 * as in `mesh dev`. Only such a node installs the two wrappers below as its hooks, so the check costs other nodes
 * nothing. */

static bool serve_checks_payloads(const struct runtime *rt)
{
    return rt->options.reloadable && rt->options.guard_states && rt->options.check_read_only;
}

void serve_check_payload(struct runtime *rt, const struct class *class, const char *kind, mesh_bytes name,
                         mesh_term payload)
{
    if (!serve_checks_payloads(rt) || class == NULL || mesh_match(payload, "%{}") == MESH_OK ||
        mesh_match(payload, "nil") == MESH_OK || mesh_match(payload, "{:binary, _}") == MESH_OK)
        return;
    const struct hazard_site site = {.module = &versions_latest(class->module)->declared,
                                     .place = log_bytes(kind, name)};
    hazard_report_at(rt, HAZARD_PLAIN_PAYLOAD, &site);
}

/* Whether m is an event that a client has pushed; if so, sets *name. serve_prepare does not watch these calls. */
static bool serve_is_push(const struct message *m, mesh_bytes *name)
{
    uint64_t id;
    return mesh_match(message_term(m), "{:event, ~u, ~b, _}", &id, name) == MESH_OK;
}

static int serve_run_checked(struct coroutine *c, struct actor *a, struct message *m, mesh_term term)
{
    mesh_bytes name;
    if (serve_is_push(m, &name))
        m->watched = true;
    return serve_run(c, a, m, term);
}

/* Checks the replies to pushes and joins. Other replies need no check: a refusal always becomes an object, and the
 * reply to a request may be any JSON. */
static void serve_on_checked_reply(struct runtime *rt, struct worker *w, struct message *m)
{
    const mesh_term reply = payload_term(&m->reply);
    const mesh_outcome outcome = clients_read_outcome(reply);
    mesh_bytes name;
    mesh_term welcome;
    if (serve_is_push(m, &name)) {
        m->watched = false;
        if (m->error == MESH_OK && !outcome.refused)
            serve_check_payload(rt, runtime_class_at(rt, m->class_index), "reply", name, outcome.value);
        return;
    }
    if (m->error == MESH_OK && mesh_match(message_term(m), "{:join, _, _, _}") == MESH_OK &&
        clients_is_acceptance(reply, &welcome))
        serve_check_payload(rt, runtime_class_at(rt, m->class_index), "reply", mesh_str("join"), welcome);
    serve_on_reply(rt, w, m);
}

void serve_install_hooks(struct runtime *rt)
{
    rt->clients.admit = serve_admit;
    rt->clients.run = serve_checks_payloads(rt) ? serve_run_checked : serve_run;
    rt->clients.on_reply = serve_checks_payloads(rt) ? serve_on_checked_reply : serve_on_reply;
    rt->clients.on_down = serve_on_down;
    rt->clients.reset = serve_reset;
    rt->clients.on_undo = serve_on_undo;
    rt->clients.handles_leave = serve_handles_leave;
    rt->clients.is_refusal = serve_is_refusal;
    rt->clients.refuses_hook = serve_refuses_hook;
}

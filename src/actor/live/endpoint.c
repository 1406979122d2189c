/* The process of an endpoint, its commands, and the report of dropped messages: see endpoint.h. */
#include "actor/live/endpoint.h"

#include <stdlib.h>

#include "actor/live/clients.h"
#include "actor/live/joins.h"
#include "actor/live/rooms.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/message/timers.h"
#include "actor/runtime/modules.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "actor/supervisor/supervisor.h"
#include "actor/supervisor/supervisor_start.h"
#include "base/term/local_buf.h"
#include "base/term/nil.h"
#include "base/util/alloc.h"
#include "base/util/log/limits.h"
#include "base/util/threads/wait.h"

enum {
    ENDPOINT_BATCH = 256, /* the most commands that one run of the handler executes */
    ENDPOINT_GAPS_MAX = 1024,
    ENDPOINT_TICK_NS = 250000000,
    ENDPOINT_POLL_NS = 1000000,
};

void endpoint_release(mesh_endpoint *e)
{
    if (atomic_fetch_sub_explicit(&e->refs, 1, memory_order_acq_rel) == 1)
        free(e);
}

/* Returns the open endpoint with this number, or NULL. The caller holds clients->lock. */
static mesh_endpoint *endpoint_find(struct clients *clients, uint64_t number)
{
    LIST_FOR_EACH (mesh_endpoint, e, &clients->endpoints, in_node)
        if (e->number == number)
            return e;
    return NULL;
}

/* ---- Commands ---- */

static const struct signal endpoint_wake = {.kind = MESSAGE_CLIENTS, .code = CLIENTS_COMMANDS};

/* Queues a command, or returns false if the endpoint is closed. Sets *sleeper to the number of the endpoint's process
 * if that must be woken, and else to 0. The caller cannot read the number later, because the endpoint may be freed once
 * the command is queued. */
static bool endpoint_enqueue(mesh_endpoint *e, struct endpoint_command *command, uint64_t *sleeper)
{
    command->next = NULL;
    spin_lock(&e->lock);
    const bool is_open = !e->is_closed;
    *sleeper = is_open && !e->is_woken ? e->pid.number : 0;
    if (is_open) {
        *e->last = command;
        e->last = &command->next;
        e->is_woken = true;
    }
    spin_unlock(&e->lock);
    return is_open;
}

bool endpoint_submit(mesh_endpoint *e, struct endpoint_command *command)
{
    struct runtime *rt = e->runtime;
    uint64_t sleeper;
    const bool is_open = endpoint_enqueue(e, command, &sleeper);
    while (sleeper != 0 && signal_send(rt, sleeper, &endpoint_wake) == MESH_ENOMEM)
        wait_ns(ENDPOINT_POLL_NS); /* handling any message frees enough memory for the signal */
    return is_open;
}

bool endpoint_submit_on(mesh_endpoint *e, struct worker *w, struct endpoint_command *command)
{
    struct runtime *rt = e->runtime;
    uint64_t sleeper;
    const bool is_open = endpoint_enqueue(e, command, &sleeper);
    while (sleeper != 0 && signal_push(rt, w, sleeper, &endpoint_wake) == MESH_ENOMEM)
        wait_ns(ENDPOINT_POLL_NS);
    return is_open;
}

static struct endpoint_command *endpoint_next_command(mesh_endpoint *e)
{
    spin_lock(&e->lock);
    struct endpoint_command *command = e->first;
    if (command != NULL && (e->first = command->next) == NULL)
        e->last = &e->first;
    e->is_woken = command != NULL;
    spin_unlock(&e->lock);
    return command;
}

/* Runs the queued commands. After each batch of them, the messages in the mailbox get a turn. */
static void endpoint_run_commands(mesh_endpoint *e)
{
    struct endpoint_command *command;
    for (uint32_t n = 1; (command = endpoint_next_command(e)) != NULL; n++) {
        command->run(e, command);
        if (n % ENDPOINT_BATCH == 0 && !e->is_closing &&
            signal_send(e->runtime, e->pid.number, &endpoint_wake) == MESH_OK)
            return;
    }
}

/* ---- Dropped messages ----
 *
 * A CLIENTS_GAP signal queues behind the messages that arrived before the dropped one, which may open its stream. */

static void endpoint_signal_gap(struct runtime *rt, struct worker *w, uint64_t number, uint64_t stream)
{
    (void)signal_push(rt, w, number, &(struct signal){.kind = MESSAGE_CLIENTS, .code = CLIENTS_GAP, .stream = stream});
}

void clients_on_dropped(struct runtime *rt, struct worker *w, uint64_t number, mesh_term message)
{
    struct clients *clients = clients_of(rt);
    mesh_reader r = mesh_reader_of(message);
    uint32_t arity;
    uint64_t stream = 0;
    if (clients == NULL)
        return;
    spin_lock(&clients->lock);
    mesh_endpoint *e = endpoint_find(clients, number);
    const bool signals = e != NULL && e->gaps < ENDPOINT_GAPS_MAX;
    if (signals)
        e->gaps++;
    else if (e != NULL)
        e->more_gaps = true;
    spin_unlock(&clients->lock);
    if (e != NULL)
        limit_reached(rt->limits, LIMIT_ENDPOINT_QUEUE);
    if (signals && mesh_read_tuple(&r, &arity) == MESH_OK)
        (void)mesh_read_uint(&r, &stream);
    if (signals)
        endpoint_signal_gap(rt, w, number, stream);
}

/* Counts a CLIENTS_GAP as handled. If further gaps went unreported, sends one signal for all streams in their place. */
static void endpoint_count_gap(mesh_endpoint *e, struct worker *w)
{
    struct clients *clients = clients_of(e->runtime);
    spin_lock(&clients->lock);
    const bool again = e->more_gaps;
    e->more_gaps = false;
    e->gaps -= !again;
    spin_unlock(&clients->lock);
    if (again)
        endpoint_signal_gap(e->runtime, w, e->pid.number, 0);
}

/* ---- The process. Its state is a pointer to the endpoint ---- */

/* init_arg is the provisional number under which endpoint_start has listed the endpoint. */
static int endpoint_init(mesh_process *self, void *state, mesh_term init_arg)
{
    struct clients *clients = clients_of(self->runtime);
    uint64_t number = 0;
    if (!clients_is_endpoint(self->actor->class) || mesh_match(init_arg, "~u", &number) != MESH_OK)
        return MESH_EINVAL;
    spin_lock(&clients->lock);
    mesh_endpoint *e = endpoint_find(clients, number);
    if (e != NULL) {
        e->number = actor_number(self->actor);
        runtime_pid(self->runtime, e->number, &e->pid);
        atomic_fetch_add_explicit(&e->refs, 1, memory_order_relaxed);
        atomic_fetch_add_explicit(&clients->running_endpoints, 1, memory_order_relaxed);
    }
    spin_unlock(&clients->lock);
    *(mesh_endpoint **)state = e;
    /* Trap exits, since nothing would restart the endpoint. */
    atomic_fetch_or_explicit(&self->actor->flags, ACTOR_TRAPS, memory_order_relaxed);
    return e != NULL ? MESH_OK : MESH_EINVAL;
}

static int endpoint_handle_info(mesh_process *self, void *state, mesh_term message)
{
    mesh_endpoint *e = *(mesh_endpoint **)state;
    const struct message *m = self->coroutine->current;
    e->self = self;
    if (m->kind != MESSAGE_CLIENTS)
        joins_on_message(e, message);
    else if (m->code == CLIENTS_COMMANDS)
        endpoint_run_commands(e);
    else if (m->code == CLIENTS_GAP)
        joins_on_gap(e, m->stream);
    else if (m->code == CLIENTS_TICK)
        joins_on_tick(e);
    rooms_send_leaves(e);
    return MESH_OK;
}

static void endpoint_unlist(mesh_endpoint *e)
{
    struct clients *clients = clients_of(e->runtime);
    spin_lock(&clients->lock);
    list_remove(&e->in_node);
    spin_unlock(&clients->lock);
}

/* No leaves are sent to the joined processes, because their monitors on the endpoint fire. */
static void endpoint_terminate(mesh_process *self, void *state, mesh_term reason)
{
    mesh_endpoint *e = *(mesh_endpoint **)state;
    (void)reason;
    endpoint_unlist(e);
    spin_lock(&e->lock);
    e->is_closed = true;
    spin_unlock(&e->lock);
    e->self = self;
    e->is_closing = true;
    endpoint_run_commands(e);
    joins_end_all(e);
    atomic_fetch_sub_explicit(&clients_of(e->runtime)->running_endpoints, 1, memory_order_relaxed);
    atomic_store_explicit(&e->has_ended, true, memory_order_release);
    endpoint_release(e);
}

enum fate endpoint_handle(struct coroutine *c, struct actor *a, struct message *m)
{
    mesh_endpoint *e = *(mesh_endpoint **)actor_state(a);
    if (m->code == CLIENTS_GAP)
        endpoint_count_gap(e, c->worker);
    e->is_ticking = e->is_ticking && m->code != CLIENTS_TICK;
    const int rc = process_run_handler(c->worker, c, a, m, term_nil());
    if (!e->is_ticking && (!list_is_empty(&e->pending) || !list_is_empty(&e->retrying))) {
        e->is_ticking = true;
        timers_signal_at(c->worker, c->worker->now_ns + ENDPOINT_TICK_NS, actor_number(a), MESSAGE_CLIENTS, 0);
    }
    return process_after_handler(c->self.runtime, c, a, m, rc);
}

static const mesh_module endpoint_module = {
    .size = sizeof(mesh_module),
    .name = ENDPOINT_MODULE,
    .state_size = sizeof(mesh_endpoint *),
    .init = endpoint_init,
    .handle_info = endpoint_handle_info,
    .terminate = endpoint_terminate,
    .idle_timeout_ms = MESH_NEVER,
    .max_mailbox = CLIENTS_QUEUED_MAX,
};

/* ---- Opening and closing ---- */

static void endpoint_on_close(mesh_endpoint *e, struct endpoint_command *command)
{
    (void)command;
    e->self->requests.stop = true;
}

static mesh_endpoint *endpoint_create(struct runtime *rt, const mesh_endpoint_options *options)
{
    mesh_endpoint *e = must_calloc(1, sizeof *e);
    const uint64_t unique = runtime_ref(rt);
    e->runtime = rt;
    e->options = *options;
    e->refs = 1;
    /* At least 2^50 ids remain below 2^53. */
    e->last_id = CLIENTS_FIRST_ID + (siphash13(rt->key, &unique, sizeof unique) >> 14);
    e->last = &e->first;
    e->number = unique | UINT64_C(1) << 63;
    e->close.run = endpoint_on_close;
    list_init(&e->pending);
    list_init(&e->ended);
    list_init(&e->leaving);
    list_init(&e->retrying);
    return e;
}

static int endpoint_start(mesh_endpoint *e)
{
    struct runtime *rt = e->runtime;
    struct clients *clients = clients_of(rt);
    mesh_result result = {.held = NULL};
    LOCAL_BUF(number);
    int rc = mesh_put_uint(&number, e->number);
    spin_lock(&clients->lock);
    list_append(&clients->endpoints, &e->in_node);
    spin_unlock(&clients->lock);
    if (rc == MESH_OK)
        rc = supervisor_start_process(rt, "endpoint", ENDPOINT_MODULE, mesh_buf_term(&number), 0, (mesh_term){0},
                                      &result);
    result_release(&result);
    return rc;
}

int endpoint_open(struct runtime *rt, const mesh_endpoint_options *options, endpoint_down_fn on_down,
                  mesh_endpoint **endpoint)
{
    int rc = supervisor_ensure_capability(rt);
    if (rc != MESH_OK)
        return rc;
    modules_add_builtin(rt, &endpoint_module);
    mesh_endpoint *e = endpoint_create(rt, options);
    e->on_down = on_down;
    rc = endpoint_start(e);
    if (rc != MESH_OK) {
        endpoint_unlist(e);
        endpoint_release(e);
        return rc;
    }
    *endpoint = e;
    return MESH_OK;
}

/* The wait for the endpoint's end needs no deadline, since the callbacks must not block. */
void endpoint_close(mesh_endpoint *e)
{
    (void)endpoint_submit(e, &e->close);
    while (!atomic_load_explicit(&e->has_ended, memory_order_acquire))
        wait_ns(ENDPOINT_POLL_NS);
    joins_fini(e);
    endpoint_release(e);
}

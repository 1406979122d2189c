/* Copies of a durable step's casts and signals. Each is one allocation that ends with its variable-length data. */
#include "durable/held.h"

#include <stdlib.h>
#include <string.h>

#include "durable/gate.h"
#include "runtime/actor.h"
#include "runtime/call.h"
#include "runtime/classes.h"
#include "runtime/coroutine.h"
#include "runtime/runtime.h"
#include "runtime/signals.h"
#include "runtime/tracing.h"

/* Copies bytes to *at and advances it. Returns the copy, or NULL if data is NULL. */
static const void *held_put(char **at, const void *data, size_t len)
{
    char *copy = *at;
    if (len > 0)
        memcpy(copy, data, len);
    *at += len;
    return data != NULL ? copy : NULL;
}

static mesh_term held_put_term(char **at, mesh_term term)
{
    return (mesh_term){.data = held_put(at, term.data, term.len), .len = term.len};
}

/* ---- Casts ---- */

struct held_cast_copy {
    struct held held; /* first */
    mesh_request request;
    struct tracing_copy trace;
    char bytes[];
};

static void held_cast_leaves(struct worker *w, struct held *h, int outcome)
{
    struct held_cast_copy *cast = (struct held_cast_copy *)h;
    if (outcome == MESH_OK) /* the callee counts any error */
        (void)call_cast_traced(w->runtime, w, &cast->request, tracing_kept(&cast->trace));
    free(cast);
}

int held_cast(struct runtime *rt, struct worker *w, struct coroutine *c, const mesh_request *request)
{
    const size_t module = strlen(request->module) + 1, capability = strlen(request->capability) + 1;
    struct class *class;
    int rc = runtime_class(rt, w, request->module, request->capability, &class);
    if (rc != MESH_OK)
        return rc;
    const size_t bytes = sizeof(struct held_cast_copy) + module + capability + request->id.len + request->payload.len +
                         request->init_arg.len;
    struct held_cast_copy *cast = malloc(bytes);
    if (cast == NULL)
        return MESH_ENOMEM;
    char *at = cast->bytes;
    cast->held.leave = held_cast_leaves;
    cast->trace = tracing_keep(tracing_of(c));
    cast->request = *request;
    cast->request.module = held_put(&at, request->module, module);
    cast->request.capability = held_put(&at, request->capability, capability);
    cast->request.id.data = held_put(&at, request->id.data, request->id.len);
    cast->request.payload = held_put_term(&at, request->payload);
    cast->request.init_arg = held_put_term(&at, request->init_arg);
    gate_give(c->gate, &cast->held, bytes);
    return MESH_OK;
}

/* ---- Casts to servers ---- */

struct held_server_copy {
    struct held held; /* first */
    struct call_server to;
    mesh_pid pid;
    uint64_t from;
    struct tracing_copy trace;
    char bytes[];
};

static void held_server_leaves(struct worker *w, struct held *h, int outcome)
{
    struct held_server_copy *s = (struct held_server_copy *)h;
    struct runtime *rt = w->runtime;
    const struct signal cast = {.kind = MESSAGE_CAST, .term = s->to.message, .trace = s->to.trace};
    uint64_t number;
    if (outcome == MESH_OK && s->to.number != 0)
        (void)signal_push(rt, w, s->to.number, &cast);
    else if (outcome == MESH_OK && rt->remote.call != NULL)
        (void)rt->remote.call(rt->remote.context, w, &s->to, s->from, NULL, &number);
    free(s);
}

int held_server_cast(struct coroutine *c, const struct call_server *to)
{
    const size_t bytes = sizeof(struct held_server_copy) + to->name.len + to->node.len + to->message.len;
    struct held_server_copy *s = malloc(bytes);
    if (s == NULL)
        return MESH_ENOMEM;
    char *at = s->bytes;
    s->held.leave = held_server_leaves;
    s->from = actor_number(c->self.actor);
    s->to = *to;
    s->trace = tracing_keep(to->trace);
    s->to.trace = tracing_kept(&s->trace);
    if (to->pid != NULL) {
        s->pid = *to->pid;
        s->to.pid = &s->pid;
    }
    s->to.name.data = held_put(&at, to->name.data, to->name.len);
    s->to.node.data = held_put(&at, to->node.data, to->node.len);
    s->to.message = held_put_term(&at, to->message);
    gate_give(c->gate, &s->held, bytes);
    return MESH_OK;
}

/* ---- Messages and exit signals ---- */

struct held_signal_copy {
    struct held held; /* first */
    mesh_pid pid;
    struct signal signal;
    char bytes[];
};

static void held_signal_leaves(struct worker *w, struct held *h, int outcome)
{
    struct held_signal_copy *s = (struct held_signal_copy *)h;
    if (outcome == MESH_OK)
        (void)signal_push_to_pid(w->runtime, w, &s->pid, &s->signal);
    free(s);
}

int held_signal(struct coroutine *c, const mesh_pid *pid, const struct signal *signal)
{
    const size_t bytes = sizeof(struct held_signal_copy) + signal->term.len;
    struct held_signal_copy *s = malloc(bytes);
    if (s == NULL)
        return MESH_ENOMEM;
    char *at = s->bytes;
    s->held.leave = held_signal_leaves;
    s->pid = *pid;
    s->signal = *signal;
    s->signal.from = actor_number(c->self.actor);
    s->signal.term = held_put_term(&at, signal->term);
    gate_give(c->gate, &s->held, bytes);
    return MESH_OK;
}

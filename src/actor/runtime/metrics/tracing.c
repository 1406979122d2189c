/* Distributed tracing in the runtime: tracks the current trace, and records the spans of handlers. See tracing.h. */
#include "actor/runtime/metrics/tracing.h"

#include <string.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/thread_slot.h"
#include "base/util/clock.h"

/* The trace of a plain thread. A thread-local is safe there, because its code never moves to another thread. */
static _Thread_local struct tracing_copy tracing_of_thread;

const mesh_trace *tracing_here(void)
{
    const struct thread_slot *thread = thread_slot_current();
    if (thread == NULL)
        return tracing_from_copy(&tracing_of_thread);
    return thread->running != NULL ? tracing_of(thread->running) : NULL;
}

void tracing_set_here(const mesh_trace *trace)
{
    const struct thread_slot *thread = thread_slot_current();
    if (thread == NULL)
        tracing_of_thread = tracing_keep(trace);
    else if (thread->running != NULL)
        tracing_set(thread->running, trace);
}

__attribute__((noinline)) void tracing_attach_slow(struct message *m, const mesh_trace *trace)
{
    m->traced = message_has_trait(m, IS_REQUEST);
    m->trace = *trace;
    m->traced_ns = clock_now_ns();
}

/* Acquire: pairs with the release in node_export. */
static struct spans *tracing_spans(const struct coroutine *c)
{
    return atomic_load_explicit(&c->self.runtime->spans, memory_order_acquire);
}

static void tracing_begin_span(struct coroutine *c, const mesh_trace *trace, enum span_kind kind, uint64_t wait_ns,
                               struct span *span)
{
    struct actor *a = c->self.actor;
    struct spans *spans = tracing_spans(c);
    tracing_set(c, trace);
    if (spans == NULL)
        return;
    if (!spans_records(spans, trace)) {
        c->trace.flags &= (uint8_t)~MESH_TRACE_SAMPLED;
        return;
    }
    c->trace.flags |= MESH_TRACE_SAMPLED;
    const uint64_t id = spans_random(spans);
    *span = (struct span){.capability = a->class->capability->name,
                          .module = a->class->module->ops.name,
                          .start_ns = clock_wall_ns(),
                          .wait_ns = wait_ns,
                          .kind = kind,
                          .parent = *trace,
                          .started = !actor_has_started(a),
                          .id_len = (uint8_t)(a->id_len < SPAN_ID_BYTES ? a->id_len : SPAN_ID_BYTES)};
    memcpy(span->id, actor_id(a), span->id_len);
    memcpy(span->span_id, &id, sizeof id);
    memcpy(c->trace.span_id, &id, sizeof id);
    c->span = span;
}

void tracing_begin(struct coroutine *c, const struct message *m, struct span *span)
{
    const enum span_kind kind = m->once == MESSAGE_ONCE_POST ? SPAN_POST
                                : m->kind == MESSAGE_CALL    ? SPAN_CALL
                                                             : SPAN_CAST;
    tracing_begin_span(c, &m->trace, kind, clock_now_ns() - m->traced_ns, span);
}

void tracing_begin_saved(struct coroutine *c, const mesh_trace *trace, enum span_kind kind, struct span *span)
{
    struct spans *spans = tracing_spans(c);
    mesh_trace sampled;
    if (trace != NULL || (spans != NULL && spans_sample(spans, &sampled)))
        tracing_begin_span(c, trace != NULL ? trace : &sampled, kind, 0, span);
}

void tracing_end(struct coroutine *c)
{
    struct span *span = c->span;
    if (span == NULL)
        return;
    const uint64_t now_ns = clock_wall_ns();
    span->end_ns = now_ns > span->start_ns ? now_ns : span->start_ns; /* the wall clock may step back */
    c->span = NULL;
    spans_add(tracing_spans(c), span);
}

void tracing_fail(struct coroutine *c, int error, mesh_term reason)
{
    if (c->span == NULL)
        return;
    c->span->error = error;
    if (reason.data != NULL)
        mesh_inspect_text(reason, c->span->reason, sizeof c->span->reason);
}

/* Distributed tracing in the runtime: the current trace, its propagation in messages, and the spans of handlers.
 *
 * Messages and coroutines keep their trace in a cold cache line, and the flag `traced` in a hot one. So an untraced
 * call only tests two flags and clears one. Plain threads keep their trace in a thread-local variable.
 *
 * A span covers all work for one message: starting the process, the handler, and ending the process after a crash. If
 * no span is recorded, the trace is passed on unchanged, so that no span refers to a missing parent. */
#ifndef ACTOR_RUNTIME_METRICS_TRACING_H
#define ACTOR_RUNTIME_METRICS_TRACING_H

#include <mesh/trace.h>

#include "actor/runtime/message/message.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/trace/spans.h"

/* ---- The current trace; NULL means none ---- */

/* Get and set the trace of the calling thread or its coroutine. The pointer is valid until a set or a suspension. */
const mesh_trace *tracing_here(void);
void tracing_set_here(const mesh_trace *trace);

static inline const mesh_trace *tracing_of(const struct coroutine *c)
{
    return __builtin_expect(c->traced, 0) ? &c->trace : NULL;
}

static inline void tracing_set(struct coroutine *c, const mesh_trace *trace)
{
    c->traced = trace != NULL;
    if (trace != NULL)
        c->trace = *trace;
}

/* An optional trace, stored by value. */
struct tracing_copy {
    bool traced;
    mesh_trace trace;
};

static inline struct tracing_copy tracing_keep(const mesh_trace *trace)
{
    return trace != NULL ? (struct tracing_copy){true, *trace} : (struct tracing_copy){.traced = false};
}

static inline const mesh_trace *tracing_from_copy(const struct tracing_copy *copy)
{
    return copy->traced ? &copy->trace : NULL;
}

/* ---- Messages ---- */

void tracing_attach_slow(struct message *m, const mesh_trace *trace);

/* Attaches a trace to a call or cast before it is sent, and starts its wait time. Other kinds are not traced. */
static inline void tracing_attach(struct message *m, const mesh_trace *trace)
{
    if (__builtin_expect(trace != NULL, 0))
        tracing_attach_slow(m, trace);
}

static inline const mesh_trace *tracing_of_message(const struct message *m)
{
    return __builtin_expect(m->traced, 0) ? &m->trace : NULL;
}

/* ---- Spans; on the thread that runs c ---- */

/* Makes the trace of m current, and opens a span if it is sampled. span must stay valid until tracing_end. */
void tracing_begin(struct coroutine *c, const struct message *m, struct span *span);

/* Like tracing_begin, for a reminder or a returned post. If trace is NULL, a new trace may be sampled. */
void tracing_begin_saved(struct coroutine *c, const mesh_trace *trace, enum span_kind kind, struct span *span);
void tracing_end(struct coroutine *c);

/* Records an error in the span; reason.data may be NULL. This function and the next do nothing without a span. */
void tracing_fail(struct coroutine *c, int error, mesh_term reason);

/* Notes in the span that the message is a duplicate. */
static inline void tracing_note_repeat(struct coroutine *c)
{
    if (c->span != NULL)
        c->span->repeat = true;
}

/* Discards the span, because the message will be handled later or on another node. */
static inline void tracing_postpone(struct coroutine *c)
{
    c->span = NULL;
    c->traced = false;
}

#endif

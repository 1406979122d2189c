/* Traces in the runtime: which one is current, how it gets into messages, and the spans of handlers.
 *
 * A message and a coroutine each have a trace in a cache line that other calls never touch, and a flag `traced` in one
 * that they touch anyway. So a call without a trace pays for looking at two flags and clearing one, and a process pays
 * nothing. Ordinary threads have their current trace in a thread-local variable.
 *
 * A span covers all that a process does with one message: its start if there has to be one, the handler, and its end
 * after a crash. Where no span is recorded, the trace goes on unchanged, so that no span names a parent which nobody
 * will see. */
#ifndef RUNTIME_TRACING_H
#define RUNTIME_TRACING_H

#include <mesh/trace.h>

#include "runtime/coroutine.h"
#include "runtime/message.h"
#include "trace/spans.h"

/* ---- The current trace. NULL always stands for none ---- */

/* That of the calling thread, or of the coroutine that it is on: a view until it is set again, or this suspends. */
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

/* A trace or none, kept for something that happens later. */
struct tracing_copy {
    bool traced;
    mesh_trace trace;
};

static inline struct tracing_copy tracing_keep(const mesh_trace *trace)
{
    return trace != NULL ? (struct tracing_copy){true, *trace} : (struct tracing_copy){.traced = false};
}

static inline const mesh_trace *tracing_kept(const struct tracing_copy *copy)
{
    return copy->traced ? &copy->trace : NULL;
}

/* ---- Messages ---- */

void tracing_attach_slow(struct message *m, const mesh_trace *trace);

/* Gives a call or a cast a trace before it is sent; its wait begins now. Other kinds of messages take none. */
static inline void tracing_attach(struct message *m, const mesh_trace *trace)
{
    if (__builtin_expect(trace != NULL, 0))
        tracing_attach_slow(m, trace);
}

static inline const mesh_trace *tracing_of_message(const struct message *m)
{
    return __builtin_expect(m->traced, 0) ? &m->trace : NULL;
}

/* ---- Spans. By whoever runs c ---- */

/* The process of c takes m, which is traced. span: the caller's memory, until tracing_end. */
void tracing_begin(struct coroutine *c, const struct message *m, struct span *span);
void tracing_end(struct coroutine *c);

/* The next three do nothing where no span is recorded. The message ends with an error; reason: data NULL if none. */
void tracing_fail(struct coroutine *c, int error, mesh_term reason);

/* The process has had the message before. */
static inline void tracing_note_repeat(struct coroutine *c)
{
    if (c->span != NULL)
        c->span->repeat = true;
}

/* The message will be handled later, or elsewhere, and has its span then. */
static inline void tracing_postpone(struct coroutine *c)
{
    c->span = NULL;
    c->traced = false;
}

#endif

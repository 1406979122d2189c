/* Bounded queue of a node's trace spans awaiting export, with many producers and one consumer.
 *
 * Adding a span copies it under a short lock, and never allocates or waits for space. The consumer reads a batch in
 * place, and frees its slots once the batch has been sent or dropped. */
#ifndef ACTOR_TRACE_SPANS_H
#define ACTOR_TRACE_SPANS_H

#include <mesh/trace.h>

enum { SPAN_ID_BYTES = 128, SPAN_REASON_BYTES = 128, SPAN_REQUEST_BYTES = 80, SPANS_BATCH = 512 };

enum span_kind { SPAN_CALL, SPAN_CAST, SPAN_POST, SPAN_REMINDER, SPAN_RETURNED, SPAN_FETCH, SPAN_FETCHED };

/* The handling of one message by a process (actor), or one attempt of its fetch. */
struct span {
    const char *capability, *module; /* valid as long as the node */
    uint64_t start_ns, end_ns;       /* Unix time */
    uint64_t wait_ns;                /* time the message was queued on this node */
    enum span_kind kind;
    int error;
    mesh_trace parent;
    uint8_t span_id[8];
    bool started; /* the message started the process */
    bool repeat;  /* a duplicate post or idempotency key: no handler ran */
    uint8_t id_len;
    char id[SPAN_ID_BYTES];         /* process id, possibly truncated */
    char reason[SPAN_REASON_BYTES]; /* error text, NUL-terminated; may be empty */

    /* These fields are only for SPAN_FETCH. */
    uint16_t status; /* the HTTP status, or 0 */
    uint32_t attempt;
    char request[SPAN_REQUEST_BYTES]; /* the method, a space, and the service or origin; NUL-terminated */
};

struct spans;

/* Creates a queue, whose capacity must be at least 1. May return MESH_ENOMEM or MESH_ESYSTEM. */
int spans_create(uint32_t capacity, struct spans **spans);
void spans_destroy(struct spans *spans);

/* Returns a nonzero random number, for ids and sampling. Thread-safe. */
uint64_t spans_random(struct spans *spans);

#define SPANS_ALL (UINT64_C(1) << 56)

/* Selects traces by the last seven bytes of their ids, which W3C Trace Context makes random, so all nodes agree. */
struct spans_sampler {
    uint64_t share;      /* the fraction of traces that are selected, out of SPANS_ALL */
    bool ignores_parent; /* the sampler also decides for traces that began elsewhere */
};

/* Returns the sampler that begins one in n traces; none for 0 or MESH_NEVER. */
struct spans_sampler spans_one_in(uint32_t n);

/* Sets the batch size and the sampler. Call it before the queue is shared. The defaults are SPANS_BATCH, and a sampler
 * that begins no trace. */
void spans_configure(struct spans *spans, uint32_t max_batch, struct spans_sampler sampler);

/* Returns whether spans of this trace are recorded. Thread-safe. */
bool spans_records(const struct spans *spans, const mesh_trace *trace);

/* Decides at random whether to trace work that has no trace, and if so, begins one. Thread-safe. */
bool spans_sample(struct spans *spans, mesh_trace *trace);

/* Enqueues a copy, or counts the span as dropped if the queue is full. Thread-safe. */
void spans_add(struct spans *spans, const struct span *span);

/* Waits for one span, then up to delay_ms for a full batch. Returns the number of spans at *batch, which stay valid
 * until spans_done, or 0 if the queue is closed and empty. */
uint32_t spans_await(struct spans *spans, uint32_t delay_ms, const struct span **batch);

/* Dequeues the batch. The spans that were not sent count as dropped, including the rejected ones. */
void spans_done(struct spans *spans, uint32_t count, uint32_t sent, uint32_t rejected);

void spans_count_retry(struct spans *spans);

/* Sleeps until a time of clock_now_ns, or until spans_close. */
void spans_pause(struct spans *spans, uint64_t until_ns);

/* Stops spans_await and spans_pause from blocking. Thread-safe. */
void spans_close(struct spans *spans);

/* Returns a consistent set of counters. Thread-safe. */
mesh_trace_stats spans_stats(struct spans *spans);

#endif

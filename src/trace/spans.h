/* The spans of a node that wait to be sent: a ring of fixed size, which any thread adds to and one thread empties.
 *
 * Adding copies a span under a lock that nobody holds for longer than that; it allocates nothing, and never waits for
 * room. A batch is read where it is, and keeps its places until it is known what has become of it. */
#ifndef TRACE_SPANS_H
#define TRACE_SPANS_H

#include <mesh/trace.h>

enum { SPAN_ID_BYTES = 128, SPAN_REASON_BYTES = 128, SPANS_BATCH = 512 };

enum span_kind { SPAN_CALL, SPAN_CAST, SPAN_POST };

/* What a process has done with one message. */
struct span {
    const char *capability, *module; /* they live as long as the node */
    uint64_t start_ns, end_ns;       /* since 1970 */
    uint64_t wait_ns;                /* of the message on this node, before the start */
    enum span_kind kind;
    int error;
    mesh_trace parent;
    uint8_t span_id[8];
    bool started; /* the process had to be started for it */
    bool repeat;  /* a post or a key that the process has had before: no handler ran */
    uint8_t id_len;
    char id[SPAN_ID_BYTES];         /* of the process, or the beginning of it */
    char reason[SPAN_REASON_BYTES]; /* of the error, with a NUL; may be empty */
};

struct spans;

/* room: how many may wait, 1 or more. MESH_ENOMEM, MESH_ESYSTEM. */
int spans_create(uint32_t room, struct spans **spans);
void spans_destroy(struct spans *spans);

/* A random number other than 0, for ids and for sampling. Any thread. */
uint64_t spans_random(struct spans *spans);

/* Adds a copy, or counts it as dropped. Any thread. */
void spans_add(struct spans *spans, const struct span *span);

/* Waits for a span, and then up to delay_ms for a full batch. Returns how many of the oldest stand at *batch, until
 * spans_done; 0: it is closed and empty. */
uint32_t spans_await(struct spans *spans, uint32_t delay_ms, const struct span **batch);

/* Frees the places of that batch, and counts its spans as sent or as dropped. */
void spans_done(struct spans *spans, uint32_t count, bool sent);

/* Lets ms pass, however many spans come. */
void spans_pause(struct spans *spans, uint32_t ms);

/* From now on neither spans_await nor spans_pause waits. Any thread. */
void spans_close(struct spans *spans);

/* Any thread; the numbers belong together. */
mesh_trace_stats spans_stats(struct spans *spans);

#endif

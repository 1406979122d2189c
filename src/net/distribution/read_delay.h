/* Read delay: decides whether a busy link is read only once per millisecond.
 *
 * An overloaded peer with hundreds of waiting callers wastes time if messages are read and written one at a time. A
 * short delay batches them in both directions, and raises its throughput. The delay is used only if latency is already
 * high, as shown by either of two signs:
 * - Most received replies took READ_DELAY_SLOW_NS or longer.
 * - Remote callers take that long to consume their replies. GenServer.call demonitors when it has its reply, so one
 *   reply at a time is sampled and timed until its demonitor arrives.
 *
 * The cost is that an occasional fast reply is a millisecond late. */
#ifndef NET_DISTRIBUTION_READ_DELAY_H
#define NET_DISTRIBUTION_READ_DELAY_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/term.h>

enum {
    READ_DELAY_MS = 1,
    READ_DELAY_SLOW_NS = 2000000,
    READ_DELAY_MIN_MESSAGES = 32,      /* below this many messages per millisecond, batching does not pay */
    READ_DELAY_SAMPLE_TIMEOUT_MS = 100 /* how long to wait for the demonitor that follows a sampled reply */
};

struct read_delay {
    _Atomic uint32_t slow_replies; /* the slow replies since the last check; any thread increments it */
    uint32_t messages;             /* the messages since the last check; only the reader uses this and the next two */
    uint64_t checked_ms;
    bool pause;

    _Atomic uint64_t sample; /* the sampled reply's id, or an enum read_delay_sampling */
    uint64_t replied_ns;     /* when the sampled reply was sent; written before `sample` is published */
    uint64_t sampled_ms;     /* when the sample began; only the link's reader uses this */
    bool sample_was_slow;    /* the caller of the last sampled reply was slow to consume it */
};

/* Records a reply sent to a remote caller's monitor alias. Thread-safe. */
void read_delay_note_reply(struct read_delay *p, mesh_term alias);

/* Records a received demonitor, which shows that a caller has consumed its reply. Only the link's reader calls it. */
void read_delay_note_demonitor(struct read_delay *p, mesh_term ref);

/* The reader calls this after reading. Returns true if reading should pause for READ_DELAY_MS. */
bool read_delay_should_pause(struct read_delay *p, uint64_t now_ms);

#endif

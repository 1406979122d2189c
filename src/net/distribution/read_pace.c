/* Sizes a link's reads by the room in its worker's run queue, so that excess input waits in the socket. */
#include "net/distribution/read_pace.h"

#include "actor/runtime/scheduler/worker.h"
#include "base/util/minmax.h"

enum {
    /* The fewest messages that a read may take. It is less than a poll handles, so that backlogs shrink. */
    READ_PACE_MIN_MESSAGES = POLL_TURNS / 8,
    READ_PACE_FAST_NS = 250,  /* a read may fill the run queue to one entry per this time since the last read */
    READ_PACE_SLOW_NS = 2000, /* a read may always take one message per this time since the last read */
    READ_PACE_MAX_NS = 10000000,
};

size_t read_pace_allowance(const struct read_pace *p, uint64_t now_ns, uint32_t queued)
{
    const uint64_t passed_ns = now_ns - p->read_ns;
    if (p->message_bytes == 0 || passed_ns >= READ_PACE_MAX_NS)
        return SIZE_MAX;
    const uint64_t wanted = max_u64(POLL_TURNS, passed_ns / READ_PACE_FAST_NS);
    const uint64_t share = max_u64(READ_PACE_MIN_MESSAGES, passed_ns / READ_PACE_SLOW_NS);
    return (size_t)max_u64(share, wanted > queued ? wanted - queued : 0) * p->message_bytes;
}

void read_pace_note(struct read_pace *p, uint64_t now_ns, size_t bytes, size_t messages)
{
    p->read_ns = now_ns;
    p->message_bytes = messages > 0 ? (bytes + messages - 1) / messages : 0;
}

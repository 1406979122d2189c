/* Read pacing: limits a link's input in one poll to the messages that its worker can handle before the next.
 *
 * A worker runs at most POLL_TURNS handlers between two polls, and a full read can bring thousands of casts. The excess
 * would wait in mailboxes, at 512 bytes each, and leave the CPU cache before it is handled. It waits in the socket
 * instead, where it is compact and slows its sender down.
 *
 * The limit grows with the time since the last read. Long handlers make polls rare, and the other workers, which then
 * steal from the run queue, need more messages. Even behind a long queue a link is read at 500,000 messages a second,
 * so that replies and the cluster's messages keep arriving when the node is overloaded. The backlog of slower handlers
 * therefore does reach their mailboxes, and so does part of it with TLS, whose smallest read is TLS_READ_MIN_BYTES. */
#ifndef NET_DISTRIBUTION_READ_PACE_H
#define NET_DISTRIBUTION_READ_PACE_H

#include <stddef.h>
#include <stdint.h>

/* The state of a link's pacing, used only by its worker. A zeroed struct does not limit the first read. */
struct read_pace {
    uint64_t read_ns;     /* when the last input had been delivered */
    size_t message_bytes; /* the mean size of the messages in the last read; 0 if it completed no message */
};

/* Returns how many bytes this poll may read, at least 1, or SIZE_MAX for no limit. queued is the run queue's length. */
size_t read_pace_allowance(const struct read_pace *p, uint64_t now_ns, uint32_t queued);

/* Records a read whose messages have been delivered. */
void read_pace_note(struct read_pace *p, uint64_t now_ns, size_t bytes, size_t messages);

#endif

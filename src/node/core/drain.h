/* The runner's part of a drain, and the report of the states that a drain leaves behind.
 *
 * The cluster state machine moves the shards. The runner task does the rest by polling: it interrupts overdue
 * processes, closes the capabilities that no other node has (closing.h), and finally asks the peers to confirm the
 * drain. Deadlines count from the last progress, so a hand-off may take as long as its states need.
 *
 * Call these functions without the membership's lock, unless noted. */
#ifndef NODE_CORE_DRAIN_H
#define NODE_CORE_DRAIN_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/error.h>
#include <mesh/node.h>

struct closing_work;
struct membership;
struct mesh_node;
struct runtime;

/* The progress of a drain. Valid while the membership is draining, and guarded by its lock. */
struct drain_progress {
    /* Recorded when the drain begins. */
    uint64_t lost_ms; /* when a peer was last lost (cluster_lost_ms) */
    uint32_t shared;  /* how many of the node's capabilities another node also served */

    uint64_t poll_ns; /* when the next poll is due */
    /* When the drain last made progress: it began, one of the counts below changed, or the last state left. */
    uint64_t progress_ns;
    uint64_t states, shards; /* the lowest counts so far of states and shards that have yet to leave */
    uint64_t delivered;      /* cluster_stats.delivered at the last poll */
    /* The bytes of output that peers had yet to receive at the last count, and when that number last fell. */
    uint64_t untaken, taken_ns;
    uint64_t queued;   /* the lowest count of queued and waiting messages, while capabilities close */
    bool has_backlog;  /* large casts from peers may still be in transit, to this node or back to them */
    bool interrupts;   /* the deadline of a stop or crash is near, so all busy processes are interrupted */
    bool closes;       /* a capability that no other node has is closing, and the peers were sent a SYNC */
    uint32_t rounds;   /* rounds of confirmation requested from the peers since the last state left */
    uint64_t received; /* number of requests received from peers before the latest round */
    bool confirmed;    /* the peers have received all of this node's messages, and send no more requests */
};

/* Whether mesh_test_end is stopping the node. Its work is then neither finished nor reported as lost. */
bool drain_is_end_of_test(void);

/* Start and cancel the drain. Call them after cluster_drain and cluster_undrain, with the lock. */
void drain_begin(struct membership *m);
void drain_cancel(struct membership *m);

/* Returns when drain_poll has to run, or UINT64_MAX. Requires the lock. */
uint64_t drain_due_ns(const struct membership *m);

/* Runner only: call drain_poll after the cluster's actions, and drain_on_drained for CLUSTER_DRAINED. */
void drain_poll(struct membership *m);
void drain_on_drained(struct membership *m);

/* Returns the pause before the next poll of a wait that began at since_ns. The pause grows as the wait goes on. */
uint64_t drain_poll_interval_ns(uint64_t since_ns);

/* Returns the work that the node's processes have left. A durable step that is not saved yet counts as running. */
struct closing_work drain_find_work(struct mesh_node *node);

/* Estimates how many states have yet to leave. Returns 0 only if no state or shard remains. Requires the lock. */
uint64_t drain_count_states(struct membership *m);

/* Returns the number of states in memory if some of them wait for a lost peer, and names that peer. Otherwise returns
 * 0. Requires the lock. */
uint64_t drain_count_stranded(struct membership *m, char peer[MESH_NAME_SIZE]);

/* Whether this node is the last one of each of its capabilities (cluster_takers_of). Requires the lock. */
bool drain_is_last(struct membership *m);

/* Returns the bytes of output that peers have yet to receive, and names one such peer. If the number has fallen since
 * the last call, that counts as progress of the drain. */
uint64_t drain_count_untaken(struct membership *m, char peer[MESH_NAME_SIZE]);

/* Returns the time to which the deadline of a stop is extended, because the hand-off is making progress. */
uint64_t drain_extension_ns(struct membership *m);

/* Returns MESH_ENOTSAVED if a finished drain has left states behind or dropped messages. States left on a node that
 * was the last one from the start are no error. With is_forced, peers lost before the drain are ignored. `why` may be
 * NULL. */
int drain_check(struct membership *m, bool is_forced, mesh_reason *why);

enum { DRAIN_BUSY_SIZE = 192 }; /* commands show 256 bytes of an error's text */

/* Names the first few processes that have yet to move, and are busy or owe a reply, as in `rooms Room "a", and 2 more`.
 * Returns `text`, which is empty if there are none. */
const char *drain_name_busy(struct runtime *rt, char text[DRAIN_BUSY_SIZE]);

/* Logs the states that will be lost with the node, although a peer or the store should have received them. Returns how
 * many of them are running or moving, and may still be saved; one that moves meanwhile can count twice. */
uint64_t drain_report(struct mesh_node *node);

#endif

/* Makes local requests wait for the stragglers of peers.
 *
 * A *straggler* is a cast that was still undelivered when a process left the cast's origin. That process may be its
 * sender, and may now run here. So the origin lists the receivers of its stragglers (barrier.h), and this node *defers*
 * its own requests to them: it parks those until the list changes. That costs little, since the stragglers
 * show that such a receiver is not taking messages.
 *
 * A request's *stamp* is its origin's hybrid clock (membership_clock) when it was sent, and travels with it as `clock`.
 * A request waits only for casts with a lower stamp than its own. So later casts cannot prolong its wait, and two nodes
 * that defer each other's stragglers cannot deadlock. The clock advances with each barrier and each list, so a moved
 * sender's requests have higher stamps than its stragglers. A request that has been in a mailbox has the stamp 0.
 *
 * A list also ends with its link, or when a straggler has been on it for STRAGGLERS_WAIT_MS. All functions require
 * membership->lock. */
#ifndef NODE_CORE_CALLS_STRAGGLERS_H
#define NODE_CORE_CALLS_STRAGGLERS_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>

#include "node/core/calls/straggler_set.h"

struct membership;
struct node_link;
struct request;

enum { STRAGGLERS_WAIT_MS = 60000 };

/* The stragglers of one peer. */
struct peer_stragglers {
    struct straggler_set listed;   /* the peer's current list; each entry is counted in requests->waiting */
    struct straggler_set arriving; /* the peer's next list, until its last part has arrived */
    uint64_t barrier_stamp;        /* the stamp of the peer's last barrier that had a list */
    /* Requests wait for the entries with a stamp below `stamp`, until the time until_ns. */
    uint64_t stamp, until_ns;
    uint64_t overdue_stamp; /* the entries below this stamp are ignored, until the peer has none left */
};

struct stragglers {
    uint64_t due_ns;  /* when stragglers_run next has work, or UINT64_MAX */
    uint64_t last_ns; /* when all lists end because the node stops, or UINT64_MAX */
    uint32_t count;   /* the number of entries in the lists of all peers */
};

/* Handles one part of a peer's list of stragglers. */
void stragglers_receive(struct node_link *from, const struct straggler_message *message);

/* Ends a peer's list, and wakes the deferred requests. */
void stragglers_forget(struct node_link *link);

/* Whether q must wait for a peer's stragglers. */
bool stragglers_defer(struct membership *m, const struct request *q);

/* Makes all lists end by at_ns. A list that arrives after that time ends at once. A stopping node needs this to send
 * its deferred casts rather than lose them. */
void stragglers_end_by(struct membership *m, uint64_t at_ns);

/* Ends the lists that are due. The runner calls it like barrier_run. */
void stragglers_run(struct membership *m);

#endif

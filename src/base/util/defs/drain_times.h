/* The table of all times that are derived from the option drain_ms, from the shortest to the longest.
 *
 * One option scales every wait of a move, a drain and a stop, and several layers do the waiting. The factors are kept
 * together because they depend on each other: a stop gives up after drain_ms without progress, so a wait that it
 * contains must end earlier. docs/reference/stopping.md has the same table for users.
 *
 * A parameter named wait_ms is the result of state_stop_wait_ms. That is drain_ms, or less if the database does not
 * respond. The times in parentheses hold for the default of 5 s. All functions are pure. */
#ifndef BASE_UTIL_DEFS_DRAIN_TIMES_H
#define BASE_UTIL_DEFS_DRAIN_TIMES_H

#include <stdint.h>

#include "base/util/durations.h"
#include "base/util/minmax.h"

/* The times that do not grow with drain_ms. */
enum {
    DRAIN_TIME_OPEN_MAILBOX_MAX_MS = 1000,
    DRAIN_TIME_CATCH_UP_MAX_MS = 2000,
    DRAIN_TIME_PLAIN_FETCH_MAX_MS = 2000,
    DRAIN_TIME_LAST_STEP_MAX_MS = 1000,
    DRAIN_TIME_CRASH_MAX_MS = 5000,
    DRAIN_TIME_SOCKETS_MAX_MS = 5000,
    DRAIN_TIME_DEV_EXTRA_MS = 5000,
};

/* ---- Less than drain_ms ---- */

/* 1/20, at least 1 ms (250 ms): the interval at which a leaving process checks its fetches. The checks are regular,
 * because a new call or a stop changes which fetches may be sent. */
static inline uint64_t drain_time_fetch_tick_ns(uint32_t drain_ms)
{
    return max_u64(drain_ms / 20, 1) * NS_PER_MS;
}

/* 1/5, at most 1 s (1 s): how long a process that must move, and owes deferred replies, accepts requests before its
 * mailbox may close. A reply may depend on a later request. */
static inline uint64_t drain_time_open_mailbox_ns(uint32_t drain_ms)
{
    return min_u64(drain_ms * NS_PER_MS / 5, DRAIN_TIME_OPEN_MAILBOX_MAX_MS * NS_PER_MS);
}

/* 1/5, at most 1 s (1 s): how long a move or a reload waits for the deferred replies of a process that has a `later`
 * method, but no task or fetch. The wait is short, because no work in progress could lead to a reply. */
static inline uint64_t drain_time_idle_replies_ns(uint32_t drain_ms)
{
    return drain_time_open_mailbox_ns(drain_ms);
}

/* 2/5, at most 2 s (2 s): how long the mailbox of a moving process stays closed if it keeps deferring replies. New
 * calls could otherwise keep it from ever owing none. */
static inline uint64_t drain_time_closed_mailbox_ns(uint32_t drain_ms)
{
    return 2 * drain_time_open_mailbox_ns(drain_ms);
}

/* 2/5, at most 2 s (2 s): how long messages to its pid may delay the move of a process. They cannot follow it, but the
 * requests to its id wait meanwhile. */
static inline uint64_t drain_time_catch_up_ns(uint32_t drain_ms)
{
    return min_u64(drain_ms / 5 * UINT64_C(2), DRAIN_TIME_CATCH_UP_MAX_MS) * NS_PER_MS;
}

/* 1/2 (2.5 s): how long the open fetches of a leaving durable process may take. In a stop, the handlers of their
 * outcomes must run while they can still call, which is before drain_time_late_ns. */
static inline uint64_t drain_time_fetch_ns(uint32_t drain_ms)
{
    return drain_ms * NS_PER_MS / 2;
}

/* 1/2, at most 2 s (2 s): the same for a process that is not durable. Its limit is lower, because the calls to such a
 * process wait meanwhile. */
static inline uint64_t drain_time_plain_fetch_ns(uint32_t drain_ms)
{
    return min_u64(drain_time_fetch_ns(drain_ms), DRAIN_TIME_PLAIN_FETCH_MAX_MS * NS_PER_MS);
}

/* 1/2, and 1 ms so that it is never 0 (2.5 s): how long a callback of a program's store may still call after its
 * process or node has to end. A state could be lost if the callback were interrupted at once. */
static inline uint32_t drain_time_store_callback_ms(uint32_t drain_ms)
{
    return drain_ms / 2 + 1;
}

/* 1/2 (2.5 s): the longest that a job waits for a helper thread once runtime.stopping is set. A waiting job delays
 * runtime_stop, which fails after drain_ms without progress. */
static inline uint32_t drain_time_helper_ms(uint32_t drain_ms)
{
    return drain_ms / 2;
}

/* 1/2 (2.5 s): how long a stopping node defers its requests behind the stragglers of peers. It must send its deferred
 * casts before its deadline, or they would be lost. */
static inline uint64_t drain_time_stragglers_ns(uint32_t wait_ms)
{
    return wait_ms * NS_PER_MS / 2;
}

/* 3/5 (3 s): how long a drain waits until no Elixir Mesh node routes calls here, since those do not repeat a call. The
 * remainder leaves time to finish a stop. */
static inline uint64_t drain_time_elixir_ns(uint32_t drain_ms)
{
    return drain_ms * NS_PER_MS / 5 * 3;
}

/* 4/5 (4 s): the time without progress after which a leaving node no longer waits for its processes to finish their
 * work. The last fifth is kept for moving or saving their states. It applies to drain_ms and to wait_ms. */
static inline uint64_t drain_time_late_ns(uint32_t drain_ms)
{
    return drain_ms * NS_PER_MS / 5 * 4;
}

/* ---- drain_ms itself ----
 *
 * These waits use the option as it is:
 * - A stop waits that long without progress for its peers, for a failing store, and for its processes to end.
 * - A drain or a stop waits that long for a lost peer to take the states in memory.
 * - The removal of a capability and a passivation on request wait that long without progress for idle processes to end.
 * - The lifting of a quarantine waits that long for the peers and the store.
 * - `mesh run` with a gateway waits that long for a drain, and again for the pending HTTP calls. */

/* At most 1 s (1 s): the time that each of a stop's last steps gets, even past its deadline. Replies and casts can then
 * still leave after a drain that has used up the time. */
static inline uint64_t drain_time_last_step_ms(uint32_t wait_ms)
{
    return min_u64(wait_ms, DRAIN_TIME_LAST_STEP_MAX_MS);
}

/* At most 5 s (5 s): the duration of the emergency drain after a fatal signal. It is fixed, because any step may hang
 * on a lock that a crashed thread holds. enum crash_deadline divides it among the steps. */
static inline uint64_t drain_time_crash_ms(uint32_t drain_ms)
{
    return min_u64(drain_ms, DRAIN_TIME_CRASH_MAX_MS);
}

/* At most 5 s (5 s): the time over which a gateway spreads the closing of its WebSockets, so that their clients do not
 * all reconnect at once. timeout_ms is that of mesh_gateway_close, to which `mesh run` passes drain_ms. */
static inline uint32_t drain_time_sockets_ms(uint32_t timeout_ms)
{
    return (uint32_t)min_u64(timeout_ms, DRAIN_TIME_SOCKETS_MAX_MS);
}

/* ---- More than drain_ms ---- */

/* 5 s more (6 s, since its default is 1 s): how long `mesh dev` waits for its node to stop before it kills it. A stop
 * can last longer than drain_ms, and a kill loses the queued messages and unsaved states. */
static inline uint32_t drain_time_dev_kill_ms(uint32_t drain_ms)
{
    return drain_ms + DRAIN_TIME_DEV_EXTRA_MS;
}

/* 2 times (10 s): how long a move or a reload waits for deferred replies, which could otherwise delay it forever. A
 * leaving node waits as long for the replies to the calls that it has forwarded. */
static inline uint64_t drain_time_replies_ns(uint32_t drain_ms)
{
    return drain_ms * NS_PER_MS * 2;
}

/* 2 times (10 s): the least time that a stop gives states in memory which a peer could take. They have no other copy,
 * so the stop waits longer for handlers that cannot be interrupted, and for the end of an outage. */
static inline uint64_t drain_time_only_copy_ns(uint32_t wait_ms)
{
    return wait_ms * NS_PER_MS * 2;
}

/* 5 times (25 s): how long the move of a durable process waits for its open fetches, other than streams. An interrupted
 * fetch loses its attempt, and the process serves calls meanwhile. A stop shortens this to drain_time_fetch_ns. */
static inline uint64_t drain_time_moving_fetch_ns(uint32_t drain_ms)
{
    return drain_ms * NS_PER_MS * 5;
}

/* 6 times (30 s): how long a drain waits for one handler while nothing moves, before it interrupts the handler's calls.
 * A drain has no deadline, so a suspended handler could otherwise keep its process here forever. */
static inline uint64_t drain_time_handler_ns(uint32_t drain_ms)
{
    return drain_ms * NS_PER_MS * 6;
}

#endif

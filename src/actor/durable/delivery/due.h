/* Scheduler of due work: wakes a durable process, even a passivated one, when it has a reminder to fire, a post to send
 * or an idempotency key to expire. It sends a MESSAGE_DUE, which agenda_handle handles.
 *
 * The store has all due times, and the scheduler caches those of the next minute. It polls (due_polls.h) when shards
 * arrive, when a stored time comes near, and every DUE_POLL_MS if the store is shared. Local processes add their own
 * times directly. A spurious message is harmless: the process checks what is due.
 *
 * Stored times are wall-clock times, but the timers are monotonic. While anything is scheduled, the two clocks are
 * compared every second, and a step of the wall clock triggers a poll.
 *
 * Processes are woken in small batches, as fast as the workers (sweep.h) and the store (the *window*) take them, so
 * that calls are served in between. In a backlog, the oldest work alternates with that of the other classes and
 * moments, so a reminder does not wait for all that were due before it. A capability that has little work for the store
 * passes the window. */
#ifndef ACTOR_DURABLE_DELIVERY_DUE_H
#define ACTOR_DURABLE_DELIVERY_DUE_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>

struct due_scheduler;
struct class;
struct runtime;

enum { DUE_POLL_MS = 30000, DUE_HORIZON_MS = 60000 };
/* Work that is overdue for longer than this counts as a backlog, and is done oldest first. */
enum { DUE_RECENT_MS = 30000 };
enum { DUE_SOON_MS = 20 }; /* the delay that lets shards which arrive together share one poll */

/* The limit on scheduled processes, of which half is kept for work that is due at once. A poll finds the work that does
 * not fit. Tests lower it. */
extern uint32_t due_items_max;

/* The number of waiting saves that closes the window. A quarter as many waiting loads close it too, because their
 * handlers then run in a row. Tests lower it. */
extern uint32_t due_window_max;

/* Schedules a wake-up of a process at the Unix time at_ms, or at once if that is 0. Thread-safe. */
void due_add(struct runtime *rt, struct class *class, mesh_bytes id, uint64_t at_ms);

/* Like due_add, on a node with a store. Returns false if the scheduler is full; a later poll then finds the work. */
bool due_add_or_poll(struct runtime *rt, struct class *class, mesh_bytes id, uint64_t at_ms);

/* Whether the scheduler needs more work: less than a page of processes waits to be woken, and there is room for
 * another. Thread-safe. */
bool due_runs_short(struct runtime *rt);

/* Reports the end of a save of due work, which may have opened the window. Thread-safe. */
void due_note_saved(struct runtime *rt);

/* Wakes a process now, ahead of the scheduled ones and outside the window: the caller limits their number. If it cannot
 * start yet, schedules it. Thread-safe. */
void due_wake(struct runtime *rt, struct class *class, mesh_bytes id);

/* Schedules a poll within delay_ms. A delay that is too long ever to pass is ignored. The node must have a store.
 * Thread-safe. */
void due_poll_after(struct runtime *rt, uint64_t delay_ms);

/* For agenda_check. Sets *now_ms to the scheduler's Unix time, and *at_ms to that of the next poll or of the process's
 * next wake-up. Returns false if the scheduler is polling or waking now, or does not serve that process. */
bool due_find_wakeup(struct runtime *rt, struct class *class, mesh_bytes id, uint64_t *now_ms, uint64_t *at_ms);

/* Schedules a poll, because shards or modules were added. Does nothing without a store. Thread-safe. */
void due_poll_soon(struct runtime *rt);

/* Returns the number of calls of due_poll_soon so far. Before each of them, another node may have changed any row.
 * Thread-safe. */
uint32_t due_round(const struct runtime *rt);

/* Makes the scheduler look for work and compare the clocks now. The test kit skips the periodic comparison, since tests
 * let months pass. Thread-safe. */
void due_ring(struct runtime *rt);

/* Returns for how long the scheduler has been behind, because polls have failed or hung, or its alarm is overdue; or 0.
 * Thread-safe. */
uint64_t due_behind_ms(struct runtime *rt);

/* durable_init and durable_fini create and free the scheduler with these. */
struct due_scheduler *due_create(struct runtime *rt);
void due_free(struct due_scheduler *scheduler);

/* Returns the delay of a retry, shortened at random by up to half if a limit has caused the error. Retries in lockstep
 * could otherwise fill that limit themselves each time. `name` gives different results to retries at the same
 * moment. */
uint64_t due_jitter_ms(const struct runtime *rt, int error, mesh_bytes name, uint64_t delay_ms);

#endif

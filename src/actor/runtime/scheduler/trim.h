/* Returns memory to the system after a burst.
 *
 * Once a second, worker 0 frees the shared buffers that were not needed, and compares the node's current usage with its
 * peak. After a large drop in messages, queued payloads or processes, the workers empty their caches, and a
 * thread releases the free pages of the message pool and of the C library's heap. The same thread frees the timers of
 * processes that have ended. Bursts too small to notice would add up over hours, so a trim also runs periodically. A
 * simulation never trims. */
#ifndef ACTOR_RUNTIME_SCHEDULER_TRIM_H
#define ACTOR_RUNTIME_SCHEDULER_TRIM_H

#include <stdint.h>

struct runtime;
struct trim;
struct worker;

/* The least time between periodic trims. Only tests change it. */
extern uint64_t trim_period_ns;

/* Creates the trimming state of a runtime. Call it after the workers are initialized, and free it after worker_fini. */
struct trim *trim_create(struct runtime *rt);

/* Waits for the trimming thread. Call it after the workers have ended, and before worker_fini. NULL is allowed. */
void trim_stop(struct trim *trim);

/* Makes the next check of worker 0 return free memory to the system. Thread-safe. */
void trim_request(struct runtime *rt);

/* Like trim_request, but the next trim_turn starts the trim, unless one is running. Worker 0 only. */
void trim_at_once(struct worker *w);

/* Reports freed objects that worker 0 does not track, such as subscriptions. Many cause a trim. Thread-safe. */
void trim_note_freed(struct runtime *rt, uint64_t objects);

/* Starts a trim if one is due, and returns when to be called again. Worker 0 only. */
uint64_t trim_turn(struct worker *w);

#endif

/* The end of a process or task whose code got a fatal signal, as part of the emergency drain (crash_drain.h). */
#ifndef ACTOR_RUNTIME_CRASH_CRASH_PROCESS_H
#define ACTOR_RUNTIME_CRASH_CRASH_PROCESS_H

struct crash;
struct runtime;

/* Quarantines the crashed process's id, ends the process on behalf of its coroutine, and refuses its messages until the
 * program ends. arg is a struct crash. If a process has crashed, this never returns, so it needs its own thread. */
void crash_end_process(void *arg);

/* Stops calling a module's `terminate` or `snapshot` once it has crashed in several ending processes. Otherwise a
 * callback that always crashes would use up CRASH_MAX, and the states of all other modules with it. Watchdog only. */
void crash_limit_repeats(struct runtime *rt, const struct crash *latest);

#endif

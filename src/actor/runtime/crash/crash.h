/* Crash reports and stack traces from signal handlers, for nodes with the option crash_reports.
 *
 * Signal dispositions are program-wide, so this state does not belong to a node. The first such node installs the
 * handlers. The last one restores the previous handlers, unless the program has replaced ours meanwhile.
 *
 * On SIGSEGV, SIGBUS, SIGFPE, SIGILL and SIGABRT, a report goes to standard error: the signal, the address, the running
 * process, whether its stack overflowed, and the stack. If user code crashed, the node is drained (crash_drain.h). Then
 * the previous disposition is restored and the signal recurs, so that the program ends as it would have.
 *
 * CRASH_TRACE_SIGNAL fetches the stack of a stuck handler. It uses SA_RESTART, so only system calls that never restart
 * (nanosleep, poll, …: signal(7)) see EINTR, once per report. If the program uses the signal, there is no trace. */
#ifndef ACTOR_RUNTIME_CRASH_CRASH_H
#define ACTOR_RUNTIME_CRASH_CRASH_H

#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CRASH_TRACE_SIGNAL (SIGRTMIN + 7)

enum { CRASH_FRAMES = 32, CRASH_STACK_BYTES = 64 * 1024, CRASH_TRACE_MS = 100 };
enum { CRASH_TEXT_BYTES = 1024, CRASH_NAMING_MS = 1000 };

struct coroutine;
struct thread_slot;

/* The buffer for one stack trace, in each thread slot. */
struct crash_trace {
    _Atomic uint32_t state; /* a TRACE_… constant of crash.c; the watchdog also waits on it as a futex */
    uint32_t turn;          /* thread_slot.turn when the trace was taken, which identifies the handler */
    int count;
    void *frame[CRASH_FRAMES];
};

/* The alternate signal stack of a thread slot. */
struct crash_stack {
    void *memory;    /* CRASH_STACK_BYTES, kept for the slot's next thread; NULL: no reports */
    stack_t before;  /* the thread's previous alternate stack */
    sigset_t masked; /* the thread's previous signal mask */
};

/* Installs the handlers, which are reference-counted. Thread-safe. */
void crash_install(void);
void crash_uninstall(void);

/* Install and remove the alternate stack when the calling thread acquires or releases its slot. If the stack cannot be
 * allocated, the thread has no overflow reports or traces. */
void crash_enter(struct thread_slot *thread);
void crash_leave(struct thread_slot *thread);
void crash_thread_fini(struct thread_slot *thread);

/* Runs fn(arg), the blocking function of coroutine c, on this helper thread. A fatal signal in it is blamed on c. */
void crash_run_blocking(struct coroutine *c, void (*fn)(void *arg), void *arg);

/* Formats the stack of the handler that a slot's thread has run since `turn`, innermost first, as "name+0x12 <
 * name+0x34". Returns the length. Returns 0 if the handler has ended, if the stack does not arrive within
 * CRASH_TRACE_MS, or if resolving the names takes over CRASH_NAMING_MS. Only the watchdog may call this. */
size_t crash_trace_text(struct thread_slot *thread, uint32_t turn, char text[CRASH_TEXT_BYTES]);

#endif

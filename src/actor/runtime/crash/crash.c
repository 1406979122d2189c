/* Signal handlers for crash reports and for stack traces of stuck handlers: see crash.h.
 *
 * Apart from waking the watchdog, the handlers call only async-signal-safe functions, symbols_find, and backtrace once
 * its library is loaded. They read only runtime data that their own thread wrote. One caveat: if this library was
 * loaded by dlopen, a foreign thread's first access to the thread-local slot pointer may allocate, and deadlock if
 * malloc crashed. */
#include "actor/runtime/crash/crash.h"

#include <errno.h>
#include <execinfo.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "actor/loader/symbols.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/crash/crash_drain.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/thread_slot.h"
#include "base/containers/stack.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/defs/drain_times.h"
#include "base/util/log/log_queue.h"
#include "base/util/os/journal.h"
#include "base/util/os/offload.h"
#include "base/util/threads/wait.h"

enum { TRACE_IDLE, TRACE_WANTED, TRACE_WRITING, TRACE_DONE };
enum { CRASH_SIGNALS = 5, HANDLER_FRAMES = 2 }; /* frames to skip: our handler and the kernel's trampoline */
enum { CRASH_WALKED = CRASH_FRAMES + 8 };       /* frames to walk, including those of the report itself */

static const struct {
    int number;
    const char *name;
} crash_signals[CRASH_SIGNALS] = {
    {SIGSEGV, "SIGSEGV"}, {SIGBUS, "SIGBUS"}, {SIGFPE, "SIGFPE"}, {SIGILL, "SIGILL"}, {SIGABRT, "SIGABRT"},
};

/* Program-wide state. `before` is constant while users > 0, so signal handlers read it without the lock. */
static struct {
    pthread_mutex_t lock;
    uint32_t users;
    struct sigaction before[CRASH_SIGNALS];
    bool traces;          /* our handler for CRASH_TRACE_SIGNAL is installed */
    _Atomic bool crashed; /* a thread has got a fatal signal, and will end the program */
    _Atomic bool ending;  /* the crashed thread has passed the signal on; relaxed, like `crashed` */
} crash_installed = {.lock = PTHREAD_MUTEX_INITIALIZER};

static _Thread_local struct coroutine *crash_blocked; /* the coroutine whose blocking function runs here, or NULL */
static _Thread_local sigjmp_buf *crash_escape;        /* where a fault in crash_try jumps to, or NULL */

/* ---- Writing without stdio ---- */

struct crash_line {
    size_t len;
    char text[1024];
};

static void crash_put(struct crash_line *line, const char *text)
{
    while (*text != '\0' && line->len < sizeof line->text)
        line->text[line->len++] = *text++;
}

static void crash_put_hex(struct crash_line *line, uint64_t number)
{
    char digits[17] = {0};
    size_t at = sizeof digits - 1;
    do {
        digits[--at] = "0123456789abcdef"[number % 16];
        number /= 16;
    } while (number != 0);
    crash_put(line, digits + at);
}

/* Appends a quoted string. All but printable ASCII is escaped as \xHH, so an id cannot control the terminal. */
static void crash_put_quoted(struct crash_line *line, const char *bytes, size_t len)
{
    crash_put(line, "\"");
    for (size_t i = 0; i < len; i++) {
        unsigned char c = (unsigned char)bytes[i];
        const char plain[2] = {(char)c, '\0'};
        if (c == '"' || c == '\\')
            crash_put(line, "\\");
        if (c >= ' ' && c < 0x7f) {
            crash_put(line, plain);
        } else {
            crash_put(line, c < 16 ? "\\x0" : "\\x");
            crash_put_hex(line, c);
        }
    }
    crash_put(line, "\"");
}

static void crash_write_line(struct crash_line *line)
{
    if (line->len >= sizeof line->text)
        line->len = sizeof line->text - 1;
    line->text[line->len++] = '\n';
    (void)log_queue_write(line->text, line->len);
}

/* ---- Crash reports ---- */

static void crash_put_actor(struct crash_line *line, struct actor *a)
{
    enum { ID_SHOWN = 64 };
    crash_put(line, " in process module=");
    crash_put_quoted(line, a->class->module->ops.name, strlen(a->class->module->ops.name));
    crash_put(line, " capability=");
    crash_put_quoted(line, a->class->capability->name, strlen(a->class->capability->name));
    crash_put(line, " id=");
    crash_put_quoted(line, actor_id(a), a->id_len < ID_SHOWN ? a->id_len : ID_SHOWN);
    if (a->id_len > ID_SHOWN)
        crash_put(line, "...");
}

/* Appends what this thread was running, and whether the address is in the guard of a coroutine's stack. */
static void crash_put_thread(struct crash_line *line, const void *address)
{
    struct thread_slot *thread = thread_slot_current();
    if (thread == NULL && crash_blocked == NULL) {
        crash_put(line, " in a thread that is not the node's");
        return;
    }
    struct coroutine *c = thread != NULL ? thread->running : crash_blocked;
    struct runtime *rt = thread != NULL ? thread->worker->runtime : c->self.runtime;
    if (c != NULL && c->self.actor != NULL)
        crash_put_actor(line, c->self.actor);
    else if (c != NULL)
        crash_put(line, c->must_not_suspend ? " in a completion function" : " in a task");
    else
        crash_put(line, " in the runtime");
    crash_put(line, " node=");
    crash_put_quoted(line, rt->name, rt->name_size - 1);
    if (thread == NULL)
        crash_put(line, ": in a blocking function");
    const struct stack *stack = address != NULL ? stack_guard_owner(&rt->stacks, address) : NULL;
    if (stack != NULL)
        crash_put(line, c != NULL && c->stack == stack ? ": stack overflow" : ": in the guard of another stack");
}

/* Runs fn(arg) until it returns or faults, so that a corrupt stack or list cannot prevent the drain. */
static void crash_try(void (*fn)(void *arg), void *arg)
{
    sigjmp_buf escape;
    sigset_t faults;
    sigemptyset(&faults);
    sigaddset(&faults, SIGSEGV);
    sigaddset(&faults, SIGBUS);
    if (sigsetjmp(escape, 1) == 0) {
        crash_escape = &escape;
        pthread_sigmask(SIG_UNBLOCK, &faults, NULL);
        fn(arg);
        siglongjmp(escape, 1); /* restores the signal mask */
    }
    crash_escape = NULL;
}

static void crash_walk(void *addresses)
{
    backtrace(addresses, CRASH_WALKED);
}

struct crash_frame {
    uintptr_t address;
    struct symbols_place place;
};

static void crash_name_frame(void *arg)
{
    struct crash_frame *frame = arg;
    symbols_find(frame->address, SYMBOLS_OF_FILES, &frame->place);
}

/* Writes "file(name+0x12)[0x1234]", as backtrace_symbols does. */
static void crash_write_frame(const struct crash_frame *frame)
{
    struct crash_line line = {0};
    if (frame->place.file != NULL) {
        crash_put(&line, frame->place.file);
        crash_put(&line, "(");
        crash_put(&line, frame->place.function);
        crash_put(&line, "+0x");
        crash_put_hex(&line, frame->place.offset);
        crash_put(&line, ")");
    }
    crash_put(&line, "[0x");
    crash_put_hex(&line, frame->address);
    crash_put(&line, "]");
    crash_write_line(&line);
}

/* Writes an addr2line command for all frames in the binary files[0], and clears their entries of `files`. Frames that
 * have a symbol are included, because the crashed function may have been inlined into them. */
static void crash_write_command(const char **files, const uintptr_t *in_file, size_t count)
{
    const char *file = files[0];
    struct crash_line line = {0};
    crash_put(&line, "mesh: for source lines, run on the same build: addr2line -Cfipe '");
    crash_put(&line, file);
    crash_put(&line, "'");
    for (size_t i = 0; i < count; i++) {
        if (files[i] != file)
            continue;
        crash_put(&line, " 0x");
        crash_put_hex(&line, in_file[i]);
        files[i] = NULL;
    }
    crash_write_line(&line);
}

/* Writes the crashed code's stack: the frames above `trampoline`, the address to which the signal handler returns. */
static void crash_write_stack(const void *trampoline)
{
    void *addresses[CRASH_WALKED] = {NULL};
    const char *files[CRASH_FRAMES];
    uintptr_t in_file[CRASH_FRAMES];
    size_t first = 0, count = 0;
    crash_try(crash_walk, addresses);
    for (size_t i = 0; i < CRASH_WALKED - CRASH_FRAMES && first == 0; i++)
        first = addresses[i] == trampoline ? i + 1 : 0;
    for (; count < CRASH_FRAMES && addresses[first + count] != NULL; count++) {
        /* Subtract 1 from a return address to get into the call instruction, and so to the right source line. */
        struct crash_frame frame = {.address = (uintptr_t)addresses[first + count] - (count > 0)};
        crash_try(crash_name_frame, &frame);
        crash_write_frame(&frame);
        files[count] = frame.place.file;
        in_file[count] = frame.place.in_file;
    }
    for (size_t i = 0; i < count; i++)
        if (files[i] != NULL)
            crash_write_command(files + i, in_file + i, count - i);
}

static void crash_report(int number, size_t index, const siginfo_t *info)
{
    struct crash_line line = {0};
    bool has_address = number != SIGABRT && info->si_code > 0;
    crash_put(&line, journal_prefix(MESH_LOG_ERROR));
    crash_put(&line, "mesh: crashed by ");
    crash_put(&line, crash_signals[index].name);
    if (has_address) {
        crash_put(&line, " at 0x");
        crash_put_hex(&line, (uint64_t)(uintptr_t)info->si_addr);
    }
    crash_put_thread(&line, has_address ? info->si_addr : NULL);
    crash_write_line(&line);
}

/* Returns the coroutine whose user code has caused a signal, or NULL if the runtime itself may be broken.
 *
 * User code holds no lock of the runtime, so other threads can drain the node. A fault in a library function that a
 * handler has called also counts as user code: the cause is almost always a wild argument or a stack overflow. The
 * exception is a coroutine that has begun to suspend, because its worker could still resume it. */
static struct coroutine *crash_culprit(const struct thread_slot *thread, int number, const siginfo_t *info)
{
    struct coroutine *c = thread != NULL ? thread->running : crash_blocked;
    if (c == NULL || c->self.runtime->crash.crashes == NULL)
        return NULL;
    if (thread == NULL || atomic_load_explicit(&thread->inside, memory_order_relaxed) == SLOT_IN_HANDLER)
        return c;
    if ((number != SIGSEGV && number != SIGBUS) || info->si_code <= 0)
        return NULL;
    const struct stack *overflowed = stack_guard_owner(&c->self.runtime->stacks, info->si_addr);
    const bool runs = c->current != NULL && c->wait == WAIT_NOT && c->call == NULL;
    return runs && (overflowed == NULL || overflowed == c->stack) ? c : NULL;
}

/* The first crashed thread waits for the drain, then ends the program. Later ones wait, so as not to end it early. */
static void crash_await_turn(const struct coroutine *culprit, bool first)
{
    const uint64_t until_ns = clock_now_ns() + (uint64_t)(DRAIN_TIME_CRASH_MAX_MS + 2 * CRASH_GRACE_MS) * 1000000;
    if (first) {
        if (culprit != NULL)
            crash_await_drain(culprit->self.runtime);
        atomic_store_explicit(&crash_installed.ending, true, memory_order_relaxed);
    } else if (!atomic_load_explicit(&crash_installed.ending, memory_order_relaxed)) {
        for (uint64_t now_ns; (now_ns = clock_now_ns()) < until_ns;)
            wait_ns(until_ns - now_ns);
    }
}

/* Passes the signal on to its previous action. A fault recurs when its instruction is retried, with the right address
 * for the next handler or the core dump. A signal from kill or raise is sent again, and stays blocked until our handler
 * returns. The kernel would discard it for PID 1, which therefore exits with the code that a shell reports. */
static void crash_pass_on(int number, const siginfo_t *info, const struct sigaction *before)
{
    sigaction(number, before, NULL);
    if (info->si_code > 0)
        return;
    if (getpid() == 1 && before->sa_handler == SIG_DFL)
        _exit(128 + number);
    syscall(SYS_tgkill, getpid(), syscall(SYS_gettid), number);
}

static void crash_on_signal(int number, siginfo_t *info, void *context)
{
    (void)context;
    if (crash_escape != NULL)
        siglongjmp(*crash_escape, 1);
    int saved = errno;
    size_t index = 0;
    while (index + 1 < CRASH_SIGNALS && crash_signals[index].number != number)
        index++;
    crash_report(number, index, info);
    crash_write_stack(__builtin_return_address(0));
    struct thread_slot *thread = thread_slot_current();
    struct coroutine *culprit = crash_culprit(thread, number, info);
    /* Choose the thread that will end the program before the drain starts. Otherwise a crash during the drain could
     * determine the exit status and the core dump. */
    const bool first = !atomic_exchange_explicit(&crash_installed.crashed, true, memory_order_relaxed);
    if (culprit != NULL)
        crash_request_drain(culprit, thread, crash_signals[index].name);
    crash_await_turn(culprit, first);
    log_queue_flush_briefly();
    crash_pass_on(number, info, &crash_installed.before[index]);
    errno = saved;
}

/* ---- Stack traces of overrunning handlers ---- */

static void crash_on_trace(int number, siginfo_t *info, void *context)
{
    (void)number;
    (void)info;
    (void)context;
    int saved = errno;
    struct thread_slot *thread = thread_slot_current();
    struct crash_trace *trace = thread != NULL ? &thread->trace : NULL;
    uint32_t wanted = TRACE_WANTED;
    /* A stack cannot be walked during a coroutine switch, and `running` is NULL then. Acquire and release on
     * trace->state pass the frames from this thread to the requester. */
    if (trace != NULL && thread->running != NULL &&
        atomic_load_explicit(&thread->taken, memory_order_relaxed) == SLOT_TAKEN &&
        atomic_compare_exchange_strong_explicit(&trace->state, &wanted, TRACE_WRITING, memory_order_acquire,
                                                memory_order_relaxed)) {
        trace->turn = atomic_load_explicit(&thread->turn, memory_order_relaxed);
        trace->count = backtrace(trace->frame, CRASH_FRAMES);
        atomic_store_explicit(&trace->state, TRACE_DONE, memory_order_release);
        wait_wake_all(&trace->state);
    }
    errno = saved;
}

/* Requests a trace and waits for it. Fails on timeout, or while an earlier trace is still being written. */
static bool crash_get_trace(struct thread_slot *thread)
{
    struct crash_trace *trace = &thread->trace;
    uint32_t state = atomic_load_explicit(&trace->state, memory_order_acquire);
    if (state == TRACE_WRITING || !crash_installed.traces)
        return false;
    atomic_store_explicit(&trace->state, TRACE_WANTED, memory_order_release);
    /* If another thread has reused the tid, the signal is harmless: its handler finds no request for a trace. */
    long tid = atomic_load_explicit(&thread->tid, memory_order_relaxed);
    uint64_t until = clock_now_ns() + (uint64_t)CRASH_TRACE_MS * 1000000;
    bool sent = tid != 0 && syscall(SYS_tgkill, getpid(), tid, CRASH_TRACE_SIGNAL) == 0;
    while (sent && clock_now_ns() < until) {
        state = atomic_load_explicit(&trace->state, memory_order_acquire);
        if (state == TRACE_DONE)
            return true;
        wait_on_word(&trace->state, state, until);
    }
    state = TRACE_WANTED;
    atomic_compare_exchange_strong_explicit(&trace->state, &state, TRACE_IDLE, memory_order_acquire,
                                            memory_order_acquire);
    return state == TRACE_DONE;
}

/* Formats a frame as "name+0x12", or as "file+0x1234" if it has no symbol. */
static size_t crash_frame_text(uintptr_t address, char *text, size_t size)
{
    struct symbols_place place;
    int n;
    symbols_find(address, SYMBOLS_OF_COPIES, &place);
    if (place.file == NULL) {
        n = snprintf(text, size, "0x%zx", (size_t)address);
    } else {
        const char *slash = strrchr(place.file, '/'), *file = slash != NULL ? slash + 1 : place.file;
        n = snprintf(text, size, "%.120s+0x%zx", place.function[0] != '\0' ? place.function : file,
                     (size_t)place.offset);
    }
    return n > 0 ? (size_t)n : 0;
}

/* A job that resolves frames to names. It runs off the watchdog, since dlopen may hold the loader's lock for long. */
struct crash_naming {
    struct offload call;
    void *frame[CRASH_FRAMES];
    int count;
    size_t len;
    char text[CRASH_TEXT_BYTES];
};

static void crash_name_frames(struct offload *call)
{
    struct crash_naming *n = container_of(call, struct crash_naming, call);
    for (int i = HANDLER_FRAMES; i < n->count; i++) {
        char frame[256];
        size_t len = crash_frame_text((uintptr_t)n->frame[i] - (i > HANDLER_FRAMES), frame, sizeof frame);
        size_t between = n->len > 0 ? 3 : 0;
        if (len >= sizeof frame || n->len + between + len > sizeof n->text)
            break;
        memcpy(n->text + n->len, " < ", between);
        memcpy(n->text + n->len + between, frame, len);
        n->len += between + len;
    }
}

static atomic_uint crash_namings_abandoned; /* jobs that timed out, and still wait for the loader's lock */

static void crash_discard_naming(struct offload *call)
{
    free(container_of(call, struct crash_naming, call));
    crash_namings_abandoned--;
}

size_t crash_trace_text(struct thread_slot *thread, uint32_t turn, char text[CRASH_TEXT_BYTES])
{
    if (crash_namings_abandoned > 0 || !crash_get_trace(thread) || thread->trace.turn != turn)
        return 0;
    struct crash_naming *n = must_calloc(1, sizeof *n);
    n->call = (struct offload){.run = crash_name_frames, .discard = crash_discard_naming};
    n->count = thread->trace.count;
    memcpy(n->frame, thread->trace.frame, sizeof n->frame);
    offload_start(&n->call);
    if (!offload_await(&n->call, CRASH_NAMING_MS)) {
        crash_namings_abandoned++;
        offload_abandon(&n->call);
        return 0;
    }
    const size_t len = n->len;
    memcpy(text, n->text, len);
    free(n);
    return len;
}

/* ---- Installing ---- */

static void crash_install_traces(void)
{
    struct sigaction now;
    struct sigaction ours = {.sa_sigaction = crash_on_trace, .sa_flags = SA_SIGINFO | SA_ONSTACK | SA_RESTART};
    sigfillset(&ours.sa_mask);
    /* Leave the fatal signals unblocked, so that a crash of this handler is reported. */
    for (size_t i = 0; i < CRASH_SIGNALS; i++)
        sigdelset(&ours.sa_mask, crash_signals[i].number);
    sigaction(CRASH_TRACE_SIGNAL, NULL, &now);
    crash_installed.traces = (now.sa_flags & SA_SIGINFO) == 0 && now.sa_handler == SIG_DFL &&
                             sigaction(CRASH_TRACE_SIGNAL, &ours, NULL) == 0;
}

void crash_install(void)
{
    void *frame[1];
    pthread_mutex_lock(&crash_installed.lock);
    if (crash_installed.users++ == 0) {
        backtrace(frame, 1); /* loads libgcc_s, which a signal handler must not do */
        struct sigaction ours = {.sa_sigaction = crash_on_signal, .sa_flags = SA_SIGINFO | SA_ONSTACK};
        sigemptyset(&ours.sa_mask);
        for (size_t i = 0; i < CRASH_SIGNALS; i++)
            sigaction(crash_signals[i].number, NULL, &crash_installed.before[i]);
        for (size_t i = 0; i < CRASH_SIGNALS; i++)
            sigaction(crash_signals[i].number, &ours, NULL);
        crash_install_traces();
    }
    pthread_mutex_unlock(&crash_installed.lock);
}

static bool crash_is_ours(int number, void (*ours)(int, siginfo_t *, void *))
{
    struct sigaction now;
    return sigaction(number, NULL, &now) == 0 && (now.sa_flags & SA_SIGINFO) != 0 && now.sa_sigaction == ours;
}

void crash_uninstall(void)
{
    pthread_mutex_lock(&crash_installed.lock);
    if (--crash_installed.users == 0) {
        for (size_t i = 0; i < CRASH_SIGNALS; i++)
            if (crash_is_ours(crash_signals[i].number, crash_on_signal))
                sigaction(crash_signals[i].number, &crash_installed.before[i], NULL);
        if (crash_installed.traces && crash_is_ours(CRASH_TRACE_SIGNAL, crash_on_trace)) {
            /* SIG_IGN discards a pending signal, which would kill the program once SIG_DFL is restored. */
            signal(CRASH_TRACE_SIGNAL, SIG_IGN);
            signal(CRASH_TRACE_SIGNAL, SIG_DFL);
        }
    }
    pthread_mutex_unlock(&crash_installed.lock);
}

/* ---- Threads ---- */

void crash_enter(struct thread_slot *thread)
{
    struct crash_stack *stack = &thread->crash;
    if (stack->memory == NULL) {
        void *memory = mmap(NULL, CRASH_STACK_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        if (memory == MAP_FAILED)
            return;
        stack->memory = memory;
    }
    const stack_t ours = {.ss_sp = stack->memory, .ss_size = CRASH_STACK_BYTES};
    sigaltstack(&ours, &stack->before);
    sigset_t trace;
    sigemptyset(&trace);
    sigaddset(&trace, CRASH_TRACE_SIGNAL);
    pthread_sigmask(SIG_UNBLOCK, &trace, &stack->masked);
}

void crash_leave(struct thread_slot *thread)
{
    struct crash_stack *stack = &thread->crash;
    if (stack->memory == NULL)
        return;
    pthread_sigmask(SIG_SETMASK, &stack->masked, NULL);
    sigaltstack(&stack->before, NULL);
}

void crash_run_blocking(struct coroutine *c, void (*fn)(void *arg), void *arg)
{
    char memory[CRASH_STACK_BYTES]; /* the signal stack; it lies above fn's frames, so it survives their overflow */
    const stack_t ours = {.ss_sp = memory, .ss_size = sizeof memory};
    stack_t before;
    sigaltstack(&ours, &before);
    crash_blocked = c;
    fn(arg);
    crash_blocked = NULL;
    sigaltstack(&before, NULL);
}

void crash_thread_fini(struct thread_slot *thread)
{
    if (thread->crash.memory != NULL)
        munmap(thread->crash.memory, CRASH_STACK_BYTES);
}

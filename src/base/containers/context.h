/* Coroutine context switching. Switches are announced to sanitizers and valgrind, even if only the application is built
 * with them. The assembly is in switch_*.h.
 *
 * A context is a coroutine with its own stack, or a thread's original stack. One thread uses a context at a time.
 * Another thread may resume a coroutine once the code that it switched to has published the suspension, through a
 * queue, a lock or a release/acquire pair.
 *
 * Hazards: compilers assume that a function returns on the same thread, and keep the addresses of errno and
 * _Thread_local variables in registers across context_switch. Code that may resume on another thread must read
 * thread-locals only through noinline functions, save and restore errno itself, and hold no lock across the switch.
 *
 * Signal masks are not switched. The floating-point control words (rounding mode, exception masks) are switched on
 * x86-64. On aarch64, FPCR belongs to the thread, so code that changes it must restore it before switching. */
#ifndef BASE_CONTAINERS_CONTEXT_H
#define BASE_CONTAINERS_CONTEXT_H

#include <stdbool.h>
#include <stddef.h>

#include "base/containers/stack.h"
#include "base/util/hot_path.h"

#if defined(__x86_64__)
#include "base/containers/switch_x86_64.h"
#elif defined(__aarch64__)
#include "base/containers/switch_aarch64.h"
#else
#error "no switch between stacks for this processor: see switch_x86_64.h for what it takes"
#endif

/* Detects the sanitizer that the library is built with. No other file repeats this detection. */
#if defined(__SANITIZE_ADDRESS__)
#define CONTEXT_ASAN 1
#elif defined(__SANITIZE_THREAD__)
#define CONTEXT_TSAN 1
#elif defined(__has_feature)
#if __has_feature(address_sanitizer)
#define CONTEXT_ASAN 1
#elif __has_feature(thread_sanitizer)
#define CONTEXT_TSAN 1
#endif
#endif

#if defined(CONTEXT_TSAN)
#include <sanitizer/tsan_interface.h>
#else
/* These ASan functions are declared weak, because an application built with ASan runs its handlers on these stacks even
 * if the library is built without it. */
__attribute__((weak)) void __sanitizer_start_switch_fiber(void **fake_stack, const void *low, size_t size);
__attribute__((weak)) void __sanitizer_finish_switch_fiber(void *fake_stack, const void **low, size_t *size);
#endif

/* Whether an address is that of a local variable which ASan has moved off the running stack. */
bool context_is_on_fake_stack(const void *address);

/* Whether stack switches must be announced to ASan. The value does not change once a context exists. */
#if defined(CONTEXT_ASAN)
#define CONTEXT_CHECKED true
#else
extern bool context_is_checked;
#define CONTEXT_CHECKED __builtin_expect(context_is_checked, 0)
#endif

/* Whether the program runs with AddressSanitizer, however the library was built. */
bool context_has_asan(void);

/* Whether ASan or Valgrind's Memcheck watches the program for the use of freed memory. */
bool context_checks_heap(void);

/* A coroutine's entry point; data comes from the first switch to it. It must not return. */
typedef void context_entry(void *arg, void *data);

/* A coroutine's or a thread's execution context. Its fields are private to this module. */
struct context {
    struct switch_point point; /* where the context resumes; must be the first field; pc is NULL while it runs */
    struct context *peer;      /* the context that last switched to this one; NULL if none has since context_trim */
    void *data;                /* the value that `peer` passed in that switch */
    context_entry *entry;
    void *arg;
    struct stack *stack; /* NULL for a thread's original stack */
#if defined(CONTEXT_TSAN)
    void *fiber;
#else
    void *fake_stack; /* where ASan keeps this context's local variables */
    const void *low;
    size_t size_bytes;
    unsigned valgrind; /* valgrind's stack id */
#endif
};

/* Prepares ctx to run entry(arg, data) on an unused stack at the first switch. The caller keeps ownership of the stack.
 * ctx must not move until context_fini. Any thread may call it. */
void context_init(struct context *ctx, struct stack *stack, context_entry *entry, void *arg);

/* Initializes the context of the calling thread's original stack. ctx must not move, and stays bound to this thread:
 * only coroutines migrate. */
void context_init_thread(struct context *ctx);

/* Destroys a context that is not running, after which its stack may be reused. Nothing is unwound, so its frames must
 * own no resources. Any thread may destroy a coroutine's context; a thread destroys its own. */
void context_fini(struct context *ctx);

/* Releases the unused stack pages of a suspended coroutine, if it has run since the last call. Its frames must lie
 * within the top STACK_WARM_BYTES of the stack, which keep their pages. */
void context_trim(struct context *ctx, const struct stack_pool *pool);

/* Announces a switch to the sanitizers. It must be inlined, because a function that is entered on one TSan fiber and
 * left on another would unbalance TSan's shadow stacks. */
__attribute__((always_inline)) static inline void context_leave(struct context *from, struct context *to)
{
#if defined(CONTEXT_TSAN)
    __tsan_switch_to_fiber(to->fiber, 0);
#else
    if (CONTEXT_CHECKED)
        __sanitizer_start_switch_fiber(&from->fake_stack, to->low, to->size_bytes);
#endif
    (void)from;
}

/* Completes a switch in the resumed context. */
static ON_PATH void *context_arrive(struct context *self)
{
    struct context *peer = self->peer;
    switch_arrive(&self->point, &peer->point);
#if !defined(CONTEXT_TSAN)
    /* ASan reports the bounds of the stack just left. That is how the context of a thread learns its bounds. */
    if (CONTEXT_CHECKED)
        __sanitizer_finish_switch_fiber(self->fake_stack, &peer->low, &peer->size_bytes);
#endif
    return self->data;
}

/* Suspends the running context `from` and resumes `to`, which must be suspended or new, passing it `data`. Returns the
 * data passed by whoever resumes `from`. It may return on another thread: see Hazards at the top of this file. */
__attribute__((always_inline)) static inline void *context_switch(struct context *from, struct context *to, void *data)
{
    void *pc = to->point.pc;
    to->point.pc = NULL; /* makes a double resume crash instead of corrupting memory */
    to->peer = from;
    to->data = data;
    context_leave(from, to);
    struct context *volatile self = from; /* keeps the compiler from spilling `from` before the switch */
    switch_stack(&from->point, &to->point, pc);
    return context_arrive(self);
}

#endif

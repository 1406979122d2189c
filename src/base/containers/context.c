/* Creation and teardown of coroutine contexts. The switch itself is inline in context.h. */
#include "base/containers/context.h"

#include <assert.h>
#include <stdlib.h>

#if defined(CONTEXT_TSAN) || !__has_include(<valgrind/valgrind.h>)
#define VALGRIND_STACK_REGISTER(low, top) 0
#define VALGRIND_STACK_DEREGISTER(id) (void)(id)
#define VALGRIND_GET_VBITS(at, bits, len) ((void)(at), (void)(bits), 0)
#else
#include <valgrind/memcheck.h>
#endif

#if !defined(CONTEXT_TSAN)
__attribute__((weak)) void __asan_unpoison_memory_region(const volatile void *at, size_t size);
#endif
#if !defined(CONTEXT_ASAN)
bool context_is_checked;
#endif

bool context_has_asan(void)
{
#if defined(CONTEXT_TSAN)
    return false;
#else
    return __sanitizer_start_switch_fiber != NULL;
#endif
}

bool context_checks_heap(void)
{
    char byte = 0, bits = 0;
    /* Of Valgrind's tools, only Memcheck answers this request. */
    return context_has_asan() || VALGRIND_GET_VBITS(&byte, &bits, 1) != 0;
}

/* The first frame of every coroutine. */
static void context_begin(void *from, void *to)
{
    struct context *self = to;
    (void)from;
    void *data = context_arrive(self);
    self->entry(self->arg, data);
    abort(); /* entry must not return: there is no frame below */
}

void context_init(struct context *ctx, struct stack *stack, context_entry *entry, void *arg)
{
    *ctx = (struct context){.entry = entry, .arg = arg, .stack = stack};
    switch_init(&ctx->point, stack->top, context_begin);
#if defined(CONTEXT_TSAN)
    ctx->fiber = __tsan_create_fiber(0);
#else
    ctx->low = stack->low;
    ctx->size_bytes = (size_t)(stack->top - stack->low);
    ctx->valgrind = VALGRIND_STACK_REGISTER(stack->low, stack->top);
#endif
}

void context_init_thread(struct context *ctx)
{
    *ctx = (struct context){0};
#if defined(CONTEXT_TSAN)
    ctx->fiber = __tsan_get_current_fiber();
#elif !defined(CONTEXT_ASAN)
    if (context_has_asan() && !context_is_checked)
        context_is_checked = true; /* set before this thread's first switch; every thread writes the same value */
#endif
}

#if !defined(CONTEXT_TSAN)
/* Frees the fake stack (where ASan keeps local variables) of a coroutine that will never be resumed. ASan frees it only
 * when a coroutine exits, so this tells ASan that the coroutine was resumed and has exited. No switch happens. */
static void context_free_fake_stack(struct context *ctx)
{
    void *own;
    const void *low;
    size_t size_bytes;
    __sanitizer_start_switch_fiber(&own, ctx->low, ctx->size_bytes);
    __sanitizer_finish_switch_fiber(ctx->fake_stack, &low, &size_bytes);
    __sanitizer_start_switch_fiber(NULL, low, size_bytes);
    __sanitizer_finish_switch_fiber(own, NULL, NULL);
    ctx->fake_stack = NULL;
}
#endif

void context_fini(struct context *ctx)
{
    if (ctx->stack == NULL)
        return;
    assert(ctx->point.pc != NULL);
#if defined(CONTEXT_TSAN)
    __tsan_destroy_fiber(ctx->fiber);
#else
    /* Frames that never returned leave memory poisoned, so ASan would report false errors when the stack is reused.
     * Only those frames are unpoisoned: doing it for the whole stack would make all its ASan shadow memory resident. */
    if (CONTEXT_CHECKED)
        __asan_unpoison_memory_region(ctx->point.sp, (size_t)(ctx->stack->top - (char *)ctx->point.sp));
    if (ctx->fake_stack != NULL)
        context_free_fake_stack(ctx);
    VALGRIND_STACK_DEREGISTER(ctx->valgrind);
#endif
    ctx->point.pc = NULL;
}

void context_trim(struct context *ctx, const struct stack_pool *pool)
{
    assert(ctx->point.pc != NULL && ctx->stack->top - (char *)ctx->point.sp < STACK_WARM_BYTES / 2);
    if (ctx->peer != NULL)
        stack_trim(pool, ctx->stack);
    ctx->peer = NULL;
}

__attribute__((weak)) void *__asan_get_current_fake_stack(void);
__attribute__((weak)) void *__asan_addr_is_in_fake_stack(void *fake_stack, void *address, void **begin, void **end);

bool context_is_on_fake_stack(const void *address)
{
    return __asan_get_current_fake_stack != NULL && __asan_addr_is_in_fake_stack != NULL &&
           __asan_addr_is_in_fake_stack(__asan_get_current_fake_stack(), (void *)address, NULL, NULL) != NULL;
}

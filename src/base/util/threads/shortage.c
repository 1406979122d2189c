/* The hook for injected shortages: see shortage.h. */
#include "base/util/threads/shortage.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stddef.h>

static struct {
    _Atomic bool is_set;  /* whether there is a hook; relaxed, since it only avoids taking the lock */
    pthread_mutex_t lock; /* leaf lock for the fields below */
    bool (*fails)(void *context, enum shortage_kind kind);
    void *context;
} shortage_hook = {.lock = PTHREAD_MUTEX_INITIALIZER};

void shortage_set_hook(bool (*fails)(void *context, enum shortage_kind kind), void *context)
{
    pthread_mutex_lock(&shortage_hook.lock);
    shortage_hook.fails = fails;
    shortage_hook.context = context;
    atomic_store_explicit(&shortage_hook.is_set, fails != NULL, memory_order_relaxed);
    pthread_mutex_unlock(&shortage_hook.lock);
}

bool shortage_strikes(enum shortage_kind kind)
{
    if (!atomic_load_explicit(&shortage_hook.is_set, memory_order_relaxed))
        return false;
    pthread_mutex_lock(&shortage_hook.lock);
    const bool fails = shortage_hook.fails != NULL && shortage_hook.fails(shortage_hook.context, kind);
    pthread_mutex_unlock(&shortage_hook.lock);
    return fails;
}

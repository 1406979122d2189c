/* A reference-counted wait: see completion.h. */
#include "base/util/threads/completion.h"

#include <assert.h>

#include "base/util/threads/wait.h"

void completion_init(struct completion *c, size_t pending, void (*destroy)(void *object), void *object)
{
    *c = (struct completion){.pending = pending, .refs = pending + 1, .destroy = destroy, .object = object};
    pthread_mutex_init(&c->lock, NULL);
    wait_init_cond(&c->finished);
}

/* Drops a reference and, if `finishes`, marks an operation as ended. Both happen under one lock, so that all operations
 * have dropped their references by the time that the waiter sees the last one end. */
static void completion_drop(struct completion *c, bool finishes)
{
    pthread_mutex_lock(&c->lock);
    assert(finishes ? c->pending > 0 : c->refs > c->pending);
    if (finishes && --c->pending == 0)
        pthread_cond_signal(&c->finished);
    const bool is_last = --c->refs == 0;
    pthread_mutex_unlock(&c->lock);
    if (!is_last)
        return;
    pthread_cond_destroy(&c->finished);
    pthread_mutex_destroy(&c->lock);
    c->destroy(c->object);
}

void completion_finish(struct completion *c)
{
    completion_drop(c, true);
}

bool completion_wait(struct completion *c, uint64_t until_ns)
{
    pthread_mutex_lock(&c->lock);
    while (c->pending > 0 && wait_for_change(&c->finished, &c->lock, until_ns) == 0)
        ;
    const bool has_finished = c->pending == 0;
    pthread_mutex_unlock(&c->lock);
    return has_finished;
}

void completion_hold(struct completion *c)
{
    pthread_mutex_lock(&c->lock);
    c->refs++;
    pthread_mutex_unlock(&c->lock);
}

void completion_release(struct completion *c)
{
    completion_drop(c, false);
}

/* A check for an empty outbox, which the outbox tests share. */
#ifndef TESTS_UNIT_DISTRIBUTION_OUTBOX_EMPTY_H
#define TESTS_UNIT_DISTRIBUTION_OUTBOX_EMPTY_H

#include "net/distribution/outbox.h"

/* Returns whether all queues of the outbox are empty. The batch that is being written is ignored. */
static inline bool outbox_is_empty(const struct outbox *o)
{
    return o->resend.first == NULL && o->urgent.first == NULL && o->ready.first == NULL && o->active.first == NULL &&
           o->queued.first == NULL;
}

#endif

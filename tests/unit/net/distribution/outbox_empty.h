/* A check of an outbox that its test programs share. */
#ifndef TESTS_UNIT_DISTRIBUTION_OUTBOX_EMPTY_H
#define TESTS_UNIT_DISTRIBUTION_OUTBOX_EMPTY_H

#include "net/distribution/outbox.h"

/* Ignores the current batch. */
static inline bool outbox_is_empty(const struct outbox *o)
{
    return o->resend.first == NULL && o->urgent.first == NULL && o->ready.first == NULL && o->active.first == NULL &&
           o->queued.first == NULL;
}

#endif

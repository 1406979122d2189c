/* Reads the sizes of a node's tables of actors on BEAM nodes. */
#ifndef TESTS_SUPPORT_NET_BEAM_COUNTS_H
#define TESTS_SUPPORT_NET_BEAM_COUNTS_H

#include "node/beam/beam_state.h"
#include "node/core/membership.h"
#include "support/id_count.h"

struct beam_counts {
    uint32_t actors; /* actors that are cached or have requests */
    uint32_t known;  /* those of the actors that are monitored */
};

static inline void beam_count(struct membership *m, struct beam_counts *counts)
{
    struct beams *b = m->beams;
    spin_lock(&b->lock);
    uint32_t known = b->slots.used;
    spin_unlock(&b->lock);
    *counts = (struct beam_counts){.actors = (uint32_t)count_ids(&b->actors), .known = known};
}

#endif

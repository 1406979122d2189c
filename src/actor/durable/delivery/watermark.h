/* The watermark: about the latest time at which any node has set a reminder in a store.
 *
 * A reminder's row has only its due time. If a clock that was ahead has set it, it waits too long, and nothing in the
 * row shows that. A watermark that lies in the future does show it, even after a restart, so `mesh doctor` can report
 * it.
 *
 * The watermark is the system row of part STORE_CLOCK with an empty name. Its value has two big-endian Unix times of 64
 * bits, in milliseconds: the watermark, and when a node first found it in the future, or 0. A day after that it is
 * replaced, so that a clock that was years ahead is not reported for years. The functions are thread-safe. */
#ifndef ACTOR_DURABLE_DELIVERY_WATERMARK_H
#define ACTOR_DURABLE_DELIVERY_WATERMARK_H

#include "actor/runtime/scheduler/background.h"

struct store;

enum { WATERMARK_EVERY_MS = 60000, WATERMARK_KEPT_MS = 86400000 };

struct watermark {
    struct background job;
    /* Whether the node writes the watermark. The test kit does not, because the extra commit would use up a fault that
     * a user has injected. */
    bool is_written;
    _Atomic uint64_t noted_ms; /* the time of the last request for a renewal. Relaxed: it only limits the rate */
};

void watermark_init(struct watermark *w, struct runtime *rt);

/* Call when a reminder is set, or the watermark is in the future. Renews the watermark in the background, at most every
 * WATERMARK_EVERY_MS. */
void watermark_note(struct watermark *w);

/* Reads the watermark, or 0 if there is none. Blocks. Errors: those of system_rows_load. */
int watermark_read(struct store *store, uint64_t *last_set_ms);

#endif

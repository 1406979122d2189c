/* The clock mark: about the latest time at which any node has set a reminder in a store.
 *
 * A reminder's row has only its due time. If a clock that was ahead has set it, it waits too long, and nothing in the
 * row shows that. A mark that lies in the future does, also after a restart, so `mesh doctor` can report it.
 *
 * The mark is the system row of part STORE_CLOCK with an empty name. Its value has two big-endian Unix times of 64
 * bits, in milliseconds: the mark, and when a node first found it in the future, or 0. A day after that it is replaced,
 * so that a clock that was years ahead is not reported for years. The functions are thread-safe. */
#ifndef ACTOR_DURABLE_DELIVERY_CLOCK_MARK_H
#define ACTOR_DURABLE_DELIVERY_CLOCK_MARK_H

#include "actor/runtime/scheduler/background.h"

struct store;

enum { CLOCK_MARK_EVERY_MS = 60000, CLOCK_MARK_KEPT_MS = 86400000 };

struct clock_mark {
    struct background job;
    bool is_written;           /* false in the test kit, where the extra commit would take a user's injected fault */
    _Atomic uint64_t noted_ms; /* of the last request. Relaxed: it only limits the rate */
};

void clock_mark_init(struct clock_mark *mark, struct runtime *rt);

/* Call when a reminder is set, or the mark is in the future. Renews the mark in the background, at most every
 * CLOCK_MARK_EVERY_MS. */
void clock_mark_note(struct clock_mark *mark);

/* Reads the mark, or 0 if there is none. Blocks. Errors: those of system_rows_load. */
int clock_mark_read(struct store *store, uint64_t *mark_ms);

#endif

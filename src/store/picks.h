/* Top-k selection: keeps the first `max` processes of an unordered stream, by due time and then by name. A listing by
 * name uses due time 0. */
#ifndef STORE_PICKS_H
#define STORE_PICKS_H

#include <stdbool.h>
#include <stddef.h>

#include "store/store.h"

struct picks {
    size_t max;
    bool full; /* `max` entries are known, so only earlier ones can still enter */
    size_t count, capacity;
    struct store_due *all; /* own their names; cut back to `max` on reaching twice that */
    struct store_due after;
    bool has_after;
    bool failed; /* out of memory */
};

void picks_init(struct picks *p, size_t max, const struct store_due *after);
void picks_fini(struct picks *p);

/* Whether the entry can be part of the result. False is final. */
bool picks_accepts(const struct picks *p, const struct store_due *due);

/* Whether neither the entry nor any later one can be part of the result. */
bool picks_ends_before(const struct picks *p, const struct store_due *due);

void picks_add(struct picks *p, const struct store_due *due);

/* Sorts the entries, keeps the earliest of each process, and truncates to `max`. */
void picks_sort(struct picks *p);

#endif

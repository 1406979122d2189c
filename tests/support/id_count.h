/* Counts the entries of an id table. */
#ifndef TESTS_SUPPORT_ID_COUNT_H
#define TESTS_SUPPORT_ID_COUNT_H

#include "base/containers/id_table.h"

/* Takes no lock, so the result is approximate during concurrent changes. */
static inline size_t count_ids(const struct id_table *table)
{
    size_t count = 0;
    for (size_t i = 0; i < table->stripe_count; i++)
        count += atomic_load_explicit(&table->stripes[i].count, memory_order_relaxed);
    return count;
}

#endif

/* A sorted array of a process's reminders. REMINDERS_MAX keeps it so short that an insertion moves 8 KB at most. */
#include "actor/durable/delivery/reminders_order.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/array.h"
#include "base/util/bytes.h"
#include "store/store.h"

/* Whether row a sorts after row b. Names break ties, so that a simulation is repeatable. Addresses distinguish a row
 * from the one that replaces it. */
static bool reminders_order_is_later(const struct store_row *a, const struct store_row *b)
{
    if (a->due_ms != b->due_ms)
        return a->due_ms > b->due_ms;
    const int names = bytes_compare(a->name, b->name);
    return names != 0 ? names > 0 : (uintptr_t)a > (uintptr_t)b;
}

/* Returns the index that a row has or would have. */
static uint32_t reminders_order_search(const struct reminders_order *order, const struct store_row *row)
{
    uint32_t low = 0, high = order->count;
    while (low < high) {
        const uint32_t middle = low + (high - low) / 2;
        if (reminders_order_is_later(order->rows[middle], row))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

void reminders_order_add(struct reminders_order *order, const struct store_row *row)
{
    if (order->count == order->capacity)
        ARRAY_MUST_GROW(order->rows, order->capacity, 2);
    const uint32_t at = reminders_order_search(order, row);
    memmove((void *)&order->rows[at + 1], (const void *)&order->rows[at], (order->count++ - at) * sizeof *order->rows);
    order->rows[at] = row;
}

void reminders_order_remove(struct reminders_order *order, const struct store_row *row)
{
    const uint32_t at = reminders_order_search(order, row);
    assert(at < order->count && order->rows[at] == row);
    memmove((void *)&order->rows[at], (const void *)&order->rows[at + 1], (--order->count - at) * sizeof *order->rows);
}

const struct store_row *reminders_order_at(struct reminders_order *order, uint32_t rank)
{
    assert(rank < order->count);
    order->reads++;
    return order->rows[order->count - 1 - rank];
}

void reminders_order_fini(struct reminders_order *order)
{
    free((void *)order->rows);
}

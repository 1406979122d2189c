/* The reminders of one process in order of their due times, so that finding the next does not depend on their
 * number. A zeroed struct is empty. It does not own the rows, and needs ownership of the process. */
#ifndef ACTOR_DURABLE_DELIVERY_REMINDERS_ORDER_H
#define ACTOR_DURABLE_DELIVERY_REMINDERS_ORDER_H

#include <stdint.h>

struct store_row;

struct reminders_order {
    const struct store_row **rows; /* latest first, so that firing removes from the end */
    uint32_t count, capacity;
    uint64_t reads; /* calls of reminders_order_at, by which tests count work */
};

/* These add and remove a row. Its due time must not change until it is removed. */
void reminders_order_add(struct reminders_order *order, const struct store_row *row);
void reminders_order_remove(struct reminders_order *order, const struct store_row *row);

/* Returns the row at this rank; 0 is the earliest. Rows with equal times are in the order of their names. */
const struct store_row *reminders_order_at(struct reminders_order *order, uint32_t rank);

void reminders_order_fini(struct reminders_order *order);

#endif

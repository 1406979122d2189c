/* Term comparison. All input must be validated. */
#ifndef BASE_TERM_ORDER_H
#define BASE_TERM_ORDER_H

#include "base/term/head.h"

/* Work limit and error state of a comparison. Comparing a scalar, or 16 bytes, costs one unit of budget. */
struct order {
    uint64_t budget;
    int error; /* MESH_ETOOBIG if the budget is exhausted, or MESH_ENOMEM; the results are then meaningless */
};

/* Returns the work limit for finding duplicate map keys in a term of len bytes. A sort compares each key about
 * log2(len) times, and a comparison of ordinary keys, such as structs, costs about one unit per byte. */
static inline struct order order_for_keys(size_t len)
{
    const uint64_t passes = (uint64_t)(64 - __builtin_clzll(len | 1));
    return (struct order){(1u << 16) + 2 * passes * len, MESH_OK};
}

/* Subtracts cost from the budget. Returns false, and sets the error, if the budget is exhausted. */
static inline bool order_spend(struct order *o, uint64_t cost)
{
    if (o->budget < cost) {
        o->budget = 0;
        o->error = MESH_ETOOBIG;
        return false;
    }
    o->budget -= cost;
    return true;
}

int order_compare(struct order *o, const uint8_t *a, const uint8_t *a_end, const uint8_t *b, const uint8_t *b_end);

#endif

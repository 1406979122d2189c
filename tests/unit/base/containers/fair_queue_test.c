/* The fair queue keeps each tenant's order, and bounds every wait. */

#include "base/containers/fair_queue.h"
#include "support/check.h"
#include "support/random.h"

enum { ITEMS = 5000, TENANTS = 8, STRIDE = FAIR_QUEUE_CHAINS / 2 /* so that tenants share chains */ };

TEST(random_floods_delay_no_item_beyond_its_bounds)
{
    static struct fair_item items[ITEMS];
    static uint32_t due[ITEMS]; /* for each item, the number of the last pop that may return it */
    struct fair_queue q = {0};
    uint32_t held[TENANTS] = {0}, pushes = 0, pops = 0;
    const struct fair_item *last[TENANTS] = {NULL};
    uint64_t seed = 1;
    while (pops < ITEMS) {
        if (pushes < ITEMS && (q.count == 0 || random_below(&seed, 4) < (pushes % 1000 < 500 ? 3 : 1))) {
            const uint64_t who = random_below(&seed, 4) == 0 ? random_below(&seed, TENANTS) : 0;
            assert_int_equal(fair_queue_held(&q, who * STRIDE), held[who]);
            const uint32_t turns = ++held[who] * TENANTS;
            items[pushes].tenant = who * STRIDE;
            fair_queue_push(&q, &items[pushes]);
            due[pushes++] = pops + 2 * (turns < q.count ? turns : q.count);
            continue;
        }
        const struct fair_item *item = fair_queue_pop(&q);
        const uint64_t who = item->tenant / STRIDE;
        assert_true(++pops <= due[item - items]);
        assert_true(last[who] == NULL || last[who] < item);
        last[who] = item;
        held[who]--;
    }
    assert_null(fair_queue_pop(&q));
    assert_null(fair_queue_oldest(&q));
}

/* Tests of the message pool: which pages a trim releases, and that a stale reply ticket stays invalid afterwards. */
#include "support/check.h"

#include <sys/mman.h>

#include "actor/runtime/call/ticket.h"
#include "actor/runtime/message/message.h"
#include "base/util/pages.h"

enum { MESSAGES = 20000 /* enough to fill three regions of the pool */ };

static struct message *messages[MESSAGES];
static uint64_t tickets[MESSAGES];

static bool is_resident(const struct message *m)
{
    unsigned char resident = 0;
    assert_int_equal(mincore((char *)m - (uintptr_t)m % pages_bytes(), 1, &resident), 0);
    return (resident & 1) != 0;
}

static void take_all(struct message_pool *pool, struct message_cache *cache)
{
    for (int i = 0; i < MESSAGES; i++) {
        assert_non_null(messages[i] = message_get(pool, cache));
        ticket_open(messages[i]);
    }
}

/* Frees all messages except the one at index `kept`, in an order that mixes all slabs in each batch. */
static void put_all(struct message_pool *pool, struct message_cache *cache, int kept)
{
    for (int i = 0; i < MESSAGES; i++) {
        const int at = i * 211 % MESSAGES;
        bool deferred;
        tickets[at] = ticket_value(messages[at]);
        if (at == kept)
            continue;
        assert_true(ticket_close(messages[at], tickets[at], &deferred));
        message_put(pool, cache, messages[at]);
    }
    message_cache_flush(pool, cache);
}

TEST(a_trim_releases_all_pages_without_a_message_in_use)
{
    enum { KEPT = MESSAGES / 2 };
    struct message_pool pool;
    struct message_cache cache = {0};
    message_pool_init(&pool, NULL);
    take_all(&pool, &cache);
    put_all(&pool, &cache, KEPT);
    assert_true(message_pool_read_usage(&pool).unused < MESSAGE_BATCH);
    assert_true(message_pool_read_usage(&pool).unused >= MESSAGES - 1);

    message_pool_trim(&pool);
    int resident = 0;
    for (int i = 0; i < MESSAGES; i++)
        resident += is_resident(messages[i]);
    assert_true(resident <= 4 * MESSAGE_BATCH);
    assert_true(message_pool_read_usage(&pool).resident <= 4 * (uint64_t)MESSAGE_BATCH);
    assert_int_equal(ticket_value(messages[KEPT]), tickets[KEPT]);
    assert_int_equal(pool.taken, 1);
    message_pool_fini(&pool);
}

TEST(stale_tickets_never_match_again)
{
    static struct message *stale[MESSAGES];
    struct message_pool pool;
    struct message_cache cache = {0};
    bool deferred;
    message_pool_init(&pool, (struct runtime *)&pool);
    take_all(&pool, &cache);
    put_all(&pool, &cache, -1);
    message_pool_trim(&pool);
    for (int i = 0; i < MESSAGES; i++) {
        stale[i] = messages[i];
        assert_false(ticket_close(stale[i], tickets[i], &deferred));
        assert_ptr_equal(message_runtime(stale[i]), &pool);
    }
    take_all(&pool, &cache);
    for (int i = 0; i < MESSAGES; i++) {
        assert_false(ticket_close(stale[i], tickets[i], &deferred));
        assert_ptr_equal(messages[i]->runtime, &pool);
    }
    message_pool_fini(&pool);
}

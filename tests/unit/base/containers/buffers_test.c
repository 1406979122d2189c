/* Tests of buffers: their sizes, their reuse within the bounds, and their passage between threads. */
#include "base/containers/buffers.h"

#include <pthread.h>
#include <stdatomic.h>

#include "base/containers/context.h"
#include "support/check.h"
#include "support/random.h"

enum { KIB = 1024, MIB = 1024 * KIB };

static void open_cache_or_skip(void)
{
    if (context_checks_heap())
        skip();
    buffers_open_cache();
}

/* Frees the spare buffers of a size, and returns their number. */
static size_t count_spares(size_t size)
{
    size_t count = 0;
    for (void *buffer; (buffer = buffers_get_spare(size)) != NULL; count++)
        free(buffer);
    return count;
}

static void get_and_put(size_t count, size_t size)
{
    void **buffers = calloc(count, sizeof *buffers);
    assert_non_null(buffers);
    for (size_t i = 0; i < count; i++)
        assert_non_null(buffers[i] = buffers_get(size));
    for (size_t i = 0; i < count; i++)
        buffers_put(buffers[i], size);
    free(buffers);
}

TEST(a_capacity_wastes_at_most_a_quarter)
{
    for (size_t size = 1; size < 2 * (size_t)BUFFERS_MAX_BYTES; size += 1 + size / 1000) {
        const size_t capacity = buffers_capacity(size);
        assert_in_range(capacity, size, size + (size < 64 ? 16 : size / 4));
        assert_int_equal(buffers_capacity(capacity), capacity);
    }
    assert_null(buffers_get(SIZE_MAX));
}

TEST(nothing_is_kept_while_no_thread_has_a_cache)
{
    get_and_put(1, MIB);
    assert_int_equal(count_spares(MIB), 0);
    buffers_open_cache();
    get_and_put(100, KIB);
    get_and_put(1, MIB);
    buffers_close_cache();
    assert_int_equal(count_spares(KIB) + count_spares(MIB), 0);
}

TEST(a_freed_buffer_serves_the_next_request_of_its_capacity)
{
    open_cache_or_skip();
    for (size_t size = 1; size <= BUFFERS_MAX_BYTES; size = buffers_capacity(size) + 1) {
        void *buffer = buffers_get(size);
        buffers_put(buffer, size);
        assert_null(buffers_get_spare(buffers_capacity(size) + 1));
        assert_ptr_equal(buffers_get_spare(buffers_capacity(size)), buffer);
        free(buffer);
    }
    buffers_close_cache();
}

TEST(the_kept_buffers_are_bounded)
{
    open_cache_or_skip();
    get_and_put(60, MIB);
    assert_int_equal(count_spares(MIB), BUFFERS_DEPOT_BYTES / MIB);
    get_and_put(5000, 100);
    assert_in_range(count_spares(100), 100, 1000);
    get_and_put(1, BUFFERS_MAX_BYTES + 1);
    assert_int_equal(count_spares(BUFFERS_MAX_BYTES + 1), 0);
    buffers_close_cache();
}

TEST(buffers_expire_unless_they_are_needed_and_a_trim_frees_all)
{
    open_cache_or_skip();
    get_and_put(10, MIB);
    buffers_expire();
    get_and_put(3, MIB);
    buffers_expire();
    assert_int_equal(count_spares(MIB), 3);
    get_and_put(3, MIB);
    get_and_put(100, KIB);
    buffers_trim_cache();
    buffers_trim_depot();
    assert_int_equal(count_spares(KIB) + count_spares(MIB), 0);
    buffers_close_cache();
}

/* Threads exchange filled buffers through a table. A buffer that had two owners would lose its content. */
enum { PLACES = 200, THREADS = 3, EXCHANGES = 20000 };
static _Atomic(size_t *) places[PLACES];
static atomic_int damaged;

static void check_and_put(size_t *words)
{
    if (words == NULL)
        return;
    damaged += words[words[0] - 1] != ~(uintptr_t)words;
    buffers_put(words, words[0] * sizeof *words);
}

static void *exchange_buffers(void *number)
{
    uint64_t seed = (uintptr_t)number;
    if (seed > 1) /* the first thread has no cache, like a thread outside the runtime */
        buffers_open_cache();
    for (int i = 0; i < EXCHANGES; i++) {
        const size_t count = 2 + random_below(&seed, (size_t)1 << random_below(&seed, 14));
        size_t *words = buffers_get(2 * sizeof *words);
        words[0] = count;
        words = buffers_resize(words, 2 * sizeof *words, count * sizeof *words, sizeof *words);
        words[count - 1] = ~(uintptr_t)words;
        check_and_put(atomic_exchange(&places[random_below(&seed, PLACES)], words));
        if (i % 2000 == 0)
            buffers_expire();
    }
    buffers_close_cache();
    return NULL;
}

TEST(threads_free_each_others_buffers)
{
    pthread_t threads[THREADS];
    for (uintptr_t i = 0; i < THREADS; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, exchange_buffers, (void *)(i + 1)), 0);
    for (int i = 0; i < THREADS; i++)
        assert_int_equal(pthread_join(threads[i], NULL), 0);
    for (int i = 0; i < PLACES; i++)
        check_and_put(places[i]);
    assert_int_equal(damaged, 0);
}

/* The queue of a database's reads, and the threads that serve it: see reads.h.
 *
 * Each kind of read has a queue. A reader takes a batch from one, and reads that arrive while all its readers are busy
 * form the next. No kind gets all readers, so a lock on the rows of tables does not stop loads.
 *
 * Minor reads (reads.h) have a second set of queues, so they share no batch with the reads of a busy capability. For a
 * while after each, the first set leaves them one reader.
 *
 * Batches double while their queries succeed. The engine ends one early at its limit on bytes, and one that fails is
 * split to find the read that causes it. A running batch counts as one load for stalls and stops (store_stop.c).
 *
 * In the test kit the readers are jobs of the simulation, which end when the queues are empty. */
#include <assert.h>

#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/durations.h"
#include "base/util/minmax.h"
#include "base/util/threads/simulation.h"
#include "base/util/threads/wait.h"
#include "store/front.h"

enum {
    STORE_READERS_PER_KIND = 4,
    STORE_FIRST_READS = 64, /* the reads in the first batch after a kind was idle */
    STORE_BATCH_READS = 1024,
    STORE_SPLITS_MAX = 24, /* after this many failures in a row, the cause cannot be in a few reads */
};

struct store_batch {
    struct store_read_queue *queue;
    enum store_read_kind kind;
    uint32_t limit; /* the most reads in the batch's next query */
    uint32_t count;
    struct store_read *reads[STORE_BATCH_READS];
};

static void store_run_reader(void *arg);

/* ---- The queues ---- */

bool store_queues_reads(const struct store *store)
{
    return store->engine->read != NULL;
}

static bool store_needs_reader(const struct store_reads *reads, const struct store_read_queue *q)
{
    const struct store_read_queue *minor = reads->queues + STORE_READ_KINDS;
    if (q->waiting.count == 0 || q->readers >= STORE_READERS_PER_KIND)
        return false;
    unsigned readers = 0;
    for (const struct store_read_queue *other = reads->queues; q < minor && other < minor; other++)
        readers += other->readers;
    return readers < STORE_READERS - 1 || clock_now_ns() >= reads->minor_until_ns;
}

void store_queue_read(struct store *store, struct store_read *read)
{
    struct store_read_queue *q = &store->reads.queues[read->kind + (read->is_minor ? STORE_READ_KINDS : 0)];
    pthread_mutex_lock(&store->lock);
    assert(!store->closing);
    read->queued_ns = clock_now_ns();
    if (read->is_minor)
        store->reads.minor_until_ns = read->queued_ns + STORE_LANE_IDLE_MS * NS_PER_MS;
    fair_queue_push(&q->waiting, &read->item);
    const bool starts = store->simulated && store_needs_reader(&store->reads, q) && store->reads.jobs < STORE_READERS;
    store->reads.jobs += starts;
    if (q->waiting.count == 1 && store_needs_reader(&store->reads, q))
        pthread_cond_signal(&store->reads.work);
    pthread_mutex_unlock(&store->lock);
    if (starts) /* the job stands for a permanent thread, so no pool can refuse it */
        simulation_here()->run(simulation_here(), store_run_reader, store);
}

/* Takes a batch from the queues in rotation. Returns false if no queue needs a reader. The lock must be held. */
static bool store_take_batch(struct store_reads *reads, struct store_batch *batch)
{
    for (int i = 0; i < STORE_READ_QUEUES; i++) {
        const unsigned index = reads->turn++ % STORE_READ_QUEUES;
        struct store_read_queue *q = batch->queue = &reads->queues[index];
        batch->kind = (enum store_read_kind)(index % STORE_READ_KINDS);
        if (!store_needs_reader(reads, q))
            continue;
        q->readers++;
        batch->limit = batch->kind == STORE_READ_LARGE ? 1 : q->limit != 0 ? q->limit : STORE_FIRST_READS;
        for (batch->count = 0; batch->count < batch->limit && q->waiting.count > 0; batch->count++)
            batch->reads[batch->count] = container_of(fair_queue_pop(&q->waiting), struct store_read, item);
        if (q->waiting.count > 0)
            pthread_cond_signal(&reads->work);
        return true;
    }
    return false;
}

/* ---- Completion ---- */

/* Completes reads after their query. A node that detaches waits for this, since a callback may still wake the node's
 * worker when the read's caller has already ended. */
static void store_complete_reads(struct store *store, enum store_read_kind kind, struct store_read *const *reads,
                                 uint32_t count, const struct store_query *query)
{
    pthread_mutex_lock(&store->lock);
    store->reads.completing++;
    pthread_mutex_unlock(&store->lock);
    for (uint32_t i = 0; i < count; i++) {
        struct store_read *read = reads[i];
        if (read->kind != kind) {
            store_queue_read(store, read);
            continue;
        }
        store_report_read(store, read, query);
        read->done(read->done_context);
    }
    pthread_mutex_lock(&store->lock);
    if (--store->reads.completing == 0)
        pthread_cond_broadcast(&store->idle);
    pthread_mutex_unlock(&store->lock);
}

/* Fails the queued reads that have waited through a stall, with the error of a query. Otherwise each batch of them
 * would wait for the engine's deadline in turn. */
static void store_expire_reads(struct store *store, const struct store_batch *batch, const struct store_query *failed)
{
    struct fair_queue *waiting = &batch->queue->waiting;
    for (;;) {
        pthread_mutex_lock(&store->lock);
        struct fair_item *oldest = fair_queue_oldest(waiting);
        struct store_read *read = oldest != NULL ? container_of(oldest, struct store_read, item) : NULL;
        const bool expires = read != NULL && clock_now_ns() - read->queued_ns >= store_stall_ms * NS_PER_MS;
        if (expires)
            (void)fair_queue_pop_oldest(waiting);
        pthread_mutex_unlock(&store->lock);
        if (!expires)
            return;
        store_complete_reads(store, batch->kind, &read, 1, failed);
    }
}

/* ---- Readers ---- */

/* Runs and completes all reads of a batch, and adapts its limit. */
static void store_serve_batch(struct store *store, struct store_batch *batch)
{
    uint64_t progress_ns = clock_now_ns();
    for (uint32_t at = 0, failures = 0; at < batch->count;) {
        const uint32_t asked = (uint32_t)min_u64(batch->limit, batch->count - at);
        uint32_t served = asked;
        struct store_query query;
        store_query_reads(store, batch->reads + at, &served, &query);
        const bool failed = query.error != MESH_OK;
        failures = failed ? failures + 1 : 0;
        progress_ns = failed ? progress_ns : clock_now_ns();
        const bool is_general =
            failed && (failures >= STORE_SPLITS_MAX || clock_now_ns() - progress_ns >= store_stall_ms * NS_PER_MS);
        if (failed)
            served = is_general ? batch->count - at : asked == 1;
        if (failed && asked > 1)
            batch->limit = asked / 2;
        else if (served < asked)
            batch->limit = served;
        else if (asked == batch->limit)
            batch->limit = (uint32_t)min_u64(UINT64_C(2) * asked, STORE_BATCH_READS);
        store_complete_reads(store, batch->kind, batch->reads + at, served, &query);
        if (is_general)
            store_expire_reads(store, batch, &query);
        at += served;
    }
}

static void store_run_reader(void *arg)
{
    struct store *store = arg;
    struct store_batch batch;
    pthread_mutex_lock(&store->lock);
    for (;;) {
        if (!store_take_batch(&store->reads, &batch)) {
            if (store->simulated || store->closing)
                break;
            wait_for_change(&store->reads.work, &store->lock, UINT64_MAX);
            continue;
        }
        pthread_mutex_unlock(&store->lock);
        store_serve_batch(store, &batch);
        pthread_mutex_lock(&store->lock);
        struct store_read_queue *q = batch.queue;
        q->readers--;
        q->limit = q->readers > 0 || q->waiting.count > 0 ? batch.limit : 0;
    }
    store->reads.jobs -= store->simulated;
    pthread_mutex_unlock(&store->lock);
}

int store_start_readers(struct store *store)
{
    int error = MESH_OK;
    for (int i = 0; i < STORE_READERS && error == MESH_OK && store_queues_reads(store); i++)
        error = threads_run(&store->reads.threads, store_run_reader, store);
    return error;
}

const char *store_check_reads(const struct store *store)
{
    unsigned readers = 0, waiting = 0;
    for (const struct store_read_queue *q = store->reads.queues; q < store->reads.queues + STORE_READ_QUEUES; q++) {
        if (q->readers > STORE_READERS_PER_KIND || q->limit > STORE_BATCH_READS)
            return "store: the readers and batches of a kind stay within their limits";
        readers += q->readers;
        waiting += q->waiting.count;
    }
    const bool is_served =
        !store->simulated || (readers <= store->reads.jobs && (waiting == 0 || store->reads.jobs > 0));
    return is_served ? NULL : "store: in a simulation, waiting reads have a reader";
}

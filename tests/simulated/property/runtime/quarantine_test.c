/* Property test of the quarantine's rule (actor/runtime/crash/quarantine_table.h) and of its encoding.
 *
 * Replicas with different monotonic origins and stepping wall clocks record signals and lifts, and exchange records in
 * random order. They are compared with a model while every change reaches all of them, and with each other otherwise.
 */
#include "support/check.h"

#include "actor/runtime/crash/quarantine_table.h"
#include "node/storage/quarantine_message.h"
#include "node/storage/quarantine_rows.h"
#include "support/random.h"

enum { REPLICAS = 3, IDS = 3, BUILDS = 2, KEYS = IDS * BUILDS, MESSAGES = 3, STEPS = 150, FIRST_MS = 30000 };

#define WALL_MS UINT64_C(1800000000000)

struct replica {
    struct quarantine_table table;
    int64_t origin_ms, skew_ms;
};

struct world {
    uint64_t random;
    int64_t now_ms;
    struct replica replicas[REPLICAS];
};

static struct quarantine_key key_at(size_t index)
{
    static const char *const ids[IDS] = {"a", "b", "ab"};
    return (struct quarantine_key){mesh_str("c"), mesh_str("M"), mesh_str(ids[index % IDS]), index / IDS};
}

static struct quarantine_time time_at(const struct world *w, const struct replica *r)
{
    return (struct quarantine_time){w->now_ms + r->origin_ms, WALL_MS + (uint64_t)(w->now_ms + r->skew_ms)};
}

static void world_init(struct world *w, uint64_t seed)
{
    *w = (struct world){.random = seed};
    for (size_t i = 0; i < REPLICAS; i++)
        w->replicas[i].origin_ms = (int64_t)random_below(&w->random, 1000000000);
}

static void world_fini(struct world *w)
{
    for (size_t i = 0; i < REPLICAS; i++)
        quarantine_table_fini(&w->replicas[i].table);
}

/* Encodes a record, decodes it, and merges it into another replica. */
static enum quarantine_change send_record(struct world *w, const struct replica *from,
                                          const struct quarantine_record *record, struct replica *to)
{
    struct quarantine_record read;
    mesh_buf message;
    mesh_buf_init(&message);
    assert_int_equal(quarantine_message_write(record, time_at(w, from).now_ms, &message), MESH_OK);
    assert_int_equal(quarantine_message_read(mesh_buf_bytes(&message), time_at(w, to).now_ms, &read), MESH_OK);
    const enum quarantine_change change = quarantine_table_merge(&to->table, &read, time_at(w, to).now_ms);
    assert_int_equal(quarantine_table_merge(&to->table, &read, time_at(w, to).now_ms), QUARANTINE_UNCHANGED);
    mesh_buf_fini(&message);
    return change;
}

static void send_all(struct world *w, const struct replica *from, struct replica *to)
{
    for (uint32_t i = 0; i < from->table.count && from != to; i++)
        send_record(w, from, from->table.records[i], to);
}

static void signal_at(struct world *w, struct replica *r, size_t key_index, uint64_t message)
{
    const struct quarantine_key key = key_at(key_index);
    const char *signal = random_below(&w->random, 2) == 0 ? "SIGSEGV" : "SIGABRT";
    const struct quarantine_record record =
        quarantine_after_signal(&r->table, &key, signal, message, FIRST_MS, time_at(w, r));
    assert_int_equal(quarantine_table_merge(&r->table, &record, time_at(w, r).now_ms), QUARANTINE_IMPOSED);
}

static void lift_at(struct world *w, struct replica *r, size_t key_index)
{
    const struct quarantine_key key = key_at(key_index);
    struct quarantine_record lift;
    while (quarantine_after_lift(&r->table, &key, time_at(w, r), &lift))
        assert_int_not_equal(quarantine_table_merge(&r->table, &lift, time_at(w, r).now_ms), QUARANTINE_UNCHANGED);
}

/* Advances the time by up to a second, a minute, an hour or, rarely, two days, and may step a wall clock by years. */
static void pass_time(struct world *w, bool days)
{
    static const size_t spans_ms[] = {1000, 1000, 60000, 60000, 3600000};
    const bool long_pause = days && random_below(&w->random, 40) == 0;
    w->now_ms += (int64_t)random_below(&w->random, long_pause ? (size_t)2 * QUARANTINE_QUIET_MS
                                                              : spans_ms[random_below(&w->random, 5)]);
    if (random_below(&w->random, 4) == 0)
        w->replicas[random_below(&w->random, REPLICAS)].skew_ms =
            (int64_t)random_below(&w->random, UINT64_C(200000000000)) - INT64_C(100000000000);
}

/* ---- Against a model ---- */

struct model {
    int64_t end_ms;
    uint32_t signals, of_message[MESSAGES + 1];
};

static void model_signal(struct model *m, int64_t now_ms, size_t message)
{
    const int64_t length_ms = m->signals < 7 ? (int64_t)FIRST_MS << m->signals : QUARANTINE_MAX_MS;
    m->signals++;
    m->of_message[message]++;
    m->end_ms = now_ms + length_ms;
}

static void expect_model(const struct world *w, const struct replica *r, size_t key_index, const struct model *m)
{
    const struct quarantine_key key = key_at(key_index);
    const int64_t now_ms = time_at(w, r).now_ms;
    const struct quarantine_record none = {0}, *found = quarantine_table_find(&r->table, &key, now_ms);
    found = found != NULL ? found : &none;
    assert_int_equal(found->signals, m->signals);
    assert_int_equal(quarantine_remaining_ms(found, now_ms), m->end_ms > w->now_ms ? m->end_ms - w->now_ms : 0);
    for (size_t message = 1; message <= MESSAGES; message++)
        assert_int_equal(quarantine_signals_of(found, message), m->of_message[message]);
}

static void play_connected(uint64_t seed)
{
    struct world w;
    struct model models[KEYS] = {{0}};
    world_init(&w, seed);
    for (int step = 0; step < STEPS; step++) {
        struct replica *at = &w.replicas[random_below(&w.random, REPLICAS)];
        const size_t key = random_below(&w.random, KEYS), message = random_below(&w.random, MESSAGES + 1);
        if (random_below(&w.random, 20) == 0) {
            lift_at(&w, at, key);
            for (size_t build = 0; build < BUILDS; build++)
                models[build * IDS + key % IDS] = (struct model){0};
        } else {
            signal_at(&w, at, key, message);
            model_signal(&models[key], w.now_ms, message);
        }
        for (size_t i = 0; i < REPLICAS; i++)
            send_all(&w, at, &w.replicas[i]);
        pass_time(&w, true);
        for (size_t k = 0; k < KEYS; k++) {
            if (w.now_ms - models[k].end_ms >= QUARANTINE_QUIET_MS)
                models[k] = (struct model){0};
            for (size_t i = 0; i < REPLICAS; i++)
                expect_model(&w, &w.replicas[i], k, &models[k]);
        }
    }
    world_fini(&w);
}

TEST(connected_replicas_follow_the_rule)
{
    for (uint64_t seed = 1; seed <= random_seeds(10); seed++)
        play_connected(seed);
}

/* ---- Merging ---- */

static void expect_same(const struct world *w, const struct replica *a, const struct replica *b)
{
    for (size_t k = 0; k < KEYS; k++) {
        const struct quarantine_key key = key_at(k);
        const struct quarantine_record *x = quarantine_table_find(&a->table, &key, time_at(w, a).now_ms);
        const struct quarantine_record *y = quarantine_table_find(&b->table, &key, time_at(w, b).now_ms);
        assert_true((x == NULL) == (y == NULL));
        if (x == NULL || y == NULL)
            continue;
        assert_true(x->era == y->era && x->signals == y->signals && x->length_ms == y->length_ms);
        assert_int_equal(x->since_ms - a->origin_ms, y->since_ms - b->origin_ms);
        assert_string_equal(x->signal, y->signal);
        assert_int_equal(x->blame_count, y->blame_count);
        assert_memory_equal(x->blames, y->blames, x->blame_count * sizeof *x->blames);
    }
}

/* Merges the replicas in every order, and grouped both ways. */
static void expect_any_order(struct world *w)
{
    struct replica first = {0};
    for (size_t i = 0; i < REPLICAS; i++)
        send_all(w, &w->replicas[i], &first);
    for (size_t order = 0; order < 6; order++) {
        const size_t a = order / 2, b = (a + 1 + order % 2) % REPLICAS, c = REPLICAS - a - b;
        struct replica pair = {.origin_ms = 5}, all = {.origin_ms = -7};
        send_all(w, &w->replicas[b], &pair);
        send_all(w, &w->replicas[c], &pair);
        send_all(w, &w->replicas[a], &all);
        send_all(w, &pair, &all);
        expect_same(w, &first, &all);
        quarantine_table_fini(&pair.table);
        quarantine_table_fini(&all.table);
    }
    quarantine_table_fini(&first.table);
}

static void play_partitioned(uint64_t seed)
{
    struct world w;
    world_init(&w, seed);
    for (int step = 0; step < STEPS; step++) {
        struct replica *at = &w.replicas[random_below(&w.random, REPLICAS)];
        const size_t key = random_below(&w.random, 2), event = random_below(&w.random, 40);
        if (event == 0)
            lift_at(&w, at, key);
        else if (event < 10)
            send_all(&w, at, &w.replicas[random_below(&w.random, REPLICAS)]);
        else
            signal_at(&w, at, key, random_below(&w.random, (size_t)3 * QUARANTINE_MESSAGES_MAX));
        if (random_below(&w.random, 2) == 0) /* Otherwise the next event has the same time as this one. */
            pass_time(&w, seed % 2 == 0);
        if (step % 5 == 0)
            expect_any_order(&w);
    }
    world_fini(&w);
}

TEST(merging_does_not_depend_on_the_order)
{
    for (uint64_t seed = 1; seed <= random_seeds(10); seed++)
        play_partitioned(seed);
}

TEST(an_old_copy_never_undoes_a_lift)
{
    struct world w;
    struct replica *lifter = &w.replicas[0], *away = &w.replicas[1];
    const struct quarantine_key key = key_at(0);
    world_init(&w, 1);
    away->skew_ms = 1000000000;
    signal_at(&w, away, 0, 1);
    send_all(&w, away, lifter);
    lift_at(&w, lifter, 0);
    for (; w.now_ms < QUARANTINE_QUIET_MS + 2 * FIRST_MS; w.now_ms += FIRST_MS / 3) {
        send_all(&w, away, lifter);
        const struct quarantine_record *r = quarantine_table_find(&lifter->table, &key, time_at(&w, lifter).now_ms);
        assert_true(r == NULL || r->signals == 0);
    }
    assert_int_equal(lifter->table.count, 0);
    world_fini(&w);
}

/* ---- Bounds ---- */

static enum quarantine_change signal_number(struct quarantine_table *t, int number, int64_t at_ms, int64_t now_ms)
{
    const struct quarantine_key key = {mesh_str("c"), mesh_str("M"), {&number, sizeof number}, 1};
    const struct quarantine_record r =
        quarantine_after_signal(t, &key, "SIGBUS", 0, FIRST_MS, (struct quarantine_time){at_ms, WALL_MS});
    return quarantine_table_merge(t, &r, now_ms);
}

TEST(a_full_table_evicts_the_record_that_ends_first)
{
    struct quarantine_table t = {0};
    const int extra = 10, all = QUARANTINE_RECORDS_MAX + extra;
    for (int i = 0; i < all; i++)
        assert_int_equal(signal_number(&t, i, i, i), QUARANTINE_IMPOSED);
    assert_int_equal(signal_number(&t, -1, 0, all), QUARANTINE_UNCHANGED);
    assert_int_equal(t.count, QUARANTINE_RECORDS_MAX);
    assert_int_equal(t.evicted, extra + 1);
    for (int i = -1; i < all; i++) {
        const struct quarantine_key key = {mesh_str("c"), mesh_str("M"), {&i, sizeof i}, 1};
        assert_int_equal(quarantine_table_find(&t, &key, all) != NULL, i >= extra);
    }
    quarantine_table_fini(&t);
}

TEST(a_record_keeps_its_latest_messages)
{
    struct world w;
    const struct quarantine_key key = key_at(0);
    world_init(&w, 1);
    for (uint64_t message = 1; message <= QUARANTINE_MESSAGES_MAX; message++)
        signal_at(&w, w.replicas, 0, message);
    signal_at(&w, w.replicas, 0, 1);
    signal_at(&w, w.replicas, 0, 100);
    const struct quarantine_record *r = quarantine_table_find(&w.replicas->table, &key, time_at(&w, w.replicas).now_ms);
    assert_int_equal(quarantine_signals_of(r, 1), 2);
    assert_int_equal(quarantine_signals_of(r, 2), 0);
    assert_int_equal(quarantine_signals_of(r, 3), 1);
    assert_int_equal(quarantine_signals_of(r, 100), 1);
    world_fini(&w);
}

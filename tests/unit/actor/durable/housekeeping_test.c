/* Processes with many idempotency keys, the deletion of expired keys, and the limits and warnings of the scheduler of
 * due work. The tests run in the test kit, with a fake store and with a file store. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/durable/delivery/dead_letters.h"
#include "actor/durable/delivery/due.h"
#include "actor/durable/delivery/letter_rows.h"
#include "actor/durable/delivery/reminders.h"
#include "actor/durable/gate.h"
#include "actor/durable/keys/keys.h"
#include "actor/durable/keys/keys_state.h"
#include "actor/durable/posts/posts.h"
#include "actor/durable/posts/posts_queues.h"
#include "actor/durable/rows.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/util/clock.h"
#include "node/core/node.h"
#include "node/testkit/world.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/fixtures/terms.h"
#include "support/limits.h"
#include "support/store/fake.h"
#include "support/store/folder.h"

enum { HOUR_MS = 3600000, KEY_MS = 240000, CACHED = 16, MANY = 200, DEFERRED_MAX = 8 };

/* ---- The module: a counter that replies with its count ---- */

static int starts, fired, deferred_count;
static mesh_from deferred[DEFERRED_MAX];
static void (*act)(mesh_process *self); /* the function that handles the message :act */
static bool reminders_fail;

static int till_init(mesh_process *self, void *state, mesh_term arg)
{
    (void)self;
    (void)state;
    (void)arg;
    starts++;
    return MESH_OK;
}

static int till_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    static const char large[4 << 20];
    int64_t *count = state;
    uint64_t in_ms;
    if (mesh_match(message, ":defer") == MESH_OK) {
        deferred[deferred_count++ % DEFERRED_MAX] = from;
        return MESH_OK;
    }
    if (mesh_match(message, ":large") == MESH_OK)
        return mesh_replyf(from, "~b", ((mesh_bytes){large, sizeof large}));
    if (mesh_match(message, ":act") == MESH_OK)
        act(self);
    if (mesh_match(message, ":forget") == MESH_OK)
        assert_int_equal(mesh_forget(self), MESH_OK);
    if (mesh_match(message, "{:remind, ~u}", &in_ms) == MESH_OK)
        assert_int_equal(mesh_remind(self, "r", clock_wall_ms() + in_ms, 0, (mesh_term){0}), MESH_OK);
    return mesh_replyf(from, "~i", ++*count);
}

static int till_info(mesh_process *self, void *state, mesh_term message)
{
    (void)self;
    (void)state;
    (void)message;
    fired++;
    return reminders_fail ? MESH_EINVAL : MESH_OK;
}

static int till_restore(mesh_process *self, void *state, mesh_term saved)
{
    (void)self;
    starts++;
    return mesh_match(saved, "~i", (int64_t *)state);
}

static mesh_module till = {.size = sizeof till,
                           .state_size = sizeof(int64_t),
                           .init = till_init,
                           .handle_call = till_call,
                           .handle_info = till_info,
                           .snapshot = snapshot_int64,
                           .restore = till_restore,
                           .durable = true};

/* ---- The fixture ---- */

enum engine { FAKE_FILE, FAKE_SHARED, REAL_FILE, ENGINES };

static struct fake fake;
static struct store *store;
static mesh_node *node;
static const char *capability;
static bool clustered;
static int warnings, clock_steps;
static char warned[64];

static void note_log(void *context, const mesh_log_event *event)
{
    (void)context;
    clock_steps += strncmp(event->message, "wall clock stepped", strlen("wall clock stepped")) == 0;
    if (strstr(event->message, "mesh forget") == NULL)
        return;
    warnings++;
    snprintf(warned, sizeof warned, "%.*s %.*s", (int)event->fields[0].bytes.len,
             (const char *)event->fields[0].bytes.data, (int)event->fields[1].bytes.len,
             (const char *)event->fields[1].bytes.data);
}

static void start_as(const char *name, const char *its_capability, const char *module)
{
    node = new_node((mesh_node_options){.name = name, .log = note_log, .idle_timeout_ms = MESH_NEVER});
    node->durable.store = store;
    if (clustered)
        mesh_test_join(node);
    till.name = module;
    capability = its_capability;
    serve_module(node, &till, capability);
    mesh_test_advance(1000); /* lets the node finish its first poll of the store */
}

static void begin(enum engine engine, uint64_t key_ms)
{
    static int files;
    char name[16];
    mesh_reason why;
    starts = fired = deferred_count = warnings = clock_steps = 0;
    reminders_fail = false;
    keys_cached = CACHED;
    till.key_ms = key_ms;
    mesh_test_begin(1);
    fake_init(&fake);
    fake.keys = CACHED / 2;
    snprintf(name, sizeof name, "%d.db", files++);
    if (engine == REAL_FILE)
        assert_int_equal(store_open(folder_path(name), &store, &why), MESH_OK);
    else
        store = fake_open(&fake, engine == FAKE_SHARED);
    start_as("a@test", "shop", "Till");
}

static void end(void)
{
    mesh_test_end();
    store_close(store, 0);
    fake_fini(&fake);
    clustered = false;
}

static void passivate(void)
{
    uint64_t count;
    assert_int_equal(mesh_passivate(node, capability, 0, &count), MESH_OK);
}

struct outcome {
    bool done;
    int error;
    int64_t number;
    char reason[16];
};

static void note_outcome(void *context, int error, const mesh_result *result)
{
    struct outcome *o = context;
    *o = (struct outcome){.done = true, .error = error};
    (void)mesh_match(result->value, "~i", &o->number);
    if (mesh_match(result->value, ":key_waiters") == MESH_OK)
        strcpy(o->reason, "key_waiters");
}

/* Calls the process "a" with a numbered key. */
static void send_call(int key, const char *message, struct outcome *o)
{
    char name[16];
    mesh_buf payload;
    snprintf(name, sizeof name, "%d", key);
    parse_new(&payload, message);
    const mesh_request r = {.module = till.name,
                            .capability = capability,
                            .id = mesh_str("a"),
                            .payload = mesh_buf_term(&payload),
                            .timeout_ms = 5000};
    *o = (struct outcome){0};
    assert_int_equal(mesh_call_once_async(node, &r, mesh_str(name), note_outcome, o), MESH_OK);
    mesh_buf_fini(&payload);
}

static void call_async(int key, const char *message, struct outcome *o)
{
    send_call(key, message, o);
    mesh_test_settle();
}

static struct outcome call(int key, const char *message)
{
    struct outcome o;
    call_async(key, message, &o);
    assert_true(o.done);
    return o;
}

/* Calls with each key from `first` to `last`. Expects the reply n for key n, whether the call is new or a repeat. */
static void call_keys(int first, int last)
{
    for (int key = first; key <= last; key++)
        assert_int_equal(call(key, "nil").number, key);
}

static uint64_t stored_keys(void)
{
    const struct store_id of = {mesh_str("shop"), mesh_str("Till"), mesh_str("a")};
    struct store_size size;
    assert_int_equal(store_measure_keys(store, &of, UINT32_MAX, &size), MESH_OK);
    return size.count;
}

static bool is_stored(void)
{
    const struct store_id of = {mesh_str("shop"), mesh_str("Till"), mesh_str("a")};
    struct store_version version;
    assert_int_equal(store_load(store, &of, &version, ignore_row, NULL), MESH_OK);
    return version.count > 0;
}

/* ---- Lookups ---- */

TEST(few_keys_need_no_lookup)
{
    begin(FAKE_SHARED, KEY_MS);
    for (int round = 0; round < 2; round++) {
        call_keys(1, CACHED / 4 * (round + 1));
        passivate();
    }
    assert_int_equal(fake.finds + fake.scans, 0);
    end();
}

TEST(evicted_keys_are_found_and_new_ones_need_no_lookup)
{
    for (enum engine engine = FAKE_FILE; engine < ENGINES; engine++) {
        begin(engine, KEY_MS);
        call_keys(1, MANY);
        assert_int_equal(fake.finds, 0);
        call_keys(1, MANY);
        assert_true(engine == REAL_FILE || fake.finds >= MANY - CACHED);
        passivate();
        call_keys(1, MANY + CACHED);
        end();
    }
}

TEST(a_restarted_process_builds_a_filter_from_a_database)
{
    begin(FAKE_SHARED, KEY_MS);
    call_keys(1, MANY);
    passivate();
    call_keys(MANY + 1, 2 * MANY);
    assert_in_range(fake.finds, 1, CACHED / 2);
    assert_int_equal(fake.scans, 1);
    call_keys(1, 2 * MANY);
    end();
}

TEST(a_failed_lookup_does_not_run_the_handler)
{
    begin(FAKE_FILE, KEY_MS);
    call_keys(1, MANY);
    fake.find_fails = 1;
    assert_int_equal(call(1, "nil").error, MESH_ESYSTEM);
    call_keys(1, MANY + 1);
    end();
}

TEST(unsaved_keys_are_not_evicted)
{
    static struct outcome outcomes[2 * MANY];
    begin(FAKE_FILE, KEY_MS);
    call_keys(1, 1);
    fake.fail = 3;
    for (int i = 0; i < 2 * MANY; i++)
        send_call(1 + i % MANY, "nil", &outcomes[i]);
    mesh_test_advance(2000);
    for (int i = 0; i < 2 * MANY; i++)
        assert_int_equal(outcomes[i].number, 1 + i % MANY);
    end();
}

TEST(a_deferred_reply_reaches_an_evicted_key)
{
    struct outcome first, repeat;
    begin(FAKE_SHARED, KEY_MS);
    call_async(0, ":defer", &first);
    call_keys(1, MANY);
    call_async(0, ":defer", &repeat);
    call_keys(MANY + 1, 2 * MANY);
    assert_int_equal(deferred_count, 1);
    assert_int_equal(mesh_replyf(deferred[0], "77"), MESH_OK);
    mesh_test_settle();
    assert_int_equal(first.number, 77);
    assert_int_equal(repeat.number, 77);
    passivate();
    assert_int_equal(call(0, ":defer").number, 77);
    end();
}

/* ---- Limits ---- */

TEST(the_size_of_all_keys_is_unlimited)
{
    begin(FAKE_SHARED, KEY_MS);
    for (int key = 0; key < 10; key++)
        assert_int_equal(call(key, ":large").error, MESH_OK);
    end();
}

static void fill_the_filter(mesh_process *self)
{
    keys_uncached_of(self->coroutine->step->gate)->filter.capacity = KEYS_FILTER_MAX;
}

TEST(keys_beyond_a_full_filter_are_looked_up)
{
    begin(FAKE_FILE, KEY_MS);
    act = fill_the_filter;
    assert_int_equal(call(1, ":act").number, 1);
    call_keys(2, 2 * CACHED);
    assert_int_equal(times_reached(node, "key_filter"), 1);
    assert_true(fake.finds > 0);
    call_keys(2, 2 * CACHED);
    mesh_test_advance(2 * (uint64_t)KEY_MS);
    const uint32_t finds = fake.finds;
    call_keys(2 * CACHED + 1, 6 * CACHED);
    assert_true(fake.finds - finds < CACHED);
    record_recovery("key_filter");
    end();
}

static void set_too_many_reminders(mesh_process *self)
{
    const uint64_t at_ms = clock_wall_ms() + HOUR_MS;
    char name[16];
    for (int i = 0; i <= REMINDERS_MAX; i++) {
        snprintf(name, sizeof name, "%d", i);
        assert_int_equal(mesh_remind(self, name, at_ms, 0, (mesh_term){0}), i < REMINDERS_MAX ? MESH_OK : MESH_ELIMIT);
    }
    assert_int_equal(mesh_remind(self, "0", at_ms + 1, 0, (mesh_term){0}), MESH_OK);
    assert_int_equal(mesh_cancel_reminder(self, "0"), MESH_OK);
    assert_int_equal(mesh_remind(self, name, at_ms, 0, (mesh_term){0}), MESH_OK);
}

static void post_too_often(mesh_process *self)
{
    const mesh_request request = {.capability = capability, .module = till.name, .id = mesh_str("b")};
    assert_int_equal(mesh_post(self, &request), MESH_OK);
    struct posts *posts = self->coroutine->step->gate->process.posts;
    posts->count += POSTS_MAX - 2;
    assert_int_equal(mesh_post(self, &request), MESH_OK);
    assert_int_equal(mesh_post(self, &request), MESH_ELIMIT);
    posts->count -= POSTS_MAX - 2;
}

/* The earlier posts have been acknowledged, so they no longer count against the limit. */
static void post_too_often_again(mesh_process *self)
{
    assert_int_equal(self->coroutine->step->gate->process.posts->count, 0);
    post_too_often(self);
}

TEST(reminders_and_posts_are_limited)
{
    begin(FAKE_FILE, KEY_MS);
    act = set_too_many_reminders;
    assert_int_equal(call(1, ":act").error, MESH_OK);
    assert_int_equal(times_reached(node, "reminders"), 1);
    record_recovery("reminders");
    act = post_too_often;
    assert_int_equal(call(2, ":act").error, MESH_OK);
    assert_int_equal(times_reached(node, "posts"), 1);
    mesh_test_advance(1000);
    act = post_too_often_again;
    assert_int_equal(call(3, ":act").error, MESH_OK);
    record_recovery("posts");
    end();
}

static void add_dead_letters(mesh_process *self)
{
    char name[16];
    for (int i = 0; i < DEAD_LETTERS_MAX; i++) {
        snprintf(name, sizeof name, "%c%08d", LETTER_DEAD, i);
        const struct store_row row = {.part = STORE_DEAD_LETTER, .name = mesh_str(name), .value = mesh_str("-")};
        assert_int_equal(rows_put(gate_rows(self->coroutine->step->gate), &row), MESH_OK);
    }
}

static void drop_a_dead_letter(mesh_process *self)
{
    struct rows *rows = self->coroutine->step->gate->rows;
    assert_int_equal(rows_drop(rows, STORE_DEAD_LETTER, rows_next(rows, STORE_DEAD_LETTER, NULL)->name), MESH_OK);
}

TEST(a_message_waits_if_dead_letters_are_at_their_limit)
{
    till.reminder_attempts = 1;
    begin(REAL_FILE, KEY_MS);
    till.reminder_attempts = 0;
    reminders_fail = true;
    act = add_dead_letters;
    assert_int_equal(call(1, ":act").error, MESH_OK);
    assert_int_equal(call(2, "{:remind, 10}").error, MESH_OK);
    mesh_test_advance(100);
    assert_int_equal(fired, 1);
    assert_true(times_reached(node, "dead_letters") > 0);
    assert_int_equal(stats_of(node).dead_letters, 0);
    act = drop_a_dead_letter;
    assert_int_equal(call(3, ":act").error, MESH_OK);
    mesh_test_advance(61000);
    assert_int_equal(stats_of(node).dead_letters, 1);
    record_recovery("dead_letters");
    end();
}

TEST(waiting_calls_are_limited)
{
    struct outcome firsts[3], repeats[3];
    const uint32_t usual = keys_waiters_max;
    begin(FAKE_FILE, KEY_MS);
    keys_waiters_max = 2;
    for (int i = 0; i < 3; i++) {
        call_async(i, ":defer", &firsts[i]);
        call_async(0, ":defer", &repeats[i]);
    }
    assert_int_equal(deferred_count, 2);
    assert_string_equal(firsts[2].reason, "key_waiters");
    assert_string_equal(repeats[2].reason, "key_waiters");
    assert_int_equal(times_reached(node, "key_waiters"), 2);
    mesh_test_advance(6000); /* the waiting repeats time out, which makes room for new ones */
    call_async(0, ":defer", &repeats[2]);
    assert_int_equal(mesh_replyf(deferred[0], "5"), MESH_OK);
    mesh_test_settle();
    assert_int_equal(repeats[2].number, 5);
    assert_int_equal(call(2, "nil").error, MESH_OK);
    record_recovery("key_waiters");
    keys_waiters_max = usual;
    end();
}

static void overfill_own_mailbox(mesh_process *self)
{
    const mesh_term nil = mesh_constant("nil");
    mesh_pid pid;
    mesh_self(self, &pid);
    for (uint32_t i = 0; i <= node->runtime.options.max_mailbox; i++)
        assert_int_equal(mesh_send(node, &pid, nil), MESH_OK);
    assert_int_equal(mesh_gen_cast(node, &(mesh_server){.pid = &pid}, nil), MESH_OK);
}

TEST(output_exceeds_a_full_mailbox)
{
    begin(FAKE_FILE, KEY_MS);
    act = overfill_own_mailbox;
    assert_int_equal(call(1, ":act").error, MESH_OK);
    const uint64_t dropped = stats_of(node).dropped;
    assert_int_equal(times_reached(node, "max_mailbox"), 0);
    end();
    assert_int_equal(dropped, 0);
}

enum { RECEIVERS = 300 }; /* more than POSTS_IN_FLIGHT_MAX */

static int postpone_post(mesh_process *self, void *state, mesh_term message)
{
    (void)state, (void)message;
    fired++;
    return mesh_retry_after(self, HOUR_MS);
}

static void post_to_many(mesh_process *self)
{
    for (int i = 0; i < RECEIVERS; i++) {
        char id[16];
        snprintf(id, sizeof id, "%d", i);
        const mesh_request to = {.capability = "shop", .module = "Till", .id = mesh_str(id)};
        assert_int_equal(mesh_post(self, &to), MESH_OK);
    }
}

TEST(postponed_posts_do_not_delay_those_to_other_receivers)
{
    till.handle_cast = postpone_post;
    begin(FAKE_FILE, KEY_MS);
    till.handle_cast = NULL;
    act = post_to_many;
    assert_int_equal(call(1, ":act").error, MESH_OK);
    mesh_test_advance(1000);
    end();
    assert_int_equal(fired, RECEIVERS);
}

TEST(a_repeat_that_is_queued_before_the_deferred_reply_gets_it)
{
    struct outcome first, repeat;
    begin(FAKE_FILE, KEY_MS);
    call_async(1, ":defer", &first);
    send_call(1, ":defer", &repeat);
    assert_int_equal(mesh_replyf(deferred[0], "5"), MESH_OK);
    mesh_test_settle();
    end();
    assert_int_equal(first.number, 5);
    assert_int_equal(repeat.error, MESH_OK);
    assert_int_equal(repeat.number, 5);
}

TEST(waiting_repeats_fail_when_the_first_call_is_dropped)
{
    struct outcome first, repeat;
    begin(FAKE_FILE, KEY_MS);
    call_async(1, ":defer", &first);
    call_async(1, ":defer", &repeat);
    assert_int_equal(mesh_from_drop(deferred[0]), MESH_OK);
    mesh_test_advance(6000);
    assert_int_equal(call(1, ":defer").error, MESH_ENOREPLY);
    end();
    assert_int_equal(first.error, MESH_ENOREPLY);
    assert_int_equal(repeat.error, MESH_ENOREPLY);
}

/* The caller repeats its call either after each timeout, or only once the process has replied. */
TEST(a_late_reply_is_stored_with_its_key)
{
    struct outcome o;
    for (int repeats = 0; repeats < 2; repeats++) {
        begin(FAKE_FILE, 0);
        call_async(1, ":defer", &o);
        for (int second = 0; second < 602; second++) {
            mesh_test_advance(1000);
            assert_true(!o.done || o.error == MESH_ETIMEOUT);
            if (repeats && o.done)
                call_async(1, ":defer", &o);
        }
        assert_int_equal(mesh_replyf(deferred[0], "7"), MESH_OK);
        mesh_test_settle();
        assert_int_equal(o.number, repeats ? 7 : 0);
        assert_int_equal(call(1, ":defer").number, 7);
        assert_int_equal(deferred_count, 1);
        end();
    }
}

TEST(an_unanswered_call_fails_before_its_key_expires)
{
    struct outcome o;
    for (uint64_t key_ms = 0; key_ms <= KEY_MS; key_ms += KEY_MS) {
        begin(FAKE_FILE, key_ms);
        call_async(1, ":defer", &o);
        mesh_test_advance((key_ms != 0 ? key_ms / 2 : HOUR_MS / 4));
        passivate();
        assert_int_equal(stats_of(node).processes, 1);
        mesh_test_advance(6000);
        assert_int_equal(call(1, ":defer").error, MESH_ENOREPLY);
        passivate();
        assert_int_equal(stats_of(node).processes, 0);
        end();
    }
}

/* ---- Expiry ---- */

enum presence { RUNNING, PASSIVATED, FORGOTTEN, PRESENCES };

static void expire(enum engine engine, enum presence presence, int count)
{
    begin(engine, KEY_MS);
    call_keys(1, count);
    mesh_test_advance(KEY_MS / 2);
    call_keys(count + 1, count + 1);
    if (presence == FORGOTTEN)
        (void)mesh_test_call(node, "shop", "Till", "a", ":forget");
    if (presence == PASSIVATED)
        passivate();
    mesh_test_advance(KEY_MS / 2 - 1000);
    assert_int_equal(stored_keys(), count + 1);
    mesh_test_advance(KEY_MS / 4);
    assert_int_equal(stored_keys(), 1);
    assert_true(engine == REAL_FILE || fake.largest_save <= CACHED / 4 + 1);
    mesh_test_advance(KEY_MS / 2);
    assert_int_equal(stored_keys(), 0);
    assert_int_equal(is_stored(), presence != FORGOTTEN);
    assert_int_equal(stats_of(node).processes, presence == RUNNING);
    assert_int_equal(starts, 1);
    end();
}

TEST(expired_keys_are_deleted_while_the_node_runs)
{
    for (enum engine engine = FAKE_FILE; engine < ENGINES; engine++)
        for (enum presence presence = RUNNING; presence < PRESENCES; presence++) {
            expire(engine, presence, 2);
            expire(engine, presence, 3 * CACHED);
        }
}

/* After the clock is set back, new keys expire at a time that an earlier sweep of the store has already covered. */
TEST(keys_expire_after_a_step_back_of_the_clock)
{
    begin(FAKE_FILE, KEY_MS);
    call_keys(1, 3 * CACHED);
    mesh_test_advance(KEY_MS / 2);
    call_keys(3 * CACHED + 1, 6 * CACHED);
    mesh_test_advance(KEY_MS * 3 / 4);
    assert_int_equal(stored_keys(), 3 * CACHED);
    world_set_skew(world_here(__func__), node, -HOUR_MS);
    call_keys(6 * CACHED + 1, 9 * CACHED);
    mesh_test_advance(KEY_MS * 3 / 2);
    assert_int_equal(stored_keys(), 3 * CACHED);
    end();
}

TEST(keys_expire_after_an_outage_of_the_store)
{
    begin(FAKE_FILE, KEY_MS);
    call_keys(1, 3 * CACHED);
    mesh_test_advance(KEY_MS - 1000);
    fake.away_until_ns = clock_now_ns() + KEY_MS / 2 * UINT64_C(1000000);
    mesh_test_advance(2 * (uint64_t)KEY_MS);
    assert_int_equal(stored_keys(), 0);
    end();
}

/*
 * The last key is added later, so the sweep of the first keys does not see it. Without a load, only a poll would find
 * it.
 */
TEST(a_load_schedules_the_keys_that_a_sweep_has_not_seen)
{
    enum { LIFETIME_MS = 16000, LATER_MS = 5000, ROUNDING_MS = 1100 };
    begin(FAKE_FILE, LIFETIME_MS);
    call_keys(1, 3 * CACHED);
    mesh_test_advance(LATER_MS);
    call_keys(3 * CACHED + 1, 3 * CACHED + 1);
    passivate();
    mesh_test_advance(LIFETIME_MS - LATER_MS + 2 * ROUNDING_MS);
    assert_int_equal(stored_keys(), 1);
    (void)mesh_test_call(node, "shop", "Till", "a", "nil");
    mesh_test_advance(LATER_MS);
    assert_int_equal(stored_keys(), 0);
    end();
}

TEST(a_reminder_does_not_hide_an_expiry)
{
    begin(FAKE_FILE, 20000);
    assert_int_equal(call(1, "{:remind, 5000}").error, MESH_OK);
    mesh_test_advance(60000);
    assert_int_equal(fired, 1);
    assert_int_equal(stored_keys(), 0);
    end();
}

TEST(a_key_that_is_used_again_survives_the_sweep)
{
    struct outcome again;
    begin(FAKE_FILE, KEY_MS);
    call_keys(1, MANY);
    passivate();
    keys_cached = 8 * MANY; /* one batch of the sweep covers all keys */
    fake.fail = 6;          /* the key's new row stays unsaved, so the store lists its old row as expired */
    send_call(1, "nil", &again);
    world_set_skew(world_here(__func__), node, 2 * (int64_t)KEY_MS);
    mesh_test_advance(2000);
    assert_int_equal(again.number, MANY + 1);
    assert_int_equal(stored_keys(), 1);
    passivate();
    assert_int_equal(call(1, "nil").number, MANY + 1);
    end();
}

TEST(a_far_expiry_causes_no_work)
{
    begin(FAKE_FILE, 0);
    call_keys(1, MANY);
    passivate();
    const uint32_t before = fake.loads + fake.polls + fake.scans;
    mesh_test_advance(KEYS_DEFAULT_MS - HOUR_MS);
    assert_int_equal(fake.loads + fake.polls + fake.scans, before);
    mesh_test_advance(3 * (uint64_t)HOUR_MS);
    assert_int_equal(stored_keys(), 0);
    end();
}

static void note_expiry(void *context, const struct store_row *row)
{
    if (row->part == STORE_KEY)
        *(uint64_t *)context = row->due_ms;
}

TEST(keys_of_different_ids_expire_at_different_times)
{
    enum { IDS = 600, MINUTE_MS = 60000, DAY_MS = 24 * HOUR_MS };
    int expiries[HOUR_MS / MINUTE_MS] = {0};
    char id[16];
    begin(FAKE_FILE, DAY_MS);
    for (int i = 0; i < IDS; i++) {
        snprintf(id, sizeof id, "%d", i);
        const mesh_request r = {.module = "Till", .capability = "shop", .id = mesh_str(id)};
        const struct store_id of = {mesh_str("shop"), mesh_str("Till"), r.id};
        const uint64_t promised_ms = clock_wall_ms() + DAY_MS;
        uint64_t expiry_ms = 0;
        struct outcome o = {0};
        assert_int_equal(mesh_call_once_async(node, &r, mesh_str("key"), note_outcome, &o), MESH_OK);
        mesh_test_settle();
        assert_true(o.done);
        assert_int_equal(store_load(store, &of, &(struct store_version){0}, note_expiry, &expiry_ms), MESH_OK);
        assert_in_range(expiry_ms, promised_ms, promised_ms + HOUR_MS - 1);
        expiries[(expiry_ms - promised_ms) / MINUTE_MS]++;
    }
    for (int minute = 0; minute < HOUR_MS / MINUTE_MS; minute++)
        assert_in_range(expiries[minute], 0, IDS / 20);
    end();
}

TEST(forgetting_keeps_the_keys_that_are_not_loaded)
{
    begin(FAKE_SHARED, KEY_MS);
    call_keys(1, MANY);
    passivate();
    (void)mesh_test_call(node, "shop", "Till", "a", ":forget");
    mesh_test_advance(60000);
    call_keys(1, MANY);
    end();
}

/* Until its next merge, a file store reports that a process has more keys, even if all of them were deleted. */
TEST(forgetting_leaves_nothing_after_many_keys_have_expired)
{
    static struct outcome outcomes[STORE_KEYS_LOADED + 1];
    mesh_reason why;
    char path[256];
    begin(REAL_FILE, KEY_MS);
    keys_cached = 4096;
    for (int key = 0; key <= STORE_KEYS_LOADED; key++)
        send_call(key, "nil", &outcomes[key]);
    mesh_test_settle();
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    snprintf(path, sizeof path, "%s", store_name(store));
    store_close(store, 0);
    assert_int_equal(store_open(path, &store, &why), MESH_OK);
    start_as("a@test", "shop", "Till");
    assert_int_equal(stored_keys(), STORE_KEYS_LOADED + 1);
    mesh_test_advance(2 * (uint64_t)KEY_MS);
    assert_int_equal(stored_keys(), 0);
    (void)mesh_test_call(node, "shop", "Till", "a", ":forget");
    mesh_test_advance(1000);
    assert_false(is_stored());
    end();
}

static struct outcome forgetting;

static void forget_after_the_last_key(void)
{
    if (stored_keys() > 0)
        return;
    const mesh_request r = {.module = till.name, .capability = capability, .id = mesh_str("a")};
    fake.on_commit = NULL;
    assert_int_equal(mesh_call_asyncf(node, &r, note_outcome, &forgetting, ":forget"), MESH_OK);
}

/*
 * The process is forgotten before the sweep has found that the store has no more keys, so its record outlives its
 * state.
 */
TEST(forgetting_leaves_nothing_just_before_a_sweep_ends)
{
    for (enum engine engine = FAKE_FILE; engine <= FAKE_SHARED; engine++) {
        begin(engine, KEY_MS);
        call_keys(1, 3 * CACHED);
        forgetting = (struct outcome){0};
        fake.on_commit = forget_after_the_last_key;
        mesh_test_advance(2 * (uint64_t)KEY_MS);
        assert_true(forgetting.done);
        assert_int_equal(forgetting.error, MESH_OK);
        assert_false(is_stored());
        assert_int_equal(stats_of(node).processes, 0);
        end();
    }
}

/* ---- The scheduler ---- */

TEST(a_step_back_of_the_clock_is_logged)
{
    begin(FAKE_FILE, KEY_MS);
    (void)mesh_test_call(node, "shop", "Till", "a", "{:remind, 10000}");
    world_set_skew(world_here(__func__), node, -HOUR_MS);
    mesh_test_advance(HOUR_MS);
    assert_int_equal(clock_steps, 1);
    assert_int_equal(fired, 0);
    mesh_test_advance(10000);
    assert_int_equal(fired, 1);
    end();
}

TEST(work_beyond_the_limit_of_the_scheduler_is_polled)
{
    const uint32_t usual = due_items_max;
    char id[16];
    begin(FAKE_FILE, KEY_MS);
    due_items_max = 8;
    for (int i = 0; i < 20; i++) {
        snprintf(id, sizeof id, "%d", i);
        (void)mesh_test_call(node, "shop", "Till", id, i < 19 ? "{:remind, 20000}" : "{:remind, 5000}");
    }
    mesh_test_advance(5000);
    assert_true(times_reached(node, "due_items") >= 16);
    assert_int_equal(fired, 1); /* later work has not displaced the earlier reminder */
    mesh_test_advance(20000);
    assert_int_equal(fired, 20);
    assert_true(fake.polls < 30);
    record_recovery("due_items");
    due_items_max = usual;
    end();
}

static void remove_and_expect_warning(const char *new_capability, const char *new_module)
{
    begin(FAKE_FILE, KEY_MS);
    (void)mesh_test_call(node, "shop", "Till", "a", "{:remind, 3000}");
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    start_as("a@test", new_capability, new_module);
    (void)mesh_test_call(node, new_capability, new_module, "b", "{:remind, 100000}");
    mesh_test_advance(3000);
    assert_int_equal(warnings, 1);
    assert_string_equal(warned, "shop Till");
    const uint32_t polls = fake.polls;
    mesh_test_advance(HOUR_MS - 10000);
    assert_int_equal(fired, 1);
    assert_int_equal(warnings, 6);
    assert_true(fake.polls - polls < 2 * HOUR_MS / DUE_POLL_MS);
    fake_write(&fake, &(struct store_id){mesh_str("shop"), mesh_str("Till"), mesh_str("a")}, (struct store_version){0},
               (mesh_bytes){0});
    mesh_test_advance(HOUR_MS);
    assert_int_equal(warnings, 6);
    end();
}

TEST(work_of_a_removed_module_or_capability_is_reported)
{
    remove_and_expect_warning("shop", "Renamed");
    remove_and_expect_warning("renamed", "Till");
}

TEST(work_of_a_peer_is_not_reported)
{
    clustered = true;
    begin(FAKE_SHARED, KEY_MS);
    (void)mesh_test_call(node, "shop", "Till", "a", "{:remind, 30000}");
    start_as("b@test", "other", "Other");
    mesh_test_advance(20000);
    assert_true(durable_has_peers(&node->durable, mesh_str("shop")));
    assert_int_equal(warnings, 0);
    end();
}

static int first_loads;

static void count_first_load(void *context, mesh_bytes name, bool by_default)
{
    (void)context, (void)name, (void)by_default;
    first_loads++;
}

/* The report matters because the cluster excludes BEAM nodes from each capability that has loaded a durable process. */
TEST(the_first_load_is_reported_when_a_class_index_is_reused)
{
    enum { NAMES = 40 /* more than the number of removed capabilities that keep their indexes */ };
    char name[16];
    begin(FAKE_FILE, KEY_MS);
    node->durable.on_first_load = count_first_load;
    for (int i = 0; i < NAMES; i++) {
        snprintf(name, sizeof name, "shop%d", i);
        assert_int_equal(mesh_register_capability(node, name, NULL), MESH_OK);
        (void)mesh_test_call(node, name, "Till", "a", ":count");
        (void)mesh_test_call(node, name, "Till", "b", ":count");
        assert_int_equal(mesh_unregister_capabilities(node, (const char *[]){name}, 1), MESH_OK);
        assert_int_equal(first_loads, i + 1);
    }
    assert_in_range(runtime_classes_listed(&node->runtime), 1, NAMES - 1);
    end();
}

int main(void)
{
    return cases_run(folder_make, folder_remove);
}

/* The forms of a typed call (mesh/invoke.h): with a key, with a callback, through a queue, and to many ids. */
#include <mesh/actor.h>
#include <mesh_test.h>

#include "support/check.h"
#include "support/fixtures/setup.h"

enum { SHOPS = 64, SETTLE_MS = 15000 };

/* ---- The module ---- */

MESH_LIST(names, const char *);

struct card {
    const char *owner;
    struct names wares;
    int stars;
    char filler[200]; /* This makes the struct too large for the buffer on a reader's stack. */
};
MESH_FIELDS(card, owner, (struct names, wares), stars, (MESH_DEFAULT, stars, 3), filler);

struct shop {
    int sold;
    struct names rivals;
};
MESH_FIELDS(shop, sold, (struct names, rivals));
MESH_METHODS(shop, "Shop", (int, sell, (int)), (const char *, name, (mesh_process *, const char *)),
             (struct card, card, (mesh_process *)), (void, open, (mesh_process *)), (int, run, (mesh_process *)),
             (struct names, rivals, (void), const), (int8_t, tiny, (int8_t)), (int, count, (mesh_process *)),
             (int, bid, (void), later));

static mesh_node *node;
static mesh_request shops[SHOPS];
static const mesh_request boss = {.capability = "shops", .id = {"boss", 4}};
static int (*script)(struct shop *s, mesh_process *self); /* the function that the method `run` calls */

static bool is_closed(mesh_process *self)
{
    return strncmp(mesh_id_text(self), "closed", 6) == 0;
}

/* A process whose id begins with "slow" waits 100 ms, and one with "mute" a minute. */
static void dawdle(mesh_process *self)
{
    const char *id = mesh_id_text(self);
    const uint32_t ms = strncmp(id, "slow", 4) == 0 ? 100 : strncmp(id, "mute", 4) == 0 ? 60000 : 0;
    mesh_result none;
    if (ms > 0)
        (void)mesh_callf(mesh_process_node(self),
                         &(mesh_request){.capability = "shops", .module = "Void", .id = mesh_str(id), .timeout_ms = ms},
                         &none, "nil");
}

int shop_sell(struct shop *s, int count, int *sold)
{
    *sold = s->sold += count;
    return count < 0 ? mesh_refusef(422, ":negative") : MESH_OK;
}

int shop_name(struct shop *s, mesh_process *self, const char *title, const char **name)
{
    (void)s;
    dawdle(self);
    if (is_closed(self))
        return mesh_refusef(409, "{:closed, ~s}", mesh_id_text(self));
    *name = mesh_textf("%s %s", title, mesh_id_text(self));
    return strcmp(mesh_id_text(self), "broken") == 0 ? MESH_ESYSTEM : MESH_OK;
}

int shop_card(struct shop *s, mesh_process *self, struct card *card)
{
    (void)s;
    *card = (struct card){.owner = mesh_id_text(self), .stars = 5};
    mesh_push(&card->wares, "tea");
    mesh_push(&card->wares, mesh_textf("jam of %s", card->owner));
    return is_closed(self) ? mesh_refusef(409, ":closed") : MESH_OK;
}

int shop_open(struct shop *s, mesh_process *self)
{
    (void)s;
    return is_closed(self) ? mesh_refusef(409, ":closed") : MESH_OK;
}

int shop_run(struct shop *s, mesh_process *self, int *outcome)
{
    *outcome = script(s, self);
    return MESH_OK;
}

int shop_rivals(const struct shop *s, struct names *rivals)
{
    *rivals = s->rivals;
    return MESH_OK;
}

int shop_tiny(struct shop *s, int8_t value, int8_t *same)
{
    (void)s;
    *same = value;
    return MESH_OK;
}

int shop_count(struct shop *s, mesh_process *self, int *letters)
{
    *letters = (int)mesh_id(self).len;
    return shop_open(s, self);
}

static struct shop_bid_reply bids[3];
static int bid_count;

int shop_bid(struct shop *s, struct shop_bid_reply reply)
{
    (void)s;
    bids[bid_count++] = reply;
    return MESH_OK;
}

MESH_ACTOR(shop);

/* A caller's outdated declaration of the same module. */
MESH_METHODS(stale, "Shop", (const char *, sell, (int)));

static int never_reply(mesh_process *self, void *unused, mesh_from from, mesh_term request)
{
    (void)self, (void)unused, (void)request, (void)from;
    return MESH_OK;
}

static const mesh_module void_module = {.size = sizeof void_module, .name = "Void", .handle_call = never_reply};

/* ---- Fixtures ---- */

static void serve(mesh_node *on)
{
    assert_int_equal(mesh_register_module(on, &void_module), MESH_OK);
    serve_module(on, &shop_module, "shops");
}

static void name_shops(const char *prefix)
{
    static char ids[SHOPS][16];
    for (int i = 0; i < SHOPS; i++) {
        snprintf(ids[i], sizeof ids[i], "%s%d", prefix, i);
        shops[i] = (mesh_request){.capability = "shops", .id = mesh_str(ids[i])};
    }
}

static void start(mesh_node_options options, bool has_peer)
{
    options.name = "a@test";
    options.log_level = MESH_LOG_ERROR;
    serve(node = has_peer ? new_joined_node(options) : new_node(options));
    options.name = "b@test";
    if (has_peer) {
        serve(new_joined_node(options));
        mesh_test_advance(SETTLE_MS);
    }
    name_shops("shop");
}

static int alone(void **state)
{
    (void)state;
    mesh_test_begin(1);
    start((mesh_node_options){.guard_states = true}, false);
    return 0;
}

static int durable(void **state)
{
    (void)state;
    mesh_test_begin(2);
    start((mesh_node_options){.store = mesh_test_store()}, false);
    return 0;
}

static int clustered(void **state)
{
    (void)state;
    mesh_test_begin(3);
    start((mesh_node_options){.store = mesh_test_store()}, true);
    return 0;
}

FIXTURE(alone, end_test_kit)

#define EVERYWHERE                                                                                                     \
    RUN("", alone, end_test_kit, NULL), RUN("_durable", durable, end_test_kit, NULL),                                  \
        RUN("_clustered", clustered, end_test_kit, NULL)

static const char *text_of(mesh_term term)
{
    static char text[128];
    mesh_inspect_text(term, text, sizeof text);
    return text;
}

static int run_in_handler(int (*fn)(struct shop *, mesh_process *))
{
    int outcome = -1;
    script = fn;
    assert_int_equal(mesh_invoke(node, &boss, NULL, shop_run, &outcome), MESH_OK);
    return outcome;
}

static int run_as_task(mesh_node *here, void *unused)
{
    (void)here, (void)unused;
    return script(NULL, NULL);
}

static void run_as_blocking(void *outcome)
{
    *(int *)outcome = script(NULL, NULL);
}

static int block(mesh_node *here, void *unused)
{
    int outcome = -1;
    (void)unused;
    const int rc = mesh_blocking(here, run_as_blocking, &outcome);
    return rc != MESH_OK ? rc : outcome;
}

static int await_task(mesh_node *on, mesh_task_fn fn)
{
    mesh_task *task;
    int outcome = -1;
    assert_int_equal(mesh_spawn(on, fn, NULL, &task), MESH_OK);
    assert_int_equal(mesh_await(task, 0, &outcome), MESH_OK);
    return outcome;
}

/* Runs a script on a plain thread, in a handler, a task, a blocking function, and a task of another node. */
static void run_as_every_caller(int (*fn)(struct shop *, mesh_process *))
{
    assert_int_equal(fn(NULL, NULL), MESH_OK);
    assert_int_equal(run_in_handler(fn), MESH_OK);
    assert_int_equal(await_task(node, run_as_task), MESH_OK);
    assert_int_equal(await_task(node, block), MESH_OK);
    mesh_node *other = new_node((mesh_node_options){0});
    assert_int_equal(await_task(other, run_as_task), MESH_OK);
    assert_int_equal(mesh_release_all(), MESH_OK);
    assert_int_equal(mesh_node_stop(other), MESH_OK);
}

/* ---- With a key ---- */

TEST_RUNS(a_repeat_with_a_key_gets_the_first_result, RUN("", durable, end_test_kit, NULL),
          RUN("_clustered", clustered, end_test_kit, NULL))
{
    for (int i = 0; i < 8; i++) {
        int sold = 0;
        const char *name = NULL;
        mesh_result reply;
        for (int attempt = 0; attempt < 2; attempt++) {
            assert_int_equal(mesh_invoke_once(node, &shops[i], mesh_str("a"), NULL, shop_sell, 2, &sold), MESH_OK);
            assert_int_equal(sold, 2);
            assert_int_equal(mesh_invoke_once(node, &shops[i], mesh_str("b"), &reply, shop_sell, -1, &sold),
                             MESH_EREFUSED);
            assert_string_equal(text_of(reply.value), ":negative");
            mesh_result_release(&reply);
            assert_int_equal(mesh_invoke_once(node, &shops[i], mesh_str("c"), &reply, shop_name, "Mr", &name), MESH_OK);
            assert_string_equal(name + 3, (const char *)shops[i].id.data);
            mesh_result_release(&reply);
        }
        assert_int_equal(mesh_invoke_once(node, &shops[i], mesh_str("a"), NULL, shop_sell, 3, &sold), MESH_EINVAL);
        assert_int_equal(mesh_call_oncef(node, &shops[i], mesh_str("a"), &reply, mesh_message(shop_sell, 2)), MESH_OK);
        assert_string_equal(text_of(reply.value), "2");
        mesh_result_release(&reply);
    }
}

/* An empty key must not make the call one without a key. */
TEST(a_key_needs_bytes_and_a_durable_process)
{
    int sold = 7;
    assert_int_equal(mesh_invoke_once(node, shops, ((mesh_bytes){NULL, 0}), NULL, shop_sell, 1, &sold), MESH_EINVAL);
    assert_int_equal(mesh_invoke_once(node, shops, mesh_str("a"), NULL, shop_sell, 1, &sold), MESH_ENOTDURABLE);
    assert_int_equal(sold, 7);
}

/* ---- With a callback ---- */

struct heard {
    int calls, error;
    char reason[128], value[128];
};

static void hear(struct heard *heard, int error, const mesh_result *reply, const char *value)
{
    heard->calls++;
    heard->error = error;
    snprintf(heard->reason, sizeof heard->reason, "%s", text_of(reply->value));
    snprintf(heard->value, sizeof heard->value, "%s", value);
}

static void on_sold(void *heard, int error, const mesh_result *reply, int sold)
{
    hear(heard, error, reply, mesh_textf("%d", sold));
}

static void on_name(void *heard, int error, const mesh_result *reply, const char *name)
{
    hear(heard, error, reply, name);
}

static void on_card(void *heard, int error, const mesh_result *reply, struct card card)
{
    hear(heard, error, reply, mesh_textf("%d %s", card.stars, card.wares.count > 1 ? card.wares.items[1] : card.owner));
}

static void on_open(void *heard, int error, const mesh_result *reply)
{
    hear(heard, error, reply, "");
}

static void expect(struct heard *heard, int error, const char *reason, const char *value)
{
    mesh_test_advance(MESH_DEFAULT_TIMEOUT_MS + 200);
    assert_int_equal(heard->calls, 1);
    assert_int_equal(heard->error, error);
    assert_string_equal(heard->reason, reason);
    assert_string_equal(heard->value, value);
    *heard = (struct heard){0};
}

TEST_RUNS(a_callback_gets_the_typed_outcome, EVERYWHERE)
{
    struct heard heard = {0};
    for (int i = 0; i < 4; i++) {
        char card[32];
        snprintf(card, sizeof card, "5 jam of shop%d", i);
        assert_int_equal(mesh_invoke_async(node, &shops[i], on_sold, &heard, shop_sell, 4), MESH_OK);
        expect(&heard, MESH_OK, "nil", "4");
        assert_int_equal(mesh_invoke_async(node, &shops[i], on_card, &heard, shop_card), MESH_OK);
        expect(&heard, MESH_OK, "nil", card);
        assert_int_equal(mesh_invoke_async(node, &shops[i], on_open, &heard, shop_open), MESH_OK);
        expect(&heard, MESH_OK, "nil", "");
        assert_int_equal(mesh_invoke_async(node, &shops[i], on_name, &heard, stale_sell, 0), MESH_OK);
        expect(&heard, MESH_ENOMATCH, "4", "");
    }
    name_shops("closed");
    assert_int_equal(mesh_invoke_async(node, shops, on_name, &heard, shop_name, "Mr"), MESH_OK);
    expect(&heard, MESH_EREFUSED, "{:closed, \"closed0\"}", "");
    assert_int_equal(mesh_invoke_async(node, shops, on_card, &heard, shop_card), MESH_OK);
    expect(&heard, MESH_EREFUSED, ":closed", "3 ");
    assert_int_equal(mesh_invoke_async(node, shops, on_open, &heard, shop_open), MESH_OK);
    expect(&heard, MESH_EREFUSED, ":closed", "");
    name_shops("mute");
    assert_int_equal(mesh_castf(node, shops, mesh_message(shop_name, "Mr")), MESH_OK);
    assert_int_equal(mesh_invoke_async(node, shops, on_name, &heard, shop_name, "Mr"), MESH_OK);
    expect(&heard, MESH_ETIMEOUT, "nil", "");
}

TEST_WITH(a_callback_with_a_key_gets_the_first_result, durable, end_test_kit)
{
    struct heard heard = {0};
    for (int attempt = 0; attempt < 2; attempt++) {
        assert_int_equal(mesh_invoke_once_async(node, shops, mesh_str("a"), on_sold, &heard, shop_sell, 4), MESH_OK);
        expect(&heard, MESH_OK, "nil", "4");
        assert_int_equal(mesh_invoke_once_async(node, shops, mesh_str("b"), on_sold, &heard, shop_sell, -1), MESH_OK);
        expect(&heard, MESH_EREFUSED, ":negative", "0");
    }
    assert_int_equal(mesh_invoke_once_async(node, shops, mesh_str(""), on_sold, &heard, shop_sell, 4), MESH_EINVAL);
}

TEST(a_call_that_is_not_sent_has_no_callback)
{
    struct heard heard = {0};
    void (*const none)(void *, int, const mesh_result *, int) = NULL;
    const mesh_request other = {.capability = "shops", .module = "Void", .id = {"a", 1}};
    assert_int_equal(mesh_invoke_async(node, shops, none, &heard, shop_sell, 1), MESH_EINVAL);
    assert_int_equal(mesh_invoke_async(node, NULL, on_sold, &heard, shop_sell, 1), MESH_EINVAL);
    assert_int_equal(mesh_invoke_async(NULL, shops, on_sold, &heard, shop_sell, 1), MESH_EINVAL);
    assert_int_equal(mesh_invoke_async(node, &other, on_sold, &heard, shop_sell, 1), MESH_EINVAL);
    assert_int_equal(mesh_invoke_async(node, shops, on_sold, &heard, shop_sell, INT64_MAX), MESH_EINVAL);
    mesh_test_settle();
    assert_int_equal(heard.calls, 0);
}

/* ---- Through a queue ---- */

static mesh_completion take(mesh_queue *queue)
{
    mesh_completion done;
    mesh_test_advance(100);
    assert_true(mesh_queue_take(queue, &done));
    return done;
}

TEST_RUNS(a_completion_keeps_its_result_until_it_is_released, EVERYWHERE)
{
    mesh_queue *queue;
    mesh_completion done[8];
    struct card cards[8], again;
    assert_int_equal(mesh_queue_create(node, &queue), MESH_OK);
    for (int i = 0; i < 8; i++) {
        assert_int_equal(mesh_invoke_queued(node, &shops[i], queue, &shops[i], shop_card), MESH_OK);
        done[i] = take(queue);
        assert_ptr_equal(done[i].tag, &shops[i]);
        assert_string_equal(text_of(done[i].result.value), "nil");
        assert_int_equal(mesh_invoke_result(&done[i], shop_card, &cards[i]), MESH_OK);
        assert_int_equal(mesh_invoke_result(&done[i], shop_card, &again), MESH_OK);
    }
    /* The completion of this call is never taken. */
    assert_int_equal(mesh_invoke_queued(node, shops, queue, NULL, shop_card), MESH_OK);
    mesh_test_settle();
    mesh_queue_destroy(queue);
    for (int i = 0; i < 8; i++) {
        assert_string_equal(cards[i].owner, (const char *)shops[i].id.data);
        assert_string_equal(cards[i].wares.items[1] + strlen("jam of "), cards[i].owner);
        mesh_result_release(&done[i].result);
        assert_int_equal(mesh_invoke_result(&done[i], shop_card, &again), MESH_EINVAL);
    }
}

TEST(a_completion_has_the_error_of_a_typed_call)
{
    mesh_queue *queue;
    int sold = 7;
    const char *name = "old";
    assert_int_equal(mesh_queue_create(node, &queue), MESH_OK);
    assert_int_equal(mesh_invoke_queued(node, shops, NULL, NULL, shop_sell, 1), MESH_EINVAL);

    assert_int_equal(mesh_invoke_queued(node, shops, queue, NULL, shop_sell, -1), MESH_OK);
    mesh_completion done = take(queue);
    assert_int_equal(done.error, MESH_EREFUSED);
    assert_string_equal(text_of(done.result.value), ":negative");
    assert_int_equal(mesh_invoke_result(&done, shop_sell, &sold), MESH_EREFUSED);
    mesh_result_release(&done.result);

    assert_int_equal(mesh_invoke_queued(node, shops, queue, NULL, stale_sell, 1), MESH_OK);
    done = take(queue);
    assert_int_equal(mesh_invoke_result(&done, stale_sell, &name), MESH_ENOMATCH);
    mesh_result_release(&done.result);

    assert_int_equal(mesh_invoke_queued(node, shops, queue, NULL, shop_sell, 1), MESH_OK);
    done = take(queue);
    assert_int_equal(mesh_invoke_result(&done, shop_name, &name), MESH_EINVAL);
    assert_int_equal(mesh_invoke_result(&done, stale_sell, &name), MESH_EINVAL);
    assert_int_equal(mesh_invoke_result(&done, shop_run, &sold), MESH_EINVAL);
    mesh_result_release(&done.result);

    assert_int_equal(mesh_call_queuedf(node, shops, queue, NULL, mesh_message(shop_sell, 1)), MESH_OK);
    done = take(queue);
    assert_int_equal(mesh_invoke_result(&done, shop_sell, &sold), MESH_EINVAL);
    assert_string_equal(text_of(done.result.value), "2");
    mesh_result_release(&done.result);

    assert_int_equal(mesh_invoke_queued(node, shops, queue, NULL, shop_open), MESH_OK);
    done = take(queue);
    assert_int_equal(done.error, MESH_OK);
    mesh_result_release(&done.result);
    assert_int_equal(sold, 7);
    assert_string_equal(name, "old");
    mesh_queue_destroy(queue);
}

/* A number in a result must not be mistaken for a pointer, whose data would have to be copied. */
TEST(a_reply_keeps_numbers_as_they_are)
{
    mesh_queue *queue;
    mesh_result reply;
    int8_t same = 0;
    int sold[2] = {0};
    assert_int_equal(mesh_queue_create(node, &queue), MESH_OK);
    assert_int_equal(mesh_invoke_queued(node, shops, queue, NULL, shop_tiny, -7), MESH_OK);
    mesh_completion done = take(queue);
    assert_int_equal(mesh_invoke_result(&done, shop_tiny, &same), MESH_OK);
    assert_int_equal(same, -7);
    mesh_result_release(&done.result);
    mesh_queue_destroy(queue);

    shops[1].id = mesh_str("closed");
    assert_int_equal(mesh_invoke_all(node, shops, 2, NULL, &reply, shop_count, sold), MESH_EREFUSED);
    assert_true(sold[0] == 5 && sold[1] == 0);
    assert_string_equal(text_of(reply.value), ":closed");
    mesh_result_release(&reply);
}

/* ---- To many ids ---- */

/* The results of one fan-out must outlast the next. */
static int ask_twice(struct shop *s, mesh_process *self)
{
    (void)s, (void)self;
    const char *names[SHOPS];
    struct card cards[SHOPS];
    mesh_result first, second;
    assert_int_equal(mesh_invoke_all(node, shops, SHOPS, NULL, &first, shop_name, "Mr", names), MESH_OK);
    assert_int_equal(mesh_invoke_all(node, shops, SHOPS, NULL, &second, shop_card, cards), MESH_OK);
    assert_int_equal(mesh_invoke_all(node, shops, SHOPS, NULL, NULL, shop_name, "Ms", NULL), MESH_OK);
    assert_string_equal(text_of(first.value), "nil");
    for (int i = 0; i < SHOPS; i++) {
        assert_memory_equal(names[i], "Mr ", 3);
        assert_string_equal(names[i] + 3, (const char *)shops[i].id.data);
        assert_string_equal(cards[i].wares.items[1] + strlen("jam of "), (const char *)shops[i].id.data);
    }
    mesh_result_release(&first);
    mesh_result_release(&second);
    return MESH_OK;
}

TEST_RUNS(each_id_has_its_own_result, EVERYWHERE)
{
    run_as_every_caller(ask_twice);
}

static int ask_odd_ones(struct shop *s, mesh_process *self)
{
    (void)s, (void)self;
    const mesh_request to[] = {shops[0],
                               {.capability = "shops", .id = mesh_str("closed1")},
                               {.capability = "shops", .id = mesh_str("broken")},
                               {.capability = "nowhere", .id = mesh_str("a")},
                               {.capability = "shops"},
                               {.capability = "shops", .module = "Void", .id = mesh_str("a")},
                               {.capability = "shops", .id = mesh_str("closed2")},
                               shops[0]};
    const int errors[] = {MESH_OK,     MESH_EREFUSED, MESH_ECRASHED, MESH_ENOCAPABILITY,
                          MESH_EBADID, MESH_EINVAL,   MESH_EREFUSED, MESH_OK};
    mesh_invoke_outcome outcomes[8];
    const char *names[8];
    mesh_result reply;
    assert_int_equal(mesh_invoke_all(node, to, 8, outcomes, &reply, shop_name, "Mr", names), MESH_EREFUSED);
    for (int i = 0; i < 8; i++) {
        assert_int_equal(outcomes[i].error, errors[i]);
        assert_string_equal(names[i], errors[i] == MESH_OK ? "Mr shop0" : "");
    }
    assert_string_equal(text_of(reply.value), "{:closed, \"closed1\"}");
    assert_string_equal(text_of(outcomes[0].reason), "nil");
    assert_string_equal(text_of(outcomes[1].reason), "{:closed, \"closed1\"}");
    assert_string_equal(text_of(outcomes[2].reason), ":MESH_ESYSTEM");
    assert_string_equal(text_of(outcomes[6].reason), "{:closed, \"closed2\"}");
    mesh_result_release(&reply);
    assert_int_equal(mesh_invoke_all(node, &to[3], 1, NULL, &reply, shop_open), MESH_ENOCAPABILITY);
    mesh_result_release(&reply);
    return MESH_OK;
}

TEST_RUNS(each_id_has_its_own_error, EVERYWHERE)
{
    run_as_every_caller(ask_odd_ones);
}

static int ask_slow_ones(struct shop *s, mesh_process *self)
{
    (void)s, (void)self;
    mesh_invoke_outcome outcomes[SHOPS];
    name_shops("slow");
    const uint64_t began_ms = mesh_test_now_ms();
    assert_int_equal(mesh_invoke_all(node, shops, SHOPS, outcomes, NULL, shop_name, "Mr", NULL), MESH_OK);
    assert_in_range(mesh_test_now_ms() - began_ms, 100, 199);
    return MESH_OK;
}

TEST_RUNS(the_calls_run_concurrently, EVERYWHERE)
{
    run_as_every_caller(ask_slow_ones);
}

static uint32_t timeout_ms;
static uint64_t waited_ms;

/* Only the last request is answered. */
static int ask_the_void(struct shop *s, mesh_process *self)
{
    (void)s, (void)self;
    mesh_request to[SHOPS];
    mesh_invoke_outcome outcomes[SHOPS];
    int sold[SHOPS];
    for (int i = 0; i < SHOPS; i++)
        to[i] = (mesh_request){.capability = "shops", .id = shops[i].id, .timeout_ms = timeout_ms};
    to[SHOPS - 1].id = mesh_str("awake");
    const uint64_t began_ms = mesh_test_now_ms();
    const int rc = mesh_invoke_all(node, to, SHOPS, outcomes, NULL, shop_sell, 0, sold);
    waited_ms = mesh_test_now_ms() - began_ms;
    for (int i = 0; i < SHOPS; i++)
        assert_int_equal(outcomes[i].error, i < SHOPS - 1 ? rc : MESH_OK);
    return rc;
}

/* Keeps every shop busy for a minute. */
static void mute_shops(void)
{
    name_shops("mute");
    for (int i = 0; i < SHOPS; i++)
        assert_int_equal(mesh_castf(node, &shops[i], mesh_message(shop_name, "Mr")), MESH_OK);
    mesh_test_settle();
}

static int time_out_together(struct shop *s, mesh_process *self)
{
    timeout_ms = 300;
    assert_int_equal(ask_the_void(s, self), MESH_ETIMEOUT);
    assert_in_range(waited_ms, 300, 400);
    return MESH_OK;
}

TEST_RUNS(the_timeouts_begin_together, EVERYWHERE)
{
    mute_shops();
    run_as_every_caller(time_out_together);
    mesh_test_advance(60000); /* The late replies arrive after their callers have gone. */
}

TEST(the_calls_inherit_the_deadline_of_a_handler)
{
    mute_shops();
    timeout_ms = MESH_NEVER;
    script = ask_the_void;
    (void)mesh_invoke(node, (&(mesh_request){.capability = "shops", .id = boss.id, .timeout_ms = 700}), NULL, shop_run,
                      NULL);
    mesh_test_advance(200);
    assert_in_range(waited_ms, 700, 800);
}

static mesh_pid waiter;
static int last_error;

static int wait_for_ever(struct shop *s, mesh_process *self)
{
    mesh_self(self, &waiter);
    timeout_ms = MESH_NEVER;
    return last_error = ask_the_void(s, self);
}

TEST(an_exit_signal_ends_the_wait)
{
    mute_shops();
    script = wait_for_ever;
    last_error = MESH_OK;
    assert_int_equal(mesh_castf(node, &boss, mesh_message(shop_run)), MESH_OK);
    mesh_test_advance(50);
    assert_int_equal(mesh_exitf(node, &waiter, ":kill"), MESH_OK);
    mesh_test_settle();
    assert_int_equal(last_error, MESH_ESTOPPING);
}

static int ask_for_bids(struct shop *s, mesh_process *self)
{
    (void)s;
    int prices[3];
    mesh_self(self, &waiter);
    last_error = mesh_invoke_all(node, shops, 3, NULL, NULL, shop_bid, prices);
    assert_int_equal(prices[0] + prices[1] + prices[2], 30);
    return MESH_OK;
}

/* The reply to the last call arrives while the caller waits for the first. */
TEST(every_callee_learns_that_the_caller_has_gone)
{
    script = ask_for_bids;
    assert_int_equal(mesh_castf(node, &boss, mesh_message(shop_run)), MESH_OK);
    mesh_test_settle();
    assert_int_equal(bid_count, 3);
    assert_int_equal(mesh_answer(bids[2], 30), MESH_OK);
    mesh_test_settle();
    assert_true(mesh_is_waiting(bids[0].from) && mesh_is_waiting(bids[1].from));
    assert_int_equal(mesh_exitf(node, &waiter, ":kill"), MESH_OK);
    mesh_test_settle();
    assert_int_equal(last_error, MESH_ESTOPPING);
    /* A message makes the callees check their callers. */
    assert_int_equal(mesh_invoke_all(node, shops, 2, NULL, NULL, shop_open), MESH_OK);
    assert_false(mesh_is_waiting(bids[0].from) || mesh_is_waiting(bids[1].from));
}

/* The boss calls itself, and also a shop that calls the boss back. */
static int ask_in_a_circle(struct shop *s, mesh_process *self)
{
    (void)s;
    if (strcmp(mesh_id_text(self), "boss") != 0)
        return strcmp(mesh_id_text(self), "shop1") == 0 ? mesh_invoke(node, &boss, NULL, shop_open) : MESH_OK;
    const mesh_request to[] = {shops[1], boss, shops[0]};
    mesh_invoke_outcome outcomes[3];
    int inner[3];
    const int rc = mesh_invoke_all(node, to, 3, outcomes, NULL, shop_run, inner);
    assert_int_equal(outcomes[0].error, MESH_OK);
    assert_int_equal(outcomes[1].error, MESH_ECYCLE);
    assert_int_equal(inner[0], MESH_ECYCLE);
    return rc;
}

TEST(a_cycle_fails_only_its_own_call)
{
    assert_int_equal(run_in_handler(ask_in_a_circle), MESH_ECYCLE);
    assert_int_equal(mesh_test_now_ms(), 0);
}

static int cycles, finished;

static int ask_each_other(struct shop *s, mesh_process *self)
{
    (void)s;
    dawdle(self);
    const mesh_request to[] = {shops[2], shops[strcmp(mesh_id_text(self), "slow0") == 0]};
    cycles += mesh_invoke_all(node, to, 2, NULL, NULL, shop_open) == MESH_ECYCLE;
    finished++;
    return MESH_OK;
}

TEST(a_deadlock_of_two_fan_outs_is_broken)
{
    name_shops("slow");
    script = ask_each_other;
    for (int i = 0; i < 2; i++)
        assert_int_equal(mesh_castf(node, &shops[i], mesh_message(shop_run)), MESH_OK);
    mesh_test_advance(1000);
    assert_int_equal(finished, 2);
    assert_int_equal(cycles, 1);
}

static int note_rivals(struct shop *s, mesh_process *self)
{
    (void)self;
    const char *names[SHOPS];
    const int rc = mesh_invoke_all(node, shops, SHOPS, NULL, NULL, shop_name, "Mr", names);
    for (int i = 0; i < SHOPS; i++)
        mesh_push(&s->rivals, names[i]);
    return rc;
}

TEST_RUNS(a_state_may_keep_the_strings, EVERYWHERE)
{
    struct names rivals;
    mesh_result reply;
    assert_int_equal(run_in_handler(note_rivals), MESH_OK);
    assert_int_equal(run_in_handler(ask_twice), MESH_OK);
    assert_int_equal(mesh_invoke(node, &boss, &reply, shop_rivals, &rivals), MESH_OK);
    assert_int_equal(rivals.count, SHOPS);
    for (int i = 0; i < SHOPS; i++)
        assert_string_equal(rivals.items[i] + 3, (const char *)shops[i].id.data);
    mesh_result_release(&reply);
}

static int cast_and_ask(struct shop *s, mesh_process *self)
{
    (void)s;
    mesh_invoke_outcome outcomes[2];
    int sold[2];
    assert_int_equal(mesh_castf(node, &shops[1], mesh_message(shop_sell, 5)), MESH_OK);
    assert_int_equal(mesh_invoke_all(node, shops, 2, outcomes, NULL, shop_sell, 0, sold), MESH_ECONTEXT);
    assert_int_equal(outcomes[0].error, MESH_OK);
    assert_int_equal(mesh_commit(self), MESH_OK);
    const int rc = mesh_invoke_all(node, shops, 2, outcomes, NULL, shop_sell, 0, sold);
    assert_int_equal(sold[1], 5);
    return rc;
}

TEST_WITH(no_call_overtakes_a_cast_of_its_step, durable, end_test_kit)
{
    assert_int_equal(run_in_handler(cast_and_ask), MESH_OK);
}

static int ask_a_crowd(struct shop *s, mesh_process *self)
{
    enum { CROWD = 500 };
    static mesh_request to[CROWD];
    static int ids[CROWD], sold[CROWD];
    (void)s, (void)self;
    for (int i = 0; i < CROWD; i++) {
        ids[i] = i;
        to[i] = (mesh_request){.capability = "shops", .id = {&ids[i], sizeof ids[i]}};
    }
    return mesh_invoke_all(node, to, CROWD, NULL, NULL, shop_sell, 1, sold);
}

TEST_WITH(a_fan_out_counts_as_one_suspended_caller, NULL, end_test_kit)
{
    mesh_test_begin(1);
    start((mesh_node_options){.max_suspended = 8, .store = mesh_test_store()}, false);
    for (int round = 0; round < 2; round++)
        assert_int_equal(run_in_handler(ask_a_crowd), MESH_OK);
}

static void fan_out_in_callback(void *error, int unused, const mesh_result *reply)
{
    (void)unused, (void)reply;
    *(int *)error = mesh_invoke_all(node, shops, 2, NULL, NULL, shop_open);
}

TEST(an_error_of_the_whole_fan_out_is_that_of_each_call)
{
    mesh_invoke_outcome outcomes[2];
    int8_t same[2] = {1, 1};
    const char *names[2] = {NULL, NULL};
    int error = MESH_OK;
    assert_int_equal(mesh_invoke_all(node, NULL, 0, NULL, NULL, shop_open), MESH_OK);
    assert_int_equal(mesh_invoke_all(node, shops, 2, outcomes, NULL, shop_tiny, 1000, same), MESH_EINVAL);
    assert_true(outcomes[1].error == MESH_EINVAL && same[1] == 0);
    /* This fails because there is no reply in which the strings could be kept. */
    assert_int_equal(mesh_invoke_all(node, shops, 2, NULL, NULL, shop_name, "Mr", names), MESH_EINVAL);
    assert_string_equal(names[1], "");
    assert_int_equal(mesh_invoke_all(node, NULL, 2, outcomes, NULL, shop_open), MESH_EINVAL);
    assert_int_equal(mesh_invoke_all(NULL, shops, 2, outcomes, NULL, shop_open), MESH_EINVAL);
    assert_int_equal(mesh_invoke_all(node, shops, SIZE_MAX, outcomes, NULL, shop_open), MESH_EBUSY);
    assert_int_equal(stats_of(node).calls, 0);
    assert_int_equal(mesh_invoke_async(node, shops, fan_out_in_callback, &error, shop_open), MESH_OK);
    mesh_test_settle();
    assert_int_equal(error, MESH_ECONTEXT);
}

/* A typed message means the same whether it stays a frame or becomes a term.
 *
 * Random values are sent in every way, to typed and plain receivers: locally, across a link, and through a move, a
 * reload and a store. Each receiver notes what it has got as a term, which must be the one that sample.c writes for the
 * value that was sent. */
#include <mesh_test.h>

#include "base/term/local_buf.h"
#include "base/util/threads/simulation.h"
#include "sample.h"
#include "support/check.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"
#include "support/random.h"

#define OK(call) assert_int_equal(call, MESH_OK)

enum { NOTES_MAX = 512, SETTLE_MS = 8000, IDS = 8, BURST = 24, TIMER_MS = 60000, SUBSCRIBERS = 20 };

static uint64_t seed;
static mesh_term expected[NOTES_MAX]; /* the messages that are sent and have not arrived yet */
static size_t expected_count, strays;
static mesh_pid last_pid; /* the pid of the process that has started last */

static void expect(const mesh_buf *message)
{
    assert_true(expected_count < NOTES_MAX);
    OK(mesh_term_keep(mesh_buf_term(message), &expected[expected_count++]));
}

static void note(mesh_term message)
{
    size_t at = 0;
    while (at < expected_count && !mesh_term_equal(expected[at], message))
        at++;
    strays += at == expected_count;
    if (at < expected_count) {
        mesh_term_release(&expected[at]);
        expected[at] = expected[--expected_count];
    }
}

static void assert_all_arrived(void)
{
    assert_int_equal(strays, 0);
    assert_int_equal(expected_count, 0);
}

static const mesh_buf *keep_message(mesh_buf *out, const struct sample *value)
{
    mesh_buf_clear(out);
    OK(mesh_put_tuple(out, 2));
    OK(mesh_put_atom(out, mesh_str("keep")));
    sample_put(out, value);
    return out;
}

static const mesh_buf *mark_message(mesh_buf *out, struct point point, int64_t number)
{
    mesh_buf_clear(out);
    OK(mesh_put_tuple(out, 3));
    OK(mesh_put_atom(out, mesh_str("mark")));
    sample_put_point(out, point);
    OK(mesh_put_int(out, number));
    return out;
}

static void assert_same(const struct sample *got, const struct sample *sent)
{
    LOCAL_BUF(a);
    LOCAL_BUF(b);
    assert_true(mesh_term_equal(mesh_buf_term(keep_message(&a, got)), mesh_buf_term(keep_message(&b, sent))));
    assert_true(sample_is_clean(got));
}

/* ---- The receivers: three versions of a typed module, and a plain one ---- */

static int start(mesh_process *self)
{
    mesh_self(self, &last_pid);
    const int rc = mesh_subscribe(self, mesh_id(self).len > 3 ? mesh_str("many") : mesh_id(self));
    return rc != MESH_OK ? rc : mesh_group_join(self, NULL, mesh_constant(":all"));
}

struct keeper {
    struct sample kept;
};
MESH_FIELDS(keeper, (struct sample, kept));
MESH_METHODS(keeper, "Keeper", (struct sample, keep, (struct sample)), (struct point, mark, (struct point, int64_t)),
             (struct sample, show, (void), const), (struct sample, spoil, (int), const),
             (void, later, (mesh_process *, struct point, int64_t)), (int, measure, (const char *)));

int keeper_keep(struct keeper *k, struct sample value, struct sample *out)
{
    LOCAL_BUF(message);
    note(mesh_buf_term(keep_message(&message, &value)));
    strays += !sample_is_clean(&value);
    k->kept = value;
    k->kept.numbers = (struct numbers){0};
    for (size_t i = 0; i < value.numbers.count; i++) {
        mesh_push(&k->kept.numbers, value.numbers.items[i]);
        value.numbers.items[i] = -1; /* the other receivers of this message must not see that */
    }
    *out = k->kept;
    return MESH_OK;
}

int keeper_mark(struct keeper *k, struct point point, int64_t number, struct point *out)
{
    LOCAL_BUF(message);
    (void)k;
    note(mesh_buf_term(mark_message(&message, point, number)));
    *out = point;
    return MESH_OK;
}

int keeper_show(const struct keeper *k, struct sample *out)
{
    *out = k->kept;
    return MESH_OK;
}

int keeper_spoil(const struct keeper *k, int flaw, struct sample *out)
{
    *out = k->kept;
    sample_spoil(out, (enum flaw)flaw);
    return MESH_OK;
}

int keeper_later(struct keeper *k, mesh_process *self, struct point point, int64_t number)
{
    mesh_pid own;
    (void)k;
    mesh_self(self, &own);
    return mesh_send_afterf(mesh_process_node(self), TIMER_MS, &own, NULL, mesh_message(keeper_mark, point, number));
}

int keeper_measure(struct keeper *k, const char *text, int *out)
{
    (void)k;
    *out = (int)strlen(text);
    return MESH_OK;
}

static int keeper_init(mesh_process *self, struct keeper *k, mesh_term argument)
{
    (void)k, (void)argument;
    return start(self);
}

MESH_ACTOR(keeper, .init = keeper_init, .durable = false);

/* The second version has the same types, but its own field tables and functions. Its state has no pointers. */
struct twin {
    int marks;
};
MESH_FIELDS(twin, marks, (MESH_DROPPED, "kept"));
MESH_METHODS(twin, "Keeper", (struct point, mark, (struct point, int64_t)), (struct sample, keep, (struct sample)),
             (int, measure, (mesh_bytes)));

int twin_mark(struct twin *t, struct point point, int64_t number, struct point *out)
{
    t->marks++;
    return keeper_mark(NULL, point, number, out);
}

int twin_keep(struct twin *t, struct sample value, struct sample *out)
{
    (void)t;
    return keeper_keep(&(struct keeper){0}, value, out);
}

int twin_measure(struct twin *t, mesh_bytes bytes, int *out)
{
    (void)t;
    *out = (int)bytes.len;
    return MESH_OK;
}

MESH_ACTOR(twin, .durable = false);

/* The third version reads the same terms into other types: the members have another order and size, and one is new. */
struct spot {
    double weight;
    int64_t z, y, x;
};
MESH_FIELDS(spot, weight, z, y, x, (MESH_DEFAULT, z, 5));

struct heir {
    int marks;
};
MESH_FIELDS(heir, marks, (MESH_DROPPED, "kept"));
MESH_METHODS(heir, "Keeper", (struct spot, mark, (struct spot, int64_t)), (void, keep, (struct sample)));

int heir_mark(struct heir *h, struct spot spot, int64_t number, struct spot *out)
{
    h->marks++;
    strays += spot.z != 5;
    *out = spot;
    return keeper_mark(NULL, (struct point){(int32_t)spot.x, (int32_t)spot.y, spot.weight}, number, &(struct point){0});
}

int heir_keep(struct heir *h, struct sample value)
{
    (void)h;
    return keeper_keep(&(struct keeper){0}, value, &(struct sample){0});
}

MESH_ACTOR(heir, .durable = false);

static int plain_init(mesh_process *self, void *state, mesh_term argument)
{
    (void)state, (void)argument;
    return start(self);
}

static int plain_handle(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)state;
    strays += mesh_term_check(message.data, message.len, NULL, NULL) != MESH_OK;
    note(message);
    return MESH_OK;
}

static int plain_handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    mesh_term first;
    (void)plain_handle(self, state, message);
    if (mesh_match(message, "{_, ~t}", &first) != MESH_OK)
        OK(mesh_match(message, "{_, ~t, _}", &first));
    return mesh_reply(from, first);
}

static const mesh_module plain_module = {.size = sizeof plain_module,
                                         .name = "Keeper",
                                         .init = plain_init,
                                         .handle_call = plain_handle_call,
                                         .handle_cast = plain_handle,
                                         .handle_info = plain_handle};

/* ---- Sending ---- */

enum way {
    BY_CAST,
    BY_WAITING_CAST,
    BY_CALL,
    BY_ASYNC_CALL,
    BY_GEN_CALL,
    BY_GEN_CAST,
    BY_PID,
    BY_TOPIC,
    BY_GROUP,
    WAYS
};

static mesh_request address(const char *id)
{
    return (mesh_request){.capability = "c", .id = mesh_str(id)};
}

static void check_async_reply(void *context, int error, const mesh_result *result)
{
    (void)context;
    strays += error != MESH_OK || mesh_match(result->value, "%{}") != MESH_OK;
}

/* Sends a message in the given way to the process "k", whose pid is last_pid. The remaining arguments are those of
 * mesh_message. */
#define SEND(node, way, reply, ...)                                                                                    \
    ((way) == BY_CAST           ? mesh_castf(node, &to, mesh_message(__VA_ARGS__))                                     \
     : (way) == BY_WAITING_CAST ? mesh_cast_waitf(node, &to, mesh_message(__VA_ARGS__))                                \
     : (way) == BY_CALL         ? mesh_callf(node, &to, reply, mesh_message(__VA_ARGS__))                              \
     : (way) == BY_ASYNC_CALL   ? mesh_call_asyncf(node, &to, check_async_reply, NULL, mesh_message(__VA_ARGS__))      \
     : (way) == BY_GEN_CALL     ? mesh_gen_callf(node, &server, 0, reply, mesh_message(__VA_ARGS__))                   \
     : (way) == BY_GEN_CAST     ? mesh_gen_castf(node, &server, mesh_message(__VA_ARGS__))                             \
     : (way) == BY_PID          ? mesh_sendf(node, &last_pid, mesh_message(__VA_ARGS__))                               \
     : (way) == BY_TOPIC        ? mesh_publishf(node, to.id, mesh_message(__VA_ARGS__))                                \
                                : mesh_group_sendf(node, NULL, mesh_constant(":all"), mesh_message(__VA_ARGS__)))

static int send_sample(mesh_node *node, enum way way, struct sample value)
{
    const mesh_request to = address("k");
    const mesh_server server = {.pid = &last_pid};
    mesh_result reply = {0};
    const int rc = SEND(node, way, &reply, keeper_keep, value);
    strays += rc == MESH_OK && reply.held != NULL && mesh_match(reply.value, "%{huge: _}") != MESH_OK;
    mesh_result_release(&reply);
    return rc;
}

static struct point random_point(void)
{
    return (struct point){(int32_t)random_next(&seed), (int32_t)random_below(&seed, 300),
                          (double)random_next(&seed) / 7};
}

static void send_point(mesh_node *node, enum way way, const char *id)
{
    const mesh_request to = address(id);
    const mesh_server server = {.pid = &last_pid};
    const struct point point = random_point();
    const int64_t number = (int64_t)random_next(&seed) >> random_below(&seed, 64);
    mesh_result reply = {0};
    LOCAL_BUF(message);
    expect(mark_message(&message, point, number));
    OK(SEND(node, way, &reply, keeper_mark, point, number));
    mesh_result_release(&reply);
}

/* Invokes both methods. The reply must be the term of the result. */
static void invoke_both(mesh_node *node, const char *id, const struct sample *value)
{
    const mesh_request to = address(id);
    const struct point point = random_point();
    struct sample got;
    struct point back;
    mesh_result reply;
    LOCAL_BUF(term);
    expect(keep_message(&term, value));
    OK(mesh_invoke(node, &to, &reply, keeper_keep, *value, &got));
    assert_same(&got, value);
    mesh_buf_clear(&term);
    sample_put(&term, value);
    assert_true(mesh_term_equal(reply.value, mesh_buf_term(&term)));
    mesh_result_release(&reply);
    for (int keeps = 0; keeps < 2; keeps++) {
        expect(mark_message(&term, point, keeps));
        OK(mesh_invoke(node, &to, keeps ? &reply : NULL, keeper_mark, point, keeps, &back));
        assert_true(back.x == point.x && back.y == point.y && back.weight == point.weight);
    }
    mesh_buf_clear(&term);
    sample_put_point(&term, point);
    assert_true(mesh_term_equal(reply.value, mesh_buf_term(&term)));
    mesh_result_release(&reply);
}

/* Sends valid and invalid values in every way from `node` to the process "k", and lets them arrive. */
static void play(mesh_node *node, int rounds)
{
    struct specimen s;
    LOCAL_BUF(message);
    for (int round = 0; round < rounds; round++) {
        sample_make(&seed, &s);
        invoke_both(node, "k", &s.value);
        mesh_test_advance(100); /* This lets a peer learn of the group membership. */
        for (enum way way = 0; way < WAYS; way++) {
            sample_make(&seed, &s);
            expect(keep_message(&message, &s.value));
            OK(send_sample(node, way, s.value));
            send_point(node, way, "k");
            const enum flaw flaw = (enum flaw)random_below(&seed, FLAWS);
            sample_spoil(&s.value, flaw);
            assert_int_equal(send_sample(node, way, s.value), flaw == BAD_TERM ? MESH_EBADTERM : MESH_EINVAL);
        }
        mesh_test_advance(100);
        assert_all_arrived();
    }
}

static mesh_node *serve(mesh_node_options options, const mesh_module *module, bool joins)
{
    options.log = logged_sink;
    mesh_node *node = joins ? new_joined_node(options) : new_node(options);
    OK(mesh_register_module(node, module));
    serve_shards(node, "c", 16);
    mesh_test_advance(joins ? SETTLE_MS : 1000);
    return node;
}

static int begin(void **state)
{
    (void)state;
    seed++;
    strays = expected_count = 0;
    mesh_test_begin(seed);
    return 0;
}

FIXTURE(begin, end_test_kit)

TEST(a_local_typed_receiver_gets_the_values)
{
    play(serve((mesh_node_options){0}, &keeper_module, false), rounds_of(20, 2000));
}

/* From a task, and on a node without the kit's checks, a message takes the fast paths of both sides. */
static int invoke_in_task(mesh_node *node, void *arg)
{
    struct specimen s;
    struct sample got;
    const mesh_request to = address("k");
    LOCAL_BUF(message);
    (void)arg;
    sample_make(&seed, &s);
    invoke_both(node, "k", &s.value);
    expect(keep_message(&message, &s.value));
    OK(mesh_invoke(node, &to, NULL, keeper_keep, s.value, &got));
    assert_same(&got, &s.value);
    return MESH_OK;
}

TEST(the_fast_paths_give_the_same_values)
{
    simulation_here()->is_unchecked = true;
    mesh_node *node = serve((mesh_node_options){0}, &keeper_module, false);
    for (int round = 0; round < rounds_of(10, 1000); round++) {
        OK(mesh_spawn(node, invoke_in_task, NULL, NULL));
        mesh_test_settle();
        play(node, 1);
    }
}

TEST(a_plain_receiver_gets_the_terms)
{
    play(serve((mesh_node_options){0}, &plain_module, false), rounds_of(20, 2000));
}

TEST(receivers_across_a_link_get_the_same)
{
    for (int is_plain = 0; is_plain < 2; is_plain++) {
        mesh_node *caller = new_joined_node((mesh_node_options){.name = is_plain ? "c@test" : "a@test"});
        mesh_node *host = serve((mesh_node_options){.name = is_plain ? "d@test" : "b@test"},
                                is_plain ? &plain_module : &keeper_module, true);
        play(caller, rounds_of(10, 1000));
        OK(mesh_node_stop(caller));
        OK(mesh_node_stop(host));
    }
}

TEST(a_store_keeps_what_has_arrived)
{
    const mesh_request to = address("k");
    const mesh_node_options options = {.store = mesh_test_store()};
    mesh_module durable = keeper_module;
    durable.durable = true;
    mesh_node *node = serve(options, &durable, false);
    play(node, rounds_of(3, 100));
    for (int round = 0; round < rounds_of(5, 100); round++) {
        struct specimen s;
        struct sample got;
        mesh_result reply;
        sample_make(&seed, &s);
        invoke_both(node, "k", &s.value);
        mesh_test_crash(node);
        node = serve(options, &durable, false);
        OK(mesh_invoke(node, &to, &reply, keeper_show, &got));
        assert_same(&got, &s.value);
        mesh_result_release(&reply);
    }
    assert_all_arrived();
}

TEST(an_invalid_result_fails_its_call)
{
    mesh_node *node = serve((mesh_node_options){0}, &keeper_module, false);
    const mesh_request to = address("k");
    for (enum flaw flaw = 0; flaw < FLAWS; flaw++) {
        mesh_result reply;
        assert_int_equal(mesh_invoke(node, &to, &reply, keeper_spoil, flaw, NULL), MESH_ECRASHED);
        assert_int_equal(mesh_match(reply.value, "{:bad_result, _}") == MESH_OK, flaw != BAD_TERM);
        mesh_result_release(&reply);
    }
}

TEST(a_value_that_the_receiver_cannot_hold_is_refused)
{
    mesh_node *node = serve((mesh_node_options){0}, &keeper_module, false);
    const mesh_request to = address("k");
    mesh_result reply;
    int len = 0;
    OK(mesh_invoke(node, &to, NULL, twin_measure, mesh_str("abc"), &len));
    assert_int_equal(len, 3);
    assert_int_equal(mesh_invoke(node, &to, &reply, twin_measure, ((mesh_bytes){"a\0c", 3}), &len), MESH_EREFUSED);
    OK(mesh_match(reply.value, "{:bad_argument, :measure, \"argument 1: the string contains a NUL\"}"));
    mesh_result_release(&reply);
}

TEST(the_size_of_the_term_decides_whether_a_message_is_too_big)
{
    enum { MAX_MESSAGE = 1500 };
    mesh_node *node = serve((mesh_node_options){.max_message = MAX_MESSAGE}, &twin_module, false);
    int refused = 0;
    LOCAL_BUF(message);
    for (int round = 0; round < rounds_of(400, 20000); round++) {
        struct specimen s;
        sample_make(&seed, &s);
        const bool fits = keep_message(&message, &s.value)->len <= MAX_MESSAGE;
        if (fits)
            expect(&message);
        refused += !fits;
        assert_int_equal(send_sample(node, BY_CAST, s.value), fits ? MESH_OK : MESH_ETOOBIG);
        mesh_test_settle();
    }
    assert_true(refused > 0);
    assert_all_arrived();
}

TEST(each_subscriber_gets_the_list_as_it_was_sent)
{
    mesh_node *node = serve((mesh_node_options){0}, &keeper_module, false);
    struct specimen s;
    LOCAL_BUF(message);
    sample_make(&seed, &s);
    s.value.numbers = (struct numbers){.items = s.numbers, .count = SAMPLE_NUMBERS};
    for (int i = 0; i < SUBSCRIBERS; i++) {
        send_point(node, BY_CALL, (char[]){'m', 'a', 'n', 'y', (char)('a' + i), '\0'});
        expect(keep_message(&message, &s.value));
    }
    OK(mesh_publishf(node, mesh_str("many"), mesh_message(keeper_keep, s.value)));
    mesh_test_message queued;
    assert_int_equal(mesh_test_mailbox(node, "c", "Keeper", "manya", &queued, 1), 1);
    assert_true(mesh_term_equal(queued.term, mesh_buf_term(&message)));
    mesh_test_settle();
    assert_all_arrived();
}

/* Starts processes, and leaves frames in their timers and mailboxes. The mailboxes store the short ones in packs. */
static void fill_mailboxes(mesh_node *node)
{
    struct specimen s;
    LOCAL_BUF(message);
    for (char id[] = "a"; id[0] < 'a' + IDS; id[0]++) {
        const mesh_request to = address(id);
        const struct point point = random_point();
        expect(mark_message(&message, point, id[0]));
        OK(mesh_invoke(node, &to, NULL, keeper_later, point, id[0]));
    }
    for (char id[] = "a"; id[0] < 'a' + IDS; id[0]++) {
        const mesh_request to = address(id);
        mesh_test_message queued[BURST + 1];
        for (int i = 0; i < BURST; i++)
            send_point(node, BY_CAST, id);
        sample_make(&seed, &s);
        expect(keep_message(&message, &s.value));
        OK(mesh_castf(node, &to, mesh_message(keeper_keep, s.value)));
        assert_int_equal(mesh_test_mailbox(node, "c", "Keeper", id, queued, BURST + 1), BURST + 1);
        for (int i = 0; i <= BURST; i++)
            assert_true(mesh_term_equal(queued[i].term, expected[expected_count - 1 - BURST + (size_t)i]));
    }
}

/* Replies with the number of `mark` messages that a later version of the module has handled. */
static int count_marks(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self, (void)message;
    return mesh_replyf(from, "~i", *(const int *)state);
}

TEST(waiting_frames_survive_a_reload)
{
    for (int is_changed = 0; is_changed < 2; is_changed++) {
        mesh_node *node = serve((mesh_node_options){.reloadable = true}, &keeper_module, false);
        mesh_module next = is_changed ? heir_module : twin_module;
        mesh_reason why = {""};
        next.handle_call = count_marks;
        fill_mailboxes(node);
        OK(mesh_replace_modules(node, &(const mesh_module *){&next}, 1, &why));
        mesh_test_advance(UINT64_C(2) * TIMER_MS);
        assert_all_arrived();
        assert_string_equal(mesh_test_call(node, "c", "Keeper", "a", ":marks"), "25");
        OK(mesh_node_stop(node));
    }
}

TEST(waiting_frames_survive_a_move)
{
    mesh_node *first = serve((mesh_node_options){.name = "a@test"}, &keeper_module, true);
    mesh_node *second = new_joined_node((mesh_node_options){.name = "b@test", .log = logged_sink});
    OK(mesh_register_module(second, &heir_module));
    fill_mailboxes(first);
    serve_shards(second, "c", 16);
    OK(mesh_node_stop(first));
    mesh_test_advance(UINT64_C(2) * TIMER_MS);
    assert_all_arrived();
}

TEST_WITH(a_node_without_checks_gets_the_values, NULL, NULL)
{
    mesh_node *node = new_node((mesh_node_options){.workers = 1});
    serve_module(node, &twin_module, "c");
    for (int round = 0; round < rounds_of(50, 5000); round++) {
        struct specimen s;
        sample_make(&seed, &s);
        invoke_both(node, "k", &s.value);
    }
    OK(mesh_node_stop(node));
    assert_all_arrived();
}

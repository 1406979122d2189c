/* Tests of calls and casts to actors on an Elixir Mesh 0.1.4 node, which the test simulates. */
#include "support/agent.h"

#include <sched.h>
#include <stdio.h>

#include "base/term/local_buf.h"
#include "node/assembly/node.h"
#include "node/beam/beam.h"
#include "node/core/membership.h"
#include "node/core/membership_view.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/fixtures/terms.h"
#include "support/net/beam_counts.h"

#define PEER "beam@host"

enum { SAID_MAX = 1 << 16, CREATION = 77, THREADS = 4, ROUNDS = 300, IDS = 8 };

static mesh_node *node;
static struct node_link *link_up;

/* One message that the node has sent to the peer. `peer.said` has them in order, and a slot is filled before it is
 * counted. */
struct said {
    enum control_kind kind;
    mesh_buf to, ref, message;
};

static struct {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    struct said said[SAID_MAX];
    int count, taken;
    int refuse; /* The error that on_tell returns, unless the send is forced. */
    atomic_bool released;
} peer = {.lock = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER};

/* ---- the transport ---- */

static int on_send(void *context, mesh_bytes message, struct block *block, struct send_options opts)
{
    (void)context;
    (void)message;
    (void)block;
    (void)opts;
    return MESH_OK;
}

static void copy(mesh_buf *to, mesh_term term)
{
    mesh_buf_init(to);
    if (term.len > 0)
        (void)mesh_put_term(to, term);
}

static int on_tell(void *context, const struct control *c, struct send_options opts)
{
    (void)context;
    pthread_mutex_lock(&peer.lock);
    int rc = opts.rank == SEND_FORCED ? MESH_OK : peer.refuse;
    if (rc == MESH_OK && peer.count < SAID_MAX) {
        struct said *s = &peer.said[peer.count++];
        s->kind = c->kind;
        copy(&s->to, c->to);
        copy(&s->ref, c->ref);
        copy(&s->message, c->message);
        pthread_cond_broadcast(&peer.changed);
    }
    pthread_mutex_unlock(&peer.lock);
    return rc;
}

static bool on_has_room(void *context, size_t bytes, enum send_rank rank)
{
    (void)context;
    (void)bytes;
    (void)rank;
    return peer.refuse != MESH_EBUSY;
}

static void on_release(void *context)
{
    (void)context;
    peer.released = true;
}

static void lose_link(void)
{
    struct node_link *link = link_up;
    link_up = NULL;
    if (link != NULL)
        node_link_down(link, NULL);
}

static uint64_t on_stop(void *context, uint64_t until_ns, char name[MESH_NAME_SIZE])
{
    (void)until_ns;
    name[0] = '\0';
    (void)context;
    lose_link();
    return 0;
}

static const struct transport_ops ops = {.send = on_send,
                                         .send_control = on_tell,
                                         .has_room = on_has_room,
                                         .close = do_nothing,
                                         .release = on_release,
                                         .stop = on_stop};

/* ---- messages from the peer ---- */

/* Returns the next message that the node has sent, or NULL if there is none. It does not wait. */
static struct said *said_already(void)
{
    pthread_mutex_lock(&peer.lock);
    struct said *s = peer.taken < peer.count ? &peer.said[peer.taken++] : NULL;
    pthread_mutex_unlock(&peer.lock);
    return s;
}

static struct said *next_said(void)
{
    struct timespec until;
    struct said *s = NULL;
    clock_gettime(CLOCK_REALTIME, &until);
    until.tv_sec += PATIENCE_MS / 1000;
    pthread_mutex_lock(&peer.lock);
    while (peer.taken == peer.count && pthread_cond_timedwait(&peer.changed, &peer.lock, &until) == 0)
        ;
    if (peer.taken < peer.count)
        s = &peer.said[peer.taken++];
    pthread_mutex_unlock(&peer.lock);
    return s;
}

static struct said *expect(enum control_kind kind)
{
    struct said *s = next_said();
    assert_non_null(s);
    assert_int_equal(s->kind, kind);
    return s;
}

static void expect_nothing(void)
{
    assert_null(said_already());
}

static struct worker *reader; /* The worker that reads the link, or NULL for none. */

static void come(enum control_kind kind, mesh_term ref, mesh_term message)
{
    mesh_buf to;
    mesh_pid self;
    mesh_buf_init(&to);
    runtime_pid(&node->runtime, PIDS_REQUESTS, &self);
    assert_int_equal(mesh_put_pid(&to, &self), MESH_OK);
    const struct control c = {
        .kind = kind, .to = mesh_buf_term(&to), .ref = ref, .message = message, .result = message};
    node_link_control(link_up, reader, &c);
    mesh_buf_fini(&to);
}

/* Returns the pid with this number on the simulated node. */
static mesh_pid process(uint64_t number)
{
    mesh_pid pid = {.number = number, .creation = CREATION};
    snprintf(pid.node, sizeof pid.node, PEER);
    return pid;
}

/* Ends a spawned process with the reason {Ref, return, Value}. come_text ends it with a reason that is given as
 * text. */
static void come_return(const struct said *s, mesh_term value)
{
    mesh_buf m;
    mesh_buf_init(&m);
    assert_int_equal(mesh_build(&m, "{~t, :return, ~t}", mesh_buf_term(&s->ref), value), MESH_OK);
    come(CONTROL_DOWN, mesh_buf_term(&s->ref), mesh_buf_term(&m));
    mesh_buf_fini(&m);
}

static void come_text(const struct said *s, const char *text)
{
    mesh_buf m;
    parse_new(&m, text);
    come(CONTROL_DOWN, mesh_buf_term(&s->ref), mesh_buf_term(&m));
    mesh_buf_fini(&m);
}

static void come_owned(const struct said *s, uint64_t number, int64_t reply)
{
    const mesh_pid pid = process(number);
    mesh_buf v;
    mesh_buf_init(&v);
    assert_int_equal(mesh_build(&v, "{:ok, ~p, ~i}", &pid, reply), MESH_OK);
    come_return(s, mesh_buf_term(&v));
    mesh_buf_fini(&v);
}

static void come_lives(const struct said *s, bool lives)
{
    mesh_buf v;
    mesh_buf_init(&v);
    assert_int_equal(mesh_put_bool(&v, lives), MESH_OK);
    come_return(s, mesh_buf_term(&v));
    mesh_buf_fini(&v);
}

/* Delivers the reply to a gen_server call that the node has sent to a process. */
static void come_reply(const struct said *s, int64_t reply)
{
    mesh_term from, mark, payload;
    mesh_buf m;
    mesh_buf_init(&m);
    assert_int_equal(mesh_match(mesh_buf_term(&s->message), "{:\"$gen_call\", {~t, ~t}, ~t}", &from, &mark, &payload),
                     MESH_OK);
    assert_int_equal(mesh_build(&m, "{~t, ~i}", mark, reply), MESH_OK);
    come(CONTROL_SEND, (mesh_term){0}, mesh_buf_term(&m));
    mesh_buf_fini(&m);
}

/* ---- the node ---- */

static struct beam_counts counts(void)
{
    struct beam_counts c;
    beam_count(node->membership, &c);
    return c;
}

static void link_beam(void)
{
    const mesh_bytes names[] = {mesh_str("counter")};
    node_link_up(node, mesh_str(PEER), CREATION, CLUSTER_BEAM, &peer, &link_up);
    assert_int_equal(node_link_capabilities(link_up, names, 1, MESH_DEFAULT_SHARDS), MESH_OK);
    assert_int_equal(membership_await(node->membership, 1, PATIENCE_MS), MESH_OK);
}

static void begin(uint32_t max_known)
{
    const struct membership_options membership = {.suspect_ms = 60000, .max_known = max_known};
    const struct transport transport = {&ops, &peer};
    peer.count = peer.taken = 0;
    peer.refuse = MESH_OK;
    node = new_node((mesh_node_options){.name = "c@test", .workers = 2, .no_spin = true});
    assert_int_equal(node_join_cluster(node, &membership, &transport), MESH_OK);
    link_beam();
}

static int set_up(void **state)
{
    (void)state;
    begin(0);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    if (beam_count_casts(node->membership) > 0) /* The stop would wait for the pending casts. */
        lose_link();
    agent_stop(node);
    assert_true(peer.released);
    for (int i = 0; i < peer.count; i++) {
        mesh_buf_fini(&peer.said[i].to);
        mesh_buf_fini(&peer.said[i].ref);
        mesh_buf_fini(&peer.said[i].message);
    }
    return 0;
}

FIXTURE(set_up, tear_down)

/* ---- calls ---- */

struct call {
    struct gate done;
    int error;
    int64_t value;
    mesh_pid pid;
    char text[64];
};

static void done(void *context, int error, const mesh_result *result)
{
    struct call *c = context;
    c->error = error;
    c->value = -1;
    (void)mesh_match(result->value, "~i", &c->value);
    mesh_inspect_text(result->value, c->text, sizeof c->text);
    c->pid = result->pid;
    gate_add(&c->done);
}

static mesh_request request_to(const char *id, uint32_t timeout_ms)
{
    return (mesh_request){
        .module = "MyApp.Counter", .id = mesh_str(id), .capability = "counter", .timeout_ms = timeout_ms};
}

static void call(struct call *c, const char *id, uint32_t timeout_ms)
{
    const mesh_request r = request_to(id, timeout_ms);
    *c = (struct call){.done = GATE_INIT, .error = -1};
    assert_int_equal(mesh_call_async(node, &r, done, c), MESH_OK);
}

static void expect_end(struct call *c, int error, int64_t value)
{
    gate_await(&c->done, 1);
    assert_int_equal(c->error, error);
    assert_int_equal(c->value, value);
}

/* Makes a first call to an id, from which the node learns its pid. Returns the monitor that the node then sets. */
static const struct said *get_known(const char *id, uint64_t number)
{
    struct call c;
    call(&c, id, PATIENCE_MS);
    come_owned(expect(CONTROL_SPAWN), number, 1);
    expect_end(&c, MESH_OK, 1);
    const struct said *monitor = expect(CONTROL_MONITOR);
    come_lives(expect(CONTROL_SPAWN), true);
    return monitor;
}

TEST(test_the_owner_first_then_the_process)
{
    struct call a, b;
    mesh_bytes module, capability, id;
    mesh_term mark;
    call(&a, "x", PATIENCE_MS);
    call(&b, "x", PATIENCE_MS); /* The second call waits until the first has returned. */
    const struct said *s = expect(CONTROL_SPAWN);
    assert_int_equal(mesh_match(mesh_buf_term(&s->message),
                                "[~t, :\"Elixir.Mesh.Actors.ActorOwner\", :call, [~b, nil, ~a, ~a, nil]]", &mark, &id,
                                &module, &capability),
                     MESH_OK);
    assert_memory_equal(module.data, "Elixir.MyApp.Counter", module.len);
    expect_nothing();
    come_owned(s, 5, 1);
    expect_end(&a, MESH_OK, 1);
    const mesh_pid pid = process(5);
    assert_true(mesh_pid_equal(&a.pid, &pid));
    (void)expect(CONTROL_MONITOR);
    s = expect(CONTROL_SPAWN);
    assert_int_not_equal(mesh_match(mesh_buf_term(&s->message), "[_, :\"Elixir.Mesh.Actors.ActorOwner\", _, _]"),
                         MESH_OK);
    expect_nothing();
    come_lives(s, true);
    come_reply(expect(CONTROL_SEND), 2);
    expect_end(&b, MESH_OK, 2);
    assert_true(mesh_pid_equal(&b.pid, &pid));
    expect_nothing();
    assert_int_equal(counts().known, 1);
}

/* ---- replies that one worker reads and another is waiting for ---- */

enum { TASKS = 8 };

struct last_words {
    struct poll_callback deferred;
    const struct said *sent[TASKS], *monitor;
};

static int call_from_task(mesh_node *at, void *arg)
{
    const mesh_request r = request_to("x", PATIENCE_MS);
    mesh_result result;
    int64_t value = -1;
    (void)arg;
    int error = mesh_call(at, &r, &result);
    if (error == MESH_OK)
        error = mesh_match(result.value, "~i", &value);
    mesh_result_release(&result);
    return error == MESH_OK ? (int)value : -1;
}

/* Delivers in one read of the link all replies of a process, and then its DOWN. */
static void say_all(struct worker *w, struct poll_callback *e)
{
    const struct last_words *last = (struct last_words *)e;
    reader = w;
    for (int i = 0; i < TASKS; i++)
        come_reply(last->sent[i], 3);
    come_text(last->monitor, ":normal");
    reader = NULL;
}

static void end_while_called(struct worker *w)
{
    static struct last_words last;
    mesh_task *tasks[TASKS];
    last = (struct last_words){.deferred.run = say_all, .monitor = get_known("x", 5)};
    for (int i = 0; i < TASKS; i++)
        assert_int_equal(mesh_spawn(node, call_from_task, NULL, &tasks[i]), MESH_OK);
    for (int i = 0; i < TASKS; i++)
        last.sent[i] = expect(CONTROL_SEND);
    worker_defer_to_poll(w, &last.deferred);
    for (int i = 0; i < TASKS; i++) {
        int value = 0;
        assert_int_equal(mesh_await(tasks[i], PATIENCE_MS, &value), MESH_OK);
        assert_int_equal(value, 3);
    }
    const uint64_t late_ms = now_ms() + PATIENCE_MS;
    while (counts().known > 0) /* The DOWN is handled after the replies. */
        assert_true(now_ms() < late_ms && sched_yield() == 0);
}

TEST(test_replies_come_before_the_end)
{
    for (uint32_t i = 0; i < node->runtime.worker_count; i++)
        end_while_called(&node->runtime.workers[i]);
}

TEST(test_a_process_that_ends)
{
    struct call a;
    const struct said *monitor = get_known("x", 5);
    call(&a, "x", PATIENCE_MS);
    const struct said *sent = expect(CONTROL_SEND);
    come_text(monitor, ":noproc"); /* This does not prove that the process has not handled the call. */
    expect_end(&a, MESH_ECRASHED, -1);
    assert_string_equal(a.text, ":noproc");
    come_reply(sent, 1);
    assert_int_equal(gate_count(&a.done), 1); /* The late reply is ignored. */
    assert_int_equal(counts().known, 0);
    call(&a, "x", PATIENCE_MS);
    come_owned(expect(CONTROL_SPAWN), 6, 7);
    expect_end(&a, MESH_OK, 7);
    (void)expect(CONTROL_MONITOR);
    /* The process has ended before the node checks that it is alive. Nothing was sent to it, so the call goes to the
     * owner. */
    const struct said *check = expect(CONTROL_SPAWN);
    call(&a, "x", PATIENCE_MS);
    come_lives(check, false);
    (void)expect(CONTROL_DEMONITOR);
    come_owned(expect(CONTROL_SPAWN), 7, 8);
    expect_end(&a, MESH_OK, 8);
}

TEST(test_owner_results)
{
    const struct {
        const char *said, *text;
        int error;
    } rows[] = {
        {"{1, :return, {:error, :refused}}", ":refused", MESH_EINIT},
        {"{1, :return, {:error, {:undef, [{:a, :start_link, [], []}]}}}", "nil", MESH_ENOMODULE},
        {"{1, :return, :strange}", ":strange", MESH_ECRASHED},
        {"{1, :exit, {{:boom, {:\"Elixir.GenServer\", :call, [1, 2]}}, "
         "{:\"Elixir.GenServer\", :call, [{:via, 1, 2}, 3]}}}",
         ":boom", MESH_ECRASHED},
        {"{1, :exit, {{:noproc, {:\"Elixir.GenServer\", :call, [1, 2]}}, "
         "{:\"Elixir.GenServer\", :call, [{:via, 1, 2}, 3]}}}",
         ":noproc", MESH_ECRASHED},
        {"{1, :exit, {:timeout, {:\"Elixir.GenServer\", :call, [{:via, 1, 2}, 3]}}}", "nil", MESH_ETIMEOUT},
        {"{1, :error, :undef, [{:\"Elixir.Mesh.Actors.ActorOwner\", :call, [], []}]}", "nil", MESH_ENOCAPABILITY},
        {"{1, :error, :badarg, []}", "{:badarg, []}", MESH_ECRASHED},
        {"{1, :throw, :ball}", "{:nocatch, :ball}", MESH_ECRASHED},
        {":killed", ":killed", MESH_ECRASHED},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct call a;
        call(&a, "x", PATIENCE_MS);
        come_text(expect(CONTROL_SPAWN), rows[i].said);
        expect_end(&a, rows[i].error, -1);
        if (rows[i].error == MESH_ECRASHED || rows[i].error == MESH_EINIT)
            assert_string_equal(a.text, rows[i].text);
    }
    /* While the shard's owner is not ready, the node repeats the call after a delay. */
    struct call a;
    call(&a, "x", PATIENCE_MS);
    come_text(expect(CONTROL_SPAWN), "{1, :exit, {:noproc, {:\"Elixir.GenServer\", :call, [{:via, 1, 2}, 3]}}}");
    come_text(expect(CONTROL_SPAWN), "{1, :return, {:error, {:rebalancing, :counter}}}");
    come_owned(expect(CONTROL_SPAWN), 5, 3);
    expect_end(&a, MESH_OK, 3);
}

/* Waits until the node has no requests. It removes expired ones only periodically, so a caller may time out earlier. */
static void await_no_requests(void)
{
    const uint64_t until_ms = now_ms() + PATIENCE_MS;
    struct membership_stats stats;
    do {
        assert_true(now_ms() < until_ms && sched_yield() == 0);
        membership_read_stats(node->membership, &stats);
    } while (stats.requests > 0);
}

TEST(test_deadlines_and_refusals)
{
    struct call a, b;
    const struct said *s = NULL;
    /* A short timeout may expire before anything is sent. */
    for (uint32_t timeout_ms = 50; s == NULL; timeout_ms *= 2) {
        call(&a, "x", timeout_ms);
        call(&b, "x", timeout_ms);
        expect_end(&a, MESH_ETIMEOUT, -1);
        expect_end(&b, MESH_ETIMEOUT, -1);
        await_no_requests();
        s = said_already();
    }
    assert_int_equal(s->kind, CONTROL_SPAWN);
    /* The second call may have been sent when the first one expired. */
    come_owned(s, 5, 1);
    assert_int_equal(gate_count(&a.done), 1); /* The late reply is ignored. */
    assert_int_equal(counts().known, 0);
    peer.refuse = MESH_EBUSY;
    mesh_result result;
    const mesh_request r = request_to("y", PATIENCE_MS);
    assert_int_equal(mesh_call(node, &r, &result), MESH_EBUSY);
    peer.refuse = MESH_OK;
}

TEST(test_a_link_that_breaks)
{
    struct call a, b, c;
    (void)get_known("x", 5);
    call(&a, "x", PATIENCE_MS);
    (void)expect(CONTROL_SEND);
    call(&b, "y", PATIENCE_MS);
    (void)expect(CONTROL_SPAWN);
    call(&c, "y", PATIENCE_MS);
    peer.released = false;
    lose_link();
    expect_end(&a, MESH_ELOST, -1);
    expect_end(&b, MESH_ELOST, -1);
    gate_await(&c.done, 1); /* This call had not been sent yet. */
    assert_int_equal(c.error, MESH_ENOCAPABILITY);
    assert_int_equal(counts().actors, 0);
    /* Each entry holds a reference to the link. */
    for (const uint64_t late_ms = now_ms() + PATIENCE_MS; !peer.released;)
        assert_true(now_ms() < late_ms && sched_yield() == 0);
    link_beam();
    (void)get_known("x", 5);
}

static void cast(const char *id)
{
    const mesh_request r = request_to(id, 0);
    assert_int_equal(mesh_cast(node, &r), MESH_OK);
}

TEST(test_casts)
{
    struct call a;
    mesh_term payload;
    mesh_buf ok;
    mesh_buf_init(&ok);
    assert_int_equal(mesh_put_atom(&ok, mesh_str("ok")), MESH_OK);
    cast("x");
    cast("x");
    call(&a, "x", PATIENCE_MS);
    come_return(expect(CONTROL_SPAWN), mesh_buf_term(&ok));
    come_text(expect(CONTROL_SPAWN), "{1, :return, []}"); /* The lookup finds that the actor has ended. */
    come_return(expect(CONTROL_SPAWN), mesh_buf_term(&ok));
    come_text(expect(CONTROL_SPAWN), "{1, :error, :badarg, []}"); /* The lookup fails. */
    come_owned(expect(CONTROL_SPAWN), 5, 3);
    expect_end(&a, MESH_OK, 3);
    (void)expect(CONTROL_MONITOR);
    const struct said *check = expect(CONTROL_SPAWN);
    cast("x");
    come_lives(check, true);
    const struct said *s = expect(CONTROL_SEND);
    assert_int_equal(mesh_match(mesh_buf_term(&s->message), "{:\"$gen_cast\", ~t}", &payload), MESH_OK);
    cast("x");
    (void)expect(CONTROL_SEND);
    expect_nothing();
    mesh_buf_fini(&ok);
}

/* ---- casts to an actor that was never called ---- */

static int cast_number(int number)
{
    const mesh_request r = request_to("x", 0);
    return mesh_castf(node, &r, "~i", number);
}

/* Casts 0 to count - 1, and returns once none of them waits for the runner. */
static void cast_numbers(int count)
{
    struct membership *m = node->membership;
    for (int i = 0; i < count; i++)
        assert_int_equal(cast_number(i), MESH_OK);
    pthread_mutex_lock(&m->lock);
    while (m->runner.running)
        pthread_cond_wait(&m->changed, &m->lock);
    pthread_mutex_unlock(&m->lock);
}

static const struct said *expect_number(enum control_kind kind, int number)
{
    const struct said *s = expect(kind);
    const char *pattern = kind == CONTROL_SEND ? "{:\"$gen_cast\", ~i}" : "[_, _, :cast, [_, ~i, _, _, _]]";
    int got = -1;
    assert_int_equal(mesh_match(mesh_buf_term(&s->message), pattern, &got), MESH_OK);
    assert_int_equal(got, number);
    return s;
}

/* Acts as the shard's owner: confirms the cast `first`, and answers the lookup of the pid. Then expects the remaining
 * casts, up to `end`, to go to the actor directly. */
static void deliver_numbers(int first, int end)
{
    const mesh_pid pid = process(5);
    LOCAL_BUF(rows);
    come_text(expect_number(CONTROL_SPAWN, first), "{1, :return, :ok}");
    const struct said *lookup = expect(CONTROL_SPAWN);
    assert_int_equal(mesh_match(mesh_buf_term(&lookup->message), "[_, :ets, :lookup, [_, {:counter, _, \"x\"}]]"),
                     MESH_OK);
    assert_int_equal(mesh_build(&rows, "[{:key, ~p, :node}]", &pid), MESH_OK);
    come_return(lookup, mesh_buf_term(&rows));
    (void)expect(CONTROL_MONITOR);
    come_lives(expect(CONTROL_SPAWN), true);
    for (int i = first + 1; i < end; i++)
        (void)expect_number(CONTROL_SEND, i);
}

TEST(test_a_single_cast_needs_no_pid)
{
    cast_numbers(1);
    assert_int_equal(beam_count_casts(node->membership), 1);
    come_text(expect_number(CONTROL_SPAWN, 0), "{1, :return, :ok}");
    expect_nothing();
    assert_int_equal(beam_count_casts(node->membership), 0);
    assert_int_equal(counts().actors, 0);
}

TEST(test_a_full_link_refuses_only_new_requests)
{
    cast_numbers(100);
    assert_int_equal(beam_count_casts(node->membership), 100);
    peer.refuse = MESH_EBUSY;
    assert_int_equal(cast_number(100), MESH_EBUSY);
    deliver_numbers(0, 100);
    expect_nothing();
    assert_int_equal(beam_count_casts(node->membership), 0);
    assert_int_equal(counts().known, 1);
}

TEST(test_a_full_table_refuses_only_new_requests)
{
    struct membership *m = node->membership;
    pthread_mutex_lock(&m->lock);
    m->max_requests = 10;
    pthread_mutex_unlock(&m->lock);
    cast_numbers(10);
    for (int i = 0; i < 100; i++) { /* The limit also holds while new requests queue for the runner. */
        pthread_mutex_lock(&m->lock);
        runner_wake(m);
        pthread_mutex_unlock(&m->lock);
        assert_int_equal(cast_number(10), MESH_EBUSY);
    }
    deliver_numbers(0, 10);
}

TEST(test_casts_keep_their_order_through_a_back_off_and_an_eviction)
{
    cast_numbers(10);
    come_text(expect_number(CONTROL_SPAWN, 0), "{1, :return, {:error, {:rebalancing, :counter}}}");
    come_text(expect_number(CONTROL_SPAWN, 0), "{1, :return, :ok}");
    const struct said *lookup = expect(CONTROL_SPAWN);
    beam_forget(node->membership, mesh_str("counter"));
    assert_int_equal(beam_count_casts(node->membership), 9); /* The casts have not left their queue. */
    assert_int_equal(cast_number(10), MESH_OK);
    come_text(lookup, "{1, :return, []}");
    deliver_numbers(1, 11);
}

static void expect_cast_to(int number, const struct said **s)
{
    char wanted[16];
    mesh_bytes id;
    snprintf(wanted, sizeof wanted, "%03d", number);
    *s = expect(CONTROL_SPAWN);
    assert_int_equal(mesh_match(mesh_buf_term(&(*s)->message), "[_, _, :cast, [~b, _, _, _, _]]", &id), MESH_OK);
    assert_memory_equal(id.data, wanted, 3);
}

TEST(test_casts_to_many_ids_have_a_window)
{
    enum { COUNT = 3 * BEAM_WINDOW_CASTS };
    const struct said *sent[COUNT];
    struct call last;
    char id[16];
    for (int i = 0; i < COUNT; i++) {
        snprintf(id, sizeof id, "%03d", i);
        cast(id);
    }
    call(&last, id, PATIENCE_MS);
    cast_numbers(0);
    for (int i = 0; i < BEAM_WINDOW_CASTS; i++)
        expect_cast_to(i, &sent[i]);
    for (int i = 0; i < BEAM_WINDOW_CASTS; i++) { /* The id that has a call waiting is admitted first. */
        expect_nothing();
        come_text(sent[i], "{1, :return, :ok}");
        expect_cast_to(i == 0 ? COUNT - 1 : BEAM_WINDOW_CASTS + i - 1, &sent[i]);
    }
    assert_int_equal(beam_count_casts(node->membership), COUNT - BEAM_WINDOW_CASTS);
    lose_link();
    expect_end(&last, MESH_ENOCAPABILITY, -1);
    assert_int_equal(beam_count_casts(node->membership), 0);
    assert_int_equal(counts().actors, 0);
}

TEST(test_queued_requests_follow_their_shard)
{
    struct call a;
    call(&a, "x", PATIENCE_MS);
    const struct said *s = expect(CONTROL_SPAWN);
    assert_int_equal(node_link_capabilities(link_up, NULL, 0, MESH_DEFAULT_SHARDS), MESH_OK);
    come_text(s, "{1, :return, {:error, {:rebalancing, :counter}}}");
    expect_end(&a, MESH_ENOCAPABILITY, -1);
}

TEST(test_pid_cache_is_bounded)
{
    agent_stop(node);
    begin(2);
    (void)get_known("a", 1);
    (void)get_known("b", 2);
    struct call c;
    call(&c, "c", PATIENCE_MS);
    come_owned(expect(CONTROL_SPAWN), 3, 1);
    expect_end(&c, MESH_OK, 1);
    (void)expect(CONTROL_DEMONITOR); /* One of the other two pids is evicted. */
    (void)expect(CONTROL_MONITOR);
    come_lives(expect(CONTROL_SPAWN), true);
    assert_int_equal(counts().known, 2);
    beam_forget(node->membership, mesh_str("other"));
    expect_nothing();
    beam_forget(node->membership, mesh_str("counter"));
    (void)expect(CONTROL_DEMONITOR);
    (void)expect(CONTROL_DEMONITOR);
    assert_int_equal(counts().known, 0);
    expect_nothing();
}

/* ---- concurrent requests ---- */

static _Atomic bool over;

/* Plays the simulated node: answers the requests, and now and then ends a process. */
static void *serve(void *arg)
{
    mesh_term mark;
    mesh_bytes name;
    const struct said *monitor = NULL;
    (void)arg;
    for (int n = 0; !over; n++) {
        const struct said *s = next_said();
        if (s == NULL)
            return NULL;
        if (s->kind == CONTROL_MONITOR)
            monitor = s;
        else if (s->kind == CONTROL_SPAWN &&
                 mesh_match(mesh_buf_term(&s->message), "[~t, ~a, :is_process_alive, _]", &mark, &name) == MESH_OK)
            come_lives(s, n % 5 != 0);
        else if (s->kind == CONTROL_SPAWN)
            come_owned(s, (uint64_t)n + 1, 1);
        else if (s->kind == CONTROL_SEND && n % 7 != 0)
            come_reply(s, 2);
        if (n % 7 == 0 && monitor != NULL)
            come_text(monitor, ":ended");
        if (n % 97 == 0)
            beam_forget(node->membership, mesh_str("counter"));
    }
    return NULL;
}

static void *use(void *arg)
{
    _Atomic int *ended = arg;
    for (int i = 0; i < ROUNDS; i++) {
        char id[8];
        mesh_result result;
        snprintf(id, sizeof id, "i%d", i % IDS);
        const mesh_request r = request_to(id, 40); /* Some calls are not answered. */
        int rc = mesh_call(node, &r, &result);
        mesh_result_release(&result);
        *ended += rc == MESH_OK || rc == MESH_ECRASHED || rc == MESH_ETIMEOUT;
    }
    return NULL;
}

TEST(test_concurrent_requests)
{
    static _Atomic int ended;
    pthread_t server, users[THREADS];
    over = false;
    ended = 0;
    pthread_create(&server, NULL, serve, NULL);
    for (int i = 0; i < THREADS; i++)
        pthread_create(&users[i], NULL, use, &ended);
    for (int i = 0; i < THREADS; i++)
        pthread_join(users[i], NULL);
    over = true;
    cast("end"); /* This cast wakes the server thread. */
    pthread_join(server, NULL);
    assert_int_equal(ended, THREADS * ROUNDS);
    lose_link();
    assert_int_equal(counts().known, 0);
}

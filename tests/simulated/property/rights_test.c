/* Property test: topics and groups obey the access rules. It runs complete nodes with random certificates.
 *
 * Processes of protected and open capabilities, and supervised ones, subscribe to one topic and join one group. They
 * publish and send from each kind of code that runs on their behalf, while they move and links break. A model, which
 * uses bit masks instead of the rules, says who must hear each message exactly once, and who must not hear it. */
#include "node/core/rights.h"

#include <stdio.h>

#include <mesh/actor.h>
#include <mesh_test.h>

#include "net/groups/topics.h"
#include "node/core/node.h"
#include "support/check.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"
#include "support/random.h"

#define OK(call) assert_int_equal(call, MESH_OK)
#define TOPIC mesh_str("news")
#define GROUP mesh_constant(":all")

enum { NODES = 4, IDS = 3, ROUNDS = 3, MESSAGES = 24, CALM_MS = 8000, DELIVERY_MS = 50 };
enum kind { BANK, VAULT, CHAT, SUPERVISED };
enum {
    PLACED = SUPERVISED * IDS,
    PROCESSES = PLACED + NODES,
    CROWD = PROCESSES /* the index of any further process */
};
enum way { IN_HANDLER, IN_TASK, IN_BLOCKING_FUNCTION, IN_CALLBACK, IN_PLAIN_THREAD, WAYS };

static const char *const capabilities[] = {"bank", "vault", "chat"};

/* Bit k of a mask stands for the capability k. */
struct certificate {
    unsigned calls, serves;
};

static struct run {
    uint64_t random;
    mesh_node *nodes[NODES];
    struct certificate certificates[NODES];
    struct process {
        int node, heard;
        mesh_pid pid;
    } processes[PROCESSES + 1];
    bool uses_group;
} run;

static int below(int n)
{
    return (int)random_below(&run.random, (size_t)n);
}

/* ---- The model ---- */

static enum kind kind_of(int process)
{
    return process < PLACED ? (enum kind)(process / IDS) : SUPERVISED;
}

/* Whether the node `caller` may call a process of this kind on the node `host`. */
static bool may_call(int caller, enum kind kind, int host)
{
    const unsigned calls = run.certificates[caller].calls, serves = run.certificates[host].serves;
    if (caller == host || kind == CHAT)
        return true;
    return kind == SUPERVISED ? serves == 0 || (calls & serves) != 0 : (calls >> kind & 1) != 0;
}

static bool passes(int node, enum kind kind, int receiver)
{
    const int other = run.processes[receiver].node;
    return may_call(other, kind, node) && may_call(node, kind_of(receiver), other);
}

/* ---- The processes ---- */

struct member {
    int index, messages;
};
MESH_FIELDS(member, index, messages);
MESH_METHODS(member, "Member", (void, enter, (mesh_process *, int)), (void, locate, (mesh_process *)),
             (void, speak, (mesh_process *, int)), (void, hear, (void)));

static int say(mesh_node *node, void *arg)
{
    (void)arg;
    OK(run.uses_group ? mesh_group_sendf(node, NULL, GROUP, mesh_message(member_hear))
                      : mesh_publishf(node, TOPIC, mesh_message(member_hear)));
    return MESH_OK;
}

static void say_blocking(void *node)
{
    say(node, NULL);
}

static void say_when_done(void *node, int error, const mesh_result *result)
{
    (void)error, (void)result;
    say(node, NULL);
}

static int say_through_tasks(mesh_node *node, void *arg)
{
    return mesh_spawn(node, say, arg, NULL);
}

int member_enter(struct member *m, mesh_process *self, int index)
{
    m->index = index;
    OK(mesh_subscribe(self, TOPIC));
    return mesh_group_join(self, NULL, GROUP);
}

int member_locate(struct member *m, mesh_process *self)
{
    struct process *p = &run.processes[m->index];
    for (p->node = 0; run.nodes[p->node] != mesh_process_node(self);)
        p->node++;
    mesh_self(self, &p->pid);
    return MESH_OK;
}

int member_speak(struct member *m, mesh_process *self, int way)
{
    mesh_node *node = mesh_process_node(self);
    const mesh_request echo = {.capability = "chat", .module = "Echo", .id = mesh_str("e")};
    m->messages++; /* The change makes a durable step hold its output until the save. */
    if (way == IN_TASK)
        return mesh_spawn(node, say_through_tasks, NULL, NULL);
    if (way == IN_BLOCKING_FUNCTION)
        return mesh_blocking(node, say_blocking, node);
    return way == IN_CALLBACK ? mesh_call_async(node, &echo, say_when_done, node) : say(node, NULL);
}

int member_hear(struct member *m)
{
    run.processes[m->index].heard++;
    return MESH_OK;
}

MESH_ACTOR(member);

/* Accepts each client, and broadcasts at any other call. */
static int echo_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)state;
    if (mesh_match(message, "{:join, _, _}") != MESH_OK)
        OK(mesh_broadcastf(self, "echo", "1"));
    return mesh_replyf(from, "{:ok, nil}");
}

static int echo_info(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)state, (void)message;
    return MESH_OK;
}

/* ---- The cluster ---- */

static bool is_named(const void *of, mesh_bytes name)
{
    const struct certificate *c = of;
    const unsigned mask = ((const char *)name.data)[0] == 'c' ? c->calls : c->serves;
    return (mask >> (((const char *)name.data)[1] - '0') & 1) != 0;
}

static void give_rules(int index)
{
    static const char *const calls[] = {"bank=c0", "vault=c1"}, *const serves[] = {"bank=s0", "vault=s1"};
    const mesh_cluster_options rules = {
        .tls_cert = "", .may_call = calls, .may_call_count = 2, .may_serve = serves, .may_serve_count = 2};
    mesh_node *node = run.nodes[index];
    assert_true(rights_create(&rules, &node->runtime.log, &node->rights, NULL));
    rights_set_self(node->rights, is_named, &run.certificates[index]);
    for (int i = 0; i < NODES; i++)
        if (i != index)
            rights_peer_up(node->rights, mesh_str(mesh_node_name(run.nodes[i])), is_named, &run.certificates[i]);
}

static void serve(int index)
{
    for (enum kind k = BANK; k <= CHAT; k++)
        if (k == CHAT || (run.certificates[index].serves >> k & 1) != 0)
            serve_shards(run.nodes[index], capabilities[k], 16);
}

/* Starts all nodes with the certificates in `run`. The first node must have all rights. */
static void start_cluster(uint64_t seed, bool is_durable)
{
    static const mesh_module echo = {
        .size = sizeof echo, .name = "Echo", .handle_call = echo_call, .handle_info = echo_info};
    mesh_test_begin(seed);
    logged_clear();
    mesh_store *store = is_durable ? mesh_test_store() : NULL;
    for (int i = 0; i < NODES; i++) {
        char name[16];
        snprintf(name, sizeof name, "%c@test", 'a' + i);
        run.nodes[i] =
            new_node((mesh_node_options){.name = name, .store = store, .log = logged_sink, .log_level = MESH_LOG_WARN});
    }
    for (int i = 0; i < NODES; i++) {
        give_rules(i);
        OK(mesh_register_module(run.nodes[i], &member_module));
        OK(mesh_register_module(run.nodes[i], &echo));
        mesh_test_join(run.nodes[i]);
        serve(i);
    }
    mesh_test_advance(CALM_MS);
}

static mesh_request request_to(enum kind kind, int number)
{
    static char id[16];
    snprintf(id, sizeof id, "%d", number);
    return (mesh_request){.capability = capabilities[kind], .id = mesh_str(id)};
}

static void start_supervised(int node)
{
    const mesh_child child = {.id = "member", .module = "Member", .name = "member"};
    const mesh_supervisor supervisor = {.size = sizeof supervisor, .children = &child, .count = 1};
    struct process *p = &run.processes[PLACED + node];
    OK(mesh_supervisor_start(run.nodes[node], &supervisor, &p->pid));
    OK(mesh_whereis(run.nodes[node], "member", &p->pid));
    p->node = node;
    OK(mesh_sendf(run.nodes[node], &p->pid, mesh_message(member_enter, PLACED + node)));
}

/* ---- The property ---- */

static void send_and_check(uint64_t seed)
{
    const int sender = below(PROCESSES), node = run.processes[sender].node;
    const enum way way = (enum way)below(WAYS);
    const enum kind kind = way == IN_PLAIN_THREAD ? CHAT : kind_of(sender);
    run.uses_group = below(2) == 0;
    if (way == IN_PLAIN_THREAD)
        say(run.nodes[node], NULL);
    else
        OK(mesh_sendf(run.nodes[node], &run.processes[sender].pid, mesh_message(member_speak, way)));
    mesh_test_advance(DELIVERY_MS);
    for (int i = 0; i < PROCESSES; i++) {
        if (run.processes[i].heard != passes(node, kind, i))
            fail_msg("seed %d: %d heard %d %d times; way %d, group %d", (int)seed, i, sender, run.processes[i].heard,
                     way, run.uses_group);
        run.processes[i].heard = 0;
    }
}

static void check_members(void)
{
    for (int node = 0; node < NODES; node++) {
        size_t expected = 0, count = 0;
        for (int i = 0; i < PROCESSES; i++)
            expected += passes(node, CHAT, i);
        OK(mesh_group_members(run.nodes[node], NULL, GROUP, NULL, 0, &count));
        assert_int_equal(count, expected);
    }
}

/* Moves all processes away from one node, and lets the node that was vacated before serve again. Also breaks a link. */
static void disturb(int *vacated)
{
    if (*vacated != 0)
        serve(*vacated);
    *vacated = 1 + below(NODES - 1);
    OK(mesh_set_capabilities(run.nodes[*vacated], NULL, 0));
    mesh_test_advance(CALM_MS);
    const int a = below(NODES);
    mesh_test_break(run.nodes[a], run.nodes[(a + 1 + below(NODES - 1)) % NODES]);
    mesh_test_advance(CALM_MS);
}

static void play(uint64_t seed)
{
    run = (struct run){.random = seed, .certificates = {{3, 3}}};
    for (int i = 1; i < NODES; i++) {
        run.certificates[i].calls = (unsigned)below(4);
        run.certificates[i].serves = run.certificates[i].calls & (unsigned)below(4);
    }
    start_cluster(seed, seed % 2 == 0);
    for (int i = 0; i < NODES; i++)
        start_supervised(i);
    for (int i = 0; i < PLACED; i++) {
        const mesh_request to = request_to(kind_of(i), i);
        OK(mesh_invoke(run.nodes[0], &to, NULL, member_enter, i));
    }
    for (int round = 0, vacated = 0; round < ROUNDS; round++) {
        if (round > 0)
            disturb(&vacated);
        for (int i = 0; i < PLACED; i++) {
            const mesh_request to = request_to(kind_of(i), i);
            OK(mesh_invoke(run.nodes[0], &to, NULL, member_locate));
        }
        mesh_test_advance(DELIVERY_MS);
        check_members();
        for (int i = 0; i < MESSAGES; i++)
            send_and_check(seed);
    }
    mesh_test_end();
}

TEST(messages_pass_exactly_where_the_rules_allow)
{
    for (uint64_t seed = 1; seed <= random_seeds(8); seed++)
        play(seed);
}

/* ---- Fixed cases ---- */

enum { HOST, FRIEND, GUEST };

static void start_bank(void)
{
    run = (struct run){.certificates = {[HOST] = {3, 3}, [FRIEND] = {1, 0}}};
    start_cluster(1, false);
}

TEST(a_queued_publication_keeps_the_rights_of_its_sender)
{
    start_bank();
    for (int i = 0; i <= TOPICS_INLINE_MAX; i++) {
        const mesh_request to = request_to(i == 0 ? VAULT : BANK, i);
        OK(mesh_invoke(run.nodes[HOST], &to, NULL, member_enter, i == 0 ? 0 : CROWD));
    }
    say(run.nodes[GUEST], NULL);
    say(run.nodes[FRIEND], NULL);
    mesh_test_advance(DELIVERY_MS);
    assert_int_equal(run.processes[0].heard, 0);
    assert_int_equal(run.processes[CROWD].heard, TOPICS_INLINE_MAX);
    assert_int_equal(logged_count("WARN peer is not in may-call; * peer=b@test capability=vault "
                                  "item=publication_from_peer total=1"),
                     1);
    mesh_test_end();
}

TEST(withheld_publications_are_logged_once_a_minute)
{
    static const char line[] = "WARN peer is not in may-call; delivery withheld peer=b@test capability=vault "
                               "item=publication_to_peer total=";
    const mesh_request to = request_to(VAULT, 0);
    start_bank();
    for (int i = 0; i < 4; i++) {
        OK(mesh_invoke(run.nodes[HOST], &to, NULL, member_speak, IN_HANDLER));
        mesh_test_advance(25000);
    }
    assert_int_equal(logged_count("* peer=b@test *"), 2);
    assert_logged("%s1", line);
    assert_logged("%s4", line);
    mesh_test_end();
}

TEST(only_clients_on_allowed_nodes_get_broadcasts)
{
    start_bank();
    mesh_test_client *friend = mesh_test_connect(run.nodes[FRIEND], "ada", NULL);
    mesh_test_client *guest = mesh_test_connect(run.nodes[GUEST], "ada", NULL);
    assert_string_equal(mesh_test_client_join(friend, "bank", "Echo", "e", NULL), "{:ok, nil}");
    assert_non_null(strstr(mesh_test_client_join(guest, "bank", "Echo", "e", NULL), "DENIED"));
    mesh_test_call(run.nodes[HOST], "bank", "Echo", "e", ":go");
    assert_non_null(mesh_test_client_next(friend));
    assert_null(mesh_test_client_next(guest));
    mesh_test_end();
}

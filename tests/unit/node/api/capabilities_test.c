/* Tests of registering, unregistering and querying modules and capabilities. */
#include "unit/node/api/fixture.h"

#include <stdatomic.h>
#include <stdio.h>

#include "support/record.h"
#include "support/rounds.h"

static void check_all(const char *expected)
{
    mesh_names *names = NULL;
    char text[200] = "";
    assert_int_equal(mesh_all_capabilities(node, &names), MESH_OK);
    for (size_t i = 0, len = 0; i < names->count; i++) {
        len += (size_t)snprintf(text + len, sizeof text - len, "%s%s", i > 0 ? " " : "", names->name[i]);
        assert_true(len < sizeof text);
    }
    assert_string_equal(text, expected);
    mesh_names_free(names);
}

static int call_on(const char *capability)
{
    mesh_buf message;
    mesh_result result;
    act_message(&message, act_add, NULL);
    mesh_request r = act_request("x", &message);
    r.capability = capability;
    int rc = mesh_call(node, &r, &result);
    mesh_result_release(&result);
    mesh_buf_fini(&message);
    return rc;
}

FIXTURE(set_up, tear_down)

TEST(test_register_adds)
{
    static const char *const more[] = {"chat", "game", "chat"};
    check_all("test");
    assert_int_equal(mesh_register_capabilities(node, more, 3), MESH_OK);
    check_all("chat game test");
    assert_int_equal(mesh_register_capabilities(node, NULL, 0), MESH_OK);
    /* Registering the same capability again succeeds. */
    assert_int_equal(mesh_register_capability(node, "chat", NULL), MESH_OK);
    check_all("chat game test");
    assert_int_equal(call_on("game"), MESH_OK);
}

TEST(test_register_rejects_invalid_input)
{
    mesh_capability_options few = {.size = sizeof few, .shards = 16}, bad = few;
    static const char *const conflict[] = {"new", "few"}, *const malformed[] = {"new", ""};
    assert_int_equal(mesh_register_capability(node, "few", &few), MESH_OK);
    assert_error(mesh_register_capability(node, "few", NULL), MESH_EEXISTS);
    assert_int_equal(mesh_register_capabilities(node, conflict, 2), MESH_EEXISTS);
    assert_error(mesh_register_capabilities(node, malformed, 2), MESH_EBADNAME);
    bad.size = 3;
    assert_int_equal(mesh_register_capability(node, "bad", &bad), MESH_EINVAL);
    bad = (mesh_capability_options){.size = sizeof bad, .shards = 65537};
    assert_int_equal(mesh_register_capability(node, "bad", &bad), MESH_EINVAL);
    bad = (mesh_capability_options){.size = sizeof bad, .weight = 101};
    assert_int_equal(mesh_register_capability(node, "bad", &bad), MESH_EINVAL);
    bad = (mesh_capability_options){.size = sizeof bad, .strategy = MESH_CUSTOM};
    assert_int_equal(mesh_register_capability(node, "bad", &bad), MESH_EINVAL);
    assert_int_equal(mesh_register_capability(node, NULL, NULL), MESH_EINVAL);
    assert_int_equal(mesh_register_capability(NULL, "bad", NULL), MESH_EINVAL);
    assert_int_equal(mesh_register_capabilities(node, NULL, 1), MESH_EINVAL);
    check_all("few test"); /* None of the refused capabilities has been registered. */
    assert_int_equal(call_on("new"), MESH_ENOCAPABILITY);
}

TEST(test_unregister)
{
    static const char *const gone[] = {"test", "never there"};
    assert_int_equal(call_on("test"), MESH_OK);
    agent_passivate(node, 1); /* This ensures that no handler is still running. */
    assert_int_equal(call_on("test"), MESH_OK);
    assert_int_equal(mesh_unregister_capabilities(node, gone, 2), MESH_OK);
    check_all("");
    script_await(&script.terminates, 2);
    assert_string_equal(script.reason, ":shutdown");
    int rc;
    while ((rc = call_on("test")) == MESH_ESTOPPING)
        ; /* The process was asked to end before its handler had returned. */
    assert_int_equal(rc, MESH_ENOCAPABILITY);
    assert_int_equal(act_cast(node, "x", act_add, NULL), MESH_ENOCAPABILITY);
    assert_int_equal(mesh_register_capability(node, "test", NULL), MESH_OK);
    assert_int_equal(act_number(node, "x", act_add, NULL), 1);
}

static int unregister_own(struct scene *s)
{
    static const char *const own[] = {"test"};
    return reply_number(s->from, mesh_unregister_capabilities(s->node, own, 1));
}

TEST(test_unregister_in_a_handler)
{
    for (int i = 0; i < 5; i++) {
        char id[16];
        snprintf(id, sizeof id, "id%d", i);
        assert_int_equal(act_number(node, id, act_add, NULL), 1);
    }
    assert_int_equal(act_number(node, "x", unregister_own, NULL), MESH_OK);
    script_await(&script.terminates, 6);
    check_all("");
}

static void await_release(void *gates)
{
    gate_add(gates);
    gate_await((struct gate *)gates + 1, 1);
}

static int block_until_released(struct scene *s)
{
    return mesh_blocking(s->node, await_release, s->arg);
}

THREADED_TEST(test_a_process_that_is_still_ending_passes_on_new_casts)
{
    static const char *const own[] = {"test"};
    static struct gate gates[] = {GATE_INIT, GATE_INIT};
    assert_int_equal(act_cast(node, "x", block_until_released, gates), MESH_OK);
    gate_await(&gates[0], 1);
    assert_int_equal(mesh_unregister_capabilities(node, own, 1), MESH_OK);
    assert_int_equal(mesh_register_capability(node, "test", NULL), MESH_OK);
    assert_int_equal(act_cast(node, "x", act_add, NULL), MESH_OK);
    gate_add(&gates[1]);
    script_await(&script.terminates, 1);
    assert_int_equal(act_number(node, "x", act_add, NULL), 2);
}

TEST(test_set)
{
    static const char *const first[] = {"a", "b"}, *const second[] = {"b", "c"};
    assert_int_equal(mesh_set_capabilities(node, first, 2), MESH_OK);
    check_all("a b");
    assert_int_equal(mesh_set_capabilities(node, second, 2), MESH_OK);
    check_all("b c");
    assert_int_equal(call_on("a"), MESH_ENOCAPABILITY);
    assert_int_equal(call_on("b"), MESH_OK);
    assert_int_equal(mesh_set_capabilities(node, NULL, 0), MESH_OK);
    check_all("");
    assert_int_equal(mesh_set_capabilities(NULL, first, 2), MESH_EINVAL);
}

/* If mesh_set_capabilities names an existing capability, its options and its processes stay as they are. */
TEST(test_set_keeps_options)
{
    static const char *const names[] = {"few", "new"};
    mesh_capability_options few = {.size = sizeof few, .shards = 16, .strategy = MESH_MODULO};
    uint32_t shard = 99;
    assert_int_equal(mesh_register_capability(node, "few", &few), MESH_OK);
    assert_int_equal(call_on("few"), MESH_OK);
    assert_int_equal(mesh_set_capabilities(node, names, 2), MESH_OK);
    check_all("few new");
    assert_int_equal(mesh_shard_for_capability(node, "few", mesh_str("x"), &shard), MESH_OK);
    assert_int_equal(shard, mesh_phash2(mesh_str("x"), 16));
    assert_int_equal(script_count(&script.terminates), 0);
    assert_int_equal(mesh_register_capability(node, "few", &few), MESH_OK); /* The options are still the same. */
    assert_int_equal(mesh_set_capabilities(node, names + 1, 1), MESH_OK);
    /* The default of 4096 shards conflicts with the earlier 16. */
    assert_int_equal(mesh_set_capabilities(node, names, 2), MESH_EEXISTS);
    check_all("new");
}

TEST(test_nodes_for)
{
    mesh_names *names = NULL;
    assert_int_equal(mesh_nodes_for(node, "test", &names), MESH_OK);
    assert_int_equal(names->count, 1);
    assert_string_equal(names->name[0], mesh_node_name(node));
    mesh_names_free(names);
    assert_int_equal(mesh_nodes_for(node, "unknown", &names), MESH_OK);
    assert_int_equal(names->count, 0);
    mesh_names_free(names);
    mesh_names_free(NULL);
    assert_int_equal(mesh_nodes_for(node, "", &names), MESH_EBADNAME);
    assert_int_equal(mesh_nodes_for(node, NULL, &names), MESH_EINVAL);
    assert_int_equal(mesh_nodes_for(NULL, "test", &names), MESH_EINVAL);
    assert_int_equal(mesh_nodes_for(node, "test", NULL), MESH_EINVAL);
    assert_int_equal(mesh_all_capabilities(NULL, &names), MESH_EINVAL);
}

TEST(test_shards)
{
    mesh_capability_options few = {.size = sizeof few, .shards = 16, .strategy = MESH_MODULO};
    uint32_t shard = 99;
    mesh_bytes id = mesh_str("some id");
    assert_int_equal(mesh_register_capability(node, "few", &few), MESH_OK);
    assert_int_equal(mesh_shard_for(id), mesh_phash2(id, 4096));
    assert_int_equal(mesh_shard_for_capability(node, "few", id, &shard), MESH_OK);
    assert_int_equal(shard, mesh_phash2(id, 16));
    assert_int_equal(mesh_shard_for_capability(node, "nothing", id, &shard), MESH_ENOCAPABILITY);
    assert_int_equal(mesh_shard_for_capability(node, "few", mesh_str(""), &shard), MESH_EBADID);
    assert_int_equal(mesh_shard_for_capability(node, "", id, &shard), MESH_EBADNAME);
    assert_int_equal(mesh_shard_for_capability(node, "few", id, NULL), MESH_EINVAL);
}

TEST(test_owner_node)
{
    char name[MESH_NAME_SIZE] = "unchanged";
    size_t need = strlen(mesh_node_name(node)) + 1;
    assert_int_equal(mesh_owner_node(node, 4096, "test", name, sizeof name), MESH_EINVAL);
    assert_int_equal(mesh_owner_node(node, 0, "nothing", name, sizeof name), MESH_ENOCAPABILITY);
    assert_int_equal(mesh_owner_node(node, 0, "", name, sizeof name), MESH_EBADNAME);
    assert_int_equal(mesh_owner_node(node, 0, "test", name, need - 1), MESH_ETOOBIG);
    assert_int_equal(mesh_owner_node(node, 0, "test", name, 0), MESH_ETOOBIG);
    assert_int_equal(mesh_owner_node(node, 0, "test", NULL, 10), MESH_EINVAL);
    assert_string_equal(name, "unchanged");
    assert_int_equal(mesh_owner_node(node, 4095, "test", name, need), MESH_OK);
    assert_string_equal(name, mesh_node_name(node));
}

/* The state of a custom placement function. It must be asked once for each shard, in ascending order. If its answer is
 * out of range, the capability is not added. */
struct asked {
    uint32_t shards;
    bool orderly;
    size_t answer;
};

static size_t place(void *context, uint32_t shard, const mesh_bytes *nodes, size_t count)
{
    struct asked *asked = context;
    size_t len = strlen(mesh_node_name(node));
    asked->orderly &= shard == asked->shards++ && count == 1 && nodes[0].len == len &&
                      memcmp(nodes[0].data, mesh_node_name(node), len) == 0;
    return asked->answer;
}

TEST(test_custom_placement)
{
    struct asked asked = {.orderly = true, .answer = 1};
    char name[MESH_NAME_SIZE];
    mesh_capability_options own = {
        .size = sizeof own, .strategy = MESH_CUSTOM, .shards = 100, .place = place, .place_context = &asked};
    assert_int_equal(mesh_register_capability(node, "own", &own), MESH_EINVAL);
    check_all("test");
    asked = (struct asked){.orderly = true};
    assert_int_equal(mesh_register_capability(node, "own", &own), MESH_OK);
    assert_int_equal(asked.shards, 100);
    assert_true(asked.orderly);
    assert_int_equal(mesh_owner_node(node, 99, "own", name, sizeof name), MESH_OK);
    assert_string_equal(name, mesh_node_name(node));
    assert_int_equal(call_on("own"), MESH_OK);
}

TEST(test_modules)
{
    mesh_module m = agent_module(false);
    char name[300];
    assert_int_equal(mesh_register_module(node, &m), MESH_OK); /* Registering the same module again succeeds. */
    m.state_size++;
    assert_int_equal(mesh_register_module(node, &m), MESH_EEXISTS);
    m.name = "";
    assert_int_equal(mesh_register_module(node, &m), MESH_EBADNAME);
    memset(name, 'a', sizeof name);
    name[249] = '\0';
    m.name = name;
    assert_int_equal(mesh_register_module(node, &m), MESH_EBADNAME);
    name[248] = '\0';
    assert_int_equal(mesh_register_module(node, &m), MESH_OK);
    m = agent_module(false);
    m.name = NULL;
    assert_int_equal(mesh_register_module(node, &m), MESH_EINVAL);
    m.name = "Large";
    m.state_size = (16 << 20) + 1;
    assert_int_equal(mesh_register_module(node, &m), MESH_EINVAL);
    m.state_size = 8;
    m.size--;
    assert_int_equal(mesh_register_module(node, &m), MESH_EINVAL);
    assert_int_equal(mesh_register_module(NULL, &m), MESH_EINVAL);
    assert_int_equal(mesh_register_module(node, NULL), MESH_EINVAL);
}

enum { PASSING_NAMES = 40 /* This exceeds the number of removed capabilities that keep their memory. */ };

struct passing {
    _Atomic bool done;
    _Atomic int unexpected;
};

static const char *passing_name(int number, char name[16])
{
    snprintf(name, 16, "passing_%d", number % PASSING_NAMES);
    return name;
}

static void *call_passing_names(void *arg)
{
    struct passing *p = arg;
    mesh_stats stats = {.size = sizeof stats};
    char name[16];
    for (int i = 0; !p->done; i++) {
        const int rc = call_on(passing_name(i, name));
        p->unexpected += rc != MESH_OK && rc != MESH_ENOCAPABILITY && rc != MESH_ESTOPPING;
        p->unexpected += i % PASSING_NAMES == 0 && mesh_stats_read(node, NULL, NULL, &stats) != MESH_OK;
    }
    return NULL;
}

THREADED_TEST(test_calls_race_with_retirement)
{
    const mesh_capability_options options = {.size = sizeof options, .shards = 256};
    struct passing passing = {false, 0};
    pthread_t caller;
    char name[16];
    int failed = 0;
    assert_int_equal(pthread_create(&caller, NULL, call_passing_names, &passing), 0);
    for (int i = 0; i < rounds_of(3 * PASSING_NAMES, 2000); i++) {
        failed += mesh_register_capability(node, passing_name(i, name), &options) != MESH_OK;
        const int rc = call_on(name);
        failed += rc != MESH_OK && rc != MESH_ESTOPPING; /* A process of the earlier round may still be ending. */
        failed += mesh_unregister_capabilities(node, (const char *[]){name}, 1) != MESH_OK;
    }
    passing.done = true;
    assert_int_equal(pthread_join(caller, NULL), 0);
    assert_int_equal(failed, 0);
    assert_int_equal(passing.unexpected, 0);
}

int main(void)
{
    return cases_run(variant_begin, variant_end);
}

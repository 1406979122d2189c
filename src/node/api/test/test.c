/* The functions of mesh_test.h for processes and clusters. They abort on misuse, and use src/node/testkit. */
#include <mesh_test.h>

#include <stdlib.h>
#include <string.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/routing/shard_table.h"
#include "actor/runtime/runtime.h"
#include "base/placement/phash2.h"
#include "base/term/frame/frame.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/threads/simulation.h"
#include "node/core/node.h"
#include "node/testkit/wires.h"
#include "node/testkit/world.h"

/* Aborts unless node is simulated and no part of the process's address is NULL. */
static void api_test_check_address(const char *function, const mesh_node *node, const char *capability,
                                   const char *module, const char *id)
{
    const struct world *world = world_here(function);
    if (node == NULL || node->runtime.simulation == NULL || capability == NULL || module == NULL || id == NULL)
        world_fail(world, function, "expected a node of this test, a capability, a module and an id");
}

const char *mesh_test_call(mesh_node *node, const char *capability, const char *module, const char *id,
                           const char *message)
{
    api_test_check_address("mesh_test_call", node, capability, module, id);
    struct world *world = world_here("mesh_test_call");
    mesh_buf *text = world_text(world);
    mesh_result result = {0};
    LOCAL_BUF(payload);
    if (message == NULL || mesh_parse(message, strlen(message), &payload, NULL) != MESH_OK)
        world_fail(world, "mesh_test_call", "expected a term in Elixir syntax");
    const mesh_request request = {
        .capability = capability, .module = module, .id = mesh_str(id), .payload = mesh_buf_term(&payload)};
    int error = mesh_call(node, &request, &result);
    const char *name = mesh_error_name(error);
    mesh_buf_clear(text);
    error = error == MESH_OK ? mesh_inspect(result.value, text) : mesh_buf_append(text, name, strlen(name));
    if (error != MESH_OK || mesh_buf_append(text, "", 1) != MESH_OK)
        world_fail(world, "mesh_test_call", "out of memory for the reply");
    mesh_result_release(&result);
    return (const char *)text->data;
}

static struct actor *api_test_find_process(const struct class *class, mesh_bytes id)
{
    struct capability *cap = class->capability;
    const struct local_shard *local = shard_at(cap, phash2_range(id, cap->shards));
    for (uint32_t i = 0; i < local->count; i++) {
        struct actor *a = local->actors[i];
        if (a->class == class && a->id_len == id.len && memcmp(actor_id(a), id.data, id.len) == 0)
            return a;
    }
    return NULL;
}

/* Returns how many messages for handlers m contains; a pack has several. */
static size_t api_test_count_messages(const struct message *m)
{
    if (m->kind == MESSAGE_PACK)
        return m->pack.count;
    return message_has_trait(m, RUNS_HANDLER) && m->kind != MESSAGE_CONFLICT;
}

/* The term of a frame in a mailbox. It lasts until the test ends. */
struct api_test_term {
    struct world_cleanup cleanup; /* must be first */
    uint8_t bytes[];
};

static void api_test_free_term(struct world_cleanup *cleanup)
{
    free(cleanup);
}

static mesh_term api_test_term_of(mesh_term value)
{
    if (!frame_is(value))
        return value;
    struct api_test_term *term = must_malloc(sizeof *term + frame_term_room(value));
    term->cleanup.run = api_test_free_term;
    world_add_cleanup(world_here("mesh_test_mailbox"), &term->cleanup);
    return (mesh_term){term->bytes, (size_t)(frame_write_term(value, term->bytes) - term->bytes), MESH_TERM_SOUND};
}

/* Stores the messages that m contains in `messages`, from the index `at` on. */
static void api_test_read_messages(const struct message *m, size_t at, mesh_test_message *messages, size_t max)
{
    static const mesh_test_kind kinds[] = {
        [MESSAGE_CALL] = MESH_TEST_CALL, [MESSAGE_CAST] = MESH_TEST_CAST, [MESSAGE_INFO] = MESH_TEST_INFO,
        [MESSAGE_EXIT] = MESH_TEST_EXIT, [MESSAGE_DOWN] = MESH_TEST_DOWN, [MESSAGE_SHORT] = MESH_TEST_INFO,
    };
    const bool is_pack = m->kind == MESSAGE_PACK;
    uint16_t offset = is_pack ? m->pack.taken : 0;
    for (const size_t end = at + api_test_count_messages(m); at < end && at < max; at++)
        messages[at] = (mesh_test_message){.kind = kinds[is_pack ? m->pack.kind : m->kind],
                                           .term = is_pack                    ? api_test_term_of(pack_read(m, &offset))
                                                   : m->kind == MESSAGE_SHORT ? api_test_term_of(fanout_term(m))
                                                                              : message_term(m)};
}

/* Takes no locks, because a test has one thread and no handler is running. */
size_t mesh_test_mailbox(mesh_node *node, const char *capability, const char *module, const char *id,
                         mesh_test_message *messages, size_t max)
{
    api_test_check_address("mesh_test_mailbox", node, capability, module, id);
    struct class *class;
    if (runtime_class_here(&node->runtime, module, capability, &class) != MESH_OK)
        return 0;
    struct actor *a = api_test_find_process(class, mesh_str(id));
    if (a == NULL)
        return 0;
    size_t count = 0;
    if (atomic_load_explicit(&a->inbox, memory_order_relaxed) != INBOX_IDLE)
        actor_take_all(a);
    for (const struct message *m = a->pending; m != NULL; m = message_of_item(m->item.next)) {
        api_test_read_messages(m, count, messages, max);
        count += api_test_count_messages(m);
    }
    return count;
}

/* ---- Clusters ---- */

void mesh_test_join(mesh_node *node)
{
    struct world *world = world_here("mesh_test_join");
    if (node == NULL || node->runtime.simulation == NULL || !wires_join(world_wires(world), node))
        world_fail(world, "mesh_test_join",
                   "expected a node of this test with a name of its own and no capability yet");
    mesh_test_settle(); /* bring the links up before the node claims any shard */
    while (wires_has_predecessor(world_wires(world), node))
        mesh_test_advance(1);
}

/* Returns the simulated network. Aborts unless a and b are two different running members. */
static struct wires *api_test_wires_between(const char *function, const mesh_node *a, const mesh_node *b)
{
    struct world *world = world_here(function);
    struct wires *wires = world_wires(world);
    if (a == b || !wires_has(wires, a) || !wires_has(wires, b))
        world_fail(world, function, "expected two running nodes that have joined (mesh_test_join)");
    simulation_here()->has_faults = true;
    return wires;
}

void mesh_test_cut_one_way(mesh_node *from, mesh_node *to)
{
    wires_cut(api_test_wires_between("mesh_test_cut_one_way", from, to), from, to);
}

void mesh_test_cut(mesh_node *a, mesh_node *b)
{
    struct wires *wires = api_test_wires_between("mesh_test_cut", a, b);
    wires_cut(wires, a, b);
    wires_cut(wires, b, a);
}

void mesh_test_delay(mesh_node *from, mesh_node *to, uint32_t ms)
{
    wires_delay(api_test_wires_between("mesh_test_delay", from, to), from, to, (uint64_t)ms * 1000000);
}

void mesh_test_break(mesh_node *a, mesh_node *b)
{
    wires_break(api_test_wires_between("mesh_test_break", a, b), a, b);
}

void mesh_test_heal(void)
{
    wires_heal(world_wires(world_here("mesh_test_heal")));
}

void mesh_test_crash(mesh_node *node)
{
    struct world *world = world_here("mesh_test_crash");
    if (!world_crash(world, node))
        world_fail(world, "mesh_test_crash", "expected a running node of this test");
}

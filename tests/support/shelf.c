/* A durable module and a node with a fake store, for tests of tables. See shelf.h. */
#include "support/shelf.h"

#include "support/check.h"

#include "actor/state/stored/store_adapter.h"
#include "base/util/threads/simulation.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"

struct shelf shelf;
_Thread_local mesh_from shelf_from;

uint64_t shelf_message(shelf_fn fn)
{
    return (uintptr_t)fn;
}

static int shelf_on_message(mesh_process *self, void *state, mesh_term message)
{
    uintptr_t address;
    (void)state;
    if (mesh_match(message, "~u", &address) != MESH_OK)
        assert_int_equal(mesh_match(message, "{:reminder, _, _, _, ~u}", &address), MESH_OK);
    return ((shelf_fn)address)(self);
}

static int shelf_on_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    shelf_from = from;
    const int rc = shelf_on_message(self, state, message);
    return rc == MESH_OK ? mesh_replyf(from, ":ok") : rc;
}

static int shelf_init(mesh_process *self, void *state, mesh_term arg)
{
    (void)state, (void)arg;
    return shelf.on_init != NULL ? shelf.on_init(self) : MESH_OK;
}

static int shelf_restore(mesh_process *self, void *state, mesh_term saved)
{
    (void)state, (void)saved;
    return shelf.on_restore != NULL ? shelf.on_restore(self) : MESH_OK;
}

static int shelf_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    (void)state;
    const int rc = shelf.on_snapshot != NULL ? shelf.on_snapshot(self) : MESH_OK;
    return rc == MESH_OK ? mesh_build(out, ":shelf") : rc;
}

static void shelf_terminate(mesh_process *self, void *state, mesh_term reason)
{
    (void)state, (void)reason;
    shelf.terminated++;
    if (shelf.on_terminate != NULL)
        (void)shelf.on_terminate(self);
}

void shelf_start(bool shared, uint64_t max_table_cache, uint32_t workers)
{
    mesh_module module = {.size = sizeof module,
                          .name = "Shelf",
                          .init = shelf_init,
                          .restore = shelf_restore,
                          .snapshot = shelf_snapshot,
                          .terminate = shelf_terminate,
                          .handle_call = shelf_on_call,
                          .handle_cast = shelf_on_message,
                          .handle_info = shelf_on_message,
                          .post_attempts = 1,
                          .reminder_attempts = 1,
                          .durable = true};
    memset(&shelf, 0, sizeof shelf);
    logged_clear();
    fake_init(&shelf.fake);
    shelf.store = store_adapter_of(fake_open(&shelf.fake, shared));
    shelf.node = new_node((mesh_node_options){.store = &shelf.store,
                                              .log = logged_sink,
                                              .workers = workers,
                                              .no_spin = true,
                                              .max_table_cache = max_table_cache});
    assert_int_equal(mesh_register_module(shelf.node, &module), MESH_OK);
    module = (mesh_module){.size = sizeof module, .name = "Plain", .handle_call = shelf_on_call};
    assert_int_equal(mesh_register_module(shelf.node, &module), MESH_OK);
    serve_shards(shelf.node, "c", 4);
}

void shelf_stop(void)
{
    assert_int_equal(mesh_node_stop(shelf.node), MESH_OK);
    store_close(shelf.fake.front, 0);
    fake_fini(&shelf.fake);
}

mesh_request shelf_at(const char *id)
{
    return (mesh_request){.module = "Shelf", .capability = "c", .id = mesh_str(id), .timeout_ms = 60000};
}

int shelf_call(const char *id, shelf_fn fn)
{
    const mesh_request to = shelf_at(id);
    mesh_result result;
    const int rc = mesh_callf(shelf.node, &to, &result, "~u", shelf_message(fn));
    mesh_result_release(&result);
    return rc;
}

void shelf_cast(const char *id, shelf_fn fn)
{
    const mesh_request to = shelf_at(id);
    assert_int_equal(mesh_castf(shelf.node, &to, "~u", shelf_message(fn)), MESH_OK);
}

void shelf_passivate(void)
{
    assert_int_equal(mesh_passivate(shelf.node, "c", 0, NULL), MESH_OK);
}

mesh_stats shelf_stats(void)
{
    return stats_of(shelf.node);
}

void shelf_wait_ms(uint64_t ms)
{
    struct simulation *s = simulation_here();
    for (const uint64_t until_ns = s->now_ns + ms * 1000000; s->now_ns < until_ns;)
        s->turn(s, until_ns, true);
}

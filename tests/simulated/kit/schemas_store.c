/* Implements schemas_store.h. It is written in C, because the library's internal headers are not valid C++. */
#include "simulated/kit/schemas_store.h"

#include <mesh_test.h>

#include "actor/durable/schemas/schema_rows.h"
#include "actor/state/stored/store_adapter.h"
#include "base/term/local_buf.h"
#include "store/memory/memory.h"
#include "support/kit/fibers.h"
#include "support/limits.h"
#include "support/store/fake.h"

static struct connection {
    struct fake fake;
    mesh_store store;
} connections[8], *latest;

static void check_order(struct fake *fake, const struct store_save *save)
{
    const struct store_id of = schema_rows_id("Till");
    (void)fake;
    if (bytes_equal(save->of.module, of.id) && save->row_count > 0)
        assert_non_null(memory_find_process(connections->fake.memory, &of));
}

const mesh_store *lab_open_store(bool is_database)
{
    if (latest == NULL)
        fibers_model_threads();
    latest = latest != NULL ? latest + 1 : connections;
    fake_init(&latest->fake);
    latest->fake.at = latest != connections ? &connections->fake : NULL;
    latest->fake.is_database = is_database;
    latest->fake.on_save = check_order;
    latest->store = store_adapter_of(fake_open(&latest->fake, is_database));
    return &latest->store;
}

void lab_close_stores(void)
{
    for (struct connection *c = connections; c <= latest; c++)
        store_close(c->fake.front, 60000);
    for (struct connection *c = connections; c <= latest; c++)
        fake_fini(&c->fake);
    latest = NULL;
}

uint32_t *lab_failing_loads(void)
{
    return &latest->fake.load_fails;
}

uint32_t lab_count_loads(void)
{
    return latest->fake.loads;
}

void lab_fail_read(void)
{
    latest->fake.read_fails = 1;
}

uint32_t lab_count_commits(void)
{
    return latest->fake.commits;
}

uint32_t lab_count_records(void)
{
    struct schema_rows rows;
    mesh_test_settle();
    assert_int_equal(schema_rows_load(latest->fake.front, "Till", &rows), MESH_OK);
    uint32_t count = 0;
    for (uint32_t i = 0; i < rows.count; i++)
        count += rows.at[i].id.kind != SCHEMA_METHOD;
    schema_rows_fini(&rows);
    return count;
}

bool lab_has_state(const char *id)
{
    const struct store_id of = {mesh_str("shop"), mesh_str("Till"), mesh_str(id)};
    return memory_find_process(connections->fake.memory, &of) != NULL;
}

void lab_delay_commits(void)
{
    latest->fake.fail = 14;
}

void lab_accept_state(const mesh_module *module)
{
    const struct schema_id id = {.kind = SCHEMA_STATE, .name = mesh_str("")};
    LOCAL_BUF(schema);
    assert_int_equal(schema_of_module(module, &schema), MESH_OK);
    const mesh_term part = schema_find(mesh_buf_term(&schema), id.kind, id.name);
    assert_int_equal(schema_rows_accept(latest->fake.front, "Till", &id, part), MESH_OK);
}

void lab_retire_table(const char *name)
{
    const struct schema_id id = {.kind = SCHEMA_TABLE, .name = mesh_str(name)};
    assert_int_equal(schema_rows_accept(latest->fake.front, "Till", &id, (mesh_term){0}), MESH_OK);
    assert_int_equal(schema_rows_accept(latest->fake.front, "Till", &id, (mesh_term){0}), MESH_ENOROW);
}

void lab_damage_record(void)
{
    struct schema_rows rows;
    assert_int_equal(schema_rows_load(latest->fake.front, "Till", &rows), MESH_OK);
    const struct store_row row = {STORE_SCHEMA, {rows.at->name, sizeof rows.at->name}, {rows.at->part.data, 9}, 0};
    const struct store_save save = {.of = schema_rows_id("Till"),
                                    .expected = rows.version,
                                    .version.count = rows.version.count + 1,
                                    .rows = &row,
                                    .row_count = 1};
    assert_int_equal(store_adapter_commit(latest->fake.front, &save, true), MESH_OK);
    schema_rows_fini(&rows);
}

void lab_note_recovery(mesh_node *node)
{
    assert_true(times_reached(node, "schema_records") > 0);
    record_recovery("schema_records");
}

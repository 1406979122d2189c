/* Loads and saves of a module's records: see schema_rows.h. */
#include "actor/durable/schemas/schema_rows.h"

#include <stdlib.h>

#include "actor/durable/delivery/letter_rows.h"
#include "actor/state/stored/store_adapter.h"
#include "base/term/items.h"
#include "base/util/alloc.h"
#include "base/util/array.h"
#include "base/util/load.h"
#include "store/edit.h"
#include "store/engine.h"
#include "store/system_rows.h"

struct store_id schema_rows_id(const char *module)
{
    return (struct store_id){system_rows_id.capability, mesh_str("schemas"), mesh_str(module)};
}

static bool schema_rows_append(struct schema_rows *rows, mesh_term part)
{
    if (!schema_identify(part, &(struct schema_id){0}))
        return false;
    if (rows->count == rows->capacity)
        ARRAY_MUST_GROW(rows->at, rows->capacity, 4);
    struct schema_row *row = &rows->at[rows->count++];
    *row = (struct schema_row){.part = {.data = (uint8_t *)must_copy(part.data, part.len), .len = part.len}};
    store_le64(row->name, store_digest((mesh_bytes){part.data, part.len}));
    return schema_identify(row->part, &row->id);
}

/* A store_row_fn that adds a row of a module's reserved process to a struct schema_rows, if it is a record. */
static void schema_rows_add(void *context, const struct store_row *row)
{
    struct schema_rows *rows = context;
    if (row->part != STORE_SCHEMA)
        return;
    const bool is_intact = row->value.len <= SCHEMA_MAX_PART_BYTES && letter_is_term(row->value) &&
                           row->name.len == sizeof(uint64_t) && load_le64(row->name.data) == store_digest(row->value);
    rows->skipped += !is_intact || rows->count == SCHEMA_ROWS_MAX ||
                     !schema_rows_append(rows, (mesh_term){.data = row->value.data, .len = row->value.len});
}

int schema_rows_load(struct store *store, const char *module, struct schema_rows *rows)
{
    const struct store_id of = schema_rows_id(module);
    *rows = (struct schema_rows){0};
    return store_load(store, &of, &rows->version, schema_rows_add, rows);
}

void schema_rows_fini(struct schema_rows *rows)
{
    for (uint32_t i = 0; i < rows->count; i++)
        free((void *)rows->at[i].part.data);
    free(rows->at);
}

int schema_rows_list(const struct schema_rows *rows, mesh_buf *out)
{
    LOCAL_ITEMS(parts);
    for (uint32_t i = 0; i < rows->count; i++)
        ITEMS_ADD(&parts, "~t", rows->at[i].part);
    mesh_buf_clear(out);
    return items_finish(&parts, out);
}

static int schema_rows_enqueue(struct store *store, const struct store_save *save)
{
    struct awaited_save *copy = awaited_save_create(store, save);
    if (copy == NULL)
        return MESH_ENOMEM;
    awaited_save_submit(copy, false, NULL, NULL);
    (void)awaited_save_wait(copy, 0);
    return MESH_OK;
}

int schema_rows_save(struct store *store, const char *module, const struct schema_rows *rows, mesh_term parts,
                     enum schema_rows_wait wait, struct schema_rows *next)
{
    mesh_term part;
    struct store_row *changes = must_calloc(rows->count + items_of(parts).left + 1, sizeof *changes);
    *next = (struct schema_rows){.version = {rows->version.count + 1, store_unique_number()}, .skipped = rows->skipped};
    struct store_save save = {.of = schema_rows_id(module),
                              .expected = rows->version,
                              .version = next->version,
                              .group = store_new_group(store),
                              .rows = changes};
    for (uint32_t i = 0; i < rows->count; i++) {
        const struct schema_row *row = &rows->at[i];
        if (!row->is_obsolete)
            (void)schema_rows_append(next, row->part);
        else if (!schema_row_has(row, schema_find(parts, row->id.kind, row->id.name)))
            changes[save.row_count++] = (struct store_row){.part = STORE_SCHEMA, .name = {row->name, sizeof row->name}};
    }
    const uint32_t kept = next->count;
    for (struct item_cursor at = items_of(parts); items_next(&at, &part);)
        (void)schema_rows_append(next, part);
    for (uint32_t i = kept; i < next->count; i++) {
        const struct schema_row *row = &next->at[i];
        changes[save.row_count++] =
            (struct store_row){STORE_SCHEMA, {row->name, sizeof row->name}, {row->part.data, row->part.len}, 0};
    }
    const int rc = wait == SCHEMA_ROWS_NO_WAIT ? schema_rows_enqueue(store, &save)
                                               : store_adapter_commit(store, &save, wait == SCHEMA_ROWS_UNTIL_STALL);
    free(changes);
    return rc;
}

struct schema_acceptance {
    const char *module;
    const struct schema_id *id;
    mesh_term parts;
};

static int schema_rows_replace(void *context, const struct store_try *loaded)
{
    const struct schema_acceptance *a = context;
    struct schema_rows rows = {.version = loaded->save.expected}, next = {0};
    bool found = false;
    for (uint32_t i = 0; i < loaded->count; i++)
        schema_rows_add(&rows, &loaded->rows[i]);
    for (uint32_t i = 0; i < rows.count; i++)
        found |= rows.at[i].is_obsolete = schema_row_is_of(&rows.at[i], a->id);
    const int rc = found ? schema_rows_save(loaded->store, a->module, &rows, a->parts, SCHEMA_ROWS_UNTIL_STALL, &next)
                         : MESH_ENOROW;
    schema_rows_fini(&rows);
    schema_rows_fini(&next);
    return rc;
}

int schema_rows_accept(struct store *store, const char *module, const struct schema_id *id, mesh_term part)
{
    struct schema_id own;
    LOCAL_ITEMS(parts);
    if (schema_identify(part, &own) && !own.is_dropped)
        ITEMS_ADD(&parts, "~t", part);
    struct schema_acceptance a = {.module = module, .id = id};
    const struct store_edit_plan edit = {
        .of = schema_rows_id(module), .parts = 1U << STORE_SCHEMA, .change = schema_rows_replace, .context = &a};
    return items_list(&parts, &a.parts) == MESH_OK ? store_edit(store, &edit) : MESH_ENOMEM;
}

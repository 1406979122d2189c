/* Reads and writes the quarantine's rows in a store: see quarantine_rows.h. */
#include "node/storage/quarantine_rows.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include <mesh/pattern.h>

#include "actor/runtime/crash/quarantine.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/array.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/load.h"
#include "base/util/minmax.h"
#include "node/storage/quarantine_message.h"

#define QUARANTINE_ROWS_NAME "records"
#define QUARANTINE_UNCLEAN_NAME "unclean"
/* A record that was written this long ago has long expired, and the value is far from overflowing. */
#define QUARANTINE_ELAPSED_MAX_MS (UINT64_C(1) << 40)

enum { QUARANTINE_HOLDER_NAME_MAX = sizeof(uint64_t) + MESH_NAME_SIZE - 1 };

void quarantine_holders_add(struct quarantine_holders *list, uint64_t node, mesh_bytes capability, bool is_deleted)
{
    if (list->count == list->capacity)
        ARRAY_MUST_GROW(list->at, list->capacity, 4);
    struct quarantine_holder *holder = &list->at[list->count++];
    holder->node = node;
    holder->is_deleted = is_deleted;
    bytes_to_text(holder->capability, capability);
}

/* ---- Loading ---- */

static bool quarantine_rows_decode_list(mesh_term list, int64_t written_ms, int64_t now_ms,
                                        struct quarantine_rows *rows)
{
    struct item_cursor at = items_of(list);
    const uint32_t count = at.left;
    if (at.rc != MESH_OK || count > QUARANTINE_RECORDS_MAX)
        return false;
    bool valid = true;
    for (mesh_term term; items_next(&at, &term);) {
        struct quarantine_record record;
        if (quarantine_message_read_record(term, written_ms, &record) == MESH_OK)
            quarantine_table_merge(&rows->table, &record, now_ms);
        else
            valid = false;
    }
    rows->has_leftovers = rows->table.count < count;
    return valid && at.rc == MESH_OK;
}

void quarantine_rows_decode(mesh_bytes value, struct quarantine_time time, struct quarantine_rows *rows)
{
    const mesh_term term = {.data = value.data, .len = value.len};
    uint64_t wall_ms = 0;
    mesh_term list;
    bool valid = mesh_term_check(value.data, value.len, NULL, NULL) == MESH_OK &&
                 mesh_match(term, "{~u, ~t}", &wall_ms, &list) == MESH_OK;
    const uint64_t elapsed_ms = time.wall_ms > wall_ms ? min_u64(time.wall_ms - wall_ms, QUARANTINE_ELAPSED_MAX_MS) : 0;
    valid = valid && quarantine_rows_decode_list(list, time.now_ms - (int64_t)elapsed_ms, time.now_ms, rows);
    rows->is_postdated = wall_ms > time.wall_ms;
    rows->is_invalid = !valid;
    rows->has_leftovers = rows->has_leftovers || !valid;
}

static void quarantine_rows_decode_holder(mesh_bytes name, struct quarantine_holders *holders)
{
    uint64_t node;
    if (name.len <= sizeof node || name.len > QUARANTINE_HOLDER_NAME_MAX || holders->count == QUARANTINE_HOLDERS_MAX)
        return;
    node = load_be64(bytes_take(&name, sizeof node));
    quarantine_holders_add(holders, node, name, false);
}

static void quarantine_rows_on_row(void *context, const struct store_row *row)
{
    struct quarantine_rows *rows = context;
    if (row->part == STORE_QUARANTINE && bytes_equal_text(row->name, QUARANTINE_ROWS_NAME))
        quarantine_rows_decode(row->value, quarantine_now(), rows);
    else if (row->part == STORE_QUARANTINE && bytes_equal_text(row->name, QUARANTINE_UNCLEAN_NAME))
        rows->unclean_wall_ms = row->value.len == sizeof(uint64_t) ? load_be64(row->value.data) : 0;
    else if (row->part == STORE_HOLDER)
        quarantine_rows_decode_holder(row->name, &rows->holders);
}

int quarantine_rows_load(struct store *store, struct quarantine_rows *rows)
{
    *rows = (struct quarantine_rows){0};
    return system_rows_load(store, &rows->version, quarantine_rows_on_row, rows);
}

void quarantine_rows_read(const struct store_try *loaded, struct quarantine_rows *rows)
{
    *rows = (struct quarantine_rows){.version = loaded->save.expected};
    for (uint32_t i = 0; i < loaded->count; i++)
        quarantine_rows_on_row(rows, &loaded->rows[i]);
}

void quarantine_rows_fini(struct quarantine_rows *rows)
{
    quarantine_table_fini(&rows->table);
    free(rows->holders.at);
}

/* ---- Saving ---- */

static int quarantine_rows_encode(const struct quarantine_table *table, mesh_buf *out)
{
    const struct quarantine_time time = quarantine_now();
    LOCAL_ITEMS(records);
    for (uint32_t i = 0; i < table->count; i++)
        items_add_built(&records, quarantine_message_write_record(table->records[i], time.now_ms, &records.one));
    int rc = mesh_put_tuple(out, 2);
    rc = rc ? rc : mesh_put_uint(out, time.wall_ms);
    return rc ? rc : items_finish(&records, out);
}

static struct store_row quarantine_rows_of_holder(const struct quarantine_holder *holder,
                                                  uint8_t name[QUARANTINE_HOLDER_NAME_MAX])
{
    const uint64_t node = htobe64(holder->node);
    const uint8_t *end = bytes_put(bytes_put(name, &node, sizeof node), holder->capability, strlen(holder->capability));
    return (struct store_row){.part = STORE_HOLDER,
                              .name = {name, (size_t)(end - name)},
                              .value = holder->is_deleted ? (mesh_bytes){NULL, 0} : mesh_str("\1")};
}

int quarantine_rows_save(struct store *store, struct store_version expected, const struct quarantine_table *table,
                         uint64_t unclean_wall_ms, const struct quarantine_holders *changed, uint64_t until_ns)
{
    struct store_row *rows = must_calloc(changed->count + 2, sizeof *rows);
    uint8_t(*names)[QUARANTINE_HOLDER_NAME_MAX] = must_calloc(changed->count + 1, sizeof *names);
    const uint64_t unclean = htobe64(unclean_wall_ms);
    uint32_t count = 0;
    int rc = MESH_OK;
    LOCAL_BUF(value);
    for (; count < changed->count; count++)
        rows[count] = quarantine_rows_of_holder(&changed->at[count], names[count]);
    if (table != NULL) {
        rows[count] = (struct store_row){.part = STORE_QUARANTINE, .name = mesh_str(QUARANTINE_ROWS_NAME)};
        if (table->count > 0 && (rc = quarantine_rows_encode(table, &value)) == MESH_OK)
            rows[count].value = mesh_buf_bytes(&value);
        count++;
    }
    if (unclean_wall_ms != 0)
        rows[count++] = (struct store_row){
            .part = STORE_QUARANTINE, .name = mesh_str(QUARANTINE_UNCLEAN_NAME), .value = {&unclean, sizeof unclean}};
    if (rc == MESH_OK)
        rc = system_rows_save(store, expected, rows, count, until_ns);
    free(names);
    free(rows);
    return rc;
}

/* ---- Without a node ---- */

int quarantine_rows_list(struct store *store, mesh_quarantined_ids **ids)
{
    struct quarantine_rows rows;
    int rc = quarantine_rows_load(store, &rows);
    if (rc == MESH_OK)
        rc = quarantine_list_table(&rows.table, quarantine_now().now_ms, ids);
    quarantine_rows_fini(&rows);
    return rc;
}

static int quarantine_rows_try_to_lift(void *key, const struct store_try *loaded)
{
    struct quarantine_rows rows;
    struct quarantine_record lift;
    uint32_t lifted = 0;
    quarantine_rows_read(loaded, &rows);
    const struct quarantine_time time = quarantine_now();
    for (; quarantine_after_lift(&rows.table, key, time, &lift); lifted++)
        quarantine_table_merge(&rows.table, &lift, time.now_ms);
    const struct quarantine_holders none = {0};
    const int rc = lifted > 0
                       ? quarantine_rows_save(loaded->store, rows.version, &rows.table, 0, &none, loaded->until_ns)
                       : MESH_ENOPROCESS;
    quarantine_rows_fini(&rows);
    return rc;
}

int quarantine_rows_lift(struct store *store, const struct quarantine_key *key, uint32_t timeout_ms)
{
    return system_rows_edit(store, quarantine_rows_try_to_lift, (void *)key, clock_now_ns() + timeout_ms * NS_PER_MS);
}

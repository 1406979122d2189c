/* Fuzz target for quarantine records, as a peer's message and as the stored row. An accepted record must round-trip,
 * and be safe to merge, to list, and to follow with a signal and a lift. */
#include "fuzz/fuzz.h"

#include <stdlib.h>

#include "actor/runtime/crash/quarantine.h"
#include "base/util/bytes.h"
#include "node/storage/quarantine_message.h"
#include "node/storage/quarantine_rows.h"

static const struct quarantine_time now = {.now_ms = 1000, .wall_ms = UINT64_C(1800000000000)};

static void must(bool ok)
{
    if (!ok)
        abort();
}

static void must_round_trip(const struct quarantine_record *r)
{
    struct quarantine_record again;
    mesh_buf out;
    mesh_buf_init(&out);
    must(quarantine_message_write(r, now.now_ms, &out) == MESH_OK);
    must(quarantine_message_read(mesh_buf_bytes(&out), now.now_ms, &again) == MESH_OK);
    must(bytes_equal(r->key.capability, again.key.capability) && bytes_equal(r->key.module, again.key.module) &&
         bytes_equal(r->key.id, again.key.id) && r->key.build == again.key.build);
    must(r->era == again.era && r->since_ms == again.since_ms && r->length_ms == again.length_ms &&
         r->signals == again.signals && strcmp(r->signal, again.signal) == 0);
    must(r->blame_count == again.blame_count &&
         memcmp(r->blames, again.blames, r->blame_count * sizeof *r->blames) == 0);
    mesh_buf_fini(&out);
}

/* Any record that a node derives from this one must be acceptable to its peers. */
static void must_be_usable(const struct quarantine_record *r)
{
    struct quarantine_table table = {0};
    struct quarantine_record lift;
    mesh_quarantined_ids *ids;
    must_round_trip(r);
    quarantine_table_merge(&table, r, now.now_ms);
    must(quarantine_table_merge(&table, r, now.now_ms) == QUARANTINE_UNCHANGED);
    const struct quarantine_record next = quarantine_after_signal(&table, &r->key, "SIGILL", 1, 30000, now);
    must_round_trip(&next);
    quarantine_table_merge(&table, &next, now.now_ms);
    must(quarantine_list_table(&table, now.now_ms, &ids) == MESH_OK && ids->count == 1);
    free(ids);
    if (quarantine_after_lift(&table, &r->key, now, &lift)) {
        must_round_trip(&lift);
        must(quarantine_table_merge(&table, &lift, now.now_ms) == QUARANTINE_LIFTED);
    }
    quarantine_table_fini(&table);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct quarantine_record record;
    struct quarantine_rows rows = {0};
    if (quarantine_message_read((mesh_bytes){data, size}, now.now_ms, &record) == MESH_OK)
        must_be_usable(&record);
    quarantine_rows_decode((mesh_bytes){data, size}, now, &rows);
    for (uint32_t i = 0; i < rows.table.count; i++)
        must_be_usable(rows.table.records[i]);
    quarantine_rows_fini(&rows);
    return 0;
}

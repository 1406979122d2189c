/* Fuzz target for commit records in a store's journal. A record that record_check accepts must parse and round-trip. */
#include "fuzz.h"

#include <stdlib.h>

#include "base/siphash.h"
#include "store/recent.h"
#include "store/record.h"

static void must(bool ok)
{
    if (!ok)
        abort();
}

static bool same(mesh_bytes a, mesh_bytes b)
{
    return a.len == b.len && (a.data == NULL) == (b.data == NULL) && (a.len == 0 || memcmp(a.data, b.data, a.len) == 0);
}

/* Writes a save with its rows, and reads it back. */
static void write_again(const struct record_save *save, uint16_t shard, const struct store_row *rows)
{
    const struct store_save given = {
        .of = save->of, .version = save->version, .shard = shard, .rows = rows, .row_count = (uint32_t)save->row_count};
    const size_t len = RECORD_HEAD_BYTES + record_size(&given);
    uint8_t *commit = malloc(len);
    must(record_write(commit + RECORD_HEAD_BYTES, &given) == commit + len);
    record_seal(commit, len, 7);
    const mesh_bytes written = {commit, len};
    must(record_verify_checksum(written, 7) && !record_verify_checksum(written, 8) && record_check(written));
    struct record_reader reader = record_begin(written);
    struct record_save again;
    must(record_next(&reader, &again) && again.row_count == save->row_count);
    must(store_version_same(again.version, save->version) && same(again.of.id, save->of.id));
    for (uint64_t i = 0; i < again.row_count; i++) {
        const struct store_row row = record_next_row(&reader);
        must(row.due_ms == rows[i].due_ms && (row.due_ms == 0 || reader.shard == shard));
        must(row.part == rows[i].part && same(row.name, rows[i].name) && same(row.value, rows[i].value));
    }
    must(!record_next(&reader, &again) && !reader.bad);
    free(commit);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const mesh_bytes commit = {data, size};
    if (!record_check(commit))
        return 0;
    struct record_reader reader = record_begin(commit);
    struct record_save save;
    while (record_next(&reader, &save)) {
        struct store_row *rows = calloc(save.row_count + 1, sizeof *rows); /* each takes three bytes at least */
        for (uint64_t i = 0; i < save.row_count; i++)
            rows[i] = record_next_row(&reader);
        write_again(&save, reader.shard, rows);
        free(rows);
    }
    struct recent *recent = recent_create((struct siphash_key){1, 2});
    uint8_t *own = malloc(size + 1);
    memcpy(own, data, size);
    recent_add(recent, own, size, 1, NULL);
    free(recent_sort(recent));
    recent_free(recent);
    return 0;
}

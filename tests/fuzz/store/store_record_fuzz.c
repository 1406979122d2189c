/* Fuzz target for commit records in a store's journal. A record that record_check accepts must parse and round-trip. */
#include "fuzz/fuzz.h"

#include <stdlib.h>

#include "base/util/bytes.h"
#include "base/util/siphash.h"
#include "store/engine.h"
#include "store/file/record.h"
#include "store/file/unmerged_tables.h"
#include "store/tag_key.h"

static void must(bool ok)
{
    if (!ok)
        abort();
}

static bool same(mesh_bytes a, mesh_bytes b)
{
    return a.len == b.len && (a.data == NULL) == (b.data == NULL) &&
           (a.data == NULL || memcmp(a.data, b.data, a.len) == 0);
}

/* Writes a save with its rows, and reads it back. */
static void write_again(const struct record_save *save, uint16_t shard, const struct store_row *rows)
{
    const struct store_save given = {.of = save->of,
                                     .version = save->version,
                                     .generation = save->generation,
                                     .shard = shard,
                                     .rows = rows,
                                     .row_count = (uint32_t)save->row_count};
    const size_t len = RECORD_HEAD_BYTES + record_size(&given);
    uint8_t *commit = malloc(len);
    must(record_write(commit + RECORD_HEAD_BYTES, &given) == commit + len);
    record_seal(commit, len, 7);
    const mesh_bytes written = {commit, len};
    must(record_verify_checksum(written, 7) && !record_verify_checksum(written, 8) && record_check(written));
    struct record_reader reader = record_begin(written);
    struct record_save again;
    must(record_next(&reader, &again) && again.row_count == save->row_count && again.generation == save->generation);
    must(store_version_same(again.version, save->version) && same(again.of.id, save->of.id));
    for (uint64_t i = 0; i < again.row_count; i++) {
        const struct store_row row = record_next_row(&reader);
        must(store_unpark(&row).due_ms == store_unpark(&rows[i]).due_ms && (row.due_ms == 0 || reader.shard == shard));
        must(row.part == rows[i].part && same(row.name, rows[i].name) && same(row.value, rows[i].value));
    }
    must(!record_next(&reader, &again) && !reader.bad);
    free(commit);
}

/* The changes of a process's tables never overlap, and each stays within its table. */
static void check_rows(struct unmerged_node *root)
{
    uint8_t end[UNMERGED_NAME_MAX];
    for (const struct unmerged_node *n = unmerged_tree_first(root), *next; n != NULL; n = next) {
        const mesh_bytes table = store_table_of(n->name);
        next = unmerged_tree_after(root, n);
        must(table.len > 0 && (next == NULL || unmerged_is_ahead(unmerged_node_end(n, false), next->name, false)));
        must(!n->is_range || (bytes_compare(n->name, n->value) < 0 &&
                              bytes_compare(n->value, unmerged_name_of(end, table, (mesh_bytes){NULL, 0})) <= 0));
    }
}

/* The index has exactly the tags that are set, and their keys decode. */
static void check_tables(const struct unmerged *r)
{
    uint8_t bytes[TAG_KEY_MAX], value[STORE_TABLE_KEY_MAX];
    struct store_tagged found;
    size_t count = 0;
    for (const struct unmerged_process *p = r->lists.processes; p != NULL; p = p->older) {
        struct unmerged_node *tags = p->tables != NULL ? p->tables->tags.root : NULL;
        check_rows(p->tables != NULL ? p->tables->rows.root : NULL);
        for (const struct unmerged_node *n = unmerged_tree_first(tags); n != NULL; n = unmerged_tree_after(tags, n)) {
            if (n->value.data == NULL)
                continue;
            const mesh_bytes key = tag_key_write(bytes, &p->of, n->name, n->value);
            must(unmerged_tree_find(r->tagged.root, key) != NULL && tag_key_read(key, value, &found));
            must(bytes_equal(found.value, n->value) && bytes_equal(found.id, p->of.id));
            count++;
        }
    }
    for (const struct unmerged_node *n = unmerged_tree_first(r->tagged.root); n != NULL;
         n = unmerged_tree_after(r->tagged.root, n))
        count--;
    must(count == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const mesh_bytes commit = {data, size};
    tag_key_read(commit, (uint8_t[STORE_TABLE_KEY_MAX]){0}, &(struct store_tagged){0});
    if (!record_check(commit))
        return 0;
    struct record_reader reader = record_begin(commit);
    struct record_save save;
    while (record_next(&reader, &save)) {
        /* The count is bounded by the input, since each row takes at least three bytes. */
        struct store_row *rows = calloc(save.row_count + 1, sizeof *rows);
        for (uint64_t i = 0; i < save.row_count; i++)
            rows[i] = record_next_row(&reader);
        write_again(&save, reader.shard, rows);
        free(rows);
    }
    struct unmerged *recent = unmerged_create((struct siphash_key){1, 2});
    uint8_t *own = malloc(size + 1);
    memcpy(own, data, size);
    unmerged_add(recent, own, size, 1, NULL);
    check_tables(recent);
    free(unmerged_sort(recent));
    unmerged_free(recent);
    return 0;
}

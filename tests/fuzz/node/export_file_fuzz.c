/* Fuzz target for the decoders of `mesh import`: lines to records, and records to rows. They must return an error
 * message, or a row that an export and a further import reproduce byte for byte. A table row or a tag
 * must also be one that the stores accept. */
#include <stdlib.h>

#include <mesh/table.h>

#include "base/json/convert.h"
#include "base/util/bytes.h"
#include "base/util/utf8.h"
#include "cli/client/export_file.h"
#include "fuzz/fuzz.h"
#include "node/dump/records.h"
#include "store/tables.h"

static void check_tables(const struct store_row *row)
{
    const bool is_row = row->part == STORE_TABLE_ROW;
    if (row->part == STORE_TABLE_RANGE)
        abort();
    if (!is_row && row->part != STORE_TAG)
        return;
    const size_t name_len = strnlen(row->name.data, row->name.len);
    if (name_len == 0 || name_len > STORE_TABLE_NAME_MAX || is_row != (name_len < row->name.len) ||
        !utf8_count(row->name.data, name_len, &(size_t){0}) || row->due_ms != 0 || row->value.data == NULL ||
        (is_row ? row->name.len - name_len - 1 : row->value.len) > STORE_TABLE_KEY_MAX)
        abort();
    if (is_row && (row->value.len > MESH_TABLE_VALUE_MAX ||
                   mesh_term_check(row->value.data, row->value.len, NULL, NULL) != MESH_OK))
        abort();
}

static void check_round_trip(const struct records_row *row)
{
    struct records_space space;
    struct records_row again;
    mesh_reason why;
    mesh_buf record, json;
    check_tables(&row->row);
    records_space_init(&space);
    mesh_buf_init(&record);
    mesh_buf_init(&json);
    if (records_encode(row, &space, &record) != MESH_OK ||
        convert_write_exact(mesh_buf_term(&record), &json) != MESH_OK ||
        convert_read_exact(mesh_buf_bytes(&json), &record, &why) != MESH_OK ||
        records_decode(mesh_buf_term(&record), &space, &again, &why) != MESH_OK)
        abort();
    if (!bytes_equal(again.of.id, row->of.id) || again.version != row->version || again.row.part != row->row.part ||
        !bytes_equal(again.row.name, row->row.name) || !bytes_equal(again.row.value, row->row.value) ||
        again.row.due_ms != row->row.due_ms)
        abort();
    mesh_buf_fini(&json);
    mesh_buf_fini(&record);
    records_space_fini(&space);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    FILE *from = size > 0 ? fmemopen((void *)(uintptr_t)data, size, "r") : NULL;
    struct export_reader reader;
    struct records_space space;
    mesh_term record;
    uint64_t line;
    int rc;
    if (from == NULL)
        return 0;
    export_reader_init(&reader, from, size % 8 != 0);
    records_space_init(&space);
    while ((rc = export_reader_next(&reader, &record, &line)) == MESH_OK && record.len > 0) {
        struct records_row row;
        mesh_reason why;
        if (records_decode(record, &space, &row, &why) == MESH_OK)
            check_round_trip(&row);
        else if (why.text[0] == '\0')
            abort();
    }
    if (rc != MESH_OK && reader.why.text[0] == '\0')
        abort();
    records_space_fini(&space);
    export_reader_fini(&reader);
    fclose(from);
    return 0;
}

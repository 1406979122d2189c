/* Describes the stored rows of a process: see matrix.h. Names and values that contain times or random numbers are only
 * compared, and never printed. */
#include "simulated/kit/matrix/matrix.h"

#include "base/term/local_buf.h"
#include "store/memory/memory.h"
#include "support/check.h"

static struct store_id stored_id(const char *module, const char *id)
{
    return (struct store_id){mesh_str(module), mesh_str(module), mesh_str(id)};
}

static uint64_t stored_hash(uint64_t hash, mesh_bytes bytes)
{
    for (size_t i = 0; i < bytes.len; i++)
        hash = hash * 1000003 + ((const uint8_t *)bytes.data)[i];
    return hash;
}

static void stored_add_row(struct stored *stored, const struct store_row *row)
{
    static const struct {
        const char *label;
        bool shows_name;
    } parts[STORE_PART_MAX] = {[STORE_POST] = {"post", false},         [STORE_MARK] = {"mark", false},
                               [STORE_REMINDER] = {"reminder:", true}, [STORE_KEY] = {"key", false},
                               [STORE_ATTEMPT] = {"attempt", false},   [STORE_DEAD_LETTER] = {"dead_letter", false},
                               [STORE_AWAKE] = {"awake", false},       [STORE_TABLE_ROW] = {"row:", true},
                               [STORE_TAG] = {"tag:", true},           [STORE_FETCH] = {"fetch:", true}};
    assert_non_null(parts[row->part].label);
    assert_true(stored->row_count < STORED_ROWS_MAX);
    struct stored_row *to = &stored->rows[stored->row_count++];
    /* A NUL follows the name of a table, and begins the name of the anchor. */
    const char *name = row->name.data, *nul = memchr(name, 0, row->name.len);
    const size_t skipped = nul != NULL ? (size_t)(nul + 1 - name) : 0;
    snprintf(to->label, sizeof to->label, "%s%.*s",
             row->part == STORE_REMINDER && nul != NULL ? "" : parts[row->part].label,
             parts[row->part].shows_name ? (int)(row->name.len - skipped) : 0, name + skipped);
    to->name_hash = stored_hash(row->part, row->name);
    to->value_hash = stored_hash(row->due_ms, row->value);
}

static void stored_add_rows(struct stored *stored, const struct tree *rows)
{
    for (const struct tree_node *node = tree_first(rows); node != NULL; node = tree_next(node)) {
        const struct store_row *row = &memory_row_at(node)->row;
        const mesh_term value = {row->value.data, row->value.len, NULL};
        if (!store_is_state(row))
            stored_add_row(stored, row);
        else if (mesh_match(value, "~i", &stored->count) != MESH_OK)
            assert_int_equal(mesh_match(value, "{~i, _}", &stored->count), MESH_OK);
    }
}

void stored_read(const char *module, const char *id, struct stored *stored)
{
    const struct store_id of = stored_id(module, id);
    const struct memory_process *process = memory_find_process(scripted.fake.memory, &of);
    stored->count = -1;
    stored->row_count = 0;
    if (process == NULL)
        return;
    stored_add_rows(stored, &process->rows);
    for (const struct tree_node *node = tree_first(&process->tables); node != NULL; node = tree_next(node))
        stored_add_rows(stored, &memory_table_at(node)->rows);
    stored_add_rows(stored, &process->tags);
}

static const struct stored_row *stored_find(const struct stored *stored, const struct stored_row *like)
{
    for (size_t i = 0; i < stored->row_count; i++)
        if (stored->rows[i].name_hash == like->name_hash)
            return &stored->rows[i];
    return NULL;
}

void stored_describe_changes(const char *module, const char *id, const struct stored *before, char field[FIELD_SIZE])
{
    struct stored now;
    stored_read(module, id, &now);
    if (now.count != before->count && now.count < 0)
        field_add(field, "-state");
    else if (now.count != before->count)
        field_add(field, "%lld", (long long)now.count);
    for (size_t i = 0; i < now.row_count; i++) {
        const struct stored_row *old = stored_find(before, &now.rows[i]);
        if (old == NULL || old->value_hash != now.rows[i].value_hash)
            field_add(field, "%c%s", old == NULL ? '+' : '~', now.rows[i].label);
    }
    for (size_t i = 0; i < before->row_count; i++)
        if (stored_find(&now, &before->rows[i]) == NULL)
            field_add(field, "-%s", before->rows[i].label);
}

void stored_overwrite(const char *module, const char *id, int64_t count)
{
    const struct store_id of = stored_id(module, id);
    struct store_version version;
    LOCAL_BUF(state);
    assert_int_equal(mesh_build(&state, "~i", count), MESH_OK);
    (void)fake_state(&scripted.fake, &of, &version);
    fake_write(&scripted.fake, &of, (struct store_version){version.count + 1, 1}, mesh_buf_bytes(&state));
}

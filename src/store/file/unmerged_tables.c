/* Applies saves to the unmerged tables and tags (see unmerged_tables.h). */
#include "store/file/unmerged_tables.h"

#include <assert.h>

#include "base/util/bytes.h"
#include "base/util/load.h"
#include "store/tag_key.h"

mesh_bytes unmerged_key_of(mesh_bytes name, mesh_bytes table)
{
    const uint8_t *separator = (const uint8_t *)name.data + table.len;
    return *separator == 0 ? (mesh_bytes){separator + 1, name.len - table.len - 1} : (mesh_bytes){NULL, 0};
}

mesh_bytes unmerged_name_of(uint8_t to[UNMERGED_NAME_MAX], mesh_bytes table, mesh_bytes key)
{
    assert(table.len + 1 + key.len <= UNMERGED_NAME_MAX);
    uint8_t *separator = bytes_put(to, table.data, table.len);
    *separator = key.data == NULL;
    return (mesh_bytes){to, (size_t)(bytes_put(separator + 1, key.data, key.data != NULL ? key.len : 0) - to)};
}

static bool unmerged_is_row_name(mesh_bytes name, size_t key_max)
{
    const mesh_bytes table = store_table_of(name);
    return table.len > 0 && table.len <= STORE_TABLE_NAME_MAX && name.len - table.len - 1 <= key_max;
}

/* Whether a range is within one table, and not empty. */
static bool unmerged_is_range(mesh_bytes from, mesh_bytes to)
{
    if (!unmerged_is_row_name(from, STORE_TABLE_KEY_MAX + 1) || bytes_compare(from, to) >= 0)
        return false;
    uint8_t end[UNMERGED_NAME_MAX];
    const mesh_bytes table = store_table_of(from);
    return bytes_compare(to, unmerged_name_of(end, table, (mesh_bytes){NULL, 0})) <= 0 &&
           to.len - table.len - 1 <= STORE_TABLE_KEY_MAX + 1;
}

/* Keeps r->tagged in step with the tags of the process. */
static void unmerged_put_tag(struct unmerged *r, const struct unmerged_process *p, mesh_bytes name, mesh_bytes value)
{
    uint8_t bytes[TAG_KEY_MAX];
    struct unmerged_tables *t = p->tables;
    const struct unmerged_node *old = unmerged_tree_find(t->tags.root, name);
    if (old != NULL && (old->value.data == NULL) == (value.data == NULL) &&
        (value.data == NULL || bytes_equal(old->value, value)))
        return;
    if (old != NULL && old->value.data != NULL)
        unmerged_tree_remove(r, &r->tagged, tag_key_write(bytes, &p->of, name, old->value));
    struct unmerged_node *tag = unmerged_tree_put(r, &t->tags, name, value);
    if (tag->since == 0)
        tag->since = r->last;
    if (value.data == NULL)
        return;
    const mesh_bytes key = tag_key_write(bytes, &p->of, name, value);
    uint8_t *own = unmerged_alloc(r, STORE_GENERATION_BYTES + key.len), *rest = own + STORE_GENERATION_BYTES;
    store_le64(own, t->generation);
    unmerged_tree_put(r, &r->tagged, bytes_pack(&rest, key), (mesh_bytes){own, STORE_GENERATION_BYTES});
}

bool unmerged_supersedes_tag(const struct unmerged *r, uint64_t last, const struct store_id *of, mesh_bytes tag,
                             uint64_t generation)
{
    const struct unmerged_process *p = unmerged_find(r, of);
    const struct unmerged_tables *t = p != NULL ? p->tables : NULL;
    if (t == NULL || t->since > last)
        return false;
    const struct unmerged_node *newer = unmerged_tree_find(t->tags.root, tag);
    return t->first_generation != generation || (t->reset_since != 0 && t->reset_since <= last) ||
           (newer != NULL && newer->since <= last);
}

void unmerged_set_generation(struct unmerged *r, struct unmerged_process *p, uint64_t generation)
{
    if (p->tables == NULL) {
        p->tables = unmerged_alloc(r, sizeof *p->tables);
        *p->tables =
            (struct unmerged_tables){.generation = generation, .first_generation = generation, .since = r->last};
    }
    struct unmerged_tables *t = p->tables;
    if (generation == t->generation && generation != 0)
        return;
    for (const struct unmerged_node *tag = unmerged_tree_first(t->tags.root); tag != NULL;
         tag = unmerged_tree_after(t->tags.root, tag))
        unmerged_put_tag(r, p, tag->name, (mesh_bytes){NULL, 0});
    t->rows.root = NULL;
    t->generation = generation;
    if (t->reset_since == 0)
        t->reset_since = r->last;
}

void unmerged_delete_ranges(struct unmerged *r, struct unmerged_process *p, struct record_reader rows, uint64_t count)
{
    for (uint64_t i = 0; i < count; i++) {
        const struct store_row row = record_next_row(&rows);
        if (row.part == STORE_TABLE_RANGE && unmerged_is_range(row.name, row.value))
            unmerged_tree_delete_range(r, &p->tables->rows, row.name, row.value);
    }
}

void unmerged_put_table_row(struct unmerged *r, struct unmerged_process *p, const struct store_row *row)
{
    if (row->part == STORE_TABLE_ROW && unmerged_is_row_name(row->name, STORE_TABLE_KEY_MAX))
        unmerged_tree_put(r, &p->tables->rows, row->name, row->value);
    else if (row->part == STORE_TAG && tag_key_fits(p->of.id, row->value))
        unmerged_put_tag(r, p, row->name, row->value);
}

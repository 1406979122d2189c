/* Merges generations, tables and tags into the file store's database, and sweeps its holes (see states_tables.h). */
#include "store/states_tables.h"

#include "base/bytes.h"
#include "base/load.h"
#include "store/recent_tables.h"
#include "store/sqlite.h"
#include "store/tag_key.h"

enum { STATES_SWEEP_BYTES = 4 << 20 };

uint64_t states_sweep_bytes = STATES_SWEEP_BYTES;

/* ---- Rows that hold a number ---- */

uint64_t states_number_in(struct query *q, const struct store_row *row)
{
    if (row->value.len == sizeof(uint64_t) && row->name.len <= STORE_TABLE_NAME_MAX)
        return load_le64(row->value.data);
    query_report_damage(q);
    return 0;
}

static uint64_t states_find_number(struct query *q, const struct store_id *of, uint8_t part, mesh_bytes name)
{
    struct store_row row = {.part = part, .name = name};
    return states_find_row(q, of, &row, NULL) ? states_number_in(q, &row) : 0;
}

uint64_t states_find_generation(struct query *q, const struct store_id *of)
{
    return states_find_number(q, of, STATES_GENERATION, mesh_str(""));
}

uint64_t states_find_table(struct query *q, const struct store_id *of, mesh_bytes name)
{
    return states_find_number(q, of, STATES_TABLE, name);
}

void states_put_number(struct states *s, const struct store_id *of, uint8_t part, mesh_bytes name, uint64_t number)
{
    uint8_t value[sizeof number];
    store_le64(value, number);
    states_put_row(s, of, (struct store_version){0, 0}, &(struct store_row){part, name, {value, sizeof value}, 0}, 0);
}

/* ---- Tags ---- */

/* Returns no bytes, and fails the transaction, for a tag that no save can have made. */
static mesh_bytes states_key_of_tag(struct states *s, uint8_t to[TAG_KEY_MAX], const struct store_id *of,
                                    const struct store_row *tag)
{
    if (tag_key_fits(of->id, tag->value))
        return tag_key_write(to, of, tag->name, tag->value);
    query_report_damage(&s->query);
    return (mesh_bytes){NULL, 0};
}

void states_index_tag(struct states *s, const struct store_id *of, const struct store_row *tag, uint64_t generation)
{
    uint8_t key[TAG_KEY_MAX], value[STORE_GENERATION_BYTES];
    store_le64(value, generation);
    items_put_row(s, ITEMS_TAGGED, states_key_of_tag(s, key, of, tag), (mesh_bytes){value, sizeof value});
}

static void states_unindex_tag(struct states *s, const struct store_id *of, const struct store_row *tag)
{
    uint8_t key[TAG_KEY_MAX];
    items_drop_row(s, ITEMS_TAGGED, states_key_of_tag(s, key, of, tag));
}

static void states_merge_tag(struct states *s, const struct recent_process *p, const struct recent_node *change)
{
    const struct store_row tag = {STATES_TAG, change->name, change->value, 0};
    struct store_row old = {.part = STATES_TAG, .name = change->name};
    const bool existed = states_find_row(&s->query, &p->of, &old, NULL);
    if (existed && tag.value.data != NULL && bytes_equal(old.value, tag.value))
        return;
    if (existed)
        states_unindex_tag(s, &p->of, &old);
    if (tag.value.data != NULL) {
        states_put_row(s, &p->of, (struct store_version){0, 0}, &tag, 0);
        states_index_tag(s, &p->of, &tag, p->tables->generation);
    } else if (existed) {
        states_drop_row(s, &p->of, STATES_TAG, tag.name);
    }
}

/* ---- Tables ---- */

/* Removes a table from its process. Its remaining rows must be in a hole. */
static void states_remove_table(struct states *s, const struct store_id *of, mesh_bytes name, uint64_t number)
{
    states_drop_row(s, of, STATES_TABLE, name);
    query_first(&s->query, "DELETE FROM tables WHERE number=?1", QUERY_WITH(query_number(number)));
}

static void states_drop_table(struct states *s, const struct store_id *of, mesh_bytes name, uint64_t number)
{
    items_drop_range(s, number, ITEMS_ALL);
    states_remove_table(s, of, name, number);
}

/* Returns the number of a new table, whose record states_count_rows completes. */
static uint64_t states_create_table(struct states *s, const struct recent_process *p, mesh_bytes name)
{
    const uint64_t number = 1 + query_integer(&s->query, "SELECT seq FROM sqlite_sequence", NULL, 0);
    items_put_table(s, &(struct items_table){number, p->of, name, p->tables->generation, 0});
    states_put_number(s, &p->of, STATES_TABLE, name, number);
    return number;
}

/* Adds to the count of a table, if it still exists, and removes it if it is empty. */
static void states_count_rows(struct states *s, uint64_t number, uint64_t added, uint64_t deleted)
{
    struct items_table table;
    if (added + deleted == 0 || !items_find_table(&s->query, number, &table))
        return;
    table.count += added - deleted;
    if (table.count == 0)
        states_remove_table(s, &table.of, table.name, number);
    else if (added != deleted)
        items_put_table(s, &table);
}

/* The merge of one table. */
struct states_table_merge {
    const struct recent_process *process;
    mesh_bytes name;
    uint64_t number; /* 0 while it does not exist */
    uint64_t added, deleted;
    bool has_holes; /* from earlier merges; those of this one cover none of its puts */
};

static void states_merge_change(struct states *s, struct states_table_merge *m, const struct recent_node *change)
{
    const mesh_bytes key = recent_key_of(change->name, m->name);
    if (!change->is_range && change->value.data != NULL) {
        if (m->number == 0)
            m->number = states_create_table(s, m->process, m->name);
        if (m->has_holes)
            items_uncover(s, m->number, key);
        m->added += !items_put_row(s, m->number, key, change->value);
    } else if (m->number != 0 && !change->is_range) {
        m->deleted += items_drop_row(s, m->number, key);
    } else if (m->number != 0) {
        const struct store_key_range keys = {key, recent_key_of(change->value, m->name)};
        if (keys.from.len == 0 && keys.to.data == NULL)
            states_drop_table(s, &m->process->of, m->name, m->number);
        else
            m->deleted += items_drop_range(s, m->number, keys);
    }
}

/* Merges the changes of one table, from its first one on. Returns the first change of the next table. */
static const struct recent_node *states_merge_table(struct states *s, const struct recent_process *p,
                                                    const struct recent_node *change)
{
    struct states_table_merge m = {.process = p, .name = recent_table_of(change->name)};
    m.number = states_find_table(&s->query, &p->of, m.name);
    m.has_holes = m.number != 0 && s->has_holes && items_has_holes(&s->query, m.number);
    for (; change != NULL && bytes_equal(recent_table_of(change->name), m.name);
         change = recent_tree_after(p->tables->rows.root, change))
        states_merge_change(s, &m, change);
    states_count_rows(s, m.number, m.added, m.deleted);
    return change;
}

/* ---- Generations ---- */

void states_end_generation(struct states *s, const struct recent_process *p)
{
    struct query *q = &s->query;
    const uint64_t stored = states_find_generation(q, &p->of);
    if (stored == 0 || (stored == p->tables->generation && p->tables->reset_since == 0))
        return;
    for (struct store_row row = {.part = STATES_TABLE}; states_first_of_part(q, &p->of, &row) != NULL;
         row = (struct store_row){.part = STATES_TABLE})
        states_drop_table(s, &p->of, row.name, states_number_in(q, &row));
    for (struct store_row row = {.part = STATES_TAG}; states_first_of_part(q, &p->of, &row) != NULL;
         row = (struct store_row){.part = STATES_TAG}) {
        states_unindex_tag(s, &p->of, &row);
        states_drop_row(s, &p->of, STATES_TAG, row.name);
    }
    states_drop_row(s, &p->of, STATES_GENERATION, mesh_str(""));
}

void states_merge_tables(struct states *s, const struct recent_process *p)
{
    const struct recent_tables *t = p->tables;
    if (t->generation == 0)
        return;
    if (states_find_generation(&s->query, &p->of) == 0)
        states_put_number(s, &p->of, STATES_GENERATION, mesh_str(""), t->generation);
    for (const struct recent_node *change = recent_tree_first(t->rows.root); change != NULL;)
        change = states_merge_table(s, p, change);
    for (const struct recent_node *tag = recent_tree_first(t->tags.root); tag != NULL;
         tag = recent_tree_after(t->tags.root, tag))
        states_merge_tag(s, p, tag);
}

/* ---- Sweeps ---- */

int states_sweep(struct states *s, uint64_t budget, mesh_reason *why)
{
    s->budget = budget;
    states_begin(s);
    for (uint64_t number, deleted; s->budget > 0 && items_sweep(s, &number, &deleted);)
        states_count_rows(s, number, 0, deleted);
    return states_commit(s, s->merged, why);
}

int states_sweep_all(struct states *s, mesh_reason *why)
{
    int error = MESH_OK;
    while (s->has_holes && error == MESH_OK)
        error = states_sweep(s, STATES_SWEEP_BYTES, why);
    return error;
}

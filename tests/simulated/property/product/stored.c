/* Reads the engine that the nodes share: see stored.h. */
#include "simulated/property/product/stored.h"

#include "actor/durable/delivery/fetch_record.h"
#include "actor/durable/delivery/letter_rows.h"
#include "actor/durable/rows.h"
#include "base/util/bytes.h"
#include "simulated/property/product/nodes.h"
#include "store/memory/memory.h"

static const struct memory_process absent;

static const struct memory_process *record_of(int process)
{
    const mesh_request to = request_to(process);
    const struct store_id id = {mesh_str(to.capability), mesh_str(to.module), to.id};
    const struct memory_process *record = memory_find_process(nodes.states.memory, &id);
    return record != NULL ? record : &absent;
}

const struct memory_row *stored_first_row(int process, const char *table)
{
    for (const struct tree_node *n = tree_first(&record_of(process)->tables); n != NULL; n = tree_next(n))
        if (bytes_equal_text(memory_table_at(n)->name, table))
            return memory_row_at(tree_first(&memory_table_at(n)->rows));
    return NULL;
}

const struct memory_row *stored_tag(int process, const char *name)
{
    for (const struct tree_node *n = tree_first(&record_of(process)->tags); n != NULL; n = tree_next(n))
        if (bytes_equal_text(memory_row_at(n)->row.name, name))
            return memory_row_at(n);
    return NULL;
}

static bool needs_wake_up(const struct store_row *row)
{
    struct fetch_record fetch;
    if (row->part != STORE_FETCH)
        return (row->part == STORE_REMINDER || row->part == STORE_CRON) && !rows_is_anchor(row);
    EXPECT_OK(fetch_record_decode(row->value, &fetch));
    return !fetch.is_claimed;
}

uint64_t stored_due_ms(int process)
{
    for (const struct tree_node *n = tree_first(&record_of(process)->due); n != NULL; n = tree_next(n))
        if (needs_wake_up(&memory_indexed_at(n)->row))
            return memory_indexed_at(n)->row.due_ms;
    return UINT64_MAX;
}

/* Whether a row stays after its process is forgotten. The marks, reservations and dead letters of posts and casts do.
 * So does the nameless row that gives an equal reminder of a later process with this id another attempt key. */
static bool outlives_process(const struct store_row *row)
{
    struct letter_dead dead;
    if (row->part == STORE_ATTEMPT)
        return letter_is_reservation(row) || row->name.len == 0;
    if (row->part != STORE_DEAD_LETTER)
        return row->part == STORE_MARK;
    EXPECT_OK(letter_decode_dead(row->value, &dead));
    return mesh_match(dead.info, "{:returned, _, _, _}") == MESH_OK ||
           mesh_match(dead.info, "{:cast, _, _, _}") == MESH_OK;
}

const char *stored_find_leftover(int process)
{
    static char text[32];
    const struct memory_process *record = record_of(process);
    if (tree_first(&record->tables) != NULL || tree_first(&record->tags) != NULL)
        return "a table or tag";
    for (const struct tree_node *n = tree_first(&record->rows); n != NULL; n = tree_next(n)) {
        if (!outlives_process(&memory_row_at(n)->row)) {
            snprintf(text, sizeof text, "a row of the part %d", memory_row_at(n)->row.part);
            return text;
        }
    }
    return record != &absent && tree_first(&record->rows) == NULL ? "an empty record" : NULL;
}

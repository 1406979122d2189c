/* Reads the engine that the nodes share: see stored.h. */
#include "simulated/property/product/stored.h"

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

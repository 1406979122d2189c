/* Deletes the records of a module's types, for tests in C++, which cannot include the library's own headers. */
#include <stdlib.h>

#include "actor/durable/schemas/schema_rows.h"
#include "node/core/node.h"

void retire_records(mesh_node *node, const char *module);

void retire_records(mesh_node *node, const char *module)
{
    struct schema_rows rows = {0};
    int rc = schema_rows_load(node->durable.store, module, &rows);
    for (uint32_t i = 0; i < rows.count && rc == MESH_OK; i++)
        rc = schema_rows_accept(node->durable.store, module, &rows.at[i].id, (mesh_term){0});
    if (rc != MESH_OK || rows.count == 0)
        abort();
    schema_rows_fini(&rows);
}

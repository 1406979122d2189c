/* The module of upgrade/schema.sh. A call counts in the state, adds a row and sets a tag. It returns both counts. */
#include <mesh.h>

struct shelf {
    int64_t visits;
};

static const mesh_field fields[] = {MESH_FIELD(struct shelf, visits), {0}};

static int handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    const int64_t visits = ++((struct shelf *)state)->visits;
    uint64_t rows = 0;
    int error = mesh_table_put(self, "rows", mesh_key_int(visits), message);
    error = error ? error : mesh_tag(self, "last", mesh_key_int(visits));
    error = error ? error : mesh_table_count(self, "rows", &rows);
    return error ? error : mesh_replyf(from, "{~i, ~u}", visits, rows);
}

static const mesh_module shelf = {
    .size = sizeof shelf, .name = "Shelf", .fields = fields, .handle_call = handle_call, .durable = true};

MESH_PLUGIN(&shelf);

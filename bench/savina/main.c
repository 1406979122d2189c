/* savina_mesh: runs one workload on a node with default options. MESH_WORKERS sets the number of workers. */
#include <stdio.h>
#include <string.h>

#include "savina.h"

#define ID_PREFIX "user-"

mesh_node *savina_node;
mesh_bytes savina_ids[SAVINA_IDS];

static void make_ids(void)
{
    static char texts[SAVINA_IDS][sizeof ID_PREFIX "999"];
    for (unsigned i = 0; i < SAVINA_IDS; i++) {
        snprintf(texts[i], sizeof texts[i], ID_PREFIX "%u", i);
        savina_ids[i] = mesh_str(texts[i]);
    }
}

int64_t savina_number(const mesh_process *self)
{
    const mesh_bytes id = mesh_id(self);
    int64_t number = 0;
    for (size_t i = strlen(ID_PREFIX); i < id.len; i++)
        number = number * 10 + ((const char *)id.data)[i] - '0';
    return number;
}

static const struct savina_workload *find_workload(const char *name)
{
    static const struct savina_workload *const lists[] = {savina_messages, savina_coordination, savina_values,
                                                          savina_trees,    savina_computing,    savina_costs};
    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++)
        for (const struct savina_workload *workload = lists[i]; workload->name != NULL; workload++)
            if (strcmp(workload->name, name) == 0)
                return workload;
    savina_die("unknown workload");
}

int main(int argc, char **argv)
{
    const struct savina_workload *workload = find_workload(savina_parse(argc, argv));
    make_ids();
    savina_must(mesh_node_start(NULL, &savina_node));
    for (size_t i = 0; i < SAVINA_MAX_MODULES && workload->modules[i] != NULL; i++)
        savina_must(mesh_register_module(savina_node, workload->modules[i]));
    savina_must(mesh_register_capability(savina_node, "savina", NULL));
    savina_measure(workload->start);
}

/* savina_mesh: runs one workload on a node with default options. MESH_WORKERS sets the number of workers. */
#include "savina.h"

mesh_node *savina_node;

static const struct savina_workload *find_workload(const char *name)
{
    static const struct savina_workload *const lists[] = {savina_messages, savina_coordination, savina_trees,
                                                          savina_computing, savina_costs};
    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++)
        for (const struct savina_workload *workload = lists[i]; workload->name != NULL; workload++)
            if (strcmp(workload->name, name) == 0)
                return workload;
    savina_die("unknown workload");
}

int main(int argc, char **argv)
{
    const struct savina_workload *workload = find_workload(savina_parse(argc, argv));
    const mesh_node_options options = {.size = sizeof options};
    savina_must(mesh_node_start(&options, &savina_node));
    for (size_t i = 0; i < SAVINA_MAX_MODULES && workload->modules[i] != NULL; i++) {
        mesh_module module = *workload->modules[i];
        module.size = sizeof module;
        module.on_purpose = "discarded_state";
        savina_must(mesh_register_module(savina_node, &module));
    }
    savina_must(mesh_register_capability(savina_node, "savina", NULL));
    savina_measure(workload->start);
}

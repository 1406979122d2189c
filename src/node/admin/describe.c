/* The function `describe` of mesh_admin: the types of the node's modules, from field tables and from the shapes of C++.
 *
 * A module's description is a list of types that refer to each other by index, so that it has no nesting and a type may
 * contain itself. The first is the module. Each is {Kind, Name, Min, Max, [{Label, Index}]}, with the numbers and
 * meanings of enum mesh_shape_kind. */
#include "actor/runtime/actor.h"
#include "actor/runtime/modules.h"
#include "base/schema/type_graph.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "node/admin/jobs.h"
#include "node/core/node.h"

enum { DESCRIBE_MAX_BYTES = 1 << 20 /* the most bytes of all descriptions in one reply */ };

#define DESCRIBE_NO_MEMORY "the node is out of memory"

static bool describe_add_type(const struct catalog_type *type, struct item_list *types)
{
    mesh_term list;
    LOCAL_ITEMS(parts);
    for (uint32_t i = 0; i < type->count; i++)
        ITEMS_ADD(&parts, "{~s, ~u}", type->parts[i].label,
                  ((const struct type_graph_node *)type->parts[i].type)->index);
    if (items_list(&parts, &list) != MESH_OK)
        return false;
    ITEMS_ADD(types, "{~u, ~s, ~i, ~u, ~t}", (uint32_t)type->kind, type->name, type->min, type->max, list);
    return true;
}

/* Adds a module's types to the list, in at most `room` bytes. Returns why the module cannot be described, or NULL. */
static const char *describe_types(const mesh_module *module, size_t room, struct item_list *types)
{
    struct type_graph graph;
    if (mesh_shape_is_typed_(module->shape))
        type_graph_init(&graph, TYPE_GRAPH_SHAPE, module->shape);
    else
        type_graph_init(&graph, TYPE_GRAPH_MODULE, module);
    const char *problem = graph.problem;
    for (const struct type_graph_node *n = &graph.root; n != NULL && problem == NULL; n = n->next) {
        if (!describe_add_type(&n->type, types))
            problem = DESCRIBE_NO_MEMORY;
        else if (types->all.len > room)
            problem = "the descriptions of the node's modules are over 1 MiB";
    }
    type_graph_fini(&graph);
    return problem;
}

static void describe_add_module(const mesh_module *module, struct item_list *modules)
{
    mesh_term list;
    LOCAL_ITEMS(types);
    const size_t room = modules->all.len < DESCRIBE_MAX_BYTES ? DESCRIBE_MAX_BYTES - modules->all.len : 0;
    const char *problem = describe_types(module, room, &types);
    if (problem == NULL && items_list(&types, &list) == MESH_OK)
        ITEMS_ADD(modules, "%{name: ~s, durable: ~o, types: ~t}", module->name, (bool)module->durable, list);
    else
        ITEMS_ADD(modules, "%{name: ~s, durable: ~o, problem: ~s}", module->name, (bool)module->durable,
                  problem != NULL ? problem : DESCRIBE_NO_MEMORY);
}

enum spawn_outcome admin_describe(struct functions *f, mesh_term args, mesh_buf *result)
{
    mesh_term list;
    (void)args;
    LOCAL_BUF(capabilities);
    LOCAL_ITEMS(modules);
    int rc = functions_put_own_capabilities(&capabilities, f->node);
    for (const struct module *m = modules_newest(&f->node->runtime); m != NULL; m = m->next)
        describe_add_module(&module_serving(m)->declared, &modules);
    rc = rc ? rc : items_list(&modules, &list);
    rc = rc ? rc : mesh_build(result, "%{capabilities: ~t, modules: ~t}", mesh_buf_term(&capabilities), list);
    return outcome_of(rc, result);
}

/* The functions of mesh/supervisor.h. They validate supervisor specifications and names, and forward to
 * src/actor/supervisor, the local name table, or src/node/transport for global names. */
#include <mesh/supervisor.h>

#include <string.h>

#include "actor/runtime/hazards/losses.h"
#include "actor/runtime/process/callback.h"
#include "actor/runtime/routing/route_pid.h"
#include "actor/supervisor/supervisor.h"
#include "base/util/bytes.h"
#include "node/api/check.h"
#include "node/api/ties.h"
#include "node/otp/services.h"

/* Returns the node's junction if it can use global names (it is a visible cluster member), or NULL. */
static struct junction *api_supervisor_junction(const mesh_node *node)
{
    struct junction *j = junction_of(node);
    return j != NULL && !j->hidden ? j : NULL;
}

static int api_supervisor_check(mesh_node *node, const mesh_supervisor *s, int depth);

/* Validates a child that runs on a BEAM node. */
static int api_supervisor_check_remote(const mesh_node *node, const mesh_child *child)
{
    if (child->function == NULL || child->node == NULL || child->module == NULL || child->name != NULL ||
        child->global.data != NULL || junction_of(node) == NULL)
        return MESH_EINVAL;
    if (!names_valid_node(mesh_str(child->node)))
        return MESH_EBADNAME;
    uint32_t count;
    mesh_reader r = mesh_reader_of(child->init_arg);
    if (child->init_arg.data != NULL && mesh_read_list(&r, &count) != MESH_OK && mesh_read_empty(&r) != MESH_OK)
        return MESH_EINVAL;
    return check_name(child->function);
}

static int api_supervisor_check_child(mesh_node *node, const mesh_child *child, int depth)
{
    static const char function[] = "mesh_supervisor_start";
    if ((child->module == NULL) == (child->supervisor == NULL) || child->restart > MESH_TEMPORARY ||
        child->shutdown_ms > MESH_NEVER)
        return MESH_EINVAL;
    int rc = check_term_argument(&node->runtime, function, "init_arg", child->init_arg);
    if (rc == MESH_OK)
        rc = check_term_argument(&node->runtime, function, "global", child->global);
    if (rc == MESH_OK)
        rc = check_name(child->id);
    if (rc == MESH_OK && child->name != NULL)
        rc = check_name(child->name);
    if (rc == MESH_OK && (child->function != NULL || child->node != NULL))
        rc = api_supervisor_check_remote(node, child);
    if (rc == MESH_OK && child->global.data != NULL && api_supervisor_junction(node) == NULL)
        rc = MESH_EINVAL;
    if (rc == MESH_OK && child->supervisor != NULL)
        return api_supervisor_check(node, child->supervisor, depth + 1);
    return rc == MESH_OK ? check_module_name(child->module) : rc;
}

static int api_supervisor_check(mesh_node *node, const mesh_supervisor *s, int depth)
{
    if (s->size != sizeof *s || s->strategy > MESH_REST_FOR_ONE || s->max_restarts > 65536 ||
        (s->no_restarts && s->max_restarts != 0) || (s->count > 0 && s->children == NULL))
        return MESH_EINVAL;
    if (depth == MESH_SUPERVISORS_DEEP || s->count > MESH_CHILDREN_MAX)
        return MESH_ELIMIT;
    for (size_t i = 0; i < s->count; i++) {
        int rc = api_supervisor_check_child(node, &s->children[i], depth);
        for (size_t j = 0; rc == MESH_OK && j < i; j++)
            rc = strcmp(s->children[j].id, s->children[i].id) == 0 ? MESH_EEXISTS : MESH_OK;
        if (rc != MESH_OK)
            return rc;
    }
    return MESH_OK;
}

int mesh_supervisor_start(mesh_node *node, const mesh_supervisor *supervisor, mesh_pid *pid)
{
    static const struct supervisor_names names = {mesh_whereis_global, mesh_register_global};
    if (!is_live(node) || supervisor == NULL || pid == NULL)
        return check_error(node);
    int rc = api_supervisor_check(node, supervisor, 0);
    return rc == MESH_OK ? supervisor_start(&node->runtime, supervisor, &names, pid) : rc;
}

int mesh_supervisor_stop(mesh_node *node, const mesh_pid *pid, uint32_t timeout_ms)
{
    struct process_info info;
    if (!is_live(node) || pid == NULL)
        return check_error(node);
    struct runtime *rt = &node->runtime;
    if (!route_inspect(rt, runtime_number(rt, pid), &info, NULL))
        return MESH_ENOPROCESS;
    return bytes_equal_text(info.class->module_name, SUPERVISOR_MODULE) ? supervisor_stop(rt, pid, timeout_ms)
                                                                        : MESH_EINVAL;
}

/* Returns the calling coroutine if it runs a callback of the process `number`, or else NULL. */
static struct coroutine *api_supervisor_coroutine_of(const struct runtime *rt, uint64_t number)
{
    return callback_of(rt, number) != IN_RUNTIME ? coroutine_here() : NULL;
}

/* Prepares to register a local or global name, and reports a name that only init registers. Returns false if the
 * process has the name already, because it has kept it through a replaced state, or is typed and may have got it back
 * at its start. c is the process's coroutine, or NULL. `incumbent` is the process that has the name, or 0. */
static bool api_supervisor_prepare_name(const struct coroutine *c, uint64_t incumbent)
{
    if (c == NULL)
        return true;
    losses_note_setup(c, "a name");
    return actor_number(c->self.actor) != incumbent ||
           (c->self.callback != IN_REPLACING_RESTORE && c->self.callback != IN_REPLACED_TERMINATE &&
            !ties_are_inherited(c->self.actor));
}

int mesh_register_name(mesh_node *node, const char *name, const mesh_pid *pid)
{
    if (!is_live(node) || pid == NULL)
        return check_error(node);
    if (check_name(name) != MESH_OK || strcmp(name, "mesh") == 0)
        return MESH_EBADNAME;
    struct runtime *rt = &node->runtime;
    const uint64_t number = runtime_number(rt, pid);
    struct coroutine *c = api_supervisor_coroutine_of(rt, number);
    const int rc = api_supervisor_prepare_name(c, registered_find(rt, mesh_str(name)))
                       ? registered_add(rt, mesh_str(name), number)
                       : MESH_OK;
    return rc == MESH_OK && c != NULL ? api_ties_note_text(c, TIE_NAME, mesh_str(name), true) : rc;
}

int mesh_unregister_name(mesh_node *node, const char *name)
{
    if (!is_live(node) || name == NULL)
        return check_error(node);
    struct coroutine *c = api_supervisor_coroutine_of(&node->runtime, registered_find(&node->runtime, mesh_str(name)));
    if (c != NULL && !callback_may(&c->self, OPERATION_RELATE))
        return MESH_OK;
    const int rc = registered_remove(&node->runtime, mesh_str(name));
    return rc == MESH_OK && c != NULL ? api_ties_note_text(c, TIE_NAME, mesh_str(name), false) : rc;
}

int mesh_whereis(mesh_node *node, const char *name, mesh_pid *pid)
{
    if (!is_live(node) || name == NULL || pid == NULL)
        return check_error(node);
    uint64_t number = registered_find(&node->runtime, mesh_str(name));
    if (number == 0)
        return MESH_ENOPROCESS;
    runtime_pid(&node->runtime, number, pid);
    return MESH_OK;
}

/* ---- Global names ---- */

/* Validates a global name. Unlike other terms, it must not be empty. */
static int api_supervisor_check_global(mesh_node *node, const char *function, mesh_term name)
{
    if (!is_live(node) || api_supervisor_junction(node) == NULL || name.data == NULL)
        return check_error(node);
    return check_term_argument(&node->runtime, function, "name", name);
}

/* Returns the number of the local process that has a global name, or 0. */
static uint64_t api_supervisor_incumbent_of(mesh_node *node, mesh_term name)
{
    mesh_pid pid;
    return mesh_whereis_global(node, name, &pid) == MESH_OK ? runtime_number(&node->runtime, &pid) : 0;
}

int mesh_register_global(mesh_node *node, mesh_term name, const mesh_pid *pid, uint32_t timeout_ms)
{
    int rc = pid == NULL ? check_error(node) : api_supervisor_check_global(node, "mesh_register_global", name);
    if (rc != MESH_OK)
        return rc;
    struct coroutine *c = api_supervisor_coroutine_of(&node->runtime, runtime_number(&node->runtime, pid));
    if (api_supervisor_prepare_name(c, api_supervisor_incumbent_of(node, name)))
        rc = junction_register(api_supervisor_junction(node), name, pid, timeout_ms);
    if (rc == MESH_OK && c != NULL)
        ties_note(c, TIE_GLOBAL, name, true);
    return rc;
}

int mesh_unregister_global(mesh_node *node, mesh_term name, uint32_t timeout_ms)
{
    int rc = api_supervisor_check_global(node, "mesh_unregister_global", name);
    if (rc != MESH_OK)
        return rc;
    struct coroutine *c = api_supervisor_coroutine_of(&node->runtime, api_supervisor_incumbent_of(node, name));
    if (c != NULL && !callback_may(&c->self, OPERATION_RELATE))
        return MESH_OK;
    rc = junction_unregister(api_supervisor_junction(node), name, timeout_ms);
    if (rc == MESH_OK && c != NULL)
        ties_note(c, TIE_GLOBAL, name, false);
    return rc;
}

int mesh_whereis_global(mesh_node *node, mesh_term name, mesh_pid *pid)
{
    int rc = pid == NULL ? check_error(node) : api_supervisor_check_global(node, "mesh_whereis_global", name);
    return rc == MESH_OK ? junction_whereis(api_supervisor_junction(node), name, pid) : rc;
}

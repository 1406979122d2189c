/* The functions of mesh/node.h and mesh/placement.h. They validate their arguments, fill in defaults, and forward to
 * src/node/core. */
#include <mesh/node.h>

#include <stdlib.h>
#include <string.h>

#include "actor/durable/schemas/schemas.h"
#include "actor/runtime/hazards/hazards.h"
#include "actor/runtime/modules.h"
#include "actor/runtime/scheduler/task.h"
#include "actor/runtime/scheduler/thread_slot.h"
#include "actor/runtime/scheduler/worker.h"
#include "actor/runtime/typed/typed_state.h"
#include "base/placement/phash2.h"
#include "base/schema/unlisted.h"
#include "base/util/bytes.h"
#include "base/util/reason.h"
#include "node/admin/letters.h"
#include "node/admin/saved.h"
#include "node/api/check.h"
#include "node/api/renames.h"
#include "node/api/ties.h"
#include "node/assembly/node.h"
#include "node/core/capabilities.h"
#include "node/core/leaving.h"
#include "node/core/membership_view.h"
#include "node/core/name_list.h"
#include "node/testkit/world.h"

enum { STATE_MAX = 16 << 20, API_NODE_SHARDS_MAX = 65536, API_NODE_WEIGHT_MAX = 100 };

/* Logs why a definition is refused, for the functions that cannot return a reason. name may be NULL. */
static void api_node_log_refusal(struct logger *log, const char *function, const char *name, const char *why)
{
    log_write(log, MESH_LOG_WARN, "definition refused", log_name("function", mesh_str(function)),
              log_name("name", mesh_str(name)), log_bytes("why", mesh_str(why)));
}

static int api_node_check_name(const char *name)
{
    int rc = check_name(name);
    const char *at = rc == MESH_OK ? strchr(name, '@') : NULL;
    if (rc == MESH_OK && (at == NULL || at == name || at[1] == '\0' || strchr(at + 1, '@') != NULL))
        rc = MESH_EBADNAME;
    return rc;
}

static int api_node_check_options(const mesh_node_options *o)
{
    if (o->workers > 256 || (o->stack_bytes != 0 && o->stack_bytes < STACK_MIN_BYTES) ||
        o->stack_bytes > STACK_MAX_BYTES || o->max_suspended > (1 << 19) || o->max_threads > (1 << 15) ||
        o->log_level > MESH_LOG_DEBUG || o->max_message > MESH_BUF_MAX_BYTES || o->quarantine_ms > MESH_NEVER ||
        o->max_state > MESH_SNAPSHOT_MAX_BYTES || (o->max_store_memory != 0 && o->max_store_memory < (1 << 20)))
        return MESH_EINVAL;
    if (o->store != NULL && (o->store->save == NULL || o->store->load == NULL))
        return MESH_EINVAL;
    return api_node_check_name(o->name);
}

/* Logs why a node cannot start. The node has no log yet, so the message goes to standard error. */
static int api_node_refuse_start(const char *why)
{
    struct logger standard_error;
    log_init(&standard_error, MESH_LOG_WARN, NULL, NULL);
    api_node_log_refusal(&standard_error, "mesh_node_start", NULL, why);
    return MESH_EINVAL;
}

int mesh_node_start(const mesh_node_options *options, mesh_node **node)
{
    if (node == NULL)
        return MESH_EINVAL;
    if (options != NULL && options->size != sizeof *options)
        return api_node_refuse_start(REASON_WRONG_SIZE(mesh_node_options));
    mesh_node_options o = options != NULL ? *options : (mesh_node_options){.size = sizeof o};
    if (o.store != NULL && o.store->size != sizeof *o.store)
        return api_node_refuse_start(REASON_WRONG_SIZE(mesh_store));
    if (o.name == NULL)
        o.name = "nonode@nohost";
    int rc = api_node_check_options(&o);
    rc = rc == MESH_OK ? node_create(&o, node) : rc;
    if (rc != MESH_OK)
        return rc;
    (*node)->runtime.ties = api_ties_hooks;
    (*node)->files = (struct module_file_hooks){mesh_plugin_read, mesh_reload_files_with, mesh_await_reload};
    background_init(&(*node)->letter_count, &(*node)->runtime, &letters_census);
    background_init(&(*node)->table_count, &(*node)->runtime, &saved_tables_census);
    return MESH_OK;
}

int mesh_node_begin_stop(mesh_node *node)
{
    if (!is_live(node))
        return check_error(node);
    leaving_begin_stop(node);
    return MESH_OK;
}

int mesh_node_stop(mesh_node *node)
{
    return node != NULL ? mesh_node_finish_stop(node, &(uint64_t){0}) : MESH_OK;
}

int mesh_node_finish_stop(mesh_node *node, uint64_t *unsaved)
{
    if (!is_live(node) || unsaved == NULL)
        return check_error(node);
    struct thread_slot *thread = thread_slot_current();
    if (thread != NULL && thread->worker->runtime == &node->runtime)
        return MESH_ECONTEXT;
    *unsaved = 0;
    return world_has_killed(node) ? MESH_OK : node_destroy(node, unsaved); /* mesh_test_end frees a killed node */
}

const char *mesh_node_name(const mesh_node *node)
{
    return is_live(node) ? node->runtime.name : NULL;
}

/* Checks that the node, which may be NULL, has the store that a module needs. */
static int api_node_check_store(const mesh_node *node, const mesh_module *module, mesh_reason *why)
{
    if (node == NULL || node->durable.store != NULL)
        return MESH_OK;
    if (module_is_durable(module, false))
        return reason_set(why, MESH_ENOSTORE, "%s", mesh_strerror(MESH_ENOSTORE));
    if (node->state.store.save != NULL && module_defaults_to_durable(module))
        return reason_set(why, MESH_EINVAL,
                          "a custom store cannot save each change before its reply: set %s, or use mesh_store_open",
                          hazard_is_of_class(module) ? "mesh::durable(false)" : ".durable = false");
    return MESH_OK;
}

static int api_node_check_members(const mesh_module *module, mesh_reason *why)
{
    return hazard_is_listed(module->on_purpose, UNLISTED_MARKER)
               ? MESH_OK
               : unlisted_check_module(module, hazard_is_listed(module->on_purpose, "discarded_state"), why);
}

int check_module(const mesh_node *node, const mesh_module *module, mesh_reason *why)
{
    if (module == NULL || module->size != sizeof *module)
        return reason_set(why, MESH_EINVAL, "%s", module == NULL ? "it is NULL" : REASON_WRONG_SIZE(mesh_module));
    mesh_module m = *module;
    if (typed_state_check(&m, why) != MESH_OK)
        return MESH_EINVAL;
    typed_state_wrap(&m);
    if (m.state_size > STATE_MAX || m.name == NULL)
        return reason_set(why, MESH_EINVAL, "%s", m.name == NULL ? "set .name" : "its state is larger than 16 MiB");
    int rc = check_module_name(m.name);
    if (rc == MESH_OK)
        rc = check_not_reserved(m.name);
    if (rc == MESH_OK && module_is_durable(module, true) && (m.snapshot == NULL || m.restore == NULL))
        return reason_set(why, MESH_EINVAL, "a durable module needs .fields, or both .snapshot and .restore");
    if (rc != MESH_OK)
        return reason_set(why, rc, "%s", mesh_strerror(rc));
    rc = api_node_check_members(module, why);
    return rc ? rc : api_node_check_store(node, module, why);
}

int mesh_register_module(mesh_node *node, const mesh_module *module)
{
    mesh_reason why;
    if (!is_live(node))
        return check_error(node);
    int rc = check_module(node, module, &why);
    rc = rc ? rc : renames_check_module(node, module, &module, 1, &why);
    if (rc == MESH_OK && runtime_add_modules(&node->runtime, &module, 1, NULL) != MESH_OK)
        rc = reason_set(&why, MESH_EEXISTS, "another module has this name");
    if (rc != MESH_OK) {
        api_node_log_refusal(&node->runtime.log, __func__, module != NULL ? module->name : NULL, why.text);
        return rc;
    }
    check_note_purposes(node, module);
    schemas_on_register(&node->runtime, module->name);
    renames_note_modules(node);
    capabilities_announce_store(&node->capabilities);
    return MESH_OK;
}

/* ---- Capabilities ---- */

static const mesh_capability_options api_node_defaults = {
    .size = sizeof api_node_defaults, .shards = MESH_DEFAULT_SHARDS, .weight = 1};

static int api_node_fill_defaults(const mesh_capability_options *given, mesh_capability_options *o)
{
    if (given != NULL && given->size != sizeof *o)
        return MESH_EINVAL;
    *o = given != NULL ? *given : api_node_defaults;
    if (o->shards == 0)
        o->shards = api_node_defaults.shards;
    if (o->weight == 0)
        o->weight = api_node_defaults.weight;
    bool custom = o->strategy == MESH_CUSTOM;
    if (o->strategy > MESH_CUSTOM || o->shards > API_NODE_SHARDS_MAX || o->weight > API_NODE_WEIGHT_MAX ||
        custom != (o->place != NULL))
        return MESH_EINVAL;
    return MESH_OK;
}

static int api_node_check_names(const mesh_node *node, const char *const *names, size_t count)
{
    if (!is_live(node) || (names == NULL && count > 0))
        return check_error(node);
    int rc = MESH_OK;
    for (size_t i = 0; i < count && rc == MESH_OK; i++)
        rc = check_name(names[i]);
    return rc;
}

/* Like api_node_check_names, and also rejects reserved names. */
static int api_node_check_new_names(const mesh_node *node, const char *const *names, size_t count)
{
    int rc = api_node_check_names(node, names, count);
    for (size_t i = 0; i < count && rc == MESH_OK; i++)
        rc = check_not_reserved(names[i]);
    return rc;
}

static int api_node_add_capabilities(mesh_node *node, const char *function, const char *const *names, size_t count,
                                     const mesh_capability_options *options, bool keeps)
{
    mesh_reason why;
    const int rc = node->runtime.routing.forward != NULL && count > 0
                       ? reason_set(&why, MESH_EINVAL, "a hidden node holds no shards")
                       : renames_check_capabilities(node, names, count, &why);
    if (rc != MESH_OK)
        api_node_log_refusal(&node->runtime.log, function, count == 1 ? names[0] : NULL, why.text);
    return rc ? rc : capabilities_add(&node->capabilities, names, count, options, keeps);
}

int mesh_register_capability(mesh_node *node, const char *name, const mesh_capability_options *options)
{
    mesh_capability_options o;
    int rc = api_node_check_new_names(node, &name, 1);
    if (rc == MESH_OK && (rc = api_node_fill_defaults(options, &o)) != MESH_OK)
        api_node_log_refusal(&node->runtime.log, __func__, name,
                             options->size != sizeof o ? REASON_WRONG_SIZE(mesh_capability_options)
                                                       : "check the ranges of shards and weight, strategy and place");
    return rc == MESH_OK ? api_node_add_capabilities(node, __func__, &name, 1, &o, false) : rc;
}

int mesh_register_capabilities(mesh_node *node, const char *const *names, size_t count)
{
    const int rc = api_node_check_new_names(node, names, count);
    return rc == MESH_OK ? api_node_add_capabilities(node, __func__, names, count, &api_node_defaults, false) : rc;
}

/* An operation that waits for processes to end. It blocks, so a handler runs it on a helper thread. */
struct api_capability_change {
    struct mesh_node *node;
    const char *const *names;
    size_t count;
    uint32_t idle_ms;
    uint64_t passivated;
    int rc;
};

static void api_node_unregister(void *arg)
{
    struct api_capability_change *c = arg;
    for (size_t i = 0; i < c->count; i++)
        capabilities_remove(&c->node->capabilities, c->names[i]);
}

static void api_node_set(void *arg)
{
    struct api_capability_change *c = arg;
    mesh_names *current = NULL;
    c->rc = api_node_add_capabilities(c->node, "mesh_set_capabilities", c->names, c->count, &api_node_defaults, true);
    if (c->rc == MESH_OK)
        c->rc = capabilities_names(&c->node->capabilities, &current);
    for (size_t i = 0; c->rc == MESH_OK && i < current->count; i++)
        if (!bytes_text_is_among(current->name[i], c->names, c->count))
            capabilities_remove(&c->node->capabilities, current->name[i]);
    free(current);
}

int mesh_unregister_capabilities(mesh_node *node, const char *const *names, size_t count)
{
    struct api_capability_change c = {.node = node, .names = names, .count = count};
    const int rc = api_node_check_names(node, names, count);
    return rc == MESH_OK ? task_blocking(&node->runtime, api_node_unregister, &c) : rc;
}

int mesh_set_capabilities(mesh_node *node, const char *const *names, size_t count)
{
    struct api_capability_change c = {.node = node, .names = names, .count = count};
    int rc = api_node_check_new_names(node, names, count);
    if (rc == MESH_OK)
        rc = task_blocking(&node->runtime, api_node_set, &c);
    return rc == MESH_OK ? c.rc : rc;
}

static void api_node_passivate(void *arg)
{
    struct api_capability_change *c = arg;
    c->rc = capabilities_passivate(&c->node->capabilities, c->names[0], c->idle_ms, &c->passivated);
}

int mesh_passivate(mesh_node *node, const char *capability, uint32_t idle_ms, uint64_t *count)
{
    struct api_capability_change c = {.node = node, .names = &capability, .count = 1, .idle_ms = idle_ms};
    int rc = api_node_check_names(node, &capability, 1);
    if (rc == MESH_OK)
        rc = task_blocking(&node->runtime, api_node_passivate, &c);
    if (rc == MESH_OK)
        rc = c.rc;
    if (rc == MESH_OK && count != NULL)
        *count = c.passivated;
    return rc;
}

/* ---- Queries ---- */

int mesh_nodes_for(mesh_node *node, const char *capability, mesh_names **names)
{
    if (!is_live(node) || names == NULL)
        return check_error(node);
    int rc = check_name(capability);
    if (rc != MESH_OK)
        return rc;
    if (node->membership != NULL)
        return membership_nodes_for(node->membership, capability, names);
    const char *self = node->runtime.name;
    return name_list_create(&self, capabilities_has(&node->capabilities, capability), names);
}

int mesh_all_capabilities(mesh_node *node, mesh_names **names)
{
    if (!is_live(node) || names == NULL)
        return check_error(node);
    return node->membership != NULL ? membership_names(node->membership, names)
                                    : capabilities_names(&node->capabilities, names);
}

uint32_t mesh_phash2(mesh_bytes id, uint32_t range)
{
    return phash2_range(id, range);
}

uint32_t mesh_shard_for(mesh_bytes id)
{
    return mesh_phash2(id, MESH_DEFAULT_SHARDS);
}

int mesh_shard_for_capability(mesh_node *node, const char *capability, mesh_bytes id, uint32_t *shard)
{
    if (!is_live(node) || shard == NULL || (id.data == NULL && id.len > 0))
        return check_error(node);
    uint32_t shards;
    int rc = check_name(capability);
    if (rc == MESH_OK && (id.len == 0 || id.len > MESH_ID_MAX))
        rc = MESH_EBADID;
    if (rc == MESH_OK)
        rc = node->membership != NULL ? membership_shards(node->membership, capability, &shards)
                                      : capabilities_shards(&node->capabilities, capability, &shards);
    if (rc == MESH_OK)
        *shard = mesh_phash2(id, shards);
    return rc;
}

int mesh_owner_node(mesh_node *node, uint32_t shard, const char *capability, char *name, size_t size)
{
    if (!is_live(node) || name == NULL)
        return check_error(node);
    int rc = check_name(capability);
    if (rc != MESH_OK)
        return rc;
    return node->membership != NULL ? membership_owner(node->membership, capability, shard, name, size)
                                    : capabilities_owner(&node->capabilities, capability, shard, name, size);
}

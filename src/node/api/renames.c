/* The checks for renames at a registration: see renames.h. base/schema judges fields and tables.
 *
 * Modules are judged only in a store that no other node uses, since elsewhere other nodes may serve other modules. A
 * program usually registers its modules before their capability, so the node then knows which are gone. A new module
 * that follows a capability is judged at once, since it could serve calls before a missing one is registered. */
#include "node/api/renames.h"

#include <string.h>

#include "actor/durable/schemas/schema_rows.h"
#include "actor/durable/schemas/schemas.h"
#include "actor/runtime/hazards/hazards.h"
#include "actor/runtime/modules.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "base/util/reason.h"
#include "node/core/node.h"

#define RENAMES_EXCUSE "unserved_states"

struct renames_check {
    mesh_node *node;
    const mesh_module *module; /* the module that is being registered; NULL if capabilities are being registered */
    const mesh_module *const *batch;
    size_t count;
    int rc;
    mesh_reason *why;
};

/* ---- Modules ---- */

static bool renames_judges_modules(mesh_node *node)
{
    return node->durable.store != NULL && !store_is_shared(node->durable.store);
}

static bool renames_has_capability(mesh_node *node)
{
    const struct capability *cap = node->runtime.capabilities;
    while (cap != NULL && cap->supervised)
        cap = cap->next;
    return cap != NULL;
}

/* Whether the store has a record of a module, even if only of its name. A failed read counts as a record. */
static bool renames_is_recorded(mesh_node *node, const char *module)
{
    struct schema_rows rows;
    const bool is_recorded = schema_rows_load(node->durable.store, module, &rows) != MESH_OK || rows.version.count > 0;
    schema_rows_fini(&rows);
    return is_recorded;
}

static void renames_on_id(void *found, const struct store_id *of)
{
    (void)of;
    *(bool *)found = true;
}

/* Whether a module has neither a record, nor states that predate the records. */
static bool renames_is_new(mesh_node *node, const char *capability, const char *module)
{
    const struct store_id like = {mesh_str(capability), mesh_str(module), mesh_str("")};
    bool has_states = false;
    return !renames_is_recorded(node, module) &&
           store_list_ids(node->durable.store, &like, NULL, 1, renames_on_id, &has_states) == MESH_OK && !has_states;
}

/* Returns the name of a module that is new to a capability, or NULL. */
static const char *renames_find_heir(const struct renames_check *c, const char *capability)
{
    if (c->module != NULL)
        return renames_is_new(c->node, capability, c->module->name) ? c->module->name : NULL;
    for (const struct module *m = modules_newest(&c->node->runtime); m != NULL; m = m->next)
        if (schemas_cover(&module_serving(m)->declared) && renames_is_new(c->node, capability, m->ops.name))
            return m->ops.name;
    return NULL;
}

/* Whether the node lacks a module, will not get it with this registration, and has not said that it lacks some. */
static bool renames_is_gone(const struct renames_check *c, const char *module)
{
    struct runtime *rt = &c->node->runtime;
    for (size_t i = 0; i < c->count; i++)
        if (strcmp(c->batch[i]->name, module) == 0 || hazard_is_listed(c->batch[i]->on_purpose, RENAMES_EXCUSE))
            return false;
    return runtime_module(rt, module) == NULL && !hazard_is_intended(modules_newest(rt), mesh_str(""), RENAMES_EXCUSE);
}

static void renames_judge_module(void *context, const char *capability, const char *module, mesh_bytes id)
{
    struct renames_check *c = context;
    const bool is_served = c->module == NULL || runtime_capability(&c->node->runtime, capability) != NULL;
    const char *heir =
        c->rc == MESH_OK && is_served && renames_is_gone(c, module) ? renames_find_heir(c, capability) : NULL;
    (void)id;
    if (heir != NULL)
        c->rc =
            reason_set(c->why, MESH_ENOMATCH,
                       "module %.40s is gone and %.40s is new, so its saved states are no longer read; if it was "
                       "renamed, keep its former name; if it was removed, delete them with `mesh forget %.40s %.40s "
                       "--yes --store FILE`, or keep them by listing " RENAMES_EXCUSE " in a module's on_purpose; "
                       "if it is still to come, register it first",
                       module, heir, capability, module);
}

/* Sets c->rc if the states of a module are left behind, perhaps in a capability that is still to be registered. */
static void renames_note_gone(void *context, const char *capability, const char *module, mesh_bytes id)
{
    struct renames_check *c = context;
    (void)capability, (void)id;
    if (renames_is_gone(c, module))
        c->rc = MESH_ENOMODULE;
}

static void renames_record_modules(mesh_node *node)
{
    struct renames_check c = {.node = node};
    if (schemas_have_newcomers(&node->runtime) &&
        missing_modules_list_stored(node, NULL, renames_note_gone, &c) == MESH_OK && c.rc == MESH_OK)
        schemas_introduce(&node->runtime);
}

void renames_note_modules(mesh_node *node)
{
    if (renames_judges_modules(node) && renames_has_capability(node))
        renames_record_modules(node);
}

int renames_check_capabilities(mesh_node *node, const char *const *names, size_t count, mesh_reason *why)
{
    struct renames_check c = {.node = node, .why = why};
    if (count == 0 || !renames_judges_modules(node) || !schemas_have_newcomers(&node->runtime))
        return MESH_OK;
    for (size_t i = 0; i < count && c.rc == MESH_OK; i++)
        (void)missing_modules_list_stored(node, names[i], renames_judge_module, &c);
    if (c.rc == MESH_OK && !renames_has_capability(node))
        renames_record_modules(node);
    return c.rc;
}

/* ---- Fields and tables ---- */

static void renames_on_difference(void *context, const struct schema_difference *d)
{
    struct renames_check *c = context;
    char text[SCHEMA_TEXT_BYTES];
    if (d->is_rename && c->rc == MESH_OK && schemas_has_data(&c->node->runtime, c->module->name, &d->part))
        c->rc = reason_set(c->why, MESH_ENOMATCH, "%.511s", schema_format(c->module->name, d, text, sizeof text));
}

int renames_check_module(mesh_node *node, const mesh_module *module, const mesh_module *const *batch, size_t count,
                         mesh_reason *why)
{
    struct renames_check c = {.node = node, .module = module, .batch = batch, .count = count, .why = why};
    LOCAL_BUF(records);
    LOCAL_BUF(schema);
    if (node->durable.store == NULL || !schemas_cover(module) || runtime_module(&node->runtime, module->name) != NULL ||
        schemas_read(&node->runtime, module->name, &records) != MESH_OK || schema_of_module(module, &schema) != MESH_OK)
        return MESH_OK;
    (void)schema_compare(mesh_buf_term(&records), mesh_buf_term(&schema), renames_on_difference, &c);
    if (items_of(mesh_buf_term(&records)).left == 0 && renames_judges_modules(node) && renames_has_capability(node))
        (void)missing_modules_list_stored(node, NULL, renames_judge_module, &c);
    return c.rc;
}

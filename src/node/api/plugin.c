/* mesh_load_modules: validates a plugin (shared object), loads it and registers its modules, or explains why not. */
#include <mesh/plugin.h>

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <mesh/admin.h>

#include "actor/durable/schemas/schemas.h"
#include "actor/loader/plugin_set.h"
#include "node/api/check.h"
#include "node/api/plugin_table.h"
#include "node/core/node.h"

int mesh_check_plugin_file(const char *path, mesh_reason *why)
{
    struct plugin_fault fault = {MESH_PLUGIN_FINE, {""}};
    struct module_file file = {.bytes = NULL};
    const bool passed = path != NULL && module_file_read(&file, path, &fault) == MESH_OK;
    module_file_fini(&file);
    if (why != NULL)
        *why = fault.reason;
    return passed ? MESH_OK : MESH_EINVAL;
}

static int plugin_register(mesh_node *node, const struct plugin_image *image, struct plugin_fault *fault)
{
    struct plugin_table table;
    size_t clash = 0;
    int error = plugin_table_read(node, image, &table, fault);
    if (error != MESH_OK)
        return error;
    error = runtime_add_modules(&node->runtime, table.modules, table.count, &clash);
    for (size_t i = 0; error == MESH_OK && i < table.count; i++)
        schemas_on_register(&node->runtime, table.modules[i]->name);
    if (error == MESH_OK)
        capabilities_announce_store(&node->capabilities);
    return error != MESH_OK ? plugin_reject_module(&table, clash, error, fault) : MESH_OK;
}

/* Opens a plugin's file and registers its modules. The caller holds plugin_image_lock. */
static int plugin_add(mesh_node *node, const char *path, const char *name, const struct module_file *file,
                      struct plugin_fault *fault)
{
    struct plugin_image *image;
    int error = plugin_image_open(path, name, file, PLUGIN_IMAGE_LOAD, &image, fault);
    if (error != MESH_OK)
        return error;
    error = plugin_register(node, image, fault);
    if (error != MESH_OK) {
        plugin_image_discard(image);
        return error;
    }
    image->accepted = true;
    plugin_set_add(node->plugins, path, name, image);
    plugin_warn(node, image);
    return MESH_OK;
}

/* Makes a path independent of the working directory, if that has a name. Symbolic links remain, so that a reload
 * follows them again. */
static void plugin_make_absolute(const char *name, char path[2 * PATH_MAX])
{
    const bool joins = name[0] != '/' && getcwd(path, PATH_MAX) != NULL;
    const size_t len = joins ? strlen(path) : 0;
    snprintf(path + len, (size_t)2 * PATH_MAX - len, "%s%s", len > 1 ? "/" : "",
             joins && strncmp(name, "./", 2) == 0 ? name + 2 : name);
}

static int plugin_load(mesh_node *node, const char *given, struct plugin_fault *fault)
{
    char name[PATH_MAX], path[2 * PATH_MAX];
    struct module_file file = {.bytes = NULL};
    int error = MESH_OK;
    /* Prefix "./" so that dlopen does not search the library path. */
    const int len = snprintf(name, sizeof name, "%s%s", strchr(given, '/') != NULL ? "" : "./", given);
    if (len < 0 || (size_t)len >= sizeof name)
        return plugin_reject(fault, MESH_PLUGIN_NOT_FOUND, "%s", strerror(ENAMETOOLONG));
    plugin_make_absolute(name, path);
    plugin_image_lock();
    if (!plugin_set_has(node->plugins, path)) {
        error = module_file_read(&file, name, fault);
        error = error ? error : plugin_add(node, path, name, &file, fault);
    }
    plugin_image_unlock();
    module_file_fini(&file);
    return error;
}

int mesh_load_modules(mesh_node *node, const char *path, mesh_plugin_problem *problem, mesh_reason *reason)
{
    struct plugin_fault fault = {MESH_PLUGIN_FINE, {""}};
    if (!is_live(node) || path == NULL || path[0] == '\0')
        return check_error(node);
    const int error = plugin_load(node, path, &fault);
    if (problem != NULL)
        *problem = fault.problem;
    if (reason != NULL)
        *reason = fault.reason;
    return error;
}

int mesh_plugin_read(mesh_node *node, size_t index, mesh_plugin_info *info)
{
    if (!is_live(node) || info == NULL || info->size != sizeof *info)
        return check_error(node);
    const struct plugin_entry *entry = node->plugins->first;
    for (size_t i = 0; i < index && entry != NULL; i++)
        entry = entry->next;
    if (entry == NULL)
        return MESH_ENOMATCH;
    const struct plugin_image *image = entry->image;
    *info = (mesh_plugin_info){sizeof *info, entry->path, image->build.id, image->shared_symbol, entry->failed_reloads};
    return MESH_OK;
}

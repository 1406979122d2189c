/* mesh_load_modules: validates a plugin (shared object), loads it and registers its modules, or explains why not. */
#include <mesh/plugin.h>

#include <dlfcn.h>
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <mesh/admin.h>

#include "actor/durable/schemas/schemas.h"
#include "actor/loader/plugin_set.h"
#include "actor/runtime/modules.h"
#include "node/api/check.h"
#include "node/api/plugin_table.h"
#include "node/api/renames.h"
#include "node/core/node.h"

/* ---- The modules that a loaded plugin exports ---- */

static int plugin_check_entry(const mesh_plugin *p, struct plugin_fault *fault)
{
    if (p->magic != MESH_PLUGIN_MAGIC)
        return plugin_reject(fault, MESH_PLUGIN_OTHER_SIZE,
                             "its " MESH_PLUGIN_SYMBOL " does not begin with MESH_PLUGIN_MAGIC");
    /* The table may come from a stale object file or a library. */
    if (plugin_check_version(p->version, fault) != MESH_OK)
        return MESH_EPLUGIN;
    if (p->size != sizeof *p)
        return plugin_reject(fault, MESH_PLUGIN_OTHER_SIZE,
                             "its mesh_plugin has %" PRIu32 " bytes, this program's has %zu", p->size, sizeof *p);
    if (p->modules == NULL || p->count == 0 || p->count > MESH_PLUGIN_MODULES_MAX)
        return plugin_reject(fault, MESH_PLUGIN_BAD_MODULE, "it lists %" PRIu64 " modules, expected 1 to %u", p->count,
                             MESH_PLUGIN_MODULES_MAX);
    return MESH_OK;
}

int plugin_reject_module(const mesh_node *node, const struct plugin_table *p, size_t at, int error,
                         struct plugin_fault *fault)
{
    const mesh_module *m = p->modules[at];
    mesh_reason why;
    if (m == NULL)
        plugin_reject(fault, MESH_PLUGIN_BAD_MODULE, "module %zu of %zu is NULL", at + 1, p->count);
    else if (m->size != sizeof *m)
        plugin_reject(fault, MESH_PLUGIN_BAD_MODULE,
                      "module %zu of %zu has a mesh_module of %zu bytes, this program's has %zu", at + 1, p->count,
                      m->size, sizeof *m);
    else if (error == MESH_EBADNAME)
        plugin_reject(fault, MESH_PLUGIN_BAD_MODULE, "module %zu of %zu: %s", at + 1, p->count, mesh_strerror(error));
    else
        plugin_reject(fault, MESH_PLUGIN_BAD_MODULE, "module %s: %s", m->name,
                      check_module(node, m, &why) != MESH_OK ? why.text : mesh_strerror(error));
    return error;
}

bool plugin_lists(const mesh_module *const *modules, size_t count, const mesh_module *module)
{
    size_t at = 0;
    while (at < count && modules[at] != module)
        at++;
    return at < count;
}

int plugin_table_read(const mesh_node *node, const struct plugin_image *image, struct plugin_table *table,
                      struct plugin_fault *fault)
{
    const mesh_plugin *(*actors)(void);
    const void *symbol = dlsym(image->handle, MESH_PLUGIN_ACTORS_SYMBOL);
    memcpy(&actors, &symbol, sizeof actors);
    const mesh_plugin in_c = {MESH_PLUGIN_MAGIC, MESH_PLUGIN_VERSION, sizeof in_c, image->actors, image->actor_count};
    const mesh_plugin *entries[] = {dlsym(image->handle, MESH_PLUGIN_SYMBOL), actors != NULL ? actors() : NULL,
                                    in_c.count > 0 ? &in_c : NULL};
    table->count = 0;
    for (size_t i = 0; i < sizeof entries / sizeof entries[0]; i++) {
        const int error = entries[i] != NULL ? plugin_check_entry(entries[i], fault) : MESH_OK;
        if (error != MESH_OK)
            return error;
        for (size_t at = 0; entries[i] != NULL && at < entries[i]->count; at++)
            if (entries[i] != &in_c || !plugin_lists(table->modules, table->count, in_c.modules[at]))
                table->modules[table->count++] = entries[i]->modules[at];
    }
    if (table->count == 0)
        return plugin_reject(fault, MESH_PLUGIN_NO_SYMBOL,
                             "it exports no " MESH_PLUGIN_SYMBOL
                             ": expected MESH_ACTOR(...) or MESH_PLUGIN(...) in its source");
    for (size_t at = 0; at < table->count; at++) {
        const int error = check_module(node, table->modules[at], NULL);
        if (error != MESH_OK)
            return plugin_reject_module(node, table, at, error, fault);
    }
    return MESH_OK;
}

void plugin_warn(mesh_node *node, const struct plugin_image *image)
{
    struct logger *log = &node->runtime.log;
    if (image->copy == NULL)
        log_write(log, MESH_LOG_WARN, "module file is loaded in place", log_bytes("file", mesh_str(image->path)),
                  log_bytes("reason", mesh_str(image->pinned)));
    else if (node->runtime.options.reloadable && image->shared_symbol[0] != '\0')
        log_write(log, MESH_LOG_WARN, "module file shares C++ statics between versions",
                  log_bytes("file", mesh_str(image->path)), log_name("symbol", mesh_str(image->shared_symbol)));
}

/* ---- Loading ---- */

int mesh_check_plugin_file(const char *path, mesh_reason *why)
{
    struct plugin_fault fault = {MESH_PLUGIN_FINE, {""}};
    struct module_file file = {.bytes = NULL};
    const bool passed = path != NULL && module_file_read(&file, path, &fault) == MESH_OK &&
                        module_file_check_version(&file, &fault) == MESH_OK;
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
    for (size_t i = 0; i < table.count; i++) {
        mesh_reason why;
        if ((error = renames_check_module(node, table.modules[i], table.modules, table.count, &why)) != MESH_OK) {
            plugin_reject(fault, MESH_PLUGIN_BAD_MODULE, "%s", why.text);
            return error;
        }
    }
    error = runtime_add_modules(&node->runtime, table.modules, table.count, &clash);
    for (size_t i = 0; error == MESH_OK && i < table.count; i++) {
        check_note_purposes(node, table.modules[i]);
        schemas_on_register(&node->runtime, table.modules[i]->name);
    }
    if (error != MESH_OK)
        return plugin_reject_module(node, &table, clash, error, fault);
    renames_note_modules(node);
    capabilities_announce_store(&node->capabilities);
    return MESH_OK;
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
    plugin_image_accept(image);
    plugin_set_add(node->plugins, path, name, image);
    plugin_warn(node, image);
    return MESH_OK;
}

/* Makes a path independent of the working directory, if getcwd can name that. Symbolic links remain, so that a reload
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

/* Reads and validates the modules that a loaded plugin exports: see plugin_table.h. */
#include "node/api/plugin_table.h"

#include <dlfcn.h>
#include <inttypes.h>
#include <string.h>

#include "node/api/check.h"
#include "node/core/node.h"

static int plugin_check_entry(const mesh_plugin *p, struct plugin_fault *fault)
{
    if (p->magic != MESH_PLUGIN_MAGIC)
        return plugin_reject(fault, MESH_PLUGIN_OTHER_SIZE,
                             "its " MESH_PLUGIN_SYMBOL " does not begin with MESH_PLUGIN_MAGIC");
    if (p->version != MESH_PLUGIN_VERSION)
        return plugin_reject(fault, MESH_PLUGIN_OTHER_VERSION,
                             "built for version %" PRIu32 " of mesh/plugin.h, this program has version %u", p->version,
                             MESH_PLUGIN_VERSION);
    if (p->size != sizeof *p)
        return plugin_reject(fault, MESH_PLUGIN_OTHER_SIZE,
                             "its mesh_plugin has %" PRIu32 " bytes, this program's has %zu", p->size, sizeof *p);
    if (p->modules == NULL || p->count == 0 || p->count > MESH_PLUGIN_MODULES_MAX)
        return plugin_reject(fault, MESH_PLUGIN_BAD_MODULE, "it lists %" PRIu64 " modules, expected 1 to %u", p->count,
                             MESH_PLUGIN_MODULES_MAX);
    return MESH_OK;
}

int plugin_reject_module(const struct plugin_table *p, size_t at, int error, struct plugin_fault *fault)
{
    const mesh_module *m = p->modules[at];
    mesh_reason why;
    if (m == NULL)
        plugin_reject(fault, MESH_PLUGIN_BAD_MODULE, "module %zu of %zu is NULL", at + 1, p->count);
    else if (!runtime_accepts_module_size(m->size))
        plugin_reject(fault, MESH_PLUGIN_BAD_MODULE,
                      "module %zu of %zu has a mesh_module of %zu bytes, this program's has %zu", at + 1, p->count,
                      m->size, sizeof *m);
    else if (error == MESH_EBADNAME)
        plugin_reject(fault, MESH_PLUGIN_BAD_MODULE, "module %zu of %zu: %s", at + 1, p->count, mesh_strerror(error));
    else
        plugin_reject(fault, MESH_PLUGIN_BAD_MODULE, "module %s: %s", m->name,
                      check_module(NULL, m, &why) != MESH_OK ? why.text : mesh_strerror(error));
    return error;
}

static bool plugin_lists(const struct plugin_table *table, const mesh_module *module)
{
    size_t at = 0;
    while (at < table->count && table->modules[at] != module)
        at++;
    return at < table->count;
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
            if (entries[i] != &in_c || !plugin_lists(table, in_c.modules[at]))
                table->modules[table->count++] = entries[i]->modules[at];
    }
    if (table->count == 0)
        return plugin_reject(fault, MESH_PLUGIN_NO_SYMBOL,
                             "it exports no " MESH_PLUGIN_SYMBOL
                             ": expected MESH_ACTOR(...) or MESH_PLUGIN(...) in its source");
    for (size_t at = 0; at < table->count; at++) {
        const int error = check_module(node, table->modules[at], NULL);
        if (error != MESH_OK)
            return plugin_reject_module(table, at, error, fault);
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

/* Collects completion names from the node, its loaded shared objects and the local epmd. */
#include "cli/commands/shell.h"

#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <mesh.h>
#include <mesh/admin.h>

#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "cli/shell/modules.h"

enum { COMPLETER_MODULES_PER_FILE = 64 };

/* Adds the module names of a shared object that is already loaded and stays loaded. */
static void completer_add_modules(struct completer *c, const char *file)
{
    char path[4096];
    snprintf(path, sizeof path, "%s%s", strchr(file, '/') != NULL ? "" : "./", file); /* like mesh_load_modules */
    void *object = dlopen(path, RTLD_NOW | RTLD_NOLOAD);
    const mesh_plugin *p = object != NULL ? dlsym(object, MESH_PLUGIN_SYMBOL) : NULL;
    for (uint64_t i = 0; p != NULL && i < p->count && i < COMPLETER_MODULES_PER_FILE; i++)
        if (!bytes_text_is_among(p->modules[i]->name, shell_modules, SHELL_MODULES))
            c->modules[c->module_count++] = p->modules[i]->name;
    if (object != NULL)
        dlclose(object);
}

void completer_init(struct completer *c, mesh_node *node, const struct resolved *r)
{
    const struct setting_value *files = &r->settings.values[SETTING_MODULES];
    *c = (struct completer){
        .node = node,
        .modules = must_calloc(SHELL_MODULES + files->count * COMPLETER_MODULES_PER_FILE, sizeof *c->modules),
        .use_epmd = r->node[0] != '\0' && !settings_on(&r->settings, SETTING_NO_EPMD),
        .epmd_port = (uint16_t)settings_number(&r->settings, SETTING_EPMD_PORT)};
    for (; c->module_count < SHELL_MODULES; c->module_count++)
        c->modules[c->module_count] = shell_modules[c->module_count];
    for (size_t i = 0; i < files->count; i++)
        completer_add_modules(c, files->list[i]);
}

void completer_fini(struct completer *c)
{
    free(c->modules);
}

/* Stores the local nodes that are not connected in *names, which the caller frees. Returns their number. */
static size_t completer_find_unconnected(const struct completer *c, const mesh_names *connected,
                                         char (**names)[MESH_NAME_SIZE])
{
    const char *host = strchr(mesh_node_name(c->node), '@');
    mesh_names *local = NULL;
    size_t count = 0;
    *names = NULL;
    if (c->use_epmd && mesh_epmd_names(NULL, c->epmd_port, &local, NULL) == MESH_OK && local->count > 0)
        *names = must_calloc(local->count, sizeof **names);
    for (size_t i = 0; *names != NULL && i < local->count; i++) {
        snprintf((*names)[count], sizeof **names, "%s%s", local->name[i], host);
        count += connected == NULL || !bytes_text_is_among((*names)[count], connected->name, connected->count);
    }
    mesh_names_free(local);
    return count;
}

void completer_complete(const struct completer *c, const struct shell_session *session, struct shell_tree *tree,
                        const char *text, size_t len, struct shell_candidates *out)
{
    mesh_names *capabilities = NULL, *connected = NULL, nodes = {0, NULL};
    char(*names)[MESH_NAME_SIZE];
    mesh_all_capabilities(c->node, &capabilities);
    mesh_nodes(c->node, false, &connected);
    const size_t others = completer_find_unconnected(c, connected, &names),
                 first = connected != NULL ? connected->count : 0;
    nodes.name = must_calloc(first + others + 1, sizeof *nodes.name);
    nodes.count = first + others;
    for (size_t i = 0; i < nodes.count; i++)
        nodes.name[i] = i < first ? connected->name[i] : names[i - first];
    const struct shell_names completer = {capabilities, &nodes, c->modules, c->module_count};
    shell_complete(session, &completer, tree, text, len, out);
    free(nodes.name);
    free(names);
    mesh_names_free(connected);
    mesh_names_free(capabilities);
}

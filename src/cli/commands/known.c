/* Names for completion: see known.h. */
#include "cli/commands/known.h"

#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <mesh.h>
#include <mesh/admin.h>

#include "shell/modules.h"

enum { MODULES_OF_A_FILE = 64 };

/* Adds the names of a shared object's modules. It has been loaded, and stays so. */
static void known_learn_modules(struct known *k, const char *file)
{
    char path[4096];
    snprintf(path, sizeof path, "%s%s", strchr(file, '/') != NULL ? "" : "./", file); /* as mesh_load_modules has it */
    void *object = dlopen(path, RTLD_NOW | RTLD_NOLOAD);
    const mesh_plugin *p = object != NULL ? dlsym(object, MESH_PLUGIN_SYMBOL) : NULL;
    for (uint64_t i = 0; p != NULL && i < p->count && i < MODULES_OF_A_FILE; i++)
        k->modules[k->module_count++] = p->modules[i]->name;
    if (object != NULL)
        dlclose(object);
}

void known_init(struct known *k, mesh_node *node, const struct resolved *r)
{
    const struct setting_value *files = &r->settings.values[SETTING_MODULES];
    *k = (struct known){.node = node,
                        .modules = calloc(SHELL_MODULES + files->count * MODULES_OF_A_FILE, sizeof *k->modules),
                        .ask_epmd = r->node[0] != '\0' && !settings_on(&r->settings, SETTING_NO_EPMD),
                        .epmd_port = (uint16_t)settings_number(&r->settings, SETTING_EPMD_PORT)};
    if (k->modules == NULL)
        return;
    for (; k->module_count < SHELL_MODULES; k->module_count++)
        k->modules[k->module_count] = shell_modules[k->module_count];
    for (size_t i = 0; i < files->count; i++)
        known_learn_modules(k, files->list[i]);
}

void known_fini(struct known *k)
{
    free(k->modules);
}

static bool known_is_among(const char *name, const mesh_names *names)
{
    for (size_t i = 0; names != NULL && i < names->count; i++)
        if (strcmp(names->name[i], name) == 0)
            return true;
    return false;
}

/* The nodes of this machine that are not among the connected ones: count of them, each in a row of the caller's. */
static size_t known_find_others(const struct known *k, const mesh_names *connected, char (**rows)[MESH_NAME_SIZE])
{
    const char *host = strchr(mesh_node_name(k->node), '@');
    mesh_names *local = NULL;
    size_t count = 0;
    *rows = NULL;
    if (k->ask_epmd && mesh_epmd_names(NULL, k->epmd_port, &local, NULL) == MESH_OK && local->count > 0)
        *rows = calloc(local->count, sizeof **rows);
    for (size_t i = 0; *rows != NULL && i < local->count; i++) {
        snprintf((*rows)[count], sizeof **rows, "%s%s", local->name[i], host);
        count += !known_is_among((*rows)[count], connected);
    }
    mesh_names_free(local);
    return count;
}

void known_complete(const struct known *k, const struct shell_session *session, struct shell_tree *tree,
                    const char *text, size_t len, struct shell_candidates *out)
{
    mesh_names *capabilities = NULL, *connected = NULL, nodes = {0, NULL};
    char(*rows)[MESH_NAME_SIZE];
    mesh_all_capabilities(k->node, &capabilities);
    mesh_nodes(k->node, false, &connected);
    const size_t others = known_find_others(k, connected, &rows), first = connected != NULL ? connected->count : 0;
    nodes.name = calloc(first + others + 1, sizeof *nodes.name);
    if (nodes.name != NULL)
        nodes.count = first + others;
    for (size_t i = 0; i < nodes.count; i++)
        nodes.name[i] = i < first ? connected->name[i] : rows[i - first];
    const struct shell_known known = {capabilities, &nodes, k->modules, k->module_count};
    shell_complete(session, &known, tree, text, len, out);
    free(nodes.name);
    free(rows);
    mesh_names_free(connected);
    mesh_names_free(capabilities);
}

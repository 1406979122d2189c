/* Compares the node's libraries with their files. Those inside the project are compared by their contents, because
 * many builds link them again without a change. */
#include "cli/dev/libraries.h"

#include <dlfcn.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "actor/loader/module_file.h"
#include "base/util/alloc.h"
#include "base/util/array.h"
#include "base/util/reason.h"
#include "cli/dev/watch.h"

static uint64_t dev_libraries_hash(const char *path)
{
    struct module_file file;
    struct plugin_fault fault;
    const uint64_t hash = module_file_read(&file, path, &fault) == MESH_OK ? file.id.hash : 0;
    module_file_fini(&file);
    return hash;
}

static void dev_libraries_add(struct dev_libraries *l, const char *path, bool is_replaced)
{
    char here[PATH_MAX];
    struct stat s;
    for (size_t i = 0; i < l->count; i++)
        if (strcmp(l->at[i].path, path) == 0)
            return;
    struct dev_library library = {.path = must_strdup(path)};
    if (!is_replaced && stat(path, &s) == 0) {
        library.stamp = dev_watch_stamp(&s);
        if (getcwd(here, sizeof here) != NULL && strncmp(path, here, strlen(here)) == 0)
            library.hash = dev_libraries_hash(path);
    }
    if (l->count == l->capacity)
        ARRAY_MUST_GROW(l->at, l->capacity, 16);
    l->at[l->count++] = library;
}

/* Reads "ADDRESSES PERMISSIONS OFFSET DEVICE INODE PATH", which " (deleted)" may follow. Source: proc(5). */
static void dev_libraries_read_mapping(struct dev_libraries *l, char *line)
{
    char *path = strchr(line, '/'), *deleted = strstr(line, " (deleted)\n");
    if (path == NULL || strstr(line, " r-xp ") == NULL)
        return;
    *(deleted != NULL ? deleted : strchrnul(path, '\n')) = '\0';
    if (strcmp(strrchr(path, '/'), "/mesh") != 0) /* a new program needs a new `mesh dev` too */
        dev_libraries_add(l, path, deleted != NULL);
    /* A new version of libgame.so.1.2 has another name, and only the link libgame.so.1 changes. */
    char *version = strstr(strrchr(path, '/'), ".so.");
    for (char *dot; version != NULL && (dot = strrchr(version + strlen(".so."), '.')) != NULL;) {
        *dot = '\0';
        dev_libraries_add(l, path, false);
    }
}

void dev_libraries_learn(struct dev_libraries *l, pid_t node)
{
    char line[PATH_MAX + 128];
    snprintf(line, sizeof line, "/proc/%ld/maps", (long)node);
    FILE *maps = fopen(line, "re");
    if (maps == NULL)
        return;
    while (fgets(line, sizeof line, maps) != NULL)
        dev_libraries_read_mapping(l, line);
    fclose(maps);
}

bool dev_libraries_scan(struct dev_libraries *l)
{
    bool differs = false;
    struct stat s;
    for (size_t i = 0; i < l->count; i++) {
        struct dev_library *library = &l->at[i];
        if (stat(library->path, &s) != 0 || dev_watch_stamp(&s) == library->stamp)
            continue;
        library->stamp = dev_watch_stamp(&s);
        library->has_changed = library->hash == 0 || dev_libraries_hash(library->path) != library->hash;
        differs = true;
    }
    return differs;
}

const char *dev_libraries_first_change(const struct dev_libraries *l)
{
    for (size_t i = 0; i < l->count; i++)
        if (l->at[i].has_changed)
            return l->at[i].path;
    return NULL;
}

/* Whether this program itself has loaded a library. Such a library is bound before any module is loaded, and so uses no
 * module's symbols. */
static bool dev_libraries_is_of_program(const char *path)
{
    void *handle = dlopen(path, RTLD_LAZY | RTLD_NOLOAD);
    return handle != NULL && dlclose(handle) == 0;
}

static void dev_libraries_check_module(struct dev_libraries *l, const struct elf_object *module)
{
    for (size_t i = 0; i < l->count; i++) {
        const char *path = l->at[i].path;
        struct module_file file;
        struct plugin_fault fault;
        if (dev_libraries_is_of_program(path))
            continue;
        const char *name =
            module_file_read(&file, path, &fault) == MESH_OK ? elf_find_binding(&file.elf, module) : NULL;
        if (name != NULL)
            reason_fail(&l->binding, "the library %s uses %s of a module", path, name);
        module_file_fini(&file);
    }
}

bool dev_libraries_find_binding(struct dev_libraries *l, const struct dev_words *modules)
{
    for (size_t i = 0; i < modules->count && l->binding.text[0] == '\0'; i++) {
        struct module_file file;
        struct plugin_fault fault;
        if (module_file_read(&file, modules->at[i], &fault) == MESH_OK)
            dev_libraries_check_module(l, &file.elf);
        module_file_fini(&file);
    }
    return l->binding.text[0] != '\0';
}

void dev_libraries_clear(struct dev_libraries *l)
{
    for (size_t i = 0; i < l->count; i++)
        free(l->at[i].path);
    free(l->at);
    *l = (struct dev_libraries){.at = NULL};
}

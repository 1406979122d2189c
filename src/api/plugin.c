/* mesh_load_modules: validates a plugin (shared object), loads it and registers its modules, or explains why not. */
#include <mesh/plugin.h>

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <mesh/admin.h>

#include "api/check.h"
#include "api/elf.h"
#include "node/node.h"
#include "runtime/typed_state.h"

/* The caller's out-parameters for a rejection; either may be NULL. */
struct plugin_report {
    mesh_plugin_problem *problem;
    mesh_reason *reason;
};

static int plugin_reject(const struct plugin_report *v, mesh_plugin_problem problem, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

static int plugin_reject(const struct plugin_report *v, mesh_plugin_problem problem, const char *format, ...)
{
    if (v->problem != NULL)
        *v->problem = problem;
    if (v->reason != NULL) {
        va_list args;
        va_start(args, format);
        vsnprintf(v->reason->text, sizeof v->reason->text, format, args);
        va_end(args);
    }
    return MESH_EPLUGIN;
}

/* ---- Checking the file ---- */

/* Reads up to size bytes at offset, stopping only at the end of the file. Returns the count, or -1 with errno set. */
static ssize_t plugin_read_at(int fd, void *buffer, size_t size, uint64_t offset)
{
    size_t got = 0;
    while (got < size) {
        ssize_t n = pread(fd, (char *)buffer + got, size - got, (off_t)(offset + got));
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return -1;
        if (n == 0)
            break;
        got += (size_t)n;
    }
    return (ssize_t)got;
}

static mesh_plugin_problem plugin_check_bytes(int fd, uint64_t file_bytes)
{
    unsigned char header[ELF_HEADER_BYTES], segments[ELF_SEGMENTS_MAX * ELF_SEGMENT_BYTES];
    struct elf_table table;
    ssize_t got = plugin_read_at(fd, header, sizeof header, 0);
    if (got < 0)
        return MESH_PLUGIN_NOT_FOUND;
    mesh_plugin_problem problem = elf_check_header((mesh_bytes){header, (size_t)got}, file_bytes, &table);
    if (problem != MESH_PLUGIN_FINE)
        return problem;
    got = plugin_read_at(fd, segments, table.bytes, table.offset);
    if (got < 0)
        return MESH_PLUGIN_NOT_FOUND;
    return (size_t)got == table.bytes ? elf_check_segments((mesh_bytes){segments, table.bytes}, file_bytes)
                                      : MESH_PLUGIN_TRUNCATED;
}

static int plugin_check_file(const char *path, const struct plugin_report *v)
{
    struct stat s;
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK); /* do not block on a FIFO; it is rejected below */
    if (fd < 0)
        return plugin_reject(v, MESH_PLUGIN_NOT_FOUND, "%s", strerror(errno));
    mesh_plugin_problem problem = MESH_PLUGIN_NOT_FOUND;
    if (fstat(fd, &s) == 0) {
        if (!S_ISREG(s.st_mode))
            errno = S_ISDIR(s.st_mode) ? EISDIR : ENOEXEC;
        else
            problem = plugin_check_bytes(fd, (uint64_t)s.st_size);
    }
    int error = errno;
    close(fd);
    switch (problem) {
    case MESH_PLUGIN_FINE:
        return MESH_OK;
    case MESH_PLUGIN_NOT_FOUND:
        return plugin_reject(v, problem, "%s", strerror(error));
    case MESH_PLUGIN_NOT_ELF:
        return plugin_reject(v, problem, "not an ELF file: expected a shared object, built with -shared");
    case MESH_PLUGIN_TRUNCATED:
        return plugin_reject(v, problem, "the file is truncated: it has %" PRIu64 " bytes, fewer than its headers say",
                             (uint64_t)s.st_size);
    default:
        return plugin_reject(v, problem, "not a shared object for this kind of machine");
    }
}

int mesh_check_plugin_file(const char *path, mesh_reason *why)
{
    const struct plugin_report v = {NULL, why};
    plugin_reject(&v, MESH_PLUGIN_FINE, "%s", "");
    return path != NULL && plugin_check_file(path, &v) == MESH_OK ? MESH_OK : MESH_EINVAL;
}

/* ---- Loading and registering ---- */

static int plugin_check_entry(const mesh_plugin *p, const struct plugin_report *v)
{
    if (p->magic != MESH_PLUGIN_MAGIC)
        return plugin_reject(v, MESH_PLUGIN_OTHER_SIZE,
                             "its " MESH_PLUGIN_SYMBOL " does not begin with MESH_PLUGIN_MAGIC");
    if (p->version != MESH_PLUGIN_VERSION)
        return plugin_reject(v, MESH_PLUGIN_OTHER_VERSION,
                             "built for version %" PRIu32 " of mesh/plugin.h, this program has version %u", p->version,
                             MESH_PLUGIN_VERSION);
    if (p->size != sizeof *p)
        return plugin_reject(v, MESH_PLUGIN_OTHER_SIZE, "its mesh_plugin has %" PRIu32 " bytes, this program's has %zu",
                             p->size, sizeof *p);
    if (p->modules == NULL || p->count == 0 || p->count > MESH_PLUGIN_MODULES_MAX)
        return plugin_reject(v, MESH_PLUGIN_BAD_MODULE, "it lists %" PRIu64 " modules, expected 1 to %u", p->count,
                             MESH_PLUGIN_MODULES_MAX);
    return MESH_OK;
}

/* Returns the text of an error of check_module: the fault in the module's field table, if it has one. */
static const char *plugin_explain(const mesh_module *given, int error, mesh_reason *why)
{
    const mesh_module m = runtime_read_module(given);
    return typed_state_check(&m, why) != MESH_OK ? why->text : mesh_strerror(error);
}

static int plugin_reject_module(const mesh_plugin *p, size_t at, int error, const struct plugin_report *v)
{
    const mesh_module *m = p->modules[at];
    mesh_reason why;
    if (m == NULL)
        plugin_reject(v, MESH_PLUGIN_BAD_MODULE, "module %zu of %" PRIu64 " is NULL", at + 1, p->count);
    else if (!runtime_accepts_module_size(m->size))
        plugin_reject(v, MESH_PLUGIN_BAD_MODULE,
                      "module %zu of %" PRIu64 " has a mesh_module of %zu bytes, this program's has %zu", at + 1,
                      p->count, m->size, sizeof *m);
    else if (error == MESH_EBADNAME)
        plugin_reject(v, MESH_PLUGIN_BAD_MODULE, "module %zu of %" PRIu64 ": %s", at + 1, p->count,
                      mesh_strerror(error));
    else
        plugin_reject(v, MESH_PLUGIN_BAD_MODULE, "module %s: %s", m->name, plugin_explain(m, error, &why));
    return error;
}

static int plugin_add(mesh_node *node, const mesh_plugin *p, const struct plugin_report *v)
{
    int error;
    for (size_t i = 0; i < p->count; i++) {
        error = check_module(node, p->modules[i]);
        if (error != MESH_OK)
            return plugin_reject_module(p, i, error, v);
    }
    size_t clash = 0;
    error = runtime_add_modules(&node->runtime, p->modules, p->count, &clash);
    if (error == MESH_OK && node->durable.store != NULL)
        capabilities_announce_store(&node->capabilities);
    return error != MESH_OK ? plugin_reject_module(p, clash, error, v) : MESH_OK;
}

/* Registers the modules of MESH_PLUGIN and those of MESH_ACTOR as one list. */
static int plugin_add_object(mesh_node *node, void *object, const struct plugin_report *v)
{
    const mesh_plugin *(*actors)(void);
    const void *symbol = dlsym(object, MESH_PLUGIN_ACTORS_SYMBOL);
    memcpy(&actors, &symbol, sizeof actors);
    const mesh_plugin *tables[] = {dlsym(object, MESH_PLUGIN_SYMBOL), actors != NULL ? actors() : NULL};
    const mesh_module *modules[2 * MESH_PLUGIN_MODULES_MAX];
    mesh_plugin all = {.modules = modules};
    for (size_t i = 0; i < 2; i++) {
        const int error = tables[i] != NULL ? plugin_check_entry(tables[i], v) : MESH_OK;
        if (error != MESH_OK)
            return error;
        for (size_t at = 0; tables[i] != NULL && at < tables[i]->count; at++)
            modules[all.count++] = tables[i]->modules[at];
    }
    if (all.count == 0)
        return plugin_reject(v, MESH_PLUGIN_NO_SYMBOL,
                             "it exports no " MESH_PLUGIN_SYMBOL ": expected MESH_PLUGIN(...) in its source");
    return plugin_add(node, &all, v);
}

/* Makes this library's symbols global, so that a plugin can resolve them. They are hidden if the host program loaded
 * the library with RTLD_LOCAL. */
static void plugin_export_library(void)
{
    Dl_info library;
    void *object = dladdr((const void *)(uintptr_t)mesh_load_modules, &library) != 0
                       ? dlopen(library.dli_fname, RTLD_NOW | RTLD_NOLOAD | RTLD_GLOBAL)
                       : NULL;
    if (object != NULL)
        dlclose(object); /* drops only the extra reference */
}

int mesh_load_modules(mesh_node *node, const char *path, mesh_plugin_problem *problem, mesh_reason *reason)
{
    if (is_stopped(node))
        return MESH_ESTOPPED;
    struct plugin_report v = {NULL, reason};
    v.problem = problem;
    char file[PATH_MAX];
    if (node == NULL || path == NULL || path[0] == '\0')
        return MESH_EINVAL;
    plugin_reject(&v, MESH_PLUGIN_FINE, "%s", "");
    /* Prefix "./" so that dlopen does not search the library path. */
    int len = snprintf(file, sizeof file, "%s%s", strchr(path, '/') != NULL ? "" : "./", path);
    if (len < 0 || (size_t)len >= sizeof file)
        return plugin_reject(&v, MESH_PLUGIN_NOT_FOUND, "%s", strerror(ENAMETOOLONG));
    int error = plugin_check_file(file, &v);
    if (error != MESH_OK)
        return error;
    plugin_export_library();
    void *object = dlopen(file, RTLD_NOW | RTLD_LOCAL);
    if (object == NULL) {
        const char *why = dlerror();
        const bool named = strncmp(why, file, (size_t)len) == 0 && strncmp(why + len, ": ", 2) == 0;
        return plugin_reject(&v, MESH_PLUGIN_NOT_LOADABLE, "%s",
                             named ? why + len + 2 : why); /* omit the path, which the caller knows */
    }
    error = plugin_add_object(node, object, &v);
    if (error != MESH_OK)
        dlclose(object); /* nothing was registered; an accepted plugin is never unloaded */
    return error;
}

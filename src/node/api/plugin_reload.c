/* mesh_reload_files: reads a node's plugins again, and replaces the modules of those that have changed.
 *
 * All files are read first. The changed ones are then opened twice by the same function: in a child process, which may
 * crash or hang, and only then in this one. One call of mesh_replace_modules takes the modules of all files. Runs on
 * the caller's thread, under plugin_image_lock. */
#include <mesh/plugin.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <mesh/reload.h>

#include "actor/loader/canary.h"
#include "actor/loader/plugin_set.h"
#include "actor/runtime/modules.h"
#include "base/util/alloc.h"
#include "base/util/log/limits.h"
#include "base/util/reason.h"
#include "node/api/check.h"
#include "node/api/plugin_table.h"
#include "node/core/node.h"
#include "node/core/running_nodes.h"

enum { PLUGIN_RELOAD_CANARY_MS = 10000 };

struct plugin_reload_file {
    struct plugin_entry *entry;
    struct module_file contents;
    bool changed;               /* the file has changed, or is unreadable */
    struct plugin_image *image; /* the image to run; NULL until it is open */
    struct plugin_table before, after;
};

struct plugin_reload {
    mesh_node *node;
    const mesh_reload_options *options; /* may be NULL */
    size_t count, changed;
    struct plugin_reload_file *files;
};

/* Rejects a valid file whose change a running node cannot follow. */
static int plugin_reload_needs_restart(struct plugin_fault *fault, const char *why)
{
    plugin_reject(fault, MESH_PLUGIN_NOT_LOADABLE, "it cannot be reloaded, because %s; restart the node", why);
    return MESH_EINVAL;
}

static int plugin_reload_read(const mesh_node *node, struct plugin_reload_file *f, struct plugin_fault *fault)
{
    const struct plugin_image *current = f->entry->image;
    const int rc = module_file_read(&f->contents, f->entry->path, fault);
    f->changed = rc != MESH_OK || f->contents.id.hash != current->id.hash;
    if (rc != MESH_OK)
        return rc;
    if (f->changed && f->contents.elf.unfinished)
        return plugin_reject(fault, MESH_PLUGIN_TRUNCATED, "the file is incomplete: its section headers are invalid");
    if (f->changed && current->pinned != NULL)
        return plugin_reload_needs_restart(fault, current->pinned);
    if (f->changed && f->contents.elf.uses_origin)
        return plugin_reload_needs_restart(fault, "it uses $ORIGIN");
    return plugin_table_read(node, current, &f->before, fault);
}

static bool plugin_reload_lists(const struct plugin_reload *r, bool after, const char *name)
{
    for (size_t i = 0; i < r->count; i++) {
        const struct plugin_table *table = after ? &r->files[i].after : &r->files[i].before;
        for (size_t at = 0; at < table->count; at++)
            if (strcmp(table->modules[at]->name, name) == 0)
                return true;
    }
    return false;
}

/* A module may move to another of the files, but not disappear: its processes would keep the old code unnoticed. */
static int plugin_reload_check_kept(const struct plugin_reload *r, const struct plugin_reload_file *f,
                                    struct plugin_fault *fault)
{
    char why[MESH_NAME_SIZE + 32];
    for (size_t at = 0; f->changed && at < f->before.count; at++) {
        if (!plugin_reload_lists(r, true, f->before.modules[at]->name)) {
            snprintf(why, sizeof why, "it lacks the module %s", f->before.modules[at]->name);
            return plugin_reload_needs_restart(fault, why);
        }
    }
    return MESH_OK;
}

/* Loads the changed files and reads all tables. It takes no lock of the node, because the child process that tries the
 * files first (the canary) runs it too. */
static int plugin_reload_open(struct plugin_reload *r, struct canary_result *result)
{
    for (result->at = 0; result->at < r->count; result->at++) {
        struct plugin_reload_file *f = &r->files[result->at];
        if (!f->changed)
            f->image = f->entry->image;
        else if (plugin_image_open(f->entry->path, f->entry->name, &f->contents, PLUGIN_IMAGE_RELOAD, &f->image,
                                   &result->fault) != MESH_OK)
            return MESH_EPLUGIN;
        if (plugin_table_read(r->node, f->image, &f->after, &result->fault) != MESH_OK)
            return MESH_EPLUGIN;
    }
    for (result->at = 0; result->at < r->count; result->at++) {
        const int rc = plugin_reload_check_kept(r, &r->files[result->at], &result->fault);
        if (rc != MESH_OK)
            return rc;
    }
    return MESH_OK;
}

/* As on a first load, a file cannot take the name of a module that the program itself has registered. */
static int plugin_reload_check_added(const struct plugin_reload *r, struct canary_result *result)
{
    for (result->at = 0; result->at < r->count; result->at++) {
        const struct plugin_reload_file *f = &r->files[result->at];
        for (size_t at = 0; f->changed && at < f->after.count; at++) {
            const char *name = f->after.modules[at]->name;
            if (!plugin_reload_lists(r, false, name) && runtime_module(&r->node->runtime, name) != NULL) {
                plugin_reject_module(NULL, &f->after, at, MESH_EEXISTS, &result->fault);
                return MESH_EPLUGIN;
            }
        }
    }
    return MESH_OK;
}

/* Replaces the modules, including those of unchanged files, so that processes which have refused them try again. */
static int plugin_reload_replace(const struct plugin_reload *r, mesh_reason *reason)
{
    size_t total = 0, count = 0;
    for (size_t i = 0; i < r->count; i++)
        total += r->files[i].after.count;
    if (total == 0)
        return MESH_OK;
    const mesh_module **modules = must_calloc(total, sizeof(const mesh_module *));
    for (size_t i = 0; i < r->count; i++)
        for (size_t at = 0; at < r->files[i].after.count; at++)
            if (!plugin_lists(modules, count, r->files[i].after.modules[at])) /* two paths may lead to one file */
                modules[count++] = r->files[i].after.modules[at];
    const int rc = mesh_replace_modules_with(r->node, modules, count, r->options, reason);
    free(modules);
    return rc;
}

static int plugin_reload_open_in_child(void *context, struct canary_result *result)
{
    running_nodes_clear();
    return plugin_reload_open(context, result);
}

static int plugin_reload_try(struct plugin_reload *r, uint32_t timeout_ms, struct canary_result *result)
{
    struct plugin_set *set = r->node->plugins;
    if (set->versions >= MESH_RELOADS_MAX) {
        plugin_reject(&result->fault, MESH_PLUGIN_NOT_LOADABLE, "the node has loaded %d versions; restart it",
                      MESH_RELOADS_MAX);
        return limit_refuse(r->node->runtime.limits, LIMIT_RELOADS, MESH_ELIMIT);
    }
    const int rc = canary_run(plugin_reload_open_in_child, r, timeout_ms, &r->node->runtime.stopping, result);
    set->versions += rc == MESH_OK;
    return rc;
}

/* Reads, tries and loads all files. On failure, result->at is the file at fault, or r->count if there is none. */
static int plugin_reload_run(struct plugin_reload *r, uint32_t timeout_ms, struct canary_result *result)
{
    int rc = MESH_OK;
    for (result->at = 0; result->at < r->count; result->at++) {
        rc = plugin_reload_read(r->node, &r->files[result->at], &result->fault);
        if (rc != MESH_OK)
            return rc;
        r->changed += r->files[result->at].changed;
    }
    if (r->changed > 0)
        rc = plugin_reload_try(r, timeout_ms, result);
    rc = rc ? rc : plugin_reload_open(r, result);
    rc = rc ? rc : plugin_reload_check_added(r, result);
    return rc ? rc : plugin_reload_replace(r, &result->fault.reason);
}

static void plugin_reload_finish_file(mesh_node *node, struct plugin_reload_file *f, bool succeeded, bool is_dry)
{
    if (f->changed && succeeded && !is_dry) {
        plugin_image_accept(f->image);
        plugin_image_retire(atomic_exchange(&f->entry->image, f->image));
        log_write(&node->runtime.log, MESH_LOG_INFO, "module file reloaded",
                  log_bytes("file", mesh_str(f->entry->path)), log_name("build", mesh_str(f->image->build.id)));
        plugin_warn(node, f->image);
    } else if (f->changed) {
        f->entry->failed_reloads += !is_dry;
        if (f->image != NULL)
            plugin_image_discard(f->image);
    }
    module_file_fini(&f->contents);
}

static int plugin_reload_all(mesh_node *node, uint32_t timeout_ms, const mesh_reload_options *options, size_t *changed,
                             mesh_reason *reason)
{
    struct plugin_reload r = {.node = node, .options = options, .count = node->plugins->count};
    struct canary_result result = {.at = 0};
    struct plugin_entry *entry = node->plugins->first;
    r.files = must_calloc(r.count + 1, sizeof *r.files);
    for (size_t i = 0; i < r.count; i++, entry = entry->next)
        r.files[i].entry = entry;
    const int rc = plugin_reload_run(&r, timeout_ms, &result);
    if (rc == MESH_OK)
        *changed = r.changed;
    else if (result.at < r.count)
        reason_fail(reason, "%.200s: %.300s", r.files[result.at].entry->path, result.fault.reason.text);
    else
        *reason = result.fault.reason;
    for (size_t i = 0; i < r.count; i++)
        plugin_reload_finish_file(node, &r.files[i], rc == MESH_OK, options != NULL && options->dry_run);
    free(r.files);
    return rc;
}

static int plugin_reload_begin(mesh_node *node, uint32_t timeout_ms, const mesh_reload_options *options,
                               size_t *changed, mesh_reason *reason)
{
    if (!node->runtime.options.reloadable)
        return reason_set(reason, MESH_EINVAL, "the node is not reloadable: start it with --reloadable");
    if (atomic_exchange(&node->plugins->reloading, true))
        return reason_set(reason, MESH_EBUSY, "another reload of this node is running");
    plugin_image_lock();
    const int rc = plugin_reload_all(node, timeout_ms, options, changed, reason);
    plugin_image_unlock();
    node->plugins->reloading = false;
    return rc;
}

int mesh_reload_files(mesh_node *node, uint32_t timeout_ms, size_t *changed, mesh_reason *reason)
{
    return mesh_reload_files_with(node, timeout_ms, NULL, changed, reason);
}

int mesh_reload_files_with(mesh_node *node, uint32_t timeout_ms, const mesh_reload_options *options, size_t *changed,
                           mesh_reason *reason)
{
    mesh_reason why = {""};
    size_t count = 0;
    int rc = check_error(node);
    if (is_live(node) && (options == NULL || options->size == sizeof *options)) {
        rc = plugin_reload_begin(node, timeout_ms != 0 ? timeout_ms : PLUGIN_RELOAD_CANARY_MS, options, &count, &why);
        if (rc != MESH_OK && (options == NULL || !options->quiet))
            log_write(&node->runtime.log, MESH_LOG_WARN, "reload failed", log_bytes("reason", mesh_str(why.text)));
    }
    if (reason != NULL)
        *reason = why;
    if (changed != NULL && rc == MESH_OK)
        *changed = count;
    return rc;
}

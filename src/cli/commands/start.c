/* Node startup: converts the command line to settings, and the settings to node and cluster options. */
#include "cli/commands/start.h"

#include <dirent.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <mesh/cluster.h>

#include "base/util/reason.h"
#include "base/web/web_client.h"
#include "cli/config/options.h"
#include "cli/config/outside.h"
#include "cli/os/shutdown.h"
#include "cli/shell/functions.h"
#include "cli/text/notice.h"
#include "node/api/epmd_daemon.h"

int start_fail(const struct command *command, const char *what, const char *why)
{
    notice_print(MESH_LOG_ERROR, command->name, "%s%s%s", what, what[0] ? ": " : "", why);
    return EXIT_FAILED;
}

/* ---- Command line ---- */

const struct flag start_flags[] = {{"config", "FILE",
                                    "YAML configuration file; flags override it (see mesh check-config)",
                                    CLIENT_FIELD(resolved.file)},
                                   {0}};

int start_check(struct invocation *in)
{
    const struct command *command = in->client->command;
    struct resolved *r = &in->client->resolved;
    r->missing_cookie = RESOLVE_COOKIE_CREATED;
    int code = resolve(r, command);
    if (code == EXIT_DONE)
        code = resolve_start(r, command);
    notice_configure((mesh_log_level)settings_number(&r->settings, SETTING_LOG_LEVEL),
                     settings_number(&r->settings, SETTING_LOG_FORMAT) == SETTING_FORMAT_JSON);
    resolve_note_new_cookie(r, command);
    resolve_warn_mistakes(&r->settings, command->name);
    return code;
}

/* ---- Options ---- */

int start_report_stop(const struct command *command, int rc, uint64_t unsaved)
{
    char text[96];
    if (rc != MESH_OK) {
        /* This avoids exit, which would run the destructors of libraries that the stuck code still uses, and might wait
         * for that code. */
        shutdown_log_end(&notice_log, start_fail(command, "cannot stop the node", mesh_strerror(rc)));
        (void)shutdown_flush();
        _exit(EXIT_FAILED);
    }
    snprintf(text, sizeof text, "changes and messages that are lost: %" PRIu64 "; the log names them", unsaved);
    return unsaved > 0 ? start_fail(command, "stopped without saving", text) : EXIT_DONE;
}

int start_close_store(mesh_store *store, const struct command *command, int code)
{
    const int rc = mesh_store_close(store);
    const char *why = rc == MESH_ESYSTEM ? "its last merge has failed: nothing is lost, but keep all its files together"
                                         : mesh_strerror(rc);
    return rc == MESH_OK || code != EXIT_DONE ? code : start_fail(command, "cannot close the store", why);
}

int start_open_scratch(struct start_scratch *s, mesh_reason *reason)
{
    const char *parent = getenv("TMPDIR");
    char path[PATH_MAX + 16];
    s->store = NULL;
    snprintf(s->folder, sizeof s->folder, "%s/mesh-XXXXXX", parent != NULL && parent[0] == '/' ? parent : "/tmp");
    if (mkdtemp(s->folder) == NULL) {
        s->folder[0] = '\0';
        return reason_set(reason, MESH_ESYSTEM, "cannot create a temporary folder: set TMPDIR");
    }
    snprintf(path, sizeof path, "%s/empty.db", s->folder);
    return mesh_store_open(path, &s->store, reason);
}

void start_close_scratch(struct start_scratch *s)
{
    (void)mesh_store_close(s->store);
    DIR *files = opendir(s->folder);
    if (files == NULL)
        return;
    for (const struct dirent *file; (file = readdir(files)) != NULL;)
        (void)unlinkat(dirfd(files), file->d_name, 0);
    closedir(files);
    (void)rmdir(s->folder);
}

mesh_node_options start_options(const struct resolved *r, const mesh_store *store)
{
    struct settings_options options;
    options_init(&options, &r->settings);
    options.node.name = r->node[0] != '\0' ? r->node : NULL;
    options.node.store = store;
    return options.node;
}

/* ---- Startup ---- */

int start_traces(mesh_node *node, const struct settings *s, const struct command *command)
{
    struct settings_options options;
    mesh_reason reason;
    options_init(&options, s);
    if (mesh_trace_export(node, &options.trace, &reason) == MESH_OK)
        return EXIT_DONE;
    return start_fail(command, "--otlp", reason.text);
}

int start_services(mesh_node *node, const struct resolved *r, const struct command *command)
{
    struct outside_problem problem;
    if (!outside_add(node, r, true, &problem)) {
        resolve_print_problem(MESH_LOG_ERROR, r, command, problem.which, problem.line, &problem.reason);
        return EXIT_USAGE;
    }
    return r->settings.values[SETTING_SERVICES].count == 0 || web_client_load()
               ? EXIT_DONE
               : start_fail(command, "--service", "fetches need " WEB_CLIENT_LIBRARY);
}

int start_modules(mesh_node *node, const struct settings *s, const struct command *command, const char **skipped)
{
    const struct setting_value *modules = &s->values[SETTING_MODULES];
    mesh_reason reason;
    for (size_t i = 0; i < modules->count; i++) {
        const int rc = mesh_load_modules(node, modules->list[i], NULL, &reason);
        if (rc == MESH_ENOSTORE && skipped != NULL)
            *skipped = modules->list[i];
        else if (rc != MESH_OK)
            return start_fail(command, modules->list[i], reason.text);
    }
    return EXIT_DONE;
}

int start_join(mesh_node *node, const struct resolved *r, const struct command *command)
{
    const struct settings *s = &r->settings;
    struct settings_options options;
    mesh_reason reason;
    options_init(&options, s);
    options.cluster.cookie = r->cookie;
    options.cluster.old_cookie = r->old_cookie;
    epmd_daemon_start(&options.cluster, "/proc/self/exe"); /* this program need not be on the PATH */
    int rc = mesh_cluster_join(node, &options.cluster, &reason);
    if (rc == MESH_OK)
        return EXIT_DONE;
    start_fail(command, "", reason.text);
    return rc == MESH_EINVAL ? EXIT_USAGE : EXIT_FAILED;
}

int start_capabilities(mesh_node *node, const struct settings *s, const struct command *command)
{
    for (size_t i = 0; i < s->capability_count; i++) {
        const struct capability_setting *c = &s->capabilities[i];
        const mesh_capability_options options = {
            .size = sizeof options, .strategy = c->strategy, .shards = c->shards, .weight = c->weight};
        int rc = mesh_register_capability(node, c->name, &options);
        if (rc != MESH_OK)
            return start_fail(command, c->name,
                              rc == MESH_ENOMATCH ? "a module with saved states seems to have been renamed; the "
                                                    "warning \"definition refused\" says how to go on"
                                                  : mesh_strerror(rc));
        shell_await_capabilities(node, (const char *const[]){c->name}, 1);
    }
    return EXIT_DONE;
}

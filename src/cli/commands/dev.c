/* mesh dev: builds the project in the working directory, runs a node with its modules, and reloads them on every save.
 * This file reads the command line; cli/dev/ has the loop. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "cli/commands/invocation.h"
#include "cli/config/dev_folder.h"
#include "cli/dev/loop.h"

struct cli_dev {
    struct dev_watch watch;
    struct dev_build build;
    struct dev_node node;
    const char **paths; /* of --watch */
    bool fresh;
};

static const char cli_dev_description[] =
    "Runs make or CMake in this folder, and starts a node with the resulting modules, a store in .mesh/, and\n"
    "HTTP on 127.0.0.1:4000 or the next free port: the dashboard, WebSockets, and the files of page/ at /app/.\n"
    "Whenever a source file is saved, it builds and reloads, and the processes keep their state. It restarts the\n"
    "node if a reload cannot apply a valid build, or after a crash. Meanwhile, commands such as mesh call reach\n"
    "this node from the folder without flags.\n\n"
    "All flags of mesh run apply. With --name or --sname, the node can join a cluster.\n";

static const struct flag cli_dev_flags[] = {
    {"asan", NULL, "build and run the modules with AddressSanitizer and UBSan", FLAG_FIELD(struct cli_dev, build.asan)},
    {"fresh", NULL, "delete the store in .mesh/ first", FLAG_FIELD(struct cli_dev, fresh)},
    {"build", "COMMAND", "shell command that builds the modules (default: make, or else CMake)",
     FLAG_FIELD(struct cli_dev, build.command)},
    {"watch", "PATH", "further file or folder of sources to watch", FLAG_FIELD(struct cli_dev, paths)},
    {"module", "FILE", "module to load (repeatable; default: those that the build makes)", .kind = FLAG_SETTING},
    {"capability", "NAME", "capability to serve (repeatable; default: the names of those files)", .kind = FLAG_SETTING},
    {"http", "ADDRESS:PORT", "address of the page and the dashboard", .kind = FLAG_SETTING},
    {"config", "FILE", "YAML configuration file of the node", CLIENT_FIELD(resolved.file)},
    {0}};

static int cli_dev_add_roots(struct cli_dev *d)
{
    dev_words_add(&d->watch.roots, ".");
    for (const char **path = d->paths; *path != NULL; path++) {
        if (access(*path, R_OK) != 0)
            return command_usage_error(&command_dev, "--watch: %s: %s", *path, strerror(errno));
        size_t len = strlen(*path);
        while (len > 1 && (*path)[len - 1] == '/') /* make compares paths as text */
            len--;
        dev_words_add(&d->watch.roots, "%.*s", (int)len, *path);
    }
    return EXIT_DONE;
}

static int cli_dev_prepare(struct cli_dev *d)
{
    mesh_reason reason;
    if (d->build.command == NULL && !dev_build_has_project())
        return command_usage_error(
            &command_dev,
            "this folder has no Makefile or CMakeLists.txt: create a project with mesh new, or give --build");
    const int code = dev_node_configure(&d->node);
    if (code != EXIT_DONE)
        return code;
    if (d->fresh && !d->node.has_own_store)
        return command_usage_error(&command_dev, "--fresh: deletes only the store in .mesh/, so it excludes --store");
    if (!dev_folder_lock(d->node.resolved, &reason))
        return command_fail(&command_dev, "%s", reason.text);
    if (!dev_node_can_listen(&d->node))
        return EXIT_FAILED;
    if (d->fresh && !dev_folder_clear(DEV_FOLDER_STORE, &reason))
        return command_fail(&command_dev, "--fresh: %s", reason.text);
    return EXIT_DONE;
}

static int cli_dev_run(struct invocation *in)
{
    struct cli_dev *d = in->options;
    dev_node_init(&d->node, &in->client->resolved, in->setting_words);
    d->node.asan = d->build.asan;
    int code = cli_dev_add_roots(d);
    if (code == EXIT_DONE)
        code = cli_dev_prepare(d);
    if (code == EXIT_DONE)
        code = dev_loop_run(&d->watch, &d->build, &d->node);
    dev_node_fini(&d->node);
    dev_folder_remove_settings();
    dev_watch_fini(&d->watch);
    return code;
}

const struct command command_dev = {"dev",
                                    "[--asan] [--fresh] [--build COMMAND] [FLAGS]",
                                    "Build and run a project, and reload it on every save",
                                    cli_dev_description,
                                    .traits = COMMAND_SETTINGS | COMMAND_UNCHECKED_OUTPUT,
                                    .words.surplus = "expected only flags; run it in the folder of the project",
                                    .flags = cli_dev_flags,
                                    .options_size = sizeof(struct cli_dev),
                                    .run = cli_dev_run};

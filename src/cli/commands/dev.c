/* mesh dev: builds the project in the working directory when a source changes, reloads a node when a module changes,
 * and restarts a node that ends. The loop does one thing at a time, and acts on a change once two scans in a row agree,
 * so that it reads neither half of a save nor half of a checkout. */
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/os/os_clock.h"
#include "base/util/reason.h"
#include "base/util/retry_policy.h"
#include "cli/client/client.h"
#include "cli/commands/commands.h"
#include "cli/commands/invocation.h"
#include "cli/config/dev_folder.h"
#include "cli/config/sources.h"
#include "cli/dev/build.h"
#include "cli/dev/libraries.h"
#include "cli/dev/node.h"

/* ---- Asking the node to reload its modules, and printing the outcome ---- */

/* The reload runs in a child, because the admin client has threads, and `mesh dev` must stay free of
 * them to fork safely. */

enum {
    /* Code with a thread pool may hang in the canary of a reload. To restart soon, the canary gets the minimum
     * plus a multiple of the time that the node took to start. */
    DEV_RELOAD_MIN_CANARY_MS = 3000,
    DEV_RELOAD_CANARY_FACTOR = 4,
    DEV_RELOAD_CANARY_MS = 10000,
    DEV_RELOAD_SWITCH_MS = 500,
    DEV_RELOAD_CALL_MS = DEV_RELOAD_CANARY_MS + 5000,
    DEV_RELOAD_TIMEOUT_MS = DEV_RELOAD_CALL_MS + 3 * CLIENT_TIMEOUT_MS,
    DEV_RELOAD_SHOWN_BYTES = 256 << 10, /* differences beyond this size are not remembered, and so print each time */
};

/* A request and its outcome, in memory that the child shares. */
struct dev_reload {
    bool dry_run;        /* the request only compares types */
    uint64_t changed_ms; /* when the change was noticed, by os_now_ms */
    uint64_t build_ms;   /* the duration of the build, or 0 if there was none */
    uint64_t start_ms;   /* the duration of the node's start */
    bool is_refused;     /* the new types do not fit the saved data */
    mesh_reason why;
    size_t shown_len;
    char shown[DEV_RELOAD_SHOWN_BYTES]; /* the differences that earlier requests have printed */
};

static void dev_reload_print_differences(struct dev_reload *r, mesh_term reply)
{
    mesh_term list = {0}, one;
    mesh_bytes text;
    bool is_new, refuses;
    if (mesh_match(reply, "{:ok, %{differences: ~t}}", &list) != MESH_OK)
        (void)mesh_match(reply, "{:error, %{reason: ~t}}", &list);
    for (struct item_cursor at = items_of(list); items_next(&at, &one);) {
        if (mesh_match(one, "%{text: ~b, new: ~o, refuses: ~o}", &text, &is_new, &refuses) != MESH_OK)
            continue;
        const bool is_shown = memmem(r->shown, r->shown_len, text.data, text.len) != NULL;
        if (!is_shown || (is_new && mesh_match(one, "%{verdict: \"advice\"}") != MESH_OK))
            dev_say("%.*s", (int)text.len, (const char *)text.data);
        if (!is_shown && text.len <= sizeof r->shown - r->shown_len) {
            memcpy(r->shown + r->shown_len, text.data, text.len);
            r->shown_len += text.len;
        }
        r->is_refused |= refuses;
    }
}

static bool dev_reload_is_stuck(struct client *c)
{
    mesh_term row;
    bool is_stuck = false;
    LOCAL_BUF(value);
    if (client_try_call(c, c->target, "busy", client_no_args(), c->timeout_ms, &value, NULL))
        for (struct item_cursor at = items_of(mesh_buf_term(&value)); !is_stuck && items_next(&at, &row);)
            is_stuck = mesh_match(row, "%{stuck: true}") == MESH_OK;
    return is_stuck;
}

/* Finds a static variable that the versions of a module would share. The dynamic linker binds such a variable to its
 * first version, so the new code would see the old initial value. */
static bool dev_reload_find_shared_static(mesh_term files, mesh_bytes *symbol)
{
    mesh_term file;
    for (struct item_cursor at = items_of(files); items_next(&at, &file);)
        if (mesh_match(file, "%{shared_symbol: ~b}", symbol) == MESH_OK && symbol->len > 0)
            return true;
    return false;
}

static bool dev_reload_print(struct client *c, mesh_term reply, struct dev_reload *r)
{
    mesh_reason *why = &r->why;
    uint64_t changed, switched, waiting, refused, next_start;
    mesh_term refusal, files;
    mesh_bytes symbol;
    if (mesh_match(
            reply,
            "{:ok, %{changed: ~u, switched: ~u, waiting: ~u, refused: ~u, next_start: ~u, refusal: ~t, files: ~t}}",
            &changed, &switched, &waiting, &refused, &next_start, &refusal, &files) != MESH_OK)
        return reason_fail(why, "cannot reload: unexpected reply from the node");
    if (changed == 0) {
        dev_say("the code is unchanged");
        return true;
    }
    if (next_start > 0) /* a restart is the only way to end all these processes */
        return reason_fail(why, "processes that cannot switch, because their module has no snapshots: %" PRIu64,
                           next_start);
    if (waiting > 0 && dev_reload_is_stuck(c))
        return reason_fail(why, "a handler is stuck, so its process cannot switch");
    if (refused == 0 && dev_reload_find_shared_static(files, &symbol))
        return reason_fail(why, "without -fno-gnu-unique, a reload keeps the old values of C++ statics such as %.*s",
                           (int)symbol.len, (const char *)symbol.data);
    dev_say("reloaded in %.2f s, of which %.2f s to build; processes switched: %" PRIu64,
            (double)(os_now_ms() - r->changed_ms) / 1000, (double)r->build_ms / 1000, switched);
    if (waiting > 0)
        dev_say("processes that switch when they have finished a handler or sent a deferred reply: %" PRIu64, waiting);
    if (refused > 0) {
        char text[512];
        dev_say("processes that keep the old code, because the new code refuses their state: %" PRIu64
                "; the first is %s",
                refused, mesh_inspect_text(refusal, text, sizeof text));
        dev_say("let the new code read that state, or start again without it: mesh dev --fresh");
    }
    return true;
}

static bool dev_reload_call(struct client *c, struct dev_reload *r)
{
    const uint64_t canary_ms = DEV_RELOAD_MIN_CANARY_MS + DEV_RELOAD_CANARY_FACTOR * r->start_ms;
    mesh_reason reason;
    LOCAL_BUF(args);
    LOCAL_BUF(value);
    (void)mesh_build(&args, "[~u, ~u, %{strict: true, dry_run: ~o, quiet: true}]",
                     canary_ms < DEV_RELOAD_CANARY_MS ? canary_ms : DEV_RELOAD_CANARY_MS,
                     (uint64_t)DEV_RELOAD_SWITCH_MS, r->dry_run);
    const bool succeeded =
        client_try_call(c, c->target, "reload", mesh_buf_term(&args), DEV_RELOAD_CALL_MS, &value, &reason);
    dev_reload_print_differences(r, mesh_buf_term(&value));
    if (succeeded)
        return r->dry_run || dev_reload_print(c, mesh_buf_term(&value), r);
    mesh_bytes text = mesh_str(reason.text);
    (void)mesh_match(mesh_buf_term(&value), "{:error, %{text: ~b}}", &text);
    return reason_fail(&r->why, "cannot reload: %.*s", (int)text.len, (const char *)text.data);
}

static _Noreturn void dev_reload_in_child(struct dev_reload *r)
{
    struct client c;
    signal(SIGPIPE, SIG_IGN);
    env_unset_settings(); /* the variables would override the file */
    client_init(&c, &command_dev);
    c.resolved.file = DEV_FOLDER_SETTINGS;
    const bool applied = client_connect(&c) == EXIT_DONE && dev_reload_call(&c, r);
    (void)mesh_node_stop(c.node);
    _exit(applied ? EXIT_DONE : EXIT_FAILED);
}

/* Returns false and sets r->why if the reload has not applied the whole change. */
static bool dev_reload_run(struct dev_reload *r, bool dry_run)
{
    r->dry_run = dry_run;
    r->is_refused = false;
    r->why = (mesh_reason){"cannot reload: the node does not respond"};
    const pid_t child = dev_child_fork(SIGKILL);
    if (child == 0)
        dev_reload_in_child(r);
    return child > 0 && dev_child_await(child, DEV_RELOAD_TIMEOUT_MS) == EXIT_DONE;
}

/* ---- The loop ---- */

enum {
    DEV_LOOP_POLL_MS = 100,
    DEV_LOOP_IDLE_FACTOR = 5, /* in a large project, the pause is this many times as long as a scan */
    DEV_LOOP_MAX_PAUSE_MS = 2000,
    /* A node that ends is restarted at once. If it ends again before it is stable, the delay doubles. */
    DEV_LOOP_STABLE_MS = 10000,
    DEV_LOOP_FIRST_DELAY_MS = 1000,
    DEV_LOOP_MAX_DELAY_MS = 32000,
};

struct dev_loop {
    struct dev_watch *watch;
    struct dev_build *build;
    struct dev_node *node;
    struct dev_reload *reload;
    struct dev_words modules, loaded; /* the files at the last scan, and those that the node was started with */
    struct dev_libraries libraries;
    uint64_t outputs_stamp;          /* the stamp of the build's outputs, from which `modules` were selected */
    bool is_untried;                 /* a module or library has changed since the last build or reload */
    bool is_built;                   /* a build has succeeded */
    uint64_t changed_ms;             /* when the pending change was noticed; 0 if there is none */
    uint64_t started_ms, restart_ms; /* restart_ms: when to start a node again; 0 if only after a change */
    uint32_t restarts;               /* the restarts since the node was last stable */
    uint16_t shown_port;
};

/* Returns true if the module files or the node's libraries differ from the previous scan. */
static bool dev_loop_scan_modules(struct dev_loop *l)
{
    const struct setting_value *given = &l->node->resolved->settings.values[SETTING_MODULES];
    struct dev_words outputs = {0};
    uint64_t stamp = 0;
    struct stat s;
    dev_build_list_outputs(l->build, &outputs);
    if (given->count > 0) {
        dev_words_clear(&l->modules);
        for (size_t i = 0; i < given->count; i++)
            dev_words_add(&l->modules, "%s", dev_build_find_output(&outputs, given->list[i]));
    }
    const struct dev_words *files = given->count > 0 ? &l->modules : &outputs;
    for (size_t i = 0; i < files->count; i++)
        stamp += stat(files->at[i], &s) == 0 ? dev_watch_stamp(&s) : 0;
    if (given->count == 0 && stamp != l->outputs_stamp) {
        dev_words_clear(&l->modules);
        dev_build_select_modules(&outputs, &l->loaded, &l->modules);
    }
    dev_words_clear(&outputs);
    const bool differs = dev_libraries_scan(&l->libraries) || stamp != l->outputs_stamp;
    l->outputs_stamp = stamp;
    l->is_untried |= differs;
    return differs;
}

static bool dev_loop_has_lost_store(const struct dev_loop *l)
{
    return l->node->has_own_store && access(DEV_FOLDER_DATABASE, F_OK) != 0;
}

/* Returns true if files in DEV_FOLDER that are in use have been deleted. */
static bool dev_loop_has_lost_folder(const struct dev_loop *l)
{
    return !dev_folder_is_locked() || access(DEV_FOLDER_STORE, F_OK) != 0 ||
           (l->node->pid != 0 && (access(DEV_FOLDER_SETTINGS, F_OK) != 0 || dev_loop_has_lost_store(l)));
}

static void dev_loop_start(struct dev_loop *l)
{
    const bool is_first = l->started_ms == 0;
    const uint64_t begin_ms = os_now_ms();
    l->restart_ms = 0;
    if (!dev_node_start(l->node, &l->modules)) {
        if (dev_pause(0))
            dev_say("the node has not started; save a file to try again");
        return;
    }
    l->started_ms = os_now_ms();
    l->reload->start_ms = l->started_ms - begin_ms;
    dev_libraries_clear(&l->libraries);
    dev_libraries_learn(&l->libraries, l->node->pid);
    /* The binding is noted now, since the next build may lack the symbol. */
    (void)dev_libraries_find_binding(&l->libraries, &l->modules);
    if (!dev_words_equal(&l->modules, &l->loaded))
        dev_node_print_modules(l->node, &l->modules);
    dev_words_clear(&l->loaded);
    dev_words_add_all(&l->loaded, &l->modules);
    if (is_first || l->shown_port != l->node->http_port)
        dev_node_print_addresses(l->node);
    l->shown_port = l->node->http_port;
    if (!dev_reload_run(l->reload, true) && !l->reload->is_refused && dev_pause(0))
        dev_say("the types are not compared with the saved data: %s", l->reload->why.text);
    dev_say(is_first ? "ready; save a file to reload, Ctrl-C to stop" : "restarted");
}

static bool dev_loop_can_reload(struct dev_loop *l, mesh_reason *why)
{
    dev_libraries_learn(&l->libraries, l->node->pid);
    (void)dev_libraries_scan(&l->libraries);
    const char *library = dev_libraries_first_change(&l->libraries);
    if (!dev_words_equal(&l->modules, &l->loaded))
        return reason_fail(why, "the list of module files has changed");
    if (library != NULL)
        return reason_fail(why, "cannot reload: the library %s has changed", library);
    if (dev_libraries_find_binding(&l->libraries, &l->modules))
        return reason_fail(why, "cannot reload: %s", l->libraries.binding.text);
    return true;
}

/* Returns false and sets *why if the change needs a restart. The node compares the types even then, if it can. */
static bool dev_loop_reload(struct dev_loop *l, uint64_t build_ms, mesh_reason *why)
{
    const bool can_reload = dev_loop_can_reload(l, why);
    l->reload->changed_ms = l->changed_ms;
    l->reload->build_ms = build_ms;
    const bool applied = dev_reload_run(l->reload, !can_reload) && can_reload;
    dev_libraries_learn(&l->libraries, l->node->pid);
    if (can_reload)
        *why = l->reload->why;
    if (!l->reload->is_refused)
        return applied;
    dev_say("the node keeps the old code; change the source as shown, or see which saved values are affected: "
            "mesh check '%s' --store %s",
            l->modules.count == 1 ? l->modules.at[0] : "MODULE.so",
            l->node->has_own_store ? DEV_FOLDER_DATABASE : "STORE");
    dev_say("to run this build anyway, start mesh dev again%s",
            l->node->has_own_store ? ", or discard the saved data: rm -r " DEV_FOLDER_STORE : "");
    return true;
}

/* Brings the node to the current module files: by a reload, or else by a restart, unless they are broken. */
static void dev_loop_apply(struct dev_loop *l, uint64_t build_ms)
{
    mesh_reason why;
    l->is_untried = false;
    l->restarts = 0;
    (void)dev_node_check(l->node); /* the node may have ended during the build */
    if (l->node->pid != 0) {
        if (dev_loop_reload(l, build_ms, &why))
            return;
        if (!dev_node_can_load(l->node, &l->modules)) {
            if (dev_pause(0))
                dev_say("%s; the node keeps the old code, because the new build does not load", why.text);
            return;
        }
        dev_say("%s", why.text);
        dev_say("restarting the node with the same store");
        dev_node_stop(l->node);
    }
    dev_loop_start(l);
}

static void dev_loop_build(struct dev_loop *l)
{
    const uint64_t begin_ms = os_now_ms();
    /* The libraries are listed now, before the build replaces one that a handler has loaded. */
    dev_libraries_learn(&l->libraries, l->node->pid);
    const bool succeeded = dev_build_run(l->build, l->watch);
    (void)dev_loop_scan_modules(l);
    l->is_untried = false; /* the outputs of a failed build are not loaded */
    l->is_built |= succeeded;
    if (!dev_pause(0) || dev_loop_has_lost_folder(l))
        return;
    if (!succeeded)
        dev_say("the build failed; %s", l->node->pid != 0 ? "the node keeps the old code" : "save a file to try again");
    else if (l->modules.count == 0)
        dev_say("the build has left no *.so with MESH_PLUGIN or MESH_ACTOR here or in build/; name the modules with "
                "--module");
    else
        dev_loop_apply(l, os_now_ms() - begin_ms);
}

/* Starts over after a deletion in DEV_FOLDER. The node stops first, or it would write parts of its store there. */
static bool dev_loop_recover(struct dev_loop *l, mesh_reason *reason)
{
    dev_node_stop(l->node);
    (void)dev_pause(DEV_LOOP_POLL_MS); /* lets the deletion finish */
    dev_say("files in " DEV_FOLDER "/ were deleted; starting again with %s store",
            dev_loop_has_lost_store(l) ? "an empty" : "the same");
    l->restart_ms = 0;
    if (!dev_folder_lock(l->node->resolved, reason))
        return false;
    (void)dev_watch_scan(l->watch);
    dev_loop_build(l);
    return dev_folder_is_locked() || reason_fail(reason, DEV_FOLDER "/ was deleted again during the build");
}

static void dev_loop_schedule_restart(struct dev_loop *l)
{
    const uint64_t now_ms = os_now_ms();
    if (now_ms - l->started_ms >= DEV_LOOP_STABLE_MS)
        l->restarts = 0;
    static const struct retry_policy retry = {.first_ms = DEV_LOOP_FIRST_DELAY_MS, .max_ms = DEV_LOOP_MAX_DELAY_MS};
    const uint64_t delay_ms = retry_delay_ms(&retry, l->restarts++, 0);
    if (delay_ms > 0)
        dev_say("restarting in %u s, or after the next save", (unsigned)(delay_ms / 1000));
    l->restart_ms = now_ms + delay_ms;
}

static void dev_loop_act(struct dev_loop *l, bool is_settled)
{
    const struct dev_source *change = dev_watch_first_change(l->watch);
    const bool has_modules = l->outputs_stamp != 0 && l->modules.count > 0;
    if (!dev_node_check(l->node))
        dev_loop_schedule_restart(l);
    if (l->changed_ms == 0)
        l->changed_ms = os_now_ms();
    if (is_settled && change != NULL) {
        dev_say("building (%s changed)", change->path);
        dev_loop_build(l);
    } else if (is_settled && l->is_built && has_modules && l->is_untried) { /* the user has run a build */
        dev_loop_apply(l, 0);
    } else if (l->restart_ms != 0 && os_now_ms() >= l->restart_ms) {
        l->restart_ms = 0;
        if (has_modules)
            dev_loop_start(l);
        else /* the modules are gone, as after `make clean` */
            dev_loop_build(l);
    }
    if (is_settled)
        l->changed_ms = 0;
}

/* Runs until SIGINT, SIGTERM or SIGHUP, and stops the node. Requires the lock of the folder, and a configured node.
 * Returns EXIT_FAILED if the last node had to be killed, or the folder was deleted and cannot be locked again. */
static int dev_loop_run(struct dev_watch *watch, struct dev_build *build, struct dev_node *node)
{
    struct dev_loop l = {.watch = watch, .build = build, .node = node};
    mesh_reason reason;
    bool has_folder = true;
    l.reload = mmap(NULL, sizeof *l.reload, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (l.reload == MAP_FAILED)
        return command_fail(&command_dev, "cannot map memory: %s", strerror(errno));
    dev_block_signals();
    (void)dev_watch_scan(watch);
    dev_say("building");
    dev_loop_build(&l);
    for (uint64_t pause_ms = 0;
         has_folder && dev_pause(pause_ms > DEV_LOOP_POLL_MS ? (uint32_t)pause_ms : DEV_LOOP_POLL_MS);) {
        const uint64_t begin_ms = os_now_ms();
        const bool sources_differ = dev_watch_scan(watch), modules_differ = dev_loop_scan_modules(&l);
        pause_ms = (os_now_ms() - begin_ms) * DEV_LOOP_IDLE_FACTOR;
        pause_ms = pause_ms < DEV_LOOP_MAX_PAUSE_MS ? pause_ms : DEV_LOOP_MAX_PAUSE_MS;
        if (dev_loop_has_lost_folder(&l))
            has_folder = dev_loop_recover(&l, &reason);
        else
            dev_loop_act(&l, !sources_differ && !modules_differ);
    }
    dev_node_stop(node);
    dev_libraries_clear(&l.libraries);
    dev_words_clear(&l.modules);
    dev_words_clear(&l.loaded);
    munmap(l.reload, sizeof *l.reload);
    if (!has_folder)
        return command_fail(&command_dev, "%s", reason.text);
    return node->was_killed ? EXIT_FAILED : EXIT_DONE;
}

/* ---- The command ---- */

struct cli_dev {
    struct dev_watch watch;
    struct dev_build build;
    struct dev_node node;
    const char **paths; /* the values of --watch */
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
    const int code = dev_node_configure(&d->node, &command_dev);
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

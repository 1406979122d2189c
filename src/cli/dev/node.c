/* Configures, starts and stops the node of `mesh dev`.
 *
 * A node without a name from the user is private: it has a random cookie, uses no epmd, and listens on loopback only.
 * The node reports that it is ready as it would to systemd, so its output, including that of modules, needs no pipe. */
#include "cli/dev/node.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/util/defs/drain_times.h"
#include "base/util/os/os_clock.h"
#include "cli/config/dev_folder.h"
#include "cli/config/sources.h"
#include "cli/dev/build.h"
#include "cli/text/text.h"
#include "gateway/http/listen_address.h"

#define DEV_NODE_HOST "127.0.0.1"
#define DEV_NODE_PROGRAM "/proc/self/exe"
#define DEV_NODE_TRIAL DEV_FOLDER "/trial"

enum {
    DEV_NODE_FIRST_PORT = 4000,
    DEV_NODE_PORTS = 100,
    DEV_NODE_COOKIE_BYTES = 16,
    DEV_NODE_POLL_MS = 10,
    DEV_NODE_START_MS = 10 * 60 * 1000, /* long, since the node may wait for peers */
    DEV_NODE_TRIAL_MS = 60000,
};

void dev_node_init(struct dev_node *n, struct resolved *resolved, const char *const *flags)
{
    *n = (struct dev_node){.resolved = resolved, .http_reservation = -1};
    for (; *flags != NULL; flags++)
        dev_words_add(&n->flags, "%s", *flags);
    if (resolved->file != NULL)
        dev_words_add(&n->flags, "--config=%s", resolved->file);
}

void dev_node_fini(struct dev_node *n)
{
    dev_node_stop(n);
    if (n->http_reservation >= 0)
        close(n->http_reservation);
    dev_words_clear(&n->flags);
}

/* ---- Settings ---- */

static bool dev_node_has(const struct dev_node *n, enum setting which)
{
    return n->resolved->settings.values[which].origin != FROM_DEFAULT;
}

/* Stores a value unless the user has given one. Returns true if it was stored. */
static bool dev_node_put(struct dev_node *n, enum setting which, const char *value)
{
    mesh_reason reason;
    struct settings *s = &n->resolved->settings;
    return !dev_node_has(n, which) && settings_begin(s, which, FROM_FLAG, 0, &reason) &&
           settings_put(s, which, value, strlen(value), &reason);
}

static void dev_node_default(struct dev_node *n, enum setting which, const char *value)
{
    if (dev_node_has(n, which))
        return;
    (void)dev_node_put(n, which, value); /* the node itself reports an invalid value */
    dev_words_add(&n->flags, "--%s=%s", setting_defs[which].flag, value);
}

static void dev_node_make_private(struct dev_node *n)
{
    char cookie[2 * DEV_NODE_COOKIE_BYTES + 1];
    dev_node_default(n, SETTING_NAME, DEV_FOLDER_NODE);
    dev_node_default(n, SETTING_NO_EPMD, "true");
    n->chooses_port = dev_node_put(n, SETTING_PORT, "1"); /* a placeholder for the validation */
    n->has_own_cookie = !dev_node_has(n, SETTING_COOKIE_FILE) && text_random_hex(cookie, sizeof cookie) &&
                        dev_node_put(n, SETTING_COOKIE, cookie);
}

static void dev_node_add_defaults(struct dev_node *n)
{
    char here[PATH_MAX], store[sizeof here + sizeof DEV_FOLDER_DATABASE];
    struct stat page;
    dev_node_default(n, SETTING_RELOADABLE, "true");
    dev_node_default(n, SETTING_CHECK_HANDLERS, "true");
    /* The node would warn about creating a store at a relative path. */
    snprintf(store, sizeof store, "%s/" DEV_FOLDER_DATABASE, getcwd(here, sizeof here) != NULL ? here : ".");
    n->has_own_store = !dev_node_has(n, SETTING_STORE);
    dev_node_default(n, SETTING_STORE, store);
    dev_node_default(n, SETTING_QUARANTINE_MS, "2000");
    dev_node_default(n, SETTING_DRAIN_MS, "1000");
    if (stat("page", &page) == 0 && S_ISDIR(page.st_mode))
        dev_node_default(n, SETTING_HTTP_PAGE, "page");
    if (n->resolved->settings.values[SETTING_PUBLIC_HOOKS].count > 0 && !dev_node_has(n, SETTING_PUBLIC))
        dev_node_default(n, SETTING_HTTP_HOOKS, "true");
    n->chooses_http = dev_node_put(n, SETTING_HTTP, DEV_NODE_HOST ":1"); /* a placeholder for the validation */
}

/* ---- Ports ---- */

/* Returns the port to which a listener could bind, or 0 with errno set. If `kept` is given, it receives the socket.
 * Until the caller closes that, Linux assigns the port to no other socket, but a node can listen on it. */
static uint16_t dev_node_try_bind(const char *address, int *kept)
{
    struct listen_address at;
    socklen_t len = sizeof at.address;
    if (!listen_address_parse_any_port(address, strlen(address), &at))
        return 0;
    const int fd = socket(at.address.any.sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return 0;
    const bool bound = setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) == 0 &&
                       bind(fd, &at.address.any, len) == 0 && getsockname(fd, &at.address.any, &len) == 0;
    const int why = errno;
    if (kept != NULL)
        *kept = fd;
    else
        close(fd);
    errno = why;
    return bound ? ntohs(at.address.v4.sin_port) : 0; /* an IPv6 address has its port in the same place */
}

static bool dev_node_is_free(const struct dev_node *n, unsigned port)
{
    const char *of_public = settings_text(&n->resolved->settings, SETTING_PUBLIC);
    char address[32];
    snprintf(address, sizeof address, DEV_NODE_HOST ":%u", port);
    return (of_public == NULL || dev_node_try_bind(of_public, NULL) != port) && dev_node_try_bind(address, NULL) != 0;
}

/* Binds a datagram socket to an abstract name, which vanishes with it. Returns -1 if the name is taken. */
static int dev_node_bind_name(const char *name)
{
    struct sockaddr_un at = {.sun_family = AF_UNIX};
    const int len = snprintf(at.sun_path + 1, sizeof at.sun_path - 1, "%s", name);
    const int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0 ||
        bind(fd, (struct sockaddr *)&at, (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)len)) == 0)
        return fd;
    close(fd);
    return -1;
}

/* Keeps the previous port if possible, so that open pages reconnect. */
static bool dev_node_choose_http(struct dev_node *n)
{
    char name[32];
    if (n->http_reservation >= 0 && dev_node_is_free(n, n->http_port))
        return true;
    for (unsigned port = DEV_NODE_FIRST_PORT; port < DEV_NODE_FIRST_PORT + DEV_NODE_PORTS; port++) {
        snprintf(name, sizeof name, "mesh-dev-port-%u", port);
        if (n->http_reservation >= 0)
            close(n->http_reservation);
        n->http_reservation = dev_node_bind_name(name);
        n->http_port = (uint16_t)port;
        if (n->http_reservation >= 0 && dev_node_is_free(n, port))
            return true;
    }
    fprintf(stderr, "mesh dev: no port from %d to %u is free; give one with --http\n", DEV_NODE_FIRST_PORT,
            (unsigned)n->http_port);
    return false;
}

int dev_node_configure(struct dev_node *n, const struct command *command)
{
    struct resolved *r = n->resolved;
    int code = resolve_sources(r, command);
    const bool is_named = dev_node_has(n, SETTING_NAME) || dev_node_has(n, SETTING_SNAME);
    if (code == EXIT_DONE && !is_named)
        code = resolve_start(r, command);
    if (code != EXIT_DONE)
        return code;
    if (!is_named)
        dev_node_make_private(n);
    dev_node_add_defaults(n);
    r->missing_cookie = RESOLVE_COOKIE_CREATED;
    code = resolve(r, command);
    resolve_note_new_cookie(r, command);
    return code;
}

bool dev_node_can_listen(const struct dev_node *n)
{
    const char *http = settings_text(&n->resolved->settings, SETTING_HTTP);
    if (n->chooses_http || dev_node_try_bind(http, NULL) != 0)
        return true;
    fprintf(stderr, "mesh dev: --http: cannot listen on %s: %s\n", http, strerror(errno));
    return false;
}

void dev_node_print_addresses(const struct dev_node *n)
{
    const struct settings *s = &n->resolved->settings;
    char chosen[32];
    snprintf(chosen, sizeof chosen, "localhost:%u", (unsigned)n->http_port);
    const char *address = n->chooses_http ? chosen : settings_text(s, SETTING_HTTP);
    if (dev_node_has(n, SETTING_HTTP_PAGE))
        dev_say("page       http://%s/app/", address);
    const struct setting_value *hooks = &s->values[SETTING_PUBLIC_HOOKS];
    const char *of_hooks = settings_on(s, SETTING_HTTP_HOOKS) ? address : settings_text(s, SETTING_PUBLIC);
    for (size_t i = 0; i < hooks->count; i++)
        dev_say("hook       http://%s%.*s", of_hooks, (int)strcspn(hooks->list[i], "="), hooks->list[i]);
    dev_say("%s  http://%s/", settings_on(s, SETTING_HTTP_NO_DASHBOARD) ? "HTTP     " : "dashboard", address);
}

void dev_node_print_modules(const struct dev_node *n, const struct dev_words *modules)
{
    struct dev_words capabilities = {0};
    for (size_t i = 0; i < modules->count && dev_node_has(n, SETTING_MODULES); i++)
        dev_say("module     %s", modules->at[i]);
    if (!dev_node_has(n, SETTING_CAPABILITIES))
        dev_build_list_capabilities(modules, &capabilities);
    for (size_t i = 0; i < capabilities.count; i++)
        dev_say("capability %s", capabilities.at[i]);
    dev_words_clear(&capabilities);
}

/* ---- Start and stop ---- */

/* Forks a child that has NOTIFY_SOCKET, and sets *notify to that socket. Prints an error and returns -1 on failure. */
static pid_t dev_node_fork(int *notify)
{
    char name[64];
    snprintf(name, sizeof name, "@mesh-dev-%ld-%llu", (long)getpid(), (unsigned long long)os_now_ms());
    *notify = dev_node_bind_name(name + 1);
    if (*notify < 0) {
        fprintf(stderr, "mesh dev: cannot create a socket: %s\n", strerror(errno));
        return -1;
    }
    const pid_t child = dev_child_fork(SIGKILL);
    if (child == 0)
        setenv("NOTIFY_SOCKET", name, 1);
    if (child < 0)
        close(*notify);
    return child;
}

static _Noreturn void dev_node_exec_run(const struct dev_node *n, const struct dev_words *flags)
{
    char program[PATH_MAX];
    struct dev_words words = {0};
    dev_words_add(&words, "mesh");
    dev_words_add(&words, "run");
    dev_words_add_all(&words, flags);
    if (n->asan)
        dev_build_preload_sanitizers();
    /* The program runs by its real path, so that the process gets the name "mesh". That path is gone if the program has
     * been replaced. */
    dev_child_exec(realpath(DEV_NODE_PROGRAM, program) != NULL ? program : DEV_NODE_PROGRAM, &words);
}

static _Noreturn void dev_node_exec(const struct dev_node *n, const struct dev_words *modules, uint16_t port)
{
    char variable[64];
    struct dev_words flags = {0}, capabilities = {0};
    dev_words_add_all(&flags, &n->flags);
    dev_build_list_capabilities(modules, &capabilities);
    for (size_t i = 0; i < modules->count; i++)
        dev_words_add(&flags, "--module=%s", modules->at[i]);
    for (size_t i = 0; i < capabilities.count && !dev_node_has(n, SETTING_CAPABILITIES); i++)
        dev_words_add(&flags, "--capability=%s", capabilities.at[i]);
    if (n->chooses_port)
        dev_words_add(&flags, "--port=%u", (unsigned)port);
    if (n->chooses_http)
        dev_words_add(&flags, "--http=" DEV_NODE_HOST ":%u", (unsigned)n->http_port);
    if (n->has_own_cookie)
        setenv(env_name(SETTING_COOKIE, variable, sizeof variable), n->resolved->cookie, 1);
    dev_node_exec_run(n, &flags);
}

static _Noreturn void dev_node_exec_trial(const struct dev_node *n, const struct dev_words *modules)
{
    struct dev_words flags = {0};
    env_unset_settings();
    dev_words_add(&flags, "--store=" DEV_NODE_TRIAL "/empty.db");
    dev_words_add(&flags, "--log-level=error");
    dev_words_add(&flags, "--workers=1");
    for (size_t i = 0; i < modules->count; i++)
        dev_words_add(&flags, "--module=%s", modules->at[i]);
    const int nothing = open("/dev/null", O_WRONLY | O_CLOEXEC);
    if (nothing >= 0)
        dup2(nothing, STDOUT_FILENO);
    dev_node_exec_run(n, &flags);
}

/* Returns false, prints the cause and clears *pid if the child has ended. */
static bool dev_node_check_child(pid_t *pid, const char *who)
{
    int status;
    if (*pid == 0 || !dev_child_has_ended(*pid, &status))
        return true;
    *pid = 0;
    if (WIFSIGNALED(status))
        dev_say("%s has crashed: %s", who, strsignal(WTERMSIG(status)));
    else
        dev_say("%s has exited with code %d", who, WEXITSTATUS(status));
    return false;
}

/* Waits until the child reports that it is ready, and returns whether it has. Closes `notify`. */
static bool dev_node_await_ready(pid_t *pid, const char *who, int notify, uint32_t timeout_ms)
{
    const uint64_t end_ms = os_now_ms() + timeout_ms;
    char state[16];
    bool ready = false;
    while (!ready && dev_node_check_child(pid, who) && dev_pause(DEV_NODE_POLL_MS) && os_now_ms() < end_ms)
        ready = recv(notify, state, sizeof state, 0) > 0 && state[0] == 'R'; /* READY=1 */
    if (!ready && os_now_ms() >= end_ms)
        dev_say("%s is not ready after %u s", who, (unsigned)(timeout_ms / 1000));
    close(notify);
    return ready;
}

bool dev_node_can_load(const struct dev_node *n, const struct dev_words *modules)
{
    mesh_reason reason;
    int notify;
    if (!dev_folder_clear(DEV_NODE_TRIAL, &reason)) {
        fprintf(stderr, "mesh dev: %s\n", reason.text);
        return false;
    }
    pid_t child = dev_node_fork(&notify);
    if (child == 0)
        dev_node_exec_trial(n, modules);
    const bool ready = child > 0 && dev_node_await_ready(&child, "the trial of the build", notify, DEV_NODE_TRIAL_MS);
    if (child > 0)
        (void)dev_child_stop(child, 0);
    return ready;
}

bool dev_node_start(struct dev_node *n, const struct dev_words *modules)
{
    const struct settings *s = &n->resolved->settings;
    mesh_reason reason;
    int notify = -1, reservation = -1;
    if (n->chooses_http && !dev_node_choose_http(n))
        return false;
    const uint16_t port =
        n->chooses_port ? dev_node_try_bind(DEV_NODE_HOST ":0", &reservation) : (uint16_t)settings_u32(s, SETTING_PORT);
    pid_t child = -1;
    if (dev_folder_write_settings(n->resolved, settings_on(s, SETTING_NO_EPMD) ? port : 0, &reason))
        child = dev_node_fork(&notify);
    else
        fprintf(stderr, "mesh dev: %s\n", reason.text);
    if (child == 0)
        dev_node_exec(n, modules, port);
    n->pid = child > 0 ? child : 0;
    const bool ready = child > 0 && dev_node_await_ready(&n->pid, "the node", notify, DEV_NODE_START_MS);
    if (reservation >= 0)
        close(reservation);
    if (ready)
        n->was_killed = false;
    else
        dev_node_stop(n);
    return ready;
}

bool dev_node_check(struct dev_node *n)
{
    return dev_node_check_child(&n->pid, "the node");
}

void dev_node_stop(struct dev_node *n)
{
    const uint32_t grace_ms = drain_time_dev_kill_ms(settings_u32(&n->resolved->settings, SETTING_DRAIN_MS));
    if (n->pid != 0 && !dev_child_stop(n->pid, grace_ms)) {
        n->was_killed = true;
        dev_say("killed the node after %u s, so its queued messages and unsaved states are lost; raise --drain-ms",
                (unsigned)(grace_ms / 1000));
    }
    n->pid = 0;
}

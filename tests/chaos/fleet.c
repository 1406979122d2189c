/* Starts, drains, pauses and kills the `mesh run` programs of a chaos scenario. See fleet.h. */
#include "fleet.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/util/alloc.h"
#include "base/util/clock.h"

#include "chaos/modules/wall_clock.h"

enum { READY_MS = 100000, END_MS = 100000, LOOK_MS = 2, WORDS_MAX = 48 + 2 * FLEET_MAX, PATH_SIZE = 512 };

#define COOKIE_VARIABLE "MESH_COOKIE="

void fleet_init(struct fleet *f, struct stage *stage, const char *program, const char *module, const char *folder)
{
    *f = (struct fleet){.stage = stage, .program = program, .module = module, .folder = folder};
}

/* Records the end of a node's program. Its processes that logged no stop were alive at least until asked_ns. */
static void reap(struct fleet *f, struct fleet_node *n, uint64_t asked_ns)
{
    if (f->death_count < FLEET_DEATHS_MAX)
        f->deaths[f->death_count++] = (struct death){(uint32_t)n->pid, asked_ns, clock_now_ns()};
    n->pid = 0;
    atomic_store(&n->serves, false);
    if (n->out >= 0)
        close(n->out);
    n->out = -1;
}

void fleet_fini(struct fleet *f)
{
    for (size_t i = 0; i < f->count; i++) {
        fleet_kill(f, i);
        stage_release_port(&f->nodes[i].http);
    }
}

uint8_t fleet_add(struct fleet *f, const char *alias, size_t machine, const char *const *capabilities)
{
    char host[STAGE_HOST_SIZE];
    if (f->count == FLEET_MAX)
        abort(); /* the scenario has too many nodes */
    struct fleet_node *n = &f->nodes[f->count];
    stage_host(f->stage, machine, host);
    snprintf(n->alias, sizeof n->alias, "%s", alias);
    snprintf(n->name, sizeof n->name, "%s@%s", alias, host);
    n->machine = machine;
    n->here = capabilities == NULL;
    n->out = -1;
    for (size_t i = 0; capabilities != NULL && capabilities[i] != NULL && i < FLEET_CAPABILITIES_MAX; i++)
        n->capabilities[i] = capabilities[i];
    return (uint8_t)f->count++;
}

uint8_t fleet_find(const struct fleet *f, mesh_bytes name)
{
    for (size_t i = 0; i < f->count; i++)
        if (strlen(f->nodes[i].name) == name.len && memcmp(f->nodes[i].name, name.data, name.len) == 0)
            return (uint8_t)i;
    return NO_NODE;
}

static void path_of(const struct fleet *f, const struct fleet_node *n, const char *what, char path[PATH_SIZE])
{
    snprintf(path, PATH_SIZE, "%s/%s.%s", f->folder, n->alias, what);
}

/* ---- starting ---------------------------------------------------------------------------------------------------- */

/* The command that starts a node. `words` and `environment` point into the fleet and into the buffers below. */
struct command {
    const char *words[WORDS_MAX], *environment[6];
    char epmd_port[8], majority[12], workers[12], listen[STAGE_HOST_SIZE], http[24];
    char lifetimes[PATH_SIZE], clock[PATH_SIZE], preload[PATH_SIZE];
    char cookie[sizeof COOKIE_VARIABLE + STAGE_COOKIE_SIZE];
};

static void make_environment(const struct fleet *f, const struct fleet_node *n, struct command *c)
{
    size_t count = 0;
    snprintf(c->lifetimes, sizeof c->lifetimes, "%s=%s/%s.lives", LIFETIMES_VARIABLE, f->folder, n->alias);
    c->environment[count++] = c->lifetimes;
    snprintf(c->cookie, sizeof c->cookie, COOKIE_VARIABLE "%s", f->stage->cookie);
    c->environment[count++] = c->cookie;
    c->environment[count++] = "LC_ALL=C.UTF-8";
    if (n->own_clock) {
        snprintf(c->clock, sizeof c->clock, "%s=%s/%s.clock", WALL_CLOCK_VARIABLE, f->folder, n->alias);
        snprintf(c->preload, sizeof c->preload, "LD_PRELOAD=%s", f->clock);
        c->environment[count++] = c->clock;
        c->environment[count++] = c->preload;
    }
    c->environment[count] = NULL;
}

static void make_words(const struct fleet *f, const struct fleet_node *n, struct command *command)
{
    size_t count = 0;
    const char **words = command->words;
    snprintf(command->epmd_port, sizeof command->epmd_port, "%u", f->stage->epmd.port);
    snprintf(command->majority, sizeof command->majority, "%u", f->majority_of);
    snprintf(command->workers, sizeof command->workers, "%u", f->workers);
    snprintf(command->http, sizeof command->http, "127.0.0.1:%u", n->http.port);
    stage_host(f->stage, n->machine, command->listen);
    const char *const first[] = {f->program,       "run",         "--name",           n->name,           "--listen",
                                 command->listen,  "--epmd-port", command->epmd_port, "--module",        f->module,
                                 "--log-level",    "info",        "--majority-of",    command->majority, "--workers",
                                 command->workers, "--http",      command->http};
    for (size_t i = 0; i < sizeof first / sizeof first[0]; i++)
        words[count++] = first[i];
    for (const char *const *c = n->capabilities; *c != NULL; c++) {
        words[count++] = "--capability";
        words[count++] = *c;
    }
    for (const char *const *flag = f->flags; flag != NULL && *flag != NULL; flag++)
        words[count++] = *flag;
    if (f->store != NULL) {
        words[count++] = "--store";
        words[count++] = f->store;
    }
    for (size_t i = 0; i < f->count; i++) {
        if (&f->nodes[i] == n)
            continue;
        words[count++] = "--connect";
        words[count++] = f->nodes[i].name;
    }
    words[count] = NULL;
}

/* Executes the node's program in the forked child, where only async-signal-safe functions may be called. */
_Noreturn static void become(const struct fleet *f, const struct fleet_node *n, int out, int err,
                             const char *const *words, const char *const *environment, pid_t parent)
{
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent || stage_enter(f->stage, n->machine) != 0 ||
        dup2(out, STDOUT_FILENO) < 0 || dup2(err, STDERR_FILENO) < 0)
        _exit(126);
    execve(f->program, (char *const *)words, (char *const *)environment);
    _exit(127);
}

bool fleet_launch(struct fleet *f, size_t node)
{
    struct fleet_node *n = &f->nodes[node];
    char log[PATH_SIZE];
    struct command command;
    int out[2];
    if (n->http.port == 0 && !stage_reserve_port(f->stage, (uint16_t)(8000 + (n - f->nodes)), &n->http))
        return false;
    make_words(f, n, &command);
    make_environment(f, n, &command);
    path_of(f, n, "log", log);
    const int err = open(log, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
    if (err < 0 || pipe2(out, O_CLOEXEC) != 0) {
        fprintf(stderr, "chaos: %s: %s\n", log, strerror(errno));
        if (err >= 0)
            close(err);
        return false;
    }
    const pid_t parent = getpid();
    const pid_t pid = fork();
    if (pid == 0)
        become(f, n, out[1], err, command.words, command.environment, parent);
    close(err);
    close(out[1]);
    n->pid = pid > 0 ? pid : 0;
    n->out = out[0];
    return pid > 0;
}

bool fleet_await(struct fleet *f, size_t node, uint32_t timeout_ms)
{
    struct fleet_node *n = &f->nodes[node];
    const uint64_t until_ns = clock_now_ns() + (uint64_t)timeout_ms * 1000000;
    char text[512];
    size_t len = 0;
    for (uint64_t now = clock_now_ns(); n->out >= 0 && now < until_ns; now = clock_now_ns()) {
        struct pollfd fd = {.fd = n->out, .events = POLLIN};
        if (poll(&fd, 1, (int)((until_ns - now) / 1000000) + 1) <= 0)
            continue;
        const ssize_t got = read(n->out, text + len, sizeof text - 1 - len);
        if (got <= 0)
            break;
        len += (size_t)got;
        text[len] = '\0';
        if (strstr(text, " is ready") != NULL) {
            atomic_store(&n->serves, true);
            return true;
        }
    }
    fprintf(stderr, "chaos: %s does not get ready: see %s/%s.log\n", n->name, f->folder, n->alias);
    return false;
}

void fleet_poll_ready(struct fleet *f, size_t node)
{
    struct fleet_node *n = &f->nodes[node];
    struct pollfd fd = {.fd = n->out, .events = POLLIN};
    /* A node prints nothing but its ready line, so any output means that it serves. */
    if (!atomic_load(&n->serves) && poll(&fd, 1, 0) > 0 && (fd.revents & POLLIN) != 0)
        (void)fleet_await(f, node, READY_MS);
}

bool fleet_start(struct fleet *f, size_t node)
{
    return fleet_launch(f, node) && fleet_await(f, node, READY_MS);
}

/* ---- ending ------------------------------------------------------------------------------------------------------ */

static void pause_ms(long ms)
{
    const struct timespec t = {ms / 1000, ms % 1000 * 1000000};
    nanosleep(&t, NULL);
}

void fleet_request_stop(struct fleet *f, size_t node)
{
    atomic_store(&f->nodes[node].serves, false);
    if (f->nodes[node].pid > 0)
        kill(f->nodes[node].pid, SIGTERM);
}

bool fleet_has_exited(struct fleet *f, size_t node)
{
    struct fleet_node *n = &f->nodes[node];
    int status;
    if (n->pid == 0)
        return true;
    if (waitpid(n->pid, &status, WNOHANG) == 0)
        return false;
    if (!WIFEXITED(status) || WEXITSTATUS(status) != 0) {
        fprintf(stderr, "chaos: %s has ended with the status %#x: see %s/%s.log\n", n->name, (unsigned)status,
                f->folder, n->alias);
        f->faults++;
    }
    reap(f, n, clock_now_ns());
    return true;
}

bool fleet_has_crashed(struct fleet *f, size_t node)
{
    struct fleet_node *n = &f->nodes[node];
    int status;
    if (n->pid == 0 || waitpid(n->pid, &status, WNOHANG) == 0)
        return false;
    if (!WIFSIGNALED(status)) {
        fprintf(stderr, "chaos: %s has exited with %d: see %s/%s.log\n", n->name, WEXITSTATUS(status), f->folder,
                n->alias);
        f->faults++;
    }
    reap(f, n, clock_now_ns());
    return true;
}

bool fleet_drain(struct fleet *f, size_t node)
{
    const size_t faults = f->faults;
    const uint64_t until_ns = clock_now_ns() + (uint64_t)END_MS * 1000000;
    fleet_request_stop(f, node);
    while (!fleet_has_exited(f, node)) {
        if (clock_now_ns() > until_ns) {
            fprintf(stderr, "chaos: %s does not end: see %s/%s.log\n", f->nodes[node].name, f->folder,
                    f->nodes[node].alias);
            f->faults++;
            fleet_kill(f, node);
            return false;
        }
        pause_ms(LOOK_MS);
    }
    return f->faults == faults;
}

int fleet_drain_by_command(struct fleet *f, size_t node)
{
    struct fleet_node *n = &f->nodes[node];
    char log[PATH_SIZE], port[8], cookie[sizeof COOKIE_VARIABLE + STAGE_COOKIE_SIZE];
    const char *const environment[] = {"LC_ALL=C.UTF-8", cookie, NULL};
    const char *const words[] = {f->program, "drain", n->name, "--epmd-port", port, NULL};
    int status = -1;
    snprintf(port, sizeof port, "%u", f->stage->epmd.port);
    snprintf(cookie, sizeof cookie, COOKIE_VARIABLE "%s", f->stage->cookie);
    path_of(f, n, "log", log);
    const int err = open(log, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
    const pid_t parent = getpid(), pid = err >= 0 ? fork() : -1;
    if (pid == 0)
        become(f, n, err, err, words, environment, parent);
    if (pid < 0)
        fprintf(stderr, "chaos: mesh drain: %s\n", strerror(errno));
    while (pid > 0 && waitpid(pid, &status, 0) < 0 && errno == EINTR)
        ;
    if (err >= 0)
        close(err);
    return pid > 0 && WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

uint64_t fleet_kill(struct fleet *f, size_t node)
{
    struct fleet_node *n = &f->nodes[node];
    const uint64_t asked_ns = clock_now_ns();
    if (n->pid == 0)
        return asked_ns;
    atomic_store(&n->serves, false);
    kill(n->pid, SIGKILL);
    while (waitpid(n->pid, NULL, 0) < 0 && errno == EINTR)
        ;
    reap(f, n, asked_ns);
    return asked_ns;
}

void fleet_pause(struct fleet *f, size_t node)
{
    if (f->nodes[node].pid > 0)
        kill(f->nodes[node].pid, SIGSTOP);
}

void fleet_resume(struct fleet *f, size_t node)
{
    if (f->nodes[node].pid > 0)
        kill(f->nodes[node].pid, SIGCONT);
}

bool fleet_set_clock(struct fleet *f, size_t node, int64_t offset_s)
{
    char path[PATH_SIZE];
    path_of(f, &f->nodes[node], "clock", path);
    const int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
    const bool written = fd >= 0 && write(fd, &offset_s, sizeof offset_s) == (ssize_t)sizeof offset_s;
    if (!written)
        perror(path);
    if (fd >= 0)
        close(fd);
    f->nodes[node].own_clock = true;
    return written;
}

void fleet_poll_exits(struct fleet *f)
{
    for (size_t i = 0; i < f->count; i++) {
        struct fleet_node *n = &f->nodes[i];
        int status;
        if (n->pid == 0 || waitpid(n->pid, &status, WNOHANG) == 0)
            continue;
        fprintf(stderr, "chaos: %s has ended by itself with the status %#x: see %s/%s.log\n", n->name, (unsigned)status,
                f->folder, n->alias);
        f->faults++;
        reap(f, n, clock_now_ns());
    }
}

/* ---- lives ------------------------------------------------------------------------------------------------------- */

static bool read_file(const char *path, struct history *h, uint8_t node)
{
    struct lifetime_event events[256];
    FILE *in = fopen(path, "rbe");
    size_t got;
    if (in == NULL)
        return errno == ENOENT; /* the node has never started a process */
    while ((got = fread(events, sizeof events[0], sizeof events / sizeof events[0], in)) > 0)
        history_add_lifetimes(h, node, events, got);
    const bool good = ferror(in) == 0;
    fclose(in);
    return good;
}

bool fleet_read_lifetimes(const struct fleet *f, struct history *h)
{
    bool good = true;
    for (size_t i = 0; i < f->count; i++) {
        char path[PATH_SIZE];
        path_of(f, &f->nodes[i], "lives", path);
        if (!f->nodes[i].here)
            good &= read_file(path, h, (uint8_t)i);
    }
    return good;
}

/* I/O of the LocalEpmd and ErlangHosts discovery strategies, with at most one epmd query per host in flight. LocalEpmd
 * queries 127.0.0.1, and names the nodes with this node's host. ErlangHosts queries each host in .hosts.erlang, which
 * is read once at the start. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <mesh/error.h>

#include "base/alloc.h"
#include "discovery/ask.h"
#include "discovery/drive_io.h"
#include "discovery/node_name.h"
#include "distribution/epmd_query_io.h"

#define LOCAL_ADDRESS "127.0.0.1"

struct ask_io_slot {
    struct ask_io *io;
    size_t host;
    struct epmd_query *query; /* in flight, or NULL */
    bool silent;              /* the last query failed, and that was logged */
};

struct ask_io {
    struct discovery base;
    uint16_t port;
    bool local; /* query LOCAL_ADDRESS instead of the host */
    size_t count;
    struct ask_io_slot slots[]; /* one per host */
};

/* Logs when a host stops or resumes answering. */
static void ask_io_note_silence(struct ask_io_slot *slot, int error)
{
    const struct discovery *d = &slot->io->base;
    const mesh_bytes host = mesh_str(ask_host(d->source, slot->host));
    bool changed = slot->silent != (error != 0);
    slot->silent = error != 0;
    if (!changed || d->env.logger == NULL)
        return;
    if (error != 0)
        log_write(d->env.logger, MESH_LOG_WARN, "epmd does not answer", log_name("host", host),
                  log_bytes("why", mesh_str(uv_strerror(error))));
    else
        log_write(d->env.logger, MESH_LOG_INFO, "epmd answers again", log_name("host", host));
}

static void ask_io_answered(void *context, int error, mesh_bytes reply, const union socket_address *address)
{
    (void)address;
    struct ask_io_slot *slot = context;
    struct discovery *d = &slot->io->base;
    slot->query = NULL;
    if (error == 0)
        ask_answer(d->source, slot->host, reply, drive_now_ms(d));
    else
        ask_failed(d->source, slot->host, drive_now_ms(d));
    ask_io_note_silence(slot, error);
    drive_soon(d);
}

static void ask_io_closed(void *context)
{
    struct ask_io_slot *slot = context;
    drive_release(&slot->io->base);
}

static const struct epmd_query_fns ask_io_query_fns = {.answered = ask_io_answered, .closed = ask_io_closed};

static void ask_io_perform(struct discovery *d, const struct source_action *action)
{
    struct ask_io *io = (struct ask_io *)d;
    struct ask_io_slot *slot = &io->slots[action->host];
    drive_hold(d);
    slot->query = epmd_query_start(d->env.loop, io->local ? LOCAL_ADDRESS : ask_host(d->source, action->host), io->port,
                                   (mesh_bytes){NULL, 0}, &ask_io_query_fns, slot);
}

static void ask_io_close_queries(struct discovery *d)
{
    struct ask_io *io = (struct ask_io *)d;
    for (size_t i = 0; i < io->count; i++)
        if (io->slots[i].query != NULL)
            epmd_query_cancel(io->slots[i].query);
}

static const struct drive_ops ask_io_ops = {.perform = ask_io_perform, .close = ask_io_close_queries};

/* Chooses epmd's port: from the option, the environment, or the default. */
static int ask_io_port_of(const char *strategy, uint32_t option, uint16_t *out, struct discovery_reason *reason)
{
    const char *text;
    if (!epmd_port((uint16_t)option, out, &text)) {
        reason_say(reason, "%s: ERL_EPMD_PORT: expected 1 to 65535, got \"%s\"", strategy, text);
        return MESH_EINVAL;
    }
    return MESH_OK;
}

/* The options of both strategies. */
struct ask_options {
    const char *strategy;
    uint32_t timeout_ms, per_second, epmd_port;
    bool local;
};

static int ask_io_check_asking(const struct ask_options *a, struct discovery_reason *reason)
{
    int error = discovery_check_port(a->strategy, "epmd_port", a->epmd_port, reason);
    return error == MESH_OK ? discovery_check_timing(a->strategy, "timeout", a->timeout_ms, a->per_second, reason)
                            : error;
}

static int ask_io_start_asking(const struct discovery_env *given, const struct ask_options *a, const mesh_bytes *hosts,
                               size_t count, struct discovery **out, struct discovery_reason *reason)
{
    struct discovery_env env = drive_env(given);
    struct source *source;
    uint16_t port;
    int error = ask_io_port_of(a->strategy, a->epmd_port, &port, reason);
    if (error != MESH_OK)
        return error;
    error = ask_create(&env, hosts, count, a->timeout_ms, a->per_second, &source);
    if (error != MESH_OK)
        return drive_refuse(a->strategy, given, error, reason);
    struct ask_io *io = must_calloc(1, sizeof *io + count * sizeof io->slots[0]);
    io->port = port;
    io->local = a->local;
    io->count = count;
    for (size_t i = 0; i < count; i++)
        io->slots[i] = (struct ask_io_slot){.io = io, .host = i};
    drive_open(&io->base, &ask_io_ops, &env, source);
    *out = &io->base;
    return MESH_OK;
}

/* ---- LocalEpmd ---- */

static struct ask_options ask_io_local_asking(const mesh_local_epmd_options *o)
{
    return (struct ask_options){"local_epmd", o->timeout_ms, o->per_second, o->epmd_port, true};
}

static int ask_io_local_check(const void *options, struct discovery_reason *reason)
{
    struct ask_options a = ask_io_local_asking(options);
    return ask_io_check_asking(&a, reason);
}

static int ask_io_local_start(const struct discovery_env *env, const void *options, struct discovery **out,
                              struct discovery_reason *reason)
{
    struct ask_options a = ask_io_local_asking(options);
    int error = ask_io_check_asking(&a, reason);
    if (error == MESH_OK && !node_name_valid(mesh_str(env->node)))
        error = drive_refuse(a.strategy, env, MESH_EBADNAME, reason);
    if (error != MESH_OK)
        return error;
    mesh_bytes host = mesh_str(node_name_host(env->node));
    return ask_io_start_asking(env, &a, &host, 1, out, reason);
}

/* ---- ErlangHosts ---- */

static struct ask_options ask_io_hosts_asking(const mesh_erlang_hosts_options *o)
{
    return (struct ask_options){"erlang_hosts", o->timeout_ms, o->per_second, o->epmd_port, false};
}

/* Opens the given file, or else .hosts.erlang in the working or home directory. Stores the path that it tried last. */
static int ask_io_open_file(const char *given, char path[PATH_MAX])
{
    const char *home = getenv("HOME");
    snprintf(path, PATH_MAX, "%s", given != NULL ? given : ".hosts.erlang");
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd >= 0 || given != NULL || errno != ENOENT || home == NULL || home[0] == 0)
        return fd;
    if (snprintf(path, PATH_MAX, "%s/.hosts.erlang", home) >= PATH_MAX)
        errno = ENAMETOOLONG;
    else
        fd = open(path, O_RDONLY | O_CLOEXEC);
    return fd;
}

/* Reads up to size bytes. Returns the count, or -1. */
static ssize_t ask_io_read_all(int fd, char *out, size_t size)
{
    size_t len = 0;
    ssize_t n = 1;
    while (len < size && n != 0) {
        n = read(fd, out + len, size - len);
        if (n < 0 && errno != EINTR)
            return -1;
        len += n > 0 ? (size_t)n : 0;
    }
    return (ssize_t)len;
}

static int ask_io_parse_hosts(const char *path, mesh_bytes text, mesh_bytes hosts[HOSTS_MAX], size_t *count,
                              struct discovery_reason *reason)
{
    size_t line = 0;
    const char *expected = NULL;
    int error = hosts_file_parse(text, hosts, count, &line, &expected);
    if (error != MESH_OK)
        reason_say(reason, "erlang_hosts: %s:%zu: expected %s", path, line, expected);
    return error;
}

static int ask_io_hosts_check(const void *options, struct discovery_reason *reason)
{
    struct ask_options a = ask_io_hosts_asking(options);
    return ask_io_check_asking(&a, reason);
}

static int ask_io_hosts_start(const struct discovery_env *env, const void *options, struct discovery **out,
                              struct discovery_reason *reason)
{
    const mesh_erlang_hosts_options *o = options;
    struct ask_options a = ask_io_hosts_asking(o);
    char path[PATH_MAX];
    mesh_bytes hosts[HOSTS_MAX];
    size_t count = 0;
    int error = ask_io_check_asking(&a, reason);
    if (error != MESH_OK)
        return error;
    char *text = must_calloc(1, HOSTS_FILE_MAX_BYTES + 1); /* one extra byte detects an oversized file */
    int fd = ask_io_open_file(o->file, path);
    ssize_t len = fd < 0 ? -1 : ask_io_read_all(fd, text, HOSTS_FILE_MAX_BYTES + 1);
    if (len < 0) {
        reason_say(reason, "erlang_hosts: %s: %s", path, strerror(errno));
        error = MESH_ESYSTEM;
    } else {
        error = ask_io_parse_hosts(path, (mesh_bytes){text, (size_t)len}, hosts, &count, reason);
    }
    if (fd >= 0)
        close(fd);
    if (error == MESH_OK)
        error = ask_io_start_asking(env, &a, hosts, count, out, reason);
    free(text);
    return error;
}

const struct discovery_strategy discovery_local_epmd = {.name = "local_epmd",
                                                        .check = ask_io_local_check,
                                                        .start = ask_io_local_start,
                                                        .stop = drive_close,
                                                        .counts = drive_counts};

const struct discovery_strategy discovery_erlang_hosts = {.name = "erlang_hosts",
                                                          .check = ask_io_hosts_check,
                                                          .start = ask_io_hosts_start,
                                                          .stop = drive_close,
                                                          .counts = drive_counts};

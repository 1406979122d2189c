/* I/O of the LocalEpmd and ErlangHosts discovery strategies, with at most one epmd query per host in flight. LocalEpmd
 * queries loopback, and names the nodes with this node's host. ErlangHosts queries each host in .hosts.erlang, which
 * is read once, before the start. */
#include <assert.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <mesh/error.h>

#include "base/util/alloc.h"
#include "base/util/os/loopback.h"
#include "base/util/os/os_file.h"
#include "base/util/reason.h"
#include "base/util/utf8.h"
#include "net/discovery/driver_io.h"
#include "net/discovery/epmd_sources.h"
#include "net/discovery/hosts_file.h"
#include "net/distribution/codec/names.h"
#include "net/distribution/epmd/epmd_query_io.h"

struct epmd_poll_io_slot {
    struct epmd_poll_io *io;
    size_t host;
    struct epmd_query *query; /* the query in flight, or NULL */
    bool failing;             /* the last query failed, and that was logged */
};

struct epmd_poll_io {
    struct discovery base;
    uint16_t port;
    bool local; /* queries go to the loopback address instead of the host */
    size_t count;
    struct epmd_poll_io_slot slots[]; /* the state of each host's query, by host index */
};

/* Logs when a host stops or resumes answering. */
static void epmd_poll_io_log_health(struct epmd_poll_io_slot *slot, int error)
{
    const struct discovery *d = &slot->io->base;
    const mesh_bytes host = mesh_str(epmd_poll_host(d->source, slot->host));
    bool changed = slot->failing != (error != 0);
    slot->failing = error != 0;
    if (!changed || d->env.logger == NULL)
        return;
    if (error != 0)
        log_write(d->env.logger, MESH_LOG_WARN, "epmd query failed", log_name("host", host),
                  log_bytes("why", mesh_str(uv_strerror(error))));
    else
        log_write(d->env.logger, MESH_LOG_INFO, "epmd recovered", log_name("host", host));
}

static void epmd_poll_io_answered(void *context, int error, mesh_bytes reply)
{
    struct epmd_poll_io_slot *slot = context;
    struct discovery *d = &slot->io->base;
    slot->query = NULL;
    const struct net_reason reason = net_reason_of_error(error, NET_HOST);
    if (error == 0)
        epmd_poll_answer(d->source, slot->host, reply, clock_now_ms());
    else
        epmd_poll_failed(d->source, slot->host, verdict_of(&reason), clock_now_ms());
    epmd_poll_io_log_health(slot, error);
    driver_schedule(d);
}

static void epmd_poll_io_closed(void *context)
{
    struct epmd_poll_io_slot *slot = context;
    driver_release(&slot->io->base);
}

static const struct epmd_query_fns epmd_poll_io_query_fns = {.answered = epmd_poll_io_answered,
                                                             .closed = epmd_poll_io_closed};

static void epmd_poll_io_perform(struct discovery *d, const struct source_action *action)
{
    struct epmd_poll_io *io = (struct epmd_poll_io *)d;
    struct epmd_poll_io_slot *slot = &io->slots[action->host];
    assert(action->host < io->count && slot->query == NULL);
    driver_hold(d);
    const char *loopback = io->local ? loopback_address() : NULL;
    slot->query = epmd_query_start(d->env.loop, loopback != NULL ? loopback : epmd_poll_host(d->source, action->host),
                                   io->port, (mesh_bytes){NULL, 0}, &epmd_poll_io_query_fns, slot);
}

static void epmd_poll_io_close_queries(struct discovery *d)
{
    struct epmd_poll_io *io = (struct epmd_poll_io *)d;
    for (size_t i = 0; i < io->count; i++)
        if (io->slots[i].query != NULL)
            epmd_query_cancel(io->slots[i].query);
}

static const struct driver_ops epmd_poll_io_ops = {.perform = epmd_poll_io_perform,
                                                   .close = epmd_poll_io_close_queries};

static int epmd_poll_io_check(const char *strategy, const mesh_local_epmd_options *o, mesh_reason *reason)
{
    int error = discovery_check_port(strategy, "epmd_port", o->epmd_port, reason);
    return error == MESH_OK ? discovery_check_timing(strategy, "timeout", o->timeout_ms, o->per_second, reason) : error;
}

/* Starts either strategy. Both have the options of LocalEpmd. */
static int epmd_poll_io_start(const struct discovery_strategy *s, const struct discovery_env *env,
                              const mesh_local_epmd_options *a, const mesh_bytes *hosts, size_t count,
                              struct discovery **out, mesh_reason *reason)
{
    uint16_t port;
    const char *text;
    if (!epmd_port((uint16_t)a->epmd_port, &port, &text))
        return reason_set(reason, MESH_EINVAL, "%s: ERL_EPMD_PORT: expected 1 to 65535, got \"%s\"", s->name, text);
    struct epmd_poll_io *io = must_calloc(1, sizeof *io + count * sizeof io->slots[0]);
    io->port = port;
    io->local = s == &discovery_local_epmd;
    io->count = count;
    for (size_t i = 0; i < count; i++)
        io->slots[i] = (struct epmd_poll_io_slot){.io = io, .host = i};
    driver_open(&io->base, &epmd_poll_io_ops, env,
                epmd_poll_create(env->roster, hosts, count, a->timeout_ms, a->per_second));
    *out = &io->base;
    return MESH_OK;
}

/* ---- LocalEpmd ---- */

static int epmd_poll_io_local_check(const void *options, mesh_reason *reason)
{
    return epmd_poll_io_check("local_epmd", options, reason);
}

static int epmd_poll_io_local_start(const struct discovery_env *env, const void *options, struct discovery **out,
                                    mesh_reason *reason)
{
    mesh_bytes host = mesh_str(names_host_text(env->roster->options.own));
    return epmd_poll_io_start(&discovery_local_epmd, env, options, &host, 1, out, reason);
}

/* ---- ErlangHosts ---- */

static mesh_local_epmd_options epmd_poll_io_hosts_options(const mesh_erlang_hosts_options *o)
{
    return (mesh_local_epmd_options){
        .timeout_ms = o->timeout_ms, .per_second = o->per_second, .epmd_port = o->epmd_port};
}

/* Reads the given file, or else .hosts.erlang in the working or home directory. Stores the path that it tried last. */
static ssize_t epmd_poll_io_read_file(const char *given, char path[PATH_MAX], char *text, size_t size)
{
    const char *home = getenv("HOME");
    snprintf(path, PATH_MAX, "%s", given != NULL ? given : ".hosts.erlang");
    const ssize_t len = os_file_read(path, text, size);
    if (len >= 0 || given != NULL || errno != ENOENT || home == NULL || home[0] == 0)
        return len;
    if (snprintf(path, PATH_MAX, "%s/.hosts.erlang", home) < PATH_MAX)
        return os_file_read(path, text, size);
    errno = ENAMETOOLONG;
    return -1;
}

static int epmd_poll_io_parse_hosts(const char *path, mesh_bytes text, mesh_bytes hosts[HOSTS_MAX], size_t *count,
                                    mesh_reason *reason)
{
    size_t line = 0;
    const char *expected = NULL;
    if (!utf8_take_text(&text, &line))
        return reason_set(reason, MESH_EINVAL, "erlang_hosts: %s:%zu: " UTF8_REFUSAL, path, line);
    int error = hosts_file_parse(text, hosts, count, &line, &expected);
    return error ? reason_set(reason, error, "erlang_hosts: %s:%zu: expected %s", path, line, expected) : MESH_OK;
}

static int epmd_poll_io_hosts_check(const void *options, mesh_reason *reason)
{
    const mesh_local_epmd_options a = epmd_poll_io_hosts_options(options);
    return epmd_poll_io_check("erlang_hosts", &a, reason);
}

static int epmd_poll_io_hosts_load(const void *options, mesh_buf *file, mesh_reason *reason)
{
    const mesh_erlang_hosts_options *o = options;
    char path[PATH_MAX];
    mesh_bytes hosts[HOSTS_MAX];
    size_t count;
    char *text = must_calloc(1, HOSTS_FILE_MAX_BYTES + 1); /* one extra byte detects an oversized file */
    const ssize_t len = epmd_poll_io_read_file(o->file, path, text, HOSTS_FILE_MAX_BYTES + 1);
    int error = len < 0 ? reason_set(reason, MESH_ESYSTEM, "erlang_hosts: %s: %s", path, strerror(errno))
                        : epmd_poll_io_parse_hosts(path, (mesh_bytes){text, (size_t)len}, hosts, &count, reason);
    if (error == MESH_OK && mesh_buf_append(file, text, (size_t)len) != MESH_OK)
        error = reason_set(reason, MESH_ENOMEM, "erlang_hosts: %s", mesh_strerror(MESH_ENOMEM));
    free(text);
    return error;
}

static int epmd_poll_io_hosts_start(const struct discovery_env *env, const void *options, struct discovery **out,
                                    mesh_reason *reason)
{
    const mesh_local_epmd_options a = epmd_poll_io_hosts_options(options);
    mesh_bytes hosts[HOSTS_MAX];
    size_t count = 0;
    const int error = epmd_poll_io_parse_hosts("file", env->file, hosts, &count, reason);
    return error == MESH_OK ? epmd_poll_io_start(&discovery_erlang_hosts, env, &a, hosts, count, out, reason) : error;
}

const struct discovery_strategy discovery_local_epmd = {
    .name = "local_epmd", .check = epmd_poll_io_local_check, .start = epmd_poll_io_local_start};

const struct discovery_strategy discovery_erlang_hosts = {.name = "erlang_hosts",
                                                          .check = epmd_poll_io_hosts_check,
                                                          .load = epmd_poll_io_hosts_load,
                                                          .start = epmd_poll_io_hosts_start};

/* The epmd functions of mesh/admin.h: running an epmd (Erlang port mapper), and querying one for its node names. Each
 * runs its own libuv loop on a library thread while the caller waits. */
#include <mesh/admin.h>

#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/alloc.h"
#include "base/util/os/loopback.h"
#include "base/util/phrases.h"
#include "base/util/reason.h"
#include "base/util/threads/descriptors.h"
#include "base/util/threads/threads.h"
#include "net/distribution/codec/names.h"
#include "net/distribution/epmd/epmd_query_io.h"
#include "net/distribution/epmd/epmd_server_io.h"
#include "node/core/name_list.h"

struct api_epmd_runner {
    uv_loop_t loop;
    uv_signal_t terminate, interrupt;
    struct epmd_io *io;
    struct epmd_io_options options;
    struct logger logger;
    int error; /* a libuv error code */
};

static void api_admin_stop(void *runner)
{
    struct api_epmd_runner *r = runner;
    if (r->io == NULL)
        return;
    uv_close((uv_handle_t *)&r->terminate, NULL);
    uv_close((uv_handle_t *)&r->interrupt, NULL);
    epmd_io_stop(r->io, NULL, NULL);
    r->io = NULL;
}

static void api_admin_on_signal(uv_signal_t *handle, int number)
{
    (void)number;
    api_admin_stop(handle->data);
}

static void api_admin_watch_signal(struct api_epmd_runner *r, uv_signal_t *handle, int number)
{
    uv_signal_init(&r->loop, handle);
    handle->data = r;
    uv_signal_start(handle, api_admin_on_signal, number);
}

/* Serves epmd on a library thread (see descriptors_init_loop). Signals go to the waiting caller's thread. */
static void api_admin_serve(void *arg)
{
    struct api_epmd_runner *r = arg;
    r->error = descriptors_init_loop(&r->loop);
    if (r->error != 0)
        return;
    r->error = epmd_io_start(&r->loop, &r->options, &r->io);
    if (r->error == 0) {
        api_admin_watch_signal(r, &r->terminate, SIGTERM);
        api_admin_watch_signal(r, &r->interrupt, SIGINT);
    }
    uv_run(&r->loop, UV_RUN_DEFAULT);
    uv_loop_close(&r->loop);
}

int mesh_epmd_run(const mesh_epmd_options *options, mesh_reason *reason)
{
    struct api_epmd_runner r = {.io = NULL};
    if (options != NULL && (options->size != sizeof *options || options->log_level > MESH_LOG_DEBUG))
        return MESH_EINVAL;
    const mesh_epmd_options o = options != NULL ? *options : (mesh_epmd_options){0};
    log_init(&r.logger, o.log_level ? o.log_level : MESH_LOG_INFO, o.log, o.log_context);
    r.options = (struct epmd_io_options){o.address, o.port ? o.port : EPMD_PORT, &r.logger, api_admin_stop, &r};
    threads_call(api_admin_serve, &r);
    if (r.error == 0)
        return MESH_OK;
    reason_fail(reason, "cannot listen on %s port %u: %s", o.address ? o.address : "any address,",
                (unsigned)r.options.port, descriptors_explain(r.error).text);
    return r.error == UV_EINVAL ? MESH_EINVAL : MESH_ESYSTEM;
}

/* ---- Listing an epmd's names ---- */

struct api_epmd_query {
    const char *host;
    uint16_t port;
    int error; /* a libuv error code */
    mesh_buf reply;
};

static void api_epmd_on_reply(void *context, int error, mesh_bytes reply)
{
    struct api_epmd_query *q = context;
    q->error = error;
    if (error == 0 && mesh_buf_append(&q->reply, reply.data, reply.len) != MESH_OK)
        q->error = UV_ENOMEM;
}

static void api_epmd_on_close(void *context)
{
    (void)context;
}

static const struct epmd_query_fns api_epmd_query_fns = {.answered = api_epmd_on_reply, .closed = api_epmd_on_close};

/* Queries an epmd for its names, on a library thread (see descriptors_init_loop). */
static void api_epmd_run_query(void *arg)
{
    struct api_epmd_query *q = arg;
    uv_loop_t loop;
    q->error = descriptors_init_loop(&loop);
    if (q->error != 0)
        return;
    epmd_query_start(&loop, q->host, q->port, (mesh_bytes){NULL, 0}, &api_epmd_query_fns, q);
    uv_run(&loop, UV_RUN_DEFAULT);
    uv_loop_close(&loop);
}

/* Returns whether alive can precede the @ of a node name; epmd itself accepts almost any bytes. */
static bool api_epmd_is_valid_name(mesh_bytes alive)
{
    char full[NAME_MAX_BYTES];
    if (alive.len + 2 > sizeof full)
        return false;
    memcpy(full, alive.data, alive.len);
    full[alive.len] = '@';
    full[alive.len + 1] = 'h';
    return names_valid_node((mesh_bytes){full, alive.len + 2});
}

/* Builds the sorted list from the lines of epmd's reply. A valid line has at least 16 bytes, which bounds their
 * number. */
static int api_epmd_collect_names(mesh_bytes text, mesh_names **names)
{
    size_t capacity = text.len / 8 + 1, count = 0;
    mesh_bytes name;
    uint16_t port;
    char **list = calloc(capacity, sizeof *list);
    if (list == NULL)
        return MESH_ENOMEM;
    while (count < capacity && epmd_next_name(&text, &name, &port))
        if (api_epmd_is_valid_name(name))
            list[count++] = must_copy(name.data, name.len);
    return name_list_take_sorted(list, count, names);
}

int mesh_epmd_names(const char *host, uint16_t port, mesh_names **names, mesh_reason *reason)
{
    struct api_epmd_query q = {.host = host != NULL ? host : loopback_address()};
    const char *wrong;
    mesh_bytes text;
    enum refusal why;
    if (names == NULL || !epmd_port(port, &q.port, &wrong))
        return reason_set(reason, MESH_EINVAL, "ERL_EPMD_PORT: expected 1 to 65535");
    if (q.host == NULL)
        return reason_set(reason, MESH_ESYSTEM, PHRASE_NO_LOOPBACK);
    mesh_buf_init(&q.reply);
    threads_call(api_epmd_run_query, &q);
    int rc = MESH_OK;
    if (q.error == UV_ECONNREFUSED)
        rc = reason_set(reason, MESH_ESYSTEM, PHRASE_EPMD_ABSENT);
    else if (q.error != 0)
        rc = reason_set(reason, MESH_ESYSTEM, "%s", descriptors_explain(q.error).text);
    else if (epmd_read_names(mesh_buf_bytes(&q.reply), &text, &why) != EPMD_COMPLETE)
        rc = reason_set(reason, MESH_ESYSTEM, "%s", refusal_text(why));
    else if (api_epmd_collect_names(text, names) != MESH_OK)
        rc = reason_set(reason, MESH_ESYSTEM, "%s", mesh_strerror(MESH_ENOMEM));
    mesh_buf_fini(&q.reply);
    return rc;
}

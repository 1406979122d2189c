/* The functions of mesh/admin.h: running an epmd (Erlang port mapper), and querying one for its node names. Each runs
 * its own libuv loop on a library thread while the caller waits. */
#include <mesh/admin.h>

#include <signal.h>
#include <stdio.h>

#include "base/descriptors.h"
#include "base/threads.h"
#include "distribution/epmd_server_io.h"

struct api_epmd_runner {
    uv_loop_t loop;
    uv_signal_t terminate, interrupt;
    struct epmd_io *io;
    struct epmd_io_options options;
    struct logger logger;
    int error; /* a libuv error code */
};

static void api_admin_end(struct api_epmd_runner *r)
{
    if (r->io == NULL)
        return;
    uv_close((uv_handle_t *)&r->terminate, NULL);
    uv_close((uv_handle_t *)&r->interrupt, NULL);
    epmd_io_stop(r->io, NULL, NULL);
    r->io = NULL;
}

static void api_admin_on_killed(void *context)
{
    api_admin_end(context);
}

static void api_admin_on_signal(uv_signal_t *handle, int number)
{
    (void)number;
    api_admin_end(handle->data);
}

static void api_admin_watch(struct api_epmd_runner *r, uv_signal_t *handle, int number)
{
    uv_signal_init(&r->loop, handle);
    handle->data = r;
    uv_signal_start(handle, api_admin_on_signal, number);
}

static void api_admin_say(mesh_reason *reason, const char *address, uint16_t port, int error)
{
    if (reason != NULL)
        snprintf(reason->text, sizeof reason->text, "cannot listen on %s port %u: %s",
                 address ? address : "any address,", (unsigned)port, descriptors_explain(error).text);
}

/* Runs on a library thread (see descriptors_init_loop). Signals are delivered to the waiting caller's thread. */
static void api_admin_serve(void *arg)
{
    struct api_epmd_runner *r = arg;
    r->error = descriptors_init_loop(&r->loop);
    if (r->error != 0)
        return;
    r->error = epmd_io_start(&r->loop, &r->options, &r->io);
    if (r->error == 0) {
        api_admin_watch(r, &r->terminate, SIGTERM);
        api_admin_watch(r, &r->interrupt, SIGINT);
    }
    uv_run(&r->loop, UV_RUN_DEFAULT);
    uv_loop_close(&r->loop);
}

int mesh_epmd_run(const mesh_epmd_options *options, mesh_reason *reason)
{
    mesh_epmd_options o = {.size = sizeof o};
    struct api_epmd_runner r = {.io = NULL};
    if (options != NULL && options->size != sizeof o)
        return MESH_EINVAL;
    if (options != NULL)
        o = *options;
    if (o.log_level > MESH_LOG_DEBUG)
        return MESH_EINVAL;
    log_init(&r.logger, o.log_level ? o.log_level : MESH_LOG_INFO, o.log, o.log_context);
    r.options = (struct epmd_io_options){o.address, o.port ? o.port : EPMD_PORT, &r.logger, api_admin_on_killed, &r};
    threads_call(api_admin_serve, &r);
    if (r.error == 0)
        return MESH_OK;
    api_admin_say(reason, o.address, r.options.port, r.error);
    return r.error == UV_EINVAL ? MESH_EINVAL : MESH_ESYSTEM;
}

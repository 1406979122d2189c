/* The `epmd` discovery strategy, as libcluster names it: a fixed list of nodes, without sockets. */
#include <mesh/error.h>

#include "base/util/alloc.h"
#include "net/discovery/driver_io.h"
#include "net/discovery/epmd_list.h"

static const struct driver_ops epmd_list_drive_ops = {0};

static int epmd_list_check_options(const void *options, mesh_reason *reason)
{
    return epmd_list_check(options, reason);
}

static int epmd_list_start(const struct discovery_env *env, const void *options, struct discovery **out,
                           mesh_reason *reason)
{
    const int error = epmd_list_check(options, reason);
    if (error != MESH_OK)
        return error;
    *out = must_calloc(1, sizeof **out);
    driver_open(*out, &epmd_list_drive_ops, env, epmd_list_create(env->roster, options, clock_now_ms()));
    return MESH_OK;
}

const struct discovery_strategy discovery_epmd = {
    .name = "epmd", .check = epmd_list_check_options, .start = epmd_list_start};

/* The `epmd` discovery strategy, as libcluster names it: a fixed list of nodes, without sockets. */
#include "base/util/alloc.h"
#include "base/util/reason.h"
#include "net/discovery/driver_io.h"
#include "net/discovery/epmd_sources.h"
#include "net/distribution/codec/names.h"

#define EPMD_HOSTS_MAX 1024u

_Static_assert(EPMD_HOSTS_MAX <= ROSTER_MAX, "a whole list fits into the table");

static int epmd_list_check(const void *options, mesh_reason *reason)
{
    const mesh_epmd_list_options *o = options;
    if (o->hosts == NULL || o->count == 0 || o->count > EPMD_HOSTS_MAX)
        return reason_set(reason, MESH_EINVAL, "epmd: hosts: expected 1 to %u node names, got %zu", EPMD_HOSTS_MAX,
                          o->hosts != NULL ? o->count : 0);
    for (size_t i = 0; i < o->count; i++) {
        if (o->hosts[i] != NULL && names_valid_discovered(mesh_str(o->hosts[i])))
            continue;
        return reason_set(reason, MESH_EINVAL,
                          "epmd: hosts: expected names such as game@127.0.0.1, got \"%s\" (number %zu)",
                          o->hosts[i] != NULL ? o->hosts[i] : "", i + 1);
    }
    return discovery_check_timing("epmd", "timeout", o->timeout_ms, o->per_second, reason);
}

static const struct source_ops epmd_list_ops = {0};

struct source *epmd_list_create(struct roster *roster, const mesh_epmd_list_options *o, uint64_t now_ms)
{
    struct source *s = must_calloc(1, sizeof *s);
    const struct roster_policy policy = {.is_configured = true, .retry_ms = o->timeout_ms, .per_second = o->per_second};
    source_init(s, &epmd_list_ops, roster, policy);
    for (size_t i = 0; i < o->count; i++)
        (void)source_list(s, mesh_str(o->hosts[i]), (struct roster_listing){.until_ms = ROSTER_FOREVER}, now_ms);
    return s;
}

static int epmd_list_start(const struct discovery_env *env, const void *options, struct discovery **out,
                           mesh_reason *reason)
{
    static const struct driver_ops epmd_list_drive_ops = {0};
    (void)reason;
    *out = must_calloc(1, sizeof **out);
    driver_open(*out, &epmd_list_drive_ops, env, epmd_list_create(env->roster, options, clock_now_ms()));
    return MESH_OK;
}

const struct discovery_strategy discovery_epmd = {.name = "epmd", .check = epmd_list_check, .start = epmd_list_start};

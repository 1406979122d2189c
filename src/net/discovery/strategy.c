/* Registry of the discovery strategies, with lookup by name, and the checks of the options that they share. */
#include <string.h>

#include "base/util/reason.h"
#include "net/discovery/strategy.h"

static const struct discovery_strategy *const discovery_strategies[] = {
    &discovery_gossip,         &discovery_epmd,
    &discovery_local_epmd,     &discovery_erlang_hosts,
    &discovery_kubernetes_dns, &discovery_kubernetes_dns_srv,
    &discovery_dns_poll,       NULL};

const struct discovery_strategy *discovery_strategy_of(const char *name)
{
    for (const struct discovery_strategy *const *s = discovery_strategies; *s != NULL; s++)
        if (strcmp((*s)->name, name) == 0)
            return *s;
    return NULL;
}

int discovery_check_timing(const char *strategy, const char *interval, uint32_t interval_ms, uint32_t per_second,
                           mesh_reason *reason)
{
    if (interval_ms != 0 && (interval_ms < DISCOVERY_INTERVAL_MIN_MS || interval_ms > DISCOVERY_INTERVAL_MAX_MS))
        return reason_set(reason, MESH_EINVAL, "%s: %s: expected %d to %d ms, got %u", strategy, interval,
                          DISCOVERY_INTERVAL_MIN_MS, DISCOVERY_INTERVAL_MAX_MS, interval_ms);
    if (per_second > DISCOVERY_PER_SECOND_MAX)
        return reason_set(reason, MESH_EINVAL, "%s: per_second: expected 1 to %d, got %u", strategy,
                          DISCOVERY_PER_SECOND_MAX, per_second);
    return MESH_OK;
}

int discovery_check_port(const char *strategy, const char *option, uint32_t port, mesh_reason *reason)
{
    if (port <= 65535)
        return MESH_OK;
    return reason_set(reason, MESH_EINVAL, "%s: %s: expected 1 to 65535, got %u", strategy, option, port);
}

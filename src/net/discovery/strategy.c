/* Registry of the discovery strategies, with lookup by name. */
#include <string.h>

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

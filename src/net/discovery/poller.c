/* Periodic queries of a discovery source: see poller.h. There are few, seconds apart, so searches are linear. */
#include "net/discovery/poller.h"

#include <assert.h>
#include <stdio.h>

#include "base/util/defs/defaults.h"
#include "net/discovery/node_name.h"

int poller_init(struct poller *p, const struct source_ops *ops, const struct discovery_env *env, uint32_t interval_ms,
                uint32_t per_second, struct poller_query *queries, size_t count)
{
    p->interval_ms = interval_ms != 0 ? interval_ms : DEFAULT_DISCOVERY_MS;
    p->queries = queries;
    p->count = count;
    return source_init(&p->source, ops, env, interval_ms, per_second);
}

bool poller_next(struct source *s, uint64_t now_ms, struct source_action *out)
{
    struct poller *p = (struct poller *)s;
    for (size_t i = 0; i < p->count; i++) {
        if (p->queries[i].in_flight || p->queries[i].due_ms > now_ms)
            continue;
        p->queries[i].in_flight = true;
        *out = (struct source_action){.kind = ACTION_QUERY, .host = i};
        return true;
    }
    return false;
}

uint64_t poller_next_ms(const struct source *s)
{
    const struct poller *p = (const struct poller *)s;
    uint64_t next_ms = UINT64_MAX;
    for (size_t i = 0; i < p->count; i++)
        if (!p->queries[i].in_flight && p->queries[i].due_ms < next_ms)
            next_ms = p->queries[i].due_ms;
    return next_ms;
}

bool poller_is_ready(const struct source *s)
{
    const struct poller *p = (const struct poller *)s;
    for (size_t i = 0; i < p->count; i++)
        if (!p->queries[i].answered)
            return false;
    return true;
}

void poller_finish(struct poller *p, size_t index, uint64_t now_ms)
{
    const struct roster_options *o = &p->source.roster.options;
    assert(p->queries[index].in_flight);
    p->queries[index].in_flight = false;
    p->queries[index].due_ms = now_ms + p->interval_ms - o->random(o->context) % (p->interval_ms / 4 + 1);
}

void poller_list(struct poller *p, size_t index, mesh_bytes name, const char *host, uint64_t now_ms, uint64_t until_ms)
{
    char node[NODE_NAME_MAX_BYTES + 1];
    const int len = snprintf(node, sizeof node, "%.*s@%s", (int)name.len, (const char *)name.data, host);
    if (len <= NODE_NAME_MAX_BYTES && node_name_valid(mesh_str(node)))
        roster_list(&p->source.roster, mesh_str(node), (uint16_t)index, now_ms, until_ms);
}

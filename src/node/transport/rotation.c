/* Reports the progress of a changeover to a new cookie or to TLS: which links need the old cookie or allow_plain.
 * Any thread may call these functions, except rotation_tick, which runs on worker 0. */
#include "node/transport/junction.h"

enum { ROTATION_WARNING_MS = 60000 };

static bool rotation_is_plain(const struct junction_peer *p)
{
    return net_link_origin_of(p->link).plain;
}

static bool rotation_has_old_cookie(const struct junction_peer *p)
{
    return net_link_origin_of(p->link).old_cookie;
}

void rotation_on_link_up(struct junction *j, const struct net_link *link)
{
    if (!net_link_origin_of(link).old_cookie)
        return;
    atomic_fetch_add_explicit(&j->old_cookie_connections, 1, memory_order_relaxed);
    log_limited(&j->node->runtime.log, &j->log_old_cookie, clock_now_ns(), MESH_LOG_INFO, "peer uses the old cookie",
                log_name("peer", mesh_str(net_link_peer(link))));
}

void rotation_tick(struct junction *j, uint64_t now_ms)
{
    if (!j->allow_plain || now_ms < j->plain_warning_ms)
        return;
    j->plain_warning_ms = now_ms + ROTATION_WARNING_MS;
    const size_t links = junction_count_peers(j, rotation_is_plain);
    log_write(&j->node->runtime.log, MESH_LOG_WARN, "connections without TLS are allowed",
              log_number("plain_links", (int64_t)links));
}

void rotation_read_stats(struct junction *j, mesh_cluster_stats *stats)
{
    stats->old_cookie_links = junction_count_peers(j, rotation_has_old_cookie);
    stats->plain_links = junction_count_peers(j, rotation_is_plain);
    stats->old_cookie_connections = atomic_load_explicit(&j->old_cookie_connections, memory_order_relaxed);
    stats->plain_allowed = j->allow_plain;
}

int rotation_list_peers(void *context, enum transport_trait trait, mesh_names **names)
{
    struct junction *j = context;
    if (trait == TRANSPORT_PLAIN)
        return j->allow_plain ? junction_list_peers(j, rotation_is_plain, names) : MESH_ENOMATCH;
    return j->has_old_cookie ? junction_list_peers(j, rotation_has_old_cookie, names) : MESH_ENOMATCH;
}

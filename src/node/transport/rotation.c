/* Reports the progress of a changeover to a new cookie or to TLS: which links still use the old cookie, or lack TLS.
 * Any thread may call these functions, except rotation_tick, which runs on worker 0. */
#include <stdlib.h>

#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "node/services/name_list.h"
#include "node/transport/junction.h"

enum { ROTATION_WARNING_MS = 60000 };

static bool rotation_has_trait(const struct junction_peer *p, enum transport_trait trait)
{
    const struct net_link_origin origin = net_link_origin_of(p->link);
    return trait == TRANSPORT_PLAIN ? origin.plain : origin.old_cookie;
}

/* Counts the links without TLS, or those with the old cookie, as `trait` selects. Requires junction->lock. */
static size_t rotation_count(const struct junction *j, enum transport_trait trait)
{
    size_t count = 0;
    for (const struct junction_peer *p = j->peers; p != NULL; p = p->next)
        count += rotation_has_trait(p, trait);
    return count;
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
    pthread_mutex_lock(&j->lock);
    const size_t links = rotation_count(j, TRANSPORT_PLAIN);
    pthread_mutex_unlock(&j->lock);
    log_write(&j->node->runtime.log, MESH_LOG_WARN, "connections without TLS are allowed",
              log_number("plain_links", (int64_t)links));
}

void rotation_read_stats(struct junction *j, mesh_cluster_stats *stats)
{
    pthread_mutex_lock(&j->lock);
    stats->old_cookie_links = rotation_count(j, TRANSPORT_OLD_COOKIE);
    stats->plain_links = rotation_count(j, TRANSPORT_PLAIN);
    pthread_mutex_unlock(&j->lock);
    stats->old_cookie_connections = atomic_load_explicit(&j->old_cookie_connections, memory_order_relaxed);
    stats->plain_allowed = j->allow_plain;
}

int rotation_list_peers(void *context, enum transport_trait trait, mesh_names **names)
{
    struct junction *j = context;
    size_t count = 0;
    if (!(trait == TRANSPORT_PLAIN ? j->allow_plain : j->has_old_cookie))
        return MESH_ENOMATCH;
    pthread_mutex_lock(&j->lock);
    const char **list = must_calloc(rotation_count(j, trait) + 1, sizeof *list);
    for (const struct junction_peer *p = j->peers; p != NULL; p = p->next)
        if (rotation_has_trait(p, trait))
            list[count++] = net_link_peer(p->link);
    qsort(list, count, sizeof *list, bytes_compare_texts);
    const int rc = name_list_create(list, count, names);
    pthread_mutex_unlock(&j->lock);
    free(list);
    return rc;
}

/* Node discovery: runs the strategies on worker 0's loop and dials the nodes that they report.
 *
 * A node without peers may claim shards only if no other node holds them. The membership is therefore notified when
 * every strategy has reported and each reported node has been dialled once, successfully or not. If a strategy never
 * reports, as can happen with DNS, the wait times out, because this may be the only node that can serve. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/clock.h"

#include "join/join.h"
#include "node/membership.h"

#include "runtime/worker.h"

static bool finding_on_connected(void *context, const char *node)
{
    struct join *j = context;
    struct net_link *link = net_find(j->net, mesh_str(node));
    if (link != NULL)
        net_link_release(link);
    return link != NULL;
}

/* ---- initial discovery ---- */

enum {
    FINDING_WHOLE_TICKS = 2,    /* the second tick lets BEAM nodes announce their capabilities */
    FINDING_NOTE_MS = 5000,     /* delay before the wait is logged */
    FINDING_PATIENCE_MS = 30000 /* maximum wait for discovery */
};

/* A node reported during initial discovery. */
struct finding_name {
    struct finding_name *next;
    bool tried; /* the first connection attempt has ended */
    char name[];
};

static void finding_end_wait(struct join *j)
{
    while (j->names != NULL) {
        struct finding_name *next = j->names->next;
        free(j->names);
        j->names = next;
    }
    j->found = true;
}

static struct finding_name *finding_name_of(const struct join *j, const char *name)
{
    struct finding_name *n = j->names;
    while (n != NULL && strcmp(n->name, name) != 0)
        n = n->next;
    return n;
}

static void finding_note_name(struct join *j, const char *name)
{
    if (j->found || finding_name_of(j, name) != NULL)
        return;
    const size_t size = strlen(name) + 1;
    struct finding_name *n = must_calloc(1, sizeof *n + size);
    memcpy(n->name, name, size);
    n->next = j->names;
    j->names = n;
}

static void finding_tell(struct join *j)
{
    const struct finding_name *n = j->names;
    while (n != NULL && n->tried)
        n = n->next;
    if (j->found || n != NULL || j->heard < j->strategy_count)
        return;
    finding_end_wait(j);
    if (j->node->membership != NULL)
        membership_on_discovered(j->node->membership);
}

void finding_failed(struct join *j, const char *name)
{
    struct finding_name *n = finding_name_of(j, name);
    if (n == NULL)
        return;
    n->tried = true;
    finding_tell(j);
}

static bool finding_has_peers(struct join *j)
{
    pthread_mutex_lock(&j->lock);
    const bool any = j->peers != NULL;
    pthread_mutex_unlock(&j->lock);
    return any;
}

/* Marks connected nodes as tried, whichever side dialled. */
static void finding_note_links(struct join *j)
{
    for (struct finding_name *n = j->names; n != NULL; n = n->next)
        n->tried |= finding_on_connected(j, n->name);
}

/* BEAM nodes announce all their peers through global, including C nodes that discovery has not reported. */
static void finding_ask_global(struct join *j)
{
    if (j->whole_ticks == FINDING_WHOLE_TICKS)
        return;
    pthread_mutex_lock(&j->services_lock);
    const bool whole = global_is_whole(j->system.global);
    pthread_mutex_unlock(&j->services_lock);
    j->whole_ticks = whole ? j->whole_ticks + 1 : 0;
    if (j->whole_ticks == FINDING_WHOLE_TICKS)
        membership_introduced(j->node->membership);
}

void finding_tick(struct join *j)
{
    const uint64_t waited_ms = (clock_now_ns() - j->began_ns) / 1000000;
    if (j->strategy_count == 0 || j->node->membership == NULL)
        return;
    finding_note_links(j);
    finding_tell(j);
    if (j->found) {
        finding_ask_global(j);
    } else if (waited_ms >= FINDING_PATIENCE_MS) {
        if (!finding_has_peers(j))
            log_write(&j->node->runtime.log, MESH_LOG_WARN, "discovery timed out; serving without it");
        finding_end_wait(j);
        membership_on_discovered(j->node->membership);
    } else if (waited_ms >= FINDING_NOTE_MS && !j->noted && !finding_has_peers(j)) {
        j->noted = true;
        log_write(&j->node->runtime.log, MESH_LOG_INFO, "waiting for discovery before serving");
    }
}

/* ---- strategies ---- */

/* A repeated report does not start a second connection attempt. */
static void finding_on_seen(void *context, const char *node)
{
    struct join *j = context;
    finding_note_name(j, node);
    (void)net_dial(j->net, node); /* fails only while the node stops */
}

static void finding_on_heard(void *context)
{
    struct join *j = context;
    j->heard++;
    finding_tell(j);
}

const void *finding_options(const mesh_discovery *d)
{
    static const union {
        mesh_gossip_options gossip;
        mesh_epmd_list_options epmd;
        mesh_local_epmd_options local_epmd;
        mesh_erlang_hosts_options erlang_hosts;
        mesh_kubernetes_dns_options kubernetes_dns;
        mesh_kubernetes_dns_srv_options kubernetes_dns_srv;
        mesh_dns_poll_options dns_poll;
    } none;
    return d->options != NULL ? d->options : &none;
}

static int finding_start_one(struct join *j, const mesh_discovery *d, mesh_reason *reason)
{
    struct join_strategy *s = &j->strategies[j->strategy_count];
    struct discovery_reason why = {""};
    struct worker *w = &j->node->runtime.workers[0];
    const struct discovery_env env = {.loop = &w->loop,
                                      .logger = &j->node->runtime.log,
                                      .node = j->node->runtime.name,
                                      .context = j,
                                      .connected = finding_on_connected,
                                      .seen = finding_on_seen,
                                      .ready = finding_on_heard};
    s->ops = discovery_strategy_of(d->strategy);
    int rc = s->ops->start(&env, finding_options(d), &s->running, &why);
    if (rc != MESH_OK) {
        snprintf(reason->text, sizeof reason->text, "%s", why.text);
        return rc == MESH_EINVAL ? MESH_EINVAL : MESH_ESYSTEM;
    }
    j->strategy_count++;
    j->parts++;
    return MESH_OK;
}

int finding_start(struct join *j, const mesh_discovery *discovery, size_t count, mesh_reason *reason)
{
    int rc = MESH_OK;
    j->began_ns = clock_now_ns();
    for (size_t i = 0; i < count && rc == MESH_OK; i++)
        rc = finding_start_one(j, &discovery[i], reason);
    return rc;
}

void finding_stop(struct join *j)
{
    finding_end_wait(j);
    for (size_t i = 0; i < j->strategy_count; i++)
        j->strategies[i].ops->stop(j->strategies[i].running, join_part_closed, j);
}

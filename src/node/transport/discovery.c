/* Runs node discovery: feeds the roster (the list of nodes to dial) from the strategies and link events, and dials. */
#include "node/transport/discovery.h"

#include <assert.h>
#include <stdlib.h>

#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/os/loopback.h"
#include "base/util/random.h"
#include "base/util/reason.h"
#include "net/discovery/node_table_io.h"
#include "net/distribution/codec/names.h"
#include "node/core/membership.h"
#include "node/transport/junction.h"

/* An event that another thread queues for the roster, the list of nodes to dial. */
struct discovery_event {
    struct discovery_event *next;
    enum { DISCOVERY_UP, DISCOVERY_DOWN, DISCOVERY_INTRODUCED } kind;
    enum roster_end end;
    uint32_t creation;
    char *name; /* the node's name, which is stored after the struct */
};

bool junction_discovery_lacks(const struct junction *j, const struct junction_strategy *s,
                              const struct roster_peer *peer)
{
    const uint64_t now_ms = clock_now_ms();
    return roster_is_listed_by(peer, s->status->source, now_ms) && roster_is_absent(&j->discovery.roster, peer, now_ms);
}

/* Returns a configured peer that was never linked and may be running, or "". A port that accepts and then closes
 * counts, since a proxy does that during a network partition. If DNS has never answered, the DNS name stands for the
 * unknown peers. */
static const char *discovery_find_unreached(const struct junction *j)
{
    const struct junction_discovery *d = &j->discovery;
    const uint64_t now_ms = clock_now_ms();
    for (size_t i = 0; i < d->roster.count; i++) {
        const struct roster_peer *peer = &d->roster.peers[i];
        const enum dial_verdict verdict = peer->failure.verdict;
        const bool may_run = verdict == DIAL_SILENT || verdict == DIAL_CLOSED || verdict_is_doubtful(verdict);
        if (may_run && peer->since_ms == 0 && roster_is_expected(&d->roster, peer, now_ms))
            return peer->name;
    }
    for (size_t i = 0; i < d->strategy_count && d->roster.count == 0; i++) {
        const struct discovery_status *status = d->strategies[i].status;
        if (status->dns_name != NULL && status->is_doubtful && !status->has_listed_own)
            return status->dns_name;
    }
    return "";
}

void junction_discovery_tick(struct junction *j)
{
    if (j->node->membership != NULL && j->discovery.is_running)
        membership_set_unreached(j->node->membership, discovery_find_unreached(j));
}

/* ---- running the roster ---- */

static void discovery_dial(void *context, const char *name, struct net_dial_options options)
{
    const struct junction *j = context;
    (void)net_dial_with(j->net, name, options); /* fails only while the node stops */
}

static uint64_t discovery_random(void *context)
{
    (void)context;
    uint64_t value;
    return random_bytes(&value, sizeof value) == MESH_OK ? value : clock_now_ns();
}

static void discovery_apply_events(struct junction *j)
{
    struct junction_discovery *d = &j->discovery;
    struct roster *r = &d->roster;
    const uint64_t now_ms = clock_now_ms();
    pthread_mutex_lock(&j->lock);
    struct discovery_event *events = d->events;
    d->events = NULL;
    d->events_end = &d->events;
    pthread_mutex_unlock(&j->lock);
    for (struct discovery_event *e = events, *next; e != NULL; e = next) {
        if (e->kind == DISCOVERY_UP)
            roster_link_up(r, e->name, now_ms);
        else if (e->kind == DISCOVERY_DOWN)
            roster_link_down(r, e->name, e->creation, e->end, now_ms);
        else
            roster_introduce(r, e->name, e->creation, now_ms);
        next = e->next;
        free(e);
    }
}

static void discovery_on_timer(uv_timer_t *timer);

static void discovery_run(void *context)
{
    struct junction *j = context;
    struct junction_discovery *d = &j->discovery;
    const uint64_t now_ms = clock_now_ms();
    discovery_apply_events(j);
    roster_run(&d->roster, now_ms);
    if (d->roster.next_ms != ROSTER_FOREVER)
        uv_timer_start(&d->timer, discovery_on_timer, d->roster.next_ms - now_ms, 0);
    admission_check_wait(j);
}

static void discovery_on_timer(uv_timer_t *timer)
{
    discovery_run(timer->data);
}

static void discovery_on_wake(uv_async_t *wake)
{
    discovery_run(wake->data);
}

/* ---- events ---- */

static void discovery_post(struct junction *j, struct discovery_event values, mesh_bytes name)
{
    struct junction_discovery *d = &j->discovery;
    struct discovery_event *e = must_calloc(1, sizeof *e + name.len + 1);
    *e = values;
    e->name = (char *)(e + 1);
    bytes_to_text(e->name, name);
    pthread_mutex_lock(&j->lock);
    if (d->is_running) {
        *d->events_end = e;
        d->events_end = &e->next;
        uv_async_send(&d->wake); /* under the lock, so that the handle is still open */
        e = NULL;
    }
    pthread_mutex_unlock(&j->lock);
    free(e);
}

void junction_discovery_on_link_up(struct junction *j, const struct net_link *link)
{
    discovery_post(j, (struct discovery_event){.kind = DISCOVERY_UP}, mesh_str(net_link_peer(link)));
}

void junction_discovery_on_link_down(struct junction *j, const struct net_link *link, const struct net_reason *reason,
                                     bool is_member)
{
    const enum roster_end end = !is_member         ? ROSTER_END_OTHER
                                : reason->intended ? ROSTER_END_INTENDED
                                                   : ROSTER_END_LOST;
    const struct discovery_event e = {.kind = DISCOVERY_DOWN, .end = end, .creation = net_link_creation(link)};
    discovery_post(j, e, mesh_str(net_link_peer(link)));
}

void discovery_introduce(void *context, mesh_bytes name, uint32_t creation)
{
    if (names_valid_discovered(name))
        discovery_post(context, (struct discovery_event){.kind = DISCOVERY_INTRODUCED, .creation = creation}, name);
}

bool junction_discovery_on_dial_failed(struct junction *j, const char *name, const struct net_reason *reason)
{
    if (!j->discovery.is_running)
        return true;
    discovery_apply_events(j); /* the queued events happened before this failure */
    const bool is_news = roster_dial_failed(&j->discovery.roster, name, reason, clock_now_ms());
    for (size_t i = 0; i < j->discovery.strategy_count && reason->wrong_cookie; i++)
        discovery_note_wrong_cookie(j->discovery.strategies[i].running, name);
    if (verdict_of(reason) == DIAL_REFUSED) /* record the refusal first, because discovery_run may let the node boot */
        admission_tick(j);
    discovery_run(j);
    return is_news;
}

/* ---- start and stop ---- */

/* Returns the options of a strategy, or all zeros if the program has given none. */
static const void *junction_discovery_options(const mesh_discovery *d)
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

int junction_discovery_prepare(const mesh_cluster_options *options, mesh_buf files[], mesh_reason *reason)
{
    int rc = MESH_OK;
    for (size_t i = 0; i < options->discovery_count && rc == MESH_OK; i++) {
        const mesh_discovery *given = &options->discovery[i];
        const struct discovery_strategy *s = discovery_strategy_of(given->strategy);
        if (s == NULL)
            return reason_set(reason, MESH_EINVAL,
                              "discovery: expected gossip, epmd, local_epmd, erlang_hosts, kubernetes_dns, "
                              "kubernetes_dns_srv or dns_poll, got %.64s",
                              given->strategy);
        rc = s->check(junction_discovery_options(given), reason);
        if (rc == MESH_OK && s->load != NULL)
            rc = s->load(junction_discovery_options(given), &files[i], reason);
    }
    return rc;
}

/* Starts a strategy in s, which is either discovery.passive or the next free element of discovery.strategies. */
static int discovery_start_one(struct junction *j, struct junction_strategy *s, const struct discovery_strategy *ops,
                               const void *options, mesh_bytes file, mesh_reason *reason)
{
    struct junction_discovery *d = &j->discovery;
    assert(s == &d->passive || (d->strategy_count < JUNCTION_STRATEGIES_MAX && s == &d->strategies[d->strategy_count]));
    const struct discovery_env env = {.loop = d->timer.loop,
                                      .logger = &j->node->runtime.log,
                                      .roster = &d->roster,
                                      .file = file,
                                      .is_local = j->is_local,
                                      .context = j,
                                      .changed = discovery_run};
    s->ops = ops;
    const int rc = ops->start(&env, options, &s->running, reason);
    if (rc != MESH_OK)
        return rc == MESH_EINVAL ? MESH_EINVAL : MESH_ESYSTEM;
    s->status = discovery_status_of(s->running);
    d->strategy_count += s != &d->passive;
    j->parts++;
    return MESH_OK;
}

/* Starts the source that uses the database's node table. A client (a hidden or unregistered node) needs the answers of
 * the other nodes, so it has a row in the table too, but one without a port. A client has no row if it has strategies,
 * or is a command-line tool. */
static int discovery_start_node_table(struct junction *j, const mesh_cluster_options *o, mesh_reason *reason)
{
    struct junction_discovery *d = &j->discovery;
    const bool is_passive = o->discovery_count > 0, is_client = o->hidden || o->unregistered;
    if (j->node->node_table == NULL || discovery_is_for_tool(o) || (is_client && is_passive))
        return MESH_OK;
    const struct node_table_io_options options = {.access = j->node->node_table,
                                                  .listen =
                                                      j->is_local && o->listen == NULL ? loopback_address() : o->listen,
                                                  .port = is_client ? 0 : net_listen_port(j->net),
                                                  .is_passive = is_passive,
                                                  .ignores_ports = o->no_epmd && o->dial_port != 0};
    return discovery_start_one(j, is_passive ? &d->passive : &d->strategies[0], &discovery_node_table, &options,
                               mesh_str(""), reason);
}

int junction_discovery_start(struct junction *j, const mesh_cluster_options *options, const mesh_buf files[],
                             mesh_reason *reason)
{
    struct junction_discovery *d = &j->discovery;
    struct runtime *rt = &j->node->runtime;
    uv_loop_t *loop = &rt->workers[0].loop;
    const int error = uv_async_init(loop, &d->wake, discovery_on_wake);
    if (error != 0)
        return reason_set(reason, MESH_ESYSTEM, "discovery: %s", uv_strerror(error));
    uv_timer_init(loop, &d->timer);
    d->timer.data = d->wake.data = j;
    j->parts += 2;
    roster_init(&d->roster, &(struct roster_options){.own = rt->name,
                                                     .refusal_ms = j->admission.boot_ms,
                                                     .dial = discovery_dial,
                                                     .random = discovery_random,
                                                     .context = j,
                                                     .limits = rt->limits});
    d->events_end = &d->events;
    d->is_running = true; /* needs no lock: there are no links yet, so no other thread reads it */
    int rc = MESH_OK;
    for (size_t i = 0; i < options->discovery_count && rc == MESH_OK; i++) {
        const mesh_discovery *given = &options->discovery[i];
        rc = discovery_start_one(j, &d->strategies[i], discovery_strategy_of(given->strategy),
                                 junction_discovery_options(given), mesh_buf_bytes(&files[i]), reason);
    }
    return rc == MESH_OK ? discovery_start_node_table(j, options, reason) : rc;
}

void junction_discovery_stop(struct junction *j)
{
    struct junction_discovery *d = &j->discovery;
    if (!d->is_running)
        return;
    pthread_mutex_lock(&j->lock);
    d->is_running = false;
    pthread_mutex_unlock(&j->lock);
    discovery_apply_events(j);
    for (size_t i = 0; i < d->strategy_count; i++)
        discovery_stop(d->strategies[i].running, junction_part_closed, j);
    d->strategy_count = 0;
    if (d->passive.running != NULL)
        discovery_stop(d->passive.running, junction_part_closed, j);
    assert(d->events == NULL);
    roster_fini(&d->roster);
    uv_close((uv_handle_t *)&d->timer, junction_handle_closed);
    uv_close((uv_handle_t *)&d->wake, junction_handle_closed);
}

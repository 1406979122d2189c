/* In-memory transport that connects the nodes of one test program. */
#include "support/net/memnet.h"

#include <stdio.h>

#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "node/assembly/node.h"
#include "node/core/membership.h"
#include "node/core/membership_view.h"
#include "support/fixtures/setup.h"
#include "support/workers.h"

enum { ENDS_MAX = 256 };

uint32_t memnet_drain_ms = PATIENCE_MS;

/* One side of a link. */
struct end {
    struct memnet_node *at;
    struct end *other;
    struct node_link *link; /* used only by the delivering thread */
    char name[16];          /* the name of the node at the other end */
    uint32_t creation;
    bool up, lossy; /* if `lossy` is set, messages in transit to this end are dropped */
    int errors;
};

struct memnet_node {
    struct memnet *net;
    mesh_node *node;
    int left; /* the number of undelivered events for this node */
};

struct packet {
    struct packet *next;
    struct end *to;
    struct block *block; /* NULL for the event that the link is up or down */
    bool down;
};

struct memnet {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    pthread_t thread;
    struct packet *first, **last;
    size_t count, most;
    bool ending, held;
    uint64_t order; /* the `order` of the last request */
    int posts;
    struct memnet_node nodes[MEMNET_NODES];
    struct end *ends[ENDS_MAX];
    int end_count;
};

static void put(struct memnet *net, struct end *to, struct block *block, bool down)
{
    struct packet *p = must_calloc(1, sizeof *p);
    *p = (struct packet){.to = to, .block = block, .down = down};
    *net->last = p;
    net->last = &p->next;
    net->count++;
    to->at->left++;
    pthread_cond_broadcast(&net->changed);
}

static void deliver(struct packet *p, bool up)
{
    struct end *to = p->to;
    mesh_node *node = to->at->node;
    if (p->block != NULL && up)
        to->errors += node_link_message(to->link, NULL, (mesh_bytes){p->block->bytes, p->block->len}) != MESH_OK;
    if (p->block != NULL)
        block_release(p->block);
    else if (p->down)
        node_link_down(to->link, NULL);
    else
        node_link_up(node, mesh_str(to->name), to->creation, CLUSTER_C, to, &to->link);
}

static void *run(void *arg)
{
    struct memnet *net = arg;
    pthread_mutex_lock(&net->lock);
    while (!net->ending) {
        struct packet *p = net->held ? NULL : net->first;
        if (p == NULL) {
            pthread_cond_wait(&net->changed, &net->lock);
            continue;
        }
        net->first = p->next;
        if (net->first == NULL)
            net->last = &net->first;
        net->count--;
        bool up = !p->to->lossy;
        pthread_mutex_unlock(&net->lock);
        deliver(p, up);
        pthread_mutex_lock(&net->lock);
        p->to->at->left--;
        pthread_cond_broadcast(&net->changed);
        free(p);
    }
    pthread_mutex_unlock(&net->lock);
    return NULL;
}

/* ---- what the node calls ---- */

/* Returns the block that a packet keeps the message in, or NULL if memory is exhausted. */
static struct block *keep(struct memnet *net, mesh_bytes message, struct block *block)
{
    pthread_mutex_lock(&net->lock);
    net->posts += memmem(message.data, message.len < 32 ? message.len : 32, "w\4post", 6) != NULL;
    pthread_mutex_unlock(&net->lock);
    if (block != NULL)
        return block_hold(block);
    struct block *copy = block_create(message.len);
    if (copy != NULL)
        memcpy(copy->bytes, message.data, message.len);
    return copy;
}

static int memnet_send(void *peer, mesh_bytes message, struct block *block, struct send_options opts)
{
    struct end *e = peer;
    struct memnet *net = e->at->net;
    struct block *kept = keep(net, message, block);
    int rc = MESH_OK;
    pthread_mutex_lock(&net->lock);
    if (opts.order != 0 && opts.rank != SEND_FORCED)
        net->order = opts.order; /* only recorded, since this transport never reorders */
    if (kept == NULL)
        rc = MESH_ENOMEM;
    else if (!e->up)
        rc = MESH_ENOPROCESS;
    else if (opts.rank != SEND_FORCED && net->count >= net->most)
        rc = MESH_EBUSY;
    else
        put(net, e->other, kept, false);
    pthread_mutex_unlock(&net->lock);
    if (rc != MESH_OK && kept != NULL)
        block_release(kept);
    return rc;
}

int memnet_posts(struct memnet *net)
{
    pthread_mutex_lock(&net->lock);
    const int posts = net->posts;
    pthread_mutex_unlock(&net->lock);
    return posts;
}

uint64_t memnet_order(struct memnet *net)
{
    pthread_mutex_lock(&net->lock);
    uint64_t order = net->order;
    pthread_mutex_unlock(&net->lock);
    return order;
}

static void cut(struct memnet *net, struct end *e, bool lossy)
{
    if (!e->up)
        return;
    e->lossy = e->other->lossy = lossy;
    e->up = e->other->up = false;
    put(net, e, NULL, true);
    put(net, e->other, NULL, true);
}

static void memnet_close(void *peer)
{
    struct end *e = peer;
    pthread_mutex_lock(&e->at->net->lock);
    cut(e->at->net, e, false);
    pthread_mutex_unlock(&e->at->net->lock);
}

static void memnet_release(void *peer)
{
    ((struct end *)peer)->link = NULL;
}

static uint64_t memnet_stop(void *context, uint64_t until_ns, char peer[MESH_NAME_SIZE])
{
    (void)until_ns;
    peer[0] = '\0';
    struct memnet_node *n = context;
    struct memnet *net = n->net;
    pthread_mutex_lock(&net->lock);
    for (int i = 0; i < net->end_count; i++)
        if (net->ends[i]->at == n)
            cut(net, net->ends[i], false);
    while (n->left > 0)
        pthread_cond_wait(&net->changed, &net->lock);
    n->node = NULL;
    pthread_mutex_unlock(&net->lock);
    return 0;
}

static bool memnet_has_room(void *peer, size_t bytes, enum send_rank rank)
{
    struct memnet *net = ((struct end *)peer)->at->net;
    (void)bytes, (void)rank;
    pthread_mutex_lock(&net->lock);
    const bool has = net->count < net->most;
    pthread_mutex_unlock(&net->lock);
    return has;
}

/* The links of n2 lack the compact form, so that tests with three nodes cover both forms of a request. */
static bool memnet_has_compact(void *peer)
{
    const struct end *e = peer;
    return strcmp(e->name, "n2@test") != 0 && strcmp(e->other->name, "n2@test") != 0;
}

static const struct transport_ops ops = {.send = memnet_send,
                                         .has_compact = memnet_has_compact,
                                         .has_room = memnet_has_room,
                                         .close = memnet_close,
                                         .release = memnet_release,
                                         .stop = memnet_stop};

/* ---- what tests call ---- */

struct memnet *memnet_create(void)
{
    struct memnet *net = must_calloc(1, sizeof *net);
    pthread_mutex_init(&net->lock, NULL);
    pthread_cond_init(&net->changed, NULL);
    net->last = &net->first;
    net->most = SIZE_MAX;
    assert_int_equal(pthread_create(&net->thread, NULL, run, net), 0);
    return net;
}

void memnet_destroy(struct memnet *net)
{
    pthread_mutex_lock(&net->lock);
    net->ending = true;
    pthread_cond_broadcast(&net->changed);
    pthread_mutex_unlock(&net->lock);
    pthread_join(net->thread, NULL);
    assert_null(net->first);
    for (int i = 0; i < net->end_count; i++) {
        assert_null(net->ends[i]->link);
        free(net->ends[i]);
    }
    pthread_mutex_destroy(&net->lock);
    pthread_cond_destroy(&net->changed);
    free(net);
}

static void quiet(void *context, const mesh_log_event *event)
{
    (void)context;
    if (getenv("NET_LOG") != NULL)
        fprintf(stderr, "%s\n", event->message);
}

mesh_node *memnet_node(struct memnet *net, int number, const char *capability, uint32_t shards)
{
    char name[16];
    snprintf(name, sizeof name, "n%d@test", number);
    const struct membership_options membership = {.quiet_ms = MEMNET_QUIET_MS, .suspect_ms = 60000, .claim_ms = 60000};
    const mesh_module module = agent_module(true);
    mesh_node *node = new_node((mesh_node_options){
        .name = name, .workers = workers_or(2), .log = quiet, .no_spin = true, .drain_ms = memnet_drain_ms});
    struct memnet_node *n = &net->nodes[number];
    *n = (struct memnet_node){.net = net, .node = node};
    const struct transport transport = {&ops, n};
    assert_int_equal(node_join_cluster(node, &membership, &transport), MESH_OK);
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    if (capability != NULL)
        serve_shards(node, capability, shards);
    return node;
}

static struct memnet_node *find(struct memnet *net, mesh_node *node)
{
    for (int i = 0; i < MEMNET_NODES; i++)
        if (net->nodes[i].node == node)
            return &net->nodes[i];
    fail();
    return NULL;
}

void memnet_link(struct memnet *net, mesh_node *a, mesh_node *b)
{
    struct end *x = must_calloc(1, sizeof *x), *y = must_calloc(1, sizeof *y);
    *x = (struct end){.at = find(net, a), .other = y, .up = true, .creation = b->runtime.creation};
    *y = (struct end){.at = find(net, b), .other = x, .up = true, .creation = a->runtime.creation};
    snprintf(x->name, sizeof x->name, "%s", mesh_node_name(b));
    snprintf(y->name, sizeof y->name, "%s", mesh_node_name(a));
    pthread_mutex_lock(&net->lock);
    assert_true(net->end_count + 2 <= ENDS_MAX);
    net->ends[net->end_count++] = x;
    net->ends[net->end_count++] = y;
    put(net, x, NULL, false);
    put(net, y, NULL, false);
    pthread_mutex_unlock(&net->lock);
}

static struct end *end_of(struct memnet *net, mesh_node *a, mesh_node *b)
{
    for (int i = 0; i < net->end_count; i++)
        if (net->ends[i]->up && net->ends[i]->at->node == a && net->ends[i]->other->at->node == b)
            return net->ends[i];
    return NULL;
}

void memnet_cut(struct memnet *net, mesh_node *a, mesh_node *b)
{
    pthread_mutex_lock(&net->lock);
    struct end *e = end_of(net, a, b);
    if (e != NULL)
        cut(net, e, true);
    pthread_mutex_unlock(&net->lock);
}

void memnet_limit(struct memnet *net, size_t most)
{
    pthread_mutex_lock(&net->lock);
    net->most = most;
    pthread_mutex_unlock(&net->lock);
}

void memnet_hold(struct memnet *net, bool held)
{
    pthread_mutex_lock(&net->lock);
    net->held = held;
    pthread_cond_broadcast(&net->changed);
    pthread_mutex_unlock(&net->lock);
}

int memnet_inject(struct memnet *net, mesh_node *a, mesh_node *b, mesh_bytes message)
{
    pthread_mutex_lock(&net->lock);
    struct end *e = end_of(net, a, b);
    assert_non_null(e);
    struct end *to = e->other;
    while (to->link == NULL || net->count > 0)
        pthread_cond_wait(&net->changed, &net->lock);
    pthread_mutex_unlock(&net->lock);
    return node_link_message(to->link, NULL, message);
}

/* ---- waiting ---- */

struct membership_stats memnet_read_stats(mesh_node *node)
{
    struct membership_stats stats;
    membership_read_stats(node->membership, &stats);
    return stats;
}

/* Waits until the node's runner has made a change, or for 20 ms. */
static void wait_for_change(struct membership *m)
{
    uint64_t next = clock_now_ns() + 20000000;
    const struct timespec most = {.tv_sec = (time_t)(next / 1000000000), .tv_nsec = (long)(next % 1000000000)};
    pthread_mutex_lock(&m->lock);
    pthread_cond_timedwait(&m->changed, &m->lock, &most);
    pthread_mutex_unlock(&m->lock);
}

void memnet_await(mesh_node *node, bool (*is)(const struct membership_stats *stats, uint64_t n), uint64_t n)
{
    struct membership *m = node->membership;
    uint64_t until = clock_now_ns() + (uint64_t)PATIENCE_MS * 1000000;
    for (;;) {
        struct membership_stats stats = memnet_read_stats(node);
        if (is(&stats, n))
            return;
        if (clock_now_ns() > until)
            fail_msg("%s: held %u, claiming %u, releasing %u, linked %u, requests %d, parked %d, parcels %d",
                     mesh_node_name(node), stats.cluster.held, stats.cluster.claiming, stats.cluster.releasing,
                     stats.cluster.linked, (int)stats.requests, (int)stats.parked, (int)stats.cluster.handoffs_queued);
        wait_for_change(m);
    }
}

static bool settled(const struct membership_stats *s, uint64_t held)
{
    return s->cluster.held == held && s->cluster.claiming == 0 && s->cluster.releasing == 0 &&
           s->cluster.handoffs_queued == 0;
}

void memnet_await_held(mesh_node *node, uint32_t held)
{
    memnet_await(node, settled, held);
}

static bool is_linked(const struct membership_stats *s, uint64_t linked)
{
    return s->cluster.linked == linked && s->cluster.synced;
}

void memnet_await_linked(mesh_node *node, uint32_t linked)
{
    memnet_await(node, is_linked, linked);
}

void memnet_await_nodes(mesh_node *node, const char *capability, size_t count)
{
    uint64_t until = clock_now_ns() + (uint64_t)PATIENCE_MS * 1000000;
    for (;;) {
        mesh_names *names;
        assert_int_equal(mesh_nodes_for(node, capability, &names), MESH_OK);
        size_t now = names->count;
        mesh_names_free(names);
        if (now == count)
            return;
        if (clock_now_ns() > until)
            fail_msg("%s sees %zu nodes that have %s, not %zu", mesh_node_name(node), now, capability, count);
        wait_for_change(node->membership);
    }
}

void memnet_await_snapshots(mesh_node *node, uint64_t count)
{
    uint64_t until = clock_now_ns() + (uint64_t)PATIENCE_MS * 1000000;
    for (;;) {
        mesh_stats stats = {.size = sizeof stats};
        assert_int_equal(mesh_stats_read(node, NULL, NULL, &stats), MESH_OK);
        if (stats.snapshots == count)
            return;
        if (clock_now_ns() > until)
            fail_msg("%s keeps %d snapshots, not %d", mesh_node_name(node), (int)stats.snapshots, (int)count);
        wait_for_change(node->membership);
    }
}

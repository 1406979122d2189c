/* The model of nodes and databases: see proof_world.h. */
#include "simulated/property/proof_world.h"

#include "cluster/shards/message.h"
#include "support/check.h"
#include "support/random.h"

enum { MODEL_STEP_MS = 10, MODEL_DELAY_MS = 30, MODEL_COMMIT_MS = 100, MODEL_IDENTITY = 77, MODEL_CHECKED_NODES = 8 };

static void model_perform_all(struct model *w, uint32_t i);

uint32_t model_random(struct model *w, uint32_t below)
{
    return (uint32_t)random_below(&w->random, below);
}

struct model *model_create(uint64_t seed, uint32_t count)
{
    struct model *w = calloc(1, sizeof *w);
    assert_non_null(w);
    w->seed = w->random = seed;
    w->now_ms = 100000;
    w->count = count;
    for (uint32_t i = 0; i < count; i++)
        snprintf(w->nodes[i].name, sizeof w->nodes[i].name, "%c%u@h", (char)('a' + model_random(w, 26)), i % 1000);
    return w;
}

void model_destroy(struct model *w)
{
    for (uint32_t i = 0; i < w->count; i++)
        model_stop(w, i);
    free(w);
}

enum cluster_trust model_trust(struct model *w, uint32_t i)
{
    return cluster_trust_of(w->nodes[i].cluster, mesh_str("bank"));
}

uint32_t model_held(const struct model *w, uint32_t i)
{
    struct cluster_stats stats;
    cluster_read_stats(w->nodes[i].cluster, &stats);
    return stats.held;
}

/* ---- nodes and links ---- */

void model_start(struct model *w, uint32_t i, enum model_database_name address, bool discovery)
{
    struct model_node *n = &w->nodes[i];
    const struct cluster_config config = {.name = mesh_str(n->name), .creation = ++n->creation, .discovery = discovery};
    const struct cluster_capability bank = {
        .strategy = MESH_MODULO, .shards = MODEL_SHARDS, .weight = 1, .store = MODEL_IDENTITY};
    n->cluster = cluster_create(&config, w->now_ms, w->now_ms);
    cluster_discovered(n->cluster);
    n->last = &n->first;
    n->address = n->database = n->previous = address;
    n->session = random_next(&w->random) >> 1;
    n->commits = n->access_ms = 0;
    cluster_store_connected(n->cluster, n->session, CLUSTER_CONTINUED);
    assert_int_equal(cluster_register(n->cluster, mesh_str("bank"), &bank), MESH_OK);
}

void model_stop(struct model *w, uint32_t i)
{
    for (uint32_t j = 0; j < w->count; j++)
        model_unlink(w, i, j);
    cluster_destroy(w->nodes[i].cluster);
    w->nodes[i].cluster = NULL;
}

void model_link(struct model *w, uint32_t i, uint32_t j)
{
    struct model_node *a = &w->nodes[i], *b = &w->nodes[j];
    if (i == j || a->cluster == NULL || b->cluster == NULL || a->peers[j] != 0)
        return;
    assert_int_equal(cluster_link_up(a->cluster, mesh_str(b->name), b->creation, CLUSTER_C, &a->peers[j]), MESH_OK);
    assert_int_equal(cluster_link_up(b->cluster, mesh_str(a->name), a->creation, CLUSTER_C, &b->peers[i]), MESH_OK);
}

void model_link_to_all(struct model *w, uint32_t i)
{
    for (uint32_t j = 0; j < w->count; j++)
        model_link(w, i, j);
}

static void model_remove_message(struct model_node *n, struct model_message **at)
{
    struct model_message *message = *at;
    *at = message->next;
    if (*at == NULL)
        n->last = at;
    block_release(message->block);
    free(message);
}

static void model_end_link(struct model *w, uint32_t i, uint32_t j)
{
    struct model_node *n = &w->nodes[i];
    cluster_link_down(n->cluster, n->peers[j]);
    n->peers[j] = 0;
    for (struct model_message **at = &n->first; *at != NULL;)
        if ((*at)->from == j)
            model_remove_message(n, at);
        else
            at = &(*at)->next;
}

void model_unlink(struct model *w, uint32_t i, uint32_t j)
{
    if (w->nodes[i].peers[j] == 0)
        return;
    model_perform_all(w, i); /* Flushes the pending messages, so that none is sent on the next link. */
    model_perform_all(w, j);
    model_end_link(w, i, j);
    model_end_link(w, j, i);
}

/* ---- databases ---- */

void model_redirect(struct model *w, uint32_t i, enum model_database_name address)
{
    w->nodes[i].address = address;
    w->nodes[i].database = DISCONNECTED;
}

/* Returns the node's database after a reconnect if necessary, or NULL if that fails. */
static struct model_database *model_connect(struct model *w, uint32_t i)
{
    struct model_node *n = &w->nodes[i];
    if (n->address == DISCONNECTED)
        return NULL;
    if (n->database != DISCONNECTED && !w->databases[n->database].is_down)
        return &w->databases[n->database];
    struct model_database *db = &w->databases[n->address];
    n->database = db->is_down ? DISCONNECTED : n->address;
    if (db->is_down)
        return NULL;
    cluster_store_connected(n->cluster, ++n->session,
                            db->commits[i] < n->commits                   ? CLUSTER_WENT_BACK
                            : n->database == n->previous || w->is_standby ? CLUSTER_CONTINUED
                                                                          : CLUSTER_REPLACED);
    n->previous = n->database;
    n->commits = db->commits[i];
    return db;
}

static bool model_is_frozen(const struct model *w, const struct model_node *n)
{
    return n->database != DISCONNECTED && w->databases[n->database].is_frozen;
}

static void model_end_access(struct model *w, uint32_t i)
{
    struct model_node *n = &w->nodes[i];
    struct cluster_stamp stamps[MODEL_NODES];
    struct model_database *db = model_connect(w, i);
    size_t count = 0;
    n->access_ms = 0;
    if (db == NULL) {
        cluster_stamps_failed(n->cluster);
        return;
    }
    for (uint32_t j = 0; j < w->count; j++)
        if (db->stamps[j] != 0)
            stamps[count++] = (struct cluster_stamp){mesh_str(w->nodes[j].name), db->stamps[j]};
    if (n->stamp != 0) {
        db->stamps[i] = n->stamp;
        db->commits[i] = ++n->commits;
    }
    if (n->stamp != 0 && w->replicates && n->database == ORIGINAL)
        w->databases[COPY].stamps[i] = n->stamp;
    cluster_stamps_read(n->cluster, stamps, count);
}

static void model_commit(struct model *w, uint32_t i)
{
    struct model_node *n = &w->nodes[i];
    struct model_database *db = model_is_frozen(w, n) ? NULL : model_connect(w, i);
    n->commit_ms = w->now_ms + model_random(w, MODEL_COMMIT_MS);
    cluster_set_store_failing(n->cluster, db == NULL);
    if (db == NULL)
        return;
    db->commits[i] = ++n->commits;
    w->answers[n->database] += model_held(w, i) > 0 && model_trust(w, i) == CLUSTER_TRUSTED;
}

/* ---- time ---- */

static void model_send(struct model *w, uint32_t from, const struct cluster_action *a)
{
    struct cluster_message decoded;
    uint32_t to = 0;
    while (to < w->count && w->nodes[from].peers[to] != a->peer)
        to++;
    if (to == w->count)
        return;
    if (a->message.len < 64 && message_read(a->message, &decoded) == MESH_OK)
        w->requests += decoded.op == OP_PROVE;
    struct model_message *message = calloc(1, sizeof *message);
    assert_non_null(message);
    *message = (struct model_message){
        .due_ms = w->now_ms + model_random(w, MODEL_DELAY_MS), .from = from, .to = to, .block = block_hold(a->block)};
    *w->nodes[to].last = message;
    w->nodes[to].last = &message->next;
}

static void model_perform(struct model *w, uint32_t i, const struct cluster_action *a)
{
    struct model_node *n = &w->nodes[i];
    n->holds += a->kind == CLUSTER_HOLD;
    n->releases += a->kind == CLUSTER_RELEASE;
    if (a->kind == CLUSTER_SEND) {
        model_send(w, i, a);
    } else if (a->kind == CLUSTER_RELEASE) {
        cluster_released(n->cluster, a->capability, a->shard);
    } else if (a->kind == CLUSTER_LOG) {
        n->notes[a->note]++;
    } else if (a->kind == CLUSTER_TRUST) {
        n->was_refuted = n->was_refuted || model_trust(w, i) == CLUSTER_REFUTED;
    } else if (a->kind == CLUSTER_STAMP) {
        assert_int_equal(n->access_ms, 0);
        n->access_ms = w->now_ms + model_random(w, MODEL_DELAY_MS);
        n->stamp = a->number;
        w->accesses++;
    }
}

static void model_perform_all(struct model *w, uint32_t i)
{
    struct cluster_action a;
    while (cluster_next(w->nodes[i].cluster, &a))
        model_perform(w, i, &a);
}

static void model_run(struct model *w, uint32_t i)
{
    struct cluster *c = w->nodes[i].cluster;
    if (cluster_wake_ms(c) > w->now_ms)
        return;
    cluster_run(c);
    const char *violated = w->count <= MODEL_CHECKED_NODES ? cluster_check(c) : NULL;
    if (violated != NULL)
        fail_msg("seed %llu: %s", (unsigned long long)w->seed, violated);
}

/* Messages of one sender arrive in order. */
static void model_deliver(struct model *w, uint32_t i)
{
    struct model_node *n = &w->nodes[i];
    bool delayed[MODEL_NODES] = {false};
    for (struct model_message **at = &n->first; *at != NULL;) {
        const struct model_message *message = *at;
        if (delayed[message->from] || message->due_ms > w->now_ms) {
            delayed[message->from] = true;
            at = &(*at)->next;
            continue;
        }
        const mesh_bytes bytes = {message->block->bytes, message->block->len};
        assert_int_equal(cluster_receive(n->cluster, n->peers[message->from], bytes), MESH_OK);
        model_remove_message(n, at);
    }
}

static void model_step(struct model *w, uint32_t i)
{
    struct model_node *n = &w->nodes[i];
    cluster_begin(n->cluster, w->now_ms, w->now_ms);
    model_deliver(w, i);
    if (n->access_ms != 0 && n->access_ms <= w->now_ms && !model_is_frozen(w, n))
        model_end_access(w, i);
    if (!n->is_idle && n->commit_ms <= w->now_ms)
        model_commit(w, i);
    model_run(w, i);
    model_perform_all(w, i);
}

void model_wait(struct model *w, uint32_t ms)
{
    for (const uint64_t until_ms = w->now_ms + ms; w->now_ms < until_ms;) {
        w->now_ms += MODEL_STEP_MS;
        for (uint32_t i = 0; i < w->count; i++)
            if (w->nodes[i].cluster != NULL && !w->nodes[i].is_frozen)
                model_step(w, i);
    }
}

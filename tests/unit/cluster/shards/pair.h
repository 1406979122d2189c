/* Fixture of up to three cluster state machines, linked by hand. Messages arrive in order, at once unless held back. */
#ifndef TESTS_UNIT_CLUSTER_PAIR_H
#define TESTS_UNIT_CLUSTER_PAIR_H

#include <mesh/term.h>

#include "cluster/shards/cluster.h"
#include "support/check.h"

enum { PAIR_MAX = 3, PAIR_SHARDS = 16, PAIR_KEPT = 64 };

/* A record of one action, other than a send, that a node's state machine has emitted. */
struct seen {
    enum cluster_action_kind kind;
    uint32_t shard;
    uint64_t age_ms, epoch, number;
    enum cluster_note note;
    char id[16];
    char text[256];
};

struct pair_node {
    char name[16];
    struct cluster *cluster;
    uint16_t peer[PAIR_MAX]; /* This node's peer number for each other node. */
    struct seen seen[PAIR_KEPT];
    size_t count;
    bool slow;                    /* The test, not the fixture, confirms each CLUSTER_RELEASE. */
    bool holds_back[PAIR_MAX];    /* Per receiver, whether this node's messages are held back. */
    mesh_buf held_back[PAIR_MAX]; /* Per receiver, the held messages, each preceded by its length. */
};

struct pair {
    struct pair_node node[PAIR_MAX];
    uint64_t now_ms;
    uint64_t messages;
    int error; /* The error of the last message that was refused. */
};

static inline void pair_start(struct pair *p, uint32_t i)
{
    snprintf(p->node[i].name, sizeof p->node[i].name, "%c@h", (char)('a' + i));
    const struct cluster_config config = {.name = mesh_str(p->node[i].name), .creation = i + 1};
    p->node[i].cluster = cluster_create(&config, p->now_ms, p->now_ms);
}

static inline void pair_init(struct pair *p, uint32_t count)
{
    memset(p, 0, sizeof *p);
    p->now_ms = 100000;
    for (uint32_t i = 0; i < count; i++)
        pair_start(p, i);
}

static inline void pair_fini(struct pair *p)
{
    for (uint32_t i = 0; i < PAIR_MAX; i++)
        cluster_destroy(p->node[i].cluster);
}

static inline void pair_note(struct pair_node *n, const struct cluster_action *a)
{
    if (n->count == PAIR_KEPT || a->kind == CLUSTER_SEND || a->kind == CLUSTER_WAKE || a->kind == CLUSTER_RENEW)
        return;
    struct seen *s = &n->seen[n->count++];
    *s = (struct seen){.kind = a->kind, .shard = a->shard, .epoch = a->epoch, .number = a->number, .note = a->note};
    if (a->kind == CLUSTER_ADOPT || a->kind == CLUSTER_CONFLICT) {
        s->epoch = a->state.epoch;
        s->age_ms = a->state.age_ms;
    }
    snprintf(s->id, sizeof s->id, "%.*s", (int)a->key.id.len, (const char *)a->key.id.data);
    snprintf(s->text, sizeof s->text, "%.*s", (int)a->text.len, (const char *)a->text.data);
}

static inline void pair_check(const struct pair_node *n)
{
    const char *violated = cluster_check(n->cluster);
    if (violated != NULL)
        fail_msg("%s violates the invariant: %s", n->name, violated);
}

static inline void pair_send(struct pair *p, uint32_t i, uint32_t j, mesh_bytes message)
{
    if (p->node[i].holds_back[j]) {
        assert_int_equal(mesh_buf_append(&p->node[i].held_back[j], &message.len, sizeof message.len), MESH_OK);
        assert_int_equal(mesh_buf_append(&p->node[i].held_back[j], message.data, message.len), MESH_OK);
        return;
    }
    const int error = cluster_receive(p->node[j].cluster, p->node[j].peer[i], message);
    pair_check(&p->node[j]);
    p->error = error ? error : p->error;
    p->messages++;
}

/* Runs all nodes, without advancing the clock, until none has anything left to do. */
static inline void pair_run(struct pair *p)
{
    bool more = true;
    for (int round = 0; more && round < 100; round++) {
        more = false;
        for (uint32_t i = 0; i < PAIR_MAX; i++) {
            struct pair_node *n = &p->node[i];
            struct cluster_action a;
            if (n->cluster == NULL)
                continue;
            cluster_begin(n->cluster, p->now_ms, p->now_ms);
            cluster_run(n->cluster);
            while (cluster_next(n->cluster, &a)) {
                more = true;
                pair_note(n, &a);
                if (a.kind == CLUSTER_RELEASE && !n->slow)
                    cluster_released(n->cluster, a.capability, a.shard);
                for (uint32_t j = 0; a.kind == CLUSTER_SEND && j < PAIR_MAX; j++)
                    if (n->peer[j] == a.peer && p->node[j].peer[i] != 0)
                        pair_send(p, i, j, a.message);
            }
            pair_check(n);
        }
    }
    assert_false(more);
}

static inline void pair_wait(struct pair *p, uint32_t ms)
{
    for (; ms > 0; ms -= ms < 10 ? ms : 10) {
        p->now_ms += ms < 10 ? ms : 10;
        pair_run(p);
    }
}

/* Holds back the messages from node i to node j until pair_let_go is called. */
static inline void pair_hold_back(struct pair *p, uint32_t i, uint32_t j)
{
    p->node[i].holds_back[j] = true;
    mesh_buf_init(&p->node[i].held_back[j]);
}

static inline void pair_let_go(struct pair *p, uint32_t i, uint32_t j)
{
    mesh_buf *waiting = &p->node[i].held_back[j];
    p->node[i].holds_back[j] = false;
    for (size_t at = 0, len; at < waiting->len; at += sizeof len + len) {
        memcpy(&len, waiting->data + at, sizeof len);
        pair_send(p, i, j, (mesh_bytes){waiting->data + at + sizeof len, len});
    }
    mesh_buf_fini(waiting);
    pair_wait(p, 20);
}

static inline void pair_link(struct pair *p, uint32_t i, uint32_t j)
{
    assert_int_equal(
        cluster_link_up(p->node[i].cluster, mesh_str(p->node[j].name), j + 1, CLUSTER_C, &p->node[i].peer[j]), MESH_OK);
    assert_int_equal(
        cluster_link_up(p->node[j].cluster, mesh_str(p->node[i].name), i + 1, CLUSTER_C, &p->node[j].peer[i]), MESH_OK);
    pair_wait(p, 30); /* Waits until both nodes have announced the link. */
}

static inline void pair_unlink(struct pair *p, uint32_t i, uint32_t j)
{
    cluster_link_down(p->node[i].cluster, p->node[i].peer[j]);
    cluster_link_down(p->node[j].cluster, p->node[j].peer[i]);
    p->node[i].peer[j] = p->node[j].peer[i] = 0;
    pair_run(p);
}

static inline int pair_register_as(struct pair *p, uint32_t i, enum mesh_strategy strategy, uint32_t shards)
{
    const struct cluster_capability own = {.strategy = strategy, .shards = shards, .weight = 1};
    int error = cluster_register(p->node[i].cluster, mesh_str("game"), &own);
    pair_run(p);
    return error;
}

static inline void pair_register(struct pair *p, uint32_t i)
{
    assert_int_equal(pair_register_as(p, i, MESH_CAPPED, PAIR_SHARDS), MESH_OK);
}

/* Passes node i the snapshot that an ended process has left. It may be empty, and counts as changed just now. */
static inline void pair_leave(struct pair *p, uint32_t i, const struct cluster_key *key, uint64_t epoch,
                              mesh_bytes snapshot)
{
    const struct cluster_state state = {.epoch = epoch, .snapshot = snapshot};
    cluster_snapshot(p->node[i].cluster, key, &state);
}

static inline struct cluster_stats pair_stats(const struct pair *p, uint32_t i)
{
    struct cluster_stats stats;
    cluster_read_stats(p->node[i].cluster, &stats);
    return stats;
}

static inline const struct seen *pair_saw(const struct pair *p, uint32_t i, enum cluster_action_kind kind)
{
    for (size_t k = p->node[i].count; k > 0; k--)
        if (p->node[i].seen[k - 1].kind == kind)
            return &p->node[i].seen[k - 1];
    return NULL;
}

static inline const struct seen *pair_told(const struct pair *p, uint32_t i, enum cluster_note note)
{
    for (size_t k = p->node[i].count; k > 0; k--)
        if (p->node[i].seen[k - 1].kind == CLUSTER_LOG && p->node[i].seen[k - 1].note == note)
            return &p->node[i].seen[k - 1];
    return NULL;
}

/* Returns a shard that node i holds. */
static inline uint32_t pair_held(const struct pair *p, uint32_t i)
{
    for (uint32_t s = 0; s < PAIR_SHARDS; s++)
        if (cluster_epoch(p->node[i].cluster, mesh_str("game"), s) != 0)
            return s;
    fail_msg("%s holds nothing", p->node[i].name);
    return 0;
}

#endif

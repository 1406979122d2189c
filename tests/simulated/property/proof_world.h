/* A model of nodes and their databases, for tests of the proof that they share one (shards/database/proof_state.c).
 *
 * Each node is a cluster state machine with the capability "bank". Messages and accesses to a database take random
 * times. All databases have one identity, as copies do. A node notices a broken connection only when it uses it. */
#ifndef TESTS_PROPERTY_PROOF_WORLD_H
#define TESTS_PROPERTY_PROOF_WORLD_H

#include "cluster/shards/cluster.h"

enum { MODEL_NODES = 100, MODEL_SHARDS = 128, MODEL_NOTES = 32 };
enum model_database_name { ORIGINAL, COPY, MODEL_DATABASES, DISCONNECTED = MODEL_DATABASES };

struct model_database {
    bool is_down;   /* connections break, and none is accepted */
    bool is_frozen; /* accesses do not return */
    uint64_t stamps[MODEL_NODES], commits[MODEL_NODES];
};

struct model_message {
    struct model_message *next;
    uint64_t due_ms;
    uint32_t from, to;
    struct block *block;
};

struct model_node {
    char name[16];
    struct cluster *cluster; /* NULL if the node is not running */
    uint32_t creation;
    uint16_t peers[MODEL_NODES]; /* per node, its peer number in this node's cluster, or 0 without a link */
    struct model_message *first, **last;
    enum model_database_name address, database; /* the database that a reconnect would reach, and the connected one */
    enum model_database_name previous;          /* the database that the node was last connected to */
    uint64_t session, commits;
    bool is_frozen;            /* The node does nothing, but keeps its links. */
    bool is_idle;              /* The node commits nothing but stamps. */
    uint64_t access_ms, stamp; /* when the running CLUSTER_STAMP action ends, or 0; and the stamp that it writes */
    uint64_t commit_ms;
    uint32_t holds, releases; /* the numbers of CLUSTER_HOLD and CLUSTER_RELEASE actions */
    uint32_t notes[MODEL_NOTES];
    bool was_refuted;
};

struct model {
    uint64_t seed, random, now_ms;
    uint32_t count;
    bool is_standby; /* The copy is a physical standby, not a dump. */
    bool replicates; /* the copy receives the original's writes */
    struct model_node nodes[MODEL_NODES];
    struct model_database databases[MODEL_DATABASES];
    uint32_t answers[MODEL_DATABASES]; /* per database, the commits of trusted nodes that hold shards */
    uint32_t accesses, requests;       /* the numbers of CLUSTER_STAMP actions and of `prove` messages */
};

/* Creates a model of `count` nodes, whose names sort in a random order. None of them is started. */
struct model *model_create(uint64_t seed, uint32_t count);
void model_destroy(struct model *w);

uint32_t model_random(struct model *w, uint32_t below);

/* Starts a node without links. With discovery, it claims no shard until it has a link. */
void model_start(struct model *w, uint32_t i, enum model_database_name address, bool discovery);
void model_stop(struct model *w, uint32_t i);
void model_link(struct model *w, uint32_t i, uint32_t j);
void model_link_to_all(struct model *w, uint32_t i);
void model_unlink(struct model *w, uint32_t i, uint32_t j);

/* Breaks a node's connection, and sets the database that its next one reaches. With DISCONNECTED, it reaches none. */
void model_redirect(struct model *w, uint32_t i, enum model_database_name address);

void model_wait(struct model *w, uint32_t ms);

enum cluster_trust model_trust(struct model *w, uint32_t i);
uint32_t model_held(const struct model *w, uint32_t i);

#endif

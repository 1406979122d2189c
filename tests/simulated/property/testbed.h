/* Fixture for the property tests of durable processes: a cluster that shares a store, with fault injection.
 *
 * Connections are cut; nodes are killed between a commit and its confirmation, and replaced; commits fail, or their
 * confirmation is lost or late; the store is unavailable during takeovers; and wall clocks step. Everything runs on the
 * clock of mesh_test.h, and all randomness comes from the seed. */
#ifndef TESTS_PROPERTY_TESTBED_H
#define TESTS_PROPERTY_TESTBED_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh.h>

#include "simulated/property/fate.h"
#include "support/store/fake.h"

enum { TESTBED_NODES_MAX = 12 }; /* The most nodes that one run starts. Only three of them run at a time. */

/* A node, and its connection to the store. */
struct testbed_node {
    struct fake fake; /* This must be the first field, because callbacks cast it to the node. */
    struct store *store;
    mesh_node *node; /* NULL if the node was killed */
};

struct testbed {
    const mesh_module *module; /* the module that each node registers; the test sets it, and the capability */
    const mesh_module *other;  /* a second module, or NULL */
    const char *capability;
    /* Set by the test. Called while a commit of this node has taken effect and is not confirmed yet, to start some
     * calls. */
    void (*on_unconfirmed_commit)(const struct testbed_node *late);
    /* Set by the test: the nodes skip the snapshot of a read-only step, as outside the test kit. */
    bool trusts_read_only;
    uint64_t max_table_cache; /* Set by the test: the node option of this name. */
    uint64_t seed;
    struct fake states; /* the store that all nodes share */
    struct testbed_node members[TESTBED_NODES_MAX];
    int started;
};

/* Plays the seeds of a test (random_seeds), or only the one in the environment variable SEED. Returns their number. */
uint64_t testbed_run_seeds(uint64_t usual, void (*play)(uint64_t seed));

/* Returns a random number from 0 to n - 1, which follows from the current seed. */
size_t testbed_random(size_t n);

/* The first starts three nodes and waits until they form a cluster. The second ends them, and frees the store. */
void testbed_start(struct testbed *b, uint64_t seed);
void testbed_stop(struct testbed *b);

/* Returns a random running node. */
struct testbed_node *testbed_random_node(struct testbed *b);

/* Starts a node if fewer than three are running. */
void testbed_replace(struct testbed *b);

/* Kills a node, unless it is the last or none could replace it. */
void testbed_kill(struct testbed *b, struct testbed_node *some);

/* Kills all nodes at once, calls `meanwhile` with the store, and starts three new ones. Does nothing if that would
 * exceed TESTBED_NODES_MAX. */
void testbed_restart_all(struct testbed *b, void (*meanwhile)(struct store *store));

/* Steps the wall clock of a node, to at most an hour from the true time. */
void testbed_step_clock(const struct testbed_node *one);

/* Makes the store unreachable for all nodes for ms. */
void testbed_lose_store(struct testbed *b, uint64_t ms);

/* Injects one random fault, heals all links, or replaces a killed node. */
void testbed_inject_fault(struct testbed *b);

/* Ends all faults, and advances the clock by ms. */
void testbed_heal(struct testbed *b, uint64_t ms);

/* Calls a process with the message nil. The test fails unless it answers. */
void testbed_query(struct testbed *b, char id, mesh_result *answer);

#endif

/* Fixture for src/cluster/elixir: a logical clock, and scripted Elixir Mesh nodes that answer its rpcs at once.
 *
 * Nodes and capabilities have one letter: this node is a@h, and "gm" stands for [:g, :m]. */
#ifndef TESTS_UNIT_ELIXIR_WORLD_H
#define TESTS_UNIT_ELIXIR_WORLD_H

#include "support/check.h"

#include "cluster/elixir/peers.h"

enum { WORLD_CALLS = 64, WORLD_STEP_MS = 100, WORLD_LETTERS = 26 };

struct world_peer {
    bool up, runs;
    bool frozen;                  /* it answers nothing */
    bool registering;             /* it does not say whether it is rebalancing */
    bool locked;                  /* a pass over all shards is running */
    bool deaf;                    /* it confirms updates, and ignores them */
    const char *fails;            /* a function that raises, or NULL */
    const char *settings, *rows;  /* replace the answers, unless NULL */
    char table[WORLD_LETTERS][8]; /* the capabilities of each node */
    char paused[8], connected[8]; /* capabilities in the rebalancing mode; its peers besides this node */
    uint64_t stopped[ELIXIR_SHARDS / 64], started[ELIXIR_SHARDS / 64]; /* shards of the latest such calls */
};

/* A call that has not been answered. */
struct world_call {
    char peer, function[40];
    uint32_t number;
    mesh_buf args;
};

struct world {
    struct elixir *elixir;
    uint64_t now_ms;
    struct world_peer peers[WORLD_LETTERS];
    struct world_call *call[WORLD_CALLS]; /* the oldest first */
    size_t count;
    uint64_t probes, reads;      /* calls of whereis and all_capabilities */
    char effects[1024];          /* the calls that have changed a peer, for world_expect */
    char heard[80];              /* the last capabilities that a peer was reported with: "x: gm" */
    size_t heard_count, settled; /* calls of those two callbacks */
    uint32_t heard_shards;
    uint32_t c_peers; /* for world_own */
};

/* A cmocka set-up and teardown. */
int world_begin(void **state);
int world_end(void **state);

struct world_peer *world_peer(struct world *w, char peer);
char *world_entry(struct world *w, char peer, char node); /* in the peer's table */

/* Advances the clock in steps, with a tick after each. */
void world_wait(struct world *w, uint64_t ms);

void world_up(struct world *w, char peer, bool runs);
void world_down(struct world *w, char peer);

/* A peer reports the capabilities of `origin`. */
void world_update(struct world *w, char from, char origin, const char *capabilities);

/* Sets this node's capabilities, each with its nodes: "g:ac m:a". */
void world_own(struct world *w, const char *views);

/* Checks and clears the effects: "x: owners; x: a has g; x: announces g to ay; x: releases g; x: stops; x: syncs; ". */
#define world_expect(w, wanted) (assert_string_equal((w)->effects, wanted), (w)->effects[0] = '\0')

#endif

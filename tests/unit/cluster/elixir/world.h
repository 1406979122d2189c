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
    bool frozen;                  /* The peer answers no calls. */
    bool registering;             /* The peer does not say whether it is rebalancing. */
    bool locked;                  /* The peer is running a pass over all its shards. */
    bool deaf;                    /* The peer confirms updates, but does not apply them. */
    const char *fails;            /* The name of a function that raises an exception, or NULL. */
    const char *settings, *rows;  /* Terms that replace the peer's usual answers, or NULL. */
    char table[WORLD_LETTERS][8]; /* The capabilities of each node, as this peer knows them. */
    /* The capabilities that are paused for rebalancing, and the nodes other than a@h to which the peer is connected. */
    char paused[8], connected[8];
    /* The shards that were named in the latest call to stop shards, and in the latest call to start them. */
    uint64_t stopped[ELIXIR_SHARDS / 64], started[ELIXIR_SHARDS / 64];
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
    struct world_call *call[WORLD_CALLS]; /* The unanswered calls, oldest first. */
    size_t count;
    uint64_t probes, reads;      /* The numbers of calls of whereis and of all_capabilities. */
    char effects[1024];          /* A log of the calls that have changed a peer, for world_expect. */
    char heard[80];              /* The latest report of a peer's capabilities, such as "x: gm". */
    size_t heard_count, settled; /* The number of such reports, and of calls of the `settled` callback. */
    uint32_t heard_shards;
    uint32_t c_peers; /* The number of C peers that world_own reports. */
};

/* The set-up and teardown functions for cmocka. */
int world_begin(void **state);
int world_end(void **state);

struct world_peer *world_peer(struct world *w, char peer);
/* Returns the capabilities that the table of `peer` lists for `node`. */
char *world_entry(struct world *w, char peer, char node);

/* Advances the clock in steps, with a tick after each. */
void world_wait(struct world *w, uint64_t ms);

void world_up(struct world *w, char peer, bool runs);
void world_down(struct world *w, char peer);

/* A peer reports the capabilities of `origin`. */
void world_update(struct world *w, char from, char origin, const char *capabilities);

/* Sets this node's capabilities. In "g:ac m:a", the nodes a and c have the capability g, and only a has m. */
void world_own(struct world *w, const char *views);

/* Compares the log of effects with `wanted`, and clears it. A log with each kind of entry: "x: owners; x: a has g; x:
 * announces g to ay; x: releases g; x: stops; x: syncs; ". */
#define world_expect(w, wanted) (assert_string_equal((w)->effects, wanted), (w)->effects[0] = '\0')

#endif

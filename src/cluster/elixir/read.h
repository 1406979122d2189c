/* Decoders for the arguments and results of Elixir Mesh 0.1.4's rpcs. The input must be a valid term, of any shape.
 * Pure functions that return false for a wrong shape; decoded names point into the term. */
#ifndef CLUSTER_ELIXIR_READ_H
#define CLUSTER_ELIXIR_READ_H

#include <stdbool.h>

#include <mesh/term.h>

struct item_cursor;

enum {
    ELIXIR_CAPABILITIES_MAX = 256, /* the most capabilities of one node; equals CLUSTER_ENTRIES_MAX */
    ELIXIR_NAME_MAX_BYTES = 255,
    ELIXIR_SHARDS = 4096,      /* Elixir Mesh's default shard count */
    ELIXIR_SHARDS_MAX = 65536, /* the highest shard count; equals RING_SHARDS_MAX */
    ELIXIR_WORDS = ELIXIR_SHARDS_MAX / 64,
};

/* Names of capabilities, or of nodes. */
struct elixir_names {
    size_t count;
    mesh_bytes at[ELIXIR_CAPABILITIES_MAX];
};

/* A set of one capability's shards, as a bitmap. */
struct elixir_shards {
    mesh_bytes capability;
    uint64_t bits[ELIXIR_WORDS];
};

/* Reads a proper list of atoms of 1 to 255 bytes without NUL. Names beyond ELIXIR_CAPABILITIES_MAX are ignored. */
bool elixir_read_names(mesh_term list, struct elixir_names *names);

/* Sets *listed to whether name is in the list, which has the form that elixir_read_names accepts. */
bool elixir_read_listed(mesh_term list, const char *name, bool *listed);

/* Reads the next element of a list of names. Returns false at the end of the list. If the element is not a name, it
 * returns false and sets at->rc. */
bool elixir_read_next(struct item_cursor *at, mesh_bytes *name);

/* Reads [Origin, Capabilities], for update_capabilities_from_remote. */
bool elixir_read_update(mesh_term args, mesh_bytes *origin, struct elixir_names *names);

/* Reads [Capabilities], for enter_rebalancing_mode_local and exit_rebalancing_mode_local. */
bool elixir_read_mode(mesh_term args, struct elixir_names *names);

/* Reads [Name], an atom. */
bool elixir_read_name(mesh_term args, mesh_bytes *name);

/* Returns the shard count in the keyword list `config :mesh`, or the default if it is absent or the list is malformed.
 * Returns 0 if a C node cannot follow the placement: a custom hash_strategy, or more than ELIXIR_SHARDS_MAX shards. */
uint32_t elixir_read_settings(mesh_term list);

/* Reads [[{Shard, Capability}]], optionally with an Epoch, for stop_actors_for_shards_local: one set for each of at
 * most ELIXIR_CAPABILITIES_MAX capabilities. The caller frees *sets. */
bool elixir_read_stop(mesh_term args, struct elixir_shards **sets, size_t *count);

#endif

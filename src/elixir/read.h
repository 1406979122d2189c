/* What nodes with Mesh 0.1.4 send as arguments, read from terms that were checked to be terms and nothing else. Pure;
 * names are views of the terms; results change only on success. */
#ifndef ELIXIR_READ_H
#define ELIXIR_READ_H

#include <stdbool.h>

#include <mesh/term.h>

enum {
    ELIXIR_CAPABILITIES_MAX = 256, /* of one node: CLUSTER_ENTRIES_MAX */
    ELIXIR_NAME_MAX_BYTES = 255,
    ELIXIR_SHARDS = 4096,      /* of every capability of 0.1.4, unless all its nodes are configured otherwise */
    ELIXIR_SHARDS_MAX = 65536, /* RING_SHARDS_MAX */
    ELIXIR_WORDS = ELIXIR_SHARDS_MAX / 64,
};

/* Names of capabilities, or of nodes. */
struct elixir_names {
    size_t count;
    mesh_bytes at[ELIXIR_CAPABILITIES_MAX];
};

/* Shards of a capability, as bits. */
struct elixir_shards {
    mesh_bytes capability;
    uint64_t bits[ELIXIR_WORDS];
};

static inline bool elixir_has(const struct elixir_shards *set, uint32_t shard)
{
    return set->bits[shard / 64] >> shard % 64 & 1;
}

/* A proper list of atoms, 1 to 255 bytes each and no NUL. Of more than ELIXIR_CAPABILITIES_MAX the first ones count: a
 * node is not taken to have more. */
bool elixir_read_names(mesh_term list, struct elixir_names *names);

/* Whether name is in a proper list of atoms; false: it is no such list. */
bool elixir_read_listed(mesh_term list, const char *name, bool *listed);

/* [Origin, Capabilities]: of update_capabilities_from_remote. */
bool elixir_read_update(mesh_term args, mesh_bytes *origin, struct elixir_names *names);

/* [Capabilities]: of enter_rebalancing_mode_local and exit_rebalancing_mode_local. */
bool elixir_read_mode(mesh_term args, struct elixir_names *names);

/* [Name]: an atom. */
bool elixir_read_name(mesh_term args, mesh_bytes *name);

/* The number of shards in `config :mesh`, a keyword list; the default if it names none, or is no such list. 0: a C node
 * cannot place ids in that way: there is a hash_strategy of the application's own, or more than ELIXIR_SHARDS_MAX. */
uint32_t elixir_read_settings(mesh_term list);

/* [[{Shard, Capability}]] or [[{Shard, Capability}], Epoch]: of stop_actors_for_shards_local. Shards that are named
 * twice are named once. *sets is the caller's to free, one for each capability, *count of them. False also for more
 * capabilities than a node can have. */
bool elixir_read_stop(mesh_term args, struct elixir_shards **sets, size_t *count);

#endif

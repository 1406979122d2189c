/* Shared declarations for the simulation of clusters with C nodes and Elixir Mesh nodes.
 *
 *    mixed.c      membership changes, and the checks after them
 *    beam.c       the model of an Elixir Mesh node
 *    exchange.c   the C node's side: src/cluster/elixir/, driven as by node/otp/elixir.c
 *
 * An rpc is a message here. It is answered on the same link, or never. */
#ifndef TESTS_SIM_MIXED_H
#define TESTS_SIM_MIXED_H

#include "cluster/elixir/peers.h"
#include "simulated/sim/sim.h"

enum { MIXED_NODES = 8, MIXED_WORDS = ELIXIR_SHARDS / 64, MIXED_ASKED_SHIFT = 24 };

/* The functions of Elixir Mesh 0.1.4 that nodes call on each other. `version`, `node` and `bytes` are the fields of
 * struct packet that carry the arguments. */
enum mixed_function {
    FUNCTION_WHEREIS,   /* Returns 1 if Mesh runs on the node. */
    FUNCTION_SETTINGS,  /* Returns no settings, so the defaults apply. */
    FUNCTION_UPDATE,    /* Records that `node` has the capabilities in `version` (bits). */
    FUNCTION_MULTICAST, /* Announces the capabilities in `version` to the nodes in `node` (both bits). */
    FUNCTION_NAMES,     /* Returns all known capabilities, as bits. */
    /* Returns a byte per capability, which says whether it is in the rebalancing mode. The requested capabilities,
     * `version`, are repeated above MIXED_ASKED_SHIFT. */
    FUNCTION_MODES,
    FUNCTION_ROWS, /* Like FUNCTION_MODES, but each byte has the capability's nodes as bits. */
    /* Returns at once, since the model does not distinguish the passes over all shards that a new link causes. */
    FUNCTION_LINKS,
    FUNCTION_LOCK,      /* Returns 0 if a pass over all shards is running. */
    FUNCTION_OWNERS,    /* Starts the owner processes of the shards in `bytes`. */
    FUNCTION_CONNECTED, /* Returns the connected nodes, as bits. */
    FUNCTION_ENTER,     /* Enters the rebalancing mode for the capabilities in `version`. */
    FUNCTION_STOP,      /* Stops the actors of the shards in `bytes`, which has MIXED_WORDS words per capability. */
    FUNCTION_SYNC,
    FUNCTION_EXIT, /* Leaves the rebalancing mode for the capabilities in `version`. */
};

/* The kinds of EVENT_MIXED. The kind is in the event's field `a`, and its argument in `b`. */
enum mixed_event {
    MIXED_SPEAK,  /* A C node checks for changed capabilities. */
    MIXED_SYNCED, /* An Elixir node has finished a pass over its shards. b is the call to answer, or 0. */
    MIXED_PROBE,  /* An Elixir node asks a peer again whether Mesh runs there. b is the beam_task's number. */
    MIXED_VACANT, /* A C node checks whether it has finished yielding shards. b is the call to answer. */
    MIXED_ROUTE,  /* A request is routed again. b is the call. */
    MIXED_BEGINS, /* Mesh starts in an Elixir node */
    /* An Elixir node answers FUNCTION_MODES, unless it is still registering. b is the call, with the capabilities above
     * MIXED_ASKED_SHIFT. */
    MIXED_ASKED,
};

struct block *mixed_bits(void); /* Returns an empty set of shards for each capability. */
static inline uint64_t *mixed_words(const struct block *bits, uint32_t cap)
{
    return (uint64_t *)(void *)bits->bytes + (size_t)cap * MIXED_WORDS;
}

/* Calls a function on another node. If `number` is 0, no answer is sent. Takes ownership of `bits`, which may be
 * NULL. */
void mixed_ask(struct sim *sim, uint16_t from, uint16_t to, uint32_t number, enum mixed_function function,
               uint16_t about, uint32_t caps, struct block *bits);
/* Answers the call `number` with `value`, or with an error if `ok` is false. */
void mixed_tell(struct sim *sim, uint16_t from, uint16_t to, uint32_t number, enum mixed_function function, bool ok,
                uint32_t value);
static inline bool mixed_is_beam(const struct sim *sim, uint16_t node)
{
    return sim->beams >> node & 1;
}

/* beam.c */
/* Starts the model of an Elixir node. Elixir Mesh begins to run on it after from_ms. */
void sim_beam_start(struct sim *sim, uint16_t number, uint32_t from_ms);
bool beam_runs(const struct node *n);
void sim_beam_kill_program(struct node *n);
void beam_link(struct sim *sim, struct node *n, uint16_t other, bool up);
void beam_packet(struct sim *sim, struct node *n, uint16_t from, const struct packet *p);
void beam_event(struct sim *sim, struct node *n, const struct event *e);
void beam_register(struct sim *sim, struct node *n, uint32_t caps); /* `caps` replaces the node's capabilities. */
bool beam_registers(const struct node *n);                          /* Whether a registration is in progress. */
uint16_t beam_callee(const struct node *n); /* Returns the node that the registration waits for. */
uint32_t beam_has(const struct node *n);
/* Returns the capabilities of `other` according to the table of n. */
uint32_t beam_believes(const struct node *n, uint16_t other);
void beam_call(struct sim *sim, struct node *n, uint32_t number); /* Models Mesh.call. */
bool beam_is_paused(const struct node *n, uint32_t cap);
bool beam_lives(const struct node *n, uint32_t cap, uint32_t id);

/* exchange.c */
void exchange_start(struct sim *sim, struct node *n);
void exchange_end(struct node *n);
bool exchange_has_dependent(const struct node *n);
void exchange_link(struct sim *sim, struct node *n, uint16_t other, bool up);
void exchange_packet(struct sim *sim, struct node *n, uint16_t from, const struct packet *p);
void exchange_event(struct sim *sim, struct node *n, const struct event *e);

#endif

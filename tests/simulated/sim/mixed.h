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

/* Functions of Mesh 0.1.4, with what they take and give, in a struct packet. */
enum mixed_function {
    FUNCTION_WHEREIS,   /* gives 1 if Mesh runs */
    FUNCTION_SETTINGS,  /* gives none: the defaults */
    FUNCTION_UPDATE,    /* node has the capabilities `version`, as bits */
    FUNCTION_MULTICAST, /* announces the capabilities `version` to the nodes `node`, as bits */
    FUNCTION_NAMES,     /* gives all capabilities, as bits */
    FUNCTION_MODES,  /* of the capabilities `version`; gives a byte for each, and `version` above MIXED_ASKED_SHIFT */
    FUNCTION_ROWS,   /* likewise; a byte has the nodes as bits */
    FUNCTION_LINKS,  /* returns at once, since the passes that follow links are not told from others */
    FUNCTION_LOCK,   /* gives 0 if a pass over all shards is running */
    FUNCTION_OWNERS, /* starts the owners of the shards in `bytes` */
    FUNCTION_CONNECTED, /* gives nodes as bits */
    FUNCTION_ENTER,     /* capabilities `version` */
    FUNCTION_STOP,      /* the shards in `bytes`: MIXED_WORDS words for each capability */
    FUNCTION_SYNC,
    FUNCTION_EXIT, /* capabilities `version` */
};

/* What an EVENT_MIXED is about: its a. */
enum mixed_event {
    MIXED_SPEAK,  /* a C node looks at what has changed */
    MIXED_SYNCED, /* an Elixir node has looked at its shards; b: for which call, 0: for none */
    MIXED_PROBE,  /* … asks again whether Mesh runs there; b: the task */
    MIXED_VACANT, /* a C node looks whether what it gives up has ended; b: the call */
    MIXED_ROUTE,  /* a request is routed again; b: the call */
    MIXED_BEGINS, /* Mesh starts in an Elixir node */
    MIXED_ASKED,  /* … answers FUNCTION_MODES, unless it is registering; b: the call, and the capabilities above it */
};

struct block *mixed_bits(void); /* of no shard */
static inline uint64_t *mixed_words(const struct block *bits, uint32_t cap)
{
    return (uint64_t *)(void *)bits->bytes + (size_t)cap * MIXED_WORDS;
}

/* Calls a function of another node. number 0: nobody waits for the answer. Takes bits, which may be NULL. */
void mixed_ask(struct sim *sim, uint16_t from, uint16_t to, uint32_t number, enum mixed_function function,
               uint16_t about, uint32_t caps, struct block *bits);
/* Answers the call; unless ok, with an error. */
void mixed_tell(struct sim *sim, uint16_t from, uint16_t to, uint32_t number, enum mixed_function function, bool ok,
                uint32_t value);
static inline bool mixed_is_beam(const struct sim *sim, uint16_t node)
{
    return sim->beams >> node & 1;
}

/* beam.c */
/* Mesh runs in it from_ms later. */
void sim_beam_start(struct sim *sim, uint16_t number, uint32_t from_ms);
bool beam_runs(const struct node *n);
void sim_beam_kill_program(struct node *n);
void beam_link(struct sim *sim, struct node *n, uint16_t other, bool up);
void beam_packet(struct sim *sim, struct node *n, uint16_t from, const struct packet *p);
void beam_event(struct sim *sim, struct node *n, const struct event *e);
void beam_register(struct sim *sim, struct node *n, uint32_t caps); /* all that it has from now on */
bool beam_registers(const struct node *n);                          /* that has not returned yet */
uint16_t beam_callee(const struct node *n);                         /* the node that its registration waits for */
uint32_t beam_has(const struct node *n);
uint32_t beam_believes(const struct node *n, uint16_t other);     /* what the other has */
void beam_call(struct sim *sim, struct node *n, uint32_t number); /* Mesh.call */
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

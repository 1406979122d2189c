/* Fixture for most interoperability tests: one BEAM node and one C node, with a private epmd. */
#ifndef TESTS_SYSTEM_DISTRIBUTION_PAIR_H
#define TESTS_SYSTEM_DISTRIBUTION_PAIR_H

#include "support/net/beam.h"
#include "support/net/nodes.h"

struct pair {
    pid_t epmd;
    struct beam beam;
    mesh_node *node;
};

/* Starts both nodes, without connecting them. An Elixir node can start Mesh: see beam_start_elixir. */
void pair_start(struct pair *p, const char *beam_name, const char *node_name);
void pair_start_elixir(struct pair *p, const char *beam_name, const char *node_name);

/* The teardown of a test or a group. *state is the pair, or NULL if no BEAM is installed. */
int pair_stop(void **state);

#endif

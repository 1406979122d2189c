/* Starts and stops the fixture of one BEAM node and one C node. See pair.h. */
#include "support/net/pair.h"

static void start_node(struct pair *p, uint16_t epmd_port, const char *name)
{
    nodes_use_epmd(epmd_port);
    p->node = nodes_start(name, NULL, NULL);
}

void pair_start(struct pair *p, const char *beam_name, const char *node_name)
{
    const uint16_t port = free_port();
    p->epmd = beam_start_epmd(port);
    beam_start(&p->beam, "-name", beam_name, COOKIE, port);
    start_node(p, port, node_name);
}

void pair_start_elixir(struct pair *p, const char *beam_name, const char *node_name)
{
    const uint16_t port = free_port();
    p->epmd = beam_start_epmd(port);
    beam_start_elixir(&p->beam, &beam_name, 1, COOKIE, port);
    start_node(p, port, node_name);
}

int pair_stop(void **state)
{
    struct pair *p = *state;
    if (p == NULL)
        return 0;
    if (p->node != NULL)
        agent_stop(p->node);
    beam_stop(&p->beam);
    beam_kill_program(p->epmd);
    return 0;
}

/* The processes of the scenario `membership`. Each reply shows which copy of the process has answered, and whether its
 * node had peers. The module Durable is like Witness, and is durable if the variable WITNESS_HAS_STORE is set.
 *
 *    call ["add"]                     replies [Node, Peers, Copy, Count]
 *    call ["disconnect", Name]        calls mesh_disconnect, and replies with its result
 *    cast ["compute", Node, UntilMs]  on that node, computes until that time of CLOCK_MONOTONIC
 *    any other message                crashes the process, which is logged */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>

#include <mesh.h>

struct witness {
    uint32_t copy; /* chosen by init, and kept in a move */
    uint32_t count;
};

static const mesh_field witness_fields[] = {MESH_FIELD(struct witness, copy), MESH_FIELD(struct witness, count), {0}};

static int witness_init(mesh_process *self, void *state, mesh_term init_arg)
{
    struct witness *w = state;
    (void)self;
    (void)init_arg;
    return getrandom(&w->copy, sizeof w->copy, 0) == (ssize_t)sizeof w->copy ? MESH_OK : MESH_ESYSTEM;
}

/* The scenario's BEAM node has no shards, so it is not counted as a peer. */
static int witness_add(mesh_node *node, struct witness *w, mesh_from from)
{
    mesh_names *names;
    const int error = mesh_nodes(node, false, &names);
    if (error != MESH_OK)
        return error;
    uint32_t peers = 0;
    for (size_t i = 0; i < names->count; i++)
        peers += strncmp(names->name[i], "beam@", strlen("beam@")) != 0;
    mesh_names_free(names);
    w->count++;
    return mesh_replyf(from, "[~s, ~u, ~u, ~u]", mesh_node_name(node), peers, w->copy, w->count);
}

static int witness_handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    mesh_node *node = mesh_process_node(self);
    mesh_bytes peer;
    char name[256];
    if (mesh_match(message, "[\"add\"]") == MESH_OK)
        return witness_add(node, state, from);
    const int error = mesh_match(message, "[\"disconnect\", ~b]", &peer);
    if (error != MESH_OK)
        return error;
    snprintf(name, sizeof name, "%.*s", (int)peer.len, (const char *)peer.data);
    return mesh_replyf(from, "~i", mesh_disconnect(node, name));
}

static int64_t witness_now_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static int witness_handle_cast(mesh_process *self, void *state, mesh_term message)
{
    const char *here = mesh_node_name(mesh_process_node(self));
    mesh_bytes node;
    int64_t until_ms;
    (void)state;
    const int error = mesh_match(message, "[\"compute\", ~b, ~i]", &node, &until_ms);
    if (error != MESH_OK)
        return error;
    if (node.len == strlen(here) && memcmp(node.data, here, node.len) == 0)
        while (witness_now_ms() < until_ms)
            continue;
    return MESH_OK;
}

static const mesh_module witness = {.size = sizeof witness,
                                    .name = "Witness",
                                    .fields = witness_fields,
                                    .init = witness_init,
                                    .handle_call = witness_handle_call,
                                    .handle_cast = witness_handle_cast};

static mesh_module witness_durable;

/* A node without a store would refuse a durable module. */
__attribute__((constructor)) static void witness_define_durable(void)
{
    witness_durable = witness;
    witness_durable.name = "Durable";
    witness_durable.durable = getenv("WITNESS_HAS_STORE") != NULL;
}

MESH_PLUGIN(&witness, &witness_durable);

/* Discovery source for libcluster's Gossip protocol. It sends a heartbeat at the start and then every 1 to 5,000 ms. A
 * valid packet lists its sender for GOSSIP_SILENCE_MS. */
#include <stdlib.h>

#include <mesh/error.h>

#include "base/util/alloc.h"
#include "base/util/random.h"
#include "net/discovery/gossip.h"

struct gossip {
    struct source source;
    struct gossip_codec codec;
    uint64_t send_ms;                        /* when the next packet is due */
    uint8_t packet[GOSSIP_PACKET_MAX_BYTES]; /* the last one sent */
};

static bool gossip_next(struct source *s, uint64_t now_ms, struct source_action *out)
{
    struct gossip *g = (struct gossip *)s;
    uint8_t iv[GOSSIP_IV_BYTES] = {0};
    if (now_ms < g->send_ms)
        return false;
    g->send_ms = now_ms + 1 + s->roster.options.random(s->roster.options.context) % GOSSIP_EVERY_MS;
    bool ready = g->codec.encrypt == NULL || random_bytes(iv, sizeof iv) == 0;
    size_t len = ready ? gossip_encode(&g->codec, s->own, iv, g->packet) : 0;
    *out = (struct source_action){.kind = ACTION_SEND, .packet = {g->packet, len}};
    return len != 0;
}

static uint64_t gossip_next_ms(const struct source *s)
{
    return ((const struct gossip *)s)->send_ms;
}

static void gossip_destroy(struct source *s)
{
    struct gossip *g = (struct gossip *)s;
    gossip_codec_fini(&g->codec);
    free(g);
}

static const struct source_ops gossip_ops = {.next = gossip_next, .next_ms = gossip_next_ms, .destroy = gossip_destroy};

int gossip_create(const struct discovery_env *env, const mesh_gossip_options *options, struct source **out)
{
    struct gossip *g = must_calloc(1, sizeof *g);
    int error = source_init(&g->source, &gossip_ops, env, GOSSIP_EVERY_MS, options->per_second);
    if (error != MESH_OK) {
        free(g);
        return error;
    }
    error = gossip_codec_init(&g->codec, options->secret);
    if (error != MESH_OK) {
        source_destroy(&g->source);
        return error;
    }
    *out = &g->source;
    return MESH_OK;
}

void gossip_receive(struct source *s, mesh_bytes packet, uint64_t now_ms)
{
    struct gossip *g = (struct gossip *)s;
    char name[NODE_NAME_MAX_BYTES + 1];
    if (gossip_decode(&g->codec, packet, name) == GOSSIP_GOOD)
        roster_list(&s->roster, mesh_str(name), 0, now_ms, now_ms + GOSSIP_SILENCE_MS);
}

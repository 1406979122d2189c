/* Discovery source for libcluster's Gossip protocol. It sends heartbeats at random intervals, and a
 * valid packet lists its sender for GOSSIP_SILENCE_MS. */
#include <stdio.h>
#include <stdlib.h>

#include <mesh/error.h>

#include "base/util/alloc.h"
#include "base/util/minmax.h"
#include "base/util/random.h"
#include "net/discovery/gossip.h"

struct gossip {
    struct source source;
    struct gossip_codec codec;
    uint64_t send_ms;                        /* when the next packet is due */
    uint64_t bound_ms;                       /* the upper bound of the random delay after the next packet */
    uint8_t packet[GOSSIP_PACKET_MAX_BYTES]; /* the last packet that was sent */
};

static bool gossip_next(struct source *s, uint64_t now_ms, struct source_action *out)
{
    struct gossip *g = (struct gossip *)s;
    uint8_t iv[GOSSIP_IV_BYTES] = {0};
    if (now_ms < g->send_ms)
        return false;
    g->send_ms = now_ms + 1 + source_random(s) % g->bound_ms;
    g->bound_ms = min_u64(2 * g->bound_ms, GOSSIP_EVERY_MS);
    bool ready = g->codec.encrypt == NULL || random_bytes(iv, sizeof iv) == 0;
    size_t len = ready ? gossip_encode(&g->codec, s->roster->options.own, iv, g->packet) : 0;
    *out = (struct source_action){.packet = {g->packet, len}};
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

int gossip_create(struct roster *roster, const mesh_gossip_options *options, struct source **out)
{
    struct gossip *g = must_calloc(1, sizeof *g);
    const int error = gossip_codec_init(&g->codec, options->secret);
    if (error != MESH_OK) {
        free(g);
        return error;
    }
    source_init(&g->source, &gossip_ops, roster, (struct roster_policy){.per_second = options->per_second});
    g->bound_ms = GOSSIP_FIRST_MS;
    *out = &g->source;
    return MESH_OK;
}

bool gossip_receive(struct source *s, mesh_bytes packet, uint64_t now_ms)
{
    struct gossip *g = (struct gossip *)s;
    char name[NAME_MAX_BYTES + 1];
    const struct roster_listing listing = {.until_ms = now_ms + GOSSIP_SILENCE_MS, .is_alive = true};
    return gossip_decode(&g->codec, packet, name) == GOSSIP_GOOD && source_list(s, mesh_str(name), listing, now_ms);
}

/* Answers with a heartbeat at once. Peers do not dial a name that they are already linked to, so only this heartbeat
 * tells the starting node that its name is in use. */
void gossip_note_twin(struct source *s, const char *address, uint64_t now_ms)
{
    struct gossip *g = (struct gossip *)s;
    if (s->status.twin_ms == 0 || now_ms >= s->status.twin_ms + GOSSIP_SILENCE_MS) {
        g->send_ms = now_ms;
        g->bound_ms = GOSSIP_FIRST_MS;
    }
    s->status.twin_ms = now_ms;
    snprintf(s->status.twin, sizeof s->status.twin, "%s", address);
}

void gossip_note_failure(struct source *s, uint64_t now_ms)
{
    struct gossip *g = (struct gossip *)s;
    g->send_ms = min_u64(g->send_ms, now_ms + ROSTER_RETRY_MS);
}

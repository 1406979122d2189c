/* Fuzz target for gossip without a secret. The input is a series of datagrams, each preceded by a delay (one byte, in
 * 100 ms) and a two-byte length. Dialled names must be valid, the roster must stay bounded, and an accepted packet
 * must be Mesh's encoding of that name or an older form of it. */
#include <stdlib.h>

#include <mesh/error.h>

#include "fuzz/fuzz.h"
#include "net/discovery/gossip.h"
#include "net/distribution/codec/names.h"

static void on_dial(void *context, const char *node, struct net_dial_options options)
{
    (void)context;
    if (!names_valid_discovered(mesh_str(node)) || strcmp(node, "c@h") == 0 || !options.untrusted)
        abort();
}

static uint64_t next_random(void *context)
{
    uint64_t *state = context;
    return *state = *state * UINT64_C(6364136223846793005) + 1442695040888963407U;
}

static void judge_alone(mesh_bytes packet)
{
    struct gossip_codec codec;
    char name[NAME_MAX_BYTES + 1], again[NAME_MAX_BYTES + 1];
    uint8_t sent[GOSSIP_PACKET_MAX_BYTES];
    if (gossip_codec_init(&codec, NULL) != MESH_OK)
        abort();
    if (gossip_decode(&codec, packet, name) == GOSSIP_GOOD) {
        if (!names_valid_discovered(mesh_str(name)))
            abort();
        size_t len = gossip_encode(&codec, name, NULL, sent);
        if (len > GOSSIP_PLAIN_MAX_BYTES || gossip_decode(&codec, (mesh_bytes){sent, len}, again) != GOSSIP_GOOD ||
            strcmp(name, again) != 0)
            abort();
    }
    gossip_codec_fini(&codec);
}

static void turn(struct source *s, uint64_t now_ms)
{
    struct source_action action;
    for (unsigned actions = 0; source_next(s, now_ms, &action); actions++)
        if (actions > 0)
            abort();
    roster_run(s->roster, now_ms);
    if (s->roster->count > ROSTER_MAX || source_next_ms(s) <= now_ms)
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint64_t random = 1, now_ms = 1;
    struct source *s;
    struct roster roster;
    roster_init(&roster, &(struct roster_options){
                             .own = "own@127.0.0.1", .dial = on_dial, .random = next_random, .context = &random});
    roster_link_up(&roster, "c@h", now_ms);
    judge_alone((mesh_bytes){data, size});
    if (gossip_create(&roster, &(mesh_gossip_options){0}, &s) != MESH_OK)
        abort();
    for (size_t i = 0; size - i >= 3;) {
        size_t len = (size_t)data[i + 1] << 8 | data[i + 2];
        now_ms += 100 * (uint64_t)data[i];
        i += 3;
        len = len < size - i ? len : size - i;
        (void)gossip_receive(s, (mesh_bytes){data + i, len}, now_ms);
        turn(s, now_ms);
        i += len;
    }
    source_destroy(s);
    roster_fini(&roster);
    return 0;
}

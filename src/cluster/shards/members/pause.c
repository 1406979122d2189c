/* The recovery of this node from a pause, in which it did not run, and the delay of the messages of its peers.
 *
 * A node that was paused for suspect_ms probes all links before it serves again. The answers arrive behind all earlier
 * messages, such as claims on its shards. The pause does not count towards timeouts.
 *
 * Messages report the ages of states and clusters. One that has waited unread, as during a pause, makes them look too
 * young, so its delay is estimated and added. */
#include <assert.h>

#include "base/util/minmax.h"
#include "cluster/shards/state.h"

/* ---- probes ---- */

static void members_send_probe(struct cluster *c, uint16_t slot, uint64_t ask, uint64_t nonce)
{
    struct writer w;
    writer_begin(&w, MESSAGE_VERSION, OP_PROBE);
    writer_number(&w, F_ASK, ask);
    writer_number(&w, F_NONCE, nonce);
    writer_number(&w, F_NOW, c->now_ms);
    action_send(c, slot, &w);
}

void members_suspect(struct cluster *c, uint64_t gap_ms)
{
    const bool was_suspect = c->pause.suspect;
    c->pause.suspect = true;
    c->pause.length_ms = gap_ms;
    c->pause.resumed_ms = c->now_ms;
    c->pause.nonce++;
    c->pause.probes = 0;
    c->pause.alone_ms = c->now_ms + c->config.boot_ms;
    for (uint16_t slot = 1; slot < c->member_count; slot++) {
        struct member *m = &c->members[slot];
        m->probed = linked(c, slot) && m->kind == CLUSTER_C;
        c->pause.probes += m->probed;
        if (m->probed)
            members_send_probe(c, slot, 1, c->pause.nonce);
    }
    members_extend_timeouts(c, gap_ms);
    progress_extend_timeouts(c, gap_ms);
    claims_extend_timeouts(c, gap_ms);
    heal_extend_timeouts(c, gap_ms);
    c->dirty = true;
    c->pause.expected_peers = (uint32_t)max_u64(max_u64(c->pause.probes, c->config.discovery && c->peers.ever_linked),
                                                was_suspect ? c->pause.expected_peers : 0);
    if (c->pause.probes > 0 || c->config.discovery)
        action_note(c, CLUSTER_NOTE_SUSPECT, 0, NULL, gap_ms, "");
}

void members_end_probe(struct cluster *c, uint16_t slot)
{
    if (!c->members[slot].probed)
        return;
    assert(c->pause.suspect && c->pause.probes > 0);
    c->members[slot].probed = false;
    c->pause.probes--;
}

int members_receive_probe(struct cluster *c, uint16_t slot, const struct cluster_message *msg)
{
    const struct member *m = &c->members[slot];
    if (message_number(msg, F_ASK) == 1) {
        members_send_probe(c, slot, 0, message_number(msg, F_NONCE));
    } else if (m->probed && message_number(msg, F_NONCE) == c->pause.nonce) {
        members_end_probe(c, slot);
        c->dirty = true;
    }
    return MESH_OK;
}

static bool members_awaits_states(const struct cluster *c)
{
    for (uint32_t i = 0; i < c->capability_count; i++)
        if (heal_is_pending(c->capabilities[i]))
            return true;
    return false;
}

/* Lets the node serve again after a pause, once every peer has answered its probe or is down. A lost peer may have
 * taken this node's shards. So the node also waits up to boot_ms to regain its number of peers and to link to all of
 * their peers. It then waits for any snapshots that they have of its shards. */
void members_check_suspect(struct cluster *c)
{
    if (!c->pause.suspect || c->pause.probes > 0)
        return;
    if ((c->peers.ready < c->pause.expected_peers || c->peers.open > 0 || !c->links.synced) &&
        c->now_ms < c->pause.alone_ms) {
        wake_by(c, c->pause.alone_ms);
        return;
    }
    if (members_awaits_states(c))
        return;
    c->pause.suspect = false;
    action_note(c, CLUSTER_NOTE_SERVING, 0, NULL, 0, "");
    plan_review_all(c);
    for (uint32_t i = 0; i < c->capability_count; i++)
        action_shard(c, CLUSTER_WAKE, c->capabilities[i], CLUSTER_ALL, 0);
}

/* ---- delays ---- */

/* Estimates from the two wall clocks how long a message waited unread during this node's pause. */
static int64_t members_unread_ms(const struct cluster *c, uint64_t clock)
{
    const int64_t ms = (int64_t)(c->wall_ms - (clock >> 16));
    const int64_t pause_ms = (int64_t)c->pause.length_ms;
    if (clock == 0 || c->now_ms >= c->pause.resumed_ms + c->pause.length_ms || ms <= 0 || ms > 2 * pause_ms)
        return 0; /* the pause is long past, or the clocks are unknown or differ too much */
    return ms < pause_ms ? ms : pause_ms;
}

/* Estimates how much longer a message took than the link's fastest one. That is added to the ages that it reports. */
void members_update_delay(struct cluster *c, uint16_t slot, uint64_t sent_ms, uint64_t clock)
{
    struct member *m = &c->members[slot];
    const int64_t shift_ms = (int64_t)(c->now_ms - sent_ms);
    const int64_t unread_ms = members_unread_ms(c, clock);
    const bool fresh = clock != 0 && (uint64_t)unread_ms <= c->now_ms - c->pause.resumed_ms; /* sent after we resumed */
    /* An offset guessed from the wall clocks includes their skew, so a message sent after our pause replaces it. */
    if (m->delay.shift_ms == INT64_MAX || (m->delay.shift_guessed && fresh)) {
        m->delay.shift_guessed = !fresh && unread_ms > 0;
        m->delay.shift_ms = shift_ms - (m->delay.shift_guessed ? unread_ms : 0);
    }
    m->delay.shift_ms = shift_ms < m->delay.shift_ms ? shift_ms : m->delay.shift_ms;
    m->delay.late_ms = (uint64_t)(shift_ms - m->delay.shift_ms);
}

/* The table of the nodes to dial. It is an unsorted array with a parallel array of hashes. At ROSTER_MAX names a
 * linear search takes a microsecond or two, and crafted names cannot slow it down. A full table evicts from a sample,
 * as Redis does, and a source that has reached its rate causes no scan, so a flood of names costs little. */
#include "net/discovery/roster.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/alloc.h"
#include "base/util/array.h"
#include "base/util/bytes.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"
#include "base/util/retry_policy.h"
#include "base/util/siphash.h"

enum {
    ROSTER_SAMPLE = 32,
    ROSTER_WINDOW_MS = 1000,
    ROSTER_FIRST_RETRY_MS = 250,
    ROSTER_INTRODUCED_MS = 3000, /* a peer's link to a node counts as ended if not reported for this long */
    ROSTER_DIAL_MS = 60000,      /* a dial without a result ends after this time; real dials take less */
};

void roster_init(struct roster *r, const struct roster_options *options)
{
    *r = (struct roster){.options = *options, .next_ms = ROSTER_FOREVER};
    (void)roster_add_source(r, (struct roster_policy){.slow_retry_ms = ROSTER_MEMORY_RETRY_MS}); /* ROSTER_MEMORY */
}

void roster_fini(struct roster *r)
{
    for (size_t i = 0; i < r->count; i++)
        free(r->peers[i].name);
    free(r->peers);
    free(r->hashes);
    memset(r, 0, sizeof *r);
}

size_t roster_add_source(struct roster *r, struct roster_policy policy)
{
    assert(r->source_count <= ROSTER_SOURCES_MAX);
    policy.retry_ms = policy.retry_ms != 0 ? policy.retry_ms : ROSTER_RETRY_MS;
    policy.slow_retry_ms = policy.slow_retry_ms != 0 ? policy.slow_retry_ms : ROSTER_SLOW_RETRY_MS;
    policy.per_second = policy.per_second != 0 ? policy.per_second : ROSTER_PER_SECOND;
    r->sources[r->source_count].policy = policy;
    return r->source_count++;
}

/* ---- listings ---- */

/* Returns the time until which at least one discovery source lists the name. */
static uint64_t roster_listed_until(const struct roster *r, const struct roster_peer *peer)
{
    uint64_t until_ms = 0;
    for (size_t source = ROSTER_MEMORY + 1; source < r->source_count; source++)
        until_ms = max_u64(until_ms, peer->until_ms[source]);
    return until_ms;
}

bool roster_is_absent(const struct roster *r, const struct roster_peer *peer, uint64_t now_ms)
{
    return peer->state != ROSTER_LINKED && peer->failure.verdict != DIAL_SELF && roster_listed_until(r, peer) > now_ms;
}

bool roster_is_expected(const struct roster *r, const struct roster_peer *peer, uint64_t now_ms)
{
    for (size_t source = 0; source < r->source_count; source++)
        if (r->sources[source].policy.is_configured && roster_is_listed_by(peer, source, now_ms))
            return roster_is_absent(r, peer, now_ms);
    return false;
}

/* Whether an entry can be removed: its node is not being dialled, linked, listed, remembered, or marked as parted. */
static bool roster_has_expired(const struct roster *r, const struct roster_peer *peer, uint64_t now_ms)
{
    return peer->state == ROSTER_WAITING && !peer->is_parted && roster_listed_until(r, peer) <= now_ms &&
           !roster_is_listed_by(peer, ROSTER_MEMORY, now_ms);
}

/* ---- the table ---- */

static uint32_t roster_hash_of(mesh_bytes name)
{
    return (uint32_t)siphash13((struct siphash_key){0, 0}, name.data, name.len);
}

static struct roster_peer *roster_find(const struct roster *r, mesh_bytes name)
{
    const uint32_t hash = roster_hash_of(name);
    for (size_t i = 0; i < r->count; i++)
        if (r->hashes[i] == hash && bytes_equal_text(name, r->peers[i].name))
            return &r->peers[i];
    return NULL;
}

bool roster_is_linked(const struct roster *r, mesh_bytes name)
{
    const struct roster_peer *peer = roster_find(r, name);
    return peer != NULL && peer->state == ROSTER_LINKED;
}

static struct roster_peer *roster_find_or_add(struct roster *r, mesh_bytes name)
{
    struct roster_peer *peer = roster_find(r, name);
    if (peer != NULL)
        return peer;
    if (r->count == r->cap) {
        size_t cap = r->cap;
        ARRAY_MUST_GROW(r->hashes, cap, 16);
        ARRAY_MUST_GROW(r->peers, r->cap, 16);
    }
    r->hashes[r->count] = roster_hash_of(name);
    r->peers[r->count] = (struct roster_peer){.name = must_copy(name.data, name.len)};
    return &r->peers[r->count++];
}

static void roster_remove(struct roster *r, size_t i)
{
    assert(i < r->count && r->peers[i].state != ROSTER_LINKED);
    free(r->peers[i].name);
    r->count--;
    r->peers[i] = r->peers[r->count];
    r->hashes[i] = r->hashes[r->count];
}

/* Makes room in a full table. It samples the untrusted and the expired entries, and removes the one whose listing ends
 * first. Returns false if there is none. */
static bool roster_evict(struct roster *r, uint64_t now_ms)
{
    size_t found = r->count;
    unsigned sampled = 0;
    for (size_t scanned = 0; scanned < r->count && sampled < ROSTER_SAMPLE; scanned++) {
        const size_t i = r->evict_cursor < r->count ? r->evict_cursor : 0;
        const struct roster_peer *peer = &r->peers[i];
        r->evict_cursor = i + 1;
        if (peer->state != ROSTER_WAITING || (peer->is_trusted && !roster_has_expired(r, peer, now_ms)))
            continue;
        sampled++;
        if (found == r->count || roster_listed_until(r, peer) < roster_listed_until(r, &r->peers[found]))
            found = i;
    }
    if (sampled > 0)
        roster_remove(r, found);
    return sampled > 0;
}

/* The kinds of names that the table keeps although no source lists them. Each has its own bound, so that the stops of a
 * rolling update displace no lost node. */
enum roster_kept {
    ROSTER_KEPT_LOST,    /* the node is remembered, and no peer is linked to it */
    ROSTER_KEPT_STOPPED, /* the node is remembered, and has left on purpose */
    ROSTER_KEPT_PARTED,
};

static bool roster_is_kept(const struct roster *r, const struct roster_peer *peer, enum roster_kept kind,
                           uint64_t now_ms)
{
    const bool is_remembered = roster_is_listed_by(peer, ROSTER_MEMORY, now_ms);
    const bool is_in_use = peer->introduced_ms != 0 && now_ms < peer->introduced_ms + ROSTER_INTRODUCED_MS;
    const bool is_of_kind = peer->is_parted
                                ? kind == ROSTER_KEPT_PARTED || (kind == ROSTER_KEPT_STOPPED && is_remembered)
                                : kind == ROSTER_KEPT_LOST && is_remembered && !is_in_use;
    return is_of_kind && roster_listed_until(r, peer) <= now_ms;
}

/* Forgets the oldest names of a kind, until at most `max` remain. */
static void roster_forget_beyond(struct roster *r, enum roster_kept kind, size_t max, uint64_t now_ms)
{
    for (;;) {
        size_t count = 0, oldest = 0;
        for (size_t i = 0; i < r->count; i++)
            if (roster_is_kept(r, &r->peers[i], kind, now_ms) &&
                (count++ == 0 || r->peers[i].since_ms < r->peers[oldest].since_ms))
                oldest = i;
        if (count <= max)
            return;
        if (kind == ROSTER_KEPT_LOST) /* most nodes that left on purpose never return, so forgetting them is no loss */
            limit_reached(r->options.limits, LIMIT_DISCOVERED_NAMES);
        if (kind == ROSTER_KEPT_STOPPED)
            r->peers[oldest].until_ms[ROSTER_MEMORY] = 0;
        else
            roster_remove(r, oldest);
    }
}

/* ---- the schedule ---- */

/* Returns the longest delay between the dials of a name. If several sources list it, the shortest one applies. */
static uint32_t roster_retry_ms(const struct roster *r, const struct roster_peer *peer, uint64_t now_ms)
{
    if (peer->failure.verdict == DIAL_SELF) /* DNS may be stale, and the name may lead to a peer later */
        return ROSTER_SLOW_RETRY_MS;
    uint32_t retry_ms = UINT32_MAX;
    for (size_t source = 0; source < r->source_count; source++) {
        const struct roster_policy *policy = &r->sources[source].policy;
        const bool is_slow = source == ROSTER_MEMORY ? now_ms >= peer->since_ms + ROSTER_RECENT_MS : !peer->is_trusted;
        if (roster_is_listed_by(peer, source, now_ms))
            retry_ms = (uint32_t)min_u64(retry_ms, is_slow ? policy->slow_retry_ms : policy->retry_ms);
    }
    return retry_ms != UINT32_MAX ? retry_ms : ROSTER_RETRY_MS;
}

/* Schedules the next dial after a failure. The delay counts from the start of the failed dial, so that one which has
 * timed out is repeated at once. */
static void roster_back_off(struct roster *r, struct roster_peer *peer, uint64_t now_ms)
{
    assert(peer->state == ROSTER_DIALLING);
    const uint32_t max_ms = roster_retry_ms(r, peer, now_ms);
    const struct retry_policy retry = {(uint32_t)min_u64(ROSTER_FIRST_RETRY_MS, max_ms), max_ms, .jitter_percent = 25};
    peer->state = ROSTER_WAITING;
    peer->due_ms = peer->dialled_ms + retry_delay_ms(&retry, peer->dials, r->options.random(r->options.context));
    r->next_ms = min_u64(r->next_ms, now_ms);
}

/* Returns the earliest time, at or after now_ms, at which a source's rate limit allows another dial. */
static uint64_t roster_allowed_ms(const struct roster_source *s, uint64_t now_ms)
{
    return s->dials < s->policy.per_second ? now_ms : max_u64(now_ms, s->window_ms + ROSTER_WINDOW_MS);
}

/* Of the sources that list a name, returns the one whose rate limit allows a dial soonest. NULL if none lists it. */
static struct roster_source *roster_choose_source(struct roster *r, const struct roster_peer *peer, uint64_t now_ms)
{
    struct roster_source *best = NULL;
    for (size_t source = r->source_count; source-- > 0;)
        if (roster_is_listed_by(peer, source, now_ms) &&
            (best == NULL || roster_allowed_ms(&r->sources[source], now_ms) < roster_allowed_ms(best, now_ms)))
            best = &r->sources[source];
    return best;
}

/* Requests a dial of the peer. Every second dial skips the DNS lookup and uses only the endpoint's address, because
 * stale DNS may lead to a wrong node. */
static void roster_request_link(const struct roster *r, const struct roster_peer *peer, uint64_t now_ms)
{
    struct net_dial_options options = {.untrusted = !peer->is_trusted, .skips_lookup = peer->skips_lookup};
    if (roster_listed_until(r, peer) > now_ms) {
        options.endpoint = peer->endpoint;
    } else {
        options.creation = peer->is_parted ? 0 : peer->creation;
        options.predecessor = peer->creation;
    }
    r->options.dial(r->options.context, peer->name, options);
}

static void roster_dial(struct roster *r, struct roster_peer *peer, struct roster_source *s, uint64_t now_ms)
{
    assert(peer->state == ROSTER_WAITING && peer->due_ms <= now_ms);
    if (now_ms >= s->window_ms + ROSTER_WINDOW_MS)
        *s = (struct roster_source){s->policy, now_ms, 0};
    s->dials++;
    peer->state = ROSTER_DIALLING;
    peer->skips_lookup = peer->dials > 0 && !peer->skips_lookup;
    if (peer->dials < UINT8_MAX)
        peer->dials++;
    peer->dialled_ms = now_ms;
    peer->due_ms = now_ms + ROSTER_DIAL_MS;
    roster_request_link(r, peer, now_ms);
}

/* Dials at most `max` due names whose trust equals is_trusted. Lowers r->next_ms to when the next one is due. */
static void roster_scan(struct roster *r, bool is_trusted, size_t max, uint64_t now_ms)
{
    const size_t start = r->cursors[is_trusted];
    for (size_t k = 0; k < r->count; k++) {
        const size_t i = (start + k) % r->count;
        struct roster_peer *peer = &r->peers[i];
        if (peer->is_trusted != is_trusted || peer->state == ROSTER_LINKED)
            continue;
        struct roster_source *s = peer->state == ROSTER_WAITING ? roster_choose_source(r, peer, now_ms) : NULL;
        if (peer->state == ROSTER_WAITING && (s == NULL || max == 0))
            continue; /* this name needs no timer: a new listing or the end of another dial runs the scan again */
        if (s != NULL && max_u64(peer->due_ms, roster_allowed_ms(s, now_ms)) == now_ms) {
            roster_dial(r, peer, s, now_ms);
            r->cursors[is_trusted] = i + 1;
            max--;
        }
        r->next_ms = min_u64(r->next_ms, max_u64(peer->due_ms, s != NULL ? roster_allowed_ms(s, now_ms) : 0));
    }
}

void roster_run(struct roster *r, uint64_t now_ms)
{
    if (now_ms < r->next_ms)
        return;
    r->next_ms = ROSTER_FOREVER;
    size_t strangers = 0;
    for (size_t i = r->count; i-- > 0;) {
        struct roster_peer *peer = &r->peers[i];
        if (peer->state == ROSTER_DIALLING && peer->due_ms <= now_ms)
            peer->state = ROSTER_WAITING;
        strangers += peer->state == ROSTER_DIALLING && !peer->is_trusted;
        if (roster_has_expired(r, peer, now_ms))
            roster_remove(r, i);
    }
    assert(strangers <= ROSTER_STRANGERS_MAX);
    roster_forget_beyond(r, ROSTER_KEPT_LOST, ROSTER_REMEMBERED_MAX, now_ms);
    roster_forget_beyond(r, ROSTER_KEPT_STOPPED, ROSTER_REMEMBERED_MAX, now_ms);
    roster_forget_beyond(r, ROSTER_KEPT_PARTED, ROSTER_PARTED_MAX, now_ms);
    roster_scan(r, true, SIZE_MAX, now_ms);
    roster_scan(r, false, ROSTER_STRANGERS_MAX - strangers, now_ms);
    assert(r->next_ms > now_ms);
}

/* ---- input from the sources ---- */

/* Clears a name's dial failures and reschedules it, because it is newly listed or has just been linked. */
static void roster_renew(struct roster_peer *peer, uint64_t due_ms)
{
    peer->dials = 0;
    peer->failure = (struct roster_failure){DIAL_NO_FAILURE, NULL, 0};
    peer->refusal = (struct roster_refusal){.why = NULL};
    if (peer->state == ROSTER_WAITING)
        peer->due_ms = due_ms;
}

/* Records where a node listens, and passes that to a running dial that does not have it yet. is_new says that no source
 * has listed the name until now. */
static void roster_set_endpoint(const struct roster *r, struct roster_peer *peer, const struct net_endpoint *endpoint,
                                bool is_new, uint64_t now_ms)
{
    const bool has_moved =
        endpoint->port != peer->endpoint.port || strcmp(endpoint->address, peer->endpoint.address) != 0;
    peer->endpoint = *endpoint;
    if (peer->state == ROSTER_DIALLING && (is_new || has_moved))
        roster_request_link(r, peer, now_ms);
}

bool roster_list(struct roster *r, mesh_bytes name, const struct roster_listing *listing, uint64_t now_ms)
{
    assert(listing->source != ROSTER_MEMORY && listing->source < r->source_count);
    if (bytes_equal_text(name, r->options.own))
        return true;
    struct roster_peer *peer = roster_find(r, name);
    const bool evicts = peer == NULL && r->count >= ROSTER_MAX;
    if (evicts)
        limit_reached(r->options.limits, LIMIT_DISCOVERED_NAMES);
    if (evicts && !roster_evict(r, now_ms))
        return false;
    if (peer == NULL)
        peer = roster_find_or_add(r, name);
    const struct roster_source *s = &r->sources[listing->source];
    const bool is_new = roster_listed_until(r, peer) < now_ms;
    if (is_new)
        roster_renew(peer, now_ms);
    peer->until_ms[listing->source] = listing->until_ms;
    peer->group[listing->source] = listing->group;
    if (listing->endpoint != NULL)
        roster_set_endpoint(r, peer, listing->endpoint, is_new, now_ms);
    peer->is_trusted |= s->policy.is_configured;
    if (peer->state == ROSTER_WAITING && peer->is_trusted && listing->is_alive)
        peer->due_ms = min_u64(peer->due_ms, peer->dialled_ms + ROSTER_FIRST_RETRY_MS);
    if (peer->state == ROSTER_WAITING)
        r->next_ms = min_u64(r->next_ms, max_u64(peer->due_ms, roster_allowed_ms(s, now_ms)));
    return false;
}

void roster_unlist(struct roster *r, size_t source, uint8_t group, uint64_t now_ms)
{
    assert(source != ROSTER_MEMORY && source < r->source_count);
    for (size_t i = 0; i < r->count; i++)
        if (r->peers[i].group[source] == group)
            r->peers[i].until_ms[source] = min_u64(r->peers[i].until_ms[source], now_ms);
}

/* ---- input from the net and the cluster ---- */

/* Records how the link to a node has ended; `creation` identifies that run of the node. A C node is remembered, so
 * that it is dialled again. One that left on purpose is also marked as parted. */
static void roster_set_memory(struct roster *r, struct roster_peer *peer, uint32_t creation, enum roster_end end,
                              uint64_t now_ms)
{
    peer->is_trusted = true;
    peer->is_parted = end == ROSTER_END_INTENDED;
    peer->until_ms[ROSTER_MEMORY] = end != ROSTER_END_OTHER ? now_ms + ROSTER_REMEMBER_MS : 0;
    peer->creation = creation;
    peer->since_ms = now_ms;
    r->next_ms = min_u64(r->next_ms, now_ms);
}

void roster_link_up(struct roster *r, const char *name, uint64_t now_ms)
{
    struct roster_peer *peer = roster_find_or_add(r, mesh_str(name));
    peer->state = ROSTER_LINKED;
    peer->has_answered = true;
    roster_set_memory(r, peer, 0, ROSTER_END_OTHER, now_ms);
    roster_renew(peer, now_ms);
}

void roster_link_down(struct roster *r, const char *name, uint32_t creation, enum roster_end end, uint64_t now_ms)
{
    struct roster_peer *peer = roster_find(r, mesh_str(name));
    assert(peer != NULL && peer->state == ROSTER_LINKED);
    /* For a lost link, the redial delay counts from the time when the link came up. This keeps a link that fails at
     * once from being dialled in a loop. */
    peer->dialled_ms = end == ROSTER_END_LOST ? peer->since_ms : now_ms;
    peer->state = ROSTER_WAITING;
    roster_set_memory(r, peer, creation, end, now_ms);
    peer->due_ms = peer->dialled_ms + roster_retry_ms(r, peer, now_ms);
    /* A peer that stopped on purpose will be away for a while, as in a rolling restart, so do not log failures yet. */
    peer->log_ms = end == ROSTER_END_INTENDED ? now_ms + ROSTER_LOG_MS : now_ms;
}

void roster_introduce(struct roster *r, const char *name, uint32_t creation, uint64_t now_ms)
{
    if (strcmp(name, r->options.own) == 0)
        return;
    struct roster_peer *peer = roster_find_or_add(r, mesh_str(name));
    peer->introduced_ms = now_ms;
    const bool is_known = peer->is_parted || roster_is_listed_by(peer, ROSTER_MEMORY, now_ms);
    if (peer->state != ROSTER_WAITING || (is_known && peer->creation == creation))
        return; /* a running dial keeps its creation, since NET_CREATION marks that one as gone */
    roster_set_memory(r, peer, creation, ROSTER_END_LOST, now_ms);
    peer->due_ms = min_u64(peer->due_ms, peer->dialled_ms + ROSTER_RETRY_MS);
}

/* Classifies a failed dial. Any failure that is not listed here proves nothing about the node. */
enum dial_verdict verdict_of(const struct net_reason *reason)
{
    if (reason->is_self)
        return DIAL_SELF;
    if (reason->mismatch || reason->other_host)
        return DIAL_REFUSED;
    switch (reason->why) {
    case NET_UNRESOLVED:
        return net_reason_lacks_host(reason) ? DIAL_NO_HOST : DIAL_UNASKED;
    case NET_NAME:
    case NET_UNKNOWN:
    case NET_CREATION:
        return DIAL_DOWN;
    case NET_HANDSHAKE:
        return DIAL_CLOSED;
    case NET_HOST:
    case NET_UNREACHED:
    case NET_TIMEOUT:
        if (reason->error == -ECONNREFUSED)
            return DIAL_DOWN;
        return reason->registered || reason->connected ? DIAL_HUNG : DIAL_SILENT;
    default:
        return DIAL_UNASKED;
    }
}

static void roster_update_refusal(const struct roster *r, struct roster_peer *peer, const struct net_reason *reason,
                                  uint64_t now_ms)
{
    struct roster_refusal *refusal = &peer->refusal;
    const enum dial_verdict verdict = peer->failure.verdict;
    /* Ignore a first refusal from a node that its own peers refuse. It must not keep a correct node from starting. */
    if (verdict == DIAL_REFUSED && (refusal->why != NULL || reason->serving_state != HANDSHAKE_OUTCAST)) {
        const bool overrules =
            refusal->overrules || (!peer->has_answered && reason->serving_state == HANDSHAKE_ESTABLISHED);
        const bool is_binding = reason->refusal == REFUSAL_OWN_NAME_IN_USE || reason->needs_plain;
        *refusal = (struct roster_refusal){peer->failure.why, reason->serving_state, is_binding, overrules, 0};
    } else if (refusal->why != NULL && verdict_is_down(verdict)) {
        refusal->down_ms = refusal->down_ms != 0 ? refusal->down_ms : now_ms;
        if (now_ms - refusal->down_ms >= r->options.refusal_ms)
            *refusal = (struct roster_refusal){.why = NULL};
    }
    peer->has_answered |= verdict == DIAL_REFUSED || verdict == DIAL_DOWN || verdict == DIAL_NO_HOST;
}

/* Whether to log a failed dial. A name that a source lists is logged once a minute, and when it begins to refuse this
 * node. An unlisted name is logged once, and not if its node is down or has parted: the end of its link was already
 * logged. */
static bool roster_is_news(const struct roster *r, struct roster_peer *peer, enum dial_verdict verdict, uint64_t now_ms)
{
    const bool is_listed = roster_listed_until(r, peer) > now_ms;
    const bool begins_to_refuse = verdict == DIAL_REFUSED && peer->failure.verdict != DIAL_REFUSED;
    const bool is_due = is_listed ? now_ms >= peer->log_ms
                                  : peer->log_ms <= peer->since_ms && !verdict_is_down(verdict) && !peer->is_parted;
    if (verdict == DIAL_SELF || !(is_due || begins_to_refuse))
        return false;
    peer->log_ms = now_ms + ROSTER_LOG_MS;
    return true;
}

bool roster_dial_failed(struct roster *r, const char *name, const struct net_reason *reason, uint64_t now_ms)
{
    struct roster_peer *peer = roster_find(r, mesh_str(name));
    if (peer == NULL || peer->state == ROSTER_LINKED)
        return true;
    /* A node that has announced its own name and address is not an alias of another. So if this node or another host
     * has answered, the address has led to a wrong node. */
    const bool is_misled = peer->endpoint.address[0] != '\0' && (reason->is_self || reason->other_host);
    const enum dial_verdict verdict = is_misled ? DIAL_CLOSED : verdict_of(reason);
    const bool is_own = peer->state == ROSTER_DIALLING, is_news = roster_is_news(r, peer, verdict, now_ms);
    peer->failure = (struct roster_failure){verdict, net_reason_text(reason),
                                            peer->failure.verdict != DIAL_NO_FAILURE ? peer->failure.since_ms : now_ms};
    roster_update_refusal(r, peer, reason, now_ms);
    const bool has_moved = peer->is_parted && reason->wrong_cookie && reason->serving_state == HANDSHAKE_ESTABLISHED;
    /* The run that has left on purpose has answered, or a node of another cluster has, so the dials end. */
    if (has_moved || (reason->why == NET_CREATION && !reason->is_joining)) {
        roster_set_memory(r, peer, peer->creation, ROSTER_END_INTENDED, now_ms);
        peer->until_ms[ROSTER_MEMORY] = 0;
    }
    if (is_own)
        roster_back_off(r, peer, now_ms);
    return is_news || !is_own;
}

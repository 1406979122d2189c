/* Table of discovered node names. It is an unsorted array with a parallel array of hashes: at ROSTER_MAX names a linear
 * search takes a microsecond or two, and crafted names cannot slow it down. A full table evicts from a sample, as Redis
 * does, and nothing is scanned once the rate limit is reached, so a flood of names costs little. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/array.h"
#include "base/util/bytes.h"
#include "base/util/log/limits.h"
#include "base/util/retry_policy.h"
#include "base/util/siphash.h"
#include "net/discovery/roster.h"

struct roster_peer {
    char *name;
    uint64_t due_ms;
    uint64_t until_ms;
    struct roster_failure failure;
    size_t len;
    uint16_t group;
    uint8_t attempts; /* reports since the node was last connected; saturates */
    bool trusted;     /* has been connected, or is configured */
};

#define WINDOW_MS 1000u

enum { ROSTER_SAMPLE = 32 };

void roster_init(struct roster *r, const struct roster_options *options)
{
    assert(options->first_ms > 0 && options->first_ms <= options->max_ms && options->per_second > 0);
    memset(r, 0, sizeof *r);
    r->options = *options;
}

void roster_fini(struct roster *r)
{
    for (size_t i = 0; i < r->count; i++)
        free(r->peer[i].name);
    free(r->peer);
    free(r->hashes);
    free(r->removed);
    memset(r, 0, sizeof *r);
}

static uint32_t roster_hash_of(mesh_bytes name)
{
    return (uint32_t)siphash13((struct siphash_key){0, 0}, name.data, name.len);
}

/* Returns the index of name, or r->count if it is absent. */
static size_t roster_find(const struct roster *r, mesh_bytes name, uint32_t hash)
{
    size_t i = 0;
    while (i < r->count &&
           (r->hashes[i] != hash || r->peer[i].len != name.len || memcmp(r->peer[i].name, name.data, name.len) != 0))
        i++;
    return i;
}

static bool roster_grow(struct roster *r)
{
    size_t cap = r->cap;
    return ARRAY_GROW(r->hashes, cap, 16) && ARRAY_GROW(r->peer, r->cap, 16);
}

/* Samples untrusted entries, and returns the one whose listing expires first, or r->count if there is none. */
static size_t roster_choose_victim(struct roster *r)
{
    size_t found = r->count;
    unsigned sampled = 0;
    for (size_t scanned = 0; scanned < r->count && sampled < ROSTER_SAMPLE; scanned++) {
        size_t i = r->evict_cursor < r->count ? r->evict_cursor : 0;
        r->evict_cursor = i + 1;
        if (r->peer[i].trusted)
            continue;
        sampled++;
        if (found == r->count || r->peer[i].until_ms < r->peer[found].until_ms)
            found = i;
    }
    return found;
}

/* Chooses the index for a new name. */
static enum roster_outcome roster_find_index(struct roster *r, size_t *index)
{
    if (r->count < ROSTER_MAX) {
        if (r->count == r->cap && !roster_grow(r))
            return ROSTER_FULL;
        *index = r->count;
        return ROSTER_LISTED;
    }
    limit_reached(r->options.limits, LIMIT_DISCOVERED_NAMES);
    *index = roster_choose_victim(r);
    return *index == r->count ? ROSTER_FULL : ROSTER_EVICTED;
}

/* Maintains trusted_ms after an entry's due time has changed. */
static void roster_track_trusted(struct roster *r, const struct roster_peer *peer)
{
    if (peer->trusted && peer->due_ms < r->trusted_ms)
        r->trusted_ms = peer->due_ms;
}

static enum roster_outcome roster_add(struct roster *r, mesh_bytes name, uint32_t hash,
                                      const struct roster_peer *values)
{
    size_t index;
    enum roster_outcome outcome = roster_find_index(r, &index);
    char *copy = outcome == ROSTER_FULL ? NULL : malloc(name.len + 1);
    if (copy == NULL)
        return ROSTER_FULL;
    bytes_to_text(copy, name);
    if (outcome == ROSTER_EVICTED)
        free(r->peer[index].name);
    else
        r->count++;
    r->hashes[index] = hash;
    r->peer[index] = *values;
    r->peer[index].name = copy;
    roster_track_trusted(r, &r->peer[index]);
    return outcome;
}

static enum roster_outcome roster_list_peer(struct roster *r, mesh_bytes name, uint64_t now_ms,
                                            const struct roster_peer *values)
{
    if (name.len == strlen(r->options.own) && memcmp(name.data, r->options.own, name.len) == 0) {
        r->has_listed_own = true;
        return ROSTER_OWN;
    }
    uint32_t hash = roster_hash_of(name);
    size_t i = roster_find(r, name, hash);
    if (i == r->count)
        return roster_add(r, name, hash, values);
    struct roster_peer *peer = &r->peer[i];
    if (values->until_ms > peer->until_ms)
        peer->until_ms = values->until_ms;
    peer->group = values->group;
    if (!peer->trusted)
        peer->trusted = r->options.connected(r->options.context, peer->name);
    if (peer->attempts == 0)
        peer->due_ms = now_ms;
    roster_track_trusted(r, peer);
    return ROSTER_LISTED;
}

enum roster_outcome roster_list(struct roster *r, mesh_bytes name, uint16_t group, uint64_t now_ms, uint64_t until_ms)
{
    return roster_list_peer(
        r, name, now_ms,
        &(struct roster_peer){.due_ms = now_ms, .until_ms = until_ms, .len = name.len, .group = group});
}

enum roster_outcome roster_list_fixed(struct roster *r, mesh_bytes name, uint64_t now_ms)
{
    return roster_list_peer(
        r, name, now_ms,
        &(struct roster_peer){.due_ms = now_ms, .until_ms = ROSTER_FOREVER, .len = name.len, .trusted = true});
}

void roster_unlist(struct roster *r, uint16_t group)
{
    for (size_t i = 0; i < r->count; i++)
        if (r->peer[i].group == group)
            r->peer[i].until_ms = 0;
}

/* Asks whether a node is connected, and if so ends its back-off and its failure. */
static bool roster_check_link(struct roster *r, struct roster_peer *peer)
{
    if (!r->options.connected(r->options.context, peer->name))
        return false;
    peer->trusted = true;
    peer->attempts = 0;
    peer->failure.why = NULL;
    roster_track_trusted(r, peer);
    return true;
}

void roster_note_failure(struct roster *r, mesh_bytes name, struct roster_failure failure)
{
    const size_t i = roster_find(r, name, roster_hash_of(name));
    if (i == r->count)
        return;
    if (r->peer[i].failure.why != NULL)
        failure.at_ms = r->peer[i].failure.at_ms;
    r->peer[i].failure = failure;
}

bool roster_next_absent(struct roster *r, size_t *cursor, uint64_t now_ms, struct roster_absence *out)
{
    while (*cursor < r->count) {
        struct roster_peer *peer = &r->peer[(*cursor)++];
        if (peer->until_ms <= now_ms || roster_check_link(r, peer))
            continue;
        *out = (struct roster_absence){peer->name, peer->trusted, peer->failure};
        return true;
    }
    return false;
}

/* Returns a random time between delay_ms / 2 and delay_ms from now. */
static uint64_t roster_later(struct roster *r, uint64_t now_ms, uint32_t attempts)
{
    const struct retry_policy retry = {r->options.first_ms, r->options.max_ms, .jitter_percent = 50};
    return now_ms + retry_delay_ms(&retry, attempts, r->options.random(r->options.context));
}

/* Removes entry i, and returns its name, which is valid until the next roster_next. */
static const char *roster_remove(struct roster *r, size_t i)
{
    r->removed = r->peer[i].name;
    r->count--;
    r->peer[i] = r->peer[r->count];
    r->hashes[i] = r->hashes[r->count];
    return r->removed;
}

/* Returns the event for entry i, which is due, and reschedules or removes it. */
static enum roster_event roster_process(struct roster *r, size_t i, uint64_t now_ms, const char **name)
{
    struct roster_peer *peer = &r->peer[i];
    if (roster_check_link(r, peer)) {
        if (r->round_ms <= now_ms)
            r->round_ms = roster_later(r, now_ms, UINT32_MAX); /* the longest delay */
        peer->due_ms = r->round_ms;
        roster_track_trusted(r, peer);
        return ROSTER_NOTHING;
    }
    if (peer->until_ms <= now_ms) {
        *name = roster_remove(r, i);
        return ROSTER_GONE;
    }
    r->reported++;
    peer->due_ms = roster_later(r, now_ms, peer->attempts + 1U);
    peer->attempts = (uint8_t)(peer->attempts < UINT8_MAX ? peer->attempts + 1 : UINT8_MAX);
    *name = peer->name;
    return ROSTER_SEEN;
}

/* Returns the first event among the trusted or the untrusted entries. */
static enum roster_event roster_scan(struct roster *r, uint64_t now_ms, bool trusted, const char **name)
{
    for (size_t left = r->count; left > 0; left--) {
        size_t i = r->cursor < r->count ? r->cursor : 0;
        r->cursor = i + 1;
        if (r->peer[i].due_ms > now_ms || r->peer[i].trusted != trusted)
            continue;
        enum roster_event event = roster_process(r, i, now_ms, name);
        if (event != ROSTER_NOTHING)
            return event;
    }
    return ROSTER_NOTHING;
}

/* Trusted entries are few or rarely due, so trusted_ms avoids scanning for them on every call. */
static enum roster_event roster_scan_trusted(struct roster *r, uint64_t now_ms, const char **name)
{
    if (now_ms < r->trusted_ms)
        return ROSTER_NOTHING;
    enum roster_event event = roster_scan(r, now_ms, true, name);
    if (event != ROSTER_NOTHING)
        return event;
    r->trusted_ms = ROSTER_FOREVER;
    for (size_t i = 0; i < r->count; i++)
        roster_track_trusted(r, &r->peer[i]);
    return ROSTER_NOTHING;
}

static bool roster_may_report(const struct roster *r)
{
    return r->reported < r->options.per_second;
}

enum roster_event roster_next(struct roster *r, uint64_t now_ms, const char **name)
{
    free(r->removed);
    r->removed = NULL;
    if (now_ms >= r->window_ms + WINDOW_MS) {
        r->window_ms = now_ms;
        r->reported = 0;
    }
    if (!roster_may_report(r))
        return ROSTER_NOTHING;
    enum roster_event event = roster_scan_trusted(r, now_ms, name);
    return event != ROSTER_NOTHING ? event : roster_scan(r, now_ms, false, name);
}

uint64_t roster_next_ms(const struct roster *r)
{
    uint64_t next_ms = ROSTER_FOREVER;
    for (size_t i = 0; i < r->count; i++)
        next_ms = r->peer[i].due_ms < next_ms ? r->peer[i].due_ms : next_ms;
    uint64_t window_end_ms = r->window_ms + WINDOW_MS;
    return roster_may_report(r) || next_ms > window_end_ms ? next_ms : window_end_ms;
}

/* State machine for the capability exchange with Elixir Mesh nodes: events, timeouts, and the preparation and sending
 * of announcements. See peers.h. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/retry_policy.h"
#include "cluster/elixir/state.h"

struct elixir *elixir_create(const char *self, const struct elixir_ops *ops, void *context)
{
    struct elixir *e = must_calloc(1, sizeof *e);
    e->ops = *ops;
    e->context = context;
    e->version = 1;
    memcpy(e->self, self, strlen(self) + 1);
    return e;
}

static void elixir_peer_remove(struct elixir *e, struct elixir_peer *p)
{
    struct elixir_peer **at = &e->peers;
    while (*at != p)
        at = &(*at)->next;
    *at = p->next;
    checkup_reset(e, p);
    free(p->has);
    free(p);
}

static void elixir_own_free_nodes(struct elixir_own *own)
{
    while (own->count > 0)
        free(own->nodes[--own->count]);
    free(own->nodes);
}

/* Unlinks and frees *at. */
static void elixir_own_remove(struct elixir_own **at)
{
    struct elixir_own *own = *at;
    *at = own->next;
    elixir_own_free_nodes(own);
    free(own->name);
    free(own);
}

void elixir_destroy(struct elixir *e)
{
    if (e == NULL)
        return;
    while (e->peers != NULL)
        elixir_peer_remove(e, e->peers);
    while (e->own != NULL)
        elixir_own_remove(&e->own);
    free(e);
}

struct elixir_peer *elixir_peer_find(const struct elixir *e, mesh_bytes name)
{
    struct elixir_peer *p = e->peers;
    while (p != NULL && !bytes_equal(mesh_str(p->name), name))
        p = p->next;
    return p;
}

const struct elixir_own *elixir_own_find(const struct elixir *e, mesh_bytes name)
{
    const struct elixir_own *own = e->own;
    while (own != NULL && !(own->active && bytes_equal(mesh_str(own->name), name)))
        own = own->next;
    return own;
}

size_t elixir_own_index(const struct elixir_own *own, const char *node)
{
    size_t i = 0;
    while (i < own->count && strcmp(own->nodes[i], node) != 0)
        i++;
    return i;
}

struct elixir_names *elixir_names_copy(const struct elixir_names *names)
{
    size_t bytes = 0;
    if (names->count == 0)
        return NULL;
    for (size_t i = 0; i < names->count; i++)
        bytes += names->at[i].len;
    struct elixir_names *copy = must_calloc(1, sizeof *copy + bytes);
    uint8_t *text = (uint8_t *)(copy + 1);
    for (; copy->count < names->count; copy->count++)
        copy->at[copy->count] = bytes_pack(&text, names->at[copy->count]);
    return copy;
}

bool elixir_names_contain(const struct elixir_names *names, mesh_bytes name)
{
    for (size_t i = 0; names != NULL && i < names->count; i++)
        if (bytes_equal(names->at[i], name))
            return true;
    return false;
}

/* ---- notes ---- */

struct elixir_note *elixir_queue_note(struct elixir *e, const struct elixir_peer *p, enum elixir_note_kind kind,
                                      mesh_bytes text)
{
    if (e->note_count == NOTES_MAX)
        return NULL;
    struct elixir_note *note = &e->notes[e->note_count++];
    *note = (struct elixir_note){.kind = kind};
    memcpy(note->peer, p->name, sizeof note->peer);
    bytes_to_text(note->text, text);
    return note;
}

void elixir_queue_failure(struct elixir *e, const struct elixir_peer *p, enum call_kind kind, mesh_term value)
{
    struct elixir_note *note = elixir_queue_note(e, p, ELIXIR_NOTE_FAILED, mesh_str(""));
    e->counts.failed++;
    if (note == NULL)
        return;
    note->function = elixir_call_name(kind);
    if (value.len > 0)
        mesh_inspect_text(value, note->text, sizeof note->text);
}

bool elixir_take_note(struct elixir *e, struct elixir_note *note)
{
    if (e->note_count == 0)
        return false;
    *note = e->notes[0];
    memmove(&e->notes[0], &e->notes[1], --e->note_count * sizeof e->notes[0]);
    return true;
}

/* ---- a peer's capabilities and settings ---- */

/* Records a peer's capabilities. They are passed on only once its settings are known, because a guessed shard count
 * would briefly exclude C nodes with the right one. */
static void elixir_peer_set_capabilities(struct elixir *e, struct elixir_peer *p, const struct elixir_names *names)
{
    for (size_t i = 0; p->has != NULL && i < p->has->count; i++)
        p->checkup.shrunk |= !elixir_names_contain(names, p->has->at[i]);
    free(p->has);
    p->has = elixir_names_copy(names);
    p->registered_ms = 0;
    if (p->configured || p->has == NULL)
        e->ops.capabilities(e->context, mesh_str(p->name), names, p->shards);
}

/* Handles the peer's settings. Unusual ones may exclude this node, so they delay the first update. That lets this node
 * find that out before announcing a capability, which would stop half of the peer's actors. */
static void elixir_peer_end_settings(struct elixir *e, struct elixir_peer *p, bool ok, mesh_term value, uint64_t now_ms)
{
    if (value.len == 0)
        return; /* timeout; the call is repeated */
    p->configured = true;
    p->shards = ok ? elixir_read_settings(value) : ELIXIR_SHARDS;
    if (p->shards != ELIXIR_SHARDS)
        p->retry_ms = now_ms + UNUSUAL_MS;
    if (p->has != NULL)
        e->ops.capabilities(e->context, mesh_str(p->name), p->has, p->shards);
}

/* ---- results of calls ---- */

static void elixir_peer_starts_mesh(struct elixir *e, struct elixir_peer *p, uint64_t now_ms)
{
    if (p->runs)
        return;
    p->runs = true;
    p->announced = ANNOUNCED_NOTHING;
    e->met_ms = now_ms;
    checkup_plan(e, now_ms);
}

static void elixir_peer_stops_mesh(struct elixir *e, struct elixir_peer *p, uint64_t now_ms)
{
    p->runs = p->configured = false;
    p->announced = ANNOUNCED_NOTHING;
    p->probe_ms = now_ms;
    p->failed_probes = 0;
    checkup_reset(e, p);
}

static void elixir_peer_end_probe(struct elixir *e, struct elixir_peer *p, bool ok, mesh_term value, uint64_t now_ms)
{
    mesh_pid pid;
    if (p->runs)
        return; /* an update has meanwhile shown that the peer runs Elixir Mesh */
    if (ok && mesh_match(value, "~p", &pid) == MESH_OK) {
        elixir_peer_starts_mesh(e, p, now_ms);
        return;
    }
    p->first_hand &= !ok;
    if (ok && p->has != NULL) { /* Elixir Mesh has stopped on the peer */
        const struct elixir_names none = {.count = 0};
        elixir_peer_set_capabilities(e, p, &none);
    }
    static const struct retry_policy retry = {.first_ms = PROBE_MIN_MS, .max_ms = PROBE_MAX_MS};
    p->probe_ms = now_ms + retry_delay_ms(&retry, ++p->failed_probes, 0);
}

static void elixir_peer_end_announce(struct elixir *e, struct elixir_peer *p, bool ok, mesh_term value, uint64_t now_ms)
{
    if (!ok) {
        elixir_queue_failure(e, p, CALL_ANNOUNCE, value);
        p->retry_ms = now_ms + ELIXIR_RETRY_MS;
        if (value.len > 0)
            elixir_peer_stops_mesh(e, p, now_ms);
        return;
    }
    e->counts.announced++;
    e->counts.corrections += p->announced == ANNOUNCED_WRONG;
    if (p->announced != ANNOUNCED_WRONG) /* a peer that ignores corrections gets them ever more rarely */
        checkup_plan(e, now_ms);
    p->announced = p->announcing;
}

/* Handles the result of trying the peer's lock. If another process holds the lock, the call stays open, and is repeated
 * when it times out. */
static void elixir_peer_end_lock(struct elixir *e, struct elixir_peer *p, mesh_term value, uint64_t now_ms)
{
    if (value.len > 0 && mesh_match(value, ":aborted") == MESH_OK) {
        p->call = CALL_AWAIT_LOCK;
        p->until_ms = now_ms + LOCK_POLL_MS;
    } else {
        elixir_call_start(e, p, value.len > 0 ? CALL_START_OWNERS : CALL_AWAIT_LOCK, now_ms);
    }
}

/* Ends the open call. value is empty after a timeout. */
static void elixir_peer_end_call(struct elixir *e, struct elixir_peer *p, bool ok, mesh_term value, uint64_t now_ms)
{
    const enum call_kind kind = p->call;
    p->call = CALL_NONE;
    switch (kind) {
    case CALL_PROBE:
        elixir_peer_end_probe(e, p, ok, value, now_ms);
        break;
    case CALL_SETTINGS:
        elixir_peer_end_settings(e, p, ok, value, now_ms);
        break;
    case CALL_ANNOUNCE:
        elixir_peer_end_announce(e, p, ok, value, now_ms);
        break;
    case CALL_AWAIT_LINKS:
        elixir_call_start(e, p, CALL_AWAIT_LOCK, now_ms);
        break;
    case CALL_AWAIT_LOCK:
        elixir_peer_end_lock(e, p, value, now_ms);
        break;
    case CALL_START_OWNERS:
        if (!ok)
            elixir_queue_failure(e, p, kind, value);
        break;
    default:
        if (!checkup_handle_reply(e, p, ok, value, now_ms))
            elixir_peer_stops_mesh(e, p, now_ms);
    }
}

/* ---- the preparation ---- */

static bool elixir_peer_is_prepared(const struct elixir_peer *p)
{
    return p->call != CALL_AWAIT_LINKS && p->call != CALL_AWAIT_LOCK && p->call != CALL_START_OWNERS;
}

/* Returns whether a new call to the peer may start. Any other call may interrupt a check-up, because one of a
 * check-up's steps waits for the end of a registration. */
static bool elixir_peer_is_available(const struct elixir_peer *p)
{
    return p->call == CALL_NONE || p->call == p->checkup.step;
}

static void elixir_peer_interrupt(struct elixir *e, struct elixir_peer *p, enum call_kind kind, uint64_t now_ms)
{
    checkup_abandon(p);
    elixir_call_start(e, p, kind, now_ms);
}

static void elixir_peer_begin_preparation(struct elixir *e, uint64_t now_ms)
{
    e->preparing = true;
    for (struct elixir_peer *p = e->peers; p != NULL; p = p->next) {
        const struct elixir_own *own = e->own;
        while (own != NULL && !(own->unprepared && elixir_own_index(own, p->name) < own->count))
            own = own->next;
        if (own != NULL && p->runs && p->configured && elixir_peer_is_available(p))
            elixir_peer_interrupt(e, p, CALL_AWAIT_LINKS, now_ms);
    }
}

/* Ends the preparation of the peers, and forgets the capabilities that this node has given up. */
static void elixir_peer_end_preparation(struct elixir *e)
{
    e->preparing = false;
    e->delayed_ms = 0;
    for (struct elixir_peer *p = e->peers; p != NULL; p = p->next)
        if (!elixir_peer_is_prepared(p))
            p->call = CALL_NONE;
    for (struct elixir_own **at = &e->own; *at != NULL;) {
        (*at)->unprepared = false;
        if ((*at)->active)
            at = &(*at)->next;
        else
            elixir_own_remove(at);
    }
}

/* Returns whether announcements may be sent. Each peer routes to the others, so all are prepared first. A node that has
 * not met Elixir Mesh yet prepares the first peers that run it. */
static bool elixir_peer_run_preparation(struct elixir *e, uint64_t now_ms)
{
    bool due = false, runs = false, prepared = true;
    for (const struct elixir_own *own = e->own; own != NULL; own = own->next)
        due |= own->unprepared;
    for (const struct elixir_peer *p = e->peers; p != NULL; p = p->next)
        runs |= p->runs;
    if (!due || (!runs && e->delayed_ms == 0))
        return !due;
    if (e->delayed_ms == 0)
        e->delayed_ms = now_ms;
    if (!e->preparing && now_ms - e->met_ms >= MEET_MS)
        elixir_peer_begin_preparation(e, now_ms);
    for (const struct elixir_peer *p = e->peers; p != NULL; p = p->next)
        prepared &= elixir_peer_is_prepared(p);
    if (!(e->preparing && prepared) && now_ms - e->delayed_ms < (e->present > 0 ? PREPARE_MS : PREPARE_LEAVE_MS))
        return false;
    elixir_peer_end_preparation(e);
    return true;
}

/* ---- scheduling ---- */

/* Returns whether this node must announce its capabilities to the peer. An empty list is announced only if the peer has
 * received an earlier list. */
static bool elixir_peer_needs_update(const struct elixir *e, const struct elixir_peer *p)
{
    return p->announced != e->version && (p->announced != ANNOUNCED_NOTHING || e->present > 0);
}

static void elixir_peer_start_call(struct elixir *e, struct elixir_peer *p, bool may_announce, uint64_t now_ms)
{
    if (!elixir_peer_is_available(p))
        return;
    if (!p->configured && (p->runs || (p->has != NULL && !p->first_hand))) {
        elixir_call_start(e, p, CALL_SETTINGS, now_ms);
    } else if (!p->runs) {
        if ((e->knows_any || p->has != NULL) && now_ms >= p->probe_ms)
            elixir_call_start(e, p, CALL_PROBE, now_ms);
    } else if (!elixir_peer_needs_update(e, p)) {
        if (p->call == CALL_NONE)
            checkup_run(e, p, now_ms);
    } else if (may_announce && now_ms >= p->retry_ms) {
        p->announcing = e->version;
        p->checkup.unlisted_ms = 0;
        elixir_peer_interrupt(e, p, CALL_ANNOUNCE, now_ms);
    }
}

void elixir_tick(struct elixir *e, uint64_t now_ms)
{
    const mesh_term nothing = {NULL, 0, NULL};
    for (struct elixir_peer *p = e->peers; p != NULL; p = p->next)
        if (p->call != CALL_NONE && now_ms >= p->until_ms)
            elixir_peer_end_call(e, p, false, nothing, now_ms);
    const bool may_announce = elixir_peer_run_preparation(e, now_ms);
    for (struct elixir_peer *p = e->peers; p != NULL; p = p->next)
        elixir_peer_start_call(e, p, may_announce, now_ms);
}

/* ---- events ---- */

void elixir_peer_up(struct elixir *e, mesh_bytes peer, uint64_t now_ms)
{
    if (peer.len > ELIXIR_NAME_MAX_BYTES || elixir_peer_find(e, peer) != NULL)
        return;
    struct elixir_peer *p = must_calloc(1, sizeof *p);
    memcpy(p->name, peer.data, peer.len);
    p->probe_ms = now_ms;
    p->shards = ELIXIR_SHARDS;
    mesh_buf_init(&p->checkup.names);
    mesh_buf_init(&p->checkup.modes);
    mesh_buf_init(&p->checkup.rows);
    p->next = e->peers;
    e->peers = p;
    e->met_ms = now_ms;
    checkup_plan(e, now_ms);
    elixir_tick(e, now_ms);
}

void elixir_peer_down(struct elixir *e, mesh_bytes peer, uint64_t now_ms)
{
    struct elixir_peer *p = elixir_peer_find(e, peer);
    if (p == NULL)
        return;
    elixir_peer_remove(e, p);
    checkup_plan(e, now_ms);
    elixir_tick(e, now_ms);
}

void elixir_update(struct elixir *e, mesh_bytes from, mesh_bytes origin, const struct elixir_names *names,
                   uint64_t now_ms)
{
    struct elixir_peer *sender = elixir_peer_find(e, from), *p = elixir_peer_find(e, origin);
    if (sender != NULL)
        elixir_peer_starts_mesh(e, sender, now_ms);
    if (sender == NULL || p == NULL || (p != sender && p->first_hand)) {
        e->counts.stale++;
    } else {
        p->first_hand |= p == sender;
        elixir_peer_set_capabilities(e, p, names);
        checkup_plan(e, now_ms);
    }
    elixir_tick(e, now_ms);
}

void elixir_handle_lookup(struct elixir *e, mesh_bytes from, uint64_t now_ms)
{
    struct elixir_peer *p = elixir_peer_find(e, from);
    if (p == NULL || p->runs)
        return;
    p->probe_ms = now_ms;
    p->failed_probes = 0;
    elixir_tick(e, now_ms);
}

void elixir_handle_registration(struct elixir *e, mesh_bytes from, uint64_t now_ms)
{
    struct elixir_peer *p = elixir_peer_find(e, from);
    if (p == NULL)
        return;
    p->registered_ms = now_ms;
    elixir_peer_starts_mesh(e, p, now_ms);
    checkup_plan(e, now_ms);
    elixir_tick(e, now_ms);
}

void elixir_handle_reply(struct elixir *e, uint32_t number, bool ok, mesh_term value, uint64_t now_ms)
{
    struct elixir_peer *p = e->peers;
    while (p != NULL && (p->call == CALL_NONE || p->number != number))
        p = p->next;
    if (p == NULL)
        return;
    elixir_peer_end_call(e, p, ok, value, now_ms);
    elixir_tick(e, now_ms);
}

/* ---- this node's capabilities ---- */

static struct elixir_own *elixir_own_get(struct elixir *e, const char *name)
{
    struct elixir_own *own = e->own;
    while (own != NULL && strcmp(own->name, name) != 0)
        own = own->next;
    if (own != NULL)
        return own;
    own = must_calloc(1, sizeof *own);
    own->name = must_strdup(name);
    own->next = e->own;
    e->own = own;
    return own;
}

/* Returns whether the nodes have changed. */
static bool elixir_own_set_nodes(struct elixir_own *own, const struct elixir_view *view)
{
    bool same = own->count == view->count;
    for (size_t i = 0; i < view->count && same; i++)
        same = strcmp(own->nodes[i], view->nodes[i]) == 0;
    if (same)
        return false;
    elixir_own_free_nodes(own);
    own->nodes = must_calloc(view->count, sizeof *own->nodes);
    for (; own->count < view->count; own->count++)
        own->nodes[own->count] = must_strdup(view->nodes[own->count]);
    return true;
}

/* Removes this node from a capability's nodes. The other nodes are kept, since they must still be prepared. */
static void elixir_own_give_up(const struct elixir *e, struct elixir_own *own)
{
    const size_t at = elixir_own_index(own, e->self);
    assert(at < own->count);
    free(own->nodes[at]);
    memmove(&own->nodes[at], &own->nodes[at + 1], (--own->count - at) * sizeof *own->nodes);
    own->active = false;
    own->unprepared = true;
}

static bool elixir_own_is_among(const struct elixir_own *own, const struct elixir_view *views, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(own->name, views[i].capability) == 0)
            return true;
    return false;
}

void elixir_set_own(struct elixir *e, const struct elixir_view *views, size_t count, bool knows_any, uint32_t c_peers,
                    uint64_t now_ms)
{
    bool renamed = false, changed = c_peers != e->c_peers;
    for (struct elixir_own **at = &e->own, *own; (own = *at) != NULL;) {
        const bool lost = own->active && !elixir_own_is_among(own, views, count);
        renamed |= lost;
        if (lost && own->unprepared) { /* the capability was never announced */
            elixir_own_remove(at);
            continue;
        }
        if (lost)
            elixir_own_give_up(e, own);
        at = &own->next;
    }
    for (size_t i = 0; i < count; i++) {
        struct elixir_own *own = elixir_own_get(e, views[i].capability);
        renamed |= !own->active;
        own->unprepared |= !own->active;
        own->active = true;
        changed |= elixir_own_set_nodes(own, &views[i]);
    }
    e->present = count;
    e->knows_any = knows_any;
    e->c_peers = c_peers;
    e->version += renamed;
    e->preparing &= !renamed; /* a change of the capabilities restarts the preparation */
    if (renamed || changed)
        checkup_plan(e, now_ms);
    elixir_tick(e, now_ms);
}

/* ---- queries ---- */

bool elixir_has_peers(const struct elixir *e)
{
    return e->peers != NULL;
}

uint32_t elixir_shards_of(const struct elixir *e, mesh_bytes peer)
{
    const struct elixir_peer *p = elixir_peer_find(e, peer);
    return p != NULL && p->shards != 0 ? p->shards : ELIXIR_SHARDS;
}

bool elixir_differs(const struct elixir *e, mesh_bytes capability)
{
    const struct elixir_peer *p = e->peers;
    while (p != NULL && !elixir_names_contain(p->checkup.differing, capability))
        p = p->next;
    return p != NULL;
}

/* A caller on the peer that has just read the old table may still send its request a moment later. So a second check-up
 * must follow the one that found this node unlisted. Each of the two also shows that any registration from before the
 * announcement has ended. */
const char *elixir_find_dependent(const struct elixir *e)
{
    for (const struct elixir_peer *p = e->peers; p != NULL; p = p->next) {
        const struct elixir_checkup *c = &p->checkup;
        if (p->runs && (e->present > 0 || c->unlisted_ms == 0 || c->read_ms < c->unlisted_ms + CONFIRM_MS))
            return p->name;
    }
    return NULL;
}

const struct elixir_counts *elixir_count(const struct elixir *e)
{
    return &e->counts;
}

/* Check-ups: read an Elixir Mesh node's table, compare it with this node's views, and repair it. Each node's entry in
 * its own table is the truth. Elixir Mesh 0.1.4 itself ends these inconsistencies after a minute, or never:
 *
 *    a failed registration stays in its node's table, but is not announced    that node is made to announce it
 *    a failed registration leaves the rebalancing mode on                     the mode is ended
 *    a live node is missing, because a newcomer reported it without any       its entry is restored
 *    a dead node stays, because another still reported it                     its entry is cleared
 *    actors run, and owners are missing, according to an earlier table        the peer is *settled*: stop, then sync
 *
 * No repair depends on having seen its cause. Check-ups repeat for good, often after a change and rarely later, so one
 * that acts on an outdated answer is corrected by the next.
 *
 * A difference may be an update in flight, so it is repaired only when a later check-up finds the same. Each repair
 * costs the peer a pass over all shards, under a lock whose waiters sleep for seconds. So the first C node of a
 * capability makes it, and the others only if the difference lasts. Other nodes' entries are compared for this node's
 * capabilities only, and a C node's entry is restored by that node. */
#include <stdlib.h>
#include <string.h>

#include "base/term/items.h"
#include "base/util/bytes.h"
#include "base/util/minmax.h"
#include "base/util/siphash.h"
#include "cluster/elixir/state.h"

/* The comparison of a peer's table. Its names point into the check-up's answers, or into this node's records. */
struct checkup_findings {
    struct elixir_names entry;     /* the peer's own capabilities */
    struct elixir_names differing; /* capabilities with any difference */
    struct elixir_names paused;    /* capabilities in the rebalancing mode */
    struct elixir_names surplus;   /* other nodes that the peer's table lists wrongly */
    struct elixir_names missing;   /* other nodes that the peer's table lacks */
    mesh_bytes unannounced;        /* a capability in which `entry` differs from the peer's announcement, or empty */
    bool lists_self, self_is_wrong;
    uint64_t digest;
};

void checkup_plan(struct elixir *e, uint64_t now_ms)
{
    e->changed_ms = now_ms;
    for (struct elixir_peer *p = e->peers; p != NULL; p = p->next)
        p->checkup.unsettled = true;
}

void checkup_abandon(struct elixir_peer *p)
{
    struct elixir_checkup *c = &p->checkup;
    mesh_buf *const answers[] = {&c->names, &c->modes, &c->rows};
    for (size_t i = 0; i < sizeof answers / sizeof *answers; i++)
        mesh_buf_fini(answers[i]); /* this leaves the buffer empty */
    c->unsettled |= c->step == CALL_STOP || c->step == CALL_SYNC;
    c->step = CALL_NONE;
}

void checkup_reset(struct elixir *e, struct elixir_peer *p)
{
    struct elixir_checkup *c = &p->checkup;
    checkup_abandon(p);
    e->counts.differing -= c->digest != 0;
    free(c->differing);
    c->differing = NULL;
    c->read_ms = c->digest = c->unlisted_ms = 0;
    c->unannounced = c->reported = false;
}

void checkup_run(struct elixir *e, struct elixir_peer *p, uint64_t now_ms)
{
    struct elixir_checkup *c = &p->checkup;
    const uint64_t pause_ms = min_u64(max_u64((now_ms - e->changed_ms) / 4, CHECKUP_MIN_MS), CHECKUP_MAX_MS);
    if (c->step == CALL_NONE && now_ms - c->began_ms < pause_ms)
        return;
    if (c->step == CALL_NONE) {
        c->step = CALL_NAMES;
        c->began_ms = now_ms;
    }
    elixir_call_start(e, p, c->step, now_ms);
}

/* ---- comparing ---- */

static void checkup_add_name(struct elixir_names *names, mesh_bytes name)
{
    if (names->count < ELIXIR_CAPABILITIES_MAX && !elixir_names_contain(names, name))
        names->at[names->count++] = name;
}

/* Records that the views of a capability differ about a node. node is empty if the difference is that the peer is in
 * the rebalancing mode. */
static void checkup_add_difference(struct checkup_findings *f, mesh_bytes capability, mesh_bytes node)
{
    const struct siphash_key key = {siphash13((struct siphash_key){0, 0}, capability.data, capability.len), 0};
    checkup_add_name(&f->differing, capability);
    f->digest = (f->digest + (siphash13(key, node.data, node.len) << 1)) | 1;
}

static void checkup_add_unannounced(struct checkup_findings *f, const struct elixir_peer *p, mesh_bytes capability)
{
    checkup_add_difference(f, capability, mesh_str(p->name));
    f->unannounced = capability;
}

static void checkup_add_wrong_self(struct checkup_findings *f, const struct elixir *e, mesh_bytes capability)
{
    checkup_add_difference(f, capability, mesh_str(e->self));
    f->self_is_wrong = true;
}

/* Records that the views differ about a third node. If only the peer lists that node, the C nodes may have excluded it,
 * because of its settings or because the capability is durable. The views then differ, but the peer's entry is
 * right. */
static void checkup_add_disputed(struct checkup_findings *f, const struct elixir *e, const struct elixir_own *own,
                                 mesh_bytes node, bool listed)
{
    const struct elixir_peer *other = elixir_peer_find(e, node);
    checkup_add_difference(f, mesh_str(own->name), node);
    if (other == NULL || elixir_names_contain(other->has, mesh_str(own->name)) != listed)
        checkup_add_name(listed ? &f->surplus : &f->missing, node);
}

/* Compares the peer's sorted list of a capability's nodes with this node's list. Only third nodes are recorded as
 * surplus or missing. */
static void checkup_compare_row(struct checkup_findings *f, const struct elixir *e, const struct elixir_peer *p,
                                const struct elixir_own *own, mesh_term row)
{
    struct item_cursor at = items_of(row);
    mesh_bytes theirs;
    bool more = elixir_read_next(&at, &theirs);
    for (size_t i = 0; more || i < own->count;) {
        const int order = !more ? 1 : i == own->count ? -1 : bytes_compare(theirs, mesh_str(own->nodes[i]));
        const mesh_bytes node = order < 0 ? theirs : mesh_str(own->nodes[i]);
        if (order != 0 && bytes_equal(node, mesh_str(p->name)))
            checkup_add_name(&f->differing, mesh_str(own->name));
        else if (order != 0 && !bytes_equal(node, mesh_str(e->self)))
            checkup_add_disputed(f, e, own, node, order < 0);
        i += order >= 0;
        if (order <= 0)
            more = elixir_read_next(&at, &theirs);
    }
}

/* Compares one capability's row of the peer's table with this node's view. Returns false if the row is malformed. */
static bool checkup_compare_capability(struct checkup_findings *f, const struct elixir *e, const struct elixir_peer *p,
                                       mesh_bytes name, mesh_term row)
{
    const struct elixir_own *own = elixir_own_find(e, name);
    bool lists_peer, lists_self;
    if (!elixir_read_listed(row, p->name, &lists_peer) || !elixir_read_listed(row, e->self, &lists_self))
        return false;
    if (lists_peer)
        checkup_add_name(&f->entry, name);
    f->lists_self |= lists_self;
    if (lists_self != (own != NULL))
        checkup_add_wrong_self(f, e, name);
    if (own != NULL)
        checkup_compare_row(f, e, p, own, row);
    return true;
}

/* A list of the maximum length may be incomplete, and must not replace an entry. */
static bool checkup_is_complete(const struct elixir_names *names)
{
    return names == NULL || names->count < ELIXIR_CAPABILITIES_MAX;
}

static void checkup_compare_entry(struct checkup_findings *f, const struct elixir_peer *p)
{
    if (!checkup_is_complete(&f->entry))
        return;
    for (size_t i = 0; p->has != NULL && i < p->has->count; i++)
        if (!elixir_names_contain(&f->entry, p->has->at[i]))
            checkup_add_unannounced(f, p, p->has->at[i]);
    for (size_t i = 0; i < f->entry.count; i++)
        if (!elixir_names_contain(p->has, f->entry.at[i]))
            checkup_add_unannounced(f, p, f->entry.at[i]);
}

/* Compares the peer's whole table with this node's views, and fills in f. Returns false if the answers are
 * malformed. */
static bool checkup_compare(struct checkup_findings *f, const struct elixir *e, const struct elixir_peer *p)
{
    const mesh_term all = mesh_buf_term(&p->checkup.names);
    struct item_cursor names = items_of(all), modes = items_of(mesh_buf_term(&p->checkup.modes));
    struct item_cursor rows = items_of(mesh_buf_term(&p->checkup.rows));
    mesh_term mode, row;
    *f = (struct checkup_findings){.digest = 0};
    for (mesh_bytes name; elixir_read_next(&names, &name);) {
        if (!items_next(&modes, &mode) || !items_next(&rows, &row) || !checkup_compare_capability(f, e, p, name, row))
            return false;
        if (mesh_match(mode, "true") == MESH_OK) {
            checkup_add_name(&f->paused, name);
            checkup_add_difference(f, name, mesh_str(""));
        }
    }
    for (const struct elixir_own *own = e->own; own != NULL; own = own->next) {
        bool known;
        if (!elixir_read_listed(all, own->name, &known))
            return false;
        if (own->active && !known)
            checkup_add_wrong_self(f, e, mesh_str(own->name));
    }
    checkup_compare_entry(f, p);
    f->digest |= f->differing.count > 0;
    return items_ended(names);
}

/* ---- repairing ---- */

static bool checkup_leads(const struct elixir *e, const struct elixir_own *own)
{
    size_t i = 0;
    while (i < own->count && elixir_peer_find(e, mesh_str(own->nodes[i])) != NULL)
        i++;
    return own->active && i < own->count && strcmp(own->nodes[i], e->self) == 0;
}

bool checkup_settles(const struct elixir *e, const struct elixir_peer *p, const struct elixir_own *own)
{
    const mesh_bytes name = mesh_str(own->name);
    if (!own->active || elixir_names_contain(p->checkup.differing, name))
        return false;
    if (elixir_own_index(own, p->name) < own->count)
        return checkup_leads(e, own);
    /* Any C node stops the actors of a capability that the peer has given up, because the first C node may have joined
     * only after that. */
    return p->checkup.shrunk && !elixir_names_contain(p->has, name);
}

/* Returns whether a difference has lasted long enough for this node to repair it. This node may be the only one that
 * has missed an announcement, so it does not leave that repair to another C node. */
static bool checkup_repair_is_due(const struct checkup_findings *f, const struct elixir *e, const struct elixir_peer *p)
{
    bool leads = f->unannounced.len > 0;
    for (size_t i = 0; i < f->differing.count && !leads; i++) {
        const struct elixir_own *own = elixir_own_find(e, f->differing.at[i]);
        leads = own != NULL && checkup_leads(e, own);
    }
    return f->unannounced.len + f->surplus.count + f->missing.count + f->paused.count > 0 &&
           p->checkup.began_ms >= p->checkup.digest_ms + (leads ? CONFIRM_MS : STANDBY_MS);
}

/* Returns whether every Elixir node has been seen outside a registration since the peer was found rebalancing. */
static bool checkup_registrations_ended(const struct elixir *e, const struct elixir_peer *p)
{
    for (const struct elixir_peer *other = e->peers; other != NULL; other = other->next)
        if (other->runs && other->checkup.read_ms < p->checkup.digest_ms)
            return false;
    return true;
}

/* Corrects the peer's entry for a third node. If the peer is not connected to that node, the entry is cleared.
 * Otherwise it is set to the node's capabilities, once a later check-up of that node has confirmed them. */
static void checkup_correct(struct elixir *e, const struct elixir_peer *p, mesh_bytes node, bool listed,
                            mesh_term connected)
{
    const struct elixir_peer *other = elixir_peer_find(e, node);
    char name[ELIXIR_NAME_MAX_BYTES + 1];
    bool is_connected;
    bytes_to_text(name, node);
    if (!elixir_read_listed(connected, name, &is_connected))
        return;
    if (!is_connected && listed)
        elixir_call_correct(e, p, node, NULL);
    else if (is_connected && other != NULL && other->checkup.read_ms >= p->checkup.digest_ms &&
             !other->checkup.unannounced && checkup_is_complete(other->has))
        elixir_call_correct(e, p, node, other->has);
}

/* Repairs the peer's table. It first compares again, because the views may have changed since the table was read. */
static void checkup_repair(struct elixir *e, const struct elixir_peer *p, mesh_term connected)
{
    struct checkup_findings f;
    if (!checkup_compare(&f, e, p) || f.digest != p->checkup.digest)
        return;
    if (f.unannounced.len > 0) {
        elixir_queue_note(e, p, ELIXIR_NOTE_UNANNOUNCED, f.unannounced);
        elixir_call_republish(e, p, connected, &f.entry);
    }
    for (size_t i = 0; i < f.surplus.count; i++)
        checkup_correct(e, p, f.surplus.at[i], true, connected);
    for (size_t i = 0; i < f.missing.count; i++)
        checkup_correct(e, p, f.missing.at[i], false, connected);
    if (f.paused.count > 0 && checkup_registrations_ended(e, p))
        elixir_call_release(e, p, &f.paused);
}

/* ---- results ---- */

static void checkup_record_differences(struct elixir *e, struct elixir_peer *p, const struct checkup_findings *f,
                                       uint64_t now_ms)
{
    struct elixir_checkup *c = &p->checkup;
    if (c->digest == 0)
        c->differs_ms = now_ms;
    if (f->digest != c->digest) {
        e->counts.differing += (uint64_t)(f->digest != 0) - (c->digest != 0);
        c->digest = f->digest;
        c->digest_ms = now_ms;
        checkup_plan(e, now_ms);
    }
    free(c->differing);
    c->differing = elixir_names_copy(&f->differing);
    const bool lasts = f->digest != 0 && now_ms - c->differs_ms >= REPORT_MS;
    if (lasts != c->reported)
        elixir_queue_note(e, p, lasts ? ELIXIR_NOTE_DIFFERS : ELIXIR_NOTE_AGREES,
                          lasts ? f->differing.at[0] : mesh_str(""));
    c->reported = lasts;
}

/* Returns the step that follows the comparison and any repair. */
static enum call_kind checkup_choose_settling(const struct elixir *e, struct elixir_peer *p, uint64_t now_ms)
{
    if (!p->checkup.unsettled || now_ms - e->changed_ms < SETTLE_QUIET_MS)
        return CALL_NONE;
    p->checkup.unsettled = false;
    if (p->has != NULL)
        e->ops.settled(e->context, p->has);
    for (const struct elixir_own *own = e->own; own != NULL; own = own->next)
        if (checkup_settles(e, p, own))
            return CALL_STOP;
    return CALL_NONE;
}

/* Evaluates the peer's table once it has been read completely. Returns the next step of the check-up. */
static enum call_kind checkup_conclude(struct elixir *e, struct elixir_peer *p, uint64_t now_ms)
{
    struct elixir_checkup *c = &p->checkup;
    struct checkup_findings f;
    if (!checkup_compare(&f, e, p)) {
        elixir_queue_failure(e, p, CALL_ROWS, mesh_buf_term(&c->rows));
        return CALL_NONE;
    }
    c->read_ms = c->began_ms;
    c->unannounced = f.unannounced.len > 0;
    p->first_hand |= !c->unannounced;
    if (!c->unannounced && p->registered_ms != 0 && p->registered_ms < c->began_ms) {
        /* The registration has ended without an announcement. This node may have yielded shards to the peer, so it
         * reports the peer's capabilities in order to free them. */
        p->registered_ms = 0;
        e->ops.capabilities(e->context, mesh_str(p->name), &f.entry, p->shards);
    }
    if (f.lists_self || c->unlisted_ms == 0)
        c->unlisted_ms = f.lists_self ? 0 : now_ms;
    if (f.self_is_wrong && (p->announced == e->version || p->announced == ANNOUNCED_NOTHING))
        p->announced = ANNOUNCED_WRONG;
    checkup_record_differences(e, p, &f, now_ms);
    return checkup_repair_is_due(&f, e, p) ? CALL_CONNECTED : checkup_choose_settling(e, p, now_ms);
}

/* Handles the answer to the current step of a check-up. Returns the next step. */
static enum call_kind checkup_handle_answer(struct elixir *e, struct elixir_peer *p, mesh_term value, uint64_t now_ms)
{
    struct elixir_checkup *c = &p->checkup;
    switch (c->step) {
    case CALL_NAMES:
        return mesh_put_term(&c->names, value) == MESH_OK ? CALL_MODES : CALL_NONE;
    case CALL_MODES:
        return mesh_put_term(&c->modes, value) == MESH_OK ? CALL_ROWS : CALL_NONE;
    case CALL_ROWS:
        return mesh_put_term(&c->rows, value) == MESH_OK ? checkup_conclude(e, p, now_ms) : CALL_NONE;
    case CALL_CONNECTED:
        checkup_repair(e, p, value);
        return checkup_choose_settling(e, p, now_ms);
    case CALL_STOP: /* An owner crashes if its actor stops during a call, and four such crashes end all owners. */
        c->shrunk &= c->unsettled; /* a change during the call needs another stop */
        return CALL_SYNC;
    default:
        return CALL_NONE;
    }
}

bool checkup_handle_reply(struct elixir *e, struct elixir_peer *p, bool ok, mesh_term value, uint64_t now_ms)
{
    struct elixir_checkup *c = &p->checkup;
    const enum call_kind step = c->step;
    const bool timed_out = !ok && (value.len == 0 || mesh_match(value, "{:EXIT, {:timeout, _}}") == MESH_OK);
    const bool continues = timed_out && (step == CALL_STOP || step == CALL_SYNC); /* the call still runs at the peer */
    if (ok || continues) {
        c->step = checkup_handle_answer(e, p, value, now_ms);
    } else if (step == CALL_NAMES && !timed_out) {
        return false;
    } else if (step != CALL_MODES || !timed_out) { /* a registration may take half a minute */
        elixir_queue_failure(e, p, step, value);
    }
    if (c->step == CALL_NONE || !(ok || continues))
        checkup_abandon(p);
    return true;
}

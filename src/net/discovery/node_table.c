/* The source that reads the node table: see node_table.h. It keeps an entry for each row of the last round. */
#include "net/discovery/node_table.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/alloc.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"
#include "base/util/retry_policy.h"

enum {
    NODE_TABLE_ANSWER_MS = 50, /* the delay before a round that renews this node's row in answer to another */
    NODE_TABLE_EAGER_MS = 250, /* the delay between the rounds of a starting node, and after a failure */
    /* Each linked peer adds this to every delay, which limits the cluster's rate of rounds. */
    NODE_TABLE_PEER_MS = 40,
    NODE_TABLE_CONFLICT_MAX_MS = 2000,
};

struct node_table_entry {
    struct node_row row; /* must be the first member */
    uint64_t changed_ms; /* when the row was first seen, or last seen to change */
    uint64_t foreign_until_ms;
    bool is_linked;      /* at the last round, this node was linked to a node with the row's name */
    bool is_predecessor; /* the row seems to be that of an earlier run of this node */
};

struct node_table {
    struct source source; /* must be the first member */
    struct node_table_round *round;
    bool ignores_ports;
    struct node_table_entry *entries; /* an entry for each row except this node's, sorted by key */
    uint32_t count, linked;
    bool has_own_row;    /* the table had this node's row at the last round */
    bool owes_answer;    /* the next round must renew this node's row */
    uint32_t conflicts;  /* the number of consecutive rounds in which another node has written first */
    uint64_t began_ms;   /* when the last round began */
    uint64_t next_ms;    /* when the next round is due; ROSTER_FOREVER during a round */
    uint64_t renewed_ms; /* when a round last renewed this node's row */
    uint64_t watched_ms; /* since when this node has had a row and has been able to read the table; or 0 */
};

/* Compares rows or entries by their keys. */
static int node_table_compare(const void *one, const void *other)
{
    const uint64_t a = ((const struct node_row *)one)->key, b = ((const struct node_row *)other)->key;
    return (a > b) - (a < b);
}

/* Returns whether a link to the entry's node is missing: there is none, and the node has not recently refused the
 * cookie. */
static bool node_table_lacks(const struct node_table_entry *e, uint64_t now_ms)
{
    return !e->is_linked && now_ms >= e->foreign_until_ms;
}

static bool node_table_would_dial(const struct node_row *from, const struct node_row *to)
{
    return !from->is_passive && to->endpoint.port != 0;
}

/* ---- the request ---- */

static bool node_table_has_expired(const struct node_table *t, const struct node_table_entry *e, uint64_t now_ms)
{
    const uint64_t silent_ms = now_ms - min_u64(now_ms, max_u64(e->changed_ms, t->watched_ms));
    const bool is_crowded = t->count > NODE_TABLE_CROWD && node_table_lacks(e, now_ms);
    return e->is_predecessor ||
           (t->watched_ms != 0 && silent_ms >= (is_crowded ? NODE_TABLE_WATCH_MS : NODE_TABLE_EXPIRY_MS));
}

static bool node_table_next(struct source *s, uint64_t now_ms, struct source_action *out)
{
    struct node_table *t = (struct node_table *)s;
    struct node_table_round *round = t->round;
    if (now_ms < t->next_ms)
        return false;
    round->expired_count = 0;
    for (uint32_t i = 0; i < t->count && round->expired_count < NODE_TABLE_DELETE_MAX; i++)
        /* Expiry is judged as of the last read, since this node may have been paused after that. */
        if (node_table_has_expired(t, &t->entries[i], t->began_ms))
            round->expired[round->expired_count++] = t->entries[i].row.key;
    round->renews = t->owes_answer || round->expired_count > 0 || now_ms - t->renewed_ms >= NODE_TABLE_HEARTBEAT_MS;
    round->own.renewal += round->renews;
    t->began_ms = now_ms;
    t->next_ms = ROSTER_FOREVER;
    *out = (struct source_action){.host = 0};
    return true;
}

static uint64_t node_table_next_ms(const struct source *s)
{
    return ((const struct node_table *)s)->next_ms;
}

/* ---- the result ---- */

/* Acts on a row whose change proves that its node is running. */
static void node_table_note_running(struct node_table *t, const struct node_table_entry *e, uint64_t now_ms)
{
    struct discovery_status *status = &t->source.status;
    if (!node_table_would_dial(&t->round->own, &e->row) || now_ms < e->foreign_until_ms)
        return;
    struct net_endpoint at = e->row.endpoint;
    at.port = t->ignores_ports ? 0 : at.port;
    const uint64_t until_ms = now_ms + NODE_TABLE_LISTED_MS + 2 * (uint64_t)t->count * NODE_TABLE_PEER_MS;
    const struct roster_listing listing = {.until_ms = until_ms, .is_alive = true, .endpoint = &at};
    if (source_list(&t->source, mesh_str(e->row.name), listing, now_ms)) {
        status->twin_ms = now_ms;
        snprintf(status->twin, sizeof status->twin, "%s", e->row.endpoint.address);
    }
}

/* Returns whether a node with this name was linked at the last round. If its row is new, that link may still lead to an
 * earlier run of the node, which is dead. */
static bool node_table_was_linked(const struct node_table *t, const char *name)
{
    for (uint32_t i = 0; i < t->count; i++)
        if (t->entries[i].is_linked && strcmp(t->entries[i].row.name, name) == 0)
            return true;
    return false;
}

/* Returns the entry for another node's row. old: its entry of the previous round, or NULL. */
static struct node_table_entry node_table_observe(struct node_table *t, const struct node_row *row,
                                                  const struct node_table_entry *old, uint64_t now_ms)
{
    const struct node_row *own = &t->round->own;
    const bool has_changed = old != NULL && old->row.renewal != row->renewal;
    struct node_table_entry e = old != NULL ? *old : (struct node_table_entry){.changed_ms = now_ms};
    e.row = *row;
    e.is_linked = roster_is_linked(t->source.roster, mesh_str(row->name));
    if (old == NULL && t->renewed_ms == 0)
        e.is_predecessor =
            strcmp(row->name, own->name) == 0 && strcmp(row->endpoint.address, own->endpoint.address) == 0;
    if (has_changed) {
        e.changed_ms = now_ms;
        e.is_predecessor = false;
        node_table_note_running(t, &e, now_ms);
    }
    const bool can_link = node_table_would_dial(own, row) || node_table_would_dial(row, own);
    t->owes_answer |= (old == NULL || has_changed || old->is_linked) && node_table_lacks(&e, now_ms) && can_link;
    t->owes_answer |= old == NULL && e.is_linked && can_link && node_table_was_linked(t, row->name);
    return e;
}

/* Replaces the entries with those of the round's rows. Returns whether this node's row is among them. */
static bool node_table_read(struct node_table *t, uint64_t now_ms)
{
    const struct node_table_round *round = t->round;
    const bool is_cut_short = round->count == NODE_TABLE_ROWS_MAX;
    bool has_own_row = is_cut_short && t->has_own_row;
    assert(round->count <= NODE_TABLE_ROWS_MAX);
    if (is_cut_short)
        limit_reached(t->source.roster->options.limits, LIMIT_DISCOVERED_NAMES);
    for (uint32_t i = 0; i < round->count; i++)
        has_own_row |= round->rows[i].key == round->own.key;
    /* If this node's row has vanished, the table may have been replaced by a copy of another one. Changes of its rows
     * then prove nothing, so all rows count as new. */
    const uint32_t old_count = has_own_row || !t->has_own_row ? t->count : 0;
    struct node_table_entry *entries = must_calloc(round->count + 1, sizeof *entries);
    uint32_t count = 0, linked = 0;
    for (const struct node_row *row = round->rows; row < round->rows + round->count; row++) {
        if (row->key == round->own.key)
            continue;
        const void *old = bsearch(row, t->entries, old_count, sizeof *entries, node_table_compare);
        entries[count] = node_table_observe(t, row, old, now_ms);
        linked += entries[count++].is_linked;
    }
    qsort(entries, count, sizeof *entries, node_table_compare);
    free(t->entries);
    t->entries = entries;
    t->count = count;
    t->linked = linked;
    return has_own_row;
}

/* Returns whether this starting node must still wait for other nodes to answer its first write. */
static bool node_table_awaits_answers(const struct node_table *t)
{
    uint64_t wait_ms = NODE_TABLE_GATHER_MS;
    for (uint32_t i = 0; i < t->count; i++)
        if (node_table_lacks(&t->entries[i], t->began_ms) && !t->entries[i].is_predecessor)
            wait_ms = NODE_TABLE_WATCH_MS;
    return t->watched_ms == 0 || t->began_ms < t->watched_ms + wait_ms;
}

static uint64_t node_table_delay_ms(const struct node_table *t)
{
    const struct discovery_status *status = &t->source.status;
    const bool answers = t->owes_answer && !status->is_doubtful && (t->conflicts > 0 || !t->round->renews);
    const uint32_t usual_ms = status->is_pending || status->is_doubtful ? NODE_TABLE_EAGER_MS : NODE_TABLE_POLL_MS;
    const uint32_t spread_ms = t->linked * NODE_TABLE_PEER_MS;
    const struct retry_policy policy = {.first_ms = (answers ? NODE_TABLE_ANSWER_MS : usual_ms) + spread_ms,
                                        .max_ms = NODE_TABLE_CONFLICT_MAX_MS + spread_ms,
                                        .jitter_percent = 50};
    return max_u64(1, retry_delay_ms(&policy, answers ? t->conflicts + 1 : 1, source_random(&t->source)));
}

void node_table_end_round(struct source *source, uint64_t now_ms)
{
    struct node_table *t = (struct node_table *)source;
    const struct node_table_round *round = t->round;
    const bool has_renewed = round->renews && round->outcome == MESH_OK;
    assert(t->next_ms == ROSTER_FOREVER);
    source->status.is_doubtful = round->outcome != MESH_OK && round->outcome != MESH_ENOTSAVED;
    t->conflicts = round->outcome == MESH_ENOTSAVED ? t->conflicts + 1 : 0;
    if (source->status.is_doubtful) {
        t->watched_ms = 0; /* the other nodes may have lost the database too, so their silence means nothing */
        t->owes_answer = true;
    } else {
        t->owes_answer &= !has_renewed;
        t->has_own_row = node_table_read(t, now_ms) || has_renewed;
        t->owes_answer |= !t->has_own_row;
    }
    if (has_renewed) {
        t->renewed_ms = now_ms;
        t->watched_ms = t->watched_ms != 0 ? t->watched_ms : now_ms;
    }
    source->status.is_pending = source->status.is_pending && node_table_awaits_answers(t);
    t->next_ms = now_ms + node_table_delay_ms(t);
}

/* ---- the source ---- */

static void node_table_on_wrong_cookie(struct source *s, const char *name, uint64_t now_ms)
{
    struct node_table *t = (struct node_table *)s;
    for (uint32_t i = 0; i < t->count; i++)
        if (strcmp(t->entries[i].row.name, name) == 0)
            t->entries[i].foreign_until_ms = now_ms + NODE_TABLE_FOREIGN_MS;
    (void)source_list(s, mesh_str(name), (struct roster_listing){.until_ms = now_ms}, now_ms);
}

static void node_table_destroy(struct source *s)
{
    free(((struct node_table *)s)->entries);
    free(s);
}

struct source *node_table_create(struct roster *roster, const struct node_table_options *options)
{
    static const struct source_ops ops = {.next = node_table_next,
                                          .next_ms = node_table_next_ms,
                                          .destroy = node_table_destroy,
                                          .on_wrong_cookie = node_table_on_wrong_cookie};
    struct node_table *t = must_calloc(1, sizeof *t);
    source_init(&t->source, &ops, roster, (struct roster_policy){.is_configured = !options->is_passive});
    t->source.status.is_pending = t->source.status.knows_running = !options->is_passive;
    t->owes_answer = true;
    t->ignores_ports = options->ignores_ports;
    t->entries = must_calloc(1, sizeof *t->entries);
    t->round = options->round;
    t->round->own = (struct node_row){
        .key = source_random(&t->source), .endpoint = options->own, .is_passive = options->is_passive};
    snprintf(t->round->own.name, sizeof t->round->own.name, "%s", roster->options.own);
    return &t->source;
}

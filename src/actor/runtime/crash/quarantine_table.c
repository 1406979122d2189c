/* The rule of the quarantine, and the merging of its records: see quarantine_table.h. */
#include "actor/runtime/crash/quarantine_table.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/retry_policy.h"

/* ---- One record ---- */

static int64_t quarantine_end_ms(const struct quarantine_record *r)
{
    return r->since_ms + r->length_ms;
}

static bool quarantine_is_forgotten(const struct quarantine_record *r, int64_t now_ms)
{
    return now_ms - quarantine_end_ms(r) >= QUARANTINE_QUIET_MS;
}

uint64_t quarantine_remaining_ms(const struct quarantine_record *r, int64_t now_ms)
{
    return r->signals > 0 && quarantine_end_ms(r) > now_ms ? (uint64_t)(quarantine_end_ms(r) - now_ms) : 0;
}

uint32_t quarantine_signals_of(const struct quarantine_record *r, uint64_t message)
{
    for (uint32_t i = 0; i < r->blame_count; i++)
        if (r->blames[i].message == message)
            return r->blames[i].signals;
    return 0;
}

static bool quarantine_same_id(const struct quarantine_key *a, const struct quarantine_key *b)
{
    return bytes_equal(a->id, b->id) && bytes_equal(a->module, b->module) && bytes_equal(a->capability, b->capability);
}

static bool quarantine_blame_outranks(const struct quarantine_suspect *a, const struct quarantine_suspect *b)
{
    if (a->latest != b->latest)
        return a->latest > b->latest;
    return a->signals != b->signals ? a->signals > b->signals : a->message > b->message;
}

/* Merges a blamed message into r, which keeps the QUARANTINE_MESSAGES_MAX latest, each once. False: no change. */
static bool quarantine_add_blame(struct quarantine_record *r, const struct quarantine_suspect *blame)
{
    uint32_t at = 0;
    while (at < r->blame_count && r->blames[at].message != blame->message)
        at++;
    if (at == QUARANTINE_MESSAGES_MAX)
        at--;
    if (at == r->blame_count)
        r->blame_count++;
    else if (!quarantine_blame_outranks(blame, &r->blames[at]))
        return false;
    for (; at > 0 && quarantine_blame_outranks(blame, &r->blames[at - 1]); at--)
        r->blames[at] = r->blames[at - 1];
    r->blames[at] = *blame;
    return true;
}

/* Whether record a is newer than b, which has the same key and era (version). More signals win, then the later end. */
static bool quarantine_is_later(const struct quarantine_record *a, const struct quarantine_record *b)
{
    if (a->signals != b->signals)
        return a->signals > b->signals;
    if (quarantine_end_ms(a) != quarantine_end_ms(b))
        return quarantine_end_ms(a) > quarantine_end_ms(b);
    return a->length_ms != b->length_ms ? a->length_ms > b->length_ms : strcmp(a->signal, b->signal) > 0;
}

/* Merges `from` into `into`, which has the same key. False: no change. */
static bool quarantine_join(struct quarantine_record *into, const struct quarantine_record *from)
{
    if (from->era < into->era)
        return false;
    bool changed = from->era > into->era || quarantine_is_later(from, into);
    if (from->era > into->era)
        into->blame_count = 0;
    if (changed) {
        into->era = from->era;
        into->since_ms = from->since_ms;
        into->length_ms = from->length_ms;
        into->signals = from->signals;
        memcpy(into->signal, from->signal, sizeof into->signal);
    }
    for (uint32_t i = 0; i < from->blame_count; i++)
        changed |= quarantine_add_blame(into, &from->blames[i]);
    return changed;
}

/* Allocates an empty record with a copy of the key. Any record that is merged into it replaces its contents. */
static struct quarantine_record *quarantine_create_record(const struct quarantine_key *key)
{
    struct quarantine_record *r = must_calloc(1, sizeof *r + key->capability.len + key->module.len + key->id.len);
    uint8_t *cursor = (uint8_t *)(r + 1);
    r->key.capability = bytes_pack(&cursor, key->capability);
    r->key.module = bytes_pack(&cursor, key->module);
    r->key.id = bytes_pack(&cursor, key->id);
    r->key.build = key->build;
    return r;
}

/* ---- The table ---- */

/* Returns the index of a key's record, or t->count if there is none. */
static uint32_t quarantine_table_index(const struct quarantine_table *t, const struct quarantine_key *key)
{
    uint32_t at = 0;
    while (at < t->count && (t->records[at]->key.build != key->build || !quarantine_same_id(&t->records[at]->key, key)))
        at++;
    return at;
}

static void quarantine_table_remove(struct quarantine_table *t, uint32_t at)
{
    free(t->records[at]);
    t->records[at] = t->records[--t->count];
}

void quarantine_table_fini(struct quarantine_table *t)
{
    while (t->count > 0)
        quarantine_table_remove(t, 0);
}

void quarantine_table_copy(struct quarantine_table *to, const struct quarantine_table *from)
{
    *to = (struct quarantine_table){.count = from->count};
    for (uint32_t at = 0; at < from->count; at++) {
        to->records[at] = quarantine_create_record(&from->records[at]->key);
        quarantine_join(to->records[at], from->records[at]);
    }
}

void quarantine_table_prune(struct quarantine_table *t, int64_t now_ms)
{
    for (uint32_t at = t->count; at-- > 0;)
        if (quarantine_is_forgotten(t->records[at], now_ms))
            quarantine_table_remove(t, at);
}

const struct quarantine_record *quarantine_table_find(const struct quarantine_table *t,
                                                      const struct quarantine_key *key, int64_t now_ms)
{
    const uint32_t at = quarantine_table_index(t, key);
    return at < t->count && !quarantine_is_forgotten(t->records[at], now_ms) ? t->records[at] : NULL;
}

/* Makes room in a full table by evicting the record that ends first. False: the new record would end first. */
static bool quarantine_table_evict(struct quarantine_table *t, const struct quarantine_record *record)
{
    uint32_t first = 0;
    for (uint32_t at = 1; at < t->count; at++)
        if (quarantine_end_ms(t->records[at]) < quarantine_end_ms(t->records[first]))
            first = at;
    t->evicted++;
    if (quarantine_end_ms(record) < quarantine_end_ms(t->records[first]))
        return false;
    quarantine_table_remove(t, first);
    return true;
}

enum quarantine_change quarantine_table_merge(struct quarantine_table *t, const struct quarantine_record *record,
                                              int64_t now_ms)
{
    assert(record->era > 0 && record->blame_count <= QUARANTINE_MESSAGES_MAX);
    quarantine_table_prune(t, now_ms);
    if (quarantine_is_forgotten(record, now_ms))
        return QUARANTINE_UNCHANGED;
    uint32_t at = quarantine_table_index(t, &record->key);
    if (at == t->count) {
        if (t->count == QUARANTINE_RECORDS_MAX && !quarantine_table_evict(t, record))
            return QUARANTINE_UNCHANGED;
        at = t->count++;
        t->records[at] = quarantine_create_record(&record->key);
    }
    struct quarantine_record *own = t->records[at];
    const struct quarantine_record before = *own;
    if (!quarantine_join(own, record))
        return QUARANTINE_UNCHANGED;
    const bool was_active = quarantine_remaining_ms(&before, now_ms) > 0;
    if (quarantine_remaining_ms(own, now_ms) == 0)
        return was_active && own->signals == 0 ? QUARANTINE_LIFTED : QUARANTINE_UPDATED;
    return own->era != before.era || own->signals != before.signals ? QUARANTINE_IMPOSED : QUARANTINE_UPDATED;
}

/* ---- Events ---- */

/* Returns the next era (a record's version). It follows the wall clock, so that it also exceeds the eras of records
 * that this table has never seen or has forgotten. */
static uint64_t quarantine_next_era(uint64_t era, uint64_t wall_ms)
{
    return wall_ms > era ? wall_ms : era + 1;
}

struct quarantine_record quarantine_after_signal(const struct quarantine_table *t, const struct quarantine_key *key,
                                                 const char *signal, uint64_t message, uint32_t first_ms,
                                                 struct quarantine_time time)
{
    assert(first_ms > 0);
    const struct quarantine_record *known = quarantine_table_find(t, key, time.now_ms);
    struct quarantine_record r = {.era = quarantine_next_era(0, time.wall_ms)};
    if (known != NULL)
        r = *known;
    r.key = *key;
    r.signals += r.signals < UINT32_MAX;
    r.since_ms = time.now_ms;
    const struct retry_policy length = {.first_ms = first_ms, .max_ms = QUARANTINE_MAX_MS};
    r.length_ms = (uint32_t)retry_delay_ms(&length, r.signals, 0);
    memset(r.signal, 0, sizeof r.signal);
    snprintf(r.signal, sizeof r.signal, "%s", signal);
    if (message != 0) {
        const uint32_t before = quarantine_signals_of(&r, message);
        quarantine_add_blame(&r, &(struct quarantine_suspect){message, before + (before < UINT32_MAX), r.signals});
    }
    return r;
}

bool quarantine_after_lift(const struct quarantine_table *t, const struct quarantine_key *key,
                           struct quarantine_time time, struct quarantine_record *lift)
{
    for (uint32_t i = 0; i < t->count; i++) {
        const struct quarantine_record *r = t->records[i];
        if (r->signals == 0 || r->era == UINT64_MAX || quarantine_is_forgotten(r, time.now_ms) ||
            !quarantine_same_id(&r->key, key))
            continue;
        /* The lift keeps the remaining time as its length, so it is forgotten no earlier than the old record. */
        *lift = (struct quarantine_record){.key = {key->capability, key->module, key->id, r->key.build},
                                           .era = quarantine_next_era(r->era, time.wall_ms),
                                           .since_ms = time.now_ms,
                                           .length_ms = (uint32_t)quarantine_remaining_ms(r, time.now_ms)};
        return true;
    }
    return false;
}

/* Records the calls and activations of a chaos run, and checks them. See history.h. */
#include "history.h"

#include <stdlib.h>
#include <string.h>

#include "base/util/alloc.h"
#include "base/util/minmax.h"

enum { LATE_MARGIN_MS = 100, STALL_MIN_NS = 5000000 };

/* ---- writing ----------------------------------------------------------------------------------------------------- */

void history_init(struct history *h, uint32_t ids, size_t calls_max)
{
    *h = (struct history){.ids = ids, .calls_max = calls_max};
    h->calls = must_calloc(calls_max, sizeof *h->calls);
    h->tallies = must_calloc(ids, sizeof *h->tallies);
    h->first = must_calloc((size_t)ids + 1, sizeof *h->first);
}

void history_fini(struct history *h)
{
    free(h->calls);
    free(h->stalls);
    free(h->tallies);
    free(h->casts);
    free(h->lifetimes);
    free(h->first);
    free(h->by_name);
    *h = (struct history){0};
}

struct call_record *history_call(struct history *h, uint64_t now_ns)
{
    if (h->call_count == h->calls_max)
        return NULL;
    struct call_record *r = &h->calls[h->call_count++];
    r->start_ns = now_ns;
    r->watch = NO_WATCH;
    r->node = NO_NODE;
    return r;
}

uint32_t history_id(const char *name, size_t len)
{
    const char *slash = memchr(name, '/', len), *end = name + len;
    if (slash == NULL || ++slash == end || *slash == '/')
        return UINT32_MAX;
    uint64_t id = 0;
    for (; slash < end && *slash != '/'; slash++) {
        if (*slash < '0' || *slash > '9' || id > UINT32_MAX / 10 - 1)
            return UINT32_MAX;
        id = id * 10 + (uint64_t)(*slash - '0');
    }
    return (uint32_t)id;
}

/* Returns the array, or a larger copy of it, with room for count + 1 elements. */
static void *make_room(void *array, size_t size, size_t count, size_t *max)
{
    if (count < *max)
        return array;
    *max = count > 0 ? count * 2 : 4096;
    void *more = must_calloc(*max, size);
    if (count > 0)
        memcpy(more, array, count * size);
    free(array);
    return more;
}

void history_tick(struct history *h, uint64_t now_ns)
{
    if (h->tick_ns != 0 && now_ns - h->tick_ns >= STALL_MIN_NS) {
        h->stalls = make_room(h->stalls, sizeof *h->stalls, h->stall_count, &h->stalls_max);
        h->stalls[h->stall_count++] = (struct stall){h->tick_ns, now_ns};
    }
    h->tick_ns = now_ns;
}

static struct lifetime *new_life(struct history *h)
{
    h->lifetimes = make_room(h->lifetimes, sizeof *h->lifetimes, h->lifetime_count, &h->lifetimes_max);
    return &h->lifetimes[h->lifetime_count++];
}

static struct cast_record *new_cast(struct history *h)
{
    h->casts = make_room(h->casts, sizeof *h->casts, h->cast_count, &h->casts_max);
    return &h->casts[h->cast_count++];
}

/* A stop is stored as a lifetime without a start, until history_close pairs it with its start. */
void history_add_lifetimes(struct history *h, uint8_t node, const struct lifetime_event *events, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const struct lifetime_event *e = &events[i];
        const uint32_t id = e->id_len <= LIFETIME_ID_MAX ? history_id(e->id, e->id_len) : UINT32_MAX;
        if (id >= h->ids || e->kind < LIFETIME_START || e->kind > LIFETIME_CAST) {
            h->broken++;
            continue;
        }
        if (e->kind == LIFETIME_CAST) {
            *new_cast(h) = (struct cast_record){e->at_ns, id, e->number};
            continue;
        }
        const bool start = e->kind == LIFETIME_START;
        *new_life(h) = (struct lifetime){.start_ns = start ? e->at_ns : UINT64_MAX,
                                         .end_ns = start ? UINT64_MAX : e->at_ns,
                                         .gone_ns = start ? UINT64_MAX : e->at_ns,
                                         .activation = e->activation,
                                         .epoch = e->epoch,
                                         .id = id,
                                         .node = node};
    }
}

/* Orders lifetimes by activation, with a start before its stop. */
static int compare_activations(const void *a, const void *b)
{
    const struct lifetime *l = a, *r = b;
    if (l->activation != r->activation)
        return l->activation < r->activation ? -1 : 1;
    return (l->start_ns == UINT64_MAX) - (r->start_ns == UINT64_MAX);
}

static int compare_lives(const void *a, const void *b)
{
    const struct lifetime *l = a, *r = b;
    if (l->id != r->id)
        return l->id < r->id ? -1 : 1;
    if (l->start_ns != r->start_ns)
        return l->start_ns < r->start_ns ? -1 : 1;
    return 0;
}

static int compare_names(const void *a, const void *b)
{
    const struct lifetime *const *l = a, *const *r = b;
    return ((*l)->activation > (*r)->activation) - ((*l)->activation < (*r)->activation);
}

static void pair(struct history *h)
{
    size_t count = 0;
    if (h->lifetime_count > 0)
        qsort(h->lifetimes, h->lifetime_count, sizeof *h->lifetimes, compare_activations);
    for (size_t i = 0; i < h->lifetime_count; i++) {
        const struct lifetime l = h->lifetimes[i];
        struct lifetime *last = count > 0 ? &h->lifetimes[count - 1] : NULL;
        const bool same = last != NULL && last->activation == l.activation;
        if (l.start_ns != UINT64_MAX && !same) {
            h->lifetimes[count++] = l;
        } else if (l.start_ns == UINT64_MAX && same && last->end_ns == UINT64_MAX) {
            last->end_ns = last->gone_ns = l.end_ns;
        } else {
            h->broken++;
        }
    }
    h->lifetime_count = count;
}

static void bury(struct lifetime *l, const struct death *deaths, size_t count)
{
    for (size_t i = 0; i < count && l->end_ns == UINT64_MAX; i++) {
        if (deaths[i].pid != l->activation >> 32)
            continue;
        l->end_ns = deaths[i].asked_ns;
        l->gone_ns = deaths[i].gone_ns;
    }
    if (l->end_ns < l->start_ns) /* the process started after its program was told to end */
        l->end_ns = l->start_ns;
}

void history_close(struct history *h, const struct death *deaths, size_t count)
{
    pair(h);
    for (size_t i = 0; i < h->lifetime_count; i++)
        bury(&h->lifetimes[i], deaths, count);
    if (h->lifetime_count > 0)
        qsort(h->lifetimes, h->lifetime_count, sizeof *h->lifetimes, compare_lives);
    h->by_name = must_calloc(h->lifetime_count + 1, sizeof(struct lifetime *));
    for (size_t i = 0; i < h->lifetime_count; i++)
        h->by_name[i] = &h->lifetimes[i];
    qsort(h->by_name, h->lifetime_count, sizeof *h->by_name, compare_names);
    size_t at = 0;
    for (uint32_t id = 0; id <= h->ids; id++) {
        while (at < h->lifetime_count && h->lifetimes[at].id < id)
            at++;
        h->first[id] = at;
    }
}

/* ---- reading ----------------------------------------------------------------------------------------------------- */

const struct lifetime *history_find_lifetime(const struct history *h, uint64_t activation)
{
    const struct lifetime key = {.activation = activation}, *key_at = &key;
    struct lifetime **found = bsearch(&key_at, h->by_name, h->lifetime_count, sizeof *h->by_name, compare_names);
    return found != NULL ? *found : NULL;
}

bool call_was_refused(const struct call_record *r)
{
    if (call_end_ns(r) == 0)
        return false;
    switch (r->error) {
    case MESH_OK:
    case MESH_ETIMEOUT:
    case MESH_ELOST:
    case MESH_ECRASHED:
    case MESH_ENOREPLY:
    case MESH_ESTOPPING:
        return false;
    default:
        return true;
    }
}

static uint64_t least_of(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

/* Counts the duplicate processes in the interval, and sets *last_ns to the end of the last overlap. */
static uint64_t count_doubled(const struct history *h, uint64_t from_ns, uint64_t until_ns, uint64_t *last_ns)
{
    uint64_t doubled = 0;
    *last_ns = 0;
    for (uint32_t id = 0; id < h->ids; id++) {
        uint64_t others_ns = 0; /* the latest end among the id's earlier lifetimes */
        for (size_t i = h->first[id]; i < h->first[id + 1]; i++) {
            const struct lifetime *l = &h->lifetimes[i];
            const uint64_t from = l->start_ns > from_ns ? l->start_ns : from_ns;
            const uint64_t until = least_of(least_of(others_ns, l->end_ns), until_ns);
            if (from < until) {
                doubled++;
                *last_ns = until > *last_ns ? until : *last_ns;
            }
            others_ns = l->end_ns > others_ns ? l->end_ns : others_ns;
        }
    }
    return doubled;
}

uint64_t history_doubled(const struct history *h, uint64_t from_ns, uint64_t until_ns)
{
    uint64_t last_ns;
    return count_doubled(h, from_ns, until_ns, &last_ns);
}

uint64_t history_doubled_until(const struct history *h, uint64_t from_ns, uint64_t until_ns)
{
    uint64_t last_ns;
    (void)count_doubled(h, from_ns, until_ns, &last_ns);
    return last_ns;
}

uint64_t history_stale(const struct history *h, uint64_t from_ns, uint64_t until_ns)
{
    uint64_t stale = 0;
    for (uint32_t id = 0; id < h->ids; id++) {
        uint64_t highest = 0;
        for (size_t i = h->first[id]; i < h->first[id + 1]; i++) {
            const struct lifetime *l = &h->lifetimes[i];
            stale += l->start_ns >= from_ns && l->start_ns < until_ns && l->epoch < highest;
            highest = l->epoch > highest ? l->epoch : highest;
        }
    }
    return stale;
}

uint64_t history_contradictions(const struct history *h)
{
    uint64_t count = h->broken;
    for (size_t i = 0; i < h->call_count; i++) {
        const struct call_record *r = &h->calls[i];
        if (!call_succeeded(r))
            continue;
        const struct lifetime *l = history_find_lifetime(h, r->activation);
        count += l == NULL || l->id != r->id || l->node != r->node || l->epoch > r->epoch ||
                 call_end_ns(r) < l->start_ns || r->start_ns > l->gone_ns;
    }
    return count;
}

uint64_t history_unanswered(const struct history *h)
{
    uint64_t count = 0;
    for (size_t i = 0; i < h->call_count; i++)
        count += call_end_ns(&h->calls[i]) == 0;
    return count;
}

bool history_is_late(const struct history *h, const struct call_record *r, uint32_t timeout_ms)
{
    const uint64_t end_ns = call_end_ns(r), due_ns = r->start_ns + ((uint64_t)timeout_ms + LATE_MARGIN_MS) * 1000000;
    if (end_ns <= due_ns)
        return false;
    for (size_t i = 0; i < h->stall_count; i++) {
        const uint64_t from_ns = max_u64(h->stalls[i].from_ns, r->start_ns);
        const uint64_t until_ns = min_u64(h->stalls[i].until_ns, end_ns);
        if (until_ns > from_ns && until_ns - from_ns >= end_ns - due_ns)
            return false;
    }
    return true;
}

uint64_t history_late(const struct history *h, uint32_t timeout_ms)
{
    uint64_t count = 0;
    for (size_t i = 0; i < h->call_count; i++)
        count += history_is_late(h, &h->calls[i], timeout_ms);
    return count;
}

uint64_t history_stuck(const struct history *h, uint64_t from_ns, uint64_t until_ns, uint32_t limit_ms)
{
    uint64_t count = 0;
    for (size_t i = 0; i < h->call_count; i++) {
        const struct call_record *r = &h->calls[i];
        const uint64_t limit_ns = r->start_ns + (uint64_t)limit_ms * 1000000;
        if (r->start_ns >= from_ns && limit_ns < until_ns)
            count += !(call_succeeded(r) || call_was_refused(r)) || call_end_ns(r) > limit_ns;
    }
    return count;
}

uint64_t history_failed_audits(const struct history *h)
{
    uint64_t count = 0;
    for (size_t i = 0; i < h->call_count; i++)
        count += h->calls[i].kind == CALL_AUDIT && !call_succeeded(&h->calls[i]);
    return count;
}

/* The totals of one id: its acknowledged updates, those with an unknown outcome, and the value that was read last. */
struct ledger {
    int64_t acknowledged, unknown, value;
    bool read;
};

static struct ledger *make_ledgers(const struct history *h)
{
    struct ledger *ledgers = must_calloc(h->ids, sizeof *ledgers);
    for (size_t i = 0; i < h->call_count; i++) {
        const struct call_record *r = &h->calls[i];
        struct ledger *l = &ledgers[r->id];
        if (r->kind == CALL_AUDIT && call_succeeded(r)) {
            l->value = r->value;
            l->read = true;
        } else if (call_adds(r)) {
            l->acknowledged += call_succeeded(r);
            l->unknown += !call_succeeded(r) && !call_was_refused(r);
        }
    }
    return ledgers;
}

uint64_t history_missing(const struct history *h)
{
    uint64_t count = 0;
    struct ledger *ledgers = make_ledgers(h);
    for (uint32_t id = 0; id < h->ids; id++)
        if (ledgers[id].read && ledgers[id].acknowledged > ledgers[id].value)
            count += (uint64_t)(ledgers[id].acknowledged - ledgers[id].value);
    free(ledgers);
    return count;
}

uint64_t history_excess(const struct history *h)
{
    uint64_t count = 0;
    struct ledger *ledgers = make_ledgers(h);
    for (uint32_t id = 0; id < h->ids; id++) {
        const struct ledger *l = &ledgers[id];
        if (l->read && l->value > l->acknowledged + l->unknown)
            count += (uint64_t)(l->value - l->acknowledged - l->unknown);
    }
    free(ledgers);
    return count;
}

uint64_t history_disagreements(const struct history *h)
{
    struct said {
        uint64_t activation;
        uint8_t from;
    };
    uint64_t count = 0;
    struct said *said = must_calloc(h->ids, sizeof *said);
    for (size_t i = 0; i < h->call_count; i++) {
        const struct call_record *r = &h->calls[i];
        struct said *s = &said[r->id];
        if (r->kind != CALL_AUDIT || !call_succeeded(r))
            continue;
        const struct lifetime *other =
            s->from != r->from && s->activation != r->activation ? history_find_lifetime(h, s->activation) : NULL;
        /* If the other process was gone by then, the id has merely moved between the audits. */
        count += other != NULL && other->gone_ns > call_end_ns(r);
        *s = (struct said){r->activation, r->from};
    }
    free(said);
    return count;
}

/* ---- measuring --------------------------------------------------------------------------------------------------- */

/* Returns the process that an id had at a given time, or NULL. If it had two, returns the one that started later. */
static const struct lifetime *lifetime_at(const struct history *h, uint32_t id, uint64_t at_ns)
{
    for (size_t i = h->first[id + 1]; i > h->first[id]; i--) {
        const struct lifetime *l = &h->lifetimes[i - 1];
        if (l->start_ns <= at_ns)
            return l->end_ns >= at_ns ? l : NULL;
    }
    return NULL;
}

/* Counts how often, during the change, a process of the id started on another node than its predecessor. */
static uint64_t moves_of(const struct history *h, uint32_t id, const struct change *c)
{
    uint64_t count = 0;
    for (size_t i = h->first[id] + 1; i < h->first[id + 1]; i++) {
        const struct lifetime *l = &h->lifetimes[i];
        count += l->start_ns >= c->from_ns && l->start_ns < c->until_ns && l->node != h->lifetimes[i - 1].node;
    }
    return count;
}

void history_moves(const struct history *h, const struct change *c, struct moves *moves)
{
    if (c->kind == CHANGE_SPLIT)
        return;
    for (uint32_t id = 0; id < h->ids; id++) {
        const struct lifetime *l = lifetime_at(h, id, c->kind == CHANGE_JOIN ? c->until_ns : c->from_ns);
        moves->moved += moves_of(h, id, c);
        moves->least += l != NULL && l->node == c->node;
    }
}

static bool is_affected(const struct history *h, uint32_t id, const struct change *c)
{
    const struct lifetime *l;
    switch (c->kind) {
    case CHANGE_LOSS:
        l = lifetime_at(h, id, c->from_ns);
        return l != NULL && l->node == c->node;
    case CHANGE_SPLIT:
        return true;
    default:
        return moves_of(h, id, c) > 0;
    }
}

size_t history_outages(const struct history *h, const struct change *c, const uint32_t *watch_ids, size_t watches,
                       uint64_t *outages)
{
    struct silence {
        uint64_t since_ns, longest_ns;
    };
    struct silence *silences = must_calloc(watches, sizeof *silences);
    size_t count = 0;
    for (size_t w = 0; w < watches; w++)
        silences[w].since_ns = c->from_ns;
    for (size_t i = 0; i < h->call_count; i++) { /* the calls of one watch never overlap */
        const struct call_record *r = &h->calls[i];
        const uint64_t end = call_end_ns(r);
        if (r->watch >= watches || !call_succeeded(r) || end < c->from_ns || end >= c->until_ns)
            continue;
        struct silence *s = &silences[r->watch];
        if (end - s->since_ns > s->longest_ns)
            s->longest_ns = end - s->since_ns;
        s->since_ns = end;
    }
    for (size_t w = 0; w < watches; w++) {
        const uint64_t last = c->until_ns - silences[w].since_ns;
        if (is_affected(h, watch_ids[w], c))
            outages[count++] = last > silences[w].longest_ns ? last : silences[w].longest_ns;
    }
    free(silences);
    return count;
}

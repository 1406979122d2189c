/* The rules about load that need all nodes: hot and slow ids, and chains of waiting processes. */
#include "gateway/routes/findings/rules.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/util/alloc.h"
#include "base/util/durations.h"
#include "base/util/minmax.h"

enum {
    RULES_HOT_PER_S = 100,
    RULES_HOT_TIMES_TENTH = 20,
    RULES_HOT_BUSY_PERCENT = 50,
    RULES_SLOW_MS = 100,
    RULES_SLOW_TOTAL_MS = 500, /* a single slow start is no finding */
    RULES_WAIT_MS = 2000,
    RULES_WAITS_MAX = 512,    /* for the cluster; following them takes quadratic time */
    RULES_WAIT_ID_BYTES = 64, /* nodes truncate the id of a callee to this */
};

/* ---- Hot and slow ids ---- */

struct rules_hot {
    struct culprit who;
    uint64_t messages, mean_ns;
};

static bool rules_next_hot(struct item_cursor *at, const char *node, struct rules_hot *hot)
{
    mesh_term item;
    struct culprit *c = &hot->who;
    *c = (struct culprit){.node = node};
    return items_next(at, &item) &&
           mesh_match(item, "%{capability: ~b, module: ~b, id: ~b, truncated: ~o, messages: ~u, mean_ns: ~u}",
                      &c->capability, &c->module, &c->id, &c->is_truncated, &hot->messages, &hot->mean_ns) == MESH_OK;
}

/* Skew alone is ordinary, and so is an application with few ids. An id is hot if it nears what one process can do, or
 * if it stands far above many others of its node. */
static void rules_hot_ids(struct findings *f, const char *node, mesh_term report)
{
    uint64_t window_ms, total, tenth = 0, listed = 0;
    struct rules_hot hot;
    if (mesh_match(report, "%{window_ms: ~u, messages: ~u}", &window_ms, &total) != MESH_OK || window_ms == 0 ||
        total == 0)
        return;
    struct item_cursor at = findings_list(report, "most_called");
    for (size_t rank = 1; rank <= 10 && rules_next_hot(&at, node, &hot); rank++) {
        listed += hot.messages;
        tenth = rank == 10 ? hot.messages : 0;
    }
    const bool has_many = tenth > 0 || listed < total - total / 4;
    for (at = findings_list(report, "most_called"); rules_next_hot(&at, node, &hot);) {
        const double per_s = 1000 * (double)hot.messages / (double)window_ms,
                     busy_percent = per_s * (double)hot.mean_ns / 1e7;
        const bool stands_out = has_many && per_s >= (double)RULES_HOT_PER_S &&
                                hot.messages / RULES_HOT_TIMES_TENTH >= tenth && hot.messages >= total / 10;
        if (stands_out || (busy_percent >= (double)RULES_HOT_BUSY_PERCENT && hot.mean_ns < RULES_SLOW_MS * NS_PER_MS))
            findings_add(f, FINDING_HOT_ID, hot.who,
                         "Gets %.0f messages/s, %.0f %% of all on %s, and is busy %.0f %% of the time.", per_s,
                         100 * (double)hot.messages / (double)total, node, busy_percent < 100 ? busy_percent : 100);
    }
    for (at = findings_list(report, "slowest"); rules_next_hot(&at, node, &hot);)
        if (hot.mean_ns >= RULES_SLOW_MS * NS_PER_MS && hot.mean_ns / NS_PER_MS * hot.messages >= RULES_SLOW_TOTAL_MS)
            findings_add(f, FINDING_SLOW_HANDLER, hot.who, "Takes %s per message on %s, waits included.",
                         findings_time(hot.mean_ns / NS_PER_MS).text, node);
}

/* ---- Long waits ---- */

/* Each process waits for at most one other, so a chain ends in a process that waits for no process, or in a cycle. */
struct rules_wait {
    struct culprit caller, callee; /* one that is no process has no module */
    mesh_bytes on;
    uint64_t since_ms;
    const struct rules_wait *next, *last; /* the callee's own wait, and the last wait of the chain */
};

static bool rules_is_same(const struct culprit *a, const struct culprit *b)
{
    return a->module.len > 0 && bytes_equal(a->module, b->module) && bytes_equal(a->capability, b->capability) &&
           bytes_equal((mesh_bytes){a->id.data, min_u64(a->id.len, RULES_WAIT_ID_BYTES)},
                       (mesh_bytes){b->id.data, min_u64(b->id.len, RULES_WAIT_ID_BYTES)});
}

static bool rules_read_wait(mesh_term item, const char *node, struct rules_wait *w)
{
    struct culprit *a = &w->caller, *b = &w->callee;
    *w = (struct rules_wait){.caller.node = node, .callee.node = node};
    if (mesh_match(item, "%{module: ~b, id: ~b}", &a->module, &a->id) != MESH_OK)
        a->module.len = 0;
    if (mesh_match(item, "%{on_module: ~b, on_id: ~b}", &b->module, &b->id) != MESH_OK)
        b->module.len = 0;
    (void)mesh_match(item, "%{capability: ~b}", &a->capability); /* the first release has neither */
    (void)mesh_match(item, "%{on_capability: ~b}", &b->capability);
    b->is_truncated = b->id.len >= RULES_WAIT_ID_BYTES;
    return mesh_match(item, "%{on: ~a, since_ms: ~u}", &w->on, &w->since_ms) == MESH_OK &&
           w->since_ms >= RULES_WAIT_MS && a->module.len + b->module.len > 0;
}

static const struct culprit *rules_end_of(const struct rules_wait *w)
{
    return w->last->callee.module.len > 0 ? &w->last->callee : &w->last->caller;
}

static bool rules_is_stuck(const struct survey *s, const struct culprit *who)
{
    struct culprit c = {.node = NULL};
    for (size_t i = 0; i < s->busy.count; i++) {
        struct item_cursor at = items_of(survey_reply(&s->busy, i));
        for (mesh_term item; items_next(&at, &item);)
            if (mesh_match(item, "%{stuck: true, capability: ~b, module: ~b, id: ~b}", &c.capability, &c.module,
                           &c.id) == MESH_OK &&
                rules_is_same(&c, who))
                return true;
    }
    return false;
}

/* Reports the end of a chain, at the first of the waits that lead to it. A stuck handler has its own finding. */
static void rules_chain(struct findings *f, const struct survey *s, const struct rules_wait *all, size_t count,
                        const struct rules_wait *w)
{
    const struct culprit *end = rules_end_of(w);
    const bool end_waits = end == &w->last->caller;
    uint64_t callers = 0, since_ms = 0;
    char others[96] = "";
    for (const struct rules_wait *other = all; other < all + count; other++) {
        if (!rules_is_same(rules_end_of(other), end))
            continue;
        if (other < w)
            return;
        callers++;
        since_ms = max_u64(since_ms, other->last->since_ms);
    }
    if (callers > end_waits)
        snprintf(others, sizeof others, ", and holds up %s", findings_count(callers - end_waits, "caller").text);
    if (rules_is_stuck(s, end))
        return;
    if (end_waits)
        findings_add(f, FINDING_LONG_WAIT, *end, "Has waited %s for %s%s.", findings_time(since_ms).text,
                     bytes_equal_text(w->last->on, "await")  ? "a task"
                     : bytes_equal_text(w->last->on, "call") ? "an answer"
                                                             : "blocking work",
                     others);
    else
        findings_add(f, FINDING_LONG_WAIT, *end, "Has not replied for %s%s.", findings_time(since_ms).text, others);
}

static void rules_waits(struct findings *f, const struct survey *s)
{
    struct rules_wait *all = must_calloc(RULES_WAITS_MAX, sizeof *all);
    size_t count = 0;
    for (size_t i = 0; i < s->waits.count; i++) { /* a node lists its longest first */
        const size_t share = count + (RULES_WAITS_MAX - count) / (s->waits.count - i);
        struct item_cursor at = findings_list(survey_reply(&s->waits, i), "waits");
        for (mesh_term item; count < share && items_next(&at, &item);)
            count += rules_read_wait(item, s->waits.nodes[i].name, &all[count]);
    }
    for (struct rules_wait *w = all; w < all + count; w++)
        for (const struct rules_wait *other = all; other < all + count && w->next == NULL; other++)
            w->next = other != w && rules_is_same(&w->callee, &other->caller) ? other : NULL;
    for (struct rules_wait *w = all; w < all + count; w++) {
        w->last = w;
        for (size_t steps = 0; steps < count && w->last->next != NULL; steps++)
            w->last = w->last->next;
    }
    for (const struct rules_wait *w = all; w < all + count; w++)
        rules_chain(f, s, all, count, w);
    free(all);
}

void rules_of_load(struct findings *f, const struct survey *s)
{
    for (size_t i = 0; i < s->hot_ids.count; i++)
        rules_hot_ids(f, s->hot_ids.nodes[i].name, survey_reply(&s->hot_ids, i));
    rules_waits(f, s);
}

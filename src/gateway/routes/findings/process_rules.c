/* The rules about processes: those that judge one node's processes, modules and store, and those about load, which need
 * all nodes. */
#include <stdio.h>
#include <stdlib.h>

#include "base/util/alloc.h"
#include "base/util/durations.h"
#include "base/util/minmax.h"
#include "gateway/routes/findings/rules.h"
#include "gateway/routes/findings/survey.h"

enum {
    RULES_BACKLOG = 1000,
    RULES_CRASH_MS = 60000,
    RULES_FETCH_ERRORS = 3,
    RULES_TYPOS = 5,
    RULES_TABLE_BYTES = 64 << 20,
    RULES_HOT_PER_S = 100,
    RULES_HOT_TIMES_TENTH = 20,
    RULES_HOT_BUSY_PERCENT = 50,
    RULES_SLOW_MS = 100,
    RULES_SLOW_TOTAL_MS = 500, /* a single slow start is no finding */
    RULES_WAIT_MS = 2000,
    RULES_WAITS_MAX = 512,    /* the most waits examined in the cluster; following them takes quadratic time */
    RULES_WAIT_ID_BYTES = 64, /* nodes truncate the id of a callee to this */
};

/* Decodes the names of a process. An item without them is about a task. */
static struct culprit rules_process(const char *node, mesh_term item)
{
    struct culprit c = {.node = node};
    if (mesh_match(item, "%{capability: ~b, module: ~b, id: ~b}", &c.capability, &c.module, &c.id) == MESH_OK)
        return c;
    return (struct culprit){.node = node, .name = mesh_str("a task")};
}

static void rules_busy(struct findings *f, const char *node, mesh_term item)
{
    uint64_t mailbox, max, handler_ms;
    bool stuck;
    if (mesh_match(item, "%{mailbox: ~u, max_mailbox: ~u, handler_ms: ~u, stuck: ~o}", &mailbox, &max, &handler_ms,
                   &stuck) != MESH_OK)
        return;
    const bool is_full = max > 0 && mailbox >= max;
    if (stuck)
        findings_add(f, FINDING_STUCK, rules_process(node, item), "Has held a thread of %s for %s.", node,
                     findings_time(handler_ms).text);
    else if (mailbox >= RULES_BACKLOG || (max > 0 && mailbox >= max - max / 2))
        findings_add(f, is_full ? FINDING_MAILBOX_FULL : FINDING_LONG_MAILBOX, rules_process(node, item),
                     "Has %s queued on %s%s.", findings_count(mailbox, "message").text, node,
                     is_full ? "; more are refused" : "");
}

static void rules_crash(struct findings *f, const char *node, mesh_term item)
{
    mesh_bytes pattern, reason;
    uint64_t count, ago_ms;
    char others[MESH_NAME_SIZE + 96] = "";
    if (mesh_match(item, "%{pattern: ~b, reason: ~b, crashes: ~u, ago_ms: ~u}", &pattern, &reason, &count, &ago_ms) !=
            MESH_OK ||
        ago_ms >= RULES_CRASH_MS)
        return;
    if (count > 1)
        snprintf(others, sizeof others, " Its module has had %" PRIu64 " failures %s since the start of %s.", count,
                 pattern.len > 0 ? "like this" : "of various kinds", node);
    const struct culprit c = rules_process(node, item);
    findings_add(f, FINDING_CRASH, FINDINGS_CAUSE(c, c.module, pattern), "Failed %s ago with %.*s.%s",
                 findings_time(ago_ms).text, FINDINGS_TEXT(reason), others);
}

/* MESH_ENOPROCESS is no fault: it tells a live client to join again, after its process has moved. */
static void rules_errors(struct findings *f, const char *node, mesh_term vitals)
{
    uint64_t span_ms, count;
    mesh_bytes error;
    struct item_cursor errors = findings_list(vitals, "errors");
    for (mesh_term item; items_next(&errors, &item) && mesh_match(vitals, "%{span_ms: ~u}", &span_ms) == MESH_OK;) {
        struct culprit c = {.node = node};
        if (mesh_match(item, "%{capability: ~b, module: ~b, error: ~a, count: ~u}", &c.capability, &c.module, &error,
                       &count) != MESH_OK ||
            (c.module.len == 0 && count < RULES_TYPOS) || bytes_equal_text(error, "MESH_ENOPROCESS"))
            continue;
        c.name = mesh_str(c.module.len == 0 ? "unknown or other modules" : "");
        findings_add(f, FINDING_CALLS_FAILING, FINDINGS_CAUSE(c, c.capability, c.module, error),
                     "%s from %s failed with %.*s in the last %s: %s.", findings_count(count, "message").text, node,
                     FINDINGS_TEXT(error), findings_time(span_ms).text, mesh_strerror(admin_client_error_of(error)));
    }
}

static void rules_fetches(struct findings *f, const char *node, mesh_term item)
{
    struct culprit c = {.node = node};
    mesh_bytes why;
    uint64_t attempts, errors, streak;
    if (mesh_match(item, "%{server: ~b, capability: ~b, module: ~b, why: ~b, attempts: ~u, errors: ~u, streak: ~u}",
                   &c.name, &c.capability, &c.module, &why, &attempts, &errors, &streak) != MESH_OK)
        return;
    c = FINDINGS_CAUSE(c, c.name.len > 0 ? c.name : c.module, why);
    if (c.name.len == 0)
        findings_add(f, FINDING_FETCHES_FAILING, c, "Has saved fetches that %s cannot send: %.*s.", node,
                     FINDINGS_TEXT(why));
    else if (streak >= RULES_FETCH_ERRORS || (errors >= RULES_FETCH_ERRORS && errors > attempts / 10))
        findings_add(f, FINDING_FETCHES_FAILING, c,
                     "%" PRIu64 " of the last %s from %s failed, the latest of %.*s: %.*s.", errors,
                     findings_count(attempts, "attempt").text, node, FINDINGS_TEXT(c.module), FINDINGS_TEXT(why));
}

static void rules_reload(struct findings *f, const char *node, mesh_term status)
{
    mesh_term refusal;
    mesh_bytes reason;
    uint64_t refused;
    bool rejected;
    if (mesh_match(status, "{:ok, %{refused: ~u, rejected: ~o, refusal: ~t}}", &refused, &rejected, &refusal) !=
            MESH_OK ||
        (refused == 0 && !rejected))
        return;
    const bool is_named = mesh_match(refusal, "%{reason: ~b}", &reason) == MESH_OK;
    reason = is_named ? reason : mesh_str("an earlier build");
    const struct culprit c = is_named ? rules_process(node, refusal) : (struct culprit){.node = node};
    findings_add(f, FINDING_RELOAD_REFUSED, FINDINGS_CAUSE(c, c.module, reason),
                 "Has refused the new code: %.*s. Processes that run old code on %s, and may not start after its next "
                 "restart: %" PRIu64 "%s.",
                 FINDINGS_TEXT(reason), node, refused, rejected ? ", and all new ones of that module" : "");
}

static void rules_quarantined(struct findings *f, const char *node, mesh_term item)
{
    mesh_term signal;
    mesh_bytes name;
    uint64_t remaining_ms;
    const struct culprit c = rules_process(node, item);
    if (mesh_match(item, "%{signal: ~t, remaining_ms: ~u}", &signal, &remaining_ms) == MESH_OK &&
        (mesh_match(signal, "~b", &name) == MESH_OK || mesh_match(signal, "~a", &name) == MESH_OK))
        findings_add(f, FINDING_QUARANTINED, FINDINGS_CAUSE(c, c.capability, c.module, c.id),
                     "Has ended a node with %.*s, and may not run for %s.", FINDINGS_TEXT(name),
                     findings_time(remaining_ms).text);
}

/* ---- Stores ---- */

static void rules_describe_letter(mesh_term letter, uint64_t age_ms, char *text, size_t size)
{
    mesh_bytes kind = {NULL, 0}, name = kind, reason = kind, capability, module, id;
    (void)mesh_match(letter, "%{kind: ~a, name: ~b}", &kind, &name);
    (void)mesh_match(letter, "%{reason: ~b}", &reason);
    const char *colon = reason.len > 0 ? ": " : "";
    const struct finding_figure age = age_ms > 0 ? findings_time(age_ms) : (struct finding_figure){"a while"};
    if (bytes_equal_text(kind, "dead"))
        snprintf(text, size, "Its message \"%.*s\" was given up%s%.*s. ", FINDINGS_TEXT(name), colon,
                 FINDINGS_TEXT(reason));
    else if (mesh_match(letter, "%{to: %{capability: ~b, module: ~b, id: ~b}}", &capability, &module, &id) == MESH_OK)
        snprintf(text, size, "Its post to %.*s %.*s in %.*s has waited %s%s%.*s. ", FINDINGS_TEXT(module),
                 FINDINGS_TEXT(id), FINDINGS_TEXT(capability), age.text, colon, FINDINGS_TEXT(reason));
    else
        snprintf(text, size, "Its %.*s \"%.*s\" is %s late%s%.*s. ", FINDINGS_TEXT(kind), FINDINGS_TEXT(name), age.text,
                 colon, FINDINGS_TEXT(reason));
}

/* Names the process of the oldest listed letter of a kind. */
static void rules_letters(struct findings *f, const char *node, mesh_bytes store, mesh_term census, const char *key,
                          enum finding_kind kind, const char *noun)
{
    mesh_term counted, oldest = {0};
    uint64_t count, oldest_ms = 0;
    bool more;
    char text[1400] = "";
    if (!items_find(census, key, &counted) || mesh_match(counted, "%{count: ~u, more: ~o}", &count, &more) != MESH_OK ||
        count == 0)
        return;
    struct item_cursor letters = findings_list(census, "letters");
    for (mesh_term letter; items_next(&letters, &letter);) {
        mesh_bytes its_kind;
        uint64_t age_ms = 0;
        (void)mesh_match(letter, "%{age_ms: ~u}", &age_ms);
        if (mesh_match(letter, "%{kind: ~a}", &its_kind) == MESH_OK && bytes_equal_text(its_kind, key) &&
            (oldest.len == 0 || age_ms > oldest_ms))
            oldest = letter, oldest_ms = age_ms;
    }
    if (oldest.len > 0)
        rules_describe_letter(oldest, oldest_ms, text, sizeof text);
    const struct culprit c = oldest.len > 0 ? rules_process(node, oldest) : (struct culprit){.node = node};
    findings_add(f, kind, FINDINGS_CAUSE(c, store), "%sThe store has %s%s.", text, more ? "over " : "",
                 findings_count(count, noun).text);
}

static void rules_watermark(struct findings *f, const char *node, mesh_bytes store, mesh_term census)
{
    uint64_t now_ms, set_ms;
    if (mesh_match(census, "%{counted_ms: ~u, last_set_ms: ~u}", &now_ms, &set_ms) == MESH_OK && set_ms > now_ms &&
        set_ms - now_ms >= RULES_CLOCK_MS)
        findings_add(f, FINDING_REMINDERS_AHEAD, FINDINGS_CAUSE((struct culprit){.node = node}, store),
                     "Reminders in its store were set at a time still %s ahead of its clock, so a clock is wrong "
                     "or has jumped back. They fire that much later than intended.",
                     findings_time(set_ms - now_ms).text);
}

static void rules_table(struct findings *f, const char *node, mesh_term item)
{
    mesh_bytes table;
    uint64_t rows, bytes;
    const struct culprit c = rules_process(node, item);
    if (mesh_match(item, "%{table: ~b, rows: ~u, bytes: ~u, growing: true}", &table, &rows, &bytes) == MESH_OK &&
        bytes >= RULES_TABLE_BYTES)
        findings_add(f, FINDING_GROWING_TABLE, FINDINGS_CAUSE(c, c.capability, c.module, c.id, table),
                     "Its table \"%.*s\" has %s in %s, and is growing.", FINDINGS_TEXT(table),
                     findings_size(bytes).text, findings_count(rows, "row").text);
}

static void rules_each(struct findings *f, const char *node, struct item_cursor at,
                       void (*rule)(struct findings *f, const char *node, mesh_term item))
{
    for (mesh_term item; items_next(&at, &item);)
        rule(f, node, item);
}

void rules_of_processes(struct findings *f, const struct survey *s, size_t i)
{
    const char *node = s->info.nodes[i].name;
    mesh_bytes store;
    mesh_term census;
    rules_each(f, node, items_of(survey_reply(&s->busy, i)), rules_busy);
    rules_each(f, node, items_of(survey_reply(&s->crashes, i)), rules_crash);
    rules_each(f, node, items_of(survey_reply(&s->quarantined, i)), rules_quarantined);
    rules_each(f, node, findings_list(survey_reply(&s->vitals, i), "fetches"), rules_fetches);
    rules_errors(f, node, survey_reply(&s->vitals, i));
    rules_reload(f, node, survey_reply(&s->reload_status, i));
    rules_each(f, node, findings_list(survey_reply(&s->largest_tables, i), "tables"), rules_table);
    /* The counts of a shared store differ, since a node knows only whether its own capabilities lack a module. */
    if (mesh_match(survey_reply(&s->letter_counts, i), "%{store: ~b, census: ~t}", &store, &census) != MESH_OK)
        return;
    rules_watermark(f, node, store, census);
    rules_letters(f, node, store, census, "post", FINDING_POSTS_WAITING, "undelivered post");
    rules_letters(f, node, store, census, "reminder", FINDING_REMINDERS_LATE, "overdue reminder");
    rules_letters(f, node, store, census, "dead", FINDING_DEAD_LETTERS, "dead letter");
}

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

/* Reports a node's hot ids. Skewed load alone is ordinary, and so is an application with few ids. An id is hot if it
 * nears the capacity of one process, or if it has far more load than many other ids of its node. */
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
    struct culprit caller, callee; /* a party that is not a process has no module */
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
    (void)mesh_match(item, "%{capability: ~b}", &a->capability);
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
    for (size_t i = 0; i < s->waits.count; i++) { /* each node lists its longest waits first */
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
